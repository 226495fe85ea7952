"""The delays of a minute or more that the manual promises for helper programs, databases and mirrors."""
import json
import os
import sys

import pytest

import mirror_site
from lab import now, sleep, wait_for
from lab.dashboard import certificate, fetch, set_password
from lab.fake_database import FakeDatabase
from lab.files import program
from lab.haven import group_text, haven_program, run
from lab.health import problems, wait_healthy, wait_problem
from lab.tools import built
from lab.watched import lines
from lab.witness import Witness

pytestmark = pytest.mark.simulated
SLOW_HEARTBEAT = {"heartbeat": "5s", "dead": "20s"}  # These delays do not depend on the heartbeat, which costs processor time.
HOUR = 3600


def recorder(lab, body):
    """Returns a program that any user can run, and a function for the lines that it has logged with `note`."""
    log = program(lab, "notes", "")
    os.chmod(log, 0o666)
    return program(lab, "recorder", '#!/bin/sh\nnote() { echo "$(date +%%s) $*" >>%s; }\n%s\n' % (log, body)), lambda: lines(log)


def times(notes, text):
    return [int(line.partition(" ")[0]) for line in notes() if line.partition(" ")[2] == text]


def gaps(moments):
    return [b - a for a, b in zip(moments, moments[1:])]


def secret(lab, text):
    path = program(lab, "secret", text + "\n")
    os.chmod(path, 0o600)
    return path


def test_fence_device_that_refuses_the_login_is_asked_every_15_minutes(lab, cluster):
    agent, notes = recorder(lab, "grep -q action=metadata && exit; note $(hostname); echo 'login failed' >&2; exit 1")
    c = cluster(timing=SLOW_HEARTBEAT, extra="fence ipmi { agent = %s  node = beta  password-file = %s }\n" % (agent, secret(lab, "old")))
    c.start(timeout=120)
    sleep(2000)
    first, second, *later = gaps(times(notes, "alpha"))
    assert first + second < 60 and len(later) == 2 and all(900 <= gap <= 902 for gap in later), notes()
    secret(lab, "corrected")
    wait_for(lambda: len(times(notes, "alpha")) > 5, 20, "a query with the new password")


def test_session_ends_after_an_idle_hour_or_after_twelve_hours(lab, cluster):
    url = "https://10.77.0.1:6943"
    c = cluster(nodes=1, arbiter="none", timing=SLOW_HEARTBEAT, service=None, watch=False,
                extra="web { address = 10.77.0.1  users = %s/users  certificate = %s/web.pem }\n" % (lab.directory, lab.directory))
    certificate(c)
    set_password(c, "correct horse")
    c.start(wait=False)
    c.let_others_in()
    client = lab.add_client()
    wait_for(lambda: fetch(client, url + "/node")[0] == 200, 30, "haven-web")

    def ask(session, path="/status", *more):
        jar = os.path.join(client.directory, session)
        return fetch(client, url + path, "-H", "X-Haven: page", "-b", jar, "-c", jar, *more)[0]

    for session in ("idle", "active"):
        assert ask(session, "/login", "-d", json.dumps({"user": "anna", "password": "correct horse"})) == 200
    began = now()
    sleep(HOUR - 5)
    assert ask("active") == 200
    sleep(5)
    assert ask("idle") == 401
    for half_hour in range(3, 25):
        sleep(began + half_hour * HOUR / 2 - 5 - now())
        assert ask("active") == 200
    sleep(5)
    assert ask("active") == 401


def test_command_of_a_director_is_killed_after_a_minute(lab, cluster):
    command, notes = recorder(lab, "note began; exec sleep infinity")
    director = """director front { backend = nft  virtual 10.77.0.111:80 { pool = farm }
        pool farm { real 10.77.0.1:80 { on-down = %s }  check tcp { } } }""" % command
    c = cluster(nodes=1, arbiter="none", service=None, groups=[group_text("lb", ["alpha"], "10.77.0.111", first=director)])
    c.machine("alpha").run("sysctl", "-qw", "net.ipv4.ip_forward=1")
    c.start(wait=False)
    wait_for(notes, 30, "the command runs", 0.1)
    sleep(59)
    assert c.machine("alpha").pids("sleep")
    wait_for(lambda: not c.machine("alpha").pids("sleep"), 2, "the command is killed")


# Cloud providers

def provider_pair(lab, cluster, command):
    witness = Witness(lab)
    c = cluster(timing=SLOW_HEARTBEAT, arbiter=witness.arbiter(), service=None, groups=["""group web { nodes = {alpha}
        address 203.0.113.10/32 { device = front  provider = script  provider-command = %s  provider-credentials = %s } }
        """ % (command, secret(lab, "old"))])
    c.let_others_in()
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    witness.start()
    c.start(wait=False)
    return c


def test_throttled_provider_script_is_paused_for_up_to_two_minutes(lab, cluster):
    command, notes = recorder(lab, "note $1; [ $1 != assign ] || exit 75; echo nowhere")
    provider_pair(lab, cluster, command)
    sleep(900)
    pauses = gaps(times(notes, "assign"))
    assert pauses == sorted(pauses) and pauses[-3:] == [120] * 3, pauses


def test_readiness_check_reads_credentials_that_are_ten_minutes_old(lab, cluster):
    command, notes = recorder(lab, "[ $1 != check ] || note $(cat); echo here")
    provider_pair(lab, cluster, command)
    wait_for(notes, 120, "the first call")
    secret(lab, "new")
    sleep(700)
    old, new = times(notes, "old"), times(notes, "new")
    assert new and old[-1] - old[0] <= 600 <= new[0] - old[0], " ".join(notes())


# Databases

def test_error_that_returns_with_the_primary_delays_the_next_failover_by_ten_minutes(lab, cluster):
    db = FakeDatabase(lab, cluster)
    db.set_flag("alpha", "refusing")
    db.c.wait_group("db", "beta", timeout=60)
    db.c.haven("clear", "db")
    wait_healthy(db.c)
    db.c.power_cut("beta")
    db.c.wait_group("db", "alpha")
    returned = now()
    db.c.power_on("beta")
    sleep(returned + 599 - now())
    assert db.c.owner("db") == "alpha" and problems(db.c["beta"].status(), "data-server-refusing")
    db.c.wait_group("db", "beta", timeout=5)


def test_unit_waits_15_minutes_for_permission_to_start(lab):
    """A haven-data that waits for a primary accepts the request, and does not answer."""
    machine = lab.add_node("alpha")
    machine.run("mkdir", "/run/haven-unit")
    machine.serve("data", sys.executable, "-Ic", "import socket, time; s = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)\n"
                  "s.bind('/run/haven-unit/db.main.socket'); s.listen(); client = s.accept(); time.sleep(3600)")
    began = now()
    done = machine.run(built("haven-unit"), "ask", "db.main", "root", "mariadb.service", check=False, timeout=1000)
    assert done.returncode == 255 and "is not ready" in done.stderr and 900 <= now() - began <= 901


# Mirrors

def mirrored_pair(cluster, settings=""):
    s = mirror_site.Site(lambda *names, **named: cluster(*names, timing=SLOW_HEARTBEAT, **named), settings=settings)
    s.wait_alike("alpha")
    return s


def test_failed_on_change_command_is_repeated_at_intervals_up_to_ten_minutes(lab, cluster):
    command, notes = recorder(lab, "[ -e $HAVEN_MIRROR/new ] || exit 0; note failed; exit 1")
    mirrored_pair(cluster, "on-change = " + command).sh("alpha", "touch new")
    sleep(1300)
    assert gaps(times(notes, "failed")) == pytest.approx([10, 20, 40, 80, 160, 320, 600], abs=1)


def test_on_change_command_is_killed_after_five_minutes(lab, cluster):
    command, notes = recorder(lab, "[ -e $HAVEN_MIRROR/new ] || exit 0; note began; exec sleep infinity")
    s = mirrored_pair(cluster, "on-change = " + command)
    s.sh("alpha", "touch new")
    wait_for(notes, 10, "the command runs")
    sleep(299)
    assert s.c.machine("beta").pids("sleep")
    wait_for(lambda: not s.c.machine("beta").pids("sleep"), 3, "the command is killed")


def test_mass_deletion_is_reported_for_an_hour(cluster):
    s = mirrored_pair(cluster)
    s.sh("alpha", "seq 100 | xargs touch")
    sleep(21 * 60)  # Recent files do not count.
    s.sh("alpha", "seq 100 | xargs rm")
    deleted = now()
    wait_problem(s.c, "mirror-mass-deletion")
    sleep(deleted + HOUR - 1 - now())
    assert problems(s.c["beta"].status(), "mirror-mass-deletion")
    wait_for(lambda: not problems(s.c["beta"].status(), "mirror-mass-deletion"), 10, "the problem has ended")


def test_slow_transfer_fails_a_switchover_after_a_minute_and_a_wait_after_five(cluster):
    s = mirrored_pair(cluster, "rate = 10K  loss = 1h  start-timeout = 5m")
    s.sh("alpha", "head -c 10M /dev/urandom >large")
    for words, limit in (["move", "site", "beta"], 60), (["mirror", "wait"], 300):
        began = now()
        done = s.c.machine("alpha").run(*s.haven_command("alpha", *words), check=False, timeout=400)
        assert done.returncode == 1 and limit <= now() - began <= limit + 11, (now() - began, done)
    assert s.c.owner("site") == "alpha"
