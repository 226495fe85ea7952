/* Resets the TCP connections of a virtual IP before haven-core removes it, so that waiting clients notice
 * immediately.
 *
 * Once the address is gone, this node cannot send anything for its connections, not even a reset. A client
 * that is waiting for a response would wait until its own timeout. The mechanism is that of `ss -K`:
 * SOCK_DESTROY in sock_diag(7). */

#include "net/address/tcp_reset.h"

#include <assert.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

/* The buffer size for one batch of about a hundred connections. The deadline is checked after each batch. */
#define SOCK_DIAG_REPLY_SIZE 16384
#define CONNECTED_TCP_STATES                                                                                 \
        (1u << TCP_ESTABLISHED | 1u << TCP_SYN_SENT | 1u << TCP_FIN_WAIT1 | 1u << TCP_FIN_WAIT2 |            \
         1u << TCP_CLOSE_WAIT | 1u << TCP_LAST_ACK | 1u << TCP_CLOSING)

/* destroy_listed_sockets() builds one SOCK_DESTROY request for each connection in a reply, in a buffer of the
 * reply's size. A request must therefore be no larger than one entry of the reply. */
static_assert(sizeof(struct inet_diag_req_v2) <= sizeof(struct inet_diag_msg), "orders fit where answers do");

struct reset_context {
        struct mnl_socket *list;
        struct mnl_socket *destroy; /* NULL if the connections are only counted. */
        const struct ip *peer;      /* NULL for all peers. */
        uint32_t states;
        uint16_t port; /* The local port of the last connection. */
        int closed;
        bool done;
        int error;
};

static struct mnl_socket *open_socket(void)
{
        struct mnl_socket *s = mnl_socket_open2(NETLINK_SOCK_DIAG, SOCK_CLOEXEC);

        if (s && mnl_socket_bind(s, 0, MNL_SOCKET_AUTOPID) == -1) {
                mnl_socket_close(s);
                return nullptr;
        }
        return s;
}

static struct inet_diag_req_v2 *put_sock_diag_request(struct nlmsghdr *message, uint16_t type, uint16_t flags)
{
        message->nlmsg_type = type;
        message->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
        struct inet_diag_req_v2 *r = mnl_nlmsg_put_extra_header(message, sizeof(*r));
        r->sdiag_protocol = IPPROTO_TCP;
        return r;
}

/* Adds a filter, in inet_diag bytecode, that selects the sockets whose local address is `local`. The program
 * is a single instruction, followed by its condition and then by the address. A socket that does not match is
 * rejected by a jump past the end of the program. */
static void put_local_address_filter(struct nlmsghdr *message, const struct ip *local)
{
        const size_t at = sizeof(struct inet_diag_bc_op) + sizeof(struct inet_diag_hostcond);
        const size_t size = at + ip_size(local);
        const struct inet_diag_bc_op op = {
                .code = INET_DIAG_BC_S_COND, .yes = (uint8_t)size, .no = (uint16_t)(size + 4)};
        const struct inet_diag_hostcond host = {
                .family = (uint8_t)local->family, .prefix_len = (uint8_t)(ip_size(local) * 8), .port = -1};
        uint8_t filter[sizeof(op) + sizeof(host) + sizeof(local->bytes)];

        memcpy(filter, &op, sizeof(op));
        memcpy(filter + sizeof(op), &host, sizeof(host));
        memcpy(filter + at, local->bytes, ip_size(local));
        mnl_attr_put(message, INET_DIAG_REQ_BYTECODE, size, filter);
}

static int request_socket_dump(struct mnl_socket *list, uint8_t family, const struct ip *local,
                               uint32_t states)
{
        alignas(struct nlmsghdr) char buffer[256];
        struct nlmsghdr *message = mnl_nlmsg_put_header(buffer);
        struct inet_diag_req_v2 *r = put_sock_diag_request(message, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP);

        r->sdiag_family = family;
        r->idiag_states = states;
        put_local_address_filter(message, local);
        return mnl_socket_sendto(list, message, message->nlmsg_len) == -1 ? -errno : 0;
}

static bool has_peer(const struct inet_diag_msg *found, const struct ip *peer)
{
        bool is_mapped = found->idiag_family != peer->family; /* ::ffff:a.b.c.d */

        return memcmp(&found->id.idiag_dst[is_mapped ? 3 : 0], peer->bytes, ip_size(peer)) == 0;
}

/* Closes the connections listed in one sock_diag reply. All SOCK_DESTROY requests are passed in one system
 * call, which returns when the kernel has sent all TCP resets. */
static void destroy_listed_sockets(struct reset_context *context, const char *reply, int left)
{
        alignas(struct nlmsghdr) char orders[SOCK_DIAG_REPLY_SIZE];
        size_t size = 0;

        for (const struct nlmsghdr *m = (const struct nlmsghdr *)reply; mnl_nlmsg_ok(m, left);
             m = mnl_nlmsg_next(m, &left)) {
                const struct inet_diag_msg *found = mnl_nlmsg_get_payload(m);
                if (m->nlmsg_type == NLMSG_ERROR)
                        context->error = ((const struct nlmsgerr *)mnl_nlmsg_get_payload(m))->error;
                context->done = context->done || m->nlmsg_type == NLMSG_ERROR || m->nlmsg_type == NLMSG_DONE;
                if (m->nlmsg_type != SOCK_DIAG_BY_FAMILY ||
                    (context->peer && !has_peer(found, context->peer)))
                        continue;
                context->port = ntohs(found->id.idiag_sport);
                struct nlmsghdr *order = mnl_nlmsg_put_header(orders + size);
                struct inet_diag_req_v2 *r = put_sock_diag_request(order, SOCK_DESTROY, 0);
                r->sdiag_family = found->idiag_family;
                r->id = found->id;
                size += order->nlmsg_len;
                context->closed++;
        }
        if (size > 0 && context->destroy && mnl_socket_sendto(context->destroy, orders, size) == -1)
                context->error = -errno;
}

static void reset_family_connections(struct reset_context *context, uint8_t family, const struct ip *local,
                                     instant until)
{
        alignas(struct nlmsghdr) char reply[SOCK_DIAG_REPLY_SIZE];

        context->list = open_socket();
        context->error =
                context->list ? request_socket_dump(context->list, family, local, context->states) : -errno;
        context->done = false;
        while (context->error == 0 && !context->done &&
               (context->destroy ? instant_before(instant_now(), until) : context->closed < TCP_COUNT_MAX)) {
                ssize_t size = mnl_socket_recvfrom(context->list, reply, sizeof(reply));
                if (size == -1 && errno != EINTR)
                        context->error = -errno;
                else if (size > 0)
                        destroy_listed_sockets(context, reply, (int)size);
        }
        if (context->list)
                mnl_socket_close(context->list); /* This discards the rest of the dump. */
}

static int visit_connections(struct reset_context *context, const struct ip *local, instant until)
{
        reset_family_connections(context, (uint8_t)local->family, local, until);
        /* IPv4 connections of dual-stack sockets are listed under AF_INET6. */
        if (context->error == 0 && local->family == AF_INET)
                reset_family_connections(context, AF_INET6, local, until);
        return context->closed == 0 ? context->error : context->closed;
}

int tcp_reset_connections(const struct ip *local, const struct ip *peer, instant until)
{
        struct reset_context s = {.destroy = open_socket(), .peer = peer, .states = CONNECTED_TCP_STATES};

        if (!s.destroy)
                return -errno;
        int closed = visit_connections(&s, local, until);
        mnl_socket_close(s.destroy);
        return s.error ? s.error : closed;
}

int tcp_count_connections(const struct ip *local, uint16_t *ret_port)
{
        struct reset_context s = {.states = CONNECTED_TCP_STATES | 1u << TCP_SYN_RECV};
        int count = visit_connections(&s, local, INSTANT_NEVER);

        *ret_port = s.port;
        return count < TCP_COUNT_MAX ? count : TCP_COUNT_MAX;
}

/* Asks the kernel to close a connection that cannot exist. The error ENOENT shows that the kernel supports
 * the operation. */
int tcp_reset_check_support(void)
{
        alignas(struct nlmsghdr) char buffer[SOCK_DIAG_REPLY_SIZE];
        struct nlmsghdr *message = mnl_nlmsg_put_header(buffer);
        struct inet_diag_req_v2 *r = put_sock_diag_request(message, SOCK_DESTROY, NLM_F_ACK);
        struct mnl_socket *s = open_socket();
        int error = 0;

        if (!s)
                return -errno;
        r->sdiag_family = AF_INET;
        if (mnl_socket_sendto(s, message, message->nlmsg_len) == -1 ||
            mnl_socket_recvfrom(s, buffer, sizeof(buffer)) == -1)
                error = -errno;
        else if (message->nlmsg_type == NLMSG_ERROR)
                error = ((const struct nlmsgerr *)mnl_nlmsg_get_payload(message))->error;
        mnl_socket_close(s);
        return error == -ENOENT ? 0 : error;
}
