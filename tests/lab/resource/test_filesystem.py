"""A disk that two servers see, and a file system on it that goes with its group."""
import shared_disks
from lab import wait_for
from lab.events import told
from lab.nodes import sh
from lab.status import resource
from lab.tools import built

attach, disk, shared = shared_disks.attach, shared_disks.disk, shared_disks.shared

GROUP = """group files {
    nodes = {alpha, beta}
    filesystem /var/data { device = /var/disk }
    address 10.77.0.150/24 { device = front }
}
"""


LARGE = GROUP.replace("device = /var/disk", "device = /var/disk  stop-timeout = 1s")


def test_a_file_system_goes_with_its_group(servers, switch, disk):
    c = servers(groups=[GROUP], extra=switch.text())
    switch.cluster = c
    for server in c.server.values():
        disk(server)
    c.start()
    alpha, beta = c["alpha"], c["beta"]
    assert resource(alpha, "/var/data", "files")["text"] == "protected from a second mount by haven and by multiple mount protection"
    alpha.sh("echo written on alpha >/var/data/page; cd /var/data; setsid sleep 1000 >/dev/null 2>&1 &")

    c.haven("move", "files", "beta")
    c.wait_group("files", "beta", timeout=60)
    assert told(alpha, "terminating the processes that use it: sleep ("), alpha.events()
    assert alpha.sh("findmnt /var/data", check=False).returncode == 1
    assert beta.sh("cat /var/data/page").stdout == "written on alpha\n"

    # the standby tells what a person does there, and leaves it to him
    alpha.sh("mkdir /var/look; mount -o ro,noload /var/disk /var/look")
    wait_for(lambda: told(alpha, "is mounted on /var/look"), 30, "it is seen")
    alpha.sh("umount /var/look")
    wait_for(lambda: told(alpha, "is no longer mounted"), 30, "that is over")

    # taken away by hand, it is mounted again; a core that dies leaves it as it is
    beta.sh("umount /var/data")
    wait_for(lambda: told(beta, "group-restarted", "files"), 60, "it is mounted again")
    beta.kill("core")
    c.wait_group("files", "beta", timeout=60)
    beta.sh("echo written on beta >/var/data/page; sync")

    c.power_cut("beta")
    c.wait_group("files", "alpha", names=["alpha"], timeout=60)
    assert "beta" in switch.at
    assert alpha.sh("cat /var/data/page").stdout == "written on beta\n"


def test_what_is_in_memory_is_written_before_another_node_mounts_it(servers, switch, disk):
    """For longer than a stop may take, if the disk is slow."""
    c = servers(groups=[LARGE], extra=switch.text())
    switch.cluster = c
    for server in c.server.values():
        disk(server)
    c.start()
    was = c["alpha"].sh("dd if=/dev/urandom of=/var/data/large bs=1M count=400 2>/dev/null; sha256sum </var/data/large").stdout
    c.haven("move", "files", "beta")
    c.wait_group("files", "beta", timeout=180)
    assert c["beta"].sh("sha256sum </var/data/large").stdout == was


def test_a_health_check_that_waits_behind_writes_is_no_failure(shared):
    c = shared("filesystem /mnt/data { device = /run/disk  monitor-interval = 1s  monitor-timeout = 2s }", ["disk"])
    writer = c.machine("alpha").start("writer", "sh", "-c", "while sleep 0.2; do date >/mnt/data/file; sync -f /mnt/data; done")
    sh(c, "alpha", """cp {0} /mnt/real; echo '#!/bin/sh\n[ $1 != monitor ] || exec sleep 60; exec /mnt/real $1' >/mnt/slow
        chmod +x /mnt/slow; mount --bind /mnt/slow {0}""".format(built("haven-mount")))
    wait_for(lambda: c["alpha"].log().count("no clear result") >= 3 or "failed its health check" in c["alpha"].log(), 60, c["alpha"].log)
    assert "failed its health check" not in c["alpha"].log()
    writer.kill()
    wait_for(lambda: "failed its health check" in c["alpha"].log(), 60, "an idle disk that does not answer has failed")
