"""A large database is handed over, copied, switched over and failed over, with haven's default timeouts.

HAVEN_DATABASE_SIZE is the number of tables, and also the size of the rows in MiB."""
import os

import pytest

import databases
import databases_haven
import mysql_servers
from databases_hand import POSTGRESQL
from databases_haven import ALL_ENGINES, GROUP, OtherPostgreSQL
from lab import now, wait_for
from lab.tools import PG_VERSION

SIZE = int(os.environ.get("HAVEN_DATABASE_SIZE", "32"))
PATIENCE = 120 + SIZE // 2
ROW_SIZE, ROWS_PER_MIB = 1900, 552  # No engine compresses such a row, or stores it outside its page.
SEED = "with recursive s (n) as (select 1 union all select n + 1 from s where n < %d) select repeat('x', %d) as t from s" % (
    ROWS_PER_MIB, ROW_SIZE)
LOGIN = ["--no-defaults", "-u", "root", "-NB", "shop", "-S"]
FAST = ["--user=mysql", "--datadir=/srv/data", "--socket=/srv/data/haven.sock", "--skip-networking", "--skip-log-bin",
        "--innodb-flush-method=nosync", "--innodb-doublewrite=0", "--innodb-flush-log-at-trx-commit=0"]
SERVERS = {"mariadb": ["mariadbd", *FAST], "mysql": [mysql_servers.SERVER, *FAST]}
CLIENTS = {"postgresql": [POSTGRESQL + "/psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-U", "postgres"],
           "mariadb": ["mariadb", *LOGIN, "/srv/data/haven.sock"],
           "mysql": [mysql_servers.PROGRAMS + "/mysql", *LOGIN, "/srv/data/haven.sock"]}


def sql(machine, engine, text, check=True):
    return machine.run(*CLIENTS[engine], input=text, check=check, timeout=PATIENCE).stdout.split()


def control_postgresql(machine, action):
    if ALL_ENGINES["postgresql"] is OtherPostgreSQL:
        OtherPostgreSQL.as_user(machine, "pg_ctl", "-w", "-l", "/var/lib/postgresql/log", "-o", "-F", action)
    else:
        machine.run("pg_ctlcluster", "-o", "-F", PG_VERSION, "main", action)


def fill(machine, engine):
    """Creates the data before haven starts, without a log for replication and without syncs."""
    statements = ["create table seed as " + SEED, "create table bulk (t text)"]
    for n in range(SIZE):
        statements += ["create table small%d (n int primary key)" % n, "insert into bulk select t from seed"]
    if engine == "postgresql":
        control_postgresql(machine, "start")
        sql(machine, engine, ";\n".join(statements))
        control_postgresql(machine, "stop")
    else:
        machine.start("filler", *SERVERS[engine])
        wait_for(lambda: sql(machine, engine, "select 1", check=False), 60, "the server answers", 0.2)
        if engine == "mysql":
            statements = ["alter instance disable innodb redo_log", *statements, "alter instance enable innodb redo_log"]
        sql(machine, engine, ";\n".join([*statements, "shutdown"]))
        wait_for(lambda: not machine.pids(ALL_ENGINES[engine].program), PATIENCE, "the server exits", 0.2)
    machine.run("sync", "-f", ALL_ENGINES[engine].places["lib"], timeout=PATIENCE)


def wait_primary(c, name):
    c.wait_group(GROUP, name, timeout=PATIENCE)
    c.wait_status(lambda s: all(copy["counts"] and copy["role"] in ("leads", "follows") for copy in s["groups"][0]["copies"]),
                  "the replica is synchronous", timeout=PATIENCE)


@pytest.mark.parametrize("engine", list(ALL_ENGINES))
def test_large_database_is_copied_and_fails_over(request, lab, engine):
    if databases_haven.missing(engine):
        pytest.skip(databases_haven.missing(engine))
    c = databases_haven.make_cluster(lab, engine)
    request.node.haven_clusters = [c]
    fill(c.machine("alpha"), engine)
    c.start(timeout=PATIENCE)
    writer = databases.Writer(lab.add_client(), engine, c.address, interval=0.1, retry=0.2, **ALL_ENGINES[engine].client)
    begun = writer.wait_commit(timeout=60).arrived
    wait_primary(c, "alpha")
    copied = now()

    c.move_when_fit(GROUP, "beta")
    switchover = writer.longest(copied, writer.wait_commit().arrived)
    wait_primary(c, "beta")
    with lab.replication_held(c.machine("beta")):
        cut = c.power_cut("beta")
    failover = writer.longest(cut, writer.wait_commit(timeout=60).arrived)
    c.power_on("beta")
    wait_primary(c, "alpha")
    print("SIZE %d: the copy took %.0f s; no commit for %.1f s in the switchover, and for %.1f s in the failover" % (
        SIZE, copied - begun, switchover, failover))

    writer.stop()
    databases.check([writer])
    for machine in c.machines():
        assert sql(machine, engine, "select count(*) from information_schema.tables where table_name like 'small%';"
                                    "select sum(length(t)) from bulk") == [str(SIZE), str(SIZE * ROWS_PER_MIB * ROW_SIZE)]
    assert not any(words in node.log() for node in c.nodes.values() for words in ("killing the server", "killed the server"))
    c.check_end()
