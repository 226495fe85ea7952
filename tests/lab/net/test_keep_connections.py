"""Established connections continue on the former node after a switchover (setting keep-connections)."""
import concurrent.futures
import os
import resource
import signal
import socket
import sys
import threading

import pytest

from lab import Asker, now, wait_for
from lab.files import program
from lab.gate import CLSACT_ONLY
from lab.haven import NAMES, haven_program
from lab.health import wait_cleared, wait_problem
from lab.rtnl import enter_namespace
from lab.tools import run
from lab.upgrades import earlier_havend

PORT = 7010
ADDRESSES = {4: ("10.77.0.111", 24), 6: ("fd77::111", 64)}
# Answers an empty line with the name of its machine, and the line "large" with 50,000 bytes.
SERVER = """#!%s
import socket, threading
def serve(connection):
    with connection, connection.makefile("rb") as lines:
        while (line := lines.readline()) in (b"\\n", b"large\\n"):
            connection.sendall(socket.gethostname().encode() if line == b"\\n" else bytes(50000))
listener = socket.create_server(("::", %d), family=socket.AF_INET6, dualstack_ipv6=True)
while True:
    threading.Thread(target=serve, args=listener.accept()[:1], daemon=True).start()
""" % (sys.executable, PORT)
FIREWALL = """table inet lab { chain input { type filter hook input priority 0
    ct state established accept
    tcp flags & (syn | ack) != syn drop
}; }
"""
both_families = pytest.mark.parametrize("family", [4, 6])


def on(machine, function):
    with concurrent.futures.ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(machine.netns_path,)) as pool:
        return pool.submit(function).result()


class Site:
    def __init__(self, lab, cluster, family=4, nodes=2, time="10m", everywhere=False, settings="", prepare=None, firewall=True,
                 beta_program=None):
        self.lab = lab
        names, (self.address, prefix) = ", ".join(NAMES[:nodes]), ADDRESSES[family]
        process = "process server { command = %s  ready-after = 1s  %s }" % (
            program(lab, "server", SERVER), "" if everywhere else "warm = yes")
        groups = ["group proxy { nodes = {%s}  everywhere = yes  %s }\n" % (names, process)] * everywhere
        groups.append("group web {\nnodes = {%s}\nfailback = manual\nkeep-connections = %s\n%s\naddress %s/%d { device = front }\n}\n" % (
            names, time, ("with = proxy" if everywhere else process) + "\n" + settings, self.address, prefix))
        # The former node keeps the address for its connections, so the asker takes the place of the guard.
        self.c = cluster(nodes=nodes, arbiter="ping" if nodes == 2 else "none", groups=groups, service=None, watch=False)
        self.client = lab.add_client()
        self.asker = Asker(self.client, ADDRESSES[4][0], ADDRESSES[6][0], interval=0.05)
        for machine in self.c.machines():
            machine.run("nft", "-f", "-", input=FIREWALL * firewall)
            if prepare:
                prepare(lab, machine)
        self.c["beta"].program = beta_program or self.c["beta"].program
        self.c.start()
        self.c.move_when_fit("web", "alpha")
        self.c.wait_group("web", "alpha")

    def connect(self, count=1, port=0, to=PORT, client=None):
        return on(client or self.client, lambda: [socket.create_connection((self.address, to), 10, ("", port)) for _ in range(count)])

    def add_behind(self, netns, name, number):
        """Returns a machine in 172.17.NUMBER.0/24 and fd17:NUMBER::/64 whose router is the namespace."""
        machine = self.lab.add_client(name, ())
        addresses = ["addr add 172.17.%d.{0}/24 dev {1}" % number, "addr add fd17:%d::{0}/64 dev {1} nodad" % number, "link set {1} up"]
        self.lab.batch(netns, ["link add name %s type veth peer name eth0 netns %s" % (name, machine.netns)] +
                       [line.format(1, name) for line in addresses])
        run("ip", "netns", "exec", netns, "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
        self.lab.batch(machine.netns, [line.format(2, "eth0") for line in addresses] +
                       ["route add default via 172.17.%d.1" % number, "route add default via fd17:%d::1" % number])
        return machine

    def move(self, name):
        self.c.move_when_fit("web", name)
        self.c.wait_group("web", name)

    def wait_kept(self, count, on=""):
        def kept(status):
            web = next(g for g in status["groups"] if g["name"] == "web")
            return web.get("kept_connections", 0), web.get("kept_on", "")
        self.c.wait_status(lambda s: kept(s) == (count, on), "%d connections are kept on '%s'" % (count, on))

    def check_only_owner_answers(self, name):
        began = now()
        claims = wait_for(lambda: (lambda found: len(found) >= 10 and found)(
            [claim for claim in self.asker.claims() if claim.at > began and claim.kind in ("arp", "nd")]), 30, "ten answers")
        assert {claim.node for claim in claims} == {name}


def served_by(connections):
    for connection in connections:
        connection.sendall(b"\n")
    return {connection.recv(100).decode() for connection in connections}


def start_server(lab, machine, port):
    machine.start("other", program(lab, "other%d" % port, SERVER.replace(str(PORT), str(port))))
    wait_for(lambda: ":%d" % port in machine.run("ss", "-Hltn").stdout, 30, "the other server listens")


def find_servers(machine, name="server"):
    return [pid for pid, (_, _, words) in machine.processes().items() if os.path.join(machine.lab.directory, name) in words]


def close(connections):
    for connection in connections:
        connection.close()


@both_families
def test_old_connections_continue_and_new_ones_go_to_the_new_node(lab, cluster, family):
    s = Site(lab, cluster, family)
    alpha, old = s.c.machine("alpha"), s.connect(20)
    assert served_by(old) == {"alpha"}
    s.move("beta")
    new = s.connect(5)
    assert (served_by(old), served_by(new)) == ({"alpha"}, {"beta"})
    s.wait_kept(20, "alpha")
    assert "20 earlier connections continue on alpha" in s.c.haven("status").stdout
    s.check_only_owner_answers("beta")
    close(old)
    s.wait_kept(0)
    wait_for(lambda: not alpha.holds(s.address) and not find_servers(alpha), 30, "alpha has stopped the group")
    assert served_by(new) == {"beta"}


@both_families
def test_former_node_resolves_a_client_without_attracting_its_new_connections(lab, cluster, family):
    s = Site(lab, cluster, family)
    old = s.connect()
    s.move("beta")
    s.check_only_owner_answers("beta")
    s.client.run("nft", "-f", "-", input="""
        table arp lab { chain input { type filter hook input priority 0; ether saddr %s arp saddr ip %s counter; }; }
        table ip6 lab { chain input { type filter hook input priority 0; ether saddr %s ip6 saddr %s meta l4proto icmpv6 counter; }; }
        """ % (s.c.machine("alpha").mac("front"), ADDRESSES[4][0], s.c.machine("alpha").mac("front"), ADDRESSES[6][0]))
    s.c.machine("alpha").run("ip", "neighbor", "flush", "dev", "front")
    assert served_by(old) == {"alpha"}
    assert s.client.run("nft", "list", "ruleset").stdout.count("counter packets 0 ") == 2


def test_connections_survive_a_third_move_and_a_move_back(lab, cluster):
    s = Site(lab, cluster, nodes=3)
    connections = {}
    for name in ("alpha", "beta", "gamma", "alpha", "gamma"):
        s.move(name)
        connections.setdefault(name, []).extend(s.connect(3))
        assert {node: served_by(each) for node, each in connections.items()} == {node: {node} for node in connections}
    s.wait_kept(9, "alpha beta")
    s.check_only_owner_answers("gamma")


def test_connection_survives_although_the_new_node_has_closed_one_with_the_same_ports(lab, cluster):
    s = Site(lab, cluster)
    with s.connect(port=20000)[0] as earlier:
        earlier.sendall(b"quit\n")
        assert earlier.recv(1) == b""
    s.move("beta")
    old = s.connect(port=20000)
    assert served_by(old) == {"beta"}
    s.move("alpha")
    assert served_by(old) == {"beta"}


@both_families
def test_connection_survives_although_the_new_node_does_not_listen(lab, cluster, family):
    s = Site(lab, cluster, family)
    s.c.machine("beta").run("nft", "flush", "ruleset")
    start_server(lab, s.c.machine("alpha"), PORT + 1)
    old = s.connect(to=PORT + 1)
    s.move("beta")
    s.check_only_owner_answers("beta")
    assert [served_by(old) for _ in range(5)] == [{"alpha"}] * 5
    with pytest.raises(ConnectionRefusedError):
        s.connect(to=PORT + 1)


def test_connections_are_reset_when_the_time_has_passed(lab, cluster):
    s = Site(lab, cluster, time="3s")
    old = s.connect()
    assert served_by(old) == {"alpha"}
    s.move("beta")
    with pytest.raises(ConnectionResetError):
        old[0].recv(1)
    wait_for(lambda: not s.c.machine("alpha").holds(s.address), 30, "alpha has removed the address")


def test_former_node_takes_over_with_its_connections_when_the_new_one_fails(lab, cluster):
    s = Site(lab, cluster)
    old = s.connect()
    s.move("beta")
    s.c.power_cut("beta")
    s.c.wait_group("web", "alpha")
    assert served_by(old + s.connect()) == {"alpha"}


def test_connections_of_a_failed_former_node_are_reset(lab, cluster):
    s = Site(lab, cluster)
    old = s.connect()
    s.move("beta")
    s.c.machine("beta").run("nft", "flush", "ruleset")
    s.c.power_cut("alpha")
    with pytest.raises(ConnectionResetError):
        old[0].settimeout(60)
        served_by(old)


def test_hung_former_node_loses_its_permission_in_the_kernel(lab, cluster):
    s = Site(lab, cluster, nodes=3)
    old = s.connect()
    s.move("beta")
    # A reset from beta would hide an answer from alpha.
    s.client.run("nft", "table inet lab { chain input { type filter hook input priority 0; ether saddr %s tcp sport %d drop; }; }" % (
        s.c.machine("beta").mac("front"), PORT))
    alpha = s.c["alpha"]
    frozen = [alpha.freeze("supervisor"), alpha.freeze("core")]
    s.c.wait_node("alpha", "offline", ["beta"])
    s.client.run("ip", "neighbor", "replace", s.address, "lladdr", alpha.machine.mac("front"), "dev", "front")
    old[0].settimeout(1)
    with pytest.raises(TimeoutError):
        served_by(old)
    s.check_only_owner_answers("beta")
    for pid in frozen:
        alpha.thaw(pid)
    wait_for(lambda: not alpha.machine.holds(s.address), 30, "alpha has removed the address")


def test_node_without_a_complete_filter_is_reported(lab, cluster):
    s = Site(lab, cluster)
    beta = s.c["beta"]
    beta.stop()
    beta.machine.run("ip", "link", "add", "old0", "type", "veth", "peer", "name", "old1")
    beta.machine.run("tc", "qdisc", "add", "dev", "old1", "ingress")
    beta.wrap = CLSACT_ONLY
    beta.start()
    assert "lease filter" in wait_problem(s.c, "connections-not-kept", node="beta")["cause"]
    beta.machine.run("ip", "link", "del", "old0")
    wait_cleared(s.c, "connections-not-kept")


def test_connections_survive_a_failure_to_count_them(lab, cluster):
    s = Site(lab, cluster)
    old, core = s.connect(3), s.c["alpha"].pid("core")
    s.move("beta")
    s.wait_kept(3, "alpha")
    limit = resource.prlimit(core, resource.RLIMIT_NOFILE)
    resource.prlimit(core, resource.RLIMIT_NOFILE, (3, limit[1]))
    assert "cannot count" in wait_problem(s.c, "connections-not-kept", ["beta"], node="alpha")["cause"]
    resource.prlimit(core, resource.RLIMIT_NOFILE, limit)
    assert served_by(old) == {"alpha"}
    close(old)
    s.wait_kept(0)


def test_stop_ends_the_kept_connections(lab, cluster):
    s = Site(lab, cluster)
    old = s.connect()
    s.move("beta")
    s.wait_kept(1, "alpha")
    s.c["alpha"].haven("stop", "web")
    s.wait_kept(0)
    wait_for(lambda: not s.c.machine("alpha").holds(s.address), 30, "alpha has removed the address")
    close(old)


def test_standby_waits_for_the_connections_of_a_service_that_runs_everywhere(lab, cluster):
    s = Site(lab, cluster, everywhere=True)
    alpha, old = s.c["alpha"], s.connect(2)
    standby = alpha.machine.start("standby", haven_program(), "-s", alpha.socket, "standby", "--wait", "alpha")
    wait_for(lambda: "waiting for 2 connections on alpha" in standby.output(), 60, standby.output)
    s.c.wait_group("web", "beta")
    assert (served_by(old), served_by(s.connect())) == ({"alpha"}, {"beta"})
    assert standby.alive()
    close(old)
    wait_for(lambda: "alpha is in standby and runs no group" in standby.output(), 60, standby.output)
    assert not find_servers(alpha.machine)


def test_published_port_works_while_a_connection_is_kept(lab, cluster):
    s = Site(lab, cluster)
    for machine in s.c.machines():
        start_server(lab, s.add_behind(machine.netns, "in" + machine.name, 0), PORT)
        start_server(lab, machine, 8080)  # Like docker-proxy, it listens on the port but gets no connection from outside.
        machine.run("nft", "table ip nat { chain in { type nat hook prerouting priority 0; tcp dport 8080 dnat 172.17.0.2:%d; }; }" % PORT)
    old, translated = s.connect(), s.connect(to=8080)
    assert served_by(translated) == {"inalpha"}
    s.move("beta")
    assert (served_by(old), served_by(s.connect(to=8080))) == ({"alpha"}, {"inbeta"})
    with pytest.raises(ConnectionResetError):
        translated[0].recv(1)


@both_families
def test_routed_and_masqueraded_clients_of_the_former_node_are_served(lab, cluster, family):
    s = Site(lab, cluster, family)
    alpha = s.c.machine("alpha")
    clients = [s.add_behind(alpha.netns, "routed", 0), s.add_behind(alpha.netns, "container", 1)]
    alpha.run("nft", "table inet nat { chain out { type nat hook postrouting priority 0; iifname container masquerade; }; }")
    old = s.connect() + [s.connect(client=client)[0] for client in clients]
    s.move("beta")
    new = [s.connect(client=client)[0] for client in clients]
    alpha.run("ip", "neighbor", "flush", "dev", "routed")
    assert served_by(old + new) == {"alpha"}
    s.check_only_owner_answers("beta")


def make_bridge(lab, machine):
    mac = machine.mac("front")
    lab.batch(machine.netns, ["addr flush dev front", "link set front down", "link set front name uplink",
                              "link add name front address %s type bridge mcast_snooping 0" % mac, "link set uplink master front up"])
    lab.bring_up(machine)


@both_families
def test_guest_on_a_bridge_of_the_former_node_reaches_the_new_node(lab, cluster, family):
    s = Site(lab, cluster, family, prepare=make_bridge)
    guest = lab.add_client("guest", ())
    lab.batch(s.c.machine("alpha").netns, ["link add name tap0 type veth peer name eth0 netns " + guest.netns,
                                           "link set tap0 master front up"])
    lab.batch(guest.netns, ["link set eth0 up", "addr add 10.77.0.50/24 dev eth0", "addr add fd77::50/64 dev eth0 nodad"])
    old = s.connect() + s.connect(client=guest)
    s.move("beta")
    guest.run("ip", "neighbor", "flush", "dev", "eth0")
    assert (served_by(s.connect(client=guest)), served_by(old)) == ({"beta"}, {"alpha"})
    s.check_only_owner_answers("beta")


@both_families
def test_former_node_neither_advertises_the_address_nor_accepts_connections_from_its_network(lab, cluster, family):
    s = Site(lab, cluster, family)
    alpha, old = s.c.machine("alpha"), s.connect()
    neighbor = s.add_behind(alpha.netns, "neighbor", 0)
    s.move("beta")
    s.check_only_owner_answers("beta")
    neighbor.run("ip", "route", "add", s.address, "dev", "eth0")
    with pytest.raises(OSError, match="No route to host"):
        s.connect(client=neighbor)
    s.client.run("ip", "neighbor", "replace", s.address, "lladdr", alpha.mac("front"), "dev", "front")
    assert served_by(old) == {"alpha"}
    with pytest.raises(TimeoutError):
        s.connect()


def test_former_node_without_a_lease_serves_none_of_its_own_clients(lab, cluster):
    s = Site(lab, cluster, nodes=3)
    alpha = s.c["alpha"]
    old, container = s.connect(), s.add_behind(alpha.machine.netns, "container", 0)
    s.move("beta")
    new = s.connect(client=container)
    assert served_by(old + new) == {"alpha"}
    frozen = [alpha.freeze("supervisor"), alpha.freeze("core")]
    s.c.wait_node("alpha", "offline", ["beta"])
    new[0].settimeout(1)
    with pytest.raises(OSError):
        served_by(new)
    for pid in frozen:
        alpha.thaw(pid)


@pytest.mark.parametrize("hangs", ["before the move", "after the move"])
def test_connections_of_a_hung_service_are_reset(lab, cluster, hangs):
    check = "check tcp { address = 127.0.0.1  port = %d  send = \"\\n\"  expect = a  everywhere = yes }" % (PORT + 1)
    s = Site(lab, cluster, settings=check, prepare=lambda lab, machine: start_server(lab, machine, PORT + 1))
    alpha, old = s.c.machine("alpha"), s.connect(to=PORT + 1)
    assert served_by(old) == {"alpha"}
    if hangs == "after the move":
        s.move("beta")
        s.wait_kept(1, "alpha")
    alpha.kill(find_servers(alpha, "other%d" % (PORT + 1)), signal.SIGSTOP)
    old[0].settimeout(60)
    with pytest.raises(ConnectionResetError):
        old[0].recv(1)
    s.c.wait_group("web", "beta")
    assert served_by(s.connect(to=PORT + 1, client=alpha)) == {"beta"}
    assert "service has failed" in wait_problem(s.c, "connections-not-kept", node="alpha")["cause"]


@both_families
def test_kept_connection_discovers_the_path_mtu(lab, cluster, family):
    s = Site(lab, cluster, family)
    remote = s.add_behind(lab.room, "remote", 0)
    lab.batch(lab.room, ["route replace 172.17.0.0/24 dev remote mtu lock 1400",
                         "route replace fd17::/64 dev remote metric 1 mtu lock 1400"])
    for machine in s.c.machines():
        machine.run("ip", "route", "add", "fd17::/64", "via", "fd77::254")
    old = s.connect(client=remote)
    s.move("beta")
    old[0].sendall(b"large\n")
    assert old[0].makefile("rb").read(50000) == bytes(50000)


def test_busy_connections_survive_a_restart_of_each_node(lab, cluster):
    s = Site(lab, cluster, firewall=False)
    old, done = s.connect(3), threading.Event()
    s.move("beta")

    def keep_asking():
        while not done.wait(0.001):
            assert served_by(old) == {"alpha"}
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        asking = pool.submit(keep_asking)
        try:
            for node in (s.c["beta"], s.c["alpha"], s.c["alpha"]):
                restart(s.c, node)
                s.wait_kept(3, "alpha")
        finally:
            done.set()
        asking.result()
    assert (served_by(old), served_by(s.connect())) == ({"alpha"}, {"beta"})
    s.check_only_owner_answers("beta")
    s.move("alpha")
    assert served_by(old + s.connect()) == {"alpha"}


def restart(c, node):
    core = node.pid("core")
    node.haven("restart")
    wait_for(lambda: not os.path.exists("/proc/%d" % core) and node.haven("status", check=False).returncode == 0, 60, "the restart")
    c.wait_group("web", "beta")


def test_standby_ends_after_a_restart_when_the_time_has_passed(lab, cluster):
    s = Site(lab, cluster, time="15s", everywhere=True)
    alpha, old = s.c["alpha"], s.connect()
    alpha.haven("standby", "alpha")
    s.wait_kept(1, "alpha")
    restart(s.c, alpha)
    assert served_by(old) == {"alpha"}
    old[0].settimeout(60)
    with pytest.raises(ConnectionResetError):
        old[0].recv(1)
    wait_for(lambda: not alpha.machine.holds(s.address) and not find_servers(alpha.machine), 30, "alpha has stopped its groups")


@both_families
def test_waiting_clients_on_the_new_node_are_reset_and_not_counted(lab, cluster, family):
    s = Site(lab, cluster, family)
    old, local = s.connect(2), s.connect(client=s.c.machine("beta"))
    assert served_by(old + local) == {"alpha"}
    s.move("beta")
    with pytest.raises(ConnectionResetError):
        local[0].recv(1)
    s.wait_kept(2, "alpha")
    assert "clients on the new node" in wait_problem(s.c, "connections-not-kept", node="alpha")["cause"]
    assert served_by(old) == {"alpha"}


@both_families
def test_connections_are_reset_if_the_switch_filters_source_addresses(lab, cluster, family):
    s = Site(lab, cluster, family)
    beta, old = s.c.machine("beta"), s.connect()
    lab.nft("""table bridge sources { chain in { type filter hook prerouting priority 0
        iifname "%s" ip saddr != { %s, %s } drop
        iifname "%s" ip6 saddr != { %s, %s, fe80::/10, :: } drop
    }; }""" % (lab.port(beta, "front"), beta.address["front"], ADDRESSES[4][0],
               lab.port(beta, "front"), beta.address6["front"], ADDRESSES[6][0]))
    s.move("beta")
    old[0].settimeout(60)
    with pytest.raises(ConnectionResetError):
        old[0].recv(1)
    assert "source addresses" in wait_problem(s.c, "connections-not-kept", node="alpha")["cause"]


@both_families
def test_idle_connection_outlasts_the_test_of_the_forwarding(lab, cluster, family):
    s = Site(lab, cluster, family, firewall=False)
    old = s.connect()
    lab.nft("""table bridge between { chain in { type filter hook forward priority 0
        tcp dport %d accept; tcp sport %d accept; meta l4proto tcp drop
    }; }""" % (PORT, PORT))
    s.move("beta")
    old[0].settimeout(8)
    with pytest.raises(TimeoutError):
        old[0].recv(1)
    assert served_by(old) == {"alpha"}
    counters = s.c.machine("beta").run("nstat", "-asz", "IpExtInCsumErrors", "TcpInCsumErrors").stdout.splitlines()[1:]
    assert [line.split()[1] for line in counters] == ["0", "0"]


def test_large_number_of_connections_is_shown_as_a_lower_bound(lab, cluster):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    s = Site(lab, cluster)
    listener = on(s.c.machine("alpha"), lambda: socket.create_server(("", PORT + 1), backlog=2000))
    old = s.connect(1500, to=PORT + 1)
    s.move("beta")
    s.wait_kept(1000, "alpha")
    assert "at least 1000 earlier connections continue on alpha" in s.c.haven("status").stdout
    close(old + [listener])


def test_connections_are_kept_to_and_from_a_node_of_the_earlier_release(lab, cluster):
    s = Site(lab, cluster, beta_program=earlier_havend())
    first = s.connect()
    s.move("beta")
    first[0].settimeout(5)
    with pytest.raises(TimeoutError):  # It outlasts the test of the forwarding.
        first[0].recv(1)
    second = s.connect()
    assert (served_by(first), served_by(second)) == ({"alpha"}, {"beta"})
    s.move("alpha")
    assert (served_by(first + s.connect()), served_by(second)) == ({"alpha"}, {"beta"})
