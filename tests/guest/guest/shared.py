"""Two machines and one disk array: haven on guests, with what a group of theirs has on the disk.

    pair = SharedPair(lab, "reservation", [Guest(lab, "alpha", **MACHINE), Guest(lab, "beta", **MACHINE)])
    pair.start()

The lab has a network of its own for the disks: Lab(NETWORKS)."""
import os

from lab import wait_for
from lab.tools import run, tool
from lab.witness import Witness

from .array import Array, make_disk
from .cluster import SLOW, GuestCluster
from .power import Power

NETWORKS = ("front", "back", "san")
MACHINE = {"memory": 192, "modules": Array.MODULES}
PLACE = "/guest-data/shared"
GROUP = "files"
ECHO = 'process echo { command = "%s - 7777" }'
# what keeps a node that is thought dead from writing: words of the file system, whether there is a third vote, and a power switch
GUARDS = {
    "reservation": ("guard = reservation", True, False),
    "lease": ("guard = lease  lease = /dev/lun2", True, True),
    "cluster": ("", False, True),
}


class SharedPair:
    """`content`: a directory that the file system begins with; `resources`: all that the group has, instead of the file system, the
    lab's echo service and the address; `services`: what stands between the file system and the address, instead of that service."""

    def __init__(self, lab, guard, guests, content=None, size="64M", services=None, resources=None, timing=None, delay="0s"):
        self.lab, self.guests = lab, guests
        words, votes, fences = GUARDS[guard]
        self.image = make_disk(os.path.join(lab.directory, "data.img"), size, content)
        lease = os.path.join(lab.directory, "lease.img")
        run("truncate", "-s", "4M", lease)
        self.array = Array(lab, [self.image, lease], "san")
        self.power = Power(lab, guests, "back") if fences else None
        self.witness = Witness(lab) if votes else None
        self.address = lab.floating()
        resources = resources or "filesystem %s { device = /dev/lun1  %s }\n    %s\n    address %s/24 { device = front }" % (
            PLACE, words, ECHO % tool("echo") if services is None else services, self.address)
        group = "group %s {\n    nodes = {%s}\n    failback = manual\n    %s\n}\n" % (
            GROUP, ", ".join(g.name for g in guests), resources)
        self.cluster = GuestCluster(lab, guests, self.array.attach, groups=[group], timing=timing or SLOW,
                                    arbiter=self.witness.arbiter() if votes else "ping", extra=self.power.text(delay) if fences else "")

    def start(self, timeout=120):
        if self.witness:
            self.witness.serve("lab", self.cluster.key_path)
            self.witness.start()
        self.cluster.start(timeout=timeout)

    def end(self):
        """The group is stopped, the machines are off: the file system has no fault, and was left in good order."""
        self.cluster.order("stop", GROUP)
        wait_for(lambda: all(g.run("grep ' %s ' /proc/mounts" % PLACE, check=False).returncode for g in self.guests if g.powered), 60,
                 "nobody has it mounted", 0.5)
        for guest in self.guests:
            guest.power_off()
        self.array.stop()
        run("e2fsck", "-fn", self.image)
        assert "needs_recovery" not in run("dumpe2fs", "-h", self.image)
