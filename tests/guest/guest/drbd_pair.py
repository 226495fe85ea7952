"""Two guests with a disk that DRBD replicates."""
import json
import os
import shutil

from lab import wait_for
from lab.haven import haven_program, havend_program
from lab.tools import run
from lab.witness import Witness

from . import Guest
from .rows import database

CONFIG = """
cluster lab { key = /run/key  heartbeat = 300ms  dead = %(dead)s }
node alpha { address = {%(alpha)s} }
node beta { address = {%(beta)s} }
%(witness)s
group files {
    nodes = {alpha, beta}
    failback = manual
    drbd files { disk = %(disk)s  keep = %(keep)s }
    filesystem /guest-data { device = /dev/drbd0 }
    process rows { command = "%(database)s" }
    address %(floating)s/24 { device = front }
}
"""
# With LVM below, what only one node has is kept.
LVM = shutil.which("lvm") is not None
DISK = "/dev/vg0/files" if LVM else "/dev/ubda"
VOLUMES = """mkdir -p /etc/lvm /run/lvm /run/lock/lvm
echo 'devices { types = ["ubd", 16]  use_devicesfile = 0 } activation { udev_sync = 0  udev_rules = 0  monitoring = 0 }' >/etc/lvm/lvm.conf
: >/etc/lvm/lvmlocal.conf
vgs vg0 >/dev/null 2>&1 || { vgcreate -y vg0 /dev/ubda && lvcreate -y -Zn -Wn -n files -L 32M vg0; } >/dev/null
vgchange -ay vg0 >/dev/null; vgmknodes >/dev/null"""
WHO_WAITS = "ps -eLo pid,stat,wchan:30,args | awk '$2 ~ /^[DZT]/ || /haven/'; grep . /sys/block/ubd?/inflight; dmesg | tail -n 30"


class Pair:
    """alpha and beta, each with a disk to be copied and one that keeps what haven remembers."""

    def __init__(self, lab, size="64M", first=":", dead="5s"):
        self.lab, self.guests = lab, {}
        for name in ("alpha", "beta"):
            data, state = (os.path.join(lab.directory, name + suffix) for suffix in (".data", ".state"))
            run("truncate", "-s", size if LVM else "32M", data)
            run("truncate", "-s", "32M", state)
            run("mkfs.ext4", "-q", state)
            # Each LVM command locks its memory, and those of haven and of a test can run at the same time.
            self.guests[name] = Guest(lab, name, memory=256, modules=["drbd", "dm-mod", "dm-snapshot", "dm-delay"], disks=[data, state])
            self.guests[name].boot()
        witness = self.witness = Witness(lab)
        key = os.path.join(lab.directory, "key")
        run(haven_program(), "keygen", key)
        witness.serve("lab", key)
        witness.start()
        for g in self.guests.values():
            run("cp", "-p", key, g.directory)
            self.write(g, "haven.conf", CONFIG % {
                "alpha": self.guests["alpha"].address6["front"], "beta": self.guests["beta"].address6["front"],
                "witness": witness.arbiter(), "floating": lab.floating(), "database": database("/guest-data"), "disk": DISK,
                "keep": "yes" if LVM else "no", "dead": dead})
        for name in self.guests:
            self.start(name, "%s\n%s init -n %s --state-dir /var/lib/lab/haven" % (first.replace("NODE", name), haven_program(), name))

    @staticmethod
    def write(g, name, text):
        with open(os.path.join(g.directory, name), "w", encoding="utf-8") as f:
            f.write(text)

    def start(self, name, first=":"):
        g = self.guests[name]
        g.wait()
        g.run("""mkdir -p /run/haven /run/drbd /var/lib/drbd /var/lib/lab
            cp -p %s/key /run
            mount -w /dev/ubdb /var/lib/lab
            %s
            %s""" % (g.directory, VOLUMES if LVM else ":", first))
        g.serve("havend", "%s -c %s/haven.conf -n %s -f --run-dir /run/haven --state-dir /var/lib/lab/haven" % (
            havend_program(), g.directory, name))

    def haven(self, name, words, check=True):
        return self.guests[name].run("%s -s /run/haven/haven.sock %s" % (haven_program(), words), check=check)

    def status(self, name):
        done = self.haven(name, "status --json", check=False)
        return json.loads(done.stdout)["groups"][0] if done.returncode == 0 else {"node": None, "state": "", "copies": []}

    def roles(self):
        """Who has the group, and the other one; all is well."""
        owner = self.status("alpha")["node"]
        self.wait_in_step(owner)
        self.witness.wait_state("lab", "voter", 60)
        return owner, "beta" if owner == "alpha" else "alpha"

    def story(self):
        parts = []
        for name, g in self.guests.items():
            if g.powered:
                parts.append(g.run("%s -s /run/haven/haven.sock status; cat /proc/drbd; tail -n 30 %s/havend.log; %s" % (
                    haven_program(), g.directory, WHO_WAITS), check=False).stdout)
        return "\n".join(parts)

    def wait_on(self, owner, seen_by=None, timeout=180):
        def is_there():
            s = self.status(seen_by or owner)
            return s["state"] == "started" and s["node"] == owner
        wait_for(is_there, timeout, lambda: "%s has the disk\n%s" % (owner, self.story()), 0.5)

    def wait_in_step(self, owner, timeout=180):
        wait_for(lambda: [c["counts"] for c in self.status(owner)["copies"]] == [True, True], timeout,
                 lambda: "both copies count\n" + self.story(), 0.5)


def restart_havend(guest):
    guest.run("pid=$(pgrep -o -x havend); kill $pid; while [ -d /proc/$pid ]; do sleep 0.5; done", timeout=120)
    guest.serve("havend", "%s -c %s/haven.conf -n %s -f --run-dir /run/haven --state-dir /var/lib/lab/haven" % (
        havend_program(), guest.directory, guest.name))
