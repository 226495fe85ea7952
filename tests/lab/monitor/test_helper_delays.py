"""The delays of a minute or more that the manual promises for fence devices, logins, cloud providers, databases and mirrors."""
import json
import os

import pytest

import mirror_site
from lab import now, sleep, wait_for
from lab.dashboard import certificate, fetch, set_password
from lab.fake_database import FakeDatabase
from lab.files import program
from lab.haven import haven_program, run
from lab.health import problems, wait_healthy, wait_problem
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
