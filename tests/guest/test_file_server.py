"""The kernel's NFS and SMB clients write to the server of docs/file-server.md, through a switchover, a power cut and a reboot.

With -s, the tests print the clients' pauses. HAVEN_ROUNDS repeats the three events, and HAVEN_NFS_LEASE sets `lease`."""
import os
import re
import statistics

import pytest

import file_server
from file_server import FILES, blocks, follow
from guest import drbd_storm
from guest.cluster import SOCKET
from guest.drbd_pair import LVM, VOLUMES
from lab import wait_for
from lab.haven import CALM, haven_program
from lab.tools import run
from lab.witness import Witness

pytestmark = [pytest.mark.memory, pytest.mark.skipif(bool(file_server.MISSING), reason="not installed: %s" % file_server.MISSING)]

# Logs a line with the time after each synced step. "append" keeps one file open and locked, and sends five records to the server before
# it syncs them. "create" makes a new file for each step. Only an SMB client may see an error, after which it repeats the step.
WRITER = """import fcntl, os, sys, time, traceback
mode, path, log = sys.argv[1:]
log, step = open(log, "w", buffering=1), 0
if mode == "append":
    file = os.open(path, os.O_RDWR | os.O_CREAT)
    fcntl.lockf(file, fcntl.LOCK_EX)
while True:
    try:
        if mode == "create":
            file = os.open("%s.%d" % (path, step), os.O_RDWR | os.O_CREAT)
        for i in range(5):
            time.sleep(0.05)
            assert os.pwrite(file, b"%07d\\n" % step * 512, 4096 * (i if mode == "create" else 5 * step + i)) == 4096
            os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
        os.fsync(file)
        if mode == "create":
            os.close(file)
        print(time.monotonic(), file=log)
        step += 1
    except OSError:
        print("error", repr(traceback.format_exc()), file=log)
"""
VERIFY = """import sys
mode, path, steps = sys.argv[1:]
file = open(path, "rb") if mode == "append" else None
for step in range(int(steps)):
    data = file.read(20480) if file else open("%s.%d" % (path, step), "rb").read()
    assert data == b"%07d\\n" % step * 2560, "step %d of %s is lost" % (step, steps)
"""
WRITERS = {"nfs-append": ("append", "home/log"), "nfs-create": ("create", "home/new"), "smb-append": ("append", "office/log")}


class Client:
    def __init__(self, guest):
        self.guest = guest
        guest.wait()
        guest.run("mkdir -p /home /office; cat >/run/writer.py <<'END'\n%sEND" % WRITER)
        (_, commands), = blocks("Connect the clients")
        guest.run("set -e\n" + commands + "grep -q old /home/old; grep -q old /office/old", timeout=120)
        # With another minor version, this mount is a second client of the server. It stays idle.
        guest.run("mkdir /idle; mount -t nfs4 -o vers=4.1 %s:%s/home /idle; cat /idle/old" % (file_server.ADDRESS, FILES))
        for name, (mode, path) in WRITERS.items():
            guest.run(": >{0}/{1}; setsid python3 /run/writer.py {2} /{3} {0}/{1} >/dev/null 2>&1 &".format(
                guest.directory, name, mode, path))
        self.wait_progress()

    def times(self, name):
        lines = self.guest.text(name).split("\n")[:-1]
        errors = [line for line in lines if line.startswith("error")]
        assert not errors or name.startswith("smb"), "%s: %s" % (name, errors[0])
        return [float(line) for line in lines if line not in errors]

    def steps(self):
        return {name: len(self.times(name)) for name in WRITERS}

    def wait_progress(self):
        before = self.steps()
        wait_for(lambda: all(count > before[name] + 3 for name, count in self.steps().items()), 120,
                 lambda: "all writers continue: from %s to %s" % (before, self.steps()), 0.5)

    def verify(self, server):
        for name, steps in self.steps().items():
            server.sh("python3 - %s %s/%s %d <<'END'\n%sEND" % (WRITERS[name][0], FILES, WRITERS[name][1], steps, VERIFY))


def write_through_faults(c, client, reboot, power_on):
    pauses, texts = {}, set()

    def grace_has_ended(node):
        resources = ((node.status() or {}).get("groups") or [{}])[0].get("resources", [])
        text, = [r["text"] for r in resources if r["kind"] == "nfs" and r["state"] == "started"] or [None]
        texts.add(text)
        return text == ""

    for event in ["switchover", "power cut", "reboot"] * int(os.environ.get("HAVEN_ROUNDS", "1")):
        wait_ready(c)
        old, before = c.owner("files"), client.steps()
        new = c["beta" if old == "alpha" else "alpha"]
        {"switchover": lambda _: c.haven("move", "files", timeout=180), "power cut": c.power_cut, "reboot": reboot}[event](old)
        wait_for(lambda node=new: grace_has_ended(node), 120, c.story, 1)
        client.wait_progress()
        client.verify(new)
        for name, first in before.items():
            times = client.times(name)[first - 1:]
            pauses.setdefault((event, name), []).append(max(b - a for a, b in zip(times, times[1:])))
        counts = re.findall(r"reclaim complete\((\d+)\) clid count\((\d+)\)", new.sh("cat $(find /run/haven -name '*nfs*.log')").stdout)
        assert counts[-1] == ("2", "2") and counts[-2:-1] != [("2", "2")], "the grace period ends when both clients are back"
        if event != "switchover":
            power_on(old)
    for key, seconds in pauses.items():
        print("%-10s %-10s" % key, "median %.1f s of" % statistics.median(seconds), " ".join("%.1f" % s for s in seconds))
    print("SMB errors:", re.findall(r"\[Errno \d+\]", client.guest.text("smb-append")))
    assert any(text and "grace period" in text for text in texts), "the status shows the grace period"


def wait_ready(c):
    c.wait_status(lambda s: all(n["state"] == "online" for n in s["nodes"]) and s["groups"] and s["groups"][0]["state"] == "started"
                  and all(copy["counts"] for copy in s["groups"][0].get("copies", [])), "both nodes can serve", timeout=240)


def make_client(guest):
    client = guest("client", memory=192, modules=["nfsv4", "cifs"], networks=["front"])
    client.boot()
    return client


def test_on_a_shared_disk(lab, guest):
    c = file_server.on_shared_disk(lab, timing=CALM)
    machine = make_client(guest)

    def apply(old, new):
        c.text = c.text.replace(old, new)
        c.configure("alpha")
        c.haven("apply", node="alpha")

    def power_on(name):
        c.switch.release(name)
        c.power_on(name)

    if "HAVEN_NFS_LEASE" in os.environ:
        apply("nfs home {", "nfs home { lease = %s " % os.environ["HAVEN_NFS_LEASE"])
    client = Client(machine)
    server = c.machine("alpha").pids("ganesha.nfsd")
    one, two = "export = %s/home " % FILES, "export = {%s/home, %s/new} " % (FILES, FILES)
    apply(one, two)
    wait_for(lambda: machine.run("mkdir -p /new; mount -t nfs4 %s:%s/new /new && umount /new" % (file_server.ADDRESS, FILES),
                                 check=False).returncode == 0, 30, "the new export can be mounted", 1)
    apply(two, one)
    wait_for(lambda: c["alpha"].log().count("reloaded the exports") == 2, 30, "the export is removed")
    client.wait_progress()
    assert c.machine("alpha").pids("ganesha.nfsd") == server
    write_through_faults(c, client, c.shut_down, power_on)


class Node(drbd_storm.Node):
    def sh(self, text):
        """Guests have no systemd, so smbd is a `process`. drbdadm asks for a confirmation on a terminal, and exits with 20 if its
        lock is held."""
        config = self.cluster.config_path(self.name)
        text = text.replace("service smbd { }", 'process smbd { command = "/usr/sbin/smbd --foreground --no-process-group" }')
        text = text.replace("/etc/haven/haven.conf", config)
        text = re.sub("drbdadm create-md .*", r"until echo yes | script -qec '\g<0>' /dev/null; do [ $? = 20 ]; done", text)
        text = text.replace("# reports that the group is blocked", "| grep blocked")
        return self.machine.run("set -e; systemctl() { :; }; haven() { HAVEN_CONFIG=%s %s -s %s \"$@\"; }\n%s" % (
            config, haven_program(), SOCKET, text), timeout=180)


class Pair(drbd_storm.Pair):
    node_kind = Node


def prepare(guest):
    """Restores what a guest loses at each boot."""
    drbd_storm.DrbdStorm.prepare(guest)
    guest.run("%s\n%s[ ! -e %s/smb.conf ] || cp %s/smb.conf /etc/samba" % (VOLUMES, file_server.INSTALL, guest.directory, guest.directory))


@pytest.mark.skipif(drbd_storm.why_not() is not None or not LVM, reason=str(drbd_storm.why_not() or "LVM is not installed"))
def test_on_drbd(lab, guest):
    servers = []
    for name in ("alpha", "beta"):
        data, state = (os.path.join(lab.directory, name + suffix) for suffix in (".data", ".state"))
        run("truncate", "-s", "96M", data)
        run("mkfs.ext4", "-q", state, "32M")
        servers.append(guest(name, memory=384, modules=["drbd", "dm-mod", "dm-snapshot"], disks=[data, state]))
    witness = Witness(lab)
    c = Pair(lab, servers, prepare, arbiter=witness.arbiter(), timing={"heartbeat": "1s", "dead": "10s"}, groups=[])
    witness.serve("lab", c.key_path)
    witness.start()
    c.start(wait=False)
    c["alpha"].sh(file_server.OLD_SERVER % {"disk": "/dev/vg0/files"})
    c["beta"].sh("lvextend -L +56M /dev/vg0/files")
    follow(c, blocks("Prepare the servers"))
    for server in servers:
        server.run("cp /etc/samba/smb.conf {0}; sync {0}/smb.conf".format(server.directory))
    (_, group), _ = blocks("With a shared disk")
    (_, lines), commands = blocks("With DRBD")
    c.wait_node("beta", "online", timeout=120)
    follow(c, [("file", re.sub(r" *filesystem .*\n", lines, group)), commands])
    c.wait_group("files", "alpha", timeout=240)
    c["alpha"].sh("resize2fs /dev/drbd0")  # Makes room for the clients.

    def reboot(name):
        c[name].stop()
        c.power_cut(name)

    write_through_faults(c, Client(make_client(guest)), reboot, c.power_on)
