"""The products of the disturbance matrix (disturbances.py), each with its default timing in a lab of its own.

The products of the family "service" run the same slow service behind a virtual IP. They prefer the node alpha, and move the service back
to that node by default. The products of the family "postgresql" are those of bench/databases, which do not fail back."""
from pathlib import Path
from typing import Optional

import databases
import databases_haven
import databases_subjects
from lab import ECHO_PORT, Lab, Machine, Prober, now, tool, wait_for
from lab.haven import Cluster, group_text
from subjects import haven, pacemaker

STARTUP = 5  # seconds from the start of the service to its first response
PROBE_INTERVAL = 0.01
COMMIT_INTERVAL = 0.02
COMMIT_GAP = 0.2  # a longer time between two commits counts as lost
SETUP_TIMEOUT = 180

SERVICE = """#!/bin/sh
hostname >>{starts}
sleep {startup}
exec {echo} - {port}
"""
# An LSB init script, for the products that do not supervise a process themselves.
INIT_SCRIPT = """#!/bin/bash
pidfile=/run/slow-service.pid
running() {{ [ -e $pidfile ] && kill -0 "$(<$pidfile)" 2>/dev/null; }}
case $1 in
start)
        running || {{ setsid {service} </dev/null >/dev/null 2>&1 & echo $! >$pidfile; }}
        until (</dev/tcp/127.0.0.1/{port}) 2>/dev/null; do running || exit 1; sleep 0.05; done ;;
stop)
        ! running || kill -- "-$(<$pidfile)"
        rm -f $pidfile ;;
status)
        running || exit 3 ;;
esac
"""
KEEPALIVED = """global_defs {{
    script_user root
}}
vrrp_instance web {{
    state BACKUP
    interface front
    virtual_router_id 51
    priority {priority}
    virtual_ipaddress {{
        {address}/24 dev front
    }}
    notify_master "{script} start"
    notify_backup "{script} stop"
    notify_fault "{script} stop"
}}
"""
PACEMAKER_RESOURCES = """<resources><group id="web">
<primitive id="app" class="lsb" type="{script}"><operations><op id="m1" name="monitor" interval="10s"/></operations></primitive>
<primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="i">
<nvpair id="i1" name="ip" value="{address}"/><nvpair id="i2" name="cidr_netmask" value="24"/><nvpair id="i3" name="nic" value="front"/>
</instance_attributes><operations><op id="m2" name="monitor" interval="10s"/></operations></primitive>
</group></resources>
<constraints><rsc_location id="home" rsc="web" node="alpha" score="100"/></constraints>
"""


class Product:
    """What the matrix needs from a product. The constructor builds the machines, and start() returns once a client is being served."""
    name = title = family = ""
    is_haven = False
    packages: tuple[str, ...] = ()
    programs: tuple[str, ...] = ()  # If all of these are on the PATH, the packages are not installed.
    active: Machine
    standby: Optional[Machine]

    @classmethod
    def missing(cls) -> Optional[str]:
        """Returns why the product cannot run on this machine, or None."""
        return None

    def __init__(self, lab: Lab) -> None:
        self.lab = lab

    def start(self) -> None:
        raise NotImplementedError

    def is_settled(self, quiet: float) -> bool:
        """Returns whether the client has lost nothing for `quiet` seconds, and no failback is outstanding."""
        raise NotImplementedError

    def measure(self, start: float, end: float) -> tuple[float, int]:
        """Returns the seconds that the client lost between the two instants, and the number of restarts."""
        raise NotImplementedError

    def check_data(self) -> None:
        """Raises AssertionError if an acknowledged write is missing. Called after measure()."""

    def log(self) -> str:
        logs = sorted(Path(self.lab.directory).glob("*/*.log"))
        return "".join("--- %s/%s\n%s\n" % (path.parent.name, path.name, path.read_text(errors="replace")[-8000:]) for path in logs)


class SlowService(Product):
    family = "service"

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab)
        self.address = lab.floating()
        self.starts = Path(lab.directory, "starts")
        self.service = self.write_program("service", SERVICE.format(starts=self.starts, startup=STARTUP, echo=tool("echo"), port=ECHO_PORT))
        self.script = self.write_program("init-script", INIT_SCRIPT.format(service=self.service, port=ECHO_PORT))

    def write_program(self, name: str, text: str) -> Path:
        path = Path(self.lab.directory, name)
        path.write_text(text)
        path.chmod(0o755)
        return path

    def start_product(self) -> None:
        raise NotImplementedError

    def start(self) -> None:
        self.start_product()
        self.active, self.standby = self.lab.machines["alpha"], self.lab.machines.get("beta")
        self.prober = Prober(self.lab.add_client(), self.address, interval=PROBE_INTERVAL)
        wait_for(lambda: self.is_settled(3), SETUP_TIMEOUT, "alpha serves the client", 0.2)
        self.starts.write_text("")

    def is_settled(self, quiet: float) -> bool:
        return self.prober.node() == "alpha" and self.prober.quiet_since() >= quiet

    def measure(self, start: float, end: float) -> tuple[float, int]:
        # A start on the standby that was canceled before it served a client has restarted nothing.
        starts = self.starts.read_text().split()
        failed_over = any(node == "beta" for when, node in self.prober.answers if when > start)
        return self.prober.lost_time(start, end), starts.count("alpha") + (starts.count("beta") if failed_over else 0)


class Haven(SlowService):
    name = title = "haven"
    is_haven = True
    settings = ""

    @classmethod
    def missing(cls) -> Optional[str]:
        return haven.Haven.missing()

    def start_product(self) -> None:
        process = 'process app { command = "%s"  ready-after = %ds  %s }' % (self.service, STARTUP, self.settings)
        group = group_text("web", ["alpha", "beta"], self.address, first=process)
        Cluster(self.lab, timing={}, service=None, watch=False, groups=[group]).start()


class ResumableHaven(Haven):
    """The process needs no fencing token, so a failback resumes it. A `service` behaves like this by default."""
    name, title = "haven-resumable", "haven, `resumable`"
    settings = "resumable = yes"


class Keepalived(SlowService):
    name = title = "keepalived"
    packages = programs = ("keepalived",)

    def start_product(self) -> None:
        for name, priority in (("alpha", 150), ("beta", 100)):
            machine = self.lab.add_node(name)
            path = Path(machine.directory, "keepalived.conf")
            path.write_text(KEEPALIVED.format(priority=priority, address=self.address, script=self.script))
            machine.serve("keepalived", "keepalived", "-n", "-l", "-D", "-P", "-f", path)


class Pacemaker(SlowService):
    name, title = "pacemaker", "Pacemaker"
    programs = ("pacemakerd", "corosync", "crm_mon")

    def start_product(self) -> None:
        pair = pacemaker.Pacemaker(self.lab)
        pair.resources = PACEMAKER_RESOURCES.format(script=self.script, address=self.address)
        for machine in pair.nodes:
            pair.start_daemon(machine)
        wait_for(lambda: "Online: [ alpha beta ]" in pair.alpha.run("crm_mon", "-1", check=False).stdout, SETUP_TIMEOUT,
                 "both nodes are online", 2)


class SingleServer(SlowService):
    name, title = "single", "Single server"

    def start_product(self) -> None:
        machine = self.lab.add_node("alpha")
        machine.run("ip", "address", "add", self.address + "/24", "dev", "front")
        machine.serve("service", self.service)


class PostgreSQL(Product):
    family = "postgresql"
    packages = ("postgresql", "python3-psycopg2")
    pair: databases_subjects.Subject

    def start(self) -> None:
        self.pair.start()
        self.pair.wait_whole(SETUP_TIMEOUT)
        self.active = wait_for(self.pair.owner, SETUP_TIMEOUT, "one server is the primary")
        self.standby = next(machine for machine in self.pair.nodes if machine is not self.active)
        self.writer = databases.Writer(self.lab.add_client(), "postgresql", self.pair.address, interval=COMMIT_INTERVAL)
        wait_for(lambda: self.is_settled(3), SETUP_TIMEOUT, "the client commits", 0.2)

    def is_settled(self, quiet: float) -> bool:
        return self.writer.longest(now() - quiet) < 1

    def measure(self, start: float, end: float) -> tuple[float, int]:
        """A restart is a change of the server process that acknowledges commits."""
        self.writer.stop()
        acks = self.writer.acks()
        times = [start] + sorted(ack.arrived for ack in acks if start < ack.arrived < end) + [end]
        gaps = (later - earlier for earlier, later in zip(times, times[1:]))
        return sum(gap for gap in gaps if gap > COMMIT_GAP), len({ack.server for ack in acks}) - 1

    def check_data(self) -> None:
        databases.check([self.writer])


class HavenPostgreSQL(PostgreSQL):
    name, title = "haven-postgresql", "haven"
    is_haven = True

    @classmethod
    def missing(cls) -> Optional[str]:
        return databases_haven.missing("postgresql")

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab)
        self.pair = databases_subjects.Haven(lab)


class Patroni(PostgreSQL):
    name, title = "patroni", "Patroni"
    packages = PostgreSQL.packages + ("patroni", "etcd-server", "iputils-arping")
    programs = ("patroni", "etcd", "arping", "psql")

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab)
        self.pair = databases_subjects.Patroni(lab)


ALL: dict[str, type[Product]] = {
    kind.name: kind for kind in (Haven, ResumableHaven, Keepalived, Pacemaker, SingleServer, HavenPostgreSQL, Patroni)}
