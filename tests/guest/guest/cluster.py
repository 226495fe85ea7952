"""haven on guests: lab.haven's Cluster, with its words.

    c = GuestCluster(lab, [alpha, beta], groups=[...], prepare=array.attach)
    c.start()                            # all boot at once; returns when all is well
    c.power_cut("alpha"); c.wait_group("files", "beta", names=["beta"]); c.power_on("alpha")"""
import concurrent.futures
import json
import shlex
import subprocess

from lab import wait_for
from lab.haven import Cluster, Node, haven_program
from lab.tools import run

SOCKET = "/run/haven/haven.sock"
# A guest of a busy computer gets no processor for a second, now and then for two: by these times it keeps what it has.
SLOW = {"heartbeat": "300ms", "dead": "5s"}


class GuestNode(Node):
    """Its state outlives the power, as on a disk of its own."""

    def __init__(self, cluster, machine):
        super().__init__(cluster, machine)
        self.socket = SOCKET
        self.started = 0  # in which of the guest's lives

    def start(self):
        self.machine.run("mkdir -p /run/haven")
        self.machine.serve("havend", "%s -c %s -n %s -f --run-dir /run/haven --state-dir %s" % (
            self.program, self.cluster.config_path(self.name), self.name, self.state_dir))
        self.started = self.machine.boots

    def stop(self, timeout=90):
        """An orderly end."""
        self.machine.run("kill $(pidof havend); while pidof havend haven-core >/dev/null; do sleep 0.1; done", timeout=timeout)
        self.started = 0

    def running(self):
        return self.machine.powered and self.started == self.machine.boots

    def pid(self, role):
        return int(self.machine.run("pidof -s " + {"supervisor": "havend", "core": "haven-core"}.get(role, role)).stdout)

    def kill(self, role, number="KILL"):
        self.machine.run("kill -%s $(pidof %s)" % (number, {"supervisor": "havend", "core": "haven-core"}.get(role, role)), check=False)

    def haven(self, *words, check=True, timeout=20):
        """One that is off, or stands still, answers with failure."""
        command = "%s -s %s %s" % (haven_program(), SOCKET, shlex.join(words))
        try:
            done = self.machine.run(command, timeout=timeout, check=False)
        except (AssertionError, TimeoutError) as error:
            done = subprocess.CompletedProcess(command, 255, "", str(error))
        assert not check or done.returncode == 0, "haven %s on %s: exit %d: %s" % (
            " ".join(words), self.name, done.returncode, (done.stderr or done.stdout).strip())
        return done

    def ask(self, command):
        """As `haven COMMAND --json` prints it: its socket is the guest's own."""
        done = self.haven(command, "--json", check=False)
        if done.returncode != 0:
            return []
        if command == "status":
            return [{"view": json.loads(done.stdout)}]
        return [{"event": json.loads(line)} for line in done.stdout.splitlines()]

    def log(self):
        try:
            if self.running():  # what its kernel has not written yet
                self.machine.run("sync %s/havend.log" % self.machine.directory, timeout=5, check=False)
        except (AssertionError, TimeoutError):
            pass
        try:
            return self.machine.text("havend.log")
        except FileNotFoundError:
            return ""


class GuestCluster(Cluster):
    """`prepare(guest)` is called after each boot, before havend starts. `nets`: over which the nodes hear each other."""

    node_kind = GuestNode

    def __init__(self, lab, guests, prepare=lambda guest: None, nets=("front", "back"), **more):
        self.prepare = prepare
        links = {g.name: "address = {%s}" % ", ".join(g.address[net] for net in nets) for g in guests}
        super().__init__(lab, [g.name for g in guests], service=None, watch=False, addresses=False, links=links, **more)
        run(haven_program(), "keygen", self.key_path)

    def start(self, wait=True, timeout=90):
        for node in self.nodes.values():
            node.init()
        self.boot(*self.nodes)
        if wait:
            self.wait_well(timeout)
            self.wait_witness(timeout)

    def boot(self, *names):
        guests = [self.machine(name) for name in names]
        for guest in guests:
            guest.power_off()  # who was switched off by somebody else is buried
            guest.boot()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(self.make_ready, guests))

    def make_ready(self, guest):
        guest.wait(120)
        self.prepare(guest)
        self[guest.name].start()

    def order(self, *words, timeout=120):
        """Again, as a person does whom no leader has answered: on a busy computer another one may just begin to lead."""
        said = []

        def is_done():
            said.append(self.haven(*words, check=False, timeout=timeout))
            return said[-1].returncode == 0
        wait_for(is_done, timeout, lambda: "haven %s: %s\n%s" % (" ".join(words), said[-1].stderr or said[-1].stdout, self.story()), 1)

    def power_cut(self, name):
        return self.machine(name).kill()

    def power_on(self, name, start=True):
        self.boot(name)
