/* The kernel's sync daemon sends a connection only when a packet arrives. On request, and when it stops, the active
 * director therefore replays all connections in that daemon's format. See docs/internals/director.md. */
#include "base/bytes.h"
#include "base/child/worker.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/handle.h"
#include "base/text.h"
#include "director/director_internal.h"
#include "director/ipvs/connection_list.h"

#include <linux/filter.h>
#include <linux/ip_vs.h>
#include <net/if.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#define MAGIC           0x48415653U /* "HAVS" */
#define MESSAGE_MAX     1024        /* Every backup daemon accepts this size. */
#define HEADER_SIZE     8
#define TRAILER_SIZE    20
#define ENTRY_SIZE(ip)  (24 + 3 * (ip))
#define BEACON_INTERVAL span_ms(500) /* Also limits the replay of a stop, during which no node serves. */
#define FORGET_INTERVAL span_ms(100) /* The kernel drops the entries of a removed server in the background. */
#define SILENCE_LIMIT   span_s(2)
#define SWITCHOVER_WAIT span_s(30)

enum { FROM_ACTIVE = 1, WANTS_REPLAY = 2, LAST_PART = 4, HAS_STOPPED = 8 };

struct ipvs_sync {
        struct director *d;
        struct loop_timer *timer, *forget_timer;
        struct loop_watch *watch;
        struct worker_thread *worker;
        int fd;
        unsigned ifindex; /* of the interface when it last existed */
        uint8_t id;
        uint64_t token;
        struct sockaddr_in group;
        struct lb_table table; /* belongs to the worker while it is busy */
        atomic_bool canceled;
        bool is_awaited;
        bool was_interrupted;              /* A daemon of the kernel has not been running. */
        instant heard_until, active_until; /* when any other director, and an active one, count as silent */
        instant wait_until;
        instant switchover_until; /* A later wait belongs to another switchover. */
};

static const struct real_server *find_server(const struct virtual_service *s, const struct ipvs_connection *e)
{
        for (size_t i = 0; s && i < s->count; i++)
                if (ip_equal(&s->server[i].ip, &e->server))
                        return &s->server[i];
        return nullptr;
}

/* Searches like the kernel: the port, FTP, and all ports. Only a template shows its firewall mark. */
static const struct virtual_service *find_service(const struct lb_table *t, const struct ipvs_connection *e)
{
        const uint16_t ports[] = {e->key.port, 21, 0};
        struct lb_service_key key = e->key;
        const struct virtual_service *s = nullptr;

        if (key.protocol == IPPROTO_IP)
                key.mark = reader_get_u32(&(struct reader){key.ip.bytes, key.ip.bytes + 4});
        for (size_t i = 0; i < ARRAY_SIZE(ports) && !find_server(s, e); i++) {
                key.port = ports[i];
                s = lb_table_find_service(t, &key);
        }
        for (size_t i = t->count; !key.mark && !find_server(s, e) && i > 0 && t->service[i - 1].key.mark; i--)
                s = &t->service[i - 1];
        return s;
}

/* Converts a line of /proc/net/ip_vs_conn, unless the connection is closed or has no server in the table. An entry without
 * a client port is a template, which records a persistent client. */
static bool put_entry(struct writer *w, const char *line, const struct lb_table *table)
{
        static const uint32_t method[] = {[FORWARD_DIRECT] = IP_VS_CONN_F_DROUTE | IP_VS_CONN_F_NOOUTPUT,
                                          [FORWARD_TUNNEL] = IP_VS_CONN_F_TUNNEL | IP_VS_CONN_F_NOOUTPUT};
        /* The states that are sent, by the kernel's numbers. SCTP is established in state 8. */
        static const char *const states[] = {"NONE UDP", "ESTABLISHED ASSURED", "", "SYN_RECV", "FIN_WAIT"};
        struct ipvs_connection e = {0};
        const struct virtual_service *s = ipvs_parse_connection(line, &e) ? find_service(table, &e) : nullptr;
        const struct real_server *r = find_server(s, &e);
        uint16_t state = 0;

        while (state < ARRAY_SIZE(states) && !strstr(states[state], e.state))
                state++;
        if (!r || state == ARRAY_SIZE(states))
                return false;
        writer_put_u8(w, e.client.family == AF_INET6);
        writer_put_u8(w, e.key.protocol);
        writer_put_u16(w, (uint16_t)ENTRY_SIZE(ip_size(&e.client)));
        writer_put_u32(w, method[r->forward] | (!e.client_port ? IP_VS_CONN_F_TEMPLATE
                                                : state == 1   ? 0
                                                               : IP_VS_CONN_F_INACTIVE));
        writer_put_u16(w, e.key.protocol == IPPROTO_SCTP && e.client_port ? 8 : state);
        writer_put_u16(w, e.client_port);
        writer_put_u16(w, e.key.port);
        writer_put_u16(w, e.server_port);
        writer_put_u32(w, s->key.mark);
        /* The receiver applies the timeout of a template again with each new connection. */
        writer_put_u32(w, e.client_port ? e.expires_s + 1 : s->persistence_s);
        writer_put_bytes(w, e.client.bytes, ip_size(&e.client));
        writer_put_bytes(w, e.key.ip.bytes, ip_size(&e.client));
        writer_put_bytes(w, e.server.bytes, ip_size(&e.client));
        return true;
}

/* `w` has the entries, after room for the header. The receiver notices a part that is lost or cannot be sent. */
static void send_message(const struct ipvs_sync *s, uint8_t *message, struct writer *w, uint8_t count,
                         uint32_t part, uint32_t flags)
{
        writer_put_u64(w, s->token);
        writer_put_u32(w, part);
        writer_put_u32(w, flags);
        writer_put_u32(w, MAGIC);
        size_t n = (size_t)(w->at - message);
        memcpy(message, (uint8_t[HEADER_SIZE]){0, s->id, (uint8_t)(n >> 8), (uint8_t)n, count, 1},
               HEADER_SIZE);
        (void)sendto(s->fd, message, n, 0, (const struct sockaddr *)&s->group, sizeof(s->group));
}

static void send_beacon(const struct ipvs_sync *s, uint32_t flags)
{
        uint8_t message[HEADER_SIZE + TRAILER_SIZE];

        send_message(s, message, &(struct writer){message + HEADER_SIZE, message + sizeof(message)}, 0, 0,
                     flags);
}

static void send_connections(const struct ipvs_sync *s, FILE *list)
{
        uint8_t message[MESSAGE_MAX];
        char line[512];

        for (uint32_t part = 1; list && !feof(list); part++) {
                struct writer w = {message + HEADER_SIZE, message + sizeof(message)};
                uint8_t count = 0;
                while (w.end - w.at >= ENTRY_SIZE(16) + TRAILER_SIZE && !s->canceled &&
                       fgets(line, sizeof(line), list))
                        count += put_entry(&w, line, &s->table);
                if (s->canceled || ferror(list))
                        return;
                send_message(s, message, &w, count, part, FROM_ACTIVE | (feof(list) ? LAST_PART : 0));
                if (part % 8 == 0)
                        usleep(8000); /* The backup daemon's buffer holds only about a hundred messages. */
        }
}

static void replay(void *user)
{
        auto_fclose FILE *list = file_open_stream(IPVS_CONNECTION_LIST);

        send_connections(user, list);
}

static void begin_replay(struct ipvs_sync *s)
{
        if (worker_is_busy(s->worker))
                return;
        lb_table_free(&s->table);
        s->canceled = farm_build_table(s->d->farm, instant_now(), &s->table) < 0;
        worker_request_run(s->worker);
}

void director_hand_connections_over(struct director *d)
{
        struct ipvs_sync *s = d->ipvs.sync;

        d->ipvs.is_handing_over =
                s && instant_before(d->now, s->heard_until) && instant_reached(d->now, s->active_until);
        if (!d->ipvs.is_handing_over)
                return;
        begin_replay(s);
        loop_timer_start(s->timer, BEACON_INTERVAL, BEACON_INTERVAL);
}

static void end_handover(void *user)
{
        struct ipvs_sync *s = user;

        if (!s->d->ipvs.is_handing_over)
                return;
        s->canceled = true; /* Late entries would overwrite those of the next director. */
        s->d->ipvs.is_handing_over = false;
        send_beacon(s, HAS_STOPPED);
        director_reschedule(s->d);
}

static bool wants_replay(const struct ipvs_sync *s)
{
        return !s->d->active && !s->d->ipvs.has_connections && instant_before(instant_now(), s->active_until);
}

static bool can_use_replay(const struct ipvs_sync *s)
{
        return wants_replay(s) && s->d->ipvs.forget_steps == 0;
}

/* A failover would reset the forgotten connections, so the steps and the replay follow each other quickly. */
static void on_forget_timer(void *user)
{
        struct ipvs_sync *s = user;

        director_step_forgetting(s->d);
        if (s->d->ipvs.forget_steps)
                loop_timer_set(s->forget_timer, FORGET_INTERVAL);
        else if (s->d->task == TASK_NONE && can_use_replay(s))
                send_beacon(s, WANTS_REPLAY);
}

void director_note_table_change(struct director *d)
{
        d->ipvs.has_changed = true;
        if (d->ipvs.sync && !d->active)
                loop_timer_set(d->ipvs.sync->forget_timer,
                               d->ipvs.forget_steps ? FORGET_INTERVAL : SPAN_ZERO);
}

static bool must_wait(const struct ipvs_sync *s)
{
        const struct director_ipvs *v = &s->d->ipvs;

        return (!v->has_connections || v->forget_steps || v->is_switchover_due) && !s->d->active &&
               instant_before(instant_now(), instant_min(s->active_until, s->wait_until));
}

struct wait director_awaits_connections(struct director *d)
{
        struct ipvs_sync *s = d->ipvs.sync;

        if (!s)
                return NO_WAIT;
        if (instant_reached(instant_now(), s->switchover_until)) {
                d->ipvs.is_switchover_due = true;
                s->switchover_until = instant_add(instant_now(), SWITCHOVER_WAIT);
                if (d->ipvs.forget_steps == 0)
                        on_forget_timer(s);
        }
        s->is_awaited = must_wait(s);
        return s->is_awaited ? (struct wait){s->wait_until, "the director has received the open connections"}
                             : NO_WAIT;
}

bool director_lacks_connections(const struct director *d)
{
        const struct ipvs_sync *s = d->ipvs.sync;

        return s && (instant_reached(instant_now(), s->heard_until) || wants_replay(s) ||
                     d->ipvs.sync_error[SYNC_BACKUP]);
}

static void on_message(struct ipvs_sync *s, uint32_t part, uint32_t flags)
{
        struct director_ipvs *v = &s->d->ipvs;
        instant now = instant_now();
        bool was_silent = instant_reached(now, s->active_until); /* The kernel's messages may be lost too. */

        s->heard_until = instant_add(now, SILENCE_LIMIT);
        if (flags & WANTS_REPLAY && s->d->active)
                begin_replay(s);
        if (flags & HAS_STOPPED)
                s->active_until = now;
        if (!(flags & FROM_ACTIVE))
                return;
        s->active_until = s->heard_until;
        if (was_silent || v->has_connections)
                s->wait_until = instant_add(now, SWITCHOVER_WAIT);
        if (part)
                v->parts = part == 1 || part == v->parts + 1 ? part : 0;
        v->has_connections = (v->has_connections && !was_silent) || (v->parts && flags & LAST_PART);
}

static void handle_datagram(struct ipvs_sync *s, const uint8_t *message, size_t n)
{
        struct reader r = {message + n - TRAILER_SIZE, message + n};
        uint64_t token = reader_get_u64(&r);
        uint32_t part = reader_get_u32(&r);

        if (message[1] == s->id && s->d->setup.is_peer_token(s->d->setup.user, token))
                on_message(s, part, reader_get_u32(&r));
}

static void on_readable(void *user, int events)
{
        struct ipvs_sync *s = user;
        uint8_t message[MESSAGE_MAX];
        ssize_t n;

        for (int i = 0; i < 64 && (n = recv(s->fd, message, sizeof(message), 0)) >= TRAILER_SIZE; i++)
                handle_datagram(s, message, (size_t)n);
}

/* The socket shares its port with the backup daemon. The filter accepts only messages that end with MAGIC. */
static void open_socket(struct ipvs_sync *s, const char *device)
{
        struct sock_filter code[] = {
                {BPF_LD | BPF_LEN}, {BPF_ALU | BPF_SUB, .k = 4},      {BPF_MISC | BPF_TAX},
                {BPF_LD | BPF_IND}, {BPF_JMP | BPF_JEQ, 0, 1, MAGIC}, {BPF_RET, .k = UINT32_MAX},
                {BPF_RET}};
        const struct sock_fprog filter = {ARRAY_SIZE(code), code};
        const struct ip_mreqn group = {s->group.sin_addr, .imr_ifindex = (int)s->ifindex};
        auto_close int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd != -1 && setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, device, IPVS_IFNAME_SIZE) == 0 &&
            setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
            setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) == 0 &&
            setsockopt(fd, IPPROTO_IP, IP_MULTICAST_LOOP, &(int){0}, sizeof(int)) == 0 &&
            setsockopt(fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, &group, sizeof(group)) == 0 &&
            bind(fd, (const struct sockaddr *)&s->group, sizeof(s->group)) == 0 &&
            (s->watch = loop_watch_new(s->d->setup.loop, fd, UV_READABLE, on_readable, s)))
                s->fd = take_fd(&fd);
}

/* The kernel would never send an idle connection that was opened during the interruption. */
static void replay_after_interruption(struct ipvs_sync *s)
{
        struct director *d = s->d;

        if (d->ipvs.sync_error[d->active ? SYNC_MASTER : SYNC_BACKUP] || !s->was_interrupted)
                return;
        s->was_interrupted = false;
        if (d->active)
                begin_replay(s);
        else
                d->ipvs.parts = d->ipvs.has_connections = false;
}

/* This socket and those of the kernel's daemons are bound to the index of the interface. The sending daemon cannot start
 * until the interface is up. */
static void follow_interface(struct ipvs_sync *s)
{
        unsigned ifindex = if_nametoindex(s->d->setup.sync.interface);

        if (!ifindex || worker_is_busy(s->worker))
                return;
        if (s->ifindex && ifindex != s->ifindex) {
                loop_watch_free(s->watch);
                s->watch = nullptr;
                cleanup_close(&s->fd);
                s->fd = -1;
                director_restart_sync_daemons(s->d);
                s->was_interrupted = true;
        }
        s->ifindex = ifindex;
        if (!s->watch)
                open_socket(s, s->d->setup.sync.interface);
        if (s->d->ipvs.sync_error[SYNC_MASTER] || s->d->ipvs.sync_error[SYNC_BACKUP]) {
                director_retry_sync_daemons(s->d);
                s->was_interrupted = true;
        }
        replay_after_interruption(s);
}

static void on_timer(void *user)
{
        struct ipvs_sync *s = user;
        struct director *d = s->d;

        follow_interface(s);
        end_handover(s);
        if (d->active) {
                director_step_forgetting(d);
                s->switchover_until = INSTANT_LONG_AGO;
        }
        if (!d->active)
                send_beacon(s, can_use_replay(s) ? WANTS_REPLAY : 0);
        else if (!d->ipvs.sync_error[SYNC_MASTER]) /* The standby reports the silence. */
                send_beacon(s, FROM_ACTIVE);
        if (s->is_awaited && !must_wait(s)) {
                s->is_awaited = false;
                d->setup.on_event(d->setup.user, DIRECTOR_EV_MESSAGE,
                                  d->ipvs.has_connections ? "has received the open connections"
                                                          : "no longer waits for the open connections");
        }
}

static void release(void *user)
{
        struct ipvs_sync *s = user;

        cleanup_close(&s->fd);
        lb_table_free(&s->table);
        free(s);
}

void director_begin_sync(struct director *d)
{
        struct ipvs_sync *s = d->ipvs.sync ? nullptr : malloc(sizeof(*s));
        const struct worker_setup work = {d->setup.loop, SCHED_OTHER, 0, replay, end_handover, s};

        if (!s)
                return;
        *s = (struct ipvs_sync){.d = d,
                                .fd = -1,
                                .id = d->setup.sync.id,
                                .token = d->setup.sync_token,
                                .group = {AF_INET, htons(8848), {htonl(0xe0000051) /* 224.0.0.81 */}}};
        s->timer = loop_timer_new(d->setup.loop, on_timer, s);
        s->forget_timer = loop_timer_new(d->setup.loop, on_forget_timer, s);
        if (!s->timer || !s->forget_timer || worker_new(&work, &s->worker) < 0) {
                loop_timer_free(s->timer);
                loop_timer_free(s->forget_timer);
                free(s);
                return;
        }
        loop_timer_start(s->timer, SPAN_ZERO, BEACON_INTERVAL);
        d->ipvs.sync = s;
}

void director_end_sync(struct ipvs_sync *s)
{
        s->canceled = true;
        loop_timer_free(s->timer);
        loop_timer_free(s->forget_timer);
        loop_watch_free(s->watch);
        worker_abandon(s->worker, release);
}
