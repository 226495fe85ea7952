"""A storm: one random fault after the other upon a cluster, under a client that writes into a register.

The register (register.c) is a service of the group: it accepts a write by naming its node and the epoch under which
it was started. What must hold, whatever was done to the cluster:

  - no write is accepted by two owners;
  - once a write was accepted under an epoch, none is accepted under an older one: its owner has been released;
  - after each fault is over, writes are accepted again, within a bound;
  - if the cluster was healthy before one node failed, writes are accepted again without a repair or a command (health_rule.py).

Truth is what reached the client, by its kernel's stamps: what a frozen machine believes of itself harms nobody.
An answer can wait for seconds in the kernel's ARP queue while the network is down. Therefore a late answer is no violation if the
register had handed it to the kernel before any write was accepted under a later epoch."""
import collections
import functools
import os
import random
import signal
import threading
import time

from .clock import now, wait_for
from .haven import Cluster, group_text
from .health_rule import HealthRule
from .server import SLEEP, Servers
from .tools import tool

PORT = 7788
INTERVAL = 0.005

Ack = collections.namedtuple("Ack", "sent arrived number node epoch")
Fault = collections.namedtuple("Fault", "name target start end back gap")


def record_path(lab):
    return os.path.join(lab.directory, "register-answers")


def register_text(lab):
    return 'process register { command = "%s serve %d %s"  ready-after = 20ms }' % (tool("register"), PORT, record_path(lab))


class Writer:
    """The client: writes each INTERVAL from now on, keeps every answer in the order of arrival."""

    def __init__(self, client, address):
        self.lock = threading.Lock()
        self.acks = []
        self.record = record_path(client.lab)
        self.process = client.start("writer", tool("register"), "write", address, PORT, round(INTERVAL * 1e6), pipe=True)
        self.thread = threading.Thread(target=self.read, daemon=True)
        self.thread.start()
        client.lab.stopping.append(self.stop)

    def read(self):
        for line in self.process.stdout:
            word, sent, arrived, number, node, epoch = line.split()
            assert word == "ack", line
            with self.lock:
                self.acks.append(Ack(int(sent) / 1e6, int(arrived) / 1e6, int(number), node,
                                     tuple(int(n) for n in epoch.split("."))))

    def stop(self):
        self.process.stop()
        self.thread.join()
        self.process.stdout.close()

    def since(self, when):
        """Answers to what was sent after `when`."""
        with self.lock:
            newest = self.acks[-2000:]
        return [a for a in newest if a.sent > when]

    def longest_gap(self, start, end):
        """The longest span within start..end in which nothing was accepted."""
        with self.lock:
            at = [start] + sorted(a.arrived for a in self.acks if start < a.arrived < end) + [end]
        return max(b - a for a, b in zip(at, at[1:]))

    def was_only_delayed(self, ack, acks):
        """Whether the answer had left the register before any answer of a later epoch did."""
        with open(self.record, encoding="ascii") as f:
            rows = [line.split() for line in f if line.endswith("\n")]
        answers = [(int(at) / 1e6, int(number), tuple(int(n) for n in epoch.split("."))) for at, number, _, epoch in rows]
        superseded = min([at for at, _, epoch in answers if epoch > ack.epoch] + [a.arrived for a in acks if a.epoch > ack.epoch])
        return any(at < superseded for at, number, epoch in answers if (number, epoch) == (ack.number, ack.epoch))

    def violations(self):
        """[text] of every write accepted by two, or under an epoch that a later one had ended."""
        with self.lock:
            acks = sorted(self.acks, key=lambda a: a.arrived)
        found, owner, newest = [], {}, None
        for a in acks:
            first = owner.setdefault(a.number, a)
            if (first.node, first.epoch) != (a.node, a.epoch):
                found.append("write %d accepted by %s (%s) and by %s (%s)" % (
                    a.number, first.node, first.epoch, a.node, a.epoch))
            if newest and a.epoch < newest.epoch and not self.was_only_delayed(a, acks):
                found.append("write %d accepted at %.6f by %s under epoch %s, after %s had accepted write %d under %s at"
                             " %.6f" % (a.number, a.arrived, a.node, a.epoch, newest.node, newest.number, newest.epoch,
                                        newest.arrived))
            if newest and a.epoch == newest.epoch and a.node != newest.node:
                found.append("epoch %s has two owners: %s and %s" % (a.epoch, newest.node, a.node))
            if not newest or a.epoch > newest.epoch:
                newest = a
        return found


class Storm:
    """`faults` of them, chosen by `seed`. run() returns [Fault]; it raises when the service does not come back."""

    GROUP = "register"

    def __init__(self, lab, seed, bound=30, say=lambda text: None, **named):
        self.random = random.Random(seed)
        self.lab, self.bound, self.say = lab, bound, say
        address = lab.floating()
        names = ["alpha", "beta", "gamma"]
        self.cluster = self.make_cluster(names, address, **named)
        self.cluster.guard.accept_blocked()
        self.cluster.text = self.cluster.text.replace("arbiter none\n", "")
        for name in names:
            self.cluster.configure(name, self.cluster.text)
        self.address, self.faults, self.writer = address, [], None

    def make_cluster(self, names, address, **named):
        named.setdefault("groups", [group_text("register", names, address, first=register_text(self.lab))])
        return Cluster(self.lab, nodes=3, arbiter="none", service=None, **named)

    def start(self):
        self.cluster.start()
        self.writer = Writer(self.lab.clients[0] if self.lab.clients else self.lab.add_client(), self.address)
        wait_for(lambda: self.writer.since(0), 30, "the first write is accepted")

    LASTS = [0.05, 0.3, 1.0, 2.5]

    # what can happen: each returns how to undo it, or None

    def pick(self):
        """Mostly the owner: what happens to the others is less of a trial."""
        names = list(self.cluster.nodes)
        owner = self.cluster.owner("register")
        return self.cluster[owner if owner and self.random.random() < 0.6 else self.random.choice(names)]

    def power_cut(self, node):
        with self.lab.replication_held_in_turn(node.machine):
            self.cluster.power_cut(node.name)
        return lambda: self.cluster.power_on(node.name)

    def all_killed(self, node):
        node.kill_all()
        return node.start

    def core_killed(self, node):
        node.kill("core")

    def supervisor_killed(self, node):
        node.kill("supervisor")
        wait_for(lambda: not node.processes(), 30, "%s is empty" % node.name)
        return node.start

    def service_killed(self, node):
        node.machine.kill(node.machine.pids("lab-register"))

    def frozen(self, node, pids):
        pids = list(pids)
        node.machine.kill(pids, signal.SIGSTOP)
        return lambda: node.machine.kill(pids, signal.SIGCONT)

    def core_frozen(self, node):
        return self.frozen(node, [node.pid("core")])

    def haven_frozen(self, node):
        return self.frozen(node, node.processes())

    def machine_frozen(self, node):
        return self.frozen(node, node.machine.processes())

    def cable_pulled(self, node):
        self.lab.cut(node.machine, self.random.choice([None, "front", "back"]))
        return self.lab.heal

    def port_dead(self, node):
        self.lab.silence(node.machine, self.random.choice([None, "front", "back"]))
        return self.lab.heal

    def others(self, node):
        return [m for m in self.cluster.machines() if m is not node.machine]

    def nodes_apart(self, node):
        self.lab.cut_pair(node.machine, self.random.choice(self.others(node)))
        return self.lab.heal

    def one_way(self, node):
        pair = [node.machine, self.random.choice(self.others(node))]
        self.random.shuffle(pair)
        self.lab.cut_way(*pair)
        return self.lab.heal

    def partition(self, node):
        self.lab.partition([node.machine], self.others(node))
        return self.lab.heal

    def lossy(self, node):
        self.lab.lossy(self.random.choice([2, 10, 40]))
        return self.lab.heal

    def moved(self, node):
        node.haven("move", "register", check=False)

    def standby(self, node):
        node.haven("standby", node.name, check=False)
        return lambda: wait_for(lambda: self.cluster.haven("online", node.name, check=False).returncode == 0,
                                15, "%s is ordered online" % node.name, 0.2)

    def left(self, node):
        node.stop()
        return node.start

    def reloaded(self, node):
        node.haven("reload", check=False)

    KINDS = [power_cut, all_killed, core_killed, supervisor_killed, service_killed, core_frozen, haven_frozen,
             machine_frozen, cable_pulled, port_dead, nodes_apart, one_way, partition, lossy, moved, standby, left,
             reloaded]

    # Faults of a single node, which a healthy cluster must survive however long they last.
    SURVIVABLE = [power_cut, all_killed, supervisor_killed, core_frozen, haven_frozen, machine_frozen, cable_pulled, partition,
                  standby, left]

    @functools.cached_property
    def rule(self):
        return HealthRule(self.cluster, self.bound)

    def forgive(self):
        """What haven blames on a node is the storm's doing."""
        self.cluster.haven("clear", "register", check=False)

    # the storm

    def one(self):
        kind, node, lasts = self.random.choice(self.KINDS), self.pick(), self.random.choice(self.LASTS)
        # Shorter faults must stay short: they test a repair in the middle of a failover.
        self.inject(kind, node, lasts, kind in self.SURVIVABLE and lasts == max(self.LASTS) and self.rule.applies())

    def one_when_healthy(self, kind=None, node=None):
        """A fault to which the rule is certain to apply, by default on the active node."""
        kind = kind or self.random.choice([k for k in self.KINDS if k in self.SURVIVABLE])
        self.rule.wait_until_it_applies()
        node = node or self.cluster[wait_for(lambda: self.cluster.owner(self.GROUP), self.bound, "the group has an active node")]
        self.inject(kind, node, max(self.LASTS), True)

    def inject(self, kind, node, lasts, judged):
        start = now()
        undo = kind(self, node)
        if undo:
            time.sleep(lasts)
            if judged:
                during = now()
                self.rule.judge(lambda: self.writer.since(during), "%s on %s" % (kind.__name__, node.name))
            undo()
        end = now()
        wait_for(lambda: self.writer.since(end), self.bound, "after %s on %s, writes are accepted again" % (
            kind.__name__, node.name), exactly=True)
        back = now()
        self.faults.append(Fault(kind.__name__, node.name, start, end, back, self.writer.longest_gap(start, back)))
        self.say("%4d  %-18s %-6s lasted %5.2f s, longest without a write %5.2f s" % (
            len(self.faults), kind.__name__, node.name, end - start, self.faults[-1].gap))
        self.forgive()
        time.sleep(self.random.choice([0, 0.2, 1.0]))

    def run(self, faults):
        for number in range(faults):
            if number == 0:
                self.one_when_healthy()
            else:
                self.one()
            found = self.writer.violations()
            if found:
                raise AssertionError("\n".join(found[:10]))
        self.lab.heal()
        self.cluster.wait_well(60)
        self.rule.conclude(len(self.faults), self.say)
        return self.faults


class OrdinaryDays(Storm):
    """What happens to servers with a real systemd and a small /var on ordinary days, faster than days go. The group has
    two units of systemd besides the register, and nobody ever types `haven clear`."""

    LASTS = [0.3, 1.0, 2.5, 6.0]
    UNITS = ["db", "cache"]

    def make_cluster(self, names, address, **named):
        body = 'restart = "3 in 1m"\nforgive = 20s'
        first = "\n".join("service %s { }" % unit for unit in self.UNITS) + "\n" + register_text(self.lab)
        return Servers(self.lab, nodes=3, units={unit: SLEEP for unit in self.UNITS}, var="64M", arbiter="none",
                       groups=[group_text("register", names, address, body=body, first=first)], **named)

    def forgive(self):
        pass

    def switch_rebooted(self, node):
        net = self.random.choice(["front", "back"])
        for machine in self.cluster.machines():
            self.lab.cut(machine, net)
        return self.lab.heal

    def network_restarted(self, node):
        node.restart_network()

    def disk_full(self, node):
        node.fill_var()
        return node.free_var

    def disks_full(self, node):
        for each in self.cluster.nodes.values():
            each.fill_var()
        return lambda: [each.free_var() for each in self.cluster.nodes.values()]

    def systemd_executed_anew(self, node):
        node.sh("systemctl daemon-reexec")

    def unit_killed(self, node):
        node.sh("systemctl kill -s KILL " + self.random.choice(self.UNITS), check=False)

    def unit_stopped(self, node):
        node.sh("systemctl stop " + self.random.choice(self.UNITS), check=False)  # haven may start it just then, and wins

    def unit_started(self, node):
        node.sh("systemctl start " + self.random.choice(self.UNITS), check=False)  # or stop it

    def havend_restarted(self, node):
        node.sh("systemctl restart havend")

    def upgraded(self, node):
        node.haven("restart", check=False)

    KINDS = [switch_rebooted, network_restarted, disk_full, disks_full, systemd_executed_anew, unit_killed, unit_stopped,
             unit_started, havend_restarted, upgraded, Storm.power_cut, Storm.service_killed, Storm.moved]
