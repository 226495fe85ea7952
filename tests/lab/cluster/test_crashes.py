"""havend dies whole, and is started again: by systemd, or by hand."""
import glob
import os
import shutil
import stat

import pytest

from lab import wait_for
from lab.haven import havend_program


def test_only_root_may_lock_the_run_directory(pair):
    """flock(2) needs no more than to read: whoever could would keep havend from starting again."""
    c = pair()
    lock = os.stat(os.path.join(c["beta"].run_dir, "havend.lock"))
    assert stat.S_IMODE(lock.st_mode) == 0o600 and lock.st_uid == 0


def test_restarted_core_has_real_time_priority_while_it_loads(cluster, lab):
    programs = os.path.join(lab.directory, "bin")
    os.mkdir(programs)
    for path in glob.glob(os.path.dirname(havend_program()) + "/haven*"):
        (shutil.copy if path == havend_program() else os.symlink)(path, os.path.join(programs, os.path.basename(path)))
    c = cluster(service=None)
    c["alpha"].program = programs + "/havend"
    c.start()
    policy = os.sched_getscheduler(c["alpha"].pid("core"))
    if c.machine("alpha").run("chrt", "--rr", "1", "true", check=False).returncode != 0:
        pytest.skip("real-time priority is unavailable")
    assert policy & ~os.SCHED_RESET_ON_FORK == os.SCHED_RR
    os.remove(programs + "/haven-core")
    with open(programs + "/haven-core", "w", encoding="ascii") as f:
        f.write("#!/bin/sh\nexec sleep 600\n")  # A program that never sets its own priority.
    os.chmod(programs + "/haven-core", 0o755)
    c["alpha"].kill("core")
    wait_for(lambda: [os.sched_getscheduler(pid) for pid in c.machine("alpha").pids("sleep")] == [policy], 10, "the priority is set")
    c.power_cut("alpha")
