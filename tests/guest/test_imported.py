"""Clusters that `haven import` has translated survive a power cut: DRBD with a file system and a service from Pacemaker, and an
IPVS pair from keepalived."""
import os

import pytest

from guest.cluster import GuestCluster
from guest.drbd_storm import DrbdStorm, Pair, why_not
from guest.ipvs_farm import SERVER
from guest.migration import KEEPALIVED, VIP
from guest.power import Power
from guest.rows import Rows, database
from lab import wait_for
from lab.haven import haven_program
from lab.tools import run

COROSYNC = "nodelist {\n%s}\n"
NODE = "    node {\n        name: %s\n        nodeid: %d\n        ring0_addr: %s\n    }\n"
CRM = """primitive disk ocf:linbit:drbd params drbd_resource=files
ms disks disk meta master-max=1 clone-max=2 notify=true
primitive fs ocf:heartbeat:Filesystem params device=/dev/drbd0 directory=/guest-data fstype=ext4
primitive db ocf:heartbeat:anything params binfile=%s pidfile=/run/db.pid op monitor interval=5s
primitive ip ocf:heartbeat:IPaddr2 params ip=%s cidr_netmask=24 nic=front
group files fs db ip
colocation on-disk inf: files disks:Master
order after-disk inf: disks:promote files:start
property no-quorum-policy=ignore
rsc_defaults resource-stickiness=100
"""
FENCING = {True: 'primitive switch stonith:fence_lab params pcmk_host_map="alpha:alpha;beta:beta"\nproperty stonith-action=off\n',
           False: "property stonith-enabled=false\n"}
# The agent "anything" runs `su - root`, and the profile of the host's root user may hang.
NO_PROFILE = "for f in /root/.bash_profile /root/.profile; do [ ! -f $f ] || mount --bind /dev/null $f; done"


def prepare(guest):
    guest.run(NO_PROFILE)
    DrbdStorm.prepare(guest)


def write(lab, name, text):
    path = os.path.join(lab.directory, name)
    with open(path, "w", encoding="ascii") as f:
        f.write(text)
    return path


def adopt(c, *arguments):
    """Gives the cluster the imported configuration, with only the lab's key and the guests' timing in its cluster section."""
    first, rest = run(haven_program(), "import", *arguments).split("\n", 1)
    assert first.startswith("cluster ") and first.endswith("}"), first
    c.reconfigure("cluster lab { key = %s  heartbeat = 300ms  dead = 5s }\n%s" % (c.key_path, rest))


@pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
@pytest.mark.parametrize("fenced", [True, False], ids=["fenced", "unfenced"])
def test_drbd_with_a_file_system_and_a_service(lab, guest, fenced):
    guests = []
    for name in ("alpha", "beta"):
        disks = [os.path.join(lab.directory, name + suffix) for suffix in (".data", ".state")]
        run("truncate", "-s", "48M", *disks)
        run("mkfs.ext4", "-q", disks[1])
        guests.append(guest(name, memory=192, modules=["drbd"], disks=disks))
    server = write(lab, "server", "#!/bin/sh\nexec %s\n" % database("/guest-data"))
    os.chmod(server, 0o755)
    c = Pair(lab, guests, prepare, arbiter="none")
    nodes = "".join(NODE % (g.name, i, g.address["back"]) for i, g in enumerate(guests, 1))
    adopt(c, "pacemaker", write(lab, "setup.crm", CRM % (server, VIP) + FENCING[fenced]),
          write(lab, "corosync.conf", COROSYNC % nodes),
          write(lab, "files.res", "resource files { device /dev/drbd0; disk /dev/ubda; meta-disk internal; }\n"))
    power = Power(lab, guests, "back")
    c.reconfigure(c.text.replace("fence_lab", power.agent))  # the agent is not installed in /usr/sbin
    c.start(timeout=180)
    rows = Rows(lab.add_client(), VIP)
    rows.wait_more(c.story)
    c.wait_status(lambda s: [copy["counts"] for copy in s["groups"][0]["copies"]] == [True, True], "both disks are up to date",
                  timeout=180)
    owner = c.owner("files")
    survivor = "beta" if owner == "alpha" else "alpha"
    c.power_cut(owner)
    c.wait_group("files", survivor, names=[survivor], timeout=180)
    assert bool(power.offs[owner]) == fenced and not power.offs[survivor], c.story()
    rows.wait_more(c.story)
    rows.stop()
    rows.check()


def test_an_ipvs_pair(lab, guest):
    guests = [guest(name, modules=["ip_vs"]) for name in ("alpha", "beta")]
    servers, client = {name: lab.add_node(name) for name in ("one", "two")}, lab.add_client()
    for name, m in servers.items():
        m.run("sh", "-ec", "sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2; ip addr add %s/32 dev lo" % VIP)
        m.serve("page", "python3", "-c", SERVER, name, 80)
    files = []
    for own, peer, role, priority in ((*guests, "MASTER", 100), (*reversed(guests), "BACKUP", 90)):
        text = KEEPALIVED.replace("%(one)s", peer.address["front"], 1).replace("    persistence_timeout 50\n", "")
        text = text.replace("MASTER", role).replace("priority 100", "priority %d" % priority)
        text %= {"own": own.address["front"], "vip": VIP, **{name: m.address["front"] for name, m in servers.items()}}
        files.append("%s=%s" % (own.name, write(lab, own.name + ".keepalived", text)))
    c = GuestCluster(lab, guests, arbiter="none")
    adopt(c, "keepalived", *files)
    c.start(timeout=180)
    group = c["alpha"].status()["groups"][0]["name"]

    def both_servers_answer():
        return {client.run("curl", "-s", "-m", "5", "http://%s/" % VIP, check=False).stdout for _ in range(4)} == set(servers)

    c.wait_group(group, "alpha", timeout=90)
    wait_for(both_servers_answer, 60, c.story)
    c.power_cut("alpha")
    c.wait_group(group, "beta", names=["beta"], timeout=90)
    wait_for(both_servers_answer, 60, c.story)
