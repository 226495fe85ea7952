"""Searches the packets between the nodes for markers, as someone who has tapped the switch could."""
import socket
import struct
import threading

from .rtnl import socket_in

ETH_P_ALL, SO_RCVBUFFORCE, SOL_PACKET, PACKET_STATISTICS = 3, 33, 263, 6
# EtherType: the family, the offset of the protocol, and the offset and size of the source address, which the destination follows
HEADERS = {b"\x08\x00": (socket.AF_INET, 23, 26, 4), b"\x86\xdd": (socket.AF_INET6, 20, 22, 16)}


class Capture:
    """Runs from now on. The nodes must exist."""

    def __init__(self, lab, *markers):
        self.markers, self.found, self.esp_bytes, self.tcp_bytes = markers, set(), 0, 0
        self.addresses = {socket.inet_pton(family, address) for node in lab.nodes
                          for family, addresses in ((socket.AF_INET, node.address), (socket.AF_INET6, node.address6))
                          for address in addresses.values()}
        self.socket = socket_in("/run/netns/" + lab.room, socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL))
        self.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 512 << 20)
        self.socket.settimeout(0.1)
        self.ended, self.lock = threading.Event(), threading.Lock()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        lab.stopping.append(self.stop)

    def run(self):
        while not self.ended.is_set():
            try:
                frame, (_, _, direction, *_) = self.socket.recvfrom(1 << 17)
            except TimeoutError:
                continue
            if direction != socket.PACKET_OUTGOING and frame[12:14] in HEADERS:
                self.examine(frame)

    def examine(self, frame):
        _, protocol, source, size = HEADERS[frame[12:14]]
        if {frame[source:source + size], frame[source + size:source + 2 * size]} <= self.addresses:
            with self.lock:
                self.found |= {marker for marker in self.markers if marker.encode() in frame}
                self.esp_bytes += len(frame) * (frame[protocol] == socket.IPPROTO_ESP)
                self.tcp_bytes += len(frame) * (frame[protocol] == socket.IPPROTO_TCP)

    def take(self):
        """Returns the markers that were found since the last call."""
        _, dropped = struct.unpack("II", self.socket.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))
        assert not dropped, "the capture has missed %d packets" % dropped
        with self.lock:
            found, self.found = self.found, set()
        return found

    def stop(self):
        self.ended.set()
        self.thread.join()
        self.socket.close()
