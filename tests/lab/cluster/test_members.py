"""A cluster that is changed while it runs: what its files may ask for, and what they may not yet."""
import re
import shutil

import pytest

from lab import now, wait_for
from lab.haven import CALM, OWN


def with_timing(text, heartbeat, dead):
    """The file with another heartbeat and dead."""
    text = re.sub(r"(?m)^ *(heartbeat|dead|profile) *=.*\n", "", text)
    return text.replace("cluster lab {\n", "cluster lab {\n    heartbeat = %s\n    dead = %s\n" % (heartbeat, dead), 1)


def timings(c):
    return {node.name: (node.status() or {}).get("timing") for node in c.running()}


def wait_timing(c, text):
    wait_for(lambda: set(timings(c).values()) == {text}, 15, lambda: "%s; now: %s" % (text, timings(c)))


@pytest.mark.timing
def test_dead_changes_while_everything_runs(cluster, prober):
    c = cluster(nodes=3, service="process", arbiter="none")
    c.start()
    client = prober(c.address)
    client.wait_answer()
    c.wait_quiet(client, 0.3)
    before, held = now(), c.epochs()
    for heartbeat, dead in (("100ms", "3s"), ("50ms", "1500ms"), ("100ms", "4s"), ("50ms", "2s")):
        c.reconfigure(with_timing(c.text, heartbeat, dead))
        for node in c.nodes.values():
            node.haven("reload")
        wait_timing(c, "heartbeat %s, dead %s" % (heartbeat, dead))
    end = c.wait_quiet(client, 0.3)
    assert c.epochs() == held
    assert c.watcher.none_held(c.address, before, end) == 0
    assert client.noticed(before, end) == []

    # and it is what the next death is measured by
    owner = c.owner()
    cut = c.power_cut(owner)
    client.wait_answer(next(n for n in c.nodes if n != owner))
    end = c.wait_quiet(client, 0.5)
    assert client.outage(cut, end) < 3


def test_a_change_waits_for_a_node_that_is_not_there(pair):
    c = pair(timing=OWN)
    c["beta"].stop()
    c.reconfigure(with_timing(c.text, "100ms", "1s"))
    c["alpha"].haven("reload")
    wait_for(lambda: any("beta" == e["subject"] and "cannot change the heartbeat timing (settings 'heartbeat' and 'dead') yet, because the node is offline" in e["text"]
                         for e in c["alpha"].events()), 10, "what it waits for")
    status = c["alpha"].haven("status").stdout
    assert ("heartbeat interval 100 ms, failure timeout 500 ms; "
            "the configured values (100 ms and 1 s) take effect when all nodes are online") in status
    c["beta"].start()
    wait_timing(c, "heartbeat 100ms, dead 1s")


def test_what_cannot_change_live_is_refused_with_the_way_to_do_it(pair):
    c = pair()
    held = c.epochs()
    c.configure("alpha", c.text.replace("cluster lab {\n", "cluster lab {\n    port = 7000\n", 1))
    refused = c["alpha"].haven("reload", check=False)
    assert refused.returncode == 1
    assert "the cluster port cannot be changed while the cluster is running" in refused.stderr
    c.configure("alpha", c.text.replace("node beta", "node gamma").replace("beta}", "gamma}"))
    refused = c["alpha"].haven("reload", check=False)
    assert refused.returncode == 1
    assert "cannot remove node beta while it is online; stop havend there first" in refused.stderr
    assert c.epochs() == held


@pytest.mark.timing
def test_a_nodes_own_address_changes_while_everything_runs(pair, prober):
    """First on a node with a second cable; then on all, where the new network is the only one that stays."""
    c = pair()  # each time another core has to be there within the lease
    client, held = prober(c.address), c.epochs()
    client.wait_answer("alpha")
    begin = now()

    def change(*pairs):
        text = c.text
        for old, new in pairs:
            assert old in text, text
            text = text.replace(old, new)
        c.reconfigure(text)

    def is_another(node, core):
        cores = node.machine.pids("haven-core")
        return cores and core not in cores

    def reload_all():
        for node in c.running():
            core = node.pid("core")
            node.haven("reload")
            wait_for(lambda n=node, old=core: is_another(n, old), 10, "the next core")
            c.wait_status(lambda s: all(n["state"] == "online" for n in s["nodes"]), "the nodes hear each other")

    c.machine("alpha").run("ip", "address", "add", "10.77.0.21/24", "dev", "front")
    change(("{10.77.0.1, 10.77.1.1}", "{10.77.0.21, 10.77.1.1}"))
    reload_all()
    c.machine("alpha").run("ip", "address", "del", "10.77.0.1/24", "dev", "front")
    c.wait_status(lambda s: all(link["state"] == "up" for n in s["nodes"] for link in n["links"]), "all links are up")

    change(("{10.77.0.21, 10.77.1.1}", "{10.77.0.21}"), ("{10.77.0.2, 10.77.1.2}", "{10.77.0.2}"))
    reload_all()
    change(("{10.77.0.2}", "{10.77.1.2}"), ("{10.77.0.21}", "{10.77.1.1}"))
    refused = c["alpha"].haven("reload", check=False)
    assert refused.returncode == 1 and "node beta: this change affects every working link" in refused.stderr
    assert "planned restart" in c["alpha"].log() and "ended unexpectedly" not in c["alpha"].log()
    assert c.epochs() == held
    assert client.outage(begin, now()) < 0.5


def test_the_state_under_a_running_havend_is_left_alone(pair):
    c = pair()
    node = c["alpha"]
    refused = node.haven("init", "-n", "alpha", "--state-dir", node.state_dir, "--force", check=False)
    assert refused.returncode == 1 and "stop it first" in refused.stderr


def told(c, subject, text):
    return any(subject in ("", e["subject"]) and text in e["text"] for node in c.running() for e in node.events())


@pytest.mark.timing
def test_a_node_is_added_and_one_is_taken_out_while_everything_runs(cluster, prober):
    c = cluster(nodes=["beta", "gamma", "alpha"], service="process", arbiter="none", timing={"start-wait": "1s", **CALM})
    # alpha is to come later: its name sorts before the others, so that no number may follow from the order
    whole = c.text
    without = re.sub(r"(?m)^node alpha .*\n", "", whole).replace("beta, gamma, alpha", "beta, gamma")
    late = c.nodes.pop("alpha")
    c.reconfigure(without)
    c.start()
    client = prober(c.address)
    client.wait_answer()
    c.wait_quiet(client, 0.3)
    before, held = now(), c.epochs()

    c.nodes["alpha"] = late
    c.reconfigure(whole)
    late.start()  # without a state: 'haven init' is for new clusters
    for name in ("beta", "gamma"):
        c[name].haven("reload")
    wait_for(lambda: told(c, "alpha", "is now a voting member"), 20, "alpha's vote")
    end = c.wait_quiet(client, 0.3)
    assert c.epochs() == held
    assert client.noticed(before, end) == []

    # the leader leaves in order, and is taken out
    leader = c["alpha"].status()["leader"]
    c[leader].stop()
    c.wait_node(leader, "offline", names=[n for n in c.nodes if n != leader])
    c.wait_group("web", names=[n for n in c.nodes if n != leader])
    c.wait_quiet(client, 0.3)
    before = now()
    gone = c.nodes.pop(leader)
    text = re.sub(r"(?m)^node %s .*\n" % leader, "", whole)
    c.reconfigure(re.sub(r"(?m)^    nodes = .*", "    nodes = {%s}" % ", ".join(c.nodes), text))
    for node in c.nodes.values():
        node.haven("reload")
    wait_for(lambda: told(c, gone.name, "no longer votes") or told(c, "", "no longer votes"), 20, "the end of its vote")
    c.wait_status(lambda s: len(s["nodes"]) == 2, "two nodes")
    end = c.wait_quiet(client, 0.3)
    assert client.noticed(before, end) == []
    assert gone.name not in [n["name"] for n in c.running()[0].status()["nodes"]]

    # back with its old file it has no part in anything, and says what may be
    c.nodes[gone.name] = gone
    gone.start()
    wait_for(lambda: "list this node in their configuration" in gone.haven("status", check=False).stdout, 20,
             lambda: "what became of it: " + gone.haven("status", check=False).stdout)
    assert not gone.status()["quorum"]["held"]
    gone.stop()
    del c.nodes[gone.name]
    assert client.noticed(before, c.wait_quiet(client, 0.3)) == []


def test_a_machine_of_the_same_name_with_a_new_disk_takes_the_place_of_the_old_one(cluster, prober):
    c = cluster(nodes=3, service="process", arbiter="none")
    c.start()
    client = prober(c.address)
    client.wait_answer()
    old = c.owner()
    others = [n for n in c.nodes if n != old]
    begin = c.power_cut(old)
    c.wait_group("web", names=others)
    c.wait_quiet(client, 0.5)
    before = now()
    shutil.rmtree(c[old].state_dir)
    c.power_on(old)  # without a state: 'haven init' would make a second voter of the name
    wait_for(lambda: told(c, old, "right to vote was restored"), 20, "that it is taken in again")
    c.wait_well()
    assert c.watcher.both_held(c.address, begin, now()) == 0
    assert client.outage(before, now()) < 5  # its groups may come back to it, in order

    # it has its vote: with it alone the next death is survived
    dead = next(n for n in others if n != c.owner())
    cut = c.power_cut(dead)
    c.wait_node(dead, "offline", names=[n for n in c.nodes if n != dead])
    c.wait_group("web", names=[n for n in c.nodes if n != dead])
    c.wait_quiet(client, 0.5)
    assert c.watcher.both_held(c.address, cut, now()) == 0
