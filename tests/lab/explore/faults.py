"""The faults and the operator's commands of which a history consists."""
import contextlib
import os
import signal

from lab import now, sleep
from lab.clock import wall

from .workloads import BACKEND_PORTS, Nginx, Process, Service

ONE_NODE = ("owner", "owner", "other", "third")
ANY_NODES = ONE_NODE + ("all",)
SHUTDOWN_TIME = 120  # then the administrator cuts the power


class Action:
    """An action is in `site.active` from just before begin() until just before end().

    One server would fail no request because of an action that `is_routine`. Such an action is watched for at least `duration` seconds.
    If it `is_work`, it is no fault either, and must notify nobody."""

    name, weight, targets, variants = None, 2, ONE_NODE, (None,)
    is_command = is_routine = is_work = False
    duration = 0

    def __init__(self, site, workload, nodes, variant):
        self.site, self.workload, self.nodes, self.variant = site, workload, nodes, variant

    @staticmethod
    def applies(s, workload):
        return True

    def awake(self):
        return [self.site.nodes[name] for name in self.nodes if self.site.is_awake(name)]

    def replication_held_in_turn(self):
        return self.site.lab.replication_held_in_turn(*map(self.site.c.machine, self.nodes))

    def begin(self):
        pass

    def end(self):
        pass

    def on_boot(self, name):
        """Called for each node that boots while the action lasts."""


# machines

class Power(Action):
    """Several nodes boot in the order of the variant, with its number of seconds between them."""
    name, weight, targets, variants = "power", 8, ANY_NODES, (0, 15, -15)

    def begin(self):
        with self.replication_held_in_turn():
            self.site.power_cut(*self.nodes)

    def end(self):
        for i, name in enumerate(self.nodes[::-1] if self.variant < 0 else self.nodes):
            sleep(abs(self.variant) if i == 1 else 0)
            self.site.power_on(name)


class Shutdown(Action):
    """This is routine only on a node that serves no group."""
    name, weight, targets, variants = "shutdown", 4, ANY_NODES, ("reboot", "poweroff")

    def begin(self):
        nodes, end = self.awake(), now() + SHUTDOWN_TIME
        self.is_routine = not any(client.owner() in self.nodes for client in self.site.clients.values())
        for node in nodes:
            node.begin_shutdown(self.variant)
        while not all(node.has_halted() for node in nodes) and now() < end:
            sleep(0.1)
        with self.site.power():
            for node in nodes:
                self.site.note("%s: %s" % ("halted" if node.has_halted() else "the shutdown hangs", node.name))
                self.site.lab.power_cut(node.machine)

    def end(self):
        for name in self.nodes:
            self.site.power_on(name)


class Pause(Action):
    name, weight, targets = "pause", 4, ANY_NODES

    def begin(self):
        self.nodes = [name for name in self.nodes if self.site.c.machine(name).powered]
        for name in self.nodes:
            self.site.c.machine(name).stand_still()

    def end(self):
        for node in self.awake():
            node.machine.stand_still(False)

    def on_boot(self, name):
        self.nodes = [other for other in self.nodes if other != name]


class HavendCrash(Action):
    name, variants = "havend-crash", ("havend", "haven-core", "haven-data", "haven-mirror", "haven-checker")

    def begin(self):
        for node in self.awake():
            node.machine.kill(node.machine.pids(self.variant) or node.machine.pids("haven-core"))


class HavendStop(Action):
    name = "havend-stop"

    def begin(self):
        for node in self.awake():
            node.begin_stop()

    def end(self):
        self.site.start_havend(self.nodes)


class SystemUpgrade(Action):
    name, weight, targets, variants = "system-upgrade", 1, ANY_NODES, ("systemctl daemon-reexec", "systemctl restart dbus")
    is_routine = is_work = True

    @staticmethod
    def applies(s, workload):
        return not s.get("simulated")

    def begin(self):
        for node in self.awake():
            node.sh(self.variant, check=False)


class DiskFull(Action):
    name, targets, variants = "disk-full", ANY_NODES, ("/mnt", "/var/lib")

    def begin(self):
        for node in self.awake():
            self.on_boot(node.name)

    def on_boot(self, name):
        if name in self.nodes:
            self.site.nodes[name].sh("cd %s; fallocate -l 1G filler; cat /dev/zero >>filler; sync -f .".replace(";", " || true;") %
                                     self.variant, check=False)

    def end(self):
        for name in self.nodes:
            with contextlib.suppress(OSError):
                os.unlink(self.site.c.machine(name).path(self.variant + "/filler"))


class DiskFailure(Action):
    """The data disk returns errors or turns read-only. The repair needs a reboot."""
    name, variants = "disk-failure", ("errors", "read-only")

    @staticmethod
    def applies(s, workload):
        return workload.is_replicated

    def begin(self):
        for node in self.awake():
            if self.variant == "errors":
                node.machine.lossy_disks[0].lose_unsynced()
            else:
                node.sh("mount -o remount,errors=remount-ro /mnt\n"
                        "echo x >/sys/fs/ext4/$(basename $(findmnt -no SOURCE /mnt))/trigger_fs_error", check=False)

    def end(self):
        self.site.power_cut(*self.nodes)
        for name in self.nodes:
            self.site.power_on(name)


# the network

class NetworkFault(Action):
    def begin(self):
        self.site.update_network()

    end = begin


class Cable(NetworkFault):
    name, weight, variants = "cable", 4, ("front", "front", "back", "all")


class Silence(Cable):
    """The switch port is dead, but the carrier stays."""
    name, weight = "silence", 3


class Partition(NetworkFault):
    """The node reaches the clients and the arbiter, but not the other nodes."""
    name, weight, variants = "partition", 3, ("both ways", "both ways", "deaf", "mute")

    def separates(self, sender, hearer):
        return (sender in self.nodes and self.variant != "deaf") or (hearer in self.nodes and self.variant != "mute")


class PacketLoss(NetworkFault):
    name, weight, targets, variants = "packet-loss", 1, ("all",), ("some packets", "large packets")


class NetworkRestart(Action):
    name, weight = "network-restart", 1

    def begin(self):
        for node in self.awake():
            node.restart_network()
            self.site.restore_routes(node.name)


class ArbiterDown(Action):
    name, targets, is_routine = "arbiter-down", ("none",), True

    @staticmethod
    def applies(s, workload):
        return s["arbiter"] in ("witness", "etcd", "ping", "fence")

    def begin(self):
        arbiter, is_down = self.site.arbiter, bool(self.site.actions(self.name))
        if self.site.s["arbiter"] == "ping":
            self.site.update_network()
        elif self.site.s["arbiter"] == "fence":
            set_flag(arbiter.path("broken"), is_down)
        else:
            arbiter.machine.stand_still(is_down)

    end = begin


# services

def set_flag(path, is_set):
    with contextlib.suppress(FileNotFoundError):
        os.close(os.open(path, os.O_CREAT)) if is_set else os.unlink(path)


class Crash(Action):
    name, weight, targets, variants = "crash", 5, ANY_NODES, ("killed", "killed", "terminated")

    @staticmethod
    def applies(s, workload):
        return workload.name != "director"

    def begin(self):
        victims = {node: self.workload.pids(node.machine) for node in self.awake()}
        client = self.site.clients[self.workload]
        client.closed_at += [now() for node, pids in victims.items() if pids and node.name == client.owner()]
        with self.replication_held_in_turn() if self.workload.is_replicated else contextlib.nullcontext():
            for node, pids in victims.items():
                node.machine.kill(pids, signal.SIGTERM if self.variant == "terminated" else signal.SIGKILL)


class Hang(Crash):
    name, weight, targets, variants = "hang", 3, ONE_NODE, (None,)

    def begin(self):
        self.stopped = {node: self.workload.pids(node.machine) for node in self.awake()}
        for node, pids in self.stopped.items():
            node.machine.kill(pids, signal.SIGSTOP)

    def end(self):
        for node, pids in self.stopped.items():
            node.machine.kill(set(pids) & set(self.workload.pids(node.machine)), signal.SIGCONT)


class CannotStart(Crash):
    """The program or its configuration is broken. In one variant, it then crashes."""
    name, weight, targets, variants = "cannot-start", 5, ANY_NODES + ("all",), ("quietly", "crashed", "crashed")

    @staticmethod
    def applies(s, workload):
        return workload.can_break

    def begin(self):
        self.end()
        if self.variant == "crashed":
            super().begin()

    def end(self):
        for name, server in self.site.c.server.items():
            self.workload.set_broken(server, any(a.workload is self.workload and name in a.nodes for a in self.site.actions(self.name)))


class DependencyDown(Crash):
    """No node can start the program, for a reason that haven cannot see. The program crashes."""
    name, weight, targets, variants = "dependency-down", 3, ("all",), (None,)

    @staticmethod
    def applies(s, workload):
        return workload.uses_dependency

    def begin(self):
        self.end()
        super().begin()

    def end(self):
        set_flag(self.site.shared + "/dependency-down", self.site.actions(self.name))


class Slow(Action):
    """The front page, which the check requests, takes this many seconds. Writes stay fast. A proxy's back ends serve all nodes."""
    name, weight, targets, variants = "slow", 6, ("owner", "owner", "other", "all", "all"), (2, 8)
    is_routine, duration = True, 20

    @staticmethod
    def applies(s, workload):
        return issubclass(workload, (Process, Nginx))

    def page(self):
        """The delay stays below the timeouts that the administrator has set in the check and in HAProxy."""
        s = self.site.s
        return min(self.variant, 2 if s["check"] == "slow" else 4 if self.workload.uses_backend and "haproxy" in s["workloads"] else 8)

    def flags(self):
        if self.workload.uses_backend:
            return ["%s/page-%d-%s" % (self.site.backend_shared, port, self.site.backend.name) for port in BACKEND_PORTS]
        return ["%s/page-%d-%s" % (self.site.shared, self.workload.port, name) for name in self.nodes]

    def begin(self):
        pages = {flag: action.page() for action in self.site.actions("slow", "maintenance-page") for flag in action.flags()}
        for flag in self.flags():
            with open(flag + ".new", "w", encoding="ascii") as f:
                print(pages.get(flag, 0), file=f)
            os.rename(f.name, flag)

    end = begin


class MaintenancePage(Slow):
    """The front page has status 503 and a Retry-After header, as during an update of the application."""
    name, weight, variants = "maintenance-page", 5, (None,)

    def page(self):
        return "maintenance"


class ServiceRestart(Action):
    """An administrator or a package restarts the unit where it runs. One server would serve again when the command returns."""
    name, weight, targets, variants = "service-restart", 8, ("owner", "owner", "all"), ("restart", "try-restart")
    is_routine, is_work, duration = True, True, 10

    @staticmethod
    def applies(s, workload):
        return issubclass(workload, (Service, Nginx))

    def begin(self):
        for node in self.awake():
            node.sh("systemctl is-active -q {0} && systemctl {1} {0}".format(self.workload.name, self.variant), check=False)


class SharedMemoryRemoved(Action):
    """systemd-logind does that at a logout. The sessions survive, but no new one begins."""
    name, weight, targets = "shared-memory-removed", 3, ("owner",)

    @staticmethod
    def applies(s, workload):
        return workload.name == "postgresql"

    def begin(self):
        for node in self.awake():
            node.sh("rm -f /dev/shm/PostgreSQL.*")


class LongTransaction(Action):
    name, weight, targets = "long-transaction", 3, ("none",)
    is_routine = True

    @staticmethod
    def applies(s, workload):
        return workload.is_database

    def begin(self):
        self.session = self.site.clients[self.workload].call(self.workload.begin_transaction)

    def end(self):
        if self.session:
            with contextlib.suppress(*self.workload.engine.errors):
                self.session.close()


class BackendDown(Action):
    name, weight, targets, variants = "backend-down", 6, ("none",), (1, 2, 2)

    @staticmethod
    def applies(s, workload):
        return workload.uses_backend

    def begin(self):
        down = max((action.variant for action in self.site.actions(self.name)), default=0)
        for i, port in enumerate(BACKEND_PORTS):
            if i < down:
                self.site.backend_processes[port].kill()
            elif not self.site.backend_processes[port].alive():
                self.site.start_backend(port)

    end = begin


class ProviderDown(Action):
    name, weight, targets, variants = "provider-down", 12, ("none",), (503, 401, "metadata")
    is_routine = True

    @staticmethod
    def applies(s, workload):
        return s["provider"] != "none"

    def begin(self):
        variants = [action.variant for action in self.site.actions(self.name)]
        self.site.cloud.failing = next((variant for variant in variants if variant != "metadata"), None)
        self.site.cloud.metadata_failing = 503 if "metadata" in variants else None

    end = begin


# an administrator's mistakes, which stay until the next boot unless end() undoes them

class StartedByHand(Action):
    name, targets, is_routine = "started-by-hand", ("other", "third"), True

    @staticmethod
    def applies(s, workload):
        return workload.may_run_twice

    def begin(self):
        for node in self.awake():
            node.sh("systemctl start --no-block " + self.workload.name, check=False)


class AddressAdded(Action):
    """A network script adds the virtual IP again, without a prefix length."""
    name, weight, targets = "address-added", 3, ("owner",)

    @staticmethod
    def applies(s, workload):
        return s["family"] == 4

    def begin(self):
        for node in self.awake():
            node.sh("ip address show to {0} | grep -q . && ip address add {0} dev front".format(self.workload.address), check=False)


class TypingError(Action):
    """The configuration file is saved with a mistake, and reloaded."""
    name, targets, LINE = "typing-error", ANY_NODES, b"gruop {\n"
    is_routine = True

    def edit(self, name, change):
        with open(self.site.c.config_path(name), "r+b") as f:
            text = change(f.read())
            f.seek(0)
            f.write(text)
            f.truncate()

    def begin(self):
        for node in self.awake():
            self.edit(node.name, lambda text: text + self.LINE)
            self.site.haven("reload", node=node.name)

    def end(self):
        for name in self.nodes:
            self.edit(name, lambda text: text.replace(self.LINE, b"", 1))
            self.site.haven("reload", node=name)


# commands

class Command(Action):
    """`status` is the exit status of the command, or None if there was no node to run it on. An operator undoes what has succeeded."""
    is_command, status = True, None

    def words(self):
        raise NotImplementedError

    def undoing_words(self):
        return None

    def begin(self):
        self.status = self.site.haven(*self.words())

    def end(self):
        if self.status is not None and self.undoing_words():
            self.site.unfinished.append(self)


class Move(Command):
    name, weight, targets = "move", 4, ("other", "third")

    def words(self):
        return ["move", self.workload.name, self.nodes[0]]


class Standby(Command):
    name, weight = "standby", 4

    def words(self):
        return ["standby", "--wait", self.nodes[0]]

    def undoing_words(self):
        return ["online", self.nodes[0]]


class Stop(Command):
    name, weight, targets = "stop", 1, ("none",)

    def words(self):
        return ["stop", self.workload.name]

    def undoing_words(self):
        return ["start", self.workload.name]


class Maintenance(Command):
    name, weight, targets = "maintenance", 1, ("none",)
    is_routine = is_work = True

    def words(self):
        return ["maintenance", "on"]

    def undoing_words(self):
        return ["maintenance", "off"]


class Chore(Command):
    name, variants = "chore", ("reload", "restart", "clear")
    is_routine = is_work = True

    def begin(self):
        for node in self.awake():
            self.status = self.site.haven(self.variant, *[self.workload.name] * (self.variant == "clear"), node=node.name)


class DatabaseRestart(Command):
    name, targets = "database-restart", ("none",)

    @staticmethod
    def applies(s, workload):
        return workload.is_database

    def words(self):
        return ["database", "restart", self.workload.name]


class Apply(Command):
    """Applies the original configuration with one change to the group, and later the original again."""
    name, weight, targets, variants = "apply", 3, ("none",), ("address", "check", "helper")
    CHANGES = {"address": "address 10.77.0.150/24 { device = front }", "check": "check file { name = more  path = /etc/passwd }",
               "helper": 'process helper { command = "/usr/bin/sleep 1d" }',
               "wrong unit": "service ngnix { }", "wrong interface": "address 10.77.0.150/24 { device = ens18 }",
               "wrong check": "check tcp { name = more  address = 127.0.0.1  port = 9 }",
               "failing program": 'process helper { command = "/usr/bin/false" }'}

    def file(self, name, text):
        with open(os.path.join(self.site.shared, name), "w", encoding="utf-8") as f:
            f.write(text)
        os.utime(f.name, (wall(), wall()))  # haven takes a file that is older than another node's change for an outdated one.
        return f.name

    def words(self):
        address = "    address %s/" % self.workload.address
        return ["apply", self.file("changed.conf", self.site.c.text.replace(address, "    %s\n%s" % (self.CHANGES[self.variant], address)))]

    def undoing_words(self):
        return ["apply", self.file("original.conf", self.site.c.text)]


class ApplyMistake(Apply):
    name, variants = "apply-mistake", ("wrong unit", "wrong interface", "wrong check", "failing program")


ACTIONS = {kind.name: kind for kind in (
    Power, Shutdown, Pause, HavendCrash, HavendStop, SystemUpgrade, DiskFull, DiskFailure, Cable, Silence, Partition, PacketLoss,
    NetworkRestart, ArbiterDown, Crash, Hang, CannotStart, DependencyDown, Slow, MaintenancePage, ServiceRestart, SharedMemoryRemoved,
    LongTransaction, BackendDown, ProviderDown, StartedByHand, AddressAdded, TypingError, Move, Standby, Stop, Maintenance, Chore,
    DatabaseRestart, Apply, ApplyMistake)}
