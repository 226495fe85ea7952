"""Databases with a copy on every node, as haven runs them: three havends (or two and a witness), real PostgreSQL."""
import contextlib
import os
import re
import shutil

import pytest

import databases
from databases_hand import DEBIANS, missing
from databases_hand import POSTGRESQL as PROGRAMS
from lab import now, wait_for
from lab.haven import group_text, haven_program, run
from lab.server import kept
from lab.witness import Witness

pytestmark = pytest.mark.memory

HOME = "/srv"  # each machine has its own there
DATA = HOME + "/lab/main"
USERS = {"postgresql": "postgres", "mariadb": "mysql"}
RUN = {"postgresql": "/run/postgresql", "mariadb": "/run/mysqld"}  # as Debian makes it at each boot


class Copies:
    """A started cluster with one group "db"; SQL is asked on a machine, as its administrator."""

    def __init__(self, lab, cluster, nodes, engine="postgresql", disk=None):
        if missing(engine):
            pytest.skip(missing(engine))
        os.chmod(lab.directory, 0o755)  # the servers are not root
        self.engine, self.user = engine, USERS[engine]
        self.lab, self.names = lab, ["alpha", "beta", "gamma"][:nodes]
        for name in self.names:
            home = os.path.join(lab.directory, name + ".srv")
            os.makedirs(home)
            if disk:
                run("mkfs.ext4", "-q", "-m", "0", home + ".ext4", disk)
            shutil.chown(home, self.user, self.user)
            lab.add_node(name, mounts=["disk:%s.ext4:%s" % (home, HOME) if disk else "bind:%s:%s" % (home, HOME)])
        witness = Witness(lab) if nodes == 2 else None
        address = lab.floating()
        programs = "  programs = " + PROGRAMS if engine == "postgresql" and PROGRAMS != DEBIANS else ""
        self.group = group_text("db", self.names, address, "%s main { data = %s%s }" % (engine, DATA, programs),
                                failback="manual")
        self.c = cluster(nodes=self.names, arbiter=witness.arbiter() if witness else "none", groups=[self.group],
                         service=None)
        self.address = address
        if witness:
            run(haven_program(), "keygen", self.c.key_path)
            witness.serve("lab", self.c.key_path)
            witness.start()

    def boot(self, name):
        """What Debian does at each boot for its package."""
        self.c.machine(name).run("install", "-d", "-o", self.user, "-g", self.user, RUN[self.engine], HOME, HOME + "/lab")

    def power_on(self, name, start=True):
        self.c.power_on(name, start=False)
        self.boot(name)
        if start:
            self.c[name].start()

    def make_database(self, name):
        """As there may be one from before haven, with a row in it, to which clients come without a password."""
        same = "%s/postgresql-%s" % (kept(), name)
        if os.path.exists(same):
            self.c.machine(name).run("cp", "-aT", same, DATA)
            return
        self.as_postgres(name, PROGRAMS + "/initdb", "-D", DATA, "-A", "trust", "--no-sync")
        self.as_postgres(name, "sh", "-c", "echo 'host all all 10.77.0.0/16 trust' >> %s/pg_hba.conf" % DATA)
        self.as_postgres(name, "sh", "-c", "echo \"unix_socket_directories = '%s'\" >> %s/postgresql.conf" % (RUN["postgresql"], DATA))
        self.as_postgres(name, PROGRAMS + "/pg_ctl", "-D", DATA, "-l", HOME + "/before.log", "-w", "start")
        self.sql(name, "create table before as select '%s' as name" % name)
        self.as_postgres(name, PROGRAMS + "/pg_ctl", "-D", DATA, "-w", "stop")
        self.c.machine(name).run("cp", "-aT", DATA, same)

    def epoch(self):
        return self.c.running()[0].status()["groups"][0]["epoch"]

    def start(self, wait=True, data=("alpha",), text=None, runs=False):
        """`text`: makes the configuration to start with. `runs`: the servers from before haven serve already."""
        if text:
            self.c.reconfigure(text(self))
        for name in self.names:
            self.boot(name)
        for name in data:
            self.make_database(name)
            if runs:
                self.as_postgres(name, PROGRAMS + "/pg_ctl", "-D", DATA, "-l", HOME + "/before.log", "-w", "start")
        self.c.start(wait=False)
        if not wait:
            return self
        self.c.wait_group("db", timeout=60)
        return self

    def current(self):
        """Whose copies count, as the first running node says."""
        text = self.c.haven("explain", "db", check=False).stdout
        line = next((s for s in text.splitlines() if s.startswith("copies in sync: ")), "")
        return sorted(re.findall(r"alpha|beta|gamma", line))

    def keeps(self, name):
        """Whether the node itself says that its database runs as it should."""
        copies = (self.c[name].status() or {"groups": [{}]})["groups"][0].get("copies", [])
        return any(c["node"] == name and c["counts"] and c["role"] in ("leads", "follows") for c in copies)

    def wait_current(self, *names, timeout=180):
        wanted = sorted(names or self.names)
        wait_for(lambda: self.current() == wanted and all(map(self.keeps, wanted)), timeout,
                 lambda: "the copies of %s count: %s" % (
                     ", ".join(wanted), self.c.haven("explain", "db", check=False).stdout), 0.1)
        if not names:  # a new witness votes some seconds later
            self.c.wait_status(lambda s: s["quorum"]["votes"] > s["quorum"]["needed"], "the quorum has a spare vote")

    def as_postgres(self, name, *command, **more):
        return self.c.machine(name).run("setpriv", "--reuid", "postgres", "--regid", "postgres", "--init-groups", "env",
                                        "HOME=/tmp", "PGHOST=" + RUN["postgresql"], *command, **more).stdout

    def mariadb(self, name, text):
        return self.c.machine(name).run("mariadb", "--no-defaults", "-NB", "-u", "root", "-S", DATA + "/haven.sock",
                                        "-e", text).stdout.strip()

    def sql(self, name, text):
        return self.as_postgres(name, PROGRAMS + "/psql", "-XAtq", "-c", text).strip()

    def wait_sql(self, name, text, answer):
        """A follower shows what it has confirmed a moment later."""
        def ask():
            return self.as_postgres(name, PROGRAMS + "/psql", "-XAtq", "-c", text, check=False).strip()
        wait_for(lambda: ask() == answer, 30, lambda: "%s on %s: %s, not %s" % (text, name, answer, ask()))

    @contextlib.contextmanager
    def written(self, clients=1):
        """Clients write meanwhile. At the end, rows are acknowledged again, and none that ever was is missing."""
        writer = databases.Writer(self.lab.add_client(), self.engine, self.address, clients=clients)
        writer.wait_commit()
        start = now()
        yield writer
        writer.wait_commit()
        print("longest time without a commit: %.2f s" % writer.longest(start))
        writer.stop()
        assert databases.check([writer]) > 0


@pytest.fixture
def copies(lab, cluster):
    """copies(nodes=3) -> Copies, started."""
    def make(nodes=3, **more):
        return Copies(lab, cluster, nodes, more.pop("engine", "postgresql"), more.pop("disk", None)).start(**more)
    return make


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


def test_data_that_was_converted_for_a_new_release(copies):
    """By pg_upgrade, without haven. It is another database, so a person says that it counts; the others get a copy, also where the
    new release's package has made an empty one."""
    d = copies(nodes=2)
    d.wait_current()
    for name in reversed(d.names):
        assert d.c[name].stop() == 0
    new = HOME + "/lab/new"
    for name in d.names:
        d.as_postgres(name, PROGRAMS + "/initdb", "-D", new, "-A", "trust", "--no-sync")
    d.as_postgres("alpha", "sh", "-c", "cd %s && rm main/standby.signal && echo >main/postgresql.auto.conf && "
                  "%s/pg_upgrade -b %s -B %s -d main -D new -s /srv && cp main/*.conf new" % (HOME + "/lab", *[PROGRAMS] * 3))
    d.c.reconfigure(d.c.text.replace("data = " + DATA, "data = " + new))
    for name in d.names:
        d.c[name].start()
    wait_for(lambda: "haven move db alpha --accept-loss" in d.c.haven("status", check=False).stdout, 60, "what to type is said")
    d.c.haven("move", "db", "alpha", "--accept-loss")
    d.wait_current()
    d.wait_sql("beta", "select name from before", "alpha")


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
