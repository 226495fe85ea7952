"""`haven database` with both engines: pause, restart, rebuild, adopt and their refusals."""
import os
import signal
import subprocess

import pytest

import database_pair
import databases
from database_pair import Pair
from databases_haven import ENGINES, GROUP, PostgreSQL
from lab import health, wait_for
from lab.haven import haven_program
from lab.tools import PG_VERSION

pytestmark = pytest.mark.memory
engine = database_pair.engine
PAUSED = "data-replay-paused"


def test_pause(request, lab, engine):
    p = Pair(request, lab, engine)
    assert "is the primary" in p.refusal("pause", "alpha", on="beta")

    p.database("pause", "beta")
    applied = p.rows("beta")
    p.write_some()
    assert "haven database resume shop beta" in health.wait_problem(p.c, PAUSED, node="beta")["cause"]
    assert "paused" in p.refusal("restart") and "paused" in p.refusal("rebuild", "beta")
    helper, = p.c.machine("beta").pids("haven-data")
    p.c.machine("beta").kill([helper])
    wait_for(lambda: set(p.c.machine("beta").pids("haven-data")) - {helper}, 30, "haven-data runs again")
    p.write_some()
    assert p.rows("beta") == applied and "no longer in sync" not in p.events("alpha") + p.events("beta")
    p.database("resume", "beta")
    p.wait_rows("beta")
    health.wait_cleared(p.c, PAUSED)

    p.database("pause", "beta", "for", "2s", on="beta")
    p.wait_paused("beta", False)
    assert "the time limit of the pause was reached" in p.refusal("resume", "beta")
    p.database("resume", "beta")

    # as a backup script does it
    for _ in range(4):
        p.sql("beta", "select pg_wal_replay_pause()" if p.postgresql else "stop slave sql_thread")
        p.wait_paused("beta", True)
        applied = p.rows("beta")
        p.write_some()
        assert p.rows("beta") == applied
        p.sql("beta", "select pg_wal_replay_resume()" if p.postgresql else "start slave sql_thread")
        p.wait_paused("beta", False)
    if not p.postgresql:
        p.c.haven("maintenance", "on")
        assert "maintenance mode" in p.refusal("restart", "beta")
        p.sql("beta", "stop slave")
        p.wait_paused("beta", True)
        p.write_some()
        assert p.sql("beta", "show status like 'Slave_running'").split() == ["Slave_running", "OFF"]
        p.c.haven("maintenance", "off")
        p.wait_rows("beta")
        p.wait_synchronous()
        assert p.events("beta").count("taking a full copy") == 1

    p.database("pause", "beta")
    p.write_some()
    p.c.power_cut("alpha")
    p.c.wait_group(GROUP, "beta")
    p.writer.wait_commit()
    assert databases.check([p.writer]) > 50
    assert "the pause ended early" in p.refusal("resume", "beta", on="beta")
    assert "alpha is offline" in p.refusal("rebuild", "alpha", on="beta")


def test_restart(request, lab, engine):
    p = Pair(request, lab, engine)
    servers = [p.c.machine(node).pids(ENGINES[engine].program)[0] for node in p.c.nodes]
    config = p.config()
    p.configure("max_conections = 120", ["alpha"])
    assert "alpha: " in p.c["beta"].haven("database", "restart", GROUP, check=False).stderr
    assert all(os.path.exists("/proc/%d" % pid) for pid in servers), "nothing has stopped"
    p.sh("alpha", "sed -i /max_conections/d " + config)

    before = p.max_connections()[0]
    p.configure("max_connections = 170")
    p.database("restart", "beta")
    assert p.max_connections() == [before, 170] and p.c.owner(GROUP) == "alpha"
    assert p.database("restart")[-1]["text"] == "all servers were restarted; the primary is beta"
    assert p.max_connections() == [170, 170]

    p.configure("max_connections = 60")
    p.database("restart")
    assert p.max_connections() == [60, 60] and p.c.owner(GROUP) == "alpha"
    p.writer.wait_commit()
    databases.check([p.writer])


def test_restart_fails_if_a_check_fails_after_the_switchover(request, lab):
    p = Pair(request, lab, "postgresql")
    check = 'check command { command = "/usr/bin/test ! -e /run/sick"  interval = 1s  fall = 2 }'
    p.c.reconfigure(p.c.text.replace("    address ", "    %s\n    address " % check))
    for node in p.c.nodes:
        p.c[node].haven("reload")
    p.c.wait_status(lambda s: s["groups"][0].get("verification") == "passed", "the check has passed")
    p.sh("beta", "touch /run/sick")
    assert "failed on the new node" in p.refusal("restart")
    p.c.wait_group(GROUP, "alpha")
    p.writer.wait_commit()
    databases.check([p.writer])


def test_rebuild(request, lab, engine):
    p = Pair(request, lab, engine, disk="700M")
    place = ENGINES[engine].places["lib"]
    assert "is the primary" in p.refusal("rebuild", "alpha")

    def rebuild(*words):
        inode = "stat -c %%i.%%w %s/%s" % (p.data, "global/pg_control" if p.postgresql else "ibdata1")
        before = p.sh("beta", inode)
        p.database("rebuild", "beta", *words)
        assert p.sh("beta", inode) != before and all(copy["counts"] for copy in p.c["beta"].status()["groups"][0]["copies"])
        p.wait_rows("beta")

    def leave_free(megabytes):
        free = "$(df -m --output=avail %s | tail -1)" % place
        p.sh("beta", "rm -rf %s/filler %s/.haven/before; fallocate -l $((%s - %d))M %s/filler" % (place, p.data, free, megabytes, place))

    p.sh("beta", "rm -rf %s.haven-old" % p.data)  # the database that the package created
    rebuild()
    assert not p.sh("beta", "ls -d %s.haven-old*" % p.data, check=False), "the primary had all of the old data"

    p.sql("alpha", "create table big as select repeat('x', 1000) as t from generate_series(1, 90000)" if p.postgresql else
          "create table big as select repeat('x', 1000) as t from seq_1_to_90000")
    p.write_some()
    p.wait_rows("beta")
    leave_free(100)
    rebuild()
    assert p.sql("beta", "select count(*) from big") == "90000"

    # Data that might exist only on the replica is not deleted unasked.
    leave_free(100)
    if p.postgresql:  # a server that cannot start cannot be compared with the primary
        p.sh("beta", "mv %s/pg_notify %s/pg_notify.lost; touch %s/pg_notify" % (p.data, p.data, p.data))
        assert "failed to start" in p.refusal("restart", "beta")
    else:
        p.sql("beta", "create table stray as select 1 as n")
    assert "free" in p.refusal("rebuild", "beta")
    assert int(p.sh("beta", "du -sm --exclude=pg_wal %s/%s" % (p.data, "base" if p.postgresql else "haven_rows")).split()[0]) > 90
    rebuild("--accept-loss")

    p.sh("beta", "rm %s/filler" % place)  # the writer's WAL would fill the remaining space on a slow machine
    p.c.power_cut("alpha")
    p.c.wait_group(GROUP, "beta")
    p.writer.wait_commit()
    databases.check([p.writer])


def test_a_rebuild_does_not_prevent_the_failover_of_a_hung_primary(request, lab, engine, monkeypatch):
    kind = ENGINES[engine]
    monkeypatch.setattr(kind, "resource", kind.resource.replace("}", "hang-timeout = 12s }"))
    p = Pair(request, lab, engine)
    alpha = p.c.machine("alpha")
    alpha.kill(alpha.pids(kind.program), signal.SIGSTOP)
    assert "the replica keeps its previous data" in p.refusal("rebuild", "beta", on="beta")
    p.c.wait_group(GROUP, "beta", timeout=90)
    p.writer.wait_commit()
    databases.check([p.writer])


def test_a_delayed_replica_can_be_paused_and_is_rebuilt_only_with_confirmation(request, lab, monkeypatch):
    kind = ENGINES["postgresql"]
    monkeypatch.setattr(kind, "resource", kind.resource.replace("}", 'delay = {"beta=1h"} }'))
    monkeypatch.setattr(Pair, "wait_synchronous", lambda self: None)
    p = Pair(request, lab, "postgresql")
    wait_for(lambda: "replicating from alpha" in p.database("status", "beta")[0]["text"], 30, "beta replicates", 0.2)
    p.write_some()
    assert "no replica can take over" in p.refusal("restart")

    # After its restart, the replica does not connect to the primary for the length of the delay.
    wait_for(lambda: "local WAL with a delay" in p.database("status", "beta")[0]["text"], 30, "beta replays its own WAL", 0.2)
    p.database("pause", "beta")
    p.write_some()
    assert p.sql("beta", "select pg_is_wal_replay_paused()") == "t"
    p.database("resume", "beta")

    assert "--accept-loss" in p.refusal("rebuild", "beta")
    p.sql("alpha", "create table recent (n int)")
    p.database("rebuild", "beta", "--accept-loss")
    assert p.sql("beta", "select count(*) from recent") == "0"


def test_adopt(request, lab, engine):
    p = Pair(request, lab, engine)

    def stop():
        p.c.haven("stop", GROUP)
        wait_for(lambda: not any(m.pids(ENGINES[engine].program) for m in p.c.machines()), 60, "the servers have stopped", 0.2)

    assert "the group is not stopped" in p.refusal("adopt", "beta", "--accept-loss")
    stop()
    assert "the group is stopped" in p.refusal("rebuild", "beta", "--accept-loss")
    p.sh("alpha", "cp -a %s %s.backup" % (p.data, p.data))
    p.c.haven("start", GROUP)
    p.c.wait_group(GROUP, "alpha")
    p.wait_synchronous()
    p.sql("alpha", "create table later (n int)")
    file = p.sql("alpha", "select pg_relation_filepath('later')") if p.postgresql else "haven_rows/later.ibd"
    p.write_some()
    p.wait_rows("beta")
    stop()

    # A failed restore must not replace the data with an empty database.
    p.sh("alpha", "find %s -mindepth 1 -delete" % p.data)
    assert "restore the backup into it first" in p.refusal("adopt", "alpha", "--accept-loss", on="beta")
    assert p.c["alpha"].status()["groups"][0]["state"] == "stopped" and p.sh("beta", "ls %s/%s" % (p.data, file))

    p.sh("alpha", "cp -a %s.backup/. %s" % (p.data, p.data))
    p.database("adopt", "alpha", "--accept-loss", on="beta")
    p.wait_synchronous()
    for node in p.c.nodes:
        assert p.sql(node, "select count(*) from information_schema.tables where table_name = 'later'") == "0"
    assert p.sh("beta", "ls %s%s/%s" % (p.data, ".haven-old" if p.postgresql else "/.haven/before", file)), "the later writes are kept"


def test_the_offered_command_starts_a_primary_that_was_restored_without_haven(request, lab):
    p = Pair(request, lab, "postgresql")
    if ENGINES["postgresql"] is not PostgreSQL:
        pytest.skip("requires pg_ctlcluster")
    p.sh("alpha", "runuser -u postgres -- pg_basebackup -h 127.0.0.1 -c fast -D %s.backup" % p.data)
    p.sql("alpha", "create table later (n int)")
    p.c["beta"].stop()
    p.write_some()
    p.c["alpha"].stop()
    wait_for(lambda: not p.c.machine("alpha").pids("postgres"), 60, "the server has stopped", 0.2)
    p.sh("alpha", "set -e; rm -r {0}; mv {0}.backup {0}; rm {0}/standby.signal; pg_ctlcluster {1} main start".format(p.data, PG_VERSION))
    p.sql("alpha", "create table repaired (n int)")
    p.sh("alpha", "pg_ctlcluster %s main stop" % PG_VERSION)
    for node in p.c.nodes:
        p.c[node].start()
    offer = "haven move %s alpha --accept-loss" % GROUP
    p.c.wait_status(lambda s: s["groups"][0]["state"] == "blocked" and "--accept-loss" in s["groups"][0]["text"], "the group is blocked")
    p.c["alpha"].haven(*offer.split()[1:], timeout=120)
    p.wait_synchronous()
    assert p.sql("beta", "select to_regclass('later'), to_regclass('repaired')") == "|repaired"


@pytest.mark.parametrize("words, message", [
    ("stop shop", "unknown operation 'stop'"), ("pause shop", "'pause' requires a NODE"),
    ("adopt shop alpha", "to confirm, add --accept-loss"),
    ("pause shop beta for ever", "'ever' is not a duration"), ("restart shop --accept-loss", "applies only to"),
    ("rebuild shop beta now", "unexpected argument 'now'")])
def test_usage(tmp_path, words, message):
    done = subprocess.run([haven_program(), "-s", str(tmp_path / "none"), "database", *words.split()], capture_output=True, text=True,
                          check=False)
    assert done.returncode == 2 and message in done.stderr
