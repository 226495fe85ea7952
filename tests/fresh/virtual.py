"""Complete virtual machines with Debian's kernel, udev and AppArmor. QEMU emulates their processor, so the host needs no KVM."""
import os
import shlex
import subprocess

from lab import Machine, now, wait_for
from lab.tools import run
from unmodified import ENVIRONMENT, REPOSITORIES, DebianMachine

QEMU = "qemu-system-x86_64"
PACKAGES = ["apparmor", "linux-image-cloud-amd64"]
BOOT_SECONDS = 600
# With random addresses, QEMU translates each program anew. When its cache is full, it pauses the machine, which causes a failover.
KERNEL_OPTIONS = "root=/dev/vda ro quiet console=ttyS0 net.ifnames=0 norandmaps"
# An emulated processor is so slow that it misses heartbeats if it must also wait for other programs of the host.
PREFER = 'echo -15 >/proc/self/autogroup; cd "$0"; exec nice -n -15 "$@"'
# Only apt's timers stay masked, because they use the internet.
INSTALL = """cd "$0"; mount -o loop disk root; cp -L root/vmlinuz root/initrd.img .
ssh-keygen -q -t ed25519 -N '' -f key; install -D -m 600 key.pub root/root/.ssh/authorized_keys
sed 's/^/* /' root/etc/ssh/ssh_host_ed25519_key.pub >known_hosts
echo '/dev/vda / ext4 errors=remount-ro 0 1' >root/etc/fstab
find root/etc/systemd/system -lname /dev/null ! -name 'apt-*' -delete
for name in %s; do cp -r "$1/." root/srv/packages/$name; shift; done""" % " ".join(REPOSITORIES)


class VirtualMachine(DebianMachine):
    """Made by Debian.add(kind=VirtualMachine), on one network. QEMU runs on a machine of the lab, whose interface is bridged to the
    guest's. Commands reach the guest through SSH, and its console is the file qemu.log in the machine's directory."""

    packages = PACKAGES

    def __init__(self, lab, name, number, image, repositories, boot_seconds):
        super().__init__(lab, name, number, image, repositories, boot_seconds)
        self.mounts, self.lossy_disks, self.repositories = [], [], repositories
        (self.net,) = lab.networks

    def mac(self, network):
        return "02:77:00:00:00:%02x" % self.number

    def power_on(self):
        if not self.boots:
            self.personalize()
            run("unshare", "--mount", "sh", "-ec", INSTALL, self.directory, *self.repositories)
            self.lab.batch(self.netns, ["link add name cable type bridge mcast_snooping 0", "tuntap add dev guest mode tap",
                                        "link set guest master cable up", "link set %s master cable" % self.net, "link set cable up"])
        self.lab.batch(self.netns, ["addr flush dev " + self.net])
        Machine.power_on(self)
        Machine.start(self, "qemu", "sh", "-c", PREFER, self.directory, QEMU, "-nodefaults", "-display", "none", "-serial", "stdio",
                      "-kernel", "vmlinuz", "-initrd", "initrd.img", "-append", KERNEL_OPTIONS, "-accel", "tcg,tb-size=2000",
                      "-m", 768, "-drive", "file=disk,format=raw,if=virtio", "-device", "virtio-rng-pci",
                      "-nic", "tap,ifname=guest,script=no,downscript=no,model=virtio-net-pci,mac=" + self.mac(self.net))

    def power_off(self):
        self.disconnect()
        super().power_off()

    def ssh(self, *options):
        """All commands share one connection, because a login takes seconds."""
        settings = {"BatchMode": "yes", "UserKnownHostsFile": self.directory + "/known_hosts", "ConnectTimeout": 20,
                    "ControlMaster": "auto", "ControlPath": self.directory + "/ssh", "ControlPersist": "yes", "ServerAliveInterval": 20}
        return ["nsenter", "--net=/run/netns/" + self.lab.room, "ssh", "-F", "none", "-i", self.directory + "/key",
                *("-o%s=%s" % pair for pair in settings.items()), *options, "root@" + self.address[self.net]]

    def disconnect(self):
        if os.path.exists(self.directory + "/ssh"):
            run(*self.ssh("-O", "exit"), check=False)

    def run(self, *command, check=True, timeout=300, input=None):
        done = subprocess.run([*self.ssh(), shlex.join(command)], capture_output=True, text=True, input=input or "", timeout=timeout,
                              check=False)
        if check and done.returncode != 0:
            raise RuntimeError("%s: %s: exit %d: %s" % (self.name, command[-1], done.returncode, (done.stderr or done.stdout).strip()))
        return done

    def start(self, name, *command, pipe=False):
        """Uses the connection of an earlier run()."""
        return super().start(name, *self.ssh()[2:], shlex.join(command), pipe=pipe)

    def boot_id(self):
        return self.run("cat", "/proc/sys/kernel/random/boot_id", check=False).stdout

    def wait_up(self, boots=1, timeout=BOOT_SECONDS):
        super().wait_up(boots, timeout)

    def switch_on(self):
        super().switch_on()
        self.wait_up()
        return now()

    def reboot(self):
        earlier = self.boot_id()
        self.run(*ENVIRONMENT, "reboot", check=False)
        self.disconnect()
        wait_for(lambda: self.boot_id() not in ("", earlier), BOOT_SECONDS, self.name + " has rebooted", 5)
        self.wait_up()
