"""The subjects of bench/databases: haven, Patroni, and manually configured pairs, which give the baseline for the commit rate.

Each makes two machines, alpha and beta, with the same server settings and the same disk below. Commits wait for the other
machine as long as there is one; the survivor of a pair goes on alone. (Patroni calls this synchronous_mode; with
synchronous_mode_strict a pair whose primary is lost accepts nothing until it is back.)"""
import os
import re
import shutil

import databases_haven
from databases_hand import HBA, PAIRS, POSTGRESQL, MySQLPair
from lab import wait_for
from lab.etcd import Etcd

SETTINGS = {"wal_keep_size": "256MB", "shared_buffers": "128MB", "unix_socket_directories": "/var/lib/postgresql", "max_wal_senders": 10,
            "wal_log_hints": "on", "ssl": "off"}
PGBENCH_SECONDS = 5
SLAP_COMMITS = {1: 800, 8: 2400}  # By number of clients. The runs are short, because a virtual disk's speed drifts within seconds.
CALLBACK = """#!/bin/sh
# called by Patroni: ACTION ROLE SCOPE
case $1.$2 in
on_start.master | on_role_change.master)
    ip addr replace {address}/24 dev front
    arping -q -U -c 2 -w 1 -I front {address} ;;
*)  ip addr del {address}/24 dev front ;;
esac
exit 0
"""


class Subject:
    name = title = ""
    engine, program, settings = "postgresql", "postgres", SETTINGS
    table = "speed"
    faults = True  # whether anything happens when machines or servers die

    @classmethod
    def missing(cls):
        return None

    def __init__(self, lab):
        self.lab = lab
        os.chmod(lab.directory, 0o755)
        self.address = lab.floating()
        self.nodes = [self.make_node(name) for name in ("alpha", "beta")]

    def make_node(self, name):
        """Each has a /var/lib/postgresql and an /etc/postgresql of its own."""
        disk = os.path.join(self.lab.directory, name + "-disk")
        for directory in ("lib", "etc"):
            os.makedirs(os.path.join(disk, directory))
            shutil.chown(os.path.join(disk, directory), "postgres", "postgres")
        return self.lab.add_node(name, mounts=["bind:%s/lib:/var/lib/postgresql" % disk, "bind:%s/etc:/etc/postgresql" % disk])

    def sql(self, machine, text):
        done = machine.run("env", "PGCONNECT_TIMEOUT=2", "PGOPTIONS=-c synchronous_commit=local -c statement_timeout=2s",
                           POSTGRESQL + "/psql", "-XAtq", "-h", machine.address["front"], "-U", "postgres", "-c", text,
                           "postgres", check=False)
        return done.stdout.strip()

    def owner(self):
        """The machine whose server is written, or None."""
        found = [m for m in self.nodes if m.powered and self.sql(m, "select pg_is_in_recovery()") == "f"]
        return found[0] if len(found) == 1 else None

    def whole(self):
        """Whether one is written and the other confirms."""
        owner = self.owner()
        return owner is not None and self.sql(
            owner, "select 1 from pg_stat_replication where state = 'streaming' and sync_state in ('sync', 'quorum')") == "1"

    def commit_rate(self, machine, clients):
        """Commits per second from `machine`; each commit inserts one row."""
        script = os.path.join(machine.directory, "insert.sql")
        with open(script, "w", encoding="ascii") as f:
            f.write("insert into speed values (1);\n")
        self.sql(self.owner(), "create table if not exists speed (n int)")
        done = machine.run(POSTGRESQL + "/pgbench", "-n", "-f", script, "-c", clients, "-j", 1, "-T", PGBENCH_SECONDS, "-h",
                           self.address, "-U", "postgres", "postgres", timeout=PGBENCH_SECONDS + 60)
        return float(re.search(r"tps = ([0-9.]+)", done.stdout).group(1))

    def wait_applied(self):
        """Waits until the replica has the rows of commit_rate(), and checks that commits still wait for it."""
        wait_for(lambda: len({self.sql(m, "select count(*) from " + self.table) for m in self.nodes}) == 1, 120, "the replica catches up")
        assert self.whole(), self.log()

    def wait_whole(self, timeout=120):
        wait_for(self.whole, timeout, lambda: "%s: one written, the other confirming\n%s" % (self.name, self.log()), 0.2)

    def kill_server(self, machine):
        """The server's first process; the others see it and end."""
        servers = {pid: parent for pid, (parent, program, _) in machine.processes().items() if program == self.program}
        return machine.kill(pid for pid, parent in servers.items() if parent not in servers)

    def power_on(self, machine):
        self.lab.power_on(machine)
        self.start_node(machine)

    def start(self):
        raise NotImplementedError

    def start_node(self, machine):
        raise NotImplementedError

    def move(self, origin, target):
        """Orders it, and returns what was answered."""
        raise NotImplementedError

    def log(self):
        return ""


class Patroni(Subject):
    name, title = "patroni", "Patroni, default times"
    times = {"ttl": 30, "loop_wait": 10, "retry_timeout": 10}

    def __init__(self, lab):
        super().__init__(lab)
        self.etcd, self.daemons = Etcd(lab), {}
        self.callback = os.path.join(lab.directory, "callback")
        with open(self.callback, "w", encoding="ascii") as f:
            f.write(CALLBACK.format(address=self.address))
        os.chmod(self.callback, 0o755)

    def config(self, machine):
        import yaml  # It is installed together with Patroni, after this module has been loaded.
        own, path = machine.address["front"], os.path.join(self.lab.directory, machine.name + ".yml")
        with open(path, "w", encoding="utf-8") as f:
            yaml.safe_dump({
                "scope": "shop", "name": machine.name,
                "restapi": {"listen": own + ":8008", "connect_address": own + ":8008"},
                "etcd3": {"host": self.etcd.machine.address["front"] + ":2379"},
                "bootstrap": {
                    "dcs": {**self.times, "synchronous_mode": True,
                            "postgresql": {"use_pg_rewind": True, "parameters": SETTINGS}},
                    "initdb": ["data-checksums", {"encoding": "UTF8"}], "pg_hba": HBA.splitlines()},
                "postgresql": {
                    "listen": "*:5432", "connect_address": own + ":5432", "data_dir": "/var/lib/postgresql/data",
                    "bin_dir": POSTGRESQL, "pgpass": "/tmp/pgpass." + self.lab.prefix + machine.name,
                    "authentication": {"superuser": {"username": "postgres", "password": "x"},
                                       "replication": {"username": "replicator", "password": "x"},
                                       "rewind": {"username": "rewinder", "password": "x"}},
                    "callbacks": {event: self.callback for event in ("on_start", "on_stop", "on_role_change")}}}, f)
        return path

    def start(self):
        self.etcd.start()
        for machine in self.nodes:  # the first makes the database
            self.start_node(machine)
            wait_for(lambda: self.sql(machine, "select 1") == "1", 60, lambda: "PostgreSQL on %s\n%s" % (
                machine.name, self.log()), 0.2)

    def start_node(self, machine):
        # its callback moves an address, which would else be sudo's work
        self.daemons[machine.name] = machine.start(
            "patroni", "setpriv", "--reuid", "postgres", "--regid", "postgres", "--init-groups", "--inh-caps",
            "+net_admin,+net_raw", "--ambient-caps", "+net_admin,+net_raw", "env", "HOME=/tmp", "patroni", self.config(machine))

    def move(self, origin, target):
        done = origin.run("patronictl", "-c", self.config(origin), "switchover", "shop", "--leader", origin.name, "--candidate",
                          target.name, "--force", timeout=120, check=False)
        return done.stdout + done.stderr

    def log(self):
        return "".join("--- %s\n%s\n" % (name, daemon.output()[-3000:]) for name, daemon in self.daemons.items())


class PatroniFast(Patroni):
    name, title = "patroni-fast", "Patroni, shortest times"
    times = {"ttl": 20, "loop_wait": 1, "retry_timeout": 3}  # the least that its manual allows


class Haven(Subject):
    name, title = "haven", "haven, default times"
    cluster_settings = {}

    @classmethod
    def missing(cls):
        return databases_haven.missing(cls.engine)

    def __init__(self, lab):
        self.lab = lab
        self.cluster = databases_haven.make_cluster(lab, self.engine, watch=False, settings=self.settings, timing=self.cluster_settings)
        self.address, self.nodes = self.cluster.address, self.cluster.machines()

    def start(self):
        self.cluster.start(timeout=120)

    def start_node(self, machine):
        self.cluster[machine.name].start()

    def move(self, origin, target):
        done = self.cluster.haven("move", databases_haven.GROUP, target.name, node=origin.name, check=False)
        return done.stdout + done.stderr

    def log(self):
        return self.cluster.story()


class ByHand(Subject):
    """Only as fast as the servers are: when something fails, somebody has to come."""
    name, title, faults = "by-hand", "synchronous pair set up by hand", False

    def __init__(self, lab):
        self.lab, self.pair = lab, {**PAIRS, "mysql": MySQLPair}[self.engine](lab)
        self.address, self.nodes = self.pair.address, self.pair.machines

    def start(self):
        self.pair.start()
        self.pair.take("alpha")


class MariaDB(Subject):
    """Replaces the PostgreSQL queries of a subject."""
    engine, program, settings = "mariadb", "mariadbd", {}
    user, table = "", "haven_rows.speed"

    def sql(self, machine, text):
        return machine.run("mariadb", "--no-defaults", "--connect-timeout=2", "-N", "-B", "-h", machine.address["front"], "-u", self.user,
                           "-e", text, check=False).stdout.strip()

    def owner(self):
        found = [m for m in self.nodes if m.powered and self.sql(m, "select @@read_only") in ("0", "OFF")]
        return found[0] if len(found) == 1 else None

    def whole(self):
        owner = self.owner()
        return owner is not None and self.sql(
            owner, "select count(*) from information_schema.global_status where (variable_name, variable_value) in"
                   " (('Rpl_semi_sync_master_status', 'ON'), ('Rpl_semi_sync_master_clients', '1'))") == "2"

    def commit_rate(self, machine, clients):
        self.sql(self.owner(), "create database if not exists haven_rows; create table if not exists haven_rows.speed (n int)")
        # The client would use TLS with only those subjects that offer it.
        done = machine.run("mariadb-slap", "--no-defaults", "--skip-ssl", "-h", self.address, "-u", self.user,
                           "--create-schema=haven_rows", "--query=insert into speed values (1)", "--concurrency=%d" % clients,
                           "--number-of-queries=%d" % SLAP_COMMITS[clients], timeout=120)
        return SLAP_COMMITS[clients] / float(re.search(r"Average number of seconds to run all queries: ([0-9.]+)", done.stdout).group(1))


class HavenMariaDB(MariaDB, Haven):
    name, title, user = "haven-mariadb", "MariaDB under haven, default times", "app"


class MariaDBByHand(MariaDB, ByHand):
    name, title, user = "mariadb-by-hand", "semi-synchronous MariaDB pair set up by hand", "root"

    def start(self):
        """The replica gets as many applier threads as haven's. With one, it postpones half of its work until after the measurement."""
        super().start()
        self.pair.sql("beta", "stop slave; set global slave_parallel_threads = 4; start slave")


class MariaDBRowsByHand(MariaDBByHand):
    """Logs rows, as haven requires. By default, MariaDB logs the statements of this workload, which is cheaper."""
    name, title = "mariadb-rows-by-hand", "semi-synchronous MariaDB pair set up by hand, with binlog_format = ROW"

    def start(self):
        super().start()
        for machine in self.nodes:
            self.pair.sql(machine.name, "set global binlog_format = 'ROW'")


class MySQL(MariaDB):
    engine, program, user = "mysql", "mysqld", "app"

    @classmethod
    def missing(cls):
        return databases_haven.missing(cls.engine)

    def whole(self):
        owner = self.owner()
        return owner is not None and self.sql(
            owner, "show global status where variable_name in ('Rpl_semi_sync_source_clients', 'Rpl_semi_sync_source_status')"
        ).split()[1::2] == ["1", "ON"]


class HavenMySQL(MySQL, Haven):
    name, title = "haven-mysql", "MySQL under haven, default times"


class MySQLByHand(MySQL, ByHand):
    name, title = "mysql-by-hand", "semi-synchronous MySQL pair set up by hand"


class HavenClear(Haven):
    name, title, cluster_settings = "haven-clear", "haven, encryption = no", {"encryption": "no"}


class HavenMariaDBClear(HavenMariaDB):
    name, title, cluster_settings = "haven-mariadb-clear", "haven, MariaDB, encryption = no", {"encryption": "no"}


ALL = {kind.name: kind for kind in (Haven, Patroni, PatroniFast, ByHand, HavenMariaDB, MariaDBByHand, MariaDBRowsByHand, HavenMySQL,
                                    MySQLByHand, HavenClear, HavenMariaDBClear)}
