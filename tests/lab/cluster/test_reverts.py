"""Nodes without replicated data are reverted to a snapshot, or cloned (rule 55)."""
import os

from lab import wait_for
from lab.haven import haven_program, havend_program, run
from lab.snapshots import Snapshot, read_history, was_recognized
from lab.witness import Witness

PATIENCE = 60


def start_pair(lab, cluster):
    witness = Witness(lab)
    c = cluster(arbiter=witness.arbiter())
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    witness.start()
    c.start()
    return c


def check_failover_to_beta(c):
    c.wait_status(lambda s: s["quorum"]["votes"] == 3, "all vote", timeout=PATIENCE)
    c.move_when_fit("web", "alpha")
    c.power_cut("alpha")
    c.wait_status(lambda s: s["leader"] == "beta" and s["quorum"]["held"], "the witness elects beta", timeout=PATIENCE)
    c.wait_group("web", "beta")


def test_node_with_an_earlier_boot_count_rejoins(lab, cluster):
    c = start_pair(lab, cluster)
    snapshot = Snapshot(c["beta"])
    for _ in range(2):
        c.power_cut("beta")
        c.power_on("beta")
        c.wait_well()
    c.power_cut("beta")
    snapshot.revert()
    c.power_on("beta")
    check_failover_to_beta(c)
    assert was_recognized(c["beta"])


def test_clone_does_not_take_the_witness_from_the_original(lab, cluster):
    def is_outdated():
        c.haven("standby", "beta")
        c.haven("online", "beta")
        return not snapshot.history or read_history(c["beta"])["witness"] > snapshot.history["witness"] + 1

    c = start_pair(lab, cluster)
    snapshot = Snapshot(c["beta"])
    wait_for(is_outdated, PATIENCE, "the witness knows a later mark", 0.5)
    machine = lab.add_node("clone")
    run_dir = os.path.join(machine.directory, "run")
    os.mkdir(run_dir)
    clone = machine.serve("havend", havend_program(), "-c", c.config_path("beta"), "-n", "beta", "-f", "--run-dir", run_dir,
                          "--state-dir", c["beta"].state_dir + ".snapshot")
    wait_for(lambda: "because the witness remembers" in clone.output() or "elected" in clone.output(), PATIENCE, clone.output)
    assert "elected" not in clone.output()
    check_failover_to_beta(c)
    assert not was_recognized(c["beta"])
