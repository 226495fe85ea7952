"""Who held the floating address, and when: from the kernels' own events, whatever daemons and clients say.

A tenure begins when the address comes to an interface of a node and ends when the last interface loses it; a
refresh (the same address again) changes nothing. A node holds an address effectively only while the clients'
network reaches it: a power cut or a pulled cable ends a tenure, for the world, at that instant."""
import collections
import contextlib
import itertools
import subprocess
import threading

from .ask import Asker
from .clock import Popen, now, wait_for
from .tools import tool

# Seconds of an overlap that are nobody's: a computer stands still between two of its processes, too.
BLUR = 0.002
BEFORE = 0.5  # seconds before an overlap in which whoever has the address still should have let go of it
FORGIVEN = 0.5  # seconds of an overlap that a busy computer accounts for at most
LOOPBACK = "1"  # the index of lo
PATIENCE = 60  # seconds for the watcher's answers
ENDED = float("inf")  # whoever waits for an answer goes on

Overlap = collections.namedtuple("Overlap", "start end holders")


class Watcher:
    """Watches all nodes of the lab from now on. One per lab; start it before the daemons."""

    def __init__(self, lab, net="front"):
        self.lab, self.net = lab, net
        self.lock = threading.Condition()
        self.asked, self.answered = 0, -1  # questions whether all is known; -1: it does not run yet
        self.interfaces = {}  # (node, address) -> set of interfaces that have it now
        self.spans = {}  # (node, address) -> [[from, until or None]]
        self.process = Popen(
            [tool("watcher")] + ["%s=%s" % (m.name, m.netns_path) for m in lab.nodes],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.thread = threading.Thread(target=self.read, daemon=True)
        self.thread.start()
        if not self.wait_answered(0) or self.answered == ENDED:
            raise RuntimeError("the address watcher does not start")
        lab.stopping.append(self.stop)
        lab.before_plug.append(self.catch_up)

    def read(self):
        together = []
        for line in self.process.stdout:
            words = line.split()
            if words[0] != "at":
                together.append(words)
                continue
            with self.lock:
                for event in together:
                    self.take(int(words[1]) / 1e6, *event)
                together, self.answered = [], int(words[2])
                self.lock.notify_all()
        with self.lock:
            self.answered = ENDED
            self.lock.notify_all()

    def wait_answered(self, number):
        with self.lock:
            return self.lock.wait_for(lambda: self.answered >= number, PATIENCE)

    def catch_up(self):
        """Returns when all is known that the kernels have done until now."""
        with self.lock:
            if self.answered == ENDED:
                return  # check() says so
            self.asked += 1
            number = self.asked
            with contextlib.suppress(BrokenPipeError):
                self.process.stdin.write("?")
                self.process.stdin.flush()
        self.wait_answered(number)

    def take(self, when, node, what, address, interface):
        if interface == LOOPBACK:
            return  # nobody is told of it there: a real server's
        here = self.interfaces.setdefault((node, address), set())
        spans = self.spans.setdefault((node, address), [])
        if what == "add":
            if not here:
                spans.append([when, None])
            here.add(interface)
        elif interface in here:
            here.remove(interface)
            if not here:
                spans[-1][1] = when

    def stop(self):
        self.process.stdin.close()
        self.process.wait()
        self.thread.join()
        self.process.stdout.close()

    def check(self):
        """Raises if the watcher has lost events or died."""
        if self.process.poll() is not None:
            raise RuntimeError("the address watcher has died")

    # asking

    def tenures(self, node, address):
        """[(from, until)] in which the node had the address; `until` is now for one that lasts."""
        self.catch_up()
        end = now()
        with self.lock:
            return [(a, end if b is None else b) for a, b in self.spans.get((getattr(node, "name", node), address), [])]

    def effective(self, machine, address):
        """The tenures without the spans in which nothing could reach the machine."""
        spans = self.tenures(machine, address)
        for dead_from, dead_until in self.lab.dead_spans(machine, self.net):
            dead_until = now() if dead_until is None else dead_until
            spans = [piece for a, b in spans for piece in ((a, min(b, dead_from)), (max(a, dead_until), b))
                     if piece[0] < piece[1]]
        return spans

    def holders(self, address):
        """Names of the nodes that hold the address now, effectively."""
        self.catch_up()
        with self.lock:
            held = [m for m in self.lab.nodes if self.interfaces.get((m.name, address))]
        return [m.name for m in held if not any(until is None for _, until in self.lab.dead_spans(m, self.net))]

    def wait_holder(self, address, name, timeout=30):
        """Waits until `name` (None: nobody) is the only holder; returns the instant this was seen."""
        want = [] if name is None else [name]
        wait_for(lambda: self.holders(address) == want, timeout,
                 lambda: "%s held by %s; holders now: %s" % (address, name or "nobody", self.holders(address)), 0.005)
        return now()

    def taken(self, address, name, since):
        """Seconds from `since` until the node got it, without what the machines were held up meanwhile. One that is held up again
        may lose it and have it back: that is another matter."""
        at = next(begun for begun, until in self.tenures(name, address) if until > since)
        return at - since - self.lab.late.between(since, at)

    def timeline(self, address, start, end):
        """[(from, until, [holders])], without gaps, over start..end."""
        tenures = {m.name: self.effective(m, address) for m in self.lab.nodes}
        edges = {start, end}
        for spans in tenures.values():
            for a, b in spans:
                edges.update(t for t in (a, b) if start < t < end)
        edges = sorted(edges)
        line = []
        for a, b in zip(edges, edges[1:]):
            holders = [n for n, spans in tenures.items() if any(x <= a and b <= y for x, y in spans)]
            if line and line[-1][2] == holders:
                line[-1] = (line[-1][0], b, holders)
            else:
                line.append((a, b, holders))
        return line

    def none_held(self, address, start, end):
        """Seconds of start..end in which no reachable node had the address."""
        return sum(b - a for a, b, holders in self.timeline(address, start, end) if not holders)

    def both_held(self, address, start, end):
        """Seconds of start..end in which more than one reachable node had it."""
        return sum(b - a for a, b, holders in self.timeline(address, start, end) if len(holders) > 1)

    def overlaps(self, address, start, end):
        return [Overlap(a, b, holders) for a, b, holders in self.timeline(address, start, end) if len(holders) > 1]


class Guard:
    """Fails the test in which an address had two holders, unless the test allowed just that.

    The design admits a second holder in named cases only; a test of such a case says how long, and why:

        guard.allow(0.5, "without an arbiter a split can run both")
    """

    def __init__(self, watcher):
        self.watcher = watcher
        self.addresses = set()
        self.start = now()
        self.allowed, self.why = 0.0, ""
        self.blocked = []
        self.askers = {}  # by address

    def add(self, address):
        self.addresses.add(address)

    def allow(self, seconds, why):
        assert why, "an allowance needs its reason"
        self.allowed, self.why = seconds, why

    def expect_blocked(self, address, node, asker, start, end):
        """A paused node cannot remove its address, so the lease filter must block it. Between `start` and `end`, the node may
        have the address beside one other node, provided that `asker` gets no answer from it."""
        self.blocked.append((address, node, asker, start, end))

    def accept_blocked(self):
        """For tests that pause nodes or kill haven at any time. From now on, every node is asked for the guarded IPv4 addresses. A node may
        keep an address beside its successor, but must not answer once the successor has answered."""
        machine = self.watcher.lab.add_machine("guard", 249, [self.watcher.net])
        self.askers = {address: Asker(machine, address, "2001:db8::1", self.watcher.net, interval=0.05, name="asker-" + address)
                       for address in self.addresses if ":" not in address}

    @staticmethod
    def answered_in_succession(asker, overlap):
        """Only ARP replies count, because a packet that was sent in time can wait in the kernel for seconds."""
        assert asker.process.alive() and asker.claims(), "the guard's asker does not work"
        nodes = [claim.node for claim in asker.claims() if claim.kind == "arp" and overlap.start <= claim.at <= overlap.end]
        return len(list(itertools.groupby(nodes))) == len(set(nodes))

    def is_blocked(self, address, overlap):
        if address in self.askers:
            return self.answered_in_succession(self.askers[address], overlap)
        return len(overlap.holders) == 2 and any(
            blocked == address and node in overlap.holders and start <= overlap.start and overlap.end <= end and
            not any(claim.node == node and overlap.start <= claim.at <= overlap.end for claim in asker.claims())
            for blocked, node, asker, start, end in self.blocked)

    def check(self):
        """Raises AssertionError with the whole story; called at the end of every test, and whenever one likes."""
        self.watcher.check()
        end = now()
        for address in sorted(self.addresses):
            unblocked = [o for o in self.watcher.overlaps(address, self.start, end) if not self.is_blocked(address, o)]
            overlaps = [own for own in map(self.own, unblocked) if own > BLUR]
            total = sum(overlaps)
            assert total <= self.allowed, "%s had two holders for %.1f ms, allowed %.1f ms (%s)\n%s" % (
                address, total * 1e3, self.allowed * 1e3, self.why or "none", self.story(address, end))

    def own(self, overlap):
        """Its length, without what a busy computer held up the machines: a core without a processor lets go late, behind
        its gate, which is shut (test_gate.py)."""
        late = self.watcher.lab.late.between(overlap.start - BEFORE, overlap.end)
        return overlap.end - overlap.start - min(late, FORGIVEN)

    def story(self, address, end):
        return "\n".join("  %9.3f s for %9.1f ms: %s" % (a - self.start, (b - a) * 1e3, ", ".join(h) or "nobody")
                         for a, b, h in self.watcher.timeline(address, self.start, end))
