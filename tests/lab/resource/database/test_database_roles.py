"""Role changes of both database engines: a primary that hangs or is only busy, and switchovers that are checked first."""
import concurrent.futures
import signal
import sys

import pytest

from database_cluster import ADMINISTRATOR, BOTH, Database
from databases_haven import ENGINES, GROUP
from lab import now, wait_for
from lab.hang import Hang
from lab.health import problems, wait_cleared, wait_problem
from lab.tools import run

pytestmark = pytest.mark.memory

HANG_TIMEOUT = 8
COMMITS = """
import time
connection = %s
for _ in range(1000):
    connection.cursor().execute("insert into customers values ('more')")
    connection.commit()
    print('committed', flush=True)
    time.sleep(0.5)
"""
POOL = """
import time
held = []
while True:
    try:
        held.append(%s)
    except Exception as error:
        print(error, flush=True)
        time.sleep(0.02)
"""


@BOTH
def test_a_hung_primary_fails_over_only_to_a_replica_that_can_take_over(request, lab, engine):
    db = Database(request, lab, engine, "hang-timeout = %ds" % HANG_TIMEOUT)
    c, server = db.c, db.server("alpha")
    with db.written():
        c.haven("standby", "beta")
        db.signal_all("alpha", signal.SIGSTOP)
        c.wait_status(lambda s: any("no replica can take over" in p["cause"] for p in problems(s, "data-server-hung", node="alpha")),
                      "the hang is reported", timeout=60)
        assert db.server("alpha") == server and all(copy["counts"] for copy in db.group()["copies"])
        c.haven("online", "beta")
        db.wait_primary("beta")
        assert db.server("alpha") != server

        begun = now()
        c.machine("beta").kill(db.server("beta"), signal.SIGSTOP)  # PostgreSQL's existing sessions keep working
        c.wait_group(GROUP, "alpha", timeout=60)
        assert now() - begun > HANG_TIMEOUT


@BOTH
def test_a_busy_primary_stays(request, lab, engine):
    db = Database(request, lab, engine, "hang-timeout = %ds  start-timeout = 10s" % HANG_TIMEOUT, {"max_connections": 15})
    server, epoch = db.server("alpha"), db.group()["epoch"]
    pool = db.c.machine("alpha").start("pool", sys.executable, "-c", POOL % ADMINISTRATOR[engine])
    wait_for(lambda: ("too many clients" if engine == "postgresql" else "(1040,") in pool.output(), 30, pool.output)
    db.stall("alpha")
    db.stall("alpha")
    # Outlasts both timeouts, and shows that a silent haven-data is not taken for a hung server.
    frozen = db.c.machine("alpha").pids("haven-data")
    db.c.machine("alpha").kill(frozen, signal.SIGSTOP)
    wait_for(lambda: set(db.c.machine("alpha").pids("haven-data")) - set(frozen), 60, "haven-data is restarted", 0.5)
    pool.kill()
    with db.written():
        db.wait_primary("alpha")
    assert (db.server("alpha"), db.group()["epoch"]) == (server, epoch)


def test_a_primary_whose_disk_hangs_fails_over(request, lab):
    db = Database(request, lab, "postgresql", "hang-timeout = %ds" % HANG_TIMEOUT)
    with db.written():
        hang = Hang(db.c.machine("alpha"), ENGINES["postgresql"].places["lib"])
        db.c.wait_group(GROUP, "beta", timeout=90)
    hang.mend()
    db.wait_primary("beta")


def refuse_clients(db, name, refuse=True):
    """New sessions fail, and existing ones keep working."""
    config = db.c.machine(name).run("sh", "-c", "ls /etc/postgresql/*/main/postgresql.conf || ls /var/lib/postgresql/main/postgresql.conf")
    db.c.machine(name).run("sh", "-c", "cat >>" + config.stdout.strip(),
                           input="session_preload_libraries = '%s'\n" % ("missing" if refuse else ""))
    db.c.machine(name).kill(db.server(name), signal.SIGHUP)


def test_a_primary_that_refuses_clients_fails_over_only_to_a_replica_that_accepts_them(request, lab):
    db = Database(request, lab, "postgresql", "hang-timeout = 2s")
    server, epoch = db.server("alpha"), db.group()["epoch"]
    with db.written():
        session = db.c.machine("alpha").start("session", sys.executable, "-c", COMMITS % ADMINISTRATOR["postgresql"])
        wait_for(lambda: "committed" in session.output(), 30, session.output)
        refuse_clients(db, "alpha")
        refuse_clients(db, "beta")
        wait_problem(db.c, "data-server-refusing", node="beta")
        cause = wait_problem(db.c, "data-server-refusing", node="alpha", severity="service-down")["cause"]
        assert 'file "missing"' in cause
        enough = session.output().count("committed") + 24  # Outlasts every delay of a failover.
        wait_for(lambda: session.output().count("committed") >= enough, 60, session.output, 0.2)
        assert (db.server("alpha"), db.group()["epoch"]) == (server, epoch)

        refuse_clients(db, "beta", False)
        db.c.wait_group(GROUP, "beta", timeout=90)
        wait_for(lambda: db.server("alpha") not in ([], server), 60, "the former primary is restarted", 0.1)
        refuse_clients(db, "alpha", False)
        db.wait_primary("beta")
    wait_cleared(db.c, "data-server-refusing")


def test_a_mariadb_primary_that_cannot_start_sessions_fails_over(request, lab):
    db = Database(request, lab, "mariadb", "hang-timeout = %ds" % HANG_TIMEOUT)
    with db.written():
        db.sql("alpha", "set global thread_cache_size = 0; flush threads")
        run("setpriv", "--reuid=mysql", "--regid=mysql", "--clear-groups", "prlimit", "--pid=%d" % db.server("alpha")[0], "--nproc=1:")
        assert "create a new thread" in wait_problem(db.c, "data-server-refusing", node="alpha")["cause"]
        db.wait_primary("beta")


def test_a_primary_without_its_shared_memory_fails_over(request, lab):
    db = Database(request, lab, "postgresql", "hang-timeout = %ds" % HANG_TIMEOUT)
    with db.written():
        db.c.machine("alpha").run("sh", "-c", "rm /dev/shm/PostgreSQL.*")
        db.wait_primary("beta")


def test_a_lone_primary_without_its_shared_memory_is_restarted(request, lab):
    db = Database(request, lab, "postgresql", "hang-timeout = %ds" % HANG_TIMEOUT)
    server = db.server("alpha")
    db.c.haven("standby", "beta")
    with db.written():
        db.c.machine("alpha").run("sh", "-c", "rm /dev/shm/PostgreSQL.*")
        wait_for(lambda: db.server("alpha") not in ([], server), 90, "the primary is restarted", 0.1)
        db.wait_primary("alpha")


def test_a_replica_without_its_shared_memory_is_restarted(request, lab):
    db = Database(request, lab, "postgresql", "hang-timeout = %ds" % HANG_TIMEOUT)
    server = db.server("beta")
    with db.written():
        db.c.machine("beta").run("sh", "-c", "rm /dev/shm/PostgreSQL.*")
        wait_for(lambda: db.server("beta") not in ([], server), 90, "the replica is restarted", 0.1)
        wait_cleared(db.c, "data-server-refusing")
        db.c.move_when_fit(GROUP, "beta")


def test_a_primary_whose_tablespace_hangs_fails_over(request, lab):
    db = Database(request, lab, "postgresql", "hang-timeout = %ds" % HANG_TIMEOUT)
    location = ENGINES["postgresql"].places["lib"] + "/fast"
    for machine in db.c.machines():
        machine.run("install", "-d", "-o", "postgres", "-m", "700", location)
    db.sql("alpha", "create tablespace fast location '%s'" % location)
    with db.written():
        hang = Hang(db.c.machine("alpha"), location)
        db.c.wait_group(GROUP, "beta", timeout=90)
    hang.mend()
    db.wait_primary("beta")


def test_an_error_that_follows_the_primary_does_not_move_it_back_and_forth(request, lab):
    db = Database(request, lab, "postgresql", "hang-timeout = 2s")
    if int(db.sql("alpha", "show server_version_num")) < 170000:
        pytest.skip("login triggers need PostgreSQL 17 or later")
    # Only the probe is refused, so that a former primary can rejoin.
    db.sql("alpha", "create function refuse() returns event_trigger language plpgsql as $$begin if not pg_is_in_recovery() and "
                    "current_setting('synchronous_commit') = 'on' and current_setting('statement_timeout') = '1s' "
                    "then raise 'closed'; end if; end$$; "
                    "create event trigger refuse on login execute function refuse()")
    db.c.wait_group(GROUP, "beta", timeout=90)
    db.c.wait_status(lambda s: any("has not helped" in p["cause"] for p in problems(s, "data-server-refusing", node="alpha")),
                     "the group stays on alpha", timeout=120)


def block_replay(db):
    if db.engine == "postgresql":
        db.sql("beta", "select pg_wal_replay_pause()")
        db.sql("alpha", "insert into customers values ('late')")
    else:
        # A prepared transaction holds its locks without a session that could be ended.
        db.sql("beta", "set sql_log_bin = 0; xa start 'x'; insert into customers values ('x'); xa end 'x'; xa prepare 'x'")
        db.sql("alpha", "set session binlog_format = statement; update customers set name = 'late'")


@BOTH
def test_a_switchover_to_a_replica_that_hangs_does_not_hold_up_commits(request, lab, engine):
    db = Database(request, lab, engine, "hang-timeout = 10m", {"innodb_lock_wait_timeout": 3600} if engine == "mariadb" else {})
    server = db.server("alpha")
    block_replay(db)
    with db.written(), concurrent.futures.ThreadPoolExecutor() as pool:
        move = pool.submit(db.c.haven, "move", GROUP, "beta", check=False)
        wait_for(lambda: db.group()["node"] == "beta", 30, "the switchover has begun", 0.1)
        db.signal_all("beta", signal.SIGSTOP)
        wait_for(lambda: "has stopped replicating" in db.c["beta"].log(), 40, db.c["beta"].log)
        assert move.result().returncode != 0
    db.signal_all("beta", signal.SIGCONT)
    assert (db.server("alpha"), db.group()["node"]) == (server, "alpha")


@BOTH
def test_a_primary_in_standby_keeps_committing_if_its_only_target_hangs(request, lab, engine):
    db = Database(request, lab, engine, "hang-timeout = 10m", {"innodb_lock_wait_timeout": 3600} if engine == "mariadb" else {})
    server = db.server("alpha")
    block_replay(db)
    with db.written() as writer:
        db.c.haven("standby", "alpha")
        wait_for(lambda: db.group()["node"] == "beta", 30, "the switchover has begun", 0.1)
        db.signal_all("beta", signal.SIGSTOP)
        writer.wait_commit(timeout=20)
        assert "'haven online alpha'" in wait_problem(db.c, "data-switchover-waiting")["remedy"]
        writer.wait_commit()
        assert (db.server("alpha"), db.group()["node"]) == (server, "alpha")
        db.signal_all("beta", signal.SIGCONT)
        db.sql("beta", "select pg_wal_replay_resume()" if engine == "postgresql" else "set sql_log_bin = 0; xa rollback 'x'")
        db.c.wait_group(GROUP, "beta", timeout=60)
    wait_cleared(db.c, "data-switchover-waiting")


@BOTH
def test_a_switchover_to_a_replica_that_cannot_catch_up_stops_nothing(request, lab, engine):
    db = Database(request, lab, engine, "start-timeout = 10s", {"innodb_lock_wait_timeout": 3600} if engine == "mariadb" else {})
    server, epoch = db.server("alpha"), db.group()["epoch"]
    block_replay(db)
    with db.written():
        refused = db.c.haven("move", GROUP, "beta", check=False)
        assert refused.returncode != 0 and "did not take it over" in refused.stderr, refused
        wait_problem(db.c, "data-replica-lagging", node="beta")
        if engine == "mariadb":
            wait_for(lambda: any(copy.get("behind") for copy in db.group()["copies"]), 30, "the primary shows the unapplied transactions")
        db.sql("beta", "select pg_wal_replay_resume()" if engine == "postgresql" else "set sql_log_bin = 0; xa rollback 'x'")
        wait_cleared(db.c, "data-replica-lagging")
    assert (db.server("alpha"), db.group()["node"], db.group()["epoch"]) == (server, "alpha", epoch)
    db.c.move_when_fit(GROUP, "beta")


@BOTH
def test_sessions_that_block_a_role_change_are_ended(request, lab, engine):
    settings = {"max_standby_streaming_delay": -1, "wal_level": "logical"} if engine == "postgresql" else {}
    db = Database(request, lab, engine, "start-timeout = 1h  stop-timeout = 1h", settings)
    table = "customers" if engine == "postgresql" else "shop.customers"
    with db.written():
        db.session("beta", "select * from " + table)
        db.sql("alpha", "alter table customers add column a int")
        if engine == "postgresql":  # a consumer that never confirms the newest changes
            db.sql("alpha", "select pg_create_logical_replication_slot('feed', 'test_decoding')")
            db.c.machine("alpha").start("consumer", sys.executable, "-c", """if True:
                import psycopg2.extras as e
                c = e.LogicalReplicationConnection("host=127.0.0.1 user=postgres").cursor()
                c.start_replication(slot_name="feed", decode=True, status_interval=1)
                c.send_feedback(flush_lsn=1)
                c.consume_stream(lambda message: None, keepalive_interval=1)""")
            wait_for(lambda: db.sql("alpha", "select active from pg_replication_slots where slot_name = 'feed'") == "t", 30, "it runs")
            db.c.haven("move", GROUP, "beta", "--force")  # This gives up the slot.
        else:
            db.c.move_when_fit(GROUP, "beta")
        db.wait_primary("beta")

        if engine == "mariadb":
            db.session("alpha", "flush tables with read lock")
            db.c.move_when_fit(GROUP, "alpha")
            db.wait_primary("alpha")
            db.c.move_when_fit(GROUP, "beta")
            db.wait_primary("beta")

        db.session("alpha", "select * from " + table)
        db.sql("beta", "alter table customers add column b int")
        db.c.power_cut("beta")
        db.c.wait_group(GROUP, "alpha", timeout=60)
    assert db.sql("alpha", "select count(b) from customers") == "0"
