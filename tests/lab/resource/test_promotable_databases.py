"""The promotable agents of PostgreSQL and MySQL keep their data through crashes and switchovers."""
import os
import subprocess

import pytest

import promotable_pair
from agents import PG_BIN
from lab import wait_for
from lab.events import told
from lab.haven import haven_program
from lab.health import wait_problem
from lab.seed import ROUNDS
from lab.status import resource
from lab.tools import run
from ocf_agents import needs_agents
from promotable_configs import MADE, MARIADB, MY_CNF, PAF, PGSQL, needs_mariadb, needs_paf
from promotable_pair import FORKS, HOSTS, VIP, check_switchovers, move, needs_forks, other, wait_replica

pytestmark = [pytest.mark.memory, needs_agents]
start = promotable_pair.start


def start_postgresql(lab, start, group, setup=""):
    made = lab.directory + "/pg"
    run("sh", "-c", "chmod 711 {2} && install -d -o postgres {0} && cd / && "
        "setpriv --reuid postgres --regid postgres --clear-groups {1}/initdb -N --wal-segsize=1 -A trust -D {0} >/dev/null".format(
            made, PG_BIN, lab.directory))
    # The first rules keep a demoted server from replicating from itself while it has the address.
    c = start(group, "cp -a %s /var/pg; install -d -o postgres /var/pg-notes; chmod 1777 /run\n"
              "printf \"listen_addresses='*'\\nport=5433\\nunix_socket_directories='/run'\\nwal_keep_size=64MB\\nshared_buffers=8MB\\n"
              "wal_retrieve_retry_interval=1s\\n\" >>/var/pg/postgresql.conf\n"
              "printf 'host replication all %%s/32 reject\\n' %s $(ip -br -4 address show front | grep -o '10[0-9.]*') "
              ">>/var/pg/pg_hba.conf\n"
              "echo 'host all,replication all 10.77.0.0/24 trust' >>/var/pg/pg_hba.conf\n%s" % (made, VIP, setup))
    c[c.owner("db")].sh(PSQL + "'create table t (n int, value text)'")
    return c


PSQL = "psql -h /run -p 5433 -U postgres -Atc "
PAF_SETUP = ("echo \"primary_conninfo='host=%s port=5433 user=postgres application_name=$(hostname)'\" >>/var/pg/postgresql.conf\n"
             "printf '[Service]\\nExecStartPre=+chmod 1777 /run\\n' >/etc/systemd/system/havend.service.d/run.conf\n"
             "systemctl daemon-reload" % VIP)


def read_rows(node):
    return node.sh(PSQL + "'select n from t'").stdout


def test_switchovers_of_pgsql_lose_nothing(lab, start):
    def unlock_and_move(c, source):
        """The agent restarts a former primary only after an administrator has removed its lock file."""
        c[source].sh("rm /var/pg-notes/PGSQL.lock")
        move(c, source)

    c = start_postgresql(lab, start, PGSQL.replace("rep_mode = sync", "rep_mode = async  xlog_check_count = 1"))
    check_switchovers(c, "postgresql", "pg", read_rows, [unlock_and_move] * ROUNDS)


@needs_paf
def test_switchovers_of_pgsqlms_lose_nothing(lab, start):
    c = start_postgresql(lab, start, PAF, PAF_SETUP)
    check_switchovers(c, "postgresql", "pg", read_rows, [move] * ROUNDS)


@needs_paf
def test_pgsqlms_replica_is_promoted_after_a_crash_of_the_primary(lab, start):
    c = start_postgresql(lab, start, PAF, PAF_SETUP)
    first = c.owner("db")
    wait_replica(c, other(first), "pg")
    c[first].sh(PSQL + "'insert into t values (1)'; kill -KILL $(head -n1 /var/pg/postmaster.pid)")
    c.wait_group("db", other(first), timeout=120)
    assert read_rows(c[other(first)]) == "1\n"
    wait_replica(c, first, "pg")


@needs_paf
def test_pgsqlms_primary_recovers_after_a_power_cut_of_all_nodes(lab, start):
    c = start_postgresql(lab, start, PAF, PAF_SETUP)
    first = c.owner("db")
    wait_replica(c, other(first), "pg")
    c[first].sh("nft add element inet lab cut { 5433 }; " + PSQL + "'select pg_terminate_backend(pid) from pg_stat_replication'")
    c[first].sh(PSQL + "'insert into t values (1)'")
    c.power_cut_all()
    for name in (first, "gamma", other(first)):
        c.power_on(name)
    c.wait_group("db", timeout=180)
    assert read_rows(c[c.owner("db")]) == "1\n"
    c[first].sh("nft flush set inet lab cut")
    wait_replica(c, other(first), "pg")


@needs_paf
def test_replaced_pgsqlms_primary_neither_returns_nor_blocks_after_a_power_cut(lab, start):
    c = start_postgresql(lab, start, PAF, PAF_SETUP)
    first = c.owner("db")
    second = other(first)
    wait_replica(c, second, "pg")
    c.power_cut(first)
    wait_for(lambda: c[second].haven("confirm-off", first, "--yes", check=False).returncode == 0, 60, "the power cut is confirmed")
    c.wait_group("db", second, names=[second], timeout=180)
    c[second].sh(PSQL + "'insert into t values (1)'")
    c.power_on(first)
    wait_for(lambda: told(c[first], "rebuild it as a replica"), 120, "the former primary is refused")
    c.power_cut_all()
    for name in (first, "gamma", second):
        c.power_on(name)
    c.wait_group("db", second, timeout=180)
    assert read_rows(c[second]) == "1\n"


def start_mariadb(lab, start, group):
    with open(lab.directory + "/my.cnf", "w", encoding="ascii") as f:
        f.write(MY_CNF % 1)
    run("bash", "-ec", MADE.format(lab.directory))
    return start(group, HOSTS + "install -d -o mysql -g mysql /run/my; cp -a %s/my /var/my\n"
                 "printf '%s' $(hostname | wc -c) >/var/my.cnf" % (lab.directory, MY_CNF.replace("\n", "\\n")))


SQL = "mariadb -u root -S /run/my/socket -Ne "


@needs_mariadb
def test_switchover_of_the_mysql_agent_needs_a_replica_that_replicates(lab, start):
    c = start_mariadb(lab, start, MARIADB.replace("heartbeat:mariadb", "heartbeat:mysql").replace('node_list = "alpha beta"', ""))
    first = c.owner("db")
    second = other(first)
    wait_replica(c, second, "my")
    c[second].sh(SQL + "'stop slave io_thread'")
    c[first].sh(SQL + "'create table test.t (n int); insert into test.t values (1)'")
    assert "I/O thread" in wait_problem(c, "instance-not-replicating", node=second)["cause"]
    assert c.haven("move", "db", second, check=False).returncode == 1
    c[second].sh(SQL + "'start slave'")
    wait_replica(c, second, "my")
    c.haven("move", "db", second)
    assert c[second].sh(SQL + "'select n from test.t'").stdout == "1\n"


@needs_mariadb
def test_replica_of_the_mariadb_agent_takes_over_without_a_score(lab, start):
    """The agent gives a replica no score while there is a primary."""
    def crash(c, source):
        wait_for(lambda: read(other(source)) == read(source), 60, "the replica is up to date")
        c[source].sh("kill -KILL $(cat /run/my/pid)")

    def read(name):
        return c[name].sh(SQL + "'select count(*) from test.t'", check=False).stdout

    c = start_mariadb(lab, start, MARIADB)
    c[c.owner("db")].sh(SQL + "'create table test.t (n int)'")
    for count, operation in enumerate([move, move, crash], 1):
        source = c.owner("db")
        wait_replica(c, other(source), "my")
        c[source].sh(SQL + "'insert into test.t values (1)'")
        operation(c, source)
        c.wait_group("db", other(source), timeout=180)
        assert read(other(source)) == "%d\n" % count


@needs_mariadb
def test_replica_of_the_mariadb_agent_takes_over_from_a_node_in_standby(lab, start):
    c = start_mariadb(lab, start, MARIADB)
    first = c.owner("db")
    wait_for(lambda: resource(c[other(first)], "my", "db")["text"].startswith("replicating"), 120, "the replica replicates")
    c[first].sh(SQL + "'create table test.t (n int); insert into test.t values (1)'")
    c.haven("standby", first)
    c.wait_group("db", other(first), timeout=180)
    assert c[other(first)].sh(SQL + "'select n from test.t'").stdout == "1\n"


class Mysql:
    def __init__(self, lab, name, number):
        self.machine = lab.add_node(name)
        directory = os.path.join(lab.directory, name + "-mysql")
        self.socket = directory + "/socket"
        command = [FORKS + "/mysqld", "--no-defaults", "--user=root", "--datadir=" + directory, "--socket=" + self.socket, "--mysqlx=off",
                   "--server-id=%d" % number, "--innodb-redo-log-capacity=8M", "--innodb-buffer-pool-size=16M", "--skip-name-resolve",
                   "--performance-schema=off"]
        self.machine.run(*command, "--initialize-insecure")
        self.machine.serve("mysqld", *command)
        wait_for(lambda: self.sql("select 1", check=False).returncode == 0, 120, "MySQL answers on " + name)
        self.sql("set sql_log_bin = 0; create user copy identified by 'secret'; grant replication slave, replication client on *.* to copy")

    def sql(self, text, check=True):
        return self.machine.run(FORKS + "/mysql", "--no-defaults", "-S", self.socket, "-u", "root", "-e", text, check=check)

    def ask(self, role, password="secret"):
        """Returns whether the server replicates, its position, and the reason, as haven-agent prints them."""
        parameters = {"client_binary": FORKS + "/mysql", "socket": self.socket, "replication_user": "copy", "replication_passwd": password}
        done = subprocess.run([os.path.dirname(haven_program()) + "/haven-agent", role, "heartbeat:mysql"], capture_output=True, text=True,
                              env={"OCF_RESKEY_" + name: value for name, value in parameters.items()}, check=False)
        if done.returncode:
            return False, None, done.stdout + done.stderr
        replicates, _, history, offset, reason = done.stdout.split(" ", 4)
        return replicates == "1", (history, int(offset)), reason


@needs_forks
def test_mysql_reports_its_position_and_broken_replication(lab):
    """The agent of resource-agents 4.12 cannot set up replication on this server, so the test does."""
    primary, replica = Mysql(lab, "alpha", 1), Mysql(lab, "beta", 2)
    assert "not configured" in replica.ask("replica")[2]
    assert "Access denied" in replica.ask("replica", password="wrong")[2]
    replica.sql("change replication source to source_host = '%s', source_user = 'copy', source_password = 'secret', "
                "get_source_public_key = 1; start replica" % primary.machine.address["front"])
    primary.sql("create database d; flush binary logs; create table d.t (n int primary key)")
    position = primary.ask("primary")[1]
    wait_for(lambda: replica.ask("replica")[:2] == (True, position), 60, lambda: str((position, replica.ask("replica"))))
    replica.sql("stop replica io_thread; insert into d.t values (1)")
    primary.sql("insert into d.t values (1)")
    replicates, reached, reason = replica.ask("replica")
    assert not replicates and "I/O thread" in reason and reached == position < primary.ask("demoted")[1]
    replica.sql("start replica")
    wait_for(lambda: "SQL thread has stopped (error 1062)" in replica.ask("replica")[2], 60, lambda: str(replica.ask("replica")))
    assert replica.ask("replica")[:2] == (False, position)
