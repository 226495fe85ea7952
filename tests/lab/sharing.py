"""Shares the computer between labs, test runs and benchmarks, also those of other source trees.

There are a few places, each a lock file. A lab or a run of tests/all takes one, and a benchmark all of them. A process needs no place
if it or one of its ancestors has one. The kernel releases the places of a process that dies."""
import atexit
import contextlib
import fcntl
import os
import re
import sys
import time

DIRECTORY = "/run/lock/haven-tests"
PLACES = 3 * os.cpu_count()
POLL_SECONDS = 0.1
QUEUE = "queue"  # Only the holder of this lock takes places, so labs cannot keep overtaking a benchmark.


class Lock:
    """The file names the holder."""

    def __init__(self, name):
        os.makedirs(DIRECTORY, exist_ok=True)
        self.fd = os.open(os.path.join(DIRECTORY, str(name)), os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)

    def try_to_take(self, text):
        try:
            fcntl.flock(self.fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
        os.ftruncate(self.fd, 0)
        os.pwrite(self.fd, text.encode(), 0)
        return True

    def holder(self):
        """The PID and the description of the holder, or None."""
        try:
            fcntl.flock(self.fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            found = re.match(r"(\d+) (.*)", os.pread(self.fd, 4096, 0).decode(errors="replace"))
            return found and (int(found[1]), found[2])
        fcntl.flock(self.fd, fcntl.LOCK_UN)
        return None

    def close(self):
        """A forked child has the same open file, so closing alone would not release the lock."""
        fcntl.flock(self.fd, fcntl.LOCK_UN)
        os.close(self.fd)


def lineage():
    """The PIDs of this process and its ancestors."""
    pids = [os.getpid()]
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        while pids[-1] > 1:
            with open("/proc/%d/stat" % pids[-1], "rb") as f:
                pids.append(int(f.read().rpartition(b")")[2].split()[1]))
    return pids


def holders(names):
    found = set()
    for name in names:
        with contextlib.closing(Lock(name)) as lock:
            found.add(lock.holder())
    return sorted(found - {None})


def announce(text):
    """pytest captures the standard error of a test, but the user has to see why nothing happens."""
    with contextlib.suppress(OSError), open("/dev/tty", "w", encoding="utf-8") as terminal:
        if not os.isatty(2):
            print(text, file=terminal)
    print(text, file=sys.stderr, flush=True)


class Turn:
    """Waits until `places` are free, and keeps them until close(). Only root runs labs, so other users take none."""

    def __init__(self, purpose, places=1):
        self.taken, self.announced = [], None
        self.label = "%d %s in %s" % (os.getpid(), purpose, os.getcwd())
        if os.geteuid() != 0 or set(lineage()) & {pid for pid, _ in holders(range(PLACES))}:
            return
        try:
            with contextlib.closing(Lock(QUEUE)) as queue:
                while not queue.try_to_take(self.label):
                    self.wait()
                while not self.take_places(places):
                    self.wait()
        except BaseException:
            self.close()
            raise

    def take_places(self, count):
        for number in range(PLACES):
            if len(self.taken) < count:
                lock = Lock(number)
                if lock.try_to_take(self.label):
                    self.taken.append(lock)
                else:
                    lock.close()
        return len(self.taken) == count

    def wait(self):
        others = [holder for holder in holders([QUEUE, *range(PLACES)]) if holder[0] != os.getpid()]
        if others and others != self.announced:
            announce("waiting for " + "; ".join("%s (pid %d)" % (text, pid) for pid, text in others))
            self.announced = others
        time.sleep(POLL_SECONDS)

    def close(self):
        while self.taken:
            self.taken.pop().close()


class Pressure:
    """Measures for which share of the time a process had to wait for a processor."""

    def __init__(self):
        self.began, self.waited = time.monotonic(), self.read()

    @staticmethod
    def read():
        try:
            with open("/proc/pressure/cpu", encoding="ascii") as f:
                return int(re.search(r"some .* total=(\d+)", f.read())[1]) / 1e6
        except OSError:
            return None

    def percent(self):
        """Since the object was made. None if the kernel does not measure it."""
        waited = self.read()
        return None if waited is None else min(100, round(100 * (waited - self.waited) / (time.monotonic() - self.began)))


def describe_pressure(percent):
    return "processor pressure " + ("unknown" if percent is None else "%d%%" % percent)


def begin_benchmark():
    """Waits until this process has the computer to itself, and prints the processor pressure when it exits."""
    Turn("the benchmark " + os.path.basename(sys.argv[0]), PLACES)
    pressure, pid = Pressure(), os.getpid()
    atexit.register(lambda: os.getpid() == pid and print(describe_pressure(pressure.percent()), file=sys.stderr))
