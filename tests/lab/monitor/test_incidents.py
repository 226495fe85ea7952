"""One incident sends one message: the mails of an alert with default settings, and reminders, escalation and silences."""
import re

import pytest

from lab import SerialCable, now, sleep, wait_for
from lab.alerts import AFTERMATH, Pager, recorder
from lab.haven import group_text, haven_program, run
from lab.health import DETECTION, wait_cleared, wait_healthy, wait_problem
from lab.probe import ECHO_PORT, start_echo
from lab.upgrades import earlier_havend
from lab.watched import WEB, checks, leader
from lab.witness import Witness

pytestmark = pytest.mark.simulated
# These times are those of haven-alerts(7) and docs/problems.md.
PLANNED_WORK, WITNESS_REBOOT, CLEAR_DELAY = 600, 300, 5
NODE_OFFLINE = 0.5 + 5
SERVER_DOWN, SERVER_UP = 3 + 3, 2 + CLEAR_DELAY
LATENCY = 4  # Problems and incidents are each examined once a second.
MAIL_LATENCY = LATENCY + 5  # the default of `gather`
FILE_CHECK = 'check command { command = "/usr/bin/test ! -e /run/broken" }'
DIRECTOR = """
group lb {
    nodes = {alpha, beta}
    director shop {
        backend = nft
        pool farm { %s  check tcp { } }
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
    sleep(3)  # A start within two seconds before a failure would count as its consequence.
    return c


class Site:
    """Two directors and two real servers."""

    def __init__(self, lab, cluster, alerts):
        self.servers = [lab.add_client(name, ("back",)) for name in ("one", "two")]
        self.echoes = [start_echo(server, WEB) for server in self.servers]
        self.names = ["%s:%d" % (server.address["back"], WEB) for server in self.servers]
        self.c = cluster(service=None, extra=alerts, groups=[DIRECTOR % " ".join("real %s { }" % n for n in self.names)])
        for machine in self.c.machines():
            machine.run("sysctl", "-qw", "net.ipv4.ip_forward=1")
        start(self.c)
        sleep(40)  # A director that has just started needs longer to confirm a recovery.

    def repair(self, i):
        self.echoes[i] = start_echo(self.servers[i], WEB)


def test_power_cut_and_return_are_two_mails(lab, cluster, post):
    program, received = recorder(lab, "program")
    c = start(cluster(extra=mail_alert(post) + program))
    c.power_cut("alpha")
    post.wait(1, "the mail about the failure", NODE_OFFLINE + MAIL_LATENCY)
    sleep(AFTERMATH)
    c.power_on("alpha")
    post.wait(2, "the mail about the recovery", CLEAR_DELAY + MAIL_LATENCY)
    c.wait_group("web", "alpha")
    sleep(AFTERMATH)
    failure, recovery = subjects(post)
    assert failure == "[lab] alpha is offline; web now runs on beta"
    assert recovery.startswith("[lab] alpha is online again; web ")
    assert {"down node-down alpha", "moved group-moved web", "up node-up alpha"} <= set(received())


def test_first_alert_gets_no_failure_that_has_ended(cluster, post):
    """`haven setup` adds the alerts last."""
    c = start(cluster())
    c.power_cut("beta")
    sleep(NODE_OFFLINE + LATENCY)
    c.power_on("beta")
    wait_healthy(c)
    sleep(2)
    c.reconfigure(c.text + mail_alert(post))
    for name in c.nodes:
        c[name].haven("reload")
    sleep(AFTERMATH)
    assert subjects(post) == []
    c.power_cut("beta")
    post.wait(1, "the mail about the second failure", NODE_OFFLINE + MAIL_LATENCY)
    assert subjects(post) == ["[lab] beta is offline; web runs on alpha"]


def test_routine_work_sends_no_mail_until_a_node_stays_away(lab, cluster, post):
    events, received = recorder(lab, "events", "on = moved")
    c = start(cluster(extra=mail_alert(post) + events))

    def shut_down():
        assert c["alpha"].stop() == 0
        c.wait_group("web", "beta", names=["beta"])
        cut = c.power_cut("alpha")
        wait_problem(c, "node-offline", node="alpha")
        sleep(AFTERMATH)
        return cut

    c["alpha"].haven("standby", "alpha")
    shut_down()
    c.power_on("alpha")
    c.wait_node("alpha", "standby")
    c["beta"].haven("online", "alpha")
    c.wait_group("web", "alpha")
    wait_healthy(c)
    sleep(AFTERMATH)
    left = shut_down()
    assert subjects(post) == [] and len(received()) >= 3

    sleep(PLANNED_WORK + AFTERMATH)
    assert PLANNED_WORK <= post.times()[0] - left <= PLANNED_WORK + MAIL_LATENCY
    assert len(subjects(post)) == 1 and subjects(post)[0].startswith("[lab] alpha is offline; web ")


def test_witness_is_reported_only_if_it_stays_away(lab, cluster, post):
    witness = Witness(lab)
    c = cluster(arbiter=witness.arbiter(), extra=mail_alert(post))
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    witness.start()
    start(c)

    def shut_down():
        witness.kill()
        wait_problem(c, "arbiter-unreachable")
        sleep(2 * AFTERMATH)
        assert subjects(post) == []

    shut_down()
    witness.start()
    wait_healthy(c)
    sleep(AFTERMATH)
    left = now()
    shut_down()
    sleep(WITNESS_REBOOT)
    assert WITNESS_REBOOT <= post.times()[0] - left <= WITNESS_REBOOT + LATENCY + MAIL_LATENCY
    assert len(subjects(post)) == 1 and "witness" in subjects(post)[0]


@pytest.mark.real_time
@pytest.mark.memory
def test_farm_sends_no_mail_for_a_planned_reboot_and_two_for_a_power_cut(servers, post):
    """The nodes are also the real servers, as in docs/farm.md."""
    c = start(servers(service=None, groups=[FARM], units={"pages": PAGES}, extra=mail_alert(post), var="64M",
                      prepare="mkdir -p /var/www/html; sysctl -qw net.ipv4.ip_forward=1"))
    c["beta"].haven("standby", "alpha")
    c.wait_group("front", "beta")
    sleep(AFTERMATH)
    c["alpha"].stop()
    c.power_cut("alpha")
    sleep(2 * AFTERMATH)
    c.power_on("alpha")
    c.wait_node("alpha", "standby", timeout=DETECTION)
    c["beta"].haven("online", "alpha")
    wait_healthy(c)
    sleep(AFTERMATH)
    assert subjects(post) == []

    c.power_cut("beta")
    post.wait(1, "the mail about the failure", DETECTION)
    sleep(3 * AFTERMATH)
    c.power_on("beta")
    wait_healthy(c)
    sleep(4 * AFTERMATH)
    assert subjects(post) == ["[lab] beta is offline; front now runs on alpha", "[lab] beta is online again; clients are served"]


@pytest.mark.parametrize("period", [20, 60])
def test_server_that_fails_ten_times_is_four_mails(lab, cluster, post, period):
    site = Site(lab, cluster, mail_alert(post))
    for i in range(10):
        began = now()
        site.echoes[0].kill()
        wait_problem(site.c, "real-server-down")
        if i < 2:
            post.wait(2 * i + 1, "the mail about the failure", MAIL_LATENCY)
        else:
            sleep(2)  # The status can show a problem a second before the leader examines its incidents.
        repaired = now()
        site.repair(0)
        wait_cleared(site.c, "real-server-down")
        if i == 0:
            post.wait(2, "the mail about the first recovery", CLEAR_DELAY + MAIL_LATENCY)
        sleep(max(0, began + period - now()))
    assert len(subjects(post)) == 3
    sleep(2 * period + AFTERMATH)
    assert 2 * period <= post.times()[3] - repaired <= 2 * period + SERVER_UP + MAIL_LATENCY
    server = "real server " + site.names[0]
    assert subjects(post) == ["[lab] %s; lb runs on alpha" % text for text in (
        server + " is down", server + " is up again", "flapping: " + server + " is down", server + " is up again")]


def test_flapping_lasts_while_the_failures_are_too_brief_to_be_confirmed(lab, cluster):
    program, received = recorder(lab, "program")
    site = Site(lab, cluster, program)
    for duration in [10, 10] + 5 * [3.2]:
        site.echoes[0].kill()
        sleep(duration)
        site.repair(0)
        sleep(25 - duration)
    assert [line.split()[0] for line in received()] == ["down", "up", "down", "flapping"]
    wait_for(lambda: received()[4:] == ["up problem lb"], 2 * 25, received)


@pytest.mark.parametrize("fault", ["cut", "silence"])
def test_leader_without_uplink_is_one_mail(lab, cluster, post, fault):
    c = start(cluster(extra=mail_alert(post)))
    first = leader(c)
    getattr(lab, fault)(c.machine(first), "front")
    post.wait(1, "the mail from the other node", 30 + MAIL_LATENCY)
    sleep(3 * AFTERMATH)
    assert len(subjects(post)) == 1 and first in subjects(post)[0] and "runs on " in subjects(post)[0]
    assert leader(c) == first


def test_node_with_only_a_serial_line_to_the_leader_reports_what_it_sees(lab, cluster, post):
    cable = SerialCable(lab, "alpha", "beta")
    c = start(cluster(arbiter="none", links={n: "serial = %s" % cable.end[n] for n in ("alpha", "beta")},
                      extra=mail_alert(post)))
    first = leader(c)
    lab.cut(c.machine(first))
    subject, body = post.wait(1, "the mail from the other node", DETECTION)[0][:2]
    assert leader(c) == first and "link" in body and "runs on " in subject


@pytest.mark.parametrize("cut", ["alpha", "beta"])
def test_incidents_that_both_sides_have_recorded_are_closed(lab, cluster, cut):
    """The serial line keeps one leader, but each node updates its own copy of the incidents. Only one of them reaches the pager."""
    cable, pager = SerialCable(lab, "alpha", "beta"), Pager(lab)
    c = start(cluster(arbiter="none", links={n: "serial = %s" % cable.end[n] for n in ("alpha", "beta")}, extra=pager.section))
    lab.cut(c.machine(cut))
    sleep(70)
    assert pager.open()
    lab.plug(c.machine(cut))
    sleep(180)
    assert pager.open() == []


def test_failure_from_an_old_copy_of_the_queue_is_closed(lab, cluster):
    """beta is off while alpha delivers the failure and its end. It then boots alone, and delivers the failure again."""
    pager = Pager(lab)
    c = start(cluster(arbiter="none", extra=pager.section, groups=[group_text("web", ["alpha", "beta"], "10.77.0.111", FILE_CHECK)]))
    pager.reply("429 60")
    for machine in c.machines():
        machine.run("touch", "/run/broken")
    wait_for(pager.requests, 60, "the first attempt")
    sleep(1)
    c.power_cut("beta")
    pager.reply("202")
    c.machine("alpha").run("rm", "/run/broken")
    sleep(120)
    assert pager.open() == ["error down beta"]
    c.power_cut("alpha")
    c.power_on("beta")
    pager.wait_open("critical down web", 30)
    c.power_on("alpha")
    sleep(20)
    c["alpha"].haven("clear", "web")
    sleep(400)
    assert pager.open() == []


def test_failed_switchover_is_no_outage(lab, cluster):
    pager = Pager(lab)
    app = "process app { command = \"/bin/sh -c 'sleep 1; test ! -e /run/broken && exec sleep 1d'\"  ready-after = 2s  warm = yes }"
    c = start(cluster(extra=pager.section, groups=[group_text("web", ["alpha", "beta"], "10.77.0.111", first=app, failback="manual")]))
    c.machine("beta").run("touch", "/run/broken")
    c["alpha"].haven("move", "web", "beta", check=False)
    sleep(60)
    assert {r["severity"] for r in pager.accepted() if r["action"] == "trigger"} == {"error"}


def test_outage_is_repeated_escalated_and_acknowledged(lab, cluster, post):
    again, repeated = recorder(lab, "again", "every = 3s")
    boss, escalated = recorder(lab, "boss", "unacknowledged = 10s")
    listed, events = recorder(lab, "listed", "on = {down, up, failing}  every = 3s")
    site = Site(lab, cluster, mail_alert(post) + again + boss + listed)
    c = site.c
    site.echoes[0].kill()
    post.wait(1, "the mail about the server", SERVER_DOWN + MAIL_LATENCY)
    wait_for(lambda: repeated().count("failing problem lb") >= 2 and "failing problem lb" in events() and escalated(), 10 + LATENCY,
             lambda: str(repeated()))
    assert events().count("down problem lb") == 1 and escalated() == ["down problem lb"]
    c["beta"].haven("ack", "lb", "new disk")
    wait_for(lambda: "acknowledged problem lb" in repeated(), LATENCY, lambda: str(repeated()))
    count = len(repeated())
    sleep(7)
    assert len(repeated()) == count

    # The acknowledgment does not cover the outage, and the first server does not count as recovered during it.
    site.echoes[1].kill()
    outage = "[lab] virtual service tcp 10.77.0.111:80 is down; lb is not serving clients"
    wait_for(lambda: outage in subjects(post), SERVER_DOWN + MAIL_LATENCY, lambda: str(subjects(post)))
    sleep(45)
    assert not [line for line in repeated() + events() if line == "up problem lb"]
    for i in (0, 1):
        site.repair(i)
    wait_for(lambda: repeated().count("up problem lb") == 2 == escalated().count("up problem lb"), SERVER_UP + LATENCY,
             lambda: str(repeated()))
    wait_for(lambda: checks(c, leader(c))["marks"] == [], LATENCY, "the acknowledgment has ended")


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
    sleep(AFTERMATH)
    assert received() == [] == events()
    c["alpha"].haven("enable", host)
    wait_for(lambda: received() == ["down problem lb"], LATENCY, lambda: str(received()))
    c["alpha"].haven("enable", "beta")
    wait_for(lambda: received()[1:] == ["down node-down beta"] == events(), LATENCY, lambda: str((received(), events())))
    c["alpha"].haven("drain", site.names[0])
    wait_for(lambda: received()[2:] == ["resolved problem lb"], CLEAR_DELAY + LATENCY,
             lambda: "a drained server is not up: %s" % received())


def test_group_that_fails_over_is_one_mail(cluster, post):
    check = "check tcp { address = 10.77.0.111  port = %d }" % ECHO_PORT
    c = start(cluster(groups=[group_text("web", ["alpha", "beta"], "10.77.0.111", check)], extra=mail_alert(post)))
    c.echoes["alpha"].kill()
    post.wait(1, "the mail about the failover", SERVER_DOWN + MAIL_LATENCY)
    sleep(3 * AFTERMATH)
    assert len(subjects(post)) == 1 and re.fullmatch(r"\[lab\] .*alpha.*; web now runs on beta", subjects(post)[0]), post.mails()


def test_restart_in_place_is_one_mail(lab, cluster, post):
    program, received = recorder(lab, "program")
    c = start(cluster(service="process", extra=mail_alert(post) + program))
    c.machine("alpha").kill(c.machine("alpha").pids("lab-echo"))
    post.wait(1, "the mail about the restart", CLEAR_DELAY + MAIL_LATENCY)
    sleep(AFTERMATH)
    assert len(subjects(post)) == 1 and re.fullmatch(r"\[lab\] recovered: web: .*echo.*; web runs on alpha", subjects(post)[0])
    assert received() == ["down group-broken web", "up group-restarted web"]


@pytest.mark.parametrize("old_node_leads", [True, False])
def test_failures_are_reported_beside_an_earlier_release(lab, cluster, old_node_leads):
    program, received = recorder(lab, "program", None)
    c = cluster(service="process", extra=program)
    c["beta"].program = earlier_havend()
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
    sleep(AFTERMATH)
    assert leader(c) == wanted
    c.machine(other).kill(c.machine(other).pids("lab-echo"))
    wait_for(lambda: "up group-restarted web" in received(), DETECTION, lambda: str(received()))
    assert received().count("down group-broken web") == 1
