#!/usr/bin/python3
"""haven-volume on real file systems, without DRBD: a loop device stands in for the replicated device. Run as a program, this file
gives the tests their own mount and process ID namespaces."""
import concurrent.futures
import contextlib
import fcntl
import hashlib
import mmap
import os
import pathlib
import random
import re
import shutil
import stat
import struct
import subprocess
import sys
import time

import pytest

PROGRAM = os.path.abspath(os.environ.get("HAVEN_VOLUME", "build/bin/haven-volume"))
MIB = 1 << 20
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2
# Besides the usual entries, user 1234 may read.
ACL = struct.pack("<I" + "HHi" * 5, 2, 1, 7, -1, 2, 4, 1234, 4, 5, -1, 16, 5, -1, 32, 0, -1)
CAPABILITY = struct.pack("<5I", 0x02000001, 1 << 10, 0, 0, 0)
FS_IOC_SET_ENCRYPTION_POLICY, FS_IOC_ADD_ENCRYPTION_KEY = 0x800C6613, 0xC0506617
LUKS, PLAIN, ENCRYPTED = "CRYPT-LUKS2-0123-data", 1, 3
DURABLE_CALLS = "renameat,renameat2,fsync,syncfs,symlinkat,mount,move_mount,umount2"


def run(*words):
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


class Node:
    """A disk of its own at `own`, and the volume at `root`."""

    def __init__(self, directory):
        self.directory, self.own, self.root = directory, directory / "own", directory / "run/root"
        self.path, self.state = self.own / "app", self.own / "data/g.v"
        self.devices = [self.make_disk("own.img", 160), self.make_disk("volume.img", 32)]
        run("mkfs.ext4", "-q", "-T", "default", self.devices[0])
        self.act("format")
        self.boot()
        self.state.mkdir(parents=True)
        self.path.mkdir()

    def make_disk(self, name, size):
        run("truncate", "-s", "%dM" % size, self.directory / name)
        return run("losetup", "--find", "--show", self.directory / name)

    def boot(self):
        shutil.rmtree(self.root.parent)
        for device, point in zip(self.devices, (self.own, self.root)):
            point.mkdir(parents=True, exist_ok=True)
            run("mount", device, point)

    def unmount(self):
        run("umount", "--recursive", self.own, self.root)

    def power_cut(self, flushed=None):
        """Loses what was not synced, except on the file system `flushed`."""
        if flushed:
            run("sync", "-f", flushed)
        for point in (self.own, self.root):
            fd = os.open(point, os.O_RDONLY)
            fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
            os.close(fd)
        self.unmount()
        self.boot()

    def act(self, action, *paths, status=0, prefix=(), **settings):
        settings = {"name": "v", "node": "alpha", "state_dir": self.state, "run_dir": self.root.parent, "device": self.devices[1],
                    **settings}
        environment = {**os.environ, **{"VOLUME_" + key.upper(): str(value) for key, value in settings.items()}}
        done = subprocess.run([*prefix, PROGRAM, action, *paths], env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, check=False)
        assert done.returncode == status, done.stdout
        return done.stdout

    def prepare(self, *paths):
        self.act("mount", *paths)
        self.act("copy", *paths)

    def finish(self, *paths):
        self.act("switch", *paths)
        return self.act("mount", *paths)

    def configure(self, *paths):
        self.prepare(*paths)
        return self.finish(*paths)

    def originals(self):
        return sorted(self.own.glob(".app.haven/original-*"))


@pytest.fixture
def node(tmp_path):
    run("mount", "-t", "tmpfs", "test", tmp_path)
    made = Node(tmp_path)
    yield made
    made.act("detach")
    run("losetup", "--detach", *made.devices)
    run("umount", "--lazy", tmp_path)


def describe(root):
    """Everything that a copy must keep."""
    found, first_names = {}, {}
    for path in sorted([root, *root.rglob("*")]):
        st, name = path.lstat(), str(path.relative_to(root))
        content = hashlib.md5(path.read_bytes()).digest() if stat.S_ISREG(st.st_mode) else path.is_symlink() and os.readlink(path)
        attributes = {key: os.getxattr(path, key, follow_symlinks=False) for key in os.listxattr(path, follow_symlinks=False)}
        found[name] = (st.st_mode, st.st_uid, st.st_gid, st.st_mtime_ns, st.st_rdev, content, attributes,
                       first_names.setdefault(st.st_ino, name))
    return found


def let_change_times_settle():
    """Until then, each pass compares a file regardless of its times."""
    time.sleep(3.1)


def test_a_path_keeps_everything_on_its_way_in_and_out(node):
    path = node.path
    subprocess.run("""mkdir -p d/e frozen; echo a >d/plain; echo b >program; echo c >frozen/log; echo d >"$(printf 'line\nand \\377')"
        ln d/plain hard; ln frozen/log log; ln -s /etc/passwd outside; ln -s nowhere dangling; mkfifo fifo; mknod null c 1 3
        echo e >sparse; truncate -s 40M sparse; echo f >>sparse; truncate -s 50M sparse
        chown -h 12:34 . program dangling; chmod 6751 program; chmod 3770 .; touch -h -d 2001-02-03 dangling d/plain
        chattr +a frozen/log; chattr +i frozen; chattr +d program""", shell=True, cwd=path, check=True)
    os.setxattr(path / "program", "security.capability", CAPABILITY)
    os.setxattr(path / "hard", "user.note", b"\0text")
    os.setxattr(path / "hard", "system.posix_acl_access", ACL)
    os.setxattr(path / "dangling", "trusted.note", b"link", follow_symlinks=False)
    os.setxattr(path, "system.posix_acl_default", ACL)

    def state():
        return describe(path), run("lsattr", "-d", path / "frozen", path / "log", path / "program")

    before = state()
    node.configure(path)
    assert path.is_mount() and state() == before
    assert [describe(kept) for kept in node.originals()] == [before[0]]
    assert node.originals()[0].parent.stat().st_mode & 0o777 == 0o700

    (path / "newer").write_text("written in the volume")
    before = state()
    node.configure()
    assert not path.is_mount() and state() == before and (path / "sparse").stat().st_blocks < 100
    node.act("check-primary", status=1)  # There is no backing store.
    assert sorted(entry.name for entry in node.root.rglob("*")) == ["incoming", "lost+found", "paths", "trash"]
    assert not (node.state / "volume-in-use").exists()


def test_changes_that_keep_size_and_modification_time_are_copied(node):
    path = node.path
    for number, name in enumerate(["one/file", "two/file", "mapped", "backdated", "punched", "linked", "untouched"]):
        (path / name).parent.mkdir(exist_ok=True)
        (path / name).write_bytes(b"%d" % number * 16384)
        os.utime(path / name, (1, 1))
    os.link(path / "linked", path / "parted")
    with open(path / "mapped", "r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[0] = 1
        let_change_times_settle()
        node.prepare(path)
        memory[1] = 2
    subprocess.run("""mv one three; mv two one; mv three two; printf x | dd of=backdated conv=notrunc; touch -d @1 backdated
        fallocate -p -o 4096 -l 8192 punched; rm parted; cp -p untouched parted""", shell=True, cwd=path, check=True)
    before = describe(path)
    opened = node.act("switch", path, prefix=traced("openat"))
    node.act("mount", path)
    assert path.is_mount() and describe(path) == before
    assert '"backdated"' in opened and '"untouched"' not in opened


def change_at_random(root, choice):
    one, two = (root.joinpath(*choice.choices("abcd", k=choice.randint(1, 3))) for _ in range(2))
    with contextlib.suppress(OSError):
        choice.choice([one.mkdir, one.mkdir, one.unlink, one.rmdir, lambda: one.write_bytes(choice.randbytes(choice.randrange(20000))),
                       lambda: os.link(one, two, follow_symlinks=False), lambda: one.rename(two), lambda: one.symlink_to("no/target"),
                       lambda: os.truncate(one, choice.randrange(30000)), lambda: os.setxattr(one, "user.a", choice.randbytes(4))])()


def test_a_tree_that_never_rests_is_copied(node):
    choice = random.Random(1)
    for paths in [[node.path], []] * 5:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            copy = pool.submit(node.prepare, *paths)
            for _ in range(2000):  # Without a limit, a slow copy lets the tree outgrow the disk.
                change_at_random(node.path, choice)
                if concurrent.futures.wait([copy], 0.0001).done:
                    break
            copy.result()
        before = describe(node.path)
        node.finish(*paths)
        assert node.path.is_mount() == bool(paths) and describe(node.path) == before


def traced(calls, *more):
    return ["env", "ASAN_OPTIONS=detect_leaks=0", "strace", "-e", "trace=" + calls, *more]


def list_interruptions(trace):
    """The prefixes of a command that kill it before each of the traced calls."""
    calls = re.findall(r"^(\w+)\(", trace, re.M)
    return [traced(call, "-e", "inject=%s:signal=KILL:when=%d" % (call, calls[:i + 1].count(call))) for i, call in enumerate(calls)]


@pytest.mark.parametrize("flushed", [None, "own", "root"])
@pytest.mark.parametrize("direction, action", [("in", "switch"), ("in", "mount"), ("out", "switch")])
def test_a_power_cut_at_any_step_loses_nothing(node, direction, action, flushed):
    start, goal = ([], [node.path]) if direction == "in" else ([node.path], [])

    def prepare():
        node.configure(*start)
        (node.path / "early").write_bytes(os.urandom(5000))
        node.prepare(*goal)
        (node.path / "late").write_bytes(os.urandom(5000))
        run("sync", "-f", node.path)
        expected = describe(node.path)
        if action == "mount":
            node.act("switch", *goal)
        return expected

    for _ in range(2):  # The first round also creates directories.
        prepare()
        interruptions = list_interruptions(node.act(action, *goal, prefix=traced(DURABLE_CALLS)))
    assert len(interruptions) >= 5
    for prefix in [*interruptions, ()]:
        before = prepare()
        node.act(action, *goal, prefix=prefix, status=-9 if prefix else 0)
        node.power_cut(flushed and getattr(node, flushed))
        # A service that starts before haven finds the current data or none.
        assert describe(node.path) == before or (not os.listdir(node.path) and (node.state / "volume-in-use").exists()), prefix
        node.act("mount", *goal)
        assert describe(node.path) == before, prefix
        node.configure(*goal)
        assert describe(node.path) == before and node.path.is_mount() == bool(goal), prefix


@contextlib.contextmanager
def daemon(script, *prefix):
    with subprocess.Popen([*prefix, "sh", "-ec", script + "; echo; read line"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          start_new_session=True) as process:
        assert process.stdout.readline()
        yield process


@pytest.mark.parametrize("direction", ["in", "out"])
@pytest.mark.parametrize("script", ["exec 3>>%s/file", "cd %s", "mount --bind %s /mnt"])
def test_a_process_outside_the_group_prevents_the_switch(node, direction, script):
    start, goal = ([], [node.path]) if direction == "in" else ([node.path], [])
    (node.path / "file").write_text("data")
    node.configure(*start)
    node.prepare(*goal)
    with daemon(script % node.path, "unshare", "--mount") as process:
        assert "sh (pid %d) uses %s" % (process.pid, node.path) in node.act("switch", *goal, status=1)
        node.act("mount", *goal)
        assert node.path.is_mount() == bool(start) and (node.path / "file").read_text() == "data" and process.poll() is None
        if "mount" not in script:
            node.act("copy", *goal, status=1)
    node.configure(*goal)
    assert node.path.is_mount() == bool(goal)


@pytest.mark.parametrize("script, reason", [
    ("mv app real; ln -s real app", "symbolic link"), ("mount --bind app app", "is a mount point"),
    ("mkdir app/d; mount -t tmpfs none app/d", "contains the mount point"), ("fallocate -l 40M app/big", "needs 45 MiB, but only")])
def test_a_path_that_cannot_be_moved_stays_usable(node, script, reason):
    (node.path / "file").write_text("data")
    subprocess.run(script, shell=True, cwd=node.own, check=True)
    assert "haven-incoming:1" in node.act("mount", node.path)
    assert reason in node.act("copy", node.path, status=1)
    assert (node.path / "file").read_text() == "data" and not (node.state / "volume-in-use").exists()


def test_the_other_node_does_not_serve_an_incomplete_copy(node):
    node.prepare(node.path)
    assert "still only on alpha" in node.act("mount", node.path, node="beta")
    assert "elsewhere" not in node.act("mount", node="beta")


def test_a_path_of_a_project_stays_although_this_node_does_not_list_it(node):
    node.prepare(node.path)
    assert "still only on alpha" in node.act("mount", node="beta", keeps_paths=1)
    (node.path / "file").write_text("data")
    node.configure(node.path)
    node.power_cut()
    for listed in ([], [node.path / "part"]):
        output = node.act("mount", *listed, keeps_paths=1)
        assert "haven-outgoing:0" in output and "haven-incoming:0" in output
        node.act("switch", *listed, keeps_paths=1)
        assert node.path.is_mount() and (node.path / "file").read_text() == "data"
    assert "haven-outgoing:1" in node.act("mount")


def test_a_path_is_replaced_by_a_part_of_it(node):
    inner = node.path / "inner"
    inner.mkdir()
    node.configure(node.path)
    (inner / "file").write_text("data")
    assert "haven-incoming:1" in node.configure(inner)
    assert "haven-incoming:0" in node.configure(inner)
    assert inner.is_mount() and not node.path.is_mount() and (inner / "file").read_text() == "data"


def test_the_standby_keeps_its_files_aside_and_reports_new_ones(node):
    held = re.search("haven-paths:(.*)", node.configure(node.path)).group(1)
    run("umount", node.path)
    node.path.rmdir()
    node.path.mkdir(0o750)
    (node.path / "stale").write_text("from the package")
    node.act("create", size=32 * MIB)
    node.act("attach")
    assert "haven-problem" not in node.act("check-standby", node.path, peer_paths=held, peer_owners="u:daemon:1 g:unknown:54321 ")
    assert not os.listdir(node.path) and node.path.stat().st_mode & 0o777 == 0o750 and (node.originals()[0] / "stale").exists()

    with daemon("cd %s; echo row >rows" % node.path) as server:
        report = node.act("check-standby", node.path, peer_paths=held, peer_owners="u:daemon:77 ")
        assert "volume-written-on-standby::%s/rows" % node.path in report and "daemon has the ID 77 in the volume, but 1" in report
        node.act("mount", node.path)
        assert server.wait(30) == -9 and not os.listdir(node.path)


def test_the_backing_file_is_allocated_and_uses_direct_io(node):
    assert "MiB of free space" in node.act("create", size=500 * MIB, status=1)
    node.act("attach", status=7)
    node.act("create", size=32 * MIB)
    first, disk = node.act("attach"), (node.root.parent / "disk").resolve()
    assert node.act("attach") == first and run("losetup", "-nO", "NAME,DIO", "-j", node.state / "volume.img").split() == [str(disk), "1"]
    assert "haven-size:%d" % (48 * MIB) in node.act("check-standby", size=48 * MIB)
    assert "haven-size:%d" % (48 * MIB) in node.act("check-standby", size=32 * MIB)
    assert "unwritten" not in run("filefrag", "-v", node.state / "volume.img")

    node.configure(node.path)
    os.chown(node.path, 1, 2)
    for directory in (node.path, node.own):
        run("fallocate", "-l", str(shutil.disk_usage(directory).free - MIB), directory / "filler")
    report = node.act("check-primary", node.path)
    assert "volume-full" in report and "volume-host-disk-full" in report and "haven-owners:u:daemon:1 g:bin:2" in report


def test_slow_flushes_are_reported(node):
    node.act("create", size=32 * MIB)
    node.act("attach")
    node.configure(node.path)
    for age, is_late in (6, True), (-60, False):
        (node.root.parent / "flushed").write_text("%d\n" % ((time.monotonic() - age) * 1000))
        assert ("volume-lagging" in node.act("check-primary", node.path)) == is_late


def test_a_damaged_file_system_is_not_replaced(node):
    node.configure(node.path)
    run("umount", node.path, node.root)
    pathlib.Path(node.devices[1]).write_bytes(bytes(4096))
    node.act("format")
    with open(node.devices[1], "rb") as device:
        assert device.read(4096) == bytes(4096)


@pytest.mark.parametrize("damage", [
    "truncate -s 0 volume.img; truncate -s 32M volume.img", "truncate -s 30M volume.img", "cp volume.img new; mv new volume.img",
    "rm volume.meta", ""])
def test_backing_files_that_were_damaged_while_detached_are_reported(node, damage):
    node.act("create", size=32 * MIB)
    node.act("attach")
    node.act("detach")
    run("sh", "-c", "cd %s; %s" % (node.state, damage))
    assert "haven-size:%d" % (32 * MIB) in node.act("attach", device="")
    assert (node.state / "volume-damaged").exists() == bool(damage)
    (node.state / "volume-damaged").unlink(missing_ok=True)
    node.act("check-standby")
    assert not (node.state / "volume-damaged").exists()


def test_the_recorded_identity_is_read(node):
    node.act("create", size=32 * MIB)
    inodes = [(node.state / name).stat().st_ino for name in ("volume.img", "volume.meta")]
    for allocated, is_damaged in ((32 * MIB, False), (80 * MIB, True)):
        (node.state / "volume.identity").write_text("%d 0 %d 33554432 %d\n" % (*inodes, allocated))
        node.act("attach", device="")
        assert (node.state / "volume-damaged").exists() == is_damaged


def test_a_deleted_store_stays_attached_until_it_is_discarded(node):
    node.act("create", size=32 * MIB)
    node.act("attach")
    disk = (node.root.parent / "disk").resolve()
    shutil.rmtree(node.state)
    for action in ("check-standby", "attach"):
        assert "haven-lost:%s/volume.img" % node.state in node.act(action)
    assert (node.root.parent / "disk").resolve() == disk
    node.act("discard")
    node.act("attach", status=7)


def test_automatic_growth_leaves_room_for_the_node(node):
    node.act("create", size=16 * MIB)
    node.act("attach")
    size = int(re.search(r"haven-size:(\d+)", node.act("check-standby", wanted_size=1000 * MIB)).group(1))
    disk = shutil.disk_usage(node.own)
    assert size >= 48 * MIB and disk.free > disk.total / 4 + size / 12


def list_restrictions(path):
    return set(run("findmnt", "-no", "VFS-OPTIONS", "--mountpoint", path).split(",")) - {"rw", "relatime"}


def test_a_path_keeps_its_mount_options_on_a_node_that_lacks_them(node):
    options = {"nosuid", "nodev", "noexec", "nosymfollow"}
    run("mount", "-o", "remount,bind," + ",".join(options), node.own)
    shutil.copy("/bin/true", node.path)
    node.configure(node.path)
    assert list_restrictions(node.path) == options
    node.power_cut()
    node.act("mount", node.path, node="beta")
    assert list_restrictions(node.path) == options and list_restrictions(node.own) == set()
    with pytest.raises(PermissionError):
        run(node.path / "true")
    node.configure()
    node.configure(node.path)
    assert list_restrictions(node.path) == set()


def test_the_recorded_mount_options_are_read(node):
    """An earlier release has added and mounted `other`, and so has recorded no options."""
    key, other = str(node.own).replace("/", ":"), node.own / "other"
    for directory in (node.root / ("paths/%s:app" % key), node.root / ("paths/%s:other" % key), other):
        directory.mkdir(parents=True)
    (node.root / ("paths/options%s:app" % key)).symlink_to("rw,nosuid,noexec")
    run("mount", "--bind", node.root / ("paths/%s:other" % key), other)
    run("mount", "-o", "remount,bind,nodev", node.own)
    node.act("mount", node.path, other)
    assert (list_restrictions(node.path), list_restrictions(other)) == ({"nosuid", "noexec"}, {"nodev"})


@contextlib.contextmanager
def stacked_on(node, device, *uuids):
    """Makes sysfs show device-mapper devices below `device`, because the kernel might lack dm-crypt."""
    fake = node.directory / ("sysfs-" + os.path.basename(device))
    for i, uuid in enumerate(uuids):
        (fake / ("slaves/dm-%d/dm" % i)).mkdir(parents=True, exist_ok=True)
        (fake / ("slaves/dm-%d/dm/uuid" % i)).write_text(uuid + "\n")
    point = "/sys/block/" + os.path.basename(device)
    run("mount", "--bind", fake, point)
    try:
        yield
    finally:
        run("umount", point)
        shutil.rmtree(fake)


def assert_refused(node, reason, **settings):
    node.act("mount", node.path)
    assert reason in node.act("copy", node.path, status=1, **settings)
    assert not [path for path in node.root.rglob("*") if path.is_file()]


def test_encrypted_data_moves_to_a_plain_disk_only_if_that_is_accepted(node):
    (node.path / "file").write_text("data")
    (node.root.parent / "disk").symlink_to(node.devices[1])
    with stacked_on(node, node.devices[0], LUKS, "LVM-plain"):
        assert_refused(node, "the backing store on alpha is not", peer_encryption=ENCRYPTED)
        for uuids in (["CRYPT-INTEGRITY-1"], [LUKS, "LVM-plain"]):
            with stacked_on(node, node.devices[1], *uuids):
                assert_refused(node, "the backing store on alpha is not", peer_encryption=ENCRYPTED)
        with stacked_on(node, node.devices[1], LUKS):
            assert_refused(node, "the backing store on the other node is not", peer_encryption=PLAIN)
            assert_refused(node, "waits until the other node reports")
            node.act("copy", node.path, peer_encryption=ENCRYPTED)
        node.act("copy", node.path, accepts_unencrypted=1)
    node.finish(node.path)
    with stacked_on(node, node.devices[1], LUKS):
        assert "the own disk of %s on alpha is not" % node.path in node.act("copy", status=1)
        assert not list(node.own.rglob("returning"))
        node.act("copy", accepts_unencrypted=1)


def test_a_replica_of_encrypted_data_is_not_created_on_a_plain_disk(node):
    settings = {"size": 32 * MIB, "peer_encryption": ENCRYPTED, "peer_has_data": 1}
    assert "accept-unencrypted" in node.act("create", status=1, **settings) and os.listdir(node.state) == []
    with stacked_on(node, node.devices[0], LUKS):
        node.act("create", **settings)
        assert "haven-encryption:%d\n" % ENCRYPTED in node.act("attach")


def test_a_directory_with_fscrypt_below_the_path_is_found(node):
    node.unmount()
    run("tune2fs", "-O", "encrypt", node.devices[0])
    node.boot()
    (node.path / "private").mkdir()
    fd = os.open(node.path / "private", os.O_RDONLY)
    try:
        key = bytearray(struct.pack("<I36xI36x", 2, 64) + os.urandom(64))
        fcntl.ioctl(fd, FS_IOC_ADD_ENCRYPTION_KEY, key)
        fcntl.ioctl(fd, FS_IOC_SET_ENCRYPTION_POLICY, struct.pack("<4B4x", 2, 1, 4, 0) + key[8:24])
    except OSError as error:
        pytest.skip("the kernel lacks fscrypt: %s" % error)
    finally:
        os.close(fd)
    (node.path / "private/file").write_text("data")
    assert_refused(node, "is encrypted, but", peer_encryption=PLAIN)


def test_quotas_are_lost_only_if_that_is_accepted(node):
    """strace reports enforced quotas of users, because the kernel might lack the format of their files."""
    (node.path / "file").write_text("data")
    enforcing = traced("quotactl_fd", "-e", "inject=quotactl_fd:retval=0:poke_exit=@arg4=01000300")
    assert_refused(node, "enforces quotas", prefix=enforcing)
    node.act("copy", node.path, prefix=enforcing, accepts_no_quotas=1)


def test_the_recorded_layout_is_read(node):
    """The volume holds one path, and the switch of another was interrupted."""
    key, other = str(node.own).replace("/", ":"), node.own / "other"
    for directory in (node.root / ("paths/%s:app/held" % key), node.root / ("incoming/%s:other/alpha/partial" % key), other,
                      node.own / ".other.haven/switching/whole", node.state.parent / ".drbd-minors"):
        directory.mkdir(parents=True)
    (node.own / ".other.haven").chmod(0o700)
    os.setxattr(other, "trusted.haven.placeholder", b"1")
    (node.state.parent / ".drbd-minors/507").symlink_to("v")
    run("truncate", "-s", "2M", node.state / "volume.img", node.state / "volume.meta")
    assert node.act("attach") == "haven-device:/dev/drbd507\nhaven-size:2097152\nhaven-encryption:1\n"
    assert re.fullmatch("haven-incoming:1\nhaven-outgoing:0\nhaven-paths:[0-9a-f]{8} \n", node.act("mount", node.path, other))
    assert os.listdir(node.path) == ["held"] and os.listdir(other) == ["whole"]


if __name__ == "__main__":
    if os.geteuid() != 0 or not os.path.exists("/dev/loop-control") or not shutil.which("strace"):
        print("SKIP: needs root, loop devices and strace")
        sys.exit(77)
    os.execvp("unshare", ["unshare", "--mount", "--pid", "--kill-child", "--mount-proc", sys.executable, "-B", "-m", "pytest", "-q",
                          "-p", "no:cacheprovider", __file__, *sys.argv[1:]])
