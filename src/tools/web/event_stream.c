/* Subscribes to havend's status updates and events, and distributes them to the browsers that are connected
 * to haven-web. */
#include "tools/web/event_stream.h"

#include "base/instant.h"
#include "base/text.h"
#include "tools/web/ipc.h"

#include <stdlib.h>
#include <string.h>

#define LISTENERS_MAX 64
/* Maximum number of unsent events per stream. Further events are dropped, which the dashboard detects from
 * the gap in the event numbers. */
#define EVENTS_MAX   32
#define BLOCK        8192
#define AGAIN        span_ms(500) /* delay before reconnecting to havend */
#define VIEW_MAX_AGE span_s(3) /* a cached status is stale after this time; havend sends one every second */
/* Maximum duration of a stream. The browser then reconnects, and is authorized again. */
#define LONGEST span_s(300)

/* A reference-counted message, shared by the streams that have not sent it yet. */
struct message {
        int users;
        size_t n;
        char text[];
};

struct listener {
        struct live *live;
        struct MHD_Connection *connection; /* NULL if the slot is free */
        bool asleep;                       /* the connection is suspended, because everything has been sent */
        instant end;
        /* the login that the stream depends on; its name is empty for a trusted client that needs no login */
        struct identity id;
        size_t sent; /* bytes of `queue[0]` that have been sent */
        size_t count;
        struct message *queue[EVENTS_MAX + 1];
        struct message *view; /* the newest unsent status, which is sent after the queue */
};

struct live {
        const char *run_dir;
        int wires;
        struct wire views, events;
        instant due; /* earliest time for the next connection attempt */
        struct message *view;
        instant view_received;
        struct listener listener[LISTENERS_MAX];
        int count;
};

static struct message *use(struct message *m)
{
        if (m)
                m->users++;
        return m;
}

static void drop(struct message *m)
{
        if (m && --m->users == 0)
                free(m);
}

/* Formats a line as a server-sent event. A line of JSON contains no newline, so one data field suffices. */
static struct message *message_new(const char *line, size_t n)
{
        /* The field "retry" makes the browser reconnect quickly after the stream ends. */
        static const char before[] = "retry: 200\ndata: ", after[] = "\n\n";
        struct message *m = malloc(sizeof(*m) + sizeof(before) + n + sizeof(after));

        if (!m)
                return NULL;
        m->users = 1;
        m->n = (size_t)(stpcpy(mempcpy(stpcpy(m->text, before), line, n), after) - m->text);
        return m;
}

static void wake(struct listener *l)
{
        if (!l->asleep)
                return;
        l->asleep = false;
        MHD_resume_connection(l->connection);
}

static void on_view(void *user, char *line, size_t n)
{
        struct live *live = user;

        drop(live->view);
        live->view = message_new(line, n);
        live->view_received = instant_now();
        for (size_t i = 0; i < LISTENERS_MAX; i++) {
                struct listener *l = &live->listener[i];
                if (!l->connection)
                        continue;
                drop(l->view);
                l->view = use(live->view);
                wake(l);
        }
}

static void on_event(void *user, char *line, size_t n)
{
        struct live *live = user;
        struct message *m = message_new(line, n);

        for (size_t i = 0; m && i < LISTENERS_MAX; i++) {
                struct listener *l = &live->listener[i];
                if (!l->connection || l->count > EVENTS_MAX)
                        continue;
                l->queue[l->count++] = use(m);
                wake(l);
        }
        drop(m);
}

static void close_wires(struct live *l)
{
        wire_close(&l->views);
        wire_close(&l->events);
        drop(l->view);
        l->view = NULL;
        l->due = instant_add(instant_now(), AGAIN);
}

/* Handles the loss of havend, and notifies the browsers that their data is outdated. */
static void on_end(void *user)
{
        static const char lost[] = "{\"lost\":true}";
        struct live *l = user;

        close_wires(l);
        on_event(l, (char *)lost, sizeof(lost) - 1);
}

struct live *live_new(const char *run_dir, int wires)
{
        struct live *l = calloc(1, sizeof(*l));

        if (!l)
                return NULL;
        l->run_dir = run_dir;
        l->wires = wires;
        l->views = (struct wire){.fd = -1, .on_line = on_view, .on_end = on_end, .user = l};
        l->events = (struct wire){.fd = -1, .on_line = on_event, .on_end = on_end, .user = l};
        return l;
}

static bool is_followed(const struct live *l)
{
        return l->views.fd != -1;
}

static void follow(struct live *l)
{
        if (wire_open(&l->views, l->wires, l->run_dir, "{\"command\": \"watch\"}\n") != 0 ||
            wire_open(&l->events, l->wires, l->run_dir,
                      "{\"command\": \"events\", \"follow\": true, \"count\": 0}\n") != 0)
                close_wires(l);
}

/* Returns the next message for a stream, or NULL if everything has been sent. */
static struct message *next(struct listener *l)
{
        if (l->count == 0 && l->view) {
                l->queue[l->count++] = l->view;
                l->view = NULL;
        }
        return l->count ? l->queue[0] : NULL;
}

static ssize_t on_room(void *user, uint64_t position, char *to, size_t room)
{
        struct listener *l = user;
        struct message *m = next(l);

        if (l->sent == 0 &&
            (instant_reached(instant_now(), l->end) || (l->id.name[0] && !identity_is_valid(&l->id))))
                return MHD_CONTENT_READER_END_OF_STREAM;
        if (!m) {
                l->asleep = true;
                MHD_suspend_connection(l->connection);
                return 0;
        }
        size_t n = m->n - l->sent < room ? m->n - l->sent : room;
        memcpy(to, m->text + l->sent, n);
        l->sent += n;
        if (l->sent == m->n) {
                drop(m);
                l->count--;
                memmove(l->queue, l->queue + 1, l->count * sizeof(struct message *));
                l->sent = 0;
        }
        return (ssize_t)n;
}

static void on_gone(void *user)
{
        struct listener *l = user;
        struct live *live = l->live;

        for (size_t i = 0; i < l->count; i++)
                drop(l->queue[i]);
        drop(l->view);
        *l = (struct listener){0};
        if (--live->count == 0 && is_followed(live)) {
                close_wires(live);
                live->due = INSTANT_LONG_AGO;
        }
}

struct MHD_Response *live_listen(struct live *live, struct MHD_Connection *c, const struct identity *id)
{
        struct listener *l = live->listener;

        while (l < live->listener + LISTENERS_MAX && l->connection)
                l++;
        if (l == live->listener + LISTENERS_MAX)
                return NULL;
        bool stale = instant_reached(instant_now(), instant_add(live->view_received, VIEW_MAX_AGE));
        *l = (struct listener){.live = live,
                               .connection = c,
                               .end = instant_add(instant_now(), LONGEST),
                               .view = stale ? NULL : use(live->view)};
        if (id)
                l->id = *id;
        struct MHD_Response *r =
                MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, BLOCK, on_room, l, on_gone);
        if (!r) {
                drop(l->view);
                *l = (struct listener){0};
                return NULL;
        }
        live->count++;
        return r;
}

void live_end(struct live *live)
{
        for (size_t i = 0; i < LISTENERS_MAX; i++) {
                live->listener[i].end = INSTANT_LONG_AGO;
                wake(&live->listener[i]);
        }
}

int live_turn(struct live *l)
{
        instant now = instant_now();

        if (l->count == 0 || is_followed(l))
                return -1;
        if (instant_reached(now, l->due))
                follow(l);
        return is_followed(l) ? -1 : (int)span_to_ms(span_between(now, l->due)) + 1;
}
