"""Delays the recovery of a database server, and checks that the server is not killed meanwhile."""
from lab import now, wait_for

HOLD = "/var/lib/postgresql/hold"  # PostgreSQL's recovery waits while this file exists.
SLOW_RECOVERY = {"restore_command": "while [ -e %s ]; do echo >%s.seen; sleep 0.5; done; exit 1" % (HOLD, HOLD)}


def assert_survives(machine, pid, seconds):
    end = now() + seconds
    wait_for(lambda: pid not in machine.processes() or now() > end, seconds + 5, "the timeouts expire", 0.5)
    assert pid in machine.processes(), "the server was killed"
