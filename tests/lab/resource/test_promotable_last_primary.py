"""After its instances have been restarted, a promotable resource starts from its last primary, or waits for it."""
import pytest

import promotable_pair
from lab import wait_for
from lab.remedies import follow, printed
from ocf_agents import needs_agents
from promotable_pair import GROUP, PAIR, calls, fill, needs_redis, redis, start_pair, start_redis, wait_replica

pytestmark = [pytest.mark.memory, needs_agents]
start = promotable_pair.start

PERSISTENCE = "printf 'appendonly yes\\nappendfsync always\\n' >>/var/redis.conf"


def fail_over(c, lost, survivor):
    wait_for(lambda: c[survivor].haven("confirm-off", lost, "--yes", check=False).returncode == 0, 60, "the node is confirmed off")
    c.wait_group("db", survivor, names=[survivor], timeout=120)
    c.wait_group("db", survivor, names=["gamma"])


def wait_for_refusal(c, node):
    """Only the printed command would start the group."""
    assert printed(c, node, "waiting-for-files", "--accept-loss") == ["haven move db %s --accept-loss" % node]


@needs_redis
def test_outdated_redis_that_boots_first_does_not_overwrite_the_last_primary(start):
    c, first, second = start_redis(start, prepare=PERSISTENCE, group=GROUP.replace("failback = manual", ""))
    assert first == "alpha"
    fill(c[first], 1, 10)
    wait_for(lambda: redis(c[second], "dbsize") == "10", 60, "the replica has the keys")
    c.power_cut(first)
    fail_over(c, first, second)
    fill(c[second], 1, 100)
    c.power_cut(second)
    c.power_on(first)
    wait_for(lambda: redis(c[first], "dbsize") == "10", 60, "the outdated instance runs")
    c.wait_status(lambda s: s["groups"][0]["state"] in ("blocked", "stopped"), "the failure is noticed", [first], 60)
    c.power_on(second)
    c.wait_group("db", first, timeout=180)
    wait_for(lambda: "state=online" in redis(c[first], "info replication"), 180, "replication has resumed")
    assert [redis(c[name], "dbsize") for name in PAIR] == ["100"] * 2


@pytest.mark.parametrize("remedy", ["boot", "accept-loss"])
def test_instance_that_boots_alone_waits_for_the_last_primary(start, remedy):
    c, first, second = start_pair(start)
    c.power_cut(first)
    fail_over(c, first, second)
    c.power_cut(second)
    c.power_on(first)
    wait_for(lambda: c[first].haven("confirm-off", second, "--yes", check=False).returncode == 0, 60, "the node is confirmed off")
    wait_for_refusal(c, first)
    assert not calls(c[first], "promote")
    if remedy == "boot":
        c.power_on(second)
        c.wait_group("db", second, timeout=120)
        assert not calls(c[first], "promote")
    else:
        follow(c, "gamma", "instance-not-promotable", "--accept-loss")
        assert any(e["text"].startswith("an operator accepted the loss") for e in c["gamma"].events())
        c.wait_group("db", first, names=[first], timeout=120)
        c.power_on(second)
        wait_replica(c, second, text=None)
        assert not calls(c[second], "promote")


def test_former_primary_that_kept_running_in_a_partition_waits_for_its_successor(start):
    c, first, second = start_pair(start)
    c.lab.silence(c.machine(first))
    wait_for(lambda: calls(c[first], "demote"), 60, "the isolated primary is demoted")
    fail_over(c, first, second)
    c.power_cut(second)
    c.lab.heal()
    wait_for(lambda: c[first].haven("confirm-off", second, "--yes", check=False).returncode == 0, 60, "the node is confirmed off")
    wait_for_refusal(c, first)
    c.power_on(second)
    c.wait_group("db", second, timeout=120)
    assert len(calls(c[first], "promote")) == 1


@needs_redis
def test_redis_that_has_not_copied_its_successor_waits_for_it(start):
    """Both nodes lose their leases in turn, and keep their data in memory."""
    c, first, second = start_redis(start)
    c.lab.silence(c.machine(first))
    wait_for(lambda: "role:slave" in redis(c[first], "info replication"), 60, "the isolated primary is demoted")
    fail_over(c, first, second)
    c[second].sh("nft add element inet lab cut { 6379 }")
    fill(c[second], 1, 100)
    c.lab.heal()
    wait_for(lambda: "master_host:" + second in redis(c[first], "info replication"), 60, "the replica knows its primary")
    c.lab.silence(c.machine(second))
    wait_for(lambda: c[first].haven("confirm-off", second, "--yes", check=False).returncode == 0, 60, "the node is confirmed off")
    wait_for_refusal(c, first)
    c.lab.heal()
    c.wait_group("db", second, timeout=120)
    c[second].sh("nft delete element inet lab cut { 6379 }")
    wait_for(lambda: [redis(c[name], "dbsize") for name in PAIR] == ["100"] * 2, 60, "both instances have the keys", 0.5)


def test_last_primary_that_boots_alone_needs_no_operator(start):
    c, first, second = start_pair(start)
    c.power_cut(first)
    fail_over(c, first, second)
    c.power_cut(second)
    c.power_on(second)
    wait_for(lambda: c[second].sh("grep promote /run/calls", check=False).stdout, 120, "the last primary is promoted")
    c.wait_group("db", second, names=[second])
