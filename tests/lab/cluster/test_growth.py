"""Changes of the arbiter, and of the name or address of a node, while a client is served."""
import os
import re
import shutil

import pytest

from lab import now, wait_for
from lab.etcd import Etcd
from lab.haven import CALM, haven_program, run
from lab.witness import Witness


def with_arbiter(text, section):
    return re.sub(r"(?m)^arbiter .*\n", "", text) + section + "\n"


def without_node(text, name):
    return re.sub(r"(?m)^node %s .*\n" % name, "", text).replace(", " + name, "")


def apply(c, text, *options, check=True):
    path = os.path.join(c.lab.directory, "new.conf")
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)
    done = c.machine("alpha").run(haven_program(), "-s", c["alpha"].socket, "apply", *options, path, check=check)
    if done.returncode == 0 and "--dry-run" not in options:
        c.text = text
    return done


def start_witness(c):
    witness = Witness(c.lab)
    witness.serve("lab", c.key_path)
    witness.start()
    return witness


def wait_quorum(c, arbiter, votes):
    c.wait_status(lambda s: (s["quorum"]["arbiter"], s["quorum"]["votes"], s["quorum"]["arbiter_code"]) == (arbiter, votes, ""),
                  "%d votes with arbiter %s" % (votes, arbiter))


class Client:
    def __init__(self, c, prober):
        self.c, self.prober = c, prober(c.address)
        self.prober.wait_answer()
        c.wait_quiet(self.prober, 0.3)
        self.began = now()

    def noticed(self):
        return self.prober.noticed(self.began, self.c.wait_quiet(self.prober, 0.3))


def pair_with_spare(cluster):
    """Returns a running pair with the arbiter `ping`, a third node, and a text with all three."""
    c = cluster(nodes=3, service="process", arbiter="none", timing=CALM)
    whole, spare = c.text, c.nodes.pop("gamma")
    c.reconfigure(with_arbiter(without_node(whole, "gamma"), "arbiter ping { target = {%s} }" % c.lab.gateway()))
    c.start()
    return c, spare, whole


def test_a_pair_gets_a_witness_and_a_third_node_and_gives_them_back(cluster, prober):
    c, gamma, whole = pair_with_spare(cluster)
    with_ping, witness, client = c.text, start_witness(c), Client(c, prober)
    with_witness = with_arbiter(with_ping, witness.arbiter())
    assert "arbiter" in apply(c, with_witness, "--dry-run").stdout

    apply(c, with_witness)
    wait_quorum(c, "witness", 3)
    c.nodes["gamma"] = gamma
    gamma.start()
    apply(c, whole)
    wait_quorum(c, "none", 3)

    c.nodes.pop("gamma").stop()
    c.wait_node("gamma", "offline")
    apply(c, with_witness)
    wait_quorum(c, "witness", 3)
    apply(c, with_ping)
    wait_quorum(c, "ping", 3)
    apply(c, with_witness)
    assert client.noticed() == []

    c.power_cut("alpha")
    c.wait_group("web", "beta", names=["beta"])


@pytest.mark.skipif(not shutil.which("etcd"), reason="etcd is not installed")
def test_a_pair_changes_to_a_disk_and_to_etcd(cluster, prober):
    c = cluster(service="process", arbiter="none", timing=CALM)
    c.start()
    client, etcd, disk = Client(c, prober), Etcd(c.lab), os.path.join(c.lab.directory, "arbiter.img")
    etcd.start()
    with open(disk, "wb") as f:
        f.truncate(8 << 20)
    run(haven_program(), "disk", "init", disk, "-c", c.config_path("alpha"), "--nodes", "2")
    for kind, section in (("disk", "arbiter disk { device = %s }" % disk), ("etcd", etcd.arbiter())):
        apply(c, with_arbiter(c.text, section))
        wait_quorum(c, kind, 3)
    assert client.noticed() == []
    c.power_cut("alpha")
    c.wait_group("web", "beta", names=["beta"])


def test_an_arbiter_that_cannot_vote_is_not_kept(cluster, prober):
    c = cluster(service="process", timing=CALM)
    c.start()
    client, wanted = Client(c, prober), with_arbiter(c.text, Witness(c.lab).arbiter())
    c.configure("alpha", wanted)
    assert "run 'haven apply'" in c["alpha"].haven("reload", check=False).stderr
    c.configure("alpha")
    done = apply(c, wanted, check=False)
    assert done.returncode == 1 and "arbiter witness cannot vote" in done.stderr and "was reverted" in done.stderr, done
    wait_quorum(c, "ping", 3)
    c["beta"].stop()
    c.wait_node("beta", "offline", names=["alpha"])
    assert "while node beta is offline" in apply(c, wanted, check=False).stderr
    assert client.noticed() == []


def test_a_node_is_renamed(cluster, prober):
    c, gamma, whole = pair_with_spare(cluster)
    client, beta = Client(c, prober), c.nodes.pop("beta")
    renamed = with_arbiter(without_node(whole, "beta"), re.search(r"(?m)^arbiter .*", c.text).group(0))
    beta.stop()
    c.wait_node("beta", "offline")
    assert "copy the configuration to it" in apply(c, renamed).stdout
    shutil.copytree(beta.state_dir, gamma.state_dir, dirs_exist_ok=True)
    c.nodes["gamma"] = gamma
    c.configure("gamma")
    gamma.start()
    wait_for(lambda: "gamma: is now a voting member" in c["alpha"].haven("events").stdout, 30, "the vote of gamma")
    assert client.noticed() == []
    c.move_when_fit("web", "gamma")


def test_a_stopped_node_gets_another_address(cluster, prober):
    c = cluster(service="process", timing=CALM)
    c.start()
    client, beta, text = Client(c, prober), c.machine("beta"), c.text
    c["beta"].stop()
    c.wait_node("beta", "offline", names=["alpha"])
    for device, old in beta.address.items():
        new = old.rsplit(".", 1)[0] + ".77"
        beta.run("ip", "address", "del", old + "/24", "dev", device)
        beta.run("ip", "address", "add", new + "/24", "dev", device)
        text = re.sub(re.escape(old) + r"\b", new, text)
    assert "its address changes, so copy the configuration" in apply(c, text).stdout
    c.configure("beta")
    c["beta"].start()
    c.wait_well()
    assert client.noticed() == []
    c.move_when_fit("web", "beta")
