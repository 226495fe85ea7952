"""A release that is older than the previous one is refused, and nothing is changed."""
import os
import pathlib

import pytest

from lab import daemons, now, wait_for
from lab.haven import CALM, havend_program
from lab.tools import build
from lab.upgrades import earlier_havend, install, programs, release

STEP = "upgrade through 0.6.0, or stop havend on all nodes, upgrade them, and start them"


@pytest.fixture
def c(cluster, prober):
    """A pair of 4301bd2a. beta runs the group, and alpha is stopped but preferred."""
    old = os.path.dirname(earlier_havend("HAVEN_4301BD2A_BUILD"))
    pair = cluster(service="process", timing=CALM)
    for node in pair.nodes.values():
        node.program = os.path.join(node.machine.directory, "bin", "havend")
        os.makedirs(os.path.dirname(node.program))
        for name in os.listdir(old):
            if name.startswith("haven") and os.path.isfile(os.path.join(old, name)):
                install(node, name, os.path.join(old, name))
    reply = pathlib.Path(pair.machine("beta").directory, "reply")
    install(pair["beta"], "haven-inspect", text='%s/haven-inspect "$@" && cp /dev/fd/3 %s\n' % (old, reply))
    pair.start()
    pair["alpha"].stop()
    pair.wait_group("web", "beta")
    wait_for(lambda: reply.exists() and '"config":' in reply.read_text(), 60, "beta describes its service")
    pair.client = prober(pair.address)
    pair.client.wait_answer()
    pair.wait_quiet(pair.client, 0.3)
    pair.since, pair.before = now(), (pair.epochs(), pair["beta"].pid("core"))
    return pair


def check_nothing_changed(c):
    end = c.wait_quiet(c.client, 0.3)
    assert (c.epochs(), c["beta"].pid("core")) == c.before and c.owner() == "beta"
    assert c.client.noticed(c.since, end) == []


def check_new_alpha_refuses_beta(c):
    alpha, old = c["alpha"], c["alpha"].program
    alpha.program = havend_program()
    alpha.start()
    daemons.forget(alpha.machine, "havend")
    wait_for(lambda: not alpha.running(), 60, "havend stops on alpha")
    assert alpha.daemon.wrapper.returncode == 2, "systemd must not restart havend"
    assert "beta" in next(line for line in alpha.log().splitlines() if STEP in line)
    check_nothing_changed(c)

    alpha.program = old
    alpha.start()
    c.wait_group("web", "alpha", timeout=60)


def test_new_node_stops_beside_an_old_peer(c):
    check_new_alpha_refuses_beta(c)


def test_restart_does_not_replace_an_old_havend(c):
    for name in programs():
        install(c["beta"], name, release(name))
    refused = c["beta"].haven("restart", check=False)
    assert refused.returncode == 1 and STEP + "; nothing was changed" in refused.stderr, refused.stderr
    check_nothing_changed(c)

    # The old havend now runs the new haven-inspect, and must still be recognized.
    check_new_alpha_refuses_beta(c)


def test_description_names_the_running_release(lab):
    inspect = os.path.join(build(), "bin", "haven-inspect")
    reply = lab.add_node("alpha").run("sh", "-c", "HAVEN_RELEASE=0.5.0 %s 3>&1" % inspect, input='{"self": "alpha"}').stdout
    assert '"release":"0.5.0"' in reply
