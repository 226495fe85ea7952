"""Imported Pacemaker resources depend on each other in one direction, as they did in Pacemaker."""
import re
import subprocess
from pathlib import Path

from lab import wait_for
from lab.haven import CALM, haven_program
from lab.health import wait_problem

# Runs while /run/NAME.up exists, and does not start while /run/NAME.broken exists.
AGENT = '''#!/bin/sh
base=/run/$OCF_RESOURCE_INSTANCE
case $1 in
meta-data) echo '<resource-agent name="flag"><parameters/><actions/></resource-agent>' ;;
start) [ ! -e $base.broken ] && : >$base.up ;;
stop) rm -f $base.up ;;
monitor) [ -e $base.up ] || exit 7 ;;
*) exit 3 ;;
esac
'''
CRM = """node alpha
node beta
primitive ip IPaddr2 params ip=%s cidr_netmask=24
primitive server ocf:lab:flag op monitor interval=1s
primitive exporter ocf:lab:flag op monitor interval=1s
group web ip server exporter meta migration-threshold=1
location prefer web 100: alpha
property stonith-enabled=false no-quorum-policy=ignore
"""


def import_cluster(lab, cluster, crm):
    directory = Path(lab.directory)
    agent = directory / "ocf/resource.d/lab/flag"
    agent.parent.mkdir(parents=True)
    agent.write_text(AGENT)
    agent.chmod(0o755)
    (directory / "old.crm").write_text(crm % lab.floating())
    (directory / "corosync.conf").write_text("nodelist {\nnode {\nname: alpha\nring0_addr: 10.77.0.1\n}\n"
                                             "node {\nname: beta\nring0_addr: 10.77.0.2\n}\n}\n")
    text = subprocess.run([haven_program(), "import", "pacemaker", "old.crm", "corosync.conf"], cwd=directory, capture_output=True,
                          text=True, check=True).stdout
    c = cluster(timing=CALM, service=None, groups=[text[text.index("\ngroup "):]])
    for node in c.nodes.values():
        node.wrap = ["env", "OCF_ROOT=%s/ocf" % directory]
    return c


def test_a_colocated_address_stops_with_its_service(lab, cluster):
    crm = re.sub(r"primitive exporter.*\ngroup.*\nlocation.*", "colocation c inf: ip server\norder o inf: ip server", CRM)
    c = import_cluster(lab, cluster, crm)
    c.start()
    c.haven("stop", "server", "--wait")
    wait_for(lambda: not any(machine.holds(c.address) for machine in c.machines()), 30, c.story)
    assert "it depends on server" in c.haven("explain", "ip").stdout
    c.haven("start", "server", "--wait")
    assert c.machine(c.owner("server")).holds(c.address)


def test_a_broken_last_member_moves_the_group_once_and_then_leaves_it_running(lab, cluster):
    c = import_cluster(lab, cluster, CRM)

    def runs(name, resource):
        return c.machine(name).run("test", "-e", "/run/%s.up" % resource, check=False).returncode == 0

    def break_exporter(name):
        wait_for(lambda: runs(name, "exporter"), 60, c.story)
        c.machine(name).run("sh", "-ec", ": >/run/exporter.broken; rm /run/exporter.up")

    c.start()
    break_exporter("alpha")
    break_exporter("beta")
    wait_problem(c, "group-failed", group="exporter")
    assert runs("beta", "server") and c.machine("beta").holds(c.address)
    c.machine("beta").run("rm", "/run/exporter.broken")
    wait_for(lambda: runs("beta", "exporter"), 60, c.story)
