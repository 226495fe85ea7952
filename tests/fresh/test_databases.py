"""Debian's database packages on unmodified machines, with default settings and under write load. An administrator who forgets that
haven is there loses no acknowledged row, and needs no haven command."""
import collections
import json
import re

import pytest

import databases
import unit_stops
from lab import now, wait_for
from lab.tools import run
from lab.watched import quiet_for
from lab.witness import voting_keys
from root import RELEASE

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
UPGRADE = "NEEDRESTART_MODE=a apt-get install -y {package}"
COMMANDS = [*("systemctl %s {unit}" % verb for verb in ("start", "reload", "restart", "try-restart", "reload-or-restart", "stop")),
            *("service {umbrella} " + verb for verb in ("status", "start", "reload", "force-reload", "restart", "stop")),
            UPGRADE]
Outcome = collections.namedtuple("Outcome", "status gap runs refused")


class PostgreSQL:
    name, packages, program, client = "postgresql", "postgresql", "postgres", {}
    umbrella, user, earlier_signal = "postgresql", "postgres", "SIGINT"
    harmless = ["reload", "reload-or-restart"]
    invalid = "echo no_such_option = 1 >$(echo /etc/postgresql/*/main/conf.d)/invalid.conf"
    slow = "pg_conftool set archive_mode on; pg_conftool set archive_command 'sleep 2'"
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
    user, earlier_signal = "mysql", "SIGTERM"
    harmless = []  # The unit has no reload.
    invalid = "printf '[mysqld]\\nno_such_option = 1\\n' >/etc/mysql/conf.d/invalid.cnf"
    slow = """mkdir -p /etc/systemd/system/mariadb.service.d
        printf '[Service]\\nExecStopPost=/bin/sleep 2\\n' >/etc/systemd/system/mariadb.service.d/slow.conf; systemctl daemon-reload"""
    configure = "true"
    query = 'mariadb -Ne "%s"'
    use, table = "create database haven_rows; create user app@'%'; grant all on haven_rows.* to app@'%'", "haven_rows.haven_rows"
    data, first_file, upgraded = "/var/lib/mysql", "/var/lib/mysql/ibdata1", ["mariadb-server"]

    def __init__(self, machine):
        pass


class Site:
    """Two nodes and a witness, set up as the guides say."""

    def __init__(self, debian, kind):
        self.debian = debian
        self.nodes = db1, db2 = [debian.add("db%d" % number, number, available=AVAILABLE) for number in (1, 2)]
        witness = debian.add("witness", 9, available=AVAILABLE, haven=["haven-witness"])
        for node in self.nodes:
            node.sh("apt-get install -y %s\n%s" % (kind.packages, kind.configure), timeout=900)
            node.reboot()  # Some units, such as mariadb.socket, first start at a boot.
        self.engine = engine = kind(db1)
        db1.sh(engine.query % engine.use)
        key = db1.sh("haven keygen /etc/haven/key >&2; cat /etc/haven/key").stdout
        for machine, text in (db2, key), (witness, voting_keys("shop", key)):
            machine.sh("umask 077; cat >/etc/haven/key", input=text)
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

    def host_pid(self, node):
        """The server's main process, with the host's process ID."""
        parents = {pid: process[0] for pid, process in node.processes().items() if process[1] == self.engine.program}
        return next(pid for pid, parent in parents.items() if parent not in parents)

    def abandon_primary(self):
        """Kills havend on the primary, and returns that node when the replica has taken over."""
        replica, primary = self.in_turn()
        primary.sh(unit_stops.KEEP_HAVEND_DOWN)
        wait_for(lambda: self.group(replica).get("node") == replica.name and self.group(replica)["state"] == "started", 120, self.story, 1)
        self.writer.wait_commit(timeout=120)
        return primary

    def start_without_haven(self, node):
        """Returns whether the server accepts a write of its administrator."""
        assert "haven" not in node.sh("systemctl cat %s; ls /etc/systemd/system/*.socket.d || true" % self.engine.unit).stdout
        node.sh("systemctl start " + self.engine.unit)
        assert self.server(node)
        done = node.sh(self.engine.query % ("insert into %s values (-1)" % self.engine.table), check=False, timeout=60)
        assert done.returncode == 0 or "read only" in done.stderr.lower().replace("-", " "), done
        return done.returncode == 0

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


def add_single_server(site, debian):
    """Returns a server without haven, and its client."""
    engine, single = site.engine, debian.add("single", 3, available=AVAILABLE, haven=[])
    single.sh("apt-get install -y %s\n%s" % (engine.packages, engine.configure), timeout=900)
    single.sh("sed -i /^bind-address/d /etc/mysql/mariadb.conf.d/*.cnf || true; systemctl restart " + engine.unit)
    single.sh(engine.query % engine.use)
    return single, databases.Writer(site.writer.machine, engine.name, "192.168.0.3", interval=0.02, clients=2, **engine.client)


def steady_start_time(site, single):
    """Without a certificate, MariaDB 11.4 and later search for a new RSA key at each start, which takes a random time of up to seconds."""
    if site.engine.name != "mariadb" or RELEASE == "bookworm":
        return
    pem = run("sh", "-c", "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=db -keyout - 2>/dev/null")
    for node in single, *site.in_turn():
        node.write("/etc/mysql/server.pem", pem)
        node.write("/etc/mysql/conf.d/certificate.cnf", "[mysqld]\nssl_cert = /etc/mysql/server.pem\nssl_key = /etc/mysql/server.pem\n")
        node.sh("systemctl restart mariadb", timeout=300)
        site.wait_redundant()


def count_refusals(node, engine):
    return len(re.findall("canceled the restart.*no_such_option", node.sh("journalctl -u " + engine.unit).stdout))


def installed_version(node, package):
    return node.sh("dpkg-query -Wf '${Version}' " + package).stdout


def observe(site, node, writer, command, is_invalid):
    """Runs the command, and then brings the server back as an administrator would."""
    engine, is_upgrade = site.engine, command == UPGRADE
    package = engine.upgraded[0]
    command, version = command.format(unit=engine.unit, umbrella=engine.umbrella, package=package), installed_version(node, package)
    if is_upgrade:
        if site.debian.published == 0 or version.endswith("+update%d" % site.debian.published):
            site.debian.publish_updates(package)
        node.sh("apt-get update")
    node.sh("systemctl reset-failed; " + (engine.invalid if is_invalid else "true"))
    writer.wait_commit(timeout=120)
    refusals, began = count_refusals(node, engine), now()
    status = node.sh(command, check=False, timeout=900).returncode
    # A stop of postgresql.service does not wait for the instances.
    wait_for(lambda: not node.sh("systemctl show -P Job " + engine.unit).stdout.strip(), 120, site.story, 0.1)
    runs = site.server(node) is not None
    assert (installed_version(node, package) != version) == is_upgrade
    node.sh("rm -f /etc/postgresql/*/main/conf.d/invalid.conf /etc/mysql/conf.d/invalid.cnf\n"
            "systemctl start %s %s\n%s" % (engine.unit, engine.umbrella, engine.query % "select 1"), timeout=300)
    writer.wait_commit(timeout=120)
    if node in site.nodes:
        site.wait_redundant()
    return Outcome(status, round(writer.longest(began), 2), runs, count_refusals(node, engine) > refusals)


def compare_commands(site, runs=1):
    """Yields a label, the outcome on a node, and that on one server, for each command. bench/database-commands compares the gaps."""
    engine = site.engine
    single, single_writer = add_single_server(site, site.debian)
    steady_start_time(site, single)
    for configuration in "valid", "invalid", "slow":
        for node in single, *site.in_turn():
            node.sh("systemctl enable " + engine.umbrella)  # as on the single server
            if configuration == "slow":
                node.sh("%s; systemctl restart %s" % (engine.slow, engine.unit), timeout=300)
        site.wait_redundant()
        for command in COMMANDS:
            alone = observe(site, single, single_writer, command, configuration == "invalid")
            for role in [0, 1] * runs:
                node = list(site.in_turn())[role]
                seen = observe(site, node, site.writer, command, configuration == "invalid")
                label = "%s, %s, %s" % (configuration, command, ("replica", "primary")[role])
                print("%s: %s; without haven: %s" % (label, seen, alone), flush=True)
                yield label, seen, alone


def test_commands_behave_as_on_one_server(site):
    files = site.data_files()
    faults = [label for label, seen, alone in compare_commands(site)
              if (seen.status, seen.runs) != ((1, True) if seen.refused else (alone.status, alone.runs))]
    site.assert_routine(files)
    assert not faults, "\n".join(faults)


def test_other_systemctl_verbs_on_each_node(site):
    engine, files = site.engine, site.data_files()
    units = sorted({engine.unit, engine.umbrella})
    for node in site.nodes:
        old = site.server(node)
        for unit in units:
            node.sh("\n".join("systemctl %s %s" % (verb, unit) for verb in HARMLESS + engine.harmless))
        node.sh("systemctl daemon-reload; systemctl daemon-reexec")
        assert site.server(node) == old
    for stop, start in ("disable", "enable"), ("mask", "unmask"):
        for node in site.in_turn():
            node.sh("systemctl %s --now %s" % (stop, engine.unit))
            site.writer.wait_commit(timeout=120)
            assert not site.server(node)
            site.type(node, "systemctl {0} {1}; systemctl start {1}".format(start, engine.unit))
    site.assert_routine(files)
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


def test_stop_and_reboot_complete_no_waiting_commit(site, debian):
    """The servers were started under the drop-in of release 0.5.0, and haven is upgraded while havend is dead."""
    engine = site.engine
    debian.publish_updates("haven")
    for command in "systemctl stop --no-block " + engine.umbrella, "reboot":
        node = site.abandon_primary()
        running, boots = site.server(node), node.boots
        node.sh(unit_stops.EARLIER_DROP_IN.format(unit=engine.unit + ".service", signal=engine.earlier_signal))
        # The package would start havend.
        node.sh("""printf '#!/bin/sh\\nexit 101\\n' | install /dev/stdin /usr/sbin/policy-rc.d; rm -f /run/haven/haven.sock
                   apt-get update; NEEDRESTART_SUSPEND=1 apt-get install -y --reinstall haven; rm /usr/sbin/policy-rc.d""")
        assert site.server(node) == running
        commits = unit_stops.WaitingCommits(site.writer, "192.168.0." + node.name[-1])
        with unit_stops.signals_delayed(site.host_pid(node)):
            node.sh(command, check=False)
            quiet_for(5)
        commits.assert_all_fail()
        node.wait_up(boots + (command == "reboot"), 240)
        node.sh("systemctl start havend")
        site.wait_redundant()
    databases.check([site.writer])


def test_root_gets_no_variable_of_the_account(site):
    engine, replica = site.engine, next(site.in_turn())
    replica.sh(unit_stops.PLANT_MARKER.format(unit=engine.unit + ".service", user=engine.user))
    site.type(replica, "systemctl restart " + engine.unit)
    assert replica.sh(unit_stops.MARKED_ROOT_PROCESSES).stdout == ""
    replica.sh("test -s /run/marker/loader/process." + site.server(replica)[1])


def test_removal_reinstallation_and_purge(site):
    engine, (replica, primary) = site.engine, site.in_turn()
    assert "stays read-only" in replica.sh("apt-get remove -y haven").stdout
    assert not site.start_without_haven(replica)
    site.writer.wait_commit(timeout=120)
    assert "was the last primary" in primary.sh("apt-get remove -y haven").stdout
    assert site.start_without_haven(primary)

    for node in replica, primary:
        node.sh("apt-get install -y haven; systemctl start havend")
    site.wait_redundant()
    assert replica.sh(engine.query % ("select count(*) from %s where number = -1" % engine.table)).stdout.strip() == "1"

    replica, primary = site.in_turn()
    for node in primary, replica:  # The primary switches over.
        site.writer.wait_commit(timeout=120)
        node.sh("apt-get purge -y haven")
    assert site.start_without_haven(replica)
    primary.reboot()
    assert not site.start_without_haven(primary)
    assert int(replica.sh(engine.query % ("select count(*) from " + engine.table)).stdout) > len(site.writer.acks())
    assert "haven" not in replica.sh("ls %s/pg_replslot || true" % engine.data).stdout
