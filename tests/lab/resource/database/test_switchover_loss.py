"""A planned operation that would lose data is refused unless it is forced, and the status says what is at risk."""
import struct

import pytest

from database_cluster import Database
from database_pair import PENDING, Upgradable
from databases_haven import GROUP
from lab import wait_for
from lab.haven import haven_program
from lab.health import problems, wait_cleared, wait_problem
from packaged_databases import GROUP as PACKAGED_GROUP, Site

pytestmark = pytest.mark.memory

CARTS = "create unlogged table carts as select 7 as n"
UNPROTECTED = "data-tables-unprotected"


def assert_refused(c, cause, *words):
    done = c["alpha"].haven(*words, check=False)
    assert done.returncode == 1 and "lose data" in done.stderr and cause in done.stderr and "--force" in done.stderr, done


def wait_pinned(c, name="alpha"):
    wait_for(lambda: "does not fail back" in c[name].haven("explain", GROUP, check=False).stdout, 60, "the group is pinned", 0.2)


def test_unlogged_tables_keep_the_primary_in_place(request, lab):
    db = Database(request, lab, "postgresql", "")
    c = db.c
    db.sql("alpha", CARTS)
    wait_problem(c, UNPROTECTED)
    replica = db.server("beta")
    assert_refused(c, "carts", "move", GROUP, "beta")
    assert_refused(c, "carts", "standby", "alpha")
    assert_refused(c, "carts", "database", "restart", GROUP)
    wait_for(lambda: "less than 10 s" not in c["alpha"].haven("drill", GROUP, check=False).stderr, 60, "the group is old enough", 1)
    assert_refused(c, "carts", "drill", GROUP)
    assert db.server("beta") == replica
    assert "data at risk: a failover or switchover empties the UNLOGGED tables: postgres.public.carts" in c["beta"].haven("status").stdout

    # The group now prefers beta, but neither this change nor a restart of haven makes it fail back.
    c.reconfigure(c.text.replace("{alpha, beta}", "{beta, alpha}").replace("failback = manual", "failback = auto"))
    for node in c.nodes.values():
        node.haven("reload")
    for _ in range(2):
        wait_pinned(c)
        c["alpha"].haven("restart")
        db.wait_primary("alpha")
    wait_pinned(c)
    assert db.sql("alpha", "table carts") == "7"

    c.machine("alpha").run(haven_program(), "-s", c["alpha"].socket, "drill", GROUP, "--force", timeout=300)
    db.wait_primary("alpha")
    assert db.sql("alpha", "table carts") == ""

    db.sql("alpha", "insert into carts values (8); alter table carts set logged")
    c.haven("clear", GROUP)
    db.wait_primary("beta")
    assert db.sql("beta", "table carts") == "8"


def test_configuration_change_must_accept_the_loss(lab, servers):
    s = Site(lab, servers, "postgresql")
    s.sh("alpha", "psql -U postgres -c '%s'" % CARTS)
    wait_problem(s.c, UNPROTECTED)
    s.c.configure("alpha", s.c.text.replace("nodes = {alpha, beta}", "nodes = {beta}"))
    output = s.sh("alpha", "haven apply --dry-run", check=False)
    assert "would move to beta and lose data" in output and "carts" in output, output
    s.sh("alpha", "sed -i 's/^cluster lab {/& accept = {%s} /' /etc/haven/haven.conf; haven apply --dry-run" % UNPROTECTED)

    s.c.configure("alpha", s.c.text.replace("cluster lab {", "cluster lab { accept = {%s} " % UNPROTECTED))
    s.sh("alpha", "haven apply")
    s.c.haven("move", PACKAGED_GROUP, "beta", timeout=180)
    s.check()


def test_stopped_unit_keeps_its_unlogged_tables(lab, servers):
    """Debian's package stops and starts the unit during an upgrade."""
    s = Site(lab, servers, "postgresql")
    s.sh("alpha", "psql -U postgres -c '%s'" % CARTS)
    wait_problem(s.c, UNPROTECTED)
    s.sh("alpha", "systemctl stop UNIT")
    assert s.roles()[0] == "alpha"
    s.sh("alpha", "haven restart")
    wait_problem(s.c, "data-server-failing", node="alpha")
    s.sh("alpha", "systemctl start UNIT")
    s.check()
    assert s.roles()[0] == "alpha" and s.sh("alpha", "psql -U postgres -Atc 'table carts'") == "7"

    # A shutdown cannot be refused.
    s.sh("alpha", "systemctl stop havend", timeout=180)
    s.c.wait_group(PACKAGED_GROUP, "beta", names=["beta"], timeout=120)


def test_upgraded_primary_keeps_its_unlogged_tables(request, lab, monkeypatch):
    p = Upgradable(request, lab, "postgresql", monkeypatch)
    p.sql("alpha", CARTS)
    wait_problem(p.c, UNPROTECTED)
    for node in p.c.nodes:
        p.upgrade(node)
    wait_for(lambda: p.runs_new_program("beta"), 180, "the replica has restarted", 0.5)
    p.wait_synchronous()
    status = p.c.wait_status(lambda s: s["groups"][0]["node"] == "beta" or problems(s, PENDING, node="alpha"), "haven has decided")
    assert status["groups"][0]["node"] == "alpha" and p.sql("alpha", "table carts") == "7"
    assert "a switchover would lose data" in problems(status, PENDING, node="alpha")[0]["cause"]
    p.sql("alpha", "drop table carts")
    p.wait_upgraded()


def test_memory_tables_and_an_external_replica_prevent_a_switchover(request, lab):
    pymysql = pytest.importorskip("pymysql")
    db = Database(request, lab, "mariadb", "")
    db.sql("alpha", "create table carts (n int) engine = memory")
    wait_problem(db.c, UNPROTECTED)
    assert_refused(db.c, "carts (MEMORY)", "move", GROUP, "beta")
    db.sql("alpha", "alter table carts engine = myisam")
    db.c.wait_status(lambda s: any("MyISAM" in p["cause"] for p in problems(s, UNPROTECTED)), "the table is on disk")
    db.c.haven("move", GROUP, "beta")
    db.wait_primary("beta")
    db.sql("beta", "drop table carts")

    with pymysql.connect(unix_socket=db.c.machine("beta").path("/srv/data/haven.sock"), user="root") as external:
        external.cursor().execute("set @rpl_semi_sync_slave = 1, @master_binlog_checksum = 'CRC32', @mariadb_slave_capability = 4")
        external._execute_command(0x12, struct.pack("<IHI", 4, 0, 77))  # COM_BINLOG_DUMP: position, flags, server ID
        wait_problem(db.c, "data-external-replica")
        assert "external replica" in db.group()["failover_loss"] and db.group()["switchover_loses"]
        assert db.c.haven("move", GROUP, "alpha", check=False).returncode == 1
        assert db.c.haven("standby", "beta", check=False).returncode == 1
        db.sql("beta", "kill %d" % external.thread_id())
    wait_cleared(db.c, "data-external-replica")
    db.wait_primary("beta")
    db.c.move_when_fit(GROUP, "alpha")
