"""The recovery benchmark of bench/failover: what a client loses to a fault that no failover can avoid. README.md describes the method."""
import argparse
import dataclasses
import os
import random
import statistics
import sys
import time
from pathlib import Path
from typing import Callable, Optional

import disturbances
import recovery_client
from disturbance_subjects import SETUP_TIMEOUT
from lab import Lab, Machine, now, wait_for
from lab.server import installed
from recovery_subjects import ALL, Haven, SingleServer, Site

LENGTHS = None  # each fault has its own
JOBS = 16
RUNS = 3
REQUEST_INTERVAL = 0.1
CRASH_AFTER = 1  # seconds for which the crashing service runs after each start
QUIET = 15  # seconds without a loss that end a trial; longer than the slowest product's monitoring interval
PHASES = 10  # seconds over which the beginnings of the faults are spread; the slowest product's monitoring interval
RECOVERY_TIMEOUT = 180


class Client:
    def __init__(self, site: Site, seconds: float, fault: "Fault") -> None:
        self.patience = fault.patience
        self.process = site.lab.add_client().start("client", sys.executable, recovery_client.__file__, site.address, REQUEST_INTERVAL,
                                                   int(seconds / REQUEST_INTERVAL), fault.patience, *fault.statuses)

    def requests(self) -> list[tuple[float, bool]]:
        """Returns when each request began and whether it was served, in order, up to the first that may still be open."""
        decided = now() - recovery_client.TIMEOUT - self.patience
        rows = sorted((float(began), served == "1") for began, served in map(str.split, self.process.output().split("\n")[:-1]))
        return [row for row in rows if row[0] < decided]

    def is_served(self, since: float, seconds: float) -> bool:
        """Returns whether the last `seconds` began after `since`, and no request failed in them."""
        rows = self.requests()
        last_loss = max([since] + [began for began, served in rows if not served])
        return bool(rows) and rows[-1][0] >= last_loss + seconds

    def lost(self, since: float) -> float:
        rows = self.requests()
        return sum(following - began for (began, served), (following, _) in zip(rows, rows[1:]) if began >= since and not served)


def sleep_until(instant: float) -> None:
    time.sleep(max(0, instant - now()))


def crash(instances: list[tuple[Machine, int]]) -> None:
    """Kills each nginx with its workers, which form one process group."""
    for machine, pid in instances:
        machine.run("kill", "-KILL", "--", -pid, check=False)


def fail_backend(site: Site, end: float) -> None:
    site.backend.stop()
    sleep_until(end)
    site.start_backend()


def prevent_starts(site: Site, program: str, end: float) -> None:
    site.dependency(program).unlink()
    crash(site.running(program))
    sleep_until(end)
    site.dependency(program).touch()


def crash_repeatedly(site: Site, end: float) -> None:
    crash(site.running("nginx"))
    killed = []
    while now() < end:
        time.sleep(0.05)
        instances = site.running("nginx")
        if instances and instances != killed and now() + CRASH_AFTER < end:
            time.sleep(CRASH_AFTER)
            killed = site.running("nginx")
            crash(killed)


def change_pages(site: Site, mode: str, end: float) -> None:
    site.set_backend_mode(mode)
    sleep_until(end)
    site.set_backend_mode("")


@dataclasses.dataclass(frozen=True)
class Fault:
    title: str
    run: Callable[[Site, float], None]  # lasts until the given instant
    bound: float  # seconds that haven may lose more than the single server
    has_helper: bool = False
    has_standby: bool = True
    lengths: tuple[float, ...] = (5.0, 120.0)
    has_controlled_backend: bool = False
    patience: float = recovery_client.TIMEOUT  # seconds that the client waits for a response
    statuses: tuple[int, ...] = (200,)  # with which the single server answers


def harmless_event(title: str, mode: str, statuses: tuple[int, ...] = (200,)) -> Fault:
    """Returns an event during which a single server answers every request."""
    return Fault(title, lambda site, end: change_pages(site, mode, end), 0, lengths=(60.0,), has_controlled_backend=True, patience=12,
                 statuses=statuses)


FAULTS = {
    "backend": Fault("Back end fails", fail_backend, 2),
    "dependency": Fault("Dependency prevents every start", lambda site, end: prevent_starts(site, "nginx", end), 10),
    "crashes": Fault("Repeated crashes on the last node", crash_repeatedly, 10, has_standby=False),
    "helper": Fault("Helper is broken everywhere", lambda site, end: prevent_starts(site, "helper", end), 2, has_helper=True),
    "slow": harmless_event("Pages take 2 s", "2"),
    "slower": harmless_event("Pages take 8 s", "8"),
    "maintenance": harmless_event("Maintenance page", "maintenance", (200, 503)),
}


@dataclasses.dataclass
class Trial:
    """One product with one fault, and the result."""
    product: str
    fault: str
    length: float
    run: int
    lost: float = 0
    recovered: bool = False
    load: float = 0  # the machine's load average at the end
    error: str = ""

    def __str__(self) -> str:
        result = "FAILED: " + self.error if self.error else "lost %.1f s%s" % (self.lost, "" if self.recovered else ", NOT RECOVERED")
        return "%-10s %-10s %4g s: %s" % (self.product, self.fault, self.length, result)


def observe(site: Site, trial: Trial) -> None:
    fault = FAULTS[trial.fault]

    def works(since: float, seconds: float) -> bool:
        return client.is_served(since, seconds) and (not site.has_helper or bool(site.running("helper")))

    if fault.has_controlled_backend:
        site.use_controlled_backend()
    site.start()
    client, began = Client(site, 2 * SETUP_TIMEOUT + trial.length + 2 * RECOVERY_TIMEOUT, fault), now()
    wait_for(lambda: works(began, 3), SETUP_TIMEOUT, "the client is served", 0.5)
    standbys = [machine for machine in site.lab.nodes if not machine.holds(site.address)]
    if standbys and not fault.has_standby:
        began = site.lab.power_cut(*standbys)
        wait_for(lambda: works(began, QUIET), SETUP_TIMEOUT, "the last node serves the client", 0.5)
    time.sleep(random.SystemRandom().uniform(0, PHASES))
    start = now()
    fault.run(site, start + trial.length)
    end = now()
    while not trial.recovered and now() < end + RECOVERY_TIMEOUT:
        time.sleep(1)
        trial.recovered = works(end, QUIET)
    trial.lost, trial.load = client.lost(start), os.getloadavg()[0]


def run_trial(job: tuple[Trial, Optional[str]]) -> Trial:
    trial, logs = job
    with Lab(memory=True) as lab:
        site = ALL[trial.product](lab, FAULTS[trial.fault].has_helper)
        try:
            observe(site, trial)
        except (RuntimeError, TimeoutError, AssertionError) as error:
            trial.error = (str(error) or type(error).__name__).splitlines()[0]
        if logs:
            Path(logs, "%s.%s.%g.%d.log" % (trial.product, trial.fault, trial.length, trial.run)).write_text(site.log())
    return trial


def result_text(trials: list[Trial]) -> str:
    lost, stuck = disturbances.median_lost(trials), sum(not trial.recovered for trial in trials)
    if lost is None:
        return "failed"
    return "%.1f (%.1f)%s" % (lost, max(trial.lost for trial in trials), ", %d not recovered" % stuck if stuck else "")


def verdict(own: list[Trial], single: list[Trial], bound: float) -> str:
    lost, reference = disturbances.median_lost(own), disturbances.median_lost(single)
    if lost is None or reference is None:
        return "unknown"
    is_met = lost - reference <= bound and all(trial.recovered for trial in own)
    return "%+.1f of %g%s" % (lost - reference, bound, "" if is_met else ", **missed**")


def table(kinds: list[type[Site]], trials: list[Trial], a: argparse.Namespace) -> str:
    lines = ["| Lost time, s: median (maximum) | %s | haven's excess and its limit |" % " | ".join(kind.title for kind in kinds),
             "|---|%s" % ("---:|" * (len(kinds) + 1))]
    for name in a.faults:
        for length in a.lengths or FAULTS[name].lengths:
            cell = {kind: [t for t in trials if (t.product, t.fault, t.length) == (kind.name, name, length)] for kind in kinds}
            lines.append("| %s, %g s | %s | %s |" % (FAULTS[name].title, length, " | ".join(map(result_text, cell.values())),
                                                     verdict(cell.get(Haven, []), cell.get(SingleServer, []), FAULTS[name].bound)))
    return "\n".join(lines)


def main(a: argparse.Namespace) -> int:
    """Runs the trials and prints their table. Returns 1 if a product was left out or a trial has failed."""
    begin, kinds = time.monotonic(), disturbances.available([ALL[name] for name in a.subjects])
    if Haven in kinds:
        installed()  # once for all trials, which inherit the result
    planned = [Trial(kind.name, name, length, run + 1) for run in range(a.runs) for name in a.faults
               for length in a.lengths or FAULTS[name].lengths for kind in kinds]
    trials = disturbances.run_in_parallel(run_trial, sorted(planned, key=lambda trial: -trial.length), kinds, a)
    print(table(kinds, trials, a), end="\n\n")
    loads = [trial.load for trial in trials if not trial.error]
    for trial in trials:
        if trial.error:
            print(trial)
    if loads:
        print("%d s, %d labs at once; load average on %d CPUs: median %.1f, maximum %.1f" % (
            time.monotonic() - begin, a.jobs, os.cpu_count() or 0, statistics.median(loads), max(loads)))
    return 0 if len(loads) == len(trials) and len(kinds) == len(a.subjects) else 1
