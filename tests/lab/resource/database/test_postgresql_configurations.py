"""PostgreSQL servers that were configured long before haven. Each goes through the handover, a switchover, a power cut that discards
unsynced data, and the return of the failed node. The configurations are modeled on published ones; none is a copy."""
import hashlib
import os
import re
import shutil

import pytest

import databases
from databases_hand import DEBIANS
from databases_hand import POSTGRESQL as PROGRAMS
from databases_haven import GROUP, make_server, missing
from lab import health, wait_for
from lab.haven import CALM, Cluster, group_text, haven_program
from lab.tools import PG_VERSION, run
from lab.witness import Witness

pytestmark = [pytest.mark.memory,
              pytest.mark.skipif(bool(missing("postgresql")) or PROGRAMS != DEBIANS, reason="Debian's PostgreSQL is not in use")]

NAMES = ["alpha", "beta"]
HOME = "/var/lib/postgresql"
WAIT = 60
PASSWORD = "Tea-4-two-and-2-for-tea"
SHOP = "create role app login password '%s'; create database shop owner app;" % PASSWORD
ORDERS = "create table orders as select n, md5(n::text) as item from generate_series(1, 5000) n; alter table orders add primary key (n);"
ORDERS_SUM = "select md5(string_agg(n || item, ',' order by n)) from orders"
# These differ after every handover, and haven-postgresql(5) says so.
MANAGED = {"config_file", "hba_file", "synchronous_standby_names", "primary_conninfo", "primary_slot_name", "wal_init_zero"}


class Installation:
    """Debian's layout. A subclass describes one configuration. Both nodes get the files, and alpha has the data."""
    data, etc = "%s/%s/main" % (HOME, PG_VERSION), "/etc/postgresql/%s/main" % PG_VERSION
    port = 5432
    disks = ()  # further mount points
    initdb = ()  # options
    conf = ""  # appended to postgresql.conf
    hba = "local all postgres peer\nhost shop app 10.77.0.0/16 scram-sha-256\n"
    cluster_sql, shop_sql = "", ""
    section = ""  # further settings in haven.conf
    overridden = ()  # haven check must name these
    chosen = False  # both nodes have data, so the operator must choose

    def __init__(self, lab):
        self.lab = lab
        self.machines = [make_server(lab, "postgresql", name) for name in NAMES]
        self.alpha, self.beta = self.machines
        self.address = lab.floating()
        for machine in self.machines:
            for path in (HOME, *self.disks):
                machine.add_disk(path, mib=1500)
            machine.run("chown", "postgres:", HOME)
            self.boot(machine)
            self.create(machine)
            self.write(machine, self.etc + "/postgresql.conf", "shared_buffers = 32MB\n" + self.conf, ">>")
            self.write(machine, self.etc + "/pg_hba.conf", self.hba)
            self.prepare(machine)
        self.control(self.alpha, "start")
        self.sql(self.alpha, SHOP + self.cluster_sql, "postgres")
        self.sql(self.alpha, ORDERS + self.shop_sql)
        self.use()

    def create(self, machine):
        machine.run("pg_createcluster", PG_VERSION, "main", "--", "--no-sync", *self.initdb)

    def control(self, machine, action):
        machine.run("pg_ctlcluster", "--skip-systemctl-redirect", PG_VERSION, "main", action)

    def prepare(self, machine):
        """Further files on each node."""

    def use(self):
        """Further work on the running server."""

    def correct(self, c, said):
        """Follows the advice of haven check."""

    def verify(self, primary, replica):
        """What is special about the configuration, after each change of roles."""

    def resolve(self, c):
        """Expects and resolves the problems that haven health rightly reports."""

    @staticmethod
    def boot(machine):
        machine.run("install", "-d", "-o", "postgres", "-g", "postgres", "/var/run/postgresql")

    @staticmethod
    def as_postgres(machine, *command, **more):
        return machine.run("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "env", "-C", "/", "HOME=" + HOME,
                           *command, **more).stdout.strip()

    def write(self, machine, path, text, how=">"):
        self.as_postgres(machine, "sh", "-c", "cat %s%s" % (how, path), input=re.sub(r"(?m)^ +", "", text))

    def tool(self, machine, program, *words, **more):
        options = r"PGOPTIONS=-c default_transaction_isolation=read\ committed -c statement_timeout=0"
        return self.as_postgres(machine, options, "PGPORT=%d" % self.port, os.path.join(PROGRAMS, program), "-w", *words, **more)

    def sql(self, machine, text, database="shop", **more):
        return self.tool(machine, "psql", "-XAtq", "-v", "ON_ERROR_STOP=1", database, input=text, **more)

    def settings(self, machine):
        query = "select name, reset_val from pg_settings where context <> 'internal'"
        return dict(line.split("|", 1) for line in self.sql(machine, query).splitlines())

    def checksum(self, machine):
        """Of all roles, definitions and rows."""
        lines = self.tool(machine, "pg_dumpall", check=False).splitlines()
        rows = sorted(line for line in lines if not re.match(r"\\(un)?restrict ", line))
        return hashlib.sha256("\n".join(rows).encode()).hexdigest() if "-- PostgreSQL database cluster dump complete" in lines else None

    def group(self):
        return group_text(GROUP, NAMES, self.address, failback="manual",
                          first="postgresql main { data = %s  %s }" % (self.data, self.section))


class Tuned(Installation):
    """Modeled on the output of tuning calculators and on OLTP tuning guides: a file in conf.d, ALTER SYSTEM, and short timeouts."""
    conf = "listen_addresses = '*'\n"
    cluster_sql = "alter system set max_connections = 300; alter system set wal_keep_size = '200MB'; alter system set work_mem = '6MB';"
    shop_sql = "create extension pg_stat_statements;"
    overridden = ("synchronous_commit", "wal_log_hints")

    def prepare(self, machine):
        self.write(machine, self.etc + "/conf.d/50-tuning.conf", """
            max_connections = 200
            effective_cache_size = 3GB
            maintenance_work_mem = 256MB
            huge_pages = try
            random_page_cost = 1.1
            effective_io_concurrency = 200
            max_worker_processes = 12
            wal_buffers = 4MB
            wal_compression = on
            checkpoint_timeout = 30min
            synchronous_commit = off
            commit_delay = 200
            shared_preload_libraries = 'pg_stat_statements, auto_explain, pg_prewarm'
            auto_explain.log_min_duration = 2s
            pg_stat_statements.track = all
            default_transaction_isolation = serializable
            statement_timeout = 5s
            lock_timeout = 2s
            idle_in_transaction_session_timeout = 10s
            tcp_keepalives_idle = 60
            """)

    def use(self):
        self.control(self.alpha, "restart")

    def verify(self, primary, replica):
        assert self.sql(primary, "show max_connections; select count(*) > 0 from pg_stat_statements") == "300\nt"


class Hardened(Installation):
    """Modeled on security benchmarks and hardening guides: TLS only, another port, audit logging, and no privileges for PUBLIC."""
    port = 6543
    initdb = ("--data-checksums",)
    conf = """
        port = 6543
        unix_socket_permissions = 0700
        ssl_cert_file = 'ETC/server.crt'
        ssl_key_file = 'ETC/server.key'
        ssl = on
        ssl_min_protocol_version = 'TLSv1.3'
        shared_preload_libraries = 'passwordcheck, auth_delay'
        auth_delay.milliseconds = 500
        authentication_timeout = 20s
        logging_collector = on
        log_directory = '/var/log/postgresql'
        log_filename = 'audit.log'
        log_connections = on
        log_disconnections = on
        log_statement = ddl
        log_replication_commands = on
        log_error_verbosity = verbose
        log_line_prefix = '%m [%p] %u@%d from %h: '
        """.replace("ETC", Installation.etc)
    hba = "local all postgres peer\nhostnossl all all all reject\nhostssl shop app 10.77.0.0/16 scram-sha-256\nhost all all all reject\n"
    cluster_sql = """revoke all on database postgres, template1, shop from public; revoke all on schema public from public;
                     alter role app connection limit 40; alter role all set idle_in_transaction_session_timeout = '1min';"""
    section = "replication-tls = verify  replication-ca = %s/ca.crt" % Installation.etc
    overridden = ("listen_addresses",)

    def prepare(self, machine):
        authority = os.path.join(self.lab.directory, "ca")
        request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2"]
        if machine is self.alpha:
            run(*request, "-subj", "/CN=Shop CA", "-keyout", authority + ".key", "-out", authority + ".crt")
        machine.run(*request, "-subj", "/CN=" + machine.name, "-CA", authority + ".crt", "-CAkey", authority + ".key", "-addext",
                    "subjectAltName=IP:%s,IP:%s" % (machine.address["front"], self.address),
                    "-keyout", self.etc + "/server.key", "-out", self.etc + "/server.crt")
        machine.run("cp", authority + ".crt", self.etc)
        machine.run("chown", "-R", "postgres:", self.etc)
        self.write(machine, self.etc + "/postgresql.conf", "listen_addresses = '%s'\n" % machine.address["front"], ">>")

    def verify(self, primary, replica):
        assert self.sql(primary, "select version from pg_stat_replication join pg_stat_ssl using (pid) "
                                 "where application_name = 'haven-%s'" % replica.name) == "TLSv1.3"
        listening = {line.split()[3] for line in primary.run("ss", "-Hltn", "sport", "=", self.port).stdout.splitlines()}
        assert listening == {"%s:%d" % (ip, self.port) for ip in (primary.address["front"], self.address)}


class Hosting(Installation):
    """Modeled on what hosting panels install: MD5 passwords for everybody, one database per customer, hidden catalogs, and
    compatibility settings for old applications."""
    initdb = ("--encoding=LATIN1", "--locale=C")
    conf = """
        listen_addresses = '*'
        password_encryption = md5
        datestyle = 'sql, dmy'
        timezone = 'America/Sao_Paulo'
        standard_conforming_strings = off
        backslash_quote = on
        bytea_output = escape
        transform_null_equals = on
        array_nulls = off
        client_min_messages = warning
        superuser_reserved_connections = 5
        """ + ("idle_session_timeout = 2s\n" if int(PG_VERSION) >= 14 else "")
    hba = "local samerole all md5\nhost samerole all 127.0.0.1/32 md5\nlocal all postgres md5\nhost shop app 10.77.0.0/16 md5\n"
    cluster_sql = "".join("create role site%d login password 'x'; create database site%d owner site%d;" % (n, n, n) for n in range(3)) + """
        revoke select on pg_database, pg_roles, pg_user, pg_tablespace, pg_settings from public;
        revoke connect on database template1 from public;"""
    overridden = ("pg_hba.conf line 1",)

    def create(self, machine):
        super().create(machine)
        self.as_postgres(machine, PROGRAMS + "/postgres", "--single", "-D", self.etc, "-c", "password_encryption=md5", "postgres",
                         input="alter role postgres password '%s'\n" % PASSWORD)
        self.write(machine, HOME + "/.pgpass", "*:*:*:postgres:%s\n" % PASSWORD)
        machine.run("chmod", "600", HOME + "/.pgpass")

    def verify(self, primary, replica):
        login = ["env", "PGPASSWORD=x", PROGRAMS + "/psql", "-XAtw", "-U", "site1", "-c", "select 1"]
        assert [primary.run(*login, database, check=False).returncode for database in ("site1", "site2")] == [0, 2]


class SeparateDisks(Installation):
    """Modeled on storage vendors' deployment guides: the WAL on its own disk, in larger segments, and tablespaces for indexes and
    temporary files."""
    disks = ("/mnt", "/media")
    initdb = ("--waldir=/mnt/wal", "--wal-segsize=32", "--data-checksums", "--allow-group-access")
    conf = "listen_addresses = '*'\nmin_wal_size = 128MB\ntemp_tablespaces = scratch\nwal_recycle = off\nwal_init_zero = off\n"
    cluster_sql = "create tablespace fast owner app location '/media/fast'; create tablespace scratch location '/media/scratch';"
    shop_sql = """alter index orders_pkey set tablespace fast; set role app;
                  create table haven_rows (number bigint) tablespace fast; create index on haven_rows (number);"""

    def create(self, machine):
        machine.run("install", "-d", "-o", "postgres", "-g", "postgres", "-m", "750", "/mnt/wal", "/media/fast", "/media/scratch")
        super().create(machine)

    def verify(self, primary, replica):
        for machine in self.machines:
            links = machine.run("sh", "-c", "readlink -f %s/pg_wal %s/pg_tblspc/*" % (self.data, self.data)).stdout.split()
            assert [link.partition("/contents.haven-")[0] for link in links] == ["/mnt/wal", "/media/fast", "/media/scratch"]
            assert machine.run("stat", "-c", "%a", self.data).stdout.strip() == "750"


class Archiving(Installation):
    """Modeled on the user guides of backup tools: WAL archiving with pgBackRest, and the settings that an earlier restore left behind."""
    conf = """
        listen_addresses = '*'
        archive_mode = on
        archive_command = 'pgbackrest --config=ETC/pgbackrest.ini --stanza=shop archive-push %p'
        archive_timeout = 60
        max_wal_senders = 3
        """.replace("ETC", Installation.etc)
    overridden = ("recovery_target_name", "recovery_target_timeline", "max_wal_senders")

    def backrest(self, machine, *words):
        return self.as_postgres(machine, "pgbackrest", "--config=%s/pgbackrest.ini" % self.etc, "--stanza=shop", *words)

    def prepare(self, machine):
        if not shutil.which("pgbackrest"):
            pytest.skip("pgBackRest is not installed")
        repository = os.path.join(self.lab.directory, "repository")
        run("install", "-d", "-o", "postgres", repository)
        self.write(machine, self.etc + "/pgbackrest.ini", """
            [global]
            repo1-path=%s
            repo1-bundle=y
            lock-path=/var/run/postgresql
            log-level-file=off
            compress-type=lz4
            start-fast=y
            [shop]
            pg1-path=%s
            """ % (repository, self.data))

    def use(self):
        self.backrest(self.alpha, "stanza-create")
        self.backrest(self.alpha, "backup")
        self.sql(self.alpha, "select pg_create_restore_point('good'); drop table orders")
        self.backrest(self.alpha, "check")
        self.control(self.alpha, "stop")
        self.backrest(self.alpha, "restore", "--delta", "--type=name", "--target=good", "--target-action=promote",
                      "--target-timeline=current")
        self.control(self.alpha, "start")
        wait_for(lambda: self.sql(self.alpha, "select pg_is_in_recovery()", check=False) == "f", WAIT, "the recovery has ended", 0.2)

    def verify(self, primary, replica):
        self.backrest(primary, "check")


class Warehouse(Installation):
    """Modeled on guides for bulk loading and data warehouses: minimal WAL, no durability, many partitions, and a staging table."""
    conf = """
        wal_level = minimal
        max_wal_senders = 0
        max_replication_slots = 0
        fsync = off
        synchronous_commit = off
        full_page_writes = off
        autovacuum = off
        max_connections = 20
        max_locks_per_transaction = 512
        max_parallel_workers_per_gather = 4
        default_statistics_target = 500
        work_mem = 64MB
        max_wal_size = 16GB
        checkpoint_timeout = 1h
        restart_after_crash = off
        """
    shop_sql = "create table facts (day int, amount numeric) partition by hash (day);" + "".join(
        "create table facts_%d partition of facts for values with (modulus 20, remainder %d);" % (n, n) for n in range(20)) + """
        insert into facts select n, n * 0.5 from generate_series(1, 5000) n;
        create unlogged table staging as select 'raw' as line;"""
    overridden = ("wal_level", "max_wal_senders", "max_replication_slots", "fsync", "full_page_writes", "listen_addresses")

    def correct(self, c, said):
        assert "UNLOGGED" in said and "staging" in said, said
        self.sql(self.alpha, "alter table staging set logged")

    def verify(self, primary, replica):
        assert self.sql(primary, "select * from staging; show fsync; show max_connections") == "raw\non\n20"


class Upstream(Installation):
    """Modeled on installation guides for Red Hat systems and for source builds: the configuration and the logs are in the data
    directory, and a second instance gets its port from the service's command line."""
    data = etc = HOME + "/data"
    port = 5433
    conf = "listen_addresses = '*'\nlogging_collector = on\nlog_filename = 'postgresql-%a.log'\nlog_truncate_on_rotation = on\n"
    hba = "local all all peer\nhost all all 127.0.0.1/32 ident\nhost shop @clients 10.77.0.0/16 scram-sha-256\n"

    def create(self, machine):
        self.as_postgres(machine, PROGRAMS + "/initdb", "--no-sync", self.data)

    def prepare(self, machine):
        self.write(machine, self.data + "/clients", "app\n")
        if machine is self.beta:
            machine.run("rm", "-r", self.data)

    def control(self, machine, action):
        self.tool(machine, "pg_ctl", "-D", self.data, "-l", HOME + "/startup.log", "-o", "-p 5433 -c work_mem=9MB", action)

    def correct(self, c, said):
        assert re.search("incompatible: .*port = 5433", said) and re.search("incompatible: .*work_mem=9MB", said), said
        self.write(self.alpha, self.data + "/postgresql.conf", "work_mem = 9MB\n", ">>")
        self.section = "port = 5433"
        c.reconfigure(c.text.replace("data = " + self.data, "data = %s  %s" % (self.data, self.section)))


class Replicated(Installation):
    """Modeled on tutorials for streaming replication and change data capture: beta is already a synchronous standby with a slot and
    an apply delay, and a logical slot feeds another system."""
    conf = """
        listen_addresses = '*'
        wal_level = logical
        hot_standby_feedback = on
        max_standby_streaming_delay = -1
        max_prepared_transactions = 10
        track_commit_timestamp = on
        recovery_min_apply_delay = 1h
        """
    hba = Installation.hba + "host replication replicator 10.77.0.0/16 trust\n"
    cluster_sql = "create role replicator login replication;"
    shop_sql = """create publication changes for table orders; select from pg_create_logical_replication_slot('feed', 'pgoutput');
                  begin; select from pg_current_xact_id(); prepare transaction 'in doubt';"""
    overridden = ("synchronous_standby_names",)
    chosen = True

    def use(self):
        self.beta.run("rm", "-r", self.data)
        self.tool(self.beta, "pg_basebackup", "-d", "host=%s user=replicator application_name=standby1" % self.alpha.address["front"],
                  "-D", self.data, "-R", "-C", "-S", "standby1", "-c", "fast", "--no-sync")
        self.control(self.beta, "start")
        self.sql(self.alpha, "alter system set synchronous_standby_names = 'standby1'; select pg_reload_conf()")

    def correct(self, c, said):
        assert re.search("incompatible: recovery_min_apply_delay .*postgresql.conf line", said), said
        for machine in self.machines:
            machine.run("sed", "-i", "/^recovery_min_apply_delay/d", self.etc + "/postgresql.conf")
        self.control(self.alpha, "reload")

    def verify(self, primary, replica):
        assert self.sql(primary, "select gid from pg_prepared_xacts; show wal_level") == "in doubt\nlogical"

    def resolve(self, c):
        assert "feed" in health.wait_problem(c, "data-slot-missing")["cause"]
        self.sql(self.alpha, "select pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_name !~ '^haven'")


def check(c, name):
    return c.machine(name).run(haven_program(), "-s", c[name].socket, "check", c.config_path(name)).stderr


def wait_synchronous(c, primary):
    c.wait_group(GROUP, primary, timeout=WAIT)
    c.wait_status(lambda s: [copy["counts"] for copy in s["groups"][0]["copies"]] == [True, True], "the replica is synchronous",
                  timeout=WAIT)


def hand_over(site, c):
    """Returns when haven runs both servers. Every setting that has changed was announced by haven check."""
    site.correct(c, check(c, "alpha"))
    said = check(c, "alpha")
    assert "incompatible" not in said + check(c, "beta"), said + check(c, "beta")
    assert all(re.search("overrides [^ ]*" + name, said) for name in site.overridden), said
    before = site.settings(site.alpha)
    for machine in site.machines:
        if machine.pids("postgres"):
            site.control(machine, "stop")
        machine.run("sync", "-f", HOME, *site.disks)
    c.start(wait=False)
    status = c.wait_status(lambda s: s["groups"][0]["state"] in ("started", "blocked"), "the group is placed", timeout=WAIT)
    if site.chosen:
        assert status["groups"][0]["state"] == "blocked"
        wait_for(lambda: c.haven("move", GROUP, "alpha", "--accept-loss", check=False).returncode == 0, WAIT, c.story, 0.5)
    wait_synchronous(c, "alpha")
    c.wait_witness()
    changed = {name for name, value in site.settings(site.alpha).items() if before[name] != value} - MANAGED
    assert {name for name in changed if "overrides %s = " % name not in said} == set(), said


def go_through(site, c):
    alpha, beta = site.machines
    orders = site.sql(alpha, ORDERS_SUM)
    hand_over(site, c)
    writer = databases.Writer(site.lab.add_client(), "postgresql", site.address, port=site.port, user="app", password=PASSWORD,
                              database="shop", interval=0.02)
    writer.wait_commit(timeout=WAIT)
    site.verify(alpha, beta)

    c.move_when_fit(GROUP, "beta")
    wait_synchronous(c, "beta")
    writer.wait_commit(timeout=WAIT)
    site.verify(beta, alpha)

    with site.lab.replication_held(beta):
        c.power_cut("beta")
    c.wait_group(GROUP, "alpha", timeout=WAIT)
    writer.wait_commit(timeout=WAIT)
    c.power_on("beta", start=False)
    site.boot(beta)
    c["beta"].start()
    wait_synchronous(c, "alpha")
    writer.wait_commit(timeout=WAIT)
    site.verify(alpha, beta)

    writer.stop()
    databases.check([writer])
    assert site.sql(alpha, ORDERS_SUM) == orders
    expected = site.checksum(alpha)
    assert expected is not None
    wait_for(lambda: site.checksum(beta) == expected, WAIT, "both nodes have the same contents", 1)
    assert "pg_rewind failed" not in c["alpha"].log() + c["beta"].log()
    site.resolve(c)
    health.wait_healthy(c)


def test_check_names_what_is_incompatible(lab):
    site = Installation(lab)
    c = Cluster(lab, NAMES, arbiter=Witness(lab).arbiter(), service=None, groups=[site.group()])
    config = site.etc + "/postgresql.conf"
    site.sql(site.alpha, "drop database postgres")
    site.write(site.alpha, config, "shared_preload_libraries = 'auto_explain, $libdir/timeseries'\n", ">>")
    site.write(site.beta, config, "ssl = on\nssl_cert_file = '/etc/shop.crt'\nwork_mem = much\n", ">>")
    for name, expected in (("alpha", ["names $libdir/timeseries", "database postgres"]), ("beta", ["work_mem", "ssl_cert_file"])):
        found = [line for line in check(c, name).splitlines() if "incompatible:" in line]
        assert len(found) == len(expected) and all(words in line for words, line in zip(expected, found)), found


@pytest.mark.parametrize("kind", Installation.__subclasses__(), ids=lambda kind: kind.__name__)
def test_handover_switchover_power_cut_and_rejoin(lab, kind):
    site, witness = kind(lab), Witness(lab)
    c = Cluster(lab, NAMES, timing=CALM, arbiter=witness.arbiter(), service=None, groups=[site.group()])
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    witness.start()
    try:
        go_through(site, c)
    except (AssertionError, RuntimeError, TimeoutError):
        print(c.story())
        for node in c.running():
            print(node.haven("status", check=False).stdout, node.machine.run("sh", "-c", "tail -n 25 /var/log/postgresql/*.log",
                                                                             check=False).stdout)
        raise
