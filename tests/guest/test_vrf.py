"""Node addresses in a VRF. The guests' kernel has the VRF driver, which the host's might lack."""
from guest.cluster import SLOW, GuestCluster
from lab import wait_for
from lab.haven import haven_program
from lab.witness import Witness

GROUP = """group web {
    nodes = {alpha, beta}
    failback = manual
    mirror /mnt/www { loss = 1m }
    address 10.77.0.111/24 { }
}
web { address = {10.77.1.1, 10.77.1.2} }
"""
ENTER = "ip link add mgmt type vrf table 10; ip link set mgmt up; ip link set back master mgmt"
MAKE_DIRECTORY = "mount -t tmpfs none /mnt; mkdir /mnt/www; [ $(hostname) = beta ] || echo page >/mnt/www/index.html"


def pair(lab, guest, prepare):
    guests = [guest(name, modules=["vrf"], memory=256) for name in ("alpha", "beta")]
    c = GuestCluster(lab, guests, lambda g: g.run(prepare), nets=("back",), timing=SLOW, groups=[GROUP],
                     arbiter="arbiter ping { target = {%s} }" % lab.gateway("back"))
    c.start(wait=False)
    return c, *guests


def wait_mirrored(primary, replica, name):
    primary.run("echo page >/mnt/www/" + name)
    wait_for(lambda: replica.run("cat /mnt/www/" + name, check=False).stdout == "page\n", 60, name + " reaches " + replica.name, 1)


def test_the_nodes_and_their_ping_target_are_in_a_vrf(lab, guest):
    c, alpha, beta = pair(lab, guest, MAKE_DIRECTORY + "; " + ENTER)
    c.wait_group("web", "alpha", timeout=90)
    wait_mirrored(alpha, beta, "first.html")
    assert "does not answer" not in beta.run("%s check %s 2>&1" % (haven_program(), c.config_path("beta")), check=False).stdout
    assert "%mgmt:6942" in alpha.run("ss -Hltn").stdout
    alpha.run("sed 's/cluster lab {/& start-wait = 11s/' %s >/run/new.conf; %s apply /run/new.conf" % (
        c.config_path("alpha"), haven_program()), timeout=180)
    assert "start-wait = 11s" in beta.run("cat " + c.config_path("beta")).stdout
    c.order("move", "web", "beta")
    wait_mirrored(beta, alpha, "second.html")
    c.power_cut("beta")
    c.wait_group("web", "alpha", timeout=90)


def test_an_interface_joins_a_vrf_while_havend_runs(lab, guest):
    c, *guests = pair(lab, guest, MAKE_DIRECTORY)
    c.wait_well(90)

    def bound_to_vrf(g):
        """Heartbeats use UDP, and the mirror TCP. The dashboard stays where it has started."""
        return {line.split()[0] for line in g.run("ss -Hlutn").stdout.splitlines() if "%mgmt:" in line}

    for g in guests:
        g.run(ENTER)
    wait_for(lambda: all(bound_to_vrf(g) == {"udp", "tcp"} for g in guests), 60, "the sockets move to the VRF", 1)
    c.wait_status(lambda s: all(n["state"] == "online" for n in s["nodes"]), "the nodes hear each other", timeout=90)


def test_the_witness_is_in_a_vrf(lab, guest):
    witness = Witness(lab)
    guests = [guest(name, modules=["vrf"]) for name in ("alpha", "beta")]
    c = GuestCluster(lab, guests, lambda g: g.run(ENTER), nets=("back",), timing=SLOW,
                     arbiter="arbiter witness { address = {%s} }" % witness.machine.address["back"])
    witness.serve("lab", c.key_path)
    witness.start()
    c.start()
    c.wait_status(lambda s: s["quorum"]["votes"] > s["quorum"]["needed"], "the witness votes", timeout=90)
    owner = c.owner()
    c.power_cut(owner)
    c.wait_group("web", "beta" if owner == "alpha" else "alpha", timeout=90)
