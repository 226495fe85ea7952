"""For each state in "haven waits for an operator" of docs/troubleshooting.md, the printed command brings the service back."""
import os
import re
import shutil
import signal

import pytest

import databases_haven
from lab import wait_for
from lab.haven import NO_DEATH, group_text, haven_program, process_text
from lab.remedies import PATIENCE, follow, printed, run_on
from lab.tools import ROOT, tool

pytestmark = pytest.mark.memory
PAIR, TRIO = ["alpha", "beta"], ["alpha", "beta", "gamma"]
ZERO = 'group zero {\n    nodes = {alpha, beta}\n    process app { command = "%s - 7001" }\n}\n' % tool("echo")
ELSEWHERE = {
    "waiting-for-latest-data": "resource/database/test_copies.py::test_without_a_current_copy_a_person_accepts_the_loss",
    "data-in-doubt": "quorum/test_lost_majority.py::test_outdated_primary_needs_accept_loss",
    "repair-required": "resource/test_disk_repair.py::test_repair_is_undisturbed_by_restarts_of_havend",
    "waiting-for-files": "resource/mirror/test_mirror.py::test_a_person_says_that_old_files_will_do",
    "instance-not-promotable": "resource/test_promotable_last_primary.py::test_instance_that_boots_alone_waits_for_the_last_primary",
    "mirror-diverged": "resource/mirror/test_mirror_placement.py::test_diverged_files_stay_until_an_operator_decides",
}


def read(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as f:
        return f.read()


def web(cluster, lab, names=PAIR, body="", first="", more=(), **named):
    """A cluster whose group "web" serves the clients with a process."""
    return cluster(nodes=names, arbiter="ping" if len(names) == 2 else "none", service=None,
                   groups=[group_text("web", names, lab.floating(), body, first=first + process_text()), *more], **named)


def expect_service(c, prober, node=None):
    c.wait_group("web", node)
    prober(c.address).wait_answer(node)


def kill_service(c, node):
    c.machine(node).kill(wait_for(lambda: c.machine(node).pids("lab-echo"), 30, "the service runs on " + node), signal.SIGKILL)


def test_every_listed_state_has_a_test():
    table = read("docs/troubleshooting.md").split("## haven waits for an operator")[1].split("\n## ")[0]
    listed = {code for cell in re.findall(r"(?m)^\| (`.*?) \|", table) for code in re.findall("`(.*?)`", cell)}
    here = set(re.findall(r'(?:follow|printed|wait_code)\(c, "\w+", "([a-z-]+)"', read("tests/lab/cluster/test_operator_waits.py")))
    assert listed == here | set(ELSEWHERE)
    for path, name in (test.split("::") for test in ELSEWHERE.values()):
        assert "def %s(" % name in read("tests/lab/" + path)


def wait_code(c, node, code):
    """Waits until a group has the code, and returns its text."""
    status = c.wait_status(lambda s: any(g["code"] == code for g in s["groups"]), "a group has the code " + code, [node], PATIENCE)
    return next(g["text"] for g in status["groups"] if g["code"] == code)


def test_stopped_group_and_dependency(cluster, lab, prober):
    c = web(cluster, lab, body="after = zero", more=[ZERO])
    c.start()
    c.haven("stop", "web")
    follow(c, "beta", "stopped-by-operator", "start")
    expect_service(c, prober)
    c.haven("stop", "zero")
    follow(c, "beta", "dependency-stopped", "start")
    expect_service(c, prober)


def test_last_node_is_in_standby(cluster, lab, prober):
    c = web(cluster, lab, body="on-failure = standby")
    c.start()
    c.wait_group("web", "alpha")
    kill_service(c, "alpha")
    c.wait_group("web", "beta")
    c.power_cut("beta")
    follow(c, "alpha", "no-eligible-node", "online")
    expect_service(c, prober, "alpha")


def test_maintenance_of_each_scope(cluster, lab, prober):
    c = web(cluster, lab, body="initial-state = maintenance")
    c.start(wait=False)
    c.wait_status(lambda s: s["leader"], "a leader is elected")
    follow(c, "beta", "in-maintenance", "maintenance")
    expect_service(c, prober, "alpha")

    c.haven("maintenance", "node", "alpha", "on")
    c.power_cut("alpha")
    follow(c, "beta", "recovery-suspended", "maintenance")
    expect_service(c, prober, "beta")

    c.haven("maintenance", "on")
    c["beta"].stop()
    c["beta"].start()
    c.wait_status(lambda s: s["leader"], "a leader is elected")
    follow(c, "beta", "maintenance", "maintenance")
    expect_service(c, prober, "beta")


@pytest.mark.parametrize("policy", ["on-failure = stop", "on-failure = block", "on-failure = move  give-up = yes"])
def test_failure_that_is_not_retried(cluster, lab, prober, policy):
    c = web(cluster, lab, body=policy)
    c.start()
    c.wait_group("web", "alpha")
    kill_service(c, "alpha")
    if "give-up" in policy:
        c.wait_group("web", "beta")
        kill_service(c, "beta")
    follow(c, "beta", "marked-failed", "clear")
    expect_service(c, prober)


def stuck_switchover(cluster, lab, **named):
    """Returns a cluster in which "web" cannot be stopped on alpha."""
    stuck, script = os.path.join(lab.directory, "stuck"), os.path.join(lab.directory, "script")
    with open(script, "w", encoding="ascii") as f:
        f.write("#!/bin/sh\ncase $1 in\nstart) touch /run/up;;\nstatus) test -e /run/up || exit 3;;\n"
                "stop) test ! -e /run/up || { test ! -e %s && rm /run/up; };;\nesac\n" % stuck)
    os.chmod(script, 0o755)
    c = web(cluster, lab, body="script daemon { command = %s }" % script, **named)
    c.start()
    c.wait_group("web", "alpha")
    c.machine("alpha").run("touch", stuck)
    c.haven("standby", "alpha")
    assert "could not be stopped on alpha; stop it there manually" in wait_code(c, "beta", "stop-failed")
    return c


def test_failed_stop(cluster, lab, prober):
    c = stuck_switchover(cluster, lab)
    c.machine("alpha").run("rm", "/run/up")
    expect_service(c, prober, "beta")


def test_source_of_a_switchover_that_restarts_without_the_group(cluster, lab, prober):
    c = stuck_switchover(cluster, lab, names=TRIO, more=[ZERO], timing=NO_DEATH)
    c.configure("alpha", c.text[:c.text.index("group web")] + ZERO)
    c.power_cut("alpha")
    c.power_on("alpha")
    [command] = printed(c, "beta", "group-not-configured", "reload")
    c.configure("alpha")
    run_on(c, "alpha", command)
    expect_service(c, prober, "beta")


def test_unreachable_owner_of_exclusive_data(cluster, lab, prober):
    c = web(cluster, lab, TRIO, body="exclusive = data")
    c.start()
    c.wait_group("web", "alpha")
    c.power_cut("alpha")
    follow(c, "beta", "release-unconfirmed", "confirm-off")
    expect_service(c, prober, "beta")


def test_detached_owner_that_has_failed(cluster, lab, prober):
    c = web(cluster, lab)
    c.start()
    c.wait_group("web", "alpha")
    c.haven("detach", node="alpha")
    c.power_cut("alpha")
    follow(c, "beta", "node-detached", "confirm-off")
    expect_service(c, prober, "beta")


def test_owner_that_returns_without_the_group(cluster, lab, prober):
    c = web(cluster, lab, TRIO, body="exclusive = data", more=[ZERO])
    c.start()
    c.wait_group("web", "alpha")
    c.power_cut("alpha")
    c.wait_group("web", state="blocked")
    c.configure("alpha", c.text[:c.text.index("group web")] + ZERO)
    c.power_on("alpha")
    [command] = printed(c, "beta", "release-unconfirmed", "reload")
    c.configure("alpha")
    run_on(c, "alpha", command)
    expect_service(c, prober)


def test_everywhere_is_turned_off_while_a_node_is_lost(cluster, prober, lab):
    group = "group web { nodes = {alpha, beta, gamma}  everywhere = yes\n%s\n}\n" % process_text().replace("warm = yes", "")
    c = cluster(nodes=3, arbiter="none", service=None, groups=[group])
    c.start()
    c.power_cut("gamma")
    c.wait_node("gamma", "offline")
    c.haven("stop", "--wait", "web")
    c.reconfigure(c.text.replace("everywhere = yes", ""))
    for name in PAIR:
        c.haven("reload", node=name)
    c.haven("start", "web")
    assert len(follow(c, "alpha", "leaving-everywhere", "gamma")) == 2
    c.wait_group("web", "alpha")
    prober(c.machine("alpha").address["front"]).wait_answer("alpha")


@pytest.mark.parametrize("third", ["stays", "fails"])
def test_first_start_of_a_database(lab, third):
    if databases_haven.missing("postgresql"):
        pytest.skip(databases_haven.missing("postgresql"))
    c = databases_haven.make_cluster(lab, "postgresql", nodes=3, timing={"dead": "3s"})
    databases_haven.ENGINES["postgresql"].use(c.machine("beta"))
    gamma = c.nodes.pop("gamma")
    c.start(wait=False)
    assert "gamma" in wait_code(c, "alpha", "waiting-for-data-report")
    c.nodes["gamma"] = gamma
    gamma.init()
    gamma.start()
    commands = printed(c, "alpha", "data-choice-required", "--accept-loss")
    if third == "fails":
        c.power_cut("gamma")
        # A server that is just starting has not reported its data either, but only for a moment.
        c.wait_status(lambda s: "waiting for gamma to" in s["groups"][0]["text"], "only gamma is awaited", timeout=PATIENCE)
        commands = printed(c, "alpha", "waiting-for-data-report", "--accept-loss")
    assert commands == ["haven move %s NODE --accept-loss" % databases_haven.GROUP]
    run_on(c, "alpha", commands[0].replace("NODE", "alpha"))
    c.wait_group(databases_haven.GROUP, "alpha", timeout=PATIENCE)
    c.machine("beta").run("psql", "-h", c.address, "-U", "postgres", "-c", "insert into customers values ('first')")
    c.check_end()


def test_cluster_without_any_state(cluster, lab, prober):
    c = web(cluster, lab, TRIO)
    c.start()
    for node in c.nodes.values():
        node.stop()
        shutil.rmtree(node.state_dir)
    for node in c.nodes.values():
        node.start()
    [command] = printed(c, "alpha", "no-quorum", "init")
    for node in c.nodes.values():
        c.machine(node.name).run(haven_program(), *command.split()[1:], "-n", node.name, "--state-dir", node.state_dir)
    for node in c.nodes.values():
        node.stop()
        node.start()
    expect_service(c, prober)
