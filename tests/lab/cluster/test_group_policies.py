"""The group settings restart-with, on-failure, on-stop-failure = fence, instances, require and prefer, with real processes."""
import signal

import pytest

from lab import wait_for
from lab.haven import CALM
from lab.health import wait_healthy, wait_problem
from lab.switch import Switch
from lab.tools import tool

pytestmark = pytest.mark.memory
PORTS = {name: 7300 + i for i, name in enumerate(["db", "app", "move", "stop", "block", "ignore", "standby", "fence"])}
ATTRIBUTES = {"alpha": 'attributes = {"site=east", "ssd=yes"}', "beta": 'attributes = "site=west"',
              "gamma": 'attributes = {"site=west", "ssd=yes"}'}


def group(name, settings):
    return 'group %s {\n    %s\n    process %s { command = "%s - %d" }\n}\n' % (name, settings, name, tool("echo"), PORTS[name])


def pids(c, node, name):
    """The processes of that group on the node."""
    return c.machine(node).pids("lab-echo", str(PORTS[name]))


def kill(c, node, name):
    c.machine(node).kill(wait_for(lambda: pids(c, node, name), 30, "%s runs on %s" % (name, node)), signal.SIGKILL)


def test_a_dependent_restarts_with_its_provider(cluster):
    c = cluster(nodes=3, timing=CALM, arbiter="none", service=None, links=ATTRIBUTES, groups=[
        group("db", 'require = ssd  prefer = "site=west"  failback = manual'), group("app", "nodes = beta  restart-with = db")])
    c.start()
    c.haven("move", "db", "gamma")
    c.wait_group("db", "gamma")
    assert c.haven("move", "db", "beta", check=False).returncode != 0, "beta lacks the required attribute"

    def restarts_app(action, owner):
        before = wait_for(lambda: pids(c, "beta", "app"), 30, "app runs")
        action()
        wait_for(lambda: pids(c, "beta", "app") not in ([], before), 60, "app has restarted")
        assert pids(c, owner, "db"), "app started before db"
        c.wait_group("db", owner)
        c.wait_group("app", "beta")

    def reload_db():
        c.reconfigure(c.text.replace("process db { ", 'process db { environment = "CHANGED=1"  '))
        for name in c.nodes:
            c.haven("reload", node=name)

    restarts_app(lambda: kill(c, "gamma", "db"), "gamma")
    restarts_app(lambda: c.haven("move", "db", "alpha"), "alpha")
    restarts_app(reload_db, "alpha")
    wait_healthy(c)

    running = pids(c, "beta", "app")
    for name in ("alpha", "beta"):
        c.haven("restart", node=name)
        wait_healthy(c)
    assert pids(c, "beta", "app") == running, "a new haven-core restarted app"
    restarts_app(lambda: c.power_cut("alpha"), "gamma")


def test_each_action_after_a_failure(cluster):
    actions = ["move", "stop", "block", "ignore", "standby"]
    c = cluster(nodes=2, timing=CALM, service=None, groups=[group(a, "nodes = {alpha, beta}  on-failure = " + a) for a in actions])
    c.start()
    for action in actions:
        c.wait_group(action, "alpha")
    for action in actions[:-1]:
        kill(c, "alpha", action)

    c.wait_group("move", "beta")
    assert "on-failure = stop" in wait_problem(c, "group-failed", group="stop")["cause"]
    assert "on-failure = block" in wait_problem(c, "group-failed", group="block")["cause"]
    wait_problem(c, "resource-failed", group="ignore")
    assert (c.group_status("block")["node"], c.group_status("ignore")["node"]) == ("alpha", "alpha")
    assert not [(node, action) for node in c.nodes for action in ("stop", "block", "ignore") if pids(c, node, action)]
    for action in ("stop", "block"):
        c.haven("clear", action)
        c.wait_group(action, "alpha")
        assert pids(c, "alpha", action)

    kill(c, "alpha", "standby")
    c.wait_node("alpha", "standby")
    for action in actions:
        c.wait_group(action, "beta")


def test_a_failure_has_the_node_fenced(cluster, lab):
    switch = Switch(lab)
    try:
        c = cluster(nodes=2, timing=CALM, arbiter="arbiter fence { }", service=None, extra=switch.text(),
                    groups=[group("fence", "nodes = {alpha, beta}  on-failure = fence")])
        switch.cluster = c
        c.start()
        c.wait_group("fence", "alpha")
        kill(c, "alpha", "fence")
        c.wait_group("fence", "beta", names=["beta"], timeout=60)
        assert "off alpha" in switch.calls() and "off beta" not in switch.calls()
    finally:
        switch.end()


def test_a_lost_instance_is_replaced(cluster):
    c = cluster(nodes=3, timing=CALM, arbiter="none", service=None,
                groups=[group("app", "nodes = {alpha, beta, gamma}  everywhere = yes  instances = 2")])

    def running():
        return [node.name for node in c.running() if pids(c, node.name, "app")]

    c.start()
    wait_healthy(c)
    lost, kept = running()
    c.power_cut(lost)
    wait_for(lambda: len(running()) == 2, 30, "the third node has started an instance")
    c.power_on(lost)
    wait_healthy(c)
    assert kept in running() and lost not in running()


def test_a_node_starts_out_in_standby(cluster):
    c = cluster(nodes=2, timing=CALM, service=None, links={"alpha": "initial-state = standby"},
                groups=[group("db", "nodes = {alpha, beta}"), group("app", "nodes = {alpha, beta}  everywhere = yes")])
    c.start(wait=False)
    c.wait_group("db", "beta")
    wait_for(lambda: pids(c, "beta", "app"), 30, "app runs on beta")
    assert not c.machine("alpha").pids("lab-echo")
    c.haven("online", "alpha")
    c.wait_group("db", "alpha")
    c.power_cut_all()
    for name in c.nodes:
        c.power_on(name)
    c.wait_group("db", "alpha")


def test_arbiter_majority_stops_both_halves(cluster):
    c = cluster(nodes=4, timing=CALM, arbiter="arbiter majority { }", service=None, groups=[group("db", "nodes = {alpha, gamma}")])
    c.start(wait=False)
    c.wait_group("db", "alpha")
    quorum = c["alpha"].status()["quorum"]
    assert (quorum["arbiter"], quorum["strength"], quorum["needed"]) == ("majority", "strong", 3)
    c.lab.partition(c.machines()[:2], c.machines()[2:])
    c.wait_status(lambda s: not s["quorum"]["held"], "both halves have lost the quorum")
    wait_for(lambda: not pids(c, "alpha", "db"), 30, "db has stopped")
    assert not pids(c, "gamma", "db")
    c.lab.heal()
    c.wait_group("db", "alpha")
    c.power_cut("alpha")
    c.wait_group("db", "gamma")
