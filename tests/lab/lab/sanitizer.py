"""Collects the sanitizer reports of all processes on the lab's machines. tests/lab/sanitizer.c writes them."""
import functools
import json
import os

from .tools import build

REPORTS = "/dev/shm/haven-sanitizer-reports"


@functools.lru_cache(maxsize=None)
def is_sanitized():
    with open(os.path.join(build(), "meson-info/intro-buildoptions.json"), encoding="utf-8") as f:
        return any(option["name"] == "b_sanitize" and "address" in option["value"] for option in json.load(f))


class Reports:
    def __init__(self):
        self.files = []

    def watch(self, machine):
        """Call this at each boot. The open file outlives a power cut."""
        if is_sanitized():
            file = open("/proc/%d/root%s" % (machine.init_pid, REPORTS), "w+", encoding="utf-8", errors="replace")
            os.fchmod(file.fileno(), 0o666)
            self.files.append((machine.name, file))

    def check(self):
        reports = []
        while self.files:
            name, file = self.files.pop(0)
            with file:
                if text := file.read(20000):
                    reports.append("sanitizer report on %s: %s" % (name, text))
        assert not reports, "\n".join(reports)
