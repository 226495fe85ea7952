/* Opens the ICMP sockets that are used for pings, and computes the ICMP checksum. */
#include "monitor/check/icmp_socket.h"

#include <errno.h>
#include <linux/icmp.h>
#include <netinet/icmp6.h>
#include <string.h>
#include <sys/socket.h>

/* Size of the socket buffers. It holds more than 100 ms of replies at 50,000 requests per second. */
#define BUFFER_SIZE (8 * 1024 * 1024)

/* Filters a raw socket so that it receives only echo replies. */
static void set_echo_reply_filter(int fd, int family)
{
        struct icmp_filter v4 = {.data = ~(1U << ICMP_ECHOREPLY)};
        struct icmp6_filter v6;

        if (family == AF_INET) {
                setsockopt(fd, SOL_RAW, ICMP_FILTER, &v4, sizeof(v4));
                return;
        }
        ICMP6_FILTER_SETBLOCKALL(&v6);
        ICMP6_FILTER_SETPASS(ICMP6_ECHO_REPLY, &v6);
        setsockopt(fd, IPPROTO_ICMPV6, ICMP6_FILTER, &v6, sizeof(v6));
}

int icmp_socket_open(int family)
{
        int protocol = family == AF_INET6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP, size = BUFFER_SIZE;
        int fd = socket(family, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol);

        if (fd != -1)
                set_echo_reply_filter(fd, family);
        else
                fd = socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol);
        if (fd == -1)
                return -errno;
        /* Enlarge the buffers as far as the kernel permits. Smaller buffers are not an error. */
        if (setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof(size)) == -1)
                (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof(size));
        if (setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size)) == -1)
                (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
        return fd;
}

bool icmp_socket_is_raw(int fd)
{
        int type = 0;
        socklen_t size = sizeof(type);

        return getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) == 0 && type == SOCK_RAW;
}

bool icmp_parse_echo_reply(int family, bool raw, const uint8_t *bytes, size_t n, void *ret_echo, size_t size)
{
        /* A raw IPv4 socket includes the IP header, whose length is given in 32-bit words (RFC 791). */
        size_t skip = raw && family == AF_INET && n > 0 ? (size_t)(bytes[0] & 0x0f) * 4 : 0;

        if (n < skip + size)
                return false;
        memcpy(ret_echo, bytes + skip, size);
        uint8_t type = bytes[skip], code = bytes[skip + 1];
        return type == (family == AF_INET6 ? ICMP6_ECHO_REPLY : ICMP_ECHOREPLY) && code == 0;
}

uint16_t icmp_checksum(const void *message, size_t n)
{
        uint32_t sum = 0;

        for (size_t i = 0; i < n; i += sizeof(uint16_t)) {
                uint16_t word;
                memcpy(&word, (const uint8_t *)message + i, sizeof(word));
                sum += word;
        }
        while (sum >> 16 != 0)
                sum = (sum & 0xffff) + (sum >> 16);
        return (uint16_t)~sum;
}
