"""The parts of `make test-full` and `make test-platforms`, and the record of their latest results."""
import collections
import fcntl
import fnmatch
import os

from . import frozen
from .results import read_list

TABLE, RECORD = "tests/parts.txt", "tests/parts.results"
MINUTES_MAX = 20
HEADER = "# Written by tests/all: the latest result of each part of parts.txt, its commit, and its duration in minutes.\n"

Part = collections.namedtuple("Part", "name mode minutes patterns")
Entry = collections.namedtuple("Entry", "result commit minutes")


def read_table(path=TABLE):
    parts, mode = [], None
    for line in read_list(path):
        words = line.split()
        if line.startswith("["):
            mode = line.strip("[]")
        elif line.startswith(" "):
            parts[-1].patterns.extend(words)
        else:
            parts.append(Part(words[0], mode, int(words[1]), words[2:]))
    return parts


def has(pattern, case):
    return fnmatch.fnmatchcase(case, pattern + "*")


def divide(parts, cases):
    """Maps the name of each part to its cases. A case belongs to the first part with a pattern for the beginning of its name."""
    divided = {part.name: [] for part in parts}
    for case in cases:
        owner = next((part for part in parts if any(has(pattern, case) for pattern in part.patterns)), None)
        if not owner:
            raise LookupError("no part of %s has the case %s" % (TABLE, case))
        divided[owner.name].append(case)
    return divided


def last_change(revision="HEAD"):
    """A commit that changes only the record has the results of its parent."""
    return frozen.git("log", "-1", "--format=%H", revision, "--", ".", ":!" + RECORD)[:12]


def tested_commit():
    """The commit for which a run counts. None if the tree has changes, or a variable changes what the tests do."""
    if any(name.startswith("HAVEN_") and name != "HAVEN_CACHE" for name in os.environ):
        return None
    try:
        return None if frozen.git("status", "--porcelain", "--", ".", ":!" + RECORD) else last_change()
    except LookupError:  # The tree is no repository.
        return None


def read_record(path):
    return {name: Entry(*words) for name, *words in map(str.split, read_list(path))}


def has_passed(entry, commit):
    return entry is not None and entry.commit == commit and entry.result != "failed"


def record(path, name, commit, is_success, seconds):
    """A pass after a failure of the same commit stays visible as `repeated`."""
    with open(path, "r+", encoding="utf-8") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        entries = read_record(path)
        has_failed = name in entries and entries[name].commit == commit and entries[name].result != "passed"
        entries[name] = Entry("failed" if not is_success else "repeated" if has_failed else "passed", commit, "%.1f" % (seconds / 60))
        f.write(HEADER + "".join("%-30s %-8s %s %5s\n" % (part, *entry) for part, entry in sorted(entries.items())))
        f.truncate()


def describe(parts, entries, commit):
    """The lines of `make test-status`. A failed run may have ended early, so only a pass replaces the estimate."""
    lines, minutes_left = [], 0
    for part in parts:
        entry = entries.get(part.name)
        is_measured = entry is not None and entry.result != "failed"
        minutes = float(entry.minutes) if is_measured else part.minutes
        state = "never run" if not entry else entry.result if entry.commit == commit else "due (%s on %s)" % entry[:2]
        remarks = ", estimated" * (not is_measured) + ", too long" * (minutes > MINUTES_MAX)
        lines.append("%-30s %-31s %3.0f min%s" % (part.name, state, minutes, remarks))
        minutes_left += 0 if has_passed(entry, commit) else minutes
    passed = sum(has_passed(entries.get(part.name), commit) for part in parts)
    return [*lines, "%s: %d of %d parts passed; the others take about %.0f min" % (commit, passed, len(parts), minutes_left)]
