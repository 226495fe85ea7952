"""The key of a witness can only vote, and follows a key rotation by itself."""
import os
import pathlib
import re

import pytest

from apply_site import CONFIG, KEY, Site
from lab import wait_for
from lab.haven import haven_program, havend_program
from lab.health import wait_healthy, wait_problem
from lab.upgrades import earlier_havend
from lab.witness import Witness, voting_keys


@pytest.fixture
def pair(request, lab):
    """pair(as_is, havend) starts a pair and its witness. With `as_is`, the witness has the cluster key."""
    made = request.node.haven_clusters = []

    def make(as_is=False, havend=None):
        witness, c = Witness(lab), Site(lab)
        made.append(c)
        c.reconfigure(re.sub(r"arbiter .*", witness.arbiter(), c.text))
        witness.program = havend or witness.program
        witness.serve("lab", c.key_path, as_is)  # A rotation does not change that file.
        witness.start()
        c.start()
        wait_for_vote(c)
        return c, witness

    yield make
    for c in made:
        c.check_end()


def wait_for_vote(c):
    c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "the witness can vote")


def secrets_of(witness):
    paths = [witness.key_path("lab"), *pathlib.Path(witness.state_dir).glob("lab.key-*")]
    return [secret for path in paths for secret in re.findall(r"\w{64}", pathlib.Path(path).read_text(encoding="ascii"))]


def restart(witness):
    witness.kill()
    witness.start()


def assert_fails_over(c):
    owner = c.app()[0]
    c.power_cut(owner)
    c.wait_group("web", "beta" if owner == "alpha" else "alpha")


def test_rotation_needs_no_copy_to_the_witness(pair):
    c, witness = pair()
    before, keys = c.app(), [c.read("alpha", KEY)]
    for name in "alpha", "beta":
        assert re.findall(r"step (\d) of 3", c.run(name, "rotate-key").stdout) == ["1", "2", "3"]
        keys.append(c.read(name, KEY))
    assert c.read("alpha", KEY) == keys[2] and len(set(keys)) == 3 and c.app() == before
    assert secrets_of(witness) == [voting_keys("lab", key).split()[-1] for key in (keys[0], keys[2])]
    restart(witness)
    wait_for(lambda: witness.served("lab")["asked"] > 4, 30, "the restarted witness to accept requests")
    assert_fails_over(c)


def test_rotation_converts_a_witness_that_has_the_cluster_key(pair):
    c, witness = pair(as_is=True)
    before, old = c.app(), c.read("alpha", KEY)
    assert "haven rotate-key" in wait_problem(c, "witness-has-cluster-key")["remedy"]
    c.run("beta", "rotate-key")
    wait_healthy(c)
    restart(witness)
    wait_for(lambda: witness.served("lab")["asked"] > 4, 30, "the restarted witness to accept requests")
    wait_healthy(c)
    assert old.split()[-1] not in c.read("alpha", KEY) + c.read("beta", KEY) and c.app() == before
    assert_fails_over(c)


def test_witness_of_the_previous_release_must_be_upgraded_first(pair):
    c, witness = pair(as_is=True, havend=earlier_havend())
    old = c.read("alpha", KEY)
    assert "upgrade haven on the witness" in wait_problem(c, "witness-has-cluster-key")["remedy"]
    assert "earlier release" in c.run("alpha", "rotate-key", check=False).stderr
    assert c.read("alpha", KEY) == c.read("beta", KEY) == old
    witness.program = havend_program()
    restart(witness)
    c.run("alpha", "rotate-key")
    wait_healthy(c)


def test_rotation_waits_for_a_witness_that_cannot_save_the_key(pair):
    c, witness = pair()
    old = c.read("alpha", KEY)
    os.chmod(witness.state_dir, 0o500)
    done = c.run("alpha", "rotate-key", check=False)
    assert done.returncode == 1 and "has not saved the keys" in done.stderr, done.stderr
    assert c.read("alpha", KEY).startswith(old) and witness.daemon.output().count("cannot save the new voting keys") == 1
    os.chmod(witness.state_dir, 0o700)
    c.run("alpha", "rotate-key")
    assert old not in c.read("alpha", KEY)
    wait_healthy(c)


def test_new_key_file_restores_a_witness_that_has_lost_its_saved_key(pair):
    c, witness = pair()
    c.run("alpha", "rotate-key")
    witness.kill()
    witness.lose_state()
    witness.start()
    assert "haven invite --witness" in wait_problem(c, "arbiter-key-mismatch")["remedy"]
    c.machine("alpha").run("env", "HAVEN_CONFIG=" + CONFIG, haven_program(), "keygen", "--witness", KEY + ".witness")
    assert c.read("alpha", KEY + ".witness") == voting_keys("lab", c.read("alpha", KEY))
    witness.serve("lab", c.machine("alpha").path(KEY))
    restart(witness)
    wait_healthy(c)


def test_node_with_the_files_of_the_witness_is_rejected(pair):
    c, witness = pair()
    c["beta"].stop()
    c.wait_group("web", "alpha", names=["alpha"])
    before = c.in_effect("alpha")
    c.write("beta", pathlib.Path(witness.key_path("lab")).read_text(encoding="ascii"), KEY, 0o600)
    assert "the key of a witness" in c.run("beta", "check", CONFIG, check=False).stderr

    c.write("beta", "1 %s\n" % secrets_of(witness)[0], KEY, 0o600)
    c["beta"].start()
    wait_for(lambda: "unknown key" in c["alpha"].log(), 30, "alpha to reject the heartbeats")
    c.write("beta", "from beta\n", "/run/site/note")
    for command in ("stop", "web"), ("copy", "--yes", "/run/site/note"), ("rotate-key",):
        assert c.run("beta", *command, check=False).returncode != 0, command
    c.apply("beta", c.marked(1), "--force", check=False)

    status = c.wait_group("web", "alpha", names=["alpha"])
    assert [node["state"] for node in status["nodes"] if node["name"] == "beta"] != ["online"]
    assert c.in_effect("alpha") == before and not os.path.exists(c.machine("alpha").path("/run/site/note"))
