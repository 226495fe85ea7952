"""Four real servers on one volume lose no acknowledged write. HAVEN_STORM_FAULTS sets the number of faults."""
import os

import pytest

from guest.drbd_storm import why_not
from guest.volume_storm import PATHS, POSTGRESQL, VolumeStorm
from lab import Lab
from lab.seed import choose_seed

pytestmark = pytest.mark.skipif(why_not() is not None or not POSTGRESQL, reason=why_not() or "needs PostgreSQL")


def test_a_storm_loses_no_write(request):
    seed = choose_seed()
    print("seed", seed)
    with Lab(keep=request.config.getoption("--keep"), memory=True) as lab:
        storm = VolumeStorm(lab, seed, say=print)
        storm.start()
        storm.run(int(os.environ.get("HAVEN_STORM_FAULTS", "5")))
        print(storm.check(), "acknowledged writes")
        storm.cluster.check_end()


@pytest.mark.parametrize("on_active", [False, True], ids=["standby", "active"])
def test_each_fault_of_a_disk_loses_no_write(request, on_active):
    with Lab(keep=request.config.getoption("--keep"), memory=True) as lab:
        storm = VolumeStorm(lab, choose_seed(), say=print)
        storm.start()
        for kind in storm.DISK_KINDS:
            storm.wait_well()
            storm.owner = storm.cluster.owner("files")
            active = storm.cluster[storm.owner]
            storm.inject(kind, active if on_active else storm.peer(active), storm.LASTS[-1], False)
            print(kind.__name__, storm.check(), "acknowledged writes")


class MirrorStorm(VolumeStorm):
    """Only Redis is mirrored and examined. A mirror that skips PostgreSQL's directory would not fail over at all."""
    storage = "mirror %s { }" % PATHS[0]

    def well(self):
        return self.cluster.haven("health", check=False).returncode == 0


def test_a_mirror_loses_writes_in_the_same_power_cut(request):
    with Lab(keep=request.config.getoption("--keep"), memory=True) as lab:
        storm = MirrorStorm(lab, 0)
        storm.start()
        active = storm.cluster.machine(storm.cluster.owner("files"))
        with lab.replication_held(active):
            storm.writer.wait_more(storm.story, count=1)
            active.kill()
        storm.writer.wait_more(storm.story, timeout=180)
        with pytest.raises(AssertionError, match="acknowledged rows are not there"):
            storm.writer.check()
