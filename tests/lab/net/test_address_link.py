"""How a virtual IP appears on the link: its broadcast address and its periodic announcements."""
import json
import sys

import pytest

from lab import wait_for
from lab.haven import NO_DEATH

pytestmark = pytest.mark.memory
VIP = "10.77.0.111"
# Prints the time and the source MAC address of each gratuitous ARP request for the virtual IP.
LISTEN = """
import socket, time
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x806))
print("listening", flush=True)
while True:
    frame = s.recv(100)
    if frame[21] == 1 and frame[28:32] == frame[38:42] == socket.inet_aton("%s"):
        print(time.monotonic(), frame[6:12].hex(":"), flush=True)
""" % VIP


def group(settings):
    return "group web {\n    nodes = {alpha, beta}\n    failback = manual\n    address %s/32 { device = front  %s }\n}\n" % (VIP, settings)


def test_a_reload_starts_periodic_announcements_and_changes_the_broadcast_address(pair, lab):
    before, after = group(""), group("announce-interval = 1s  announce-repeat = 3  broadcast = 10.77.0.255")
    c = pair(groups=[before], timing=NO_DEATH)
    listener = lab.add_client().serve("listener", sys.executable, "-c", LISTEN)
    wait_for(lambda: "listening" in listener.output(), 30, "the listener")

    def bursts(name):
        """The start of each series of three or more packets. The announcements after a move are at least 20 ms apart."""
        mac, starts = c.machine(name).mac("front"), []
        times = [float(line.split()[0]) for line in listener.output().splitlines() if line.endswith(mac)]
        for first, third in zip(times, times[2:]):
            if third - first < 0.015 and not (starts and first - starts[-1] < 0.015):
                starts.append(first)
        return starts

    c.reconfigure(c.text.replace(before, after))
    for node in c.running():
        node.haven("reload")
    wait_for(lambda: len(bursts("alpha")) >= 3, 30, listener.output)
    assert not bursts("beta")
    c.haven("move", "web", "beta")
    wait_for(lambda: len(bursts("beta")) >= 3, 30, listener.output)
    assert max(bursts("alpha")) < min(bursts("beta")) and bursts("beta")[2] - bursts("beta")[0] > 1.5
    addresses = json.loads(c.machine("beta").run("ip", "-json", "address", "show", "dev", "front").stdout)[0]["addr_info"]
    assert [a["broadcast"] for a in addresses if a["local"] == VIP] == ["10.77.0.255"]
