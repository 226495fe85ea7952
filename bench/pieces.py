"""The way from a death to the first answer, piece by piece: from what the taker's log says, its kernel, the client's
kernel, and the client itself."""
import datetime
import re
import statistics
import time

from lab import now, wait_for

# what the taker's log says at the end of a piece; its stamps count milliseconds
LOG = (("silence", r"node-down alpha: "), ("decision", r"group-moved web: assigned to beta"),
       ("commit", r"group web: \S+( \S+)? -> (starting|looking)"))
PIECES = ("silence", "decision", "commit", "address", "neighbour", "answer")


def wall(boot):
    """The time of day of an instant of the lab's clock."""
    return boot + time.time() - now()


def stamp(line, near):
    """The time of day of a line of the log, which names no day; `near` is one of about then."""
    found = re.match(r"(\d+):(\d+):(\d+)\.(\d+) ", line)
    if not found:
        return None
    hours, minutes, seconds, ms = map(int, found.groups())
    day = datetime.datetime.fromtimestamp(near)
    return day.replace(hour=hours, minute=minutes, second=seconds, microsecond=ms * 1000).timestamp()


class Ways:
    """Of one rig whose subject is haven with its log in full."""

    def __init__(self, rig):
        self.rig = rig
        self.neighbours = rig.client.start("neighbours", "stdbuf", "-oL", "ip", "-ts", "monitor", "neigh")

    def of_log(self, name, pattern, since):
        node = self.rig.subject.cluster["beta"]
        for line in node.daemon.output().splitlines():
            at = stamp(line, since)
            if at is not None and at >= since - 0.001 and re.search(pattern, line):
                return at
        raise RuntimeError("the log of beta has no end of '%s'" % name)

    def of_neighbour(self, since):
        """When the client's kernel had the taker's address for the floating one."""
        mac = self.rig.beta.mac("front").lower()
        for line in self.neighbours.output().splitlines():
            found = re.match(r"\[(\S+)\] (\S+) dev \S+ lladdr (\S+)", line)
            if found and found[2] == self.rig.address and found[3].lower() == mac:
                at = datetime.datetime.fromisoformat(found[1]).timestamp()
                if at >= since:
                    return at
        return None

    def power_cut(self):
        """{piece: seconds} of one power cut; the machine is switched on again."""
        rig = self.rig
        cut = rig.lab.power_cut(rig.alpha)
        since = wall(cut)
        rig.prober.wait_answer("beta", 30)
        wait_for(lambda: rig.prober.quiet_since() > 0.3, 30, "answers without a loss")
        outage = max(rig.prober.during(cut - 0.1, now()), key=lambda o: o.end - o.start)
        ends = [self.of_log(name, pattern, since) for name, pattern in LOG]
        ends.append(wall(next(a for a, _ in rig.watcher.tenures(rig.beta, rig.address) if a >= cut)))
        ends.append(self.of_neighbour(since) or ends[-1])
        ends.append(wall(outage.end))
        rig.lab.power_on(rig.alpha)
        rig.subject.start_node(rig.alpha)
        return {name: b - a for name, a, b in zip(PIECES, [since] + ends, ends)}


def table(found):
    """Medians in ms: of each piece, and of the whole."""
    lines = ["| from a power cut to the first answer, ms | " + " | ".join(PIECES) + " | whole | runs |",
             "|---|" + "---:|" * (len(PIECES) + 2)]
    for title, ways in found:
        medians = ["%.1f" % (statistics.median(w[p] for w in ways) * 1e3) for p in PIECES]
        whole = "%.1f" % (statistics.median(sum(w.values()) for w in ways) * 1e3)
        lines.append("| %s | %s | %s | %d |" % (title, " | ".join(medians), whole, len(ways)))
    return "\n".join(lines)
