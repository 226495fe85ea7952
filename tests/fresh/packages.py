"""haven's Debian packages, and a root for the servers that install them."""
import glob
import os
import re

from lab.tools import run
from root import CLONE, HASTY, make_root, typed
from server import BARE, own_disk

PACKAGES = ["haven-common", "haven-mirror", "haven"]
INSTALL_ONCE = """set -e; cp {debs}/*.deb "$1/root/"; chroot "$1" apt-get install -y --no-install-recommends {files}
chroot "$1" apt-get purge -y haven-common haven-mirror; ! ls -d "$1"/etc/haven "$1"/var/lib/haven* 2>/dev/null"""


def make_packages(lab, installed):
    """The packages of this tree, and the same as a later version: {"now": folder, "next": folder}."""
    builder, later = own_disk(lab, "builder", installed, "4G"), lab.directory + "/next"
    now = builder + CLONE + "/build/deb"
    typed(builder, "DEB_BUILD_OPTIONS=noautodbgsym", "DPKG_DEB_COMPRESSOR_TYPE=none", "DEB_CFLAGS_APPEND=" + HASTY,
          "make", "-C", CLONE, "deb")
    os.mkdir(later)
    for name in PACKAGES:
        [deb] = glob.glob("%s/%s_*.deb" % (now, name))
        tree = "%s/%s" % (later, name)
        run("dpkg-deb", "-R", deb, tree)
        with open(tree + "/DEBIAN/control", encoding="utf-8") as f:
            text = f.read()
        version = re.search(r"(?m)^Version: (.*)$", text).group(1)
        with open(tree + "/DEBIAN/control", "w", encoding="utf-8") as f:
            f.write(text.replace(version, version + "+next"))
        run("dpkg-deb", "-Znone", "-b", tree, "%s/%s.deb" % (later, name))
    return {"now": now, "next": later}


def package_files(folder):
    """The files of the packages that a node needs."""
    return [path for name in PACKAGES for path in glob.glob("%s/%s_*.deb" % (folder, name))]


def make_server_root(lab, folder):
    """A root with nginx and the dependencies of the packages in `folder`. These packages are in /root, and are not installed."""
    files = " ".join("/root/" + os.path.basename(path) for path in package_files(folder))
    return make_root(lab, ["systemd", "dbus", "nginx-light", "iproute2", "nftables", "procps"],
                     INSTALL_ONCE.format(debs=folder, files=files), BARE)
