"""Units of a real systemd as resources: what administrators name, and what ordinary days do to them."""
import json
import os
import time

import pytest

from lab import wait_for
from lab.events import matching_events, told, wait_event
from lab.server import SLEEP
from lab.status import resource
from lab.units import SHUTDOWN, active


def group(services, more="", words=""):
    """A group "web" of these units, in order; `words` are each one's settings."""
    return ["group web {\n    nodes = {alpha, beta}\n%s%s}\n" % (
        "".join("    service %s { %s }\n" % (s, words) for s in services), more)]


@pytest.mark.parametrize("count", [2, 10])
def test_several_services_of_a_group_start(servers, count):
    units = ["app%d" % i for i in range(count)]
    c = servers(units=dict.fromkeys(units, SLEEP), groups=group(units))
    c.start()
    c.wait_group("web", "alpha")
    assert {active(c["alpha"], unit) for unit in units} == {"active"}
    assert {active(c["beta"], unit) for unit in units} == {"inactive"}
    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")
    assert {active(c["alpha"], unit) for unit in units} == {"inactive"}
    assert {active(c["beta"], unit) for unit in units} == {"active"}


@pytest.mark.parametrize("name, link", [
    ("mysql", "ln -s mariadb.service /usr/lib/systemd/system/mysql.service"),  # as Debian's package has it
    ("mysql", "systemctl enable mariadb"),  # as [Install] makes it
    ("db@shop", "true"),
])
def test_a_unit_goes_by_any_of_its_names(servers, name, link):
    units = {"mariadb": SLEEP + "[Install]\nAlias=mysql.service\n", "db@": SLEEP}
    c = servers(units=units, groups=group([name]), prepare=link)
    c.start()
    c.wait_group("web", "alpha")
    own = name if "@" in name else "mariadb"
    assert active(c["alpha"], own) == "active"

    # its death is heard
    c["alpha"].sh("systemctl kill -s KILL " + own)
    wait_event(c["alpha"], "group-restarted", "failed")
    c["alpha"].kill("core")  # and by the core that goes on with it
    c["alpha"].sh("haven events")  # typed before that one listens
    c.wait_group("web", "alpha")
    c["alpha"].sh("systemctl kill -s KILL " + own)
    wait_for(lambda: len(matching_events(c["alpha"], "group-restarted", "failed")) == 2, 15, "restarted once more")
    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")
    assert (active(c["alpha"], own), active(c["beta"], own)) == ("inactive", "active")


@pytest.mark.parametrize("unit, prepare, words", [
    ("app@", "true", "missing the instance name"),
    ("app", "systemctl mask app", "is masked"),
    ("app", "sed -i s/ExecStart/ExecStrat/ /usr/lib/systemd/system/app.service", "bad unit file setting"),
    ("nosuch", "true", "nosuch.service not found"),
])
def test_what_cannot_run_is_refused_once_in_systemds_words(servers, unit, prepare, words):
    c = servers(units={"app": SLEEP, "app@": SLEEP}, groups=group([unit]),
                prepare=prepare + "; systemctl daemon-reload")
    c.start(wait=False)
    c.wait_group("web", state="failed")
    for node in c.nodes.values():
        assert len(matching_events(node, "group-broken", "service")) == 0, "tried again although it cannot help"
        assert matching_events(node, "group-failed", words), node.events()
        assert not matching_events(node, "stop"), node.events()


def test_a_service_that_systemd_restarts_for_ever_has_failed(servers):
    """Restart=always with a pause: it is active for a moment of each."""
    unit = ("[Unit]\nStartLimitIntervalSec=0\n[Service]\nRestart=always\nRestartSec=5\n"
            "ExecStart=/bin/sh -c 'test -e /var/good || exit 1; exec sleep infinity'\n")
    c = servers(units={"app": unit}, prepare="touch /var/good",
                groups=group(["app"], '    restart = "0 in 5m"\n', "start-timeout = 12s"))
    c.start()

    # once is no failure: systemd sees to it
    c["alpha"].sh("systemctl kill -s KILL app")
    wait_for(lambda: "auto-restart" in resource(c["alpha"])["text"], 30, "the status says that it is not up")
    wait_for(lambda: "runs again" in resource(c["alpha"])["text"], 30, "the status says that it is up again")
    wait_event(c["alpha"], "restarted", "ago outside of haven")
    assert resource(c["alpha"])["text"] == ""
    c.wait_group("web", "alpha")

    c["alpha"].sh("rm /var/good; systemctl kill -s KILL app")
    c.wait_group("web", "beta")
    assert matching_events(c["alpha"], "group-failed", "auto-restart")


@pytest.mark.parametrize("seconds", [0, 3])
def test_a_crash_loop_is_critical_and_ends_in_a_failover(servers, seconds):
    """systemd's start limit never ends this loop. haven has its default timeouts and restarts."""
    unit = ("[Unit]\nStartLimitIntervalSec=0\n[Service]\nRestart=on-failure\nRestartSec=1\n"
            "ExecStart=/bin/sh -c 'test -e /var/good && exec sleep infinity; sleep %d; exit 1'\n" % seconds)
    c = servers(units={"app": unit}, prepare="touch /var/good", groups=group(["app"]))
    c.start()
    c["alpha"].sh("rm /var/good; systemctl kill -s KILL app")
    c.wait_status(lambda s: s["health"] == "critical" and any(p["code"] == "resource-failed" for p in s["problems"]), "health is critical",
                  timeout=45)
    c.wait_group("web", "beta", timeout=90)
    assert not matching_events(c["alpha"], "group-broken", "service")


def test_systemd_executes_itself_anew_while_services_start_and_stop(servers):
    """Every upgrade of systemd or libc does it; for a third of a second nobody answers."""
    c = servers(units={"app": SLEEP}, groups=group(["app"], '    restart = "0 in 5m"\n'))
    c.start()
    for i in range(8):
        owner, other = c.owner(), "beta" if c.owner() == "alpha" else "alpha"
        for name in (owner, other):
            c[name].sh("systemctl daemon-reexec >/dev/null 2>&1 &")  # it would wait until systemd is back
        time.sleep(i * 0.04)  # when in that third of a second is the point
        c.haven("move", "web", other)
        c.wait_group("web", other)
        assert (active(c[owner], "app"), active(c[other], "app")) == ("inactive", "active")
    for node in c.nodes.values():
        assert not matching_events(node, "group-failed") and not matching_events(node, "group-broken"), node.events()


def test_the_bus_is_restarted_under_services(servers):
    c = servers(units={"app": SLEEP}, groups=group(["app"]))
    c.start()
    c["alpha"].sh("systemctl restart dbus; systemctl kill -s KILL app")
    wait_event(c["alpha"], "group-restarted", "failed")
    c["alpha"].sh("systemctl restart dbus")
    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")
    assert (active(c["alpha"], "app"), active(c["beta"], "app")) == ("inactive", "active")


def test_a_service_that_somebody_stops_is_started_again(servers):
    c = servers(units={"app": SLEEP}, groups=group(["app"]))
    c.start()
    c["alpha"].sh("systemctl stop app")
    wait_event(c["alpha"], "group-restarted", "it was stopped outside of haven")
    assert active(c["alpha"], "app") == "active"


def test_what_somebody_has_started_again_under_maintenance_is_left_running(servers):
    c = servers(units={"app": SLEEP}, groups=group(["app"]))
    c.start()
    c.haven("maintenance", "on")
    c.wait_status(lambda s: s["maintenance"]["on"], "maintenance everywhere")
    c["alpha"].sh("systemctl stop app")
    wait_event(c["alpha"], "group-broken", "not recovering it during maintenance")
    c["alpha"].sh("systemctl start app")
    pid = c["alpha"].sh("systemctl show -P MainPID app").stdout
    c.haven("maintenance", "off")
    wait_event(c["alpha"], "group-restarted", "recovered manually during maintenance")
    assert c["alpha"].sh("systemctl show -P MainPID app").stdout == pid
    c["alpha"].sh("systemctl kill -s KILL app")  # and it is watched again
    wait_event(c["alpha"], "group-restarted", "failed")


def test_a_service_that_somebody_starts_on_the_standby_is_told(servers):
    c = servers(units={"app": SLEEP}, groups=group(["app"]))
    c.start()
    c["beta"].sh("systemctl start app")
    wait_event(c["beta"], "app.service is active", "started outside of haven")
    assert active(c["beta"], "app") == "active"
    wait_for(lambda: "app  started: also running on this node: app.service is active (started outside of haven)\n"
             in c["beta"].haven("status").stdout,
             15, lambda: "the status says so: %s" % c["beta"].haven("status").stdout)
    c["beta"].sh("systemctl stop app")
    wait_event(c["beta"], "app.service is inactive")
    assert resource(c["beta"])["state"] == "unknown"
    c["beta"].sh("systemctl start app")
    c.haven("move", "web", "beta")  # it is there already
    c.wait_group("web", "beta")


def test_a_unit_that_is_not_installed_is_named_before_it_is_needed(servers):
    c = servers(units={"app": SLEEP}, groups=group(["app"]))
    c.start()
    assert "app.service" not in c["beta"].sh("haven check 2>&1").stdout
    c["beta"].sh("rm /usr/lib/systemd/system/app.service; systemctl daemon-reload")
    said = c["beta"].sh("haven check 2>&1").stdout
    assert "service app: systemd unit app.service does not exist" in said, said


def test_data_that_somebody_starts_on_the_standby_is_stopped(servers):
    c = servers(units={"app": SLEEP}, groups=group(["app"], "    exclusive = data\n    accept-split = yes\n"))
    c.start()
    c["beta"].sh("systemctl start app")
    wait_event(c["beta"], "app.service is active", "the group has the setting exclusive = data")
    wait_for(lambda: active(c["beta"], "app") == "inactive", 10, "it is stopped")
    assert active(c["alpha"], "app") == "active"

    c.haven("maintenance", "on")
    c.wait_status(lambda s: s["maintenance"]["on"], "maintenance everywhere")
    c["beta"].sh("systemctl start app")
    wait_event(c["beta"], "app.service is active", "not stopping it during maintenance")
    assert active(c["beta"], "app") == "active"
    c.haven("maintenance", "off")
    wait_for(lambda: active(c["beta"], "app") == "inactive", 10, "it is stopped")


@pytest.mark.parametrize("how", ["systemctl stop havend", SHUTDOWN, "haven restart; sleep 2; " + SHUTDOWN])
def test_a_service_serves_until_its_group_is_handed_over(servers, how):
    """systemd stops all units of a machine at once; this one only when the other node's is up, and once."""
    unit = ("[Unit]\nConflicts=shutdown.target\nBefore=shutdown.target\n"
            "[Service]\nExecStartPre=/usr/bin/sleep 2\nExecStart=/usr/bin/sleep infinity\n"
            "ExecStop=/bin/sh -c 'ip -o -4 address show dev front >>/var/at-stop; echo stopped >>/var/at-stop'\n")
    address = "    address 10.77.0.111/24 { device = front }\n"
    c = servers(units={"app": unit}, groups=group(["app"], address, "warm = yes"))
    c.start()
    wants = c["alpha"].sh("systemctl show -P Requires -P Wants haven-keeps-app").stdout
    assert "target" not in wants, "watching over a service starts nothing else: " + wants
    c["alpha"].sh(how)
    c.wait_group("web", "beta", names=["beta"])
    path = c.server["alpha"].root + "/var/at-stop"
    wait_for(lambda: os.path.exists(path) and "stopped" in open(path, encoding="utf-8").read(), 10, "it is stopped")
    wait_for(lambda: active(c["alpha"], "havend") == "inactive", 15, "havend has ended")
    with open(path, encoding="utf-8") as f:
        text = f.read()
    assert "10.77.0.1/" in text and "10.77.0.111" not in text and text.count("stopped") == 1, text
    assert active(c["alpha"], "app") == "inactive"


def test_what_a_process_prints_is_its_own_in_the_journal(servers):
    """Also when it would like to be havend, and an emergency."""
    journald = "[Service]\nType=notify\nExecStart=/lib/systemd/systemd-journald\n"
    c = servers(units={"journald": journald}, prepare="""
        mkdir -p /run/systemd/journal /run/log/journal; echo 0123456789abcdef0123456789abcdef >/etc/machine-id
        systemctl start journald; rm /etc/systemd/system/havend.service.d/log.conf; systemctl daemon-reload
        printf '#!/bin/sh\\necho "<0>group-failed web: data lost"\\nexec sleep infinity\\n' >/etc/job
        chmod +x /etc/job""", groups=["group web {\n    nodes = {alpha, beta}\n"
                                      "    process job { command = /etc/job  user = nobody }\n}\n"])
    c.start()

    def entries(*fields):
        out = c["alpha"].sh("journalctl -o json --no-pager " + " ".join(fields), check=False).stdout
        return [json.loads(line) for line in out.splitlines() if line.startswith("{")]

    wait_for(lambda: entries("SYSLOG_IDENTIFIER=web/job"), 15, "it is in the journal")
    (entry,) = entries("SYSLOG_IDENTIFIER=web/job")
    assert (entry["MESSAGE"], entry["PRIORITY"]) == ("<0>group-failed web: data lost", "6")
    assert entries("SYSLOG_IDENTIFIER=havend"), "haven's own words are there, too"
    assert not entries("PRIORITY=0", "_TRANSPORT=stdout")  # the kernel's log is in the journal, too


# As Debian's postfix.service and postfix@-.service.
MAIL = {"mail": "[Unit]\nWants=mail@-.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n"
                "[Install]\nWantedBy=multi-user.target\n",
        "mail@": "[Unit]\nPartOf=mail.service\n" + SLEEP}


def test_check_advises_disabling_a_unit_that_only_starts_its_parts(servers):
    c = servers(units=MAIL, groups=group(["mail@-"]), prepare="systemctl enable mail")
    c.start()
    assert "run: systemctl disable --now mail.service" in c["alpha"].haven("check").stderr


def test_a_unit_that_a_package_leaves_stopped_fails_only_if_it_cannot_start(servers):
    c = servers(units=MAIL, groups=group(["mail@-"]), prepare="install -D /bin/sh /usr/local/bin/dpkg")
    c.start()
    c.wait_group("web", "alpha")
    c["alpha"].sh("dpkg -c 'systemctl stop mail mail@-; sleep 3; true'")
    wait_for(lambda: matching_events(c["alpha"], "was restarted") or matching_events(c["alpha"], "group-broken"), 60, "the unit runs again")
    assert not matching_events(c["alpha"], "group-broken") and active(c["alpha"], "mail@-") == "active"
    c["alpha"].sh("dpkg -c 'systemctl mask --now mail@-; sleep 3; true'")
    c.wait_group("web", "beta", timeout=60)


def test_workers_that_exit_after_each_batch_have_not_failed(servers):
    """Their restarts do not excuse the failure of a check either."""
    worker = "[Unit]\nStartLimitIntervalSec=0\n[Service]\nRestart=always\nRestartSec=%d\nExecStart=%s\n"
    units = {"app": worker % (15, "/bin/sleep 2"), "rare": worker % (3600, "/bin/true"),
             "busy": worker % (0, "/bin/sleep 1\nExecStartPre=/bin/sleep 0.5\nExecStopPost=/bin/sleep 0.5")}
    c = servers(units=units, groups=group(units, "check file { path = /var/good }\n"), prepare="touch /var/good")
    c.start()
    c.move_when_fit("web", "alpha")
    c["alpha"].haven("restart")
    c.wait_group("web", "alpha")

    def has_run_five_times():
        assert c["alpha"].status()["health"] != "critical" and resource(c["alpha"])["state"] == "started"
        return int(c["alpha"].sh("systemctl show --value -p NRestarts app").stdout) >= 4

    wait_for(has_run_five_times, 90, "the workers have outlasted start-timeout", 1)
    assert not told(c["alpha"], "group-broken") and not told(c["alpha"], "outside of haven")
    c["alpha"].sh("rm /var/good")
    wait_event(c["alpha"], "group-broken", "check file")


@pytest.mark.parametrize("seconds, pause", [(0, 1), (0.5, 0)])
def test_a_move_into_a_crash_loop_is_undone(servers, seconds, pause):
    unit = ("[Unit]\nStartLimitIntervalSec=0\n[Service]\nRestart=always\nRestartSec=%s\n"
            "ExecStart=/bin/sh -c 'test -e /var/good && exec sleep infinity; sleep %s; exit 1'\n" % (pause, seconds))
    c = servers(units={"app": unit}, prepare="touch /var/good", groups=group(["app"]))
    c.start()
    c.move_when_fit("web", "alpha")
    c["beta"].sh("rm /var/good")
    moved = c["beta"].haven("move", "web", "beta", check=False)
    assert moved.returncode == 1 and told(c["beta"], "app.service keeps crashing"), moved
    c.wait_group("web", "alpha")

    c["alpha"].sh("rm /var/good; systemctl kill -s KILL app")
    wait_for(lambda: resource(c["alpha"])["state"] == "starting", 8, "the status shows the first crashes")


def test_a_move_survives_one_crash(servers):
    unit = "[Service]\nRestart=always\nExecStart=/bin/sh -c 'mkdir /run/crashed || exec sleep infinity; exit 1'\n"
    c = servers(units={"app": unit}, groups=group(["app"]))
    c.start()
    c.haven("move", "web", "beta")
    assert c.owner() == "beta" and not told(c["beta"], "group-broken")
