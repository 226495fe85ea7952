"""`haven run` and `haven lock` as wrappers of ordinary jobs: the grace period, users, and the state that a process inherits."""
import json
import signal
import sys

import pytest

from lab import wait_for
from lab.haven import NO_DEATH
from lab.nodes import haven

# Needs longer for its shutdown than runuser would allow.
WORKER = """import os, signal, sys, time
def terminate(*_):
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    time.sleep(2.5)
    print("shutdown complete", flush=True)
    sys.exit(0)
signal.signal(signal.SIGTERM, terminate)
print("ready as", os.getuid(), os.environ.get("USER"), flush=True)
time.sleep(600)
"""
# Runs its arguments on a new terminal, and types one line.
TERMINAL = """import os, pty, sys
pid, fd = pty.fork()
if pid == 0:
    os.execvp(sys.argv[1], sys.argv[1:])
os.write(fd, b"yes\\n")
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
"""
WITHOUT_INOTIFY = ["unshare", "--map-root-user", "sh", "-ec", 'echo 0 >/proc/sys/user/max_inotify_instances; exec "$@"', "-"]


@pytest.fixture
def c(cluster):
    made = cluster(timing=NO_DEATH)
    made.start()
    return made


def status_of(c, node, *words, wrap=()):
    return c.machine(node).run(*wrap, *haven(c, node, *words), check=False).returncode


def start_worker(c, *options, wrapper=""):
    script = ["sh", "-c", 'cd /; %s /usr/bin/python3 -c "$0"; echo finished' % wrapper, WORKER]
    job = c.machine("alpha").start("job", *haven(c, "alpha", "run", "--grace", "60s", *options, "web", "--", *script))
    wait_for(lambda: "ready" in job.output(), 30, job.output)
    return job


def waits_for_signals(client):
    """Whether haven has blocked SIGTERM, which it does before it begins to wait."""
    def blocked(pid):
        with open("/proc/%d/status" % pid, encoding="ascii") as file:
            return int(dict(line.split(":", 1) for line in file)["SigBlk"], 16) >> signal.SIGTERM - 1 & 1
    return any(blocked(pid) for pid in client.machine.pids("haven"))


@pytest.mark.parametrize("wrapper", ["", "setsid --wait"])
def test_the_worker_of_a_shell_script_gets_the_grace_period(c, wrapper):
    job = start_worker(c, "--user", "www-data", wrapper=wrapper)
    assert "ready as 33 www-data" in job.output()
    c.haven("move", "web", "beta")
    assert "shutdown complete" in job.output() and job.wrapper.wait(30) == 124


def test_a_sigterm_for_the_client_starts_the_grace_period(c):
    job = start_worker(c)
    c.machine("alpha").kill(c.machine("alpha").pids("haven"), signal.SIGTERM)
    assert job.wrapper.wait(30) == 128 + signal.SIGTERM and "shutdown complete" in job.output()


def test_a_worker_that_ignores_sigterm_is_killed_when_the_grace_period_ends(c):
    script = ["sh", "-c", "setsid env --ignore-signal=TERM sleep 1000; echo finished"]
    job = c.machine("alpha").start("job", *haven(c, "alpha", "run", "--grace", "1s", "web", "--", *script))
    wait_for(lambda: c.machine("alpha").pids("sleep"), 30, "the worker")
    c.haven("move", "web", "beta")
    assert job.wrapper.wait(30) == 124 and not c.machine("alpha").pids("sleep")


def test_the_inherited_process_state_does_not_matter(c):
    assert status_of(c, "alpha", "lock", "--wait", "60", "first", "--", "true") == 0  # no lock is granted right after a start
    assert status_of(c, "alpha", "lock", "--wait", "0", "free", "--", "true") == 0
    assert status_of(c, "alpha", "lock", "other", "--", "sh", "-c", "exit 7", wrap=["env", "--ignore-signal=CHLD"]) == 7
    piped = [sys.executable, "-c", TERMINAL, "sh", "-c", 'echo data | "$@"', "-"]
    assert status_of(c, "alpha", "lock", "third", "--", "sh", "-c", 'read answer </dev/tty; [ "$answer" = yes ]', wrap=piped) == 0
    assert status_of(c, "alpha", "active", "web", wrap=WITHOUT_INOTIFY) == 0


def test_a_waiting_job_survives_a_hangup_under_nohup_and_needs_no_inotify(c):
    job = c.machine("beta").start("job", *WITHOUT_INOTIFY, "nohup", *haven(c, "beta", "run", "--wait", "web", "--", "echo", "ran"))
    wait_for(lambda: waits_for_signals(job), 30, "the client waits")
    for number in (signal.SIGHUP, signal.SIGCHLD):
        c.machine("beta").kill(c.machine("beta").pids("haven"), number)
    c.haven("move", "web", "beta")
    assert job.wrapper.wait(30) == 0 and "ran" in job.output()


def test_a_conflict_has_another_exit_status_than_a_fault(cluster):
    c = cluster(nodes=3, arbiter="none")
    c.start()
    run, lock = ["run", "-E", "75", "web", "--", "true"], ["lock", "-E", "75", "nightly", "--", "true"]
    c.machine("alpha").start("holder", *haven(c, "alpha", "lock", "nightly", "--", "sleep", "1000"))
    wait_for(lambda: [one for one in c["gamma"].status()["locks"] if one["node"] == "alpha"], 30, "alpha holds the lock")
    assert (status_of(c, "gamma", *run), status_of(c, "gamma", *lock)) == (75, 75)
    assert status_of(c, "gamma", "run", "-E", "256", "web", "--", "true") == 2
    assert status_of(c, "alpha", "run", "-E", "75", "--user", "nobody-at-all", "web", "--", "true") == 125
    c.lab.partition([c.machine("gamma")], [c.machine("alpha"), c.machine("beta")])
    wait_for(lambda: not c["gamma"].status()["quorum"]["held"], 30, "gamma has no quorum")
    assert (status_of(c, "gamma", *run), status_of(c, "gamma", *lock)) == (125, 125)


def test_json_reports_the_outcome_apart_from_the_output_of_the_command(c):
    def outcome(node, *words):
        done = c.machine(node).run(*haven(c, node, words[0], "--json", *words[1:]), check=False)
        result = json.loads(done.stdout)
        assert result["ok"] == (done.returncode == 0) and result["ok"] != ("error" in result)
        assert ("output" in done.stderr) == ("echo output" in words)
        return done.returncode, result["changed"], result["exit_status"], result.get("code")

    for words in ["run", "web", "--"], ["lock", "--wait", "60", "nightly", "--"]:
        assert outcome("alpha", *words, "sh", "-c", "echo output") == (0, True, 0, None)
        assert outcome("alpha", *words, "sh", "-c", "exit 3") == (3, True, 3, "command-failed")
    assert outcome("alpha", "run", "missing", "--", "true") == (125, False, None, "not-run")
    assert outcome("beta", "run", "-E", "2", "web", "--", "true") == (2, False, None, "conflict")
    assert outcome("beta", "run", "-E", "0", "web", "--", "true") == (0, False, None, None)
    assert status_of(c, "alpha", "run", "web", "true", "--json") == 2, "the option might be meant for the command"

    script = ["sh", "-c", "echo ready; exec sleep 600"]
    job = c.machine("alpha").start("job", *haven(c, "alpha", "lock", "--json", "--wait", "60", "held", "--", *script))
    wait_for(lambda: "ready" in job.output(), 60, job.output)
    assert outcome("beta", "lock", "--wait", "2", "held", "--", "true") == (125, False, None, "conflict")
    c["alpha"].haven("unlock", "held")
    wait_for(lambda: '"code":"terminated"' in job.output(), 60, job.output)
