"""Two servers with systemd, a journal and a database that is installed as its package does it, and a witness.

PostgreSQL and MariaDB have Debian's unmodified units. MySQL has one that follows Ubuntu's."""
import glob
import os
import shutil

import pytest

import databases
import databases_haven
import mysql_servers
from databases_haven import ALL_ENGINES, GROUP
from lab import wait_for
from lab.haven import group_text, haven_program
from lab.server import UNITS
from lab.tools import PG_VERSION, build, run
from lab.witness import Witness

MARIADB_PACKAGE = glob.glob(os.path.join(os.environ.get("HAVEN_MARIADB_PLUGINS", build() + "/mariadb/plugin"), "../*.deb"))
OPTIONS = "/etc/mysql/conf.d/lab.cnf"
BOOT = """[Unit]
Before=sysinit.target
[Service]
Type=%s
RemainAfterExit=yes
ExecStart=%s
[Install]
WantedBy=sysinit.target
"""
# The settings of Ubuntu's unit. Its ExecStartPre= is a script that fails if the system tables are missing.
MYSQL_UNIT = """[Unit]
After=network.target
[Install]
WantedBy=multi-user.target
[Service]
Type=notify
User=mysql
Group=mysql
PermissionsStartOnly=true
ExecStartPre=/usr/bin/test -d /var/lib/mysql/mysql
ExecStart=%s
TimeoutSec=infinity
Restart=on-failure
RuntimeDirectory=mysqld
RuntimeDirectoryMode=755
LimitNOFILE=10000
Environment=MYSQLD_PARENT_PID=1
""" % mysql_servers.SERVER


def install_postgresql(server, used):
    for unit in ("postgresql.service", "postgresql@.service"):
        shutil.copy(os.path.join(UNITS, unit), server.root + "/units")
    shutil.copy("/lib/systemd/system-generators/postgresql-generator", server.root + "/generators")
    shutil.copy("/usr/lib/tmpfiles.d/postgresql-common.conf", server.root + "/etc/package.tmpfiles")
    server.sh("rm -rf /etc/postgresql; install -d -o postgres -g postgres /etc/postgresql /var/lib/postgresql /var/log/postgresql\n"
              "systemd-tmpfiles --create /etc/package.tmpfiles")
    databases_haven.PostgreSQL.install(server.machine, {"unix_socket_directories": "/run/postgresql"})
    if used:
        databases_haven.PostgreSQL.use(server.machine)


def install_mariadb(server, used):
    run("dpkg-deb", "-x", MARIADB_PACKAGE[0], server.root + "/deb")
    run("env", "-C", server.root, "sh", "-ec",
        "cp -a deb/lib/systemd/system/. units; cp -a deb/etc/mysql etc; cp deb/usr/lib/tmpfiles.d/* etc/package.tmpfiles")
    server.write(OPTIONS, mysql_servers.option_file({"innodb_log_file_size": "16M", "skip-name-resolve": 1}))
    server.sh("TMPDIR=/var/lib/mysql mariadb-install-db --user=mysql --skip-test-db --force")
    if used:
        server.machine.run("env", "TMPDIR=/var/lib/mysql", "mariadbd", "--user=mysql", "--bootstrap", input=(
            "use mysql;\nflush privileges;\ncreate database shop;\ncreate user app@'%';\ngrant all on haven_rows.* to app@'%';\n"))


def install_mysql(server, used):
    server.write("units/mysql.service", MYSQL_UNIT)
    server.write("etc/package.tmpfiles", "")
    server.sh("rm -rf /etc/mysql; mkdir -p /etc/mysql/conf.d; echo '!includedir /etc/mysql/conf.d' >/etc/mysql/my.cnf")
    server.write(OPTIONS, mysql_servers.option_file({**mysql_servers.SMALL, "datadir": "/var/lib/mysql",
                                                    "socket": "/run/mysqld/mysqld.sock"}))
    mysql_servers.install_keys(server.machine, "/var/lib/mysql")
    if used:
        server.sh("cp -aT %s /var/lib/mysql" % mysql_servers.template())


PACKAGES = {
    "postgresql": (install_postgresql, "postgresql@%s-main.service" % PG_VERSION, databases_haven.PostgreSQL.resource),
    "mariadb": (install_mariadb, "mariadb.service", "mariadb main { data = /var/lib/mysql }"),
    "mysql": (install_mysql, "mysql.service", "mysql main { data = /var/lib/mysql  programs = %s }" % mysql_servers.PROGRAMS)}


class Site:
    """A running cluster with default settings, under write load. With `running`, haven finds alpha's unit active."""

    def __init__(self, lab, servers, engine, running=False, body="", **more):
        lacking = databases_haven.missing(engine) or (engine == "mariadb" and not MARIADB_PACKAGE and "tests/mariadb-plugins has not run")
        if lacking:
            pytest.skip(lacking)
        install, self.unit, resource = PACKAGES[engine]
        self.engine, self.drop_in = engine, "/etc/systemd/system/%s.d/zz-haven.conf" % self.unit
        client = "psql -U postgres -c" if engine == "postgresql" else "mariadb -h %s -u app haven_rows -e" % lab.floating()
        self.write_once = client + " 'create table written (n int); drop table written'"
        os.chmod(lab.directory, 0o755)
        witness = Witness(lab)
        self.c = c = servers(
            arbiter=witness.arbiter(),
            groups=[group_text(GROUP, ["alpha", "beta"], lab.floating(), body, failback="manual", first=resource)],
            units={"journald": BOOT % ("notify", "/lib/systemd/systemd-journald"),
                   "tmpfiles": BOOT % ("oneshot", "/usr/bin/systemd-tmpfiles --create /etc/package.tmpfiles")}, **more)
        for name, server in c.server.items():
            server.wait_up()
            server.sh("ln -sfn /run /var/run; chmod 1777 /var/tmp; systemd-machine-id-setup")
            install(server, name == "alpha")
            server.sh("systemctl daemon-reload; systemctl enable --now journald tmpfiles")
        if running:
            self.sh("alpha", "systemctl start UNIT")
            wait_for(lambda: self.sh("alpha", "ss -Hlnt '( sport 3306 or sport 5432 )'"), 120, "the server listens", 0.3)
        run(haven_program(), "keygen", c.key_path)
        witness.serve("lab", c.key_path)
        witness.start()
        c.start(timeout=180)
        self.writer = databases.Writer(lab.add_client(), engine, c.address, interval=0.01, clients=4, **ALL_ENGINES[engine].client)
        self.wait_redundant()

    def sh(self, name, text, **more):
        return self.c[name].sh("exec 2>&1\n" + text.replace("UNIT", self.unit), **more).stdout.strip()

    def configure(self, name, settings):
        """Replaces the settings of the last call."""
        if self.engine == "postgresql":
            self.c.server[name].write("etc/postgresql/%s/main/conf.d/test.conf" % PG_VERSION, settings + "\n")
        else:
            self.c.server[name].write("etc/mysql/conf.d/test.cnf", "[mysqld]\n%s\n" % settings)

    def servers(self, name):
        """The main processes of the node's database servers, with the host's process IDs."""
        program = ALL_ENGINES[self.engine].program
        parents = {pid: process[0] for pid, process in self.c.machine(name).processes().items() if process[1] == program}
        return [pid for pid, parent in parents.items() if parent not in parents]

    def runs_in_unit(self, name):
        return self.sh(name, "cat /proc/$(systemctl show -P MainPID UNIT)/comm", check=False) == ALL_ENGINES[self.engine].program

    def roles(self):
        """The primary and the replica."""
        primary = self.c.wait_group(GROUP, timeout=120)["groups"][0]["node"]
        return primary, "alpha" if primary == "beta" else "beta"

    def wait_redundant(self):
        self.writer.wait_commit(timeout=120)
        wait_for(lambda: all(len(self.servers(name)) == 1 for name in self.c.nodes), 120, "each node runs one server", 0.2)
        self.c.wait_status(lambda s: s["groups"][0]["state"] == "started" and s["groups"][0]["survives"] is True and [
            copy["counts"] for copy in s["groups"][0]["copies"]] == [True, True], "both nodes are synchronous", timeout=180)
        self.writer.wait_commit(timeout=120)

    def wait_replaced(self, name, old):
        wait_for(lambda: self.servers(name) not in ([], old) and self.runs_in_unit(name), 120, name + " has a new server in its unit", 0.3)
        self.wait_redundant()

    def data_files(self):
        """A full copy changes these."""
        path = "/var/lib/postgresql/%s/main/base/1/PG_VERSION" % PG_VERSION if self.engine == "postgresql" else "/var/lib/mysql/ibdata1"
        return [self.sh(name, "stat -c '%i %w' " + path) for name in self.c.nodes]

    def check(self):
        self.wait_redundant()
        assert all(map(self.runs_in_unit, self.c.nodes))
        databases.check([self.writer])
