"""haven-core on a processor that is too slow for its periodic work, such as that of an overcommitted virtual machine."""
import os
import sys

import pytest

from lab import wait_for
from lab.tools import run, tool

# Has the priority of DRBD's thread for acknowledgments, so other tests cannot delay it, but haven-core can. Slows haven-core down, and
# prints the share of the next two seconds in which it could run, and the share that haven-core has used.
NEIGHBOR = """import os, sys, time
flag, cpu, core = sys.argv[1:]
def used():
    return sum(map(int, open("/proc/%s/task/%s/stat" % (core, core)).read().split()[13:15])) / os.sysconf("SC_CLK_TCK")
os.sched_setaffinity(0, {int(cpu)})
os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
begin, before, wakeups = time.monotonic(), used(), 0
open(flag, "w").close()
while time.monotonic() < begin + 2:
    time.sleep(0.002)
    wakeups += 1
os.unlink(flag)
elapsed = time.monotonic() - begin
print(wakeups * 0.002 / elapsed, (used() - before) / elapsed)
"""


def test_core_does_not_starve_other_processes(cluster, lab):
    flag = os.path.join(lab.directory, "slow")
    c = cluster(nodes=1, arbiter="none", service=None, timing={"heartbeat": "20ms", "dead": "30s"})
    if c.machine("alpha").run("chrt", "--rr", "3", "true", check=False).returncode != 0:
        pytest.skip("real-time priority is unavailable")
    c["alpha"].wrap = ["env", "LD_PRELOAD=" + tool("slowcpu.so"), "LAB_SLOWCPU=" + flag]
    c.start(timeout=90)
    core, cpu = c["alpha"].pid("core"), max(os.sched_getaffinity(0))
    for thread in os.listdir("/proc/%d/task" % core):
        os.sched_setaffinity(int(thread), {cpu})

    free, used = map(float, run(sys.executable, "-c", NEIGHBOR, flag, str(cpu), str(core)).split())
    assert free > 0.08, "haven-core leaves the processor to others"
    assert used > 0.5, "haven-core was busy, and has kept its share"
    wait_for(lambda: os.sched_getscheduler(core) & ~os.SCHED_RESET_ON_FORK == os.SCHED_RR, 10, "haven-core has its priority again")
    c.wait_well()
    assert c["alpha"].pid("core") == core
