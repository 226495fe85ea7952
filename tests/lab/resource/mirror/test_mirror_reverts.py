"""A node with a mirror is reverted to a snapshot, together with haven's state (rule 55)."""
import os
import pathlib

from lab import wait_for
from lab.snapshots import Snapshot, read_history, was_recognized

from mirror_site import PATIENCE, WWW, Site


def take_snapshot_and_write(s, name, meanwhile=lambda: None):
    s.settle()
    snapshot = Snapshot(s.c[name], meanwhile)
    s.c.wait_well(PATIENCE)
    s.c.move_when_fit("site", "alpha")
    s.sh("alpha", "echo paid >order; sync -f .")
    s.settle()
    snapshot.wait_outdated()
    return snapshot


def check_files_on_both(s):
    s.c.wait_well(PATIENCE)
    assert "order" in s.wait_alike(s.c.owner("site"))
    for name in s.names:
        s.c.move_when_fit("site", name)
        assert s.sh(name, "cat order") == "paid\n"


def test_reverted_primary_does_not_replace_the_newer_files(cluster):
    """The snapshot has a change that was not published yet, which makes it look newer than the replica."""
    def upload():
        with open(s.c.machine("alpha").path(WWW + "/upload"), "w", encoding="ascii") as f:
            f.write("unpublished")
            f.flush()
            os.fsync(f.fileno())

    s = Site(cluster, settings="start-wait = 10m", timing={"heartbeat": "200ms", "dead": "8s"})
    snapshot = take_snapshot_and_write(s, "alpha", upload)
    s.c.power_cut_all()
    snapshot.revert()
    s.c.power_on("beta")
    s.c.power_on("alpha")
    check_files_on_both(s)
    assert was_recognized(s.c["alpha"]) and not s.quarantined("beta")


def test_reverted_replica_catches_up(cluster):
    s = Site(cluster, timing={"heartbeat": "200ms", "dead": "8s"})
    snapshot = take_snapshot_and_write(s, "beta")
    s.c.power_cut("beta")
    snapshot.revert()
    s.c.power_on("beta")
    wait_for(lambda: was_recognized(s.c["beta"]), PATIENCE, "beta is recognized")
    check_files_on_both(s)
    note = b"mirror-lineage site /mnt/www beta\0%d\0" % read_history(s.c["beta"])["lineage"]
    directory = pathlib.Path(s.c.machine("beta").path(s.c["beta"].state_dir))
    wait_for(lambda: note in (directory / "watch").read_bytes(), PATIENCE, "the new lineage is recorded")
    s.c.move_when_fit("site", "alpha")
    s.settle()
    s.c.power_cut("alpha")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
