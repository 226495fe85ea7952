"""haven restarts only services after a failed check, and holds a group with storage still when nothing helps (rule 52)."""
import os
from pathlib import Path

import pytest

import databases
import databases_haven
import shared_disks
from databases_haven import ENGINES, GROUP
from lab import wait_for
from lab.health import problems, wait_healthy, wait_problem
from lab.nodes import sh
from lab.remedies import PATIENCE, printed, run_on
from lab.upgrades import earlier_havend
from mirror_site import WWW, Site

pytestmark = pytest.mark.memory
attach = shared_disks.attach
shared = shared_disks.shared

# Exits while the file "broken" exists. Returns 500 after a request for /break, and while the file "backend-down" exists.
SHOP = '''import http.server, os, socketserver, sys
os.chdir(sys.argv[1])
with open("starts", "a") as f:
    f.write("start\\n")
if os.path.exists("broken"):
    sys.exit(1)
class Page(http.server.BaseHTTPRequestHandler):
    status = 200
    def do_GET(self):
        if self.path == "/exit":
            os._exit(1)
        if self.path == "/break":
            Page.status = 500
        self.send_response(500 if os.path.exists("backend-down") else Page.status)
        self.end_headers()
    def log_message(self, *_):
        pass
socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer(("", 8080), Page).serve_forever()
'''
# Does not start while the disk has the file "bad".
EXPORT = '''#!/bin/sh
case $1 in
start) echo start >>/mnt/data/starts; test ! -e /mnt/data/bad && : >/run/exported;;
stop) rm -f /run/exported;;
status) test -e /run/exported || exit 3;;
esac
'''


class Shop:
    """A database, a web application, an address and a check, running on alpha."""

    def __init__(self, request, lab, engine, programs=None):
        if databases_haven.missing(engine):
            pytest.skip(databases_haven.missing(engine))
        self.directory = Path(lab.directory)
        (self.directory / "shop.py").write_text(SHOP)
        c = self.c = databases_haven.make_cluster(lab, engine)
        request.node.haven_clusters = [c]
        c.reconfigure(c.text.replace("    address ", """    process app { command = "/usr/bin/python3 %s/shop.py %s"  start-timeout = 10s }
    check http { url = "http://127.0.0.1:8080/" }
    address """ % (lab.directory, lab.directory)))
        for name, program in (programs or {}).items():
            c[name].program = program
        c.start(timeout=120)
        c.wait_group(GROUP, "alpha", timeout=120)
        self.wait_in_sync()
        self.wait_served("alpha")
        self.client = lab.add_client()
        self.engine = engine

    def writer(self, host):
        writer = databases.Writer(self.client, self.engine, host, interval=0.1, retry=0.2, **ENGINES[self.engine].client)
        writer.wait_commit()
        return writer

    def wait_in_sync(self):
        self.c.wait_status(lambda s: all(copy["counts"] and copy["role"] in ("leads", "follows") for copy in s["groups"][0]["copies"]),
                           "both copies are in sync", timeout=120)

    def get(self, node, path="/"):
        return self.c.machine(node).run("curl", "-s", "-m", "5", "-w", "%{http_code}", "http://127.0.0.1:8080" + path, check=False).stdout

    def wait_served(self, node):
        wait_for(lambda: self.get(node) == "200", PATIENCE, self.c.story)
        self.c.wait_status(lambda s: s["groups"][0]["checks"][0]["state"] == "up", "the check is up", [node])

    def starts(self):
        return len((self.directory / "starts").read_text().split())

    def assignment(self):
        group = self.c["alpha"].status()["groups"][0]
        return group["node"], group["epoch"]

    def check_no_database_failure(self):
        assert "database server has failed" not in self.c["alpha"].log() + self.c["beta"].log()


def wait_held(c):
    """Returns the node that holds the first group, once all nodes say so."""
    def is_held(status):
        return status["groups"][0]["state"] == "failed" and "its storage stays on" in status["groups"][0]["text"] and \
            len(problems(status, "failure-recorded")) == 2
    return c.wait_status(is_held, "the group is held", timeout=120)["groups"][0]["node"]


@pytest.mark.parametrize("engine", list(ENGINES))
def test_a_failed_check_restarts_the_service_and_not_the_database(request, lab, engine):
    shop = Shop(request, lab, engine)
    assignment, writer = shop.assignment(), shop.writer(shop.c.address)
    shop.get("alpha", "/break")
    shop.wait_served("alpha")
    writer.wait_commit()
    writer.stop()
    assert (shop.assignment(), shop.starts()) == (assignment, 2)
    assert databases.check([writer]) > 0
    shop.check_no_database_failure()

    (shop.directory / "backend-down").touch()
    wait_for(lambda: "the group keeps running" in shop.c["beta"].log(), 120, shop.c.story)
    assert shop.starts() == 5  # one restart on each node, and the start on beta
    shop.check_no_database_failure()


def test_a_database_stays_writable_while_its_service_starts_nowhere(request, lab):
    shop = Shop(request, lab, "postgresql")
    c = shop.c
    (shop.directory / "broken").touch()
    shop.get("alpha", "/exit")
    holder = wait_held(c)
    assignment, starts = shop.assignment(), shop.starts()
    shop.wait_in_sync()
    writer = shop.writer(c.machine(holder).address["front"])
    wait_for(lambda: shop.starts() >= starts + 2, PATIENCE, c.story)
    assert wait_held(c) == holder
    writer.wait_commit()
    (shop.directory / "broken").unlink()
    c.wait_group(GROUP, holder)
    shop.wait_served(holder)
    writer.stop()
    assert shop.assignment() == assignment and databases.check([writer]) > 0
    shop.check_no_database_failure()


@pytest.mark.parametrize("earlier", ["alpha", "beta"])
def test_a_service_that_starts_nowhere_recovers_beside_an_earlier_release(request, lab, earlier):
    shop = Shop(request, lab, "postgresql", {earlier: earlier_havend()})
    writer = shop.writer(shop.c.address)
    (shop.directory / "broken").touch()
    shop.get("alpha", "/exit")
    shop.c.wait_status(lambda s: len(problems(s, "failure-recorded")) == 2, "both nodes have failed", timeout=120)
    starts = shop.starts()
    wait_for(lambda: shop.starts() >= starts + 2, PATIENCE, shop.c.story)
    (shop.directory / "broken").unlink()
    wait_for(lambda: "200" in (shop.get("alpha"), shop.get("beta")), PATIENCE, shop.c.story)
    writer.wait_commit(timeout=PATIENCE)
    writer.stop()
    assert databases.check([writer]) > 0


def test_a_mirror_replicates_a_repair_while_its_service_starts_nowhere(cluster):
    """The service counts as started before it exits."""
    s = Site(cluster, resources='process app { command = "/bin/sh -c \'while test ! -e %s/bad; do sleep 0.1; done; exit 1\'" }' % WWW)
    wait_healthy(s.c)
    s.sh("alpha", "touch bad")
    holder = wait_held(s.c)
    other = "alpha" if holder == "beta" else "beta"
    epoch = s.group(holder)["epoch"]
    s.sh(holder, "echo corrected >index.html")
    s.mirror(holder, "wait", "--timeout", "60s")
    assert s.sh(other, "cat index.html") == "corrected\n"
    assert (wait_held(s.c), s.group(holder)["epoch"]) == (holder, epoch)
    s.c.power_cut(holder)
    s.c.wait_status(lambda status: "its storage stays on " + other in status["groups"][0]["text"], "the survivor has the files", [other])
    s.sh(other, "rm bad")
    s.c.wait_group("site", other)


def break_service(lab, make_cluster):
    """Returns a pair whose service cannot start because of a file on the shared disk, and the node that has the disk."""
    script = Path(lab.directory, "export")
    script.write_text(EXPORT)
    os.chmod(script, 0o755)
    c = make_cluster("filesystem /mnt/data { device = /run/disk }\n script export { command = %s  status-interval = 1s }" % script,
                     ["disk"])
    sh(c, "alpha", "touch /mnt/data/bad; rm /run/exported")
    return c, wait_held(c)


def test_the_operator_can_repair_the_disk_of_a_service_that_starts_nowhere(lab, shared):
    c, holder = break_service(lab, shared)
    assert "script export did not start" in wait_problem(c, "resource-failed", node=holder)["cause"]
    assert wait_problem(c, "group-failed")["severity"] == "service-down"
    shell = c.machine(holder).start("shell", "sh", "-ec", "cd /mnt/data; : >starts; until [ $(wc -l <starts) -ge 2 ]; do sleep 0.2; done;"
                                    "rm bad; echo repaired; exec sleep 1000")
    wait_for(lambda: "repaired" in shell.output() or not shell.alive(), PATIENCE, c.story)
    c.wait_group("files", holder)
    assert shell.alive()


def test_the_commands_in_the_status_of_a_held_group_work(lab, shared):
    c, holder = break_service(lab, shared)
    other = "alpha" if holder == "beta" else "beta"
    [maintenance] = printed(c, holder, "marked-failed", "maintenance")
    run_on(c, holder, maintenance)
    sh(c, holder, "mountpoint /mnt/data")
    run_on(c, holder, maintenance.replace(" on", " off"))
    assert wait_held(c) == holder
    run_on(c, holder, printed(c, holder, "group-failed", "clear")[0], check=False)
    wait_for(lambda: wait_held(c) == other, PATIENCE, c.story)
    assert c[holder].stop() == 0
    c[holder].start()
    wait_for(lambda: wait_held(c) == holder, PATIENCE, lambda: "the restarted node is tried\n" + c.story())
    c.haven("stop", "files", "--wait")
    sh(c, holder, "! mountpoint /mnt/data")
