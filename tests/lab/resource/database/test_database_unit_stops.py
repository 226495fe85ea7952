"""No stop of a database's unit completes a waiting commit, and its commands give the server's account no influence on root."""
import contextlib
import os
import signal

import pytest

import databases
import unit_stops
from databases_haven import ALL_ENGINES, GROUP
from lab import now, wait_for
from lab.watched import quiet_for
from packaged_databases import PACKAGES, Site

pytestmark = [pytest.mark.memory, pytest.mark.parametrize("engine", list(PACKAGES))]
# The user's file is read after haven's.
LATER_DROP_IN = "printf '[Service]\\n%s\\n' >/etc/systemd/system/UNIT.d/zzz.conf; systemctl daemon-reload\n"


@contextlib.contextmanager
def havend_dead(s, name):
    s.sh(name, unit_stops.KEEP_HAVEND_DOWN)
    yield
    s.sh(name, "systemctl start havend")


def send_signal(pids, number):
    """Some of haven's helpers run only for a moment."""
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


@contextlib.contextmanager
def havend_hung(s, name):
    pids = [pid for pid, process in s.c.machine(name).processes().items() if process[1].startswith("haven")]
    send_signal(pids, signal.SIGSTOP)
    yield
    send_signal(pids, signal.SIGCONT)


@contextlib.contextmanager
def abandoned_commits(s, fault):
    """The replica has taken over, and commits wait at the former primary, whose name is the result."""
    primary, replica = s.roles()
    with fault(s, primary):
        s.c.wait_group(GROUP, replica, names=[replica], timeout=120)
        s.writer.wait_commit(timeout=120)
        commits = unit_stops.WaitingCommits(s.writer, s.c.machine(primary).address["front"])
        yield primary
        commits.assert_all_fail()
        s.sh(primary, "rm -f /etc/systemd/system/UNIT.d/zzz.conf; systemctl daemon-reload")
    if fault is havend_hung:  # haven-data has learned of the stop.
        s.sh(primary, "systemctl start UNIT", timeout=180)
    s.wait_redundant()


def stop_slow_server(s, name, command, seconds=2):
    with unit_stops.signals_delayed(*s.servers(name)):
        s.sh(name, command)
        quiet_for(seconds)


def test_stop_without_haven_data_completes_no_commit(lab, servers, engine):
    s = Site(lab, servers, engine)
    s.c.guard.accept_blocked()
    commands = ["systemctl stop --no-block UNIT", "systemctl kill UNIT"]
    if engine == "postgresql":
        commands += [LATER_DROP_IN % "KillMode=control-group\\nKillSignal=SIGINT" + "systemctl restart --no-block UNIT",
                     "pg_ctlcluster --skip-systemctl-redirect $(ls /etc/postgresql) main stop -- --no-wait >/dev/null 2>&1 &"]
    for command in commands:
        with abandoned_commits(s, havend_dead) as name:
            stop_slow_server(s, name, command)
    s.check()


def test_stop_timeout_with_hung_haven_data_completes_no_commit(lab, servers, engine):
    s = Site(lab, servers, engine)
    s.c.guard.accept_blocked()
    for setting in ["KillMode=control-group\\nKillSignal=SIGINT", "KillSignal=SIGINT"] if engine == "postgresql" else ["KillMode=mixed"]:
        with abandoned_commits(s, havend_hung) as name:
            stop_slow_server(s, name, LATER_DROP_IN % ("TimeoutStopSec=3\\n" + setting) + "systemctl stop --no-block UNIT", 5)
    s.check()


def test_stop_completes_no_commit_while_havend_runs(lab, servers, engine):
    """The long failure timeout keeps the unreachable replica synchronous. A masked unit puts the server into havend's cgroup."""
    s = Site(lab, servers, engine, timing={"dead": "30s"})
    for command in ["kill -9 $(pidof haven-data); systemctl restart --no-block UNIT", "systemctl stop --no-block UNIT",
                    "systemctl kill havend"]:
        for name in [] if "UNIT" in command else reversed(s.roles()):
            s.sh(name, "systemctl stop havend; systemctl mask UNIT; systemctl start havend")
            s.wait_redundant()
        primary = s.roles()[0]
        running = s.servers(primary)
        assert s.runs_in_unit(primary) == ("UNIT" in command)
        with lab.replication_held(s.c.machine(primary)):
            commits = unit_stops.WaitingCommits(s.writer, s.c.address)
            stop_slow_server(s, primary, command)
            commits.assert_all_fail()
        if "stop" in command:
            s.sh(primary, "systemctl stop UNIT; systemctl start UNIT", timeout=180)
        wait_for(lambda: s.servers(primary) not in ([], running), 120, "the node has a new server", 0.3)
        s.wait_redundant()
    databases.check([s.writer])


def test_primary_waits_for_its_replica_across_a_restart(lab, servers, engine):
    s = Site(lab, servers, engine, timing={"dead": "30s"})
    s.c.haven("maintenance", "on")
    s.sh("alpha", "systemctl stop UNIT")
    with lab.replication_held(s.c.machine("alpha")):
        began = now()
        s.sh("alpha", "systemctl start UNIT")
        commits = unit_stops.WaitingCommits(s.writer, s.c.address)
        assert not [ack for ack in s.writer.acks() if ack.sent > began]
        s.c.haven("maintenance", "off")
        stop_slow_server(s, "alpha", "systemctl restart --no-block UNIT")
        commits.assert_all_fail()
    s.check()


def test_root_gets_no_variable_of_the_account(lab, servers, engine):
    s = Site(lab, servers, engine)
    s.sh("beta", unit_stops.PLANT_MARKER.format(unit=s.unit, user=ALL_ENGINES[engine].user))
    running = s.servers("beta")
    s.sh("beta", "systemctl restart UNIT")
    s.wait_replaced("beta", running)
    assert s.sh("beta", unit_stops.MARKED_ROOT_PROCESSES) == ""
    s.sh("beta", "test -s /run/marker/loader/process.$(systemctl show -P MainPID UNIT)")
    assert s.sh("beta", "cat /run/haven-unit/*.cgroup/cgroup.procs | grep -cx $(systemctl show -P MainPID UNIT)") == "1"


def test_running_server_gets_the_drop_in_of_a_new_release(lab, servers, engine):
    s = Site(lab, servers, engine)
    running, current = s.servers("alpha"), s.sh("alpha", "cat " + s.drop_in)
    for command in "haven restart", "/usr/local/libexec/haven/haven-unit refresh":
        s.sh("alpha", unit_stops.EARLIER_DROP_IN.format(unit=s.unit, signal="SIGINT" if engine == "postgresql" else "SIGTERM"))
        assert s.sh("alpha", "cat " + s.drop_in) != current
        s.sh("alpha", command)
        wait_for(lambda: "haven-unit-env" in s.sh("alpha", "systemctl show -P ExecStop UNIT"), 60, "systemd has the drop-in", 0.3)
        assert s.sh("alpha", "cat " + s.drop_in) == current and s.servers("alpha") == running
    s.check()
