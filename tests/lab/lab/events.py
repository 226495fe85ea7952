"""Searches a node's events, and waits for them."""
import json

from .clock import wait_for
from .status import wait_for_status


def codes(node):
    return [event["code"] for event in node.events()]


def wait_code(node, code, count=1):
    wait_for(lambda: codes(node).count(code) >= count, 30, lambda: "%s on %s:\n%s" % (code, node.name, node.log()[-3000:]))


def matching_events(node, *words):
    """Texts of the node's events that have all of these words."""
    texts = [" ".join(str(v) for v in e.values()) for e in node.events()]
    return [t for t in texts if all(w in t for w in words)]


def wait_event(node, *words):
    wait_for(lambda: matching_events(node, *words), 15, lambda: "%s tells %s; it told: %s" % (node.name, words, node.events()))


def told(node, *words):
    """As matching_events(), but searches the last 1000 events as `haven events` prints them."""
    wait_for_status(node)
    lines = node.haven("events", "--json", "-n", "1000").stdout.splitlines()
    texts = [" ".join(str(v) for v in json.loads(line).values()) for line in lines if line.startswith("{")]
    return [t for t in texts if all(w in t for w in words)]


def wait_told(node, *words):
    wait_for(lambda: told(node, *words), 20, "%s tells %s" % (node.name, words), 0.3)
