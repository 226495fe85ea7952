"""A whole cluster of the previous release is upgraded node by node while clients write to its database."""
import glob
import os

import pytest

from databases_haven import ENGINES, GROUP, DatabaseStorm, missing
from lab.snapshots import was_recognized
from lab.upgrades import earlier_build, install, programs, release, restart

pytestmark = pytest.mark.memory


def install_earlier_release(node):
    node.program = os.path.join(node.machine.directory, "bin", "havend")
    os.makedirs(os.path.dirname(node.program))
    for name in programs():
        for path in glob.glob(os.path.join(earlier_build(), "bin", name)):
            install(node, name, path)


@pytest.mark.parametrize("engine", list(ENGINES))
def test_a_rolling_upgrade_keeps_the_primary_and_every_write(lab, engine):
    if missing(engine):
        pytest.skip(missing(engine))
    site = DatabaseStorm(lab, engine, seed=1)
    c = site.cluster
    for node in c.nodes.values():
        install_earlier_release(node)
    try:
        site.start()
        site.wait_whole()
        primary = c[c.owner(GROUP)]
        before = c.epochs(), site.server(primary)
        for node in sorted(c.nodes.values(), key=lambda n: n is primary):
            for name in programs():
                install(node, name, release(name))
            restart(c, node)
            site.writer.main.wait_commit(timeout=60)
            site.wait_whole()
        assert (c.epochs(), site.server(primary)) == before, "the primary was neither moved nor restarted"
        assert not any(map(was_recognized, c.nodes.values())), "the upgrade was taken for a revert"
        rows = site.check()

        with c.lab.replication_held(primary.machine):
            c.power_cut(primary.name)
        site.writer.main.wait_commit(timeout=60)
        assert site.check() > rows > 0
    except BaseException:
        print(site.story())
        raise
