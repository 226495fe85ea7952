"""Faults of the disk on which a guest of a VolumePair keeps haven's state and the backing files."""
import os

from lab.tools import run

from .drbd_storm import STATE

STORE = STATE + "/haven-data/files.files"
# The device mapper lets a test slow the disk down.
MOUNT_MAPPED = """mkdir -p %s
dmsetup create own --noudevsync --table "0 $(blockdev --getsz /dev/ubdb) linear /dev/ubdb 0"; dmsetup mknodes
mount /dev/mapper/own %s""" % (STATE, STATE)


def take_snapshot(guest):
    """As a hypervisor does with a running machine."""
    guest.freeze()
    try:
        run("cp", "--sparse=always", guest.disks[1], guest.disks[1] + ".snapshot")
    finally:
        guest.thaw()


def revert(guest):
    assert not guest.powered
    os.replace(guest.disks[1] + ".snapshot", guest.disks[1])


def delay_writes(guest, ms):
    target = "delay /dev/ubdb 0 0 /dev/ubdb 0 %d" % ms if ms else "linear /dev/ubdb 0"
    guest.run("""modprobe dm-delay; dmsetup load own --table "0 $(blockdev --getsz /dev/ubdb) %s"
                 dmsetup resume --noudevsync --nolockfs own""" % target, timeout=120)


def fill(guest):
    """As root, so that no block is left."""
    guest.run("""cd %s; fallocate -l $(($(stat -fc '%%f * %%S' .) - 8000000)) filler
                 for size in 1M 4k 1k; do dd if=/dev/zero bs=$size >>filler.$size; sync; done; true""" % STATE, timeout=180)


def unfill(guest):
    guest.run("rm -f %s/filler*" % STATE)


def find_block(guest, path):
    """Returns the number of the file's first block in the volume, which is mounted on this guest."""
    return int(guest.run("filefrag -esb4096 %s | awk '$1 == \"0:\" { print $4 + 0 }'" % path).stdout)


def overwrite_block(guest, number):
    guest.run("dd if=/dev/urandom of=/run/haven-volumes/files/disk bs=4k seek=%d count=1 oflag=direct conv=notrunc,fsync" % number)


def empty_backing_file(guest):
    guest.run("cd %s; size=$(stat -c %%s volume.img); truncate -s 0 volume.img; truncate -s $size volume.img; sync volume.img" % STORE)
