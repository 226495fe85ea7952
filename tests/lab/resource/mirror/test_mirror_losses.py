"""Conditions in which a mirror could lose files without saying so."""
import os
import pathlib
import shutil
import signal
import time

import pytest

from lab.clock import wait_for
from lab.tools import run
from mirror_site import BUSY, PATIENCE, WWW, Site, service

# Like BUSY, but writes a counter, and copies each value to a file that all nodes share. On each start, it logs by how much
# the mirrored counter is behind that copy.
COUNTER = """
import os, sys, time
fd, copy = os.open(sys.argv[1], os.O_RDWR), os.open(sys.argv[0] + ".counter", os.O_RDWR | os.O_CREAT)
counter = min(int.from_bytes(os.pread(fd, 8, offset), "big") for offset in (0, 30 << 20))
with open(sys.argv[0] + ".lost", "a") as log:
    print(max(0, int.from_bytes(os.pread(copy, 8, 0), "big") - counter), file=log)
while True:
    counter += 1
    for target, offset in (fd, 0), (fd, 30 << 20), (copy, 0):
        os.pwrite(target, counter.to_bytes(8, "big"), offset)
    time.sleep(0.001)
"""

# Appends to a log 100 times a second.
LOGGER = """
import sys, time
with open(sys.argv[1], "a", buffering=1) as log:
    while True:
        print(time.time(), "GET /", file=log)
        time.sleep(0.01)
"""


@pytest.mark.skipif(not shutil.which("mkfs.btrfs"), reason="btrfs-progs is not installed")
def test_files_in_btrfs_subvolumes_keep_their_own_contents(lab, cluster):
    """Inode numbers repeat in each subvolume, and files that are written together have the same ctime."""
    for name in ("alpha", "beta"):
        machine, image = lab.add_node(name, mounts=["tmpfs:/mnt"]), os.path.join(lab.directory, name + ".img")
        with open(image, "wb") as f:
            f.truncate(200 << 20)
        run("mkfs.btrfs", "-q", image)
        machine.run("mount", "-o", "loop", image, "/mnt")
    s = Site(cluster, fs=None)
    s.sh("alpha", """btrfs -q subvolume create a; btrfs -q subvolume create b
        for i in $(seq 100); do echo of a $i >a/$i; echo of b $i >b/$i; echo of r $i >$i; done
        ln a/1 a/link; ln b/1 b/link; btrfs -q subvolume snapshot a c
        for i in $(seq 50 100); do echo in a $i >a/$i; echo in c $i >c/$i; done""")
    s.wait_alike("alpha")
    assert s.sh("beta", "stat -c %h a/1 b/1 c/1").split() == ["2"] * 3
    s.sh("alpha", "mv a old; mv c a")
    s.wait_alike("alpha")


def test_a_file_that_cannot_be_published_counts_as_lag(cluster):
    s = Site(cluster, settings="loss = 1s")
    s.sh("alpha", "head -c 32M /dev/zero | tr '\\0' x >shop.db")
    s.settle()
    s.c.machine("alpha").start("busy", "/usr/bin/python3", "-c", BUSY, WWW + "/shop.db")
    s.wait_text("beta", "exceeds the limit (setting loss = 1s); the primary has not read the latest changes to shop.db")
    assert s.lag("alpha") > 1
    s.c.power_cut("alpha")
    s.wait_text("beta", "--accept-loss")
    assert s.group("beta")["state"] != "started"


def assert_no_write_was_lost(lab):
    """Checks that COUNTER found its last value after a switchover."""
    log = pathlib.Path(lab.directory, "service.py.lost")
    wait_for(lambda: log.read_text().count("\n") >= 2, PATIENCE, "the service has started on the new primary")
    assert set(log.read_text().split()) == {"0"}


def test_a_file_that_the_service_keeps_rewriting_does_not_prevent_a_switchover(lab, cluster):
    fills = "import sys\nwith open(sys.argv[1], 'ab') as f:\n    f.write(b'x' * ((32 << 20) - f.tell()))\n"
    s = Site(cluster, settings="loss = 1s", resources=service(lab, fills + COUNTER, "shop.db"))
    s.wait_text("beta", "is not ready for a failover")
    s.c.move_when_fit("site", "beta")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    assert s.sh("beta", "stat -c %s shop.db").strip() == str(32 << 20)
    assert_no_write_was_lost(lab)
    assert "cannot become the primary" not in s.c["beta"].log()
    assert not s.quarantined("alpha")


def test_a_busy_file_whose_last_version_was_never_fetched_does_not_prevent_a_switchover(lab, cluster):
    waits = "import os, time\nwhile not os.path.exists('%s/begin'):\n    time.sleep(0.1)\n" % WWW
    s = Site(cluster, names=("alpha", "beta", "gamma"), settings="loss = 1s", resources=service(lab, waits + COUNTER, "shop.db"))
    s.settle()
    s.c["beta"].stop()
    s.sh("alpha", "head -c 32M /dev/zero | tr '\\0' x >shop.db")
    wait_for(lambda: s.files("gamma") == s.files("alpha"), PATIENCE, "the primary has announced the file")
    s.sh("alpha", "touch begin")
    s.wait_text("gamma", "is not ready for a failover")
    s.c["beta"].start()
    s.wait_text("beta", "is not ready for a failover")
    s.c.move_when_fit("site", "beta")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    assert s.sh("beta", "stat -c %s shop.db").strip() == str(32 << 20)
    assert_no_write_was_lost(lab)
    assert not s.quarantined("alpha")


def test_a_growing_log_prevents_neither_switchover_nor_failover(lab, cluster):
    s = Site(cluster, resources=service(lab, LOGGER, "access.log"))
    s.sh("alpha", "head -c 4M /dev/urandom >>access.log")
    s.wait_replicated("alpha", time.monotonic())
    s.c.move_when_fit("site", "beta")
    s.wait_replicated("beta", time.monotonic())
    s.c.power_cut("beta")
    s.c.wait_group("site", "alpha", timeout=PATIENCE)


def test_haven_stop_does_not_wait_for_a_long_transfer(cluster):
    s = Site(cluster, settings="rate = 20K  loss = 10m  stop-timeout = 9s")
    s.settle()
    s.sh("alpha", "head -c 30M /dev/urandom >upload")
    before = s.files("alpha")
    s.c.haven("stop", "site")
    s.wait_text("beta", "alpha stopped before its last changes arrived")
    s.c.haven("start", "site")
    s.c.wait_group("site", "alpha", timeout=PATIENCE)
    assert s.files("alpha") == before


def test_a_switchover_takes_every_file_with_it(cluster):
    s = Site(cluster, settings="rate = 200K  loss = 10m  start-timeout = 4s  stop-timeout = 9s")
    s.sh("alpha", "ln index.html ../outside")
    s.settle()

    # No event reports a write through a name outside the directory.
    s.sh("alpha", "echo more >>../outside")
    s.c.move_when_fit("site", "beta")
    assert s.sh("beta", "cat index.html") == "page\nmore\n"
    s.settle("beta")

    # The backlog outlasts start-timeout. The primary serves without interruption, and the move ends.
    s.sh("beta", "head -c 3M /dev/urandom >upload; echo paid >order; sync -f .")
    before, epoch = s.files("beta"), s.group("beta")["epoch"]
    assert s.c.haven("move", "site", "alpha", check=False).returncode == 1
    assert "switchover postponed" in s.c["alpha"].log()
    assert (s.group("beta")["node"], s.group("beta")["epoch"]) == ("beta", epoch)
    assert s.group("beta")["placement"] == "automatic"
    s.mirror("beta", "wait")
    s.c.move_when_fit("site", "alpha")
    assert s.files("alpha") == before
    s.c.haven("clear", "site")
    s.settle()

    # The backlog also outlasts stop-timeout. havend stops when the replica has it.
    s.sh("alpha", "head -c 3M /dev/urandom >upload; sync -f .")
    before = s.files("alpha")
    s.c["alpha"].stop()
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    assert s.files("beta") == before
    s.c["alpha"].start()
    s.settle("beta")

    # The replica receives nothing at all. It does not take over, although its lag is within `loss`.
    frozen = s.c.machine("alpha").pids("haven-mirror")
    s.c.machine("alpha").kill(frozen, signal.SIGSTOP)
    s.sh("beta", "head -c 3M /dev/urandom >upload; sync -f .")
    before = s.files("beta")
    s.c["beta"].stop()
    assert "stopped before its last changes were replicated" in s.c["beta"].log()
    s.c.machine("alpha").kill(frozen, signal.SIGCONT)
    s.wait_text("alpha", "beta stopped before its last changes arrived")
    s.c["beta"].start()
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    assert s.files("beta") == before


@pytest.mark.parametrize("fs", ["ext4", "xfs"])
def test_after_a_power_cut_of_all_nodes_the_complete_files_are_served(cluster, fs):
    s = Site(cluster, fs=fs)
    s.settle()

    # Nothing is lost, so the last primary starts alone.
    s.sh("alpha", "echo synced >synced; sync -f .")
    s.settle()
    s.c.power_cut_all()
    s.c.power_on("alpha")
    s.c.wait_group("site", "alpha", timeout=PATIENCE)
    s.c.power_on("beta")

    for primary, replica, first in (("alpha", "beta", "alpha"), ("beta", "alpha", "alpha")):
        # The journal has the names of the new files, but only the replica has their contents on disk.
        s.settle(primary)
        before = {}
        while not before or primary_has_synced(s, primary):
            s.sh(primary, "for i in $(seq 20); do head -c 9000 /dev/urandom >%s$i; done; echo x >other; sync other ." % primary)
            s.settle(primary)
            before = s.files(primary)
        s.c.power_cut_all()
        s.c.power_on(first)
        s.wait_text(first, "files were lost in a crash, and beta might still have them" if first == primary
                    else "files on this node might be outdated")
        s.c.power_on("beta")
        s.c.wait_group("site", replica, timeout=PATIENCE)
        assert s.wait_alike(replica) == before


@pytest.mark.parametrize("fs", ["ext4", "xfs"])
def test_primary_refills_the_files_that_a_power_cut_has_emptied(lab, cluster, fs):
    """The skipped database keeps the group on alpha. The service records the files that it finds."""
    reader = "import subprocess, sys, time\nsubprocess.run('cat %s/* >%s.seen' % (sys.argv[1], sys.argv[0]), shell=True)\ntime.sleep(999)"
    s = Site(cluster, fs=fs, resources=service(lab, reader, "release"))
    seen = pathlib.Path(lab.directory, "service.py.seen")
    s.sh("alpha", "mkdir -p release db/mysql; touch db/ibdata1; sync -f .")
    s.wait_text("beta", "only alpha has the database")
    before = {}
    while not before or "delalloc" not in s.sh("alpha", "filefrag -v release/a"):
        if before:
            s.c["beta"].start()
        s.sh("alpha", "rm -f release/*; echo sent >release/a; ln release/a release/b; echo older >release/c")
        wait_for(lambda: s.sh("beta", "cat release/* || true") == "sent\nsent\nolder\n", PATIENCE, "beta has the files")
        before = s.files("beta")
        s.c["beta"].stop()
        s.sh("alpha", "rm release/c; echo never sent >release/c")
        s.mirror("alpha", "wait", "--timeout", "1s", check=False)
        s.sh("alpha", "echo x >db/other; sync db/other release")
    s.c.power_cut("alpha")
    s.c["beta"].start()
    s.c.power_on("alpha", start=False)
    assert s.sh("alpha", "cat release/*") == ""
    s.wait_text("beta", "only alpha has the database")
    seen.unlink()
    s.c["alpha"].start()
    s.c.wait_group("site", "alpha", timeout=PATIENCE)
    assert wait_for(lambda: seen.exists() and seen.read_text(), PATIENCE, "the service has read the files") == "sent\nsent\nolder\n"
    s.sh("alpha", "rm -r db; test release/a -ef release/b")
    assert s.wait_alike("alpha") == before
    assert not s.quarantined("beta")


def primary_has_synced(s, primary):
    """Whether the periodic sync has written the new files, so that a power cut would not lose them."""
    return "delalloc" not in s.sh(primary, "filefrag -v %s20" % primary)
