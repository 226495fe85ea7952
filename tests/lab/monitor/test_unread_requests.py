"""A queue that never drains is a hang in any protocol, and a slow or overloaded server is not hung."""
import pathlib
import sys

from lab import now, wait_for
from lab.events import told
from lab.haven import NO_DEATH
from lab.health import problems, wait_cleared

SERVER = """import os, socket, sys, threading, time
protocol, port, mode = sys.argv[1:]
s = socket.create_server(("", int(port)), backlog=5) if protocol == "tcp" else socket.socket(type=socket.SOCK_DGRAM)
if protocol == "udp":
    s.bind(("", int(port)))
take = (lambda: s.accept()[0]) if protocol == "tcp" else (lambda: s.recv(100))
if os.system("mkdir /run/ran" + port) == 0:
    if mode == "deadlock":
        threading.Event().wait()
    if mode == "warmup":
        time.sleep(40)
    if mode in ("stuck", "occupied"):
        own = socket.create_connection(("127.0.0.1", int(port))) if mode == "occupied" else None
        held = [take() for _ in range(3)]
    while mode in ("stuck", "occupied", "sender"):
        time.sleep(1)
while True:
    take()
    time.sleep(12 if mode == "slow" else 0)
"""
CLIENTS = """import socket, sys, time
while True:
    for port in sys.argv[1:]:
        with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
            tcp.settimeout(0.05)
            tcp.connect_ex(("127.0.0.1", int(port)))
            udp.sendto(b"request", ("127.0.0.1", int(port)))
    time.sleep(1)
"""


def write(lab, name, text):
    pathlib.Path(lab.directory, name).write_text(text, encoding="ascii")
    return "%s/%s" % (lab.directory, name)


def test_suspended_servers_are_restarted(lab, servers):
    """nginx passes its check, and the name server has none. A one-shot unit has started that server."""
    nsd = write(lab, "nsd.conf", 'server:\n username: ""\n database: ""\n pidfile: /run/nsd.pid\n xfrdfile: ""\n xfrdir: /run\n'
                "remote-control:\n control-enable: no\n")
    c = servers(nodes=1, timing=NO_DEATH,
                units={"dns": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/usr/sbin/nsd -c %s\n" % nsd},
                groups=["group web { nodes = alpha  service nginx { }  check tcp { address = 127.0.0.1  port = 80 } }\n",
                        "group dns { nodes = alpha  service dns { } }\n"])
    alpha = c["alpha"]
    c.start()
    wait_for(lambda: ":53 " in alpha.sh("ss -uln").stdout, 30, "the name server listens")
    alpha.sh("systemctl kill -s STOP nginx dns; echo request >/dev/udp/127.0.0.1/53")
    wait_for(lambda: len(told(alpha, "group-restarted", "is hung")) == 2, 30, "both are restarted", 1)
    assert told(alpha, "service nginx is hung", "TCP port 80") and told(alpha, "service dns is hung", "UDP port 53")
    alpha.sh("curl -sm 10 127.0.0.1; sleep 5; systemctl kill -s KILL dns")  # The sockets are examined every 2 s.
    wait_for(lambda: told(alpha, "group-restarted", "all processes of dns.service"), 10, "the dead server is restarted", 0.5)


def test_deadlocked_server_of_an_agent_is_restarted(lab, servers):
    c = servers(nodes=1, timing=NO_DEATH, prepare="ln -s /run /var/run", groups=[
        'group web { nodes = alpha  ocf app { agent = heartbeat:anything  binfile = %s  cmdline_options = "-I %s tcp 2000 deadlock" } }\n'
        % (sys.executable, write(lab, "server", SERVER))])
    c.start()
    c.machine("alpha").serve("clients", sys.executable, "-I", write(lab, "clients", CLIENTS), "2000")
    wait_for(lambda: told(c["alpha"], "group-restarted", "ocf app is hung", "TCP port 2000"), 40, "the server is restarted", 1)


def test_only_hung_servers_are_restarted(lab, cluster):
    names = ["tcp-deadlock", "tcp-stuck", "udp-stuck", "tcp-warmup", "tcp-occupied", "tcp-slow", "udp-slow", "udp-sender"]
    ports = {name: str(2000 + i) for i, name in enumerate(names)}
    server = write(lab, "server", SERVER)
    c = cluster(nodes=1, arbiter="none", service=None, timing=NO_DEATH, groups=[
        'group %s { nodes = alpha  process app { command = "%s -I %s %s %s %s" } }\n' % (
            name, sys.executable, server, name[:3], port, name[4:])
        for name, port in ports.items()])
    c.start()
    c.machine("alpha").serve("clients", sys.executable, "-I", write(lab, "clients", CLIENTS), *ports.values())
    reported = set()

    def restarted():
        reported.update(p["group"] for p in problems(c["alpha"].status(), "service-unresponsive", severity="service-down"))
        return {name for text in told(c["alpha"], "group-restarted") for name in names if name in text}

    wait_for(lambda: "tcp-deadlock" in restarted(), 30, "a hang from the start does not get start-timeout", 1)
    wait_for(lambda: restarted() >= {"tcp-stuck", "udp-stuck"}, 70, restarted, 2)
    end = now() + 6
    wait_for(lambda: restarted() and now() > end, 15, "three more rounds", 1)
    assert restarted() == {"tcp-deadlock", "tcp-stuck", "udp-stuck"}
    assert reported == {"tcp-stuck", "udp-stuck", "tcp-warmup", "tcp-occupied"}
    c.haven("restart", "tcp-occupied", "app")
    wait_cleared(c, "service-unresponsive")
