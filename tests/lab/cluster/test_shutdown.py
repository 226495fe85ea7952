"""An orderly shutdown gives the resources their time and their storage."""
import ocf_agents
from lab import wait_for
from lab.nodes import sh
from lab.units import SHUTDOWN

agent_pair = ocf_agents.agent_pair

AT_SHUTDOWN = "[Unit]\nConflicts=shutdown.target\nBefore=shutdown.target\n"


def service(name, unit="", stop="true"):
    """A unit that appends its name to /var/stopped when it has stopped."""
    return (AT_SHUTDOWN + unit + "[Service]\nExecStart=/usr/bin/sleep infinity\nTimeoutStopSec=10min\n"
            "ExecStop=/bin/sh -c '%s; echo %s >>/var/stopped'\n" % (stop, name))


def shut_down(c, count, timeout):
    """Shuts alpha down, and returns the first `count` units in the order in which they have stopped."""
    c["alpha"].sh(": >/var/stopped; " + SHUTDOWN)

    def stopped():
        with open(c.server["alpha"].root + "/var/stopped", encoding="ascii") as f:
            names = f.read().split()
        return len(names) >= count and names

    return wait_for(stopped, timeout, "the units stop", 0.5)


def test_the_retries_of_a_failed_stop_do_not_prolong_a_shutdown(agent_pair):
    c = agent_pair
    c.start()
    c.wait_group("db", "alpha")
    sh(c, "alpha", "echo 1 >/run/thing/stop.exit")
    assert c["alpha"].stop(timeout=150) == 1
    assert "the shutdown has made no progress" in c["alpha"].log()


def test_a_slow_stop_gets_its_whole_timeout(servers):
    """The stop outlasts the 90 s of the supervisor and the 100 s of havend.service."""
    c = servers(units={"storage": service("storage"), "database": service("database", stop="sleep 103")},
                groups=["group db { nodes = {alpha, beta}  service storage { }  service database { stop-timeout = 5m } }"])
    c.start()
    c.wait_group("db", "alpha")
    assert shut_down(c, 2, 200) == ["database", "storage"]
    c.wait_group("db", "beta", names=["beta"], timeout=60)
    wait_for(lambda: "has stopped its groups and left the cluster" in c["alpha"].log(), 60, "havend ends in order")


def test_groups_stop_before_the_storage_services(servers):
    """open-iscsi is ordered as in Debian, and libvirtd by the drop-in file that heartbeat:VirtualDomain writes."""
    units = {"open-iscsi": service("open-iscsi", "Wants=remote-fs-pre.target\nBefore=remote-fs-pre.target\n"),
             "blk-availability": service("blk-availability"), "libvirtd": service("libvirtd"), "app": service("app", stop="sleep 2"),
             "remote-fs-pre.target": AT_SHUTDOWN, "resource-agents-deps.target": AT_SHUTDOWN + "After=libvirtd.service\n"}
    c = servers(units=units, prepare="systemctl start open-iscsi blk-availability libvirtd",
                groups=["group db { nodes = {alpha, beta}  service app { } }"])
    c.start()
    c.wait_group("db", "alpha")
    assert shut_down(c, 4, 60)[0] == "app"
