"""Executes docs/mysql.md on two servers with systemd and a witness (see manual_page.py)."""
import shutil

import pytest

import database_tutorial
import databases_haven
import manual_page as page
import mysql_servers
from lab import Lab

PAGE = "docs/mysql.md"
OPTIONS = "/etc/mysql/mysql.conf.d/mysqld.cnf"
# The programs are not the distribution's, so they come with neither a unit nor option files. Ubuntu's unit is of the type notify,
# which these programs do not support.
UNIT = """[Service]
User=mysql
RuntimeDirectory=mysqld
ExecStart=%s
ExecStartPost=/bin/sh -c 'until mysqladmin --no-defaults -S /run/mysqld/mysqld.sock ping >/dev/null 2>&1; do sleep 0.2; done'
[Install]
WantedBy=multi-user.target
""" % mysql_servers.SERVER
PACKAGED = mysql_servers.option_file({**mysql_servers.SMALL, "datadir": "/var/lib/mysql", "socket": "/run/mysqld/mysqld.sock",
                                      "bind-address": "127.0.0.1", "log_error": "/var/log/mysql/error.log"})


class Play(database_tutorial.Play):
    def haven(self, step):
        step.body[:] = [line.replace("/var/lib/mysql }", "/var/lib/mysql  programs = %s }" % mysql_servers.PROGRAMS) for line in step.body]
        super().haven(step)

    def sh(self, step):
        step.body[:] = [line.replace("mysqldump ", mysql_servers.PROGRAMS + "/mysqldump -S /run/mysqld/mysqld.sock ") for line in step.body]
        super().sh(step)


def install_mysql(play, name):
    """As Ubuntu's package does, starts an empty database unless there is one."""
    server = play.server[name]
    server.add_unit("mysql.service", UNIT)
    server.sh("rm -rf /etc/mysql; mkdir -p /etc/mysql/mysql.conf.d; echo '!includedir /etc/mysql/mysql.conf.d' >/etc/mysql/my.cnf")
    server.write(OPTIONS, PACKAGED)
    server.sh("""
        [ -d /var/lib/mysql ] || cp -a %s /var/lib/mysql
        install -d -o mysql /var/log/mysql
        systemctl daemon-reload
        systemctl enable --now mysql""" % mysql_servers.template(""))


def copy_options(play, name):
    shutil.copy(play.server[name].root + OPTIONS, play.server["db2"].root + OPTIONS)


@pytest.fixture
def play(request, monkeypatch):
    if databases_haven.missing("mysql") or not shutil.which("systemctl"):
        pytest.skip(databases_haven.missing("mysql") or "there is no systemd")
    monkeypatch.setattr(page, "NAMES", database_tutorial.NAMES)
    monkeypatch.setattr(page, "PAGE", PAGE)
    monkeypatch.setattr(page, "PATIENCE", 180)
    monkeypatch.setattr(page, "FOLDED", [*page.FOLDED, (r" at \d+", "")])
    monkeypatch.setattr(page, "STAND_INS", {
        **page.STAND_INS, "apt-get install -y mysql-server": install_mysql,
        "scp -rp /etc/mysql db2:/etc/": copy_options,
        "scp -p /etc/haven/shop.key witness:/etc/haven/": database_tutorial.copy_key})
    with Lab(networks=("eth0",), prefixes=("192.168.0",), keep=request.config.getoption("--keep"), memory=True) as lab:
        made = Play(lab)
        for server in made.server.values():
            server.wait_up()
        yield made


def test_a_server_is_handed_over_and_taken_back(play):
    print("MySQL", mysql_servers.version())
    db1 = play.server["db1"]
    install_mysql(play, "db1")
    db1.sh("""mysql -e "create database shop; create table shop.orders (what text); insert into shop.orders values ('coffee');
        create user shop; grant all on shop.* to shop" """)
    state = "mysql -Ne 'show databases; select user, host from mysql.user; select @@read_only, @@bind_address, @@gtid_mode'"
    before = db1.sh(state).stdout
    kinds = {"sh": play.sh, "text": play.text, "haven": play.haven}
    try:
        for step in database_tutorial.steps_of_guide(PAGE, "mysql"):
            kinds[step.kind](step)
    except (AssertionError, TimeoutError):
        print(play.story())
        raise
    assert db1.sh(state).stdout == before
    assert "haven" not in db1.sh("ls -A /var/lib/mysql").stdout
