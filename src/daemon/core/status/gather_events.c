/* Implements `haven events --all`, which merges the events of all reachable nodes into one timeline. This
 * file also decides which data is attached to each heartbeat, and dispatches the data that arrives.
 *
 * A heartbeat can carry one extra message, called a post. There are several types of post (PIGGYBACK_*), and
 * they take turns. Two types serve `haven events --all`: the request for events, and the answer. No events
 * are sent unless a node has asked for them.
 *
 * A post of the replicated alert state has no header, and never begins with eight zero bytes. Every other
 * post begins with eight zero bytes, followed by its type (u8). An older release that knows only the alert
 * state rejects such a post, so its node is listed as not answering. The two types for events continue as
 * follows:
 *
 *   PIGGYBACK_EVENTS_REQUEST  request number u32, events wanted u16, pieces received without a gap u16,
 *                             total pieces u16 (0: not known yet)
 *   PIGGYBACK_EVENTS_REPLY    request number u32, index of this piece u16, total pieces u16, a part of the text
 *
 * The text has one event per line in JSON, oldest first, and is split into pieces that fit into a heartbeat.
 * The requester repeats its request until it has all pieces. For each request, the other node sends the
 * pieces once, starting at the first missing one. */
#include "daemon/core/core.h"

#include "api/view_json.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/cleanup.h"
#include "daemon/core/config/admin.h"
#include "daemon/core/control/database.h"
#include "daemon/core/group/connections.h"
#include "daemon/core/group/encryption.h"
#include "daemon/core/problems/inspection.h"
#include "daemon/core/problems/missing_files.h"
#include "daemon/core/problems/problems.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

/* Maximum number of bytes of the reply to `haven events --all` that one heartbeat carries. A chunk of this
 * size fits into one Ethernet frame together with its header and the heartbeat. */
#define EVENT_CHUNK_SIZE_MAX 1100
#define EVENT_CHUNKS_MAX     256
#define EVENTS_PER_NODE_MAX  200 /* most events that `haven events --all` fetches from one node */
#define POLL_INTERVAL_MS     50
/* How long `haven events --all` waits for the next chunk of a node's events before giving up on that node. If
 * 20 heartbeat intervals are longer, that time is used instead. */
#define CHUNK_TIMEOUT span_s(2)

enum {
        PIGGYBACK_ALERT_STATE,
        PIGGYBACK_EVENTS_REQUEST,
        PIGGYBACK_EVENTS_REPLY,
        PIGGYBACK_PROBLEMS,
        PIGGYBACK_DATABASE_REQUEST,
        PIGGYBACK_DATABASE_REPLY,
        PIGGYBACK_ADMIN, /* has no content; asks the receiver to open its port for haven-admin */
        PIGGYBACK_DESCRIPTION,
        PIGGYBACK_TRACKS_CONNECTIONS,
        PIGGYBACK_MISSING_FILES,
        PIGGYBACK_ENCRYPTION,
        PIGGYBACK_TYPE_COUNT
};

/* The chunks of events that have been received so far from one node, for `haven events --all`. */
struct incoming_events_reply {
        bool wanted, complete;
        uint16_t chunks, first_missing;
        bool received[EVENT_CHUNKS_MAX];
        char *text;
        instant at;
};

struct event_timeline {
        size_t n;
        struct timeline_entry {
                struct view_event event;
                int node;
        } *entry;
};

/* A local client's `haven events --all`. Only one can run at a time. */
struct events_request {
        struct core *core;
        struct api_reply *reply;
        uv_timer_t timer;
        uint32_t number;
        uint16_t count;
        struct incoming_events_reply answer[NODES_MAX];
        struct event_timeline timeline;
};

/* The events that this node is sending to another node, on which `haven events --all` is running. */
struct outgoing_events_reply {
        uint32_t number; /* number of the request; 0: none received */
        uint16_t chunks, next, first_missing;
        size_t n;
        char *text;
        bool due; /* a request has arrived, and chunks remain to be sent */
};

struct event_collector {
        uint32_t number;
        struct events_request *request; /* NULL if no local client is waiting */
        struct outgoing_events_reply outgoing[NODES_MAX];
        /* for each node, the PIGGYBACK_* type to try first in the next heartbeat */
        uint8_t next_type[NODES_MAX];
};

/* --- Answering requests --- */

struct line_buffer {
        char *text;
        size_t n, capacity;
};

static void append_event_line(void *user, const struct view_event *e)
{
        struct line_buffer *l = user;
        json_auto_t *json = view_event_to_json(e);
        auto_free char *line = json_dumps(json, JSON_COMPACT);
        size_t n = line ? strlen(line) : 0;

        if (n > 0 && ARRAY_RESERVE(l->text, l->capacity, l->n + n + 1)) {
                memcpy(l->text + l->n, line, n);
                l->text[l->n + n] = '\n';
                l->n += n + 1;
        }
}

/* Prepares the reply to another node's request for this node's last `count` events. If the events do not fit
 * into EVENT_CHUNKS_MAX chunks, the oldest ones are dropped. */
static void prepare_events_reply(struct core *core, struct outgoing_events_reply *reply, uint32_t number,
                                 int count)
{
        struct line_buffer l = {0};

        journal_read(core->journal, 0, count < EVENTS_PER_NODE_MAX ? count : EVENTS_PER_NODE_MAX,
                     append_event_line, &l);
        if (l.n > EVENT_CHUNKS_MAX * EVENT_CHUNK_SIZE_MAX) {
                const char *from = memchr(l.text + l.n - EVENT_CHUNKS_MAX * EVENT_CHUNK_SIZE_MAX, '\n',
                                          EVENT_CHUNKS_MAX * EVENT_CHUNK_SIZE_MAX);
                l.n -= (size_t)(from + 1 - l.text);
                memmove(l.text, from + 1, l.n);
        }
        free(reply->text);
        *reply = (struct outgoing_events_reply){.number = number, .n = l.n, .text = l.text};
        reply->chunks = (uint16_t)(l.n == 0 ? 1 : (l.n + EVENT_CHUNK_SIZE_MAX - 1) / EVENT_CHUNK_SIZE_MAX);
}

static void handle_events_request(struct core *core, int node, struct reader *r)
{
        struct outgoing_events_reply *reply = &core->event_collector->outgoing[node];
        uint32_t number = reader_get_u32(r);
        uint16_t count = reader_get_u16(r), first_missing = reader_get_u16(r), pieces = reader_get_u16(r);

        if (r->failed || number == 0)
                return;
        if (reply->number != number)
                prepare_events_reply(core, reply, number, count);
        reply->first_missing = first_missing < reply->chunks ? first_missing : 0;
        reply->due = pieces == 0 || first_missing < pieces;
        if (reply->next < reply->first_missing)
                reply->next = reply->first_missing;
}

static bool write_next_events_chunk(struct outgoing_events_reply *reply, struct writer *w)
{
        size_t at = (size_t)reply->next * EVENT_CHUNK_SIZE_MAX;

        if (!reply->due)
                return false;
        writer_put_u32(w, reply->number);
        writer_put_u16(w, reply->next);
        writer_put_u16(w, reply->chunks);
        writer_put_bytes(w, reply->text + at,
                         reply->n - at < EVENT_CHUNK_SIZE_MAX ? reply->n - at : EVENT_CHUNK_SIZE_MAX);
        if (++reply->next == reply->chunks) {
                reply->next = reply->first_missing;
                /* All chunks have been sent once. Wait until the requester reports which ones are missing. */
                reply->due = false;
        }
        return true;
}

/* --- Requesting events --- */

static void add_timeline_entry(void *user, const struct view_event *e)
{
        struct event_timeline *t = user;

        t->entry[t->n++] = (struct timeline_entry){.event = *e};
}

/* Adds the events from a node's complete reply to the merged list `request->timeline`. Lines that are not valid
 * events are skipped. */
static void merge_reply_events(struct events_request *request, int node)
{
        struct incoming_events_reply *a = &request->answer[node];
        char *rest = a->text;
        int count = 0;

        for (char *line; count < request->count && (line = strsep(&rest, "\n"));) {
                json_auto_t *json = json_loads(line, 0, nullptr);
                struct timeline_entry *entry = &request->timeline.entry[request->timeline.n];
                if (json && view_event_from_json(json, &entry->event) == 0) {
                        entry->node = node;
                        request->timeline.n++;
                        count++;
                }
        }
}

static void handle_reply_chunk(struct core *core, int node, struct reader *r)
{
        struct events_request *request = core->event_collector->request;
        uint32_t number = reader_get_u32(r);
        uint16_t piece = reader_get_u16(r), pieces = reader_get_u16(r);
        size_t n = reader_remaining(r);

        if (!request || r->failed || number != request->number || pieces == 0 || pieces > EVENT_CHUNKS_MAX ||
            piece >= pieces || n > EVENT_CHUNK_SIZE_MAX || (n < EVENT_CHUNK_SIZE_MAX && piece + 1 < pieces))
                return;
        struct incoming_events_reply *a = &request->answer[node];
        if (!a->wanted || a->complete || (a->chunks && a->chunks != pieces))
                return;
        if (!a->text)
                a->text = calloc(1, (size_t)pieces * EVENT_CHUNK_SIZE_MAX + 1);
        if (!a->text)
                return;
        a->chunks = pieces;
        a->at = instant_now();
        if (n > 0)
                memcpy(a->text + (size_t)piece * EVENT_CHUNK_SIZE_MAX, reader_get_bytes(r, n), n);
        a->received[piece] = true;
        while (a->first_missing < pieces && a->received[a->first_missing])
                a->first_missing++;
        a->complete = a->first_missing == pieces;
        if (a->complete)
                merge_reply_events(request, node);
}

static int compare_entries(const void *a, const void *b)
{
        const struct timeline_entry *x = a, *y = b;

        if (x->event.wall_us != y->event.wall_us)
                return x->event.wall_us < y->event.wall_us ? -1 : 1;
        if (x->node != y->node)
                return x->node - y->node;
        return x->event.number < y->event.number ? -1 : x->event.number > y->event.number;
}

static void on_closed(uv_handle_t *handle)
{
        struct events_request *request = handle->data;

        for (int i = 0; i < NODES_MAX; i++)
                free(request->answer[i].text);
        free(request->timeline.entry);
        free(request);
}

static void send_merged_events(struct events_request *request)
{
        const struct config *config = request->core->config;
        json_t *events = json_array(), *silent = json_array();
        struct event_timeline *t = &request->timeline;

        qsort(t->entry, t->n, sizeof(*t->entry), compare_entries);
        for (size_t i = t->n > request->count ? t->n - request->count : 0; i < t->n; i++) {
                json_t *event = view_event_to_json(&t->entry[i].event);
                json_object_set_new(event, "node", json_string(config->node[t->entry[i].node].name));
                json_array_append_new(events, event);
        }
        for (size_t i = 0; i < config->node_count; i++)
                if ((int)i != request->core->self && config->node[i].name[0] && !request->answer[i].complete)
                        json_array_append_new(silent, json_string(config->node[i].name));
        request->core->event_collector->request = nullptr;
        api_reply_events(request->reply, events, silent);
        uv_close((uv_handle_t *)&request->timer, on_closed);
}

static void on_poll_timer(uv_timer_t *timer)
{
        struct events_request *request = timer->data;
        span timeout =
                span_max(CHUNK_TIMEOUT, span_multiply(cluster_timing(request->core->cluster).heartbeat, 20));
        instant now = instant_now();

        for (int i = 0; i < NODES_MAX; i++)
                if (request->answer[i].wanted && !request->answer[i].complete &&
                    instant_before(now, instant_add(request->answer[i].at, timeout)))
                        return;
        send_merged_events(request);
}

void core_collect_cluster_events(void *user, int count, struct api_reply *reply)
{
        struct core *core = user;
        instant now = instant_now();

        if (core->event_collector->request || count > EVENTS_PER_NODE_MAX) {
                api_reply_send(
                        reply, -EBUSY,
                        count > EVENTS_PER_NODE_MAX
                                ? "at most 200 events can be requested from all nodes at once; request fewer events"
                                : "another client is collecting the events of all nodes; try again in a moment");
                return;
        }
        struct events_request *request = calloc(1, sizeof(*request));
        struct timeline_entry *entry =
                calloc((core->config->node_count + 1) * ((size_t)count + 1), sizeof(*entry));
        if (!request || !entry) {
                free(request);
                free(entry);
                api_reply_send(reply, -ENOMEM, "");
                return;
        }
        *request = (struct events_request){
                .core = core, .reply = reply, .count = (uint16_t)count, .timeline.entry = entry};
        request->number = ++core->event_collector->number ? core->event_collector->number
                                                          : ++core->event_collector->number;
        journal_read(core->journal, 0, count, add_timeline_entry, &request->timeline);
        for (size_t i = 0; i < request->timeline.n; i++)
                entry[i].node = core->self;
        for (size_t i = 0; i < core->config->node_count; i++) {
                request->answer[i].wanted = core_is_online_peer(core, (int)i, now);
                request->answer[i].at = now;
        }
        uv_timer_init(core->loop, &request->timer);
        request->timer.data = request;
        uv_timer_start(&request->timer, on_poll_timer, POLL_INTERVAL_MS, POLL_INTERVAL_MS);
        core->event_collector->request = request;
}

/* --- Data attached to heartbeats --- */

static bool write_pending_events_request(const struct event_collector *collector, int node, struct writer *w)
{
        const struct events_request *request = collector->request;

        if (!request || !request->answer[node].wanted || request->answer[node].complete)
                return false;
        writer_put_u32(w, request->number);
        writer_put_u16(w, request->count);
        writer_put_u16(w, request->answer[node].first_missing);
        writer_put_u16(w, request->answer[node].chunks);
        return true;
}

static bool write_piggyback(struct core *core, int type, int node, struct writer *w)
{
        writer_put_u8(w, (uint8_t)type);
        switch (type) {
        case PIGGYBACK_EVENTS_REQUEST: return write_pending_events_request(core->event_collector, node, w);
        case PIGGYBACK_EVENTS_REPLY:
                return write_next_events_chunk(&core->event_collector->outgoing[node], w);
        case PIGGYBACK_ADMIN: return core_admin_take_listen_request(node);
        case PIGGYBACK_PROBLEMS: return core_problems_write_report(core, node, w);
        case PIGGYBACK_DESCRIPTION: return core_inspection_write(core, node, w);
        case PIGGYBACK_MISSING_FILES: return core_missing_files_write(node, w);
        case PIGGYBACK_TRACKS_CONNECTIONS: return core_connections_write_post(core, node, w);
        case PIGGYBACK_ENCRYPTION: return core_encryption_write_post(core, node, w);
        case PIGGYBACK_DATABASE_REQUEST: return core_database_write_request(node, w);
        default: return core_database_write_reply(core, node, w);
        }
}

size_t core_piggyback_write(void *user, int node, uint8_t *bytes, size_t size)
{
        struct core *core = user;
        struct event_collector *collector = core->event_collector;
        struct writer w;
        size_t n = 0;

        /* A heartbeat carries only one piggybacked message. Try the message types in rotation, so that a long
         * transfer of one type does not block the others. */
        for (int i = 0; i < PIGGYBACK_TYPE_COUNT && n == 0; i++) {
                int type = collector->next_type[node];

                collector->next_type[node] = (uint8_t)((type + 1) % PIGGYBACK_TYPE_COUNT);
                if (type == PIGGYBACK_ALERT_STATE) {
                        n = core_alert_state_write(core, node, bytes, size);
                        continue;
                }
                writer_init(&w, bytes, size);
                writer_put_u64(&w, 0);
                if (write_piggyback(core, type, node, &w) && !w.failed)
                        n = (size_t)(w.at - bytes);
        }
        return n;
}

void core_piggyback_read(void *user, int node, const uint8_t *bytes, size_t n)
{
        struct core *core = user;
        struct reader r;

        reader_init(&r, bytes, n);
        if (reader_get_u64(&r) != 0 || r.failed) {
                core_alert_state_read(core, node, bytes, n);
                return;
        }
        switch (reader_get_u8(&r)) {
        case PIGGYBACK_EVENTS_REQUEST: handle_events_request(core, node, &r); break;
        case PIGGYBACK_EVENTS_REPLY: handle_reply_chunk(core, node, &r); break;
        case PIGGYBACK_PROBLEMS: core_problems_read_report(core, node, &r); break;
        case PIGGYBACK_DATABASE_REQUEST: core_database_read_request(node, &r); break;
        case PIGGYBACK_DATABASE_REPLY: core_database_read_reply(node, &r); break;
        case PIGGYBACK_DESCRIPTION: core_inspection_read(core, node, &r); break;
        case PIGGYBACK_MISSING_FILES: core_missing_files_read(core, node, &r); break;
        case PIGGYBACK_TRACKS_CONNECTIONS: core_connections_read_post(node, &r); break;
        case PIGGYBACK_ENCRYPTION: core_encryption_read_post(core, node, &r); break;
        case PIGGYBACK_ADMIN: core_admin_open_port(core); break;
        default: break; /* Ignore a message type from a newer release of haven. */
        }
}

int core_event_collector_open(struct core *core)
{
        core->event_collector = calloc(1, sizeof(*core->event_collector));
        if (!core->event_collector)
                return -ENOMEM;
        /* Start the numbering of `haven events --all` requests at a random value. Other nodes cache their
         * last reply by request number, so reusing a number of the previous haven-core would return stale
         * events. */
        randombytes_buf(&core->event_collector->number, sizeof(core->event_collector->number));
        return 0;
}

void core_event_collector_close(struct core *core)
{
        struct event_collector *collector = core->event_collector;

        if (!collector)
                return;
        core_database_close();
        if (collector->request)
                send_merged_events(collector->request);
        for (int i = 0; i < NODES_MAX; i++)
                free(collector->outgoing[i].text);
        free(collector);
        core->event_collector = nullptr;
}
