"""Who keeps the files of one machine on another in bench/mirror: haven, lsyncd with rsync, csync2.

Each makes two machines, alpha and beta, with a disk of their own at /srv, an ext4 that was made for it. What is written into
/srv/tree on alpha is to be on beta. Each has its quickest settings that do not lose anything."""
import os
import shutil

from lab import wait_for
from lab.haven import Cluster
from lab.tools import run

TREE = "srv/tree"
GROUP = """group site {
    nodes = {alpha, beta}
    mirror /srv/tree { %s }
    address %s/24 { device = front }
}
"""
LSYNCD = """settings { nodaemon = true, insist = true, maxProcesses = 4 }
sync { default.rsync, source = "/srv/tree/", target = "%s::tree", %srsync = { archive = true, bwlimit = %d } }
"""
RSYNCD = """uid = 0
gid = 0
use chroot = no
reverse lookup = no
[tree]
path = /srv/tree
read only = no
"""
CSYNC2 = """nossl * *;
group bench { host alpha; host beta; key /etc/csync2.key; include /srv/tree; auto younger; }
"""


class Subject:
    name = title = ""
    packages: list = []
    programs: tuple = ()  # that count for its memory
    waits_for_close = False  # it notices a write only when the file is closed
    rate = 0  # the limit in MiB/s, or 0; set before start()

    def __init__(self, lab, images):
        """`images`: of the disks of alpha and beta."""
        self.lab = lab
        self.alpha, self.beta = (self.make_node(name, image) for name, image in zip(("alpha", "beta"), images))
        for machine in (self.alpha, self.beta):
            os.makedirs(self.tree(machine), exist_ok=True)

    def make_node(self, name, image):
        return self.lab.add_node(name, mounts=["disk:%s:/srv" % image] + self.mounts(name))

    def mounts(self, name):  # pylint: disable=unused-argument
        return []

    @staticmethod
    def tree(machine):
        """Its tree as this process sees it: no program has to be started to write or look there."""
        return "/proc/%d/root/%s" % (machine.init_pid, TREE)

    def start(self):
        """Returns when a change on alpha is soon on beta."""
        raise NotImplementedError

    def switch_over(self):
        """Reverses the direction, and swaps `alpha` and `beta`. Returns as soon as programs may write on the other machine."""
        raise NotImplementedError

    def wait_first(self, timeout=3600):
        path = os.path.join(self.tree(self.alpha), "first")
        with open(path, "w", encoding="ascii") as f:
            f.write("first")
        wait_for(lambda: os.path.exists(os.path.join(self.tree(self.beta), "first")), timeout, "the first file", 0.1)

    def log(self):
        """The end of what its programs have said."""
        text = ""
        for machine in (self.alpha, self.beta):
            for name in sorted(os.listdir(machine.directory)):
                if name.endswith(".log"):
                    with open(os.path.join(machine.directory, name), encoding="utf-8", errors="replace") as f:
                        text += "--- %s: %s\n%s" % (machine.name, name, f.read()[-2000:])
        return text


class Haven(Subject):
    name = title = "haven"
    programs = ("haven",)

    def start(self):
        group = GROUP % ("rate = %dM" % self.rate if self.rate else "", self.lab.floating())
        self.cluster = Cluster(self.lab, 2, arbiter="none", service=None, watch=False, groups=[group])
        self.cluster.start(timeout=3600)
        self.cluster.wait_group("site", "alpha", timeout=3600)
        self.wait_first()

    def switch_over(self):
        self.alpha, self.beta = self.beta, self.alpha
        self.cluster.move_when_fit("site", self.alpha.name)


class Lsyncd(Subject):
    name, title = "lsyncd", "lsyncd with rsync"
    packages = ["lsyncd", "rsync"]
    programs = ("lsyncd", "rsync")
    delay = "delay = 0, "
    waits_for_close = True

    def launch(self):
        settings = LSYNCD % (self.beta.address["front"], self.delay, self.rate * 1024)
        for machine, name, text in ((self.alpha, "lsyncd.lua", settings), (self.beta, "rsyncd.conf", RSYNCD)):
            with open(os.path.join(machine.directory, name), "w", encoding="ascii") as f:
                f.write(text)
        self.daemons = [
            self.beta.start("rsyncd", "rsync", "--daemon", "--no-detach", "--config", os.path.join(self.beta.directory, "rsyncd.conf")),
            self.alpha.start("lsyncd", "lsyncd", "-nodaemon", os.path.join(self.alpha.directory, "lsyncd.lua"))]

    def switch_over(self):
        for daemon in self.daemons:
            daemon.stop()
        self.alpha, self.beta = self.beta, self.alpha
        self.launch()

    def start(self):
        self.launch()
        self.wait_first()
        wait_for(lambda: not any(program == "rsync" for _, program, _ in self.alpha.processes().values()), 3600,
                 "the first rsync, which compares all files", 1)


class LsyncdAsInstalled(Lsyncd):
    """It gathers changes for 15 seconds."""
    name, title, delay = "lsyncd-default", "lsyncd, default delay", ""


class Csync2(Subject):
    """It looks when it is called, which is mostly cron's part. Here it is called again a second after it has ended."""
    name, title = "csync2", "csync2, each second"
    packages = ["csync2", "libsqlite3-0"]
    programs = ("csync2",)

    def mounts(self, name):
        disk = os.path.join(self.lab.directory, name + "-etc")
        run("cp", "-a", "/etc", disk)
        os.makedirs(disk + "-db")
        for file, text in (("csync2.cfg", CSYNC2), ("csync2.key", "k" * 64 + "\n"),
                           ("hosts", "127.0.0.1 localhost\n10.77.0.1 alpha\n10.77.0.2 beta\n")):
            with open(os.path.join(disk, file), "w", encoding="ascii") as f:
                f.write(text)
        os.chmod(os.path.join(disk, "csync2.key"), 0o600)
        os.makedirs("/var/lib/csync2", exist_ok=True)
        return ["bind:%s:/etc" % disk, "bind:%s-db:/var/lib/csync2" % disk]

    def start(self):
        for machine in (self.alpha, self.beta):  # what is there is the same on both
            machine.run("csync2", "-cIr", "/srv/tree", check=False, timeout=3600)
        self.beta.start("csync2d", "csync2", "-ii")
        self.alpha.start("csync2", "sh", "-c", "while :; do csync2 -x; sleep 1; done")
        self.wait_first()


ALL = {kind.name: kind for kind in (Haven, Lsyncd, Csync2, LsyncdAsInstalled)}


def missing(kind):
    """Why it cannot be measured here, or None."""
    absent = [p for p in kind.programs if p != "haven" and not shutil.which(p)]
    return "no %s here" % ", ".join(absent) if absent else None
