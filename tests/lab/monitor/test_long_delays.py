"""The delays of a minute or more that the manual promises, and the problems that need them or have no other test."""
import os
import signal
import sys
from pathlib import Path

import pytest

from lab import now, pages, sleep, wait_for
from lab.alerts import Receiver
from lab.fake_database import FakeDatabase
from lab.files import program, read
from lab.haven import group_text, haven_program
from lab.health import problems, wait_cleared, wait_healthy, wait_problem
from lab.nodes import haven
from lab.tools import build
from lab.watched import lines

pytestmark = pytest.mark.simulated
PAIR = ["alpha", "beta"]
PASS = 1  # haven-core examines its problems once a second.
# For delays of hours, which do not depend on the heartbeat. Every heartbeat costs processor time.
SLOW_HEARTBEAT = {"heartbeat": "5s", "dead": "20s"}


def start(c):
    c.start()
    wait_healthy(c)
    return c


def is_listed(c, code):
    return bool(problems(c["alpha"].status(), code))


def check_changes(condition, since, delay, slack=2 * PASS):
    """The condition is false until `delay` after `since`, and true at most `slack` later."""
    sleep(since + delay - 0.1 - now())
    assert not condition(), "earlier than %g s" % delay
    wait_for(condition, slack + 0.1, "a change after %g s" % delay)


def web(body="", first=""):
    return [group_text("web", PAIR, "10.77.0.111", body, first=first)]


def fragile(lab):
    """A script resource that records its starts in the returned file, and cannot start while /run/broken exists."""
    starts = os.path.join(lab.directory, "starts")
    return "script app { command = %s }" % program(lab, "fragile", """#!/bin/sh
case $1 in
start) hostname >>%s; test ! -e /run/broken && touch /run/up;;
stop) rm -f /run/up;;
status) test -e /run/up || exit 3;;
esac
""" % starts), starts


# Alerts

def test_delivery_is_retried_with_a_delay_that_doubles_up_to_15_minutes(lab, cluster):
    attempts = os.path.join(lab.directory, "attempts")
    command = program(lab, "refuse", "#!/bin/sh\ndate +%%s >>%s\nexit 1\n" % attempts)
    c = start(cluster(timing=SLOW_HEARTBEAT, extra="alert exec { command = %s  on = down }\n" % command))
    c.power_cut("beta")
    sleep(3000)
    times = sorted(set(map(int, lines(attempts))))
    assert [b - a for a, b in zip(times, times[1:])] == [2 ** n for n in range(10)] + [900, 900]


@pytest.mark.parametrize("gap, kind", [(280, "flapping"), (310, "down")])
def test_second_failure_within_five_minutes_is_flapping(lab, cluster, gap, kind):
    alert = Receiver(lab)
    c = start(cluster(extra=alert.section, service="process"))
    for _ in range(2):
        sleep(3)
        c.machine("alpha").kill(c.machine("alpha").pids("lab-echo"))
        sleep(gap - 3 if not alert.all() else 15)
    assert ("flapping" in [n.type for n in alert.all()]) == (kind == "flapping"), alert.all()
    assert [n.type for n in alert.all()].count("down") == 2


def test_flapping_node_is_reported_again_after_a_minute(lab, cluster):
    alert = Receiver(lab)
    c = start(cluster(extra=alert.section))
    sleep(3)
    for _ in range(2):
        c.power_cut("beta")
        sleep(15)
        c.power_on("beta")
        sleep(15)
    assert [n.type for n in alert.all()] == ["down", "up", "down", "flapping"]
    cut = c.power_cut("beta")
    check_changes(lambda: alert.summaries()[4:] == ["down node-down beta"], cut, 60, 10)


# Groups

def test_restarts_are_counted_for_five_minutes(cluster):
    c = start(cluster(service="process"))

    def crash():
        c.machine("alpha").kill(c.machine("alpha").pids("lab-echo"))
        sleep(5)

    for _ in range(3):
        crash()
    sleep(300 - 15 + 1)
    crash()
    assert c.owner() == "alpha"
    crash()
    assert c.owner() == "alpha"
    crash()
    crash()
    assert c.owner() == "beta"


def test_failure_record_ends_when_the_group_has_run_for_a_minute(lab, cluster):
    resource, _ = fragile(lab)
    c = start(cluster(groups=web(first=resource)))
    for machine in c.machines():
        machine.run("sh", "-c", "touch /run/broken; rm -f /run/up")
    c.wait_status(lambda s: all(name in s["groups"][0]["failed_on"] for name in PAIR), "the group has failed everywhere", timeout=90)
    c.machine("alpha").run("rm", "/run/broken")
    c.wait_group("web", "alpha")
    check_changes(lambda: "alpha" not in c.group_status("web")["failed_on"], now() - c.group_status("web")["age_us"] / 1e6, 60)


def test_group_with_storage_tries_another_node_every_ten_minutes(lab, cluster):
    resource, starts = fragile(lab)
    db = FakeDatabase(lab, cluster, body=resource)
    c = db.c
    for machine in c.machines():
        machine.run("sh", "-c", "touch /run/broken; rm -f /run/up")
    c.wait_status(lambda s: "its storage stays on beta" in s["groups"][0]["text"], "the group holds still", timeout=90)
    count = lines(starts).count("alpha")
    check_changes(lambda: lines(starts).count("alpha") > count, now(), 595, 10)


def test_notify_program_is_slow_after_a_minute_and_its_failure_lasts_an_hour(lab, cluster):
    command = program(lab, "notify", '#!/bin/sh\n[ "$3" != MASTER ] || exec sleep 1d\n')
    c = cluster(timing=SLOW_HEARTBEAT, groups=web('notify = "%s"' % command))
    c.start(timeout=90)
    began = now() - c.group_status("web")["age_us"] / 1e6
    check_changes(lambda: is_listed(c, "notify-slow"), began, 60)
    killed = c.machine("alpha").kill(c.machine("alpha").pids("sleep"))
    wait_problem(c, "notify-failed")
    check_changes(lambda: not is_listed(c, "notify-failed"), killed, 3600)


def test_notify_program_is_killed_after_a_minute_if_the_state_has_changed(lab, cluster):
    command = program(lab, "notify", '#!/bin/sh\n[ "$3" != MASTER ] || exec sleep 1d\n')
    c = start(cluster(groups=web('notify = "%s"' % command)))
    began = now() - c.group_status("web")["age_us"] / 1e6
    c.haven("move", "web", "beta")
    check_changes(lambda: not c.machine("alpha").pids("sleep"), began, 60)


def test_failback_waits_for_a_maintenance_page(lab, cluster):
    control = os.path.join(lab.directory, "mode")
    c = start(cluster(service=None, groups=web("check http { url = http://127.0.0.1/ }", 'process shop { command = "%s -I %s 80 %s" }' % (
        sys.executable, pages.__file__, control))))
    c.power_cut("alpha")
    sleep(5)
    pages.set_mode(control, "maintenance")
    sleep(5)
    c.power_on("alpha")
    sleep(120)
    assert c.owner() == "beta"
    pages.set_mode(control, "")
    c.wait_group("web", "alpha", timeout=5)


# Nodes and fencing

def test_node_is_fenced_at_most_three_times_in_ten_minutes(lab, cluster, switch):
    c = switch.cluster = cluster(arbiter="arbiter fence { }", extra=switch.text())
    start(c)
    times = []
    for _ in range(3):
        times.append(now())
        lab.silence(c.machine("beta"))
        wait_for(lambda: not c.machine("beta").powered, 10, "beta is fenced")
        sleep(5)
        switch.release("beta")
        lab.heal()
        c.power_on("beta")
        c.wait_well()
        sleep(10)
    wait_problem(c, "fence-limit-reached")
    check_changes(lambda: not is_listed(c, "fence-limit-reached"), times[0] + 0.4, 600, 0.2 + 2 * PASS)  # after the failure timeout


def test_repeated_pauses_are_a_problem_for_24_hours(cluster):
    """The third pause takes most of the day, which costs no processor time."""
    c = start(cluster())
    c.haven("stop", "web")
    c.power_cut("alpha")
    sleep(120)
    ends = []
    for duration in (5, 5, 86400 - 180):
        stopped = c.machine("beta").processes()
        c.machine("beta").kill(stopped, signal.SIGSTOP)
        sleep(duration)
        c.machine("beta").kill(stopped, signal.SIGCONT)
        ends.append(now())
        sleep(40)
    check_changes(lambda: not problems(c["beta"].status(), "node-paused-repeatedly"), ends[0], 86400)


def test_pauses_are_remembered_when_they_restart_haven_core(cluster):
    """The supervisor continues first, and finds that haven-core has not released the group."""
    web = group_text("web", ["alpha"], "10.77.0.111", first='process app { command = "/usr/bin/sleep 1d" }')
    c = start(cluster(nodes=1, arbiter="none", groups=[web]))
    alpha, path = c.machine("alpha"), Path(c["alpha"].run_dir, "pauses")
    for count in 1, 2, 3:
        sleep(60)
        assert not is_listed(c, "node-paused-repeatedly")
        core, stopped = alpha.pids("haven-core"), alpha.processes()
        alpha.kill(stopped, signal.SIGSTOP)
        sleep(5)
        alpha.kill([pid for pid in stopped if pid not in core], signal.SIGCONT)
        sleep(5)
        c.wait_group("web", "alpha")
        assert alpha.pids("haven-core") != core
        assert c["alpha"].haven("events", "--json", "-n", "1000").stdout.count('"kind":"program-killed"') == count
    wait_problem(c, "node-paused-repeatedly")
    ends = [line.split()[0] for line in path.read_text().splitlines()]
    path.write_text("damaged\n-1 -1\n%s 2000000\n%s 7000000\n%s 3000000\n" % tuple(ends))  # the recorded format
    c["alpha"].haven("restart")
    assert wait_problem(c, "node-paused-repeatedly")["cause"].endswith("took 7 s")


def test_fence_plugin_for_tests_is_reported(cluster):
    if not os.path.exists("/usr/sbin/stonith"):
        pytest.skip("cluster-glue is not installed")
    c = cluster(extra='fence toy { agent = stonith:null  node = {alpha, beta}  option = {"hostlist=alpha beta"} }\n')
    c.start()
    assert "stonith:null is meant for tests" in wait_problem(c, "fence-test-plugin")["cause"]


# Configuration and inspection

def test_edited_file_is_reported_after_five_minutes(cluster):
    c = start(cluster())
    c.configure("beta", c.text.replace("failback = auto", "failback = manual"))
    check_changes(lambda: is_listed(c, "config-file-pending"), now(), 300, 60)
    c.configure("beta")
    wait_cleared(c, "config-file-pending")


def test_unconfirmed_change_is_reverted_after_its_time(lab, cluster):
    c = start(cluster())
    c.configure("alpha", c.text.replace("failback = auto", "failback = manual"))
    c.machine("alpha").start("apply", *haven(c, "alpha", "apply", "--confirm", "60s", c.config_path("alpha")))
    wait_for(lambda: "manual" in read(c.config_path("beta")), 5, "beta has the change")
    check_changes(lambda: "manual" not in read(c.config_path("beta")), now() - 1, 60, 5)


def test_invitation_ends_after_ten_minutes(cluster):
    c = cluster()
    c.machine("alpha").run("sh", "-ec", "mkdir /run/etc /run/work; mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work "
                           "etc /etc; mkdir -p /etc/haven; grep -v 'key =' $0 >/etc/haven/haven.conf", c.config_path("alpha"))
    invite = c.machine("alpha").start("invite", haven_program(), "invite")
    assert "haven join" in invite.output()
    check_changes(lambda: not invite.alive(), now(), 600, 0.1)


def test_change_of_the_arbiter_on_one_node_is_reported(cluster):
    c = start(cluster(arbiter="none"))
    former = c.text
    c.text += "arbiter ping { target = {10.77.0.254} }\n"
    c.configure("alpha")
    c.machine("alpha").run(*haven(c, "alpha", "apply", c.config_path("alpha")))
    wait_healthy(c)

    def restart_beta(text):
        c["beta"].stop()
        c.configure("beta", text)
        c["beta"].start()

    restart_beta(former)
    wait_problem(c, "arbiter-changing", ["beta"], node="beta")
    restart_beta(c.text)
    wait_healthy(c)


def test_inspection_that_hangs_has_failed_after_two_minutes(lab, cluster):
    c = start(cluster())
    helper = os.path.join(build(), "bin", "haven-inspect")
    c.machine("alpha").run("mount", "--bind", program(lab, "hang", "#!/bin/sh\nexec /bin/sleep 1d\n"), helper)
    wait_for(lambda: c.machine("alpha").pids("sleep"), 120, "the next inspection", 0.5)
    check_changes(lambda: not c.machine("alpha").pids("sleep"), now() - 2, 120, 2 + 2 * PASS)
    c.machine("alpha").run("mount", "--bind", "/bin/false", helper)
    assert "haven-inspect has failed" in wait_problem(c, "inspection-failed", node="alpha")["cause"]
    c.machine("alpha").run("sh", "-c", "umount -l $0; umount -l $0", helper)
    wait_healthy(c)


def test_file_system_that_only_the_active_node_has_mounted_is_reported(lab, cluster):
    c = cluster(groups=web(first='process app { command = "%s /srv/data" }' % program(lab, "app", "#!/bin/sh\nsleep 1d\n")))
    for machine in c.machines():
        machine.run("sh", "-ec", "mount -t tmpfs -o mode=755 none /srv; mkdir /srv/data")
    mount = ["mount", "-t", "tmpfs", "-o", "mode=755", "none", "/srv/data"]
    c.machine("alpha").run(*mount)
    c.start()
    assert wait_problem(c, "mount-differs", node="beta")["object"] == "mount /srv/data"
    c.machine("beta").run(*mount)
    wait_healthy(c)


# Databases

@pytest.mark.parametrize("flag, code, delay", [("stale-slot", "data-slot-stale", 30), ("failed-upgrade", "data-upgrade-failed", 0)])
def test_warning_of_the_engine_becomes_a_problem(lab, cluster, flag, code, delay):
    db = FakeDatabase(lab, cluster)
    db.set_flag("beta", flag)
    check_changes(lambda: is_listed(db.c, code), now(), max(delay, 0.1))
    db.set_flag("beta", flag, False)
    wait_healthy(db.c)


def test_asynchronous_replica_is_outdated_after_five_minutes(lab, cluster):
    db = FakeDatabase(lab, cluster, nodes=3, settings="asynchronous = gamma")
    with db.replication_held("gamma"):
        check_changes(lambda: is_listed(db.c, "replica-outdated"), now(), 300 + 30, 1 + 2 * PASS)
    wait_healthy(db.c)
