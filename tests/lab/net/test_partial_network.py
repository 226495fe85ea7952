"""If no node has the interfaces of all addresses of a group, the best node serves those that it can."""
import pytest

from lab import wait_for
from lab.haven import CALM, group_text, process_text
from lab.health import wait_cleared, wait_problem

NODES = ["alpha", "beta"]
GUESTS = "172.16.9.1"
LINK = "ip link add guests type veth peer name port; ip link set port up; ip link set guests up"
# The server binds to the guests' address, which is listed first.
RESOURCES = """address %s/24 { device = guests }
process dns { command = "/usr/bin/python3 -c \\"import socket, signal; s = socket.create_server(('%s', 53)); signal.pause()\\"" }
""" % (GUESTS, GUESTS)


def router(lab, cluster, linked=False):
    groups = [group_text("web", NODES, lab.floating(), failback="manual", first=process_text() + "\n" + ("" if linked else RESOURCES))]
    if linked:
        groups.append("group guests {\nnodes = {alpha, beta}\nwith = web\n%s}\n" % RESOURCES)
    c = cluster(timing=CALM, service=None, groups=groups)
    c.machine("alpha").run("sh", "-ec", LINK)
    return c


def has_guests(c, name):
    return GUESTS + "/" in c.machine(name).run("ip", "address").stdout


@pytest.mark.parametrize("fault, linked", [("interface-down", False), ("interface-missing", False), ("interface-missing", True)])
def test_the_last_node_serves_the_addresses_whose_interface_it_has(lab, cluster, prober, fault, linked):
    c = router(lab, cluster, linked)
    beta = c.machine("beta")
    if fault == "interface-down":
        beta.run("sh", "-ec", LINK + "; ip link set port down")
    c.start()
    client = prober(c.address)
    client.wait_answer("alpha")
    assert wait_problem(c, fault, node="beta")["severity"] == "redundancy-lost"
    c.power_cut("alpha")
    client.wait_answer("beta")
    c.wait_group("guests" if linked else "web", "beta")
    problem = wait_problem(c, fault, node="beta", severity="service-down")
    assert "no node serves %s/24" % GUESTS in problem["cause"]
    assert not has_guests(c, "beta")
    beta.run("sh", "-ec", "ip link set port up" if fault == "interface-down" else LINK)
    wait_for(lambda: has_guests(c, "beta"), 30, "beta has added the address")
    wait_cleared(c, fault)
    assert not [event for event in c["beta"].events() if event["kind"] in ("group-broken", "group-failed", "group-restarted")]


def test_a_node_with_all_interfaces_gets_the_group_when_it_appears(lab, cluster, prober):
    c = router(lab, cluster)
    c.start()
    client = prober(c.address)
    c.haven("standby", "alpha", "--force")
    client.wait_answer("beta")
    c.wait_group("web", "beta")
    c.haven("online", "alpha")
    c.wait_group("web", "alpha")
    assert has_guests(c, "alpha")
