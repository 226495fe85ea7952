"""A PostgreSQL replica fetches the writes that it lacks from a replica that may not be promoted (replication rule K14)."""
import pytest

import databases
from databases_haven import GROUP
from lab import wait_for
from replica_cluster import Database

pytestmark = pytest.mark.memory


def start(request, lab, settings="never-promote = {gamma}"):
    db = Database(request, lab, "postgresql", settings)
    db.wait_set("alpha", "beta", "gamma")
    writer = db.writer()
    writer.wait_commit(timeout=120)
    return db, writer


def assert_beta_takes_over(db, writer, primary="alpha"):
    """beta is off, and lacks the writes that the primary acknowledges now."""
    for _ in range(5):
        writer.wait_commit(timeout=120)
    db.c.power_cut(primary)
    db.c.power_on("beta")
    db.wait_set("beta", "gamma")
    writer.wait_commit(timeout=120)
    databases.check([writer])


def copies_taken(db):
    return db.c["beta"].log().count("haven-data: copied the data from gamma")


@pytest.mark.parametrize("reason", ["never-promote", "standby"])
def test_a_lagging_replica_streams_from_a_node_that_may_not_be_promoted(request, lab, reason):
    db, writer = start(request, lab, "never-promote = {gamma}" if reason == "never-promote" else "")
    if reason == "standby":
        db.c.haven("standby", "gamma")
    db.c.power_cut("beta")
    db.wait_set("alpha", "gamma")
    assert_beta_takes_over(db, writer)
    assert copies_taken(db) == 0
    db.c.power_on("alpha")
    db.wait_set("beta", "alpha", "gamma")


def test_a_replica_takes_a_copy_if_the_source_has_removed_the_wal(request, lab):
    db, writer = start(request, lab)
    db.c.power_cut("beta")
    db.wait_set("alpha", "gamma")
    needed = db.sql("alpha", "select pg_walfile_name(pg_current_wal_lsn())")

    def is_removed():
        db.sql("alpha", "select pg_switch_wal()")
        db.insert("alpha", "a")
        db.sql("alpha", "checkpoint")
        db.sql("gamma", "checkpoint")
        return db.sql("gamma", "select count(*) from pg_ls_waldir() where name = '%s'" % needed) == "0"
    wait_for(is_removed, 120, "gamma has removed the WAL", 0.2)
    assert_beta_takes_over(db, writer)
    assert copies_taken(db) == 1


@pytest.mark.parametrize("restartpoint", [False, True])
def test_a_diverged_former_primary_is_resynchronized_from_the_source(request, lab, restartpoint):
    db, writer = start(request, lab)
    db.c.move_when_fit(GROUP, "beta")
    db.wait_set("beta", "alpha", "gamma")
    if restartpoint:  # Before version 16, pg_rewind also takes the target's timeline from its last checkpoint.
        db.sql("beta", "checkpoint")
    # The WAL senders are suspended, so that only beta has this transaction.
    db.c.machine("beta").run("sh", "-c", "kill -STOP %s" % " ".join(db.sql("beta", "select pid from pg_stat_replication").split()))
    db.sql("beta", "set synchronous_commit = local; insert into customers values ('unacknowledged')")
    db.c.power_cut("beta")
    db.wait_set("alpha", "gamma")
    if restartpoint:
        def has_new_timeline():
            db.sql("alpha", "checkpoint")
            db.sql("gamma", "checkpoint")
            return len({db.sql(name, "select timeline_id from pg_control_checkpoint()") for name in ("alpha", "gamma")}) == 1
        wait_for(has_new_timeline, 120, "gamma has a restartpoint on the new timeline", 0.2)
    assert_beta_takes_over(db, writer)
    db.wait_customers("beta")
    assert not restartpoint or db.sql("beta", "select current_setting('server_version_num')::int < 140000") == "t" or copies_taken(db) == 0
