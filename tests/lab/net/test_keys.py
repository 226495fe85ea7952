"""The cluster's key is changed while everything runs: `haven reload` reads the key file again."""
import os

import pytest

from key_files import Keys
from lab import now, wait_for
from lab.haven import haven_program, run
from lab.status import link_states
from lab.witness import Witness


def with_keys(c):
    """c, to be started, and its keys, a file for each node."""
    run(haven_program(), "keygen", c.key_path)
    keys = Keys(c)
    Keys.for_node(c)
    for name in c.nodes:
        keys.give(name, 1)
    return keys


STEPS = ((1, 2), (2, 1), (2,))


def change(c, keys, after_step=lambda numbers: None):
    """As the page says: the new one as the second, then they change places, then the old one goes."""
    for numbers in STEPS:
        for name, node in c.nodes.items():
            keys.give(name, *numbers)
            done = node.haven("reload").stdout
            assert "now encrypting with key %d;" % numbers[0] in done, done
            c.wait_well()
        after_step(numbers)


def nothing_was_lost(c, begin):
    for node in c.running():
        assert not [e for e in node.events() if e["kind"] == "node-down"], node.events()
        assert "rejecting packets" not in node.log()
    assert c.watcher.none_held(c.address, begin, now()) == 0


@pytest.mark.timing
def test_the_key_of_a_running_pair_is_changed_and_nobody_is_missed(cluster, prober):
    c = cluster(arbiter="none", service="process")
    keys = with_keys(c)
    c.start()
    client = prober(c.address)
    client.wait_answer()
    # A packet that still waits for ARP could arrive after its key has been removed.
    wait_for(lambda: all(link_states(c[name].status(), peer) == ["up", "up"] for name, peer in (("alpha", "beta"), ("beta", "alpha"))),
             30, "both links are up")
    begin, held = c.wait_quiet(client, 0.3), c.epochs()
    change(c, keys)
    end = c.wait_quiet(client, 1)
    assert c.epochs() == held and client.noticed(begin, end) == []
    nothing_was_lost(c, begin)
    assert "no difference" in c["alpha"].haven("reload").stdout

    # a file that is no key changes nothing
    with open(c.key_path + ".alpha", "w", encoding="utf-8") as f:
        f.write("2 not hexadecimal\n")
    refused = c["alpha"].haven("reload", check=False)
    assert refused.returncode == 1 and "nothing was changed" in refused.stderr, refused
    c.wait_well()

    # and the former one is nobody's any more
    c["beta"].stop()
    keys.give("beta", 1)
    c["beta"].start()
    wait_for(lambda: "unknown key" in c["alpha"].log(), 10, "the former key to be refused")


def test_the_vote_on_a_disk_outlives_the_key(cluster):
    c = cluster(arbiter="none")
    path = os.path.join(c.lab.directory, "arbiter.disk")
    c.text = c.text.replace("arbiter none\n", "") + "arbiter disk { device = %s  link = yes }\n" % path
    keys = with_keys(c)
    run(haven_program(), "disk", "init", path, "-c", c.config_path("alpha"))
    c.start()
    c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "all votes are there")
    # both have written on it
    for dead, other in (("alpha", "beta"), ("beta", "alpha")):
        c.power_cut(dead)
        c.wait_group("web", other, names=[other])
        c.power_on(dead)
        c.wait_well()

    def written_again(numbers):
        if numbers == (2, 1):
            begin = now()
            wait_for(lambda: now() > begin + 1, 5, "a few looks at the disk")

    change(c, keys, written_again)
    owner = c.owner()
    other = next(n for n in c.nodes if n != owner)
    cut = c.power_cut(owner)
    c.wait_group("web", other, names=[other])
    assert c.watcher.both_held(c.address, cut, now()) == 0


def test_a_witness_follows_by_a_restart(cluster, lab):
    witness = Witness(lab)
    c = cluster(arbiter=witness.arbiter())
    keys = with_keys(c)
    witness.serve("lab", keys.give("witness", 1))
    witness.start()
    c.start()
    c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "all votes are there")

    def restart(numbers):
        keys.give("witness", *numbers)
        witness.kill()
        witness.start()
        c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "it answers")

    begin = now()
    for numbers in STEPS:
        if numbers == (1, 2):
            restart(numbers)  # it accepts the new one before anybody asks with it
        for name, node in c.nodes.items():
            keys.give(name, *numbers)
            node.haven("reload")
        c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "all votes are there")
        if numbers != (1, 2):
            restart(numbers)
    nothing_was_lost(c, begin)
    owner = c.owner()
    other = next(n for n in c.nodes if n != owner)
    c.power_cut(owner)
    c.wait_group("web", other, names=[other])


def test_a_key_that_the_others_do_not_seal_with_is_refused_while_they_are_heard(cluster):
    c = cluster(arbiter="none", service="process")
    keys = with_keys(c)
    c.start()
    begin, held = now(), c.epochs()
    keys.give("beta", 2)
    refused = c["beta"].haven("reload", check=False)
    assert refused.returncode == 1 and "nothing was changed" in refused.stderr, refused
    assert "node alpha uses a key that is not in " + c.key_path + ".beta" in refused.stderr, refused
    assert "as a second line on all nodes" in refused.stderr, refused
    wait_for(lambda: now() > begin + 4, 10, "both to have missed each other, if they did")
    c.wait_well()
    assert c.epochs() == held
    nothing_was_lost(c, begin)
    # who is off gets it before it starts
    c["alpha"].stop()
    c.wait_group("web", "beta", names=["beta"])
    assert "now encrypting with key 2;" in c["beta"].haven("reload").stdout
    keys.give("alpha", 2)
    c["alpha"].start()
    c.wait_well()
