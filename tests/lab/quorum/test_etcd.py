"""Two nodes and one key of an etcd."""
import os
import shutil
import sys
import time

import pytest

from lab import now, wait_for
from lab.etcd import Etcd

REFUSES = """
import http.server, socketserver, sys
class Refuses(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        body = sys.argv[2].encode()
        self.send_response(int(sys.argv[1]))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
socketserver.ThreadingTCPServer(("", 2379), Refuses).serve_forever()
"""
DEAD = 3  # seconds
TAKEN_WITHIN = 2  # after that: the rounds to etcd, the start
pytestmark = pytest.mark.memory  # its disk may take a second


@pytest.fixture
def etcd(lab):
    if not shutil.which("etcd"):
        pytest.skip("etcd-server is not installed")
    made = Etcd(lab)
    made.start()
    return made


def start(cluster, etcd):
    c = cluster(arbiter=etcd.arbiter(), timing={"heartbeat": "100ms", "dead": "%ds" % DEAD})
    c.start()
    c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "all votes are there")
    return c


@pytest.mark.skipif(not os.path.exists("/proc/self/autogroup"), reason="the kernel does not schedule by session")
def test_helper_and_server_have_priority_over_other_sessions(cluster, etcd):
    def session_level(machine, program):
        with open("/proc/%d/autogroup" % machine.pids(program)[0], encoding="ascii") as file:
            return int(file.read().split()[-1])

    alpha = start(cluster, etcd).machine("alpha")
    wait_for(lambda: session_level(alpha, "haven-etcd") == -15, 10, "the helper has raised its priority")
    assert session_level(etcd.machine, "etcd") == -15 and session_level(alpha, "haven-core") == 0


@pytest.mark.parametrize("blind", [None, "alpha"])
def test_a_split_leaves_the_service_on_exactly_one_side(cluster, etcd, prober, blind):
    c = start(cluster, etcd)
    a, b = c.machines()
    client = prober(c.address)
    client.wait_answer("alpha")
    if blind:
        c.lab.partition([c.machine(blind)], [etcd.machine])
    cut = c.lab.partition([a], [b])
    owner = "beta" if blind else "alpha"
    if blind:
        c.watcher.wait_holder(c.address, "beta", 5)
        assert c.watcher.taken(c.address, "beta", cut) < DEAD + TAKEN_WITHIN
    let_pass(2 * DEAD)  # in which both could have it: the guard looks
    # an etcd that stands still for long answers whoever asks then
    holders = wait_for(lambda: c.watcher.holders(c.address), 5, "somebody has it")
    assert holders == [owner] if blind else len(holders) == 1
    if holders == ["alpha"]:
        assert c.watcher.none_held(c.address, cut, now()) == 0, "whoever leads goes on without a pause"
    c.lab.heal()
    c.wait_group("web", "alpha")


def test_a_dead_node_is_replaced_and_a_lost_etcd_is_missed_by_nobody(cluster, etcd):
    c = start(cluster, etcd)
    q = c["alpha"].status()["quorum"]
    assert (q["arbiter"], q["strength"], q["votes"], q["needed"]) == ("etcd", "strong", 3, 2)
    begin = now()
    etcd.daemon.kill()
    c.wait_status(lambda s: "next failure" in s["quorum"]["survives"], "etcd is missed in the status", timeout=10)
    assert c.watcher.none_held(c.address, begin, now()) == 0
    etcd.start()
    c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "etcd is back")
    cut = c.power_cut("alpha")
    c.watcher.wait_holder(c.address, "beta", 6)
    assert c.watcher.taken(c.address, "beta", cut) < DEAD + TAKEN_WITHIN
    etcd.daemon.kill()
    wait_for(lambda: c.watcher.holders(c.address) == [], 6, "beta alone lets go")
    etcd.start()
    c.watcher.wait_holder(c.address, "beta", 6)


def test_a_key_that_was_deleted_is_no_vote_until_a_leader_writes_it_anew(cluster, etcd):
    c = start(cluster, etcd)
    c.power_cut("alpha")
    c.watcher.wait_holder(c.address, "beta", 6)
    etcd.ask("deleterange")
    wait_for(lambda: c.watcher.holders(c.address) == [], 6, "beta alone lets go")
    wait_for(lambda: "lost its state" in c["beta"].status()["quorum"]["survives"], 6, "the status says so")
    c.power_on("alpha")
    c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "the key is there again")


def says_why(node, core):
    """Its status; a core that has followed `core` may find no more than a key that is no vote."""
    code = node.status()["quorum"]["arbiter_code"]
    return code == "arbiter-state-outdated" or node.pid("core") != core and code == "arbiter-state-lost"


def test_an_older_copy_of_the_key_is_noticed_and_is_no_vote(cluster, etcd):
    c = start(cluster, etcd)
    copy = etcd.ask("range")["kvs"][0]["value"]
    c.power_cut("alpha")
    c.watcher.wait_holder(c.address, "beta", 6)
    core = c["beta"].pid("core")
    etcd.ask("put", value=copy)
    wait_for(lambda: c.watcher.holders(c.address) == [], 6, "beta alone lets go")
    wait_for(lambda: says_why(c["beta"], core), 6, "the status says why")
    c.power_on("alpha")
    c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "a leader has written it anew")
    c.wait_well()


def let_pass(seconds):
    until = now() + seconds
    wait_for(lambda: now() > until, seconds + 60, "%d s to pass" % seconds)


def fill(etcd):
    """As others do who keep their things there."""
    with pytest.raises(RuntimeError):
        for _ in range(200):
            etcd.ask("put", key="b3RoZXJz", value="QUJD" * 15000)


def test_a_node_that_is_away_for_long_does_not_fill_the_store(cluster, lab):
    """etcd keeps every value that it ever had, until it is compacted: the survivor goes on without writing, and
    does not mind if somebody else fills it, not even while the other node comes back."""
    etcd = Etcd(lab)
    etcd.start("--quota-backend-bytes", "2000000")
    c = cluster(arbiter=etcd.arbiter(), timing={"heartbeat": "20ms", "dead": "5s"})
    c.start()
    c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "all votes are there")

    def quiet():
        return "kvs" not in etcd.ask("range")

    def revision():
        return int(etcd.ask("range")["header"]["revision"])

    c.power_cut("beta")
    c.watcher.wait_holder(c.address, "alpha", 6)
    start = now()
    wait_for(quiet, 120, lambda: "alpha to renew without writing: %d revisions" % revision())
    first = revision()
    let_pass(5)  # 250 renewals
    assert revision() == first
    fill(etcd)
    # nothing can be written, and the machine is slow: the survivor asks late, and goes on
    helper = c["alpha"].freeze("haven-etcd")
    time.sleep(0.5)
    c["alpha"].thaw(helper)
    let_pass(5)  # longer than a lease
    assert c.watcher.none_held(c.address, start, now()) == 0
    c.power_on("beta")
    c.wait_well()
    c.wait_status(lambda s: "etcd is full" in s["quorum"]["text"], "in peace a full etcd is told", names=["beta"], timeout=60)
    # the leader asks etcd whenever beta is late, and says then what etcd has answered
    c.wait_status(lambda s: "etcd is full" in s["quorum"]["text"] or "space exceeded" in s["quorum"]["text"], "the leader tells it too",
                  names=["alpha"], timeout=60)
    assert c.watcher.none_held(c.address, start, now()) == 0


def make_room(etcd):
    etcd.call("kv/compaction", revision=etcd.ask("range")["header"]["revision"], physical=True)
    etcd.call("maintenance/defragment")
    for alarm in etcd.call("maintenance/alarm", action="GET")["alarms"]:
        etcd.call("maintenance/alarm", action="DEACTIVATE", **alarm)


def test_another_core_leads_again_when_a_full_store_has_room(cluster, lab):
    """Its vote has to be written; who only renews goes on."""
    etcd = Etcd(lab)
    etcd.start("--quota-backend-bytes", "2000000")
    c = cluster(arbiter=etcd.arbiter(), timing={"heartbeat": "20ms", "dead": "%ds" % DEAD})
    c.start()
    c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "all votes are there")
    c.power_cut("beta")
    wait_for(lambda: "kvs" not in etcd.ask("range"), 120, "alpha to renew without writing")
    fill(etcd)
    refused = c["alpha"].haven("restart", check=False)
    assert refused.returncode == 1 and "etcd is full" in refused.stderr and "nothing was changed" in refused.stderr, refused
    assert c.watcher.holders(c.address) == ["alpha"]
    c["alpha"].kill("core")
    wait_for(lambda: c.watcher.holders(c.address) == [], 10, "alpha to let go")
    c.wait_status(lambda s: "space exceeded" in s["quorum"]["text"], "why, in the status")
    make_room(etcd)
    c.watcher.wait_holder(c.address, "alpha", 30)
    assert c["alpha"].log().count("space exceeded") < 5, "it is said once"
    # alone still, but whoever follows can be elected
    c.wait_status(lambda s: s["groups"][0]["state"] == "started", "alpha to serve")
    core, start = c["alpha"].pid("core"), now()
    c["alpha"].haven("restart")
    wait_for(lambda: c["alpha"].pid("core") != core, 30, "another core")
    c.wait_status(lambda s: s["leader"] == "alpha" and s["groups"][0]["state"] == "started", "it leads")
    assert c.watcher.none_held(c.address, start, now()) == 0


def test_after_quiet_renewals_the_key_is_as_ever(cluster, etcd):
    c = cluster(arbiter=etcd.arbiter(), timing={"heartbeat": "20ms", "dead": "%ds" % DEAD})
    c.start()
    c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "all votes are there")
    c.power_cut("beta")
    wait_for(lambda: "kvs" not in etcd.ask("range"), 120, "alpha to renew without writing")
    # dead in the meantime, and alone again: nobody else has its vote
    c.power_cut("alpha")
    c.power_on("alpha")
    c.watcher.wait_holder(c.address, "alpha", 40)
    wait_for(lambda: "kvs" not in etcd.ask("range"), 120, "alpha to renew without writing")
    c.power_on("beta")
    c.wait_well()
    wait_for(lambda: "kvs" in etcd.ask("range"), 10, "alpha needs it no more, and says so")
    cut = c.power_cut("alpha")
    c.watcher.wait_holder(c.address, "beta", 6)
    assert c.watcher.taken(c.address, "beta", cut) < DEAD + TAKEN_WITHIN


REFUSALS = {  # what etcd says, by release: status, body, what people are to read
    "3.6": (400, '{"code":9,"message":"etcdserver: mvcc: database space exceeded"}', "mvcc: database space exceeded"),
    "3.5": (400, '{"error":"etcdserver: user name is empty","code":3}', "user name is empty"),
    "gateway": (400, "CommonName of client sending a request against gateway will be ignored", "CommonName of client"),
}


@pytest.mark.parametrize("release", REFUSALS)
def test_what_etcd_refuses_is_told_in_its_own_words(lab, cluster, release):
    status, body, words = REFUSALS[release]
    machine = lab.add_machine("etcd", 241, lab.networks)
    machine.serve("etcd", sys.executable, "-c", REFUSES, str(status), body)
    c = cluster(arbiter="arbiter etcd { endpoint = {http://%s:2379} }" % machine.address["front"])
    c.start()
    c.wait_status(lambda s: words in s["quorum"]["text"], "etcd's own words in the status", timeout=10)
