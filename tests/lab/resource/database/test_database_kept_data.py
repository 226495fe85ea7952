"""After `haven database adopt` or --accept-loss, the other nodes keep a complete copy of their data (replication rule K12)."""
import re
import signal

import pytest

import database_pair
import databases
from database_pair import Pair
from databases_haven import ENGINES, GROUP
from databases_hand import POSTGRESQL
from lab import wait_for
from lab.health import wait_cleared, wait_problem

pytestmark = pytest.mark.memory
engine = database_pair.engine
WAIT = 120


class Site(Pair):
    """The table `customers` has 5,000 rows; with PostgreSQL it is in a tablespace."""

    def __init__(self, request, lab, engine, **named):
        super().__init__(request, lab, engine, **named)
        self.disk = ENGINES[engine].places["lib"]
        self.backup, self.space = self.disk + "/backup", self.disk + "/space"
        if self.postgresql:
            for node in self.c.nodes:
                self.sh(node, "install -d -o postgres -m 700 " + self.space)
            self.sql("alpha", "create tablespace space location '%s'" % self.space)
            self.sql("alpha", "drop table customers; create table customers tablespace space as select generate_series(1, 5000) n")
            self.file = self.sql("alpha", "select pg_relation_filepath('customers')")
        else:
            self.sql("alpha", "create table customers as select seq n from seq_1_to_5000")
            self.file = "haven_rows/customers.ibd"

    def wait_synchronous(self, count=2):
        def is_synchronous(status):
            group = status["groups"][0]
            return group["state"] == "started" and sum(c["counts"] and c["role"] in ("leads", "follows") for c in group["copies"]) >= count
        self.c.wait_status(is_synchronous, "%d nodes are synchronous" % count, timeout=WAIT)

    def move(self, node):
        self.c.move_when_fit(GROUP, node)
        self.wait_synchronous()

    def stop(self):
        self.c.haven("stop", GROUP)
        program = ENGINES[self.engine].program
        wait_for(lambda: not any(n.machine.pids(program) for n in self.c.running()), WAIT, "the servers have stopped", 0.2)

    def back_up(self, node):
        """In PostgreSQL's tar format, which has no links to the tablespaces, or with mariadb-backup."""
        if self.postgresql:
            self.sh(node, "%s/pg_basebackup -h 127.0.0.1 -U postgres -c fast -F t -D %s" % (POSTGRESQL, self.backup))
        else:
            self.sh(node, "set -e; mariadb-backup --backup --datadir={0} -S {0}/haven.sock --target-dir={1}; "
                          "mariadb-backup --prepare --target-dir={1}".format(self.data, self.backup))
        self.write_some()

    def restore(self, node):
        self.sh(node, "set -e; rm -r {0} {2}/PG_*; install -d -o postgres -m 700 {0}; cd {1}; cp backup_manifest {0}; "
                      "tar -xf base.tar -C {0}; tar -xf pg_wal.tar -C {0}/pg_wal; tar -xf [0-9]*.tar -C {2}; chown -R postgres: {0} {2}"
                .format(self.data, self.backup, self.space) if self.postgresql else
                # haven may still be recording the shutdown in the directory. It inspects the directory several times during the pause,
                # and must not create it again.
                "set -e; mv {0} {0}.gone; rm -rf {0}.gone; sleep 2; test ! -e {0}; cp -a {1} {0}; chown -R mysql: {0}"
                .format(self.data, self.backup))

    def lose_table(self, node):
        self.sh(node, "rm %s/%s" % (self.space, self.file.split("/", 2)[2]) if self.postgresql else "rm %s/%s" % (self.data, self.file))

    def adopt_incomplete_backup(self, node):
        self.restore(node)
        self.lose_table(node)
        self.sh(node, "rm -f %s/backup_manifest" % self.data)
        self.database("adopt", node, "--accept-loss", on=node)

    def kept(self, node):
        """The replaced data directories that have the group's database."""
        script = "for d in {0}.haven-old* {0}/.haven/*; do if [ -e $d/haven.mark -o -e $d/haven_rows ]; then echo $d; fi; done"
        return self.sh(node, script.format(self.data)).split()

    def kept_tables(self, node):
        return [d for d in self.kept(node) if self.sh(node, "ls %s/%s" % (d, self.file), check=False)]

    def text(self, node):
        return self.database("status", node, on=node)[0]["text"]


def test_the_only_complete_copy_survives_two_adoptions_and_can_be_adopted(request, lab, engine):
    p = Site(request, lab, engine)
    p.move("beta")
    p.back_up("beta")
    p.writer.stop()
    p.stop()
    p.adopt_incomplete_backup("beta")
    p.wait_synchronous()
    assert len(p.kept_tables("alpha")) == 1

    p.sql("beta", "create table later (n int)")
    p.stop()
    p.adopt_incomplete_backup("beta")
    p.wait_synchronous()
    assert len(p.kept("alpha")) == 2
    # Data that derives from the choice is redundant again.
    for n in range(2):
        p.sql("beta", "create table recent%d as select 1 n" % n)
        p.database("rebuild", "alpha")
    assert len([d for d in p.kept("alpha") if not d.endswith("/before")]) == 2

    size = re.search(r"occupy (\d+) MB", wait_problem(p.c, "data-copies-kept", node="alpha")["cause"])
    assert int(size[1]) > 10

    [complete] = p.kept_tables("alpha")
    p.stop()
    p.sh("alpha", "set -e; mv {1} {2}/complete; mv {0} {2}/incomplete; mv {2}/complete {0}".format(p.data, complete, p.disk))
    p.database("adopt", "alpha", "--accept-loss")
    p.wait_synchronous()
    assert [p.sql(node, "select count(*) from customers") for node in p.c.nodes] == ["5000", "5000"]
    databases.check([p.writer])
    for node in p.c.nodes:
        p.sh(node, "rm -rf {0}.haven-old* {0}/.haven/kept-*".format(p.data))
    wait_cleared(p.c, "data-copies-kept")


def test_a_replica_is_not_synchronous_before_it_has_noticed_an_adoption(request, lab):
    """MariaDB replicates to a node that is ahead of the restored data. That node's position says nothing about the new writes."""
    p = Site(request, lab, "mariadb")
    alpha = p.c.machine("alpha")

    def replica_status():
        return p.sh("alpha", "mariadb -S %s/haven.sock -e 'show slave status\\G'" % p.data, check=False)

    def status_queries():
        return int(p.sql("alpha", "show global status like 'Com_show_slave_status'").split()[1])

    def is_synchronous():
        return any(copy["node"] == "alpha" and copy["counts"] for copy in p.c["beta"].status()["groups"][0]["copies"])

    p.move("beta")
    p.back_up("beta")
    p.writer.stop()
    p.stop()
    alpha.run("nft", "add table ip test; add chain ip test out { type filter hook output priority 0; };"
                     "add rule ip test out tcp dport 3306 reject with tcp reset")
    p.adopt_incomplete_backup("beta")
    wait_for(lambda: re.search("Master_User: haven:confirm:.*Slave_IO_Running: Connecting", replica_status(), re.DOTALL), WAIT,
             replica_status, 0.2)
    late = alpha.pids("haven-data")
    alpha.kill(late, signal.SIGSTOP)
    alpha.run("nft", "delete table ip test")
    wait_for(lambda: "Slave_IO_Running: Yes" in replica_status(), WAIT, replica_status, 0.1)
    before = status_queries()
    wait_for(lambda: is_synchronous() or status_queries() >= before + 20, WAIT, "beta has examined alpha repeatedly", 0.1)
    assert not is_synchronous()

    alpha.kill(late, signal.SIGCONT)
    p.wait_synchronous()
    assert len(p.kept_tables("alpha")) == 1


def test_a_node_that_was_offline_keeps_its_data_after_a_switchover(request, lab, engine):
    p = Site(request, lab, engine, nodes=3)
    p.back_up("alpha")
    wait_for(lambda: "replicating from" in p.text("gamma"), WAIT, p.c.story, 0.2)
    p.wait_rows("gamma")
    p.c["gamma"].stop()
    p.wait_synchronous()
    p.stop()
    p.adopt_incomplete_backup("alpha")
    p.wait_synchronous()
    p.move("beta")
    p.c["alpha"].stop()
    p.c["alpha"].start()
    p.c["gamma"].start()
    wait_for(lambda: p.kept_tables("gamma"), WAIT, p.c.story, 0.5)


def test_a_synchronous_replica_keeps_its_data_after_a_forced_failover(request, lab):
    """gamma was never the primary, so it has no reason of its own to keep its data."""
    p = Site(request, lab, "postgresql", nodes=3)
    p.wait_synchronous(3)
    p.move("beta")
    p.c["alpha"].stop()
    p.c.wait_status(lambda s: [c["counts"] for c in s["groups"][0]["copies"]] == [False, True, True], "alpha is out of sync")
    p.sql("beta", "create table later as select 1 n")
    p.file = p.sql("beta", "select pg_relation_filepath('later')")
    wait_for(lambda: p.sql("gamma", "select to_regclass('later')"), WAIT, "gamma has the table", 0.2)
    p.c.power_cut("gamma")
    p.c.power_cut("beta")
    p.c.power_on("beta", start=False)
    p.sh("beta", "rm -r " + p.data)
    p.c["alpha"].start()
    p.c["beta"].start()
    wait_for(lambda: p.c.haven("move", GROUP, "alpha", "--accept-loss", check=False).returncode == 0, WAIT, p.c.story, 0.5)
    p.c.power_on("gamma")
    wait_for(lambda: p.kept_tables("gamma"), WAIT, p.c.story, 0.5)


def test_a_node_without_space_waits_and_the_offered_command_works(request, lab, engine):
    p = Site(request, lab, engine, disk="700M")
    series = "generate_series(1, 90000)" if p.postgresql else "seq_1_to_90000"
    p.sql("alpha", "create table big as select repeat('x', 1000) as t from " + series)
    p.move("beta")
    p.back_up("beta")
    p.writer.stop()
    p.stop()
    p.sh("alpha", "fallocate -l $(($(df -m --output=avail {0} | tail -1) - 100))M {0}/filler".format(p.disk))
    p.adopt_incomplete_backup("beta")
    for _ in range(2):
        offer = wait_for(lambda: re.search("not enough .*space.* run 'haven (.*)'", p.text("alpha")), WAIT, p.c.story, 0.1)[1]
        assert p.sh("alpha", "ls %s/%s" % (p.data, p.file))
        p.c["alpha"].stop()
        p.c["alpha"].start()
        p.c.wait_status(lambda s: s["groups"][0]["state"] == "started", "alpha has rejoined", timeout=WAIT)
        wait_for(lambda: p.c["alpha"].haven("database", "status", GROUP, "alpha", check=False).returncode == 0, WAIT, p.c.story, 0.2)
    wait_for(lambda: offer in p.text("alpha"), WAIT, p.c.story, 0.1)
    p.c["alpha"].haven(*offer.split(), timeout=400)
    p.wait_synchronous()


def test_a_failed_adoption_gives_the_reason_and_leaves_the_other_data_usable(request, lab, engine):
    p = Site(request, lab, engine)
    p.move("beta")
    p.back_up("beta")
    p.stop()
    p.restore("beta")
    if p.postgresql:
        p.sh("beta", "rm %s/pg_wal/0*" % p.data)
        assert "could not locate required checkpoint record" in p.refusal("adopt", "beta", "--accept-loss")
        p.restore("beta")
        p.lose_table("beta")
        assert '"%s" is present in the manifest but not on disk' % p.file in p.refusal("adopt", "beta", "--accept-loss")
    else:
        p.sh("beta", "truncate -s 16k %s/ibdata1" % p.data)
        assert re.search("failed to start.*InnoDB", p.refusal("adopt", "beta", "--accept-loss"))
    p.c.haven("start", GROUP, timeout=WAIT)
    p.wait_synchronous()
    p.move("beta")
    p.wait_synchronous()
    databases.check([p.writer])
    # beta has replaced the rejected backup instead of replicating into it.
    assert p.sql("beta", "select count(*) from customers") == "5000"


def test_an_intact_backup_passes_the_verification_despite_changed_settings(request, lab):
    p = Site(request, lab, "postgresql")
    p.back_up("beta")
    p.stop()
    p.restore("beta")
    p.sh("beta", "cd %s; echo restored >notes; rm haven.mark; echo 'work_mem = 5MB' >>postgresql.auto.conf" % p.data)
    p.database("adopt", "beta", "--accept-loss")
    p.wait_synchronous()
    assert "verified the restored backup" in p.events("beta")
    assert p.sql("alpha", "select count(*) from customers") == "5000"

    # alpha's directory still has the manifest of the copy from which it was created.
    p.write_some()
    p.stop()
    assert p.sh("alpha", "ls %s/backup_manifest" % p.data)
    p.database("adopt", "alpha", "--accept-loss")
