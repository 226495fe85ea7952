"""The watchdog really resets: softdog in a guest's own kernel, the other two nodes beside it in namespaces."""
import os
import time

import pytest

from guest.cluster import SLOW
from lab import now, wait_for
from lab.haven import Cluster, haven_program, havend_program
from lab.tools import run

WATCHDOG = "watchdog {\n    device = /dev/watchdog1\n    timeout = %ds\n    reset = 1s\n}\n"
SERVICE = 'process db { command = "/bin/sleep 100000" }'
# a script that starts, and on alpha cannot be stopped
STUBBORN = """#!/bin/sh
state=$0.$HAVEN_NODE
case $1 in
start) : > "$state";;
stop) [ "$HAVEN_NODE" != alpha ] || [ ! -e "$state" ];;
status) [ -e "$state" ] || exit 3;;
esac
"""
# what it has started is no child of havend, and lives on without it, as a mount does
MOUNT = """#!/bin/sh
state=$0.$HAVEN_NODE
case $1 in
start) : > "$state";;
stop) rm -f "$state";;
status) [ -e "$state" ] || exit 3;;
esac
"""


class Trio:
    """alpha is a guest with a watchdog, beta and gamma have none; the group belongs to alpha."""

    def __init__(self, lab, guest, group, timeout):
        self.alpha = guest("alpha", modules=["softdog"])
        self.c = Cluster(lab, ["alpha", "beta", "gamma"], timing=SLOW, arbiter="none", groups=[group], service=None,
                         extra=WATCHDOG % timeout, watch=False)
        self.others = [self.c["beta"], self.c["gamma"]]
        self.alpha.boot()
        run(haven_program(), "keygen", self.c.key_path)
        for node in self.c.nodes.values():
            node.init()
        for node in self.others:
            node.start()
        self.alpha.wait()
        self.start_alpha()

    def start_alpha(self):
        node = self.c["alpha"]
        # what the others have in common with it is on the host; sockets are its own kernel's
        self.alpha.run("mkdir -p /run/hv")
        self.alpha.serve("havend", "%s -c %s -n alpha -f --run-dir /run/hv --state-dir %s" % (
            havend_program(), self.c.config_path("alpha"), node.state_dir), append=False)

    def log(self):
        return self.alpha.text("havend.log")

    def took(self, start, end):
        """Seconds, without those in which a busy computer held up the machines."""
        return end - start - self.c.lab.late.between(start, end)

    def seen(self, name):
        return next(n for n in self.c["beta"].status()["nodes"] if n["name"] == name)

    def wait_armed(self):
        wait_for(lambda: self.seen("alpha")["watchdog"], 40, lambda: "the others know of alpha's watchdog:\n" + self.log()[-3000:])


@pytest.fixture
def trio(lab, guest):
    made = []

    def make(group, timeout=5):
        made.append(Trio(lab, guest, group, timeout))
        return made[-1]

    yield make
    for t in made:
        for node in t.others:
            if node.running():
                node.stop()


def data(body):
    return "group db {\n    nodes = {alpha, beta, gamma}\n    exclusive = data\n%s}\n" % body


def test_a_frozen_havend_is_reset_and_only_then_its_data_starts_elsewhere(trio):
    t = trio(data("    " + SERVICE + "\n"))
    t.wait_armed()
    assert "Software Watchdog" in t.log()
    own = next(n for n in t.c["beta"].status()["nodes"] if n["self"])
    assert own["watchdog"].startswith("not armed: /dev/watchdog1: No such file"), own
    t.c.wait_group("db", "alpha", names=["beta", "gamma"], timeout=40)
    # all that could release it stands still; the service goes on
    t.alpha.run("kill -STOP $(pidof havend haven-core)")
    frozen = now()
    text = t.c.wait_group("db", state="blocked", names=["beta"])["groups"][0]["text"]
    assert "the watchdog will reset alpha" in text and "haven confirm-off alpha" in text, text
    reset = t.alpha.wait_end(20)
    assert "softdog: Initiating system reboot" in t.alpha.console()
    assert t.took(frozen, reset) < 5 + 3, "fed after the lease was over"
    status = t.c["beta"].status()
    assert all(g["state"] != "started" for g in status["groups"]), "started before the reset"
    t.c.wait_group("db", names=["beta", "gamma"], timeout=20)
    assert t.took(frozen, now()) < 2 * 5 * 1.02 + 1 + 5 * 1.02 + 5, "later than it need be"


def test_data_waits_for_a_watchdog_that_was_fed_by_the_death_of_havend(lab, trio):
    """The kernel feeds it once more when its last holder is gone."""
    script = os.path.join(lab.directory, "mount")
    with open(script, "w", encoding="ascii") as f:
        f.write(MOUNT)
    os.chmod(script, 0o755)
    t = trio(data("    script mount { command = %s }\n" % script), timeout=8)
    t.wait_armed()
    t.c.wait_group("db", "alpha", names=["beta", "gamma"], timeout=40)
    # a guest on a busy machine takes seconds for a program: nothing is left to be found or loaded when they are to be killed
    t.alpha.run('all=$(pidof havend haven-core); setsid sh -c "sleep 2; : >%s/killed; kill -KILL $all" >/dev/null 2>&1 & kill -STOP $all'
                % t.alpha.directory)
    t.alpha.wait_end(30)
    since = time.time() - os.stat(os.path.join(t.alpha.directory, "killed")).st_mtime
    groups = t.c["beta"].status()["groups"]
    assert since > 7.5, "it was reset before the kill could feed it: nothing was shown"
    assert all(g["state"] != "started" for g in groups), "alpha had the data until its reset, and it was started elsewhere"
    t.c.wait_group("db", names=["beta", "gamma"], timeout=30)


def test_a_group_that_does_not_stop_resets_its_node(lab, trio):
    script = os.path.join(lab.directory, "stubborn")
    with open(script, "w", encoding="ascii") as f:
        f.write(STUBBORN)
    os.chmod(script, 0o755)
    t = trio(data("    on-stop-failure = reset\n    script stubborn { command = %s  stop-timeout = 2s }\n" % script))
    t.wait_armed()
    t.c.wait_group("db", "alpha", names=["beta", "gamma"], timeout=40)
    t.c["beta"].haven("move", "db", "beta", check=False)
    moved = now()
    reset = t.alpha.wait_end(20)
    assert "SysRq : Resetting" in t.alpha.console() or "sysrq: Resetting" in t.alpha.console(), t.alpha.console()[-2000:]
    assert t.took(moved, reset) < 5, "it waited for its watchdog"
    wait_for(lambda: "resetting this node" in t.log(), 5, "it was told before")
    t.c.wait_group("db", "beta", names=["beta", "gamma"], timeout=30)
