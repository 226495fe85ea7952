"""Routes with onlink, blackhole routes and policy rules follow their virtual IP, for IPv4 and IPv6."""
import pytest

from lab import wait_for

pytestmark = pytest.mark.memory

GROUP = """group web {
    nodes = {alpha, beta}
    address 10.77.0.111/24 { route = {"10.90.0.0/16 via 192.0.2.1 onlink", "blackhole 10.91.0.0/16"} }
    address fd77::111/64 { route = {"fd90::/48 via 2001:db8::1 onlink", "blackhole fd91::/48 metric 5"} }
    address 10.77.0.112/24 {
        table = 100
        route = {"10.92.0.0/16 via 10.77.0.254", "blackhole default"}
        rule = {"from 10.93.0.0/16 iif back", "to 10.92.0.0/16 fwmark 0x100/0xff00 priority 50"}
    }
    address fd77::112/64 {
        table = 100
        route = {"fd92::/48 via fd77::254", "blackhole default"}
        rule = {"from fd93::/48", "fwmark 7"}
    }
}
"""
WITHOUT_ROUTES = "group web {\n nodes = {alpha, beta}\n address 10.77.0.111/24 { }\n}\n"
EXPECTED = [
    "10.90.0.0/16 via 192.0.2.1 dev front proto 94 src 10.77.0.111 onlink", "blackhole 10.91.0.0/16 proto 94",
    "fd90::/48 via 2001:db8::1 dev front proto 94 src fd77::111", "blackhole fd91::/48 dev lo proto 94",
    "10.92.0.0/16 via 10.77.0.254 dev front table 100", "blackhole default table 100", "32000: from 10.77.0.112 lookup 100",
    "32000: from 10.93.0.0/16 iif back lookup 100", "50: from all to 10.92.0.0/16 fwmark 0x100/0xff00 lookup 100",
    "fd92::/48 via fd77::254 dev front table 100", "blackhole default dev lo table 100", "32000: from fd77::112 lookup 100",
    "32000: from fd93::/48 lookup 100", "32000: from all fwmark 0x7 lookup 100"]
# The administrator's own entries, which resemble haven's.
FOREIGN = ["rule add from 10.94.0.0/16 table 100 priority 32000", "route add blackhole 10.95.0.0/16 table 100"]


def listing(machine):
    text = machine.run("sh", "-c", "for v in -4 -6; do ip -N $v rule; ip $v route show table all; done").stdout
    return [" ".join(line.split()) for line in text.splitlines()]


def own_entries(machine):
    return [line for line in listing(machine) if "proto 94" in line or "proto 95" in line]


def wait_entries(machine, expected=tuple(EXPECTED)):
    def match():
        lines = own_entries(machine)
        return len(lines) == len(expected) and all(any(line.startswith(text) for line in lines) for text in expected)

    wait_for(match, 20, lambda: "%s has %s; now: %s" % (machine.name, expected, own_entries(machine)))


def wait_removed(machine):
    wait_entries(machine, ())
    assert sum("10.94.0.0/16" in line or "10.95.0.0/16" in line for line in listing(machine)) == len(FOREIGN)


@pytest.fixture
def c(cluster):
    made = cluster(groups=[GROUP], service=None)
    for machine in made.machines():
        made.lab.batch(machine.netns, FOREIGN)
    made.start()
    made.wait_group("web", "alpha")
    wait_entries(made.machine("alpha"))
    return made


def test_entries_follow_the_group_and_its_configuration(c):
    alpha, beta = c.machine("alpha"), c.machine("beta")
    wait_removed(beta)
    assert "via 10.77.0.254" in alpha.run("ip", "route", "get", "10.92.0.1", "mark", "0x101").stdout
    assert "table 100" in alpha.run("ip", "-6", "route", "get", "fd92::1", "mark", "7").stdout
    for discarded in (["10.91.0.1"], ["fd91::1"], ["fd99::1", "mark", "7"]):
        assert "Invalid argument" in alpha.run("ip", "route", "get", *discarded, check=False).stderr

    c.reconfigure(c.text.replace("10.93.", "10.96.").replace("blackhole fd91", "blackhole fd96"))
    for node in c.running():
        node.haven("reload")
    changed = [text.replace("10.93.", "10.96.").replace("fd91", "fd96") for text in EXPECTED]
    wait_entries(alpha, changed)
    assert not [e for e in c["alpha"].events() if e["kind"] == "group-stopped"]

    c.move_when_fit("web", "beta")
    wait_entries(beta, changed)
    wait_removed(alpha)


def test_entries_are_restored_after_a_network_restart(c):
    alpha = c.machine("alpha")
    alpha.run("sh", "-ec", "for v in -4 -6; do ip $v rule flush table 100; ip $v route flush table all proto 94; done")
    wait_entries(alpha)
    c.lab.batch(alpha.netns, ["addr flush dev front", "link set front down"])
    c.lab.bring_up(alpha)
    c.wait_group("web", "alpha")
    wait_entries(alpha)


def test_entries_are_removed_when_the_lease_expires(c):
    c.lab.silence(c.machine("alpha"))
    wait_removed(c.machine("alpha"))
    wait_entries(c.machine("beta"))


def test_supervisor_removes_the_entries_of_a_hung_core(c):
    """The new haven-core cannot do it instead, because its configuration has neither routes nor rules."""
    c.configure("alpha", c.text.replace(GROUP, WITHOUT_ROUTES))
    c["alpha"].freeze()
    wait_for(lambda: "released by the supervisor" in c["alpha"].log(), 30, "the supervisor releases the group")
    wait_removed(c.machine("alpha"))


def test_next_havend_removes_the_entries_of_a_killed_one(c):
    c.guard.allow(20, "nothing on alpha removes the addresses before they expire, but the lease filter blocks them")
    c["alpha"].kill_all()
    c.wait_group("web", "beta", names=["beta"])
    c.configure("alpha", c.text.replace(GROUP, WITHOUT_ROUTES))
    c["alpha"].start()
    wait_removed(c.machine("alpha"))
