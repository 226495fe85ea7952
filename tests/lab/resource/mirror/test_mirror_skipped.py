"""Files that a mirror skips or cannot store never count as replicated."""
import os

import pytest

from lab import health, wait_for
from lab.haven import haven_program

from mirror_site import PATIENCE, WWW, Site

PREPARE = "mkdir /mnt/www /mnt/disk; echo local >/mnt/file"
MOUNTS = {"directory": ("uploads", "mount --bind /mnt/disk uploads"), "file": ("index.html", "mount --bind /mnt/file index.html")}


def site_with_uploads(cluster):
    s = Site(cluster, settings="loss = 10m  start-timeout = 10s", prepare=PREPARE)
    s.sh("alpha", "mkdir uploads; echo old >uploads/old")
    s.mirror("alpha", "wait")
    return s


def check_reported(s, node, name):
    done = s.mirror("alpha", "wait", "--timeout", "3s", check=False)
    assert done.returncode == 1 and name in done.stderr and "mount point" in done.stderr
    done = s.mirror("alpha", "verify", check=False)
    assert done.returncode == 1 and name + " is a mount point" in done.stderr
    assert name + " is a mount point" in health.wait_problem(s.c, "mirror-path-skipped", node=node)["cause"]
    assert "%s/%s is a mount point" % (WWW, name) in s.haven(node, "check", check=False).stderr
    assert s.haven("alpha", "move", "site", "beta", check=False).returncode == 1
    assert (s.group("alpha")["state"], s.group("alpha")["node"]) == ("started", "alpha")
    s.haven("alpha", "clear", "site")


@pytest.mark.parametrize("kind", MOUNTS)
def test_replica_with_a_mount_is_incomplete_until_it_is_unmounted(cluster, kind):
    name, mount = MOUNTS[kind]
    s = site_with_uploads(cluster)
    s.sh("beta", mount)
    check_reported(s, "beta", name)
    s.sh("alpha", "echo new >uploads/new; echo new >>index.html")

    s.sh("beta", "umount " + name)
    s.mirror("alpha", "wait")
    health.wait_cleared(s.c, "mirror-path-skipped")
    s.c.move_when_fit("site", "beta")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    assert s.sh("beta", "cat uploads/old uploads/new index.html").split() == ["old", "new", "page", "new"]


def test_mount_on_the_primary_is_a_problem_until_it_is_excluded(cluster):
    s = site_with_uploads(cluster)
    s.sh("alpha", MOUNTS["directory"][1] + "; echo new >uploads/new")
    check_reported(s, "alpha", "uploads")
    assert s.sh("beta", "cat uploads/old") == "old\n"
    s.mirror("alpha", "wait", WWW + "/index.html")

    # The covered files come back, and the replica's identical ones are not quarantined.
    s.sh("alpha", "umount uploads")
    s.mirror("alpha", "wait")
    assert not s.quarantined("beta")
    s.sh("alpha", MOUNTS["directory"][1])
    health.wait_problem(s.c, "mirror-path-skipped", node="alpha")

    for node in s.names:
        with open(s.c.config_path(node), "r+", encoding="utf-8") as f:
            text = f.read().replace("loss = 10m", 'loss = 10m  exclude = "/uploads/*"')
            f.seek(0)
            f.write(text)
    for node in s.names:
        s.haven(node, "reload")
    health.wait_cleared(s.c, "mirror-path-skipped")
    wait_for(lambda: s.mirror("alpha", "wait", check=False).returncode == 0, PATIENCE, s.texts, 0.5)
    assert "mount point" not in s.haven("alpha", "check", check=False).stderr
    s.c.move_when_fit("site", "beta")
    s.c.wait_group("site", "beta", timeout=PATIENCE)


def test_mount_on_both_nodes_prevents_a_switchover_but_no_failover(cluster):
    name, mount = MOUNTS["file"]
    s = site_with_uploads(cluster)
    s.sh("beta", mount)
    health.wait_problem(s.c, "mirror-path-skipped", node="beta")
    s.sh("alpha", mount)
    check_reported(s, "alpha", name)
    s.c.power_cut("alpha")
    s.c.wait_group("site", "beta", timeout=PATIENCE)


def test_receiver_with_a_full_disk_is_a_problem(lab, cluster):
    s = Site(cluster, settings="receivers = {web3}  loss = 10m")
    web3 = lab.add_node("web3")
    web3.add_disk("/mnt", mib=24)
    web3.run("sh", "-ec", "mkdir /mnt/www; umask 077; cat >/mnt/mirror.conf", input=s.haven("alpha", "files", "--receiver", "web3").stdout)
    web3.start("receiver", os.path.join(os.path.dirname(haven_program()), "haven-mirror"), "-c", "/mnt/mirror.conf",
               "--state-dir", os.path.join(web3.directory, "state"))
    s.sh("alpha", "yes | head -c 30M >release.tar")
    cause = health.wait_problem(s.c, "mirror-receiver-stalled")["cause"]
    assert "web3" in cause and "release.tar: No space left on device" in cause
    s.sh("alpha", "rm release.tar")
    health.wait_cleared(s.c, "mirror-receiver-stalled")
