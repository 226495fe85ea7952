"""Executes the how-to guides for database maintenance, backup and recovery, on the servers of database_tutorial.py."""
import os
import shutil
import time

import pytest

import database_tutorial as tutorial
import manual_page as page
from databases_haven import missing
from lab import wait_for

play = tutorial.play

NAMES = tutorial.NAMES


class Reader:
    """Unlike the tutorials, a guide has commands that must run only once, continued lines, files and a point in time."""

    def __init__(self, servers):
        self.play, self.replaced = servers, {}

    def sh(self, step):
        lines = "\n".join(step.body).replace("\\\n", "").split("\n")
        for line in lines:
            for written, real in self.replaced.items():
                line = line.replace(written, real)
            for host in self.play.hosts(step.head):
                done = self.type(host, line)
                assert done.returncode == 0, "line %d: %s: %s\n%s%s" % (step.line, host, line, done.stdout, done.stderr)
        is_query = "status" in line.split() or host == "client"
        self.play.printed = lambda: (self.type(host, line) if is_query else done).stdout

    def type(self, host, line):
        if host == "client":
            return self.play.client.run("sh", "-c", line, check=False)
        return self.play.server[host].sh("true" if line.startswith("apt-get install") else "cd /; " + line, check=False, timeout=400)

    def ini(self, step):
        for name in NAMES:
            self.play.server[name].write(step.head.removeprefix("both: "), "\n".join(step.body) + "\n")

    def hand(self, step):
        """The guide's point in time becomes the next full second."""
        second = int(time.time()) + 1
        wait_for(lambda: time.time() > second + 1, 5, "that second has passed", 0.1)
        self.replaced[step.head.removeprefix("time ")] = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(second))

    def follow(self, steps, begin=None, end=None):
        """Executes the steps from the one that contains `begin`, and stops before the one that contains `end`."""
        assert steps
        first, last = [next(i for i, step in enumerate(steps) if text in "\n".join(step.body)) if text else None for text in (begin, end)]
        kinds = {"sh": self.sh, "text": self.play.text, "ini": self.ini, "hand": self.hand}
        try:
            for step in steps[first:last]:
                kinds[step.kind](step)
        except (AssertionError, TimeoutError):
            print(self.play.story())
            raise


def require(*programs):
    for program in programs:
        if not shutil.which(program):
            pytest.skip("%s is not installed" % program)


def wait_synchronous(servers):
    wait_for(lambda: all(copy["counts"] for copy in servers.status("db1")["groups"][0]["copies"]), 120, servers.story, 0.5)


def start_postgresql(play):
    require("pgbackrest")
    tutorial.install_postgresql(play, "db1")
    tutorial.use(play.server["db1"])
    for step in tutorial.steps_of_guide(tutorial.PAGE):
        if step.kind == "hand":
            break
        {"sh": play.sh, "text": play.text, "haven": play.haven}[step.kind](step)


def share_repository(play):
    wait_synchronous(play)
    play.server["db1"].sh("haven move shop-db db1")
    wait_synchronous(play)
    repository = os.path.join(play.lab.directory, "repository")
    os.mkdir(repository)
    for name in NAMES:  # the machines share /tmp, where pgBackRest has its locks by default
        play.server[name].sh("""
            install -d -o postgres -g postgres %s /var/lib/pgbackrest /var/log/pgbackrest /etc/pgbackrest/conf.d
            mount --bind %s /var/lib/pgbackrest
            printf '[global]\\nlock-path=/run/postgresql/pgbackrest\\n' >/etc/pgbackrest/conf.d/lab.conf""" % (repository, repository))


def test_postgresql(play):
    start_postgresql(play)
    Reader(play).follow(page.steps("docs/database-maintenance.md"))
    assert "coffee" in play.server["db1"].sh("cat /var/tmp/shop.sql").stdout
    share_repository(play)
    Reader(play).follow(tutorial.backup_steps(tutorial.PAGE))
    assert play.server["db2"].sh("ls -d /var/lib/postgresql/*/main.haven-[os]*").stdout, "the discarded writes are kept"
    play.lab.power_cut(play.server["db1"].machine)
    select = 'psql -h 192.168.0.111 -U shop -Atq -c "insert into orders values (\'milk\')" -c "select * from orders" shop'
    wait_for(lambda: [play.status("db2")["groups"][0][key] for key in ("state", "node")] == ["started", "db2"], 60, play.story)
    assert play.client.run("sh", "-c", select).stdout.split() == ["coffee", "tea", "cocoa", "milk"]


def test_postgresql_recovery_fails_at_a_gap_in_the_archive(play):
    start_postgresql(play)
    share_repository(play)
    guide, reader, db1 = tutorial.backup_steps(tutorial.PAGE), Reader(play), play.server["db1"]
    reader.follow(guide, end="delete from orders")
    lost = play.server["db2"].sh("cd /; runuser -u postgres -- psql -Atc 'select pg_walfile_name(pg_switch_wal())'").stdout.strip()
    reader.follow(guide, "delete from orders", "--pg1-path")
    reader.follow(guide, "haven stop", "--delta")
    db1.sh("rm /var/lib/pgbackrest/archive/shop/*/*/%s-*" % lost)
    with pytest.raises(AssertionError, match="haven database adopt") as failure:
        reader.follow(guide, "--delta")
    assert "recovery ended before configured recovery target was reached" in str(failure.value)
    assert play.status("db1")["groups"][0]["state"] != "started"


def install_mariadb(server, sql):
    server.sh("""
        ln -sfn /run /var/run
        install -d -o mysql -g mysql /var/lib/mysql /run/mysqld /var/lib/mysql-tmp; mkdir /var/backups
        printf '[mariadbd]\\ndatadir = /var/lib/mysql\\ntmpdir = /var/lib/mysql-tmp\\nbind-address = 0.0.0.0\\n' >lab.cnf
        printf 'skip-name-resolve\\ninnodb_buffer_pool_size = 32M\\ninnodb_log_file_size = 16M\\n' >>lab.cnf
        mariadb-install-db --user=mysql --skip-test-db --force
        echo "%s" | runuser -u mysql -- mariadbd --bootstrap""".replace("lab.cnf", "/etc/mysql/mariadb.conf.d/lab.cnf") % sql)


def start_mariadb(play):
    if missing("mariadb"):
        pytest.skip(missing("mariadb"))
    require("mariadb-binlog", "mariadb-admin")
    install_mariadb(play.server["db1"], "flush privileges;\ncreate database shop;\ncreate user shop;\ngrant all on shop.* to shop;\n"
                                        "create table shop.orders (what text);\ninsert into shop.orders values ('coffee'), ('tea');")
    install_mariadb(play.server["db2"], "select 1;")
    for step in tutorial.manual_steps("mariadb"):
        lines = [line for line in step.body if not line.startswith(("apt-get", "scp -rp", "systemctl disable"))]
        if lines:
            {"sh": play.sh, "haven": play.haven}[step.kind](step._replace(body=lines))
    wait_for(lambda: play.server["db1"].sh("haven status", check=False).returncode == 0, 60, "havend runs")
    wait_synchronous(play)


def log_names(server):
    return set(server.sh("mariadb -N -e 'show binary logs' | cut -f1").stdout.split())


@pytest.mark.parametrize("incident", ["reload", "full copy"])
def test_mariadb(play, incident):
    """The incident happens on the replica, between the backup and the order that the recovery must bring back."""
    start_mariadb(play)
    guide, reader, (db1, db2) = tutorial.backup_steps("docs/mariadb.md"), Reader(play), (play.server[name] for name in NAMES)
    reader.follow(guide, end="cocoa")
    db1.sh("""mariadb -e "create table notes (what text); insert into notes values ('first')" shop""")
    used = log_names(db2)
    db2.sh("mariadb-admin reload" if incident == "reload" else "haven database rebuild shop-db db2", timeout=400)
    db1.sh("""mariadb -e "insert into notes values ('second')" shop""")
    wait_synchronous(play)
    reader.follow(guide, "cocoa", "haven-replay-binlog")
    if incident == "full copy":
        assert not used & log_names(db2)
        with pytest.raises(AssertionError, match="the binary logs do not continue from the end of the backup"):
            reader.follow(guide, "haven-replay-binlog")
        shutil.copytree(db1.root + "/var/lib/mysql", db2.root + "/var/backups/db1",
                        ignore=lambda _, names: [name for name in names if not name.startswith("haven-bin.")])
        reader.replaced["/var/lib/mysql/haven-bin."] = "/var/backups/db1/haven-bin."
    used |= log_names(db2)
    reader.follow(guide, "haven-replay-binlog")
    rows = db1.sh("mariadb -N -e 'select * from orders; select * from notes' shop").stdout.split()
    assert rows == ["coffee", "tea", "cocoa", "first", "second"]
    assert "might contain changes that no other node has" in db1.sh("haven events -n 100").stdout
    assert not used & log_names(db2)
