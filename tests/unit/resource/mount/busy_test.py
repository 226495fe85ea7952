"""What haven-mount removes from a busy file system, and what it must leave alone. Each test has its own mount and process ID
namespaces, so that a fault in haven-mount cannot reach the mounts or processes of the host."""
import os
import subprocess
import sys

import pytest

from mount_test import PROGRAM, machines, pytestmark  # noqa: F401

# Mounts propagate as they do under systemd. "background DIRECTORY" starts a process there.
PROLOGUE = """mount --make-rshared /
background() { cd "$1"; sleep 100 >/dev/null 2>&1 & cd /; }
mkdir "$OUTSIDE"; mount -t tmpfs outside "$OUTSIDE"
"""


@pytest.fixture
def script(machines, tmp_path):  # noqa: F811
    """script(text) -> its output. $MOUNT is haven-mount, $POINT the mount point, and $OUTSIDE an unrelated file system."""
    alpha, = machines("alpha")

    def run(text, **more):
        environment = {"OCF_RESKEY_device": alpha.device, "OCF_RESKEY_directory": alpha.point, "OCF_RESKEY_record": alpha.record,
                       "MOUNT": PROGRAM, "POINT": alpha.point, "OUTSIDE": str(tmp_path / "outside"), "PYTHON": sys.executable, **more}
        done = subprocess.run(["unshare", "--mount", "--propagation", "private", "--pid", "--kill-child", "--mount-proc",
                               "sh", "-ec", PROLOGUE + text],
                              env={**os.environ, **environment}, capture_output=True, text=True, timeout=100, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    return run


def test_submounts_are_unmounted_and_their_sources_stay(script):
    output = script("""
        mkdir "$OUTSIDE/inner"; mount -t tmpfs inner "$OUTSIDE/inner"; cp /bin/sleep "$OUTSIDE"
        "$MOUNT" start
        mkdir -p "$POINT/chroot/dev" "$POINT/chroot/proc" "$POINT/a b/c"
        mount --rbind "$OUTSIDE" "$POINT/chroot/dev"
        mount -t proc proc "$POINT/chroot/proc"
        mount -t tmpfs hidden "$POINT/a b/c"; mount -t tmpfs cover "$POINT/a b"; mount -t tmpfs stacked "$POINT/a b"
        background "$POINT/chroot/dev/inner"; inside=$!
        "$OUTSIDE/sleep" 100 >/dev/null 2>&1 & outside=$!
        "$MOUNT" stop
        wait $inside || echo "status $?"
        mountpoint -q "$OUTSIDE/inner"
        kill -USR1 $outside; wait $outside || echo "outside $?"
        "$MOUNT" monitor || echo "monitor $?"
        """)
    assert "and 5 more file systems that are mounted below" in output and "status 143\noutside 138\nmonitor 7" in output, output


def test_the_source_of_a_covered_submount_stays(script):
    script("""
        mkdir "$OUTSIDE/inner"; mount -t tmpfs inner "$OUTSIDE/inner"
        "$MOUNT" start
        mkdir "$POINT/dev"; mount --rbind "$OUTSIDE" "$POINT/dev"; mount -t tmpfs cover "$POINT"
        "$MOUNT" stop
        mountpoint -q "$OUTSIDE/inner"
        """)


def test_a_file_system_that_was_hidden_by_the_mount_stays(script):
    """Unmounting the copy under $OUTSIDE also unmounts the original, whose path then leads to the hidden file system."""
    script("""
        mkdir -p "$POINT"; mount -t tmpfs hidden "$POINT"; : >"$POINT/hidden"
        mount --rbind "$POINT/.." "$OUTSIDE"
        mount "$OCF_RESKEY_device" "$POINT"
        "$MOUNT" stop
        test -e "$POINT/hidden"
        """)


def test_a_process_ends_before_the_submount_to_which_it_writes(script):
    output = script("""
        mkdir "$OUTSIDE/log"; mkfifo "$OUTSIDE/ready"
        "$MOUNT" start
        mkdir "$POINT/log"; mount --bind "$OUTSIDE/log" "$POINT/log"
        (cd "$POINT"; trap 'echo goodbye >log/last; exit' TERM; echo >"$OUTSIDE/ready"; sleep 100 & wait) >/dev/null 2>&1 &
        read -r _ <"$OUTSIDE/ready"
        "$MOUNT" stop
        cat "$OUTSIDE/log/last"
        """)
    assert output.endswith("goodbye\n"), output


def test_a_submount_in_another_namespace_is_unmounted(script):
    output = script("""
        "$MOUNT" start
        mkdir "$POINT/tmp"; mkfifo "$OUTSIDE/ready"
        unshare -m sh -ec 'mount -t tmpfs tmp "$POINT/tmp"; echo >"$OUTSIDE/ready"; exec sleep 100' >/dev/null 2>&1 & service=$!
        read -r _ <"$OUTSIDE/ready"
        "$MOUNT" stop
        kill -USR1 $service; wait $service || echo "service $?"
        """)
    assert "also unmounted in the mount namespace" in output and "service 138" in output, output


def test_nothing_outside_the_mount_point_is_removed(script):
    """A file system on a bind mount elsewhere, and a loop device whose file is on a submount."""
    output = script("""
        "$MOUNT" start
        mkdir -p "$POINT/home/nas" "$POINT/images" "$OUTSIDE/home" "$OUTSIDE/image"
        mount --bind --make-private "$POINT/home" "$OUTSIDE/home"; mount -t tmpfs nas "$OUTSIDE/home/nas"
        mount -t tmpfs images "$POINT/images"; truncate -s 2M "$POINT/images/a"; mkfs.ext4 -q "$POINT/images/a" 2>&1
        mount -o loop "$POINT/images/a" "$OUTSIDE/image"
        background "$OUTSIDE/home/nas"; first=$!
        background "$OUTSIDE/image"; second=$!
        "$MOUNT" stop 2>&1 || echo "status $?"
        mountpoint -q "$OUTSIDE/home/nas"; mountpoint -q "$OUTSIDE/image"
        for pid in $first $second; do kill -USR1 $pid; wait $pid || echo "process $?"; done
        """)
    assert "is busy: the loop device" in output and "status 1\nprocess 138\nprocess 138" in output, output


def test_the_mount_of_another_group_is_left_to_that_group(script, tmp_path):
    output = script("""
        "$MOUNT" start
        mkdir "$POINT/db"; mount -t tmpfs db "$POINT/db"; ln -s "$POINT" "$OUTSIDE/link"
        "$MOUNT" stop 2>&1 || echo "status $?"
        umount "$POINT/db"
        "$MOUNT" stop
        """, OCF_RESKEY_managed="/nowhere\n%s/outside/link/db\n" % tmp_path)
    assert "/data/db depends on it and belongs to another group" in output and "status 1" in output, output


@pytest.mark.parametrize("kind", ["SOCK_STREAM", "SOCK_DGRAM"])
def test_a_process_with_only_a_bound_socket_is_terminated(script, kind):
    output = script("""
        "$MOUNT" start
        mkfifo "$OUTSIDE/ready"
        listen() { "$PYTHON" -c "$SERVER" "$1" >"$OUTSIDE/ready" 2>&1 & read -r _ <"$OUTSIDE/ready"; }
        listen "$POINT"; inside=$!
        mv "$OUTSIDE/ready" "$OUTSIDE/used"; mkfifo "$OUTSIDE/ready"
        listen "$OUTSIDE"; outside=$!
        "$MOUNT" stop
        wait $inside || echo "inside $?"
        kill -USR1 $outside; wait $outside || echo "outside $?"
        """, SERVER="import os, sys, time; from socket import *; s = socket(AF_UNIX, %s); os.chdir(sys.argv[1]); s.bind('s');"
                    "os.chdir('/'); print(flush=True); time.sleep(100)" % kind)
    assert "inside 143\noutside 138" in output, output


def test_loop_devices_are_detached(script):
    """One is mounted elsewhere and in use, and the other is open as a device and has a deleted file."""
    output = script("""
        "$MOUNT" start
        truncate -s 2M "$POINT/image" "$POINT/raw"; mkfs.ext4 -q "$POINT/image" 2>&1
        mkdir "$OUTSIDE/image"; mount -o loop "$POINT/image" "$OUTSIDE/image"
        raw=$(losetup -f --show "$POINT/raw"); rm "$POINT/raw"
        exec 3<$raw; background /; machine=$!; losetup -d $raw; exec 3<&-
        background "$OUTSIDE/image"; user=$!
        "$MOUNT" stop
        wait $machine || echo "machine $?"
        wait $user || echo "user $?"
        "$MOUNT" monitor || echo "monitor $?"
        """)
    assert output.count("detaching the loop device") == 2 and "machine 143\nuser 143\nmonitor 7" in output, output
