"""Bulk writes on small guests, beside a process that holds most of the free memory. Each of HAVEN_WRITE_ROUNDS writes about the size of
the memory."""
import os

import pytest

from guest.drbd_pair import WHO_WAITS
from guest.drbd_storm import STATE, why_not
from guest.volume_pair import DATA, VolumePair, group_text
from lab import Lab

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
STORAGE = {"file": ["volume files { paths = %s  size = 200M }" % DATA],
           "disk": ["drbd files { disk = /dev/ubda }", "filesystem %s { device = /dev/drbd0 }" % DATA]}
HOLD_MEMORY = """kib=$(awk '/MemAvailable/ { print $2 - 30000 }' /proc/meminfo)
setsid perl -e "vec(\\$x, $kib * 1024, 8) = 1; open F, '>/run/held'; sleep" >/dev/null 2>&1 &
until [ -e /run/held ]; do sleep 1; done; free -m"""
# Writes to the node's own disk, through a mapping, and through the cache, all at once.
WRITE = """set -e; cd %s
dd if=/dev/zero of=%s/bulk bs=1M count=20 status=none &
python3 -S -c 'import mmap
f = open("mapped", "w+b"); f.truncate(32 << 20); mmap.mmap(f.fileno(), 0)[::4096] = b"x" * 8192' &
dd if=/dev/zero of=bulk bs=1M count=128; wait $!; wait; pidof perl""" % (DATA, STATE)


@pytest.mark.parametrize("kind", STORAGE)
def test_writing_under_memory_pressure_causes_no_hang_and_no_failover(request, kind):
    with Lab(keep=request.config.getoption("--keep"), memory=True) as lab:
        c = VolumePair(lab, [group_text("files", *STORAGE[kind])], memory=160)
        c.start(timeout=300)
        active, standby = c.wait_synchronous()
        before = c.epochs()
        for guest in c.machines():
            print(guest.run(HOLD_MEMORY).stdout)
        try:
            for _ in range(int(os.environ.get("HAVEN_WRITE_ROUNDS", "10"))):
                print(c.machine(active).run(WRITE, timeout=180).stderr.splitlines()[-1])
        finally:
            print(c.machine(active).console()[-3000:], c[active].log(), flush=True)
            print(c.machine(active).run("grep allocstall /proc/vmstat; " + WHO_WAITS, check=False).stdout)
        assert c.epochs() == before and "failed its health check" not in c[active].log()
        c.order("move", "files", standby)
        c.machine(standby).run("cmp -n 128M /dev/zero %s/bulk" % DATA, timeout=180)
        c.check_end()
