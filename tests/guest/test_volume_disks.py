"""A volume whose disks are reverted, slow, full or damaged. Each test has its own pair, and a client writes rows throughout."""
import json
import os
import re

import pytest

from guest import disk_faults
from guest.disk_faults import STORE
from guest.drbd_storm import STATE, why_not
from guest.rows import Rows, database
from guest.volume_pair import DATA, VolumePair, group_text
from lab import Lab, now
from lab.haven import haven_program, havend_program
from lab.tools import ROOT

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
REDIS = DATA + "/redis"
UPLOAD = REDIS + "/upload"
EARLIER = os.path.join(os.environ.get("HAVEN_EARLIER_BUILD", ""), "bin/havend")
# Fails for one command, and quotes the secret as drbdadm does.
BREAK_DRBDADM = """cp /usr/sbin/drbdadm /run/drbdadm; rm /usr/sbin/drbdadm; cat >/usr/sbin/drbdadm <<'END'
#!/bin/sh
case " $* " in *" %s "*)
    echo "Command 'drbdsetup connect --shared-secret=$(grep -oP 'secret "\\K\\w+' /etc/drbd.d/files.res)' terminated with exit code 20"
    exit 1
esac
exec /run/drbdadm "$@"
END
chmod 755 /usr/sbin/drbdadm"""


def files_group(lab, size="size = 48M"):
    return group_text("files", "volume files { paths = {%s}  %s }" % (REDIS, size), 'process db { command = "%s" }' % database(REDIS),
                      "address %s/24 { device = front }" % lab.floating())


@pytest.fixture
def c(request):
    """The parameter is the havend with which the nodes begin."""
    with Lab(keep=request.config.getoption("--keep"), memory=True) as lab:
        pair = VolumePair(lab, [files_group(lab)], lambda guest: guest.run("mkdir -p " + REDIS), mapped=True, memory=256)
        for node in pair.nodes.values():
            node.program = getattr(request, "param", node.program)
        pair.start(timeout=180)
        pair.active, pair.standby = pair.wait_synchronous()
        pair.wait_command(pair.active, "mountpoint " + REDIS)
        pair.rows = Rows(lab.add_client(), lab.floating(), pause=0.2)
        pair.rows.wait_more(pair.story)
        yield pair


def upload(c, megabytes=5):
    return c.machine(c.active).run("head -c %dM /dev/urandom >%s; sync %s; md5sum %s" % (megabytes, UPLOAD, UPLOAD, UPLOAD)).stdout


def check_data(c, node, checksum):
    c.wait_group("files", node, names=[node], timeout=180)
    c.rows.wait_more(c.story, timeout=120)
    c.rows.check()
    assert c.machine(node).run("echo 3 >/proc/sys/vm/drop_caches; md5sum " + UPLOAD).stdout == checksum


def check_failover(c, checksum):
    active, standby = c.wait_synchronous()
    c.power_cut(active)
    check_data(c, standby, checksum)


def wait_problem(c, code, node):
    def find():
        problems = json.loads(c.haven("health", "--json", check=False, timeout=60).stdout or "{}").get("problems", [])
        return next((p for p in problems if (p["code"], p["node"]) == (code, node)), None)
    return c.wait(find, "%s on %s" % (code, node), 120)


def wait_not_synchronous(c):
    c.wait(lambda: any(not copy["counts"] for copy in c[c.active].status()["groups"][0]["copies"]), "the replica does not count", 120)


@pytest.mark.parametrize("role, state", [("standby", "reverted"), ("standby", "deleted"), ("active", "reverted")])
def test_a_reverted_machine_gets_a_complete_copy(c, role, state):
    name = getattr(c, role)
    other = c.active if role == "standby" else c.standby
    disk_faults.take_snapshot(c.machine(name))
    checksum = upload(c)
    c.rows.wait_more(c.story, count=15)
    c.power_cut(name)
    c.wait_group("files", other, names=[other], timeout=180)
    c.rows.wait_more(c.story, timeout=120)
    disk_faults.revert(c.machine(name))
    if state == "deleted":
        c.machine(name).boot()
        c.machine(name).wait()
        c.machine(name).run("mount /dev/ubdb /mnt && rm -r /mnt/haven && umount /mnt")
    c.power_on(name)
    check_failover(c, checksum)


def test_a_reverted_primary_that_boots_first_overwrites_nothing(c):
    disk_faults.take_snapshot(c.machine(c.active))
    checksum = upload(c)
    c.rows.wait_more(c.story, count=15)
    for guest in c.machines():
        guest.freeze()
    for name in c.nodes:
        c.power_cut(name)
    disk_faults.revert(c.machine(c.active))
    c.power_on(c.active)
    c.wait_command(c.active, "grep ro:Secondary /proc/drbd || grep ro:Primary /proc/drbd")
    c.power_on(c.standby)
    check_data(c, c.standby, checksum)
    check_failover(c, checksum)


@pytest.mark.skipif("HAVEN_EARLIER_BUILD" not in os.environ, reason="HAVEN_EARLIER_BUILD does not name the build of the previous release")
@pytest.mark.parametrize("c", [EARLIER], ids=["earlier"], indirect=True)
def test_an_upgrade_copies_nothing_and_a_snapshot_from_before_it_gets_a_complete_copy(c):
    disk_faults.take_snapshot(c.machine(c.active))
    checksum = upload(c)
    for name in (c.standby, c.active):
        c[name].stop()
        c[name].program = havend_program()
        c[name].start()
        c.wait_command(name, "grep UpToDate/UpToDate /proc/drbd")
        c.wait_synchronous()
    assert not any("complete copy" in node.log() for node in c.nodes.values())
    c.haven("volume", "verify", "files", timeout=600)
    c.power_cut(c.active)
    c.rows.wait_more(c.story, timeout=120)
    disk_faults.revert(c.machine(c.active))
    reverted = c[c.active]
    reverted.program = EARLIER
    c.power_on(c.active)
    wait_problem(c, "release-too-old", c.active)
    c.power_cut(c.active)  # A havend of that release waits for a handover that it cannot learn of.
    reverted.program = havend_program()
    c.power_on(c.active)
    c.wait(lambda: "was reverted to a snapshot" in reverted.log(), "the revert is recognized", 120)
    check_failover(c, checksum)


def test_a_slow_replica_leaves_until_it_has_recovered(c):
    checksum = upload(c, 1)
    disk_faults.delay_writes(c.machine(c.standby), 250)
    wait_problem(c, "replica-slow", c.standby)
    c.wait_command(c.active, "grep 'cs:StandAlone ro:Primary.* r-' /proc/drbd")
    c.rows.wait_more(c.story)
    disk_faults.delay_writes(c.machine(c.standby), 0)
    check_failover(c, checksum)


def test_a_failover_needs_no_free_block(c):
    checksum = upload(c, 1)
    c.wait_command(c.standby, "getfattr -n trusted.haven.placeholder " + REDIS)
    disk_faults.fill(c.machine(c.standby))
    check_failover(c, checksum)
    c.power_on(c.active)
    c.power_cut(c.wait_synchronous()[0])
    c.power_on(c.standby)
    check_failover(c, checksum)


@pytest.mark.parametrize("fault", ["chattr +i %s" % STORE, BREAK_DRBDADM % "primary"], ids=["state", "drbdadm"])
def test_the_former_primary_returns_if_the_promotion_fails(c, fault):
    checksum = upload(c, 1)
    secret = c.machine(c.standby).run("grep -oP 'secret \"\\K\\w+' /etc/drbd.d/files.res").stdout.strip()
    c.machine(c.standby).run(fault)
    c.power_cut(c.active)
    c.wait(lambda: re.search("cannot write|exit code 20", c[c.standby].haven("status", check=False).stdout + c[c.standby].log()),
           "the promotion fails")
    shown = "".join(c[c.standby].haven(*words, check=False).stdout for words in (["status"], ["health"], ["events", "--all"]))
    assert secret not in shown + c[c.standby].log()
    c.power_on(c.active)
    check_data(c, c.active, checksum)


def test_the_standby_takes_over_under_a_new_host_name(c):
    checksum = upload(c, 1)
    c.machine(c.standby).run("hostname %s.example.org" % c.standby)
    check_failover(c, checksum)


def test_backing_files_that_are_deleted_on_both_nodes_are_replaced(c):
    checksum = upload(c)
    for guest in c.machines():
        guest.run("rm %s/volume.img" % STORE)
    wait_problem(c, "volume-store-lost", c.active)
    for name in (c.standby, c.active):
        c.wait_command(name, "test -e %s/volume.img" % STORE)
    c.wait_problems()
    c.wait_synchronous()
    for name in c.nodes:
        c.power_cut(name)
    c.boot(*c.nodes)
    check_failover(c, checksum)


@pytest.mark.parametrize("when", ["standby-off", "standby", "active"])
def test_an_emptied_backing_file_is_rebuilt(c, when):
    checksum = upload(c)
    name = c.active if when == "active" else c.standby
    if when == "standby-off":
        c[name].stop()
        c.machine(name).run("losetup -D")
    disk_faults.empty_backing_file(c.machine(name))
    if when == "standby-off":
        c.power_on(name)
    c.wait(lambda: "complete copy" in c[name].log(), "the copy is replaced", 120)
    check_failover(c, checksum)


def test_a_damaged_block_is_found_and_rebuilt(c):
    checksum = upload(c)
    c.wait(lambda: "both are equal" in c[c.standby].log(), "the copies are compared without a command")
    disk_faults.overwrite_block(c.machine(c.standby), disk_faults.find_block(c.machine(c.active), UPLOAD))
    found = c[c.standby].haven("volume", "verify", "files", check=False, timeout=300)
    assert found.returncode == 1 and "4 KiB differ" in found.stderr
    remedy = re.search("'haven (volume rebuild .*)'", wait_problem(c, "data-copies-differ", c.standby)["remedy"]).group(1)
    c.wait(lambda: "less suitable" in c[c.active].haven("explain", "files").stdout, "placement knows of the difference")
    assert c[c.active].haven("move", "files", c.standby, check=False).returncode == 1
    assert "is the primary" in c[c.active].haven("volume", "rebuild", "files", c.active, check=False).stderr
    c[c.active].haven(*remedy.split(), timeout=300)
    assert "both copies are equal" in c[c.active].haven("volume", "verify", "files", timeout=300).stdout
    check_failover(c, checksum)


def test_a_primary_that_is_cut_off_during_a_comparison_becomes_a_replica(c):
    checksum, active = upload(c, 1), c[c.active]
    c.haven("volume", "verify", "files", timeout=300)
    c.rows.wait_more(c.story, count=100, timeout=120)  # The pause after the last slice ends.
    c.lab.silence(active.machine)
    active.machine.start("dd if=/dev/zero of=%s/pending count=1 conv=fsync & sleep 0.5; %s -s %s volume verify files" % (
        REDIS, haven_program(), active.socket))
    check_data(c, c.standby, checksum)
    c.lab.heal()
    assert c.wait_synchronous() == (c.standby, c.active)


def test_a_replica_without_a_superblock_is_rebuilt(c):
    checksum = upload(c, 1)
    c.machine(c.active).run("fsfreeze -f %s; fsfreeze -u %s" % (REDIS, REDIS))
    disk_faults.overwrite_block(c.machine(c.standby), 0)
    c.wait(lambda: "complete copy" in c[c.standby].log(), "the copy is replaced", 120)
    check_failover(c, checksum)


def test_a_volume_without_a_size_grows_and_leaves_room(c):
    c.change(files_group(c.lab, size=""))
    active, epochs = c.machine(c.active), c.epochs()
    for number in range(16):
        c.wait_command(c.active, "test $(df --output=avail %s | tail -n 1) -gt 12000" % REDIS)
        active.run("fallocate -l 10M %s/part%d" % (REDIS, number))
    assert c.epochs() == epochs
    c.wait_command(c.standby, "test $(stat -c %%s %s/volume.img) -gt 220000000" % STORE)
    for guest in c.machines():
        assert int(guest.run("df --output=avail -m %s | tail -n 1" % STATE).stdout) >= 90
    check_failover(c, upload(c, 1))


def read_recipe():
    with open(os.path.join(ROOT, "man/haven-volume.8.scd"), encoding="utf-8") as f:
        recipe = re.search("^```\n(cp .*?)^```", f.read(), re.M | re.S).group(1)
    return recipe.replace("/var/lib/haven-data/GROUP.NAME", STORE).replace("/var/tmp", STATE)


def test_diverged_data_can_be_read_and_discarded_as_health_says(c):
    c.power_cut(c.standby)
    wait_not_synchronous(c)
    checksum = upload(c, 1)
    c.power_cut(c.active)
    c.power_on(c.standby)
    c.order("move", "files", c.standby, "--accept-loss")
    c.power_on(c.active)
    cause = wait_problem(c, "data-server-failing", c.active)["cause"]
    remedy = re.search("'haven (volume rebuild [^']*)'", cause).group(1).split()
    c.machine(c.active).run(read_recipe())
    assert c.machine(c.active).run("md5sum /mnt/paths/*redis/upload").stdout.split()[0] == checksum.split()[0]
    assert "--accept-loss" in c.haven(*remedy[:-1], check=False).stderr
    c.haven(*remedy, timeout=300)
    c.wait_synchronous()
    begun = now()
    c.wait(lambda: c.rows.since(begun), "rows are acknowledged")
