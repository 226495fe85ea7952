"""What the comments in docs/examples claim, as a client sees it. lab/examples.py says what is replaced.

test_shared_forms.py, test_farm.py and guest/test_director_guide.py have the examples with shared disks and with directors."""
import json
import os
import re
import sys

import pytest

from lab import Lab, now, wait_for
from lab.examples import answerer, load, read, wait_answer, write
from lab.haven import haven_program
from lab.post import Post
from lab.switch import Switch
from lab.tools import ROOT, run
from lab.watched import leader, quiet_for, wait_state
from lab.witness import Witness

pytestmark = pytest.mark.memory
WEB, SECOND = "10.0.0.111", "10.0.0.112"
# Records the body of each POST, and gives every name the address 10.0.0.111.
RECEIVER = """
import http.server, socket, threading
def resolve(address):
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    s.bind((address, 53))
    while True:
        query, peer = s.recvfrom(512)
        question = query[12:query.index(0, 12) + 5]
        s.sendto(query[:2] + bytes.fromhex("81800001000100000000") + question + bytes.fromhex("c00c000100010000003c00040a00006f"), peer)
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["Content-Length"])).decode().strip() + "\\n", end="", flush=True)
        self.send_response(204)
        self.end_headers()
    def log_message(self, *_):
        pass
for address in "10.1.0.53", "10.1.1.53":
    threading.Thread(target=resolve, args=(address,)).start()
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
"""


@pytest.fixture
def lab(request):
    with Lab(("front", "back", "far"), request.config.getoption("--keep"), ("10.0.0", "192.168.7", "192.168.8"), True) as made:
        yield made
        for check in made.final_checks:
            check()


def offline(command, name):
    return run(haven_program(), command, os.path.join(ROOT, "docs/examples", name + ".conf"))


def keeps_answering(c, node, address, port, seconds):
    end = now() + seconds
    while now() < end:
        assert answerer(c, address, port) == node
        quiet_for(0.5)


def returns_only_by_a_move(c, group, home, owner, port):
    c.power_on(home)
    c.wait_node(home, "online")
    keeps_answering(c, owner, SECOND, port, 8)
    c.haven("move", group, home)
    wait_answer(c, home, SECOND, port)


def test_one_serves_and_one_stands_by(cluster, lab):
    assert "is valid" in offline("check", "active-standby")
    assert re.search(r"(?m)^alpha +beta", offline("prove", "active-standby"))
    c = load(cluster, "active-standby", {"/usr/local/bin/page-me": "/bin/true"})
    alpha, beta = c.machines()
    c.start()
    wait_answer(c, "alpha", WEB)
    for net in "front", "back":
        lab.cut_pair(alpha, beta, net)
        keeps_answering(c, "alpha", WEB, 80, 5)
        c.wait_well()
        lab.heal()
    lab.silence(alpha)
    wait_answer(c, "beta", WEB)
    c.wait_group("web", state="stopped", names=["alpha"])
    c.power_cut("alpha")
    lab.heal()
    returned = c.power_on("alpha")
    wait_answer(c, "alpha", WEB, timeout=90)
    assert now() - returned > 60


def test_two_take_over_from_each_other(cluster, lab):
    c = load(cluster, "mutual-takeover")
    lab.clients[0].run("ip", "addr", "add", "2001:db8::200/64", "dev", "front", "nodad")
    c.start()
    for lost, web, mail in (None, "alpha", "beta"), ("alpha", "beta", "beta"), ("beta", "alpha", "alpha"):
        if lost:
            c.power_cut(lost)
        wait_answer(c, web, WEB)
        wait_answer(c, web, "2001:db8::111")
        wait_answer(c, mail, SECOND, 25)
        if lost == "alpha":
            c.power_on("alpha")
            wait_answer(c, "alpha", WEB)
    returns_only_by_a_move(c, "mail", "beta", "alpha", 25)


def test_a_spare_takes_over_whichever_fails(cluster, lab):
    assert "a node failure is detected after 100 ms" in offline("check", "two-active-one-spare")
    assert re.search(r"(?ms)^beta +gamma +alpha.*^alpha and beta .*all groups stop", offline("prove", "two-active-one-spare"))
    storage = write(lab, "storage", '#!/bin/sh\ncase $3 in start) touch /run/r0;; stop) rm -f /run/r0;; '
                                    'status) test -e /run/r0 && echo running || echo stopped;; esac\n')
    c = load(cluster, "two-active-one-spare", {"/etc/haven/storage": storage})
    for machine in c.machines():
        machine.run("sysctl", "-qw", "net.ipv4.ip_unprivileged_port_start=80")
    c.start()
    wait_answer(c, "alpha", WEB)
    wait_answer(c, "beta", SECOND, 5432)

    c.power_cut("alpha")
    wait_answer(c, "gamma", WEB)
    c.power_on("alpha")
    wait_answer(c, "alpha", WEB)
    c.power_cut("beta")
    wait_answer(c, "gamma", SECOND, 5432)
    returns_only_by_a_move(c, "database", "beta", "gamma", 5432)

    c.haven("standby", "alpha")
    wait_answer(c, "gamma", WEB)
    c.haven("standby", "beta", "--force")
    wait_answer(c, "gamma", SECOND, 5432)
    c.wait_group("web", state="stopped")
    assert not answerer(c, WEB)
    assert next(g for g in c["alpha"].status()["groups"] if g["name"] == "web")["code"] == "no-capacity"
    said = c.haven("explain", "web").stdout
    assert "gamma: eligible, 1 of 1 capacity units used by other groups, 1 needed" in said, said
    c.haven("online", "alpha")
    wait_answer(c, "alpha", WEB)


def test_the_node_with_the_database_fences_first(cluster, lab):
    switch = Switch(lab)
    os.chmod(switch.directory, 0o777)
    agent = write(lab, "bmc", "#!/bin/sh\nsed 's/^ip=.*21$/plug=alpha/; s/^ip=.*22$/plug=beta/' | %s\n" % switch.agent)
    password = write(lab, "password", "secret\n", 0o600)
    c = switch.cluster = load(cluster, "fence", {"fence_ipmilan": agent, "/etc/haven/bmc-password": password})
    for log in "calls", "probes":
        os.chmod(write(lab, "switch/" + log, ""), 0o666)
    c.start()
    for owner, other in ("alpha", "beta"), ("beta", "alpha"):
        c.move_when_fit("db", owner)
        wait_answer(c, owner, SECOND, 5432)
        lab.cut_pair(*c.machines())
        wait_for(lambda: switch.at, 30, "a node is powered off")
        keeps_answering(c, owner, SECOND, 5432, 5)
        assert list(switch.at) == [other]
        switch.at.clear()
        lab.heal()
        switch.release(other)
        c.power_on(other)
        c.wait_well()
    lab.silence(c.machine("beta"))
    c["beta"].freeze()
    wait_answer(c, "alpha", SECOND, 5432)
    assert list(switch.at) == ["beta"]


def test_the_witness_decides_over_either_route(cluster, lab):
    c = load(cluster, "two-nodes-and-a-witness")
    witness = Witness(lab, 9)
    c.start(wait=False)
    run(haven_program(), "keygen", lab.directory + "/mail.key")
    witness.config = write(lab, "witness.conf", read("witness/witness.conf").replace("/etc/haven/shop.key", c.key_path)
                           .replace("/etc/haven", lab.directory))
    witness.start()
    assert {"shop", "mail"} <= set(re.findall(r"\w+", witness.haven("status").stdout))
    for route, lost, other in ("front", "alpha", "beta"), ("far", "beta", "alpha"):
        c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "the witness can vote", timeout=60)
        c.move_when_fit("db", lost)
        wait_answer(c, lost, SECOND, 5432)
        lab.silence(witness.machine, route)
        lab.partition([c.machine(lost)], [c.machine(other), witness.machine])
        wait_answer(c, other, SECOND, 5432)
        lab.heal()
        c.wait_well()


def test_watches_and_alerts(cluster, lab):
    """The hours and minutes of the example are seconds here, and its office hours are not today. A lab machine has no journal."""
    if not os.path.exists("/usr/sbin/exim4"):
        pytest.skip("exim4 is not installed")
    c = load(cluster, "watch-and-alerts", {
        "smtp://mail.example.org": "smtp://10.0.0.201", "https://chat.example.org/hooks/ops": "http://10.0.0.202:8000/",
        "token-file = /etc/haven/chat-token": "",
        "mon-fri 8:00-18:00": run("env", "LC_ALL=C", "date", "-d3 days", "+%a").strip().lower(),
        "after  = 30s": "after  = 3s", "every  = 4h": "every  = 20s", "unacknowledged = 30m": "unacknowledged = 70s",
        "interval = 30s  timeout = 10s": "interval = 2s  timeout = 2s", "alert journal { }": ""})
    post, hosts = Post(lab), lab.add_client("hosts")
    behind = ["10.1.0.11", "10.1.0.12", "10.1.0.13", "10.1.0.53", "10.1.1.53", "192.0.2.10"]
    lab.batch(hosts.netns, ["addr add %s/32 dev lo" % address for address in behind])
    run("ip", "netns", "exec", lab.room, "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv4.conf.all.send_redirects=0",
        "net.ipv4.conf.front.send_redirects=0")
    lab.batch(lab.room, ["route add %s via %s" % (address, hosts.address["front"]) for address in behind])
    for port in 25, 80:
        hosts.serve("server", sys.executable, c.server, "hosts", port)
    chat = hosts.serve("receiver", sys.executable, "-c", RECEIVER)
    hosts.run("nft", "add table ip wall; add set ip wall closed { type ipv4_addr; }; add set ip wall strangers { type ipv4_addr; }; "
              "add chain ip wall in { type filter hook input priority 0; }; "
              "add rule ip wall in ip daddr @closed tcp dport 80 reject with tcp reset; "
              "add rule ip wall in ip saddr @strangers tcp dport 25 drop; add element ip wall strangers { 10.0.0.2 }")
    post.start()
    # The mail about an unreachable webhook would still be gathering when the first host fails.
    wait_for(lambda: hosts.run("ss", "-Hltn", "sport", "8000").stdout, 60, "the webhook's receiver listens")
    c.start()

    def mails(about, to="ops"):
        return [body for _, body, _, recipient in post.mails() if to in recipient and about in body]

    def chats(about):
        return [a for line in chat.output().splitlines() for a in json.loads(line)["alerts"] if about in json.dumps(a)]

    wait_answer(c, "alpha", WEB)
    for node, watched in (leader(c), "web:http@10.1.0.13"), (leader(c), "names:dns@10.1.1.53"), ("alpha", "partners:smtp@192.0.2.10"):
        wait_state(c, node, watched, "up")

    c.haven("silence", "2h", "@10.1.0.12", "new memory")
    hosts.run("nft", "add element ip wall closed { 10.1.0.11, 10.1.0.12, 10.1.0.13 }")
    wait_for(lambda: mails("10.1.0.11"), 60, "the team gets a mail")
    assert "10.1.0.13" in mails("10.1.0.11")[0]
    c.haven("ack", "web:http@10.1.0.11", "disk is on its way")
    wait_for(lambda: len(mails("failing  web:http@10.1.0.13")) > 1 and mails("10.1.0.13", "boss"), 120, "repeats and the escalation")
    assert "10.1.0.11" not in mails("failing  web:http@10.1.0.13")[-1] and not mails("10.1.0.11", "boss")
    assert len(chats("10.1.0.11")) == len(chats("10.1.0.13")) == 1

    first = leader(c)
    other = "beta" if first == "alpha" else "alpha"
    c.power_cut(first)
    repeated = len(mails("10.1.0.13"))
    wait_answer(c, other, WEB)
    wait_for(lambda: len(mails("10.1.0.13")) > repeated, 90, "the next leader continues")
    assert len(chats("10.1.0.11")) == len(chats("10.1.0.13")) == 1
    assert not mails("10.1.0.12") and not chats("10.1.0.12") and not mails("certificate") and not chats("192.0.2.10")
    if other == "beta":
        wait_state(c, "beta", "partners:smtp@192.0.2.10", "down")
    c.power_on(first)
    hosts.run("nft", "flush set ip wall closed; flush set ip wall strangers")
    wait_state(c, leader(c), "web:http@10.1.0.13", "up")

    wait_answer(c, "alpha", WEB)
    lab.cut_gateway(machine=c.machine("alpha"))
    wait_answer(c, "beta", WEB, timeout=60)
    lab.cut_gateway()
    wait_for(lambda: mails("router:ping"), 90, "the router is reported")
    quiet_for(20)
    assert not mails("10.1.1.53") and not mails("web:ping")
