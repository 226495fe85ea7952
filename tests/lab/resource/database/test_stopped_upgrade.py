"""A pair of the first release with a database and a mirror is upgraded while all nodes are stopped."""
import pytest

from databases_haven import ENGINES, GROUP, DatabaseStorm, make_server, missing
from lab import wait_for
from lab.haven import Cluster, group_text, haven_program, havend_program
from lab.tools import run
from lab.upgrades import earlier_build
from lab.witness import Witness
from mirror_site import PATIENCE, checksums

NAMES = ["alpha", "beta"]
FILES = "/mnt/www"
pytestmark = pytest.mark.memory


class OldPair(DatabaseStorm):
    """Release 780f060 runs on both nodes and on the witness."""

    def make_cluster(self, nodes):
        lab, engine, build = self.lab, ENGINES[self.engine], earlier_build("HAVEN_780F060_BUILD")
        for name in NAMES:
            machine = make_server(lab, self.engine, name)
            engine.install(machine, {})
            machine.add_disk("/mnt", mib=64)
            machine.run("mkdir", FILES)
        engine.use(lab.machines["alpha"])
        self.witness = Witness(lab)
        c = Cluster(lab, NAMES, arbiter=self.witness.arbiter(), service=None, groups=[
            group_text(GROUP, NAMES, lab.floating(), failback="manual", first="%s\nmirror %s { }" % (engine.resource, FILES))])
        for each in self.witness, *c.nodes.values():
            each.program = build + "/src/main/havend"
        run(haven_program(), "keygen", c.key_path)
        self.witness.serve("lab", c.key_path)
        self.witness.start()
        return c

    def files(self, name):
        return checksums(self.cluster.machine(name).path(FILES))

    def write_files(self, name):
        """Returns the checksums of all files when both nodes have the new ones."""
        owner = self.cluster.owner(GROUP)
        self.cluster.machine(owner).run("sh", "-ec", "cd %s; mkdir $0; echo text >$0/page; head -c 3M /dev/urandom >$0/image" % FILES, name)
        files = self.files(owner)
        wait_for(lambda: all(self.files(node) == files for node in NAMES), PATIENCE, "both nodes have the files", 0.3)
        return files


def test_stopped_pair_of_the_first_release_starts_with_all_its_data(lab):
    if missing("postgresql"):
        pytest.skip(missing("postgresql"))
    site = OldPair(lab, "postgresql", seed=1, nodes=2)
    c = site.cluster
    try:
        site.start()
        site.wait_whole()
        files, rows, primary = site.write_files("before"), site.check(), c.owner(GROUP)
        standby, = set(NAMES) - {primary}
        for name in standby, primary:
            assert c[name].stop() == 0
        site.witness.daemon.stop(60)

        for each in site.witness, *c.nodes.values():
            each.program = havend_program()
            each.start()
        c.wait_well(PATIENCE)
        site.writer.main.wait_commit(timeout=60)
        site.wait_whole()
        assert site.check() > rows > 0
        assert [site.files(name) for name in NAMES] == [files, files]

        files, other = site.write_files("after"), next(name for name in NAMES if name != c.owner(GROUP))
        c.move_when_fit(GROUP, other)
        site.writer.main.wait_commit(timeout=60)
        site.check_copies()
        assert site.files(other) == files
    except BaseException:
        print(site.story())
        raise
