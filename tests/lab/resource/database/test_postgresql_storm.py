"""Random faults on a tuned PostgreSQL pair whose disks lose unsynced data in a power cut.

HAVEN_STORM_FAULTS sets the number of faults, and HAVEN_STORM_NODES the number of nodes (2 or 3)."""
import os
import re
import shutil

import pytest

import databases_haven
from databases_hand import POSTGRESQL as PROGRAMS
from databases_haven import ENGINES, GROUP, DatabaseStorm
from lab import wait_for
from lab.haven import NAMES, Cluster, group_text, haven_program
from lab.seed import choose_seed
from lab.storm import Storm
from lab.tools import run
from lab.witness import Witness

pytestmark = [pytest.mark.memory,
              pytest.mark.skipif(bool(databases_haven.missing("postgresql")), reason="PostgreSQL is not installed")]

HOME = "/var/lib/postgresql"
SEGMENT = 16 << 20
# The first two would lose acknowledged commits if haven left them in effect.
SETTINGS = {"synchronous_commit": "off", "fsync": "off", "wal_level": "logical", "wal_compression": "on", "max_connections": 150,
            "max_prepared_transactions": 5, "checkpoint_timeout": "30s", "commit_delay": 100, "commit_siblings": 1,
            "hot_standby_feedback": "on", "archive_mode": "on", "archive_timeout": "20s", "logging_collector": "off"}
# Each row also updates another table, so that a rewind has pages to restore.
SCHEMA = """
    create table if not exists haven_rows (number bigint);
    create index on haven_rows (number);
    create table totals (bucket int primary key, total numeric);
    create function add_up() returns trigger language plpgsql as 'begin
        insert into totals values (new.number % 5003, new.number) on conflict (bucket) do update set total = totals.total + new.number;
        return new; end';
    create trigger add_up after insert on haven_rows for each row execute function add_up();
    create unlogged table scratch as select 1 as n"""
CHECKSUM = """set enable_seqscan = off;
    select md5(string_agg(number::text, ',' order by number)), sum(number) from haven_rows;
    select md5(string_agg(totals::text, ',' order by bucket)), sum(total) from totals"""


class PostgreSQLStorm(DatabaseStorm):
    def __init__(self, lab, seed, nodes):
        self.archive = os.path.join(lab.directory, "archive")
        super().__init__(lab, "postgresql", seed, nodes, bound=120, say=lambda text: print(text, flush=True))

    def make_cluster(self, nodes):
        kind, names = ENGINES["postgresql"], NAMES[:nodes]
        os.mkdir(self.archive)
        shutil.chown(self.archive, "postgres")
        command = "test ! -e {0}/down && md5sum <%p >{0}/%f.part && mv {0}/%f.part {0}/%f".format(self.archive)
        for name in names:
            machine = databases_haven.make_server(self.lab, "postgresql", name)
            machine.add_disk(HOME, mib=3000)
            machine.run("chown", "postgres:", HOME)
            kind.install(machine, {**SETTINGS, "archive_command": command})
        kind.use(self.lab.machines[names[0]])
        for name in names:
            self.lab.machines[name].run("sync", "-f", HOME)
        witness = Witness(self.lab) if nodes == 2 else None
        c = Cluster(self.lab, names, arbiter=witness.arbiter() if witness else "none", service=None,
                    groups=[group_text(GROUP, names, self.lab.floating(), failback="manual", first=kind.resource)])
        c.reconfigure(c.text.replace("cluster lab {", "cluster lab {\n    accept = {data-tables-unprotected}"))
        if witness:
            run(haven_program(), "keygen", c.key_path)
            witness.serve("lab", c.key_path)
            witness.start()
        return c

    def sql(self, name, text):
        machine = self.cluster.machine(name)
        return machine.run(PROGRAMS + "/psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-h", machine.address["front"], "-U", "postgres",
                           input=text).stdout.strip()

    def start(self):
        self.cluster.start(timeout=120)
        self.sql(self.cluster.owner(GROUP), SCHEMA)
        self.writer = databases_haven.Writers(self, self.lab.add_client())
        self.writer.main.wait_commit(timeout=60)

    def replica_power_cut(self, node):
        owner = self.cluster.owner(GROUP)
        return self.power_cut(self.cluster[self.random.choice([n for n in self.cluster.nodes if n != owner])])

    def all_power_cut(self, node):
        """The first node has started its server when the next one boots."""
        order = self.random.sample(list(self.cluster.nodes), len(self.cluster.nodes))
        with self.lab.replication_held_in_turn(*self.cluster.machines()):
            self.cluster.power_cut_all()

        def boot():
            for name in order:
                self.cluster.power_on(name)
                wait_for(lambda name=name: self.cluster.machine(name).pids("haven-data"), 60, "%s has booted" % name)
        return boot

    def archive_toggled(self, node):
        """The archive fails, or works again, during the faults that follow."""
        down = os.path.join(self.archive, "down")
        if os.path.exists(down):
            os.remove(down)
        else:
            run("touch", down)

    SINGLE = [kind for kind in DatabaseStorm.SINGLE if kind is not DatabaseStorm.disk_full]
    KINDS = SINGLE + 3 * [Storm.power_cut, all_power_cut, DatabaseStorm.moved] + 2 * [replica_power_cut, archive_toggled] + [
        Storm.partition, Storm.nodes_apart, Storm.one_way, Storm.core_killed, Storm.left, DatabaseStorm.data_killed,
        DatabaseStorm.follower_killed, DatabaseStorm.two_at_once]

    def check_checksums(self):
        """The writers have stopped."""
        def sums():
            return {name: self.sql(name, CHECKSUM) for name in self.cluster.nodes}
        wait_for(lambda: len(set(sums().values())) == 1, self.bound, lambda: "all nodes have the same rows: %s" % sums(), 0.5)
        rows, totals = (line.split("|")[1] for line in sums()["alpha"].splitlines())
        assert rows == totals

    def check_archive(self):
        """A recovery from the first segment to the present must find every segment of the primary's history."""
        run("rm", "-f", os.path.join(self.archive, "down"))
        owner = self.cluster.owner(GROUP)
        last = self.sql(owner, "create table the_end (); select pg_walfile_name(pg_switch_wal())")
        history = self.sql(owner, "select pg_read_file('pg_wal/%s.history')" % last[:8])
        ends = [(int(line.split()[0]), sum(int(part, 16) << shift for part, shift in zip(line.split()[1].split("/"), (32, 0))) // SEGMENT)
                for line in history.splitlines() if line.strip()]
        ends.append((int(last[:8], 16), int(last[8:16], 16) * 256 + int(last[16:], 16) + 1))
        needed, begin = set(), 1
        for timeline, end in ends:
            needed |= {"%08X%08X%08X" % (timeline, n // 256, n % 256) for n in range(begin, end)}
            needed |= {"%08X.history" % timeline} if timeline > 1 else set()
            begin = end

        def gaps():
            return sorted(needed - set(os.listdir(self.archive)))
        wait_for(lambda: not gaps(), self.bound, lambda: "the archive has no gap: %s" % gaps(), 0.5)
        return len(needed)


def test_no_acknowledged_row_and_no_wal_segment_is_lost(request, lab):
    storm = PostgreSQLStorm(lab, choose_seed(), int(os.environ.get("HAVEN_STORM_NODES", "2")))
    request.node.haven_clusters = [storm.cluster]
    try:
        storm.start()
        storm.run(int(os.environ.get("HAVEN_STORM_FAULTS", "8")))
        storm.check_copies()
        storm.check_checksums()
        print("%d acknowledged rows, %d files in the archive" % (storm.rows(), storm.check_archive()))
    except (AssertionError, TimeoutError):
        print(storm.story())
        raise
    for name in storm.cluster.nodes:
        print(name, *re.findall(r"haven-data: (copied the data.*|pg_rewind failed.*)", storm.cluster[name].log()), sep="\n    ")
    storm.cluster.check_end()
