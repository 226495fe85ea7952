"""haven-data with real MariaDB servers whose options, storage engines or administrators could make a failover lose data."""
import glob
import os
import re
import shutil
import signal
import socket
import struct
import subprocess
import threading

import pytest

import data_mariadb
from data_mariadb import CONFIG, Writer
from data_nodes import WAIT, Group, groups
from lab import wait_for
from lab.haven import haven_program

pytestmark = pytest.mark.skipif(bool(data_mariadb.lacking()), reason=data_mariadb.lacking() or "-")
new = pytest.fixture(scope="module")(data_mariadb.first_pair)
group = pytest.fixture(groups)
COPIED = "finished copying the data"


def start_pair(group, options=""):
    g = group("alpha", "beta")
    with open(g.place + "/my.cnf", "w", encoding="ascii") as f:
        f.write(CONFIG + options)
    return (g, *g.first("alpha"))


def copies(node):
    return sum(COPIED in event for event in node.events)


def rejoin_with_a_new_copy(g, node, count):
    node.until("is not synchronous", data="stale")
    g.leave(node)
    wait_for(lambda: copies(node) == count, WAIT, node.story)
    g.join(node)


def wait_equal(g, table):
    def equal():
        return len({node.ask("checksum table %s extended" % table) for node in g.nodes.values()}) == 1
    wait_for(equal, WAIT, lambda: "\n".join(node.story() for node in g.nodes.values()))


def acknowledge_without_applying(g, replica):
    writer = Writer(g)
    writer.more()
    replica.close()  # it would start the thread again
    replica.ask("stop slave sql_thread")
    writer.more()
    return writer


def test_relay_log_options_do_not_discard_acknowledged_rows(group):
    """The last transaction is a compressed statement, which has an event type of its own."""
    g, alpha, beta = start_pair(group, "relay_log_recovery = 1\nrelay_log_index = other.index\nrelay_log_info_file = other.info\n"
                                "log_bin_compress = 1\nlog_bin_compress_min_len = 10\nreplicate_rewrite_db = 'shop->elsewhere'\n")
    writer = acknowledge_without_applying(g, beta)
    writer.ends = True
    writer.thread.join(WAIT)
    alpha.ask("create table shop.last (n int)")
    alpha.kill()
    beta.kill_server()
    beta.start()
    g.give(beta)
    beta.until("is the primary", role="leader", epoch=g.epoch)
    writer.check()
    assert beta.ask("show tables like 'last'")


@pytest.mark.parametrize("lost", ["haven-relay.0*", "master.info", "an event"])
def test_a_replica_with_an_unreadable_relay_log_is_not_promoted(group, lost):
    g, alpha, beta = start_pair(group)
    writer = acknowledge_without_applying(g, beta)
    writer.ends = True
    [status] = beta.ask("show slave status")
    alpha.kill()
    beta.kill_server()
    if lost == "an event":
        file, position = status[7:9]
        with open(os.path.join(beta.data, file), "r+b") as f:
            f.seek(position + 9)
            f.write(struct.pack("<I", 1))  # its length
    for path in glob.glob(os.path.join(beta.data, lost)):
        os.remove(path)
    beta.start()
    g.give(beta)
    beta.until("refuses", left=g.epoch, data="stale")
    g.give(beta, "chosen")  # the operator accepts the loss
    beta.until("is the primary", role="leader", epoch=g.epoch)
    beta.says("the relay log that could not be applied is saved")


def test_a_local_write_does_not_pass_for_a_transaction_of_the_primary(group):
    """Both have the same sequence number."""
    g, alpha, beta = start_pair(group)
    alpha.ask("create table shop.orders (n int)")
    wait_for(lambda: beta.ask("show tables like 'orders'"), WAIT, beta.story)
    beta.close()
    beta.ask("stop slave sql_thread")
    beta.ask("insert into shop.orders values (2)")
    alpha.ask("insert into shop.orders values (1)")
    alpha.kill()
    beta.start()
    g.give(beta)
    beta.says("cannot apply the relay log")
    assert beta.ask("select @@read_only") == ((1,),)


def fall_behind_purged_logs(g, primary, replica):
    """Causes a full copy of a replica that has no change of its own."""
    def purge():
        primary.ask("flush binary logs")
        primary.ask("purge binary logs to %s", primary.ask("show master status")[0][0])
        return len(primary.ask("show binary logs")) == 1
    g.leave(replica)
    replica.want("follow")
    replica.until("has stopped receiving", text="read-only; waiting for a primary")
    primary.ask("insert into orders values ('on both')")
    wait_for(purge, WAIT, primary.story, pause=0.5)
    g.tell()


def test_diverged_data_is_preserved_and_never_synchronous(group):
    """Data with rows of its own survives later copies. When haven stops taking copies, the replica stops acknowledging."""
    g, alpha, beta = start_pair(group)
    alpha.ask("create table shop.orders (note text)")
    wait_for(lambda: beta.ask("show tables like 'orders'"), WAIT, beta.story)
    for count in 1, 2, 3:
        beta.until("replicates", text="replicating from alpha")
        if count == 1:
            beta.ask("insert into orders values ('only on beta')")
        else:
            fall_behind_purged_logs(g, alpha, beta)
        rejoin_with_a_new_copy(g, beta, count)
    [kept] = glob.glob(beta.data + "/.haven/kept-*")
    beta.says(kept)
    with open(kept + "/shop/orders.ibd", "rb") as f:
        assert b"only on beta" in f.read()
    beta.until("replicates", text="replicating from alpha")
    beta.ask("insert into orders values ('only on beta')")
    beta.says("full copies of the primary's data did not fix this problem")
    beta.until("is not synchronous", data="stale")
    alpha.until("gets no acknowledgements", answers=[], complete=[])


def test_an_external_semi_synchronous_replica_ends_the_guarantee(group):
    """Writes pause until the group's replica is out of the set. It can join again when the external one is gone."""
    g, alpha, beta = start_pair(group)
    writer = Writer(g)
    writer.more()
    external = alpha.connect("root", "")
    external.cursor().execute("set @rpl_semi_sync_slave = 1, @master_binlog_checksum = 'CRC32', @mariadb_slave_capability = 4")
    external._execute_command(0x12, struct.pack("<IHI", 4, 0, 77))  # COM_BINLOG_DUMP: position, flags, server ID
    alpha.says("external replica")
    alpha.until("does not count beta", answers=[], waits=[])
    wait_for(lambda: alpha.ask("select id from information_schema.processlist where state = 'Waiting for backup lock'"), WAIT, alpha.story)
    g.leave(beta)
    writer.more()
    alpha.ask("kill %s", external.thread_id())
    g.join(beta)
    writer.check(beta)


def interrupt_an_update(node):
    node.ask("create table shop.stock (id int primary key, n int) engine = myisam select seq as id, 0 as n from seq_1_to_100")
    node.says("shop.stock (MyISAM)")

    def update():
        with pytest.raises(Exception, match="Lost connection"):
            node.ask("update shop.stock set n = 1 + if(id = 50, sleep(600), 0)")
    threading.Thread(target=update, daemon=True).start()
    wait_for(lambda: node.ask("select id from information_schema.processlist where state = 'User sleep'"), WAIT, node.story)
    os.kill(node.server(), signal.SIGKILL)
    node.until("has crashed", left=node.group.epoch)


@pytest.mark.parametrize("successor", ["beta", "alpha"])
def test_myisam_tables_are_equal_after_a_crash_of_the_primary(group, successor):
    """The server that is not the primary afterwards takes a new copy, whichever of them crashed."""
    g, alpha, beta = start_pair(group)
    interrupt_an_update(alpha)
    g.give(g.nodes[successor])
    rejoin_with_a_new_copy(g, alpha if successor == "beta" else beta, 1)
    wait_equal(g, "shop.stock")
    assert g.nodes[successor].ask("select sum(n) from stock") == ((0 if successor == "beta" else 49,),)
    if successor == "alpha":
        alpha.says("verify these tables: shop.stock (MyISAM)")
        assert not os.path.exists(beta.data + "/.haven/before/haven.redundant"), "only beta has the intact table"


def test_memory_tables_do_not_affect_other_tables(group):
    """A restart empties them on the replica. It still gets the rows that are copied out of them, and keeps replicating."""
    g, alpha, beta = start_pair(group)
    alpha.ask("create table shop.cart (id int primary key) engine = memory select seq as id from seq_1_to_3")
    alpha.ask("create table shop.orders (id int primary key) engine = innodb")
    alpha.says("shop.cart (MEMORY)")
    wait_for(lambda: beta.ask("show tables like 'orders'"), WAIT, beta.story)
    beta.want("down")
    beta.until("is down", role="down")
    g.tell()
    for statement in ("insert into orders select id from cart", "update cart set id = id + 10", "insert into cart values (4)",
                      "insert into orders select id from cart"):
        alpha.ask(statement)
    wait_equal(g, "shop.orders")
    wait_for(lambda: beta.ask("select @@slave_exec_mode") == (("STRICT",),), WAIT, beta.story)
    beta.until("is synchronous", data="marked")
    assert copies(beta) == 0


def test_haven_check_names_the_non_transactional_tables(group, tmp_path):
    g = group("alpha")
    alpha, = g.first("alpha")
    engines = ["MyISAM", "Aria", "MEMORY", "CSV"]
    for engine in *engines, "InnoDB":
        alpha.ask("create table shop.`plain-%s` (n int not null) engine = %s" % (engine, engine))
    for engine in "MyISAM", "InnoDB":
        alpha.ask("create table shop.parts_%s (n int) engine = %s partition by hash (n) partitions 2" % (engine, engine))
    alpha.ask("create view shop.everything as select 1")
    config = tmp_path / "haven.conf"
    config.write_text("""cluster lab { }
        node %(host)s { address = {192.0.2.1} }
        group shop { nodes = {%(host)s}  mariadb main { data = %(data)s } }
        """ % {"host": socket.gethostname().split(".")[0], "data": alpha.data})
    report = subprocess.run(["unshare", "--net", haven_program(), "-s", tmp_path / "socket", "check", config], capture_output=True,
                            text=True, check=False).stderr
    assert sorted(re.findall(r"shop\.\S+ \(\w+\)", report)) == sorted(
        ["shop.plain-%s (%s)" % (engine, engine) for engine in engines] + ["shop.parts_MyISAM (MyISAM)"]), report


def test_changes_at_run_time_are_undone(group):
    g, alpha, beta = start_pair(group)
    for variable, value, right in ("binlog_format", "'STATEMENT'", "ROW"), ("sync_binlog", 0, 1), ("innodb_flush_log_at_trx_commit", 2, 1):
        alpha.ask("set global %s = %s" % (variable, value))
        alpha.says("reset the server variable " + variable)
        assert alpha.ask("select @@global." + variable) == ((right,),)
    beta.close()
    for statement in "stop slave sql_thread", "set global replicate_ignore_db = 'shop'", "start slave sql_thread":
        beta.ask(statement)
    alpha.ask("create table shop.orders select 1 as n")
    beta.start()
    g.tell()
    rejoin_with_a_new_copy(g, beta, 1)
    wait_equal(g, "shop.orders")


def inserted_numbers(path):
    """Walks through the events of a binary log."""
    with open(path, "rb") as f:
        log, at, numbers = f.read(), 4, []
    while at < len(log):
        end = at + struct.unpack_from("<I", log, at + 9)[0]
        if log[at + 4] == 23:  # Write_rows: the value is followed by a checksum
            numbers += struct.unpack_from("<q", log, end - 12)
        at = end
    return numbers


@pytest.mark.parametrize("options", ["log_bin = {0}/mysql-bin.log", "log_bin_index = {0}/list", "log_basename = db1\nlog_bin = logs/bin"])
def test_a_crash_is_recognized_wherever_the_binary_log_is(group, options):
    """The log outlives a crash, a rollback and a new copy. The rolled-back transaction is saved as a binary log."""
    g = group("alpha", "beta")
    alpha, beta = g.nodes.values()
    for node in alpha, beta:
        os.mkdir(node.data + "-log")
        shutil.chown(node.data + "-log", node.user)
        node.config = node.data + ".cnf"
        with open(node.config, "w", encoding="ascii") as f:
            f.write(CONFIG + options.format(node.data + "-log") + "\n")
    Group.first(g, "alpha")  # with a new database, whose log has always been there
    writer = Writer(g)
    writer.more()
    with writer.paused:  # or beta might receive the row, and only its acknowledgment would be missing
        beta.stop_receiving()
    writer.stands()
    unacknowledged = writer.number
    alpha.kill()
    alpha.start()
    alpha.want("follow")
    alpha.says("did not shut down cleanly")
    beta.start()
    g.give(beta)
    g.join(alpha)
    [saved] = glob.glob(alpha.data + "/.haven/unreplicated-*")
    alpha.says(saved)
    assert inserted_numbers(saved) == [unacknowledged]
    assert copies(alpha) == 0
    alpha.until("replicates", text="replicating from beta")
    alpha.ask("insert into numbers values (-1)")
    rejoin_with_a_new_copy(g, alpha, 1)
    writer.more()
    writer.check(alpha)
    assert glob.glob(alpha.data + "/.haven/before/**/*bin.0*", recursive=True), "the diverged binary log is preserved"


def test_an_adopted_server_that_dies_during_its_demotion_saves_what_it_rolls_back(group):
    """The server is not a child of the restarted haven-data, which therefore gets no exit status."""
    g, alpha, beta = start_pair(group)
    writer = Writer(g)
    writer.more()
    with writer.paused:  # or beta might receive the row, and only its acknowledgment would be missing
        beta.stop_receiving()
    writer.stands()
    unacknowledged = writer.number
    alpha.close()
    alpha.start()
    alpha.want("follow")
    alpha.until("has begun the demotion")
    alpha.kill_server()
    alpha.says("did not shut down cleanly")
    beta.start()
    g.give(beta)
    g.join(alpha)
    assert [inserted_numbers(path) for path in glob.glob(alpha.data + "/.haven/unreplicated-*")] == [[unacknowledged]]
    writer.check(alpha)
