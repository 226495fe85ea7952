"""Clients that IPVS remembers: of a server that is dead or drained, and of one that was taken away."""
import os
import re

import pytest

from lab import wait_for
from lab.haven import haven_program, havend_program

WORLD = os.path.join(os.path.dirname(os.path.abspath(__file__)), "ldirectord", "world")
VIP = "203.0.113.100"
# the servers of the world, by UDP as well
WORDS = """
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind((sys.argv[1], 5140))
while True:
    s.sendto(sys.argv[1].encode(), s.recvfrom(99)[1])
"""
# one datagram after the other from one port, as syslog, SIP and relays send them; who answered last is in the file
SENDER = """
import socket, sys, time
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("", 40000))
s.settimeout(1)
while True:
    try:
        s.sendto(b"x", (sys.argv[1], 5140))
        said = s.recv(99).decode()
    except OSError:
        said = "none"
    with open("/run/said", "w") as f:
        f.write(said)
    time.sleep(0.3)
"""
FILE = """checkinterval=1
checktimeout=2
quiescent=%s
virtual=203.0.113.100:5140
\treal=192.0.2.11:5140 masq
\treal=192.0.2.12:5140 masq
\tprotocol=udp
\tchecktype=ping
\tscheduler=rr
virtual=203.0.113.100:80
\treal=192.0.2.11:80 masq
\treal=192.0.2.12:80 masq
\tchecktype=connect
\tscheduler=rr
\tpersistent=600
"""
CLUSTER = """cluster c { key = /run/key  heartbeat = 300ms  dead = 5s }
node alpha { address = %s }
group lb { nodes = alpha
    director front {
        pool farm { real 192.0.2.11:80 { }  real 192.0.2.12:80 { }  check tcp { interval = 1s  timeout = 2s } }
        virtual 203.0.113.100:80 { pool = farm  scheduler = rr  persistence = 600s }
    }
}
"""


class World:
    def __init__(self, alpha):
        self.alpha = alpha
        alpha.run("ip netns add out && ip link add out0 type veth peer name eth0 netns out && ip addr add 203.0.113.1/24 dev out0 && "
                  "ip addr add %s/32 dev out0 && ip link set out0 up && ip -n out addr add 203.0.113.7/24 dev eth0 && "
                  "ip -n out link set eth0 up && ip -n farm route add default via 192.0.2.254 && sysctl -qw net.ipv4.ip_forward=1" % VIP)
        self.write("/run/words", WORDS)
        self.write("/run/sender", SENDER)
        for server in ("192.0.2.11", "192.0.2.12"):
            alpha.run("setsid ip netns exec farm python3 /run/words %s >/dev/null 2>&1 </dev/null &" % server)
        alpha.run("setsid ip netns exec out python3 /run/sender %s >/dev/null 2>&1 </dev/null &" % VIP)

    def write(self, path, text):
        self.alpha.run("cat >%s <<'END'\n%s\nEND" % (path, text))

    def page(self):
        said = self.alpha.run("ip netns exec out curl -s -m 2 http://%s/" % VIP, check=False).stdout
        found = re.search(r"192\.0\.2\.\d+", said)
        return found.group() if found else "none"

    def word(self):
        return self.alpha.run("cat /run/said", check=False).stdout

    def settings(self):
        return self.alpha.run("cd /proc/sys/net/ipv4/vs && cat expire_nodest_conn expire_quiescent_template").stdout.split()

    def table(self):
        return self.alpha.run("ipvsadm -Ln; ipvsadm -Lnc").stdout

    def wait(self, ask, answers, what):
        """Who serves the client now, and goes on to."""
        seen = []

        def is_served():
            seen.append(ask())
            return len(seen) >= 3 and set(seen[-3:]) <= set(answers) and len(set(seen[-3:])) == 1
        wait_for(is_served, 60, lambda: "%s: %s\n%s" % (what, seen, self.table()))
        return seen[-1]

    def leave(self, server, gone=True):
        self.alpha.run("ip -n farm addr %s %s/24 dev door" % ("del" if gone else "add", server))


@pytest.fixture
def world(guest):
    alpha = guest("alpha", modules=["ip_vs"])
    alpha.boot()
    alpha.wait()
    alpha.run(WORLD, timeout=60)
    return World(alpha)


def test_clients_leave_a_server_that_is_dead_or_drained(world):
    alpha, both = world.alpha, ["192.0.2.11", "192.0.2.12"]
    standin = os.path.join(os.environ["HAVEN_BUILD"], "bin/haven-ldirectord")
    assert world.settings() == ["0", "0"]
    for quiescent in ("no", "yes"):
        world.write("/run/www.cf", FILE % quiescent)
        alpha.run("cd / && %s /run/www.cf start" % standin)
        assert world.settings() == ["1", "1"]
        for ask, name in ((world.word, "one port by UDP"), (world.page, "a persistent client")):
            server = world.wait(ask, both, name)
            world.leave(server)
            other = world.wait(ask, [s for s in both if s != server], "%s, quiescent=%s, %s is dead" % (name, quiescent, server))
            assert other != server
            world.leave(server, gone=False)
            wait_for(lambda s=server: re.search(r"%s:80 +Masq +1 " % re.escape(s), world.table()), 30, world.table)
        alpha.run("cd / && %s /run/www.cf stop" % standin)
        wait_for(lambda: VIP not in alpha.run("ipvsadm -Ln").stdout, 30, world.table)
    # somebody wants it otherwise, and is heard
    alpha.run("sysctl -qw net.ipv4.vs.expire_nodest_conn=0 && cd / && %s /run/www.cf start" % standin)
    assert world.settings() == ["0", "1"]
    alpha.run("cd / && %s /run/www.cf stop" % standin)
    wait_for(lambda: VIP not in alpha.run("ipvsadm -Ln").stdout, 30, world.table)

    # a persistent client of havend's director goes elsewhere when its server is drained
    world.write("/run/h.conf", CLUSTER % alpha.address["front"])
    alpha.run("cd /run && %s keygen key && mkdir -p state hv && %s init -n alpha --state-dir /run/state"
              % (haven_program(), haven_program()))
    alpha.serve("havend", havend_program() + " -c /run/h.conf -n alpha -f --run-dir /run/hv --state-dir /run/state")
    server = world.wait(world.page, both, "it is served")
    assert world.settings() == ["1", "1"], "another one that uses IPVS, with a run directory of its own"
    alpha.run("%s -s /run/hv/haven.sock drain %s" % (haven_program(), server))
    world.wait(world.page, [s for s in both if s != server], "%s is drained" % server)
