"""Large files arrive intact, also while they are being written and between releases."""
import os
import random

import pytest

from lab import wait_for
from mirror_site import PATIENCE, WWW, Site

MIB = 1 << 20


def used_bytes(s, node):
    disk = os.statvfs(s.c.machine(node).path(WWW))
    return (disk.f_blocks - disk.f_bfree) * disk.f_frsize


def write_mixture(f):
    """34 MiB, of which a part can be compressed."""
    f.write(random.randbytes(26 * MIB) + b"a line of a log\n" * (MIB // 2))
    f.flush()


def overwrite_parts(s, primary, name):
    """A small change is found by comparing blocks. After a large one, the file is also searched for shifted content."""
    for count in (1, 2000):
        s.sh(primary, "dd if=/dev/urandom of=%s bs=4K seek=3001 count=%d conv=notrunc status=none" % (name, count))
        s.wait_alike(primary)


@pytest.mark.parametrize("fs", ["ext4", "xfs", "btrfs"])
def test_a_file_that_is_sent_while_it_is_open_arrives_intact(cluster, fs):
    s = Site(cluster, fs=fs)
    s.wait_alike("alpha")
    before = used_bytes(s, "beta")
    with open(s.c.machine("alpha").path(WWW + "/film"), "wb") as f:
        write_mixture(f)
        wait_for(lambda: used_bytes(s, "beta") > before + 30 * MIB, PATIENCE, "beta has the beginning")
        f.write(random.randbytes(MIB + 1))
    assert "film" in s.wait_alike("alpha")
    overwrite_parts(s, "alpha", "film")
    assert not s.quarantined("beta")


@pytest.mark.skipif("HAVEN_OLDER_BUILD" not in os.environ, reason="HAVEN_OLDER_BUILD does not name the build of release 780f060")
def test_large_files_during_a_rolling_upgrade(cluster):
    s = Site(cluster, settings="loss = 5m", programs={"beta": os.path.join(os.environ["HAVEN_OLDER_BUILD"], "src/main/havend")})
    for primary in ("alpha", "beta"):
        if primary != "alpha":
            s.c.move_when_fit("site", primary)
        with open(s.c.machine(primary).path(WWW + "/" + primary), "wb") as f:
            write_mixture(f)
        assert primary in s.wait_alike(primary)
        overwrite_parts(s, primary, primary)
