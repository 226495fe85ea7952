"""Commands for scripts: --wait, `haven wait`, --json and "changed"."""
import json

import pytest

from lab import wait_for
from lab.haven import NO_DEATH, group_text, haven_program

# Starts and stops only while the test allows it, and records where it runs.
SCRIPT = """#!/bin/sh
mark={0}/running.$(hostname)
case $1 in
start) while [ -e {0}/hold-start ]; do sleep 0.05; done; [ ! -e {0}/broken ] && touch $mark ;;
stop) while [ -e {0}/hold-stop ]; do sleep 0.05; done; rm -f $mark ;;
*) [ -e $mark ] || exit 3 ;;
esac
"""


@pytest.fixture
def c(lab, cluster, tmp_path):
    script = tmp_path / "service"
    script.write_text(SCRIPT.format(tmp_path))
    script.chmod(0o755)
    group = group_text("web", ["alpha", "beta"], lab.floating(), first="script slow { command = %s }" % script)
    made = cluster(timing=NO_DEATH, groups=[group])
    made.start()
    return made


def running(tmp_path):
    return sorted(path.suffix[1:] for path in tmp_path.glob("running.*"))


def result(c, *words, node="beta"):
    done = c[node].haven(*words, "--json", check=False)
    answer = json.loads(done.stdout)
    assert answer["ok"] == (done.returncode == 0), done
    return answer


def in_background(c, *words):
    return c.machine("beta").start("-".join(words), haven_program(), "-s", c["beta"].socket, *words)


def test_stop_and_start_wait_for_the_service(c, tmp_path):
    (tmp_path / "hold-stop").touch()
    accepted = result(c, "stop", "web")
    assert (accepted["changed"], accepted["finished"]) == (True, False) and accepted["text"].startswith("accepted")
    assert c.haven("stop", "web").stdout == "done\n"
    late = result(c, "stop", "web", "--timeout", "1s")
    assert (late["ok"], late["changed"], late["code"]) == (False, False, "timeout") and running(tmp_path) == ["alpha"]
    client = in_background(c, "stop", "web", "--wait")
    (tmp_path / "hold-stop").unlink()
    assert client.wrapper.wait(60) == 0 and running(tmp_path) == []
    started = result(c, "start", "web", "--wait")
    assert (started["changed"], started["finished"], started["text"]) == (True, True, "web is started on alpha")
    assert running(tmp_path) == ["alpha"] and not result(c, "start", "web")["changed"]


def test_standby_waits_for_both_ends_of_the_move_and_online_for_the_failback(c, tmp_path):
    for name in ("hold-stop", "hold-start"):
        (tmp_path / name).touch()
    assert "has not finished stopping on alpha" in result(c, "standby", "alpha", "--timeout", "1s")["error"]
    client = in_background(c, "standby", "alpha", "--wait")
    (tmp_path / "hold-stop").unlink()
    assert result(c, "wait", "node", "alpha", "standby")["ok"] and running(tmp_path) == []
    (tmp_path / "hold-start").unlink()
    assert client.wrapper.wait(60) == 0 and result(c, "wait", "group", "web", "started", "on", "beta")["ok"]
    c.haven("online", "alpha")
    c.haven("wait", "group", "web", "started", "on", "alpha")  # the first failback after havend has started is delayed
    c.haven("standby", "alpha", "--wait")
    assert result(c, "online", "alpha", "--wait")["changed"] and running(tmp_path) == ["alpha"]
    assert result(c, "standby", "alpha", "--wait")["finished"] and running(tmp_path) == ["beta"]

    (tmp_path / "hold-stop").touch()  # the group has no node left, and no owner while it stops
    assert "has not finished stopping on beta" in result(c, "standby", "beta", "--force", "--timeout", "2s", node="alpha")["error"]
    (tmp_path / "hold-stop").unlink()
    assert "no online node is left to run web" in result(c, "standby", "beta", "--wait")["text"] and running(tmp_path) == []


def test_waiting_ends_when_an_operator_must_act(c, tmp_path):
    c.haven("maintenance", "on")
    assert "until maintenance ends" in result(c, "standby", "alpha", "--wait")["error"]
    c.haven("online", "alpha")
    c.haven("stop", "web")
    c.haven("maintenance", "off")
    c.haven("wait", "group", "web", "stopped")
    (tmp_path / "broken").touch()
    assert "haven clear web" in result(c, "start", "web", "--wait")["error"]
    futile = result(c, "start", "web")
    assert (futile["ok"], futile["changed"], futile["code"]) == (False, False, "not-eligible")


def test_a_repeated_command_reports_no_change(c):
    for words in (["move", "web", "beta"], ["clear", "web"], ["maintenance", "on"], ["maintenance", "off"],
                  ["maintenance", "group", "web", "on"], ["maintenance", "group", "web", "off"],
                  ["maintenance", "node", "beta", "on"], ["maintenance", "node", "beta", "off"],
                  ["standby", "beta"], ["online", "beta"], ["stop", "web"], ["start", "web"]):
        assert [(r["ok"], r["changed"]) for r in (result(c, *words), result(c, *words))] == [(True, True), (True, False)], words
    assert all(result(c, "standby", "beta", "for", "1h")["changed"] for _ in range(2))
    assert not result(c, "reload")["changed"] and not result(c, "explain", "web")["changed"]
    c.configure("beta", c.text.replace("failback = auto", "failback = manual"))
    assert result(c, "reload")["changed"]
    assert result(c, "stop", "wbe")["code"] == "not-found"


def test_wait_outlasts_havend_and_believes_nothing_without_a_quorum(cluster):
    c = cluster(nodes=3, arbiter="none")
    c.start()
    assert c["beta"].stop() == 0
    assert result(c, "wait", "node", "beta", "offline", node="alpha")["ok"]
    assert result(c, "wait", "quorum", "--timeout", "200ms")["code"] == "no-daemon"
    client = in_background(c, "wait", "node", "beta", "online")
    c["beta"].start()
    assert client.wrapper.wait(60) == 0
    c.lab.partition([c.machine("beta")], [c.machine("alpha"), c.machine("gamma")])
    wait_for(lambda: not c["beta"].status()["quorum"]["held"], 30, "beta has no quorum")
    assert "no quorum" in result(c, "wait", "node", "alpha", "offline", "--timeout", "1s")["error"]
