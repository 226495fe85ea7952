"""The mysql resource with real servers (mysql_cluster.py). A full copy takes long, so each test checks several things."""
import concurrent.futures
import contextlib
import glob
import json
import os

import pytest

import databases
import databases_haven
import mysql_cluster
import mysql_servers
from databases_haven import GROUP
from handovers import hand_role_back_and_forth
from lab import wait_for
from lab.haven import haven_program
from lab.health import wait_cleared, wait_problem
from lab.server import installed
from mysql_cluster import DATA, PATIENCE, ask, connect, describe, try_to_ask, wait_until_equal

MISSING = databases_haven.missing("mysql")
pytestmark = [pytest.mark.memory, pytest.mark.skipif(bool(MISSING), reason=MISSING or "-")]
pymysql = pytest.importorskip("pymysql")
COPIED = "taking a full copy of the data from"


@pytest.fixture
def make(request, lab):
    """make(...) -> a cluster that has not been started; takes what mysql_cluster.make_cluster() takes."""
    made = request.node.haven_clusters = []

    def one(*arguments, **named):
        made.append(mysql_cluster.make_cluster(lab, *arguments, **named))
        return made[-1]
    yield one
    for c in made:
        c.check_end()


@pytest.fixture
def start(make):
    """Like `make`, but returns when a replica is synchronous."""
    def one(*arguments, **named):
        c = make(*arguments, **named)
        c.start(timeout=PATIENCE)
        wait_synchronous(c)
        return c
    return one


def copies(node):
    return {copy["node"]: copy for group in (node.status() or {}).get("groups", []) for copy in group["copies"]}


def replicates(c, name, source):
    return copies(c[name]).get(name, {}).get("text", "").startswith("replicating from %s" % source)


def wait(c, condition, what):
    return wait_for(condition, PATIENCE, lambda: "%s\n%s" % (what, describe(c)), 0.2)


def wait_synchronous(c):
    def has_replica():
        owner, names = c.owner(GROUP), {name for name, copy in copies(c.running()[0]).items() if copy["counts"]}
        return len(names) == 2 and owner in names and all(replicates(c, name, owner) for name in names - {owner})
    wait(c, has_replica, "a replica is synchronous")


def said(c, name, words):
    """How often the node's haven-data has logged the words."""
    return sum(words in line and "haven-data: " in line for line in c[name].log().splitlines())


def wait_said(c, name, words, times=1):
    wait(c, lambda: said(c, name, words) >= times, "%s logs %r" % (name, words))


def private(c, name, pattern):
    return c.machine(name).run("sh", "-c", "ls -d %s/.haven/%s" % (DATA, pattern), check=False).stdout.split()


def write_to_replica(c, machine, statement):
    """haven turns super_read_only on again, and may be faster."""
    wait(c, lambda: try_to_ask(machine, "set global super_read_only = 0", statement) is not None, "the replica is written to")


def customers(machine):
    return {name for name, in try_to_ask(machine, "select name from shop.customers") or ()}


@contextlib.contextmanager
def written(c, clients=2):
    """Clients write through the virtual IP meanwhile. Afterwards, each acknowledged row must be there."""
    writer = databases.Writer(c.lab.add_client(), "mysql", c.address, clients=clients, interval=0.02, retry=0.1, user="app")
    writer.wait_commit(timeout=60)
    yield writer
    writer.wait_commit(timeout=PATIENCE)
    writer.stop()
    databases.check([writer])


@contextlib.contextmanager
def unreplicated(c):
    """Meanwhile, beta receives nothing from another server."""
    c.machine("beta").run("nft", "add table ip test; add chain ip test in { type filter hook input priority 0; };"
                                 " add rule ip test in tcp sport 3306 drop")
    yield
    c.machine("beta").run("nft", "delete table ip test")


@contextlib.contextmanager
def waiting_commit(c, name, customer):
    """Yields the future of an INSERT that is waiting for an acknowledgment."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        insert = pool.submit(ask, c.machine(name), "insert into shop.customers values ('%s')" % customer)
        wait(c, lambda: insert.done() or ask(c.machine(name), "show global status like 'Rpl_semi_sync_source_wait_sessions'")[0][1] != "0",
             "the commit waits")
        assert not insert.done(), insert.result()
        yield insert


def test_handover_switchover_and_failover(start):
    c = start()
    alpha, beta = c.machines()
    with written(c) as writer:
        assert customers(beta) == {"first"}
        with pytest.raises(pymysql.err.OperationalError, match="super-read-only"):
            ask(beta, "insert into shop.customers values ('root')")
        with pytest.raises(pymysql.err.OperationalError, match="MyISAM is disabled"):
            ask(alpha, "create table shop.stock (n int) engine = myisam")
        for name in "beta", "alpha":
            c.move_when_fit(GROUP, name)
            writer.wait_commit(timeout=60)
            wait_synchronous(c)
        assert (said(c, "alpha", COPIED), said(c, "beta", COPIED)) == (0, 1), "a switchover needs no copy"
        with c.lab.replication_held(alpha):
            c.power_cut("alpha")
        c.wait_group(GROUP, "beta", timeout=60)
        writer.wait_commit(timeout=60)
        c.power_on("alpha")
        wait_synchronous(c)
        print("longest time without a commit: %.2f s" % writer.longest(writer.acks()[0].sent))
    wait_until_equal(c, "haven_rows.haven_rows", "shop.customers")
    assert not private(c, "alpha", "kept-*")


def test_a_primary_that_has_sent_a_copy_is_found_by_the_next_helper(start):
    """The server has lost its lock on ibdata1. A primary that haven overlooked would keep accepting writes."""
    c = start(options={"innodb_doublewrite": 0, "innodb_temp_data_file_path": "temporary:12M:autoextend"})
    alpha = c.machine("alpha")
    server = alpha.pids("mysqld")
    with written(c) as writer:
        alpha.run("sed", "-i", "s/mysqld.sock/next.sock/", "/etc/mysql/my.cnf")  # This applies only from the next start.
        alpha.kill(pid for pid, process in c["alpha"].processes().items() if process[1] == "haven-data")
        writer.wait_commit(timeout=60)
        c.move_when_fit(GROUP, "beta")
        wait_synchronous(c)
        assert alpha.pids("mysqld") == server and ask(alpha, "select @@super_read_only") == ((1,),)


def test_installed_predecessors_of_the_plugins_do_no_harm(start):
    installed = "".join("insert into mysql.plugin values ('rpl_semi_sync_{0}', 'semisync_{0}.so');\n".format(role)
                        for role in ("master", "slave"))
    c = start(contents=mysql_servers.CONTENTS + installed)
    ask(c.machine("alpha"), "insert into shop.customers values ('second')")
    assert ask(c.machine("alpha"), "show global status like 'Rpl_semi_sync_source_yes_tx'")[0][1] == "1"


def test_a_stop_does_not_acknowledge_a_waiting_commit(start):
    """A clean shutdown of MySQL would report success to the client."""
    c = start(settings="synchronous-strict = yes")
    with unreplicated(c), waiting_commit(c, "alpha", "unconfirmed") as insert:
        c.haven("stop", GROUP, check=False, timeout=PATIENCE)
        with pytest.raises(pymysql.err.OperationalError):
            insert.result(timeout=PATIENCE)
    c.haven("start", GROUP, check=False)
    c.wait_group(GROUP, timeout=PATIENCE)
    wait_synchronous(c)
    wait_until_equal(c, "shop.customers")


@pytest.mark.parametrize("means", ["statement", "signal"])
def test_a_shutdown_outside_haven_does_not_acknowledge_a_waiting_commit(start, means):
    c = start(settings="synchronous-strict = yes")
    alpha = c.machine("alpha")
    server = alpha.pids("mysqld")
    with unreplicated(c), waiting_commit(c, "alpha", "unconfirmed") as insert:
        if means == "statement":
            try_to_ask(alpha, "shutdown")
        else:
            alpha.run("sh", "-c", "kill $(cat %s/haven.pid)" % DATA)
        with pytest.raises(pymysql.err.OperationalError):
            insert.result(timeout=PATIENCE)
    wait(c, lambda: alpha.pids("mysqld") != server, "the server exits")
    assert "Shutdown complete" in alpha.run("sh", "-c", "cat %s-data/*/mysql.log" % c["alpha"].state_dir).stdout
    c.wait_group(GROUP, timeout=PATIENCE)
    wait_synchronous(c)
    wait_until_equal(c, "shop.customers")


def test_a_server_without_the_preloaded_library_is_reported(start):
    def reported():
        return [p["node"] for p in c["alpha"].status()["problems"] if p["code"] == "data-unsafe-shutdown"]
    c = start(options={"bind-address": "*"})  # Without the library, a replica cannot listen on the virtual IP alone.
    beta, library = c.machine("beta"), os.path.join(os.path.dirname(haven_program()), "haven-preload-mysql.so")
    beta.run("mount", "--bind", "/dev/null", library)
    beta.kill(beta.pids("mysqld"))
    assert wait(c, reported, "the missing library is reported") == ["beta"]
    beta.run("umount", library)
    wait_synchronous(c)
    c.haven("database", "restart", GROUP, "beta", timeout=PATIENCE)
    wait(c, lambda: not reported(), "the problem ends")


def test_a_transaction_that_only_the_former_primary_has_is_saved_and_removed(start):
    c = start(settings="synchronous-strict = yes", timing={"dead": "10s"})  # The power fails before beta leaves the synchronous set.
    alpha = c.machine("alpha")
    with unreplicated(c), waiting_commit(c, "alpha", "unconfirmed") as insert:
        c.power_cut("alpha")
        assert insert.exception()
    c.wait_group(GROUP, "beta", timeout=60)
    with waiting_commit(c, "beta", "blocking") as insert:  # This commit keeps the clone plugin from finishing.
        c.power_on("alpha")
        with pytest.raises(pymysql.err.OperationalError):
            insert.result(timeout=PATIENCE)
    wait_said(c, "beta", "their blocked commits prevent a replica from copying")
    wait_synchronous(c)
    ask(c.machine("beta"), "insert into shop.customers values ('confirmed')")
    wait_until_equal(c, "shop.customers")
    assert customers(alpha) == {"first", "blocking", "confirmed"}
    [saved] = private(c, "alpha", "unreplicated-*")
    assert "unconfirmed" in alpha.run(mysql_servers.PROGRAMS + "/mysqlbinlog", "--no-defaults", "-v", saved).stdout
    assert private(c, "alpha", "before/haven.redundant")


def test_a_killed_replica_applies_its_relay_log_before_its_promotion(start):
    c = start()
    alpha, beta = c.machines()
    with written(c) as writer, connect(beta) as backup:
        backup.cursor().execute("flush tables with read lock")
        for _ in range(5):
            writer.wait_commit()
        c.power_cut("alpha")
        beta.kill(beta.pids("mysqld"))
        c.wait_group(GROUP, "beta", timeout=PATIENCE)


def test_a_replica_that_lost_its_relay_log_in_a_power_cut_is_not_promoted(start):
    c = start()
    with written(c) as writer:
        with connect(c.machine("beta")) as backup:
            backup.cursor().execute("flush tables with read lock")
            for _ in range(5):
                writer.wait_commit()
            c.power_cut_all()
        c.power_on("beta")
        c.wait_group(GROUP, state="blocked", timeout=PATIENCE)
        c.power_on("alpha")
        c.wait_group(GROUP, "alpha", timeout=PATIENCE)
        wait_synchronous(c)
    wait_until_equal(c, "haven_rows.haven_rows")


def test_a_lock_on_the_replica_does_not_prevent_a_failover(start):
    c = start()
    with written(c) as writer, connect(c.machine("beta")) as backup:
        backup.cursor().execute("flush tables with read lock")
        writer.wait_commit()
        c.power_cut("alpha")
        c.wait_group(GROUP, "beta", timeout=60)


def test_an_administrator_intervenes(start):
    c = start()
    alpha, beta = c.machines()
    ask(alpha, "set persist sync_binlog = 0", "set persist max_connections = 77")
    wait_said(c, "alpha", "reset the server variable sync_binlog")
    assert ask(alpha, "select @@global.sync_binlog") == ((1,),)

    ask(alpha, "drop user 'haven:follow:beta'@'%s'" % beta.address["front"])
    for name in c.nodes:
        wait_said(c, name, "created haven's database accounts again")

    ask(beta, "set persist super_read_only = 0", "set persist_only relay_log_recovery = 1", "set persist max_connections = 77")
    c.haven("database", "restart", GROUP, "beta", timeout=PATIENCE)
    assert ask(beta, "select @@super_read_only, @@relay_log_recovery, @@max_connections") == ((1, 0, 77),)

    ask(alpha, "insert into shop.customers values ('second')")
    c.haven("database", "pause", GROUP, "beta")
    ask(alpha, "insert into shop.customers values ('paused')")
    assert "paused" not in customers(beta)
    ask(beta, "stop replica io_thread", "reset replica")
    wait_said(c, "beta", "might have lost transactions that it had received")
    wait_until_equal(c, "shop.customers")
    wait_synchronous(c)
    assert said(c, "beta", COPIED) == 1

    ask(beta, "flush privileges")
    write_to_replica(c, beta, "insert into shop.customers values ('local')")
    try_to_ask(beta, "flush privileges")
    wait_said(c, "beta", "has transactions that alpha lacks")
    wait_said(c, "beta", "finished copying", 2)
    wait_synchronous(c)
    wait_until_equal(c, "shop.customers")
    assert ask(beta, "select @@max_connections") == ((77,),), "a full copy keeps the node's persisted variables"


def log_numbers(machine):
    return [int(name.rpartition(".")[2]) for name, *_ in ask(machine, "show binary logs")]


def test_maintenance_on_the_replica_causes_no_copy(start):
    c = start()
    alpha, beta = c.machines()
    with connect(alpha) as backup:  # The lock delays the adoption, so the request can be seen.
        backup.cursor().execute("flush tables with read lock")
        [(uuid,)] = ask(beta, "flush privileges", "select @@server_uuid")
        wait(c, lambda: ask(alpha, "select is_used_lock('haven:empty:%s:1')" % uuid)[0][0] or said(c, "beta", COPIED) > 1, "beta reacts")
        assert said(c, "beta", COPIED) == 1
    before = ask(beta, "select @@global.gtid_executed")
    for statement in ("flush privileges", "flush status", "flush tables", "/* nightly */ flush error logs", "flush logs",
                      "analyze table shop.customers", "optimize table shop.customers", "check table shop.customers"):
        try_to_ask(beta, statement)  # super_read_only refuses some.
    write_to_replica(c, beta, "optimize table shop.customers")
    beta.run(mysql_servers.PROGRAMS + "/mysqladmin", "--no-defaults", "-S", "/mnt/mysqld.sock", "reload", "flush-logs", "flush-status",
             "flush-tables")
    assert ask(beta, "select @@global.gtid_executed") != before
    ask(alpha, "insert into shop.customers values ('second')")
    wait_until_equal(c, "shop.customers")

    # alpha has adopted the GTIDs, so it needs none of beta's logs.
    ask(beta, "purge binary logs to '%s'" % ask(beta, "flush binary logs", "show binary logs")[-1][0])
    c.move_when_fit(GROUP, "beta")
    wait_synchronous(c)
    ask(alpha, "flush privileges")
    c.power_cut("beta")
    c.wait_group(GROUP, "alpha", timeout=PATIENCE)
    ask(alpha, "insert into shop.customers values ('third')")
    c.power_on("beta")
    wait_synchronous(c)
    wait_until_equal(c, "shop.customers")
    assert (said(c, "alpha", COPIED), said(c, "beta", COPIED)) == (0, 1)


def test_a_copy_with_a_power_cut_reuses_no_name_of_a_binary_log(start):
    c = start()
    beta = c.machine("beta")
    ask(beta, *["flush binary logs"] * 3)
    highest = max(log_numbers(beta))
    write_to_replica(c, beta, "insert into shop.customers values ('local')")
    wait_said(c, "beta", "finished copying", 2)
    c.power_cut("beta")
    c.power_on("beta")
    wait(c, lambda: replicates(c, "beta", "alpha"), "beta replicates")
    wait_until_equal(c, "shop.customers")
    assert min(log_numbers(beta)) > highest


def test_scheduled_events_run_on_the_primary_only(start):
    c = start()
    alpha, beta = c.machines()
    ask(alpha, "create table shop.runs (id serial, event char(3), server int unsigned)", *(
        "create event shop.`%s` on schedule every 1 second %s do insert into shop.runs (event, server) values ('%s', @@server_id)" %
        (name, status, name) for name, status in (("on", "enable"), ("off", "disable"))))
    wait(c, lambda: beta.run("cat", DATA + "/.haven/disabled-events", check=False).stdout == "73686F70.6F6666", "beta has the list")
    c.move_when_fit(GROUP, "beta")
    ran_on_beta = "select distinct event from shop.runs where server = @@server_id having (select count(*) from shop.runs" \
                  " where server = @@server_id) > 2"
    assert wait(c, lambda: ask(beta, ran_on_beta), "an event runs on beta") == (("on",),)
    wait_synchronous(c)
    assert ask(alpha, "select @@event_scheduler") == (("OFF",),) and said(c, "alpha", COPIED) == 0


def test_rebuild_and_adopt(start):
    c = start()
    alpha, beta = c.machines()
    c.haven("database", "rebuild", GROUP, "beta", timeout=PATIENCE)
    assert private(c, "beta", "before/haven.redundant") and not private(c, "beta", "scratch")
    ask(alpha, "clone local data directory '/mnt/backup'", "insert into shop.customers values ('mistake')")
    c.haven("stop", GROUP, timeout=PATIENCE)
    wait(c, lambda: not alpha.pids("mysqld"), "the server stops")
    alpha.run("sh", "-c", "cp -a {0}/*.pem /mnt/backup && rm -r {0} /var/log/mysql/* && mv /mnt/backup {0}".format(DATA))
    c.haven("database", "adopt", GROUP, "alpha", "--accept-loss", timeout=PATIENCE)
    c.haven("start", GROUP, check=False)
    c.wait_group(GROUP, "alpha", timeout=PATIENCE)
    ask(alpha, "insert into shop.customers values ('restored')")
    wait_until_equal(c, "shop.customers")
    assert customers(beta) == {"first", "restored"}
    assert private(c, "beta", "before/shop") and not private(c, "beta", "before/haven.redundant")


def begin_stalled_backup(alpha, pool):
    """Returns a backup that lasts until its disk is thawed. The server hardly limits the rate of a small backup, so that can end
    before the freeze. The redo log is copied last."""
    for directory in ("/mnt/backups/%d" % number for number in range(10)):
        backup = pool.submit(ask, alpha, "clone local data directory '%s'" % directory)
        wait_for(lambda d=directory: os.path.exists(alpha.path(d + "/ibdata1")), PATIENCE, "the backup begins", 0.002)
        alpha.run("fsfreeze", "-f", "/mnt/backups")
        if not glob.glob(alpha.path(directory + "/#innodb_redo/*")):
            return backup
        alpha.run("fsfreeze", "-u", "/mnt/backups")
        backup.result()
        alpha.run("rm", "-r", directory)
    raise AssertionError("no backup was frozen while it copied the tables")


def test_a_copy_waits_for_a_backup_and_keeps_its_scratch_server(start):
    c = start()
    alpha = c.machine("alpha")
    os.mkdir(alpha.path("/mnt/backups"))
    alpha.add_disk("/mnt/backups", mib=400)
    os.chmod(alpha.path("/mnt/backups"), 0o777)
    ask(alpha, "set global clone_max_data_bandwidth = 1")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        backup = begin_stalled_backup(alpha, pool)
        try:
            ask(alpha, "set global clone_max_data_bandwidth = 0")
            rebuild = pool.submit(c.haven, "database", "rebuild", GROUP, "beta", timeout=2 * PATIENCE)
            wait(c, lambda: rebuild.done() or "until alpha has finished another copy" in copies(c["beta"])["beta"]["text"], "beta waits")
            assert not rebuild.done(), rebuild.result()
        finally:
            alpha.run("fsfreeze", "-u", "/mnt/backups")
        backup.result()
        rebuild.result()
    assert said(c, "beta", "cannot copy") == 0
    wait_until_equal(c, "shop.customers")


def test_the_old_data_is_deleted_if_the_disk_has_no_room_for_a_second_copy(start):
    c = start()
    alpha, beta = c.machines()
    ask(alpha, "create table shop.photos (id serial, image longblob)", *["insert into shop.photos (image) values (repeat('x', 2e6))"] * 20)
    wait_until_equal(c, "shop.photos")
    disk = os.statvfs(beta.path("/mnt"))
    beta.run("fallocate", "-l", disk.f_bavail * disk.f_frsize - 150 * 2 ** 20, "/mnt/filler")
    c.haven("database", "rebuild", GROUP, "beta", timeout=2 * PATIENCE)
    assert said(c, "beta", "deleting the old data") == 1
    assert said(c, "beta", "cannot copy the data from alpha: Clone estimated database size") == 1
    wait_until_equal(c, "shop.photos")


def test_an_empty_database_is_created_on_nodes_with_long_names(start):
    c = start(contents=None, names=["database-frankfurt-1", "database-frankfurt-2"])
    assert ask(c.machine(c.owner(GROUP)), "select plugin from mysql.user where user = 'root'") == (("auth_socket",),)


def test_three_nodes(start):
    c = start(3, "delay = \"gamma=1h\"")
    alpha, beta, gamma = c.machines()
    wait(c, lambda: replicates(c, "gamma", "alpha"), "gamma replicates")
    ask(alpha, "insert into shop.customers values ('late')")
    c.move_when_fit(GROUP, "beta")
    wait(c, lambda: replicates(c, "gamma", "beta"), "gamma follows")
    assert customers(gamma) == {"first"}
    c.reconfigure(c.text.replace("delay = \"gamma=1h\"", ""))
    for node in c.running():
        node.haven("reload")
    with written(c) as writer:
        wait(c, lambda: "late" in customers(gamma), "gamma catches up")
        c.move_when_fit(GROUP, "gamma")
        writer.wait_commit(timeout=60)
        wait_synchronous(c)
    wait_until_equal(c, "haven_rows.haven_rows", "shop.customers")
    assert said(c, "gamma", COPIED) == 1
    assert len(ask(gamma, "select user from mysql.user where user like 'haven:confirm:%' and account_locked = 'N'")) == 1


def test_a_replica_is_synchronous_throughout_each_handover(start):
    c = start(3)
    wait(c, lambda: replicates(c, "beta", "alpha") and replicates(c, "gamma", "alpha"), "both replicas replicate")
    replicas = sorted(c["alpha"].status()["groups"][0]["copies"][1:], key=lambda copy: not copy["counts"])
    with written(c) as writer:
        hand_role_back_and_forth(c, writer, *(copy["node"] for copy in replicas))


def test_a_replica_that_has_run_outside_haven_takes_a_full_copy(start):
    c = start()
    beta = c.machine("beta")
    c["beta"].stop()
    server = beta.start("mysqld", *mysql_servers.AS_USER, mysql_servers.SERVER, "--defaults-file=/etc/mysql/my.cnf", "--skip-replica-start")
    wait(c, lambda: customers(beta), "the server answers")
    ask(beta, "set sql_log_bin = 0", "delete from shop.customers", "shutdown")
    wait(c, lambda: not beta.pids("mysqld"), "the server stops\n" + server.output())
    c["beta"].start()
    wait_said(c, "beta", "finished copying")
    wait_synchronous(c)
    assert customers(beta) == {"first"} and not private(c, "beta", "before/haven.redundant")


@pytest.mark.parametrize("name", ["alpha", "beta"])
def test_a_full_disk_loses_nothing(start, name):
    c = start()
    with written(c) as writer:
        c.machine(name).run("sh", "-c", "for place in /mnt /var/log; do for size in 1M 4k 4k; do"
                                        " dd if=/dev/zero bs=$size >>$place/filler; done; done 2>/dev/null", check=False)
        wait(c, lambda: c.owner(GROUP) == "beta" if name == "alpha" else not copies(c["alpha"])["beta"]["counts"], "haven reacts")
        writer.wait_commit(timeout=PATIENCE)
        c.machine(name).run("rm", "/mnt/filler", "/var/log/filler")
        wait_synchronous(c)
    wait_until_equal(c, "haven_rows.haven_rows")


def test_service_returns_after_a_fault_that_all_nodes_share(start):
    c = start()
    with written(c):
        c.machine("alpha").run("sh", "-c", "echo max_conections = 5 >>/etc/mysql/my.cnf")  # The nodes share this file.
        for machine in c.machines():
            machine.kill(machine.pids("mysqld"))
        for node in c.running():
            wait(c, lambda: node.machine.run("sh", "-c", "cat %s-data/*/mysql.log" % node.state_dir).stdout.count("unknown variable") >= 4,
                 "four starts fail")
        wait(c, lambda: c["alpha"].status()["health"] == "critical", "health is critical")
        c.machine("alpha").run("sed", "-i", "/max_conections/d", "/etc/mysql/my.cnf")
        wait_synchronous(c)
    wait_until_equal(c, "haven_rows.haven_rows")


def test_certificates_are_verified(make):
    c = make(settings="replication-tls = verify  replication-ca = /etc/mysql/ca.pem",
             options={"ssl_cert": "/etc/mysql/ca.pem", "ssl_key": "/etc/mysql/key.pem"})
    alpha, beta = c.machines()
    alpha.run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=shop", "-keyout", "/etc/mysql/key.pem",
              "-out", "/etc/mysql/ca.pem", "-addext", "subjectAltName = IP:" + alpha.address["front"] + ", IP:" + beta.address["front"])
    alpha.run("chown", "mysql", "/etc/mysql/key.pem")
    c.start(timeout=PATIENCE)
    wait_synchronous(c)
    assert ask(beta, "select ssl_verify_server_cert, cast(ssl_ca as char) from mysql.slave_master_info") == ((1, "/etc/mysql/ca.pem"),)


def test_what_cannot_be_made_safe_is_refused_without_a_change(make):
    c = make(contents=mysql_servers.CONTENTS + "create table shop.stock (n int) engine = myisam;\n"
                                               "create table shop.carts (n int) engine = memory;\n",
             options={"innodb_directories": "/srv", "rpl_semi_sync_master_enabled": 1, "max_conections": 5, "validate_password.policy": 0})
    alpha = c.machine("alpha")
    with open(alpha.path(DATA + "/mysqld-auto.cnf"), "w", encoding="ascii") as f:
        json.dump({"Version": 2, "mysql_dynamic_variables": {"sync_binlog": {"Value": "0"}}}, f)
    listing = ["sh", "-c", "find %s -type f -printf '%%p %%s %%T@\\n' | sort" % DATA]
    before = alpha.run(*listing).stdout
    done = alpha.run(haven_program(), "check", c.config_path("alpha"), check=False)
    lines = (done.stdout + done.stderr).splitlines()
    for words in "shop.stock", "shop.carts", "innodb-directories", "rpl-semi-sync-master-enabled", "max_conections":
        assert any("incompatible" in line and words in line for line in lines), (words, lines)
    for words in "overrides sync-binlog = 0 with 1", "ignores binlog-ignore-db = shop", "override its options: sync_binlog":
        assert any(words in line for line in lines), (words, lines)
    c.start(wait=False)
    wait(c, lambda: "is not supported" in c["alpha"].haven("status", check=False).stdout, "the status has the reason")
    wait(c, lambda: not alpha.pids("mysqld"), "no server runs")
    assert alpha.run(*listing).stdout == before


def test_check_tries_the_statements_under_the_options(make):
    c = make(options={"plugin_load_add": "validate_password.so", "validate_password_length": 40})
    alpha = c.machine("alpha")
    alpha.run("mount", "-t", "tmpfs", "lab", "/var/tmp")
    done = alpha.run(haven_program(), "check", c.config_path("alpha"), check=False, timeout=PATIENCE)
    assert "incompatible: with these options, haven fails" in done.stdout + done.stderr, done
    assert "policy requirements" in done.stdout + done.stderr
    assert not alpha.pids("mysqld") and alpha.run("ls", "/var/tmp").stdout == ""
    alpha.run("sed", "-i", "s/length = 40/length = 32/", "/etc/mysql/my.cnf")
    done = alpha.run(haven_program(), "check", c.config_path("alpha"), check=False, timeout=PATIENCE)
    assert "overrides" in done.stdout + done.stderr and "incompatible" not in done.stdout + done.stderr, done


def test_a_replica_without_purged_transactions_takes_a_full_copy(start):
    c = start()
    alpha, before = c.machine("alpha"), said(c, "beta", COPIED)
    for n in range(100):  # Purging logs that have been replicated causes no copy.
        log = ask(alpha, "insert into shop.customers values (%d)" % n, "flush binary logs", "show binary logs")[-1][0]
        ask(alpha, "purge binary logs to '%s'" % log)
    wait_until_equal(c, "shop.customers")
    assert said(c, "beta", COPIED) == before
    ask(alpha, "set session sql_log_bin = 0", "set global gtid_purged = '+11111111-2222-3333-4444-555555555555:1-500'",
        "create table shop.imported (id int primary key)", "insert into shop.imported values (1)")
    wait_for(lambda: not copies(c["alpha"])["beta"]["counts"], 30, "the replica stops being synchronous")
    wait_synchronous(c)
    c.power_cut("alpha")
    c.wait_group(GROUP, "beta")
    assert ask(c.machine("beta"), "select * from shop.imported") == ((1,),)


def test_a_dump_that_bypasses_the_binary_log_causes_one_full_copy(start):
    c = start(options={"performance_schema": 1})
    alpha, before = c.machine("alpha"), said(c, "beta", COPIED)
    login = ["--no-defaults", "-S", "/mnt/mysqld.sock", "-u", "root"]
    dump = alpha.run(mysql_servers.PROGRAMS + "/mysqldump", *login, "--single-transaction", "shop").stdout
    ask(alpha, "delete from shop.customers")
    alpha.run(mysql_servers.PROGRAMS + "/mysql", *login, "--force", "shop", input=dump, check=False)
    wait_for(lambda: not copies(c["alpha"])["beta"]["counts"], 30, "the replica stops being synchronous")
    wait_synchronous(c)
    assert ask(c.machine("beta"), "select * from shop.customers") == (("first",),)
    assert said(c, "beta", COPIED) == before + 1 and said(c, "alpha", "--set-gtid-purged=OFF") == 1


def test_writes_that_bypass_the_binary_log_reach_the_replica(start):
    c = start(options={"performance_schema": 1})
    alpha, beta, before = c.machine("alpha"), c.machine("beta"), said(c, "beta", COPIED)

    def wait_copied(row):
        wait_for(lambda: try_to_ask(beta, "select * from shop.customers where name = '%s'" % row), PATIENCE, "beta has " + row, 0.5)
        wait_synchronous(c)

    ask(alpha, "set sql_log_bin = 0", "insert into shop.customers values ('brief')", "set sql_log_bin = 1")
    wait_copied("brief")
    with connect(alpha) as session:
        session.cursor().execute("set session sql_log_bin = off")
        session.cursor().execute("insert into shop.customers values ('lasting')")
        assert "session %d " % session.thread_id() in wait_problem(c, "data-writes-unlogged", node="alpha")["cause"]
        done = c.haven("move", GROUP, "beta", check=False)
        assert done.returncode == 1 and "would lose data" in done.stderr, done
    wait_copied("lasting")
    assert said(c, "beta", COPIED) == before + 2

    # A session that writes nothing causes no copy.
    (executed,), = ask(alpha, "select @@gtid_executed")
    ask(alpha, "set sql_log_bin = 0", "analyze table shop.customers")
    wait_for(lambda: ask(beta, "select gtid_subset(@@gtid_executed, '%s')" % executed) == ((0,),), 60, "haven has seen the session", 0.2)
    c.move_when_fit(GROUP, "beta")
    wait_synchronous(c)
    assert said(c, "beta", COPIED) == before + 2 and said(c, "alpha", "has written with sql_log_bin") == 2


def test_persisted_character_sets_do_not_prevent_a_full_copy(start):
    c = start()
    for machine in c.machines():
        ask(machine, "set persist collation_server = latin1_german2_ci", "set persist character_set_filesystem = utf8mb4")
    c.haven("database", "rebuild", GROUP, "beta", timeout=PATIENCE)
    wait_until_equal(c, "shop.customers")
    assert said(c, "beta", "cannot copy") == 0


def test_variables_that_keep_clients_from_writing_to_the_primary(start):
    c = start()
    alpha, epoch = c.machine("alpha"), c["alpha"].status()["groups"][0]["epoch"]
    with written(c) as writer:
        for variable in "read_only", "super_read_only":
            ask(alpha, "set global %s = 1" % variable)
            writer.wait_commit()
            assert c["alpha"].status()["groups"][0]["epoch"] == epoch, "the primary has changed"
        assert said(c, "alpha", "turned read_only off") == 2
        ask(alpha, "set global offline_mode = 1")
        assert "offline_mode" in wait_problem(c, "data-promotion-blocked", node="alpha", severity="service-down")["cause"]
        ask(alpha, "set global offline_mode = 0")
        wait_cleared(c, "data-promotion-blocked")


def test_havens_inspections_stay_out_of_the_slow_log(start):
    c = start(options={"slow_query_log": 1, "log_queries_not_using_indexes": 1, "log_output": "TABLE", "performance_schema": 1})
    with written(c) as writer:
        for _ in range(100):
            writer.wait_commit()
    for machine in c.machines():
        ask(machine, "select * from haven_rows.haven_rows where number = 1")
        wait(c, lambda: ask(machine, "select 1 from mysql.slow_log where user_host like 'root%'"), "the query is logged")
        users = ask(machine, "select substring_index(user_host, '[', 1), left(sql_text, 60) from mysql.slow_log")
        # The account of the other node lacks the privilege to leave the log. It scans a table every few seconds.
        assert {user for user, _ in users if not user.startswith("haven:follow:")} - {"app"} == {"root"}, set(users)


def test_an_installed_haven_preloads_the_library_below_usr_lib(make):
    """AppArmor allows that directory by default. beta lacks it, as after an installation with another prefix."""
    c = make()
    for machine in c.machines():
        machine.run("sh", "-ec", """mount --bind $0/usr/local /usr/local
            [ $1 = beta ] || mount -t overlay -o lowerdir=$0/usr/lib:/usr/lib lab /usr/lib""", installed(), machine.name)
        c[machine.name].program = "/usr/local/sbin/havend"
    c.start(timeout=PATIENCE)
    wait_synchronous(c)
    for machine, directory in zip(c.machines(), ("/usr/lib", "/usr/local/libexec")):
        assert directory + "/haven/haven-preload-mysql.so" in machine.run("sh", "-c", "cat /proc/$(cat $0/haven.pid)/maps", DATA).stdout
