/* Socket options and binding for the UDP heartbeat links (udp_socket.h). */
#include "net/heartbeat/udp_socket.h"

#include "base/cleanup.h"
#include "base/net/vrf.h"

#include <assert.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/ipv6.h>
#include <net/if.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* The DSCP marking of heartbeats: class selector 6, network control (RFC 4594, section 3.2), which routers
 * and switches drop last. */
#define TRAFFIC_CLASS 0xc0
/* The highest priority that needs no privilege (socket(7)). It must be set after IP_TOS, which also changes
 * the priority. */
#define SOCKET_PRIORITY 6

static int set_option(int fd, int level, int name, int value)
{
        return setsockopt(fd, level, name, &value, sizeof(value)) == -1 ? -errno : 0;
}

static int set_common_options(int fd, sa_family_t family)
{
        bool v6 = family == AF_INET6;
        int level = v6 ? IPPROTO_IPV6 : IPPROTO_IP;
        int error = set_option(fd, level, v6 ? IPV6_TCLASS : IP_TOS, TRAFFIC_CLASS);

        if (!error)
                error = set_option(fd, SOL_SOCKET, SO_PRIORITY, SOCKET_PRIORITY);
        /* A heartbeat with the replicated state may exceed the MTU of a tunnel, and must then be fragmented
         * rather than dropped. IPv6 uses the same option value. */
        if (!error)
                error = set_option(fd, level, v6 ? IPV6_MTU_DISCOVER : IP_MTU_DISCOVER, IP_PMTUDISC_DONT);
        return error;
}

static int bind_to_address(int fd, const struct ip *ip, uint16_t port, unsigned scope)
{
        struct sockaddr_storage sa;
        socklen_t size = ip_to_sockaddr(ip, port, &sa);

        if (ip->family == AF_INET6)
                ((struct sockaddr_in6 *)&sa)->sin6_scope_id = scope;
        return bind(fd, (const struct sockaddr *)&sa, size) == -1 ? -errno : 0;
}

/* Returns the index of the interface that has the address, or a negative errno such as -EADDRNOTAVAIL. */
static int find_interface_index(const struct ip *ip)
{
        struct ifaddrs *all;
        int index = -EADDRNOTAVAIL;

        if (getifaddrs(&all) == -1)
                return -errno;
        for (const struct ifaddrs *a = all; a && index < 0; a = a->ifa_next) {
                struct ip here;
                if (!a->ifa_addr || a->ifa_addr->sa_family != ip->family)
                        continue;
                ip_from_sockaddr(a->ifa_addr, &here);
                if (ip_equal(&here, ip))
                        index = (int)if_nametoindex(a->ifa_name);
        }
        freeifaddrs(all);
        return index == 0 ? -ENODEV : index;
}

static bool is_ipv6_link_local(const struct ip *ip)
{
        return ip->family == AF_INET6 && ip_is_link_local(ip);
}

/* Binds a unicast socket. A link-local address is bound together with its interface, and the peers'
 * link-local addresses are then reached through that interface too (ipv6(7), sin6_scope_id). */
static int prepare_unicast(int fd, const struct udp_endpoint *p)
{
        bool v6 = p->local.family == AF_INET6;
        int level = v6 ? IPPROTO_IPV6 : IPPROTO_IP;
        int index = is_ipv6_link_local(&p->local) ? find_interface_index(&p->local) : 0;
        int error = index < 0 ? index : set_option(fd, level, v6 ? IPV6_FREEBIND : IP_FREEBIND, 1);

        if (!error)
                error = set_option(fd, level, v6 ? IPV6_RECVERR : IP_RECVERR, 1);
        return error ? error : bind_to_address(fd, &p->local, p->port, (unsigned)index);
}

/* Binds to the broadcast address, so that the socket receives no unicast packets. Other clusters may use the
 * same port; with SO_REUSEADDR, each socket gets its own copy of a broadcast. */
static int prepare_broadcast(int fd, const struct udp_endpoint *p)
{
        int error = set_option(fd, SOL_SOCKET, SO_BROADCAST, 1);

        if (!error)
                error = set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
        if (!error && !udp_address_is_local(&p->local))
                error = -EADDRNOTAVAIL;
        return error ? error : bind_to_address(fd, &p->group, p->port, 0);
}

/* Joins the multicast group. IP_MULTICAST_ALL is off, so that the socket receives nothing for groups that
 * other sockets on this machine have joined. IP_MULTICAST_LOOP is off, because no process on this machine
 * needs this node's packets. */
static int prepare_multicast4(int fd, const struct udp_endpoint *p)
{
        struct ip_mreqn group = {.imr_ifindex = find_interface_index(&p->local)};
        int error = group.imr_ifindex < 0 ? group.imr_ifindex : set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);

        memcpy(&group.imr_multiaddr, p->group.bytes, 4);
        memcpy(&group.imr_address, p->local.bytes, 4);
        if (!error)
                error = bind_to_address(fd, &p->group, p->port, 0);
        if (!error)
                error = set_option(fd, IPPROTO_IP, IP_MULTICAST_ALL, 0);
        if (!error)
                error = set_option(fd, IPPROTO_IP, IP_MULTICAST_LOOP, 0);
        if (!error)
                error = set_option(fd, IPPROTO_IP, IP_MULTICAST_TTL, p->ttl);
        if (!error && (setsockopt(fd, IPPROTO_IP, IP_MULTICAST_IF, &group, sizeof(group)) == -1 ||
                       setsockopt(fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, &group, sizeof(group)) == -1))
                error = -errno;
        return error;
}

static int prepare_multicast6(int fd, const struct udp_endpoint *p)
{
        int index = find_interface_index(&p->local);
        struct ipv6_mreq group = {.ipv6mr_interface = (unsigned)index};
        int error = index < 0 ? index : set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);

        memcpy(&group.ipv6mr_multiaddr, p->group.bytes, 16);
        if (!error)
                error = bind_to_address(fd, &p->group, p->port, (unsigned)index);
        if (!error)
                error = set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_ALL, 0);
        if (!error)
                error = set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, 0);
        if (!error)
                error = set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, p->ttl);
        if (!error)
                error = set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_IF, index);
        if (!error && setsockopt(fd, IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP, &group, sizeof(group)) == -1)
                error = -errno;
        return error;
}

static int prepare_socket(int fd, const struct udp_endpoint *p)
{
        if (p->type == LINK_UDP)
                return prepare_unicast(fd, p);
        if (p->type == LINK_BROADCAST)
                return prepare_broadcast(fd, p);
        return p->local.family == AF_INET6 ? prepare_multicast6(fd, p) : prepare_multicast4(fd, p);
}

/* Opens and binds one socket. `shares` means that an earlier socket of this link is already bound to the
 * address and port. */
static int open_socket(const struct udp_endpoint *p, bool shares)
{
        int fd = socket(p->local.family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd == -1)
                return -errno;
        int error = shares ? set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1) : 0;
        if (!error)
                error = set_common_options(fd, p->local.family);
        if (!error && !is_ipv6_link_local(&p->local) && vrf_bind(fd, p->vrf) == -1)
                error = -errno;
        if (!error)
                error = prepare_socket(fd, p);
        if (error) {
                close(fd);
                return error;
        }
        return fd;
}

/* The unicast sockets of a link need SO_REUSEADDR to share an address and port, but they must not share it
 * with other programs. The first socket is therefore bound without the option, so that it fails if the port
 * is in use. Once all sockets are open, the option is cleared again, so that no other program can bind to the
 * port. */
int udp_sockets_open(const struct udp_endpoint *p, int *fds, int n)
{
        int error = 0, opened = 0;

        assert(n == 1 || p->type == LINK_UDP);
        while (opened < n && !error) {
                fds[opened] = open_socket(p, opened > 0);
                if (fds[opened] < 0)
                        error = fds[opened];
                else if (++opened < n)
                        error = set_option(fds[opened - 1], SOL_SOCKET, SO_REUSEADDR, 1);
        }
        for (int i = 0; i < opened && error; i++)
                close(fds[i]);
        for (int i = 0; i < n && n > 1 && !error; i++)
                set_option(fds[i], SOL_SOCKET, SO_REUSEADDR, 0);
        return error;
}

/* The source address is set explicitly for each packet, because the kernel would otherwise use the first
 * address of the interface. */
int udp_socket_send_to_all(int fd, const struct udp_endpoint *p, const uint8_t *bytes, size_t n)
{
        struct sockaddr_storage to;
        union {
                struct cmsghdr align;
                char bytes[CMSG_SPACE(sizeof(struct in6_pktinfo))];
        } control = {0};
        struct iovec part = {.iov_base = (void *)bytes, .iov_len = n};
        struct msghdr m = {.msg_name = &to,
                           .msg_namelen = ip_to_sockaddr(&p->group, p->port, &to),
                           .msg_iov = &part,
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = sizeof(control)};
        struct cmsghdr *c = CMSG_FIRSTHDR(&m);

        if (p->local.family == AF_INET6) {
                struct in6_pktinfo source = {0};
                memcpy(&source.ipi6_addr, p->local.bytes, 16);
                *c = (struct cmsghdr){CMSG_LEN(sizeof(source)), IPPROTO_IPV6, IPV6_PKTINFO};
                memcpy(CMSG_DATA(c), &source, sizeof(source));
                m.msg_controllen = CMSG_SPACE(sizeof(source));
        } else {
                struct in_pktinfo source = {0};
                memcpy(&source.ipi_spec_dst, p->local.bytes, 4);
                *c = (struct cmsghdr){CMSG_LEN(sizeof(source)), IPPROTO_IP, IP_PKTINFO};
                memcpy(CMSG_DATA(c), &source, sizeof(source));
                m.msg_controllen = CMSG_SPACE(sizeof(source));
        }
        return sendmsg(fd, &m, MSG_NOSIGNAL) == -1 ? -errno : 0;
}

bool udp_socket_has_stale_interface(int fd, const struct ip *own)
{
        int bound = 0;
        socklen_t size = sizeof(bound);

        return is_ipv6_link_local(own) && getsockopt(fd, SOL_SOCKET, SO_BINDTOIFINDEX, &bound, &size) == 0 &&
               bound != find_interface_index(own);
}

bool udp_address_is_local(const struct ip *ip)
{
        auto_close int fd = socket(ip->family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        if (fd == -1)
                return true; /* The test cannot be made, so assume that the address exists. */
        vrf_bind(fd, vrf_for_local_address(ip));
        return bind_to_address(fd, ip, 0, 0) != -EADDRNOTAVAIL;
}
