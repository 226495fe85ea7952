"""A group keeps running without a resource that is optional or kept stopped."""
import os
import re
import shlex
import signal
import subprocess
from pathlib import Path

import pytest

from lab import wait_for
from lab.events import wait_code
from lab.files import program
from lab.haven import CALM, ECHO_PORT, group_text, haven_program, process_text
from lab.health import problems, wait_cleared, wait_problem

pytestmark = pytest.mark.memory

NODES = ["alpha", "beta"]
# An LSB script that logs its starts and stops. The files NAME.broken, NAME.hangs and NAME.stuck make its actions fail.
SCRIPT = '''#!/bin/sh
base=%s
up=$base.$HAVEN_NODE.up
case $1 in
start)
    echo "start $HAVEN_NODE" >>$base.calls
    while [ -e $base.hangs ]; do sleep 0.1; done
    [ ! -e $base.broken ] && : >$up ;;
stop)
    [ ! -e $up ] || echo "stop $HAVEN_NODE" >>$base.calls
    [ ! -e $base.stuck ] && rm -f $up ;;
status)
    [ ! -e $up ] || [ ! -e $base.stuck ] || exit 4
    [ -e $up ] && [ ! -e $base.broken ] || exit 3 ;;
esac
'''


class Site:
    """Group web has the scripts db, helper and app, and an address. Group client starts after it."""

    def __init__(self, lab, cluster, helper="optional = yes", body=""):
        self.lab, self.directory = lab, Path(lab.directory)
        self.alerts = self.directory / "alerts"
        self.alerts.touch()
        os.chmod(self.alerts, 0o666)
        alert = program(lab, "alert", '#!/bin/sh\necho "$HAVEN_SUBJECT $HAVEN_TEXT" >>%s\n' % shlex.quote(str(self.alerts)))
        first = self.script("db") + self.script("helper", helper) + self.script("app")
        self.c = cluster(timing=CALM, service=None, groups=[
            group_text("web", NODES, lab.floating(), body, first=first),
            "group client {\nnodes = {alpha, beta}\nwith = web\nafter = web\n%s}\n" % self.script("client"),
            "alert exec { command = %s  on = {down, up, moved, problem} }\n" % alert])

    def script(self, name, settings=""):
        path = program(self.lab, name, SCRIPT % (self.directory / name))
        return "script %s { command = %s  status-interval = 200ms  %s }\n" % (name, path, settings)

    def start(self):
        self.c.start()
        self.c.wait_group("web", "alpha")
        self.c.wait_group("client", "alpha")
        return self

    def fault(self, name, on=True):
        (self.directory / name).touch() if on else (self.directory / name).unlink()

    def calls(self, name):
        path = self.directory / (name + ".calls")
        return path.read_text().splitlines() if path.exists() else []

    def others(self):
        return [self.calls(name) for name in ("db", "app", "client")]

    def resource(self, name, node="alpha"):
        web = next(g for g in self.c[node].status()["groups"] if g["name"] == "web")
        return next(r for r in web["resources"] if r["name"] == name)

    def wait_resource(self, name, state, node="alpha"):
        wait_for(lambda: self.resource(name, node)["state"] == state, 60, lambda: self.c[node].haven("status").stdout)

    def wait_calls(self, name, count):
        wait_for(lambda: len(self.calls(name)) >= count, 60, lambda: self.calls(name))

    def change(self, old, new):
        assert old in self.c.text
        self.c.reconfigure(self.c.text.replace(old, new))
        for node in self.c.running():
            node.haven("reload")

    def restart_core(self, node="alpha"):
        before = self.c[node].pid("core")
        self.c[node].kill("core", signal.SIGKILL)
        wait_for(lambda: self.c[node].pid("core") != before, 60, "haven-core has restarted")
        self.c.wait_group("web", node)


def test_an_optional_resource_is_retried_alone_with_one_alert(lab, cluster):
    s = Site(lab, cluster, body='restart = "0 in 5m"').start()
    s.wait_resource("helper", "started")
    wait_for(lambda: "web started on alpha" in s.alerts.read_text(), 60, s.alerts.read_text)
    others, alerts = s.others(), len(s.alerts.read_text().splitlines())
    s.fault("helper.broken")
    problem = wait_problem(s.c, "optional-resource-failed", group="web", object="script helper", node="alpha")
    assert problem["severity"] == "warning"
    s.wait_calls("helper", len(s.calls("helper")) + 4)
    s.wait_resource("helper", "failed")
    assert "did not start" in s.resource("helper")["text"]
    assert [p["code"] for p in problems(s.c["beta"].status(), group="web")] == ["optional-resource-failed"]
    s.restart_core()
    s.wait_calls("helper", len(s.calls("helper")) + 2)
    s.fault("helper.broken", False)
    s.wait_resource("helper", "started")
    wait_cleared(s.c, "optional-resource-failed")
    assert s.others() == others
    new = [line for line in s.alerts.read_text().splitlines()[alerts:] if line.startswith("web ")]
    assert len(new) == 1 and "optional-resource-failed" in new[0], new


@pytest.mark.parametrize("fault", ["helper.broken", "helper.hangs"])
def test_a_group_starts_and_moves_while_an_optional_resource_cannot_start(lab, cluster, fault):
    s = Site(lab, cluster, "optional = yes  start-timeout = 1h")
    s.fault(fault)
    s.start()
    s.c.haven("move", "web", "beta")
    s.c.wait_group("client", "beta")
    assert s.calls("app")[-3:] == ["start alpha", "stop alpha", "start beta"]
    s.fault(fault, False)
    s.wait_resource("helper", "started", "beta")
    assert not problems(s.c["alpha"].status(), "failure-recorded")


def test_an_optional_resource_that_cannot_be_stopped_blocks_only_a_move(lab, cluster):
    s = Site(lab, cluster).start()
    s.wait_resource("helper", "started")
    others = s.others()
    s.fault("helper.stuck")
    wait_problem(s.c, "resource-stop-failed", object="script helper")
    s.wait_calls("helper", len(s.calls("helper")) + 2)
    assert s.others() == others and s.calls("helper")[-2:] == ["stop alpha"] * 2
    s.c.haven("move", "web", "beta", "--no-wait")
    s.c.wait_group("web", state="blocked", names=["alpha"])
    assert s.calls("db") == others[0]
    s.fault("helper.stuck", False)
    s.c.wait_group("web", "beta")


def test_reloading_and_restarting_an_optional_resource_leave_the_others_alone(lab, cluster):
    s = Site(lab, cluster, "").start()
    others, calls = s.others(), len(s.calls("helper"))
    s.change("/helper  status", "/helper  optional = yes  status")
    s.c.haven("restart", "web", "helper", node="alpha")
    assert s.calls("helper")[calls:] == ["stop alpha", "start alpha"]
    s.change("/helper  optional", "/helper  style = heartbeat  optional")
    s.wait_calls("helper", calls + 4)
    s.wait_resource("helper", "started")
    s.change("style = heartbeat", "")
    s.wait_calls("helper", calls + 6)
    s.wait_resource("helper", "started")
    s.fault("helper.broken")
    done = s.c.haven("restart", "web", "helper", node="alpha", check=False)
    assert done.returncode == 1 and "script helper did not start" in done.stderr, done.stderr
    assert s.others() == others
    s.change("optional = yes", "")
    wait_problem(s.c, "failure-recorded", node="alpha")


def test_a_node_without_the_interface_or_program_of_an_optional_resource_stays_eligible(lab, cluster):
    s = Site(lab, cluster, body="address 172.16.9.1/24 { device = guests  optional = yes }\n"
                                "process exporter { command = /run/exporter  optional = yes }")
    link = "ip link add guests type veth peer name port; ip link set port up; ip link set guests up"
    s.c.machine("beta").run("sh", "-ec", link + "; printf '#!/bin/sh\\nexec sleep 600\\n' >/run/exporter; chmod +x /run/exporter")
    s.start()
    assert wait_problem(s.c, "interface-missing", node="alpha")["severity"] == "warning"
    wait_problem(s.c, "optional-resource-failed", object="process exporter")
    others = s.others()
    s.c.machine("alpha").run("sh", "-ec", link)
    s.wait_resource("172.16.9.1/24", "started")
    s.c.machine("alpha").run("ip", "link", "set", "port", "down")
    wait_problem(s.c, "interface-down", node="alpha")
    assert s.c.owner("web") == "alpha" and s.others() == others


def test_a_stopped_resource_stays_stopped_until_the_setting_is_removed(lab, cluster):
    s = Site(lab, cluster, "").start()
    others, calls = s.others(), len(s.calls("helper"))
    s.change("/helper  status", "/helper  stopped = yes  status")
    s.wait_resource("helper", "stopped")
    for name in NODES:
        assert re.search(r"helper +stopped: kept stopped", s.c[name].haven("status").stdout)
    assert "stopped = yes" in s.c.haven("restart", "web", "helper", node="alpha", check=False).stderr
    s.restart_core()
    assert s.others() == others
    s.c.power_cut("alpha")
    s.c.wait_group("client", "beta")
    assert s.calls("helper")[calls:] == ["stop alpha"]
    others = s.others()
    s.change("stopped = yes", "")
    s.wait_resource("helper", "started", "beta")
    assert s.calls("helper")[calls:] == ["stop alpha", "start beta"] and s.others() == others


def test_apply_stops_and_starts_an_address_and_a_checked_process_alone(lab, cluster):
    s = Site(lab, cluster, "", process_text() + "\naddress 10.77.0.112/24 { device = front }\n"
             'check tcp { address = 127.0.0.1  port = %d  interval = 200ms }' % ECHO_PORT).start()
    wait_for(lambda: s.c["alpha"].status()["groups"][1]["checks"][0]["state"] == "up", 60, "the check passes")
    others, running = s.others(), s.c.text

    def has_address():
        return "10.77.0.112" in s.c.machine("alpha").run("ip", "address").stdout

    def apply(text, *options):
        (s.directory / "new.conf").write_text(text)
        return s.c.machine("alpha").run(haven_program(), "-s", s.c["alpha"].socket, "apply", *options, str(s.directory / "new.conf")).stdout

    said = apply(running.replace("warm = yes", "warm = yes  stopped = yes").replace("112/24 {", "112/24 { stopped = yes "), "--no-wait")
    assert "process echo" in said and "its other resources keep running" in said
    wait_problem(s.c, "group-check-down")
    assert not has_address()
    apply(running)
    wait_cleared(s.c, "group-check-down")
    assert has_address() and s.others() == others


def test_a_group_with_a_stopped_process_is_frozen_and_resumed(lab, cluster):
    first = process_text() + "\nprocess idle { command = /bin/false  stopped = yes }"
    c = cluster(timing=CALM, service=None, groups=[group_text("web", ["alpha"], lab.floating(), first=first)])
    c.start()
    for machine in c.machines():
        lab.silence(machine)
    wait_code(c["alpha"], "group-frozen")
    lab.heal()
    wait_code(c["alpha"], "group-resumed")


REFUSED = {
    "filesystem /srv/data { device = /dev/sdb  %s }": "must not run without a resource of this type",
    "mirror /srv/files { %s }": "must not run without a resource of this type",
    "postgresql main { %s }": "must not run without a resource of this type",
    "drbd files { %s }": "must not run without a resource of this type",
    "service srv.mount { %s }": "it mounts a file system",
    "ocf disk { agent = heartbeat:LVM-activate  vgname = data  %s }": "its agent manages or protects data",
    "ocf pair { agent = lab:pair  promotable = yes  %s }": "it replicates data",
    "service docker { %s }\nocf box { agent = heartbeat:docker  runs-in = docker }": "ocf box runs in it",
}


@pytest.mark.parametrize("setting", ["optional", "stopped"])
def test_a_resource_on_which_safety_depends_cannot_be_independent(tmp_path, setting):
    path = tmp_path / "haven.conf"
    for resource, cause in REFUSED.items():
        path.write_text("cluster c { }\nnode a { address = 10.0.0.1 }\ngroup g {\nnodes = a\n%s\n}\n" % (resource % (setting + " = yes")))
        done = subprocess.run([haven_program(), "check", path], capture_output=True, text=True, check=False)
        lines = [line for line in (done.stdout + done.stderr).splitlines() if setting in line and "is not allowed" in line]
        assert done.returncode != 0 and len(lines) == 1 and "haven.conf:5" in lines[0] and cause in lines[0], done.stderr
