"""`haven database replay` brings a delayed replica to the moment before a mistake."""
import time

import pytest

from databases_haven import ALL_ENGINES, GROUP
from lab import health, wait_for
from replica_cluster import Database

pytestmark = pytest.mark.memory


def next_second():
    """Returns a time between the transactions before and after the call."""
    second = int(time.time()) + 1
    wait_for(lambda: time.time() > second + 0.1, 5, "that second has begun", 0.1)
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(second))


@pytest.mark.parametrize("engine", list(ALL_ENGINES))
def test_dropped_table_can_be_read_with_all_its_rows(request, lab, engine):
    db = Database(request, lab, engine, 'delay = {"gamma=1h"}')
    c = db.c

    def replay(node, until):
        return c.haven("database", "replay", GROUP, node, "until", until, check=False, timeout=120)

    def assert_replays(until, rows):
        done = replay("gamma", until)
        assert done.returncode == 0, done
        assert db.sql("gamma", "select n from notes order by n").split() == rows

    db.wait_set("alpha", "beta")
    db.wait_text("gamma", "replicating from alpha")
    db.sql("alpha", "create table notes (n int primary key); insert into notes values (1)")
    early = next_second()
    db.sql("alpha", "select pg_switch_wal()" if engine == "postgresql" else "flush binary logs")
    db.sql("alpha", "insert into notes values (2)")
    before_mistake = next_second()
    db.sql("alpha", "drop table notes")
    db.insert("alpha", "later")
    db.wait_received("gamma", "alpha")

    assert "not delayed" in replay("beta", early).stderr
    assert "recent past" in replay("gamma", "2100-01-01T00:00:00+02:00").stderr
    assert [replay("gamma", text).returncode for text in ("noon", "2025-02-30 10:00:00", early + "x")] == [2, 2, 2]
    c.haven("database", "pause", GROUP, "gamma")
    assert_replays(early, ["1"])
    assert_replays(before_mistake, ["1", "2"])
    assert replay("gamma", early).returncode == 1
    assert_replays(before_mistake, ["1", "2"])
    health.wait_problem(c, "data-replay-paused", node="gamma")

    c.haven("move", GROUP, "beta", "--force")
    c["gamma"].stop()
    c["gamma"].start()
    db.wait_text("gamma", "replay stops before")
    assert db.sql("gamma", "select count(*) from notes") == "2"

    c.haven("database", "resume", GROUP, "gamma")
    db.wait_text("gamma", "replicating from beta")
    db.insert("beta", "resumed")
    db.wait_received("gamma", "beta")
    assert "resumed" not in db.sql("gamma", "select name from customers"), "the delay is not in effect"
    db.reload('delay = {"gamma=1s"}')
    db.wait_customers("gamma", *db.sql("beta", "select name from customers order by 1").split())
