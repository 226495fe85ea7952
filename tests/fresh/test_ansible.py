"""The Ansible role, run by this machine's ansible-core over SSH against two servers with systemd."""
import json
import os
import re
import shutil
import sys

import pytest
from lab import wait_for
from lab.tools import ROOT, run
from packages import package_files
from root import typed
from server import Server, own_disk
from website import ADDRESS, LATE, TOLD, Client, web

pytestmark = pytest.mark.skipif(not shutil.which("ansible-playbook"), reason="ansible-core is not installed")

PLAYBOOKS = ROOT + "/packaging/ansible"
# The long failure timeout keeps a busy machine from causing a failover.
TEMPLATE = """cluster shop { heartbeat = 200ms  dead = 2s }
node alpha { address = {10.77.0.1, 10.77.1.1} }
node beta { address = {10.77.0.2, 10.77.1.2} }
arbiter none { }
group web {
    nodes = {alpha, beta}
    service nginx { warm = yes }
    address %s/24 { device = front }
}
{%% if second is defined %%}
group second { nodes = {beta, alpha}  address {{ second }}/24 { device = front } }
{%% endif %%}
{%% if proxy is defined %%}
group proxy {
    nodes = {alpha, beta}
    keep-connections = 5m
    address {{ proxy }}/24 { device = front }
    check http { url = http://127.0.0.1:8080/haproxy-alive  everywhere = yes }
}
{%% endif %%}
""" % ADDRESS
SECOND, PROXY = "10.77.0.112", "10.77.0.113"
HAPROXY = """defaults
    timeout client 10s
    timeout connect 10s
    timeout server 10s
frontend web
    mode http
    bind :8080
    monitor-uri /haproxy-alive
    http-request return status 200 content-type text/plain string %s
"""
# Keeps four connections open at all times, each for five seconds, and exits at the first failure.
REQUESTS = """import http.client, time
connections = []
for turn in range(20000):
    if turn %% 25 == 0:
        connections = connections[-3:] + [http.client.HTTPConnection("%s", 8080, timeout=10)]
    for connection in connections:
        connection.request("GET", "/")
        print(connection.getresponse().read().decode(), flush=True)
    time.sleep(0.05)
""" % PROXY
# The installation must not start sshd, because it runs in this machine's network. The servers have no route to the mirror.
INSTALL_SSH = """printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d; chmod 755 /usr/sbin/policy-rc.d
apt-get update; apt-get install -y --no-install-recommends openssh-server python3 python3-apt haproxy
rm -r /usr/sbin/policy-rc.d /var/lib/apt/lists/*"""
# The servers share this machine's kernel, but Ansible recognizes a reboot by a new boot ID.
BOOT_ID_UNIT = """[Unit]
Before=ssh.service havend.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -ec 'cat /proc/sys/kernel/random/uuid >/run/boot_id; mount --bind /run/boot_id /proc/sys/kernel/random/boot_id'
[Install]
WantedBy=multi-user.target
"""


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


def read(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


class Site:
    """Two servers without haven, and a machine that runs Ansible."""

    def __init__(self, lab, folder, server_root):
        self.lab, self.home, self.runs = lab, lab.directory + "/ansible", 0
        self.debs = package_files(folder)
        root = own_disk(lab, "ssh", server_root)
        typed(root, "DEBIAN_FRONTEND=noninteractive", "sh", "-ec", INSTALL_SSH)
        write(self.home + "/haven.conf.j2", TEMPLATE)
        write(self.home + "/inventory", "[haven]\nalpha ansible_host=10.77.0.1\nbeta ansible_host=10.77.0.2\n"
                                        "[haven:vars]\nansible_user=root\nansible_python_interpreter=/usr/bin/python3\n")
        write(self.home + "/known_hosts", "10.77.0.1,10.77.0.2 " + read(root + "/etc/ssh/ssh_host_ed25519_key.pub"))
        write(self.home + "/ansible.cfg", "[ssh_connection]\npipelining = true\ncontrol_path_dir = /run/ansible\n"
              "ssh_args = -F none -i {0}/id -o UserKnownHostsFile={0}/known_hosts -o ControlMaster=auto -o ControlPersist=60s"
              " -o ServerAliveInterval=5\n".format(self.home))
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.home + "/id")
        write(root + "/root/.ssh/authorized_keys", read(self.home + "/id.pub"))
        write(root + "/etc/ssh/sshd_config.d/lab.conf", "UsePAM no\n")
        write(root + "/etc/systemd/system/boot-id.service", BOOT_ID_UNIT)
        write(root + "/etc/systemd/system/haproxy.service.d/lab.conf", "[Service]\nBindReadOnlyPaths=\n")  # The lab has no /dev/log.
        run("chroot", root, "systemctl", "enable", "ssh", "boot-id")
        run("chroot", root, "systemctl", "mask", "systemd-logind")  # it would open this machine's devices
        self.servers = [Server(lab, name, i + 1, root) for i, name in enumerate(("alpha", "beta"))]
        self.controller = lab.add_client("controller")
        for server in self.servers:
            server.wait_up()
            server.sh("hostname >/var/www/html/index.html")

    def play(self, playbook, *options, fails=False, **variables):
        """Runs a playbook, and boots each server that shuts down. Returns the output and the number of changes on each host."""
        self.runs += 1
        variables = {"haven_config_template": self.home + "/haven.conf.j2", "haven_debs": self.debs, **variables}
        process = self.controller.start(
            "ansible-%d" % self.runs, "env", "-i", "PATH=/usr/bin:/bin", "LC_ALL=C.UTF-8", "ANSIBLE_HOME=" + self.home,
            "ANSIBLE_CONFIG=%s/ansible.cfg" % self.home, "ansible-playbook", "-i", self.home + "/inventory",
            "-e", json.dumps(variables), *options, "%s/%s" % (PLAYBOOKS, playbook))

        def finished():
            for server in self.servers:
                if not server.machine.powered:
                    self.lab.power_cut(server.machine)
                    self.lab.power_on(server.machine)
            return not process.alive()

        wait_for(finished, 900, process.output, 0.1)
        output = process.output()
        assert (process.wrapper.returncode != 0) == fails, output[-6000:]
        return output, {host: int(count) for host, count in re.findall(r"(?m)^(\w+) +: ok=\d+ +changed=(\d+)", output)}

    def boots(self):
        return [server.machine.boots for server in self.servers]


def node_states(server):
    return [node["state"] for node in json.loads(server.sh("haven status --json").stdout)["nodes"]]


def install(site):
    alpha, beta = site.servers
    output, _ = site.play("cluster.yml", "-v", "--diff")
    assert web(beta)[:2] == ("alpha", "started")
    key = alpha.sh("cat /etc/haven/key").stdout
    assert beta.sh("cat /etc/haven/key").stdout == key and beta.sh("stat -c %a /etc/haven/key").stdout == "600\n"
    assert key.split()[-1] not in output and alpha.sh("base64 -w0 /etc/haven/key").stdout not in output


def change(site, client):
    alpha, beta = site.servers
    fetches, before = Client(client), web(alpha)
    output, changes = site.play("cluster.yml", "--check", haven_debs=[], second=SECOND)
    assert changes == {"alpha": 1, "beta": 0} and "group second: added" in output, output
    assert SECOND not in alpha.sh("cat /etc/haven/haven.conf").stdout

    assert site.play("cluster.yml", haven_debs=[], second=SECOND)[1] == {"alpha": 1, "beta": 0}
    assert beta.machine.holds(SECOND) and web(alpha) == before
    result = fetches.end()
    assert result["lost"] == 0 and set(result["wrong"]) <= {LATE}, result

    assert site.play("cluster.yml", second=SECOND)[1] == {"alpha": 0, "beta": 0}
    assert alpha.sh("find /run -maxdepth 1 -name 'haven-ansible*'").stdout == ""


def reboot(site, client):
    alpha, beta = site.servers
    fetches = Client(client)
    site.play("reboot.yml")
    result = fetches.end()
    print("during the rolling reboot:", result)
    assert site.boots() == [2, 2] and node_states(alpha) == ["online", "online"]
    assert result["lost"] == 0 and set(result["wrong"]) <= {LATE, TOLD} and set(result["nodes"]) == {"alpha", "beta"}, result

    # No node could take over from alpha, and the play must not continue with beta.
    alpha.sh("haven standby --wait beta")
    output, _ = site.play("reboot.yml", fails=True, haven_timeout=1)
    assert "alpha was not rebooted" in output and "and 1 more would stop (beta: in standby)" in output, output
    assert site.boots() == [2, 2] and node_states(alpha) == ["online", "standby"]

    site.play("reboot.yml", "--limit", "beta")
    assert site.boots() == [2, 3] and node_states(beta) == ["online", "standby"]


def reboot_proxies(site, client):
    """The HAProxy pair of docs/haproxy.md."""
    alpha, before = site.servers[0], site.boots()
    alpha.sh("haven online --wait beta")
    for server in site.servers:
        server.sh("echo '%s' >/etc/haproxy/haproxy.cfg; systemctl enable haproxy; systemctl restart haproxy" % (HAPROXY % server.name))
    site.play("cluster.yml", haven_debs=[], second=SECOND, proxy=PROXY)
    requests = client.start("requests", sys.executable, "-c", REQUESTS)
    wait_for(requests.output, 60, "the first answer")
    site.play("reboot.yml")
    print("during the reboot of the proxies:", len(requests.output().split()), "requests")
    assert site.boots() == [count + 1 for count in before] and node_states(alpha) == ["online", "online"]
    assert requests.alive() and set(requests.output().split()) == {"alpha", "beta"}, requests.output()[-2000:]


def test_the_role_installs_changes_and_reboots_a_cluster(lab, packages, server_root):
    site, client = Site(lab, packages["now"], server_root), lab.add_client()
    install(site)
    change(site, client)
    reboot(site, client)
    reboot_proxies(site, client)
