"""haven-nfs with the real server, on a file system of its own."""
import os
import shutil
import socket
import subprocess

import pytest

PROGRAM = os.environ["HAVEN_NFS"]
NAME = "0badcafe-home-files"


def run(*words):
    subprocess.run(words, check=True, capture_output=True, timeout=60)


def why_not():
    if os.geteuid() != 0 or subprocess.run(["losetup", "-f"], capture_output=True, check=False).returncode != 0:
        return "needs root and loop devices"
    return None if shutil.which("ganesha.nfsd") else "nfs-ganesha is not installed"


pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))


@pytest.fixture
def disk(tmp_path):
    image, point = tmp_path / "disk", tmp_path / "data"
    point.mkdir()
    run("truncate", "-s", "16M", str(image))
    run("mkfs.ext4", "-q", str(image))
    run("mount", "-o", "loop", str(image), str(point))
    yield point
    run("umount", str(point))


@pytest.fixture
def call(disk, tmp_path):
    """call(action) -> CompletedProcess."""
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        port = s.getsockname()[1]
    settings = {"name": NAME, "exports": str(disk / "home"), "squash": "Root_Squash", "address": "127.0.0.1", "state": str(disk / ".nfs"),
                "record": str(tmp_path / "record"), "port": str(port), "lease": "10"}
    env = {"OCF_RESKEY_" + name: value for name, value in settings.items()}

    def make(action):
        return subprocess.run([PROGRAM, action], env=env, capture_output=True, text=True, timeout=60, check=False)

    yield make
    make("stop")


def test_it_makes_what_is_missing_and_forgets_what_nobody_reads(call, disk):
    memory = disk / ".nfs/v4recov"
    for name in (NAME + ".kept00/client", NAME + ".lost00/a long name/its end", NAME + ".lost01", "another.lost00"):
        (memory / name).mkdir(parents=True)
    (memory / NAME).symlink_to(NAME + ".kept00")

    done = call("start")
    assert done.returncode == 0, done.stderr
    assert "haven-event:created the missing directory %s," % (disk / "home") in done.stdout and (disk / "home").is_dir()
    there = {entry.name for entry in memory.iterdir()}
    assert "another.lost00" in there and not there & {NAME + ".lost00", NAME + ".lost01"}, there
    assert call("start").stdout == "" and call("monitor").returncode == 0
    assert call("stop").returncode == 0 and call("monitor").returncode == 7
