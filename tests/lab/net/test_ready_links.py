"""Readiness matrix: every node reports a heartbeat link that would not carry a failover."""
import os
import time

import pytest

from lab import now, sleep
from lab.haven import CALM, NO_DEATH, group_text, haven_program
from lab.health import DETECTION, problems, wait_healthy, wait_problem
from lab.tools import run


def link_problems(c):
    return sorted((p["code"], p["object"]) for p in c["alpha"].status()["problems"] if p["code"].startswith("link-"))


def test_a_link_that_is_down_one_way_or_without_its_address(lab, pair):
    c = pair(timing=CALM)
    beta = c.machine("beta")
    wait_healthy(c)
    lab.nft("add rule bridge lab lossy ip daddr 10.77.1.2 drop\n")  # like a firewall, this lets ARP pass
    assert "from alpha (10.77.1.1) do not reach beta" in wait_problem(c, "link-one-way", object="link 2")["cause"]
    lab.cut_pair(*c.machines(), "back")
    wait_problem(c, "link-down", object="link 2", severity="redundancy-lost")
    assert link_problems(c) == [("link-down", "link 2")]
    lab.heal()
    wait_healthy(c)

    beta.run("ip", "addr", "del", "10.77.1.2/24", "dev", "back")
    assert "10.77.1.2" in wait_problem(c, "link-address-missing", node="beta")["cause"]
    assert link_problems(c) == [("link-address-missing", "link 2")]
    beta.run("ip", "addr", "add", "10.77.1.2/24", "dev", "back")
    wait_healthy(c)


def test_a_link_that_is_interrupted_repeatedly(lab, pair):
    c = pair(timing={**NO_DEATH, "warn": "300ms"})
    wait_healthy(c)
    end = now() + DETECTION
    while not problems(c["alpha"].status(), "link-late") and now() < end:
        lab.cut_pair(*c.machines(), "back")
        time.sleep(1.5)  # the length of the fault
        lab.heal()
        time.sleep(1.5)
    wait_problem(c, "link-late", object="link 2", severity="warning")
    wait_healthy(c)


def test_a_link_that_drops_large_packets(lab, pair):
    """The test packets cost no heartbeat: the link stays up, and nothing is rejected."""
    c = pair(timing=CALM)
    wait_healthy(c)
    lab.nft("add rule bridge lab lossy ip daddr 10.77.1.2 ip length > 1300 drop\n")
    cause = wait_problem(c, "link-drops-large-packets", object="link 2", severity="redundancy-lost")["cause"]
    assert "from alpha (10.77.1.1) reach beta" in cause
    assert link_problems(c) == [("link-drops-large-packets", "link 2")]
    for node in c.running():
        assert node.status()["refused"] == []
    lab.heal()
    wait_healthy(c)


@pytest.mark.parametrize("nodes", [2, 3])
@pytest.mark.parametrize("seed", [pytest.param(seed, marks=pytest.mark.simulated(seed=seed)) for seed in (1, 2, 3)])
def test_pending_alerts_do_not_cost_the_lease_on_links_that_drop_large_packets(lab, cluster, seed, nodes):
    """The notifications travel in heartbeats, and are sent again until they arrive."""
    refusing = "".join('alert exec { name = a%d  command = "/usr/bin/false %d" }\n' % (i, i) for i in range(4))
    c = cluster(nodes=nodes, arbiter="none", extra=refusing)
    c.start()
    c.wait_group("web", "alpha")
    sleep(seed)
    start = now()
    lab.lossy(100, larger_than=1300)
    c.haven("alert", "test", check=False)
    sleep(90)
    assert c["alpha"].status()["alerts"]["waiting"] >= 4
    assert [node.log().count("node-down") for node in c.running()] == [0] * nodes
    assert c.watcher.none_held(c.address, start, now()) == 0


def test_many_groups_on_a_path_without_fragments(lab, cluster):
    """The replicated state does not fit through, so no group starts. The problem says why."""
    lab.nft("add rule bridge lab lossy ip frag-off & 0x3fff != 0 drop\n")
    groups = [group_text("g%d" % i, ["alpha", "beta"], lab.floating(10 + i)) for i in range(40)]
    c = cluster(service=None, groups=groups, timing=CALM)
    c.start(wait=False)
    for link in "link 1", "link 2":
        wait_problem(c, "link-drops-large-packets", object=link)
    lab.heal()
    c.wait_status(lambda s: not problems(s, "link-drops-large-packets"), "the problem has cleared", timeout=DETECTION)
    c.wait_well()


def test_a_node_with_another_key_or_cluster_name(lab, cluster):
    c = cluster(nodes=3, arbiter="none", timing=CALM)
    c.start()
    other = os.path.join(lab.directory, "other.key")
    run(haven_program(), "keygen", other)
    for code, text in (("link-key-mismatch", c.text.replace(c.key_path, other)),
                       ("link-cluster-mismatch", c.text.replace("cluster lab", "cluster other"))):
        c["gamma"].stop()
        c.configure("gamma", text)
        c["gamma"].start()
        wait_problem(c, code, ["alpha", "beta"], node="gamma")
    c["gamma"].stop()
    c.configure("gamma")
    c["gamma"].start()
    wait_healthy(c)
