"""Two guests and a witness for the tests of volumes. Each guest has one disk, with haven's state and the directories below DATA."""
import json
import os

from lab import wait_for
from lab.tools import run
from lab.witness import Witness

from .cluster import SLOW
from .disk_faults import MOUNT_MAPPED
from .drbd_storm import STATE, DrbdStorm, Pair
from .guest import Guest

DATA = STATE + "/srv"
# The guests see the directories of the host's packages, which their servers do not use.
CLUSTER = {**SLOW, "accept": "state-not-replicated"}


def make_guest(lab, name, memory=192, disk_size="400M", spare_size="200M", content=None):
    """/dev/ubda is unused, and can become a volume group. `content` is a directory with the first files of the other disk."""
    spare, own = (os.path.join(lab.directory, name + suffix) for suffix in (".spare", ".own"))
    run("truncate", "-s", spare_size, spare)
    run("truncate", "-s", disk_size, own)
    run("mkfs.ext4", "-q", "-T", "default", *(["-d", content] if content else []), own)
    return Guest(lab, name, memory=memory, modules=["drbd"], disks=[spare, own])


def group_text(name, *lines):
    return "group %s {\n%s}\n" % (name, "".join("    %s\n" % line for line in ("nodes = {alpha, beta}", "failback = manual", *lines)))


class VolumePair(Pair):
    def __init__(self, lab, groups, prepare=lambda guest: None, mapped=False, cluster=None, **machine):
        def prepare_all(guest):
            if mapped:
                guest.run(MOUNT_MAPPED)
            DrbdStorm.prepare(guest)
            prepare(guest)

        self.witness, self.cluster_settings = Witness(lab), {**CLUSTER, **(cluster or {})}
        super().__init__(lab, [make_guest(lab, name, **machine) for name in ("alpha", "beta")], prepare_all,
                         arbiter=self.witness.arbiter(), groups=groups, timing=self.cluster_settings)
        self.witness.serve("lab", self.key_path)
        self.witness.start()

    def write_groups(self, name, *groups):
        """The guest writes the file, because its cache would hide a change by the host."""
        self.text = self.compose(self.cluster_settings, self.witness.arbiter(), groups, "")
        self.machine(name).run("cat >%s <<'END'\n%sEND\nsync %s" % (self.config_path(name), self.text, self.config_path(name)))

    def change(self, *groups, node="alpha", check=True):
        self.write_groups(node, *groups)
        return self[node].haven("apply", self.config_path(node), timeout=300, check=check)

    def wait(self, condition, what, timeout=180):
        return wait_for(condition, timeout, lambda: "%s\n%s" % (what, self.story()), 1)

    def wait_command(self, name, command):
        self.wait(lambda: self.machine(name).run(command, check=False).returncode == 0, "%s on %s" % (command, name))

    def wait_synchronous(self, group="files"):
        """Returns the active node and the standby."""
        def find_owner():
            for g in (self.running()[0].status() or {"groups": []})["groups"]:
                if g["name"] == group and g["state"] == "started" and [copy["counts"] for copy in g["copies"]] == [True, True]:
                    return g["node"]
            return None

        owner = self.wait(find_owner, "both copies of %s are synchronous" % group, 300)
        return owner, "beta" if owner == "alpha" else "alpha"

    def problems(self):
        report = json.loads(self.haven("health", "--json", check=False, timeout=60).stdout)
        return {(problem["code"], problem["node"]) for problem in report["problems"] if problem["code"].startswith("volume-")}

    def wait_problems(self, *expected):
        self.wait(lambda: self.problems() == set(expected), "the problems of volumes are %s" % (expected,))

    def story(self, lines=60):
        command = "cat /proc/drbd; dmesg | tail -n 25"
        return super().story(lines) + "".join(
            node.haven("status", check=False).stdout + node.machine.run(command, check=False).stdout for node in self.running())
