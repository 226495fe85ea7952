"""Extracts parts of a node's status."""
from .clock import wait_for
from .haven import PATIENCE


def wait_for_status(node):
    """A machine that has just booted might not have started havend yet."""
    return wait_for(node.status, PATIENCE, "havend answers on " + node.name)


def resource(node, name="app", group="web"):
    """What the node's status says of a resource."""
    found = next(g for g in wait_for_status(node)["groups"] if g["name"] == group)
    return next(r for r in found["resources"] if r["name"] == name)


def link_states(status, name):
    return [link["state"] for node in status["nodes"] if node["name"] == name for link in node["links"]]


def refused(c, name):
    """{reason: count}"""
    return {r["reason"]: r["count"] for r in wait_for_status(c[name])["refused"]}
