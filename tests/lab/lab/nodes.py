"""Runs commands on the nodes of a cluster, and adds disks and cables to them."""
import os

from .haven import haven_program
from .tools import run


def sh(c, name, script):
    return c.machine(name).run("sh", "-ec", script).stdout


def haven(c, node, *words):
    """The command line of haven(8) for that node."""
    return [haven_program(), "-s", c[node].socket, *words]


def holder(c, node, name, *words):
    """Starts `haven lock` in the background."""
    return c.machine(node).start(name, haven_program(), "-s", c[node].socket, "lock", *words)


def give_disks(c):
    """Each node's state on a small disk of its own."""
    for node in c.nodes.values():
        os.makedirs(node.state_dir, exist_ok=True)
        node.machine.run("mount", "-t", "tmpfs", "-o", "size=400k", "tmpfs", node.state_dir)
        node.machine.run(haven_program(), "init", "-n", node.name, "--state-dir", node.state_dir)


def lay_cable(c):
    """From alpha to beta, with link-local addresses alone."""
    ends = [c.machine(name) for name in ("alpha", "beta")]
    run("ip", "-n", ends[0].netns, "link", "add", "cross", "type", "veth", "peer", "name", "cross", "netns", ends[1].netns)
    for machine, address in zip(ends, ("fe80::a", "fe80::b")):
        c.lab.batch(machine.netns, ["link set cross up", "addr add %s/64 dev cross nodad" % address])
