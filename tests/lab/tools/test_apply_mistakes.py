"""Mistakes in the configuration of a running cluster with systemd: `haven apply` refuses each one, or undoes it."""
import json
import os
import shutil

import pytest

from databases_hand import POSTGRESQL, missing
from lab import now, tool, wait_for
from lab.haven import NO_DEATH, haven_program, run
from lab.witness import Witness

pytestmark = pytest.mark.memory

WEB, APP, DATABASE = "10.77.0.111", "10.77.0.112", "10.77.0.113"
GROUPS = """
group web {
    nodes = {alpha, beta}
    failback = manual
    service var-cache.mount { }
    service nginx { start-timeout = 3s }
    address 10.77.0.111/24 { device = front }
    check http { name = page  url = "http://10.77.0.111/index.html"  interval = 500ms }
}
group app {
    nodes = {alpha, beta}
    failback = manual
    process app {
        command = "/usr/local/bin/app - 7001"
        user = nobody
        directory = /var/tmp
        start-timeout = 3s
    }
    script hook { start-timeout = 3s  command = /usr/local/bin/hook }
    address 10.77.0.112/24 { }
    check tcp { name = port  address = 10.77.0.112  port = 7001  interval = 500ms }
    check file { name = marker  path = /etc/passwd  interval = 500ms }
}
"""
DATABASE_GROUP = """
group db {
    nodes = {alpha, beta}
    failback = manual
    postgresql main { data = /var/lib/db/main  port = 5432  start-timeout = 20s }
    address 10.77.0.113/24 { device = front }
    check tcp { name = sql  address = 10.77.0.113  port = 5432  interval = 500ms }
}
"""
UNITS = {
    "var-cache.mount": "[Mount]\nWhat=tmpfs\nWhere=/var/cache\nType=tmpfs\n",
    "var-spool.mount": "[Mount]\nWhat=tmpfs\nWhere=/var/spool\nType=tmpfs\nOptions=no-such-option\n",
    "exits": "[Service]\nExecStart=/usr/bin/false\n",
    "refuses": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/usr/bin/false\n",
    "idles": "[Service]\nExecStart=/usr/bin/sleep infinity\n",
}
PREPARE = """echo shop >/var/www/html/index.html
ln -s /dev/null /etc/systemd/system/masked.service
printf '#!/bin/sh\\ncase $1 in start) touch /run/up;; stop) rm -f /run/up;; status) test -e /run/up || exit 3;; esac\\n' >/var/hook
cp /var/hook /usr/local/bin/hook
printf '#!/bin/sh\\ncase $1 in start) exit 1;; status) exit 3;; esac\\n' >/usr/local/bin/bad-hook
printf '#!/bin/sh\\r\\n' >/usr/local/bin/dos-hook
chmod 755 /usr/local/bin/*hook
"""
DISK = "filesystem /var/files { device = %s  start-timeout = 5s }\n    service nginx"

# What is wrong, the correct text, the mistaken text, and a part of the cause that the command must name.
REFUSED = [
    ("unit", "service nginx", "service ngnix", "does not exist"),
    ("masked unit", "service nginx", "service masked", "is masked"),
    ("added unit", "service nginx", "service php-fmp { }\n    service nginx", "does not exist"),
    ("mount unit", "var-cache.mount", "var-cahce.mount", "does not exist"),
    ("disk", "service nginx", DISK % "/dev/disk/by-id/typo", "does not exist"),
    ("interface", "111/24 { device = front }", "111/24 { device = ens18 }", "interface ens18"),
    ("interface of a second address", "check http {", "address 10.77.0.114/24 { device = frnot }\n    check http {", "frnot"),
    ("subnet", "address 10.77.0.112/24", "address 10.78.0.112/24", "subnet"),
    ("program", "/usr/local/bin/app", "/usr/local/bin/ap", "No such file"),
    ("program that is not executable", "/usr/local/bin/app", "/etc/passwd", "Permission denied"),
    ("user", "user = nobody", "user = nobdy", "nobdy"),
    ("directory", "directory = /var/tmp", "directory = /var/tpm", "/var/tpm"),
    ("script", "/usr/local/bin/hook", "/usr/local/bin/hock", "No such file"),
    ("script with CRLF", "/usr/local/bin/hook", "/usr/local/bin/dos-hook", "carriage return"),
    ("path of a URL", "/index.html", "/idnex.html", "404"),
    ("port of a URL", "10.77.0.111/index", "10.77.0.111:8080/index", "refused"),
    ("host of a URL", "http://10.77.0.111/", "http://10.77.0.199/", "check page"),
    ("scheme of a URL", "http://10.77.0.111/", "https://10.77.0.111/", "check page"),
    ("port of a check", "port = 7001", "port = 7010", "refused"),
    ("path of a check", "path = /etc/passwd", "path = /etc/pwasswd", "/etc/pwasswd"),
    ("added check", "check file {",
     'check command { name = more  command = "/usr/bin/false" }\n    check file {', "check more"),
    ("check of a node", "node alpha {", "node alpha { check file { name = own  path = /etc/nothing }", "node check own"),
]
UNDONE = [
    ("unit that exits", "service nginx", "service exits", "service exits"),
    ("unit that fails to start", "service nginx", "service refuses", "service refuses"),
    ("unit of another program", "service nginx", "service idles", "check page"),
    ("mount option", "var-cache.mount", "var-spool.mount", "var-spool.mount"),
    ("disk without a file system", "service nginx", DISK % "/dev/null", "/var/files"),
    ("port of a program", "app - 7001", "app - 7002", "check port"),
    ("privileged port", "app - 7001", "app - 81", "process app"),
    ("argument", "app - 7001", "app", "process app"),
    ("script that fails", "/usr/local/bin/hook", "/usr/local/bin/bad-hook", "script hook"),
    ("address of another host", "address 10.77.0.111/24", "address 10.77.0.254/24", "group web"),
    ("address that the check does not test", "address 10.77.0.112/24", "address 10.77.0.121/24", "check port"),
]
DATABASE_MISTAKES = [
    ("directory of the database", "/var/lib/db/main", "/var/lib/db/mian"),
    ("empty directory of the database", "/var/lib/db/main", "/var/lib/db/empty"),
    ("programs of the database", "5432  start", "5432  programs = /usr/lib/postgresql/1/bin  start"),
    ("configuration of the database", "5432  start", "5432  config = /etc/postgresql/typo.conf  start"),
    ("user of the database", "5432  start", "5432  user = nobody  start"),
]
REQUESTS = """while sleep 0.05; do
    curl -fsS -m 20 -o /dev/null http://10.77.0.111/index.html &&
        curl --http0.9 -fsS -m 20 -o /dev/null http://10.77.0.112:7001/ && echo served
done 2>&1"""


class Shop:
    def __init__(self, lab, servers, groups):
        witness = Witness(lab)
        self.c = c = servers(units=UNITS, prepare=PREPARE, groups=[groups], timing=NO_DEATH, arbiter=witness.arbiter())
        run(haven_program(), "keygen", c.key_path)
        witness.serve("lab", c.key_path)
        witness.start()
        for server in c.server.values():
            os.makedirs(server.root + "/usr/local/bin", exist_ok=True)
            shutil.copy(tool("echo"), server.root + "/usr/local/bin/app")
        self.client = lab.add_client()

    def start(self):
        self.c.start(timeout=180)
        self.c.wait_status(self.is_verified, "all groups are verified", timeout=120)

    @staticmethod
    def is_verified(status):
        return all(g.get("verification") == "passed" and not g["failed_on"] for g in status["groups"])

    def apply(self, right, wrong):
        """Returns the error message and the result."""
        assert self.c.text.count(right) == 1, right
        self.c.server["alpha"].write("/etc/new.conf", self.c.text.replace(right, wrong))
        done = self.c["alpha"].haven("apply", "--json", "/etc/new.conf", check=False, timeout=600)
        assert done.returncode == 1, done
        for name in self.c.nodes:
            with open(self.c.config_path(name), encoding="utf-8") as f:
                assert f.read() == self.c.text, done
        return done.stderr, json.loads(done.stdout)

    def serves(self, url):
        return self.client.run("curl", "--http0.9", "-fsS", "-m", "20", url, check=False).returncode == 0


def test_a_foreseeable_mistake_is_refused_without_a_lost_request(lab, servers):
    shop = Shop(lab, servers, GROUPS)
    shop.start()
    requests = shop.client.start("requests", "timeout", "3000", "sh", "-c", REQUESTS)
    epochs = [(g["epoch"], g["since_us"]) for g in shop.c["alpha"].status()["groups"]]
    for what, right, wrong, cause in REFUSED:
        said, result = shop.apply(right, wrong)
        assert cause in said and "nothing was changed" in said and not result["changed"], (what, said)
    requests.stop()
    assert set(requests.output().splitlines()) == {"served"}
    assert epochs == [(g["epoch"], g["since_us"]) for g in shop.c["alpha"].status()["groups"]]


def test_any_other_mistake_is_undone_with_the_service_back(lab, servers):
    shop = Shop(lab, servers, GROUPS)
    shop.start()
    for what, right, wrong, cause in UNDONE:
        began = now()
        said, result = shop.apply(right, wrong)
        print("%s: %.1f s" % (what, now() - began))
        assert cause in said and "the groups are running again" in said and result["reverted"], (what, said)
        assert shop.serves("http://%s/index.html" % WEB) and shop.serves("http://%s:7001/" % APP), (what, said)
        shop.c.wait_status(shop.is_verified, "no failure is left after a wrong " + what)


@pytest.mark.skipif(bool(missing("postgresql")), reason=missing("postgresql") or "")
def test_a_wrong_database_setting_loses_no_row(lab, servers):
    shop = Shop(lab, servers, DATABASE_GROUP)
    c, alpha = shop.c, shop.c.server["alpha"]
    for server in c.server.values():
        server.wait_up()
        server.sh("install -d -o postgres -m 700 /var/lib/db /var/lib/db/empty")
    alpha.sh("""cd /; setpriv --reuid postgres --regid postgres --init-groups %s/initdb -A trust -k --no-sync /var/lib/db/main
        echo 'host all all 10.77.0.0/16 trust' >>/var/lib/db/main/pg_hba.conf
        echo "unix_socket_directories = '/var/lib/db'" >>/var/lib/db/main/postgresql.conf
        echo "listen_addresses = '*'" >>/var/lib/db/main/postgresql.conf""" % POSTGRESQL)
    shop.start()

    def sql(statement):
        return shop.client.run("psql", "-Ath", DATABASE, "-U", "postgres", "-c", statement).stdout.strip()
    sql("create table mistakes (what text)")
    for count, (what, right, wrong) in enumerate(DATABASE_MISTAKES, 1):
        wait_for(lambda: all(copy["counts"] for copy in c["alpha"].status()["groups"][0]["copies"]), 180, "the replica is in sync")
        c.wait_status(shop.is_verified, "the database is verified")
        sql("insert into mistakes values ('%s')" % what)
        said, _ = shop.apply(right, wrong)
        print(what, said)
        assert "nothing was changed" in said or "the groups are running again" in said, (what, said)
        assert sql("select count(*) from mistakes") == str(count), (what, said)
