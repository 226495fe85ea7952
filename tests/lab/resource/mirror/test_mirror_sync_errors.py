"""A mirror reports a file system that cannot be flushed, and recovers without a command."""
import os
import shutil
import subprocess
import time

import pytest

from lab import wait_for
from lab.haven import haven_program
from mirror_site import PATIENCE, Site

SYNCFS = """#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>
int syncfs(int fd) { return access("/mnt/fail", F_OK) ? syscall(SYS_syncfs, fd) : (errno = EIO, -1); }
"""


def install_programs(directory):
    """Returns a havend whose haven-mirror cannot sync while /mnt/fail exists. Helpers do not inherit the environment."""
    built = os.path.dirname(os.path.realpath(haven_program()))
    os.mkdir(directory)
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", directory + "/syncfs.so", "-"], input=SYNCFS, text=True, check=True)
    for name in set(os.listdir(built)) - {"haven-mirror"}:
        (shutil.copy if name in ("havend", "haven-core") else os.symlink)(os.path.join(built, name), os.path.join(directory, name))
    with open(directory + "/haven-mirror", "w", encoding="utf-8") as f:
        f.write('#!/bin/sh\nLD_PRELOAD=%s/syncfs.so exec %s/haven-mirror "$@"\n' % (directory, built))
    os.chmod(f.name, 0o755)
    return directory + "/havend"


@pytest.mark.parametrize("node", ["alpha", "beta"])
def test_a_failed_sync_is_reported_until_the_disk_works(cluster, node):
    def faulty_cluster(*args, **settings):
        c = cluster(*args, **settings)
        c[node].program = install_programs(os.path.join(c.machine(node).directory, "bin"))
        return c

    def reported():
        return "mirror-sync-failed" in s.haven(node, "health", "--json", check=False).stdout

    s = Site(faulty_cluster)
    s.wait_alike("alpha")
    s.sh(node, "touch /mnt/fail")
    s.sh("alpha", "echo paid >order")
    wait_for(reported, 60, "the problem is raised")
    s.sh(node, "rm /mnt/fail")
    wait_for(lambda: not reported(), PATIENCE, "the problem ends")
    s.wait_replicated("alpha", time.monotonic())
    assert s.c[node].log().count("cannot flush the files to disk") == 1


def test_replica_waits_while_its_undo_record_is_unreadable(cluster):
    s = Site(cluster)
    s.wait_alike("alpha")
    s.c["beta"].stop()
    s.sh("beta", "ln -s /proc/1/mem /mnt/.haven/www/new/patch")  # Reading that file fails with EIO.
    s.c["beta"].start()
    s.wait_text("beta", "cannot undo an interrupted update")
    s.sh("beta", "rm /mnt/.haven/www/new/patch")
    s.sh("alpha", "echo new >file")
    s.wait_identical("alpha")
