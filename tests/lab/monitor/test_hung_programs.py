"""After a hang, only the hung program loses its stop-timeout, and an event names each program that is killed."""
import json
import os
import pathlib
import signal
import sys

import pytest

from lab import pages, wait_for
from lab.haven import NO_DEATH
from lab.nodes import haven, sh

CHECK = "check http { url = http://127.0.0.1/ }"
# Needs 5 s after SIGTERM to finish its job.
WORKER = """trap 'trap "" TERM; sleep 5; echo done >>%s/job; exit' TERM
sleep 1d & wait
"""
# nginx, with a stop that takes as long.
PROXY = """trap 'trap "" TERM; kill $!; sleep 5; echo done >>%(place)s/proxied; exit' TERM
nginx -e stderr -c %(place)s/nginx.conf & wait
"""
NGINX = """daemon off; user root; pid /run/nginx.pid; error_log stderr; events { }
http { access_log off; %s server { listen 80; listen unix:/run/front.sock; location / { proxy_pass http://%%s; } } }
""" % "".join("%s_temp_path /run/%s; " % (name, name) for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
# pages.py, which ignores SIGTERM, listens on a port or a Unix socket, and can hold an idle connection to a queue.
STUBBORN = """import os, signal, socket
signal.signal(signal.SIGTERM, signal.SIG_IGN)
%s
server, address = Server, sys.argv[1]
if address.startswith("/"):
    server.address_family = socket.AF_UNIX
    os.umask(0)
    os.system("rm -f " + address)
if sys.argv[3:]:
    queue = socket.create_connection(("127.0.0.1", int(sys.argv[3])))
    queue.sendall(b"the next job, please")
server(address if address.startswith("/") else ("", int(address)), Page).serve_forever()
""" % pathlib.Path(pages.__file__).read_text(encoding="ascii").partition("if __name__")[0]
PYTHON = sys.executable + " -I"


def write(lab, name, text):
    path = pathlib.Path(lab.directory, name)
    path.write_text(text, encoding="ascii")
    return path


def worker(lab):
    return "/bin/sh %s" % write(lab, "worker", WORKER % lab.directory)


def app(lab, address, queue=""):
    return "%s %s %s %s/mode %s" % (PYTHON, write(lab, "app", STUBBORN), address, lab.directory, queue)


def proxy(lab, backend):
    write(lab, "nginx.conf", NGINX % backend)
    return "/bin/sh %s" % write(lab, "proxy", PROXY % {"place": lab.directory})


def process(name, command, settings=""):
    return 'process %s { command = "%s"  %s }' % (name, command, settings)


def group(*sections):
    return "group web {\n nodes = alpha\n %s\n}\n" % "\n ".join(sections)


def events(node, kind):
    lines = node.haven("events", "--json", "-n", "1000").stdout.splitlines()
    return [event["text"] for event in map(json.loads, lines) if event["kind"] == kind]


def start(make, *sections, **named):
    c = make(nodes=1, arbiter="none", service=None, timing=NO_DEATH, groups=[group(*sections)], **named)
    c.start()
    if any(section.startswith("check") for section in sections):
        wait_for(lambda: events(c["alpha"], "check-up"), 30, "the check is up", 0.2)
    return c


def hang(lab, c, how):
    """Returns the kills of the restart that follows, which must not take the default stop-timeout."""
    if how == "suspended":
        c.machine("alpha").kill([pid for pid, (_, _, arguments) in c.machine("alpha").processes().items()
                                 if arguments[2:3] == [lab.directory + "/app"]], signal.SIGSTOP)
    else:
        pages.set_mode(lab.directory + "/mode", "hang")
    wait_for(lambda: events(c["alpha"], "group-broken"), 30, "the check is down", 0.2)
    pages.set_mode(lab.directory + "/mode", "")
    wait_for(lambda: events(c["alpha"], "group-restarted"), 40, "the restart", 0.2)
    return events(c["alpha"], "program-killed")


def has_finished(lab, name):
    return pathlib.Path(lab.directory, name).exists()


HUNG = "%s app was killed, because it is hung, and did not stop within 2s"
HOW = pytest.mark.parametrize("how", ["suspended", "silent"])


@HOW
def test_worker_finishes_its_job(lab, cluster, how):
    os.chmod(lab.directory, 0o755)
    c = start(cluster, process("app", app(lab, 8080), "user = nobody"), process("worker", worker(lab)), CHECK.replace("1/", "1:8080/"))
    killed = hang(lab, c, how)
    assert has_finished(lab, "job")
    assert killed == [HUNG % "process"]


def test_hung_program_stays_known_during_a_long_stop_of_another(lab, cluster):
    slow = "/bin/sh %s" % write(lab, "slow", WORKER.replace("sleep 5", "sleep 17") % lab.directory)
    c = start(cluster, process("app", app(lab, 80)), process("worker", slow), CHECK)
    killed = hang(lab, c, "silent")
    assert has_finished(lab, "job")
    assert killed == [HUNG % "process"]


@HOW
def test_unit_finishes_its_job(lab, servers, how):
    units = {"worker": "[Service]\nKillMode=mixed\nExecStart=%s\n" % worker(lab), "app": "[Service]\nExecStart=%s\n" % app(lab, 80)}
    c = start(servers, "service worker { }", "service app { }", CHECK, units=units)
    killed = hang(lab, c, how)
    assert has_finished(lab, "job")
    assert killed == [HUNG % "service"]


@pytest.mark.parametrize("how, backend, check", [
    ("suspended", "8080", CHECK), ("silent", "8080", CHECK),
    ("suspended", "/run/app.sock", "check http { url = http://localhost/  socket = /run/front.sock }")],
    ids=["suspended", "silent", "unix"])
def test_proxy_keeps_its_timeout_and_its_back_end_does_not(lab, cluster, how, backend, check):
    upstream = "unix:" + backend if backend.startswith("/") else "127.0.0.1:" + backend
    c = start(cluster, process("app", app(lab, backend), "ready-after = 2s"), process("proxy", proxy(lab, upstream)), check)
    killed = hang(lab, c, how)
    assert has_finished(lab, "proxied")
    assert killed == [HUNG % "process"]


def test_owner_of_a_unix_socket_is_found(lab, cluster):
    c = start(cluster, process("app", app(lab, "/run/app.sock")), "check http { url = http://localhost/  socket = /run/app.sock }")
    assert hang(lab, c, "silent") == [HUNG % "process"]


def test_proxy_of_a_remote_back_end_keeps_its_timeout(lab, cluster):
    remote = lab.add_client()
    remote.serve("pages", sys.executable, "-I", pages.__file__, "80", lab.directory + "/mode")
    wait_for(lambda: remote.run("ss", "-Hltn", "sport = 80").stdout, 30, "the back end listens")
    c = start(cluster, process("proxy", proxy(lab, remote.address["front"])), CHECK)
    killed = hang(lab, c, "silent")
    assert has_finished(lab, "proxied")
    assert killed == []


def test_queue_that_a_hung_program_waits_for_keeps_its_timeout(lab, cluster):
    queue = write(lab, "queue", (WORKER % lab.directory).replace("sleep 1d", "%s %s 81 /none" % (PYTHON, pages.__file__)))
    c = start(cluster, process("queue", "/bin/sh %s" % queue, "ready-after = 2s"), process("app", app(lab, 80, 81), "stop-timeout = 4s"),
              CHECK)
    killed = hang(lab, c, "silent")
    assert has_finished(lab, "job")
    assert killed == ["process app was killed, because it did not stop within its stop-timeout"]


@HOW
def test_command_check_identifies_only_a_suspended_program(lab, cluster, how):
    c = start(cluster, process("app", app(lab, 80), "stop-timeout = 4s  ready-after = 2s"), process("worker", worker(lab)),
              'check command { command = "/usr/bin/curl -s http://127.0.0.1/" }')
    killed = hang(lab, c, how)
    assert has_finished(lab, "job")
    assert len(killed) == 1 and killed[0].startswith("process app ") and ("is hung" in killed[0]) == (how == "suspended"), killed


# `stop` ends nothing. With "hang" in the name of the program, it does not even return.
CARELESS = """#!/bin/sh
pid=/run/$(basename $0).pid
case $1 in
meta-data) echo '<resource-agent name="careless"><parameters/><actions/></resource-agent>';;
start) sleep 1d >/dev/null 2>&1 & echo $! >$pid;;
stop) rm $pid || exit 0; case $0 in *hang*) sleep 1d;; esac;;
*) [ -e $pid ] || exit $([ $1 = status ] && echo 3 || echo 7);;
esac
"""


def test_event_names_each_killed_resource(lab, servers):
    deaf = "[Service]\nExecStart=/bin/sh -c 'trap \"\" TERM; touch /run/%n; exec sleep 1d'\n"
    script = write(lab, "careless", CARELESS)
    script.chmod(0o755)
    prepare = "mount -t tmpfs none /usr/lib/ocf/resource.d; cd /usr/lib/ocf/resource.d; mkdir lab\n" + "".join(
        "cp %s %s\n" % (script, to) for to in ("lab/leaves", "lab/hangs", "/run/script-leaves", "/run/script-hangs"))
    c = start(servers, "service deaf { stop-timeout = 1s }", "service hasty { }", "service polite { }",
              process("stubborn", app(lab, 80), "stop-timeout = 1s"), process("obedient", "/usr/bin/sleep 1d"),
              "script one { command = /run/script-leaves }", "script two { command = /run/script-hangs  stop-timeout = 1s }",
              "ocf three { agent = lab:leaves }", "ocf four { agent = lab:hangs  stop-timeout = 1s }", CHECK,
              units={"deaf": deaf, "hasty": deaf + "TimeoutStopSec=1\n", "polite": "[Service]\nExecStart=/usr/bin/sleep 1d\n"},
              prepare=prepare)
    c.haven("stop", "web")
    c.wait_group("web", state="stopped")
    killed = events(c["alpha"], "program-killed")
    assert [text.split()[1].rstrip(":") for text in killed] == ["four", "three", "two", "one", "stubborn", "hasty", "deaf"], killed
    assert "TimeoutStopSec" in killed[-2]


def test_child_of_a_wrapper_script_finishes_its_job_or_is_named(lab, cluster):
    def wrapped(name, command, settings=""):
        return process(name, "/bin/sh %s" % write(lab, "wraps-" + name, command + "\nexit\n"), settings)

    c = start(cluster, wrapped("worker", worker(lab)), wrapped("stubborn", app(lab, 80), "stop-timeout = 1s"), CHECK)
    c.haven("stop", "web")
    c.wait_group("web", state="stopped")
    assert pathlib.Path(lab.directory, "job").read_text(encoding="ascii") == "done\n"
    assert [text.split()[1] for text in events(c["alpha"], "program-killed")] == ["stubborn"]


@pytest.mark.parametrize("command", ["run", "lock"])
@pytest.mark.parametrize("client", ["running", "suspended"])
def test_event_names_a_killed_job(lab, cluster, command, client):
    c = start(cluster, process("idle", "/usr/bin/sleep 1d"))
    alpha = c.machine("alpha")
    sh(c, "alpha", "touch /run/followed")
    job = alpha.start("job", *haven(c, "alpha", command, "--grace", "1s", "web", "--", "env", "--ignore-signal=TERM",
                                    "tail", "-f", "/run/followed"))
    if command == "run":
        alpha.start("obedient", *haven(c, "alpha", "run", "web", "--", "sleep", "2d"))
    wait_for(lambda: alpha.pids("tail") and (command == "lock" or alpha.pids("sleep", "2d")), 30, "the jobs have begun")
    if client == "suspended":
        job.signal(signal.SIGSTOP)
    c.haven(*(["stop", "web"] if command == "run" else ["unlock", "web"]))
    killed = wait_for(lambda: events(c["alpha"], "program-killed"), 30, "the event", 0.2)
    assert not alpha.pids("tail")
    assert len(killed) == 1 and killed[0].startswith(("the job env of 'haven %s'" % command, "the job tail of 'haven %s'" % command))
