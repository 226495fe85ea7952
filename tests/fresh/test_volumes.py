"""docs/data.md on unmodified machines with systemd. The tests share their machines, and a client writes rows to Redis throughout."""
import re

import pytest

from lab import Lab
from unmodified import Debian
from virtual import UserModeMachine
from volume_site import VolumeSite, example

REDIS = "/var/lib/redis"
NET_ADDRESS = "192.168.0.116"
INSTALL_NET = "apt-get install -y bind9 isc-dhcp-server; systemctl disable named isc-dhcp-server"
CONFIGURE_NET = """echo 'zone "lan" { type primary; file "/var/lib/bind/lan"; allow-update { 127.0.0.1; }; };' >/etc/bind/named.conf.local
printf '$TTL 60\\n@ SOA ns root 1 60 60 60 60\\n@ NS ns\\nns A {0}\\n' >/var/lib/bind/lan
echo INTERFACESv4=eth0 >/etc/default/isc-dhcp-server
echo 'authoritative; server-identifier {0}; ping-check false; ddns-update-style standard; ddns-domainname "lan";
    zone lan. { primary 127.0.0.1; }
    subnet 192.168.0.0 netmask 255.255.255.0 { range 192.168.0.50 192.168.0.59; default-lease-time 86400; }' >/etc/dhcp/dhcpd.conf
systemctl restart named isc-dhcp-server""".replace("{0}", NET_ADDRESS)
# The client does not use its lease.
LEASE = """echo 'send host-name "{0}"; send dhcp-client-identifier "{0}"; timeout 300;' >{0}.conf
dhclient -1 -cf /root/{0}.conf -lf /root/{0}.leases -pf /root/{0}.pid -sf /bin/true eth0; kill $(cat {0}.pid); cat {0}.leases"""


@pytest.fixture(scope="module")
def machines(request):
    with Lab(networks=("eth0",), prefixes=("192.168.0",), keep=request.config.getoption("--keep"), memory=True) as lab:
        made = VolumeSite(Debian(lab), UserModeMachine)
        made.start()
        made.add_redis()
        yield made


@pytest.fixture
def site(machines):
    machines.active, machines.standby = machines.wait_redundant("cache")
    yield machines
    machines.check_rows()


def test_the_guide_ends_in_a_healthy_cluster(site):
    site.wait_healthy()
    site.web1.sh("haven move cache " + site.standby.name)
    assert site.standby.sh("redis-cli get origin").stdout == "web1\n"
    site.on_both("rm -r /var/lib/.redis.haven")


@pytest.mark.parametrize("role", ["standby", "active"])
def test_a_reboot_releases_the_volume(site, role):
    node = getattr(site, role)
    node.reboot()
    journal = node.sh("journalctl -q -b -1 -n 400 _PID=1").stdout
    assert "Stopped havend.service" in journal
    assert not re.findall(".*(?:Failed unmounting.*(?:redis|haven)|timed out|Killing process).*", journal)
    assert site.wait_redundant("cache")[0] is (site.active if role == "standby" else site.standby)
    node.sh("! journalctl -q -k | grep -E 'recovering journal|recovery complete|Marked additional'")


def test_both_nodes_are_shut_down_and_boot_in_the_other_order(site):
    for node in site.standby, site.active:
        node.shut_down()
    for node in site.standby, site.active:
        node.switch_on()
    site.wait_healthy()


def test_packages_are_upgraded_on_the_standby(site):
    site.debian.publish_updates("redis-server", "drbd-utils")
    server = site.active.sh("pidof redis-server").stdout
    site.standby.sh("apt-get update; NEEDRESTART_MODE=a apt-get upgrade -y; ! pidof redis-server", timeout=1800)
    site.wait_healthy()
    assert site.active.sh("pidof redis-server").stdout == server
    site.active.sh("haven move cache " + site.standby.name)
    site.active.sh("apt-get update; NEEDRESTART_MODE=a apt-get upgrade -y", timeout=1800)
    site.wait_healthy()


def test_a_service_that_is_started_on_the_standby_is_reported_and_replaced(site):
    site.standby.sh("systemctl start redis-server; redis-cli set origin standby")
    site.wait(lambda: ("volume-written-on-standby", site.standby.name) in site.problems(), "health reports the files")
    site.active.cut_power()
    site.check_rows()
    assert site.standby.sh("redis-cli get origin").stdout == "web1\n"
    site.active.switch_on()
    site.wait_redundant("cache")
    site.standby.sh("haven move cache " + site.active.name)
    site.standby.sh("rm -r %s/*" % REDIS)
    site.wait_healthy()


def test_leases_and_names_survive_a_power_cut(site):
    def resolve(name):
        return site.witness.sh("dig +short +tries=1 @%s %s.lan" % (NET_ADDRESS, name), check=False).stdout.strip()

    def lease(name):
        text = site.witness.sh(LEASE.format(name), timeout=600).stdout
        assert "dhcp-server-identifier " + NET_ADDRESS in text
        leases[name] = re.findall(r"fixed-address (\S+);", text)[-1]

    leases = {}
    site.witness.sh("apt-get install -y bind9-dnsutils isc-dhcp-client")
    site.on_both(INSTALL_NET)
    site.web1.sh(CONFIGURE_NET)
    lease("before")
    site.apply(example("group cache"), example("group net"))
    site.web1.sh("haven copy --yes")
    active, standby = site.wait_redundant("net")
    site.wait_healthy()
    lease("last")
    site.wait(lambda: resolve("last") == leases["last"], "the name is registered")
    active.cut_power()
    site.wait(lambda: resolve("before") == leases["before"], "the standby answers")
    assert resolve("last") == leases["last"]
    standby.sh("haven wait group net started; grep -c 'client-hostname \"last\"' /var/lib/dhcp/dhcpd.leases")
    lease("after")
    assert len(set(leases.values())) == 3
    active.switch_on()
    site.wait_healthy()
