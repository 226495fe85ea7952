"""Runs single health checks against the servers of an isolated machine."""
import json
import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from lab import wait_for
from lab.haven import haven_program


@pytest.fixture
def machine(lab):
    made = lab.add_client("server")
    os.chmod(lab.directory, 0o755)
    os.chmod(made.directory, 0o755)
    # Alone in the world: a server that looks up its client's name is told at once that it cannot.
    for link in made.run("ip", "-o", "link").stdout.splitlines():
        name = link.split()[1].split("@")[0].rstrip(":")
        if name != "lo":
            made.run("ip", "link", "set", name, "down")
    return made


def look(machine, kind, words, timeout="10s"):
    """What one look says."""
    timed = "" if "timeout" in words else "timeout = " + timeout
    text = "%s { interval = 60s  %s\n%s }" % (kind, timed, words)
    done = machine.run(haven_program(), "checks", "--json", "--try", text, check=False, timeout=60)
    assert done.stdout, done.stderr
    return json.loads(done.stdout)


def look_at_all(machine, rows):
    """Runs all checks in parallel. A row is (kind, words, reason[, seconds]): the check must give that reason, or one of "this or that",
    and take at least that long."""
    with ThreadPoolExecutor(8) as pool:
        seen = list(pool.map(lambda row: look(machine, row[0], row[1], timeout="30s"), rows))
    wrong = [(row, one) for row, one in zip(rows, seen)
             if one["reason"] not in row[2].split(" or ") or one["took_us"] < (row[3:] or (0,))[0] * 1000000]
    assert not wrong, "\n".join(map(str, wrong))


def look_until(machine, kind, words, reason, what):
    last = {}

    def seen():
        last.update(look(machine, kind, words))
        return last["reason"] == reason
    wait_for(seen, 60, lambda: "%s: %s" % (what, last))


def family(pid):
    """The process and all below it, as the host numbers them."""
    found = [pid]
    for parent in found:
        try:
            for thread in os.listdir("/proc/%d/task" % parent):
                with open("/proc/%d/task/%s/children" % (parent, thread), encoding="ascii") as f:
                    found += [int(child) for child in f.read().split()]
        except (FileNotFoundError, ProcessLookupError):
            pass  # it has just ended
    return found


def signal_all(pids, number):
    """To those that are still there: a server's children come and go."""
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            pass
