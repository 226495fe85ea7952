/* Accepts requests from `haven mirror` and from other nodes, and runs or forwards each in its own thread. */
#include "mirror/request/request.h"

#include "base/json.h"
#include "base/log.h"
#include "base/net/vrf.h"
#include "base/text.h"
#include "mirror/fs/scratch.h"
#include "mirror/integrity/repair.h"
#include "mirror/net/listener.h"
#include "mirror/trash/requests.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define TAG_JSON 1
/* XORed with the mirror ID to get the ID for request connections, which share the TCP port with
 * replication */
#define REQUEST_MIRROR_ID_XOR 0x52455155U
#define CLIENTS_MAX           64
#define CONNECT_TIMEOUT_MS    3000
#define POLL_MS               200
#define SOCKET_CHECK_MS       2000
#define RETRY_US              200000

static_assert(REQUEST_MESSAGE_MAX <= CHANNEL_MESSAGE_MAX, "a message must fit the connection between nodes");

static struct {
        struct mirror *m;
        const struct mirror_settings *settings;
        pthread_mutex_t lock; /* protects `node` */
        struct request_node_state node;
        atomic_int clients;
} server = {.lock = PTHREAD_MUTEX_INITIALIZER};

void request_set_node_state(const struct request_node_state *node)
{
        LOCK_SCOPE(&server.lock);
        server.node = *node;
}

struct request_node_state request_get_node_state(void)
{
        LOCK_SCOPE(&server.lock);
        return server.node;
}

/* --- Messages --- */

/* Sends the message to `wire`, or to `fd` if `wire` is NULL. */
static int send_json(struct channel *wire, int fd, const json_t *message)
{
        char text[REQUEST_MESSAGE_MAX];
        size_t n = message ? json_dumpb(message, text, sizeof(text), JSON_COMPACT) : 0;

        if (n == 0 || n > sizeof(text))
                return -EMSGSIZE;
        if (!wire)
                return send(fd, text, n, MSG_NOSIGNAL) == -1 ? -errno : 0;
        writer_put_bytes(channel_begin_message(wire, TAG_JSON, n), text, n);
        channel_end_message(wire);
        return channel_flush(wire);
}

static json_t *receive_json(struct channel *wire)
{
        struct reader message;
        uint8_t tag = 0;

        while (tag != TAG_JSON)
                if (channel_next_message(wire, &tag, &message) < 0)
                        return nullptr;
        size_t n = reader_remaining(&message);
        return json_loadb((const char *)reader_get_bytes(&message, n), n, 0, nullptr);
}

bool request_fail(struct mirror_request *r, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(r->error, sizeof(r->error), format, args);
        va_end(args);
        text_sanitize(r->error);
        return false;
}

bool request_send_reply_row(struct mirror_request *r, json_t *row)
{
        json_auto_t *message = json_pack("{s:o}", "row", row);
        int error = r->closed ? -EPIPE : send_json(r->channel, r->fd, message);

        if (error == -EMSGSIZE)
                request_fail(
                        r,
                        "the output is incomplete, because one of its lines is too long to be sent; this does not affect replication");
        else if (error)
                r->closed = true;
        return !r->closed;
}

/* A client sends nothing after its request, so a readable socket means that the client has closed it. */
bool request_is_cancelled(struct mirror_request *r)
{
        struct pollfd p = {.fd = r->fd, .events = POLLIN};

        r->closed |= r->channel ? channel_wait_readable(r->channel, 0) : poll(&p, 1, 0) > 0;
        return r->closed;
}

bool request_open_tree(struct mirror_request *r, struct mirror_tree *ret_tree)
{
        char why[TREE_ERROR_SIZE];

        if (!r->node.tree_is_open)
                return request_fail(r, "%s is not available on this node; see 'haven status'",
                                    r->settings->path);
        return tree_open(r->settings->path, ret_tree, why) == 0 || request_fail(r, "%s", why);
}

/* --- Calling another node --- */

static int connect_to_node(const struct mirror *m, const char *address)
{
        struct timeval limit = {.tv_sec = CONNECT_TIMEOUT_MS / 1000};
        struct sockaddr_storage to;
        struct ip ip;

        if (ip_parse(address, &ip) < 0)
                return -EDESTADDRREQ;
        socklen_t size = ip_to_sockaddr(&ip, m->port, &to);
        auto_close int fd = socket(to.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd == -1)
                return -errno;
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
        if (vrf_bind(fd, vrf_for_destination(&ip, &m->local_ip)) == 0 &&
            connect(fd, (struct sockaddr *)&to, size) == 0)
                return take_fd(&fd);
        return errno == EINPROGRESS ? -ETIMEDOUT : -errno;
}

struct channel *request_send_to_node(const struct mirror *m, const char *address, const json_t *arguments,
                                     char why[static MIRROR_REQUEST_ERROR_SIZE])
{
        int fd = connect_to_node(m, address);

        if (fd < 0) {
                text_format(
                        why, MIRROR_REQUEST_ERROR_SIZE,
                        "cannot connect to haven-mirror at %s, TCP port %u: %s; check that havend is running on that node",
                        address, m->port, strerror(-fd));
                return nullptr;
        }
        struct channel *call = channel_client_handshake(fd, m->secret, m->id ^ REQUEST_MIRROR_ID_XOR);
        if (call && send_json(call, -1, arguments) == 0)
                return call;
        channel_close(call);
        text_format(
                why, MIRROR_REQUEST_ERROR_SIZE,
                "haven-mirror at %s does not accept the request; check that it is not hung, and that both nodes have the same cluster key and the same release of haven",
                address);
        return nullptr;
}

json_t *request_next_remote_row(struct channel *call, struct mirror_request *origin,
                                char why[static MIRROR_REQUEST_ERROR_SIZE])
{
        bool cancelled = false;

        while (!cancelled && !channel_wait_readable(call, POLL_MS))
                cancelled = origin && request_is_cancelled(origin);
        json_auto_t *message = cancelled ? nullptr : receive_json(call);
        json_t *row = json_incref(json_object_get(message, "row"));
        const char *error = json_string_value(json_object_get(message, "error"));

        if (!row && !json_get_bool(message, "end"))
                error = "the connection to the other node was lost; run the command again";
        text_copy(why, MIRROR_REQUEST_ERROR_SIZE, error ? error : "");
        return row;
}

/* --- Serving requests --- */

static const struct {
        const char *name;
        request_operation_fn *run;
} operations[] = {
        {"content", repair_handle_content_request}, {"list", request_handle_list},
        {"verify", request_handle_verify},          {"wait", request_handle_wait},
        {"deleted", trash_handle_list_request},     {"fetch-deleted", trash_handle_fetch_request},
        {"restore", trash_handle_restore_request},  {"restore-quarantined", trash_handle_restore_request},
        {"quarantined", trash_handle_list_request}, {"discard", trash_handle_discard_request},
        {"replace", trash_handle_restore_request},  {"scratch", scratch_handle_request},
};

request_operation_fn *request_find_operation(const char *name)
{
        for (size_t i = 0; i < ARRAY_SIZE(operations); i++)
                if (strcmp(operations[i].name, name) == 0)
                        return operations[i].run;
        return nullptr;
}

static void forward_request(struct mirror_request *r, const char *address, json_t *arguments)
{
        json_object_del(arguments, "address");
        json_object_del(arguments, "primary");
        struct channel *call = request_send_to_node(r->mirror, address, arguments, r->error);

        for (json_t *row;
             call && (row = request_next_remote_row(call, r, r->error)) && request_send_reply_row(r, row);)
                ;
        channel_close(call);
}

/* Sets `address` to that of the node that must run the request, or to "" for this node. Returns false if the
 * request has failed. */
static bool find_target_node(struct mirror_request *r, char address[static IP_TEXT_SIZE])
{
        const char *named = json_string_value(json_object_get(r->arguments, "address"));
        bool primary = json_get_bool(r->arguments, "primary");

        address[0] = '\0';
        if (r->channel || (primary && r->node.role == MIRROR_GOAL_PRIMARY))
                return true;
        if (primary && !r->node.desired.owner[0])
                return request_fail(r, "no node is the primary; see 'haven status'");
        if (primary || (named && strcmp(named, r->settings->address) != 0))
                text_copy(address, IP_TEXT_SIZE, primary ? r->node.desired.owner : named);
        return true;
}

static bool parse_path_argument(struct mirror_request *r)
{
        char dir[ITEM_PATH_SIZE];

        if (!json_object_get(r->arguments, "path"))
                return true;
        bool fits = request_get_file_name(r->arguments, "path", r->path, sizeof(r->path));
        const char *name = item_path_split(r->path, dir);
        return (fits && (!r->path[0] || item_path_is_valid(dir, name))) ||
               request_fail(r,
                            "the path is not valid: it is too long, or is not inside the mirrored directory");
}

static void dispatch_request(struct mirror_request *r, json_t *arguments)
{
        request_operation_fn *operation = request_find_operation(json_get_string(arguments, "operation"));
        char address[IP_TEXT_SIZE];

        r->mirror = server.m;
        r->settings = server.settings;
        r->arguments = arguments;
        r->node = request_get_node_state();
        if (!parse_path_argument(r) || !find_target_node(r, address))
                return;
        if (address[0])
                forward_request(r, address, arguments);
        else if (operation)
                operation(r);
        else
                request_fail(
                        r,
                        "the release of haven on that node does not support this operation; upgrade that node");
}

/* Answers a request, and releases `arguments`, which may be NULL. */
static void serve_request(struct mirror_request *r, json_t *arguments)
{
        if (!arguments)
                return;
        dispatch_request(r, arguments);
        json_auto_t *end = json_pack("{s:b, s:s*}", "end", true, "error", r->error[0] ? r->error : nullptr);
        (void)send_json(r->channel, r->fd, end);
        json_decref(arguments);
}

static void serve_remote_node(void *user, int fd)
{
        struct channel_secret secret;
        size_t which;

        memcpy(secret.bytes, server.m->secret, sizeof(secret.bytes));
        struct mirror_request r = {.fd = -1, .channel = channel_server_handshake(fd, &secret, 1, &which)};
        explicit_bzero(&secret, sizeof(secret));
        serve_request(&r, r.channel ? receive_json(r.channel) : nullptr);
        channel_close(r.channel);
}

static void *serve_client(void *user)
{
        auto_close int fd = (int)(intptr_t)user;
        struct timeval limit = {.tv_sec = CHANNEL_TIMEOUT_S};
        char text[REQUEST_MESSAGE_MAX];

        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
        ssize_t n = recv(fd, text, sizeof(text), 0);
        serve_request(&(struct mirror_request){.fd = fd},
                      n > 0 ? json_loadb(text, (size_t)n, 0, nullptr) : nullptr);
        server.clients--;
        return nullptr;
}

static void start_client_thread(int fd)
{
        if (++server.clients <= CLIENTS_MAX && request_peer_is_trusted(fd) &&
            mirror_start_thread(serve_client, (void *)(intptr_t)fd) == 0)
                return;
        server.clients--;
        close(fd);
}

/* Accepts local clients, and recreates the socket file if it was deleted. */
static void *accept_clients(void *user)
{
        const struct mirror_settings *s = server.settings;
        struct pollfd p = {.fd = -1, .events = POLLIN};
        char path[PATH_MAX];
        bool warned = false;

        request_socket_path(s->run_dir, s->path, path);
        for (;;) {
                if (p.fd < 0 || access(path, F_OK) == -1) {
                        cleanup_close(&p.fd);
                        p.fd = request_socket_listen(s->run_dir, s->path);
                        if (p.fd < 0 && !warned)
                                log_warning(
                                        "%s: 'haven mirror' is unavailable on this node until haven can create the socket %s: %s",
                                        s->path, path, strerror(-p.fd));
                        warned = p.fd < 0;
                }
                if (poll(&p, 1, SOCKET_CHECK_MS) <= 0)
                        continue;
                int client = accept4(p.fd, nullptr, nullptr, SOCK_CLOEXEC);
                if (client == -1)
                        usleep(RETRY_US);
                else
                        start_client_thread(client);
        }
        return nullptr;
}

void request_listen(struct mirror *m, const struct mirror_settings *settings)
{
        bool is_node = m->node_count == 0;
        int error = 0;

        server.m = m;
        server.settings = settings;
        if (settings->run_dir[0] && mirror_start_thread(accept_clients, nullptr) < 0)
                log_warning(
                        "%s: 'haven mirror' is unavailable: cannot start a thread; replication is not affected; check the free memory and the task limit, and restart havend",
                        settings->path);
        if (!is_node || !settings->address[0])
                return;
        for (int i = 0;
             i < 10 && (error = mirror_listener_open(nullptr, 0, m->port, m->id ^ REQUEST_MIRROR_ID_XOR,
                                                     serve_remote_node, nullptr)) == -EADDRINUSE;
             i++)
                usleep(RETRY_US);
        if (error)
                log_warning(
                        "%s: cannot accept 'haven mirror' requests from other nodes: %s; replication is not affected; restart havend on this node to try again",
                        settings->path, strerror(-error));
}
