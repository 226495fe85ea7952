"""A cluster whose group has the setting `same`."""
import os
import struct

import pytest

EARLIER = os.environ.get("HAVEN_EARLIER_BUILD")
needs_earlier = pytest.mark.skipif(not EARLIER, reason="HAVEN_EARLIER_BUILD is not set")
FILES = """
mkdir -p app/conf.d app/empty; cd app; echo 'workers 4' >main.conf; echo a >conf.d/a; echo hidden >.htpasswd; echo old-key >key
printf '\\0\\377' >binary; ln -s conf.d/a link; ln -s /nowhere dangling; chmod 600 key; chown nobody:daemon main.conf
chown -h 4321:4322 link; chmod 2750 conf.d; chown daemon conf.d; echo job >../job
"""
DESCRIBE = "find app job -printf '%p %y %m %u %g %l\\n' | sort; find app job -type f | sort | xargs sha256sum"


def acl(uid, gid):
    """Returns "u::rw,u:UID:r,g::-,g:GID:r,m::r,o::-" as setfattr takes it and `getfattr -e hex` prints it."""
    entries = (1, 6, -1), (2, 4, uid), (4, 0, -1), (8, 4, gid), (16, 4, -1), (32, 0, -1)
    return "0x02000000" + b"".join(struct.pack("<HHi", *entry) for entry in entries).hex()


class Site:
    def __init__(self, cluster, nodes=2, settings="", paths="/mnt/app, /mnt/job", extra="", earlier=None):
        names = ["alpha", "beta", "gamma"][:nodes]
        self.c = cluster(names, service=None, arbiter="ping" if nodes == 2 else "none", groups=[
            "group web { nodes = {%s}  same = {%s}  %s }" % (", ".join(names), paths, settings or "address 10.77.0.111/24 { }")],
            extra=extra)
        if earlier:
            self.c[earlier].program = os.path.abspath(EARLIER + "/bin/havend")
        for machine in self.c.machines():
            machine.add_disk("/mnt", mib=64)
        self.sh("alpha", FILES + "sync -f .")
        self.c.start()
        if self.c.owner() == "beta":  # A busy computer has made alpha late.
            self.c.move_when_fit("web", "alpha")

    def sh(self, node, script):
        return self.c.machine(node).run("sh", "-ec", "cd /mnt\n" + script).stdout

    def copy(self, *words, node="alpha", status=0, answer=""):
        return self.haven("copy", *words, node=node, status=status, answer=answer)

    def haven(self, *words, node="alpha", status=0, answer=""):
        program = os.path.join(os.path.dirname(self.c[node].program), "haven")
        done = self.c.machine(node).run(program, "-s", self.c[node].socket, *words, check=False, input=answer, timeout=180)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr

    def equal(self, node="beta"):
        return self.sh("alpha", DESCRIBE) == self.sh(node, DESCRIBE) and not self.sh(node, "find . -name .haven-copy")
