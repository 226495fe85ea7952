"""No process of haven crashes when a resource or a check of any type is added to a running group, changed, reordered or removed.

`make test-full` repeats this file with the sanitizers, which also find a use of freed memory that happens to work."""
import os
import pathlib
import re
import shutil
import sys

import pytest

import databases_haven
import gluster_cluster
import shared_disks
from lab import pages, wait_for
from lab.haven import NO_DEATH, haven_program
from lab.nodes import sh
from lab.routing import PROGRAMS, VIP, RoutedNetwork
from lab.server import SLEEP
from lab.tools import ROOT, build, run
from lab.witness import Witness
from ocf_agents import AGENTS
from reconfiguration import NEIGHBORS, PATIENCE, POISON, Reconfiguration, Resource, exercise

attach = shared_disks.attach

CHECKS_MAX = 8  # in one group
SCRIPT = """#!/bin/sh
case $1 in
start) : >/run/script;;
stop) rm -f /run/script;;
status) [ -e /run/script ] || exit 3;;
esac
"""


def database(engine):
    return Resource(databases_haven.ALL_ENGINES[engine].resource.replace("}", "%s }"), ["hang-timeout = 1m", "port = 5599"], is_first=True)


# The first word of a key is the type. The last change replaces or restarts the resource, if the type has such a setting.
RESOURCES = {
    "address": Resource("address 10.77.0.150/24 { device = front  %s }", ["announce-interval = 5s", "mac = 02:00:00:00:01:01"]),
    "address bgp": Resource("address %s/32 { device = lo  bgp = bird  %%s }" % VIP, ["bgp-sessions = up"]),
    "anycast": Resource("anycast %s { bgp = bird  %%s }" % VIP, ["bgp-sessions = up"], everywhere=True),
    "director": Resource("director front { backend = nft  pool farm { real 10.77.0.254:80 { }  check tcp { } }\n"
                         " virtual 10.77.0.111:80 { pool = farm }  %s }", ["virtual 10.77.0.111:81 { pool = farm }", "sweep = yes"]),
    "filesystem": Resource("filesystem /mnt/data { device = /run/disk  %s }", ["stop-timeout = 2m", "options = noatime"]),
    "gluster": Resource("gluster pictures { mount = /var/pictures  %s }", ["stop-timeout = 5m", "options = acl"], everywhere=True),
    "mariadb": database("mariadb"),
    "mirror": Resource("mirror /mnt/data { %s }", ["loss = 9s", "port = 7000"]),
    "mysql": database("mysql"),
    "nfs": Resource("nfs home { export = /mnt/data  state = /mnt/state  %s }", ["read-only = yes", "port = 2050"]),
    "ocf": Resource("ocf thing { agent = heartbeat:Dummy  state = /run/thing  %s }", ["monitor-interval = 1s", "fake = other"]),
    "ocf promotable": Resource("ocf thing { agent = heartbeat:Stateful  state = /run/thing  promotable = yes  %s }",
                               ["monitor-interval = 1s", "notify_delay = 0"]),
    "postgresql": database("postgresql"),
    "process": Resource('process app { command = "/usr/bin/sleep 1d"  %s }', ["stop-timeout = 2m", "stop-signal = INT"]),
    "realserver": Resource("realserver 10.77.0.150 { %s }", ["device = back"], everywhere=True),
    "script": Resource("script app { command = /mnt/script  %s }", ["status-interval = 1s", "warm = yes"]),
    "service": Resource("service app { %s }", ["stop-timeout = 2m", "warm = yes"]),
}
IN_GUESTS = {"drbd": "tests/guest/test_drbd_reconfiguration.py", "volume": "tests/guest/test_replicated_volume.py",
             "compose": "tests/fresh/test_compose.py"}
NEEDS = {"address bgp": PROGRAMS["bird"], "anycast": PROGRAMS["bird"], "director": os.path.join(build(), "bin", "haven-nft"),
         "gluster": "glusterd", "nfs": "ganesha.nfsd", "ocf": AGENTS + "/Dummy", "ocf promotable": AGENTS + "/Stateful"}

# Port 80 accepts connections and never answers, so most probes are in progress when their check changes.
SILENT = "address = 127.0.0.1  port = 80"
CHECKS = {
    "command": 'command = "/usr/bin/sleep 1"',
    "disk": "path = /",
    "dns": SILENT + "  query = example.org",
    "file": "path = /etc/passwd",
    "ftp": SILENT,
    "heartbeat": "path = /etc/passwd",
    "http": "url = http://127.0.0.1/",
    "http curl": "url = https://127.0.0.1:80/",
    "icmp": "address = 127.0.0.1",
    "imap": SILENT,
    "interface": "device = front",
    "ldap": SILENT,
    "load": "percent = 1000",
    "mirror": "address = 127.0.0.1  path = /mnt",
    "mysql": SILENT + "  user = nobody",
    "pop3": SILENT,
    "postgresql": SILENT + "  user = nobody",
    "process": "program = sleep",
    "radius": SILENT + "  user = nobody  secret = secret",
    "redis": SILENT,
    "sip": SILENT + "  transport = tcp",
    "smtp": SILENT,
    "systemd": "unit = dbus",
    "tcp": SILENT + "  expect = never",
    "tls": SILENT,
    "trap": "group = trial  service = trial  within = 1s",
}


def listed_types(name):
    text = pathlib.Path(ROOT, "src/config", name).read_text(encoding="utf-8")
    return {constant.lower() for constant in re.findall(r"^\w+\([A-Z]+_(\w+),", text, re.MULTILINE)}


def test_every_type_has_a_row():
    assert listed_types("resource_list.def") == {key.split()[0] for key in [*RESOURCES, *IN_GUESTS]}
    assert listed_types("check_list.def") == {key.split()[0] for key in CHECKS}
    assert all(os.path.exists(os.path.join(ROOT, path)) for path in IN_GUESTS.values())


def witnessed_pair(lab, cluster):
    """Groups with exclusive data need a witness."""
    witness = Witness(lab)
    c = cluster(service=None, timing=NO_DEATH, arbiter=witness.arbiter())
    for node in c.nodes.values():
        node.wrap = POISON
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    witness.start()
    return c


def install_database(lab, engine):
    if databases_haven.missing(engine):
        pytest.skip(databases_haven.missing(engine))
    for name in ("alpha", "beta"):
        databases_haven.ALL_ENGINES[engine].install(databases_haven.make_server(lab, engine, name), {})
    databases_haven.ALL_ENGINES[engine].use(lab.machines["alpha"])


def prepare_pair(lab, cluster, attach, key):
    if key in databases_haven.ALL_ENGINES:
        install_database(lab, key)
        return witnessed_pair(lab, cluster)
    c = witnessed_pair(lab, cluster)
    for name in c.nodes:
        sh(c, name, "mount -t tmpfs none /mnt; mkdir /mnt/data; echo 127.0.0.1 localhost %s >/run/hosts\n"
                    "mount --bind /run/hosts /etc/hosts" % name)
        c.machine(name).run("sh", "-c", "cat >/mnt/script; chmod +x /mnt/script", input=SCRIPT)
        if key in ("filesystem", "nfs"):
            sh(c, name, "ln -s %s /run/disk" % attach("disk" if key == "filesystem" else name))
        if key == "nfs":
            sh(c, name, "mount /run/disk /mnt/data")
    if "bgp" in RESOURCES[key].section:
        RoutedNetwork(lab, c.machines()).start()
    return c


@pytest.mark.parametrize("key", RESOURCES, ids=lambda key: key.replace(" ", "-"))
def test_resource(request, lab, attach, key):
    if key in NEEDS and not shutil.which(NEEDS[key]):
        pytest.skip(NEEDS[key] + " is not installed")
    if key == "gluster":
        c = request.getfixturevalue("servers")(nodes=3, timing=NO_DEATH, var="256M", prepare=gluster_cluster.PREPARE)
    elif key == "service":
        c = request.getfixturevalue("servers")(timing=NO_DEATH, units={"app": SLEEP})
    else:
        c = prepare_pair(lab, request.getfixturevalue("cluster"), attach, key)
    c.start(timeout=PATIENCE)
    exercise(c, RESOURCES[key])


@pytest.mark.parametrize("engine", databases_haven.ALL_ENGINES)
def test_group_moves_to_the_data_of_an_added_database(lab, cluster, engine):
    """Only alpha has data, and the group runs on beta."""
    install_database(lab, engine)
    c = witnessed_pair(lab, cluster)
    c.start(timeout=PATIENCE)
    trial = Reconfiguration(c)
    trial.apply(NEIGHBORS[:1])
    c.move_when_fit("trial", "beta")
    trial.apply([RESOURCES[engine].section % "", NEIGHBORS[0]])
    assert c.owner("trial") == "alpha"
    assert "full copy" not in c["alpha"].log()


@pytest.mark.parametrize("first", range(0, len(CHECKS), CHECKS_MAX - 1))
def test_checks(lab, servers, first):
    """One more check stays throughout, so that haven-checker has no reason to exit."""
    keys = list(CHECKS)[first:first + CHECKS_MAX - 1]
    pages.set_mode(lab.directory + "/mode", "hang")
    c = servers(timing=NO_DEATH, units={"silent": "[Service]\nExecStart=%s -I %s 80 %s/mode\n" % (
        sys.executable, pages.__file__, lab.directory)}, prepare="systemctl start silent")
    c.start()
    trial = Reconfiguration(c)

    def apply(order, timeout="1s"):
        """Returns when each check has a result."""
        names = [key.replace(" ", "-") for key in order]
        trial.apply(NEIGHBORS, ["check file { name = constant  path = /etc/passwd }"] + [
            "check %s { name = %s  %s  report-only = yes  %s }" % (
                key.split()[0], name, CHECKS[key], "" if key == "trap" else "interval = 1s  fall = 1  rise = 1  timeout = " + timeout)
            for key, name in zip(order, names)])

        def output():
            return c[c.owner("trial")].haven("checks", check=False).stdout

        wait_for(lambda: sorted(re.findall(r"(\S+) +(?:up|down) ", output())) == sorted(["constant", *names]), 60, output, 0.2)
        return c.machine(c.owner("trial")).pids("haven-checker")[0]

    checker = apply([])
    for order, timeout in ((keys, "1s"), (keys, "900ms"), (keys[::-1], "900ms"), (keys[::2], "900ms"), ([], ""), (keys, "1s")):
        assert apply(order, timeout) == checker
    trial.remove_group()
    trial.finish()
