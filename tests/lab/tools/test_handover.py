"""The commands with which an existing server is handed over to haven. The web shop guide uses them together."""
import re
import shutil

import pytest

import data_mariadb
import mariadb_package
from invitations import CONFIG, KEY, Invitation
from lab import health
from lab.haven import haven_program, run
from lab.server import SLEEP, Server, install_haven
from lab.witness import voting_keys

WITNESS = "arbiter witness { address = {10.77.0.9} }"
ENABLED = "[Install]\nWantedBy=multi-user.target\n"


def group(*lines):
    return "group shop {\n nodes = {alpha, beta}\n%s\n}\n" % "\n".join(lines)


def test_a_witness_keeps_its_other_clusters(lab, servers):
    c = servers(arbiter=WITNESS, groups=[group("address 10.77.0.111/24 { }")])
    witness, alpha = Server(lab, "witness", 9), c["alpha"]
    install_haven(witness.root)
    for server in (witness, *c.server.values()):
        server.wait_up()
    alpha.sh("sed -i '/^ *key = /d' " + CONFIG)
    witness.sh("""systemctl daemon-reload; cd /etc/haven; haven keygen mail.key; haven keygen lab.key
        printf 'cluster mail { key = /etc/haven/mail.key }' >witness.conf""")
    before = witness.sh("cat /etc/haven/*.key /etc/haven/witness.conf").stdout

    invitation = Invitation(alpha, "--witness")
    assert "is a node of the cluster" in c["beta"].sh(invitation.line, check=False).stderr
    assert "lab.key has another key" in witness.sh(invitation.line, check=False).stderr
    assert invitation.end() == 1
    assert witness.sh("cat /etc/haven/*.key /etc/haven/witness.conf").stdout == before

    witness.sh("rm /etc/haven/lab.key")
    witness.sh("""printf 'cluster own { }\\nnode witness { address = 10.77.0.9 }\\n' >/etc/haven/haven.conf
        haven keygen && haven init && systemctl start havend && haven status""")
    for _ in range(2):
        invitation = Invitation(alpha, "--witness")
        witness.sh(invitation.line)
        assert invitation.end() == 0
    assert witness.sh("cat /etc/haven/witness.conf").stdout == \
        'cluster mail { key = /etc/haven/mail.key }\ncluster lab { key = "/etc/haven/lab.key" }\n'
    assert witness.sh("stat -c %a /etc/haven/lab.key; cat /etc/haven/lab.key").stdout == \
        "600\n" + voting_keys("lab", alpha.sh("cat " + KEY).stdout)
    assert witness.sh("systemctl is-active haven-witness; systemctl is-enabled haven-witness").stdout == "active\nenabled\n"
    assert "own" in witness.sh("haven status").stdout


def test_check_names_the_units_that_are_in_the_way(servers):
    c = servers(arbiter=WITNESS, groups=[group("mariadb main { data = /var/lib/mysql }", "service app { }", "service helper { }")], units={
        "mariadb": SLEEP + ENABLED, "mariadb.socket": "[Socket]\nListenStream=3306\n[Install]\nWantedBy=sockets.target\n",
        "app": "[Unit]\nWants=mariadb.service\n" + SLEEP + ENABLED, "listener.socket": "[Socket]\nListenStream=81\nService=app.service\n",
        "worker": "[Unit]\nRequires=app.service\n" + SLEEP + ENABLED, "helper": "[Unit]\nRequires=app.service\n" + SLEEP,
        "mysqld_exporter": SLEEP + ENABLED})
    alpha = c["alpha"]
    alpha.server.wait_up()
    alpha.sh("haven keygen %s; systemctl daemon-reload; systemctl enable mariadb mariadb.socket app worker mysqld_exporter\n"
             "systemctl start listener.socket" % c.key_path)

    def named():
        lines = alpha.sh("haven check").stderr.splitlines()
        return sorted(" ".join(line.split()[3:6]) for line in lines if "systemctl" in line)
    assert named() == ["mariadb main: app.service", "mariadb main: mariadb.service", "mariadb main: mariadb.socket",
                       "service app: app.service", "service app: listener.socket", "service app: worker.service"]
    alpha.sh("systemctl disable --now mariadb mariadb.socket app worker listener.socket\n"
             "sed -i /^Wants/d /usr/lib/systemd/system/app.service; systemctl daemon-reload")
    assert named() == []


@pytest.mark.memory
def test_the_problem_quotes_why_the_database_does_not_start(servers):
    if data_mariadb.lacking() or not shutil.which("systemctl"):
        pytest.skip(data_mariadb.lacking() or "there is no systemd")
    c = servers(groups=[group("accept-split = yes", "mariadb main { data = /var/lib/mysql }")],
                units={"other.socket": "[Socket]\nListenStream=3306\n", "other": SLEEP})
    for name, server in c.server.items():
        server.wait_up()
        mariadb_package.install_mariadb(c, name)
    c["alpha"].sh("mariadb -e 'create database shop'")
    c.prepare = "systemctl disable --now mariadb; systemctl start other.socket"
    c.start(wait=False)
    c.wait_status(lambda s: any("port 3306 is in use" in p["cause"] for p in health.problems(s) if p["severity"] == "service-down"),
                  "every node quotes the error", timeout=90)


@pytest.mark.parametrize("product, expected", [
    ("nftables", 'insert rule inet filter input ip6 saddr fd00::2 tcp dport 5433 accept comment "haven"'),
    ("ufw", "ufw allow proto tcp from fd00::2 to any port 5433 comment haven"),
    ("firewalld", "rule 'rule family=ipv6 source address=fd00::2 port port=5433 protocol=tcp accept'"),
    ("iptables", "rule ip6tables -s fd00::2 -p tcp --dport 5433")])
def test_firewall_opens_the_configured_ports(tmp_path, product, expected):
    path = tmp_path / "haven.conf"
    path.write_text("""cluster shop { port = 700 }
        node alpha { address = {10.0.0.1, fd00::1} }
        node beta { address = {10.0.0.2, fd00::2} }
        arbiter witness { address = {10.0.0.9} }
        """ + group("postgresql main { data = /srv/db  port = 5433 }", "mirror /srv/a { }", "mirror /srv/b { }"), encoding="ascii")
    rules = [line for line in run(haven_program(), "firewall", "--open", product, str(path)).splitlines() if line[0] != "#"]
    assert expected in rules
    assert [re.search(r"port[ =](\d+)", rule).group(1) for rule in rules if "10.0.0.2" in rule] == ["700", "700", "701", "5433", "6694"]
    assert len([rule for rule in rules if "10.0.0.9" in rule]) == 1
