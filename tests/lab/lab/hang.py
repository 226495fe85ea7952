"""A disk that hangs: whoever looks for a file on it waits, until it is let go, and is then told that it is gone."""
import ctypes
import glob
import os
import sys
import time


class Hang:
    """Over `directory` of this machine, from now on until let_go(). It is a file system of FUSE whose server says nothing."""

    def __init__(self, machine, directory):
        from .clock import wait_for  # the program below is no part of a package

        self.machine, self.directory = machine, directory
        self.server = machine.serve("hang", sys.executable, os.path.abspath(__file__), directory)
        wait_for(lambda: "hangs" in self.server.output() or not self.server.alive(), 30, lambda: "it hangs: " + self.server.output())
        assert self.server.alive(), self.server.output()

    @staticmethod
    def waiting(pid):
        """How many threads of a process wait for such a disk."""
        count = 0
        for path in glob.glob("/proc/%d/task/*/wchan" % pid):
            try:
                with open(path, encoding="ascii") as f:
                    count += "fuse" in f.read()
            except OSError:  # it has ended
                pass
        return count

    def let_go(self):
        """Who waits is told that the disk is gone, and so is everybody after him."""
        self.server.kill()

    def mend(self):
        """What was there before is there again."""
        self.let_go()
        self.machine.run("umount", "-l", self.directory)


def serve(directory):
    device = os.open("/dev/fuse", os.O_RDWR)
    libc = ctypes.CDLL(None, use_errno=True)
    options = b"fd=%d,rootmode=40000,user_id=0,group_id=0,allow_other" % device
    if libc.mount(b"hang", directory.encode(), b"fuse", 0, options) != 0:
        sys.exit(os.strerror(ctypes.get_errno()))
    print("hangs", flush=True)
    while True:
        time.sleep(3600)


if __name__ == "__main__":
    serve(sys.argv[1])
