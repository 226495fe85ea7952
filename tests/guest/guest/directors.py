"""Two directors with IPVS, their real servers and a client, with the addresses and the configuration of the manual."""
import json
import os
import re
import socket
import sys

from lab import Lab, wait_for
from lab.tools import ROOT

from .cluster import GuestCluster
from .guest import Guest

TRAFFIC = os.path.join(os.path.dirname(os.path.abspath(__file__)), "traffic.py")
GUIDE = "docs/load-balancing.md"


def read(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as f:
        return f.read()


def blocks(page, language):
    return re.findall(r"(?ms)^```%s\n(.*?)^```" % language, read(page))


def guide_config():
    """The quick start's cluster, with the guide's group in the place of its own."""
    return blocks("docs/manual-setup.md", "haven")[0].split("group web")[0] + blocks(GUIDE, "haven")[0]


class Director(Guest):
    """The processes of a guest take turns, which costs less on one processor."""

    def boot(self):
        super().boot()
        processors = sorted(os.sched_getaffinity(0))
        os.sched_setaffinity(self.kernel.pid, {processors[self.number % len(processors)]})


class Site:
    """`prefixes` are those of eth0 and eth1. With a `gateway`, the real servers "one" and "two" are behind NAT on eth1."""

    def __init__(self, names=("web1", "web2"), prefixes=("192.168.0", "192.168.7"), address="192.168.0.112",
                 gateway="192.168.7.254", keep=False):
        self.lab = Lab(("eth0", "eth1"), keep, prefixes)
        self.address, self.gateway, self.cluster = address, gateway, None
        self.guests = [Director(self.lab, name, memory=192, modules=["ip_vs"]) for name in names]
        self.lab.batch(self.lab.room, ["addr del %s.254/24 dev eth1" % prefixes[1]])
        self.servers = {name: self.lab.add_machine(name, number, ["eth1"]) for name, number in (("one", 11), ("two", 12)) if gateway}
        for name, machine in self.servers.items():
            machine.run("ip", "route", "add", "default", "via", gateway)
            machine.serve("web", sys.executable, TRAFFIC, "serve", name, 80)
        self.client = self.lab.add_client(networks=["eth0"])
        sources = ["%s.%d" % (prefixes[0], number) for number in range(30, 70)]
        self.lab.batch(self.client.netns, ["addr add %s/24 dev eth0" % source for source in sources])
        self.control = os.path.join(self.client.directory, "control")
        self.client.serve("traffic", sys.executable, TRAFFIC, "client", address, self.control, *sources)
        wait_for(lambda: os.path.exists(self.control), 30, "the client has started")

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        try:
            if kind and self.cluster:
                print(self.cluster.story())
        finally:
            self.lab.close()

    def start_haven(self, text, prepare="", timing=None, programs=None):
        """`prepare` is a script for each boot. `timing` replaces the cluster's profile. `programs` has another havend for some nodes."""
        self.cluster = c = GuestCluster(self.lab, self.guests, lambda g: g.run("sysctl -qw net.ipv4.ip_forward=1\n" + prepare),
                                        nets=["eth0"], arbiter="none", groups=[])
        text = re.sub(r"key += \S+", "", text)
        settings = "  ".join("%s = %s" % pair for pair in timing.items()) if timing else "profile = auto"
        c.reconfigure(text.replace("profile = auto", "key = %s  %s" % (c.key_path, settings)))
        for name, program in (programs or {}).items():
            c[name].program = program
        c.start()
        return c

    def call(self, *words):
        """Calls a method of traffic.Client."""
        with socket.socket(socket.AF_UNIX) as s:
            s.settimeout(180)
            s.connect(self.control)
            s.sendall(json.dumps(words).encode() + b"\n")
            return json.load(s.makefile())

    def wait_served(self, *names):
        wait_for(lambda: set(self.call("visit", 3)) == set(names), 60, lambda: "answers from %s: %s" % (names, self.call("visit", 3)))

    def established(self, guest):
        """The number of open connections to the virtual IP in the guest's IPVS table."""
        return int(guest.run("grep -c ' %s .* ESTABLISHED' /proc/net/ip_vs_conn" % socket.inet_aton(self.address).hex().upper(),
                             check=False).stdout)
