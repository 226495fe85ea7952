"""The installed OCF agents, and a pair of nodes with an agent that the test controls."""
import os

import pytest

from lab.nodes import sh
from lab.switch import Switch

AGENTS = "/usr/lib/ocf/resource.d/heartbeat"
needs_agents = pytest.mark.skipif(not os.path.isdir(AGENTS), reason="the package resource-agents is not installed")
# Its state is a file in /run/thing. There, ACTION.exit replaces an action with an exit status. If the file "needs" exists, the
# resource ends with the process that locks "daemon", and every action fails without that process.
AGENT = """#!/bin/sh
[ "$1" = meta-data ] && { echo '<resource-agent name="thing"><parameters/><actions/></resource-agent>'; exit 0; }
cd /run/thing || exit 1
echo "$1 $OCF_RESKEY_word" >>calls
[ -e needs ] && flock -ns daemon true && { rm -f runs; exit 1; }
[ -e "$1.exit" ] && exit "$(cat "$1.exit")"
case $1 in
start) : >runs;;
stop) rm -f runs;;
monitor) [ -e runs ] || exit 7;;
esac
"""
THING = """group db {
    nodes = {alpha, beta}
    exclusive = data
    ocf thing { agent = lab:thing  word = one  monitor-interval = 1h }
}
"""


@pytest.fixture
def agent_pair(lab, cluster):
    """Two nodes, not started, with a group that consists of AGENT."""
    root, power = os.path.join(lab.directory, "ocf"), Switch(lab)
    os.makedirs(root + "/resource.d/lab")
    with open(root + "/resource.d/lab/thing", "w", encoding="ascii") as f:
        f.write(AGENT)
    os.chmod(root + "/resource.d/lab/thing", 0o755)
    c = power.cluster = cluster(nodes=2, arbiter="none", service=None, groups=[THING], extra=power.text())
    for name, node in c.nodes.items():
        node.wrap = ["env", "OCF_ROOT=" + root]
        sh(c, name, "mkdir /run/thing")
    return c
