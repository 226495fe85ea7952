"""Computes which node has a group's virtual IPs after failures, by keepalived's rules and by haven's.

The priorities, weights and preemption settings come from keepalived's dump and from the imported configuration. The rules are
models of the two programs, without their timing."""
from dataclasses import dataclass

OWNER_PRIORITY = 255


@dataclass
class Member:
    """A node of a group."""
    priority: int  # while nothing fails, and before keepalived's limit
    weights: dict  # tracked thing: the points that its failure costs, or 0 if the failure makes the node unfit
    preempts: bool
    is_owner: bool = False  # keepalived's priority 255
    position: int = 0  # in haven's list of nodes


def keepalived_rank(member, lost):
    return OWNER_PRIORITY if member.is_owner else min(max(member.priority - lost, 1), OWNER_PRIORITY - 1)


def haven_rank(member, lost):
    return member.priority - lost, -member.position


def next_master(members, rank, master, failure):
    """`failure` is None, or a node and the thing that fails there; the thing None stands for the whole node."""
    node, thing = failure or (None, None)
    ranks = {n: rank(member, member.weights.get(thing, 0) if n == node else 0) for n, member in members.items()
             if n != node or (thing is not None and member.weights.get(thing) != 0)}
    if master in ranks:
        ranks = {n: value for n, value in ranks.items() if n == master or (members[n].preempts and value > ranks[master])}
    best = [n for n, value in ranks.items() if value == max(ranks.values())]
    return best[0] if len(best) == 1 else None


def masters(members, rank, failures):
    """For each failure, and from each node as the master: the masters during the failure and after it. None means a tie."""
    found = {("at first",): next_master(members, rank, None, None)}
    for master in members:
        if next_master(members, rank, master, None) != master:
            continue
        for failure in failures:
            during = next_master(members, rank, master, failure)
            found["from", master, "if", *failure] = during, next_master(members, rank, during, None)
    return found


def facts(key, old, new):
    """The facts of keepalived and of haven about a group. `old` and `new` map the names of the nodes to their Member."""
    things = {(node, thing) for side in (old, new) for node, member in side.items() for thing in (None, *member.weights)}
    return [{("master", key, *case): result for case, result in masters(members, rank, things).items()}
            for members, rank in ((old, keepalived_rank), (new, haven_rank))]
