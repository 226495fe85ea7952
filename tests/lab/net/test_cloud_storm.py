"""Random faults of the nodes, the network and the providers. After each one, every provider must route its address to the active
node without a command. The cluster has a group for each provider, and each fault hits all of them. HAVEN_STORM_FAULTS sets the
number of faults."""
import collections
import os
import random
import signal

import pytest

from clouds import BUILT_IN, Site
from lab import Asker, Prober, now, wait_for
from lab.health import problems
from lab.seed import choose_seed

pytestmark = pytest.mark.memory
FAULTS = int(os.environ.get("HAVEN_STORM_FAULTS", "15"))
INTERVAL = "provider-interval = 3s"
NODES = ("alpha", "beta")


class Storm:
    """A fault of the cluster is a method fault_*(), and returns when it is repaired. The providers misbehave meanwhile."""

    def __init__(self, lab, cluster, dice):
        first, *others = [kind(lab) for kind in BUILT_IN.values()]
        self.clouds = {"web": first, **{cloud.provider: cloud for cloud in others}}  # by the name of the group
        groups = ["group %s {\n    nodes = {alpha, beta}\n    failback = manual\n    address %s/%d { %s  %s }\n}\n" % (
            cloud.provider, cloud.address, cloud.prefix, cloud.settings(), INTERVAL) for cloud in others]
        self.s = Site(lab, cluster, first, INTERVAL, groups=groups, timing={"dead": "2s"}).start()
        self.c, self.lab, self.dice = self.s.c, lab, dice
        self.clients = {name: Prober(cloud.client, cloud.address, interval=0.05) for name, cloud in self.clouds.items()}
        self.askers = {cloud.address: Asker(lab.add_client("asker%d" % i), cloud.address, "fd77::111", interval=0.02)
                       for i, cloud in enumerate(self.clouds.values())}
        self.owners, self.unsettled = {}, {}
        self.owner, self.other = NODES

    def let_last(self, seconds):
        end = now() + seconds
        wait_for(lambda: now() > end, seconds + 5, "the end of the fault")

    def end_errors(self):
        for cloud in self.clouds.values():
            cloud.failing = None

    def take_away(self):
        for cloud in self.clouds.values():
            cloud.move(self.dice.choice([self.other, self.other, None]))

    def isolate(self, name):
        others = [m for m in self.c.machines() if m.name != name] + [self.s.witness.machine]
        self.lab.partition([self.c.machine(name)], others)

    def wait_taken_over(self):
        """Until the other node has begun to start the groups, and a little longer."""
        wait_for(lambda: self.c.machine(self.other).holds(self.s.cloud.address), 60, self.other + " takes over", 0.1)
        self.let_last(self.dice.uniform(0, 1.5))

    def fault_power_cut(self):
        self.c.power_cut(self.owner)
        self.wait_taken_over()
        self.c.power_on(self.owner)

    def fault_partition(self):
        self.isolate(self.owner)
        self.wait_taken_over()
        self.lab.heal()

    def fault_pause(self):
        machine = self.c.machine(self.owner)
        began = now()
        for asker in self.askers.values():
            asker.wait_answer(self.owner, ("arp",), after=began)  # some providers translate the address in IP packets
        machine.stand_still()
        self.lab.silence(machine)
        self.let_last(self.dice.uniform(0.5, 4))
        reconnected = now()
        self.lab.heal()
        self.let_last(0.1)  # the paused node still has the addresses, and the askers can reach it
        machine.stand_still(False)
        for address, asker in self.askers.items():
            self.c.guard.expect_blocked(address, self.owner, asker, reconnected, now() + 1)

    def fault_late_request(self):
        """The successor's requests complete after that node has lost its lease, when the first node is active again."""
        self.end_errors()
        late = [cloud.hold(self.other) for cloud in self.clouds.values()]
        self.isolate(self.owner)
        wait_for(lambda: all(held.arrived.is_set() for held in late), 60, "the successor's requests", 0.1)
        self.lab.heal()
        self.isolate(self.other)
        self.c.wait_status(lambda s: all((g["state"], g["node"]) == ("started", self.owner) for g in s["groups"]),
                           "the first node is active again", [self.owner], 60)
        self.let_last(self.dice.uniform(0, 2))
        for held in late:
            held.released.set()
        wait_for(lambda: all(held.done.is_set() for held in late), 30, "the late requests are carried out")
        if self.dice.random() < 0.5:  # without the help of the read that follows a healed split
            wait_for(lambda: all(is_at(cloud, self.owner) for cloud in self.clouds.values()), 60, "the addresses return during the split")
        self.lab.heal()

    def fault_foreign_assignment(self):
        self.take_away()

    def fault_helpers_killed(self):
        self.take_away()
        self.let_last(self.dice.uniform(0, 2))
        self.c.machine(self.owner).kill(self.s.helpers(self.owner), signal.SIGKILL)

    def fault_core_killed(self):
        self.take_away()
        self.c[self.owner].kill("core")

    def disturb(self, cloud):
        dice = self.dice
        cloud.latency = dice.choice([0, 0, dice.uniform(0, 0.4)])
        cloud.move_time = dice.choice([0, dice.uniform(0, 1.5)])
        cloud.lag = dice.choice([0, 0, dice.uniform(0, 2)])
        cloud.failing = dice.choice([None, None, None, 429, 429, 503])

    def is_settled(self):
        """Both nodes are online, and the providers, the clients and the status agree on the active node of each group."""
        statuses = {name: self.c[name].status() for name in NODES}
        self.unsettled = statuses
        if not all(s and all(n["state"] == "online" for n in s["nodes"]) and all(g["state"] == "started" for g in s["groups"])
                   for s in statuses.values()):
            return False
        assert not problems(statuses["alpha"], "failure-recorded")
        self.owners = {g["name"]: g["node"] for g in statuses["alpha"]["groups"]}
        shown = {g["name"]: g["resources"][0]["text"] for name in NODES for g in statuses[name]["groups"] if g["node"] == name}
        self.unsettled = {group: "%s on %s\n%s" % (shown.get(group), owner, self.clouds[group].story())
                          for group, owner in self.owners.items()
                          if not is_at(self.clouds[group], owner) or self.clients[group].node() != owner or
                          "routes it to this node" not in shown.get(group, "")}
        return not self.unsettled

    def wait_settled(self, when):
        wait_for(self.is_settled, 90, lambda: "each address is at its active node %s: %s" % (when, self.unsettled), 0.2)

    def gather(self):
        """Prepares the next fault: puts all groups on one node, and ends the outdated reads."""
        for cloud in self.clouds.values():
            cloud.latency = cloud.move_time = cloud.lag = 0
        self.wait_settled("before the next fault")
        self.owner, self.other = NODES if self.owners["web"] == NODES[0] else reversed(NODES)
        for group in [group for group, owner in self.owners.items() if owner != self.owner]:
            self.c.move_when_fit(group, self.owner)
            self.wait_settled("after a switchover")

    def strike(self, fault):
        """Returns the time from the end of the fault until all addresses are at their active nodes."""
        self.gather()
        for cloud in self.clouds.values():
            self.disturb(cloud)
        getattr(self, fault)()
        self.let_last(self.dice.uniform(0, 1))
        self.end_errors()
        ended = now()
        self.wait_settled("after " + fault)
        print("%s on %s: settled after %.1f s" % (fault, self.owner, now() - ended), flush=True)
        return now() - ended


def is_at(cloud, name):
    """The provider routes the address to the node, and has no other assignment in progress."""
    with cloud.lock:
        running = any(action["status"] == "running" for action in getattr(cloud, "actions", []))
        return set(cloud.state().values()) == {name} and cloud.holder() == name and not running


def test_each_address_ends_at_the_active_node_within_the_rate_limit(lab, cluster):
    dice = random.Random(choose_seed())
    storm, began = Storm(lab, cluster, dice), now()
    kinds = sorted(name for name in dir(Storm) if name.startswith("fault_"))
    faults = [dice.choice(kinds) for _ in range(FAULTS)]
    times = sorted(storm.strike(fault) for fault in faults)
    print("%s in %.0f s; settled after %.1f s (median), %.1f s at most" % (
        dict(collections.Counter(faults)), now() - began, times[len(times) // 2], times[-1]))
    for cloud in storm.clouds.values():
        print("%s: %d requests; at least %d of %d tokens were left" % (
            cloud.provider, len(cloud.calls), cloud.fewest_tokens, cloud.limit[0]))
        assert cloud.fewest_tokens >= 0, "the provider's rate limit was exceeded"
        assert not cloud.crashes
