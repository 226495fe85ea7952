"""The lab's clock: CLOCK_BOOTTIME in seconds, the same for every program and every machine of the lab."""
import os
import sys
import time

from . import daemons

COMPUTER = "/proc/pressure/cpu"  # the whole of it; a cgroup has its own cpu.pressure
PAUSE = 0.02
RESTS = 4  # times as long as a look took: most looks start programs, and who waits leaves the processor to others
REST_MOST = 0.5
LEAST = 60  # seconds that everybody waits who does not say `exactly`: patience costs nothing where all is well
OVERDUE = []  # (seconds, CPU delay in them, limit, where) of the waits that lasted beyond their limit; fixtures.py judges them
METERS = []  # the Late of each lab that exists


def now():
    return time.clock_gettime(time.CLOCK_BOOTTIME)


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


def wait_for(condition, timeout, what, pause=PAUSE, exactly=False):
    """Waits until condition() is true and returns its value; TimeoutError names `what` (text, or a function). `timeout` is
    the limit, which does not count the time that the test and its machines waited for a CPU. A wait that exceeds the limit continues,
    and the test fails at its end. The wait gives up after LEAST, or with `exactly` after `timeout`; on a busy computer after up to three
    times as long. Between two looks lies `pause`, and more after a look that took long; a shorter pause than usual is kept as
    it is. If a daemon of the test has failed (daemons.py), the wait ends at once with its output."""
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
