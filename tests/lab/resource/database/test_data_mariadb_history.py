"""haven-data with real MariaDB servers: a replica counts only while its history is contained in the primary's."""
import contextlib
import os
import shutil
import signal
import subprocess

import pymysql
import pytest

import data_mariadb
from data_mariadb import CONFIG, Writer
from data_nodes import WAIT, groups
from lab import wait_for

pytestmark = pytest.mark.skipif(bool(data_mariadb.lacking()), reason=data_mariadb.lacking() or "-")
new = pytest.fixture(scope="module")(data_mariadb.first_pair)
group = pytest.fixture(groups)
DELETE = "delete from shop.orders where id = 1"


def start(group, *more):
    """Each server has its own GTID domain, and all have the order 1."""
    g = group("alpha", "beta", *more)
    for number, node in enumerate(g.nodes.values(), 1):
        node.config = node.data + ".cnf"
        with open(node.config, "w", encoding="ascii") as f:
            f.write(CONFIG + "gtid_domain_id = %d\n" % number)
    nodes = g.first("alpha")
    nodes[0].ask("create table shop.orders (id int primary key) select 1 as id")
    for node in nodes:
        wait_orders(node, [1])
    return (g, *nodes)


def wait_orders(node, expected):
    def equal():
        with contextlib.suppress(pymysql.Error):
            return [row[0] for row in node.ask("select id from shop.orders order by id")] == expected
        return False
    wait_for(equal, WAIT, node.story)


def run(connection, *statements):
    for statement in statements:
        connection.cursor().execute(statement)


def stop(node):
    node.want("down")
    node.until("is down", role="down")
    node.close()


def rejoin(g, node):
    node.until("is not synchronous", data="stale")
    g.leave(node)
    node.says("finished copying the data")
    g.join(node)


def wait_compared(g, replica):
    """Returns once the replica has compared its present history with the primary's."""
    record = replica.data + "/.haven/history"
    [(number,)] = g.nodes[g.owner].ask("select @@server_id")

    def recorded():
        with contextlib.suppress(FileNotFoundError), open(record, encoding="ascii") as f:
            return f.read().startswith("%d " % number)
        return False
    wait_for(recorded, WAIT, replica.story)


def assert_never_copied(*nodes):
    for node in nodes:
        assert not any("full copy" in event for event in node.events), node.story()


@contextlib.contextmanager
def outside_haven(node):
    """A server as the distribution starts it: without a binary log."""
    server = subprocess.Popen(["/usr/sbin/mariadbd", "--defaults-file=" + node.config, "--datadir=" + node.data, "--user=mysql",
                               "--socket=%s/haven.sock" % node.data, "--tmpdir=" + node.group.place, "--skip-networking",
                               "--skip-slave-start"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def answers():
        assert server.poll() is None
        with contextlib.suppress(pymysql.Error):
            return node.ask("select 1")
        return False
    wait_for(answers, WAIT, "the server answers")
    yield server


def change_outside_haven(node, statement, end=signal.SIGTERM):
    with outside_haven(node) as server:
        node.ask(statement)
        if end:
            server.send_signal(end)
            server.wait(WAIT)


@pytest.mark.parametrize("session", ["server_id = 77", "gtid_domain_id = 9, server_id = 77", "gtid_domain_id = 1, server_id = {}"])
def test_a_local_write_is_detected_whatever_its_gtid(group, session):
    """A session keeps the server_id that the server had when the session began."""
    g, alpha, beta = start(group)
    run(beta.connect("root", ""), "set " + session.format(alpha.ask("select @@server_id")[0][0]), DELETE)
    rejoin(g, beta)
    wait_orders(beta, [1])
    assert not os.path.exists(beta.data + "/.haven/before/haven.redundant")


def test_a_local_write_is_detected_after_replication_has_passed_it(group):
    g, alpha, beta = start(group)
    alpha.ask("insert into shop.orders values (2)")
    wait_orders(beta, [1, 2])
    wait_compared(g, beta)
    beta.close()
    run(beta.connect("root", ""), "set global gtid_strict_mode = 0", "set gtid_domain_id = 1, server_id = 77", DELETE)
    for number in 3, 4:
        alpha.ask("insert into shop.orders values (%s)", number)
    wait_orders(beta, [2, 3, 4])
    beta.start()
    g.tell()
    rejoin(g, beta)
    wait_orders(beta, [1, 2, 3, 4])
    assert not os.path.exists(beta.data + "/.haven/before/haven.redundant")


def test_a_replayed_log_is_detected_after_the_primary_has_overtaken_it(group):
    g, alpha, beta = start(group)
    [(log, begin, *_)] = alpha.ask("show master status")
    alpha.ask("insert into shop.orders values (2)")
    replay = subprocess.run(["mariadb-binlog", "--no-defaults", "--start-position=%d" % begin, os.path.join(alpha.data, log)],
                            check=True, stdout=subprocess.PIPE).stdout
    alpha.ask("delete from shop.orders where id = 2")
    wait_compared(g, beta)
    wait_for(lambda: beta.ask("select @@gtid_slave_pos") == alpha.ask("select @@gtid_binlog_pos"), WAIT, beta.story)
    os.kill(beta.process.pid, signal.SIGSTOP)
    subprocess.run(["mariadb", "--no-defaults", "--socket=%s/haven.sock" % beta.data], input=replay, check=True)
    alpha.ask("insert into shop.orders values (3)")
    wait_orders(beta, [1, 2, 3])
    os.kill(beta.process.pid, signal.SIGCONT)
    rejoin(g, beta)
    wait_orders(beta, [1, 3])


def test_restarting_replication_does_not_hide_a_local_write(group):
    g, alpha, beta = start(group)
    wait_compared(g, beta)
    beta.close()
    run(beta.connect("root", ""), "stop slave", "set server_id = 77", DELETE)
    beta.start()
    g.tell()
    rejoin(g, beta)
    wait_orders(beta, [1])


def test_a_write_just_before_the_failover_prevents_the_promotion(group):
    g, alpha, beta = start(group)
    alpha.kill()
    position = sum(int(gtid.split("-")[2]) for gtid in beta.ask("select @@gtid_binlog_pos")[0][0].split(","))
    run(beta.connect("root", ""), "set server_id = 77", DELETE)
    wait_for(lambda: beta.seen["position"] > position, WAIT, beta.story)
    g.give(beta)
    beta.until("refuses", left=g.epoch, data="stale")
    assert beta.ask("select @@read_only") == ((1,),)
    g.give(beta, "chosen")  # the operator accepts the loss
    beta.until("is the primary", role="leader", epoch=g.epoch)


@pytest.mark.parametrize("origin", ["primary", "local write"])
def test_the_new_primary_fetches_only_what_the_other_replica_got_from_the_primary(group, origin):
    g, alpha, beta, gamma = start(group, "gamma")
    wait_compared(g, beta)
    beta.want("follow")
    beta.until("has stopped receiving", text="read-only; waiting for a primary")
    if origin == "primary":
        session = alpha.connect("root", "")
        session._execute_command(3, "insert into shop.orders values (2)")  # COM_QUERY; never acknowledged
        wait_orders(gamma, [1, 2])
    alpha.kill()
    if origin == "local write":
        gamma.ask(DELETE)
    g.give(beta)
    beta.until("is the primary", role="leader", epoch=g.epoch)
    for node in beta, gamma:
        wait_orders(node, [1, 2] if origin == "primary" else [1])
    if origin == "primary":
        g.join(gamma)
        assert_never_copied(gamma)


def test_a_domain_that_the_new_primary_never_received_is_not_taken_for_a_deleted_one(group):
    g, alpha, beta, gamma = start(group, "gamma")
    wait_compared(g, gamma)
    beta.stop_receiving()
    session = alpha.connect("root", "")
    run(session, "set gtid_domain_id = 9")
    session._execute_command(3, "insert into shop.orders values (2)")  # COM_QUERY; never acknowledged
    wait_orders(gamma, [1, 2])
    alpha.kill()
    beta.start()  # it does not know the last primary's server_id, and so fetches nothing
    g.give(beta)
    beta.until("is the primary", role="leader", epoch=g.epoch)
    wait_orders(gamma, [1])


@pytest.mark.parametrize("before, after", [("stop", signal.SIGTERM), ("stop", signal.SIGKILL), ("stop", None),
                                           ("kill", signal.SIGTERM), ("kill", signal.SIGKILL), ("unseen stop", signal.SIGTERM)])
def test_a_replica_that_ran_outside_haven_is_copied_again(group, before, after):
    """`before` ends haven's server, and `after` the other one."""
    g, alpha, beta = start(group)
    if before == "unseen stop":
        shut_down_unseen(beta)
    elif before == "kill":
        beta.ask("flush local engine logs")  # without the binary log, the server could not recover a prepared transaction
        beta.kill()
    else:
        stop(beta)
    change_outside_haven(beta, DELETE, after)
    beta.start()
    g.tell()
    rejoin(g, beta)
    wait_orders(beta, [1])
    assert not os.path.exists(beta.data + "/.haven/before/haven.redundant")


def test_a_replica_that_ran_outside_haven_is_not_promoted(group):
    g, alpha, beta = start(group)
    alpha.kill()
    stop(beta)
    change_outside_haven(beta, DELETE)
    beta.start()
    g.give(beta)
    beta.until("refuses", left=g.epoch, data="stale")


def test_the_last_primary_keeps_what_it_did_outside_haven(group):
    g, alpha, beta = start(group)
    stop(beta)
    stop(alpha)
    change_outside_haven(alpha, "insert into shop.orders values (2)")
    g.start()
    g.give(alpha)
    alpha.until("is the primary", role="leader", epoch=g.epoch)
    rejoin(g, beta)
    wait_orders(beta, [1, 2])


def shut_down_unseen(node):
    node.close()
    os.kill(node.server(), signal.SIGTERM)
    wait_for(lambda: not node.processes(), WAIT, node.story)


def test_restarts_and_switchovers_under_load_cause_no_copy(group):
    g, alpha, beta = start(group)
    writer = Writer(g)
    for end in stop, shut_down_unseen, data_mariadb.MariaDB.kill:
        writer.more()
        old = g.nodes[g.owner]
        g.move(beta if old is alpha else alpha)
        g.join(old)
        writer.more()
        end(old)
        g.leave(old)
        writer.more()
        old.start()
        g.join(old)
        wait_compared(g, old)
    writer.check(alpha, beta)
    assert_never_copied(alpha, beta)


def test_purged_logs_and_a_deleted_domain_cause_no_copy(group):
    g, alpha, beta = start(group)
    run(alpha.connect("root", ""), "set gtid_domain_id = 9", "insert into shop.orders values (2)")
    alpha.ask("insert into shop.orders values (3)")
    wait_orders(beta, [1, 2, 3])
    wait_compared(g, beta)
    alpha.ask("flush binary logs")

    def delete_domain():
        alpha.ask("purge binary logs to %s", alpha.ask("show master status")[0][0])
        with contextlib.suppress(pymysql.Error):
            alpha.ask("flush binary logs delete_domain_id = (9)")
        return "9" not in [gtid.split("-")[0] for gtid in alpha.ask("select @@gtid_binlog_pos")[0][0].split(",")]

    def forgotten():
        with open(beta.data + "/.haven/history", encoding="ascii") as f:
            return "9-" in f.read()
    wait_for(delete_domain, WAIT, alpha.story)
    wait_for(forgotten, WAIT, beta.story)
    stop(beta)
    stop(alpha)
    g.start()
    g.give(alpha)
    alpha.until("is the primary", role="leader", epoch=g.epoch, complete=["beta"])
    wait_compared(g, beta)
    beta.until("is synchronous", data="marked")
    assert_never_copied(beta)


def test_a_primary_that_began_as_a_copy_has_a_shorter_history(group):
    g, alpha, beta = start(group)
    for number in 77, 78:
        run(alpha.connect("root", ""), "set server_id = %d" % number, "insert into shop.orders values (%d)" % number)
    stop(beta)
    g.leave(beta)
    shutil.rmtree(beta.data)
    beta.start()
    g.join(beta)
    assert "-77-" not in beta.ask("select @@gtid_binlog_state")[0][0]
    g.move(beta)
    g.join(alpha)
    wait_compared(g, alpha)
    assert_never_copied(alpha)
