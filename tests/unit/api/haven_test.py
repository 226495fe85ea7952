"""haven(8) as its users meet it: words in, text and exit status out, with and without a daemon."""
import contextlib
import glob
import json
import os
import pty
import re
import select
import signal
import socket
import stat
import subprocess
import threading
import time

import pytest

HAVEN = os.environ["HAVEN"]
FAKE = os.environ["HAVEN_FAKE"]
COMPLETION = os.environ["HAVEN_COMPLETION"]
GOLDEN = os.environ["HAVEN_GOLDEN"]
MAN = os.environ["HAVEN_MAN"]
VERSION = os.environ["HAVEN_VERSION"]
EXAMPLES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../docs/examples/*.conf")


def haven(*words, path=None, **more):
    environment = {"PATH": os.environ["PATH"], "HAVEN_SOCKET": str(path) if path else "/nonexistent/haven.sock",
                   "TZ": "UTC"}
    return subprocess.run([HAVEN, *words], capture_output=True, text=True, timeout=60, env=environment, **more)


@pytest.fixture
def daemon(tmp_path, request):
    path = tmp_path / "haven.sock"
    process = subprocess.Popen([FAKE, path, tmp_path / "events.log", *getattr(request, "param", [])], stdin=subprocess.PIPE,
                               stdout=subprocess.PIPE)
    assert process.stdout.readline() == b"ready\n"
    yield path
    process.stdin.close()
    assert process.wait(timeout=60) == 0
    process.stdout.close()


def commands():
    return haven("--complete", "").stdout.split()


# --- exit statuses -----------------------------------------------------------------------------------------

@pytest.mark.parametrize("words", [
    ["status"], ["status", "--json"], ["status", "--links"], ["checks"], ["events"], ["events", "-n", "3"],
    ["events", "-n3", "--json"], ["explain", "web"], ["move", "--no-wait", "web"], ["move", "web", "beta"], ["stop", "web"],
    ["start", "web"], ["clear", "web"], ["standby", "beta"], ["standby", "beta", "for", "2h"],
    ["standby", "beta", "2h"], ["online", "beta"], ["maintenance", "on"], ["maintenance", "on", "2h", "why"],
    ["maintenance", "on", "why"], ["maintenance", "off"], ["reload"], ["reload", "--confirm", "60s"],
    ["reload", "--confirm=60s"], ["confirm"]])
def test_done_is_0_with_a_daemon_and_3_without(daemon, words):
    done = haven(*words, path=daemon)
    assert (done.returncode, done.stderr) == (0, "")
    gone = haven(*words)
    assert gone.returncode == 3 and gone.stdout == ""
    assert "systemctl start havend" in gone.stderr and gone.stderr.count("\n") == 1


@pytest.mark.parametrize("words", [
    [], ["nonsense"], ["-s"], ["--nonsense"], ["status", "extra"], ["status", "--nonsense"], ["status", "-x"],
    ["status", "--json=yes"], ["status", "--json", "--links"], ["explain"], ["explain", "a", "b"],
    ["move"], ["move", "a", "b", "c"], ["standby"], ["standby", "b", "for"], ["standby", "b", "for", "2"],
    ["standby", "b", "until", "2h"], ["maintenance"], ["maintenance", "maybe"], ["maintenance", "off", "2h"],
    ["maintenance", "group", "web"], ["maintenance", "resource", "web", "on"], ["maintenance", "node", "b", "off", "2h"],
    ["maintenance", "on", "2hours", "why"], ["reload", "--confirm"], ["reload", "--confirm", "soon"],
    ["events", "-n"], ["events", "-n", "x"], ["events", "-n", "1001"], ["check", "a", "b"], ["help", "nonsense"]])
def test_wrong_usage_is_2_before_anybody_is_asked(words):
    wrong = haven(*words)
    assert wrong.returncode == 2 and wrong.stdout == "" and wrong.stderr != ""


def test_a_refusal_is_1_with_the_daemons_reason_on_one_line(daemon):
    refused = haven("move", "stuck", path=daemon)
    assert refused.returncode == 1 and refused.stdout == ""
    assert refused.stderr == "haven: stuck cannot move: beta is offline; start beta\n"
    assert haven("explain", "nix", path=daemon).returncode == 1
    bad_name = haven("stop", "../etc", path=daemon)
    assert bad_name.returncode == 1 and "must be a name" in bad_name.stderr


def test_a_drill_asks_no_address_that_is_not_this_machines(daemon):
    refused = haven("drill", "web", path=daemon)
    assert refused.returncode == 1 and refused.stdout == ""
    assert "127.0.0.2 is not an address of this machine" in refused.stderr


def test_what_is_missing_is_named():
    for words, missing in ((["move"], "GROUP"), (["silence", "2h"], "WHAT..."), (["maintenance"], "on|off"), (["fence"], "NODE")):
        assert haven(*words).stderr.startswith(f"haven {words[0]}: {missing} is missing; usage: haven {words[0]} ")


def test_a_slip_of_a_command_is_recognized():
    for words in (["statsu"], ["help", "statsu"]):
        wrong = haven(*words)
        assert (wrong.returncode, wrong.stdout) == (2, "")
        assert wrong.stderr == "haven: unknown command 'statsu' (did you mean 'status'?); 'haven --help' lists the commands\n"
    assert "did you mean" not in haven("list").stderr
    assert "did you mean 'events'?" in haven("logs").stderr
    assert "to see the state of a single group, run 'haven explain web'" in haven("status", "web").stderr
    assert "'haven stop --wait web', then 'haven start web'" in haven("restart", "web").stderr


def test_a_socket_nobody_listens_on_is_no_daemon(tmp_path):
    path = tmp_path / "dead.sock"
    dead = socket.socket(socket.AF_UNIX)
    dead.bind(str(path))
    dead.close()
    assert haven("status", path=path).returncode == 3
    assert haven("-s", str(path), "status").returncode == 3
    assert haven("-s", "x" * 200, "status").returncode == 1


@pytest.mark.parametrize("command", ["events", "status"])
def test_a_query_that_a_crashed_core_has_not_read_goes_to_its_successor(tmp_path, command):
    path = tmp_path / "s"
    with socket.socket(socket.AF_UNIX) as former, socket.socket(socket.AF_UNIX) as successor:
        former.bind(str(path))
        former.listen()
        with subprocess.Popen([HAVEN, "-s", path, command], stderr=subprocess.PIPE, text=True) as process:
            assert select.select([former], [], [], 60)[0]
            path.unlink()
            successor.bind(str(path))
            successor.listen()
            former.close()
            assert select.select([successor, process.stderr], [], [], 60)[0] == [successor], process.stderr.read()
            with successor.accept()[0] as client:
                assert json.loads(client.recv(1000))["command"] == command
                client.sendall(b'{"ok": false, "error": "from the successor"}\n')
            assert process.wait(timeout=60) == 1 and "from the successor" in process.stderr.read()


def test_a_daemon_that_dies_before_it_answers_is_no_daemon(tmp_path):
    path = tmp_path / "s"
    server = socket.socket(socket.AF_UNIX)
    server.bind(str(path))
    server.listen()
    process = subprocess.Popen([HAVEN, "-s", path, "status"], stderr=subprocess.PIPE, text=True)
    client, _ = server.accept()
    client.recv(1000)
    client.close()
    assert process.wait(timeout=60) == 3 and "exited before it responded" in process.stderr.read()
    process.stderr.close()
    process = subprocess.Popen([HAVEN, "-s", path, "status"], stderr=subprocess.PIPE, text=True)
    client, _ = server.accept()
    client.sendall(b"HTTP/1.0 400 Bad Request\n")
    assert process.wait(timeout=60) == 1 and "invalid response" in process.stderr.read()
    process.stderr.close()
    client.close()
    server.close()


def test_output_that_cannot_be_written_is_not_done(daemon):
    for words in (["status"], ["status", "--json"], ["--help"]):
        with open("/dev/full", "w") as full:
            done = subprocess.run([HAVEN, "-s", daemon, *words], stdout=full, stderr=subprocess.PIPE, text=True)
        assert done.returncode == 1 and done.stderr.startswith("haven: cannot write the output"), (words, done)


# --- what is printed ---------------------------------------------------------------------------------------

@pytest.mark.parametrize("words, golden", [(["status"], "calm.status.txt"), (["status", "--links"], "calm.links.txt"),
                                           (["checks"], "calm.checks.txt")])
def test_a_view_reads_the_same_through_the_socket(daemon, words, golden):
    with open(os.path.join(GOLDEN, golden)) as text:
        assert haven(*words, path=daemon).stdout == text.read()


def test_json_has_the_promised_shape(daemon):
    status = json.loads(haven("status", "--json", path=daemon).stdout)
    assert status["cluster"] == "shop" and status["self"] == "alpha" and status["leader"] == "alpha"
    assert status["quorum"]["held"] is True and status["quorum"]["strength"] == "weak"
    assert status["nodes"][1]["links"][0] == {"name": "10.0.0.2", "state": "up", "silent_us": 40000}
    assert status["groups"][0]["resources"][0]["kind"] == "address"
    assert (status["groups"][0]["since_us"], status["groups"][0]["age_us"]) == (1700000000000000, 93784000000)
    assert status["groups"][0]["drill"] == {"since_us": 1699900000000000, "age_us": 273600000000, "outage_us": 43000,
                                            "from": "alpha", "to": "beta"} and "drill" not in status["groups"][1]
    assert (status["groups"][1]["since_us"], status["groups"][1]["age_us"]) == (0, -1)


def test_orders_arrive_as_they_were_meant(daemon):
    for words, text in (
            (["move", "--no-wait", "web", "beta"], "move group=web node=beta lasts=0 on=0 text="),
            (["standby", "beta", "for", "2h"], "standby group= node=beta lasts=7200 on=0 text="),
            (["maintenance", "on", "2h", "new kernel"], "maintenance group= node= lasts=7200 on=1 text=new kernel"),
            (["maintenance", "on", "2h", "new", "kernel"], "maintenance group= node= lasts=7200 on=1 text=new kernel"),
            (["move", "--no-wait", "web", "to", "beta"], "move group=web node=beta lasts=0 on=0 text="),
            (["maintenance", "on", "new kernel"], "maintenance group= node= lasts=0 on=1 text=new kernel"),
            (["maintenance", "group", "web", "on", "2h", "why"], "maintenance group=web node= lasts=7200 on=1 text=why"),
            (["maintenance", "node", "beta", "off"], "maintenance group= node=beta lasts=0 on=0 text="),
            (["maintenance", "off"], "maintenance group= node= lasts=0 on=0 text="),
            (["reload", "--confirm", "1m"], "reload group= node= lasts=60 on=0 text="),
            (["stop", "--", "web"], "stop group=web node= lasts=0 on=0 text=")):
        assert haven(*words, path=daemon).stdout == text + "\n"
    events = [json.loads(line) for line in haven("events", "--json", path=daemon).stdout.splitlines()]
    assert [e["number"] for e in events] == list(range(1, 12))
    assert haven("events", "-n", "1", path=daemon).stdout == (
        "2023-11-14 22:13:20.000  order           web: stop group=web node= lasts=0 on=0 text=\n")


def test_a_move_is_waited_for(daemon):
    moved = haven("move", "web", "beta", path=daemon)
    assert moved.returncode == 0 and moved.stdout == "web: started on beta\n", moved


class Scripted:
    """A havend where web goes through `steps`, (state, node, for how many tenths of a second), while it is watched; it keeps
    what it was asked, so many questions."""

    def __init__(self, path, view, questions, *steps):
        self.view, self.steps, self.asked = view, steps, []
        self.server = socket.socket(socket.AF_UNIX)
        self.server.bind(str(path))
        self.server.listen()
        threading.Thread(target=self.serve, args=(questions,), daemon=True).start()

    def serve(self, questions):
        for _ in range(questions):
            threading.Thread(target=self.answer, args=self.server.accept()[:1], daemon=True).start()
        self.server.close()

    def answer(self, client):
        with contextlib.suppress(OSError), client, client.makefile("rw") as lines:
            command = json.loads(lines.readline())["command"]
            self.asked.append(command)
            for state, node, tenths in self.steps if command == "watch" else [("started", "alpha", 1)]:
                group = {**self.view["groups"][0], "state": state, "node": node}
                view = {**self.view, "groups": [group, *self.view["groups"][1:]]}
                for _ in range(tenths):
                    lines.write(json.dumps({"ok": True, "version": VERSION, "text": "belongs to: beta", "view": view}) + "\n")
                    lines.flush()
                    time.sleep(0.1)


def test_a_move_listens_instead_of_asking_again(daemon, tmp_path):
    view = json.loads(haven("status", "--json", path=daemon).stdout)
    havend = Scripted(tmp_path / "s", view, 3, ("started", "alpha", 1), ("started", "beta", 1))
    moved = haven("move", "web", path=tmp_path / "s")
    assert (moved.returncode, moved.stdout) == (0, "web: started on alpha\nweb: started on beta\n"), moved
    assert havend.asked == ["status", "move", "watch"]


def test_switchover_is_another_name_for_move(daemon, tmp_path):
    view = json.loads(haven("status", "--json", path=daemon).stdout)
    havend = Scripted(tmp_path / "s", view, 3, ("started", "alpha", 1), ("started", "beta", 1))
    moved = haven("switchover", "web", "beta", path=tmp_path / "s")
    assert (moved.returncode, moved.stdout) == (0, "web: started on alpha\nweb: started on beta\n"), moved
    assert havend.asked == ["status", "move", "watch"], "havend knows only the name 'move'"
    assert haven("--complete", "sw").stdout == "switchover\n"
    assert haven("--complete", "switchover", "web", "b", path=daemon).stdout == "beta\n"


def test_output_and_errors_keep_their_order_in_one_pipe(daemon, tmp_path):
    view = json.loads(haven("status", "--json", path=daemon).stdout)
    Scripted(tmp_path / "s", view, 1)  # answers for the first watch only
    done = subprocess.run([HAVEN, "-s", tmp_path / "s", "silence", "1h", "first", "second"], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=60)
    assert [line.split(":")[0] for line in done.stdout.splitlines()] == ["first", "haven"], done


def test_a_move_that_does_not_begin_says_what_it_waits_for(daemon, tmp_path):
    view = json.loads(haven("status", "--json", path=daemon).stdout)
    havend = Scripted(tmp_path / "s", view, 4, ("started", "alpha", 30), ("started", "beta", 1))
    moved = haven("move", "web", "beta", path=tmp_path / "s")
    assert (moved.returncode, moved.stdout) == (
        0, "web: started on alpha\nweb has not started to move yet:\nbelongs to: beta\nweb: started on beta\n"), moved
    assert havend.asked == ["status", "move", "watch", "explain"]


def test_a_move_whose_target_falls_silent_on_the_way_has_failed(daemon, tmp_path):
    view = json.loads(haven("status", "--json", path=daemon).stdout)
    Scripted(tmp_path / "s", view, 3, ("starting", "beta", 1), ("started", "alpha", 100))
    moved = haven("move", "web", "beta", path=tmp_path / "s")
    assert (moved.returncode, moved.stdout) == (1, "web: starting on beta\nweb: started on alpha\n"), moved
    assert moved.stderr == "haven: web is back on alpha because beta did not take it over; see 'haven events' for the cause\n"


def test_a_canceled_move_fails(daemon, tmp_path):
    view = json.loads(haven("status", "--json", path=daemon).stdout)
    view["groups"][0]["placement"] = "automatic"
    Scripted(tmp_path / "s", view, 4, ("started", "alpha", 100))
    moved = haven("move", "web", "beta", path=tmp_path / "s")
    assert moved.returncode == 1 and "web stays on alpha because the move was canceled" in moved.stderr, moved


def test_followed_events_come_as_they_happen(daemon):
    haven("clear", "web", path=daemon)
    follower = subprocess.Popen([HAVEN, "-s", daemon, "events", "-f"], stdout=subprocess.PIPE, text=True)
    assert "clear" in follower.stdout.readline()
    haven("stop", "web", path=daemon)
    assert "stop" in follower.stdout.readline()
    follower.terminate()
    follower.wait()
    follower.stdout.close()


def test_events_about_one_group_or_node(daemon):
    for words in (["stop", "web"], ["clear", "mail"], ["start", "web"], ["clear", "mail"]):
        haven(*words, path=daemon)
    said = haven("events", "web", path=daemon)
    assert [line.split()[4] for line in said.stdout.splitlines()] == ["stop", "start"] and not said.stderr, said
    assert [json.loads(line)["number"] for line in haven("events", "-n1", "--json", "mail", path=daemon).stdout.splitlines()] == [4]
    assert haven("events", "--all", "web", path=daemon).stdout.count("\n") == 2
    wrong = haven("events", "wbe", path=daemon)
    assert wrong.returncode == 0 and not wrong.stdout and "concerns 'wbe'" in wrong.stderr, wrong
    with subprocess.Popen([HAVEN, "-s", daemon, "events", "-f", "-n1", "web"], stdout=subprocess.PIPE, text=True) as follower:
        assert "start" in follower.stdout.readline()
        haven("clear", "mail", path=daemon)
        haven("move", "--no-wait", "web", path=daemon)
        assert "web: move" in follower.stdout.readline()
        follower.terminate()


def test_events_of_all_nodes_say_whose_they_are_and_who_is_silent(daemon):
    done = haven("events", "--all", path=daemon)
    assert done.returncode == 0 and done.stdout == (
        "2023-11-14 22:13:20.000  alpha  group-moved     web: -> gamma\n"
        "2023-11-14 22:13:20.250  gamma  group-started   web: started on gamma\n")
    assert done.stderr.startswith("haven: no events received from beta") and done.stderr.count("\n") == 1
    lines = haven("events", "--all", "--json", path=daemon).stdout.splitlines()
    assert [json.loads(line)["node"] for line in lines] == ["alpha", "gamma"]
    for words in (["-f"], ["-n", "201"]):
        assert haven("events", "--all", *words, path=daemon).returncode == 2


def test_watch_through_a_pipe_prints_changes(daemon):
    watcher = subprocess.Popen([HAVEN, "-s", daemon, "watch"], stdout=subprocess.PIPE, text=True)
    seen = [watcher.stdout.readline()[10:-1] for _ in range(8)]
    assert seen == ["leader: alpha, term 7", "quorum: held", "node alpha: online", "node beta: online",
                    "link to beta, 10.0.0.2: up", "link to beta, 192.168.7.2: up", "group web: started on alpha",
                    "group mail: started on beta"]
    haven("move", "web", "beta", path=daemon)
    assert watcher.stdout.readline()[10:] == "group web: started on beta\n"
    watcher.send_signal(signal.SIGINT)
    assert watcher.wait(timeout=60) == 0
    watcher.stdout.close()


def read_until(fd, wanted):
    text = b""
    deadline = time.monotonic() + 60
    while wanted not in text:
        assert select.select([fd], [], [], 60)[0] and time.monotonic() < deadline, text
        text += os.read(fd, 65536)
    return text


def test_watch_on_a_terminal_draws_and_gives_it_back(daemon):
    master, terminal = pty.openpty()
    watcher = subprocess.Popen([HAVEN, "-s", daemon, "watch"], stdin=terminal, stdout=terminal, stderr=terminal,
                               env={"TERM": "xterm"})
    screen = read_until(master, b"mail")
    assert b"\033[?1049h" in screen and b"\033[32m" in screen
    os.write(master, b"q")
    read_until(master, b"\033[?1049l")
    assert watcher.wait(timeout=60) == 0
    os.close(master)
    os.close(terminal)


def test_colours_are_for_terminals_that_know_them(daemon):
    assert "\033" not in haven("status", path=daemon).stdout
    master, terminal = pty.openpty()
    subprocess.run([HAVEN, "-s", daemon, "status"], stdin=terminal, stdout=terminal, env={"TERM": "dumb"}, check=True, timeout=60)
    assert b"\033" not in read_until(master, b"mail")
    os.close(master)
    os.close(terminal)


# --- releases ----------------------------------------------------------------------------------------------

# --- help and completion -----------------------------------------------------------------------------------

def test_every_command_is_in_the_usage_and_has_help_with_an_example():
    usage = haven("--help").stdout
    assert haven("help").stdout == usage and len(commands()) >= 18
    for name in commands():
        assert re.search(rf"^  {name} ", usage, re.M)
        text = haven(name, "--help")
        assert text.returncode == 0 and f"usage: haven {name}" in text.stdout
        assert re.search(rf"^  haven {name}", text.stdout, re.M), name
        assert haven("help", name).stdout == text.stdout


def test_every_command_and_option_is_in_the_manual():
    with open(MAN) as page:
        manual = page.read()
    for name in commands():
        assert re.search(rf"^\*{name}\*", manual, re.M), name
        for option in haven("--complete", name, "--").stdout.split():
            assert option == "--help" or option in manual, (name, option)


def complete(path, *words):
    script = """source "$1"; shift; COMP_LINE="$*"; COMP_POINT=${#COMP_LINE}; _haven
                printf '%s\\n' "${COMPREPLY[@]}" """
    environment = {"PATH": os.environ["PATH"], "HAVEN_SOCKET": str(path)}
    return subprocess.run(["bash", "-c", script, "bash", COMPLETION, HAVEN, *words], check=True, text=True,
                          capture_output=True, env=environment).stdout.split()


def test_bash_completes_commands_options_groups_and_nodes(daemon):
    assert complete(daemon, "") == commands()
    assert complete(daemon, "sta") == ["status", "start", "standby"]
    assert complete(daemon, "move", "") == ["web", "mail"]
    assert complete(daemon, "move", "web", "b") == ["beta"]
    assert complete(daemon, "standby", "beta", "") == ["for"]
    assert complete(daemon, "maintenance", "o") == ["on", "off"]
    assert complete(daemon, "maintenance", "g") == ["group"]
    assert complete(daemon, "maintenance", "node", "") == complete(daemon, "online", "")
    assert complete(daemon, "maintenance", "resource", "web", "nginx", "") == ["on", "off"]
    assert complete(daemon, "status", "--") == ["--help", "--json", "--links", "--verbose"]
    assert complete(daemon, "status", "--json", "--l") == ["--links"]
    assert complete("/nonexistent", "-s", str(daemon), "stop", "w") == ["web"]
    assert complete("/nonexistent", "stop", "w") == []
    assert complete(daemon, "check", "x") == []  # files: the shell's own


@pytest.mark.parametrize("daemon", [["watches"]], indirect=True)
def test_bash_completes_what_is_watched_and_servers(daemon):
    """As far as the next colon or @, and only what stands behind the last one: bash takes that for a word."""
    assert complete(daemon, "ack", "") == ["farm", "routers"]
    assert complete(daemon, "silence", "2h", "farm", "r") == ["routers"]
    assert complete(daemon, "ack", "farm:") == ["http", "http@10.1.0.11", "http@10.1.0.12"]
    assert complete(daemon, "disable", "farm:http@10.1.0.1") == ["10.1.0.11", "10.1.0.12"]
    assert complete(daemon, "ack", "@10.0") == ["10.0.0.254"]
    assert complete(daemon, "enable", "") == ["farm:http@10.1.0.11"]
    assert complete(daemon, "drain", "10.1") == ["10.1.0.11:80", "10.1.0.12:80"]
    assert complete("/nonexistent", "ack", "") == []


# --- without a daemon --------------------------------------------------------------------------------------

GOOD = """cluster shop { key = %s }
node alpha { address = {10.0.0.1, "fd00::1"} }
node beta  { address = {10.0.0.2, "fd00::2"} }
group web {
    nodes = {alpha, beta}
    failback = auto
    address 10.0.0.111/24 { device = eth0 }
}
"""


@pytest.fixture
def good(tmp_path):
    key = tmp_path / "key"
    assert haven("keygen", str(key)).returncode == 0
    path = tmp_path / "haven.conf"
    path.write_text(GOOD % key)
    return path


def test_keygen_writes_a_key_once_and_for_root_alone(tmp_path):
    key = tmp_path / "key"
    assert haven("keygen", str(key)).returncode == 0
    assert stat.S_IMODE(key.stat().st_mode) == 0o600
    before = key.read_bytes()
    again = haven("keygen", str(key))
    assert again.returncode == 1 and "already exists" in again.stderr and key.read_bytes() == before
    assert haven("keygen", str(tmp_path / "no" / "key")).returncode == 1
    other = tmp_path / "other"
    haven("keygen", str(other))
    assert other.read_bytes() != before


def test_check_tells_good_from_bad(good, tmp_path):
    fine = haven("check", str(good))
    assert fine.returncode == 0, fine.stderr
    assert "cluster shop, 2 nodes, 1 group" in fine.stdout
    assert "group web: alpha, then beta; fails back automatically as soon as alpha is healthy" in fine.stdout
    assert ("a node failure is detected after 170 ms to 1 s; this timeout is tuned automatically (initially 500 ms; "
            "a cluster that was created with a fixed timeout") in fine.stdout
    assert re.search(r"arbiter \w+ \(weak\): a network partition can run a group on both sides", fine.stdout)
    alone = tmp_path / "alone.conf"
    alone.write_text(re.sub(r"(?m)^arbiter .*\n", "", good.read_text()))
    assert "(split brain); to prevent this, add a node, or add an arbiter of type witness," in haven("check", str(alone)).stdout
    three = tmp_path / "three.conf"
    three.write_text(alone.read_text() + "node gamma { address = {10.0.0.3, fd00::3} }\n")
    assert "prevents split brain; if you change to an even number of nodes, add an arbiter" in haven("check", str(three)).stdout
    bad = tmp_path / "bad.conf"
    bad.write_text(good.read_text().replace("failback = auto", "failback = sometimes"))
    wrong = haven("check", str(bad))
    assert wrong.returncode == 1 and wrong.stdout == "" and re.search(r"bad\.conf:6: ", wrong.stderr)
    missing = haven("check", str(tmp_path / "missing"))
    assert missing.returncode == 1 and "missing: cannot read" in missing.stderr


def test_check_looks_at_the_files_that_havend_needs(good, tmp_path):
    key, password = tmp_path / "key", tmp_path / "password"
    assert haven("check", str(good)).stderr == ""
    key.chmod(0o644)
    open_to_all = haven("check", str(good))
    assert open_to_all.returncode == 1 and "unsafe permissions" in open_to_all.stderr and open_to_all.stdout == ""
    assert "%s is valid, but the problems listed above" % good in open_to_all.stderr, open_to_all
    key.unlink()
    elsewhere = haven("check", str(good))  # a file that is checked where no node is
    assert elsewhere.returncode == 0 and elsewhere.stderr.startswith("on this machine: key file"), elsewhere
    assert haven("keygen", str(key)).returncode == 0
    good.write_text(good.read_text() + "fence bmc { agent = /bin/true  node = alpha  password-file = %s }\n"
                    "alert webhook { url = https://10.0.0.9/  token-file = %s }\n" % (password, password))
    for content, mode, status, said in ((b"secret\r\n", 0o600, 0, ""), (b"secret", 0o640, 1, "other users can read"),
                                        (b"\r\n", 0o600, 1, "begins with an empty line"),
                                        (b"\xff\xfes\0", 0o600, 1, "is encoded in UTF-16")):
        password.write_bytes(content)
        password.chmod(mode)
        checked = haven("check", str(good))
        assert checked.returncode == status and said in checked.stderr and bool(said) == bool(checked.stderr), checked


def test_check_misses_the_program_of_an_alert(good):
    good.write_text(good.read_text() + "alert exec { command = '/nowhere/page-me now' }\n")
    checked = haven("check", str(good))
    assert checked.returncode == 0 and "alert exec: /nowhere/page-me is missing" in checked.stderr, checked


def test_check_misses_an_interface_on_a_machine_that_is_a_node(good):
    assert "24: interface" not in haven("check", str(good)).stderr
    good.write_text(good.read_text().replace("alpha", os.uname().nodename.split(".")[0]).replace("eth0", "ethO"))
    checked = haven("check", str(good))
    assert checked.returncode == 0 and "address 10.0.0.111/24: interface ethO does not exist" in checked.stderr, checked


def test_check_reads_standard_input_and_what_haven_config_names(good):
    fine = haven("check", "-", input=good.read_text())
    assert fine.returncode == 0 and fine.stdout.startswith("standard input is valid: cluster shop"), fine
    bad = haven("check", "-", input="group web { }\n")
    assert bad.returncode == 1 and "standard input:1: group web: the required setting 'nodes' is missing" in bad.stderr, bad
    for command in ("check", "prove"):
        environment = {"PATH": os.environ["PATH"], "HAVEN_CONFIG": str(good)}
        named = subprocess.run([HAVEN, command], capture_output=True, text=True, timeout=60, env=environment, check=False)
        assert named.returncode == 0 and named.stdout, named


@pytest.mark.parametrize("path", sorted(glob.glob(EXAMPLES)), ids=os.path.basename)
def test_an_example_is_good_as_it_is(path):
    """On a machine that has none of what it names: key, passwords, disks."""
    checked = haven("check", path)
    assert checked.returncode == 0, checked
    assert haven("prove", path).returncode == 0


def test_check_says_what_may_be_meant_otherwise(good):
    good.write_text(good.read_text() + "watch w { hosts = 10.0.0.9  service s { check http { url = http://%h/\n"
                    "expect = Ticket#42\n} } }\n")
    checked = haven("check", str(good))
    assert checked.returncode == 0 and 'haven.conf:10: \'#\' starts a comment even within a word' in checked.stdout, checked
    good.write_text(good.read_text().replace("Ticket#42\n}", "Ticket#42 }\n"))
    checked = haven("check", str(good))
    assert checked.returncode == 1 and "the '}' on line 10 is ignored because the '#' before it" in checked.stderr, checked


def test_check_names_the_node_whose_page_nobody_could_ask(good):
    good.write_text(good.read_text() + "web { address = {127.0.0.1, 10.0.0.1} }\n")
    assert "haven.conf:9: address: the list contains no address of node beta" in haven("check", str(good)).stdout
    good.write_text(good.read_text().replace("127.0.0.1, 10.0.0.1", "10.0.0.1, fd00::2"))
    assert "contains no address" not in haven("check", str(good)).stdout


def test_check_says_when_a_reload_takes_too_long(good):
    assert "reloading a configuration" not in haven("check", str(good)).stdout
    large = "".join("pool p%d { %s }\nvirtual 10.9.%d.%d:80 { pool = p%d }\n" % (
        i, "".join("real 10.1.%d.%d { }\n" % (i % 250, k + 1) for k in range(16)), i // 250, i % 250 + 1, i) for i in range(1000))
    good.write_text(good.read_text().replace("cluster shop {", "cluster shop { heartbeat = 20ms  dead = 60ms")
                    + "group lb { nodes = {alpha}  director d { %s } }\n" % large)
    said = haven("check", str(good))
    assert re.search(r"reloading a configuration of this size delays heartbeats by about [0-9.]+ m?s, but the failure timeout is 60 ms; "
                     r"to avoid a false failover during a reload, set dead = [0-9.]+m?s or more in the cluster section", said.stdout), said


WATCHED = """
watch routers { hosts = 10.0.0.254  service bgp { check tcp { port = 179 } } }
watch shop {
    hosts = {10.1.0.11, web.example}
    on = "group web"
    depends = routers:bgp
    service web { check http { name = page  url = http://%h/  interval = 5s  quick = 1s  timeout = 2s }  period = "mon-fri" }
}
"""


def test_check_says_what_is_watched(good):
    good.write_text(good.read_text() + WATCHED)
    lines = haven("check", str(good)).stdout.splitlines()
    assert lines[-5:] == [
        "watch routers: 1 host, checked from the cluster leader", "  bgp: tcp every 1 s, detects a failure within 4 s",
        "watch shop: 2 hosts, checked from the node that runs group web; no alerts while one of these dependencies is down: routers:bgp",
        "  web: http page every 5 s, detects a failure within 9 s; alerts during mon-fri",
        "no alert is configured: only 'haven status' and 'haven events' show failures; to be notified of failures, add an alert section "
        "(see haven-alerts(7))"]
    good.write_text(good.read_text() + "alert journal { }\n")
    assert "no alert is configured" not in haven("check", str(good)).stdout


DIRECTED = """
group lb {
    nodes = {alpha, beta}
    failback = %(failback)s
    director front {
        %(words)s
        pool farm { real 10.0.1.1:80 { } }
        virtual 10.0.0.112:80 { pool = farm  %(scheduler)s }
        virtual 10.0.0.112:81 { pool = farm  scheduler = sh }
    }
}
"""
DIRECTORS = [  # failback, words of the director, of the first service; what becomes of connections
    ("auto", "sync-interface = eth1", "", "established connections survive a switchover, and a failover unless they are less than three "
     "seconds old (they are synchronized over eth1)"),
    ("manual", "", "", "established connections can be reset whenever the group moves, because sync-interface is not set"),
    ("manual", "", "scheduler = mh", "established connections can be reset whenever the group moves, because sync-interface is not set"),
    ("manual", "backend = nft", "scheduler = mh", "uses nftables; most established TCP connections survive a failover"),
    ("manual", "backend = nft", "", "uses nftables; an established TCP connection survives a failover only if the real server "
     "sends the next packet before the client does, or if the scheduler is sh or mh"),
    ("manual", "backend = nft  masquerade = yes", "", "uses nftables; established connections are lost in a failover"),
]


def test_check_rejects_an_ldirectord_service_that_nftables_cannot_run(good, tmp_path):
    plain = good.read_text()
    services = tmp_path / "www.cf"
    services.write_text("virtual=10.0.0.112:80\n    real=10.0.1.1:80 gate\n")
    for backend, status in (("nft", 1), ("ipvs", 0), ("auto", 0)):
        good.write_text(plain + "group lb { nodes = alpha  director d { backend = %s  ldirectord = %s } }\n" % (backend, services))
        checked = haven("check", str(good))
        assert checked.returncode == status, checked
        assert ("www.cf:1: tcp 10.0.0.112:80: the nftables backend does not support forward = direct" in checked.stderr) == bool(status)


def test_check_says_what_becomes_of_a_director_s_connections(good):
    plain = good.read_text()
    for failback, words, scheduler, text in DIRECTORS:
        good.write_text(plain + DIRECTED % {"failback": failback, "words": words, "scheduler": scheduler})
        assert "director front of group lb: " + text in haven("check", str(good)).stdout.splitlines()


PROVEN = """
cluster plant { key = /etc/haven/key }
node alpha { address = 10.0.0.1  capacity = 2 }
node beta { address = 10.0.0.2 }
node gamma { address = 10.0.0.3  capacity = 1 }
group web { nodes = {alpha, gamma}  %s address 10.0.0.111/24 { } }
group mail { nodes = {beta, gamma}  priority = 1  address 10.0.0.112/24 { } }
group tools { nodes = {alpha, beta, gamma}  everywhere = yes  load = 0  service chrony { } }
"""


def test_prove_says_what_each_failure_does(tmp_path):
    conf = tmp_path / "proven.conf"
    conf.write_text(PROVEN % "load = 1")
    fine = haven("prove", str(conf))
    assert fine.returncode == 0, fine
    lines = [line.split() for line in fine.stdout.splitlines()]
    assert lines[0] == ["failed", "mail", "web", "load"]
    assert lines[1] == ["(none)", "beta", "alpha", "alpha", "1/2", "gamma", "0/1"]
    assert lines[2] == ["alpha", "beta", "gamma", "gamma", "1/1"]
    assert lines[3] == ["beta", "gamma", "alpha", "alpha", "1/2", "gamma", "1/1"]
    assert fine.stdout.endswith("survives the failure of any one node. If two nodes fail, groups can stop, "
                                "as shown in the table above\n")
    conf.write_text(PROVEN % "load = 2")
    bad = haven("prove", str(conf))
    assert bad.returncode == 1
    assert "web stops: no eligible node has capacity for it" in bad.stdout
    told = haven("prove", "--json", str(conf))
    assert told.returncode == 1
    proof = json.loads(told.stdout)
    assert proof["survives_one"] is False
    lost = [(c["failed"], g["name"]) for c in proof["cases"] if c["quorum"] for g in c["groups"] if g["lost"]]
    assert lost == [(["alpha"], "web")]
    assert haven("prove", str(tmp_path / "missing")).returncode == 1


def test_prove_says_what_a_disk_waits_for(tmp_path):
    conf = tmp_path / "disk.conf"
    conf.write_text("cluster shop { }\nnode alpha { address = {10.0.0.1} }\nnode beta { address = {10.0.0.2} }\n"
                    "arbiter witness { address = {10.0.0.9} }\n"
                    "group files { nodes = {alpha, beta}  filesystem /srv/data { device = /dev/sdb1 } }\n")
    proven = haven("prove", str(conf))
    assert proven.returncode == 0, proven
    assert ("group files with filesystem /srv/data: if its node becomes unreachable, the group is blocked until the node returns"
            in proven.stdout)
    assert proven.stdout.endswith("as blocked do not fail over automatically; after a node fails, make sure that it is powered off, then run 'haven confirm-off NODE'\n")
    assert json.loads(haven("prove", "--json", str(conf)).stdout)["data"][0]["by_hand"] is True
    conf.write_text(conf.read_text() + "watchdog { }\n")
    proven = haven("prove", str(conf))
    assert "fails over after the watchdog has reset the node" in proven.stdout and "manual" not in proven.stdout


def test_what_check_prints_is_good_and_prints_the_same(good, tmp_path):
    printed = haven("check", "--print", str(good))
    assert printed.returncode == 0
    again = tmp_path / "again.conf"
    again.write_text(printed.stdout)
    assert haven("check", "--print", str(again)).stdout == printed.stdout


def test_firewall_is_made_from_the_configuration(good):
    text = haven("firewall", "-n", "beta", str(good)).stdout
    assert "elements = { 10.0.0.2 }" in text and "elements = { fd00::1 }" in text
    stranger = haven("firewall", "-n", "delta", str(good))
    assert stranger.returncode == 1 and stranger.stdout == "" and "no node 'delta'" in stranger.stderr
    assert haven("firewall", "--remove").stdout == "table inet haven\ndelete table inet haven\n"


def test_init_makes_a_state_once(tmp_path):
    state = tmp_path / "state"
    assert haven("init", "-n", "alpha", "--state-dir", str(state)).returncode == 0
    again = haven("init", "-n", "alpha", "--state-dir", str(state))
    assert again.returncode == 1 and again.stderr.count("\n") == 1
    assert haven("init", "-n", "alpha", "--state-dir", str(state), "--force").returncode == 0
    assert haven("init", "-n", "a b", "--state-dir", str(tmp_path / "other")).returncode == 1
