"""`haven check --against-running` beside the tables of IPVS that keepalived and ldirectord make: of what `haven import` makes of
their files, of ldirectord's file as it is, of a table that differs, and of none."""
import os
import shutil

import pytest

from guest.migration import KEEPALIVED, PAGE, VIP
from lab import wait_for
from lab.haven import haven_program

LDIRECTORD = """checkinterval = 1
checktimeout = 5
quiescent = yes

virtual = %(vip)s:80
        real = %(one)s:80 masq 2
        real = %(two)s:80 masq
        service = http
        request = "/"
        receive = "Page of"
        scheduler = wlc
        persistent = 600
        protocol = tcp
"""

AS_IT_IS = """cluster lb { }
node alpha { address = {%(own)s} }
group lb {
    nodes = {alpha}
    director front { ldirectord = %(path)s }
    address %(vip)s/24 { device = front }
}
"""


@pytest.mark.skipif(not shutil.which("keepalived") or not shutil.which("ldirectord"), reason="keepalived and ldirectord are not installed")
def test_what_is_imported_wants_the_table_that_is_there(lab, guest):
    alpha = guest("alpha", modules=["ip_vs"])
    alpha.boot()
    servers = {name: lab.add_node(name) for name in ("one", "two")}
    for name, m in servers.items():
        m.serve("page", "python3", "-c", PAGE, name)
    alpha.wait()
    words = {"vip": VIP, "own": alpha.address["front"], **{name: m.address["front"] for name, m in servers.items()}}

    def write(name, text):
        path = os.path.join(alpha.directory, name)
        with open(path, "w", encoding="utf-8") as f:
            f.write(text % words)
        return path

    def compare(path, same, *said, name="$(hostname)"):
        """A busy computer may have a server taken out for a moment."""
        if same:
            said = ("the IPVS table matches the configuration (1 virtual services)", "the current state of")

        def is_told():
            done[:] = [alpha.run("%s check --against-running -n %s %s" % (haven_program(), name, path), check=False)]
            return done[0].returncode == (0 if same else 1) and all(s in done[0].stdout for s in said)
        done = []
        wait_for(is_told, 30, lambda: done[0].stdout + done[0].stderr, 0.5)

    def wants_what_is_there(program, of, path):
        alpha.run("%s import %s %s%s >%s.haven" % (haven_program(), program, of, path, path), check=False)
        compare(path + ".haven", True)

    def both_are_in_the_table():
        wait_for(lambda: len(alpha.run("ipvsadm -Sn").stdout.splitlines()) == 3 and " -w 0" not in alpha.run("ipvsadm -Sn").stdout, 60,
                 lambda: "both servers are used: " + alpha.run("ipvsadm -Sn; cat /run/old.log", check=False).stdout, 0.5)

    path = write("keepalived.conf", KEEPALIVED)
    alpha.run("setsid keepalived -n -l -D -p /run/old.pid -f %s >/run/old.log 2>&1 &" % path)
    both_are_in_the_table()
    wait_for(lambda: VIP in alpha.run("ip -br addr").stdout, 60, "keepalived has the address", 0.5)
    wants_what_is_there("keepalived", "$(hostname)=", path)
    alpha.run("kill $(cat /run/old.pid); while pidof keepalived; do sleep 0.2; done")

    path = write("ldirectord.cf", LDIRECTORD)
    alpha.run("ip addr add %s/24 dev front; ldirectord %s start" % (VIP, path), timeout=180)
    both_are_in_the_table()
    wants_what_is_there("ldirectord", "", path)
    words["path"] = path
    path = write("haven.conf", AS_IT_IS)
    compare(path, True, name="alpha")
    alpha.run("ipvsadm -e -t %s:80 -r %s:80 -m -w 7; ipvsadm -A -t %s:81 -s rr" % (VIP, words["one"], VIP))
    compare(path, False, "haven would change the IPVS table: tcp %s:80: setting %s:80" % (VIP, words["one"]),
            "1 IPVS virtual services on this machine are not in the configuration", name="alpha")
    alpha.run("ldirectord %s stop; ipvsadm -C" % words["path"], timeout=180)
    compare(path, False, "haven would change the IPVS table: tcp %s:80: added" % VIP, name="alpha")
