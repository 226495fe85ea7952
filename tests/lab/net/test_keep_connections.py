"""Established connections continue on the former node after a switchover (setting keep-connections)."""
import concurrent.futures
import resource
import socket
import sys

import pytest

from lab import Asker, now, wait_for
from lab.gate import CLSACT_ONLY
from lab.haven import NAMES, haven_program
from lab.health import wait_cleared, wait_problem
from lab.rtnl import enter_namespace
from test_detach import program

PORT = 7010
ADDRESSES = {4: ("10.77.0.111", 24), 6: ("fd77::111", 64)}
# Answers each line with the name of its machine.
SERVER = """#!%s
import socket, threading
def serve(connection):
    with connection, connection.makefile("rb") as lines:
        while lines.readline() == b"\\n":
            connection.sendall(socket.gethostname().encode())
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


class Site:
    def __init__(self, lab, cluster, family=4, nodes=2, time="10m", everywhere=False):
        names, (self.address, prefix) = ", ".join(NAMES[:nodes]), ADDRESSES[family]
        process = "process server { command = %s  ready-after = 1s  %s }" % (
            program(lab, "server", SERVER), "" if everywhere else "warm = yes")
        groups = ["group proxy { nodes = {%s}  everywhere = yes  %s }\n" % (names, process)] * everywhere
        groups.append("group web {\nnodes = {%s}\nfailback = manual\nkeep-connections = %s\n%s\naddress %s/%d { device = front }\n}\n" % (
            names, time, "with = proxy" if everywhere else process, self.address, prefix))
        # The former node keeps the address for its connections, so the asker takes the place of the guard.
        self.c = cluster(nodes=nodes, arbiter="ping" if nodes == 2 else "none", groups=groups, service=None, watch=False)
        self.client = lab.add_client()
        self.asker = Asker(self.client, ADDRESSES[4][0], ADDRESSES[6][0], interval=0.05)
        for machine in self.c.machines():
            machine.run("nft", "-f", "-", input=FIREWALL)
        self.c.start()
        self.c.move_when_fit("web", "alpha")
        self.c.wait_group("web", "alpha")

    def connect(self, count=1, port=0, to=PORT):
        with concurrent.futures.ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(self.client.netns_path,)) as pool:
            return pool.submit(lambda: [socket.create_connection((self.address, to), 10, ("", port)) for _ in range(count)]).result()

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
    wait_for(lambda: not alpha.holds(s.address) and not alpha.pids("server"), 30, "alpha has stopped the group")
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
    alpha = s.c.machine("alpha")
    alpha.start("other", program(lab, "other", SERVER.replace(str(PORT), str(PORT + 1))))
    wait_for(lambda: ":%d" % (PORT + 1) in alpha.run("ss", "-Hltn").stdout, 30, "the other server listens")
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


@pytest.mark.parametrize("command", [("stop", "web"), ("restart",)], ids=["stop", "restart"])
def test_command_ends_the_kept_connections(lab, cluster, command):
    s = Site(lab, cluster)
    old = s.connect()
    s.move("beta")
    s.wait_kept(1, "alpha")
    s.c["alpha"].haven(*command)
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
    assert not alpha.machine.pids("server")
