"""The examples and procedures of docs/haproxy.md and docs/operations.md."""
import os
import re
import shutil
import sys

import pytest

from lab import wait_for
from lab.tools import ROOT
from manual_page import procedure

NODES = ["lb1", "lb2"]
HAPROXY = """defaults
    timeout client 5s
    timeout connect 5s
    timeout server 5s
%s
backend shop
    mode http
    http-request return status 200 content-type text/plain string %s
"""
# Sends ten requests on each connection, and exits at the first failure.
REQUESTS = """import http.client, time
for _ in range(2000):
    connection = http.client.HTTPConnection("%s", timeout=10)
    for _ in range(10):
        connection.request("GET", "/")
        print(connection.getresponse().read().decode(), flush=True)
        time.sleep(0.05)
    connection.close()
"""


def examples(language):
    with open(os.path.join(ROOT, "docs/haproxy.md"), encoding="utf-8") as file:
        return re.findall(r"(?s)```%s\n(.*?)```" % language, file.read())


def start_haproxy_pair(lab, servers, groups):
    if not shutil.which("haproxy"):
        pytest.skip("haproxy is not installed")
    with open("/lib/systemd/system/haproxy.service", encoding="utf-8") as file:
        unit = re.sub(r"(?m)^BindReadOnlyPaths=.*\n", "", file.read())  # The lab has no /dev/log.
    c = servers(NODES, units={"haproxy": unit}, arbiter="ping",
                groups=[groups.replace("10.0.0.", lab.floating().rpartition(".")[0] + ".")])
    c.guard.accept_blocked()  # With keep-connections, the former node keeps the address.
    for name, server in c.server.items():
        server.write("etc/haproxy/haproxy.cfg", HAPROXY % (examples("haproxy")[0], name))
        server.wait_up()
        server.sh("systemctl start haproxy")
    c.start()
    return c


def wait_served_by(client, address, name):
    wait_for(lambda: client.run("curl", "-sm", "1", "http://%s/" % address, check=False).stdout == name, 30,
             "%s serves %s" % (name, address))


def test_standby_haproxy_takes_over_after_a_power_cut(lab, servers):
    c = start_haproxy_pair(lab, servers, examples("haven")[0])
    client, active = lab.add_client(), "lb1"
    wait_served_by(client, c.address, active)
    c.haven("health", "--timeout", "1m")
    c[active].sh("systemctl reload haproxy")
    c.power_cut(active)
    wait_served_by(client, c.address, "lb2")


def test_both_machines_are_rebooted_in_turn_without_a_failed_request(lab, servers):
    c = start_haproxy_pair(lab, servers, examples("haven")[0])
    client = lab.add_client()
    wait_served_by(client, c.address, "lb1")
    requests = client.start("requests", sys.executable, "-c", REQUESTS % c.address)
    for name in NODES:
        c.haven("health", "--timeout", "2m")
        c[name].sh(examples("sh")[0].replace("lb1", name).replace("reboot", "systemctl stop havend haproxy"))
        c.power_cut(name)
        c.power_on(name)
        c[name].sh("systemctl start haproxy")
        c.wait_node(name, "standby")
        c.haven("online", "--wait", name)
    assert requests.alive() and set(requests.output().split()) == set(NODES), requests.output()[-2000:]


def test_address_leaves_a_failed_haproxy_when_both_are_active(lab, servers):
    c = start_haproxy_pair(lab, servers, "".join(examples("haven")))
    client, second = lab.add_client(), c.address.rpartition(".")[0] + ".112"
    wait_served_by(client, c.address, "lb1")
    wait_served_by(client, second, "lb2")
    c["lb2"].sh("echo invalid >/etc/haproxy/haproxy.cfg; systemctl stop haproxy")
    wait_served_by(client, second, "lb1")


def test_last_of_three_nodes_serves_as_a_new_cluster(servers):
    c = servers(3)
    c.start()
    c.power_cut("alpha")
    c.power_cut("beta")
    c.wait_status(lambda status: not status["quorum"]["held"], "gamma has no quorum")
    c["gamma"].stop()
    c.configure("gamma", re.sub(r"(?m)^node (alpha|beta) .*\n", "", c.text).replace("alpha, beta, ", ""))
    assert c["gamma"].haven("init", check=False).returncode == 1
    c["gamma"].haven("init", "--force")
    c["gamma"].start()
    c.wait_status(lambda status: (status["groups"][0]["state"], status["groups"][0]["node"]) == ("started", "gamma"), "gamma runs web")


def test_firewall_rules_are_loaded_at_boot(servers):
    c = servers()
    c.start()
    c["beta"].sh(procedure("operations.md", "Restricting the ports"))
    c["beta"].sh("nft delete table inet haven")  # A lab machine keeps its rules through a reboot.
    c.shut_down("beta")
    c.power_on("beta")
    wait_for(lambda: "694" in c["beta"].sh("nft list ruleset").stdout, 30, "the rules are loaded")
    c.wait_node("beta", "online")
