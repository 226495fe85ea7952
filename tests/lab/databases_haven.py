"""Databases under haven in the lab: servers with a database of their own, and a storm upon them.

    c = make_cluster(lab, "postgresql")            # alpha and beta, a witness; alpha has a database from before haven
    c.start(timeout=60)
    storm = DatabaseStorm(lab, "postgresql", seed) # three nodes, no arbiter
    storm.start(); storm.run(20); storm.check()"""
import os
import random
import time

import databases
import mysql_servers
from databases_hand import DEBIANS, POSTGRESQL
from databases_hand import missing as no_server
from lab import now, wait_for
from lab.haven import NAMES, Cluster, group_text, haven_program
from lab.storm import Storm
from lab.tools import PG_VERSION, built, run
from lab.witness import Witness

GROUP = "shop"
SETTINGS = {
    "unix_socket_directories": "/var/lib/postgresql", "max_wal_size": "128MB", "min_wal_size": "64MB", "shared_buffers": "32MB",
    "listen_addresses": "*"}

MARIADB = {"socket": "/srv/mysqld.sock", "innodb_buffer_pool_size": "32M", "innodb_log_file_size": "16M",
           "performance_schema": 0, "skip-name-resolve": 1}


def missing(engine):
    """Why this machine cannot have such a database under haven, or None."""
    try:
        built("haven-data")
        built("haven-data-%s.so" % engine)
    except FileNotFoundError as error:
        return str(error)
    return no_server(engine)


class PostgreSQL:
    """Debian's: the package makes an empty database on each server."""
    resource = "postgresql main { data = /var/lib/postgresql/%s/main }" % PG_VERSION
    places = {"lib": "/var/lib/postgresql", "etc": "/etc/postgresql", "log": "/var/log/postgresql"}
    user, program, copies, client = "postgres", "postgres", 16, {}

    @staticmethod
    def use(machine):
        machine.run("pg_ctlcluster", PG_VERSION, "main", "start")
        machine.run("psql", "-h", "127.0.0.1", "-U", "postgres", "-c", "create table customers (name text)")
        machine.run("pg_ctlcluster", PG_VERSION, "main", "stop")

    @staticmethod
    def install(machine, settings):
        machine.run("pg_createcluster", PG_VERSION, "main", "--", "-A", "trust", "-k", "--no-sync")
        machine.run("sh", "-c", "cat >>/etc/postgresql/%s/main/pg_hba.conf" % PG_VERSION, input="host all all 10.77.0.0/16 trust\n")
        machine.run("sh", "-c", "cat >>/etc/postgresql/%s/main/postgresql.conf" % PG_VERSION,
                    input="".join("%s = '%s'\n" % pair for pair in {**SETTINGS, **settings}.items()))


class MariaDB:
    """A plain one, and an account for the lab's clients."""
    resource = "mariadb main { data = /srv/data }"
    places = {"lib": "/srv", "etc": "/etc/mysql"}
    user, program, copies, client = "mysql", "mariadbd", 2, {"user": "app"}  # root could write into a follower

    @staticmethod
    def bootstrap(machine, text):
        machine.run("setpriv", "--reuid=mysql", "--regid=mysql", "--clear-groups", "mariadbd", "--defaults-file=/etc/mysql/my.cnf",
                    "--datadir=/srv/data", "--bootstrap", input=text)

    @staticmethod
    def use(machine):
        MariaDB.bootstrap(machine, "create database shop;\nuse shop;\ncreate table customers (name text);\n")

    @staticmethod
    def install(machine, settings):
        machine.run("sh", "-c", "cat >/etc/mysql/my.cnf", input="[mariadbd]\n" + "".join(
            "%s = %s\n" % pair for pair in {**MARIADB, **settings}.items()))
        # in the machines' common /tmp another server deletes what it takes for its own
        machine.run("env", "TMPDIR=/srv", "mariadb-install-db", "--defaults-file=/etc/mysql/my.cnf", "--datadir=/srv/data", "--user=mysql",
                    "--skip-test-db", "--auth-root-authentication-method=normal", "--force")
        MariaDB.bootstrap(machine, "use mysql;\nflush privileges;\ncreate user app@'%' identified by '';\n"
                                   "grant all on haven_rows.* to app@'%';\n")


class MySQL(MariaDB):
    resource = "mysql main { data = /srv/data  programs = %s }" % mysql_servers.PROGRAMS
    program = "mysqld"

    @staticmethod
    def use(machine):
        machine.run("cp", "-aT", mysql_servers.template(), "/srv/data")

    @staticmethod
    def install(machine, settings):
        machine.run("sh", "-c", "cat >/etc/mysql/my.cnf", input=mysql_servers.option_file({**mysql_servers.SMALL, **settings}))
        mysql_servers.install_keys(machine, "/srv/data")


class OtherPostgreSQL(PostgreSQL):
    """Of any release, as its own makers install it: all lies in the data."""
    resource = "postgresql main { data = /var/lib/postgresql/main  programs = %s }" % POSTGRESQL
    places = {"lib": "/var/lib/postgresql"}

    @staticmethod
    def as_user(machine, program, *words):
        machine.run("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", os.path.join(POSTGRESQL, program), "-D",
                    "/var/lib/postgresql/main", *words)

    @staticmethod
    def use(machine):
        OtherPostgreSQL.as_user(machine, "pg_ctl", "-w", "-l", "/var/lib/postgresql/log", "start")
        machine.run(POSTGRESQL + "/psql", "-h", "127.0.0.1", "-U", "postgres", "-c", "create table customers (name text)")
        OtherPostgreSQL.as_user(machine, "pg_ctl", "-w", "stop")

    @staticmethod
    def install(machine, settings):
        OtherPostgreSQL.as_user(machine, "initdb", "-A", "trust", "-k", "--no-sync")
        for name, text in (("pg_hba.conf", "host all all 10.77.0.0/16 trust\n"),
                           ("postgresql.conf", "".join("%s = '%s'\n" % pair for pair in {**SETTINGS, **settings}.items()))):
            machine.run("sh", "-c", "cat >>/var/lib/postgresql/main/" + name, input=text)


ENGINES = {"postgresql": PostgreSQL if POSTGRESQL == DEBIANS else OtherPostgreSQL, "mariadb": MariaDB}
# Tests that run for each of ENGINES use statements that MySQL lacks. It has its own in test_mysql.py.
ALL_ENGINES = {**ENGINES, "mysql": MySQL}


def make_server(lab, engine, name, disk=None):
    """A machine with directories of its own for the database; with `disk` its data lies on one of that size."""
    kind, place, mounts = ALL_ENGINES[engine], os.path.join(lab.directory, name + "-disk"), []
    os.chmod(lab.directory, 0o755)
    for directory, where in kind.places.items():
        own = os.path.join(place, directory)
        os.makedirs(own)
        run("chown", kind.user + ":", own)
        if directory == "lib" and disk:
            run("mkfs.ext4", "-q", "-m", "0", "-E", "root_owner=%s" % run("id", "-u", kind.user).strip() + ":" +
                run("id", "-g", kind.user).strip(), own + ".ext4", disk)
            mounts.append("disk:%s.ext4:%s" % (own, where))
        else:
            mounts.append("bind:%s:%s" % (own, where))
    return lab.add_node(name, mounts=mounts)


def make_cluster(lab, engine, nodes=2, disk=None, settings=None, **named):
    """A lab.haven.Cluster with the group "shop"; two nodes have a witness, three need none."""
    names = NAMES[:nodes]
    for name in names:
        ALL_ENGINES[engine].install(make_server(lab, engine, name, disk), settings or {})
    ALL_ENGINES[engine].use(lab.machines[names[0]])
    witness = Witness(lab) if nodes == 2 else None
    c = Cluster(lab, names, arbiter=witness.arbiter() if witness else "none", service=None, groups=[
        group_text(GROUP, names, lab.floating(), failback="manual", first=ALL_ENGINES[engine].resource)], **named)
    c.witness = witness
    if witness:
        run(haven_program(), "keygen", c.key_path)
        witness.serve("lab", c.key_path)
        witness.start()
    return c


class Writers:
    """One over the floating address, whose service is measured, and one for each node that goes to that node whatever
    the others say: what a former owner acknowledges has to be there, too."""

    def __init__(self, storm, client):
        user = ALL_ENGINES[storm.engine].client
        self.main = databases.Writer(client, storm.engine, storm.address, clients=2, **user)
        self.all = [self.main] + [databases.Writer(client, storm.engine, m.address["front"], retry=0.3, interval=0.05, **user)
                                  for m in storm.cluster.machines()]

    def since(self, when):
        return [a for a in self.main.acks()[-1000:] if a.sent > when]

    def longest_gap(self, start, end):
        return self.main.longest(start, end)


class DatabaseStorm(Storm):
    """Faults upon a database; what has to hold is that each acknowledged row is there, and that commits come again without
    a word from anybody."""

    GROUP = GROUP
    LASTS = [0.3, 1.0, 2.5, 6.0]  # the last ones are longer than any lease
    EACH = 10  # faults, after which the rows are counted

    def __init__(self, lab, engine, seed, nodes=3, bound=60, say=lambda text: None):
        self.random = random.Random(seed)
        self.lab, self.engine, self.bound, self.say = lab, engine, bound, say
        self.cluster = self.make_cluster(nodes)
        self.cluster.guard.accept_blocked()
        self.address, self.faults, self.writer = self.cluster.address, [], None
        self.program, self.copies = ALL_ENGINES[engine].program, min(nodes, ALL_ENGINES[engine].copies)

    def make_cluster(self, nodes):
        return make_cluster(self.lab, self.engine, nodes, disk="700M")

    def start(self):
        self.cluster.start(timeout=120)
        self.writer = Writers(self, self.lab.add_client())
        self.writer.main.wait_commit(timeout=60)

    def pick(self):
        names, owner = list(self.cluster.nodes), self.cluster.owner(GROUP)
        return self.cluster[owner if owner and self.random.random() < 0.6 else self.random.choice(names)]

    def forgive(self):
        pass  # nobody types `haven clear`

    def server(self, node):
        """Its first process."""
        servers = {pid: parent for pid, (parent, program, _) in node.machine.processes().items() if program == self.program}
        return [pid for pid, parent in servers.items() if parent not in servers]

    def crash(self, node, pids):
        with self.lab.replication_held_in_turn(node.machine):
            node.machine.kill(pids)

    def server_killed(self, node):
        self.crash(node, self.server(node))

    def backend_killed(self, node):
        """As the kernel does when memory is short: PostgreSQL starts all the others anew."""
        pids = node.machine.pids(self.program)
        if pids:
            self.crash(node, [self.random.choice(pids)])

    def follower_killed(self, node):
        owner = self.cluster.owner(GROUP)
        self.server_killed(self.cluster[self.random.choice([n for n in self.cluster.nodes if n != owner])])

    def server_frozen(self, node):
        return self.frozen(node, node.machine.pids(self.program))

    def data_killed(self, node):
        node.machine.kill([pid for pid, p in node.processes().items() if p[1] == "haven-data"])

    def disk_full(self, node):
        place = ALL_ENGINES[self.engine].places["lib"]
        node.machine.run("sh", "-c", "for size in 1M 4k 4k; do dd if=/dev/zero bs=$size >>%s/filler; done 2>/dev/null" % place,
                         check=False)
        return lambda: node.machine.run("rm", "-f", place + "/filler")

    def moved(self, node):
        node.haven("move", GROUP, self.random.choice(list(self.cluster.nodes)), check=False)

    def two_at_once(self, node):
        """Each upon a node of its own."""
        other = self.random.choice([n for n in self.cluster.nodes.values() if n is not node])
        undo = [self.random.choice(self.SINGLE)(self, n) for n in (node, other)]
        return lambda: [u() for u in undo if u]

    SINGLE = [Storm.power_cut, Storm.all_killed, Storm.supervisor_killed, Storm.haven_frozen, Storm.machine_frozen, server_killed,
              backend_killed, server_frozen, disk_full]
    KINDS = SINGLE + [Storm.core_killed, Storm.core_frozen, Storm.cable_pulled, Storm.port_dead, Storm.nodes_apart, Storm.one_way,
                      Storm.partition, Storm.lossy, moved, moved, Storm.standby, Storm.left, data_killed, follower_killed, two_at_once]

    def whole(self):
        """Whether as many nodes as can have a copy that may take over. MariaDB waits for one other, not for two."""
        groups = (self.cluster.running()[0].status() or {}).get("groups", [])
        return sum(copy["counts"] for group in groups for copy in group.get("copies", [])) >= self.copies

    def wait_whole(self):
        begun = now()
        wait_for(self.whole, 2 * self.bound, lambda: "%d nodes may take over\n%s" % (self.copies, "\n".join(
            n.haven("status", check=False).stdout for n in self.cluster.running())), 0.1)
        self.say("      whole after %.1f s" % (now() - begun))

    def run(self, faults):
        for number in range(faults):
            if number == 0:
                self.one_when_healthy()
            else:
                if self.random.random() < 0.7:  # else the next fault meets them while they still mend the last one
                    self.wait_whole()
                self.one()
            if number % self.EACH == self.EACH - 1:
                self.check()
        self.lab.heal()
        self.cluster.wait_well(120)
        self.wait_whole()
        self.rule.conclude(len(self.faults), self.say)
        return self.faults

    def check(self):
        """Every acknowledged row is in the database that leads, once. Returns how many there are."""
        return databases.check(self.writer.all, patience=self.bound)

    def check_copies(self):
        """All nodes have all rows, in the end."""
        for writer in self.writer.all:
            writer.stop()
        begun = now()
        for machine in self.cluster.machines():
            while True:
                try:
                    databases.check(self.writer.all, host=machine.address["front"], patience=self.bound)
                    break
                except AssertionError:
                    if now() > begun + self.bound:
                        raise
                    time.sleep(0.5)

    def rows(self):
        return sum(len(w.acks()) for w in self.writer.all) if self.writer else 0

    def story(self):
        """The cluster's, and what the servers have said last."""
        parts, place = [self.cluster.story()], ALL_ENGINES[self.engine].places["lib"]
        for name, node in self.cluster.nodes.items():
            if node.machine.powered:
                parts.append("--- %s: status\n%s" % (name, node.haven("status", check=False).stdout))
                parts.append("--- %s: disk and processes\n%s" % (name, node.machine.run(
                    "sh", "-c", "df -m %s; du -xm %s | sort -n | tail -12; ps axfo pid,stat,args" % (place, place), check=False).stdout))
            log = os.path.join(self.lab.directory, name + "-disk", "log")
            for path in sorted(os.listdir(log)) if os.path.exists(log) else ():
                with open(os.path.join(log, path), encoding="utf-8", errors="replace") as f:
                    parts.append("--- %s: %s\n%s" % (name, path, "".join(f.readlines()[-30:])))
        return "\n".join(parts)
