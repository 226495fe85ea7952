"""Data that PostgreSQL's replication does not protect: UNLOGGED tables, subscriptions, unarchived WAL and restored directories."""
import glob
import os
import signal

import pytest

import data_nodes
from data_nodes import WAIT, groups
from data_postgresql import Group as PairGroup
from data_postgresql import (PostgreSQL, as_postgres, by_hand, configure, lose_log, make_server, needs_postgresql, promote, shows, stop,
                             switch_over)
from databases_hand import POSTGRESQL as PROGRAMS
from lab import wait_for

pytestmark = needs_postgresql


class Group(PairGroup):
    """Keeps a pair of its own for the tests of this file."""


new = pytest.fixture(scope="module")(data_nodes.first_pair(Group, PostgreSQL))
group = pytest.fixture(groups)


def ask_in(node, database, *statements):
    return as_postgres(PROGRAMS + "/psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-p", str(node.port), "-d", database,
                       *[word for statement in statements for word in ("-c", statement)]).split()


def test_unlogged_tables(group):
    """They survive the handover and a clean restart. A crash and a switchover empty them, as the status has announced."""
    g = group("alpha", "beta")
    alpha, beta = g.nodes.values()
    place = os.path.join(g.place, "far")
    as_postgres("mkdir", place)
    make_server(alpha, "create database \"my shop\"")
    by_hand(alpha, "start")
    ask_in(alpha, "my shop", "create tablespace far location '%s'" % place,
           "create unlogged table carts (n serial primary key, t text, p point) tablespace far",
           "create index places on carts using gist (p)",
           "insert into carts (t, p) select repeat(md5(n::text), 1 + n % 2 * 900), point(n, n) from generate_series(1, 1000) n")
    content = ("set enable_seqscan = off", "select count(*), sum(length(t)) from carts where n > 0",
               "select count(*) from carts where p <@ box '(0,0),(2000,2000)'")
    index = "select pg_relation_filenode('places')"
    full, before = ask_in(alpha, "my shop", *content), ask_in(alpha, "my shop", index)
    g.start()
    alpha.until("is found", data="found")
    promote(g, alpha, "chosen")
    assert ask_in(alpha, "my shop", *content) == full
    wait_for(lambda: ask_in(alpha, "my shop", index) != before, WAIT, "the GiST index is rebuilt")
    shows(alpha, "UNLOGGED", '"my shop".public.carts')
    assert any("carts" in event for event in alpha.events)
    g.join(beta)

    for node in beta, alpha:
        stop(node)
    for _ in range(2):  # the server also starts and stops as a standby in between
        alpha.want("follow")
        alpha.until("runs", role="follower")
        stop(alpha)
    promote(g, alpha)
    assert ask_in(alpha, "my shop", *content) == full

    os.kill(alpha.server(), signal.SIGKILL)
    alpha.until("has crashed", left=g.epoch)
    promote(g, alpha)
    assert ask_in(alpha, "my shop", "select count(*) from carts") == ["0"]

    ask_in(alpha, "my shop", "insert into carts default values")
    wait_for(lambda: alpha.seen["complete"] == ["beta"], WAIT, alpha.story)  # the cluster switches over only to such a replica
    switch_over(g, alpha, beta)
    wait_for(lambda: beta.seen["complete"] == ["alpha"], WAIT, beta.story)
    switch_over(g, beta, alpha)
    assert ask_in(alpha, "my shop", "select count(*) from carts") == ["0"], "outdated contents must not return"
    assert not glob.glob(place + "/*/*/*haven-unlogged")


def test_commits_that_would_not_wait_for_the_replica(group):
    """Server-wide settings and a subscription's default are overridden on both nodes. Exceptions are named."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    for node in alpha, beta:
        configure(node, "fsync = false\nsynchronous_commit = local\n")
        node.ask("select pg_reload_conf()")
    for node in alpha, beta:
        shows(node, "fsync is false", "synchronous_commit is local", "overridden")
        wait_for(lambda node=node: ask_in(node, "postgres", "show fsync", "show synchronous_commit") == ["on", "on"], WAIT, node.story)
    alpha.ask("create database shop")
    create = "create subscription %s connection 'host=127.0.0.1 port=1' publication p with (connect = false%s)"
    ask_in(alpha, "shop", create % ('"It\'s"', ""), create % ("bulk", ", synchronous_commit = local"),
           "create role batch", "alter role batch in database shop set synchronous_commit = 'no'")
    wait_for(lambda: any("subscription It's in database shop" in event for event in alpha.events), WAIT, alpha.story)
    assert alpha.ask("select subname, subsynccommit from pg_subscription order by 2") == [("bulk", "local"), ("It's", "on")]
    shows(alpha, "can lose", "local for subscription bulk", "no for role batch in database shop")


class Archive:
    """Both nodes of a new pair archive into one directory, which is unavailable at first. It refuses duplicates."""

    def __init__(self, g):
        self.path = os.path.join(g.place, "archive")
        as_postgres("mkdir", self.path)
        as_postgres("touch", self.path + "/down")
        alpha, beta = g.first("alpha")
        for node in beta, alpha:
            configure(node, "archive_mode = on\n"
                      "archive_command = 'test ! -e {0}/down && test ! -e {0}/%f && cp %p {0}/%f'\n".format(self.path))
            stop(node)
        promote(g, alpha)
        beta.until("replicates", role="follower", data="marked")
        self.waiting = {}
        for _ in range(3):
            alpha.ask("select txid_current()")
            [(name,)] = alpha.ask("select pg_walfile_name(pg_switch_wal())")
            self.waiting[name] = self.read(os.path.join(alpha.data, "pg_wal", name))

    @staticmethod
    def read(path):
        with open(path, "rb") as f:
            return f.read()

    def recovers(self, node):
        os.remove(self.path + "/down")
        wait_for(lambda: set(self.waiting) <= set(os.listdir(self.path)) and "archiv" not in node.seen["text"], WAIT, node.story)
        for name, content in self.waiting.items():
            wait_for(lambda name=name, content=content: self.read(os.path.join(self.path, name)) == content, WAIT, name + " is intact")


def diverge(node):
    [(pid,)] = node.ask("select pid from pg_stat_replication")
    os.kill(pid, signal.SIGSTOP)
    node.ask("create table unconfirmed as select 'only on this node' as t")


@pytest.mark.parametrize("fate", ["replica", "primary again", "crashed session", "rewound", "replaced", "rewound and promoted"])
def test_unarchived_wal_of_a_former_primary(group, fate):
    g = group("alpha", "beta")
    archive = Archive(g)
    alpha, beta = g.nodes.values()
    wait_for(lambda: alpha.seen["complete"] == ["beta"], WAIT, alpha.story)
    shows(beta, "replicating from alpha")
    if fate == "replica":
        shows(alpha, "archiving fails")
        switch_over(g, alpha, beta)
        for setting in ("wal_keep_size = 0", "max_wal_size = '32MB'"):
            alpha.ask("alter system set " + setting)
        alpha.ask("select pg_reload_conf()")
        for _ in range(4):  # restartpoints remove or recycle the old segments
            beta.ask("select txid_current(), pg_switch_wal()")
            beta.ask("checkpoint")
            alpha.ask("checkpoint")
    elif fate == "primary again":
        switch_over(g, alpha, beta)
        switch_over(g, beta, alpha)
        archive.recovers(alpha)
        return
    elif fate == "crashed session":
        [(pid,)] = alpha.ask("select pid from pg_stat_activity where backend_type = 'walwriter'")
        os.kill(pid, signal.SIGKILL)
        alpha.until("has crashed", left=g.epoch)
        promote(g, beta)
        g.join(alpha)
    else:
        diverge(alpha)
        alpha.kill()
        os.remove(os.path.join(alpha.data, "pg_wal/archive_status", min(archive.waiting) + ".ready"))  # PostgreSQL does not sync it
        promote(g, beta)
        if fate != "replaced":
            shows(beta, "former primary alpha", "archive")
        else:
            as_postgres("touch", alpha.data + "/haven.unique")
        alpha.start()
        g.join(alpha)
        assert any(("is kept as" if fate == "replaced" else "pg_rewind rolled back") in event for event in alpha.events), alpha.events
    shows(alpha, "not archived yet", "archive_command failed")
    wait_for(lambda: "former primary" not in beta.seen["text"], WAIT, beta.story)
    if fate == "rewound and promoted":
        # A file that was archived just before a crash is refused as a duplicate. It must not block the server's archiver.
        duplicate = min(archive.waiting)
        as_postgres("touch", os.path.join(archive.path, duplicate))
        switch_over(g, beta, alpha)
        os.remove(archive.path + "/down")
        [(_, newest)] = alpha.ask("select txid_current(), pg_walfile_name(pg_switch_wal())")
        wait_for(lambda: {newest, *archive.waiting} <= set(os.listdir(archive.path)), WAIT, alpha.story)
        shows(alpha, "not archived yet: 1 (kept in", duplicate)
        return
    archive.recovers(alpha)


def test_a_rewind_saves_what_it_removes(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    configure(alpha, "# only on this node\n")
    diverge(alpha)
    alpha.kill()
    promote(g, beta)
    alpha.start()
    g.join(alpha)
    [saved] = glob.glob(alpha.data + ".haven-saved/*")
    assert any(saved in event for event in alpha.events), alpha.events
    assert b"only on this node" in Archive.read(saved + "/postgresql.conf")
    assert any(b"only on this node" in Archive.read(path) for path in glob.glob(saved + "/0*"))
    assert not os.path.exists(alpha.data + ".haven-old")


def has_table(directory, path):
    return os.path.exists(os.path.join(directory, path))


def test_data_that_exists_on_one_node_only_is_kept(group):
    """Each directory is kept, and none is removed to make way for the next."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    kept = []

    def write(node, name):
        node.ask("create table %s as select 1" % name)
        kept.append(node.ask("select pg_relation_filepath(%s)", name)[0][0])
        node.ask("checkpoint")

    def returns():
        beta.start()
        g.join(beta)
        assert has_table(beta.data + ".haven-old", kept[-1]), beta.story()
        assert "is kept as %s.haven-old" % beta.data in " ".join(beta.events)
        beta.events.clear()

    # restored from a backup and promoted, while the primary's WAL of that time is gone
    g.leave(beta)
    stop(beta)
    beta.close()
    by_hand(beta, "start")
    by_hand(beta, "promote")
    write(beta, "restored")
    by_hand(beta, "stop")
    lose_log(alpha)
    returns()

    # written without haven on the primary's own timeline, where the history files reveal nothing
    g.leave(beta)
    stop(beta)
    beta.close()
    os.remove(beta.data + "/standby.signal")
    by_hand(beta, "start")
    write(beta, "by_hand")
    by_hand(beta, "stop")
    returns()

    # acknowledged by a primary without a replica, whose loss an operator has accepted
    switch_over(g, alpha, beta)
    g.leave(alpha)
    stop(alpha)
    alpha.close()
    beta.until("acknowledges commits alone", waits=[])
    write(beta, "acknowledged")
    beta.kill()
    alpha.start()
    promote(g, alpha, "chosen")
    returns()
    for number, path in enumerate(kept[:2], 1):
        assert has_table("%s.haven-old.%d" % (beta.data, number), path)


def test_wal_that_is_missing_during_a_promotion_causes_no_new_copy(group):
    """A server with archiving renames its last segment to *.partial before it leaves recovery. The test prolongs that moment."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    [(name,)] = alpha.ask("select pg_walfile_name(pg_current_wal_lsn())")
    stop(beta)
    stop(alpha)
    alpha.want("follow")
    alpha.until("is a standby", role="follower", data="marked")
    segment = os.path.join(alpha.data, "pg_wal", name)
    os.rename(segment, segment + ".partial")
    beta.want("follow", owner="alpha")
    wait_for(lambda: "waiting for the new primary" in beta.seen["text"] or "copy" in beta.seen["text"], WAIT, beta.story, pause=0.005)
    assert "waiting for the new primary" in beta.seen["text"]
    os.rename(segment + ".partial", segment)
    promote(g, alpha)
    alpha.until("has a synchronous replica", complete=["beta"])
    beta.until("can be promoted", role="follower", data="marked")
    assert not beta.events


def test_two_promotions_choose_the_same_timeline(group):
    """beta is promoted and fails before alpha hears of it. Its WAL then has the same names as alpha's, but other contents."""
    g = group("alpha", "beta")
    archive = Archive(g)
    alpha, beta = g.nodes.values()
    wait_for(lambda: alpha.seen["complete"] == ["beta"], WAIT, alpha.story)
    stop(alpha)
    alpha.close()
    promote(g, beta)
    beta.ask("create table unconfirmed as select 1")
    for _ in range(8):  # further than alpha gets
        [(_, last)] = beta.ask("select txid_current(), pg_walfile_name(pg_switch_wal())")
    beta.ask("checkpoint")
    beta.kill()
    alpha.start()
    g.decide(["alpha", "beta"])
    promote(g, alpha)
    alpha.ask("create table confirmed as select generate_series(1, 100000)")
    archive.recovers(alpha)
    beta.start()
    g.join(beta)
    wait_for(lambda: beta.ask("select relname from pg_class where relname like '%confirmed'") == [("confirmed",)], WAIT, beta.story)
    places = [beta.data + ".haven-unarchived", beta.data + "/pg_wal/pgsql_tmp.haven-unarchived", archive.path]
    assert not any(os.path.exists(os.path.join(place, last)) for place in places), "alpha will need this name for its own WAL"
    assert os.path.exists(os.path.join(beta.data + ".haven-old", "pg_wal", last))


def test_a_rewound_replica_whose_checkpoint_is_lost_takes_a_new_copy(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    [(pid,)] = alpha.ask("select pid from pg_stat_replication")
    os.kill(pid, signal.SIGSTOP)
    alpha.ask("create table unacknowledged as select 1 as n")
    alpha.kill()
    g.give(beta)
    beta.until("leads", role="leader", epoch=g.epoch)
    # In the primary's history, this position has a record that is not a checkpoint.
    beta.ask("select pg_switch_wal()")
    [(position, segment)] = beta.ask("select p::text, pg_walfile_name(p) from pg_current_wal_insert_lsn() p")
    beta.ask("create table later as select 1 as n")
    alpha.start()
    g.tell()
    wait_for(lambda: any("rolled back" in event for event in alpha.events), WAIT, alpha.story)
    wait_for(lambda: "replicating from beta" in alpha.seen.get("text", ""), WAIT, alpha.story)
    with open(os.path.join(alpha.data, "backup_label"), "w") as f:
        f.write("START WAL LOCATION: %s (file %s)\nCHECKPOINT LOCATION: %s\n" % (position, segment, position))
    os.kill(alpha.server(), signal.SIGQUIT)
    wait_for(lambda: any("previous data directory is kept" in event for event in alpha.events), WAIT, alpha.story)
    assert any("cannot start after pg_rewind" in event for event in alpha.events), alpha.events
    g.join(alpha)
    assert alpha.ask("select n from later") == [(1,)]
