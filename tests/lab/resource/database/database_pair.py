"""A database on two nodes, for the tests of routine operations and package upgrades."""
import json
import os

import pytest

import databases
from databases_haven import ENGINES, GROUP, PostgreSQL, make_cluster, missing
from lab import wait_for
from lab.tools import PG_BIN, PG_VERSION

PROGRAMS = {"postgresql": PG_BIN + "/postgres", "mariadb": "/usr/sbin/mariadbd"}
PENDING, FAILING = "data-restart-pending", "data-server-failing"


class Pair:
    def __init__(self, request, lab, engine, **named):
        if missing(engine):
            pytest.skip(missing(engine))
        self.engine, self.postgresql = engine, engine == "postgresql"
        self.c = make_cluster(lab, engine, **named)
        request.node.haven_clusters = [self.c]
        self.c.start(timeout=120)
        self.wait_synchronous()
        self.data = ENGINES[engine].resource.split()[5]
        self.writer = databases.Writer(lab.add_client(), engine, self.c.address, interval=0.1, **ENGINES[engine].client)
        self.writer.wait_commit()

    def wait_synchronous(self):
        self.c.wait_status(lambda s: all(copy["counts"] for copy in s["groups"][0]["copies"]), "both nodes are synchronous")

    def sh(self, node, script, **named):
        return self.c.machine(node).run("sh", "-c", script, **named).stdout.strip()

    def sql(self, node, statement):
        client = ("psql", "-XAtq", "-h", "127.0.0.1", "-U", "postgres", "-c") if self.postgresql else \
            ("mariadb", "-S", self.data + "/haven.sock", "-N", "-D", "haven_rows", "-e")
        return self.c.machine(node).run(*client, statement).stdout.strip()

    def rows(self, node):
        return int(self.sql(node, "select count(*) from haven_rows"))

    def wait_rows(self, node):
        wanted = len(self.writer.acks())
        wait_for(lambda: self.rows(node) >= wanted, 30, "%s has applied %d rows" % (node, wanted), 0.2)

    def write_some(self):
        for _ in range(10):
            self.writer.wait_commit()

    def database(self, operation, *words, on="alpha"):
        """The lines of progress of a successful command."""
        done = self.c[on].haven("database", operation, GROUP, *words, "--json", timeout=400)
        lines = [json.loads(line) for line in done.stdout.splitlines()]
        assert operation == "status" or [line["state"] for line in lines] == ["running"] * (len(lines) - 1) + ["done"], lines
        return lines

    def refusal(self, operation, *words, on="alpha"):
        done = self.c[on].haven("database", operation, GROUP, *words, "--json", check=False, timeout=400)
        last = json.loads(done.stdout.splitlines()[-1])
        assert done.returncode == 1 and last["state"] == "failed" and last["text"] in done.stderr, done
        return last["text"]

    def wait_paused(self, node, paused):
        wait_for(lambda: self.database("status", node, on=node)[0]["paused"] == paused, 30, "%s: paused is %s" % (node, paused), 0.2)

    def configure(self, line, nodes=("alpha", "beta")):
        for node in nodes:
            self.sh(node, "cat >>%s" % self.config(), input=line + "\n")

    def config(self):
        if ENGINES[self.engine] is PostgreSQL:
            return "/etc/postgresql/%s/main/postgresql.conf" % PG_VERSION
        return self.data + "/postgresql.conf" if self.postgresql else "/etc/mysql/my.cnf"

    def max_connections(self):
        return [int(self.sql(node, "show max_connections" if self.postgresql else "select @@max_connections")) for node in self.c.nodes]

    def events(self, node):
        return self.c[node].haven("events", "-n", "1000").stdout


@pytest.fixture(params=list(ENGINES))
def engine(request):
    return request.param


class Upgradable(Pair):
    """Each node has its own copy of the directory of the server program."""

    def __init__(self, request, lab, name, monkeypatch, settings="", **named):
        kind = ENGINES[name]
        install = kind.install

        def install_with_overlay(machine, options):
            machine.run("sh", "-c", "mkdir /run/up /run/work; mount -t overlay -o lowerdir=$0,upperdir=/run/up,workdir=/run/work lab $0",
                        os.path.dirname(PROGRAMS[name]))
            install(machine, options)
        monkeypatch.setattr(kind, "install", staticmethod(install_with_overlay))
        monkeypatch.setattr(kind, "resource", kind.resource.replace("}", settings + " }"))
        super().__init__(request, lab, name, **named)

    def upgrade(self, node):
        self.sh(node, "cp -p {0} {0}.new; mv {0}.new {0}".format(PROGRAMS[self.engine]))

    def runs_new_program(self, node):
        try:
            programs = {os.readlink("/proc/%d/exe" % pid) for pid in self.c.machine(node).pids(ENGINES[self.engine].program)}
        except FileNotFoundError:
            return False
        return programs == {PROGRAMS[self.engine]}

    def primary(self):
        return self.c.wait_group(GROUP)["groups"][0]["node"]

    def wait_upgraded(self):
        wait_for(lambda: all(map(self.runs_new_program, self.c.nodes)), 180, "both servers run the new program", 0.5)
        self.wait_synchronous()
        self.writer.wait_commit()
        databases.check([self.writer])
