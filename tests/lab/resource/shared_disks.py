"""Disks that several machines share, made of loop devices."""
import os
import subprocess

import pytest

from lab.health import wait_healthy
from lab.nodes import sh
from lab.switch import Switch
from lab.tools import run


def losetup(*words):
    return subprocess.run(["losetup", *words], capture_output=True, text=True, check=False)


@pytest.fixture
def disk(lab):
    """disk(server) -> its device: each has its own way to the same disk, and a cache of its own, as machines have."""
    if losetup("-f").returncode != 0:
        pytest.skip("there are no loop devices")
    image, made = os.path.join(lab.directory, "array"), []
    run("truncate", "-s", "600M", image)
    run("mkfs.ext4", "-q", "-O", "mmp", "-E", "mmp_update_interval=1", image)

    def attach(server):
        made.append(losetup("-f", "--show", image).stdout.strip())
        os.symlink(made[-1], server.root + "/var/disk")

    yield attach
    for device in made:
        losetup("-d", device)


@pytest.fixture
def attach(lab):
    """attach(name) -> a new loop device for the disk image of that name, which is created at its first use."""
    if subprocess.run(["losetup", "-f"], capture_output=True, check=False).returncode != 0:
        pytest.skip("there are no loop devices")
    devices = []

    def make(name, size="16M", mkfs=True, options=()):
        image = os.path.join(lab.directory, name + ".image")
        if not os.path.exists(image):
            run("truncate", "-s", size, image)
            if mkfs:
                run("mkfs.ext4", "-q", image)
        devices.append(run("losetup", "-f", "--show", *options, image).strip())
        return devices[-1]

    yield make
    for device in devices:
        subprocess.run(["losetup", "-d", device], check=False)


@pytest.fixture
def shared(lab, cluster, attach):
    """shared(resources, disks) -> a healthy pair whose group "files" runs on alpha. Each disk is /run/NAME on both nodes."""
    switch = Switch(lab)

    def make(resources, disks):
        c = switch.cluster = cluster(arbiter="none", service=None, extra=switch.text(),
                                     groups=["group files {\n nodes = {alpha, beta}\n failback = manual\n %s\n}\n" % resources])
        for name in c.nodes:
            sh(c, name, "mount -t tmpfs none /mnt; echo 127.0.0.1 localhost %s >/run/hosts; mount --bind /run/hosts /etc/hosts" % name)
            for disk in disks:
                sh(c, name, "ln -s %s /run/%s" % (attach(disk), disk))
        c.start(timeout=120)
        c.move_when_fit("files", "alpha")
        wait_healthy(c)
        return c

    yield make
    switch.end()
