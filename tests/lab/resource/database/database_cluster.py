"""A database cluster whose primary is on alpha, for the tests of role changes."""
import contextlib
import signal
import sys

import pytest

import databases
import databases_haven
from databases_hand import POSTGRESQL
from databases_haven import ENGINES, GROUP
from lab import now, wait_for
from lab.health import problems

BOTH = pytest.mark.parametrize("engine", list(ENGINES))
ADMINISTRATOR = {
    "postgresql": "__import__('psycopg2').connect(host='127.0.0.1', user='postgres')",
    "mariadb": "__import__('pymysql').connect(unix_socket='/srv/data/haven.sock', user='root')"}
SESSION = """
import sys, time
connection = %s
for statement in sys.argv[1:]:
    connection.cursor().execute(statement)
print('ready', flush=True)
time.sleep(3600)
"""


class Database:
    """A started cluster whose primary is on alpha."""

    def __init__(self, request, lab, engine, words, settings=None):
        if databases_haven.missing(engine):
            pytest.skip(databases_haven.missing(engine))
        self.lab, self.engine = lab, engine
        self.c = databases_haven.make_cluster(lab, engine, settings=settings)
        request.node.haven_clusters = [self.c]
        with open(self.c.config_path("alpha"), encoding="utf-8") as f:
            self.c.reconfigure(f.read().replace("main { data", "main { %s  data" % words))
        self.c.start(timeout=120)
        self.wait_primary("alpha")

    def wait_primary(self, name):
        """Until that node is the primary and the other one can take over."""
        self.c.wait_group(GROUP, name, timeout=120)
        self.c.wait_status(lambda s: all(copy["counts"] and copy["role"] in ("leads", "follows") for copy in s["groups"][0]["copies"])
                           and not problems(s, "data-server-hung"), "both copies are in sync", timeout=120)

    def group(self, name="alpha"):
        return self.c[name].status()["groups"][0]

    def text(self, name):
        return next(copy["text"] for copy in self.group(name)["copies"] if copy["node"] == name)

    def server(self, name):
        """The main process, in a list."""
        found = {pid: p[0] for pid, p in self.c.machine(name).processes().items() if p[1] == ENGINES[self.engine].program}
        return [pid for pid, parent in found.items() if parent not in found]

    def signal_all(self, name, number):
        machine = self.c.machine(name)
        machine.kill(machine.pids(ENGINES[self.engine].program), number)

    def sql(self, name, text):
        client = [POSTGRESQL + "/psql", "-XAtq", "-h", "127.0.0.1", "-U", "postgres", "-c"] if self.engine == "postgresql" else [
            "mariadb", "--no-defaults", "-NB", "-u", "root", "-S", "/srv/data/haven.sock", "-D", "shop", "-e"]
        return self.c.machine(name).run(*client, text).stdout.strip()

    def session(self, name, *statements):
        """An administrator's session that stays in its transaction after these statements."""
        process = self.c.machine(name).start("session.%f" % now(), sys.executable, "-c", SESSION % ADMINISTRATOR[self.engine], *statements)
        wait_for(lambda: "ready" in process.output(), 30, process.output)

    def stall(self, name):
        """Stops the server until haven has noticed."""
        self.signal_all(name, signal.SIGSTOP)
        wait_for(lambda: "has not responded" in self.text(name), 30, lambda: "the stall is reported: " + self.text(name), 0.1)
        self.signal_all(name, signal.SIGCONT)
        wait_for(lambda: "has not responded" not in self.text(name), 30, lambda: "the stall has ended: " + self.text(name), 0.1)

    @contextlib.contextmanager
    def written(self):
        """A client writes meanwhile. Afterward writes succeed, and no acknowledged row is missing."""
        writer = databases.Writer(self.lab.add_client(), self.engine, self.c.address, interval=0.1, retry=0.2,
                                  **ENGINES[self.engine].client)
        writer.wait_commit()
        yield writer
        writer.wait_commit()
        writer.stop()
        assert databases.check([writer]) > 0
