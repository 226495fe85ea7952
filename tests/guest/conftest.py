"""Fixtures of the guests' tests: `lab`, and `guest(name, ...)` which makes a guest in it, not booted. Whatever a test
leaves running, and however it ends, is gone after it; the report of a failure has its guests' consoles and havend's logs.
If `request.node.evidence` is a shell command, the report also has its output on each guest that runs."""
import contextlib

import pytest

from guest import Guest
from lab.fixtures import lab, pytest_addoption, pytest_configure


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    outcome = yield
    report = outcome.get_result()
    if report.when == "call" and report.failed:
        for guest in getattr(item, "guests", []):
            report.sections.append(("console of " + guest.name, guest.console()[-5000:]))
            with contextlib.suppress(FileNotFoundError):
                report.sections.append(("havend on " + guest.name, guest.text("havend.log")[-10000:]))
            if hasattr(item, "evidence") and guest.powered:
                with contextlib.suppress(Exception):  # A guest that hangs must not hide the failure.
                    report.sections.append(("state of " + guest.name, guest.run(item.evidence, check=False).stdout))


@pytest.fixture
def guest(request, lab):
    made = request.node.guests = []

    def make(name, **more):
        made.append(Guest(lab, name, **more))
        return made[-1]

    return make
