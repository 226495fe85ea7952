"""Readiness matrix: every node reports an arbiter that could not vote, before the vote is needed."""
import base64
import os
import shutil
import sys

import pytest

from lab import wait_for
from lab.etcd import Etcd
from lab.haven import CALM, haven_program
from lab.health import problems, wait_healthy, wait_problem
from lab.tools import run
from lab.witness import Witness

pytestmark = pytest.mark.memory

# Forwards requests to the URL argv[1]. While the file argv[2] exists, it refuses transactions as etcd does for a read-only user.
READ_ONLY_PROXY = """
import http.server, os, socketserver, sys, urllib.request
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
class Proxy(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        request = self.rfile.read(int(self.headers["Content-Length"]))
        refused = self.path.endswith("/txn") and os.path.exists(sys.argv[2])
        body = b'{"code":7,"message":"etcdserver: permission denied"}' if refused else opener.open(sys.argv[1] + self.path, request).read()
        self.send_response(403 if refused else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
socketserver.ThreadingTCPServer(("", 2479), Proxy).serve_forever()
"""


def wait_on_both(c, code):
    """Both nodes have the problem, and list each other's. Returns the cause."""
    return [wait_problem(c, code, node=name, severity="redundancy-lost") for name in ("alpha", "beta")][0]["cause"]


def test_ping_targets_that_do_not_answer(lab, cluster):
    second = lab.add_client("router")
    target = second.address["front"]
    c = cluster(arbiter="arbiter ping { target = {%s, %s} }" % (lab.gateway(), target), timing=CALM)
    c.start()
    wait_healthy(c)

    def warnings(name):
        return c.machine(name).run(haven_program(), "check", c.config_path(name)).stderr

    assert "arbiter ping" not in warnings("beta")
    lab.silence(second)
    lab.cut_gateway(machine=c.machine("beta"))
    assert "target %s does not answer" % target in warnings("alpha") and lab.gateway() not in warnings("alpha")
    assert lab.gateway() in wait_problem(c, "arbiter-unreachable", node="beta", severity="redundancy-lost")["cause"]
    wait_problem(c, "ping-target-unreachable", node="alpha", object="ping-target " + target, severity="warning")
    status = c["alpha"].status()
    assert not problems(status, "arbiter-unreachable", node="alpha") and not problems(status, "ping-target-unreachable", node="beta")
    lab.heal()
    wait_healthy(c)
    assert c.owner() == "alpha"


@pytest.fixture
def witnessed(lab, cluster):
    witness = Witness(lab)
    c = cluster(arbiter=witness.arbiter(), timing=CALM)
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    witness.start()
    c.start()
    wait_healthy(c)
    return c, witness


def test_a_witness_that_is_unreachable_or_has_another_key(lab, witnessed):
    c, witness = witnessed
    lab.cut_pair(c.machine("beta"), witness.machine)
    assert "does not respond" in wait_problem(c, "arbiter-unreachable", node="beta", object="arbiter witness")["cause"]
    assert not problems(c["alpha"].status(), "arbiter-unreachable", node="alpha")
    lab.heal()
    wait_healthy(c)

    other = os.path.join(lab.directory, "other.key")
    run(haven_program(), "keygen", other)
    for key in other, c.key_path:
        witness.kill()
        witness.serve("lab", key)
        witness.start()
        if key == other:
            assert "different key" in wait_on_both(c, "arbiter-key-mismatch")
    wait_healthy(c)


def test_a_witness_that_cannot_write_or_has_lost_its_state(witnessed):
    c, witness = witnessed
    os.chmod(witness.state_dir, 0o500)
    assert "Permission denied" in wait_on_both(c, "arbiter-unwritable")
    os.chmod(witness.state_dir, 0o700)
    wait_healthy(c)

    c.power_cut("beta")
    witness.kill()
    witness.lose_state()
    witness.start()
    wait_problem(c, "arbiter-state-lost")
    c.power_on("beta")
    wait_healthy(c)


def test_a_witness_that_was_restored_from_a_backup(witnessed):
    c, witness = witnessed
    witness.keep_state()
    c.power_cut("alpha")
    c.wait_status(lambda s: s["leader"] == "beta" and s["groups"][0]["state"] == "started", "beta leads with the witness's vote")
    witness.kill()
    witness.restore_state()
    witness.start()
    wait_problem(c, "arbiter-state-outdated")
    c.power_on("alpha")
    wait_healthy(c)


@pytest.fixture
def etcd(lab):
    if not shutil.which("etcd"):
        pytest.skip("etcd-server is not installed")
    server = Etcd(lab)
    server.start()
    return server


@pytest.fixture
def with_etcd(cluster, etcd):
    c = cluster(arbiter=etcd.arbiter(), timing=CALM)
    c.start()
    wait_healthy(c)
    return c, etcd


def test_an_etcd_that_is_full_or_has_a_foreign_value(with_etcd):
    c, etcd = with_etcd
    header = etcd.ask("range")["header"]
    alarm = {"memberID": header["member_id"], "alarm": "NOSPACE"}
    etcd.call("maintenance/alarm", action="ACTIVATE", **alarm)
    cause = wait_on_both(c, "arbiter-unwritable")
    assert "NOSPACE" in cause or "space exceeded" in cause
    etcd.call("maintenance/alarm", action="DEACTIVATE", **alarm)
    wait_healthy(c)

    etcd.ask("put", value=base64.b64encode(b"another program's value").decode())
    assert "not written by haven" in wait_on_both(c, "arbiter-state-invalid")
    etcd.ask("deleterange")
    wait_healthy(c)


def test_an_etcd_without_a_quorum(with_etcd):
    c, etcd = with_etcd
    etcd.call("cluster/member/add", peerURLs=["http://127.0.0.1:2381"])  # the second member never starts
    wait_on_both(c, "arbiter-unreachable")
    c.wait_status(lambda s: any("no leader" in p["cause"] for p in problems(s, "arbiter-unreachable")), "etcd's error is quoted")
    etcd.daemon.kill()
    etcd.start("--force-new-cluster")
    wait_healthy(c)


def test_an_etcd_that_permits_only_reading(lab, cluster, etcd):
    """The write test finds this in normal operation, and changes nothing in etcd."""
    read_only = os.path.join(lab.directory, "read-only")
    etcd.machine.serve("proxy", sys.executable, "-c", READ_ONLY_PROXY, etcd.url, read_only)
    c = cluster(arbiter=etcd.arbiter().replace(":2379", ":2479"), timing={"heartbeat": "2s", "dead": "10s"})
    c.start()
    wait_healthy(c)
    with open(read_only, "w", encoding="ascii"):
        pass
    assert "permission denied" in wait_on_both(c, "arbiter-unwritable")
    before = etcd.ask("range")["kvs"][0]["value"]
    os.unlink(read_only)
    wait_healthy(c)
    assert etcd.ask("range")["kvs"][0]["value"] == before


def test_a_disk_with_records_of_another_key(lab, cluster):
    image = os.path.join(lab.directory, "arbiter.disk")
    c = cluster(arbiter="arbiter disk { device = %s  dead = 3s  link = no }" % image, timing=CALM)
    run(haven_program(), "disk", "init", image, "-c", c.config_path("alpha"), "--nodes", "2")
    c.start()
    c.power_cut("beta")
    wait_for(lambda: "renewal" in run(haven_program(), "disk", "show", "--json", image), 30, "alpha has written a record")
    c.power_cut("alpha")
    os.rename(c.key_path, c.key_path + ".old")
    run(haven_program(), "keygen", c.key_path)
    for name in c.nodes:
        c.power_on(name)
    assert "different cluster key" in wait_on_both(c, "arbiter-key-mismatch")
    c.power_cut_all()
    os.rename(c.key_path + ".old", c.key_path)
    for name in c.nodes:
        c.power_on(name)
    wait_healthy(c)


def test_a_node_that_is_heard_only_through_the_disk_reports_nothing(lab, cluster):
    image = os.path.join(lab.directory, "arbiter.disk")
    c = cluster(arbiter="arbiter disk { device = %s  dead = 10s }" % image, timing={"dead": "10s"})
    run(haven_program(), "disk", "init", image, "-c", c.config_path("alpha"), "--nodes", "2")
    c.start()
    c.wait_status(lambda s: s["groups"][0]["survives"] is True, "the nodes have exchanged their reports")
    lab.cut_pair(*c.machines())
    for name, other in (("alpha", "beta"), ("beta", "alpha")):
        wait_problem(c, "report-missing", [name], node=other)
    lab.heal()
    c.wait_status(lambda s: not problems(s, "report-missing"), "the reports arrive again")


def test_a_disk_that_is_read_only_or_overwritten(lab, cluster):
    image = os.path.join(lab.directory, "arbiter.disk")
    with open(image, "wb") as f:
        f.truncate(4 << 20)
    device = run("losetup", "--find", "--show", image).strip()
    try:
        c = cluster(arbiter="arbiter disk { device = %s  dead = 3s  link = no }" % device, timing=CALM)
        run(haven_program(), "disk", "init", device, "-c", c.config_path("alpha"), "--nodes", "2")
        c.start()
        wait_healthy(c)
        run("blockdev", "--setro", device)
        assert device + " cannot be written" in wait_on_both(c, "arbiter-unwritable")
        run("blockdev", "--setrw", device)
        wait_healthy(c)

        with open(device, "r+b", buffering=0) as f:
            header = os.pread(f.fileno(), 4096, 0)
            os.pwrite(f.fileno(), bytes(4096), 0)
            os.fsync(f.fileno())
            wait_on_both(c, "arbiter-state-invalid")
            os.pwrite(f.fileno(), header, 0)
            os.fsync(f.fileno())
        wait_healthy(c)
    finally:
        run("blockdev", "--setrw", device)
        run("losetup", "--detach", device)
