"""The test runner: tests/all and tests/runner."""
import ast
import os
import runpy
import subprocess
import sys
import types
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TESTS))
from runner import builds, frozen, parts, plan  # noqa: E402
from runner.jobs import TIMING, WAITING, Job  # noqa: E402
from runner.results import Results, append, count_output  # noqa: E402
from runner.scheduler import Scheduler  # noqa: E402

COMMAND = runpy.run_path(str(TESTS / "all"))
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


@pytest.fixture(autouse=True)
def directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(*jobs):
    Scheduler(Results("record"), "log-").run(jobs)
    return Results("record")


def test_cases_that_ended_before_a_crash_keep_their_results():
    Path("test_a.py").write_text(CASES)
    cases = ["lab/test_a.py::test_" + name for name in ("passes", "teardown_fails", "skips", "crashes")]
    results = run(Job("lab/a", [sys.executable, "-m", "pytest", "--tb=native", "-p", "runner.plugin", "test_a.py"], WAITING, cases,
                      env={"PYTHONPATH": str(TESTS)}, prefix="lab/"))
    assert results.totals(results.latest) == "1 passed, 2 failed, 1 skipped"
    assert "without a result" in results.latest[cases[-1]]["reason"]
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
    monkeypatch.setattr(Job, "start", lambda *_: None)
    monkeypatch.setattr(Scheduler, "has_room", lambda *_: True)
    scheduler = Scheduler(Results("record"), "log-")
    scheduler.queue = plan.Plan("check").jobs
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
    with pytest.raises(LookupError, match="have no parts"):
        frozen.check_out(commit(".gitignore", "build"))
    tested = commit("tests/parts.txt", "old")
    checkout = Path(frozen.check_out(tested))
    (checkout / "build").mkdir()
    (checkout / "build/log").touch()
    (checkout / "tests/parts.txt").write_text("edited by mistake")
    commit("tests/parts.txt", "new")
    assert not frozen.is_checkout_of(tested) and frozen.check_out(frozen.resolve("HEAD~")) == str(checkout)
    assert (checkout / "tests/parts.txt").read_text() == "old" and (checkout / "build/log").exists()
    assert (checkout / frozen.WORK_TREE).samefile(".")
    monkeypatch.chdir(checkout)
    assert frozen.is_checkout_of(tested)
    with pytest.raises(LookupError, match="names no commit"):
        frozen.resolve("--all")


def test_linters_get_generated_sources_that_are_no_default_targets():
    Path("src").mkdir()
    Path("meson.build").write_text("project('p')\nsubdir('src')\n")
    Path("src/meson.build").write_text("custom_target(output: 'a.inc', command: 'true')\ncustom_target(output: 'a.o', command: 'true')\n")
    subprocess.run(["meson", "setup", "build"], check=True)
    assert builds.generated_sources("build") == ["src/a.inc"]


def test_only_listed_skips_are_accepted():
    append("record", "a", skips=["no disk"])
    assert not Results("record", ["a: no *"]).latest["a"]["failed"]
    assert Results("record", ["b: *"]).latest["a"]["failed"]


def test_record_survives_an_incomplete_line():
    Path("record").write_text('{"name": "a", "pa')
    append("record", "b", passed=1)
    assert list(Results("record").latest) == ["b"]


def test_interrupted_run_is_a_failure():
    append("record", "a", passed=2)
    lines, is_success = COMMAND["summarize"](Results("record"), "interrupted")
    assert lines[-1] == "haven: 2 passed, 1 failed, 0 skipped" and not is_success


@pytest.mark.parametrize("output, status, expected", [
    ("[  SKIPPED ] a\n[  PASSED  ] 3 test(s).\n[  SKIPPED ] 1 test(s), listed below:\n[  SKIPPED ] a\n", 0, (3, 0, ["a"])),
    ("[  PASSED  ] 3 test(s).\nERROR: LeakSanitizer\n", 1, (3, 1, [])),
    ("1..3\nok 1 - a\nnot ok 2 - b\nnot ok 3 # SKIP c\n", 0, (1, 1, ["c"])),
    ("SKIPPED [2] a.py:1: no root\n1 failed, 5 passed, 2 skipped in 0.1s\n", 1, (5, 1, ["a.py:1: no root"] * 2)),
    ("no root\n", 77, (0, 0, ["no root"]))])
def test_output_is_counted(output, status, expected):
    result = count_output(output, status)
    assert (result.get("passed", 0), result.get("failed", 0), result["skips"]) == expected


def list_functions(suite):
    """Replaces pytest's collection, which needs root. Each function has the parameters that parts.txt names, and each directory a
    new file."""
    files = list((TESTS / suite).rglob("test_*.py"))
    names = ["%s::%s" % (file.relative_to(TESTS), node.name) for file in files for node in ast.parse(file.read_bytes()).body
             if isinstance(node, ast.FunctionDef) and node.name.startswith("test_")]
    parameters = ["postgresql", "compose", "arm64", "reboot", "full-disk", "power-cut", "replacement", "other"] * (suite == "fresh")
    names = ["%s[%s]" % (name, parameter) for name in names for parameter in parameters] or names
    directories = {file.parent.relative_to(TESTS) for file in files} | {suite + "/new"}
    return dict.fromkeys([*names, *("%s/test_%s.py::test" % (directory, name) for directory in directories for name in "0z")], False)


@pytest.mark.parametrize("mode", ["full", "platforms"])
def test_every_case_belongs_to_exactly_one_part(monkeypatch, mode):
    tests = [{"name": "new", "suite": ["haven:" + suite], "cmd": [], "is_parallel": True, "env": {}, "workdir": None, "timeout": 1,
              "depends": []} for suite in ("unit", "sim")]
    listed = {suite: list_functions(suite) for suite in ("lab", "guest", "fresh")}
    monkeypatch.chdir(TESTS.parent)
    monkeypatch.setattr(plan, "collect", listed.get)
    monkeypatch.setattr(plan.Plan, "add_needs", lambda *_: None)
    monkeypatch.setattr(builds, "introspect", lambda _, subject: tests if subject == "tests" else [])
    cases, table = plan.Plan(mode).cases(), [part for part in parts.read_table() if part.mode == mode]
    divided = parts.divide(table, cases)
    assert sorted(sum(divided.values(), [])) == sorted(set(cases))
    unused = [pattern for part in table for pattern in part.patterns if not any(parts.has(pattern, case) for case in divided[part.name])]
    assert unused == []


def test_parts_have_distinct_names_and_fit_the_limit():
    table = parts.read_table(TESTS / "parts.txt")
    assert len({part.name for part in table}) == len(table)
    assert all(part.minutes <= parts.MINUTES_MAX and part.mode in COMMAND["DIVIDED"] for part in table)
    assert parts.read_record(TESTS / "parts.results").keys() <= {part.name for part in table}


def test_case_without_a_part_is_an_error():
    with pytest.raises(LookupError, match="has the case b"):
        parts.divide([parts.Part("first", "full", 1, ["a"])], ["a", "b"])


def run_parts(part=None):
    """The case `b` fails while the file build/broken exists. Returns the cases that ran, and the status."""
    jobs = [Job("a", ["true"]), Job("b", ["test", "!", "-e", "build/broken"])]
    Path("build/record").unlink(missing_ok=True)
    scheduler = Scheduler(Results("build/record"), "build/log-")
    COMMAND["run_parts"](scheduler, types.SimpleNamespace(jobs=jobs, builds=[], cases=lambda: ["a", "b"]),
                         types.SimpleNamespace(mode="full", part=part, commit=None), parts.tested_commit())
    status = parts.describe(parts.read_table(), parts.read_record(parts.RECORD), parts.last_change())
    return sorted(scheduler.results.latest), [line.split()[1] for line in status]


def test_record_has_the_parts_that_a_commit_has_passed(monkeypatch):
    for name in [name for name in os.environ if name.startswith("HAVEN_")]:
        monkeypatch.delenv(name)
    frozen.git("init")
    for name, text in (".gitignore", "build"), (parts.TABLE, "[full]\nfirst 1 a\nsecond 1 b\n"), (parts.RECORD, ""):
        commit(name, text)
    Path("build").mkdir()
    Path("build/broken").touch()
    assert run_parts() == (["a", "b"], ["passed", "failed", "1"])
    commit(parts.RECORD, Path(parts.RECORD).read_text())
    Path("build/broken").unlink()
    assert run_parts() == (["b"], ["passed", "repeated", "2"])
    commit("source", "new")
    assert run_parts("second") == (["b"], ["due", "passed", "1"])
    Path("source").write_text("not committed")
    assert run_parts() == (["a", "b"], ["due", "passed", "1"])
