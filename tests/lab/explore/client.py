"""The client of one group, which records every acknowledged write."""
import concurrent.futures
import itertools
import os
import threading

from lab import Asker, now
from lab.clock import Event, await_readable
from lab.rtnl import enter_namespace

from .waiter import Waiter

INTERVAL = 0.2
ASK_INTERVAL = 0.05
VISITOR_TIMEOUT = 30
CALL_TIMEOUT = 600
UNUSED = {4: "0.0.0.0", 6: "::"}


class Client:
    """`acks` has (time, number) of each acknowledged write, and `failures` (begin, end, text) of each failed request.
    `error` is the last text. `closed_at` has the times at which a visitor got a maintenance page, or the serving program was killed.
    On the simulated clock, a program can restart between two requests."""

    def __init__(self, machine, workload, family):
        self.machine, self.workload, self.kind = machine, workload, {4: "arp", 6: "nd"}[family]
        self.acks, self.failures, self.closed_at, self.error, self.started = [], [], [], "", now()
        addresses = {**UNUSED, family: workload.address}
        self.asker = Asker(machine, addresses[4], addresses[6], port=0, interval=ASK_INTERVAL, name="asker-" + workload.name)
        self.waiter = Waiter(machine, workload)
        self.interval, self.ends = INTERVAL, Event()
        threading.Thread(target=self.run, daemon=True).start()
        machine.lab.stopping.append(self.ends.set)

    def run(self):
        enter_namespace(self.machine.netns_path)
        for number in itertools.count(1):
            if self.attempt(lambda: self.workload.write(number)):
                self.acks.append((now(), number))
            if self.ends.wait(self.interval):
                return

    def slow_down(self, interval):
        """For a long time without faults. Two owners are not noticed any more."""
        self.interval, self.slowed_at = interval, now()
        self.asker.process.stop()

    def attempt(self, request):
        began = now()
        try:
            request()
            return True
        except OSError as error:
            self.error = str(error)
            self.failures.append((began, now(), self.error))
            return False

    def visit(self):
        """Requests the front page with the patience of a visitor."""
        self.call(lambda: self.attempt(lambda: self.workload.request("GET /", VISITOR_TIMEOUT)))

    def look_for_maintenance_page(self):
        try:
            self.call(lambda: self.workload.request("GET /"))
        except OSError as error:
            self.closed_at += [now()] * (" 503" in str(error))

    def call(self, function):
        """Runs the function on the client's network."""
        with concurrent.futures.ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(self.machine.netns_path,)) as pool:
            result, done = pool.submit(function), os.eventfd(0)
            result.add_done_callback(lambda _: os.eventfd_write(done, 1))
            await_readable(done, CALL_TIMEOUT)
        os.close(done)
        return result.result()

    def last_served(self):
        return self.acks[-1][0] if self.acks else self.started

    def is_served(self, since, seconds=2):
        """Whether the requests of the last seconds have succeeded, and all of them came after `since`."""
        recent = [at for at, _ in self.acks[-100:] if at > max(since, now() - 2 * seconds)] + [now()]
        return recent[-1] - recent[0] >= seconds and all(b - a < 1.5 for a, b in zip(recent, recent[1:]))

    def outages(self):
        """[(from, until)] of a second or more."""
        times = [self.started] + [at for at, _ in self.acks] + [now()]
        return [(a, b) for a, b in zip(times, times[1:]) if b - a >= 1 and (self.interval == INTERVAL or a < self.slowed_at)]

    def claims(self):
        return [claim for claim in self.asker.claims() if claim.kind == self.kind]

    def owner(self):
        """The node that has answered last for the virtual IP."""
        claims = self.claims()
        return claims[-1].node if claims else None

    def find_two_owners(self):
        """Returns the first claim after which two nodes answer in turn, or None. One exchange is a move."""
        changes = [next(same) for _, same in itertools.groupby(self.claims(), lambda claim: claim.node)]
        return next((a for a, d in zip(changes, changes[3:]) if d.at - a.at < 4 * ASK_INTERVAL), None)
