"""Files that never rest are replicated within `loss`, or are named in `haven health`."""
import contextlib
import os
import re
import sys
import time

import pytest

import mirror_busy_writer
from lab import wait_for
from lab.health import problems, wait_healthy, wait_problem
from mirror_site import BUSY, PATIENCE, WWW, Site

FILES = ["shop.db", "shop-wal.db", "load.rrd", "access.log"]
LOSS = 15  # seconds, on a busy machine


def counts(s, node):
    """Fails if one of that node's files is inconsistent. Counts 0 for a missing one."""
    found = dict.fromkeys(FILES, 0)
    for name in FILES:
        with contextlib.suppress(FileNotFoundError), open(s.c.machine(node).path(WWW + "/" + name), "rb") as f:
            found[name] = mirror_busy_writer.count(name, f.read())
    return list(found.values())


def write(s, node, pause):
    paths = [WWW + "/" + name for name in FILES]
    return s.c.machine(node).start("writer", sys.executable, "-B", mirror_busy_writer.__file__, pause, *paths)


def committed(writer, before):
    """The counts of the writer's last round before that time."""
    lines = re.findall(r"^[\d. ]+\n", writer.output(), re.MULTILINE)  # a power cut may end the writer with an I/O error
    rounds = [line.split() for line in lines if float(line.split()[0]) < before]
    return [int(number) for number in rounds[-1][1:]] if rounds else [0] * len(FILES)


def watch_updates(s, node, wanted):
    """Until each file has been seen on that node in so many consistent states."""
    seen = [set() for _ in FILES]

    def enough():
        for states, number in zip(seen, counts(s, node)):
            states.add(number)
        return all(len(states) > wanted for states in seen)

    wait_for(enough, PATIENCE, lambda: "%s receives updates: %s\n%s" % (node, seen, s.texts()), 0.3)


@pytest.mark.parametrize("fs", ["ext4", "xfs", "btrfs"])
def test_busy_files_arrive_consistent_and_fail_over(cluster, fs):
    # The transfer of one update takes longer than the pause between two.
    s = Site(cluster, fs=fs, settings="loss = %ds  rate = 4M" % LOSS)
    writer = write(s, "alpha", 0.03)
    watch_updates(s, "beta", 5)
    s.wait_replicated("alpha", time.monotonic())
    wait_healthy(s.c)
    assert sorted(os.listdir(s.c.machine("beta").path(WWW))) == sorted(FILES + ["index.html"])

    assert "Error" not in writer.output()
    cut = time.monotonic()
    s.c.power_cut("alpha")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    assert all(kept >= due for kept, due in zip(counts(s, "beta"), committed(writer, cut - LOSS)))

    write(s, "beta", 0.03)
    s.c.power_on("alpha")
    s.wait_replicated("beta", time.monotonic())
    watch_updates(s, "alpha", 2)
    assert sorted(os.listdir(s.c.machine("alpha").path(WWW))) == sorted(FILES + ["index.html"])


def test_a_switchover_leaves_no_log_and_quarantines_nothing(cluster):
    """The writer ends without closing its databases, and haven-mirror keeps running on the former primary."""
    s = Site(cluster, ("alpha", "beta"), "ext4", "loss = %ds" % LOSS, 'process writer { command = "%s -B %s 0.2 %s" }' % (
        sys.executable, mirror_busy_writer.__file__, " ".join(WWW + "/" + name for name in FILES)))
    for old, new in [("alpha", "beta"), ("beta", "alpha")]:
        watch_updates(s, new, 3)
        s.c.haven("move", "site", new)
        s.c.wait_group("site", new, timeout=PATIENCE)
        s.wait_replicated(new, time.monotonic())
        watch_updates(s, old, 2)
        assert sorted(os.listdir(s.c.machine(old).path(WWW))) == sorted(FILES + ["index.html"])
        assert not s.quarantined(old)


def test_a_file_that_cannot_be_copied_is_named(cluster):
    s = Site(cluster, settings="loss = 2s")
    alpha = s.c.machine("alpha")
    s.sh("alpha", "head -c 32M /dev/zero | tr '\\0' x >counters")
    s.wait_alike("alpha")
    writer = alpha.start("busy", sys.executable, "-c", BUSY, WWW + "/counters")
    problem = wait_problem(s.c, "mirror-file-busy", node="alpha")
    assert "counters is rewritten so often" in problem["cause"] and "exclude" in problem["remedy"]

    writer.kill()
    wait_healthy(s.c)
    s.sh("alpha", "rm counters")
    wait_for(lambda: not s.sh("alpha", "find /proc/$(pidof haven-mirror)/fd -lname '*(deleted)' -lname '*/new/*'"), PATIENCE,
             "the snapshots are freed", 0.5)

    # The disk has no room for a snapshot, which a database in WAL mode needs.
    s.sh("alpha", "fallocate -l $(($(df --output=avail . | tail -1) - 12000))K ../filler")
    alpha.serve("writer", sys.executable, "-B", mirror_busy_writer.__file__, 0.1, WWW + "/shop-wal.db")
    s.c.wait_status(lambda status: [p for p in problems(status, "mirror-file-busy") if "shop-wal.db" in p["cause"] and
                                    "No space left" in p["cause"]], "the full disk is named", None, PATIENCE)
    s.sh("alpha", "rm ../filler")
    wait_healthy(s.c)
