"""haven-replay-binlog with the backups and binary logs of a real pair. test_database_guides.py executes the guide."""
import contextlib
import glob
import os
import shutil
import subprocess
import time

import pymysql
import pytest

import data_mariadb
from data_nodes import WAIT
from lab import wait_for
from lab.tools import ROOT, run

pytestmark = pytest.mark.skipif(bool(data_mariadb.lacking()), reason=data_mariadb.lacking() or "-")
new = pytest.fixture(scope="module")(data_mariadb.first_pair)
PROGRAM = os.path.join(ROOT, "src/database/mariadb/haven-replay-binlog")


def next_second():
    second = int(time.time()) + 1
    wait_for(lambda: time.time() > second + 0.05, 5, "the next second has begun", 0.05)
    return "@%d" % second


class History:
    """The orders 1 to 5, each in its own log, with backups after the first. Then all orders are deleted."""

    def __init__(self, g):
        self.place, self.alpha, self.beta = g.place, g.nodes["alpha"], g.nodes["beta"]
        self.socket, self.log = g.place + "/restore.sock", {}
        self.alpha.ask("create table shop.orders (id int)")
        self.before_backup = next_second()
        next_second()
        self.order(1)
        self.beta.ask("flush privileges")  # It takes the sequence number of order 2.
        for node in self.alpha, self.beta:
            run("mariadb-backup", "--no-defaults", "--backup", "--slave-info", "--user=root", "--datadir=" + node.data,
                "--socket=%s/haven.sock" % node.data, "--target-dir=%s.backup" % node.data)
        for number in range(2, 6):
            self.order(number)
        self.mistake = next_second()
        self.alpha.ask("delete from orders")
        wait_for(lambda: not self.beta.ask("select * from orders"), WAIT, self.beta.story)
        self.after_all = next_second()

    def order(self, number):
        for node in self.alpha, self.beta:
            node.ask("flush local binary logs")
            self.log[node.name, number] = node.ask("show master status")[0][0]
        self.alpha.ask("insert into orders values (%s)", number)
        wait_for(lambda: self.beta.ask("select * from orders where id = %s", number), WAIT, self.beta.story)

    def ask(self, sql):
        with pymysql.connect(unix_socket=self.socket, user="root", autocommit=True) as connection:
            cursor = connection.cursor()
            cursor.execute(sql)
            return [row[0] for row in cursor.fetchall()]

    def answers(self):
        with contextlib.suppress(pymysql.Error):
            return self.ask("select 1")
        return None

    def copy_logs(self, name, to, without=()):
        """`without` has the orders whose logs are missing; 0 stands for all earlier logs."""
        for path in glob.glob("%s/%s/haven-bin.*" % (self.place, name)):
            file = os.path.basename(path)
            if file not in [self.log.get((name, n)) for n in without] and not (0 in without and file < self.log[name, 1]):
                shutil.copy(path, to)
        return sorted(glob.glob("%s/*" % to), reverse=True)

    def replay(self, backup, until, logs):
        """Returns the result of the program, and the orders that it has left in the temporary server."""
        self.ask("delete from shop.orders")
        self.ask("insert into shop.orders values (1)")
        done = subprocess.run([PROGRAM, "%s/%s.backup" % (self.place, backup), self.socket, until, *logs], capture_output=True, text=True,
                              timeout=WAIT, check=False)
        return done, self.ask("select id from shop.orders order by id")


@pytest.fixture(scope="module")
def history(new):
    h = History(new)
    restored = h.place + "/restored"
    run("cp", "-a", h.beta.data + ".backup", restored)
    run("mariadb-backup", "--no-defaults", "--prepare", "--target-dir=" + restored)
    run("chown", "-R", "mysql:", restored)
    with subprocess.Popen(["/usr/sbin/mariadbd", "--defaults-file=%s/my.cnf" % h.place, "--datadir=" + restored, "--user=mysql",
                           "--socket=" + h.socket, "--tmpdir=" + h.place, "--skip-networking"], stderr=subprocess.DEVNULL) as server:
        try:
            wait_for(h.answers, WAIT, "the temporary server answers")
            yield h
        finally:
            server.kill()


@pytest.mark.parametrize("backup, node, without", [("beta", "beta", ()), ("beta", "alpha", ()), ("alpha", "alpha", ()),
                                                   ("beta", "alpha", (0, 1)), ("beta", "beta", (0,))])
def test_complete_logs_are_replayed(history, tmp_path, backup, node, without):
    done, orders = history.replay(backup, history.mistake, history.copy_logs(node, tmp_path, without))
    assert (done.returncode, orders) == (0, [1, 2, 3, 4, 5]), done


def test_all_logs_are_replayed_without_a_time(history, tmp_path):
    done, orders = history.replay("beta", "end", history.copy_logs("beta", tmp_path, (5,)))
    assert (done.returncode, orders) == (0, [1, 2, 3, 4]) and "replayed up to transaction 0-" in done.stdout, done


@pytest.mark.parametrize("backup, node, without, until, message", [
    ("beta", "beta", (3,), "mistake", "have a gap between"), ("beta", "alpha", (2,), "mistake", "have a gap between"),
    ("beta", "alpha", (4,), "end", "have a gap between"), ("alpha", "alpha", (2,), "mistake", "have a gap between"),
    ("beta", "beta", (0, 1, 2), "mistake", "do not continue from the end of the backup"),
    ("alpha", "beta", (), "mistake", "lack the end of the backup"), ("beta", "beta", (5,), "mistake", "later logs might be missing"),
    ("beta", "beta", (), "after_all", "later logs might be missing"), ("beta", "beta", (), "before_backup", "use an earlier backup"),
    ("beta", "beta", (), "14:61", "specify a time"), ("beta", "beta", (), "", "specify a time"),
    ("none", "beta", (), "end", "not a backup")])
def test_nothing_is_replayed_if_a_transaction_might_be_missing(history, tmp_path, backup, node, without, until, message):
    done, orders = history.replay(backup, getattr(history, until, until), history.copy_logs(node, tmp_path, without))
    assert (done.returncode, orders) == (1, [1]) and message in done.stderr, done


@pytest.mark.parametrize("size", [0, 100, 256, 500, -60])
def test_a_truncated_log_is_detected(history, tmp_path, size):
    logs, path = history.copy_logs("alpha", tmp_path), tmp_path / history.log["alpha", 3]
    path.write_bytes(path.read_bytes()[:size])
    done, orders = history.replay("beta", history.mistake, logs)
    assert (done.returncode, orders) == (1, [1]) and "Nothing was replayed" in done.stderr, done
