"""Three MariaDB nodes under write load: the one synchronous role goes to the node that placement needs."""
import os
import signal

import pytest

from database_copies import Copies
from handovers import hand_role_back_and_forth
from lab import wait_for

pytestmark = pytest.mark.memory


@pytest.fixture
def three(lab, cluster):
    """three(failback) -> the started cluster, its synchronous replica and its third node."""
    def make(failback="manual"):
        d = Copies(lab, cluster, 3, "mariadb")
        d.start(data=(), text=lambda _: d.c.text.replace("failback = manual", "failback = " + failback))
        for name in "beta", "gamma":
            wait_replicating(d, name)
        wait_for(lambda: len(d.current()) == 2, 60, "a replica is synchronous")
        d.mariadb("alpha", "grant all on *.* to root@'%' identified by ''")
        return (d, "beta", "gamma") if "beta" in d.current() else (d, "gamma", "beta")
    return make


def wait_replicating(d, name):
    def replicates():
        status = d.c[name].status()
        return status and any(copy["node"] == name and "replicating from" in copy["text"] for copy in status["groups"][0]["copies"])
    wait_for(replicates, 180, lambda: d.c.haven("status", node=name, check=False).stdout, 0.3)


def test_the_third_node_replaces_a_synchronous_replica_in_standby(three):
    d, synchronous, third = three()
    with d.written():
        d.c.haven("standby", synchronous)
        d.wait_current("alpha", third)
        with d.lab.replication_held(d.c.machine("alpha")):
            d.c.power_cut("alpha")
        d.c.wait_group("db", node=third)


def test_a_replica_is_synchronous_throughout_each_handover(three):
    d, synchronous, third = three()
    with d.written(clients=8) as writer:
        hand_role_back_and_forth(d.c, writer, synchronous, third)


def test_a_shutdown_of_the_primary_waits_for_the_third_node(three):
    d, synchronous, third = three()
    with d.written():
        d.c.haven("standby", synchronous)
        assert d.c["alpha"].stop() == 0
        d.c.wait_group("db", node=third)


def test_a_switchover_to_the_third_node_hands_the_role_over(three):
    d, synchronous, third = three()
    with d.written(clients=2) as writer:
        d.c.haven("move", "db", third)
        assert d.c.owner("db") == third
        writer.wait_commit()
        wait_for(lambda: len(d.current()) == 2 and third in d.current(), 60, "a replica is synchronous")
        [other] = set(d.names) - set(d.current())
        wait_for(lambda: d.c.haven("move", "db", other, check=False).returncode == 0, 60, "the next move is accepted", 0.5)
        assert d.c.owner("db") == other
    for name in d.names:
        assert "is not in the history of the primary" not in d.c[name].log()


def test_a_move_to_a_third_node_that_is_offline_changes_nothing(three):
    d, synchronous, third = three()
    d.c[third].stop()
    assert d.c.haven("move", "db", third, check=False).returncode == 1
    assert d.current() == ["alpha", synchronous]


def test_a_move_to_a_third_node_whose_server_hangs_fails(three):
    d, _, third = three()
    [server] = d.c.machine(third).pids("mariadbd")

    def is_canceled():
        """The move is refused until the primary reports the replica as a candidate."""
        os.kill(server, signal.SIGSTOP)
        moved = d.c.haven("move", "db", third, check=False)
        os.kill(server, signal.SIGCONT)
        assert moved.returncode == 1, moved
        return "db stays on alpha because the move was canceled" in moved.stderr
    wait_for(is_canceled, 60, "a move is accepted and then canceled", 1)
    assert d.c.owner("db") == "alpha"


def test_the_group_fails_back_to_a_former_primary(three):
    d, _, _ = three("auto")
    with d.written():
        d.c.power_cut("alpha")
        d.wait_current("beta", "gamma")
        d.power_on("alpha")
        d.c.wait_group("db", node="alpha", timeout=180)
