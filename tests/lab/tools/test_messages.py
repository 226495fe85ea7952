"""After a failure, `haven status` and `haven events` name the cause and the next command, in text and as codes."""
import json
import os
import re
import socket
import subprocess

from lab import wait_for
from lab.haven import CALM, group_text, haven_program
from lab.tools import run

REFERENCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../docs/events-and-metrics.md")


def node_of(status, name):
    return next(n for n in status["nodes"] if n["name"] == name)


def request(node, members):
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(60)
        s.connect(node.socket_path())
        s.sendall(json.dumps(members).encode() + b"\n")
        return json.loads(s.makefile().readline())


def codes(node):
    """The codes of the node's events. Each must be documented under the kind that it was published with."""
    with open(REFERENCE, encoding="utf-8") as file:
        documented = set(re.findall(r"(?m)^\| `([^`]+)` \| `([^`]+)` \|", file.read()))
    events = node.events()
    assert {(e["kind"], e["code"]) for e in events if e["code"] != "resource-notice"} <= documented
    return {e["code"] for e in events}


def test_a_node_failure_and_the_loss_of_the_quorum(cluster):
    c = cluster(nodes=3, arbiter="none", timing=CALM, service="process")
    c.start()
    assert "no arbiter configured" in c.haven("status").stdout
    c.power_cut("alpha")
    status = c.wait_group("web", "beta", names=["beta"])
    assert node_of(status, "alpha")["code"] == "node-unreachable"
    assert {"node": "alpha", "code": "node-offline"} in status["groups"][0]["eligibility"]
    assert "failover" in codes(c["beta"]) | codes(c["gamma"])
    assert [e for e in c["beta"].events() if e["code"] == "group-started"][-1]["epoch"] == status["groups"][0]["epoch"]

    c.power_cut("gamma")
    status = c.wait_group("web", state="stopped", names=["beta"])
    assert (status["quorum"]["code"], status["groups"][0]["code"]) == ("no-quorum", "no-quorum")
    text = c["beta"].haven("status", check=False).stdout
    assert "no quorum: 1 vote available, 2 required; start havend on the offline nodes (alpha, gamma)" in text
    assert re.search(r"web +stopped +no quorum", text), text
    assert "lease-expired" in codes(c["beta"])


def test_a_service_that_does_not_start(cluster, lab):
    script = os.path.join(lab.directory, "mailer")
    with open(script, "w", encoding="ascii") as file:
        file.write("#!/bin/sh\nexit 78\n")
    os.chmod(script, 0o755)
    c = cluster(arbiter="none", timing=CALM,
                groups=[group_text("mail", ["alpha", "beta"], lab.floating(), first="process mailer { command = %s }" % script)])
    c.start(wait=False)
    group = c.wait_status(lambda s: s["groups"][0]["code"] == "marked-failed", "the group to fail on both nodes",
                          names=["alpha"], timeout=90)["groups"][0]
    assert "mailer" in group["failure"] and "78" in group["failure"]
    text = c["alpha"].haven("status", check=False).stdout
    assert "last error on this node: " + group["failure"] in text and "'haven clear mail'" in text
    assert codes(c["alpha"]) & {"start-failed", "run-failed"}
    refused = request(c["alpha"], {"command": "move", "group": "mail", "node": "beta"})
    assert refused["code"] == "not-eligible" and "run 'haven clear mail' first" in refused["error"]


def test_a_failed_stop_is_reported_on_every_node(cluster, lab):
    script = os.path.join(lab.directory, "shopd")
    with open(script, "w", encoding="ascii") as file:
        file.write("#!/bin/sh\ncase $1 in start) touch /run/up;; status) [ -e /run/up ] || exit 3;; stop) [ ! -e /run/up ];; esac\n")
    os.chmod(script, 0o755)
    c = cluster(arbiter="none", timing=CALM, service=None,
                groups=[group_text("web", ["alpha", "beta"], lab.floating(), first="script shopd { command = %s }" % script)])
    c.start()
    c.wait_group("web", "alpha")
    c.haven("move", "web", "beta", "--no-wait")
    c.wait_status(lambda s: (s["groups"][0]["state"], s["groups"][0]["code"]) == ("blocked", "stop-failed"), "the failed stop", timeout=60)
    c.machine("alpha").run("rm", "/run/up")
    c.wait_group("web", "beta", timeout=60)


def test_a_node_with_another_key(cluster):
    c = cluster(arbiter="none", timing=CALM)
    c.guard.allow(300, "without an arbiter, nodes with different keys both run the group")
    c.start()
    c["beta"].stop()
    other = c.key_path + ".beta"
    run(haven_program(), "keygen", other)
    c.configure("beta", c.text.replace(c.key_path, other))
    c["beta"].start()
    for name, peer in (("alpha", "beta"), ("beta", "alpha")):
        c.wait_status(lambda s, peer=peer: node_of(s, peer)["code"] == "key-mismatch", "the wrong key", names=[name])
        wait_for(lambda name=name: "key-mismatch" in codes(c[name]), 30, "the event")
    assert "uses a different cluster key; make %s identical" % c.key_path in c["alpha"].haven("status", check=False).stdout

    run("cp", c.key_path, other)
    c["beta"].haven("reload")
    c.wait_status(lambda s: all((n["state"], n["code"]) == ("online", "") for n in s["nodes"]), "both nodes online")


def test_a_comparison_with_the_running_system_rejects_an_unknown_node(tmp_path):
    path = tmp_path / "haven.conf"
    path.write_text("cluster lab { }\nnode alpha { address = 10.0.0.1 }\n")
    done = subprocess.run([haven_program(), "check", "--against-running", "-n", "delta", path], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "has no node 'delta'" in done.stderr, done
