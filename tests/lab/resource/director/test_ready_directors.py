"""Readiness matrix: directors, their virtual services and real servers."""
import os

import pytest

from lab.haven import CALM, group_text
from lab.health import problems, wait_cleared, wait_healthy, wait_problem
from lab.probe import start_echo
from lab.tools import build

pytestmark = pytest.mark.skipif(not os.path.exists(os.path.join(build(), "bin", "haven-nft")),
                                reason="haven is built without libnftables")

DIRECTOR = """director front {
    backend = nft
    ldirectord = /mnt/www.cf
    pool farm {
        real %s:7777 { }
        real %s:7777 { }
        check tcp { interval = 1s  timeout = 1s }
    }
    virtual 10.77.0.111:7 { pool = farm }
}"""
FILE = "autoreload=yes\nvirtual=10.77.0.111:80\n\treal=10.77.0.201:80 masq\n\tchecktype=on\n"


def sh(machine, text):
    machine.run("sh", "-ec", text)


def test_faults_of_a_load_balancer_are_reported(cluster, lab):
    real = [lab.add_client(name) for name in ("one", "two")]
    addresses = tuple(machine.address["front"] for machine in real)
    echoes = [start_echo(machine) for machine in real]
    c = cluster(timing=CALM, service=None, groups=[group_text("lb", ["alpha", "beta"], "10.77.0.111", first=DIRECTOR % addresses)])
    alpha, beta = c.machines()
    for machine in alpha, beta:
        machine.run("sh", "-ec", "mount -t tmpfs tmpfs /mnt; cat >/mnt/www.cf; sysctl -qw net.ipv4.ip_forward=1", input=FILE)
    c.start()
    c.wait_group("lb", "alpha")
    wait_healthy(c)

    echoes[0].stop()
    sh(beta, "sysctl -qw net.ipv4.ip_forward=0; mv /mnt/www.cf /mnt/saved")
    sh(alpha, "sysctl -qw net.ipv4.ip_forward=0")
    assert wait_problem(c, "real-server-down", object="real %s:7777" % addresses[0])["severity"] == "warning"
    assert "/mnt/www.cf" in wait_problem(c, "ldirectord-file-invalid", node="beta")["cause"]
    assert "ip_forward" in wait_problem(c, "director-not-forwarding", node="alpha")["cause"]
    assert "ip_forward" in wait_problem(c, "director-not-ready", node="beta")["cause"]

    for machine in alpha, beta:
        sh(machine, "sysctl -qw net.ipv4.ip_forward=1; ! test -e /mnt/saved || mv /mnt/saved /mnt/www.cf")
    c.haven("drain", addresses[0], node="alpha")
    wait_healthy(c)

    echoes[1].stop()
    problem = wait_problem(c, "virtual-service-down", object="virtual tcp 10.77.0.111:7", severity="service-down")
    assert "0 of 2 real servers" in problem["cause"] and addresses[1] in problem["cause"]
    assert not problems(c["alpha"].status(), "real-server-down")
    start_echo(real[1])
    wait_healthy(c)


def test_a_node_without_the_files_or_the_interface_is_reported(cluster):
    c = cluster(timing=CALM, service=None, groups=[
        group_text("lb", ["alpha", "beta"], "10.77.0.111", first="director front { backend = nft  ldirectord = /mnt/www.cf }"),
        "group real { nodes = {alpha, beta}  realserver 10.77.0.112 { device = extra } }\n"])
    alpha, beta = c.machines()
    install = "cat >/mnt/www.cf; ip link add extra type veth peer name extra-peer"
    for machine in alpha, beta:
        sh(machine, "mount -t tmpfs tmpfs /mnt; sysctl -qw net.ipv4.ip_forward=1")
    alpha.run("sh", "-ec", install, input=FILE)
    c.start()
    wait_problem(c, "ldirectord-file-invalid", node="beta", severity="redundancy-lost")
    wait_problem(c, "realserver-interface-missing", node="beta")
    beta.run("sh", "-ec", install, input=FILE)
    wait_cleared(c, "ldirectord-file-invalid")
    wait_healthy(c)


@pytest.mark.skipif(os.path.exists("/proc/net/ip_vs"), reason="this kernel has IPVS")
def test_a_standby_without_ipvs_is_reported(cluster):
    """The process keeps the group starting, so that no node gets as far as starting the director."""
    c = cluster(timing=CALM, service=None, groups=[group_text("lb", ["alpha", "beta"], "10.77.0.111", first="""
        process slow { command = "/bin/sleep infinity"  ready-after = 1h  start-timeout = 1h }
        director front { backend = ipvs  pool farm { real 10.77.0.201:80 { } }  virtual 10.77.0.111:80 { pool = farm } }""")])
    c.start(wait=False)
    assert "does not support IPVS" in wait_problem(c, "director-not-ready", object="director front", node="beta")["cause"]
