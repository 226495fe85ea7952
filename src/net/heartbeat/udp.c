/* The medium for UDP links (medium.h): unicast, multicast and broadcast.
 *
 * A multicast or broadcast link has a single socket. A unicast link has one socket per peer,
 * for this reason: packets for a machine that is off wait in the kernel for ARP or neighbor discovery for up
 * to three seconds, and fill the socket's send buffer. With a shared socket, they would block the packets for
 * the running nodes (docs/internals/rules.md, rule 32). All sockets of a link have the same address and port,
 * because nodes identify senders by their address. If a socket cannot be opened, for example because this
 * node's address is missing, this is retried every second.
 *
 * Every packet names the one node that it is meant for, even on a multicast or broadcast link. The other
 * nodes receive it too, and transport.c drops it there. */
#include "base/cleanup.h"
#include "base/net/ip.h"
#include "base/net/vrf.h"
#include "base/text.h"
#include "config/config.h"
#include "config/node_overrides.h"
#include "net/heartbeat/medium.h"
#include "net/tcp/ipc.h"

#include <assert.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/errqueue.h>
#include <linux/filter.h>
#include <linux/ipv6.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Creates the sockets of unicast, multicast and broadcast links. See ip(7), ipv6(7) and udp(7).
 *
 * Every packet is sent from this node's own address on the link, by which the other nodes identify the
 * sender. */

struct udp_endpoint {
        enum link_type type;
        struct ip local;
        unsigned vrf;    /* the VRF of `local` (base/net/vrf.h) */
        struct ip group; /* the multicast group or broadcast address; unused for LINK_UDP */
        uint16_t port;
        int ttl; /* TTL of multicast packets */
};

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

/* haven-tcp uses the same port (net/tcp/link.h), and its traffic must not displace or delay heartbeats. The filter
 * sees the UDP header of 8 bytes. */
static void discard_datagrams_of_haven_tcp(int fd)
{
        struct sock_filter code[] = {
                BPF_STMT(BPF_LD | BPF_W | BPF_LEN, 0),
                BPF_JUMP(BPF_JMP | BPF_JGE, 8 + 4, 0, 3),
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 8),
                BPF_JUMP(BPF_JMP | BPF_JEQ, TCP_DATAGRAM_MAGIC, 0, 1),
                BPF_STMT(BPF_RET, 0),
                BPF_STMT(BPF_RET, UINT32_MAX),
        };
        const struct sock_fprog program = {ARRAY_SIZE(code), code};

        (void)setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program));
}

static int bind_to_address(int fd, const struct ip *ip, uint16_t port, unsigned scope)
{
        struct sockaddr_storage sa;
        socklen_t size = ip_to_sockaddr(ip, port, &sa);

        if (ip->family == AF_INET6)
                ((struct sockaddr_in6 *)&sa)->sin6_scope_id = scope;
        return bind(fd, (const struct sockaddr *)&sa, size) == -1 ? -errno : 0;
}

/* Returns whether this machine has the address. This separate test is needed because the errors of a socket
 * with IP_FREEBIND do not show it: the kernel returns EINVAL or ENETUNREACH both for a missing source address
 * and for a missing route. */
static bool udp_address_is_local(const struct ip *ip)
{
        auto_close int fd = socket(ip->family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        if (fd == -1)
                return true; /* The test cannot be made, so assume that the address exists. */
        vrf_bind(fd, vrf_for_local_address(ip));
        return bind_to_address(fd, ip, 0, 0) != -EADDRNOTAVAIL;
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
static int prepare_unicast(int fd, const struct udp_endpoint *endpoint)
{
        bool v6 = endpoint->local.family == AF_INET6;
        int level = v6 ? IPPROTO_IPV6 : IPPROTO_IP;
        int index = is_ipv6_link_local(&endpoint->local) ? find_interface_index(&endpoint->local) : 0;
        int error = index < 0 ? index : set_option(fd, level, v6 ? IPV6_FREEBIND : IP_FREEBIND, 1);

        if (!error)
                error = set_option(fd, level, v6 ? IPV6_RECVERR : IP_RECVERR, 1);
        return error ? error : bind_to_address(fd, &endpoint->local, endpoint->port, (unsigned)index);
}

/* Binds to the broadcast address, so that the socket receives no unicast packets. Other clusters may use the
 * same port; with SO_REUSEADDR, each socket gets its own copy of a broadcast. */
static int prepare_broadcast(int fd, const struct udp_endpoint *endpoint)
{
        int error = set_option(fd, SOL_SOCKET, SO_BROADCAST, 1);

        if (!error)
                error = set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
        if (!error && !udp_address_is_local(&endpoint->local))
                error = -EADDRNOTAVAIL;
        return error ? error : bind_to_address(fd, &endpoint->group, endpoint->port, 0);
}

/* Joins the multicast group. IP_MULTICAST_ALL is off, so that the socket receives nothing for groups that
 * other sockets on this machine have joined. IP_MULTICAST_LOOP is off, because no process on this machine
 * needs this node's packets. */
static int prepare_multicast4(int fd, const struct udp_endpoint *endpoint)
{
        struct ip_mreqn group = {.imr_ifindex = find_interface_index(&endpoint->local)};
        int error = group.imr_ifindex < 0 ? group.imr_ifindex : set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);

        memcpy(&group.imr_multiaddr, endpoint->group.bytes, 4);
        memcpy(&group.imr_address, endpoint->local.bytes, 4);
        if (!error)
                error = bind_to_address(fd, &endpoint->group, endpoint->port, 0);
        if (!error)
                error = set_option(fd, IPPROTO_IP, IP_MULTICAST_ALL, 0);
        if (!error)
                error = set_option(fd, IPPROTO_IP, IP_MULTICAST_LOOP, 0);
        if (!error)
                error = set_option(fd, IPPROTO_IP, IP_MULTICAST_TTL, endpoint->ttl);
        if (!error && (setsockopt(fd, IPPROTO_IP, IP_MULTICAST_IF, &group, sizeof(group)) == -1 ||
                       setsockopt(fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, &group, sizeof(group)) == -1))
                error = -errno;
        return error;
}

static int prepare_multicast6(int fd, const struct udp_endpoint *endpoint)
{
        int index = find_interface_index(&endpoint->local);
        struct ipv6_mreq group = {.ipv6mr_interface = (unsigned)index};
        int error = index < 0 ? index : set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);

        memcpy(&group.ipv6mr_multiaddr, endpoint->group.bytes, 16);
        if (!error)
                error = bind_to_address(fd, &endpoint->group, endpoint->port, (unsigned)index);
        if (!error)
                error = set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_ALL, 0);
        if (!error)
                error = set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, 0);
        if (!error)
                error = set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, endpoint->ttl);
        if (!error)
                error = set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_IF, index);
        if (!error && setsockopt(fd, IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP, &group, sizeof(group)) == -1)
                error = -errno;
        return error;
}

static int prepare_socket(int fd, const struct udp_endpoint *endpoint)
{
        if (endpoint->type == LINK_UDP)
                return prepare_unicast(fd, endpoint);
        if (endpoint->type == LINK_BROADCAST)
                return prepare_broadcast(fd, endpoint);
        return endpoint->local.family == AF_INET6 ? prepare_multicast6(fd, endpoint)
                                                  : prepare_multicast4(fd, endpoint);
}

/* Opens and binds one socket. `shares` means that an earlier socket of this link is already bound to the
 * address and port. */
static int open_socket(const struct udp_endpoint *endpoint, bool shares)
{
        auto_close int fd = socket(endpoint->local.family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd == -1)
                return -errno;
        discard_datagrams_of_haven_tcp(fd);
        int error = shares ? set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1) : 0;
        if (!error)
                error = set_common_options(fd, endpoint->local.family);
        if (!error && !is_ipv6_link_local(&endpoint->local) && vrf_bind(fd, endpoint->vrf) == -1)
                error = -errno;
        if (!error)
                error = prepare_socket(fd, endpoint);
        return error ? error : take_fd(&fd);
}

/* Opens `n` non-blocking sockets that are all bound to the same address and port. Each has its own send
 * buffer, and an incoming packet can arrive at any of them. `n` must be 1 except for LINK_UDP.
 *
 * Returns 0, or a negative errno with no socket open. -EADDRINUSE means that another program uses the address
 * and port. A unicast socket can be opened before this node has its address (IP_FREEBIND). Multicast,
 * broadcast and link-local sockets need the address to find the interface, and fail without it with
 * -EADDRNOTAVAIL or -ENODEV.
 *
 * The unicast sockets of a link need SO_REUSEADDR to share an address and port, but they must not share it
 * with other programs. The first socket is therefore bound without the option, so that it fails if the port
 * is in use. Once all sockets are open, the option is cleared again, so that no other program can bind to the
 * port. */
static int udp_sockets_open(const struct udp_endpoint *endpoint, int *fds, int n)
{
        int error = 0, opened = 0;

        assert(n == 1 || endpoint->type == LINK_UDP);
        while (opened < n && !error) {
                fds[opened] = open_socket(endpoint, opened > 0);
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

/* Sends a packet to the multicast group or broadcast address. Returns 0, or a negative errno.
 *
 * The source address is set explicitly for each packet, because the kernel would otherwise use the first
 * address of the interface. */
static int udp_socket_send_to_all(int fd, const struct udp_endpoint *endpoint, const uint8_t *bytes, size_t n)
{
        struct sockaddr_storage to;
        union {
                struct cmsghdr align;
                char bytes[CMSG_SPACE(sizeof(struct in6_pktinfo))];
        } control = {0};
        struct iovec part = {.iov_base = (void *)bytes, .iov_len = n};
        struct msghdr m = {.msg_name = &to,
                           .msg_namelen = ip_to_sockaddr(&endpoint->group, endpoint->port, &to),
                           .msg_iov = &part,
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = sizeof(control)};
        struct cmsghdr *c = CMSG_FIRSTHDR(&m);

        if (endpoint->local.family == AF_INET6) {
                struct in6_pktinfo source = {0};
                memcpy(&source.ipi6_addr, endpoint->local.bytes, 16);
                *c = (struct cmsghdr){CMSG_LEN(sizeof(source)), IPPROTO_IPV6, IPV6_PKTINFO};
                memcpy(CMSG_DATA(c), &source, sizeof(source));
                m.msg_controllen = CMSG_SPACE(sizeof(source));
        } else {
                struct in_pktinfo source = {0};
                memcpy(&source.ipi_spec_dst, endpoint->local.bytes, 4);
                *c = (struct cmsghdr){CMSG_LEN(sizeof(source)), IPPROTO_IP, IP_PKTINFO};
                memcpy(CMSG_DATA(c), &source, sizeof(source));
                m.msg_controllen = CMSG_SPACE(sizeof(source));
        }
        return sendmsg(fd, &m, MSG_NOSIGNAL) == -1 ? -errno : 0;
}

/* Returns whether the socket is bound to an interface that no longer has this node's link-local address. A
 * recreated interface is a different one, even if it has the same name. */
static bool udp_socket_has_stale_interface(int fd, const struct ip *own)
{
        int bound = 0;
        socklen_t size = sizeof(bound);

        return is_ipv6_link_local(own) && getsockopt(fd, SOL_SOCKET, SO_BINDTOIFINDEX, &bound, &size) == 0 &&
               bound != find_interface_index(own);
}

#define SOCKET_REOPEN_DELAY_MS 1000
/* Limits on what is read from one socket in one event loop iteration, so that a flood does not starve the
 * timers. */
#define ERRORS_PER_ITERATION  64
#define PACKETS_PER_ITERATION 8

struct udp_peer {
        struct ip ip; /* The peer's address on this link. The family is 0 if the peer is not on the link. */
        struct sockaddr_storage to;
        socklen_t to_size;
        int error;
        bool error_from_icmp; /* `error` came from ICMP, and only a packet from the peer clears it */
};

/* An open socket. It is allocated separately from struct udp_link, because libuv closes its handle
 * asynchronously. */
struct link_socket {
        uv_poll_t poll;
        struct udp_link *link;
        int fd;
        bool closed;
};

struct udp_link {
        struct udp_links *links;
        bool used;
        int index; /* index in config.link */
        struct udp_endpoint endpoint;
        bool open; /* false: the sockets could not be opened yet */
        /* For unicast, one socket per peer, indexed by node. A multicast or broadcast link has a single
         * socket, at this node's index. */
        struct link_socket *socket[NODES_MAX];
        int error; /* A local error that affects the whole link, as a negative errno, or 0. */
        struct udp_peer peer[NODES_MAX];
};

struct udp_links {
        struct medium medium;
        uv_loop_t *loop;
        struct medium_hooks hooks;
        int self;
        int node_count;
        struct udp_link link[LINKS_MAX]; /* indexed like config.link */
        uv_timer_t retry;
        int handles; /* open libuv handles; this structure is freed when the last one closes */
        bool freed;
        uint8_t buffer[]; /* The receive buffer, of hooks.max_size + 1 bytes. */
};

/* --- Error state of each direction --- */

static void set_local_link_error(struct udp_link *l, int error)
{
        if (l->error == error)
                return;
        l->error = error;
        if (l->links->hooks.on_error_change)
                l->links->hooks.on_error_change(l->links->hooks.user, MEDIUM_NODE_SELF, l->index, error);
}

static void set_peer_error(struct udp_link *l, int node, int error, bool from_network)
{
        struct udp_peer *p = &l->peer[node];

        p->error_from_icmp = from_network;
        if (p->error == error)
                return;
        p->error = error;
        if (l->links->hooks.on_error_change)
                l->links->hooks.on_error_change(l->links->hooks.user, node, l->index, error);
}

static int find_peer(const struct udp_link *l, const struct ip *ip)
{
        for (int i = 0; i < l->links->node_count; i++)
                if (l->peer[i].ip.family != 0 && ip_equal(&l->peer[i].ip, ip))
                        return i;
        return -1;
}

/* --- Receiving --- */

static void handle_icmp_error(struct udp_link *l, const struct ip *to, const struct sock_extended_err *e)
{
        const struct medium_hooks *hooks = &l->links->hooks;
        int node = find_peer(l, to);

        /* Ignore EMSGSIZE, which is not a fault of the link. The kernel has now learned the path MTU, and
         * fragments the next packet. */
        if (node == -1 || e->ee_errno == EMSGSIZE)
                return;
        if (e->ee_errno != ECONNREFUSED)
                set_peer_error(l, node, -(int)e->ee_errno, true);
        else if (hooks->on_unreachable)
                hooks->on_unreachable(hooks->user, node, l->index);
}

/* Reads one entry of the socket's error queue, and returns false if the queue is empty. Unlike the socket's
 * pending error, the entry names the packet's destination (ip(7), IP_RECVERR). */
static bool read_queued_error(const struct link_socket *sock)
{
        struct sockaddr_storage to;
        union {
                struct cmsghdr align;
                char bytes[512];
        } control;
        struct msghdr m = {.msg_name = &to,
                           .msg_namelen = sizeof(to),
                           .msg_control = &control,
                           .msg_controllen = sizeof(control)};
        struct ip ip;

        if (recvmsg(sock->fd, &m, MSG_ERRQUEUE) == -1)
                return false;
        ip_from_sockaddr((struct sockaddr *)&to, &ip);
        for (struct cmsghdr *c = CMSG_FIRSTHDR(&m); c; c = CMSG_NXTHDR(&m, c))
                if ((c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_RECVERR) ||
                    (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_RECVERR))
                        handle_icmp_error(sock->link, &ip, (const struct sock_extended_err *)CMSG_DATA(c));
        return true;
}

static void drain_error_queue(const struct link_socket *sock)
{
        int pending;
        socklen_t size = sizeof(pending);

        for (int i = 0; i < ERRORS_PER_ITERATION && !sock->closed && read_queued_error(sock); i++)
                ;
        /* Reading SO_ERROR clears it. A pending error would wake the event loop forever. */
        if (!sock->closed)
                getsockopt(sock->fd, SOL_SOCKET, SO_ERROR, &pending, &size);
}

/* Reads and delivers one packet. Returns false if none was available. */
static bool read_packet(const struct link_socket *sock)
{
        struct udp_link *l = sock->link;
        struct udp_links *u = l->links;
        struct sockaddr_storage from;
        socklen_t from_size = sizeof(from);
        struct ip ip;

        ssize_t n =
                recvfrom(sock->fd, u->buffer, u->hooks.max_size + 1, 0, (struct sockaddr *)&from, &from_size);
        if (n == -1)
                return false;
        instant received = instant_now();
        ip_from_sockaddr((struct sockaddr *)&from, &ip);
        int node = find_peer(l, &ip);
        if (node == -1) {
                if (u->hooks.on_rejected)
                        u->hooks.on_rejected(u->hooks.user, MEDIUM_NODE_NONE, l->index,
                                             PACKET_UNKNOWN_ADDRESS, &ip, received);
                return true;
        }
        if (node == u->self && l->endpoint.type != LINK_UDP)
                return true; /* This is the node's own multicast or broadcast. */
        if (l->peer[node].error_from_icmp)
                set_peer_error(l, node, 0, false);
        u->hooks.on_packet(u->hooks.user, node, l->index, &ip, u->buffer, (size_t)n, received);
        return true;
}

/* Handles a readable socket. Several packets are read per call, because a busy haven-core has long event loop
 * iterations and sends many messages in each. If it read only one packet per iteration, the replies would
 * pile up. The replies renew this node's lease, so the growing delay would eventually let the lease
 * expire. */
static void on_readable(uv_poll_t *poll, int status, int events)
{
        const struct link_socket *sock = poll->data;

        if (status < 0)
                drain_error_queue(sock);
        for (int i = 0; i < PACKETS_PER_ITERATION && !sock->closed && read_packet(sock); i++)
                ;
        /* Restart polling. A queued ICMP error raises POLLERR, after which libuv stops polling the socket. */
        if (status < 0 && !sock->closed)
                uv_poll_start(poll, UV_READABLE, on_readable);
}

/* --- Sockets --- */

static void on_socket_closed(uv_handle_t *handle);

static void close_socket(struct link_socket *sock)
{
        sock->closed = true;
        uv_close((uv_handle_t *)&sock->poll, on_socket_closed);
        close(sock->fd);
}

/* Starts polling the socket. Takes ownership of `fd`, and closes it on failure. */
static int start_polling_socket(struct udp_link *l, int fd, struct link_socket **ret_socket)
{
        struct link_socket *sock = calloc(1, sizeof(*sock));
        int error = sock ? uv_poll_init(l->links->loop, &sock->poll, fd) : -ENOMEM;

        if (error) {
                close(fd);
                free(sock);
                return error;
        }
        sock->link = l;
        sock->fd = fd;
        sock->poll.data = sock;
        l->links->handles++;
        error = uv_poll_start(&sock->poll, UV_READABLE, on_readable);
        assert(error == 0); /* uv_poll_start() fails only for a handle that is closing. */
        *ret_socket = sock;
        return 0;
}

/* Returns whether the link needs a socket in l->socket[node]. */
static bool needs_socket(const struct udp_link *l, int node)
{
        bool is_self = node == l->links->self;

        return l->endpoint.type == LINK_UDP ? l->peer[node].ip.family != 0 && !is_self : is_self;
}

static void link_close(struct udp_link *l)
{
        for (int i = 0; i < NODES_MAX; i++)
                if (l->socket[i]) {
                        close_socket(l->socket[i]);
                        l->socket[i] = nullptr;
                }
        l->open = false;
}

static int link_open(struct udp_link *l)
{
        int fds[NODES_MAX] = {0}, n = 0, taken = 0;

        for (int i = 0; i < l->links->node_count; i++)
                n += needs_socket(l, i);
        l->endpoint.vrf = vrf_for_local_address(&l->endpoint.local);
        int error = udp_sockets_open(&l->endpoint, fds, n);
        if (error)
                return error;
        for (int i = 0; i < l->links->node_count && !error; i++)
                if (needs_socket(l, i))
                        error = start_polling_socket(l, fds[taken++], &l->socket[i]);
        l->open = !error;
        if (!error)
                return 0;
        while (taken < n)
                close(fds[taken++]);
        link_close(l);
        return error;
}

static void on_reopen_timer(uv_timer_t *timer);

static void open_missing_sockets(struct udp_links *u)
{
        bool missing = false;

        for (int i = 0; i < LINKS_MAX && !u->freed; i++) {
                struct udp_link *l = &u->link[i];
                if (!l->used)
                        continue;
                if (!l->open)
                        set_local_link_error(l, link_open(l));
                missing = missing || !l->open;
        }
        if (missing && !u->freed)
                uv_timer_start(&u->retry, on_reopen_timer, SOCKET_REOPEN_DELAY_MS, 0);
}

static void on_reopen_timer(uv_timer_t *timer)
{
        open_missing_sockets(timer->data);
}

/* --- Creation and destruction --- */

static void link_init(struct udp_link *l, struct udp_links *u, int index, const struct config *config)
{
        const struct config_link *from = &config->link[index];
        const struct ip *own = config_link_local_ip(config, index, u->self);

        l->links = u;
        l->index = index;
        l->used = own != nullptr; /* No address: the link is not UDP, or this node is not on it. */
        if (!own)
                return;
        l->endpoint =
                (struct udp_endpoint){.type = from->type,
                                      .local = *own,
                                      .group = config_link_mcast_or_bcast_address(config, index, u->self),
                                      .port = config->port,
                                      .ttl = config->multicast_ttl};
        for (int i = 0; i < (int)config->node_count; i++) {
                const struct ip *ip = config_link_ip(config, index, i);
                if (!ip)
                        continue;
                l->peer[i].ip = *ip;
                l->peer[i].to_size = ip_to_sockaddr(ip, l->endpoint.port, &l->peer[i].to);
        }
}

static int udp_create(uv_loop_t *loop, const struct config *config, int self,
                      const struct medium_hooks *hooks, struct medium **ret_medium)
{
        struct udp_links *u = calloc(1, sizeof(*u) + hooks->max_size + 1);

        if (!u)
                return -ENOMEM;
        u->medium.ops = &medium_udp;
        u->loop = loop;
        u->hooks = *hooks;
        u->self = self;
        u->node_count = (int)config->node_count;
        for (int i = 0; i < (int)config->link_count; i++)
                link_init(&u->link[i], u, i, config);
        int error = uv_timer_init(loop, &u->retry);
        if (error) {
                free(u);
                return error;
        }
        u->handles = 1;
        u->retry.data = u;
        *ret_medium = &u->medium;
        open_missing_sockets(u);
        return 0;
}

static void unref_medium(struct udp_links *u)
{
        if (--u->handles == 0)
                free(u);
}

static void on_socket_closed(uv_handle_t *handle)
{
        struct link_socket *sock = handle->data;
        struct udp_links *u = sock->link->links;

        free(sock);
        unref_medium(u);
}

static void on_timer_closed(uv_handle_t *handle)
{
        unref_medium(handle->data);
}

static struct udp_links *to_udp_links(struct medium *m)
{
        assert(m->ops == &medium_udp);
        return (struct udp_links *)m;
}

static void udp_free(struct medium *m)
{
        struct udp_links *u = to_udp_links(m);

        u->freed = true;
        for (int i = 0; i < LINKS_MAX; i++)
                link_close(&u->link[i]);
        uv_close((uv_handle_t *)&u->retry, on_timer_closed);
}

/* --- Sending --- */

/* Sends one packet. Returns 0, or a negative errno. ICMP errors caused by earlier packets are not returned
 * here. */
static int send_to_peer(int fd, const struct udp_peer *p, const uint8_t *bytes, size_t n)
{
        const struct sockaddr *to = (const struct sockaddr *)&p->to;

        /* Try twice. The first sendto() may fail merely to report an ICMP error for an earlier packet, and
         * this packet is then not sent. That error is not lost: it is also in the socket's error queue, from
         * which on_readable() attributes it to the right peer. */
        if (sendto(fd, bytes, n, MSG_NOSIGNAL, to, p->to_size) != -1)
                return 0;
        if (sendto(fd, bytes, n, MSG_NOSIGNAL, to, p->to_size) != -1)
                return 0;
        return -errno;
}

/* Closes the link's sockets, schedules a retry, and returns `error`. When an interface disappears, so do the
 * socket's binding and multicast membership, and a new socket is needed when it returns. */
static int close_and_schedule_retry(struct udp_link *l, int error)
{
        link_close(l);
        uv_timer_start(&l->links->retry, on_reopen_timer, SOCKET_REOPEN_DELAY_MS, 0);
        set_local_link_error(l, error);
        return error;
}

static int send_multicast_or_broadcast(struct udp_link *l, const uint8_t *bytes, size_t n)
{
        int error = udp_socket_send_to_all(l->socket[l->links->self]->fd, &l->endpoint, bytes, n);

        if (error && error != -EAGAIN && error != -ENOBUFS)
                return close_and_schedule_retry(l, udp_address_is_local(&l->endpoint.local) ? error
                                                                                            : -EADDRNOTAVAIL);
        set_local_link_error(l, error);
        return error;
}

static int udp_send(struct medium *m, int node, int link, const uint8_t *bytes, size_t n)
{
        struct udp_links *u = to_udp_links(m);
        struct udp_link *l = &u->link[link];
        struct udp_peer *p = &l->peer[node];

        assert(node != u->self && l->used && p->ip.family != 0);
        if (!l->open)
                return l->error;
        if (vrf_for_local_address(&l->endpoint.local) !=
            l->endpoint.vrf) /* The address has entered or left a VRF. */
                return close_and_schedule_retry(l, -EADDRNOTAVAIL);
        if (l->endpoint.type != LINK_UDP)
                return send_multicast_or_broadcast(l, bytes, n);
        int error = send_to_peer(l->socket[node]->fd, p, bytes, n);
        if (error && udp_socket_has_stale_interface(l->socket[node]->fd, &l->endpoint.local))
                return close_and_schedule_retry(l, -EADDRNOTAVAIL);
        if (error && !udp_address_is_local(&l->endpoint.local)) {
                set_local_link_error(l, -EADDRNOTAVAIL);
                return -EADDRNOTAVAIL;
        }
        if (error == -EAGAIN && p->error_from_icmp)
                /* The send buffer is full of packets for a machine that does not respond. Keep reporting the
                 * ICMP error, which is the real cause. */
                return p->error;
        if (error) {
                set_peer_error(l, node, error, false);
                return error;
        }
        set_local_link_error(l, 0);
        if (!p->error_from_icmp)
                set_peer_error(l, node, 0, false);
        return 0;
}

static void udp_send_size_test(struct medium *m, int node, int link, const uint8_t *bytes, size_t n)
{
        struct udp_links *u = to_udp_links(m);
        const struct udp_link *l = &u->link[link];

        if (!l->open)
                return;
        if (l->endpoint.type == LINK_UDP)
                (void)send_to_peer(l->socket[node]->fd, &l->peer[node], bytes, n);
        else
                (void)udp_socket_send_to_all(l->socket[u->self]->fd, &l->endpoint, bytes, n);
}

static int udp_get_error(const struct medium *m, int node, int link)
{
        const struct udp_link *l = &to_udp_links((struct medium *)m)->link[link];

        return l->error ? l->error : l->peer[node].error;
}

const struct medium_ops medium_udp = {
        .link_types = 1U << LINK_UDP | 1U << LINK_MULTICAST | 1U << LINK_BROADCAST,
        .create = udp_create,
        .free = udp_free,
        .send = udp_send,
        .send_test = udp_send_size_test,
        .error = udp_get_error,
};
