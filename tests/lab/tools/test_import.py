"""Files of other programs, imported and run: the nodes do what the files said, fault for fault."""
import os
import re
import shutil
import time

import pytest

from lab import now, wait_for
from lab.configs import take
from lab.haven import haven_program
from lab.switch import Switch

KEEPALIVED = """
vrrp_script chk_service {
    script "/usr/bin/test ! -e %(broken)s"
    interval 1
    fall 2
    rise 2
    weight -20
}
vrrp_instance VI_1 {
    state %(state)s
    interface front
    virtual_router_id 51
    priority %(priority)d
    advert_int 0.2
    version 3
    unicast_src_ip %(own)s
    unicast_peer {
        %(peer)s
    }
    virtual_ipaddress {
        %(address)s/24 dev front
    }
    track_script {
        chk_service
    }
    notify %(told)s
    notify_master "/usr/bin/touch %(told)s.master"
}
"""


PAIR = (("alpha", "beta", "MASTER", 101), ("beta", "alpha", "BACKUP", 100))


def told_path(c):
    """keepalived's `notify`, the same on both nodes; it writes down what it hears beside itself, by priority."""
    return os.path.join(os.path.dirname(c.key_path), "told")


def write_keepalived(c, name, other, state, priority):
    """/run/broken on a node makes its check fail."""
    directory = c.machine(name).directory
    path, told = os.path.join(directory, "keepalived.conf"), told_path(c)
    with open(told, "w", encoding="utf-8") as f:
        f.write('#!/bin/sh\necho "$@" >>%s.$4\n' % told)
    os.chmod(told, 0o755)
    with open(path, "w", encoding="utf-8") as f:
        f.write(KEEPALIVED % {"broken": "/run/broken", "state": state, "priority": priority,
                              "own": c.machine(name).address["front"], "peer": c.machine(other).address["front"],
                              "address": c.address, "told": told})
    return path


def wait_told(c, name, state):
    """keepalived's `notify` on that node has heard this last, with the number of the node."""
    priority = 101 if name == "alpha" else 100
    path, last = "%s.%d" % (told_path(c), priority), "INSTANCE VI_1 %s %d" % (state, priority)

    def heard():
        if not os.path.exists(path):
            return False
        with open(path, encoding="utf-8") as f:
            return f.read().endswith(last + "\n")
    wait_for(heard, 20, "%s to be told '%s'" % (name, last))


@pytest.fixture(name="imported")
def an_imported_keepalived_pair(cluster):
    c = cluster(arbiter="none")
    words = ["%s=%s" % (node[0], write_keepalived(c, *node)) for node in PAIR]
    done = c.machine("alpha").run(haven_program(), "import", "keepalived", *words)
    take(c, done.stdout)
    c.start()
    return c


def test_a_keepalived_pair_survives_a_power_cut_and_goes_back(imported, prober):
    c = imported
    client = prober(c.address)
    client.wait_answer("alpha")
    wait_told(c, "alpha", "MASTER")
    wait_told(c, "beta", "BACKUP")
    assert os.path.exists(told_path(c) + ".master")
    assert c["beta"].status()["timing"] == "heartbeat 200ms, dead 800ms", "three adverts have to be missing first, and the skew"
    c.power_cut("alpha")
    client.wait_answer("beta")
    c.power_on("alpha")
    c.wait_group("VI_1", "alpha")


def test_a_keepalived_pair_moves_when_its_check_fails(imported):
    c = imported
    c.wait_group("VI_1", "alpha")
    c.machine("alpha").run("touch", "/run/broken")
    c.wait_group("VI_1", "beta")
    wait_told(c, "alpha", "BACKUP")
    wait_for(lambda: "preference lowered by 20" in c["beta"].haven("explain", "VI_1").stdout, 30, "beta knows why")
    c.machine("alpha").run("rm", "/run/broken")
    c.wait_group("VI_1", "alpha")


def test_a_backup_takes_over_from_a_master_that_alone_has_nopreempt(cluster):
    c = cluster(arbiter="none")
    nodes = (("alpha", "beta", "BACKUP\n    nopreempt", 101), PAIR[1])
    words = ["%s=%s" % (node[0], write_keepalived(c, *node)) for node in nodes]
    take(c, c.machine("alpha").run(haven_program(), "import", "keepalived", *words).stdout)
    c.start()
    if c.owner("VI_1") != "alpha":
        c.haven("move", "VI_1", "alpha")
        c.haven("clear", "VI_1")
    c.machine("alpha").run("touch", "/run/broken")
    c.wait_group("VI_1", "beta")
    wait_told(c, "alpha", "FAULT")
    c.machine("alpha").run("rm", "/run/broken")
    wait_told(c, "alpha", "BACKUP")
    time.sleep(5)
    assert c.owner("VI_1") == "beta", "the group does not return"


HA_CF = """
keepalive 200ms
deadtime 1
initdead 3
udpport 6940
ucast front %s
ucast front %s
auto_failback %s
node alpha beta
"""


def heartbeat_pair(cluster, failback, more=""):
    c = cluster(arbiter="none")
    directory = os.path.join(c.machine("alpha").directory, "ha.d")
    os.mkdir(directory)
    with open(os.path.join(directory, "ha.cf"), "w", encoding="utf-8") as f:
        f.write(HA_CF % (c.machine("alpha").address["front"], c.machine("beta").address["front"], failback) + more)
    with open(os.path.join(directory, "haresources"), "w", encoding="utf-8") as f:
        f.write("alpha IPaddr2::%s/24/front\n" % c.address)
    done = c.machine("alpha").run(haven_program(), "import", "heartbeat", directory)
    take(c, done.stdout)
    c.start()
    group = c["alpha"].status()["groups"][0]["name"]
    c.wait_group(group, "alpha")
    return c, group


def test_a_heartbeat_pair_survives_a_power_cut_and_goes_back(cluster, prober):
    c, group = heartbeat_pair(cluster, "on")
    client = prober(c.address)
    client.wait_answer("alpha")
    c.power_cut("alpha")
    client.wait_answer("beta")
    c.power_on("alpha")
    c.wait_group(group, "alpha")


def test_a_heartbeat_pair_without_failback_stays(cluster):
    c, group = heartbeat_pair(cluster, "off")
    c.power_cut("alpha")
    c.wait_group(group, "beta")
    c.power_on("alpha")
    c.wait_well()
    back = now()
    wait_for(lambda: now() > back + 3, 5, "time to pass in which alpha could take it")
    assert c.owner(group) == "beta"


def test_who_does_not_reach_the_ping_node_gives_its_resources_away(cluster, lab):
    """What ipfail does."""
    c, group = heartbeat_pair(cluster, "on", "ping %s\nrespawn hacluster /usr/lib/heartbeat/ipfail\n" % lab.gateway())
    lab.cut_gateway(machine=c.machine("alpha"))
    c.wait_group(group, "beta")
    lab.heal()
    c.wait_group(group, "alpha")


COROSYNC = """nodelist {
    node {
        name: alpha
        nodeid: 1
        ring0_addr: %s
    }
    node {
        name: beta
        nodeid: 2
        ring0_addr: %s
    }
}
"""
CRM = """crm configure primitive ip ocf:heartbeat:IPaddr2 params ip=%s cidr_netmask=24 nic=front
crm configure primitive work ocf:heartbeat:Dummy params state=/run/work op monitor interval=1s
crm configure group web ip work meta migration-threshold=1
crm configure location home web 50: alpha
crm configure property stonith-enabled=false no-quorum-policy=ignore
"""


@pytest.mark.skipif(not os.path.exists("/usr/lib/ocf/resource.d/heartbeat/Dummy"), reason="resource-agents is not installed")
def test_a_pair_of_pacemaker_survives_a_power_cut_and_leaves_where_a_resource_fails(cluster):
    c = cluster(arbiter="none")
    paths = [os.path.join(c.lab.directory, name) for name in ("setup.crm", "corosync.conf")]
    for path, text in zip(paths, (CRM % c.address, COROSYNC % tuple(m.address["front"] for m in c.machines()))):
        with open(path, "w", encoding="utf-8") as f:
            f.write(text)
    take(c, c.machine("alpha").run(haven_program(), "import", "pacemaker", *paths).stdout)
    c.start()
    c.wait_group("web", "alpha")
    c.power_cut("alpha")
    c.wait_group("web", "beta")
    c.power_on("alpha")
    c.wait_group("web", "alpha")  # a score of 50 is more than no stickiness
    c.machine("alpha").run("rm", "/run/work")
    c.wait_group("web", "beta")
    c.wait_well()
    assert c.owner("web") == "beta", "a node where it has failed is not tried again by itself"
    c["alpha"].haven("clear", "web")
    c.wait_group("web", "alpha")


FENCED_CRM = """node alpha
node beta
primitive web IPaddr2 params ip=%s cidr_netmask=24
primitive power stonith:fence_lab params pcmk_host_list=alpha,beta
"""


def test_a_fenced_pair_of_pacemaker_has_one_owner_after_a_partition(lab, cluster):
    c, switch = cluster(service=None), Switch(lab)
    paths = [os.path.join(lab.directory, name) for name in ("show.crm", "corosync.conf")]
    for path, text in zip(paths, (FENCED_CRM % c.address, COROSYNC % tuple(m.address["front"] for m in c.machines()))):
        with open(path, "w", encoding="utf-8") as f:
            f.write(text)
    take(c, c.machine("alpha").run(haven_program(), "import", "pacemaker", *paths).stdout.replace("fence_lab", switch.agent))
    c.start()
    c.wait_group("web", "alpha")
    switch.cluster = c
    lab.cut_pair(c.machine("alpha"), c.machine("beta"))
    wait_for(lambda: switch.at, 60, "one node is powered off")
    survivor = c.machine("beta" if "alpha" in switch.at else "alpha")
    wait_for(lambda: survivor.holds(c.address), 60, "the other node has the address")
    assert len(switch.at) == 1, switch.calls()


def test_haven_ldirectord_stops_its_daemon_while_the_file_is_invalid(cluster):
    """The lab has no IPVS, so a sleeping process with ldirectord's name takes the daemon's place."""
    machine = cluster(service=None).machine("alpha")
    program = os.path.abspath(os.path.join(os.environ["HAVEN_BUILD"], "bin/haven-ldirectord"))
    script = """echo colour=blue >/run/www.cf; (exec -a ldirectord sleep 60) & daemon=$!; echo $daemon >/run/ldirectord.www.cf.pid
        until grep -q ^ldirectord /proc/$daemon/cmdline; do sleep 0.1; done
        for command in start reload stop; do "$0" /run/www.cf $command; echo $command $?; done; wait $daemon; echo daemon $?"""
    done = machine.run("bash", "-c", script, program)
    assert done.stdout.splitlines() == ["start 2", "reload 2", "stop 0", "daemon 143"], done.stderr


MON_CF = """alertdir = %(here)s
mondir = %(here)s
hostgroup farm 10.77.0.250

watch farm
    service up
        interval 3s
        monitor look.monitor
        period wd {Sun-Sat}
            alertafter 2
            alertevery 1h
            alert say.alert ops
            upalert say.alert ops
"""


def mon_files(directory, broken):
    """A monitor that fails where the file `broken` is, and an alert that writes down how it was called."""
    os.mkdir(directory)
    for name, text in (("look.monitor", "[ -e %s ] || exit 0\necho $1\nexit 1" % broken), ("say.alert", "echo $@ >>%s/told" % directory)):
        path = os.path.join(directory, name)
        with open(path, "w", encoding="utf-8") as f:
            f.write("#!/bin/sh\n%s\n" % text)
        os.chmod(path, 0o755)
    path = os.path.join(directory, "mon.cf")
    with open(path, "w", encoding="utf-8") as f:
        f.write(MON_CF % {"here": directory})
    return path


def said(directory):
    """Without the times."""
    path = os.path.join(directory, "told")
    if not os.path.exists(path):
        return []
    with open(path, encoding="utf-8") as f:
        return [re.sub(r" -[tl] \d+", "", line) for line in f.read().splitlines()]


@pytest.mark.skipif(not shutil.which("mon"), reason="mon is not installed")
def test_haven_tells_what_mon_tells(lab, cluster):
    """Both run by the same file, beside each other."""
    os.chmod(lab.directory, 0o711)  # monitors run without privileges
    broken, old, new = [os.path.join(lab.directory, name) for name in ("broken", "mon", "new")]
    paths = [mon_files(directory, broken) for directory in (old, new)]
    c = cluster()
    text = c.machine("alpha").run(haven_program(), "import", "mon", paths[1]).stdout
    c.reconfigure(c.text + text[text.index("\nwatch "):])
    c.start()
    lab.add_client("watcher").serve("mon", "mon", "-c", paths[0], "-D", old, "-L", old, "-P", old + "/pid", "-A", "/etc/mon/auth.cf")
    with open(broken, "w", encoding="ascii"):
        pass
    wait_for(lambda: len(said(old)) == len(said(new)) == 1, 30, lambda: "both tell it: %s, %s" % (said(old), said(new)))
    os.unlink(broken)
    wait_for(lambda: len(said(old)) == len(said(new)) == 2, 30, lambda: "both tell its end: %s, %s" % (said(old), said(new)))
    assert said(old) == said(new)
