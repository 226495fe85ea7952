"""Applications on one unmodified Debian, as they are before haven is set up, beside a plain second server and a witness.

All machines share one root, on which the applications' packages are only available."""
import json
import os
import sys

import compose_project
import shop
import visitors
from lab import now, wait_for
from lab.tools import run

HERE = os.path.dirname(os.path.abspath(__file__))
AVAILABLE = [*shop.PACKAGES, "pebble", "postgresql", "python3-psycopg2", "redis-server"]
PATIENCE = 240


class Installation:
    """web1 runs the application at 192.168.0.111, and a client writes to it. web2 (.2) and the witness (.9) have only haven."""

    name = None  # in writer.py
    available = AVAILABLE
    packages = ()
    units = ()  # in the order of their start
    kinds = ("row", "file")

    def __init__(self, debian, kind=None):
        """`kind` is that of the two nodes."""
        self.debian, self.lab = debian, debian.lab
        self.client = self.lab.add_client(networks=self.lab.networks)
        self.witness = debian.add("witness", 9, available=AVAILABLE, haven=["haven-witness"])
        self.web1 = debian.add("web1", 111, available=self.available, kind=kind)
        self.web2 = debian.add("web2", 2, available=self.available, kind=kind)
        self.web1.sh("NEEDRESTART_SUSPEND=1 apt-get install -y -q --no-install-recommends " + " ".join(self.packages), timeout=900)
        self.install()
        if kind:  # The next boot would start this unit, if the installation has added Python's binary format.
            self.web1.sh("systemctl start systemd-binfmt")
        self.web1.sh("sync -f /")
        self.writer = self.client.serve("writer", sys.executable, HERE + "/writer.py", self.name, *self.kinds)
        self.wait_served()

    def install(self):
        raise NotImplementedError

    def stored(self, machine):
        """The names of the rows and files that the application has on this machine."""
        raise NotImplementedError

    @staticmethod
    def copy(machine, directory):
        """Works for every kind of machine."""
        machine.sh("base64 -d | tar -x -C /root", input=run("sh", "-ec", 'tar -c -C "$0" "$1" | base64', HERE, directory))

    def restart(self):
        self.web1.sh("systemctl stop %s; systemctl start %s" % (" ".join(reversed(self.units)), " ".join(self.units)))

    def writes(self, since=0):
        return [write for write in map(json.loads, self.writer.output().split("\n")[:-1]) if write["at"] >= since]

    def wait_served(self):
        start = now()
        wait_for(lambda: len(self.writes(start)) >= 4, PATIENCE, "the application serves", 0.2)

    def outage(self, since):
        """The longest time without an acknowledged write."""
        self.wait_served()
        times = [since, *(write["at"] for write in self.writes(since))]
        return max(later - earlier for earlier, later in zip(times, times[1:]))

    def lost(self, machine):
        """The acknowledged writes that the machine lacks, each with its name, kind and time."""
        writes = self.writes()
        stored = set(self.stored(machine))
        return [write for write in writes if write["name"] not in stored]


class WordPress(Installation):
    """The shop of shop.py: nginx, PHP and MariaDB, with a certificate, a cron job and a firewall."""

    name = "wordpress"
    packages = sorted(set(shop.PACKAGES) - {"mariadb-backup", "rsync"})

    def install(self):
        for machine in (self.witness, self.web1):
            self.copy(machine, "shop-files")
        self.witness.sh("apt-get install -y -q pebble; ip address add 192.168.0.30/24 dev eth0; shop-files/install-acme")
        self.web1.sh(shop.PREPARE, input=self.witness.sh("cat /etc/pebble/server.crt").stdout)
        self.web1.sh("shop-files/install", timeout=900)
        self.units = ["mariadb", "php%s-fpm" % self.web1.sh("ls /etc/php").stdout.strip(), "nginx"]

    def stored(self, machine):
        rows = machine.sh("mariadb -N shop", input="select post_title from wp_posts where post_type = 'post'").stdout.split()
        listing = machine.sh("find /var/www/shop/wp-content/uploads -name 'write*.txt' -exec md5sum {} +").stdout
        files = {os.path.basename(path)[:-len(".txt")]: checksum for checksum, path in map(str.split, listing.splitlines())}
        return rows + [name for name, checksum in files.items() if checksum == visitors.checksum(name)]


class Notes(Installation):
    """An application in /opt with PostgreSQL, uploads, a timer and a cron job."""

    name = "notes"
    packages = ["postgresql", "python3-psycopg2"]

    def install(self):
        self.copy(self.web1, "notes-files")
        self.web1.sh("notes-files/install")
        self.units = ["postgresql@%s-main" % self.web1.sh("ls /etc/postgresql").stdout.strip(), "notes"]

    def stored(self, machine):
        return machine.sh("cd /; runuser -u postgres -- psql -At notes -c 'table notes'\n"
                          "find /var/lib/notes -type f ! -empty -printf '%f\\n'").stdout.split()


class Redis(Installation):
    """A daemon that syncs each write to its own files."""

    name = "redis"
    packages = ["redis-server"]
    units = ["redis-server"]
    kinds = ("file",)

    def install(self):
        self.web1.sh("printf 'bind *\\nprotected-mode no\\nappendonly yes\\nappendfsync always\\n' >>/etc/redis/redis.conf\n"
                     "systemctl restart redis-server")

    def stored(self, machine):
        return machine.sh("redis-cli keys 'write*'").stdout.split()


class Compose(Installation):
    """The project of compose_project.py. Its database needs a volume, and so nodes with their own kernel."""

    name = "compose"
    available = compose_project.PACKAGES
    packages = ["iptables"]

    def install(self):
        """On these machines, Docker needs the legacy iptables, and must not use public name servers."""
        for machine in (self.web1, self.web2):
            machine.write("/etc/docker/daemon.json", '{"dns": ["127.0.0.1"]}\n')
            machine.sh("echo nameserver 127.0.0.1 >/etc/resolv.conf; apt-get install -y -q iptables\n"
                       "for name in iptables ip6tables; do update-alternatives --set $name /usr/sbin/$name-legacy; done")
        self.web1.sh("NEEDRESTART_SUSPEND=1 apt-get install -y -q " + " ".join(self.available), timeout=900)
        compose_project.install(self.web1)

    def restart(self):
        self.web1.sh("%s stop; %s up -d" % (compose_project.COMPOSE, compose_project.COMPOSE), timeout=900)

    def stored(self, machine):
        pages = ["http://%s/%s" % (visitors.ADDRESS, page) for page in ("rows", "uploads")]
        return ["write" + number for number in self.client.run("curl", "-s", "--noproxy", "*", *pages).stdout.split()]
