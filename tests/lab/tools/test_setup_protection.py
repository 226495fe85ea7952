"""`haven setup`, `haven join` and `haven teardown` keep a server's secrets and protections."""
import json
import re
import shutil

import pytest

import data_mariadb
import mariadb_package
from invitations import CONFIG, LINE, Invitation
from lab import wait_for
from same_paths import acl

PLAN = """cluster lab { }
node alpha { address = {10.77.0.1} }
node beta { address = {10.77.0.2} }
arbiter %s
group web { nodes = {alpha, beta}  %s }
"""
PING, ADDRESS = "ping { target = {10.77.0.254} }", "address 10.77.0.111/24 { }"
SAVED_RULES = """# Reviewed in March.
*nat
:PREROUTING ACCEPT [0:0]
COMMIT
*filter
:INPUT DROP [0:0]
# The nodes trust each other's TCP.
-A INPUT -p tcp -j ACCEPT
-A INPUT -i lo -j ACCEPT
-A INPUT -j DROP
COMMIT
"""


def prepare(servers, resources=ADDRESS, arbiter=PING):
    """Both servers have haven, but no configuration. alpha has a plan."""
    c = servers(groups=None)
    for server in c.server.values():
        shutil.rmtree(server.root + "/etc/haven")
        server.wait_up()
        server.sh("systemctl daemon-reload")
    c.server["alpha"].write("/var/plan.conf", PLAN % (arbiter, resources))
    c["alpha"].sh("chmod 600 /var/plan.conf")
    return c


def begin_setup(c):
    """Returns the process and the command for beta."""
    setup = c.machine("alpha").start("setup", "env", "-i", "PATH=/usr/local/sbin:/usr/sbin:/usr/bin", "haven", "setup", "beta", "--yes",
                                     "--config", "/var/plan.conf")
    wait_for(lambda: LINE.search(setup.output()) or not setup.alive(), 30, setup.output)
    assert setup.alive(), setup.output()
    return setup, LINE.search(setup.output()).group(1)


def test_password_is_private_during_the_setup(servers):
    c = prepare(servers, ADDRESS + "  check ftp { address = 10.77.0.111  user = ops  password = \"only for root\" }")
    c["beta"].sh(begin_setup(c)[1] + " --yes")
    for node in c.nodes.values():
        assert "only for root" in node.sh("cat " + CONFIG).stdout
        assert node.sh("setpriv --reuid nobody --clear-groups cat " + CONFIG, check=False).returncode == 1


def test_join_translates_access_control_lists(servers):
    c = prepare(servers, ADDRESS + "  same = {/etc/app}")
    c["alpha"].sh("""useradd -u 4555 -U vault; mkdir -p /etc/app/keys; cd /etc/app; echo new >conf; echo secret >keys/key
        setfattr -n system.posix_acl_access -v {0} keys keys/key; setfattr -n system.posix_acl_default -v {0} keys""".format(
        acl(4555, 4555)))
    c["beta"].sh("useradd -u 4555 -U guest; mkdir -p /etc/app/stays; cd /etc/app; echo old >conf; echo surplus >stays/file")
    join = begin_setup(c)[1] + " --yes"
    refused = c["beta"].sh(join, check=False)
    assert refused.returncode == 1 and ":vault, which does not exist here" in refused.stdout + refused.stderr
    assert c["beta"].sh("cd /etc/app; ls -A; cat conf").stdout == "conf\nstays\nold\n"

    c["beta"].sh("useradd -u 4665 -U vault; " + join)
    assert c["beta"].sh("getfattr -R -d -e hex -m posix_acl /etc/app").stdout.count(acl(4665, 4665)) == 3
    assert c["beta"].sh("cd /etc/app; ls -A . stays; cat conf keys/key").stdout.split() == [
        ".:", "conf", "keys", "stays", "stays:", "new", "secret"]
    saved = c["beta"].sh("cd /var/backups/haven-join; stat -c %a .; cat */etc/app/conf */etc/app/stays/file")
    assert saved.stdout == "700\nold\nsurplus\n"


def test_interrupted_join_does_not_renew_the_token(servers):
    """The argument of the listener is the time that the token has left."""
    c = prepare(servers)
    setup, join = begin_setup(c)

    def time_left():
        return re.findall(r"listen (\d+)us", c["alpha"].sh("ps -o args -C haven-join", check=False).stdout)
    left = [int(wait_for(time_left, 10, "a listener")[0])]
    for attempt in (1, 2):
        assert c["beta"].sh(join + " </dev/null", check=False).returncode == 1
        wait_for(lambda: setup.output().count("has not joined") == attempt, 10, setup.output)
        wait_for(lambda: [us for us in time_left() if int(us) < left[-1]], 10, time_left)
        left.append(int(time_left()[0]))
    c["beta"].sh(join + " --yes")


def tear_down(c, name, **plan):
    """Continues a teardown that has already ended the cluster."""
    c[name].sh("rm -f %s; mkdir -p /var/lib/haven" % CONFIG)
    c.server[name].write("/var/lib/haven/former", json.dumps({"has_saved_configuration": True, "teardown": {
        "databases": {}, "projects": {}, "volumes": {}, "mirrors": {}, "addresses": {}, "units": {}, "key": "/etc/haven/key",
        "keeper": name, **plan}}))
    return c[name].sh("haven teardown").stdout


@pytest.mark.parametrize("closing", ["", "if command -v netfilter-persistent; then netfilter-persistent save; fi"], ids=["new", "0.6.0"])
def test_saved_firewall_gains_and_loses_only_the_rules_of_haven(servers, closing):
    if not shutil.which("iptables-restore"):
        pytest.skip("iptables is not installed")
    c = prepare(servers)
    alpha = c["alpha"]
    alpha.sh("mkdir -p /etc/iptables /usr/local/sbin; printf '#!/bin/sh\\niptables-save >/etc/iptables/rules.v4\\n' |"
             "install /dev/stdin /usr/local/sbin/netfilter-persistent")
    c.server["alpha"].write("/etc/iptables/rules.v4", SAVED_RULES)
    alpha.sh("chmod 640 /etc/iptables/rules.v4; iptables-restore /etc/iptables/rules.v4; iptables -I INPUT -p udp --dport 4444 -j ACCEPT")
    setup, _ = begin_setup(c)
    saved = alpha.sh("cat /etc/iptables/rules.v4").stdout
    assert re.sub(r".*--comment haven.*\n", "", saved) == SAVED_RULES and "until the next boot" not in setup.output()
    assert -1 < saved.find("-s 10.77.0.2/32 -p udp") < saved.find("-j DROP")
    alpha.sh("iptables-restore --test /etc/iptables/rules.v4")

    alpha.sh("kill $(ps -o pid= -C haven); echo '%s' >>/var/lib/haven/close-ports" % closing)
    wait_for(lambda: not setup.alive(), 10, "the end of the set-up")
    tear_down(c, "alpha")
    assert alpha.sh("stat -c %a /etc/iptables/rules.v4; cat /etc/iptables/rules.v4").stdout == "640\n" + SAVED_RULES
    assert "haven" not in alpha.sh("iptables --list-rules").stdout


def test_files_keep_their_privileges_when_their_owner_gets_another_id(servers):
    """No file of the host has these IDs."""
    c = prepare(servers, "mirror /var/app { }")
    alpha, beta = c["alpha"], c["beta"]
    alpha.sh("useradd --no-user-group --uid 54321 app; install -d -o app /var/app; install -D /var/plan.conf " + CONFIG)
    files = "/var/home/tool /var/tool"
    beta.sh("useradd --no-user-group --uid 54321 --home-dir /var/home squatter; install -d -o squatter /var/home\n"
            "for file in %s; do install -o squatter -m 4755 /dev/null $file; setcap cap_net_raw=ep $file; done" % files)
    describe = "stat -c '%%U %%a' %s; getcap %s" % (files, files)
    before = beta.sh(describe).stdout
    beta.sh(Invitation(alpha).line + " --yes", timeout=600)
    assert beta.sh("id -u app").stdout == "54321\n" and beta.sh(describe).stdout == before


@pytest.mark.memory
def test_database_client_gets_no_input_from_the_server(servers):
    if data_mariadb.lacking():
        pytest.skip(data_mariadb.lacking())
    c = prepare(servers)
    alpha = c["alpha"]
    mariadb_package.install_mariadb(c, "alpha")
    alpha.sh("""mariadb -e "create user 'haven:o''brien'@'10.77.0.2', 'haven:lab'@'10.77.0.1'; set global sql_mode = NO_BACKSLASH_ESCAPES"
        mkdir -p /var/lib/mysql/.haven /usr/local/bin; install -m 666 /dev/null /var/input
        printf '#!/bin/sh\\ntee -a /var/input | /usr/bin/mariadb "$@"\\n' | install /dev/stdin /usr/local/bin/mariadb""")
    output = tear_down(c, "alpha", databases={"db.main": {"data": "/var/lib/mysql", "user": "mysql", "engine": "mariadb"}})
    given = alpha.sh("cat /var/input").stdout
    assert "drop user" in given and "10.77.0" not in given and "still has haven's accounts" not in output
    assert "haven" not in alpha.sh("/usr/bin/mariadb -Ne 'select user from mysql.user'").stdout


def test_setup_refuses_to_move_encrypted_data_to_a_plain_disk(servers):
    """sysfs shows dm-crypt below the disk of /mnt, because the kernel might lack it."""
    c = prepare(servers, "volume web { paths = {/mnt/app} }  " + ADDRESS, "witness { address = {10.77.0.9} }")
    alpha = c["alpha"]
    c.machine("alpha").add_disk("/mnt", mib=16)
    alpha.sh("mkdir -p /mnt/app /var/sysfs/dm; echo CRYPT-LUKS2-0123-data >/var/sysfs/dm/uuid\n"
             "mount --bind /var/sysfs /sys/dev/block/$(mountpoint -d /mnt)")
    assert "/mnt/app is encrypted" in alpha.sh("haven setup beta --config /var/plan.conf </dev/null", check=False).stderr
    alpha.sh("sed -i 's/volume web {/& accept-unencrypted = yes/' /var/plan.conf")
    assert "add --yes" in alpha.sh("haven setup beta --config /var/plan.conf </dev/null", check=False).stderr
