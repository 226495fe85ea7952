"""Executes a page of the manual word by word, on servers with a real systemd. The default page is the manual set-up; a fixture selects
another one by patching PAGE, NAMES, PATIENCE, STAND_INS and FOLDED in this module.

STAND_INS replaces the commands that the lab cannot run as they are written. A page has these kinds of steps:

    ```sh       # on both|web1|web2|a client, followed by commands, each of which must succeed
    ```text     the output of the preceding command, which is repeated until its output matches. Numbers that vary between runs count
                as equal, and a line `...` matches any number of lines
    ```haven    # web1|both: the file to write, `added to` a file, or `instead of the line ...`
    <!-- lab: power_cut web1 -->    a manual action
    <!-- lab: new machines -->      the beginning of another part, which is executed by itself"""
import collections
import json
import os
import re
import subprocess

from lab import wait_for
from lab.server import Server, install_haven
from lab.tools import ROOT, with_installed_postgresql

PAGE = "docs/manual-setup.md"
CHECKS_PAGE = "docs/health-checks.md"
NAMES = ["web1", "web2"]
CONFIG = "/etc/haven/haven.conf"
ADDRESS = "192.168.0.111"
PATIENCE = 30
Step = collections.namedtuple("Step", "kind head body line")
# what is typed -> what the lab does instead
JOIN = r"haven join 192\.168\.0\.1 \w{6}-\w{6}-\w{6}"
# numbers of the day
FOLDED = [(r" \(resource pressure on this node: [^)]*\)", ""),  # said on a busy machine only
          (r"(?m)^ *privileges .*\n", ""),  # printed only on a machine that withholds privileges
          (r"(weak tiebreaker \(arbiter ping\)): .*", r"\1: ASKED OR NOT"),  # it was, where one node came up well before the other
          (r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d+", "DATE"), (r"\b(\d+ min )?\d+(\.\d+)? ?(us|ms|s|min)\b", "TIME"),
          (r"\bverified by \S+", "verified by A NEIGHBOUR"),
          (r"\bterm \d+", "term N"),
          (r"\bpid \d+", "pid N"), (JOIN, "haven join ADDRESS WORD")]


def install(play, name):
    """The build that is tested, as `make install` would put it."""
    install_haven(play.server[name].root)


def invite(play, name):
    """In a terminal of its own, for it waits; what it has printed so far."""
    if not play.invitation:
        play.invitation = play.server[name].machine.start("invite", "env", "-i", "PATH=/usr/local/sbin:/usr/bin", "haven", "invite")
        wait_for(lambda: re.search(JOIN, play.invitation.output()), PATIENCE, "the line to type on the other server")
    return subprocess.CompletedProcess([], 0, play.invitation.output(), "")


def join(play, name):
    """The line as it was printed today. Once: asked again, it is what was said then."""
    if not play.joined:
        play.joined = play.server[name].sh(re.search(JOIN, play.invitation.output()).group(0), check=False)
        assert play.invitation.wrapper.wait(PATIENCE) == 0, play.invitation.output()
    return play.joined


STAND_INS = {
    "apt-get install -y nginx": lambda play, name: None,  # the servers see the programs of this machine
    "make install": install,
    "haven invite": invite,
    "haven join 192.168.0.1 k3mw9q-7xh4dn-2ytrcp": join,
}


def steps(page=PAGE, part=0):
    """The steps of a part of the page, in order. A fence that is of no known kind, or never closed, is a mistake."""
    with open(os.path.join(ROOT, page), encoding="utf-8") as f:
        text = with_installed_postgresql(f.read())
    parts, lines = [[]], iter(enumerate(text.split("\n"), 1))
    for number, line in lines:
        hand = re.fullmatch(r"<!-- lab: (.*) -->", line)
        if hand and hand.group(1) == "new machines":
            parts.append([])
        elif hand:
            parts[-1].append(Step("hand", hand.group(1), [], number))
        elif line.startswith("```"):
            body = []
            for _, inside in lines:
                if inside == "```":
                    break
                body.append(inside)
            else:
                raise AssertionError("%s:%d: is never closed" % (page, number))
            kind = line[3:]
            head = "" if kind == "text" else body.pop(0).removeprefix("# ")
            parts[-1].append(Step(kind, head, body, number))
    return parts[part]


def fold(text):
    for pattern, word in FOLDED:
        text = re.sub(pattern, word, text)
    return text.rstrip("\n")


def pattern_of(body):
    """What a text block stands for."""
    return re.compile("".join(r"(.*\n)*?" if line == "..." else re.escape(fold(line)) + r"\n" for line in body))


def edited(text, step):
    """The configuration `text` after what a haven block says."""
    what, body = step.head.partition(": ")[2], "\n".join(step.body) + "\n"
    old = re.fullmatch(r"instead of the line '(.*)'", what)
    if old:
        return re.sub(r"(?m)^ *%s .*\n" % re.escape(old.group(1)), lambda _: body, text)
    if what == "added to " + CONFIG:
        return text + "\n" + body
    if what == "added to the director":
        return re.sub(r"(?m)^(?= *virtual )", lambda _: body, text, count=1)
    assert what == CONFIG
    return body


class Play:
    def __init__(self, lab):
        self.lab = lab
        self.server = {name: self.make_server(name, NAMES.index(name) + 1) for name in NAMES}
        self.client = lab.add_client(networks=lab.networks)
        self.printed = lambda: ""  # runs the last command once more
        self.invitation = self.joined = None

    def make_server(self, name, number):
        return Server(self.lab, name, number)

    def hosts(self, words):
        known = {"on both": NAMES, "on web1": ["web1"], "on web2": ["web2"], "on a client": ["client"]}
        return known[words]

    def type(self, host, line):
        """One line, typed on one machine; subprocess.CompletedProcess, or None where the lab did it without a word."""
        if line in STAND_INS:
            return STAND_INS[line](self, host)
        if host == "client" and "insert into" in line:  # Unlike a query, a write is not repeated, so it must succeed.
            return self.client.run("sh", "-c", line, timeout=PATIENCE)
        if host == "client":
            return self.client.run("timeout", "2", "sh", "-c", line, check=False)
        return self.server[host].sh(line, check=False)

    def sh(self, step):
        for line in step.body:
            for host in self.hosts(step.head):
                done = self.type(host, line)
                if done is not None and done.returncode != 0 and host != "client":
                    raise AssertionError("%s:%d: %s: %s: exit %d: %s" % (
                        PAGE, step.line, host, line, done.returncode, (done.stderr or done.stdout).strip()))
        last = (self.hosts(step.head)[-1], step.body[-1])
        self.printed = lambda: self.type(*last).stdout

    def expected(self, step):
        """The page shows web2 running the watches. Which node runs them depends on the election, and only that node has the
        details of a service that is up."""
        def has_details(line):
            return not line.startswith("router:ping@") or self.status("web2")["watches"][0]["node"] == "web2"

        return [line if has_details(line) else line.partition(" for ")[0] for line in step.body]

    def text(self, step):
        seen = [""]

        def printed():
            seen[0] = self.printed()
            return pattern_of(self.expected(step)).fullmatch(fold(seen[0]) + "\n")

        wait_for(printed, PATIENCE, lambda: "%s:%d says:\n%s\nprinted:\n%s" % (
            PAGE, step.line, "\n".join(step.body), seen[0]), 0.1)

    def haven(self, step):
        where = step.head.partition(": ")[0]
        for name in NAMES if where == "both" else [where]:
            path, old = self.server[name].root + CONFIG, ""
            if os.path.exists(path):
                with open(path, encoding="utf-8") as f:
                    old = f.read()
            self.server[name].write(CONFIG, edited(old, step))

    def hand(self, step):
        what, name = step.head.split()
        if what == "verified":  # until then, a failure ends the failback without a restart
            wait_for(lambda: self.status(name)["groups"][0].get("verification") == "passed", PATIENCE, "the check has passed")
        else:
            {"power_cut": self.lab.power_cut, "power_on": self.lab.power_on}[what](self.server[name].machine)

    def status(self, name):
        return json.loads(self.server[name].sh("haven status --json").stdout)

    def story(self):
        """For whoever reads a failure."""
        powered = [s for s in self.server.values() if s.machine.powered]
        return "\n".join("--- %s\n%s" % (s.name, s.sh("haven events -n 100; systemctl status --no-pager havend nginx",
                                                      check=False).stdout) for s in powered)


def procedure(page, heading):
    with open(os.path.join(ROOT, "docs", page), encoding="utf-8") as f:
        return re.search(r"(?s)# %s\n.*?```sh\n(.*?)```" % heading, f.read())[1]
