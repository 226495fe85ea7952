"""A routed network: a router that runs BIRD, a client behind it, and BIRD or FRR on each node.

    network = RoutedNetwork(lab, c.machines())      # after the cluster was made, before c.start()
    network.start()
    prober(VIP)                                      # the client reaches VIP only through the routes of the router

The daemons of the nodes run the configurations in docs/bgp.md, with the lab's addresses."""
import os
import re
import signal

from .clock import wait_for
from .tools import ROOT, run

VIP, VIP6 = "192.0.2.10", "2001:db8:ff::10"
PROGRAMS = {"bird": "/usr/sbin/bird", "frr": "/usr/lib/frr/bgpd"}
PRIORITY = ("chrt", "--fifo", "2")  # BFD must not mistake a busy computer for a dead peer

ROUTER = """
router id %(id)s;
protocol device { }
protocol kernel { merge paths on; ipv4 { export all; }; }
protocol kernel { merge paths on; ipv6 { export all; }; }
protocol bfd { interface "*" { interval 300 ms; multiplier 3; }; }
template bgp nodes { local as 65000; bfd %(bfd)s; passive on; error wait time 1, 1; }
"""
SESSION = "protocol bgp %s_%d from nodes { neighbor %s as 65001; ipv%d { import all; export all; }; }\n"


def documented(daemon):
    with open(os.path.join(ROOT, "docs", "bgp.md"), encoding="utf-8") as f:
        return re.search(r"```%s\n(.*?)```" % daemon, f.read(), re.S)[1]


def wait_link_local(machine):
    """FRR resets its sessions when the link-local address appears."""
    wait_for(lambda: not run("ip", "-n", machine.netns, "-6", "address", "show", "tentative"), 30, "duplicate address detection")


class Bird:
    def __init__(self, machine, text):
        self.machine, self.text, self.process = machine, text, None
        self.config = os.path.join(machine.directory, "bird.conf")

    def write(self, text):
        with open(self.config, "w", encoding="ascii") as f:
            f.write(text)

    def start(self):
        self.write(self.text)
        self.machine.run("mkdir", "-p", "/run/bird")
        self.process = self.machine.serve("bird", *PRIORITY, PROGRAMS["bird"], "-f", "-c", self.config)
        wait_for(lambda: self.machine.run("birdc", "show", "status", check=False).returncode == 0, 30, "BIRD starts")

    def ask(self, *words):
        return self.machine.run("birdc", *words).stdout

    def configure(self, text):
        self.write(text)
        assert "Reconfigur" in self.ask("configure")


class Frr:
    def __init__(self, machine, text):
        self.machine, self.text, self.process = machine, text, None

    def start(self):
        self.machine.run("sh", "-ec", "install -d -o frr -g frr /run/frr; mount -t tmpfs none /var/tmp; rm -f /run/frr/*")
        for name in ("zebra", "bfdd", "bgpd"):
            self.process = self.machine.serve(name, *PRIORITY, "/usr/lib/frr/" + name, "-f", "/dev/null", "-P", "0", "--log", "stdout")
            wait_for(lambda n=name: os.path.exists(self.machine.path("/run/frr/%s.vty" % n)), 30, name + " starts")
        self.machine.run("sh", "-ec", "cat >/run/frr/lab.conf; vtysh -f /run/frr/lab.conf", input=self.text)

    def ask(self, *commands):
        return self.machine.run("vtysh", *(word for command in commands for word in ("-c", command))).stdout


class RoutedNetwork:
    def __init__(self, lab, nodes, daemon="bird", bfd=True):
        self.lab, self.nodes = lab, nodes
        self.machine = lab.add_machine("router", 100, ["front"])
        self.client = lab.add_client(networks=())
        self.connect_client()
        text = ROUTER % {"id": self.machine.address["front"], "bfd": "on" if bfd else "off"}
        for node in nodes:
            text += SESSION % (node.name, 4, node.address["front"], 4) + SESSION % (node.name, 6, node.address6["front"], 6)
        self.router = Bird(self.machine, text)
        self.daemons = {node.name: {"bird": Bird, "frr": Frr}[daemon](node, self.node_config(node, daemon)) for node in nodes}

    def connect_client(self):
        run("ip", "-n", self.machine.netns, "link", "add", "name", "outside", "type", "veth", "peer", "name", "outside",
            "netns", self.client.netns)
        for machine, number in ((self.machine, 1), (self.client, 2)):
            self.lab.batch(machine.netns, ["link set outside up", "addr add 10.78.0.%d/24 dev outside" % number,
                                           "addr add fd78::%d/64 dev outside nodad" % number])
        self.lab.batch(self.client.netns, ["route add default via 10.78.0.1", "route add default via fd78::1"])
        self.lab.batch(self.machine.netns, ["route del default"])
        self.machine.run("sysctl", "-q", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1", "net.ipv4.fib_multipath_hash_policy=1",
                         "net.ipv6.fib_multipath_hash_policy=1")

    def node_config(self, node, daemon):
        addresses = {"10.0.0.1": node.address["front"], "10.0.0.254": self.machine.address["front"],
                     "2001:db8::254": self.machine.address6["front"]}
        return re.sub("|".join(map(re.escape, addresses)), lambda match: addresses[match[0]], documented(daemon))

    def start_node(self, name):
        """Starts the routing daemon of a node, as its boot would."""
        machine = self.daemons[name].machine
        self.lab.batch(machine.netns, ["address replace fe80::%d/64 dev front nodad" % machine.number,  # Lab.power_on() flushes it
                                       "route replace 10.78.0.0/24 via " + self.machine.address["front"],
                                       "route replace fd78::/64 via " + self.machine.address6["front"]])
        wait_link_local(machine)
        self.daemons[name].start()

    def start(self):
        wait_link_local(self.machine)
        self.router.start()
        for node in self.nodes:
            self.start_node(node.name)
        self.wait_sessions()

    def wait_sessions(self):
        wait_for(lambda: self.router.ask("show", "protocols").count("Established") == 2 * len(self.nodes), 60,
                 lambda: "all sessions are established:\n" + self.router.ask("show", "protocols"))

    def wait_bfd(self):
        wait_for(lambda: self.router.ask("show", "bfd", "sessions").count(" Up ") == 2 * len(self.nodes), 60,
                 lambda: "all BFD sessions are up:\n" + self.router.ask("show", "bfd", "sessions"))

    def signal(self, name, number=signal.SIGKILL):
        self.daemons[name].machine.kill([self.daemons[name].process.pid], number)

    def routes(self, address):
        """The routes that the router has to the address: {node: MED}."""
        text = self.machine.run("birdc", "show", "route", "%s/%d" % (address, 128 if ":" in address else 32), "all", check=False).stdout
        found = {}
        for route in text.split(" unicast [")[1:]:
            med = re.search(r"BGP\.med: (\d+)", route)
            found[route.split("_")[0]] = med and int(med[1])
        return found

    def wait_routes(self, address, *names):
        """Waits until exactly these nodes announce the address. Returns the routes."""
        seen = {}

        def exact():
            seen["routes"] = self.routes(address)
            return set(seen["routes"]) == set(names)
        wait_for(exact, 60, lambda: "%s is announced by %s; now: %s" % (address, names, seen["routes"]))
        return seen["routes"]
