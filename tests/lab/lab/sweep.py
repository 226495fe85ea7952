"""Everything the lab makes outside its own processes carries `hv<pid><space>-` in its name; who made it removes it.

A run that was killed cannot. So each run first removes what belongs to runs whose process is gone, and nothing else: a
process is known by its number only to those who have the same numbers, so two letters stand for them (pid_namespaces(7))."""
import contextlib
import fcntl
import os
import re
import shutil
import signal
import tempfile
import time

from .tools import run

LOOP_CLR_FD = 0x4C01
CGROUPS = next((d for d in ("/sys/fs/cgroup", "/sys/fs/cgroup/unified") if os.path.exists(d + "/cgroup.procs")
                and os.access(d, os.W_OK)), "")
OURS = re.compile(r"^hv(\d+)([a-z]{2})-")


def space():
    """Two letters for the process numbers that are known here."""
    number = os.stat("/proc/self/ns/pid").st_ino % 676
    return chr(97 + number // 26) + chr(97 + number % 26)


def prefix(number):
    return "hv%d%s-%d-" % (os.getpid(), space(), number)


def of_the_dead(name):
    match = OURS.match(name)
    if match is None or match.group(2) != space():
        return False
    try:
        with open("/proc/%s/stat" % match.group(1), encoding="utf-8", errors="replace") as f:
            return f.read().rpartition(") ")[2][0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


def tell(pids, number):
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            pass


def is_traced(pid):
    try:
        with open("/proc/%d/status" % pid, encoding="utf-8", errors="replace") as f:
            return "\nTracerPid:\t0\n" not in f.read()
    except OSError:
        return False


def kill(pids):
    """Again until there are none. The programs of a guest die before its kernel, which stands still meanwhile: without it they
    would go on on this computer, as root, and write its files and kill its processes."""
    traced = [pid for pid in pids if is_traced(pid)]
    if traced:
        tell([pid for pid in pids if pid not in traced], signal.SIGSTOP)
    tell(traced or pids, signal.SIGKILL)


def netns_remove(name):
    for _ in range(200):
        pids = [int(pid) for pid in run("ip", "netns", "pids", name, check=False).split()]
        if not pids:
            break
        kill(pids)
        time.sleep(0.005)
    run("ip", "netns", "del", name, check=False)


def cgroup_remove(path):
    """Removes a cgroup and all below it; processes in it are killed."""
    if not os.path.isdir(path):
        return
    for directory, _, files in os.walk(path, topdown=False):
        if "cgroup.kill" in files:
            with open(os.path.join(directory, "cgroup.kill"), "w", encoding="ascii") as f:
                f.write("1")
        for _ in range(200):
            try:
                os.rmdir(directory)
                break
            except OSError:  # busy until its last process is buried
                time.sleep(0.005)


def within(path):
    """Pids of the servers that work in this directory or below it. Whoever is root there has a look, and is no server."""
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            if (os.readlink("/proc/%s/cwd" % pid) + "/").startswith(path + "/"):
                with open("/proc/%s/status" % pid, encoding="utf-8", errors="replace") as f:
                    if "\nUid:\t0\t" not in f.read():
                        found.append(int(pid))
        except OSError:
            pass
    return found


def end_within(path):
    """Kills them; returns when they are gone."""
    while True:
        pids = within(path)
        if not pids:
            return
        kill(pids)
        time.sleep(0.01)


def in_memory(directory):
    """From now on it is on a disk of its own, in memory. What the kernel has outlives all that a lab does to a machine, so a
    sync to a real disk shows nothing more, and a database makes thousands of them."""
    run("mount", "-t", "tmpfs", "-o", "mode=755", "lab", directory)


def detach_loop_device(device, directory):
    """While the device is open, it cannot be released and go to another test. One that is mounted goes with its last mount."""
    with contextlib.suppress(OSError), open(device, "rb") as opened:
        with open("/sys/block/%s/loop/backing_file" % os.path.basename(device), "rb") as f:
            if f.read().startswith(os.fsencode(directory) + b"/"):
                fcntl.ioctl(opened, LOOP_CLR_FD)


def directory_remove(path):
    """Removes a run's directory, and first the loop devices of its files, and what is mounted there."""
    for line in run("losetup", "-nlO", "NAME,BACK-FILE", check=False).splitlines():
        device, file = line.split(maxsplit=1)
        if file.startswith(path + "/"):
            detach_loop_device(device, path)
    with open("/proc/self/mounts", encoding="utf-8") as f:
        mounted = [line.split()[1] for line in f]
    for place in reversed(mounted):
        if (place + "/").startswith(path + "/"):
            run("umount", "-l", place, check=False)
    shutil.rmtree(path, ignore_errors=True)


def leftovers():
    """Removes what killed runs have left. Test programs start together, so a lock keeps them from removing the same objects."""
    lock = os.open(tempfile.gettempdir(), os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        remove_leftovers()
    finally:
        os.close(lock)


def remove_leftovers():
    for line in run("ip", "netns", "list", check=False).splitlines():
        if line and of_the_dead(line.split()[0]):
            netns_remove(line.split()[0])
    if CGROUPS:
        for name in os.listdir(CGROUPS):
            if of_the_dead(name):
                cgroup_remove(os.path.join(CGROUPS, name))
    for name in os.listdir(tempfile.gettempdir()):
        if of_the_dead(name):
            end_within(os.path.join(tempfile.gettempdir(), name))
            directory_remove(os.path.join(tempfile.gettempdir(), name))
