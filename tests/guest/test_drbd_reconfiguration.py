"""The row of tests/lab/resource/test_reconfiguration.py that needs a kernel with DRBD."""
import pytest

from guest.cluster import SLOW
from guest.drbd_storm import DrbdStorm, why_not
from lab import Lab
from lab.haven import group_text
from reconfiguration import Resource, exercise

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))


def test_drbd(request):
    with Lab(keep=request.config.getoption("--keep"), memory=True) as lab:
        pair = DrbdStorm(lab, seed=0)
        c = pair.cluster
        c.reconfigure(c.compose(SLOW, pair.witness.arbiter(), [group_text("web", c.nodes, pair.address)], ""))
        pair.witness.serve("lab", c.key_path)
        pair.witness.start()
        c.start(timeout=180)
        exercise(c, Resource("drbd files { disk = /dev/ubda  %s }", ["stop-timeout = 2m", "port = 7799"], is_first=True))
        c.check_end()
