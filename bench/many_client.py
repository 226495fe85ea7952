"""many_client.py INTERFACE OWN_ADDRESS MAC ADDRESS...: pings each address whenever that MAC speaks in its name, until it has
answered. Says the times of day of the first and the last first answer.

By frames of its own: Linux has room for a thousand neighbours in all namespaces together."""
import socket
import struct
import sys
import time

ALL, ARP, IPV4, IPV6 = 0x0003, 0x0806, 0x0800, 0x86dd
ICMP, ICMPV6 = 1, 58
ECHO, ECHO_REPLY, ECHO6, ECHO6_REPLY, ADVERTISEMENT = 8, 0, 128, 129, 136
SO_RCVBUFFORCE, SOL_PACKET, PACKET_IGNORE_OUTGOING = 33, 263, 23


def checksum(data):
    """RFC 1071"""
    return struct.pack("!H", 0xffff - (sum(struct.unpack("!%dH" % (len(data) // 2), data)) % 0xffff or 0xffff))


def ping(source, target):
    """(protocol, packet)"""
    rest = struct.pack("!HH", 1, 1)
    if len(target) == 4:
        head, tail = struct.pack("!BBHIBB", 0x45, 0, 28, 0, 64, ICMP), source + target
        kind = bytes([ECHO, 0])
        return IPV4, head + checksum(head + tail) + tail + kind + checksum(kind + rest) + rest
    kind = bytes([ECHO6, 0])
    pseudo = source + target + struct.pack("!II", 8, ICMPV6)
    return IPV6, struct.pack("!IHBB", 6 << 28, 8, ICMPV6, 64) + source + target + kind + checksum(pseudo + kind + rest) + rest


def meaning(protocol, packet):
    """(an address that is announced, one that answers); None for what it is not."""
    if protocol == ARP:
        return packet[14:18], None
    if protocol == IPV4 and packet[9] == ICMP and packet[20] == ECHO_REPLY:
        return None, packet[12:16]
    if protocol == IPV6 and packet[6] == ICMPV6:
        return packet[48:64] if packet[40] == ADVERTISEMENT else None, packet[8:24] if packet[40] == ECHO6_REPLY else None
    return None, None


def main(interface, own, mac, *addresses):
    family = socket.AF_INET6 if ":" in own else socket.AF_INET
    source, taker = socket.inet_pton(family, own), bytes.fromhex(mac.replace(":", ""))
    silent = {a: ping(source, a) for a in (socket.inet_pton(family, text) for text in addresses)}
    answers = []
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ALL)) as wire:
        wire.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
        wire.setsockopt(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)
        wire.bind((interface, ALL))
        print("ready", flush=True)
        while silent:
            packet, (_, protocol, _, _, sender) = wire.recvfrom(128)
            announced, answering = meaning(protocol, packet) if sender == taker else (None, None)
            if announced in silent:
                wire.sendto(silent[announced][1], (interface, silent[announced][0], 0, 0, taker))
            if silent.pop(answering, None):
                answers.append(time.time())
    print("answered %.4f %.4f" % (answers[0], answers[-1]))


main(*sys.argv[1:])
