"""The jobs that configure, build and download what the tests need."""
import json
import os
import pathlib

from .jobs import Job
from .scheduler import CORES

PLAIN, CLANG = "build", "build/clang"
# The variable by which tests find the build of a release, and the arguments of tests/earlier-release.
RELEASES = {
    "HAVEN_EARLIER_BUILD": ["build/earlier"],
    "HAVEN_4301BD2A_BUILD": ["build/4301bd2a", "4301bd2a"],
    "HAVEN_780F060_BUILD": ["build/780f060", "780f060"],
}


def introspect(build, subject):
    path = pathlib.Path(build, "meson-info/intro-%s.json" % subject)
    if not path.exists():
        raise LookupError("%s is not configured, so its tests are unknown; run `make test-full`" % build)
    return json.loads(path.read_bytes())


def targets(build, tests=(), below=()):
    """Ninja's names of the targets that the Meson tests need, and of the default targets whose names have a prefix in `below`."""
    needed = {target for test in tests for target in test["depends"]}
    return [name for target in introspect(build, "targets") for name in (os.path.relpath(path, build) for path in target["filename"])
            if target["id"] in needed or (target["build_by_default"] and name.startswith(below))]


def generated_sources(build):
    """Not all of them are default targets."""
    names = (os.path.relpath(path, build) for target in introspect(build, "targets") for path in target["filename"])
    return [name for name in names if name.startswith("src/") and name.endswith((".c", ".h", ".inc", ".bpf"))]


def programs(build):
    """Everything that the lab runs or installs."""
    return targets(build, below=("bin/", "src/", "man/", "packaging/", "bench/", "tests/lab/"))


def ninja(name, build, names, needs=()):
    """The lock keeps two jobs from building in one directory. In this mode of ccache, a miss does not preprocess twice."""
    return Job(name, ["flock", build, "ninja", "-C", build, "-j", str(CORES), "-k", "20", "build.ninja", *names], needs=needs,
               env={"CCACHE_DEPEND": "1"}, weight=CORES)


def configure(mode):
    jobs = [Job("configure", ["make", "-s", "configure-tests", "BUILD=" + PLAIN, "SIM_LTO=" + str(mode == "full").lower()])]
    if mode in ("quick", "full"):
        jobs.append(Job("configure-clang", ["make", "-s", "configure-clang", "BUILD=" + PLAIN]))
    return jobs


def downloads():
    """A test that lacks a download skips itself."""
    return Job("downloads", ["sh", "-c", "packaging/newer-servers build/newer; tests/mariadb-plugins build/mariadb\n"
                             "ln -sfn ../newer build/clang/newer"])


def release(variable):
    """Returns the job that builds the release, and the value of the variable."""
    directory = RELEASES[variable][0]
    return (Job(directory.replace("/", "-"), ["tests/earlier-release", *RELEASES[variable]], env={"CCACHE_DEPEND": "1"}, weight=CORES),
            os.path.abspath(directory + "/build"))
