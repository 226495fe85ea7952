/* Sends IPVS requests to the kernel over generic netlink, using libmnl. See ipvs.h. */
#include "director/ipvs/ipvs.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <linux/genetlink.h>
#include <linux/ip_vs.h>
#include <stdio.h>
#include <string.h>

#define REPLY_SIZE   32768 /* libmnl's recommended size for dumps; reduces system calls */
#define REQUEST_SIZE 512   /* the largest request, a service with all options, takes 200 bytes */
/* Maximum number of requests per batch. The error replies to a whole batch must fit in the socket's receive
 * buffer, or the kernel drops replies. */
#define BATCH_SIZE 128

#define ADDRESS_SIZE 16 /* size of union nf_inet_addr, for both address families */

static const uint32_t forward_flag[] = {
        [FORWARD_MASQ] = IP_VS_CONN_F_MASQ,
        [FORWARD_DIRECT] = IP_VS_CONN_F_DROUTE,
        [FORWARD_TUNNEL] = IP_VS_CONN_F_TUNNEL,
};

static const uint8_t tunnel_type[] = {
        [TUNNEL_IPIP] = IP_VS_CONN_F_TUNNEL_TYPE_IPIP,
        [TUNNEL_GUE] = IP_VS_CONN_F_TUNNEL_TYPE_GUE,
        [TUNNEL_GRE] = IP_VS_CONN_F_TUNNEL_TYPE_GRE,
};

static const uint16_t checksum_flag[] = {
        [TUNNEL_NO_CHECKSUM] = IP_VS_TUNNEL_ENCAP_FLAG_NOCSUM,
        [TUNNEL_CHECKSUM] = IP_VS_TUNNEL_ENCAP_FLAG_CSUM,
        [TUNNEL_REMOTE_CHECKSUM] = IP_VS_TUNNEL_ENCAP_FLAG_REMCSUM,
};

static void put_key_attributes(struct nlmsghdr *request, const struct lb_service_key *key)
{
        mnl_attr_put_u16(request, IPVS_SVC_ATTR_AF, key->family);
        if (key->mark) {
                mnl_attr_put_u32(request, IPVS_SVC_ATTR_FWMARK, key->mark);
                return;
        }
        mnl_attr_put_u16(request, IPVS_SVC_ATTR_PROTOCOL, key->protocol);
        mnl_attr_put(request, IPVS_SVC_ATTR_ADDR, ADDRESS_SIZE, key->ip.bytes);
        mnl_attr_put_u16(request, IPVS_SVC_ATTR_PORT, htons(key->port));
}

static void ipvs_put_service_key(struct nlmsghdr *request, const struct lb_service_key *key)
{
        struct nlattr *nest = mnl_attr_nest_start(request, IPVS_CMD_ATTR_SERVICE);

        put_key_attributes(request, key);
        mnl_attr_nest_end(request, nest);
}

/* Returns the persistence netmask in the kernel's format (ip_vs_ctl.c): a mask in network byte order for
 * IPv4, and a prefix length for IPv6. */
static uint32_t persistence_netmask(const struct virtual_service *s)
{
        if (s->key.family == AF_INET6)
                return s->mask_bits ? s->mask_bits : 128;
        return s->mask_bits ? htonl(UINT32_MAX << (32 - s->mask_bits)) : UINT32_MAX;
}

static void ipvs_put_service(struct nlmsghdr *request, const struct virtual_service *s)
{
        struct nlattr *nest = mnl_attr_nest_start(request, IPVS_CMD_ATTR_SERVICE);
        uint32_t flags = s->flags | (s->persistence_s ? IP_VS_SVC_F_PERSISTENT : 0);
        struct ip_vs_flags masked = {.flags = flags, .mask = SERVICE_FLAGS_MASK | IP_VS_SVC_F_PERSISTENT};

        put_key_attributes(request, &s->key);
        mnl_attr_put_strz(request, IPVS_SVC_ATTR_SCHED_NAME, s->scheduler);
        if (s->persistence_engine[0])
                mnl_attr_put_strz(request, IPVS_SVC_ATTR_PE_NAME, s->persistence_engine);
        mnl_attr_put(request, IPVS_SVC_ATTR_FLAGS, sizeof(masked), &masked);
        mnl_attr_put_u32(request, IPVS_SVC_ATTR_TIMEOUT, s->persistence_s);
        mnl_attr_put_u32(request, IPVS_SVC_ATTR_NETMASK, persistence_netmask(s));
        mnl_attr_nest_end(request, nest);
}

static void put_server_settings(struct nlmsghdr *request, const struct real_server *r)
{
        mnl_attr_put_u32(request, IPVS_DEST_ATTR_FWD_METHOD, forward_flag[r->forward]);
        mnl_attr_put_u32(request, IPVS_DEST_ATTR_WEIGHT, r->weight);
        if (r->forward == FORWARD_TUNNEL) {
                mnl_attr_put_u8(request, IPVS_DEST_ATTR_TUN_TYPE, tunnel_type[r->tunnel]);
                mnl_attr_put_u16(request, IPVS_DEST_ATTR_TUN_PORT, htons(r->tunnel_port));
                mnl_attr_put_u16(request, IPVS_DEST_ATTR_TUN_FLAGS, checksum_flag[r->checksum]);
        }
        mnl_attr_put_u32(request, IPVS_DEST_ATTR_U_THRESH, r->upper);
        mnl_attr_put_u32(request, IPVS_DEST_ATTR_L_THRESH, r->lower);
}

/* Appends the server's address and port and, unless `key_only` is set, its settings. */
static void ipvs_put_server(struct nlmsghdr *request, const struct real_server *r, bool key_only)
{
        struct nlattr *nest = mnl_attr_nest_start(request, IPVS_CMD_ATTR_DEST);

        mnl_attr_put_u16(request, IPVS_DEST_ATTR_ADDR_FAMILY, r->ip.family);
        mnl_attr_put(request, IPVS_DEST_ATTR_ADDR, ADDRESS_SIZE, r->ip.bytes);
        mnl_attr_put_u16(request, IPVS_DEST_ATTR_PORT, htons(r->port));
        if (!key_only)
                put_server_settings(request, r);
        mnl_attr_nest_end(request, nest);
}

/* Appends the attributes of a sync daemon. If `d` is NULL, appends only the role. */
static void ipvs_put_sync_daemon(struct nlmsghdr *request, enum sync_role role, const struct sync_daemon *d)
{
        struct nlattr *nest = mnl_attr_nest_start(request, IPVS_CMD_ATTR_DAEMON);

        mnl_attr_put_u32(request, IPVS_DAEMON_ATTR_STATE,
                         role == SYNC_MASTER ? IP_VS_STATE_MASTER : IP_VS_STATE_BACKUP);
        if (d) {
                mnl_attr_put_strz(request, IPVS_DAEMON_ATTR_MCAST_IFN, d->interface);
                mnl_attr_put_u32(request, IPVS_DAEMON_ATTR_SYNC_ID, d->id);
        }
        mnl_attr_nest_end(request, nest);
}

#define ATTRIBUTES_MAX 24 /* greater than any IPVS attribute type */

/* Stores the attributes that are nested in the message's attribute `type` in `by`, indexed by their types.
 * Unknown types are skipped. Returns false if the message has no such attribute. */
static bool parse_nested_attributes(const struct nlmsghdr *message, uint16_t type,
                                    const struct nlattr *by[static ATTRIBUTES_MAX])
{
        const struct nlattr *nest, *a;
        bool found = false;

        for (size_t i = 0; i < ATTRIBUTES_MAX; i++)
                by[i] = nullptr;
        mnl_attr_for_each (nest, message, sizeof(struct genlmsghdr)) {
                if (mnl_attr_get_type(nest) != type)
                        continue;
                found = true;
                mnl_attr_for_each_nested (a, nest) {
                        if (mnl_attr_get_type(a) < ATTRIBUTES_MAX)
                                by[mnl_attr_get_type(a)] = a;
                }
        }
        return found;
}

/* Returns the value of an integer attribute of any width, or 0 if the attribute is missing. */
static uint64_t get_integer(const struct nlattr *a)
{
        if (!a)
                return 0;
        switch (mnl_attr_get_payload_len(a)) {
        case 1: return mnl_attr_get_u8(a);
        case 2: return mnl_attr_get_u16(a);
        case 4: return mnl_attr_get_u32(a);
        case 8: return mnl_attr_get_u64(a);
        default: return 0;
        }
}

static void get_string(const struct nlattr *a, char *to, size_t size)
{
        size_t n = a ? mnl_attr_get_payload_len(a) : 0;

        if (n >= size)
                n = size - 1;
        if (n)
                memcpy(to, mnl_attr_get_payload(a), n);
        to[n] = '\0';
}

static struct ip get_ip(const struct nlattr *a, sa_family_t family)
{
        struct ip ip = {.family = family};

        if (a && mnl_attr_get_payload_len(a) >= ip_size(&ip))
                memcpy(ip.bytes, mnl_attr_get_payload(a), ip_size(&ip));
        return ip;
}

static struct traffic_counters get_traffic(const struct nlattr *nest)
{
        const struct nlattr *by[ATTRIBUTES_MAX] = {nullptr}, *a;

        if (nest)
                mnl_attr_for_each_nested (a, nest)
                        if (mnl_attr_get_type(a) < ATTRIBUTES_MAX)
                                by[mnl_attr_get_type(a)] = a;
        return (struct traffic_counters){
                .connections = get_integer(by[IPVS_STATS_ATTR_CONNS]),
                .packets_in = get_integer(by[IPVS_STATS_ATTR_INPKTS]),
                .packets_out = get_integer(by[IPVS_STATS_ATTR_OUTPKTS]),
                .bytes_in = get_integer(by[IPVS_STATS_ATTR_INBYTES]),
                .bytes_out = get_integer(by[IPVS_STATS_ATTR_OUTBYTES]),
                .connections_s = get_integer(by[IPVS_STATS_ATTR_CPS]),
                .bytes_in_s = get_integer(by[IPVS_STATS_ATTR_INBPS]),
                .bytes_out_s = get_integer(by[IPVS_STATS_ATTR_OUTBPS]),
        };
}

static uint8_t netmask_to_prefix_length(uint32_t mask, sa_family_t family)
{
        return (uint8_t)(family == AF_INET6 ? mask : (uint32_t)__builtin_popcount(mask));
}

/* Parses a virtual service. Returns false if the message contains no IPv4 or IPv6 service. */
static bool ipvs_parse_service(const struct nlmsghdr *message, struct virtual_service *ret_service)
{
        const struct nlattr *by[ATTRIBUTES_MAX];
        struct ip_vs_flags flags = {0};

        if (!parse_nested_attributes(message, IPVS_CMD_ATTR_SERVICE, by))
                return false;
        struct virtual_service s = {.key.family = (sa_family_t)get_integer(by[IPVS_SVC_ATTR_AF])};
        if (s.key.family != AF_INET && s.key.family != AF_INET6)
                return false;
        s.key.mark = (uint32_t)get_integer(by[IPVS_SVC_ATTR_FWMARK]);
        if (!s.key.mark) {
                s.key.protocol = (uint8_t)get_integer(by[IPVS_SVC_ATTR_PROTOCOL]);
                s.key.port = ntohs((uint16_t)get_integer(by[IPVS_SVC_ATTR_PORT]));
                s.key.ip = get_ip(by[IPVS_SVC_ATTR_ADDR], s.key.family);
        }
        get_string(by[IPVS_SVC_ATTR_SCHED_NAME], s.scheduler, sizeof(s.scheduler));
        get_string(by[IPVS_SVC_ATTR_PE_NAME], s.persistence_engine, sizeof(s.persistence_engine));
        const struct nlattr *f = by[IPVS_SVC_ATTR_FLAGS];
        if (f && mnl_attr_get_payload_len(f) == sizeof(flags))
                memcpy(&flags, mnl_attr_get_payload(f), sizeof(flags));
        s.flags = flags.flags & SERVICE_FLAGS_MASK;
        if (flags.flags & IP_VS_SVC_F_PERSISTENT)
                s.persistence_s = (uint32_t)get_integer(by[IPVS_SVC_ATTR_TIMEOUT]);
        s.mask_bits =
                netmask_to_prefix_length((uint32_t)get_integer(by[IPVS_SVC_ATTR_NETMASK]), s.key.family);
        const struct nlattr *wide = by[IPVS_SVC_ATTR_STATS64];
        s.traffic = get_traffic(wide ? wide : by[IPVS_SVC_ATTR_STATS]);
        *ret_service = s;
        return true;
}

static enum forward_method parse_forward_method(uint64_t flags, bool *ret_local)
{
        *ret_local = false;
        switch (flags & IP_VS_CONN_F_FWD_MASK) {
        case IP_VS_CONN_F_DROUTE: return FORWARD_DIRECT;
        case IP_VS_CONN_F_TUNNEL: return FORWARD_TUNNEL;
        case IP_VS_CONN_F_LOCALNODE: *ret_local = true; return FORWARD_DIRECT;
        default: return FORWARD_MASQ;
        }
}

static enum tunnel_checksum parse_checksum_mode(uint64_t flags)
{
        if (flags & IP_VS_TUNNEL_ENCAP_FLAG_REMCSUM)
                return TUNNEL_REMOTE_CHECKSUM;
        return flags & IP_VS_TUNNEL_ENCAP_FLAG_CSUM ? TUNNEL_CHECKSUM : TUNNEL_NO_CHECKSUM;
}

/* Parses a real server. `family` is the address family to assume if the message has none, as with old
 * kernels. Returns false if the message contains no IPv4 or IPv6 server. */
static bool ipvs_parse_server(const struct nlmsghdr *message, sa_family_t family,
                              struct real_server *ret_server)
{
        const struct nlattr *by[ATTRIBUTES_MAX];

        if (!parse_nested_attributes(message, IPVS_CMD_ATTR_DEST, by))
                return false;
        if (by[IPVS_DEST_ATTR_ADDR_FAMILY])
                family = (sa_family_t)get_integer(by[IPVS_DEST_ATTR_ADDR_FAMILY]);
        if (family != AF_INET && family != AF_INET6)
                return false;
        struct real_server r = {
                .ip = get_ip(by[IPVS_DEST_ATTR_ADDR], family),
                .port = ntohs((uint16_t)get_integer(by[IPVS_DEST_ATTR_PORT])),
                .weight = (uint32_t)get_integer(by[IPVS_DEST_ATTR_WEIGHT]),
                .upper = (uint32_t)get_integer(by[IPVS_DEST_ATTR_U_THRESH]),
                .lower = (uint32_t)get_integer(by[IPVS_DEST_ATTR_L_THRESH]),
                .active = (uint32_t)get_integer(by[IPVS_DEST_ATTR_ACTIVE_CONNS]),
                .inactive = (uint32_t)get_integer(by[IPVS_DEST_ATTR_INACT_CONNS]),
                .persistent = (uint32_t)get_integer(by[IPVS_DEST_ATTR_PERSIST_CONNS]),
        };
        r.forward = parse_forward_method(get_integer(by[IPVS_DEST_ATTR_FWD_METHOD]), &r.local);
        if (r.forward == FORWARD_TUNNEL) {
                uint64_t type = get_integer(by[IPVS_DEST_ATTR_TUN_TYPE]);
                r.tunnel = type == IP_VS_CONN_F_TUNNEL_TYPE_GUE   ? TUNNEL_GUE
                           : type == IP_VS_CONN_F_TUNNEL_TYPE_GRE ? TUNNEL_GRE
                                                                  : TUNNEL_IPIP;
                r.tunnel_port = ntohs((uint16_t)get_integer(by[IPVS_DEST_ATTR_TUN_PORT]));
                r.checksum = parse_checksum_mode(get_integer(by[IPVS_DEST_ATTR_TUN_FLAGS]));
        }
        const struct nlattr *wide = by[IPVS_DEST_ATTR_STATS64];
        r.traffic = get_traffic(wide ? wide : by[IPVS_DEST_ATTR_STATS]);
        *ret_server = r;
        return true;
}

static struct nlmsghdr *init_request(struct ipvs_client *ipvs, void *buffer, uint16_t type, uint8_t command,
                                     uint16_t flags)
{
        struct nlmsghdr *request = mnl_nlmsg_put_header(buffer);
        struct genlmsghdr *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));

        request->nlmsg_type = type;
        request->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
        request->nlmsg_seq = ++ipvs->sequence;
        head->cmd = command;
        head->version = IPVS_GENL_VERSION;
        return request;
}

/* Sends a request, and passes the replies to `on_message` until the acknowledgment or the end of the dump
 * arrives. */
static int execute_request(struct ipvs_client *ipvs, const struct nlmsghdr *request, mnl_cb_t on_message,
                           void *user)
{
        char reply[REPLY_SIZE];
        int r;

        if (mnl_socket_sendto(ipvs->socket, request, request->nlmsg_len) == -1)
                return -errno;
        do {
                ssize_t size = mnl_socket_recvfrom(ipvs->socket, reply, sizeof(reply));
                if (size == -1 && errno == EINTR) {
                        r = MNL_CB_OK;
                        continue;
                }
                if (size == -1)
                        return -errno;
                r = mnl_cb_run(reply, (size_t)size, request->nlmsg_seq, ipvs->port, on_message, user);
                if (r == MNL_CB_ERROR && errno == EPROTO)
                        r = MNL_CB_OK; /* Skip a reply to an earlier, abandoned request. */
        } while (r > MNL_CB_STOP);
        return r == MNL_CB_ERROR ? -errno : 0;
}

static int on_family_reply(const struct nlmsghdr *message, void *user)
{
        uint16_t *family = user;
        const struct nlattr *attribute;

        mnl_attr_for_each (attribute, message, sizeof(struct genlmsghdr))
                if (mnl_attr_get_type(attribute) == CTRL_ATTR_FAMILY_ID)
                        *family = mnl_attr_get_u16(attribute);
        return MNL_CB_OK;
}

int ipvs_open(struct ipvs_client *ipvs)
{
        char buffer[REQUEST_SIZE];
        int on = 1, error = 0;

        *ipvs = (struct ipvs_client){.socket = mnl_socket_open2(NETLINK_GENERIC, SOCK_CLOEXEC)};
        if (!ipvs->socket)
                return -errno;
        if (mnl_socket_bind(ipvs->socket, 0, MNL_SOCKET_AUTOPID) == -1)
                error = -errno;
        if (!error) {
                /* Keep error replies short. This is best effort: an old kernel always echoes the whole
                 * rejected request. */
                mnl_socket_setsockopt(ipvs->socket, NETLINK_CAP_ACK, &on, sizeof(on));
                ipvs->port = mnl_socket_get_portid(ipvs->socket);
                struct nlmsghdr *request =
                        init_request(ipvs, buffer, GENL_ID_CTRL, CTRL_CMD_GETFAMILY, NLM_F_ACK);
                mnl_attr_put_strz(request, CTRL_ATTR_FAMILY_NAME, IPVS_GENL_NAME);
                error = execute_request(ipvs, request, on_family_reply, &ipvs->family);
        }
        if (!error && !ipvs->family)
                error = -ENOENT;
        if (error)
                ipvs_close(ipvs);
        return error;
}

void ipvs_close(struct ipvs_client *ipvs)
{
        if (ipvs->socket)
                mnl_socket_close(ipvs->socket);
        ipvs->socket = nullptr;
}

static int on_service_reply(const struct nlmsghdr *message, void *user)
{
        struct lb_table *t = user;
        struct virtual_service s;

        if (!ipvs_parse_service(message, &s))
                return MNL_CB_OK; /* Skip a service of an unknown address family. */
        if (lb_table_add_service(t, &s))
                return MNL_CB_OK;
        errno = ENOMEM;
        return MNL_CB_ERROR;
}

int ipvs_read_services(struct ipvs_client *ipvs, struct lb_table *ret_table)
{
        char buffer[REQUEST_SIZE];
        int error;

        *ret_table = (struct lb_table){0};
        error = execute_request(ipvs,
                                init_request(ipvs, buffer, ipvs->family, IPVS_CMD_GET_SERVICE, NLM_F_DUMP),
                                on_service_reply, ret_table);
        if (!error && !lb_table_sort(ret_table, nullptr))
                error = -EINTR; /* A duplicate means that the table changed during the dump. */
        if (error)
                lb_table_free(ret_table);
        return error;
}

static int on_server_reply(const struct nlmsghdr *message, void *user)
{
        struct virtual_service *s = user;
        struct real_server r;

        if (!ipvs_parse_server(message, s->key.family, &r))
                return MNL_CB_OK;
        uint16_t port = r.port;
        if (lb_service_add_server(s, &r) == 0) {
                /* Keep the port that the kernel reported, even if lb_service_add_server() has changed it. */
                s->server[s->count - 1].port = port;
                return MNL_CB_OK;
        }
        errno = ENOMEM;
        return MNL_CB_ERROR;
}

int ipvs_read_servers(struct ipvs_client *ipvs, struct virtual_service *s)
{
        char buffer[REQUEST_SIZE];
        struct nlmsghdr *request = init_request(ipvs, buffer, ipvs->family, IPVS_CMD_GET_DEST, NLM_F_DUMP);
        int error;

        s->count = 0;
        ipvs_put_service_key(request, &s->key);
        error = execute_request(ipvs, request, on_server_reply, s);
        if (!error && !lb_service_sort_servers(s))
                error = -EINTR;
        if (error)
                s->count = 0;
        return error;
}

int ipvs_read_table(struct ipvs_client *ipvs, struct lb_table *ret_table)
{
        int error = ipvs_read_services(ipvs, ret_table);

        for (size_t i = 0; i < ret_table->count && !error; i++)
                error = ipvs_read_servers(ipvs, &ret_table->service[i]);
        if (error)
                lb_table_free(ret_table);
        return error;
}

static const uint8_t change_commands[] = {
        [CHANGE_SERVICE_ADD] = IPVS_CMD_NEW_SERVICE, [CHANGE_SERVICE_UPDATE] = IPVS_CMD_SET_SERVICE,
        [CHANGE_SERVER_ADD] = IPVS_CMD_NEW_DEST,     [CHANGE_SERVER_UPDATE] = IPVS_CMD_SET_DEST,
        [CHANGE_SERVER_REMOVE] = IPVS_CMD_DEL_DEST,  [CHANGE_SERVICE_REMOVE] = IPVS_CMD_DEL_SERVICE,
};

static void put_change(struct nlmsghdr *request, const struct lb_change *c)
{
        switch (c->type) {
        case CHANGE_SERVICE_ADD:
        case CHANGE_SERVICE_UPDATE: ipvs_put_service(request, c->service); break;
        case CHANGE_SERVICE_REMOVE: ipvs_put_service_key(request, &c->service->key); break;
        case CHANGE_SERVER_ADD:
        case CHANGE_SERVER_UPDATE:
        case CHANGE_SERVER_REMOVE:
                ipvs_put_service_key(request, &c->service->key);
                ipvs_put_server(request, c->server, c->type == CHANGE_SERVER_REMOVE);
                break;
        }
}

/* Writes a no-op request that asks for an acknowledgment. It is the last request of each batch, and its
 * acknowledgment tells execute_batch() that the batch is complete.
 *
 * Asking the last real request for an acknowledgment would not be enough. The kernel sends no reply to a
 * request that fails with EINTR (netlink_rcv_skb()), so the caller could wait forever. A request to stop a
 * sync daemon whose kernel thread has not run yet fails in that way. Returns the size of the request. */
static size_t put_batch_terminator(struct ipvs_client *ipvs, void *buffer)
{
        struct nlmsghdr *end = mnl_nlmsg_put_header(buffer);

        end->nlmsg_type = NLMSG_NOOP;
        end->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
        end->nlmsg_seq = ++ipvs->sequence;
        return end->nlmsg_len;
}

/* Sends the `count` latest requests, which take `size` bytes of `requests`, followed by the no-op from
 * put_batch_terminator(). Stores the error of each rejected request in `refused`, even if the call fails. */
static int execute_batch(struct ipvs_client *ipvs, char *requests, size_t size, size_t count, int *refused)
{
        uint32_t first = ipvs->sequence + 1 - (uint32_t)count;
        char reply[REPLY_SIZE];
        bool ended = false;

        assert(size <= count * REQUEST_SIZE);
        size += put_batch_terminator(ipvs, requests + size);
        if (mnl_socket_sendto(ipvs->socket, requests, size) == -1)
                return -errno;
        while (!ended) {
                int left = (int)mnl_socket_recvfrom(ipvs->socket, reply, sizeof(reply));
                if (left == -1 && errno == EINTR)
                        continue;
                if (left == -1)
                        return -errno;
                for (const struct nlmsghdr *m = (void *)reply; mnl_nlmsg_ok(m, left);
                     m = mnl_nlmsg_next(m, &left)) {
                        const struct nlmsgerr *answer = mnl_nlmsg_get_payload(m);
                        uint32_t i = m->nlmsg_seq - first;
                        if (m->nlmsg_type != NLMSG_ERROR || i > count)
                                continue; /* Skip leftovers of an earlier, abandoned request. */
                        ended |= i == count;
                        if (i < count && answer->error)
                                refused[i] = answer->error;
                }
        }
        return 0;
}

/* Sends `count` changes in one system call. The kernel replies only to those that it rejects. */
static int apply_change_batch(struct ipvs_client *ipvs, const struct lb_change *change, size_t count,
                              int *refused)
{
        char requests[(BATCH_SIZE + 1) * REQUEST_SIZE];
        size_t size = 0;

        for (size_t i = 0; i < count; i++) {
                struct nlmsghdr *request =
                        init_request(ipvs, requests + size, ipvs->family, change_commands[change[i].type], 0);
                put_change(request, &change[i]);
                size += request->nlmsg_len;
        }
        return execute_batch(ipvs, requests, size, count, refused);
}

int ipvs_apply_changes(struct ipvs_client *ipvs, const struct lb_change *change, size_t count,
                       ipvs_rejected_fn *on_refused, void *user)
{
        int error = 0;

        for (size_t done = 0; done < count && !error; done += BATCH_SIZE) {
                size_t n = count - done < BATCH_SIZE ? count - done : BATCH_SIZE;
                int refused[BATCH_SIZE] = {0};
                error = apply_change_batch(ipvs, change + done, n, refused);
                for (size_t i = 0; i < n; i++)
                        if (refused[i])
                                on_refused(user, &change[done + i], refused[i]);
        }
        return error;
}

const char *ipvs_explain_error(const struct lb_change *c, int error, char text[static IPVS_ERROR_SIZE])
{
        bool service = c->type == CHANGE_SERVICE_ADD || c->type == CHANGE_SERVICE_UPDATE;

        if (service && error == -ENOENT)
                snprintf(text, IPVS_ERROR_SIZE,
                         "the kernel has no scheduler '%s'; check the name, or install the module ip_vs_%s",
                         c->service->scheduler, c->service->scheduler);
        else if (error == -EEXIST)
                snprintf(
                        text, IPVS_ERROR_SIZE,
                        "another program has already added this virtual service or real server to the kernel's IPVS table; stop that program (such as keepalived or ldirectord)");
        else if (error == -ESRCH || error == -ENOENT)
                snprintf(
                        text, IPVS_ERROR_SIZE,
                        "another program has removed this virtual service or real server from the kernel's IPVS table; stop that program (such as keepalived or ldirectord)");
        else if (error == -EAFNOSUPPORT)
                snprintf(
                        text, IPVS_ERROR_SIZE,
                        "the kernel's IPVS does not support IPv6 (CONFIG_IP_VS_IPV6); use a kernel with that option, or set backend = nft");
        else if (error == -EPERM)
                snprintf(text, IPVS_ERROR_SIZE, "permission denied; IPVS requires root (CAP_NET_ADMIN)");
        else
                snprintf(text, IPVS_ERROR_SIZE, "%s", strerror(-error));
        return text;
}

/* Parses a sync daemon into the element of the array `user` that corresponds to its role. */
static int on_sync_daemon_reply(const struct nlmsghdr *message, void *user)
{
        const struct nlattr *by[ATTRIBUTES_MAX];
        struct sync_daemon *daemon = user;

        if (!parse_nested_attributes(message, IPVS_CMD_ATTR_DAEMON, by))
                return MNL_CB_OK;
        struct sync_daemon d = {
                .running = true,
                .id = (uint8_t)get_integer(by[IPVS_DAEMON_ATTR_SYNC_ID]),
        };
        get_string(by[IPVS_DAEMON_ATTR_MCAST_IFN], d.interface, sizeof(d.interface));
        uint64_t state = get_integer(by[IPVS_DAEMON_ATTR_STATE]);
        if (state == IP_VS_STATE_MASTER)
                daemon[SYNC_MASTER] = d;
        else if (state == IP_VS_STATE_BACKUP)
                daemon[SYNC_BACKUP] = d;
        return MNL_CB_OK;
}

int ipvs_read_sync_daemons(struct ipvs_client *ipvs, struct sync_daemon ret_daemon[static 2])
{
        char buffer[REQUEST_SIZE];

        memset(ret_daemon, 0, 2 * sizeof(*ret_daemon));
        return execute_request(ipvs,
                               init_request(ipvs, buffer, ipvs->family, IPVS_CMD_GET_DAEMON, NLM_F_DUMP),
                               on_sync_daemon_reply, ret_daemon);
}

static int send_sync_daemon_command(struct ipvs_client *ipvs, uint8_t command, enum sync_role role,
                                    const struct sync_daemon *d)
{
        char buffer[2 * REQUEST_SIZE];
        struct nlmsghdr *request = init_request(ipvs, buffer, ipvs->family, command, 0);
        int refused = 0;

        ipvs_put_sync_daemon(request, role, d);
        int error = execute_batch(ipvs, buffer, request->nlmsg_len, 1, &refused);
        return error ? error : refused;
}

int ipvs_start_sync_daemon(struct ipvs_client *ipvs, enum sync_role role, const struct sync_daemon *d)
{
        return send_sync_daemon_command(ipvs, IPVS_CMD_NEW_DAEMON, role, d);
}

int ipvs_stop_sync_daemon(struct ipvs_client *ipvs, enum sync_role role)
{
        return send_sync_daemon_command(ipvs, IPVS_CMD_DEL_DAEMON, role, nullptr);
}
