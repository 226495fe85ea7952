"""Readiness matrix: fence devices, the poison pill, the watchdog and the eBPF lease filter."""
import os
import shutil
import signal

import pytest

from lab import wait_for
from lab.files import write
from lab.gate import CLSACT_ONLY
from lab.haven import NO_DEATH, group_text, haven_program
from lab.health import problems, wait_cleared, wait_healthy, wait_problem
from lab.host import require_packet_filters
from lab.switch import Switch
from lab.tools import run, tool

pytestmark = pytest.mark.memory

AGENT = """#!/bin/sh
# A fence agent whose device is described by the files beside it.
while IFS= read -r line; do
    case $line in action=*) action=${line#*=};; password=*) password=${line#*=};; esac
done
echo "$action" >> "$0.calls"
[ -e "$0.hangs" ] && exec sleep 1000
[ -e "$0.unreachable" ] && { echo "Connection timed out" >&2; exit 1; }
[ "${password:-right}" = right ] || { echo "Unable to connect/login to fencing device" >&2; exit 1; }
[ -e "$0.off" ] && { echo "Status: OFF"; exit 2; }
exit 0
"""


class Device:
    def __init__(self, lab, name, node, settings=""):
        self.agent = os.path.join(lab.directory, name)
        self.object = "fence " + name
        self.text = "fence %s { agent = %s  node = %s  %s }\n" % (name, self.agent, node, settings.replace("@", self.agent))
        write(self.agent, AGENT, 0o755)
        write(self.agent + ".password", "right\n")
        write(self.agent + ".calls")

    def calls(self):
        with open(self.agent + ".calls", encoding="ascii") as f:
            return f.read().split()


def test_faults_of_fence_devices_are_reported_and_clear(lab, cluster):
    unreachable, login, missing, exposed, outlet, hung = devices = [
        Device(lab, "unreachable", "alpha"),
        Device(lab, "login", "beta", "password-file = @.password"),
        Device(lab, "missing", "beta"),
        Device(lab, "exposed", "beta", "password-file = @.password"),
        Device(lab, "outlet", "beta"),
        Device(lab, "hung", "beta", "timeout = 10s")]
    script = Device(lab, "script", "alpha", "level = 2  confirm = no")
    c = cluster(timing=NO_DEATH, extra="".join(d.text for d in devices + [script]))
    c.start()
    wait_healthy(c)

    write(unreachable.agent + ".unreachable")
    write(login.agent + ".password", "wrong\n")
    shutil.move(missing.agent, missing.agent + ".away")
    os.chmod(exposed.agent + ".password", 0o644)
    write(outlet.agent + ".off")
    write(hung.agent + ".hangs")
    problem = wait_problem(c, "fence-device-failed", object=unreachable.object, node="alpha")
    assert "beta cannot fence alpha" in problem["cause"] and "Connection timed out" in problem["cause"]
    assert problem["severity"] == "warning", "level 2 still works"
    problem = wait_problem(c, "fence-device-failed", object=login.object, node="beta", severity="redundancy-lost")
    assert "Unable to connect/login" in problem["cause"]
    assert "No such file" in wait_problem(c, "fence-agent-unusable", object=missing.object, node="beta")["cause"]
    assert "mode 644" in wait_problem(c, "fence-agent-unusable", object=exposed.object, node="beta")["cause"]
    wait_problem(c, "fence-outlet-off", object=outlet.object, node="beta", severity="redundancy-lost")
    assert "timed out after 10s" in wait_problem(c, "fence-device-failed", object=hung.object, node="beta")["cause"]
    c.wait_status(lambda s: "15 minutes" in problems(s, object=login.object)[0]["remedy"], "refused logins become rare", timeout=60)

    write(login.agent + ".password", "right\n")
    shutil.move(missing.agent + ".away", missing.agent)
    os.chmod(exposed.agent + ".password", 0o600)
    for path in (unreachable.agent + ".unreachable", outlet.agent + ".off", hung.agent + ".hangs"):
        os.unlink(path)
    wait_healthy(c)
    assert {action for d in devices for action in d.calls()} == {"status"}
    assert not script.calls(), "a script without a status query might switch the power off whatever the action is"


def test_a_hung_query_does_not_delay_fencing(lab, cluster):
    """The device accepts one session, and a readiness check occupies it."""
    switch = Switch(lab)
    agent, session = switch.path("single"), switch.path("session")
    write(agent, '#!/bin/sh\nexec 9>%s\nflock 9\n[ "$HAVEN_READINESS_CHECK" ] && { : >%s.taken; exec sleep 1000; }\nexec %s\n' % (
        session, session, switch.agent), 0o755)
    c = switch.cluster = cluster(timing=NO_DEATH, extra=switch.text(["alpha"]).replace(switch.agent, agent).replace("60s", "1h"))
    c.start()
    wait_for(lambda: os.path.exists(session + ".taken"), 60, "the query has begun")
    c.haven("fence", "alpha", "--yes", node="beta")
    assert switch.calls()[:2] == ["off alpha", "status alpha"]


def test_a_node_that_would_not_be_fenced_a_fourth_time_is_reported(lab, cluster):
    switch = Switch(lab)
    c = switch.cluster = cluster(extra=switch.text(), groups=[
        group_text("web", ["alpha", "beta"], lab.floating(), "exclusive = data", failback="manual")])
    c.start()
    for _ in range(3):
        c.move_when_fit("web", "alpha")
        assert not problems(c["beta"].status(), "fence-limit-reached")
        c.power_cut("alpha")
        c.wait_group("web", "beta")
        switch.release("alpha")
        c.power_on("alpha")
    assert "beta has made three attempts to fence alpha" in wait_problem(c, "fence-limit-reached", node="alpha")["cause"]
    c.wait_status(lambda s: s["groups"][0]["survives"] is True, "beta can still be fenced")
    c.move_when_fit("web", "alpha")
    c.wait_status(lambda s: s["groups"][0]["survives"] is False and "three attempts" in s["groups"][0]["survives_text"],
                  "the group would not survive the failure of alpha")


def test_faults_of_the_poison_pill_and_the_watchdog_are_reported(lab, cluster):
    """Machines of the lab have no watchdog. guest/test_pill.py covers the repair."""
    disk = os.path.join(lab.directory, "pills.disk")
    with open(disk, "wb") as f:
        f.truncate(4 << 20)
    pill = 'fence pill { agent = disk  node = {alpha, beta}  option = "device=%s" }\n' % disk
    c = cluster(timing=NO_DEATH, extra="watchdog { device = %s/watchdog }\n" % lab.directory + pill)
    c.start()
    assert "not initialized" in wait_problem(c, "fence-pill-failed", node="beta")["cause"]
    assert "softdog" in wait_problem(c, "watchdog-not-armed", node="alpha")["remedy"]
    run(haven_program(), "disk", "init", disk, "-c", c.config_path("beta"))

    def wait_cause(node, text):
        c.wait_status(lambda s: any(text in p["cause"] for p in problems(s, "fence-pill-failed", node=node)), text, timeout=60)

    wait_cause("beta", "no armed watchdog")
    beta = c.machine("beta")
    receiver = beta.pids("haven-pill")
    beta.kill(receiver, signal.SIGSTOP)
    c["alpha"].haven("reload")
    wait_cause("beta", "haven-pill is not running")
    beta.kill(receiver, signal.SIGCONT)
    c["alpha"].haven("reload")
    wait_cause("beta", "no armed watchdog")


def test_a_watchdog_that_closing_disarms_is_reported(lab, cluster):
    device = os.path.join(lab.directory, "watchdog")
    write(device)
    c = cluster(timing=NO_DEATH, extra="watchdog { device = %s }\n" % device)
    driver = ["env", "LD_PRELOAD=" + tool("watchdog.so")]
    c["alpha"].wrap = driver + ["LAB_MAGIC_CLOSE=1"]
    c["beta"].wrap = driver
    c.start()
    assert "Lab Watchdog" in wait_problem(c, "watchdog-unreliable", node="beta", object="watchdog " + device)["cause"]
    assert not problems(c["alpha"].status(), "watchdog-unreliable", node="alpha")
    c["beta"].stop()
    c["beta"].wrap = c["alpha"].wrap
    c["beta"].start()
    wait_healthy(c)


@pytest.mark.parametrize("gate, code", [("try", "lease-filter-incomplete"), ("require", "lease-filter-required")])
def test_an_interface_without_the_lease_filter_is_reported(cluster, gate, code):
    c = cluster(timing={**NO_DEATH, "gate": gate})
    beta = c.machine("beta")
    beta.run("ip", "link", "add", "old0", "type", "veth", "peer", "name", "old1")
    beta.run("tc", "qdisc", "add", "dev", "old1", "ingress")
    c["beta"].wrap = CLSACT_ONLY
    require_packet_filters()
    c.start()
    assert "old1" in wait_problem(c, code, node="beta")["cause"]
    beta.run("ip", "link", "del", "old0")
    wait_cleared(c, code)
    wait_healthy(c)


def test_a_file_with_one_outlet_for_two_nodes_is_refused_but_still_starts(lab, cluster):
    pdu = Device(lab, "pdu", "{alpha, beta}", 'plug = {"alpha=1", "beta=1"}')
    c = cluster(timing=NO_DEATH, arbiter="arbiter fence { }", extra=pdu.text)
    c.start()
    checked = c.machine("alpha").run(haven_program(), "check", c.config_path("alpha"), check=False)
    assert checked.returncode != 0 and "plug 1 is used for both alpha and beta" in checked.stdout + checked.stderr
    assert "plug 1" in wait_problem(c, "fence-config-unsafe", object="fence pdu")["cause"]
    c.wait_status(lambda s: s["groups"][0]["survives"] is False and "plug 1" in s["groups"][0]["survives_text"], "survives is false")
    c.reconfigure(c.text.replace("beta=1", "beta=2"))
    for node in c.running():
        node.haven("reload")
    wait_healthy(c)


def test_an_agent_without_a_status_query_is_never_called(lab, cluster):
    """Custom scripts are installed in /usr/sbin too, and might switch the power off whatever the action is."""
    device = Device(lab, "fence_lab", "alpha", "confirm = no")
    c = cluster(timing=NO_DEATH, extra=device.text.replace(device.agent, "fence_lab"))
    sbin = os.path.join(lab.directory, "sbin")
    os.mkdir(sbin)
    write(os.path.join(sbin, "fence_lab"), "#!/bin/sh\nexec %s\n" % device.agent, 0o755)
    c.machine("beta").run("mount", "-t", "overlay", "overlay", "-o", "lowerdir=%s:/usr/sbin" % sbin, "/usr/sbin")
    write(device.agent + ".calls")
    c.start()
    wait_healthy(c)
    assert set(device.calls()) <= {"metadata"}
