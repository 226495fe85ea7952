"""docs/quickstart.md and docs/health-checks.md, typed word by word.

The page shows `service nginx`, because most of its readers have systemd; so the servers here have it too, the real
one, with Debian's unit of nginx and haven's own unit as `make install` leaves it (lab/server.py). What a lab cannot
do as it stands is in STAND_INS, and nowhere else. On the page

    ```sh       # on both|web1|web2|a client, then commands; each must end well
    ```text     what the last command before it prints, asked again until it does: a person looks again, too. Numbers
                that differ from day to day count as equal, a line `...` as any lines or none
    ```haven    # web1|both: into what file, `added to` a file, or `instead of the line ...`
    <!-- lab: power_cut web1 -->    what a hand does"""
import collections
import json
import os
import re
import shutil
import subprocess

import pytest

from lab import Guard, Lab, Watcher, wait_for
from lab.server import Server, install_haven
from lab.tools import ROOT, build, run, with_installed_postgresql

PAGE = "docs/quickstart.md"
CHECKS_PAGE = "docs/health-checks.md"
NAMES = ["web1", "web2"]
CONFIG = "/etc/haven/haven.conf"
ADDRESS = "192.168.0.111"
PATIENCE = 30

Step = collections.namedtuple("Step", "kind head body line")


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


# what is typed -> what the lab does instead
JOIN = r"haven join 192\.168\.0\.1 \w{6}-\w{6}-\w{6}"
STAND_INS = {
    "apt-get install -y nginx": lambda play, name: None,  # the servers see the programs of this machine
    "make install": install,
    "haven invite": invite,
    "haven join 192.168.0.1 k3mw9q-7xh4dn-2ytrcp": join,
}
# numbers of the day
FOLDED = [(r" \(resource pressure on this node: [^)]*\)", ""),  # said on a busy machine only
          (r"(?m)^ *privileges .*\n", ""),  # printed only on a machine that withholds privileges
          (r"(weak tiebreaker \(arbiter ping\)): .*", r"\1: ASKED OR NOT"),  # it was, where one node came up well before the other
          (r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d+", "DATE"), (r"\b(\d+ min )?\d+(\.\d+)? ?(us|ms|s|min)\b", "TIME"),
          (r"\bverified by \S+", "verified by A NEIGHBOUR"),
          (r"\bterm \d+", "term N"),
          (r"\bpid \d+", "pid N"), (JOIN, "haven join ADDRESS WORD")]


def steps(page=PAGE):
    """The page's steps, in order. A fence that is of no known kind, or never closed, is a mistake."""
    with open(os.path.join(ROOT, page), encoding="utf-8") as f:
        text = with_installed_postgresql(f.read())
    found, lines = [], iter(enumerate(text.split("\n"), 1))
    for number, line in lines:
        hand = re.fullmatch(r"<!-- lab: (.*) -->", line)
        if hand:
            found.append(Step("hand", hand.group(1), [], number))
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
            found.append(Step(kind, head, body, number))
    return found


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


@pytest.fixture
def play(request):
    options = json.loads(run("meson", "introspect", build(), "--buildoptions"))
    prefix = next(o["value"] for o in options if o["name"] == "prefix")
    if prefix != "/usr/local":
        pytest.skip("the page installs below /usr/local, this build below %s" % prefix)
    for program in ("systemctl", "nginx", "curl"):
        if not shutil.which(program):
            pytest.skip("there is no %s here" % program)
    # On a busy disk, saving a vote can outlast the failure timeout, which changes the order of the events that the page shows.
    with Lab(networks=("eth0",), prefixes=("192.168.0",), keep=request.config.getoption("--keep"), memory=True) as lab:
        made = Play(lab)
        for server in made.server.values():
            server.wait_up()
        yield made


def test_two_real_servers_in_ten_minutes(play):
    watcher = Watcher(play.lab, net="eth0")
    guard = Guard(watcher)
    guard.add(ADDRESS)
    kinds = {"sh": play.sh, "text": play.text, "haven": play.haven, "hand": play.hand}
    try:
        for step in steps() + steps(CHECKS_PAGE):
            kinds[step.kind](step)
        check_the_end(play)
    except (AssertionError, TimeoutError):
        print(play.story())
        raise
    guard.check()


@pytest.mark.parametrize("pages", [["README.md"], [PAGE, CHECKS_PAGE, "docs/load-balancing.md"]])
def test_all_that_it_writes_into_the_file_is_good(tmp_path, pages):
    """Also what is not played, since no namespace has the kernel's part of it."""
    text, path = "", tmp_path / "haven.conf"
    blocks = [(page, step) for page in pages for step in steps(page) if step.kind == "haven"]
    assert blocks
    for page, step in blocks:
        text = edited(text, step)
        path.write_text(text, encoding="utf-8")
        said = run(os.path.join(build(), "bin/haven"), "check", str(path))
        assert "is valid" in said, "%s:%d: %s" % (page, step.line, said)
    assert len(pages) == 1 or ("director" in text and "watch" in text and "alert" in text)


def check_the_end(play):
    """What the page does not show and its reader expects."""
    for server in play.server.values():
        enabled = server.sh("systemctl is-enabled havend nginx", check=False).stdout.split()
        assert enabled == ["enabled", "disabled"]
        assert server.sh("man -w haven havend haven.conf").stdout.count("/usr/local/share/man/") == 3
        rules = server.sh("nft list table inet haven", check=False).stdout
        assert "694" in rules or server.machine.boots > 1, "the rules of the first boot are loaded"
    other = [e for e in play.server["web2"].sh("haven events --json -n 1000").stdout.splitlines()
             if json.loads(e)["kind"] == "group-failed"]
    assert other and "on web1" in other[0], "the one that takes over says why, too: " + "\n".join(other)


def test_havend_ends_in_order_as_a_unit(play):
    """systemctl stop hands over first, and leaves nothing of it behind."""
    for step in steps():
        if step.kind == "hand":
            break
        {"sh": play.sh, "text": play.text, "haven": play.haven}[step.kind](step)
    play.server["web1"].sh("systemctl stop havend")
    assert play.server["web1"].sh("systemctl show -p Result,ActiveState havend").stdout.split() == \
        ["Result=success", "ActiveState=inactive"]
    web = play.status("web2")["groups"][0]
    assert web["node"] == "web2"
    wait_for(lambda: play.status("web2")["groups"][0]["state"] == "started", PATIENCE, "web2 serves")
    assert not play.server["web1"].machine.holds(ADDRESS)
    assert play.server["web1"].machine.pids("nginx") == []
    assert [p for p in play.server["web1"].machine.processes().values() if p[1].startswith("haven")] == []
