"""The nodes test a group as its clients would, and the group leaves a node that cannot serve them."""
import socket
import sys
import threading

import pytest

from lab import now, wait_for
from lab.configs import group
from lab.haven import CALM
from lab.health import DETECTION, problems, wait_cause, wait_cleared, wait_healthy, wait_problem
from lab.nodes import sh
from lab.rtnl import enter_namespace
from lab.upgrades import earlier_havend
from standby_setups import NFT, VIP

PORT = 7010
CHECK = "check tcp { address = 127.0.0.1  port = %d  everywhere = yes }" % PORT
# Prints the address of each client.
SERVER = """
import socket
listener = socket.create_server(("", %d))
while True:
    connection, client = listener.accept()
    print(client[0], flush=True)
    connection.close()
""" % PORT
CLOSE = NFT % ("input", "iif != lo tcp dport %d reject;" % PORT)
EXCLUDE_NODES = NFT % ("input", "ip saddr { 10.77.0.1, 10.77.0.2 } tcp dport %d drop;" % PORT)
OPEN = "nft delete table inet f"


def start(cluster, *lines, prepare="true", programs=None, **settings):
    """Both nodes run the server, as in docs/haproxy.md."""
    c = cluster(service=None, groups=[group("web", "address %s/24 { }" % VIP, *lines)], **{"timing": CALM, **settings})
    for machine in c.machines():
        machine.run("sh", "-ec", prepare)
        machine.start("server", "sh", "-c", 'exec "$0" -c "$1" >/run/clients', sys.executable, SERVER)
    for name, program in (programs or {}).items():
        c[name].program = program
    c.start()
    c.wait_group("web", "alpha")
    return c


def wait_probed(c):
    """Returns when alpha has had the time to learn that beta reaches the port: after beta's second probe."""
    sh(c, "alpha", "nft 'table inet n { chain c { type filter hook input priority 9; "
                   "ip saddr 10.77.0.2 ip daddr %s tcp flags syn counter; }; }'" % VIP)
    wait_for(lambda: "packets 0 " not in (rules := sh(c, "alpha", "nft list table inet n")) and "packets 1 " not in rules,
             DETECTION, "beta probes the virtual IP", 1)


def wait_owner(c, name):
    wait_for(lambda: c.owner("web") == name, DETECTION + 20, lambda: c["beta"].haven("status", check=False).stdout, 1)


def wait_unverified(c):
    wait_for(lambda: all("TCP port %d of address" % PORT in node.haven("status", check=False).stdout for node in c.running()),
             DETECTION + 20, "the port is listed as not verified", 1)


def test_group_leaves_a_closed_firewall_until_it_opens(cluster):
    c = start(cluster, CHECK)
    wait_probed(c)
    sh(c, "alpha", CLOSE)
    wait_owner(c, "beta")
    wait_cause(c, "port-filtered", "did not reach TCP port %d" % PORT, node="alpha")
    assert c["beta"].haven("move", "web", "alpha", check=False).returncode == 1
    assert set(sh(c, "alpha", "cat /run/clients").split()) == {"127.0.0.1"}, "the server has noticed the probe"
    sh(c, "alpha", OPEN)
    wait_owner(c, "alpha")
    wait_healthy(c)


def test_firewalls_that_close_on_all_nodes_are_critical_and_move_nothing(cluster):
    c = start(cluster, CHECK)
    wait_probed(c)
    for name in ("beta", "alpha"):
        sh(c, name, CLOSE)
    wait_problem(c, "group-unreachable", node="alpha", severity="service-down")
    for name in ("alpha", "beta"):
        sh(c, name, OPEN)
    wait_cleared(c, "group-unreachable")
    assert c.owner("web") == "alpha" and "on beta" not in "".join(line for line in c["beta"].log().splitlines() if "started" in line)


def test_firewall_that_has_always_excluded_the_nodes_is_not_verified(cluster):
    c = start(cluster, CHECK, prepare=EXCLUDE_NODES)
    wait_unverified(c)
    wait_healthy(c)
    assert c.owner("web") == "alpha"


def test_group_stays_while_clients_pass_a_firewall_that_excludes_the_nodes(lab, cluster):
    c, client, done = start(cluster, CHECK), lab.add_client(), threading.Event()

    def connect():
        enter_namespace(client.netns_path)
        while not done.wait(1):
            with socket.socket() as connection:
                connection.settimeout(3)
                connection.connect_ex((VIP, PORT))
    wait_probed(c)
    threading.Thread(target=connect, daemon=True).start()
    try:
        sh(c, "alpha", EXCLUDE_NODES)
        wait_unverified(c)
    finally:
        done.set()
    assert c.owner("web") == "alpha" and not problems(c["alpha"].status(), "group-unreachable")


@pytest.mark.parametrize("earlier", ["alpha", "beta"])
def test_nodes_of_two_releases_report_only_a_real_difference(cluster, earlier):
    c = start(cluster, CHECK, prepare=EXCLUDE_NODES, programs={earlier: earlier_havend()})
    sh(c, "beta", "ip route del default")
    wait_problem(c, "route-missing", node="beta")
    status = c["alpha"].status()
    assert c.owner("web") == "alpha" and status["health"] == "warning" and not problems(status, node="alpha"), status


@pytest.mark.parametrize("fault, code", [("ip route del default", "route-missing"), ("ip -4 addr flush dev front", "interface-unusable")],
                         ids=["route", "address"])
def test_group_leaves_a_node_without_its_route_or_address(cluster, fault, code):
    c = start(cluster)
    sh(c, "alpha", fault)
    wait_owner(c, "beta")
    wait_problem(c, code, node="alpha")


def test_node_without_any_own_address_gets_no_vote_from_the_ping_arbiter(cluster):
    c = start(cluster, timing={"dead": "3s"})
    c.guard.allow(10, "alpha restores the virtual IP until its lease expires")
    sh(c, "alpha", "ip -4 addr flush dev back; ip -4 addr flush dev front")
    wait_for(lambda: VIP in sh(c, "beta", "ip addr") and VIP not in sh(c, "alpha", "ip addr"), DETECTION, "beta takes over", 1)


def test_router_leaves_a_dead_port_without_a_gateway(lab, cluster):
    c, client = start(cluster, "address 10.77.1.250/24 { }"), lab.add_client("office", ["back"])
    client.run(sys.executable, "-c", "import socket; socket.create_connection(('10.77.1.250', %d), 30)" % PORT)
    lab.silence(c.machine("alpha"), "back")
    wait_owner(c, "beta")
    assert "reaches no host on back" in wait_problem(c, "interface-unusable", node="alpha")["cause"]
    assert not problems(c["beta"].status(), "interface-unusable", node="beta")


def test_group_leaves_a_director_that_reaches_no_server(lab, cluster):
    real = lab.add_machine("real", 200, ["back"])
    real.start("server", sys.executable, "-c", SERVER)
    director = "director shop { backend = nft\n pool farm { real 10.77.1.200:%d { }  check tcp { } }\n virtual %s:80 { pool = farm } }"
    c = start(cluster, director % (PORT, VIP), prepare="sysctl -qw net.ipv4.ip_forward=1")
    wait_healthy(c)
    began = now()
    sh(c, "alpha", NFT % ("output", "ip daddr 10.77.1.200 drop;"))
    wait_owner(c, "beta")
    assert now() - began > 20, "a failure that all directors share must have the time to show on each"
    wait_problem(c, "director-cut-off", node="alpha")
    assert c["beta"].haven("move", "web", "alpha", check=False).returncode == 1
    sh(c, "alpha", OPEN)
    wait_healthy(c)
