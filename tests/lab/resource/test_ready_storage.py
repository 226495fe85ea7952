"""Readiness matrix: shared disks, NFS, GlusterFS, databases and mirrors. Independent faults are applied together."""
import glob
import os
import shutil
import signal
import struct

import pytest

import shared_disks
from database_copies import DATA, HOME, Copies
from gluster_cluster import BRICK, GROUP, PATIENCE, PLACE, PREPARE, wait_mounted
from lab import wait_for
from lab.dashboard import wait_answer
from lab.health import problems, wait_healthy, wait_problem
from lab.nodes import sh
from lab.tools import built
from lab.watched import quiet_for
from mirror_site import BUSY, WWW, Site, service

attach = shared_disks.attach
shared = shared_disks.shared

DISKS = ["missing", "protected", "unreadable", "blank", "file", "busy"]
VFS_MODULES = glob.glob("/usr/lib*/ganesha/libfsalvfs.so") + glob.glob("/usr/lib/*/ganesha/libfsalvfs.so")

# A new /dev is mounted over the machine's own, whose files belong to the host.
HIDE_FUSE = """mkdir /run/dev; mount -t tmpfs none /run/dev
find /dev -maxdepth 1 ! -type d ! -name fuse -exec cp -a -t /run/dev {} +
mount --bind /run/dev /dev"""
# Marks a file on a brick as having changes that other bricks lack, in the way that GlusterFS records it. Arguments: the brick,
# the file, and the numbers of those other bricks.
MARK_PENDING = """import os, struct, sys, uuid
brick, path = sys.argv[1], os.path.join(*sys.argv[1:3])
for other in sys.argv[3:]:
    os.setxattr(path, "trusted.afr.pictures-client-" + other, struct.pack(">III", 1, 0, 0))
open("%s/.glusterfs/indices/xattrop/%s" % (brick, uuid.UUID(bytes=os.getxattr(path, "trusted.gfid"))), "a").close()
"""
# Starts MariaDB with an option that haven cannot find in the option files.
FILTERING_SERVER = """touch /srv/mariadbd; mount --bind /usr/sbin/mariadbd /srv/mariadbd
printf '%s\\n' '#!/bin/bash' 'exec -a "$0" /srv/mariadbd "$@" --binlog-ignore-db=logs' >/srv/wrapper
chmod 755 /srv/wrapper; mount --bind /srv/wrapper /usr/sbin/mariadbd"""


def check_switchover(c, group, target):
    """Moves the group, and checks that no node confirms a problem until the cluster is healthy again."""
    def has_settled(status):
        assert not problems(status), status["problems"]
        moved = next(g for g in status["groups"] if g["name"] == group)
        return (moved["state"], moved["node"], status["health"]) == ("started", target, "ok")

    c.haven("move", group, target, "--no-wait")
    c.wait_status(has_settled, "%s has moved to %s" % (group, target), timeout=180)


def test_the_standby_checks_its_disks_and_mount_points(shared, attach):
    c = shared("\n".join("filesystem /mnt/%s { device = /run/%s }" % (disk, disk) for disk in DISKS), DISKS)
    replaced = {"protected": attach("protected", options=["--read-only"]), "unreadable": attach("unreadable", options=["--offset", "16M"]),
                "blank": attach("new", mkfs=False)}
    for disk in ("missing", *replaced):
        sh(c, "beta", "mv /run/%s /run/%s.saved" % (disk, disk))
    for disk, device in replaced.items():
        sh(c, "beta", "ln -s %s /run/%s" % (device, disk))
    sh(c, "beta", "rm -df /mnt/file; touch /mnt/file; mkdir -p /mnt/busy; mount -t tmpfs other /mnt/busy")

    for disk, code, words in [("missing", "device", "No such file"), ("protected", "device", "write-protected"),
                              ("unreadable", "device", "cannot read"), ("blank", "type", "contains no file system"),
                              ("file", "mount-point", "not a directory"), ("busy", "mount-point", "in use by other")]:
        assert words in wait_problem(c, "filesystem-%s-unusable" % code, node="beta", object="filesystem /mnt/" + disk)["cause"]

    for disk in ("missing", *replaced):
        sh(c, "beta", "mv -T /run/%s.saved /run/%s" % (disk, disk))
    sh(c, "beta", "rm /mnt/file; umount /mnt/busy")
    wait_healthy(c)
    check_switchover(c, "files", "beta")


def test_the_disk_heartbeat_fails_and_the_helper_crashes(shared, attach):
    """Two intervals exceed the detection limit, so the fault must be confirmed by an early health check."""
    attach("heartbeat", mkfs=False)
    c = shared("filesystem /mnt/data { device = /run/disk  guard = lease  lease = /run/heartbeat  monitor-interval = 40s }",
               ["disk", "heartbeat"])
    helper = built("haven-mount")
    sh(c, "beta", "printf '#!/bin/sh\\nkill -KILL $$\\n' >/mnt/crash; chmod 755 /mnt/crash; mount --bind /mnt/crash " + helper)
    sh(c, "alpha", "mv /run/heartbeat /run/saved")
    assert "/run/heartbeat" in wait_problem(c, "filesystem-guard-failing", node="alpha")["cause"]
    sh(c, "alpha", "mv /run/saved /run/heartbeat")
    wait_problem(c, "storage-check-failed", node="beta", object="filesystem /mnt/data")
    sh(c, "beta", "umount -l " + helper)
    wait_healthy(c)
    assert c.owner("files") == "alpha"


@pytest.mark.skipif(not shutil.which("ganesha.nfsd"), reason="nfs-ganesha is not installed")
def test_an_nfs_server_needs_its_program_and_space_for_client_records(shared):
    c = shared("""filesystem /mnt/data { device = /run/disk  monitor-interval = 2s }
        address 10.77.0.150/24 { device = front }
        nfs home { export = /mnt/data/home  clients = 10.77.0.200  address = 10.77.0.150  monitor-interval = 2s }""", ["disk"])
    sh(c, "beta", "mount --bind /dev/null /usr/bin/ganesha.nfsd")
    sh(c, "alpha", "dd if=/dev/zero of=/mnt/data/home/large bs=64k || true")
    sh(c, "alpha", "echo test >/sys/fs/ext4/$(basename $(readlink /run/disk))/trigger_fs_error")

    assert "nfs-ganesha" in wait_problem(c, "program-unusable", node="beta", object="nfs home")["remedy"]
    assert "is full" in wait_problem(c, "nfs-state-unwritable", node="alpha")["cause"]
    wait_problem(c, "filesystem-errors", node="alpha")

    sh(c, "beta", "umount /usr/bin/ganesha.nfsd")
    sh(c, "alpha", "rm /mnt/data/home/large")
    c.wait_status(lambda s: [p["code"] for p in problems(s)] == ["filesystem-errors"], "only the file system errors remain", timeout=60)
    c.move_when_fit("files", "beta")  # runs e2fsck
    wait_healthy(c)


@pytest.mark.skipif(not VFS_MODULES, reason="nfs-ganesha-vfs is not installed")
def test_an_nfs_server_needs_its_module_and_its_port(shared):
    c = shared("filesystem /mnt/data { device = /run/disk }\n nfs home { export = /mnt/data/home }", ["disk"])
    modules = os.path.dirname(VFS_MODULES[0])
    sh(c, "beta", "mount -t tmpfs none " + modules)
    wait_problem(c, "nfs-module-missing", node="beta")

    sh(c, "beta", "umount " + modules)
    other = "OCF_RESKEY_name=other OCF_RESKEY_exports=/mnt/other OCF_RESKEY_state=/mnt/state OCF_RESKEY_record=/run/other " \
            "OCF_RESKEY_port=2049 OCF_RESKEY_squash=Root_Squash " + built("haven-nfs")
    c.machine("beta").add_disk("/mnt/other", mib=32)
    sh(c, "beta", other + " start")
    wait_problem(c, "nfs-port-in-use", node="beta")
    sh(c, "beta", other + " stop")
    wait_healthy(c)
    check_switchover(c, "files", "beta")


@pytest.mark.skipif(not VFS_MODULES, reason="nfs-ganesha-vfs is not installed")
def test_a_group_that_exports_a_mirror_is_not_ready(servers):
    c = servers(groups=["group files { nodes = {alpha, beta}  mirror /var/data { }\n"
                        "nfs home { export = /var/data/home  state = /var/data/.nfs } }\n"],
                var="64M", prepare="mkdir -p /var/data/home")
    c.start(wait=False)
    assert "must mount it again" in c["alpha"].haven("check").stdout
    wait_problem(c, "nfs-export-mirrored", group="files", severity="redundancy-lost")
    wait_for(lambda: "beta could not take over: /var/data/home is mirrored" in c["alpha"].haven("status", "--json").stdout,
             PATIENCE, lambda: c["alpha"].haven("status").stdout)


@pytest.mark.skipif(not shutil.which("glusterd"), reason="glusterfs-server is not installed")
def test_faults_of_a_gluster_volume(servers):
    c = servers(nodes=3, groups=[GROUP], var="256M", prepare=PREPARE)
    c.start(timeout=PATIENCE)
    wait_mounted(c, "alpha", "beta", "gamma")
    wait_healthy(c)
    gamma = c.machine("gamma")
    gamma.kill(pid for pid, (_, _, arguments) in gamma.processes().items() if "--brick-name" in arguments)
    assert BRICK in wait_problem(c, "gluster-brick-offline", node="gamma")["cause"]
    c["alpha"].sh("gluster --mode=script volume start pictures force")
    wait_healthy(c)

    def mark_pending(name, file, *others):
        c.machine(name).run("/usr/bin/python3", "-c", MARK_PENDING, BRICK, file, *others)

    def gluster(command):
        wait_for(lambda: c["alpha"].sh("gluster --mode=script volume " + command, check=False).returncode == 0, PATIENCE, command, 1)

    def write_reaches_gamma():
        """The mount reconnects to a restarted brick a few seconds after glusterd lists it."""
        file = c["alpha"].sh("mktemp -p " + PLACE).stdout.strip()
        return os.path.exists(gamma.path(os.path.join(BRICK, os.path.basename(file))))

    wait_for(write_reaches_gamma, PATIENCE, "alpha writes to gamma's brick again", 0.5)
    gluster("heal pictures disable")
    c["alpha"].sh("echo 1 >{0}/pending; echo 2 >{0}/split".format(PLACE))
    mark_pending("alpha", "pending", "1")
    mark_pending("alpha", "split", "1", "2")
    mark_pending("beta", "split", "0", "2")
    mark_pending("gamma", "split", "0", "1")
    sh(c, "beta", HIDE_FUSE)
    assert wait_problem(c, "gluster-split-brain", severity="service-down")["cause"].endswith(": 1")
    wait_problem(c, "gluster-heal-pending", severity="warning")
    assert "/dev/fuse" in wait_problem(c, "device-missing", node="beta", object="gluster pictures")["cause"]
    sh(c, "beta", "umount -l /dev")
    gluster("heal pictures enable")
    gluster("heal pictures split-brain source-brick 10.77.0.1:%s /split" % BRICK)
    wait_healthy(c)

    # The executable of glusterd is glusterfsd, like that of the bricks.
    daemon = [pid for pid, (_, _, arguments) in gamma.processes().items() if os.path.basename(arguments[0]) == "glusterd"]
    assert daemon
    gamma.kill(daemon, signal.SIGSTOP)
    sh(c, "beta", "mount --bind /bin/false /usr/sbin/gluster")
    assert "does not report" in wait_problem(c, "gluster-status-unknown", node="beta")["cause"]
    sh(c, "beta", "umount -l /usr/sbin/gluster")
    assert "no result" in wait_problem(c, "gluster-status-unknown", node="gamma")["cause"]
    gamma.kill(daemon, signal.SIGCONT)
    wait_healthy(c)


def test_a_mirror_has_a_busy_file_and_a_hung_helper(cluster):
    s = Site(cluster, names=("alpha", "beta", "gamma"), settings="loss = 1s")
    c = s.c
    s.sh("alpha", "head -c 32M /dev/zero | tr '\\0' x >shop.db")
    s.settle()
    wait_healthy(c)
    writer = c.machine("alpha").start("busy", "/usr/bin/python3", "-c", BUSY, WWW + "/shop.db")
    helper = c.machine("gamma").pids("haven-mirror")
    c.machine("gamma").kill(helper, signal.SIGSTOP)

    assert "shop.db" in wait_problem(c, "mirror-replica-ineligible", node="beta")["cause"]
    writer.kill()
    wait_problem(c, "mirror-state-unknown", node="gamma")

    c.machine("gamma").kill(helper, signal.SIGCONT)
    wait_healthy(c)
    check_switchover(c, "site", "beta")


def test_a_replica_that_lacks_only_a_busy_file_allows_a_switchover(lab, cluster):
    waits = "import os, time\nwhile not os.path.exists('%s/begin'):\n    time.sleep(0.1)\n" % WWW
    s = Site(cluster, settings="loss = 1s  receivers = edge", resources=service(lab, waits + BUSY, "shop.db"))
    s.sh("alpha", "head -c 32M /dev/zero | tr '\\0' x >shop.db")
    s.settle()
    s.sh("alpha", "touch begin")
    wait_problem(s.c, "mirror-replica-ineligible", node="beta")
    assert "edge" in wait_problem(s.c, "mirror-receiver-disconnected", node="alpha")["cause"]
    assert s.group("alpha")["survives"] is False
    s.c.haven("move", "site", "beta")
    s.c.wait_group("site", "beta", timeout=60)


def test_a_mirror_that_waits_for_its_first_start_has_not_stalled(servers):
    c = servers(units={"slow": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/usr/bin/sleep 50\n"}, var="64M",
                groups=["group site { nodes = {alpha, beta}  service slow { }  mirror /var/www { } }"])
    c.start(wait=False)
    wait_for(lambda: any("activating" in node.sh("systemctl is-active slow", check=False).stdout for node in c.nodes.values()), 60,
             "the group is starting")
    quiet_for(15)
    assert "mirror-replication-stalled" not in str([node.status() for node in c.running()])


def test_a_mirror_within_its_loss_limit_warns_of_a_busy_file(cluster):
    s = Site(cluster, settings="loss = 10m")
    s.sh("alpha", "head -c 32M /dev/zero | tr '\\0' x >shop.db")
    s.settle()
    wait_healthy(s.c)
    writer = s.c.machine("alpha").start("busy", "/usr/bin/python3", "-c", BUSY, WWW + "/shop.db")
    assert "shop.db" in wait_problem(s.c, "mirror-replication-stalled", node="beta")["cause"]
    writer.kill()
    wait_healthy(s.c)


@pytest.mark.memory
def test_postgresql_reports_its_local_faults(lab, cluster):
    d = Copies(lab, cluster, 3, disk="400M")
    c = d.c
    d.boot("alpha")
    d.make_database("alpha")
    d.as_postgres("alpha", "sh", "-c", "cat >>%s/postgresql.conf" % DATA,
                  input="archive_mode = on\narchive_command = 'test ! -e %s/archive-down'\n" % HOME)
    d.start(data=())
    d.wait_current()
    wait_healthy(c)
    sh(c, "alpha", "touch %s/archive-down" % HOME)
    d.sql("alpha", "create database words template template0 locale_provider icu icu_locale 'en-US' locale 'C.UTF-8'")
    d.sql("alpha", "update pg_database set datcollversion = '1.0' where datname = 'words'")
    d.sql("alpha", "select pg_switch_wal()")
    d.sql("alpha", "create unlogged table sessions (n int)")
    d.sql("alpha", "create role hasty; alter role hasty set synchronous_commit = off")
    d.wait_sql("gamma", "select count(*) from pg_roles where rolname = 'hasty'", "1")  # the new WAL file exists before the disk is full
    sh(c, "beta", "cp -p {0}/postgresql.conf {1}/saved; echo no_such_setting = 1 >>{0}/postgresql.conf".format(DATA, HOME))
    c.machine("beta").kill(c.machine("beta").pids("postgres"))
    sh(c, "gamma", "fallocate -l $(($(df --output=avail -k %s | tail -1) - 20000))K %s/large" % (HOME, HOME))

    assert "sessions" in wait_problem(c, "data-tables-unprotected", node="alpha")["cause"]
    assert "hasty" in wait_problem(c, "data-unsafe-commits", node="alpha")["cause"]
    wait_problem(c, "data-disk-full", node="gamma")
    sh(c, "gamma", "rm %s/large" % HOME)
    helper = c.machine("gamma").pids("haven-data")
    c.machine("gamma").kill(helper, signal.SIGSTOP)
    assert "rejects the configuration" in wait_problem(c, "data-server-failing", node="beta")["cause"]
    sh(c, "beta", "cp -p %s/saved %s/postgresql.conf" % (HOME, DATA))
    assert "words" in wait_problem(c, "data-indexes-invalid", node="alpha")["cause"]
    assert "archiving fails" in wait_problem(c, "data-archive-failing", node="alpha")["cause"]
    sh(c, "alpha", "rm %s/archive-down" % HOME)
    d.sql("alpha", "drop table sessions; drop role hasty; alter database words refresh collation version")
    d.sql("alpha", "select pg_switch_wal()")  # wakes the archiver
    wait_problem(c, "data-state-unknown", node="gamma")

    c.machine("gamma").kill(helper, signal.SIGCONT)
    wait_healthy(c)
    check_switchover(c, "db", "beta")


@pytest.mark.memory
def test_mariadb_reports_its_lag_and_its_local_faults(lab, cluster):
    import pymysql
    d = Copies(lab, cluster, 2, engine="mariadb")
    d.c.let_others_in()
    for name in d.names:
        sh(d.c, name, FILTERING_SERVER)
    d.start(data=(), text=lambda d: d.c.text + "web { }\n")
    d.wait_current()
    assert "binlog-ignore-db = logs" in wait_problem(d.c, "data-changes-filtered", node=d.c.owner("db"))["cause"]
    for name in d.names:
        sh(d.c, name, "umount -l /usr/sbin/mariadbd")
    d.c.haven("stop", "db")
    wait_for(lambda: not any(machine.pids("mariadbd") for machine in d.c.machines()), 120, "the servers have stopped")
    d.c.haven("start", "db")
    d.c.wait_group("db", timeout=120)
    d.wait_current()
    wait_healthy(d.c)
    primary = d.c.owner("db")
    replica = d.c.machine("beta" if primary == "alpha" else "alpha")

    def connect(machine):
        return pymysql.connect(unix_socket=machine.path(DATA + "/haven.sock"), user="root", read_timeout=60)

    d.mariadb(primary, "create database early")  # before the first transaction, the servers have no positions to compare
    for limit in ("", "?lag=10s", "?lag=0"):
        wait_answer(replica, "/group/db/replica" + limit, 200)
    assert "in transactions" in wait_answer(replica, "/group/db/replica?lag=16MB", 400)
    with connect(replica) as backup:
        backup.cursor().execute("flush tables with read lock")
        d.mariadb(primary, "create database late")
        for limit in ("5s", "0"):
            wait_answer(replica, "/group/db/replica?lag=" + limit, 503)
        wait_answer(replica, "/group/db/replica?lag=1h", 200)
    for limit in ("5s", "0"):
        wait_answer(replica, "/group/db/replica?lag=" + limit, 200)

    with connect(d.c.machine(primary)) as external:
        external.cursor().execute("set @rpl_semi_sync_slave = 1, @master_binlog_checksum = 'CRC32', @mariadb_slave_capability = 4")
        external._execute_command(0x12, struct.pack("<IHI", 4, 0, 77))  # COM_BINLOG_DUMP: position, flags, server ID
        wait_problem(d.c, "data-external-replica", node=primary)
        d.mariadb(primary, "kill %d" % external.thread_id())
    d.wait_current()

    d.mariadb(primary, "create database shop; create table shop.orders (n int) engine = MyISAM")
    assert "orders" in wait_problem(d.c, "data-tables-unprotected", node=primary)["cause"]
    d.mariadb(primary, "alter table shop.orders engine = InnoDB")
    wait_healthy(d.c)
    check_switchover(d.c, "db", replica.name)
