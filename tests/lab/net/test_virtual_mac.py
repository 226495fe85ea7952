"""A virtual MAC address moves with its virtual IPs, and only a node with a lease uses it."""
import json
import signal

import pytest

from lab import now, wait_for
from lab.haven import CALM, NO_DEATH
from lab.health import wait_healthy
from lab.host import require_packet_filters
from lab.probe import Prober
from lab.tools import run

pytestmark = pytest.mark.memory
VIP, VIP6, MAC = "10.77.0.111", "fd77::111", "02:00:00:00:01:01"
GROUP = "group web {\n nodes = {alpha, beta}\n failback = manual\n address %s/24 { mac = %s }\n address %s/64 { mac = %s }\n}\n" % (
    VIP, MAC, VIP6, MAC)
# Sends one frame through each of the interfaces, as any program on the node could.
SEND = """
import contextlib, socket, sys
s = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
for device in sys.argv[1:]:
    with contextlib.suppress(OSError):
        s.sendto(bytes(46), (device, 0x88b5, 0, 0, b"\\xff" * 6))
"""
# Prints the source of each such frame.
LISTEN = """
import socket
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x88b5))
s.settimeout(120)
print("listening")
while True:
    print(s.recv(99)[6:12].hex(":"))
"""


def started(cluster, timing=None):
    require_packet_filters()
    c = cluster(arbiter="none", groups=[GROUP], timing=timing or CALM)
    for machine in c.machines():
        machine.run("sysctl", "-w", "net.ipv4.conf.all.rp_filter=1")
    c.start(wait=False)
    c.wait_well()
    c.move_when_fit("web", "alpha")
    return c


def macvlans(machine):
    """{name: whether it is up}"""
    links = json.loads(machine.run("ip", "-j", "link", "show", "type", "macvlan").stdout)
    return {link["ifname"]: "UP" in link["flags"] for link in links if link}


def switch_port(lab):
    """The ports on which the switch has learned the MAC address."""
    return [e["ifname"] for e in json.loads(run("bridge", "-j", "-n", lab.room, "fdb", "show")) if e["mac"] == MAC]


def ping(client, address):
    client.run("ping", "-c", "1", "-w", "20", address)


def test_a_client_that_ignores_announcements_follows_a_failover(lab, cluster):
    c, client = started(cluster), lab.add_client()
    alpha = c.machine("alpha")
    for address in (VIP, VIP6):
        ping(client, address)
        assert MAC in client.run("ip", "neigh", "show", address).stdout
        client.run("ip", "neigh", "replace", address, "dev", "front", "lladdr", MAC, "nud", "permanent")
    ping(client, alpha.address["front"])
    assert alpha.mac("front") in client.run("ip", "neigh", "show", alpha.address["front"]).stdout
    assert list(macvlans(c.machine("beta")).values()) == [False]
    wait_for(lambda: all(r["text"].startswith("verified") for r in c["alpha"].status()["groups"][0]["resources"]), 30, "both are verified")

    prober = Prober(client, VIP)
    prober.wait_answer("alpha")
    c.haven("move", "web", "beta")
    prober.wait_answer("beta")
    ping(client, VIP6)
    wait_for(lambda: list(macvlans(alpha).values()) == [False], 30, "alpha's macvlan goes down")
    c.power_cut("beta")
    prober.wait_answer("alpha")
    ping(client, VIP6)
    assert c["alpha"].stop() == 0
    assert macvlans(alpha) == {}


@pytest.mark.parametrize("killed", [False, True])
def test_a_hung_node_neither_sends_nor_receives_with_the_mac_address(lab, cluster, killed):
    c, client = started(cluster), lab.add_client()
    alpha, beta = c.machines()
    [macvlan] = macvlans(alpha)
    listener = client.start("listener", "/usr/bin/python3", "-u", "-c", LISTEN, pipe=True)
    assert listener.stdout.readline() == "listening\n"
    client.run("ip", "neigh", "replace", alpha.address["front"], "dev", "front", "lladdr", MAC, "nud", "permanent")

    def alpha_sends():
        """The second frame, from alpha's own MAC address, marks the end."""
        alpha.run("/usr/bin/python3", "-c", SEND, macvlan, "front")
        first = listener.stdout.readline().strip()
        assert (listener.stdout.readline().strip() if first == MAC else first) == alpha.mac("front")
        return first == MAC

    def alpha_receives():
        run("bridge", "-n", lab.room, "fdb", "replace", MAC, "dev", lab.port(alpha, "front"), "master", "static", "sticky")
        answered = client.run("ping", "-c", "1", "-w", "2", alpha.address["front"], check=False).returncode == 0
        run("bridge", "-n", lab.room, "fdb", "del", MAC, "dev", lab.port(alpha, "front"), "master")
        return answered

    assert alpha_sends() and wait_for(alpha_receives, 30, "alpha answers while it has its lease")
    c.guard.allow(60, "the hung node keeps the addresses, and this test shows that the node is silent")
    alpha.kill(list(c["alpha"].processes()), signal.SIGSTOP)
    if killed:
        c["alpha"].kill_all()
    c.wait_group("web", "beta", names=["beta"])
    wait_for(lambda: switch_port(lab) == [lab.port(beta, "front")], 30, "the switch learns beta's port")
    assert macvlans(alpha) == {macvlan: True}
    assert not alpha_sends() and not alpha_receives()

    if killed:
        c["alpha"].start()
    else:
        alpha.kill(list(c["alpha"].processes()), signal.SIGCONT)
    wait_for(lambda: macvlans(alpha) == {macvlan: False}, 30, "alpha's macvlan goes down")


@pytest.mark.timing
def test_restarts_and_a_deleted_interface(lab, cluster):
    c, client = started(cluster, NO_DEATH), lab.add_client()
    alpha = c["alpha"]
    prober = Prober(client, VIP)
    prober.wait_answer("alpha")
    before, core = now(), alpha.pid("core")
    alpha.kill("core")
    wait_for(lambda: alpha.status() is not None and alpha.pid("core") != core, 10, "a new haven-core answers")
    wait_healthy(c)  # which includes the standby's check for duplicate addresses
    assert prober.noticed(before, c.wait_quiet(prober, 0.3)) == []

    [macvlan] = macvlans(alpha.machine)
    alpha.machine.run("ip", "link", "del", macvlan)
    wait_for(lambda: alpha.machine.holds(VIP), 30, "the address is back")
    ping(client, VIP)

    c.reconfigure(c.text.replace("mac = " + MAC, ""))
    for node in c.running():
        node.haven("reload")
    wait_for(lambda: not any(map(macvlans, c.machines())) and alpha.machine.holds(VIP), 30, "the macvlans are deleted")


def test_a_node_without_the_lease_filter_is_not_eligible(cluster):
    c = cluster(arbiter="none", groups=[GROUP])
    c["alpha"].wrap = ["setpriv", "--bounding-set=-bpf,-sys_admin", "--inh-caps=-bpf,-sys_admin"]
    c.start(wait=False)
    wait_for(lambda: "requires the eBPF packet filter" in c["alpha"].haven("status", check=False).stdout, 60, "alpha gives the reason")
    c.wait_group("web", "beta")
    assert macvlans(c.machine("alpha")) == {}


def test_a_node_on_which_another_program_uses_the_mac_address_is_not_eligible(cluster):
    c = started(cluster)
    beta = c.machine("beta")
    beta.run("sh", "-ec", "ip link add vrrp.1 link front address %s type macvlan; ip link set vrrp.1 addrgenmode none up" % MAC)
    wait_for(lambda: "has that MAC address" in c["beta"].haven("status", check=False).stdout, 60, "beta gives the reason")
    beta.run("ip", "link", "del", "vrrp.1")
    c.move_when_fit("web", "beta")
