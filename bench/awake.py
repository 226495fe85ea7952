"""Keeps the processors from sleeping, as idle=poll does. A virtual one that sleeps is given to other guests of its host, and
comes back milliseconds late."""
import contextlib
import os
import subprocess

MOST = 4 * 3600  # seconds, should nobody end them


@contextlib.contextmanager
def processors():
    """Loops in the scheduler's idle class, one for each processor: whatever else wants it, has it."""
    loops = [subprocess.Popen(["timeout", str(MOST), "chrt", "--idle", "0", "taskset", "--cpu-list", str(cpu),
                               "sh", "-c", "while :; do :; done"]) for cpu in os.sched_getaffinity(0)]
    try:
        yield
    finally:
        for loop in loops:
            loop.terminate()
            loop.wait()
