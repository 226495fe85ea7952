"""The test runner: tests/all and tests/runner."""
import runpy
import subprocess
import sys
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TESTS))
from runner import builds, frozen, plan  # noqa: E402
from runner.jobs import TIMING, WAITING, Job  # noqa: E402
from runner.keys import Keys  # noqa: E402
from runner.plan import arrange  # noqa: E402
from runner.results import Results, append, count_output  # noqa: E402
from runner.scheduler import Scheduler  # noqa: E402

summarize = runpy.run_path(str(TESTS / "all"))["summarize"]
CASES = """
import os, pytest
@pytest.fixture
def guard():
    yield
    assert False, "two owners"
def test_passes(): pass
def test_teardown_fails(guard): pass
def test_skips(): pytest.skip("no disk")
def test_not_selected(): assert False
def test_crashes(): os._exit(0)
"""
TREE = {
    "src/base/a.c": "int a;",
    "src/database/mysql/a.c": "int a;",
    "src/database/mariadb/a.c": "int a;",
    "src/database/mysql_family/a.c": "int a;",
    "docs/guide.md": "",
    "tests/lab/engines.py": "ALL = 'mysql', 'mariadb'",
    "tests/lab/test_db.py": "from engines import ALL",
    "tests/lab/test_ip.py": "open('docs/guide.md')",
}


@pytest.fixture(autouse=True)
def directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(*jobs):
    Scheduler(Results("record"), "log-").run(jobs)
    return Results("record")


def test_cases_that_ended_before_a_crash_keep_their_results():
    Path("test_a.py").write_text(CASES)
    keys = {"lab/test_a.py::test_" + name: "key" for name in ("passes", "teardown_fails", "skips", "crashes")}
    results = run(Job("lab/a", [sys.executable, "-m", "pytest", "--tb=native", "-p", "runner.plugin", "test_a.py"], WAITING, keys,
                      env={"PYTHONPATH": str(TESTS)}, prefix="lab/"))
    assert results.totals(results.latest) == "1 passed, 2 failed, 1 skipped"
    assert [results.is_current(*case) for case in keys.items()] == [True, True, True, False]
    failure = results.latest["lab/test_a.py::test_teardown_fails"]
    assert "two owners" in failure["reason"] and "two owners" in Path(failure["log"]).read_text()


def test_failed_build_timeout_and_missing_program_are_failures():
    results = run(Job("build", ["false"]), Job("test", ["true"], needs=("build",)), Job("hangs", ["sleep", "600"], timeout=0.1),
                  Job("missing", ["./missing"]))
    assert results.totals(results.latest) == "0 passed, 4 failed, 0 skipped"


def test_timing_jobs_run_after_the_others():
    results = run(Job("timing", ["test", "-e", "built"], TIMING), Job("build", ["sh", "-c", "sleep 0.3; touch built"]))
    assert results.latest["timing"]["passed"]


@pytest.mark.parametrize("suite, cores, expected", [("guest", 2, 2), ("fresh", 1, 1), ("fresh", 2, 1), ("fresh", 3, 2)])
def test_heavy_jobs_are_limited_although_the_machine_looks_idle(monkeypatch, suite, cores, expected):
    def add_jobs(self):
        for number in range(4):
            self.add_pytest("%d/" % number, [suite])
        self.add_pytest("", ["lab"])

    monkeypatch.setattr("runner.scheduler.CORES", cores)
    monkeypatch.setattr(plan, "collect", lambda name: {name + "/test_a.py::test": False})
    monkeypatch.setattr(plan.Plan, "add_check", add_jobs)
    monkeypatch.setattr(plan.Plan, "key", lambda *_: "key")
    monkeypatch.setattr(Job, "start", lambda *_: None)
    monkeypatch.setattr(Scheduler, "has_room", lambda *_: True)
    scheduler = Scheduler(Results("record"), "log-")
    scheduler.queue = plan.Plan("check", None).jobs
    for _ in range(len(scheduler.queue)):
        scheduler.admit()
    assert [job.name for job in scheduler.running[expected:]] == ["lab/test_a.py"]


def test_result_records_the_processor_pressure():
    pressure = run(Job("job", ["true"])).latest["job"]["pressure"]
    assert pressure is None if not Path("/proc/pressure/cpu").exists() else 0 <= pressure <= 100


def commit(name, text):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)
    frozen.git("add", name)
    frozen.git("-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--message", name)
    return frozen.resolve("HEAD")


def test_checkout_of_a_commit_keeps_its_source_and_results_while_work_continues(monkeypatch):
    frozen.git("init")
    with pytest.raises(LookupError, match="has no option --commit"):
        frozen.check_out(commit(".gitignore", "build"))
    tested = commit("tests/runner/frozen.py", "old")
    checkout = Path(frozen.check_out(tested))
    (checkout / "build").mkdir()
    append(checkout / "build/record", "lab/a.py::test", "key", passed=1, seconds=120)
    (checkout / "tests/runner/frozen.py").write_text("edited by mistake")
    commit("tests/runner/frozen.py", "new")
    assert not frozen.is_checkout_of(tested) and frozen.check_out(frozen.resolve("HEAD~")) == str(checkout)
    assert (checkout / "tests/runner/frozen.py").read_text() == "old"
    monkeypatch.chdir(checkout)
    assert frozen.is_checkout_of(tested)
    times, count = frozen.report(tested, Results("build/record"), {"lab/a.py::test": "key", "lint": "key"}, True)
    assert times.endswith(": lab 2") and count == tested[:8] + ": 1 of 2 cases passed"
    with pytest.raises(LookupError, match="names no commit"):
        frozen.resolve("--all")


def test_linters_get_generated_sources_that_are_no_default_targets():
    Path("src").mkdir()
    Path("meson.build").write_text("project('p')\nsubdir('src')\n")
    Path("src/meson.build").write_text("custom_target(output: 'a.inc', command: 'true')\ncustom_target(output: 'a.o', command: 'true')\n")
    subprocess.run(["meson", "setup", "build"], check=True)
    assert builds.generated_sources("build") == ["src/a.inc"]


def test_only_listed_skips_are_accepted():
    append("record", "a", "key", skips=["no disk"])
    assert Results("record", ["a: no *"]).state("a", "key") == "passed"
    assert Results("record", ["b: *"]).state("a", "key") == "failed"


def test_record_survives_an_incomplete_line():
    Path("record").write_text('{"name": "a", "ke')
    append("record", "b", "key", passed=1)
    assert list(Results("record").latest) == ["b"]


def test_failed_and_new_cases_run_before_outdated_ones():
    append("record", "outdated", "old", passed=1, seconds=200)
    append("record", "failed", "old", failed=1, seconds=1)
    keys = dict.fromkeys(["outdated", "new", "failed"], "key")
    jobs = arrange([Job("file", [], keys=keys)], keys, Results("record"))
    assert [list(job.keys) for job in jobs] == [["failed"], ["new"], ["outdated"]]


def test_summary_separates_earlier_results_and_does_not_count_outdated_ones():
    append("record", "now", "key", failed=1)
    for name, key, count in [("now", "key", 1), ("earlier", "key", 2), ("outdated", "old", 4)]:
        append("record", name, key, passed=count)
    lines, is_success = summarize(Results("record"), dict.fromkeys(["now", "earlier", "outdated"], "key"), {"now"}, None)
    assert {"passed only when repeated: now", "earlier results: 2 passed, 0 failed, 0 skipped"} < set(lines)
    assert lines[-1] == "haven: 3 passed, 0 failed, 0 skipped" and not is_success


@pytest.mark.parametrize("output, status, expected", [
    ("[  SKIPPED ] a\n[  PASSED  ] 3 test(s).\n[  SKIPPED ] 1 test(s), listed below:\n[  SKIPPED ] a\n", 0, (3, 0, ["a"])),
    ("[  PASSED  ] 3 test(s).\nERROR: LeakSanitizer\n", 1, (3, 1, [])),
    ("1..3\nok 1 - a\nnot ok 2 - b\nnot ok 3 # SKIP c\n", 0, (1, 1, ["c"])),
    ("SKIPPED [2] a.py:1: no root\n1 failed, 5 passed, 2 skipped in 0.1s\n", 1, (5, 1, ["a.py:1: no root"] * 2)),
    ("no root\n", 77, (0, 0, ["no root"]))])
def test_output_is_counted(output, status, expected):
    result = count_output(output, status)
    assert (result.get("passed", 0), result.get("failed", 0), result["skips"]) == expected


@pytest.mark.parametrize("path, addition, affected", [
    ("src/base/a.c", "int b;", [True, True, True]),
    ("src/base/a.c", "/* A comment. */", [False, False, False]),
    ("src/database/mysql/a.c", "int b;", [True, False, False]),
    ("src/database/mariadb/a.c", "int b;", [False, True, False]),
    ("src/database/mysql_family/a.c", "int b;", [True, True, False]),
    ("tests/lab/engines.py", "\nB = 1", [True, True, False]),
    ("docs/guide.md", "text", [False, False, True])])
def test_change_outdates_the_cases_that_it_affects(path, addition, affected):
    def keys():
        return [Keys(None).of_lab_case("tests/lab/test_" + case) for case in ("db.py::a[mysql]", "db.py::a[mariadb]", "ip.py::a")]

    subprocess.run(["git", "init", "-q"], check=True)
    for name, text in TREE.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)
    before = keys()
    Path(path).write_text(TREE[path] + addition)
    assert [old != new for old, new in zip(before, keys())] == affected
