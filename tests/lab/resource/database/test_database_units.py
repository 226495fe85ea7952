"""Database servers run in the systemd units of their packages, and an administrator's habits are safe there."""
import contextlib
import os
import signal

import pytest

import databases
from database_pair import Pair
from databases_haven import GROUP
from lab import health, now, wait_for
from lab.alerts import AFTERMATH, recorder
from lab.watched import quiet_for
from packaged_databases import OPTIONS, PACKAGES, Site
from slow_recovery import HOLD, SLOW_RECOVERY, assert_survives

pytestmark = pytest.mark.memory
every_engine = pytest.mark.parametrize("engine", list(PACKAGES))


@contextlib.contextmanager
def suspended(*pids):
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)


@every_engine
def test_systemctl_on_each_node_loses_no_row_and_needs_no_copy(lab, servers, engine):
    s = Site(lab, servers, engine)
    files = s.data_files()
    for name in s.c.nodes:
        running = s.servers(name)
        assert "Active: active (running)" in s.sh(name, "systemctl start UNIT; systemctl enable UNIT; systemctl status UNIT")
        if engine == "postgresql":
            s.sh(name, "pg_conftool set work_mem 7MB; systemctl reload postgresql")
            wait_for(lambda: s.sh(name, "psql -U postgres -Atc 'show work_mem'") == "7MB", 30, "the reload arrives", 0.2)
        else:
            assert "ready for connections" in s.sh(name, "journalctl -u UNIT")
        assert s.servers(name) == running
        if engine == "mysql":
            s.sh(name, "chmod 700 /run/mysqld")  # as an upgrade of Ubuntu's package does
    for command in ("restart UNIT", "stop UNIT; systemctl start UNIT", *(["restart postgresql"] if engine == "postgresql" else [])):
        for name in reversed(s.roles()):
            running, began = s.servers(name), now()
            s.sh(name, "systemctl " + command)
            s.wait_replaced(name, running)
            print("%s on %s: %.1f s without a commit" % (command, name, s.writer.longest(began)))
            assert s.data_files() == files, "a node has taken a full copy"
            assert engine != "mysql" or s.sh(name, "stat -c %a /run/mysqld") == "755"
    for name in reversed(s.roles()):
        running = s.servers(name)
        s.sh(name, "systemctl kill UNIT")
        s.wait_replaced(name, running)

    s.c.haven("maintenance", "on")
    for name in reversed(s.roles()):
        running = s.servers(name)
        s.sh(name, "systemctl restart UNIT")
        wait_for(lambda: s.servers(name) != running and s.runs_in_unit(name), 60, "the server restarts in maintenance mode", 0.3)
    s.c.haven("maintenance", "off")
    s.check()


@every_engine
def test_restart_of_a_unit_is_no_failure_and_notifies_nobody(lab, servers, engine):
    alert, notifications = recorder(lab, "default")
    s = Site(lab, servers, engine, extra=alert)
    health.wait_healthy(s.c)
    quiet_for(AFTERMATH)
    before = notifications()
    for name in reversed(s.roles()):
        running = s.servers(name)
        s.sh(name, "systemctl restart UNIT")
        s.wait_replaced(name, running)
    health.wait_healthy(s.c)
    quiet_for(AFTERMATH)
    assert "group-failed" not in s.c.haven("events", "--all").stdout
    assert notifications() == before

    primary = s.roles()[0]
    s.c.machine(primary).kill(s.servers(primary))
    wait_for(lambda: "down group-failed shop" in notifications(), 90, "a crash is still a failure", 0.5)


@pytest.mark.parametrize("command", ["maintenance", "maintenance group shop"], ids=["cluster", "group"])
def test_primary_that_is_killed_in_maintenance_is_reported(lab, servers, command):
    s = Site(lab, servers, "postgresql")
    s.c.haven(*command.split(), "on")
    s.sh("alpha", "systemctl kill --signal=KILL UNIT")
    problem = health.wait_problem(s.c, "resource-failed", node="alpha")
    assert "haven %s off" % command in problem["remedy"]
    s.c.wait_status(lambda status: status["health"] == "critical" and status["groups"][0]["state"] == "blocked", "no node says 'started'")
    assert all(copy["role"] != "leads" for node in s.c.nodes.values() for copy in node.status()["groups"][0]["copies"])
    assert s.c.machine("alpha").holds(s.c.address), "haven has stopped a resource during maintenance"
    s.c.haven(*command.split(), "off")
    s.check()


@pytest.mark.parametrize("engine", ["postgresql", "mariadb"])
def test_commits_that_wait_for_a_failed_replica_are_critical(lab, servers, engine):
    s = Site(lab, servers, engine)
    directory = "/run/postgresql" if engine == "postgresql" else "/run/mysqld"
    s.sh("alpha", "chmod 0 " + directory)  # The next haven-data cannot query the server.
    s.c.machine("alpha").kill(s.c.machine("alpha").pids("haven-data"))
    health.wait_problem(s.c, "data-state-unknown", node="alpha")
    assert s.c["alpha"].status()["health"] == "warning"
    s.writer.wait_commit()
    s.c.power_cut("beta")
    assert "beta" in health.wait_problem(s.c, "writes-suspended")["cause"]
    assert s.c["alpha"].status()["health"] == "critical"
    s.sh("alpha", "chmod 755 " + directory)
    s.writer.wait_commit(timeout=120)
    health.wait_cleared(s.c, "writes-suspended")


@pytest.mark.parametrize("engine", ["mariadb", "mysql"])
def test_commits_that_wait_for_a_global_lock_are_critical(lab, servers, engine):
    s = Site(lab, servers, engine)
    backup = s.c.machine("alpha").start("backup", "mariadb", "-S", "/run/mysqld/mysqld.sock", "-e",
                                        "flush tables with read lock; do sleep(600)")
    assert "global lock" in health.wait_problem(s.c, "writes-suspended")["cause"]
    assert s.c["alpha"].status()["health"] == "critical"
    backup.stop()
    s.writer.wait_commit()
    health.wait_cleared(s.c, "writes-suspended")


def test_check_warns_only_of_a_unit_that_haven_does_not_control(lab, servers):
    s = Site(lab, servers, "mariadb")
    s.sh("beta", "systemctl enable UNIT mariadb.socket")
    assert "systemctl disable" not in s.sh("beta", "haven check", check=False)
    s.sh("beta", "rm %s; systemctl daemon-reload" % s.drop_in)
    assert "systemctl disable --now mariadb.service" in s.sh("beta", "haven check", check=False)


def test_socket_unit_does_not_prevent_a_full_copy(lab, servers):
    s = Site(lab, servers, "mariadb")
    s.sh("beta", "systemctl stop havend; rm -f /etc/systemd/system/*.d/zz-haven.conf; systemctl daemon-reload")
    s.sh("beta", "systemctl enable --now mariadb.socket; systemctl is-active mariadb.socket; systemctl start havend")
    s.wait_redundant()
    s.sh("beta", "systemctl start mariadb.socket")
    s.c.haven("database", "rebuild", GROUP, "beta", timeout=150)
    s.check()


def test_empty_database_of_the_package_is_no_kept_copy(lab, servers):
    s = Site(lab, servers, "postgresql")
    old = s.sh("beta", "ls -d /var/lib/postgresql/*/main.haven-old")
    health.wait_healthy(s.c)
    s.sh("beta", "fallocate -l 100M %s/base/more" % old)
    s.c.machine("beta").kill(s.c.machine("beta").pids("haven-data"))  # haven-data measures a directory only once.
    assert old in health.wait_problem(s.c, "data-copies-kept", node="beta")["cause"]


def test_restart_of_a_primary_with_waiting_commits_needs_no_copy(lab, servers):
    s = Site(lab, servers, "mariadb")
    files, running = s.data_files(), s.servers("alpha")
    with lab.replication_held(s.c.machine("alpha")):
        s.sh("alpha", "systemctl restart --no-block UNIT")
        wait_for(lambda: s.servers("alpha") != running, 60, "the server exits", 0.05)
    s.wait_replaced("alpha", running)
    s.check()
    assert s.data_files() == files, "a node has taken a full copy"


@every_engine
def test_enabled_unit_survives_reboots_and_refuses_without_havend(lab, servers, engine):
    s = Site(lab, servers, engine, running=True)
    files = s.data_files()
    for name in reversed(s.roles()):
        s.sh(name, "systemctl enable UNIT")
        began = now()
        s.c.shut_down(name, timeout=120)
        s.writer.wait_commit()
        print("reboot of %s: %.1f s without a commit" % (name, s.writer.longest(began)))
        assert "systemd is stopping" not in s.c[name].log(), "systemd has stopped the server before haven has moved the group"
        s.c.power_on(name)
        s.wait_redundant()
    s.check()
    assert s.data_files() == files, "a node has taken a full copy"

    replica = s.roles()[1]
    s.c[replica].stop()
    assert s.c[replica].sh("systemctl start " + s.unit, check=False).returncode != 0 and not s.servers(replica)
    wait_for(lambda: "systemctl start havend" in s.sh(replica, "journalctl -u UNIT"), 30, "the journal has the remedy", 0.2)
    s.sh(replica, "sed /DEBHELPER/d %s | sh -s purge" % os.path.abspath(__file__ + "/../../../../../debian/haven.postrm"))
    s.sh(replica, "systemctl start UNIT")
    wait_for(lambda: s.runs_in_unit(replica), 60, "the unit works without haven", 0.3)


def test_server_of_a_masked_unit_has_its_socket_after_a_boot(lab, servers):
    s = Site(lab, servers, "mysql")
    replica = s.roles()[1]
    s.sh(replica, "systemctl mask UNIT; sync")
    s.c.power_cut(replica)
    s.c.power_on(replica)
    s.wait_redundant()
    assert not s.runs_in_unit(replica)
    s.sh(replica, "test -S /run/mysqld/mysqld.sock")


@every_engine
def test_killed_havend_and_hung_systemd_lose_no_row(lab, servers, engine):
    s = Site(lab, servers, engine)
    primary, replica = s.roles()
    direct = databases.Writer(s.writer.machine, engine, s.c.machine(primary).address["front"], interval=0.05, retry=0.3, **s.writer.more)
    direct.wait_commit()
    s.c.guard.accept_blocked()  # A node without haven keeps the address for a second, behind the lease filter.

    # Nothing restarts havend or stops the server, which must not acknowledge a write that its successor lacks.
    node, running = s.c[primary], s.servers(primary)
    with suspended(node.machine.init_pid, *node.machine.pids("dbus-daemon")):
        node.machine.kill(pid for pid, process in node.machine.processes().items() if process[1].startswith("haven"))
        s.c.wait_group(GROUP, replica, names=[replica], timeout=120)
        s.writer.wait_commit(timeout=120)
        assert s.servers(primary) == running
        databases.check([s.writer, direct])
    s.check()

    # Only haven-core can end a server whose haven-data hangs too.
    primary, replica = s.roles()
    node, running = s.c[primary], s.servers(primary)
    with suspended(node.machine.init_pid, *node.machine.pids("dbus-daemon"), *running, *node.machine.pids("haven-data")):
        s.c.wait_group(GROUP, replica, timeout=180)
        s.writer.wait_commit(timeout=120)
        assert not s.servers(primary), "the hung server has survived the failover"
    s.check()

    primary = s.roles()[0]
    supervisor = s.c[primary].pid("supervisor")
    s.c[primary].kill("supervisor")
    wait_for(lambda: set(s.c.machine(primary).pids("havend")) - {supervisor}, 60, "systemd starts havend again", 0.2)
    s.check()
    databases.check([s.writer, direct])


def test_mariadb_has_the_settings_of_its_unit_and_follows_its_package(lab, servers):
    s = Site(lab, servers, "mariadb")
    running = s.servers("beta")
    s.c.server["beta"].write("etc/systemd/system/mariadb.service.d/local.conf", (
        '[Service]\nEnvironment=TZ=Asia/Tokyo "MYSQLD_OPTS=--max_allowed_packet=5M --binlog-ignore-db=shop -W"\n'
        "EnvironmentFile=/etc/default/mariadb\nLimitCORE=4096\n"))
    s.sh("beta", """install -m 600 /dev/stdin /etc/default/mariadb <<<'KEY="two words"'; systemctl daemon-reload""")

    dpkg = s.c.machine("beta").start("dpkg", "sh", "-c", "cp /usr/bin/sleep /var/dpkg; exec /var/dpkg 600")
    wait_for(lambda: s.c.machine("beta").pids("dpkg"), 30, "dpkg runs")
    s.sh("beta", "systemctl stop mysql")
    wait_for(lambda: "until its package" in s.sh("beta", "haven status", check=False), 60, "haven waits for dpkg", 0.5)
    assert not s.servers("beta")
    dpkg.stop()
    s.wait_replaced("beta", running)

    assert s.sh("beta", "mariadb -Ne 'select @@system_time_zone, @@max_allowed_packet'").split() == ["JST", str(5 << 20)]
    assert "shop" not in s.sh("beta", "mariadb -Ne 'show master status'") and "ignoring -W in MYSQLD_OPTS" in s.c["beta"].log()
    process = s.sh("beta", "cd /proc/$(cat /var/lib/mysql/haven.pid); tr '\\0' '\\n' <environ; tr -s ' ' <limits; grep ' /usr ' mounts")
    assert "\nKEY=two words\n" in process and "core file size 4096 4096" in process and " ro," in process, process
    # haven-data must see the program of a server that has the unit's capabilities.
    s.sh("beta", "cd /run; mkdir up work; mount -t overlay -o lowerdir=/usr/sbin,upperdir=up,workdir=work lab /usr/sbin")
    for change in ("systemctl restart UNIT", "cd /usr/sbin; cp -p mariadbd new; mv new mariadbd"):
        running = s.servers("beta")
        s.sh("beta", change)
        s.wait_replaced("beta", running)

    s.sh("beta", "echo no-such-option >>%s; systemctl stop UNIT; systemctl start UNIT" % OPTIONS, check=False)
    s.c.wait_status(lambda status: any("does not support" in p["cause"] for p in health.problems(status)), "the error is explained")
    s.sh("beta", "sed -i /no-such-option/d " + OPTIONS)
    s.check()

    s.sh("beta", "systemctl stop havend; systemctl enable --now mariadb.socket; systemctl start havend")
    s.wait_redundant()
    assert s.sh("beta", "mariadb -Ne 'select @@read_only'") == "1"
    s.c.haven("move", GROUP, "beta")
    s.check()


@every_engine
def test_start_of_more_than_two_minutes_is_not_interrupted(lab, servers, engine):
    s = Site(lab, servers, engine)
    beta, running = s.c.machine("beta"), s.servers("beta")
    with contextlib.ExitStack() as stack:
        if engine == "postgresql":
            s.sh("beta", "touch %s; pg_conftool set restore_command '%s'" % (HOLD, SLOW_RECOVERY["restore_command"]))
            stack.callback(s.sh, "beta", "rm " + HOLD)
        else:
            s.sh("beta", "mkfifo -m 666 /var/gate.sql; echo init-file = /var/gate.sql >>" + OPTIONS)
            gate = stack.enter_context(open(s.c["beta"].root() + "/var/gate.sql", "r+b", buffering=0))
            stack.callback(gate.write, b"do 1;\n")
        s.sh("beta", "systemctl restart --no-block UNIT")
        server, = wait_for(lambda: set(s.servers("beta")) - set(running), 60, "the server starts", 0.2)
        assert_survives(beta, server, 130)
        health.wait_problem(s.c, "data-server-failing", node="beta")
    s.check()
    assert s.servers("beta") == [server]


def test_log_of_a_server_without_a_unit_is_bounded(request, lab):
    p = Pair(request, lab, "mariadb")
    server, = p.c.machine("alpha").pids("mariadbd")
    output = "/proc/%d/fd/2" % server
    with open(output, "r+b", buffering=0) as log:
        os.pwrite(log.fileno(), b"last line\n", 30 << 20)
    wait_for(lambda: os.path.getsize(output) < 1 << 20, 30, "the log is emptied", 0.2)
    with open("/proc/%d/root%s.1" % (server, os.readlink(output)), "rb") as older:
        kept = older.read()
    assert len(kept) < 11 << 20 and kept.count(b"last line\n") == 1
