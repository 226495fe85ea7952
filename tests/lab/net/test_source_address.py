"""The source addresses of a group's outgoing connections and UDP replies."""
import pathlib
import shutil
import subprocess
import sys

import pytest

from lab import wait_for
from lab.events import told
from lab.haven import NO_DEATH, haven_program
from lab.health import problems, wait_cause, wait_cleared
from lab.pauses import lasts

GROUP = "group web {\n nodes = {%s}\n failback = manual\n address 10.77.0.111/24 { %s }\n address fd77::111/64 { %s }\n %s\n}\n"
CALLED = """import socket
s = socket.create_server(("", 2000), family=socket.AF_INET6, dualstack_ipv6=True)
while True:
    connection, peer = s.accept()
    connection.sendall(peer[0].removeprefix("::ffff:").encode())
    connection.close()
"""
UNBOUND = """server:
    interface: 0.0.0.0
    interface: ::
    interface-automatic: %s
    access-control: 0.0.0.0/0 allow
    access-control: ::/0 allow
    username: ""
    pidfile: ""
    local-zone: "." static
    local-data: "shop.test. A 192.0.2.1"
"""


def route(machine, host):
    return machine.run("ip", "route", "get", host).stdout


def added_routes(machine):
    return machine.run("sh", "-c", "ip route show proto 96; ip -6 route show proto 96").stdout


def test_virtual_ip_is_the_source_of_outgoing_connections(lab, cluster):
    c = cluster(service=None, groups=[GROUP % ("alpha, beta", "source = yes", "source = yes", "")])
    alpha, beta = c.machine("alpha"), c.machine("beta")
    relay = lab.add_client()
    lab.batch(relay.netns, ["address add 192.0.2.1/32 dev lo", "address add fd77::99/64 dev front nodad"])
    relay.serve("relay", sys.executable, "-c", CALLED)
    for machine in alpha, beta:
        lab.batch(machine.netns, ["route add 192.0.2.0/24 via %s mtu 1400" % relay.address["front"], "route add 10.77.0.50 dev front",
                                  "route replace default via 10.77.0.254", "route add 0.0.0.0/1 dev back"])

    def wait_seen_as(machine, ipv4, ipv6):
        def seen():
            return [machine.run("timeout", "3", "bash", "-c", "cat </dev/tcp/%s/2000" % host, check=False).stdout
                    for host in (relay.address["front"], "192.0.2.1", "fd77::99")]
        wait_for(lambda: seen() == [ipv4, ipv4, ipv6], 20, lambda: "%s\n%s" % (seen(), added_routes(machine)))

    c.start()
    c.move_when_fit("web", "alpha")
    wait_seen_as(alpha, "10.77.0.111", "fd77::111")
    for host, words in {"10.77.0.2": "src 10.77.0.1 ", "10.77.0.254": "src 10.77.0.1 ", "10.77.0.50": "src 10.77.0.1 ",
                        "10.99.0.1": "src 10.77.1.1 ", "203.0.113.1": "src 10.77.0.111 ", "192.0.2.1": "mtu 1400"}.items():
        assert words in route(alpha, host)
    assert "169.254.169.254 via 10.77.0.254 dev front metric" in added_routes(alpha), "the exemption has no source"
    alpha.run("ip", "route", "replace", "default", "via", relay.address["front"])
    wait_for(lambda: "via %s dev front src 10.77.0.111" % relay.address["front"] in route(alpha, "203.0.113.1"), 20,
             "the new gateway is used")
    assert "via 10.77.0.254" not in added_routes(alpha)

    c.haven("move", "web", "beta")
    wait_seen_as(beta, "10.77.0.111", "fd77::111")
    assert not added_routes(alpha)
    c.guard.allow(20, "nothing on beta removes the addresses before they expire, but the lease filter blocks them")
    c["beta"].kill_all()
    wait_seen_as(beta, "10.77.0.2", "fd77::2")
    c["beta"].start()
    wait_for(lambda: not added_routes(beta), 20, lambda: added_routes(beta))
    c.wait_group("web", "alpha")
    c.reconfigure(c.text.replace("source = yes", ""))
    c["alpha"].haven("reload")
    wait_seen_as(alpha, "10.77.0.1", "fd77::1")
    assert not added_routes(alpha)


def test_check_warns_when_the_present_address_becomes_virtual(lab, cluster):
    c = cluster(nodes=1, arbiter="none", service=None, groups=[GROUP % ("alpha", "", "", "")])
    alpha = c.machine("alpha")

    def warns():
        return "add 'source = yes'" in alpha.run(haven_program(), "check", c.config_path("alpha"), check=False).stderr

    c.start()
    assert not warns()
    c["alpha"].stop()
    lab.batch(alpha.netns, ["address del 10.77.0.1/24 dev front", "address add 10.77.0.111/24 dev front",
                            "address add 10.77.0.1/24 dev front"])
    assert warns()
    c.reconfigure(c.text.replace("111/24 {", "111/24 { source = yes"))
    assert not warns()


@pytest.mark.skipif(not shutil.which("unbound"), reason="unbound is not installed")
def test_udp_replies_from_the_wrong_address_are_reported(lab, servers):
    config = pathlib.Path(lab.directory, "unbound.conf")
    config.write_text(UNBOUND % "no", encoding="ascii")
    c = servers(nodes=1, timing=NO_DEATH, units={"unbound": "[Service]\nExecStart=/usr/sbin/unbound -d -c %s\n" % config},
                groups=[GROUP % ("alpha", "", "", "service unbound { }")])
    client = lab.add_client()

    def ask(address):
        client.run("bash", "-c", r"printf '\0\1\1\0\0\1\0\0\0\0\0\0\4shop\4test\0\0\1\0\1' >/dev/udp/%s/53" % address)
        return [p["cause"] for p in problems(c["alpha"].status(), "udp-reply-source")]

    c.start()
    for _ in range(6):
        assert not ask("10.77.0.1")
        lasts(1)()
    for address, own in ("10.77.0.111", "10.77.0.1"), ("fd77::111", "fd77::1"):
        wait_for(lambda a=address, o=own: "port 53 of %s are answered from %s," % (a, o) in str(ask(a)), 20, "the problem", 0.5)

    c.reconfigure(c.text.replace("service unbound { }", "service unbound { start-timeout = 5s }\n"
                                 "check dns { address = 10.77.0.111  query = shop.test  source = 10.77.0.1 }"))
    c["alpha"].haven("reload")
    assert "multihome" in wait_cause(c, "group-check-down", "check dns")["remedy"]
    config.write_text(UNBOUND % "yes", encoding="ascii")
    c["alpha"].sh("systemctl restart unbound")
    wait_cleared(c, "group-check-down")
    wait_cleared(c, "udp-reply-source")
    assert not told(c["alpha"], "group-broken")


def test_packet_samples_keep_their_format():
    """A query of port 53 at 10.77.0.111, its reply from 10.77.0.1, and an incomplete record."""
    packets = ("00 4500003700004000401125410a4d00640a4d006f d4310035", "01 45000047000000004011659f0a4d00010a4d0064 0035d431")
    samples = b"".join(bytes.fromhex(packet).ljust(45, b"\0") for packet in packets) + b"\1\x60"
    helper = pathlib.Path(haven_program()).with_name("haven-replies")
    assert subprocess.check_output([helper], input=samples) == b"53 10.77.0.100 10.77.0.111 10.77.0.1\n"
