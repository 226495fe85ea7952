"""Random faults under an application that writes to a mirror. HAVEN_STORM_FAULTS sets their number.

A write must be in the live directory if a switchover followed it, or if the status reported it as replicated. Any other synced write
must be there or in quarantine. The group must recover from every fault without an operator. If the cluster was healthy, the group must
recover from a fault of one node even while that fault lasts (lab/health_rule.py)."""
import collections
import contextlib
import hashlib
import mmap
import os
import random
import signal
import sys
import time

import pytest

import mirror_busy_writer
import mirror_writer
from lab import wait_for
from lab.health_rule import HealthRule
from lab.seed import choose_seed
from mirror_site import PATIENCE, WWW, Site

FAULTS = int(os.environ.get("HAVEN_STORM_FAULTS", "20"))
SETTINGS = "loss = 30s  port = 7001  rate = 400K  start-timeout = 15s  stop-timeout = 12s"
LASTS = [0, 0.3, 1, 2, 5]  # seconds: shorter or longer than the failure timeout

Write = collections.namedtuple("Write", "epoch name synced at")


class MirrorStorm:
    def __init__(self, lab, cluster, seed):
        self.lab, self.random = lab, random.Random(seed)
        self.journal = os.path.join(lab.directory, "journal")
        self.required = set()  # names that must be in the live directory
        self.uploads = {}  # name: checksum, of the large files that the test writes itself
        writer = 'process writer { command = "%s -B %s %s %s" }' % (sys.executable, mirror_writer.__file__, WWW, self.journal)
        with open(self.journal, "x", encoding="ascii"):
            pass
        self.site = self.make_site(cluster, seed, writer)
        self.c = self.site.c
        self.primary = self.epoch = None
        self.rule = HealthRule(self.c, PATIENCE)

    def make_site(self, cluster, seed, writer):
        return Site(cluster, ("alpha", "beta", "gamma")[:2 + seed // 2 % 2], ("ext4", "xfs")[seed % 2], SETTINGS, writer)

    def wait_final_files(self):
        self.site.wait_identical(self.primary)
        return self.site.files(self.primary)

    def writes(self):
        with open(self.journal, encoding="ascii") as f:
            lines = [line.split() for line in f if line.endswith("\n")]
        return [Write(epoch, name, synced == "1", float(at)) for epoch, name, synced, at in lines]

    def replica(self):
        return self.random.choice([name for name in self.site.names if name != self.primary])

    def last_a_while(self):
        time.sleep(self.random.choice(LASTS))

    def serves_without(self, victim, since):
        """Whether the application has written on another node. The victim may be frozen, and is not asked."""
        group = self.site.group(next(name for name in self.site.names if name != victim))
        return group["state"] == "started" and group["node"] != victim and any(
            w.epoch == group["epoch"] and w.at > since for w in self.writes())

    @contextlib.contextmanager
    def lasting(self, victim, when_healthy=False):
        """The body causes a fault of one node. The block ends when it is time for the repair."""
        lasts = max(LASTS) if when_healthy else self.random.choice(LASTS)
        if when_healthy:
            self.rule.wait_until_it_applies()
        # Shorter faults must stay short: they test a repair in the middle of a failover.
        judged = when_healthy or lasts == max(LASTS) and self.rule.applies()
        yield
        time.sleep(lasts)
        if judged:
            during = time.monotonic()
            self.rule.judge(lambda: self.serves_without(victim, during), "the fault of " + victim)

    def recover(self):
        """Waits until the application writes and the replicas keep up, and checks the files."""
        def serves():
            groups = [self.site.group(name) for name in self.site.names]
            writes = self.writes()
            return (all(g["state"] == "started" and g["node"] == groups[0]["node"] for g in groups) and writes and
                    writes[-1].at > began and writes[-1].epoch == groups[0]["epoch"] and groups[0])

        began = time.monotonic()
        group = wait_for(serves, PATIENCE, lambda: "the group recovers\n" + self.site.texts(), 0.2)
        self.primary, self.epoch = group["node"], group["epoch"]
        moment = time.monotonic()
        if self.site.wait_replicated(self.primary, moment, unless=lambda: self.site.group(self.primary).get("epoch") != self.epoch):
            self.required |= {w.name for w in self.writes() if w.epoch == self.epoch and w.at < moment}
            missing = self.required - set(os.listdir(self.c.machine(self.primary).path(WWW)))
            assert not missing, "%s is missing %s" % (self.primary, sorted(missing)[:10])
        else:
            self.recover()  # the group has moved again

    # the faults

    def power_cut_of_the_primary(self):
        self.reboot(self.primary)

    def power_cut_of_a_replica(self):
        self.reboot(self.replica())

    def power_cut_of_a_healthy_primary(self):
        self.reboot(self.primary, when_healthy=True)

    def reboot(self, name, when_healthy=False):
        with self.lasting(name, when_healthy), self.lab.replication_held_in_turn(self.c.machine(name)):
            self.c.power_cut(name)
        self.c.power_on(name)

    def power_cut_of_all(self):
        with self.lab.replication_held_in_turn(*self.c.machines()):
            self.c.power_cut_all()
        for name in self.random.sample(self.site.names, len(self.site.names)):
            self.c.power_on(name)
            self.last_a_while()

    def kill(self):
        machine = self.c.machine(self.random.choice([self.primary, self.replica()]))
        with self.lab.replication_held_in_turn(machine):
            machine.kill(machine.pids(self.random.choice(["haven-mirror", "haven-core"])))

    def freeze_of_haven_mirror(self):
        machine = self.c.machine(self.random.choice([self.primary, self.replica()]))
        pids = machine.pids("haven-mirror")
        machine.kill(pids, signal.SIGSTOP)
        self.last_a_while()
        machine.kill(pids, signal.SIGCONT)

    def freeze_of_a_node(self):
        machine = self.c.machine(self.random.choice([self.primary, self.replica()]))
        with self.lasting(machine.name):
            machine.stand_still()
        machine.stand_still(False)

    def partition(self):
        name = self.random.choice([self.primary, self.replica()])
        with self.lasting(name):
            self.lab.cut(self.c.machine(name))
        self.lab.heal()

    def make_backlog(self):
        """A synced file that takes up to five seconds to replicate. Returns its name."""
        name, data = "upload-%d" % len(self.uploads), self.random.randbytes(self.random.choice([1, 500_000, 2_000_000]))
        mirror_writer.write(self.c.machine(self.primary).path(WWW), name, data, True)
        self.uploads[name] = hashlib.sha256(data).hexdigest()
        return name

    def switched_over(self, upload):
        self.required |= {upload, *(w.name for w in self.writes() if w.epoch == self.epoch)}

    def switchover(self):
        upload = self.make_backlog()
        if self.c.haven("move", "site", self.replica(), check=False).returncode == 0:
            self.switched_over(upload)
        self.c.haven("clear", "site")

    def restart_of_havend(self):
        upload = self.make_backlog()
        with self.lasting(self.primary):
            self.c[self.primary].stop()
            self.switched_over(upload)
        self.c[self.primary].start()

    def run(self, count):
        faults = [self.power_cut_of_the_primary, self.power_cut_of_a_replica, self.power_cut_of_all, self.power_cut_of_all, self.kill,
                  self.freeze_of_haven_mirror, self.freeze_of_a_node, self.partition, self.switchover, self.restart_of_havend]
        schedule = [fault for _ in range(0, count, len(faults)) for fault in self.random.sample(faults, len(faults))]
        for number, fault in enumerate([self.power_cut_of_a_healthy_primary] + schedule[:count]):
            self.recover()
            print("%s fault %d: %s; the primary is %s" % (time.strftime("%T"), number + 1, fault.__name__, self.primary), flush=True)
            fault()
        self.recover()
        self.rule.conclude(count + 1, print)

    def check(self):
        with open(self.journal + ".pause", "x", encoding="ascii"):
            pass
        live = self.wait_final_files()
        quarantined = {checksum for name in self.site.names for checksum in self.site.quarantined(name).values()}
        writes = self.writes()
        expected = {w.name: hashlib.sha256(mirror_writer.content(w.name)).hexdigest() for w in writes} | self.uploads
        assert not [name for name in self.required if live.get(name) != expected[name]]
        elsewhere = [name for name in [*self.uploads, *(w.name for w in writes if w.synced)] if live.get(name) != expected[name]]
        assert not [name for name in elsewhere if expected[name] not in quarantined]
        print("%d writes, %d required in the live directory, %d synced ones in quarantine" % (
            len(expected), len(self.required), len(elsewhere)))


class TreeStorm(MirrorStorm):
    """Three nodes, with random changes to the tree between the faults, continuous writers, flipped bytes, an excluded
    directory, and a subvolume or project per customer."""

    LAYOUTS = {"ext4": "mkdir -p www/a www/b", "xfs": "mkdir -p www/a www/b; chattr +P -p 8 www/a; chattr +P -p 9 www/b",
               "btrfs": "mkdir www; btrfs -q subvolume create www/a; btrfs -q subvolume create www/b"}
    BUSY = ["a/shop.db", "b/shop-wal.db", "a/load.rrd", "access.log"]
    CHANGES = ["mkdir -p {x}", "mkdir -p {x}", "echo {n} >{x}", "echo {n} >{x}", "yes {n} | head -c {n} >{x}", "echo {n} >>{x}",
               "echo {n} | dd of={x} bs=1 seek={n} conv=notrunc", "truncate -s {n} {x}", "mv -T {x} {y}", "cp -aT {x} {y}", "ln {x} {y}",
               "ln -sT nowhere{n} {x}", "rm -r {x}", "chmod {mode} {x}", "chown -h {n} {x}", "touch -hc -d @{n} {x}"]

    def __init__(self, lab, cluster, seed, fs):
        self.fs = fs
        super().__init__(lab, cluster, seed)
        self.own = {name: self.site.sh(name, "cat a/cache/own") for name in self.site.names}

    def make_site(self, cluster, seed, writer):
        busy = '\n    process busy { command = "/usr/bin/env WRITER_STOP=%s.pause %s -B %s 0.2 %s" }' % (
            self.journal, sys.executable, mirror_busy_writer.__file__, " ".join(WWW + "/" + name for name in self.BUSY))
        return Site(cluster, ("alpha", "beta", "gamma"), self.fs, "loss = 30s  scrub = off  exclude = cache/", writer + busy,
                    "cd /mnt; %s; mkdir www/a/cache; echo $$-$(date +%%N) >www/a/cache/own" % self.LAYOUTS[self.fs])

    def random_path(self):
        return "/".join([self.random.choice([".", ".", "a", "b", "a/cache"]), *self.random.choices("xyz", k=self.random.randint(1, 2))])

    def change_tree(self):
        """Many of the commands fail, because their paths do not exist."""
        self.site.sh(self.primary, "\n".join(
            "{ %s; } 2>/dev/null || true" % self.random.choice(self.CHANGES).format(
                x=self.random_path(), y=self.random_path(), n=self.random.randrange(2 << self.random.randrange(21)),
                mode=self.random.choice([700, 755, 2750])) for _ in range(150)))

    def flip_bytes(self):
        """Damages one file on the primary's disk and another on a replica's, below the file system, and has both repaired."""
        victims = [(node, "%s/flipped-on-%s" % (self.random.choice(".ab"), node), self.random.randbytes(100_000))
                   for node in (self.primary, self.replica())]
        for _, name, data in victims:
            mirror_writer.write(self.c.machine(self.primary).path(WWW), name, data, True)
        self.site.wait_replicated(self.primary, time.monotonic())
        for node, name, data in victims:
            self.site.sh(node, "sync -f .")
            at = self.random.randrange(20) * 4096
            with open(self.c.machine(node).lossy_disks[0].image, "r+b") as disk, mmap.mmap(disk.fileno(), 0) as image:
                while (found := image.find(data[at:at + 64])) != -1:
                    image[found] ^= 0xff
            intact = "echo '%s %s' | sha256sum -c" % (hashlib.sha256(data).hexdigest(), name)
            self.site.sh(node, "dd if=%s iflag=nocache count=0 status=none; ! %s" % (name, intact))
        self.site.mirror(self.replica(), "verify", "--repair")
        for node, name, data in victims:
            with open(self.c.machine(node).path(WWW + "/" + name), "rb") as f:
                assert f.read() == data, (node, name)
            self.site.sh(node, "rm /mnt/.haven/www/aside/*/" + name)  # the damaged version, which btrfs refuses to read

    def wait_final_files(self):
        self.site.sh(self.primary, "echo last >a/cache/last")
        self.site.wait_replicated(self.primary, time.monotonic())
        self.site.wait_identical(self.primary, ["cache/"])
        for name in self.site.names:
            # Without the pattern, rsync must notice the excluded files. Otherwise its silence would prove nothing.
            assert name == self.primary or any("a/cache/own" in line for line in self.site.differences(self.primary, name))
            assert self.site.sh(name, "cat a/cache/own") == self.own[name]
            assert ("last" in self.site.sh(name, "ls a/cache").split()) == (name == self.primary)
        return self.site.files(self.primary)

    def check_databases(self):
        for name in (name for name in self.site.names if name != self.primary):
            for path in (self.c.machine(name).path(WWW + "/" + path) for path in self.BUSY if path.endswith(".db")):
                with open(path, "rb") as f:
                    mirror_busy_writer.count(path, f.read())

    def run(self, count):
        faults = [self.power_cut_of_the_primary, self.power_cut_of_a_replica, self.kill, self.partition, self.switchover]
        schedule = [fault for _ in range(0, count, len(faults)) for fault in self.random.sample(faults, len(faults))]
        schedule = schedule[:count]
        schedule.insert(self.random.randrange(count + 1), self.flip_bytes)
        for number, fault in enumerate(schedule):
            self.recover()
            self.check_databases()
            self.change_tree()
            print("%s fault %d: %s; the primary is %s" % (time.strftime("%T"), number + 1, fault.__name__, self.primary), flush=True)
            fault()
        self.recover()
        self.change_tree()


@pytest.mark.parametrize("fs", ["ext4", "xfs", "btrfs"])
def test_random_trees_become_identical(lab, cluster, fs):
    storm = TreeStorm(lab, cluster, choose_seed(), fs)
    storm.run(max(FAULTS // 4, 1))
    storm.check()


def test_no_acknowledged_write_is_lost(lab, cluster):
    storm = MirrorStorm(lab, cluster, choose_seed())
    storm.run(FAULTS)
    storm.check()
