"""A disk that two servers see, and a file system on it that goes with its group."""
import shared_disks
from lab import wait_for
from lab.events import told
from lab.status import resource

disk = shared_disks.disk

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
