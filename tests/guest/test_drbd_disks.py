"""DRBD on backing disks that are new, enlarged or replaced."""
import pytest

from guest.drbd_pair import LVM, Pair, restart_havend
from guest.drbd_storm import why_not
from lab import wait_for

pytestmark = pytest.mark.skipif(why_not() is not None or not LVM, reason=str(why_not() or "LVM is not installed"))

# A guest loses /var/lib/drbd at a reboot, unlike a real machine.
SAVE = "cp -a /var/lib/drbd /var/lib/lab/ && sync"
RESTORE = "cp -a /var/lib/lab/drbd/. /var/lib/drbd"
# Delays the first promotion until /run/released exists.
HOLD_PROMOTION = """real=$(readlink -f $(command -v drbdadm)); mv $real /tmp/drbdadm
cat >$real <<'END'; chmod +x $real
#!/bin/sh
case $* in *" primary "*) [ -e /run/released ] || : >/run/held; until [ -e /run/released ]; do sleep 0.2; done; esac
exec /tmp/drbdadm "$@"
END"""


def device_mib(guest):
    return int(guest.run("cat /sys/block/drbd0/size").stdout) / 2048


def test_blank_disk_that_is_filled_between_two_inspections_can_take_over(lab):
    """The long failure timeout keeps the primary from removing the replica while the test has stopped its haven-data."""
    pair = Pair(lab, first=HOLD_PROMOTION, dead="20s")
    alpha, beta = pair.guests.values()
    wait_for(lambda: alpha.run("test -e /run/held", check=False).returncode == 0
             and beta.run("grep -qE 'cs:(WFConnection|Connected)' /proc/drbd", check=False).returncode == 0, 180, pair.story, 0.5)
    beta.run("pkill -STOP -x haven-data; : >/run/released")
    alpha.run(": >/run/released")
    pair.wait_on("alpha")
    pair.wait_in_step("alpha")
    beta.run("pkill -CONT -x haven-data")
    wait_for(lambda: {"node": "beta", "code": "eligible"} in pair.status("alpha")["eligibility"], 60, pair.story, 0.5)
    assert not [name for name in pair.guests if "replica-out-of-sync" in pair.haven(name, "events --json").stdout], pair.story()
    pair.haven("alpha", "move files beta")
    pair.wait_on("beta")


def test_disks_are_enlarged_and_replaced(lab):
    pair = Pair(lab)
    pair.wait_on("alpha")
    pair.wait_in_step("alpha")
    alpha, beta = pair.guests.values()
    alpha.run("echo kept >/guest-data/file && sync")

    # Both volumes are extended, and the nodes boot before DRBD is told.
    for guest in (alpha, beta):
        guest.run("lvextend -L 40M vg0/files && " + SAVE)
    for guest in (alpha, beta):
        guest.kill()
    for guest in (alpha, beta):
        guest.boot()
    for name in pair.guests:
        pair.start(name, RESTORE)
    wait_for(lambda: pair.status("alpha")["state"] == "started", 180, pair.story, 0.5)
    owner, other = pair.roles()
    primary, replica = pair.guests[owner], pair.guests[other]
    assert primary.run("cat /guest-data/file").stdout == "kept\n" and device_mib(primary) > 39

    # The steps of haven-databases(5), while the group is running.
    for guest in (alpha, beta):
        guest.run("lvextend -L 48M vg0/files")
    wait_for(lambda: "ds:UpToDate/UpToDate" in primary.run("cat /proc/drbd").stdout, 180, pair.story, 0.5)
    primary.run("drbdadm resize files")
    wait_for(lambda: device_mib(replica) > 47 and "ds:UpToDate/UpToDate" in primary.run("cat /proc/drbd").stdout, 180, pair.story, 0.5)
    pair.wait_in_step(owner)
    assert primary.run("cat /guest-data/file").stdout == "kept\n"

    # The replacement disk is too small.
    replica.kill()
    replica.boot()
    pair.start(other, "lvremove -y vg0/files; lvcreate -y -Zn -Wn -n files -L 24M vg0; vgmknodes; "
                      "dd if=/dev/zero of=/dev/vg0/files bs=1M count=24 oflag=direct")
    wait_for(lambda: "data-connection-refused" in pair.haven(owner, "health --json", check=False).stdout, 180, pair.story, 1)
    cause = "to %s, because that node's backing disk is too small" % other
    wait_for(lambda: cause in pair.haven(owner, "status").stdout, 30, pair.story, 1)  # The text changes when drbdadm has exited.
    replica.run("lvextend -L 48M vg0/files")
    restart_havend(replica)
    pair.wait_in_step(owner)
    wait_for(lambda: "data-connection-refused" not in pair.haven(owner, "health --json", check=False).stdout, 60, pair.story, 1)


# The kernel shows the role Primary before `drbdadm primary` has made the device writable. This delays the command's exit.
SLOW_PROMOTION = """cp /usr/sbin/drbdadm /run/drbdadm.real; cat >/run/drbdadm <<'END'
#!/bin/sh
[ "$3" = primary ] || exec /run/drbdadm.real "$@"
/run/drbdadm.real "$@" || exit
sleep 8
grep -c /guest-data /proc/mounts >/run/mounted-early
exit 0
END
chmod +x /run/drbdadm; mount --bind /run/drbdadm /usr/sbin/drbdadm"""


def test_the_file_system_is_mounted_only_after_the_promotion_has_finished(lab):
    pair = Pair(lab)
    pair.wait_on("alpha")
    pair.wait_in_step("alpha")
    beta = pair.guests["beta"]
    beta.run(SLOW_PROMOTION)
    pair.haven("alpha", "standby alpha")
    pair.wait_on("beta")
    assert wait_for(lambda: beta.run("cat /run/mounted-early", check=False).stdout, 60, pair.story, 0.5) == "0\n"


EXISTING_DATA = """mkfs.ext4 -q /dev/vg0/files 28M; echo NODE >/run/name; debugfs -w -R 'write /run/name name' /dev/vg0/files
drbdmeta --force 0 v08 /dev/vg0/files internal create-md"""


def kept_files(guest, name):
    """The contents of the file in each snapshot."""
    return guest.run("vgmknodes; for s in /dev/vg0/files.haven-*; do debugfs -c -R 'cat %s' $s 2>/dev/null; done" % name).stdout.split()


def test_the_data_that_an_operator_did_not_choose_is_kept(lab):
    pair = Pair(lab, size="160M", first=EXISTING_DATA)
    alpha, beta = pair.guests.values()

    def choose(name):
        wait_for(lambda: "--accept-loss" in pair.status(name).get("text", ""), 180, pair.story, 0.5)
        wait_for(lambda: pair.haven(name, "move files %s --accept-loss --no-wait" % name, check=False).returncode == 0, 180, pair.story, 1)
        pair.wait_on(name)

    # Both disks have data from before DRBD.
    choose("alpha")
    pair.wait_in_step("alpha")
    assert kept_files(beta, "name") == ["beta"]

    # beta's data is chosen while alpha is off. DRBD sees no split brain, because alpha has never written alone.
    alpha.run("echo earlier >/guest-data/file; lvcreate -y -Zn -Wn -n filler -L 96M vg0; sync")
    beta.run("sync")
    beta.kill()
    alpha.kill()
    beta.boot()
    pair.start("beta", "rm $(find /var/lib/lab -name haven.mark)")
    choose("beta")
    beta.run("echo changed >/guest-data/file; sync")
    alpha.boot()
    pair.start("alpha")
    wait_for(lambda: "MB are needed" in pair.haven("alpha", "status", check=False).stdout, 180, pair.story, 0.5)
    alpha.run("lvremove -y vg0/filler")
    pair.wait_in_step("beta")
    alpha.run("vgmknodes; mkdir -p /run/kept; mount -t ext4 /dev/vg0/files.haven-* /run/kept; grep earlier /run/kept/file")
