"""New copies of a PostgreSQL server whose data is spread over several disks, and the administrator's replication slots."""
import glob
import os
import shutil

import pytest

import data_nodes
from data_nodes import WAIT, groups
from data_postgresql import Group as PairGroup
from data_postgresql import PostgreSQL, as_postgres, configure, lose_log, needs_postgresql, promote, shows, stop, switch_over
from databases_hand import POSTGRESQL as PROGRAMS
from lab import wait_for
from lab.tools import run

pytestmark = needs_postgresql


class Group(PairGroup):
    """Keeps a pair of its own for the tests of this file."""


new = pytest.fixture(scope="module")(data_nodes.first_pair(Group, PostgreSQL))
group = pytest.fixture(groups)


class Disks:
    """beta's data directory is a link to one disk, its WAL is in a subdirectory of another, and its tablespace is a mount point."""

    def __init__(self, g):
        self.g, self.mounted = g, []
        # Each node gets a mount namespace when it starts, so the disks are mounted first.
        self.data, self.wal, self.fast = self.mount("data") + "/main", self.mount("wal") + "/pg_wal", self.mount("fast")
        self.alpha, self.beta = g.first("alpha")
        g.leave(self.beta)
        stop(self.beta)
        as_postgres("mv", self.beta.data + "/pg_wal", self.wal)
        as_postgres("ln", "-s", self.wal, self.beta.data + "/pg_wal")
        as_postgres("mv", self.beta.data, self.data)
        as_postgres("ln", "-s", self.data, self.beta.data)
        as_postgres("mkdir", g.place + "/fast=alpha")
        self.alpha.ask("create tablespace fast location '%s/fast=alpha'" % g.place)
        self.alpha.ask("create table f tablespace fast as select 1 n")
        [(oid,)] = self.alpha.ask("select oid from pg_tablespace where spcname = 'fast'")
        self.link = "%s/pg_tblspc/%d" % (self.data, oid)
        as_postgres("ln", "-s", self.fast, self.link)
        [self.version] = os.listdir(g.place + "/fast=alpha")
        as_postgres("mkdir", os.path.join(self.fast, self.version))

    def mount(self, name):
        path = os.path.join(self.g.place, name)
        os.mkdir(path)
        run("mount", "-t", "tmpfs", "-o", "size=400m,mode=0700", "lab", path)
        self.mounted.append(path)
        shutil.chown(path, "postgres", "postgres")
        return path

    def variants(self):
        return sorted(path for disk in self.mounted for path in glob.glob(disk + "/*.haven-*"))

    def rejoin(self):
        self.g.join(self.beta)
        assert self.beta.ask("select n from f") == [(1,)]
        assert os.readlink(self.beta.data) == self.data
        return os.readlink(self.data + "/pg_wal"), os.readlink(self.link)

    def leave(self):
        self.g.leave(self.beta)
        stop(self.beta)


@pytest.fixture
def disks(group):
    made = Disks(group("alpha", "beta"))
    yield made
    made.beta.data = made.data  # its processes are found by their working directory
    made.beta.kill()
    for path in made.mounted:
        run("umount", "-l", path)


def test_a_new_copy_keeps_the_layout(disks):
    alpha, beta, fast = disks.alpha, disks.beta, disks.fast
    lose_log(alpha)
    as_postgres("touch", disks.wal + "/notes", fast + "/notes", os.path.join(fast, disks.version, "replaced"))
    as_postgres("ln", "-s", "/etc/hostname", disks.data + "/server.crt")

    # A failed copy leaves nothing behind.
    run("install", "-m", "600", "/dev/null", alpha.data + "/unreadable")
    disks.g.tell()
    wait_for(lambda: beta.seen["role"] == "failed" and "unreadable" in beta.seen["text"] and not disks.variants(), WAIT, beta.story, 0.005)
    os.remove(alpha.data + "/unreadable")

    # The replaced files are deleted on all disks, but the administrator's are not.
    assert disks.rejoin() == (disks.wal, fast)
    wait_for(lambda: not disks.variants(), WAIT, disks.variants)
    assert sorted(os.listdir(fast)) == [disks.version, "notes"] and os.path.exists(disks.wal + "/notes")
    assert "replaced" not in os.listdir(os.path.join(fast, disks.version))
    assert os.readlink(disks.data + "/server.crt") == "/etc/hostname"

    # A directory that was used without haven is kept with all its parts, out of the reach of pg_rewind.
    disks.leave()
    os.remove(disks.data + "/standby.signal")
    as_postgres("touch", os.path.join(fast, disks.version, "unique"))
    assert disks.rejoin() == (disks.wal, fast + "/contents.haven-1")
    old = disks.data + ".haven-old"
    assert disks.variants() == [old, fast + "/contents.haven-1", fast + "/contents.haven-old", disks.wal + ".haven-old"]
    assert glob.glob(old + "/pg_tblspc/*/PG_*/unique") and glob.glob(old + "/pg_wal/0000*")

    # The tablespace returns once the kept files are removed. A move of the WAL that a crash has interrupted is completed.
    disks.leave()
    for path in (old, fast + "/contents.haven-old", disks.wal + ".haven-old"):
        shutil.rmtree(path)
    as_postgres("mkdir", disks.wal + ".haven-old")
    as_postgres("ln", "-s", disks.wal + ".haven-old", disks.data + "/haven.moving.pg_wal")
    as_postgres("mv", *glob.glob(disks.wal + "/0000*"), disks.wal + ".haven-old")
    beta.events.clear()
    assert disks.rejoin() == (disks.wal, fast)
    assert not disks.variants() and not any("copied" in event for event in beta.events)

    # The data directory is moved away. The WAL stays on its disk, and the files that it links to are not touched.
    disks.leave()
    segments = sorted(os.listdir(disks.wal))
    os.rename(disks.data, disks.data + ".bak")
    assert disks.rejoin() == (disks.wal + ".haven-1", disks.g.place + "/fast=alpha.haven-1")
    assert sorted(os.listdir(disks.wal)) == segments and os.listdir(os.path.join(fast, disks.version))


def test_a_copy_that_cannot_succeed_is_refused(disks):
    alpha, beta = disks.alpha, disks.beta
    alpha.ask("create table ballast tablespace fast as select generate_series(1, 100000)")
    lose_log(alpha)
    run("mount", "-o", "remount,size=1m", disks.fast)
    disks.g.tell()
    shows(beta, "not enough disk space", disks.fast)
    os.chown(disks.fast, 0, 0)
    disks.g.tell()
    shows(beta, "cannot copy tablespace fast", "Permission denied")
    assert not disks.variants()


def slots(node):
    return dict(node.ask("select slot_name, restart_lsn::text from pg_replication_slots where slot_name not like 'haven%'"))


def warns(node, kind, *words):
    wait_for(lambda: all(word in node.seen.get("warnings", {}).get(kind, "") for word in words), WAIT, node.story)


def test_slots_of_the_administrator(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    for node in (beta, alpha):
        configure(node, "wal_level = logical\n")
        stop(node)
    promote(g, alpha)
    g.join(beta)
    alpha.ask("select pg_create_physical_replication_slot(n, true) from unnest(array['barman', 'dropped']) n")
    alpha.ask("select pg_create_logical_replication_slot('changes', 'pgoutput')")
    beta.ask("select pg_create_physical_replication_slot('local', true)")
    own = slots(beta)["local"]
    warns(beta, "missing_slots", "changes (logical)")
    wait_for(lambda: set(slots(beta)) == {"barman", "dropped", "local"}, WAIT, beta.story)

    # The copies follow the primary's slots.
    alpha.ask("create table t ()")
    alpha.ask("select pg_replication_slot_advance('barman', pg_current_wal_flush_lsn()), pg_drop_replication_slot('dropped')")
    expected = {"barman": slots(alpha)["barman"], "local": own}
    wait_for(lambda: slots(beta) == expected, WAIT, lambda: "%s\n%s" % (slots(beta), beta.story()), 0.2)
    assert not alpha.seen.get("warnings") and "barman" not in beta.seen["text"]

    # They also advance during maintenance.
    beta.want("follow", owner="alpha", alone=True)
    wait_for(lambda: beta.seen["order"] == beta.order, WAIT, beta.story)
    alpha.ask("drop table t")
    alpha.ask("select pg_replication_slot_advance('barman', pg_current_wal_flush_lsn())")
    expected["barman"] = slots(alpha)["barman"]
    wait_for(lambda: slots(beta) == expected, WAIT, beta.story, 0.2)
    g.tell()

    # The consumer continues on the new primary. The logical slot is reported, and not dropped.
    switch_over(g, alpha, beta)
    warns(alpha, "stale_slots", "changes (left on this former primary)")
    assert "barman" not in alpha.seen["text"] and slots(beta) == expected
    beta.ask("select pg_switch_wal()")
    as_postgres("mkdir", g.place + "/received")
    [(end,)] = beta.ask("select pg_current_wal_flush_lsn()::text")
    beta.ask("create table u ()")
    as_postgres(PROGRAMS + "/pg_receivewal", "-d", "host=%s/sockets port=%d" % (g.place, beta.port), "-D", g.place + "/received",
                "--slot=barman", "--synchronous", "--no-loop", "--endpos=" + end)
    assert slots(beta)["barman"] != expected["barman"]
    wait_for(lambda: slots(alpha)["barman"] == slots(beta)["barman"], WAIT, alpha.story, 0.2)
    alpha.ask("select pg_drop_replication_slot('changes')")
    wait_for(lambda: not alpha.seen.get("warnings"), WAIT, alpha.story)

    # Slots without a consumer retain more and more WAL.
    beta.ask("alter system set max_wal_size = '32MB'")
    beta.ask("alter system set wal_keep_size = 0")
    beta.ask("select pg_reload_conf()")
    for _ in range(4):
        beta.ask("select txid_current(), pg_switch_wal()")
    warns(beta, "stale_slots", "barman (inactive", "local (inactive")
