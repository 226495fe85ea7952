"""Two guests that share a file system on LVM and LUKS."""
import shutil

import pytest

from . import array
from .shared import MACHINE, PLACE, SharedPair

MISSING = [package for program, package in (("lvm", "lvm2"), ("cryptsetup", "cryptsetup-bin")) if not shutil.which(program)]
needs_volumes = pytest.mark.skipif(bool(array.why_not() or MISSING), reason="%s" % (array.why_not() or "missing: " + ", ".join(MISSING)))
RESOURCES = """filesystem %s { device = /dev/shop/data  guard = reservation  key-command = "/bin/cat /run/passphrase" }
    address %s/24 { device = front }"""
MODULES = MACHINE["modules"] + ["dm-mod", "dm-crypt", "xts"]
# LVM warns of each on every call, as it does after an upgrade, and of disks that are gone
OLD = " ".join("setting_of_an_older_release_%d = 1" % i for i in range(10))
# there is no udev here
PREPARE = """mkdir -p /etc/lvm /run/lvm /run/lock/lvm /run/cryptsetup
echo 'devices { use_devicesfile = 0 } global { system_id_source = "uname" }
activation { udev_sync = 0  udev_rules = 0  monitoring = 0  %s }' >/etc/lvm/lvm.conf
: >/etc/lvm/lvmlocal.conf
echo secret >/run/passphrase
""" % OLD
MAKE = """wipefs -qa /dev/lun1
vgcreate -qy --setautoactivation n shop /dev/lun1
lvcreate -qy -n data -l 100%FREE -Zn -Wn shop; vgmknodes
cryptsetup -q luksFormat --pbkdf pbkdf2 --pbkdf-force-iterations 1000 /dev/shop/data </run/passphrase
cryptsetup open /dev/shop/data new </run/passphrase
mkfs.ext4 -q /dev/mapper/new
cryptsetup close new
vgchange -qan shop; sync"""


def make_pair(lab, guest, resources, prepare):
    guests = [guest(name, **{**MACHINE, "modules": MODULES}) for name in ("alpha", "beta")]
    made = SharedPair(lab, "reservation", guests, resources=resources % (PLACE, lab.floating()))

    def prepare_all(machine):
        made.array.attach(machine)
        machine.run(PREPARE + prepare)

    made.cluster.prepare = prepare_all
    return made


def make_disk(pair, how):
    alpha = pair.guests[0]
    alpha.boot()
    alpha.wait()
    pair.cluster.prepare(alpha)
    alpha.run(how, timeout=120)
    alpha.power_off()
