"""Executes docs/router.md on two machines with systemd, Debian's units of nftables and conntrackd, and a client behind them.

The blocks follow the conventions of manual_page.py. A block of any other language is the file that its first line names."""
import json
import os
import re
import shutil
import sys

import pytest

from lab import Guard, Lab, Watcher, wait_for
from lab.server import UNITS, Server, install_haven
from lab.tools import run
from manual_page import CONFIG, edited, steps

PAGE = "docs/router.md"
NAMES = ["gw1", "gw2"]
PUBLIC, GATEWAY = "203.0.113.10", "192.168.0.250"

# Answers each line with the address from which the connection comes.
SERVER = """
import socketserver
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            self.wfile.write(self.client_address[0].encode() + b"\\n")
server = socketserver.ThreadingTCPServer(("", 7000), Handler)
print("listening", flush=True)
server.serve_forever()
"""

# Keeps one connection busy, and prints each answer. Exits with an error when the connection breaks.
CLIENT = """
import socket, sys, time
stream = socket.create_connection((sys.argv[1], 7000)).makefile("rw")
while True:
    print(file=stream, flush=True)
    print(stream.readline().strip() or sys.exit("closed"), flush=True)
    time.sleep(0.02)
"""


class Office:
    def __init__(self, lab):
        self.lab, self.connections = lab, []
        self.router = {name: Server(lab, name, number) for number, name in enumerate(NAMES, 1)}
        self.client, self.internet = lab.add_client("client", ["lan"]), lab.add_client("internet", ["wan"])
        self.client.run("ip", "route", "add", "default", "via", GATEWAY)
        for router in self.router.values():
            install_haven(router.root)
            for directory in ("haven", "sysctl.d", "modules-load.d"):
                os.makedirs(os.path.join(router.root, "etc", directory), exist_ok=True)
            for unit in ("nftables.service", "conntrackd.service"):
                with open(os.path.join(UNITS, unit), encoding="utf-8") as file:
                    router.add_unit(unit, file.read().replace("WantedBy=sysinit", "WantedBy=multi-user"))
            router.wait_up()
            router.sh("systemctl daemon-reload")

    def execute(self, step):
        if step.kind == "hand":
            getattr(self, step.head)()
            return
        for name in NAMES if "both" in step.head.split(":")[0] else [step.head.split(":")[0].removeprefix("on ")]:
            if step.kind == "sh":
                self.router[name].sh("\n".join(step.body))
            else:
                self.write(name, step)

    def write(self, name, step):
        router, text = self.router[name], "\n".join(step.body) + "\n"
        if step.kind == "haven":
            router.write(CONFIG, edited(router.sh("cat " + CONFIG, check=False).stdout, step))
            return
        if step.kind == "conntrackd" and name == "gw2":
            text = re.sub(r"(?m)(?<=10\.0\.0\.)[12]$", lambda number: "21"[number[0] == "2"], text)
        router.write(step.head.partition(": ")[2], text)

    def join(self):
        self.router["gw1"].sh("haven keygen")
        shutil.copy(self.router["gw1"].root + "/etc/haven/key", self.router["gw2"].root + "/etc/haven/key")
        for router in self.router.values():
            router.sh("haven init")

    def wait_active(self, name):
        def active():
            done = self.router[name].sh("haven status --json", check=False)
            return done.stdout and [(g["state"], g["node"]) for g in json.loads(done.stdout)["groups"]] == [("started", name)]

        wait_for(active, 30, name + " is the active router")

    def wait_copied(self, standby):
        wait_for(lambda: self.router[standby].sh("conntrackd -e", check=False).stdout.count("ESTABLISHED") >= len(self.connections), 30,
                 standby + " has a copy of the connections")

    def open_connection(self):
        self.connections.append(self.client.serve("client%d" % len(self.connections), sys.executable, "-c", CLIENT,
                                                  self.internet.address["wan"]))
        self.wait_traffic()

    def wait_traffic(self):
        for connection in self.connections:
            before = connection.output().count("\n")
            wait_for(lambda: connection.output().count("\n") > before + 10, 60, "the connection carries data")
            assert set(connection.output().split("\n")[:-1]) == {PUBLIC}

    def connect(self):
        server = self.internet.serve("server", sys.executable, "-c", SERVER)
        wait_for(lambda: "listening" in server.output(), 30, "the server listens")
        self.wait_active("gw1")
        self.open_connection()
        self.wait_copied("gw2")

    def survive(self):
        """The connections survive the switchover, a power cut while the provider answers no ping, and a move back."""
        self.wait_active("gw2")
        self.open_connection()
        self.wait_copied("gw1")
        machine = self.router["gw2"].machine
        # At the next boot, conntrackd is slower than havend.
        self.router["gw2"].sh("cd /etc/systemd/system; mkdir conntrackd.service.d\n"
                              "printf '[Service]\\nExecStartPre=sleep 1.5\\n' >conntrackd.service.d/slow.conf; sync -f .")
        run("ip", "netns", "exec", self.lab.room, "nft", "table ip provider { chain input { type filter hook input priority 0; "
            "ip daddr 203.0.113.254 icmp type echo-request drop; }; }")
        self.lab.power_cut(machine)
        self.wait_active("gw1")
        self.open_connection()
        # The network namespace has outlived the power cut, unlike a real kernel.
        run("ip", "netns", "exec", machine.netns, "conntrack", "-F")
        self.lab.power_on(machine)
        self.router["gw2"].wait_up()
        self.wait_copied("gw2")
        self.router["gw1"].sh("haven health --timeout 1m; haven move router gw2")
        self.wait_active("gw2")
        self.wait_traffic()
        self.mistype()

    def mistype(self):
        """Health reports a wrong peer address on the standby and on the active router."""
        def is_reported():
            return "does not acknowledge connections" in self.router["gw2"].sh("haven health", check=False).stdout

        for router in self.router.values():
            assert not is_reported()
            router.sh("sed -i.good 's/Destination_Address .*/Destination_Address 10.0.0.9/' /etc/conntrackd/conntrackd.conf\n"
                      "systemctl restart conntrackd")
            self.open_connection()
            wait_for(is_reported, 90, "the wrong address is reported", 2)
            router.sh("mv /etc/conntrackd/conntrackd.conf.good /etc/conntrackd/conntrackd.conf; systemctl restart conntrackd")
            wait_for(lambda: not is_reported(), 60, "the problem has cleared", 2)
        self.wait_active("gw2")

    def guests(self):
        def route(name):
            return self.router[name].sh("ip route get 198.51.100.1 from 192.168.7.5 iif lan", check=False).stdout

        wait_for(lambda: "via 203.0.113.253" in route("gw2"), 10, "the active router sends guests to the other gateway")
        assert "203.0.113.253" not in route("gw1")
        self.wait_traffic()


@pytest.mark.skipif(not shutil.which("conntrackd") or not shutil.which("systemctl"), reason="conntrackd or systemd is not installed")
def test_connections_through_a_nat_pair_survive_a_switchover_and_a_power_cut(request):
    with Lab(networks=("wan", "lan", "sync"), prefixes=("203.0.113", "192.168.0", "10.0.0"), keep=request.config.getoption("--keep"),
             memory=True) as lab:
        office = Office(lab)
        guard = Guard(Watcher(lab, net="lan"))
        guard.add(GATEWAY)
        try:
            for step in steps(PAGE):
                office.execute(step)
        except (AssertionError, RuntimeError, TimeoutError):
            for router in office.router.values():
                if router.machine.powered:
                    print(router.sh("haven health; haven events -n 50; conntrackd -s; conntrack -L; true", check=False).stdout)
            raise
        guard.check()
