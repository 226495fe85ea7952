"""The readiness matrix for nodes, the quorum and groups."""
import os
import shutil

from database_copies import Copies
from lab import now, wait_for
from lab.files import script
from lab.haven import NO_DEATH, group_text
from lab.health import check_detected, problems, wait_cleared, wait_healthy, wait_problem
from lab.nodes import give_disks, holder
from lab.probe import ECHO_PORT
from lab.server import SLEEP
from lab.switch import Switch

WEB = "10.77.0.111"
ECHO_CHECK = f"check tcp {{ address = 127.0.0.1  port = {ECHO_PORT}  interval = 2s  timeout = 2s  fall = 2  rise = 1 }}"
SOAK = float(os.environ.get("HAVEN_SOAK_SECONDS", "40"))  # duration of the test for false alarms


def codes(c, name="alpha"):
    return sorted(p["code"] for p in problems(c[name].status()))


def wait_survives(c, answer, text="", node=""):
    """Until every node gives this forecast for its first group."""
    def matches(status):
        group = status["groups"][0]
        return group["survives"] is answer and text in group["survives_text"] and group["failover_node"] == node
    return c.wait_status(matches, f"survives is {answer}: {text}{node}", timeout=60)


def set_groups(c, *groups):
    c.reconfigure(c.text[:c.text.index("group web")] + "".join(groups))


def test_lost_nodes_are_problems_until_they_return(cluster):
    c = cluster(nodes=3, arbiter="none")
    c.start()
    wait_healthy(c)
    c.power_cut("gamma")
    assert "no heartbeats arrive" in wait_problem(c, "node-offline", node="gamma")["cause"]
    wait_problem(c, "quorum-at-risk")
    assert codes(c) == ["node-offline", "quorum-at-risk"]
    wait_survives(c, False, "the quorum would be lost")
    c.power_cut("beta")
    assert wait_problem(c, "no-quorum")["severity"] == "service-down"
    wait_problem(c, "node-offline", node="beta")
    assert codes(c) == ["no-quorum", "node-offline", "node-offline"]
    shutil.rmtree(c["gamma"].state_dir)
    os.mkdir(c["gamma"].state_dir)
    c.power_on("gamma")
    assert "state file is missing or invalid" in wait_problem(c, "node-cannot-vote", node="gamma")["cause"]
    c.power_on("beta")
    wait_healthy(c)


def test_failures_of_a_group_are_problems_until_they_are_cleared(cluster):
    c = cluster()
    broken = os.path.join(c.lab.directory, "broken")
    program = script(c, "service", f'case $1 in start) [ ! -e {broken} ] || {{ echo no license >&2; exit 1; }};; status) exit 3;; esac\n')
    set_groups(c, group_text("web", c.nodes, WEB, f'script service {{ command = "{program}"  status-interval = 0 }}'))
    c.start()
    wait_healthy(c)
    check_detected(c, lambda: c.haven("maintenance", "on"), lambda: c.haven("maintenance", "off"), "maintenance")
    c.haven("stop", "web")
    c.wait_group("web", state="stopped")
    wait_healthy(c)
    with open(broken, "w", encoding="utf-8"):
        pass
    c.haven("start", "web")
    assert "haven clear web" in wait_problem(c, "group-failed", group="web")["remedy"]
    for name in c.nodes:
        c.wait_status(lambda s, n=name: any("no license" in p["cause"] for p in problems(s, "failure-recorded", node=n)),
                      "all nodes show the error of " + name)
    os.unlink(broken)
    c.haven("clear", "web")
    wait_cleared(c, "group-failed")
    wait_healthy(c)


def test_a_node_that_the_ping_arbiter_refuses_reports_no_quorum(cluster):
    c = cluster()
    c.start()
    wait_healthy(c)
    holder(c, "beta", "job", "nightly", "--", "sleep", "1000")
    c.wait_status(lambda s: s["locks"] and s["locks"][0]["node"] == "beta", "beta holds the lock")
    c.lab.partition([c.machine("alpha")], [c.machine("beta")])
    c.lab.cut_gateway(machine=c.machine("alpha"))
    wait_problem(c, "no-quorum", ["alpha"])
    status = c.wait_group("web", state="stopped", names=["alpha"])
    assert status["groups"][0]["code"] == status["quorum"]["code"] == "no-quorum"
    assert "no quorum" in c["alpha"].haven("explain", "web").stdout
    assert "unknown: no quorum" in c["alpha"].haven("status").stdout, "beta still holds the lock"
    c.lab.heal()
    wait_healthy(c)


def test_faults_of_a_standby_node_are_listed_on_every_node(cluster):
    c = cluster()
    c.reconfigure(c.text.replace("node beta { ", f"node beta {{ {ECHO_CHECK}  "))
    give_disks(c)
    c.start()
    wait_healthy(c)
    wait_survives(c, True, node="beta")
    assert "would fail over to beta" in c["alpha"].haven("status").stdout

    c.configure("beta", c.text.replace("failback = auto", "failback = manual"))
    c["beta"].haven("reload")
    c.echoes["beta"].stop()
    wait_problem(c, "node-check-down", node="beta")
    status = wait_survives(c, False, "check tcp of beta is down")
    assert status["quorum"]["survives"].startswith("failover is not assured")
    assert status["quorum"]["stops"] == "if alpha fails, web stops"
    c.start_service("beta")
    wait_cleared(c, "node-check-down")

    c.haven("standby", "beta")
    assert "beta: in standby" in wait_problem(c, "no-failover", group="web")["cause"]
    c.haven("online", "beta")
    wait_problem(c, "config-differs")
    c.configure("beta")
    c["beta"].haven("reload")
    wait_healthy(c)
    c.power_cut("alpha")
    c.wait_group("web", "beta")


def test_an_unwritable_state_is_a_problem(cluster):
    c = cluster(nodes=3, arbiter="none")
    give_disks(c)
    c.start()
    wait_healthy(c)
    gamma = c["gamma"]
    gamma.machine.run("mount", "-o", "bind,ro", gamma.state_dir, gamma.state_dir)  # no command follows: havend must notice it
    assert "ead-only" in wait_problem(c, "state-unwritable", node="gamma")["cause"]
    gamma.machine.run("mount", "-o", "remount,bind,rw", gamma.state_dir)
    wait_healthy(c)


def test_groups_that_cannot_run_or_fail_over_are_problems(cluster):
    c = cluster(nodes=3, arbiter="none")
    sleeper = 'process %s { command = "/bin/sleep 1000000" }'
    set_groups(c, group_text("web", c.nodes, WEB, "exclusive = data"),
               "group batch {\n nodes = {gamma}\n %s\n}\n" % (sleeper % "job"),
               "group cache {\n nodes = {gamma}\n everywhere = yes\n %s\n}\n" % (sleeper % "daemon"))
    c.start()
    c.haven("standby", "gamma", "--force")
    assert "fence device" in wait_problem(c, "no-failover", group="web")["remedy"]
    for name in ("batch", "cache"):
        assert wait_problem(c, "group-not-running", group=name)["severity"] == "service-down"
    c.haven("online", "gamma")
    wait_cleared(c, "group-not-running")
    owner = c.owner()
    c.power_cut(owner)
    assert "confirm-off " + owner in wait_problem(c, "group-blocked", group="web")["cause"]
    c.haven("confirm-off", owner, "--yes")
    wait_cleared(c, "group-blocked")


def test_resources_and_checks_that_only_one_node_sees_are_listed_on_every_node(servers):
    check = 'check command { command = "/usr/bin/test -e /run/serving"  interval = 3s  timeout = 3s  fall = 2  rise = 1 }'
    c = servers(units={"app": SLEEP}, groups=[group_text("web", ["alpha", "beta"], WEB, "service app { }\n" + check)])
    for node in c.nodes.values():
        node.sh("touch /run/serving")
    c.start()
    c.wait_group("web", "alpha")
    wait_healthy(c)
    c.haven("maintenance", "on")  # otherwise haven repairs these faults before they are confirmed
    c["beta"].sh("systemctl start app")
    c["alpha"].sh("rm /run/serving")
    wait_problem(c, "group-check-down", group="web", node="alpha")
    c["alpha"].sh("systemctl kill -s KILL app")
    wait_problem(c, "resource-failed", object="service app", node="alpha")
    wait_problem(c, "resource-outside-haven", object="service app", node="beta")
    c["beta"].sh("systemctl stop app")
    c["alpha"].sh("touch /run/serving; systemctl start app")
    c.haven("maintenance", "off")
    wait_healthy(c)


def test_a_replica_that_is_not_synchronous_is_a_problem(lab, cluster):
    db = Copies(lab, cluster, 2).start()
    c = db.c
    db.wait_current()
    wait_healthy(c)
    c.machine("beta").run("ip", "rule", "add", "ipproto", "tcp", "dport", "5432", "blackhole")
    with db.written():
        wait_problem(c, "replica-not-synchronous", group="db", node="beta")
        wait_survives(c, False, "beta: its copy of the data is not in sync")
        assert not problems(c["alpha"].status(), "no-failover")
        c.machine("beta").run("ip", "rule", "del", "ipproto", "tcp", "dport", "5432", "blackhole")
        wait_healthy(c)


def test_the_forecast_includes_the_arbiter_and_the_fence_device(lab, cluster):
    switch = Switch(lab)
    c = switch.cluster = cluster(groups=[group_text("web", ["alpha", "beta"], WEB, "exclusive = data")], extra=switch.text())
    c.start()
    c.wait_group("web", "alpha")
    wait_healthy(c)
    wait_survives(c, True, node="beta")
    lab.cut_gateway(machine=c.machine("beta"))
    wait_problem(c, "arbiter-unreachable", node="beta")
    wait_survives(c, False, "beta could not take over")
    lab.heal()
    wait_survives(c, True, node="beta")
    switch.touch("broken")
    c["beta"].haven("clear", "web")  # repeats the readiness checks
    status = wait_survives(c, False, "beta cannot fence alpha")
    assert status["quorum"]["survives"].startswith("failover is not assured")
    switch.end()


def test_an_everywhere_group_that_is_missing_on_one_node_is_a_problem(cluster):
    c = cluster()
    program = script(c, "daemon", '[ $HAVEN_NODE = alpha ] || [ -e "$0.fixed" ] || exit 1\nexec sleep 1000000\n')
    set_groups(c, f'group cache {{\n nodes = {{alpha, beta}}\n everywhere = yes\n process daemon {{ command = "{program}" }}\n}}\n')
    c.start(wait=False)
    wait_problem(c, "failure-recorded", group="cache", node="beta")
    wait_survives(c, False, "runs on one node only")
    assert codes(c) == ["failure-recorded"]
    script(c, "daemon.fixed", "")
    c.haven("clear", "cache")
    wait_healthy(c)
    wait_survives(c, True)


def test_a_disqualified_node_keeps_its_group_and_is_chosen_last(cluster):
    c = cluster(nodes=3, arbiter="none")
    program = script(c, "service", "exec sleep 1000000\n")
    set_groups(c, group_text("web", c.nodes, WEB, f'process service {{ command = "{program}" }}'))
    c.start()
    c.wait_group("web", "alpha")
    wait_healthy(c)
    epoch = wait_survives(c, True, node="beta")["groups"][0]["epoch"]
    for name in ("alpha", "beta"):
        c.machine(name).run("mount", "--bind", "/dev/null", program)
    wait_problem(c, "program-unusable", node="beta")
    assert wait_survives(c, True, node="gamma")["groups"][0]["epoch"] == epoch
    assert c.haven("move", "web", "beta", check=False).returncode == 1
    c.haven("standby", "gamma")
    assert wait_survives(c, False, "beta could not take over")["groups"][0]["epoch"] == epoch
    c.haven("online", "gamma")
    c.power_cut("alpha")
    assert not c.wait_group("web", "gamma")["groups"][0]["failed_on"]
    c.machine("beta").run("umount", program)
    c["beta"].haven("clear", "web")
    c.wait_group("web", "beta")


def test_planned_operations_confirm_no_problem(cluster):
    c = cluster(nodes=3, arbiter="none", service="process", timing=NO_DEATH)
    c.start()
    wait_healthy(c)

    def all_healthy():
        statuses = [node.status() for node in c.nodes.values()]
        assert not any(s and s["problems"] for s in statuses), [s and s["problems"] for s in statuses]
        return all(s and s["health"] == "ok" for s in statuses)

    def settle(owner):
        wait_for(lambda: all_healthy() and c.owner() == owner, 60, "the cluster is healthy, and web runs on " + owner, 0.2)

    end = now() + SOAK
    while now() < end:
        for name in ("beta", "gamma", "alpha"):
            c.haven("move", "web", name)
            settle(name)
            for node in (c[name], c["alpha"]):
                for command in ("reload", "restart"):
                    node.haven(command)
                    settle(name)
        rest = min(end, now() + 20)  # longer than the delay of most problems
        wait_for(lambda until=rest: all_healthy() and now() > until, 90, "the cluster stays healthy at rest", 0.5)
