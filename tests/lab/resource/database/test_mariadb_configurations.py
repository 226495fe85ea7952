"""MariaDB servers as they are found in production. Each one goes through the handover, a switchover, a power cut that discards
unsynced data, and the return of the failed node; or `haven check` refuses it beforehand and names the option.

The configurations were written for this test after the kinds of sources that their docstrings name. Sizes are scaled down."""
import os
import re
import shutil
import time

import pymysql
import pytest

import data_mariadb
from data_mariadb import make_certificate
from data_nodes import WAIT
from lab import wait_for
from lab.haven import group_text, haven_program
from lab.tools import run
from lab.witness import Witness

pytestmark = [pytest.mark.memory, pytest.mark.skipif(bool(data_mariadb.lacking()), reason=data_mariadb.lacking() or "-")]

NODES = ["alpha", "beta"]
FAILOVER = 30  # seconds; less than the timeouts that would end a hung promotion
DATA = "/mnt/mysql"
OPTIONS = "/etc/mysql/my.cnf"
PLUGINS = os.environ.get("HAVEN_MARIADB_PLUGINS", "/usr/lib/mysql/plugin")  # from the package mariadb-server
PASSWORD = "Shop-2-shop-2-shop"
COMMON = data_mariadb.CONFIG + """datadir = %s
tmpdir = /mnt/tmp
plugin_dir = /etc/mysql/plugin
socket = /mnt/mysqld.sock
!includedir /etc/mysql/conf.d/
""" % DATA
LAYOUT = r"(innodb_(?:page_size|undo_tablespaces|data_file_path|log_group_home_dir)) = (.*)"  # fixed when the database is created
SCHEMA = ["create database shop", "use shop", "create table orders (n int primary key) engine = innodb",
          "create table items (id int primary key, name text) engine = innodb select seq id, md5(seq) name from seq_1_to_500",
          "create user app@'%%' identified by '%s'" % PASSWORD, "grant all on shop.* to app@'%'"]
TABLES = """select concat('`', table_schema, '`.`', table_name, '`') from information_schema.tables where table_type = 'BASE TABLE'
    and table_schema not in ('mysql', 'sys', 'performance_schema') order by 1"""
WRITER = """n=0; while n=$((n + 1)); do
    timeout 3 mariadb --no-defaults --ssl -h %s -P %d -uapp -p%s -e "insert into shop.orders values ($n); commit" 2>/dev/null && echo $n
    sleep 0.2
done"""


class Site:
    """alpha runs a server with these options, without haven. beta has only the option files. /mnt and /var/log are disks."""

    def __init__(self, lab, cluster, options, settings="", files=None, socket="/mnt/mysqld.sock", port=3306):
        os.chmod(lab.directory, 0o755)
        self.lab, self.socket, self.port, self.address = lab, socket, port, lab.floating()
        self.layout = ["--%s=%s" % found for found in re.findall(LAYOUT, options)]
        self.etc = os.path.join(lab.directory, "etc")
        os.makedirs(self.etc + "/conf.d")
        if os.path.isdir(PLUGINS):
            shutil.copytree(PLUGINS, self.etc + "/plugin")
        for name, text in {"my.cnf": COMMON, "conf.d/server.cnf": "[mysqld]\n" + options, **(files or {})}.items():
            self.write(name, text)
        for name in NODES:
            machine = lab.add_node(name, mounts=["bind:%s:/etc/mysql" % self.etc])
            machine.add_disk("/mnt", mib=500)
            machine.add_disk("/var/log", mib=100)
            machine.run("install", "-d", "-o", "mysql", "/mnt", DATA, "/mnt/tmp", "/var/log/mysql")
        self.client = lab.add_client()
        with open(os.path.join(self.etc, "hosts"), "w", encoding="ascii") as f:
            f.writelines(["127.0.0.1 localhost\n", *("%s %s\n" % (m.address["front"], m.name) for m in lab.machines.values())])
        make_certificate(self.etc, *[lab.machines[name].address["front"] for name in NODES])
        witness = Witness(lab)
        group = group_text("db", NODES, self.address, "mariadb main { data = %s  %s }" % (DATA, settings), failback="manual")
        self.c = cluster(nodes=NODES, arbiter=witness.arbiter(), groups=[group], service=None)
        for node in self.c.nodes.values():
            node.machine.add_disk(node.state_dir + "-data", mib=32)
            self.use_hosts_file(node.name)
        run(haven_program(), "keygen", self.c.key_path)
        witness.serve("lab", self.c.key_path)
        witness.start()
        self.server = self.writer = None

    def write(self, name, text):
        with open(os.path.join(self.etc, name), "w", encoding="ascii") as f:
            f.write(text.replace("\n        ", "\n") + "\n")

    def use_hosts_file(self, name):
        self.c.machine(name).run("mount", "--bind", "/etc/mysql/hosts", "/etc/hosts")

    def sql(self, name, *statements):
        with pymysql.connect(unix_socket=self.c.machine(name).path(self.socket), user="root", autocommit=True, read_timeout=WAIT) as c:
            cursor = c.cursor()
            for statement in statements:
                cursor.execute(statement)
            return cursor.fetchall()

    def answer(self, name, *statements):
        """None while the server is starting."""
        try:
            return self.sql(name, *statements)
        except pymysql.err.OperationalError:
            return None

    def run_without_haven(self, *statements):
        alpha = self.c.machine("alpha")
        alpha.run("env", "TMPDIR=/mnt/tmp", "mariadb-install-db", "--no-defaults", "--datadir=" + DATA, "--user=mysql", "--skip-test-db",
                  "--force", "--innodb-log-file-size=8M", "--innodb-buffer-pool-size=24M", *self.layout)
        self.server = alpha.start("mariadbd", "mariadbd", "--defaults-file=" + OPTIONS, "--user=mysql")
        wait_for(lambda: self.answer("alpha", "select 1"), WAIT, self.server.output, 0.1)
        self.sql("alpha", *SCHEMA, *statements)

    def check(self):
        done = self.c.machine("alpha").run(haven_program(), "check", self.c.config_path("alpha"), check=False)
        assert self.sql("alpha", "select 1"), "the check leaves the server running"
        return done.stdout + done.stderr

    def checksums(self, name):
        tables = self.answer(name, TABLES)
        return tables and self.answer(name, "checksum table %s extended" % ", ".join(row[0] for row in tables))

    def acknowledged(self):
        return {int(line) for line in self.writer.output().split("\n")[:-1]}

    def wait_writes(self):
        before = len(self.acknowledged())
        wait_for(lambda: len(self.acknowledged()) >= before + 3, WAIT, "the application writes", 0.1)

    def wait_redundant(self, primary):
        self.c.wait_group("db", primary, timeout=WAIT)
        self.wait_writes()
        self.c.wait_status(lambda s: sum(copy["counts"] for copy in s["groups"][0]["copies"]) == 2, "the replica is synchronous",
                           timeout=WAIT)

    def wait_equal(self):
        seen = []

        def equal():
            seen[:] = map(self.checksums, NODES)
            return seen[0] and seen[0] == seen[1] and all(checksum is not None for _, checksum in seen[0])
        wait_for(equal, WAIT, lambda: "the checksums are equal: %s" % seen, 0.3)

    def hand_over(self, reported):
        report = self.check()
        assert "incompatible" not in report and all(line in report for line in reported), report
        before = self.checksums("alpha")
        assert self.server.stop() == 0, self.server.output()
        for machine in self.c.machines():
            machine.run("sync", "-f", "/mnt", "/var/log")
        self.c.start(timeout=WAIT)
        assert before and self.checksums("alpha") == before
        self.writer = self.client.start("writer", "sh", "-c", WRITER % (self.address, self.port, PASSWORD))
        self.wait_redundant("alpha")

    def survives(self, reported=(), kept=None, problems=()):
        """`reported`: parts of the output of haven check. `kept`: variables that must have these values on both nodes in the end."""
        self.hand_over(reported)
        self.c.move_when_fit("db", "beta")
        self.wait_redundant("beta")
        self.c.power_cut("beta")
        wait_for(lambda: self.c.owner("db") == "alpha" and self.answer("alpha", "select @@read_only") == ((0,),), FAILOVER,
                 lambda: self.c.haven("status").stdout + repr(self.answer("alpha", "show full processlist")), 0.1, exactly=True)
        self.wait_writes()
        self.c.power_on("beta", start=False)
        self.use_hosts_file("beta")
        primary = self.c.machine("alpha").address["front"]
        for _ in range(4):  # as a monitor of TCP ports does it; these count towards max_connect_errors
            self.c.machine("beta").run("bash", "-c", "head -c 1 </dev/tcp/$0/$1 >/dev/null", primary, self.port)
        self.c["beta"].start()
        self.wait_redundant("alpha")
        self.writer.kill()
        self.wait_equal()
        assert self.acknowledged() <= {row[0] for row in self.sql("alpha", "select n from shop.orders")}
        for name in NODES:
            assert {variable: self.sql(name, "select concat(@@global.%s)" % variable)[0][0] for variable in kept or {}} == (kept or {})
        self.c.wait_status(lambda s: {p["code"] for p in s["problems"]} == set(problems) and (problems or s["health"] == "ok"),
                           "only the expected problems are listed", timeout=WAIT)

    def is_refused(self, reason):
        report = self.check()
        assert any("incompatible" in line and reason in line for line in report.splitlines()), report
        self.c.start(wait=False)
        wait_for(lambda: reason in self.c["alpha"].log(), WAIT, "havend refuses the server too", 0.1)
        assert self.server.alive() and self.sql("alpha", "select count(*) from shop.items") == ((500,),)


@pytest.fixture
def site(lab, cluster):
    return lambda *arguments, **named: Site(lab, cluster, *arguments, **named)


def test_distribution_package_with_its_logs_enabled(site):
    """After a distribution's packaged option file, with the lines for logs uncommented. The logs have a disk of their own."""
    s = site("""user = mysql
        pid-file = /mnt/mysqld.pid
        bind-address = 127.0.0.1
        character-set-server = utf8mb4
        collation-server = utf8mb4_general_ci
        log_error = /var/log/mysql/error.log
        general_log_file = /var/log/mysql/mysql.log
        general_log = 1
        slow_query_log_file = /var/log/mysql/slow.log
        slow_query_log = 1
        log-queries-not-using-indexes
        server-id = 1
        log_bin = /var/log/mysql/mysql-bin.log
        expire_logs_days = 10
        max_binlog_size = 100M""")
    s.run_without_haven()
    s.survives(["overrides bind-address = 127.0.0.1 with 127.0.0.1,", "overrides server-id = 1"],
               {"binlog_expire_logs_seconds": "864000", "log_bin_basename": "/var/log/mysql/mysql-bin", "general_log": "ON"})
    with open(s.c.machine("beta").path(DATA + "/master.info"), encoding="ascii") as f:
        password = f.read().split("\n")[5]
    for machine in s.c.machines():
        assert machine.run("grep", "-rlF", password, "/var/log/mysql", check=False).stdout == ""


def test_tuned_for_write_throughput(site):
    """After InnoDB tuning guides, which give up durability and the binary log for speed."""
    s = site("""skip-log-bin
        skip-name-resolve
        innodb_flush_method = O_DIRECT
        innodb_flush_log_at_trx_commit = 2
        innodb_io_capacity = 2000
        innodb_flush_neighbors = 0
        innodb_undo_tablespaces = 3
        innodb_undo_log_truncate = ON
        innodb_autoinc_lock_mode = 2
        innodb_data_file_path = ibdata1:12M;ibdata2:4M:autoextend
        thread_handling = pool-of-threads
        thread_pool_size = 2
        query_cache_type = 1
        query_cache_size = 4M
        table_open_cache = 400
        max_connections = 300""")
    s.run_without_haven("create table packed (id int primary key, name text) page_compressed = 1 select * from items")
    s.survives(["overrides innodb-flush-log-at-trx-commit = 2 with 1", "overrides log-bin = OFF"],
               {"innodb_flush_method": "O_DIRECT", "thread_handling": "pool-of-threads", "innodb_undo_tablespaces": "3",
                "innodb_flush_log_at_trx_commit": "1"})


def test_hardened_with_tls_on_another_port(site):
    """After security benchmarks and hardening guides. The plugins are used if they are installed."""
    s = site("""port = 3307
        ssl_cert = /etc/mysql/cert.pem
        ssl_key = /etc/mysql/key.pem
        ssl_ca = /etc/mysql/cert.pem
        tls_version = TLSv1.3
        require_secure_transport = ON
        local_infile = 0
        secure_file_priv = /mnt/tmp
        skip-symbolic-links
        skip-show-database
        safe-user-create
        sql_mode = STRICT_ALL_TABLES,NO_AUTO_CREATE_USER,NO_ENGINE_SUBSTITUTION
        default_password_lifetime = 90
        disconnect_on_expired_password = ON
        max_password_errors = 3
        max_connect_errors = 3
        log_warnings = 2
        plugin_load_add = simple_password_check
        loose_simple_password_check_minimal_length = 14
        plugin_load_add = password_reuse_check
        plugin_load_add = server_audit
        loose_server_audit_logging = ON
        loose_server_audit_events = CONNECT,QUERY_DCL
        loose_server_audit_file_path = /var/log/mysql/audit.log""",
             "replication-tls = verify  replication-ca = /etc/mysql/cert.pem", port=3307)
    s.run_without_haven("drop user mysql@localhost")
    s.survives(kept={"port": "3307", "require_secure_transport": "ON", "local_infile": "OFF"})
    status = s.sql("beta", "show slave status")[0]
    assert "/etc/mysql/cert.pem" in status and 3307 in status


@pytest.mark.skipif(not os.path.exists(PLUGINS + "/server_audit.so"), reason="there is no server_audit in " + PLUGINS)
def test_idle_node_writes_little_audit_log(site):
    """After compliance guides that require a record of every statement."""
    s = site("""plugin_load_add = server_audit
        server_audit_logging = ON
        server_audit_events = CONNECT,QUERY,TABLE
        server_audit_excl_users = zabbix, backup
        server_audit_file_path = /var/log/mysql/audit.log
        server_audit_file_rotate_size = 50000000
        slow_query_log_file = /var/log/mysql/slow.log
        slow_query_log = 1
        log-queries-not-using-indexes""")
    s.run_without_haven()
    s.hand_over(["adds its own accounts to server_audit_excl_users"])
    s.writer.kill()

    def read(name, log):
        return s.c.machine(name).run("cat", "/var/log/mysql/%s.log" % log).stdout
    for name in NODES:
        wait_for(lambda: "to server_audit_excl_users" in s.c[name].log(), WAIT, "the change is logged")
        assert s.sql(name, "select @@server_audit_excl_users")[0][0].startswith("zabbix, backup,")
        began, before, slow = time.monotonic(), len(read(name, "audit")), read(name, "slow")
        wait_for(lambda: read(name, "audit")[before:].count(",CONNECT,") >= 5, WAIT, "haven probes the server five times", 1)
        added = read(name, "audit")[before:]
        daily = len(added) / (time.monotonic() - began) * 86400
        print("%s: %.1f MB a day" % (name, daily / 1e6))
        assert daily < 20e6 and read(name, "slow") == slow, added
        s.sql(name, "select 'audited'")
        wait_for(lambda: "audited" in read(name, "audit"), WAIT, "other accounts are still audited")


@pytest.mark.skipif(not os.path.exists(PLUGINS + "/file_key_management.so"), reason="there is no file_key_management in " + PLUGINS)
def test_encrypted_at_rest(site):
    """After compliance guides for data-at-rest encryption. haven cannot read the binary logs and the relay logs."""
    s = site("""plugin_load_add = file_key_management
        file_key_management_filename = /etc/mysql/keys
        file_key_management_encryption_algorithm = AES_CTR
        innodb_encrypt_tables = FORCE
        innodb_encrypt_log = ON
        innodb_encrypt_temporary_tables = ON
        innodb_encryption_threads = 1
        aria_encrypt_tables = ON
        encrypt_tmp_files = ON
        encrypt_binlog = ON
        log_bin""", files={"keys": "1;" + os.urandom(32).hex()})
    s.run_without_haven()
    s.survives(kept={"innodb_encrypt_tables": "FORCE", "encrypt_binlog": "ON"})


def test_shared_hosting_panel(site):
    """After the defaults of hosting control panels and their forums' advice: limits for tenants, old applications with MyISAM."""
    s = site("""socket = /mnt/mysql/mysql.sock
        log-error = host.err
        default-storage-engine = MyISAM
        character-set-server = latin1
        sql_mode = ""
        key_buffer_size = 8M
        myisam_recover_options = BACKUP,FORCE
        max_user_connections = 5
        max_statement_time = 10
        wait_timeout = 5
        interactive_timeout = 5
        max_allowed_packet = 256M
        init_connect = 'SET NAMES latin1'
        userstat = 1
        ignore-db-dirs = .cache

        [client]
        host = 127.0.0.1
        user = admin
        password = panel""", socket="/mnt/mysql/mysql.sock")
    s.run_without_haven("create database `joe_wp-old`", "create table `joe_wp-old`.posts (fulltext (name)) select * from items",
                        "create user joe@localhost identified by 'j'", "grant all on `joe\\_%`.* to joe@localhost")
    s.survives(["non-transactional tables"], {"max_user_connections": "5", "sql_mode": "", "wait_timeout": "5"},
               ["data-tables-unprotected"])


def test_former_replication_source_with_backup_jobs(site):
    """After replication and backup tutorials: a server that once had replicas of its own, with options for nightly backups."""
    s = site("""server_id = 10
        gtid_domain_id = 7
        log-basename = db1
        log-bin
        binlog_format = MIXED
        binlog_row_image = MINIMAL
        binlog_checksum = NONE
        log_bin_compress = ON
        binlog_expire_logs_seconds = 604800
        max_binlog_size = 4096
        binlog_ignore_db = information_schema
        auto_increment_increment = 2
        rpl_semi_sync_master_enabled = ON
        rpl_semi_sync_master_timeout = 100
        slave_parallel_threads = 2
        slave_compressed_protocol = ON
        report_host = db1

        [mariabackup]
        compress
        databases-exclude = archive
        target-dir = /var/backups/mariadb""")
    s.run_without_haven("create database archive", "create table archive.items like items", "set gtid_domain_id = 0",
                        "insert into archive.items select * from items")
    s.survives(["overrides binlog-format = MIXED with ROW", "overrides rpl-semi-sync-master-timeout = 100"],
               {"binlog_expire_logs_seconds": "604800", "auto_increment_increment": "2", "gtid_domain_id": "7"})


def test_application_on_the_same_machine(site):
    """After the installation manuals of groupware and monitoring products: no TCP port, and logic inside the database."""
    s = site("""skip-networking
        transaction_isolation = READ-COMMITTED
        character_set_server = utf8mb4
        collation_server = utf8mb4_bin
        lower_case_table_names = 1
        default_time_zone = +02:00
        event_scheduler = ON
        innodb_file_per_table = 1
        innodb_lock_wait_timeout = 120
        group_concat_max_len = 32""")
    s.run_without_haven(
        "create table History (n int primary key, at timestamp(6) default now(6), id uuid default uuid())"
        " partition by hash (n) partitions 3",
        "create trigger record after insert on orders for each row insert into History (n) values (new.n)",
        "create table visits (id int auto_increment primary key)",
        "create event cleanup on schedule every 1 second do delete from visits where id < 0")
    s.survives(["overrides skip-networking = ON with 0", "overrides event-scheduler = ON with OFF on replicas",
                "log_bin_trust_function_creators"], {"tx_isolation": "READ-COMMITTED", "time_zone": "+02:00"})
    assert [s.sql(name, "select @@event_scheduler")[0][0] for name in NODES] == ["ON", "OFF"]
    assert s.sql("alpha", "select status from mysql.event") == (("ENABLED",),)


def test_migrated_from_another_database(site):
    """After migration guides for Oracle applications: no autocommit, another SQL dialect, larger pages."""
    s = site("""autocommit = 0
        sql_mode = ORACLE
        innodb_page_size = 32K
        innodb_buffer_pool_size = 24M
        innodb_temp_data_file_path = ibtmp1:8M:autoextend
        innodb_rollback_on_timeout = ON
        enforce_storage_engine = InnoDB
        idle_transaction_timeout = 2
        sql_safe_updates = ON
        lc_messages = de_DE""")
    s.run_without_haven("create sequence invoice_numbers", "select nextval(invoice_numbers)")
    s.survives(kept={"autocommit": "OFF", "innodb_page_size": "32768"})


def test_redo_log_on_its_own_disk(site):
    """After storage layout guides of hardware vendors."""
    s = site("innodb_log_group_home_dir = /var/log/mysql")
    s.run_without_haven()
    s.is_refused("innodb-log-group-home-dir = /var/log/mysql")


def test_table_on_another_disk(site):
    """After answers in forums about full disks: a large table was moved with DATA DIRECTORY."""
    s = site("")
    s.run_without_haven("create table large (id int primary key, name text) data directory = '/var/log/mysql' select * from items")
    s.is_refused("DATA DIRECTORY")
