"""Files that are on every server: the owner writes, the others have them, and nothing that anybody wrote is lost."""
import contextlib
import os
import pathlib
import random
import re
import shutil
import struct
import time

import pytest

from lab import wait_for
from lab.events import wait_told
from lab.haven import NO_DEATH
from lab.server import Server, install_haven
from lab.tools import run, tool
from mirror_servers import GROUP, PATIENCE, SITE, copies, on, tree, wait_alike, wait_filled


def wait_kept(server, *names):
    """Until files of these names are kept aside there; their paths."""
    def kept():
        paths = [line.split()[-1] for line in server.haven("files").stdout.splitlines() if "/aside/" in line]
        return [p for p in paths if os.path.basename(p) in names]

    wait_for(lambda: {os.path.basename(p) for p in kept()} == set(names), PATIENCE,
             "%s keeps %s aside" % (server.name, names), 0.2)
    return kept()


def test_the_other_goes_on_with_the_files(servers):
    c = servers(groups=[GROUP], var="64M", prepare=on("beta", "echo 'there before haven' >%s/old" % SITE))
    alpha, beta = c["alpha"], c["beta"]
    c.start(timeout=PATIENCE)
    # beta has files and alpha has none, so beta is the first owner; alpha is preferred, and has its turn with a copy of them
    c.wait_group("site", "alpha", timeout=PATIENCE)
    assert alpha.sh("cat %s/old" % SITE).stdout == "there before haven\n"

    alpha.sh("""cd %s
        mkdir -p a/b; echo one >a/b/page; ln a/b/page a/again; ln -s b/page a/link; chown 33:33 a/b/page; chmod 4750 a/b/page
        setfattr -n user.who -v me a/b/page || true
        dd if=/dev/zero of=sparse bs=1 count=1 seek=3M 2>/dev/null; dd if=/dev/urandom of=big bs=1M count=3 2>/dev/null
        mv old new; for i in $(seq 300); do echo $i >a/file$i; done""" % SITE)
    wait_alike(alpha, beta)
    alpha.sh("cd %s; mv a moved; rm -r moved/b; echo two >moved/file7; : >moved/file8" % SITE)
    wait_alike(alpha, beta)

    # nobody writes on a copy; what is done by hand all the same is put right, and kept; rm may find files that are back already
    wait_for(lambda: "Read-only" in beta.sh("touch %s/new" % SITE, check=False).stderr, PATIENCE, "beta's files are only read")
    beta.sh("mkdir /var/aside; mount --bind %s /var/aside; cd /var/aside/site; echo by hand >new; rm -r moved || true; echo mine >mine;"
            "cd /; umount /var/aside" % os.path.dirname(SITE))
    wait_alike(alpha, beta)
    wait_kept(beta, "new", "mine")

    # a full disk takes deletions, and the rest when there is room
    beta.fill_var()
    alpha.sh("dd if=/dev/urandom of=%s/large bs=1M count=5 2>/dev/null; rm %s/big" % (SITE, SITE))
    wait_for(lambda: beta.sh("ls %s/big" % SITE, check=False).returncode != 0, PATIENCE, "a file goes though the disk is full")
    beta.free_var()
    wait_alike(alpha, beta)

    # a planned move has everything with it
    alpha.sh("for i in $(seq 100); do echo last >%s/moved/file$i; done" % SITE)
    before = tree(alpha)
    c.haven("move", "site", "beta")
    c.wait_group("site", "beta", timeout=PATIENCE)
    assert tree(beta) == before
    beta.sh("echo beta >%s/beta" % SITE)
    wait_alike(beta, alpha)

    # beta writes what nobody hears of any more, and loses its power
    beta.machine.kill(beta.machine.pids("haven-mirror"), 19)
    beta.sh("echo nobody has heard >%s/late; echo changed late >%s/beta; sync" % (SITE, SITE))
    c.power_cut("beta")
    c.wait_group("site", "alpha", names=["alpha"], timeout=PATIENCE)
    alpha.sh("echo alpha goes on >%s/beta" % SITE)
    c.power_on("beta")
    wait_alike(alpha, beta)
    late = wait_kept(beta, "late", "beta")
    assert sorted(beta.sh("cat " + " ".join(late)).stdout.splitlines()) == ["changed late", "nobody has heard"]


def test_a_disk_that_is_not_mounted_empties_nobody(servers):
    c = servers(groups=[GROUP], var="64M", prepare="mkdir -p %s; mount -t tmpfs site %s\n" % (SITE, SITE) +
                on("alpha", "echo page >%s/page" % SITE))
    alpha, beta = c["alpha"], c["beta"]
    c.start(timeout=PATIENCE)
    c.wait_group("site", "alpha", timeout=PATIENCE)
    wait_alike(alpha, beta)
    # a start without the disk leaves a second place, which hides nothing of the first
    beta.sh("mkdir -p %s; mount -o remount,bind,rw %s; echo mine >%s/mine" % (SITE.replace("/site", "/.haven/site/aside"), SITE, SITE))
    wait_kept(beta, "mine")
    alpha.sh("umount -l " + SITE)
    c.wait_group("site", "beta", timeout=PATIENCE)
    wait_told(alpha, "is not the directory that was mirrored")
    assert beta.sh("cat %s/page" % SITE).stdout == "page\n"
    assert alpha.sh("ls -A " + SITE).stdout == ""
    # whoever finds no disk to mount takes the directory for a new one
    alpha.haven("files", "--force", SITE)
    wait_for(lambda: alpha.sh("cat %s/page" % SITE, check=False).stdout == "page\n", PATIENCE, "alpha is filled again")
    assert beta.sh("cat %s/page" % SITE).stdout == "page\n"


def test_what_the_owner_changes_while_its_core_begins_anew_is_its_own(servers):
    c = servers(groups=[GROUP], var="64M", timing=NO_DEATH,
                prepare=on("alpha", "for i in $(seq 40); do echo old $i >%s/$i; done" % SITE))
    alpha, beta = c["alpha"], c["beta"]
    c.start(timeout=PATIENCE)
    c.wait_group("site", "alpha", timeout=PATIENCE)
    wait_alike(alpha, beta)
    epoch = alpha.status()["groups"][0]["epoch"]
    alpha.sh("""cd %s; mirror=$(pidof haven-mirror); kill -9 $(pidof haven-core); while [ -e /proc/$mirror ]; do :; done
        for i in $(seq 20); do echo new $i >$i.new; mv $i.new $i; done; rm $(seq 21 40)""" % SITE)
    wait_alike(alpha, beta)
    assert alpha.status()["groups"][0]["epoch"] == epoch, "nobody else had the group"
    assert "/aside/" not in beta.haven("files").stdout


def test_all_power_is_back_and_the_clocks_are_wrong(servers):
    """The files of who had the group last count, in whatever year the servers boot."""
    c = servers(groups=[GROUP], var="64M", prepare=on("alpha", "echo first >%s/page" % SITE))
    alpha, beta = c["alpha"], c["beta"]
    c.start(timeout=PATIENCE)
    c.wait_group("site", "alpha", timeout=PATIENCE)
    wait_filled(alpha, beta)
    c.power_cut("alpha")
    c.wait_group("site", "beta", names=["beta"], timeout=PATIENCE)
    beta.sh("echo second >%s/page; sync" % SITE)
    c.power_cut("beta")
    for node, years in ((alpha, 10), (beta, -26)):
        clock = os.path.join(node.machine.directory, "wallclock")
        with open(clock, "wb") as f:
            f.write(struct.pack("=q", years * 365 * 86400))
        node.server.write("etc/systemd/system/havend.service.d/clock.conf",
                          "[Service]\nEnvironment=LD_PRELOAD=%s LAB_WALLCLOCK=%s\n" % (tool("wallclock.so"), clock))
    c.power_on("alpha")
    c.power_on("beta")
    c.wait_well(PATIENCE)
    wait_for(lambda: all(n.sh("cat %s/page" % SITE).stdout == "second\n" for n in (alpha, beta)), PATIENCE, lambda: copies(alpha), 0.5)


def test_a_person_says_that_old_files_will_do(servers):
    c = servers(groups=[GROUP.replace("10m", "1s")], var="64M", prepare=on("alpha", "echo page >%s/page" % SITE))
    alpha, beta = c["alpha"], c["beta"]
    c.start(timeout=PATIENCE)
    c.wait_group("site", "alpha", timeout=PATIENCE)
    wait_filled(alpha, beta)
    c.power_cut("beta")  # first, or it may take over before its own end, and has the newest files then
    c.power_cut("alpha")
    c.power_on("beta")
    command = "haven files --accept-loss " + SITE
    wait_for(lambda: command in beta.haven("status", check=False).stdout, PATIENCE, "beta says what helps", 0.5)
    beta.sh(command)
    c.wait_group("site", "beta", names=["beta"], timeout=PATIENCE)
    assert beta.sh("cat %s/page" % SITE).stdout == "page\n"
    # typed once more it means nothing, and does not wait for the day when the files of this node are old again
    beta.sh(command)
    word = "/usr/bin/python3 -c 'import os; os.getxattr(\"%s\", \"trusted.haven.mirror.order\")'" % SITE
    wait_for(lambda: beta.sh(word, check=False).returncode == 1, PATIENCE, "the owner has read it")


def test_a_server_that_is_no_node_has_the_files(servers, lab):
    other = "/var/www/other files"
    group = GROUP.replace("loss = 10m", "receivers = {web3}")
    group = group.replace("    address", '    mirror "%s" { receivers = {web3} }\n    address' % other)
    c = servers(groups=[group], var="64M", prepare="mkdir -p '%s'\n" % other + on("alpha", "echo page >%s/page" % SITE))
    alpha, beta, web3 = c["alpha"], c["beta"], Server(lab, "web3", 3, "64M")
    install_haven(web3.root)
    c.start(timeout=PATIENCE)
    c.wait_group("site", "alpha", timeout=PATIENCE)
    wait_for(lambda: "receiver web3 is not connected" in copies(alpha), PATIENCE, "alpha misses web3")
    web3.wait_up()
    os.makedirs(web3.root + "/etc/haven", exist_ok=True)
    web3.write("etc/haven/mirror.conf", alpha.haven("files", "--receiver", "web3").stdout)
    web3.sh("mkdir -p %s '%s'; chmod 600 /etc/haven/mirror.conf" % (SITE, other))
    web3.sh("systemctl daemon-reload; systemctl enable --now haven-mirror")
    wait_alike(alpha, web3)
    alpha.sh("echo other >'%s/a page'" % other)
    wait_for(lambda: web3.sh("cat '%s/a page'" % other, check=False).stdout == "other\n", PATIENCE, "web3 has the other directory, too")
    wait_for(lambda: "web3 was last up to date" in copies(alpha), PATIENCE, "alpha says how far web3 is")
    wait_for(lambda: "Read-only" in web3.sh("touch %s/mine" % SITE, check=False).stderr, PATIENCE, "its files are only read")
    c.move_when_fit("site", "beta")
    c.wait_group("site", "beta", timeout=PATIENCE)
    beta.sh("echo newer >%s/page" % SITE)
    wait_alike(beta, web3)
    web3.sh("systemctl stop haven-mirror; touch %s/mine" % SITE)


def test_of_three_the_one_with_the_newest_files_takes_over(servers):
    c = servers(nodes=3, groups=[GROUP.replace("beta}", "beta, gamma}")], var="64M",
                prepare=on("alpha", "echo page >%s/page" % SITE))
    alpha, beta, gamma = c["alpha"], c["beta"], c["gamma"]
    c.start(timeout=PATIENCE)
    c.wait_group("site", "alpha", timeout=PATIENCE)
    wait_filled(alpha, beta, gamma)
    # beta is the next in order, and does not hear of it
    slow = beta.machine.pids("haven-mirror")
    beta.machine.kill(slow, 19)
    alpha.sh("echo newest >%s/page" % SITE)
    wait_alike(alpha, gamma)
    c.power_cut("alpha")
    c.wait_group("site", "gamma", names=["beta", "gamma"], timeout=PATIENCE)
    beta.machine.kill(slow, 18)
    wait_alike(gamma, beta)
    assert beta.sh("cat %s/page" % SITE).stdout == "newest\n"


def test_of_three_the_last_follows_the_next_owner(servers):
    c = servers(nodes=3, groups=[GROUP.replace("beta}", "beta, gamma}")], var="64M",
                prepare=on("beta", "for i in $(seq 500); do echo old $i >%s/$i; done" % SITE))
    alpha, beta, gamma = c["alpha"], c["beta"], c["gamma"]
    c.start(timeout=PATIENCE)
    c.wait_group("site", "alpha", timeout=PATIENCE)
    wait_filled(alpha, beta, gamma)
    # the owner dies while files change
    alpha.sh("cd %s; (for i in $(seq 500); do echo new $i >new; mv new $i; done) >/dev/null 2>&1 &" % SITE)
    wait_for(lambda: "new" in gamma.sh("cat %s/1" % SITE).stdout, PATIENCE, "gamma has what changed")
    c.power_cut("alpha")
    c.wait_group("site", "beta", names=["beta", "gamma"], timeout=PATIENCE)
    wait_alike(beta, gamma)
    before = tree(beta)
    c.move_when_fit("site", "gamma")
    c.wait_group("site", "gamma", names=["beta", "gamma"], timeout=PATIENCE)
    assert tree(gamma) == before
    c.power_on("alpha")
    wait_alike(gamma, alpha)


def test_a_full_copy_has_room_again_amid_a_burst(servers):
    c = servers(groups=[GROUP], var="64M", prepare=on("alpha", "echo page >%s/page" % SITE))
    alpha, beta = c["alpha"], c["beta"]
    c.start(timeout=PATIENCE)
    c.wait_group("site", "alpha", timeout=PATIENCE)
    wait_alike(alpha, beta)
    # it lasts until the disk was full and has room, and a while longer
    alpha.sh("""cd %s; (i=0; last=500; while [ $last -gt 0 ]; do
        head -c 9000 /dev/urandom >file$((i %% 700)); i=$((i + 1)); [ ! -e /var/room ] || last=$((last - 1))
        done; echo >done) >/dev/null 2>&1 &""" % SITE)
    wait_for(lambda: beta.sh("ls %s | wc -l" % SITE).stdout != "1\n", PATIENCE, "the burst has begun")
    beta.fill_var()
    wait_for(lambda: "is missing" in copies(alpha) or "No space" in copies(beta), PATIENCE,
             lambda: "a word of the full disk: %s; %s" % (copies(alpha), copies(beta)))
    beta.free_var()
    alpha.sh(": >/var/room")
    wait_for(lambda: alpha.sh("ls %s/done" % SITE, check=False).returncode == 0, PATIENCE, "the end of the burst")
    wait_alike(alpha, beta)
    if "manifest: COMMIT" not in beta.log():  # else it may not know what it had from the owner, and keeps that
        assert "/aside/" not in beta.haven("files").stdout, "what an owner had is no change of anybody's"


@contextlib.contextmanager
def slowed(lab, machine, options):
    """Its link to the first network goes through wirefilter, with these options, both ways."""
    net, port = lab.networks[0], lab.port(machine, lab.networks[0])
    place = os.path.join(lab.directory, "slow")
    os.makedirs(place)
    lab.batch(lab.room, ["link add name slow type bridge forward_delay 0 stp_state 0 mcast_snooping 0", "link set slow up"])
    for tap, bridge in (("slow-a", "slow"), ("slow-b", net)):
        run("ip", "-n", lab.room, "tuntap", "add", "dev", tap, "mode", "tap")
        lab.batch(lab.room, ["link set %s master %s" % (tap, bridge), "link set %s up" % tap])
    inside = "ip netns exec %s " % lab.room
    run("sh", "-c", inside + "vde_switch --daemon --hub --tap slow-a --sock %s/hub </dev/null >%s/switch.log 2>&1" % (place, place))
    run("sh", "-c", inside + "setsid -f sh -c 'sleep infinity | wirefilter -v %s/hub:tap://slow-b %s' </dev/null >%s/filter.log 2>&1"
        % (place, options, place))
    lab.batch(lab.room, ["link set %s master slow" % port])
    try:
        yield
    finally:
        lab.batch(lab.room, ["link set %s master %s" % (port, net)])  # the programs end with the room


@pytest.mark.skipif(not shutil.which("wirefilter"), reason="vde-wirefilter is not installed")
def test_a_slow_link_has_room_for_heartbeats(servers, lab):
    """300 kB a second, 40 ms each way: without a limit the files would fill it, and the owner would seem dead."""
    group = GROUP.replace("loss = 10m", "loss = 10m  rate = 100K")
    c = servers(groups=[group], var="64M", timing={"heartbeat": "100ms", "dead": "2s"}, prepare=on("alpha", "echo page >%s/page" % SITE))
    alpha, beta = c["alpha"], c["beta"]
    c.start(timeout=PATIENCE)
    c.wait_group("site", "alpha", timeout=PATIENCE)
    wait_alike(alpha, beta)
    with slowed(lab, beta.machine, "-d 40+10 -b 300K"):
        start = time.monotonic()
        alpha.sh("cd %s; for i in $(seq 20); do head -c 50000 /dev/urandom >file$i; done" % SITE)
        wait_for(lambda: re.search(r"is missing \d+ files?, and was last up to date .* ago", copies(beta)), PATIENCE,
                 lambda: "beta says how far behind it is: " + copies(beta))
        wait_alike(alpha, beta)
        assert time.monotonic() - start > 5, "a megabyte takes ten seconds"
        assert "offline" not in [n["state"] for n in alpha.status()["nodes"]]
        # a word of the file, and no restart
        c.reconfigure(c.text.replace("rate = 100K", "rate = 200K"))
        for node in (alpha, beta):
            node.haven("reload")
        alpha.sh("echo last >%s/page" % SITE)
        wait_alike(alpha, beta)


def broken(path):
    """Files of that tree that are not as their writer has made them: lines of one number, as many as the first says."""
    found = []
    for name in os.listdir(path) if os.path.exists(path) else []:
        with open(os.path.join(path, name), encoding="ascii", errors="replace") as f:
            lines = f.read().splitlines()
        if len(set(lines)) != 1 or len(lines) != int(lines[0].split()[0]):
            found.append("%s: %d lines" % (name, len(lines)))
    return found


def make_disk(path, mib, *make):
    with open(path, "wb") as f:
        f.truncate(mib << 20)
    run(*make, path)
    return path


@pytest.mark.skipif(not shutil.which("mkfs.xfs"), reason="xfsprogs is not installed")
@pytest.mark.parametrize("kind", ["ext4", "xfs"])
def test_a_power_cut_leaves_no_half_of_a_file(lab, cluster, kind):
    """A copy's disk is cloned at any moment: as a power cut at that moment would have left it."""
    store, disk, seen = (os.path.join(lab.directory, name) for name in ("store", "disk", "seen"))
    options = "loop,nouuid" if kind == "xfs" else "loop"
    with contextlib.ExitStack() as mounted:
        def mount(image, place):
            os.makedirs(place, exist_ok=True)
            run("mount", "-o", options if image.startswith(store + "/") else "loop", image, place)
            mounted.callback(run, "umount", "-l", place)

        os.makedirs(seen)
        mount(make_disk(store + ".xfs", 1500, "mkfs.xfs", "-q", "-m", "reflink=1"), store)
        mount(make_disk(store + "/beta", 320, "mkfs." + kind, "-q"), disk)
        machines = [lab.add_node("alpha", mounts=["tmpfs:/srv"]), lab.add_node("beta", mounts=["bind:%s:/srv" % disk])]
        roots = ["/proc/%d/root/srv" % machine.init_pid for machine in machines]
        for root in roots:
            os.makedirs(root + "/tree")
        c = cluster(2, arbiter="none", service=None, groups=[GROUP.replace(SITE, "/srv/tree")])
        c.start(timeout=PATIENCE)
        c.wait_group("site", "alpha", timeout=PATIENCE)
        for i in range(60):
            for _ in range(40):
                lines = random.randrange(1, 4000)
                with open(roots[0] + "/new", "w", encoding="ascii") as f:
                    f.write("%d %d\n" % (lines, i) * lines)
                os.rename(roots[0] + "/new", "%s/tree/%d" % (roots[0], random.randrange(200)))
            time.sleep(random.random() / 20)
            run("cp", "--reflink=always", store + "/beta", store + "/cut")
            run("mount", "-o", options, store + "/cut", seen)
            try:
                assert not broken(seen + "/tree")
            finally:
                run("umount", seen)
                os.unlink(store + "/cut")
        wait_for(lambda: len(os.listdir(roots[1] + "/tree")) > 100, PATIENCE, "beta has the files")
        c.power_cut("beta")


def test_service_outside_haven_sees_no_interrupted_patch_after_a_boot(servers):
    reader = "[Unit]\nAfter=sysinit.target\nBefore=havend.service\n[Service]\nType=oneshot\nExecStart=/bin/cp %s/page /var/seen\n" % SITE
    c = servers(groups=[GROUP], units={"reader": reader}, prepare=on("alpha", "echo page >%s/page" % SITE))
    c.start(timeout=PATIENCE)
    wait_filled(c["alpha"], c["beta"])
    c["beta"].sh("systemctl enable havend; systemctl add-wants multi-user.target reader")
    c.power_cut("beta")
    root = pathlib.Path(c.server["beta"].root)
    page = root / SITE[1:] / "page"
    (page.parent.parent / ".haven/site/new/patch").write_bytes(
        struct.pack("<4Q4096s256s", page.stat().st_ino, 5, 5, page.stat().st_mtime_ns, b"", b"page") +
        struct.pack("<2Q4096s4096s", 0, 4, b"page", b"PAGE"))
    page.write_text("PAge\n")
    c.power_on("beta")
    assert (root / "var/seen").read_text() == "page\n"


@pytest.mark.parametrize("restart", [False, True])
def test_failover_needs_no_free_block(servers, restart):
    """One disk has the files, the manifest and the cluster's state."""
    c = servers(groups=[GROUP.replace("    mirror", "    failback = manual\n    mirror")], var="64M",
                prepare=on("alpha", "echo page >%s/page" % SITE))
    alpha, beta = c["alpha"], c["beta"]
    c.start(timeout=PATIENCE)
    c.wait_group("site", "alpha", timeout=PATIENCE)
    wait_filled(alpha, beta)
    if restart:
        beta.stop()
    beta.fill_var()
    if restart:
        beta.start()
        wait_for(lambda: "follows" in str(beta.status()) and "beta" in copies(alpha), 60, beta.log, 0.2)
        alpha.haven("mirror", "wait", "--timeout", "1m")
        beta.fill_var()
    c.power_cut("alpha")
    c.wait_group("site", "beta", timeout=PATIENCE)
    assert beta.sh("cat %s/page" % SITE).stdout == "page\n"
    beta.sh("rm %s/page" % SITE)
    beta.free_var()
    beta.sh("echo new >%s/new" % SITE)
    c.power_on("alpha")
    wait_filled(beta, alpha)
    assert alpha.sh("ls " + SITE).stdout == "new\n"
