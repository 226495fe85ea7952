"""Locks: one program in the whole cluster has one, with nothing about it in a file."""
import os
import random
import signal
import socket
import subprocess
import sys

import pytest

from lab import wait_for
from lab.haven import haven_program
from lab.nodes import holder
from lab.outside import EXAMPLES, build_example

FAULTS = int(os.environ.get("LOCK_FAULTS", "6"))
HANG = "echo $HAVEN_TOKEN >%s; sleep 1000 & wait"


def lock(c, node, *words, **named):
    """haven(8) on the machine itself, as somebody there types it."""
    return c.machine(node).run(haven_program(), "-s", c[node].socket, "lock", *words, check=False, **named)


def locks(c, node):
    return {one["name"]: one for one in c[node].status()["locks"]}


def test_who_asks_first_has_it_and_the_next_waits(pair, tmp_path):
    c = pair()
    assert lock(c, "alpha", "nightly", "--", "sh", "-c", "exit 7").returncode == 7
    log = tmp_path / "log"
    first = holder(c, "alpha", "first", "nightly", "--", "sh", "-c", HANG % log)
    wait_for(lambda: log.exists() and log.read_text(), 10, "the first to begin")
    token = int(log.read_text())
    wait_for(lambda: locks(c, "beta").get("nightly", {}).get("node") == "alpha", 10, "beta to know")
    other = lock(c, "beta", "nightly", "--", "touch", str(tmp_path / "never"))
    assert other.returncode == 125 and not (tmp_path / "never").exists(), other
    assert lock(c, "beta", "another", "--", "true").returncode == 0, "each name is a lock of its own"
    then = holder(c, "beta", "then", "--wait", "60", "nightly", "--", "sh", "-c", "echo $HAVEN_TOKEN >%s2" % log)
    wait_for(lambda: locks(c, "alpha")["nightly"]["waiting"] == "beta", 10, "beta to wait")
    assert first.wrapper.poll() is None
    c.machine("alpha").kill(c.machine("alpha").pids("sleep"))
    assert first.wrapper.wait(60) == 0 and then.wrapper.wait(60) == 0
    assert int((tmp_path / "log2").read_text()) > token
    assert any(e["kind"] == "lock" and "acquired on this node by sh, process" in e["text"] for e in c["alpha"].events())
    wait_for(lambda: not locks(c, "alpha"), 10, "what nobody wants to be forgotten")


def test_two_on_one_node_have_it_one_after_the_other(pair, tmp_path):
    """Each with a token of its own; and the node that waits comes in between."""
    c = pair()
    log = tmp_path / "log"
    work = "echo begin $HAVEN_TOKEN >>%s; sleep 0.2; echo end $HAVEN_TOKEN >>%s" % (log, log)
    all_of_them = [holder(c, node, "p%d" % i, "-w", "2m", "one", "--", "sh", "-c", work)
                   for i, node in enumerate(["alpha"] * 4 + ["beta"] * 2)]
    assert [p.wrapper.wait(60) for p in all_of_them] == [0] * 6
    words = log.read_text().split()
    tokens = [int(token) for token in words[1::4]]
    assert words[0::4] == ["begin"] * 6 and words[2::4] == ["end"] * 6 and words[1::4] == words[3::4], words
    assert tokens == sorted(set(tokens)), tokens


def test_short_job_runs_on_one_node(pair, tmp_path):
    c = pair()
    log = tmp_path / "log"

    def job(node, *options):
        wait_for(lambda: not locks(c, "alpha") and not locks(c, "beta"), 30, "the lock is free")
        return lock(c, node, "-E", "75", *options, "job", "--", "sh", "-c", "echo %s >>%s" % (node, log)).returncode

    assert [job("alpha"), job("beta"), job("alpha"), job("beta", "--wait", "60"), job("beta"), job("alpha")] == [0, 75, 0, 0, 75, 0]
    assert log.read_text().split() == ["alpha", "alpha", "beta", "alpha"]
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(30)
        connection.connect(c["beta"].run_dir + "/locks.sock")
        connection.sendall(b'{"turn":"job"}\n')
        assert connection.recv(100) == b'{"ok":true,"node":"alpha"}\n'


@pytest.mark.simulated
def test_turn_of_a_node_ends(cluster):
    c = cluster()
    c.start()
    assert lock(c, "alpha", "--wait", "60", "job", "--", "true").returncode == 0
    wait_for(lambda: not locks(c, "beta"), 30, "the lock is free")
    assert lock(c, "beta", "job", "--", "true").returncode == 125
    wait_for(lambda: lock(c, "beta", "job", "--", "true").returncode == 0, 120, "beta runs the job", 10)


def test_wrong_words_are_told(pair):
    c = pair()
    for words, why in ((("a/b", "true"), "is not a valid lock name"), (("--wait", "soon", "x", "true"), "is not a duration"),
                       (("x",), "COMMAND... is missing"), (("--grace", "2h", "x", "true"), "up to 1h")):
        wrong = lock(c, "alpha", *words)
        assert wrong.returncode == 2 and why in wrong.stderr, wrong
    assert lock(c, "alpha", "x", "--", "/no/such/program").returncode == 127
    nothing = c["alpha"].haven("unlock", "nothing", check=False)
    assert nothing.returncode == 1 and "no program holds that lock" in nothing.stderr, nothing
    nobody = c.machine("alpha").run("setpriv", "--reuid", "999", "--regid", "999", "--clear-groups", haven_program(), "-s",
                                    c["alpha"].socket, "lock", "x", "true", check=False)
    assert nobody.returncode == 125, nobody


def test_an_operator_takes_it_away(pair, tmp_path):
    c = pair()
    log = tmp_path / "log"
    work = "trap 'echo end >>%s; exit 0' TERM; echo begin >>%s; while :; do sleep 0.05; done" % (log, log)
    first = holder(c, "alpha", "first", "stuck", "--", "sh", "-c", work)
    wait_for(log.exists, 10, "it to begin")
    c["beta"].haven("unlock", "stuck")
    assert first.wrapper.wait(60) == 124 and log.read_text().split() == ["begin", "end"]
    assert lock(c, "beta", "--wait", "20", "stuck", "--", "true").returncode == 0


@pytest.mark.simulated
def test_lock_waits_for_the_election_after_a_restart_of_the_leader(cluster):
    c = cluster(timing={"heartbeat": "2s", "dead": "20s"})
    c.start(timeout=120)
    leader = c["alpha"].status()["leader"]
    c[leader].haven("restart")
    done = lock(c, leader, "job", "--", "true", timeout=120)
    assert done.returncode == 0, done


def test_it_outlives_the_core_and_ends_before_the_lease(cluster, tmp_path):
    c = cluster()
    c.start()
    alpha, log = c.machine("alpha"), tmp_path / "log"
    first = holder(c, "alpha", "first", "job", "--", "sh", "-c", HANG % log)
    wait_for(lambda: log.exists() and log.read_text(), 10, "it to begin")
    c["alpha"].kill("core")
    c.wait_status(lambda s: s["locks"] and s["locks"][0]["node"] == "alpha" and s["nodes"][0]["core"] > 1,
                  "another core, which knows the lock", names=["alpha"])
    assert first.alive() and lock(c, "beta", "job", "--", "true").returncode == 125
    first.signal(signal.SIGSTOP)
    c.lab.cut(alpha)
    assert lock(c, "beta", "--wait", "30", "job", "--", "true").returncode == 0
    wait_for(lambda: not alpha.pids("sleep"), 10, "all of it to be killed")


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    """The examples, built with what `make install` puts on a machine: commands, and the library's directory."""
    root = str(tmp_path_factory.mktemp("root"))
    libraries = build_example(root, "lock")
    return {"c": [root + "/lock"], "python": [sys.executable, EXAMPLES + "/haven_lock.py"]}, libraries


GROUPS = """
import ctypes
lib, haven, event = ctypes.CDLL("libhaven.so.1"), ctypes.c_void_p(), ctypes.create_string_buffer(120)
assert lib.haven_open(None, ctypes.byref(haven)) == 0
while lib.haven_next(haven, event) > 0:
    print(event.value.decode())
"""


def test_programs_that_watch_groups_hear_nothing_of_locks(pair, programs, tmp_path):
    c = pair()
    log = tmp_path / "log"
    first = holder(c, "alpha", "first", "nightly", "--", "sh", "-c", HANG % log)
    wait_for(lambda: log.exists() and log.read_text(), 10, "it to begin")
    told = c.machine("alpha").run("env", "LD_LIBRARY_PATH=" + programs[1], "HAVEN_SOCKET=" + c["alpha"].socket,
                                  sys.executable, "-c", GROUPS)
    assert told.stdout.split() == ["web"] and first.alive()


TWICE = """
from haven_lock import Lock
lock, tokens = Lock("twice"), []
for _ in range(2):
    with lock:
        tokens.append(lock.token())
assert 0 < tokens[0] < tokens[1], tokens
"""


def test_the_python_module_takes_a_lock_again(pair, programs):
    c = pair()
    c.machine("alpha").run("env", "LD_LIBRARY_PATH=" + programs[1], "PYTHONPATH=" + EXAMPLES, "HAVEN_SOCKET=" + c["alpha"].socket,
                           sys.executable, "-Bc", TWICE)


def test_the_examples_end_with_a_name_that_is_none(programs):
    for command in programs[0].values():
        done = subprocess.run([*command, "my lock"], env={"LD_LIBRARY_PATH": programs[1], "PYTHONDONTWRITEBYTECODE": "1"},
                              capture_output=True, text=True, timeout=30, check=False)
        assert done.returncode == 1 and "not a valid lock name" in done.stderr, done


# Each result arrives at the store with its token: one line, in one write.
SENDER = """
import os, subprocess, sys
store = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND)
program = subprocess.Popen(sys.argv[3:], stdout=subprocess.PIPE, text=True)
for line in program.stdout:
    os.write(store, ("%s %s\\n" % (line.split()[-1], sys.argv[2])).encode())
"""


def judge(store):
    """What a store does that refuses a token lower than one it has seen: who it took results from, by token."""
    newest, taken, refused = 0, {}, 0
    for line in store.read_text().splitlines():
        token, name = line.split()
        if int(token) < newest:
            refused += 1
            continue
        newest = int(token)
        assert taken.setdefault(newest, name) == name, "two programs with one token"
    return taken, refused


def test_a_store_that_checks_tokens_never_has_two_holders(cluster, programs, tmp_path):
    """LOCK_FAULTS=200 plays as many."""
    commands, libraries = programs
    c = cluster(nodes=3, arbiter="none")
    c.guard.accept_blocked()
    c.start()
    store = tmp_path / "store"
    store.write_text("")
    chance = random.Random(int(os.environ.get("LOCK_SEED", "1")))
    running = {}

    def begin(node):
        for kind, command in commands.items():
            name = "%s-%s" % (node, kind)
            if name not in running or not running[name].alive():
                running[name] = c.machine(node).start(name, "env", "LD_LIBRARY_PATH=" + libraries, "HAVEN_SOCKET=" + c[node].socket,
                                                      sys.executable, "-c", SENDER, str(store), "%s-%d" % (name, chance.getrandbits(40)),
                                                      *command, "reports")

    def results():
        return store.read_text().splitlines()

    def more_than(count):
        wait_for(lambda: len(results()) > count, 60, "a program to work on")

    for node in c.nodes:
        begin(node)
    more_than(0)
    for _ in range(FAULTS):
        node = chance.choice(list(c.nodes))
        machine = c.machine(node)
        fault = chance.choice(["core", "core", "havend", "cut", "program", "unlock", "still", "stop"])
        if fault == "core":
            c[node].kill("core")
        elif fault == "havend":
            c[node].kill_all()
            c[node].start()
        elif fault == "cut":
            c.lab.cut(machine)
            more_than(len(results()) + 5)
            c.lab.plug(machine)
        elif fault == "program":
            machine.kill(machine.pids("lock"))
        elif fault == "unlock":
            c[node].haven("unlock", "reports", check=False)
        elif fault == "still":
            machine.stand_still()
            more_than(len(results()) + 5)
            machine.stand_still(False)
        else:
            c[node].stop()
            c[node].start()
        begin(node)
        more_than(len(results()) + chance.randrange(20))
    taken, refused = judge(store)
    print("%d faults, %d holders, %d results taken, %d refused" % (FAULTS, len(taken), len(results()) - refused, refused))
    assert len(taken) > 1
