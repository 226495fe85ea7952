"""Restarts after a package upgrade: in which order they happen, and when they are left to the operator."""
import os

import pytest

import databases
import databases_haven
import mysql_servers
from database_pair import FAILING, PENDING, Upgradable
from databases_haven import GROUP, MySQL
from lab import health, now, wait_for
from lab.tools import build

pytestmark = pytest.mark.memory
SERIES = "/srv/data/.haven/series"
PREFIXES = {series: os.path.realpath(build() + "/newer/mysql-" + series) for series in ("8.0", "8.4")}


def wait_cause(c, code, node, words):
    c.wait_status(lambda s: any(words in p["cause"] for p in health.problems(s, code, node=node)), "%s reports %r" % (node, words),
                  timeout=90)


def install_mysql(machine, series):
    """Replaces the programs, as a package upgrade does."""
    machine.run("sh", "-ec", """mkdir -p /srv/mysql/bin; cd /srv/mysql/bin; ln -sfn $0/lib $0/share ..
        for f in mysqld my_print_defaults; do cp $0/bin/$f new; mv new $f; done""", PREFIXES[series])


def test_mysql_changes_its_series_only_by_the_procedure_of_the_guide(request, lab, monkeypatch):
    if not all(os.path.exists(prefix + "/bin/mysqld") for prefix in PREFIXES.values()):
        pytest.skip("packaging/newer-servers has not installed MySQL 8.0 and 8.4")
    monkeypatch.setattr(mysql_servers, "PROGRAMS", PREFIXES["8.0"] + "/bin")
    monkeypatch.setattr(mysql_servers, "SERVER", PREFIXES["8.0"] + "/bin/mysqld")
    monkeypatch.setattr(MySQL, "resource", "mysql main { data = /srv/data  programs = /srv/mysql/bin }")
    c = databases_haven.make_cluster(lab, "mysql")
    request.node.haven_clusters = [c]
    for machine in c.machines():
        install_mysql(machine, "8.0")

    def series():
        return [m.run(PREFIXES["8.4"] + "/bin/mysql", "--no-defaults", "-u", "root", "-S", "/srv/data/haven.sock", "-Ne",
                      "select left(version(), 3)", check=False).stdout.strip() for m in c.machines()]

    def wait_synchronous():
        c.wait_status(lambda s: all(copy["counts"] for copy in s["groups"][0]["copies"]), "both nodes are synchronous", timeout=240)
    c.start(timeout=120)
    wait_synchronous()
    writer = databases.Writer(lab.add_client(), "mysql", c.address, interval=0.2, retry=0.2, user="app")
    writer.wait_commit()
    epoch = c["alpha"].status()["groups"][0]["epoch"]
    for machine in c.machines():
        install_mysql(machine, "8.4")
    for node in c.nodes:
        wait_cause(c, PENDING, node, "from 8.0 to 8.4 is irreversible; to allow it, delete " + SERIES)
    assert "irreversible" in c.haven("database", "restart", GROUP, check=False).stderr
    assert series() == ["8.0", "8.0"] and c["alpha"].status()["groups"][0]["epoch"] == epoch

    for node in "beta", "alpha":
        c.machine(node).run("rm", SERIES)
        c.haven("database", "restart", GROUP, node, timeout=400)
        wait_synchronous()
    assert series() == ["8.4", "8.4"]
    writer.wait_commit()
    databases.check([writer])
    assert sum(node.log().count("haven-data: finished copying") for node in c.nodes.values()) == 1


def test_server_of_a_later_series_is_not_started_after_a_crash(request, lab, monkeypatch):
    p = Upgradable(request, lab, "mariadb", monkeypatch)
    beta = p.c.machine("beta")
    series = ".".join(p.sql("beta", "select version()").split(".")[:2])
    wait_for(lambda: p.sh("beta", "cat " + SERIES, check=False) == series, 30, "the series is recorded")
    p.sh("beta", "echo 10.5 >" + SERIES)
    beta.kill(beta.pids("mariadbd"))
    wait_cause(p.c, FAILING, "beta", "from 10.5 to %s is irreversible" % series)
    assert not beta.pids("mariadbd")
    p.sh("beta", "rm " + SERIES)
    p.wait_synchronous()
    wait_for(lambda: p.sh("beta", "cat " + SERIES, check=False) == series, 30, "the series is recorded again")


def test_replicas_restart_one_at_a_time(request, lab, monkeypatch):
    p = Upgradable(request, lab, "postgresql", monkeypatch, nodes=3)
    restarted = {}

    def have_restarted():
        restarted.update({node: now() for node in p.c.nodes if node not in restarted and p.runs_new_program(node)})
        return len(restarted) == 3
    for node in p.c.nodes:
        p.upgrade(node)
    wait_for(have_restarted, 120, "all servers run the new program", 0.2)
    assert restarted["beta"] + 5 < restarted["gamma"] < restarted["alpha"] - 5, restarted
    p.wait_upgraded()


def test_remedy_restarts_a_primary_that_has_no_replica(request, lab, monkeypatch):
    p = Upgradable(request, lab, "postgresql", monkeypatch)
    p.c["beta"].stop()
    p.upgrade("alpha")
    assert "'haven stop --wait shop' and 'haven start shop'" in health.wait_problem(p.c, PENDING, node="alpha")["remedy"]
    p.c.haven("stop", GROUP, "--wait")
    wait_for(lambda: not p.c.machine("alpha").pids("postgres"), 30, "the server stops")
    p.c.haven("start", GROUP, "--wait")
    assert p.runs_new_program("alpha")
    p.writer.wait_commit()


def test_first_start_continues_when_the_programs_have_been_installed(request, lab):
    c = databases_haven.make_cluster(lab, "postgresql")
    request.node.haven_clusters = [c]
    c.machine("beta").run("mount", "-t", "tmpfs", "empty", "/usr/lib/postgresql")
    c.start(wait=False)
    wait_cause(c, FAILING, "beta", "is not installed")
    assert "existing data was found" not in c.haven("status", check=False).stdout
    c.machine("beta").run("umount", "/usr/lib/postgresql")
    c.wait_group(GROUP, "alpha", timeout=60)
