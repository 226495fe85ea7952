"""haven mirror list and wait, and the command that replicas run after changes."""
import os

from lab import health, wait_for
from lab.haven import haven_program

from mirror_site import PATIENCE, WWW, Site


def test_list_names_each_file_that_is_not_replicated(cluster):
    s = Site(cluster)
    s.mirror("beta", "wait")
    assert "no files are pending" in s.mirror("beta", "list").stdout
    s.sh("alpha", r"mkdir run; mkfifo run/one $(printf 'run/caf\351') two")

    def listed(*words):
        return {(row["state"], row["node"], row["path"]) for row in s.mirror_rows("beta", "list", *words)}

    skipped = {("skipped", "alpha", WWW + name) for name in ("/run/one", "/run/caf?", "/two")}
    wait_for(lambda: listed() == skipped, PATIENCE, listed)
    assert [bytes.fromhex(row["path_hex"]) for row in s.mirror_rows("alpha", "list") if "path_hex" in row] == [b"/mnt/www/run/caf\xe9"]
    assert listed(WWW + "/run/../two/") == {("skipped", "alpha", WWW + "/two")}
    assert "two: is a socket, FIFO or device" in s.mirror("alpha", "list").stdout
    s.sh("alpha", "rm -r run two")
    wait_for(lambda: not listed(), PATIENCE, listed)

    assert s.mirror("alpha", "list", "/mnt/wwwx", check=False).returncode == 1
    s.c["beta"].stop()
    assert s.mirror("beta", "list", check=False).returncode == 3
    done = s.mirror("alpha", "list", check=False)
    assert done.returncode == 1 and "on beta: cannot connect" in done.stderr


def test_wait_returns_only_when_the_replicas_have_everything(cluster):
    s = Site(cluster, settings="rate = 1M  loss = 10m")
    s.sh("alpha", "ln index.html ../outside; touch old")
    s.mirror("alpha", "wait")

    # No event reports a write through a name outside the directory.
    s.sh("alpha", "echo more >>../outside; rm old; head -c 2M /dev/urandom >upload; chmod 750 .")
    assert [(row["node"], row["current"]) for row in s.mirror_rows("beta", "wait", WWW)] == [("beta", True)]
    assert s.files("beta") == s.files("alpha")
    assert s.sh("beta", "stat -c %a .") == "750\n"

    s.sh("alpha", "head -c 100M /dev/urandom >large")
    done = s.mirror("alpha", "wait", "--timeout", "2s", check=False)
    assert done.returncode == 1 and "timed out after 2 s" in done.stderr
    wait_for(lambda: ("pending", "beta") in {(row["state"], row["node"]) for row in s.mirror_rows("alpha", "list", WWW + "/large")},
             PATIENCE, "the large file is listed")

    s.c["beta"].stop()
    done = s.mirror("alpha", "wait", check=False)
    assert done.returncode == 1 and "beta is not connected to the primary" in done.stderr and "timed out" not in done.stderr


HOOK = """#!/bin/sh
if [ -e /mnt/broken ]; then echo first line; echo the cache is locked >&2; exit 4; fi
ls "$HAVEN_MIRROR" | wc -l >>/mnt/runs
"""


def test_on_change_runs_on_replicas_and_receivers(lab, cluster):
    hook = os.path.join(lab.directory, "hook")
    with open(hook, "w", encoding="utf-8") as f:
        f.write(HOOK)
    os.chmod(hook, 0o755)
    s = Site(cluster, settings='on-change = "%s"  on-change-delay = 3s  receivers = {web3}' % hook)
    web3 = lab.add_node("web3", mounts=["tmpfs:/mnt"])
    conf = s.c.machine("alpha").run("env", "HAVEN_CONFIG=" + s.c.config_path("alpha"), haven_program(),
                                    "files", "--receiver", "web3").stdout
    web3.run("sh", "-ec", "mkdir /mnt/www; umask 077; cat >/mnt/mirror.conf", input=conf)
    web3.start("receiver", os.path.join(os.path.dirname(haven_program()), "haven-mirror"), "-c", "/mnt/mirror.conf",
               "--state-dir", "/mnt/state")
    machines = {"alpha": s.c.machine("alpha"), "beta": s.c.machine("beta"), "web3": web3}

    def runs():
        return {name: machine.run("cat", "/mnt/runs", check=False).stdout.split() for name, machine in machines.items()}

    def wait_runs(*expected):
        wait_for(lambda: runs() == {"alpha": [], "beta": list(expected), "web3": list(expected)}, PATIENCE, runs, 0.3)

    wait_runs("1")
    s.sh("alpha", "for i in $(seq 20); do echo $i >$i; sleep 0.05; done")
    assert {row["node"] for row in s.mirror_rows("alpha", "wait") if row["current"]} == {"beta", "web3"}
    wait_runs("1", "21")

    s.sh("beta", "touch /mnt/broken")
    s.sh("alpha", "rm 1")
    problem = health.wait_problem(s.c, "mirror-on-change-failed", node="beta")
    assert problem["cause"].endswith("exit status 4: the cache is locked")
    s.sh("beta", "rm /mnt/broken")
    health.wait_cleared(s.c, "mirror-on-change-failed")
    wait_runs("1", "21", "20")
