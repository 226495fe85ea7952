"""Every outage reaches a receiver that is busy, broken or throttling, and every key at a pager ends."""
import base64
import random
import sys
from pathlib import Path

import pytest

from lab import now, sleep, wait_for
from lab.alerts import Pager
from lab.clock import from_wall, run_process
from lab.files import program
from lab.haven import group_text
from lab.health import problems, wait_cleared, wait_healthy, wait_problem
from lab.pauses import pause
from lab.watched import leader, lines

pytestmark = pytest.mark.simulated
PAIR = ["alpha", "beta"]
SLOW_HEARTBEAT = {"heartbeat": "5s", "dead": "20s"}  # Every heartbeat costs processor time.
PASS = 5.1  # With that heartbeat, an idle haven-core examines its problems only this often.
# The file "reply" has the reply to a login.
SUBMISSION = """
import socketserver, ssl, sys, time
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(sys.argv[1] + "/crt", sys.argv[1] + "/key")
class Session(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.setsockopt(6, 1, 1)  # TCP_NODELAY, because a delayed acknowledgment takes real time
        with context.wrap_socket(self.request, server_side=True) as s, s.makefile() as commands:
            s.sendall(b"220 post.lab\\r\\n")
            for line in commands:
                reply = {"EHLO": "250-post.lab\\r\\n250 AUTH PLAIN", "AUTH": "334 ", "QUIT": "221 bye"}.get(line[:4], "250 OK")
                if sys.argv[2] in line:
                    with open(sys.argv[1] + "/logins", "a") as log:
                        print(self.client_address[0], time.time(), file=log)
                    reply = open(sys.argv[1] + "/reply").read()
                s.sendall(reply.encode() + b"\\r\\n")
socketserver.ThreadingTCPServer(("", 465), Session).serve_forever(None)
"""
APP = """#!/bin/sh
case $1 in
start) test ! -e /run/broken && touch /run/up;;
stop) test ! -e /run/stuck && rm -f /run/up;;
status) test -e /run/up || exit 3;;
esac
"""


def start(lab, cluster, extra, **more):
    app = "script app { command = %s }" % program(lab, "app", APP)
    c = cluster(extra=extra, groups=[group_text("web", PAIR, "10.77.0.111", first=app)], **more)
    c.start(timeout=90)
    sleep(10)
    return c


def set_outage(c, broken):
    for node in c.running():
        node.machine.run("sh", "-c", "touch /run/broken; rm -f /run/up" if broken else "rm /run/broken")


def dead_hosts(count):
    return "watch farm { hosts = {%s}  service ssh { check tcp { port = 22  interval = 5s } } }\n" % ", ".join(
        "127.0.1.%d" % (i + 1) for i in range(count))


@pytest.mark.parametrize("paused", ["beta", "gamma"])
def test_paused_node_does_not_announce_an_incident_again(lab, cluster, paused):
    pager = Pager(lab)
    c = start(lab, cluster, pager.section, nodes=3, arbiter="none")
    set_outage(c, True)
    wait_for(lambda: "group-broken" in c["alpha"].log(), 30, "the failure is noticed")
    sleep(0.5)

    def outage_passes():
        pager.wait_open("critical down web", 45)
        c["alpha"].machine.run("rm", "/run/broken")
        sleep(400)

    pause(lab, [c.machine(paused)], outage_passes)
    resumed = now()
    sleep(60)
    assert [r for r in pager.requests() if from_wall(r["at"]) >= resumed and r["action"] == "trigger" and r["subject"] == "web"] == []


def test_outage_overtakes_warnings_and_the_rate_limit(lab, cluster):
    pager = Pager(lab)
    c = start(lab, cluster, pager.section + dead_hosts(64))
    wait_problem(c, "alert-rate-limited")
    c.power_cut("beta")
    pager.wait_open("error down beta", 60)
    set_outage(c, True)
    pager.wait_open("critical down web", 45)
    set_outage(c, False)
    wait_for(lambda: "critical down web" not in pager.open(), 90, pager.open)
    assert sum(incident.startswith("warning") for incident in pager.open()) == 60


@pytest.mark.parametrize("status", ["400", "503"])
def test_outage_is_delivered_when_the_receiver_works_again(lab, cluster, status):
    pager = Pager(lab)
    c = start(lab, cluster, pager.section + dead_hosts(2))
    pager.wait_open("warning down farm:ssh@127.0.1.2", 30)
    sleep(10)
    pager.reply(status)
    set_outage(c, True)
    sleep(100)
    assert status in problems(c["alpha"].status(), "alert-undelivered")[0]["cause"]
    pager.reply("202")
    pager.wait_open("critical down web", 70)
    assert pager.accepted()[2]["severity"] == "critical"


def test_rate_limit_keeps_no_key_open(lab, cluster):
    pager = Pager(lab, 'most = "1 in 1h"')
    c = cluster(extra=pager.section)
    c.start()
    c.power_cut("beta")
    pager.wait_open("error down beta", 15)
    c.power_on("beta")
    wait_for(lambda: not pager.open(), 30, pager.open)


def test_new_outage_ends_the_retry_delay(lab, cluster):
    pager = Pager(lab)
    pager.reply("503")
    c = start(lab, cluster, pager.section + dead_hosts(1))
    sleep(150)
    pager.reply("202")
    set_outage(c, True)
    pager.wait_open("critical down web", 45)


def test_all_nodes_honor_retry_after(lab, cluster):
    pager = Pager(lab)
    c = start(lab, cluster, pager.section)
    pager.reply("429 60")
    set_outage(c, True)
    wait_for(lambda: len(pager.requests()) >= 2, 45 + 60, "the second request")
    sleep(1)
    c.power_cut(leader(c))
    pager.reply("202")
    pager.wait_open("critical down web", 61)
    times = [r["at"] for r in pager.requests()]
    assert [round(b - a) for a, b in zip(times, times[1:3])] == [60, 60]


def test_retry_after_ends_after_an_hour_or_at_a_reload(lab, cluster):
    pager = Pager(lab)
    pager.reply("429 86400")
    c = start(lab, cluster, pager.section, timing=SLOW_HEARTBEAT)
    c.power_cut("beta")
    sleep(3600 + 90)
    first, second = pager.requests()
    assert round(second["at"] - first["at"]) == 3600
    pager.reply("202")
    c["alpha"].haven("reload")
    pager.wait_open("error down beta", 1)


@pytest.mark.parametrize("settings, incident", [("", "critical blocked web"), ("on = blocked", "critical blocked web"),
                                                ("on = down", "critical down web"), ("on = problem", "critical problem web")])
def test_failed_stop_is_critical_and_every_key_ends(lab, cluster, settings, incident):
    pager = Pager(lab, settings)
    c = start(lab, cluster, pager.section)
    c.machine("alpha").run("touch", "/run/stuck")
    c.haven("move", "web", "beta", check=False)
    sleep(45)
    assert incident in pager.open() and all(r["action"] == "trigger" for r in pager.accepted())
    c.machine("alpha").run("rm", "/run/stuck")
    c.wait_group("web")
    c.haven("clear", "web")
    sleep(60)
    assert pager.open() == []


def test_split_brain_has_its_own_key(lab, cluster):
    pager = Pager(lab)
    c = start(lab, cluster, pager.section, arbiter="none")
    c.guard.allow(300, "a split without a third vote runs both")
    lab.cut_pair(*c.machines())
    sleep(30)
    offline = {r["key"] for r in pager.accepted()}
    lab.heal()
    sleep(60)
    split = [r for r in pager.accepted() if r["type"] == "split"]
    assert "critical" in [r["severity"] for r in split] and offline and offline.isdisjoint(r["key"] for r in split)
    assert pager.open() == []


def test_key_of_a_removed_watch_ends(lab, cluster):
    pager = Pager(lab)
    c = start(lab, cluster, pager.section + dead_hosts(2))
    wait_for(lambda: len(pager.open()) == 2, 30, pager.open)
    c.reconfigure(c.text.replace(dead_hosts(2), dead_hosts(1)))
    for node in c.running():
        node.haven("reload")
    sleep(5)
    assert pager.open() == ["warning down farm:ssh@127.0.1.1"] and len(pager.requests()) == 3


@pytest.mark.parametrize("seed", range(6))
def test_random_faults_are_reported_and_leave_no_key_open(lab, cluster, seed):
    choose = random.Random(seed).choice
    pager = Pager(lab)
    c = start(lab, cluster, pager.section, timing={"heartbeat": "1s", "dead": "4s"})
    for _ in range(5):
        pager.reply(choose(["202", "202", "400", "503", "429 20"]))
        victim, outage, duration = choose([*PAIR, None]), choose([True, False]), choose([5, 25, 70, 70])
        if victim:
            c.power_cut(victim)
        if outage:
            set_outage(c, True)
        sleep(duration)
        if duration == 70 and c.running()[0].status()["alerts"]["waiting"] == 0:
            assert not outage or any(incident.startswith("critical") for incident in pager.open()), pager.accepted()
            assert not victim or any(incident.endswith(victim) for incident in pager.open()), pager.accepted()
        if outage:
            set_outage(c, False)
        if victim:
            c.power_on(victim)
        sleep(choose([15, 40]))
    pager.reply("202")
    c.haven("clear", "web")
    wait_for(lambda: c["alpha"].status()["alerts"]["waiting"] == 0 and not pager.open(), 900, pager.open)


class Submission:
    """A mail server that requires a login."""

    def __init__(self, lab, reply):
        machine = lab.add_client("post")
        self.directory, address = Path(machine.directory), machine.address["front"]
        run_process(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", "key", "-out", "crt", "-subj", "/CN=post",
                     "-addext", "subjectAltName=IP:" + address], 30, cwd=self.directory).check_returncode()
        sleep(60)  # The certificate is valid from the real time on.
        (self.directory / "password").write_text("s3cret\n")
        self.reply(reply)
        self.server = machine.serve("smtp", sys.executable, "-Ic", SUBMISSION, machine.directory,
                                    base64.b64encode(b"\0haven\0s3cret").decode())
        self.section = ("alert mail {{ on = split  to = ops@post.lab  server = smtps://{0}  ca = {1}/crt  user = haven"
                        "  password-file = {1}/password }}\n".format(address, self.directory))

    def reply(self, text):
        (self.directory / "reply").write_text(text)

    def logins(self):
        """The times of alpha's logins."""
        return [from_wall(float(line.split()[1])) for line in lines(self.directory / "logins") if line.startswith("10.77.0.1 ")]


def test_node_logs_in_to_the_mail_server_once_an_hour(lab, cluster):
    post = Submission(lab, "235 welcome")
    c = start(lab, cluster, post.section, timing=SLOW_HEARTBEAT)
    wait_healthy(c)
    c.power_cut("beta")
    sleep(3600 + 35 + PASS)
    first, second = post.logins()
    assert 3600 <= second - first <= 3600 + 35 + PASS
    c["alpha"].haven("reload")
    wait_for(lambda: len(post.logins()) == 3, PASS, "the login after a reload")
    post.server.kill()
    wait_problem(c, "alert-not-ready", node="alpha")


@pytest.mark.parametrize("reply, attempts", [("454 too many logins", 1), ("535 wrong password", 2)])
def test_refused_login_doubles_the_interval_up_to_15_minutes(lab, cluster, reply, attempts):
    post, began = Submission(lab, reply), now()
    c = start(lab, cluster, post.section, timing=SLOW_HEARTBEAT)
    assert reply in wait_problem(c, "alert-not-ready", node="alpha")["cause"]
    c.power_cut("beta")
    sleep(began + 2040 - now())
    times = post.logins()[::attempts]
    assert [b - a for a, b in zip(times, times[1:])] == pytest.approx([2, 35, 70, 140, 280, 560, 900], abs=PASS)
    post.reply("235 welcome")
    c["alpha"].haven("reload")
    wait_cleared(c, "alert-not-ready")
