"""A pair whose third vote is on a disk that both see: here a file that both machines have."""
import json
import os
import re
import shutil
import signal

import pytest

from lab import now, wait_for
from lab.haven import OWN, haven_program
from lab.tools import run


DEAD = {"dead": "2s"}  # who reads and writes the disk is an ordinary process, and may be late
UNDECIDED = 8  # seconds, with that and a disk's dead of two: until whoever may go on has the vote


def shared(c, link, dead):
    """Prepares the area; its text for the configuration."""
    path = os.path.join(c.lab.directory, "arbiter.disk")
    text = "arbiter disk { device = %s  dead = %s  link = %s }\n" % (path, dead, "yes" if link else "no")
    c.text = c.text.replace("arbiter none\n", "") + text
    for name in c.nodes:
        c.configure(name)
    run(haven_program(), "disk", "init", path, "-c", c.config_path("alpha"), "--nodes", "2")
    return path


def disk_pair(cluster, link=False, dead="2s", timing=DEAD):
    c = cluster(arbiter="none", timing=timing)
    c.disk = shared(c, link, dead)
    c.start()
    c.wait_status(lambda s: s["quorum"]["arbiter"] == "disk" and "responds in" in s["quorum"]["text"], "the disk answers")
    return c


def past(start, seconds):
    wait_for(lambda: now() > start + seconds, seconds + 5, "time to pass in which something could change")


def owner(c):
    """Who has the address, of two that are cut off from each other."""
    return wait_for(lambda: c.watcher.holders(c.address), 10, "one of them has it")[0]


def epoch(c, name="alpha"):
    return next(g["epoch"] for g in c[name].status()["groups"] if g["name"] == "web")


def test_a_pair_that_is_split_has_one_owner(cluster):
    """Both still see the client and the disk: one gets the vote, and never do both answer."""
    c = disk_pair(cluster)
    assert c["alpha"].status()["quorum"]["strength"] == "strong"
    c.lab.cut_pair(c.machine("alpha"), c.machine("beta"))
    past(now(), UNDECIDED)  # the guard looks
    owner(c)
    c.lab.heal()
    c.wait_well()


def test_the_leader_of_a_split_that_dies_is_followed(cluster):
    c = disk_pair(cluster)
    c.lab.cut_pair(c.machine("alpha"), c.machine("beta"))
    past(now(), UNDECIDED)
    first = owner(c)
    other = "beta" if first == "alpha" else "alpha"
    cut = c.power_cut(first)
    c.watcher.wait_holder(c.address, other, 10)
    assert c.watcher.taken(c.address, other, cut) < UNDECIDED
    records = json.loads(run(haven_program(), "disk", "show", "--json", c.disk))["nodes"]
    assert {r["kind"] for r in records if "kind" in r} == {"renewal"}, "both have led by the disk's vote"


@pytest.mark.timing
def test_a_power_cut_moves_the_group(cluster, prober):
    c = disk_pair(cluster, link=True, timing=OWN)
    client = prober(c.address)
    client.wait_answer("alpha")
    cut = c.power_cut("alpha")
    client.wait_answer("beta", 10)
    end = c.wait_quiet(client, 0.5)
    assert client.outage(cut, end) < 3


def test_nodes_that_hear_each_other_over_the_disk_alone_stay_one_cluster(cluster):
    c = disk_pair(cluster, link=True, dead="3s", timing={"dead": "3s"})
    held = epoch(c)
    cut = now()
    c.lab.cut_pair(c.machine("alpha"), c.machine("beta"))
    c.wait_status(lambda s: all(
        [l["state"] for l in n["links"] if l["name"] == "disk"] == ["up"] and
        all(l["state"] != "up" for l in n["links"] if l["name"] != "disk")
        for n in s["nodes"] if n["links"]), "the disk is the only link")
    past(cut, 7)
    assert c.watcher.none_held(c.address, cut, now()) == 0
    assert epoch(c) == held and all(n["state"] == "online" for n in c["beta"].status()["nodes"])
    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")


def test_a_frozen_disk_alone_changes_nothing(cluster):
    c = disk_pair(cluster)
    held, start = epoch(c), now()
    frozen = [(c[name], c[name].freeze("haven-disk")) for name in c.nodes]
    c.wait_status(lambda s: "has not responded" in s["quorum"]["text"], "the status tells of it")
    past(start, 5)
    assert c.watcher.none_held(c.address, start, now()) == 0 and epoch(c) == held
    for node, pid in frozen:
        node.thaw(pid)
    c.wait_status(lambda s: "responds in" in s["quorum"]["text"], "the disk is back")


def test_a_killed_haven_disk_is_back(cluster):
    c = disk_pair(cluster)
    before = c["alpha"].pid("haven-disk")
    c["alpha"].kill("haven-disk", signal.SIGKILL)
    wait_for(lambda: before not in c["alpha"].processes() and
             any(p[1] == "haven-disk" for p in c["alpha"].processes().values()), 10, "another haven-disk")
    c.wait_status(lambda s: "responds in" in s["quorum"]["text"], "the disk answers")
    c.wait_well()


def test_init_refuses_a_disk_in_use(cluster):
    c = disk_pair(cluster, link=True)
    done = c.haven("disk", "init", c.disk, "-c", c.config_path("alpha"), "--force", check=False)
    assert done.returncode == 1 and "is currently writing to it" in done.stderr


# how it is made; where its program is not installed, its mark is written: place and bytes
FOREIGN = {
    "GFS2": ("mkfs.gfs2 -q -O -p lock_dlm -t clu:data -j 1 -J 8", 0x10000, b"\x01\x16\x19\x70\0\0\0\1"),
    "JFS": ("mkfs.jfs -q", 0x8000, b"JFS1\1\0\0\0"),
    "ReiserFS": ("mkfs.reiserfs -q -f -ff", 0x10034, b"ReIsEr2Fs"),
    "UDF": ("mkudffs", 0x8000, b"\0BEA01\1"),
    "bcache": ("make-bcache -B", 0x1018, b"\xc6\x85\x73\xf6\x4e\x1a\x45\xca"),
    "unknown data": ("", 0x123456, b"\1"),
}


@pytest.mark.parametrize("name", FOREIGN)
def test_init_refuses_whatever_is_not_blank(cluster, name):
    c = cluster(arbiter="none", service=None)
    path = os.path.join(c.lab.directory, "a disk")
    make, place, mark = FOREIGN[name]
    with open(path, "wb") as f:
        f.truncate(128 << 20)
        if not make or not shutil.which(make.split()[0]):
            f.seek(place)
            f.write(mark)
            make = ""
    if make:
        run(*make.split(), path)
    with open(path, "rb") as f:
        before = f.read(16 << 20)
    done = c["alpha"].haven("disk", "init", path, "-c", c.config_path("alpha"), check=False)
    assert done.returncode == 1 and " contains " in done.stderr and name in done.stderr and "nothing was written" in done.stderr, done
    with open(path, "rb") as f:
        assert f.read(16 << 20) == before
    done = c["alpha"].haven("disk", "init", path, "-c", c.config_path("alpha"), "--force")
    assert "initialized for cluster lab" in done.stdout


def test_a_core_killed_while_the_disk_decides_is_not_noticed(cluster):
    """The lease rests on the disk alone; the next core has the next haven-disk, which waits for the last one's write."""
    c = disk_pair(cluster, dead="10s")
    c.lab.cut_pair(c.machine("alpha"), c.machine("beta"))
    past(now(), 4)
    first = owner(c)
    before, core = now(), c[first].pid("core")
    c[first].kill("core")
    wait_for(lambda: c[first].status() is not None and c[first].pid("core") != core, 10, "a new core answers")
    past(before, 12)
    assert c.watcher.holders(c.address) == [first]
    assert c.watcher.none_held(c.address, before, now()) == 0


@pytest.mark.timing
def test_a_node_is_replaced_beside_the_disk_while_the_other_runs_on(cluster, prober):
    """The area has room for more numbers than the pair has; who went keeps its own."""
    c = cluster(nodes=["beta", "gamma", "alpha"], service="process", arbiter="none", timing=DEAD)

    def pair(*names):
        text = c.whole
        for name in c.every:
            if name not in names:
                text = re.sub(r"(?m)^node %s .*\n" % name, "", text)
        return re.sub(r"(?m)^    nodes = .*", "    nodes = {%s}" % ", ".join(names), text)

    c.every = dict(c.nodes)
    late = c.nodes.pop("alpha")
    c.disk = os.path.join(c.lab.directory, "arbiter.disk")
    c.whole = c.text.replace("arbiter none\n", "") + "arbiter disk { device = %s  dead = 2s }\n" % c.disk
    c.reconfigure(pair("beta", "gamma"))
    run(haven_program(), "disk", "init", c.disk, "-c", c.config_path("beta"), "--nodes", "3")
    measured = run(haven_program(), "disk", "measure", c.disk, "-c", c.config_path("beta"), "--json")
    assert json.loads(measured)["count"] > 0
    c.start()
    c.wait_status(lambda s: "responds in" in s["quorum"]["text"], "the disk answers")
    c["beta"].haven("move", "web", "beta")
    c.wait_group("web", "beta")
    client = prober(c.address)
    client.wait_answer()
    c["gamma"].stop()
    c.wait_node("gamma", "offline", names=["beta"])
    before = c.wait_quiet(client, 0.3)

    del c.nodes["gamma"]
    c.nodes["alpha"] = late
    c.reconfigure(pair("beta", "alpha"))
    late.start()
    c["beta"].haven("reload")
    c.wait_status(lambda s: sorted(n["name"] for n in s["nodes"] if n["state"] == "online") == ["alpha", "beta"]
                  and s["quorum"]["survives"].startswith("can tolerate 1 more"), "alpha in gamma's place")
    assert client.noticed(before, c.wait_quiet(client, 0.3)) == []
    c.lab.cut_pair(c.machine("alpha"), c.machine("beta"))
    past(now(), UNDECIDED)
    owner(c)
    c.lab.heal()
    c.wait_well()

    # a third number after gamma's and alpha's has no room
    c.configure("beta", pair("beta", "alpha").replace("node alpha", "node delta").replace("alpha}", "delta}"))
    c["alpha"].stop()
    refused = c["beta"].haven("reload", check=False)
    assert refused.returncode == 1 and "has 3 node slots, but 4 are needed" in refused.stderr, refused.stderr
