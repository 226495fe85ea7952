"""After a failover, the new active node resets the TCP connections whose clients only wait. All clients have default settings."""
import concurrent.futures
import os
import re
import select
import socket
import struct
import sys

import pytest

from clouds import Site as CloudSite
from lab import sleep, wait_for
from lab.files import program
from lab.haven import NAMES, haven_program
from lab.health import wait_cleared, wait_healthy, wait_problem
from lab.nodes import lay_cable
from lab.routing import PROGRAMS, VIP, VIP6, RoutedNetwork
from lab.rtnl import enter_namespace
from lab.tools import run

PORT, PUBLISHED = 7010, 8080
ADDRESSES = ("10.77.0.111", "fd77::111")
# Answers each byte with the name of its machine.
SERVER = """#!%s -S
import select, socket
listener = socket.create_server(("::", %d), family=socket.AF_INET6, dualstack_ipv6=True, backlog=1024)
peers, poll = {}, select.epoll()
poll.register(listener, select.EPOLLIN)
while True:
    for fd, _ in poll.poll():
        try:
            if fd not in peers:
                peer = listener.accept()[0]
                peers[peer.fileno()] = peer
                poll.register(peer, select.EPOLLIN)
            elif peers[fd].recv(1):
                peers[fd].send(socket.gethostname().encode())
            else:
                poll.unregister(fd)
        except OSError:
            peers.pop(fd).close()
""" % (sys.executable, PORT)
STATEFUL = """chain %s { type filter hook %s priority 0
    meta l4proto != tcp accept
    ct state invalid drop
    ct state new tcp flags & (syn | ack | rst | fin) != syn drop
}
"""
LISTS = "udp dport 694 @th,64,32 0x48415643 "  # matches the datagrams of haven-tcp


def add_firewall(machine, *hooks):
    machine.run("nft", "-f", "-", input="table inet stateful {\n%s}\n" % "".join(STATEFUL % (hook, hook) for hook in hooks))


def add_rule(machine, hook, rule):
    machine.run("nft", "-f", "-", input="table inet lab { chain %s { type filter hook %s priority 0; %s; }; }" % (hook, hook, rule))


def connect(client, addresses, count=1, port=PORT, source_port=0):
    """Returns connections that have been served once."""
    def connect_one(address):
        connection = socket.create_connection((address, port), 30, ("", source_port))
        served_by([connection])
        return connection

    with concurrent.futures.ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(client.netns_path,)) as pool:
        return pool.submit(lambda: [connect_one(address) for address in addresses for _ in range(count)]).result()


def served_by(connections):
    for connection in connections:
        connection.sendall(b"?")
    return {connection.recv(100).decode() for connection in connections}


def waiting(connections):
    """The number of connections that have received neither a reset nor a FIN."""
    poll = select.poll()
    for connection in connections:
        poll.register(connection, select.POLLIN)
    return len(connections) - len(poll.poll(0))


def wait_released(connections):
    wait_for(lambda: not waiting(connections), 30, lambda: "%d of %d clients still wait" % (waiting(connections), len(connections)))


def helper(node):
    return node.only(lambda: node.machine.pids("haven-tcp"), "haven-tcp")


def known(node, connections):
    """The number of these connections that are in the memory of the node's haven-tcp, which has no other interface for them."""
    def packed(address):
        return socket.inet_pton(socket.AF_INET6, address if ":" in address else "::ffff:" + address)

    wanted = {packed(far[0]) + packed(near[0]) + struct.pack("=HH", far[1], near[1])
              for far, near in ((each.getpeername(), each.getsockname()) for each in connections)}
    pid, found = helper(node), set()
    with open("/proc/%d/maps" % pid, encoding="ascii") as maps, open("/proc/%d/mem" % pid, "rb", buffering=0) as memory:
        for start, end in re.findall(r"(?m)^(\w+)-(\w+) rw-p \w+ 00:00 0 +$", maps.read()):
            if 8 << 20 < int(end, 16) - int(start, 16) < 1 << 28:
                memory.seek(int(start, 16))
                data = memory.read(int(end, 16) - int(start, 16))
                for addresses in {each[:32] for each in wanted}:
                    found.update(re.findall(b"(?s)" + re.escape(addresses) + b"....", data))
    return len(wanted & found)


def wait_known(node, connections):
    def is_known():
        try:
            return known(node, connections) == len(connections)
        except (FileNotFoundError, ProcessLookupError):  # haven-tcp is being replaced
            return False
    wait_for(is_known, 30, "%s knows the connections" % node.name, 0.2)


def reported(node):
    return sum(int(e["text"].split()[1]) for e in node.events() if e["code"] == "connections-reset")


def wait_reported(node, count):
    wait_for(lambda: reported(node) >= count, 30, lambda: "%d resets are reported: %s" % (count, node.events()))
    assert reported(node) == count


class Site:
    def __init__(self, lab, cluster, nodes=2, body="", start=True, warm="no", **named):
        self.lab, self.server = lab, program(lab, "server", SERVER)
        process = "process server { command = %s  ready-after = 500ms  warm = %s }\n" % (self.server, warm)
        group = "group web {\nnodes = {%s}\nfailback = manual\n%s%s\n%s}\n" % (
            ", ".join(NAMES[:nodes]), process, body,
            "address %s/24 { device = front }\naddress %s/64 { device = front }\n" % ADDRESSES)
        self.c = cluster(nodes=nodes, arbiter="ping" if nodes == 2 else "none", groups=[group], service=None, **named)
        self.client = lab.add_client()
        if start:
            self.start()

    def start(self):
        self.c.start()
        self.c.move_when_fit("web", "alpha")
        self.c.wait_group("web", "alpha")
        wait_for(lambda: ":%d " % PORT in self.c.machine("alpha").run("ss", "-ltn").stdout, 30, "the server listens")

    def connect(self, count=5, addresses=ADDRESSES, **named):
        return connect(self.client, addresses, count, **named)

    def fail_over(self, connections, to="beta"):
        wait_known(self.c[to], connections)
        self.c.power_cut(self.c.owner())
        self.c.wait_group("web", to)


@pytest.mark.parametrize("node_hooks, client_hooks", [((), ()), (("input",), ("input", "output")), (("input", "output"), ("input",))],
                         ids=["open", "input", "output"])
def test_waiting_clients_are_reset_after_a_power_cut(lab, cluster, node_hooks, client_hooks):
    s = Site(lab, cluster, start=False)
    add_firewall(s.client, *client_hooks)
    for machine in s.c.machines():
        add_firewall(machine, *node_hooks)
        machine.run("nft", "-f", "-", input=machine.run(haven_program(), "firewall", "-n", machine.name, s.c.config_path("alpha")).stdout)
    s.start()
    connections = s.connect(20)
    connections[0].shutdown(socket.SHUT_WR)  # This client has sent its whole request, and still waits.
    with open("/proc/%d/status" % helper(s.c["alpha"]), encoding="ascii") as status:
        assert re.search(r"(?s)Uid:\t[1-9].*CapEff:\t0+\n", status.read())
    s.fail_over(connections)
    wait_released(connections)
    wait_reported(s.c["beta"], 40)
    assert "rejecting packets" not in s.c["beta"].log()


def test_closed_connections_are_forgotten(lab, cluster):
    s = Site(lab, cluster)
    closed, kept = s.connect(), s.connect(1)
    wait_known(s.c["beta"], closed + kept)
    s.c.machine("alpha").run("ss", "-K", " or ".join("dport = :%d" % each.getsockname()[1] for each in closed))
    wait_released(closed)
    ports = ", ".join(str(each.getsockname()[1]) for each in closed)
    add_rule(s.client, "input", "tcp dport { %s } counter" % ports)
    kept += s.connect(1)  # Changes are sent in order.
    s.fail_over(kept)
    wait_released(kept)
    assert "counter packets 0 " in s.client.run("nft", "list", "ruleset").stdout


def test_probes_and_resets_are_repeated(lab, cluster):
    s = Site(lab, cluster)
    connections = s.connect(2)
    s.client.run("nft", "-f", "-", input="""table inet lab { set probed { type inet_service; flags dynamic; }
        set was_reset { type inet_service; flags dynamic; }
        chain input { type filter hook input priority 0
            tcp flags & syn == syn tcp dport != @probed add @probed { tcp dport } drop
            tcp flags & rst == rst tcp dport != @was_reset add @was_reset { tcp dport } drop; }; }""")
    s.fail_over(connections)
    wait_released(connections)
    wait_reported(s.c["beta"], 4)


def test_the_list_survives_restarts_and_reaches_a_node_that_boots(lab, cluster):
    s = Site(lab, cluster, nodes=3)
    s.c.power_cut("beta")
    connections = s.connect()
    s.c.haven("restart", node="alpha")
    s.c.wait_group("web", "alpha")
    connections += s.connect()
    s.c.power_on("beta")
    wait_known(s.c["beta"], connections)
    for name, role in (("beta", "core"), ("alpha", "tcp"), ("beta", "tcp")):
        s.c[name].kill(role)
        connections += s.connect(1)
        wait_known(s.c["beta"], connections)
    assert served_by(connections) == {"alpha"}
    s.c.wait_well()
    wait_healthy(s.c)
    s.fail_over(connections)
    wait_released(connections)


def test_a_node_that_reboots_resets_its_own_former_connections(lab, cluster):
    s = Site(lab, cluster)
    s.c.haven("standby", "beta")
    connections = s.connect()
    wait_known(s.c["beta"], connections)
    s.c.power_cut("alpha")
    # In the lab, the kernel survives a power cut, and would repeat its FINs, or send those that wait for a neighbor's address.
    run("ip", "netns", "exec", s.c.machine("alpha").netns, "ss", "-K", "sport = :%d" % PORT)
    run("ip", "-n", s.c.machine("alpha").netns, "-6", "neigh", "flush", "dev", "front")
    s.c.power_on("alpha")
    wait_released(connections)
    wait_reported(s.c["alpha"], 10)


def test_a_hung_helper_delays_no_failover_and_is_replaced(lab, cluster):
    s = Site(lab, cluster)
    hung = s.c["beta"].freeze("tcp")
    s.c.power_cut("alpha")
    s.c.wait_group("web", "beta")
    assert helper(s.c["beta"]) == hung
    wait_for(lambda: helper(s.c["beta"]) != hung, 60, "haven-tcp is replaced")


def test_clients_are_reset_if_the_active_node_loses_only_their_network(lab, cluster):
    s = Site(lab, cluster)
    connections = s.connect()
    wait_known(s.c["beta"], connections)
    lab.silence(s.c.machine("alpha"), "front")  # alpha resets the connections, but no segment arrives.
    s.c.wait_group("web", "beta", timeout=60)
    wait_released(connections)


def test_a_local_restart_leaves_no_client_waiting(lab, cluster):
    s = Site(lab, cluster)
    connections = s.connect()
    wait_known(s.c["beta"], connections)
    # As when a container's network disappears before its server: the connections end without a segment.
    add_rule(s.c.machine("alpha"), "output", "tcp sport %d tcp flags & (fin | rst) != 0 drop" % PORT)
    s.c.machine("alpha").run("ss", "-K", "sport = :%d" % PORT)
    assert waiting(connections) == 10
    s.c.haven("restart", "web", "server")
    wait_released(connections)


def test_a_server_that_ends_after_its_lease_leaves_no_client_waiting(lab, cluster):
    """Its sockets remain, because they cannot send their FIN without the address."""
    s = Site(lab, cluster, nodes=3, body="freeze-timeout = 0s  failover-delay = 30s")
    alpha = s.c.machine("alpha")
    # The kernel's next attempt is as far away as after a long outage.
    for network in "10.77.0.128/25", "fd77::/65":
        alpha.run("ip", "route", "add", network, "dev", "front", "rto_min", "100s")
    connections = s.connect()
    wait_known(s.c["beta"], connections)
    add_rule(alpha, "input", "udp dport 694 drop")
    wait_for(lambda: ":%d " % PORT not in alpha.run("ss", "-ltn").stdout, 30, "the server has ended")
    assert waiting(connections) == 10
    alpha.run("nft", "delete table inet lab")
    s.c.wait_group("web", "alpha")
    wait_released(connections)


def test_connections_of_a_resumed_group_continue(lab, cluster):
    s = Site(lab, cluster, body="failover-delay = 30s")
    connections = s.connect()
    wait_known(s.c["beta"], connections)
    lab.cut(s.c.machine("alpha"))
    wait_for(lambda: not s.c.machine("alpha").holds(ADDRESSES[0]), 30, "alpha has frozen the group")
    lab.plug(s.c.machine("alpha"))
    wait_for(lambda: s.c.machine("alpha").holds(ADDRESSES[1]), 30, "alpha has resumed the group")
    s.c.wait_group("web", "alpha")
    wait_known(s.c["beta"], s.connect(1))
    assert served_by(connections) == {"alpha"}
    s.fail_over(connections)
    wait_released(connections)


def test_kept_connections_are_reset_only_when_their_node_fails(lab, cluster):
    s = Site(lab, cluster, body="keep-connections = 10m", warm="yes", watch=False)
    kept = s.connect()
    wait_known(s.c["beta"], kept)
    add_rule(s.client, "input", "tcp dport { %s } tcp flags & syn == syn counter" % ", ".join(str(each.getsockname()[1]) for each in kept))
    s.c.move_when_fit("web", "beta")
    s.c.wait_group("web", "beta")
    new = s.connect(1)
    wait_known(s.c["alpha"], new)
    assert served_by(kept) == {"alpha"} and "counter packets 0 " in s.client.run("nft", "list", "ruleset").stdout
    s.c.power_cut("alpha")
    wait_released(kept)
    assert served_by(new) == {"beta"}


def test_clients_of_a_failed_node_are_reset_while_another_node_keeps_connections(lab, cluster):
    s = Site(lab, cluster, nodes=3, body="keep-connections = 10m", warm="yes", watch=False)
    kept = s.connect()
    wait_known(s.c["gamma"], kept)
    s.c.move_when_fit("web", "beta")
    s.c.wait_group("web", "beta")
    s.c.haven("standby", "alpha")
    broken = s.connect()
    s.fail_over(broken, "gamma")
    wait_released(broken)
    wait_reported(s.c["gamma"], 10)
    # Neither a new list of the keeper nor a new helper of the owner makes the owner reset a kept connection.
    for name in "alpha", "gamma":
        s.c[name].kill("tcp")
        wait_known(s.c["alpha"], s.connect(1))
        wait_known(s.c["gamma"], kept)
    assert served_by(kept) == {"alpha"}


def test_a_new_connection_with_the_same_ports_continues(lab, cluster):
    gate = os.path.join(lab.directory, "gate")
    s = Site(lab, cluster, body="notify = " + program(lab, "notify", "#!/bin/sh\nwhile [ -e %s ]; do sleep 0.1; done\n" % gate))
    for machine in s.c.machines():
        add_firewall(machine, "input")
    old, others = s.connect(1, ADDRESSES[:1], source_port=20000), s.connect(1)
    wait_known(s.c["beta"], old + others)
    open(gate, "w", encoding="ascii").close()
    s.fail_over(old)
    add_rule(s.client, "output", "tcp flags & rst == rst drop")
    old[0].setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    old[0].close()
    new = s.connect(1, ADDRESSES[:1], source_port=20000)
    os.unlink(gate)
    wait_released(others)
    wait_reported(s.c["beta"], 2)
    assert served_by(new) == {"beta"}


class Forwarder(Site):
    """The nodes publish a port of another machine, whose replies return through a second virtual IP."""

    def __init__(self, lab, cluster, body="", hooks=()):
        gateway = lab.floating(net="back")
        super().__init__(lab, cluster, body="address %s/24 { device = back }\n%s" % (gateway, body), start=False)
        self.target = lab.add_machine("target", 100, ["back"])
        self.target.run("ip", "route", "replace", "10.77.0.0/24", "via", gateway)
        self.target.serve("server", self.server)
        for machine in self.c.machines():
            add_firewall(machine, *hooks)
            machine.run("sysctl", "-q", "net.ipv4.ip_forward=1", "net.netfilter.nf_conntrack_tcp_be_liberal=1")
            machine.run("nft", "-f", "-", input="""table ip lab { chain prerouting { type nat hook prerouting priority dstnat
                ip daddr %s tcp dport %d dnat to %s:%d; }; }""" % (ADDRESSES[0], PUBLISHED, self.target.address["back"], PORT))
        self.start()

    def connect_published(self, count=5):
        return self.connect(count, ADDRESSES[:1], port=PUBLISHED)


def test_connections_to_a_published_port_are_reset(lab, cluster):
    s = Forwarder(lab, cluster, hooks=("input", "forward"))
    connections = s.connect_published()
    s.c["beta"].freeze("tcp")
    for name in ("alpha", "beta"):  # Only conntrack still has these connections.
        s.c[name].kill("tcp")
    connections += s.connect_published()
    s.fail_over(connections)
    wait_released(connections)
    wait_reported(s.c["beta"], 10)


def test_forwarded_connections_that_conntrack_picks_up_continue(lab, cluster):
    s = Forwarder(lab, cluster)
    forwarded, local = s.connect_published(), s.connect(1)
    s.fail_over(forwarded + local)
    wait_released(local)
    wait_reported(s.c["beta"], 2)
    assert served_by(forwarded) == {"target"}


def test_connections_that_a_notify_program_loads_into_conntrack_continue(lab, cluster):
    """The program does what `conntrackd -c` does, and takes its time."""
    entries = os.path.join(lab.directory, "entries")
    notify = program(lab, "notify", '#!/bin/sh\n[ "$3" != MASTER -o ! -e %s ] || { sleep 1; sh -e %s; }\n' % (entries, entries))
    s = Forwarder(lab, cluster, "notify = " + notify, ("input", "forward"))
    loaded, missed = s.connect_published(), s.connect_published(2)
    with open(entries, "w", encoding="ascii") as f:
        for near in (each.getsockname() for each in loaded):
            f.write("conntrack -I -p tcp -s %s --sport %d -d %s --dport %d --dst-nat %s:%d --state ESTABLISHED -t 600 "
                    "-u SEEN_REPLY,ASSURED\n" % (*near, ADDRESSES[0], PUBLISHED, s.target.address["back"], PORT))
    s.fail_over(loaded + missed)
    wait_released(missed)
    wait_reported(s.c["beta"], 2)
    assert served_by(loaded) == {"target"}


@pytest.mark.skipif(not os.path.exists(PROGRAMS["bird"]), reason="BIRD is not installed")
def test_clients_behind_a_bgp_router_are_reset(lab, cluster):
    group = "group web { nodes = {alpha, beta}\nprocess server { command = %s  ready-after = 1s }\n%s}\n" % (
        program(lab, "server", SERVER), "address %s/32 { bgp = bird }\naddress %s/128 { bgp = bird }\n" % (VIP, VIP6))
    c = cluster(groups=[group], service=None)
    network = RoutedNetwork(lab, c.machines())
    for machine in (network.client, *c.machines()):
        add_firewall(machine, "input", "output")
    network.start()
    c.start()
    c.move_when_fit("web", "alpha")
    for address in (VIP, VIP6):
        network.wait_routes(address, "alpha")
    connections = connect(network.client, (VIP, VIP6), 5)
    wait_known(c["beta"], connections)
    c.power_cut("alpha")
    wait_released(connections)


@pytest.mark.parametrize("provider", ["hetzner-floating", "aws-elastic"])
def test_clients_of_a_cloud_address_are_reset(lab, cluster, provider):
    process = "process server { command = %s  ready-after = 1s }" % program(lab, "server", SERVER)
    s = CloudSite(lab, cluster, provider, first=process).start()
    connections = connect(s.cloud.client, [s.cloud.address], 5)
    wait_known(s.c["beta"], connections)
    s.c.power_cut("alpha")
    wait_released(connections)


def test_a_list_that_cannot_reach_the_standby_is_reported(lab, cluster):
    s = Site(lab, cluster)
    wait_known(s.c["beta"], s.connect(1))
    add_rule(s.c.machine("beta"), "input", LISTS + "drop")
    connections = s.connect()
    assert "beta does not acknowledge" in wait_problem(s.c, "connections-not-tracked", node="alpha")["cause"]
    s.c.machine("beta").run("nft", "delete", "table", "inet", "lab")
    wait_cleared(s.c, "connections-not-tracked")
    s.fail_over(connections)
    wait_released(connections)


@pytest.mark.parametrize("links", [("address = {fd77:1::1}", "address = {fd77:1::2}"),
                                   ("address = {10.77.0.1, fe80::a}", "address = {10.77.0.2, fe80::b}"),
                                   ("multicast = {10.77.1.1}", "multicast = {10.77.1.2}")], ids=["ipv6", "link-local", "multicast"])
def test_the_list_is_sent_on_every_kind_of_network_link(lab, cluster, links):
    s = Site(lab, cluster, start=False, addresses=False, links=dict(zip(NAMES, links)))
    lay_cable(s.c)
    add_rule(s.c.machine("beta"), "input", "iifname front " + LISTS + "drop")  # The list must change to the link-local link.
    s.start()
    wait_known(s.c["beta"], s.connect(100))
    assert "rejecting packets" not in s.c["beta"].log()


def test_the_list_is_sent_while_the_nodes_have_different_first_keys(lab, cluster):
    s = Site(lab, cluster)
    for names in (("alpha", "beta"), ("alpha", "beta"), ("beta",)):
        run(haven_program(), "keygen", "--rotate", s.c.key_path)
        for name in names:
            s.c.haven("reload", node=name)
            wait_known(s.c["beta"], s.connect(1))


def test_the_setting_turns_it_off(lab, cluster):
    s = Site(lab, cluster)
    connections = s.connect()
    wait_known(s.c["beta"], connections)
    s.c.reconfigure(s.c.text.replace("failback = manual", "failback = manual\nreset-connections = no"))
    for name in ("alpha", "beta"):
        s.c.haven("reload", node=name)
        wait_for(lambda n=name: not s.c.machine(n).pids("haven-tcp"), 30, "haven-tcp exits")
    assert served_by(connections) == {"alpha"}


@pytest.mark.skipif("HAVEN_EARLIER_BUILD" not in os.environ, reason="HAVEN_EARLIER_BUILD does not name the build of an earlier release")
@pytest.mark.parametrize("earlier", ["alpha", "beta"])
def test_lists_are_exchanged_with_the_previous_release(lab, cluster, earlier):
    s = Site(lab, cluster, start=False)
    s.c[earlier].program = os.path.join(os.environ["HAVEN_EARLIER_BUILD"], "bin/havend")
    s.start()
    connections = s.connect()
    wait_known(s.c["beta"], connections)
    s.fail_over(connections)
    wait_released(connections)


@pytest.mark.simulated
def test_event_reports_that_no_client_has_answered(lab, cluster):
    """The rule imitates a firewall that checks acknowledgment numbers."""
    s = Site(lab, cluster)
    s.client.run("nft", "add table inet t; add chain inet t c { type filter hook input priority 0; }; "
                 "add rule inet t c tcp flags & ack == ack tcp ackseq 0 drop")
    client = s.client.start("client", "bash", "-ec", "for i in 1 2 3; do exec {fd}<>/dev/tcp/%s/%d; done; sleep 1d" % (ADDRESSES[0], PORT))
    sleep(2)
    assert client.alive()
    s.c.power_cut("alpha")
    sleep(60)
    texts = [e["text"] for e in s.c["beta"].events() if e["code"] == "connections-reset"]
    assert len(texts) == 1 and texts[0].startswith("reset 0 broken TCP connections; the clients of 3 have not answered")
