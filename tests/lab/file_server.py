"""Executes docs/file-server.md, on a server that already has files and a Samba user. A node needs a method sh()."""
import os
import re
import shlex
import shutil
import subprocess

from lab import wait_for
from lab.guides import commands
from lab.server import UNITS, Servers
from lab.switch import Switch
from lab.tools import ROOT, run

ADDRESS = "10.77.0.150"
FILES = "/var/files"  # Lab servers share /srv with the host.
LAB_NAMES = {"10.0.0.111": ADDRESS, "10.0.0.0/24": "10.77.0.0/24", "/srv/files": FILES, "+128M": "+56M",
             "/dev/disk/by-id/wwn-0x5000c500a1b2c3d4": "/var/disk"}
MISSING = [name for name in ("ganesha.nfsd", "smbd", "smbclient") if not shutil.which(name)]
INSTALL = """printf '127.0.0.1 localhost\\n10.77.0.1 alpha\\n10.77.0.2 beta\\n' >/etc/hosts; echo >/etc/resolv.conf
mkdir -p /run/samba /run/lock /var/lib/samba/private /var/cache/samba /var/log/samba; [ -e /var/run ] || ln -s /run /var/run
echo anna:x:2001:100::/:/bin/false >>/etc/passwd; echo [global] >/etc/samba/smb.conf
"""
OLD_SERVER = """mkfs.ext4 -q %%(disk)s; mkdir -p %(files)s; mount %%(disk)s %(files)s; cd %(files)s
mkdir -m 777 home office; echo old | tee home/old >office/old
printf 'secret\\nsecret\\n' | smbpasswd -s -a anna
""" % {"files": FILES}


def blocks(heading):
    """Returns the kind and the text of each code block in a section of the guide."""
    with open(os.path.join(ROOT, "docs", "file-server.md"), encoding="utf-8") as f:
        text = f.read().split("\n## %s\n" % heading)[1].split("\n## ")[0]
    for name, replacement in LAB_NAMES.items():
        text = text.replace(name, replacement)
    return re.findall(r"^```(\w*)\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def follow(c, steps):
    """Writes the files and runs the commands of blocks()."""
    for kind, body in steps:
        head, text = body.split("\n", 1)
        lines = body.splitlines()
        if kind == "file":
            where, added, path = re.fullmatch(r"# (\w+)(?::|(, added to)) (\S+)", head).groups()
            lines = ["# on " + where, "printf %%s %s %s%s" % (shlex.quote(text), ">>" if added else ">", path)]
            c.text += text if added else ""
        for where, command in commands(lines):
            for name in c.nodes if where == "both" else [where]:
                c[name].sh(command)


def on_shared_disk(lab, **settings):
    """Returns a pair with systemd that serves the files. After a power cut, call c.switch.release() before c.power_on()."""
    units = {}
    for name in ("smbd", "nmbd", "nfs-ganesha"):
        with open("%s/%s.service" % (UNITS, name), encoding="utf-8") as f:
            units[name] = f.read()
    switch, image = Switch(lab), os.path.join(lab.directory, "array")
    c = switch.cluster = Servers(lab, groups=[], extra=switch.text(), units=units, prepare=INSTALL, **settings)
    c.switch = switch
    c.guard.add(ADDRESS)
    run("truncate", "-s", "200M", image)
    for server in c.server.values():
        device = run("losetup", "-f", "--show", image).strip()
        lab.stopping.append(lambda device=device: subprocess.run(["losetup", "-d", device], check=False))
        os.symlink(device, server.root + "/var/disk")
    c.start(wait=False)
    c["alpha"].sh(OLD_SERVER % {"disk": "/var/disk"} + "systemctl enable --now smbd")
    c.wait_node("beta", "online")
    follow(c, blocks("Prepare the servers") + blocks("With a shared disk"))
    c.wait_group("files", "alpha", timeout=60)
    return c


def wait_readable(client, password):
    """Waits until anna can read her old file with smbclient."""
    said = []

    def read():
        said.append(client.run("smbclient", "-s", "/dev/null", "-t", "20", "-U", "anna%" + password, "//%s/office" % ADDRESS,
                               "-c", "get old -", check=False))
        return said[-1].stdout.startswith("old\n")
    wait_for(read, 60, lambda: "anna reads her file: %s" % said[-1], 0.5)
