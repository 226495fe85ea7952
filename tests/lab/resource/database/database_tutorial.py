"""Executes docs/databases.md and the guides that build on it. See manual_page.py for the notation."""
import glob
import os
import re
import shutil

import pytest

import manual_page as page
from databases_haven import missing
from lab import Lab, wait_for
from lab.server import UNITS, Server
from lab.tools import PG_VERSION, ROOT

PAGE = "docs/databases.md"
MANUAL_PAGE = "docs/manual-setup.md"
BACKUP_HEADING = "## Backup and point-in-time recovery"
NAMES = ["db1", "db2"]
CONFIG = "/etc/postgresql/%s/main" % PG_VERSION
GENERATOR = "/lib/systemd/system-generators/postgresql-generator"
RUN = """[Service]
Type=oneshot
ExecStart=/usr/bin/systemd-tmpfiles --create /usr/lib/tmpfiles.d/postgresql-common.conf
[Install]
WantedBy=multi-user.target
"""


def manual_steps(server="postgresql"):
    """The procedure of docs/manual-setup.md for a database, with the names that its table has for this server."""
    steps = page.steps(MANUAL_PAGE, 1)
    if server == "postgresql":
        return steps
    with open(os.path.join(ROOT, MANUAL_PAGE), encoding="utf-8") as f:
        [row] = [line for line in f if "`%s main" % server in line]
    *packages, directory, section, unit = re.findall(r"`(.*?)`", row)

    def translate(line):
        if line.startswith("apt-get"):
            return "apt-get install -y " + " ".join(packages)
        if line.startswith("scp -p /etc/postgresql"):
            return "scp -rp %s db2:/etc/" % directory
        return "    " + section if "postgresql main" in line else line.replace("postgresql", unit)

    return [step._replace(body=list(map(translate, step.body))) for step in steps]


def backup_steps(path):
    """The section on point-in-time recovery needs more than a tutorial's machines have, so test_database_guides.py executes it."""
    with open(os.path.join(ROOT, path), encoding="utf-8") as f:
        headings = [(number, line.rstrip()) for number, line in enumerate(f, 1) if line.startswith("## ")]
    return [step for step in page.steps(path) if [line for number, line in headings if number < step.line][-1] == BACKUP_HEADING]


def steps_of_guide(path, server="postgresql"):
    """These servers share the programs of the host, so the manual procedure replaces `haven setup`, which tests/fresh runs."""
    backup = backup_steps(path)
    set_up, *rest = (step for step in page.steps(path) if step not in backup)
    assert set_up.body[0].startswith("haven setup db2")
    return manual_steps(server) + rest


def install_postgresql(play, name):
    """What Debian's package does when it is installed: a server that runs, with nothing in it."""
    server = play.server[name]
    for unit in ("postgresql.service", "postgresql@.service"):
        shutil.copy(os.path.join(UNITS, unit), os.path.join(server.root, "units", unit))
    shutil.copy(GENERATOR, os.path.join(server.root, "generators"))
    server.add_unit("tmpfiles.service", RUN)
    server.sh("""
        rm -rf /etc/postgresql; ln -sfn /run /var/run
        install -d -o postgres -g postgres /etc/postgresql /var/lib/postgresql /var/log/postgresql
        systemctl daemon-reload
        systemctl enable --now tmpfiles
        pg_createcluster %s main -- --no-sync
        systemctl daemon-reload
        systemctl enable --now postgresql""" % PG_VERSION)
    wait_for(lambda: server.sh("pg_lsclusters -h", check=False).stdout.split()[3:4] == ["online"], 30, "PostgreSQL runs")


def use(server):
    """It has been somebody's for a while."""
    server.sh("""
        echo 'host shop shop 192.168.0.0/24 trust' >>%s/pg_hba.conf
        echo "listen_addresses = '*'" >>%s/postgresql.conf
        systemctl restart postgresql
        cd /; psql='runuser -u postgres -- psql -q'
        $psql -c 'create role shop login'
        $psql -c 'create database shop owner shop'
        $psql -c 'create table orders (what text); alter table orders owner to shop' shop
        $psql -c "insert into orders values ('coffee')" shop""" % (CONFIG, CONFIG))


def copy_config(play, name):
    for path in glob.glob(play.server[name].root + CONFIG + "/*.conf"):
        to = path.replace(play.server[name].root, play.server["db2"].root)
        shutil.copy2(path, to)
        shutil.chown(to, "postgres", "postgres")


def copy_key(play, name):
    shutil.copy2(play.server[name].root + "/etc/haven/shop.key", play.server["witness"].root + "/etc/haven/shop.key")


class Play(page.Play):
    def __init__(self, lab):
        super().__init__(lab)
        self.server["witness"] = Server(lab, "witness", 9)

    def hosts(self, words):
        return {"on both": NAMES, "on all": [*NAMES, "witness"], "on a client": ["client"],
                **{"on " + name: [name] for name in self.server}}[words]

    def haven(self, step):
        if step.head.startswith("witness: "):
            self.server["witness"].write(step.head.partition(": ")[2], "\n".join(step.body) + "\n")
        else:
            super().haven(step)


@pytest.fixture
def play(request, monkeypatch):
    if missing("postgresql"):
        pytest.skip(missing("postgresql"))
    if not shutil.which("systemctl") or not os.path.exists(GENERATOR):
        pytest.skip("there is no systemd, or no PostgreSQL of Debian's, here")
    monkeypatch.setattr(page, "NAMES", NAMES)
    monkeypatch.setattr(page, "PAGE", PAGE)
    monkeypatch.setattr(page, "PATIENCE", 60)
    monkeypatch.setattr(page, "FOLDED", [*page.FOLDED, (r" at \d+", " at N")])
    monkeypatch.setattr(page, "STAND_INS", {
        **page.STAND_INS, "apt-get install -y postgresql": install_postgresql,
        "scp -p %s/*.conf db2:%s/" % (CONFIG, CONFIG): copy_config,
        "scp -p /etc/haven/shop.key witness:/etc/haven/": copy_key})
    with Lab(networks=("eth0",), prefixes=("192.168.0",), keep=request.config.getoption("--keep"), memory=True) as lab:
        made = Play(lab)
        for server in made.server.values():
            server.wait_up()
        yield made
