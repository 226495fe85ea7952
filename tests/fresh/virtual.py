"""Machines with an unmodified Debian and a kernel of their own. The host needs no KVM."""
import os
import shlex
import subprocess

from lab import Machine, now, wait_for
from lab.tools import run, tool
from unmodified import ENVIRONMENT, REPOSITORIES, DebianMachine

QEMU = "qemu-system-x86_64"
BOOT_SECONDS = 600
# With random addresses, QEMU translates each program anew. When its cache is full, it pauses the machine, which causes a failover.
KERNEL_OPTIONS = "root=/dev/vda ro quiet console=ttyS0 net.ifnames=0 norandmaps"
# An emulated processor is so slow that it misses heartbeats if it must also wait for other programs of the host.
# The emulator must lead its session, or User-mode Linux begins another one, which has the default priority.
PREFER = 'echo -15 >/proc/self/autogroup; cd "$0"; exec nice -n -15 "$@"'
# Only apt's timers stay masked, because they use the internet.
INSTALL = """cd "$0"; mount -o loop disk root
ssh-keygen -q -t ed25519 -N '' -f key; install -D -m 600 key.pub root/root/.ssh/authorized_keys
sed 's/^/* /' root/etc/ssh/ssh_host_ed25519_key.pub >known_hosts
find root/etc/systemd/system -lname /dev/null ! -name 'apt-*' -delete
"""
INSTALL_FOR_QEMU = """cp -L root/vmlinuz root/initrd.img .; echo '/dev/vda / ext4 errors=remount-ro 0 1' >root/etc/fstab
for name in %s; do cp -r "$1/." root/srv/packages/$name; shift; done""" % " ".join(REPOSITORIES)
# The script does the work of an initial RAM disk. tests/guest/init has the reasons for io_uring and mount(2).
INSTALL_FOR_USER_MODE = """echo '/dev/ubda / ext4 errors=remount-ro 0 1' >root/etc/fstab; mkdir -p root/usr/lib/modules
echo '-kernel.io_uring_disabled = 2' >root/etc/sysctl.d/user-mode.conf
for unit in getty-static getty@tty1; do ln -s /dev/null root/etc/systemd/system/$unit.service; done
exec >root/boot/init; chmod 755 root/boot/init
echo '#!/bin/sh'; echo 'export PATH=/usr/sbin:/usr/bin'
share() { echo "LIBMOUNT_FORCE_MOUNT2=always mount -n -r -t hostfs -o $1 none $2"; }
share /usr/lib/uml/modules /usr/lib/modules
for name in %s; do share "$1" /srv/packages/$name; shift; done
echo 'modprobe ipv6; ip link set vec0 name eth0; exec /sbin/init'""" % " ".join(REPOSITORIES)


class VirtualMachine(DebianMachine):
    """Has Debian's kernel, udev and AppArmor. Made by Debian.add(kind=VirtualMachine), on one network. QEMU runs on a machine of the
    lab, whose interface is bridged to the guest's. Commands reach the guest through SSH, and its console is the file console.log in the
    machine's directory."""

    packages = ["apparmor", "drbd-utils", "linux-image-cloud-amd64"]
    installation = INSTALL + INSTALL_FOR_QEMU
    memory = 768  # MiB

    @classmethod
    def with_memory(cls, mib):
        return type(cls.__name__, (cls,), {"memory": mib})

    def __init__(self, lab, name, number, image, repositories, boot_seconds):
        super().__init__(lab, name, number, image, repositories, boot_seconds)
        self.mounts, self.lossy_disks, self.repositories = [], [], repositories
        (self.net,) = lab.networks

    def mac(self, network):
        return "02:77:00:00:00:%02x" % self.number

    def power_on(self):
        if not self.boots:
            self.personalize()
            run("unshare", "--mount", "sh", "-ec", self.installation, self.directory, *self.repositories)
            self.lab.batch(self.netns, ["link add name cable type bridge mcast_snooping 0", "tuntap add dev guest mode tap",
                                        "link set guest master cable up", "link set %s master cable" % self.net, "link set cable up"])
        self.lab.batch(self.netns, ["addr flush dev " + self.net])
        Machine.power_on(self)
        self.console = Machine.start(self, "console", "setsid", "sh", "-c", PREFER, self.directory, *self.emulator())

    def emulator(self):
        return [QEMU, "-nodefaults", "-display", "none", "-serial", "stdio", "-kernel", "vmlinuz", "-initrd", "initrd.img",
                "-append", KERNEL_OPTIONS, "-accel", "tcg,tb-size=2000", "-m", self.memory, "-drive", "file=disk,format=raw,if=virtio",
                "-device", "virtio-rng-pci",
                "-nic", "tap,ifname=guest,script=no,downscript=no,model=virtio-net-pci,mac=" + self.mac(self.net)]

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
        done = subprocess.run([*self.ssh(), shlex.join(map(str, command))], capture_output=True, text=True, input=input or "",
                              timeout=timeout, check=False)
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

    def shut_down(self):
        self.run(*ENVIRONMENT, "poweroff", check=False)
        self.disconnect()
        wait_for(lambda: not self.console.alive(), BOOT_SECONDS, self.name + " has halted", 1)
        self.cut_power()

    def reboot(self):
        earlier = self.boot_id()
        self.run(*ENVIRONMENT, "reboot", check=False)
        self.disconnect()
        wait_for(lambda: self.boot_id() not in ("", earlier), BOOT_SECONDS, self.name + " has rebooted", 5)
        self.wait_up()


class UserModeMachine(VirtualMachine):
    """Has the kernel of the host's package user-mode-linux, with its modules, and no AppArmor. Programs compute at full speed, but
    system calls and new processes are slow."""

    packages = ["drbd-utils"]
    installation = INSTALL + INSTALL_FOR_USER_MODE

    def emulator(self):
        """Each system call is a switch between two processes of the host, which is quickest on one processor."""
        cpus = sorted(os.sched_getaffinity(0))
        return ["taskset", "-c", cpus[self.number % len(cpus)], "env", "TMPDIR=" + self.directory, "LD_PRELOAD=" + tool("xstate.so"),
                "linux.uml", "mem=%dM" % self.memory, "ubd0=disk",
                "root=/dev/ubda", "ro", "init=/boot/init", "con=null", "con0=null,fd:1", "ssl=null", "uml_dir=" + self.directory,
                "cgroup_disable=cpu",  # Unlike Debian's, this kernel has RT_GROUP_SCHED, which denies havend its real-time priority.
                "vec0:transport=tap,ifname=guest,depth=64,gro=1,mac=" + self.mac(self.net)]
