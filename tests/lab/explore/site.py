"""Builds the machines and the configuration of a scenario."""
import contextlib
import os
import pathlib
import re
import threading
import time

from clouds import PROVIDERS
from lab import now, sleep
from lab.clock import from_wall
from lab.etcd import Etcd
from lab.haven import NAMES, haven_program
from lab.server import Installed, Servers
from lab.switch import Switch
from lab.tools import run
from lab.witness import Witness

from .client import Client
from .paging import Paging
from .plain import PlainNodes
from .workloads import APP, BACKEND_PORTS, WORKLOADS, endpoint

COMMAND_TIMEOUT = 400
CHECKS = {"default": "", "slow": "interval = 5s  timeout = 3s"}
NOTIFY = '#!/bin/sh\necho "$HAVEN_ALERT $HAVEN_SUBJECT: $HAVEN_TEXT" >>"$0.log"\n'


class Node(Installed):
    def start(self):
        """havend waits for this, because its disks are mounted only after the boot."""
        self.sh("touch /run/mounted; systemctl start --no-block havend")

    def install(self):
        hosts = "".join("%s %s\\n" % (m.address["front"], m.name) for m in self.cluster.machines())
        self.sh("printf '%s' >>/etc/hosts; ln -sfn /run /var/run; mkdir /var/lib/nginx" % hosts)
        self.server.write("/etc/systemd/system/havend.service.d/disks.conf", "[Unit]\nConditionPathExists=/run/mounted\n")
        self.sh("systemctl enable havend; haven init")

    def begin_stop(self):
        self.sh("systemctl stop --no-block havend")

    def begin_shutdown(self, command):
        self.sh("systemctl --no-block " + command, check=False)  # The shutdown can kill the shell.

    def has_halted(self):
        return not self.machine.powered


class Nodes(Servers):
    node_kind = Node


class Site:
    """`product` is the build directory of the haven that is tested, or None for that of the lab."""

    def __init__(self, lab, s, product=None):
        self.product = product
        self.lab, self.s, self.names = lab, s, NAMES[:s["nodes"]]
        self.networks = lab.networks[:s["links"]]
        self.began, self.timeline, self.power_lock = now(), [], threading.RLock()
        self.active = {}  # the faults and commands that have not ended, by the ID of their step
        self.unfinished = []  # the commands that the operator has not been able to undo yet
        self.undone_at, self.stopped = 0, set()
        self.shared = os.path.join(lab.directory, "shared")
        self.backend_shared = os.path.join(self.shared, "backend")
        os.makedirs(self.backend_shared)
        os.chmod(lab.directory, 0o755)
        pathlib.Path(self.shared, "notify").write_text(NOTIFY, encoding="ascii")
        pathlib.Path(self.shared, "notify").chmod(0o755)
        pathlib.Path(self.shared, "notify.log").touch()
        self.c = (PlainNodes if lab.simulated else Nodes)(lab, self.names, groups=[], watch=False, product=product)
        self.nodes = self.c.nodes
        self.cloud = PROVIDERS[s["provider"]](lab) if s["provider"] != "none" else None
        self.backend, self.backend_processes = lab.add_machine("backend", 100, ["front"]), {}
        self.arbiter = {"witness": Witness, "etcd": Etcd, "fence": Switch}.get(s["arbiter"], lambda lab: None)(lab)
        self.workloads = [WORKLOADS[name](self, self.virtual_ip(i)) for i, name in enumerate(s["workloads"])]
        self.clients = {}
        self.paging = Paging(self) if s.get("pager") and not product else None
        self.c.reconfigure(self.compose())

    def note(self, text):
        self.timeline.append((now(), text))

    def has_served(self, workload):
        return workload in self.clients and bool(self.clients[workload].acks)

    # the configuration

    def virtual_ip(self, index):
        if self.cloud and index == 0:
            return self.cloud.address
        return ("10.77.0.%d" if self.s["family"] == 4 else "fd77::%d") % (131 + index)

    def addresses(self, machine):
        return [(machine.address if self.s["family"] == 4 else machine.address6)[net] for net in self.networks if net in machine.address]

    def backends(self):
        return [endpoint(self.addresses(self.backend)[0], port) for port in BACKEND_PORTS]

    def arbiter_text(self):
        kind = self.s["arbiter"]
        if kind == "witness":
            return "arbiter witness { address = {%s} }\n" % ", ".join(self.addresses(self.arbiter.machine))
        if kind == "fence":
            return "arbiter fence { }\n" + self.arbiter.text(self.names)
        return {"none": "", "ping": "arbiter ping { target = {%s} }\n" % self.lab.gateway(),
                "disk": "arbiter disk { device = %s/arbiter.disk }\n" % self.shared}.get(kind, kind == "etcd" and self.arbiter.arbiter())

    def alert_text(self):
        return 'alert exec { command = "%s/notify"  on = incidents }\n%s' % (self.shared, self.paging.pager.section if self.paging else "")

    def group_text(self, index, workload):
        s, is_in_cloud = self.s, self.cloud and index == 0
        prefix = self.cloud.prefix if is_in_cloud else 24 if s["family"] == 4 else 64
        lines = ["nodes = {%s}" % ", ".join(self.names), "failback = " + s["failback"], "on-failure = " + s["on-failure"],
                 'restart = "%s"' % s["restart"], "freeze-timeout = 0s" * (s["freeze-timeout"] == "0s"),
                 "%s = %s" % (s["constraint"], self.workloads[0].name) if index == 1 and s["constraint"] != "none" else "",
                 workload.resources(),
                 "address %s/%d { %s }" % (workload.address, prefix, self.cloud.settings() if is_in_cloud else "device = front"),
                 workload.check(CHECKS[s["check"]]) if s["check"] in CHECKS else ""]
        return workload.other_groups() + "group %s {\n%s}\n" % (workload.name, "".join("    %s\n" % line for line in lines if line))

    def compose(self):
        text = "cluster lab { key = %s  %s }\n%s%s\n%s" % (
            self.c.key_path, self.s["timing"],
            "".join("node %s { address = {%s} }\n" % (m.name, ", ".join(self.addresses(m))) for m in self.c.machines()),
            self.arbiter_text() + self.alert_text(), "".join(self.group_text(*pair) for pair in enumerate(self.workloads)))
        return "\ufeff" + text.replace("\n", "\r\n") if self.s["editor"] == "Windows" else text

    # the machines

    def start_backend(self, port):
        self.backend_processes[port] = self.backend.start("backend", APP, port, 0, self.backend_shared, "plain")

    def start_arbiter(self):
        if self.s["arbiter"] == "witness":
            self.arbiter.serve("lab", self.c.key_path)
        if self.s["arbiter"] in ("witness", "etcd"):
            self.arbiter.start()
        if self.s["arbiter"] == "disk":
            run(haven_program(), "disk", "init", self.shared + "/arbiter.disk", "-c", self.c.config_path("alpha"))
        if self.s["arbiter"] == "fence":
            self.arbiter.cluster = self

    def install(self, name):
        server = self.c.server[name]
        server.wait_up()
        server.machine.add_disk("/mnt", mib=max(workload.disk_mib for workload in self.workloads))
        server.machine.add_disk("/var/lib", mib=48)
        self.nodes[name].install()
        for workload in self.workloads:
            workload.install(server, name == "alpha")
        server.sh("sync -f /mnt /var/lib")

    def restore_routes(self, name):
        self.lab.batch(self.c.machine(name).netns, ["route replace default via fd77::254 dev front"] * (self.s["family"] == 6))

    def finish_boot(self, name):
        self.restore_routes(name)
        self.nodes[name].sh("mount --make-rshared /")  # systemd does that only outside of containers
        for workload in self.workloads:
            workload.boot(self.c.server[name])
        for action in list(self.active.values()):
            action.on_boot(name)
        self.nodes[name].start()

    def start(self):
        run(haven_program(), "keygen", self.c.key_path)
        self.start_arbiter()
        for port in BACKEND_PORTS:
            self.start_backend(port)
        for name in self.names:
            self.install(name)
        checked = self.nodes["alpha"].haven("check", check=False)
        if "is valid" not in checked.stdout + checked.stderr:
            raise RuntimeError("the generator has made an invalid configuration: " + checked.stderr + self.c.text)
        for name in self.names:
            self.finish_boot(name)
        machine = self.cloud.client if self.cloud else self.lab.add_client()
        self.clients = {workload: Client(machine, workload, self.s["family"]) for workload in self.workloads}

    @contextlib.contextmanager
    def power(self):
        """Keeps the power switch's thread out. That thread needs the simulated clock, which a blocking wait would stop."""
        while not self.power_lock.acquire(blocking=False):
            sleep(0.001)
        try:
            yield
        finally:
            self.power_lock.release()

    def power_cut(self, *names):
        """Also called by the power switch."""
        with self.power():
            machines = [self.c.machine(name) for name in names if self.c.machine(name).powered]
            if machines:
                self.lab.power_cut(*machines)
                self.note("power off: " + ", ".join(machine.name for machine in machines))

    def is_being_fenced(self, name):
        """The fence agent needs a moment to see that the node is off."""
        if self.s["arbiter"] != "fence" or not os.path.exists(self.arbiter.path(name + ".wanted")):
            return False
        return not os.path.exists(self.arbiter.path(name + ".off")) or now() < self.arbiter.at[name] + 3

    def power_on(self, name):
        with self.power():
            is_kept_off = self.affected("power", name) or self.affected("shutdown", name)
            if self.c.machine(name).powered or is_kept_off or self.is_being_fenced(name):
                return
            self.note("power on: " + name)
            if self.s["arbiter"] == "fence":
                self.arbiter.release(name)
            self.c.power_on(name)
            self.update_network()
            self.nodes[name].sh("rm -f /mnt/filler /var/lib/filler")
            self.finish_boot(name)

    # the operator

    def haven(self, *words, node=None):
        """Runs a command, by default on a node with a quorum. Returns its exit status, or None if no havend answers."""
        statuses = self.statuses()
        name = node or max(statuses, key=lambda name: statuses[name]["quorum"]["held"], default=None)
        if name not in statuses:
            return None
        done = self.nodes[name].haven(*words, check=False, timeout=COMMAND_TIMEOUT)
        self.note("%s: haven %s: exit status %d: %s" % (name, " ".join(words), done.returncode, (done.stdout + done.stderr).strip()))
        return done.returncode

    def start_havend(self, names):
        self.stopped.update(names)

    def attend(self):
        """Does what the operator still has to do: start havend, boot fenced nodes, and undo commands."""
        for name in [name for name in self.stopped if self.is_awake(name) and not self.affected("havend-stop", name)]:
            self.stopped.remove(name)
            self.nodes[name].start()
        if not self.actions("cable", "silence", "partition", "packet-loss", "pause"):
            for name in self.names:
                self.power_on(name)
        if self.unfinished and now() > self.undone_at + 5:
            self.unfinished = [action for action in self.unfinished if self.haven(*action.undoing_words()) != 0]
            self.undone_at = now()

    def notifications(self):
        return pathlib.Path(self.shared, "notify.log").read_text(encoding="utf-8").splitlines()

    def configuration_files(self):
        texts = []
        for name in self.names:
            with open(self.c.config_path(name), encoding="utf-8-sig") as f:
                texts.append(f.read())
        return texts

    def story(self):
        """The configuration, a timeline of the faults, the outages and haven's logs, and the last status."""
        lines, midnight = list(self.timeline), from_wall(time.time() // 86400 * 86400)
        lines += self.paging.timeline() if self.paging else []
        for workload, client in self.clients.items():
            lines += [(begin, "CLIENT of %s: not served for %.1f s" % (workload.name, end - begin)) for begin, end in client.outages()]
        for name, node in self.nodes.items():
            for hours, minutes, seconds, text in re.findall(r"(?m)^(\d\d):(\d\d):([\d.]+) (.*)", node.log()):
                local = int(hours) * 3600 + int(minutes) * 60 + float(seconds) - time.localtime().tm_gmtoff
                lines.append((self.began + (midnight + local - self.began) % 86400, "    %s: %s" % (name, text)))
        statuses = ["%s# haven status\n%s" % (name, self.nodes[name].haven("status", check=False).stdout) for name in self.statuses()]
        return "\n".join([self.c.text, *("%7.1f %s" % (at - self.began, text) for at, text in sorted(lines)), "", *statuses])

    # the present faults

    def actions(self, *kinds):
        return [action for action in self.active.values() if action.name in kinds]

    def affected(self, kind, name):
        return any(name in action.nodes for action in self.actions(kind))

    def is_awake(self, name):
        return self.c.machine(name).powered and not self.affected("pause", name)

    def statuses(self):
        """{node: status} of the nodes that answer at once."""
        found = {}
        for name, node in self.nodes.items():
            if self.is_awake(name):
                found.update({name: answer["view"] for answer in node.ask_once("status", 2) if "view" in answer})
        return found

    def is_cut(self, kinds, name, net):
        return any(name in action.nodes and action.variant in (net, "all") for action in self.actions(*kinds))

    def update_network(self):
        """Makes the switch match the present faults in one step."""
        lab, sets = self.lab, {"silent": [], "apart": [], "nogateway": []}
        for a in self.c.machines():
            for net in lab.networks:
                port = '"%s"' % lab.port(a, net)
                sets["silent"] += [port] * self.is_cut(["silence"], a.name, net)
                sets["nogateway"] += [port] * bool(self.s["arbiter"] == "ping" and self.actions("arbiter-down"))
                sets["apart"] += ['%s . "%s"' % (port, lab.port(b, net)) for b in self.c.machines() if b is not a and
                                  any(action.separates(a.name, b.name) for action in self.actions("partition"))]
                if a.powered:
                    (lab.cut if self.is_cut(["cable"], a.name, net) else lab.plug)(a, net)
        lab.nft("".join("flush set bridge lab %s\n" % name + "".join("add element bridge lab %s { %s }\n" % (name, e) for e in elements)
                        for name, elements in sets.items()))
        losses = [action.variant for action in self.actions("packet-loss")]
        lab.lossy(100, larger_than=1300) if "large packets" in losses else lab.lossy(20 if losses else 0)
