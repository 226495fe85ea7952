"""Executes docs/mariadb.md on two servers with systemd and a witness (see test_quickstart.py)."""
import shutil

import pytest

import data_mariadb
import test_databases_page
import test_quickstart as page
from lab import Lab

PAGE = "docs/mariadb.md"
OPTIONS = "/etc/mysql/mariadb.conf.d/50-server.cnf"
# The tests depend only on the package with the server's programs, which has neither a unit nor option files.
UNIT = """[Service]
Type=notify
User=mysql
Environment=TMPDIR=/run/mysqld
ExecStartPre=+/usr/bin/install -d -o mysql -g mysql /run/mysqld
ExecStart=/usr/sbin/mariadbd
[Install]
WantedBy=multi-user.target
"""
PACKAGED = data_mariadb.CONFIG + "pid-file = /run/mysqld/mysqld.pid\nbind-address = 127.0.0.1\nexpire_logs_days = 10\n"


def install_mariadb(play, name):
    """As Debian's package does, starts an empty database unless there is one."""
    server = play.server[name]
    server.add_unit("mariadb.service", UNIT)
    server.write(OPTIONS, PACKAGED)
    server.sh("""
        [ -d /var/lib/mysql ] || TMPDIR=/var/lib/mysql mariadb-install-db --user=mysql --datadir=/var/lib/mysql --skip-test-db --force
        systemctl daemon-reload
        systemctl enable --now mariadb""")


def copy_options(play, name):
    shutil.copy(play.server[name].root + OPTIONS, play.server["db2"].root + OPTIONS)


@pytest.fixture
def play(request, monkeypatch):
    if data_mariadb.lacking() or not shutil.which("systemctl"):
        pytest.skip(data_mariadb.lacking() or "there is no systemd")
    monkeypatch.setattr(page, "NAMES", test_databases_page.NAMES)
    monkeypatch.setattr(page, "PAGE", PAGE)
    monkeypatch.setattr(page, "PATIENCE", 60)
    monkeypatch.setattr(page, "FOLDED", [*page.FOLDED, (r" at \d+", "")])
    monkeypatch.setattr(page, "STAND_INS", {
        **page.STAND_INS, "apt-get install -y mariadb-server mariadb-backup": install_mariadb,
        "scp -p /etc/mysql/mariadb.conf.d/*.cnf db2:/etc/mysql/mariadb.conf.d/": copy_options,
        "scp -p /etc/haven/key witness:/etc/haven/shop.key": test_databases_page.copy_key})
    with Lab(networks=("eth0",), prefixes=("192.168.0",), keep=request.config.getoption("--keep"), memory=True) as lab:
        made = test_databases_page.Play(lab)
        for server in made.server.values():
            server.wait_up()
        yield made


def test_a_server_is_handed_over_and_taken_back(play):
    db1 = play.server["db1"]
    db1.sh("echo '%s web1' >>/etc/hosts" % play.client.address["eth0"])
    install_mariadb(play, "db1")
    db1.sh("""mariadb -e "create database shop; create table shop.orders (what text); insert into shop.orders values ('coffee');
        create user shop@web1; grant all on shop.* to shop@web1" """)
    state = "mariadb -Ne 'show databases; select user, host from mysql.user; select @@read_only, @@bind_address, @@log_bin'"
    before = db1.sh(state).stdout
    kinds = {"sh": play.sh, "text": play.text, "haven": play.haven}
    try:
        for step in test_databases_page.steps_of_guide(PAGE):
            kinds[step.kind](step)
    except (AssertionError, TimeoutError):
        print(play.story())
        raise
    assert db1.sh(state).stdout == before
    assert "haven" not in db1.sh("ls -A /var/lib/mysql").stdout
