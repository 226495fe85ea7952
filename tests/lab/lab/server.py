"""A machine of the lab that is a server as a person knows it: systemd as process 1, haven and nginx as its units.

    server = Server(lab, "web1", 1)
    server.sh("systemctl enable --now havend")

systemd is the real one. It knows the units below and no others, so that nothing of the host's is started or tidied a
second time. /etc, /var and /usr/local are the machine's own, and outlive its power.

The ordinary day of a server, a line for each thing that happens:

    c = servers(units={"db": SLEEP}, groups=["group db { nodes = {alpha, beta}  service db { } }"], var="64M")
    c.start()                                      # a lab.haven.Cluster, with all of its words; havend is a unit
    c["alpha"].sh("systemctl kill -s KILL db")     # what a person types, or what happens to a unit
    c["alpha"].sh("systemctl daemon-reexec")       # an upgrade of systemd; "systemctl restart dbus" is the bus's
    c["alpha"].restart_network()                   # the interfaces go down, lose their addresses, and come back
    c["alpha"].fill_var()                          # /var is full; free_var() makes room again
    c["alpha"].break_var()                         # its disk has an error: read-only until the next boot
    c.power_cut("alpha"), c.power_on("alpha")      # /var comes back as it was; enabled units start by themselves
    c.shut_down("alpha", "reboot")                 # returns when the machine is off; power_on() is the boot

`servers` is a fixture of conftest.py. `var` gives each server a /var of that size, an ext4 of its own; without, it is
the host's disk, and cannot be filled."""
import atexit
import functools
import os
import shlex
import shutil
import subprocess
import tempfile

from . import host, sweep
from .clock import wait_for
from .haven import NAMES, Cluster, Node
from .tools import build, run

UNITS = "/usr/lib/systemd/system"
TARGETS = ["basic", "final", "local-fs", "multi-user", "network", "network-online", "nss-lookup", "poweroff", "reboot", "remote-fs",
           "sockets", "sysinit", "umount"]
OF_DEBIAN = ["dbus.service", "dbus.socket", "nginx.service", "systemd-poweroff.service", "systemd-reboot.service",
             *(name + ".target" for name in TARGETS)]
ENABLED = {"sockets.target": "dbus.socket", "multi-user.target": "dbus.service", "basic.target": "network.target"}
OWN = {"shutdown.target": "[Unit]\nDefaultDependencies=no\n"}  # a test can start this one, and then inspect the machine
OF_VAR = ["lib/systemd", "lib/nginx", "log/nginx", "www/html", "tmp"]
SLEEP = "[Service]\nExecStart=/usr/bin/sleep infinity\n"  # the plainest unit that can be up
BUS = "/run/dbus/system_bus_socket"


@functools.lru_cache(maxsize=None)
def kept():
    """A folder for what takes long to make and is the same for all tests of this run."""
    place = tempfile.mkdtemp(prefix=sweep.prefix(0))
    atexit.register(shutil.rmtree, place, ignore_errors=True)
    return place


def installed(product=None):
    """A folder with what `make install` puts below /. `product` is another build directory."""
    return install_once(product)  # A cache has separate entries for an omitted argument and for its default.


@functools.lru_cache(maxsize=None)
def install_once(product):
    folder = kept() + ("/other" if product else "/haven")
    run("meson", "install", "-C", product or build(), "--no-rebuild", "--quiet", "--destdir", folder)
    return folder


def install_haven(root, product=None):
    """The build that is tested, below `root`."""
    run("cp", "-a", installed(product) + "/.", root)


class Server:
    """Made with its power on; lab.power_cut(server.machine) and lab.power_on(server.machine) are the rest."""

    def __init__(self, lab, name, number, var=None):
        host.require_systemd()
        self.lab, self.name = lab, name
        self.root = os.path.join(lab.directory, name + "-disk")
        self.furnish()
        binds = [("units", UNITS), ("generators", "/usr/lib/systemd/system-generators"), ("etc", "/etc"),
                 ("usr/local", "/usr/local")]
        mounts = ["bind:%s/%s:%s" % (self.root, *bind) for bind in binds]
        mounts.append("disk:%s:/var" % self.make_disk(var) if var else "bind:%s/var:/var" % self.root)
        self.machine = lab.add_machine(name, number, lab.networks, mounts=mounts + ["systemd:multi-user.target"])
        lab.nodes.append(self.machine)

    def furnish(self):
        for directory in ["units", "generators", "usr/local"] + ["var/" + d for d in OF_VAR]:
            os.makedirs(os.path.join(self.root, directory))
        os.chmod(self.root, 0o755)
        for name in OF_DEBIAN:
            shutil.copy(os.path.join(UNITS, name), os.path.join(self.root, "units", name))
        for name, text in OWN.items():
            self.write("units/" + name, text)
        for target, name in ENABLED.items():
            os.mkdir("%s/units/%s.wants" % (self.root, target))
            os.symlink("../" + name, "%s/units/%s.wants/%s" % (self.root, target, name))
        os.symlink("multi-user.target", os.path.join(self.root, "units/default.target"))
        run("cp", "-a", "/etc", self.root + "/etc")
        for own in ("systemd", "haven"):
            shutil.rmtree(os.path.join(self.root, "etc", own), ignore_errors=True)
        os.makedirs(os.path.join(self.root, "etc/systemd/system/service.d"))
        # a unit's own /tmp is made in the host's, and would stay there when the power goes
        self.write("etc/systemd/system/service.d/tmp.conf", "[Service]\nPrivateTmp=no\n")
        self.write("etc/fstab", "")
        self.write("etc/hostname", self.name + "\n")

    def write(self, path, text):
        with open(os.path.join(self.root, path.lstrip("/")), "w", encoding="utf-8") as f:
            f.write(text)

    def make_disk(self, size):
        """An image with what furnish() has put into /var; the folder itself is not used any more."""
        image = self.root + "/var.ext4"
        run("mkfs.ext4", "-q", "-b", "4096", "-m", "0", "-d", self.root + "/var", image, size)
        shutil.rmtree(self.root + "/var")
        return image

    def add_unit(self, name, text):
        """For the next boot, or the next `systemctl daemon-reload`. Nothing of systemd's defaults is added."""
        self.write("units/" + name, "[Unit]\nDefaultDependencies=no\n" + text.removeprefix("[Unit]\n"))

    def fill_var(self):
        """Until no block more fits in; what others free goes on being free."""
        assert os.path.exists(self.root + "/var.ext4"), "%s has no /var of its own: say var=" % self.name
        # a write that does not fit as a whole is refused as a whole; and room shows up when all is written
        self.sh("for size in 1M 4k 4k; do dd if=/dev/zero bs=$size >>/var/filler || true; sync -f /var; done 2>/dev/null")

    def free_var(self):
        self.sh("rm -f /var/filler; sync -f /var")

    def break_var(self):
        """The kernel's own way to play it."""
        self.sh("echo x >/sys/fs/ext4/$(basename $(findmnt -no SOURCE /var))/trigger_fs_error")

    def restart_network(self):
        """As `systemctl restart networking` does it, for all interfaces; addresses that others have set are gone."""
        nets = self.machine.address
        self.lab.batch(self.machine.netns, [line % net for net in nets for line in ("addr flush dev %s", "link set %s down")])
        self.lab.bring_up(self.machine)

    def wait_up(self, timeout=20):
        """Until systemd answers on the bus; RuntimeError when it does not come up."""
        def up():
            return self.machine.powered and os.path.exists("/proc/%d/root%s" % (self.machine.init_pid, BUS)) \
                and self.sh("systemctl is-active dbus.service", check=False).returncode == 0
        wait_for(up, timeout, lambda: "systemd is up on %s\n%s" % (self.name, self.describe_boot()), 0.05)

    def describe_boot(self):
        if not self.machine.powered:
            return "the machine is off, or systemd has exited"
        return self.sh("set +e; exec 2>&1; ps axo pid,stat,wchan,args; timeout 20 systemctl status dbus.socket dbus.service",
                       check=False).stdout

    def sh(self, text, check=True, timeout=180):
        """Runs lines of shell as root would have typed them: stops at the first that fails."""
        try:
            return self.machine.run("env", "-i", "HOME=/root", "TERM=dumb", "LC_ALL=C.UTF-8",
                                    "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                                    "bash", "-e", "-o", "pipefail", "-c", text, check=check, timeout=timeout)
        except subprocess.TimeoutExpired as error:
            raise AssertionError("%s: does not end: %s" % (self.name, text)) from error


class Installed(Node):
    """A server on which haven is installed as `make install` does it, and havend is a unit."""

    def __init__(self, cluster, machine):
        super().__init__(cluster, machine)
        self.server = cluster.server[machine.name]
        self.socket = "/run/haven/haven.sock"
        for word in ("sh", "fill_var", "free_var", "break_var", "restart_network"):
            setattr(self, word, getattr(self.server, word))

    def init(self):
        self.sh("haven init")

    def start(self):
        self.sh("systemctl enable --now havend")

    def stop(self, timeout=180):
        self.sh("systemctl stop havend", timeout=timeout)

    def root(self):
        """Its files as it sees them, from here."""
        return "/proc/%d/root" % self.machine.init_pid

    def socket_path(self):
        return self.root() + self.socket

    def running(self):
        """By its lock file: each look at a cluster asks this, and there are hundreds of processes to look through."""
        try:
            with open(self.root() + "/run/haven/havend.lock", encoding="ascii") as f:
                pid = f.readline().strip()
            with open("%s/proc/%s/stat" % (self.root(), pid or "none"), encoding="utf-8") as f:
                name, state = f.read().split()[1:3]
            return name == "(havend)" and state != "Z"
        except OSError:
            return False

    def pid(self, role):
        """As Node.pid(); the supervisor is what systemd started."""
        return self.only(lambda: self.machine.pids({"supervisor": "havend", "core": "haven-core"}.get(role, role)), role)

    def haven(self, *words, check=True, timeout=180):
        done = self.sh("haven " + shlex.join(words), check=False, timeout=timeout)
        assert not check or done.returncode == 0, "haven %s on %s: exit %d: %s" % (
            " ".join(words), self.name, done.returncode, (done.stderr or done.stdout).strip())
        return done

    def log(self):
        path = os.path.join(self.machine.directory, "havend.log")
        if not os.path.exists(path):
            return ""
        with open(path, encoding="utf-8", errors="replace") as f:
            return f.read()


class Servers(Cluster):
    """A cluster of such servers. `units`: {"db": text}, what each server has besides nginx; `prepare`: lines of shell
    that are typed on each before haven is started; the rest as in Cluster. Groups have no resource of the lab's own."""

    node_kind = Installed

    def __init__(self, lab, nodes=2, units=None, prepare="", var=None, product=None, **more):
        names = NAMES[:nodes] if isinstance(nodes, int) else list(nodes)
        self.prepare = prepare
        self.server = {name: Server(lab, name, i + 1, var) for i, name in enumerate(names)}
        super().__init__(lab, names, **{"arbiter": "none", "service": None, **more})
        for server in self.server.values():
            install_haven(server.root, product)
            for name, text in (units or {}).items():
                server.add_unit(name if "." in name else name + ".service", text)
            # there is no journal; the log shall outlive the power
            os.makedirs(server.root + "/etc/systemd/system/havend.service.d")
            server.write("/etc/systemd/system/havend.service.d/log.conf",
                         "[Service]\nStandardError=append:%s/havend.log\n" % server.machine.directory)

    def config_path(self, name):
        return self.server[name].root + "/etc/haven/haven.conf"

    def configure(self, name, text=None):
        os.makedirs(os.path.dirname(self.config_path(name)), exist_ok=True)
        super().configure(name, text)

    def start(self, wait=True, timeout=30):
        for server in self.server.values():
            server.wait_up()
        for server in self.server.values():
            server.sh("systemctl daemon-reload\n" + self.prepare)
        super().start(wait, timeout)

    def shut_down(self, name, command="reboot", timeout=60):
        """Runs `systemctl reboot` or `systemctl poweroff`, and waits until systemd has halted the machine."""
        self[name].sh("systemctl " + command, check=False)  # The shutdown can kill the shell.
        wait_for(lambda: not self.machine(name).powered, timeout, self.server[name].describe_boot)
        self.power_cut(name)

    def power_on(self, name, start=True):
        """Boots; what is enabled starts by itself, and havend is."""
        at = self.lab.power_on(self.machine(name))
        self.server[name].wait_up()
        return at
