"""What havend must remember is written into blocks that it keeps: a full disk takes nothing from anybody. Who cannot
write at all leads nobody, says so, and goes on by itself."""
import pytest

from lab.clock import wait_for
from lab.nodes import give_disks
from lab.server import SLEEP


def fill(node):
    node.machine.run("sh", "-c", "cat /dev/zero >%s/filler" % node.state_dir, check=False)


def free(node):
    node.machine.run("rm", node.state_dir + "/filler")


@pytest.fixture
def small(cluster):
    c = cluster(arbiter="none")
    give_disks(c)
    c.start()
    c.wait_group("web", "alpha")
    return c


def test_the_survivors_disk_is_full(small):
    fill(small["beta"])
    small.power_cut("alpha")
    small.wait_group("web", "beta")


@pytest.mark.parametrize("name", ["alpha", "beta"])
def test_orders_are_carried_out_with_a_full_disk(small, name):
    fill(small[name])
    small.haven("move", "web", "beta")
    small.wait_group("web", "beta")
    small.haven("clear", "web")
    small.wait_group("web", "alpha")


def test_havend_starts_on_a_full_disk(small):
    for node in small.nodes.values():
        fill(node)
        assert node.stop() == 0
    for node in small.nodes.values():
        node.start()
    small.wait_well()
    small.wait_group("web", "alpha")
    assert small["alpha"].log().count("the event journal") <= 1, "a full disk is told once"
    for node in small.nodes.values():
        free(node)
    small.haven("move", "web", "beta")
    small.wait_group("web", "beta")


@pytest.fixture
def real(servers):
    """Two servers with a small /var each, and a database that is not started again where it ended."""
    c = servers(units={"db": SLEEP}, var="64M",
                groups=['group db {\n nodes = {alpha, beta}\n restart = "0 in 5m"\n service db { }\n}\n'])
    c.start()
    c.wait_group("db", "alpha")
    return c


def told(status, name):
    """What is said of a node's disk, in its line and in what the cluster bears."""
    node = next(n for n in status["nodes"] if n["name"] == name)
    return "cannot write its state" in node["text"] and name + " cannot write" in status["quorum"]["survives"]


def test_a_database_that_ends_for_a_full_var_is_taken_over(real):
    for node in real.nodes.values():
        node.fill_var()
    real["alpha"].sh("systemctl kill -s KILL db")
    real.wait_group("db", "beta")
    real["beta"].sh("systemctl restart havend")
    real.wait_well()
    real.haven("clear", "db")
    real.wait_group("db", "alpha")
    real.power_cut("alpha")
    real.wait_group("db", "beta")


def test_who_cannot_write_does_not_lead(real):
    real["alpha"].break_var()
    real["beta"].haven("move", "db", "beta")
    real.wait_group("db", "beta")
    real.wait_status(lambda s: s["leader"] == "beta" and told(s, "alpha"), "alpha's disk is named, and beta leads")
    wait_for(lambda: "disk-down" in real["beta"].haven("events").stdout, 5, "it is told")
    real["beta"].haven("move", "db", "alpha")
    real.wait_group("db", "alpha")  # it can serve, for all that
    real.power_cut("alpha")
    real.wait_group("db", "beta")
    real.power_on("alpha")
    real.wait_status(lambda s: s["leader"] == "beta" and not told(s, "alpha"), "alpha's disk is well again")
    real.wait_well()


def test_there_was_no_room_to_keep_before(real):
    """As where the release before has run, and the disk was full when this one came."""
    beta = real["beta"]
    beta.stop()
    beta.sh("rm /var/lib/haven/*.spare")
    beta.fill_var()
    beta.start()
    real.wait_status(lambda s: told(s, "beta"), "beta's disk is named")
    beta.free_var()
    real.wait_status(lambda s: not told(s, "beta"), "it goes on by itself")
    real.power_cut("alpha")
    real.wait_group("db", "beta")
