"""Two whole machines and one disk between them: a disk array that knows reservations, over iSCSI."""
import random

import pytest

from guest import array, storage_network
from guest.rows import why_not
from guest.shared import GROUP, GUARDS, MACHINE, PLACE, SharedPair
from guest.shared_storm import SharedStorm
from lab import Prober, now, wait_for
from lab.seed import choose_seed

pytestmark = pytest.mark.skipif(array.why_not() is not None, reason=str(array.why_not()))
lab = storage_network.lab


def test_the_disk_shuts_out_who_lost_it_and_nobody_waits_for_its_power(lab, guest):
    alpha, beta = guests = [guest(name, **MACHINE) for name in ("alpha", "beta")]
    pair = SharedPair(lab, "reservation", guests)
    c = pair.cluster
    pair.start()
    client = Prober(lab.add_client(), pair.address, interval=0.02)
    client.wait_answer("alpha", 60)
    alpha.run("echo written on alpha >%s/page; sync" % PLACE)

    cut = c.power_cut("alpha")
    client.wait_answer("beta", 60)
    print("first answer after %.2f s" % client.longest(cut, now()))
    assert beta.run("cat %s/page" % PLACE).stdout == "written on alpha\n"
    c.power_on("alpha")
    c.wait_node("alpha", "online", names=["beta"], timeout=60)

    # one that stands still, and wakes with old things to write
    beta.run("echo written on beta >%s/page; sync; echo late >%s/late" % (PLACE, PLACE))
    beta.freeze()
    client.wait_answer("alpha", 60)
    alpha.run("echo written on alpha again >%s/page; sync" % PLACE)
    beta.thaw()
    wait_for(lambda: beta.run("grep -q ' %s ' /proc/mounts" % PLACE, check=False).returncode, 60, "beta lets go of it")
    c.wait_group(GROUP, "alpha", timeout=60)
    assert alpha.run("cat %s/page" % PLACE).stdout == "written on alpha again\n"
    pair.end()


@pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
def test_a_storm_loses_no_row(lab, guest):
    seed = choose_seed()
    guard = random.Random(seed).choice(list(GUARDS))
    print("guard", guard, "seed", seed)
    storm = SharedStorm(lab, guard, seed, nfs=False, say=print, make=guest)
    storm.start()
    storm.run(3)
    assert storm.end() > 0
