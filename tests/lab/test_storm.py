"""Faults one after the other; `bench/storm` runs hundreds."""
import pytest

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
