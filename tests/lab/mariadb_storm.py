#!/usr/bin/python3
"""Random faults on a MariaDB pair whose disks lose unsynced data in a power cut.

The servers have the option file of an installation that predates haven, and clients write to a MyISAM table as well as to InnoDB.
Run as a program (HOST JOURNAL), this file is the MyISAM client."""
import itertools
import os
import random
import sys
import time

import databases
from data_mariadb import CONFIG
from databases_haven import GROUP, DatabaseStorm
from lab import wait_for
from lab.haven import Cluster, group_text, haven_program
from lab.storm import Storm
from lab.tools import run
from lab.witness import Witness

NAMES = ["alpha", "beta"]
OPTIONS = CONFIG + """datadir = /mnt/data
socket = /mnt/mysqld.sock
log_bin = /var/log/mysql/mysql-bin.log
expire_logs_days = 10
max_binlog_size = 256K
binlog_format = STATEMENT
binlog_ignore_db = shop
log_bin_compress = 1
relay_log = /var/log/mysql/relay-bin
relay_log_index = /var/log/mysql/relay-bin.index
relay_log_recovery = 1
replicate_ignore_db = haven_rows
slave_skip_errors = all
sync_binlog = 0
innodb_flush_log_at_trx_commit = 2
"""
TABLES = """use mysql;
flush privileges;
create database shop;
use shop;
create table stock (id int primary key, n int) engine = myisam;
insert into stock select seq, 0 from seq_1_to_100;
create table sales (id int primary key) engine = myisam;
create user app@'%' identified by '';
grant all on haven_rows.* to app@'%';
grant all on shop.* to app@'%';
"""


def create_database(machine):
    program = ["setpriv", "--reuid=mysql", "--regid=mysql", "--clear-groups", "env", "TMPDIR=/mnt"]
    machine.run(*program, "mariadb-install-db", "--defaults-file=/etc/mysql/my.cnf", "--skip-test-db", "--force",
                "--auth-root-authentication-method=normal")
    machine.run(*program, "mariadbd", "--defaults-file=/etc/mysql/my.cnf", "--bootstrap", input=TABLES)


def make_cluster(lab):
    os.chmod(lab.directory, 0o755)
    etc = os.path.join(lab.directory, "etc")
    os.mkdir(etc)
    with open(etc + "/my.cnf", "w", encoding="ascii") as f:
        f.write(OPTIONS)
    for name in NAMES:
        machine = lab.add_node(name, mounts=["bind:%s:/etc/mysql" % etc])
        machine.add_disk("/mnt", mib=500)
        machine.add_disk("/var/log", mib=100)
        machine.run("install", "-d", "-o", "mysql", "/mnt", "/mnt/data", "/var/log/mysql")
        if name == NAMES[0]:
            create_database(machine)
        machine.run("sync", "-f", "/mnt", "/var/log")
    witness = Witness(lab)
    c = Cluster(lab, NAMES, timing={"dead": "2s"}, arbiter=witness.arbiter(), service=None,
                groups=[group_text(GROUP, NAMES, lab.floating(), failback="manual", first="mariadb main { data = /mnt/data }")])
    for node in c.nodes.values():
        node.machine.add_disk(node.state_dir + "-data", mib=32)  # haven-data's own state
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    witness.start()
    return c


def connect(machine):
    import pymysql
    return pymysql.connect(unix_socket=machine.path("/mnt/mysqld.sock"), user="root", autocommit=True, connect_timeout=10, read_timeout=60)


def ask(machine, statement):
    with connect(machine) as connection:
        cursor = connection.cursor()
        cursor.execute(statement)
        return cursor.fetchall()


class Writers:
    """InnoDB rows through the virtual IP, and through each node's own address whatever its role is. The load is light."""

    def __init__(self, storm, client):
        self.main = databases.Writer(client, storm.engine, storm.address, clients=2, interval=0.02, retry=0.1, user="app")
        self.all = [self.main] + [databases.Writer(client, storm.engine, m.address["front"], retry=0.5, interval=0.1, user="app")
                                  for m in storm.cluster.machines()]

    def since(self, when):
        return [a for a in self.main.acks()[-1000:] if a.sent > when]

    def longest_gap(self, start, end):
        return self.main.longest(start, end)


class MariaDBStorm(DatabaseStorm):
    LASTS = [0.3, 1.0, 3.5]
    EACH = 25

    def __init__(self, lab, seed, say=lambda text: None):
        self.random = random.Random(seed)
        self.lab, self.engine, self.bound, self.say = lab, "mariadb", 120, say
        self.cluster = make_cluster(lab)
        self.cluster.guard.accept_blocked()
        self.address, self.faults, self.writer = self.cluster.address, [], None
        self.program, self.copies = "mariadbd", 2
        self.sales, self.journal = None, None

    def start(self):
        self.cluster.start(timeout=120)
        client = self.lab.add_client()
        self.writer = Writers(self, client)
        self.journal = os.path.join(client.directory, "sales")
        self.sales = client.start("sales", sys.executable, os.path.abspath(__file__), self.address, self.journal)
        self.lab.stopping.append(self.sales.stop)
        self.writer.main.wait_commit(timeout=60)
        wait_for(self.sold, 60, self.sales.output)

    def all_power_cut(self, node):
        """`node` boots first, and may be alone long enough for the cluster to decide without the other."""
        with self.lab.replication_held_in_turn(*self.cluster.machines()):
            self.cluster.power_cut_all()

        def boot():
            self.cluster.power_on(node.name)
            time.sleep(self.random.choice([0, 4]))
            self.cluster.power_on(next(name for name in NAMES if name != node.name))
        return boot

    KINDS = [Storm.power_cut, Storm.power_cut, Storm.power_cut, all_power_cut, all_power_cut, DatabaseStorm.server_killed,
             DatabaseStorm.data_killed, Storm.all_killed, Storm.core_killed, DatabaseStorm.server_frozen, Storm.machine_frozen,
             Storm.haven_frozen, Storm.partition, Storm.nodes_apart, Storm.one_way, DatabaseStorm.moved, DatabaseStorm.moved, Storm.standby]

    def inject(self, kind, node, lasts, judged):
        super().inject(kind, node, lasts, judged)
        self.check_sales()
        for machine in self.cluster.machines():  # as an operator would, after looking at them
            machine.run("sh", "-c", "rm -rf /mnt/data/.haven/kept-*")

    def sold(self):
        if not os.path.exists(self.journal):
            return set()
        with open(self.journal, encoding="ascii") as f:
            return {int(line) for line in f if line.endswith("\n")}

    def check_sales(self):
        """The primary has every acknowledged MyISAM row."""
        import pymysql
        sold = self.sold()

        def rows():
            owner = self.cluster.owner(GROUP)
            try:
                machine = owner and self.cluster.machine(owner)
                return machine and ask(machine, "select @@read_only") == ((0,),) and [ask(machine, "select id from shop.sales")]
            except pymysql.err.OperationalError:
                return None
        [found] = wait_for(rows, self.bound, "the primary answers", 0.2)
        missing = sold - {row[0] for row in found}
        assert not missing, "acknowledged MyISAM rows are missing: %s" % sorted(missing)[:20]

    def check_copies(self):
        self.sales.stop()
        super().check_copies()
        self.check_sales()
        seen = []

        def equal():
            seen[:] = [ask(m, "checksum table haven_rows.haven_rows, shop.stock, shop.sales extended") for m in self.cluster.machines()]
            return seen[0] == seen[1] and all(checksum is not None for _, checksum in seen[0])
        wait_for(equal, self.bound, lambda: "the checksums are equal: %s" % seen, 0.5)


def sell(host, path):
    """Each update takes long enough for a fault to interrupt it often."""
    engine, journal, numbers = databases.MariaDB(host, user="app"), databases.Journal(path), itertools.count()
    connection = None

    def sell_one(connection, number):
        connection = connection or engine.connect()
        connection.autocommit(True)
        connection.cursor().execute("insert into shop.sales values (%s)", (number,))
        journal.line(number)
        connection.cursor().execute("update shop.stock set n = n + 1 + sleep(0.002)")
        return connection
    for number in numbers:
        try:
            connection = databases.within(10, sell_one, connection, number)
        except engine.errors:
            connection = None
        time.sleep(0.1)


if __name__ == "__main__":
    sell(*sys.argv[1:])
