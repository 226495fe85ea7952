/* Implements `haven events --all`, which merges the events of all reachable nodes into one timeline. This
 * file also decides which data is attached to each heartbeat, and dispatches the data that arrives.
 *
 * A heartbeat can carry one extra message, called a post. There are several types of post (POST_*), and they
 * take turns. Two types serve `haven events --all`: the request for events, and the answer. No events are
 * sent unless a node has asked for them.
 *
 * A post of the replicated alert state has no header, and never begins with eight zero bytes. Every other
 * post begins with eight zero bytes, followed by its type (u8). An older release that knows only the alert
 * state rejects such a post, so its node is listed as not answering. The two types for events continue as
 * follows:
 *
 *   POST_ASK      request number u32, events wanted u16, pieces received without a gap u16,
 *                 total pieces u16 (0: not known yet)
 *   POST_ANSWER   request number u32, index of this piece u16, total pieces u16, a part of the text
 *
 * The text has one event per line in JSON, oldest first, and is split into pieces that fit into a heartbeat.
 * The requester repeats its request until it has all pieces. For each request, the other node sends the
 * pieces once, starting at the first missing one. */
#include "daemon/core/core.h"

#include "api/view_json.h"
#include "base/bytes.h"
#include "base/text.h"
#include "daemon/core/config/admin.h"
#include "daemon/core/control/database.h"
#include "daemon/core/problems/problems.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

/* Maximum number of bytes of event text in one heartbeat. With its header and the heartbeat, a piece of this
 * size fits into one Ethernet frame. */
#define PIECE_MAX  1100
#define PIECES_MAX 256
#define EVENTS_MAX 200 /* per node */
#define LOOK_MS    50
/* How long to wait for the next piece of a node's answer before giving up on that node. If 20 heartbeat
 * intervals are longer, that time is used instead. */
#define PATIENCE span_s(2)

enum {
        POST_BOARD,
        POST_ASK,
        POST_ANSWER,
        POST_PROBLEMS,
        POST_DATABASE_CALL,
        POST_DATABASE_ANSWER,
        POST_ADMIN, /* has no content; asks the receiver to open its port for haven-admin */
        POST_TYPES
};

/* The answer that has been received from one node. */
struct heard {
        bool wanted, whole;
        uint16_t pieces, first_missing;
        bool got[PIECES_MAX];
        char *text;
        instant at;
};

struct timeline {
        size_t n;
        struct entry {
                struct view_event event;
                int node;
        } * entry;
};

/* The request of a local client. Only one can run at a time. */
struct asking {
        struct core *core;
        struct api_reply *reply;
        uv_timer_t timer;
        uint32_t number;
        uint16_t count;
        struct heard answer[NODES_MAX];
        struct timeline timeline;
};

/* This node's answer to the request of another node. */
struct answering {
        uint32_t number; /* number of the request; 0: none received */
        uint16_t pieces, next, first_missing;
        size_t n;
        char *text;
        bool due; /* a request has arrived, and pieces remain to be sent */
};

struct gather {
        uint32_t number;
        struct asking *asking; /* NULL if no local client is waiting */
        struct answering answering[NODES_MAX];
        uint8_t turn[NODES_MAX]; /* type of post to try first in the next heartbeat to each node */
};

/* --- Answering requests --- */

struct lines {
        char *text;
        size_t n, room;
};

static void add_line(void *user, const struct view_event *e)
{
        struct lines *l = user;
        json_t *json = view_event_to_json(e);
        char *line = json_dumps(json, JSON_COMPACT);
        size_t n = line ? strlen(line) : 0;

        json_decref(json);
        if (l->n + n + 1 > l->room) {
                char *grown = realloc(l->text, 2 * l->room + n + 1);
                if (!grown)
                        n = 0;
                else
                        l->text = grown;
                l->room = grown ? 2 * l->room + n + 1 : l->room;
        }
        if (n > 0) {
                memcpy(l->text + l->n, line, n);
                l->text[l->n + n] = '\n';
                l->n += n + 1;
        }
        free(line);
}

/* Prepares the answer to a new request. If the events do not fit, the oldest ones are dropped. */
static void prepare(struct core *core, struct answering *a, uint32_t number, int count)
{
        struct lines l = {0};

        journal_read(core->journal, 0, count < EVENTS_MAX ? count : EVENTS_MAX, add_line, &l);
        if (l.n > PIECES_MAX * PIECE_MAX) {
                const char *from =
                        memchr(l.text + l.n - PIECES_MAX * PIECE_MAX, '\n', PIECES_MAX * PIECE_MAX);
                l.n -= (size_t)(from + 1 - l.text);
                memmove(l.text, from + 1, l.n);
        }
        free(a->text);
        *a = (struct answering){.number = number, .n = l.n, .text = l.text};
        a->pieces = (uint16_t)(l.n == 0 ? 1 : (l.n + PIECE_MAX - 1) / PIECE_MAX);
}

static void take_question(struct core *core, int node, struct reader *r)
{
        struct answering *a = &core->gather->answering[node];
        uint32_t number = get_u32(r);
        uint16_t count = get_u16(r), first_missing = get_u16(r), pieces = get_u16(r);

        if (r->failed || number == 0)
                return;
        if (a->number != number)
                prepare(core, a, number, count);
        a->first_missing = first_missing < a->pieces ? first_missing : 0;
        a->due = pieces == 0 || first_missing < pieces;
        if (a->next < a->first_missing)
                a->next = a->first_missing;
}

static void put_answer(struct answering *a, struct writer *w)
{
        size_t at = (size_t)a->next * PIECE_MAX;

        put_u8(w, POST_ANSWER);
        put_u32(w, a->number);
        put_u16(w, a->next);
        put_u16(w, a->pieces);
        put_bytes(w, a->text + at, a->n - at < PIECE_MAX ? a->n - at : PIECE_MAX);
        if (++a->next == a->pieces) {
                a->next = a->first_missing;
                a->due = false; /* Wait until the requester reports which pieces are missing. */
        }
}

/* --- Requesting events --- */

static void put_question(const struct asking *q, int node, struct writer *w)
{
        put_u8(w, POST_ASK);
        put_u32(w, q->number);
        put_u16(w, q->count);
        put_u16(w, q->answer[node].first_missing);
        put_u16(w, q->answer[node].pieces);
}

static void add_entry(void *user, const struct view_event *e)
{
        struct timeline *t = user;

        t->entry[t->n++] = (struct entry){.event = *e};
}

/* Adds the events of a complete answer to the timeline. Data from another node is validated like any other
 * input. */
static void read_answer(struct asking *q, int node)
{
        struct heard *a = &q->answer[node];
        char *rest = a->text;
        int count = 0;

        for (char *line; count < q->count && (line = strsep(&rest, "\n"));) {
                json_t *json = json_loads(line, 0, NULL);
                struct entry *entry = &q->timeline.entry[q->timeline.n];
                if (json && view_event_from_json(json, &entry->event) == 0) {
                        entry->node = node;
                        q->timeline.n++;
                        count++;
                }
                json_decref(json);
        }
}

static void take_answer(struct core *core, int node, struct reader *r)
{
        struct asking *q = core->gather->asking;
        uint32_t number = get_u32(r);
        uint16_t piece = get_u16(r), pieces = get_u16(r);
        size_t n = reader_left(r);

        if (!q || r->failed || number != q->number || pieces == 0 || pieces > PIECES_MAX || piece >= pieces ||
            n > PIECE_MAX || (n < PIECE_MAX && piece + 1 < pieces))
                return;
        struct heard *a = &q->answer[node];
        if (!a->wanted || a->whole || (a->pieces && a->pieces != pieces))
                return;
        if (!a->text)
                a->text = calloc(1, (size_t)pieces * PIECE_MAX + 1);
        if (!a->text)
                return;
        a->pieces = pieces;
        a->at = instant_now();
        if (n > 0)
                memcpy(a->text + (size_t)piece * PIECE_MAX, get_bytes(r, n), n);
        a->got[piece] = true;
        while (a->first_missing < pieces && a->got[a->first_missing])
                a->first_missing++;
        a->whole = a->first_missing == pieces;
        if (a->whole)
                read_answer(q, node);
}

static int compare_entries(const void *a, const void *b)
{
        const struct entry *x = a, *y = b;

        if (x->event.wall_us != y->event.wall_us)
                return x->event.wall_us < y->event.wall_us ? -1 : 1;
        if (x->node != y->node)
                return x->node - y->node;
        return x->event.number < y->event.number ? -1 : x->event.number > y->event.number;
}

static void on_closed(uv_handle_t *handle)
{
        struct asking *q = handle->data;

        for (int i = 0; i < NODES_MAX; i++)
                free(q->answer[i].text);
        free(q->timeline.entry);
        free(q);
}

static void finish(struct asking *q)
{
        const struct config *config = q->core->config;
        json_t *events = json_array(), *silent = json_array();
        struct timeline *t = &q->timeline;

        qsort(t->entry, t->n, sizeof(*t->entry), compare_entries);
        for (size_t i = t->n > q->count ? t->n - q->count : 0; i < t->n; i++) {
                json_t *event = view_event_to_json(&t->entry[i].event);
                json_object_set_new(event, "node", json_string(config->node[t->entry[i].node].name));
                json_array_append_new(events, event);
        }
        for (size_t i = 0; i < config->node_count; i++)
                if ((int)i != q->core->self && config->node[i].name[0] && !q->answer[i].whole)
                        json_array_append_new(silent, json_string(config->node[i].name));
        q->core->gather->asking = NULL;
        api_reply_events(q->reply, events, silent);
        uv_close((uv_handle_t *)&q->timer, on_closed);
}

static void on_look(uv_timer_t *timer)
{
        struct asking *q = timer->data;
        span patience = span_max(PATIENCE, span_times(cluster_timing(q->core->brain).heartbeat, 20));
        instant now = instant_now();

        for (int i = 0; i < NODES_MAX; i++)
                if (q->answer[i].wanted && !q->answer[i].whole &&
                    instant_before(now, instant_add(q->answer[i].at, patience)))
                        return;
        finish(q);
}

void core_gather(void *user, int count, struct api_reply *reply)
{
        struct core *core = user;
        instant now = instant_now();
        char text[NOTE_TEXT];

        if (core->gather->asking || count > EVENTS_MAX) {
                api_reply_send(
                        reply, -EBUSY,
                        count > EVENTS_MAX
                                ? "at most 200 events can be requested from all nodes at once; request fewer events"
                                : "another client is collecting the events of all nodes; try again in a moment");
                return;
        }
        struct asking *q = calloc(1, sizeof(*q));
        struct entry *entry = calloc((core->config->node_count + 1) * ((size_t)count + 1), sizeof(*entry));
        if (!q || !entry) {
                free(q);
                free(entry);
                api_reply_send(reply, -ENOMEM, "");
                return;
        }
        *q = (struct asking){.core = core, .reply = reply, .count = (uint16_t)count, .timeline.entry = entry};
        q->number = ++core->gather->number ? core->gather->number : ++core->gather->number;
        journal_read(core->journal, 0, count, add_entry, &q->timeline);
        for (size_t i = 0; i < q->timeline.n; i++)
                entry[i].node = core->self;
        for (size_t i = 0; i < core->config->node_count; i++) {
                q->answer[i].wanted =
                        (int)i != core->self && core->config->node[i].name[0] &&
                        cluster_node(core->brain, (uint8_t)i, now, text, sizeof(text)) != NODE_OFFLINE;
                q->answer[i].at = now;
        }
        uv_timer_init(core->loop, &q->timer);
        q->timer.data = q;
        uv_timer_start(&q->timer, on_look, LOOK_MS, LOOK_MS);
        core->gather->asking = q;
}

/* --- Data attached to heartbeats --- */

static bool ask(const struct gather *g, int node, struct writer *w)
{
        const struct asking *q = g->asking;

        if (!q || !q->answer[node].wanted || q->answer[node].whole)
                return false;
        put_question(q, node, w);
        return true;
}

static bool answer(struct gather *g, int node, struct writer *w)
{
        if (!g->answering[node].due)
                return false;
        put_answer(&g->answering[node], w);
        return true;
}

static bool write_post(struct core *core, int type, int node, struct writer *w)
{
        if (type == POST_ASK)
                return ask(core->gather, node, w);
        if (type == POST_ANSWER)
                return answer(core->gather, node, w);
        put_u8(w, (uint8_t)type);
        if (type == POST_ADMIN)
                return core_admin_asks(node);
        if (type == POST_PROBLEMS)
                return core_problems_write(core, node, w);
        return type == POST_DATABASE_CALL ? core_database_write_call(node, w)
                                          : core_database_write_answer(core, node, w);
}

size_t core_post(void *user, int node, uint8_t *bytes, size_t size)
{
        struct core *core = user;
        struct gather *g = core->gather;
        struct writer w;
        size_t n = 0;

        /* Try the types of post in rotation, so that a long transfer of one type does not block the
         * others. */
        for (int i = 0; i < POST_TYPES && n == 0; i++) {
                int type = g->turn[node];

                g->turn[node] = (uint8_t)((type + 1) % POST_TYPES);
                if (type == POST_BOARD) {
                        n = core_watch_post(core, node, bytes, size);
                        continue;
                }
                writer_init(&w, bytes, size);
                put_u64(&w, 0);
                if (write_post(core, type, node, &w) && !w.failed)
                        n = (size_t)(w.at - bytes);
        }
        return n;
}

void core_post_heard(void *user, int node, const uint8_t *bytes, size_t n)
{
        struct core *core = user;
        struct reader r;

        reader_init(&r, bytes, n);
        if (get_u64(&r) != 0 || r.failed) {
                core_watch_heard(core, node, bytes, n);
                return;
        }
        switch (get_u8(&r)) {
        case POST_ASK: take_question(core, node, &r); break;
        case POST_ANSWER: take_answer(core, node, &r); break;
        case POST_PROBLEMS: core_problems_read(core, node, &r); break;
        case POST_DATABASE_CALL: core_database_read_call(node, &r); break;
        case POST_DATABASE_ANSWER: core_database_read_answer(node, &r); break;
        case POST_ADMIN: core_admin_asked(core); break;
        default: break; /* A type from a later release is ignored. */
        }
}

int core_gather_open(struct core *core)
{
        core->gather = calloc(1, sizeof(*core->gather));
        if (!core->gather)
                return -ENOMEM;
        /* Begin the request numbers at a random value. Other nodes cache their last answer by request number,
         * and must not mistake a new request for one of the previous haven-core. */
        randombytes_buf(&core->gather->number, sizeof(core->gather->number));
        return 0;
}

void core_gather_close(struct core *core)
{
        struct gather *g = core->gather;

        if (!g)
                return;
        core_database_close();
        if (g->asking)
                finish(g->asking);
        for (int i = 0; i < NODES_MAX; i++)
                free(g->answering[i].text);
        free(g);
        core->gather = NULL;
}
