"""Many nodes: they form, survive their leader, cost little, and those that are off do not silence the others."""
import ipaddress
import os
import re

import pytest

from lab import now, wait_for
from lab.haven import group_text, haven_program
from lab.tools import run

NODES = ["node%02d" % i for i in range(1, 17)]


def cpu_seconds(node):
    """What all of haven's own processes on that node have used so far."""
    ticks = 0
    for pid in node.processes():
        try:
            with open("/proc/%d/stat" % pid, encoding="ascii", errors="replace") as f:
                fields = f.read().rsplit(")", 1)[1].split()
            ticks += int(fields[11]) + int(fields[12])
        except OSError:
            pass
    return ticks / os.sysconf("SC_CLK_TCK")


def packets(c):
    """Sent by all nodes on the front network so far."""
    total = 0
    for machine in c.machines():
        with open("/proc/%d/net/dev" % machine.init_pid, encoding="ascii") as f:
            total += sum(int(line.split(":")[1].split()[9]) for line in f if line.split(":")[0].strip() == "front")
    return total


def floating(i):
    return "10.77.0.%d" % (111 + i)


def test_sixteen_nodes_form_and_survive_their_leader(cluster, record_property):
    c = cluster(nodes=NODES, service=None, arbiter="none", groups=[
        group_text("web", NODES, "10.77.0.111"), group_text("mail", NODES[1:] + NODES[:1], "10.77.0.112")])
    c.start(timeout=60)
    leader = c["node01"].status()["leader"]
    assert leader

    # peace: what a node costs
    start, cpu, sent = now(), {n: cpu_seconds(c[n]) for n in NODES}, packets(c)
    wait_for(lambda: now() > start + 3, 5, "three seconds of peace")
    spent = now() - start
    share = {n: (cpu_seconds(c[n]) - cpu[n]) / spent for n in NODES}
    rate = (packets(c) - sent) / (now() - start) / len(NODES)
    print("sixteen nodes at rest: %.1f %% of a CPU for the leader, %.1f %% for another; %.0f packets/s from each on "
          "each link" % (100 * share[leader], 100 * sorted(share.values())[len(NODES) // 2], rate))
    assert rate < 400, "more packets than three a heartbeat to each of the others"
    assert share[leader] < 0.25 and sorted(share.values())[len(NODES) // 2] < 0.1

    # the leader dies; whoever it was, both groups run again
    owners = {g["name"]: g["node"] for g in c["node01"].status()["groups"]}
    c.power_cut(leader)
    c.wait_node(leader, "offline", timeout=10)
    wait_for(lambda: all((n.status() or {}).get("leader") not in (leader, "", None) for n in c.running()), 10,
             "another leader")
    c.wait_status(lambda s: all(g["state"] == "started" and g["node"] != leader for g in s["groups"]),
                  "all groups started elsewhere", timeout=10)
    for name, node in owners.items():
        if node != leader:
            c.wait_group(name, node)


def unsent(machine, address):
    """Bytes that wait in the send buffers of haven's sockets on that address, and what one buffer holds."""
    lines = run("ip", "netns", "exec", machine.netns, "ss", "-uamnH", "src", "%s:694" % address)
    buffers = re.findall(r"skmem:\(.*?,t(\d+),tb(\d+)", lines)
    assert buffers, lines
    return sum(int(waits) for waits, _ in buffers), max(int(size) for _, size in buffers)


def test_nodes_that_stay_off_do_not_silence_those_that_live(cluster):
    """What is sent to a machine that is off waits in the kernel for an answer to ARP. Here that takes longer than the
    usual three seconds, so that two of five nodes are enough for more than one socket's buffer holds."""
    nodes = ["node1", "node2", "node3", "node4", "node5"]
    c = cluster(nodes=nodes, service=None, arbiter="none", timing={"heartbeat": "20ms", "dead": "1500ms"}, groups=[
        group_text("g%d" % i, nodes[i:] + nodes[:i], floating(i)) for i in range(5)])
    c.start()
    for i, name in enumerate(nodes):  # the group of a node that was late is still on its way there
        c.wait_group("g%d" % i, name)
    for name in ("node4", "node5"):
        c.power_cut(name)
        for machine in map(c.machine, nodes[:3]):
            for net, address in c.machine(name).address.items():
                run("ip", "-n", machine.netns, "ntable", "change", "name", "arp_cache", "dev", net, "retrans", "10000")
                run("ip", "-n", machine.netns, "neigh", "del", address, "dev", net)
    c.wait_status(lambda s: all(g["state"] == "started" and g["node"] in nodes[:3] for g in s["groups"]),
                  "all groups started on those that live")
    start = now()

    def more_than_one_buffer(node):
        for address in c.machine(node).address.values():
            waits, size = unsent(c.machine(node), address)
            if waits < size:
                return False
        return True

    wait_for(lambda: all(more_than_one_buffer(n) for n in nodes[:3]), 60, "more waits than one buffer holds")
    full = now()
    wait_for(lambda: now() > full + 5, 10, "several times `dead`, in which they would miss each other")
    for i in range(5):
        assert c.watcher.none_held(floating(i), start, now()) == 0, "a group stopped on a node that lives"
    assert all(c[n].status()["nodes"][k]["state"] == "online" for n in nodes[:3] for k in range(3))


def full_group(i, nodes):
    return "group g%d {\n    nodes = {%s}\n%s}\n" % (i, ", ".join(nodes), "".join(
        "    address 10.77.%d.%d/16 { device = front }\n" % (10 + i // 8, i % 8 * 16 + k) for k in range(1, 16)))


def test_a_node_lets_go_of_hundreds_of_addresses_by_itself(cluster):
    """That takes longer than the 20 ms in which its supervisor waits for the core to begin. A busy machine may be late itself."""
    nodes = ["alpha", "beta", "gamma"]
    c = cluster(nodes=nodes, service=None, arbiter="none", groups=[full_group(i, nodes) for i in range(50)])
    c.start(timeout=120)
    for _ in range(3):
        core = c["alpha"].pid("core")
        c.lab.partition([c.machine("alpha")], [c.machine("beta"), c.machine("gamma")])
        c.wait_status(lambda s: all(g["state"] == "started" and g["node"] == "beta" for g in s["groups"]), "all on beta", ["beta"], 60)
        if c.machine("alpha").pids("haven-core") == [core]:
            return
        c.lab.heal()
        c.wait_status(lambda s: all(g["state"] == "started" and g["node"] == "alpha" for g in s["groups"]), "all on alpha", timeout=90)
    raise AssertionError("the supervisor did it: " + c["alpha"].log()[-2000:])


@pytest.mark.timing
def test_a_thousand_addresses_go_and_come_back(cluster):
    """Sixty-four groups move at once, and the nodes go on hearing each other: no turn of a core's loop lasts for long."""
    groups = ["group g%d {\n    nodes = {alpha, beta}\n%s}\n" % (g, "".join(
        "    address 10.77.%d.%d/16 { device = front }\n" % (10 + g // 8, g % 8 * 16 + i) for i in range(16))) for g in range(64)]
    c = cluster(service=None, arbiter="none", groups=groups)
    addresses = re.findall(r"address ([0-9.]+)/16", "".join(groups))

    def wait_all(name):
        c.wait_status(lambda s: all(g["state"] == "started" and g["node"] == name for g in s["groups"]), "all on " + name, timeout=90)

    c.start(timeout=120)
    wait_all("alpha")
    # another core takes them over within the lease
    c.haven("restart", node="alpha")
    wait_all("alpha")
    c["alpha"].kill("core")
    wait_all("alpha")
    assert [a for a in addresses if len(c.watcher.tenures("alpha", a)) != 1] == [], "they were away"
    cut = c.power_cut("alpha")
    wait_all("beta")
    taken = [c.watcher.taken(a, "beta", cut) for a in addresses]
    print("with 3 s of silence, the first address after %.3f s, the last after %.3f s" % (min(taken), max(taken)))
    assert max(taken) < 2 * 3, "they were taken one after the other, or in a second attempt"
    back = now()
    c.power_on("alpha")
    wait_all("alpha")
    held = c["beta"].status()["speed"]["held_us"] / 1e6 - c.lab.late.between(back, now())
    print("beta's core worked for %.3f s on end" % held)
    assert held < 3 / 2, "the other nearly took it for dead"


def test_a_thousand_addresses_of_ipv6_that_name_no_interface(cluster):
    """A service has a thousand descriptors, and each address is looked for among all that the node has."""
    groups = ["group g%d {\n    nodes = {alpha, beta}\n%s}\n" % (g, "".join(
        "    address fd77::%d:%d/64 { }\n" % (1 + g, i) for i in range(16))) for g in range(64)]
    c = cluster(service=None, arbiter="none", groups=groups)
    addresses = [str(ipaddress.ip_address(a)) for a in re.findall(r"address (\S+)/64", "".join(groups))]
    for node in c.nodes.values():
        node.wrap = ["prlimit", "--nofile=1024:"]
        node.machine.run("ip", "-6", "route", "add", "default", "via", "fd77::254")  # somebody to ask for a proof
    c.start(timeout=120)
    c["alpha"].kill("core")
    c.wait_status(lambda s: all(r["text"].startswith("verified") for g in s["groups"] for r in g["resources"]),
                  "all adopted, and proven", ["alpha"], 90)
    assert [a for a in addresses if len(c.watcher.tenures("alpha", a)) != 1] == [], "they were away"
    c.power_cut("alpha")
    c.wait_status(lambda s: all(g["state"] == "started" and g["node"] == "beta" for g in s["groups"]), "all on beta", timeout=90)
    assert set(addresses) - set(re.findall(r"inet6 (\S+)/", c.machine("beta").run("ip", "-6", "addr").stdout)) == set()
    # the kernel reports a new IPv6 address from a work queue, some time after it has added it
    wait_for(lambda: all(c.watcher.holders(a) == ["beta"] for a in addresses), 30, "the watcher sees all addresses on beta alone")


def test_a_cluster_with_many_addresses_chooses_times_in_which_they_are_adopted(cluster):
    nodes = ["alpha", "beta"]
    for count, words, least in ((1, {}, "170 ms"), (64, {}, "500 ms"), (64, {"profile": "auto", "dead-least": "80ms"}, "80 ms")):
        c = cluster(service=None, arbiter="none", watch=False, timing=words, groups=[full_group(i, nodes) for i in range(count)])
        if not os.path.exists(c.key_path):
            run(haven_program(), "keygen", c.key_path)
        assert "detected after " + least in c["alpha"].haven("check", c.config_path("alpha")).stdout
