"""A GlusterFS volume that three servers mount."""
import os
import shutil

import pytest

from lab import wait_for
from lab.server import OF_VAR

PATIENCE = 300  # seconds: glusterd takes 20 to start on a busy machine
PLACE, BRICK = "/var/pictures", "/var/lib/gluster/pictures"
GROUP = """group shared {
    nodes = {alpha, beta, gamma}
    everywhere = yes
    gluster pictures { mount = %s  monitor-interval = 2s  stop-timeout = 5m }
}
""" % PLACE
# gluster asks for the names of addresses, and waits ten seconds where nobody answers
PREPARE = """ln -sfn /run /var/run
printf '%s\\n' '127.0.0.1 localhost' '10.77.0.1 alpha' '10.77.0.2 beta' '10.77.0.3 gamma' '10.77.0.4 delta' >/etc/hosts"""
needs_gluster = pytest.mark.skipif(not shutil.which("glusterd"), reason="glusterfs-server is not installed")


def wait_mounted(c, *names, place=PLACE):
    """Each has it, and writes its name."""
    writable = "findmnt -t fuse.glusterfs {0} && touch {0}/who".format(place)  # a moment after it is mounted
    for name in names:
        wait_for(lambda n=name: c[n].sh(writable, check=False).returncode == 0, PATIENCE, name + " has it mounted")
        c[name].sh("echo %s >>%s/who" % (name, place))


def reinstall(c, name):
    """Its disk is empty; the configuration and the key are put on it again."""
    root = c.server[name].root
    c.power_cut(name)
    for directory in OF_VAR:
        os.makedirs(os.path.join(root, "var", directory))
    os.remove(root + "/var.ext4")
    c.server[name].make_disk("256M")
    os.remove(root + "/etc/systemd/system/multi-user.target.wants/havend.service")
    c.power_on(name)
    c[name].sh(c.prepare)
    c[name].init()
