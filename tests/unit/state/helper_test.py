"""The programs that havend starts: each says its release, and whose havend has started it if that is another."""
import os
import socket
import subprocess

import pytest

HELPERS = os.environ["HAVEN_HELPERS"].split(":")
VERSION = os.environ["HAVEN_VERSION"]


def started(program, release=None):
    """As havend starts it: a socket is descriptor 3. It is closed at once, so the helper ends."""
    ours, its = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    ours.close()
    environment = {"HAVEN_RELEASE": release} if release else {}
    done = subprocess.run([program, "--help"], preexec_fn=lambda: os.dup2(its.fileno(), 3), pass_fds=[3], env=environment,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
    its.close()
    return done.stderr


@pytest.mark.parametrize("program", HELPERS, ids=os.path.basename)
def test_it_says_its_release(program):
    said = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=60)
    assert (said.returncode, said.stdout, said.stderr) == (0, f"{os.path.basename(program)} {VERSION}\n", "")


@pytest.mark.parametrize("program", HELPERS, ids=os.path.basename)
def test_it_tells_of_a_havend_of_another_release(program):
    name = os.path.basename(program)
    cure = "run 'haven restart' to switch havend to the installed release\n"
    assert f"{name} {VERSION} was started by havend 0.0.9; {cure}" in started(program, "0.0.9")
    assert f"{name} {VERSION} was started by havend of an earlier release; {cure}" in started(program)
    assert "haven restart" not in started(program, VERSION)
