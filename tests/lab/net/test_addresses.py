"""The floating address itself: taken, proven, defended, refused."""
import os
import sys

import pytest

from lab import now, wait_for
from lab.haven import OWN, group_text

pytestmark = pytest.mark.memory
SIX = "fd77::111"


def resource(status, kind="address", group=0):
    return next(r for r in status["groups"][group]["resources"] if r["kind"] == kind)


def test_a_takeover_is_verified_and_the_status_says_by_whom(pair):
    c = pair()
    c.power_cut("alpha")
    c.wait_group("web", "beta")
    wait_for(lambda: "verified by" in resource(c["beta"].status())["text"], 10,
             lambda: "verified; now: %s" % resource(c["beta"].status()))


def test_neighbours_learn_the_new_mac(pair, prober):
    c = pair()
    client = prober(c.address)
    client.wait_answer("alpha")
    machine = c.lab.clients[0]
    assert machine.neighbour(c.address) == c.machine("alpha").mac("front")
    c.power_cut("alpha")
    c.wait_group("web", "beta")
    wait_for(lambda: machine.neighbour(c.address) == c.machine("beta").mac("front"), 3,
             "the client's ARP entry is beta's")


def test_an_ipv6_address_is_taken_over(cluster, prober):
    group = group_text("web", ["alpha", "beta"], "10.77.0.111").replace(
        "    address 10.77.0.111/24", "    address %s/64 { device = front }\n    address 10.77.0.111/24" % SIX)
    c = cluster(arbiter="none", groups=[group], timing=OWN)
    c.start()
    assert SIX in c.guard.addresses
    client = prober(SIX)
    client.wait_answer("alpha")
    cut = c.power_cut("alpha")
    client.wait_answer("beta")
    end = c.wait_quiet(client, 0.5)
    c.wait_group("web", "beta")
    assert client.outage(cut, end) < 5
    c.power_on("alpha")
    c.wait_group("web", "alpha")
    client.wait_answer("alpha")


def routed_group(first, table):
    return """group web {
    nodes = {alpha, beta}
    address 10.77.0.111/24 { device = uplink0  label = web  route = {"%s via 10.77.0.254"} }
    address 10.77.0.112/24 { device = front  route = {"default via 10.77.0.254"}  table = %d }
    address fd77::111/64 { device = front  route = {"fd99::/48 via fd77::254"} }
    address fe80::111/64 { device = front }
}
""" % (first, table)


def test_routes_and_names_go_with_an_address(cluster):
    """By the eyes of ip(8): an interface by its alternative name, a label, routes, a table of its own, a router's fe80::111."""
    c = cluster(arbiter="none", groups=[routed_group("10.90.0.0/16", 100)])
    for machine in c.machines():
        machine.run("ip", "link", "property", "add", "dev", "front", "altname", "uplink0")
    c.start()

    def ip(name, *words):
        return c.machine(name).run("ip", *words, check=False).stdout

    def has_all(name, first="10.90.1.1", table=100):
        return ("src 10.77.0.111" in ip(name, "route", "get", first) and
                "src fd77::111" in ip(name, "-6", "route", "get", "fd99::1") and
                "from 10.77.0.112 lookup %d" % table in ip(name, "rule") and
                "via 10.77.0.254" in ip(name, "route", "show", "table", str(table)))

    assert "front:web" in ip("alpha", "address", "show", "dev", "front")
    wait_for(lambda: has_all("alpha"), 10, "its routes are set")
    client = c.lab.add_client("host")
    wait_for(lambda: client.run("ping", "-c", "1", "-W", "5", "fe80::111%front", check=False).returncode == 0, 10, "an answer by IPv6")
    ip("alpha", "route", "flush", "table", "100")
    ip("alpha", "route", "del", "10.90.0.0/16")
    wait_for(lambda: has_all("alpha"), 10, "what a restart of the network takes away comes back")

    c.reconfigure(c.text.replace(routed_group("10.90.0.0/16", 100), routed_group("10.91.0.0/16", 101)))
    for node in c.running():
        node.haven("reload")
    wait_for(lambda: has_all("alpha", "10.91.1.1", 101), 10, "a reload changes them")
    wait_for(lambda: "100" not in ip("alpha", "rule") and "10.90" not in ip("alpha", "route"), 5, "the old ones are gone")
    assert not [e for e in c["alpha"].events() if e["kind"] == "group-stopped"]

    c.haven("move", "web", "beta")
    wait_for(lambda: has_all("beta", "10.91.1.1", 101), 10, "they go with it")
    wait_for(lambda: "10.77.0.112" not in ip("alpha", "rule") and "10.91" not in ip("alpha", "route") and
             "fd99" not in ip("alpha", "-6", "route") and not ip("alpha", "route", "show", "table", "101"), 5, "nothing of them stays")


@pytest.mark.parametrize("times", [1, 3])
def test_an_address_removed_by_hand_is_restored(pair, times):
    c = pair()
    alpha = c.machine("alpha")
    for _ in range(times):
        alpha.run("ip", "addr", "del", c.address + "/24", "dev", "front")
        wait_for(lambda: alpha.holds(c.address), 5, "it is back")
    wait_for(lambda: any(e["kind"] == "address" and "restored" in e["text"] for e in c["alpha"].events()), 5,
             lambda: "the event of it; now: %s" % c["alpha"].events())
    c.wait_group("web", "alpha")
    assert c.watcher.holders(c.address) == ["alpha"]


def test_an_address_that_a_stranger_has_is_refused_with_his_mac(cluster):
    c = cluster(arbiter="none")
    stranger = c.lab.add_client("stranger")
    stranger.run("ip", "addr", "add", c.address + "/24", "dev", "front")
    c.start(wait=False)
    mac = stranger.mac("front")

    def said(words):
        return sum(words in e["text"] for n in c.nodes.values() for e in n.events())

    wait_for(lambda: said(mac), 20, "an event with the stranger's MAC")
    # the nodes ask in turn, and none takes it for having it from the other, who had it not either
    wait_for(lambda: said("alpha does not start the group") > 1, 60, "alpha is refused again")
    c.wait_status(lambda s: s["groups"][0]["code"] == "address-conflict", "the status to name the cause", names=["alpha"])
    assert not c.watcher.tenures("alpha", c.address) and not c.watcher.tenures("beta", c.address)
    stranger.run("ip", "addr", "del", c.address + "/24", "dev", "front")
    c.wait_group("web", timeout=40)
    c.watcher.wait_holder(c.address, "alpha", 30)


def test_a_stranger_who_comes_later_is_named_and_outspoken(pair):
    c = pair()
    stranger = c.lab.add_client("stranger")
    stranger.run("ip", "addr", "add", c.address + "/24", "dev", "front")
    stranger.run("arping", "-q", "-c", "2", "-U", "-I", "front", "-s", c.address, c.address, check=False)
    mac = stranger.mac("front")
    wait_for(lambda: any(mac in e["text"] for e in c["alpha"].events()), 10, "an event with the stranger's MAC")
    c.wait_group("web", "alpha")


LATE = [group_text("web", ["alpha", "beta"], "10.88.0.111").replace("front", "late")]


def add_late(machine, number):
    """An interface that nothing has spoken of yet, with carrier, to nowhere."""
    for line in ("link add late type veth peer name late-end", "link set late-end up",
                 "addr add 10.88.0.%d/24 dev late" % number, "link set late up"):
        machine.run("ip", *line.split())


def test_an_interface_that_is_not_there_yet_is_waited_for(cluster):
    c = cluster(arbiter="none", groups=LATE)
    c.start(wait=False)
    c.wait_status(lambda s: all(n["state"] == "online" for n in s["nodes"]), "the nodes are online all the same")
    alpha = c["alpha"]
    wait_for(lambda: any("waiting for interface late" in e["text"] for e in alpha.events()), 10, "it says what it waits for")
    for number, machine in enumerate(c.machines(), 1):
        add_late(machine, number)
    c.wait_group("web", "alpha")
    assert_nothing_failed(c)


def assert_nothing_failed(c):
    said = [e["text"] for n in c.nodes.values() for e in n.events()]
    assert not [text for text in said if "did not start" in text or "not be restarted" in text or "restarting on this node" in text], said


def test_an_interface_that_goes_away_takes_the_group_to_the_other_node(cluster):
    c = cluster(arbiter="none", groups=LATE)
    for number, machine in enumerate(c.machines(), 1):
        add_late(machine, number)
    c.start()
    c.wait_group("web", "alpha")
    c.machine("alpha").run("ip", "link", "del", "late")
    c.wait_group("web", "beta")


def test_what_an_earlier_life_left_in_the_kernel_is_cleared(cluster):
    c = cluster(arbiter="none")
    beta = c.machine("beta")
    beta.run("ip", "addr", "add", c.address + "/24", "dev", "front")
    c.start()
    c.wait_group("web", "alpha")
    c.watcher.wait_holder(c.address, "alpha", 5)
    # the leftover was there before haven was
    c.guard.start = now()


def test_a_restart_of_the_network_costs_nothing_and_keeps_the_servers_own_address_first(pair):
    """What ifdown and ifup do, more often than `restart` would allow in five minutes."""
    c = pair()
    alpha = c.machine("alpha")
    for _ in range(5):
        alpha.run("ip", "addr", "flush", "dev", "front")
        c.lab.batch(alpha.netns, ["addr add 10.77.0.1/24 dev front", "route replace default via " + c.lab.gateway()])
        wait_for(lambda: alpha.holds(c.address) and
                 "src 10.77.0.1 " in alpha.run("ip", "route", "get", c.lab.gateway()).stdout, 5,
                 "the address is back, and behind the server's own")
    c.wait_group("web", "alpha")
    assert_nothing_failed(c)


def test_a_node_without_the_right_to_set_addresses_leaves_them_to_the_other(cluster):
    """A container without NET_ADMIN: what it need not remove it has let go."""
    c = cluster(service=None, arbiter="none")
    c["alpha"].wrap = ["setpriv", "--bounding-set=-net_admin", "--inh-caps=-net_admin"]
    c.start(wait=False)
    c.wait_group("web", "beta")


NEVER_ANSWERS = """
import socket, sys
family, address = (socket.AF_INET6, "::") if sys.argv[1] == "both" else (socket.AF_INET, "0.0.0.0")
listening = socket.create_server((address, 8000), family=family, dualstack_ipv6=sys.argv[1] == "both")
held = []
while True:
    held.append(listening.accept())
"""
WAITS = """
import socket, sys
connection = socket.create_connection((sys.argv[1], 8000), 60)
connection.settimeout(20)
print("asks", flush=True)
try:
    print("got", connection.recv(100), flush=True)
except ConnectionResetError:
    print("told", flush=True)
except TimeoutError:
    print("hangs", flush=True)
"""


@pytest.mark.parametrize("families", ["IPv4", "both"])
def test_a_client_that_waits_for_an_answer_is_told_when_the_group_moves(cluster, families):
    """The service goes after its address, and cannot end the connection itself."""
    c = cluster(service=None, arbiter="none")
    for name, text in (("server.py", NEVER_ANSWERS), ("client.py", WAITS)):
        with open(os.path.join(c.lab.directory, name), "w", encoding="utf-8") as f:
            f.write(text)
    server = 'process app { command = "%s %s/server.py %s" }\n' % (sys.executable, c.lab.directory, families)
    c.reconfigure(c.text.replace("    address 10.77.0.111", "    %s    address 10.77.0.111" % server))
    client = c.lab.add_client()
    c.start()

    def is_told(number):
        """haven takes 20 ms for it at most: a computer that does other things just then may be too slow once."""
        wait_for(lambda: client.run("bash", "-c", "exec 3<>/dev/tcp/%s/8000" % c.address, check=False).returncode == 0, 15,
                 "the service listens")
        waiting = client.start("waiting%d" % number, sys.executable, c.lab.directory + "/client.py", c.address)
        wait_for(lambda: "asks" in waiting.output(), 10, "it has asked")
        c.haven("move", "web")
        waiting.wrapper.wait(60)
        return "told" in waiting.output()

    assert any(map(is_told, range(3))), "no client was told"


def test_the_smallest_times_that_check_takes_serve(cluster):
    """A lease of 26 ms is often over when something starts: it waits for the next, and nobody has failed."""
    c = cluster(nodes=3, arbiter="none", timing={"heartbeat": "10ms", "dead": "30ms"})
    c.guard.allow(10, "a machine that is held up for longer than a lease has the address still, and its gate is shut")
    c.start(wait=False)
    c.wait_group("web")

    def moved():
        """A busy computer may take beta for dead just then."""
        return c.haven("move", "web", "beta", check=False).returncode == 0 and c.owner() == "beta"
    wait_for(moved, 20, "beta has it")
    c.power_cut("beta")
    c.wait_status(lambda s: any(g["state"] == "started" and g["node"] != "beta" for g in s["groups"]), "served again")
    assert not [e for node in c.running() for e in node.events() if e["kind"] == "group-failed"]
