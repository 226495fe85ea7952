"""Servers with a disk that both nodes see, as docs/agents.md and docs/from-heartbeat.md show them, typed word by word:

    ```file     # alpha, added to /etc/haven/haven.conf: and what stands in it
    ```sh       alpha# or both# COMMAND: each must end well"""
import os
import re
import shutil
import sys

import pytest

from lab import wait_for
from lab.configs import take
from lab.guides import commands
from lab.tools import ROOT, run
from lab.units import unit_of_debian
from ocf_agents import needs_agents

ADDRESS = "10.77.0.150"
HERE = {"10.0.0.111": ADDRESS, "10.0.0.0/24": "10.77.0.0/24", "10.0.0.3": ADDRESS,
        "/dev/disk/by-id/wwn-0x5000c500a1b2c3d4": "/var/disk", "/dev/sdb1": "/var/disk"}
INITIATOR = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "initiator.py")
HA_CF = """keepalive 200ms
deadtime 1
initdead 3
udpport 6940
ucast front %s
ucast front %s
auto_failback on
node node1 node2
"""
MYSQL = """[Service]
Type=notify
ExecStart=/usr/sbin/mariadbd --no-defaults --user=mysql --datadir=/data/mysql --socket=/data/mysql/socket --skip-grant-tables \
 --innodb-log-file-size=4M --skip-name-resolve
"""


@pytest.fixture
def array(lab):
    """array(c, *words): a disk on which mkfs made a file system by these words, if any. Each server has its own way to it, and
    a cache of its own."""
    if not run("losetup", "-f", check=False):
        pytest.skip("there are no loop devices")
    image, made = os.path.join(lab.directory, "array"), []

    def attach(c, *words):
        run("truncate", "-s", "200M", image)
        if words:
            run("mkfs.ext4", "-q", *words, image)
        for server in c.server.values():
            made.append(run("losetup", "-f", "--show", image).strip())
            os.symlink(made[-1], server.root + "/var/disk")

    yield attach
    for device in made:
        run("losetup", "-d", device, check=False)


def section(page, heading):
    """What a page says there, with the lab's names of things."""
    with open(os.path.join(ROOT, "docs", page), encoding="utf-8") as f:
        text = f.read() + "\n## "
    begin = text.index("\n## %s\n" % heading) + 1
    text = text[begin:text.index("\n## ", begin)]
    for word, real in HERE.items():
        text = text.replace(word, real)
    return text


def play(c, text):
    for kind, body in re.findall(r"^```(\w+)\n(.*?)^```$", text, re.MULTILINE | re.DOTALL):
        if kind == "file":
            c.guard.add(ADDRESS)
            c.configure("alpha", c.text + body.split("\n", 1)[1])
            continue
        for where, command in commands(body.splitlines()):
            for node in c.nodes.values() if where == "both" else [c[where]]:
                node.sh(command)


@needs_agents
@pytest.mark.skipif(not shutil.which("tgtd"), reason="tgt is not installed")
def test_a_disk_over_iscsi_keeps_what_it_has_acknowledged(lab, servers, switch, array):
    c = servers(groups=[], extra=switch.text(), units={"tgt": unit_of_debian("tgt")}, prepare="mkdir -p /run/lock /run/tgtd; "
                "[ -e /var/run ] || ln -s /run /var/run")
    switch.cluster, client = c, lab.add_client()
    array(c)
    c.start(wait=False)
    text = section("agents.md", "Disks over iSCSI")
    play(c, text)
    c.wait_group("san", "alpha", timeout=60)
    target = ADDRESS, re.search(r" iqn = (\S+)", text).group(1)
    writer = client.start("initiator", sys.executable, INITIATOR, "write", *target)

    def written():
        return writer.output().split("\n")[:-1]

    def goes_on(where):
        before = len(written())
        wait_for(lambda: len(written()) > before + 20, 60, lambda: "blocks are written on %s: %s" % (where, written()[-3:]))

    goes_on("alpha")
    # The lab's power cut closes the disk, which flushes its cache. Therefore ask tgt how it writes.
    assert "Backing store flags: sync" in c["alpha"].sh("tgtadm --lld iscsi --op show --mode target").stdout
    c.haven("move", "san", "beta")
    c.wait_group("san", "beta", timeout=60)
    goes_on("beta")
    assert not c.machine("alpha").pids("tgtd"), "haven starts and stops the daemon"
    c.power_cut("beta")
    c.wait_group("san", "alpha", names=["alpha"], timeout=60)
    goes_on("alpha again")
    writer.stop()
    there = client.run(sys.executable, INITIATOR, "read", *target, len(written())).stdout.split()
    assert there == written(), "no acknowledged block is lost"


@pytest.mark.skipif(not shutil.which("mariadbd"), reason="mariadb is not installed")
def test_an_old_line_of_haresources_works_as_a_group(lab, servers, switch, array):
    old, new = re.findall(r"(?:^    .*\n)+", section("from-heartbeat.md", "A disk and a database"), re.MULTILINE)
    c = servers(["node1", "node2"], units={"mysql": MYSQL})
    switch.cluster, client = c, lab.add_client()
    data = os.path.join(lab.directory, "data")
    os.chmod(lab.directory, 0o711)
    run("install", "-d", data)
    run("install", "-d", data + "/mysql", "-o", "mysql")
    run("env", "TMPDIR=%s/mysql" % data, "mysql_install_db", "--no-defaults", "--user=mysql", "--datadir=%s/mysql" % data,
        "--skip-test-db", "--innodb-log-file-size=4M")
    array(c, "-d", data)
    addresses = tuple(m.address["front"] for m in c.machines())
    for server in c.server.values():
        os.makedirs(server.root + "/etc/ha.d", exist_ok=True)
        server.write("etc/ha.d/ha.cf", HA_CF % addresses)
        server.write("etc/ha.d/haresources", old[4:])
        server.write("etc/hosts", "127.0.0.1 localhost\n%s node1\n%s node2\n" % addresses)
        server.wait_up()
    text = c["node1"].sh("haven import heartbeat", check=False).stdout
    assert re.sub("^    ", "", new, flags=re.MULTILINE) in text
    take(c, text + switch.text(["node1", "node2"]))
    c.guard.add(ADDRESS)
    c.start()

    def ask(words):
        return client.run("mariadb", "--no-defaults", "--skip-ssl", "-h", ADDRESS, "-Ne", words, check=False).stdout.split()

    wait_for(lambda: ask("select 1") == ["1"], 60, "the database answers")
    assert ask("create database shop; create table shop.t (n int); insert into shop.t values (7); select n from shop.t") == ["7"]
    c.power_cut("node1")
    wait_for(lambda: ask("select n from shop.t") == ["7"], 60, "it answers from node2, with its data")
