"""Asynchronous, delayed and never-promoted replicas, and strict mode, with both database engines (docs/replicas.md)."""
import re
import signal
import time

import pytest

import databases
from databases_haven import ENGINES, GROUP
from lab import now, wait_for
from lab.dashboard import wait_answer
from lab.haven import group_text, haven_program
from lab.health import DETECTION, problems, wait_cleared, wait_healthy, wait_problem
from lab.tools import run
from replica_cluster import Database

pytestmark = pytest.mark.memory

BOTH = pytest.mark.parametrize("engine", list(ENGINES))
REPLICA = "/group/%s/replica" % GROUP


@BOTH
def test_a_delayed_replica_keeps_its_delay_until_an_operator_promotes_it(request, lab, engine):
    delayed = 'delay = {"gamma=1h"}'
    db = Database(request, lab, engine, delayed, "web { }\n")
    c, gamma = db.c, db.c.machine("gamma")
    db.wait_set("alpha", "beta")
    db.wait_text("gamma", "replicating from alpha")
    db.insert("alpha", "a")
    db.wait_received("gamma", "alpha")
    db.assert_cannot_acknowledge("gamma", "alpha")
    wait_healthy(c)
    assert re.search(r"copy on gamma +replica.*, asynchronous, delayed by 1", c.haven("status").stdout)
    assert (db.group("alpha")["survives"], db.group("alpha")["failover_node"]) == (True, "beta")
    wait_answer(gamma, REPLICA + "?lag=2h", 200)
    for query in ("", "?lag=59m", "?lag=1000000000"):
        wait_answer(gamma, REPLICA + query, 503)
    refused = c.haven("move", GROUP, "gamma", check=False)
    assert refused.returncode != 0 and "configured as asynchronous, delayed or never-promote" in refused.stderr, refused

    c.power_cut("alpha")
    db.wait_set("beta")
    db.insert("beta", "b")
    db.wait_text("gamma", "replaying the local WAL with a delay" if engine == "postgresql" else "replicating from beta")
    assert db.group("beta")["survives"] is False
    c.power_on("alpha")
    c["gamma"].stop()
    c["gamma"].start()
    db.wait_set("beta", "alpha")
    db.wait_text("gamma", "replaying the local WAL with a delay" if engine == "postgresql" else "replicating from beta")
    wait_healthy(c)
    assert db.sql("gamma", "select count(*) from customers") == "0"  # neither copied again nor applied early

    db.reload('delay = {"gamma=1s"}')
    db.wait_customers("gamma", "a", "b")
    db.reload(delayed)
    wait_for(lambda: "3600" in db.sql("gamma", "select setting from pg_settings where name = 'recovery_min_apply_delay'"
                                      if engine == "postgresql" else "show slave status"), 60, "the delay is in effect", 0.2)

    c.power_cut("alpha")
    db.wait_set("beta")
    db.insert("beta", "c")
    db.wait_received("gamma", "beta")
    db.wait_customers("gamma", "a", "b")
    c.power_cut("beta")
    c.power_on("alpha")
    c.wait_group(GROUP, state="blocked", timeout=60)
    wait_for(lambda: c.haven("move", GROUP, "gamma", "--accept-loss", check=False).returncode == 0, 60, "the loss is accepted", 0.5)
    db.wait_set("gamma", "alpha")
    db.wait_customers("alpha", "a", "b", "c")
    c.move_when_fit(GROUP, "alpha")
    db.wait_set("alpha")
    db.wait_text("gamma", "replicating from alpha|with a delay")
    db.insert("alpha", "d")
    assert db.sql("gamma", "select count(*) from customers") == "3"


@BOTH
def test_an_asynchronous_replica_serves_reports_and_outlives_the_first_site(request, lab, engine):
    reports = group_text("reports", ["alpha", "gamma"], lab.floating(112), body="reads = %s\nlag = 20s" % GROUP)
    db = Database(request, lab, engine, "never-promote = {gamma}", "web { }\n" + reports)
    c, gamma = db.c, db.c.machine("gamma")
    db.wait_set("alpha", "beta", *["gamma"] * (engine == "postgresql"))
    assert c.haven("move", GROUP, "gamma", check=False).returncode != 0
    db.reload("asynchronous = {gamma}")
    db.wait_set("alpha", "beta")
    c.wait_group("reports", "gamma", timeout=120)
    wait_answer(gamma, REPLICA + "?lag=30s", 200)
    wait_answer(gamma, REPLICA, 503)
    db.assert_cannot_acknowledge("gamma", "alpha")

    db.signal_server("gamma", signal.SIGSTOP)
    db.insert("alpha", "a")
    c.move_when_fit(GROUP, "beta")
    db.wait_set("beta", "alpha")
    db.signal_server("gamma", signal.SIGCONT)
    db.insert("beta", "b")
    db.wait_customers("gamma", "a", "b")

    c.power_cut("alpha")
    c.power_cut("beta")
    c["gamma"].stop()
    alone = re.sub(r"^node (alpha|beta) .*\n", "", db.plain.replace(reports, ""), flags=re.MULTILINE)
    c.configure("gamma", alone.replace("alpha, beta, gamma", "gamma"))
    run(haven_program(), "init", "--force", "-n", "gamma", "--state-dir", c["gamma"].state_dir)
    c["gamma"].start()
    db.wait_set("gamma")
    db.insert("gamma", "c")
    db.wait_customers("gamma", "a", "b", "c")


@BOTH
def test_a_move_to_an_asynchronous_replica_loses_no_write(request, lab, engine):
    db = Database(request, lab, engine, "asynchronous = {gamma}")
    db.wait_set("alpha", "beta")
    writer = db.writer()
    for target in ("gamma", "alpha"):
        writer.wait_commit(timeout=120)
        db.c.move_when_fit(GROUP, target)
        assert db.c.owner(GROUP) == target
    db.wait_set("alpha", "beta")
    writer.wait_commit(timeout=60)
    writer.stop()
    assert databases.check([writer]) > 0
    db.wait_text("gamma", "replicating from alpha")
    db.assert_cannot_acknowledge("gamma", "alpha")


def assert_suspended(db, writer, event):
    """Calls `event` while writes are suspended. No commit is acknowledged until the problem is confirmed afterward."""
    wait_problem(db.c, "writes-suspended")
    count = len(writer.acks())
    event()
    problem = wait_problem(db.c, "writes-suspended")
    assert problem["severity"] == "service-down" and len(writer.acks()) == count


@BOTH
def test_strict_mode_acknowledges_no_write_without_a_replica(request, lab, engine):
    strict = "synchronous-strict = yes"
    db = Database(request, lab, engine, strict)
    c = db.c
    writer = db.writer()
    writer.wait_commit(timeout=120)
    for name in ("beta", "gamma"):
        db.wait_text(name, "replicating from alpha")
    c.wait_status(lambda s: s["groups"][0]["survives"], "a failover would work", timeout=60)
    first, second = ("beta", "gamma") if db.group("alpha")["failover_node"] == "beta" else ("gamma", "beta")

    db.signal_server(first, signal.SIGSTOP)
    db.wait_set("alpha", second)
    writer.wait_commit(timeout=60)

    def reload_and_restart_core():
        db.reload(strict + "  stop-timeout = 2m")  # restarts haven-data
        core = c["alpha"].pid("core")
        c["alpha"].kill("core")
        wait_for(lambda: c["alpha"].pid("core") != core, 30, "haven-core is restarted")
        db.wait_text("alpha", "commits are waiting")
    db.signal_server(second, signal.SIGSTOP)
    assert_suspended(db, writer, reload_and_restart_core)

    # The first replica needs a new copy while commits are waiting.
    c.power_cut(first)
    c.power_on(first, start=False)
    c.machine(first).run("find", re.search(r"data = (\S+)", db.plain).group(1), "-mindepth", "1", "-delete")
    c[first].start()
    db.wait_set("alpha", first)
    writer.wait_commit(timeout=60)
    wait_cleared(c, "writes-suspended")

    failed = c.power_cut("alpha")
    db.wait_set(first)
    wait_problem(c, "writes-suspended")
    assert not [ack for ack in writer.acks() if ack.sent > failed]
    db.reload("")
    writer.wait_commit(timeout=60)
    wait_cleared(c, "writes-suspended")
    enabled_us = time.time() * 1e6
    db.reload(strict)
    # A peer's report of the previous suspension can still be in transit. Only the new problem shows that time has passed.
    c.wait_status(lambda s: any(p["since_us"] >= enabled_us for p in problems(s, "writes-suspended")),
                  "writes are suspended again", timeout=DETECTION)
    resumed = now()
    assert not [ack for ack in writer.acks() if ack.arrived > resumed - 5]
    db.signal_server(second, signal.SIGCONT)
    writer.wait_commit(resumed, timeout=120)
    writer.stop()
    assert databases.check([writer]) > 0


def test_a_mariadb_replica_that_does_not_acknowledge_gives_way_to_another(request, lab):
    strict = "synchronous-strict = yes"
    db = Database(request, lab, "mariadb", strict)
    c = db.c
    for name in ("beta", "gamma"):
        db.wait_text(name, "replicating from alpha")
    c.wait_status(lambda s: s["groups"][0]["survives"], "a failover would work", timeout=60)
    first, second = ("beta", "gamma") if db.group("alpha")["failover_node"] == "beta" else ("gamma", "beta")

    def interrupt_first():
        db.signal_server(first, signal.SIGSTOP)
        wait_for(lambda: db.sql("alpha", "select is_used_lock('haven:confirm:%s') is not null" % second) == "1", 60,
                 "the primary invites %s to acknowledge commits" % second, 0.2)
        db.signal_server(first, signal.SIGCONT)
        db.wait_set("alpha", first)

    c.haven("database", "pause", GROUP, second)
    interrupt_first()
    db.insert("alpha", "a")
    c.haven("database", "resume", GROUP, second)

    # Only the replica's own node has the new file.
    c.configure(second, c.text.replace(strict, "%s  asynchronous = {%s}" % (strict, second)))
    c[second].haven("reload")
    interrupt_first()
    db.insert("alpha", "b")
    db.wait_customers(second, "a", "b")


@pytest.mark.parametrize("restarted", [False, True])
def test_a_delayed_mariadb_replica_keeps_the_transactions_that_an_operator_gave_up(request, lab, restarted):
    """A restarted server knows the transactions only from its relay log."""
    db = Database(request, lab, "mariadb", 'asynchronous = {beta}  delay = {"gamma=1h"}')
    for name in "beta", "gamma":
        db.wait_text(name, "replicating from alpha")
    db.c["beta"].stop()
    db.insert("alpha", "given up")
    db.wait_received("gamma", "alpha")
    db.c.power_cut("alpha")
    if restarted:
        db.c["gamma"].stop()
        db.c["gamma"].start()
    db.c["beta"].start()
    wait_for(lambda: db.c.haven("move", GROUP, "beta", "--accept-loss", check=False).returncode == 0, 120, db.c.story, 0.5)
    db.wait_text("gamma", "replicating from beta")
    assert db.sql("beta", "select count(*) from customers") == "0"
    kept = db.c.machine("gamma").run("sh", "-c", "cd /srv/data/.haven/before && ls shop && cat haven-relay.0* | tr -cd '[:print:]'",
                                     check=False).stdout
    assert "customers.ibd" in kept and "given up" in kept
    assert db.c.machine("gamma").run("test", "-e", "/srv/data/.haven/before/haven.redundant", check=False).returncode == 1


def test_a_delayed_mariadb_replica_keeps_its_delay_if_the_chosen_data_lacks_nothing(request, lab):
    db = Database(request, lab, "mariadb", 'asynchronous = {beta}  delay = {"gamma=1h"}')
    for name in "beta", "gamma":
        db.wait_text(name, "replicating from alpha")
    db.insert("alpha", "a")
    db.wait_customers("beta", "a")
    db.wait_received("gamma", "alpha")
    db.c.power_cut("alpha")
    wait_for(lambda: db.c.haven("move", GROUP, "beta", "--accept-loss", check=False).returncode == 0, 120, db.c.story, 0.5)
    db.wait_text("gamma", "replicating from beta")
    db.wait_received("gamma", "beta")
    db.c["gamma"].stop()
    db.c["gamma"].start()
    db.wait_text("gamma", "replicating from beta")
    assert db.sql("gamma", "select count(*) from customers") == "0"
