"""haven-data with real MariaDB servers (data_nodes.py)."""
import hashlib
import os
import re
import shutil
import signal
import subprocess
import threading

import pytest

import data_mariadb
from data_mariadb import Writer
from data_nodes import SECRET, WAIT, groups
from lab import wait_for
from lab.tools import run

pytestmark = pytest.mark.skipif(bool(data_mariadb.lacking()), reason=data_mariadb.lacking() or "-")
new = pytest.fixture(scope="module")(data_mariadb.first_pair)
group = pytest.fixture(groups)


def test_first_start(new):
    """The first in order makes an empty database; the other gets a copy, and confirms each write."""
    alpha, beta = new.nodes.values()
    writer = Writer(new)
    writer.more()
    alpha.until("waits for beta, which answers", waits=["beta"], answers=["beta"])
    writer.check(beta)

    def sockets(pid):  # files come and go there meanwhile
        return set(run("find", "/proc/%d/fd" % pid, "-lname", "socket:*", "-printf", "%l\n", check=False).split())
    for node in alpha, beta:
        ours, theirs = sockets(node.process.pid), sockets(node.server())
        assert ours and theirs and not ours & theirs, "a connection must end with who made it"
    assert alpha.ask("select @@tmpdir") != beta.ask("select @@tmpdir"), "a server deletes what others have there"
    # whoever reads the binary logs or the command lines finds no password
    password = hashlib.blake2b(SECRET.encode(), key=b"haven mariadb", digest_size=16).hexdigest()
    with open(os.path.join(beta.data, "master.info"), encoding="utf-8") as f:
        assert password in f.read(), "it is this one"
    for node in alpha, beta:
        assert node.ask("select count(*) from mysql.global_priv where user like 'haven:%%'")[0][0] == 4
        with open("/proc/%d/cmdline" % node.server(), "rb") as f:
            assert password.encode() not in f.read()
        for name in os.listdir(node.data):
            if name.startswith("haven-bin.0"):
                with open(os.path.join(node.data, name), "rb") as f:
                    text = f.read()
                assert password.encode() not in text and b"haven:" not in text, name


def test_owner_is_lost_and_comes_back(group):
    """What it wrote and nobody confirmed is taken back; nobody was told that it was written."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    beta.stop_receiving()
    writer.stands()
    alpha.kill()
    beta.start()
    g.give(beta)
    beta.until("leads", role="leader", epoch=g.epoch)
    writer.more()
    alpha.start()
    g.tell()
    g.join(alpha)
    writer.more()
    writer.check(alpha)
    with open(alpha.log(), encoding="utf-8") as f:
        assert "Successfully truncated binlog" in f.read()
    assert not any("copy" in event for event in alpha.events[1:]), "it needs none"


def test_planned_move(group):
    """Back and forth, while clients write."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    for old, new in (alpha, beta), (beta, alpha), (alpha, beta):
        writer.more()
        print("%s leads after %.3f s" % (new.name, g.move(new)))
        writer.more()
        g.join(old)
    print("longest time without a commit: %.3f s" % writer.acknowledged.longest)
    writer.check(alpha, beta)
    assert not any("copy" in event for event in alpha.events), "nothing was written twice"


def test_follower_is_lost(group):
    """Nothing is acknowledged until the set is smaller; it comes back by itself."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    beta.kill()
    writer.stands()
    wait_for(lambda: alpha.seen["answers"] == [] and alpha.seen["waits"] == ["beta"], WAIT, alpha.story)
    g.leave(beta)
    writer.more()
    alpha.until("waits for nobody", waits=[])
    beta.start()
    g.tell()
    g.join(beta)
    writer.more()
    writer.check(beta)


@pytest.mark.parametrize("ends", [True, False], ids=["server ends", "server goes on"])
def test_received_and_not_executed(group, ends):
    """All that a follower has confirmed is there when it leads, though it had not executed that yet."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    beta.close()  # it would start the thread again
    beta.ask("stop slave sql_thread")
    writer.more(200)
    alpha.kill()
    if ends:
        beta.kill_server()
        last = max(name for name in os.listdir(beta.data) if name.startswith("haven-relay.0"))
        with open(os.path.join(beta.data, last), "r+b") as f:  # and it was killed while it wrote an event
            event = f.read(40)[4:]
            f.seek(0, os.SEEK_END)
            f.write(event)
    beta.start()
    g.give(beta)
    beta.until("leads", role="leader", epoch=g.epoch)
    writer.check()


def test_haven_data_ends(group):
    """The server goes on, and the next haven-data goes on with it."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    servers = [n.server() for n in (alpha, beta)]
    for n in alpha, beta:
        n.close()
    writer.more()
    for n in alpha, beta:
        n.start()
    g.tell()
    alpha.until("leads", role="leader", epoch=g.epoch, waits=["beta"], complete=["beta"])
    assert [n.server() for n in (alpha, beta)] == servers
    writer.more()
    alpha.close()
    alpha.start()
    g.move(beta)  # the first that it hears is that it lets go
    g.join(alpha)
    writer.more()
    writer.check(alpha, beta)


def test_server_crashes(group):
    """K5: it does not lead again in its old epoch; in a new one it has all that it ever acknowledged alone."""
    g = group("alpha")
    alpha, = g.first("alpha")
    writer = Writer(g)
    writer.more()
    old = g.epoch
    os.kill(alpha.server(), signal.SIGKILL)
    alpha.until("ended", epoch=None, left=old)
    alpha.says("waiting for the cluster to choose the next primary")
    g.give(alpha)
    alpha.until("leads", role="leader", epoch=g.epoch)
    writer.more()
    writer.check()


def test_owner_crashes_and_the_next_one_dies(group):
    """What the crashed primary rolls back may have been acknowledged. It leaves its data alone until its successor accepts writes, and
    then does not count until it has caught up."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    beta.kill()
    os.kill(alpha.server(), signal.SIGKILL)
    g.number += 1
    g.owner = "beta"
    g.tell()  # both are in the set still
    alpha.until("can still take the group back", role="down", data="marked", text="waiting for beta to become the primary")
    beta.start()
    beta.want("lead", owner="beta", wait=["alpha"])
    alpha.until("does not count", role="follower", data="stale")
    beta.kill()
    g.number += 1
    g.owner = "alpha"
    g.tell()
    alpha.until("refuses", left=g.epoch)
    assert any("cannot become the primary" in text for text in alpha.texts)
    beta.start()
    g.owner = "alpha"
    g.give(beta)
    beta.until("leads", role="leader", epoch=g.epoch)
    g.join(alpha)
    writer.more()
    writer.check(alpha)


def test_three(group):
    """One of them confirms, the other follows beside the set; then it is the other way round."""
    g = group("alpha", "beta", "gamma")
    alpha, beta, gamma = g.first("alpha")
    writer = Writer(g)
    writer.more()
    gamma.until("follows beside", role="follower", text="replicating from alpha")
    gamma.stop_server()
    writer.more()  # it is not waited for
    gamma.go_on()
    beta.stop_server()
    writer.stands()  # and does not confirm
    g.leave(beta)
    writer.more()
    g.join(gamma)
    beta.go_on()
    beta.until("follows beside", role="follower", text="replicating from alpha")
    writer.more()
    wait_for(lambda: beta.ask("select max(n) from numbers")[0][0] > len(writer.acknowledged) - 50, WAIT, beta.story)
    wait_for(lambda: alpha.ask("select count(*) from information_schema.processlist where user = 'haven:follow:beta'"
                               " and command like 'Binlog Dump%%'") == ((1,),), WAIT, alpha.story)
    alpha.kill()
    g.give(gamma)
    gamma.until("leads", role="leader", epoch=g.epoch)
    writer.more()
    writer.check(beta)


def test_statement_that_cannot_be_taken_back(group):
    """A table is made while nobody confirms, behind a row: the server cannot undo that, and gets a copy."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    beta.stop_receiving()
    writer.stands()

    def make_table():
        try:
            alpha.ask("create table shop.more (n int)")
        except Exception:
            pass
    threading.Thread(target=make_table, daemon=True).start()

    def is_logged():
        with open(max(alpha.data + "/" + name for name in os.listdir(alpha.data) if re.fullmatch(r"haven-bin\.\d+", name)), "rb") as f:
            return b"create table shop.more" in f.read()
    wait_for(is_logged, WAIT, alpha.story)
    alpha.kill()
    beta.start()
    g.give(beta)
    writer.more()
    alpha.start()
    g.tell()
    alpha.says("finished copying the data")
    g.join(alpha)
    writer.more()
    writer.check(alpha)
    assert not os.path.exists(alpha.data + "/shop/more.frm")


def without_data(g, backup):
    """beta has none, and a mariabackup that is this script; returns where its programs lie."""
    beta = g.nodes["beta"]
    beta.want("down")
    beta.until("down", role="down")
    beta.close()
    g.leave(beta)
    shutil.rmtree(beta.data)
    programs = os.path.join(g.place, "programs")
    os.mkdir(programs)
    for name in "mariadbd", "mbstream", "my_print_defaults":
        os.symlink(shutil.which(name, path="/usr/sbin:/usr/bin"), os.path.join(programs, name))
    with open(programs + "/mariabackup", "w", opener=lambda path, flags: os.open(path, flags, 0o755), encoding="ascii") as f:
        f.write(backup)
    return programs


NEWER = """#!/bin/sh
mariabackup "$@" || exit
for word; do
    case $word in --target-dir=*) cd "${word#*=}" && mv xtrabackup_binlog_info mariadb_backup_binlog_info ;; esac
done
exit 0
"""


def test_copy_by_a_newer_release(group):
    """mariadb-backup 11.1 writes where a copy ends into a file of another name: nothing is executed twice."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    beta.start(programs=without_data(g, NEWER))
    g.join(beta)
    writer.more()
    writer.check(beta)
    assert not any("might contain duplicate rows" in event for event in beta.events)
    with open(beta.data + "/mariadb_backup_binlog_info", "w", encoding="ascii"):
        pass  # as it lies there since an earlier haven did not know it
    beta.says("might contain duplicate rows")
    beta.until("is not synchronous", data="stale")


OLDER = """#!/bin/sh
[ "$1" = --version ] && exec echo "mariabackup based on MariaDB server 10.6.22-MariaDB debian-linux-gnu (x86_64)" >&2
exit 1
"""


def test_copy_for_an_older_release(group):
    """As while both are upgraded: what it cannot read comes once, and again when its programs are others."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    programs = without_data(g, OLDER)
    beta.start(programs=programs)
    g.tell()
    beta.says("MariaDB 10.6.22 cannot read data of MariaDB 1")
    beta.texts = frozenset()
    for _ in range(3):
        g.tell()
        beta.until("is at rest", role="failed")
    assert not any("taking a full copy" in text for text in beta.texts), beta.texts
    os.remove(programs + "/mariabackup")
    os.symlink("/usr/bin/mariabackup", programs + "/mariabackup")
    g.join(beta)
    writer.more()
    writer.check(beta)


def test_server_is_not_wanted_any_more_while_it_starts(group):
    """It ends when it has started: one that is told before may wait for ever."""
    g = group("alpha")
    alpha, = g.first("alpha")
    alpha.want("down")
    alpha.until("ends", role="down")

    def is_told_while_it_starts():  # it may be quicker than we are
        alpha.want("follow")
        wait_for(alpha.server, WAIT, alpha.story, pause=0.001)
        alpha.want("down")
        alpha.until("ends", role="down")
        return "waiting for the server to finish starting before shutting it down" in alpha.texts
    wait_for(is_told_while_it_starts, WAIT, alpha.story)


def test_damaged(group):
    """What a follower's server cannot read any more, the owner has."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    beta.kill()
    g.leave(beta)
    with open(beta.data + "/ib_logfile0", "r+b") as f:
        f.write(b"no log" * 2048)
    beta.start()
    g.tell()
    beta.says("the data is damaged")
    g.join(beta)
    wait_for(lambda: not alpha.ask("select is_used_lock('haven:clone:beta')")[0][0], WAIT, "it asks for no more copies")
    writer.check(beta)


def fill(directory):
    subprocess.run(["dd", "if=/dev/zero", "bs=4k", "of=%s/filler" % directory], stderr=subprocess.DEVNULL, check=False)


def test_full_disk(group):
    """The server would try again after a minute: it is started anew as soon as there is room."""
    g = group("alpha")
    alpha, = g.nodes.values()
    os.mkdir(alpha.data)
    run("mount", "-t", "tmpfs", "-o", "size=200M", "lab", alpha.data)
    g.first("alpha")
    writer = Writer(g)
    writer.more()
    fill(alpha.data)
    alpha.until("waits for room", text="primary; the disk is full: writes are waiting for free space")
    os.remove(alpha.data + "/filler")
    alpha.until("ended", left=g.epoch)
    g.give(alpha)
    writer.more()
    # one that starts meanwhile sleeps, too
    fill(alpha.data)
    os.kill(alpha.server(), signal.SIGKILL)
    alpha.until("ended", left=g.epoch)
    g.give(alpha)
    alpha.until("waits for room", text="the server cannot start: the disk is full; free space on the file system of the data directory")
    os.remove(alpha.data + "/filler")
    writer.more()
    writer.check()


def test_former_primary_with_a_full_disk_survives_a_crash(group):
    """It must not set gtid_slave_pos before there is room, because that would damage its redo log."""
    g = group("alpha", "beta")
    alpha, beta = g.nodes.values()
    os.mkdir(alpha.data)
    run("mount", "-t", "tmpfs", "-o", "size=200M", "lab", alpha.data)
    g.first("alpha")
    alpha.ask("create table shop.cache (id int)")
    g.owner = None
    alpha.let_go()
    alpha.close()
    fill(alpha.data)
    g.owner = "alpha"
    g.give(beta)
    beta.until("leads", role="leader", epoch=g.epoch)
    alpha.start()
    g.tell()
    alpha.says("cannot replicate from beta: the disk is full")
    os.remove(alpha.data + "/filler")
    g.join(alpha)
    alpha.kill()
    g.leave(alpha)
    alpha.start()
    g.tell()
    g.join(alpha)
    assert not any("copy" in event for event in alpha.events)


def test_copy_after_a_truncate_on_a_full_disk(group):
    """Until the next checkpoint, mariabackup sends that table twice, and mbstream exits early with status 0."""
    import pymysql
    g = group("alpha", "beta")
    alpha, beta = g.nodes.values()
    small = alpha.data + "/small"
    run("mount", "-t", "tmpfs", "-o", "size=1M,X-mount.mkdir", "lab", small)
    g.first("alpha")
    without_data(g, "")
    alpha.ask("create table small.cache (id int)")
    fill(small)
    with pytest.raises(pymysql.err.OperationalError, match="is full"):
        alpha.ask("truncate small.cache")
    os.remove(small + "/filler")
    alpha.ask("truncate small.cache")
    alpha.ask("insert into small.cache values (7)")
    beta.start()
    g.tell()
    beta.says("cache.new' (Errcode: 17")
    g.join(beta)
    assert beta.ask("select id from small.cache") == ((7,),)
