"""What a change writes on the replica's disk, and what a power cut leaves of a change in place."""
import os
import time

import pytest

from lab import wait_for

from mirror_site import PATIENCE, WWW, Site

KIB, MIB = 1 << 10, 1 << 20

# Appends blocks of 300 KiB, each with one write.
APPENDER = """
import os, sys, time
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND)
for i in range(300):
    os.write(fd, os.urandom(300 << 10))
    time.sleep(0.1)
"""


def written(s):
    """The bytes that haven-mirror has written on the replica, including its manifest."""
    with open("/proc/%d/io" % s.c.machine("beta").pids("haven-mirror")[0], encoding="ascii") as f:
        return int(dict(line.split(": ") for line in f)["wchar"])


def cost(s, script):
    before = written(s)
    s.sh("alpha", script)
    s.wait_alike("alpha")
    s.wait_replicated("alpha", time.monotonic())
    return written(s) - before


@pytest.mark.parametrize("fs", ["ext4", "xfs"])
def test_appends_renames_and_attributes_copy_no_content(cluster, fs):
    s = Site(cluster, fs=fs)
    cost(s, "head -c 16M /dev/urandom >access.log; mkdir media; for i in $(seq 8); do head -c 1M /dev/urandom >media/$i; done")
    inodes = s.sh("beta", "stat -c %i access.log media/*")

    assert cost(s, "exec 7>>access.log; for i in $(seq 10); do echo line $i >&7; sleep 0.1; done") < 11 * 64 * KIB
    assert cost(s, "mv media archive") < MIB // 2
    assert cost(s, "chown -R 33:33 .; chmod -R o= .") < MIB // 2
    assert cost(s, "exec 7>>access.log; echo a >&7; mv access.log access.log.1; echo b >&7; echo c >access.log") < MIB // 2
    assert s.sh("beta", "stat -c %i access.log.1 archive/*") == inodes
    assert set(s.sh("beta", "stat -c '%h %u %a' access.log.1 archive/*").splitlines()) == {"1 33 640"}

    # The replica loses its power during appends. Afterward it continues with the same file.
    s.c.machine("alpha").start("appender", "/usr/bin/python3", "-c", APPENDER, WWW + "/access.log.1")
    primary, replica = (s.c.machine(name).path(WWW + "/access.log.1") for name in s.names)
    wait_for(lambda: os.path.getsize(replica) > 17 * MIB, PATIENCE, "the appended data arrives", 0.001)
    s.c.power_cut("beta")
    s.c.machine("alpha").kill(s.c.machine("alpha").pids("python3"), 9)
    s.c.power_on("beta")
    s.wait_alike("alpha")
    assert os.path.getsize(primary) > 17 * MIB
    assert s.sh("beta", "stat -c '%i %h' access.log.1").split() == [inodes.split()[0], "1"]
    assert not s.quarantined("beta")
