"""Runs jobs in their given order, as many at once as the machine bears."""
import collections
import os
import pathlib
import re
import time

import sharing

from .jobs import COMPUTING, TIMING, WAITING
from .results import append

CORES = int(os.environ.get("JOBS") or len(os.sched_getaffinity(0)))
LOAD = float(os.environ.get("LOAD") or 70) / 100
# No job of a kind starts above this share of the processors, or above this sum of the weights.
LIMITS = {WAITING: (LOAD, 12 * CORES), TIMING: (LOAD * 0.6, 4 * CORES)}
HEAVY_WEIGHT_PER_CORE = 4
SETTLE_SECONDS = 3 / CORES  # until the load of a new job shows
FREE_KIB = 2 << 20
PRESSURE_PERCENT = 55


def read_number(path, pattern):
    try:
        return float(re.search(pattern, pathlib.Path(path).read_text(encoding="ascii"))[1])
    except OSError:
        return 0


class Load:
    def __init__(self):
        self.samples = collections.deque(maxlen=300)

    def sample(self):
        with open("/proc/stat", encoding="ascii") as f:
            user, nice, system, idle, iowait, *others = map(int, f.readline().split()[1:9])
        self.samples.append((time.monotonic(), user + system + sum(others), nice + idle + iowait))

    def share(self, seconds):
        """The recent share of the processors that processes of normal priority used."""
        at, used, spare = self.samples[-1]
        _, used_before, spare_before = next(sample for sample in self.samples if sample[0] >= at - seconds)
        return (used - used_before) / max(1, used - used_before + spare - spare_before)

    def has_room(self, limit, is_computing):
        """The kernel's pressure figure includes processes of idle priority, so it means nothing while those run."""
        return (max(self.share(1.5), self.share(10)) < limit and read_number("/proc/meminfo", r"MemAvailable: +(\d+)") > FREE_KIB
                and all(read_number("/proc/pressure/" + resource, r"some avg10=(\S+)") < PRESSURE_PERCENT
                        for resource in (["io"] if is_computing else ["io", "cpu"])))


class Scheduler:
    def __init__(self, results, logs):
        self.results, self.logs, self.load = results, logs, Load()
        self.queue, self.running = [], []
        self.started = 0
        self.began = self.reported = time.monotonic()

    def run(self, jobs):
        """Takes one of the computer's places for all its jobs, whose number it adapts to the load. A heavy job that measures time
        needs all places: beside another run's virtual machines, its own would stall, and haven would rightly fail over."""
        turn = sharing.Turn("tests/all", sharing.PLACES if any(job.is_heavy and job.kind == TIMING for job in jobs) else 1)
        self.queue = list(jobs)
        try:
            while self.queue or self.running:
                self.load.sample()
                self.reap()
                self.admit()
                self.print_progress()
                time.sleep(0.1)
        finally:
            while running := [job for job in self.running if job.process.poll() is None]:
                for job in running:
                    job.stop()
                time.sleep(0.1)
            self.read_results()
            turn.close()

    def print(self, text):
        print("%3d:%02d %s" % (*divmod(time.monotonic() - self.began, 60), text), flush=True)

    def open_cases(self, job):
        return [case for case in job.cases if case not in self.results.latest]

    def print_progress(self):
        if time.monotonic() > self.reported + 60:
            self.reported = time.monotonic()
            left = sum(len(self.open_cases(job)) for job in self.queue + self.running)
            self.print("%s; %d cases left, %d jobs running, load %.0f%%" % (
                self.results.totals(self.results.latest), left, len(self.running), 100 * self.load.share(30)))

    def read_results(self):
        for result in self.results.read_new():
            if result["failed"]:
                self.print("FAILED %s, %s\n           %s\n           %s" % (
                    result["name"], sharing.describe_pressure(result.get("pressure")), result["reason"], result["log"]))
            elif "/" not in result["name"]:
                self.print("%-16s %s %4d s, processor %4d s" % (
                    result["name"], "skipped" if result["skips"] else "ok     ", result["seconds"], result["cpu"]))

    def reap(self):
        for job in list(self.running):
            cpu = job.poll()
            if cpu is not None:
                self.running.remove(job)
                self.read_results()
                job.record(self.results.path, self.open_cases(job), cpu)
        self.read_results()

    def has_room(self, kind):
        peers = [job for job in self.running if job.kind == kind]
        if kind == TIMING and any(job.kind != TIMING for job in self.running + self.queue):
            return False
        weight = sum(job.weight for job in peers)
        if weight < CORES:  # whatever else the machine does, the run proceeds
            return True
        if kind == COMPUTING:
            return False
        share, most = LIMITS[kind]
        return (weight < most and time.monotonic() > peers[-1].began + SETTLE_SECONDS * peers[-1].weight
                and self.load.has_room(share, len(peers) < len(self.running)))

    def fits_beside_heavy_jobs(self, job):
        weight = sum(other.weight for other in self.running if other.is_heavy)
        return not job.is_heavy or weight == 0 or weight + job.weight <= HEAVY_WEIGHT_PER_CORE * CORES

    def admit(self):
        for kind in filter(self.has_room, (WAITING, COMPUTING, TIMING)):
            for job in self.queue:
                if job.kind == kind and self.results.latest.keys() >= set(job.needs) and self.fits_beside_heavy_jobs(job):
                    self.start(job)
                    break
        for job in self.running:
            job.set_idle(job.kind == COMPUTING and any(other.kind == WAITING for other in self.running))

    def start(self, job):
        self.queue.remove(job)
        for need in map(self.results.latest.get, job.needs):
            if not need["passed"]:
                result = {"failed": 1, "reason": "not run, because %(name)s failed" % need} if need["failed"] else {"skips": need["skips"]}
                for name in job.cases:
                    append(self.results.path, name, log=need["log"], seconds=0, cpu=0, **result)
                return
        self.started += 1
        job.start(self.results.path, "%s%04d-" % (self.logs, self.started))
        self.running.append(job)
