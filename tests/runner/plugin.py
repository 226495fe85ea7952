"""A pytest plugin that lists cases for the runner, or runs a batch of them and records each one as it ends."""
import json
import os
import pathlib
import re
import time

import pytest
import sharing

from .results import append


def pytest_addoption(parser):
    parser.addoption("--list-to", help="write the collected cases to this file")
    parser.addoption("--batch", help="run the cases that this file names")


def pytest_configure(config):
    if config.getoption("--list-to"):
        config.pluginmanager.register(Listing(config.getoption("--list-to")))
    if config.getoption("--batch"):
        config.pluginmanager.register(Batch(**json.loads(pathlib.Path(config.getoption("--batch")).read_bytes())))


class Listing:
    """Maps each case to whether it has the mark `timing`. A file that cannot be collected is listed as one case."""

    def __init__(self, path):
        self.path, self.cases = path, {}

    def pytest_collectreport(self, report):
        if not report.passed:
            self.cases[report.nodeid] = False

    def pytest_collection_finish(self, session):
        self.cases.update({item.nodeid: item.get_closest_marker("timing") is not None for item in session.items})
        pathlib.Path(self.path).write_text(json.dumps(self.cases), encoding="utf-8")


class Batch:
    def __init__(self, prefix, cases, results, log):
        self.prefix, self.cases, self.results, self.log = prefix, cases, results, log
        self.reports, self.failures = [], 0
        self.began, self.cpu, self.pressure = time.monotonic(), 0, sharing.Pressure()

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items):
        items[:] = [item for item in items if self.prefix + item.nodeid in self.cases]

    def pytest_collectreport(self, report):
        if self.prefix + report.nodeid in self.cases and not report.passed:
            self.reports.append(report)
            self.pytest_runtest_logfinish(report.nodeid)

    def pytest_runtest_logreport(self, report):
        self.reports.append(report)

    def pytest_runtest_logfinish(self, nodeid):
        failed = [report for report in self.reports if report.failed or hasattr(report, "wasxfail")]
        if failed:
            result = self.save_failure(failed)
        else:
            skips = [report.longrepr[2].removeprefix("Skipped: ") for report in self.reports if report.skipped][:1]
            result = {"passed": int(not skips), "skips": skips, "log": self.log}
        name, ended, cpu = self.prefix + nodeid, time.monotonic(), sum(os.times()[:4])
        append(self.results, name, seconds=round(ended - self.began, 1), cpu=round(cpu - self.cpu, 1),
               pressure=self.pressure.percent(), **result)
        self.reports, self.began, self.cpu, self.pressure = [], ended, cpu, sharing.Pressure()

    def save_failure(self, reports):
        """pytest itself prints a failure only after the last case of the batch."""
        self.failures += 1
        log = "%s.failure-%d.log" % (self.log.removesuffix(".log"), self.failures)
        with open(log, "w", encoding="utf-8", errors="replace") as f:
            for report in reports:
                print(report.nodeid, report.longreprtext, *("--- %s\n%s" % section for section in report.sections), sep="\n", file=f)
        text = reports[0].longreprtext.rpartition("Traceback (most recent call last):")[2]
        place = re.findall(r'(test_\w+\.py)", line (\d+)', text)[-1:]
        return {"failed": 1, "log": log, "reason": ": ".join([*map(":".join, place), *re.findall(r"^\S.*", text, re.M)[:1]])}
