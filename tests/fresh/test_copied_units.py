"""A unit or a drop-in that `haven copy` has changed takes effect, on unmodified machines."""
import json

from lab import wait_for
from lab.witness import voting_keys

AVAILABLE = ["mariadb-backup", "mariadb-server", "postgresql"]  # as in test_databases.py, whose root is in the cache
CONFIG = """cluster shop { }
node web1 { address = {192.168.0.1} }
node web2 { address = {192.168.0.2} }
arbiter witness { address = {192.168.0.9} }
group job {
    nodes = {web1, web2}
    same = {/etc/systemd/system/job.service, /etc/systemd/system/job.service.d}
    service job { }
}
"""
UNITS = """cd /etc/systemd/system
printf '[Service]\\nExecStart=/bin/sleep 100001\\n' >job.service
printf '[Unit]\\nAfter=job.service\\n[Service]\\nExecStart=/bin/sleep infinity\\n' >other.service
systemctl start other  # keeps job.service loaded
"""


def is_started(node):
    output = node.sh("haven status --json", check=False).stdout
    status = json.loads(output) if output.startswith("{") else None
    return status and status["groups"][0]["state"] == "started" and all(n["state"] == "online" for n in status["nodes"])


def move(node):
    """Returns the command line and the environment of the service on that node."""
    node.sh("haven move job " + node.name, timeout=300)
    return node.sh("cd /proc/$(systemctl show -P MainPID job); cat cmdline environ").stdout.split("\0")


def test_a_copied_unit_and_drop_in_take_effect(debian):
    nodes = web1, web2 = [debian.add("web%d" % number, number, available=AVAILABLE) for number in (1, 2)]
    witness = debian.add("witness", 9, available=AVAILABLE, haven=["haven-witness"])
    key = web1.sh("haven keygen /etc/haven/key >&2; cat /etc/haven/key").stdout
    for machine, text in (web2, key), (witness, voting_keys("shop", key)):
        machine.sh("umask 077; cat >/etc/haven/key", input=text)
    witness.write("/etc/haven/witness.conf", "cluster shop { key = /etc/haven/key }\n")
    witness.sh("systemctl enable --now haven-witness")
    for node in nodes:
        node.write("/etc/haven/haven.conf", CONFIG)
        node.sh(UNITS + "haven init; systemctl enable --now havend")
    wait_for(lambda: all(map(is_started, nodes)), 300, "the group is started", 1)
    assert "100001" in move(web1)

    web1.sh("sed -i s/100001/100002/ /etc/systemd/system/job.service; haven copy --yes")
    assert "100002" in move(web2)
    web2.sh("""cd /etc/systemd/system; mkdir job.service.d; printf '[Service]\\nEnvironment=MARK=1\\n' >job.service.d/mark.conf
        haven copy --yes""")
    assert {"100002", "MARK=1"} <= set(move(web1))
    assert "MARK=1" in move(web2)
