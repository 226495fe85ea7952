"""Servers without systemd, for the simulated clock. A shell script does for havend what its unit would do."""
import os
import signal

from lab.haven import Cluster, Node, haven_program
from lab.server import Server

STOP_TIMEOUT = 100
UNIT = """trap 'stopping=1; kill $main' TERM
while :; do
    "$@" &
    main=$!
    wait $main
    status=$?
    [ -z "$stopping" ] || wait $main
    [ -z "$stopping" ] && [ $status != 2 ] && [ $status != 3 ] || exit 0
    sleep 0.1
done
"""


class PlainServer(Server):
    def __init__(self, lab, name):
        self.lab, self.name = lab, name
        self.root = os.path.join(lab.directory, name + "-disk")
        os.makedirs(self.root + "/usr/local")
        self.machine = lab.add_node(name, mounts=["bind:%s/usr/local:/usr/local" % self.root])

    def wait_up(self, timeout=None):
        """The machine has nothing to boot."""


class PlainNode(Node):
    def __init__(self, cluster, machine):
        super().__init__(cluster, machine)
        server = cluster.server[machine.name]
        self.sh, self.restart_network = server.sh, server.restart_network
        self.state_dir, self.wrap, self.is_stopping = "/var/lib/haven", ["sh", "-c", UNIT, "unit"], False

    def install(self):
        self.sh("mkdir " + self.state_dir)
        self.machine.run(haven_program(), "init", "-n", self.name, "--state-dir", self.state_dir)

    def start(self):
        if self.running() and self.is_stopping:
            self.daemon.wrapper.wait(STOP_TIMEOUT)
        if not self.running():
            self.is_stopping = False
            super().start()

    def begin_stop(self):
        if self.running() and not self.is_stopping:
            self.is_stopping = True
            self.daemon.signal(signal.SIGTERM)

    def begin_shutdown(self, command):
        self.begin_stop()

    def has_halted(self):
        if not self.running() and self.machine.powered:
            self.sh("sync -f /mnt /var/lib", check=False)
        return not self.running()

    def haven(self, *words, check=True, timeout=180):
        """Runs on the machine, because `haven apply` contacts the other nodes."""
        file = [self.cluster.config_path(self.name)] if words == ("check",) else []
        return self.machine.run(haven_program(), "-s", self.socket, *words, *file, check=check, timeout=timeout)


class PlainNodes(Cluster):
    node_kind = PlainNode

    def __init__(self, lab, names, product=None, **more):
        self.server = {name: PlainServer(lab, name) for name in names}
        super().__init__(lab, names, arbiter="none", service=None, **more)
        for node in self.nodes.values() if product else ():
            node.program = os.path.join(os.path.abspath(product), "bin", "havend")

    def power_on(self, name, start=False):
        return super().power_on(name, start)
