"""Services that a socket, a path or a timer can start again while haven stops them."""
import pytest

from lab import wait_for
from lab.events import matching_events, wait_event
from lab.server import SLEEP
from lab.units import active

SLOW_TO_STOP = "[Unit]\nStartLimitIntervalSec=0\n[Service]\nExecStart=/usr/bin/sleep infinity\nExecStop=/usr/bin/sleep 1\n"
# Each of these starts the service whenever that is down. The service accepts no connection, so one stays pending.
TRIGGERS = {"socket": "[Socket]\nListenStream=8000\n", "path": "[Path]\nPathExists=/etc\n",
            "timer": "[Timer]\nOnActiveSec=1ms\nOnUnitInactiveSec=1ms\nAccuracySec=1us\n"}


def start(servers, kind, is_listed=True):
    trigger = "app." + kind
    c = servers(units={"app": SLOW_TO_STOP, trigger: TRIGGERS[kind]}, groups=[
        "group web { nodes = {alpha, beta}  failback = manual  %s  service app { } }" % ("service %s { }" % trigger if is_listed else "")])
    c.start()
    c.wait_group("web", "alpha")
    if not is_listed:
        c["alpha"].sh("systemctl start " + trigger)
    if kind == "socket":
        c["alpha"].sh(": </dev/tcp/127.0.0.1/8000")
    return c, trigger


@pytest.mark.parametrize("kind, is_listed", [("socket", True), ("path", True), ("timer", True), ("path", False)])
def test_trigger_stops_before_its_service(servers, kind, is_listed):
    c, trigger = start(servers, kind, is_listed)
    c.haven("move", "web", "beta", check=False)
    wait_for(lambda: c.owner() == "beta" or matching_events(c["alpha"], "group-blocked"), 30, "the end of the stop")
    assert not matching_events(c["alpha"], "group-blocked")
    assert (active(c["alpha"], "app"), active(c["alpha"], trigger)) == ("inactive", "inactive")
    c.haven("move", "web", "alpha")
    c.wait_group("web", "alpha")
    assert (active(c["alpha"], "app"), active(c["alpha"], trigger)) == ("active", "active")


def test_socket_returns_when_only_its_service_restarts(servers):
    c, trigger = start(servers, "socket")
    alpha = c["alpha"]
    before = alpha.sh("systemctl show -P MainPID app").stdout
    c.haven("restart", "web", "app")
    c.wait_group("web", "alpha")
    assert alpha.sh("systemctl show -P MainPID app").stdout not in (before, "0\n") and active(alpha, trigger) == "active"
    assert not matching_events(alpha, "group-blocked") and not matching_events(alpha, "group-restarted", trigger), alpha.events()
    alpha.sh("systemctl stop " + trigger)
    wait_event(alpha, "group-restarted", trigger)


def test_drill_names_the_stop_that_failed(servers):
    c = servers(units={"app": SLEEP}, groups=["group web { nodes = {alpha, beta}  address 10.77.0.111/24 { }  service app { } }"])
    c.server["alpha"].add_unit("app.service", "[Unit]\nRefuseManualStop=yes\n" + SLEEP)
    c.start()
    c.wait_status(lambda s: s["groups"][0]["age_us"] > 10e6, "the group has settled")
    drill = c.machine("alpha").start("drill", "/usr/bin/env", "PATH=/usr/local/sbin:/usr/sbin", "haven", "drill", "web")
    wait_event(c["alpha"], "group-blocked", "app")
    wait_for(lambda: matching_events(c["alpha"], "command", "clear"), 30, c["alpha"].log)
    c["alpha"].sh("systemctl kill app")
    wait_for(lambda: not drill.alive(), 120, drill.output)
    assert "alpha could not stop web (service app: app.service is still active" in drill.output()
    assert "take over" not in drill.output()
