"""A replica connects to the primary only if its WAL is a prefix of the primary's, and nothing else keeps it from connecting."""
import os
import pathlib
import shutil
import subprocess

import pytest

import data_nodes
import data_postgresql
from data_nodes import WAIT, Writer, groups
from data_postgresql import as_postgres, by_hand, configure, promote, stop
from lab import wait_for

pytestmark = data_postgresql.needs_postgresql

TABLES = "select relname from pg_class where relname in ('later', 'restored')"
TIMELINE = "select left(pg_walfile_name(pg_current_wal_lsn()), 8)"


class Group(data_postgresql.Group):
    """Keeps a pair of its own for the tests of this file."""


new = pytest.fixture(scope="module")(data_nodes.first_pair(Group, data_postgresql.PostgreSQL))
group = pytest.fixture(groups)


def wait_table(node, name):
    import psycopg2

    def has_only_that_table():
        try:
            return node.ask(TABLES) == [(name,)]
        except psycopg2.OperationalError:  # it is being restarted
            return False
    wait_for(has_only_that_table, 2 * WAIT, node.story, 0.1)


@pytest.mark.parametrize("replica", ["offline", "running", "delayed"])
def test_a_restored_primary_reuses_the_timeline_of_the_replica(group, replica):
    """Both promotions happen at the same position, so even the history files are equal."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    stop(alpha)
    subprocess.run(["cp", "-a", alpha.data, alpha.data + ".backup"], check=True)
    promote(g, alpha)
    timeline = alpha.ask(TIMELINE)
    alpha.ask("create table later as select generate_series(1, 1000)")
    wait_table(beta, "later")
    [(segment,)] = alpha.ask("select pg_walfile_name(pg_current_wal_lsn())")
    if replica == "running":
        beta.want("follow")
        wait_for(lambda: not beta.ask("select pid from pg_stat_wal_receiver"), WAIT, beta.story)
    else:
        beta.kill()
    wal = pathlib.Path(beta.data, "pg_wal", segment).read_bytes()

    stop(alpha)
    alpha.close()
    shutil.rmtree(alpha.data)
    os.rename(alpha.data + ".backup", alpha.data)
    alpha.start()
    promote(g, alpha, "chosen")
    assert alpha.ask(TIMELINE) == timeline
    alpha.ask("create table restored as select generate_series(1, 100000)")  # beyond the replica's position

    if replica != "running":
        beta.start()
    if replica == "delayed":
        beta.want("follow", owner="alpha", asynchronous=["beta"], delay=2)
    else:
        g.join(beta)
        assert os.path.exists(beta.data + ".haven-old"), "the replica was counted with its previous data"
    wait_table(beta, "restored")
    assert pathlib.Path(beta.data + ".haven-old", "pg_wal", segment).read_bytes() == wal, "the kept data has none of the primary's WAL"


def test_a_synchronous_replica_stays_connected_when_haven_restarts(group):
    g = group("alpha", "beta")
    _, beta = g.first("alpha")
    wait_for(lambda: "replicating from" in beta.seen["text"], WAIT, beta.story, 0.1)
    receiver = beta.ask("select pid from pg_stat_wal_receiver")
    beta.close()
    beta.start()
    beta.want("follow", owner="alpha", mark=False)  # a new core does not know the state of the data yet
    wait_for(lambda: "replicating from" in beta.seen.get("text", ""), WAIT, beta.story, 0.1)
    assert receiver and beta.ask("select pid from pg_stat_wal_receiver") == receiver


def restart_replica(g, beta, meanwhile):
    """It must then confirm writes again, with the data that it had."""
    writer = Writer(g)
    writer.more()
    stop(beta)
    meanwhile()
    events = len(beta.events)
    g.tell()
    wait_for(lambda: "replicating from" in beta.seen["text"], 2 * WAIT, beta.story, 0.1)
    writer.more()
    writer.check()
    assert not any("copied" in event or "rewind" in event for event in beta.events[events:])


def test_a_slow_restore_command_does_not_prevent_the_comparison(group):
    g = group("alpha", "beta")
    _, beta = g.first("alpha")
    restart_replica(g, beta, lambda: configure(beta, "restore_command = 'sleep 1.1; false'\n"))
    assert beta.ask("show restore_command") == [("sleep 1.1; false",)]


def test_a_replica_that_lacks_wal_gets_it_before_the_comparison(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    alpha.ask("select txid_current(), pg_switch_wal()")
    alpha.ask("checkpoint")
    alpha.ask("create table later (n int)")
    wait_table(beta, "later")
    [(segment,)] = alpha.ask("select pg_walfile_name(pg_current_wal_lsn())")
    restart_replica(g, beta, lambda: os.unlink(os.path.join(beta.data, "pg_wal", segment)))


@pytest.mark.parametrize("left", ["running", "stopped", "as a standby"])
def test_a_replica_that_was_promoted_by_hand_does_not_take_over(group, left):
    """The primary has failed in the meantime, so the replica is still recorded as synchronous."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    alpha.connect().cursor().execute("create table orders as select 1 as id")
    alpha.kill()
    beta.close()
    by_hand(beta, "promote")
    beta.ask("delete from orders")
    if left != "running":
        by_hand(beta, "stop")
    if left == "as a standby":
        as_postgres("touch", beta.data + "/standby.signal")
    beta.start()
    g.give(beta)
    wait_for(lambda: g.epoch in (beta.seen.get("left"), beta.seen.get("epoch")), WAIT, beta.story)
    assert (beta.seen["left"], beta.seen["data"]) == (g.epoch, "stale")
    g.decide(["alpha", "beta"])
    alpha.start()
    promote(g, alpha)
    g.join(beta)
    assert beta.ask("select id from orders") == [(1,)]
    assert os.path.isdir(beta.data + ".haven-old")


def test_a_replica_that_was_started_by_hand_as_a_standby_takes_over(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    alpha.kill()
    stop(beta)
    beta.close()
    by_hand(beta, "start")
    by_hand(beta, "stop")
    beta.start()
    promote(g, beta)
