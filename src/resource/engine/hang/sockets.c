/* Reads the sockets with sock_diag(7): first the listeners, and then the two ends of their connections. */
#include "resource/engine/hang/sockets.h"

#include "base/array.h"
#include "base/text.h"
#include "resource/engine/hang/diag.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define UNANSWERED_MS      1000  /* A younger request proves nothing. */
#define RECENT_MS          11000 /* The check's requests are younger. */
#define SILENCE_MS         100   /* A request that follows a reply sooner can be a wait for the next job. */
#define HANDSHAKE_SEGMENTS 3
#define STALLED_PROBES     2 /* A check has two requests in progress when it stalls. */

struct listener {
        int protocol; /* IPPROTO_TCP, IPPROTO_UDP, or 0 for a Unix socket. */
        struct ip ip;
        uint16_t port;
        char path[SOCKET_PATH_SIZE];
        int owner;
        bool is_target;     /* The check is connected to this socket. */
        bool has_unread;    /* The owner has not accepted a connection, or has not read a request. */
        uint32_t silent_ms; /* The time since the owner has sent anything to a client. */
        /* For each program, its recent requests since the owner fell silent; and whether it waits at all. */
        unsigned requests[HANG_PROGRAMS_MAX];
        bool is_awaited[HANG_PROGRAMS_MAX];
};

struct scan {
        const struct hang_target *target;
        struct stat target_file;
        socket_owner_fn *owner_of;
        const void *user;
        struct wait_graph *graph;
        int protocol;
        struct listener *listener;
        size_t count, capacity;
        bool is_incomplete;
};

static struct listener *add_listener(struct scan *s, const struct listener *l)
{
        s->is_incomplete |= !ARRAY_RESERVE(s->listener, s->capacity, s->count + 1);
        if (s->is_incomplete)
                return nullptr;
        s->listener[s->count] = *l;
        s->listener[s->count].silent_ms = UINT32_MAX;
        return &s->listener[s->count++];
}

/* ---- TCP and UDP ---- */

/* Returns the listener that the kernel would choose for a local address, or NULL. */
static struct listener *find_listener(const struct scan *s, const struct ip *ip, uint16_t port)
{
        const struct ip choices[] = {*ip, {.family = ip->family}, {.family = AF_INET6}};

        for (size_t c = 0; c < ARRAY_SIZE(choices); c++)
                for (size_t i = 0; i < s->count; i++)
                        if (s->listener[i].port == port && s->listener[i].protocol == s->protocol &&
                            ip_equal(&s->listener[i].ip, &choices[c]))
                                return &s->listener[i];
        return nullptr;
}

static bool is_target(const struct scan *s, const struct ip *ip, uint16_t port)
{
        return port == s->target->port && (!s->target->ip.family || ip_equal(ip, &s->target->ip));
}

static int on_inet_listener(const struct nlmsghdr *m, void *user)
{
        const struct inet_diag_msg *d = mnl_nlmsg_get_payload(m);
        struct scan *s = user;
        const struct listener fresh = {.protocol = s->protocol,
                                       .ip = diag_read_ip(d->idiag_family, d->id.idiag_src),
                                       .port = ntohs(d->id.idiag_sport),
                                       .owner = s->owner_of(s->user, d->idiag_inode)};
        struct listener *l = find_listener(s, &fresh.ip, fresh.port);

        if (s->protocol == IPPROTO_UDP && fresh.port != s->target->port)
                return MNL_CB_OK;
        if (!l || !ip_equal(&l->ip, &fresh.ip))
                l = add_listener(s, &fresh);
        else if (l->owner != fresh.owner)
                l->owner = HANG_NOBODY; /* Several programs share the port. */
        if (l)
                l->has_unread |= d->idiag_rqueue > 0;
        return MNL_CB_OK;
}

static int on_server_end(const struct nlmsghdr *m, void *user)
{
        const struct inet_diag_msg *d = mnl_nlmsg_get_payload(m);
        struct ip own = diag_read_ip(d->idiag_family, d->id.idiag_src);
        struct listener *l = find_listener(user, &own, ntohs(d->id.idiag_sport));
        struct tcp_info t;

        if (!l || !diag_read_tcp_info(m, &t))
                return MNL_CB_OK;
        /* A check with a `source` is not recognizable as a local client. */
        l->is_target |= ((struct scan *)user)->target->ip.family && is_target(user, &own, l->port);
        l->has_unread |= d->idiag_rqueue > 0 && t.tcpi_last_data_recv >= UNANSWERED_MS;
        if (t.tcpi_data_segs_out > 0 && t.tcpi_last_data_sent < l->silent_ms)
                l->silent_ms = t.tcpi_last_data_sent;
        return MNL_CB_OK;
}

/* `l` is NULL for a remote server. */
static void add_request(struct wait_graph *graph, int client, struct listener *l, const struct tcp_info *t)
{
        uint32_t age = t->tcpi_last_data_sent;
        bool is_unanswered = t->tcpi_data_segs_in == 0 || age < t->tcpi_last_data_recv;

        /* The end of a TLS handshake can arrive after the first request, and looks like a reply. */
        graph->program[client].may_wait |=
                is_unanswered || (age < RECENT_MS && t->tcpi_data_segs_out <= HANDSHAKE_SEGMENTS);
        if (!l || !is_unanswered)
                return;
        l->is_awaited[client] = true;
        l->requests[client] += age >= UNANSWERED_MS && age < RECENT_MS && age + SILENCE_MS < l->silent_ms;
}

static int on_client_end(const struct nlmsghdr *m, void *user)
{
        const struct inet_diag_msg *d = mnl_nlmsg_get_payload(m);
        const struct scan *s = user;
        struct ip own = diag_read_ip(d->idiag_family, d->id.idiag_src);
        struct ip peer = diag_read_ip(d->idiag_family, d->id.idiag_dst);
        bool is_local = ip_equal(&own, &peer) || ip_is_loopback(&peer);
        struct listener *l = is_local ? find_listener(s, &peer, ntohs(d->id.idiag_dport)) : nullptr;
        int client = s->owner_of(s->user, d->idiag_inode);
        struct tcp_info t;

        /* A UDP server that has read the request might be waiting for another server. */
        if (l && is_target(s, &peer, l->port) && (l->protocol == IPPROTO_TCP || l->has_unread))
                l->is_target = true;
        if (client != HANG_NOBODY && !(l && l->owner == client) &&
            !find_listener(s, &own, ntohs(d->id.idiag_sport)) && diag_read_tcp_info(m, &t))
                add_request(s->graph, client, l, &t);
        return MNL_CB_OK;
}

/* The kernel might lack IPv6, so the result is that for IPv4. */
static bool dump_inet(struct scan *s, unsigned states, mnl_cb_t on_socket)
{
        struct inet_diag_req_v2 request = {.sdiag_family = AF_INET6,
                                           .sdiag_protocol = (uint8_t)s->protocol,
                                           .idiag_ext = 1 << (INET_DIAG_INFO - 1),
                                           .idiag_states = states};

        (void)diag_dump_sockets(&request, sizeof(request), on_socket, s);
        request.sdiag_family = AF_INET;
        return diag_dump_sockets(&request, sizeof(request), on_socket, s);
}

static bool read_inet(struct scan *s, int protocol)
{
        s->protocol = protocol;
        return dump_inet(s, 1 << (protocol == IPPROTO_TCP ? STATE_LISTEN : STATE_CLOSE), on_inet_listener) &&
               dump_inet(s, 1 << STATE_ESTABLISHED, on_server_end) &&
               dump_inet(s, 1 << STATE_ESTABLISHED | 1 << STATE_SYN_SENT, on_client_end);
}

/* ---- Unix sockets ---- */

/* An abstract name begins with "@". Returns false if the socket has no name. */
static bool read_path(const struct nlmsghdr *m, char path[static SOCKET_PATH_SIZE])
{
        const struct nlattr *a = diag_find_attribute(m, sizeof(struct unix_diag_msg), UNIX_DIAG_NAME, 1);
        const char *name = a ? mnl_attr_get_payload(a) : nullptr;

        if (name)
                text_format(path, SOCKET_PATH_SIZE, "%c%.*s", name[0] ? name[0] : '@',
                            mnl_attr_get_payload_len(a) - 1, name + 1);
        return name;
}

/* The check and the server can use different paths, such as /var/run and /run. */
static bool is_target_file(const struct scan *s, const struct nlmsghdr *m)
{
        const struct nlattr *a = diag_find_attribute(m, sizeof(struct unix_diag_msg), UNIX_DIAG_VFS,
                                                     sizeof(struct unix_diag_vfs));
        const struct unix_diag_vfs *file = a ? mnl_attr_get_payload(a) : nullptr;

        return file && file->udiag_vfs_ino == (uint32_t)s->target_file.st_ino &&
               makedev(file->udiag_vfs_dev >> 20, file->udiag_vfs_dev & 0xfffff) == s->target_file.st_dev;
}

/* The kernel records no times for Unix sockets. A program with a connection for each probe might be a proxy. */
static void add_unix_client(const struct scan *s, struct listener *l, uint32_t inode, bool is_unread)
{
        int client = s->owner_of(s->user, inode);

        l->has_unread |= is_unread;
        if (client == HANG_NOBODY || client == l->owner)
                return;
        l->is_awaited[client] |= is_unread;
        s->graph->program[client].may_wait |= ++l->requests[client] >= STALLED_PROBES || is_unread;
}

static int on_unix_listener(const struct nlmsghdr *m, void *user)
{
        const struct unix_diag_msg *d = mnl_nlmsg_get_payload(m);
        const struct nlattr *queue = diag_find_attribute(m, sizeof(*d), UNIX_DIAG_ICONS, 0);
        struct scan *s = user;
        struct listener *l = add_listener(s, &(struct listener){.owner = s->owner_of(s->user, d->udiag_ino)});

        if (!l || !read_path(m, l->path))
                return MNL_CB_OK;
        l->is_target = strcmp(l->path, s->target->path) == 0 || is_target_file(s, m);
        for (size_t i = 0; queue && i < mnl_attr_get_payload_len(queue) / sizeof(uint32_t); i++)
                add_unix_client(s, l, ((const uint32_t *)mnl_attr_get_payload(queue))[i], true);
        return MNL_CB_OK;
}

/* An accepted socket has the name of its listener. */
static int on_unix_connection(const struct nlmsghdr *m, void *user)
{
        const struct unix_diag_msg *d = mnl_nlmsg_get_payload(m);
        const struct nlattr *peer = diag_find_attribute(m, sizeof(*d), UNIX_DIAG_PEER, sizeof(uint32_t));
        const struct nlattr *unread = diag_find_attribute(m, sizeof(*d), UNIX_DIAG_RQLEN, sizeof(uint32_t));
        const struct scan *s = user;
        char path[SOCKET_PATH_SIZE];

        if (!peer || !unread || !d->udiag_ino || !read_path(m, path))
                return MNL_CB_OK;
        for (size_t i = 0; i < s->count; i++)
                if (strcmp(s->listener[i].path, path) == 0)
                        add_unix_client(s, &s->listener[i], mnl_attr_get_u32(peer),
                                        *(const uint32_t *)mnl_attr_get_payload(unread) > 0);
        return MNL_CB_OK;
}

static bool read_unix(struct scan *s)
{
        struct unix_diag_req request = {.sdiag_family = AF_UNIX,
                                        .udiag_states = 1 << STATE_LISTEN,
                                        .udiag_show = UDIAG_SHOW_NAME | UDIAG_SHOW_VFS | UDIAG_SHOW_ICONS |
                                                      UDIAG_SHOW_PEER | UDIAG_SHOW_RQLEN};

        if (stat(s->target->path, &s->target_file) == -1)
                s->target_file = (struct stat){0};
        if (!diag_dump_sockets(&request, sizeof(request), on_unix_listener, s))
                return false;
        request.udiag_states = 1 << STATE_ESTABLISHED;
        return diag_dump_sockets(&request, sizeof(request), on_unix_connection, s);
}

/* ---- The graph ---- */

/* A single request that a server has read proves nothing, because it might be a wait for the next job. */
static bool is_stuck_at(const struct listener *l, int client)
{
        return l->is_awaited[client] && l->silent_ms >= UNANSWERED_MS &&
               (l->has_unread || l->requests[client] >= STALLED_PROBES);
}

static void add_to_graph(struct wait_graph *graph, const struct listener *l)
{
        if (l->owner == HANG_NOBODY)
                return;
        if (l->is_target)
                graph->front = l->owner;
        for (int i = 0; i < HANG_PROGRAMS_MAX; i++)
                if (is_stuck_at(l, i))
                        graph->program[i].backend = l->owner;
}

bool wait_graph_read(const struct hang_target *target, socket_owner_fn *owner_of, const void *user,
                     struct wait_graph *ret_graph)
{
        struct scan s = {.target = target, .owner_of = owner_of, .user = user, .graph = ret_graph};

        *ret_graph = (struct wait_graph){.front = HANG_NOBODY};
        for (int i = 0; i < HANG_PROGRAMS_MAX; i++)
                ret_graph->program[i].backend = HANG_NOBODY;
        (void)read_inet(&s, IPPROTO_UDP); /* It shows only a check's own server. */
        bool is_complete = read_inet(&s, IPPROTO_TCP) && read_unix(&s) && !s.is_incomplete;
        for (size_t i = 0; i < s.count; i++)
                add_to_graph(ret_graph, &s.listener[i]);
        free(s.listener);
        return is_complete;
}
