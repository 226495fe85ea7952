"""A group's `notify` program may run for as long as its state lasts, and its failures are problems."""
from pathlib import Path

from lab import wait_for
from lab.files import program
from lab.haven import CALM, group_text
from lab.health import problems, wait_cleared, wait_problem

# Records each call that it completes. With MASTER, it waits while GROUP.hold exists, and fails while GROUP.broken exists.
NOTIFY = """#!/bin/sh
cd %s
if [ $3 = MASTER ]; then
    while [ -e $2.hold ]; do sleep 0.5; done
    [ ! -e $2.broken ] || exit 3
fi
echo $3 >>$2.$HAVEN_NODE
"""


def start(lab, cluster, *flags):
    """Starts one group on alpha for each flag file."""
    body = "notify = " + program(lab, "notify", NOTIFY % lab.directory)
    names = [flag.split(".")[0] for flag in flags]
    for flag in flags:
        Path(lab.directory, flag).touch()
    c = cluster(timing=CALM, service=None,
                groups=[group_text(name, ["alpha", "beta"], lab.floating(111 + n), body) for n, name in enumerate(names)])
    c.start()
    for name in names:
        c.wait_group(name, "alpha")
    return c


def calls(lab, group):
    path = Path(lab.directory, group + ".alpha")
    return path.read_text(encoding="ascii").split() if path.exists() else []


def test_a_slow_program_is_killed_only_for_the_next_state(lab, cluster):
    c = start(lab, cluster, "slow.hold", "hung.hold")
    c.wait_status(lambda s: len(problems(s, "notify-slow", node="alpha")) == 2, "both programs are reported", None, 120)
    Path(lab.directory, "slow.hold").unlink()
    wait_for(lambda: "MASTER" in calls(lab, "slow"), 30, "the slow program has finished")
    before = calls(lab, "hung")
    c.haven("stop", "hung", "--wait")
    wait_for(lambda: calls(lab, "hung") == before + ["BACKUP"], 30, "the next state is reported")
    assert "haven killed it" in wait_problem(c, "notify-failed", group="hung", node="alpha")["cause"]
    assert not problems(wait_cleared(c, "notify-slow"), "notify-failed", group="slow")


def test_a_failed_program_is_listed_until_that_state_succeeds(lab, cluster):
    c = start(lab, cluster, "web.broken")
    assert "MASTER: exit status 3" in wait_problem(c, "notify-failed", group="web", node="alpha")["cause"]
    Path(lab.directory, "web.broken").unlink()
    c.haven("stop", "web", "--wait")
    c.haven("start", "web", "--wait")
    wait_cleared(c, "notify-failed")
