"""Live migration with a mock agent that can fail or hang in each action, and that records when a guest runs twice."""
import os

import pytest

from lab import wait_for
from lab.haven import CALM

pytestmark = pytest.mark.memory

# The guest on a node is the file guest.NODE, whose content identifies the boot of the guest.
AGENT = r"""#!/bin/sh
[ "$1" = meta-data ] && exec echo '<resource-agent name="Guest"><parameters><parameter name="state"/></parameters></resource-agent>'
cd "$OCF_RESKEY_state" || exit 6
node=$OCF_RESKEY_CRM_meta_on_node target=$OCF_RESKEY_CRM_meta_migrate_target
[ "$1" = monitor ] || echo "$1 $node" $OCF_RESKEY_CRM_meta_migrate_source $target >>calls
while [ -e "hang.$1" ]; do sleep 0.1; done
[ -e "slow.$1" ] && sleep 95
[ -e "fail.$1" ] && echo "ocf-exit-reason:broken on purpose" && exit 1
case $1 in
start)
    [ -e "guest.$node" ] || cat /proc/sys/kernel/random/uuid >"guest.$node"
    set -- guest.*
    [ $# = 1 ] || echo "$@" >>twice;;
stop) rm -f "guest.$node";;
monitor|migrate_from) [ -e "guest.$node" ] || exit 7;;
migrate_to) mv "guest.$node" "guest.$target" && [ ! -e fail.after-transfer ];;
esac
"""


class Guest:
    def __init__(self, cluster, lab, settings=""):
        self.state = os.path.join(lab.directory, "guest")
        root = os.path.join(lab.directory, "ocf")
        agent = os.path.join(root, "resource.d", "lab", "Guest")
        os.makedirs(self.state)
        os.makedirs(os.path.dirname(agent))
        with open(agent, "w", encoding="ascii") as f:
            f.write(AGENT)
        os.chmod(agent, 0o755)
        self.c = cluster(nodes=3, timing=CALM, arbiter="none", service=None, groups=[
            "group vm {\n nodes = {alpha, beta}\n failback = manual\n"
            " ocf guest { agent = lab:Guest  state = %s  live-migration = yes  %s }\n}\n"
            % (self.state, settings)])
        for node in self.c.nodes.values():
            node.wrap = ["env", "OCF_ROOT=" + root]
        self.c.start()
        self.c.haven("move", "vm", "alpha")
        self.boot = self.boot_on("alpha")
        self.clear("calls")

    def read(self, name):
        try:
            with open(os.path.join(self.state, name), encoding="ascii") as f:
                return f.read().splitlines()
        except FileNotFoundError:
            return []

    def set(self, name):
        with open(os.path.join(self.state, name), "w", encoding="ascii"):
            pass

    def clear(self, name):
        os.unlink(os.path.join(self.state, name))

    def boot_on(self, node):
        self.c.wait_group("vm", node)
        assert [name for name in os.listdir(self.state) if name.startswith("guest.")] == ["guest." + node]
        assert not self.read("twice")
        return self.read("guest." + node)

    def hang_in(self, action):
        self.set("hang." + action)
        self.c.haven("move", "vm", "beta", "--no-wait")
        wait_for(lambda: any(call.startswith(action) for call in self.read("calls")), 30, "the agent is in " + action)

    def wait_event(self, node, text):
        wait_for(lambda: any(text in e["text"] for e in self.c[node].events()), 30, "%s reports '%s'" % (node, text))


def test_planned_moves_migrate(cluster, lab):
    g = Guest(cluster, lab)
    g.c.haven("move", "vm", "beta")
    assert g.boot_on("beta") == g.boot
    assert g.read("calls") == ["validate-all beta alpha beta", "migrate_to alpha alpha beta", "migrate_from beta alpha beta", "stop alpha"]
    g.c.haven("standby", "beta")
    assert g.boot_on("alpha") == g.boot
    g.c.haven("online", "beta")
    assert g.c["alpha"].stop() == 0
    assert g.boot_on("beta") == g.boot


def test_a_shutdown_waits_for_a_slow_migration(cluster, lab):
    """The migration outlasts the 90 s for which havend waits without progress."""
    g = Guest(cluster, lab)
    g.set("slow.migrate_to")
    assert g.c["alpha"].stop(timeout=200) == 0
    assert g.boot_on("beta") == g.boot


def test_failed_actions(cluster, lab):
    g = Guest(cluster, lab, "migration-timeout = 5s")
    for fault in ("fail.validate-all", "fail.migrate_to", "hang.migrate_to"):
        g.set(fault)
        assert "is back on alpha" in g.c.haven("move", "vm", "beta", check=False).stderr
        assert g.boot_on("alpha") == g.boot
        g.clear(fault)
    g.wait_event("alpha", "still running on alpha: action migrate_to: broken on purpose")
    g.wait_event("alpha", "migration-timeout")
    for fault, target in (("fail.after-transfer", "beta"), ("fail.migrate_from", "alpha")):
        g.set(fault)
        g.c.haven("move", "vm", target)
        before, g.boot = g.boot, g.boot_on(target)
        assert g.boot != before
        g.clear(fault)


def test_cores_restart_during_the_migration(cluster, lab):
    g = Guest(cluster, lab)
    g.hang_in("migrate_to")
    g.c["alpha"].kill("core")
    g.wait_event("alpha", "haven-core was restarted during the migration")
    g.clear("hang.migrate_to")
    assert g.boot_on("alpha") == g.boot
    g.clear("calls")
    g.hang_in("migrate_to")
    g.c["beta"].kill("core")
    wait_for(lambda: g.read("calls").count("validate-all beta alpha beta") == 2, 30, "the new core expects the guest")
    g.clear("hang.migrate_to")
    assert g.boot_on("beta") == g.boot


def test_the_source_does_not_restart_a_guest_that_has_left(cluster, lab):
    """The transfer completes, but no haven-core learns of it. A restart on the source would run the guest twice."""
    g = Guest(cluster, lab)
    g.hang_in("migrate_to")
    refused = g.c["alpha"].haven("restart", "vm", "guest", check=False)
    assert refused.returncode == 1, refused.stdout
    os.rename(os.path.join(g.state, "guest.alpha"), os.path.join(g.state, "guest.beta"))
    g.c["alpha"].kill("core")
    g.wait_event("alpha", "the resource cannot continue on alpha")
    assert g.boot_on("beta") != g.boot
    assert "start alpha" not in g.read("calls")


def test_the_target_fails(cluster, lab):
    g = Guest(cluster, lab)
    g.hang_in("migrate_to")
    g.c.power_cut("beta")
    g.wait_event("alpha", "still running on alpha")
    g.clear("hang.migrate_to")
    assert g.boot_on("alpha") == g.boot


def test_the_source_fails(cluster, lab):
    g = Guest(cluster, lab)
    g.hang_in("migrate_to")
    g.c.power_cut("alpha")
    g.wait_event("beta", "alpha might still be running the group")
    assert not g.read("guest.beta")
    g.clear("guest.alpha")
    g.c.haven("confirm-off", "alpha", "--yes", node="beta")
    assert g.boot_on("beta") != g.boot
