"""A MariaDB pair with a non-default configuration, on disks that lose unsynced data in a power cut (mariadb_storm.py).

HAVEN_STORM_FAULTS sets the number of random faults."""
import os

import pytest

import databases_haven
from lab import wait_for
from lab.seed import choose_seed
from mariadb_storm import MariaDBStorm, connect

MISSING = databases_haven.missing("mariadb")
pytestmark = [pytest.mark.memory, pytest.mark.skipif(bool(MISSING), reason=MISSING or "-")]


def power_fails_while_the_replica_lags(storm):
    """The replica has acknowledged rows that are only in its unsynced relay log. It boots first, and must not be promoted."""
    c = storm.cluster
    storm.wait_whole()
    with connect(c.machine("beta")) as backup:
        backup.cursor().execute("flush tables with read lock")
        for _ in range(5):
            storm.writer.main.wait_commit()
        c.power_cut_all()
    c.power_on("beta")
    wait_for(lambda: c.owner("shop") != "alpha" and any(g["state"] == "blocked" for g in (c["beta"].status() or {}).get("groups", [])),
             60, "the group is blocked", 0.2)
    c.power_on("alpha")
    storm.writer.main.wait_commit(timeout=120)
    storm.check()
    storm.check_sales()


def test_no_acknowledged_write_is_lost(request, lab):
    seed, faults = choose_seed(), int(os.environ.get("HAVEN_STORM_FAULTS", "6"))
    storm = MariaDBStorm(lab, seed, say=print)
    request.node.haven_clusters = [storm.cluster]
    storm.start()
    power_fails_while_the_replica_lags(storm)
    storm.run(faults)
    storm.check_copies()
    storm.cluster.check_end()
    print("seed %d: %d faults, %d InnoDB rows, %d MyISAM rows" % (seed, faults, storm.rows(), len(storm.sold())))
