"""Pacemaker and corosync as Debian ships them, at their default times. Their paths are fixed, so each machine gets its
own over them."""
import os
import shutil

from .subject import Subject

COROSYNC = """totem {{
    version: 2
    cluster_name: lab
    transport: knet
    crypto_cipher: none
    crypto_hash: none
}}
nodelist {{
    node {{
        name: alpha
        nodeid: 1
        ring0_addr: {alpha[front]}
        ring1_addr: {alpha[back]}
    }}
    node {{
        name: beta
        nodeid: 2
        ring0_addr: {beta[front]}
        ring1_addr: {beta[back]}
    }}
}}
quorum {{
    provider: corosync_votequorum
    two_node: 1
    wait_for_all: 0
}}
logging {{
    to_stderr: no
    to_syslog: no
    to_logfile: yes
    logfile: /var/log/corosync/corosync.log
}}
"""
# only what says nothing else than "this address, rather on alpha, and there is no fence device"
CIB = """<cib epoch="1" num_updates="0" admin_epoch="1" validate-with="pacemaker-3.0"><configuration>
<crm_config><cluster_property_set id="p">
<nvpair id="p1" name="stonith-enabled" value="false"/><nvpair id="p2" name="no-quorum-policy" value="ignore"/>
</cluster_property_set></crm_config><nodes/>
{resources}</configuration><status/></cib>
"""
RESOURCES = """<resources><primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="i">
<nvpair id="i1" name="ip" value="{ip}"/><nvpair id="i2" name="cidr_netmask" value="24"/>
<nvpair id="i3" name="nic" value="front"/>
</instance_attributes></primitive></resources>
<constraints><rsc_location id="home" rsc="ip" node="alpha" score="100"/></constraints>
"""
OVER = ("/etc/corosync", "/var/lib/corosync", "/var/lib/pacemaker", "/var/log/corosync", "/var/log/pacemaker",
        "/dev/shm")
STATE = ("cib", "pengine", "blackbox", "cores")


class Pacemaker(Subject):
    name = "pacemaker"
    title = "Pacemaker, default"
    packages = ("pacemaker", "pacemaker-cli-utils", "corosync", "resource-agents")
    settle_max = 120
    resources = RESOURCES
    not_applicable = {"service-killed": "the service is not its business",
                      "all-frozen": "its processes stand still each by itself: as core frozen"}

    def node_mounts(self, name):
        where = os.path.join(self.lab.directory, name, "over")
        for path in OVER:
            os.makedirs(where + path)
        for path in [""] + ["/" + s for s in STATE]:
            os.makedirs(where + "/var/lib/pacemaker" + path, exist_ok=True)
            shutil.chown(where + "/var/lib/pacemaker" + path, "hacluster", "haclient")
        shutil.chown(where + "/var/log/pacemaker", "hacluster", "haclient")
        os.chmod(where + "/dev/shm", 0o1777)
        return ["bind:%s%s:%s" % (where, path, path) for path in OVER if os.path.isdir(path)]

    def own(self, machine, path):
        return os.path.join(machine.directory, "over" + path)

    def start_node(self, machine):
        """Debian's units start both again where corosync has ended, and Pacemaker does not go on without it."""
        if not machine.pids("corosync"):
            machine.kill(self.own_pids(machine))
        super().start_node(machine)

    def start_daemon(self, machine):
        with open(self.own(machine, "/etc/corosync/corosync.conf"), "w", encoding="ascii") as f:
            f.write(COROSYNC.format(alpha=self.alpha.address, beta=self.beta.address))
        cib = self.own(machine, "/var/lib/pacemaker/cib/cib.xml")
        if not os.path.exists(cib):
            with open(cib, "w", encoding="ascii") as f:
                f.write(CIB.format(resources=self.resources.format(ip=self.address)))
            shutil.chown(cib, "hacluster", "haclient")
            os.chmod(cib, 0o600)
        if not machine.pids("corosync"):
            machine.run("sh", "-c", "mkdir -p /run/lock /run/crm /run/resource-agents && "
                        "chown hacluster:haclient /run/crm")
            machine.start("corosync", "/usr/sbin/corosync", "-f")
            machine.run("sh", "-c", "until corosync-cfgtool -s >/dev/null 2>&1; do sleep 0.1; done")
        return machine.start("pacemakerd", "/usr/sbin/pacemakerd")

    def is_ours(self, program):
        return program.startswith(("corosync", "pacemaker"))

    def core(self, machine):
        """What hears the other node."""
        return machine.pids("corosync")[0]

    def move_away(self):
        self.alpha.run("crm_resource", "--move", "--resource", "ip", "--node", "beta")

    def move_back(self):
        self.alpha.run("crm_resource", "--clear", "--resource", "ip")
