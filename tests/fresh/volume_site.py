"""Two unmodified machines with kernels of their own and a witness, on which the tests follow docs/data.md."""
import concurrent.futures
import contextlib
import json
import os
import re
import subprocess
import sys

import sharing
from lab import wait_for
from lab.tools import ROOT
from lab.witness import voting_keys

sys.path.append(os.path.join(ROOT, "tests/guest"))
from guest.rows import Rows  # noqa: E402

AVAILABLE = ["bind9", "bind9-dnsutils", "isc-dhcp-client", "isc-dhcp-server", "redis-server"]
CONFIG = "/etc/haven/haven.conf"
CLUSTER = """cluster shop { }
node web1 { address = {192.168.0.1} }
node web2 { address = {192.168.0.2} }
arbiter witness { address = {192.168.0.9} }
"""
REDIS_ADDRESS = "192.168.0.115"
INSTALL_REDIS = """apt-get install -y redis-server
sed -i 's/^bind .*/bind */; s/^protected-mode yes/protected-mode no/; s/^appendonly no/appendonly yes/
    s/^appendfsync .*/appendfsync always/' /etc/redis/redis.conf
systemctl disable redis-server; systemctl restart redis-server"""
PATIENCE = 600
EVIDENCE = "set +e; haven status; haven events -n 1000; cat /proc/drbd /proc/pressure/*; journalctl -n 3000 -o short-precise"


def example(beginning):
    """The code block of the guide that begins with this text."""
    with open(ROOT + "/docs/data.md", encoding="utf-8") as f:
        return next(block for block in re.findall(r"(?ms)^```\w*\n(.*?)^```$", f.read()) if block.startswith(beginning))


class VolumeSite:
    """start() leaves havend running without groups."""

    def __init__(self, debian, kind):
        self.debian, self.rows, self.cluster = debian, None, CLUSTER
        self.witness = debian.add("witness", 9, kind.packages, AVAILABLE, haven=["haven-witness"])
        self.pool = concurrent.futures.ThreadPoolExecutor(2)  # A machine dies with the thread that started it.
        self.nodes = self.web1, self.web2 = list(self.pool.map(
            lambda number: debian.add("web%d" % number, number, available=AVAILABLE, kind=kind), (1, 2)))

    def start(self):
        key = self.web1.sh("haven keygen /etc/haven/key >&2; cat /etc/haven/key").stdout
        for machine, text in (self.web2, key), (self.witness, voting_keys("shop", key)):
            machine.sh("umask 077; cat >/etc/haven/key", input=text)
        self.witness.write("/etc/haven/witness.conf", "cluster shop { key = /etc/haven/key }\n")
        self.witness.sh("systemctl enable --now haven-witness")
        self.on_both("cat >%s; haven init; systemctl enable --now havend" % CONFIG, input=self.cluster)
        self.web1.sh("haven wait node web2 online --timeout 2m")

    def on_both(self, text, **options):
        return list(self.pool.map(lambda node: node.sh(text, timeout=1800, **options).stdout, self.nodes))

    def other(self, node):
        return self.web2 if node is self.web1 else self.web1

    def apply(self, *groups, check=True):
        self.web1.write(CONFIG, self.cluster + "".join(groups))
        return self.web1.sh("haven apply", timeout=1800, check=check)

    def add_redis(self):
        """Follows the guide, with a server that has data and keeps running."""
        self.on_both(INSTALL_REDIS)
        self.web1.sh("redis-cli set origin web1")
        self.apply(example("group cache"))
        self.rows = Rows(self.debian.lab.add_client(networks=["eth0"]), REDIS_ADDRESS, pause=0.5)

    def ask(self, command):
        for node in self.nodes:
            output = node.sh("haven %s --json" % command, check=False).stdout if node.powered else ""
            if output.startswith("{"):
                return json.loads(output)
        return {"groups": [], "problems": [{"code": "no answer", "node": ""}]}

    def problems(self):
        return {(problem["code"], problem["node"]) for problem in self.ask("health")["problems"]}

    def wait(self, condition, what):
        return wait_for(condition, PATIENCE, lambda: "%s\n%s" % (what, self.story()), 2)

    def wait_redundant(self, name):
        """Returns the active node and the standby."""
        def find_active():
            status = self.ask("status")
            return next((node for node in self.nodes for group in status["groups"]
                         if (group["name"], group["state"], group["node"]) == (name, "started", node.name) and group["survives"] is True
                         and all(copy["counts"] for copy in group["copies"])), None)

        active = self.wait(find_active, name + " can fail over")
        return active, self.other(active)

    def wait_healthy(self):
        self.wait(lambda: self.ask("health").get("health") == "ok", "the cluster is healthy")

    def check_rows(self):
        self.rows.wait_more(self.story, timeout=PATIENCE)
        self.rows.check()

    @contextlib.contextmanager
    def guarded(self):
        """After a failure, prints the evidence that would end with the machines."""
        pressure = sharing.Pressure()
        try:
            yield
        except Exception:
            print("the host:", sharing.describe_pressure(pressure.percent()))
            for machine in (machine for machine in (*self.nodes, self.witness) if machine.powered):
                with contextlib.suppress(subprocess.TimeoutExpired):
                    print("--- %s\n%s" % (machine.name, machine.sh(EVIDENCE, check=False).stdout), flush=True)
            raise

    def story(self):
        text = "haven status; haven health; cat /proc/drbd; journalctl -n 80 -o short-precise"
        return "\n".join("--- %s\n%s" % (node.name, node.sh("set +e; " + text, check=False).stdout) for node in self.nodes if node.powered)
