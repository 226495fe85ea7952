"""Large files arrive intact, also while they are being written and between releases. They delay no new file."""
import os
import random
import re
import signal
import time

import pytest

from lab import wait_for
from lab.upgrades import earlier_havend
from mirror_site import PATIENCE, WWW, Site

MIB = 1 << 20


def used_bytes(s, node):
    disk = os.statvfs(s.c.machine(node).path(WWW))
    return (disk.f_blocks - disk.f_bfree) * disk.f_frsize


def write_mixture(f):
    """34 MiB, of which a part can be compressed."""
    f.write(random.randbytes(26 * MIB) + b"a line of a log\n" * (MIB // 2))
    f.flush()


def overwrite_parts(s, primary, name):
    """A small change is found by comparing blocks. After a large one, the file is also searched for shifted content."""
    for count in (1, 2000):
        s.sh(primary, "dd if=/dev/urandom of=%s bs=4K seek=3001 count=%d conv=notrunc status=none" % (name, count))
        s.wait_alike(primary)


@pytest.mark.parametrize("fs", ["ext4", "xfs", "btrfs"])
def test_a_file_that_is_sent_while_it_is_open_arrives_intact(cluster, fs):
    s = Site(cluster, fs=fs)
    s.wait_alike("alpha")
    before = used_bytes(s, "beta")
    with open(s.c.machine("alpha").path(WWW + "/film"), "wb") as f:
        write_mixture(f)
        wait_for(lambda: used_bytes(s, "beta") > before + 30 * MIB, PATIENCE, "beta has the beginning")
        f.write(random.randbytes(MIB + 1))
    assert "film" in s.wait_alike("alpha")
    overwrite_parts(s, "alpha", "film")
    assert not s.quarantined("beta")


def test_uploads_and_switchovers_beside_the_previous_release(cluster):
    s = Site(cluster, settings="loss = 5m", programs={"beta": earlier_havend()})
    for number, (primary, replica) in enumerate([("alpha", "beta"), ("beta", "alpha"), ("alpha", "beta")]):
        if number:
            s.c.move_when_fit("site", primary)
        with open(s.c.machine(primary).path("%s/film%d" % (WWW, number)), "wb") as f:
            write_mixture(f)
            write_and_await(s, "order%d" % number, primary, replica)
        s.wait_identical(primary)
        assert not s.quarantined(replica)


def write_and_await(s, name, primary="alpha", replica="beta"):
    s.sh(primary, "echo paid >" + name)
    wait_for(lambda: os.path.exists(s.c.machine(replica).path(WWW + "/" + name)), PATIENCE, lambda: name + " arrives\n" + s.texts())


def test_a_failover_during_an_upload_lacks_only_that_file(cluster):
    s = Site(cluster, settings="rate = 200K")
    s.wait_replicated("alpha", time.monotonic())
    s.sh("alpha", "head -c 60M /dev/urandom >../film; sync ../film; mv ../film film.mp4")
    s.wait_text("beta", "a failover now would lack film.mp4")
    wait_for(lambda: (s.lag("alpha") or 0) > 8, PATIENCE, "the transfer has outlasted the setting loss")
    for number in range(5):
        write_and_await(s, "order%d" % number)
    files = s.files("alpha")
    film = files.pop("film.mp4")
    s.c.power_cut("alpha")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    assert s.files("beta") == files
    assert re.search("becomes the primary without the latest changes to .*film.mp4", s.c["beta"].log())
    s.c.power_on("alpha")
    assert s.wait_alike("beta") == files
    assert film in s.quarantined("alpha").values()


def test_a_failover_after_git_gc_keeps_the_commits(cluster):
    s = Site(cluster, settings="rate = 100M")
    s.sh("alpha", "git init -q; head -c 20M /dev/urandom >f; git add f; rm f; git -c user.name=a -c user.email=a commit -qm old")
    s.wait_alike("alpha")
    s.c.reconfigure(s.c.text.replace("100M", "100K"))
    for name in s.names:
        s.c[name].haven("reload")
    s.sh("alpha", "git gc -q")
    wait_for(lambda: (s.lag("alpha") or 0) > 8, PATIENCE, "the transfer has outlasted the setting loss")
    s.c.power_cut("alpha")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    assert s.sh("beta", "git show HEAD:f | wc -c") == "%d\n" % (20 * MIB)


@pytest.mark.parametrize("size", ["900K", "30M"])
def test_an_index_does_not_arrive_before_the_file_that_it_names(cluster, size):
    s = Site(cluster, settings="rate = 50K  loss = 10m")
    s.sh("alpha", "echo old >data.1; echo data.1 >current")
    s.wait_alike("alpha")
    s.wait_replicated("alpha", time.monotonic())
    s.sh("alpha", "head -c %s /dev/urandom >../data.2; echo data.2 >../current; mv ../data.2 ../current .; rm data.1" % size)
    s.wait_text("beta", "% copied")
    s.c.power_cut("alpha")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    s.sh("beta", "test -s $(cat current)")


# Fills 200 MiB at about 3 MB/s, and meanwhile rewrites an existing file. "interrupting" allocates in two steps, pauses, and continues
# when the mirror begins to read the file.
FILL = """import mmap, os, random, sys, time
how, size, block = sys.argv[1], 200 << 20, os.urandom(1 << 15)
os.chdir(sys.argv[2])
f = os.open("film", os.O_RDWR | os.O_CREAT)
if "interrupting" in how:
    os.posix_fallocate(f, 0, size // 10)
    time.sleep(0.5)
os.posix_fallocate(f, 0, size) if "fallocate" in how else os.ftruncate(f, 1 if "append" in how else size)
offsets, mapped = list(range(0, size, len(block))), mmap.mmap(f, 0)
if "random" in how:
    random.shuffle(offsets)
time.sleep(5 * ("late" in how))
if "interrupting" in how:
    counters = ["/proc/%s/io" % pid for pid in os.popen("pidof haven-mirror").read().split()]
    read = lambda: sum(int(open(path).read().split()[1]) for path in counters)
    before, limit = read(), time.monotonic() + 6
    while time.monotonic() < limit:
        if read() > before + (2 << 20):
            os.pwrite(f, os.urandom(8), 0)
        time.sleep(0.005)
    assert read() < before + 2 * size, "the mirror has read the unfinished file again and again"
for count, at in enumerate(offsets):
    if "mmap" in how:
        mapped[at:at + len(block)] = block
    else:
        os.pwrite(f, block, at)
    if count % 20 == 0:
        with open("next", "w") as page:
            page.write(str(count))
        os.rename("next", "index.html")
        print("block", count, flush=True)
    time.sleep(0.01)
"""


@pytest.mark.parametrize("how", ["append-limited", "ftruncate", "fallocate-random-late-limited", "fallocate-random-interrupting-limited",
                                 "ftruncate-mmap", "fallocate-mmap-random"])
def test_an_unfinished_file_does_not_prevent_a_failover(cluster, how):
    s = Site(cluster, settings="rate = 300K" if "limited" in how else "")
    s.wait_replicated("alpha", time.monotonic())
    writer = s.c.machine("alpha").start("fill", "python3", "-c", FILL, how, WWW)
    wait_for(lambda: "block 2600" in writer.output() or not writer.alive(), PATIENCE, writer.output)
    assert writer.alive(), writer.output()
    assert "is not ready" not in s.text("beta") and "exceeds" not in s.text("beta")
    s.c.power_cut("alpha")
    s.c.wait_group("site", "beta")
    assert int(s.sh("beta", "cat index.html")) > 2000


def remove_rate_limit(s):
    s.c.reconfigure(s.c.text.replace("rate = 100K", ""))
    for name in s.names:
        s.c[name].haven("reload")


def test_a_link_does_not_pass_a_large_file_of_its_release(cluster):
    s = Site(cluster, settings="rate = 100K  loss = 10m")
    s.sh("alpha", "mkdir 1; echo old >1/app; ln -s 1 current")
    s.wait_identical("alpha")
    s.sh("alpha", "mkdir 2; head -c 40M /dev/urandom >../app; mv ../app 2; ln -s 2 next; mv -T next current; rm -r 1")
    s.wait_text("beta", "% copied")
    write_and_await(s, "order")
    assert s.sh("beta", "cat current/app") == "old\n"
    remove_rate_limit(s)
    s.wait_identical("alpha")


def test_the_first_copy_shows_its_progress_and_the_remaining_time(cluster):
    """The primary reads the replica's reports between two groups of 128 requests."""
    fill = "if [ $(hostname) = alpha ]; then head -c 20M /dev/urandom | split -b 8K - %s/; fi" % WWW
    s = Site(cluster, settings="rate = 100K", prepare="mkdir %s; %s" % (WWW, fill))

    def percent(node):
        found = re.search(r"(\d+)% copied, about \d.* left", s.text(node))
        return int(found[1]) if found else 0

    wait_for(lambda: percent("alpha") and percent("beta"), PATIENCE, s.texts)
    first = percent("alpha")
    wait_for(lambda: percent("alpha") > first, PATIENCE, s.texts)
    remove_rate_limit(s)
    s.wait_alike("alpha")
    wait_for(lambda: "copied" not in s.texts(), PATIENCE, s.texts)


def test_a_switchover_and_a_restart_do_not_send_the_file_list(cluster):
    s = Site(cluster, settings="loss = 10m  port = 7001")
    for _ in range(2000):
        os.mknod(s.c.machine("alpha").path(WWW + "/" + random.randbytes(100).hex()))
    s.wait_alike("alpha")

    def sent_bytes():
        """Over the present replication connection. The names alone would take 200,000."""
        return int(re.search(r"bytes_acked:(\d+)", s.sh("beta", "ss -Htin state established sport = :7001"))[1])

    s.c.move_when_fit("site", "beta")
    write_and_await(s, "moved", "beta", "alpha")
    assert sent_bytes() < 100000
    s.c.machine("beta").kill(s.c.machine("beta").pids("haven-mirror"), signal.SIGKILL)
    write_and_await(s, "restarted", "beta", "alpha")
    assert sent_bytes() < 100000
    s.wait_identical("beta")
