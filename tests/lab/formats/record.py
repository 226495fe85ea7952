"""Records the samples in tests/formats from the build in HAVEN_BUILD, whose commit is in HAVEN_RECORD. Needs strace.

Each function runs a scene, and saves what the release has written. The suites do not run this file."""
import glob
import json
import os
import pathlib
import re
import struct
import subprocess
import time

import pytest

import ciphers
import clouds
import local_formats
import mirror_site
import mysql_cluster
import packaged_databases
import recordings
import scenes
import shared_disks
import tracing
from database_pair import Pair
from invitations import Invitation
from lab import wait_for
from lab.cloud_hetzner import HetznerAlias
from lab.etcd import Etcd
from lab.haven import NO_DEATH, group_text, haven_program, run
from lab.probe import ECHO_PORT, start_echo
from lab.snapshots import Snapshot, read_history
from lab.tools import build, built
from lab.upgrades import restart
from local_formats import files
from replica_cluster import Database
from tracing import Trace, received, sent

pytestmark = pytest.mark.memory
attach = shared_disks.attach


def save(name, comment, entries):
    entries = list(entries)
    assert entries, name
    recordings.save(os.environ["HAVEN_RECORD"], name, comment, entries)


def first(messages, *parts):
    """The first message that contains all parts."""
    found = [message for message in messages if all(part in message for part in parts)]
    assert found, "no message has %s: %s" % (parts, [message[:200] for message in messages[-20:]])
    return found[0]


def memory_file(pid, name):
    return next(path.read_bytes() for path in pathlib.Path("/proc/%d/fd" % pid).iterdir() if "memfd:" + name in os.readlink(path))


def private_key(calls, public):
    return next(c.data for c in calls if c.name == "getrandom" and len(c.data) == 32 and ciphers.public_key(c.data) == public)


def fields(data):
    while data:
        tag, size = struct.unpack(">BH", data[:3])
        yield tag, data[3:3 + size]
        data = data[3 + size:]


def record_types(path):
    """The types of the records in a saved alert state. That of an erased record exceeds 128."""
    data, types = pathlib.Path(path).read_bytes()[17:-8], set()
    while data:
        types.add(data[8])
        data = data[27 + int.from_bytes(data[25:27], "big"):]
    return types


def test_shared_state(cluster):
    """Works with every release."""
    c = cluster(timing=NO_DEATH, service=None, arbiter="none", groups=[group_text("web", ["alpha", "beta"], scenes.ADDRESS)])
    c.start()
    c.wait_group("web", "alpha")
    save("shared-state", "The shared memory state of alpha, which runs the group web with 10.77.0.111/24.",
         [("memory", memory_file(c["alpha"].pid("supervisor"), "haven-ledger"))])


def packet_bodies(key, messages, name):
    return [body for message in messages if message.startswith(b"HAVN") and (body := ciphers.open_packet(key, name, message))]


def save_packets(calls, key):
    def bodies(messages, name):
        return packet_bodies(key, messages, name)

    posts = {}
    for body in bodies(sent(calls, "haven-core"), b"lab") + bodies(received(calls, "haven-core"), b"lab"):
        post = dict(fields(body[48:])).get(12, b"")
        if post.startswith(bytes(8)):
            posts.setdefault(post[8], body)
        elif len(post) > 32:
            posts.setdefault(0, body)
    save("heartbeat-connections", "The body of a heartbeat with which a node announces haven-tcp.", [("body", posts[8])])
    save("heartbeat-events", "The bodies of the heartbeats for 'haven events --all -n 2'.", [("request", posts[1]), ("reply", posts[2])])
    save("heartbeat-alert-state", "The body of a heartbeat with changes of the alert state.", [("body", posts[0])])
    save("witness-packets", "The bodies of the longest request to a witness, and of the last reply.",
         [("request", max(bodies(sent(calls, "haven-core"), b"lab/witness"), key=len)),
          ("reply", bodies(received(calls, "haven-core"), b"lab/witness")[-1])])


def save_helper_messages(calls):
    reports = received(calls, "haven-checker", 3), sent(calls, "haven-checker", 3)
    save("checker", "Packets to and from haven-checker. The server of the HTTP check answers 503 with Retry-After.",
         [("start", first(reports[0], b"10.77.0.200:8080")), ("report", first(reports[1], b"Retry-After")),
          ("unchanged", first([packet for packet in reports[1] if packet[0] == 5]))])
    save("tcp-helper", "The input of haven-tcp on alpha, which keeps a connection after a switchover, and its first report.",
         [("setup", b"".join(received(calls, "haven-tcp", 0))), ("state", received(calls, "haven-tcp", 3)[-1]),
          ("report", sent(calls, "haven-tcp", 3)[0])])
    save("alert-helper", "The input of haven-alert for 'haven test-alert chat'.",
         [("input", first(received(calls, "haven-alert", 0), b"test-alert"))])
    requests = {json.loads(m)["command"]: m for m in received(calls, "haven-core") if m.startswith(b'{"command"') and m.count(b"\n") == 1}
    save("control-requests", "Requests of haven(8) on the control socket.", sorted(requests.items()))


def test_monitored_pair(lab, cluster):
    c, witness, server = scenes.monitored_pair(lab, cluster)
    alpha = c["alpha"]
    witness.start()
    c.start(timeout=120)
    witness.wait_state("lab", "voter")
    c.move_when_fit("web", "alpha")
    command = haven_program(), "-s", alpha.socket
    wait_for(lambda: alpha.machine.run(*command, "drill", "web", "--port", ECHO_PORT, check=False).returncode == 0, 120, "a drill", 2)
    c.wait_group("web", "alpha")
    trace = Trace(alpha)
    restart(c, alpha)
    alpha.haven("events", "--all", "-n", "2")
    alpha.haven("test-alert", "chat")
    alpha.haven("disable", "night:mail", "moving the rack")

    def trap_is_known():
        server.run("env", "MON_GROUP=tapes", "MON_SERVICE=backup", "MON_RETVAL=1", "MON_OPSTATUS=0", "sh", "-c",
                   "echo 'tape is full' | /usr/lib/mon/alert.d/trap.alert " + scenes.ADDRESS)
        return b"tape is full" in pathlib.Path(alpha.state_dir, "watch").read_bytes()
    wait_for(trap_is_known, 60, "the trap is saved", 1)

    job = alpha.machine.start("job", *command, "run", "--grace", "1s", "web", "--", "tail", "-f", "/dev/null")
    wait_for(lambda: c.machine("alpha").pids("tail"), 60, "the job runs")
    runs = os.stat(alpha.run_dir + "/runs")
    where = " %02x:%02x:%d " % (os.major(runs.st_dev), os.minor(runs.st_dev), runs.st_ino)
    locks = [line.split() for line in pathlib.Path("/proc/locks").read_text(encoding="ascii").splitlines() if where in line]
    roles = list(files(alpha.run_dir, "roles"))
    job.stop()
    with scenes.connect(server, scenes.ADDRESS, ECHO_PORT) as connection:
        connection.sendall(b"x\n")
        connection.recv(100)
        c.move_when_fit("web", "beta")
        c.wait_status(lambda s: s["groups"][0].get("kept_connections") or s["groups"][1].get("kept_connections"), "a connection is kept")
        alpha.haven("maintenance", "group", "page", "on", "new kernel")
        wait_for(lambda: record_types(alpha.state_dir + "/watch") >= {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 15, 16}, 120,
                 lambda: str(record_types(alpha.state_dir + "/watch")))
        state = {name: list(files(node.state_dir, "boot", "cluster", "watch", "events.log")) for name, node in c.nodes.items()}
        kept = list(files(alpha.run_dir, "kept-*", "started", "restart-times", "checks"))
        wait_for(lambda: any(packet[0] == 5 for packet in sent(tracing.parse(trace.path), "haven-checker", 3)),
                 300, "an unchanged result", 15)
        calls = trace.end()
    status = alpha.status()
    c.configure("alpha", c.text.replace("port = 25", "port = 26"))
    alpha.haven("reload", "--confirm", "1h")

    save("state", "The state directories of the pair in scenes.monitored_pair(), and that of its witness.",
         [*((name + "/" + path, data) for name in state for path, data in state[name]),
          *(("witness/" + path, data) for path, data in files(witness.state_dir, "*.witness"))])
    save("run-directory", "Files for a restarted haven-core on alpha.", kept)
    save("saved-configurations", "Copies of the configuration after 'haven reload --confirm 1h' has changed port 25 to 26.",
         [*files(alpha.run_dir, "running.conf", "unconfirmed.conf"), *files(alpha.state_dir, "last.conf")])
    save("roles", "The status file of alpha, which runs the groups web and page.", roles)
    save("run-locks", "The locks of 'haven run --grace 1s web' in the file runs: type, first byte and last byte.",
         [(lock[1], " ".join(lock[3:4] + lock[6:]).encode()) for lock in locks])
    save("status", "The status of alpha.", [("view", json.dumps(status, separators=(",", ":")).encode())])
    save_packets(calls, ciphers.read_key(c.key_path))
    save_helper_messages(calls)


def open_sessions(calls, secret):
    """Yields the (request, response) pairs of each session that the traced node has accepted."""
    for requests, responses in tracing.connections(calls, ciphers.MAGIC):
        if responses and requests[:100] == requests[:68] + ciphers.keyed(secret, b"C" + requests[:68]):
            yield ciphers.open_session(secret, private_key(calls, responses[:32]), requests, responses)


def administration_sessions(c, trace):
    """Ends the trace, and returns the entries of each session."""
    return [[entry for pair in session for entry in zip(("request", "response"), pair)]
            for session in open_sessions(trace.end(), ciphers.admin_secret(ciphers.read_key(c.key_path)))]


def test_administration(cluster):
    c = scenes.administered_pair(cluster)
    alpha, command = c.machine("alpha"), (haven_program(), "-s", c["alpha"].socket)
    c.haven("standby", "--wait", "beta")
    trace = Trace(c["beta"])
    alpha.run(*command, "copy", "--yes", "--force")
    alpha.run("sh", "-c", "cat >/run/new.conf", input=c.text.replace("failback = manual", "failback = auto"))
    alpha.run(*command, "apply", "/run/new.conf")
    sessions = administration_sessions(c, trace)
    for name, operation in (("copy", b'"commit-paths"'), ("apply", b'"prepare"')):
        save("admin-" + name, "The decrypted session of 'haven %s' with beta, which is in standby, in scenes.administered_pair()." % name,
             next(s for s in sessions if any(operation in message for _, message in s)))


def save_sessions(name, comment, c, trace):
    """Leaves out the sessions that only ask for the status, because they come at any time."""
    sessions = [session for session in administration_sessions(c, trace) if session and session[0][1] != b'{"op":"status"}']
    save(name, comment + " The decrypted sessions with beta, in scenes.administered_pair().",
         [("cluster-key", pathlib.Path(c.key_path).read_bytes()),
          *(entry for session in sessions for entry in [("session", b""), *session])])


def test_undone_copy(cluster):
    c = scenes.administered_pair(cluster)
    alpha, command = c.machine("alpha"), (haven_program(), "-s", c["alpha"].socket)
    c.haven("standby", "--wait", "beta")
    alpha.run("sh", "-c", scenes.CAPABILITY + "/mnt/app/main.conf")
    trace = Trace(c["beta"])
    with scenes.immutable(c.machine("beta"), "/mnt/app/stray"):
        assert "nothing was changed" in alpha.run(*command, "copy", "--yes", "--force", check=False).stderr
    alpha.run(*command, "copy", "--yes", "--force")
    save_sessions("admin-undo", "'haven copy' of a file with a capability, which first fails because 'stray' is immutable.", c, trace)


def test_mirror(cluster):
    s = mirror_site.Site(lambda *names, **named: cluster(*names, timing=NO_DEATH, **named), settings="loss = 5m")
    s.wait_alike("alpha")
    traces = {name: Trace(node) for name, node in s.c.nodes.items()}
    for node in s.c.nodes.values():
        restart(s.c, node)
    s.wait_text("alpha", "was last up to date")
    s.sh("alpha", "mkdir -m 750 ../new; cd ../new; echo hello >small; ln -s small link; yes | head -c 100000 >large; "
                  "chmod 640 small large; sync -f .; mv ../new ../www/new")
    s.wait_alike("alpha")
    s.sh("alpha", "mv new/large new/renamed; rm index.html")
    s.wait_alike("alpha")
    s.mirror("beta", "verify", mirror_site.WWW)
    calls = {name: trace.end() for name, trace in traces.items()}
    to_core, to_helper = sent(calls["alpha"], "haven-mirror", 3), received(calls["alpha"], "haven-mirror", 3)
    save("mirror-helper", "Messages between haven-core and haven-mirror on the primary.",
         [("settings", to_helper[0]), ("desired", to_helper[-1]), ("status", to_core[-1])])
    replies, requests = max(tracing.connections(calls["beta"], ciphers.MAGIC), key=lambda pair: len(pair[1]))
    save("mirror-stream", "A connection on which a directory is created, a file renamed and another deleted, with all its keys.",
         [("cluster-key", pathlib.Path(s.c.key_path).read_bytes()), ("replica-key", private_key(calls["beta"], requests[20:52])),
          ("primary-key", private_key(calls["alpha"], replies[:32])), ("replica", requests), ("primary", replies)])


def test_postgresql(lab, servers):
    s = packaged_databases.Site(lab, servers, "postgresql", timing=NO_DEATH)
    primary = s.roles()[0]
    node = s.c[primary]
    marks = [*files(node.machine.path("/var/lib/haven-data/shop.main"), "memory"),
             *files(glob.glob(node.machine.path("/var/lib/postgresql/*/main"))[0], "haven.mark")]
    trace = Trace(node)
    node.sh("haven restart")
    s.wait_redundant()
    running = s.servers(primary)
    s.sh(primary, "systemctl restart UNIT")
    wait_for(lambda: s.servers(primary) not in ([], running), 120, "the server has restarted")
    s.wait_redundant()
    s.c.haven("database", "restart", "shop", primary, timeout=400)
    calls = trace.end()
    to_core, to_helper = sent(calls, "haven-data", 3), received(calls, "haven-data", 3)
    save("database-helper", "Messages between haven-core and haven-data on a primary whose unit is restarted, and then its server.",
         [("settings", to_helper[0]), ("desired", first(to_helper, b'"lead"', b'"set":["alpha","beta"]')),
          ("observed", first(to_core, b'"leader"', b"streaming")), ("left", first(to_core, b'"left_on_request":true')),
          ("event", first(to_core, b'{"event"')), ("call", first(to_helper, b'{"call"')), ("report", first(to_core, b'{"report"'))])
    save("database-state", "haven-data's state file and marker on the primary %s." % primary, marks)


def test_database_unit(lab, servers):
    s = packaged_databases.Site(lab, servers, "mariadb", timing=NO_DEATH)
    node = s.c["alpha"]
    trace = Trace(node)
    node.sh("haven restart")
    s.wait_redundant()
    s.sh("alpha", "mariadb -e 'flush tables with read lock; do sleep(5)'; systemctl restart UNIT")
    s.sh("alpha", "haven database replay shop alpha until '2025-06-01 14:00:00 UTC' || true")
    s.wait_redundant()
    s.sh("alpha", "systemctl stop UNIT")
    calls = trace.end()
    to_core, to_helper = sent(calls, "haven-data", 3), received(calls, "haven-data", 3)
    save("database-unit", "Messages between haven-core and haven-data on a primary that is locked, restarted and stopped.",
         [("locked", first(to_core, b'"locked"')), ("suspended", first(to_core, b'"suspended"')),
          ("stopped", first(to_core, b'"out_of_service"')), ("moving", first(to_helper, b'"moving"')),
          ("replay", first(to_helper, b'"replay"'))])


def test_history(request, lab):
    p = Pair(request, lab, "postgresql", timing={"heartbeat": "200ms", "dead": "8s"})
    c, node = p.c, p.c["beta"]
    snapshot = Snapshot(node)
    snapshot.wait_outdated(witness=True)
    c.power_cut("beta")
    c.power_cut("alpha")
    snapshot.revert()
    c.witness.daemon.stop(60)
    c.power_on("beta")
    wait_for(node.status, 60, "havend answers")
    trace = Trace(node)
    c.witness.start()
    wait_for(lambda: b"suspect" in dict(files(node.state_dir + "-data", "shop.main/memory"))["shop.main/memory"], 60, "the record")
    wait_for(lambda: read_history(node)["lineage"] != snapshot.history["lineage"], 60, "the new lineage is saved")
    stored = [*files(node.state_dir, "cluster"), *files(node.state_dir + "-data", "shop.main/memory")]
    c.power_on("alpha")
    c.wait_status(lambda s: s["quorum"]["votes"] == 3, "beta votes again", timeout=60)
    p.wait_synchronous()
    wait_for(lambda: read_history(node)["witness"] > snapshot.history["witness"] + 2, 60, "the witness knows the new lineage")
    calls = trace.end()
    c.witness.daemon.stop(60)
    key = ciphers.read_key(c.key_path)
    heartbeats, to_witness = (packet_bodies(key, sent(calls, "haven-core"), name) for name in (b"lab", b"lab/witness"))
    save("history", "The files, packets and messages of beta, which was reverted to a snapshot, and the witness's marks afterward.",
         [*stored, *files(c.witness.state_dir, "lab.history"),
          ("heartbeat", next(body for body in heartbeats if dict(fields(body[48:]))[30][-1])),
          ("request", to_witness[-1]), ("reply", packet_bodies(key, received(calls, "haven-core"), b"lab/witness")[-1]),
          ("desired", first(received(calls, "haven-data", 3), b'"unconfirmed"')),
          ("observed", first(sent(calls, "haven-data", 3), b'"lineage"'))])


def build_with_release(directory, end, code):
    """Builds a program from the release's libraries, its source file with this end of a path, and `code`. Returns its path."""
    source = pathlib.Path(json.loads(pathlib.Path(build(), "meson-info/meson-info.json").read_bytes())["directories"]["source"])
    libraries = "-Wl,--start-group", *glob.glob(build() + "/src/**/*.a", recursive=True), "-Wl,--end-group", "-ljansson", "-lsodium"
    compiler = json.loads(pathlib.Path(build(), "meson-info/intro-compilers.json").read_bytes())["host"]["c"]["exelist"]
    run(*compiler, "-std=gnu2x", "-xc", "-", "-xnone", "-D_GNU_SOURCE", "-I", str(source / "src"),
        "-include", str(next(source.glob("src/**/" + end))), "-o", str(directory / "program"), *libraries, input=code)
    return str(directory / "program")


def test_superseded(tmp_path):
    """Only DRBD sets the member, so a program calls the release's encoder."""
    executable = build_with_release(tmp_path, "database/protocol.h", """#include <stdio.h>
        int main(void) {
                static struct data_settings s = {.node = {{.name = "alpha"}, {.name = "beta"}}, .self = 1};
                struct data_desired_state d = {.goal = DATA_GOAL_REPLICA, .epoch = {7, 129}, .set = 1, .order = 31, .superseded = true};
                char text[4096];
                fwrite(text, 1, data_desired_state_encode(&s, &d, text, sizeof(text)), stdout);
        }""")
    save("database-superseded", "The desired state of a DRBD replica whose peer has been promoted, from data_desired_state_encode().",
         [("desired", run(executable).encode())])


def test_drbd_handler(tmp_path):
    """The lab has no DRBD, so a program runs the release's side of haven-data."""
    executable = build_with_release(tmp_path, "drbd/handler_socket.c", """int main(int argc, char **argv) {
                struct drbd_handler_socket handler;
                alarm(60);
                for (drbd_handler_listen(&handler, argv[1]); !handler.split_brain; usleep(10000)) {
                        drbd_handler_accept_requests(&handler);
                        drbd_handler_reply_all(&handler, DRBD_FENCE_PEER_OUTDATED);
                }
        }""")
    path, address, entries = str(tmp_path / "trace"), str(tmp_path / "handler"), []
    with subprocess.Popen([executable, address]):
        for word in ("fence-peer", "split-brain"):
            run(*tracing.command(path), built("haven-drbd"), word, address, check=False)
            (reply, request), = tracing.connections(tracing.parse(path), word.encode())
            entries += [(word + "/request", request), (word + "/reply", reply)]
    save("drbd-handler", "The messages of 'haven-drbd WORD SOCKET' for an outdated peer and for a split brain.", entries)


def test_ipvs_services(tmp_path):
    """The lab has no IPVS, so a program calls the release's function."""
    executable = build_with_release(tmp_path, "director/saved_state.h", """#include <netinet/in.h>
        int main(int argc, char **argv) {
                static struct virtual_service s[] = {{.key = {AF_INET, IPPROTO_TCP, 80}}, {.key = {AF_INET6, IPPROTO_UDP, 53}},
                                                     {.key = {AF_INET6, .mark = 21}}};
                return ip_parse("10.77.0.111", &s[0].key.ip) || ip_parse("2001:db8::111", &s[1].key.ip) ||
                       director_save_services(argv[1], &(struct lb_table){.service = s, .count = 3});
        }""")
    run(executable, str(tmp_path / "services"))
    save("director-services", "The list of an IPVS director's services, from director_save_services().", files(tmp_path, "services"))


def test_replay_target(request, lab):
    db = Database(request, lab, "postgresql", 'delay = {"gamma=1h"}')
    db.wait_set("alpha", "beta")
    db.wait_text("gamma", "replicating from alpha")
    until = int(time.time()) + 1
    wait_for(lambda: time.time() > until + 1, 5, "that second has passed")
    db.insert("alpha", "later")
    db.wait_received("gamma", "alpha")
    db.c.haven("database", "replay", "shop", "gamma", "until", time.strftime("%F %T UTC", time.gmtime(until)), timeout=120)
    save("database-replay", "haven-data's file after 'haven database replay' until %s." % time.strftime("%F %T UTC", time.gmtime(until)),
         files(db.c["gamma"].state_dir + "-data/shop.main", "replay-target"))


def test_mysql(lab):
    c = mysql_cluster.make_cluster(lab, timing=NO_DEATH)
    c.start(timeout=600)
    mysql_cluster.ask(c.machine("alpha"), "create event shop.purge on schedule every 1 day disable do select 1")
    directory = c.machine("beta").path(mysql_cluster.DATA)
    wait_for(lambda: all(os.path.exists(directory + name) for name in ("/.haven/disabled-events", "/haven.mark")),
             600, "the replica's marks", 1)
    save("mysql-marks", "Files in the data directory of a MySQL replica, whose primary has the disabled event shop.purge.",
         files(directory, ".haven/group", ".haven/disabled-events"))


def test_mariadb_stream(lab):
    """The stream does not interpret its content, so echo takes the place of mariabackup."""
    machine, path = lab.add_node("alpha"), lab.directory + "/trace"
    machine.run("sh", "-ec", "mount -t tmpfs tmpfs /mnt; mkdir -p /mnt/from /mnt/to/.haven; head -c 8192 /dev/zero >/mnt/from/table.ibd")
    command = "env", "HAVEN_COPY=secret", built("haven-data-copy")
    receiver = machine.start("receiver", *command, "receive", "127.0.0.1", 3306, "/mnt/to", "keep", "/bin/true", "/bin/true")
    wait_for(lambda: ":3306" in machine.run("ss", "-Hltn").stdout, 30, receiver.output)
    machine.run(*tracing.command(path), *command, "send", "127.0.0.1", 3306, "/mnt/from", "/bin/echo", "the backup")
    (hello, stream), = tracing.connections(tracing.parse(path), b"\x1c\0\0\0\xff")
    save("mariadb-stream", "A full copy of a data directory of 8192 bytes, with the secret 'secret'.",
         [("receiver", hello), ("sender", stream)])


def test_redis_query(lab):
    machine = lab.add_node("alpha")
    machine.run("sh", "-ec", "mount -t tmpfs tmpfs /mnt; mkdir /mnt/primary /mnt/replica /mnt/orphan")
    servers = {"primary": [], "replica": ["--replicaof", "127.0.0.1", 7000], "orphan": ["--replicaof", "127.0.0.1", 1]}
    for port, (name, more) in enumerate(servers.items()):
        machine.start(name, "redis-server", "--port", 7000 + port, "--dir", "/mnt/" + name, "--unixsocket", "/mnt/%s/redis.sock" % name,
                      "--repl-diskless-sync-delay", 0, *more)

    def query(name):
        return machine.run("env", "OCF_RESKEY_rundir=/mnt/" + name, built("haven-agent"), "replica", "heartbeat:redis",
                           check=False).stdout.encode()
    wait_for(lambda: query("replica").startswith(b"1 ") and query("orphan").startswith(b"0 "), 60, lambda: str(query("replica")), 0.5)
    machine.run("redis-cli", "-p", 7000, "set", "key", "value")
    machine.run("redis-cli", "-p", 7000, "shutdown", "nosave")
    wait_for(lambda: query("replica").startswith(b"0 "), 60, "the replica has lost its primary", 0.5)
    save("agent-replication", "haven-agent's output for two Redis replicas without a primary, of which one has copied its data.",
         [("copied", query("replica")), ("empty", query("orphan"))])


def test_etcd(lab, cluster):
    etcd = Etcd(lab)
    etcd.start()
    c = cluster(timing=NO_DEATH, arbiter=etcd.arbiter())
    c.start(timeout=120)
    c.wait_status(lambda s: s["quorum"]["code"] == "quorum-redundant", "etcd has a vote", timeout=120)
    trace = Trace(c["alpha"])
    restart(c, c["alpha"])
    c.power_cut("beta")
    c.wait_node("beta", "offline", timeout=120)
    wait_for(lambda: c.haven("stop", "web", check=False).returncode == 0, 120, "alpha leads")
    calls = trace.end()
    request = [m for m in received(calls, "haven-etcd", 3) if m[8] == 2][-1]
    save("etcd", "alpha's last swap after beta has failed and the group web was stopped, and an earlier reply with a value.",
         [("request", request), ("reply", first(sent(calls, "haven-etcd", 3), b"HVRG"))])


def test_disk_helper(lab, cluster):
    path = lab.directory + "/arbiter.disk"
    c = cluster(timing=NO_DEATH, arbiter="arbiter disk { device = %s  dead = 10s  link = yes }" % path)
    run(haven_program(), "disk", "init", path, "-c", c.config_path("alpha"), "--nodes", "2")
    c.start(timeout=120)
    c.wait_status(lambda s: "responds in" in s["quorum"]["text"], "the disk answers")
    pid = c["alpha"].freeze()
    memory = memory_file(pid, "haven-disk")
    c["alpha"].thaw(pid)
    save("disk-helper", "The memory that haven-core and haven-disk share on alpha, with a heartbeat link on the disk.",
         [("memory", memory)])


def test_cloud_helper(lab, cluster):
    s = clouds.Site(lab, cluster, next(iter(clouds.BUILT_IN)), timing=NO_DEATH).start()
    trace = Trace(s.c["beta"])
    restart(s.c, s.c["beta"])
    s.c.move_when_fit("web", "beta")
    s.wait_served("beta")
    messages = [c for c in trace.end() if c.program == "haven-cloud" and c.fd in (0, 3) and c.file.startswith("socket:") and c.data]
    at = next(i for i, c in enumerate(messages) if c.name in tracing.READS and len(c.data) < 100)
    save("cloud-helper", "The messages with which beta's haven-cloud takes %s from an imitation of Hetzner's API." % s.cloud.address,
         zip(("request", "question", "permission", "reply"), (c.data for c in messages[at - 2:at + 2])))


def test_cloud_companions(lab, cluster):
    cloud = HetznerAlias(lab)
    cloud.add_address("10.77.0.112")
    s = clouds.Site(lab, cluster, cloud, body="address 10.77.0.112/32 { %s }" % cloud.settings(), timing=NO_DEATH).start()
    trace = Trace(s.c["beta"])
    restart(s.c, s.c["beta"])
    header = struct.pack("II", 2, 1)  # the version, and CLOUD_CHECK_ASSIGNABLE
    request = wait_for(lambda: next((m for m in received(tracing.parse(trace.path), "haven-cloud") if m.startswith(header)), None),
                       120, "beta checks whether it could take an address", 2)
    trace.end()
    save("cloud-companions", "A request to haven-cloud on a standby whose group has the alias IPs 10.77.0.111 and 10.77.0.112.",
         [("request", request)])


def test_lease_filter(cluster):
    """Needs bpftool. A later process reads only these two maps."""
    c = cluster(timing=NO_DEATH, service=None, groups=[group_text("web", ["alpha"], scenes.ADDRESS)])
    c.start()
    descriptors = "".join(path.read_text() for path in pathlib.Path("/proc/%d/fdinfo" % c["alpha"].pid("core")).iterdir())
    entries = []
    for number in sorted(set(re.findall(r"map_id:\s*(\d+)", descriptors))):
        name = json.loads(run("bpftool", "-j", "map", "show", "id", number))["name"]
        if name == "gate_guarded" or name.endswith(".bss"):
            element, = json.loads(run("bpftool", "-j", "map", "dump", "id", number))
            entries += [(name + "/" + part, bytes(int(byte, 16) for byte in element[part])) for part in ("key", "value")]
    save("lease-filter", "The maps of the lease filter on a node that has 10.77.0.111/24.", entries)


def test_director(lab, cluster):
    start_echo(lab.add_client())
    director = """director front { backend = nft  masquerade = yes
        pool farm { real 10.77.0.200:%d { weight = 5 }  real 10.77.0.202:80 { } }
        virtual 10.77.0.111:80 { pool = farm  scheduler = wrr  persistence = 5m } }""" % ECHO_PORT
    c = cluster(timing=NO_DEATH, service=None, groups=[group_text("lb", ["alpha", "beta"], scenes.ADDRESS, first=director)])
    for machine in c.machines():
        machine.run("sysctl", "-qw", "net.ipv4.ip_forward=1")
    c.start()
    c.wait_group("lb", "alpha")
    trace = Trace(c["alpha"])
    c.haven("drain", "10.77.0.202:80")
    wait_for(lambda: b"\nend\n" in b"".join(received(tracing.parse(trace.path), "haven-nft", 0)), 60, "haven-nft runs", 1)
    save("director", "The input of haven-nft after 'haven drain 10.77.0.202:80', and the director's files in the run directory.",
         [("input", b"".join(received(trace.end(), "haven-nft", 0))), *files(c["alpha"].run_dir, "director.*")])


@pytest.mark.parametrize("name", ["inspection", "inspection-capabilities"])
def test_description(servers, name):
    c = scenes.application_pair(servers, (scenes.CAPABILITY + "/etc/app/app.conf") * (name != "inspection"))
    c.start(timeout=120)
    c.wait_group("web", "alpha")
    trace = Trace(c["beta"])

    def exchanges():
        calls = [call for call in tracing.parse(trace.path) if call.program == "haven-inspect"]
        for pid in {call.pid for call in calls}:
            own = [call for call in calls if call.pid == pid]
            request, reply = b"".join(received(own, "haven-inspect", 0)), b"".join(sent(own, "haven-inspect", 3))
            if b"plugin" in request and b"TCP 80" in request and reply.endswith(b"}"):
                return [("request", request), ("reply", reply)]
        return None
    entries = wait_for(exchanges, 300, "beta compares itself with alpha", 5)
    trace.end()
    save(name, "A run of haven-inspect on the standby beta. The request contains the description of alpha.", entries)


def test_join(servers):
    c = servers()
    c.reconfigure(re.sub(r"(?m)^ *key = .*\n", "", c.text))
    for server in c.server.values():
        server.wait_up()
    c["beta"].sh("rm -r /etc/haven; systemctl daemon-reload")
    invitation = Invitation(c["alpha"])
    c["beta"].sh(" ".join(tracing.command("/var/tmp/trace")) + " " + invitation.line)
    assert invitation.end() == 0
    calls = tracing.parse(c.machine("beta").path("/var/tmp/trace"))
    (inviter, joiner), = tracing.connections(calls, b"haven join")
    save("join", "The connection on which beta joins alpha, with the token and beta's private key.",
         [("token", invitation.word.encode()), ("joiner-key", private_key(calls, joiner[16:48])), ("joiner", joiner), ("inviter", inviter)])


@pytest.mark.parametrize("name", local_formats.SCENES)
def test_local_formats(request, name):
    save(name, "The result of local_formats.observe().", local_formats.observe(name, request))
