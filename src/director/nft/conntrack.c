/* Scans the kernel's conntrack table over netlink for haven-nft. See conntrack.h. */
#include "director/nft/conntrack.h"

#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "director/local_addresses.h"
#include "director/nft/digest.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <stdlib.h>
#include <string.h>

/* How long a connection without a reply counts. The director reads the counters more often. */
#define UNANSWERED_AGE_MAX_S 15

/* One direction of a connection (a conntrack tuple). */
struct conntrack_tuple {
        struct ip from, to;
        uint16_t from_port, to_port;
        uint8_t protocol;
};

struct conntrack_scan {
        /* `delete_socket` sends deletions while `socket` is reading the dump */
        struct mnl_socket *socket, *delete_socket;
        struct nft_server_connections *list;
        size_t count;
        long long handshake_timeout_s;
        struct local_addresses local;
};

static int compare_key_to_name(const void *name, const void *one)
{
        return strcmp(name, ((const struct nft_server_connections *)one)->name);
}

static int compare_prefix_to_name(const void *prefix, const void *one)
{
        return strncmp(prefix, ((const struct nft_server_connections *)one)->name, strlen(prefix));
}

/* Returns the service's server that has the port and an address in 127.0.0.0/8 or ::1, or NULL. */
static struct nft_server_connections *find_loopback_server(const struct conntrack_scan *scan,
                                                           const struct lb_service_key *key, uint16_t port)
{
        struct ip loopback;
        char prefix[NFT_OBJECT_NAME_SIZE];

        (void)ip_parse(key->ip.family == AF_INET ? "127.0.0.1" : "::1", &loopback);
        nft_server_name(key, &loopback, port, prefix);
        if (key->ip.family == AF_INET6)
                return bsearch(prefix, scan->list, scan->count, sizeof(*scan->list), compare_key_to_name);
        strrchr(prefix, '/')[-(int)strlen("0.0.1")] = '\0';
        struct nft_server_connections *c =
                bsearch(prefix, scan->list, scan->count, sizeof(*scan->list), compare_prefix_to_name);
        while (c && c > scan->list && text_starts_with(c[-1].name, prefix))
                c--;
        for (; c && c < scan->list + scan->count && text_starts_with(c->name, prefix); c++)
                if (text_ends_with(c->name, PATH_FORMAT("/%u", port)))
                        return c;
        return nullptr;
}

static void parse_ip(const struct nlattr *a, sa_family_t family, struct ip *to)
{
        to->family = family;
        if (mnl_attr_get_payload_len(a) == ip_size(to))
                memcpy(to->bytes, mnl_attr_get_payload(a), ip_size(to));
}

static void parse_tuple_addresses(const struct nlattr *nest, struct conntrack_tuple *ret_tuple)
{
        const struct nlattr *a;

        mnl_attr_for_each_nested (a, nest) {
                switch (mnl_attr_get_type(a)) {
                case CTA_IP_V4_SRC: parse_ip(a, AF_INET, &ret_tuple->from); break;
                case CTA_IP_V4_DST: parse_ip(a, AF_INET, &ret_tuple->to); break;
                case CTA_IP_V6_SRC: parse_ip(a, AF_INET6, &ret_tuple->from); break;
                case CTA_IP_V6_DST: parse_ip(a, AF_INET6, &ret_tuple->to); break;
                }
        }
}

static void parse_tuple_ports(const struct nlattr *nest, struct conntrack_tuple *ret_tuple)
{
        const struct nlattr *a;

        mnl_attr_for_each_nested (a, nest) {
                switch (mnl_attr_get_type(a)) {
                case CTA_PROTO_NUM: ret_tuple->protocol = mnl_attr_get_u8(a); break;
                case CTA_PROTO_SRC_PORT: ret_tuple->from_port = ntohs(mnl_attr_get_u16(a)); break;
                case CTA_PROTO_DST_PORT: ret_tuple->to_port = ntohs(mnl_attr_get_u16(a)); break;
                }
        }
}

static void parse_tuple(const struct nlattr *tuple, struct conntrack_tuple *ret_tuple)
{
        const struct nlattr *a;

        mnl_attr_for_each_nested (a, tuple) {
                if (mnl_attr_get_type(a) == CTA_TUPLE_IP)
                        parse_tuple_addresses(a, ret_tuple);
                else if (mnl_attr_get_type(a) == CTA_TUPLE_PROTO)
                        parse_tuple_ports(a, ret_tuple);
        }
}

static uint8_t parse_tcp_state(const struct nlattr *protocol_info)
{
        const struct nlattr *tcp, *a;

        mnl_attr_for_each_nested (tcp, protocol_info) {
                if (mnl_attr_get_type(tcp) != CTA_PROTOINFO_TCP)
                        continue;
                mnl_attr_for_each_nested (a, tcp) {
                        if (mnl_attr_get_type(a) == CTA_PROTOINFO_TCP_STATE)
                                return mnl_attr_get_u8(a);
                }
        }
        return TCP_CONNTRACK_NONE;
}

/* Deletes a conntrack entry. The client is not notified; it finds out when the next packet in either
 * direction matches no connection. */
static void delete_connection(struct conntrack_scan *scan, sa_family_t family, const struct nlattr *original,
                              const struct nlattr *zone)
{
        char buffer[512];
        struct nlmsghdr *request = mnl_nlmsg_put_header(buffer);
        struct nfgenmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));

        request->nlmsg_type = NFNL_SUBSYS_CTNETLINK << 8 | IPCTNL_MSG_CT_DELETE;
        request->nlmsg_flags = NLM_F_REQUEST;
        head->nfgen_family = (uint8_t)family;
        head->version = NFNETLINK_V0;
        mnl_attr_put(request, CTA_TUPLE_ORIG | NLA_F_NESTED, mnl_attr_get_payload_len(original),
                     mnl_attr_get_payload(original));
        if (zone)
                mnl_attr_put(request, CTA_ZONE, mnl_attr_get_payload_len(zone), mnl_attr_get_payload(zone));
        /* Errors are ignored, because the connection might already have ended by itself. */
        (void)mnl_socket_sendto(scan->delete_socket, request, request->nlmsg_len);
}

static int on_conntrack_entry(const struct nlmsghdr *message, void *user)
{
        struct conntrack_scan *scan = user;
        const struct nfgenmsg *head = mnl_nlmsg_get_payload(message);
        const struct nlattr *a, *original = nullptr, *zone = nullptr;
        struct conntrack_tuple asked = {0}, answered = {0};
        uint32_t status = 0, timeout_s = 0;
        uint8_t state = TCP_CONNTRACK_NONE;
        struct lb_service_key key = {0};
        char name[NFT_OBJECT_NAME_SIZE];

        mnl_attr_for_each (a, message, sizeof(*head)) {
                switch (mnl_attr_get_type(a)) {
                case CTA_TUPLE_ORIG:
                        original = a;
                        parse_tuple(a, &asked);
                        break;
                case CTA_TUPLE_REPLY: parse_tuple(a, &answered); break;
                case CTA_STATUS: status = ntohl(mnl_attr_get_u32(a)); break;
                case CTA_TIMEOUT: timeout_s = ntohl(mnl_attr_get_u32(a)); break;
                case CTA_PROTOINFO: state = parse_tcp_state(a); break;
                case CTA_ZONE: zone = a; break;
                }
        }
        if (!(status & IPS_NAT_MASK) || !original)
                return MNL_CB_OK;
        key.protocol = asked.protocol;
        if (status & IPS_DST_NAT) {
                key.ip = asked.to;
                key.port = asked.to_port;
                nft_server_name(&key, &answered.from, answered.from_port, name);
        } else {
                /* Only the source is translated. This happens after a failover, if the first packet that
                 * conntrack saw came from the real server. The original and reply directions are then
                 * swapped. */
                key.ip = answered.to;
                key.port = answered.to_port;
                nft_server_name(&key, &asked.from, asked.from_port, name);
        }
        struct nft_server_connections *c =
                bsearch(name, scan->list, scan->count, sizeof(*scan->list), compare_key_to_name);
        /* The rule of a loopback server redirects to an address of the interface on which the packet has arrived. */
        if (!c && status & IPS_DST_NAT &&
            (ip_is_loopback(&answered.from) || local_addresses_contain(&scan->local, &answered.from)))
                c = find_loopback_server(scan, &key, answered.from_port);
        if (!c)
                return MNL_CB_OK;
        c->unanswered += state == TCP_CONNTRACK_SYN_SENT && !(status & IPS_SEEN_REPLY) &&
                         scan->handshake_timeout_s - timeout_s <= UNANSWERED_AGE_MAX_S;
        if (c->flush)
                delete_connection(scan, (sa_family_t)head->nfgen_family, original, zone);
        else if (asked.protocol == IPPROTO_TCP ? state == TCP_CONNTRACK_ESTABLISHED
                                               : (status & IPS_SEEN_REPLY) != 0)
                c->active++;
        else
                c->inactive++;
        return MNL_CB_OK;
}

static int dump_connections(struct conntrack_scan *scan)
{
        char buffer[256];
        struct nlmsghdr *request = mnl_nlmsg_put_header(buffer);
        struct nfgenmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));

        request->nlmsg_type = NFNL_SUBSYS_CTNETLINK << 8 | IPCTNL_MSG_CT_GET;
        request->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
        request->nlmsg_seq = 1;
        head->nfgen_family = AF_UNSPEC;
        head->version = NFNETLINK_V0;
        return nft_netlink_query(scan->socket, request, on_conntrack_entry, scan);
}

static struct mnl_socket *open_netlink_socket(void)
{
        struct mnl_socket *s = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC);

        if (s && mnl_socket_bind(s, 0, MNL_SOCKET_AUTOPID) == -1) {
                mnl_socket_close(s);
                s = nullptr;
        }
        return s;
}

int nft_conntrack_scan(struct nft_server_connections *list, size_t count)
{
        struct conntrack_scan scan = {.socket = open_netlink_socket(),
                                      .delete_socket = open_netlink_socket(),
                                      .list = list,
                                      .count = count};

        scan.handshake_timeout_s =
                file_read_number("/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_syn_sent", 120);
        int error = scan.socket && scan.delete_socket ? 0 : -errno;

        (void)local_addresses_read(&scan.local); /* Only loopback servers depend on the list. */
        if (!error)
                error = dump_connections(&scan);
        local_addresses_free(&scan.local);
        if (scan.socket)
                mnl_socket_close(scan.socket);
        if (scan.delete_socket)
                mnl_socket_close(scan.delete_socket);
        return error;
}
