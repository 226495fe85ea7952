"""How long a busy computer held up the lab's machines: what it adds to whatever is measured on them."""
import bisect
import os
import threading

from .clock import COMPUTER, METERS, held_up, now

EACH = 0.05  # seconds between two looks
MOST = 0.8  # of a span: however busy the computer is, five times the time allowed is never in order


class Late:
    """Looks from now on, until stop()."""

    def __init__(self, lab):
        self.lab = lab
        self.last = {}  # cpu.pressure -> seconds, which the kernel counts since the machine's boot
        self.times, self.sums = [now()], [0.0]
        self.ends = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        METERS.append(self)
        lab.stopping.append(self.stop)

    def run(self):
        while not self.ends.wait(EACH):
            self.look()

    def look(self):
        machines = list(self.lab.machines.values())
        more = 0.0
        for path in {os.path.join(m.cgroup, "cpu.pressure") if m.cgroup else COMPUTER for m in machines}:
            waited = held_up(path)
            before = self.last.get(path, waited)
            more += waited - before if waited >= before else waited
            self.last[path] = waited
        at = now()
        self.sums.append(self.sums[-1] + min(more, at - self.times[-1]))  # several may have waited at once
        self.times.append(at)

    def stop(self):
        METERS.remove(self)
        self.ends.set()
        self.thread.join()

    def disable(self):
        """On the simulated clock, a busy computer delays nothing."""
        self.ends.set()
        self.thread.join()

    def measured(self, start, end):
        """Seconds of start..end in which something on one of the machines wanted a CPU and had none."""
        first = max(0, bisect.bisect_right(self.times, start) - 1)
        last = min(len(self.sums), len(self.times)) - 1
        last = min(last, bisect.bisect_left(self.times, end))
        return self.sums[last] - self.sums[first]

    def between(self, start, end):
        """The part of that delay which may be subtracted from an outage."""
        return min(self.measured(start, end), MOST * max(0.0, end - start))
