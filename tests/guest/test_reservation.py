"""A disk that lets nobody write but the group's node: SCSI-3 persistent reservations, on the kernel's own target. Its ways to
the same disk are as many machines to it; each has a cache of its own."""
import pytest

from lab.tools import run
from lab import wait_for

MODULES = ["configfs", "target_core_mod", "target_core_file", "tcm_loop", "sd_mod", "sg", "dm-mod", "dm-multipath",
           "dm-round-robin"]
# naa.WAY/INITIATOR, for each way; all lead to the same file
DISK = """set -e
mountpoint -q /sys/kernel/config || mount -t configfs c /sys/kernel/config
truncate -s 32M /dev/shm/array
cd /sys/kernel/config/target
mkdir -p core/fileio_0/array /var/target/pr
echo fd_dev_name=/dev/shm/array,fd_dev_size=33554432 >core/fileio_0/array/control
echo 1 >core/fileio_0/array/enable
for way in 1 2 3; do
    mkdir -p loopback/naa.600140500000000$way/tpgt_1/lun/lun_0
    echo naa.700140500000000$way >loopback/naa.600140500000000$way/tpgt_1/nexus
    ln -s $PWD/core/fileio_0/array loopback/naa.600140500000000$way/tpgt_1/lun/lun_0/port
done
for i in $(seq 100); do [ -b /dev/sdc ] && break; sleep 0.1; done
mkfs.ext4 -q /dev/sda
echo 0 $(blockdev --getsz /dev/sda) multipath 0 0 1 1 round-robin 0 2 1 /dev/sda 1 /dev/sdb 1 | dmsetup create --noudevsync both
dmsetup mknodes
"""


class Machine:
    """Mounts the disk as havend has it done. `epoch`: under which the group was given to it."""

    def __init__(self, guest, device, number, name=""):
        self.guest, self.device, self.number = guest, device, number
        self.point = "/run/machine%d/filesystem.files._%s" % (number, name or "data")
        guest.run("mkdir -p /run/machine%d" % number)

    def call(self, action, epoch, check=True, owing=""):
        return self.guest.run(
            "OCF_RESKEY_device=%s OCF_RESKEY_directory=%s OCF_RESKEY_record=%s.record OCF_RESKEY_nodes='alpha beta ' "
            "OCF_RESKEY_owing=%s OCF_RESKEY_claim=99.%d.%d.64 %s %s"
            % (self.device, self.point, self.point, owing, self.number, epoch, PROGRAM, action), timeout=60, check=check)

    def write(self, text, check=True):
        return self.guest.run("echo %s >%s/file && sync %s/file" % (text, self.point, self.point), check=check)

    def signal_keeper(self, name):
        return self.guest.run("kill -%s $(cat %s.record.keeper)" % (name, self.point), check=False).returncode == 0

    def has_keeper(self):
        return self.signal_keeper("0")


PROGRAM = run("sh", "-c", "realpath ${HAVEN_BUILD:-build}/bin/haven-mount").strip()


@pytest.fixture
def machines(guest):
    """alpha has two ways to the disk, beta one."""
    g = guest("array", modules=MODULES)
    g.boot()
    g.wait()
    g.run(DISK)
    return Machine(g, "/dev/mapper/both", 0), Machine(g, "/dev/sdc", 1)


def test_who_lost_the_group_cannot_write(machines):
    alpha, beta = machines
    assert "protected by a SCSI reservation" in alpha.call("start", 5).stdout
    alpha.write("alpha")
    assert alpha.call("monitor", 5).returncode == 0 and alpha.has_keeper()

    # to whom it was given earlier, and who was asleep since
    done = beta.call("start", 4, check=False)
    assert done.returncode == 1 and "reserved by alpha, which was assigned the group more recently" in done.stderr
    alpha.write("still")

    # alpha is silent, and not dead at all
    said = beta.call("start", 6).stdout
    assert "was reserved by alpha; preempting that reservation" in said
    assert alpha.write("late", check=False).returncode != 0
    wait_for(lambda: not alpha.has_keeper(), 20, "alpha's keeper ends, for havend to see")
    done = alpha.call("monitor", 5, check=False)
    assert done.returncode == 1 and "was taken over by beta" in done.stderr
    assert beta.guest.run("cat %s/file" % beta.point).stdout == "still\n"
    beta.write("beta")
    # nor does it take it back while what it has mounted is old
    assert alpha.call("start", 7, check=False).returncode != 0
    alpha.call("stop", 5)
    beta.write("on")

    # given back in good order, nothing is left of it
    beta.call("stop", 6)
    assert not beta.has_keeper()
    assert "preempting" not in alpha.call("start", 8).stdout
    assert alpha.guest.run("cat %s/file" % alpha.point).stdout == "on\n"
    alpha.call("stop", 8)
    alpha.guest.run("e2fsck -fn /dev/sda")


def test_two_volumes_of_one_disk_share_its_reservation(machines):
    alpha, beta = machines
    g = alpha.guest
    for name, first in (("one", 0), ("two", 16384)):
        g.run("echo 0 16384 linear /dev/mapper/both %d | dmsetup create --noudevsync %s; dmsetup mknodes; mkfs.ext4 -qF /dev/mapper/%s"
              % (first, name, name))
    one, two = (Machine(g, "/dev/mapper/" + name, 0, name) for name in ("one", "two"))

    def beta_can_write():
        return any(g.run("dd if=/dev/zero of=%s bs=512 seek=60000 count=1 oflag=direct" % beta.device, check=False).returncode == 0
                   for _ in range(3))  # the first command after a change only reports that change

    one.call("start", 5)
    for epoch in (5, 6):
        two.call("start", epoch)
        two.write("two")
        one.call("monitor", 5)
        two.call("stop", epoch)
        one.call("monitor", 5)
        assert not beta_can_write()
    one.call("stop", 5)
    assert beta_can_write()


def test_a_stranger_is_never_shut_out(machines):
    alpha, beta = machines
    beta.call("start", 5)
    done = alpha.guest.run("OCF_RESKEY_device=/dev/mapper/both OCF_RESKEY_directory=/run/x OCF_RESKEY_record=/run/x.record "
                           "OCF_RESKEY_claim=98.0.9.64 %s start" % PROGRAM, check=False)
    assert done.returncode == 2 and "reserved by a machine outside this cluster (key 0x" in done.stderr
    beta.write("on")
    beta.call("stop", 5)


def test_the_disk_stays_reserved_while_somebody_may_write_old_things(machines):
    """alpha slept through it all, with the disk mounted."""
    alpha, beta = machines
    alpha.call("start", 5)
    alpha.write("old")
    beta.call("start", 6)
    beta.write("new")
    words = "stays reserved by this node, because it is not confirmed that alpha has unmounted the file system"
    assert words in beta.call("stop", 6, owing="alpha").stdout
    assert alpha.write("late", check=False).returncode != 0
    beta.call("start", 7)
    assert beta.guest.run("cat %s/file" % beta.point).stdout == "new\n"


# Over one way, as a keeper does that stood still between its last look and this
REGISTER = """python3 - <<'END'
import ctypes, fcntl, struct
key, command = struct.pack('>QQ8x', 0, %d), bytes([0x5f, 6, 5, 0, 0, 0, 0, 0, 24, 0])
parts = [ctypes.create_string_buffer(b, len(b)) for b in (key, command, bytes(32))]
for _ in range(5):  # what happened meanwhile is told first
    call = bytearray(struct.pack('iiBBHIPPPIIiPBBBBHHiII0P', ord('S'), -2, 10, 32, 0, 24, *map(ctypes.addressof, parts), 5000, *[0] * 12))
    with open('%s', 'rb') as disk:
        fcntl.ioctl(disk, 0x2285, call)
    if call[64] == 0:
        break
else:
    raise SystemExit(parts[2].raw.hex())
END"""


def test_who_was_shut_out_shuts_nobody_out(machines):
    alpha, beta = machines
    alpha.call("start", 5)
    alpha.signal_keeper("STOP")
    beta.call("start", 6)
    beta.signal_keeper("STOP")
    alpha.guest.run(REGISTER % (99 << 48 | 5 << 24 | 1, "/dev/sda"))
    alpha.signal_keeper("CONT")
    wait_for(lambda: not alpha.has_keeper(), 20, "alpha's keeper sees whose the disk is")
    beta.write("beta")


def test_a_way_that_comes_back_is_reserved_too(machines):
    alpha, _ = machines
    offline = "/sys/kernel/config/target/loopback/naa.6001405000000002/tpgt_1/lun/lun_0/alua_tg_pt_offline"
    alpha.guest.run("echo 1 >" + offline)
    alpha.call("start", 5)
    alpha.guest.run("echo 0 >" + offline)
    same = "dd if=/dev/sdb of=/dev/sdb bs=512 count=1 iflag=direct oflag=direct"
    wait_for(lambda: alpha.guest.run(same, check=False).returncode == 0, 20, "it can be written")
