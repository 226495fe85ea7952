"""File systems of lab machines that lose unsynced data in a power cut.

When a lab machine's processes are killed, its mounts disappear and the kernel writes their dirty pages to the image, as in an
orderly shutdown. A real power failure discards those pages. The shutdown ioctl of ext4 and XFS has the same effect. btrfs has that
ioctl only in recent kernels; without it, a power cut loses nothing on btrfs."""
import errno
import fcntl
import os
import struct

from .clock import wait_for
from .tools import run

FS_IOC_SHUTDOWN = 0x8004587D  # _IOR('X', 125, __u32)
NO_LOG_FLUSH = 2  # write neither data nor the journal
TYPES = ("ext4", "xfs", "btrfs")


class Disk:
    """Made by Machine.add_disk()."""

    def __init__(self, image, path, fs, mib):
        assert fs in TYPES, "a power cut can be simulated on %s only" % ", ".join(TYPES)
        self.image, self.path, self.fs = image, path, fs
        self.root = None  # an open descriptor while the file system is mounted; other mounts may cover its path
        with open(image, "xb") as f:
            f.truncate(mib << 20)
        run("mkfs." + fs, "-q", image)

    def mount(self, machine):
        # mount(8) would reuse a loop device of the previous boot, and with it the file system that was shut down
        wait_for(lambda: not run("losetup", "-j", self.image), 30, "the loop device of %s is released" % self.image, 0.01)
        machine.run("mount", "-o", "loop,X-mount.mkdir", self.image, self.path)
        self.root = os.open(machine.path(self.path), os.O_RDONLY | os.O_DIRECTORY)

    def lose_unsynced(self):
        try:
            if self.root is not None:
                fcntl.ioctl(self.root, FS_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        except OSError as error:
            if self.fs != "btrfs" or error.errno != errno.ENOTTY:
                raise

    def close(self):
        if self.root is not None:
            os.close(self.root)
            self.root = None
