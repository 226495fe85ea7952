"""Short disturbances: a group is frozen and resumed instead of being restarted (settings freeze-timeout and failover-delay)."""
import contextlib
import os
import signal
from pathlib import Path

import pytest

import database_copies
from databases_hand import POSTGRESQL
from held_connection import CLIENT, SERVER
from lab import wait_for
from lab.events import codes, wait_code, wait_event
from lab.files import program
from lab.haven import CALM, OWN, group_text
from lab.pauses import lasts, pause
from lab.server import SLEEP
from lab.status import resource
from lab.units import active
from mirror_servers import SITE, wait_alike, wait_filled

pytestmark = pytest.mark.memory
copies = database_copies.copies

STARTUP = 10  # seconds for a start; each disturbance of the active node alone ends long before that


def server_pids(machine):
    """Unlike Machine.pids(), this also finds a server in a PID namespace of its own."""
    found = []
    for directory, _, _ in os.walk(machine.cgroup):
        with contextlib.suppress(OSError):
            for pid in Path(directory, "cgroup.procs").read_text().split():
                with contextlib.suppress(OSError):
                    if Path("/proc", pid, "comm").read_text() == "python3\n":
                        found.append(int(pid))
    return found


def is_frozen(machine, pid):
    """Asks the kernel, not haven."""
    with open("/proc/%d/cgroup" % pid, encoding="ascii") as f:
        path = next(line[3:].strip() for line in f if line.startswith("0::"))
    name = os.path.basename(machine.cgroup)
    with open(machine.cgroup + path.split(name, 1)[1] + "/cgroup.events", encoding="ascii") as f:
        return "frozen 1" in f.read()


class Site:
    """A server that starts slowly, and a client that fails if its one TCP connection breaks."""

    def __init__(self, lab, make, nodes=2, settings="", failback="auto", unit=False, first="", startup=STARTUP, process="",
                 others=(), **more):
        command = "/usr/bin/python3 " + program(lab, "server.py", SERVER)
        if unit:
            more.setdefault("units", {})["app"] = "[Service]\nExecStartPre=/usr/bin/sleep %d\nExecStart=%s\n" % (startup, command)
        section = "service app {" if unit else 'process app { command = "%s"  ready-after = %ds' % (command, startup)
        first += "\n%s  %s }" % (section, process)
        names = ["alpha", "beta", "gamma"][:nodes]
        self.lab = lab
        self.c = make(nodes=nodes, service=None, arbiter="ping" if nodes == 2 else "none", **{"timing": CALM, **more},
                      groups=[group_text("web", names, lab.floating(), settings, failback, first), *others])
        self.alpha, self.machine = self.c["alpha"], self.c.machine("alpha")
        if not self.machine.cgroup:
            pytest.skip("freezing requires cgroup version 2")

    def start(self):
        self.c.start()
        self.c.move_when_fit("web", "alpha")
        self.c.wait_group("web", "alpha")
        self.c.haven("clear", "web")
        wait_for(lambda: ":7400" in self.machine.run("ss", "-ltn").stdout, 30, "the server listens")
        self.pid, = server_pids(self.machine)
        return self

    def connect(self):
        self.client = self.lab.add_client("caller").serve("caller", "/usr/bin/python3", program(self.lab, "client.py", CLIENT),
                                                          self.c.address)
        self.expect_connected()
        return self

    def expect_connected(self):
        count = len(self.client.output())
        wait_for(lambda: len(self.client.output()) > count + 2, 30, "the client is answered")

    def wait_frozen(self):
        wait_for(lambda: is_frozen(self.machine, self.pid) and self.c.address not in self.machine.run("ip", "address").stdout, 30,
                 lambda: "the group is frozen:\n" + self.alpha.log()[-3000:])

    def wait_stopped(self):
        wait_for(lambda: self.pid not in server_pids(self.machine), 30, "the server is stopped")

    def wait_successor(self):
        self.c.wait_group("web", "beta", "starting", names=["beta"])

    def expect_resumed(self):
        wait_code(self.alpha, "group-resumed")
        self.c.wait_group("web", "alpha")
        assert server_pids(self.machine) == [self.pid]
        wait_for(lambda: not server_pids(self.c.machine("beta")), 30, "the server is stopped on beta")
        self.expect_connected()


def test_a_lost_carrier_restarts_nothing(lab, cluster):
    s = Site(lab, cluster).start().connect()
    lab.cut(s.machine, "front")
    s.wait_frozen()
    s.wait_successor()
    lab.heal()
    s.expect_resumed()


def test_neighbors_are_resolved_when_the_carrier_returns(lab, cluster):
    s = Site(lab, cluster, startup=0, settings="freeze-timeout = 1h").start()
    for net in lab.networks:  # The kernel alone would now need an hour to repeat a lost ARP request.
        s.machine.run("sysctl", "-qw", "net.ipv4.neigh.%s.retrans_time_ms=3600000" % net)
        s.c.machine("beta").run("ip", "neigh", "replace", s.machine.address[net], "dev", net, "nud", "permanent", "lladdr",
                                s.machine.run("ip", "-br", "link", "show", net).stdout.split()[2])
    lab.cut(s.machine)
    wait_for(lambda: s.c.machine("beta").address["back"] in s.machine.run("ip", "neigh", "show", "nud", "incomplete").stdout, 30,
             "a heartbeat has caused an ARP request")
    s.c.wait_node("alpha", "offline", names=["beta"])
    lab.heal()
    s.c.wait_node("alpha", "online", names=["beta"])


@pytest.mark.parametrize("nodes, failback", [(2, "auto"), (3, "manual")])
def test_a_paused_node_resumes_before_its_successor_has_started(lab, cluster, nodes, failback):
    s = Site(lab, cluster, nodes, failback=failback).start().connect()
    pause(lab, [s.machine], s.wait_successor)
    s.expect_resumed()


@pytest.mark.parametrize("fault", ["silence", "cut"])
def test_a_failed_switch_restarts_nothing(lab, cluster, fault):
    s = Site(lab, cluster).start().connect()
    for machine in s.c.machines():
        getattr(lab, fault)(machine)
    s.wait_frozen()
    group = s.alpha.status()["groups"][0]
    assert group["state"] != "started" and group["resources"][0]["state"] == "frozen", group
    lab.heal()
    s.expect_resumed()


def test_timers_are_stopped_while_their_group_is_frozen(lab, servers):
    timers = dict.fromkeys(("one.timer", "two.timer"), "[Timer]\nOnActiveSec=1d\nUnit=job.service\n")
    s = Site(lab, servers, unit=True, units={**timers, "job": "[Service]\nExecStart=/bin/true\n"},
             first="service one.timer { }  service two.timer { optional = yes }").start().connect()
    lab.cut(s.machine, "front")
    s.wait_frozen()
    wait_for(lambda: {active(s.alpha, name) for name in timers} == {"inactive"}, 30, "the timers have stopped")
    s.wait_successor()
    lab.heal()
    s.expect_resumed()
    wait_for(lambda: {active(s.alpha, name) for name in timers} == {"active"}, 30, "the timers run again")


def test_a_unit_is_resumed_or_stopped(lab, servers):
    s = Site(lab, servers, unit=True, failback="manual").start().connect()
    lab.cut(s.machine, "front")
    s.wait_frozen()
    s.wait_successor()
    lab.heal()
    s.expect_resumed()
    s.client.stop()
    lab.cut(s.machine, "front")
    s.wait_frozen()
    s.c.wait_group("web", "beta")
    s.wait_stopped()
    assert s.alpha.sh("systemctl show -P Result -P FreezerState app").stdout.split() == ["success", "running"]


def fail_over_completely(lab, s):
    lab.cut(s.machine, "front")
    wait_code(s.alpha, "group-frozen")
    s.c.wait_group("web", "beta")


def environment(pid):
    return Path("/proc/%d/environ" % pid).read_bytes().decode()


@pytest.mark.parametrize("unit", [False, True], ids=["process", "unit"])
def test_a_failback_resumes_the_frozen_group(lab, request, unit):
    s = Site(lab, request.getfixturevalue("servers" if unit else "cluster"), unit=unit, startup=1, process="resumable = yes").start()
    assert "HAVEN_EPOCH" not in environment(s.pid)
    fail_over_completely(lab, s)
    lab.heal()
    wait_code(s.alpha, "group-resumed")
    s.connect().expect_resumed()


@pytest.mark.parametrize("successor", ["running", "off"])
def test_a_process_is_restarted_if_the_gateway_answers_before_its_successor(lab, cluster, successor):
    s = Site(lab, cluster, startup=1).start()
    lab.silence(s.machine)
    s.wait_frozen()
    s.c.wait_group("web", "beta", names=["beta"])
    if successor == "off":
        s.c.power_cut("beta")
    lab.heal()
    s.c.wait_group("web", "alpha")
    assert s.pid not in server_pids(s.machine) and "group-resumed" not in codes(s.alpha)


def test_a_failback_restarts_a_process_that_has_a_fencing_token(lab, cluster):
    s = Site(lab, cluster, startup=0, settings="freeze-timeout = 1h").start()
    before = environment(s.pid)
    fail_over_completely(lab, s)
    s.wait_stopped()
    lab.heal()
    s.c.wait_group("web", "alpha")
    wait_for(lambda: server_pids(s.machine), 30, "a new server runs")
    assert "HAVEN_EPOCH" in before and environment(*server_pids(s.machine)) != before


def redis_site(lab, servers, units, *resources):
    """Redis as a unit, in a directory that both nodes share. Returns the cluster, and a function that sends a command."""
    shared = os.path.join(lab.directory, "shared")
    os.mkdir(shared)
    unit = ("[Service]\nType=notify\nExecStart=/usr/bin/redis-server --supervised systemd --protected-mode no --dir %s "
            "--appendonly yes --appendfsync always\n" % shared)
    c = servers(arbiter="ping", service=None, units={"store": unit, **units},
                groups=["group web {\nnodes = {alpha, beta}\n%s\n}\n" % "\n".join(resources)])
    client = lab.add_client()

    def redis(*words):
        return client.run("timeout", "2", "redis-cli", "-h", "10.77.0.111", *words, check=False).stdout.strip()

    return c, redis


@pytest.mark.parametrize("partly", [False, True], ids=["started", "partly-started"])
def test_a_unit_is_restarted_after_another_node_has_acknowledged_a_write(lab, servers, partly):
    block = os.path.join(lab.directory, "block")
    late = program(lab, "late", "#!/bin/sh\nwhile [ -e %s ]; do sleep 0.1; done\n" % block)
    c, redis = redis_site(lab, servers, {"late": "[Service]\nExecStartPre=%s\nExecStart=/bin/sleep 1000\n" % late},
                          "service store { }", "address 10.77.0.111/24 { }", "service late { }")
    c.start()
    c.wait_group("web", "alpha")
    if partly:
        program(lab, "block", "")
    lab.cut(c.machine("alpha"), "front")
    c.wait_group("web", "beta", "starting" if partly else "started", names=["beta"])
    wait_for(lambda: redis("set", "order", "paid") == "OK", 30, "beta acknowledges a write")
    lab.heal()
    wait_for(lambda: {"group-resumed", "group-stopped"} & set(codes(c["alpha"])), 30, "alpha resumes or stops the frozen group")
    if partly:
        os.unlink(block)
    c.wait_group("web", "alpha")
    wait_for(lambda: redis("ping") == "PONG", 30, "alpha answers again")
    assert redis("get", "order") == "paid"


@pytest.mark.parametrize("event", ["standby", "core killed", "server killed"])
def test_a_group_that_is_kept_for_the_failback_is_stopped(lab, cluster, event):
    s = Site(lab, cluster, startup=0, process="resumable = yes", settings="freeze-timeout = 1h").start()
    fail_over_completely(lab, s)
    wait_code(s.alpha, "group-frozen", 2)
    s.wait_frozen()
    if event == "standby":
        s.c.haven("standby", "alpha")
    elif event == "core killed":
        s.alpha.kill("core")
    else:
        os.kill(s.pid, 9)
    s.wait_stopped()
    lab.heal()
    s.c.haven("online", "alpha")
    s.c.wait_group("web", "alpha")
    wait_for(lambda: server_pids(s.machine), 30, "a new server runs")


def test_a_frozen_group_does_not_wait_for_a_slow_stop(lab, cluster):
    go = os.path.join(lab.directory, "go")
    slow = program(lab, "slow", "#!/bin/sh\ntrap '' TERM\nuntil [ -e %s ]; do sleep 0.1; done\n" % go)
    s = Site(lab, cluster, first="process slow { command = %s  ready-after = 1s  stop-timeout = 1h }" % slow).start().connect()
    lab.cut(s.machine, "front")
    s.wait_frozen()
    wait_for(lambda: server_pids(s.c.machine("beta")), 30, "beta is starting the server")
    lab.heal()
    s.expect_resumed()
    assert "stopped on beta: the group is moving" not in s.c["beta"].log()
    program(lab, "go", "")
    wait_for(lambda: "stopped on beta: the group is moving" in s.c["beta"].log(), 30, s.c["beta"].log)


def test_groups_that_run_together_resume_together(lab, cluster):
    second = 'process idle { command = "/bin/sleep 1000"  resumable = yes }'
    s = Site(lab, cluster, failback="manual", process="resumable = yes",
             others=[group_text("extra", ["alpha", "beta"], lab.floating(112), "with = web", "manual", second)]).start().connect()
    idle = s.machine.pids("sleep")
    lab.silence(s.machine)
    s.c.wait_group("extra", "beta", names=["beta"])
    lab.heal()
    wait_code(s.alpha, "group-resumed", 2)
    s.expect_resumed()
    assert idle and s.machine.pids("sleep") == idle


def test_a_mirror_replicates_after_its_group_has_resumed(lab, servers):
    s = Site(lab, servers, unit=True, startup=0, first="mirror %s { loss = 10m }" % SITE, var="64M",
             prepare="mkdir -p %s; echo one >%s/page" % (SITE, SITE), settings="failover-delay = 1m").start().connect()
    wait_filled(s.alpha, s.c["beta"])
    lab.silence(s.machine)
    s.wait_frozen()
    lab.heal()
    s.expect_resumed()
    s.alpha.sh("echo two >%s/page" % SITE)
    wait_alike(s.alpha, s.c["beta"])


@pytest.mark.parametrize("unit", [False, True], ids=["process", "unit"])
def test_a_new_core_stops_a_frozen_group(lab, request, unit):
    s = Site(lab, request.getfixturevalue("servers" if unit else "cluster"), unit=unit, startup=0, settings="freeze-timeout = 1h").start()
    lab.silence(s.machine)
    s.wait_frozen()
    s.alpha.kill("core")
    s.wait_stopped()
    lab.heal()
    s.c.wait_group("web", "alpha")


def test_a_group_that_dies_while_frozen_is_restarted(lab, cluster):
    s = Site(lab, cluster, startup=0, settings="failover-delay = 1h").start()
    lab.silence(s.machine)
    s.wait_frozen()
    os.kill(s.pid, 9)
    lab.heal()
    wait_for(lambda: server_pids(s.machine) not in ([], [s.pid]), 30, "a new server runs")
    s.c.wait_group("web", "alpha")


def test_a_stopping_process_can_use_the_server_before_it(lab, cluster):
    saved = os.path.join(lab.directory, "saved")
    worker = program(lab, "worker", "#!/bin/bash\ntrap 'exec 3<>/dev/tcp/127.0.0.1/7400; printf x >&3; head -c1 <&3 >%s; exit' TERM\n"
                                    "while :; do sleep 0.1; done\n" % saved)
    s = Site(lab, cluster, startup=0, settings="freeze-timeout = 2s  process worker { command = %s  stop-timeout = 1h }" % worker).start()
    lab.silence(s.machine)
    s.wait_stopped()
    assert "group-frozen" in codes(s.alpha) and Path(saved).read_text() == "x"


def test_a_reload_that_changes_a_frozen_group_stops_it(lab, cluster):
    s = Site(lab, cluster, startup=0, settings="freeze-timeout = 1h").start()
    core = s.alpha.pid("core")
    lab.silence(s.machine)
    s.wait_frozen()
    s.c.configure("alpha", s.c.text.replace("process app", "process renamed"))
    s.alpha.haven("reload")
    s.wait_stopped()
    assert "freeze-failed" in codes(s.alpha) and s.alpha.pid("core") == core


@pytest.mark.parametrize("settings, frozen", [("freeze-timeout = 2s", True), ("freeze-timeout = 0s", False)])
def test_the_timeout_stops_the_group(lab, cluster, settings, frozen):
    s = Site(lab, cluster, startup=0, settings=settings).start()
    lab.silence(s.machine)
    s.wait_stopped()
    assert ("group-frozen" in codes(s.alpha)) == frozen


def test_a_unit_without_a_process_is_stopped(lab, servers):
    unit = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/usr/bin/true\n"
    s = Site(lab, servers, startup=0, first="service rules { }", units={"rules": unit}, settings="freeze-timeout = 1h").start()
    lab.silence(s.machine)
    wait_code(s.alpha, "freeze-failed")
    s.wait_stopped()
    wait_for(lambda: s.alpha.sh("systemctl is-active rules", check=False).returncode != 0, 30, "the unit is stopped")


def test_an_operator_ends_the_failover_delay(lab, cluster):
    s = Site(lab, cluster, startup=0, settings="failover-delay = 1h").start()
    s.c.power_cut("alpha")
    s.c.wait_status(lambda status: status["groups"][0]["code"] == "failover-delayed" and status["quorum"]["held"], "the delay is shown")
    s.c.haven("move", "web")
    s.c.wait_group("web", "beta")


def test_an_open_transaction_survives_a_pause_of_all_nodes(lab, copies):
    d = copies(nodes=2, text=lambda d: d.c.text.replace("dead = " + CALM["dead"], "profile = " + OWN["profile"]))
    d.wait_current()
    owner, go = d.c.owner("db"), os.path.join(lab.directory, "go")
    script = program(lab, "session.sql", "begin;\ninsert into before values ('during');\n"
                                         "\\! echo open; until [ -e %s ]; do sleep 0.1; done\ncommit;\n" % go)
    psql = lab.add_client().serve("psql", POSTGRESQL + "/psql", "-Xv", "ON_ERROR_STOP=1", "-h", d.address, "-U", "postgres", "-f", script)
    wait_for(lambda: "open" in psql.output(), 30, "the transaction is open")
    pause(lab, d.c.machines(), lasts(3))
    program(lab, "go", "")
    wait_for(lambda: "COMMIT" in psql.output(), 30, psql.output)
    assert "group-resumed" in codes(d.c[owner])
    for name in d.names:
        d.wait_sql(name, "select count(*) from before where name = 'during'", "1")


@pytest.mark.parametrize("engine", ["postgresql", "mariadb"])
def test_the_cluster_waits_for_an_isolated_primary(lab, copies, engine):
    d = copies(nodes=2, engine=engine, data=(),
               text=lambda d: d.c.text.replace("failback = manual", "failback = manual  failover-delay = 1m"))
    d.wait_current()
    primary = d.c[d.c.owner("db")]
    run = d.sql if engine == "postgresql" else d.mariadb

    def server():
        return min(primary.machine.pids("postgres" if engine == "postgresql" else "mariadbd"), key=started)

    before = server(), d.epoch()
    lab.silence(primary.machine)
    wait_code(primary, "group-frozen")
    d.c.wait_node(primary.name, "offline", names=[name for name in d.names if name != primary.name])
    lab.heal()
    wait_code(primary, "group-resumed")
    run(primary.name, "create database afterwards")
    assert (server(), d.epoch()) == before


def started(pid):
    """Returns the start time of a process in clock ticks, or infinity if the process has exited."""
    try:
        with open("/proc/%d/stat" % pid, encoding="ascii") as f:
            return int(f.read().rpartition(")")[2].split()[19])
    except OSError:
        return float("inf")


# haven agrees with systemd about a frozen unit, whoever freezes, thaws or restarts it.

RELOADABLE = SLEEP + "ExecReload=/usr/bin/true\n"
LONG_FREEZE = "freeze-timeout = 1h\nfailover-delay = 1h"


def start_unit(lab, servers, unit, settings=LONG_FREEZE, words=""):
    c = servers(arbiter="ping", timing=CALM, units={"app": unit},
                groups=[group_text("web", ["alpha", "beta"], lab.floating(), settings, first="service app { %s }" % words)])
    if not c.machine("alpha").cgroup:
        pytest.skip("freezing requires cgroup version 2")
    c.start()
    c.wait_group("web", "alpha")
    return c, c["alpha"]


def show(node, name):
    return node.sh("systemctl show -P %s app" % name).stdout.strip()


def systemd_version(node):
    return int(node.sh("systemctl --version").stdout.split()[1])


def wait_unit_stopped(node):
    wait_for(lambda: active(node, "app") in ("inactive", "failed"), 30, node.log)


@pytest.mark.parametrize("command", ["reload", "restart", "thaw"])
def test_a_thawed_unit_does_not_run_beside_its_successor(lab, servers, command):
    c, alpha = start_unit(lab, servers, RELOADABLE, "freeze-timeout = 1h", "resumable = yes")
    if command != "thaw" and systemd_version(alpha) >= 256:
        pytest.skip("this systemd refuses jobs for a frozen unit")
    lab.cut(alpha.machine, "front")
    c.wait_group("web", "beta")
    assert show(alpha, "FreezerState") == "frozen"
    alpha.sh("systemctl %s app" % command, check=False)  # haven's stop may cancel the job
    wait_unit_stopped(alpha)
    wait_code(alpha, "freeze-failed")
    lab.heal()
    c.wait_group("web", "alpha")
    assert "group-resumed" not in codes(alpha)


def test_a_unit_with_a_watchdog_is_stopped_instead_of_frozen(lab, servers):
    _, alpha = start_unit(lab, servers, SLEEP + "WatchdogSec=1h\n")
    if systemd_version(alpha) >= 257:
        pytest.skip("this systemd may stop the watchdog of a frozen unit")
    wait_for(lambda: "WatchdogSec" in alpha.haven("explain", "web").stdout, 30, lambda: alpha.haven("explain", "web").stdout)
    lab.silence(alpha.machine)
    wait_unit_stopped(alpha)


def test_a_unit_that_was_restarted_unnoticed_does_not_count_as_resumed(lab, servers):
    """The bus delivers systemd's signals only after the resumption has begun."""
    c, alpha = start_unit(lab, servers, SLEEP)
    if systemd_version(alpha) >= 256:
        pytest.skip("this systemd refuses jobs for a frozen unit")
    lab.silence(alpha.machine)
    wait_for(lambda: resource(alpha)["state"] == "frozen", 30, alpha.log)
    bus = alpha.machine.pids("dbus-daemon")
    alpha.machine.kill(bus, signal.SIGSTOP)
    alpha.sh("systemctl restart app")
    lab.heal()
    wait_for(lambda: resource(alpha)["state"] == "starting", 30, alpha.log)
    alpha.machine.kill(bus, signal.SIGCONT)
    c.wait_group("web", "alpha")
    assert codes(alpha).count("group-started") == 2 and "group-resumed" not in codes(alpha)


def test_a_unit_that_stays_frozen_outside_haven_is_restarted(lab, servers):
    _, alpha = start_unit(lab, servers, SLEEP, words="start-timeout = 5s")
    pid = show(alpha, "MainPID")
    alpha.sh("systemctl freeze app")
    wait_event(alpha, "group-restarted", "frozen outside of haven")
    assert show(alpha, "FreezerState") == "running" and show(alpha, "MainPID") not in (pid, "0")


def test_the_start_limit_of_systemd_does_not_refuse_a_restart_unit(lab, servers):
    _, alpha = start_unit(lab, servers, "[Unit]\nStartLimitIntervalSec=1h\nStartLimitBurst=2\n" + SLEEP)
    for count in (1, 2, 3):
        alpha.sh("systemctl kill -s KILL app")
        wait_code(alpha, "group-restarted", count)
