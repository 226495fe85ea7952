"""Observes the formats that describe a node's running processes, descriptors and devices.

Such a sample cannot be replayed, because what it describes is gone. The present release must instead write the same text in the same
scene, apart from the numbers. Each scene also makes that release read what it has written."""
import glob
import inspect
import os
import pathlib
import re
import shutil

import pytest

import recordings
import scenes
from lab import daemons, wait_for
from lab.haven import NO_DEATH, group_text, haven_program, run
from lab.routing import PROGRAMS, VIP, RoutedNetwork
from lab.tools import build
from lab.upgrades import restart
from tracing import Trace, parse, received, sent

PAIR = ["alpha", "beta"]


def mask(data):
    """Replaces each decimal or hexadecimal number."""
    return re.sub(rb"\b[0-9a-f]*\d[0-9a-f]*\b|\d+", b"N", data)


def files(directory, *patterns):
    """Each pattern must match."""
    for pattern in patterns:
        paths = sorted(glob.glob(pattern, root_dir=directory))
        assert paths, "%s is not among %s" % (pattern, os.listdir(directory))
        yield from ((path, pathlib.Path(directory, path).read_bytes()) for path in paths)


def invocation(calls, program, word=None):
    """The arguments and haven's variables of the program's last start with this argument."""
    *_, strings = (c.strings[2:] for c in calls if c.name == "execve" and c.strings[0].endswith(b"/" + program.encode())
                   and word in (None, *c.strings))
    count = next((i for i, string in enumerate(strings) if re.match(rb"[A-Za-z_]\w*=", string)), len(strings))
    yield program + "/arguments", b"\0".join(strings[:count])
    yield from ((program + "/variable", s) for s in strings[count:] if s.startswith((b"OCF_RESKEY_", b"HAVEN_TAKE_OVER=")))


def processes(cluster):
    app = 'process app { command = "/bin/sleep infinity"  user = nobody  directory = /usr }'
    c = cluster(timing=NO_DEATH, service=None, groups=[group_text("web", PAIR, scenes.ADDRESS, failback="manual", first=app)])
    c.start()
    c.move_when_fit("web", "beta")
    alpha, trace = c["alpha"], Trace(c["alpha"])
    command = haven_program(), "-s", alpha.socket
    c.move_when_fit("web", "alpha")
    pids = alpha.machine.pids("sleep")
    alpha.machine.run(*command, "lock", "reports", "--", "true")
    restart(c, alpha)
    calls = trace.end()
    yield from invocation(calls, "haven-guard")
    yield from invocation(calls, "havend")
    yield "lock/request", next(m for m in received(calls, "haven-core") if m.startswith(b'{"lock"'))
    yield "lock/reply", next(m for m in sent(calls, "haven-core") if m.startswith(b'{"lock"') and b"held" in m)
    yield from files(alpha.run_dir, "havend.lock", "process.*")
    daemons.forget(alpha.machine, "havend")
    wait_for(lambda: alpha.haven("detach", check=False).returncode == 0, 30, "the lock is free, and the node detaches")
    yield from files(alpha.state_dir, "detached")
    wait_for(lambda: not alpha.running(), 30, "havend has exited")
    alpha.start()
    c.wait_well()
    assert alpha.machine.pids("sleep") == pids


def agents(cluster, attach, switch):
    c = switch.cluster = cluster(timing=NO_DEATH, arbiter="none", service=None, extra=switch.text(), groups=[
        "group files { nodes = {alpha, beta}  failback = manual  filesystem /run/files { device = /run/disk  type = ext4 } }\n",
        "group db { nodes = {alpha, beta}  failback = manual  ocf it { agent = heartbeat:Stateful  promotable = yes } }\n"])
    for machine in c.machines():
        machine.run("sh", "-ec", "mkdir /run/files; ln -s $0 /run/disk", attach("disk"))
    c.start(timeout=120)
    for group in ("files", "db"):
        c.move_when_fit(group, "beta")
    trace = Trace(c["alpha"])
    for group in ("files", "db"):
        c.move_when_fit(group, "alpha")
    calls = trace.end()
    yield from invocation(calls, "haven-mount", b"start")
    yield from files(c["alpha"].run_dir, "filesystem.*")
    request, reply = [call.data for call in calls if call.program.startswith("crm_") and call.file.startswith("socket:") and call.data][-2:]
    yield from (("haven-crm/request", request), ("haven-crm/reply", reply))
    restart(c, c["alpha"])
    c.move_when_fit("files", "beta")


def addresses(lab, cluster):
    if not os.path.exists(PROGRAMS["bird"]):
        pytest.skip("BIRD is not installed")
    c = cluster(nodes=3, timing=NO_DEATH, arbiter="none", service=None, groups=[
        "group web { nodes = alpha  address %s/32 { bgp = bird } }\n" % VIP,
        "group real { nodes = alpha  realserver 10.77.0.112 { device = front } }\n"])
    run(haven_program(), "keygen", c.key_path)
    network, alpha = RoutedNetwork(lab, [c.machine("alpha")], "bird", False), c["alpha"]
    network.start()
    c.start(timeout=120)
    network.wait_routes(VIP, "alpha")
    trace = Trace(alpha)
    restart(c, alpha)
    c.wait_status(lambda s: "announced by" in str(s["groups"]), "BIRD has answered", ["alpha"])
    calls = trace.end()
    yield from invocation(calls, "haven-bgp")
    yield "haven-bgp/reply", sent(calls, "haven-bgp", 1)[-1]
    yield from files(alpha.run_dir, "realserver")
    c.haven("stop", "real")
    wait_for(lambda: alpha.machine.run("sysctl", "-n", "net.ipv4.conf.front.arp_ignore").stdout == "0\n", 30, "the setting is restored")
    alpha.machine.run("sh", "-c", "cat >/run/new.conf", input=c.text + "# changed\n")
    alpha.machine.run(haven_program(), "-s", alpha.socket, "apply", "--confirm", "1h", "/run/new.conf")
    yield from files(alpha.run_dir, "apply.deadline")


PROBES = {"file": "path = /run/none  age = 1h  size = 1", "heartbeat": "path = /run/none  age = 5s", "load": "percent = 10000  minutes = 5",
          "disk": "path = /run/none  free = 10  inodes = 5  space = 1M", "process": "program = none  least = 2",
          "interface": "device = none  speed = 100", "systemd": "unit = none.service"}


def probes_and_pills(lab, cluster):
    disk = lab.directory + "/pills.disk"
    checks = "".join("service %s { check %s { %s  interval = 2s } }\n" % (kind, kind, settings) for kind, settings in PROBES.items())
    c = cluster(timing=NO_DEATH, service=None, groups=[group_text("web", ["alpha"], scenes.ADDRESS)], extra="""
        watch local { hosts = 127.0.0.1  on = "group web"\n%s}
        watchdog { device = %s/watchdog }
        fence pill { agent = disk  node = {alpha, beta}  option = "device=%s" }\n""" % (checks, lab.directory, disk))
    scenes.set_key(c, dict(recordings.load("4301bd2a/mirror-stream.txt"))["cluster-key"])
    run(haven_program(), "disk", "init", disk, "-c", c.config_path("alpha"))
    c.start()
    trace = Trace(c["alpha"])
    restart(c, c["alpha"])
    wait_for(lambda: len(set(map(mask, sent(parse(trace.path), "haven-look", 1)))) >= 5 and "no armed watchdog" in str(c["alpha"].status()),
             60, "the probes have run, and haven-pill has answered", 2)
    calls = trace.end()
    for kind in PROBES:
        yield from invocation(calls, "haven-look", kind.encode())
    yield "haven-look/reply", next(reply for reply in sent(calls, "haven-look", 1) if b"/run/none" in reply)
    yield from invocation(calls, "haven-pill")
    yield "haven-pill/keys", received(calls, "haven-pill", 3)[0]


SCENES = {"local-processes": processes, "local-agents": agents, "local-addresses": addresses, "local-probes": probes_and_pills}


def observe(name, request):
    """Returns the (label, bytes) pairs of the scene. LAB, BUILD and CGROUP stand for the directories of this computer."""
    if not shutil.which("strace"):
        pytest.skip("strace is not installed")
    lab, scene = request.getfixturevalue("lab"), SCENES[name]

    def generalize(data):
        data = data.replace(lab.directory.encode(), b"LAB").replace(os.path.realpath(build()).encode(), b"BUILD")
        return re.sub(rb"/sys/fs/cgroup[^\0\n ]*?(?=/haven\.)", b"CGROUP", data)
    return [(label, generalize(data)) for label, data in scene(*map(request.getfixturevalue, inspect.signature(scene).parameters))]
