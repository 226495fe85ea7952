"""A machine of the lab: namespaces of its own for network, mounts, processes, host name and cgroups."""
import contextlib
import fcntl
import os
import signal
import subprocess
import uuid

from . import daemons, sweep
from .clock import Popen, now, run_process, settle, wait_for
from .disks import Disk
from .tools import ROOT, build, run, tool


NS_GET_PARENT = 0xB702  # linux/nsfs.h
MYSQL_QUERIES = {"--version", "--help", "--validate-config"}
QUERY_OPTIONS = {"postgres": {"-C", "-V"}, "mariadbd": MYSQL_QUERIES, "mysqld": MYSQL_QUERIES}


def arguments_of(pid):
    with open("/proc/%s/cmdline" % pid, encoding="utf-8", errors="replace") as f:
        return f.read().rstrip("\0").split("\0")


def is_settings_query(program, arguments):
    """Whether a database program only prints or validates settings. haven runs such a process at any time, also beside the server.
    A process has no arguments yet in the middle of execve()."""
    return program in QUERY_OPTIONS and (arguments == [""] or not QUERY_OPTIONS[program].isdisjoint(arguments))


def is_gone(pid):
    try:
        with open("/proc/%d/stat" % pid, encoding="utf-8", errors="replace") as f:
            return f.read().rpartition(") ")[2][0] in "ZX"
    except OSError:
        return True


def inside(pid, namespace):
    """Whether the process lives in this PID namespace or in one that was made inside it."""
    fd = os.open("/proc/%s/ns/pid" % pid, os.O_RDONLY | os.O_CLOEXEC)
    try:
        while os.fstat(fd).st_ino != namespace:
            try:
                parent = fcntl.ioctl(fd, NS_GET_PARENT)
            except OSError:  # the host's own: no further up
                return False
            os.close(fd)
            fd = parent
        return True
    finally:
        os.close(fd)


class Process:
    """A command on a machine. `pid` is its pid as the host sees it; stdout and stderr go to the file `log`, with
    `pipe` stdout can be read as text from the attribute `stdout`."""

    def __init__(self, machine, name, command, log, pipe=False):
        self.machine, self.name, self.log = machine, name, log
        told, tell = os.pipe()
        with open(log, "ab") as out:
            self.wrapper = Popen(machine.enter(tell) + command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE if pipe else out,
                                 stderr=out, text=True, pass_fds=(tell,), start_new_session=True)
        self.stdout = self.wrapper.stdout
        os.close(tell)
        with os.fdopen(told) as f:
            line = f.readline()
        if not line:
            raise RuntimeError("%s on %s did not start: %s" % (name, machine.name, self.output().strip()))
        self.pid = int(line)
        settle()

    def alive(self):
        return self.wrapper.poll() is None

    def signal(self, number):
        """To the command itself, not its children."""
        if number in (signal.SIGTERM, signal.SIGINT, signal.SIGQUIT):  # some servers exit with an error then
            daemons.forget(self.machine, self.name)
        if self.alive():
            with contextlib.suppress(ProcessLookupError):  # it ended meanwhile
                os.kill(self.pid, number)
            settle()

    def stop(self, timeout=60):
        """SIGTERM, and after `timeout` SIGKILL. Returns the exit status."""
        self.signal(signal.SIGTERM)
        try:
            return self.wrapper.wait(timeout)
        except subprocess.TimeoutExpired:
            self.kill()
            return self.wrapper.wait()

    def kill(self):
        self.signal(signal.SIGKILL)
        self.wrapper.wait()

    def output(self):
        with open(self.log, encoding="utf-8", errors="replace") as f:
            return f.read()


class Machine:
    """Made by Lab.add_machine(). Interfaces carry the names of their networks: "front", "back"."""

    def __init__(self, lab, name, number, mounts=()):
        self.lab, self.name, self.number = lab, name, number
        self.netns = lab.prefix + name
        self.netns_path = "/run/netns/" + self.netns
        self.directory = os.path.join(lab.directory, name)
        self.address = {}  # network -> IPv4 address as text, this machine's own
        self.address6 = {}
        self.mounts = list(mounts)
        self.lossy_disks = []
        self.cgroup = os.path.join(sweep.CGROUPS, self.netns) if sweep.CGROUPS else ""
        self.init = None  # the outer process of nodeinit
        self.init_pid = 0
        self.boots = 0
        os.makedirs(self.directory, exist_ok=True)
        run("ip", "netns", "add", self.netns)

    # power

    def power_on(self):
        """Boots: the machine runs, with nothing on it. Its links are the Lab's business."""
        assert not self.powered, self.name + " is on already"
        if self.cgroup:
            os.makedirs(self.cgroup, exist_ok=True)
        own_root = any(mount.startswith("root:") for mount in self.mounts)
        keep = [] if own_root else ["keep:" + path for path in (ROOT, build())]
        self.init = subprocess.Popen([tool("nodeinit"), self.netns_path, self.name, self.cgroup, *keep, *self.mounts],
                                     stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
        line = self.init.stdout.readline()
        if not line:
            raise RuntimeError("%s does not boot" % self.name)
        self.init_pid = int(line)
        self.boots += 1
        self.lab.sanitizer_reports.watch(self)
        if self.lossy_disks and "confined" not in self.mounts:
            self.run("sh", "-ec", "echo %s >/run/boot_id; mount --bind /run/boot_id /proc/sys/kernel/random/boot_id" % uuid.uuid4())
        for disk in self.lossy_disks:
            disk.mount(self)

    def stand_still(self, still=True):
        """Nothing of it runs any more, until power_off() ends it."""
        path = os.path.join(self.cgroup, "cgroup.freeze")
        if self.cgroup and os.path.exists(path):
            with open(path, "w", encoding="ascii") as f:
                f.write("1" if still else "0")

    def power_off(self):
        """All processes are gone when this returns. The sockets close as the kernel closes them: a peer hears of
        it unless the links were cut before. Lab.power_cut() is the real thing."""
        daemons.forget(self)
        for disk in self.lossy_disks:
            disk.close()
        if self.init is None:
            return
        try:
            os.kill(self.init_pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        self.stand_still(False)  # who stands still cannot die either
        self.init.wait()
        self.init.stdout.close()
        self.init, self.init_pid = None, 0
        if self.cgroup:
            sweep.cgroup_remove(self.cgroup)
        settle()

    @property
    def powered(self):
        return self.init is not None and self.init.poll() is None

    # disks

    def add_disk(self, path, fs="ext4", mib=400):
        """Mounts an empty file system at `path`, now and at every boot. Lab.power_cut() discards the data that was not synced to
        it, and each later boot has a new boot ID. The host sees the files at self.path(path) while the machine is on."""
        disk = Disk(os.path.join(self.directory, "disk%d.img" % len(self.lossy_disks)), path, fs, mib)
        self.lossy_disks.append(disk)
        disk.mount(self)

    def path(self, path):
        """Where the host finds a file of this machine."""
        return "/proc/%d/root%s" % (self.init_pid, path)

    # processes

    def enter(self, tell):
        assert self.powered, self.name + " is off"
        return [tool("noderun"), str(self.init_pid), self.cgroup, str(tell)]

    def start(self, name, *command, pipe=False):
        """Starts a command and leaves it running. Its output is in DIRECTORY/NAME.log, one file for all starts."""
        return Process(self, name, [str(c) for c in command], os.path.join(self.directory, name + ".log"), pipe)

    def serve(self, name, *command):
        """Like start(), for a daemon that the test depends on: if it exits with an error, the test's next wait fails."""
        process = self.start(name, *command)
        daemons.add(self, name, process.wrapper.poll, process.output)
        return process

    def run(self, *command, check=True, timeout=300, input=None):
        """Runs a command to its end: subprocess.CompletedProcess with text. With `check`, failure is an error."""
        null = os.open("/dev/null", os.O_WRONLY)
        try:
            done = run_process(self.enter(null) + [str(c) for c in command], timeout, input,
                               stdin=None if input is not None else subprocess.DEVNULL, pass_fds=(null,))
        finally:
            os.close(null)
        if check and done.returncode != 0:
            raise RuntimeError("%s: %s: exit %d: %s" % (self.name, " ".join(map(str, command)), done.returncode,
                                                        (done.stderr or done.stdout).strip()))
        return done

    def processes(self):
        """Of this machine, by the host's pid: {pid: (parent, program, arguments)}. `program` is the base name of
        the executable file, or empty for kernel threads. The oldest stands first: pids begin anew every few minutes.
        Processes that could be mistaken for a database server are left out; see is_settings_query()."""
        found, born = {}, {}
        if not self.powered:
            return found
        ours = os.stat("/proc/%d/ns/pid" % self.init_pid).st_ino
        for entry in os.listdir("/proc"):
            if not entry.isdigit():
                continue
            try:
                if not inside(entry, ours):
                    continue
                program = os.path.basename(os.readlink("/proc/%s/exe" % entry).removesuffix(" (deleted)"))
                with open("/proc/%s/stat" % entry, encoding="utf-8", errors="replace") as f:
                    stat = f.read().rpartition(") ")[2].split()
                arguments = arguments_of(entry)
            except OSError:
                continue
            if stat[0] != "Z" and int(entry) != self.init_pid and not is_settings_query(program, arguments):
                found[int(entry)] = (int(stat[1]), program, arguments)
                born[int(entry)] = int(stat[19])
        return dict(sorted(found.items(), key=lambda process: born[process[0]]))

    def pids(self, program, argument=None):
        """Pids of the running processes whose executable is called `program`, the oldest first. The probes that haven-data forks
        are left out."""
        def is_probe(pid):
            try:
                with open("/proc/%d/comm" % pid, "rb") as f:
                    return f.read() == b"haven-probe\n"
            except OSError:
                return False

        def has_argument(pid):
            try:
                with open("/proc/%d/cmdline" % pid, "rb") as f:
                    return argument.encode() in f.read().split(b"\0")
            except OSError:
                return False

        return [pid for pid, (_, name, _) in self.processes().items()
                if name == program and not is_probe(pid) and (not argument or has_argument(pid))]

    def kill(self, pids, number=signal.SIGKILL):
        """Sends the signal to all of them at once; with SIGKILL, returns when they are gone: they stand still before
        the first one dies, so that none has the time to act on the death of another."""
        pids = list(pids)
        for each in [signal.SIGSTOP, number] if number == signal.SIGKILL else [number]:
            for pid in pids:
                try:
                    os.kill(pid, each)
                except ProcessLookupError:
                    pass
        if number == signal.SIGKILL:
            wait_for(lambda: all(map(is_gone, pids)), 30, "processes %s die" % pids, 0.001)
        settle()
        return now()

    # what the kernel says

    def holds(self, address):
        """Whether the address is on one of this machine's interfaces, whatever its links do."""
        out = run("ip", "-n", self.netns, "-o", "addr", "show")
        return any(address + "/" in line for line in out.splitlines())

    def neighbour(self, address):
        """The MAC this machine has for the address, or None."""
        words = run("ip", "-n", self.netns, "neigh", "show", "to", address).split()
        return words[words.index("lladdr") + 1] if "lladdr" in words else None

    def mac(self, network):
        with_link = run("ip", "-n", self.netns, "-o", "link", "show", network).split()
        return with_link[with_link.index("link/ether") + 1]
