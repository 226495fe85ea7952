"""Planned work notifies nobody, but only for the time that haven-alerts(7) allows."""
import os
import pathlib

import pytest

from lab import now, sleep, wait_for
from lab.alerts import Receiver
from lab.clock import wall
from lab.files import program
from lab.haven import group_text, haven_program, process_text, run
from lab.health import problems, wait_healthy, wait_problem
from lab.nodes import haven

pytestmark = pytest.mark.simulated
PAIR = ["alpha", "beta"]
PLANNED_WORK = 600
LATENCY = 4  # Problems and incidents are each examined once a second.
JOBS_EXIT = "the programs started by 'haven run' have exited"
STUBBORN = "#!/bin/sh\ntrap '' TERM\nexec sleep 1d\n"
SLOW_START = """#!/bin/sh
case $1 in
start) sleep 40; touch /run/up;;
stop) rm -f /run/up;;
status) test -e /run/up || exit 3;;
esac
"""
SLOW_HEARTBEAT = {"heartbeat": "1s", "dead": "4s"}  # Every heartbeat costs processor time.
DIRECTOR = """
group servers { nodes = {alpha, beta, gamma}  everywhere = yes  %s }
group lb {
    nodes = {alpha, beta, gamma}
    director farm {
        backend = nft
        masquerade = yes
        pool all { real 10.77.0.1:7777 { }  real 10.77.0.2:7777 { }  real 10.77.0.3:7777 { }  check tcp { } }
        virtual 10.77.0.111:7777 { pool = all }
    }
    address 10.77.0.111/24 { device = front }
}
"""


def start(c):
    c.start()
    wait_healthy(c)
    sleep(3)
    return c


def test_forgotten_standby_is_reported_once(lab, cluster):
    alert = Receiver(lab)
    c = start(cluster(extra=alert.section))
    c.haven("standby", "beta")
    began = now()
    sleep(PLANNED_WORK + LATENCY)
    assert alert.summaries() == ["problem problem web"]
    assert alert.all()[0].at - began >= PLANNED_WORK and "beta: in standby" in alert.all()[0].text
    sleep(60)
    c.haven("online", "beta")
    sleep(5 + LATENCY)
    assert alert.summaries() == ["problem problem web", "resolved problem web"]


@pytest.mark.parametrize("returns", [True, False])
def test_standby_with_a_duration_is_reported_only_if_it_does_not_end(lab, cluster, returns):
    alert = Receiver(lab)
    c = start(cluster(extra=alert.section))
    c.haven("standby", "beta", "for", "12m")
    sleep(12 * 60 - 1)
    assert alert.summaries() == []
    if not returns:
        c.haven("standby", "beta")
    sleep(40 + LATENCY)
    assert alert.summaries() == ([] if returns else ["problem problem web"])


def crowded(cluster, alert, nodes):
    """Three nodes. While the group "mail" runs, beta cannot take "web"."""
    c = cluster(nodes=3, arbiter="none", extra=alert.section, groups=[
        group_text("web", nodes, "10.77.0.111", "apart = mail"),
        group_text("mail", ["beta"], "10.77.0.112", "initial-state = stopped  priority = 10")])
    c.start(wait=False)
    c.wait_group("web", "alpha")
    wait_healthy(c)
    sleep(3)
    return c


@pytest.mark.parametrize("nodes, earlier", [(PAIR, 0), ([*PAIR, "gamma"], 60)], ids=["outside the group", "in the group"])
def test_third_node_in_standby_silences_nothing(lab, cluster, nodes, earlier):
    alert = Receiver(lab)
    c = crowded(cluster, alert, nodes)
    c.haven("standby", "gamma")
    sleep(earlier)
    c.haven("start", "mail")
    sleep(15 + 2 * LATENCY)
    assert problems(c["alpha"].status(), "no-failover", group="web") and alert.summaries()[:1] == ["problem problem web"]


def test_standby_is_planned_although_a_third_node_is_occupied(lab, cluster):
    alert = Receiver(lab)
    c = crowded(cluster, alert, [*PAIR, "gamma"])
    c.haven("start", "mail")
    sleep(30)
    c.haven("standby", "gamma")
    wait_problem(c, "no-failover", group="web")
    sleep(60)
    assert alert.summaries() == []


def test_real_server_on_a_forgotten_node_is_reported(lab, cluster):
    alert = Receiver(lab)
    c = cluster(nodes=3, arbiter="none", service=None, extra=alert.section, groups=[DIRECTOR % process_text()])
    for machine in c.machines():
        machine.run("sysctl", "-qw", "net.ipv4.ip_forward=1")
    start(c).haven("standby", "gamma")
    wait_problem(c, "real-server-down")
    sleep(PLANNED_WORK - 30)
    assert alert.summaries() == []
    sleep(30 + LATENCY)
    assert alert.summaries() == ["down problem lb"]


def run_stubborn_job(lab, c, group="web"):
    c.machine("alpha").start("run", *haven(c, "alpha", "run", "--grace", "1m", group, "--", program(lab, "job", STUBBORN)))


def described(c, group="web"):
    """The state, the code and the text of the group, on which all nodes must agree."""
    seen = {(g["state"], g["code"], g["text"]) for node in c.running() for g in node.status()["groups"] if g["name"] == group}
    assert len(seen) == 1, seen
    return seen.pop()


def outages(c):
    return [p["cause"] for node in c.running() for p in problems(node.status(), severity="service-down")]


@pytest.mark.parametrize("words", [["move", "web", "beta"], ["standby", "alpha", "--wait"]], ids=" ".join)
def test_switchover_that_waits_for_a_job_is_no_outage(lab, cluster, prober, words):
    alert = Receiver(lab)
    c = start(cluster(service="process", extra=alert.section))
    client = prober(c.address)
    run_stubborn_job(lab, c)
    began = now()
    command = c.machine("beta").start("command", *haven(c, "beta", *words))
    for _ in range(3):
        sleep(19)
        assert outages(c) == [] and client.node() == "alpha"
        assert described(c) == ("starting", "waiting-for-programs", "still running on alpha, until " + JOBS_EXIT)
        web = c["beta"].status()["groups"][0]
        assert (web["wait_node"], web["wait_text"]) == ("alpha", JOBS_EXIT) and abs(now() + web["wait_left_us"] / 1e6 - began - 62) < 0.1
    assert command.wrapper.wait(10) == 0 and command.output().count("web: alpha waits until %s, for at most 1 min" % JOBS_EXIT) == 1
    assert [e["code"] for e in c["alpha"].events() if e["kind"] == "group-waits"] == ["waiting-for-programs"]
    assert 60 <= c.watcher.taken(c.address, "beta", began) < 60.5
    sleep(30)
    assert alert.summaries() == [] and client.longest(began, now()) <= 0.1


def test_delayed_failover_shows_its_deadline(cluster):
    c = start(cluster(groups=[group_text("web", PAIR, "10.77.0.111", "failover-delay = 30s")]))
    c.power_cut("alpha")
    sleep(10)
    assert "beta waits until alpha has returned, for at most 20 s" in c["beta"].haven("status").stdout
    c.wait_group("web", "beta", timeout=21)
    assert "wait_text" not in c.group_status("web")


def test_move_that_waits_for_a_reload_says_so(cluster):
    c = start(cluster(groups=[group_text("web", PAIR, "10.77.0.111")]))
    path = pathlib.Path(c.config_path("alpha"))
    path.write_text(path.read_text().replace("{alpha, beta}", "{beta}"))
    c["alpha"].haven("reload")
    sleep(4.5)
    assert "alpha waits until beta has loaded the new configuration, for at most 6 s" in c["beta"].haven("status").stdout
    c.wait_group("web", "beta", timeout=7)


def test_groups_that_wait_for_the_job_of_another_are_no_outage(lab, cluster):
    alert = Receiver(lab)
    c = start(cluster(extra=alert.section, groups=[group_text("db", PAIR, "10.77.0.112"),
                                                   group_text("web", PAIR, "10.77.0.111", "after = db  with = db")]))
    run_stubborn_job(lab, c)
    c.haven("standby", "alpha")
    sleep(40)
    assert outages(c) == [] == alert.summaries() and all(map(c.machine("alpha").holds, ["10.77.0.111", "10.77.0.112"]))
    assert described(c)[2] == "still running on alpha, until " + JOBS_EXIT
    assert described(c, "db")[2] == "still running on alpha, until web has stopped"
    c.wait_group("web", "beta", timeout=21)


def test_failure_during_the_wait_for_a_job_is_an_outage(lab, cluster):
    alert, server = Receiver(lab), program(lab, "server", "#!/bin/sh\ntest ! -e /run/broken && exec sleep 2d\n")
    c = start(cluster(extra=alert.section, groups=[group_text("web", PAIR, "10.77.0.111", first="process app { command = %s }" % server)]))
    run_stubborn_job(lab, c)
    c.haven("standby", "alpha")
    sleep(10)
    c.machine("alpha").run("touch", "/run/broken")
    c.machine("alpha").kill(c.machine("alpha").pids("sleep", "2d"))
    wait_for(lambda: "down group-failed web" in alert.summaries(), 25 + LATENCY, alert.summaries)
    assert c["beta"].status()["health"] == "critical" and described(c)[2] == "cannot stop on alpha until " + JOBS_EXIT


def serving_web(lab):
    """A group whose check depends on the process "echo". The process "worker" is independent of that."""
    worker = "process worker { command = %s }" % program(lab, "worker", "#!/bin/sh\nexec sleep 2d\n")
    return [group_text("web", PAIR, "10.77.0.111", "check tcp { address = 10.77.0.111  port = 7777 }", first=worker + process_text())]


@pytest.mark.parametrize("what", ["", "node beta", "group web", "resource web echo"])
def test_forgotten_maintenance_is_reported(lab, cluster, what):
    alert = Receiver(lab)
    c = start(cluster(timing=SLOW_HEARTBEAT, service=None, groups=serving_web(lab), extra=alert.section))
    c.haven("maintenance", *what.split(), "on")
    if "web" in what:
        c.machine("alpha").kill(c.machine("alpha").pids("lab-echo"))
    sleep(PLANNED_WORK - LATENCY)
    assert alert.all() == []
    sleep(3 * LATENCY)
    assert any(n.text.startswith("maintenance ") for n in alert.all()) and ("down" in [n.type for n in alert.all()]) == ("web" in what)
    opened = len(alert.all())
    c.haven("maintenance", *what.split(), "off")
    sleep(60)
    assert len(alert.all()) == 2 * opened and all(n.type in ("up", "resolved") for n in alert.all()[opened:])


def test_maintenance_with_a_duration_notifies_nobody(lab, cluster):
    alert = Receiver(lab)
    c = start(cluster(timing=SLOW_HEARTBEAT, service=None, groups=serving_web(lab), extra=alert.section))
    c.haven("maintenance", "resource", "web", "echo", "on", "12m")
    c.machine("alpha").kill(c.machine("alpha").pids("lab-echo"))
    sleep(14 * 60)
    assert alert.all() == [] and c["alpha"].status()["health"] == "ok"


def test_resource_in_maintenance_does_not_excuse_another(lab, cluster):
    alert = Receiver(lab)
    c = start(cluster(service=None, groups=serving_web(lab), extra=alert.section))
    c.haven("maintenance", "resource", "web", "echo", "on")
    c.machine("alpha").kill(c.machine("alpha").pids("sleep", "2d"))
    wait_for(lambda: "down group-failed web" in alert.summaries(), 10 + LATENCY, alert.summaries)


@pytest.mark.parametrize("nodes, arbiter", [(2, "ping"), (3, "none")])
def test_first_start_is_no_incident(lab, cluster, nodes, arbiter):
    """The administrator starts one node after the other, and the service needs long to start."""
    alert = Receiver(lab)
    slow = "script app { command = %s  start-timeout = 1m }" % program(lab, "slow", SLOW_START)
    c = cluster(nodes=nodes, arbiter=arbiter, extra=alert.section, groups=[group_text("web", PAIR, "10.77.0.111", first=slow)])
    run(haven_program(), "keygen", c.key_path)
    for name in c.nodes:
        c[name].init()
        c[name].start()
        sleep(70)
    assert alert.all() == [] and c["alpha"].status()["health"] == "ok"
    c.power_cut("beta")
    sleep(20)
    assert alert.summaries() == ["down node-down beta"]


def cluster_with_local_service(cluster, alert):
    """The service runs outside of haven, and works once it has created its file."""
    check = "check file { path = /run/up  everywhere = yes }"
    return cluster(extra=alert.section, groups=[group_text("web", PAIR, "10.77.0.111", check, failback="manual")])


def test_service_that_starts_after_havend_is_no_incident(lab, cluster):
    alert = Receiver(lab)
    c = cluster_with_local_service(cluster, alert)
    c.start(wait=False)
    sleep(12)
    for name in ("beta", "alpha"):
        c.machine(name).run("touch", "/run/up")
        sleep(4)
        assert c["alpha"].status()["groups"][0]["node"] == "beta"
    sleep(60)
    assert alert.all() == []
    c.machine("alpha").run("rm", "/run/up")
    wait_for(alert.all, 3 * LATENCY, "the report of a service that has worked")


def test_service_that_never_starts_is_reported(lab, cluster):
    alert = Receiver(lab)
    c = cluster_with_local_service(cluster, alert)
    c.start(wait=False)
    wait_for(lambda: "down check-down web" in alert.summaries(), 30 + LATENCY, alert.summaries)


def test_added_resource_that_cannot_start_is_no_outage(lab, cluster):
    """The change is undone, and the rest of the group has never stopped."""
    alert = Receiver(lab)
    c = cluster(extra=alert.section, groups=[group_text("web", PAIR, "10.77.0.111")])
    c.start()
    changed = pathlib.Path(lab.directory, "changed.conf")
    changed.write_text(c.text.replace("address 10.77.0.111", "process helper { command = /usr/bin/false }  address 10.77.0.111"), "utf-8")
    os.utime(changed, (wall(), wall()))
    done = c.machine("alpha").run(haven_program(), "-s", c["alpha"].socket, "apply", changed, check=False)
    assert "was reverted" in done.stderr
    sleep(60)
    assert alert.all() == []


def test_node_that_never_joins_is_reported(lab, cluster):
    alert = Receiver(lab)
    c = cluster(timing=SLOW_HEARTBEAT, extra=alert.section)
    run(haven_program(), "keygen", c.key_path)
    c["alpha"].init()
    c["alpha"].start()
    sleep(PLANNED_WORK - LATENCY)
    assert alert.all() == []
    wait_for(lambda: "down node-down beta" in alert.summaries(), 3 * LATENCY, alert.summaries)


def test_node_that_is_missing_after_a_power_failure_is_reported_at_once(lab, cluster):
    alert = Receiver(lab)
    c = start(cluster(nodes=3, arbiter="none", extra=alert.section))
    c.power_cut_all()
    c.power_on("alpha")
    wait_for(lambda: {"down node-down beta", "quorum quorum-lost -"} <= set(alert.summaries()), 30, alert.summaries)
