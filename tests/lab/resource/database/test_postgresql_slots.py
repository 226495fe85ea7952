"""Consumers of logical replication across failovers and switchovers. Failover slots need PostgreSQL 17 or later, which
`make test-full` provides (HAVEN_SERVERS)."""
import os
import random
import re
import shutil

import pytest

import databases
import databases_haven
from databases_hand import POSTGRESQL
from databases_haven import GROUP, OtherPostgreSQL
from lab import wait_for
from lab.health import problems, wait_cleared, wait_problem
from lab.seed import choose_seed
from lab.tools import run

pytestmark = [pytest.mark.memory,
              pytest.mark.skipif(bool(databases_haven.missing("postgresql")), reason=databases_haven.missing("postgresql") or "-")]

WAIT = 120
SYNCHRONIZED = {"wal_level": "logical", "hot_standby_feedback": "on", "sync_replication_slots": "on"}
TABLE = "create table haven_rows (number bigint)"
CONTENTS = "select count(*), md5(string_agg(number::text, ',' order by number)) from haven_rows"
CREATE_SLOT = "select pg_create_logical_replication_slot('feed', 'test_decoding', false, false, true)"
CHANGES = "select count(*) from pg_logical_slot_get_changes('feed', null, null) where data like '%INSERT%'"
COPY = "select count(*) from pg_replication_slots where synced and not temporary and invalidation_reason is null"
USABLE = "select slot_name from pg_replication_slots where slot_type = 'logical' and not temporary and invalidation_reason is null"


class Publisher:
    """A started cluster whose primary is on alpha."""

    def __init__(self, request, lab, nodes=2, words="", failback="manual", settings=SYNCHRONIZED):
        if "sync_replication_slots" in settings and int(re.search(r"\d+", run(POSTGRESQL + "/postgres", "--version"))[0]) < 17:
            pytest.skip("failover slots need PostgreSQL 17 or later")
        self.lab = lab
        self.c = databases_haven.make_cluster(lab, "postgresql", nodes, settings=settings)
        request.node.haven_clusters = [self.c]
        with open(self.c.config_path("alpha"), encoding="utf-8") as f:
            self.c.reconfigure(f.read().replace("main { data", "main { %s  data" % words).replace("= manual", "= " + failback))
        self.c.start(timeout=WAIT)
        self.wait_synchronous("alpha")
        self.sql("alpha", TABLE)

    def sql(self, name, *statements, check=True):
        done = self.lab.machines[name].run(POSTGRESQL + "/psql", "-XAtq", "-h", "127.0.0.1", "-U", "postgres", "-v", "ON_ERROR_STOP=1",
                                           *(word for statement in statements for word in ("-c", statement)), check=check)
        return done.stdout.strip()

    def wait_result(self, name, query, expected):
        wait_for(lambda: self.sql(name, query, check=False) == expected, WAIT,
                 lambda: "%s on %s is %s; last seen: %s" % (query, name, expected, self.sql(name, query, check=False)), 0.2)

    def wait_synchronous(self, primary):
        """Until the group runs on that node, and every other node can take over."""
        self.c.wait_group(GROUP, primary, timeout=WAIT)
        self.c.wait_status(lambda s: sum(copy["counts"] and copy["role"] in ("leads", "follows") for copy in s["groups"][0]["copies"])
                           == len(self.c.nodes), "all replicas are synchronous", timeout=WAIT)

    def switch_over(self, to):
        self.c.move_when_fit(GROUP, to)
        self.wait_synchronous(to)

    def subscribe(self):
        """Starts a subscriber on a machine outside the cluster."""
        home = os.path.join(self.lab.directory, "reports-disk")
        os.mkdir(home)
        shutil.chown(home, "postgres", "postgres")
        machine = self.lab.add_machine("reports", 150, ("front",), mounts=["bind:%s:/var/lib/postgresql" % home])
        OtherPostgreSQL.install(machine, {"wal_retrieve_retry_interval": "500ms", "wal_receiver_timeout": "4s"})
        OtherPostgreSQL.as_user(machine, "pg_ctl", "-w", "-l", "/var/lib/postgresql/log", "start")
        self.sql("alpha", "create publication shop for table haven_rows")
        self.sql("reports", TABLE, "create subscription reports connection 'host=%s user=postgres dbname=postgres connect_timeout=2' "
                 "publication shop with (failover = true)" % self.c.address)
        self.wait_result("reports", "select srsubstate from pg_subscription_rel", "r")

    def wait_copy(self):
        """Until beta has a copy of the slot, which does not depend on haven's help here."""
        wait_for(lambda: self.sql("alpha", "select pg_log_standby_snapshot()") and self.sql("beta", COPY) == "1", WAIT, self.c.story, 0.2)

    def assert_subscriber_equals(self, primary):
        self.sql(primary, "insert into haven_rows values (-1)")
        self.wait_result("reports", CONTENTS, self.sql(primary, CONTENTS))
        assert not problems(self.c[primary].status(), "data-slot-lost")

    def isolate(self, name):
        """Cuts a node off from the other nodes and the witness, but not from its clients."""
        others = [m for m in self.c.machines() if m is not self.c.machine(name)] + ([self.c.witness.machine] if self.c.witness else [])
        self.lab.partition([self.c.machine(name)], others)

    def wait_failover(self, former):
        others = [name for name in self.c.nodes if name != former]
        status = self.c.wait_status(lambda s: s["groups"][0]["state"] == "started" and s["groups"][0]["node"] in others,
                                    "another node is the primary", others, WAIT)
        return status["groups"][0]["node"]


def test_subscriber_never_receives_a_discarded_transaction(request, lab):
    db = Publisher(request, lab)
    db.subscribe()
    db.wait_copy()
    db.isolate("alpha")
    db.sql("alpha", "set synchronous_commit = local", "insert into haven_rows select generate_series(1, 2000)")
    db.wait_failover("alpha")
    db.sql("beta", "insert into haven_rows values (5000)")
    db.assert_subscriber_equals("beta")


def test_consumers_wait_for_the_synchronous_replicas_and_for_the_users_standby(request, lab):
    db = Publisher(request, lab, 3, settings={**SYNCHRONIZED, "synchronized_standby_slots": "haven_alpha, Outside"})
    show = "show synchronized_standby_slots"
    db.sql("alpha", "select pg_create_physical_replication_slot('outside')")
    db.wait_result("alpha", show, "haven_beta,haven_gamma,outside")
    db.c.power_cut("gamma")
    db.wait_result("alpha", show, "haven_beta,outside")
    db.sql("alpha", "alter system set synchronized_standby_slots = 'outside'", "select pg_reload_conf()")
    wait_for(lambda: "removed synchronized_standby_slots = 'outside'" in db.c.haven("events", "--all").stdout, WAIT, db.c.story, 0.2)
    db.wait_result("alpha", show, "haven_beta,outside")
    assert "differs" not in db.c.haven("events", "--all").stdout


def test_consumers_wait_in_strict_mode_without_a_replica(request, lab):
    db = Publisher(request, lab, words="synchronous-strict = yes")
    db.c.power_cut("beta")
    db.wait_result("alpha", "show synchronous_standby_names", 'FIRST 1 ("-")')
    assert db.sql("alpha", "show synchronized_standby_slots") == "haven_beta"


def test_failback_keeps_the_slot(request, lab):
    """The slot that is left on the former primary is outdated, because the consumer has advanced in the meantime."""
    db = Publisher(request, lab, failback="auto")
    db.subscribe()
    db.wait_copy()
    db.c.power_cut("alpha")
    db.wait_failover("alpha")
    db.assert_subscriber_equals("beta")
    db.c.power_on("alpha")
    db.c.wait_group(GROUP, "alpha", timeout=WAIT)
    assert db.sql("alpha", USABLE) == "reports"
    db.assert_subscriber_equals("alpha")


def test_slot_survives_restart_move_and_failback_of_an_idle_database(request, lab):
    db = Publisher(request, lab, failback="auto")
    db.subscribe()
    db.c.power_cut("beta")
    db.wait_result("alpha", "show synchronized_standby_slots", "")
    db.c.power_on("beta")
    db.wait_synchronous("alpha")
    db.wait_result("beta", COPY, "1")
    db.c.power_cut("alpha")
    db.wait_failover("alpha")
    db.c.power_on("alpha")
    db.wait_synchronous("alpha")
    db.assert_subscriber_equals("alpha")
    db.c.haven("database", "restart", GROUP)
    db.switch_over("alpha")
    db.assert_subscriber_equals("alpha")


def test_slot_of_a_stopped_consumer_keeps_its_position_in_switchovers(request, lab):
    db = Publisher(request, lab)
    db.sql("alpha", "create database other", "\\c other", TABLE, CREATE_SLOT)
    wait_for(lambda: db.sql("alpha", "\\c other", CHANGES) and db.sql("beta", COPY) == "1", WAIT, db.c.story, 0.2)
    insert = "insert into haven_rows values (1)"
    assert db.sql("alpha", "\\c other", insert, CHANGES, insert) == "1"
    db.switch_over("beta")
    db.sql("beta", "\\c other", insert)
    db.switch_over("alpha")
    assert db.sql("alpha", "\\c other", CHANGES) == "2"
    assert db.sql("alpha", "select string_agg(slot_name, ' ' order by slot_name) from pg_replication_slots") == "feed haven_beta"


def test_switchover_is_refused_while_the_target_cannot_copy_a_slot(request, lab):
    db = Publisher(request, lab, words="start-timeout = 10s", settings={**SYNCHRONIZED, "sync_replication_slots": "off"})
    db.subscribe()
    started = db.sql("alpha", "select pg_postmaster_start_time()")
    assert db.c.haven("move", GROUP, "beta", check=False).returncode == 1
    assert "no synchronized copy of a failover slot" in db.c.haven("events", "--all", node="beta").stdout
    assert "reports (logical, not synchronized" in wait_problem(db.c, "data-slot-missing", node="beta")["cause"]
    assert db.sql("alpha", "select pg_postmaster_start_time()") == started
    db.sql("beta", "alter system set sync_replication_slots = on", "select pg_reload_conf()")
    wait_cleared(db.c, "data-slot-missing")
    db.switch_over("beta")
    db.assert_subscriber_equals("beta")


def test_standby_waits_for_the_slot_and_a_shutdown_reports_its_loss(request, lab):
    db = Publisher(request, lab, words="start-timeout = 10s", settings={**SYNCHRONIZED, "sync_replication_slots": "off"})
    db.subscribe()
    started = db.sql("alpha", "select pg_postmaster_start_time()")

    def hold(node):
        done = db.c.haven("standby", node, "--wait", check=False, timeout=WAIT)
        assert db.sql(node, "select pg_is_in_recovery()", USABLE, check=False).split() == ["f", "reports"]
        assert done.returncode == 1 and "no synchronized copy of a failover slot" in done.stderr, done
        db.assert_subscriber_equals(node)
        status = db.c[node].status()
        assert "still running on " + node in status["groups"][0]["text"]
        assert not [p for p in status["problems"] + status["unconfirmed"] if p["severity"] == "service-down"]

    hold("alpha")
    db.c.haven("online", "alpha")
    db.wait_synchronous("alpha")
    wait_cleared(db.c, "data-switchover-waiting")
    assert db.sql("alpha", "select pg_postmaster_start_time()") == started

    hold("alpha")
    db.sql("beta", "alter system set sync_replication_slots = on", "select pg_reload_conf()")
    db.wait_synchronous("beta")
    db.assert_subscriber_equals("beta")

    db.c.haven("online", "alpha")
    db.sql("alpha", "select pg_drop_replication_slot('reports')")
    hold("beta")
    db.c["beta"].stop()
    db.wait_failover("beta")
    assert wait_problem(db.c, "data-slot-lost", node="alpha")["cause"].endswith(": reports")


def test_rewound_replica_without_the_slot_of_a_stopped_consumer_is_no_switchover_target(request, lab):
    db = Publisher(request, lab, words="start-timeout = 10s")
    db.subscribe()
    db.wait_copy()
    db.sql("reports", "alter subscription reports disable")
    db.isolate("alpha")
    db.sql("alpha", "set synchronous_commit = local", "create table discarded ()")
    db.wait_failover("alpha")
    db.sql("beta", "insert into haven_rows values (1)")
    lab.heal()
    db.wait_synchronous("beta")
    assert db.sql("alpha", "select to_regclass('discarded')", COPY) == "0"
    assert db.c.haven("move", GROUP, "alpha", check=False).returncode == 1
    assert "reports (logical, not synchronized" in wait_problem(db.c, "data-slot-missing", node="alpha")["cause"]
    db.sql("reports", "alter subscription reports enable")
    wait_cleared(db.c, "data-slot-missing")
    db.switch_over("alpha")
    db.assert_subscriber_equals("alpha")


def test_slot_without_failover_is_a_warning_before_and_a_problem_after_its_loss(request, lab):
    db = Publisher(request, lab, settings={"wal_level": "logical"})
    create = "select pg_create_logical_replication_slot('%s', 'pgoutput')"
    db.sql("alpha", create % "feed", create % "obsolete", create % "dropped")
    assert "feed" in wait_problem(db.c, "data-slot-missing", severity="warning")["cause"]
    done = db.c.haven("move", GROUP, "beta", check=False)
    assert done.returncode == 1 and "would lose data" in done.stderr and "feed" in done.stderr, done
    db.sql("alpha", "select pg_drop_replication_slot('dropped')")
    db.c.haven("move", GROUP, "beta", "--force")
    db.wait_synchronous("beta")
    assert wait_problem(db.c, "data-slot-lost", node="beta")["cause"].endswith(": feed, obsolete")

    # The problem follows the primary until its remedy is applied.
    db.sql("alpha", "select pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_type = 'logical'")
    db.switch_over("alpha")
    assert wait_problem(db.c, "data-slot-lost", node="alpha")["cause"].endswith(": feed, obsolete")
    db.sql("alpha", create % "feed")
    db.c.wait_status(lambda s: [p["cause"].rpartition(": ")[2] for p in problems(s, "data-slot-lost")] == ["obsolete"], "one slot is lost")
    record = db.sql("alpha", "show data_directory") + "/haven.expected-slots"
    assert db.c.machine("alpha").run("cat", record).stdout == "obsolete\n"
    db.c.machine("alpha").run("sed", "-i", "/^obsolete$/d", record)
    wait_cleared(db.c, "data-slot-lost")

    # Later releases must read this sample of the file, so it never changes.
    db.c.machine("alpha").run("sh", "-c", "cat >" + record, input="audit_2\nfeed\nsearch\n")
    assert wait_problem(db.c, "data-slot-lost", node="alpha")["cause"].endswith(": audit_2, search")


def test_subscriber_equals_the_database_after_random_role_changes(request, lab):
    """Each change begins as soon as the status says that the replica can take over."""
    choose = random.Random(choose_seed()).choice
    db = Publisher(request, lab)
    db.subscribe()
    db.wait_copy()
    writer = databases.Writer(lab.add_client(), "postgresql", db.c.address, clients=2, interval=0.02)
    primary = "alpha"
    for number in range(20):
        writer.wait_commit(timeout=WAIT)
        former, primary = primary, "beta" if primary == "alpha" else "alpha"
        change = choose(["switchover", "switchover", "power cut", "partition", "crash"])
        print(number, change, "to", primary, flush=True)
        if change == "switchover":
            db.c.move_when_fit(GROUP, primary)
        elif change == "power cut":
            db.c.power_cut(former)
            db.wait_failover(former)
            db.c.power_on(former)
        elif change == "partition":
            db.isolate(former)
            db.wait_failover(former)
            lab.heal()
        else:
            db.c.machine(former).kill(db.c.machine(former).pids("postgres"))
        db.wait_synchronous(primary)
        assert db.sql(primary, "select wal_status <> 'lost' from pg_replication_slots where slot_name = 'reports'") == "t"
    writer.wait_commit(timeout=WAIT)
    writer.stop()
    databases.check([writer])
    db.assert_subscriber_equals(primary)
