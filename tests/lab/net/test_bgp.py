"""Virtual IPs and anycast addresses that BIRD or FRR announces to a router, with BFD. See docs/bgp.md."""
import os
import re
import signal
import subprocess
import sys

import pytest

from lab import pages
from lab.clock import wait_for
from lab.haven import haven_program, process_text
from lab.health import problems, wait_cleared, wait_healthy, wait_problem
from lab.probe import ECHO_PORT
from lab.routing import PROGRAMS, VIP, VIP6, RoutedNetwork
from lab.tools import run
from lab.witness import Witness

BOTH = pytest.mark.parametrize("daemon", ["bird", "frr"])
ADDRESSES = (VIP, VIP6)


def vip_group(daemon, body="", settings=""):
    return ("group web {\n nodes = {alpha, beta}\n %s\n address %s/32 { bgp = %s %s }\n address %s/128 { bgp = %s %s }\n}\n"
            % (body, VIP, daemon, settings, VIP6, daemon, settings))


def anycast_group(daemon, body):
    return ("group web {\n nodes = {alpha, beta}\n everywhere = yes\n %s\n anycast %s { bgp = %s }\n anycast %s { bgp = %s }\n"
            " check tcp { address = 127.0.0.1  port = %d  interval = 200ms  timeout = 200ms }\n}\n"
            % (body, VIP, daemon, VIP6, daemon, ECHO_PORT))


@pytest.fixture
def routed(lab, cluster):
    """routed(group, daemon) -> the cluster, which has a witness, and its network. With `start`, both are running."""
    def make(group, daemon="bird", bfd=True, start=True, **named):
        if not all(os.path.exists(PROGRAMS[name]) for name in ("bird", daemon)):
            pytest.skip("BIRD or FRR is not installed")
        witness = Witness(lab)
        c = cluster(groups=[group], arbiter=witness.arbiter(), **named)
        run(haven_program(), "keygen", c.key_path)
        witness.serve("lab", c.key_path)
        witness.start()
        network = RoutedNetwork(lab, c.machines(), daemon, bfd)
        if start:
            network.start()
            c.start()
            wait_healthy(c)
        return c, network

    return make


def wait_routes(network, *names):
    return [network.wait_routes(address, *names) for address in ADDRESSES]


def wait_served(c, network, clients, name):
    c.wait_group("web", name)
    for client in clients:
        client.wait_answer(name)
    return wait_routes(network, name)[0][name]


def wait_texts(c, name, *phrases):
    """Waits until the status of both addresses on the node contains the phrases."""
    def shown(status):
        texts = [r["text"] for r in status["groups"][0]["resources"] if r["kind"] in ("address", "anycast")]
        return len(texts) == 2 and all(phrase in text for text in texts for phrase in phrases)
    c.wait_status(shown, "the addresses show %s" % (phrases,), [name])


def route_changes(network):
    """The router's counters of received updates and withdrawals."""
    return [line.split()[2] for line in network.router.ask("show", "protocols", "all").splitlines()
            if line.strip().startswith(("Import updates:", "Import withdraws:"))]


@BOTH
def test_the_route_follows_the_group(routed, prober, daemon):
    c, network = routed(vip_group(daemon), daemon)
    clients = [prober(address) for address in ADDRESSES]
    first = wait_served(c, network, clients, "alpha")
    wait_texts(c, "alpha", "announced by %s with MED %d;" % (daemon.upper(), first))
    network.wait_bfd()
    c.haven("move", "web", "beta")
    second = wait_served(c, network, clients, "beta")
    c.power_cut("beta")
    third = wait_served(c, network, clients, "alpha")  # only BFD can remove the route of beta so soon
    assert first > second > third
    c.haven("stop", "web")
    wait_routes(network)
    assert "proto 94" not in c.machine("alpha").run("ip", "route", "show", "table", "all").stdout


@BOTH
def test_the_new_route_wins_while_the_router_still_has_the_old_one(routed, prober, daemon):
    c, network = routed(vip_group(daemon), daemon, bfd=False)
    clients = [prober(address) for address in ADDRESSES]
    wait_served(c, network, clients, "alpha")
    c.power_cut("alpha")  # without a MED, alpha would win by its lower router ID
    for client in clients:
        client.wait_answer("beta")
    for routes in wait_routes(network, "alpha", "beta"):
        assert routes["beta"] < routes["alpha"]


@BOTH
def test_the_route_of_a_hung_haven_loses_and_then_disappears(routed, prober, daemon):
    c, network = routed(vip_group(daemon), daemon)
    clients = [prober(address) for address in ADDRESSES]
    wait_served(c, network, clients, "alpha")
    c.guard.allow(60, "the addresses stay on the hung node until they expire, blocked by the lease filter")
    hung = list(c["alpha"].processes())
    c.machine("alpha").kill(hung, signal.SIGSTOP)
    for client in clients:
        client.wait_answer("beta")
    wait_routes(network, "beta")
    c.machine("alpha").kill(hung, signal.SIGCONT)
    wait_served(c, network, clients, "alpha")


def test_a_standby_that_learns_the_route_from_the_router_still_announces_its_own(routed, prober):
    c, network = routed(vip_group("bird"), bfd=False, start=False)
    for bird in network.daemons.values():
        bird.text = bird.text.replace("import none", "import all").replace("bfd on;", "bfd on; allow local as;")
    network.start()
    c.start()
    wait_healthy(c)
    wait_for(lambda: VIP in network.daemons["beta"].ask("show", "route"), 30, "beta learns the route")
    client = prober(VIP)
    c.power_cut("alpha")
    client.wait_answer("beta")


@BOTH
def test_restarts_and_reloads_of_haven_do_not_touch_the_route(routed, daemon):
    c, network = routed(vip_group(daemon), daemon)
    med = wait_served(c, network, [], "alpha")
    before = route_changes(network)
    alpha = c["alpha"]

    def reload():
        sessions = "router4, router6" if daemon == "bird" else "10.77.0.100, fd77::100"
        c.reconfigure(c.text.replace("bgp = " + daemon, "bgp = %s  bgp-sessions = {%s}" % (daemon, sessions)))
        for node in c.nodes.values():
            node.haven("reload")
    steps = [lambda: alpha.kill("core"), lambda: alpha.haven("restart"), reload,
             lambda: alpha.machine.kill(wait_for(lambda: alpha.machine.pids("haven-bgp"), 30, "the helper"))]
    if daemon == "bird":
        steps.append(lambda: network.daemons["alpha"].configure(network.daemons["alpha"].text + "protocol static { ipv4; }\n"))
    for step in steps:
        step()
        wait_texts(c, "alpha", "with MED %d;" % med)
        wait_healthy(c)
    assert route_changes(network) == before


@BOTH
def test_a_node_without_a_session_is_not_eligible(routed, prober, daemon):
    c, network = routed(vip_group(daemon), daemon)
    clients = [prober(address) for address in ADDRESSES]
    network.router.ask("disable", "beta_6")
    problem = wait_problem(c, "bgp-no-session", node="beta", severity="redundancy-lost")
    assert "no established BGP session for IPv6" in problem["cause"]
    assert c.haven("move", "web", "beta", check=False).returncode != 0
    network.router.ask("enable", "beta_6")
    wait_healthy(c)

    network.wait_bfd()
    c.lab.cut_pair(c.machine("alpha"), network.machine)  # the heartbeats continue, and only BFD notices
    wait_served(c, network, clients, "beta")
    wait_problem(c, "bgp-no-session", node="alpha")
    c.lab.heal()
    wait_served(c, network, clients, "alpha")
    wait_healthy(c)


def test_the_group_leaves_a_node_whose_daemon_stops_or_hangs(routed, prober):
    c, network = routed(vip_group("bird"))
    clients = [prober(address) for address in ADDRESSES]
    network.signal("alpha")
    wait_served(c, network, clients, "beta")
    assert "BIRD is not running" in wait_problem(c, "bgp-no-session", node="alpha")["cause"]
    network.start_node("alpha")
    wait_served(c, network, clients, "alpha")
    network.signal("alpha", signal.SIGSTOP)
    wait_served(c, network, clients, "beta")
    assert "BIRD has not replied" in wait_problem(c, "bgp-status-unknown", node="alpha")["cause"]
    network.signal("alpha", signal.SIGCONT)
    wait_healthy(c)


def test_a_group_stays_when_no_node_has_a_session_and_a_restarted_daemon_announces_it_again(routed, prober):
    c, network = routed(vip_group("bird", process_text()), service=None)
    clients = [prober(address) for address in ADDRESSES]
    med = wait_served(c, network, clients, "alpha")
    service = c.machine("alpha").pids("lab-echo")
    network.signal("beta")
    wait_problem(c, "bgp-no-session", node="beta")
    network.signal("alpha")
    wait_problem(c, "bgp-no-session", node="alpha", severity="service-down")
    wait_texts(c, "alpha", "not announced; BIRD is not running")
    network.start_node("alpha")
    assert wait_served(c, network, clients, "alpha") == med
    assert c.machine("alpha").pids("lab-echo") == service


def test_a_group_starts_on_the_node_that_has_a_session(routed):
    c, network = routed(vip_group("bird"), start=False)
    network.router.start()
    network.start_node("beta")
    c.start()
    wait_served(c, network, [], "beta")
    assert not c.watcher.tenures("alpha", VIP)


def test_a_route_that_is_not_exported_moves_the_group_until_the_problem_is_cleared(routed, prober):
    c, network = routed(vip_group("bird"))
    clients = [prober(address) for address in ADDRESSES]
    bird = network.daemons["alpha"]
    bird.configure(bird.text.replace("export filter to_router", "export none"))
    wait_texts(c, "alpha", "not announced")
    wait_served(c, network, clients, "beta")
    wait_problem(c, "bgp-not-exported", node="alpha", group="web")
    bird.configure(bird.text)
    c["alpha"].haven("clear", "web")
    wait_served(c, network, clients, "alpha")
    wait_healthy(c)


def test_a_missing_med_and_a_lost_second_session_are_warnings(routed):
    c, network = routed(vip_group("bird"))
    bird = network.daemons["alpha"]
    second = "protocol bgp spare from routers { neighbor 10.77.0.101 as 65000; ipv4 { import none; export filter to_router; }; }\n"
    bird.configure(bird.text.replace("bgp_med = krt_metric;", "") + second)
    wait_texts(c, "alpha", "without the MED")
    wait_problem(c, "bgp-med-missing", node="alpha", severity="warning")
    assert "spare" in wait_problem(c, "bgp-session-down", node="alpha", severity="warning")["cause"]
    c.reconfigure(c.text.replace("bgp = bird", "bgp = bird  bgp-sessions = {router4, router6}"))
    for node in c.nodes.values():
        node.haven("reload")
    wait_cleared(c, "bgp-session-down")
    assert not c.watcher.tenures("beta", VIP)


def test_a_resumed_group_is_announced_with_its_previous_med(lab, routed, prober):
    slow = 'process slow { command = "/bin/sleep 1000"  ready-after = 15s  start-timeout = 60s }'
    group = vip_group("bird").replace("\n}\n", "\n %s\n}\n" % slow)
    c, network = routed(group)
    clients = [prober(address) for address in ADDRESSES]
    med = wait_served(c, network, clients, "alpha")
    service = c.machine("alpha").pids("sleep")
    lab.partition([c.machine("alpha")], [c.machine("beta"), lab.machines["witness240"]])
    assert wait_routes(network, "beta")[0]["beta"] < med  # the failover has begun, and its process is still starting
    lab.heal()
    assert wait_served(c, network, clients, "alpha") == med
    assert c.machine("alpha").pids("sleep") == service


def test_an_address_that_other_software_removes_is_announced_again(routed):
    c, network = routed(vip_group("bird"))
    wait_served(c, network, [], "alpha")
    alpha = c.machine("alpha")
    alpha.run("ip", "address", "del", VIP + "/32", "dev", "lo")
    alpha.run("ip", "address", "del", VIP6 + "/128", "dev", "lo")
    for address in ADDRESSES:
        wait_for(lambda a=address: "src " + a in alpha.run("ip", "route", "show", "table", "all", "proto", "94").stdout, 30, "the mark")
    wait_routes(network, "alpha")


def served_by(network, address):
    """The nodes that answer 40 connections of the client."""
    script = ("import socket\nfor _ in range(40):\n"
              "    print(socket.create_connection((%r, %d), 10).makefile().readline().strip())" % (address, ECHO_PORT))
    return set(network.client.run("/usr/bin/python3", "-c", script, check=False).stdout.split())


def wait_anycast(network, *names):
    wait_routes(network, *names)
    for address in ADDRESSES:
        wait_for(lambda a=address: served_by(network, a) == set(names), 30, "%s is served by %s" % (address, names))


@BOTH
def test_anycast_follows_the_health_checks(routed, daemon):
    c, network = routed(anycast_group(daemon, "on-failure = ignore"), daemon)
    wait_anycast(network, "alpha", "beta")
    wait_texts(c, "beta", "announced by " + daemon.upper())
    c.echoes["beta"].stop()
    wait_anycast(network, "alpha")
    wait_texts(c, "beta", "not announced until the health checks")
    c.start_service("beta")
    wait_anycast(network, "alpha", "beta")
    c.haven("standby", "alpha")
    wait_anycast(network, "beta")
    assert not c.machine("alpha").holds(VIP)
    c.haven("online", "alpha")
    wait_anycast(network, "alpha", "beta")
    network.wait_bfd()
    c.power_cut("beta")
    wait_anycast(network, "alpha")


@BOTH
def test_anycast_survives_a_restart_of_haven_and_ends_with_its_death(routed, daemon):
    c, network = routed(anycast_group(daemon, process_text().replace("warm = yes", "")), daemon, service=None)
    wait_anycast(network, "alpha", "beta")
    before = route_changes(network)
    for step in (lambda: c["beta"].kill("core"), lambda: c["beta"].haven("restart")):
        step()
        wait_texts(c, "beta", "announced by")
    assert route_changes(network) == before
    assert "anycast" in c["beta"].haven("detach", check=False).stderr
    c["beta"].kill_all()
    wait_anycast(network, "alpha")
    c["beta"].start()
    wait_anycast(network, "alpha", "beta")
    network.signal("beta")
    wait_problem(c, "bgp-no-session", node="beta", severity="redundancy-lost")
    assert c.machine("beta").pids("lab-echo"), "the service does not depend on the session"


def test_anycast_leaves_a_busy_node_only_for_a_healthy_one(lab, routed):
    def set_mode(mode, *names):
        for name in names:
            pages.set_mode(os.path.join(lab.directory, name + ".mode"), mode)

    c, network = routed("group web {\n nodes = {alpha, beta}\n everywhere = yes\n anycast %s { bgp = bird }\n"
                        " check http { url = http://127.0.0.1/ }\n}\n" % VIP, start=False)
    for name in ("alpha", "beta"):
        c.machine(name).start("pages", sys.executable, "-I", pages.__file__, "80", os.path.join(lab.directory, name + ".mode"))
    network.start()
    c.start()
    wait_healthy(c)
    network.wait_routes(VIP, "alpha", "beta")
    before = route_changes(network)
    for mode, problem in ("8", "check-slow"), ("maintenance", "group-check-down"):
        set_mode(mode, "alpha", "beta")
        wait_problem(c, problem)
        assert route_changes(network) == before, mode
    set_mode("", "alpha")
    network.wait_routes(VIP, "alpha")


def test_a_daemon_that_exports_everything_on_lo_is_reported(routed):
    c, network = routed(anycast_group("bird", "on-failure = ignore"))
    bird = network.daemons["beta"]
    direct = 'protocol direct { ipv4; ipv6; interface "lo"; }\n'
    bird.configure(bird.text.replace("source != RTS_INHERIT", "source = RTS_BGP").replace("bgp_med = krt_metric;", "") + direct)
    c.echoes["beta"].stop()
    wait_problem(c, "bgp-not-withdrawn", node="beta")
    wait_texts(c, "beta", "announced, although")


def test_the_helper_is_unprivileged_and_runs_only_while_bgp_is_configured(routed):
    c, network = routed(vip_group("bird"))
    alpha = c.machine("alpha")

    def unprivileged():
        files = ["/proc/%d/status" % pid for pid in alpha.pids("haven-bgp")]
        return files and subprocess.run(["grep", "-qs", "^CapPrm:.0*$", *files], check=False).returncode == 0
    wait_for(unprivileged, 30, "haven-bgp without capabilities")
    c.reconfigure(c.text.replace("bgp = bird", "device = lo"))
    for node in c.nodes.values():
        node.haven("reload")
    wait_routes(network)
    network.signal("alpha")
    wait_for(lambda: not alpha.pids("haven-bgp"), 30, "the end of haven-bgp")
    status = c.wait_group("web", "alpha")
    assert not [p for p in problems(status) if p["code"].startswith("bgp-")]


def test_frr_with_add_path_is_seen_to_export_the_route(routed):
    c, network = routed(vip_group("frr"), "frr", start=False)
    for daemon in network.daemons.values():
        daemon.text = re.sub(r"( +neighbor \S+) activate\n", r"\g<0>\1 addpath-tx-all-paths\n", daemon.text)
        assert "addpath" in daemon.text
    network.start()
    c.start()
    wait_routes(network, "alpha")
    wait_healthy(c)
