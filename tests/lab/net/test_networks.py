"""Networks that are not one flat LAN: different interface names, addresses outside the subnet, 1:1 NAT, and InfiniBand.
Also services that bind to a virtual IP."""
import os
import re
import shutil
import signal

import pytest

from database_copies import Copies
from lab import wait_for
from lab.haven import NO_DEATH, haven_program
from lab.health import wait_problem
from lab.tools import run

pytestmark = pytest.mark.memory
FAR = "203.0.113.5"


def group(*lines):
    return "group web {\n    nodes = {alpha, beta}\n    failback = manual\n    %s\n}\n" % "\n    ".join(lines)


def sh(machine, script):
    return machine.run("sh", "-ec", script).stdout


def rename_front(machine, name):
    sh(machine, "ip link set front down; ip link set front name %s; ip link set %s up" % (name, name))


def interface_of(machine, address):
    return "".join(sh(machine, "ip -o address show to " + address).split()[1:2])


def check(c, name):
    return c.machine(name).run(haven_program(), "check", c.config_path(name)).stderr


def test_each_node_uses_its_own_name_for_an_interface(cluster):
    c = cluster(arbiter="none", timing=NO_DEATH, links={"beta": 'interfaces = {"front=ens18"}'},
                groups=[group("address %s/29 { device = front }" % FAR, "check interface { device = front }")])
    beta = c.machine("beta")
    rename_front(beta, "ens18")
    c.start()
    assert "does not exist" not in check(c, "beta")
    c.move_when_fit("web", "beta")
    assert interface_of(beta, FAR) == "ens18"
    assert "no difference" in c["beta"].haven("reload").stdout
    c["beta"].haven("restart")
    c.wait_group("web", "beta")

    c.reconfigure(c.text.replace("front=ens18", "front=back"))
    for node in c.nodes.values():
        node.haven("reload")
    wait_for(lambda: interface_of(beta, FAR) == "back", 30, "the address moves to the other interface")


def test_a_host_address_outside_the_subnets_follows_the_default_route(cluster):
    c = cluster(arbiter="none", groups=[group("address %s/32 { }" % FAR)])
    beta = c.machine("beta")
    rename_front(beta, "ens18")  # which also removes the default route
    c.start()
    c.wait_group("web", "alpha")
    assert interface_of(c.machine("alpha"), FAR) == "front"
    wait_for(lambda: "or for a default route" in c["beta"].haven("status", check=False).stdout, 30, "beta names what it lacks")
    sh(beta, "ip route add default via 10.77.0.254")
    c.power_cut("alpha")
    c.wait_group("web", "beta")
    assert interface_of(beta, FAR) == "ens18"


def test_check_warns_about_a_subnet_that_no_interface_is_in(cluster):
    c = cluster(arbiter="none", groups=[group("address %s/29 { }" % FAR)])
    run(haven_program(), "keygen", c.key_path)
    assert "no interface is in the subnet of this address" in check(c, "alpha")


def behind_nat(lab, c):
    """Gives each node one link with a public address. The nodes reach each other only through the router's translation,
    and no node reaches its own public address. Returns the configuration."""
    rules, text = "", c.text
    for machine in c.machines():
        private, public = machine.address["front"], "198.51.100.%d" % machine.number
        rules += "add rule ip nat pre ip saddr != %s ip daddr %s dnat to %s\n" % (private, public, private)
        rules += "add rule ip nat post ip saddr %s ct status dnat snat to %s\n" % (private, public)
        text = re.sub(r"(node %s \{ )address = \{.*?\}" % machine.name, r"\1address = %s  local-address = %s" % (public, private), text)
    lab.nft("add table ip nat\nadd chain ip nat pre { type nat hook prerouting priority -100; }\n"
            "add chain ip nat post { type nat hook postrouting priority 100; }\n" + rules)
    run("ip", "netns", "exec", lab.room, "sysctl", "-ew", "net.ipv4.ip_forward=1", "net.ipv4.conf.all.send_redirects=0",
        "net.ipv4.conf.front.send_redirects=0", "net.bridge.bridge-nf-call-iptables=0")
    lab.cut_pair(*c.machines())
    return text


def test_nodes_behind_nat_share_one_file(lab, cluster):
    for name in ("alpha", "beta"):
        lab.add_node(name).add_disk("/mnt", mib=400)
        sh(lab.machines[name], "mkdir /mnt/www")
    c = cluster(service=None, groups=[group("mirror /mnt/www { }", "address 10.77.0.111/24 { }")])
    c.reconfigure(behind_nat(lab, c))
    alpha, beta = c.machines()
    sh(alpha, "echo page >/mnt/www/index.html")
    c.start()
    wait_for(lambda: os.path.exists(beta.path("/mnt/www/index.html")), 60, "the mirror reaches beta")
    assert "not configured on any interface" not in check(c, "alpha")

    changed = os.path.join(lab.directory, "changed.conf")
    with open(changed, "w", encoding="ascii") as f:
        f.write(c.text.replace("cluster lab {", "cluster lab {\n    start-wait = 11s"))
    alpha.run(haven_program(), "-s", c["alpha"].socket, "apply", changed)
    assert "start-wait = 11s" in sh(beta, "cat " + c.config_path("beta"))
    c.move_when_fit("web", "beta")
    c.power_cut("beta")
    c.wait_group("web", "alpha")


@pytest.mark.parametrize("engine", ["postgresql", "mariadb"])
def test_a_database_replicates_through_nat(lab, cluster, engine):
    d = Copies(lab, cluster, 2, engine)
    d.start(data=("alpha",) if engine == "postgresql" else (), text=lambda _: behind_nat(lab, d.c))
    d.wait_current()
    if engine == "mariadb":
        d.mariadb(d.c.owner("db"), "grant all on *.* to root@'%' identified by '' with grant option")
    with d.written() as writer:
        for node in ("beta", "alpha"):
            d.c.haven("move", "db", node)
            writer.wait_commit()
            d.wait_current()


NGINX = "daemon on; pid /run/nginx.pid; error_log stderr; events { }\n" \
    "http { access_log off; %s server { listen 10.77.0.111:80; listen [fd77::111]:80; return 200 $hostname; } }\n" % "".join(
        "%s_temp_path /run/%s; " % (kind, kind) for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
INIT_SCRIPT = """#!/bin/sh
case $1 in
start) exec nginx -e stderr -c $0.conf;;
stop) [ ! -e /run/nginx.pid ] || { kill $(cat /run/nginx.pid); while [ -e /run/nginx.pid ]; do sleep 0.05; done; };;
status) [ -e /run/nginx.pid ] || exit 3;;
esac
"""
NONLOCAL = "cat /proc/sys/net/ipv4/ip_nonlocal_bind /proc/sys/net/ipv6/ip_nonlocal_bind"


def nginx_before_its_addresses(lab):
    if not shutil.which("nginx"):
        pytest.skip("nginx is not installed")
    script = os.path.join(lab.directory, "nginx")
    for path, text in ((script, INIT_SCRIPT), (script + ".conf", NGINX)):
        with open(path, "w", encoding="ascii") as f:
            f.write(text)
    os.chmod(script, 0o755)
    return [group('script nginx { command = "%s"  warm = yes }' % script, "address 10.77.0.111/24 { }", "address fd77::111/64 { }")]


def test_a_service_binds_to_addresses_that_are_added_after_it(lab, cluster):
    c = cluster(arbiter="none", service=None, groups=nginx_before_its_addresses(lab))
    client = lab.add_client()
    sh(c.machine("beta"), "echo 1 >/proc/sys/net/ipv6/ip_nonlocal_bind")  # the administrator's setting must stay
    c.start()
    for name, sysctls in (("beta", ["0", "1"]), ("alpha", ["0", "0"])):
        c.move_when_fit("web", name)
        for host in ("10.77.0.111", "[fd77::111]"):
            assert client.run("curl", "-sS", "--noproxy", "*", "-m", "20", "http://%s/" % host).stdout == name
        assert sh(c.machine(name), NONLOCAL).split() == sysctls


def test_nonlocal_bind_can_be_turned_off(lab, cluster):
    c = cluster(arbiter="none", service=None, groups=nginx_before_its_addresses(lab), timing={**NO_DEATH, "nonlocal-bind": "no"})
    c.start(wait=False)
    wait_for(lambda: any("Cannot assign requested address" in node.log() for node in c.running()), 30, "nginx cannot bind")


def test_nonlocal_bind_is_restored_after_a_crash(lab, cluster):
    c = cluster(arbiter="none", service=None, timing=NO_DEATH,
                groups=[group('process slow { command = "/bin/sleep 1000"  ready-after = 50s }', "address 10.77.0.111/24 { }")])
    c.start(wait=False)
    alpha = c["alpha"]
    wait_for(lambda: sh(alpha.machine, NONLOCAL).split() == ["1", "0"], 30, "the sysctl is enabled")
    alpha.machine.kill(list(alpha.processes()), signal.SIGSTOP)
    alpha.kill_all()
    c.configure("alpha", c.text.replace("address 10.77.0.111/24 { }", ""))
    alpha.start()
    wait_for(lambda: sh(alpha.machine, NONLOCAL).split() == ["0", "0"], 30, "the sysctl is restored")


# Holds a tun device with the link type of InfiniBand (TUNSETIFF, TUNSETLINK).
INFINIBAND = """
import fcntl, os, signal, struct
fd = os.open("/dev/net/tun", os.O_RDWR)
fcntl.ioctl(fd, 0x400454ca, struct.pack("16sH22x", b"ib0", 1))
fcntl.ioctl(fd, 0x400454cd, 32)
os.system("ip link set ib0 up")
signal.pause()
"""


def test_an_address_on_infiniband_is_reported(cluster):
    c = cluster(arbiter="none", service=None, groups=[group("address 10.88.0.111/24 { device = ib0 }")])
    for machine in c.machines():
        machine.serve("ib0", "/usr/bin/python3", "-c", INFINIBAND)
    c.start()
    assert "ib0 is an InfiniBand interface" in wait_problem(c, "address-unannounced", node="beta")["cause"]
