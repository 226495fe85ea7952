"""A database server that takes longer to start than all timeouts allow is reported, and is not killed."""
import contextlib
import os
import signal

import pytest

import databases
import databases_haven
from database_cluster import Database
from databases_haven import ALL_ENGINES, GROUP
from lab import wait_for
from lab.health import problems, wait_cleared, wait_problem
from slow_recovery import HOLD, SLOW_RECOVERY, assert_survives

pytestmark = pytest.mark.memory
TIMEOUTS = "start-timeout = 4s  stop-timeout = 5s  hang-timeout = 5s"
GATE = "/srv/gate.sql"


def start(request, lab, engine, nodes):
    if databases_haven.missing(engine):
        pytest.skip(databases_haven.missing(engine))
    c = databases_haven.make_cluster(lab, engine, nodes)
    request.node.haven_clusters = [c]
    c.start(timeout=120)
    c.wait_status(lambda s: all(copy["counts"] for copy in s["groups"][0]["copies"]), "all copies are synchronous", timeout=120)
    c.haven("stop", GROUP)
    wait_for(lambda: not any(m.pids(ALL_ENGINES[engine].program) for m in c.machines()), 60, "the servers stop")
    with open(c.config_path("alpha"), encoding="utf-8") as f:
        c.reconfigure(f.read().replace("main { data", "main { %s  data" % TIMEOUTS))
    for name in c.nodes:
        c.haven("reload", node=name)
    return c


@contextlib.contextmanager
def held_start(c, engine):
    """Starts the group, and yields alpha's server. Its init file is a pipe, which stands in for a long recovery or upgrade."""
    alpha = c.machine("alpha")
    alpha.run("sh", "-c", "mkfifo -m 666 %s; echo init-file = %s >>/etc/mysql/my.cnf" % (GATE, GATE))
    with open(alpha.path(GATE), "r+b", buffering=0) as gate:
        c.haven("start", GROUP)

        def find_reader():
            for pid in alpha.pids(ALL_ENGINES[engine].program):
                with contextlib.suppress(OSError):
                    if any(os.path.samestat(fd.stat(), os.fstat(gate.fileno())) for fd in os.scandir("/proc/%d/fd" % pid)):
                        return pid
            return None
        yield wait_for(find_reader, 60, "the server reads its init file")
        gate.write(b"do 1;\n")


@pytest.mark.parametrize("engine", ["mariadb", "mysql"])
def test_a_lone_server_finishes_its_start(request, lab, engine):
    c = start(request, lab, engine, 1)
    alpha = c.machine("alpha")
    with held_start(c, engine) as server:
        assert_survives(alpha, server, 12)
        wait_problem(c, "data-server-failing")
        c.haven("restart")
        assert_survives(alpha, server, 12)
    c.wait_group(GROUP, "alpha")
    databases.Writer(lab.add_client(), engine, c.address, **ALL_ENGINES[engine].client).wait_commit()
    assert server in alpha.processes()
    wait_cleared(c, "data-server-failing")


def test_a_replica_takes_over_and_havend_waits_for_the_start(request, lab):
    c = start(request, lab, "mariadb", 2)
    alpha = c.machine("alpha")
    with held_start(c, "mariadb") as server:
        c.wait_group(GROUP, "beta")
        c["alpha"].kill("supervisor", signal.SIGTERM)
        assert_survives(alpha, server, 15)
    wait_for(lambda: not c["alpha"].running(), 60, "havend exits")
    assert not os.path.exists(alpha.path("/srv/data/ibtmp1")), "the shutdown was not clean"


def outlast_recovery(db, name, primary):
    machine = db.c.machine(name)
    wait_for(lambda: os.path.exists(machine.path(HOLD + ".seen")), 60, "the recovery begins")
    server, = db.server(name)
    db.c.wait_group(GROUP, primary)
    assert_survives(machine, server, 15)
    db.c.wait_status(lambda s: problems(s, "data-server-failing", node=name), "the slow start is reported")
    machine.run("rm", HOLD)
    db.wait_primary(primary)


def test_postgresql_finishes_its_recovery_from_the_crash_of_a_backend(request, lab):
    db = Database(request, lab, "postgresql", TIMEOUTS, SLOW_RECOVERY)
    alpha = db.c.machine("alpha")
    with db.written():
        alpha.run("touch", HOLD)
        alpha.kill(pid for pid, process in alpha.processes().items() if "checkpointer" in str(process[2]))
        outlast_recovery(db, "alpha", "beta")


def test_postgresql_continues_its_recovery_when_a_primary_is_chosen(request, lab):
    db = Database(request, lab, "postgresql", TIMEOUTS, SLOW_RECOVERY)
    db.c.haven("stop", GROUP)
    wait_for(lambda: not db.server("alpha") and not db.server("beta"), 60, "the servers stop")
    db.c.machine("beta").run("touch", HOLD)
    db.c.haven("start", GROUP)
    outlast_recovery(db, "beta", "alpha")
