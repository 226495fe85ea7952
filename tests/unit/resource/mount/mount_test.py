"""haven-mount on a real file system. One disk that two machines see is a file under two loop devices: each has a cache
of its own, and the file system is mounted twice by whoever lets it."""
import fcntl
import os
import shutil
import struct
import subprocess
import time

import pytest

PROGRAM = os.environ["HAVEN_MOUNT"]
HOST = os.uname().nodename  # the kernel writes it into the file system's own guard


def run(*words, check=True):
    done = subprocess.run(words, capture_output=True, text=True, timeout=100, check=False)
    assert not check or done.returncode == 0, "%s: %s" % (" ".join(words), done.stderr)
    return done


def can_mount():
    return os.geteuid() == 0 and run("losetup", "-f", check=False).returncode == 0


pytestmark = pytest.mark.skipif(not can_mount(), reason="needs root and loop devices")


class Machine:
    """Its view of the disk, and its place for it."""

    def __init__(self, directory, name, image):
        self.point = str(directory / name / "data")
        self.record = str(directory / (name + ".record"))
        self.device = run("losetup", "-f", "--show", str(image)).stdout.strip()

    def call(self, action, gone="", **more):
        environment = {"OCF_RESKEY_device": self.device, "OCF_RESKEY_directory": self.point, "OCF_RESKEY_record": self.record,
                       "OCF_RESKEY_gone": gone, **{"OCF_RESKEY_" + name: value for name, value in more.items()}}
        until = time.monotonic() + 60
        while True:
            done = subprocess.run([PROGRAM, action], env=environment, capture_output=True, text=True, timeout=100, check=False)
            # a mount namespace that another test has made meanwhile has it mounted, too, until it ends
            if "although no mount of it is visible" not in done.stderr or time.monotonic() > until:
                return done
            time.sleep(0.5)

    def start(self, gone=""):
        done = self.call("start", gone)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def end(self):
        run("umount", self.point, check=False)
        # Only once: afterward, the device may belong to another test.
        run("losetup", "-d", self.device)


@pytest.fixture
def machines(tmp_path):
    """machines("alpha", "beta", image=None) -> as many, on one disk."""
    made = []
    disk = tmp_path / "disk"
    run("truncate", "-s", "16M", str(disk))
    run("mkfs.ext4", "-q", "-O", "mmp", "-E", "mmp_update_interval=1", str(disk))

    def make(*names, image=None):
        made.extend(Machine(tmp_path, name, image or disk) for name in names)
        return made[-len(names):]

    make.disk = disk
    yield make
    for machine in made:
        machine.end()


def test_it_is_mounted_looked_at_and_unmounted(machines):
    alpha, = machines("alpha")
    assert alpha.call("monitor").returncode == 7
    assert "protected from a second mount by haven and by multiple mount protection" in alpha.start()
    assert alpha.start() == ""  # it is there
    assert alpha.call("monitor").returncode == 0
    run("mount", "-o", "remount,ro", alpha.point)
    done = alpha.call("monitor")
    assert done.returncode == 1 and "read-only" in done.stderr
    assert alpha.call("stop").returncode == 0 and alpha.call("stop").returncode == 0
    assert alpha.call("monitor").returncode == 7


def test_it_is_never_mounted_twice(machines):
    """The other writes its sign of life; where a busy machine hides that for a moment, the kernel looks longer."""
    alpha, beta = machines("alpha", "beta")
    alpha.start()
    done = beta.call("start")
    assert done.returncode == 1 and "mounted" in done.stderr
    assert not os.path.ismount(beta.point)
    assert alpha.call("stop").returncode == 0
    beta.start()


def test_a_dead_owner_is_followed_at_once_where_that_is_proved(machines, tmp_path):
    """The disk as a power cut leaves it: a copy that was made while it was in use."""
    alpha, = machines("alpha")
    alpha.start()
    with open(alpha.point + "/file", "w", encoding="ascii") as f:
        f.write("written")
        os.fsync(f.fileno())
    image = tmp_path / "after the cut"
    run("sync", "-f", alpha.point)
    shutil.copy(machines.disk, image)
    beta, = machines("beta", image=image)
    assert "was still mounted by %s when that node failed" % HOST in beta.start(gone="other " + HOST)
    with open(beta.point + "/file", encoding="ascii") as f:
        assert f.read() == "written"


def test_only_those_who_hold_files_of_it_are_ended(machines, tmp_path):
    alpha, = machines("alpha")
    alpha.start()
    near = subprocess.Popen(["sleep", "100"], cwd=str(tmp_path))
    inside = subprocess.Popen(["sleep", "100"], cwd=alpha.point)
    with open(alpha.point + "/log", "w", encoding="ascii") as log:
        writer = subprocess.Popen(["sleep", "100"], stdout=log)
    apart = subprocess.Popen(["unshare", "-m", "--propagation", "private", "sleep", "100"])  # as a container has it
    while run("readlink", "/proc/%d/ns/mnt" % apart.pid).stdout == run("readlink", "/proc/self/ns/mnt").stdout:
        time.sleep(0.05)
    try:
        done = alpha.call("stop")
        assert done.returncode == 0, done.stderr
        for process in (inside, writer):
            assert "sleep (%d)" % process.pid in done.stdout
            assert process.wait(60) < 0
        assert near.poll() is None and apart.poll() is None
        assert "sleep (%d)" % near.pid not in done.stdout
    finally:
        for process in (near, inside, writer, apart):
            process.kill()
            process.wait()


def test_an_empty_disk_is_called_that(machines, tmp_path):
    image = tmp_path / "new"
    run("truncate", "-s", "16M", str(image))
    alpha, = machines("alpha", image=image)
    done = alpha.call("start")
    assert done.returncode == 2 and "contains no file system; create one" in done.stderr
    assert alpha.call("stop").returncode == 0


def test_who_writes_on_after_a_lazy_unmount_is_ended_first(machines):
    """Out of sight, it is written by whoever has files open: another node may not mount it yet."""
    alpha, = machines("alpha")
    alpha.start()
    with open(alpha.point + "/log", "w", encoding="ascii") as log:
        writer = subprocess.Popen(["sleep", "100"], stdout=log)
    try:
        run("umount", "-l", alpha.point)
        done = alpha.call("monitor")
        assert done.returncode == 1 and "still in use" in done.stderr
        done = alpha.call("stop")
        assert done.returncode == 0 and "sleep (%d)" % writer.pid in done.stdout, done.stderr + done.stdout
        assert writer.wait(60) < 0 and alpha.call("monitor").returncode == 7
    finally:
        writer.kill()
        writer.wait()


def test_what_the_kernel_still_writes_is_not_stopped(machines):
    alpha, = machines("alpha")
    alpha.start()
    run("truncate", "-s", "1M", alpha.point + "/inner")
    inner = run("losetup", "-f", "--show", alpha.point + "/inner").stdout.strip()
    try:
        run("umount", "-l", alpha.point)
        done = alpha.call("stop")
        assert done.returncode == 1 and "is busy" in done.stderr
        assert alpha.call("monitor").returncode == 1, "it counts as stopped only when it is free"
    finally:
        run("losetup", "-d", inner)
    assert alpha.call("stop").returncode == 0 and alpha.call("monitor").returncode == 7


def test_what_stands_in_the_way_is_named(machines, tmp_path):
    alpha, = machines("alpha")
    other = tmp_path / "by hand"
    other.mkdir()
    run("mount", alpha.device, str(other))
    done = alpha.call("start")
    assert done.returncode == 1 and "is already mounted on %s, outside of haven" % other in done.stderr
    run("umount", str(other))
    run("mount", "-t", "tmpfs", "stranger", alpha.point)
    done = alpha.call("start")
    assert done.returncode == 1 and "is already in use by" in done.stderr
    run("umount", alpha.point)
    with open(alpha.point + "/file", "w", encoding="ascii"):
        pass
    device, alpha.device = alpha.device, alpha.point + "/file"
    done = alpha.call("start")
    alpha.device = device
    assert done.returncode == 2 and "is not a block device but a regular file" in done.stderr


def test_it_is_checked_when_it_asks_for_that(machines):
    alpha, = machines("alpha")
    run("mkfs.ext4", "-q", "-F", alpha.device)  # without its guard, for which e2fsck would wait eleven seconds
    run("debugfs", "-w", "-R", "set_super_value state 2", alpha.device)
    said = alpha.start()
    assert "needs a file system check" in said and "check finished: " in said, said
    assert alpha.call("monitor").returncode == 0


def test_what_the_kernel_has_found_faults_in_is_told(machines):
    alpha, = machines("alpha")
    run("mkfs.ext4", "-q", "-F", alpha.device)  # see above
    assert alpha.call("start", options="errors=continue").returncode == 0
    with open("/sys/fs/ext4/%s/trigger_fs_error" % os.path.basename(alpha.device), "w", encoding="ascii") as f:
        f.write("a test")
    done = alpha.call("monitor")
    assert done.returncode == 190 and "has found file system errors" in done.stderr
    assert alpha.call("stop").returncode == 0
    assert "check finished: " in alpha.start() and alpha.call("monitor").returncode == 0


CHECK = """#!/bin/sh
# as e2fsck -p -C FD DEVICE, which does not end before its first word has been heard
%(real)s -p -C 3 "$4" 3>%(said)s
status=$?
head -n 1 %(said)s >"/proc/self/fd/$3"
until grep -x "checking [0-9]*%%" %(record)s >%(seen)s; do sleep 0.01; done
exit $status
"""


def test_its_record_says_how_far_the_check_is(machines, tmp_path):
    alpha, = machines("alpha")
    run("debugfs", "-w", "-R", "set_super_value state 2", alpha.device)
    real, ours, seen = (str(tmp_path / name) for name in ("e2fsck", "check", "seen"))
    shutil.copy("/sbin/e2fsck", real)
    with open(ours, "w", encoding="ascii") as f:
        f.write(CHECK % {"real": real, "said": tmp_path / "said", "record": alpha.record, "seen": seen})
    os.chmod(ours, 0o755)
    environment = {"OCF_RESKEY_device": alpha.device, "OCF_RESKEY_directory": alpha.point, "OCF_RESKEY_record": alpha.record}
    done = subprocess.run(["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /sbin/e2fsck && exec "$1" start', ours, PROGRAM],
                          env={**os.environ, **environment}, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0 and "check finished: " in done.stdout, done
    with open(seen, encoding="ascii") as f:
        assert f.read().startswith("checking ")


def test_a_lease_beside_it_keeps_others_away(machines, tmp_path):
    """For file systems without a guard of their own."""
    alpha, beta = machines("alpha", "beta")
    run("mkfs.ext4", "-q", "-F", alpha.device)
    image = tmp_path / "lease"
    run("truncate", "-s", "1M", str(image))
    lease = run("losetup", "-f", "--show", str(image)).stdout.strip()
    one = {"lease": lease, "nodes": "alpha beta ", "claim": "7.0.5.64"}
    two = {**one, "claim": "7.1.6.64"}
    try:
        done = alpha.call("start", **one)
        assert done.returncode == 0 and "by the disk heartbeat on " + lease in done.stdout, done.stderr
        done = beta.call("start", **two)
        assert done.returncode == 1 and "is mounted by alpha, which is still writing its disk heartbeat" in done.stderr
        assert alpha.call("monitor", **one).returncode == 0
        assert alpha.call("stop", **one).returncode == 0
        assert beta.call("start", **two).returncode == 0
        done = alpha.call("start", **one)
        assert done.returncode == 1 and "by beta, which was assigned the group more recently" in done.stderr
        assert beta.call("stop", **two).returncode == 0
        assert alpha.call("stop", **one).returncode == 0
        run("mount", alpha.device, alpha.point)  # as /etc/fstab does
        done = alpha.call("start", **one)
        assert done.returncode == 1
        assert "without the configured protection against a second mount (setting 'guard'); run 'umount " + alpha.point in done.stderr
        run("umount", alpha.point)
        run("mkfs.ext4", "-q", "-F", lease)
        done = alpha.call("start", **one)
        assert done.returncode == 2 and "is not empty" in done.stderr
    finally:
        for machine in (alpha, beta):
            machine.call("stop", **one)
        run("losetup", "-d", lease, check=False)


def test_a_mount_below_the_mount_point_is_not_hidden(machines):
    alpha, = machines("alpha")
    below = alpha.point + "/db"
    os.makedirs(below)
    run("mount", "-t", "tmpfs", "other", below)
    try:
        done = alpha.call("start")
        assert done.returncode == 1 and "would hide other, which is mounted on " + below in done.stderr
        assert os.path.ismount(below)
        assert alpha.call("stop").returncode == 0
    finally:
        run("umount", below)
    alpha.start()


def test_a_kernel_interface_below_the_mount_point_may_be_hidden(machines):
    alpha, = machines("alpha")
    below = alpha.point + "/proc"
    os.makedirs(below)
    run("mount", "-t", "proc", "proc", below)
    try:
        alpha.start()
        assert alpha.call("monitor").returncode == 0
        assert alpha.call("stop").returncode == 0
    finally:
        run("umount", alpha.point, check=False)
        run("umount", below)


def test_a_hidden_mount_has_failed_and_the_mount_in_its_place_is_left_alone(machines):
    alpha, = machines("alpha")
    alpha.start()
    above = os.path.dirname(alpha.point)
    run("mount", "-t", "tmpfs", "cover", above)
    try:
        os.mkdir(alpha.point)
        run("mount", "-t", "tmpfs", "other", alpha.point)
        for action in ("monitor", "stop"):
            done = alpha.call(action)
            assert done.returncode == 1 and "is hidden by cover, which is mounted on " + above in done.stderr
        assert os.path.ismount(alpha.point)
    finally:
        run("umount", "-R", above)
    assert alpha.call("monitor").returncode == 0
    assert alpha.call("stop").returncode == 0


def test_the_mount_point_may_be_a_symbolic_link(machines, tmp_path):
    alpha, = machines("alpha")
    os.makedirs(alpha.point)
    link = tmp_path / "link"
    link.symlink_to(alpha.point)
    for action in ("start", "monitor", "stop"):
        done = alpha.call(action, directory=str(link))
        assert done.returncode == 0, done.stderr


def test_a_file_system_that_the_kernel_has_shut_down_has_failed(machines):
    alpha, = machines("alpha")
    alpha.start()
    directory = os.open(alpha.point, os.O_RDONLY)
    fcntl.ioctl(directory, 0x8004587d, struct.pack("I", 2))  # EXT4_IOC_SHUTDOWN without flushing
    os.close(directory)
    done = alpha.call("monitor")
    assert done.returncode == 1 and "has shut down" in done.stderr
    assert alpha.call("stop").returncode == 0


def test_a_disk_in_use_is_not_released_because_its_name_has_vanished(machines, tmp_path):
    alpha, = machines("alpha")
    name = tmp_path / "by-id"
    name.symlink_to(alpha.device)
    assert alpha.call("start", device=str(name)).returncode == 0
    with subprocess.Popen(["sleep", "100"], cwd=alpha.point) as holder:
        try:
            run("umount", "-l", alpha.point)
            name.unlink()
            assert alpha.call("stop", device=str(name)).returncode == 0
            assert holder.wait(30) < 0
        finally:
            holder.kill()


def not_ready(machine, **more):
    """The problem that the readiness check reports, or "" if it passes."""
    done = machine.call("ready", **more)
    assert (done.returncode == 0) == (done.stdout == ""), done
    return done.stdout


def test_the_readiness_check_changes_nothing(machines):
    alpha, beta = machines("alpha", "beta")
    before = machines.disk.read_bytes()
    assert not_ready(beta) == not_ready(beta, fstype="ext4") == ""
    assert machines.disk.read_bytes() == before
    assert not os.path.exists(beta.point) and not os.path.exists(beta.record)
    alpha.start()
    assert not_ready(beta) == ""


def test_the_readiness_check_compares_the_disk_with_the_settings(machines, tmp_path):
    alpha, = machines("alpha")
    assert "filesystem-type-unusable::" in not_ready(alpha, fstype="xfs")
    assert "is not encrypted with LUKS" in not_ready(alpha, key="/dev/null")
    assert "filesystem-device-unusable::" in not_ready(alpha, lease=str(tmp_path / "absent"))
    (tmp_path / "other").write_bytes(b"x" * 2 ** 21)
    beta, = machines("beta", image=tmp_path / "other")
    assert "kernel does not support nosuchfs" in not_ready(beta, fstype="nosuchfs") or os.path.exists("/proc/modules")
    (tmp_path / "alpha").symlink_to("absent")
    assert "filesystem-mount-point-unusable::" in not_ready(alpha) and "dangling symbolic link" in not_ready(alpha)


@pytest.mark.skipif(not shutil.which("lvm"), reason="lvm2 is not installed")
def test_the_readiness_check_finds_an_inactive_logical_volume(machines):
    alpha, = machines("alpha")
    group, disk = "ready%d" % os.getpid(), alpha.device
    only = ("--devices", disk, "--driverloaded", "n")
    run("lvm", "vgcreate", *only, "--yes", "--force", "--autobackup", "n", group, disk)
    run("lvm", "lvcreate", *only, "--autobackup", "n", "--activate", "n", "--zero", "n", "--size", "4M", "--name", "data", group)
    assert not_ready(alpha, device="/dev/%s/data" % group) == not_ready(alpha, device="/dev/mapper/%s-data" % group) == ""
    assert "LVM does not find such a volume" in not_ready(alpha, device="/dev/%s/other" % group)
    assert "is an LVM physical volume" in not_ready(alpha)
