"""Agents with a copy on each node, one of which is promoted: as their package has them."""
import shutil

import pytest

from lab import wait_for
from lab.events import told
from lab.status import resource
from lab.tools import run
from agents import PG_BIN
from ocf_agents import needs_agents
from promotable_configs import MADE, MARIADB, MY_CNF, PAF, PGSQL, needs_mariadb, needs_paf

pytestmark = needs_agents

STATEFUL = """group state {
    nodes = {alpha, beta}
    ocf it { agent = heartbeat:Stateful  promotable = yes  monitor-interval = 2s }
    address 10.77.0.150/24 { device = front }
}
"""
REDIS = """group cache {
    nodes = {alpha, beta}
    failback = manual
    ocf redis { agent = heartbeat:redis  promotable = yes  monitor-interval = 2s  config = /var/redis.conf  rundir = /run/redis
        port = 6390 }
    address 10.77.0.150/24 { device = front }
}
"""


@pytest.fixture
def start(servers, switch):
    def make(group, prepare="true"):
        c = servers(groups=[group], extra=switch.text(), prepare=prepare)
        switch.cluster = c
        c.start(wait=False)
        return c
    return make


def shown(node, name, group):
    return resource(node, name, group)["state"]


def test_two_promotable_resources_in_one_group(start):
    c = start(STATEFUL.replace("    address", "    ocf second { agent = heartbeat:Stateful  promotable = yes }\n    address"))

    def roles(node):
        return c[node].sh("cat /run/resource-agents/Stateful-*.state || true").stdout.split()

    c.wait_group("state", "alpha", timeout=60)
    wait_for(lambda: (roles("alpha"), roles("beta")) == (["master"] * 2, ["slave"] * 2), 60, "both are promoted on alpha")
    c.move_when_fit("state", "beta")
    wait_for(lambda: (roles("alpha"), roles("beta")) == (["slave"] * 2, ["master"] * 2), 60, "both are promoted on beta")


def test_the_copy_of_the_groups_node_is_promoted(start):
    c = start(STATEFUL)
    c.wait_group("state", "alpha", timeout=60)
    wait_for(lambda: shown(c["beta"], "it", "state") == "follows", 60, "beta has a copy")
    c.move_when_fit("state", "beta")
    c.wait_group("state", "beta", timeout=60)
    wait_for(lambda: shown(c["alpha"], "it", "state") == "follows", 60, "alpha goes on as a copy")
    # somebody demotes it: it is promoted again
    c["beta"].sh("echo slave >$(grep -l master /run/resource-agents/Stateful-it.state)")
    wait_for(lambda: told(c["beta"], "group-restarted", "state"), 60, "it is promoted again")
    # the roles are swapped manually during maintenance: haven leaves that alone, and restores them afterwards
    state = "/run/resource-agents/Stateful-it.state"
    c.haven("maintenance", "on")
    c.wait_status(lambda s: s["maintenance"]["on"], "both nodes are in maintenance")
    c["beta"].sh("echo slave >" + state)
    c["alpha"].sh("echo master >" + state)
    wait_for(lambda: told(c["alpha"], "not recovering it during maintenance"), 60, "alpha notices the promotion")
    assert c["alpha"].sh("cat " + state).stdout == "master\n"
    c.haven("maintenance", "off")
    wait_for(lambda: c["beta"].sh("cat " + state, check=False).stdout == "master\n", 90, "beta is promoted again")
    assert c["alpha"].sh("cat " + state).stdout == "slave\n"
    wait_for(lambda: shown(c["beta"], "it", "state") == "started", 60, "beta runs the group")
    c.power_cut("beta")
    c.wait_group("state", "alpha", names=["alpha"], timeout=60)


def test_an_agent_that_a_reload_adds_to_a_group_gets_its_copy_on_the_other_node(start):
    bare = "".join(line for line in STATEFUL.splitlines(keepends=True) if "ocf it" not in line)
    c = start(bare)
    c.wait_group("state", "alpha", timeout=60)
    c.reconfigure(c.text.replace(bare, STATEFUL))
    for node in c.nodes.values():
        node.haven("reload")
    wait_for(lambda: shown(c["beta"], "it", "state") == "follows", 60, "beta has a copy")


@pytest.mark.skipif(not shutil.which("redis-server"), reason="redis is not installed")
def test_redis_goes_on_with_what_was_written(start):
    c = start(REDIS, "install -d -o redis /run/redis; printf '10.77.0.1 alpha\\n10.77.0.2 beta\\n' >>/etc/hosts\n"
              "printf 'port 6390\\nbind 0.0.0.0\\nprotected-mode no\\ndaemonize yes\\ndir /run/redis\\n"
              "pidfile /run/redis/redis-server.pid\\nunixsocket /run/redis/redis.sock\\n' >/var/redis.conf")
    c.wait_group("cache", "alpha", timeout=60)
    ask = "redis-cli -h 10.77.0.150 -p 6390 "
    wait_for(lambda: "connected_slaves:1" in c["alpha"].sh(ask + "info replication", check=False).stdout, 60, "beta follows")
    assert c["alpha"].sh(ask + "set color green").stdout.strip() == "OK"
    wait_for(lambda: c["beta"].sh("redis-cli -p 6390 get color").stdout.strip() == "green", 60, "beta has it")
    c.power_cut("alpha")
    c.wait_group("cache", "beta", names=["beta"], timeout=60)
    assert c["beta"].sh(ask + "get color").stdout.strip() == "green"
    assert c["beta"].sh(ask + "set color blue").stdout.strip() == "OK"


def check_failover(c, ask, table, write, read):
    """What was written on the one is on the other when it has died, and that is written."""
    c.wait_group("db", timeout=180)  # the agents choose among equal copies
    first = next(g["node"] for g in c["alpha"].status()["groups"] if g["name"] == "db")
    owner, other = c[first], c["beta" if first == "alpha" else "alpha"]
    wait_for(lambda: shown(other, c.resource, "db") == "follows", 120, "the other has a copy")
    owner.sh(ask + table)
    owner.sh(ask + write % 1)
    wait_for(lambda: other.sh(c.local + read, check=False).stdout.split() == ["1"], 120, "it has the row")
    if c.resource == "pg":
        # A copy that has its score at the first monitor is never reported as ineligible.
        wait_for(lambda: "cannot be promoted" not in "".join(told(other, "ocf pg can", "run the group db")[-1:]), 120,
                 "the agent trusts the copy")
    c.power_cut(first)
    c.wait_group("db", other.name, names=[other.name], timeout=180)
    other.sh(ask + write % 2)
    assert other.sh(ask + read).stdout.split() == ["1", "2"]


def check_postgresql(lab, start, group, more="true"):
    made = lab.directory + "/pg"
    run("sh", "-c", "chmod 711 {2} && install -d -o postgres {0} && cd / && "
        "setpriv --reuid postgres --regid postgres --clear-groups {1}/initdb -A trust -D {0} >/dev/null".format(
            made, PG_BIN, lab.directory))
    c = start(group, "cp -a %s /var/pg; install -d -o postgres /var/pg-notes; chmod 1777 /run\n"
              "printf \"listen_addresses='*'\\nunix_socket_directories='/run'\\nwal_keep_size=64MB\\nhot_standby=on\\n\" "
              ">>/var/pg/postgresql.conf\n"
              "echo 'host all,replication all 10.77.0.0/24 trust' >>/var/pg/pg_hba.conf\n%s" % (made, more))
    c.resource, c.local = "pg", "psql -h /run -p 5433 -U postgres -Atc "
    check_failover(c, "psql -h 10.77.0.150 -p 5433 -U postgres -Atc ", "'create table t (n int)'", "'insert into t values (%d)'",
                   "'select n from t order by n'")


def test_pgsql_is_promoted_with_what_was_written(start, lab):
    check_postgresql(lab, start, PGSQL)


@needs_paf
def test_pgsqlms_is_promoted_with_what_was_written(start, lab):
    check_postgresql(lab, start, PAF, "printf \"port=5433\\nprimary_conninfo='host=10.77.0.150 port=5433 user=postgres "
                     "application_name=%s'\\n\" $(hostname) >>/var/pg/postgresql.conf")


@needs_mariadb
def test_mariadb_is_promoted_with_what_was_written(start, lab):
    with open(lab.directory + "/my.cnf", "w", encoding="ascii") as f:
        f.write(MY_CNF % 1)
    run("bash", "-ec", MADE.format(lab.directory))
    c = start(MARIADB, "printf '10.77.0.1 alpha\\n10.77.0.2 beta\\n' >>/etc/hosts; install -d -o mysql -g mysql /run/my\n"
              "cp -a %s/my /var/my; printf '%s' $(hostname | wc -c) >/var/my.cnf" % (
                  lab.directory, MY_CNF.replace("\n", "\\n")))
    c.resource, c.local = "my", "mariadb -u root -S /run/my/socket -Ne "
    check_failover(c, "mariadb -h 10.77.0.150 -u copy -pcopy -Ne ", "'create table test.t (n int)'",
                   "'insert into test.t values (%d)'", "'select n from test.t order by n'")
