"""A service is its processes, whatever systemd or an agent says: init scripts, one-shot units, and servers that su has started."""
import pathlib
import shutil
import signal

import pytest

from lab import wait_for
from lab.events import told
from lab.haven import NO_DEATH
from lab.health import wait_cleared, wait_problem
from lab.pauses import lasts
from lab.units import active

# Debian's generator, for Debian's script of nginx and for the script `app`.
INIT_SCRIPTS = """rm -f /etc/rc?.d/* /usr/lib/systemd/system/nginx.service
find /etc/init.d -type f ! -name nginx -delete
cp %(place)s/generator /usr/lib/systemd/system-generators/systemd-sysv-generator
install %(place)s/script /etc/init.d/app
systemctl daemon-reload
"""
SCRIPT = """#!/bin/sh
. /lib/lsb/init-functions
case $1 in
start) %s ;;
stop) start-stop-daemon --stop --oknodo --pidfile /run/app.pid ;;
status) %s ;;
esac
"""
# Like isc-dhcp-server, the script waits for a while after it has started the daemon.
DAEMON = "start-stop-daemon --start --background --make-pidfile --pidfile /run/app.pid --exec /usr/bin/tail -- -f /dev/null; sleep %d"
STATUS = "status_of_proc -p /run/app.pid /usr/bin/tail app"
ONESHOT = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c '%s'\n"


def start(servers, body, nodes=("alpha",), **named):
    c = servers(nodes=nodes, timing=NO_DEATH, **named,
                groups=['group web { nodes = {%s}  failback = manual  restart = "60 in 1m"\n%s\n}\n' % (", ".join(nodes), body)])
    c.start()
    return c


def init_scripts(lab, start_command="true", status=STATUS):
    shutil.copy("/usr/lib/systemd/system-generators/systemd-sysv-generator", lab.directory + "/generator")
    pathlib.Path(lab.directory, "script").write_text(SCRIPT % (start_command, status), encoding="ascii")
    return INIT_SCRIPTS % {"place": lab.directory}


def kill_and_await_restart(node, program, timeout=15):
    killed = node.machine.pids(program)
    assert killed
    restarts = len(told(node, "group-restarted"))
    node.machine.kill(killed, signal.SIGKILL)
    wait_for(lambda: len(told(node, "group-restarted")) > restarts, timeout, program + " is restarted", 0.3)
    assert set(node.machine.pids(program)) - set(killed)


def test_canceled_start_leaves_no_daemon(lab, servers):
    c = start(servers, "service app { }", ("alpha", "beta"), prepare=init_scripts(lab, DAEMON % 4))
    c.move_when_fit("web", "alpha")
    beta = c["beta"]
    beta.sh("haven move web beta >/dev/null 2>&1 &")
    wait_for(lambda: beta.machine.pids("tail"), 30, "the daemon runs on beta")
    beta.haven("move", "web", "alpha")
    assert c.machine("alpha").pids("tail") and not beta.machine.pids("tail")
    assert told(beta, "its processes remain") and not told(beta, "program-killed")

    beta.sh("systemctl start --no-block app")
    wait_for(lambda: beta.machine.pids("tail"), 30, "the administrator's daemon runs")
    beta.sh("systemctl stop app")
    cause = wait_problem(c, "resource-outside-haven", node="beta")["cause"]
    assert "second owner" in cause and "'systemctl kill app.service'" in cause
    beta.sh("systemctl kill app.service")
    wait_cleared(c, "resource-outside-haven")


def test_jobs_of_a_unit_survive_a_restart_but_not_a_stop(servers):
    """The job ignores SIGTERM."""
    first = "[Service]\nExecStartPre=/usr/bin/test ! -e /run/broken\nExecStart=/bin/sleep 1d\n"
    unit = "[Service]\nKillMode=process\nExecStart=/bin/sh -c '(trap \"\" TERM; exec tail -f /dev/null) & exec sleep 1d'\n"
    c = start(servers, "service first { }  service app { stop-timeout = 3s }", units={"first": first, "app": unit})
    job, = wait_for(lambda: c.machine("alpha").pids("tail"), 10, "the job runs")
    c.haven("restart", "web", "app")
    c["alpha"].sh("touch /run/broken; systemctl kill -s KILL first")
    wait_for(lambda: told(c["alpha"], "could not be restarted"), 15, "a restart that does not reach the second unit")
    assert job in c.machine("alpha").pids("tail")
    c.haven("stop", "web", "--wait")
    assert not c.machine("alpha").pids("tail") and told(c["alpha"], "program-killed", "stop-timeout")


def test_dead_daemon_of_an_init_script_is_restarted(lab, servers):
    c = start(servers, "service nginx { }  service app { }", prepare=init_scripts(lab, DAEMON % 0))
    alpha = c["alpha"]
    alpha.sh("systemctl reload nginx; systemctl restart nginx app; service app restart; systemctl daemon-reexec; /etc/init.d/nginx upgrade")
    lasts(2)()
    assert not told(alpha, "group-broken")
    kill_and_await_restart(alpha, "tail")
    alpha.haven("restart")
    c.wait_group("web", "alpha")
    kill_and_await_restart(alpha, "nginx")

    assert "is enabled" not in alpha.haven("check").stderr
    alpha.sh("update-rc.d nginx defaults; systemctl daemon-reload")
    assert "run: systemctl disable --now nginx.service" in alpha.haven("check").stderr
    alpha.sh("systemctl disable nginx.service")
    assert "is enabled" not in alpha.haven("check").stderr


def test_dead_daemon_of_a_oneshot_unit_is_restarted(servers):
    c = start(servers, "service app { start-timeout = 3s }", units={"app": ONESHOT % "tail -f /dev/null &"})
    lasts(3)()
    kill_and_await_restart(c["alpha"], "tail")


@pytest.mark.parametrize("status", ["echo the rules are loaded", "echo Usage: $0 start; exit 3"], ids=["status", "usage"])
def test_units_without_a_daemon_stay_started(lab, servers, status):
    units = {"rules": ONESHOT % "true" + "ExecReload=/bin/sleep 1\n", "warmup": ONESHOT % "sleep 2 &",
             "simple": "[Service]\nRemainAfterExit=yes\nExecStart=/bin/sleep 2\n",
             "vpn": "[Unit]\nWants=vpn@one.service\n" + ONESHOT % "true",
             "vpn@": "[Unit]\nPartOf=vpn.service\n[Service]\nExecStart=/usr/bin/tail -f /dev/null\n",
             "echo.socket": "[Socket]\nListenStream=7\nAccept=yes\n", "echo@": "[Service]\nStandardInput=socket\nExecStart=/bin/echo hi\n"}
    names = ["rules", "warmup", "simple", "vpn", "echo.socket", "app"]
    c = start(servers, "\n".join("service %s { }" % name for name in names), units=units,
              prepare=init_scripts(lab, "sleep 2 & true", status))
    assert c["alpha"].sh("systemctl reload rules; cat </dev/tcp/127.0.0.1/7").stdout == "hi\n"
    wait_for(lambda: not c.machine("alpha").pids("sleep"), 30, "the jobs have ended")
    lasts(3)()
    assert not told(c["alpha"], "group-broken") and {active(c["alpha"], name) for name in names} == {"active"}


REDIS = pathlib.Path("/usr/bin/redis-server").resolve().name
LOGIND = {"systemd-logind": "[Service]\nBusName=org.freedesktop.login1\nExecStart=/usr/lib/systemd/systemd-logind\n",
          "user-runtime-dir@": ONESHOT % "mkdir -p /run/user/%i; chown %i /run/user/%i", "user@": ONESHOT % "true"}
START_LOGIND = """printf '[Login]\\nNAutoVTs=0\\nReserveVT=0\\nUserStopDelaySec=0\\n' >/etc/systemd/logind.conf
systemctl start systemd-logind
su nobody -s /bin/sh -c 'grep session- /proc/self/cgroup'
"""


def test_server_that_an_agent_starts_through_su_is_followed(servers):
    c = start(servers, "ocf redis { agent = heartbeat:redis  promotable = yes  config = /etc/redis/redis.conf }", units=LOGIND,
              prepare=START_LOGIND + "ln -s /run /var/run; install -d -o redis /var/lib/redis /var/log/redis\n"
              "sed -i 's/^hosts:.*/hosts: files/' /etc/nsswitch.conf")  # The lab has no name server.
    alpha = c["alpha"]
    assert "/havend.service/" in alpha.sh("grep ^0: /proc/$(pidof redis-server)/cgroup").stdout
    kill_and_await_restart(alpha, REDIS)
    alpha.sh("rm -r /run/redis")  # The agent now answers "not running".
    alpha.stop()
    assert not alpha.machine.pids(REDIS)


def test_followed_server_keeps_its_session(lab, servers):
    """systemd-logind deletes the runtime directory of a user without a session."""
    script = pathlib.Path(lab.directory, "script")
    script.write_text("""#!/bin/sh
case $1 in
start) su - owner -c 'setsid tail -f /dev/null >/dev/null 2>&1 &' ;;
status) pidof tail || exit 3 ;;
esac
""", encoding="ascii")
    script.chmod(0o755)
    c = start(servers, "script app { command = %s }" % script, units=LOGIND, prepare=START_LOGIND + "useradd -d / owner")
    lasts(3)()
    assert "owner" in c["alpha"].sh("loginctl list-users").stdout
    c.haven("stop", "web", "--wait")
    assert not c.machine("alpha").pids("tail")
    wait_for(lambda: "owner" not in c["alpha"].sh("loginctl list-users").stdout, 30, "the session has ended", 0.5)


def test_daemon_that_an_init_script_starts_through_su_is_restarted_and_stopped(lab, servers):
    command = "su -c '%s'; test ! -e /run/slow || sleep 20" % (DAEMON % 0)
    c = start(servers, "service app { }", units=LOGIND, prepare=START_LOGIND + init_scripts(lab, command))
    alpha = c["alpha"]
    assert "session-" in alpha.sh("grep ^0: /proc/$(cat /run/app.pid)/cgroup").stdout
    alpha.sh("systemctl restart app")
    lasts(2)()
    assert not told(alpha, "group-broken")
    kill_and_await_restart(alpha, "tail", timeout=30)
    c.haven("stop", "web", "--wait")
    alpha.sh("touch /run/slow; haven start web >/dev/null 2>&1 &")
    wait_for(lambda: alpha.machine.pids("tail"), 30, "the daemon runs")
    c.haven("stop", "web", "--wait")
    assert not alpha.machine.pids("tail")


def test_copy_of_an_init_script_lets_haven_kill_a_daemon_of_su(lab, servers):
    """`su` begins late, and the start action waits for it. The daemon ignores the stop action. In /etc/init.d, the script
    would pass each action on to systemd."""
    daemon = "setsid env --ignore-signal=TERM tail -f /dev/null >/dev/null 2>&1 & echo $! >/run/app.pid"
    command = "(sleep 1; su -c '%s') & until test -s /run/app.pid; do sleep 0.1; done" % daemon
    c = start(servers, "script app { command = /usr/local/bin/app  stop-timeout = 3s }", units=LOGIND,
              prepare=START_LOGIND + init_scripts(lab, command) + "install -D /etc/init.d/app /usr/local/bin/app")
    assert c.machine("alpha").pids("tail")
    c.haven("stop", "web", "--wait")
    assert not c.machine("alpha").pids("tail") and told(c["alpha"], "program-killed")
