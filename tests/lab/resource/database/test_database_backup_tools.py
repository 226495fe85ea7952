"""The servers' own backup tools run on the primary and on the replica, at rest and during role changes."""
import sys

import pytest

import databases
import databases_haven
import mysql_servers
from databases_hand import POSTGRESQL
from databases_haven import ALL_ENGINES, GROUP
from lab import now, wait_for
from lab.haven import CALM

pytestmark = pytest.mark.memory
SOCKET = "--no-defaults -u root -S /srv/data/haven.sock"
CLIENTS = {"postgresql": POSTGRESQL + "/psql -XAtq -v ON_ERROR_STOP=1 -h 127.0.0.1 -U postgres",
           "mariadb": "mariadb %s -NB shop" % SOCKET, "mysql": "%s/mysql %s -NB shop" % (mysql_servers.PROGRAMS, SOCKET)}
ROWS = 4096  # of 2 kB each, more than the pipes and sockets between the server and the tool's reader can hold
DIGITS = "(select 0 n union select 1 union select 2 union select 3)"
FILL = {"postgresql": "create table orders as select n, repeat(md5(n::text), 60) t from generate_series(1, %d) n" % ROWS,
        "mariadb": "create table orders as select seq n, repeat(md5(seq), 60) t from seq_1_to_%d" % ROWS,
        "mysql": "create table orders (n serial, t text); insert into orders (t) select repeat(md5(rand()), 60) from "
                 + ", ".join("%s t%d" % (DIGITS, n) for n in range(6))}
# Like a tool, this client holds its lock until it has written its output.
LOCK = sys.executable + """ -c 'import pymysql, sys
session = pymysql.connect(unix_socket="/srv/data/haven.sock", user="root")
for statement in sys.argv[1:]:
    session.cursor().execute(statement)
print("x" * 9000000)' """
# Each command writes to its standard output. The dumps are of the default kind, which locks the tables.
TOOLS = {
    "mysql-mysqldump": "%s/mysqldump %s --set-gtid-purged=OFF shop" % (mysql_servers.PROGRAMS, SOCKET),
    "mysql-backup-lock": LOCK + "'lock instance for backup'",
    "mysql-backup-lock-without-performance-schema": LOCK + "'lock instance for backup'",
    "mariadb-dump": "mariadb-dump %s shop" % SOCKET,
    "mariadb-backup": "mariadb-backup %s --backup --datadir=/srv/data --target-dir=/run --stream=mbstream" % SOCKET,
    "mariadb-backup-lock": LOCK + "'backup stage start' 'backup stage block_ddl'",
    "postgresql-pg_dump": POSTGRESQL + "/pg_dump -h 127.0.0.1 -U postgres",
    "postgresql-pg_basebackup": POSTGRESQL + "/pg_basebackup -h 127.0.0.1 -U postgres -c fast -F t -X fetch -D -",
}
DESTRUCTIVE = ("killing the server", "taking a full copy", "copied the data", "had to be killed")


def wait_primary(c, name):
    c.wait_group(GROUP, name, timeout=60)
    c.wait_status(lambda s: all(copy["counts"] and copy["role"] in ("leads", "follows") for copy in s["groups"][0]["copies"]),
                  "the replica is synchronous", timeout=120)


def start_stalled(machine, command):
    """Returns when the tool is in the middle of the large table. Nothing reads the rest of its output."""
    script = 'exec < <(%s); test "$(head -c 1000000 | wc -c)" = 1000000 && echo stalled; exec sleep 600' % command
    process = machine.start("tool.%f" % now(), "bash", "-c", script)
    wait_for(lambda: "stalled" in process.output(), 30, process.output)
    return process


def count_logged(c, *texts):
    return sum(node.log().count(words) for node in c.nodes.values() for words in texts)


@pytest.mark.parametrize("tool", TOOLS)
def test_backup_completes_at_rest_and_delays_no_role_change(request, lab, tool):
    engine = tool.split("-")[0]
    if databases_haven.missing(engine):
        pytest.skip(databases_haven.missing(engine))
    c = databases_haven.make_cluster(lab, engine, timing=CALM, settings={"performance_schema": 1} if tool == "mysql-backup-lock" else {})
    request.node.haven_clusters = [c]
    c.start(timeout=120)
    wait_primary(c, "alpha")
    alpha, beta = c.machines()
    alpha.run("sh", "-c", CLIENTS[engine], input=FILL[engine])
    wait_for(lambda: beta.run("sh", "-c", CLIENTS[engine], input="select count(*) from orders", check=False).stdout == "%d\n" % ROWS,
             30, "the replica has the rows", 0.2)
    writer = databases.Writer(lab.add_client(), engine, c.address, interval=0.1, retry=0.2, **ALL_ENGINES[engine].client)
    writer.wait_commit()
    wait_primary(c, "alpha")  # The large transaction can outlast the failure timeout.
    remedies, removals = count_logged(c, *DESTRUCTIVE), count_logged(c, "no longer in sync")

    for machine in alpha, beta:
        assert int(machine.run("bash", "-o", "pipefail", "-c", TOOLS[tool] + " | wc -c").stdout) > ROWS * 1900
    assert count_logged(c, "no longer in sync") == removals

    stalled = [start_stalled(machine, TOOLS[tool]) for machine in (alpha, beta)]
    begun = writer.wait_commit().arrived
    c.haven("move", GROUP, "beta")
    switchover = writer.longest(begun, writer.wait_commit().arrived)
    wait_primary(c, "beta")
    assert count_logged(c, *DESTRUCTIVE) == remedies, "the switchover has killed a server or caused a full copy"
    if tool == "mysql-backup-lock":
        assert "would block the promotion" in c["beta"].log(), "the lock has outlasted the primary"
    for process in stalled:  # MariaDB runs one backup at a time.
        process.kill()

    for machine in alpha, beta:
        start_stalled(machine, TOOLS[tool])
    begun = writer.wait_commit().arrived
    with lab.replication_held(beta):
        c.power_cut("beta")
    c.wait_group(GROUP, "alpha")
    failover = writer.longest(begun, writer.wait_commit().arrived)
    print("no commit for %.1f s in the switchover, and for %.1f s in the failover" % (switchover, failover))
    assert switchover < 10 and failover < 20
    writer.stop()
    databases.check([writer])
