"""haven-data with real PostgreSQL servers (data_nodes.py)."""
import contextlib
import glob
import os
import pwd
import re
import shutil
import signal
import socket
import subprocess
import time

import pytest

import data_postgresql
from data_nodes import WAIT, Writer
from data_postgresql import as_postgres, by_hand, lose_log, make_server, needs_postgresql, says
from databases_hand import POSTGRESQL as PROGRAMS
from lab import wait_for

pytestmark = needs_postgresql
group = data_postgresql.group
new = data_postgresql.new


def test_first_start_clone_and_join(new):
    """Nobody has data: the first makes an empty database, the other copies it, and is waited for."""
    alpha, beta = new.nodes.values()
    assert alpha.seen["waits"] == ["beta"]
    alpha.ask("create table t as select 1 as a")
    wait_for(lambda: beta.ask("select count(*) from pg_class where relname = 't'") == [(1,)], WAIT, "the follower has it")
    for n in (alpha, beta):
        assert os.path.exists(n.data + "/standby.signal")
    assert alpha.ask("show wal_log_hints") == [("on",)]
    assert beta.ask("select pg_is_in_recovery()") == [(True,)]


def test_follower_is_lost_and_comes_back(group):
    """Writes stop until the set is without it, and go on; it comes back by itself."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    beta.kill()
    wait_for(lambda: alpha.seen["answers"] == [], WAIT, "its silence is seen")
    count = len(writer.acknowledged)
    time.sleep(1)
    assert len(writer.acknowledged) <= count + 1
    g.leave(beta)
    alpha.until("waits for nobody", waits=[])
    writer.more()
    beta.start()
    g.join(beta)
    writer.more()
    writer.check()


def test_owner_is_lost(group):
    """The other leads, and has everything; the former owner comes back with commits that nobody has confirmed: they are taken
    back, and told."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    # what only the owner has: nothing leaves it any more
    [(pid,)] = alpha.ask("select pid from pg_stat_replication")
    os.kill(pid, signal.SIGSTOP)
    alpha.ask("insert into numbers select -n from generate_series(1, 1000) n")  # by a session that waits for nobody
    alpha.ask("checkpoint")
    alpha.kill()
    g.give(beta)
    beta.until("leads", role="leader", epoch=g.epoch)
    # it has fetched the other's history, and ended before it saw what follows from it: its server does not start
    wal = os.path.join(beta.data, "pg_wal")
    history = max(name for name in os.listdir(wal) if name.endswith(".history"))
    subprocess.run(["cp", "-p", os.path.join(wal, history), os.path.join(alpha.data, "pg_wal")], check=True)
    writer.more()
    assert beta.ask("select count(*) from numbers where n < 0") == [(0,)]
    alpha.start()
    g.join(alpha)
    assert any("rolled back" in event for event in alpha.events), alpha.events
    assert alpha.ask("select count(*) from numbers where n < 0") == [(0,)]
    writer.more()
    writer.check()


def test_planned_moves(group):
    """There and back: the former owner follows as it is, without going back anywhere."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    alpha.ask("revoke connect on database postgres from public, haven_replica")
    writer = Writer(g)
    for old, new in ((alpha, beta), (beta, alpha), (alpha, beta)):
        writer.more()
        old.let_go()
        g.give(new)
        new.until("leads", role="leader", epoch=g.epoch)
        g.join(old)
        assert not any("rolled back" in event or "cop" in event for event in old.events[1:]), old.events
    writer.check()


def test_server_ends_while_it_leads(group):
    """Its epoch is over: it follows nobody until there is a new one, and never writes by itself."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    for what in ("a session", "the server"):
        writer.more()
        epoch = g.epoch
        if what == "a session":  # PostgreSQL then starts all others anew by itself
            [(pid,)] = alpha.ask("select pid from pg_stat_activity where query like 'insert into numbers%' limit 1")
            os.kill(pid, signal.SIGKILL)
        else:
            os.kill(alpha.server(), signal.SIGKILL)
        alpha.until("has left the epoch", left=epoch)
        alpha.until("is ready again", role="follower", epoch=None)
        assert alpha.ask("select pg_is_in_recovery()") == [(True,)]
        g.give(alpha)
        alpha.until("leads", role="leader", epoch=g.epoch)
        beta.until("follows", role="follower")
    writer.more()
    writer.check()


def test_core_and_haven_data_are_killed(group):
    """The server goes on, and the next one takes it over as it is."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    for node in (alpha, beta):
        pid = node.server()
        node.process.kill()
        node.process.wait()
        writer.more()
        node.start()
        g.tell()
        node.until("is taken over", role="leader" if node is alpha else "follower", data="marked")
        assert node.server() == pid
        alpha.until("waits as before", waits=["beta"], complete=["beta"])
    writer.more()
    writer.check()


def test_key_is_renewed(group):
    """A follower whose connection breaks comes back by the new password."""
    g = group("alpha", "beta")
    alpha, _ = g.first("alpha")
    writer = Writer(g)
    writer.more()
    g.renew_key()
    wait_for(lambda: alpha.ask("select pg_terminate_backend(pid) from pg_stat_replication"), WAIT, alpha.story)
    writer.more()
    writer.check()


def test_restored_backup(group):
    """An older directory in the follower's place is not taken for current, though its mark is of the same set."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    beta.want("down")
    beta.until("is down", role="down")
    shutil.copytree(beta.data, beta.data + ".backup", symlinks=True)
    as_postgres("true")
    g.tell()
    beta.until("follows", role="follower", data="marked")
    writer.more(500)
    there = beta.seen["position"]

    def remembers():
        with open(beta.memory, encoding="utf-8") as f:
            return int(re.search(r"position=(\d+)", f.read()).group(1)) >= there
    wait_for(remembers, WAIT, "the node remembers where it was")
    beta.want("down")
    beta.until("is down", role="down")
    shutil.rmtree(beta.data)
    os.rename(beta.data + ".backup", beta.data)
    subprocess.run(["chown", "-R", "postgres:postgres", beta.data], check=True)
    beta.want("follow")
    beta.until("is old", data="stale")
    g.leave(beta)
    g.join(beta)
    writer.check()


def test_chosen_data_is_marked_only_with_its_promotion(group):
    """After a reload, a node can hold the group before it asks for the promotion."""
    g = group("alpha", "beta")
    alpha = g.nodes["alpha"]
    as_postgres(PROGRAMS + "/initdb", "-D", alpha.data, "-A", "trust", "--no-sync", "-E", "UTF8", "--locale=C.UTF-8")
    by_hand(alpha, "start")
    alpha.ask("create database shop")
    by_hand(alpha, "stop")
    g.start()
    alpha.until("is found", data="found")
    g.number += 1
    g.decide(["alpha"])
    for _ in range(2):
        alpha.want("follow", owner="alpha", begin="chosen")
        alpha.until("is not marked yet", data="found")
    alpha.want("lead", owner="alpha", begin="chosen")
    alpha.until("leads", role="leader", epoch=g.epoch, data="marked")


def test_existing_data_can_be_chosen_while_its_server_starts(group):
    g = group("alpha", "beta")
    alpha = g.nodes["alpha"]
    as_postgres(PROGRAMS + "/initdb", "-D", alpha.data, "-A", "trust", "--no-sync", "-E", "UTF8", "--locale=C.UTF-8")
    by_hand(alpha, "start")
    alpha.ask("create database shop")
    by_hand(alpha, "stop")
    with open(os.path.join(alpha.data, "postgresql.conf"), "a") as f:
        f.write("pre_auth_delay = 60\n")  # The server does not respond.
    g.start()
    alpha.until("is found", data="found")
    wait_for(alpha.server, WAIT, alpha.story)
    for _ in range(2):
        alpha.want("follow")
        assert alpha.until("is starting", role="starting")["data"] == "found"


def test_server_with_slow_session_starts_gets_a_synchronous_replica(group):
    """An overloaded server needs that long, and each abandoned session would add to its load."""
    g = group("alpha", "beta")
    alpha, beta = g.nodes.values()
    as_postgres(PROGRAMS + "/initdb", "-D", alpha.data, "-A", "trust", "--no-sync", "-E", "UTF8", "--locale=C.UTF-8")
    by_hand(alpha, "start")
    alpha.ask("create database shop")
    by_hand(alpha, "stop")
    with open(os.path.join(alpha.data, "postgresql.conf"), "a") as f:
        f.write("port = %d\npre_auth_delay = 1\n" % alpha.port)
    g.start()
    alpha.until("is found", data="found")
    g.give(alpha, "chosen")
    alpha.until("leads", role="leader", epoch=g.epoch, data="marked")
    g.join(beta)
    assert alpha.seen["waits"] == ["beta"]


def test_existing_server_is_taken_over(group):
    """One that runs since before haven, with a database of its own, starts again once, and keeps what is its."""
    g = group("alpha", "beta")
    alpha, beta = g.nodes.values()
    as_postgres(PROGRAMS + "/initdb", "-D", alpha.data, "-A", "trust", "--no-sync", "-E", "UTF8", "--locale=C.UTF-8")
    with open(alpha.data + "/postgresql.conf", "a") as f:
        f.write("port = %d\nwork_mem = '7MB'\nsynchronous_commit = off\n" % alpha.port)
    by_hand(alpha, "start")
    alpha.ask("create role \"Shop's\"")
    alpha.ask("create database \"shop 'n\" owner \"Shop's\"")
    pid = alpha.server()
    with open(alpha.data + "/postgresql.conf") as f:
        config = f.read()
    g.start()
    beta.until("has nothing", data="none")
    alpha.until("is found", data="found", role="leader", epoch=None)
    assert alpha.server() == pid
    g.give(alpha, "chosen")
    alpha.until("leads", role="leader", epoch=g.epoch, data="marked")
    assert alpha.server() != pid
    with open(alpha.data + "/postgresql.conf") as f:
        assert f.read() == config
    assert alpha.ask("show work_mem") == [("7MB",)]
    wait_for(lambda: "synchronous_commit is off" in alpha.seen["text"], WAIT, alpha.story)
    with open(alpha.data + "/postgresql.conf", "a") as f:
        f.write("synchronous_commit = on\n")
    alpha.ask("select pg_reload_conf()")
    alpha.ask("alter role \"Shop's\" set synchronous_commit = local")
    wait_for(lambda: "synchronous_commit is local for role Shop's" in alpha.seen["text"], WAIT, alpha.story)
    g.join(beta)
    assert beta.ask("select count(*) from pg_database where datname = 'shop ''n'") == [(1,)]


def test_texts_are_sorted_otherwise_on_one_node(group):
    """As after its system's upgrade: what is there is not found by the indexes of the others."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    if alpha.ask("show server_version_num") < [("150000",)]:
        pytest.skip("the server does not remember by what it sorts")
    alpha.ask("create database words template template0 locale_provider icu icu_locale 'en-US' locale 'C.UTF-8'")
    alpha.ask("update pg_database set datcollversion = '1.0' where datname = 'words'")
    for node in alpha, beta:
        wait_for(lambda node=node: "database words" in node.seen["text"], WAIT, node.story)
    alpha.ask("alter database words refresh collation version")
    for node in alpha, beta:
        wait_for(lambda node=node: "database words" not in node.seen["text"], WAIT, node.story)


def test_subscribers_find_their_place_at_the_next_owner(group):
    """From 17 on a follower keeps the slots of logical subscribers, if the user's files say so: there and back."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    if int(alpha.ask("show server_version_num")[0][0]) < 170000:
        pytest.skip("the server keeps them on one node alone")

    def move(old, new):
        old.want("follow")
        old.until("has ended", role="down")
        g.give(new)
        new.until("leads", role="leader", epoch=g.epoch)
        g.join(old)

    for node in alpha, beta:
        with open(node.data + "/postgresql.conf", "a", encoding="utf-8") as f:
            f.write("wal_level = logical\nhot_standby_feedback = on\nsync_replication_slots = on\n")
    beta.want("down")
    beta.until("is down", role="down")
    g.tell()
    beta.until("has started with these", role="follower", data="marked")
    move(alpha, beta)

    def await_kept(name, old, new):
        def kept():
            old.ask("select pg_log_standby_snapshot()")
            old.ask("select pg_replication_slot_advance(slot_name, pg_current_wal_lsn()) from pg_replication_slots where failover")
            return new.ask("select 1 from pg_replication_slots where slot_name = %s and synced and not temporary", name)
        wait_for(kept, WAIT, new.story, pause=0.5)

    create = "select pg_create_logical_replication_slot(%s, 'pgoutput', false, false, true)"
    beta.ask(create, "sub")
    for old, new in (beta, alpha), (alpha, beta):
        await_kept("sub", old, new)
        move(old, new)
    beta.ask(create, "more")
    await_kept("more", beta, alpha)
    with open(beta.data + "/postgresql.conf", "a", encoding="utf-8") as f:
        f.write("sync_replication_slots = off\n")
    move(beta, alpha)  # who would make no other one keeps the place from when it led
    beta.ask("select pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_name = 'haven_alpha'")
    wait_for(lambda: beta.ask("select 1 from pg_replication_slots where slot_name = 'haven_alpha'"), WAIT, beta.story)
    assert beta.ask("select 1 from pg_replication_slots where slot_name = 'more'")


def test_another_database_is_not_thrown_away(group):
    """Also one without a table."""
    g = group("alpha", "beta")
    alpha, beta = g.nodes.values()
    make_server(alpha)
    make_server(beta, "select lo_from_bytea(0, 'mine')")
    g.start()
    beta.until("has its own", data="found")
    g.give(alpha, "chosen")
    alpha.until("leads", role="leader")
    says(beta, "another database", beta.data)
    beta.want("down")
    beta.until("is down", role="down")
    os.rename(beta.data, beta.data + ".mine")
    g.join(beta)
    assert os.path.exists(beta.data + ".mine/PG_VERSION")


def test_servers_that_cannot_start(group):
    """Each cause has a sentence that names it, and it goes on by itself when the cause is gone."""
    g = group("alpha")
    [alpha] = g.nodes.values()
    make_server(alpha)
    with socket.create_server(("127.0.0.1", alpha.port)):
        g.start()
        says(alpha, "port %d" % alpha.port)
    alpha.until("starts", role="follower")

    def broken(break_it, mend, *words):
        alpha.want("down")
        alpha.until("is down", role="down")
        break_it()
        alpha.want("follow")
        says(alpha, *words)
        mend()
        alpha.until("starts again", role="follower")

    config = alpha.data + "/postgresql.conf"
    with open(config) as f:
        text = f.read()

    def write(more):
        with open(config, "w") as f:
            f.write(text + more)

    broken(lambda: write("shared_preload_libraries = 'nothing'\n"), lambda: write(""), '"nothing"')
    broken(lambda: write("work_mem = 'much'\n"), lambda: write(""), config)
    broken(lambda: os.rename(config, config + ".away"), lambda: os.rename(config + ".away", config), config)
    user = pwd.getpwnam("postgres")
    broken(lambda: os.chown(alpha.data, 0, 0), lambda: os.chown(alpha.data, user.pw_uid, user.pw_gid), alpha.data, "denied")
    broken(lambda: os.chmod(alpha.data, 0o777), lambda: os.chmod(alpha.data, 0o700), "permissions")


def test_lock_files_that_a_power_failure_has_left_empty(group):
    g = group("alpha")
    [alpha] = g.nodes.values()
    make_server(alpha)
    with open(alpha.data + "/postgresql.conf", "a", encoding="utf-8") as f:
        f.write("unix_socket_directories = '/run/postgresql, %s'\n" % g.place)
    as_postgres("touch", alpha.data + "/postmaster.pid", "%s/.s.PGSQL.%d.lock" % (g.place, alpha.port))
    g.start()
    alpha.until("starts", role="follower")


def test_programs_that_are_none_for_the_data(group):
    """As after an upgrade of the system, where a folder of programs is named: the status has both releases."""
    g = group("alpha")
    [alpha] = g.nodes.values()
    make_server(alpha)
    alpha.start(programs="/var/empty")
    alpha.want("follow")
    says(alpha, "/var/empty", "no working postgres")
    alpha.close()
    with open(alpha.data + "/PG_VERSION", "r+", encoding="ascii") as f:
        version = f.read()
        f.seek(0)
        f.write("14\n")
    alpha.start(programs=PROGRAMS)
    alpha.want("follow")
    says(alpha, "PostgreSQL 14", PROGRAMS, "PostgreSQL " + version.strip())


def test_full_disk(group):
    """A copy is not begun where it has no room, and a server does not start where it cannot write; both say so."""
    g = group("alpha", "beta")
    beta = g.nodes["beta"]
    small = os.path.join(g.place, "small")
    os.mkdir(small)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=20M,mode=777", "none", small], check=True)
    try:
        beta.data = small + "/data"
        g.start()
        g.nodes["alpha"].until("looked", data="none")
        g.give(g.nodes["alpha"], "empty")
        says(beta, "MB are free", small)
        subprocess.run(["mount", "-o", "remount,size=400M", small], check=True)
        beta.until("follows", role="follower")
        beta.want("down")
        beta.until("is down", role="down")
        with open(small + "/ballast", "wb") as f:
            with pytest.raises(OSError):
                while True:
                    f.write(bytes(1 << 16))
                    f.flush()
        g.tell()
        says(beta, "No space left")
        os.unlink(small + "/ballast")
        beta.until("follows again", role="follower")
    finally:
        for n in g.nodes.values():
            n.close()
            n.kill_server()
        subprocess.run(["umount", "-l", small], check=True)


def test_stop_waits_for_nobody_who_is_silent(group):
    """An owner that is cut off ends at once: its followers would be waited for until their connections time out."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    beta.process.kill()
    pids = beta.processes()
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):  # one that was just ending
            os.kill(pid, signal.SIGSTOP)
    wait_for(lambda: alpha.seen["answers"] == [], WAIT, "its silence is seen")
    alpha.let_go()
    log = open(alpha.log()).read()
    assert "terminating walsender process due to replication timeout" not in log


def test_log_is_gone_from_where_a_new_owner_began(group):
    """A follower that went with all there was stands at the end of a timeline, and lacks the next one whole."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    alpha.let_go()
    beta.want("down")
    beta.until("is down", role="down")
    beta.close()
    g.set = ["alpha"]
    g.give(alpha)
    alpha.until("leads", role="leader", epoch=g.epoch)
    lose_log(alpha)
    beta.start()
    g.join(beta)
    assert beta.ask("select count(*) from large") == [(80000,)]


def test_log_is_gone(group):
    """A follower that was away for longer than the owner keeps its log gets a new copy, also when that is interrupted."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    g.leave(beta)
    beta.want("down")
    beta.until("is down", role="down")
    place = os.path.join(g.place, "far=away")  # and the owner's own is in the way
    as_postgres("mkdir", place)
    alpha.ask("create tablespace far location '%s'" % place)
    alpha.ask("create table large (t text) tablespace far")
    lose_log(alpha)
    g.tell()
    wait_for(lambda: "copying" in beta.seen["text"], WAIT, lambda: "it begins a copy\n" + beta.story(), pause=0.001)
    beta.process.kill()
    beta.process.wait()
    beta.start()
    g.join(beta)
    assert beta.ask("select count(*) from large") == [(80000,)]
    assert beta.ask("select pg_tablespace_location(oid) from pg_tablespace where spcname = 'far'") != [(place,)]
    wait_for(lambda: not glob.glob(beta.data + ".haven-[od]*"), WAIT, "the old copy, of which alpha has all, is gone")


def test_three_nodes(group):
    """Both followers confirm; whichever of the set leads next has everything, the third follows it, and what it had more is
    taken back."""
    g = group("alpha", "beta", "gamma")
    nodes = g.first("alpha")
    writer = Writer(g)
    for turn in range(2):
        owner = g.nodes[g.owner]
        assert sorted(owner.seen["waits"]) == sorted(n.name for n in nodes if n is not owner)
        writer.more()
        new, third = [n for n in nodes if n is not owner]
        if turn % 2:  # the third gets more than the next owner does
            [(pid,)] = owner.ask("select pid from pg_stat_replication where application_name = %s", "haven-" + new.name)
            os.kill(pid, signal.SIGSTOP)
            owner.ask("insert into numbers select -n from generate_series(1, 1000) n")
            wait_for(lambda: third.ask("select count(*) from numbers where n < 0") == [(1000,)], WAIT, "the third has more")
        owner.kill()
        g.give(new)
        new.until("leads", role="leader", epoch=g.epoch)
        if turn % 2:
            wait_for(lambda: any("rolled back" in event for event in third.events), WAIT, third.story)
            third.until("counts again", role="follower", data="marked")
            third.events.clear()
        owner.start()
        g.join(owner)
        assert third.ask("select count(*) from numbers where n < 0") == [(0,)]
    writer.more()
    writer.check()


def test_owner_changes_while_a_follower_starts(group):
    """A server that cannot come up without the log of an owner who is gone follows the next one, without a restart."""
    g = group("alpha", "beta", "gamma")
    alpha, beta, gamma = g.first("alpha")
    g.leave(gamma)
    gamma.want("down")
    gamma.until("is down", role="down")

    def started():
        with open(gamma.log(), encoding="utf-8", errors="replace") as f:
            return f.read().count("ready to accept")

    def caught():
        """It stands still before it is up, unless it was quicker than we are: then again."""
        before = started()
        g.tell()
        pid = wait_for(gamma.server, WAIT, "it starts", pause=0.0005)
        os.kill(pid, signal.SIGSTOP)
        if started() == before:
            return pid
        os.kill(pid, signal.SIGCONT)
        gamma.want("down")
        gamma.until("is down", role="down")
        return None

    pid = wait_for(caught, WAIT, gamma.story)
    time.sleep(5)
    alpha.kill()
    g.give(beta)

    def follows_beta():
        with open(gamma.data + "/haven_replication.conf", encoding="utf-8") as f:
            return str(beta.port) in f.read()

    wait_for(follows_beta, WAIT, gamma.story)
    os.kill(pid, signal.SIGCONT)
    g.join(gamma)
    assert gamma.server() == pid
