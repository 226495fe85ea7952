"""The lab's clock: CLOCK_BOOTTIME in seconds, the same for every program and every machine of the lab.

In a lab on a simulated clock (simulated.py), time passes only in the functions of this module."""
import errno
import os
import select
import socket
import subprocess
import sys
import tempfile
import threading
import time

from . import daemons

COMPUTER = "/proc/pressure/cpu"  # the whole of it; a cgroup has its own cpu.pressure
PAUSE = 0.02
RESTS = 4  # times as long as a look took: most looks start programs, and who waits leaves the processor to others
REST_MOST = 0.5
LEAST = 60  # seconds that everybody waits who does not say `exactly`: patience costs nothing where all is well
OVERDUE = []  # (seconds, CPU delay in them, limit, where) of the waits that lasted beyond their limit; fixtures.py judges them
METERS = []  # the Late of each lab that exists
SIMULATED = None  # the SimulatedClock of the lab, if it has one
SIMULATED_PAUSE_MOST = 2


def now():
    return SIMULATED.now() if SIMULATED else time.clock_gettime(time.CLOCK_BOOTTIME)


def wall():
    """The time of the machines' wall clock."""
    return now() + SIMULATED.wall_offset if SIMULATED else time.time()


def from_wall(seconds):
    """Converts a time of the machines' wall clock, such as that of an event, to the lab's clock."""
    return round(seconds - (SIMULATED.wall_offset if SIMULATED else time.time() - now()), 6)


def sleep(seconds):
    if not SIMULATED:
        time.sleep(seconds)
        return
    SIMULATED.advance(seconds)
    if failure := daemons.failure():
        raise failure


def settle():
    """On the simulated clock, lets all programs react to what the test has just done. No time passes."""
    if SIMULATED:
        SIMULATED.advance(0)


def await_readable(file, timeout):
    """Call this before a blocking read. On the simulated clock, it waits until the read will not block, or raises TimeoutError."""
    if SIMULATED and not SIMULATED.advance(timeout, file if isinstance(file, int) else file.fileno()):
        raise TimeoutError("nothing to read within %g s" % timeout)


def connect(address, timeout):
    """socket.create_connection() to an IP address, on the lab's clock."""
    if not SIMULATED:
        return socket.create_connection(address, timeout)
    connection = socket.socket(socket.AF_INET6 if ":" in address[0] else socket.AF_INET)
    connection.setblocking(False)
    error = connection.connect_ex(address)
    if error == errno.EINPROGRESS:
        is_done = SIMULATED.advance(timeout, connection.fileno(), select.POLLOUT)
        error = connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) if is_done else errno.ETIMEDOUT
    if error:
        connection.close()
        raise OSError(error, os.strerror(error))
    connection.setblocking(True)
    return connection


class Event(threading.Event):
    """An event whose wait() has a timeout on the lab's clock. It is never cleared."""

    def __init__(self):
        super().__init__()
        self.file = open(os.eventfd(0), "wb", buffering=0)

    def __del__(self):
        self.file.close()

    def set(self):
        super().set()
        os.eventfd_write(self.file.fileno(), 1)

    def wait(self, timeout):
        return SIMULATED.advance(timeout, self.file.fileno()) if SIMULATED else super().wait(timeout)


class Popen(subprocess.Popen):
    """A process on the lab's clock."""

    def __init__(self, command, **named):
        if SIMULATED:
            named["env"] = {**named.get("env", os.environ), "LD_PRELOAD": SIMULATED.library}
        super().__init__(command, **named)

    def wait(self, timeout=None):
        if not SIMULATED or self.poll() is not None:
            return super().wait(timeout)
        limit, fd = 10 * LEAST if timeout is None else timeout, os.pidfd_open(self.pid)
        try:
            await_readable(fd, limit)
        except TimeoutError:
            raise subprocess.TimeoutExpired(self.args, limit) from None
        finally:
            os.close(fd)
        return super().wait()


def run_process(command, timeout, input=None, **named):
    """subprocess.run() on the lab's clock. It captures the output as text, and accepts any exit status."""
    if not SIMULATED:
        return subprocess.run(command, capture_output=True, text=True, timeout=timeout, input=input, check=False, **named)
    with tempfile.TemporaryFile("w+") as given, tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as errors:
        given.write(input or "")
        given.seek(0)
        process = Popen(command, **{**named, "stdin": given, "stdout": out, "stderr": errors})
        try:
            process.wait(timeout)
        finally:
            process.kill()
            subprocess.Popen.wait(process)
        out.seek(0)
        errors.seek(0)
        return subprocess.CompletedProcess(command, process.returncode, out.read(), errors.read())


def held_up(where=COMPUTER):
    """Seconds so far in which somebody there wanted a CPU and had none; 0 where the kernel does not say."""
    try:
        with open(where, encoding="ascii") as f:
            return int(f.readline().rpartition("total=")[2]) / 1e6
    except (OSError, ValueError):
        return 0.0


def own_delay():
    """The seconds for which this thread has waited for a CPU so far, or 0 if the kernel does not count them."""
    try:
        with open("/proc/thread-self/schedstat", encoding="ascii") as f:
            return int(f.read().split()[1]) / 1e9
    except OSError:
        return 0.0


def caller():
    """The line of the test that waits, as FILE:LINE."""
    frame = sys._getframe(2)
    while os.path.dirname(frame.f_code.co_filename) == os.path.dirname(__file__) and frame.f_back:
        frame = frame.f_back
    return "%s:%d" % (os.path.basename(frame.f_code.co_filename), frame.f_lineno)


def wait_simulated(condition, timeout, what, pause):
    """The limit is exact. The pause grows to a tenth of the time waited, because each probe costs processor time."""
    start = now()
    settle()
    while True:
        failure = daemons.failure()
        value = condition()
        if value:
            return value
        if failure:
            raise failure
        waited = now() - start
        if timeout - waited < 1e-6:
            raise TimeoutError("not within %g s of simulated time: %s" % (timeout, what() if callable(what) else what))
        SIMULATED.advance(min(timeout - waited, max(pause, min(round(waited / 10, 2), SIMULATED_PAUSE_MOST))))


def wait_for(condition, timeout, what, pause=PAUSE, exactly=False):
    """Waits until condition() is true and returns its value; TimeoutError names `what` (text, or a function). `timeout` is
    the limit, which does not count the time that the test and its machines waited for a CPU. A wait that exceeds the limit continues,
    and the test fails at its end. The wait gives up after LEAST, or with `exactly` after `timeout`; on a busy computer after up to three
    times as long. Between two looks lies `pause`, and more after a look that took long; a shorter pause than usual is kept as
    it is. If a daemon of the test has failed (daemons.py), the wait ends at once with its output."""
    if SIMULATED:
        return wait_simulated(condition, timeout, what, pause)
    start, before, own_before = now(), held_up(), own_delay()
    unmet_at = start  # the last time at which the condition is known to have been false
    end = start + (timeout if exactly else max(timeout, LEAST))
    while True:
        began = now()
        failure = daemons.failure()  # before the condition, which may be waiting for that very exit
        value = condition()
        looked = now()
        if value:
            if unmet_at > start + timeout:
                delay = max((late.measured(start, unmet_at) for late in METERS), default=held_up() - before) + own_delay() - own_before
                OVERDUE.append((unmet_at - start, delay, timeout, caller()))
            return value
        unmet_at = began
        if failure:
            raise failure
        if looked > end and looked > end + min(2 * (end - start), (1 if exactly else 2) * (held_up() - before)):
            raise TimeoutError("not within %g s: %s" % (end - start, what() if callable(what) else what))
        time.sleep(pause if pause < PAUSE else max(pause, min(RESTS * (looked - began), REST_MOST)))
