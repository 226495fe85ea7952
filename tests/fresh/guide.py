"""Executes a page of the manual on machines with an unmodified Debian. tests/lab/tools/manual_page.py describes the notation."""
import contextlib
import re
import subprocess

import lab  # noqa: F401 (makes the lab's tests importable)
import manual_page as page
import pairing
from lab import Guard, Watcher, wait_for
from unmodified import ENVIRONMENT

PATIENCE = 120


class Guide(page.Play):
    """`server` maps the page's host names to machines. haven is installed from its packages, which replaces `make install`."""

    def __init__(self, server, client):  # The base class would make its own servers.
        self.lab, self.server, self.client = client.lab, server, client
        self.printed = lambda: ""
        self.invitation, self.joined, self.session = None, {}, None
        self.lab.nodes[:] = [server[name] for name in page.NAMES]

    def hosts(self, words):
        names = words.removeprefix("on ").split(", then on ")
        if words == "on all":
            return list(self.server)
        return names if names[0] in self.server else super().hosts(words)

    def invite(self, host, line):
        """Leaves the command waiting, as in a terminal of its own."""
        if not self.invitation or not self.invitation.alive():
            self.invitation = self.server[host].start("invite%d" % len(self.joined), *ENVIRONMENT, *line.split())
            self.joined = {}
            self.join_command(0)
        return subprocess.CompletedProcess([], 0, self.invitation.output(), "")

    def join_command(self, index):
        return wait_for(lambda: re.findall(r"haven join [\d.]+ \w{6}-\w{6}-\w{6}", self.invitation.output())[index:], PATIENCE,
                        self.invitation.output)[0]

    def join(self, host):
        """Types the command that the invitation has printed, once."""
        if host not in self.joined:
            self.joined[host] = self.server[host].sh(self.join_command(len(self.joined)), check=False)
        return self.joined[host]

    def set_up(self, line):
        """Also types the commands that `haven setup` prints, with options in place of the answers. A repetition has the same result."""
        self.session = self.session or pairing.Session(self.server["web1"], self.server, "%s --yes %s" % (line, pairing.ANSWERS)).finish()
        return self.session

    def type(self, host, line):
        if line.startswith("haven setup") or (self.session and line.startswith("haven join")):
            return self.set_up(line)
        if line.startswith("sed -i"):
            assert line in self.session.stdout
            return pairing.change_network(self.server[host], self.session.stdout)
        if line == "haven teardown":
            line += " --yes"
        if line.startswith("haven invite"):
            return self.invite(host, line)
        if line.startswith("haven join"):
            return self.join(host)
        if host == "client":
            return super().type(host, line)
        return None if line == "make install" else self.server[host].sh(line, check=False, input="yes\n")

    def haven(self, step):
        machine = self.server[step.head.partition(": ")[0]]
        machine.write(page.CONFIG, page.edited(machine.sh("cat " + page.CONFIG, check=False).stdout, step))

    def file(self, step):
        name, _, where = step.head.partition(": ")
        self.server[name].sh("cat %s%s" % (">>" if where.startswith("added to") else ">", where.split()[-1]),
                             input="\n".join(step.body) + "\n")

    def hand(self, step):
        what, name = step.head.split()
        if what == "verified":
            super().hand(step)
        elif what == "healthy":
            self.server[name].wait_up()
            wait_for(lambda: self.server[name].sh("haven health", check=False).returncode == 0, PATIENCE, "the cluster is healthy", 1)
        elif what == "power_cut":
            self.server[name].sh("sync -f /")  # A reader is slow enough for the kernel to write the edited files.
            self.server[name].cut_power()
        else:
            assert what == "power_on"
            self.server[name].switch_on()

    def follow(self, steps):
        for step in steps:
            {"sh": self.sh, "text": self.text, "haven": self.haven, "hand": self.hand}.get(step.kind, self.file)(step)

    def story(self):
        return "\n".join("--- %s\n%s" % (machine.name, machine.sh("haven status; journalctl -n 120 -o short-precise", check=False).stdout)
                         for machine in self.lab.nodes if machine.powered)

    @contextlib.contextmanager
    def guarded(self):
        """Fails if two nodes hold the virtual IP at once. Prints the nodes' journals after any failure."""
        watcher = Watcher(self.lab, net="eth0")
        guard = Guard(watcher)
        guard.add(page.ADDRESS)
        try:
            yield
            guard.check()
        except (AssertionError, RuntimeError, TimeoutError):
            print(self.story())
            raise
        finally:
            self.lab.stopping.remove(watcher.stop)
            self.lab.before_plug.remove(watcher.catch_up)
            watcher.stop()
