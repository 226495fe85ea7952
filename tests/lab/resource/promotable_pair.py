"""A pair with a promotable OCF agent, and a check that its switchovers lose no acknowledged write."""
import os
import shutil

import pytest

from lab import wait_for
from lab.haven import CALM
from lab.status import resource
from lab.tools import build

FORKS = os.path.join(build(), "newer/forks/bin")
needs_forks = pytest.mark.skipif(not os.path.isdir(FORKS), reason="packaging/newer-servers has not installed Valkey and MySQL in " + FORKS)
VIP = "10.77.0.150"
HOSTS = "printf '10.77.0.1 alpha\\n10.77.0.2 beta\\n' >>/etc/hosts; rm -f /etc/resolv.conf\n"
# Writes numbered values through the virtual IP, and prints each number that the server has acknowledged.
WRITER = """
import os, socket, sys, time
kind, host, end = sys.argv[1], sys.argv[2], time.monotonic() + 2400
def connect():
    if kind == "redis":
        link = socket.create_connection((host, 6379)).makefile("rw", newline="")
        def send(line):
            link.write(line + "\\r\\n")
            link.flush()
            assert link.readline() == "+OK\\r\\n"
        send("AUTH secret")
        return lambda n, value: send("SET %d %s" % (n, value))
    import psycopg2
    link = psycopg2.connect(host=host, port=5433, user="postgres", options="-c synchronous_commit=local")
    link.autocommit = True
    return lambda n, value: link.cursor().execute("insert into t values (%s, %s)", (n, value))
write = None
for n in range(1, 50000):
    if time.monotonic() > end:
        break
    try:
        write = write or connect()
        write(n, os.urandom(750).hex())
        print(n, flush=True)
    except Exception:
        write = None
    time.sleep(0.05)
"""
# Replication that a node sends to the other one is put in the traffic class 1:10. Ports in the set "cut" are unreachable.
FILTER = """nft -f - <<END
table inet lab {
    set cut { type inet_service; }
    chain input { type filter hook input priority 0; iifname != lo tcp dport @cut reject with tcp reset; }
    chain output {
        type filter hook output priority 0
        ip daddr { 10.77.0.1, 10.77.0.2 } tcp sport { 5433, 6379 } meta priority set "1:10"
    }
}
END
"""
THROTTLE = "tc qdisc add dev front root handle 1: htb; tc class add dev front parent 1: classid 1:10 htb rate 100kbit quantum 1500"
needs_redis = pytest.mark.skipif(not shutil.which("redis-server"), reason="Redis is not installed")
PAIR = ("alpha", "beta")
ADDRESS = "address %s/24 { device = front }" % VIP
GROUP = "group db {\n nodes = {alpha, beta}\n failback = manual\n %%s\n %s\n}\n" % ADDRESS
REDIS = "ocf it { agent = heartbeat:redis  promotable = yes  config = /var/redis.conf }"
# Without the delay of a full copy, a replica copies a restarted server at once.
REDIS_SETUP = HOSTS + ("install -d -o redis /var/redis; printf 'bind 0.0.0.0\\nrequirepass secret\\nmasterauth secret\\ndir /var/redis\\n"
                       "save \"\"\\nrepl-diskless-sync-delay 0\\n' >/var/redis.conf\n")
REDIS_CLI = "REDISCLI_AUTH=secret redis-cli "
# As with pgsqlms, a demoted primary keeps the score 1001. /run/calls has each action, its interval, and whether the address is up.
AGENT = """#!/bin/sh
[ $1 = meta-data ] && exec echo '<resource-agent name="pair"><parameters/><actions><action name="monitor" interval="1h"/>
<action name="monitor" role="Promoted" interval="50m"/></actions></resource-agent>'
cd /run
echo $1 $OCF_RESKEY_CRM_meta_interval $(ip -o address show to %s | wc -l) >>calls
case $1 in
start) setsid sleep 3600 >/dev/null 2>&1 </dev/null & echo $! >pid; rm -f primary; crm_master -l reboot -v 1000 ;;
stop) kill $(cat pid); rm -f pid primary ;;
promote) : >primary; crm_master -l reboot -v 1001 ;;
demote) while [ -e hangs ]; do sleep 1; done; rm -f primary ;;
monitor) grep -qs '^State:.[RSD]' /proc/$(cat pid || echo 0)/status || exit 7; [ ! -e primary ] || exit 8 ;;
esac
""" % VIP


@pytest.fixture
def start(servers):
    def make(group, prepare, accept=""):
        """The third node only votes."""
        c = servers(nodes=3, groups=[group], prepare=FILTER + prepare, timing={**CALM, "dead": "10s"})
        if accept:
            c.reconfigure(c.text.replace("cluster lab {", "cluster lab {\n    accept = {%s}" % accept))
        c.start(wait=False)
        c.wait_group("db", timeout=180)
        return c

    return make


def other(name):
    return "beta" if name == "alpha" else "alpha"


def wait_replica(c, name, agent="it", text="replicating"):
    """Waits until the instance on that node is a replica that can be promoted. With text=None, any status text will do."""
    def shown():
        return resource(c[name], agent, "db")
    wait_for(lambda: shown()["state"] == "follows" and text in (None, shown()["text"]), 180, lambda: str(shown()))
    c.wait_status(lambda s: {"node": name, "code": "eligible"} in s["groups"][0]["eligibility"], name + " is eligible")


def start_pair(start, settings="", address=ADDRESS, server="sleep 3600", accept="instance-unverified"):
    c = start(GROUP.replace(ADDRESS, address) % ("ocf it { agent = lab:pair  promotable = yes  %s }" % settings),
              "mkdir -p /var/ocf/resource.d/lab; cat >/var/ocf/resource.d/lab/pair <<'END'\n%sEND\n"
              "chmod -R a+rx /var/ocf; ln -s /usr/lib/ocf/lib /var/ocf; ln -s /usr/lib/ocf/resource.d/heartbeat /var/ocf/resource.d\n"
              "printf '[Service]\\nEnvironment=OCF_ROOT=/var/ocf\\n' >/etc/systemd/system/havend.service.d/ocf.conf\n"
              "systemctl daemon-reload" % AGENT.replace("sleep 3600", server), accept)
    first = c.owner("db")
    wait_replica(c, other(first), text=None)
    return c, first, other(first)


def calls(node, action):
    return [line for line in node.sh("cat /run/calls").stdout.splitlines() if line.startswith(action)]


def redis(node, command):
    return node.sh(REDIS_CLI + command, check=False).stdout.strip()


def read_keys(node):
    return redis(node, "keys '*'")


def fill(node, first, last):
    redis(node, "eval \"for i = %d, %d do redis.call('set', i, i) end\" 0" % (first, last))


def start_redis(start, settings="", prepare="", group=GROUP):
    c = start(group % REDIS.replace("}", settings + "}"), REDIS_SETUP + prepare)
    first = c.owner("db")
    wait_replica(c, other(first), text=None)
    wait_for(lambda: "master_link_status:up" in redis(c[other(first)], "info replication"), 60, "the replica is connected")
    return c, first, other(first)


def move(c, source):
    c.haven("move", "db", other(source))


def check_switchovers(c, kind, agent, read, operations):
    """The client writes faster than the throttled link carries, so the replica is behind until the demotion."""
    writer = c.lab.add_client().start("writer", "/usr/bin/python3", "-c", WRITER, kind, VIP)

    def missing(name):
        return set(writer.output().split("\n")[:-1]) - set(read(c[name]).split())

    for operation in operations:
        source = c.owner("db")
        target = other(source)
        wait_replica(c, target, agent)
        wait_for(lambda: len(missing(target)) < 5, 60, "the replica is up to date")
        c[source].sh(THROTTLE)
        wait_for(lambda: len(missing(target)) > 15, 60, "the replica is behind")
        operation(c, source)
        c.wait_group("db", target)
        c[source].sh("tc qdisc del dev front root")
        assert missing(target) == set()
