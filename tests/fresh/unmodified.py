"""Machines with an unmodified Debian and haven's own packages. tests/fresh/README.md describes their use and their limits."""
import glob
import os
import shutil
import subprocess
import threading
import uuid

import cache
import repository
from lab import Machine, now, sweep, wait_for
from lab.disks import Disk
from lab.tools import run
from root import RELEASE, bootstrap

# With the packages of priority "important", this is about what Debian's installer leaves on a server.
STANDARD = ["ca-certificates", "curl", "dbus", "libpam-systemd", "needrestart", "openssh-server", "psmisc"]
# These units use the internet or the host's disks and console. All other units for hardware skip themselves in a container.
MASKED = ["apt-daily.timer", "apt-daily-upgrade.timer", "console-getty.service", "e2scrub_all.timer", "e2scrub_reap.service",
          "fstrim.timer", "getty-static.service", "systemd-remount-fs.service"]
REPOSITORIES = ["debian", "haven", "updates"]
DISK_SIZE = "4G"
EXIT_REBOOT = 3  # of tests/lab/nodeinit.c
ENVIRONMENT = ["env", "-i", "-C", "/root", "HOME=/root", "USER=root", "TERM=dumb", "LC_ALL=C.UTF-8", "DEBIAN_FRONTEND=noninteractive",
               "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]
POWER = threading.RLock()  # Machines reboot in threads of their own, and share the lab's switch.

DOWNLOAD = """set -e; chroot "$1" apt-get install -y -q --download-only --no-install-recommends {available}
mv "$1"/var/cache/apt/archives/*.deb {directory}"""
FINISH = """cd "$0"; rm -f etc/apt/apt.conf.d/99mmdebstrap etc/dpkg/dpkg.cfg.d/99mmdebstrap; : >etc/resolv.conf; : >etc/apt/sources.list
for unit in {masked}; do ln -sf /dev/null etc/systemd/system/$unit; done
for name in {repositories}; do
    mkdir -p srv/packages/$name; echo "deb [trusted=yes] file:/srv/packages/$name ./" >>etc/apt/sources.list
done""".format(masked=" ".join(MASKED), repositories=" ".join(REPOSITORIES))
PERSONALIZE = """mount -o loop "$0" "$1"; cd "$1/etc"; echo "$2" >hostname; echo "127.0.1.1 $2" >>hosts; echo "$3" >machine-id
cat >network/interfaces"""
INTERFACE = """
auto {net}
iface {net} inet static
    address {address}/24
{gateway}iface {net} inet6 static
    address {address6}/64
    dad-attempts 0
"""


def installation(release, packages, available):
    """A directory with `disk`, the image of a root with these packages, and with `debian`, a repository of the installed and the
    available packages."""
    def make(directory):
        root, debs = directory + "/root", directory + "/debian"
        os.mkdir(debs)
        bootstrap(root, release, packages, [DOWNLOAD.format(available=" ".join(available), directory=debs)],
                  ["--variant=important", "--skip=essential/unlink"])
        for path in glob.glob(debs + "/*%3a*"):  # apt would decode the epoch's colon in a file name.
            os.rename(path, path.replace("%3a", "."))
        repository.index(debs)
        run("sh", "-ec", FINISH, root)
        run("mkfs.ext4", "-q", "-b", "4096", "-d", root, directory + "/disk", DISK_SIZE)
        shutil.rmtree(root)

    return cache.cached("root-" + release, (packages, available, FINISH, DISK_SIZE), make)


class RootDisk(Disk):
    """A copy of an image. nodeinit mounts it."""

    def __init__(self, image, original):
        self.image, self.path, self.fs, self.root = image, "/", "ext4", None
        run("cp", "--sparse=always", original, image)

    def mount(self, machine):
        self.root = os.open(machine.path("/"), os.O_RDONLY | os.O_DIRECTORY)


class Debian:
    """Makes the machines of one release in a lab. They share their repositories of haven's packages and of updates."""

    def __init__(self, lab, release=RELEASE, commit=None):
        """With `commit`, the machines get that commit's packages of haven instead of those of the working tree."""
        self.lab, self.release = lab, release
        self.haven = repository.packages_of_commit(release, commit) if commit else repository.haven_packages(release)
        self.updates = os.path.join(lab.directory, "updates-" + release)
        self.sources = {self.haven}
        self.published = 0
        os.mkdir(self.updates)
        repository.index(self.updates)

    def add(self, name, number, packages=(), available=(), haven=("haven",), boot_seconds=0, kind=None):
        """Boots a new machine, on which Debian's `packages` and the packages `haven` are installed. apt-get can install those that are
        `available`. `boot_seconds` is the time that firmware and kernel would need at each reboot."""
        kind = kind or DebianMachine
        wanted = sorted({*STANDARD, *kind.packages, *repository.haven_dependencies(self.haven), *packages})
        made = installation(self.release, wanted, sorted(available))
        self.sources.add(made + "/debian")
        with POWER:
            machine = self.lab.add_machine(name, number, self.lab.networks, kind=kind, image=made + "/disk",
                                           repositories=[made + "/debian", self.haven, self.updates], boot_seconds=boot_seconds)
        machine.wait_up()
        machine.sh("apt-get update -q; NEEDRESTART_SUSPEND=1 apt-get install -y -q %s; sync -f /" % " ".join(haven))
        return machine

    def publish_updates(self, *packages):
        """After its next `apt-get update`, each machine finds a later version of these packages, with the same content."""
        self.published += 1
        repository.later_versions(sorted(self.sources), packages, "+update%d" % self.published, self.updates)

    def publish_working_tree(self):
        """After its next `apt-get update`, each machine finds haven's packages of the working tree."""
        for path in glob.glob(repository.haven_packages(self.release) + "/*.deb"):
            shutil.copy(path, self.updates)
        repository.index(self.updates)


class DebianMachine(Machine):
    """Made by Debian.add(). After `reboot` it boots again by itself, and after `poweroff` it stays off."""

    packages = ()  # that each machine of this kind needs

    def __init__(self, lab, name, number, image, repositories, boot_seconds):
        super().__init__(lab, name, number)
        self.disk, self.mount_point = RootDisk(self.directory + "/disk", image), self.directory + "/root"
        self.lossy_disks.append(self.disk)
        self.boot_seconds = boot_seconds
        os.mkdir(self.mount_point)
        self.mounts = ["disk:%s:%s" % (self.disk.image, self.mount_point),
                       *("view:%s:%s/srv/packages/%s" % (place, self.mount_point, kind) for place, kind in zip(repositories, REPOSITORIES)),
                       "root:" + self.mount_point, "confined", "systemd:default.target"]
        self.closing = threading.Event()
        self.firmware = threading.Thread(target=self.run_firmware, daemon=True)
        lab.stopping.append(self.stop_firmware)

    def personalize(self):
        """Does what Debian's installer does for one machine."""
        text = "source /etc/network/interfaces.d/*\n\nauto lo\niface lo inet loopback\n"
        for net, address in self.address.items():
            gateway = "    gateway %s\n" % self.lab.gateway(net) if net == self.lab.networks[0] else ""
            text += INTERFACE.format(net=net, address=address, address6=self.address6[net], gateway=gateway)
        run("unshare", "--mount", "sh", "-ec", PERSONALIZE, self.disk.image, self.mount_point, self.name, uuid.uuid4().hex, input=text)

    def power_on(self):
        """Use Lab.power_on() or switch_on(), which also connect the cables."""
        if not self.boots:
            self.personalize()
            self.firmware.start()
        # The network namespace outlives the machine. ifupdown configures it anew.
        self.lab.batch(self.netns, [line % net for net in self.address for line in ("addr flush dev %s", "link set %s down")])
        run("ip", "netns", "exec", self.netns, "nft", "flush", "ruleset")
        wait_for(lambda: not run("losetup", "-j", self.disk.image), 30, "the disk of %s is released" % self.name, 0.01)
        super().power_on()

    def run_firmware(self):
        """The thread lives as long as the lab, because a machine dies with the thread that started it."""
        while not self.closing.wait(0.05):
            with POWER:
                init, boots = self.init, self.boots
                if init is None or init.poll() is None:
                    continue
                self.lab.cut(self)
                self.power_off()
            if init.returncode == EXIT_REBOOT and not self.closing.wait(self.boot_seconds) and self.boots == boots:
                self.switch_on()

    def stop_firmware(self):
        self.closing.set()
        if self.firmware.is_alive():
            self.firmware.join()

    def cut_power(self):
        """The disk loses what was not synced. Returns the instant of the cut."""
        with POWER:
            return self.lab.power_cut(self)

    def switch_on(self):
        with POWER:
            return now() if self.powered else self.lab.power_on(self)

    def remove(self):
        """Destroys the machine and its disk. Its name and number are free again."""
        self.stop_firmware()
        self.cut_power()
        self.lab.batch(self.lab.room, ["link del " + self.lab.port(self, net) for net in self.address])
        sweep.netns_remove(self.netns)
        shutil.rmtree(self.directory)
        del self.lab.machines[self.name]

    def sh(self, text, check=True, timeout=300, input=None):
        """Runs lines of bash as root, and stops at the first that fails. Returns a subprocess.CompletedProcess."""
        return self.run(*ENVIRONMENT, "bash", "-e", "-o", "pipefail", "-c", text, check=check, timeout=timeout, input=input)

    def write(self, path, text):
        self.sh("mkdir -p $(dirname {0}); cat >{0}".format(path), input=text)

    def state(self):
        """The word of `systemctl is-system-running`, or "off"."""
        try:
            return self.sh("systemctl is-system-running", check=False).stdout.strip() if self.powered else "off"
        except (AssertionError, subprocess.TimeoutExpired):  # The machine has halted meanwhile.
            return "off"

    def wait_up(self, boots=1, timeout=120):
        """Waits until the machine has completed a boot, at least the one with this number."""
        wait_for(lambda: self.boots >= boots and self.state() in ("running", "degraded"), timeout,
                 lambda: "%s has booted; it is %s" % (self.name, self.state()), 0.2)

    def reboot(self):
        """Types `reboot`, and waits until the machine is up again."""
        boots = self.boots
        self.sh("reboot", check=False)  # The shutdown can kill the shell.
        self.wait_up(boots + 1, 240 + self.boot_seconds)
