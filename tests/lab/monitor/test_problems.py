"""The command, the dashboard, the metrics, the events and the alerts all report the cluster's one list of problems."""
import json
import os
import shutil

import pytest

from lab import wait_for
from lab.browser import CHROMIUM, Browser
from lab.dashboard import PAGE, fetch
from lab.health import wait_healthy, wait_problem
from lab.probe import start_echo
from lab.tools import run
from lab.watched import CHECK, WEB, leader, lines

ALERTS = """
web { address = {127.0.0.1} }
alert exec { name = list  on = {problem, resolved}  command = "%(directory)s/record %(directory)s/list" }
alert exec { name = usual  on = incidents  command = "%(directory)s/record %(directory)s/usual" }
"""


@pytest.fixture
def alerts(lab):
    """alerts(name, start) returns the notifications of that alert that begin with `start`."""
    script = os.path.join(lab.directory, "record")
    with open(script, "w", encoding="ascii") as file:
        file.write('#!/bin/sh\necho "$HAVEN_ALERT $HAVEN_EVENT $HAVEN_SUBJECT $HAVEN_TEXT" >>"$1"\n')
    os.chmod(script, 0o755)
    return lambda name, start: [line for line in lines(os.path.join(lab.directory, name)) if line.startswith(start)]


def health(c, name):
    done = c[name].haven("health", "--json", "--timeout", "1m", check=False)
    return done.returncode, [p["code"] for p in json.loads(done.stdout)["problems"]]


def metrics(c, name):
    def answer():
        status, body = fetch(c.machine(name), "http://127.0.0.1:6942/metrics")
        return status == 200 and body
    return wait_for(answer, 30, "the metrics")


def test_a_problem_is_reported_everywhere_and_alerted_once(lab, cluster, alerts):
    c = cluster(nodes=3, arbiter="none", extra=ALERTS % {"directory": lab.directory})
    c.start()
    c.let_others_in()
    wait_healthy(c)
    assert health(c, "beta") == (0, [])
    assert 'haven_health{state="ok"} 1\n' in metrics(c, "beta")

    first = leader(c)
    lost, other = [name for name in ("gamma", "beta", "alpha") if name != first]
    offline = "problem problem %s node-offline (redundancy-lost): %s is offline: " % (lost, lost)
    c.power_cut(lost)
    wait_problem(c, "node-offline", node=lost)
    for name in (first, other):
        status, codes = health(c, name)
        assert status == 1 and "node-offline" in codes
    assert c[other].haven("status").stdout.startswith("problems\n  redundancy lost ")
    text = metrics(c, other)
    assert 'haven_problem{code="node-offline",severity="redundancy-lost",object="node %s",group="",node="%s"} 1\n' % (lost, lost) in text
    assert 'haven_health{state="warning"} 1\n' in text and 'haven_health{state="ok"} 0\n' in text
    assert 'haven_problems{severity="service-down"} 0\n' in text and 'haven_problems{severity="redundancy-lost"} 0\n' not in text
    if shutil.which("promtool"):
        run("promtool", "check", "metrics", input=text)
    assert "; remedy: " in wait_for(lambda: alerts("list", offline), 30, "the alert")[0]

    # The restarted leader finds the problem again. The alert for a later problem shows that it has examined the list.
    c[first].haven("restart")
    wait_problem(c, "node-offline", node=lost)
    c.haven("maintenance", "on")
    wait_for(lambda: alerts("list", "problem problem  maintenance "), 30, "the alert about maintenance")
    c.haven("maintenance", "off")
    assert alerts("list", "resolved problem %s " % lost) == []

    c.power_on(lost)
    wait_for(lambda: alerts("list", "resolved problem %s node-offline " % lost), 60, "the alert about the recovery")
    wait_for(lambda: alerts("usual", "up"), 60, "the end of the incident")
    assert len(alerts("list", offline)) == 1
    assert alerts("usual", "problem") + alerts("usual", "resolved") == []
    events = [e for name in c.nodes for e in c[name].events() if e["kind"] == "problem" and e["text"].startswith("node-offline ")]
    assert sorted((e["code"], e["subject"]) for e in events) == [("problem-cleared", lost), ("problem-confirmed", lost)]


def check_of(server):
    """A node's health check, which is down until the test starts a service on `server`."""
    return "check tcp { address = %s  port = %d  %s }" % (server.address["front"], WEB, CHECK)


def test_a_problem_outlasts_its_node_and_the_leader(lab, cluster, alerts):
    server = lab.add_client("server")
    c = cluster(nodes=3, arbiter="none", extra=ALERTS % {"directory": lab.directory}, links={"gamma": check_of(server)})
    c.start()
    raised, resolved = "problem problem gamma node-check-down ", "resolved problem gamma node-check-down "
    wait_for(lambda: alerts("list", raised), 60, "the alert about the check")

    # Every node is away once, so the leader changes, and for a while no node lists gamma's problem.
    for name in c.nodes:
        assert c[name].stop() == 0
        wait_for(lambda n=name: alerts("list", "problem problem %s node-offline " % n), 60, "the alert about " + name)
        c[name].start()
        wait_for(lambda n=name: alerts("list", "resolved problem %s node-offline " % n), 60, "the recovery of " + name)
    assert (len(alerts("list", raised)), alerts("list", resolved)) == (1, [])
    start_echo(server, WEB)
    wait_for(lambda: alerts("list", resolved), 60, "the recovery of the check")


@pytest.mark.skipif(not CHROMIUM, reason="chromium is not installed")
def test_the_dashboard_shows_a_problem_that_only_another_node_can_see(lab, cluster):
    client = lab.add_client()
    c = cluster(extra="web { address = {10.77.0.1}  trusted = %s }\n" % client.address["front"], links={"beta": check_of(client)})
    c.start()
    c.let_others_in()
    wait_for(lambda: fetch(client, PAGE % "10.77.0.1" + "node")[0] == 200, 30, "haven-web")
    problem = wait_problem(c, "node-check-down", node="beta")
    page = Browser(client)
    try:
        page.open(PAGE % "10.77.0.1")
        page.wait("document.querySelector('#trouble .grave a[href=\"#node/beta\"]')?.textContent.startsWith('Redundancy lost: check ')")
        assert problem["remedy"] in page.text() and "problem" in page.ask("document.querySelector('h1').textContent")
        start_echo(client, WEB)
        page.wait("document.querySelector('h1').textContent == 'Healthy' && !document.querySelector('#trouble li')")
    finally:
        page.close()


def test_an_alert_selects_the_problems_of_a_watch_or_of_one_service(lab, cluster, alerts):
    server = lab.add_client("server")
    services = "".join("service %s { check tcp { port = %d  %s } }\n" % (name, WEB, CHECK) for name in ("http", "https"))
    sections = "".join('alert exec { name = %s  on = problem  for = "%s"  command = "%s/record %s/%s" }\n'
                       % (name, about, lab.directory, lab.directory, name) for name, about in (("both", "farm"), ("one", "farm:http")))
    c = cluster(extra="watch farm { hosts = %s\n%s}\n%s" % (server.address["front"], services, sections))
    c.start()
    wait_for(lambda: len(alerts("both", "problem problem farm:")) == 2 and alerts("one", "problem"), 60, "the alerts")
    assert [line.split()[2:4] for line in alerts("one", "")] == [["farm:http", "watch-down"]]
    assert {e["subject"] for node in c.running() for e in node.events() if e["kind"] == "problem"} == {"farm"}
