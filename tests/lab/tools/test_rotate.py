"""`haven keygen --rotate`, as people do it: on one node, and on the others later, in any order, or too early."""
import itertools
import os
import shutil

from key_files import Keys
from lab import now, wait_for
from lab.haven import haven_program, run
from lab.witness import Witness


def for_each(c):
    """The cluster's key in a file for each node; their paths."""
    run(haven_program(), "keygen", c.key_path)
    Keys.for_node(c)
    path = {name: c.key_path + "." + name for name in c.nodes}
    for one in path.values():
        shutil.copy2(c.key_path, one)
    return path


def pass_time(seconds):
    begin = now()
    wait_for(lambda: now() > begin + seconds, seconds + 5, "some time")


def nobody_was_missed(c, begin, held):
    assert c.epochs() == held
    for node in c.running():
        assert not [e for e in node.events() if e["kind"] == "node-down"], node.events()
    assert c.watcher.none_held(c.address, begin, now()) == 0


def test_in_every_order_and_with_time_between(cluster):
    c = cluster(nodes=3, arbiter="none", service="process")
    path = for_each(c)
    c.start()
    begin, held = now(), c.epochs()
    for order in itertools.permutations(c.nodes):
        for _ in range(3 if order[0] == "alpha" else 0):
            run(haven_program(), "keygen", "--rotate", path[order[0]])
            for name in order:
                if name != order[0]:
                    shutil.copy2(path[order[0]], path[name])
                assert "now encrypting with key" in c[name].haven("reload").stdout
                pass_time(1)
    nobody_was_missed(c, begin, held)
    assert not [node for node in c.running() if "rejecting packets" in node.log()]
    with open(path["alpha"], encoding="utf-8") as f:
        assert f.read().startswith("3 "), "twice three steps, each time to a new key"


def test_the_new_key_comes_first_on_one_node_and_the_others_know_it_not(cluster):
    c = cluster(arbiter="none", service="process")
    path = for_each(c)
    c.start()
    begin, held = now(), c.epochs()
    for _ in range(2):  # two steps at once
        run(haven_program(), "keygen", "--rotate", path["beta"])
    assert "now encrypting with key 2; key 1 is also accepted" in c["beta"].haven("reload").stdout
    pass_time(12)  # two tries whether alpha has it
    wait_for(lambda: "unknown key" in c["alpha"].log(), 10, "alpha says that there is a key which it has not")
    nobody_was_missed(c, begin, held)
    # also a start finds the others
    c["beta"].kill("core")
    c.wait_well()
    pass_time(3)

    # a third step is too early: it is refused, and nothing is lost
    before = path["beta"] + ".before"
    shutil.copy2(path["beta"], before)
    run(haven_program(), "keygen", "--rotate", path["beta"])
    refused = c["beta"].haven("reload", check=False)
    assert refused.returncode == 1 and "would be disconnected" in refused.stderr
    os.replace(before, path["beta"])

    shutil.copy2(path["beta"], path["alpha"])
    assert "now encrypting with key 2;" in c["alpha"].haven("reload").stdout
    pass_time(1)
    for name in ("alpha", "beta"):
        run(haven_program(), "keygen", "--rotate", path[name])
        assert "no other key is accepted" in c[name].haven("reload").stdout
        pass_time(4)  # longer than a node may be silent
    nobody_was_missed(c, begin, held)


def test_a_witness_that_has_only_the_old_key_has_its_vote(cluster, lab):
    witness = Witness(lab)
    c = cluster(arbiter=witness.arbiter(), service="process")
    path = for_each(c)
    shutil.copy2(c.key_path, c.key_path + ".witness")
    witness.serve("lab", c.key_path + ".witness")
    witness.start()
    c.start()
    c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "all votes are there")
    for _ in range(2):
        run(haven_program(), "keygen", "--rotate", path["alpha"])
    shutil.copy2(path["alpha"], path["beta"])
    for name in ("alpha", "beta"):
        assert "now encrypting with key 2;" in c[name].haven("reload").stdout
    pass_time(2)
    c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "all votes are there")
    owner = c.owner()
    other = next(n for n in c.nodes if n != owner)
    c.power_cut(owner)
    c.wait_group("web", other, names=[other])
