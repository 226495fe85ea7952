"""MariaDB servers that an administrator has configured: what haven keeps, overrides, refuses and reports."""
import glob
import hashlib
import os
import shutil
import subprocess

import pymysql
import pytest

import data_mariadb
from data_mariadb import CONFIG, Writer, make_certificate, start_plainly
from data_nodes import SECRET, WAIT, groups
from lab import wait_for
from lab.haven import group_text, haven_program, havend_program
from lab.health import wait_cleared, wait_healthy, wait_problem
from lab.tools import build, run
from lab.upgrades import earlier_havend
from lab.witness import Witness

pytestmark = [pytest.mark.memory, pytest.mark.skipif(bool(data_mariadb.lacking()), reason=data_mariadb.lacking() or "-")]
new = pytest.fixture(scope="module")(data_mariadb.first_pair)
group = pytest.fixture(groups)

NODES = ["alpha", "beta"]
ACCOUNTS = "select user, host from mysql.global_priv where user like 'haven:%%' order by user, host"
HARDENED = """bind-address = 127.0.0.1
autocommit = 0
sql_safe_updates = 1
max_join_size = 100
sql_mode = ORACLE
default_password_lifetime = 30
slow_query_log = 1
long_query_time = 0
slow_query_log_file = /srv/slow.log
plugin_dir = /srv
plugin_load_add = lab-password-policy
ssl_cert = /srv/cert.pem
ssl_key = /srv/key.pem
require_secure_transport = ON
sync_binlog = 0
replicate_ignore_db = logs
"""


class Installation:
    """Two nodes and a witness. alpha has a database from before haven."""

    def __init__(self, lab, cluster, options="", settings=""):
        os.chmod(lab.directory, 0o755)
        self.lab, self.address, self.options = lab, lab.floating(), options
        for name in NODES:
            os.makedirs(self.path(name, "etc"))
            shutil.chown(self.path(name), "mysql", "mysql")
            shutil.copy(os.path.join(build(), "tests/lab/lab-password-policy.so"), self.path(name))
            lab.add_node(name, mounts=["bind:%s:/srv" % self.path(name), "bind:%s:/etc/mysql" % self.path(name, "etc")])
        self.client = lab.add_client()
        make_certificate(lab.directory, *[lab.machines[name].address["front"] for name in NODES])
        for name in NODES:
            run("cp", lab.directory + "/cert.pem", lab.directory + "/key.pem", self.path(name))
            with open(self.path(name, "hosts"), "w", encoding="ascii") as f:
                f.write("127.0.0.1 localhost\n%s web1.example.org\n" % self.client.address["front"])
            lab.machines[name].run("mount", "--bind", "/srv/hosts", "/etc/hosts")
            self.configure(name)
        self.create_database()
        witness = Witness(lab)
        self.group = group_text("db", NODES, self.address, "mariadb main { data = /srv/data  %s }" % settings, failback="manual")
        self.c = cluster(nodes=NODES, arbiter=witness.arbiter(), groups=[self.group], service=None)
        run(haven_program(), "keygen", self.c.key_path)
        witness.serve("lab", self.c.key_path)
        witness.start()

    def path(self, name, *below):
        return os.path.join(self.lab.directory, name + ".srv", *below)

    def configure(self, name, more=""):
        with open(self.path(name, "etc/my.cnf"), "w", encoding="ascii") as f:
            f.write(CONFIG + "datadir = /srv/data\nsocket = /srv/mysqld.sock\n" + self.options + more)

    def create_database(self):
        alpha = self.lab.machines["alpha"]
        plain = ["--no-defaults", "--datadir=/srv/data", "--user=mysql", "--innodb-log-file-size=8M", "--innodb-buffer-pool-size=16M"]
        alpha.run("env", "TMPDIR=/srv", "mariadb-install-db", *plain, "--skip-test-db", "--force")
        alpha.run("env", "TMPDIR=/srv", "mariadbd", *plain, "--bootstrap", input=(
            "use mysql;\nflush privileges;\ncreate database shop;\ncreate table shop.orders (n int primary key);\n"
            "create user web@'web1.example.org' identified by 'w';\ngrant all on shop.* to web@'web1.example.org';\n"))

    def start(self):
        self.c.start(wait=False)
        self.c.wait_group("db", "alpha", timeout=WAIT)
        wait_healthy(self.c)

    def check(self, name="alpha"):
        done = self.lab.machines[name].run(haven_program(), "check", self.c.config_path(name), check=False)
        return done.stdout + done.stderr

    def sql(self, name, *statements):
        with pymysql.connect(unix_socket=self.path(name, "mysqld.sock"), user="root", autocommit=True, read_timeout=WAIT,
                             init_command="set sql_mode = '', sql_safe_updates = 0, sql_big_selects = 1") as connection:
            cursor = connection.cursor()
            for statement in statements:
                cursor.execute(statement, ())
            return cursor.fetchall()

    def order(self, number):
        self.client.run("mariadb", "--no-defaults", "--ssl", "-h", self.address, "-uweb", "-pw", "-e",
                        "insert into shop.orders values (%d); commit" % number)

    def listening(self, name):
        return {line.split()[3] for line in self.lab.machines[name].run("ss", "-Hltn", "sport", "3306").stdout.splitlines()}


def test_a_hardened_server(lab, cluster):
    """The lab's name server never answers, which must not keep the nodes apart either."""
    d = Installation(lab, cluster, HARDENED, "replication-tls = verify  replication-ca = /srv/cert.pem")
    address = {name: lab.machines[name].address["front"] for name in NODES}
    report = d.check()
    for line in ("overrides bind-address = 127.0.0.1 with 127.0.0.1,%s,%s\n" % (address["alpha"], d.address),
                 "overrides sync-binlog = 0 with 1\n", "ignores replicate-ignore-db = logs", "binlog-format = ROW", "DNS lookups"):
        assert line in report, report
    assert "incompatible" not in report and "overrides socket" not in report, report
    d.start()
    d.order(1)
    d.c.haven("move", "db", "beta")
    d.order(2)
    wait_healthy(d.c)
    wait_for(lambda: d.sql("alpha", "select n from shop.orders") == ((1,), (2,)), WAIT, "alpha replicates")
    accounts = tuple(("haven:%s:%s" % (kind, name), address[name]) for kind in ("confirm", "follow") for name in NODES)
    with open(d.path("alpha", "data/master.info"), encoding="utf-8") as f:
        password = f.read().split("\n")[5]
    assert len(password) == 32
    for name in NODES:
        assert d.listening(name) == {a + ":3306" for a in ("127.0.0.1", address[name], d.address)}
        assert d.sql(name, ACCOUNTS) == accounts
        assert d.sql(name, "select 1 from information_schema.plugins where plugin_name = 'password_policy' and plugin_status = 'ACTIVE'")
        with open(d.path(name, "slow.log"), encoding="utf-8", errors="replace") as f:
            log = f.read()
        assert "insert into shop.orders" in log and password not in log
    assert "overrides" not in d.check()

    # as after loading a dump that was made before haven; the replica then needs a new connection
    d.sql("beta", "delete from mysql.global_priv where user like 'haven:%%' or user = 'mysql'",
          "delete from mysql.tables_priv where user like 'haven:%%'", "flush privileges")
    for name in NODES:
        wait_for(lambda name=name: any("accounts again" in e["text"] for e in d.c[name].events()), WAIT, name + " repairs its accounts")
        assert d.sql(name, ACCOUNTS) == accounts and d.sql(name, "select 1 from mysql.global_priv where user = 'mysql'")
    d.c["alpha"].stop()
    d.c["alpha"].start()
    d.order(3)
    wait_for(lambda: os.path.exists(d.path("alpha", "mysqld.sock")), WAIT, "alpha's server runs")
    wait_healthy(d.c)
    assert d.sql("alpha", "select count(*) from shop.orders") == ((3,),)


def test_check_tries_the_statements_under_the_options(lab, cluster):
    d = Installation(lab, cluster, "old_passwords = 1\nlog_error = /srv/error.log\n")
    alpha, before = lab.machines["alpha"], os.listdir(d.path("alpha"))
    alpha.run("mount", "-t", "tmpfs", "lab", "/var/tmp")
    assert "temporary server" not in d.check()
    d.configure("alpha", "tmp_disk_table_size = 1024\ntmp_memory_table_size = 0\n")
    report = d.check()
    assert "incompatible: with these options, haven fails" in report and "is full" in report, report
    assert os.listdir(d.path("alpha")) == before and not alpha.pids("mariadbd") and alpha.run("ls", "/var/tmp").stdout == ""
    d.configure("alpha")
    d.start()


def test_problems_and_another_source_address(lab, cluster):
    d = Installation(lab, cluster, "bind-address = 127.0.0.1\nskip-name-resolve\nplugin_dir = /srv\n")
    alpha, beta = (lab.machines[name] for name in NODES)
    beta.run("ip", "address", "add", "10.77.0.77/24", "dev", "front")
    beta.run("ip", "route", "add", alpha.address["front"], "dev", "front", "src", "10.77.0.77")
    d.configure("alpha", "max_conections = 5\ninnodb_read_only\nwsrep_on = ON\n")
    report = d.check()
    for reason in "unknown variable 'max_conections=5'", "innodb-read-only is not supported", "wsrep_on = ON is not supported":
        assert any("incompatible" in line and reason in line for line in report.splitlines()), report
    d.configure("alpha")
    d.start()
    assert ("haven:confirm:beta", "10.77.0.77") in d.sql("alpha", ACCOUNTS)

    d.configure("beta", "max_conections = 5\n")
    d.sql("beta", "set global max_connections = 77", "set sql_log_bin = 0", "install soname 'lab-password-policy'",
          "set global tx_read_only = 1")
    assert "max_conections" in wait_problem(d.c, "data-config-invalid", node="beta")["cause"]
    assert "tx_read_only" in wait_problem(d.c, "data-promotion-blocked", node="beta")["cause"]
    cause = "max_connections is '77' on beta and '151' on alpha; plugin password_policy is loaded only on beta"
    wait_problem(d.c, "data-settings-differ", node="beta", cause=cause)
    d.configure("beta")
    d.sql("beta", "set global tx_read_only = 0, global max_connections = 151, session tx_read_only = 0, session sql_log_bin = 0",
          "uninstall soname 'lab-password-policy'")
    wait_healthy(d.c)

    d.c.reconfigure(d.c.text + group_text("reports", NODES, "10.77.0.78", "reads = db"))
    for name in NODES:
        d.c[name].haven("reload")
    assert "does not listen on 10.77.0.78" in wait_problem(d.c, "data-restart-pending", node="beta")["cause"]
    d.c["beta"].stop()
    d.c["beta"].start()
    wait_for(lambda: "10.77.0.78:3306" in d.listening("beta"), WAIT, "beta listens on the new virtual IP")
    wait_cleared(d.c, "data-restart-pending", node="beta")


def write_options(g, text):
    with open(g.place + "/my.cnf", "w", encoding="ascii") as f:
        f.write(CONFIG + text)


def restart_haven_data(g, **settings):
    for node in g.nodes.values():
        node.close()
        node.start(**settings)
    g.tell()


def test_accounts_of_an_earlier_release_are_narrowed(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    accounts = alpha.ask(ACCOUNTS)
    for node in alpha, beta:
        node.close()
        for user, host in accounts:
            node.ask("set statement sql_log_bin = 0 for rename user %s@%s to %s@'%%'", user, host, user)
    restart_haven_data(g)
    alpha.until("keeps its synchronous replica", role="leader", epoch=g.epoch, waits=["beta"], complete=["beta"])
    for node in alpha, beta:
        wait_for(lambda node=node: node.ask(ACCOUNTS) == accounts, WAIT, node.story)
    writer.more()
    writer.check(beta)
    password = hashlib.blake2b(SECRET.encode(), key=b"haven mariadb", digest_size=16).hexdigest()
    login = {"host": "127.0.0.1", "port": alpha.port, "user": "haven:follow:beta", "password": password}
    pymysql.connect(**login).close()
    with pytest.raises(pymysql.err.OperationalError):
        pymysql.connect(**login, bind_address="127.0.0.9")


def replicates(primary):
    return primary.ask("select count(*) from information_schema.processlist where command like 'Binlog Dump%%'") != ((0,),)


def test_tls_is_required_but_there_is_no_certificate(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    restart_haven_data(g, tls="require")
    beta.says("'replication-tls' requires TLS, but that server has no certificate")
    assert "has no certificate" in alpha.seen["warnings"]["promotion"]
    wait_for(lambda: not replicates(alpha), WAIT, alpha.story)


@pytest.mark.parametrize("fault", ["authority", "address"])
def test_a_wrong_certificate_is_refused(group, fault):
    g = group("alpha", "beta")
    other = g.place + "/other"
    os.mkdir(other)
    make_certificate(g.place, "127.0.0.1" if fault == "authority" else "127.0.0.2")
    make_certificate(other, "127.0.0.1")
    write_options(g, "ssl_cert = {0}/cert.pem\nssl_key = {0}/key.pem\nrequire_secure_transport = ON\n".format(g.place))
    alpha, beta = g.first("alpha")  # without a setting, TLS is used but not verified
    restart_haven_data(g, tls="verify", ca=(other if fault == "authority" else g.place) + "/cert.pem")
    beta.says("cannot connect to the server on alpha: TLS")
    beta.says("cannot connect to alpha for replication")
    assert "SSL" in beta.seen["text"] and not beta.seen["text"].startswith("replicating"), beta.seen
    restart_haven_data(g, tls="require")
    alpha.until("has its replica again", complete=["beta"])


def test_a_running_server_with_a_typo_in_its_options_is_left_alone(group):
    g = group("alpha")
    alpha, = g.nodes.values()
    options = "socket = %s/haven.sock\nport = %d\nbind-address = 127.0.0.1\n" % (alpha.data, alpha.port)
    write_options(g, options)
    server = start_plainly(alpha, g.place + "/my.cnf")
    write_options(g, options + "innodb_flush_method = O_DIRCT\n")
    alpha.start()
    alpha.says("'O_DIRCT' to 'innodb-flush-method'")
    assert alpha.process.wait(WAIT) != 0 and server.poll() is None and alpha.ask("select 1")
    server.terminate()
    server.wait(WAIT)


@pytest.mark.parametrize("version, product", [
    ("8.4.0 for Linux on x86_64 (MySQL Community Server - GPL)", "is MySQL 8.4.0"),
    ("8.0.36-28 for Linux on x86_64 (Percona Server (GPL), Release 28, Revision 47601f19)", "is Percona Server 8.0.36"),
    (None, "is a data directory of MySQL")])
def test_mysql_is_refused(group, version, product):
    g = group("alpha")
    alpha, = g.nodes.values()
    if version:
        with open(g.place + "/mysqld", "w", encoding="ascii") as f:
            f.write("#!/bin/sh\necho '/opt/mariadb/bin/mysqld  Ver %s'\n" % version)
        os.chmod(g.place + "/mysqld", 0o755)
    else:
        os.makedirs(alpha.data + "/mysql")
        subprocess.run(["touch", alpha.data + "/mysql.ibd"], check=True)
    before = glob.glob(alpha.data + "/*")
    alpha.start(programs=g.place if version else "")
    alpha.says(product)
    assert "OCF agent heartbeat:mysql" in alpha.seen["text"] and glob.glob(alpha.data + "/*") == before


@pytest.mark.parametrize("old", NODES)
def test_replication_with_an_earlier_release(lab, cluster, old):
    """beta gets its data, and with it the accounts, from a node of the other release."""
    d = Installation(lab, cluster, "skip-name-resolve\n")
    d.c[old].program = earlier_havend()
    lab.machines["beta"].run("install", "-d", "-o", "mysql", "/srv/data")
    orders = []

    def replicates_from(primary):
        d.c.wait_group("db", primary, timeout=WAIT)
        d.c.wait_status(lambda s: sum(copy["counts"] for copy in s["groups"][0]["copies"]) == 2, "both have the data", timeout=WAIT)
        orders.append((len(orders),))
        d.sql(primary, "insert into shop.orders values (%d)" % orders[-1])
        wait_for(lambda: all(list(d.sql(name, "select n from shop.orders")) == orders for name in NODES), WAIT, "the row is replicated")
        assert all(host != "%" for name in NODES for _, host in d.sql(name, ACCOUNTS))

    d.c.start(wait=False)
    replicates_from("alpha")
    for primary in "beta", "alpha":
        d.c.move_when_fit("db", primary)
        replicates_from(primary)
    d.c[old].stop()
    d.c[old].program = havend_program()
    d.c[old].start()
    wait_healthy(d.c)
    replicates_from(d.c.owner("db"))
    other = NODES[d.c.owner("db") == "alpha"]
    d.c.move_when_fit("db", other)
    replicates_from(other)
