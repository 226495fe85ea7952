"""Haven in the lab: its configuration, its daemons on the machines, its commands.

    cluster = Cluster(lab, nodes=2)          # alpha, beta; one group "web" with the address 10.77.0.111
    cluster.start()                          # keys, state, havend on every node; waits until all is well
    cluster.wait_group("web", "alpha")
    cluster.power_cut("alpha"); cluster.wait_group("web", "beta")

Everything is done through haven(8)'s commands, as a person would. What is looked at again and again, status and events, is
asked as programs do: haven-socket(7)."""
import contextlib
import json
import os
import re
import shutil
import signal
import socket

from .clock import await_readable, now, run_process, sleep, wait_for
from .probe import ECHO_PORT, LATE, start_echo
from .tools import build, built, run, tool
from .watch import Guard, Watcher

NAMES = ["alpha", "beta", "gamma", "delta", "epsilon", "zeta", "eta", "theta", "iota"]
FAST = {"profile": "fast"}
WAN = {"profile": "wan"}
OWN = {"profile": "default"}  # where speed is the matter: a machine that gets no processor for half a second is replaced
CALM = {"dead": "3s"}  # what a test has that says nothing: such a machine keeps what it has
STEADY = {"heartbeat": "1s", "dead": "3s"}  # where the leader must stay: with CALM, a pause of two heartbeats has another elected
NO_DEATH = {"dead": "10s"}  # where nobody dies, nor shall be taken for dead
PATIENCE = 15  # seconds for an answer to a look
BUSY = 10  # seconds without a quiet moment, after which a busy computer is blamed for short losses
# what a daemon writes only when it has found a fault in itself
DEATH_CRIES = re.compile(r"Assertion .* failed|AddressSanitizer|LeakSanitizer|runtime error:|stack smashing|"
                         r"haven-core process ended unexpectedly \(killed by signal (4|7|8|11) ")


def haven_program():
    return built("haven", os.path.join(build(), "bin"))


def havend_program():
    return built("havend", os.path.join(build(), "bin"))


def group_text(name, nodes, address, body="", failback="auto", first=""):
    """A group of the configuration file: what is started `first`, an address on the front network, then `body`."""
    def indented(text):
        return "".join("    %s\n" % line for line in text.splitlines() if line)

    return "group %s {\n    nodes = {%s}\n    failback = %s\n%s    address %s/24 { device = front }\n%s}\n" % (
        name, ", ".join(nodes), failback, indented(first), address, indented(body))


def process_text(port=ECHO_PORT, name="echo"):
    """The echo service as a resource of a group: started and stopped by haven, before the address comes to it."""
    return 'process %s { command = "%s - %d"  warm = yes }' % (name, tool("echo"), port)


class Node:
    """havend on one machine."""

    def __init__(self, cluster, machine):
        self.cluster, self.machine, self.name = cluster, machine, machine.name
        self.run_dir = os.path.join(machine.directory, "run")
        self.state_dir = os.path.join(machine.directory, "state")
        self.socket = os.path.join(self.run_dir, "haven.sock")
        self.daemon = None
        self.boot = 0
        self.program = havend_program()
        self.wrap = []  # a command that becomes havend, such as env(1) with variables

    def init(self):
        """Gives the node a state of its own, as a person does once when it joins."""
        os.makedirs(self.state_dir, exist_ok=True)
        init = (haven_program(), "init", "-n", self.name, "--state-dir", self.state_dir)
        if not self.machine.lossy_disks:
            run(*init)
            return
        # havend's own state must survive the same power cut as the data
        if not any(disk.path == self.state_dir for disk in self.machine.lossy_disks):
            self.machine.add_disk(self.state_dir, mib=32)
        self.machine.run(*init)

    def start(self):
        assert not self.running(), "havend runs already on " + self.name
        if self.boot != self.machine.boots:
            shutil.rmtree(self.run_dir, ignore_errors=True)  # /run does not survive a boot
            self.boot = self.machine.boots
        os.makedirs(self.run_dir, exist_ok=True)
        self.daemon = self.machine.serve(
            "havend", *self.wrap, self.program, "-c", self.cluster.config_path(self.name), "-n", self.name, "-f",
            "--run-dir", self.run_dir, "--state-dir", self.state_dir)

    def stop(self, timeout=180):
        """An orderly end: SIGTERM. Returns the exit status."""
        return self.daemon.stop(timeout)

    def running(self):
        return self.daemon is not None and self.daemon.alive()

    # its processes

    def processes(self):
        """{pid: (parent, program, arguments)} of haven's own, not of what it runs for a group."""
        return {pid: p for pid, p in self.machine.processes().items()
                if p[1].startswith("haven") and p[1] != "haven-guard"}

    def pid(self, role):
        """Of "supervisor", "core" or "checker": the supervisor is what was started; the others are its children,
        told by their program's name or arguments."""
        return self.daemon.pid if role == "supervisor" else self.only(lambda: self.children(role), role)

    def only(self, find, role):
        """The one process that is found: while one takes the place of another there are none, or two."""
        def one():
            found = find()
            return found if len(found) == 1 else None
        return wait_for(one, PATIENCE, lambda: "%s has one process called %s: %s" % (self.name, role, self.processes()))[0]

    def children(self, role):
        processes = self.processes()
        found = [pid for pid, (parent, program, arguments) in processes.items()
                 if pid != self.daemon.pid and (role in program or any(role in os.path.basename(a) for a in arguments[:2])
                                                or role in self.comm(pid))]
        # what one of them starts of itself goes by the same name
        return [pid for pid in found if processes[pid][0] not in found]

    @staticmethod
    def comm(pid):
        try:
            with open("/proc/%d/comm" % pid, encoding="utf-8", errors="replace") as f:
                return f.read().strip()
        except OSError:
            return ""

    def kill(self, role, number=signal.SIGKILL):
        """Signals one process of haven; returns the instant."""
        at = self.machine.kill([self.pid(role)], number)
        if role == "supervisor" and number == signal.SIGKILL:
            self.buried()
        return at

    def buried(self):
        """Waits until it counts as ended, after its supervisor has: start() may follow."""
        if self.daemon:
            self.daemon.wrapper.wait()

    def kill_all(self):
        """SIGKILL to every process of haven at once; what they ran for groups lives on."""
        at = self.machine.kill(self.processes())
        self.buried()
        return at

    def freeze(self, role="core"):
        pid = self.pid(role)
        self.machine.kill([pid], signal.SIGSTOP)
        return pid

    def thaw(self, pid):
        return self.machine.kill([pid], signal.SIGCONT)

    # asking and ordering

    def haven(self, *words, check=True, timeout=180):
        """haven(8) against this node's daemon: CompletedProcess; with `check`, exit status 0 is demanded. It reaches no
        network: a command that sends something by itself is for self.machine.run()."""
        done = run_process(["nsenter", "--net=/run/netns/" + self.cluster.lab.room, haven_program(), "-s", self.socket, *words], timeout)
        if check:
            assert done.returncode == 0, "haven %s on %s: exit %d: %s" % (
                " ".join(words), self.name, done.returncode, (done.stderr or done.stdout).strip())
        return done

    def socket_path(self):
        """Where this program finds the socket."""
        return self.socket

    def ask(self, command):
        """havend's answers to a request, the last of them with "ok". While it runs, and its core is just being replaced, it is
        asked again; none: nobody answers."""
        until = now() + PATIENCE
        while True:
            answers = self.ask_once(command, max(0.1, until - now()))
            if answers and answers[-1].get("ok") or now() > until or not self.running():
                return answers
            sleep(0.02)

    def ask_once(self, command, timeout):
        answers = []
        with socket.socket(socket.AF_UNIX) as s, contextlib.suppress(OSError, ValueError):
            s.settimeout(timeout)
            s.connect(self.socket_path())
            s.sendall(b'{"command": "%s"}\n' % command.encode())
            rest = b""
            while not answers or "ok" not in answers[-1]:
                await_readable(s, timeout)
                received = s.recv(1 << 20)
                if not received:
                    break
                *lines, rest = (rest + received).split(b"\n")
                answers += map(json.loads, lines)
        return answers

    def status(self):
        """What `haven status --json` prints, or None while no daemon answers."""
        return next((a["view"] for a in self.ask("status") if "view" in a), None)

    def events(self):
        return [a["event"] for a in self.ask("events") if "event" in a]

    def log(self):
        return self.daemon.output() if self.daemon else ""


class Cluster:
    """Machines are made in the lab as needed. `timing`: words of the cluster section (FAST, WAN, or your own).
    `groups`: texts of group sections; without, one group "web" of all nodes in order.
    `service`: "outside" runs the echo service on every node beside haven, "process" as a resource of the group
    "web", None leaves it out. `extra`: more text for the end of the file.
    `links`: more words for a node's section, {"alpha": "serial = /dev/ttyS0"}; with `addresses` False, nothing else.
    `watch` False: somebody else watches the addresses, there is no guard."""

    node_kind = Node

    def __init__(self, lab, nodes=2, timing=None, arbiter="ping", groups=None, service="outside", extra="",
                 watch=True, links=None, addresses=True):
        self.lab = lab
        names = NAMES[:nodes] if isinstance(nodes, int) else list(nodes)
        self.nodes = {name: self.node_kind(self, lab.machines.get(name) or lab.add_node(name)) for name in names}
        self.service = service
        self.echoes = {}
        self.links, self.addresses = links or {}, addresses
        self.address = lab.floating(net=lab.networks[0])
        self.preferred = names[0] if groups is None else None
        if groups is None:
            groups = [group_text("web", names, self.address, first=process_text() if service == "process" else "")]
        self.key_path = os.path.join(lab.directory, "key")
        self.text = self.compose(OWN if timing is None else timing, arbiter, groups, extra)
        self.watcher = self.guard = None
        if watch:
            self.watcher = Watcher(lab)
            self.guard = Guard(self.watcher)
            lab.final_checks.append(self.check_end)
            for address in re.findall(r"^\s*address\s+([0-9a-fA-F.:]+)/", self.text, re.MULTILINE):
                self.guard.add(address)
        for name in names:
            self.configure(name)

    # configuration

    def compose(self, timing, arbiter, groups, extra):
        cluster = {"key": self.key_path, **timing}
        text = "cluster lab {\n%s}\n" % "".join("    %s = %s\n" % pair for pair in cluster.items())
        for name, node in self.nodes.items():
            address = "address = {%s}  " % ", ".join(node.machine.address.values()) if self.addresses else ""
            text += "node %s { %s%s }\n" % (name, address, self.links.get(name, ""))
        if arbiter == "ping":
            text += "arbiter ping { target = {%s} }\n" % self.lab.gateway()
        elif arbiter != "none":
            text += arbiter + "\n"
        return text + "".join(groups) + extra

    def config_path(self, name):
        return os.path.join(self.nodes[name].machine.directory, "haven.conf")

    def configure(self, name, text=None):
        """Writes the configuration of one node: the cluster's, or another text."""
        with open(self.config_path(name), "w", encoding="utf-8") as f:
            f.write(self.text if text is None else text)

    def reconfigure(self, text):
        """Writes a new configuration for all; `haven reload` is the caller's."""
        self.text = text
        for name in self.nodes:
            self.configure(name)

    # life

    def start(self, wait=True, timeout=30):
        """Key, states, the service, havend everywhere. With `wait`, returns when all nodes are online and every
        group is started, as each node sees it, and a running witness can vote."""
        if not os.path.exists(self.key_path):
            run(haven_program(), "keygen", self.key_path)
        for node in self.nodes.values():
            node.init()
            self.start_service(node.name)
            node.start()
        if wait:
            self.wait_well(timeout)
            self.wait_failback(timeout)
            self.wait_witness(timeout)

    def wait_witness(self, timeout=30):
        """Waits until the cluster's witness can vote, if it runs. A new witness gets its vote only after the groups have started
        (rule 6). Until then, the loss of a node leaves no quorum."""
        for witness in self.lab.witnesses:
            if witness.daemon and witness.daemon.alive() and witness.arbiter() in self.text:
                witness.wait_state("lab", "voter", timeout)

    def wait_failback(self, timeout):
        """Where a busy computer made the first node late, "web" has begun on another, and would move in the middle of the test."""
        if self.preferred and any(f"preference ({self.preferred}: offline" in node.log() for node in self.running()):
            self.wait_group("web", self.preferred, timeout=timeout)

    def start_service(self, name):
        """The echo service beside haven, where the cluster has it so."""
        if self.service == "outside" and not (name in self.echoes and self.echoes[name].alive()):
            self.echoes[name] = start_echo(self.nodes[name].machine)

    def power_cut(self, name):
        return self.lab.power_cut(self.nodes[name].machine)

    def power_cut_all(self):
        """All nodes that are on lose power at the same instant."""
        return self.lab.power_cut(*(machine for machine in self.machines() if machine.powered))

    def power_on(self, name, start=True):
        """The machine boots; what it kept in memory is gone, its state directory is not."""
        node = self.nodes[name]
        at = self.lab.power_on(node.machine)
        self.start_service(name)
        if start:
            node.start()
        return at

    def __getitem__(self, name):
        return self.nodes[name]

    def machine(self, name):
        return self.nodes[name].machine

    def machines(self):
        return [node.machine for node in self.nodes.values()]

    # waiting

    def running(self):
        return [node for node in self.nodes.values() if node.running()]

    def wait_status(self, condition, what, names=None, timeout=30):
        """Waits until condition(status) holds on the named nodes (default: all that run); returns the last status."""
        seen = {}

        def good():
            status = None  # where no node runs, nothing holds
            for node in [self.nodes[n] for n in names] if names else self.running():
                status = seen[node.name] = node.status()
                if status is None or not condition(status):
                    return None
            return status

        return wait_for(good, timeout, lambda: "%s; last seen: %s" % (what, json.dumps(seen, indent=1)), 0.05)

    def wait_well(self, timeout=30):
        count = len(self.running())
        return self.wait_status(
            lambda s: sum(n["state"] == "online" for n in s["nodes"]) >= count and s["leader"] and s["groups"]
            and all(g["state"] == "started" for g in s["groups"]), "all nodes online, one leads, all groups started",
            timeout=timeout)

    def wait_node(self, name, state, names=None, timeout=30):
        return self.wait_status(lambda s: any(n["name"] == name and n["state"] == state for n in s["nodes"]),
                                "node %s %s" % (name, state), names, timeout)

    def wait_group(self, group, node=None, state="started", names=None, timeout=30):
        """Waits until the group is in `state` (on `node`, if given), as every running node sees it."""
        return self.wait_status(
            lambda s: any(g["name"] == group and g["state"] == state and node in (None, g["node"])
                          for g in s["groups"]), "group %s %s on %s" % (group, state, node or "any node"), names, timeout)

    def move_when_fit(self, group, to):
        """A copy has the data a moment before it has told the leader so; until then a move to it is refused. A move that was accepted
        prints its progress, and must succeed."""
        def moved():
            done = self.haven("move", group, to, check=False)
            assert done.returncode == 0 or not done.stdout, "the move of %s to %s failed:\n%s%s" % (group, to, done.stdout, done.stderr)
            return done.returncode == 0
        wait_for(moved, 180, lambda: self.haven("explain", group).stdout, 0.2)

    @staticmethod
    def wait_quiet(prober, seconds, timeout=30):
        """Waits until the client has been answered without a loss for so long, from now on; returns an instant up to
        which every request is decided."""
        begin = now()

        def quiet():
            if now() <= begin + seconds + LATE:
                return False
            return prober.quiet_since() >= seconds or now() > begin + BUSY and not prober.noticed(now() - seconds - LATE, now())
        wait_for(quiet, timeout, "%g s without a lost request" % seconds)
        return now() - LATE

    def group_status(self, name):
        return next(g for g in self.running()[0].status()["groups"] if g["name"] == name)

    def epochs(self):
        """The node and the epoch of each group. They stay the same as long as no group moves."""
        return {g["name"]: (g["node"], g["epoch"]) for g in self.running()[0].status()["groups"]}

    def let_others_in(self):
        """Lets other users than root enter the run directories, as they can enter /run/haven."""
        for directory in (self.lab.directory, *(m.directory for m in self.machines())):
            os.chmod(directory, 0o755)

    def owner(self, group="web"):
        """As the first running node has it; None if nobody."""
        for node in self.running():
            for g in (node.status() or {}).get("groups", []):
                if g["name"] == group:
                    return g["node"] or None
        return None

    def haven(self, *words, node=None, **named):
        """haven(8) against the named node, or the first that runs."""
        return (self.nodes[node] if node else self.running()[0]).haven(*words, **named)

    # the end

    def check_end(self):
        """Asked after each test: no second holder, and no daemon that found a fault in itself."""
        if self.guard:
            self.guard.check()
        for node in self.nodes.values():
            cry = DEATH_CRIES.search(node.log())
            assert cry is None, "%s: %s\n%s" % (node.name, cry.group(0), node.log()[-4000:])

    def story(self, lines=60):
        """For whoever reads a failed test."""
        parts = [self.text]
        for address in sorted(self.guard.addresses) if self.guard else ():
            parts.append("%s, seconds since the start of the guard:\n%s" % (address, self.guard.story(address, now())))
        for node in self.nodes.values():
            parts.append("--- %s: havend\n%s" % (node.name, "\n".join(node.log().splitlines()[-lines:])))
        return "\n".join(parts)
