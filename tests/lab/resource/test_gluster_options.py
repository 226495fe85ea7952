"""The mount options of a GlusterFS volume."""
import os
import struct

from gluster_cluster import GROUP, PATIENCE, PLACE, PREPARE, needs_gluster, wait_mounted

pytestmark = needs_gluster

ANY = 0xffffffff


def test_acls_work_with_the_mount_option(servers):
    c = servers(nodes=3, groups=[GROUP.replace("stop-timeout", "options = acl  stop-timeout")], var="256M", prepare=PREPARE)
    c.start(timeout=PATIENCE)
    wait_mounted(c, "alpha", "beta")
    # user::rw-, user:4242:r--, group::---, mask::r--, other::---
    entries = ((1, 6, ANY), (2, 4, 4242), (4, 0, ANY), (0x10, 4, ANY), (0x20, 0, ANY))
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries)
    c["alpha"].sh("echo secret >%s/file" % PLACE)
    os.setxattr(c.machine("alpha").path(PLACE + "/file"), "system.posix_acl_access", acl)
    read = "setpriv --reuid %d --regid 4242 --clear-groups cat " + PLACE + "/file"
    assert c["beta"].sh(read % 4242).stdout == "secret\n"
    assert c["beta"].sh(read % 4243, check=False).returncode != 0
