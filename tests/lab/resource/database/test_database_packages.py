"""What the packages of the database servers provide apart from their units: upgrades, environment and mounts."""
import glob
import os

import pytest

import database_pair
import databases
import databases_haven
from database_pair import FAILING, PENDING, Pair, Upgradable
from databases_haven import ENGINES, GROUP, missing
from lab import health, wait_for
from lab.haven import haven_program
from lab.tools import PG_BIN, PG_VERSION, build

pytestmark = pytest.mark.memory
engine = database_pair.engine


def test_servers_restart_after_an_upgrade_with_one_switchover(request, lab, engine, monkeypatch):
    p = Upgradable(request, lab, engine, monkeypatch)
    dpkg = p.c.machine("beta").start("dpkg", "sh", "-c", "cp /usr/bin/sleep /run/dpkg; exec /run/dpkg 600")
    p.upgrade("alpha")
    p.upgrade("beta")
    assert "when the upgrade has finished" in health.wait_problem(p.c, PENDING, node="beta")["cause"]
    assert p.primary() == "alpha" and not p.runs_new_program("beta")
    dpkg.stop()
    p.wait_upgraded()
    assert p.primary() == "beta" and sum(p.events(node).count("assigned to beta") for node in p.c.nodes) == 1
    health.wait_cleared(p.c, PENDING)


def test_upgraded_primary_waits_for_maintenance_and_a_backup(request, lab, engine, monkeypatch):
    p = Upgradable(request, lab, engine, monkeypatch)
    p.database("pause", "beta")
    p.c.haven("maintenance", "on")
    p.upgrade("alpha")
    assert "maintenance mode is on" in health.wait_problem(p.c, PENDING, node="alpha")["cause"]
    p.c.haven("maintenance", "off")
    p.c.wait_status(lambda s: any("when a replica can" in each["cause"] for each in health.problems(s, PENDING)), "alpha waits")
    p.write_some()
    p.database("resume", "beta")
    p.wait_upgraded()
    assert p.primary() == "beta"


def test_manual_restart_leaves_the_restart_to_the_operator(request, lab, monkeypatch):
    p = Upgradable(request, lab, "postgresql", monkeypatch, "manual-restart = yes")
    for node in p.c.nodes:
        p.upgrade(node)
    for node in p.c.nodes:
        assert "manual-restart" in health.wait_problem(p.c, PENDING, node=node)["cause"]
    assert p.primary() == "alpha" and not any(map(p.runs_new_program, p.c.nodes))
    p.database("restart")
    p.wait_upgraded()


def test_replica_with_an_invalid_configuration_is_not_restarted(request, lab, monkeypatch):
    p = Upgradable(request, lab, "postgresql", monkeypatch)
    p.configure("shared_buffers = much", ["beta"])
    p.upgrade("beta")
    assert "would fail to start" in health.wait_problem(p.c, PENDING, node="beta")["cause"]
    p.wait_rows("beta")


def test_system_tables_of_another_series_are_upgraded_on_each_node(request, lab):
    p = Pair(request, lab, "mariadb")
    record = p.data + "/mysql_upgrade_info"
    assert p.sh("beta", "cat " + record).startswith(p.sql("alpha", "select version()").split("-")[0])
    p.write_some()
    assert "mariadb-upgrade" not in p.events("beta"), "a new copy needs no upgrade"
    for node in p.c.nodes:
        p.sh(node, "rm -f {0}; umask 022; printf 10.5.1-MariaDB >{0}".format(record))
    files = [p.sh(node, "stat -c %%i %s/ibdata1" % p.data) for node in p.c.nodes]
    p.database("restart")
    for node in p.c.nodes:
        release = p.sql(node, "select version()").split("-")[0]
        wait_for(lambda: p.sh(node, "cat " + record).startswith(release), 120, node + " is upgraded", 1)
        p.wait_rows(node)
    p.c.haven("move", GROUP, "alpha")
    p.wait_synchronous()
    databases.check([p.writer])
    assert [p.sh(node, "stat -c %%i %s/ibdata1" % p.data) for node in p.c.nodes] == files, "a node has taken a full copy"


def test_missing_disk_is_awaited_until_it_is_mounted_or_given_up(request, lab, engine, monkeypatch):
    kind = ENGINES[engine]
    point, install = kind.places["lib"] + ("/%s" % PG_VERSION if engine == "postgresql" else "/data"), kind.install

    def install_on_disk(machine, options):
        machine.run("sh", "-c", "mkdir $0 /run/disk; chown $1: $0 /run/disk; mount --bind /run/disk $0", point, kind.user)
        install(machine, options)
    monkeypatch.setattr(kind, "install", staticmethod(install_on_disk))
    p = Pair(request, lab, engine)
    for remedy in (lambda: p.sh("beta", "mount --bind /run/disk " + point), lambda: p.database("rebuild", "beta")):
        p.c["beta"].stop()
        p.sh("beta", "umount " + point)
        p.c["beta"].start()
        assert "waiting for " + point in health.wait_problem(p.c, FAILING, node="beta")["cause"]
        assert p.sh("beta", "find %s -type f" % point) == ""
        remedy()
        p.wait_synchronous()
        p.wait_rows("beta")


def test_first_start_waits_for_a_disk_of_the_fstab(request, lab):
    c = databases_haven.make_cluster(lab, "postgresql")
    request.node.haven_clusters = [c]
    point, alpha = "/var/lib/postgresql/" + PG_VERSION, c.machine("alpha")
    alpha.run("sh", "-c", "mv $0 $0.disk; mkdir $0; echo $0.disk $0 none bind,nofail >/run/fstab", point)
    alpha.run("mount", "--bind", "/run/fstab", "/etc/fstab")
    c.start(wait=False)
    assert "/etc/fstab" in health.wait_problem(c, FAILING, node="alpha")["cause"]
    assert c["beta"].status()["groups"][0]["state"] != "started"
    alpha.run("mount", point)
    c.wait_group(GROUP, "alpha", timeout=120)
    alpha.run("psql", "-h", c.address, "-U", "postgres", "-c", "select from customers")


@pytest.mark.parametrize("statement", ["select", "create role shop"])
def test_database_of_the_package_is_empty_despite_autovacuum(request, lab, statement):
    if missing("postgresql"):
        pytest.skip(missing("postgresql"))
    c = databases_haven.make_cluster(lab, "postgresql")
    request.node.haven_clusters = [c]
    control = c.machine("beta").run("sh", "-ec", """
        pg_ctlcluster --skip-systemctl-redirect $0 main start
        for database in postgres template1; do psql -h $1 -U postgres -c analyze $database; done
        psql -h $1 -U postgres -c "$2"
        pg_ctlcluster --skip-systemctl-redirect $0 main stop
        $3/pg_controldata /var/lib/postgresql/$0/main | grep NextOID""", PG_VERSION, c.machine("beta").address["front"], statement, PG_BIN)
    assert int(control.stdout.split()[-1]) > 16384
    c.start(wait=False)
    if statement == "select":
        c.wait_status(lambda s: sum(copy["counts"] for copy in s["groups"][0]["copies"]) == 2, "beta is synchronous", timeout=120)
    else:
        c.wait_status(lambda s: s["groups"][0]["code"] == "data-choice-required", "an operator must choose", timeout=120)


def test_debians_environment_file_applies_to_the_archive_command(request, lab):
    p = Pair(request, lab, "postgresql", settings={"archive_mode": "on", "archive_command": "cp %p \"$Wal_Store\""})
    store = "/var/lib/postgresql/it's here"
    for node in p.c.nodes:
        p.sh(node, 'install -d -o postgres "%s"; cat >>/etc/postgresql/%s/main/environment' % (store, PG_VERSION),
             input="Wal_Store = '%s'\n" % store.replace("'", "''"))
    p.database("restart")
    p.writer.wait_commit()
    segment = p.sql("beta", "select pg_walfile_name(pg_switch_wal())")
    wait_for(lambda: segment in p.sh("beta", 'ls "%s"' % store), 60, "the segment is archived", 0.5)


def test_ignored_pg_ctl_options_are_reported(request, lab):
    p = Pair(request, lab, "postgresql")
    notice = "haven ignores pg_ctl_options = '-o --work-mem=64MB'"
    check = "%s -s %s check %s 2>&1" % (haven_program(), p.c["beta"].socket, p.c.config_path("beta"))
    assert "pg_ctl_options" not in p.sh("beta", check)
    p.sh("beta", """echo "pg_ctl_options = '-o --work-mem=64MB'" >/etc/postgresql/%s/main/pg_ctl.conf""" % PG_VERSION)
    assert notice in p.sh("beta", check)
    p.database("restart")
    assert notice in p.events("beta")


def test_edit_of_the_generated_access_rules_is_reported(request, lab):
    p = Pair(request, lab, "postgresql")
    p.sh("alpha", "echo host all all 192.0.2.0/24 trust >>" + p.sql("alpha", "show hba_file"))
    wait_for(lambda: "discarded a change of haven_hba.conf" in p.events("alpha"), 60, "the event", 0.5)


@pytest.mark.parametrize("release", ["14", "18"])
def test_other_release_survives_a_reboot_in_debians_layout(request, lab, release, monkeypatch):
    prefix = os.path.join(os.environ.get("HAVEN_NEWER", build() + "/newer"), "" if release == "18" else "postgresql-" + release)
    if not glob.glob(prefix + "/bin/postgres"):
        pytest.skip("packaging/newer-servers has not installed PostgreSQL " + release)
    releases, add_node = lab.directory + "/releases", lab.add_node
    os.mkdir(releases)
    os.symlink(prefix, releases + "/" + release)
    monkeypatch.setattr(lab, "add_node", lambda name, mounts: add_node(name, mounts=[*mounts, "bind:%s:/usr/lib/postgresql" % releases]))
    monkeypatch.setattr(databases_haven, "PG_VERSION", release)
    monkeypatch.setattr(ENGINES["postgresql"], "resource", "postgresql main { data = /var/lib/postgresql/%s/main }" % release)
    p = Pair(request, lab, "postgresql")
    assert p.sql("alpha", "show server_version").startswith(release)
    p.c.power_cut_all()
    for node in p.c.nodes:
        p.c.power_on(node, start=False)
        p.sh(node, "install -d -m 2775 -o postgres -g postgres /run/postgresql")  # as systemd-tmpfiles does
        p.c[node].start()
    p.writer.wait_commit(timeout=120)
    p.wait_synchronous()
    databases.check([p.writer])
