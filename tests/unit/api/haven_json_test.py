"""--json for the commands that have no JSON format of their own, and `haven wait`."""
import json
import subprocess

import pytest

from haven_test import HAVEN, commands, daemon, haven  # noqa: F401


def result(*words, **more):
    done = haven(*words, "--json", **more)
    assert done.stdout.count("\n") == 1
    answer = json.loads(done.stdout)
    assert answer["ok"] == (done.returncode == 0) == ("error" not in answer) == ("code" not in answer)
    assert answer["messages"] == done.stderr.splitlines()
    return answer


def test_every_command_accepts_json():
    assert [name for name in commands() if "--json" not in haven("--complete", name, "--").stdout] == []


def test_results_of_commands(daemon):  # noqa: F811
    assert result("clear", "web", path=daemon)["changed"]
    assert result("explain", "web", path=daemon) == {"ok": True, "changed": False, "text": "alpha: preferred and well", "messages": []}
    refused = result("stop", "stuck", path=daemon)
    assert (refused["changed"], refused["code"], refused["error"]) == (False, "busy", "stuck cannot move: beta is offline; start beta")
    assert result("stop", "web")["code"] == "no-daemon" and result("standby", "beta", "for", "ever")["code"] == "usage"
    assert set(result("version", path=daemon)) >= {"haven", "havend"}
    assert "bad.conf" in result("check", "/nonexistent/bad.conf")["error"]
    token = result("token", "--read-only", "deploy")
    assert token["text"].endswith(":read-only") and token["token"][6:] not in token["text"]


def test_init_and_keygen_can_be_repeated(tmp_path):
    for words in (["keygen", str(tmp_path / "key")], ["init", "-n", "alpha", "--state-dir", str(tmp_path / "state")]):
        assert [(r["ok"], r["changed"]) for r in (result(*words, "--if-missing"), result(*words, "--if-missing"), result(*words))] == [
            (True, True), (True, False), (False, False)]
    (tmp_path / "key").write_text("nonsense\n")
    assert not result("keygen", "--if-missing", str(tmp_path / "key"))["ok"]


@pytest.mark.parametrize("condition, status", [
    ("quorum", 0), ("group web started", 0), ("group web started on alpha", 0), ("group web started on beta", 1), ("group web stopped", 1),
    ("node beta online", 0), ("node beta standby", 1), ("node beta offline", 1), ("group wbe started", 1), ("group web", 2),
    ("group web started beta", 2), ("node beta started", 2), ("quorum now", 2)])
def test_wait_tests_a_condition(daemon, condition, status):  # noqa: F811
    assert haven("wait", *condition.split(), "--timeout", "0", path=daemon).returncode == status


def test_watch_prints_a_status_on_each_line(daemon):  # noqa: F811
    with subprocess.Popen([HAVEN, "-s", daemon, "watch", "--json"], stdout=subprocess.PIPE) as process:
        assert json.loads(process.stdout.readline())["self"] == "alpha"
        process.terminate()
