"""The decisions of haven-core and haven-data about a replicated database, on the simulated clock."""
import re
import signal

import pytest

from lab import now, sleep, wait_for
from lab.fake_database import GROUP, FakeDatabase
from lab.health import wait_healthy, wait_problem

pytestmark = pytest.mark.simulated


def fail_over(db, writer):
    with db.replication_held("beta"):
        cut = db.c.power_cut("alpha")
    return writer.wait_commit("beta").at - cut


@pytest.mark.parametrize("nodes", [2, 3])
def test_failover_loses_no_commit(lab, cluster, nodes):
    db = FakeDatabase(lab, cluster, nodes)
    writer = db.start_writer()
    with db.replication_held("beta"):
        cut = db.c.power_cut("alpha")
    commit = writer.wait_commit()
    assert commit.node != "alpha" and commit.at - cut <= 1
    assert not db.lost(writer)

    db.c.power_on("alpha")
    wait_healthy(db.c)
    assert db.numbers("alpha") == db.numbers(commit.node)
    db.c.haven("move", GROUP, "alpha")
    writer.wait_commit("alpha")
    assert not db.lost(writer)


def test_lost_commits_are_noticed(lab, cluster):
    db = FakeDatabase(lab, cluster)
    writer = db.start_writer()
    db.set_flag("alpha", "careless")
    fail_over(db, writer)
    assert len(db.lost(writer)) == 5


def test_switchover_loses_no_commit_and_copies_nothing(lab, cluster):
    db = FakeDatabase(lab, cluster)
    writer, began = db.start_writer(), now()
    for node in ("beta", "alpha"):
        db.c.haven("move", GROUP, node)
        writer.wait_commit(node)
        wait_healthy(db.c)
    assert writer.outage(began) <= 0.1 and not db.lost(writer)
    assert [db.c[node].log().count("copying the data") > 0 for node in db.c.nodes] == [False, True]


def test_switchover_that_waits_for_the_replica_is_no_outage(lab, cluster):
    db = FakeDatabase(lab, cluster)
    writer, began = db.start_writer(), now()
    db.set_flag("beta", "paused")
    sleep(0.5)
    db.c.haven("standby", "alpha")
    sleep(40)
    assert db.c["beta"].status()["health"] != "critical" and writer.outage(began) <= 0.1
    assert db.c.group_status(GROUP)["text"] == "still running on alpha, until beta is ready to take over"
    assert "beta waits until the replica has caught up, for at most 20 s" in db.c["alpha"].haven("status").stdout
    assert [e["code"] for e in db.c["beta"].events() if e["kind"] == "group-waits"] == ["waiting"]
    db.set_flag("beta", "paused", False)
    writer.wait_commit("beta")
    assert not db.lost(writer)


def test_hung_primary_is_replaced_after_its_timeout(lab, cluster):
    db = FakeDatabase(lab, cluster)
    writer = db.start_writer()
    began = db.c.machine("alpha").kill(db.pids("alpha"), signal.SIGSTOP)
    took = writer.wait_commit("beta").at - began
    assert 20 <= took <= 23 and not db.lost(writer)


def test_refused_move_leads_to_its_reason_on_every_node(lab, cluster):
    db = FakeDatabase(lab, cluster)
    writer = db.start_writer()
    db.c.machine("alpha").kill(db.pids("alpha"))
    writer.wait_commit("beta")
    for node in db.c.nodes:
        wait_for(lambda node=node: re.search(r"alpha: (eligible|.* has just exited)", db.c[node].haven("explain", GROUP).stdout), 10,
                 "nothing else keeps the group from alpha")
        said = db.c[node].haven("move", GROUP, "alpha", check=False).stderr
        elsewhere = re.search(r"' on (\w+)", said)
        assert "has just exited" in db.c[elsewhere[1] if elsewhere else node].haven("explain", GROUP).stdout, said


def test_strict_primary_commits_nothing_without_a_replica(lab, cluster):
    db = FakeDatabase(lab, cluster, settings="synchronous-strict = yes")
    writer = db.start_writer()
    cut = db.c.power_cut("beta")
    wait_problem(db.c, "writes-suspended")
    assert writer.commits[-1].at <= cut
    db.c.power_on("beta")
    writer.wait_commit("alpha")
