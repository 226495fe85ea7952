/* Sends IPVS requests to the kernel over generic netlink, using libmnl. See ipvs.h. */
#include "resource/director/ipvs/ipvs.h"

#include "resource/director/ipvs/attributes.h"

#include <assert.h>
#include <errno.h>
#include <linux/genetlink.h>
#include <linux/ip_vs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REPLY_SIZE   32768 /* libmnl's recommended size for dumps; reduces system calls */
#define REQUEST_SIZE 512   /* the largest request, a service with all options, takes 200 bytes */
/* Maximum number of requests per batch. The error replies to a whole batch must fit in the socket's receive
 * buffer, or the kernel drops replies. */
#define BATCH_SIZE 128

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

        mnl_attr_for_each(attribute, message, sizeof(struct genlmsghdr)) if (mnl_attr_get_type(attribute) ==
                                                                             CTRL_ATTR_FAMILY_ID) *family =
                mnl_attr_get_u16(attribute);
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
        ipvs->socket = NULL;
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
        const struct virtual_service *twin;
        int error;

        *ret_table = (struct lb_table){0};
        error = execute_request(ipvs,
                                init_request(ipvs, buffer, ipvs->family, IPVS_CMD_GET_SERVICE, NLM_F_DUMP),
                                on_service_reply, ret_table);
        if (!error && !lb_table_sort(ret_table, &twin))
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

static uint8_t command_for_change(enum lb_change_type kind)
{
        static const uint8_t command[] = {
                [CHANGE_SERVICE_ADD] = IPVS_CMD_NEW_SERVICE, [CHANGE_SERVICE_UPDATE] = IPVS_CMD_SET_SERVICE,
                [CHANGE_SERVER_ADD] = IPVS_CMD_NEW_DEST,     [CHANGE_SERVER_UPDATE] = IPVS_CMD_SET_DEST,
                [CHANGE_SERVER_REMOVE] = IPVS_CMD_DEL_DEST,  [CHANGE_SERVICE_REMOVE] = IPVS_CMD_DEL_SERVICE,
        };

        return command[kind];
}

static void put_change(struct nlmsghdr *request, const struct lb_change *c)
{
        switch (c->type) {
        case CHANGE_SERVICE_ADD:
        case CHANGE_SERVICE_UPDATE: ipvs_put_service(request, c->service); break;
        case CHANGE_SERVICE_REMOVE: ipvs_put_service_key(request, &c->service->key); break;
        case CHANGE_SERVER_ADD:
        case CHANGE_SERVER_UPDATE:
                ipvs_put_service_key(request, &c->service->key);
                ipvs_put_server(request, c->server);
                break;
        case CHANGE_SERVER_REMOVE:
                ipvs_put_service_key(request, &c->service->key);
                ipvs_put_server_key(request, c->server);
                break;
        }
}

/* Writes a no-op request that asks for an acknowledgment. It is the last request of each batch, and its
 * acknowledgment tells execute_batch() that the batch is complete.
 *
 * Asking the last real request for an acknowledgment would not be enough. The kernel sends no reply to a
 * request that fails with EINTR (netlink_rcv_skb()), so the caller could wait forever. A request to stop a
 * sync daemon whose kernel thread has not run yet fails in that way. */
static void put_batch_terminator(struct ipvs_client *ipvs, void *buffer)
{
        struct nlmsghdr *end = mnl_nlmsg_put_header(buffer);

        end->nlmsg_type = NLMSG_NOOP;
        end->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
        end->nlmsg_seq = ++ipvs->sequence;
}

typedef void error_fn(void *user, size_t i, int error);

/* Sends a batch of `count` requests with consecutive sequence numbers from `first`, followed by the no-op
 * from put_batch_terminator(). Calls `on_error` with the index of each rejected request. */
static int execute_batch(struct ipvs_client *ipvs, struct mnl_nlmsg_batch *batch, uint32_t first,
                         size_t count, error_fn *on_error, void *user)
{
        char reply[REPLY_SIZE];
        bool ended = false;

        if (mnl_socket_sendto(ipvs->socket, mnl_nlmsg_batch_head(batch), mnl_nlmsg_batch_size(batch)) == -1)
                return -errno;
        while (!ended) {
                ssize_t size = mnl_socket_recvfrom(ipvs->socket, reply, sizeof(reply));
                if (size == -1 && errno == EINTR)
                        continue;
                if (size == -1)
                        return -errno;
                int left = (int)size;
                for (const struct nlmsghdr *m = (void *)reply; mnl_nlmsg_ok(m, left);
                     m = mnl_nlmsg_next(m, &left)) {
                        const struct nlmsgerr *answer = mnl_nlmsg_get_payload(m);
                        uint32_t i = m->nlmsg_seq - first;
                        if (m->nlmsg_type != NLMSG_ERROR || i > count)
                                continue; /* Skip leftovers of an earlier, abandoned request. */
                        ended |= i == count;
                        if (i < count && answer->error)
                                on_error(user, i, answer->error);
                }
        }
        return 0;
}

struct change_batch {
        const struct lb_change *change;
        ipvs_rejected_fn *on_refused;
        void *user;
};

static void on_change_rejected(void *user, size_t i, int error)
{
        const struct change_batch *batch = user;

        batch->on_refused(batch->user, &batch->change[i], error);
}

/* Sends `count` changes in one system call. The kernel replies only to those that it rejects. */
static int apply_change_batch(struct ipvs_client *ipvs, struct change_batch *p, size_t count)
{
        char requests[(BATCH_SIZE + 1) * REQUEST_SIZE];
        struct mnl_nlmsg_batch *batch = mnl_nlmsg_batch_start(requests, sizeof(requests));
        uint32_t first = ipvs->sequence + 1;

        if (!batch)
                return -ENOMEM;
        for (size_t i = 0; i < count; i++) {
                put_change(init_request(ipvs, mnl_nlmsg_batch_current(batch), ipvs->family,
                                        command_for_change(p->change[i].type), 0),
                           &p->change[i]);
                mnl_nlmsg_batch_next(batch);
        }
        put_batch_terminator(ipvs, mnl_nlmsg_batch_current(batch));
        bool fits = mnl_nlmsg_batch_next(batch);
        assert(fits);
        int error = execute_batch(ipvs, batch, first, count, on_change_rejected, p);
        mnl_nlmsg_batch_stop(batch);
        return error;
}

int ipvs_apply_changes(struct ipvs_client *ipvs, const struct lb_change *change, size_t count,
                       ipvs_rejected_fn *on_refused, void *user)
{
        int error = 0;

        for (size_t done = 0; done < count && !error; done += BATCH_SIZE) {
                struct change_batch batch = {.change = change + done, .on_refused = on_refused, .user = user};
                error = apply_change_batch(ipvs, &batch,
                                           count - done < BATCH_SIZE ? count - done : BATCH_SIZE);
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

static int on_sync_daemon_reply(const struct nlmsghdr *message, void *user)
{
        ipvs_parse_sync_daemon(message, user);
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

static void store_error(void *user, size_t i, int error)
{
        *(int *)user = error;
}

static int send_sync_daemon_command(struct ipvs_client *ipvs, uint8_t command, enum sync_role role,
                                    const struct sync_daemon *d)
{
        char requests[2 * REQUEST_SIZE];
        struct mnl_nlmsg_batch *batch = mnl_nlmsg_batch_start(requests, sizeof(requests));
        uint32_t first = ipvs->sequence + 1;
        int refused = 0;

        if (!batch)
                return -ENOMEM;
        ipvs_put_sync_daemon(init_request(ipvs, mnl_nlmsg_batch_current(batch), ipvs->family, command, 0),
                             role, d);
        mnl_nlmsg_batch_next(batch);
        put_batch_terminator(ipvs, mnl_nlmsg_batch_current(batch));
        mnl_nlmsg_batch_next(batch);
        int error = execute_batch(ipvs, batch, first, 1, store_error, &refused);
        mnl_nlmsg_batch_stop(batch);
        return error ? error : refused;
}

int ipvs_start_sync_daemon(struct ipvs_client *ipvs, enum sync_role role, const struct sync_daemon *d)
{
        return send_sync_daemon_command(ipvs, IPVS_CMD_NEW_DAEMON, role, d);
}

int ipvs_stop_sync_daemon(struct ipvs_client *ipvs, enum sync_role role)
{
        return send_sync_daemon_command(ipvs, IPVS_CMD_DEL_DAEMON, role, NULL);
}

static int on_info_reply(const struct nlmsghdr *message, void *user)
{
        struct ipvs_info *info = user;
        const struct nlattr *a;

        mnl_attr_for_each(a, message, sizeof(struct genlmsghdr))
        {
                if (mnl_attr_get_type(a) == IPVS_INFO_ATTR_VERSION)
                        info->version = mnl_attr_get_u32(a);
                else if (mnl_attr_get_type(a) == IPVS_INFO_ATTR_CONN_TAB_SIZE)
                        info->connection_table_size = mnl_attr_get_u32(a);
        }
        return MNL_CB_OK;
}

int ipvs_get_info(struct ipvs_client *ipvs, struct ipvs_info *ret_info)
{
        char buffer[REQUEST_SIZE];

        *ret_info = (struct ipvs_info){0};
        return execute_request(ipvs, init_request(ipvs, buffer, ipvs->family, IPVS_CMD_GET_INFO, NLM_F_ACK),
                               on_info_reply, ret_info);
}

static int on_timeouts_reply(const struct nlmsghdr *message, void *user)
{
        struct ipvs_timeouts *t = user;
        const struct nlattr *a;

        mnl_attr_for_each(a, message, sizeof(struct genlmsghdr))
        {
                if (mnl_attr_get_type(a) == IPVS_CMD_ATTR_TIMEOUT_TCP)
                        t->tcp_s = mnl_attr_get_u32(a);
                else if (mnl_attr_get_type(a) == IPVS_CMD_ATTR_TIMEOUT_TCP_FIN)
                        t->tcp_fin_s = mnl_attr_get_u32(a);
                else if (mnl_attr_get_type(a) == IPVS_CMD_ATTR_TIMEOUT_UDP)
                        t->udp_s = mnl_attr_get_u32(a);
        }
        return MNL_CB_OK;
}

int ipvs_timeouts_read(struct ipvs_client *ipvs, struct ipvs_timeouts *ret_timeouts)
{
        char buffer[REQUEST_SIZE];

        *ret_timeouts = (struct ipvs_timeouts){0};
        return execute_request(ipvs, init_request(ipvs, buffer, ipvs->family, IPVS_CMD_GET_CONFIG, NLM_F_ACK),
                               on_timeouts_reply, ret_timeouts);
}

int ipvs_timeouts_set(struct ipvs_client *ipvs, const struct ipvs_timeouts *t)
{
        char buffer[REQUEST_SIZE];
        struct nlmsghdr *request = init_request(ipvs, buffer, ipvs->family, IPVS_CMD_SET_CONFIG, NLM_F_ACK);

        mnl_attr_put_u32(request, IPVS_CMD_ATTR_TIMEOUT_TCP, t->tcp_s);
        mnl_attr_put_u32(request, IPVS_CMD_ATTR_TIMEOUT_TCP_FIN, t->tcp_fin_s);
        mnl_attr_put_u32(request, IPVS_CMD_ATTR_TIMEOUT_UDP, t->udp_s);
        return execute_request(ipvs, request, NULL, NULL);
}
