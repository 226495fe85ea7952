"""Runs a file of docs/examples with its own addresses, and with a small server in the place of each service."""
import os
import re
import sys

from .clock import wait_for
from .haven import CALM, NAMES
from .tools import ROOT, tool

PORTS = {"nginx": 80, "apache2": 80, "shop": 80, "postfix": 25, "postgresql@15-main": 5432}
# Answers on IPv4 and IPv6. The first line satisfies a check of SMTP, and the page all checks of the examples.
SERVER = """
import socket, socketserver, sys
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        if sys.argv[2] == "80":
            while self.rfile.readline().strip():
                pass
        start = b"HTTP/1.0 200 OK\\r\\n\\r\\nok" if sys.argv[2] == "80" else b"220"
        self.wfile.write(b"%s database up at %s\\n" % (start, sys.argv[1].encode()))
class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, address_family = True, socket.AF_INET6
    def handle_error(self, *_):
        pass
Server(("::", int(sys.argv[2])), Handler).serve_forever()
"""
ASK = """
import socket, sys
s = socket.create_connection(sys.argv[1:], 2)
if sys.argv[2] == "80":
    s.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
print(s.makefile().read().split()[-1])
"""


def read(name):
    with open(os.path.join(ROOT, "docs/examples", name), encoding="utf-8") as f:
        return f.read()


def write(lab, name, text, mode=0o755):
    path = os.path.join(lab.directory, name)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)
    os.chmod(path, mode)
    return path


def load(cluster, name, replacements=None):
    """Returns the example's cluster, not started. The failure timeout is that of a busy computer, unless the example sets
    one. The watchdog is a file that resets nothing."""
    text = read(name + ".conf")
    c = cluster(nodes=NAMES[:len(re.findall(r"(?m)^node ", text))], arbiter="none", service=None, groups=[])
    os.chmod(c.lab.directory, 0o755)
    c.lab.add_client()
    c.server = write(c.lab, "server.py", SERVER)
    start = write(c.lab, "start", '#!/bin/sh\nexec %s %s "$HAVEN_NODE" "$1"\n' % (sys.executable, c.server))
    for old, new in (replacements or {}).items():
        assert old in text, old
        text = text.replace(old, new)
    text = re.sub(r"(?m)^( +)service (nginx|apache2|postfix|postgresql@15-main) {",
                  lambda m: '%sprocess %s { command = "%s %d" ' % (m[1], m[2].split("@")[0], start, PORTS[m[2]]), text)
    text = text.replace("/opt/shop/bin/shop --listen 10.0.0.111:80", start + " 80").replace("eth0", "front")
    text = re.sub(r"(?m)^    profile .*\n", "", text)
    text = re.sub(r"key += \S+", "key = " + c.key_path + ("" if "dead " in text else "  dead = " + CALM["dead"]), text, count=1)
    if "\nwatchdog { }" in text:
        text = text.replace("\nwatchdog { }", "\nwatchdog { device = %s  timeout = 3s  reset = 0s }" % write(c.lab, "watchdog", ""))
        for node in c.nodes.values():
            node.wrap = ["env", "LD_PRELOAD=" + tool("watchdog.so"), "LAB_MAGIC_CLOSE=1"]
    for address in re.findall(r"(?m)^\s*address\s+([0-9.]+)/", text):
        c.guard.add(address)
    c.reconfigure(text)
    return c


def answerer(c, address, port=80):
    """The node that answers a client, or ""."""
    return c.lab.clients[0].run(sys.executable, "-c", ASK, address, port, check=False).stdout.strip()


def wait_answer(c, node, address, port=80, timeout=30):
    wait_for(lambda: answerer(c, address, port) == node, timeout, "%s answers on %s:%d" % (node, address, port), 0.3)
