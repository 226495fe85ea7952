"""Databases that somebody has set up and moves by hand, for what the tests of databases are held against.

    pair = PostgreSQLPair(lab, synchronous=True)    # alpha and beta, made in the lab
    pair.start(); pair.take("alpha")                # alpha is written, beta follows; the floating address is alpha's
    lab.power_cut(pair.machine("alpha")); pair.promote("beta"); pair.take("beta")"""
import os
import shutil

import mysql_servers
from lab import wait_for
from lab.tools import PG_BIN, run, server_program

DEBIANS = PG_BIN
POSTGRESQL = os.path.dirname(server_program(DEBIANS + "/postgres"))
SETTINGS = """
listen_addresses = '*'
unix_socket_directories = ''
wal_log_hints = on
wal_keep_size = 256MB
shared_buffers = 128MB
"""
HBA = "local all all trust\nhost all all 0.0.0.0/0 trust\nhost replication all 0.0.0.0/0 trust\n"
MARIADB = """[mariadbd]
datadir = {data}
socket = {data}.sock
pid-file = {data}.pid
tmpdir = {tmp}
server-id = {number}
gtid_domain_id = 0
gtid_strict_mode = 1
log-bin = changes
log-slave-updates = 1
sync_binlog = 1
innodb_flush_log_at_trx_commit = 1
innodb_buffer_pool_size = 32M
innodb_log_file_size = 16M
read_only = 1
skip-slave-start
skip-name-resolve
performance_schema = 0
slave_net_timeout = 5
rpl_semi_sync_master_wait_point = AFTER_SYNC
rpl_semi_sync_master_timeout = 3600000
"""


def missing(engine):
    """Why this machine cannot run such a database, or None."""
    program = {"postgresql": POSTGRESQL + "/postgres", "mariadb": "/usr/sbin/mariadbd", "mysql": mysql_servers.SERVER}[engine]
    module = {"postgresql": "psycopg2", "mariadb": "pymysql", "mysql": "pymysql"}[engine]
    try:
        __import__(module)
    except ImportError:
        return "python3-%s is not installed" % module
    return None if os.path.exists(program) else program + " is not installed"


def announce(machine, address):
    """The machine has the address from now on, and says so to its network."""
    run("ip", "-n", machine.netns, "addr", "replace", address + "/24", "dev", "front")
    machine.run("arping", "-q", "-U", "-c", "1", "-w", "1", "-I", "front", address, check=False)


class Pair:
    engine = user = ""

    def __init__(self, lab, synchronous=True):
        self.lab, self.synchronous = lab, synchronous
        os.chmod(lab.directory, 0o755)  # the servers are not root
        self.machines = [lab.machines.get(name) or lab.add_node(name) for name in ("alpha", "beta")]
        self.address = lab.floating()
        self.servers = {}

    def machine(self, name):
        return self.lab.machines[name]

    def data(self, name):
        return os.path.join(self.machine(name).directory, "data")

    def as_user(self, name, *command, **more):
        return self.machine(name).run("setpriv", "--reuid", self.user, "--regid", self.user, "--init-groups", "env",
                                      "HOME=/tmp", *command, **more).stdout

    def serve(self, name, *command):
        self.servers[name] = self.machine(name).serve(self.engine, "setpriv", "--reuid", self.user, "--regid", self.user,
                                                      "--init-groups", "env", "HOME=/tmp", *command)

    def take(self, name):
        """Moves the floating address there."""
        for machine in self.machines:
            if machine.name != name and machine.powered:
                run("ip", "-n", machine.netns, "addr", "del", self.address + "/24", "dev", "front", check=False)
        announce(self.machine(name), self.address)

    def wait_server(self, name):
        wait_for(lambda: self.answers(name), 60, lambda: "the server of %s answers\n%s" % (
            name, self.servers[name].output()[-3000:]), 0.1)


class PostgreSQLPair(Pair):
    engine, user = "postgresql", "postgres"

    def sql(self, name, text, check=True):
        """A statement on that node, not waiting for others to confirm it."""
        return self.as_user(name, "env", "PGOPTIONS=-c synchronous_commit=local", POSTGRESQL + "/psql", "-XAtq", "-h",
                            "127.0.0.1", "-c", text, "postgres", check=check).strip()

    def answers(self, name):
        return self.sql(name, "select 1", check=False) == "1"

    def start(self):
        """alpha is written, beta follows."""
        first, second = self.machines
        directory = self.data(first.name)
        os.makedirs(directory, 0o700)
        shutil.chown(directory, self.user, self.user)
        self.as_user(first.name, POSTGRESQL + "/initdb", "-D", directory, "-A", "trust", "-k", "--no-sync")
        with open(directory + "/postgresql.conf", "a", encoding="utf-8") as f:
            f.write(SETTINGS)
        with open(directory + "/pg_hba.conf", "w", encoding="utf-8") as f:
            f.write(HBA)
        self.run_server(first.name, None)
        self.wait_server(first.name)
        os.makedirs(self.data(second.name), 0o700)
        shutil.chown(self.data(second.name), self.user, self.user)
        self.as_user(second.name, POSTGRESQL + "/pg_basebackup", "-h", first.address["front"], "-U", "postgres", "-D",
                     self.data(second.name), "-X", "stream", "-c", "fast")
        self.run_server(second.name, first.name)
        self.wait_server(second.name)
        wait_for(lambda: self.sql(first.name, "select count(*) from pg_stat_replication") == "1", 30, "beta follows", 0.1)
        if self.synchronous:
            self.wait_for_other(first.name, second.name)

    def wait_for_other(self, name, other):
        """`name` acknowledges nothing that `other` has not confirmed."""
        self.sql(name, "alter system set synchronous_standby_names = '%s'" % other)
        self.sql(name, "select pg_reload_conf()")
        wait_for(lambda: "sync" in self.sql(name, "select sync_state from pg_stat_replication"), 30, "beta confirms", 0.1)

    def run_server(self, name, follows):
        words = ["-c", "cluster_name=" + name]
        if follows:
            with open(self.data(name) + "/standby.signal", "w", encoding="ascii"):
                pass
            shutil.chown(self.data(name) + "/standby.signal", self.user, self.user)
            words += ["-c", "primary_conninfo=host=%s user=postgres connect_timeout=2" %
                      self.machine(follows).address["front"]]
        self.serve(name, POSTGRESQL + "/postgres", "-D", self.data(name), *words)

    def promote(self, name):
        """Nobody else's confirmation is waited for from then on."""
        self.sql(name, "alter system set synchronous_standby_names = ''")
        self.sql(name, "select pg_reload_conf()")
        assert self.sql(name, "select pg_promote(true, 20)") == "t"


class MariaDBPair(Pair):
    engine, user = "mariadb", "mysql"

    def sql(self, name, text, check=True):
        return self.machine(name).run("mariadb", "--no-defaults", "-N", "-B", "-u", "root", "-S", self.data(name) + ".sock",
                                      "-e", text, check=check).stdout.strip()

    def answers(self, name):
        return self.sql(name, "select 1", check=False) == "1"

    def start(self):
        for number, machine in enumerate(self.machines, 1):
            data, temporary = self.data(machine.name), os.path.join(machine.directory, "tmp")
            os.makedirs(temporary)
            shutil.chown(temporary, self.user, self.user)
            shutil.chown(machine.directory, self.user, self.user)
            with open(data + ".cnf", "w", encoding="utf-8") as f:
                f.write(MARIADB.format(data=data, number=number, tmp=temporary))
            machine.run("mariadb-install-db", "--defaults-file=" + data + ".cnf", "--user=mysql", "--skip-test-db",
                        "--auth-root-authentication-method=normal", "--force")
            self.run_server(machine.name)
            self.wait_server(machine.name)
            self.sql(machine.name, "set sql_log_bin=0; grant all on *.* to root@'%' identified by '' with grant option")
        first, second = self.machines
        self.follow(second.name, first.name)
        self.sql(first.name, "set global read_only=0" + (
            "; set global rpl_semi_sync_master_enabled=1" if self.synchronous else ""))

    def run_server(self, name, *words):
        self.serve(name, "/usr/sbin/mariadbd", "--defaults-file=" + self.data(name) + ".cnf", *words)

    def follow(self, name, owner):
        self.sql(name, "set global rpl_semi_sync_slave_enabled=1; set global gtid_slave_pos=@@gtid_binlog_pos;"
                       " change master to master_host='%s', master_user='root', master_use_gtid=slave_pos,"
                       " master_connect_retry=1, master_ssl_verify_server_cert=0; start slave" % self.machine(owner).address["front"])
        wait_for(lambda: self.sql(name, "select variable_value from information_schema.global_status"
                                        " where variable_name='Slave_running'") == "ON", 30, "%s follows" % name, 0.1)

    def promote(self, name):
        """It takes in all that it has received, and is written from then on."""
        self.sql(name, "stop slave io_thread")
        received = self.received(name)
        if received:
            self.sql(name, "select master_gtid_wait('%s', 30)" % received)
        self.sql(name, "stop slave; reset slave all; set global rpl_semi_sync_slave_enabled=0; set global read_only=0")

    def received(self, name):
        status = self.machine(name).run("mariadb", "--no-defaults", "-E", "-u", "root", "-S", self.data(name) + ".sock", "-e",
                                        "show slave status").stdout
        return next(line.split(":", 1)[1].strip() for line in status.splitlines() if "Gtid_IO_Pos:" in line)


class MySQLPair(MariaDBPair):
    """Only for measuring commits: it can be started, but has no procedure for a failover."""
    engine = "mysql"
    OPTIONS = {**mysql_servers.SMALL, "gtid_mode": "ON", "enforce_gtid_consistency": "ON",
               "plugin_load": "semisync_source.so;semisync_replica.so", "rpl_semi_sync_source_timeout": 3600000}

    def start(self):
        for number, machine in enumerate(self.machines, 1):
            data = self.data(machine.name)
            shutil.chown(machine.directory, self.user, self.user)
            run("cp", "-aT", mysql_servers.template(), data)
            os.remove(data + "/auto.cnf")
            with open(data + ".cnf", "w", encoding="utf-8") as f:
                f.write(mysql_servers.option_file({**self.OPTIONS, "datadir": data, "socket": data + ".sock", "server_id": number}))
            self.serve(machine.name, mysql_servers.SERVER, "--defaults-file=" + data + ".cnf")
            self.wait_server(machine.name)
        first, second = self.machines
        self.sql(first.name, "grant replication slave on *.* to app@'%'")
        self.sql(second.name, "set global super_read_only = 1, global rpl_semi_sync_replica_enabled = 1; change replication source to"
                              " source_host = '%s', source_user = 'app', source_ssl = 1, source_auto_position = 1; start replica" %
                 first.address["front"])
        self.sql(first.name, "set global rpl_semi_sync_source_enabled = %d" % self.synchronous)


PAIRS = {kind.engine: kind for kind in (PostgreSQLPair, MariaDBPair)}
