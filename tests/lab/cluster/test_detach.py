"""`haven detach`: havend exits, the resources keep running, and the next havend adopts them."""
import json
import os
import re
import shutil
import signal
import subprocess

import pytest

import scsi_storage
import shared_disks
from held_connection import CLIENT, SERVER
from lab import daemons, wait_for
from lab.files import program
from lab.haven import CALM, group_text, haven_program, process_text
from lab.health import problems, wait_healthy, wait_problem
from lab.server import SLEEP
from lab.tools import tool
from lab.units import SHUTDOWN

disk = shared_disks.disk
shared = scsi_storage.shared
storage = scsi_storage.storage

DAEMON = """#!/bin/sh
case $1 in
start) setsid sleep 1000 >/dev/null 2>&1 & echo $! >/run/daemon.pid;;
stop) test ! -e /run/daemon.pid || { kill $(cat /run/daemon.pid); rm /run/daemon.pid; echo daemon >>/var/stopped; };;
status) test -e /run/daemon.pid && kill -0 $(cat /run/daemon.pid) || exit 3;;
esac
"""
V6 = "fd77::111"
TOP = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..")


def detach(c, name="alpha"):
    daemons.forget(c.machine(name), "havend")  # it exits with status 3
    assert "havend has exited" in c[name].haven("detach").stdout
    wait_for(lambda: not c[name].running(), 30, "havend has exited")


def refusal(c, name="alpha"):
    done = c[name].haven("detach", check=False)
    assert done.returncode == 1 and c[name].running(), done
    return done.stderr


def expires(c, address, name="alpha"):
    links = json.loads(c.machine(name).run("ip", "-j", "address").stdout)
    return next(a["valid_life_time"] for link in links for a in link["addr_info"] if a["local"] == address) < 60


def wait_attached(c):
    c.wait_status(lambda s: all(g["state"] == "started" and g["survives"] for g in s["groups"])
                  and not problems(s, "node-detached"), "haven manages all groups again")


def test_a_client_keeps_its_connection_under_systemd(servers, lab):
    python = "/usr/bin/python3 " + program(lab, "server.py", SERVER)
    resources = 'service db { }\nscript daemon { command = %s }\nprocess app { command = "%s" }\n%s' % (
        program(lab, "daemon", DAEMON), python, process_text())
    c = servers(timing=CALM, units={"db": SLEEP}, groups=[group_text("web", ["alpha", "beta"], lab.floating(), first=resources)])
    c.start()
    c.wait_group("web", "alpha")
    alpha, beta = c["alpha"], c["beta"]
    wait_for(lambda: ":7400" in alpha.sh("ss -ltn").stdout, 30, "the server listens")
    client = lab.add_client("caller").serve("caller", "/usr/bin/python3", program(lab, "client.py", CLIENT), c.address)

    def processes():
        return [alpha.machine.pids(name) for name in ("sleep", "lab-echo", "haven-guard")]

    def still_connected():
        count = len(client.output())
        wait_for(lambda: len(client.output()) > count + 2, 30, "the client is answered")
        assert set(client.output()) == {"."} and processes() == before

    before = processes()
    still_connected()
    detach(c)
    assert "the state of its groups is unknown" in wait_problem(c, "node-detached", node="alpha")["cause"]
    status = beta.status()
    assert [(g["state"], g["code"], g["node"]) for g in status["groups"]] == [("unknown", "node-detached", "alpha")]
    assert [p["code"] for p in status["problems"]] == ["node-detached"]
    assert alpha.sh("systemctl is-active havend", check=False).stdout == "inactive\n"
    assert "this node is detached" in alpha.haven("status", check=False).stderr
    assert "alpha is detached" in beta.haven("move", "web", "beta", check=False).stderr
    alpha.sh("systemctl stop havend; systemctl daemon-reexec")
    still_connected()

    c.configure("alpha", c.text.replace(c.key_path, c.key_path + ".missing"))
    assert alpha.sh("systemctl start havend", check=False).returncode != 0
    still_connected()
    c.configure("alpha")
    alpha.sh("systemctl start havend")
    wait_attached(c)
    still_connected()
    assert expires(c, c.address) and not alpha.machine.pids("haven-detached")
    wait_for(lambda: "haven-detached" not in alpha.sh("systemctl list-units --all").stdout, 30, "the scope is gone")

    daemons.forget(client.machine)
    alpha.sh(SHUTDOWN)
    c.wait_group("web", "beta", names=["beta"])
    wait_for(lambda: not alpha.running(), 60, "havend has stopped")
    assert processes() == [[], [], []]
    with open(c.server["alpha"].root + "/var/stopped", encoding="ascii") as f:
        assert f.read() == "daemon\n"


def test_a_shutdown_while_detached_terminates_the_processes(servers, lab):
    script = program(lab, "slow", "#!/bin/sh\ntrap 'sleep 1; echo flushed >/var/stopped; exit' TERM\n"
                                  ": >/var/stopped\nwhile :; do sleep 0.1; done\n")
    c = servers(timing=CALM, groups=["group app { nodes = {alpha, beta}  process slow { command = %s } }\n" % script])
    c.start()
    c.wait_group("app", "alpha")
    wait_for(lambda: os.path.exists(c.server["alpha"].root + "/var/stopped"), 30, "the script has set its trap")
    detach(c)
    c["alpha"].sh(SHUTDOWN)
    wait_for(lambda: not c.machine("alpha").pids("haven-detached"), 30, "the scope has stopped")
    with open(c.server["alpha"].root + "/var/stopped", encoding="ascii") as f:
        assert f.read() == "flushed\n"


def test_a_file_system_stays_mounted(servers, switch, disk):
    c = servers(timing=CALM, extra=switch.text(),
                groups=["group files { nodes = {alpha, beta}  filesystem /var/data { device = /var/disk } }\n"])
    switch.cluster = c
    for server in c.server.values():
        disk(server)
    c.start()
    c.wait_group("files", "alpha")
    mount = c["alpha"].sh("findmnt -no ID /var/data").stdout
    detach(c)
    wait_problem(c, "node-detached", node="alpha")
    c["alpha"].sh("echo first >/var/data/page; systemctl start havend")
    wait_attached(c)
    assert c["alpha"].sh("findmnt -no ID /var/data").stdout == mount

    detach(c)
    c["alpha"].sh("echo second >>/var/data/page; sync -f /var/data")
    c["beta"].haven("fence", "alpha", "--yes")
    c.wait_group("files", "beta", timeout=60)
    assert c["beta"].sh("cat /var/data/page").stdout == "first\nsecond\n"


@pytest.mark.parametrize("gate", ["try", "off"])
@pytest.mark.timing
def test_a_split_while_detached(cluster, lab, prober, gate):
    nodes = ["alpha", "beta", "gamma"]
    c = cluster(nodes=3, timing={**CALM, "gate": gate}, arbiter="none", service=None, groups=[
        group_text("web", nodes, lab.floating(), "address %s/64 { device = front }" % V6, first=process_text())])
    c.start()
    c.wait_group("web", "alpha")
    client, echo = prober(c.address), c.machine("alpha").pids("lab-echo")
    client.wait_answer("alpha")
    begin = c.wait_quiet(client, 0.1)
    detach(c)
    assert "alpha is detached" in refusal(c, "beta")
    lab.partition([c.machine("alpha")], [c.machine("beta"), c.machine("gamma")])
    c["alpha"].start()
    wait_problem(c, "no-quorum", names=["alpha"])
    wait_problem(c, "node-detached", node="alpha")
    assert not expires(c, c.address) and not expires(c, V6)
    c.configure("beta", c.text.replace("group web", "group www"))
    assert "detached node alpha" in c["beta"].haven("reload", check=False).stderr
    c.configure("beta", re.sub(r"node alpha .*", "", c.text).replace("alpha, ", ""))
    assert "cannot remove node alpha while it is detached" in c["beta"].haven("reload", check=False).stderr
    c.configure("beta")
    lab.heal()
    wait_attached(c)
    assert not client.noticed(begin, c.wait_quiet(client, 0.5)) and c.machine("alpha").pids("lab-echo") == echo
    assert expires(c, c.address) and expires(c, V6)

    c["alpha"].freeze()  # the lease is enforced again
    wait_for(lambda: "released by the supervisor" in c["alpha"].log(), 30, "the supervisor stops the group")
    assert echo[0] not in c.machine("alpha").pids("lab-echo")


def test_a_reboot_while_detached(cluster, lab):
    c = cluster(timing=CALM, service="process")
    c.start()
    detach(c)
    c.power_cut("alpha")
    assert "haven confirm-off alpha" in wait_problem(c, "node-detached", node="alpha")["remedy"]
    c.wait_group("web", "alpha", "unknown")
    c.power_on("alpha")
    wait_attached(c)

    c.wait_group("web", "alpha")
    detach(c)
    c.power_cut("alpha")
    c.haven("confirm-off", "alpha", "--yes")
    c.wait_group("web", "beta")


def test_resources_end_with_the_next_havend_and_without_the_holder(cluster, lab):
    daemon = "script daemon { command = %s }\n" % program(lab, "daemon", DAEMON.replace("/var/stopped", "/dev/null"))
    c = cluster(timing=CALM, service=None, groups=[group_text("web", ["alpha", "beta"], lab.floating(), first=daemon + process_text())])
    c.start()
    c.wait_group("web", "alpha")
    machine = c.machine("alpha")
    detach(c)
    c["alpha"].start()
    wait_attached(c)
    echo = machine.pids("lab-echo")
    c["alpha"].kill_all()
    wait_for(lambda: not set(echo) & set(machine.pids("lab-echo")), 30, "the guard has ended its command")
    c["alpha"].start()
    c.wait_group("web", "alpha")
    wait_attached(c)

    detach(c)
    before = machine.pids("sleep")
    machine.kill(machine.pids("haven-detached"), signal.SIGKILL)
    wait_for(lambda: not machine.pids("lab-echo"), 30, "the guard has ended its command")
    c["alpha"].start()
    wait_attached(c)
    assert "stopping any resources that are still running" in c["alpha"].log()
    assert before and not set(before) & set(machine.pids("sleep"))


def test_resources_are_stopped_if_the_state_directory_is_lost(cluster, lab):
    c = cluster(nodes=3, timing=CALM, arbiter="none", service=None, groups=[
        group_text("web", ["alpha", "beta"], lab.floating(), first=process_text())])
    c.start()
    c.wait_group("web", "alpha")
    machine = c.machine("alpha")
    echo = machine.pids("lab-echo")
    detach(c)
    shutil.rmtree(c["alpha"].state_dir)
    os.mkdir(c["alpha"].state_dir)
    c["alpha"].start()
    wait_attached(c)
    assert echo and not set(echo) & set(machine.pids("lab-echo")) and not machine.pids("haven-detached")
    assert not os.path.lexists(os.path.join(c["alpha"].run_dir, "detached"))


def test_a_detached_node_can_be_upgraded_but_not_uninstalled(tmp_path):
    def run(*command):
        return subprocess.run(command, cwd=TOP, env={**os.environ, "DPKG_ROOT": str(tmp_path), "DESTDIR": str(tmp_path)},
                              capture_output=True, text=True, check=False)

    assert run("sh", "debian/haven.prerm", "remove").returncode == 0
    (tmp_path / "run/haven").mkdir(parents=True)
    (tmp_path / "run/haven/detached").touch()
    assert run("sh", "debian/haven.prerm", "upgrade", "2").returncode == 0
    for done in run("sh", "debian/haven.prerm", "remove"), run("packaging/uninstall", str(tmp_path)):
        assert done.returncode == 1 and "this node is detached" in done.stderr, done


def test_the_notify_program_hears_of_no_stop(cluster, lab):
    calls = os.path.join(lab.directory, "calls")
    body = "notify = %s\nscript daemon { command = %s }" % (
        program(lab, "notify", "#!/bin/sh\necho $3 >>%s.$HAVEN_NODE\n" % calls), program(lab, "daemon", DAEMON))
    c = cluster(timing=CALM, service=None, groups=[group_text("web", ["alpha", "beta"], lab.floating(), body)])

    def told():
        with open(calls + ".alpha", encoding="ascii") as f:
            return f.read().split()

    c.start()
    wait_for(lambda: os.path.exists(calls + ".alpha") and told()[-1:] == ["MASTER"], 30, "the group has started")
    count = len(told())
    detach(c)
    c["alpha"].start()
    assert wait_for(lambda: told()[count:], 30, "the next havend calls the program") == ["MASTER"]


def test_the_watchdog_is_disarmed_and_armed_again(cluster, lab):
    device = program(lab, "watchdog", "")
    c = cluster(timing=CALM, extra="watchdog { device = %s }\n" % device)
    for node in c.nodes.values():
        node.wrap = ["env", "LD_PRELOAD=" + tool("watchdog.so"), "LAB_MAGIC_CLOSE=1"]
    c.start()
    wait_healthy(c)
    detach(c)
    with open(device, encoding="ascii") as f:
        assert f.read() == "V"
    c["alpha"].start()
    wait_healthy(c)
    assert c["alpha"].log().count("it resets this machine after") == 2


@pytest.mark.timing
def test_refusals_change_nothing(cluster, lab, prober):
    c = cluster(timing=CALM, service="process")
    c.start()
    client, echo = prober(c.address), c.machine("alpha").pids("lab-echo")
    client.wait_answer("alpha")
    begin = c.wait_quiet(client, 0.1)
    for words, text in ((["run", "web"], "'haven run'"), (["lock", "backup"], "the lock backup")):
        command = c.machine("alpha").start("command", haven_program(), "-s", c["alpha"].socket, *words, "--", "sleep", "1000")
        wait_for(lambda: c.machine("alpha").pids("sleep"), 30, "the command runs")
        assert text in refusal(c)
        command.stop()
        wait_for(lambda: not any(lock.get("node") for lock in c["alpha"].status().get("locks", [])), 30, "the lock is free")

    blocker = os.path.join(c["alpha"].state_dir, "detached")
    os.mkdir(blocker)  # fails only after the cluster has agreed
    assert "the node is not detached" in refusal(c)
    os.rmdir(blocker)
    wait_attached(c)
    assert expires(c, c.address) and not c.machine("alpha").pids("haven-detached")

    c["beta"].stop()
    assert "beta is offline" in refusal(c)
    assert not client.noticed(begin, c.wait_quiet(client, 0.5)) and c.machine("alpha").pids("lab-echo") == echo


def test_a_resource_that_needs_havend_is_named(cluster, lab):
    c = cluster(timing=CALM, service=None, groups=[
        group_text("web", ["alpha", "beta"], lab.floating()),
        "group servers { nodes = beta  realserver %s { } }\n" % lab.floating(112)])
    c.start()
    assert "realserver %s of group servers needs havend" % lab.floating(112) in refusal(c, "beta")
    detach(c)


def test_it_is_refused_with_storage_fencing(shared):
    c = shared()
    c.start()
    c.wait_group("web", "alpha")
    assert "fencing does not cut this node's power" in refusal(c)


def test_storage_fencing_that_is_added_later_frees_no_group(cluster, storage):
    c = cluster(nodes=4, timing=CALM, arbiter="arbiter majority { }")
    c.start()
    c.wait_group("web", "alpha")
    wait_healthy(c)
    detach(c)
    fence = 'fence san { agent = %s  node = {%s}  unfence = yes  option = {"devices=/dev/shared"} }\n' % (
        storage.path("fence_scsi"), ", ".join(c.nodes))
    for node in c.running():
        c.configure(node.name, c.text + fence)
        node.haven("reload")
    c["beta"].haven("fence", "alpha", "--yes", check=False)
    wait_for(lambda: any("does not cut the power" in node.log() for node in c.running()), 30, "the fencing is refused")
    c.wait_group("web", "alpha", "unknown")
