"""haven(8) on an ordinary day: typed wrongly, on the wrong machine, into a pipe that closes, while havend is replaced."""
import fcntl
import json
import os
import pty
import signal
import socket
import struct
import subprocess
import termios
import time

import haven_test
from haven_test import HAVEN, haven, read_until

daemon = haven_test.daemon
good = haven_test.good


def test_who_follows_ends_with_its_reader(daemon):
    """Also without SIGPIPE, which what systemd runs does not get."""
    haven("clear", "web", path=daemon)
    for words, node in ((["events", "-f"], "beta"), (["watch"], "alpha")):
        follower = subprocess.Popen([HAVEN, "-s", daemon, *words], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                    restore_signals=False)
        assert follower.stdout.readline()
        follower.stdout.close()
        haven("move", "--no-wait", "web", node, path=daemon)
        assert follower.wait(timeout=60) == 1
        assert follower.stderr.read() == "haven: cannot write the output: Broken pipe\n"
        follower.stderr.close()


def test_letters_of_another_encoding_are_told(daemon):
    for words in ((b"stop", b"caf\xe9"), (b"move", b"caf\xe9"), (b"maintenance", b"on", b"f\xfcr heute"),
                  (b"ack", b"farm", b"f\xfcr heute"), (b"drain", b"caf\xe9")):
        done = subprocess.run([HAVEN.encode(), b"-s", str(daemon).encode(), *words], capture_output=True, timeout=60)
        assert done.returncode == 1 and b"not valid UTF-8" in done.stderr and done.stderr.count(b"\n") == 1, done


def test_check_says_what_a_takeover_costs_of_files(good, tmp_path):
    files = tmp_path / "files.conf"
    files.write_text(good.read_text() + "group site { nodes = {alpha, beta}  mirror /srv/www { loss = 2s } }\n"
                     "group tools { nodes = {alpha, beta}  everywhere = yes  process tool { command = /bin/true } }\n")
    said = haven("check", str(files)).stdout
    assert ("mirror /srv/www: a switchover loses no changes; "
            "a failover can lose the changes of the last 2 s (setting 'loss');") in said
    assert "group tools: alpha, beta; runs on all of these nodes at the same time\n" in said


def test_check_says_what_this_machine_lacks(good, tmp_path, monkeypatch):
    """An address of its own, units: one that is not there, one that only pulls others, and one that is well."""
    systemctl = tmp_path / "systemctl"
    systemctl.write_text("""#!/bin/sh
for unit; do :; done
case $unit in apache2.service) echo LoadState=not-found; echo Type=; echo Wants= ;;
postgresql.service) echo Wants=network.target postgresql@15-main.service; echo LoadState=loaded; echo Type=oneshot ;;
*) echo LoadState=loaded; echo Type=forking; echo Wants= ;; esac\n""")
    systemctl.chmod(0o755)
    monkeypatch.setenv("PATH", "%s:%s" % (tmp_path, os.environ["PATH"]))
    host = socket.gethostname()
    good.write_text("cluster lab { key = %s }\nnode %s { address = {192.0.2.1} }\ngroup web { nodes = {%s}\n"
                    "mirror %s/www { }\nservice apache2 { }\nservice postgresql { }\nservice nginx { } }\n" % (
                        tmp_path / "key", host, host, tmp_path))
    done = haven("check", str(good))
    assert done.returncode == 0 and done.stderr.splitlines() == [
        "on this machine: mirror {0}/www: the directory does not exist; run: mkdir -p {0}/www".format(tmp_path),
        "on this machine: node %s: address 192.0.2.1 is not configured on any interface; "
        "add the address to an interface, or correct the node section" % host,
        "on this machine: group web: service apache2: systemd unit apache2.service does not exist; install its package",
        "on this machine: group web: service postgresql: postgresql.service only starts other units, so a failure of the "
        "server would go unnoticed; name the server's own unit (postgresql@15-main.service) instead"], done


def test_check_names_what_a_mirror_leaves_alone(good, tmp_path):
    """A database, and a disk that is locked as QEMU does it."""
    host = socket.gethostname()
    (tmp_path / "www/pg/base").mkdir(parents=True)
    (tmp_path / "www/pg/global").mkdir()
    (tmp_path / "www/old/mysql").mkdir(parents=True)
    (tmp_path / "www/old/ibdata1").touch()
    (tmp_path / "www/pg/PG_VERSION").write_text("15\n")
    for name, header in (("disk", b""), ("template", b""), ("shop.db", b"SQLite format 3\0")):
        with open(tmp_path / "www" / name, "wb") as file:
            file.write(header)
            file.truncate(1 << 20)
    good.write_text("cluster lab { key = %s }\nnode %s { address = {192.0.2.1} }\ngroup web { nodes = {%s}  mirror %s/www { %s } }\n" % (
        tmp_path / "key", host, host, tmp_path, "exclude = /old/"))
    with open(tmp_path / "www/disk", "r+b") as disk:
        fcntl.fcntl(disk, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_RDLCK, os.SEEK_SET, 100, 2, 0))
        said = sorted(line for line in haven("check", str(good)).stderr.splitlines() if ": mirror " in line)
    assert len(said) == 3 and "/www/disk is the disk of a virtual machine" in said[0] and "/www/pg is a database" in said[1], said
    assert "/www/shop.db is an SQLite database" in said[2], said


def test_on_a_witness_its_socket_is_named(tmp_path):
    (tmp_path / "witness.sock").touch()
    wrong = haven("status", path=tmp_path / "haven.sock")
    assert wrong.returncode == 3 and f"'haven -s {tmp_path}/witness.sock status'" in wrong.stderr, wrong


def test_options_in_the_wrong_place_are_told():
    for words, said in ((["run", "web", "ls", "-l"], "put '--' before a COMMAND"), (["lock", "a", "ls", "--all"], "put '--' before"),
                        (["--json", "status"], "the options of a command must follow its name")):
        wrong = haven(*words)
        assert wrong.returncode == 2 and said in wrong.stderr, wrong


def test_a_password_is_unseen_and_the_terminal_shows_letters_again():
    master, terminal = pty.openpty()

    def shows():
        return bool(termios.tcgetattr(terminal)[3] & termios.ECHO)
    for ends in (False, *[True] * 100):  # Ctrl-C at each moment, also just before the wait for a letter
        typing = subprocess.Popen([HAVEN, "password", "anna"], stdin=terminal, stdout=subprocess.PIPE, stderr=terminal, text=True)
        for prompt in (b"password: ", b"repeat the password: ")[:1 if ends else 2]:
            read_until(master, prompt)
            while shows():
                time.sleep(0.0002)
            if ends:
                typing.send_signal(signal.SIGINT)
            else:
                os.write(master, b"correct horse\n")
        said = typing.communicate(timeout=60)[0]
        assert (typing.returncode, said[:13]) == ((-signal.SIGINT, "") if ends else (0, "anna:$argon2i")) and shows()
    os.close(master)
    os.close(terminal)


def test_followed_events_go_on_with_the_next_core(tmp_path):
    path, asked = tmp_path / "s", []
    event = {"number": 7, "wall_us": 1700000000000000, "kind": "order", "subject": "web", "text": "stop"}
    follower = None
    for number in (7, 8):
        server = socket.socket(socket.AF_UNIX)
        server.bind(str(path))
        server.listen()
        follower = follower or subprocess.Popen([HAVEN, "-s", path, "events", "-f", "--json"], stdout=subprocess.PIPE,
                                                stderr=subprocess.PIPE, text=True)
        client, _ = server.accept()
        asked.append(json.loads(client.recv(1000)))
        client.sendall(json.dumps({"event": {**event, "number": number}}).encode() + b"\n")
        assert json.loads(follower.stdout.readline())["number"] == number
        path.unlink()
        server.close()
        client.close()
    assert asked[1] == {"command": "events", "follow": True, "after": 7, "count": 1000}
    assert follower.wait(timeout=60) == 3 and follower.stderr.read() == "haven: havend has exited; see 'systemctl status havend'\n"
    follower.stdout.close()
    follower.stderr.close()
