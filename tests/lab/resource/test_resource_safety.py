"""Reloads, maintenance and failed stops never let a resource run twice or write to the wrong place."""
import pytest

import ocf_agents
import shared_disks
from lab import tool, wait_for
from lab.files import program
from lab.nodes import sh
from ocf_agents import THING

agent_pair = ocf_agents.agent_pair
disk = shared_disks.disk

WRITER = """process app { command = "/bin/sh -c 'while :; do echo row >>/var/data/%s; sleep 0.02; done'" }"""
WRITERS = """group files { nodes = {alpha, beta}  filesystem /var/data { device = /var/disk }  %s }
group reports { nodes = {alpha, beta}  with = files  after = files  %s }
""" % (WRITER % "own", WRITER % "dependent")


def runs_on(c):
    return [name for name in c.nodes if sh(c, name, "ls /run/thing").split().count("runs")]


def events(node):
    return "\n".join(e["text"] for e in node.events())


def test_a_reload_stops_the_writers_before_it_remounts_their_file_system(servers, switch, disk):
    c = switch.cluster = servers(groups=[WRITERS], extra=switch.text())
    for server in c.server.values():
        disk(server)
    c.start()
    c.wait_group("reports", "alpha", timeout=60)
    c.reconfigure(c.text.replace("/var/disk", "/var/disk  options = noatime"))
    c["alpha"].haven("reload")
    wait_for(lambda: "a reload changed group files" in events(c["alpha"]), 90, "both groups are restarted")
    assert "noatime" in c["alpha"].sh("findmnt -no OPTIONS /var/data").stdout
    c["beta"].haven("reload")
    c.haven("stop", "--wait", "reports")
    c.haven("stop", "--wait", "files")
    assert c["alpha"].sh("ls -A /var/data").stdout == "", "rows were written to the bare mount point"


def test_a_standby_with_a_mount_below_the_mount_point_is_not_eligible(servers, switch, disk):
    c = switch.cluster = servers(groups=[WRITERS], extra=switch.text())
    for server in c.server.values():
        disk(server)
    c.start()
    c.wait_group("reports", "alpha", timeout=60)
    c["beta"].sh("mkdir -p /var/data/other && mount -t tmpfs other /var/data/other")
    wait_for(lambda: "must be unmounted first; this node cannot run the group" in events(c["beta"]), 90, "beta is not eligible")
    c["beta"].sh("umount /var/data/other")
    wait_for(lambda: "no longer hides another mount; this node can run" in events(c["beta"]), 90, "beta is eligible again")


def test_a_resource_that_refuses_to_stop_is_not_started_on_another_node(agent_pair):
    c = agent_pair
    sh(c, "beta", ": >/run/thing/runs; echo 6 >/run/thing/stop.exit")
    c.start(wait=False)
    wait_for(lambda: c["beta"].status() and "cannot be stopped" in events(c["beta"]), 90, "the stop fails")
    assert runs_on(c) == ["beta"]
    sh(c, "beta", "rm /run/thing/stop.exit")
    c.wait_group("db", "alpha", timeout=90)
    assert runs_on(c) == ["alpha"]


DAEMON = """process engine { command = "/usr/bin/flock -F /run/thing/daemon sleep 9999"  ready-after = 1s }
    ocf thing { runs-in = engine"""


def test_a_resource_runs_in_a_daemon_without_which_its_agent_fails(agent_pair):
    c = agent_pair
    c.reconfigure(c.text.replace("ocf thing {", DAEMON))
    for name in c.nodes:
        sh(c, name, ": >/run/thing/needs")
    c.start()
    c.wait_group("db", "alpha")
    assert runs_on(c) == ["alpha"]
    c.haven("maintenance", "on")
    c.haven("maintenance", "off")
    c.move_when_fit("db", "beta")
    assert runs_on(c) == ["beta"]

    sh(c, "beta", ": >/run/thing/calls")
    beta = c.machine("beta")
    beta.kill(pid for pid, (_, _, arguments) in beta.processes().items() if list(arguments[:2]) == ["sleep", "9999"])
    wait_for(lambda: "start one" in sh(c, "beta", "cat /run/thing/calls") and runs_on(c) == ["beta"], 90, "both are restarted")
    assert "cannot be stopped" not in events(c["alpha"]) + events(c["beta"])

    # while the daemon runs, an error proves nothing
    c.wait_group("db", "beta")
    sh(c, "beta", "echo 1 >/run/thing/stop.exit; echo 1 >/run/thing/monitor.exit")
    c.haven("move", "db", "alpha", "--no-wait")
    c.wait_group("db", state="blocked", timeout=90)
    assert runs_on(c) == ["beta"]
    sh(c, "beta", "rm /run/thing/*.exit")
    c.wait_group("db", "alpha", timeout=90)


def test_a_resource_that_outlives_its_daemon_is_not_started_twice(agent_pair):
    c = agent_pair
    c.reconfigure(c.text.replace("ocf thing {", DAEMON))
    sh(c, "beta", ": >/run/thing/runs; echo 1 >/run/thing/stop.exit")
    c.start(wait=False)
    wait_for(lambda: c["beta"].status() and "cannot be stopped" in events(c["beta"]), 90, "the stop fails")
    assert runs_on(c) == ["beta"]
    sh(c, "beta", "rm /run/thing/stop.exit")
    c.wait_group("db", "alpha", timeout=90)


def test_maintenance_refuses_a_reload_and_ends_with_one_instance(agent_pair):
    c = agent_pair
    c.start()
    c.wait_group("db", "alpha")
    c.haven("maintenance", "on")
    c.wait_status(lambda s: s["maintenance"]["on"], "both nodes are in maintenance")
    sh(c, "alpha", ": >/run/thing/calls")
    c.reconfigure(c.text.replace("word = one", "word = two"))
    for node in c.nodes.values():
        done = node.haven("reload", check=False)
        assert done.returncode != 0 and "group db during maintenance" in done.stdout + done.stderr
    c["alpha"].haven("restart")
    wait_for(lambda: c["alpha"].status() and "the previous configuration stays in effect" in events(c["alpha"]), 90,
             "the next core ignores the changed file")
    wait_for(lambda: "monitor one" in sh(c, "alpha", "cat /run/thing/calls"), 90, "the next core probes the resource")
    sh(c, "alpha", "rm /run/thing/runs")
    sh(c, "beta", ": >/run/thing/runs; echo 1 >/run/thing/stop.exit")
    assert set(sh(c, "alpha", "cat /run/thing/calls").splitlines()) == {"monitor one"}

    c.haven("maintenance", "off")
    wait_for(lambda: "cannot be stopped" in events(c["beta"]) and "cannot start: waiting until" in events(c["alpha"]), 90,
             "alpha waits for beta")
    assert runs_on(c) == ["beta"]
    sh(c, "beta", "rm /run/thing/stop.exit")
    wait_for(lambda: "alpha" in runs_on(c), 90, "alpha starts it")
    assert runs_on(c) == ["alpha"]
    c["alpha"].haven("reload")
    wait_for(lambda: "start two" in sh(c, "alpha", "cat /run/thing/calls"), 90, "the reload is accepted")


@pytest.mark.parametrize("how", ["havend crashes", "haven-core crashes", "haven restart"])
def test_a_resource_that_was_changed_in_the_file_is_not_forgotten(agent_pair, how):
    c = agent_pair
    alpha = c["alpha"]
    c.start()
    c.wait_group("db", "alpha")
    c.configure("alpha", c.text.replace("word = one", "word = two"))
    sh(c, "alpha", ": >/run/thing/calls")
    if how == "havend crashes":
        alpha.kill_all()
        alpha.start()
    elif how == "haven-core crashes":
        alpha.kill("core")
    else:
        alpha.haven("restart")
    wait_for(lambda: alpha.status() and "the previous configuration stays in effect" in events(alpha), 60, "the file is refused")
    alpha.stop()
    calls = sh(c, "alpha", "cat /run/thing/calls")
    assert "stop one" in calls and "two" not in calls, calls


def test_a_group_that_was_removed_from_the_file_is_stopped_after_a_crash(agent_pair):
    c = agent_pair
    alpha = c["alpha"]
    c.reconfigure(c.text + "group other { nodes = {alpha, beta}  address %s/24 { device = front } }\n" % c.lab.floating())
    c.start()
    c.wait_group("db", "alpha")
    c.wait_status(lambda s: all(g["state"] == "started" for g in s["groups"]), "both groups have started")
    c["beta"].stop()
    c.configure("alpha", c.text.replace(THING, ""))
    sh(c, "alpha", ": >/run/thing/calls")
    alpha.kill_all()
    alpha.start()
    wait_for(lambda: "stop one" in sh(c, "alpha", "cat /run/thing/calls"), 60, "the new havend stops the resource")
    wait_for(lambda: alpha.status() and "the previous configuration stays in effect" in events(alpha), 60, "the file is refused")

    alpha.stop()  # after a clean shutdown, the file is accepted
    alpha.start()
    assert [g["name"] for g in wait_for(alpha.status, 60, "havend responds")["groups"]] == ["other"]
    assert runs_on(c) == []


@pytest.mark.simulated
@pytest.mark.parametrize("command", ["reload", "restart"])
def test_watchdog_protects_exclusive_data_that_a_running_group_has_gained(lab, cluster, command):
    stuck = program(lab, "stuck", "#!/bin/sh\ncase $1 in start) touch /run/up;; stop) exit 1;; status) test -e /run/up || exit 3;; esac\n")
    c = cluster(nodes=3, arbiter="none", extra="watchdog { device = %s }\n" % program(lab, "watchdog", ""),
                groups=["group db { nodes = {alpha, beta}  script app { command = %s } }\n" % stuck])
    for node in c.nodes.values():
        node.wrap = ["env", "LD_PRELOAD=" + tool("watchdog.so"), "LAB_MAGIC_CLOSE=1"]
    c.start()
    c.wait_group("db", "alpha")
    c.reconfigure(c.text.replace("script app", "exclusive = data  script app"))
    for node in c.nodes.values():
        node.haven(command)
    c.wait_well()
    lab.cut(c.machine("alpha"))
    wait_for(lambda: "keepalives stopped" in c["alpha"].log(), 3, "the supervisor lets the watchdog expire")
    c.power_cut_all()
