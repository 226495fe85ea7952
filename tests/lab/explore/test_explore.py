"""Runs the explorer: the shrunk cases of past faults, and scenarios of fixed seeds. Also tests the explorer itself."""
import glob
import json
import os
import select
import threading
import types

import pytest

import databases
from explore import scenario
from explore.client import Client
from explore.expectation import OTHER_NODE_INTERVAL, Expectation
from explore.faults import CannotStart, DependencyDown, ServiceRestart
from explore.search import Search, describe, missing
from explore.site import Site
from explore.trial import AFTERMATH_TIME, REDUNDANCY_TIME, run_scenario
from explore.workloads import Mirror, Process
from lab import sleep
from lab.alerts import Pager
from lab.ask import Claim

CASES = sorted(glob.glob(os.path.join(os.path.dirname(__file__), "cases", "*.json")))
SEEDS = [52, 154, 293, 773, 853, 1058, 1099, 1101]  # Together, they have every workload and most actions.
POWER_CUT = ("power", "owner", 0, "judge")


def run_or_skip(s):
    if missing(s):
        pytest.skip(missing(s))
    return run_scenario(s)


def check_passes(s, path="FILE (with the JSON below)"):
    result = run_or_skip(s)
    assert not result["property"], describe(s, result, path)
    print(result["text"])
    return result


def plain_scenario(workload, *actions, **settings):
    """An action is (name, target, variant, wait). Each one ends before the next begins."""
    history = [step for i, (name, target, variant, wait) in enumerate(actions) for step in (
        {"do": name, "id": i, "on": target, "group": 0, "variant": variant, "wait": wait}, {"end": i, "wait": wait})]
    return {"seed": 0, **{name: values[0] for name, values in scenario.SETTINGS.items()}, **settings, "workloads": [workload],
            "history": history}


@pytest.mark.parametrize("path", CASES, ids=[os.path.basename(path).removesuffix(".json") for path in CASES])
def test_case(path):
    with open(path, encoding="utf-8") as f:
        check_passes(json.load(f), path)


def test_fixed_seeds(tmp_path):
    """These scenarios are short. Choose others if a change of the generator makes them long."""
    with Search(str(tmp_path), jobs=3) as search:
        _, failures = search.run(map(scenario.generate, (2966, 3458, 118971)))
    assert failures == 0, "".join(path.read_text() for path in tmp_path.glob("*.txt"))


@pytest.mark.parametrize("seed", SEEDS)
def test_generated_scenario(seed):
    check_passes(scenario.generate(seed))


def test_scenario_on_the_simulated_clock():
    check_passes({**scenario.generate(1, simulated=True), "quiet": 300})


@pytest.mark.parametrize("workload", ["postgresql", "mariadb", "mirror"])
def test_a_second_failover_is_demanded_once_the_replica_is_current(workload, monkeypatch):
    monkeypatch.setattr("explore.trial.CATCH_UP_TIME", REDUNDANCY_TIME)  # The former primary may need a full copy.
    result = check_passes(plain_scenario(workload, POWER_CUT, POWER_CUT))
    assert result["demanded"] == [True] * 4, result["story"]


@pytest.mark.parametrize("workload, name, target, variant", [
    ("mirror", "slow", "all", 8), ("everywhere", "slow", "owner", 8), ("nginx", "maintenance-page", "all", None),
    ("service", "service-restart", "owner", "restart"), ("postgresql", "shutdown", "other", "reboot")])
def test_routine_work_does_no_harm(workload, name, target, variant):
    result = check_passes(plain_scenario(workload, (name, target, variant, "judge"), check="default", **{"start-time": 4}))
    assert "no request may fail" in result["story"]


# Each of these breaks the setup without the explorer's knowledge.

def asynchronous_commits(monkeypatch):
    monkeypatch.setenv("PGOPTIONS", "-c synchronous_commit=local")


def commits_that_do_not_wait(monkeypatch):
    """MariaDB and MySQL have no such setting for a session, and haven notices a global one. The client therefore takes a commit for
    acknowledged as soon as the primary has logged it, which is when an asynchronous primary answers."""
    def insert(engine, connection, number):
        connection.ping(reconnect=True)
        connection.cursor().execute(databases.MySQL.INSERT, (number,))
        connection._execute_command(3, "commit")  # COM_QUERY
        while not select.select([connection._sock], [], [], 0.05)[0]:
            with engine.connect() as other:
                if other.cursor().execute("select 1 from information_schema.processlist where id = %s and state like '%%semi-sync%%'",
                                          (connection.thread_id(),)):
                    connection._force_close()
                    return True
        return bool(connection._read_ok_packet())
    for engine in databases.MariaDB, databases.MySQL:
        monkeypatch.setattr(engine, "insert", insert)


def no_arbiter(monkeypatch):
    monkeypatch.setattr(Site, "arbiter_text", lambda site: "")


def switch_drops_requests(monkeypatch):
    """The server and its check work, so haven cannot see this hang."""
    monkeypatch.setattr("explore.faults.Hang.begin", lambda action: action.site.lab.nft("add rule bridge lab lossy tcp dport 7001 drop\n"))


def impatient_check(monkeypatch):
    """With fewer failures, the restart could break a request that began before the judgment."""
    check = Process.check
    monkeypatch.setattr(Process, "check", lambda workload, settings: check(workload, "timeout = 1s  fall = 5"))


def restart_is_a_crash(monkeypatch):
    """The clients' failures are left out, so that only the notification remains."""
    monkeypatch.setattr(ServiceRestart, "begin", lambda action: action.awake()[0].sh("systemctl kill -s KILL service"))
    monkeypatch.setattr("explore.trial.Trial.check_no_harm", lambda trial, *_: trial.wait(trial.site.notifications, 60))


def no_restart(monkeypatch):
    compose = Site.compose
    monkeypatch.setattr(Site, "compose", lambda site: compose(site).replace("on-failure = restart", "on-failure = stop"))


def no_resets(monkeypatch):
    resources = Process.resources
    monkeypatch.setattr(Process, "resources", lambda workload: "reset-connections = no\n    " + resources(workload))


def firewall_on_beta(monkeypatch):
    rules = "table inet lab { chain input { type filter hook input priority 0; tcp dport %d drop; }; }" % Process.port
    monkeypatch.setattr(Process, "boot", lambda workload, server: server.name == "beta" and server.machine.run("nft", rules))


def crash_in_the_quiet_time(monkeypatch):
    slow_down = Client.slow_down

    def crash(workload):
        sleep(AFTERMATH_TIME + 5)
        for machine in workload.site.c.machines():
            machine.kill(workload.pids(machine))

    def plant(client, interval):
        slow_down(client, interval)
        threading.Thread(target=crash, args=[client.workload], daemon=True).start()

    monkeypatch.setattr(Client, "slow_down", plant)


def pager_only_for_flapping(monkeypatch):
    text = Site.alert_text
    monkeypatch.setattr(Site, "alert_text", lambda site: text(site).replace("webhook {", "webhook { on = {flapping, resolved}"))


def check_that_always_fails(monkeypatch):
    """The check fails while the clients are served."""
    monkeypatch.setattr(Process, "check", lambda workload, settings: "check file { path = /run/missing }")
    monkeypatch.setattr("explore.trial.Trial.is_acceptable", lambda trial, status: trial.site.paging.pager.open())


def pager_that_forgets_resolutions(monkeypatch):
    accepted = Pager.accepted
    monkeypatch.setattr(Pager, "accepted", lambda pager: [r for r in accepted(pager) if r["action"] != "resolve"])
    monkeypatch.setattr("explore.trial.CLOSING_TIME", 60)


PAGED = {"simulated": True, "pager": True, "timing": "profile = wan"}
BROKEN = [
    ("alerts", pager_only_for_flapping, plain_scenario("process", ("cannot-start", "all", "crashed", 75), **PAGED), "not been served"),
    ("alerts", check_that_always_fails, plain_scenario("process", check="default", **PAGED), "no request had failed"),
    ("alerts", pager_that_forgets_resolutions, plain_scenario("process", POWER_CUT, **PAGED), "stay open"),
    ("quiet", crash_in_the_quiet_time, plain_scenario("process", simulated=True, quiet=200, timing="profile = wan"), "a notification"),
    ("safety", asynchronous_commits, plain_scenario("postgresql", POWER_CUT), "are lost"),
    ("safety", commits_that_do_not_wait, plain_scenario("mariadb", POWER_CUT), "are lost"),
    ("safety", commits_that_do_not_wait, plain_scenario("mysql", POWER_CUT), "are lost"),
    ("safety", no_arbiter, plain_scenario("process", ("partition", "owner", "both ways", 15)), "two nodes answered"),
    ("availability", no_restart, plain_scenario("process", ("crash", "owner", "killed", "judge")), "of the last event"),
    ("availability", no_resets, plain_scenario("process", POWER_CUT), "still waits"),
    ("recovery", no_restart, plain_scenario("process", ("crash", "owner", "killed", 0)), "not served after the last fault"),
    ("truth", switch_drops_requests, plain_scenario("process", ("hang", "owner", None, 120), check="default"), "but health is"),
    ("truth", firewall_on_beta, plain_scenario("process", failback="auto"), "although health was OK"),
    ("planned", firewall_on_beta, plain_scenario("process", ("move", "other", None, 0), failback="auto"), "'move' exited with 0"),
    ("harm", impatient_check, plain_scenario("process", ("slow", "all", 2, "judge"), check="default"), "requests failed after 'slow'"),
    ("harm", restart_is_a_crash, plain_scenario("service", ("service-restart", "owner", "restart", "judge")), "a notification"),
]


@pytest.mark.parametrize("name, sabotage, s, text", BROKEN,
                         ids=["%s-%s-%s" % (row[0], row[1].__name__, row[2]["workloads"][0]) for row in BROKEN])
def test_a_broken_setup_is_reported(monkeypatch, name, sabotage, s, text):
    sabotage(monkeypatch)
    if sabotage is not switch_drops_requests:  # On a busy computer, the rule about 30 s of outage could report the fault first.
        monkeypatch.setattr("explore.trial.TRUTH_TIME", 600)
    result = run_or_skip(s)
    print(result["text"])
    assert result["property"] == name and text in result["text"], "%(property)s: %(text)s\n%(story)s" % result


def test_a_seed_determines_a_valid_scenario_whose_actions_all_end():
    for seed in range(500):
        s = scenario.generate(seed)
        assert s == json.loads(json.dumps(scenario.generate(seed)))
        for each in [s, *scenario.simpler(s)]:
            assert scenario.is_valid(each)
            assert {step["id"] for step in each["history"] if "do" in step} == {step["end"] for step in each["history"] if "end" in step}


@pytest.mark.parametrize("kind, has_failed_everywhere, is_still_broken, may_wait", [
    (Mirror, True, True, True), (Mirror, True, False, False), (Mirror, False, True, False), (Process, True, True, False)])
def test_only_storage_that_has_failed_everywhere_may_wait_for_another_node(kind, has_failed_everywhere, is_still_broken, may_wait):
    site = types.SimpleNamespace(s=plain_scenario(kind.name), names=["alpha", "beta"], shared="", is_awake=bool, actions=lambda *_: [])
    workload, expect = kind(site, "10.77.0.131"), Expectation(site)
    broken = CannotStart(site, workload, ["alpha"], "crashed")
    site.active = {0: broken} if is_still_broken else {}
    expect.history = [DependencyDown(site, workload, site.names, None)] * has_failed_everywhere + [broken]
    assert (expect.bound(workload) > OTHER_NODE_INTERVAL) == may_wait


@pytest.mark.parametrize("answers, has_two_owners", [("a a b b b", False), ("a ab b b", False), ("a b b b b b a a a a a b", False),
                                                     ("a ab ab ab b", True)])
def test_answers_in_turn_are_two_owners_and_moves_are_not(answers, has_two_owners):
    claims = [Claim(0.05 * i, "arp", node) for i, nodes in enumerate(answers.split()) for node in nodes]
    assert bool(Client.find_two_owners(types.SimpleNamespace(claims=lambda: claims))) == has_two_owners
