"""haven-nfs with the real server, on a file system of its own."""
import ctypes
import os
import shutil
import socket
import struct
import subprocess
import time

import pytest

PROGRAM = os.environ["HAVEN_NFS"]
NAME = "0badcafe-home-files"
CLONE_NEWNET = 0x40000000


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
def private_network():
    """A network namespace with only a loopback interface, for a server that listens on all addresses."""
    libc = ctypes.CDLL(None)
    with open("/proc/thread-self/ns/net", "rb") as original:
        if libc.unshare(CLONE_NEWNET) != 0:
            pytest.skip("cannot create a network namespace")
        try:
            run("ip", "link", "set", "lo", "up")
            run("ip", "address", "add", "127.0.0.2/8", "dev", "lo")  # getaddrinfo() does not count 127.0.0.1 as a configured address
            yield
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0


@pytest.fixture
def port():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


def lookup(port, path, source):
    """The status of PUTROOTFH and one LOOKUP for each component of the path, for a client at the address `source`."""
    names = [name.encode() for name in path.parts[1:]]
    request = struct.pack(">19I", 1, 0, 2, 100003, 4, 1, 1, 20, 0, 0, 0, 0, 0, 0, 0, 0, 0, len(names) + 1, 24)
    request += b"".join(struct.pack(">2I", 15, len(name)) + name + bytes(-len(name) % 4) for name in names)
    with socket.create_connection(("127.0.0.1", port), 30, (source, 0)) as s:
        s.sendall(struct.pack(">I", 0x80000000 | len(request)) + request)
        return struct.unpack(">8I", s.makefile("rb").read(32))[7]


@pytest.fixture
def call(disk, tmp_path, port):
    """call(action, **settings) -> CompletedProcess. The settings stay in effect for later calls."""
    settings = {"name": NAME, "exports": str(disk / "home"), "squash": "Root_Squash", "address": "127.0.0.1", "state": str(disk / ".nfs"),
                "record": str(tmp_path / "record"), "port": str(port), "lease": "10", "filesystems": str(disk)}

    def make(action, **changed):
        settings.update(changed)
        env = {"OCF_RESKEY_" + name: value for name, value in settings.items()}
        return subprocess.run([PROGRAM, action], env=env, capture_output=True, text=True, timeout=60, check=False)

    yield make
    make("stop")


def test_it_makes_what_is_missing_and_forgets_what_nobody_reads(call, disk):
    memory = disk / ".nfs/v4recov"
    for name in (NAME + ".kept00/client", NAME + ".lost00/a long name/its end", NAME + ".lost01", "another.lost00"):
        (memory / name).mkdir(parents=True)
    (memory / NAME).symlink_to(NAME + ".kept00")
    (memory / "node0.kept00").mkdir()
    (memory / "node0.lost00").mkdir()
    (memory / "node0").symlink_to("node0.kept00")

    done = call("start")
    assert done.returncode == 0, done.stderr
    assert "haven-event:created the missing directory %s," % (disk / "home") in done.stdout and (disk / "home").is_dir()
    there = {entry.name for entry in memory.iterdir()}
    assert "another.lost00" in there and not there & {NAME + ".lost00", NAME + ".lost01", "node0.lost00"}, there
    assert call("start").stdout == "" and call("monitor").returncode == 0
    assert call("stop").returncode == 0 and call("monitor").returncode == 7


@pytest.mark.parametrize("clients, admitted, refused", [("0.0.0.0/0\n::/0", "127.0.0.2", None), ("127.0.0.2", "127.0.0.2", "127.0.0.3")])
def test_a_symbolic_link_is_exported_to_the_listed_clients(call, disk, port, clients, admitted, refused):
    (disk / "home").mkdir()
    (disk / "link").symlink_to("home")
    done = call("start", exports=str(disk / "link"), clients=clients)
    assert done.returncode == 0, done.stderr
    assert lookup(port, disk / "link", admitted) == 0
    assert refused is None or lookup(port, disk / "link", refused) != 0
    assert call("monitor").returncode == 0


def test_a_wildcard_address_admits_only_the_listed_clients(private_network, call, disk, port):
    done = call("start", address="0.0.0.0", clients="127.0.0.2")
    assert done.returncode == 0, done.stderr
    assert lookup(port, disk / "home", "127.0.0.2") == 0
    assert lookup(port, disk / "home", "127.0.0.3") != 0
    assert call("monitor").returncode == 0


def test_a_server_without_any_export_does_not_start(call, disk, tmp_path):
    (tmp_path / "local").mkdir()
    (disk / "home").symlink_to(tmp_path / "local")
    done = call("start")
    assert done.returncode == 1 and "outside the group's file systems" in done.stderr, done.stderr


def test_a_group_without_file_systems_follows_no_link(call, disk, tmp_path):
    (disk / "plain").mkdir()
    assert call("start", exports=str(disk / "plain"), filesystems="").returncode == 0
    assert call("stop").returncode == 0
    (disk / "link").symlink_to("plain")
    done = call("start", exports=str(disk / "link"))
    assert done.returncode == 1 and "outside the group's file systems" in done.stderr, done.stderr


def test_the_health_check_reports_a_missing_export_and_a_full_disk(call, disk, tmp_path):
    (tmp_path / "local").mkdir()
    (disk / "link").symlink_to(tmp_path / "local")
    done = call("start", exports="%s/home\n%s/link" % (disk, disk))
    assert done.returncode == 0, done.stderr
    done = call("monitor")
    assert done.returncode == 190 and "nfs-export-unavailable::%s/link " % disk in done.stdout, done
    assert "nfs-state-unwritable" not in done.stdout
    subprocess.run(["dd", "if=/dev/zero", "of=%s/home/large" % disk, "bs=64k"], capture_output=True, check=False)
    assert "nfs-state-unwritable" in call("monitor").stdout


def test_the_health_check_reloads_changed_exports(call, disk, port, tmp_path):
    assert call("start", clients="127.0.0.2").returncode == 0
    server = (tmp_path / "record").read_text()
    assert "reloaded" not in call("monitor").stdout

    done = call("monitor", exports="%s/home\n%s/new/projects" % (disk, disk))
    assert done.returncode == 0 and "reloaded the exports" in done.stdout, done
    assert lookup(port, disk / "new/projects", "127.0.0.2") == 0
    assert call("monitor", clients="127.0.0.3").returncode == 0
    assert lookup(port, disk / "home", "127.0.0.2") != 0 and lookup(port, disk / "home", "127.0.0.3") == 0
    assert call("monitor", exports=str(disk / "new/projects")).returncode == 0
    assert lookup(port, disk / "home", "127.0.0.3") != 0

    (disk / "file").touch()
    done = call("monitor", exports="%s/new/projects\n%s/file" % (disk, disk))
    assert done.returncode == 190 and "nfs-export-unavailable" in done.stdout, done
    assert lookup(port, disk / "new/projects", "127.0.0.3") == 0
    assert (tmp_path / "record").read_text() == server


def test_the_grace_period_is_reported_while_a_client_is_missing(call, disk):
    assert call("start").returncode == 0
    deadline = time.monotonic() + 20
    while "haven-state:" in call("monitor").stdout:
        assert time.monotonic() < deadline, "a server without clients ends its grace period"
    assert call("stop").returncode == 0
    link, = (entry for entry in (disk / ".nfs/v4recov").iterdir() if entry.is_symlink())
    (link / "::ffff:127.0.0.2-(6:client)").mkdir()
    assert "haven-state:in its grace period" in call("start").stdout
    assert "haven-state:in its grace period" in call("monitor").stdout
