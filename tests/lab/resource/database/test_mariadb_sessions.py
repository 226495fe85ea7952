"""haven's own sessions in MariaDB: a lost account, and the comparison of the nodes' time zones."""
import os
import signal

import pytest

import data_mariadb
from data_nodes import WAIT, groups
from lab import wait_for

pytestmark = [pytest.mark.memory, pytest.mark.skipif(bool(data_mariadb.lacking()), reason=data_mariadb.lacking() or "-")]
new = pytest.fixture(scope="module")(data_mariadb.first_pair)
group = pytest.fixture(groups)


def test_the_primary_keeps_running_when_haven_loses_its_account_and_its_connection(group):
    alpha, _ = group("alpha", "beta").first("alpha")
    server = alpha.server()
    sessions = "select id from information_schema.processlist where user = 'mysql' and id <> is_used_lock('haven:narrow:')"
    seen = set()

    def has_spare():
        """Unlike the session of a probe, the spare one stays."""
        before = set(seen)
        seen.update(now := set(alpha.ask(sessions)))
        return now & before

    wait_for(has_spare, WAIT, alpha.story, 2)
    os.kill(alpha.process.pid, signal.SIGSTOP)
    try:
        alpha.ask("set statement sql_log_bin = 0 for drop user mysql@localhost")
        alpha.ask("kill connection %s", alpha.ask("select is_used_lock('haven:narrow:')")[0][0])
    finally:
        os.kill(alpha.process.pid, signal.SIGCONT)
    alpha.says("created haven's database accounts again")
    assert alpha.server() == server and alpha.ask("select 1 from mysql.global_priv where user = 'mysql'")


@pytest.mark.parametrize("zone, difference", [
    ("SUMMER-1DST", ""),
    ("WINTER-1", "; the system time zone (minutes from UTC in January/July) is '60/60' on beta and '60/120' on alpha")])
def test_time_zones_are_compared_by_their_offsets(group, monkeypatch, zone, difference):
    g = group("alpha", "beta")
    for node, value in zip(g.nodes.values(), ["WINTER-1DST", zone]):
        def start(start=node.start, value=value):
            monkeypatch.setenv("TZ", value)
            return start()
        node.start = start
    _, beta = g.first("alpha")
    beta.ask("set global max_connections = 77")
    warning = wait_for(lambda: "max_connections" in (text := beta.seen["warnings"].get("different", "")) and text, WAIT, beta.story)
    assert warning == "max_connections is '77' on beta and '151' on alpha" + difference
