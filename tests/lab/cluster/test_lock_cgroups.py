"""`haven lock` and `haven run` end every process of their command in time, also for a client that cannot create a cgroup."""
import contextlib
import os
import signal
import socket

import pytest

from lab import wait_for
from lab.nodes import haven

AS_USER = ["setpriv", "--reuid=www-data", "--regid=www-data", "--clear-groups"]
READ_ONLY_CGROUPS = ["unshare", "--mount", "sh", "-ec", 'mount -o remount,bind,ro /sys/fs/cgroup; exec "$@"', "-"]
# Both sleeps leave the process group, and one of them also loses its parent.
JOB = ["sh", "-c", "setsid --fork sleep 1000; timeout 1h sleep 1000; echo finished"]


def start(cluster, wrap=()):
    c = cluster(nodes=3, arbiter="none", timing={"dead": "3s", "lockers": "{www-data}"})
    c["gamma"].wrap = list(wrap)
    for directory in (c.lab.directory, c.machine("gamma").directory):
        os.chmod(directory, 0o755)
    c.start()
    return c


def start_job(c, node, wrap, *words):
    machine = c.machine(node)
    client = machine.start("client", *wrap, *haven(c, node, *words, "--", *JOB))
    wait_for(lambda: len(machine.pids("sleep")) == 2, 30, lambda: "the job runs: " + client.output())
    return client


def take_lock_on_beta(c):
    """Returns when beta holds the lock."""
    c.machine("beta").start("next", *haven(c, "beta", "lock", "--wait", "120", "nightly", "--", "sleep", "1000"))
    wait_for(lambda: c.machine("beta").pids("sleep"), 60, "beta holds the lock", 0.01)


def isolate_gamma(c):
    c.lab.partition([c.machine("gamma")], [c.machine("alpha"), c.machine("beta")])


@pytest.mark.parametrize("event", ["partition", "client killed", "client suspended"])
def test_the_job_of_an_ordinary_user_ends_before_the_next_holder_starts(cluster, event):
    c = start(cluster)
    client = start_job(c, "gamma", AS_USER, "lock", "nightly")
    if event != "partition":
        client.signal(signal.SIGKILL if event == "client killed" else signal.SIGSTOP)
    if event != "client killed":
        isolate_gamma(c)
    take_lock_on_beta(c)
    assert not c.machine("gamma").pids("sleep")
    assert "warning" not in client.output()


def test_an_ordinary_user_leaves_no_process_behind_and_keeps_its_other_children(cluster):
    c = start(cluster)
    gamma = c.machine("gamma")
    earlier_child = ["sh", "-c", 'tail -f /dev/null >/dev/null 2>&1 & exec "$@"', "-"]
    job = ["sh", "-c", "setsid --fork sleep 1000; cat /proc/self/cgroup; exit 7"]
    done = gamma.run(*AS_USER, *earlier_child, *haven(c, "gamma", "lock", "nightly", "--", *job), check=False)
    assert done.returncode == 7 and "/@nightly@run/" in done.stdout and not done.stderr, done
    assert not gamma.pids("sleep") and gamma.pids("tail")
    wait_for(lambda: not gamma.run("find", "/sys/fs/cgroup", "-name", "@nightly*", check=False).stdout, 30, "the cgroup is removed")


def test_a_job_does_not_start_unconfined_while_havend_has_too_many_clients(cluster):
    c = start(cluster)
    with contextlib.ExitStack() as clients:
        for _ in range(127):  # the lock itself takes the last connection
            clients.enter_context(socket.socket(socket.AF_UNIX)).connect(os.path.join(c["gamma"].run_dir, "locks.sock"))
        done = c.machine("gamma").run(*AS_USER, *haven(c, "gamma", "lock", "nightly", "--", "echo", "ran"), check=False)
    assert done.returncode == 125 and not done.stdout and "request for a cgroup" in done.stderr, done


def test_haven_run_with_read_only_cgroups_ends_with_the_group(cluster):
    c = start(cluster)
    client = start_job(c, "alpha", READ_ONLY_CGROUPS, "run", "web")
    client.kill()
    c.haven("move", "web", "beta")
    wait_for(lambda: not c.machine("alpha").pids("sleep"), 30, "the job ends")


def test_without_cgroups_the_client_warns_and_ends_the_job_itself(cluster):
    c = start(cluster, wrap=READ_ONLY_CGROUPS)
    client = start_job(c, "gamma", AS_USER, "lock", "nightly")
    assert "warning: havend cannot put the command into a cgroup" in client.output()
    isolate_gamma(c)
    assert client.wrapper.wait(60) == 124
    assert not c.machine("gamma").pids("sleep")
