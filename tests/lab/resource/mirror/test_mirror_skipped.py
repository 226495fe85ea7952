"""Files that a mirror skips or cannot store never count as replicated."""
import os
import sys

import pytest

from lab import health, wait_for
from lab.haven import haven_program

from mirror_site import PATIENCE, WWW, Site

PREPARE = "mkdir /mnt/www /mnt/disk; echo local >/mnt/file"
MOUNTS = {"directory": ("uploads", "mount --bind /mnt/disk uploads"), "file": ("index.html", "mount --bind /mnt/file index.html")}
# Denies access to the user 65534.
ACL = "0x0200000001000600ffffffff02000000feff000004000400ffffffff10000400ffffffff20000400ffffffff"
# Holds a write lease, as Samba does for a client, so that nobody else can open the file.
LEASE = """
import fcntl, signal, sys
signal.signal(signal.SIGIO, signal.SIG_IGN)
with open(sys.argv[1], "rb") as f:
    fcntl.fcntl(f, fcntl.F_SETLEASE, fcntl.F_WRLCK)
    open("/mnt/leased", "w").close()
    signal.pause()
"""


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


def test_verify_fails_for_a_file_that_it_cannot_open(cluster):
    s = site_with_uploads(cluster)
    wait_for(lambda: all(row["skipped"] == 0 for row in s.mirror_rows("alpha", "verify")), PATIENCE, "no file counts as being written")
    alpha = s.c.machine("alpha")
    holder = alpha.start("lease", sys.executable, "-c", LEASE, WWW + "/uploads/old")
    wait_for(lambda: os.path.exists(alpha.path("/mnt/leased")), PATIENCE, holder.output)
    done = s.mirror("alpha", "verify", check=False)
    assert done.returncode == 1 and "alpha: %s/uploads/old was not verified" % WWW in done.stdout, done
    assert "beta (replica)" in done.stdout
    s.mirror("alpha", "verify", WWW + "/index.html")
    holder.kill()
    s.mirror("alpha", "verify")


def test_attribute_that_the_replica_does_not_support_is_a_problem_until_it_is_stored(cluster):
    s = Site(cluster, fs=("ext4", "btrfs"), prepare="mkdir /mnt/www; findmnt -t ext4 /mnt || mount -o remount,noacl /mnt")
    s.sh("alpha", "echo secret >letter; setfattr -n system.posix_acl_access -v %s letter" % ACL)
    s.mirror("alpha", "wait")
    for _ in range(2):
        assert "system.posix_acl_access" in health.wait_problem(s.c, "mirror-attributes-unsupported", node="beta")["cause"]
        s.c["beta"].stop()
        s.c["beta"].start()
    health.wait_problem(s.c, "mirror-attributes-unsupported", node="beta")
    s.sh("beta", "mount -o remount,acl /mnt")
    wait_for(lambda: s.mirror("alpha", "verify", check=False).returncode == 0, PATIENCE, s.texts, 0.5)
    health.wait_cleared(s.c, "mirror-attributes-unsupported")
    assert ACL in s.sh("beta", "getfattr -e hex -n system.posix_acl_access letter")
    assert not s.quarantined("beta")


def start_receiver(lab, s, prepare=""):
    web3 = lab.add_node("web3")
    web3.add_disk("/mnt", mib=24)
    web3.run("sh", "-ec", "mkdir /mnt/www; umask 077; cat >/mnt/mirror.conf\n" + prepare,
             input=s.haven("alpha", "files", "--receiver", "web3").stdout)
    web3.start("receiver", os.path.join(os.path.dirname(haven_program()), "haven-mirror"), "-c", "/mnt/mirror.conf",
               "--state-dir", os.path.join(web3.directory, "state"))
    return web3


def test_quarantined_files_of_a_receiver_are_a_problem(lab, cluster):
    s = Site(cluster, settings="receivers = {web3}")
    web3 = start_receiver(lab, s, "echo local >/mnt/www/letter")
    cause = health.wait_problem(s.c, "mirror-receiver-warning")["cause"]
    assert "web3: 1 quarantined file in /mnt/.haven/www/aside" in cause
    web3.run("sh", "-ec", "rm -r /mnt/.haven/www/aside/*")
    health.wait_cleared(s.c, "mirror-receiver-warning")


def test_receiver_with_a_full_disk_is_a_problem(lab, cluster):
    s = Site(cluster, settings="receivers = {web3}  loss = 10m")
    start_receiver(lab, s)
    s.sh("alpha", "yes | head -c 30M >release.tar")
    cause = health.wait_problem(s.c, "mirror-receiver-stalled")["cause"]
    assert "web3" in cause and "release.tar: No space left on device" in cause
    s.sh("alpha", "rm release.tar")
    health.wait_cleared(s.c, "mirror-receiver-stalled")
