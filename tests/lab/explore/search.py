"""Runs many scenarios in parallel, records what they cover, and shrinks a failed one."""
import concurrent.futures
import json
import multiprocessing
import os
import random

from lab import now
from lab.server import installed

from . import scenario
from .trial import run_scenario
from .workloads import WORKLOADS

START_INTERVAL = 4  # seconds until the load of a new scenario shows


def missing(s):
    """Why this computer cannot run the scenario, or None."""
    return next(filter(None, (WORKLOADS[name].missing() for name in s["workloads"])), None)


def describe(s, result, path):
    return "%s: %s\nrepeat it with: tests/lab/explore/run --replay %s\n\n%s\n\n%s" % (
        result["property"], result["text"], path, json.dumps(s), result["story"])


class Search:
    """Appends each result to DIRECTORY/results, and writes each failure to DIRECTORY/NAME.json and NAME.txt."""

    def __init__(self, directory, jobs, product=None, simulated=False):
        self.directory, self.jobs, self.product, self.simulated = directory, jobs, product, simulated
        os.makedirs(directory, exist_ok=True)
        if not simulated:  # The workers inherit these files.
            installed(product)
            for kind in WORKLOADS.values():
                if kind.is_database and not kind.missing():
                    kind.template()
        self.pool = concurrent.futures.ProcessPoolExecutor(jobs, multiprocessing.get_context("fork"))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.pool.shutdown()

    def results(self):
        with open(os.path.join(self.directory, "results"), "a+", encoding="utf-8") as f:
            f.seek(0)
            return [json.loads(line) for line in f]

    def covered(self):
        return set().union(*(scenario.pairs(result["choices"]) for result in self.results() if result["property"] != "lab"))

    def save(self, name, s, result):
        path = os.path.join(self.directory, name)
        with open(path + ".json", "w", encoding="utf-8") as f:
            json.dump(s, f)
        with open(path + ".txt", "w", encoding="utf-8") as f:
            f.write(describe(s, result, path + ".json"))
        return path + ".txt"

    def record(self, s, result):
        with open(os.path.join(self.directory, "results"), "a", encoding="utf-8") as f:
            print(json.dumps({"seed": s["seed"], "property": result["property"], "text": result["text"], "choices": scenario.choices(s),
                              "demanded": result.get("demanded", [])}), file=f)
        if not result["property"]:
            print("seed %d: passed, %s" % (s["seed"], result["text"]), flush=True)
            return
        print("seed %d: %s: %s; see %s" % (s["seed"], result["property"], result["text"], self.save(str(s["seed"]), s, result)), flush=True)

    def run(self, scenarios, has_room=lambda: True):
        """Takes the next scenario whenever a worker is free and the computer has room. Returns the numbers of scenarios and of failures."""
        running, count, failures, scenarios = {}, 0, 0, (s for s in scenarios if not missing(s))
        while True:
            if (has_room() or not running) and len(running) < self.jobs and (s := next(scenarios, None)):
                running[self.pool.submit(run_scenario, s, self.product)] = s
            if not running:
                return count, failures
            for done in concurrent.futures.wait(running, START_INTERVAL, concurrent.futures.FIRST_COMPLETED).done:
                self.record(running.pop(done), done.result())
                count, failures = count + 1, failures + bool(done.result()["property"])

    def new_scenarios(self, minutes, seed):
        """Prefers scenarios with pairs of choices that no earlier one had. Ends early if DIRECTORY/stop exists."""
        chance, covered, end = random.Random(seed), self.covered(), now() + 60 * minutes
        while now() < end and not os.path.exists(os.path.join(self.directory, "stop")):
            s = scenario.generate(scenario.choose_seed(chance, covered, self.simulated), self.simulated)
            covered |= scenario.pairs(scenario.choices(s))
            yield s

    def coverage(self):
        valid = scenario.valid_pairs(self.simulated)
        demanded = [each for result in self.results() for each in result.get("demanded", [])]
        return "%d scenarios in %s cover %.1f%% of %d pairs of choices; %.0f%% of the judgments of availability were excused" % (
            len(self.results()), self.directory, 100 * len(self.covered() & valid) / len(valid), len(valid),
            100 * demanded.count(False) / max(len(demanded), 1))

    def shrink(self, s):
        """Removes actions, groups and settings while the same property fails. Returns the path of the report, or None."""
        result, path = run_scenario(s, self.product), None
        while result["property"]:
            path = self.save("%d-shrunk" % s["seed"], s, result)
            print("%d steps and %d groups still fail" % (len(s["history"]), len(s["workloads"])), flush=True)
            smaller, _ = found = self.first_failure(scenario.simpler(s), result["property"])
            if not smaller:
                break
            s, result = found
        return path

    def first_failure(self, candidates, name):
        for start in range(0, len(candidates), self.jobs):
            batch = candidates[start:start + self.jobs]
            for s, result in list(zip(batch, self.pool.map(run_scenario, batch, [self.product] * len(batch)))):
                if result["property"] == name:
                    return s, result
        return None, None
