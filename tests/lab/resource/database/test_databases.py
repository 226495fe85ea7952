"""Databases under haven lose nothing; `bench/databases --faults` does it hundreds of times. And the proof is proved: rows that
are lost are told, and rows that are not are not, with servers set up by hand."""
import pytest

import databases
import databases_haven
from databases_hand import PAIRS, missing
from lab import now
from lab.seed import choose_seed

pytestmark = pytest.mark.memory


@pytest.fixture(params=list(PAIRS))
def engine(request):
    if missing(request.param):
        pytest.skip(missing(request.param))
    return request.param


def served(lab, engine, synchronous):
    pair = PAIRS[engine](lab, synchronous)
    pair.start()
    pair.take("alpha")
    writer = databases.Writer(lab.add_client(), engine, pair.address, clients=3)
    writer.wait_commit()
    return pair, writer


def fail_over(lab, pair, writer):
    start = now()
    with lab.replication_held(pair.machine("alpha")):
        lab.power_cut(pair.machine("alpha"))
    pair.promote("beta")
    pair.take("beta")
    first = writer.wait_commit()
    assert writer.longest(start, first.arrived) > 0.02
    writer.stop()


def test_a_pair_that_waits_for_confirmation_loses_nothing(lab, engine):
    pair, writer = served(lab, engine, synchronous=True)
    fail_over(lab, pair, writer)
    assert databases.check([writer]) > 1


def test_what_an_asynchronous_pair_loses_is_told(lab, engine):
    pair, writer = served(lab, engine, synchronous=False)
    lab.cut_pair(*pair.machines)
    lost = writer.wait_commit()
    fail_over(lab, pair, writer)
    with pytest.raises(AssertionError, match=r"acknowledged rows are missing: .*row \d+, acknowledged by alpha"):
        databases.check([writer])
    assert lost.number in databases.missing([writer])


def test_two_that_accept_writes_are_told(lab, engine):
    """A split without any care: both serve, each its own client."""
    pair, writer = served(lab, engine, synchronous=False)
    lab.cut_pair(*pair.machines)
    pair.promote("beta")
    other = databases.Writer(lab.clients[0], engine, pair.machine("beta").address["front"])
    other.wait_commit()
    writer.wait_commit()
    other.wait_commit()
    writer.stop(), other.stop()
    with pytest.raises(AssertionError, match="two servers accepted writes beside each other"):
        databases.check([writer, other])


@pytest.mark.parametrize("engine, nodes", [("postgresql", 2), ("postgresql", 3), ("mariadb", 2)])
def test_faults_lose_no_row(request, lab, engine, nodes):
    if databases_haven.missing(engine):
        pytest.skip(databases_haven.missing(engine))
    seed = choose_seed()
    print("bench/databases --engine %s --nodes %d --seed %d --faults 4" % (engine, nodes, seed))
    storm = databases_haven.DatabaseStorm(lab, engine, seed, nodes, say=print)
    request.node.haven_clusters = [storm.cluster]
    storm.start()
    storm.run(4)
    storm.check_copies()
    storm.cluster.check_end()
