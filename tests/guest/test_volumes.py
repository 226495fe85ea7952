"""A volume of LVM on a disk that two machines see, encrypted: it goes with its group, and is open on one machine at a time."""
import os

import pytest

from guest import storage_network
from guest.encrypted_volumes import MAKE, RESOURCES, make_disk, make_pair, needs_volumes
from guest.shared import GROUP, PLACE
from lab import wait_for
from lab.haven import havend_program
from lab.tools import build

pytestmark = needs_volumes
lab = storage_network.lab

# as a boot does by a line of /etc/crypttab, on every machine
BOOT = """printf secret >/run/key
cryptsetup isLuks /dev/lun1 || exit 0
echo 'shopdata /dev/lun1 /run/key luks' >/etc/crypttab
cryptsetup open --key-file /run/key /dev/lun1 shopdata"""


def test_what_a_boot_has_decrypted_is_taken_over(lab, guest):
    pair = make_pair(lab, guest, RESOURCES.replace("/dev/shop/data", "/dev/lun1"), BOOT)
    make_disk(pair, """wipefs -qa /dev/lun1
cryptsetup -q luksFormat --pbkdf pbkdf2 --pbkdf-force-iterations 1000 --key-file /run/key /dev/lun1
cryptsetup open --key-file /run/key /dev/lun1 new
mkfs.ext4 -q /dev/mapper/new
cryptsetup close new; sync""")
    alpha, beta = pair.guests
    pair.start()
    pair.cluster.wait_group(GROUP, "alpha", timeout=120)
    alpha.run("echo written on alpha >%s/page; sync" % PLACE)
    beta.run("cryptsetup open --key-file /run/key /dev/lun1 shopdata", check=False)  # a boot that comes to it late
    assert beta.run("ls /dev/mapper").stdout.split() == ["control", "shopdata"]
    pair.cluster.order("move", GROUP, "beta")
    pair.cluster.wait_group(GROUP, "beta", timeout=120)
    assert beta.run("cat %s/page" % PLACE).stdout == "written on alpha\n"
    for machine, left in ((alpha, []), (beta, ["haven-"])):
        names = machine.run("ls /dev/mapper").stdout.split()
        assert [name[:6] for name in names] == ["contro"] + left, names
    assert "Remove the entry shopdata from /etc/crypttab" in pair.cluster.haven("events").stdout


@pytest.fixture
def pair(lab, guest):
    return make_pair(lab, guest, RESOURCES, "")


def upgrade(pair, name):
    """To the next release, on the node that serves: who writes there notices nothing, and nothing was opened anew."""
    machine, node = pair.cluster.machine(name), pair.cluster[name]
    core = os.path.join(os.path.dirname(havend_program()), "haven-core")
    machine.run("""cp %s %s.new; mv %s.new %s
(while echo line >>%s/lines && sync %s/lines; do sleep 0.1; done) >/run/writer.log 2>&1 </dev/null &
echo $! >/run/writer""" % (os.path.join(build(), "tests", "lab", "haven-core-next"), core, core, core, PLACE, PLACE))

    def so_far():
        there = machine.run("grep ' %s ' /proc/self/mountinfo; dmsetup info -c --noheadings -o name,major,minor,uuid,open" % PLACE)
        return there.stdout, node.status()["groups"][0]["epoch"]

    before, old = so_far(), machine.run("pidof haven-core").stdout
    assert "/dev/mapper/haven-" in before[0] and "shop-data" in before[0], before[0]
    node.haven("restart", timeout=120)
    pair.cluster.wait_well()
    assert machine.run("pidof haven-core").stdout != old
    assert so_far() == before
    machine.run("kill $(cat /run/writer)")  # it ends by itself when it cannot write


def test_an_encrypted_volume_goes_with_its_group(pair):
    alpha, beta = pair.guests
    make_disk(pair, MAKE)
    pair.start()
    pair.cluster.wait_group(GROUP, "alpha", timeout=120)
    upgrade(pair, "alpha")
    alpha.run("echo written on alpha >%s/page; sync" % PLACE)
    pair.cluster.order("move", GROUP, "beta")
    pair.cluster.wait_group(GROUP, "beta", timeout=120)
    assert beta.run("cat %s/page; vgs --noheadings -o systemid shop" % PLACE).stdout.split() == ["written", "on", "alpha", "beta"]
    assert alpha.run("ls /dev/mapper").stdout.split() == ["control"], "it is closed where it was"

    beta.run("echo written on beta >%s/page; sync" % PLACE)
    pair.cluster.power_cut("beta")
    pair.cluster.wait_group(GROUP, "alpha", names=["alpha"], timeout=120)
    assert alpha.run("cat %s/page" % PLACE).stdout == "written on beta\n"
    alpha.run("umount %s; cryptsetup close /dev/mapper/haven-*" % PLACE)  # somebody closes half of it by hand
    pair.cluster.order("stop", GROUP)
    wait_for(lambda: alpha.run("ls /dev/mapper").stdout.split() == ["control"], 60, "all is closed", 0.5)


def test_restarting_one_volume_leaves_the_reservation_of_the_other(lab, guest):
    resources = """filesystem %s { device = /dev/shop/one  guard = reservation }
    filesystem /run/two { device = /dev/shop/two  guard = reservation }
    address %s/24 { device = front }"""
    pair = make_pair(lab, guest, resources, "")
    make_disk(pair, """wipefs -qa /dev/lun1
vgcreate -qy --setautoactivation n shop /dev/lun1
for name in one two; do lvcreate -qy -n $name -L 16M -Zn -Wn shop; vgmknodes; mkfs.ext4 -q /dev/shop/$name; done
vgchange -qan shop; sync""")
    alpha, beta = pair.guests
    pair.start()
    pair.cluster.wait_group(GROUP, "alpha", timeout=120)

    def beta_can_write():
        """To an unused sector. The first command after a change only reports that change."""
        return any(beta.run("dd if=/dev/zero of=/dev/lun1 bs=512 seek=120000 count=1 oflag=direct", check=False).returncode == 0
                   for _ in range(3))

    assert not beta_can_write()
    pair.cluster["alpha"].haven("restart", GROUP, "/run/two", timeout=120)
    pair.cluster.wait_group(GROUP, "alpha", timeout=120)
    assert not beta_can_write()
    alpha.run("echo one >%s/page; echo two >/run/two/page; sync" % PLACE)
    assert not [e for e in pair.cluster["alpha"].events() if "taken over" in e["text"]]
    pair.cluster.order("stop", GROUP)
    wait_for(beta_can_write, 60, "the last volume has released the disk", 0.5)
    pair.cluster.order("start", GROUP)
    pair.cluster.wait_group(GROUP, "alpha", timeout=120)
    pair.cluster.order("move", GROUP, "beta")
    pair.cluster.wait_group(GROUP, "beta", timeout=120)
    assert beta.run("cat %s/page /run/two/page" % PLACE).stdout == "one\ntwo\n"
