"""A frozen unit under the systemd of each Debian release. Since version 256, a unit that dies while it is frozen stays frozen."""
import json
from pathlib import Path

import pytest
from lab import wait_for
from server import Server

CONFIG = """cluster shop { dead = 3s }
node alpha { address = {10.77.0.1, 10.77.1.1} }
node beta { address = {10.77.0.2, 10.77.1.2} }
arbiter ping { target = {10.77.0.254} }
group web {
    nodes = {alpha, beta}
    failback = auto
    freeze-timeout = 1h
    service app { resumable = yes  stop-timeout = 1h }
    address 10.77.0.111/24 { device = front }
}
"""
UNIT = "[Unit]\nDefaultDependencies=no\n[Service]\nExecStart=/usr/bin/sleep infinity\n"
# The shell's child ignores SIGTERM, and outlives the main process.
WITH_CHILD = "ExecStart=\nExecStart=/bin/sh -c 'trap \"\" TERM; sleep infinity & wait'\nTimeoutStopSec=1h\n"


class Pair:
    def __init__(self, lab, root, settings):
        """`settings` extends the unit on alpha."""
        self.lab = lab
        self.alpha, self.beta = both = [Server(lab, name, i + 1, root) for i, name in enumerate(("alpha", "beta"))]
        for server in both:
            server.wait_up()
            server.sh("mkdir -p /etc/haven")
            Path(server.machine.path("/etc/haven/haven.conf")).write_text(CONFIG)
            Path(server.machine.path("/etc/systemd/system/app.service")).write_text(UNIT + (settings if server is self.alpha else ""))
        self.alpha.sh("haven keygen")
        self.beta.sh("umask 077; echo '%s' >/etc/haven/key" % self.alpha.sh("cat /etc/haven/key").stdout.strip("\n"))
        for server in both:
            server.sh("systemctl daemon-reload; haven init; systemctl start havend")
        self.wait_owner("alpha")
        self.version = int(self.alpha.sh("systemctl --version").stdout.split()[1])

    def events(self):
        return self.alpha.sh("haven events --all -n 200", check=False).stdout

    def wait(self, condition):
        wait_for(condition, 60, self.events, 0.2)

    def web(self):
        return json.loads(self.alpha.sh("haven status --json", check=False).stdout or '{"groups": [{}]}')["groups"][0]

    def wait_owner(self, name):
        self.wait(lambda: (self.web().get("state"), self.web().get("node")) == ("started", name))

    def show(self, name):
        return self.alpha.sh("systemctl show -P %s app" % name).stdout.strip()

    def fail_over(self):
        self.lab.cut(self.alpha.machine, "front")
        self.wait_owner("beta")

    def kill_frozen_process(self):
        self.fail_over()
        assert self.show("FreezerState") == "frozen"
        self.alpha.sh("kill -KILL " + self.show("MainPID"))
        self.wait(lambda: "stopped on alpha" in self.events())
        self.lab.heal()


def test_a_unit_with_a_watchdog_is_frozen_only_if_systemd_stops_the_watchdog(lab, installed):
    p = Pair(lab, installed, "WatchdogSec=1h\n")
    pid, stops_watchdog = p.show("MainPID"), p.version >= 257
    p.fail_over()
    assert p.show("MainPID") == (pid if stops_watchdog else "0")
    lab.heal()
    p.wait_owner("alpha")
    assert ("without a restart" in p.events()) == stops_watchdog


@pytest.mark.parametrize("has_child", [False, True], ids=["alone", "with-child"])
def test_a_unit_that_died_while_frozen_starts_again(lab, installed, has_child):
    p = Pair(lab, installed, WITH_CHILD if has_child else "")
    if has_child and p.version < 256:
        pytest.skip("this systemd thaws the child, which then has its whole timeout")
    p.kill_frozen_process()
    p.wait_owner("alpha")
    assert p.show("FreezerState") == "running" and "without a restart" not in p.events()


def test_a_unit_that_systemd_cannot_restart_is_reported(lab, installed):
    p = Pair(lab, installed, "Restart=always\n")
    p.kill_frozen_process()
    if p.version < 256:
        p.wait_owner("alpha")
        return
    p.wait(lambda: "unit-stuck-frozen" in p.alpha.sh("haven health --json", check=False).stdout)
    p.wait_owner("beta")
    lab.power_cut(p.alpha.machine)
    lab.power_on(p.alpha.machine)
    p.alpha.wait_up()
    p.alpha.sh("systemctl start havend; haven clear web || true")
    p.wait_owner("alpha")
