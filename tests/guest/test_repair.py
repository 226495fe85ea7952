"""The printed commands repair a file system on DRBD, and one on LVM and LUKS (rule 51)."""
import re

import pytest

from guest import drbd_pair, encrypted_volumes, storage_network
from guest.drbd_storm import why_not
from guest.shared import GROUP, PLACE
from lab import wait_for

lab = storage_network.lab

DAMAGE = "printf 'mkdir d\\nmkdir d/e\\nunlink d\\nssv state 2\\n' | debugfs -w -f - %s"


def printed_command(status):
    return wait_for(lambda: re.search("'(e2fsck .*?)' on alpha", status()), 180, status, 0.5)[1]


@encrypted_volumes.needs_volumes
def test_encrypted_volume_is_repaired(lab, guest):
    pair = encrypted_volumes.make_pair(lab, guest, encrypted_volumes.RESOURCES, "")
    encrypted_volumes.make_disk(pair, encrypted_volumes.MAKE.replace("cryptsetup close", DAMAGE % "/dev/mapper/new" + "\ncryptsetup close"))
    c = pair.cluster

    def status():
        return c["alpha"].haven("status", check=False).stdout

    if pair.witness:
        pair.witness.serve("lab", c.key_path)
        pair.witness.start()
    c.start(wait=False)
    printed_command(status)
    c["alpha"].stop()
    c["alpha"].start()
    c.machine("alpha").run(printed_command(status) + " -y || test $? = 1")
    c.haven("clear", GROUP)
    c.wait_group(GROUP, "alpha", timeout=120)
    c.machine("alpha").run("test -d %s/lost+found/*/e" % PLACE)


@pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
def test_drbd_is_repaired(lab):
    pair = drbd_pair.Pair(lab)
    alpha = pair.guests["alpha"]

    def status():
        return pair.haven("alpha", "status", check=False).stdout

    pair.wait_on("alpha")
    pair.wait_in_step("alpha")
    pair.haven("alpha", "maintenance on")
    alpha.run("fuser -kMm /guest-data; until umount /guest-data; do sleep 1; done; " + DAMAGE % "/dev/drbd0")
    pair.haven("alpha", "maintenance off")
    printed_command(status)
    drbd_pair.restart_havend(alpha)
    alpha.run(printed_command(status) + " -y || test $? = 1")
    pair.haven("alpha", "clear files")
    pair.wait_on("alpha")
    alpha.run("test -d /guest-data/lost+found/*/e")
