"""The present programs read the recorded samples that only a running program can interpret (tests/formats/README.md)."""
import contextlib
import fcntl
import json
import os
import pathlib
import socket
import struct
import subprocess
import sys

import pytest

import ciphers
import local_formats
import recordings
import scenes
import shared_disks
from lab import now, wait_for
from lab.alerts import HOOK
from lab.haven import NO_DEATH
from lab.snapshots import was_recognized
from lab.tools import built
from lab.watched import checks, wait_text

attach = shared_disks.attach


def restore_state_directories(lab, cluster):
    c, witness, _ = scenes.monitored_pair(lab, cluster)
    for name, data in recordings.load("4301bd2a/state.txt"):
        machine, _, file = name.partition("/")
        path = pathlib.Path(witness.state_dir if machine == "witness" else c[machine].state_dir, file)
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(data)
    return c, witness


def test_witness_reads_its_recorded_marks(lab, cluster):
    """The nodes' state directories are older than the marks."""
    c, witness = restore_state_directories(lab, cluster)
    pathlib.Path(witness.state_dir, "lab.history").write_bytes(dict(recordings.load("next/history.txt"))["lab.history"])
    witness.start()
    for node in c.nodes.values():
        node.start()
    wait_for(lambda: all(map(was_recognized, c.nodes.values())), 60, "both nodes are recognized", 0.2)
    c.wait_group("web", "beta", timeout=120)


def test_cluster_resumes_from_its_state_directories(lab, cluster):
    c, witness = restore_state_directories(lab, cluster)
    witness.start()
    served, = witness.status()["clusters"]
    assert (served["state"], served["term"], served["document"]) == ("voter", 2, "2.1.4"), served

    for node in c.nodes.values():
        node.start()
    status = c.wait_group("web", "beta", timeout=120)
    page, web = status["groups"]
    assert status["term"] > 2 and web["placement"] == "manual" and web["drill"]["outage_us"] == 110800
    assert "in maintenance (new kernel, by root)" in page["text"]
    report = checks(c, "alpha")
    assert [(mark["about"], mark["who"], mark["text"]) for mark in report["marks"]] == [("night:mail", "root", "moving the rack")]
    wait_text(c, "beta", "night:backup@" + scenes.SERVER, "exit status 1, tape is full")


def assert_included(recorded, actual, name=""):
    """A later release may add members."""
    if isinstance(recorded, dict):
        assert recorded.keys() <= actual.keys(), name
        for key in recorded.keys() - {"disk", "saved"}:  # how this release prints its configuration, and a path of the lab
            assert_included(recorded[key], actual[key], key)
    elif isinstance(recorded, list):
        assert len(recorded) == len(actual), name
        for pair in zip(recorded, actual):
            assert_included(*pair, name)
    else:
        assert recorded == actual, name


@contextlib.contextmanager
def administration_of_beta(c):
    with socket.socket(socket.AF_UNIX) as control:
        control.connect(c["beta"].socket)
        control.sendall(b'{"command": "admin", "operation": "listen"}\n')
        assert json.loads(control.recv(4096))["ok"]
    wait_for(lambda: ":695 " in c.machine("beta").run("ss", "-Hltn").stdout, 30, "beta listens")
    with scenes.connect(c.machine("alpha"), "10.77.0.2", 695) as connection:
        yield ciphers.AdminClient(connection, ciphers.admin_secret(ciphers.read_key(c.key_path)))
        connection.shutdown(socket.SHUT_RDWR)


def test_an_unlocked_session_holds_volumes_until_it_ends(cluster):
    def is_locked(name):
        return c.machine("beta").run("flock", "-n", c["beta"].run_dir + "/" + name, "true", check=False).returncode != 0

    c = scenes.administered_pair(cluster)
    with administration_of_beta(c) as client:
        assert "error" not in client.ask(b'{"op":"lock"}') and is_locked("apply.lock")
        assert client.ask(b'{"op":"hold-volumes"}') == client.ask(b'{"op":"unlock","quiet_ms":660000}') == {}
        assert is_locked("volume.hold") and not is_locked("apply.lock")
    wait_for(lambda: not is_locked("volume.hold"), 30, "the hold ends")


def test_administration_requests_get_their_responses(cluster):
    c = scenes.administered_pair(cluster)
    c.haven("standby", "--wait", "beta")
    beta = c.machine("beta")
    with administration_of_beta(c) as client:
        messages = [data for _, data in recordings.load("4301bd2a/admin-apply.txt")]
        for request, response in zip(messages[::2], messages[1::2]):
            actual = client.ask(request)
            assert "error" not in actual, request
            assert_included(json.loads(response), actual)
    assert "failback = auto" in beta.run("cat", "/mnt/haven.conf").stdout


def load_sessions(sample):
    """Returns the cluster key, and for each session a list of requests with their parsed responses."""
    (_, key), *entries = recordings.load(sample)
    sessions = []
    for (label, data), (_, following) in zip(entries, entries[1:]):
        if label == "session":
            sessions.append([])
        elif label == "request":
            sessions[-1].append((data, json.loads(following)))
    return key, sessions


def replay_session(c, session):
    with administration_of_beta(c) as client:
        for request, response in session:
            actual = client.ask(request)
            assert ("error" in actual) == ("error" in response), (request, actual)
            if "error" not in response:
                assert_included(response, actual)


def test_a_copy_is_undone_or_kept_as_requested(cluster):
    key, (undone, kept) = load_sessions("next/admin-undo.txt")
    c = scenes.administered_pair(cluster, key)
    c.haven("standby", "--wait", "beta")
    beta = c.machine("beta")
    with scenes.immutable(beta, "/mnt/app/stray"):
        replay_session(c, undone)
    assert beta.run("ls", "-A", "/mnt/app").stdout == "stray\n"
    replay_session(c, kept)
    assert beta.run("sh", "-ec", "cd /mnt/app; ls -A; getcap *.conf").stdout.split() == [
        "conf.d", "link", "main.conf", "main.conf", "cap_net_bind_service=ep"]
    listing = beta.run("sh", "-ec", "cd /mnt/app; stat -c '%N %a' *; cat link $0/replaced/*/mnt/app/stray", c["beta"].state_dir)
    assert listing.stdout == "'conf.d' 755\n'link' -> 'main.conf' 777\n'main.conf' 640\nworkers 4\nstray\nstray\n"


def test_copies_with_embedded_content_are_refused(cluster):
    c = scenes.administered_pair(cluster)
    for sample in "4301bd2a/admin-copy.txt", "55e97e63/admin-undo.txt":
        with administration_of_beta(c) as client:
            for request in (data for label, data in recordings.load(sample) if label == "request"):
                error = client.ask(request).get("error", "")
                assert {"read-path": "upgrade all nodes", "stage-path": "malformed"}.get(json.loads(request)["op"], "") in error
    assert c.machine("beta").run("ls", "-A", "/mnt/app").stdout == "stray\n"


def test_copied_names_are_recorded(cluster):
    c = scenes.administered_pair(cluster)
    record = pathlib.Path(c["beta"].state_dir, "copied.json")
    record.write_text('{"/mnt/app":true,"/mnt/app/gone":true,"/mnt/other":true}')
    with administration_of_beta(c) as client:
        for partial, deleted in (b"true", {"/mnt/app/gone": True}), (b"false", {}):
            assert client.ask(b'{"op":"record-path","path":"/mnt/app","partial":%s}' % partial) == {}
            assert client.ask(b'{"op":"read-path","path":"/mnt/app","streams":true}')["deleted"] == deleted
    assert record.read_text() == '{"/mnt/app":true,"/mnt/app/stray":true,"/mnt/other":true}'


@pytest.mark.parametrize("word, status", [("fence-peer", 4), ("split-brain", 0)])
def test_drbd_handler_exits_with_the_reply(tmp_path, word, status):
    sample, path = dict(recordings.load("4301bd2a/drbd-handler.txt")), str(tmp_path / "handler")
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.settimeout(60)
        listener.bind(path)
        listener.listen()
        handler = subprocess.Popen([built("haven-drbd"), word, path])
        with listener.accept()[0] as connection:
            request = connection.recv(100)
            connection.send(sample[word + "/reply"])
    assert (request, handler.wait(60)) == (sample[word + "/request"], status)


def test_locks_of_a_suspended_run_delay_a_move_for_its_grace_period(cluster):
    """The locks end the wait after 3 s. Without that of the grace period, the move would wait as long as the other is held."""
    c = cluster(timing=NO_DEATH)
    c.start()
    with open(c["alpha"].run_dir + "/runs", "rb") as runs:
        for _, lock in recordings.load("4301bd2a/run-locks.txt"):
            first, last = map(int, lock.split()[1:])
            fcntl.fcntl(runs, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_RDLCK, os.SEEK_SET, first, last - first + 1, 0))
        ordered = now()
        c.haven("move", "web", "beta", "--no-wait")
        c.wait_group("web", "beta")
        assert c.watcher.tenures("beta", c.address)[-1][0] >= ordered + 3


def test_alert_helper_calls_a_webhook(lab):
    server = lab.add_client("server")
    hook = server.start("hook", sys.executable, "-c", HOOK.replace("print(", 'print(self.headers["X-Team"], '), scenes.SERVER)
    wait_for(lambda: ":8000" in server.run("ss", "-Hltn").stdout, 30, "the server listens")
    (_, message), = recordings.load("4301bd2a/alert-helper.txt")
    lab.add_node("alpha").run(built("haven-alert"), input=message.decode())
    assert hook.output().splitlines()[0] == 'ops {"title": "[lab] test of alert chat from alpha"}'


def run_inspection(node, request):
    return json.loads(node.machine.run("sh", "-c", "/usr/local/libexec/haven/haven-inspect 3>&1", input=request).stdout)


@pytest.mark.parametrize("sample", ["4301bd2a/inspection.txt", "55e97e63/inspection.txt"])
def test_inspection_of_a_standby(servers, sample):
    """The standby is as it was recorded, and then loses what the description of its peer names."""
    c = scenes.application_pair(servers)
    c.server["beta"].wait_up()
    beta = c["beta"]
    beta.sh("systemctl daemon-reload\n" + c.prepare)
    request, reply = (data.decode() for _, data in recordings.load(sample))

    def inspect():
        return run_inspection(beta, request)

    assert_included({key: json.loads(reply)[key] for key in ("peers", "traffic")}, inspect())
    assert inspect()["description"]["same"] == json.loads(reply)["description"]["same"]
    before = {(finding["code"], finding["object"]) for finding in inspect()["findings"]}
    beta.sh("sed -i '/^Package: plugin$/{n;s/installed/config-files/}' /var/lib/dpkg/status; echo 'workers 8' >/etc/app/app.conf\n"
            "ip route del default")
    beta.machine.start("other", "/usr/bin/python3", "-m", "http.server", "80")
    wait_for(lambda: ":80 " in beta.sh("ss -Hltn").stdout, 30, "the port is taken")
    assert {(finding["code"], finding["object"]) for finding in inspect()["findings"]} - before == {
        ("package-missing", "package plugin"), ("same-path-differs", "path /etc/app"), ("route-missing", "route default"),
        ("port-in-use", "service app")}


def test_capabilities_are_compared_with_the_description(servers):
    c = scenes.application_pair(servers, scenes.CAPABILITY + "/etc/app/app.conf")
    c.server["beta"].wait_up()
    beta, request = c["beta"], dict(recordings.load("55e97e63/inspection-capabilities.txt"))["request"].decode()
    beta.sh("systemctl daemon-reload\n" + c.prepare)
    assert "same-path-differs" not in json.dumps(run_inspection(beta, request)["findings"])
    beta.sh("setcap -r /etc/app/app.conf")
    assert "in its file capabilities" in json.dumps(run_inspection(beta, request)["findings"])


@pytest.mark.parametrize("sample", ["4301bd2a/local-processes.txt", "4301bd2a/local-agents.txt", "4301bd2a/local-addresses.txt",
                                    "4301bd2a/local-probes.txt"])
def test_local_formats_are_written_as_recorded(request, sample):
    present = local_formats.observe(pathlib.Path(sample).stem, request)
    for label, data in recordings.load(sample):
        assert local_formats.mask(data) in [local_formats.mask(other) for name, other in present if name == label], label
