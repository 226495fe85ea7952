"""Faults that break the next failover are found by comparing the nodes, by configuration tests, and by checks from the other node."""
import json
import os
import time
from pathlib import Path

import pytest

import nginx_farm
from lab import wait_for
from lab.configs import group
from lab.haven import CALM, group_text
from lab.health import DETECTION, problems, wait_cause, wait_cleared, wait_healthy, wait_problem
from standby_setups import NFT, SLEEPER, VIP, inspect, needs_haproxy

pytestmark = pytest.mark.memory
farm = nginx_farm.farm

RELOAD = "; systemctl daemon-reload"
DROP_IN = "mkdir -p /etc/systemd/system/{0}.service.d; printf '{1}\\n' >/etc/systemd/system/{0}.service.d/site.conf" + RELOAD
WEB = """group web {
    nodes = {alpha, beta}
    failback = manual
    service nginx { }
    service haproxy { }
    address 10.77.0.111/24 { }
    check http { url = "http://10.77.0.111/"  interval = 3s  timeout = 3s }
}
"""
PREPARE = """echo shop >/var/www/html/index.html; sed -i 's/^worker_processes.*/worker_processes 1;/' /etc/nginx/nginx.conf
mkdir -p /etc/haproxy; printf 'frontend f\\n mode http\\n bind :8080\\n http-request return status 200\\n' >/etc/haproxy/haproxy.cfg
"""
HAPROXY = "[Service]\nEnvironment=CONFIG=/etc/haproxy/haproxy.cfg\nExecStart=/usr/sbin/haproxy -Ws -f $CONFIG $EXTRAOPTS\nType=notify\n"
LISTENER = "[Service]\nExecStart=/usr/bin/python3 -m http.server 80\n"


def recorder(lab):
    """Returns an alert section with the default events, and a function that returns its notifications."""
    log, script = os.path.join(lab.directory, "alerts"), os.path.join(lab.directory, "alert")
    for path, text in ((log, ""), (script, '#!/bin/sh\necho "$HAVEN_ALERT $HAVEN_TEXT" >>%s\n' % log)):
        with open(path, "w", encoding="ascii") as f:
            f.write(text)
        os.chmod(path, 0o666 if path == log else 0o755)
    os.chmod(lab.directory, 0o755)

    def count(event, code):
        with open(log, encoding="utf-8") as f:
            return sum(line.startswith("%s %s " % (event, code)) for line in f)
    return "alert exec { command = %s }\n" % script, count


@needs_haproxy
def test_a_standby_reports_what_keeps_its_web_servers_from_starting(servers):
    c = servers(units={"other": LISTENER, "haproxy": HAPROXY}, prepare=PREPARE, groups=[WEB], timing=CALM)
    c.start(timeout=120)
    wait_healthy(c)
    beta, site = c["beta"], "/etc/nginx/conf.d/shop.conf"
    assert "not verified: the start of service nginx" in beta.haven("status").stdout
    for fault, repair, code, text in [
        ("echo 'server { listen 81 }' >" + site, "rm " + site, "service-test-failed", "shop.conf:1"),
        ("echo 'server { listen 443 ssl; ssl_certificate /etc/ssl/a.pem; ssl_certificate_key /etc/ssl/a.key; }' >" + site,
         "rm " + site, "service-test-failed", "/etc/ssl/a.pem"),
        ("rm -r /var/log/nginx", "mkdir /var/log/nginx", "service-test-failed", "/var/log/nginx"),
        ("echo ' bnid :81' >>/etc/haproxy/haproxy.cfg", "sed -i /bnid/d /etc/haproxy/haproxy.cfg", "service-test-failed", "bnid"),
        ("systemctl start other", "systemctl stop other", "port-in-use", "other.service listens on TCP port 80"),
    ]:
        beta.sh(fault)
        wait_cause(c, code, text, node="beta", group="web")
        assert beta.haven("move", "web", "beta", check=False).returncode == 1
        beta.sh(repair)
        beta.haven("clear", "web")
        wait_cleared(c, code)
    for target in ("beta", "alpha"):
        c.move_when_fit("web", target)
        wait_healthy(c)


def test_a_standby_reports_what_its_units_lack(servers):
    faults = {"environment": ("[Service]\\nEnvironmentFile=/etc/default/shop", "/etc/default/shop does not exist"),
              "requires": ("[Unit]\\nRequires=php-fpm.service", "php-fpm.service in Requires="),
              "condition": ("[Unit]\\nConditionPathExists=/etc/shop.ready", "ConditionPathExists=/etc/shop.ready is not met"),
              "directory": ("[Service]\\nWorkingDirectory=/usr/share/shop", "/usr/share/shop does not exist")}
    harmless = "[Unit]\\nWants=absent.service\\nConditionPathExists=!/etc/absent\\n[Service]\\nEnvironmentFile=-/etc/absent"
    c = servers(units=dict.fromkeys([*faults, "fine", "tested"], SLEEPER), timing=CALM, prepare=DROP_IN.format("fine", harmless),
                groups=[group("app", *["service %s { }" % name for name in [*faults, "fine"]],
                              'service tested { test = "/usr/bin/test ! -e /var/broken" }')])
    c.start(timeout=120)
    wait_healthy(c)
    for name, (text, _) in faults.items():
        c["beta"].sh(DROP_IN.format(name, text))
    c["beta"].sh("touch /var/broken; systemctl disable havend")
    for name, (_, cause) in faults.items():
        wait_cause(c, "unit-cannot-start", cause, node="beta", object="service " + name)
    wait_problem(c, "service-test-failed", node="beta", object="service tested")
    wait_problem(c, "havend-not-enabled", node="beta")
    assert not problems(c["alpha"].status(), object="service fine")


@needs_haproxy
def test_a_firewall_and_a_different_file_are_found_and_can_be_accepted(servers):
    c = servers(units={"haproxy": HAPROXY}, prepare=PREPARE, groups=[WEB], timing=CALM)
    c.start(timeout=120)
    wait_healthy(c)
    c["beta"].sh(NFT % ("input", "tcp dport 80 iifname != lo drop;") + "; echo 'worker_rlimit_nofile 900;' >>/etc/nginx/nginx.conf")
    wait_cause(c, "port-filtered", "TCP port 80", node="beta")
    assert wait_problem(c, "service-file-differs", node="beta")["object"] == "file /etc/nginx/nginx.conf"
    c.reconfigure(c.text.replace("cluster lab {", 'cluster lab {\n    accept = {"service-file-differs /etc/nginx/*"}'))
    for node in c.running():
        node.haven("reload")
    wait_cleared(c, "service-file-differs")
    c.move_when_fit("web", "beta")
    unreachable = wait_problem(c, "group-unreachable", node="beta", severity="service-down")
    assert unreachable["caused_by"]["code"] == "port-filtered"
    c["beta"].sh("nft delete table inet f")
    wait_healthy(c)


def test_a_mistyped_unit_is_one_problem(servers):
    c = servers(groups=[group("web", "service ngnix { }", "address %s/24 { }" % VIP)], timing=CALM)
    c.start(wait=False, timeout=120)
    status = c.wait_status(lambda s: s["health"] == "critical" and len(problems(s, "unit-not-loadable")) == 2, "the group is down",
                           None, 120)
    assert [p["code"] for p in status["problems"] if "caused_by" not in p] == ["unit-not-loadable"], status["problems"]
    text = c["alpha"].haven("health", check=False).stdout
    assert "has 1 problem: service ngnix" in text and text.count("remedy:") == 1 and "service down" in text, text


def test_routes_forwarding_and_local_checks_are_compared(lab, cluster):
    alert, count = recorder(lab)
    check = "check tcp { address = 127.0.0.1  port = 8080 }"
    c = cluster(timing=CALM, service=None, extra=alert, arbiter="none",
                groups=[group("router", "address %s/24 { }" % VIP, "address 10.77.1.111/24 { }",
                              "address fd77::111/64 { device = front }", check)])
    for machine in c.machines():
        machine.run("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
    local = [machine.start("local", "/usr/bin/python3", "-m", "http.server", "8080") for machine in c.machines()]
    c.start(timeout=120)
    wait_healthy(c)
    beta = c.machine("beta")
    beta.run("sh", "-ec", "ip route del default; sysctl -qw net.ipv4.ip_forward=0 net.ipv6.conf.front.disable_ipv6=1")
    local[1].kill()
    wait_cause(c, "route-missing", "no default route", node="beta")
    wait_cause(c, "forwarding-differs", "net.ipv4.ip_forward is 0", node="beta")
    wait_problem(c, "ipv6-disabled", node="beta")
    wait_cause(c, "standby-check-down", "8080", node="beta")
    wait_for(lambda: count("problem", "route-missing"), 30, "the alert reports the problem")
    assert count("problem", "route-missing") == 1 and not count("problem", "no-failover")


def test_havend_starts_with_the_last_configuration_if_the_file_is_invalid(lab, cluster):
    c = cluster(timing=CALM, groups=[group_text("web", ["alpha", "beta"], VIP)])
    c.start()
    wait_healthy(c)
    c.configure("beta", c.text + "grup shop {\n")
    wait_cause(c, "config-file-invalid", "haven.conf:", node="beta")
    c.power_cut("beta")
    c.power_on("beta")
    wait_for(lambda: "starting with the last configuration" in c["beta"].log(), 30, c["beta"].log)
    wait_cleared(c, "node-offline")
    wait_problem(c, "config-file-invalid", node="beta")
    c.configure("beta")
    wait_healthy(c)


def test_the_remedies_name_a_blocked_heartbeat_port_and_the_silent_node(cluster):
    c = cluster(timing={**CALM, "start-wait": "3s"}, groups=[group("web", "address %s/24 { }" % VIP)], service=None, arbiter="none")
    for machine in c.machines():
        machine.run("sh", "-c", NFT % ("input", "udp dport 694 drop;"))
    c.guard.allow(3 * DETECTION, "without an arbiter, both nodes can run the group")
    c.start(wait=False)
    c.wait_status(lambda s: "open UDP port 694" in json.dumps(problems(s, "node-offline")), "the remedy names the port", None, DETECTION)
    wait_for(lambda: any("that host is the node" in json.dumps(problems(node.status(), "address-conflict")) for node in c.running()),
             DETECTION, lambda: c["beta"].haven("status", check=False).stdout + c["alpha"].haven("status", check=False).stdout)


def test_an_alert_reports_real_servers_by_default(lab, farm):
    alert, count = recorder(lab)
    f = farm()
    c = f.cluster
    c.reconfigure(c.text + alert)
    for node in c.running():
        node.haven("reload")
    f.wait_state("two", "up")
    rule = NFT % ("input", "tcp dport 80 reject with tcp reset;")
    f.servers["two"].run("sh", "-c", rule)
    wait_for(lambda: count("down", "real-server-down"), DETECTION, "the failure is reported")
    f.servers["two"].run("nft", "delete", "table", "inet", "f")
    wait_for(lambda: count("up", "real-server-down"), 2 * DETECTION, "the recovery is reported")
    assert count("down", "real-server-down") == 1 and not count("problem", "real-server-down")


@pytest.mark.parametrize("sample, more", [
    ("description-1.json", set()),
    ("description-2.json", {("service-file-differs", "file /srv/shop")}),
    ("description-3.json", {("service-file-differs", "file /srv/shop"), ("firewall-differs", "chain nat")}),
    ("description-4.json", {("service-file-differs", "file /opt/app/driver.so")}),
    ("description-5.json", {("package-missing", "package app-plugin")}),
    ("description-6.json", {("package-outdated", "package dpkg"), ("service-account-missing", "user shop-worker"),
                            ("backend-unreachable", "server relay.invalid")})], ids=["1", "2", "3", "4", "5", "6"])
def test_a_recorded_description_is_understood(lab, cluster, sample, more):
    alpha = cluster(service=None).machine("alpha")
    alpha.run("sysctl", "-qw", "net.ipv4.ip_forward=0")
    alpha.start("other", "/usr/bin/python3", "-m", "http.server", "80")
    wait_for(lambda: ":80 " in alpha.run("ss", "-ltn").stdout, 30, "the other server listens")
    with open(os.path.join(os.path.dirname(__file__), sample), encoding="ascii") as f:
        peers = {"beta": {"address": "10.77.0.2", "description": f.read()}}
    web = {"name": "web", "owner": "beta", "is_standby": True, "is_router": True, "nodes": ["alpha", "beta"],
           "programs": [{"object": "process app"}]}
    found = {(finding["code"], finding["object"]) for finding in inspect(alpha, peers=peers, groups=[web])}
    assert found == {("config-file-invalid", "node alpha"), ("port-in-use", "process app"), ("port-filtered", "port 80"),
                     ("route-missing", "route 10.9.0.0/16"), ("forwarding-differs", "setting net.ipv4.ip_forward")} | more


@pytest.mark.parametrize("age, is_outdated", [(86400 - 600, False), (86400 + 1, True)])
def test_a_standby_has_a_day_to_follow_an_update(lab, age, is_outdated):
    alpha = lab.add_node("alpha")
    alpha.run("sh", "-ec", "touch -d 2020-01-01 /run/list; mount --bind /run/list /var/lib/dpkg/info/dpkg.list")
    description = json.loads(Path(__file__).with_name("description-6.json").read_bytes())
    description["groups"]["web"]["versions"]["process app"]["dpkg"] = {
        "version": alpha.run("dpkg-query", "-Wf", "${Version}.1", "dpkg").stdout, "time": int(time.time()) - age}
    web = {"name": "web", "owner": "beta", "is_standby": True, "nodes": ["alpha", "beta"], "programs": [{"object": "process app"}]}
    findings = inspect(alpha, peers={"beta": {"address": "10.77.0.2", "description": json.dumps(description)}}, groups=[web])
    assert any(finding["code"] == "package-outdated" for finding in findings) == is_outdated


def test_an_unknown_code_in_accept_is_a_warning(cluster):
    c = cluster()
    c.reconfigure(c.text.replace("cluster lab {", 'cluster lab {\n    accept = {network-differs, "firewall-differs ip*", rout-missing}'))
    output = c["alpha"].haven("check", c.config_path("alpha")).stdout
    assert "'rout-missing' has no effect" in output and output.count("has no effect") == 1, output
