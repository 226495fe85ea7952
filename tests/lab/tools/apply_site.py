"""A cluster in which each node has its own configuration file, for the tests of `haven apply` and `haven edit`."""
import os

import pytest

from lab import tool
from lab.haven import CALM, Cluster, group_text, haven_program, run

ETC = "/run/site"  # on each machine, a file system of its own
CONFIG, KEY = ETC + "/haven.conf", ETC + "/key"


class Site(Cluster):
    """Each node keeps its configuration and its key on a disk that loses unsynced data in a power cut."""

    def __init__(self, lab, nodes=2, extra=""):
        names = ["alpha", "beta", "gamma"][:nodes]
        for name in names:
            lab.add_node(name).add_disk(ETC, mib=8)
        super().__init__(lab, nodes=names, timing={**CALM, "key": KEY}, arbiter="ping" if nodes == 2 else "none", service=None, extra=extra,
                         groups=[group_text("web", names, lab.floating(), failback="manual", first=self.process(7001, "app"))])
        run(haven_program(), "keygen", self.key_path)
        for name in names:
            with open(self.key_path, encoding="ascii") as f:
                self.write(name, f.read(), KEY, 0o600)

    @staticmethod
    def process(port, name):
        return 'process %s { command = "%s - %d" }' % (name, tool("echo"), port)

    def config_path(self, name):
        return CONFIG

    def configure(self, name, text=None):
        self.write(name, self.text if text is None else text)

    def write(self, name, text, path=CONFIG, mode=0o644):
        real = self.machine(name).path(path)
        os.makedirs(os.path.dirname(real), exist_ok=True)
        with open(real, "w", encoding="latin-1") as f:
            f.write(text)
            f.flush()
            os.fchmod(f.fileno(), mode)
            os.fsync(f.fileno())

    def read(self, name, path=CONFIG):
        with open(self.machine(name).path(path), encoding="latin-1") as f:
            return f.read()

    def command(self, name, *words):
        return haven_program(), "-s", self[name].socket, *words

    def run(self, name, *words, check=True):
        return self.machine(name).run(*self.command(name, *words), check=check)

    def apply(self, name, text, *options, check=True):
        self.write(name, text, "/run/new.conf")
        return self.run(name, "apply", *options, "/run/new.conf", check=check)

    def marked(self, number):
        """The configuration with a change that affects no group."""
        return self.text.replace("cluster lab {", "# change %d\ncluster lab {\n    start-wait = %dms" % (number, 10001 + number))

    def in_effect(self, name):
        with open(os.path.join(self[name].run_dir, "running.conf"), encoding="latin-1") as f:
            return f.read()

    def has(self, name, number):
        return self.read(name) == self.marked(number) and "start-wait = %dms" % (10001 + number) in self.in_effect(name)

    def all_have(self, number):
        return all(self.has(name, number) for name in self.nodes)

    def is_unchanged(self):
        return all(self.read(name) == self.text and "start-wait = 10s" in self.in_effect(name) for name in self.nodes)

    def app(self):
        """What changes if the group is interrupted."""
        group = self.wait_group("web")["groups"][0]
        return group["node"], group["epoch"], self.machine(group["node"]).pids("lab-echo")

    def fill(self, name, directory=ETC):
        """Large writes fail while single blocks are still free, so small files follow."""
        script = "mkdir $0/full; cd $0/full; cat /dev/zero >large; sync -f .; i=0; while echo x >$((i += 1)) && sync -f .; do :; done"
        self.machine(name).run("sh", "-c", script, directory, check=False)

    def free(self, name, directory=ETC):
        self.machine(name).run("rm", "-rf", directory + "/full")


@pytest.fixture
def site(request, lab):
    made = request.node.haven_clusters = []

    def make(**more):
        made.append(Site(lab, **more))
        made[-1].start()
        return made[-1]
    yield make
    for c in made:
        c.check_end()
