"""What a service needs comes later than the servers: nobody has failed, and nobody types anything."""
import re

from lab import now, wait_for
from lab.haven import ECHO_PORT, group_text, process_text

LATE = "10.88.0.111"
ECHO = re.search(r'command = "(.*?)"', process_text()).group(1)


def wait_waiting(c, what="waiting for a network carrier, an interface or the node's own address"):
    """Until every node that runs says that the group is nowhere yet, and why."""
    c.wait_status(lambda s: s["groups"] and all(g["state"] == "stopped" and what in g["text"] for g in s["groups"]), what)


def check_no_failure(c):
    for node in c.running():
        failures = [e for e in node.events() if e["kind"] in ("group-failed", "group-broken")]
        assert not failures, failures
        assert all(g["failed_on"] == "" for g in node.status()["groups"]), node.status()["groups"]


def make_interface(c, machine, number, address=True):
    """An interface that nothing has spoken of yet, with carrier, to nowhere."""
    c.lab.batch(machine.netns, ["link add late type veth peer name late-end", "link set late-end up", "link set late up"]
                + (["addr add 10.88.0.%d/24 dev late" % number] if address else []))


def test_a_switch_that_boots_after_the_servers(cluster):
    """They hear each other by their own cable meanwhile."""
    c = cluster(arbiter="none")
    for machine in c.machines():
        c.lab.cut(machine, "front")
    c.start(wait=False)
    for name in c.nodes:
        c.wait_node(name, "online")
    wait_waiting(c)
    assert "front has no carrier" in c.haven("explain", "web", node="beta").stdout
    for machine in c.machines():
        c.lab.plug(machine, "front")
    c.wait_group("web", "alpha")
    check_no_failure(c)


def test_the_clients_switch_and_the_owner_on_one_fuse(cluster):
    c = cluster(nodes=3, arbiter="none")
    c.start()
    c.wait_group("web", "alpha")
    for name in ("beta", "gamma"):
        c.lab.cut(c.machine(name), "front")
    c.power_cut("alpha")
    wait_waiting(c)
    for name in ("beta", "gamma"):
        c.lab.plug(c.machine(name), "front")
    c.wait_group("web")
    check_no_failure(c)


def test_an_interface_that_comes_late_on_the_preferred_node_only(cluster):
    c = cluster(arbiter="none", groups=[group_text("web", ["alpha", "beta"], LATE).replace("front", "late")])
    make_interface(c, c.machine("beta"), 2)
    c.start(wait=False)
    c.wait_group("web", "beta")
    make_interface(c, c.machine("alpha"), 1)
    c.wait_group("web", "alpha")
    check_no_failure(c)


def test_one_server_whose_own_address_comes_late(cluster):
    """DHCP, and no other node: what is missing last is the server's own address."""
    c = cluster(nodes=1, arbiter="none", groups=[group_text("web", ["alpha"], LATE).replace(" { device = front }", " { }")])
    make_interface(c, c.machine("alpha"), 1, address=False)
    c.start(wait=False)
    wait_waiting(c)
    c.machine("alpha").run("ip", "addr", "add", "10.88.0.1/24", "dev", "late")
    c.wait_group("web", "alpha")
    check_no_failure(c)


def slow_group(seconds, start_timeout):
    """A server that is there at once and listens after so many seconds, restarted once; and its check, far quicker."""
    body = """restart = "1 in 5m"
process slow { start-timeout = %s  command = "/bin/sh -c 'sleep %d; exec %s'" }
check tcp { address = 10.77.0.111  port = %d  interval = 200ms  timeout = 200ms  fall = 2 }
""" % (start_timeout, seconds, ECHO, ECHO_PORT)
    return group_text("web", ["alpha", "beta"], "10.77.0.111", body)


def test_a_server_that_listens_some_seconds_after_its_start(cluster):
    c = cluster(arbiter="none", service=None, groups=[slow_group(4, "1m")])
    c.start()
    c.wait_status(lambda s: s["groups"][0]["checks"][0]["state"] == "up", "it listens", names=["alpha"])
    check_no_failure(c)


def test_a_server_that_never_listens_is_given_up_in_the_end(cluster):
    c = cluster(arbiter="none", service=None, groups=[slow_group(3600, "2s").replace("restart =", "give-up = yes  restart =")])
    c.start()
    c.wait_status(lambda s: s["groups"][0]["state"] == "failed", "it failed on both")
    assert [e["text"] for e in c["alpha"].events() if e["kind"] == "check-down" and "connection refused" in e["text"]]


def test_a_server_that_loads_while_havend_is_restarted_goes_on_loading(cluster):
    c = cluster(arbiter="none", service=None, groups=[slow_group(8, "1m")])
    c.start()

    def loads():
        return "connection refused" in c["alpha"].status()["groups"][0]["checks"][0]["text"]

    wait_for(loads, 5, "it does not listen yet")
    c.haven("restart", node="alpha")
    wait_for(loads, 5, "nor does it for the next core")
    c["alpha"].kill("core")
    c.wait_status(lambda s: s["groups"][0]["checks"][0]["state"] == "up", "it listens", names=["alpha"])
    check_no_failure(c)
    assert not [e for e in c["alpha"].events() if e["kind"] in ("check-down", "group-restarted")]


def test_a_server_that_died_with_the_core_has_its_time_to_load_again(cluster):
    c = cluster(arbiter="none", service=None, groups=[slow_group(2, "6s")])
    c.start()

    def listens():
        c.wait_status(lambda s: s["groups"][0]["checks"][0]["state"] == "up", "it listens", names=["alpha"])

    listens()
    start = now()
    wait_for(lambda: now() > start + 5, 10, "the time of the first one to pass")
    c.machine("alpha").kill([c["alpha"].pid("core")] + c.machine("alpha").pids("lab-echo"))
    wait_for(lambda: [e for e in c["alpha"].events() if "not running; starting them" in e["text"]], 30, "it is started again")
    wait_for(lambda: c.machine("alpha").pids("lab-echo"), 30, "it has loaded")
    listens()
    assert not [e for e in c["alpha"].events() if e["kind"] in ("check-down", "group-restarted")]


def test_what_has_listened_before_another_havend_came_has_failed_at_once(cluster, lab):
    """It lives, and listens no more: hung, or out of memory."""
    hung = lab.directory + "/hung"
    until = "%s & until test -e %s; do sleep 0.1; done; kill $!; exec sleep 3600" % (ECHO, hung)
    group = slow_group(1, "1h").replace("sleep 1; exec " + ECHO, until)
    c = cluster(arbiter="none", service=None, groups=[group])
    c.start()
    c.wait_status(lambda s: s["groups"][0]["checks"][0]["state"] == "up", "it listens", names=["alpha"])
    c.haven("restart", node="alpha")
    open(hung, "w").close()
    wait_for(lambda: [e for e in c["alpha"].events() if e["kind"] == "check-down"], 30, "now that is a failure")
