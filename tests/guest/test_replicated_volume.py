"""The life of a `volume`, from a running Redis without one to the volume's removal. The guests boot once, and a client writes rows
throughout. tests/unit/resource/mount/volume_test.py interrupts each step of the copying."""
import re
import time

import pytest

from guest.drbd_pair import LVM, VOLUMES
from guest.drbd_storm import STATE, why_not
from guest.rows import Rows, database
from guest.volume_pair import DATA, VolumePair, group_text
from lab import Lab

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
REDIS, UPLOADS = DATA + "/redis", DATA + "/uploads"
SLOW_LVM = """#!/bin/sh
[ $1 != lvrename ] || sleep 35; exec /sbin/lvm "$@\""""


def files_group(lab, settings=None, mirror=""):
    return group_text("files", mirror if settings is None else "volume files { %s }" % settings,
                      'process db { command = "%s" }' % database(REDIS), "address %s/24 { device = front }" % lab.floating())


def set_paths(c, *paths, size="48M"):
    c.change(files_group(c.lab, "paths = {%s}  size = %s" % (", ".join(paths), size)))


@pytest.fixture(scope="module")
def adopted(request):
    """The volume replaces a mirror while the group runs on the second node."""
    with Lab(keep=request.config.getoption("--keep"), memory=True) as lab:
        pair = VolumePair(lab, [files_group(lab, mirror="mirror %s { }" % REDIS)],
                          lambda guest: guest.run("mkdir -p %s %s" % (REDIS, UPLOADS)), memory=256)
        pair.start(timeout=180)
        pair.order("move", "files", "beta")
        pair.rows = Rows(lab.add_client(), lab.floating(), pause=0.2)
        pair.rows.wait_more(pair.story)
        pair.first_epochs = pair.epochs()
        set_paths(pair, REDIS)
        yield pair
        pair.check_end()


@pytest.fixture
def c(adopted):
    adopted.active, adopted.standby = adopted.wait_synchronous()
    yield adopted
    adopted.rows.wait_more(adopted.story, timeout=180)
    adopted.rows.check()


def test_a_running_service_is_adopted_without_a_full_synchronization(c):
    assert c.epochs() == c.first_epochs
    c.machine("beta").run("mountpoint %s && ls -d %s/.redis.haven/original-*/appendonlydir" % (REDIS, DATA))
    c.wait_command("alpha", 'test -z "$(ls -A %s)"' % REDIS)
    sent_kib = int(re.search(r"ns:(\d+)", c.machine("beta").run("cat /proc/drbd").stdout).group(1))
    assert sent_kib < 24 * 1024
    c.wait_problems()


def test_a_power_cut_loses_no_synced_write_and_no_older_one(c):
    c.machine(c.active).run("echo unsynced >%s/upload" % REDIS)
    time.sleep(5)  # The promised bound.
    with c.lab.replication_held(c.machine(c.active)):
        c.power_cut(c.active)
    c.wait_group("files", c.standby, timeout=180)
    c.power_on(c.active)
    c.machine(c.standby).run("grep unsynced %s/upload" % REDIS)


def test_growing_and_restarting_haven_interrupt_nothing(c):
    active = c.machine(c.active)
    server = active.run("pidof redis-server").stdout
    active.run("fallocate -l $(($(df --output=avail %s | tail -n 1) - 2000))K %s/filler" % (REDIS, REDIS))
    c.wait_problems(("volume-full", c.active))
    c[c.active].haven("restart", timeout=120)
    set_paths(c, REDIS, size="96M")
    c.wait_command(c.active, "test $(df --output=avail %s | tail -n 1) -gt 40000" % REDIS)
    c.wait_problems()
    assert active.run("rm %s/filler; pidof redis-server" % REDIS).stdout == server


def test_the_standby_reports_other_owners_and_local_writes(c):
    c.machine(c.active).run("echo shop:x:701:701::/:/bin/false >>/etc/passwd; chown shop " + REDIS)
    c.machine(c.standby).run("echo shop:x:702:702::/:/bin/false >>/etc/passwd; echo row >%s/local" % REDIS)
    c.wait_problems(("volume-owners-differ", c.standby), ("volume-written-on-standby", c.standby))
    c.machine(c.standby).run("sed -i s/:702/:701/g /etc/passwd; rm %s/local" % REDIS)
    c.wait_problems()


@pytest.mark.parametrize("change", ["drbdadm net-options --protocol=B files", "drbdadm disk-options --fencing=dont-care files"])
def test_an_unsafe_drbd_option_is_restored(c, change):
    restored = c[c.active].log().count("restoring")
    c.machine(c.active).run(change)
    c.wait(lambda: c[c.active].log().count("restoring") > restored, "haven notices the change")
    c.wait_command(c.active, "grep ' C r-' /proc/drbd && drbdsetup show files | grep resource-and-stonith")


def test_what_cannot_work_is_refused(c):
    for guest in c.machines():
        guest.run("ln -s uploads %s/link" % DATA)
    refused = c.change(files_group(c.lab, "paths = {%s, %s/link}" % (REDIS, DATA)), check=False)
    assert refused.returncode == 1 and "list %s instead" % UPLOADS in refused.stdout + refused.stderr
    set_paths(c, REDIS)
    c.machine("beta").run("mkdir -p /run/systemd; echo lxc >/run/systemd/container")
    warnings = c["beta"].haven("check", c.config_path("beta"), check=False, timeout=60).stderr
    c.machine("beta").run("rm /run/systemd/container")
    assert "does not work in a container; use a mirror, which can lose the last 5 s" in warnings


def test_the_group_waits_for_a_node_that_fails_while_it_adds_a_path(c):
    c.machine(c.active).run("cd %s; echo only >picture; sync; setsid sleep 1d >/dev/null 2>&1 &" % UPLOADS)
    set_paths(c, REDIS, UPLOADS)
    c.wait_problems(("volume-failing", c.active), ("volume-incomplete", c.active))
    c.rows.wait_more(c.story)
    assert c.haven("move", "files", c.standby, check=False, timeout=120).returncode != 0 and c.owner("files") == c.active
    c.power_cut(c.active)
    c.wait(lambda: "are still only on " + c.active in c.haven("status", check=False).stdout, "the status names the missing files")
    c.power_on(c.active)
    c.wait_command(c.active, "mountpoint " + UPLOADS)
    c.wait_synchronous()
    c.order("clear", "files")
    c.order("move", "files", c.standby)
    c.machine(c.standby).run("grep only %s/picture" % UPLOADS)


@pytest.mark.skipif(not LVM, reason="needs lvm2")
def test_a_new_group_starts_from_the_node_with_files_on_a_logical_volume(c):
    def configure(settings):
        return c.change(first, group_text("mail", "volume mail { volume-group = vg0  %s }" % settings))

    first, mail = c.text[c.text.index("group files"):], DATA + "/mail"
    for guest in c.machines():
        guest.run("modprobe dm-mod\n" + VOLUMES, timeout=180)
    c.machine("beta").run("mkdir %s; echo letter >%s/inbox" % (mail, mail))
    c.machine("alpha").run("cd /usr/local/sbin; echo '%s' >lvm; chmod +x lvm" % SLOW_LVM)
    assert "group mail is started on beta" in configure("paths = %s  size = 32M" % mail).stdout
    assert c.wait_synchronous("mail")[0] == "beta"
    c.order("move", "mail", "alpha")
    configure("paths = %s  size = 64M" % mail)
    c.wait_command("alpha", "test $(df --output=size %s | tail -n 1) -gt 48000" % mail)
    configure("")
    for name in c.nodes:
        c.wait_command(name, "test -b /dev/vg0/haven-mail -a ! -e %s/haven-data/mail.mail/volume-in-use" % STATE)
    c.order("stop", "mail")
    c.change(first)
    c.machine("alpha").run("grep letter %s/inbox" % mail)


def test_a_node_that_has_lost_its_backing_file_gets_a_new_copy(c):
    c[c.standby].stop()
    c.wait_command(c.standby, 'test -z "$(losetup)"')
    c.machine(c.standby).run("rm %s/haven-data/files.files/volume.img" % STATE)
    c[c.standby].start()
    c.wait_command(c.standby, "grep UpToDate/UpToDate /proc/drbd")
    c.wait_synchronous()
    c.order("move", "files", c.standby)


def remove_volume(c):
    c.change(files_group(c.lab, ""), node=c.standby)
    for name in c.nodes:
        c.wait_command(name, "test ! -e %s/haven-data/files.files/volume-in-use" % STATE)
    c.rows.wait_more(c.story)
    assert "empty" in c[c.active].haven("status").stdout
    server = c.machine(c.active).run("pidof redis-server").stdout
    c.change(files_group(c.lab))
    for name in c.nodes:
        c.wait_command(name, 'test -z "$(losetup)" && ! grep drbd /proc/mounts')
    assert c.machine(c.active).run("pidof redis-server").stdout == server


def test_a_volume_can_be_removed_only_when_it_is_empty(c):
    assert "because it holds data" in c.change(files_group(c.lab), node=c.standby, check=False).stderr
    c[c.standby].stop()
    c[c.standby].start()
    c.wait_command(c.standby, "grep UpToDate/UpToDate /proc/drbd")

    remove_volume(c)

    c.write_groups("alpha", files_group(c.lab, "paths = " + REDIS))
    c["alpha"].haven("apply", "--confirm", "45s", c.config_path("alpha"), timeout=120)
    c.wait(lambda: "waiting for 'haven confirm'; the files" in c[c.active].haven("status").stdout, "the volume is set up")
    for name in c.nodes:
        c.wait_command(name, 'test -z "$(losetup)"')
    c.rows.check()

    set_paths(c, REDIS)
    c.wait_command(c.active, "mountpoint " + REDIS)
    c.wait_synchronous()
    c.order("move", "files", c.standby)


def delete_stores(c):
    for guest in c.machines():
        guest.run("rm -r %s/haven-data/files.files" % STATE)


def test_a_change_is_undone_although_its_volume_is_ready(c):
    """The check's server never listens, so the verification takes the whole start-timeout."""
    def other_group(*lines):
        return group_text("other", 'process idle { command = "/bin/sleep %dd"  start-timeout = 60s }' % (len(lines) + 1), *lines)

    def count_mounts():
        return len(re.findall(r"EXT4-fs \(drbd\d+\): mounted", c.machine(c.active).run("dmesg").stdout))

    remove_volume(c)
    delete_stores(c)
    c.change(files_group(c.lab), other_group())
    server = c.machine(c.active).run("pidof redis-server").stdout
    mounts = count_mounts()
    undone = c.change(files_group(c.lab, "paths = %s  size = 48M" % REDIS), other_group("check tcp { address = 127.0.0.1  port = 9 }"),
                      check=False)
    assert "was reverted, and the groups are running again" in undone.stderr, undone.stderr
    assert count_mounts() > mounts
    for name in c.nodes:
        c.wait_command(name, 'test -z "$(losetup)"')
    assert c.machine(c.active).run("pidof redis-server").stdout == server
    c.order("stop", "other")

    delete_stores(c)
    before = c.epochs()["files"]
    set_paths(c, REDIS)
    c.wait_command(c.active, "mountpoint " + REDIS)
    assert c.wait_synchronous()[0] == c.active and c.epochs()["files"] == before


def test_a_volume_is_not_created_anew_while_its_stores_are_missing(c):
    c.order("stop", "files")
    for name in c.nodes:
        c[name].stop()
        c.wait_command(name, 'test -z "$(losetup)"')
        c.machine(name).run("cd %s/haven-data; mv files.files .away" % STATE)
    for name in c.nodes:
        c[name].start()
    c.wait(lambda: c.haven("start", "files", check=False).returncode == 0, "the cluster accepts the start")
    c.wait(lambda: "backing store is missing on both nodes" in c.haven("health", check=False).stdout, "health names the cause")
    assert not c.owner("files")
    for name in c.nodes:
        c[name].stop()
        c.wait_command(name, 'test -z "$(losetup)"')
        c.machine(name).run("cd %s/haven-data; rm -r files.files; mv .away files.files" % STATE)
    for name in c.nodes:
        c[name].start()
    c.wait_synchronous()
