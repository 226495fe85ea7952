/* Sockets for ICMP echo requests and replies (RFC 792, RFC 4443). A raw socket is used if the process has
 * CAP_NET_RAW. Otherwise a datagram socket is used, which net.ipv4.ping_group_range must permit. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Returns a non-blocking socket, or a negative errno. The socket remains usable after privileges are
 * dropped. */
[[nodiscard]] int icmp_socket_open(int family);
/* Returns true for a raw socket. A raw socket receives IPv4 packets with their IP header, and the caller
 * chooses the echo ID. */
bool icmp_socket_is_raw(int fd);
/* Returns the checksum (RFC 1071) of an ICMPv4 message whose checksum field is 0. The result is correct in
 * either byte order (RFC 1071, section 2 (B)), and trailing zeros do not affect it. `n` must be even. */
uint16_t icmp_checksum(const void *message, size_t n);
/* Copies the first `size` bytes of the ICMP message in a received packet. Returns false if the message is
 * shorter, or is not an echo reply. */
bool icmp_parse_echo_reply(int family, bool raw, const uint8_t *bytes, size_t n, void *ret_echo, size_t size);
