"""The results of one run: a file to which each case appends a line of JSON when it ends."""
import collections
import fnmatch
import json
import os
import re

CMOCKA = re.compile(r"^\[ *(PASSED|FAILED) *\] (\d+) test\(s\)", re.M)
PYTEST = re.compile(r"^=* ?(\d+ \w+.*) in [\d.]+s", re.M)
TAP = re.compile(r"^(not ok|ok) \d+\b(?!.*# SKIP)", re.M)
SKIPS = re.compile(r"^(?:\[ *SKIPPED *\] |(?:not )?ok \d+ # SKIP )(\w+)$|^SKIPPED \[(\d+)\] (.*)", re.M)
ERROR = re.compile(r"^.*(?:\berror:|ERROR: |^E  |^not ok).*", re.M)
EXIT_SKIPPED = 77


def read_list(path):
    with open(path, encoding="utf-8") as f:
        return [line for line in f.read().splitlines() if line and not line.startswith("#")]


def append(path, name, passed=0, failed=0, skips=(), reason="", **details):
    """One write, because several processes append. The leading newline ends a line that a killed process has left incomplete."""
    result = {"name": name, "passed": passed, "failed": failed, "skips": list(skips), "reason": reason[:300], **details}
    with open(path, "ab", buffering=0) as f:
        f.write(("\n%s\n" % json.dumps(result)).encode())


def count_output(output, status):
    """The result of a program, by the tests that cmocka, pytest or TAP report. Any other program is one test."""
    counts = collections.Counter("passed" if word == "ok" else "failed" for word in TAP.findall(output))
    for word, number in CMOCKA.findall(output):
        counts[word.lower()] += int(number)
    for number, word in re.findall(r"(\d+) (passed|failed|error|xfailed|xpassed)", "".join(PYTEST.findall(output)[-1:])):
        counts["passed" if word == "passed" else "failed"] += int(number)
    skips = [name or reason for name, number, reason in sorted(set(SKIPS.findall(output))) for _ in range(int(number or 1))]
    last_line = output.strip().rpartition("\n")[2]
    if status == EXIT_SKIPPED:
        skips = skips or [last_line]
    elif status != 0:
        counts["failed"] = counts["failed"] or 1
    elif not skips and not counts["failed"]:
        counts["passed"] = counts["passed"] or 1
    return {**counts, "skips": skips, "reason": [*ERROR.findall(output), last_line][0] if counts["failed"] else ""}


class Results:
    """A skip counts as a failure unless "NAME: REASON" matches one of the patterns `allowed_skips`."""

    def __init__(self, path, allowed_skips=("*",)):
        self.path, self.allowed_skips = os.path.abspath(path), allowed_skips
        self.latest, self.offset = {}, 0
        self.read_new()

    def read_new(self):
        """Returns the results that were appended since the last call."""
        with open(self.path, "ab+") as f:
            f.seek(self.offset)
            text = f.read().rpartition(b"\n")[0]
        self.offset += len(text)
        new = []
        for line in text.splitlines():
            try:
                result = self.judge_skips(json.loads(line))
            except ValueError:
                continue
            new.append(result)
            self.latest[result["name"]] = result
        return new

    def judge_skips(self, result):
        unlisted = [skip for skip in result["skips"]
                    if not any(fnmatch.fnmatchcase("%s: %s" % (result["name"], skip), pattern) for pattern in self.allowed_skips)]
        if unlisted and not result["failed"]:
            result.update(failed=len(unlisted), skips=[skip for skip in result["skips"] if skip not in unlisted],
                          reason="skipped, but not listed in tests/skips.txt: " + ", ".join(unlisted))
        return result

    def totals(self, names, errors=0):
        rows = [self.latest[name] for name in names]
        return "%d passed, %d failed, %d skipped" % (
            sum(row["passed"] for row in rows), errors + sum(row["failed"] for row in rows), sum(len(row["skips"]) for row in rows))
