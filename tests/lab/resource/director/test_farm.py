"""docs/farm.md, typed word by word into two machines that lose their power one after the other, under a client that notes
each page it gets; and a server whose files lag."""
import json
import os
import shutil
import signal

import pytest

import manual_page
from lab import Guard, Lab, Watcher, wait_for
from lab.server import Server
from lab.tools import ROOT, build
from mirror_servers import SITE, wait_alike

PAGE = "docs/farm.md"
ADDRESS = "192.168.0.111"
PATIENCE = 180  # seconds, of a busy machine: nothing here is told by time
SERVED = ["first page", "second page"]
REQUESTS = """
import sys, time, urllib.request
while True:
    try:
        with urllib.request.urlopen("http://%s/" % sys.argv[1], timeout=10) as response:
            print(response.headers["Served-By"])
    except OSError as error:
        print(error)
    time.sleep(0.02)
"""
WAITING = """
import socket, sys
s = socket.create_connection((sys.argv[1], 80), 30)
print("connected")
try:
    s.recv(1)
except ConnectionResetError:
    print("reset")
"""
FARM = """group site {
    nodes = {alpha, beta}
    failback = manual
    mirror %s { loss = 10m }
    director front {
        backend = nft
        masquerade = yes
        pool both {
            real 10.77.0.1:7 { }
            real 10.77.0.2:7 { }
            check mirror { path = %s  behind = 1s  interval = 500ms  timeout = 500ms  rise = 1 }
        }
        virtual 10.77.0.150:7 { pool = both }
    }
    address 10.77.0.150/24 { device = front }
}
""" % (SITE, SITE)

pytestmark = pytest.mark.skipif(not os.path.exists(os.path.join(build(), "bin", "haven-nft")),
                                reason="haven is built without libnftables")


class Play(manual_page.Play):
    """On disks of their own, which tell of what changes there."""

    def __init__(self, lab):
        super().__init__(lab)
        self.pages = self.client.start("pages", "sh", "-c", "while :; do curl -s -m 1 http://%s/; sleep 0.05; done" % ADDRESS)

    def make_server(self, name, number):
        return Server(self.lab, name, number, "64M")

    def seen(self):
        return [line for line in self.pages.output().splitlines() if line in SERVED]


def copy_example(play, name):
    """A busy machine may have the files later than the example accepts."""
    with open(os.path.join(ROOT, "docs/examples/farm.conf"), encoding="utf-8") as f:
        text = f.read().replace("mirror /var/www/html { }", "mirror /var/www/html { loss = 10m }")
    play.server[name].write(manual_page.CONFIG, text)


@pytest.fixture
def play(request, monkeypatch):
    for program in ("systemctl", "nginx", "curl"):
        if not shutil.which(program):
            pytest.skip("there is no %s here" % program)
    monkeypatch.setitem(manual_page.STAND_INS, "cp docs/examples/farm.conf /etc/haven/haven.conf", copy_example)
    monkeypatch.setattr(manual_page, "PATIENCE", PATIENCE)
    monkeypatch.setattr(manual_page, "PAGE", PAGE)
    with Lab(networks=("eth0",), prefixes=("192.168.0",), keep=request.config.getoption("--keep")) as lab:
        made = Play(lab)
        for server in made.server.values():
            server.wait_up()
        yield made


def test_two_machines_serve_and_each_may_be_lost(play):
    watcher = Watcher(play.lab, net="eth0")
    guard = Guard(watcher)
    guard.add(ADDRESS)
    kinds = {"sh": play.sh, "text": play.text, "hand": play.hand}
    try:
        for step in manual_page.steps(PAGE):
            kinds[step.kind](step)
    except (AssertionError, TimeoutError):
        print(play.story())
        raise
    guard.check()
    # who comes back with old files shows them to nobody
    seen = play.seen()
    assert set(seen) == set(SERVED), seen[-20:]
    assert "first page" not in seen[seen.index("second page"):], "an old page was served"


def test_standby_shutdown_and_a_hung_server_of_the_example(play):
    for step in manual_page.steps(PAGE):
        if step.kind == "hand":
            break
        getattr(play, step.kind)(step)
    web1, web2 = play.server["web1"], play.server["web2"]
    requests = play.client.start("requests", "python3", "-uc", REQUESTS, ADDRESS)

    def wait_served_by(*names):
        start = len(requests.output().splitlines())

        def is_served():
            answers = requests.output().splitlines()[start:]
            return len(answers) > 30 and set(answers[-30:]) == set(names)

        wait_for(is_served, PATIENCE, lambda: "answers from %s: %s" % (names, requests.output()[-500:]))

    for leave, come_back in ("haven standby web2", "haven online web2"), ("systemctl stop havend", "systemctl start havend"):
        wait_served_by("web1", "web2")
        web2.sh(leave)
        wait_for(lambda: not web2.machine.pids("nginx"), PATIENCE, "nginx has stopped")
        wait_served_by("web1")
        web2.sh(come_back)
    wait_served_by("web1", "web2")
    # The node is online again before the checks have noticed that nginx has stopped, and nginx needs a moment to start.
    web2.sh("""mkdir -p /run/systemd/system/nginx.service.d; cd /run/systemd/system/nginx.service.d
               printf '[Service]\\nExecStartPre=/bin/sleep 1\\n' >slow.conf; systemctl daemon-reload
               haven standby web2; while systemctl is-active -q nginx; do sleep 0.05; done; haven online web2""")
    wait_served_by("web1", "web2")
    assert set(requests.output().splitlines()) == {"web1", "web2"}

    waiting = play.client.start("waiting", "python3", "-uc", WAITING, ADDRESS, pipe=True)
    assert waiting.stdout.readline().strip() == "connected"
    web1.sh("haven move front web2")
    assert waiting.stdout.readline().strip() == "reset"
    wait_served_by("web1", "web2")

    web1.machine.kill(web1.machine.pids("nginx"), signal.SIGSTOP)
    wait_served_by("web2")
    wait_for(lambda: "192.168.0.1:80" in web2.sh("haven health", check=False).stdout, PATIENCE, "health names the server")
    assert "1 of 2 servers up" in web2.sh("haven lvs").stdout


def test_a_server_whose_files_lag_gets_no_clients(servers):
    c = servers(groups=[FARM], var="64M", prepare="mkdir -p %s; sysctl -qw net.ipv4.ip_forward=1" % SITE)
    alpha, beta = c["alpha"], c["beta"]
    c.start(timeout=PATIENCE)
    c.wait_group("site", "alpha", timeout=PATIENCE)
    alpha.sh("echo page >%s/page" % SITE)
    wait_alike(alpha, beta)

    def wait_states(*states):
        def servers_now():
            return json.loads(alpha.haven("lvs", "--json").stdout)["directors"][0]["services"][0]["servers"]

        wait_for(lambda: tuple(s["state"] for s in servers_now()) == states, PATIENCE, lambda: "%s: %s" % (states, servers_now()), 0.2)

    wait_states("up", "up")
    beta.fill_var()
    alpha.sh("dd if=/dev/urandom of=%s/large bs=1M count=5 2>/dev/null" % SITE)
    wait_states("up", "down")
    wait_for(lambda: "files have been missing" in alpha.haven("lvs").stdout, PATIENCE, "it is said why")
    beta.free_var()
    wait_states("up", "up")
    wait_alike(alpha, beta)
    # a haven-mirror that stands still says nothing, and its files may be old
    pids = beta.machine.pids("haven-mirror")
    beta.machine.kill(pids, 19)
    wait_states("up", "down")
    beta.machine.kill(pids, 18)
    wait_states("up", "up")
