"""A mirror on servers with deployment tools, quotas, subvolumes and sandboxed services."""
import os
import time

import pytest

from lab import wait_for
from lab.health import problems, wait_cleared, wait_problem
from mirror_servers import GROUP, SITE, on, wait_filled
from mirror_site import PATIENCE, WWW, Site

MARK = "trusted.haven.mirror"
READ_ONLY = "mirror-program-read-only"


def settle(s, primary):
    s.wait_identical(primary)
    s.wait_replicated(primary, time.monotonic())


def move(s, to):
    s.c.move_when_fit("site", to)
    s.c.wait_group("site", to, timeout=PATIENCE)
    s.c.haven("clear", "site")


@pytest.mark.parametrize("fs, prepare", [("ext4", "mkdir /mnt/disk /mnt/www; mount --bind /mnt/disk /mnt/www"), ("xfs", "mkdir /mnt/www"),
                                         ("btrfs", "btrfs -q subvolume create /mnt/www")], ids=["mount", "directory", "subvolume"])
def test_a_deployment_with_rsync_changes_only_the_files(cluster, fs, prepare):
    s = Site(cluster, fs=fs, prepare=prepare)
    root, epoch = s.c.machine("alpha").path(WWW), s.group("alpha")["epoch"]
    mark = os.getxattr(root, MARK)
    s.sh("alpha", "for i in $(seq 50); do echo old $i >$i; done; mkdir /mnt/build; echo version 2 >/mnt/build/index.html")
    settle(s, "alpha")
    s.sh("alpha", "rsync -aHAX --delete /mnt/build/ ./")
    settle(s, "alpha")
    assert os.getxattr(root, MARK) == mark
    os.setxattr(root, MARK, b"from another node's backup")
    wait_for(lambda: os.getxattr(root, MARK) == mark, PATIENCE, "the mark is restored")
    assert s.group("alpha")["epoch"] == epoch
    assert "/aside/" not in s.sh("beta", "find /mnt -type f")

    # The work area is usable again, and a mark that was removed while havend was stopped is restored.
    move(s, "beta")
    s.c["alpha"].stop()
    os.removexattr(root, MARK)
    s.c["alpha"].start()
    s.sh("beta", "echo version 3 >index.html")
    settle(s, "beta")
    assert os.getxattr(root, MARK) == mark


PROJECTS = "mkdir /mnt/www; chattr +P -p 7 /mnt/www; cd /mnt/www; mkdir a b; chattr +P -p 8 a; chattr +P -p 9 b"
SUBVOLUMES = "for d in www www/a www/b; do btrfs -q subvolume create /mnt/$d; done"
CREATE = """for d in . a b; do mkdir -p $d/dir/below $d/old; echo one $d >$d/dir/below/page; ln $d/dir/below/page $d/again
    ln -s dir/below $d/link; head -c 2M /dev/urandom >$d/large; echo x >$d/old/file; echo x >$d/becomes-dir; : >$d/empty
    chown 33:33 $d/large; chmod 2750 $d/large $d/dir; done"""
CHANGE = """for d in . a b; do echo two >>$d/again; ln $d/again $d/third; ln -sfn dir $d/link; echo more >>$d/large; mv $d/dir $d/renamed
    rm -r $d/old $d/becomes-dir; echo file >$d/old; mkdir $d/becomes-dir; chmod 600 $d/empty; done; mv a/large b/moved"""


@pytest.mark.parametrize("fs, prepare", [("xfs", PROJECTS), ("btrfs", SUBVOLUMES)], ids=["projects", "subvolumes"])
def test_a_subvolume_or_project_per_customer(cluster, fs, prepare):
    s = Site(cluster, fs=fs, prepare=prepare)
    layout = "lsattr -dp a b" if fs == "xfs" else "stat -c %i a b"
    before = s.sh("beta", layout)
    s.sh("alpha", CREATE)
    settle(s, "alpha")
    s.sh("alpha", CHANGE)
    settle(s, "alpha")
    move(s, "beta")
    s.sh("beta", "rm -r a/* b/*; " + CREATE.replace(". a b", "a b"))
    settle(s, "beta")
    assert s.sh("alpha", layout) == s.sh("beta", layout) == before
    assert "/aside/" not in s.sh("alpha", "find /mnt -type f") + s.sh("beta", "find /mnt -type f")

    # Changes that the primary has not sent are quarantined from there, too.
    s.c["beta"].stop()
    s.c.wait_group("site", "alpha", names=["alpha"], timeout=PATIENCE)
    s.sh("beta", "echo unsent one >a/large; mkdir b/new; echo unsent two >b/new/file")
    s.c["beta"].start()
    settle(s, "alpha")
    assert sorted(s.sh("beta", "find /mnt -path '*/aside/*' -type f | xargs cat").splitlines()) == ["unsent one", "unsent two"]


def test_services_get_their_write_access_back_and_other_programs_are_named(servers):
    # systemd makes all mounts shared, except in a container such as the lab's machines.
    c = servers(groups=[GROUP], var="64M",
                prepare="mount --make-rshared /\n" + on("alpha", "cd %s; echo page >page; mkdir uploads config" % SITE))
    alpha, beta = c["alpha"], c["beta"]
    c.start(timeout=PATIENCE)
    c.wait_group("site", "alpha", timeout=PATIENCE)
    wait_filled(alpha, beta)
    wait_for(lambda: "Read-only" in beta.sh("touch %s/new" % SITE, check=False).stderr, PATIENCE, "beta is protected")

    def start(unit, *properties, command="sleep infinity"):
        beta.sh("systemd-run -q -u %s -p Type=exec %s %s" % (unit, " ".join("-p " + p for p in properties), command))

    def writes(unit, path):
        script = "nsenter -m -t $(systemctl show --value -p MainPID %s) touch %s/%s" % (unit, path, unit)
        return beta.sh(script, check=False).returncode == 0

    beta.sh("mkdir /var/app")
    start("directory", "WorkingDirectory=" + SITE)
    start("container", command="unshare -m sh -c 'mount --bind %s /var/app; exec sleep infinity'" % SITE)
    start("nested", "ProtectSystem=strict", "ReadWritePaths=" + SITE, "InaccessiblePaths=%s/config" % SITE, "NoExecPaths=" + SITE)
    start("early-reader", "BindReadOnlyPaths=%s:/var/app" % SITE)
    start("bound", "BindPaths=%s:/var/app" % SITE)
    start("partial", "ProtectSystem=strict", "ReadWritePaths=%s/uploads" % SITE)
    start("sandbox", "ProtectSystem=strict", "ReadWritePaths=" + SITE)
    start("recommended", "ProtectSystem=strict", "ReadWritePaths=" + os.path.dirname(SITE))
    start("unrelated", "ProtectSystem=strict")
    c.move_when_fit("site", "beta")
    c.wait_group("site", "beta", timeout=PATIENCE)
    start("reader", "BindReadOnlyPaths=%s:/var/app" % SITE)
    for unit, path in (("recommended", SITE), ("sandbox", SITE), ("bound", "/var/app"), ("partial", SITE + "/uploads")):
        wait_for(lambda unit=unit, path=path: writes(unit, path), PATIENCE, unit + " can write")
    for unit, path in (("container", "/var/app"), ("early-reader", "/var/app"), ("reader", "/var/app"), ("partial", SITE),
                       ("unrelated", SITE), ("nested", SITE + "/config")):
        assert not writes(unit, path), unit

    assert "restart the program" in wait_problem(c, READ_ONLY, node="beta")["remedy"]
    for unit, words in (("directory", "getcwd fails"), ("container", "a read-only mount"),
                        ("nested", "unit nested.service and cannot write"),
                        ("early-reader", "at /var/app")):
        c.wait_status(lambda status, words=words: any(words in p["cause"] for p in problems(status, READ_ONLY)), unit + " is named", None,
                      PATIENCE)
        beta.sh("systemctl restart " + unit)
    wait_cleared(c, READ_ONLY)
    assert writes("nested", SITE) and writes("container", "/var/app")


@pytest.mark.parametrize("propagation", ["rshared", "rprivate"])
def test_a_warm_process_can_write_after_a_switchover_or_is_named(cluster, propagation):
    """The process starts while its node is a replica, in a mount namespace of haven-guard. Only systemd makes all mounts shared."""
    writer = "while sleep 0.1; do uname -n >%s/next && mv %s/next %s/writer; done" % (WWW, WWW, WWW)
    s = Site(cluster, prepare="mkdir %s; mount --make-%s /" % (WWW, propagation),
             resources="process writer { command = \"/bin/sh -c '%s'\"  warm = yes }\n    address 10.77.0.111/24 { }" % writer)
    s.wait_replicated("alpha", time.monotonic())
    move(s, "beta")
    if propagation == "rprivate":
        assert "haven-guard" not in wait_problem(s.c, READ_ONLY, node="beta")["cause"]
        return
    wait_for(lambda: s.sh("beta", "cat writer") == "beta\n", 30, lambda: s.haven("beta", "health", check=False).stdout)
    assert not problems(s.c["beta"].status(), READ_ONLY)
