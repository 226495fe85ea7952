"""The products of the recovery benchmark (recovery.py). Each runs the same site in a lab of its own.

The site is nginx as a reverse proxy behind a virtual IP. A second nginx, the helper, stands for a program that clients do not need."""
import shutil
import sys
from pathlib import Path
from typing import Optional

from disturbance_subjects import SETUP_TIMEOUT
from lab import Lab, Machine, Process, pages, wait_for
from lab.server import Server, Servers
from subjects import haven, pacemaker

PROGRAMS = ("nginx", "helper")
NGINX = """pid /run/{name}.pid;
error_log /dev/null;
include {include};
events {{
}}
http {{
    access_log off;
    client_body_temp_path /run/{name}-body;
    proxy_temp_path /run/{name}-proxy;
    fastcgi_temp_path /run/{name}-fastcgi;
    scgi_temp_path /run/{name}-scgi;
    uwsgi_temp_path /run/{name}-uwsgi;
    server {{
        listen {port};
        location / {{
            {handler};
        }}
    }}
}}
"""
HELPER_UNIT = "[Service]\nType=exec\nExecStartPre=/usr/sbin/nginx -tqc {config}\nExecStart=/usr/sbin/nginx -c {config} -g 'daemon off;'\n"
RESTART_ALWAYS = "[Service]\nRestart=always\nRestartSec=3\n"

# The group of docs/manual-setup.md.
HAVEN_GROUP = """group web {{
    nodes    = {{alpha, beta}}
    failback = auto
    restart  = "1 in 5m"
    service nginx {{ warm = yes }}
    address {address}/24 {{ }}
    check http {{ url = http://{address}/ }}
    {helper}
}}
"""
KEEPALIVED = """global_defs {{
    script_user root
    enable_script_security
}}
vrrp_script page {{
    script "/usr/bin/curl --fail --silent --max-time 1 --output /dev/null http://127.0.0.1/"
    interval 2
    fall 2
    rise 2
    weight -60
}}
vrrp_instance web {{
    state BACKUP
    interface front
    virtual_router_id 51
    priority {priority}
    virtual_ipaddress {{
        {address}/24 dev front
    }}
    track_script {{
        page
    }}
}}
"""
PACEMAKER_RESOURCES = """<resources><group id="web">
<primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="i">
<nvpair id="i1" name="ip" value="{address}"/><nvpair id="i2" name="cidr_netmask" value="24"/><nvpair id="i3" name="nic" value="front"/>
</instance_attributes><operations><op id="i4" name="monitor" interval="10s"/></operations></primitive>
<primitive id="nginx" class="ocf" provider="heartbeat" type="nginx"><instance_attributes id="n">
<nvpair id="n1" name="configfile" value="{config}"/><nvpair id="n2" name="status10url" value="http://127.0.0.1/"/>
<nvpair id="n3" name="status10regex" value="backend"/>
</instance_attributes><operations><op id="n4" name="monitor" interval="10s" timeout="30s">
<instance_attributes id="n5"><nvpair id="n6" name="OCF_CHECK_LEVEL" value="10"/></instance_attributes>
</op></operations></primitive>
{helper}</group></resources>
<constraints><rsc_location id="home" rsc="web" node="alpha" score="50"/></constraints>
<rsc_defaults><meta_attributes id="d"><nvpair id="d1" name="resource-stickiness" value="100"/>
<nvpair id="d2" name="migration-threshold" value="2"/><nvpair id="d3" name="failure-timeout" value="60s"/></meta_attributes></rsc_defaults>
"""
PACEMAKER_HELPER = """<primitive id="helper" class="ocf" provider="heartbeat" type="nginx">
<meta_attributes id="h"><nvpair id="h1" name="critical" value="false"/></meta_attributes>
<instance_attributes id="h2"><nvpair id="h3" name="configfile" value="{config}"/></instance_attributes>
<operations><op id="h4" name="monitor" interval="10s" timeout="30s"/></operations></primitive>
"""


class Site:
    """The constructor builds the back end. start() starts the product on the node alpha and, for a cluster, on beta."""
    name = title = ""
    packages: tuple[str, ...] = ("nginx",)
    programs: tuple[str, ...] = ("nginx",)  # If all of these are on the PATH, the packages are not installed.
    backend: Process

    @classmethod
    def missing(cls) -> Optional[str]:
        """Returns why the product cannot run on this machine, or None."""
        return None if shutil.which("systemctl") else "systemd is not installed"

    def __init__(self, lab: Lab, has_helper: bool) -> None:
        self.lab, self.has_helper, self.address = lab, has_helper, lab.floating()
        self.backend_machine = lab.add_client("backend")
        self.write_config("backend", 80, "return 200 backend")
        self.write_config("nginx", 80, "proxy_pass http://" + self.backend_machine.address["front"])
        self.write_config("helper", 9113, "stub_status")
        self.start_backend()

    def config(self, program: str) -> Path:
        return Path(self.lab.directory, program + ".conf")

    def dependency(self, program: str) -> Path:
        """Returns a file on shared storage without which the program does not start."""
        return Path(self.lab.directory, program + ".include")

    def write_config(self, program: str, port: int, handler: str) -> None:
        self.dependency(program).touch()
        self.config(program).write_text(NGINX.format(name=program, include=self.dependency(program), port=port, handler=handler))

    def start_backend(self) -> None:
        self.backend = self.backend_machine.start("backend", "nginx", "-c", self.config("backend"), "-g", "daemon off;")

    def use_controlled_backend(self) -> None:
        """Replaces the back end with one that obeys set_backend_mode()."""
        self.backend.stop()
        self.backend = self.backend_machine.serve("pages", sys.executable, "-I", pages.__file__, 80, Path(self.lab.directory, "mode"))

    def set_backend_mode(self, mode: str) -> None:
        pages.set_mode(Path(self.lab.directory, "mode"), mode)

    def running(self, program: str) -> list[tuple[Machine, int]]:
        """Returns each node on which the program runs, with the ID that its master process has there."""
        found = []
        for machine in self.lab.nodes:
            try:
                pid = int(Path(machine.path("/run/%s.pid" % program)).read_text())
                if machine.powered and Path(machine.path("/proc/%d/exe" % pid)).readlink().name == "nginx":
                    found.append((machine, pid))
            except (OSError, ValueError):
                continue
        return found

    def install(self, server: Server) -> None:
        """Makes Debian's nginx unit run the proxy, and adds a unit for the helper."""
        server.write("etc/nginx/nginx.conf", self.config("nginx").read_text())
        server.add_unit("helper.service", HELPER_UNIT.format(config=self.config("helper")))

    def add_standalone_server(self, name: str) -> Machine:
        """Returns a new server on which systemd keeps the programs running."""
        server = Server(self.lab, name, len(self.lab.nodes) + 1)
        self.install(server)
        for program in PROGRAMS:
            Path(server.root, "units", program + ".service.d").mkdir()
            server.write("units/%s.service.d/restart.conf" % program, RESTART_ALWAYS)
        server.wait_up(SETUP_TIMEOUT)
        server.sh("systemctl daemon-reload; systemctl start nginx" + (" helper" if self.has_helper else ""))
        return server.machine

    def start(self) -> None:
        raise NotImplementedError

    def log(self) -> str:
        directory = Path(self.lab.directory)
        logs = sorted([*directory.glob("[ab]*/*.log"), *directory.glob("*/over/var/log/pacemaker/pacemaker.log")])
        return "".join("--- %s\n%s\n" % (path.relative_to(directory), path.read_text(errors="replace")[-100000:]) for path in logs)


class Haven(Site):
    name = title = "haven"

    @classmethod
    def missing(cls) -> Optional[str]:
        return super().missing() or haven.Haven.missing()

    def start(self) -> None:
        group = HAVEN_GROUP.format(address=self.address, helper="service helper { optional = yes }" if self.has_helper else "")
        cluster = Servers(self.lab, arbiter="ping", timing={}, watch=False, groups=[group])
        for server in cluster.server.values():
            self.install(server)
            server.wait_up(SETUP_TIMEOUT)
        cluster.start(timeout=SETUP_TIMEOUT)
        cluster.wait_group("web", "alpha", timeout=SETUP_TIMEOUT)


class Keepalived(Site):
    name = title = "keepalived"
    packages = programs = ("nginx", "keepalived", "curl")

    def start(self) -> None:
        for name, priority in (("alpha", 150), ("beta", 100)):
            machine = self.add_standalone_server(name)
            path = Path(machine.directory, "keepalived.conf")
            path.write_text(KEEPALIVED.format(priority=priority, address=self.address))
            machine.serve("keepalived", "keepalived", "-n", "-l", "-D", "-P", "-f", path)


class Pacemaker(Site):
    name, title = "pacemaker", "Pacemaker"
    packages = ("nginx", "curl") + pacemaker.Pacemaker.packages
    programs = ("nginx", "curl", "pacemakerd", "corosync", "crm_mon")

    @classmethod
    def missing(cls) -> Optional[str]:
        return None

    def start(self) -> None:
        pair = pacemaker.Pacemaker(self.lab)
        helper = PACEMAKER_HELPER.format(config=self.config("helper")) if self.has_helper else ""
        pair.resources = PACEMAKER_RESOURCES.format(address=self.address, config=self.config("nginx"), helper=helper)
        for machine in pair.nodes:
            pair.start_daemon(machine)
        wait_for(lambda: "Online: [ alpha beta ]" in pair.alpha.run("crm_mon", "-1", check=False).stdout, SETUP_TIMEOUT,
                 "both nodes are online", 2)


class SingleServer(Site):
    name, title = "single", "Single server"

    def start(self) -> None:
        self.add_standalone_server("alpha").run("ip", "address", "add", self.address + "/24", "dev", "front")


ALL: dict[str, type[Site]] = {kind.name: kind for kind in (Haven, Keepalived, Pacemaker, SingleServer)}
