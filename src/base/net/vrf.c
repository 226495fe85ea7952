/* Looks up the VRF of an address with getifaddrs() and one rtnetlink request. See vrf.h. */
#include "base/net/vrf.h"

#include "base/instant.h"
#include "base/text.h"

#include <errno.h>
#include <ifaddrs.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <sys/poll.h>
#include <unistd.h>

#define CACHE_SIZE    16
#define CACHE_MAX_AGE span_s(1)
#define REPLY_SIZE    16384
#define NOT_FOUND     (-1L)

/* Returns false if the kernel has not loaded its VRF driver, which is the case on most machines. */
static bool may_have_vrfs(void)
{
        return access("/sys/module/vrf", F_OK) == 0 || access("/sys/module", F_OK) == -1;
}

static const struct rtattr *find_attribute(const struct rtattr *a, size_t size, unsigned type)
{
        for (long left = (long)size; RTA_OK(a, left); a = RTA_NEXT(a, left))
                if ((a->rta_type & ~NLA_F_NESTED) == type)
                        return a;
        return nullptr;
}

static bool is_vrf_kind(const struct rtattr *info, unsigned type)
{
        const struct rtattr *kind = info ? find_attribute(RTA_DATA(info), RTA_PAYLOAD(info), type) : nullptr;

        return kind && RTA_PAYLOAD(kind) == sizeof("vrf") &&
               memcmp(RTA_DATA(kind), "vrf", sizeof("vrf")) == 0;
}

static unsigned parse_vrf_from_reply(const struct nlmsghdr *reply, unsigned ifindex)
{
        const struct rtattr *first = IFLA_RTA(NLMSG_DATA(reply));
        const struct rtattr *info = find_attribute(first, IFLA_PAYLOAD(reply), IFLA_LINKINFO);
        const struct rtattr *master = find_attribute(first, IFLA_PAYLOAD(reply), IFLA_MASTER);
        uint32_t index = 0;

        if (is_vrf_kind(info, IFLA_INFO_KIND))
                return ifindex;
        if (master && RTA_PAYLOAD(master) == sizeof(index) && is_vrf_kind(info, IFLA_INFO_SLAVE_KIND))
                memcpy(&index, RTA_DATA(master), sizeof(index));
        return index;
}

static unsigned vrf_of_interface(const char *name)
{
        const struct {
                struct nlmsghdr head;
                struct ifinfomsg link;
        } request = {.head = {.nlmsg_len = sizeof(request),
                              .nlmsg_type = RTM_GETLINK,
                              .nlmsg_flags = NLM_F_REQUEST},
                     .link = {.ifi_index = (int)if_nametoindex(name)}};
        union {
                struct nlmsghdr head;
                char bytes[REPLY_SIZE];
        } reply;
        int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);

        if (fd == -1)
                return 0;
        /* The kernel queues its netlink reply before send() returns, so the nonblocking recv() finds it. */
        ssize_t n = send(fd, &request, sizeof(request), 0) == -1 ? -1 : recv(fd, &reply, sizeof(reply), 0);
        close(fd);
        if (n < (ssize_t)sizeof(request) || reply.head.nlmsg_len < sizeof(request) ||
            reply.head.nlmsg_len > (size_t)n || reply.head.nlmsg_type != RTM_NEWLINK)
                return 0;
        return parse_vrf_from_reply(&reply.head, (unsigned)request.link.ifi_index);
}

/* Matches `ip` against the interface address `a`, or against its whole subnet if `by_subnet` is set. Returns
 * the prefix length that was compared, or -1 if there is no match. */
static int matching_prefix_length(const struct ifaddrs *a, const struct ip *ip, bool by_subnet)
{
        struct ip here, mask;

        if (!a->ifa_addr || !a->ifa_netmask || a->ifa_addr->sa_family != ip->family)
                return -1;
        ip_from_sockaddr(a->ifa_addr, &here);
        ip_from_sockaddr(a->ifa_netmask, &mask);
        uint8_t bits = by_subnet ? ip_mask_bits(&mask) : (uint8_t)(8 * ip_size(ip));
        return ip_same_network(&here, ip, bits) ? bits : -1;
}

/* Returns the VRF of the interface whose address or subnet matches `ip` with the longest prefix, or
 * NOT_FOUND. Among equally good matches, the default VRF is preferred. */
static long find_vrf(const struct ip *ip, bool by_subnet)
{
        const char *asked = "";
        struct ifaddrs *all;
        long found = NOT_FOUND;
        unsigned vrf = 0;
        int best = 0;

        if (!may_have_vrfs() || getifaddrs(&all) == -1)
                return NOT_FOUND;
        for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
                int bits = matching_prefix_length(a, ip, by_subnet);
                if (bits < best)
                        continue;
                if (strcmp(a->ifa_name, asked) != 0)
                        vrf = vrf_of_interface(asked = a->ifa_name);
                if (found == NOT_FOUND || bits > best || vrf == 0)
                        found = vrf;
                best = bits;
        }
        freeifaddrs(all);
        return found;
}

static long find_vrf_cached(const struct ip *ip, bool by_subnet)
{
        static thread_local struct result {
                struct ip ip;
                bool by_subnet;
                long vrf;
                instant until;
        } cache[CACHE_SIZE];
        struct result *oldest = cache;
        instant now = instant_now();

        for (struct result *r = cache; r < cache + ARRAY_SIZE(cache); r++) {
                if (r->by_subnet == by_subnet && ip_equal(&r->ip, ip) && instant_before(now, r->until))
                        return r->vrf;
                if (instant_before(r->until, oldest->until))
                        oldest = r;
        }
        *oldest = (struct result){*ip, by_subnet, find_vrf(ip, by_subnet), instant_add(now, CACHE_MAX_AGE)};
        return oldest->vrf;
}

unsigned vrf_for_local_address(const struct ip *own)
{
        long vrf = own && own->family ? find_vrf_cached(own, false) : NOT_FOUND;

        return vrf == NOT_FOUND ? 0 : (unsigned)vrf;
}

unsigned vrf_for_destination(const struct ip *to, const struct ip *own)
{
        long vrf = find_vrf_cached(to, true);

        return vrf == NOT_FOUND ? vrf_for_local_address(own) : (unsigned)vrf;
}

int vrf_open_link_monitor(void)
{
        const struct sockaddr_nl links = {.nl_family = AF_NETLINK, .nl_groups = RTMGRP_LINK};
        int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);

        if (fd != -1 && bind(fd, (const struct sockaddr *)&links, sizeof(links)) == -1) {
                close(fd);
                return -1;
        }
        return fd;
}

bool vrf_wait_readable(int fd, int watch, const struct ip *own, unsigned vrf)
{
        struct pollfd p[] = {{.fd = fd, .events = POLLIN}, {.fd = watch, .events = POLLIN}};

        for (;;) {
                if (poll(p, ARRAY_SIZE(p), -1) == -1 || !p[1].revents)
                        return true;
                while (recv(watch, nullptr, 0, 0) != -1 || errno == ENOBUFS)
                        ;
                /* Bypass the cache, which might predate the interface change. */
                long now = find_vrf(own, false);
                if (now != NOT_FOUND && now != (long)vrf)
                        return false;
        }
}

int vrf_bind(int fd, unsigned vrf)
{
        int index = (int)vrf, bound = 0;
        socklen_t size = sizeof(bound);

        /* `ip vrf exec` creates sockets that are bound already, and binding again requires CAP_NET_RAW. */
        if (vrf == 0 || (getsockopt(fd, SOL_SOCKET, SO_BINDTOIFINDEX, &bound, &size) == 0 && bound == index))
                return 0;
        return setsockopt(fd, SOL_SOCKET, SO_BINDTOIFINDEX, &index, sizeof(index));
}

int vrf_send(int fd, unsigned vrf, const struct ip *from, const struct ip *to, const void *bytes, size_t size)
{
        struct in_pktinfo v4 = {.ipi_ifindex = (int)vrf};
        struct in6_pktinfo v6 = {.ipi6_ifindex = vrf};
        bool six = to->family == AF_INET6;
        size_t info_size = six ? sizeof(v6) : sizeof(v4);
        struct sockaddr_storage address;
        union {
                struct cmsghdr head;
                char bytes[CMSG_SPACE(sizeof(v6))];
        } control = {.bytes = {0}};
        struct iovec part = {.iov_base = (void *)bytes, .iov_len = size};
        const struct msghdr m = {.msg_name = &address,
                                 .msg_namelen = ip_to_sockaddr(to, 0, &address),
                                 .msg_iov = &part,
                                 .msg_iovlen = 1,
                                 .msg_control = vrf || from ? &control : nullptr,
                                 .msg_controllen = vrf || from ? CMSG_SPACE(info_size) : 0};

        if (from) {
                memcpy(&v4.ipi_spec_dst, from->bytes, sizeof(v4.ipi_spec_dst));
                memcpy(&v6.ipi6_addr, from->bytes, sizeof(v6.ipi6_addr));
        }
        control.head.cmsg_len = CMSG_LEN(info_size);
        control.head.cmsg_level = six ? IPPROTO_IPV6 : IPPROTO_IP;
        control.head.cmsg_type = six ? IPV6_PKTINFO : IP_PKTINFO;
        memcpy(control.bytes + CMSG_LEN(0), six ? (const void *)&v6 : (const void *)&v4, info_size);
        return sendmsg(fd, &m, MSG_DONTWAIT | MSG_NOSIGNAL) == -1 ? -errno : 0;
}
