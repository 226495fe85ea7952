"""What a change writes on the replica's disk, and what a power cut leaves of a change in place."""
import ctypes
import os
import resource
import signal
import struct
import time

import pytest

from lab import wait_for
from lab.upgrades import earlier_havend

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
# Appends a line every millisecond, for at most two minutes.
LOGGER = """
import os, sys, time
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
for i in range(120000):
    os.write(fd, b"line\\n")
    time.sleep(0.001)
"""


def io_counter(s, node, name):
    with open("/proc/%d/io" % s.c.machine(node).pids("haven-mirror")[0], encoding="ascii") as f:
        return int(dict(line.split(": ") for line in f)[name])


def written(s):
    """The bytes that haven-mirror has written on the replica, including its manifest."""
    return io_counter(s, "beta", "wchar")


def cost(s, script):
    before = written(s)
    s.sh("alpha", script)
    s.wait_alike("alpha")
    s.wait_replicated("alpha", time.monotonic())
    return written(s) - before


@pytest.mark.parametrize("has_neighbor", [False, True], ids=["quiet", "beside-a-writer"])
def test_idle_replicas_do_not_keep_each_other_polling(cluster, has_neighbor):
    s = Site(cluster, names=("alpha", "beta", "gamma"))
    if has_neighbor:
        s.c.machine("alpha").start("writer", "/usr/bin/python3", "-c", LOGGER, "/mnt/other.log")
        wait_for(lambda: os.path.exists(s.c.machine("alpha").path("/mnt/other.log")), PATIENCE, "the writer has begun")

    def sent():
        with open("/proc/%d/net/snmp" % s.c.machine("alpha").init_pid, encoding="ascii") as f:
            return int(dict(zip(*(line.split() for line in f if line.startswith("Tcp:"))))["OutSegs"])

    cost(s, "echo new >page")
    before, began = sent(), time.monotonic()
    time.sleep(3)  # the period that is measured
    assert (sent() - before) / (time.monotonic() - began) < 50, "TCP segments per second"


def test_a_small_file_costs_the_primary_less_than_a_page(cluster):
    s = Site(cluster)
    s.sh("alpha", """for version in 1 2; do
        deep=../$version/wp-content/plugins/catalog/vendor/payment-gateway/library/src; mkdir -p $deep
        for i in $(seq 10000); do echo $version $i >$deep/PaymentMethodConfiguration$i.php; done; done""")
    cost(s, "mv ../1 .")
    before = io_counter(s, "alpha", "wchar")
    cost(s, "mv ../2 .")
    per_file = (io_counter(s, "alpha", "wchar") - before) / 10000
    assert per_file < 4 * KIB, "bytes written to the manifest"
    cost(s, "rm -r 1")  # The statements that follow are too large for SQLite's journal in memory.
    s.haven("alpha", "move", "site", "beta")
    s.sh("beta", "echo new >page")
    s.wait_alike("beta")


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
    s.wait_replicated("alpha", time.monotonic())  # Until an append is on disk, its undo record is a second link to the file.
    assert os.path.getsize(primary) > 17 * MIB
    assert s.sh("beta", "stat -c '%i %h' access.log.1").split() == [inodes.split()[0], "1"]
    assert not s.quarantined("beta")


OVERWRITE = """python3 -Sc 'import os
fd = os.open("image", os.O_WRONLY)
for offset in (1 << 20, 30 << 20):
    os.pwrite(fd, os.urandom(4096), offset)'"""


def change(s, script):
    """Waits for the replica without opening its files, because a reader would make it copy them."""
    s.sh("alpha", script)
    s.wait_replicated("alpha", time.monotonic())


def sql(name, script):
    return """python3 -Sc 'import sqlite3; db = sqlite3.connect("%s"); db.executescript("%s"); db.close()'\n""" % (name, script)


def create_database(name, mode):
    return sql(name, "CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 16000) "
               "SELECT randomblob(1000) AS note FROM n; PRAGMA journal_mode = " + mode)


def commit(name):
    return sql(name, "UPDATE t SET note = randomblob(1000) WHERE rowid = 7000; INSERT INTO t VALUES(randomblob(5000))")


@pytest.mark.parametrize("fs", ["ext4", "xfs"])
def test_commits_cost_their_pages_and_survive_a_power_cut(cluster, fs):
    s = Site(cluster, fs=fs, settings="loss = 5m")
    commits = commit("journal.db") + commit("wal.db")
    change(s, create_database("journal.db", "DELETE") + create_database("wal.db", "WAL"))
    for _ in range(3):  # The primary makes its snapshots.
        change(s, commits)
    before = written(s), io_counter(s, "alpha", "rchar")
    for _ in range(3):
        change(s, commits)
    assert written(s) - before[0] < 3 * MIB
    assert io_counter(s, "alpha", "rchar") - before[1] < 8 * MIB

    files = s.files("alpha")
    s.c.power_cut_all()
    s.c.power_on("beta", start=False)
    assert s.files("beta") == files


def test_a_patch_that_a_power_cut_interrupts_is_undone(cluster):
    s = Site(cluster, settings="loss = 5m")
    beta = s.c.machine("beta")
    change(s, "head -c 31M /dev/urandom >image")
    before = written(s)
    change(s, OVERWRITE)
    assert written(s) - before < MIB
    old = s.wait_alike("alpha")

    # The limit kills haven-mirror between the two blocks, and a stopped haven-core cannot restart it.
    mirror = beta.pids("haven-mirror")
    resource.prlimit(mirror[0], resource.RLIMIT_CORE, (0, 0))
    resource.prlimit(mirror[0], resource.RLIMIT_FSIZE, (20 * MIB, 20 * MIB))
    beta.kill([s.c["beta"].pid("supervisor"), s.c["beta"].pid("core")], signal.SIGSTOP)
    primary = s.c.machine("alpha").pids("haven-mirror")
    s.c.machine("alpha").kill(primary, signal.SIGSTOP)
    s.sh("alpha", OVERWRITE + "; sync -f .")
    s.c.machine("alpha").kill(primary, signal.SIGCONT)
    new = s.files("alpha")
    wait_for(lambda: not beta.pids("haven-mirror"), PATIENCE, "haven-mirror ends during the patch")
    assert s.files("beta") == old, "a reader sees no mixture"

    # A power cut would have left the first block, and nothing else that is unsynced.
    with open(s.c.machine("alpha").path(WWW + "/image"), "rb") as source:
        block = os.pread(source.fileno(), 4096, MIB)
    s.sh("beta", "umount -l " + WWW)
    with open(beta.path(WWW + "/image"), "r+b") as f:
        os.pwrite(f.fileno(), block, MIB)
        assert ctypes.CDLL(None).sync_file_range(f.fileno(), ctypes.c_int64(0), ctypes.c_int64(0), 7) == 0
    s.c.power_cut_all()

    s.c.power_on("beta", start=False)
    assert s.files("beta") not in (old, new)
    s.c["beta"].start()
    wait_for(lambda: s.files("beta") == old, PATIENCE, "beta restores the old file without a primary", 0.3)
    s.c.power_on("alpha")
    assert s.wait_alike("alpha") == new
    assert not s.quarantined("beta")


def test_a_new_file_passes_a_touch(cluster):
    s = Site(cluster, settings="loss = 5m")
    change(s, "truncate -s 2G film")
    # A new file of zeros looks like a preallocated upload, which does not count as lag.
    wait_for(lambda: os.path.exists(s.c.machine("beta").path(WWW + "/film")), PATIENCE, "the file has arrived")
    change(s, "touch film; echo paid >order")
    touched = os.stat(s.c.machine("alpha").path(WWW + "/film")).st_mtime_ns
    wait_for(lambda: os.stat(s.c.machine("beta").path(WWW + "/film")).st_mtime_ns == touched, PATIENCE, "the touch has arrived")
    order, film = (os.stat(s.c.machine("beta").path(WWW + name)) for name in ("/order", "/film"))
    assert order.st_ctime_ns < film.st_ctime_ns


def test_commits_and_overwrites_beside_the_previous_release(cluster):
    s = Site(cluster, settings="loss = 5m", programs={"beta": earlier_havend()})
    s.sh("alpha", create_database("shop.db", "WAL") + "head -c 31M /dev/urandom >image")
    s.wait_alike("alpha")
    for primary, replica in [("alpha", "beta"), ("beta", "alpha")]:
        if primary != "alpha":
            s.c.move_when_fit("site", primary)
        for _ in range(3):
            s.sh(primary, commit("shop.db") + OVERWRITE)
            s.wait_alike(primary)
        assert not s.quarantined(replica)


def test_programs_of_other_groups_wait_for_the_recovery_of_a_patch(cluster):
    s = Site(cluster)
    s.wait_alike("alpha")
    beta = s.c.machine("beta")
    seen = os.path.join(beta.directory, "seen")
    s.c.reconfigure(s.c.text + """group reader {
    nodes = {beta}
    everywhere = yes
    process reader { command = "/bin/sh -c 'cat %s/index.html >%s; exec sleep 999'" }
}
""" % (WWW, seen))
    for name in s.names:
        s.c[name].haven("reload")
    wait_for(lambda: os.path.exists(seen), PATIENCE, "the program has started")
    s.c["beta"].stop()
    page = os.stat(beta.path(WWW + "/index.html"))
    with open(beta.path("/mnt/.haven/www/new/patch"), "wb") as f:
        f.write(struct.pack("<4Q4096s256s", page.st_ino, 5, 5, page.st_mtime_ns, b"", b"index.html"))
        f.write(struct.pack("<2Q4096s4096s", 0, 4, b"page", b"PAGE"))
    s.sh("beta", "echo PAge >index.html; rm %s; fsfreeze -f /mnt" % seen)
    try:
        s.c["beta"].start()
        wait_for(lambda: any(g["name"] == "reader" and "starting" in str(g) for g in (s.c["beta"].status() or {"groups": []})["groups"]),
                 PATIENCE, "the group waits")
    finally:
        s.sh("beta", "fsfreeze -u /mnt")
    assert wait_for(lambda: s.sh("beta", "cat %s || true" % seen), PATIENCE, "the program has read the file") == "page\n"
