"""MySQL under haven on disks that lose unsynced data in a power cut, and a storm of random faults on it.

The servers have the option file of an installation that predates haven. alpha has a database, and the other nodes have none."""
import contextlib
import os
import random
import time

import mysql_servers
from databases_haven import GROUP, DatabaseStorm
from lab import wait_for
from lab.haven import CALM, NAMES, Cluster, group_text, haven_program
from lab.storm import Storm
from lab.tools import run
from lab.witness import Witness
from mariadb_storm import Writers

DATA = "/mnt/data"
PATIENCE = 240  # A full copy starts the server three times.
OPTIONS = {**mysql_servers.SMALL, "datadir": DATA, "socket": "/mnt/mysqld.sock", "bind-address": "127.0.0.1",
           "log_bin": "/var/log/mysql/mysql-bin.log", "max_binlog_size": "256K", "binlog_format": "STATEMENT", "binlog_ignore_db": "shop",
           "relay_log_recovery": 1, "replicate_ignore_db": "haven_rows", "replica_skip_errors": "all", "sync_binlog": 0,
           "innodb_flush_log_at_trx_commit": 2}


def make_cluster(lab, nodes=2, settings="", options=None, contents=mysql_servers.CONTENTS, names=NAMES, timing=CALM):
    """`settings` are those of the mysql section. With `contents` None, no node has a database."""
    print("MySQL", mysql_servers.version())
    names, etc = names[:nodes], os.path.join(lab.directory, "etc")
    os.chmod(lab.directory, 0o755)
    os.mkdir(etc)
    with open(etc + "/my.cnf", "w", encoding="ascii") as f:
        f.write(mysql_servers.option_file({**OPTIONS, **(options or {})}))
    for name in names:
        machine = lab.add_node(name, mounts=["bind:%s:/etc/mysql" % etc])
        machine.add_disk("/mnt", mib=700)
        machine.add_disk("/var/log", mib=100)
        machine.run("install", "-d", "-o", "mysql", "/mnt", "/var/log/mysql")
        if name == names[0] and contents is not None:
            machine.run("cp", "-aT", mysql_servers.template(contents), DATA)
        else:
            mysql_servers.install_keys(machine, DATA)
        machine.run("sync", "-f", "/mnt", "/var/log")
    witness = Witness(lab) if nodes == 2 else None
    resource = "mysql main { data = %s  programs = %s  %s }" % (DATA, mysql_servers.PROGRAMS, settings)
    c = Cluster(lab, names, timing=timing, arbiter=witness.arbiter() if witness else "none", service=None,
                groups=[group_text(GROUP, names, lab.floating(), failback="manual", first=resource)])
    for node in c.nodes.values():
        node.machine.add_disk(node.state_dir + "-data", mib=32)  # haven-data's own state
    run(haven_program(), "keygen", c.key_path)
    c.witness = witness
    if witness:
        witness.serve("lab", c.key_path)
        witness.start()
    return c


def connect(machine):
    import pymysql
    return pymysql.connect(unix_socket=machine.path("/mnt/mysqld.sock"), user="root", autocommit=True, read_timeout=PATIENCE)


def ask(machine, *statements):
    """Returns the rows of the last statement."""
    with connect(machine) as connection:
        cursor = connection.cursor()
        for statement in statements:
            cursor.execute(statement)
        return cursor.fetchall()


def try_to_ask(machine, *statements):
    """Returns None while the server does not answer."""
    import pymysql
    with contextlib.suppress(pymysql.err.OperationalError):
        return ask(machine, *statements)
    return None


def describe(c):
    """The status and the end of the server's log on each node."""
    return "\n".join("--- %s\n%s%s" % (node.name, node.haven("status", check=False).stdout, node.machine.run(
        "sh", "-c", "tail -n 8 %s-data/*/mysql.log" % node.state_dir, check=False).stdout) for node in c.running())


def wait_until_equal(c, *tables):
    """Waits until all nodes have the same transactions, and the same rows in the tables."""
    seen = []

    def equal():
        seen[:] = [(try_to_ask(m, "select @@global.gtid_executed"), try_to_ask(m, "checksum table " + ", ".join(tables)))
                   for m in c.machines()]
        return all(each == seen[0] for each in seen) and None not in seen[0] and all(checksum is not None for _, checksum in seen[0][1])
    wait_for(equal, PATIENCE, lambda: "the nodes have the same data: %s\n%s" % (seen, describe(c)), 0.5)


class MySQLStorm(DatabaseStorm):
    LASTS = [0.3, 1.0, 4.5]

    def __init__(self, lab, seed, nodes, say=lambda text: None):
        self.random = random.Random(seed)
        self.lab, self.engine, self.bound, self.say = lab, "mysql", PATIENCE, say
        self.cluster = make_cluster(lab, nodes)
        self.cluster.guard.accept_blocked()
        self.address, self.faults, self.writer = self.cluster.address, [], None
        self.program, self.copies = "mysqld", 2

    def start(self):
        self.cluster.start(timeout=PATIENCE)
        self.writer = Writers(self, self.lab.add_client())
        self.writer.main.wait_commit(timeout=60)

    def all_power_cut(self, node):
        """`node` boots first, and may be alone long enough for the cluster to decide without the others."""
        with self.lab.replication_held_in_turn(*self.cluster.machines()):
            self.cluster.power_cut_all()

        def boot():
            self.cluster.power_on(node.name)
            time.sleep(self.random.choice([0, 4]))
            for name in self.cluster.nodes:
                if name != node.name:
                    self.cluster.power_on(name)
        return boot

    KINDS = [Storm.power_cut, Storm.power_cut, Storm.power_cut, all_power_cut, all_power_cut, DatabaseStorm.server_killed,
             DatabaseStorm.follower_killed, DatabaseStorm.data_killed, Storm.all_killed, Storm.core_killed, DatabaseStorm.server_frozen,
             Storm.machine_frozen, Storm.haven_frozen, Storm.partition, Storm.nodes_apart, Storm.one_way, DatabaseStorm.moved,
             DatabaseStorm.moved, Storm.standby]

    def inject(self, kind, node, lasts, judged):
        super().inject(kind, node, lasts, judged)
        for machine in self.cluster.machines():  # as an operator would, after looking at them
            machine.run("sh", "-c", "rm -rf %s/.haven/kept-*" % DATA)

    def check_copies(self):
        for writer in self.writer.all:
            writer.stop()
        wait_until_equal(self.cluster, "haven_rows.haven_rows", "shop.customers")
        self.check()
