"""Groups that cannot be frozen: the status names the cause, and automatic tuning fits the failure timeout to their restart time."""
from pathlib import Path

import pytest

from lab import now, wait_for
from lab.containers import HAVEN, container
from lab.events import codes
from lab.haven import CALM, group_text
from lab.health import problems, wait_cleared, wait_healthy, wait_problem
from lab.pauses import lasts, pause

pytestmark = pytest.mark.memory

AUTO = {"profile": "auto"}
WEB_ID = "0fd9bc91"


def make(lab, make_cluster, settings="", startup="100ms", first=None, timing=AUTO, **more):
    first = first or 'process app { command = "/usr/bin/sleep 3600"  ready-after = %s }' % startup
    group = group_text("web", ["alpha", "beta"], lab.floating(), settings, "manual", first)
    c = make_cluster(timing=timing, service=None, groups=[group], **more)
    if not c.machine("alpha").cgroup:
        pytest.skip("freezing requires cgroup version 2")
    return c


def wait_limit(c, seconds):
    return c.wait_status(lambda s: s["speed"]["dead_us"] == s["speed"]["restart_least_us"] == seconds * 1e6,
                         "the failure timeout is %g s" % seconds)["speed"]


def wait_freezing(c, possible, names=None):
    return c.wait_status(lambda s: s["groups"][0]["freeze_possible"] is possible, "freeze_possible is %s" % possible, names)["groups"][0]


def pause_after_startup(lab, machine, seconds, times):
    """haven-core does not count the pauses of its first seconds, and counts two pauses as one unless it has run in between."""
    lasts(5)()
    for _ in range(times):
        pause(lab, [machine], lasts(seconds))
        lasts(1)()


def test_a_slow_restart_raises_the_failure_timeout(lab, cluster):
    c = make(lab, cluster, "freeze-timeout = 0s", "6s")
    c.start()
    wait_limit(c, 3)
    owner = c[c.owner()]
    for node in c.running():
        assert "failure timeout 3 s (auto-tuned); the timeout is not shorter because group web cannot be frozen and takes " \
            in node.haven("status", "-v").stdout
    assert "restarts the group: it has freeze-timeout = 0s" in owner.haven("explain", "web").stdout
    pause(lab, [owner.machine], lasts(1.2))
    c.wait_well()
    assert c.owner() == owner.name and codes(owner).count("group-started") == 1


def test_the_restart_time_survives_a_restart_of_haven(lab, cluster):
    c = make(lab, cluster, "freeze-timeout = 0s", "6s")
    c.start()
    cause = wait_limit(c, 3)["restart_cause"]
    owner = c[c.owner()]
    path = Path(owner.run_dir, "restart-times")
    assert path.read_text().startswith(WEB_ID + " ")
    owner.haven("restart")
    assert wait_limit(c, 3)["restart_cause"] == cause
    path.write_text("damaged\n%s 7000000 3500000\n%s -1 99999999999999999999\n" % (WEB_ID, WEB_ID))  # the recorded format
    owner.haven("restart")
    wait_limit(c, 5)


@pytest.mark.timing
def test_repeated_pauses_raise_the_timeout_and_a_warning(lab, cluster):
    c = make(lab, cluster, "freeze-timeout = 0s", "7s")
    c.start()
    wait_limit(c, 3)
    standby = next(node for node in c.running() if node.name != c.owner())
    pause_after_startup(lab, standby.machine, 2.8, 2)
    assert "heartbeats were repeatedly interrupted for " in wait_limit(c, 5)["restart_cause"]
    pause(lab, [standby.machine], lasts(1.5))
    assert wait_problem(c, "node-paused-repeatedly", node=standby.name)["severity"] == "warning"
    assert standby.haven("health", check=False).returncode == 1


@pytest.mark.parametrize("timing, settings", [(AUTO, ""), ({**AUTO, "dead-least": "200ms"}, "freeze-timeout = 0s")],
                         ids=["frozen", "dead-least"])
def test_the_failure_timeout_stays_short(lab, cluster, timing, settings):
    c = make(lab, cluster, settings, "4s", timing=timing)
    c.start()
    wait_healthy(c)
    wait_freezing(c, not settings)
    expect_no_limit(c)


def expect_no_limit(c):
    end = now() + 3  # Reports are computed and sent once a second.

    def is_over():
        for node in c.running():
            speed = node.status()["speed"]
            assert speed["dead_us"] <= 1e6 and not speed.get("restart_least_us"), speed
        return now() > end
    wait_for(is_over, 10, "the reports have been exchanged")


def test_a_node_without_cgroups_is_reported(lab, cluster):
    c = make(lab, cluster, startup="4s")
    c["alpha"].wrap = container(HAVEN)
    c.start()
    c.haven("move", "web", "alpha")
    c.wait_group("web", "alpha")
    wait_freezing(c, False)
    assert "restarts the group: process app on alpha: cgroup version 2 is not mounted" in c["alpha"].haven("status", "-v").stdout
    assert "restarts the group: alpha cannot freeze one of its resources" in c["beta"].haven("status", "-v").stdout
    wait_limit(c, 2)
    wait_healthy(c)

    c.haven("move", "web", "beta")
    wait_freezing(c, True)
    assert "freezing after a move to alpha: not possible" in c["beta"].haven("explain", "web").stdout

    plain = c.text
    for settings, wait in (("freeze-timeout = 1m", wait_problem), ("freeze-timeout = 0s", wait_cleared)):
        c.reconfigure(plain.replace("failback = manual", "failback = manual  " + settings))
        for node in c.running():
            node.haven("reload")
        wait(c, "freeze-unavailable", node="alpha")
        assert not problems(c["beta"].status(), "freeze-unavailable", node="beta")


def test_a_one_shot_unit_is_found_before_it_has_run(lab, servers):
    units = {"app": "[Service]\nExecStart=/usr/bin/sleep 3600\n",
             "rules": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/usr/bin/true\n"}
    c = make(lab, servers, "failover-delay = 5s", first="service app { }\nservice rules { }", timing=CALM, units=units)
    c.start()
    for name in c.nodes:
        assert "service rules on %s: the unit has Type=oneshot" % name in wait_problem(c, "freeze-unavailable", node=name)["cause"]
    c.reconfigure(c.text.replace("service rules { }", ""))
    for node in c.running():
        node.haven("reload")
    wait_freezing(c, True)
    wait_healthy(c)
