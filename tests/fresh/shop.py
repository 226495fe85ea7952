"""A WordPress shop on an unmodified Debian: on one server, or on the pair that docs/web-shop.md makes of that server."""
import collections
import json
import os
import time

import visitors
from guide import PATIENCE, Guide, page
from lab import now, wait_for
from lab.post import Post
from lab.tools import run

PAGE = "docs/web-shop.md"
PACKAGES = ["certbot", "mariadb-backup", "mariadb-server", "nginx", "php", "php-fpm", "php-mysql", "rsync", "wordpress"]
FILES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "shop-files")
MIRROR_LOSS = 5  # seconds; the default of a mirror's `loss`
# Some releases of MariaDB's package have enabled the socket, and later ones leave it enabled.
PREPARE = """cp shop-files/nftables.conf /etc/; systemctl enable --now nftables; systemctl enable mariadb.socket
cat >/usr/local/share/ca-certificates/acme.crt; update-ca-certificates; sync -f /"""


def copy_files(machine):
    run("cp", "-r", FILES, machine.path("/root"))


class Shop:
    """The shop on the single server web1, with its visitors, a mail server and a certificate authority."""

    haven = ()

    def __init__(self, debian, boot_seconds=0):
        self.debian, self.lab, self.boot_seconds = debian, debian.lab, boot_seconds
        self.client = self.lab.add_client(networks=self.lab.networks)
        self.post = Post(self.lab, self.lab.add_machine("post", 25, self.lab.networks))
        self.post.start()
        self.acme = debian.add("acme", 30, ["pebble"], haven=())
        copy_files(self.acme)
        self.acme.sh("shop-files/install-acme")
        self.server = {}
        web1 = self.add_server("web1", 111)
        web1.sh("shop-files/install")
        self.php = "php%s-fpm" % web1.sh("ls /etc/php").stdout.strip()
        self.plugin_version = 1
        self.visitors = visitors.Visitors(self.client)
        self.excused = {"post": [], "upload": []}  # the periods whose writes may be missing
        self.wait_served()

    def add_server(self, name, number):
        machine = self.server[name] = self.debian.add(name, number, PACKAGES, haven=self.haven, boot_seconds=self.boot_seconds)
        copy_files(machine)
        machine.sh(PREPARE, input=self.acme.sh("cat /etc/pebble/server.crt").stdout)
        return machine

    def active(self):
        return self.server["web1"]

    def standbys(self):
        return [self.server[name] for name in page.NAMES if name in self.server and self.server[name] is not self.active()]

    def nodes(self):
        """The standby comes first."""
        return [*self.standbys(), self.active()]

    def get(self, query):
        jar = self.lab.directory + "/cookies"
        return self.client.run("curl", "-s", "--noproxy", "*", "-b", jar, "-c", jar, "http://%s/%s" % (visitors.ADDRESS, query)).stdout

    def query(self, statement):
        return self.active().sh("mariadb -N shop", input=statement).stdout.splitlines()

    def wait_served(self):
        start = now()
        wait_for(lambda: self.visitors.are_served(start), 240, lambda: "the shop serves: %s" % self.visitors.since(start)[-10:], 0.5)

    def wait_healthy(self):
        self.active().wait_up()

    def cut_power(self, machine):
        """One server loses the uploads that the kernel has not written yet, which takes it up to 35 s."""
        at = machine.cut_power()
        self.excused["upload"].append((at - (MIRROR_LOSS if self.haven else 40), at))
        return at

    def switch_on(self, machine):
        machine.switch_on()

    def acknowledged(self, kind):
        return [visit["name"] for visit in self.visitors.since() if visit["kind"] == kind and visitors.is_served(visit)
                and not any(start <= visit["ended"] and visit["began"] <= end for start, end in self.excused[kind])]

    def damage(self):
        """What is wrong with the shop's data. Each loss is reported once."""
        posts, uploads, at = self.acknowledged("post"), self.acknowledged("upload"), now()
        assert posts and uploads
        titles = set(self.query("select post_title from wp_posts where post_type = 'post'"))
        listing = self.active().sh("find /var/www/shop/wp-content/uploads -name 'visit*.txt' -exec md5sum {} +").stdout
        sums = {line.split()[0] for line in listing.splitlines()}
        jobs = collections.Counter(self.query("select minute from jobs"))
        found = {"lost posts": [name for name in posts if name not in titles],
                 "lost uploads": [name for name in uploads if visitors.checksum(name) not in sums],
                 "jobs that ran twice": [minute for minute, runs in jobs.items() if runs > 1]}
        if any(found.values()):
            self.excused = {kind: [(0, at)] for kind in self.excused}
        return {what: names for what, names in found.items() if names}


class ShopGuide(Guide):
    def __init__(self, shop):
        super().__init__(shop.server, shop.client)
        self.shop = shop
        self.steps = page.steps(PAGE)

    def type(self, host, line):
        done = super().type(host, line)
        while line.startswith("haven drill") and "less than 10 s ago" in done.stderr:  # The test is faster than a reader.
            time.sleep(1)
            done = super().type(host, line)
        return done

    def hand(self, step):
        assert step.head == "healthy web1"
        self.shop.wait_healthy()


class Pair(Shop):
    """The same shop, with the machines that the guide requires. set_up() follows the guide."""

    haven = ("haven",)

    def __init__(self, debian, boot_seconds=0, guide=ShopGuide):
        super().__init__(debian, boot_seconds)
        self.add_server("web2", 2)
        self.server["witness"] = debian.add("witness", 9, haven=["haven-witness"], boot_seconds=boot_seconds)
        self.guide = guide(self)
        steps = self.guide.steps
        drill, failure = (next(i for i, step in enumerate(steps) if step.head == head) for head in ("healthy web1", "fail web1"))
        self.handover, self.drill, self.way_back = steps[:drill + 1], steps[drill + 1:failure], steps[failure + 1:]

    def set_up(self):
        self.guide.follow(self.handover)
        self.run_drill()

    def run_drill(self):
        self.guide.follow(self.drill)
        wait_for(lambda: any("recovered" in subject and "drill" in subject for subject, *_ in self.post.mails()), PATIENCE,
                 lambda: "the drill's last mail: %s" % self.post.mails(), 1)
        self.wait_healthy()

    def active(self):
        return wait_for(lambda: [m for m in self.lab.nodes if m.powered and m.holds(visitors.ADDRESS)], PATIENCE, "a node is active")[0]

    def is_healthy(self, machine):
        done = machine.sh("haven status --json", check=False)
        return done.returncode == 0 and json.loads(done.stdout)["health"] == "ok" and not json.loads(done.stdout)["problems"]

    def wait_healthy(self):
        for machine in self.server.values():
            machine.wait_up()
        wait_for(lambda: all(map(self.is_healthy, self.lab.nodes)), PATIENCE,
                 lambda: "health is OK:\n" + self.lab.nodes[0].sh("haven health || haven status", check=False).stdout, 1)

    def switch_on(self, machine):
        """Discards the files that the returning node has quarantined, as the health report advises."""
        def discard():
            for path in ("/var/www/shop", "/var/lib/php/sessions"):
                machine.sh("haven mirror discard " + path, check=False)
            return self.is_healthy(machine)

        machine.switch_on()
        machine.wait_up()
        wait_for(lambda: machine.sh("haven mirror wait", check=False).returncode == 0 and discard(), PATIENCE,
                 lambda: machine.sh("haven status", check=False).stdout, 2)

    def replace(self, machine):
        """Follows "Replacing or reinstalling a node" of docs/operations.md, with the firewall and the units of the shop."""
        survivor, name = self.active(), machine.name
        machine.remove()
        new = self.add_server(name, page.NAMES.index(name) + 1)
        self.lab.nodes[:] = [self.server[each] for each in page.NAMES]
        self.guide.invite(survivor.name, "haven invite " + name)
        new.sh(self.guide.join_command(0) + " --yes\nhaven firewall --open nftables | nft -f -\n"
               "haven firewall --open nftables >>/etc/nftables.conf\n"
               "systemctl disable --now nginx %s mariadb.socket mariadb certbot.timer phpsessionclean.timer\n"
               "systemctl enable --now havend" % self.php)
        wait_for(lambda: survivor.sh("haven copy --yes", check=False).returncode == 0, PATIENCE, "the configuration is copied", 1)
