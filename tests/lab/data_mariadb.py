"""MariaDB servers for data_nodes.py, and what tests of them begin with."""
import os
import pwd
import shutil
import signal
import subprocess
import tempfile
import time

import data_nodes
from data_nodes import WAIT, Node
from lab import wait_for
from lab.machine import arguments_of, is_settings_query
from lab.tools import run

CONFIG = """[mariadbd]
innodb_buffer_pool_size = 16M
innodb_log_file_size = 8M
innodb_temp_data_file_path = ibtmp1:2M:autoextend
performance_schema = 0
"""


def lacking():
    for program in "mariadbd", "mariadb-install-db", "mariabackup", "mbstream":
        if shutil.which(program, path="/usr/sbin:/usr/bin") is None:
            return "there is no " + program
    try:
        pwd.getpwnam("mysql")
        import pymysql
    except (KeyError, ImportError) as why:
        return str(why)
    return "" if pymysql else "there is no pymysql"


class MariaDB(Node):
    engine, user = "mariadb", "mysql"
    config = None  # an option file of its own, instead of the group's
    texts = frozenset()  # all that it has said of itself

    @property
    def seen(self):
        return self.newest

    @seen.setter
    def seen(self, what):
        self.newest, self.texts = what, self.texts | {what.get("text") or ""}

    def start(self, **more):
        config = self.config or os.path.join(self.group.place, "my.cnf")
        if not os.path.exists(config):
            with open(config, "w") as f:
                f.write(CONFIG)
        return super().start(config=config, **more)

    def log(self):
        return os.path.join(os.path.dirname(self.memory), "mariadb.log")

    def server(self):
        """The process number of the server; None: it does not run."""
        for pid in self.processes():
            try:
                if os.readlink("/proc/%d/exe" % pid).endswith("/mariadbd") and not is_settings_query("mariadbd", arguments_of(pid)):
                    return pid
            except OSError:
                pass
        return None

    def connect(self, user="shop", password="shop", **more):
        import pymysql
        return pymysql.connect(unix_socket=self.data + "/haven.sock", user=user, password=password, autocommit=True, **more)

    def ask(self, sql, *values):
        connection = self.connect("root", "", read_timeout=WAIT)
        try:
            cursor = connection.cursor()
            try:
                cursor.execute("use shop")
            except Exception:
                pass
            cursor.execute(sql, values)
            return cursor.fetchall()
        finally:
            connection.close()

    def open_to_tests(self):
        self.ask("create database if not exists shop")
        self.ask("create user if not exists shop@localhost identified by 'shop'")
        self.ask("grant all on shop.* to shop@localhost")

    @staticmethod
    def insert(connection, number):
        return connection.cursor().execute("insert into shop.numbers values (%s)", (number,)) == 1

    def says(self, words, timeout=WAIT):
        wait_for(lambda: words in self.seen.get("text", "") or any(words in e for e in self.events), timeout,
                 lambda: "%s says %r\n%s" % (self.name, words, self.story()), pause=0.01)

    def stop_receiving(self):
        """What the owner writes now, nobody else has."""
        self.close()  # haven-data would begin again
        self.ask("stop slave io_thread")

    def stop_server(self):
        os.kill(self.server(), signal.SIGSTOP)

    def go_on(self):
        os.kill(self.server(), signal.SIGCONT)


class Group(data_nodes.Group):
    """Begins with the pair that was kept."""

    def first(self, name):
        """That pair goes on; what more nodes there are get a copy of the last one's data, and do not count yet."""
        old = self.kept
        for new, node in self.nodes.items():
            like = old.nodes.get(new, old.nodes["beta"])
            subprocess.run(["cp", "-aT", like.data, node.data], check=True)
            with open(node.data + "/haven-bin.index", "r+", encoding="utf-8") as f:
                text = f.read().replace(like.data + "/", node.data + "/")
                f.seek(0)
                f.write(text)
                f.truncate()
            if like.name == new:
                subprocess.run(["cp", "-a", os.path.dirname(like.memory), os.path.dirname(node.memory)], check=True)
            else:
                os.remove(node.data + "/haven.mark")
        self.set = [n for n in old.set if n in self.nodes]
        self.serial, self.number = old.serial, old.number
        nodes = self.start()
        for node in nodes:  # who finds nobody asks again a second later
            node.until("runs", role="follower")
        self.give(self.nodes[name])
        self.nodes[name].until("leads", role="leader", epoch=self.epoch, complete=[n for n in self.set if n != name])
        return nodes

    def move(self, new):
        """As the core does it: the old owner lets go, then the other is given the group."""
        old, begun = self.nodes[self.owner], time.monotonic()
        self.owner = None  # clients find nobody
        old.let_go()
        self.owner = old.name
        self.give(new)
        new.until("leads", role="leader", epoch=self.epoch)
        return time.monotonic() - begun


first_pair = data_nodes.first_pair(Group, MariaDB)


class Times(list):
    """Rows, and the longest time between two."""
    longest, last = 0.0, None

    def append(self, row):
        now = time.monotonic()
        self.longest, self.last = max(self.longest, now - (self.last or now)), now
        super().append(row)


class Writer(data_nodes.Writer):
    def __init__(self, group):
        super().__init__(group)
        self.acknowledged = Times(self.acknowledged)

    def stands(self):
        """Its row is written, and waits for a confirmation that does not come."""
        owner, before = self.group.nodes[self.group.owner], None

        def waits():
            nonlocal before
            seen = owner.ask("select variable_value from information_schema.global_status where variable_name in"
                             " ('rpl_semi_sync_master_wait_sessions', 'rpl_semi_sync_master_yes_tx') order by variable_name")
            same, before = seen == before, seen
            return same and seen[0][0] != "0"
        wait_for(waits, WAIT, lambda: "rows wait\n%s" % owner.story(), pause=0.2)

    def check(self, *nodes):
        """Each acknowledged row is in the owner's data, and soon in the others' that are named."""
        super().check()
        for node in nodes:
            def missing(node=node):
                import pymysql
                try:
                    return set(self.acknowledged) - {row[0] for row in node.ask("select n from numbers")}
                except pymysql.err.OperationalError:  # its server is being started anew
                    return set(self.acknowledged)
            wait_for(lambda: not missing(), WAIT, lambda: "%s lacks %s\n%s" % (node.name, sorted(missing())[:20], node.story()))
            assert not node.ask("select n from numbers group by n having count(*) > 1"), "%s has rows twice" % node.name
        assert len(self.acknowledged) > 20


def start_plainly(node, config):
    """A server as a distribution starts it, of before haven."""
    own = ["env", "TMPDIR=" + tempfile.mkdtemp(dir=node.group.place)]  # two servers in one lose their temporary tables
    shutil.chown(own[1].partition("=")[2], node.user)
    run(*own, "mariadb-install-db", "--defaults-file=" + config, "--datadir=" + node.data, "--user=mysql", "--force")
    server = subprocess.Popen([*own, "/usr/sbin/mariadbd", "--defaults-file=" + config, "--datadir=" + node.data, "--user=mysql"],
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def answers():
        try:
            return node.ask("select 1")
        except Exception:
            return False
    wait_for(answers, WAIT, lambda: "a plain server answers")
    return server


def make_certificate(directory, *addresses):
    """A self-signed certificate, which is its own certificate authority."""
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2", "-subj", "/CN=db",
        "-addext", "subjectAltName=" + ",".join("IP:" + a for a in addresses), "-keyout", directory + "/key.pem",
        "-out", directory + "/cert.pem")
    os.chmod(directory + "/key.pem", 0o644)
