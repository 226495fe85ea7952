"""Promotable agents keep their data through crashes and switchovers."""
import pathlib
import re
import sys

import pytest

import promotable_pair
from lab import wait_for
from lab.events import told
from lab.health import problems, wait_cleared, wait_problem
from lab.seed import ROUNDS
from lab.status import resource
from lab.upgrades import earlier_build
from ocf_agents import needs_agents
from promotable_pair import (ADDRESS, FORKS, GROUP, PAIR, REDIS, REDIS_SETUP, VIP, calls, check_switchovers, fill, move, needs_forks,
                             needs_redis, other, read_keys, redis, start_pair, start_redis, wait_replica)

pytestmark = [pytest.mark.memory, needs_agents]
start = promotable_pair.start

IPADDR2 = "ocf ip { agent = heartbeat:IPaddr2  ip = %s  cidr_netmask = 24  nic = front }" % VIP
both_address_types = pytest.mark.parametrize("address", [ADDRESS, IPADDR2], ids=["address", "IPaddr2"])
# Installs a script whose stop, once armed, breaks the replication and writes a key.
BREAKER = """cat >/var/app <<'END'
#!/bin/sh
export REDISCLI_AUTH=secret
case $1 in
start) : >/run/app ;;
status) test -e /run/app || exit 3 ;;
stop) rm -f /run/app; rm /run/armed || exit 0
      nft add element inet lab cut { 6379 }; redis-cli client kill type replica; redis-cli set last 1 ;;
esac
END
chmod +x /var/app"""
# Installs a client for Redis that can hold the last step of the agent's start, and can fail for haven's own queries.
FAULTY_CLIENT = """cat >/var/client <<'END'
#!/bin/sh
case $* in *"CLIENT KILL"*) grep -qzx start /proc/$PPID/cmdline && rm /run/hold 2>/dev/null && : >/run/held && sleep 600 ;; esac
[ -e /run/refuse ] && grep -qx haven-agent /proc/$PPID/comm && echo >>/run/refused && exit 1
exec redis-cli "$@"
END
chmod +x /var/client; : >/run/refused"""


def test_switchover_promotes_only_the_target(start):
    c, first, second = start_pair(start)
    c.haven("move", "db", second, "--no-wait")
    wait_for(lambda: len(calls(c[first], "promote") + calls(c[second], "promote")) > 1, 60, "an instance is promoted")
    assert len(calls(c[first], "promote")) == 1, "the demoted instance has the higher score, but is not promoted"
    c.wait_group("db", second)
    assert len(calls(c[first], "demote")) == len(calls(c[first], "promote")) == len(calls(c[second], "promote")) == 1


@both_address_types
def test_address_stays_during_a_demotion(start, address):
    c, first, second = start_pair(start, address=address)
    c.haven("move", "db", second, "--no-wait")
    wait_for(lambda: calls(c[first], "demote"), 60, "the demotion has begun")
    assert calls(c[first], "demote")[0] == "demote 0 1", "the address is up during a switchover"
    c.wait_group("db", second)
    wait_replica(c, first, text="replication is not verified")
    c[second].sh("kill -KILL $(cat /run/pid)")
    wait_for(lambda: calls(c[second], "demote"), 60, "the crashed instance is demoted")
    assert calls(c[second], "demote")[0] == "demote 0 1", "the address is up during the recovery from a crash"


@both_address_types
def test_expired_lease_removes_the_address_during_a_demotion(start, address):
    c, first, second = start_pair(start, "stop-timeout = 10m", address)
    c[first].sh(": >/run/hangs")
    c.haven("move", "db", second, "--no-wait")
    wait_for(lambda: calls(c[first], "demote"), 60, "the demotion has begun")
    assert c.machine(first).holds(VIP)
    c.lab.silence(c.machine(first))
    wait_for(lambda: not c.machine(first).holds(VIP), 60, "the address is gone")
    assert not calls(c[first], "stop"), "the demotion is still running"


def test_switchover_of_an_unknown_agent_must_be_forced(start):
    c, first, second = start_pair(start, accept="")
    for words in ("move", "db", second), ("standby", first):
        done = c.haven(*words, check=False)
        assert done.returncode == 1 and "would lose data" in done.stderr and "lab:pair" in done.stderr, done
    assert not calls(c[first], "demote")
    assert [p["node"] for p in problems(c[first].status(), "instance-unverified")] == [""]
    assert "data at risk: a failover or switchover can lose the last writes" in c[second].haven("status").stdout
    c.haven("move", "db", second, "--force")


@needs_redis
def test_status_names_the_writes_that_a_failover_of_redis_loses(start):
    c = start(GROUP % REDIS, REDIS_SETUP)
    group = c["alpha"].status()["groups"][0]
    assert "the last writes to ocf it" in group.get("failover_loss", "") and not group["switchover_loses"]


def test_exit_of_a_replica_is_noticed_without_a_scheduled_health_check(start):
    c, first, second = start_pair(start)
    c[second].sh("kill -KILL $(cat /run/pid)")
    wait_for(lambda: len(calls(c[second], "start")) == 2, 60, "the replica is restarted")
    wait_replica(c, second, text="replication is not verified")


def test_exit_of_the_primary_is_noticed_without_a_scheduled_health_check(start):
    c, first, second = start_pair(start)
    c[first].sh("kill -KILL $(cat /run/pid)")
    wait_for(lambda: calls(c[first], "stop"), 60, "the exit is noticed")
    c.wait_group("db", second)
    assert told(c[first], "failing over to a replica") and not told(c[first], "restarting on this node")
    assert "monitor 3000000 1" in calls(c[first], "monitor"), "the interval of the promoted role applies"
    assert len(calls(c[first], "promote")) == 1, "the restarted instance has the higher score, but is not promoted"


def test_sockets_of_both_instances_are_examined(lab, start):
    """The servers pass the agent's health check, accept no connection, and deadlock on request."""
    server = pathlib.Path(lab.directory, "server")
    server.write_text("""import socket, threading
tcp, udp = socket.create_server(("", 2000)), socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("", 2000))
while (request := udp.recvfrom(99))[0] != b"hang\\n":
    udp.sendto(*request)
threading.Event().wait()
""", encoding="ascii")
    c, first, second = start_pair(start, server="%s -I %s" % (sys.executable, server))
    client = lab.add_client()

    def ask():
        client.run("bash", "-c", "echo request >/dev/udp/%s/2000" % VIP)
        return problems(c[first].status(), "udp-reply-source")

    def hang(name):
        pid = c[name].sh("cat /run/pid; echo hang >/dev/udp/127.0.0.1/2000; echo request >/dev/tcp/127.0.0.1/2000").stdout
        wait_for(lambda: c[name].sh("cat /run/pid", check=False).stdout not in ("", pid), 40, "the server is restarted", 1)
        assert told(c[name], "is hung", "TCP port 2000")

    hang(second)
    assert not told(c[first], "group-broken")
    wait_replica(c, second, text=None)
    wait_for(ask, 20, "the wrong source is reported", 0.5)
    hang(first)
    c.wait_group("db")


def test_lone_node_restarts_its_crashed_primary(start):
    c, first, second = start_pair(start)
    c.haven("standby", second)
    wait_for(lambda: calls(c[second], "stop"), 60, "the replica has stopped")
    c[first].sh("kill -KILL $(cat /run/pid)")
    wait_for(lambda: told(c[first], "group-restarted"), 60, "the group is restarted")
    assert len(calls(c[first], "promote")) == 2


@needs_redis
def test_crashes_of_a_redis_primary_never_empty_the_replica(start):
    c, primary, replica = start_redis(start)
    for count in range(100, 100 * ROUNDS + 1, 100):
        fill(c[primary], 1, count)
        wait_for(lambda: redis(c[replica], "dbsize") == str(count), 60, "the replica has the keys")
        c[primary].sh("kill -KILL $(cat /var/run/redis/redis-server.pid)")
        wait_for(lambda: "state=online" in redis(c[primary], "info replication") + redis(c[replica], "info replication"), 180,
                 "replication has resumed")
        assert redis(c[replica], "dbsize") == str(count), "the replica has kept its keys"
        c.wait_group("db", replica)
        primary, replica = replica, primary
        wait_replica(c, replica)
        assert [redis(c[name], "dbsize") for name in PAIR] == [str(count)] * 2


@needs_redis
@pytest.mark.parametrize("has_snapshot", [False, True], ids=["empty", "old-snapshot"])
def test_crash_of_a_redis_primary_does_not_empty_a_replica_that_is_still_starting(start, has_snapshot):
    """The agent's start action continues for two seconds after the replica has copied the data."""
    c, first, second = start_redis(start)
    if has_snapshot:
        fill(c[first], 1, 10)
        redis(c[first], "save")
    fill(c[first], 1, 100)
    before = redis(c[first], "info stats | grep sync_full")
    c[second].sh("kill -KILL $(cat /var/run/redis/redis-server.pid)")
    wait_for(lambda: redis(c[first], "info stats | grep sync_full") != before and "state=online" in redis(c[first], "info replication"),
             60, "the restarted replica has copied the data", 0.05)
    c[first].sh("kill -KILL $(cat /var/run/redis/redis-server.pid)")
    c.wait_group("db", second, timeout=120)
    wait_replica(c, first)
    assert [redis(c[name], "dbsize") for name in PAIR] == ["100"] * 2


@needs_redis
def test_starting_redis_replica_is_not_stopped_while_haven_cannot_query_it(start):
    c, first, second = start_redis(start, "client_bin = /var/client ", FAULTY_CLIENT)
    c[second].sh(": >/run/hold; kill -KILL $(cat /var/run/redis/redis-server.pid)")
    wait_for(lambda: c[second].sh("ls /run/held", check=False).stdout, 60, "the restarted replica has copied the data")
    fill(c[first], 1, 100)
    wait_for(lambda: redis(c[second], "dbsize") == "100", 60, "the replica has the keys, but only in its memory")
    c[second].sh(": >/run/refuse")
    c[first].sh("kill -KILL $(cat /var/run/redis/redis-server.pid)")
    wait_for(lambda: c[second].sh("cat /run/refused").stdout, 60, "a query has failed")
    c[second].sh("rm /run/refuse")
    c.wait_group("db", second, timeout=120)
    wait_replica(c, first)
    assert [redis(c[name], "dbsize") for name in PAIR] == ["100"] * 2


@needs_redis
def test_starting_redis_replica_without_a_copy_gives_way_to_the_crashed_primary(start):
    c, first, second = start_redis(start, "start-timeout = 1h")
    fill(c[first], 1, 10)
    wait_for(lambda: redis(c[second], "dbsize") == "10", 60, "the replica has the keys")
    redis(c[second], "save")
    redis(c[first], "config set repl-diskless-sync-delay 3600")
    redis(c[first], "config set repl-backlog-size 1")
    c[second].sh("kill -STOP $(cat /var/run/redis/redis-server.pid)")
    redis(c[first], "client kill type replica")
    fill(c[first], 1, 10000)
    redis(c[first], "save")
    c[second].sh("kill -KILL $(cat /var/run/redis/redis-server.pid)")
    wait_for(lambda: "state=wait_bgsave" in redis(c[first], "info replication"), 60, "the restarted replica waits for a full copy")
    c[first].sh("kill -KILL $(cat /var/run/redis/redis-server.pid)")
    wait_for(lambda: [redis(c[name], "dbsize") for name in PAIR] == ["10000"] * 2, 120, "both servers have the primary's keys", 0.5)


@needs_redis
def test_hung_redis_primary_is_reported(start):
    c, first, _ = start_redis(start)
    c[first].sh("kill -STOP $(cat /var/run/redis/redis-server.pid)")
    assert wait_problem(c, "instance-hung", node=first)["severity"] == "service-down"
    c[first].sh("kill -CONT $(cat /var/run/redis/redis-server.pid)")
    wait_cleared(c, "instance-hung")


@needs_redis
def test_replica_that_still_waits_for_a_new_primary_takes_over_when_that_fails(start):
    """The agent's notify action waits until the replica has connected."""
    c, first, second = start_redis(start, "start-timeout = 1h")
    c[second].sh("nft add element inet lab cut { 6379 }")
    c.haven("move", "db", second)
    wait_for(lambda: c[first].sh("pgrep -f 'heartbeat/redi[s] notify'", check=False).stdout, 30, "the agent waits")
    c[second].sh("kill -KILL $(cat /var/run/redis/redis-server.pid)")
    c.haven("standby", "--force", second)
    c.wait_group("db", first, timeout=120)


@needs_redis
@pytest.mark.parametrize("signal", ["KILL", "TERM"])
def test_redis_replica_that_exits_while_it_waits_for_a_new_primary_is_restarted(start, signal):
    c, first, second = start_redis(start, "start-timeout = 1h")
    c[second].sh("nft add element inet lab cut { 6379 }")
    c.haven("move", "db", second)
    wait_for(lambda: "master_host:" + second in redis(c[first], "info replication"), 30, "the agent waits")
    c[first].sh("kill -%s $(cat /var/run/redis/redis-server.pid)" % signal)
    c[second].sh("nft delete element inet lab cut { 6379 }")
    fill(c[second], 1, 100)
    wait_for(lambda: redis(c[first], "dbsize") == "100", 60, "the restarted replica has the keys", 0.5)


@needs_redis
def test_redis_replica_that_has_missed_a_promotion_is_notified_again(start):
    """The agent leaves a replica in this state if it finds no primary during the start."""
    c, first, second = start_redis(start)
    process = redis(c[second], "info server | grep process_id")
    redis(c[second], "slaveof no-such-master 6379")
    fill(c[first], 1, 100)
    wait_for(lambda: redis(c[second], "dbsize") == "100", 60, "the replica replicates again", 0.5)
    wait_cleared(c, "instance-not-replicating")
    assert redis(c[second], "info server | grep process_id") == process


@needs_redis
def test_restart_of_havend_after_a_crash_does_not_empty_the_redis_replica(start):
    c, first, second = start_redis(start)
    fill(c[first], 1, 100)
    wait_for(lambda: redis(c[second], "dbsize") == "100", 60, "the replica has the keys")
    c[first].sh("pid=$(cat /var/run/redis/redis-server.pid); systemctl kill -s KILL havend; kill -KILL $pid || test ! -e /proc/$pid\n"
                "systemctl restart havend")
    c.wait_group("db", second)
    wait_replica(c, first)
    assert [redis(c[name], "dbsize") for name in PAIR] == ["100"] * 2


@needs_redis
def test_switchover_to_a_redis_replica_that_does_not_replicate_is_refused(start):
    c, first, second = start_redis(start)
    c[first].sh("nft add element inet lab cut { 6379 }")
    redis(c[first], "client kill type replica")
    fill(c[first], 1, 100)
    assert c.haven("move", "db", second, check=False).returncode == 1, "the move begins before the problem is known"
    assert "is down" in wait_problem(c, "instance-not-replicating", node=second)["cause"]
    assert c.haven("move", "db", second, check=False).returncode == 1
    assert c.owner("db") == first and "cmdstat_slaveof:calls=2," in redis(c[first], "info commandstats"), "nothing was demoted"
    c[first].sh("nft flush set inet lab cut")
    wait_cleared(c, "instance-not-replicating")
    c.move_when_fit("db", second)
    assert redis(c[second], "dbsize") == "100"


@needs_redis
def test_redis_replica_that_misses_the_last_write_is_not_promoted(start):
    c = start(GROUP % (REDIS + "\n script app { command = /var/app }"), REDIS_SETUP + BREAKER)
    first = c.owner("db")
    wait_replica(c, other(first))
    c[first].sh(": >/run/armed")
    c.haven("move", "db", other(first), "--no-wait")
    wait_for(lambda: told(c[other(first)], "lacks the last writes"), 120, "the target refuses")
    c.wait_group("db", first)
    assert redis(c[first], "get last") == "1"


@needs_redis
def test_printed_remedy_promotes_a_redis_replica_that_misses_the_last_write(start):
    c = start(GROUP % (REDIS + "\n script app { command = /var/app }"), REDIS_SETUP + BREAKER)
    first = c.owner("db")
    second = other(first)
    wait_replica(c, second)
    fill(c[first], 1, 100)
    c[first].sh(": >/run/armed")
    c.haven("standby", first)
    wait_for(lambda: "lacks the last writes" in resource(c[second], "it", "db")["text"], 120, "the replica is not promoted")
    c.wait_status(lambda s: s["groups"][0]["state"] not in ("started", "starting", "stopping"), "the group is down")
    remedy = re.findall("'haven ([^']*)'", resource(c[second], "it", "db")["text"])
    assert remedy
    for command in remedy:
        c.haven(*command.split())
    c.wait_group("db", second, timeout=120)
    assert redis(c[second], "dbsize") == "100"


@needs_redis
def test_redis_moves_to_and_from_a_node_of_an_earlier_release(start):
    earlier = ("[ $(hostname) != beta ] || printf '[Service]\\nExecStart=\\nExecStart=%s/bin/havend -f -c /etc/haven/haven.conf\\n' "
               ">/etc/systemd/system/havend.service.d/earlier.conf; systemctl daemon-reload")
    c = start(GROUP % REDIS, REDIS_SETUP + earlier % earlier_build())

    def wait_copied(name):
        wait_for(lambda: "master_link_status:up" in redis(c[name], "info replication") and redis(c[name], "dbsize") == "100", 60, name)

    fill(c[c.owner("db")], 1, 100)
    for target in ("alpha", "beta", "alpha"):
        if c.owner("db") != target:
            wait_copied(target)
            c.move_when_fit("db", target)
    wait_copied("beta")
    c["alpha"].sh("kill -KILL $(cat /var/run/redis/redis-server.pid)")
    c.wait_group("db", "beta")
    wait_copied("alpha")


@needs_redis
def test_switchovers_of_redis_lose_nothing(start):
    c, _, _ = start_redis(start)
    check_switchovers(c, "redis", "it", read_keys, [move] * ROUNDS)


@needs_redis
def test_standby_and_shutdown_of_a_redis_primary_lose_nothing(start):
    def standby(c, source):
        c.haven("standby", source)
        c.wait_group("db", other(source), timeout=120)
        c.haven("online", source)

    c, _, _ = start_redis(start)
    check_switchovers(c, "redis", "it", read_keys, [standby, lambda c, source: c[source].sh("systemctl restart havend")])


@needs_redis
@needs_forks
def test_valkey_switchovers_lose_nothing_and_need_replication(start):
    programs = "bin = {0}/valkey-server  client_bin = {0}/valkey-cli }}".format(FORKS)
    c = start(GROUP % REDIS.replace("}", programs), REDIS_SETUP)
    check_switchovers(c, "redis", "it", read_keys, [move] * 2)
    first = c.owner("db")
    second = other(first)
    assert "server_name:valkey" in redis(c[first], "info server")
    wait_replica(c, second)
    c[first].sh("nft add element inet lab cut { 6379 }")
    redis(c[first], "client kill type replica")
    assert "is down" in wait_problem(c, "instance-not-replicating", node=second)["cause"]
    assert c.haven("move", "db", second, check=False).returncode == 1
