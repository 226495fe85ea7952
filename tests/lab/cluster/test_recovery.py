"""A group that has failed on every node returns without a command."""
import os
import shlex
from pathlib import Path

import pytest

from lab import wait_for
from lab.files import program
from lab.haven import CALM, group_text
from lab.health import wait_cleared, wait_problem

pytestmark = pytest.mark.memory

NODES = ["alpha", "beta"]
# Answers with status 502 while the file "backend-down" exists, and exits while the file "broken" exists.
SERVER = '''import http.server, os, socket, sys
directory = sys.argv[1]
with open(directory + "/starts", "a") as f:
    f.write(socket.gethostname() + "\\n")
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(502 if os.path.exists(directory + "/backend-down") else 200)
        self.end_headers()
    def log_message(self, *arguments):
        pass
class Server(http.server.HTTPServer):
    timeout = 0.1
    def server_bind(self):
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)
server = Server(("", 8080), Handler)
while not os.path.exists(directory + "/broken"):
    server.handle_request()
sys.exit(1)
'''
CHECK = 'check http { url = "http://127.0.0.1:8080/"  interval = 200ms }'


class Site:
    def __init__(self, lab, cluster, settings="", everywhere=False, others=(), more=""):
        self.directory = Path(lab.directory)
        server = 'process app { command = "/usr/bin/python3 %s %s"  start-timeout = 10s }' % (
            program(lab, "server.py", SERVER), lab.directory)
        body = "restart = \"1 in 5m\"\n%s\n%s" % (settings, CHECK)
        web = "group web {\nnodes = {alpha, beta}\neverywhere = yes\n%s\n%s\n}\n" % (server, body) if everywhere else \
            group_text("web", NODES, lab.floating(), body, first=server)
        self.c = cluster(timing=CALM, service=None, groups=[web, *others, more])
        self.client = lab.add_client()

    def start(self):
        self.c.start()
        return self

    def fault(self, name, on=True):
        (self.directory / name).touch() if on else (self.directory / name).unlink()

    def starts(self):
        return (self.directory / "starts").read_text().split()

    def status(self, address=None):
        url = "http://%s:8080/" % (address or self.c.address)
        return self.client.run("curl", "-s", "-m", "2", "-o", "/dev/null", "-w", "%{http_code}", url, check=False).stdout

    def wait_served(self, address=None):
        wait_for(lambda: self.status(address) == "200", 60, lambda: "clients are served:\n" + self.c["alpha"].haven("status").stdout)

    def wait_kept(self, names):
        wait_for(lambda: sum("the group keeps running" in self.c[name].log() for name in NODES) >= names, 60,
                 lambda: "the failed check is tolerated:\n" + self.c["alpha"].log()[-3000:])


def test_a_group_keeps_running_while_its_check_fails_on_every_node(lab, cluster):
    s = Site(lab, cluster).start()
    s.wait_served()
    s.fault("backend-down")
    s.wait_kept(1)
    starts = s.starts()
    wait_problem(s.c, "group-check-down")
    assert s.status() == "502"
    s.fault("backend-down", False)
    s.wait_served()
    assert s.starts() == starts


def test_an_everywhere_group_returns_on_all_nodes_after_a_shared_check_failure(lab, cluster):
    s = Site(lab, cluster, everywhere=True).start()
    addresses = [machine.address["front"] for machine in s.c.machines()]
    for address in addresses:
        s.wait_served(address)
    s.fault("backend-down")
    s.wait_kept(2)
    s.fault("backend-down", False)
    for address in addresses:
        s.wait_served(address)


@pytest.mark.parametrize("alone", [False, True], ids=["pair", "last-node"])
def test_a_group_that_fails_everywhere_is_retried_with_one_alert(lab, cluster, alone):
    alerts = os.path.join(lab.directory, "alerts")
    Path(alerts).touch()
    os.chmod(alerts, 0o666)
    script = program(lab, "alert", '#!/bin/sh\necho "$HAVEN_SUBJECT" >>%s\n' % shlex.quote(alerts))
    s = Site(lab, cluster, more="alert exec { command = %s  on = {down, up, moved} }\n" % script).start()
    s.wait_served()
    if alone:
        s.c.haven("standby", "beta")
    s.fault("broken")
    wait_for(lambda: len(s.starts()) >= 9, 60, s.starts)
    count = Path(alerts).read_text().split().count("web")
    wait_for(lambda: len(s.starts()) >= 13, 60, s.starts)
    assert 0 < count == Path(alerts).read_text().split().count("web")
    s.fault("broken", False)
    s.wait_served()


def test_give_up_keeps_a_failed_group_stopped_until_it_is_cleared(lab, cluster):
    s = Site(lab, cluster, "give-up = yes").start()
    s.wait_served()
    s.fault("backend-down")
    assert "haven clear web" in wait_problem(s.c, "group-failed")["remedy"]
    assert s.status() == "000"
    s.fault("backend-down", False)
    s.c.haven("clear", "web")
    s.wait_served()


def test_a_dependent_group_that_fails_everywhere_leaves_the_main_group_running(lab, cluster):
    helper = program(lab, "helper", "#!/bin/sh\nwhile [ ! -e %s/helper-broken ]; do sleep 0.1; done\nexit 1\n" % lab.directory)
    group = "group helper {\nnodes = {alpha, beta}\nwith = web\nprocess helper { command = %s }\n}\n" % helper
    s = Site(lab, cluster, others=[group]).start()
    s.wait_served()
    s.fault("helper-broken")
    wait_problem(s.c, "group-failed", group="helper")
    s.wait_served()
    starts = s.starts()
    s.fault("helper-broken", False)
    s.c.wait_group("helper", s.c.owner("web"))
    assert s.starts() == starts


def test_a_frozen_service_releases_its_lock_when_the_successor_fails_to_start(lab, cluster):
    command = "/usr/bin/flock -n -F %s/lock /bin/sleep 1000" % lab.directory
    first = 'process app { command = "%s"  ready-after = 1s }' % command
    c = cluster(timing=CALM, service=None, groups=[group_text("web", NODES, lab.floating(), "freeze-timeout = 1h", first=first)])
    c.start()
    c.wait_group("web", "alpha")
    lab.cut(c.machine("alpha"), "front")
    c.wait_group("web", "beta")


@pytest.mark.parametrize("removed_first", [False, True], ids=["corrected", "removed-and-added"])
def test_a_corrected_interface_name_makes_the_nodes_eligible(lab, cluster, removed_first):
    web = group_text("web", NODES, lab.floating())
    c = cluster(timing=CALM, service=None, groups=[web, group_text("other", NODES, lab.floating(112))])
    good = c.text

    def reload(text):
        c.reconfigure(text)
        for node in c.nodes.values():
            node.haven("reload")

    c.reconfigure(good.replace(web, web.replace("device = front", "device = ens18")))
    c.start(wait=False)
    for node in c.nodes.values():
        wait_for(lambda: "waiting for interface ens18" in node.log(), 30, node.log)
    c.wait_group("other")
    if removed_first:
        reload(good.replace(web, ""))
    reload(good)
    c.wait_group("web", "alpha")
    c.move_when_fit("web", "beta")


def test_node_that_keeps_losing_its_lease_is_reported(lab, cluster):
    """Each outage is too short for the problems no-quorum and group-not-running."""
    c = cluster(nodes=3, arbiter="none")
    c.start()
    for _ in range(3):
        c.wait_group("web", "alpha")
        lab.partition(*([machine] for machine in c.machines()))
        c.wait_status(lambda s: s["groups"][0]["state"] != "started", "alpha has lost its lease", ["alpha"])
        lab.heal()
    assert wait_problem(c, "lease-unstable", node="alpha")["severity"] == "service-down"
    wait_cleared(c, "lease-unstable")


def test_restarts_on_one_node_count_as_one_outage(lab, cluster):
    """Each attempt is too short for a problem, and the resource is stopped between them."""
    broken = Path(lab.directory, "broken")
    app = program(lab, "app", "#!/bin/sh\nwhile sleep 3; do test ! -e %s || exit 1; done\n" % broken)
    process = 'process app { command = "/bin/sh %s"  ready-after = 8s }' % app
    c = cluster(timing=CALM, service=None, groups=[group_text("web", NODES, lab.floating(), 'restart = "16 in 5m"', first=process)])
    c.start()
    c.wait_group("web", "alpha")
    broken.touch()
    wait_for(lambda: "restart 10 of 16" in c["alpha"].log(), 120, c["alpha"].log)
    assert sum(c[name].log().count("group-not-running (service-down)") for name in NODES) == 1  # The leader logs it.
    broken.unlink()
    wait_cleared(c, "group-not-running")
