"""Databases with a copy on every node, as haven runs them: three havends (or two and a witness), real PostgreSQL."""
import os
import re

import pytest

import database_copies
from database_copies import DATA, HOME, Copies
from databases_hand import POSTGRESQL as PROGRAMS
from lab import wait_for
from lab.haven import group_text, haven_program, run

pytestmark = pytest.mark.memory
copies = database_copies.copies


def test_an_empty_database_is_made_where_there_is_none(copies):
    d = copies(data=())
    d.wait_current()
    d.sql("alpha", "create table t (n int)")
    d.sql("alpha", "insert into t values (7)")
    for name in d.names:
        d.wait_sql(name, "select n from t", "7")


def test_data_from_before_haven_is_kept(copies):
    """It is not where the group would go first."""
    d = copies(data=["beta"])
    assert d.c.owner("db") == "beta"
    d.wait_current()
    for name in d.names:
        d.wait_sql(name, "select name from before", "beta")


def test_check_names_unlogged_tables_before_the_handover(lab, cluster):
    d = Copies(lab, cluster, 3)
    d.boot("alpha")
    d.make_database("alpha")
    d.as_postgres("alpha", PROGRAMS + "/pg_ctl", "-D", DATA, "-l", HOME + "/before.log", "-w", "start")
    d.sql("alpha", 'create database "port=1"')
    d.as_postgres("alpha", "env", "PGDATABASE=port=1", PROGRAMS + "/psql", "-Xc", "create unlogged table carts (n int)")
    done = d.c.machine("alpha").run("unshare", "--uts", "sh", "-c", 'hostname alpha && exec "$0" check "$1"', haven_program(),
                                    d.c.config_path("alpha"), check=False)
    assert 'empties the UNLOGGED tables "port=1".public.carts;' in done.stderr, done


def test_a_server_that_nobody_has_stopped_before_is_taken_over(copies):
    """It serves on until the group has an owner, and nobody waits until it has stopped."""
    d = copies(nodes=2, runs=True, text=lambda d: d.c.text.replace("data = " + DATA, "data = %s  stop-timeout = 1h" % DATA))
    d.wait_current()
    d.wait_sql("beta", "select name from before", "alpha")


def test_a_power_cut_loses_no_acknowledged_row(copies):
    d = copies()
    d.wait_current()
    with d.written(clients=3) as writer:
        with d.lab.replication_held(d.c.machine("alpha")):
            d.c.power_cut("alpha")
        d.c.wait_group("db", "beta")
        writer.wait_commit()
        d.power_on("alpha")
        d.wait_current()


def test_a_move_there_and_back(copies):
    d = copies(nodes=2)
    d.wait_current()
    with d.written(clients=3) as writer:
        for node in ("beta", "alpha"):
            d.c.haven("move", "db", node)
            writer.wait_commit()
            d.wait_current()


def test_a_newer_server_is_taken_node_by_node(copies):
    """Its programs are replaced while it runs. They are used from the next start of havend on, before which the group goes to the other."""
    d = copies(nodes=2)
    d.wait_current()
    new = HOME + "/programs"
    with d.written() as writer:
        for name in reversed(d.names):
            machine = d.c.machine(name)
            machine.run("sh", "-c", "cp -a %s %s && mount --bind %s %s" % (PROGRAMS, new, new, PROGRAMS))
            assert d.c[name].stop() == 0
            d.c[name].start()
            d.wait_current()
            writer.wait_commit()
            [pid, *_] = machine.pids("postgres")
            assert os.path.samefile("/proc/%d/exe" % pid, os.path.join(d.lab.directory, name + ".srv/programs/postgres"))


OTHER_GROUP = 'group other { nodes = {alpha}  process idle { command = "/bin/sleep 3600" } }\n'


def reload_all(c, text):
    c.reconfigure(text)
    for node in c.running():
        node.haven("reload")


def test_data_that_was_converted_for_a_new_release(copies):
    """By pg_upgrade, without haven. It is another database, so a person says that it counts; the others get a copy, also where the
    new release's package has made an empty one."""
    d = copies(nodes=2)
    d.wait_current()
    text, new = d.c.text, HOME + "/lab/new"
    d.c.haven("stop", "db", "--wait")
    reload_all(d.c, text[:text.index("group db")] + OTHER_GROUP)
    epoch = d.c.wait_group("other")["groups"][0]["epoch"]
    wait_for(lambda: not any(machine.pids("haven-data") for machine in d.c.machines()), 60, "haven has released the servers")
    for name in d.names:
        d.as_postgres(name, PROGRAMS + "/initdb", "-D", new, "-A", "trust", "--no-sync")
    d.as_postgres("alpha", "sh", "-c", "cd %s && rm main/standby.signal && echo >main/postgresql.auto.conf && "
                  "%s/pg_upgrade -b %s -B %s -d main -D new -s /srv && cp main/*.conf new" % (HOME + "/lab", *[PROGRAMS] * 3))
    reload_all(d.c, text.replace("data = " + DATA, "data = " + new) + OTHER_GROUP)
    d.c.haven("start", "db")
    wait_for(lambda: "haven move db alpha --accept-loss" in d.c.haven("status", check=False).stdout, 60, "what to type is said")
    d.c.haven("move", "db", "alpha", "--accept-loss")
    d.wait_current()
    d.wait_sql("beta", "select name from before", "alpha")
    assert [g["epoch"] for g in d.c["alpha"].status()["groups"] if g["name"] == "other"] == [epoch]


def test_a_server_that_is_killed_comes_back_by_itself(copies):
    d = copies(nodes=2)
    d.wait_current()
    with d.written() as writer:
        alpha = d.c.machine("alpha")
        with d.lab.replication_held(alpha):
            alpha.kill(alpha.pids("postgres"))
        writer.wait_commit()
        d.wait_current()
    assert all(not g["failed_on"] for g in d.c["alpha"].status()["groups"]), "nobody is to blame"


def test_a_move_ends_with_a_crash_of_the_primary(copies):
    d = copies(nodes=2)
    d.wait_current()
    d.c.move_when_fit("db", "beta")
    d.wait_current()
    assert d.c["alpha"].status()["groups"][0]["placement"] == "manual"
    beta = d.c.machine("beta")
    beta.kill(beta.pids("postgres"))
    d.c.wait_group("db", "alpha")
    assert d.c["alpha"].status()["groups"][0]["placement"] == "automatic"


def test_a_full_disk_gives_the_database_to_another(copies):
    d = copies(nodes=2, disk="400M")
    d.wait_current()
    with d.written():
        d.c.machine("alpha").run("dd", "if=/dev/zero", "of=%s/filler" % HOME, "bs=1M", check=False)
        d.c.wait_group("db", "beta")
        wait_for(lambda: re.search("the database disk is full|its log is almost full", d.c.haven("explain", "db").stdout), 30,
                 lambda: "the cause is named in:\n" + d.c.haven("explain", "db").stdout)
    d.c.machine("alpha").run("rm", HOME + "/filler")
    d.wait_current()


def test_readers_go_where_nothing_is_written(copies):
    """And to the only database that is left."""
    d = copies(nodes=2, text=lambda d: d.c.text + group_text("reading", d.names, d.lab.floating(112), "reads = db"))
    client, address = d.lab.add_client(), re.findall(r"address (10.77.0.\d+)/", d.c.text)[-1]

    def ask(text):
        """What the first server says that answers: without one, psql ends with 2."""
        def answer():
            done = client.run(PROGRAMS + "/psql", "-XAtq", "-h", address, "-U", "postgres", "-c", text, check=False)
            return done if done.returncode != 2 else None
        return wait_for(answer, 30, "a database answers")

    d.wait_current()
    d.c.wait_group("reading", "beta")
    assert ask("select name from before").stdout.strip() == "alpha"
    assert "read-only" in ask("create table t (n int)").stderr
    d.c.haven("move", "db", "beta")
    d.c.wait_group("reading", "alpha")
    assert "read-only" in ask("create table t (n int)").stderr
    d.c.power_cut("alpha")
    d.c.wait_group("reading", "beta")
    wait_for(lambda: ask("create table if not exists t (n int)").returncode == 0, 30, "the only one that is left is written")


def test_a_follower_that_was_away_is_missed_and_comes_back(copies):
    d = copies()
    d.wait_current()
    with d.written() as writer:
        d.c.power_cut("gamma")
        d.wait_current("alpha", "beta")
        writer.wait_commit()
        assert d.c.owner("db") == "alpha"
        d.power_on("gamma")
        d.wait_current()


def test_a_havend_that_starts_anew_finds_its_database_running(copies):
    """Its core dies, then the whole is replaced: nobody's connection is cut."""
    d = copies()
    d.wait_current()
    epoch = d.epoch()
    started = d.sql("alpha", "select pg_postmaster_start_time()")
    with d.written() as writer:
        d.c["alpha"].kill("core")
        d.c.wait_group("db", "alpha")
        writer.wait_commit()
        d.c.haven("restart", node="alpha")
        d.c.wait_group("db", "alpha")
        writer.wait_commit()
        d.wait_current()
    assert d.epoch() == epoch, "it never left"
    assert d.sql("alpha", "select pg_postmaster_start_time()") == started, "it is the same server"


def test_all_nodes_stop_and_start(copies):
    d = copies()
    d.wait_current()
    with d.written():
        for name in reversed(d.names):
            assert d.c[name].stop() == 0
            # PostgreSQL says that it is down a moment before its process ends
            wait_for(lambda: not d.c.machine(name).pids("postgres"), 30, "havend leaves no server behind")
        d.c.reconfigure(d.c.text.replace("postgresql main", "postgresql shop"))  # whose data it is, the data says
        for name in d.names:
            d.c[name].start()
        d.c.wait_group("db", timeout=60)
        d.wait_current()


def test_power_of_all_nodes_fails_at_once(copies):
    d = copies(nodes=2)
    d.wait_current()
    with d.written():
        for name in d.names:
            d.c.power_cut(name)
        for name in d.names:
            d.power_on(name)
        d.c.wait_group("db", timeout=60)
        d.wait_current()


def test_without_a_current_copy_a_person_accepts_the_loss(copies):
    d = copies(nodes=2)
    d.wait_current()
    d.c.power_cut("beta")
    d.wait_current("alpha")
    d.c.power_cut("alpha")
    d.power_on("beta", start=False)
    d.c.machine("beta").run("mv", DATA, DATA + ".away")  # as a disk that is not mounted
    d.c["beta"].start()
    wait_for(lambda: "beta has no data" in d.c.haven("explain", "db", check=False).stdout, 30, "beta finds nothing")
    refused = d.c.haven("move", "db", "beta", "--accept-loss", check=False)
    assert refused.returncode == 1 and "has no data for the group" in refused.stderr, "no empty database takes the place of alpha's"
    d.c.machine("beta").run("mv", DATA + ".away", DATA)
    status = d.c.wait_status(lambda s: "haven move db beta --accept-loss" in s["groups"][0]["text"], "the way out is told")
    assert status["groups"][0]["state"] == "blocked" and "waiting for alpha" in status["groups"][0]["text"]
    assert status["groups"][0]["code"] == "waiting-for-latest-data"
    d.c.haven("move", "db", "beta", "--accept-loss")
    d.c.wait_group("db", "beta")
    assert d.sql("beta", "select name from before") == "alpha"
    d.power_on("alpha")
    d.wait_current()


def test_nodes_that_begin_anew_ask_whose_data_is_kept(copies):
    """Epochs begin at one again, and no copy counts by what its node was before."""
    d = copies()
    d.wait_current()
    for name in reversed(d.names):
        assert d.c[name].stop() == 0
    for name in d.names:
        run(haven_program(), "init", "--force", "-n", name, "--state-dir", d.c[name].state_dir)
        d.c[name].start()
    d.c.wait_status(lambda s: "haven move db NODE --accept-loss" in s["groups"][0]["text"], "a person is asked")
    wait_for(lambda: d.c.haven("move", "db", "alpha", "--accept-loss", check=False).returncode == 0, 30, "alpha has looked at its data")
    d.c.wait_group("db", "alpha")
    assert d.sql("alpha", "select name from before") == "alpha"
    d.wait_current()


@pytest.mark.parametrize("data", ["alpha", "beta"])
def test_a_reload_adds_the_database_to_a_group_that_runs(copies, data):
    """The group is on alpha, wherever the data is."""
    d = copies(data=[data], text=lambda d: d.c.text.replace("postgresql main", "# postgresql main"))
    d.c.wait_group("db", "alpha")
    d.c.reconfigure(d.c.text.replace("# postgresql main", "postgresql main"))
    for name in d.names:
        d.c.haven("reload", node=name)
    d.wait_current()
    d.c.wait_group("db")
    d.wait_sql("gamma", "select name from before", data)

    d.c.reconfigure(d.c.text.replace("postgresql main", "postgresql shop"))
    for order in ("reload", "restart"):
        refused = d.c["alpha"].haven(order, check=False)
        assert refused.returncode and "postgresql main cannot be renamed to shop" in refused.stdout + refused.stderr, refused
    d.c["gamma"].stop()
    d.c["gamma"].start()
    wait_for(lambda: "postgresql main was renamed to shop" in d.c["gamma"].log(), 30, "gamma says by which name it goes on")
    d.wait_current()


def test_a_node_joins_the_group_and_another_leaves_it(copies):
    def of(d, names):
        return re.sub(r"nodes = \{.*?\}", "nodes = {%s}" % names, d.c.text)

    d = copies(text=lambda d: of(d, "alpha, beta"))
    d.wait_current("alpha", "beta")
    with d.written() as writer:
        for names in ("alpha, beta, gamma", "alpha, gamma"):
            d.c.reconfigure(of(d, names))
            for name in d.names:
                d.c.haven("reload", node=name)
            d.wait_current(*names.split(", "))
            writer.wait_commit()
        wait_for(lambda: not d.c.machine("beta").pids("postgres"), 30, "beta has no server any more")


def test_mariadb_moves_and_survives(copies):
    d = copies(nodes=2, engine="mariadb", data=())
    d.wait_current()
    d.mariadb(d.c.owner("db"), "grant all on *.* to root@'%' identified by '' with grant option")

    def returns():
        """How often beta's copy has begun to count: right after its server's end it still stands in the set."""
        return sum("the copy on beta is in sync" in e["text"] for name in d.names for e in d.c[name].events())

    with d.written() as writer:
        d.c.haven("move", "db", "beta")
        writer.wait_commit()
        d.wait_current()
        before = returns()
        d.c.machine("beta").kill(d.c.machine("beta").pids("mariadbd"))
        writer.wait_commit()
        wait_for(lambda: returns() > before, 60, "beta's copy counts again")
        d.wait_current()
        owner = d.c.owner("db")
        with d.lab.replication_held(d.c.machine(owner)):
            d.c.power_cut(owner)
        writer.wait_commit()
        d.power_on(owner)
        d.wait_current()


def test_administrators_write_while_a_mariadb_moves(copies):
    """They may do so in spite of read_only, and reach the former owner as long as the address is there."""
    d = copies(nodes=2, engine="mariadb", data=())
    d.wait_current()
    d.mariadb(d.c.owner("db"), "grant all on *.* to root@'%' identified by '' with grant option")
    with d.written(clients=8) as writer:
        for node in ("beta", "alpha", "beta"):
            writer.wait_commit()
            d.c.haven("move", "db", node)
            writer.wait_commit()
            d.wait_current()
    for name in d.names:
        for reason in ("conflicts with the data on this replica", "replication cannot continue from GTID", "is not a copy of this group",
                       "is not in the history of the primary"):
            assert reason not in d.c[name].log(), "nobody has more than the owner"
