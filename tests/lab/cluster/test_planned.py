"""Standby, move, drill and failback never stop a service that cannot start elsewhere."""
import json
import os

import pytest

from lab import wait_for
from lab.haven import group_text, haven_program
from lab.health import wait_problem

pytestmark = pytest.mark.simulated
SCRIPT = """#!/bin/sh
case $1 in
start) echo "$(hostname)" >>%(starts)s; test ! -e /run/broken && touch /run/up;;
stop) rm -f /run/up;;
status) test -e /run/up || exit 3;;
esac
"""


class Site:
    """A group with a script that /run/broken keeps from starting, and a check that /run/sick makes fail."""

    def __init__(self, lab, cluster, nodes=2, failback="manual", node_check="", more="", **named):
        names = ["alpha", "beta", "gamma"][:nodes]
        self.starts = os.path.join(lab.directory, "starts")
        script = os.path.join(lab.directory, "service")
        with open(script, "w", encoding="ascii") as f:
            f.write(SCRIPT % {"starts": self.starts})
        os.chmod(script, 0o755)
        self.c = cluster(nodes=nodes, arbiter="ping" if nodes == 2 else "none", links={name: node_check for name in names}, groups=[
            group_text("web", names, lab.floating(), failback=failback, first="script app { command = /run/service }",
                       body='check command { command = "/usr/bin/test ! -e /run/sick" }'), more], **named)
        self.script = script
        for name in names:
            self.install(name)
        self.c.start()
        self.wait_verified("alpha")

    def install(self, name):
        self.c.machine(name).run("cp", self.script, "/run/service")

    def group(self):
        return next(g for g in self.c.running()[0].status()["groups"] if g["name"] == "web")

    def wait_verified(self, node):
        self.c.wait_status(lambda s: any((g["name"], g["node"], g.get("verification")) == ("web", node, "passed") for g in s["groups"]),
                           "web is verified on " + node)

    def start_counts(self):
        with open(self.starts, encoding="ascii") as f:
            names = f.read().split()
        return {name: names.count(name) for name in names}

    def refused(self, *words):
        """Returns the message of a command that must change nothing."""
        before = self.group()["epoch"]
        done = self.c["alpha"].haven(*words, check=False)
        assert done.returncode == 1 and self.group()["epoch"] == before and self.group()["state"] == "started", done
        assert not [n for n in self.c["alpha"].status()["nodes"] if n["name"] == "alpha" and n["state"] != "online"]
        return done.stderr


def take_offline(s):
    s.c["beta"].stop()
    s.c.wait_node("beta", "offline")
    return "beta: offline"


def let_fail(s):
    s.c.machine("beta").run("touch", "/run/broken")
    assert s.c.haven("move", "web", "beta", check=False).returncode == 1
    s.wait_verified("alpha")
    return "beta: the group failed there"


def remove_program(s):
    s.c.machine("beta").run("rm", "/run/service")
    s.c["beta"].haven("reload")
    wait_problem(s.c, "program-unusable", node="beta")
    return "beta: cannot run /run/service"


def put_in_standby(s):
    s.c.haven("standby", "beta")
    return "beta: in standby"


@pytest.mark.parametrize("spoil", [take_offline, let_fail, remove_program, put_in_standby])
def test_no_command_stops_a_group_that_cannot_start_elsewhere(lab, cluster, spoil):
    s = Site(lab, cluster)
    cause = spoil(s)
    for words in (["standby", "alpha"], ["standby", "alpha", "--wait"], ["standby", "alpha", "--dry-run"]):
        assert "group web would stop (" + cause in s.refused(*words)
    result = json.loads(s.c["alpha"].haven("standby", "alpha", "--json", check=False).stdout)
    assert result["code"] == "would-stop-group" and not result["changed"]
    assert [e for e in s.c["alpha"].events() if e.get("code") == "command-refused" and e["text"].startswith("standby alpha failed: ")]
    s.refused("move", "web")
    s.refused("move", "web", "beta")
    wait_for(lambda: "less than 10 s ago" not in s.refused("drill", "web", "--port", "7000"), 10, "the drill is refused for good", 1)
    s.c["alpha"].haven("standby", "alpha", "--force")
    s.c.wait_node("alpha", "standby")


def test_standby_names_a_group_that_has_no_other_node(lab, cluster):
    s = Site(lab, cluster, more='group local { nodes = alpha  process sleep { command = "/usr/bin/sleep 3000" } }\n')
    assert "group local would stop (it has no other node)" in s.refused("standby", "alpha")
    assert json.loads(s.c.haven("standby", "alpha", "--dry-run", "--json", check=False).stdout)["stops"] == ["local"]
    s.c.haven("stop", "local", "--wait")
    assert "web would move to beta" in s.c.haven("standby", "alpha", "--dry-run").stdout and s.group()["node"] == "alpha"
    s.c.haven("standby", "alpha", "--wait")
    assert (s.group()["node"], s.group()["verification"]) == ("beta", "passed")


@pytest.mark.real_time
def test_simultaneous_standbys_leave_one_node_in_service(lab, cluster):
    s = Site(lab, cluster)
    for _ in range(5):
        calls = [node.machine.start("standby", haven_program(), "-s", node.socket, "standby", node.name) for node in s.c.running()]
        assert sorted(call.wrapper.wait(60) for call in calls) == [0, 1], [call.output() for call in calls]
        for name in s.c.nodes:
            s.c.haven("online", name)
        s.c.wait_status(lambda status: status["groups"][0].get("verification") == "passed", "web is verified")


@pytest.mark.parametrize("fault", ["broken", "sick"])
@pytest.mark.parametrize("words", [["move", "web", "beta"], ["move", "web"], ["standby", "alpha", "--wait"]], ids=" ".join)
def test_a_group_returns_after_the_first_failed_start(lab, cluster, words, fault):
    s = Site(lab, cluster)
    s.c.machine("beta").run("touch", "/run/" + fault)
    done = s.c.haven(*words, check=False)
    assert done.returncode == 1 and "web is started on alpha" in done.stdout, done
    assert (s.group()["node"], s.group()["verification"]) == ("alpha", "passed")
    assert [n["state"] for n in s.c["alpha"].status()["nodes"]] == ["online", "online"]
    assert words[0] == "standby" or s.start_counts() == {"alpha": 2, "beta": 1}


def test_standby_tries_the_third_node_before_it_gives_up(lab, cluster):
    s = Site(lab, cluster, nodes=3)
    s.c.machine("beta").run("touch", "/run/broken")
    s.c.haven("standby", "alpha", "--wait")
    assert (s.group()["node"], s.group()["verification"]) == ("gamma", "passed")


def test_failback_to_a_broken_node_makes_one_attempt(lab, cluster):
    s = Site(lab, cluster, failback="auto")
    s.c.power_cut("alpha")
    s.wait_verified("beta")
    s.c.power_on("alpha", start=False)
    s.install("alpha")
    s.c.machine("alpha").run("touch", "/run/broken")
    s.c["alpha"].start()
    wait_for(lambda: s.group()["failed_on"] == "alpha", 5, "the failback has failed")
    s.wait_verified("beta")
    assert s.start_counts() == {"alpha": 2, "beta": 2}


@pytest.mark.parametrize("lacks", ["program", "check result"])
def test_failback_waits_until_the_node_has_passed_its_checks(lab, cluster, lacks):
    check = 'check command { name = own  command = "/usr/bin/test ! -e /run/late"  interval = 500ms  quick = 500ms  fall = 16 }'
    s = Site(lab, cluster, failback="auto", node_check=check)
    s.c.power_cut("alpha")
    s.wait_verified("beta")
    epoch = s.group()["epoch"]
    s.c.power_on("alpha", start=False)
    if lacks == "check result":
        s.install("alpha")
        s.c.machine("alpha").run("touch", "/run/late")
    s.c["alpha"].start()
    wait_problem(s.c, "program-unusable" if lacks == "program" else "node-check-down", node="alpha")
    assert s.group()["epoch"] == epoch
    s.install("alpha")
    s.c.machine("alpha").run("rm", "-f", "/run/late")
    s.wait_verified("alpha")
    assert s.start_counts() == {"alpha": 2, "beta": 1}


@pytest.mark.parametrize("command, state", [("/bin/false", "starting"), ("/bin/sleep 0.4", "started")])
def test_group_that_keeps_crashing_does_not_prevent_standby(cluster, command, state):
    c = cluster(service=None, groups=['group job {\n nodes = {alpha, beta}\n process job { command = "%s" }\n}\n' % command])
    c.start(wait=False)
    for failed in ("alpha", "beta"):
        c.wait_status(lambda s: failed in s["groups"][0]["failed_on"], "the group has failed on " + failed, ["beta"])
        c.wait_group("job", "beta", state, names=["beta"])
        for order in ("standby", "online") * 2:
            c.haven(order, "beta", node="beta")
