"""The daemons that a test depends on. When one of them fails, waiting for it is pointless: wait_for() raises at once."""
import signal

CRASHES = {128 + number for number in (signal.SIGABRT, signal.SIGSEGV, signal.SIGBUS, signal.SIGILL, signal.SIGFPE)}
RUNNING = {}  # (machine, name) -> (exit_status, output); a restart replaces the entry


class DaemonFailed(AssertionError):
    pass


def add(machine, name, exit_status, output):
    """exit_status() is None while the daemon runs; output() is its log."""
    RUNNING[machine, name] = exit_status, output


def forget(machine, name=None):
    """The test ends this daemon, or all daemons of the machine, on purpose."""
    for key in list(RUNNING):
        if key[0] is machine and name in (None, key[1]):
            RUNNING.pop(key, None)


def failure():
    """The error to raise for the first daemon that has exited with an error or crashed, or None. Any other signal is a
    fault that the test has injected."""
    for (machine, name), (exit_status, output) in list(RUNNING.items()):
        status = exit_status()
        if status is not None and (0 < status < 128 or status in CRASHES):
            return DaemonFailed("%s on %s exited with status %d:\n%s" % (name, machine.name, status, output()[-2000:]))
    return None
