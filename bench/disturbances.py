"""The disturbance matrix of bench/failover: what a client loses when a pause or a network fault ends by itself.

A cell is one disturbance of one length. Each product meets each cell in a new lab, so that no product has learned from an earlier cell.
The labs mostly wait, so several run at once, each in a process of its own. The products of a cell start together, and so see the same
load."""
import argparse
import contextlib
import dataclasses
import json
import multiprocessing
import os
import random
import shutil
import statistics
import sys
import time
from pathlib import Path
from typing import Callable, Iterator, Optional

import debian
from disturbance_subjects import ALL, Product
from lab import Lab, Machine, now

LENGTHS = (0.3, 1.2, 5.0, 30.0)
BOUND = 0.5  # seconds by which haven may be worse than the best product
QUIET = 15  # seconds without a loss that end a cell; longer than the slowest product's monitoring interval
SETTLE_TIMEOUT = 120
FAMILIES = {"service": "A service that starts in 5 s", "postgresql": "PostgreSQL"}


def servers(product: Product) -> list[Machine]:
    """Returns all machines but the clients. That includes a witness or etcd."""
    return [machine for machine in product.lab.machines.values() if machine not in product.lab.clients]


def pause(lab: Lab, machines: list[Machine]) -> None:
    """A paused machine's kernel does not respond either, so its packets are dropped too."""
    for machine in machines:
        machine.stand_still()
    drop_packets(lab, machines)


def drop_packets(lab: Lab, machines: list[Machine]) -> None:
    for machine in machines:
        lab.silence(machine)


def drop_carrier(lab: Lab, machines: list[Machine]) -> None:
    for machine in machines:
        lab.cut(machine)


@dataclasses.dataclass(frozen=True)
class Disturbance:
    title: str
    begin: Callable[[Lab, list[Machine]], None]
    machines: Callable[[Product], list[Machine]]


DISTURBANCES = {
    "pause-active": Disturbance("Pause of the active node", pause, lambda product: [product.active]),
    "pause-standby": Disturbance("Pause of the standby", pause, lambda product: [product.standby] if product.standby else []),
    "pause-all": Disturbance("Pause of all nodes", pause, servers),
    "blackout": Disturbance("Packet blackout", drop_packets, servers),
    "carrier": Disturbance("Carrier loss", drop_carrier, lambda product: [product.active]),
}


@dataclasses.dataclass
class Trial:
    """One product in one cell, and the result."""
    product: str
    disturbance: str
    length: float
    run: int
    lasted: float = 0  # how long the disturbance really lasted
    lost: float = 0
    restarts: int = 0
    settled: bool = False
    load: float = 0  # the machine's load average at the end
    error: str = ""
    data_loss: str = ""  # of another product; for haven, that is an error

    def __str__(self) -> str:
        result = "FAILED: " + self.error if self.error else "lost %.2f s, %d restarts, lasted %.2f s%s" % (
            self.lost, self.restarts, self.lasted, "" if self.settled else ", NOT SETTLED")
        return "%-16s %-13s %4g s: %s" % (self.product, self.disturbance, self.length, result) + (self.data_loss and ", " + self.data_loss)


@contextlib.contextmanager
def high_priority() -> Iterator[None]:
    """Keeps the other labs from prolonging a disturbance. Daemons that are already running do not inherit the priority."""
    before = os.getpriority(os.PRIO_PROCESS, 0)
    os.setpriority(os.PRIO_PROCESS, 0, -20)
    try:
        yield
    finally:
        os.setpriority(os.PRIO_PROCESS, 0, before)


def disturb(product: Product, trial: Trial) -> float:
    """Applies the disturbance, ends it, and returns when it began."""
    lab, disturbance = product.lab, DISTURBANCES[trial.disturbance]
    machines = disturbance.machines(product)
    lab.heal()  # The first call looks up the switch ports, which takes time.
    time.sleep(random.SystemRandom().random())  # Do not always hit the same phase of a product's heartbeat.
    with high_priority():
        start = now()
        disturbance.begin(lab, machines)
        time.sleep(max(0, start + trial.length - now()))
        lab.heal()
        for machine in machines:
            machine.stand_still(False)
        trial.lasted = now() - start
    return start


def observe(product: Product, trial: Trial) -> None:
    product.start()
    start = disturb(product, trial)
    deadline = now() + SETTLE_TIMEOUT
    time.sleep(QUIET)
    while not product.is_settled(QUIET) and now() < deadline:
        time.sleep(0.5)
    trial.settled = product.is_settled(QUIET - 1)
    trial.load = os.getloadavg()[0]
    trial.lost, trial.restarts = product.measure(start, now() - 0.3)  # The outcome of later requests is still open.
    try:
        product.check_data()
    except AssertionError as error:
        if product.is_haven or "rows are missing" not in str(error):
            raise
        trial.data_loss = str(error).partition(":")[0]


def run_trial(job: tuple[Trial, Optional[str]]) -> Trial:
    trial, logs = job
    with Lab(memory=True) as lab:
        product = ALL[trial.product](lab)
        try:
            observe(product, trial)
        except (RuntimeError, TimeoutError, AssertionError) as error:
            trial.error = (str(error) or type(error).__name__).splitlines()[0]
        if logs:
            Path(logs, "%s.%s.%g.%d.log" % (trial.product, trial.disturbance, trial.length, trial.run)).write_text(product.log())
    return trial


def median_lost(trials: list[Trial]) -> Optional[float]:
    """Returns None if any run has failed, so that a failure is never hidden by the other runs."""
    return None if not trials or any(trial.error for trial in trials) else statistics.median(trial.lost for trial in trials)


def result_text(trials: list[Trial]) -> str:
    lost = median_lost(trials)
    if lost is None:
        return "failed"
    restarts = statistics.median_high(trial.restarts for trial in trials)
    return "%.1f%s%s%s" % (lost, " (%d)" % restarts if restarts else "", "" if all(trial.settled for trial in trials) else ", not settled",
                           ", lost rows" if any(trial.data_loss for trial in trials) else "")


def verdict(cell: dict[type[Product], list[Trial]], haven: type[Product]) -> str:
    """Compares one configuration of haven with the best of the other products."""
    own = median_lost(cell[haven])
    others = [median_lost(trials) for kind, trials in cell.items() if not kind.is_haven]
    known = [lost for lost in others if lost is not None]
    if own is None or not known:
        return "unknown"
    excess = own - min(known)
    if excess > BOUND:
        return "**no**, +%.2f s" % excess
    return "yes" if len(known) == len(others) else "unknown"


def table(family: str, kinds: list[type[Product]], trials: list[Trial], a: argparse.Namespace) -> str:
    lines = ["| %s: lost time, s (restarts) | %s | haven within %g s of the best |" % (
        FAMILIES[family], " | ".join(kind.title for kind in kinds), BOUND), "|---|%s---|" % ("---:|" * len(kinds))]
    for name in a.disturbances:
        for length in a.lengths:
            cell = {kind: [t for t in trials if (t.product, t.disturbance, t.length) == (kind.name, name, length)] for kind in kinds}
            results = " | ".join(map(result_text, cell.values()))
            verdicts = " / ".join(verdict(cell, kind) for kind in kinds if kind.is_haven) or "unknown"
            lines.append("| %s, %g s | %s | %s |" % (DISTURBANCES[name].title, length, results, verdicts))
    return "\n".join(lines)


def available(wanted: list) -> list:
    """Returns the kinds of products that can run on this machine, after installing their packages."""
    kinds = []
    for kind in wanted:
        is_installed = kind.programs and all(map(shutil.which, kind.programs))
        why = (None if is_installed else debian.ensure(kind.packages)) or kind.missing()
        if why:
            print("%s is left out: %s" % (kind.name, why), file=sys.stderr)
        else:
            kinds.append(kind)
    return kinds


def run_in_parallel(run: Callable, planned: list, kinds: list, a: argparse.Namespace) -> list:
    """Calls run((trial, log directory)) for each planned trial in a process of its own, and returns the finished trials."""
    if a.logs:
        os.makedirs(a.logs, exist_ok=True)
    jobs = [(trial, a.logs) for trial in planned]
    versions = {package: debian.version(package) for kind in kinds for package in kind.packages}
    trials = []
    with multiprocessing.get_context("fork").Pool(a.jobs, maxtasksperchild=1) as pool:
        for trial in pool.imap_unordered(run, jobs):
            trials.append(trial)
            print("%3d/%d %s" % (len(trials), len(jobs), trial), file=sys.stderr, flush=True)
            if a.json:
                Path(a.json).write_text(json.dumps({"results": list(map(dataclasses.asdict, trials)), "versions": versions}, indent=1))
        pool.close()
        pool.join()
    return trials


def main(a: argparse.Namespace) -> int:
    """Runs the matrix and prints its tables. Returns 1 if a product was left out or a trial has failed."""
    begin, kinds = time.monotonic(), available([ALL[name] for name in a.subjects])
    trials = run_in_parallel(run_trial, [
        Trial(kind.name, name, length, run + 1) for run in range(a.runs) for length in sorted(a.lengths, reverse=True)
        for name in a.disturbances for kind in kinds], kinds, a)
    for family in dict.fromkeys(kind.family for kind in kinds):
        print(table(family, [kind for kind in kinds if kind.family == family], trials, a), end="\n\n")
    done = [trial for trial in trials if not trial.error]
    for trial in trials:
        if trial.error or trial.data_loss:
            print(trial)
    if done:
        loads = [trial.load for trial in done]
        print("%d s, %d labs at once; load average on %d CPUs: median %.1f, maximum %.1f; a disturbance lasted at most %.2f s too long" % (
            time.monotonic() - begin, a.jobs, os.cpu_count() or 0, statistics.median(loads), max(loads),
            max(trial.lasted - trial.length for trial in done)))
    return 0 if len(done) == len(trials) and len(kinds) == len(a.subjects) else 1
