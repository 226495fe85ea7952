"""Slow is not dead: checks with default settings against slow pages, maintenance pages and an administrator's restart."""
import json
import os
import signal
import sys
from pathlib import Path

import pytest

from lab import now, pages, sleep, wait_for
from lab.haven import NO_DEATH, haven_program
from lab.health import wait_cleared, wait_problem
from lab.tools import build

pytestmark = pytest.mark.simulated
VIP = "10.77.0.111"
CHECK = "check http { url = http://127.0.0.1/ %s }"
# The times of haven-checks(7): until a check has failed, has stalled or has found a hang, and until a hung program is killed.
FAILURE, STALL, HANG, KILL = 3, 5, 12, 2
HARM = {"group-broken", "group-restarted", "group-failed", "group-moved", "group-stopped"}


def control(lab, name="all"):
    return os.path.join(lab.directory, name + ".mode")


def command(lab, name="all"):
    return [sys.executable, "-I", pages.__file__, "80", control(lab, name)]


def group(body):
    return "group web {\n nodes = {alpha, beta}\n failback = manual\n %s\n address %s/24 { }\n}\n" % (body, VIP)


def count(c, kinds):
    """Node.events() has only the latest events, so its count can fall."""
    lines = [line for node in c.nodes.values() for line in node.haven("events", "--json", "-n", "1000").stdout.splitlines()]
    return sum(json.loads(line)["kind"] in kinds for line in lines)


def wait_check(node, *words):
    def output():
        return node.haven("checks", check=False).stdout

    wait_for(lambda: all(word in output() for word in words), 60, lambda: "%s in: %s" % (words, output()), 0.5)


def start(c):
    """Returns the number of events so far that interrupt clients."""
    c.start()
    c.wait_group("web", "alpha")
    wait_check(c["alpha"], " up ")
    return count(c, HARM)


def test_slow_pages_and_maintenance_restart_nothing_and_a_hang_does(lab, cluster):
    c = cluster(service=None, groups=[group('process shop { command = "%s" }\n' % " ".join(command(lab)) + CHECK % "")])
    before = start(c)
    pages.set_mode(control(lab), "8")
    wait_problem(c, "check-slow", severity="warning")
    assert count(c, {"check-down"}) == 0
    pages.set_mode(control(lab), "maintenance")
    wait_problem(c, "group-check-down")
    wait_check(c["alpha"], " down ", "Retry-After")
    pages.set_mode(control(lab), "")
    wait_cleared(c, "group-check-down")
    assert count(c, HARM) == before

    for excused, fault, limit in (("maintenance", "error", FAILURE + 1), ("", "hang", HANG + KILL)):
        restarts = count(c, {"group-restarted"})
        pages.set_mode(control(lab), excused)
        wait_check(c["alpha"], " down " if excused else " up ")
        pages.set_mode(control(lab), fault)
        wait_for(lambda n=restarts: count(c, {"group-restarted"}) > n, limit, "a restart after: " + fault)
        pages.set_mode(control(lab), "")
        wait_check(c["alpha"], " up ")


def test_a_service_may_warm_up_for_its_start_timeout(lab, cluster):
    process = 'process shop { command = "%s"  start-timeout = 25s }\n' % " ".join(command(lab))
    c = cluster(service=None, groups=[group(process + CHECK % "")])
    pages.set_mode(control(lab), "hang")
    began = now()
    c.start()
    wait_for(lambda: count(c, {"group-broken"}), 25 + HANG, "a service that never answers has failed", 0.5)
    assert now() - began > 25


@pytest.mark.parametrize("mode", ["error", "hang"])
def test_failures_during_the_start_restart_nothing_but_are_critical(lab, cluster, mode):
    c = cluster(service=None, groups=[group('process shop { command = "%s" }\n' % " ".join(command(lab)) + CHECK % "")])
    start(c)
    c.haven("stop", "web", "--wait")
    pages.set_mode(control(lab), mode)
    c.haven("start", "web")
    c.wait_group("web", "alpha")
    before = count(c, HARM)
    sleep(20)
    assert c["alpha"].status()["health"] != "critical"
    sleep(10)
    assert {node.status()["health"] for node in c.nodes.values()} == {"critical"}
    assert "check http" in wait_problem(c, "group-not-running")["cause"]
    pages.set_mode(control(lab), "")
    wait_cleared(c, "group-not-running")
    assert count(c, HARM) == before


@pytest.mark.parametrize("warm_up", [0, 15])
def test_useless_restart_delays_the_failover_by_twice_the_last_warm_up(lab, cluster, warm_up):
    c = cluster(service=None, groups=[group('process shop { command = "%s" }\n' % " ".join(command(lab)) + CHECK % "")])
    start(c)
    c.haven("stop", "web", "--wait")
    pages.set_mode(control(lab), "error")
    c.haven("start", "web")
    sleep(warm_up)
    pages.set_mode(control(lab), "")
    wait_check(c["alpha"], " up ")
    pages.set_mode(control(lab), "error")
    wait_for(lambda: count(c, {"group-restarted"}), FAILURE, "the restart")
    sleep(max(0, 2 * warm_up - 2))
    assert count(c, {"group-failed"}) == 0
    wait_for(lambda: count(c, {"group-failed"}), FAILURE + 4, "the restart has not helped")


def test_a_maintenance_page_is_excused_for_ten_minutes(lab, cluster):
    c = cluster(service=None, groups=[group('process shop { command = "%s" }\n' % " ".join(command(lab)) + CHECK % "")])
    before = start(c)
    pages.set_mode(control(lab), "maintenance")
    sleep(600)
    assert count(c, HARM) == before
    wait_for(lambda: count(c, {"group-broken"}), FAILURE + 1, "the end of the excuse")


def test_a_move_waits_for_the_end_of_a_maintenance_page(lab, cluster):
    c = cluster(service=None, groups=[group('process shop { command = "%s" }\n' % " ".join(command(lab)) + CHECK % "")])
    before = start(c)
    pages.set_mode(control(lab), "maintenance")
    wait_check(c["alpha"], " down ", "Retry-After")
    refused = c["alpha"].haven("move", "web", "beta", check=False)
    assert refused.returncode == 1 and "maintenance page; nothing was changed" in refused.stderr, refused
    assert count(c, HARM) == before
    pages.set_mode(control(lab), "")
    c.move_when_fit("web", "beta")


@pytest.mark.parametrize("change", ["check file { path = /etc/passwd }", 'process helper { command = "/usr/bin/sleep 1d" }'],
                         ids=["check", "process"])
def test_apply_succeeds_behind_a_maintenance_page(lab, cluster, change):
    c = cluster(service=None, groups=[group('process shop { command = "%s" }\n' % " ".join(command(lab)) + CHECK % "")])
    start(c)
    pages.set_mode(control(lab), "maintenance")
    wait_check(c["alpha"], " down ", "Retry-After")
    c.configure("alpha", c.text.replace("process shop", change + "\n process shop"))
    c.machine("alpha").run(haven_program(), "-s", c["alpha"].socket, "apply", c.config_path("alpha"), timeout=40)
    sleep(60)  # A restarted group has its start-timeout.
    assert count(c, {"group-broken", "group-failed"}) == 0
    pages.set_mode(control(lab), "error")
    wait_for(lambda: count(c, {"group-broken", "group-failed"}), FAILURE, "the end of the excuse is noticed")


def test_apply_undoes_a_change_that_causes_a_maintenance_page(lab, cluster):
    c = cluster(service=None, groups=[group('process shop { command = "%s" }\n' % " ".join(command(lab)) + CHECK % "")])
    start(c)
    pages.set_mode(control(lab, "wrong"), "maintenance")
    changed = os.path.join(lab.directory, "changed.conf")
    Path(changed).write_text(c.text.replace(control(lab), control(lab, "wrong")))
    done = c.machine("alpha").run(haven_program(), "-s", c["alpha"].socket, "apply", changed, check=False, timeout=120)
    assert done.returncode == 1 and "Retry-After" in done.stderr, done
    assert control(lab, "wrong") not in Path(c.config_path("alpha")).read_text()
    wait_check(c[c.owner()], " up ")


def test_report_only_check_neither_restarts_nor_prevents_a_move(lab, cluster):
    process = 'process shop { command = "%s" }\n' % " ".join(command(lab))
    c = cluster(service=None, groups=[group(process + CHECK % "report-only = yes")])
    before = start(c)
    pages.set_mode(control(lab), "error")
    wait_problem(c, "group-check-down")
    assert count(c, HARM) == before
    c.move_when_fit("web", "beta")
    wait_check(c["beta"], " down ")
    assert c.owner() == "beta"


@pytest.mark.parametrize("section", ["group", "node"])
def test_group_leaves_a_hung_service_only_for_a_healthy_one(lab, cluster, section):
    c = cluster(service=None, groups=[group(CHECK % "everywhere = yes" if section == "group" else "")],
                links=dict.fromkeys(["alpha", "beta"], CHECK % "" if section == "node" else ""))

    def set_modes(mode):
        for name in c.nodes:
            pages.set_mode(control(lab, name), mode)

    for name in c.nodes:
        c.machine(name).serve("pages", *command(lab, name))
    c.start()
    wait_check(c["beta"], " up ")
    c.move_when_fit("web", "alpha")
    before = count(c, HARM)
    set_modes("8")
    wait_problem(c, "check-slow", node="alpha")
    set_modes("")
    wait_cleared(c, "check-slow")
    pages.set_mode(control(lab, "alpha"), "maintenance")
    wait_problem(c, section + "-check-down")
    set_modes("")
    wait_cleared(c, section + "-check-down")
    assert count(c, HARM) == before

    failures = count(c, {"check-down"})
    pages.set_mode(control(lab, "alpha"), "hang")
    c.wait_group("web", "beta", timeout=STALL + 1.5)
    assert count(c, {"check-down"}) == failures, "the move has not waited for the check's patience to end"


@pytest.mark.real_time
def test_restart_by_the_administrator_is_no_failure(lab, servers):
    """The unit needs longer than the check's three failures to stop, to start, and then to listen."""
    unit = "[Service]\nExecStartPre=/bin/sleep 4\nExecStart=/bin/sh -c 'sleep 4; exec %s'\nExecStopPost=/bin/sleep 4\n"
    c = servers(units={"shop": unit % " ".join(command(lab))}, timing=NO_DEATH, groups=[group("service shop { }\n" + CHECK % "")])
    before = start(c)
    for verb in ("restart", "try-restart", "reload-or-restart"):
        c["alpha"].sh("systemctl %s shop" % verb)
        wait_check(c["alpha"], " up ")
        assert count(c, HARM) == before, verb
        assert "group-check-down" not in c["alpha"].log(), "a routine restart is no problem"
    pages.set_mode(control(lab), "error")
    wait_for(lambda: count(c, {"group-broken"}), 30, "a failure after the restart counts")


@pytest.mark.parametrize("settings", ["", "warm = yes  stop-timeout = 1h"], ids=["default", "warm"])
@pytest.mark.real_time
def test_hung_programs_are_replaced_without_their_stop_timeout(lab, servers, settings):
    """A suspended process exits when it is resumed, and a unit that ignores its stop is killed."""
    unit = "[Service]\nExecStart=%s\nExecStop=/bin/sleep 3600\nTimeoutStopSec=1h\n" % " ".join(command(lab))
    c = servers(units={"shop": unit}, timing=NO_DEATH, groups=[group(
        "service shop { %s }\n" % settings +
        'process job { command = "/usr/bin/sleep 3000"  stop-timeout = 1h }\n' + CHECK % "")])
    start(c)
    c.machine("alpha").kill(c.machine("alpha").pids("sleep"), signal.SIGSTOP)
    c["alpha"].sh("systemctl kill -s STOP shop")
    wait_for(lambda: count(c, {"group-restarted"}), 50, "the restart, before the default stop-timeout")
    wait_check(c["alpha"], " up ")
    c["alpha"].sh("sed -i /^ExecStop/d /usr/lib/systemd/system/shop.service; systemctl daemon-reload")


@pytest.mark.skipif(not os.path.exists(os.path.join(build(), "bin", "haven-nft")), reason="haven is built without libnftables")
def test_pool_keeps_slow_and_failing_servers_unless_one_is_healthy(lab, cluster):
    reals = {name: lab.add_client(name) for name in ("one", "two")}
    pool = "".join("real %s:80 { } " % machine.address["front"] for machine in reals.values())
    c = cluster(service=None, groups=[group(
        'director front { backend = nft  masquerade = yes  pool farm { %s check http { url = "http://%%h:%%p/" } }\n'
        "virtual %s:80 { pool = farm } }" % (pool, VIP))])
    client = lab.add_client()
    for name, machine in reals.items():
        machine.serve("pages", *command(lab, name))
    for machine in c.machines():
        machine.run("sysctl", "-qw", "net.ipv4.ip_forward=1")

    def states():
        service = json.loads(c["alpha"].haven("lvs", "--json").stdout)["directors"][0]["services"][0]
        return [(server["checks"][0]["state"], server.get("weight_wanted")) for server in service["servers"]]

    def change(modes, expected, steady=False):
        def reached():
            now = states()
            assert not steady or all(weight for _, weight in now), now
            return expected() if callable(expected) else now == expected

        for name, mode in zip(reals, modes):
            pages.set_mode(control(lab, name), mode)
        wait_for(reached, 60, states, 0.3)

    def get():
        return client.run("curl", "-s", "-m", "20", "-w", " %{http_code}", "http://%s/" % VIP, check=False).stdout

    c.start()
    c.wait_group("web", "alpha")
    change(["", ""], [("up", 1)] * 2)
    change(["8", "8"], lambda: "check-slow" in str(c["alpha"].status()), steady=True)
    assert get() == "backend 200"
    change(["error", "error"], [("down", 1)] * 2)
    assert get() == "backend 500"
    wait_problem(c, "virtual-service-down")
    change(["", ""], [("up", 1)] * 2, steady=True)
    change(["hang", ""], [("up", None), ("up", 1)])
    assert get() == "backend 200"
