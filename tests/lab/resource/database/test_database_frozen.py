"""A primary whose file system is frozen counts as hung."""
import contextlib

import pytest

import databases
from database_pair import Pair
from databases_haven import ENGINES, GROUP
from lab.health import problems, wait_problem

pytestmark = pytest.mark.memory
HUNG = "data-server-hung"


@contextlib.contextmanager
def frozen(machine, place):
    assert machine.run("findmnt", "-no", "SOURCE", "--mountpoint", place).stdout.startswith("/dev/loop"), "the test's own disk"
    try:
        machine.run("fsfreeze", "--freeze", place, timeout=120)
        yield
    finally:
        machine.run("fsfreeze", "--unfreeze", place, check=False, timeout=120)


@pytest.mark.parametrize("engine", list(ENGINES))
def test_a_primary_whose_file_system_is_frozen_fails_over(request, lab, engine, monkeypatch):
    kind = ENGINES[engine]
    monkeypatch.setattr(kind, "resource", kind.resource.replace("}", "hang-timeout = 12s }"))
    p = Pair(request, lab, engine, disk="700M")
    p.c.haven("standby", "beta")
    with frozen(p.c.machine("alpha"), kind.places["lib"]):
        assert wait_problem(p.c, HUNG, node="alpha")["severity"] == "service-down"
        p.c.haven("online", "beta")
        p.c.wait_group(GROUP, "beta", timeout=90)
        p.writer.wait_commit(timeout=60)
    p.c.wait_status(lambda s: all(copy["counts"] for copy in s["groups"][0]["copies"]) and not problems(s, HUNG),
                    "the former primary is a synchronous replica", timeout=120)
    databases.check([p.writer])
