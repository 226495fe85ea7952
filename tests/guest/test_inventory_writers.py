"""The inventory finds the directories that root writes, although no file stays open and nothing names them.

The kernel must account memory by cgroup, which the machines of the lab cannot rely on."""
import glob
import json

import pytest

from lab.haven import haven_program

SLICE = "/sys/fs/cgroup/system.slice"
SETUP = """cd /sys/fs/cgroup; mkdir -p system.slice/{app,other,havend}.service system.slice/havend.service/{app,idle,core}
echo +memory | tee cgroup.subtree_control system.slice/cgroup.subtree_control
for place in /var/lib /srv /opt; do mount -t tmpfs -o mode=755 disk $place; done; fallocate -l 64M /dev/shm/filler"""
DISK = "modprobe loop; truncate -s 16M /run/disk; mkfs.ext4 -q -b %d /run/disk; mount /run/disk /srv"


class Machine:
    def __init__(self, guest):
        self.guest = guest("alpha", memory=256)
        # User-Mode Linux omits as many of the last pages from /proc/kpagecgroup as it has reserved. With fixed addresses
        # these are few, and the filler occupies them.
        self.guest.wrap = ["setarch", "-R"]
        self.guest.boot()
        self.guest.wait()
        self.guest.run(SETUP)
        self.memory = {}

    def run_in(self, cgroup, script):
        return self.guest.run("set -e; echo $$ >%s/%s/cgroup.procs\n%s" % (SLICE, cgroup, script))

    def start(self, cgroup, script=":"):
        self.run_in(cgroup, "rm -f /run/ready; (%s; : >/run/ready; exec sleep 1d) >/dev/null 2>&1 &\n"
                    "until test -e /run/ready; do sleep 0.1; done" % script)

    def state(self, *cgroups, **settings):
        """Returns the directories that are reported for each program."""
        programs = [{"object": name, "cgroup": SLICE + "/" + name, "argv": ["/usr/bin/sleep"], **settings} for name in cgroups]
        of_host = set(glob.glob("/*") + glob.glob("/var/*")) - {"/var", "/var/lib", "/srv", "/opt"}  # which would be slow to search
        request = {"self": "alpha", "memory": self.memory, "provided": list(of_host),
                   "groups": [{"name": program["object"], "programs": [program]} for program in programs]}
        with open(self.guest.directory + "/request", "w", encoding="ascii") as f:
            json.dump(request, f)
        done = self.run_in("havend.service/core", "%s-inspect 3>&1 <%s/request" % (haven_program(), self.guest.directory))
        reply = json.loads(done.stdout)
        self.memory = reply["memory"]
        found = [finding for finding in reply["findings"] if finding["code"] == "state-not-replicated"]
        return [{f["object"].removeprefix("path ") for f in found if f["group"] == cgroup} for cgroup in cgroups]


@pytest.fixture
def machine(guest):
    return Machine(guest)


def test_writes_of_a_service_are_told_from_those_of_others(machine):
    machine.guest.run(DISK % 1024)
    machine.guest.run("cd /var/lib; mkdir -p rewritten read foreign apt/lists store/cache thumbnails/a /opt/code\n"
                      "mkdir -m 700 /opt/private; touch thumbnails/CACHEDIR.TAG; echo x >rewritten/x\n"
                      "install -d -o daemon /opt/private/backup; install -o daemon /etc/hostname /opt/private/backup")
    machine.run_in("app.service", "echo x >/opt/code/main.py; echo x >/var/lib/read/old")  # as if the service had read them
    machine.start("app.service")
    machine.start("other.service")
    assert machine.state("app.service") == [set()]
    machine.run_in("other.service", "cd /var/lib; echo x >foreign/x; echo x >read/new; touch /opt/code/main.py; chmod 600 read/old")
    machine.run_in("app.service", "cd /var/lib; cat read/*; mkdir -p uploads /srv/shop/blobs/3f/ab /opt/private/my/data\n"
                   "echo x | tee uploads/x rewritten/x single.db /srv/shop/blobs/3f/ab/x /opt/private/my/data/x \\\n"
                   "    apt/lists/x store/{cache/x,error.log} thumbnails/a/x")
    own = {"/var/lib/uploads", "/var/lib/rewritten", "/var/lib/single.db", "/srv/shop/blobs", "/opt/private/my/data"}
    assert machine.state("app.service", "other.service") == [own, {"/var/lib/foreign", "/var/lib/read"}]

    machine.guest.run("touch -d yesterday /var/lib/uploads/x /var/lib/single.db")
    machine.start("app.service", "setpriv --reuid daemon sleep 1d & sleep 1")
    assert machine.state("app.service") == [own], "the findings last, and a private directory is not a worker's"


def test_file_that_is_saved_at_the_stop_is_found(machine):
    machine.start("app.service")
    assert machine.state("app.service") == [set()]
    began = int(machine.guest.run("mkdir /var/lib/{saved,foreign}; date +%s%6N").stdout)
    machine.run_in("app.service", "echo x >/var/lib/saved/dump")
    machine.run_in("other.service", "echo x >/var/lib/foreign/x")
    ended = int(machine.guest.run("cd %s; echo 1 >app.service/cgroup.kill; until rmdir app.service; do sleep 0.1; done\n"
                                  "date +%%s%%6N" % SLICE).stdout)
    assert machine.state("app.service", stop={"began_us": began, "ended_us": ended}) == [{"/var/lib/saved"}]


def test_process_of_havend_is_named_only_if_it_has_written(machine):
    machine.guest.run(DISK % 4096 + "; mkdir /srv/{own,foreign,evicted}")
    machine.start("havend.service/idle")
    machine.start("havend.service/app", "sleep 0.1; echo x >/srv/own/x")
    machine.run_in("other.service", "echo x >/srv/foreign/x")
    machine.run_in("other.service", "dd if=/etc/passwd of=/srv/evicted/x oflag=direct bs=4k conv=sync")
    for _ in range(2):
        assert machine.state("havend.service/app", "havend.service/idle") == [{"/srv/own"}, set()]
