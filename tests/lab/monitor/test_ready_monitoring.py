"""The readiness matrix for watches, alert delivery and the web server, and the health check paths under faults."""
import os
import sys
from pathlib import Path

import pytest

import databases_haven
from lab import wait_for
from lab.alerts import HOOK
from lab.dashboard import LOCAL, fetch, wait_answer
from lab.haven import CALM, NO_DEATH
from lab.health import problems, wait_cleared, wait_healthy, wait_problem
from lab.probe import start_echo
from lab.tools import tool
from lab.watched import CHECK, WEB

pytestmark = pytest.mark.memory
OCCUPY_PORT = """
import socket, time
while True:
    try:
        listener = socket.create_server(("127.0.0.1", 6950))
        break
    except OSError:
        time.sleep(0.1)
print("listening", flush=True)
time.sleep(3600)
"""
# Prints each answer that differs from the previous one.
POLL_ACTIVE = """
import time, urllib.request
last = None
while True:
    try:
        answer = urllib.request.urlopen("http://127.0.0.1:6942/group/web/active", timeout=60).status
    except ConnectionResetError:
        continue  # the connection was queued at the moment of the handover
    except OSError as error:
        if isinstance(getattr(error, "reason", None), ConnectionResetError):
            continue
        answer = error
    if answer != last:
        print(answer, flush=True)
    last = answer
    time.sleep(0.02)
"""


def write_program(path, text):
    path.write_text(text, encoding="ascii")
    path.chmod(0o755)


def reload_all(c, text):
    c.reconfigure(text)
    for name in c.nodes:
        c[name].haven("reload")


def test_alerts_that_could_not_be_delivered_are_found_before_they_are_needed(lab, cluster, post):
    address = post.machine.address["front"]
    directory = Path(lab.directory)
    pager, script, refuse = directory / "pager", directory / "script", Path(post.directory) / "refuse"
    for program in (pager, script):
        write_program(program, "#!/bin/sh\n")
    post.stop()
    config = Path(post.config)
    config.write_text(config.read_text(encoding="ascii").replace("rcpt = accept", "rcpt = ${if exists{%s}{deny}{accept}}" % refuse),
                      encoding="ascii")
    post.start()
    hook = post.machine.serve("hook", sys.executable, "-c", HOOK, address)
    c = cluster(extra=f"""
alert exec {{ name = pager  on = split  command = {pager} }}
alert mon {{ name = script  on = split  command = {script} }}
alert mail {{ on = split  to = ops@post.lab  server = smtp://{address} }}
alert webhook {{ on = split  url = http://{address}:8000/SECRET }}
""")
    c.start()
    wait_healthy(c)

    pager.chmod(0o644)
    write_program(script, "#!/usr/bin/no-such-interpreter\n")
    refuse.touch()
    hook.kill()
    causes = {"pager": "Permission denied", "script": "no-such-interpreter", "mail": "<ops@post.lab>: 550", "webhook": "Failed to connect"}
    for alert, cause in causes.items():
        for node in c.nodes:
            found = wait_problem(c, "alert-not-ready", object="alert " + alert, node=node)["cause"]
            assert cause in found and "SECRET" not in found

    for program in (pager, script):
        write_program(program, "#!/bin/sh\n")
    refuse.unlink()
    hook = post.machine.serve("hook-again", sys.executable, "-c", HOOK, address)
    wait_healthy(c)
    assert post.mails() == [] and "POST" not in hook.output()


def test_failed_watches_and_undelivered_alerts_are_problems(lab, cluster):
    servers = [lab.add_client(name) for name in ("s1", "s2")]
    echoes = [start_echo(server, WEB) for server in servers]
    plugin = Path(lab.directory) / "plugin"
    os.chmod(lab.directory, 0o755)
    write_program(plugin, "#!/bin/sh\nexit 0\n")
    address = servers[0].address["front"]
    servers[0].serve("hook", sys.executable, "-c", HOOK.replace("204", "400"), address)
    alerts = f"""
alert exec {{ name = pager  on = down  for = farm  command = /bin/false }}
alert exec {{ name = rare  on = down  for = farm  most = "1 in 1h"  command = /bin/true }}
alert webhook {{ on = down  for = farm  url = http://{address}:8000/ }}
"""
    c = cluster(extra="""
watch farm { hosts = {%s}  service http { check tcp { port = %d  %s } } }
watch disks { hosts = %s  service raid { check command { style = nagios  command = %s  interval = 2s  fall = 2  rise = 1 } } }
""" % (", ".join(s.address["front"] for s in servers), WEB, CHECK, address, plugin) + alerts)
    c.start()
    wait_healthy(c)

    for echo in echoes:
        echo.kill()
    write_program(plugin, "#!/bin/sh\necho no controller\nexit 3\n")
    c.wait_status(lambda s: ["2 of 2 hosts" in p["cause"] for p in problems(s, "watch-down")] == [True], "both hosts are one problem")
    assert "refused" in wait_problem(c, "watch-down", object="watch farm:http")["cause"]
    assert "no controller" in wait_problem(c, "watch-unknown", object="watch disks:raid")["cause"]
    assert "exit status 1" in wait_problem(c, "alert-undelivered", object="alert pager")["cause"]
    wait_problem(c, "alert-rate-limited", object="alert rare")
    wait_problem(c, "alert-undelivered", object="alert webhook")

    journal = "alert journal { on = split }\n"  # the nodes have no journald
    reload_all(c, c.text.replace(alerts, journal))
    for code in ("alert-undelivered", "alert-rate-limited"):
        wait_cleared(c, code)
    assert "system log" in wait_problem(c, "alert-not-ready", object="alert journal")["cause"]
    reload_all(c, c.text.replace(journal, ""))
    c.wait_status(lambda s: s["alerts"]["text"] == "", "the status no longer mentions the removed alert")
    for command in (["ack", "farm:http"], ["silence", "1h", "farm"], ["disable", "farm"]):
        c.haven(*command)
        wait_cleared(c, "watch-down")
        c.haven("enable", command[-1])
        wait_problem(c, "watch-down")
    for server in servers:
        start_echo(server, WEB)
    write_program(plugin, "#!/bin/sh\nexit 0\n")
    wait_healthy(c)


def test_a_reload_removes_a_failed_watch_while_problems_are_due_for_collection(lab, cluster):
    """A slow disk prolongs the reload. The removal of the node's failed check then causes an event before the watches are replaced."""
    slow = Path(lab.directory) / "slow"
    watch = "watch farm { hosts = 127.0.0.1  service http { check tcp { port = %d  %s } } }\n" % (WEB, CHECK)
    check = "check tcp { address = 127.0.0.1  port = %d  penalty = 5  %s }" % (WEB, CHECK)
    c = cluster(nodes=1, arbiter="none", timing=NO_DEATH, links={"alpha": check}, extra=watch)
    alpha = c["alpha"]
    alpha.wrap = ["env", "LD_PRELOAD=" + tool("slowsync.so"), "LAB_SLOWSYNC=%s" % slow, "LAB_SLOWSYNC_S=1"]
    c.start()
    wait_problem(c, "watch-down")
    wait_problem(c, "node-check-down")
    core = alpha.pid("core")

    c.reconfigure(c.text.replace(watch, "").replace(check, ""))
    slow.touch()
    alpha.haven("reload", "--confirm", "1h")
    slow.unlink()
    wait_cleared(c, "watch-down")
    assert alpha.pid("core") == core


def test_a_failed_web_server_is_a_problem_and_is_restarted(cluster):
    c = cluster(extra="web { }\n")
    c.start()
    c.let_others_in()
    wait_healthy(c)
    c["beta"].freeze("haven-web")
    for _ in range(2):
        wait_answer(c.machine("alpha"), "/node", 200)
        c["alpha"].kill("haven-web")
    assert "signal 9" in wait_problem(c, "web-server-failed", node="alpha")["cause"]
    assert "not responded" in wait_problem(c, "web-server-failed", node="beta")["cause"]
    assert "restarting it in 50 ms" in c["alpha"].log()
    for machine in c.machines():
        wait_answer(machine, "/node", 200)

    squatter = c.machine("alpha").start("squatter", sys.executable, "-c", OCCUPY_PORT)
    wait_for(lambda: "listening" in squatter.output(), 30, squatter.output)
    reload_all(c, c.text.replace("web { }", "web { port = 6950 }"))
    c.wait_status(lambda s: any("Address already in use" in p["cause"] for p in problems(s, "web-server-failed", node="alpha")),
                  "the occupied port is named")
    squatter.stop()
    wait_healthy(c)
    assert fetch(c.machine("alpha"), "http://127.0.0.1:6950/node")[0] == 200


def test_health_checks_are_answered_while_havend_hangs_or_restarts(cluster):
    c = cluster(extra="web { }\n", timing=NO_DEATH)
    c.start()
    c.let_others_in()
    alpha, beta = c.machine("alpha"), c.machine("beta")
    wait_answer(beta, "/node", 200)
    core = c["beta"].freeze("core")
    wait_answer(beta, "/node", 503)
    for path in ("/node", "/metrics", "/status", "/events", "/group/web/replica", "/group/web/read-only"):
        assert fetch(beta, LOCAL + path, "-m", "4") == (503, "havend does not respond\n"), path
    c["beta"].thaw(core)
    wait_answer(beta, "/node", 200)

    wait_answer(alpha, "/group/web/active", 200)
    poller = alpha.start("poller", sys.executable, "-c", POLL_ACTIVE)
    wait_for(poller.output, 30, "the first answer")
    for restart in (lambda: c["alpha"].haven("restart"), lambda: c["alpha"].kill("core")):
        before = c["alpha"].pid("haven-web")
        restart()
        wait_for(lambda pid=before: pid not in alpha.pids("haven-web"), 30, "the previous haven-web has ended")
        wait_answer(alpha, "/node", 200)
    assert poller.output().split("\n") == ["200", ""]
    assert not problems(c["alpha"].status(), "web-server-failed")
    poller.stop()
    c["alpha"].stop()
    wait_for(lambda: not alpha.pids("haven-web"), 5, "haven-web ends with havend")


def test_only_a_current_replica_with_a_quorum_is_offered_for_reading(lab):
    c = databases_haven.make_cluster(lab, "postgresql", 3, timing=CALM, extra="web { }\n")
    c.let_others_in()
    c.start(timeout=120)
    primary = c.machine(c.owner("shop"))
    replica, other = [m for m in c.machines() if m is not primary]

    def sql(machine, statement):
        machine.run("psql", "-h", "127.0.0.1", "-U", "postgres", "-c", statement)

    for path in ("replica", "read-only", "replica?lag=10s", "replica?lag=16MB", "read-only?lag=1000000"):
        wait_answer(replica, "/group/shop/" + path, 200)
    wait_answer(other, "/group/shop/replica", 200)
    assert [fetch(primary, LOCAL + "/group/shop/" + path)[0] for path in ("replica", "read-only")] == [503, 200]
    assert fetch(replica, LOCAL + "/group/shpo/read-only")[0] == 404
    for lag in ("", "=", "=soon", "=-1", "=1.5", "=5parsecs", "=99999999999999999999", "=99999999999TB"):
        for machine in (primary, replica):
            assert fetch(machine, LOCAL + "/group/shop/read-only?lag" + lag)[0] == 400, lag

    sql(replica, "select pg_wal_replay_pause()")
    sql(primary, "insert into customers values ('new')")
    assert "exceeds" in wait_answer(replica, "/group/shop/replica?lag=5s", 503)
    wait_answer(replica, "/group/shop/replica?lag=1h", 200)
    sql(replica, "select pg_wal_replay_resume()")
    wait_answer(replica, "/group/shop/replica?lag=5s", 200)

    frozen = c[replica.name].freeze("haven-data")
    assert "exceeds" in wait_answer(replica, "/group/shop/replica?lag=5s", 503)
    c[replica.name].thaw(frozen)
    wait_answer(replica, "/group/shop/replica?lag=5s", 200)

    for isolated in (replica, primary):
        lab.partition([isolated], [m for m in c.machines() if m is not isolated])
        for path in ("replica", "read-only"):
            wait_for(lambda m=isolated, p=path: fetch(m, LOCAL + "/group/shop/%s?lag=1h" % p) == (503, "this node has no quorum\n"), 60,
                     "%s is not offered without a quorum" % isolated.name)
        lab.heal()
        wait_answer(isolated, "/group/shop/read-only", 200)
