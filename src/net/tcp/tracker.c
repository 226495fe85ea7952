/* The decisions of haven-tcp. See tracker.h, and rule 53 for when a connection may be reset. */
#include "net/tcp/tracker.h"

#include "net/tcp/scan.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>

#define BATCH_SIZE     250 /* 50,000 segments a second. */
#define BATCH_INTERVAL span_ms(5)
#define PROBES_MAX     7
/* Linux answers a probe of the same connection at most every 500 ms. */
#define PROBE_INTERVAL span_ms(550)
#define ANSWER_TIME    span_s(1)
/* The time for the kernel to handle a client's answer, which the tap has seen first. */
#define KERNEL_TIME span_ms(20)
/* A connection that was opened with a SYN cookie has no socket until the client answers. */
#define HANDSHAKE_TIME span_s(3)
/* Scans that only correct the table take at most this fraction of the time. */
#define SCAN_TIME_DIVISOR 50
#define SCAN_INTERVAL_MIN span_ms(200)
#define SCAN_GROWTH_MIN   256
/* IPVS drops the connections of a removed server in the background. */
#define REMOVAL_TIME span_ms(500)

/* --- The table --- */

static int compare_addresses(const void *a, const void *b)
{
        const struct ip *x = &((const struct tcp_address *)a)->ip, *y = &((const struct tcp_address *)b)->ip;

        return x->family != y->family ? x->family - y->family : memcmp(x->bytes, y->bytes, ip_size(x));
}

static const struct tcp_address *find_address(const struct tracker *t, const struct connection *id)
{
        const struct tcp_address key = {.ip = connection_unpack_address(&id->local)};

        return bsearch(&key, t->setup.address, t->setup.address_count, sizeof(key), compare_addresses);
}

/* Returns the group of the connection's virtual IP, or -1. */
static int find_group(const struct tracker *t, const struct connection *id)
{
        const struct tcp_address *found = find_address(t, id);

        return found && id->local_port ? found->group : -1;
}

static bool is_held(const struct tracker *t, int group)
{
        return group >= 0 && t->state.group[group].role != TCP_ROLE_STANDBY;
}

static bool is_keeping(const struct tracker *t, int group)
{
        return group >= 0 && t->state.keeping & UINT64_C(1) << group;
}

static bool is_keeper(const struct tracker *t, int group, int node)
{
        return group >= 0 && t->state.group[group].keepers & 1U << node;
}

static void mark_changed(struct tracker *t, const struct table_entry *e, uint64_t recipients)
{
        for (int node = 0; node < NODES_MAX; node++)
                if (t->stream[node] && recipients & 1U << node)
                        stream_mark(t->stream[node], (uint32_t)(e - t->table->entry));
}

/* A client at the virtual IP itself runs on this node, and is left out. */
static struct table_entry *add_entry(struct tracker *t, const struct connection *id, int group)
{
        if (IN6_ARE_ADDR_EQUAL(&id->local, &id->peer))
                return nullptr;
        struct table_entry *e = table_add(t->table, id, group);

        if (e)
                mark_changed(t, e, t->state.group[group].recipients);
        t->is_full |= !e;
        return e;
}

static void remove_entry(struct tracker *t, struct table_entry *e)
{
        mark_changed(t, e, t->state.group[e->group].recipients);
        table_remove(t->table, e);
}

static void set_entry_state(struct tracker *t, struct table_entry *e, enum entry_state state, span delay)
{
        e->state = (uint8_t)state;
        e->at = instant_add(t->now, delay);
        if (state != ENTRY_OPEN)
                t->pass_due = instant_min(t->pass_due, e->at);
}

static void suspect(struct tracker *t, struct table_entry *e)
{
        e->probes = 0;
        e->is_forwarded = e->is_counted = false;
        set_entry_state(t, e, ENTRY_SUSPECT, SPAN_ZERO);
}

/* Takes a connection of another node into the table if this node is to reset it, or must preserve it for the
 * node that is. Returns false if the connection belongs in the copy of that node's list. A keeper that begins a new
 * list still has its connections. */
static bool take_over(void *user, int node, const struct connection *id, bool is_orphan)
{
        struct tracker *t = user;
        int group = find_group(t, id);

        if (group < 0)
                return true;
        if (is_keeper(t, group, node) || (!is_orphan && !t->group[group].is_ready))
                return false;
        struct table_entry *e = table_find(t->table, id) ? nullptr : add_entry(t, id, group);
        if (e && t->group[group].is_ready)
                suspect(t, e);
        return true;
}

/* Takes over the connections of ready groups from the other nodes' lists, and forgets the outdated ones. */
static void review_lists(struct tracker *t)
{
        for (int node = 0; node < NODES_MAX; node++) {
                uint32_t count = 0;
                struct connection *list =
                        t->stream[node] ? stream_get_list(t->stream[node], &count) : nullptr;
                for (uint32_t slot = 0; slot < count; slot++) {
                        int group = find_group(t, &list[slot]);
                        int owner = group < 0 ? -1 : t->state.group[group].settled_on;
                        if (take_over(t, node, &list[slot], false) || (owner >= 0 && owner != node))
                                list[slot].local_port = 0;
                }
        }
}

/* The table may have connections from before a restart or a freeze. The scan that comes first finds those that
 * have survived. */
static void begin_resets(struct tracker *t, int group)
{
        t->group[group].is_ready = true;
        t->group[group].has_reported = false;
        t->group[group].abandoned = 0;
        for (struct table_entry *e = t->table->entry; e < t->table->entry + t->table->used; e++)
                if (e->state != ENTRY_FREE && e->group == group)
                        suspect(t, e);
        review_lists(t);
}

static void set_group_state(struct tracker *t, int group, const struct tcp_group *now)
{
        const struct tcp_group before = t->state.group[group];
        uint64_t added = now->recipients & ~before.recipients;
        bool has_settled = now->settled_on >= 0 && now->settled_on != before.settled_on;

        t->state.group[group] = *now;
        for (uint32_t slot = 0; slot < t->table->used && (added || has_settled); slot++) {
                struct table_entry *e = &t->table->entry[slot];
                if (e->state != ENTRY_FREE && e->group == group && has_settled)
                        remove_entry(t, e);
                else if (e->state != ENTRY_FREE && e->group == group)
                        mark_changed(t, e, added);
        }
        if (now->role < TCP_ROLE_STARTED || now->started.us != before.started.us)
                t->group[group].is_ready = false;
        if (has_settled || before.keepers & ~now->keepers)
                review_lists(t);
        if (now->removals != before.removals && t->group[group].is_ready) {
                t->group[group].has_lost_server = true;
                t->removal_scan_due = instant_add(t->now, REMOVAL_TIME);
        }
        if (now->role == TCP_ROLE_READY && !t->group[group].is_ready)
                begin_resets(t, group);
        /* Connections may have been opened before the tap was on, or before the aliases were known. */
        t->must_scan |= now->role > before.role && before.role < TCP_ROLE_STARTED;
}

void tracker_set_state(struct tracker *t, const struct tcp_state *state)
{
        for (int node = 0; node < NODES_MAX; node++)
                if (t->stream[node] && state->links[node] && !t->state.links[node])
                        stream_resume(t->stream[node], t->now);
        for (int group = 0; group < GROUPS_MAX; group++)
                set_group_state(t, group, &state->group[group]);
        uint64_t begun = state->keeping & ~t->state.keeping;
        for (struct table_entry *e = t->table->entry; begun && e < t->table->entry + t->table->used; e++)
                if (e->state != ENTRY_FREE && begun & UINT64_C(1) << e->group)
                        suspect(t, e);
        t->must_scan |= begun != 0; /* The owner relies on the list of a keeper. */
        t->state = *state;
}

/* --- Segments --- */

static span probe_interval(const struct table_entry *e)
{
        return span_multiply(PROBE_INTERVAL, e->probes > 2 ? 1 << (e->probes - 2) : 1);
}

static void record_reset(struct tracker *t, struct table_entry *e)
{
        t->group[e->group].reset += !e->is_counted;
        e->is_counted = true;
        set_entry_state(t, e, ENTRY_RESET, PROBE_INTERVAL);
}

/* With direct routing or a tunnel, a director sees only the client's SYN. */
static void on_handshake(struct tracker *t, const struct tap_segment *s, const struct connection *id,
                         int group)
{
        bool is_accepted = s->is_outgoing && s->flags & TH_ACK && (s->sequence || s->acknowledgment);

        if (!is_accepted && (s->is_outgoing || s->flags & TH_ACK || !find_address(t, id)->is_balanced))
                return;
        if (is_accepted && t->state.group[group].role == TCP_ROLE_STARTED && !t->group[group].is_ready)
                begin_resets(t, group);
        struct table_entry *e = table_find(t->table, id);
        if (!e && !(e = add_entry(t, id, group)))
                return;
        e->has_replies = is_accepted;
        set_entry_state(t, e, ENTRY_OPEN, SPAN_ZERO);
}

/* The client may still wait for a response after its FIN, so that ends a connection only if the server's FIN might not
 * pass this node. */
static bool ends_connection(const struct tracker *t, const struct tap_segment *s, const struct table_entry *e)
{
        bool is_open = e->state == ENTRY_OPEN;

        if (s->is_outgoing)
                return true;
        /* A reset with the number 0 answers a probe of an earlier connection with the same ports. */
        if (s->flags & TH_RST)
                return !is_open || s->sequence;
        return s->flags & TH_FIN && is_open && !e->has_replies && find_address(t, &e->id)->is_balanced;
}

/* A node that is giving up a group ignores all segments, because its last ones might not reach the clients. */
static void on_segment(void *user, const struct tap_segment *s)
{
        struct tracker *t = user;
        const struct connection id = aliases_to_virtual(&t->aliases, s->id);
        int group = find_group(t, &id);

        if (!is_held(t, group))
                return;
        if (s->flags & TH_SYN) {
                on_handshake(t, s, &id, group);
                return;
        }
        struct table_entry *e = table_find(t->table, &id);
        if (!e)
                return;
        bool is_reset = s->flags & TH_RST, is_open = e->state == ENTRY_OPEN;
        if (s->is_outgoing && is_reset && !is_open) {
                record_reset(t, e);
        } else if (ends_connection(t, s, e)) {
                remove_entry(t, e);
        } else if (!is_reset && !is_open && e->state != ENTRY_ANSWERED) {
                e->sequence = s->acknowledgment;
                e->acknowledgment = s->sequence;
                set_entry_state(t, e, ENTRY_ANSWERED, KERNEL_TIME);
        }
}

unsigned tracker_read_tap(struct tracker *t)
{
        return tap_read(&t->tap, on_segment, t);
}

enum tap_mode tracker_tap_mode(const struct tracker *t)
{
        enum tap_mode mode = TAP_OFF;

        for (int group = 0; group < GROUPS_MAX; group++) {
                if (!is_held(t, group))
                        continue;
                if (t->is_in_pass || instant_before(t->now, t->listen_until) ||
                    (t->state.group[group].role == TCP_ROLE_STARTED && !t->group[group].is_ready))
                        return TAP_ANSWERS;
                mode = TAP_CHANGES;
        }
        return mode;
}

/* --- Scans --- */

/* A forwarded connection is probed even so. Its target may be gone, and then answers the client with a reset.
 * So is a closing one: if its address was absent, the kernel sends the FIN when the client answers, and otherwise
 * up to two minutes later. */
static void on_scanned(void *user, const struct connection *found, unsigned flags)
{
        struct tracker *t = user;
        const struct connection id = aliases_to_virtual(&t->aliases, *found);
        int group = find_group(t, &id);

        if (!is_held(t, group) && !is_keeping(t, group))
                return;
        struct table_entry *e = table_find(t->table, &id);
        if (!e && flags & SCAN_OBSERVABLE)
                e = add_entry(t, &id, group);
        if (e && flags & SCAN_FORWARDED && e->state != ENTRY_OPEN)
                e->is_forwarded = true;
        else if (e && flags & SCAN_CLOSING && e->state != ENTRY_OPEN && is_held(t, group))
                e->is_closing = true;
        else if (e)
                set_entry_state(t, e, ENTRY_OPEN, SPAN_ZERO);
}

/* Leaves the connections in the keepers' lists to those nodes. Returns false if such a list has not arrived. */
static bool spare_kept_connections(struct tracker *t)
{
        uint32_t keepers = 0;
        bool has_lists = true;

        for (int group = 0; group < GROUPS_MAX; group++)
                keepers |= t->group[group].is_ready ? t->state.group[group].keepers : 0;
        for (int node = 0; node < NODES_MAX; node++) {
                uint32_t count = 0;
                if (!(keepers & 1U << node) || !t->stream[node])
                        continue;
                const struct connection *list = stream_get_list(t->stream[node], &count);
                has_lists &= count > 0;
                for (uint32_t slot = 0; slot < count; slot++) {
                        struct table_entry *e =
                                list[slot].local_port ? table_find(t->table, &list[slot]) : nullptr;
                        if (e && (e->state != ENTRY_OPEN || instant_before(e->at, t->now)) &&
                            is_keeper(t, e->group, node))
                                remove_entry(t, e);
                }
        }
        return has_lists;
}

/* Removes the connections that have ended without a segment, for example by a timeout. After a director has removed a
 * server, their clients may still be waiting. */
static void handle_missing_connections(struct tracker *t)
{
        for (struct table_entry *e = t->table->entry; e < t->table->entry + t->table->used; e++) {
                if (e->state != ENTRY_OPEN || !t->group[e->group].is_ready)
                        continue;
                if (t->group[e->group].has_lost_server && instant_before(e->at, t->now))
                        suspect(t, e);
                else if (t->is_scan_complete && instant_before(instant_add(e->at, HANDSHAKE_TIME), t->now))
                        remove_entry(t, e);
        }
        if (instant_before(t->now, t->removal_scan_due))
                return;
        t->removal_scan_due = INSTANT_NEVER;
        for (int group = 0; group < GROUPS_MAX; group++)
                t->group[group].has_lost_server = false;
}

static void scan(struct tracker *t)
{
        t->scanned_at = t->now;
        t->must_scan = t->tap.has_lost = t->is_full = false;
        for (struct table_entry *e = t->table->entry; e < t->table->entry + t->table->used; e++)
                e->is_forwarded = e->is_closing = false;
        aliases_find(&t->aliases, &t->setup);
        t->is_scan_complete = scan_connections(on_scanned, t);
        t->is_scan_complete &= spare_kept_connections(t);
        handle_missing_connections(t);
        t->scanned_count = t->table->count;
        t->now = instant_now();
        t->scan_time = span_between(t->scanned_at, t->now);
}

/* The table must double between two scans, so their cost is proportional to the number of new connections. */
static instant next_scan(const struct tracker *t)
{
        if (t->must_scan)
                return t->now;
        if (tracker_tap_mode(t) == TAP_OFF ||
            (!t->tap.has_lost && !t->is_full && t->table->count < 2 * t->scanned_count + SCAN_GROWTH_MIN))
                return t->removal_scan_due;
        span interval = span_max(SCAN_INTERVAL_MIN, span_multiply(t->scan_time, SCAN_TIME_DIVISOR));
        return instant_min(t->removal_scan_due, instant_add(t->scanned_at, interval));
}

/* --- Resets --- */

/* Takes the next step for a connection that the scan has found no open socket for. The kernel usually resets the
 * connection as soon as the client answers, unless a firewall drops the answer. */
static void advance(struct tracker *t, struct table_entry *e)
{
        const struct connection id = aliases_to_own(&t->aliases, e->id);
        bool is_answered = e->state == ENTRY_ANSWERED;
        /* The answer has been forwarded, or the client has been silent since its reset. */
        bool is_settled = is_answered ? e->is_forwarded : e->state == ENTRY_SUSPECT && e->is_counted;

        if (is_keeping(t, e->group)) {
                /* Only a connection with a socket is kept. The client's answer goes to the owner, whose container
                 * resets a translated one. This node must not, because the ports may be in use there again. */
                segment_send_probe(&t->sender, &id, 0);
                set_entry_state(t, e, ENTRY_OPEN, SPAN_ZERO);
        } else if (is_answered && !e->is_forwarded && !e->is_closing && t->is_scan_complete) {
                segment_send_reset(&t->sender, &id, e->sequence, e->acknowledgment);
                record_reset(t, e);
        } else if (!is_settled && e->probes < PROBES_MAX) {
                segment_send_probe(&t->sender, &id, e->probes++);
                t->listen_until = instant_add(t->now, ANSWER_TIME);
                set_entry_state(t, e, ENTRY_SUSPECT, probe_interval(e));
        } else if (e->is_forwarded || e->is_closing) {
                set_entry_state(t, e, ENTRY_OPEN, SPAN_ZERO);
        } else {
                t->group[e->group].abandoned += !e->is_counted && !is_answered;
                remove_entry(t, e);
        }
}

/* One event covers a failover, unless some clients answer only after the first probes. If no client answers, the
 * event follows the last probe. */
static void finish_pass(struct tracker *t)
{
        for (uint32_t group = 0; group < GROUPS_MAX; group++) {
                struct tcp_report report = {.type = TCP_REPORT_RESETS,
                                            .group = group,
                                            .reset = t->group[group].reset,
                                            .unanswered = t->group[group].unanswered};
                bool is_due = report.reset > 0 && !t->group[group].has_fresh;

                if (report.reset == 0 && report.unanswered == 0 && !t->group[group].has_reported) {
                        report.unanswered = t->group[group].abandoned;
                        is_due = report.unanswered > 0;
                }
                if (is_due && send(TCP_CORE_FD, &report, sizeof(report), MSG_NOSIGNAL) != -1) {
                        t->group[group].reset = 0;
                        t->group[group].has_reported = true;
                }
        }
        t->is_in_pass = false;
        t->batch_due = instant_add(t->now, span_max(KERNEL_TIME, t->scan_time));
}

static void begin_pass(struct tracker *t)
{
        for (int group = 0; group < GROUPS_MAX; group++)
                t->group[group].unanswered = t->group[group].has_fresh = 0;
        t->is_in_pass = true;
        t->cursor = 0;
        t->pass_due = INSTANT_NEVER;
        scan(t);
}

static void send_batch(struct tracker *t)
{
        t->batch_due = instant_add(t->now, BATCH_INTERVAL);
        for (int sent = 0; sent < BATCH_SIZE && t->cursor < t->table->used; t->cursor++) {
                struct table_entry *e = &t->table->entry[t->cursor];
                if (e->state <= ENTRY_OPEN || !(t->group[e->group].is_ready || is_keeping(t, e->group)))
                        continue;
                if (instant_reached(t->scanned_at, e->at)) {
                        advance(t, e);
                        sent++;
                }
                if (e->state <= ENTRY_OPEN)
                        continue;
                t->pass_due = instant_min(t->pass_due, e->at);
                t->group[e->group].unanswered += !e->is_counted;
                t->group[e->group].has_fresh |= !e->is_counted && e->probes <= 2;
        }
        if (t->cursor == t->table->used)
                finish_pass(t);
}

instant tracker_run(struct tracker *t)
{
        if (t->is_in_pass && instant_reached(t->now, t->batch_due))
                send_batch(t);
        else if (!t->is_in_pass && instant_reached(t->now, instant_max(t->pass_due, t->batch_due)))
                begin_pass(t);
        else if (!t->is_in_pass && instant_reached(t->now, next_scan(t)))
                scan(t);
        return t->is_in_pass ? t->batch_due
                             : instant_min(instant_max(t->pass_due, t->batch_due), next_scan(t));
}

static void send_message(void *user, int node, const uint8_t *bytes, size_t n, bool is_retry)
{
        links_send(&((struct tracker *)user)->links, node, bytes, n, is_retry);
}

int tracker_open(struct tracker *t)
{
        qsort(t->setup.address, t->setup.address_count, sizeof(*t->setup.address), compare_addresses);
        t->pass_due = t->removal_scan_due = INSTANT_NEVER;
        t->table = table_new();
        if (!t->table)
                return -ENOMEM;
        for (int node = 0; node < NODES_MAX; node++) {
                const struct stream_setup setup = {.table = t->table,
                                                   .own_id = t->setup.node_id[t->setup.self],
                                                   .peer_id = t->setup.node_id[node],
                                                   .send = send_message,
                                                   .offer = take_over,
                                                   .user = t,
                                                   .node = node};
                if (setup.peer_id && node != t->setup.self && !(t->stream[node] = stream_new(&setup)))
                        return -ENOMEM;
        }
        int error = tap_open(&t->tap, &t->setup);
        if (!error)
                error = segment_sender_open(&t->sender);
        return error ? error : links_open(&t->links, &t->setup, &t->state);
}
