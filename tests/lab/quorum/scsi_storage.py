"""Imitates storage with SCSI reservations, and its fence agent."""
import os

import pytest

from lab import wait_for
from lab.files import write
from lab.haven import group_text

# The file key.NODE is a registration. As with the real agent, "off" succeeds for a key that is not registered, and otherwise
# requires the registration of the calling node. While hold.NODE exists, the unfencing of that node does not finish.
AGENT = """#!/bin/sh
cd "${0%/*}" || exit 1
while IFS= read -r line; do
    case $line in action=*) action=${line#*=};; nodename=*) node=${line#*=};; key=*) key=${line#*=};; esac
done
self=$(readlink /proc/self/ns/net | tr -dc 0-9)
case $action in
on) echo "on $node" >> log
    [ -e "broken.$node" ] && { echo "Failed: device does not exist"; exit 1; }
    while [ -e "hold.$node" ]; do sleep 0.05; done
    echo "$node" > "host.$self"; echo "$key" > "key.$node"; : > reserved;;
off) [ ! -e "key.$node" ] || [ -e "key.$(cat "host.$self")" ] || { echo "reservation conflict"; exit 1; }
    rm -f "key.$node"; echo "off $node" >> log;;
status) [ -e "key.$node" ] || exit 2;;
*) exit 1;;
esac
"""
SG_PERSIST = """#!/bin/sh
[ -e "${0%/*}/reserved" ] && echo "scope: LU_SCOPE,  type: Write Exclusive, registrants only" || echo "there is NO reservation held"
"""
# The stop fails while stuck.NODE exists.
SERVICE = """#!/bin/sh
cd "${0%/*}" || exit 1
node=$(cat "name.$(readlink /proc/self/ns/net | tr -dc 0-9)")
case $1 in
start) [ -e "key.$node" ] && echo "start $node" >> log || echo "start without access $node" >> log; : > "runs.$node";;
stop) [ -e "stuck.$node" ] && exit 1; [ -e "runs.$node" ] && echo "stop $node" >> log; rm -f "runs.$node";;
status) [ -e "runs.$node" ] || exit 3;;
esac
exit 0
"""


class Storage:
    def __init__(self, lab):
        self.directory = os.path.join(lab.directory, "storage")
        os.makedirs(self.directory)
        for name, text in (("fence_scsi", AGENT), ("sg_persist", SG_PERSIST), ("service", SERVICE)):
            write(self.path(name), text, 0o755)
        self.touch("log")

    def path(self, name):
        return os.path.join(self.directory, name)

    def touch(self, name):
        write(self.path(name), "")

    def remove(self, name):
        os.unlink(self.path(name))

    def has_access(self, node):
        return os.path.exists(self.path("key." + node))

    def log(self):
        with open(self.path("log"), encoding="ascii") as f:
            return f.read().splitlines()

    def starts(self):
        return [line for line in self.log() if line.startswith("start")]

    def wait_access(self, *nodes):
        wait_for(lambda: all(map(self.has_access, nodes)), 30, "unfenced: " + ", ".join(nodes))


@pytest.fixture
def storage(lab):
    return Storage(lab)


@pytest.fixture
def shared(lab, cluster, storage):
    """Three nodes, of which two can run the group "web" that uses the storage. The cluster has not been started."""
    def make(unfence="yes"):
        names = ["alpha", "beta", "gamma"]
        service = "script data { command = %s }\nexclusive = data" % storage.path("service")
        fence = 'fence san { agent = %s  node = {%s}  option = {"devices=/dev/shared", "sg_persist_path=%s"}  unfence = %s }\n' % (
            storage.path("fence_scsi"), ", ".join(names), storage.path("sg_persist"), unfence)
        c = cluster(nodes=3, arbiter="none", service=None, extra=fence,
                    groups=[group_text("web", names[:2], lab.floating(), first=service)])
        c.guard.accept_blocked()
        for name in names:
            namespace = c.machine(name).run("readlink", "/proc/self/ns/net").stdout
            write(storage.path("name." + "".join(filter(str.isdigit, namespace))), name + "\n")
        return c

    return make
