"""The project of compose_project.py on web1, beside a second server that has only Docker, a witness, a client and a mail server."""
import contextlib
import itertools
import json
import os
import re
import sys

import compose_project as project
from compose_project import COMPOSE
from lab import now, wait_for
from lab.post import Post

ADDRESS = "192.168.0.111"
CONFIG = "/etc/haven/haven.conf"
PATIENCE = 400
SERVICES = ["app", "cache", "db", "proxy", "scheduler"]
DISTURBANCES = {"group-failed", "group-moved", "group-restarted", "group-stopped", "resource-failed"}
CLUSTER = """cluster shop { %s }
node web1 { address = {192.168.0.1} }
node web2 { address = {192.168.0.2} }
arbiter witness { address = {192.168.0.9} }
alert mail { to = {ops@example.org}  server = smtp://192.168.0.25 }
"""
GROUP = """group shop {
    nodes    = {web1, web2}
    failback = manual
    %s
    compose shop { file = /srv/shop/compose.yaml }
    address 192.168.0.111/24 { }
    check http { url = http://192.168.0.111/ }
}
"""


class Pair:
    """The cluster runs, and has no group yet. `kind` is that of the nodes, and `text` a variant of the compose file."""

    def __init__(self, debian, kind=None, text=None):
        self.debian, self.lab = debian, debian.lab
        self.client = self.lab.add_client(networks=self.lab.networks)
        self.post = Post(self.lab, self.lab.add_machine("post", 25, self.lab.networks))
        self.post.start()
        self.witness = debian.add("witness", 9, project.PACKAGES, haven=["haven-witness"])
        self.witness.sh("systemctl disable --now docker.socket docker containerd")
        self.web1, self.web2 = self.nodes = [debian.add("web%d" % number, number, project.PACKAGES, kind=kind) for number in (1, 2)]
        self.visitor = self.client.start("visitor", sys.executable, os.path.dirname(project.FILES) + "/compose_client.py", ADDRESS)
        project.install(self.web1, text)
        project.prepare(self.web2)
        self.connect()

    def connect(self):
        self.web1.write(CONFIG, CLUSTER % "")
        invitation = self.web1.start("invite", "env", "PATH=/usr/sbin:/usr/bin", "haven", "invite", "web2", "--witness")
        for index, machine in enumerate((self.web2, self.witness)):
            line = wait_for(lambda: [each for each in invitation.output().splitlines() if "haven join 1" in each][index:], PATIENCE,
                            invitation.output)[0]
            machine.sh(line[line.index("haven join"):], input="yes\n")
        self.witness.sh("systemctl enable --now haven-witness; sync -f /")
        for machine in self.nodes:
            machine.sh("haven init || true; systemctl enable --now havend; sync -f /")
        self.wait_healthy()

    def apply(self, group, accept=()):
        self.active().write(CONFIG, CLUSTER % ("accept = {%s}" % ", ".join('"%s"' % each for each in accept) if accept else "") + group)
        return self.active().sh("haven apply", timeout=900)

    # What haven says

    def ask(self, command):
        for machine in self.nodes:
            done = machine.sh("haven %s --json" % command, check=False) if machine.powered else None
            if done and done.stdout.startswith("{"):
                return json.loads(done.stdout)
        return {}

    def active(self):
        groups = self.ask("status").get("groups") or [{}]
        return next((machine for machine in self.nodes if machine.name == groups[0].get("node")), self.web1)

    def standby(self):
        return self.nodes[self.active() is self.web1]

    def problems(self):
        return {problem["code"]: problem for problem in self.ask("health").get("problems", [])}

    def wait_problem(self, code):
        return wait_for(lambda: self.problems().get(code), PATIENCE, lambda: "%s is among %s" % (code, list(self.problems())), 1)

    def wait_healthy(self):
        wait_for(lambda: self.ask("status").get("health") == "ok" and not self.problems(), PATIENCE, self.problems, 2)

    def failure_timeout(self):
        return self.ask("status")["speed"]["dead_us"] / 1e6

    def events(self, machine):
        return [json.loads(line) for line in machine.sh("haven events --json -n 1000").stdout.splitlines()]

    # What the machines and the client see

    def containers(self, machine):
        """The ID and the start time of each running container of the project, by service."""
        text = machine.sh("docker ps -q -f label=com.docker.compose.project=shop | xargs -r docker inspect -f "
                          """'{{index .Config.Labels "com.docker.compose.service"}} {{.Id}} {{.State.StartedAt}}'""").stdout
        return dict(line.split(" ", 1) for line in text.splitlines())

    def get(self, path):
        return self.client.run("curl", "-sf", "-m", "20", "--noproxy", "*", "http://%s/%s" % (ADDRESS, path), check=False).stdout

    def seen(self, key, since=0):
        return [each for each in map(json.loads, self.visitor.output().split("\n")[:-1]) if key in each and each["at"] >= since]

    def wait_served(self, machine, since=None):
        """Waits until rows are stored, and the scheduler runs on the machine. Returns the time of the first row."""
        start = since or now()

        def serves():
            return len(self.seen("row", start)) >= 2 and machine.address["eth0"] in [tick["node"] for tick in self.seen("run", start)[-1:]]

        wait_for(serves, PATIENCE, "%s serves" % machine.name, 0.5)
        return self.seen("row", start)[0]["at"]

    def lost_rows(self):
        acknowledged = {each["row"] for each in self.seen("row")}
        return acknowledged - set(map(int, wait_for(lambda: self.get("rows"), PATIENCE, "the rows", 1).split()))

    def check_scheduler(self):
        """A run that ticks again after another has begun has overlapped with it."""
        runs = [run for run, _ in itertools.groupby((tick["node"], tick["run"]) for tick in self.seen("run"))]
        assert runs and len(runs) == len(set(runs)), "the scheduler has run twice: %s" % runs

    def compose(self, machine, words, check=True):
        return machine.sh("%s %s" % (COMPOSE, words), check=check, timeout=900)

    @contextlib.contextmanager
    def undisturbed(self, machine):
        """What happens inside causes no failover, no restart of the project, and no mail. The end of an earlier incident can be
        announced late."""
        mails, known = len(self.post.mails()), len(self.events(machine))
        yield
        self.wait_served(machine)
        self.wait_healthy()
        assert self.active() is machine and [event for event in self.events(machine)[known:] if event["kind"] in DISTURBANCES] == []
        subjects = [subject for subject, *_ in self.post.mails()[mails:]]
        assert [subject for subject in subjects if not re.search("resolved|recovered|online again", subject)] == []

    @contextlib.contextmanager
    def guarded(self):
        try:
            yield
            self.check_scheduler()
        except (AssertionError, RuntimeError, TimeoutError):
            for machine in self.nodes:
                if machine.powered:
                    print("---", machine.name, machine.sh("haven status; haven health || true; journalctl -u havend -n 80 -o short-precise",
                                                          check=False).stdout)
            raise
