"""A restart, stop or start of a database's unit has the effect and the exit status that it has on one server."""
import os
import re

import pytest

from databases_haven import GROUP
from lab import health, now, wait_for
from lab.server import install_haven
from lab.tools import PG_VERSION
from lab.watched import quiet_for
from packaged_databases import PACKAGES, Site

pytestmark = pytest.mark.memory
every_engine = pytest.mark.parametrize("engine", list(PACKAGES))
debian_engines = pytest.mark.parametrize("engine", ["postgresql", "mariadb"])
EARLIER = os.environ.get("HAVEN_EARLIER_BUILD")
APPLICATION = 'process app { command = "/usr/bin/sleep 3600" }\ncheck tcp { address = 127.0.0.1  port = %d  interval = 500ms }'
SLOW_SHUTDOWN = "archive_mode = on\narchive_command = 'sleep 4'"
# The files pass the validation, and the start fails.
FAILS_LATE = {"postgresql": "huge_pages = on\nhuge_page_size = 1GB", "mariadb": "tmpdir = /nonexistent"}


def succeeds(s, name, command):
    return s.c[name].sh(command.replace("UNIT", s.unit), check=False, timeout=180).returncode == 0


def events(s):
    return "".join(s.sh(name, "haven events --all") for name in s.c.nodes)


@every_engine
def test_restarted_primary_returns_and_its_group_keeps_running(lab, servers, engine):
    s = Site(lab, servers, engine, body=APPLICATION % (5432 if engine == "postgresql" else 3306))
    application = s.sh("alpha", "pgrep -xf '/usr/bin/sleep 3600'")
    dropped, files = events(s).count("no longer in sync"), s.data_files()
    for change in "none", "slow shutdown", "maintenance":
        if change == "slow shutdown" and engine == "postgresql":
            s.configure("alpha", SLOW_SHUTDOWN)  # It takes effect with this restart.
        if change == "maintenance":
            s.c.haven("maintenance", "group", GROUP, "on")
        running, began = s.servers("alpha"), now()
        s.sh("alpha", "systemctl restart UNIT\n" + s.write_once)
        assert s.servers("alpha") != running and s.roles()[0] == "alpha"
        s.writer.wait_commit()
        print("%s: %.2f s without a commit" % (change, s.writer.longest(began)))
    s.c.haven("maintenance", "group", GROUP, "off")
    s.sh("alpha", "systemctl restart UNIT")
    s.check()
    assert s.sh("alpha", "pgrep -xf '/usr/bin/sleep 3600'") == application
    assert events(s).count("no longer in sync") == dropped and s.data_files() == files, events(s)
    assert not s.writer.has_met_read_only_server()
    with lab.replication_held(s.c.machine("alpha")):
        s.c.power_cut("alpha")
    s.writer.wait_commit(timeout=120)
    s.c.power_on("alpha")
    s.check()


@debian_engines
def test_restart_succeeds_if_the_main_process_is_slow_to_begin(lab, servers, engine):
    """On a busy machine, ExecStartPost= can reach haven-data before ExecStart= does."""
    s = Site(lab, servers, engine)
    command = re.findall(r"(?m)^ExecStart=(.*haven-unit run .*)", s.sh("alpha", "systemctl cat UNIT"))[0]
    s.c.server["alpha"].write("etc/systemd/system/%s.d/zzz-slow.conf" % s.unit,
                              "[Service]\nExecStart=\nExecStart=/bin/sh -c 'sleep 1; exec %s'\n" % command)
    s.sh("alpha", "systemctl daemon-reload; systemctl restart UNIT\n" + s.write_once)
    assert s.roles()[0] == "alpha"
    s.check()


@every_engine
def test_restart_with_an_invalid_configuration_is_refused(lab, servers, engine):
    s = Site(lab, servers, engine)
    for name, unit in ("beta", "UNIT"), ("alpha", "UNIT"), ("alpha", engine):
        running = s.servers(name)
        s.configure(name, "no_such_option = 1")
        assert not succeeds(s, name, "systemctl restart " + unit)
        assert s.servers(name) == running and s.sh(name, "systemctl is-active UNIT") == "active"
        wait_for(lambda: re.search("canceled the restart.*no_such_option", s.sh(name, "journalctl -u UNIT")), 30, "the reason", 0.2)
    s.sh("beta", "systemctl stop UNIT")
    assert not succeeds(s, "beta", "systemctl start UNIT")
    for name in "beta", "alpha":
        s.configure(name, "")
        s.sh(name, "systemctl restart UNIT")
    s.check()


@debian_engines
def test_replica_takes_over_from_a_primary_that_does_not_return(lab, servers, engine):
    s = Site(lab, servers, engine)
    files = s.data_files()
    s.c.haven("maintenance", "on")
    s.configure("alpha", FAILS_LATE[engine])
    assert not succeeds(s, "alpha", "systemctl restart UNIT")
    assert health.wait_problem(s.c, "data-server-failing", node="alpha")["severity"] == "service-down"
    s.configure("alpha", SLOW_SHUTDOWN if engine == "postgresql" else "")
    s.sh("alpha", "systemctl start UNIT\n" + s.write_once)
    s.c.haven("maintenance", "off")

    s.configure("alpha", FAILS_LATE[engine])
    assert not succeeds(s, "alpha", "systemctl restart UNIT")
    s.c.wait_group(GROUP, "beta")
    s.writer.wait_commit()
    s.configure("alpha", "")
    s.check()
    assert s.data_files() == files, "a node has taken a full copy"
    assert not s.writer.has_met_read_only_server()


@every_engine
def test_stopped_unit_stays_stopped(lab, servers, engine):
    s = Site(lab, servers, engine)
    files = s.data_files()
    s.sh("alpha", "systemctl stop UNIT")
    s.c.wait_group(GROUP, "beta")
    s.writer.wait_commit()
    s.sh("alpha", "haven restart")
    assert "systemctl start " + s.unit in health.wait_problem(s.c, "data-server-failing", node="alpha")["cause"]
    assert not s.servers("alpha")

    s.sh("beta", "systemctl stop UNIT")  # the last server
    quiet_for(3)
    assert not s.servers("beta") and s.c.machine("beta").holds(s.c.address)
    s.sh("beta", "systemctl start UNIT\n" + s.write_once)
    s.sh("beta", "systemctl stop UNIT; haven restart")
    quiet_for(3)
    assert not s.servers("beta")
    s.sh("beta", "systemctl start UNIT")
    s.writer.wait_commit()
    s.sh("alpha", "systemctl start UNIT")
    s.wait_redundant()
    s.c.haven("move", GROUP, "alpha")
    s.sh("alpha", "systemctl mask --now UNIT")
    s.c.wait_group(GROUP, "beta")
    s.sh("alpha", "systemctl unmask UNIT; systemctl start UNIT")
    s.check()
    assert s.data_files() == files and "group-failed" not in events(s), events(s)


def test_stopped_primary_gives_way_to_a_replica_that_has_just_crashed(lab, servers):
    s = Site(lab, servers, "postgresql")
    s.sh("alpha", "systemctl kill --signal=KILL UNIT")
    s.c.wait_group(GROUP, "beta")
    s.wait_redundant()
    s.sh("beta", "systemctl stop UNIT")
    s.c.wait_group(GROUP, "alpha", timeout=5)
    s.sh("beta", "systemctl start UNIT")
    s.check()


def assert_stop_waits(s):
    s.sh("alpha", "systemctl stop --no-block UNIT")
    quiet_for(7)
    s.writer.wait_commit()
    assert s.c.machine("alpha").holds(s.c.address) and s.servers("alpha")


def test_stopped_primary_serves_until_its_replica_has_caught_up(lab, servers):
    s = Site(lab, servers, "postgresql")
    s.c.haven("database", "pause", GROUP, "beta")
    wait_for(lambda: s.sh("alpha", """psql -U postgres -Atc "select replay_lag > '4s' from pg_stat_replication" """) == "t", 60, "lag", 0.5)
    assert_stop_waits(s)
    assert "the replica has caught up" in s.sh("beta", "haven status")
    s.c.haven("database", "resume", GROUP, "beta")
    s.c.wait_group(GROUP, "beta")
    s.sh("alpha", "systemctl start UNIT")
    s.check()


def test_stopped_primary_serves_until_a_long_write_has_ended(lab, servers):
    s = Site(lab, servers, "mariadb")
    s.sh("alpha", """mariadb shop -e 'create table big (n int primary key)'
        systemd-run mariadb shop -e "begin; insert into big select seq from seq_1_to_150000;
            do get_lock('inserted', 0), sleep(600); commit" """)
    holder = """mariadb -Ne "select is_used_lock('inserted')" """
    wait_for(lambda: s.sh("alpha", holder) != "NULL", 60, "the rows are written", 0.3)
    wait_for(lambda: "a long write" in s.sh("alpha", "haven standby alpha --dry-run", check=False), 60, "haven sees the write", 0.3)
    assert_stop_waits(s)
    s.sh("alpha", "mariadb -e 'kill %s'" % s.sh("alpha", holder))
    s.c.wait_group(GROUP, "beta")
    s.sh("alpha", "systemctl start UNIT")
    s.check()


@every_engine
def test_primary_stopped_in_maintenance_returns_after_a_restart_of_havend(lab, servers, engine):
    s = Site(lab, servers, engine)
    s.c.haven("maintenance", "on")
    s.sh("alpha", "systemctl stop UNIT")
    assert re.fullmatch(r"\d+\.\d+ \d+\.\d{9}", s.sh("alpha", "tr -d '\\0' </run/haven-unit/%s.main.suspension" % GROUP))
    s.sh("alpha", "haven restart")
    health.wait_problem(s.c, "data-server-failing", node="alpha")
    s.sh("alpha", "systemctl start UNIT")
    s.writer.wait_commit()
    s.c.haven("maintenance", "off")
    s.check()
    assert s.roles()[0] == "alpha" and not s.writer.has_met_read_only_server()


@debian_engines
def test_start_after_a_correction_does_not_fail_with_an_earlier_attempt(lab, servers, engine):
    """The server of haven's attempt has read the old configuration, and is held until the administrator has joined that job."""
    s = Site(lab, servers, engine)
    s.c.server["beta"].write("etc/systemd/system/%s.d/zzz.conf" % s.unit, """[Service]
ExecStartPost=
ExecStartPost=+/bin/sh -c "touch /run/attempt; while test -e /run/held; do sleep 0.1; done"
%s
""" % s.sh("beta", "grep '^ExecStartPost=.' " + s.drop_in))
    s.sh("beta", "systemctl daemon-reload")
    s.configure("beta", FAILS_LATE[engine])
    assert not succeeds(s, "beta", "systemctl restart UNIT")
    s.sh("beta", "touch /run/held; rm /run/attempt")
    wait_for(lambda: succeeds(s, "beta", "test -e /run/attempt -a $(systemctl show -P MainPID UNIT) = 0"), 60, "an attempt has failed", 0.2)
    s.configure("beta", "")
    s.sh("beta", "(sleep 1; rm /run/held) & systemctl start UNIT")
    s.check()


@every_engine
def test_primary_does_not_return_with_restored_data(lab, servers, engine):
    s = Site(lab, servers, engine)
    data = "/var/lib/postgresql/*/main" if engine == "postgresql" else "/var/lib/mysql"
    s.c.haven("maintenance", "on")
    s.sh("alpha", "systemctl stop UNIT; cp -a %s /var/cold; systemctl start UNIT" % data)
    s.writer.wait_commit()
    s.sh("alpha", "systemctl stop UNIT; cd %s; find -mindepth 1 -delete; cp -a /var/cold/. .; systemctl start --no-block UNIT" % data)
    wait_for(lambda: "cannot continue as the primary" in events(s), 60, "haven notices the old data", 0.3)
    s.c.haven("maintenance", "off")
    s.c.wait_group(GROUP, "beta", timeout=120)
    s.check()


@debian_engines
def test_confined_unit_starts_at_boot_before_a_unit_that_requires_it(lab, servers, engine):
    s = Site(lab, servers, engine)
    paths = "/var/lib/postgresql /var/log/postgresql /run/postgresql" if engine == "postgresql" else "/var/lib/mysql /run/mysqld"
    query = "/usr/bin/psql -U postgres -c" if engine == "postgresql" else "/usr/bin/mariadb -e"
    server = s.c.server["beta"]
    server.write("etc/systemd/system/%s.d/confined.conf" % s.unit,
                 "[Service]\nProtectSystem=strict\nPrivateTmp=true\nReadWritePaths=%s\n" % paths)
    server.write("etc/systemd/system/report.service", (
        "[Unit]\nRequires={0}\nAfter={0}\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart={1} 'select 1'\n"
        "[Install]\nWantedBy=multi-user.target\n").format(s.unit, query))
    s.sh("beta", "systemctl enable report")
    s.c.shut_down("beta", timeout=120)
    s.c.power_on("beta")
    s.wait_redundant()
    wait_for(lambda: s.sh("beta", "systemctl is-active report", check=False) == "active", 30, lambda: s.sh("beta", "journalctl"), 0.3)
    s.c.haven("move", GROUP, "beta")
    s.check()


def test_unit_is_identified_by_its_data_directory(lab, servers):
    """The first unit has the name that the directory suggests, and runs another server."""
    s = Site(lab, servers, "postgresql")
    root = "/var/lib/pgsql/%s/" % PG_VERSION
    for name in "beta", "alpha":
        for unit, data in (PG_VERSION, "data"), ("second", "shop"):
            s.c.server[name].write("etc/systemd/system/postgresql-%s.service" % unit,
                                   "[Service]\nUser=postgres\nEnvironment=PGDATA=%s\nExecStart=/bin/sleep 3600\n" % (root + data))
        s.sh(name, """systemctl stop havend; install -d -o postgres {0} {0}data; mv /var/lib/postgresql/*/main {0}shop
            cp -a /etc/postgresql/*/main/* {0}shop; sed -i /^data_directory/d {0}shop/postgresql.conf
            sed -i 's,/var/lib/postgresql/[0-9]*/main,{0}shop,' /etc/haven/haven.conf
            systemctl daemon-reload; systemctl start postgresql-{1}""".format(root, PG_VERSION))
    for name in s.c.nodes:
        s.sh(name, "systemctl start havend")
    s.unit = "postgresql-second.service"
    s.check()
    assert "haven" not in s.sh("alpha", "systemctl cat postgresql-%s" % PG_VERSION)


@debian_engines
@pytest.mark.skipif(not EARLIER, reason="HAVEN_EARLIER_BUILD does not name the build of the last release")
def test_unit_works_during_a_rolling_upgrade(lab, servers, engine):
    s = Site(lab, servers, engine, product=os.path.abspath(EARLIER))

    def install(name):
        s.sh(name, "rm /usr/local/*bin/haven* /usr/local/libexec/haven/*")
        install_haven(s.c.server[name].root)
        s.sh(name, "/usr/local/libexec/haven/haven-unit refresh")

    install("beta")  # The earlier haven-data keeps running with the new drop-in.
    running = s.servers("beta")
    s.sh("beta", "systemctl restart UNIT")
    s.wait_replaced("beta", running)
    install("alpha")
    s.sh("alpha", "haven restart")
    wait_for(lambda: s.sh("alpha", "readlink /proc/$(pidof -s haven-data)/exe || true").strip().endswith("/haven-data"), 60,
             "the new haven-data runs", 0.3)
    s.wait_redundant()
    s.sh("alpha", "systemctl restart UNIT\n" + s.write_once)
    assert s.roles()[0] == "alpha"
    s.sh("alpha", "systemctl stop UNIT")
    s.c.wait_group(GROUP, "beta")
    s.sh("alpha", "systemctl start UNIT")
    s.check()
