"""Entries of a virtual IP that another program has added: with another prefix length, or on another interface."""
import signal

import pytest

from lab import wait_for
from lab.haven import group_text
from lab.health import problems, wait_healthy, wait_problem

pytestmark = pytest.mark.memory
FOUR, SIX = "10.77.0.111", "fd77::111"


def entries(machine, address):
    """The interfaces that have the address."""
    return [line.split()[1] for line in machine.run("ip", "-o", "address").stdout.splitlines() if " %s/" % address in line]


def start_cluster(cluster):
    group = group_text("web", ["alpha", "beta"], FOUR).replace("    address", "    address %s/64 { device = front }\n    address" % SIX)
    c = cluster(nodes=3, arbiter="none", groups=[group])
    c.guard.allow(600, "the test adds the addresses to a second node")
    for machine in c.machines():
        machine.run("ip", "link", "add", "other", "type", "veth", "peer", "name", "other-peer")
    c.start()
    c.wait_group("web", "alpha")
    return c


def add_entries(machine):
    machine.run("ip", "address", "add", FOUR + "/32", "dev", "front", "noprefixroute")
    machine.run("ip", "address", "add", FOUR + "/25", "dev", "other", "noprefixroute")
    machine.run("ip", "address", "add", SIX + "/128", "dev", "other")


def added_entries(machine):
    listing = machine.run("ip", "-o", "address").stdout
    return [entry for entry in (FOUR + "/32", FOUR + "/25", SIX + "/128") if entry in listing]


def wait_removed(machine):
    wait_for(lambda: not entries(machine, FOUR) + entries(machine, SIX), 20, lambda: machine.run("ip", "-o", "address").stdout)


def test_stop_supervisor_and_startup_remove_every_entry(cluster):
    c = start_cluster(cluster)
    alpha, beta = c.machine("alpha"), c.machine("beta")
    add_entries(alpha)
    c.haven("move", "web", "beta")
    assert not entries(alpha, FOUR) + entries(alpha, SIX)

    add_entries(beta)
    beta.kill([c["beta"].pid("core")], signal.SIGSTOP)
    wait_for(lambda: "released by the supervisor" in c["beta"].log(), 30, "the supervisor releases the group")
    assert not added_entries(beta)

    c.wait_node("beta", "online")
    c["beta"].stop()
    c.wait_group("web", "alpha")
    add_entries(beta)
    c["beta"].start()
    c.wait_node("beta", "online")
    assert not added_entries(beta)
    assert not [e for e in c["beta"].events() if "another program" in e["text"]]


def test_standby_removes_an_entry_except_during_maintenance(cluster):
    c = start_cluster(cluster)
    beta = c.machine("beta")
    add_entries(beta)
    wait_removed(beta)
    assert any("was added to this node by another program" in e["text"] for e in c["beta"].events())

    def add_again():
        beta.run("ip", "address", "replace", FOUR + "/32", "dev", "front")
        return problems(c["alpha"].status(), "address-on-standby", node="beta")
    assert "keeps adding" in wait_for(add_again, 30, "the problem is listed", 0.3)[0]["cause"]
    assert not problems(c["alpha"].status(), "address-conflict")
    wait_removed(beta)

    c.haven("maintenance", "on")
    c.wait_status(lambda s: s["maintenance"], "maintenance is on")
    add_entries(beta)
    c.wait_status(lambda s: not problems(s, "address-on-standby"), "the problem ends", timeout=60)
    assert len(entries(beta, FOUR)) == 2
    c.haven("maintenance", "off")
    wait_removed(beta)


def test_loopback_copy_is_kept_and_reported_if_it_answers_arp(cluster):
    c = start_cluster(cluster)
    alpha = c.machine("alpha")
    alpha.run("sysctl", "-w", "net.ipv4.conf.all.arp_ignore=1")
    alpha.run("ip", "address", "add", FOUR + "/32", "dev", "lo")
    c.haven("move", "web", "beta")
    wait_healthy(c)
    alpha.run("sysctl", "-w", "net.ipv4.conf.all.arp_ignore=0", "net.ipv4.conf.front.arp_ignore=0")
    assert "arp_ignore" in wait_problem(c, "address-on-standby", node="alpha")["cause"]
    assert entries(alpha, FOUR) == ["lo"]
