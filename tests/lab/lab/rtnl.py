"""Sets a link up or down at once: one netlink message, so that the instant of a cut is known to the millisecond."""
import ctypes
import os
import socket
import struct
import threading

RTM_NEWLINK = 16
NLM_F_REQUEST, NLM_F_ACK = 1, 4
NLMSG_ERROR = 2
IFF_UP = 1
CLONE_NEWNET = 0x40000000
libc = ctypes.CDLL(None, use_errno=True)


def enter_namespace(netns):
    """Moves the calling thread into the network namespace at the path `netns`."""
    fd = os.open(netns, os.O_RDONLY | os.O_CLOEXEC)
    try:
        if libc.setns(fd, CLONE_NEWNET) == -1:
            raise OSError(ctypes.get_errno(), "setns " + netns)
    finally:
        os.close(fd)


def socket_in(netns, *arguments):
    """A socket that belongs to the network namespace at the path `netns`."""
    result = []

    def make():
        # a thread of its own: only it changes its namespace
        try:
            enter_namespace(netns)
            result.append(socket.socket(*arguments))
        except OSError as error:
            result.append(error)

    thread = threading.Thread(target=make)
    thread.start()
    thread.join()
    if isinstance(result[0], OSError):
        raise result[0]
    return result[0]


class Rtnl:
    def __init__(self, netns):
        self.socket = socket_in(netns, socket.AF_NETLINK, socket.SOCK_RAW, 0)

    def link_set(self, index, up):
        body = struct.pack("=BxHiII", socket.AF_UNSPEC, 0, index, IFF_UP if up else 0, IFF_UP)
        self.socket.send(struct.pack("=IHHII", 16 + len(body), RTM_NEWLINK, NLM_F_REQUEST | NLM_F_ACK, 1, 0) + body)
        answer = self.socket.recv(4096)
        kind, error = struct.unpack_from("=H", answer, 4)[0], struct.unpack_from("=i", answer, 16)[0]
        if kind == NLMSG_ERROR and error != 0:
            raise OSError(-error, "link %d: %s" % (index, os.strerror(-error)))

    def close(self):
        self.socket.close()
