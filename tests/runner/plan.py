"""Finds the cases of a run. Meson lists the unit tests and the simulator's, and pytest those of the lab."""
import collections
import dataclasses
import functools
import json
import os
import subprocess
import tempfile

from . import builds
from .builds import CLANG, PLAIN
from .imports import source_with_helpers
from .jobs import COMPUTING, TIMING, WAITING, Job
from .results import EXIT_SKIPPED, read_list
from .scheduler import CORES

DATABASE = "lab/resource/database/"
NEWER = [DATABASE + "test_data_postgresql.py", DATABASE + "test_copies.py::test_a_power_cut_loses_no_acknowledged_row",
         DATABASE + "test_postgresql_slots.py",
         DATABASE + "test_database_roles.py::test_an_error_that_follows_the_primary_does_not_move_it_back_and_forth",
         "lab/monitor/test_kinds.py::test_a_real_server[postgresql]", "lab/monitor/test_kinds.py::test_a_real_server[redis]"]
ALSO_SANITIZED = ["lab/explore", "lab/resource/test_reconfiguration.py", "lab/monitor/test_kinds.py", "lab/cluster/test_containers.py",
                  DATABASE + "test_databases_page.py"]  # besides the lab tests of quick.txt
NOT_SANITIZED = [
    # These test the lab itself.
    "lab/test_lab_itself.py", "lab/explore/test_explore.py::test_a_broken_setup_is_reported",
    # These link libhaven into programs that have no sanitizer runtime.
    "lab/tools/test_applications.py::test_programs_built_outside_of_the_tree_follow_their_group",
    "lab/tools/test_applications.py::test_the_library_keeps_what_programs_were_linked_with",
    "lab/cluster/test_locks.py::test_a_store_that_checks_tokens_never_has_two_holders",
    # ASan replaces mlockall() with a function that does nothing.
    "lab/cluster/test_containers.py::test_cap_ipc_lock_lifts_a_finite_limit"]
INSTALLATION = ["fresh/test_install.py", "fresh/test_package.py", "fresh/test_frozen_unit.py"]
UNMODIFIED = ["fresh/test_unmodified.py", "fresh/test_databases.py", "fresh/test_tutorials.py", "fresh/test_upgrades.py",
              "fresh/test_copied_units.py", "fresh/test_setup.py", "fresh/test_volumes.py"]
SHOP = ["fresh/test_year.py", "fresh/test_previous_release.py"]
WEIGHTS = {"guest": 4, "lab/explore": 3, "fresh": 6}
PLUGIN = ["-p", "runner.plugin"]
BATCH_CASES = 8


def matches(name, selection):
    """Whether the selection names the case, or its function, file, directory or variant."""
    return any(name == start or (name.startswith(start) and name[len(start)] in "/:[") for start in selection)


def lab_environment():
    return {"HAVEN_BUILD": os.path.abspath(PLAIN), "PYTHONPATH": os.path.abspath("tests")}


@functools.cache
def collect(suite):
    """Maps the cases below tests/SUITE to whether they measure time. Returns None if this machine cannot run the suite."""
    with tempfile.NamedTemporaryFile() as listing:
        done = subprocess.run(["tests/%s/run" % suite, *PLUGIN, "--collect-only", "--list-to=" + listing.name, "tests/" + suite],
                              env=os.environ | lab_environment(), capture_output=True, text=True, check=False)
        if done.returncode == EXIT_SKIPPED:
            return None
        cases = json.loads(listing.read() or "{}")
    if not cases:
        raise LookupError("pytest finds no test in tests/%s:\n%s" % (suite, done.stdout + done.stderr))
    return {suite + "/" + case: is_timing for case, is_timing in cases.items()}


class Plan:
    """`jobs` has all cases of the mode, and `builds` the jobs that they may need."""

    def __init__(self, mode):
        self.is_full, self.jobs, self.builds = mode == "full", [], []
        {"check": self.add_check, "quick": self.add_quick, "full": self.add_full, "platforms": self.add_platforms}[mode]()

    def cases(self):
        return [case for job in self.jobs for case in job.cases]

    def add_check(self):
        self.add_meson(PLAIN, lambda suites: "full" not in suites)

    def add_quick(self):
        self.add_pytest("", read_list("tests/quick.txt"))
        self.add_meson(CLANG, lambda suites: not suites & {"full", "costly"})
        self.add_meson(PLAIN, lambda suites: "full" not in suites and suites & {"sim", "costly"})
        self.add_linters("--changed")

    def add_full(self):
        self.builds.append(builds.ninja("build-clang-lab", CLANG, builds.programs(CLANG)))
        self.add_pytest("", ["guest", "lab"], MOVING="1", HAVEN_MARIADB_PLUGINS=os.path.abspath("build/mariadb/plugin"))
        self.add_pytest("newer/", NEWER, HAVEN_SERVERS=os.path.abspath("build/newer/bin"))
        self.add_pytest("mysql-8.0/", [DATABASE + "test_mysql.py"], HAVEN_MYSQL="8.0")
        self.add_pytest("debian-12/", [*UNMODIFIED, *SHOP], HAVEN_DEBIAN="bookworm")
        self.add_pytest("debian-13/", UNMODIFIED, HAVEN_DEBIAN="trixie")
        quick = [name for name in read_list("tests/quick.txt") if name.startswith("lab/")]
        self.add_pytest("sanitized/", [*quick, *ALSO_SANITIZED], NOT_SANITIZED, ("build-clang-lab",), HAVEN_BUILD=os.path.abspath(CLANG))
        self.add_meson(PLAIN, lambda suites: "sample" not in suites)  # A sample repeats a part of another test.
        self.add_meson(CLANG, lambda suites: True)
        self.add_linters()

    def add_platforms(self):
        cross, debian_12 = "fresh/test_cross.py", ["fresh/test_ansible.py", "fresh/test_virtual_machines.py",
                                                   "fresh/test_virtual_volumes.py"]
        self.add_pytest("debian-12/", [*INSTALLATION, *debian_12], HAVEN_DEBIAN="bookworm")
        self.add_pytest("debian-13/", INSTALLATION, HAVEN_DEBIAN="trixie")
        self.add_pytest("cross/", [cross], HAVEN_DEBIAN="trixie")
        self.add_pytest("", ["fresh"], [*INSTALLATION, *UNMODIFIED, *SHOP, *debian_12, cross])
        self.add_generated_sources(PLAIN)
        self.jobs.append(Job("old-glibc", ["tests/old-glibc", PLAIN], needs=("build-generated",), weight=CORES))

    def add_generated_sources(self, build):
        self.builds.append(builds.ninja("build-generated", build, builds.generated_sources(build)))

    def add_linters(self, *options):
        self.builds.append(builds.ninja("build-fuzzers", CLANG, builds.targets(CLANG, below=("tests/fuzz/",))))
        self.add_generated_sources(CLANG)
        self.jobs += [
            Job("format", ["tests/format"]),
            Job("lint", ["tests/lint", CLANG, *options], needs=("build-generated",), weight=CORES),
            # The fuzzers run for a fixed time, so they would try few inputs at idle priority.
            Job("fuzz", ["tests/fuzz/run", CLANG, os.environ.get("FUZZ_SECONDS", "2"), "1"], WAITING, needs=("build-fuzzers",), weight=4)]

    def add_meson(self, build, is_wanted):
        variant, builder = ("sanitized/", "build-clang-") if build == CLANG else ("", "build-")
        tests = {"unit": [], "sim": []}
        for test in builds.introspect(build, "tests"):
            suites = {suite.partition(":")[2] for suite in test["suite"]}
            if not is_wanted(suites):
                continue
            part = "sim" if "sim" in suites else "unit"
            tests[part].append(test)
            name = "%s%s/%s" % (variant, part, test["name"].removeprefix("sim-"))
            self.jobs.append(Job(
                name, [os.path.abspath("tests/reachable"), *test["cmd"]],
                COMPUTING if part == "sim" else WAITING if test["is_parallel"] else TIMING, needs=(builder + part,),
                env={"MALLOC_PERTURB_": "165", "PYTEST_ADDOPTS": "-rfEs", **test["env"]}, cwd=test["workdir"] or build,
                timeout=10 * test["timeout"]))
        self.builds += [builds.ninja(builder + part, build, builds.targets(build, tests[part])) for part in tests]

    def add_pytest(self, variant, selection, excluded=(), needs=(), **env):
        for suite in dict.fromkeys(name.partition("/")[0] for name in selection):
            cases = collect(suite)
            if cases is None:
                self.jobs.append(Job(variant + suite, ["tests/%s/run" % suite]))  # reports the reason for the skip
                continue
            groups = collections.defaultdict(dict)  # An inner dict is an ordered set.
            for start in (name for name in selection if matches(name, [suite])):
                # An entry that names no case becomes one, which fails.
                for case in [case for case in cases if matches(case, [start])] or [start]:
                    if not matches(case, excluded):
                        # The platform tests share expensive fixtures between files.
                        path = suite if suite == "fresh" and not self.is_full else case.partition("::")[0]
                        # In two guests on a busy machine, the shell scripts of heartbeat miss their deadlines.
                        is_timing = cases.get(case) or (self.is_full and path == "guest/test_moving.py")
                        groups[path, TIMING if is_timing else WAITING][variant + case] = None
            for (path, kind), names in groups.items():
                job = Job(variant + path, ["tests/%s/run" % suite, *PLUGIN, "tests/" + path], kind, list(names), needs,
                          lab_environment() | env, timeout=4 * 3600 if suite == "fresh" else 3000, prefix=variant + suite + "/",
                          is_heavy=suite != "lab", weight=next((weight for start, weight in WEIGHTS.items() if matches(path, [start])), 1))
                self.jobs.append(job)
                if self.is_full and suite != "fresh":
                    self.add_needs(job, "tests/" + path)

    def add_needs(self, job, path):
        """Only the files that name a unit test or the variable of a release wait for its build."""
        text = source_with_helpers(path)
        if "tests/unit/" in text:
            job.needs += ("build-unit",)
        for variable in builds.RELEASES:
            if variable not in os.environ and variable in text:
                build, job.env[variable] = builds.release(variable)
                job.needs += (build.name,)
                if all(other.name != build.name for other in self.builds):
                    self.builds.append(build)


def arrange(jobs, names):
    """The jobs for the cases `names`, in the order in which they should start. Long files are split into batches."""
    batches = []
    for job in jobs:
        cases = [case for case in job.cases if case in names]
        size = len(job.cases) if job.prefix.endswith("fresh/") else BATCH_CASES
        batches += [dataclasses.replace(job, cases=cases[start:start + size]) for start in range(0, len(cases), size)]
    # Few heavy jobs run at once, so they begin early. So does a job that has waited for a build.
    return sorted(batches, key=lambda job: (not job.is_heavy, not job.needs, -job.weight * len(job.cases)))
