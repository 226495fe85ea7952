"""Maintenance of one group, node or resource, the setting initial-state, and the restart of a resource, with real processes."""
import json
import signal

import pytest

import databases
from databases_haven import ENGINES, GROUP, make_cluster, missing
from lab import sleep, wait_for
from lab.haven import group_text
from lab.health import wait_cleared, wait_healthy, wait_problem
from lab.tools import tool

pytestmark = pytest.mark.simulated
REACTION = 1  # seconds in which haven acts on a process that has exited
CHECK_FAILURE = 3  # three probes, which count again after the maintenance
RESTART_DELAY = 1  # before each restart but the first
PORTS = {name: 7320 + i for i, name in enumerate(["first", "second", "third", "other"])}


def group(name, processes, settings="nodes = {alpha, beta}"):
    return "group %s {\n    %s\n%s}\n" % (
        name, settings, "".join('    process %s { command = "%s - %d" }\n' % (p, tool("echo"), PORTS[p]) for p in processes))


def pids(c, node, name):
    return c.machine(node).pids("lab-echo", str(PORTS[name]))


def kill(c, node, name):
    before = wait_for(lambda: pids(c, node, name), 30, "%s runs on %s" % (name, node))
    c.machine(node).kill(before, signal.SIGKILL)
    return before


def recovers(c, node, name):
    before = kill(c, node, name)
    wait_for(lambda: pids(c, node, name) not in ([], before), REACTION, "%s has been restarted" % name)


def stays_down(c, node, name):
    def reports():
        return [e for e in c[node].events() if "process " + name in e["text"] and "not recovering it during maintenance" in e["text"]]

    before = len(reports())
    kill(c, node, name)
    wait_for(lambda: len(reports()) > before, REACTION, "the failure is only reported")
    assert not pids(c, node, name)


def refusal(c, *words):
    done = c.haven(*words, node="alpha", check=False)
    assert done.returncode == 1, done
    return done.stderr


def test_maintenance_of_a_group(cluster):
    c = cluster(nodes=2, service=None, groups=[group("app", ["first"]), group("mail", ["other"])])
    c.start()
    wait_healthy(c)
    c.haven("maintenance", "group", "app", "on", "1h", "new version", node="beta")
    assert "haven maintenance group app off" in wait_problem(c, "maintenance", group="app")["remedy"]
    wait_for(lambda: "in maintenance (new version, by " in c.haven("status", node="alpha").stdout, 30, "alpha shows the comment")
    app = c.group_status("app")
    assert (app["maintenance"], app["survives"], "maintenance" in c.group_status("mail")) == ("group", False, False)
    stays_down(c, "alpha", "first")
    recovers(c, "alpha", "other")
    assert "app is in maintenance" in refusal(c, "move", "app", "beta")

    text = c.text
    c.reconfigure(text.replace("process first { ", 'process first { environment = "CHANGED=1"  '))
    assert "in maintenance" in refusal(c, "reload")
    c.reconfigure(text)
    c.haven("restart", node="alpha")
    c.wait_group("mail", "alpha")
    assert not pids(c, "alpha", "first"), "the new haven-core started it"

    c.power_cut("alpha")
    c.wait_group("mail", "beta", timeout=REACTION)
    assert "does not fail over" in wait_problem(c, "group-blocked", group="app")["cause"]
    assert not pids(c, "beta", "first")
    c.haven("maintenance", "group", "app", "off")
    c.wait_group("app", "beta")
    wait_cleared(c, "maintenance")


def test_maintenance_of_a_node(cluster):
    c = cluster(nodes=3, arbiter="none", service=None,
                groups=[group("app", ["first"]), group("mail", ["other"], "nodes = {beta, alpha, gamma}")])
    c.start()
    wait_healthy(c)
    c.haven("maintenance", "node", "alpha", "on")
    wait_problem(c, "maintenance", node="alpha")
    assert "haven maintenance node alpha off" in c.haven("status", node="gamma").stdout
    assert (c.group_status("app")["maintenance"], c.group_status("mail")["failover_node"]) == ("node", "gamma")
    stays_down(c, "alpha", "first")
    recovers(c, "beta", "other")
    assert "in maintenance" in refusal(c, "move", "mail", "alpha")
    assert "not in full effect yet" in c.haven("stop", "app").stdout
    c.haven("start", "app")
    c.power_cut("beta")
    c.wait_group("mail", "gamma")
    assert not pids(c, "alpha", "first")
    c.haven("maintenance", "node", "alpha", "on", "2m")
    sleep(119)
    assert not pids(c, "alpha", "first")
    wait_for(lambda: pids(c, "alpha", "first"), 1 + REACTION, "app is recovered when the maintenance has expired")


def test_maintenance_of_a_resource(cluster):
    c = cluster(nodes=2, service=None, groups=[group("app", ["first", "second", "third"])])
    c.start()
    wait_healthy(c)
    assert "its resources are first, second, third" in refusal(c, "maintenance", "resource", "app", "secnod", "on")
    c.haven("maintenance", "resource", "app", "second", "on")
    assert "resource second of group app" in wait_problem(c, "maintenance", group="app")["cause"]
    assert "another of its resources" in refusal(c, "maintenance", "resource", "app", "first", "on")
    recovers(c, "alpha", "third")
    second = pids(c, "alpha", "second")
    stays_down(c, "alpha", "first")
    assert pids(c, "alpha", "second") == second
    c.haven("maintenance", "resource", "app", "second", "off")
    wait_for(lambda: all(pids(c, "alpha", name) for name in ("first", "third")) and pids(c, "alpha", "second") not in ([], second),
             RESTART_DELAY + REACTION, "the group has been recovered")
    wait_healthy(c)

    c.haven("maintenance", "resource", "app", "second", "on", node="alpha")
    stays_down(c, "alpha", "second")
    c.power_cut("alpha")
    c.wait_group("app", "beta")
    assert pids(c, "beta", "second")


@pytest.mark.parametrize("scope", [(), ("group", "app")])
def test_a_check_that_is_still_down_counts_after_maintenance(cluster, scope):
    check = 'check command { command = "/usr/bin/test ! -e /run/broken" }'
    c = cluster(nodes=2, service=None, groups=[group("app", ["first"], "nodes = {alpha, beta}  on-failure = move  " + check)])
    c.start()
    c.wait_group("app", "alpha")
    wait_healthy(c)
    wait_for(lambda: " up " in c["alpha"].haven("checks", check=False).stdout, CHECK_FAILURE, "the check has passed, which ends the start")
    c.haven("maintenance", *scope, "on", node="alpha")
    c.machine("alpha").run("touch", "/run/broken")
    wait_problem(c, "group-check-down", group="app")
    assert c.group_status("app")["node"] == "alpha"
    c.haven("maintenance", *scope, "off")
    c.wait_group("app", "beta", timeout=CHECK_FAILURE + REACTION)


def test_initial_state(cluster, lab, tmp_path):
    address = lab.floating()
    script = tmp_path / "legacy"
    script.write_text('#!/bin/sh\nf=%s/running.$(hostname)\ncase $1 in\nstart) touch $f;;\nstop) rm -f $f;;\n'
                      'status) test -e $f || exit 3;;\nesac\n' % tmp_path)
    script.chmod(0o755)
    c = cluster(nodes=2, service=None, groups=[
        group("app", ["first"], "nodes = {alpha, beta}  initial-state = stopped"), group("mail", ["other"]),
        group_text("legacy", ["alpha", "beta"], address, "initial-state = maintenance\nscript legacy { command = %s }" % script)])

    def running():
        return sorted(path.suffix[1:] for path in tmp_path.glob("running.*"))

    (tmp_path / "running.beta").touch()
    c.machine("beta").run("ip", "address", "add", address + "/24", "dev", "front")
    proof = json.loads(c.haven("prove", "--json", c.config_path("alpha"), node="alpha").stdout)
    assert {g["name"]: g["node"] for g in proof["cases"][0]["groups"]} == {"app": "", "legacy": "", "mail": "alpha"}
    c.start(wait=False)
    c.wait_group("mail", "alpha")
    wait_problem(c, "maintenance", group="legacy")
    assert [p["code"] for p in c["alpha"].status()["problems"]] == ["maintenance"]
    assert "initial-state" in c.group_status("app")["text"] and c.group_status("legacy")["code"] == "in-maintenance"
    assert running() == ["beta"] and c.machine("beta").holds(address) and not pids(c, "alpha", "first")

    c.haven("start", "app")
    c.haven("maintenance", "group", "legacy", "off")
    c.wait_group("legacy", "alpha")
    assert running() == ["alpha"] and not c.machine("beta").holds(address)
    c.power_cut_all()
    for name in c.nodes:
        c.power_on(name)
    for name in ("app", "legacy"):
        c.wait_group(name)


def test_restart_of_a_resource(cluster, tmp_path):
    script = tmp_path / "fragile"
    script.write_text('#!/bin/sh\ncase $1 in\nstart) test ! -e %s/broken.$(hostname);;\nstatus) exit 0;;\nesac\n' % tmp_path)
    script.chmod(0o755)
    c = cluster(nodes=2, service=None, groups=[
        group("app", ["first", "second", "third"], 'nodes = {alpha, beta}  restart = "0 in 5m"'),
        group("mail", ["other"], "nodes = beta  restart-with = app"),
        "group fragile { nodes = {alpha, beta}  script fragile { command = %s } }\n" % script])
    c.start()
    for name in ("app", "fragile"):
        c.wait_group(name, "alpha")
    before, other = {name: pids(c, "alpha", name) for name in ("first", "second", "third")}, pids(c, "beta", "other")
    assert "run the command on that node" in c.haven("restart", "app", "second", node="beta", check=False).stderr
    assert "has no resource 'fourth'" in refusal(c, "restart", "app", "fourth")
    assert c.haven("restart", "app", "second", node="alpha").stdout == "restarted\n"
    wait_for(lambda: all(pids(c, "alpha", name) for name in before), REACTION, "the new processes have executed their programs")
    after = {name: pids(c, "alpha", name) for name in before}
    assert all(after.values()) and [name for name in before if after[name] != before[name]] == ["second", "third"]
    wait_for(lambda: pids(c, "beta", "other") not in ([], other), REACTION, "the dependent group has restarted")
    wait_healthy(c)

    c.haven("maintenance", "resource", "app", "third", "on", node="alpha")
    assert "in maintenance" in refusal(c, "restart", "app", "first")
    (tmp_path / "broken.alpha").touch()
    assert "the restart did not complete: script fragile" in refusal(c, "restart", "fragile", "fragile")
    c.wait_group("fragile", "beta")


@pytest.mark.skipif(bool(missing("postgresql")), reason="PostgreSQL is not installed")
@pytest.mark.real_time
@pytest.mark.memory
def test_a_replica_on_a_node_in_maintenance_stays_stopped(request, lab):
    c = make_cluster(lab, "postgresql")
    request.node.haven_clusters = [c]
    c.start(timeout=120)
    c.wait_group(GROUP, "alpha")
    wait_healthy(c)
    writer = databases.Writer(lab.add_client(), "postgresql", c.address, interval=0.1, **ENGINES["postgresql"].client)
    c.haven("maintenance", "node", "beta", "on", node="beta")
    c.machine("beta").kill(c.machine("beta").pids("postgres"), signal.SIGQUIT)
    wait_problem(c, "replica-not-synchronous", node="beta")
    writer.wait_commit()
    assert not c.machine("beta").pids("postgres")
    c.haven("maintenance", "node", "beta", "off")
    wait_healthy(c)
    c.haven("move", GROUP, "beta")
