"""Random faults on MySQL, on disks that lose unsynced data in a power cut (mysql_cluster.py).

HAVEN_STORM_FAULTS sets the number of faults."""
import os

import pytest

import databases_haven
from lab.seed import choose_seed
from mysql_cluster import MySQLStorm

MISSING = databases_haven.missing("mysql")
pytestmark = [pytest.mark.memory, pytest.mark.skipif(bool(MISSING), reason=MISSING or "-")]


@pytest.mark.parametrize("nodes", [2, 3])
def test_no_acknowledged_write_is_lost(request, lab, nodes):
    seed, faults = choose_seed(), int(os.environ.get("HAVEN_STORM_FAULTS", "6"))
    storm = MySQLStorm(lab, seed, nodes, say=print)
    request.node.haven_clusters = [storm.cluster]
    storm.start()
    storm.run(faults)
    storm.check_copies()
    storm.cluster.check_end()
    print("seed %d: %d faults, %d rows" % (seed, faults, storm.rows()))
