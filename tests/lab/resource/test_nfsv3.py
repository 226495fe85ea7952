"""NFSv3 locks survive a switchover and a power cut. The client is a script with its own status monitor, because the host's
kernel may have no NFS client; tests/guest/test_nfs.py uses the real one."""
import shutil
import socket
import struct
import threading

import pytest

import shared_disks
from lab import wait_for
from lab.health import wait_healthy, wait_problem
from lab.nodes import sh
from lab.rtnl import socket_in
from lab.switch import Switch

pytestmark = pytest.mark.skipif(not all(map(shutil.which, ("ganesha.nfsd", "rpcbind", "rpc.statd"))),
                                reason="nfs-ganesha, rpcbind or nfs-common is not installed")
attach = shared_disks.attach

VIP, VIP6 = "10.77.0.150", "fd77::150"
GROUP = """group files {
    nodes = {alpha, beta}
    failback = manual
    filesystem /mnt/data { device = /run/disk }
    nfs home { export = /mnt/data/home  nfsv3 = yes  squash = none  lease = 10s  monitor-interval = 2s
               clients = {10.77.0.0/24, fd77::/64} }
    address %s/24 { device = front }
    address "%s/64" { device = front }
}
""" % (VIP, VIP6)
RPCBIND, NFS, MOUNT, NLM, STATD = 100000, 100003, 100005, 100021, 100024
PORTS = {NFS: 2049, MOUNT: 20048, NLM: 4045, STATD: 4046}
GRANTED, DENIED, GRACE_PERIOD = 0, 1, 4


def words(*numbers):
    return struct.pack(">%dI" % len(numbers), *numbers)


def opaque(data):
    return words(len(data)) + data + bytes(-len(data) % 4)


def get_opaque(data, at):
    return data[at + 4:at + 4 + struct.unpack_from(">I", data, at)[0]]


class Client:
    """Mounts the export and opens a file. `notified` collects the server's name and state from each SM_NOTIFY."""

    def __init__(self, machine, server):
        self.machine, self.server, self.notified, self.ended = machine, server, [], threading.Event()
        self.family = socket.AF_INET6 if ":" in server else socket.AF_INET
        monitor = socket_in(machine.netns_path, self.family, socket.SOCK_DGRAM)
        monitor.bind(("", 111))
        monitor.settimeout(0.2)
        threading.Thread(target=self.serve, args=(monitor,), daemon=True).start()
        machine.lab.stopping.append(self.ended.set)
        mounted = self.call(MOUNT, 3, 1, opaque(b"/mnt/data/home"))
        assert mounted[:4] == words(0), mounted
        created = self.call(NFS, 3, 8, opaque(get_opaque(mounted, 4)) + opaque(b"file") + words(0, 1, 0o644, 0, 0, 0, 0, 0))
        assert created[:8] == words(0, 1), created
        self.file = get_opaque(created, 8)

    def serve(self, monitor):
        """Is both rpcbind and the status monitor, on port 111."""
        with monitor:
            while not self.ended.is_set():
                try:
                    call, peer = monitor.recvfrom(512)
                except TimeoutError:
                    continue
                xid, _, _, program, version, procedure = struct.unpack_from(">6I", call)
                result = b"" if program == STATD else words(111) if version == 2 else opaque(b"::.0.111")
                monitor.sendto(words(xid, 1, 0, 0, 0, 0) + result, peer)
                if (program, procedure) == (STATD, 6):
                    self.notified.append((get_opaque(call, 40).decode(), call[-4:]))

    def call(self, program, version, procedure, arguments):
        request = words(1, 0, 2, program, version, procedure, 1, 20, 0, 0, 0, 0, 0, 0, 0) + arguments
        with socket_in(self.machine.netns_path, self.family, socket.SOCK_STREAM) as s:
            s.settimeout(60)
            s.connect((self.server, PORTS[program]))
            s.sendall(words(0x80000000 | len(request)) + request)
            with s.makefile("rb") as stream:
                reply = stream.read(struct.unpack(">I", stream.read(4))[0] & 0x7fffffff)
        assert reply[4:24] == words(1, 0, 0, 0, 0), reply
        return reply[24:]

    def lock(self, byte, reclaim=False):
        """Locks one byte exclusively without waiting, and returns the status."""
        name = self.machine.name.encode()
        lock = opaque(name) + opaque(self.file) + opaque(name) + words(1) + struct.pack(">2Q", byte, 1)
        return struct.unpack(">I", self.call(NLM, 4, 2, opaque(b"") + words(0, 1) + lock + words(reclaim, 1))[-4:])[0]

    def wait_notified(self, starts):
        """Until the server has announced so many different starts."""
        wait_for(lambda: len(set(self.notified)) >= starts, 60, "%s is notified" % self.machine.name)
        assert {name for name, _ in self.notified} == {self.server}

    def announce_reboot(self):
        self.call(STATD, 1, 6, opaque(self.machine.name.encode()) + words(3))


@pytest.fixture
def pair(lab, cluster, attach):
    """Not started. Only alpha runs rpcbind."""
    switch = Switch(lab)
    c = switch.cluster = cluster(arbiter="none", service=None, extra=switch.text(), groups=[GROUP])
    for name in c.nodes:
        sh(c, name, "mount -t tmpfs none /mnt; echo 127.0.0.1 localhost %s >/run/hosts; mount --bind /run/hosts /etc/hosts; "
                    "ln -s %s /run/disk" % (name, attach("disk", size="32M")))
    c.machine("alpha").start("rpcbind", "rpcbind", "-f")
    yield c
    switch.end()


def test_clients_keep_their_locks(lab, pair):
    c = pair
    c.start(wait=False)
    c.wait_group("files", "alpha", timeout=120)
    assert "rpcbind" in wait_problem(c, "nfs-locking-unavailable", node="beta")["cause"]
    c.machine("beta").start("rpcbind", "rpcbind", "-f")
    four, six, rival = Client(lab.add_client("four"), VIP), Client(lab.add_client("six"), VIP6), Client(lab.add_client("rival"), VIP)
    holders = list(enumerate((four, six)))
    for byte, client in holders:
        assert client.lock(byte) == GRANTED, "a server that has never had a client needs no grace period"
    wait_healthy(c)

    def reclaim(starts):
        for byte, client in holders:
            client.wait_notified(starts)
            assert rival.lock(byte) == GRACE_PERIOD
            assert client.lock(byte, reclaim=True) == GRANTED

    # The clients do not reclaim their locks before the second move.
    for starts, target in enumerate(("beta", "alpha"), 1):
        c.move_when_fit("files", target)
        four.wait_notified(starts)
        six.wait_notified(starts)
    reclaim(2)

    c.machine("alpha").kill(c.machine("alpha").pids("rpc.statd"))
    four.wait_notified(3)
    c.wait_group("files", "alpha")
    reclaim(3)

    c.power_cut("alpha")
    c.wait_group("files", "beta", names=["beta"], timeout=120)
    reclaim(4)
    wait_for(lambda: rival.lock(9) == GRANTED, 90, "the grace period ends", 1)
    wait_for(lambda: not sh(c, "beta", "ls /mnt/data/.nfs-home/v3notify"), 30, "the old records are removed")
    for byte, client in holders:
        assert rival.lock(byte) == DENIED
        client.announce_reboot()
        wait_for(lambda b=byte: rival.lock(b) == GRANTED, 30, "the lock of a rebooted client is released", 0.5)

    c.haven("stop", "files")
    wait_for(lambda: not any(map(c.machine("beta").pids, ("ganesha.nfsd", "rpc.statd", "haven-nfs"))), 60, "all daemons have exited")
