"""Fence devices that list their nodes, and cluster-glue's real external/ipmi plugin with a simulated ipmitool."""
import os

import pytest

from lab.files import write
from lab.haven import NO_DEATH, group_text, process_text
from lab.health import problems, wait_healthy, wait_problem
from lab.pauses import freeze_machine
from lab.switch import Switch

needs_glue = pytest.mark.skipif(not os.path.exists("/usr/sbin/stonith"), reason="the package cluster-glue is not installed")

# The address of a BMC is the name of its node.
IPMITOOL = """#!/bin/sh
cd "${0%/*}" || exit 1
[ "$8" = 'se"cr$et' ] || { echo "Unable to establish IPMI v2 / RMCP+ session"; exit 1; }
case ${10} in
status) echo "Chassis Power is on";;
*) echo "${10} $4" >> ipmi; printf 'action=off\\nplug=%s\\n' "$4" | ./agent;;
esac
"""


def ipmi(switch, node, listed=None, more=""):
    write(switch.path("ipmitool"), IPMITOOL, 0o755)
    write(switch.path("password"), 'se"cr$et\n')
    options = ["hostname=" + (listed or node.upper()), "ipaddr=" + node, "userid=admin", "interface=lanplus",
               "ipmitool=" + switch.path("ipmitool")]
    return "fence ipmi-%s { agent = stonith:external/ipmi  option = {%s}  password-file = %s  delay = 500ms  %s }\n" % (
        node, ", ".join('"%s"' % o for o in options), switch.path("password"), more or "node = " + node)


@needs_glue
@pytest.mark.parametrize("action, command", [("reboot", "reset"), ("off", "off")])
def test_only_the_plugin_that_lists_the_node_fences_it(lab, cluster, action, command):
    switch = Switch(lab)
    any_node = "node = {alpha, beta}  list-nodes = yes  action = %s  level = %d"
    c = switch.cluster = cluster(
        nodes=2, arbiter="none", service=None,
        groups=[group_text("web", ["alpha", "beta"], lab.floating(), first=process_text() + "\nexclusive = data")],
        extra=ipmi(switch, "beta", more=any_node % (action, 1)) + ipmi(switch, "alpha", more=any_node % (action, 2)))
    c.start()
    c.wait_group("web", "alpha")
    freeze_machine(c, "alpha")
    c.wait_group("web", "beta", names=["beta"])
    assert switch.calls("ipmi") == [command + " alpha"] and list(switch.at) == ["alpha"]
    assert any("by fence device ipmi-alpha, not confirmed" in e["text"] for e in c["beta"].events())


@needs_glue
def test_faults_of_a_plugin_are_reported(lab, cluster):
    switch = Switch(lab)
    c = switch.cluster = cluster(timing=NO_DEATH, extra=ipmi(switch, "alpha") + ipmi(switch, "beta", listed="gamma"))
    write(switch.path("password"), "wrong\n")
    c.start()
    cause = wait_problem(c, "fence-device-failed", node="alpha")["cause"]
    assert cause.endswith(": error executing ipmitool: Unable to establish IPMI v2 / RMCP+ session"), cause
    assert "does not list beta" in wait_problem(c, "fence-node-not-listed", node="beta")["cause"]
    write(switch.path("password"), 'se"cr$et\n')
    c.haven("fence", "beta", "--yes", node="alpha", check=False)
    assert any(e["code"] == "fence-failed" and "does not list beta" in e["text"] for n in c.running() for e in n.events())
    assert not switch.calls("ipmi")


def test_a_node_that_no_device_lists_is_reported(lab, cluster):
    agent = os.path.join(lab.directory, "agent")
    write(agent, '#!/bin/sh\ninput=$(cat)\ncase $input in action=list*) cat "$0.$(echo "$input" | sed -n s/^host=//p)";; esac\n', 0o755)
    write(agent + ".1", "alpha,\n")
    write(agent + ".2", "beta,\n")
    c = cluster(timing=NO_DEATH, extra="".join(
        'fence host%d { agent = %s  node = {alpha, beta}  list-nodes = yes  level = %d  option = "host=%d" }\n' % (i, agent, i, i)
        for i in (1, 2)))
    c.start()
    wait_healthy(c)
    write(agent + ".2", "other,\n")
    wait_problem(c, "fence-node-not-listed", node="beta", severity="redundancy-lost")
    assert not problems(c["alpha"].status(), "fence-node-not-listed", node="alpha")
