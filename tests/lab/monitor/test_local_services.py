"""Checks of a systemd unit, a Unix socket and HTTP with the PROXY protocol, against real systemd and HAProxy."""
import re
import shutil
import signal

import pytest

from lab import wait_for

pytestmark = pytest.mark.skipif(not shutil.which("haproxy"), reason="haproxy is not installed")

HAPROXY = """global
    stats socket /run/haproxy-check.sock user nobody mode 600 level user
    stats socket /run/haproxy-admin.sock mode 600 level admin
defaults
    mode http
    timeout client 5s
    timeout connect 5s
    timeout server 5s
frontend web
    bind :::80 v4v6 accept-proxy
    bind :443 accept-proxy ssl crt /etc/haproxy/site.pem
    bind /run/web.sock mode 666
    bind /run/proxied.sock mode 666 accept-proxy
    http-request return status 200 content-type text/plain lf-string "proxied-%[fc_rcvd_proxy]"
"""
PREPARE = """
if id haven; then sed -i 's/user nobody/user haven/' /etc/haproxy/haproxy.cfg; fi
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=lab -keyout /etc/haproxy/key -out /etc/haproxy/cert
cat /etc/haproxy/key /etc/haproxy/cert >/etc/haproxy/site.pem
systemctl start haproxy
"""
GROUP = "group web {\n nodes = {alpha, beta}\n address 10.77.0.111/24 { }\n}\n"
UNIT = "systemd { unit = haproxy }"
STATISTICS = r"tcp { socket = /run/haproxy-check.sock  send = 'show info\n'  expect = '^Stopping: 0' }"
SOCKET = "http { url = http://shop.invalid/  socket = /run/web.sock  expect = proxied-0 }"
PROXIED = "http { url = %s  proxy-protocol = yes  expect = proxied-1 }"


def start_pair(servers, checks=()):
    with open("/lib/systemd/system/haproxy.service", encoding="utf-8") as file:
        unit = re.sub(r"(?m)^BindReadOnlyPaths=.*\n", "", file.read())  # The lab has no /dev/log.
    text = "".join("\ncheck %s" % check.replace("{", "{ name = check%d " % i, 1) for i, check in enumerate(checks))
    c = servers(units={"haproxy": unit, "broken": "[Service]\nExecStart=/bin/false\n"}, prepare=PREPARE, groups=[GROUP],
                links={"alpha": text, "beta": text})
    for server in c.server.values():
        server.write("etc/haproxy/haproxy.cfg", HAPROXY)
    c.start()
    return c


def expect(node, check, text, timeout="10s"):
    def probe():
        done = node.haven("checks", "--try", check.replace("{", "{ interval = 10s  timeout = %s " % timeout, 1), check=False)
        return done.stdout + done.stderr

    wait_for(lambda: re.search(text, probe()), 20, lambda: "%s reports %s; now: %s" % (check, text, probe()))


def test_results_name_the_state_of_the_service(servers):
    node = start_pair(servers)["alpha"]
    expect(node, UNIT, r"unit haproxy: succeeded .*active \(running\)")
    expect(node, "systemd { unit = dbus.socket }", "succeeded")
    expect(node, "systemd { unit = absent }", "not found: systemd has no unit absent.service")
    node.sh("systemctl start broken; ln -s /usr/lib/systemd/system/haproxy.service /etc/systemd/system/lb.service; systemctl daemon-reload")
    expect(node, "systemd { unit = broken }", "the unit is failed")
    expect(node, "systemd { unit = lb }", "succeeded")

    expect(node, STATISTICS, "socket /run/haproxy-check.sock: succeeded")
    expect(node, "tcp { socket = /run/web.sock }", "succeeded")
    expect(node, STATISTICS.replace("Stopping: 0", "Stopping: 1"), "unexpected response")
    expect(node, SOCKET, "http://shop.invalid/ at /run/web.sock: succeeded")
    for kind in ("tcp { socket = %s }", "http { url = http://localhost/  socket = %s }"):
        expect(node, kind % "/run/absent.sock", "connection refused: the socket does not exist")
        expect(node, kind % "/run/haproxy-admin.sock", "could not run the check: Permission denied: give the checker user")

    for url in ("http://127.0.0.1/", "'http://[::1]/'", "https://127.0.0.1/", "http://localhost/  socket = /run/proxied.sock"):
        expect(node, PROXIED % url, "succeeded")
    expect(node, "http { url = http://127.0.0.1/ }", "connection (reset|closed)")

    node.machine.kill(node.machine.pids("haproxy"), signal.SIGSTOP)
    for check in (STATISTICS, SOCKET):
        expect(node, check, "connected, but no complete response", timeout="300ms")
    node.machine.kill(node.machine.pids("haproxy"), signal.SIGCONT)

    node.sh("systemctl stop haproxy")
    expect(node, UNIT, r"the unit is inactive \(dead\)")
    for check in (STATISTICS, SOCKET):
        expect(node, check, "connection refused")
    node.sh("systemctl stop dbus.socket dbus.service")
    expect(node, UNIT, "could not run the check: cannot ask systemd")


def test_address_leaves_a_node_whose_haproxy_has_stopped(servers):
    checks = [UNIT, STATISTICS, SOCKET, PROXIED % "http://127.0.0.1/"]
    c = start_pair(servers, checks)

    def wait_checks(state):
        def output():
            return c["alpha"].haven("checks", check=False).stdout

        wait_for(lambda: len(re.findall(r"check\d +%s " % state, output())) == len(checks), 30,
                 lambda: "all are %s: %s" % (state, output()))

    wait_checks("up")
    c.wait_group("web", "alpha")
    c["alpha"].sh("systemctl stop haproxy")
    wait_checks("down")
    c.wait_group("web", "beta")
    c["alpha"].sh("systemctl start haproxy")
    c.wait_group("web", "alpha")
