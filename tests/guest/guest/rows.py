"""A client that writes numbered rows into a Redis, each until it is on the disk, and remembers which were acknowledged.

    rows = Rows(lab.add_client(), address)     # from now on
    ...; rows.stop(); rows.check()

The client gives up a connection after a second without an answer, because it must also outlast a power cut of all nodes."""
import collections
import shutil
import socket
import threading

from lab import now, wait_for
from lab.rtnl import socket_in

PORT = 6379
# `length`: of the list, when this row was its last
Ack = collections.namedtuple("Ack", "number sent arrived length")


def database(directory):
    """The server's command: each change is on the disk before its client is told."""
    return "/usr/bin/redis-server --dir %s --port %d --protected-mode no --save '' --appendonly yes --appendfsync always" % (
        directory, PORT)


def why_not():
    """None, or what this machine lacks for it."""
    return None if shutil.which("redis-server") else "redis-server is not installed"


class Rows:
    """Numbers after `first`, with `pause` seconds between an answer and the next one. One that got no answer is not sent again: it
    may be there or not."""

    def __init__(self, machine, address, first=0, pause=0.1):
        self.machine, self.address, self.first, self.pause = machine, address, first, pause
        self.acks, self.ended = [], threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        machine.lab.stopping.append(self.stop)

    def connect(self):
        s = socket_in(self.machine.netns_path, socket.AF_INET, socket.SOCK_STREAM)
        try:
            s.settimeout(1)
            s.connect((self.address, PORT))
        except OSError:
            s.close()
            raise
        return s

    def run(self):
        number = self.first
        while not self.ended.wait(0.05):
            try:
                with self.connect() as s, s.makefile("rb") as answers:
                    while not self.ended.wait(self.pause):
                        number, sent = number + 1, now()
                        s.sendall(b"RPUSH rows %d\r\n" % number)
                        answer = answers.readline()
                        if not answer.startswith(b":"):
                            break  # it is starting, or stopping
                        self.acks.append(Ack(number, sent, now(), int(answer[1:])))
            except OSError:
                pass

    def stop(self):
        self.ended.set()
        self.thread.join()

    def since(self, when):
        return [a for a in self.acks[-1000:] if a.sent > when]

    def wait_more(self, story, count=5, timeout=60):
        """Until so many more are acknowledged; `story` tells what was, if not."""
        least = len(self.acks) + count
        wait_for(lambda: len(self.acks) >= least, timeout, lambda: "more rows are acknowledged\n" + story(), 0.1)

    def longest(self, start, end):
        at = [start] + [a.arrived for a in self.acks[:] if start < a.arrived < end] + [end]
        return max(b - a for a, b in zip(at, at[1:]))

    def answer(self):
        """[all that there are], or None."""
        try:
            with self.connect() as s, s.makefile("rb") as answers:
                s.settimeout(60)
                s.sendall(b"LRANGE rows 0 -1\r\n")
                count = int(answers.readline()[1:])
                return [[int([answers.readline(), answers.readline()][1]) for _ in range(count)]]
        except (OSError, ValueError):
            return None

    def read(self):
        """All that there are, whoever wrote them, in order. Who is starting, or on its way to the other node, is asked again."""
        return wait_for(self.answer, 60, "the rows are read", 0.1)[0]

    def check(self):
        """Every acknowledged row is there, once, and the list has never become shorter. Returns how many there are."""
        acks = self.acks[:]
        rows = collections.Counter(self.read())
        missing = [a for a in acks if rows[a.number] != 1]
        assert not missing, "%d of %d acknowledged rows are not there, or twice: %s" % (len(missing), len(acks), missing[:10])
        shorter = [(a, b) for a, b in zip(acks, acks[1:]) if b.length <= a.length]
        assert not shorter, "rows were acknowledged beside each other: %s" % shorter[:10]
        return len(acks)
