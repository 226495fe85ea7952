"""docs/load-balancing.md and the examples with IPVS, as their clients see them. Only the failure timeout is that of a guest."""
import json
import os
import re
import signal
import time

import pytest

from guest.cluster import SLOW
from guest.directors import GUIDE, TRAFFIC, Site, blocks, guide_config, read
from lab import wait_for
from lab.health import problems, wait_cleared, wait_problem

ALL_ALIVE = {"downloads alive": 100, "sessions alive": 100}
TRACKING_DELAY = 0.25  # A younger connection can be missed in a power cut; see haven-groups(5).
ADD_SYNC = "ip link add sync link eth1 type macvlan\n"
ENABLE_SYNC = "ip link set sync up; ip addr add 192.168.8.$([ $(hostname) = web1 ] && echo 1 || echo 2)/24 dev sync\n"
VSFTPD = "listen=YES\nanonymous_enable=YES\nanon_root=/run/ftp\nsecure_chroot_dir=/run/empty\nseccomp_sandbox=NO\n"
# One session for each source address. At each SIGUSR1, all of them fetch a file from the address that the server announces.
FTP_CLIENT = """
import ftplib, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
sessions = [ftplib.FTP(sys.argv[1], "anonymous", timeout=30, source_address=("192.168.0.%d" % n, 0)) for n in range(30, 38)]
while True:
    names = []
    for session in sessions:
        session.trust_server_pasv_ipv4_address = True
        session.retrlines("RETR name", names.append)
    print(*names, flush=True)
    signal.sigwait([signal.SIGUSR1])
    sessions.reverse()
"""
# Makes the directors believe in 20,000 more connections, whose replay takes longer than a stop waits.
CROWD = """
import socket, struct, time
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton("192.168.7.11"))
addresses = b"".join(map(socket.inet_aton, ("192.168.0.99", "192.168.0.112", "192.168.7.11")))
for first in range(1, 20000, 25):
    entries = b"".join(struct.pack("!BBHIHHHHII", 0, 6, 36, 0, 1, port, 80, 80, 0, 900) + addresses for port in range(first, first + 25))
    s.sendto(struct.pack("!BBHBBH", 0, 0, 8 + len(entries), 25, 1, 0) + entries, ("224.0.0.81", 8848))
    time.sleep(0.005)
"""
# The active director of another pair, which has the same sync-id, completes a replay twice a second.
OTHER_PAIR = """
import socket, struct, time
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton("192.168.7.11"))
for _ in range(1200):
    s.sendto(struct.pack("!BBHBBHQII4s", 0, 0, 28, 0, 1, 0, 7, 1, 5, b"HAVS"), ("224.0.0.81", 8848))
    time.sleep(0.5)
"""


@pytest.fixture
def keep(request):
    return request.config.getoption("--keep")


def block_synchronization(site, guest):
    site.lab.nft('table bridge wall { chain out { type filter hook forward priority 0; oifname "%s" udp dport 8848 drop; }; }\n'
                 % site.lab.port(guest, "eth1"))


def wait_known(site, guest, with_clients=True):
    """The kernel sends a new connection or persistent client within three seconds. A revoked assignment has the port FFFF."""
    def entries(g):
        return set(g.run("""awk '/ESTABLISHED/ || %d && $3 == "0000" && $5 != "FFFF" { print $2, $3, $6 }' /proc/net/ip_vs_conn"""
                         % with_clients).stdout.splitlines())

    other = site.guests[guest is site.guests[0]]
    wait_for(lambda: entries(other) <= entries(guest), 30, lambda: "%s knows %s" % (guest.name, entries(other) - entries(guest)))


def wait_weighted(c, name):
    """When a server gets its weight back, the standby requests the server's connections anew."""
    def weights():
        [director] = json.loads(c[name].haven("lvs", "--json").stdout)["directors"]
        return [server["state"] == "up" and server.get("weight") for service in director["services"] for server in service["servers"]]

    wait_for(lambda: all(weights()), 60, weights)


def test_connections_survive_power_cuts_failbacks_and_switchovers(keep):
    with Site(keep=keep) as site:
        web1, web2 = site.guests
        c = site.start_haven(guide_config(), timing=SLOW)
        c.wait_group("front", "web1")
        site.wait_served("one", "two")
        site.call("open", 100, 100)
        chosen = site.call("visit")
        wait_known(site, web2)

        c.power_cut("web1")
        c.wait_group("front", "web2")
        c.power_on("web1")
        c.wait_group("front", "web1", timeout=90)
        assert site.call("verify", 60) == ALL_ALIVE
        assert site.call("visit") == chosen

        # A standby that has rebooted gets the idle connections without a move.
        c.power_cut("web2")
        c.power_on("web2")
        wait_known(site, web2)
        c.wait_well(60)
        c.power_cut("web1")
        c.wait_group("front", "web2")
        assert site.call("verify", 60) == ALL_ALIVE
        assert site.call("visit") == chosen

        # The failback waits for a table that is too large to be handed over during the stop.
        site.servers["one"].run("python3", "-c", CROWD)
        assert site.established(web2) > 15000
        c.power_on("web1")
        c.wait_group("front", "web1", timeout=90)
        assert site.established(web1) == site.established(web2)
        assert site.call("verify", 60) == ALL_ALIVE


def test_planned_moves_keep_connections_that_are_just_being_opened(keep):
    with Site(keep=keep) as site:
        c = site.start_haven(guide_config(), timing=SLOW)
        c.wait_group("front", "web1")
        site.wait_served("one", "two")
        site.call("open", 10, 10)
        for move, target in ((lambda: c.order("move", "front", "web2"), "web2"), (lambda: c.order("standby", "web2"), "web1"),
                             (lambda: (c.order("online", "web2"), c["web1"].stop()), "web2")):
            site.call("begin_requests", True)
            wait_for(lambda: sum(site.call("count_answers").values()) > 10, 30, "requests are answered")
            move()
            c.wait_group("front", target)
            assert set(site.call("end_requests")) == {"one", "two"}
            assert set(site.call("verify", 60)) == {"downloads alive", "sessions alive"}


def test_health_reports_faults_of_the_path_and_lost_connections_are_reset(keep):
    with Site(keep=keep) as site:
        web2, two = site.guests[1], site.servers["two"]
        c = site.start_haven(guide_config(), timing=SLOW)
        c.wait_group("front", "web1")
        site.wait_served("one", "two")
        block_synchronization(site, web2)
        two.run("ip", "route", "replace", "default", "via", "192.168.7.12")
        wait_for(lambda: "TimeoutError" in site.call("visit", 2) and problems(c["web1"].status(), "real-server-no-replies"), 90,
                 "the server without a gateway is reported")
        assert [p["object"] for p in problems(c["web1"].status(), "real-server-no-replies")] == ["real 192.168.7.12:80"]
        assert "eth1" in wait_problem(c, "director-not-synchronized", node="web2")["cause"]
        two.run("ip", "route", "replace", "default", "via", site.gateway)
        site.wait_served("one", "two")
        wait_cleared(c, "real-server-no-replies")

        site.call("open", 20, 20)
        c.order("move", "front", "web2")
        assert site.call("verify", 10) == {"downloads reset": 20, "sessions reset": 20}
        site.lab.nft("delete table bridge wall\n")
        wait_cleared(c, "director-not-synchronized")

        block_synchronization(site, site.guests[0])
        site.call("open", 20, 20)
        time.sleep(TRACKING_DELAY)
        c.power_cut("web2")
        c.wait_group("front", "web1")
        assert site.call("verify", 10) == {"downloads reset": 20, "sessions reset": 20}


def test_synchronization_ignores_another_pair_and_resumes_on_a_new_interface(keep):
    create = ADD_SYNC + ENABLE_SYNC
    with Site(keep=keep) as site:
        web1, web2 = site.guests
        c = site.start_haven(guide_config().replace("sync-interface = eth1", "sync-interface = sync"), create, SLOW)
        c.wait_group("front", "web1")
        other = site.servers["one"].start("other-pair", "python3", "-c", OTHER_PAIR)
        web1.run("ip link del sync")
        wait_problem(c, "director-not-synchronized", node="web2")
        other.stop()
        assert re.search(r"director-token web1\0\d+ [0-9a-f]+\0", web2.run("tr -cd '\\0 -~' <%s/watch" % c["web2"].state_dir).stdout)
        web1.run(create)
        web2.run("ip link del sync\n" + create)
        wait_cleared(c, "director-not-synchronized")
        site.call("open", 5, 5)
        wait_known(site, web2)


def test_idle_connections_are_sent_when_a_new_interface_comes_up(keep):
    """The kernel's daemon cannot start while the interface is down, and it sends a connection only when a packet arrives."""
    with Site(keep=keep) as site:
        web1, web2 = site.guests
        c = site.start_haven(guide_config().replace("sync-interface = eth1", "sync-interface = sync"), ADD_SYNC + ENABLE_SYNC, SLOW)
        c.wait_group("front", "web1")
        site.wait_served("one", "two")
        web1.run("ip link del sync\n" + ADD_SYNC)
        wait_for(lambda: "cannot configure connection synchronization" in c["web1"].log(), 30, c["web1"].log)
        site.call("open", 0, 5)
        web1.run(ENABLE_SYNC)
        wait_known(site, web2)
        site.call("open", 0, 10)
        wait_known(site, web2)

        # This interface is replaced so quickly that the directors miss few of each other's messages.
        web2.run("ip link del sync\n" + ADD_SYNC + ENABLE_SYNC)
        site.call("open", 0, 15)
        wait_known(site, web2)


def test_persistent_clients_stay_with_the_server_to_which_a_drain_has_sent_them(keep):
    with Site(keep=keep) as site:
        c = site.start_haven(guide_config(), timing=SLOW)
        c.wait_group("front", "web1")
        site.wait_served("one", "two")
        wait_known(site, site.guests[1])
        c.order("drain", "192.168.7.11")
        site.wait_served("two")
        c.order("undrain", "192.168.7.11")
        wait_known(site, site.guests[1])
        c.order("move", "front", "web2")
        assert set(site.call("visit")) == {"two"}

        # The former director has the clients' open connections too, and the move comes during the drain.
        site.call("open", 10, 10)
        c.order("move", "front", "web1")
        c.order("drain", "192.168.7.12")
        site.wait_served("one")
        c.order("move", "front", "web2")
        c.order("undrain", "192.168.7.12")
        assert set(site.call("visit")) == {"one"}
        assert site.call("verify", 60) == {"downloads alive": 10, "sessions alive": 10}


@pytest.mark.skipif("HAVEN_EARLIER_BUILD" not in os.environ, reason="HAVEN_EARLIER_BUILD does not name the build of an earlier release")
def test_directors_synchronize_with_the_previous_release(keep):
    with Site(keep=keep) as site:
        c = site.start_haven(guide_config(), timing=SLOW, programs={"web1": os.environ["HAVEN_EARLIER_BUILD"] + "/bin/havend"})
        c.wait_group("front", "web1")
        site.wait_served("one", "two")
        for number, target in enumerate(("web2", "web1"), 1):
            site.call("open", 10 * number, 10 * number)
            c.order("move", "front", target)
            assert site.call("verify", 60) == {"downloads alive": 10 * number, "sessions alive": 10 * number}
        wait_cleared(c, "director-not-synchronized")


def test_passive_ftp_continues_after_a_power_cut_and_the_failback(keep):
    with Site(keep=keep) as site:
        for name, machine in site.servers.items():
            machine.run("sh", "-ec", "mkdir -m 755 /run/ftp /run/empty; echo %s >/run/ftp/name; cat >/run/vsftpd.conf" % name,
                        input=VSFTPD + blocks(GUIDE, "ini")[0])
            machine.serve("ftp", "vsftpd", "/run/vsftpd.conf")
        text = guide_config().replace("        pool farm", blocks(GUIDE, "haven")[1] + "        pool farm")
        # The guests' kernel has no nftables for IP, so tc sets the marks of the guide's rule.
        [rules] = blocks(GUIDE, "nft")
        site.client.run("nft", "--check", "-f", "-", input=rules)
        address, ports, mark = re.search(r"ip daddr (\S+) tcp dport { (.*) } meta mark set (\d+)", rules).groups()
        c = site.start_haven(text, "tc qdisc add dev eth0 clsact\n" + "".join(
            "tc filter add dev eth0 ingress protocol ip flower ip_proto tcp dst_ip %s dst_port %s action skbedit mark %s\n"
            % (address, port, mark) for port in ports.split(", ")), SLOW)
        c.wait_group("front", "web1")
        for name in c.nodes:
            wait_weighted(c, name)
        client = site.client.start("ftp", "python3", "-c", FTP_CLIENT, site.address, pipe=True)
        names = client.stdout.readline().split()
        assert set(names) == {"one", "two"}, client.output()
        wait_known(site, site.guests[1])
        for event, owner in (c.power_cut, "web2"), (c.power_on, "web1"):
            event("web1")
            c.wait_group("front", owner, timeout=90)
            client.signal(signal.SIGUSR1)
            names.reverse()
            assert client.stdout.readline().split() == names, client.output()
        assert site.client.run("curl", "-sSm20", "--noproxy", "*", "ftp://%s/name" % site.address).stdout.strip() in site.servers

        def reported():
            site.client.run("curl", "-sm1", "--noproxy", "*", "ftp://%s/" % site.address, check=False)
            return problems(c["web1"].status(), "real-server-no-replies")

        for machine in site.servers.values():
            machine.run("ip", "route", "replace", "default", "via", machine.address["eth1"])
        wait_for(reported, 90, "a server of the mark is reported")


def answers_during(site, action, *then):
    """Returns who answers a series of requests, from before the action until only `then` answer."""
    site.call("begin_requests", False)
    action()
    site.wait_served(*then)
    return set(site.call("end_requests"))


def servers_of(c, node):
    return json.loads(c[node].haven("lvs", "--json").stdout)["directors"][0]["services"][0]["servers"]


def test_director_conf(keep):
    with Site(("alpha", "beta"), ("10.0.0", "192.168.0"), "10.0.0.111", "192.168.0.1", keep) as site:
        one, two = site.servers.values()
        # The example's own addresses on eth1 begin at 2.
        c = site.start_haven(read("docs/examples/director.conf"), """
            n=$([ $(hostname) = alpha ] && echo 2 || echo 3); ip -4 addr flush dev eth1; ip addr add 192.168.0.$n/24 dev eth1
            setsid python3 %s serve sorry 8080 >/dev/null 2>&1 &""" % TRAFFIC, SLOW)
        c.wait_group("lb", "alpha")
        wait_for(lambda: [s["state"] for s in servers_of(c, "alpha")] == ["up", "up"], 60, "both servers are up")
        site.call("open", 30, 30)
        shares = [sum(site.call("verify", 30, name).values()) for name in site.servers]
        assert 1.5 <= shares[1] / shares[0] <= 3, shares
        site.wait_served("one", "two")
        assert site.call("visit") == site.call("visit")

        assert answers_during(site, lambda: c.order("drain", "192.168.0.11"), "two") <= {"one", "two"}
        assert re.search(r"192\.168\.0\.11:80 .*drained", c["alpha"].haven("lvs").stdout)
        c.order("undrain", "192.168.0.11")
        assert set(site.call("verify", 30)) == {"downloads alive", "sessions alive"}
        assert answers_during(site, lambda: c.order("drain", "192.168.0.12"), "one") <= {"one", "two"}
        c.order("undrain", "192.168.0.12")

        wait_weighted(c, "beta")
        wait_known(site, site.guests[1], with_clients=False)
        c.power_cut("alpha")
        c.wait_group("lb", "beta")
        assert site.call("verify", 60) == {"downloads alive": 30, "sessions alive": 30}

        def drain_all():
            for machine in one, two:
                c.order("drain", machine.address["eth1"])

        assert answers_during(site, drain_all, "sorry") <= {"one", "two", "sorry"}
        for machine in one, two:
            machine.run("touch", "/run/sick")
        wait_for(lambda: c["beta"].haven("lvs").stdout.count("status 500") == 2, 60, lambda: c["beta"].haven("lvs").stdout)
        for machine in one, two:
            c.order("undrain", machine.address["eth1"])
        assert set(site.call("visit")) == {"sorry"}
        site.call("close")
        site.call("open", 3, 0)
        assert answers_during(site, lambda: two.run("rm", "/run/sick"), "two") <= {"two", "sorry"}
        for weight in 1, 2:
            wait_for(lambda w=weight: servers_of(c, "beta")[1]["weight"] == w, 45, "slow start reaches weight %d" % weight)
        assert site.call("verify", 30) == {"downloads reset": 3}


def test_two_directors_that_serve_conf(keep):
    with Site(("alpha", "beta"), ("10.0.0", "192.168.7"), "10.0.0.111", None, keep) as site:
        # A guest has no systemd.
        c = site.start_haven(read("docs/examples/two-directors-that-serve.conf").replace(
            "service nginx { }", 'process web { command = "/bin/sh -c \'exec python3 %s serve $HAVEN_NODE 80\'" }' % TRAFFIC), timing=SLOW)
        c.wait_group("lb", "alpha")
        site.wait_served("alpha", "beta")
        site.call("open", 20, 20)
        for target in "beta", "alpha", "beta":
            c.order("move", "lb", target)
            site.wait_served("alpha", "beta")
            assert site.call("verify", 60) == {"downloads alive": 20, "sessions alive": 20}
        assert [s["state"] for s in servers_of(c, "beta")] == ["up", "up"]
        site.call("close")

        for leave, come_back in (("drain", "10.0.0.1"), ("undrain", "10.0.0.1")), (("standby", "alpha"), ("online", "alpha")):
            assert answers_during(site, lambda words=leave: c.order(*words), "beta") <= {"alpha", "beta"}
            c.order(*come_back)
            site.wait_served("alpha", "beta")

        site.call("open", 20, 20)
        wait_known(site, site.guests[0])
        c.power_cut("beta")
        c.wait_group("lb", "alpha")
        site.wait_served("alpha")
        assert set(site.call("verify", 30, "alpha")) == {"downloads alive", "sessions alive"}
        assert set(site.call("verify", 30, "beta")) == {"downloads reset", "sessions reset"}
