"""Executes docs/mariadb.md on two servers with systemd and a witness (see manual_page.py)."""
import shutil

import pytest

import data_mariadb
import database_tutorial
import manual_page as page
from lab import Lab
from mariadb_package import OPTIONS, install_mariadb

PAGE = "docs/mariadb.md"


def copy_options(play, name):
    shutil.copy(play.server[name].root + OPTIONS, play.server["db2"].root + OPTIONS)


@pytest.fixture
def play(request, monkeypatch):
    if data_mariadb.lacking() or not shutil.which("systemctl"):
        pytest.skip(data_mariadb.lacking() or "there is no systemd")
    monkeypatch.setattr(page, "NAMES", database_tutorial.NAMES)
    monkeypatch.setattr(page, "PAGE", PAGE)
    monkeypatch.setattr(page, "PATIENCE", 60)
    monkeypatch.setattr(page, "FOLDED", [*page.FOLDED, (r" at \d+", "")])
    monkeypatch.setattr(page, "STAND_INS", {
        **page.STAND_INS, "apt-get install -y mariadb-server mariadb-backup": install_mariadb,
        "scp -rp /etc/mysql db2:/etc/": copy_options,
        "scp -p /etc/haven/shop.key witness:/etc/haven/": database_tutorial.copy_key})
    with Lab(networks=("eth0",), prefixes=("192.168.0",), keep=request.config.getoption("--keep"), memory=True) as lab:
        made = database_tutorial.Play(lab)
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
        for step in database_tutorial.steps_of_guide(PAGE, "mariadb"):
            kinds[step.kind](step)
    except (AssertionError, TimeoutError):
        print(play.story())
        raise
    assert db1.sh(state).stdout == before
    assert "haven" not in db1.sh("ls -A /var/lib/mysql").stdout
