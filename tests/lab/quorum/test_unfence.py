"""Storage fencing with unfencing. A directory stands for a disk with SCSI reservations, and a script for fence_scsi."""
import os

import scsi_storage
from lab import wait_for
from lab.health import wait_cleared, wait_healthy, wait_problem

shared = scsi_storage.shared
storage = scsi_storage.storage


def has_event(node, text):
    return any(text in e["text"] for e in node.events())


def test_a_fenced_node_stays_fenced_until_havend_starts_again(lab, shared, storage):
    c = shared()
    c.start()
    c.wait_group("web", "alpha")
    wait_healthy(c)
    lab.partition([c.machine("alpha")], [c.machine("beta"), c.machine("gamma")])
    c.wait_group("web", "beta", names=["beta"])
    assert storage.log().index("off alpha") < storage.log().index("start beta")
    lab.heal()
    wait_problem(c, "storage-access-revoked", node="alpha")
    c["alpha"].kill("core")
    wait_for(lambda: c["alpha"].log().count("no access to the storage, and starts no") == 2, 30, "the next core has queried the disk")
    assert storage.log().count("on alpha") == 1 and storage.starts() == ["start alpha", "start beta"]
    assert "stop beta" not in storage.log()
    c["alpha"].stop()
    c["alpha"].start()
    c.wait_group("web", "alpha", timeout=60)
    assert storage.log()[-3:] == ["on alpha", "stop beta", "start alpha"]


def test_a_node_that_cannot_stop_its_old_resources_stays_fenced(shared, storage):
    c = shared()
    c.start()
    c.wait_group("web", "alpha")
    storage.wait_access("beta", "gamma")
    storage.touch("stuck.alpha")
    c["alpha"].kill_all()
    c.wait_group("web", "beta", names=["beta"])
    c["alpha"].start()
    assert "might be running on it" in wait_problem(c, "unfence-postponed", names=["alpha"], node="alpha")["cause"]
    assert not storage.has_access("alpha")
    storage.remove("stuck.alpha")
    storage.wait_access("alpha")
    log = storage.log()
    assert "on alpha" not in log[log.index("off alpha"):log.index("stop alpha")]


def test_an_unfencing_that_ends_after_the_fencing_adds_no_second_writer(lab, shared, storage):
    c = shared()
    storage.touch("hold.alpha")
    c.start(wait=False)
    c.wait_status(lambda s: "unfencing" in s["groups"][0]["text"], "the group waits for alpha", names=["alpha"])
    storage.wait_access("beta", "gamma")
    lab.partition([c.machine("alpha")], c.machines()[1:])
    c.wait_group("web", "beta", names=["beta"])
    storage.remove("hold.alpha")
    wait_for(lambda: has_event(c["alpha"], "the node was unfenced"), 30, "alpha is unfenced")
    lab.heal()
    c.wait_group("web", "alpha", timeout=60)
    assert storage.log().index("stop beta") < storage.log().index("start alpha")


def test_havend_started_in_a_partition_stays_fenced(lab, shared, storage):
    c = shared()
    c.start()
    c.wait_group("web", "alpha")
    storage.wait_access("beta", "gamma")
    lab.partition([c.machine("alpha")], c.machines()[1:])
    c.wait_group("web", "beta", names=["beta"])
    c["alpha"].stop()
    c["alpha"].start()
    assert "no quorum" in wait_problem(c, "unfence-postponed", names=["alpha"], node="alpha")["cause"]
    assert not storage.has_access("alpha")
    lab.heal()
    storage.wait_access("alpha")


def test_a_failed_unfencing_is_reported_and_repeated(shared, storage):
    c = shared()
    storage.touch("broken.alpha")
    c.start(wait=False)
    c.wait_group("web", "beta")
    assert "device does not exist" in wait_problem(c, "unfence-failed", node="alpha")["cause"]
    storage.remove("broken.alpha")
    wait_cleared(c, "unfence-failed")
    assert storage.has_access("alpha") and storage.starts()[0] == "start beta"


def test_a_switchover_to_a_node_that_has_lost_its_key_stops_nothing(shared, storage):
    c = shared()
    c.start()
    c.wait_group("web", "alpha")
    wait_healthy(c)
    storage.remove("key.beta")
    assert c.haven("move", "web", "beta", check=False).returncode == 1
    wait_problem(c, "storage-access-revoked", node="beta")
    c.wait_group("web", "alpha")
    assert "stop alpha" not in storage.log() and storage.starts() == ["start alpha"]


def test_without_a_reservation_the_node_does_not_count_as_fenced(shared, storage):
    c = shared()
    c.start()
    c.wait_group("web", "alpha")
    storage.wait_access("beta", "gamma")
    for name in ("key.alpha", "reserved"):
        storage.remove(name)
    c["alpha"].kill_all()
    wait_for(lambda: any(has_event(c[n], "/dev/shared has no SCSI reservation") for n in ("beta", "gamma")), 30,
             "the fencing has failed")
    assert storage.starts() == ["start alpha"]


def test_unfencing_is_enabled_only_while_the_groups_are_stopped(shared, storage):
    c = shared(unfence="no")
    c.start()
    c.wait_group("web", "alpha")
    c.reconfigure(c.text.replace("unfence = no", "unfence = yes"))
    refused = c["beta"].haven("reload", check=False)
    assert refused.returncode == 1 and "run 'haven stop --wait web'" in refused.stdout + refused.stderr
    c["beta"].stop()
    c["beta"].start()
    assert "configuration differs" in wait_problem(c, "unfence-postponed", names=["beta"], node="beta")["cause"]
    assert not os.path.exists(storage.path("reserved"))
    c.haven("stop", "web")
    c.wait_group("web", state="stopped")
    for name in ("alpha", "gamma"):
        c[name].haven("reload")
    c.haven("start", "web")
    c.wait_group("web", "alpha")
    assert storage.starts()[-1] == "start alpha"
