"""A node that lacks a file of the setting `same` gets its group only in a failover, and no advice removes the file."""
import json
import os
import re

from lab import health, wait_for
from lab.haven import haven_program
from same_paths import Site

SAMPLE = os.path.join(os.path.dirname(__file__), "missing-files.json")


def follow(s, advice, here=None):
    """Runs the first command in the advice."""
    words, node = re.search(r"run 'haven ([^']*)' (?:on (\w+)|here)", advice).groups()
    return s.haven(*words.split(), node=node or here, answer="y\n")


def test_planned_moves_are_refused_while_the_target_lacks_a_file(cluster):
    s = Site(cluster)
    s.copy("--yes")
    s.sh("alpha", "mkdir -m 700 app/private; echo >app/private/local.conf")
    for node in "alpha", "beta":
        for command in ("move", "web", "beta"), ("move", "web"), ("standby", "alpha"):
            said = s.haven(*command, node=node, status=1)
            assert "beta lacks /mnt/app/private/local.conf" in said and "--force" in said
    wait_for(lambda: "beta lacks /mnt/app/private/local.conf" in s.haven("drill", "web", status=1), 60, "the drill is refused", 1)
    assert s.c.owner() == "alpha"
    assert "lacks a file in /mnt/app/private;" in s.haven("standby", "--dry-run", "alpha", status=1)
    follow(s, said)
    s.haven("move", "web", "beta")

    s.sh("beta", "echo >app/new.conf")
    s.haven("move", "web", "alpha", status=1)
    s.haven("move", "web", "alpha", "--force")
    assert s.c.owner() == "alpha"


def test_other_differences_prevent_no_move(cluster):
    s = Site(cluster, settings="failback = manual  address 10.77.0.111/24 { }")
    s.copy("--yes")
    s.sh("alpha", "echo new >app/main.conf; touch app/main.conf.bak app/.main.conf.swp; mkfifo app/fifo")
    s.sh("beta", "touch app/stray")

    def drill():
        done = s.c.machine("alpha").run(haven_program(), "-s", s.c["alpha"].socket, "drill", "web", check=False, timeout=180)
        assert done.returncode == 0 or "less than 10 s ago" in done.stderr, done.stdout + done.stderr
        return done.returncode == 0
    wait_for(drill, 60, "the drill succeeds", 1)
    assert s.c.owner() == "alpha"
    s.haven("move", "web", "beta")
    said = s.haven("move", "web", "alpha", status=1)
    assert "alpha lacks /mnt/app/stray" in said

    s.c.reconfigure(s.c.text.replace("cluster lab {", 'cluster lab {\n    accept = {"same-path-differs /mnt/app"}'))
    for node in "alpha", "beta":
        s.haven("reload", node=node)
    s.haven("move", "web", "alpha")


def test_a_third_node_refuses_a_move_and_a_shutdown_is_not_refused(cluster):
    s = Site(cluster, nodes=3)
    s.sh("alpha", "mkdir app/many; cd app/many; seq 150 | xargs touch")
    s.copy("--yes")
    for number in range(3):
        s.sh("alpha", "touch app/many/new%d" % number)
        assert "beta lacks /mnt/app/many/new0" in s.haven("move", "web", "beta", node="gamma", status=1)
    s.c["alpha"].stop()
    s.c.wait_group("web", "beta")


def test_after_a_failover_the_advice_brings_the_file_to_the_active_node(cluster):
    s = Site(cluster, settings="failback = manual  address 10.77.0.111/24 { }")
    s.copy("--yes")
    s.sh("alpha", "echo only >app/local.conf; echo only >app/other.conf; sync -f .")
    s.c.power_cut("alpha")
    s.c.wait_group("web", "beta")
    s.sh("beta", "echo edited >app/main.conf; echo renewed >app/certificate")
    s.c.power_on("alpha")
    s.c.wait_node("alpha", "online")

    refusal = s.copy("--yes", status=1)
    assert "lacks /mnt/app/local.conf" in refusal
    assert "only copy" in s.copy(node="beta", answer="n\n", status=1)
    follow(s, s.haven("move", "web", "alpha", status=1))
    assert s.sh("alpha", "cat app/local.conf app/certificate") == "only\nrenewed\n"
    problem = health.wait_cause(s.c, "same-path-differs", "beta lacks /mnt/app/local.conf", node="alpha")
    follow(s, problem["remedy"])
    assert s.sh("beta", "cat app/local.conf app/main.conf app/certificate") == "only\nedited\nrenewed\n"
    s.sh("beta", "rm app/local.conf")
    follow(s, refusal, here="alpha")
    assert s.sh("beta", "cat app/local.conf") == "only\n"

    s.sh("beta", "rm app/other.conf")
    s.copy("--yes", node="beta")
    assert s.equal()
    health.wait_cleared(s.c, "same-path-differs")


def test_a_directory_is_no_substitute_for_a_file(cluster):
    s = Site(cluster)
    s.copy("--yes")
    s.sh("beta", "rm job; mkdir job")
    assert "beta lacks /mnt/job" in s.haven("move", "web", "beta", status=1)
    assert "/mnt/job is a directory on only one" in s.copy("--yes", "--if-missing", status=1)
    s.sh("beta", "mv job obsolete")
    s.copy("--yes", "--if-missing")
    s.haven("move", "web", "beta")


def test_a_failback_waits_for_a_file_that_was_created_meanwhile(cluster):
    s = Site(cluster)
    s.copy("--yes")
    s.c.power_cut("alpha")
    s.c.wait_group("web", "beta")
    s.sh("beta", "echo renewed >app/certificate")
    s.c.power_on("alpha")
    problem = health.wait_problem(s.c, "same-path-differs")
    assert s.c.owner() == "beta"
    assert "alpha lacks /mnt/app/certificate" in problem["cause"]
    follow(s, problem["remedy"])
    s.c.wait_group("web", "alpha")


def test_the_recorded_reports(cluster):
    """Each node's report follows from its files and the other's report."""
    s = Site(cluster, paths="/mnt/job")
    with open(SAMPLE, encoding="utf-8") as f:
        reports = json.load(f)
    for node, other in ("alpha", "beta"), ("beta", "alpha"):
        s.sh(node, "mkdir -p sample/private; chmod 700 sample/private; touch sample/both sample/private/" + node)
        peer = json.loads(json.dumps(reports[other]))
        peer["paths"]["/mnt/sample"]["lacks"] = {}
        request = {"self": node, "names": ["/mnt/sample"], "asked": reports[node]["asked"], "reports": {other: peer}}
        done = s.c.machine(node).run("sh", "-c", '"$0"-inspect 3>&1', haven_program(), input=json.dumps(request))
        assert json.loads(done.stdout) == reports[node]
