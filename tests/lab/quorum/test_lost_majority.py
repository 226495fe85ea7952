"""`haven confirm-off` restores a lost quorum, and the lost nodes return without becoming second owners (rule 48)."""
import os
import re
import shutil

import pytest

import databases_haven
from lab import wait_for
from lab.haven import group_text, haven_program, run
from lab.health import wait_healthy, wait_problem
from lab.remedies import follow, printed, run_on
from lab.witness import Witness
from manual_page import procedure
from mirror_site import PATIENCE, Site

pytestmark = pytest.mark.memory


def lose(c, *names):
    c.lab.power_cut(*map(c.machine, names))
    c.wait_status(lambda s: s["quorum"]["code"] == "no-quorum", "the quorum is lost")


def reinstall(c, name):
    shutil.rmtree(c[name].state_dir)
    os.makedirs(c[name].state_dir)


def wait_votes(c, count):
    c.wait_status(lambda s: s["quorum"]["votes"] == count and s["quorum"]["held"], "%d votes are available" % count, timeout=60)


def test_documented_procedure_serves_survives_a_reboot_and_takes_the_nodes_back(cluster, prober):
    c = cluster(nodes=["web2", "web3", "web1"], arbiter="none")
    c.start()
    client = prober(c.address)
    lose(c, "web2", "web3")
    first, last = procedure("operations.md", "After the loss of a majority").splitlines()
    assert printed(c, "web1", "no-quorum", "confirm-off") == [first, last]
    unasked = c.haven("confirm-off", "web2", check=False)
    assert unasked.returncode == 1 and "--yes" in unasked.stderr
    assert re.search("still no quorum.*'%s'" % last, run_on(c, "web1", first).stdout)
    assert not c["web1"].status()["quorum"]["held"]
    assert "quorum" not in run_on(c, "web1", last).stdout
    client.wait_answer("web1")
    assert "quorum-forced" in [e["code"] for e in c["web1"].events()]

    c.power_cut("web1")
    c.power_on("web1")
    c.wait_group("web", "web1")
    for name in ("web2", "web3"):
        c.power_on(name, start=False)
    for name in ("web2", "web3"):
        c[name].start()
    wait_votes(c, 3)
    client.wait_answer("web2")
    c.power_cut("web1")
    c.wait_node("web1", "offline")
    c.haven("move", "web", "web3")
    client.wait_answer("web3")


def test_node_that_returns_with_the_witness_is_not_elected(cluster, lab, prober):
    witness = Witness(lab)
    c = cluster(arbiter=witness.arbiter())
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    witness.start()
    c.start()
    client = prober(c.address)
    witness.kill()
    lose(c, "alpha")
    assert follow(c, "beta", "no-quorum", "confirm-off") == ["haven confirm-off alpha"]
    client.wait_answer("beta")

    lab.partition([c.machine("alpha")], [c.machine("beta")])
    witness.start()
    c.power_on("alpha")
    c.wait_status(lambda s: s["quorum"]["needed"] == 1 and not s["quorum"]["held"], "alpha has learned that it has no vote", ["alpha"])
    lab.heal()
    wait_votes(c, 3)
    client.wait_answer("alpha")
    c.power_cut("alpha")
    client.wait_answer("beta")


def test_reinstalled_majority_is_refused_while_it_is_heard_and_then_rejoins(cluster, prober):
    c = cluster(nodes=3, arbiter="none")
    c.start()
    client = prober(c.address)
    lose(c, "alpha", "beta")
    for name in ("alpha", "beta"):
        reinstall(c, name)
        c.power_on(name)
    c.wait_status(lambda s: any("stop havend on alpha, run 'haven confirm-off alpha' on gamma" in p["remedy"] for p in s["problems"]),
                  "every node names the remedy")
    assert not [p for p in c["gamma"].status()["problems"] if "offline" in p["remedy"]]
    refused = run_on(c, "gamma", "haven confirm-off alpha", check=False)
    assert refused.returncode == 1 and "still sending heartbeats" in refused.stderr
    c["alpha"].stop()
    run_on(c, "gamma", "haven confirm-off alpha")
    client.wait_answer()
    c["alpha"].start()
    wait_votes(c, 3)
    client.wait_answer("alpha")


def test_nodes_that_were_deleted_from_the_file_can_be_confirmed(cluster, prober):
    c = cluster(nodes=3, arbiter="none")
    c.start()
    lose(c, "beta", "gamma")
    c["alpha"].stop()
    c.reconfigure(re.sub(r"node (beta|gamma) .*\n|, beta, gamma", "", c.text))
    c["alpha"].start()
    assert "removed from the configuration still have 2 votes" in wait_problem(c, "no-quorum")["cause"]
    [command] = printed(c, "alpha", "no-quorum", "confirm-off")
    for name in ("beta", "gamma"):
        run_on(c, "alpha", command.replace("NODE", name))
    prober(c.address).wait_answer("alpha")


def test_sole_voter_can_remove_all_lost_nodes(cluster):
    c = cluster(nodes=3, arbiter="none")
    c.start()
    lose(c, "beta", "gamma")
    follow(c, "alpha", "no-quorum", "confirm-off")
    for remaining, name in ((2, "gamma"), (1, "beta")):
        run_on(c, "alpha", "haven apply --remove-node " + name)
        c.wait_status(lambda s: s["leader"] and len(s["nodes"]) == remaining and s["quorum"]["needed"] == 1, "the removal of " + name)


def test_lost_nodes_can_be_removed_afterwards(cluster):
    c = cluster(nodes=3, arbiter="none")
    c.start()
    lose(c, "beta", "gamma")
    follow(c, "alpha", "no-quorum", "confirm-off")
    run_on(c, "alpha", "haven apply --remove-node gamma")
    shutil.copy(c.config_path("alpha"), c.config_path("beta"))
    reinstall(c, "beta")
    c.power_on("beta")
    c.wait_status(lambda s: [n["name"] for n in s["nodes"]] == ["alpha", "beta"] and s["quorum"]["needed"] == 2, "two nodes vote")
    c.move_when_fit("web", "beta")
    c.wait_group("web", "beta")


@pytest.mark.parametrize("accepted", [True, False])
def test_outdated_primary_needs_accept_loss(lab, accepted):
    """Unless the loss is accepted, the group starts on the newest data when the other nodes are back."""
    if databases_haven.missing("postgresql"):
        pytest.skip(databases_haven.missing("postgresql"))
    c = databases_haven.make_cluster(lab, "postgresql", nodes=3, timing={"dead": "3s"})
    group = databases_haven.GROUP

    def sql(node, text):
        return c.machine(node).run("psql", "-XAtq", "-h", c.address, "-U", "postgres", "-c", text).stdout.split()

    def wait_synchronous(count):
        c.wait_status(lambda s: s["groups"][0]["state"] == "started" and sum(x["counts"] for x in s["groups"][0]["copies"]) == count,
                      "%d copies are synchronous" % count, timeout=PATIENCE)

    c.start(timeout=PATIENCE)
    wait_synchronous(3)
    sql("alpha", "insert into customers values ('before')")
    c.power_cut("alpha")
    wait_synchronous(2)
    sql("beta", "insert into customers values ('missed')")
    c.power_cut_all()
    c.power_on("alpha")
    follow(c, "alpha", "no-quorum", "confirm-off")
    assert printed(c, "alpha", "data-in-doubt", "alpha --accept-loss") == ["haven move %s alpha --accept-loss" % group]
    if accepted:
        follow(c, "alpha", "data-in-doubt", "alpha --accept-loss")
        c.wait_group(group, "alpha", timeout=PATIENCE)
        sql("alpha", "insert into customers values ('after')")
    for name in ("beta", "gamma"):
        c.power_on(name)
    wait_synchronous(3)
    c.move_when_fit(group, "beta")
    c.wait_group(group, "beta", timeout=PATIENCE)
    assert sql("beta", "select name from customers order by name") == (["after", "before"] if accepted else ["before", "missed"])
    c.check_end()


def test_outdated_mirror_needs_accept_loss(cluster):
    s = Site(cluster, names=("alpha", "beta", "gamma"))
    c = s.c
    wait_healthy(c)
    c.power_cut("alpha")
    c.wait_status(lambda x: x["groups"][0]["state"] == "started" and x["groups"][0]["node"] != "alpha", "a failover", timeout=PATIENCE)
    s.sh(c.owner("site"), "echo paid >missed; sync -f .")
    c.power_cut_all()
    c.power_on("alpha")
    follow(c, "alpha", "no-quorum", "confirm-off")
    follow(c, "alpha", "waiting-for-files", "--accept-loss")
    c.wait_group("site", "alpha", timeout=PATIENCE)
    s.sh("alpha", "echo new >after; sync -f .")
    c.power_cut("alpha")
    c.power_on("alpha")
    c.wait_group("site", "alpha", timeout=PATIENCE)
    for name in ("beta", "gamma"):
        c.power_on(name)
    assert sorted(s.wait_alike("alpha")) == ["after", "index.html"]
    wait_for(lambda: [path for name in ("beta", "gamma") for path in s.quarantined(name) if "missed" in path], PATIENCE, s.texts)


@pytest.mark.parametrize("length", [20, 80])
def test_waiting_mirror_prints_whole_commands_and_starts_when_all_are_back(cluster, lab, length):
    names, path = ["alpha", "beta", "gamma"], "/mnt/" + "d" * length
    c = cluster(nodes=names, arbiter="none", service=None, groups=[group_text("web", names, lab.floating(), first="mirror %s { }" % path)])
    for machine in c.machines():
        machine.run("sh", "-ec", "mount -t tmpfs none /mnt; mkdir %s" % path)
    c.start(timeout=PATIENCE)
    wait_healthy(c)
    assert c["alpha"].stop() == 0
    c.wait_group("web", "beta", names=["beta"], timeout=PATIENCE)
    c.machine("beta").run("touch", path + "/missed")
    for name in ("gamma", "beta"):
        c[name].stop()
    c["alpha"].start()
    follow(c, "alpha", "no-quorum", "confirm-off")
    command = "'haven files --accept-loss %s'" % path
    wait_for(lambda: command in c["alpha"].haven("explain", "web", check=False).stdout, PATIENCE, c.story)
    status = c["alpha"].status()
    assert (command if length == 20 else "'haven explain web'") in status["groups"][0]["text"]
    assert [p for p in status["problems"] if "'haven files" in p["cause"] and command not in p["cause"]] == []
    for name in ("beta", "gamma"):
        c[name].start()
    c.wait_group("web", "alpha", timeout=PATIENCE)
    c.machine("alpha").run("test", "-e", path + "/missed")


def test_whole_cluster_is_restored_as_documented(servers, lab):
    names, www = ["alpha", "beta", "gamma"], "/var/www/site"
    c = servers(names, var="64M", prepare="mkdir -p " + www, groups=[group_text("web", names, lab.floating(), first="mirror %s { }" % www)])
    c.start(timeout=PATIENCE)
    for node in c.nodes.values():
        node.sh("tar -C / -cf /var/backup.tar etc/haven")
        node.stop()
    for node in c.nodes.values():
        node.sh("systemctl disable havend; rm -r /etc/haven /var/lib/haven* /var/www; mkdir -p %s; tar -C / -xf /var/backup.tar" % www)
    c["beta"].sh("echo restored >%s/page" % www)
    for node in c.nodes.values():
        node.sh(procedure("backup.md", "Restoring a whole cluster"))
    c.wait_group("web", "alpha", timeout=PATIENCE)
    assert c["alpha"].sh("cat %s/page" % www).stdout == "restored\n"
    assert c.watcher.holders(c.address) == ["alpha"]
