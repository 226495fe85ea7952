"""Labs and benchmarks take turns: tests/lab/sharing.py."""
import subprocess
import sys
from pathlib import Path

import pytest

LAB = Path(__file__).resolve().parents[2] / "lab"
# Takes places among two of the test's own, as root would. Runs the commands from its input, and reports each.
HOLDER = """
import os, subprocess, sys
sys.path.insert(0, %r)
import sharing
sharing.DIRECTORY, sharing.PLACES, os.geteuid = sys.argv[1], 2, lambda: 0
sharing.announce = lambda text: print(text, flush=True)
turn = sharing.Turn(sys.argv[2], int(sys.argv[3]))
print("running", flush=True)
for line in sys.stdin:
    if line == "close\\n":
        turn.close()
    else:
        subprocess.run([*sys.orig_argv[:4], "child", "1"], stdin=subprocess.DEVNULL)
""" % str(LAB)


@pytest.fixture
def start(tmp_path):
    started = []

    def run(purpose, places=1):
        started.append(subprocess.Popen([sys.executable, "-c", HOLDER, tmp_path, purpose, str(places)], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, bufsize=1))
        return started[-1]

    yield run
    for process in started:
        process.kill()
        process.communicate()


def expect_wait(process, *holders):
    line = process.stdout.readline()
    assert line.startswith("waiting for ") and all("(pid %d)" % holder.pid in line for holder in holders), line


def expect_start(process):
    assert next(line for line in process.stdout if not line.startswith("waiting for ")) == "running\n"


def running(process):
    assert process.stdout.readline() == "running\n"
    return process


def test_lab_waits_for_a_free_place_and_names_the_holders(start):
    first, second = running(start("first")), running(start("second"))
    third = start("third")
    expect_wait(third, first, second)
    second.stdin.write("close\n")
    expect_start(third)


def test_benchmark_runs_alone_and_is_not_overtaken(start):
    lab = running(start("lab"))
    benchmark = start("benchmark", 2)
    expect_wait(benchmark, lab)
    later = start("later")
    expect_wait(later, lab, benchmark)
    lab.kill()
    expect_start(benchmark)
    expect_wait(later, benchmark)
    benchmark.kill()
    expect_start(later)


def test_child_of_a_benchmark_needs_no_place(start):
    benchmark = running(start("benchmark", 2))
    benchmark.stdin.write("child\n")
    running(benchmark)
