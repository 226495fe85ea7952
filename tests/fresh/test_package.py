"""The life of haven's packages on two servers, from the first day to the purge, with clients who never hear of it."""
import glob
import json
import os
import re
import signal
import sys

from lab import wait_for
from lab.tools import ROOT, run
from root import CLONE, HASTY, make_root, typed
from server import BARE, Server, own_disk

ADDRESS = "10.77.0.111"
PACKAGES = ["haven-common", "haven-mirror", "haven"]
CONFIG = """cluster shop { }
node alpha { address = {10.77.0.1, 10.77.1.1} }
node beta { address = {10.77.0.2, 10.77.1.2} }
group web {
    nodes = {alpha, beta}
    service nginx { warm = yes }
    address %s/24 { device = front }
    check http { url = http://%s/ }
}
arbiter none { }
""" % (ADDRESS, ADDRESS)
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


def web(server):
    """(node, state, epoch) of the group, or None."""
    done = server.sh("haven status --json", check=False)
    if done.returncode != 0:
        return None
    group = json.loads(done.stdout)["groups"][0]
    return group["node"], group["state"], group["epoch"]


LATE = "timed out"  # no answer within 0.1 s
TOLD = "[Errno 104] Connection reset by peer"


class Client:
    """Fetches the page again and again while something happens to the servers. Who waits for an answer when the address
    leaves is TOLD, and asks again, as browsers do; so does who gets it LATE, for the machine may be busy."""

    def __init__(self, machine):
        self.process = machine.start("fetch", sys.executable, ROOT + "/demo/fetch", ADDRESS, 1000000, 0.02, 10, pipe=True)
        assert self.process.stdout.readline().startswith("100 ")

    def end(self):
        """Some more pages, and then what came of all."""
        for _ in range(3):
            self.process.stdout.readline()
        self.process.signal(signal.SIGTERM)
        return json.loads([line for line in self.process.stdout if line.startswith("{")][-1])


def served(server, by):
    wait_for(lambda: (web(server) or ("",))[:2] == (by, "started"), 60, lambda: "%s serves: %s" % (by, web(server)))


def test_from_the_first_day_to_the_purge(lab, installed):
    packages = make_packages(lab, installed)
    files = " ".join("/root/" + os.path.basename(path) for name in PACKAGES
                     for path in glob.glob("%s/%s_*.deb" % (packages["now"], name)))
    root = make_root(lab, ["systemd", "dbus", "nginx-light", "iproute2", "nftables", "procps"],
                     INSTALL_ONCE.format(debs=packages["now"], files=files), BARE)
    alpha, beta = both = [Server(lab, name, i + 1, root) for i, name in enumerate(("alpha", "beta"))]
    client = lab.add_client()
    for server in both:
        server.wait_up()
        starts, listens = server.starts(), server.listens()
        server.sh("dpkg -i " + files)
        # without a file it waits, and is no failure; the next boot starts it
        assert server.sh("systemctl is-active havend", check=False).stdout.strip() == "inactive"
        assert server.sh("systemctl --failed --no-legend").stdout == ""
        assert set(server.starts()) - set(starts) == {"havend.service", "haven-mirror.service"}
        assert server.listens() == listens
        with open("/proc/%d/root/etc/haven/haven.conf" % server.machine.init_pid, "w", encoding="utf-8") as f:
            f.write(CONFIG)
    alpha.sh("haven keygen")
    beta.sh("umask 077; echo '%s' >/etc/haven/key"
            % alpha.sh("cat /etc/haven/key").stdout.strip("\n"))
    for server in both:
        server.sh("hostname >/var/www/html/index.html; haven check; haven init; systemctl start havend")
    served(beta, "alpha")
    assert json.loads(beta.sh("haven status --json").stdout)["revision"] == run("git", "-C", installed + CLONE, "rev-parse", "HEAD")[:12]

    lab.power_cut(alpha.machine)
    served(beta, "beta")
    lab.power_on(alpha.machine)
    alpha.wait_up()
    wait_for(lambda: web(alpha) is not None, 30, "alpha is back by itself")
    beta.sh("haven move web alpha")
    served(beta, "alpha")

    fetches, epoch = Client(client), web(alpha)[2]
    for server in both:
        for name in PACKAGES:
            with open("%s/%s.deb" % (packages["next"], name), "rb") as deb, \
                 open("/proc/%d/root/root/%s-next.deb" % (server.machine.init_pid, name), "wb") as to:
                to.write(deb.read())
        assert "no group has moved" in server.sh("dpkg -i /root/*-next.deb").stdout
    assert web(alpha)[2] == epoch, "an upgrade moves nothing:\n" + alpha.sh("haven events --all -n 60").stdout
    result = fetches.end()
    assert result["lost"] == 0 and set(result["wrong"]) <= {LATE}, result

    fetches = Client(client)
    alpha.sh("dpkg -r haven")
    served(beta, "beta")
    result = fetches.end()
    print("while haven was removed:", result)
    assert result["lost"] == 0 and set(result["wrong"]) <= {LATE, TOLD}, result
    [gone] = [n for n in json.loads(beta.sh("haven status --json").stdout)["nodes"] if n["name"] == "alpha"]
    assert gone["code"] == "node-left", "it handed over, and was not missed first: %s" % gone
    alpha.sh("dpkg -P %s; rm /root/*.deb" % " ".join(PACKAGES))
    left = alpha.sh("find / -xdev -name '*haven*' -not -path '/var/log/*' -not -path '/var/cache/*'").stdout
    assert left == "", "a purge leaves nothing: " + left
    assert alpha.sh("nft list tables").stdout == ""
