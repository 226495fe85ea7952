"""`haven health`, and the list of problems in `haven status`, against a havend that gives prepared answers."""
import contextlib
import json
import re
import socket
import subprocess
import threading
import time

import pytest

from haven_test import HAVEN, VERSION, daemon, haven  # noqa: F401 (daemon is a fixture)


def problem(severity, **members):
    return {"code": "program-missing", "severity": severity, "object": "process app", "group": "web", "node": "beta",
            "since_us": int((time.time() - 7200) * 1e6), "cause": "/opt/app does not exist", "remedy": "install it", **members}


def state(health, *problems, unconfirmed=()):
    return {"health": health, "problems": list(problems), "unconfirmed": list(unconfirmed), "problems_omitted": 0}


@pytest.fixture
def serve(daemon, tmp_path):  # noqa: F811
    """serve(STATE...) returns a socket that answers with each state in turn, and then repeats the last one."""
    view = json.loads(haven("status", "--json", path=daemon).stdout)
    server = socket.socket(socket.AF_UNIX)
    server.bind(str(tmp_path / "prepared.sock"))
    server.listen()

    def answer(states):
        with contextlib.suppress(OSError):
            while True:
                with server.accept()[0] as client, client.makefile("rw") as lines:
                    lines.readline()
                    members = states.pop(0) if len(states) > 1 else states[0]
                    lines.write(json.dumps({"ok": True, "version": VERSION, "view": {**view, **members}}) + "\n")

    def start(*states):
        threading.Thread(target=answer, args=(list(states),), daemon=True).start()
        return server.getsockname()

    yield start
    server.shutdown(socket.SHUT_RDWR)
    server.close()


def test_a_healthy_cluster_is_0_and_adds_nothing_to_the_status(serve, daemon):  # noqa: F811
    path = serve(state("ok"))
    done = haven("health", path=path)
    assert (done.returncode, done.stdout, done.stderr) == (0, "HAVEN OK - cluster shop has no problems\n", "")
    assert haven("status", path=path).stdout == haven("status", path=daemon).stdout


@pytest.mark.parametrize("severity, health, status", [
    ("warning", "warning", 1), ("redundancy-lost", "warning", 1), ("service-down", "critical", 2)])
def test_a_problem_is_printed_with_its_cause_remedy_and_age(serve, severity, health, status):
    listed = state(health, problem(severity))
    path = serve(listed)
    lines = ("  %-15s  process app of group web on beta, for 2 h (program-missing)\n" % severity.replace("-", " ")
             + " " * 19 + "cause: /opt/app does not exist\n" + " " * 19 + "remedy: install it\n")
    first = "HAVEN %s - cluster shop has 1 problem: process app of group web on beta: /opt/app does not exist\n" % health.upper()
    done = haven("health", path=path)
    assert (done.returncode, re.sub(r"2 h \d+ min", "2 h", done.stdout)) == (status, first + lines)
    done = haven("health", "--json", path=path)
    assert (done.returncode, json.loads(done.stdout)) == (status, listed)
    done = haven("status", path=path)
    assert done.returncode == 0 and re.sub(r"2 h \d+ min", "2 h", done.stdout).startswith("problems\n" + lines + "\ngroups\n")


def test_an_unknown_health_is_waited_for(serve):
    pending = state("unknown", unconfirmed=[problem("service-down")])
    assert haven("health", "--timeout", "50s", path=serve(pending, pending, state("ok"))).returncode == 0


def test_a_health_that_stays_unknown_is_3(serve):
    path = serve(state("unknown", unconfirmed=[problem("service-down", object="group web", node="")]))
    done = haven("health", "--timeout", "300ms", path=path)
    assert done.returncode == 3 and done.stdout.startswith("HAVEN UNKNOWN - ") and "\n  unconfirmed      group web, for" in done.stdout
    assert haven("status", path=path).stdout.startswith("groups\n")


def test_a_cause_cannot_become_performance_data_or_control_a_terminal(serve):
    done = haven("health", path=serve(state("warning", problem("warning", cause="a|b=1\033[2J\nc"))), encoding="utf-8")
    assert "a\u00a6b=1" in done.stdout and "|" not in done.stdout and "\033" not in done.stdout and done.stdout.count("\n") == 4


def test_no_daemon_or_one_without_the_list_is_3(daemon):  # noqa: F811
    for path, reason in ((None, "havend is not running"), (daemon, "too old to list problems")):
        done = haven("health", path=path)
        assert done.returncode == 3 and done.stdout.startswith("HAVEN UNKNOWN - ") and reason in done.stdout
        done = haven("health", "--json", path=path)
        result = json.loads(done.stdout)
        assert done.returncode == 3 and reason in result.pop("error") and result == state("unknown")


@pytest.mark.parametrize("words", [["health", "web"], ["health", "--nonsense"], ["health", "--timeout"], ["health", "--timeout", "soon"],
                                   ["--json", "health"]])
def test_a_usage_error_is_not_mistaken_for_an_outage(serve, words):
    done = haven(*words, path=serve(state("ok")))
    assert done.returncode == 3 and done.stderr != ""


def test_output_that_cannot_be_written_is_3(serve):
    with open("/dev/full", "w") as full:
        assert subprocess.run([HAVEN, "-s", serve(state("ok")), "health"], stdout=full, stderr=subprocess.PIPE).returncode == 3
