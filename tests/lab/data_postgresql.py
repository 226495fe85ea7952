"""PostgreSQL servers under haven-data, without a cluster. See data_nodes.py."""
import os
import pwd
import subprocess

import pytest

import data_nodes
from data_nodes import WAIT, Node, groups
from databases_hand import DEBIANS, missing
from databases_hand import POSTGRESQL as PROGRAMS
from lab import wait_for

needs_postgresql = pytest.mark.skipif(bool(missing("postgresql")), reason=missing("postgresql") or "-")
group = pytest.fixture(groups)


def as_postgres(*command):
    """Runs a program as the server's user; its output."""
    user = pwd.getpwnam("postgres")
    return subprocess.run(command, user=user.pw_uid, group=user.pw_gid, extra_groups=[], cwd="/", check=True, timeout=WAIT,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          env={"PATH": os.environ["PATH"], "LC_ALL": "C"}).stdout


def by_hand(node, order):
    """An administrator starts or stops its server."""
    subprocess.run([*node.group.inside, "setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", PROGRAMS + "/pg_ctl",
                    "-D", node.data, "-l", node.data + ".log", "-o", "-p %d" % node.port, "-w", order], cwd="/", check=True, timeout=WAIT)


class PostgreSQL(Node):
    engine, user = "postgresql", "postgres"
    words = {"programs": PROGRAMS if PROGRAMS != DEBIANS else ""}

    def log(self):
        return os.path.join(self.group.place, "state", self.name, "postgresql.log")

    def server(self):
        """The process number of the server; None: it does not run."""
        try:
            with open(os.path.join(self.data, "postmaster.pid")) as f:
                pid = int(f.readline())
            return pid if os.readlink("/proc/%d/cwd" % pid) == self.data else None
        except (OSError, ValueError):
            return None

    def connect(self, **more):
        import psycopg2
        connection = psycopg2.connect(host="127.0.0.1", port=self.port, user="postgres", dbname="postgres", connect_timeout=20,
                                      **more)
        connection.autocommit = True
        return connection

    def ask(self, sql, *values):
        connection = self.connect(options="-c synchronous_commit=local -c statement_timeout=60000")
        try:
            cursor = connection.cursor()
            cursor.execute(sql, values or None)
            return cursor.fetchall() if cursor.description else None
        finally:
            connection.close()

    def open_to_tests(self):
        """By the user's own file, which haven reads and leaves alone."""
        path = os.path.join(self.data, "pg_hba.conf")
        with open(path) as f:
            text = f.read()
        with open(path, "w") as f:
            f.write("host all all 127.0.0.1/32 trust\n" + text)

        def is_open():
            try:
                return self.ask("select 1")
            except Exception:
                return None
        wait_for(is_open, WAIT, lambda: "%s lets clients in\n%s" % (self.name, self.story()), pause=0.05)

    @staticmethod
    def insert(connection, number):
        """Whether it was acknowledged: a warning says that it is on this node alone."""
        connection.notices.clear()
        connection.cursor().execute("insert into numbers values (%s)", (number,))
        return not any("synchronous replication" in notice for notice in connection.notices)


class Group(data_nodes.Group):
    """Begins with the pair that was kept."""

    def first(self, name):
        """That pair goes on; who else there is joins it."""
        old = self.kept
        for node in self.nodes.values():
            if node.name in old.nodes:
                like = old.nodes[node.name]
                subprocess.run(["cp", "-aT", like.data, node.data], check=True)
                subprocess.run(["cp", "-aT", os.path.dirname(like.memory), os.path.dirname(node.memory)], check=True)
        self.set, self.serial, self.number = list(old.set), old.serial, old.number
        nodes, owner = self.start(), self.nodes[name]
        owner.until("runs", role="follower")
        self.give(owner)
        owner.until("leads", role="leader", epoch=self.epoch, complete=[n for n in self.set if n != name])
        for node in nodes:
            if node.name not in self.set:
                self.join(node)
        return nodes


new = pytest.fixture(scope="module")(data_nodes.first_pair(Group, PostgreSQL))


def make_server(node, use="create table mine as select 1 as a"):
    """A database of its own, as from before haven, that has been used and is stopped."""
    as_postgres(PROGRAMS + "/initdb", "-D", node.data, "-A", "trust", "--no-sync", "-E", "UTF8", "--locale=C.UTF-8")
    with open(node.data + "/postgresql.conf", "a") as f:
        f.write("port = %d\n" % node.port)
    by_hand(node, "start")
    node.ask(use)
    by_hand(node, "stop")


def says(node, *words):
    """Waits until its text has these words; it says `failed` then."""
    wait_for(lambda: node.seen.get("role") == "failed" and all(word in node.seen["text"] for word in words), WAIT,
             lambda: "%s says %s\n%s" % (node.name, words, node.story()))


def lose_log(alpha):
    """What it has written until now is nowhere in its log any more."""
    for setting in ("wal_keep_size = 0", "max_slot_wal_keep_size = '32MB'", "max_wal_size = '32MB'"):
        alpha.ask("alter system set " + setting)
    alpha.ask("select pg_reload_conf()")
    alpha.ask("create table if not exists large (t text)")
    for _ in range(4):
        alpha.ask("insert into large select repeat(md5(n::text), 30) from generate_series(1, 20000) n")
        alpha.ask("select pg_switch_wal()")
        alpha.ask("checkpoint")


def stop(node):
    node.want("down")
    node.until("is down", role="down")
    wait_for(lambda: not node.server(), WAIT, node.story)


def promote(g, node, begin="kept"):
    g.give(node, begin)
    node.until("is the primary", role="leader", epoch=g.epoch)


def switch_over(g, old, to):
    old.let_go()
    promote(g, to)
    g.join(old)


def shows(node, *words):
    wait_for(lambda: all(word in node.seen["text"] for word in words), WAIT, lambda: "the status has %s\n%s" % (words, node.story()))


def configure(node, text):
    with open(node.data + "/postgresql.conf", "a", encoding="utf-8") as f:
        f.write(text)
