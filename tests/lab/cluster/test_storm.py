"""Faults one after the other; `bench/storm` runs hundreds."""
import threading

import pytest

from lab.seed import choose_seed
from lab.storm import Ack, OrdinaryDays, Storm, Writer


@pytest.mark.parametrize("kind", [Storm, OrdinaryDays])
def test_a_register_never_has_two_owners(request, lab, kind):
    seed = choose_seed()
    storm = kind(lab, seed, say=print)
    request.node.haven_clusters = [storm.cluster]
    print("seed", seed)
    storm.start()
    storm.run(12)
    storm.cluster.check_end()


def test_a_healthy_cluster_survives_every_fault_of_one_node(request, lab):
    seed = choose_seed()
    storm = Storm(lab, seed, say=print)
    request.node.haven_clusters = [storm.cluster]
    print("seed", seed)
    storm.start()
    for kind in Storm.SURVIVABLE:
        storm.one_when_healthy(kind, storm.pick())
        assert not storm.writer.violations()
    assert storm.rule.judged == len(Storm.SURVIVABLE)
    storm.cluster.check_end()


@pytest.mark.parametrize("left_alpha, violations", [("1001000 1 alpha 1.1\n", 0), ("2002000 1 alpha 1.1\n", 1), ("", 1)])
def test_a_late_answer_is_a_violation_unless_it_left_before_the_failover(tmp_path, left_alpha, violations):
    writer = Writer.__new__(Writer)
    writer.lock, writer.record = threading.Lock(), tmp_path / "record"
    writer.record.write_text(left_alpha + "2001000 2 beta 1.2\n")
    writer.acks = [Ack(1, 3, 1, "alpha", (1, 1)), Ack(2, 2.1, 2, "beta", (1, 2))]
    assert len(writer.violations()) == violations
