"""Where a group with mirrors runs after one failure follows another, or only a part of a server fails."""
import os
import re
import signal
import time

import pytest

from lab import wait_for
from lab.haven import haven_program

from mirror_site import PATIENCE, WWW, Site

CONF = "/mnt/conf"
# Adds a synced file twenty times a second, as a service of the group, and lists each in a file that all nodes share.
WRITER = """
import os, sys, time
with open(sys.argv[0] + ".log", "a", buffering=1) as log:
    while True:
        name = "upload-%d" % time.time_ns()
        with open(os.path.join(sys.argv[1], name), "wb") as f:
            os.fsync(f.fileno())
        print(name, file=log)
        time.sleep(0.05)
"""


def wait_owner(s, node):
    s.c.wait_group("site", node, names=[n.name for n in s.c.running()], timeout=PATIENCE)


def run_haven(s, node, command):
    s.c.machine(node).run("env", "HAVEN_CONFIG=" + s.c.config_path(node), haven_program(), "-s", s.c[node].socket, *command.split()[1:])


def divergence(s, node):
    """Returns the problem about diverged files that the node lists, or None."""
    return next((p for p in (s.c[node].status() or {}).get("problems", []) if p["code"] == "mirror-diverged"), None)


def follow_remedy(s, asked, node, option):
    """Runs on `node` the command with that option from the remedy that `asked` prints."""
    def command():
        return re.search(r"'(haven [^']*%s[^']*)'" % option, (divergence(s, asked) or {}).get("remedy", ""))

    wait_for(command, PATIENCE, lambda: "a remedy with %s\n%s" % (option, s.texts()), 0.3)
    run_haven(s, node, command()[1].replace("DIRECTORY", WWW))


def outdate_alpha(s):
    """beta takes over, receives a file and loses power too."""
    s.settle()
    s.c.power_cut("alpha")
    wait_owner(s, "beta")
    s.sh("beta", "echo paid >order; sync -f .")
    s.c.power_cut("beta")


def serve_alone(s, elections=1):
    """The outdated alpha boots and serves. After a second election, its cluster state prevails when beta returns."""
    outdate_alpha(s)
    s.c.power_on("alpha")
    wait_owner(s, "alpha")
    if elections > 1:
        term = s.c["alpha"].status()["term"]
        s.c["alpha"].haven("restart")
        wait_for(lambda: (s.c["alpha"].status() or {}).get("term", 0) > term, PATIENCE, "another election", 0.2)
        wait_owner(s, "alpha")


def diverge(s):
    serve_alone(s, elections=2)
    s.sh("alpha", "echo draft >letter; sync -f .")
    s.c.power_on("beta")


def test_outdated_node_that_boots_first_does_not_serve_its_old_files_by_default(cluster):
    s = Site(cluster)
    outdate_alpha(s)
    s.c.power_on("alpha")
    wait_for(lambda: s.group("alpha")["state"] == "started" or "beta might have newer files" in s.text("alpha"), PATIENCE, s.texts, 0.1)
    assert s.group("alpha")["state"] != "started", "alpha serves without beta's newer file"
    s.c.power_on("beta")
    wait_owner(s, "beta")
    assert "order" in s.wait_alike("beta")


def test_former_primary_waits_for_the_node_with_newer_files(cluster):
    s = Site(cluster, settings="start-wait = 10m")
    outdate_alpha(s)
    s.c.power_on("alpha")
    s.wait_text("alpha", "beta might have newer files")
    s.c.power_on("beta")
    wait_owner(s, "beta")
    assert "order" in s.wait_alike("beta")
    assert not s.quarantined("beta")


@pytest.mark.parametrize("elections", [1, 2])
def test_group_moves_to_the_newer_files_if_the_outdated_node_has_not_written(cluster, elections):
    s = Site(cluster, settings="start-wait = 0s")
    serve_alone(s, elections)
    s.c.power_on("beta")
    wait_owner(s, "beta")
    assert "order" in s.wait_alike("beta")
    assert not s.quarantined("beta")


def test_outdated_node_that_boots_second_follows(cluster):
    s = Site(cluster, settings="start-wait = 0s")
    outdate_alpha(s)
    s.c.power_on("beta")
    wait_owner(s, "beta")
    s.c.power_on("alpha")
    assert "order" in s.wait_alike("beta")


@pytest.mark.parametrize("option, winner, kept, lost",
                         [("--accept-loss", "beta", "order", "letter"), ("--force", "alpha", "letter", "order")])
def test_diverged_files_stay_until_an_operator_decides(cluster, option, winner, kept, lost):
    s = Site(cluster, settings="start-wait = 0s")
    diverge(s)
    wait_for(lambda: divergence(s, "alpha"), PATIENCE, s.texts, 0.3)
    s.c["beta"].stop()
    s.c["beta"].start()
    wait_for(lambda: divergence(s, "beta"), PATIENCE, s.texts, 0.3)
    assert (sorted(s.files("alpha")), sorted(s.files("beta"))) == (["index.html", "letter"], ["index.html", "order"])
    follow_remedy(s, "beta", "beta", option)
    wait_owner(s, winner)
    assert sorted(s.wait_alike(winner)) == ["index.html", kept]
    assert [os.path.basename(path) for path in s.quarantined("alpha" if winner == "beta" else "beta")] == [lost]
    wait_for(lambda: not divergence(s, "alpha"), PATIENCE, s.texts, 0.3)


def test_writes_of_a_node_that_served_alone_are_not_given_up_silently(cluster):
    s = Site(cluster, settings="start-wait = 0s")
    serve_alone(s)
    s.sh("alpha", "echo draft >letter; sync -f .")
    s.c.power_cut("alpha")
    s.c.power_on("beta")
    wait_owner(s, "beta")
    s.c.power_on("alpha")
    wait_for(lambda: divergence(s, "beta"), PATIENCE, s.texts, 0.3)
    assert "letter" in s.files("alpha") and "order" in s.files("beta")
    run_haven(s, "beta", "haven files --accept-loss " + WWW)
    wait_owner(s, "beta")
    assert "order" in s.wait_alike("beta")


@pytest.mark.parametrize("both_write", [False, True])
def test_writes_during_a_split_brain_are_kept(lab, cluster, both_write):
    s = Site(cluster)
    s.settle()
    lab.partition([s.c.machine("alpha")], [s.c.machine("beta")])
    s.c.wait_group("site", "beta", names=["beta"], timeout=PATIENCE)
    s.sh("beta", "echo paid >order")
    if both_write:
        s.sh("alpha", "echo draft >letter")
    lab.heal()
    if both_write:
        wait_for(lambda: divergence(s, "alpha"), PATIENCE, s.texts, 0.3)
        assert "letter" in s.files("alpha") and "order" in s.files("beta")
    else:
        wait_for(lambda: "order" in s.files("alpha"), PATIENCE, s.texts, 0.3)


def test_two_of_three_nodes_wait_for_the_last_primary(cluster):
    s = Site(cluster, names=("alpha", "beta", "gamma"), settings="start-wait = 0s")
    s.settle()
    s.c.power_cut("alpha")
    wait_owner(s, "beta")
    s.c.power_cut("gamma")
    s.sh("beta", "echo paid >order; sync -f .")
    s.c.power_cut("beta")
    s.c.power_on("alpha")
    s.c.power_on("gamma")
    wait_for(lambda: re.search("outdated|newer files", s.text("alpha")), PATIENCE, s.texts, 0.3)
    s.c.power_on("beta")
    wait_for(lambda: all("order" in s.files(name) for name in s.names), PATIENCE, s.texts, 0.3)


def test_failure_timeout_is_not_replication_lag(cluster):
    s = Site(lambda *names, **more: cluster(*names, **more, timing={"dead": "10s"}))
    s.settle()
    s.c.power_cut("alpha")
    wait_owner(s, "beta")


def site_with_writer(lab, cluster):
    script = os.path.join(lab.directory, "writer.py")
    with open(script, "w", encoding="utf-8") as f:
        f.write(WRITER)
    s = Site(cluster, resources='address 10.77.0.150/24 { device = front }\n'
                                '    process app { command = "/usr/bin/python3 %s %s" }' % (script, WWW))
    s.wait_replicated("alpha", time.monotonic())
    return s, script + ".log"


@pytest.mark.parametrize("fault", ["cut", "silence"])
def test_replication_continues_on_the_second_link(lab, cluster, fault):
    s, uploads = site_with_writer(lab, cluster)
    getattr(lab, fault)(s.c.machine("alpha"), "front")
    wait_owner(s, "beta")
    with open(uploads, encoding="utf-8") as log:
        assert set(log.read().split()) <= set(s.files("beta"))
    s.wait_replicated("beta", time.monotonic())


@pytest.mark.parametrize("fault", ["shutdown", "read-only"])
def test_group_leaves_a_failed_file_system(cluster, fault):
    s = Site(cluster)
    s.settle()
    if fault == "shutdown":
        s.c.machine("alpha").lossy_disks[0].lose_unsynced()
    else:
        s.sh("alpha", "mount -o remount,ro /mnt")
    wait_owner(s, "beta")
    s.wait_text("alpha", "Input/output error" if fault == "shutdown" else "Read-only file system")


def test_busy_group_leaves_a_file_system_that_an_error_has_made_read_only(lab, cluster):
    s, _ = site_with_writer(lab, cluster)
    s.sh("alpha", "mount -o remount,errors=remount-ro /mnt")
    device = os.path.basename(s.sh("alpha", "findmnt -n -o SOURCE /mnt").strip())
    with open("/sys/fs/ext4/%s/trigger_fs_error" % device, "w", encoding="ascii") as f:
        f.write("test")
    wait_owner(s, "beta")


def two_mirrors(cluster, settings=""):
    return Site(cluster, settings=settings, resources="mirror %s { %s }" % (CONF, settings), prepare="mkdir %s %s" % (WWW, CONF))


def wait_both_replicated(s):
    wait_for(lambda: s.mirror("alpha", "wait", "--timeout", "60s", check=False).returncode == 0, PATIENCE, s.texts, 0.5)


@pytest.mark.parametrize("crossed", [False, True], ids=["one idle", "each node has the newer copy of one"])
def test_nodes_complete_two_mirrors_after_a_power_failure(cluster, crossed):
    s = two_mirrors(cluster)
    wait_both_replicated(s)
    while True:  # until only beta has the upload on disk
        s.sh("alpha", "head -c 9000 /dev/urandom >upload")
        wait_both_replicated(s)
        upload = s.files("alpha")["upload"]
        s.wait_replicated("alpha", time.monotonic())
        if crossed:
            s.c.machine("beta").kill(s.c.machine("beta").pids("haven-mirror"), signal.SIGSTOP)
            s.sh("alpha", "echo on >%s/switch; sync %s/switch %s" % (CONF, CONF, CONF))
        if "delalloc" in s.sh("alpha", "filefrag -v upload"):
            break
        s.c.machine("beta").kill(s.c.machine("beta").pids("haven-mirror"), signal.SIGCONT)
    s.c.power_cut_all()
    for name in s.names:
        s.c.power_on(name)
    wait_for(lambda: s.group("alpha")["state"] == "started", PATIENCE, s.texts, 0.3)
    owner = s.group("alpha")["node"]
    assert s.files(owner)["upload"] == upload
    assert not crossed or s.sh(owner, "cat %s/switch" % CONF) == "on\n"


def test_third_node_does_not_delay_a_switchover(cluster):
    """The stop would wait for gamma for longer than this test waits."""
    s = Site(cluster, names=("alpha", "beta", "gamma"), settings="stop-timeout = 1h  loss = 10m")
    s.settle()
    s.c.machine("gamma").kill(s.c.machine("gamma").pids("haven-mirror"), signal.SIGSTOP)
    s.sh("alpha", "echo new >index.html")
    s.c.haven("move", "site", "beta", "--no-wait")
    wait_owner(s, "beta")
    s.c.machine("gamma").kill(s.c.machine("gamma").pids("haven-mirror"), signal.SIGCONT)
    s.wait_alike("beta")
