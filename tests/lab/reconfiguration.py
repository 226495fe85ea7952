"""Adds a resource to a running group, changes, reorders and removes it. resource/test_reconfiguration.py does that for every type."""
import dataclasses
import re

from lab import wait_for

PATIENCE = 300  # glusterd and MySQL need minutes on a busy machine.
NEIGHBORS = ['process %s { command = "/usr/bin/sleep 1d" }' % name for name in ("one", "two")]
# The log is the only trace of a helper that was replaced between two steps. The sanitizers report every other crash.
# Makes the C library overwrite freed memory, so that its use is likely to crash even without the sanitizers.
POISON = ["env", "GLIBC_TUNABLES=glibc.malloc.perturb=165:glibc.malloc.tcache_count=0"]
RESTARTS = re.compile(r".*(killed by signal (4|6|7|8|11) |ended unexpectedly|haven-\w+ (exited|ended|has failed|was killed)).*")


@dataclasses.dataclass
class Resource:
    section: str  # %s stands for the settings of a change.
    changes: list
    everywhere: bool = False
    is_first: bool = False  # The type must precede the other resources of its group.


class Reconfiguration:
    """Changes the group "trial" of a started cluster. Its other groups must keep running."""

    def __init__(self, c, everywhere=False):
        self.c, self.base, self.everywhere = c, c.text, everywhere
        self.epochs, self.cores = c.epochs(), self.find_cores()

    def find_cores(self):
        return [node.pid("core") for node in self.c.nodes.values()]

    def assert_no_restart(self):
        for node in self.c.nodes.values():
            restart = RESTARTS.search(node.log())
            assert not restart, "%s: %s" % (node.name, restart.group(0))
        assert self.find_cores() == self.cores

    def apply(self, resources, checks=()):
        """With `resources` None, removes the group."""
        print("applying", resources, checks)
        c, text = self.c, self.base
        if resources:
            text += "group trial {\n nodes = {%s}\n %s\n %s\n}\n" % (
                ", ".join(c.nodes), "everywhere = yes" if self.everywhere else "failback = manual", "\n ".join([*resources, *checks]))
        c.reconfigure(text)
        for node in c.nodes.values():
            # A stopped group cannot be removed until its warm resources have stopped too.
            done = wait_for(lambda n=node: "cannot remove group" not in (d := n.haven("reload", check=False)).stderr and d,
                            PATIENCE, "the group can be removed", 0.2)
            assert done.returncode == 0, done
        if resources:
            self.wait_started([section.split()[0] for section in resources])
        self.assert_no_restart()

    def wait_started(self, kinds):
        def is_started():
            groups = {name: next(g for g in node.status()["groups"] if g["name"] == "trial") for name, node in self.c.nodes.items()}
            runs = [g for name, g in groups.items() if self.everywhere or g["node"] == name]
            return runs and all(g["state"] == "started" for g in groups.values()) and all(
                [(r["kind"], r["state"]) for r in g["resources"]] == [(kind, "started") for kind in kinds] for g in runs)

        wait_for(is_started, PATIENCE, lambda: "%s are started:\n%s" % (kinds, self.c.haven("status", check=False).stdout), 0.2)

    def remove_group(self):
        self.c.haven("stop", "trial", timeout=PATIENCE)
        self.c.wait_group("trial", state="stopped", timeout=PATIENCE)
        self.apply(None)

    def finish(self):
        """havend waits for the servers that outlive their resources."""
        assert self.c.epochs() == self.epochs
        self.assert_no_restart()
        for node in self.c.nodes.values():
            assert not node.stop()
            assert not RESTARTS.search(node.log()), node.log()


def exercise(c, resource):
    """A removal also starts a neighbor, which proves that the stops before it have ended."""
    trial = Reconfiguration(c, resource.everywhere)
    one, two = NEIGHBORS
    section = resource.section % ""
    trial.apply([one])
    if not resource.everywhere and c.owner("trial") != "alpha":
        c.move_when_fit("trial", "alpha")  # A database has its data there.
    trial.apply([section, one])
    for change in resource.changes:
        section = resource.section % change
        trial.apply([section, one, two])
        trial.apply([section, one])
    trial.apply([section, two, one] if resource.is_first else [one, section])
    trial.apply([two])
    trial.apply([section, two])
    trial.remove_group()
    trial.finish()
