"""docs/data.md on complete virtual machines, followed by heavy writing under memory pressure. HAVEN_WRITE_ROUNDS sets the number of
rounds, each of which writes four times the memory. The emulated processor encrypts only about 1 MB/s, so most rounds are in clear text."""
import os
import platform

import pytest

from virtual import VirtualMachine
from volume_site import VolumeSite

MEMORY = 320  # MiB
HOLD_MEMORY = """kib=$(awk '/MemAvailable/ { print $2 - 40000 }' /proc/meminfo)
systemd-run -u hold perl -e "vec(\\$\\$x, $kib * 1024, 8) = 1; open F, '>/run/held'; sleep"
until [ -e /run/held ]; do sleep 1; done"""
# The file is larger than the memory, and fits into the volume.
WRITE = "for i in 1 2; do dd if=/dev/zero of=/var/lib/redis/bulk bs=1M count=%d conv=notrunc; done; sync" % (2 * MEMORY)
LARGEST_ESP_COUNT = r"ip -s xfrm state | grep -oP '^\s+\K\d+(?=\(bytes\), )' | sort -n | tail -n 1"
pytestmark = [pytest.mark.timing, pytest.mark.skipif(platform.machine() != "x86_64", reason="the virtual machines need an x86-64 host")]


def write_heavily(debian, is_encrypted, rounds):
    def epoch():
        return [(group["node"], group["epoch"], group["state"]) for group in site.ask("status")["groups"]]

    site = VolumeSite(debian, VirtualMachine.with_memory(MEMORY))
    with site.guarded():
        if not is_encrypted:
            site.cluster = site.cluster.replace("cluster shop { }", "cluster shop { encryption = no }")
        site.start()
        site.add_redis()
        site.wait_healthy()
        active, standby = site.wait_redundant("cache")
        before = epoch()
        site.on_both(HOLD_MEMORY)
        for _ in range(int(os.environ.get("HAVEN_WRITE_ROUNDS", rounds))):
            print(active.sh(WRITE, timeout=1800).stderr.splitlines()[-1], flush=True)
            assert epoch() == before
        assert not is_encrypted or int(active.sh(LARGEST_ESP_COUNT).stdout) > 2 * MEMORY << 20
        site.on_both("systemctl stop hold; ! journalctl -q -k | grep -E 'blocked for more than|Out of memory'")
        site.wait_redundant("cache")
        active.cut_power()
        site.check_rows()
        standby.sh("cmp -n %dM /dev/zero /var/lib/redis/bulk" % (2 * MEMORY), timeout=1800)


def test_heavy_writing_causes_no_hang_and_no_failover(debian):
    write_heavily(debian, False, "10")


def test_encrypted_writing_causes_no_hang_and_no_failover(debian):
    write_heavily(debian, True, "1")
