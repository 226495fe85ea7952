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

import pytest

from lab import SerialCable, wait_for
from lab.haven import NAMES, haven_program
from lab.switch import Switch
from lab.tools import PG_VERSION, ROOT, run, with_installed_postgresql

from test_databases_page import GENERATOR, install_postgresql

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
        self.switch.cluster = self.c
        with open(os.path.join(ROOT, "docs", "examples", example + ".conf"), encoding="utf-8") as f:
            text = f.read()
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

    def power_on(self, name):
        self.switch.release(name)
        self.c.power_on(name)

    def ask(self, node, words, cluster="main"):
        """What the database says there."""
        done = self.c[node].sh("cd /; runuser -u postgres -- psql --cluster %s/%s -qAtc '%s'" % (PG_VERSION, cluster, words),
                               check=False)
        return done.stdout.split()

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
            for line in body.splitlines() if kind in ("sh", "look") else ():
                where, command = line.split("# ", 1)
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
    assert f.ask("alpha", "create table t (n int); insert into t values (7); select n from t") == ["7"]
    f.type("docs/shared-disk.md")
    f.c.wait_group("server", "alpha", timeout=90)
    assert f.ask("alpha", "select n from t") == ["7"], "through two moves, as it was before there was a cluster"
    f.c["alpha"].sh("test -d /var/srv/data/home")  # what is exported was made


def test_two_take_over_from_each_other(form):
    f = form("mutual", 2)
    install_without_data(f.c)
    f.make_database("main", "/var/srv/database", "/var/disk4", ["alpha", "beta"])
    f.c["beta"].sh("mkfs.ext4 -q /var/disk5")
    f.start()
    f.c.wait_group("files", "beta", timeout=90)
    assert f.ask("alpha", "create table t (n int); insert into t values (7); select n from t") == ["7"]
    f.c.power_cut("alpha")
    f.c.wait_group("database", "beta", names=["beta"], timeout=90)
    assert f.ask("beta", "select n from t") == ["7"]
    f.power_on("alpha")
    f.c.wait_node("alpha", "online", timeout=60)
    f.c.power_cut("beta")
    f.c.wait_group("database", "alpha", names=["alpha"], timeout=90)
    f.c.wait_group("files", "alpha", names=["alpha"], timeout=90)
    assert f.ask("alpha", "select n from t") == ["7"]


def test_a_spare_takes_over_whichever_fails(form):
    f = form("two-plus-one", 3)
    install_without_data(f.c)
    f.make_database("orders", "/var/srv/orders", "/var/disk4", ["alpha", "gamma"])
    f.make_database("stock", "/var/srv/stock", "/var/disk5", ["beta", "gamma"])
    f.start()
    f.c.wait_group("orders", "alpha", timeout=90)
    assert f.ask("beta", "create table t (n int); insert into t values (7); select n from t", "stock") == ["7"]
    f.c.power_cut("beta")
    f.c.wait_group("stock", "gamma", names=["alpha", "gamma"], timeout=90)
    assert f.ask("gamma", "select n from t", "stock") == ["7"]
    f.c.wait_group("orders", "alpha", names=["alpha", "gamma"])
    f.power_on("beta")
    f.c.wait_node("beta", "online", timeout=60)
    f.c.haven("move", "stock", "beta")
    f.c.wait_group("stock", "beta", timeout=90)
    assert f.ask("beta", "select n from t", "stock") == ["7"]
