"""Live migration of a real virtual machine: a libvirtd on each node, QEMU with software emulation, and heartbeat:VirtualDomain.

The guest has no disk. It runs the iPXE firmware of its network card, and downloads its boot script from the test. That download is the
TCP connection that must survive: the test sends one line of the script on each node, and the script then reports the lines that it ran."""
import contextlib
import fcntl
import glob
import os
import shutil
import socket
import struct
import termios

import pytest

from lab import wait_for
from lab.haven import NO_DEATH
from lab.rtnl import socket_in
from ocf_agents import AGENTS

DRIVERS = glob.glob("/usr/lib/*/libvirt/connection-driver/libvirt_driver_qemu.so")
pytestmark = pytest.mark.skipif(
    not (DRIVERS and os.path.isdir(AGENTS) and all(map(shutil.which, ("libvirtd", "virsh", "qemu-system-x86_64")))),
    reason="libvirt or QEMU is not installed; 'make deps-test-full' installs them")

DOMAIN = """<domain type='qemu'>
  <name>guest</name>
  <memory unit='MiB'>32</memory>
  <os><type arch='x86_64' machine='pc'>hvm</type><boot dev='network'/></os>
  <devices>
    <emulator>%s</emulator>
    <interface type='bridge'><source bridge='guests'/><mac address='52:54:00:77:00:01'/><model type='virtio'/></interface>
    <controller type='usb' model='none'/>
    <memballoon model='none'/>
  </devices>
</domain>
"""
# Everything that this script and libvirt write is private to the node. libvirtd requires that its default user exists.
SET_UP = """
mkdir /run/etc /run/etc.work /run/drivers /run/resource-agents
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc.work overlay /etc
printf '127.0.0.1 localhost\\n{hosts}' >/etc/hosts
: >/etc/resolv.conf
getent passwd libvirt-qemu || echo libvirt-qemu:x:64055:64055::/:/bin/false >>/etc/passwd
getent group libvirt-qemu || echo libvirt-qemu:x:64055: >>/etc/group
mkdir -p /etc/libvirt
mount -t tmpfs tmpfs /etc/libvirt
printf '%s\\n' listen_tls=0 listen_tcp=1 'auth_tcp="none"' 'auth_unix_rw="none"' 'auth_unix_ro="none"' \
    "host_uuid=\\"$(cat /proc/sys/kernel/random/uuid)\\"" >/etc/libvirt/libvirtd.conf
printf '%s\\n' 'user="root"' 'group="root"' 'security_driver="none"' 'stdio_handler="file"' 'namespaces=[]' 'cgroup_controllers=[]' \
    dynamic_ownership=0 remember_owner=0 >/etc/libvirt/qemu.conf
ln -s {driver} /run/drivers/
ip link add guests type bridge forward_delay 0
ip addr flush dev back
ip link set back master guests
ip addr add {back}/24 dev guests
ip link set guests up
"""
BLOCK_TRANSFER = "table ip transfer { chain input { type filter hook input priority 0; tcp dport 49152-49215 drop; }; }"


class BootServer:
    """A DHCP server and a web server for one guest, on the network `back`."""

    def __init__(self, lab, stack):
        client = lab.add_client(networks=("back",))
        self.stack, self.address, self.guest_address = stack, client.address["back"], lab.floating(net="back")
        self.dhcp = stack.enter_context(socket_in(client.netns_path, socket.AF_INET, socket.SOCK_DGRAM))
        self.dhcp.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        self.dhcp.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"back")
        self.dhcp.bind(("", 67))
        self.dhcp.setblocking(False)
        self.web = stack.enter_context(socket_in(client.netns_path, socket.AF_INET, socket.SOCK_STREAM))
        self.web.bind((self.address, 80))
        self.web.listen()
        self.web.setblocking(False)

    def answer_dhcp(self):
        """RFC 2131: an offer for a discovery, and an acknowledgment for a request. iPXE sends the message type as its first option."""
        request = self.dhcp.recv(1500)
        server = socket.inet_aton(self.address)
        reply = struct.pack("!B15s4s4s84s128s4s", 2, request[1:16], socket.inet_aton(self.guest_address), server, request[24:44],
                            b"http://%s/script" % self.address.encode(), request[236:240])
        options = bytes([53, 1, 2 if request[242] == 1 else 5, 54, 4, *server, 1, 4, 255, 255, 255, 0, 255])
        self.dhcp.sendto(reply + options, ("255.255.255.255", 68))

    def accept(self):
        """Returns the guest's next connection, and the path that it requests."""
        def poll():
            with contextlib.suppress(BlockingIOError):
                self.answer_dhcp()
            with contextlib.suppress(BlockingIOError):
                return self.stack.enter_context(self.web.accept()[0])

        connection = wait_for(poll, 120, "the guest connects", 0.02)
        connection.settimeout(60)
        with connection.makefile("rb") as request:
            return connection, request.readline().split()[1].decode()


class Guest:
    def __init__(self, cluster, lab, stack):
        domain = os.path.join(lab.directory, "guest.xml")
        with open(domain, "w", encoding="ascii") as f:
            f.write(DOMAIN % shutil.which("qemu-system-x86_64"))
        for name in ("alpha", "beta"):
            lab.add_node(name, mounts=["tmpfs:" + path for path in ("/var/lib", "/var/log", "/var/cache")])
        for machine in lab.nodes:
            machine.run("sh", "-ec", SET_UP.format(hosts="".join("%s %s\\n" % (m.address["front"], m.name) for m in lab.nodes),
                                                   driver=DRIVERS[0], back=machine.address["back"]))
            machine.serve("libvirtd", "env", "LIBVIRT_DRIVER_DIR=/run/drivers", "libvirtd", "--listen")
        for machine in lab.nodes:
            wait_for(lambda: self.virsh(machine, "capabilities").returncode == 0, 120, "libvirtd is ready on " + machine.name, 0.2)
        self.server = BootServer(lab, stack)
        self.c = cluster(nodes=3, timing=NO_DEATH, arbiter="none", service=None, groups=[
            "group vm {\n nodes = {alpha, beta}\n failback = manual\n"
            " ocf guest { agent = heartbeat:VirtualDomain  config = %s  hypervisor = \"qemu:///system\"  migration_transport = tcp\n"
            "  force_stop = true  live-migration = yes }\n}\n" % domain])
        self.c.start(wait=False)
        self.connection, path = self.server.accept()
        assert path == "/script"
        self.send("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n#!ipxe\n")
        self.c.wait_group("vm", "alpha")

    @staticmethod
    def virsh(machine, *words):
        return machine.run("virsh", "--quiet", "--connect", "qemu:///system", *words, check=False)

    def send(self, text):
        """Returns when the guest has acknowledged the text."""
        self.connection.sendall(text.encode())
        wait_for(lambda: struct.unpack("i", fcntl.ioctl(self.connection, termios.TIOCOUTQ, bytes(4))) == (0,), 60, "the guest receives")
        assert self.connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == 0

    def expect_on(self, node):
        self.c.wait_group("vm", node)
        assert [m.name for m in self.c.machines() if m.pids("qemu-system-x86_64")] == [node]
        assert self.virsh(self.c.machine(node), "domstate", "guest").stdout.strip() == "running"
        self.send("set nodes ${nodes}/%s\n" % node)

    def report(self):
        """Ends the download, and returns the nodes on which the guest has received a line."""
        self.send("imgfetch http://%s${nodes}\n" % self.server.address)
        self.connection.shutdown(socket.SHUT_WR)
        return self.server.accept()[1].split("/")[1:]


@pytest.fixture
def guest(cluster, lab):
    with contextlib.ExitStack() as stack:
        yield Guest(cluster, lab, stack)


def test_a_tcp_connection_survives_live_migrations(guest):
    guest.expect_on("alpha")
    assert "live migration from alpha" in guest.c.haven("move", "vm", "beta").stdout
    guest.expect_on("beta")
    assert guest.c["beta"].stop() == 0
    guest.expect_on("alpha")
    assert guest.report() == ["alpha", "beta", "alpha"]


def test_an_interrupted_migration_leaves_the_guest_on_the_source(guest):
    """The target already has a paused instance that waits for the transfer, and haven must remove that instance."""
    c = guest.c
    guest.expect_on("alpha")
    c.machine("beta").run("nft", "-f", "-", input=BLOCK_TRANSFER)
    c.haven("move", "vm", "beta", "--no-wait")
    wait_for(lambda: "paused" in guest.virsh(c.machine("beta"), "domstate", "guest").stdout, 60, "beta waits for the transfer", 0.2)
    c["alpha"].kill("core")
    wait_for(lambda: any("still running on alpha" in e["text"] for e in c["alpha"].events()), 60, "alpha keeps the guest")
    guest.expect_on("alpha")
    assert guest.report() == ["alpha", "alpha"]
