"""A replicated database for the simulated clock: the real haven-data, with the engine and the server in fake_database/.

    db = FakeDatabase(lab, cluster)        # the group "db" on alpha and beta, started and healthy; db.c is its cluster
    writer = db.start_writer()
    db.c.power_cut("alpha")
    writer.wait_commit("beta")
    assert not db.lost(writer)"""
import collections
import contextlib
import os
import socket
import threading

import pytest

from .clock import Event, await_readable, now, sleep, wait_for
from .haven import NAMES, group_text, haven_program, run
from .health import wait_healthy
from .net import HOLD
from .rtnl import socket_in
from .tools import ROOT, build, tool
from .witness import Witness

GROUP, DATA = "db", "/mnt/db"
PROGRAMS = os.path.join(ROOT, "tests/lab/fake_database")
CLIENT_PORT, REPLICATION_PORT = 5432, 5433

Commit = collections.namedtuple("Commit", "at number node")


class Writer:
    """Writes a new number at each interval, without waiting for earlier writes. `commits` has those that were acknowledged."""

    def __init__(self, machine, address, interval):
        self.commits, self.ends = [], Event()
        self.socket = socket_in(machine.netns_path, socket.AF_INET, socket.SOCK_DGRAM)
        self.thread = threading.Thread(target=self.run, args=[address, interval], daemon=True)
        self.thread.start()
        machine.lab.stopping.append(self.stop)

    def run(self, address, interval):
        number = 0
        while not self.ends.is_set():
            number, end = number + 1, now() + interval
            self.socket.sendto(b"%d" % number, (address, CLIENT_PORT))
            with contextlib.suppress(TimeoutError):
                while not self.ends.is_set():
                    await_readable(self.socket, end - now())
                    answer = self.socket.recv(100).decode().split()
                    self.commits += [Commit(now(), int(answer[0]), answer[1])] if answer else []

    def stop(self):
        self.ends.set()
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RD)  # It fails, but wakes the thread.
        self.thread.join()
        self.socket.close()

    def wait_commit(self, node=None, timeout=30):
        """Returns the next commit, on that node if one is given."""
        count = len(self.commits)
        return wait_for(lambda: next((commit for commit in self.commits[count:] if node in (None, commit.node)), None), timeout,
                        "a commit on %s" % (node or "any node"))

    def outage(self, since):
        """The longest time without a commit."""
        times = [since] + [commit.at for commit in self.commits if commit.at > since] + [now()]
        return round(max(b - a for a, b in zip(times, times[1:])), 6)


class FakeDatabase:
    """`cluster` is the fixture, which gets the further arguments. `settings` are those of the resource, and `body` is more text for the
    group. A pair has a witness."""

    def __init__(self, lab, cluster, nodes=2, settings="", body="", **named):
        replaced = os.path.join(build(), "bin", "haven-data-postgresql.so")
        if not os.path.exists(replaced):
            pytest.skip("haven is built without libpq")
        for name in NAMES[:nodes]:
            machine = lab.add_node(name, mounts=["bind:%s:%s" % (tool("fake-engine.so"), replaced)])
            machine.add_disk("/mnt")
            machine.run("sh", "-ec", "install -d -m 700 -o nobody %s; sync -f /mnt" % DATA)
        self.witness = Witness(lab) if nodes % 2 == 0 else None
        resource = "postgresql main { data = %s  programs = %s  user = nobody  port = %d  %s }" % (DATA, PROGRAMS, CLIENT_PORT, settings)
        self.c = c = cluster(nodes=nodes, arbiter=self.witness.arbiter() if self.witness else "none", service=None,
                             groups=[group_text(GROUP, NAMES[:nodes], lab.floating(), body, "manual", resource)], **named)
        c.let_others_in()
        run(haven_program(), "keygen", c.key_path)
        if self.witness:
            self.witness.serve("lab", c.key_path)
            self.witness.start()
        c.start()
        wait_healthy(c)

    def start_writer(self, interval=0.1):
        writer = Writer(self.c.lab.add_client(), self.c.address, interval)
        writer.wait_commit()
        return writer

    def path(self, node, name):
        return self.c.machine(node).path(DATA + "/" + name)

    def set_flag(self, node, name, is_set=True):
        """server.py and engine.c list the flags."""
        os.close(os.open(self.path(node, name), os.O_CREAT)) if is_set else os.unlink(self.path(node, name))

    def pids(self, node):
        return [pid for pid, (_, _, words) in self.c.machine(node).processes().items() if PROGRAMS + "/server.py" in words]

    def numbers(self, node):
        with open(self.path(node, "log"), encoding="ascii") as f:
            return [int(line.partition(":")[2]) for line in f]

    def lost(self, writer):
        """The acknowledged numbers that the present primary lacks."""
        return sorted({commit.number for commit in writer.commits} - set(self.numbers(self.c.owner(GROUP))))

    @contextlib.contextmanager
    def replication_held(self, node):
        """The node receives no changes, from half a second before the body until its end."""
        machine = self.c.machine(node)
        machine.run("nft", "table ip held { chain in { type filter hook input priority 0; udp dport %d drop; }; }" % REPLICATION_PORT)
        sleep(HOLD)
        yield
        machine.run("nft", "delete table ip held")
