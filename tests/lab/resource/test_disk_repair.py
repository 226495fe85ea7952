"""haven leaves a file system alone while an operator repairs it (rule 51)."""
import os
import re

import shared_disks
from lab import wait_for
from lab.nodes import sh
from lab.remedies import PATIENCE, follow

attach = shared_disks.attach
shared = shared_disks.shared


def damage(make_cluster, settings=""):
    """Returns a pair whose second file system has an error that `e2fsck -p` does not repair."""
    resources = "\nfilesystem /mnt/logs { device = /run/logs }\nfilesystem /mnt/data { device = /run/disk }"
    c = make_cluster(settings + resources, ["logs", "disk"])
    sh(c, "alpha", "mkdir -p /mnt/data/d/e")
    c.haven("stop", "files")
    c.wait_group("files", state="stopped")
    sh(c, "alpha", "debugfs -w -R 'unlink /d' /run/disk; debugfs -w -R 'ssv state 2' /run/disk; sync /run/disk")
    c.haven("start", "files", check=False)
    return c


def wait_text(c, node, pattern):
    status = c.wait_status(lambda s: s["groups"][0]["code"] == "repair-required" and re.search(pattern, s["groups"][0]["text"]),
                           "the status has " + pattern, [node], PATIENCE)
    return re.search(pattern, status["groups"][0]["text"])


def check_count(c):
    return sum(c[name].log().count("running e2fsck") for name in c.nodes)


def test_repair_is_undisturbed_by_restarts_of_havend(shared, lab):
    c = damage(shared, "on-failure = fence")
    command = wait_text(c, "alpha", "'(e2fsck .*?)' on alpha")[1]
    wait_text(c, "beta", "'haven status' on alpha")
    checks = check_count(c)
    answer = os.path.join(lab.directory, "answer")
    os.mkfifo(answer)
    repair = c.machine("alpha").start("e2fsck", "sh", "-c", "script -qc '%s' /dev/null <>%s" % (command, answer))
    wait_for(lambda: "Connect to /lost+found" in repair.output(), PATIENCE, repair.output)

    for name in ("alpha", "beta"):
        assert c[name].stop() == 0
        if name == "alpha":
            wait_text(c, "beta", "waiting for alpha")
        c[name].start()
        wait_text(c, "beta", "'haven status' on alpha")
        wait_text(c, "alpha", command)
    assert c.haven("move", "files", "beta", check=False).returncode != 0
    assert repair.alive() and check_count(c) == checks > 0
    assert "stop failed" not in c["alpha"].log()

    with open(answer, "w", encoding="ascii") as f:
        f.write("a")
    wait_for(lambda: not repair.alive(), PATIENCE, repair.output)
    follow(c, "alpha", "repair-required", "clear")
    c.wait_group("files", "alpha")
    sh(c, "alpha", "test -d /mnt/data/lost+found/*/e")
    c.move_when_fit("files", "beta")


def test_repair_moves_to_the_survivor_only_by_command(shared):
    c = damage(shared)
    wait_text(c, "beta", "'haven status' on alpha")
    c.power_cut("alpha")
    wait_text(c, "beta", "waiting for alpha")
    follow(c, "beta", "repair-required", "clear")
    sh(c, "beta", wait_text(c, "beta", "'(e2fsck .*?)' on beta")[1] + " -y || test $? = 1")
    follow(c, "beta", "repair-required", "clear")
    c.wait_group("files", "beta")
