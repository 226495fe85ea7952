"""The disk that holds the events hangs: nobody waits for it, and what happened can still be read."""
import json
import os

import pytest


@pytest.fixture
def hangs():
    """hangs(path): from now on whoever writes there waits, as on a disk that does not answer."""
    open_ones = []

    def make(path):
        os.rename(path, path + ".before")
        os.mkfifo(path)
        open_ones.append(os.open(path, os.O_RDWR | os.O_NONBLOCK))
        with pytest.raises(BlockingIOError):
            while True:
                os.write(open_ones[-1], b"x")

    yield make
    for fd in open_ones:
        os.close(fd)


def kinds(done):
    return [json.loads(line)["kind"] for line in done.stdout.splitlines()]


def test_a_disk_that_hangs_costs_no_heartbeat_and_no_answer(cluster, hangs):
    c = cluster(arbiter="none", service="process")
    c.start()
    alpha, beta = c["alpha"], c["beta"]
    alpha.stop()
    hangs(os.path.join(alpha.state_dir, "events.log"))
    alpha.start()
    c.wait_well()
    for i in range(3):
        c.haven("move", "web", ("alpha", "beta")[i % 2])
        c.wait_group("web", ("alpha", "beta")[i % 2])
    told = alpha.haven("events", "--json", "-n", "1000")
    assert kinds(told).count("group-started") >= 2, told.stdout
    everybody = beta.haven("events", "--json", "--all", "-n", "200")
    assert not everybody.stderr, "all have answered"
    assert {json.loads(line)["node"] for line in everybody.stdout.splitlines()} == {"alpha", "beta"}
    downs = [e for e in beta.events() if e["code"] == "node-unreachable"]
    assert not downs, "it was heard all the time"
