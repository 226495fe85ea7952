/* Decides whether the queue of a listening socket drains (survey.h). The length alone proves nothing, because the queue
 * of an overloaded server is always full too. While all queues are empty, a round only lists the sockets. */
#include "resource/engine/hang/survey.h"

#include "base/array.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "resource/engine/hang/diag.h"

#include <linux/sockios.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>

#define BLOCKED_ROUNDS (14 / SURVEY_INTERVAL_S) /* A health check that sends requests finds the hang first. */
#define STALLED_ROUNDS (22 / SURVEY_INTERVAL_S)
#define ABANDONED_ROUNDS (60 / SURVEY_INTERVAL_S)
#define IDLE_TICKS_MAX   4 /* In one round; 2% of a processor. */

/* ---- Listing the sockets ---- */

struct listing {
        const struct survey *previous;
        int network, protocol;
        unsigned first_client_port, last_client_port;
        struct listening_socket *socket;
        size_t count, capacity;
};

static int add_socket(struct listing *list, const struct listening_socket *fresh)
{
        const struct listening_socket *old = survey_find_socket(list->previous, fresh->inode);

        if (!ARRAY_RESERVE(list->socket, list->capacity, list->count + 1))
                return MNL_CB_ERROR;
        struct listening_socket *l = &list->socket[list->count++];
        *l = old ? *old : *fresh;
        l->network = list->network;
        if (old && old->length > 0 && fresh->length >= old->length)
                l->stall.rounds++;
        else
                l->stall = (struct queue_stall){0};
        if (fresh->length > l->length || fresh->drops != l->drops)
                l->stall.grown_in = l->stall.rounds;
        l->length = fresh->length;
        l->drops = fresh->drops;
        return MNL_CB_OK;
}

static int on_inet_socket(const struct nlmsghdr *m, void *user)
{
        const struct inet_diag_msg *d = mnl_nlmsg_get_payload(m);
        const struct nlattr *memory = diag_find_attribute(m, sizeof(*d), INET_DIAG_SKMEMINFO,
                                                          (SK_MEMINFO_DROPS + 1) * sizeof(uint32_t));
        struct listing *list = user;
        uint16_t port = ntohs(d->id.idiag_sport);
        const struct listening_socket fresh = {
                .inode = d->idiag_inode,
                .protocol = list->protocol,
                .ip = diag_read_ip(d->idiag_family, d->id.idiag_src),
                .port = port,
                .length = d->idiag_rqueue,
                .drops = memory ? ((const uint32_t *)mnl_attr_get_payload(memory))[SK_MEMINFO_DROPS] : 0,
                .is_server = list->protocol == IPPROTO_TCP || port < list->first_client_port ||
                             port > list->last_client_port,
                .owner = HANG_NOBODY};

        return fresh.inode && (fresh.is_server || fresh.length > 0) ? add_socket(list, &fresh) : MNL_CB_OK;
}

static int on_unix_socket(const struct nlmsghdr *m, void *user)
{
        const struct unix_diag_msg *d = mnl_nlmsg_get_payload(m);
        const struct nlattr *queue = diag_find_attribute(m, sizeof(*d), UNIX_DIAG_RQLEN, sizeof(uint32_t));
        const struct listening_socket fresh = {
                .inode = d->udiag_ino,
                .length = queue ? *(const uint32_t *)mnl_attr_get_payload(queue) : 0,
                .owner = HANG_NOBODY};

        return fresh.length > 0 ? add_socket(user, &fresh) : MNL_CB_OK;
}

/* A `port` of 0 selects all ports. The kernel might lack IPv6, so the result is that for IPv4. */
static bool dump_inet(int protocol, unsigned states, int extension, uint16_t port, mnl_cb_t on_socket,
                      void *user)
{
        struct inet_diag_req_v2 request = {.sdiag_family = AF_INET6,
                                           .sdiag_protocol = (uint8_t)protocol,
                                           .idiag_ext = (uint8_t)(1 << (extension - 1)),
                                           .idiag_states = states,
                                           .id.idiag_sport = htons(port)};

        (void)diag_dump_sockets(&request, sizeof(request), on_socket, user);
        request.sdiag_family = AF_INET;
        return diag_dump_sockets(&request, sizeof(request), on_socket, user);
}

static int compare_sockets(const void *a, const void *b)
{
        const struct listening_socket *x = a, *y = b;

        return (x->inode > y->inode) - (x->inode < y->inode);
}

/* Lists the sockets of the thread's network namespace. A socket that is missed because of an error only loses its history. */
static void list_network(struct listing *list)
{
        const struct unix_diag_req request = {
                .sdiag_family = AF_UNIX, .udiag_states = 1 << STATE_LISTEN, .udiag_show = UDIAG_SHOW_RQLEN};
        char range[32];

        if (file_read_head("/proc/sys/net/ipv4/ip_local_port_range", range, sizeof(range)) <= 0 ||
            sscanf(range, "%u %u", &list->first_client_port, &list->last_client_port) != 2) {
                list->first_client_port = 0;
                list->last_client_port = UINT16_MAX;
        }
        list->protocol = IPPROTO_TCP;
        (void)dump_inet(IPPROTO_TCP, 1 << STATE_LISTEN, INET_DIAG_SKMEMINFO, 0, on_inet_socket, list);
        list->protocol = IPPROTO_UDP;
        (void)dump_inet(IPPROTO_UDP, 1 << STATE_CLOSE, INET_DIAG_SKMEMINFO, 0, on_inet_socket, list);
        (void)diag_dump_sockets(&request, sizeof(request), on_unix_socket, list);
}

/* The inodes of sockets are unique across namespaces. */
static void list_sockets(struct survey *s)
{
        struct listing list = {.previous = s, .network = HANG_NOBODY};

        list_network(&list);
        for (list.network = 0; list.network < s->program_count; list.network++)
                if (survey_has_own_network(s, list.network) && survey_enter_network(s, list.network)) {
                        list_network(&list);
                        (void)survey_enter_network(s, HANG_NOBODY);
                }
        if (list.count > 0)
                qsort(list.socket, list.count, sizeof(*list.socket), compare_sockets);
        free(s->socket);
        s->socket = list.socket;
        s->socket_count = list.count;
}

/* ---- Signs of progress ---- */

struct connections {
        uint64_t served, wanted, oldest;
        uint32_t oldest_ms;
        bool has_wanted, has_clients;
};

/* A connection has no inode until it is accepted. */
static int on_connection(const struct nlmsghdr *m, void *user)
{
        const struct inet_diag_msg *d = mnl_nlmsg_get_payload(m);
        uint64_t cookie = (uint64_t)d->id.idiag_cookie[1] << 32 | d->id.idiag_cookie[0];
        struct connections *c = user;
        struct tcp_info t;

        (void)diag_read_tcp_info(m, &t);
        if (d->idiag_inode) {
                c->served += cookie + t.tcpi_data_segs_out + t.tcpi_bytes_received - d->idiag_rqueue;
                c->has_clients |= d->idiag_state == STATE_ESTABLISHED;
                return MNL_CB_OK;
        }
        c->has_wanted |= cookie == c->wanted;
        if (t.tcpi_last_data_sent >= c->oldest_ms) {
                c->oldest_ms = t.tcpi_last_data_sent;
                c->oldest = cookie;
        }
        return MNL_CB_OK;
}

static bool has_tcp_progress(const struct survey *s, struct listening_socket *l)
{
        struct queue_stall *q = &l->stall;
        struct connections c = {.wanted = q->oldest};
        bool is_complete = (l->network == HANG_NOBODY || survey_enter_network(s, l->network)) &&
                           dump_inet(IPPROTO_TCP, 1 << STATE_ESTABLISHED | 1 << STATE_CLOSE_WAIT,
                                     INET_DIAG_INFO, l->port, on_connection, &c);
        bool has_progress = !is_complete || !c.has_wanted || c.served != q->served;

        if (l->network != HANG_NOBODY)
                (void)survey_enter_network(s, HANG_NOBODY);
        q->served = c.served;
        q->has_clients = c.has_clients;
        q->oldest = c.has_wanted ? q->oldest : c.oldest;
        return has_progress;
}

/* The kernel keeps the time of the last datagram that was read. A socket without one might serve only for sending. */
static bool has_udp_progress(struct listening_socket *l)
{
        auto_close int fd = survey_borrow_socket(l);
        uint64_t before = l->stall.served;
        struct timespec time;

        if (fd == -1 || ioctl(fd, SIOCGSTAMPNS, &time) == -1)
                return true;
        l->stall.served = (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec;
        return l->stall.served != before;
}

/* ---- Verdicts ---- */

/* A stray datagram can stay in the queue of a healthy program forever, and is not worth a search of /proc each time. */
static bool is_suspect(const struct listening_socket *l)
{
        return l->stall.rounds > 0 && (l->owner != HANG_NOBODY || !l->is_resolved) &&
               (l->stall.rounds - l->stall.grown_in <= ABANDONED_ROUNDS || l->verdict != QUEUE_DRAINS);
}

/* The program might be serving its clients there. */
static bool has_other_port(const struct survey *s, const struct listening_socket *l)
{
        for (const struct listening_socket *o = s->socket; o < s->socket + s->socket_count; o++)
                if (o->owner == l->owner && o->is_server && o->port != l->port && o->stall.rounds == 0)
                        return true;
        return false;
}

static enum queue_verdict judge_queue(const struct survey *s, struct listening_socket *l)
{
        const struct program_activity *a = &s->activity[l->owner];
        struct queue_stall *q = &l->stall;
        unsigned long long used = a->cpu_ticks - q->cpu_ticks;
        bool is_unread =
                l->is_server && !(l->protocol == IPPROTO_TCP ? has_tcp_progress(s, l) : has_udp_progress(l));
        /* A program whose processor time is limited by signals is suspended most of the time, but makes progress. */
        bool is_blocked = (!l->has_running_holder || (a->has_blocked && !a->can_continue)) &&
                          (used == 0 || (is_unread && a->can_continue));
        bool is_idle = used <= IDLE_TICKS_MAX && !a->waits_for_disk && !q->has_clients;

        q->cpu_ticks = a->cpu_ticks;
        q->blocked_rounds = is_blocked ? q->blocked_rounds + 1 : 0;
        q->unread_rounds = is_unread ? q->unread_rounds + 1 : 0;
        q->idle_rounds = is_unread && is_idle ? q->idle_rounds + 1 : 0;
        if (q->blocked_rounds >= BLOCKED_ROUNDS)
                return QUEUE_BLOCKED;
        if (q->unread_rounds < STALLED_ROUNDS || q->grown_in == 0)
                return QUEUE_DRAINS;
        return q->idle_rounds >= ABANDONED_ROUNDS && !has_other_port(s, l) ? QUEUE_ABANDONED : QUEUE_STALLED;
}

void survey_run(struct survey *s)
{
        bool needs_processes = false;

        for (int i = 0; i < s->program_count; i++)
                s->activity[i] =
                        (struct program_activity){.member = s->has_new_programs ? 0 : s->activity[i].member};
        if (!survey_identify_networks(s) || s->has_new_programs) {
                survey_examine_processes(s);
                (void)survey_identify_networks(s);
        }
        list_sockets(s);
        for (size_t i = 0; i < s->socket_count; i++) {
                const struct listening_socket *l = &s->socket[i];
                needs_processes |= is_suspect(l) || (l->is_server && !l->is_resolved);
                if (is_suspect(l) && l->owner != HANG_NOBODY)
                        s->activity[l->owner].is_wanted = true;
        }
        if (needs_processes)
                survey_examine_processes(s);
        for (size_t i = 0; i < s->socket_count; i++) {
                struct listening_socket *l = &s->socket[i];
                l->verdict = is_suspect(l) && l->owner != HANG_NOBODY ? judge_queue(s, l) : QUEUE_DRAINS;
        }
}
