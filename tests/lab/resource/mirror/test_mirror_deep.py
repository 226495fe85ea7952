"""A mirror with directories that are nested up to the longest path, and beyond."""
import os
import sys
import time

from lab import wait_for
from mirror_site import PATIENCE, WWW, Site

# nest.py TOP LEVELS NAME TEXT: writes the file NAME at that depth. No path that it uses is long.
NEST = """import os, sys
for name in [sys.argv[1]] + ["d"] * (int(sys.argv[2]) - 1):
    os.makedirs(name, exist_ok=True)
    os.chdir(name)
open(sys.argv[3], "w").write(sys.argv[4])
"""
DEEPEST = 2047  # with a name of one byte, the path has 4095 bytes
CPU_SECONDS = 20  # of one haven-mirror for one step, without optimization


def deep(top, name):
    return top + "/d" * (DEEPEST - 1) + "/" + name


def cpu_seconds(s, node):
    with open("/proc/%d/stat" % s.c.machine(node).pids("haven-mirror")[0], encoding="ascii") as f:
        return sum(map(int, f.read().split()[13:15])) / os.sysconf("SC_CLK_TCK")


def test_the_deepest_tree_is_replicated_and_a_deeper_one_is_reported(cluster):
    s = Site(cluster, settings="scrub = off")
    s.wait_replicated("alpha", time.monotonic())
    pids = {node: s.c.machine(node).pids("haven-mirror") for node in s.names}

    def nest(top, levels, name, text):
        s.c.machine("alpha").run("env", "-C", WWW, sys.executable, "-S", "-c", NEST, top, str(levels), name, text)

    def read(node, path):
        return s.sh(node, "cat %s 2>/dev/null || true" % path)

    def step(what, change, done):
        before = {node: cpu_seconds(s, node) for node in s.names}

        def within_budget():
            used = {node: round(cpu_seconds(s, node) - before[node], 1) for node in s.names}
            assert max(used.values()) < CPU_SECONDS, (what, used)
            return used

        change()
        s.sh("alpha", "echo '%s' >other" % what)
        wait_for(lambda: within_budget() and read("beta", "other") == what + "\n" and done(), PATIENCE,
                 lambda: what + "\n" + s.texts(), 0.2)
        s.wait_replicated("alpha", time.monotonic())
        print(what, within_budget())

    step("create", lambda: nest("t", DEEPEST, "f", "one"), lambda: read("beta", deep("t", "f")) == "one")
    step("change", lambda: nest("t", DEEPEST, "f", "two"), lambda: read("beta", deep("t", "f")) == "two")
    step("exceed", lambda: nest("t", DEEPEST + 1000, "f", "lost"), lambda: "more than 4095 bytes" in s.mirror("alpha", "list").stdout)
    s.wait_text("alpha", "has a path of more than 4095 bytes")
    step("rename", lambda: s.sh("alpha", "mv t u"), lambda: s.sh("beta", "ls").split() == ["index.html", "other", "u"])
    assert read("beta", deep("u", "f")) == "two"
    s.mirror("alpha", "verify")
    step("replace", lambda: s.sh("alpha", "mv u /mnt/removed; echo file >u"), lambda: read("beta", "u") == "file\n")
    s.mirror("alpha", "deleted")
    assert {node: s.c.machine(node).pids("haven-mirror") for node in s.names} == pids
