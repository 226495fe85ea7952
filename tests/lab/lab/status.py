"""Extracts parts of a node's status."""


def resource(node, name="app", group="web"):
    """What the node's status says of a resource."""
    found = next(g for g in node.status()["groups"] if g["name"] == group)
    return next(r for r in found["resources"] if r["name"] == name)


def link_states(status, name):
    return [link["state"] for node in status["nodes"] if node["name"] == name for link in node["links"]]


def refused(c, name):
    """{reason: count}"""
    return {r["reason"]: r["count"] for r in c[name].status()["refused"]}
