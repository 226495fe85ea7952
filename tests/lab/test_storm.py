"""Faults one after the other; `bench/storm` runs hundreds."""
import pytest

from lab.health import wait_healthy
from lab.seed import choose_seed
from lab.storm import OrdinaryDays, Storm


@pytest.mark.parametrize("kind", [Storm, OrdinaryDays])
def test_a_register_never_has_two_owners(request, lab, kind):
    seed = choose_seed()
    storm = kind(lab, seed)
    request.node.haven_clusters = [storm.cluster]
    print("seed", seed)
    storm.start()
    storm.run(12)
    storm.cluster.check_end()


def test_a_healthy_cluster_survives_every_fault_of_one_node(request, lab):
    seed = choose_seed()
    storm = Storm(lab, seed)
    request.node.haven_clusters = [storm.cluster]
    print("seed", seed)
    storm.start()
    for kind in Storm.SURVIVABLE:
        before = storm.survived
        for _ in range(5):  # an overloaded machine may lose its health again just before the fault
            wait_healthy(storm.cluster)
            storm.one(kind, max(Storm.LASTS))
            if storm.survived > before:
                break
        assert storm.survived > before, kind.__name__
        assert not storm.writer.violations()
    storm.cluster.check_end()
