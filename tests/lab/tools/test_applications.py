"""Programs that join a cluster: they ask whether their group is here, run with it, and end before another has it."""
import glob
import json
import os
import signal
import subprocess
import sys

import pytest

from lab import wait_for
from lab.examples import read
from lab.hang import Hang
from lab.haven import NO_DEATH, group_text, haven_program
from lab.outside import EXAMPLES, build_example


pytestmark = pytest.mark.memory


def ask(c, node, *words, **named):
    """haven(8) on the machine itself, as a program there calls it."""
    return c.machine(node).run(haven_program(), "-s", c[node].socket, *words, check=False, **named)


def active(c, node, group="web"):
    return ask(c, node, "active", group).returncode


def runner(c, node, name, *words):
    return c.machine(node).start(name, haven_program(), "-s", c[node].socket, "run", *words)


def test_a_timer_asks_whether_its_group_is_here(pair):
    c = pair(timing=NO_DEATH)
    assert (active(c, "alpha"), active(c, "beta")) == (0, 1)
    slip = ask(c, "alpha", "active", "wbe")
    assert slip.returncode == 2 and "group 'wbe' does not exist" in slip.stderr, slip
    c["alpha"].kill("core")
    assert active(c, "alpha") == 0, "while the core is replaced the group goes on"
    c.haven("move", "web", "beta", node="beta")
    c.wait_group("web", "beta")
    assert (active(c, "alpha"), active(c, "beta")) == (1, 0)
    assert c["beta"].stop() == 0
    assert active(c, "beta") == 3, "without havend nothing is here"
    c.wait_group("web", "alpha", names=["alpha"])
    assert active(c, "alpha") == 0


def test_what_runs_with_a_group_ends_before_it_leaves(pair, tmp_path):
    c = pair(timing=NO_DEATH)
    log = tmp_path / "log"
    work = ("trap 'sleep 0.3; echo end $HAVEN_TOKEN >>%s; exit 0' TERM; echo begin $HAVEN_TOKEN >>%s; "
            "while :; do sleep 0.05; done" % (log, log))
    assert ask(c, "beta", "run", "web", "--", "touch", str(log)).returncode == 125 and not log.exists()
    assert ask(c, "alpha", "run", "web", "--", "sh", "-c", "exit 7").returncode == 7
    first = runner(c, "alpha", "first", "web", "--", "sh", "-c", work)
    then = runner(c, "beta", "then", "--wait", "web", "--", "sh", "-c", work)
    wait_for(log.exists, 10, "the first to begin")
    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")
    wait_for(lambda: len(log.read_text().split("\n")) >= 4, 10, "the second to begin")
    words = log.read_text().split()
    assert words[0::2] == ["begin", "end", "begin"] and words[1] == words[3] and int(words[5]) > int(words[1]), words
    assert first.wrapper.wait(60) == 124 and then.alive()
    assert then.stop() == 0


def test_what_runs_with_a_group_is_killed_at_the_leases_end(cluster, tmp_path):
    """Its `haven run` stands still and cannot do it; the group waits for nobody then."""
    c = cluster()
    c.start()
    log = tmp_path / "log"
    first = runner(c, "alpha", "first", "web", "--", "sh", "-c", "trap '' TERM; echo >%s; sleep 1000 & wait" % log)
    wait_for(log.exists, 10, "it to begin")
    alpha = c.machine("alpha")
    first.signal(signal.SIGSTOP)
    c.lab.cut(alpha)
    c.wait_group("web", "beta", names=["beta"])
    wait_for(lambda: not alpha.pids("sleep"), 10, "all of it to be killed")


def test_suspended_run_delays_a_move_only_for_its_grace_period(cluster, tmp_path):
    c = cluster(timing=NO_DEATH)
    c.start()
    begun, finished = tmp_path / "begun", tmp_path / "finished"
    alpha = c.machine("alpha")
    suspended = runner(c, "alpha", "suspended", "--grace", "1s", "web", "--", "tail", "-f", "/dev/null")
    slow = runner(c, "alpha", "slow", "--grace", "1h", "web", "--", "sh", "-c",
                  "trap 'sleep 5; echo >%s; exit' TERM; echo >%s; sleep 1000 & wait" % (finished, begun))
    wait_for(lambda: begun.exists() and alpha.pids("tail"), 10, "both jobs have begun")
    suspended.signal(signal.SIGSTOP)
    c.haven("move", "web", "beta", "--no-wait")
    c.wait_group("web", "beta")
    assert not alpha.pids("tail")
    assert finished.exists() and slow.wrapper.wait(60) == 124, "the other job keeps its longer grace period"


def test_who_may_look_looks_and_who_may_order_is_on_record(cluster):
    c = cluster(timing=NO_DEATH)
    c.text = c.text.replace("cluster lab {", "cluster lab {\n    operators = {@1234}\n    viewers = {4321}")
    for name in c.nodes:
        c.configure(name)
    c.start()
    c.let_others_in()

    def as_user(uid, gid, *words):
        return c.machine("alpha").run("setpriv", "--reuid", uid, "--regid", gid, "--clear-groups", haven_program(), "-s",
                                      c["alpha"].socket, *words, check=False)

    assert "lab, as seen by alpha" in as_user(4321, 4321, "status").stdout
    refused = as_user(4321, 4321, "move", "web", "beta")
    assert refused.returncode == 1 and "only root and the users listed under 'operators'" in refused.stderr, refused
    refused = as_user(999, 999, "status")
    assert refused.returncode == 1 and "'viewers'" in refused.stderr, refused
    assert as_user(5555, 1234, "move", "web", "beta").returncode == 0
    c.wait_group("web", "beta")
    orders = [e["text"] for e in c["alpha"].events() if e["kind"] == "order"]
    assert orders == ["uid 5555: move web beta"]
    c.reconfigure(c.text.replace("    operators = {@1234}\n", "").replace("{4321}", "everybody"))
    c.haven("reload", node="alpha")
    assert as_user(999, 999, "status").returncode == 0
    refused = as_user(5555, 1234, "move", "web", "alpha")
    assert refused.returncode == 1 and "operators" in refused.stderr, refused


def test_an_application_that_falls_silent_is_started_anew(cluster):
    """Its process is there, and would answer: it is what it says itself that counts."""
    c = cluster(nodes=1, arbiter="none")
    app, alive, starts = (os.path.join(c.lab.directory, name) for name in ("app", "alive", "starts"))
    with open(app, "w", encoding="ascii") as f:
        f.write("#!/bin/sh\necho >>%s\nfor i in 1 2 3 4 5 6 7 8 9 10; do touch %s; sleep 0.1; done\nexec sleep 1000\n" % (starts, alive))
    os.chmod(app, 0o755)
    c.text = c.text.replace("group web {", "group web {\n    process app { command = %s }\n"
                            "    check heartbeat { path = %s  age = 500ms  interval = 200ms }" % (app, alive))
    c.configure("alpha")
    c.let_others_in()
    c.start()
    wait_for(lambda: os.path.exists(starts) and os.path.getsize(starts) > 1, 30, "it to be started anew")
    wait_for(lambda: any(e["kind"] == "check-down" and "overdue" in e["text"] for e in c["alpha"].events()), 30, "it is said why")


def fetch(machine, url, *options):
    """(status, body)"""
    done = machine.run("curl", "-sS", "-m", "60", "-w", "\n%{http_code}", *options, url, check=False)
    body, _, status = done.stdout.rpartition("\n")
    return int(status or 0), body


def test_a_program_on_a_disk_that_hangs_holds_up_its_own_group_alone(cluster, lab):
    disk = os.path.join(lab.directory, "disk")
    program = os.path.join(disk, "job")
    os.mkdir(disk)
    with open(program, "w", encoding="ascii") as f:
        f.write("#!/bin/sh\nexec sleep infinity\n")
    os.chmod(program, 0o755)
    c = cluster(groups=[group_text("web", ["alpha", "beta"], lab.floating()),
                        group_text("job", ["alpha"], "10.77.0.112", first="process job { command = %s }" % program)])
    c.start()
    alpha = c["alpha"]
    core = alpha.pid("core")
    hang = Hang(alpha.machine, disk)
    alpha.haven("stop", "job")
    alpha.haven("start", "job")
    wait_for(lambda: hang.waiting(core) == 2, 60, "the start and the readiness check look for its program")
    alpha.haven("move", "web", "beta")
    c.wait_group("web", "beta")
    assert hang.waiting(core) == 2 and alpha.pid("core") == core

    hang.let_go()
    wait_for(lambda: "cannot run %s: Transport endpoint is not connected" % program in alpha.haven("events").stdout, 30,
             lambda: alpha.haven("events").stdout)
    hang.mend()
    alpha.haven("clear", "job")
    c.wait_group("job", "alpha")


def test_balancers_and_monitoring_ask_over_http(cluster):
    c = cluster(extra="web { address = {127.0.0.1, 10.77.0.1, 10.77.0.2}  hosts = ha.example.org  trusted = 10.77.0.2 }\n",
                timing=NO_DEATH)
    c.start()
    c.let_others_in()
    alpha, beta = c.machine("alpha"), c.machine("beta")
    here, there = "http://127.0.0.1:6942", "http://10.77.0.1:6942"
    wait_for(lambda: fetch(alpha, here + "/node")[0] == 200, 10, "haven-web to answer")
    wait_for(lambda: fetch(beta, here + "/node")[0] == 200, 10, "the other, too")
    assert fetch(alpha, here + "/group/web/active", "-X", "OPTIONS") == (200, "active\n")
    assert fetch(beta, here + "/group/web/active") == (503, "not active\n")
    assert fetch(alpha, here + "/group/wbe/active")[0] == 404
    assert fetch(alpha, here + "/group/web/replica")[0] == 503
    assert fetch(alpha, here + "/node", "-X", "POST", "-d", "x=1")[0] == 405
    assert fetch(alpha, here + "/node", "-H", "Host: attacker.example")[0] == 421
    assert fetch(alpha, here + "/node", "-H", "Host: ha.example.org:6942")[0] == 200
    status, metrics = fetch(beta, there + "/metrics")
    assert status == 200 and 'haven_group_active{group="web"} 1\n' in metrics
    assert 'haven_node_state{peer="beta",state="online"} 1\n' in metrics
    assert fetch(alpha, "http://10.77.0.2:6942/metrics")[0] == 403, "alpha is not trusted"
    assert fetch(alpha, "http://10.77.0.2:6942/node")[0] == 200
    assert json.loads(fetch(alpha, here + "/status")[1])["self"] == "alpha"
    assert json.loads(fetch(alpha, here + "/events")[1])[-1]["number"] > 0

    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")
    wait_for(lambda: fetch(beta, here + "/group/web/active")[0] == 200, 10, "the new owner to say so")
    wait_for(lambda: fetch(alpha, here + "/group/web/active")[0] == 503, 10, "the old one, too")


def test_clumsy_clients_do_not_reach_the_core(cluster):
    c = cluster(extra="web { }\n", timing=NO_DEATH)
    c.start()
    c.let_others_in()
    alpha = c.machine("alpha")
    wait_for(lambda: fetch(alpha, "http://127.0.0.1:6942/node")[0] == 200, 10, "haven-web to answer")
    core, web = c["alpha"].pid("core"), alpha.pids("haven-web")[0]
    assert fetch(alpha, "http://127.0.0.1:6942/node", "-H", "X: " + "x" * 60000)[0] in (0, 400, 413, 431)
    crowd = alpha.start("crowd", sys.executable, "-c", CROWD)
    wait_for(lambda: "there" in crowd.output(), 30, "a thousand connections")
    assert c["alpha"].status()["self"] == "alpha"
    assert crowd.stop() is not None
    wait_for(lambda: fetch(alpha, "http://127.0.0.1:6942/group/web/active")[0] == 200, 30, "an answer after them")
    assert (c["alpha"].pid("core"), alpha.pids("haven-web")[0]) == (core, web), "nothing had to be started anew"
    with open("/proc/%d/status" % web, encoding="ascii") as f:
        said = dict(line.split(":", 1) for line in f)
    assert said["Uid"].split()[0] != "0" and int(said["CapEff"], 16) == 0 and int(said["VmHWM"].split()[0]) < 64 * 1024


CROWD = """
import socket, time
crowd = []
for i in range(1000):
    one = socket.socket()
    one.settimeout(5)
    try:
        one.connect(("127.0.0.1", 6942))
        one.sendall(b"GET /node HTTP/1.1\\r\\nHo")
    except OSError:
        pass
    crowd.append(one)
print("there", flush=True)
time.sleep(60)
"""


@pytest.fixture(scope="module")
def outside(tmp_path_factory):
    """What `make install` puts on a machine, and the examples built with nothing else."""
    root = str(tmp_path_factory.mktemp("root"))
    libraries = build_example(root, "worker")
    return root, libraries


def test_programs_built_outside_of_the_tree_follow_their_group(pair, outside):
    root, libraries = outside
    c = pair(timing=NO_DEATH)
    alpha = c.machine("alpha")
    workers = {name: alpha.start(name, "env", "LD_LIBRARY_PATH=" + libraries, "HAVEN_SOCKET=" + c["alpha"].socket, "PYTHONUNBUFFERED=1",
                                 *command, "web") for name, command in
               (("c", [root + "/worker"]), ("python", [sys.executable, EXAMPLES + "/worker.py"]))}

    def lines(name):
        return [line for line in workers[name].output().splitlines() if line.startswith("web: ")]

    for name in workers:
        wait_for(lambda name=name: lines(name) == ["web: here"] and "working, token " in workers[name].output(), 20, name + " to work")
    c["alpha"].kill("core")
    c.haven("move", "web", "beta", node="beta")
    c.wait_group("web", "beta")
    for name in workers:
        wait_for(lambda name=name: lines(name)[-1] == "web: not here", 20, name + " to end its work")
    assert c["alpha"].stop() == 0
    c["alpha"].start()
    c.wait_node("alpha", "online")
    c.haven("move", "web", "alpha")
    for name in workers:
        wait_for(lambda name=name: lines(name)[-1] == "web: here", 20, name + " to go on with another havend")


def test_the_library_keeps_what_programs_were_linked_with(outside):
    """Names leave a version never; a new one gets a version of its own, and a line here and in debian/."""
    [library] = glob.glob(outside[1] + "/libhaven.so.1")
    names = subprocess.run(["nm", "-D", "--defined-only", "--with-symbol-versions", library], capture_output=True, text=True,
                           check=True).stdout
    assert sorted(line.split()[-1] for line in names.splitlines() if " T " in line) == [
        "haven_beat@@LIBHAVEN_1", "haven_close@@LIBHAVEN_1", "haven_fd@@LIBHAVEN_1", "haven_lock@@LIBHAVEN_1.1",
        "haven_lock_refusal@@LIBHAVEN_1.1", "haven_next@@LIBHAVEN_1", "haven_open@@LIBHAVEN_1", "haven_role@@LIBHAVEN_1",
        "haven_unlock@@LIBHAVEN_1.1"]


def test_the_unit_of_the_examples_runs_the_worker_with_its_group(servers):
    unit = read("applications/shop-worker.service") + "[Service]\nStandardOutput=append:/run/worker.log\n"
    c = servers(units={"shop-worker": unit}, groups=[group_text("shop", ["alpha", "beta"], "10.77.0.111", failback="manual")])
    for server in c.server.values():
        server.wait_up()
        server.sh("install -D %s/worker.sh /usr/local/bin/shop-worker" % EXAMPLES)
    c.start()
    c.move_when_fit("shop", "alpha")

    def last_line(name):
        return c[name].sh("grep -E '^(working|the group)' /run/worker.log | tail -n1", check=False).stdout

    for node in c.nodes.values():
        node.sh("systemctl start shop-worker")
    wait_for(lambda: last_line("alpha").startswith("working for shop, token "), 30, "the worker runs on alpha")
    assert last_line("beta") == ""
    for old, new in ("alpha", "beta"), ("beta", "alpha"):
        c.haven("move", "shop", new)
        assert last_line(old) == "the group leaves\n"
        wait_for(lambda name=new: last_line(name).startswith("working"), 30, "the worker runs on " + new)


def test_the_migration_of_the_examples_is_applied_once(pair, tmp_path):
    """psql is a script whose change takes a second, so that both nodes would apply it without the lock."""
    c = pair(timing=NO_DEATH)
    (tmp_path / "psql").write_text('#!/bin/sh\ncd %s\ncase $1 in -Atc) wc -l <applied;; *) sleep 1; echo >>applied;; esac\n' % tmp_path)
    (tmp_path / "psql").chmod(0o755)
    (tmp_path / "applied").touch()
    runs = [c.machine(name).start("migrate", "env", "PATH=%s:%s" % (tmp_path, os.environ["PATH"]), haven_program(), "-s", c[name].socket,
                                  "lock", "--wait", "10m", "schema", "--", EXAMPLES + "/migrate.sh") for name in c.nodes]
    assert [each.wrapper.wait(60) for each in runs] == [0, 0], [each.output() for each in runs]
    assert (tmp_path / "applied").read_text() == "\n"
