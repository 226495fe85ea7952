"""The lease gate: the kernel cuts an address at the end of its owner's lease, whoever of haven stands still or is dead.

The asker asks every node by itself, each millisecond, by ARP, neighbour discovery, IPv4 and IPv6, and hears whatever
a node says in the address's name. A second one asks for it on the other network, where Linux answers too, and a
prober on the old owner itself comes through its lo."""
import os
import signal

import pytest

from lab import Asker, Prober, now, wait_for
from lab.gate import CLSACT_ONLY, HAS_TCX, in_clsact, in_tcx
from lab.haven import NO_DEATH, group_text
from lab.host import require_packet_filters
from lab.probe import LATE
from lab.tools import run
from lab.upgrades import earlier_build, install, programs, release

pytestmark = pytest.mark.memory
DEAD = {"dead": "2s"}  # from here on another node may take over
LEASE = 1.763  # ...and this is when the lease of a node that stands still has ended at the latest
SLACK = 0.1  # an answer is a packet's way later than its permission, through five queues of a busy kernel
ADDRESS6 = "fd77::111"
KINDS = ("arp", "ip", "nd", "ip6")

SHUT = (20, "alpha's gate is shut: it has the address and answers nobody")


def both_families(nodes=("alpha", "beta")):
    """A group with an address of each kind that stays where it is."""
    return [group_text("web", nodes, "10.77.0.111", "address %s/64 { device = front }" % ADDRESS6, failback="manual")]


def pieces(machine):
    """What of a gate is on the machine: its filters, and interfaces with a clsact."""
    filters = in_tcx(machine, "lo", *machine.address) + in_clsact(machine, "lo", *machine.address)
    clsact = [line for line in machine.run("tc", "qdisc", "show").stdout.splitlines() if "clsact" in line]
    return filters, clsact


def gate_of(c, name):
    return c[name].status()["gate"]


def needs_gate(c):
    require_packet_filters()
    gate = gate_of(c, "alpha")
    assert gate["state"] == "in-force", gate
    for node in c.nodes.values():
        wait_settled(node)


def wait_settled(node):
    """Until the filter has left clsact, which it uses at startup, if it can use TCX."""
    devices = ("lo", *node.machine.address)
    if HAS_TCX and node.wrap != CLSACT_ONLY:
        wait_for(lambda: len(in_tcx(node.machine, *devices)) == 6 and not in_clsact(node.machine, *devices), 10, "the filter is in TCX only")


def with_clsact(cluster, **named):
    """A started pair that attaches the filter as on a kernel without TCX."""
    c = cluster(arbiter="none", **named)
    for node in c.nodes.values():
        node.wrap = CLSACT_ONLY
    c.start()
    needs_gate(c)
    return c


def stop_still(node, how):
    """All of haven on the node; returns (the instant, what lets it go on)."""
    pids = list(node.processes())
    assert len(pids) >= 2
    if how == "stopped":
        at = node.machine.kill(pids, signal.SIGSTOP)
        return at, lambda: node.machine.kill(reversed(pids), signal.SIGCONT)
    if not node.machine.cgroup:
        pytest.skip("no cgroups here to freeze")
    freezer = os.path.join(node.machine.cgroup, "freezer")
    os.makedirs(freezer)

    def write(name, text):
        with open(os.path.join(freezer, name), "w", encoding="ascii") as f:
            f.write(text)

    for pid in pids:
        write("cgroup.procs", str(pid))
    write("cgroup.freeze", "1")
    return now(), lambda: write("cgroup.freeze", "0") or now()


class Crowd:
    """Everybody who asks."""

    def __init__(self, c, lab):
        client = lab.add_client(networks=("front", "back"))
        # A node cannot resolve IPv6 neighbors while its link-local address is tentative. The queued replies would fill the
        # send buffer of the echo service, which would then answer no client.
        for node in c.running():
            wait_for(lambda: not node.machine.run("ip", "-6", "address", "show", "tentative", "up").stdout, 30,
                     "duplicate address detection ends on " + node.name)
        self.front = Asker(client, c.address, ADDRESS6)
        self.back = Asker(client, c.address, ADDRESS6, "back")
        self.client = Prober(client, c.address, interval=0.001)
        self.local = Prober(c.machine("alpha"), c.address, interval=0.001)
        self.front.wait_answer("alpha")
        self.back.wait_answer("alpha", ("arp",))
        self.client.wait_answer("alpha")
        self.local.wait_answer("alpha")

    def claims_of_alpha(self, after):
        return [claim for asker in (self.front, self.back) for claim in asker.claims()
                if claim.node == "alpha" and claim.at > after]

    def last_of_alpha(self):
        """When alpha last answered anybody: the client on it, too, gets no answer since."""
        silence = wait_for(lambda: [o.start for o in self.local.during(0, now()) if o.end - o.start > 3 * LATE], 30,
                           "the client on alpha gets no answer from there")
        return max(self.front.last("alpha"), self.back.last("alpha"), silence[-1])


def two_clients(c, lab):
    """On a machine of its own and on alpha: they lose nothing, and must not be in each other's way."""
    clients = [Prober(lab.add_client(), c.address), Prober(c.machine("alpha"), c.address)]
    for client in clients:
        client.wait_answer("alpha")
    return clients


@pytest.mark.parametrize("how", ["stopped", "frozen"])
@pytest.mark.timing
def test_a_node_that_stands_still_answers_nobody_once_another_has_started(pair, lab, how):
    """Its nodes do not hear each other either, so that only the lease keeps alpha from answering."""
    c = pair(groups=both_families(), timing=DEAD)
    needs_gate(c)
    c.guard.allow(*SHUT)
    crowd = Crowd(c, lab)
    still, go_on = stop_still(c["alpha"], how)
    lab.cut_pair(c.machine("alpha"), c.machine("beta"))
    crowd.front.wait_answer("beta", after=still)
    crowd.client.wait_answer("beta")
    first, last = crowd.front.first("beta", after=still), crowd.last_of_alpha()
    print("alpha's last answer %.1f ms, beta's first %.1f ms after alpha stood still" % (
        (last - still) * 1e3, (first - still) * 1e3))
    assert last < first, "both answered for %.1f ms" % ((last - first) * 1e3)
    assert last <= still + LEASE + SLACK
    for kind in KINDS:
        assert crowd.front.last("alpha", kind) < crowd.front.first("beta", kind, still)

    # woken, it lets go, and is a client like any other
    lab.heal()
    go_on()
    crowd.local.wait_answer("beta")
    c.wait_status(lambda s: all(n["state"] == "online" for n in s["nodes"]), "both online again")
    c.wait_group("web", "beta")
    assert crowd.claims_of_alpha(first) == [], "the asker, too, may have written down an answer late"
    assert [node for _, node in crowd.client.answers] == ["alpha", "beta"]
    assert not c.machine("alpha").holds(c.address)


def test_a_new_lease_is_none_for_what_was_left_of_the_old(pair, lab):
    """alpha wakes and is a member again before its address is gone: a service that stands behind it is slow to stop, and the
    supervisor, with a thousand others to remove, may be as far from it as one that stands still."""
    stopping, may_end = (os.path.join(lab.directory, name) for name in ("stopping", "may-end"))
    slow = os.path.join(lab.directory, "slow")
    with open(slow, "w", encoding="ascii") as f:
        f.write("#!/bin/sh\ntrap 'touch %s; until [ -e %s ]; do sleep 0.05; done; exit' TERM\nwhile :; do sleep 0.05; done\n" % (
            stopping, may_end))
    os.chmod(slow, 0o755)
    c = pair(nodes=3, timing=DEAD, groups=[group_text("web", ("alpha", "beta"), "10.77.0.111", failback="manual", body=(
        'address %s/64 { device = front }\nprocess slow { command = "%s"  stop-timeout = 5m }' % (ADDRESS6, slow)))])
    needs_gate(c)
    c.guard.allow(120, SHUT[1])
    crowd = Crowd(c, lab)
    supervisor, core = c["alpha"].pid("supervisor"), c["alpha"].pid("core")
    still = c.machine("alpha").kill([supervisor, core], signal.SIGSTOP)
    crowd.front.wait_answer("beta", after=still)
    first = crowd.front.first("beta", after=still)
    # If alpha returns while beta is still starting the service, the leader cancels the failover.
    c.wait_group("web", "beta", names=["beta", "gamma"])
    c["alpha"].thaw(core)
    wait_for(lambda: os.path.exists(stopping), 30, "alpha stops the service")
    c.wait_status(lambda s: s["quorum"]["held"] and all(n["state"] == "online" for n in s["nodes"]), "all online again")
    back = now()
    crowd.front.wait_answer("beta", after=back + 1)  # ten heartbeats, each with a lease
    claims = crowd.claims_of_alpha(first)
    open(may_end, "w", encoding="ascii").close()
    c["alpha"].thaw(supervisor)
    assert not claims, "alpha has answered %d times beside beta" % len(claims)
    c.wait_group("web", "beta")
    c.haven("move", "web", "alpha")
    crowd.front.wait_answer("alpha", after=now())


def test_without_a_gate_both_answer(pair, lab):
    """The same without one: what the test before would show."""
    c = pair(groups=both_families(), timing={"gate": "off"})
    c.guard.allow(8, "without a gate a node that stands still keeps the address until its lifetime is over")
    assert gate_of(c, "alpha")["state"] == "off"
    assert pieces(c.machine("alpha")) == ([], [])
    crowd = Crowd(c, lab)
    still, go_on = stop_still(c["alpha"], "stopped")
    lab.cut_pair(c.machine("alpha"), c.machine("beta"))
    crowd.front.wait_answer("beta", after=still)
    wait_for(lambda: not c.machine("alpha").holds(c.address), 5, "alpha's kernel removes the address")
    crowd.client.wait_answer("beta")
    first, last = crowd.front.first("beta", after=still), crowd.last_of_alpha()
    print("both answered for %.1f ms" % ((last - first) * 1e3))
    assert last > first
    lab.heal()
    go_on()


def test_without_a_gate_the_wait_keeps_both_from_answering(pair, lab):
    c = pair(groups=both_families(), timing={"gate": "off", "ungated-wait": "2.5s"})
    crowd = Crowd(c, lab)
    still, go_on = stop_still(c["alpha"], "stopped")
    lab.cut_pair(c.machine("alpha"), c.machine("beta"))
    crowd.front.wait_answer("beta", after=still)
    crowd.client.wait_answer("beta")
    assert crowd.last_of_alpha() < crowd.front.first("beta", after=still)
    assert crowd.front.first("beta", after=still) > still + 2.5
    lab.heal()
    go_on()
    c.wait_status(lambda s: all(n["state"] == "online" for n in s["nodes"]), "both online again")
    c.wait_group("web", "beta")


@pytest.mark.timing
def test_a_killed_core_loses_no_packet(pair, lab):
    """The next core puts its own gate in the place of the old one, and fills it first."""
    c = pair(groups=both_families(), timing=NO_DEATH)
    needs_gate(c)
    clients = two_clients(c, lab)
    alpha = c["alpha"]
    gate = pieces(alpha.machine)
    before = now()
    for _ in range(3):
        core = alpha.pid("core")
        alpha.kill("core")
        wait_for(lambda: alpha.status() is not None and alpha.pid("core") != core, 10, "a new core answers")
        c.wait_well()
    end = c.wait_quiet(clients[0], 0.3)
    assert [client.noticed(before, end) for client in clients] == [[], []]
    wait_for(lambda: len(pieces(alpha.machine)[0]) == len(gate[0]), 5, "one gate, not two")
    assert gate_of(c, "alpha")["state"] == "in-force"


def test_of_a_node_killed_whole_the_gate_stays_shut_until_havend_is_back(pair, lab):
    c = pair(groups=both_families(), timing=DEAD)
    needs_gate(c)
    c.guard.allow(*SHUT)
    crowd = Crowd(c, lab)
    alpha = c["alpha"]
    stop_still(alpha, "stopped")  # or a core that sees its supervisor die lets go
    dead = alpha.kill_all()
    crowd.front.wait_answer("beta", after=dead)
    assert crowd.last_of_alpha() < crowd.front.first("beta", after=dead)
    filters, clsact = pieces(alpha.machine)
    assert len(filters) == 6 and len(clsact) == (0 if HAS_TCX else 3)
    crowd.local.wait_answer("beta")  # the address has left alpha's kernel; the gate does not hinder a client
    assert pieces(alpha.machine)[0], "nobody has taken the gate away"
    alpha.start()
    c.wait_well()
    wait_for(lambda: gate_of(c, "alpha")["state"] == "in-force" and len(pieces(alpha.machine)[0]) == 6, 5, "a gate of its own")
    c.haven("move", "web", "alpha")
    c.wait_group("web", "alpha")
    crowd.local.wait_answer("alpha")
    crowd.client.wait_answer("alpha")


def test_what_a_dead_havend_left_goes_also_when_the_file_no_longer_names_it(pair, lab):
    c = pair(groups=both_families(), timing={"profile": "wan"})
    needs_gate(c)
    c.guard.allow(*SHUT)
    alpha = c["alpha"]
    stop_still(alpha, "stopped")  # or a core that sees its supervisor die lets go
    alpha.kill_all()
    assert alpha.machine.holds(c.address)
    c.configure("alpha", c.text.replace("10.77.0.111", "10.77.0.112"))
    alpha.start()
    wait_for(alpha.status, 10, "alpha is back")
    assert not alpha.machine.holds(c.address)


def test_nothing_is_left_after_an_orderly_end(pair):
    c = pair()
    needs_gate(c)
    for name in ("alpha", "beta"):
        assert len(pieces(c.machine(name))[0]) == 6
        assert c[name].stop() == 0
        assert pieces(c.machine(name)) == ([], [])


def test_others_filters_and_their_clsact_stay(pair):
    c = pair()
    needs_gate(c)
    alpha = c["alpha"]
    assert alpha.stop() == 0
    alpha.machine.run("tc", "qdisc", "add", "dev", "back", "clsact")
    alpha.machine.run("tc", "qdisc", "add", "dev", "front", "clsact")
    alpha.machine.run("tc", "filter", "add", "dev", "front", "egress", "prio", "7", "bpf", "bytecode", "1,6 0 0 1,")
    alpha.start()
    c.wait_well()
    wait_settled(alpha)
    assert len(pieces(alpha.machine)[0]) == 6
    assert alpha.stop() == 0
    filters, clsact = pieces(alpha.machine)
    assert filters == [] and len(clsact) == 2
    assert "pref 7 bpf" in alpha.machine.run("tc", "filter", "show", "dev", "front", "egress").stdout


def test_a_gate_taken_away_or_an_interface_that_comes_later_is_seen_to(cluster):
    c = with_clsact(cluster)
    alpha = c.machine("alpha")
    alpha.run("tc", "qdisc", "del", "dev", "front", "clsact")
    wait_for(lambda: len(pieces(alpha)[0]) == 6, 5, "the gate hangs on front again")
    alpha.run("ip", "link", "add", "late0", "type", "veth", "peer", "name", "late1")
    wait_for(lambda: all("haven_gate" in alpha.run("tc", "filter", "show", "dev", device, way).stdout
                         for device in ("late0", "late1") for way in ("ingress", "egress")), 5,
             "the gate hangs on what came later")
    wait_for(lambda: gate_of(c, "alpha") == {"state": "in-force", "text": "5 interfaces"}, 5, lambda: str(gate_of(c, "alpha")))
    # the older ingress has no place for the gate's other half: said, not hidden
    alpha.run("tc", "qdisc", "del", "dev", "late1", "clsact")
    wait_for(lambda: "clsact" in alpha.run("tc", "qdisc", "show", "dev", "late1").stdout, 5, "it is back")
    assert c["alpha"].stop() == 0
    alpha.run("tc", "qdisc", "add", "dev", "late1", "ingress")
    c["alpha"].start()
    c.wait_well()
    gate = gate_of(c, "alpha")
    assert gate["state"] == "incomplete" and "late1" in gate["text"] and "ingress" in gate["text"]


ADD_TAP = "ip tuntap add tap0 mode tap; ip link set tap0 up"
SHAPE = "tc qdisc add dev $0 handle ffff: ingress; tc filter add dev $0 parent ffff: prio 1 protocol ip bpf bytecode '1,6 0 0 1,'"
needs_tcx = pytest.mark.skipif(not HAS_TCX, reason="the kernel has no TCX")


@needs_tcx
def test_other_programs_can_shape_traffic(pair):
    c = pair(timing=NO_DEATH)
    needs_gate(c)
    alpha = c.machine("alpha")
    alpha.run("sh", "-ec", ADD_TAP + "; " + SHAPE, "tap0")
    alpha.run("sh", "-ec", SHAPE, "front")
    for _ in range(2):
        wait_for(lambda: gate_of(c, "alpha") == {"state": "in-force", "text": "4 interfaces"}, 10, lambda: str(gate_of(c, "alpha")))
        assert len(in_tcx(alpha, "tap0", "front")) == 4
        c["alpha"].haven("restart")
    assert c["alpha"].stop() == 0
    assert in_tcx(alpha, "lo", "tap0", "front", "back") == []
    c["alpha"].start()
    wait_for(lambda: len(in_tcx(alpha, "tap0", "front")) == 4, 10, "the filter is attached beside the ingress qdiscs")
    assert gate_of(c, "alpha")["state"] == "in-force"
    for device in ("tap0", "front"):
        assert "pref 1 bpf" in alpha.run("tc", "filter", "show", "dev", device, "ingress").stdout
        alpha.run("tc", "qdisc", "del", "dev", device, "ingress")


def test_excluded_interfaces_get_no_filter(cluster):
    c = with_clsact(cluster, timing={**NO_DEATH, "gate-exclude": '{"tap*"}'})
    alpha = c.machine("alpha")

    def exclude(patterns, state, text):
        c.reconfigure("".join("    gate-exclude = {%s}\n" % patterns if "gate-exclude" in line else line for line in c.text.splitlines(True)))
        for node in c.nodes.values():
            node.haven("reload")
        wait_for(lambda: gate_of(c, "alpha")["state"] == state and text in gate_of(c, "alpha")["text"], 10, lambda: str(gate_of(c, "alpha")))

    alpha.run("sh", "-ec", ADD_TAP)
    exclude('"tap*"', "in-force", "3 interfaces, 1 excluded")
    alpha.run("sh", "-ec", SHAPE, "tap0")
    exclude('"tap*", back', "in-force", "2 interfaces, 2 excluded")
    wait_for(lambda: "clsact" not in alpha.run("tc", "qdisc", "show", "dev", "back").stdout, 10, "the filter leaves back")
    exclude('"tap*", front', "incomplete", "front: the interface has a virtual IP")
    assert len(in_clsact(alpha, "back")) == 2
    exclude('"tap*"', "in-force", "3 interfaces, 1 excluded")
    assert len(pieces(alpha)[0]) == 6


@needs_tcx
def test_the_filter_blocks_after_it_has_moved_from_clsact_to_tcx(cluster, lab):
    """The earlier havend is killed, and leaves its filter in clsact."""
    c = cluster(arbiter="none", groups=both_families(), timing=DEAD)
    alpha = c["alpha"]
    alpha.wrap = CLSACT_ONLY
    c.start()
    c.guard.allow(*SHUT)
    assert len(in_clsact(alpha.machine, "lo", "front", "back")) == 6
    stop_still(alpha, "stopped")
    alpha.kill_all()
    c.wait_group("web", "beta")
    alpha.wrap = []
    alpha.start()
    c.wait_well()
    needs_gate(c)
    wait_for(lambda: pieces(alpha.machine)[1] == [], 10, "haven's clsact qdiscs are gone")
    c.move_when_fit("web", "alpha")
    crowd = Crowd(c, lab)
    stop_still(alpha, "stopped")
    dead = alpha.kill_all()
    crowd.front.wait_answer("beta", after=dead)
    assert crowd.last_of_alpha() < crowd.front.first("beta", after=dead)


@needs_tcx
@pytest.mark.timing
def test_an_upgrade_in_place_loses_no_packet_and_keeps_the_filter(cluster, lab):
    c = cluster(arbiter="none", groups=both_families(), timing=DEAD)
    alpha = c["alpha"]
    alpha.program = os.path.join(alpha.machine.directory, "bin", "havend")
    os.makedirs(os.path.dirname(alpha.program))
    earlier = os.path.join(earlier_build(), "bin")
    names = [name for name in programs() if os.path.exists(os.path.join(earlier, name))]
    for name in names:
        install(alpha, name, os.path.join(earlier, name))
    c.start()
    c.guard.allow(*SHUT)
    crowd = Crowd(c, lab)
    for name in names:
        install(alpha, name, release(name))
    before = now()
    alpha.haven("restart")
    wait_for(lambda: len(in_tcx(alpha.machine, "lo", "front", "back")) == 6, 10, "the filter is in TCX")
    assert gate_of(c, "alpha")["state"] == "in-force"
    assert crowd.client.noticed(before, c.wait_quiet(crowd.client, 0.3)) == []
    still, go_on = stop_still(alpha, "stopped")
    crowd.front.wait_answer("beta", after=still)
    assert crowd.last_of_alpha() < crowd.front.first("beta", after=still)
    go_on()
    c.wait_group("web", "beta")
    wait_for(lambda: not alpha.machine.holds(c.address), 10, "alpha has removed the virtual IP")
    alpha.haven("restart")
    wait_settled(alpha)


@needs_tcx
def test_an_interface_that_has_moved_to_a_container_is_not_blocked_by_an_old_filter(pair, lab):
    """The container has the virtual IP, as a real server behind a director does."""
    c = pair(timing=DEAD)
    needs_gate(c)
    alpha, box = c.machine("alpha"), lab.add_client()
    alpha.run("ip", "link", "add", "host0", "type", "veth", "peer", "name", "box0")
    wait_for(lambda: len(in_tcx(alpha, "box0")) == 2, 10, "box0 has the filter")
    lab.batch(alpha.netns, ["link set box0 netns " + box.netns, "link set host0 netns " + lab.room])
    lab.batch(box.netns, ["link set front down", "addr add %s/32 dev lo" % c.address, "addr add 10.99.0.2/24 dev box0", "link set box0 up"])
    lab.batch(lab.room, ["addr add 10.99.0.1/24 dev host0", "link set host0 up", "route add %s via 10.99.0.2" % c.address])
    c["alpha"].haven("restart")
    expired = now() + 2 * LEASE  # by then, the lease of the old filter has expired
    wait_for(lambda: now() > expired, 10, "the old lease expires")
    run("ip", "netns", "exec", lab.room, "ping", "-c", "1", "-w", "10", c.address)


# haven without what bpf(2) asks for
POWERLESS = ["setpriv", "--bounding-set=-bpf,-sys_admin", "--inh-caps=-bpf,-sys_admin"]


def test_where_the_kernel_does_not_permit_it_the_status_says_so(cluster):
    c = cluster(arbiter="none")
    c["alpha"].wrap = POWERLESS
    c.start()
    gate = gate_of(c, "alpha")
    assert gate["state"] == "impossible" and "CAP_BPF" in gate["text"]
    assert "might keep its virtual IPs for up to 2 s after a failover" in c["alpha"].haven("status").stdout
    c.wait_group("web", "alpha")
    assert pieces(c.machine("alpha")) == ([], [])


def test_required_and_not_there_no_address_is_taken(cluster):
    c = cluster(arbiter="none", timing={"gate": "require"})
    c["alpha"].wrap = POWERLESS
    c.start(wait=False)
    c.wait_group("web", "beta")
    assert not c.machine("alpha").holds(c.address)
    assert any("gate = require" in e["text"] for e in c["alpha"].events())


@pytest.mark.timing
def test_a_reload_puts_it_in_place_and_takes_it_away(pair, lab):
    c = pair(groups=both_families(), timing=NO_DEATH)
    needs_gate(c)
    clients = two_clients(c, lab)
    start = now()
    for word, state, count in (("off", "off", 0), ("require", "in-force", 6), ("try", "in-force", 6)):
        c.reconfigure(c.text.replace("cluster lab {\n", "cluster lab {\n    gate = %s\n" % word, 1)
                      if "gate =" not in c.text else
                      "".join("    gate = %s\n" % word if "gate =" in line else line
                              for line in c.text.splitlines(True)))
        for name in ("alpha", "beta"):
            c[name].haven("reload")
        wait_for(lambda: gate_of(c, "alpha")["state"] == state, 5, "gate " + state)
        wait_for(lambda n=count: len(pieces(c.machine("alpha"))[0]) == n, 5, "%d pieces of it" % count)
    end = c.wait_quiet(clients[0], 0.3)
    assert [client.noticed(start, end) for client in clients] == [[], []]
