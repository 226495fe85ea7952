"""haven-data with real MariaDB servers: statements on a replica that change no data, and the names of the binary logs."""
import contextlib
import glob
import os
import shutil
import signal

import pymysql
import pytest

import data_mariadb
from data_mariadb import CONFIG, Writer
from data_nodes import WAIT, groups
from lab import wait_for
from lab.tools import run

pytestmark = pytest.mark.skipif(bool(data_mariadb.lacking()), reason=data_mariadb.lacking() or "-")
new = pytest.fixture(scope="module")(data_mariadb.first_pair)
group = pytest.fixture(groups)
STATEMENTS = ["flush privileges", "FLUSH TABLES", "flush tables orders", "/* nightly */ flush status", "/*! FLUSH PRIVILEGES */",
              "flush logs", "flush\nerror logs, slow logs", "analyze table orders persistent for all", "optimize table `orders`",
              "check table orders", "alter table shop.`orders` analyze partition p0", "alter table orders optimize partition all"]
VERBS = """reload refresh flush-all-statistics flush-all-status flush-hosts flush-logs flush-privileges flush-binary-log flush-engine-log
    flush-error-log flush-general-log flush-relay-log flush-slow-log flush-status flush-tables flush-threads flush-user-resources""".split()


def start(group, *more, options=""):
    g = group("alpha", "beta", *more)
    with open(g.place + "/my.cnf", "w", encoding="ascii") as f:
        f.write(CONFIG + options)
    nodes = g.first("alpha")
    nodes[0].ask("create table shop.orders (id int) partition by hash (id) partitions 2")
    order(g, 1)
    return (g, *nodes)


def orders(node):
    with contextlib.suppress(pymysql.Error):
        return [row[0] for row in node.ask("select id from shop.orders order by id")]
    return None


def order(g, number, *nodes):
    """Writes the orders in sequence, and waits until the nodes have all of them once."""
    g.nodes[g.owner].ask("insert into shop.orders values (%s)", number)
    wait_orders(number, *(nodes or g.nodes.values()))


def wait_orders(number, *nodes):
    for node in nodes:
        wait_for(lambda node=node: orders(node) == list(range(1, number + 1)), WAIT, node.story)


def flush(node, times=3):
    for _ in range(times):
        node.ask("flush privileges")


def wait_examined(node):
    """Returns once haven has accepted the node's last local transaction."""
    [(history, number)] = node.ask("select @@gtid_binlog_state, @@server_id")
    [last] = [gtid for gtid in history.split(",") if "-%d-" % number in gtid]

    def recorded():
        assert_never_copied(node)
        with contextlib.suppress(FileNotFoundError), open(node.data + "/.haven/local-gtids", encoding="ascii") as f:
            return "maintenance %s " % last in f.read()
        return False
    wait_for(recorded, WAIT, node.story)


def assert_never_copied(*nodes):
    for node in nodes:
        assert not any("full copy" in event for event in node.events), node.story()


def stop(node):
    node.want("down")
    node.until("is down", role="down")
    node.close()


def switch_over(g, node):
    old = g.nodes[g.owner]
    g.move(node)
    g.join(old)


def fail_over(g, node):
    g.nodes[g.owner].kill()
    g.give(node)
    node.until("is the primary", role="leader", epoch=g.epoch)


def test_maintenance_under_load_causes_no_copy(group):
    g, alpha, beta = start(group)
    alpha.ask("create table numbers (n bigint) engine = myisam")  # A row that is applied twice would stay.
    writer = Writer(g)
    for statement in STATEMENTS:
        writer.more(5)
        beta.ask(statement)
    client = ["--no-defaults", "--socket=%s/haven.sock" % beta.data]
    run("mariadb-admin", *client, *VERBS)
    run("mariadb-admin", *client, "--local", "flush-error-log", "flush-engine-log", "flush-general-log", "flush-slow-log")  # logrotate
    run("mariadb-check", *client, "--analyze", "--all-databases")
    run("mariadb-check", *client, "--optimize", "shop")
    wait_examined(beta)
    beta.until("is synchronous", data="marked")
    for node in beta, alpha:
        switch_over(g, node)
        writer.more()
    writer.check(alpha, beta)
    assert_never_copied(alpha, beta)
    assert alpha.ask("select @@gtid_strict_mode") == ((1,),)


@pytest.mark.parametrize("overtaken", [False, True])
def test_a_replica_is_promoted_and_followed_after_a_flush(group, overtaken):
    """gamma is away, so it has to fetch beta's statements, and the transactions that have the same sequence numbers."""
    g, alpha, beta, gamma = start(group, "gamma")
    flush(gamma, 1)
    stop(gamma)
    flush(beta)
    last = 3 if overtaken else 1
    for number in range(2, last + 1):
        order(g, number, beta)
    fail_over(g, beta)
    alpha.start()
    gamma.start()
    g.join(gamma)
    wait_orders(last, gamma)
    order(g, last + 1)
    g.move(gamma)
    g.join(alpha)
    order(g, last + 2)
    assert_never_copied(alpha, beta, gamma)


def test_a_restarted_replica_remembers_a_flush_whose_log_has_expired(group):
    g, alpha, beta = start(group)
    flush(beta)
    wait_examined(beta)
    order(g, 2)
    beta.ask("flush binary logs")

    def purge():
        beta.ask("purge binary logs to %s", beta.ask("show master status")[0][0])
        return len(beta.ask("show binary logs")) == 1
    wait_for(purge, WAIT, beta.story)
    stop(beta)
    alpha.kill()
    beta.start()
    g.give(beta)
    beta.until("is the primary", role="leader", epoch=g.epoch)
    alpha.start()
    g.join(alpha)
    order(g, 3)
    switch_over(g, alpha)
    order(g, 4)
    assert_never_copied(alpha, beta)


def test_the_relay_log_is_applied_after_a_flush(group):
    g, alpha, beta = start(group)
    beta.close()
    beta.ask("stop slave sql_thread")
    flush(beta)
    for number in range(2, 7):
        order(g, number, alpha)
    alpha.kill()
    beta.kill_server()
    beta.start()
    g.give(beta)
    beta.until("is the primary", role="leader", epoch=g.epoch)
    assert orders(beta) == [1, 2, 3, 4, 5, 6]


def test_a_flush_on_a_demoted_primary_causes_no_copy(group):
    g, alpha, beta = start(group)
    stop(alpha)
    alpha.start()
    alpha.want("follow")
    alpha.until("runs", text="read-only; waiting for a primary")
    flush(alpha)
    g.give(beta)
    g.join(alpha)
    order(g, 2)
    assert_never_copied(alpha)


def test_a_flush_is_found_in_a_long_log_without_a_checkpoint(group):
    g, alpha, beta = start(group, options="log_bin_compress = 1\nlog_bin_compress_min_len = 10\n")
    beta.close()
    flush(beta, 1)
    with alpha.connect() as connection:
        for number in range(2, 1001):
            connection.cursor().execute("insert into shop.orders values (%s)", number)
    wait_orders(1000, beta)
    beta.ask("flush binary logs")
    flush(beta, 1)
    beta.start()
    g.tell()
    wait_examined(beta)


CHANGES = {"delete": "delete from orders", "analyze": "analyze delete from orders", "comment": "/* flush */ truncate orders",
           "partition": "alter table orders truncate partition all", "name": "create table flush (analyze_ int)",
           "repair": "repair table orders"}


@pytest.mark.parametrize("change", CHANGES)
def test_a_change_between_two_flushes_causes_a_copy(group, change):
    g, alpha, beta = start(group)
    flush(beta, 1)
    wait_examined(beta)
    with beta.connect("root", "", database="shop") as connection:
        for statement in CHANGES[change], "flush privileges":
            connection.cursor().execute(statement)
    beta.says("a client wrote directly to this replica")
    beta.says("finished copying the data")
    wait_orders(1, beta)
    assert not os.path.exists(beta.data + "/.haven/before/haven.redundant")


@pytest.mark.parametrize("restart", [False, True])
def test_a_change_that_replication_has_overtaken_prevents_the_promotion(group, restart):
    g, alpha, beta = start(group)
    wait_for(lambda: os.path.exists(beta.data + "/.haven/history"), WAIT, beta.story)
    beta.close()
    beta.ask("delete from orders")
    flush(beta, 1)
    for number in range(2, 6):
        order(g, number, alpha)
    wait_for(lambda: orders(beta) == [2, 3, 4, 5], WAIT, beta.story)
    alpha.kill()
    if restart:  # The server gets another server_id.
        beta.kill_server()
    beta.start()
    g.give(beta)
    beta.until("refuses", left=g.epoch, data="stale")
    assert beta.ask("select @@read_only") == ((1,),)


def test_the_files_of_a_release_are_read(group):
    """The samples of local-gtids and binlog-number."""
    g, alpha, beta = start(group)
    stop(beta)
    g.leave(beta)
    for path, text in ((beta.data + "/.haven/local-gtids", "server 77\nmaintenance 0-77-1001 0\n"),
                       (os.path.dirname(beta.memory) + "/binlog-number", "1234\n")):
        with open(path, "w", encoding="ascii") as f:
            f.write(text)
    with open(beta.data + "/haven-bin.state", "r+", encoding="ascii") as f:
        history = f.read()
        f.seek(0)
        f.write("0-77-1001\n" + history)
    beta.start()
    g.join(beta)
    assert "0-77-1001" in beta.ask("select @@gtid_binlog_state")[0][0]
    assert beta.ask("show master status")[0][0] == "haven-bin.001401"
    order(g, 2)
    assert_never_copied(beta)


def numbers_of_logs(node):
    return [int(name.rpartition(".")[2]) for name, *_ in node.ask("show binary logs")]


@pytest.mark.parametrize("loss", ["local write", "empty directory", "killed at its first start"])
def test_a_copy_reuses_no_name_of_a_binary_log(group, loss):
    g, alpha, beta = start(group)
    g.leave(beta)
    beta.close()
    for _ in range(5):  # haven-data does not see these.
        beta.ask("flush binary logs")
    highest = max(numbers_of_logs(beta))
    if loss == "local write":
        beta.ask("delete from orders")
    else:
        beta.kill_server()
        shutil.rmtree(beta.data)
    beta.start()
    g.tell()
    beta.says("finished copying the data")
    if loss == "killed at its first start":
        def logs():
            return [int(path.rpartition(".")[2]) for path in glob.glob(beta.data + "/haven-bin.[0-9]*")]
        wait_for(lambda: os.path.exists(beta.data + "/haven-bin.index") and len(logs()) > 0, WAIT, beta.story, pause=0.002)
        beta.process.send_signal(signal.SIGSTOP)
        assert min(logs()) > highest
        beta.kill()
        highest = max(logs())
        shutil.rmtree(beta.data)
        beta.start()
    g.join(beta)
    order(g, 2)
    assert min(numbers_of_logs(beta)) > highest
    assert all(os.path.getsize(path) > 0 for path in glob.glob(beta.data + "/haven-bin.[0-9]*"))
