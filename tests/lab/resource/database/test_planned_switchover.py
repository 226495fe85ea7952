"""A database switchover waits only for what the target needs, and never kills the server."""
import os
import shutil

import pytest

from database_cluster import Database
from databases_hand import POSTGRESQL
from databases_haven import GROUP
from lab import wait_for
from lab.health import wait_cleared, wait_problem

pytestmark = pytest.mark.memory

PGBOUNCER = """[databases]
postgres = host=127.0.0.1 user=postgres
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = 6432
unix_socket_dir =
auth_type = any
logfile = /run/pooler/log
pidfile = /run/pooler/pid
"""
# As in Debian's unit, the stop signal lets the running queries finish.
POOLER = """#!/bin/sh
case $1 in
start) install -d -o postgres /run/pooler; /usr/sbin/pgbouncer -d -u postgres $0.ini;;
stop) [ ! -e /run/pooler/pid ] || kill -INT $(cat /run/pooler/pid); while [ -e /run/pooler/pid ]; do sleep 0.1; done;;
status) test -e /run/pooler/pid || exit 3;;
esac
"""


def events(db):
    return db.c.haven("events", "--all").stdout


def wait_refused(db, cause):
    def is_refused():
        done = db.c.haven("standby", "alpha", "--dry-run", check=False)
        return done.returncode == 1 and cause in done.stderr
    wait_for(is_refused, 60, "a standby would be refused: " + cause, 0.2)


@pytest.mark.skipif(not shutil.which("pgbouncer"), reason="PgBouncer is not installed")
def test_a_query_through_a_pooler_does_not_delay_the_switchover(request, lab):
    db = Database(request, lab, "postgresql", "")
    c, script = db.c, os.path.join(lab.directory, "pooler")
    for path, text in ((script, POOLER), (script + ".ini", PGBOUNCER)):
        with open(path, "w", encoding="ascii") as f:
            f.write(text)
    os.chmod(script, 0o755)
    pooler = "script pooler { command = %s  stop-timeout = 1h }" % script
    c.reconfigure(c.text.replace("    address ", "    %s\n    address " % pooler))
    for node in c.nodes.values():
        node.haven("reload")
    wait_for(lambda: ":6432" in c.machine("alpha").run("ss", "-Hltn").stdout, 30, "the pooler listens")
    c.machine("alpha").start("report", POSTGRESQL + "/psql", "-h", "127.0.0.1", "-p", "6432", "-U", "postgres",
                             "-c", "select pg_sleep(3000)")
    wait_for(lambda: db.sql("alpha", "select count(*) from pg_stat_activity where wait_event = 'PgSleep'") == "1", 30, "the query runs")
    with db.written():
        c.haven("move", GROUP, "beta")
    assert "because the services that use the database are slow to stop" in events(db)


def test_a_long_write_is_named_and_the_server_is_never_killed(request, lab):
    db = Database(request, lab, "mariadb", "")
    db.sql("alpha", "create table big (n int primary key, v int); insert into big select seq, 0 from seq_1_to_150000")
    with db.written():
        db.session("alpha", "use shop", "update big set v = 1")
        wait_refused(db, "a long write")
        done = db.c.haven("move", GROUP, "beta", check=False)
        assert done.returncode == 1 and "a long write" in done.stderr and db.group()["node"] == "alpha", done
        db.c.haven("move", GROUP, "beta", "--force")
        db.wait_primary("beta")

    # An import holds its table lock between two statements.
    server = db.server("beta")
    db.session("beta", "use shop", "lock tables big write")
    db.c.haven("move", GROUP, "alpha")
    db.wait_primary("alpha")
    assert db.server("beta") == server and "killing the server" not in events(db)
    assert db.sql("alpha", "select count(*), sum(v) from big") == "150000\t0"


def test_replication_from_an_outside_server_is_named_before_a_switchover(request, lab):
    db = Database(request, lab, "mariadb", "")
    db.sql("alpha", "change master 'feed' to master_host = '127.0.0.1', master_port = 9, master_user = 'feed'; start slave 'feed'")
    wait_problem(db.c, "data-outside-source")
    wait_refused(db, "outside the cluster")
    db.sql("alpha", "stop all slaves; reset slave 'feed' all")
    wait_cleared(db.c, "data-outside-source")
    db.c.haven("move", GROUP, "beta")
