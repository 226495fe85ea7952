"""Asks keepalived what it reads from a configuration file.

keepalived can dump its configuration only while it runs. It therefore runs in new network, PID, mount, IPC and UTS namespaces, in a
root directory that contains only keepalived, a shell under a private name, their libraries, and a mock for each program that the
file names. No program of the file can run there, and no address can be reached. Requires root."""
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time

TOOLS = "/.bench"
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
CONFIGURATION = "/etc/keepalived/keepalived.conf"
ENVIRONMENT = {"PATH": PATH, "LD_LIBRARY_PATH": TOOLS}
MOCK = '#!%s/sh\nprintf "%%s\\037" "$0" "$@"; printf "\\036"\n' % TOOLS
TIMEOUT = 120


def make_template(directory):
    """Fills the directory with what every root directory needs."""
    os.makedirs(directory + TOOLS)
    for name, program in (("keepalived", shutil.which("keepalived", path=PATH)), ("sh", "/bin/sh")):
        shutil.copy(program, "%s%s/%s" % (directory, TOOLS, name))
        listing = subprocess.run(["ldd", program], capture_output=True, text=True, check=True).stdout
        for library in re.findall(r"=> (/\S+)", listing):
            shutil.copy(library, directory + TOOLS)
        for loader in re.findall(r"^\s+(/\S+)", listing, re.M):
            os.makedirs(directory + os.path.dirname(loader), exist_ok=True)
            shutil.copy(loader, directory + loader)
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", directory + TOOLS + "/fake_ipvs.so",
                    os.path.join(os.path.dirname(os.path.abspath(__file__)), "fake_ipvs.c")], check=True)


class Jail:
    """A root directory for one configuration file."""

    def __init__(self, template, root, content, host):
        self.root, self.host = root, host
        shutil.copytree(template, root, copy_function=os.link)
        for directory in ("/proc", "/dev", "/run", "/tmp", "/etc/keepalived"):
            os.makedirs(root + directory)
        with open(root + CONFIGURATION, "wb") as f:
            f.write(content)
        self.text = text = re.sub(r"[#!].*", "", content.decode("latin-1"))
        # Any word on these lines may be a user or a group; a superfluous account does no harm.
        lines = " ".join(re.findall(r"^\s*(?:user|script_user|notify\w*|quorum_\w+)\s(.*)", text, re.M))
        self.accounts = []
        for name in ["root"] + re.findall(r"[A-Za-z_][\w.-]*", lines):
            self.add_account(name)
        self.hosts = {"192.0.2.%d" % (n + 1): name for n, name in enumerate(re.findall(r"smtp_server\s+([A-Za-z]\S*)", text))}
        self.write("/etc/hosts", "".join("%s %s\n" % entry for entry in self.hosts.items()))
        tracked = " ".join(re.findall(r"track_interface\s*\{([^}]*)", text)).split()
        named = re.findall(r"(?:interface|\bdev)[ \t]+(\S+)", text)
        self.interfaces = sorted({name for name in tracked + named if re.fullmatch(r"[A-Za-z][\w.-]{0,14}", name)} - {"lo"})

    def add_account(self, name):
        """Creates a user and a group with the same name and number. Returns whether they are new."""
        if name in self.accounts:
            return False
        for path, entry in (("/etc/passwd", "{0}:x:{1}:{1}::/:/\n"), ("/etc/group", "{0}:x:{1}:\n")):
            with open(self.root + path, "a", encoding="utf-8") as f:
                f.write(entry.format(name, len(self.accounts)))
        self.accounts.append(name)
        return True

    def write(self, path, text, mode=0o644):
        os.makedirs(os.path.dirname(self.root + path), exist_ok=True)
        with open(self.root + path, "x", encoding="utf-8") as f:
            f.write(text)
        os.chmod(self.root + path, mode)

    def read(self, path):
        if not os.path.exists(self.root + path):
            return ""
        with open(self.root + path, encoding="utf-8", errors="replace") as f:
            return f.read()

    def mock(self, program):
        """Creates a program that prints its arguments. Returns whether it is new."""
        path = os.path.normpath("/" + program.lstrip("/")) if "/" in program else "/usr/bin/" + program
        if os.path.lexists(self.root + path):
            return False
        self.write(path, MOCK, 0o755)
        return True

    def enter(self, *words):
        command = ["unshare", "--net", "--mount", "--pid", "--ipc", "--uts", "--kill-child", sys.executable, "-S", "-B",
                   os.path.abspath(__file__), self.root, self.host, *words]
        return subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, errors="replace",
                              timeout=2 * TIMEOUT, check=True).stdout

    def dump(self):
        """keepalived's log, its VRRP data and its virtual servers. Missing programs and required users are created first."""
        missing = r"Script (.+) cannot be accessed|Cannot find script (.+) in path"
        while True:
            shutil.rmtree(self.root + "/tmp")
            os.mkdir(self.root + "/tmp")
            log = self.enter("dump", *self.interfaces)
            added = [self.mock(a + b) for a, b in re.findall(missing, log)]
            added += [self.add_account(name) for name in re.findall(r"Unable to set default user (\S+) for script", log)]
            if not any(added):
                return log, self.read("/tmp/keepalived.data"), self.read("/tmp/keepalived_check.data")

    def calls(self, argv):
        """The programs that a command calls, each with its arguments. A shell is followed; all other programs are mocks."""
        if argv[:2] != ["/bin/sh", "-c"]:
            return [argv]
        for program in ("/usr/bin/env", "/bin/sh", "runuser", "ip", "rm"):
            self.mock(program)
        output = self.enter("shell", *argv[1:])
        return [call.split("\037")[:-1] for call in output.split("\036")[:-1]]


def wait_until(condition, process):
    end = time.monotonic() + TIMEOUT
    while not condition() and process.poll() is None:
        if time.monotonic() > end:
            raise TimeoutError("keepalived wrote no dump")
        time.sleep(0.05)


def dump_inside():
    def log():
        with open("/tmp/log", encoding="utf-8", errors="replace") as f:
            return f.read()

    def has_dumps():
        process.send_signal(signal.SIGUSR1)
        return all(os.path.exists(path) for child, path in files.items() if "Starting " + child in log())

    files = {"VRRP child": "/tmp/keepalived.data", "Healthcheck child": "/tmp/keepalived_check.data"}
    argv = [TOOLS + "/keepalived", "--use-file", CONFIGURATION, "--dont-fork", "--dont-respawn", "--log-console", "--no-syslog"]
    environment = {**ENVIRONMENT, "LD_PRELOAD": TOOLS + "/fake_ipvs.so"}
    with open("/tmp/log", "wb") as to, subprocess.Popen(argv, stdout=to, stderr=to, env=environment) as process:
        try:
            wait_until(lambda: "Startup complete" in log() or "no configuration to run" in log(), process)
            wait_until(has_dumps, process)
        finally:
            process.terminate()
    print(log())


def inside(root, host, action, *words):
    """Runs as the first process of the new namespaces."""
    if os.getpid() != 1:
        sys.exit("keepalived_dump.py is a module of bench/import-keepalived; do not run it directly")
    setup = ["hostname " + host, "mount -t proc proc %s/proc" % shlex.quote(root)]
    if action == "dump":
        link = "link add name {0} up type veth peer name .peer{1}\nlink set dev .peer{1} up\naddress add 198.18.{1}.1/24 dev {0}\n"
        links = "link set lo up\n" + "".join(link.format(name, n) for n, name in enumerate(words))
        subprocess.run(["ip", "-batch", "-"], input=links, text=True, check=True)
    subprocess.run(["sh", "-ec", "; ".join(setup)], check=True)
    os.chroot(root)
    os.chdir("/")
    with open(os.devnull, "ab"):  # an ordinary file serves as well
        pass
    if action == "dump":
        dump_inside()
    else:
        subprocess.run([TOOLS + "/sh", *words], env=ENVIRONMENT, timeout=TIMEOUT, check=False)


if __name__ == "__main__":
    inside(*sys.argv[1:])
