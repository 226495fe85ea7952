"""docs/from-heartbeat.md, from-keepalived.md and from-pacemaker.md, typed word by word: a pair of servers becomes haven's and goes back,
under a client that asks all the time. In the pages

    ```import   the conversion of the configuration, which the commands of docs/migrating.md follow
    ```sh       # on web1|web2|both, and commands: each must end well; both: the standby first
    ```back     the way back

heartbeat and Pacemaker take minutes: MOVING=1 plays them too."""
import os
import re
import shutil

import pytest

from lab import now, start_echo, wait_for
from lab.guides import commands
from lab.tools import ROOT, run
from lab.units import unit_of_debian

WEB = ["web1", "web2"]
HOSTS = {"web1": ["web1"], "web2": ["web2"], "both": ["web2", "web1"]}
HOME = "usr/local"  # where the person is
SSH = re.compile(r"(?:(.*?)(?:;| &&) )?ssh (\S+) (\"[^\"]*\"|[^&;]*[^&; ])(?:(?:;| &&) (.*))?")
SSH_TIME = "on the way back both have the address for as long as ssh takes; nobody is told of it twice"
KEEPALIVED = """global_defs {
    enable_script_security
}
vrrp_instance VI_1 {
    state %(state)s
    interface front
    virtual_router_id 51
    priority %(priority)d
    advert_int 1
    version 3
    unicast_src_ip %(own)s
    unicast_peer {
        %(peer)s
    }
    virtual_ipaddress {
        %(address)s/24 dev front
    }
}
"""
HEARTBEAT = "/usr/libexec/heartbeat/heartbeat"
HA_CF = """logfile /var/log/ha-log
keepalive 500ms
deadtime 5
initdead 10
ucast front %s
ucast front %s
auto_failback on
node web1
node web2
ping %s
"""
HEARTBEAT_ROOM = """ln -sfn /run /var/run; mkdir -p /run/lock /run/heartbeat/{ccm,crm,dopd,rsctmp} /run/resource-agents
ln -sfn /run/lock /var/lock; mkdir -p /var/lib/heartbeat/cores/{root,hacluster,nobody}
chown -R hacluster:haclient /run/heartbeat; chmod 1777 /run/heartbeat/rsctmp; chmod 600 /etc/ha.d/authkeys
"""
COROSYNC = """totem {
    version: 2
    cluster_name: old
    transport: udpu
}
nodelist {
    node {
        name: web1
        nodeid: 1
        ring0_addr: %s
    }
    node {
        name: web2
        nodeid: 2
        ring0_addr: %s
    }
}
quorum {
    provider: corosync_votequorum
    two_node: 1
    wait_for_all: 0
}
"""
CRM = """primitive ip ocf:heartbeat:IPaddr2 params ip=%s cidr_netmask=24 nic=front op monitor interval=5s
location home ip 100: web1
property stonith-enabled=false no-quorum-policy=ignore
"""
ROOM = """ln -sfn /run /var/run; mkdir -p /run/lock; ln -sfn /run/lock /var/lock
install -d /var/log/{crmsh,corosync,pacemaker} /var/lib/{corosync,pacemaker}
install -d -o hacluster -g haclient /var/lib/pacemaker/{cib,pengine,blackbox,cores}
"""


class Page:
    """Types the lines of a page. What it calls 10.0.0.111 and eth0 is the lab's; ssh and scp are played."""

    def __init__(self, c, name):
        self.c, self.name = c, name
        self.typed = []  # (when, what)
        self.here = {"10.0.0.111": c.address, "eth0": "front"}
        with open(os.path.join(ROOT, "docs", name), encoding="utf-8") as f:
            self.blocks = re.findall(r"^```(\w+)\n(.*?)^```$", f.read(), re.MULTILINE | re.DOTALL)

    def play(self, kind):
        lines = [line for k, body in self.blocks if k == kind for line in body.splitlines()]
        assert lines, "%s has nothing to type for '%s'" % (self.name, kind)
        for where, command in commands(lines):
            for word, real in self.here.items():
                command = command.replace(word, real)
            for host in HOSTS[where]:
                self.typed.append((now(), "%s# %s" % (host, command)))
                self.type(host, command)

    def prepare(self):
        self.play("import")
        Page(self.c, "migrating.md").play("sh")

    def story(self, client, end):
        """Each line, how long it took, and for how long the client had no answer meanwhile."""
        edges = [when for when, _ in self.typed[1:]] + [end]
        return "\n".join("%5.1f s  %5.3f s  %s" % (until - when, client.lost_time(when, until), what)
                         for (when, what), until in zip(self.typed, edges))

    def type(self, host, command):
        there = SSH.fullmatch(command)
        if there:
            before, other, words, after = there.groups()
            for name, part in ((host, before), (other, words.strip('"')), (host, after)):
                if part:
                    self.type(name, part)
            return
        *first, last = command.split(" && ")
        if last.startswith("scp "):
            if first:
                self.type(host, " && ".join(first))
            _, _, source, target = last.split(" ")
            run("cp", "-rp", self.path(host, source), self.path(host, target))
            return
        done = self.c.server[host].sh("cd /%s\n%s" % (HOME, command), check=False)
        assert done.returncode == 0, "%s: %s# %s: exit %d: %s" % (self.name, host, command, done.returncode, done.stdout + done.stderr)

    def path(self, host, word):
        """The file as this machine sees it, for /etc and where the person is."""
        other, _, path = word.rpartition(":")
        return os.path.join(self.c.server[other or host].root, path.lstrip("/") if path.startswith("/") else os.path.join(HOME, path))


def begin(c, files):
    """Both servers with these files of theirs; what answers runs beside all that moves the address."""
    hosts = "127.0.0.1 localhost\n" + "".join("%s %s\n" % (c.machine(name).address["front"], name) for name in WEB)
    for name, server in c.server.items():
        server.wait_up()
        os.unlink(c.config_path(name))
        for path, text in {"etc/hosts": hosts, **files(name)}.items():
            os.makedirs(os.path.dirname(os.path.join(server.root, path)), exist_ok=True)
            server.write(path, text)
        start_echo(c.machine(name))


def changes_over_and_back(c, page, group, client):
    page.prepare()
    begun = now()
    page.play("sh")
    c.wait_group(group, "web1")
    client.wait_answer("web1")
    c.guard.check()
    c.guard.allow(60, SSH_TIME)
    back = now()
    page.play("back")
    client.wait_answer("web1")
    end = c.wait_quiet(client, 1)
    print("%s\nwithout an answer for %.3f s, and on the way back for %.3f s" % (
        page.story(client, end), client.longest(begun, back), client.longest(back, end)))
    assert client.outage(begun, end) < 3, "nobody had to be missed first: that takes 3.6 s"


@pytest.mark.skipif(not os.environ.get("MOVING") or not os.path.exists(HEARTBEAT), reason="takes minutes: MOVING=1")
def test_from_heartbeat_and_back(servers, prober):
    c = servers(WEB, units={"heartbeat": unit_of_debian("heartbeat")})
    addresses = [c.machine(name).address["front"] for name in WEB]
    begin(c, lambda name: {"etc/ha.d/ha.cf": HA_CF % (*addresses, c.lab.gateway()), "etc/ha.d/authkeys": "auth 1\n1 sha1 secret\n",
                           "etc/ha.d/haresources": "web1 IPaddr2::%s/24/front nginx\n" % c.address})
    for server in c.server.values():
        server.sh(HEARTBEAT_ROOM + "systemctl daemon-reload; systemctl enable --now heartbeat")

    def serves():
        return c.server["web1"].sh("systemctl is-active nginx", check=False).returncode == 0

    client = prober(c.address)
    client.wait_answer("web1")
    wait_for(serves, 60, "heartbeat has started nginx")
    page = Page(c, "from-heartbeat.md")
    page.prepare()
    page.play("sh")
    c.wait_group("nginx", "web1")
    client.wait_answer("web1")
    page.play("back")
    client.wait_answer("web1")
    wait_for(serves, 60, "heartbeat has started nginx again")
    print(page.story(client, c.wait_quiet(client, 1)))


@pytest.mark.skipif(not shutil.which("keepalived"), reason="keepalived is not installed")
def test_from_keepalived_and_back(servers, prober):
    c = servers(WEB, units={"keepalived": unit_of_debian("keepalived")})
    address = {name: c.machine(name).address["front"] for name in WEB}

    def files(name):
        peer = WEB[name == "web1"]
        return {"etc/keepalived/keepalived.conf": KEEPALIVED % {
            "state": "MASTER" if name == "web1" else "BACKUP", "priority": 101 if name == "web1" else 100, "own": address[name],
            "peer": address[peer], "address": c.address}}
    begin(c, files)
    client = prober(c.address)
    for name in WEB:
        c.server[name].sh("systemctl daemon-reload; systemctl enable --now keepalived")
        client.wait_answer("web1")  # before the other one starts: two that begin at once are both master for a moment
    changes_over_and_back(c, Page(c, "from-keepalived.md"), "VI_1", client)


@pytest.mark.skipif(not os.environ.get("MOVING") or not shutil.which("pacemakerd"), reason="takes minutes: MOVING=1")
def test_from_pacemaker_and_back(servers, prober):
    c = servers(WEB, units={name: unit_of_debian(name) for name in ("corosync", "pacemaker")})
    addresses = tuple(c.machine(name).address["front"] for name in WEB)
    begin(c, lambda name: {"etc/corosync/corosync.conf": COROSYNC % addresses, "etc/old.crm": CRM % c.address})
    for server in c.server.values():
        server.sh(ROOM + "systemctl daemon-reload; systemctl enable --now corosync pacemaker")
    wait_for(lambda: "Online: [ web1 web2 ]" in c.server["web1"].sh("crm_mon -1 || true").stdout, 90, "pacemaker is up")
    c.server["web1"].sh("crm configure load update /etc/old.crm")
    client = prober(c.address)
    client.wait_answer("web1")
    changes_over_and_back(c, Page(c, "from-pacemaker.md"), "ip", client)
