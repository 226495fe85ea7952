"""One incident sends one message: the mails of an alert with default settings, and reminders, escalation and silences."""
import os
import re
import struct

import pytest

from lab import SerialCable, now, wait_for
from lab.alerts import AFTERMATH, recorder
from lab.haven import STEADY, group_text, haven_program, run
from lab.health import DETECTION, wait_cleared, wait_healthy, wait_problem
from lab.probe import ECHO_PORT, start_echo
from lab.tools import tool
from lab.upgrades import earlier_havend
from lab.watched import CHECK, WEB, checks, leader, quiet_for
from lab.witness import Witness

pytestmark = pytest.mark.memory
FLAP_PERIOD = int(os.environ.get("HAVEN_FLAP_SECONDS", "20"))  # 60 for a failure once a minute
DIRECTOR = """
group lb {
    nodes = {alpha, beta}
    director shop {
        backend = nft
        pool farm { %s  check tcp { %s } }
        virtual 10.77.0.111:80 { pool = farm }
    }
    address 10.77.0.111/24 { device = front }
}
"""
PAGES = """[Service]
ExecStart=/usr/bin/python3 -c 'import socket; s = socket.create_server(("", 80)); any(s.accept()[0].close() for _ in iter(int, 1))'
"""
FARM = """
group servers { nodes = {alpha, beta}  everywhere = yes  service pages { } }
group front {
    nodes = {alpha, beta}
    failback = manual
    mirror /var/www/html { loss = 10m }
    director farm {
        backend = nft
        masquerade = yes
        pool both {
            real 10.77.0.1:80 { }
            real 10.77.0.2:80 { }
            check tcp { interval = 500ms  timeout = 500ms  fall = 2 }
            check mirror { path = /var/www/html }
        }
        virtual 10.77.0.111:80 { pool = both }
    }
    address 10.77.0.111/24 { device = front }
}
"""


def mail_alert(post, more=""):
    return "alert mail { to = ops@post.lab  server = smtp://%s  %s }\n" % (post.machine.address["front"], more)


def subjects(post):
    return [re.sub(r"\s+", " ", mail[0]) for mail in post.mails()]


def start(c):
    c.start()
    wait_healthy(c)
    quiet_for(3)  # A start within two seconds before a failure would count as its consequence.
    return c


class Site:
    """Two directors and two real servers."""

    def __init__(self, lab, cluster, alerts):
        self.servers = [lab.add_client(name, ("back",)) for name in ("one", "two")]
        self.echoes = [start_echo(server, WEB) for server in self.servers]
        self.names = ["%s:%d" % (server.address["back"], WEB) for server in self.servers]
        self.c = cluster(service=None, extra=alerts, groups=[DIRECTOR % (" ".join("real %s { }" % n for n in self.names), CHECK)])
        for machine in self.c.machines():
            machine.run("sysctl", "-qw", "net.ipv4.ip_forward=1")
        start(self.c)

    def repair(self, i):
        self.echoes[i] = start_echo(self.servers[i], WEB)


def test_power_cut_and_return_are_two_mails(lab, cluster, post):
    program, received = recorder(lab, "program")
    c = start(cluster(extra=mail_alert(post) + program))
    c.power_cut("alpha")
    post.wait(1, "the mail about the failure", DETECTION)
    quiet_for(AFTERMATH)
    c.power_on("alpha")
    post.wait(2, "the mail about the recovery", DETECTION)
    c.wait_group("web", "alpha")
    quiet_for(AFTERMATH)
    failure, recovery = subjects(post)
    assert failure == "[lab] alpha is offline; web now runs on beta"
    assert recovery.startswith("[lab] alpha is online again; web ")
    assert {"down node-down alpha", "moved group-moved web", "up node-up alpha"} <= set(received())


def test_routine_work_sends_no_mail_until_a_node_stays_away(lab, cluster, post):
    events, received = recorder(lab, "events", "on = moved")
    c = cluster(extra=mail_alert(post) + events)
    clock = os.path.join(lab.directory, "wallclock")
    with open(clock, "wb") as f:
        f.write(struct.pack("=q", 0))
    c["beta"].wrap = ["env", "LD_PRELOAD=" + tool("wallclock.so"), "LAB_WALLCLOCK=" + clock]
    start(c)

    def shut_down():
        assert c["alpha"].stop() == 0
        c.wait_group("web", "beta", names=["beta"])
        c.power_cut("alpha")
        wait_problem(c, "node-offline", node="alpha")
        quiet_for(AFTERMATH)

    c["alpha"].haven("standby", "alpha")
    shut_down()
    c.power_on("alpha")
    c.wait_node("alpha", "standby")
    c["beta"].haven("online", "alpha")
    c.wait_group("web", "alpha")
    wait_healthy(c)
    quiet_for(AFTERMATH)
    shut_down()
    assert subjects(post) == [] and len(received()) >= 3

    with open(clock, "r+b") as f:
        f.write(struct.pack("=q", 600))
    post.wait(1, "the mail about the node that stays away", 2 * DETECTION)
    quiet_for(AFTERMATH)
    assert len(subjects(post)) == 1 and subjects(post)[0].startswith("[lab] alpha is offline; web ")


def test_witness_is_reported_only_if_it_stays_away(lab, cluster, post):
    witness, clock = Witness(lab), os.path.join(lab.directory, "wallclock")
    c = cluster(arbiter=witness.arbiter(), timing=STEADY, extra=mail_alert(post))
    with open(clock, "wb") as f:
        f.write(struct.pack("=q", 0))
    for node in c.nodes.values():
        node.wrap = ["env", "LD_PRELOAD=" + tool("wallclock.so"), "LAB_WALLCLOCK=" + clock]
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    witness.start()
    start(c)

    def shut_down():
        witness.kill()
        wait_problem(c, "arbiter-unreachable")
        quiet_for(2 * AFTERMATH)
        assert subjects(post) == []

    shut_down()
    witness.start()
    wait_healthy(c)
    quiet_for(AFTERMATH)
    shut_down()
    with open(clock, "r+b") as f:
        f.write(struct.pack("=q", 300))
    post.wait(1, "the mail about the witness that stays away", 2 * DETECTION)
    quiet_for(AFTERMATH)
    assert len(subjects(post)) == 1 and "witness" in subjects(post)[0]


def test_farm_sends_no_mail_for_a_planned_reboot_and_two_for_a_power_cut(servers, post):
    """The nodes are also the real servers, as in docs/farm.md."""
    c = start(servers(service=None, groups=[FARM], units={"pages": PAGES}, extra=mail_alert(post), var="64M",
                      prepare="mkdir -p /var/www/html; sysctl -qw net.ipv4.ip_forward=1"))
    c["beta"].haven("standby", "alpha")
    c.wait_group("front", "beta")
    quiet_for(AFTERMATH)
    c["alpha"].stop()
    c.power_cut("alpha")
    quiet_for(2 * AFTERMATH)
    c.power_on("alpha")
    c.wait_node("alpha", "standby", timeout=DETECTION)
    c["beta"].haven("online", "alpha")
    wait_healthy(c)
    quiet_for(AFTERMATH)
    assert subjects(post) == []

    c.power_cut("beta")
    post.wait(1, "the mail about the failure", DETECTION)
    quiet_for(3 * AFTERMATH)
    c.power_on("beta")
    wait_healthy(c)
    quiet_for(4 * AFTERMATH)
    assert subjects(post) == ["[lab] beta is offline; front now runs on alpha", "[lab] beta is online again; clients are served"]


def test_server_that_fails_ten_times_is_four_mails(lab, cluster, post):
    site = Site(lab, cluster, mail_alert(post))
    for i in range(10):
        began = now()
        site.echoes[0].kill()
        wait_problem(site.c, "real-server-down")
        if i < 2:
            post.wait(2 * i + 1, "the mail about the failure", DETECTION)
        else:
            quiet_for(2)  # The status can show a problem a second before the leader examines its incidents.
        site.repair(0)
        wait_cleared(site.c, "real-server-down")
        if i == 0:
            post.wait(2, "the mail about the first recovery", 2 * DETECTION)
        quiet_for(max(0, began + FLAP_PERIOD - now()))
    assert len(subjects(post)) == 3
    post.wait(4, "the mail about the lasting recovery", 3 * DETECTION)
    server = "real server " + site.names[0]
    assert subjects(post) == ["[lab] %s; lb runs on alpha" % text for text in (
        server + " is down", server + " is up again", "flapping: " + server + " is down", server + " is up again")]


@pytest.mark.parametrize("fault", ["cut", "silence"])
def test_leader_without_uplink_is_one_mail(lab, cluster, post, fault):
    c = start(cluster(timing=STEADY, extra=mail_alert(post)))
    first = leader(c)
    getattr(lab, fault)(c.machine(first), "front")
    post.wait(1, "the mail from the other node", 30)
    quiet_for(3 * AFTERMATH)
    assert len(subjects(post)) == 1 and first in subjects(post)[0] and "runs on " in subjects(post)[0]
    assert leader(c) == first


def test_node_with_only_a_serial_line_to_the_leader_reports_what_it_sees(lab, cluster, post):
    cable = SerialCable(lab, "alpha", "beta")
    c = start(cluster(arbiter="none", timing=STEADY, links={n: "serial = %s" % cable.end[n] for n in ("alpha", "beta")},
                      extra=mail_alert(post)))
    first = leader(c)
    lab.cut(c.machine(first))
    subject, body = post.wait(1, "the mail from the other node", DETECTION)[0][:2]
    assert leader(c) == first and "link" in body and "runs on " in subject


def test_outage_is_repeated_escalated_and_acknowledged(lab, cluster, post):
    again, repeated = recorder(lab, "again", "every = 3s")
    boss, escalated = recorder(lab, "boss", "unacknowledged = 10s")
    listed, events = recorder(lab, "listed", "on = {down, up, failing}  every = 3s")
    site = Site(lab, cluster, mail_alert(post) + again + boss + listed)
    c = site.c
    site.echoes[0].kill()
    post.wait(1, "the mail about the server", DETECTION)
    wait_for(lambda: repeated().count("failing problem lb") >= 2 and "failing problem lb" in events() and escalated(), DETECTION,
             lambda: str(repeated()))
    assert events().count("down problem lb") == 1 and escalated() == ["down problem lb"]
    c["beta"].haven("ack", "lb", "new disk")
    wait_for(lambda: "acknowledged problem lb" in repeated(), 30, lambda: str(repeated()))
    count = len(repeated())
    quiet_for(7)
    assert len(repeated()) == count

    # The acknowledgment does not cover the outage, and the first server does not count as recovered during it.
    site.echoes[1].kill()
    outage = "[lab] virtual service tcp 10.77.0.111:80 is down; lb is not serving clients"
    wait_for(lambda: outage in subjects(post), DETECTION, lambda: str(subjects(post)))
    quiet_for(45)
    assert not [line for line in repeated() + events() if line == "up problem lb"]
    for i in (0, 1):
        site.repair(i)
    wait_for(lambda: repeated().count("up problem lb") == 2 == escalated().count("up problem lb"), DETECTION, lambda: str(repeated()))
    wait_for(lambda: checks(c, leader(c))["marks"] == [], 30, "the acknowledgment has ended")


def test_silence_withholds_a_failure_until_it_ends(lab, cluster):
    default, received = recorder(lab, "default")
    listed, events = recorder(lab, "listed", "on = down  for = beta")
    site = Site(lab, cluster, default + listed)
    c, host = site.c, "@" + site.servers[0].address["back"]
    for wrong in ("@10.77.1.99", "gamma"):
        assert "there is no monitored object" in c.haven("silence", "1h", wrong, check=False).stderr
    assert "has no failure" in c.haven("ack", "lb", check=False).stderr
    c["alpha"].haven("silence", "1h", host, "beta")
    site.echoes[0].kill()
    c.power_cut("beta")
    for code in ("real-server-down", "node-offline"):
        wait_problem(c, code)
    quiet_for(AFTERMATH)
    assert received() == [] == events()
    c["alpha"].haven("enable", host)
    wait_for(lambda: received() == ["down problem lb"], 30, lambda: str(received()))
    c["alpha"].haven("enable", "beta")
    wait_for(lambda: received()[1:] == ["down node-down beta"] == events(), 30, lambda: str((received(), events())))
    c["alpha"].haven("drain", site.names[0])
    wait_for(lambda: received()[2:] == ["resolved problem lb"], DETECTION, lambda: "a drained server is not up: %s" % received())


def test_group_that_fails_over_is_one_mail(cluster, post):
    check = "check tcp { address = 10.77.0.111  port = %d  %s }" % (ECHO_PORT, CHECK)
    c = start(cluster(groups=[group_text("web", ["alpha", "beta"], "10.77.0.111", check)], extra=mail_alert(post)))
    c.echoes["alpha"].kill()
    post.wait(1, "the mail about the failover", DETECTION)
    quiet_for(3 * AFTERMATH)
    assert len(subjects(post)) == 1 and re.fullmatch(r"\[lab\] .*alpha.*; web now runs on beta", subjects(post)[0]), post.mails()


def test_restart_in_place_is_one_mail(lab, cluster, post):
    program, received = recorder(lab, "program")
    c = start(cluster(service="process", extra=mail_alert(post) + program))
    c.machine("alpha").kill(c.machine("alpha").pids("lab-echo"))
    post.wait(1, "the mail about the restart", DETECTION)
    quiet_for(AFTERMATH)
    assert len(subjects(post)) == 1 and re.fullmatch(r"\[lab\] recovered: web: .*echo.*; web runs on alpha", subjects(post)[0])
    assert received() == ["down group-broken web", "up group-restarted web"]


@pytest.mark.parametrize("variable", ["HAVEN_EARLIER_BUILD", "HAVEN_B7287E49_BUILD"])
@pytest.mark.parametrize("old_node_leads", [True, False])
def test_failures_are_reported_beside_an_earlier_release(lab, cluster, old_node_leads, variable):
    program, received = recorder(lab, "program")
    c = cluster(service="process", timing=STEADY, extra=program)
    c["beta"].program = earlier_havend(variable)
    start(c)
    wanted, other = ("beta", "alpha") if old_node_leads else ("alpha", "beta")
    if leader(c) != wanted:
        assert c[other].stop() == 0
        c.wait_status(lambda s: s["leader"] == wanted, "the other node leads")
        c[other].start()
    c.wait_well()
    c.move_when_fit("web", other)
    c.wait_group("web", other)
    wait_healthy(c)
    quiet_for(AFTERMATH)
    assert leader(c) == wanted
    c.machine(other).kill(c.machine(other).pids("lab-echo"))
    wait_for(lambda: "up group-restarted web" in received(), DETECTION, lambda: str(received()))
    assert received().count("down group-broken web") == 1
