"""If all of havend hangs, haven-sentinel silences the programs that clients can reach without a virtual IP."""
import os
import signal

from lab import health, now, wait_for
from lab.events import told
from lab.haven import process_text
from lab.pauses import lasts
from lab.server import SLEEP
from lab.units import active

GROUP = "group web {\n nodes = {%s}\n failback = manual\n service nginx { }\n %s\n address 10.77.0.111/24 { }\n}\n"
ECHO = process_text().replace("warm = yes", "")


def states(node, name):
    return {state[0] for state in node.sh("ps -o stat= -C " + name, check=False).stdout.split()}


def wait_sentinel(node):
    wait_for(lambda: len(node.machine.pids("haven-sentinel")) == 1, 30, "one sentinel runs")


def test_programs_of_a_hung_havend_fall_silent_and_end(lab, servers):
    c = servers(units={"cache": SLEEP}, arbiter="ping",
                groups=[GROUP % ("alpha, beta", "freeze-timeout = 15s  service cache { warm = yes }\n" + ECHO)])
    client, alpha = lab.add_client(), c["alpha"]

    def answers():
        return client.run("curl", "-sm", "2", "http://10.77.0.1/", check=False).returncode == 0

    c.guard.accept_blocked()
    c.start()
    c.move_when_fit("web", "alpha")
    wait_sentinel(alpha)
    assert answers()
    hung = [alpha.pid("supervisor"), alpha.pid("core")]
    alpha.machine.kill(hung, signal.SIGSTOP)
    try:
        c.wait_group("web", "beta", names=["beta"])
        wait_for(lambda: states(alpha, "nginx,lab-echo") == {"T"}, 5, "the programs are suspended")
        assert not answers()
        wait_for(lambda: not states(alpha, "nginx,lab-echo"), 30, "the programs have ended", 0.5)
        assert active(alpha, "cache") == "active" and states(alpha, "sleep") == {"S"}
    finally:
        alpha.machine.kill(hung, signal.SIGCONT)
    c.wait_node("alpha", "online")
    c.move_when_fit("web", "alpha")
    assert answers()
    alpha.stop()
    wait_for(lambda: not alpha.machine.pids("haven-sentinel"), 10, "the sentinel has exited")


def test_sentinel_runs_before_the_first_failover(servers):
    """Its start would otherwise compete with that of the services."""
    c = servers(arbiter="ping", groups=[GROUP % ("alpha, beta", "")])
    c.start()
    for node in c.running():
        wait_sentinel(node)


def test_stopped_sentinel_returns_or_is_reported(servers):
    c = servers(arbiter="ping", groups=[GROUP % ("alpha, beta", "")])
    c.start()
    c.move_when_fit("web", "alpha")
    for node in c.running():
        wait_sentinel(node)
        before = node.machine.pids("haven-sentinel")
        node.sh("systemctl stop 'haven-sentinel-*'")
        wait_sentinel(node)
        assert node.machine.pids("haven-sentinel") != before
    c["alpha"].sh("mount --bind /usr/bin/false /usr/bin/systemd-run; systemctl stop 'haven-sentinel-*'")
    health.wait_problem(c, "sentinel-not-running", node="alpha")
    c["alpha"].sh("umount /usr/bin/systemd-run")
    wait_sentinel(c["alpha"])
    health.wait_cleared(c, "sentinel-not-running")


def test_programs_stay_silent_while_havend_wakes_after_a_failover(servers):
    """haven-core asks systemd to freeze the unit, so a suspended systemd stands for any delay of the freezing."""
    c = servers(arbiter="ping", groups=[GROUP % ("alpha, beta", "")])
    alpha = c["alpha"]
    c.guard.accept_blocked()
    c.start()
    c.move_when_fit("web", "alpha")
    wait_sentinel(alpha)
    hung = [alpha.pid("supervisor"), alpha.pid("core")]
    alpha.machine.kill(hung, signal.SIGSTOP)
    c.wait_group("web", "beta", names=["beta"])
    wait_for(lambda: states(alpha, "nginx") == {"T"}, 5, "nginx is suspended")
    os.kill(alpha.machine.init_pid, signal.SIGSTOP)
    try:
        woken = now()
        alpha.machine.kill(hung, signal.SIGCONT)
        wait_for(lambda: states(alpha, "nginx") != {"T"}, 30, "the suspension has ended")
        assert not states(alpha, "nginx") or now() - woken > 1.5
    finally:
        os.kill(alpha.machine.init_pid, signal.SIGCONT)
    wait_for(lambda: not states(alpha, "nginx"), 30, "nginx has been stopped")


def test_short_hang_and_long_pause_restart_nothing(servers):
    c = servers(arbiter="ping", groups=[GROUP % ("alpha", "")])
    alpha = c["alpha"]
    c.start()
    alpha.haven("restart")
    c.wait_group("web", "alpha")
    wait_sentinel(alpha)
    assert alpha.sh("cat /run/haven/sentinel-*").stdout == "45 nginx.service /sys/fs/cgroup/system.slice/nginx.service\n"
    before = alpha.machine.pids("nginx")
    alpha.sh("cd /usr/local/libexec/haven; cp haven-sentinel new; mv new haven-sentinel")
    wait_for(lambda: "deleted" not in alpha.sh("readlink /proc/$(pgrep -x haven-sentinel)/exe").stdout, 10, "the upgraded sentinel runs")

    def wait_resumed():
        wait_for(lambda: alpha.sh("curl -sm 1 10.77.0.111", check=False).returncode == 0, 30, "the group serves again")
        c.wait_group("web", "alpha")
        assert alpha.machine.pids("nginx") == before and not told(alpha, "group-broken")

    alpha.sh("systemctl kill -s STOP havend")
    try:
        wait_for(lambda: states(alpha, "nginx") == {"T"}, 15, "nginx is suspended")
    finally:
        alpha.sh("systemctl kill -s CONT havend")
    wait_resumed()
    alpha.machine.stand_still()
    lasts(8)()
    alpha.machine.stand_still(False)
    wait_resumed()
    assert "haven-sentinel" not in alpha.log()
