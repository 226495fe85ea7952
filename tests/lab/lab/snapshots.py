"""Snapshots of a running node, as a hypervisor takes them: its disks, its database, and haven's own state."""
import glob
import os
import shutil
import struct

from .clock import wait_for
from .tools import run

HISTORY_FIELD = 6


def read_history(node):
    """Returns the counts in the node's state file (src/state/state_file.c), or None if its release stores none."""
    with open(node.machine.path(node.state_dir + "/cluster"), "rb") as f:
        fields = f.read()[10:-16]
    while fields:
        tag, size = struct.unpack_from(">BH", fields)
        content, fields = fields[3:3 + size], fields[3 + size:]
        if tag == HISTORY_FIELD:
            lineage, count, _, witness = struct.unpack_from(">QQBQ", content)
            heard = [entry[3] for entry in struct.iter_unpack(">IQQQ", content[25:])]
            return {"lineage": lineage, "own": count, "witness": witness, "heard": heard}
    return None


def was_recognized(node):
    return "state-outdated" in [event["code"] for event in node.events()]


class Snapshot:
    def __init__(self, node, meanwhile=lambda: None):
        """meanwhile() runs while the machine is paused."""
        self.node, machine = node, node.machine
        places = [node.state_dir, node.state_dir + "-data", os.path.join(machine.lab.directory, node.name + "-disk")]
        self.paths = [path for path in places if os.path.exists(path)] + glob.glob(machine.directory + "/disk*.img")
        machine.stand_still()
        meanwhile()
        self.history = read_history(node)
        for path in self.paths:
            run("cp", "-a", "--sparse=always", path, path + ".snapshot")
        machine.stand_still(False)

    def wait_outdated(self, witness=False):
        """Waits until the other node of a pair has stored a later mark of this node, and the witness has heard one."""
        [peer] = [other for other in self.node.cluster.nodes.values() if other is not self.node]
        if self.history:
            wait_for(lambda: read_history(peer)["heard"][0] > self.history["own"], 120, "the other node has stored a later mark", 0.2)
        if self.history and witness:
            wait_for(lambda: read_history(self.node)["witness"] > self.history["witness"] + 1, 120, "the witness knows a later mark", 0.2)

    def revert(self, keeps_state=True):
        """The machine must be off. Without `keeps_state`, havend's state directory is emptied afterward."""
        assert not self.node.machine.powered
        for path in self.paths:
            shutil.rmtree(path) if os.path.isdir(path) else os.unlink(path)
            run("cp", "-a", "--sparse=always", path + ".snapshot", path)
        if not keeps_state:
            shutil.rmtree(self.node.state_dir)
            os.mkdir(self.node.state_dir, 0o700)
