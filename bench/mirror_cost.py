"""The parts of bench/mirror that measure what a small change in a large file costs."""
import contextlib
import os
import random
import time

from lab import wait_for
from lab.tools import run

DATABASE_MB = 300
COMMITS = 30
FIRST_COMMITS = 5  # measured separately, because haven makes its snapshots then
PATIENCE = 600
MODES = ("DELETE", "WAL")
SQLITE_ROWS = ("SQLite %s, MB/s written on the replica", "SQLite %s, MB/s read on the primary",
               "SQLite %s, MB read on the primary for the first commits")
BLOCK_ROW = "one changed block, MB written on the replica"
ROWS = {"sqlite": [(row % mode, "%.2f") for mode in MODES for row in SQLITE_ROWS], "overwrite": [(BLOCK_ROW, "%.2f")]}


def written(subject):
    """The bytes that have been written to beta's disk, once it has no more to write."""
    time.sleep(2)
    tree = subject.tree(subject.beta)
    run("sync", "-f", tree)
    device = os.stat(tree).st_dev
    with open("/sys/dev/block/%d:%d/stat" % (os.major(device), os.minor(device)), encoding="ascii") as f:
        return int(f.read().split()[6]) * 512


def read(subject):
    """The bytes that the subject's programs and their finished children have read on alpha, also from the page cache."""
    total = 0
    for pid, (_, program, _) in subject.alpha.processes().items():
        if program.startswith(subject.programs):
            with contextlib.suppress(OSError), open("/proc/%d/io" % pid, encoding="ascii") as f:
                total += int(f.readline().split()[1])
    return total


def wait_block(subject, name, offset):
    """Waits until both machines have the same 4 KiB at that offset."""
    def block(machine):
        with contextlib.suppress(FileNotFoundError), open(os.path.join(subject.tree(machine), name), "rb") as f:
            return os.pread(f.fileno(), 4096, offset)
        return None
    expected = block(subject.alpha)
    wait_for(lambda: block(subject.beta) == expected, PATIENCE, lambda: "%s to arrive\n%s" % (name, subject.log()), 0.1)


def execute(subject, name, script):
    """Uses a new connection, as a web application does; lsyncd notices a write only when the file is closed."""
    subject.alpha.run("python3", "-Sc", "import sqlite3, sys; db = sqlite3.connect(sys.argv[1]); db.executescript(sys.argv[2]); db.close()",
                      "/srv/tree/" + name, script, timeout=PATIENCE)


def commit_each_second(subject, name, count):
    for i in range(count):
        time.sleep(1)  # never less, because rsync compares times in whole seconds
        execute(subject, name, "BEGIN; UPDATE t SET note = randomblob(1000) WHERE id = %d; INSERT INTO t(note) VALUES(randomblob(200));"
                "PRAGMA user_version = %d; COMMIT" % (random.randrange(1, DATABASE_MB * 900), i + 1))
    wait_block(subject, name, 0)


def sqlite(subject, a, number):
    found = {}
    for mode in MODES:
        name = "%s-%d.db" % (mode, number)
        execute(subject, "../" + name, """CREATE TABLE t(id INTEGER PRIMARY KEY, note);
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) INSERT INTO t SELECT i, randomblob(1000) FROM n;
            PRAGMA journal_mode = %s""" % (DATABASE_MB * 10 ** 6 // 1024, mode))
        subject.alpha.run("mv", "/srv/" + name, "/srv/tree")
        wait_block(subject, name, 0)
        at_first = read(subject)
        commit_each_second(subject, name, FIRST_COMMITS)
        before = written(subject), read(subject)
        commit_each_second(subject, name, COMMITS)
        figures = (written(subject) - before[0]) / COMMITS, (read(subject) - before[1]) / COMMITS, before[1] - at_first
        found.update({row % mode: figure / 1e6 for row, figure in zip(SQLITE_ROWS, figures)})
        run("cmp", *(os.path.join(subject.tree(machine), name) for machine in (subject.alpha, subject.beta)))
        os.unlink(os.path.join(subject.tree(subject.alpha), name))
    return found


def overwrite(subject, a, number):
    name = "image-%d" % number
    path = os.path.join(subject.tree(subject.alpha), name)
    with open(path, "wb") as f:
        for _ in range(a.size):
            f.write(os.urandom(1 << 20))
    wait_block(subject, name, (a.size << 20) - 4096)
    before = written(subject)
    with open(path, "r+b") as f:
        os.pwrite(f.fileno(), os.urandom(4096), a.size << 19)
    wait_block(subject, name, a.size << 19)
    found = {BLOCK_ROW: (written(subject) - before) / 1e6}
    os.unlink(path)
    return found


PARTS = {"sqlite": sqlite, "overwrite": overwrite}
