"""A node with a database is reverted to a snapshot, together with haven's state (rule 55)."""
import pytest

import databases
from database_pair import Pair, engine  # noqa: F401
from databases_haven import GROUP
from lab import wait_for
from lab.remedies import follow
from lab.snapshots import Snapshot, was_recognized

pytestmark = pytest.mark.memory
PATIENCE = 120


def make_pair(request, lab, name):
    """The failure timeout outlasts the pause for a snapshot."""
    return Pair(request, lab, name, timing={"heartbeat": "200ms", "dead": "8s"})


def take_snapshot_and_write(p, name):
    snapshot = Snapshot(p.c[name])
    p.write_some()
    snapshot.wait_outdated(witness=True)
    p.wait_synchronous()
    p.write_some()
    return snapshot


def wait_recovered(p):
    p.c.wait_status(lambda s: s["quorum"]["votes"] == 3 and s["groups"][0]["state"] == "started" and
                    all(copy["counts"] and copy["role"] in ("leads", "follows") for copy in s["groups"][0]["copies"]),
                    "all vote, and both copies are synchronous", timeout=PATIENCE)
    p.writer.wait_commit(timeout=PATIENCE)


def check_rows_on(p, name):
    p.c.move_when_fit(GROUP, name)
    p.writer.wait_commit(timeout=PATIENCE)
    assert databases.check([p.writer]) > 0


@pytest.mark.parametrize("name", ["alpha", "beta"], ids=["primary", "standby"])
def test_reverted_node_that_returns_first_is_not_promoted(request, lab, engine, name):  # noqa: F811
    """Only the witness knows better, and it has been restarted."""
    p = make_pair(request, lab, engine)
    c, other = p.c, "beta" if name == "alpha" else "alpha"
    snapshot = take_snapshot_and_write(p, name)
    c.power_cut_all()
    c.witness.daemon.stop(PATIENCE)
    c.witness.start()
    snapshot.revert()
    c.power_on(name)
    wait_for(lambda: was_recognized(c[name]) or c.owner(GROUP) == name and c.group_status(GROUP)["state"] == "started", PATIENCE,
             "the node is recognized or promoted", 0.2)
    assert was_recognized(c[name]), "the reverted copy was promoted"
    c.power_on(other)
    wait_recovered(p)
    assert c.owner(GROUP) == other
    check_rows_on(p, name)


@pytest.mark.parametrize("keeps_state", [True, False], ids=["state-reverted", "state-deleted"])
def test_reverted_standby_catches_up_before_it_counts(request, lab, engine, keeps_state):  # noqa: F811
    """The standby is still in the synchronous set when it returns, and the primary fails before it has removed it."""
    p = make_pair(request, lab, engine)
    c = p.c
    snapshot = take_snapshot_and_write(p, "beta")
    c.power_cut_all()
    snapshot.revert(keeps_state)
    c.power_on("alpha", start=False)
    c.machine("alpha").run("nft", "add table inet lab; add chain inet lab in { type filter hook input priority 0; };"
                           "add rule inet lab in ip saddr %s meta l4proto tcp drop" % c.machine("beta").address["front"])
    c["alpha"].start()
    c.power_on("beta")
    c.wait_status(lambda s: s["quorum"]["votes"] == 3, "beta votes again", timeout=PATIENCE)
    c.power_cut("alpha")
    c.wait_status(lambda s: s["leader"] == "beta" and (s["groups"][0]["state"] == "blocked" or s["groups"][0]["node"] == "beta" and
                  s["groups"][0]["state"] == "started"), "beta has decided", timeout=PATIENCE)
    assert c.group_status(GROUP)["state"] == "blocked"
    c.power_on("alpha", start=False)
    c.machine("alpha").run("nft", "flush ruleset")
    c["alpha"].start()
    wait_recovered(p)
    check_rows_on(p, "beta")


def test_operator_chooses_the_data_if_both_nodes_were_reverted(request, lab):
    p = make_pair(request, lab, "postgresql")
    c = p.c
    snapshots = [take_snapshot_and_write(p, name) for name in c.nodes]
    p.writer.stop()
    c.power_cut_all()
    for snapshot in snapshots:
        snapshot.revert()
        c.power_on(snapshot.node.name)
    follow(c, "beta", "waiting-for-latest-data", "beta --accept-loss")
    c.wait_group(GROUP, "beta", timeout=PATIENCE)
    p.wait_synchronous()
    assert p.rows("beta") > 10
