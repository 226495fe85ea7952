"""A storm upon two machines that keep a disk alike by DRBD: faults one after the other under a database on it.

What must hold, whatever was done: every row that a client was told of is there, at the place that it was told; the service
comes back without a word from anybody; and in the end both disks hold the same. One client goes to the group's address, others
to each node whatever the cluster says: what a former owner acknowledges has to be there, too. A healthy cluster survives a
fault of one node even while that fault lasts (lab/health_rule.py).

    storm = DrbdStorm(lab, seed)
    storm.start(); storm.run(200); storm.check_copies()"""
import os
import random
import re
import shutil
import time

from lab import now, wait_for
from lab.haven import haven_program
from lab.tools import run
from lab.witness import Witness

from .cluster import GuestCluster, GuestNode
from .guest import Guest
from .rows import Rows, database, why_not as no_server
from .shared_storm import SharedStorm

GROUP = "files"
STATE = "/var/lib/lab"
APART = 10 ** 8  # between the first numbers of two clients
TEXT = """group files {
    nodes = {%s}
    failback = manual
    restart = "20 in 1m"
    forgive = 10s
    drbd files { disk = /dev/ubda }
    filesystem /guest-data { device = /dev/drbd0 }
    process db { command = "%s" }
    address %s/24 { device = front }
}
"""
# haven's memory lies on a disk of its own: a socket does, too, and the host's files hold none
PREPARE = """mkdir -p /run/drbd /var/lib/drbd %(state)s
mountpoint -q %(state)s || mount -w /dev/ubdb %(state)s
[ -d %(state)s/haven ] || %(haven)s init -n %(name)s --state-dir %(state)s/haven"""


def why_not():
    """None, or what this machine lacks for the storm."""
    return no_server() or (None if shutil.which("drbdadm") else "there is no drbdadm (Debian: drbd-utils)")


class Node(GuestNode):
    def __init__(self, cluster, machine):
        super().__init__(cluster, machine)
        self.state_dir = STATE + "/haven"

    def init(self):
        """In the guest, before its first start."""


class Pair(GuestCluster):
    node_kind = Node


class DrbdStorm(SharedStorm):
    """`faults` of them, chosen by `seed`; back within `bound` seconds after each."""

    LASTS = [0.3, 1.0, 2.5, 5.0]  # the last ones are longer than any lease
    FILLED = "/guest-data"
    EACH = 10  # faults, after which the rows are counted

    def __init__(self, lab, seed, bound=120, say=lambda text: None, make=None):
        make = make or (lambda name, **more: Guest(lab, name, **more))
        self.lab, self.random, self.bound, self.say = lab, random.Random(seed), bound, say
        self.disks, self.faults, self.writer, self.direct, self.file, self.pair = {}, [], None, [], None, self
        self.power = None  # nobody switches anybody off
        self.address = lab.floating()
        self.cluster = self.make_cluster(make)
        self.deaths = {name: [] for name in self.cluster.nodes}

    def make_cluster(self, make):
        self.witness = Witness(self.lab)
        names = ["alpha", "beta"]
        return Pair(self.lab, [self.machine(make, name) for name in names], self.prepare, arbiter=self.witness.arbiter(),
                    groups=[TEXT % (", ".join(names), database("/guest-data"), self.address)],
                    timing={"heartbeat": "400ms", "dead": "2s", "start-wait": "2s"})

    def machine(self, make, name):
        self.disks[name], state = (os.path.join(self.lab.directory, name + suffix) for suffix in (".data", ".state"))
        run("truncate", "-s", "48M", self.disks[name])
        run("truncate", "-s", "32M", state)
        run("mkfs.ext4", "-q", state)
        return make(name, memory=192, modules=["drbd"], disks=[self.disks[name], state])

    @staticmethod
    def prepare(guest):
        guest.run(PREPARE % {"state": STATE, "haven": haven_program(), "name": guest.name})

    def start(self):
        self.witness.serve("lab", self.cluster.key_path)
        self.witness.start()
        self.cluster.start(timeout=180)
        client = self.lab.add_client()
        self.writer = Rows(client, self.address, 0, 0.04)
        wait_for(lambda: self.writer.acks, 120, lambda: "the first row is acknowledged\n" + self.story())
        self.direct = [Rows(client, m.address["front"], APART * (i + 1), 0.4) for i, m in enumerate(self.cluster.machines())]
        self.wait_well()

    # what can happen, besides what can happen to any pair: each returns how to undo it, or None

    @staticmethod
    def in_guest(node, command):
        try:
            node.machine.run(command, timeout=20, check=False)
        except TimeoutError:
            pass  # it waits for the disk, and ends when that goes on

    def power_cut(self, node):
        with self.lab.replication_held_in_turn(node.machine):
            return super().power_cut(node)

    def data_killed(self, node):
        node.kill("haven-data")

    def replaced(self, node):
        """As by an upgrade of haven."""
        node.haven("restart", check=False, timeout=60)

    def follower_cut(self, _):
        owner = self.cluster.owner(GROUP)
        return self.power_cut(self.cluster[next((n for n in self.cluster.nodes if n != owner), "beta")])

    def all_power_cut(self, node):
        """Both nodes lose power together, and this one boots first."""
        second = next(n for n in self.cluster.nodes.values() if n is not node)
        for machine in self.cluster.machines():
            machine.freeze()
        for name in self.cluster.nodes:
            self.cluster.power_cut(name)

        def boot():
            for each in (node, second):
                self.power_on(each)
                wait_for(each.status, 120, each.name + " answers", 0.5)
        return boot

    def fail_all(self, first):
        self.all_power_cut(self.cluster[first])()
        back = now()
        wait_for(lambda: self.served(back), self.bound, lambda: "rows are acknowledged again\n" + self.story(), 0.2)
        self.wait_well()
        self.check()

    def copy_link_cut(self, _):
        """The nodes go on hearing each other."""
        self.lab.cut_pair(*self.cluster.machines(), "front")
        return self.lab.heal

    def one_way(self, _):
        pair = self.cluster.machines()
        self.random.shuffle(pair)
        self.lab.cut_way(*pair, self.random.choice([None, "front"]))
        return self.lab.heal

    def disk_full(self, node):
        """Of whoever has it mounted."""
        self.in_guest(node, "cd %s && mountpoint -q . && for size in 1M 4k 4k; do dd if=/dev/zero bs=$size >>filler; done" % self.FILLED)

        def remove_filler():
            return any(n.machine.run("cd %s && mountpoint -q . && rm -f filler" % self.FILLED, timeout=120, check=False).returncode == 0
                       for n in self.cluster.nodes.values() if n.machine.powered)
        # While the group moves, no node has the file system mounted.
        return lambda: wait_for(remove_filler, self.bound, "a node has the file system mounted", 0.5)

    def disk_lost(self, node):
        self.in_guest(node, "drbdadm detach files")

    def disconnected(self, node):
        """By somebody who looks after the device by hand."""
        self.in_guest(node, "drbdadm disconnect " + self.random.choice(["", "--force "]) + "files")

    def taken_down(self, node):
        self.in_guest(node, "drbdadm down files" + self.random.choice(["", "; drbdadm up files"]))

    def two_at_once(self, node):
        undo = [self.random.choice(self.SINGLE)(self, n) for n in self.cluster.nodes.values()]
        return lambda: [u() for u in undo if u]

    SINGLE = [SharedStorm.machine_frozen, SharedStorm.core_killed, SharedStorm.all_killed, SharedStorm.database_killed, data_killed,
              disconnected, taken_down]
    KINDS = SINGLE + [power_cut, power_cut, SharedStorm.machine_frozen, SharedStorm.supervisor_killed,
                      SharedStorm.left, SharedStorm.nodes_apart, SharedStorm.alone, SharedStorm.clients_away, SharedStorm.lossy,
                      SharedStorm.moved, SharedStorm.moved, SharedStorm.standby, replaced, follower_cut, copy_link_cut, one_way, disk_full,
                      disk_lost, two_at_once, all_power_cut]
    SURVIVABLE = SharedStorm.SURVIVABLE + [power_cut, SharedStorm.all_killed, SharedStorm.supervisor_killed]

    def mend(self):
        """Nobody comes to look: only a machine without power gets it back."""
        for node in self.cluster.nodes.values():
            if not node.machine.powered:
                self.power_on(node)

    def served(self, since):
        return bool(self.writer.since(since))

    def well(self):
        """Either node may have the group."""
        self.mend()
        status = self.cluster.running()[0].status() if self.cluster.running() else None
        return bool(status) and all(n["state"] == "online" for n in status["nodes"]) and all(
            g["state"] == "started" and [copy["counts"] for copy in g["copies"]] == [True, True] for g in status["groups"])

    def run(self, faults):
        for number in range(faults):
            if number == 0:
                self.one_when_healthy()
            else:
                self.one()
            f = self.faults[-1]
            self.say("%4d  %-18s %-6s lasted %5.2f s, longest without a row %5.2f s" % (
                len(self.faults), f.name, f.target, f.end - f.start, f.gap))
            # else the next fault meets them while they still mend the last one; but one disk has to be whole
            if self.random.random() < 0.7 or self.faults[-1].name == "disk_lost":
                begun = now()
                self.wait_well()
                self.say("      in step after %.1f s" % (now() - begun))
            if number % self.EACH == self.EACH - 1:
                self.check()
        self.lab.heal()
        self.wait_well()
        self.rule.conclude(len(self.faults), self.say)
        return self.faults

    # what must hold

    def check(self):
        """Returns how many rows were acknowledged."""
        writers = [self.writer] + self.direct
        acks, there = [a for w in writers for a in list(w.acks)], None
        begun = now()
        while there is None:
            try:
                there = self.writer.read()
            except (OSError, ValueError, IndexError):
                assert now() < begun + self.bound, "the rows can be read\n" + self.story()
                time.sleep(0.5)
        wrong = [a for a in acks if a.length > len(there) or there[a.length - 1] != a.number]
        assert not wrong, "%d of %d acknowledged rows are not there, or not where they were: %s\n%s" % (
            len(wrong), len(acks), wrong[:10], self.story())
        return len(acks)

    def order(self, done, *words):
        """Again and again, as a person would on machines that others keep busy: it may be cut off in the middle."""
        def is_done():
            said = self.cluster.haven(*words, check=False, timeout=120)
            return done(said)
        wait_for(is_done, 2 * self.bound, lambda: "haven %s is done\n%s" % (" ".join(words), self.story()), 1)

    def check_copies(self):
        """All rows are on either node, and both disks hold the same."""
        for writer in [self.writer] + self.direct:
            writer.stop()
        self.check()
        owner = self.cluster.owner(GROUP)
        other = next(name for name in self.cluster.nodes if name != owner)
        self.order(lambda _: self.cluster.owner(GROUP) == other, "move", GROUP, other)
        self.wait_well()
        self.check()
        self.order(lambda said: said.returncode == 0, "stop", GROUP)
        wait_for(lambda: all(g.run("grep -q ' /guest-data ' /proc/mounts", check=False).returncode for g in self.cluster.machines()), 60,
                 "nobody has it mounted", 0.5)
        for guest in self.cluster.machines():
            guest.run("sync")
            guest.power_off()
        for disk in self.disks.values():
            run("e2fsck", "-fn", disk)
        told = run("dumpe2fs", "-h", disk)
        blocks, size = (int(re.search(word + r":\s+(\d+)", told).group(1)) for word in ("Block count", "Block size"))
        contents = []
        for disk in self.disks.values():
            with open(disk, "rb") as f:
                contents.append(f.read(blocks * size))
        differ = [i for i in range(blocks) if contents[0][i * size:(i + 1) * size] != contents[1][i * size:(i + 1) * size]]
        assert not differ, "%d blocks differ between the disks, such as %s" % (len(differ), differ[:10])

    def rows(self):
        return sum(len(w.acks) for w in [self.writer] + self.direct if w)

    def story(self):
        parts = [super().story()]
        for node in self.cluster.running():
            try:
                said = node.machine.run("cat /proc/drbd; ps axo pid,stat,args | grep -E 'drbd|redis|haven-data' | grep -v grep; "
                                        "dmesg | grep drbd | tail -60", timeout=20, check=False).stdout
            except (AssertionError, TimeoutError) as error:
                said = str(error)
            parts.append("--- %s: DRBD\n%s" % (node.name, said))
        return "\n".join(parts)
