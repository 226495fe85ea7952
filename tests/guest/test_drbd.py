"""A disk that two machines keep alike, by the kernel's DRBD: a client has numbers written to it, each until it is on both
disks, and none that it was told to be there is missing, whatever becomes of the machines. They boot once for all tests, which
each begin with whoever has the group."""
import json
import os

import pytest

from guest.drbd_pair import DISK, LVM, Pair
from guest.drbd_storm import DrbdStorm, why_not
from guest.rows import Rows
from lab import Lab, wait_for
from lab.haven import haven_program
from lab.seed import choose_seed

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))

WRITE_ALONE = """pkill -STOP -x haven-data
drbdadm disconnect --force files
drbdadm primary --force files &
# DRBD asks haven even now, and waits for its word
until grep -q ro:Primary /proc/drbd; do pkill -x haven-drbd; sleep 1; done
wait
yes %s | dd of=/dev/drbd0 bs=4k seek=5000 count=8 iflag=fullblock oflag=direct"""
# Delays the next promotion for half a minute, or until the peer has connected.
SLOW_PROMOTION = """real=$(readlink -f $(command -v drbdadm)); mv $real /tmp/drbdadm
cat >$real <<END; chmod +x $real
#!/bin/sh
case \\$* in *" primary "*)
    mv /tmp/drbdadm $real
    for i in 1 2 3 4 5 6; do grep -q ro:Secondary/Secondary /proc/drbd || sleep 5; done
    exec $real "\\$@";;
esac
exec /tmp/drbdadm "\\$@"
END"""


@pytest.fixture(scope="module")
def pair(request):
    with Lab(keep=request.config.getoption("--keep")) as lab:
        p = Pair(lab)
        p.wait_on("alpha")
        yield p


@pytest.fixture(scope="module")
def rows(pair):
    return Rows(pair.lab.add_client(), pair.lab.floating(), pause=0.05)


def split_brain_waits_for_the_operator(storm):
    """The storm's disks are not logical volumes, so haven cannot keep a snapshot."""
    replica = next(node for name, node in storm.cluster.nodes.items() if name != storm.cluster.owner("files"))
    replica.machine.run(WRITE_ALONE % "only-here", timeout=120)
    storm.writer.wait_more(storm.story)
    replica.machine.run("pkill -CONT -x haven-data")
    wait_for(lambda: "haven volume rebuild files" in replica.log(), 120, storm.story, 0.5)
    storm.writer.wait_more(storm.story)
    replica.machine.run("dd if=/dev/ubda bs=4k skip=5000 count=8 iflag=direct | grep -c ^only-here$")
    replica.haven("volume", "rebuild", "files", replica.name, "--accept-loss", timeout=300)
    storm.wait_well()


def test_a_storm_loses_no_row(request):
    """It comes first, for the others' machines stay on until the last of them."""
    seed = choose_seed()
    print("seed", seed)
    with Lab(keep=request.config.getoption("--keep"), memory=True) as lab:
        storm = DrbdStorm(lab, seed, say=print)
        storm.start()
        storm.run(int(os.environ.get("HAVEN_STORM_FAULTS", "5")))
        for first in ("alpha", "beta"):
            storm.fail_all(first)
        split_brain_waits_for_the_operator(storm)
        storm.check_copies()
        storm.cluster.check_end()


def test_a_power_cut_loses_nothing_and_the_old_one_comes_back(pair, rows):
    owner, other = pair.roles()
    rows.wait_more(pair.story)
    with pair.lab.replication_held(pair.guests[owner]):
        pair.guests[owner].kill()
    pair.wait_on(other)
    rows.wait_more(pair.story)

    pair.guests[owner].boot()
    pair.start(owner)
    pair.wait_in_step(other)
    rows.wait_more(pair.story)
    pair.haven(other, "move files " + owner)
    pair.wait_on(owner)
    rows.wait_more(pair.story)
    rows.check()


def test_the_rows_that_asynchronous_replication_loses_are_reported(pair, rows):
    """The negative control of the previous test."""
    owner, other = pair.roles()
    rows.check()
    pair.guests[owner].run("kill -STOP $(pidof haven-data)")  # It would restore the options.
    for g in pair.guests.values():  # DRBD refuses protocol A together with haven's fencing policy.
        g.run("drbdadm disk-options --fencing=dont-care files")
    pair.guests[owner].run("drbdadm net-options --protocol=A files")
    wait_for(lambda: all(" A r" in g.run("cat /proc/drbd").stdout for g in pair.guests.values()), 30, pair.story, 0.5)
    rows.wait_more(pair.story)
    with pair.lab.replication_held(pair.guests[owner]):
        pair.guests[owner].kill()
    pair.wait_on(other)
    rows.wait_more(pair.story)
    with pytest.raises(AssertionError, match="acknowledged rows are not there"):
        rows.check()

    rows.acks.clear()
    pair.guests[other].run("drbdadm net-options --protocol=C files; drbdadm adjust files")
    pair.guests[owner].boot()
    pair.start(owner)
    pair.wait_in_step(other)


def lies_on(guest, table):
    """What its volume does from now on: a line of dmsetup's, where $size is its length and $where the place of its data."""
    guest.run("""[ -e /run/whole ] || dmsetup table vg0-files >/run/whole
        read -r _ size _ where </run/whole
        dmsetup load vg0-files --table "%s"
        dmsetup resume --noudevsync vg0-files""" % table)


WHOLE, BROKEN = "0 $size linear $where", "0 $size error"
SLOW, HANGING = ["0 $size delay $where 0 $where %d" % ms for ms in (10000, 600000)]

# DRBD completes the detach of a primary's disk only after it has run a handler, which takes seconds on a busy machine.
HANDLER = "/sys/module/drbd/parameters/usermode_helper"
SLOW_DETACH = """cat >/run/handler <<'END'
#!/bin/sh
[ "$1" != pri-on-incon-degr ] || sleep 5
exec /sbin/drbdadm "$@"
END
chmod +x /run/handler; dmesg --clear; printf /run/handler >""" + HANDLER


def test_who_is_cut_off_acknowledges_nothing_and_gives_it_up(pair, rows):
    """Its disk is slow: DRBD ends the kernel if that completes anything after it was taken away."""
    owner, other = pair.roles()
    rows.wait_more(pair.story)
    pair.guests[owner].run(SLOW_DETACH)
    if LVM:
        lies_on(pair.guests[owner], SLOW)
        pair.guests[owner].run("until grep -q ' lo:[1-9]' /proc/drbd; do sleep 0.1; done")
    pair.lab.silence(pair.guests[owner])
    pair.wait_on(other)
    rows.wait_more(pair.story)
    wait_for(lambda: pair.guests[owner].run("grep -q 'ro:Primary' /proc/drbd || mountpoint -q /guest-data", check=False).returncode != 0,
             90, lambda: owner + " has let go\n" + pair.story(), 0.5)
    if LVM:
        lies_on(pair.guests[owner], WHOLE)
    kernel_log = pair.guests[owner].run("printf /sbin/drbdadm >%s; dmesg" % HANDLER).stdout
    pair.lab.heal()
    pair.wait_in_step(other)
    rows.check()
    assert "new current UUID" not in kernel_log, "a new data generation leads to a split brain\n" + kernel_log


def test_who_loses_its_disk_gives_the_group_away(pair, rows):
    """DRBD goes on over the network, and the old disk would count as if it had all that was written since."""
    owner, other = pair.roles()
    rows.wait_more(pair.story)
    if LVM:
        lies_on(pair.guests[owner], BROKEN)
    else:
        pair.guests[owner].run("drbdadm detach files")
    pair.wait_on(other)
    rows.wait_more(pair.story)
    if LVM:
        lies_on(pair.guests[owner], WHOLE)
    pair.wait_in_step(other)
    rows.check()


@pytest.mark.skipif(not LVM, reason="there is no lvm (Debian: lvm2)")
def test_a_disk_that_hangs_holds_up_the_other_node_for_seconds(pair, rows):
    owner, other = pair.roles()
    rows.wait_more(pair.story)
    lies_on(pair.guests[other], HANGING)
    wait_for(lambda: [c["node"] for c in pair.status(owner)["copies"] if c["counts"]] == [owner], 120,
             lambda: "the other copy counts no more\n" + pair.story(), 0.5)
    rows.wait_more(pair.story)
    lies_on(pair.guests[other], WHOLE)
    pair.wait_in_step(owner)
    rows.wait_more(pair.story)
    rows.check()


def test_a_disk_that_is_used_stays_whatever_the_file_says(pair, rows):
    """Somebody writes another one into it: taken away under those who use it, no copy would count any more."""
    owner, _ = pair.roles()
    there = pair.guests[owner]
    config = there.text("haven.conf")
    pair.write(there, "haven.conf", config.replace(DISK, "/dev/ubda9"))
    pair.haven(owner, "reload")
    wait_for(lambda: "on disk %s, but haven.conf now specifies" % DISK in there.text("havend.log"), 60, pair.story, 0.5)
    rows.wait_more(pair.story)
    pair.wait_in_step(owner)
    pair.write(there, "haven.conf", config)
    pair.haven(owner, "reload")
    rows.wait_more(pair.story)
    pair.wait_in_step(owner)


def pause_during_get_gi(guest):
    """Suspends haven-data after its next `drbdadm get-gi` has read the metadata, and before it can see the result."""
    guest.run("""real=$(readlink -f $(command -v drbdadm)); mv $real /tmp/drbdadm
printf '%s\\n' '#!/bin/sh' '/tmp/drbdadm "$@" || exit' \\
    "case \\$* in *get-gi*) mv /tmp/drbdadm $real; pkill -STOP -x haven-data; touch /tmp/paused;; esac" >$real
chmod +x $real; pkill -KILL -x haven-data
until [ -e /tmp/paused ]; do sleep 0.2; done; rm /tmp/paused""", timeout=120)


@pytest.mark.parametrize("pause", [lambda guest: guest.run("pkill -STOP -x haven-data"), pause_during_get_gi], ids=["idle", "reading"])
def test_a_replica_that_was_promoted_by_hand_does_not_take_over(pair, rows, pause):
    """The primary fails at the same time, so the replica is still recorded as synchronous."""
    owner, other = pair.roles()
    there = pair.guests[other]
    rows.wait_more(pair.story)
    pause(there)
    pair.guests[owner].kill()
    there.run(WRITE_ALONE % "by-hand", timeout=120)
    there.run("pkill -CONT -x haven-data")

    def has_taken_over():
        """Until the failure timeout has passed, the group counts as started on the former owner."""
        status = pair.status(other)
        return (status["state"], status["node"]) == ("started", other)

    wait_for(lambda: has_taken_over() or "--accept-loss" in pair.haven(other, "status", check=False).stdout, 120, pair.story, 0.5)
    assert not has_taken_over(), pair.story()
    pair.guests[owner].boot()
    pair.start(owner, SLOW_PROMOTION)
    pair.wait_on(owner)
    pair.wait_in_step(owner)
    rows.wait_more(pair.story)
    rows.check()
    pair.guests[owner].run("! dd if=/dev/drbd0 bs=4k skip=5000 count=8 iflag=direct | grep -q ^by-hand$")
    if LVM:
        there.run("lvremove -y -S 'origin = files' vg0")  # the snapshot of what was written there


def write_beside(pair, rows, there, text):
    """Against haven, which stands still meanwhile: both nodes have then written, each alone."""
    there.run(WRITE_ALONE % text, timeout=120)
    rows.wait_more(pair.story)
    there.run("pkill -CONT -x haven-data")


def test_what_somebody_writes_on_the_other_node_gives_way(pair, rows):
    owner, other = pair.roles()
    rows.wait_more(pair.story)
    there = pair.guests[other]

    def wait_said(text):
        wait_for(lambda: there.text("havend.log").count(text) > before[text], 120, lambda: "%s says: %s\n%s" % (
            other, text, pair.story()), 0.5)

    before = {text: there.text("havend.log").count(text) for text in ("split brain: replacing", "snapshot of that data failed")}
    replaced = None
    if LVM:  # in the middle of the snapshot
        kept_since = "[ $(grep -c 'is kept as' %s/havend.log) -gt %d ]" % (there.directory, there.text("havend.log").count("is kept as"))
        replaced = there.start("""until pgrep -f 'lvm [l]vcreate' || %s; do sleep 0.2; done
            # one of a busy computer may take longer than is waited for, and nothing is changed then
            until %s -s /run/haven/haven.sock restart || %s; do sleep 5; done""" % (kept_since, haven_program(), kept_since))
    write_beside(pair, rows, there, "one")
    wait_said("split brain: replacing")
    if replaced:
        there.end(replaced, 120)
    pair.wait_in_step(owner)
    if LVM:
        kept = json.loads(there.run("HAVEN_CONFIG=%s/haven.conf %s files --json" % (there.directory, haven_program())).stdout)
        kept = kept[0]["snapshots"]
        assert len(kept) == 1, kept
        there.run("vgmknodes; dd if=%s bs=4k skip=5000 count=8 | grep -c ^one$" % kept[0]["path"])
        # there is no room for another one
        write_beside(pair, rows, there, "two")
        wait_said("snapshot of that data failed")
        rows.wait_more(pair.story)
        # written again before the other node can take over: the snapshot has not got that
        there.run("for way in sport dport; do ip -6 rule add ipproto tcp $way 7789 blackhole || exit; done")
        before = {"is kept as": there.text("havend.log").count("is kept as")}
        there.run("lvremove -y " + kept[0]["path"])
        wait_said("is kept as")
        write_beside(pair, rows, there, "three")
        there.run("""vgmknodes; lvremove -y $(ls /dev/vg0/files.haven-*)
            ip -6 rule del blackhole ipproto tcp sport 7789
            ip -6 rule del blackhole ipproto tcp dport 7789""")
        pair.wait_in_step(owner)
        there.run("vgmknodes; dd if=$(ls /dev/vg0/files.haven-*) bs=4k skip=5000 count=8 | grep -c ^three$")
    rows.wait_more(pair.story)
    pair.haven(owner, "move files " + other)
    pair.wait_on(other)
    rows.wait_more(pair.story)
    rows.check()
