"""A disk that hangs in the kernel, which no signal ends: whoever needs it stands still, and the node takes over."""
import os
import shutil

import pytest

from guest.cluster import SLOW, GuestCluster
from lab import wait_for
from lab.haven import group_text

pytestmark = pytest.mark.skipif(not shutil.which("dmsetup"), reason="missing: dmsetup")
DISK = """mkdir -p /run/slow
dmsetup create slow --noudevsync --table "0 $(blockdev --getsz /dev/ubda) linear /dev/ubda 0"; dmsetup mknodes
mkfs.ext4 -q /dev/mapper/slow
mount /dev/mapper/slow /run/slow
for name in tell notify; do printf '#!/bin/sh\\necho %s >>/run/told\\n' $name >/run/slow/$name; chmod 755 /run/slow/$name; done
sync; umount /run/slow; mount /dev/mapper/slow /run/slow"""


def test_a_takeover_waits_for_no_program_on_a_hung_disk(lab, guest):
    guests = []
    for name in ("alpha", "beta"):
        disk = os.path.join(lab.directory, name + ".disk")
        with open(disk, "wb") as f:
            f.truncate(32 << 20)
        guests.append(guest(name, modules=["dm-mod"], disks=[disk]))
    beta = guests[1]
    group = group_text("web", ["alpha", "beta"], lab.floating(), body="notify = /run/slow/notify")
    c = GuestCluster(lab, guests, prepare=lambda machine: machine.run(DISK), groups=[group], timing=SLOW,
                     extra="alert exec { on = {down, moved}  command = /run/slow/tell }\n")
    c.start()
    c.wait_group("web", "alpha", timeout=60)
    wait_for(lambda: "notify" in beta.run("cat /run/told", check=False).stdout, 30, "it is told what it is at first")
    core = beta.run("pidof haven-core; : >/run/told").stdout
    beta.run("sync; echo 3 >/proc/sys/vm/drop_caches; dmsetup suspend --noflush --nolockfs --noudevsync slow")
    c.power_cut("alpha")
    c.wait_group("web", "beta", names=["beta"], timeout=120)
    wait_for(lambda: beta.run("grep -l '^State:.D' /proc/[0-9]*/status", check=False).stdout.count("\n") >= 2, 60, "both are waited for")
    assert core.strip() in beta.run("pidof haven-core").stdout.split() and beta.run("cat /run/told").stdout == ""
    beta.run("dmsetup resume --noudevsync slow")
    wait_for(lambda: set(beta.run("cat /run/told").stdout.split()) == {"tell", "notify"}, 60, "they run in the end")
