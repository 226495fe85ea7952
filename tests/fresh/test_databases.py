"""Debian's database packages on unmodified machines, with default settings and under write load. An administrator who forgets that
haven is there loses no acknowledged row, and needs no haven command."""
import json

import pytest

import databases
from lab import now, wait_for

ADDRESS = "192.168.0.111"
AVAILABLE = ["mariadb-backup", "mariadb-server", "postgresql"]
CONFIG = """cluster shop { }
node db1 { address = {192.168.0.1} }
node db2 { address = {192.168.0.2} }
arbiter witness { address = {192.168.0.9} }
group shop-db {
    nodes = {db1, db2}
    %s
    address 192.168.0.111/24 { }
}
"""
HARMLESS = ["status", "start", "enable", "reenable", "disable", "reset-failed"]
INTERRUPTING = ["restart", "try-restart", "stop", "disable --now"]


class PostgreSQL:
    name, packages, program, client = "postgresql", "postgresql", "postgres", {}
    umbrella = "postgresql"
    harmless, interrupting = ["reload", "reload-or-restart"], []
    configure = """pg_conftool set listen_addresses '*'
        echo host all all 192.168.0.0/24 trust >>$(echo /etc/postgresql/*/main/pg_hba.conf)"""
    query = 'cd /; runuser -u postgres -- psql -XAtqc "%s"'
    use, table = "create table orders ()", "haven_rows"

    def __init__(self, machine):
        version = machine.sh("ls /etc/postgresql").stdout.strip()
        self.unit, self.data = "postgresql@%s-main" % version, "/var/lib/postgresql/%s/main" % version
        self.first_file, self.upgraded = self.data + "/base/1/PG_VERSION", ["postgresql-" + version, "postgresql-common"]


class MariaDB:
    name, packages, program, client = "mariadb", "mariadb-server mariadb-backup", "mariadbd", {"user": "app"}
    umbrella = unit = "mariadb"
    harmless, interrupting = [], ["reload-or-restart"]  # The unit has no reload.
    configure = "true"
    query = 'mariadb -Ne "%s"'
    use, table = "create database haven_rows; create user app@'%'; grant all on haven_rows.* to app@'%'", "haven_rows.haven_rows"
    data, first_file, upgraded = "/var/lib/mysql", "/var/lib/mysql/ibdata1", ["mariadb-server"]

    def __init__(self, machine):
        pass


class Site:
    """Two nodes and a witness, set up as the guides say."""

    def __init__(self, debian, kind):
        self.nodes = db1, db2 = [debian.add("db%d" % number, number, available=AVAILABLE) for number in (1, 2)]
        witness = debian.add("witness", 9, available=AVAILABLE, haven=["haven-witness"])
        for node in self.nodes:
            node.sh("apt-get install -y %s\n%s" % (kind.packages, kind.configure), timeout=900)
            node.reboot()  # Some units, such as mariadb.socket, first start at a boot.
        self.engine = engine = kind(db1)
        db1.sh(engine.query % engine.use)
        key = db1.sh("haven keygen /etc/haven/key >&2; cat /etc/haven/key").stdout
        for machine in db2, witness:
            machine.sh("umask 077; cat >/etc/haven/key", input=key)
        witness.write("/etc/haven/witness.conf", "cluster shop { key = /etc/haven/key }\n")
        witness.sh("systemctl enable --now haven-witness")
        for node in self.nodes:
            node.write("/etc/haven/haven.conf", CONFIG % ("%s main { data = %s }" % (engine.name, engine.data)))
            node.sh("systemctl disable --now %s; haven init; systemctl enable --now havend" % engine.umbrella)
        self.writer = databases.Writer(debian.lab.add_client(networks=["eth0"]), engine.name, ADDRESS, interval=0.02, clients=2,
                                       **engine.client)
        self.wait_redundant()

    def story(self):
        text = "haven status || true; journalctl -n 60 -o short-precise -u havend -u " + self.engine.unit
        return "\n".join(node.sh(text, check=False).stdout for node in self.nodes)

    @staticmethod
    def group(node):
        output = node.sh("haven status --json", check=False).stdout
        return json.loads(output)["groups"][0] if output.startswith("{") else {"state": "unknown"}

    def server(self, node):
        """The boot and the unit's main process, if that is a server whose program has not been replaced."""
        done = node.sh("pid=$(systemctl show -P MainPID %s); readlink /proc/$pid/exe; echo $pid" % self.engine.unit, check=False)
        words = done.stdout.split()
        return (node.boots, words[1]) if len(words) == 2 and words[0].endswith("/" + self.engine.program) else None

    def wait_redundant(self):
        """Waits until both servers run in their units and are synchronous."""
        def is_redundant(node):
            group = self.group(node)
            return self.server(node) and group["state"] == "started" and group["survives"] is True and all(
                copy["counts"] for copy in group["copies"])
        wait_for(lambda: all(map(is_redundant, self.nodes)), 300, self.story, 1)
        self.writer.wait_commit(timeout=120)

    def in_turn(self):
        """The replica, and then the node that is the primary by that time."""
        for is_primary in False, True:
            primary = wait_for(lambda: self.group(self.nodes[0]).get("node"), 120, self.story, 0.5)
            yield next(node for node in self.nodes if (node.name == primary) == is_primary)

    def replace_server(self, node, what, action):
        """Calls action(), which must end in a new server on the node."""
        old, began = self.server(node), now()
        action()
        wait_for(lambda: self.server(node) not in (None, old), 300, self.story, 0.5)
        self.wait_redundant()
        print("%s on %s: %.1f s without a commit" % (what, node.name, self.writer.longest(began)))

    def type(self, node, command):
        self.replace_server(node, command, lambda: node.sh(command, timeout=900))

    def data_files(self):
        """A full copy changes these."""
        return [node.sh("stat -c '%i %w' " + self.engine.first_file).stdout for node in self.nodes]

    def assert_routine(self, files):
        assert self.data_files() == files, "a node has taken a full copy\n" + self.story()
        for node in self.nodes:
            log = node.sh("journalctl -u havend -o cat").stdout
            assert "group-failed" not in log, log
        databases.check([self.writer])


@pytest.fixture(params=[PostgreSQL, MariaDB], ids=lambda kind: kind.name)
def site(request, debian):
    return Site(debian, request.param)


def test_each_systemctl_verb_on_each_node(site):
    engine, files = site.engine, site.data_files()
    units = sorted({engine.unit, engine.umbrella})
    for node in site.nodes:
        old = site.server(node)
        for unit in units:
            node.sh("\n".join("systemctl %s %s" % (verb, unit) for verb in HARMLESS + engine.harmless))
        node.sh("systemctl daemon-reload; systemctl daemon-reexec")
        assert site.server(node) == old
    commands = ["systemctl %s %s" % (verb, engine.umbrella) for verb in INTERRUPTING + engine.interrupting]
    for command in [*commands, *("systemctl restart " + unit for unit in units if unit != engine.umbrella)]:
        for node in site.in_turn():
            site.type(node, command)
    site.assert_routine(files)

    # A masked unit has no ExecStop=. haven then sees only a server that a signal has ended, as after a kill.
    for node in site.in_turn():
        node.sh("systemctl mask --now " + engine.unit)
        site.writer.wait_commit(timeout=120)
        site.type(node, "systemctl unmask " + engine.unit)
    for node in site.in_turn():
        site.type(node, "systemctl kill " + engine.unit)
    databases.check([site.writer])


def test_upgrade_reboot_and_purge(site, debian):
    engine, files, (db1, db2) = site.engine, site.data_files(), site.nodes
    db1.sh("systemctl enable " + engine.umbrella)  # The packages and the boot treat a disabled unit differently.
    debian.publish_updates(*engine.upgraded)
    for node in db2, db1:
        site.type(node, "apt-get update; NEEDRESTART_MODE=a apt-get upgrade -y")
        assert node.sh("dpkg --audit; dpkg-query -W " + engine.upgraded[0]).stdout.strip().endswith("+update1")
    for node in db1, db2:
        site.replace_server(node, "reboot", node.reboot)
        assert node.state() == "running", node.sh("systemctl --failed").stdout
    site.assert_routine(files)

    site.writer.stop()
    for node in list(site.in_turn()):
        node.sh("apt-get purge -y haven")
        assert "haven" not in node.sh("systemctl cat " + engine.unit).stdout
        node.sh("systemctl start " + engine.unit)
        assert site.server(node)
    assert int(node.sh(engine.query % ("select count(*) from " + engine.table)).stdout) >= len(site.writer.acks())
