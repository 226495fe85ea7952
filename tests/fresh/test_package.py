"""The life of haven's packages on two servers, from the first day to the purge, with clients who never hear of it."""
import json
import os

from lab import wait_for
from lab.tools import run
from packages import PACKAGES, package_files
from root import CLONE
from server import Server
from website import ADDRESS, LATE, TOLD, Client, served, web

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


def test_from_the_first_day_to_the_purge(lab, installed, packages, server_root):
    files = " ".join("/root/" + os.path.basename(path) for path in package_files(packages["now"]))
    alpha, beta = both = [Server(lab, name, i + 1, server_root) for i, name in enumerate(("alpha", "beta"))]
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
