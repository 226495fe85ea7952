"""A cluster whose group "site" mirrors /mnt/www, on disks that lose unsynced data in a power cut."""
import contextlib
import hashlib
import json
import os
import re
import subprocess
import time

from lab import wait_for
from lab.haven import haven_program

PATIENCE = 180  # seconds, of a busy machine
WWW = "/mnt/www"
GROUP = "group site {\n    nodes = {%s}\n    failback = manual\n    mirror " + WWW + " { %s }\n    %s\n}\n"
# rsync's remote shell: runs the command in the mount namespace that is open as this descriptor.
ENTER = "python3 -S -c 'import ctypes, os, sys; assert ctypes.CDLL(None).setns(%d, 0) == 0; os.execvp(sys.argv[2], sys.argv[2:])'"
UNITS = {"us": 1e-6, "ms": 1e-3, "s": 1, "min": 60, "h": 3600}
# Rewrites the beginning of a large file without pause, as a database does.
BUSY = """
import os, sys, time
fd = os.open(sys.argv[1], os.O_RDWR)
while True:
    os.pwrite(fd, os.urandom(16), 0)
    os.pwrite(fd, os.urandom(16), 30 << 20)
    time.sleep(0.001)
"""


def checksums(root):
    """{path below root: SHA-256} of the regular files."""
    found = {}
    for top, _, names in os.walk(root):
        for path in (os.path.join(top, name) for name in names):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as f:
                found[os.path.relpath(path, root)] = hashlib.sha256(f.read()).hexdigest()
    return found


class Site:
    """alpha is the first primary. `fs` is one type, one for each node, or None if the caller has mounted something at /mnt.
    `prepare` creates the directory. `programs` is {node: havend} for nodes of another release."""

    def __init__(self, cluster, names=("alpha", "beta"), fs="ext4", settings="", resources="", prepare="mkdir " + WWW, programs=None,
                 **named):
        self.names = list(names)
        self.c = cluster(names, service=None, arbiter="ping" if len(names) == 2 else "none",
                         groups=[GROUP % (", ".join(names), settings, resources)], **named)
        for i, machine in enumerate(self.c.machines()):
            if fs:
                machine.add_disk("/mnt", fs=fs if isinstance(fs, str) else fs[i], mib=400)
            machine.run("sh", "-ec", prepare + "\nsync -f /mnt")
        self.sh("alpha", "echo page >index.html; sync -f .")
        for name, program in (programs or {}).items():
            self.c[name].program = program
        self.c.start(timeout=PATIENCE)
        self.c.wait_group("site", "alpha", timeout=PATIENCE)

    def sh(self, node, script):
        return self.c.machine(node).run("sh", "-ec", "cd %s\n%s" % (WWW, script)).stdout

    def haven_command(self, node, *words):
        return ["env", "HAVEN_CONFIG=" + self.c.config_path(node), haven_program(), "-s", self.c[node].socket, *words]

    def haven(self, node, *words, check=True):
        """Runs haven(8) on that node's machine."""
        return self.c.machine(node).run(*self.haven_command(node, *words), check=check)

    def mirror_command(self, node, *words):
        return self.haven_command(node, "mirror", *words)

    def mirror(self, node, *words, check=True):
        """Runs `haven mirror` on that node."""
        return self.c.machine(node).run(*self.mirror_command(node, *words), check=check)

    def mirror_rows(self, node, *words, check=True):
        return [json.loads(line) for line in self.mirror(node, *words, "--json", check=check).stdout.splitlines()]

    def files(self, node):
        return checksums(self.c.machine(node).path(WWW))

    def quarantined(self, node):
        return checksums(self.c.machine(node).path("/mnt/.haven/www/aside"))

    def group(self, node):
        status = self.c[node].status()
        return status["groups"][0] if status else {"resources": [], "state": "", "node": ""}

    def text(self, node):
        """The status of the mirror on that node."""
        return " ".join(r["text"] for r in self.group(node)["resources"] if r["kind"] == "mirror")

    def texts(self):
        return "\n".join("%s: %s" % (node.name, self.text(node.name)) for node in self.c.running())

    def wait_text(self, node, words):
        wait_for(lambda: words in self.text(node), PATIENCE, lambda: "%s says '%s'\n%s" % (node, words, self.texts()), 0.1)

    def lag(self, primary):
        """The greatest lag of a replica in seconds, as the primary reports it; None if one is unknown."""
        lags = re.findall(r"was last up to date ((?:[\d.]+ \w+ )+?)ago", self.text(primary))
        if len(lags) < len(self.names) - 1:
            return None
        return max(sum(float(number) * UNITS[unit] for number, unit in re.findall(r"(\S+) (\w+)", lag)) for lag in lags)

    def wait_alike(self, primary):
        """Waits until all replicas have the primary's files. Returns their checksums."""
        seen = {}

        def alike():
            seen.update({name: self.files(name) for name in self.names})
            return all(files == seen[primary] for files in seen.values())

        def differences():
            return "\n".join([self.texts()] + ["%s differs in %s" % (name, sorted(files.items() ^ seen[primary].items())[:10])
                                               for name, files in seen.items()])

        wait_for(alike, PATIENCE, differences, 0.2)
        return seen[primary]

    def differences(self, primary, replica, excluded=()):
        """What rsync would change: contents, owners, modes, times to the nanosecond, links and attributes. Not replicated are
        the root's own time and mark, and hard links between symbolic links."""
        excludes = ["--exclude=" + pattern for pattern in ("/.haven", *excluded)]
        with open("/proc/%d/ns/mnt" % self.c.machine(replica).init_pid, "rb") as namespace:
            done = subprocess.run(["nsenter", "-m", "-t", str(self.c.machine(primary).init_pid), "rsync", "-n", "-i", "-c", "-aHAX",
                                   "--modify-window=-1", "--numeric-ids", "--delete", "-e", ENTER % namespace.fileno(), *excludes,
                                   WWW + "/", "replica:%s/" % WWW],
                                  pass_fds=[namespace.fileno()], capture_output=True, text=True, errors="replace", check=False)
        lines = [line for line in done.stdout.splitlines() if not line.endswith(" ./") and not line.startswith("hL")]
        return lines + ([done.stderr] if done.returncode else [])

    def wait_identical(self, primary, excluded=()):
        """Waits until rsync finds no difference on any replica."""
        def found():
            return ["%s: %s" % (name, line) for name in self.names if name != primary for line in self.differences(primary, name, excluded)]

        wait_for(lambda: not found(), PATIENCE, lambda: "\n".join(["the trees are identical", self.texts(), *found()[:20]]), 0.3)

    def settle(self, primary="alpha"):
        """Waits until the replicas have the primary's files, and the status says so."""
        self.wait_alike(primary)
        self.wait_replicated(primary, time.monotonic())

    def wait_replicated(self, primary, moment, unless=lambda: False):
        """Waits until the status says that all replicas have the changes up to `moment` (time.monotonic()).

        Returns False if unless() became true first."""
        from_report = []

        def replicated():
            text, lag = self.text(primary), self.lag(primary)
            if not from_report or from_report[-1][0] != text:
                from_report.append((text, time.monotonic()))
            # The first text may be old, and a text takes a moment to arrive: count from the one before. Lags are rounded down.
            return len(from_report) > 2 and lag is not None and from_report[-2][1] - lag - 0.1 > moment

        wait_for(lambda: unless() or replicated(), PATIENCE, lambda: "the replicas are up to date\n" + self.texts(), 0.1)
        return not unless()


def service(lab, program, name):
    """A resource that runs the Python program with a file in the mirrored directory."""
    script = os.path.join(lab.directory, "service.py")
    with open(script, "w", encoding="utf-8") as f:
        f.write(program)
    return 'process app { command = "/usr/bin/python3 %s %s/%s" }' % (script, WWW, name)
