"""Executes docs/web-shop.md on three machines with systemd, and with Debian's nginx, php-fpm, MariaDB, cron and nftables.

The shop is a few lines of PHP that use a session, the database and an uploaded file. certbot is represented by a timer, and by its hook,
which the test runs after it has replaced a certificate as certbot does."""
import glob
import os
import re
import shutil
import time

import pytest

import data_mariadb
import test_databases_page
import test_mariadb_page
import test_quickstart as page
from lab import Guard, Lab, Watcher, wait_for
from lab.post import Post
from lab.server import UNITS, install_haven
from lab.tools import ROOT

PAGE = "docs/web-shop.md"
PHP = "".join(os.path.basename(path) for path in sorted(glob.glob("/etc/php/*"))[-1:])
URL = "http://192.168.0.111/"
PATIENCE = 90

# These units have the [Install] sections of Debian's, whose packages the tests do not install.
OWN_UNITS = {
    "mariadb.socket": "[Socket]\nListenStream=3306\n[Install]\nWantedBy=sockets.target\n",
    "certbot.timer": "[Timer]\nOnCalendar=*-*-* 00,12:00:00\n[Install]\nWantedBy=timers.target\n",
    "certbot.service": "[Service]\nType=oneshot\nExecStart=/usr/bin/true\n",
    "tmpfiles.service": "[Unit]\nBefore=basic.target\n[Service]\nType=oneshot\nRemainAfterExit=yes\n"
                        "ExecStart=/usr/bin/install -d -o www-data -g www-data /run/php\n[Install]\nWantedBy=sysinit.target\n",
}
FIREWALL = """flush ruleset
table inet filter {
    chain input {
        type filter hook input priority filter; policy drop;
        iif lo accept
        ct state established,related accept
        meta l4proto {icmp, ipv6-icmp} accept
        tcp dport {22, 80, 443} accept
    }
}
"""
PACKAGES = """
ln -sfn /run /var/run; chmod 1777 /var/tmp
install -d -m 1733 /var/lib/php/sessions
mkdir -p /etc/letsencrypt /var/spool/cron/crontabs /var/lib/dpkg/alternatives
rm -f /etc/cron.d/* /etc/crontab
echo 'max-log-backups = 0' >/etc/letsencrypt/cli.ini
echo 'Welcome to nginx' >/var/www/html/index.nginx-debian.html
systemctl daemon-reload
systemctl enable --now tmpfiles nftables cron certbot.timer php%s-fpm nginx
systemctl enable mariadb.socket
"""
SITE = """server {
    listen 80 default_server;
    root /var/www/shop;
    index index.php;
    location ~ \\.php$ { include snippets/fastcgi-php.conf; fastcgi_pass unix:/run/php/php%s-fpm.sock; }
}
""" % PHP
INDEX = """<?php
$db = new mysqli("localhost", "shop", "secret", "shop");
if (isset($_GET["order"])) {
    session_start();
    $_SESSION["cart"][] = $_GET["order"];
    $db->prepare("insert into orders values (?)")->execute([$_GET["order"]]);
    file_put_contents("uploads/" . $_GET["order"], "receipt");
    echo "cart=", implode(",", $_SESSION["cart"]), " ";
}
echo "orders=", implode(",", array_column($db->query("select what from orders order by 1")->fetch_all(), 0));
echo " uploads=", implode(",", array_map("basename", glob("uploads/*"))), " on ", gethostname();
"""
SHOP = """
ln -sf ../sites-available/shop /etc/nginx/sites-enabled/shop; rm /etc/nginx/sites-enabled/default
echo 'upload_max_filesize = 32M' >/etc/php/%s/fpm/conf.d/90-shop.ini
echo '<?php touch("/var/tmp/cron-ran");' >/var/www/shop/cron.php
chown -R www-data: /var/www/shop
mariadb -e "create database shop; create table shop.orders (what varchar(20) primary key);
    create user shop@localhost identified by 'secret'; grant all on shop.* to shop@localhost"
ip address del 192.168.0.1/24 dev eth0; ip address add 192.168.0.111/24 dev eth0; ip route replace default via 192.168.0.254
sysctl -q net.ipv4.conf.all.promote_secondaries=1  # as systemd-sysctl does on Debian
systemctl restart nginx php%s-fpm
""" % (PHP, PHP)
RENEW = """cd /etc/letsencrypt; install -d -m 700 archive live; mkdir -p archive/shop live/shop
(umask 077; echo key {0} >archive/shop/privkey{0}.pem); ln -sf ../../archive/shop/privkey{0}.pem live/shop/privkey.pem
"""


class Play(test_databases_page.Play):
    def __init__(self, lab):
        super().__init__(lab)
        self.post = Post(lab, lab.add_machine("post", 25, lab.networks))
        self.post.start()
        self.joins = 0
        self.cookies = os.path.join(lab.directory, "cookies")

    def prepare(self):
        for server in self.server.values():
            server.wait_up()
            install_haven(server.root)
            server.sh("systemctl daemon-reload")
        for name in page.NAMES:
            server = self.server[name]
            for unit in ("php%s-fpm.service" % PHP, "cron.service", "nftables.service"):
                shutil.copy(os.path.join(UNITS, unit), os.path.join(server.root, "units", unit))
            for unit, text in OWN_UNITS.items():
                server.add_unit(unit, text)
            server.write("/etc/nftables.conf", FIREWALL)
            test_mariadb_page.install_mariadb(self, name)
            server.sh(PACKAGES % PHP)
        web1 = self.server["web1"]
        os.makedirs(web1.root + "/var/www/shop/uploads")
        web1.write("/etc/nginx/sites-available/shop", SITE)
        web1.write("/var/www/shop/index.php", INDEX)
        web1.sh(SHOP + RENEW.format(1))

    def type(self, host, line):
        line = line.replace("php8.2", "php" + PHP)
        if line.startswith("haven invite"):
            self.invitation = self.server[host].machine.start("invite", "env", "-i", "PATH=/usr/local/sbin:/usr/bin", *line.split())
            return None
        if line.startswith("haven join"):
            wait_for(lambda: len(re.findall(page.JOIN, self.invitation.output())) > self.joins, PATIENCE, self.invitation.output)
            line = re.findall(page.JOIN, self.invitation.output())[self.joins]
            self.joins += 1
        if line == "haven copy":
            line = "echo yes | " + line
        if line.startswith("systemctl disable --now nginx") and host == "web1":
            self.stopped = time.monotonic()
        done = self.server[host].sh(line, check=False)
        while line.startswith("haven drill") and "less than 10 s ago" in done.stderr:  # The test is faster than a reader.
            time.sleep(1)
            done = self.server[host].sh(line, check=False)
        if line == "systemctl enable --now havend" and host == "web2":
            self.wait_page("orders=coffee uploads=coffee on web1")
            print("the handover interrupted the shop for %.1f s" % (time.monotonic() - self.stopped))
        return done

    def haven(self, step):
        super().haven(step._replace(body=[line.replace("php8.2", "php" + PHP) for line in step.body]))

    def file(self, step):
        name, _, where = step.head.partition(": ")
        with open(self.server[name].root + where.split()[-1], "a" if where.startswith("added to") else "w", encoding="utf-8") as f:
            f.write("\n".join(step.body) + "\n")

    def get(self, query=""):
        return self.client.run("curl", "-s", "--noproxy", "*", "-m", "5", "-b", self.cookies, "-c", self.cookies, URL + query,
                               check=False).stdout

    def wait_page(self, text):
        wait_for(lambda: self.get() == text, PATIENCE, lambda: "the shop answers %r, not %r" % (text, self.get()))

    def wait_healthy(self, name):
        wait_for(lambda: self.status(name)["health"] == "ok" and not self.status(name)["problems"], PATIENCE,
                 lambda: self.server[name].sh("haven health; haven status", check=False).stdout)

    def hand(self, step):
        what, name = step.head.split()
        {"healthy": self.wait_healthy, "fail": self.work_and_fail}[what](name)

    def work_and_fail(self, name):
        web1, web2 = self.server["web1"], self.server["web2"]
        assert self.invitation.wrapper.wait(PATIENCE) == 0
        self.wait_healthy(name)
        assert self.get("?order=tea") == "cart=coffee,tea orders=coffee,tea uploads=coffee,tea on web1"

        web1.sh("rm -f /var/tmp/cron-ran")
        web2.sh("rm -f /var/tmp/cron-ran")
        hook = web1.sh("sed -n 's/^post-hook = //p' /etc/letsencrypt/cli.ini").stdout
        web1.sh(RENEW.format(2) + "touch .certbot.lock; %s </dev/null; rm .certbot.lock" % hook.strip())
        assert web2.sh("cat /etc/letsencrypt/live/shop/privkey.pem").stdout == "key 2\n"
        assert "equal on all nodes" in web1.sh("haven copy --dry-run").stdout
        assert [s.sh("systemctl is-active certbot.timer", check=False).stdout for s in (web1, web2)] == ["active\n", "inactive\n"]
        wait_for(lambda: os.path.exists(web1.root + "/var/tmp/cron-ran"), PATIENCE, "cron runs the job")
        assert web1.sh("stat -c %U /var/tmp/cron-ran").stdout == "www-data\n"
        web1.sh("haven mirror wait")
        assert not os.path.exists(web2.root + "/var/tmp/cron-ran")

        mails = len(self.post.mails())
        self.lab.power_cut(web1.machine)
        self.wait_page("orders=coffee,tea uploads=coffee,tea on web2")
        assert self.get("?order=water") == "cart=coffee,tea,water orders=coffee,tea,water uploads=coffee,tea,water on web2"
        self.post.wait(mails + 1, "the mail about the failure", PATIENCE)
        self.lab.power_on(web1.machine)
        web1.wait_up()
        self.wait_healthy("web2")
        web2.sh("haven move shop web1")


@pytest.fixture
def play(request, monkeypatch):
    lacking = [program for program in ("systemctl", "nginx", "php-fpm" + PHP, "cron", "nft", "exim4") if not shutil.which(program)]
    if lacking or data_mariadb.lacking():
        pytest.skip(data_mariadb.lacking() or "there is no " + lacking[0])
    monkeypatch.setattr(page, "PAGE", PAGE)
    monkeypatch.setattr(test_databases_page, "NAMES", page.NAMES)
    with Lab(networks=("eth0",), prefixes=("192.168.0",), keep=request.config.getoption("--keep"), memory=True) as lab:
        made = Play(lab)
        made.prepare()
        yield made


def test_one_server_becomes_a_pair_and_one_server_again(play):
    assert play.get("?order=coffee") == "cart=coffee orders=coffee uploads=coffee on web1"
    guard = Guard(Watcher(play.lab, net="eth0"))
    guard.add(page.ADDRESS)
    kinds = {"sh": play.sh, "text": play.text, "haven": play.haven, "hand": play.hand, "cron": play.file, "ini": play.file}
    try:
        for step in page.steps(PAGE):
            kinds[step.kind](step)
        play.wait_page("orders=coffee,tea,water uploads=coffee,tea,water on web1")
        assert play.get("?order=wine").startswith("cart=coffee,tea,water,wine orders=coffee,tea,water,wine uploads=coffee,tea,water,wine")
    except (AssertionError, TimeoutError):
        print(play.story())
        raise
    guard.check()


def test_the_guide_stays_short():
    steps = page.steps(PAGE)
    setup = steps[:next(i for i, step in enumerate(steps) if step.head == "fail web1")]
    assert sum(len(step.body) for step in setup if step.kind == "sh") <= 12
    with open(os.path.join(ROOT, PAGE), encoding="utf-8") as f:
        assert len(f.read().split()) <= 1200


def test_cron_finds_haven_in_every_example():
    """cron's own PATH is /usr/bin:/bin."""
    examples = []
    for path in glob.glob(ROOT + "/docs/*.md"):
        with open(path, encoding="utf-8") as f:
            examples += [block for block in f.read().split("```")[1::2] if re.search(r"(?m)^[\d*].* \* +\w+ +haven ", block)]
    assert len(examples) > 1
    assert [block for block in examples if not re.search(r"(?m)^PATH=/usr/local/sbin:.*:/usr/sbin:", block)] == []
