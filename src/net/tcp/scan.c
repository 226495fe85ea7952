/* Reads sock_diag(7), ctnetlink and /proc/net/ip_vs_conn. See scan.h. */
#include "net/tcp/scan.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/net/socket.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/inet_diag.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>

#define DUMP_BUFFER_SIZE  32768
#define CONNTRACK_TIMEOUT span_s(1)
#define CLOSING_STATES    (1U << TCP_FIN_WAIT1 | 1U << TCP_LAST_ACK | 1U << TCP_CLOSING)

struct scan {
        scan_fn *on_connection;
        void *user;
        uint8_t listening[(UINT16_MAX + 1) / 8]; /* A bit for each port. */
};

static bool read_dump(int fd, mnl_cb_t on_message, struct scan *scan)
{
        alignas(struct nlmsghdr) char buffer[DUMP_BUFFER_SIZE];
        int result = MNL_CB_OK;

        while (result == MNL_CB_OK) {
                ssize_t n = recv(fd, buffer, sizeof(buffer), 0);
                result = n > 0 ? mnl_cb_run(buffer, (size_t)n, 0, 0, on_message, scan) : MNL_CB_ERROR;
        }
        return result == MNL_CB_STOP;
}

/* The kernel lists the listening sockets first. They tell accepted connections from outgoing ones. */
static int on_socket(const struct nlmsghdr *m, void *user)
{
        const struct inet_diag_msg *s = mnl_nlmsg_get_payload(m);
        struct scan *scan = user;
        const struct connection id = {connection_pack_address(s->idiag_family, s->id.idiag_src),
                                      connection_pack_address(s->idiag_family, s->id.idiag_dst),
                                      ntohs(s->id.idiag_sport), ntohs(s->id.idiag_dport)};
        bool is_open = s->idiag_state == TCP_ESTABLISHED || s->idiag_state == TCP_CLOSE_WAIT;
        uint8_t *ports = &scan->listening[id.local_port / 8], bit = (uint8_t)(1U << id.local_port % 8);

        if (s->idiag_state == TCP_LISTEN)
                *ports |= bit;
        else if (CLOSING_STATES & 1U << s->idiag_state)
                scan->on_connection(scan->user, &id, SCAN_CLOSING);
        else
                scan->on_connection(scan->user, &id, is_open && *ports & bit ? SCAN_OBSERVABLE : 0);
        return MNL_CB_OK;
}

static bool scan_sockets(uint8_t family, struct scan *scan)
{
        auto_close int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
        const struct {
                struct nlmsghdr head;
                struct inet_diag_req_v2 body;
        } request = {
                {.nlmsg_len = sizeof(request),
                 .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                 .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
                {.sdiag_family = family,
                 .sdiag_protocol = IPPROTO_TCP,
                 .idiag_states = (1U << (TCP_CLOSING + 1)) - 1 - (1U << TCP_TIME_WAIT | 1U << TCP_CLOSE)}};

        return fd != -1 && send(fd, &request, sizeof(request), 0) != -1 && read_dump(fd, on_socket, scan);
}

/* Returns the attribute of that type among the `size` bytes of attributes at `payload`, or NULL. */
static const struct nlattr *find_attribute(const void *payload, size_t size, uint16_t type)
{
        const struct nlattr *attr;

        mnl_attr_for_each_payload (payload, size) {
                if (mnl_attr_get_type(attr) == type)
                        return attr;
        }
        return nullptr;
}

static const struct nlattr *find_nested(const struct nlattr *nest, uint16_t type)
{
        return nest ? find_attribute(mnl_attr_get_payload(nest), mnl_attr_get_payload_len(nest), type)
                    : nullptr;
}

/* Reads a conntrack tuple as one of packets from the client. Returns false unless its protocol is TCP. */
static bool parse_tuple(const struct nlattr *tuple, int family, struct connection *ret_id)
{
        const struct nlattr *ip = find_nested(tuple, CTA_TUPLE_IP),
                            *tcp = find_nested(tuple, CTA_TUPLE_PROTO),
                            *protocol = find_nested(tcp, CTA_PROTO_NUM),
                            *peer = find_nested(ip, family == AF_INET ? CTA_IP_V4_SRC : CTA_IP_V6_SRC),
                            *local = find_nested(ip, family == AF_INET ? CTA_IP_V4_DST : CTA_IP_V6_DST),
                            *peer_port = find_nested(tcp, CTA_PROTO_SRC_PORT),
                            *local_port = find_nested(tcp, CTA_PROTO_DST_PORT);

        if (!protocol || !peer || !local || !peer_port || !local_port ||
            mnl_attr_get_u8(protocol) != IPPROTO_TCP)
                return false;
        *ret_id =
                (struct connection){connection_pack_address(family, mnl_attr_get_payload(local)),
                                    connection_pack_address(family, mnl_attr_get_payload(peer)),
                                    ntohs(mnl_attr_get_u16(local_port)), ntohs(mnl_attr_get_u16(peer_port))};
        return true;
}

static int on_conntrack_entry(const struct nlmsghdr *m, void *user)
{
        const struct scan *scan = user;
        const struct nfgenmsg *head = mnl_nlmsg_get_payload(m);
        size_t size = mnl_nlmsg_get_payload_len(m) - sizeof(*head);
        const struct nlattr *bits = find_attribute(head + 1, size, CTA_STATUS),
                            *tcp = find_nested(find_attribute(head + 1, size, CTA_PROTOINFO),
                                               CTA_PROTOINFO_TCP),
                            *tcp_state = find_nested(tcp, CTA_PROTOINFO_TCP_STATE);
        uint32_t status = bits ? ntohl(mnl_attr_get_u32(bits)) : 0;
        /* An entry that is offloaded to a flowtable has no state. */
        uint8_t state = tcp_state ? mnl_attr_get_u8(tcp_state) : TCP_CONNTRACK_ESTABLISHED;
        bool is_inbound = status & IPS_DST_NAT;
        struct connection id;

        if (!(status & IPS_NAT_MASK) || state == TCP_CONNTRACK_TIME_WAIT || state == TCP_CONNTRACK_CLOSE)
                return MNL_CB_OK;
        /* If the real server of a director sends the first packet after a failover, the directions are swapped. */
        if (parse_tuple(find_attribute(head + 1, size, is_inbound ? CTA_TUPLE_ORIG : CTA_TUPLE_REPLY),
                        head->nfgen_family, &id))
                scan->on_connection(
                        scan->user, &id,
                        SCAN_FORWARDED |
                                (is_inbound && state == TCP_CONNTRACK_ESTABLISHED ? SCAN_OBSERVABLE : 0));
        return MNL_CB_OK;
}

static bool scan_conntrack(struct scan *scan)
{
        const struct tcp_report request = {.type = TCP_REPORT_NEEDS_CONNTRACK};
        char byte;

        /* A request would make the kernel load conntrack on a node that does not use it. */
        if (file_read_number("/proc/sys/net/netfilter/nf_conntrack_count", 0) == 0)
                return true;
        while (recv(TCP_CONNTRACK_FD, &byte, 1, MSG_DONTWAIT) > 0)
                ; /* Discard a dump that came too late for the previous scan. */
        return socket_set_timeout(TCP_CONNTRACK_FD, CONNTRACK_TIMEOUT) == 0 &&
               send(TCP_CORE_FD, &request, sizeof(request), MSG_NOSIGNAL) != -1 &&
               read_dump(TCP_CONNTRACK_FD, on_conntrack_entry, scan);
}

/* IPVS prints an IPv4 address as a hexadecimal number. */
static struct in6_addr parse_ipvs_address(const char *text)
{
        uint32_t ipv4 = htonl((uint32_t)strtoul(text, nullptr, 16));
        struct in6_addr ipv6;

        return inet_pton(AF_INET6, text, &ipv6) == 1 ? ipv6 : connection_pack_address(AF_INET, &ipv4);
}

static bool scan_ipvs(struct scan *scan)
{
        auto_fclose FILE *file = fopen("/proc/net/ip_vs_conn", "re");
        char line[512], peer[IP_TEXT_SIZE], local[IP_TEXT_SIZE], state[16];
        struct connection id;

        if (!file)
                return errno == ENOENT;
        while (fgets(line, sizeof(line), file)) {
                if (sscanf(line, "TCP %45s %hx %45s %hx %*s %*x %15s", peer, &id.peer_port, local,
                           &id.local_port, state) != 5)
                        continue;
                id.peer = parse_ipvs_address(peer);
                id.local = parse_ipvs_address(local);
                scan->on_connection(scan->user, &id,
                                    SCAN_FORWARDED |
                                            (strcmp(state, "ESTABLISHED") == 0 ? SCAN_OBSERVABLE : 0));
        }
        return !ferror(file); /* NOLINT(clang-analyzer-unix.Stream): auto_fclose closes it. */
}

bool scan_connections(scan_fn *on_connection, void *user)
{
        struct scan scan = {.on_connection = on_connection, .user = user};
        bool is_complete = scan_sockets(AF_INET, &scan);

        is_complete &= scan_sockets(AF_INET6, &scan);
        is_complete &= scan_conntrack(&scan);
        return scan_ipvs(&scan) && is_complete;
}
