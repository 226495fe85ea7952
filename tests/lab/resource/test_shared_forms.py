"""The forms in which a disk array is shared, by the very files of docs/examples, with PostgreSQL and an NFS server on the disks. Of an
example only what a lab has not is replaced: addresses, disks, serial lines and the power switch. docs/shared-disk.md is typed into the
first one, word by word:

    ```file     # both, added to PATH: and what is written there
    ```sh       alpha#, beta# or both# COMMAND: each must end well
    ```look     likewise, asked again until it does
    <!-- lab: power_cut alpha -->    what a hand does"""
import os
import re
import shutil
import socket
import struct

import pytest

from database_tutorial import GENERATOR, install_postgresql
from lab import SerialCable, wait_for
from lab.guides import commands
from lab.haven import NAMES, haven_program
from lab.rtnl import socket_in
from lab.switch import Switch
from lab.tools import PG_VERSION, ROOT, run, with_installed_postgresql

pytestmark = [pytest.mark.memory,
              pytest.mark.skipif(not os.path.exists(GENERATOR) or not shutil.which("ganesha.nfsd"),
                                 reason="needs PostgreSQL as Debian has it, and nfs-ganesha")]
DISK = "/dev/disk/by-id/wwn-0x5000c500a1b2c3d"  # and a digit
STEP = re.compile(r"^```(\w+)\n(.*?)^```$|^<!-- lab: (\w+) (\w+) -->$", re.MULTILINE | re.DOTALL)


class Form:
    """Servers with what an example wants of them, haven not started."""

    def __init__(self, lab, servers, example, nodes):
        self.lab, self.switch, self.cables, self.devices = lab, Switch(lab), {}, []
        self.c = servers(nodes, groups=[], prepare="mkdir -p /run/lock; [ -e /var/run ] || ln -s /run /var/run")
        self.switch.cluster, self.client = self.c, lab.add_client()
        with open(os.path.join(ROOT, "docs", "examples", example + ".conf"), encoding="utf-8") as f:
            text = f.read().replace("/dev/disk/by-id/wwn-0x60014054a5b6c7d8", os.path.join(lab.directory, "vote"))
        self.text = self.for_the_lab(text)
        for address in re.findall(r"^\s*address\s+([0-9.]+)/", self.text, re.MULTILINE):
            self.c.guard.add(address)
        for digit in sorted(set(re.findall(DISK + r"(\d)", text))):
            self.add_disk(digit)
        for server in self.c.server.values():
            server.wait_up()
            server.sh("systemctl daemon-reload\n" + self.c.prepare)

    def add_disk(self, digit):
        """Each server has its own way to it, and a cache of its own."""
        image = os.path.join(self.lab.directory, "disk" + digit)
        run("truncate", "-s", "400M", image)
        for server in self.c.server.values():
            self.devices.append(run("losetup", "-f", "--show", image).strip())
            os.symlink(self.devices[-1], server.root + "/var/disk" + digit)

    def here(self, text):
        """What the page and the examples call these."""
        text = re.sub(DISK + r"(\d)", r"/var/disk\1", with_installed_postgresql(text)).replace("/srv/", "/var/srv/")  # / is everybody's
        return text.replace("10.0.0.254", self.lab.gateway()).replace("10.0.0.", "10.77.0.")

    def for_the_lab(self, text):
        for i, name in enumerate(self.c.nodes):
            machine = self.c.machine(name)
            text = text.replace("{10.0.0.%d, 192.168.7.%d}" % (i + 1, i + 1), "{%(front)s, %(back)s}" % machine.address)
        text = re.sub(r"key += /etc/haven/key", "key = " + self.c.key_path, text)
        text = re.sub(r'"(%s)=\d"' % "|".join(NAMES), r'"\1=\1"', text.replace("fence_apc", self.switch.agent))
        parts = re.split(r"^node (\w+)", text, flags=re.MULTILINE)
        for i in range(1, len(parts), 2):
            parts[i + 1] = re.sub(r"/dev/ttyS\d( \w+)?", lambda m, name=parts[i]: self.plug_in(name, m.group(1)), parts[i + 1])
            parts[i] = "node " + parts[i]
        return self.here("".join(parts))

    def plug_in(self, name, to):
        """One end of a serial cable; of two machines nobody says which is the other."""
        other = to.strip() if to else next(n for n in self.c.nodes if n != name)
        pair = tuple(sorted((name, other)))
        if pair not in self.cables:
            self.cables[pair] = SerialCable(self.lab, *pair)
        return self.cables[pair].end[name] + (to or "")

    def make_database(self, name, place, disk, nodes):
        """A new one on the disk, that each of the nodes knows how to start."""
        first = self.c[nodes[0]]
        first.sh("""mkfs.ext4 -q -O mmp -E mmp_update_interval=1 %(disk)s; mkdir -p %(place)s; mount %(disk)s %(place)s
            pg_createcluster --start-conf manual -d %(place)s/postgresql %(version)s %(name)s -- --no-sync
            echo "listen_addresses = '*'" >>/etc/postgresql/%(version)s/%(name)s/postgresql.conf
            echo host all all samenet trust >>/etc/postgresql/%(version)s/%(name)s/pg_hba.conf
            umount %(place)s""" % {"name": name, "place": place, "disk": disk, "version": PG_VERSION})
        for node in nodes[1:]:
            to = self.c.server[node].root + "/etc/postgresql/" + PG_VERSION
            os.makedirs(to, exist_ok=True)
            run("cp", "-a", "%s/etc/postgresql/%s/%s" % (self.c.server[nodes[0]].root, PG_VERSION, name), to)

    def start(self):
        self.configure()
        for node in self.c.nodes.values():
            node.sh("install -m 600 /dev/null /etc/haven/switch-password; echo secret >/etc/haven/switch-password; haven init")
            node.start()
        self.c.wait_well(90)

    def configure(self):
        self.c.reconfigure(self.text)
        if not os.path.exists(self.c.key_path):
            run(haven_program(), "keygen", self.c.key_path)

    def move(self, group, node):
        if self.c.owner(group) != node:
            self.c.move_when_fit(group, node)

    def power_on(self, name):
        self.switch.release(name)
        self.c.power_on(name)

    def ask(self, host, query, port=5432):
        """Repeats a client's query to 10.0.0.HOST until it succeeds, and returns the result."""
        said = []

        def succeeds():
            said.append(self.client.run("psql", "-XqAt", "host=10.77.0.%d port=%d user=postgres connect_timeout=5" % (host, port),
                                        "-c", query, check=False))
            return said[-1].returncode == 0
        wait_for(succeeds, 90, lambda: said[-1].stderr, 0.5)
        return said[-1].stdout.split()

    def fill(self, host, port=5432):
        self.ask(host, "create table t (n int); insert into t values (7)", port)

    def wait_serving(self, group, node, host, port=5432):
        """Waits until the group runs on the node, and a client finds the row of fill()."""
        self.c.wait_group(group, node, names=[node], timeout=90)
        assert self.ask(host, "select n from t", port) == ["7"]

    def file_handle(self, host, path):
        """Returns the handle that an NFS client gets for a directory. A mount survives only if the handle stays the same."""
        names = [name.encode() for name in self.here(path).split("/")[1:]]
        call = struct.pack(">19I", 1, 0, 2, 100003, 4, 1, 1, 20, 0, 0, 0, 0, 0, 0, 0, 0, 0, len(names) + 2, 24)  # PUTROOTFH
        call += b"".join(struct.pack(">2I", 15, len(name)) + name + bytes(-len(name) % 4) for name in names)  # LOOKUP
        call += struct.pack(">I", 10)  # GETFH
        with socket_in(self.client.netns_path, socket.AF_INET, socket.SOCK_STREAM) as s, s.makefile("rb") as stream:
            s.settimeout(60)
            s.connect(("10.77.0.%d" % host, 2049))
            s.sendall(struct.pack(">I", 0x80000000 | len(call)) + call)
            reply = stream.read(struct.unpack(">I", stream.read(4))[0] & 0x7fffffff)
        assert reply[24:28] == bytes(4), reply
        return reply

    def cut_networks(self, one, other):
        """Cuts both networks between two nodes, and waits until only their third link is up."""
        self.lab.cut_pair(self.c.machine(one), self.c.machine(other))
        self.c.wait_status(lambda s: any(n["name"] == other and n["state"] == "online" and
                                         sorted(link["state"] for link in n["links"]) == ["down", "down", "up"] for n in s["nodes"]),
                           "one link remains", names=[one], timeout=60)

    def split(self):
        self.lab.cut_pair(*self.c.machines())
        for cable in self.cables.values():
            cable.cut()

    def rejoin(self, name):
        self.lab.heal()
        for cable in self.cables.values():
            cable.mend()
        self.power_on(name)
        self.c.wait_node(name, "online", timeout=90)
        self.c.wait_well(90)

    def type(self, page):
        """`lines` of the page that need another machine's help are the lab's."""
        stand_ins = {"cp docs/examples/standby.conf /etc/haven/haven.conf": self.configure, "haven keygen": lambda: None,
                     "scp -p /etc/haven/haven.conf /etc/haven/key beta:/etc/haven/": lambda: None}
        with open(os.path.join(ROOT, page), encoding="utf-8") as f:
            text = self.here(f.read())
        for kind, body, deed, whom in STEP.findall(text):
            if deed:
                getattr(self if deed == "power_on" else self.c, deed)(whom)
            elif kind == "file":
                head, text = body.split("\n", 1)
                for server in self.c.server.values():
                    with open(server.root + head.split()[-1], "a", encoding="utf-8") as f:
                        f.write(text)
            for where, command in commands(body.splitlines()) if kind in ("sh", "look") else ():
                for name in self.c.nodes if where == "both" else [where]:
                    if command in stand_ins:
                        stand_ins[command]()
                    elif kind == "sh":
                        self.c[name].sh(command)
                    else:
                        wait_for(lambda n=name, w=command: self.c[n].sh(w, check=False).returncode == 0, 90,
                                 lambda n=name, w=command: "%s# %s\n%s" % (n, w, self.c[n].sh("haven status", check=False).stdout), 0.3)

    def end(self):
        self.switch.end()
        for device in self.devices:
            run("losetup", "-d", device, check=False)


@pytest.fixture
def form(lab, servers):
    """form(example, nodes) -> Form"""
    made = []

    def make(*words):
        made.append(Form(lab, servers, *words))
        return made[-1]

    yield make
    for f in made:
        f.end()


def install_without_data(c):
    """The databases lie on the array alone."""
    for name in c.nodes:
        install_postgresql(c, name)
        c[name].sh("systemctl disable --now postgresql postgresql@%s-main; pg_dropcluster %s main" % (PG_VERSION, PG_VERSION))


def test_one_serves_and_one_stands_by(form):
    f = form("standby", 2)
    for name in f.c.nodes:
        install_postgresql(f.c, name)
        f.c[name].sh("echo host all all samenet trust >>/etc/postgresql/%s/main/pg_hba.conf" % PG_VERSION)
    f.c["alpha"].sh("cd /; runuser -u postgres -- psql -c 'create table t (n int); insert into t values (7)'")
    f.type("docs/shared-disk.md")
    f.wait_serving("server", "alpha", 111)


def test_the_links_and_the_router_of_the_standby_example(form):
    f = form("standby", 2)
    install_without_data(f.c)
    f.make_database("main", "/var/srv/data", "/var/disk4", ["alpha", "beta"])
    f.start()
    f.move("server", "alpha")
    f.fill(111)
    handle = f.file_handle(111, "/srv/data/home")
    f.cut_networks("alpha", "beta")
    f.wait_serving("server", "alpha", 111)
    assert not f.switch.calls()

    f.split()  # Both nodes reach the router, so the active one wins.
    wait_for(lambda: "beta" in f.switch.at, 60, "beta is powered off")
    f.wait_serving("server", "alpha", 111)
    f.rejoin("beta")

    f.lab.cut_gateway(machine=f.c.machine("beta"))
    f.c.power_cut("alpha")
    f.c.wait_status(lambda s: not s["quorum"]["held"], "beta has no quorum without the router", timeout=60)
    assert "alpha" not in f.switch.at and not f.c.watcher.holders("10.77.0.111")
    f.switch.touch("broken")
    f.lab.heal()
    wait_for(lambda: f.switch.calls().count("off alpha") > 1, 90, "beta tries again to power alpha off")
    assert f.c["beta"].sh("mountpoint /var/srv/data", check=False).returncode != 0
    os.unlink(f.switch.path("broken"))
    f.wait_serving("server", "beta", 111)
    assert f.file_handle(111, "/srv/data/home") == handle


def test_two_take_over_from_each_other(form):
    f = form("mutual", 2)
    install_without_data(f.c)
    f.make_database("main", "/var/srv/database", "/var/disk4", ["alpha", "beta"])
    f.c["beta"].sh("mkfs.ext4 -q /var/disk5")
    f.start()
    f.c.wait_group("files", "beta", timeout=90)
    f.c.wait_group("database", "alpha", timeout=90)
    f.fill(111)
    handle = f.file_handle(112, "/srv/files/home")
    for failed, survivor in (("alpha", "beta"), ("beta", "alpha")):
        f.c.power_cut(failed)
        f.wait_serving("database", survivor, 111)
        f.c.wait_group("files", survivor, timeout=90)
        assert f.file_handle(112, "/srv/files/home") == handle
        f.rejoin(failed)
    f.move("files", "beta")
    f.wait_serving("database", "alpha", 111)
    assert f.file_handle(112, "/srv/files/home") == handle


def test_a_spare_takes_over_whichever_fails(form):
    f = form("two-plus-one", 3)
    install_without_data(f.c)
    f.make_database("orders", "/var/srv/orders", "/var/disk4", ["alpha", "gamma"])
    f.make_database("stock", "/var/srv/stock", "/var/disk5", ["beta", "gamma"])
    f.start()
    f.fill(111)
    f.fill(112)

    def wait_both(orders, stock):
        f.wait_serving("orders", orders, 111)
        f.wait_serving("stock", stock, 112)

    for name in ("alpha", "beta"):
        f.cut_networks("gamma", name)
        wait_both("alpha", "beta")
        f.lab.heal()
    f.c.power_cut("gamma")
    wait_for(lambda: "gamma" in f.switch.at or f.c["alpha"].haven("health", check=False).returncode, 60, "the failure is noticed")
    wait_both("alpha", "beta")
    f.rejoin("gamma")
    f.c.power_cut("alpha")
    wait_both("gamma", "beta")
    f.rejoin("alpha")
    f.move("orders", "alpha")
    f.c.power_cut("beta")
    wait_both("alpha", "gamma")
    f.rejoin("beta")

    f.c.haven("standby", "beta")  # Only gamma's capacity will remain.
    f.c.power_cut("alpha")
    f.wait_serving("orders", "gamma", 111)
    assert not f.c.watcher.holders("10.77.0.112")
    f.c.haven("online", "beta")
    wait_both("gamma", "beta")
    f.rejoin("alpha")
    f.move("orders", "alpha")
    f.lab.cut_gateway(machine=f.c.machine("alpha"))
    wait_both("gamma", "beta")


def test_a_disk_provides_the_vote_and_a_heartbeat_link(form):
    f = form("two-nodes-and-a-disk", 2)
    install_without_data(f.c)
    f.make_database("main", "/var/srv/data", "/var/disk4", ["alpha", "beta"])
    f.configure()
    vote = os.path.join(f.lab.directory, "vote")
    f.c["alpha"].sh("haven disk init %s -c /etc/haven/haven.conf" % vote)
    assert os.path.getsize(vote) <= 1.2 * 2**20
    f.start()
    f.move("db", "alpha")
    f.fill(112)
    f.cut_networks("alpha", "beta")
    f.wait_serving("db", "alpha", 112)
    f.lab.heal()
    f.c.power_cut("alpha")
    f.c.wait_status(lambda s: s["leader"] == "beta" and s["quorum"]["held"], "beta gets the disk's vote", timeout=90)
    f.c.wait_group("db", state="blocked", timeout=90)
    f.c.haven("confirm-off", "--yes", "alpha")
    f.wait_serving("db", "beta", 112)
