"""A cluster that replicates a database, with SQL access on each machine."""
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
