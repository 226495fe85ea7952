"""Starting, leaving, coming back; and a wall clock that jumps."""
import os
import signal
import struct

import pytest

from lab import now, tool, wait_for
from lab.haven import OWN, group_text, havend_program

GAVE_UP = "some of its child processes are still running"


@pytest.mark.timing
def test_a_node_that_is_told_to_end_hands_over_first(pair, prober):
    c = pair(service="process")
    client = prober(c.address)
    client.wait_answer("alpha")
    start = now()
    assert c["alpha"].stop() == 0
    assert not c["alpha"].processes() and GAVE_UP not in c["alpha"].log()
    client.wait_answer("beta")
    end = c.wait_quiet(client, 0.5)
    assert client.outage(start, end) < 1, "as short as a planned move"
    c.wait_group("web", "beta")
    wait_for(lambda: not c.machine("alpha").processes(), 5, "nothing is left on alpha")
    assert not c.machine("alpha").holds(c.address)
    c.wait_status(lambda s: any(n["name"] == "alpha" and n["state"] == "offline" and n["code"] == "node-left" for n in s["nodes"]),
                  "beta says that alpha has left", ["beta"])
    c["alpha"].start()
    c.wait_group("web", "alpha")


def test_a_stop_waits_a_limited_time_for_a_helper(pair):
    beta = pair()["beta"]
    helper = beta.only(lambda: beta.machine.pids("haven-tcp"), "haven-tcp")
    beta.machine.kill([helper], signal.SIGSTOP)
    assert beta.stop() == 0
    assert GAVE_UP in beta.log()
    beta.thaw(helper)


def test_the_standby_can_be_restarted(pair):
    c = pair()
    start = now()
    assert c["beta"].stop() == 0
    c.wait_node("beta", "offline")
    os.chmod(c["beta"].state_dir, 0o777)
    c["beta"].start()
    c.wait_well()
    assert c.owner() == "alpha"
    assert c.watcher.none_held(c.address, start, now()) == 0
    assert "is writable by users other than root" in c["beta"].log()


def test_both_can_be_restarted(pair):
    c = pair(service="process")
    for name in ("beta", "alpha"):
        assert c[name].stop() == 0
    assert c.watcher.holders(c.address) == []
    wait_for(lambda: all(not m.processes() for m in c.machines()), 30, "nothing is left on them")
    for node in c.nodes.values():
        node.start()
    c.wait_well()
    c.wait_group("web", "alpha")


def test_the_whole_room_loses_power_and_comes_back(pair, prober):
    c = pair(service="process")
    c.power_cut("alpha")
    c.power_cut("beta")
    for name in c.nodes:
        c.power_on(name)
    c.wait_well()
    prober(c.address).wait_answer("alpha")


@pytest.mark.parametrize("name", ["alpha", "beta"])
def test_one_node_alone_starts_the_service_after_its_wait(cluster, name):
    c = cluster(arbiter="none", timing={"start-wait": "2s"})
    c.start(wait=False)
    other = "beta" if name == "alpha" else "alpha"
    c.wait_well()
    c.power_cut("alpha")
    c.power_cut("beta")
    started = c.power_on(name)
    c.wait_group("web", name)
    assert now() - started > 1.5, "it waits for the other first"
    c.power_on(other)
    c.wait_well()
    c.wait_group("web", "alpha")


def test_a_node_without_its_state_does_not_vote_but_is_readmitted(pair):
    c = pair()
    c.power_cut("beta")
    for name in os.listdir(c["beta"].state_dir):
        os.unlink(os.path.join(c["beta"].state_dir, name))
    start = now()
    c.power_on("beta")
    c.wait_status(lambda s: all(n["state"] == "online" and n["code"] == "" for n in s["nodes"]),
                  "beta is a voter again", timeout=10)
    assert c.owner() == "alpha" and c.watcher.none_held(c.address, start, now()) == 0
    c.power_cut("alpha")
    c.wait_group("web", "beta")


def test_three_nodes_outlive_any_one_and_stop_without_a_majority(cluster):
    c = cluster(nodes=3, arbiter="none", timing=OWN)
    c.start()
    assert c["alpha"].status()["quorum"]["strength"] == "strong"
    c.power_cut("alpha")
    c.wait_group("web", "beta")
    cut = c.power_cut("beta")
    wait_for(lambda: now() > cut + 2, 5, "time to pass in which gamma could take it")
    assert c.watcher.holders(c.address) == []
    assert not c["gamma"].status()["quorum"]["held"]
    c.power_on("alpha")
    c.wait_group("web", "alpha")


def test_a_minority_lets_go_before_the_majority_takes(cluster):
    c = cluster(nodes=3, arbiter="none")
    c.start()
    a, b, g = c.machines()
    cut = c.lab.partition([a], [b, g])
    c.watcher.wait_holder(c.address, "beta", 10)
    assert c.watcher.both_held(c.address, cut, now()) <= 0.002
    c.lab.heal()
    c.wait_group("web", "alpha")


def test_more_nodes_and_groups_than_two(cluster):
    """Two serve, one stands by for both."""
    c = cluster(nodes=3, arbiter="none", groups=[group_text("web", ["alpha", "gamma"], "10.77.0.111"),
                                                 group_text("mail", ["beta", "gamma"], "10.77.0.112")])
    c.start()
    c.wait_group("web", "alpha")
    c.wait_group("mail", "beta")
    c.power_cut("beta")
    c.wait_group("mail", "gamma")
    c.wait_group("web", "alpha")


@pytest.mark.parametrize("step", [3600, -3600])
@pytest.mark.timing
def test_a_stepped_wall_clock_moves_nothing(cluster, prober, step):
    """CLOCK_REALTIME has no namespace. Every process of haven on alpha reads it through lab-wallclock, which the test
    sets off; the events show that it did."""
    c = cluster(arbiter="none", service="process")
    clock = c.machine("alpha").directory + "/wallclock"
    with open(clock, "wb") as f:
        f.write(struct.pack("=q", 0))
    c["alpha"].wrap = ["env", "LD_PRELOAD=" + tool("wallclock.so"), "LAB_WALLCLOCK=" + clock]
    c.start()
    client = prober(c.address)
    client.wait_answer("alpha")
    start = now()
    with open(clock, "r+b") as f:
        f.write(struct.pack("=q", step))
    wait_for(lambda: now() > start + 6, 10, "two leases to pass")
    end = c.wait_quiet(client, 0.5)
    assert c.watcher.none_held(c.address, start, end) == 0
    assert client.outage(start, end) < 0.3
    age = c["alpha"].status()["groups"][0]["age_us"] / 1e6
    assert 5 < age < 600, "it says that it has been here for %.0f s" % age
    c["beta"].stop()
    c.wait_node("beta", "offline")
    c["beta"].start()
    c.wait_well()

    def stepped():  # each node tells by itself whom it hears; orders are told by the leader, who may be beta
        times = [e["wall_us"] / 1e6 for e in c["alpha"].events() if e["kind"] == "node-up"]
        return len(times) > 1 and abs(times[-1] - times[0] - step) < 60

    wait_for(stepped, 10, lambda: "the clock was stepped for haven: %s" % c["alpha"].events())
    c.power_cut("alpha")
    client.wait_answer("beta")


def test_a_machine_is_its_node_whatever_the_case_and_the_domain_of_its_name(cluster):
    c = cluster(nodes=2)
    program = os.path.join(c.lab.directory, "havend-by-host-name")
    with open(program, "w", encoding="ascii") as f:
        f.write('#!/bin/sh\nexec %s "$@" -n ALPHA.example.org\n' % havend_program())
    os.chmod(program, 0o755)
    c["alpha"].program = program
    c.start()
    c.wait_group("web", "alpha")
    assert "did you mean beta?" in c["alpha"].haven("move", "web", "Beta.example.org", check=False).stderr
