"""`haven mirror verify`, the background scrub, and the repair of damaged files and manifests."""
import contextlib
import glob
import json
import mmap
import os
import re
import shutil
import signal
import sqlite3
import time

import pytest

from lab import wait_for
from lab.haven import haven_program
from lab.health import wait_cleared, wait_problem
from lab.tools import build, run

from mirror_site import PATIENCE, WWW, Site, checksums

DAMAGED, DIFFER = "mirror-files-damaged", "mirror-files-differ"


def write(s, *names):
    s.sh("alpha", "; ".join("yes content-of-%s. | head -c 300000 >%s" % (name, name) for name in names))
    s.wait_replicated("alpha", time.monotonic())
    return s.wait_alike("alpha")


def overwrite(machine, name):
    """Changes bytes of the file on the disk, below the file system, and drops the file from the page cache."""
    path = WWW + "/" + name
    extents = machine.run("sh", "-ec", 'sync -f "$0"; filefrag -v -b1024 "$0"', path).stdout
    with open(machine.lossy_disks[0].image, "r+b") as disk:
        disk.seek(1024 * int(re.search(r"^ *0: +0\.\. *\d+: +(\d+)", extents, re.M).group(1)))
        disk.write(b"ROT!")
    machine.run("dd", "if=" + path, "iflag=nocache", "count=0", "status=none")


def corrupt(s, node, name):
    overwrite(s.c.machine(node), name)
    s.sh(node, "grep -q ROT " + name)


def findings(s, *words):
    rows = s.mirror_rows("beta", "verify", *words, check=False)
    assert [row["node"] for row in rows if row["type"] == "summary"].count("beta") == 1, rows
    assert all(row["changed"] == bool(row["repaired"]) for row in rows), rows
    return sorted((row["node"], os.path.basename(row["path"]), row["state"], row["repaired"]) for row in rows if row["type"] == "file")


def manifest(s, node):
    return min(glob.glob(s.c.machine(node).directory + "/**/mirror.site.*", recursive=True), key=len)


def restart_mirror(s, node):
    machine = s.c.machine(node)
    before = machine.pids("haven-mirror")
    machine.kill(before, signal.SIGKILL)
    wait_for(lambda: machine.pids("haven-mirror") not in ([], before), PATIENCE, "haven-mirror is restarted")


def wait_files(s, node, expected):
    wait_for(lambda: s.files(node) == expected, PATIENCE, lambda: "%s has the expected files\n%s" % (node, s.texts()), 0.2)


@pytest.mark.parametrize("fs", ["ext4", "xfs"])
def test_write_above_unnoticed_damage_keeps_the_intact_copy(cluster, fs):
    s = Site(cluster, fs=fs, settings="scrub = off")
    damaged = {"appended": "echo more >>appended", "touched": "touch touched"}
    intact = {"log": "echo more >>log", "archive": "echo end | dd of=archive oflag=seek_bytes seek=299998 conv=notrunc status=none",
              "rewritten": "yes | head -c 400000 >rewritten", "cloned": "cp --reflink=auto rewritten cloned"}
    write(s, *damaged, *intact)
    s.sh("alpha", "touch -d yesterday *")
    s.mirror("alpha", "wait")
    good = s.files("beta")
    for name, change in (intact | damaged).items():
        if name in damaged:
            overwrite(s.c.machine("alpha"), name)
        s.sh("alpha", "sync -f .; dd if=%s iflag=nocache count=0 status=none; %s" % (name, change))
        wait_for(lambda: s.sh("beta", "find %s -mmin -60" % name), PATIENCE, name + " arrives")
    s.wait_alike("alpha")
    assert sorted(s.quarantined("beta").values()) == sorted(good[name] for name in damaged)


def test_verify_finds_and_repairs_damage_on_every_node(cluster):
    s = Site(cluster, settings="scrub = off")
    s.sh("alpha", "mkdir dir dir.old; echo x >dir/x; echo y >dir.old/y; truncate -s 20M sparse; echo end >>sparse")
    write(s, "one", "two", "both", "mode", "moved")
    s.sh("alpha", "ln one link; chown 7:8 one")
    s.wait_replicated("alpha", time.monotonic())
    good = s.wait_alike("alpha")
    assert s.mirror("beta", "verify").stdout.count("verified 10 files") == 2
    assert s.mirror("alpha", "verify", WWW + "/dir").stdout.count("verified 1 file,") == 2
    assert "does not exist" in s.mirror("alpha", "verify", WWW + "/none", check=False).stderr

    corrupt(s, "alpha", "one")
    corrupt(s, "beta", "two")
    assert s.mirror("alpha", "verify", check=False).returncode == 1
    assert "two is damaged" in wait_problem(s.c, DAMAGED, node="beta")["cause"]
    assert "one is damaged" in wait_problem(s.c, DAMAGED, node="alpha")["cause"]

    # The finding survives a restart, and keeps the damage from spreading.
    restart_mirror(s, "alpha")
    s.sh("alpha", "touch one")
    s.wait_replicated("alpha", time.monotonic())
    assert s.files("beta")["one"] == good["one"] != s.files("alpha")["one"]
    before = s.sh("alpha", "stat -c '%u %g %a %y %h' one .")
    assert findings(s, "--repair") == [("alpha", "link", "damaged", True), ("alpha", "one", "damaged", True),
                                       ("beta", "two", "damaged", True)]
    assert s.files("alpha") == s.files("beta") == good
    assert s.sh("alpha", "stat -c '%u %g %a %y %h' one .") == before
    assert [os.path.basename(path) for path in s.quarantined("beta")] == ["two"]
    assert sorted(os.path.basename(path) for path in s.quarantined("alpha")) == ["link", "one"]
    wait_cleared(s.c, DAMAGED)

    # Nobody has noticed this damage when chmod and mv make the primary read the files.
    corrupt(s, "alpha", "mode")
    corrupt(s, "alpha", "moved")
    s.sh("alpha", "chmod 640 mode; mv moved dir/moved")
    good["dir/moved"] = good.pop("moved")
    wait_files(s, "alpha", good)
    assert s.wait_alike("alpha") == good
    wait_for(lambda: s.sh("beta", "stat -c %a mode") == "640\n", PATIENCE, "the replica has the new mode")

    # The same after a switchover to the node with the damage.
    corrupt(s, "beta", "mode")
    s.c.move_when_fit("site", "beta")
    s.wait_replicated("beta", time.monotonic())
    s.sh("beta", "chmod 600 mode")
    wait_files(s, "beta", good)
    assert s.files("alpha") == good

    # Without an intact copy, the problem lasts until the file is replaced.
    corrupt(s, "alpha", "both")
    corrupt(s, "beta", "both")
    assert findings(s, "--repair") == [("alpha", "both", "damaged", False), ("beta", "both", "damaged", False)]
    assert "no replica has an intact copy" in s.mirror("alpha", "list").stdout
    wait_problem(s.c, DAMAGED, node="beta")
    s.sh("beta", "echo restored >both")
    s.wait_alike("beta")
    wait_cleared(s.c, DAMAGED)
    s.mirror("alpha", "verify")


def test_a_damaged_file_that_a_replica_needs_is_named(cluster):
    s = Site(cluster, settings="scrub = off")
    s.wait_alike("alpha")
    s.c["beta"].stop()
    s.sh("alpha", "yes content-of-new. | head -c 300000 >new")
    wait_for(lambda: "verified 2 files" in s.mirror("alpha", "verify", check=False).stdout, PATIENCE, "the primary has read the file")
    corrupt(s, "alpha", "new")
    s.c["beta"].start()
    assert "new is damaged" in wait_problem(s.c, DAMAGED, node="alpha")["cause"]


def test_the_scrub_repairs_at_its_rate_and_continues_after_a_restart(cluster):
    s = Site(cluster, settings="scrub = 1s  scrub-rate = 300K")
    names = ["f%02d" % i for i in range(20)]
    good = write(s, *names)

    def progress():
        with open(manifest(s, "beta") + "-scrub", encoding="utf-8") as f:
            return json.load(f)

    wait_for(lambda: "f00" < progress()["name"] < "f10", PATIENCE, lambda: "a pass is under way: %s" % progress())
    began = progress()["began"]
    restart_mirror(s, "beta")
    seen = []
    wait_for(lambda: seen.append(progress()) or seen[-1]["ended"] > began, PATIENCE, lambda: "the pass has ended: %s" % seen[-1])
    cursors = [p["name"] for p in seen if p["running"] and p["began"] == began]
    assert cursors == sorted(cursors) and len(set(cursors)) > 1
    assert seen[-1]["ended"] - began >= 18

    overwrite(s.c.machine("alpha"), "f05")
    overwrite(s.c.machine("beta"), "f06")
    wait_for(lambda: s.quarantined("alpha") and s.quarantined("beta"), PATIENCE, "both nodes have quarantined a damaged file")
    assert s.files("alpha") == s.files("beta") == good
    wait_cleared(s.c, DAMAGED)


@pytest.mark.skipif(not shutil.which("mkfs.xfs"), reason="xfsprogs is not installed")
def test_a_receiver_and_a_primary_on_xfs_are_repaired(lab, cluster):
    s = Site(cluster, fs="xfs", settings="receivers = {web3}  scrub = 1s")
    good = write(s, "one", "two")
    web3 = lab.add_machine("web3", 3, lab.networks)
    web3.add_disk("/mnt", fs="xfs")
    config = s.c.machine("alpha").run("env", "HAVEN_CONFIG=" + s.c.config_path("alpha"), haven_program(), "files", "--receiver", "web3")
    web3.run("sh", "-ec", "mkdir %s; umask 077; cat >/mnt/mirror.conf" % WWW, input=config.stdout)
    web3.serve("haven-mirror", os.path.join(build(), "bin/haven-mirror"), "-c", "/mnt/mirror.conf", "--state-dir", "/mnt/state")
    wait_for(lambda: checksums(web3.path(WWW)) == good, PATIENCE, "web3 has the files")

    overwrite(web3, "one")
    wait_for(lambda: checksums(web3.path("/mnt/.haven/www/aside")), PATIENCE, "web3 has quarantined the damaged file")
    assert checksums(web3.path(WWW)) == good
    overwrite(s.c.machine("alpha"), "two")
    s.sh("alpha", "chown 7 two")
    wait_for(lambda: s.quarantined("alpha"), PATIENCE, "alpha has quarantined the damaged file")
    assert s.wait_alike("alpha") == good


def misrecord(s, node, name, content):
    """Changes a file so that the manifest has its timestamps, but the checksum of another content."""
    machine = s.c.machine(node)
    with contextlib.closing(sqlite3.connect(manifest(s, node), timeout=PATIENCE, isolation_level=None)) as db:
        db.execute("BEGIN IMMEDIATE")
        machine.kill(machine.pids("haven-mirror"), signal.SIGSTOP)
        s.sh(node, "touch -r %s ../time; echo %s >%s; touch -r ../time %s" % (name, content, name, name))
        db.execute("UPDATE entry SET ctime = ? WHERE name = ?", (os.stat(machine.path(WWW + "/" + name)).st_ctime_ns, name.encode()))
        db.execute("COMMIT")
    machine.kill(machine.pids("haven-mirror"), signal.SIGCONT)


@pytest.mark.skipif(not shutil.which("mkfs.btrfs"), reason="btrfs-progs is not installed")
def test_a_wrong_checksum_in_the_manifest_destroys_neither_version(lab, cluster):
    """Earlier releases could record the checksum of a file in another btrfs subvolume, and replicate that file's content."""
    for name in ("alpha", "beta"):
        machine, image = lab.add_node(name, mounts=["tmpfs:/mnt"]), os.path.join(lab.directory, name + ".img")
        with open(image, "wb") as f:
            f.truncate(200 << 20)
        run("mkfs.btrfs", "-q", image)
        machine.run("mount", "-o", "loop", image, "/mnt")
    s = Site(cluster, fs=None, settings="scrub = off")
    s.sh("alpha", "touch nocow; chattr +C nocow; for f in a b c nocow; do echo of-a >$f; done")
    s.wait_replicated("alpha", time.monotonic())

    misrecord(s, "alpha", "b", "of-b")
    misrecord(s, "alpha", "nocow", "of-n")
    assert findings(s, "--repair") == [("alpha", "b", "unrecorded", True), ("alpha", "nocow", "ambiguous", False)]
    assert s.sh("beta", "cat b nocow") == "of-b\nof-a\n"
    assert "nocow" in wait_problem(s.c, DIFFER, node="alpha")["cause"]
    assert s.mirror("alpha", "verify", WWW + "/a").returncode == 0
    assert s.sh("beta", "cat /mnt/.haven/www/aside/*/*") == "of-a\n"

    # btrfs refuses to read damaged data. A repair also works for hard links in a subvolume.
    s.sh("alpha", "btrfs -q subvolume create sub; yes in-a-subvolume | head -c 300000 >sub/x; ln sub/x sub/y; sync -f .")
    s.wait_replicated("alpha", time.monotonic())
    with open(os.path.join(lab.directory, "alpha.img"), "r+b") as disk, mmap.mmap(disk.fileno(), 0) as image:
        at = image.find(b"in-a-subvolume\n" * 1000)
        image[at:at + 4] = b"ROT!"
    assert findings(s, WWW + "/sub", "--repair") == [("alpha", "x", "unreadable", True), ("alpha", "y", "unreadable", True)]
    assert s.sh("alpha", "ls -A sub; stat -c %h sub/x; yes in-a-subvolume | head -c 300000 | cmp - sub/y") == "x\ny\n2\n"
    assert findings(s, WWW + "/sub") == []

    # After a switchover, only the replica has the right content.
    misrecord(s, "alpha", "c", "of-c")
    s.c.move_when_fit("site", "beta")
    assert findings(s, WWW + "/c") == [("alpha", "c", "unrecorded", False)]
    assert findings(s, WWW + "/c", "--repair") == [("alpha", "c", "unrecorded", True)]
    assert s.sh("alpha", "cat /mnt/.haven/www/aside/*/c") == "of-c\n"


def test_touch_confirms_an_ambiguous_file(cluster):
    s = Site(cluster, settings="scrub = off")
    s.sh("alpha", "echo old >db")
    s.wait_replicated("alpha", time.monotonic())
    misrecord(s, "alpha", "db", "new")
    with open(s.c.machine("alpha").path(WWW + "/db"), "ab"):
        assert findings(s, "--repair") == [("alpha", "db", "ambiguous", False)]
    assert findings(s, "--repair") == [("alpha", "db", "ambiguous", False)]
    wait_problem(s.c, DIFFER, node="alpha")
    s.sh("alpha", "touch db")
    s.wait_alike("alpha")
    assert s.sh("beta", "cat db /mnt/.haven/www/aside/*/db") == "new\nold\n"
    wait_cleared(s.c, DIFFER)


def damage_manifest(path):
    with contextlib.closing(sqlite3.connect(path, timeout=PATIENCE)) as db:
        assert db.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()[0] == 0
        page = db.execute("SELECT rootpage FROM sqlite_master WHERE name = 'entry'").fetchone()[0]
    with open(path, "r+b") as f:
        f.seek((page - 1) * 4096)
        f.write(bytes(4096))


def test_a_manifest_that_is_damaged_again_is_reported(cluster):
    s = Site(cluster, settings="scrub = off")
    write(s, "first")
    damage_manifest(manifest(s, "alpha"))
    restart_mirror(s, "alpha")
    write(s, "second")
    assert "is damaged; rebuilding it" in s.c["alpha"].log()
    damage_manifest(manifest(s, "alpha"))
    s.sh("alpha", "echo later >third")
    wait_problem(s.c, "mirror-manifest-damaged", node="alpha")
    wait_cleared(s.c, "mirror-manifest-damaged")
    s.wait_alike("alpha")


def test_a_damaged_manifest_is_rebuilt_without_a_failover(cluster):
    s = Site(cluster, settings="scrub = off")
    s.sh("alpha", "for i in $(seq 2000); do echo $i >f$i; done")
    s.wait_replicated("alpha", time.monotonic())
    epoch = s.group("alpha")["epoch"]
    for node in ("beta", "alpha"):
        path = manifest(s, node)
        if node == "beta":  # A running replica is almost always in a transaction, which blocks the checkpoint.
            s.c[node].stop()
        damage_manifest(path)
        if node == "beta":
            s.c[node].start()
        else:
            restart_mirror(s, node)
        s.sh("alpha", "echo later >after-" + node)
        s.wait_alike("alpha")
        s.wait_replicated("alpha", time.monotonic())
        assert "is damaged; rebuilding it" in s.c[node].log()
    assert s.group("alpha")["epoch"] == epoch
    assert not s.quarantined("beta")
    s.mirror("alpha", "verify")


def test_the_status_names_a_blocked_port(cluster):
    s = Site(cluster, settings="loss = 1s")
    s.wait_replicated("alpha", time.monotonic())
    s.c.machine("alpha").run("nft", "add table inet block; add chain inet block input { type filter hook input priority 0; };"
                             "add rule inet block input tcp dport 6694 reject with tcp reset")
    s.wait_text("beta", "(setting loss = 1s); the primary does not answer on TCP port 6694")
