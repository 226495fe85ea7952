/* Subscribes to havend's status updates and events, and distributes them to the browsers that are connected
 * to haven-web. */
#include "tools/web/event_stream.h"

#include "base/instant.h"
#include "tools/web/ipc.h"

#include <stdlib.h>
#include <string.h>

#define STREAMS_MAX 64
/* Maximum number of unsent events per stream. Further events are dropped, which the dashboard detects from
 * the gap in the event numbers. */
#define QUEUED_EVENTS_MAX   32
#define RESPONSE_BLOCK_SIZE 8192
#define RECONNECT_DELAY     span_ms(500) /* delay before reconnecting to havend */
/* a cached status is stale after this time; havend sends one every second */
#define STATUS_MAX_AGE span_s(3)
/* Maximum lifetime of a browser's event stream. The browser then reconnects, so its authorization is checked
 * again. */
#define STREAM_MAX_DURATION span_s(300)

/* One server-sent event. Each browser stream that has yet to send it holds a reference. */
struct sse_message {
        int ref_count;
        size_t length;
        char text[];
};

struct event_stream {
        struct event_stream_hub *hub;
        struct MHD_Connection *connection; /* NULL if the slot is free */
        bool suspended;                    /* the connection is suspended, because everything has been sent */
        instant expires_at;
        /* The user who opened the stream; the stream ends when this login does. The name is empty for a
         * client at a trusted address, which needs no login. */
        struct web_identity id;
        size_t sent; /* bytes of `queue[0]` that have been sent */
        size_t count;
        struct sse_message *queue[QUEUED_EVENTS_MAX + 1];
        /* the newest cluster status that has not been sent yet; it is sent once `queue` is empty */
        struct sse_message *pending_status;
};

struct event_stream_hub {
        const char *run_dir;
        int epoll_fd;
        struct web_ipc_connection status_connection, event_connection;
        instant reconnect_at; /* earliest time for the next connection attempt */
        struct sse_message *status;
        instant status_received;
        struct event_stream stream[STREAMS_MAX];
        int count;
};

static struct sse_message *message_ref(struct sse_message *m)
{
        if (m)
                m->ref_count++;
        return m;
}

static void message_unref(struct sse_message *m)
{
        if (m && --m->ref_count == 0)
                free(m);
}

/* Formats a line as a server-sent event. A line of JSON contains no newline, so one data field suffices. */
static struct sse_message *message_new(const char *line, size_t n)
{
        /* The field "retry" makes the browser reconnect quickly after the stream ends. */
        static const char before[] = "retry: 200\ndata: ", after[] = "\n\n";
        struct sse_message *m = malloc(sizeof(*m) + sizeof(before) + n + sizeof(after));

        if (!m)
                return nullptr;
        m->ref_count = 1;
        m->length = (size_t)(stpcpy(mempcpy(stpcpy(m->text, before), line, n), after) - m->text);
        return m;
}

static void resume_stream(struct event_stream *stream)
{
        if (!stream->suspended)
                return;
        stream->suspended = false;
        MHD_resume_connection(stream->connection);
}

static void on_status_update(void *user, char *line, size_t n)
{
        struct event_stream_hub *live = user;

        message_unref(live->status);
        live->status = message_new(line, n);
        live->status_received = instant_now();
        for (size_t i = 0; i < STREAMS_MAX; i++) {
                struct event_stream *stream = &live->stream[i];
                if (!stream->connection)
                        continue;
                message_unref(stream->pending_status);
                stream->pending_status = message_ref(live->status);
                resume_stream(stream);
        }
}

static void on_event(void *user, char *line, size_t n)
{
        struct event_stream_hub *live = user;
        struct sse_message *m = message_new(line, n);

        for (size_t i = 0; m && i < STREAMS_MAX; i++) {
                struct event_stream *stream = &live->stream[i];
                if (!stream->connection || stream->count > QUEUED_EVENTS_MAX)
                        continue;
                stream->queue[stream->count++] = message_ref(m);
                resume_stream(stream);
        }
        message_unref(m);
}

static void unsubscribe_from_havend(struct event_stream_hub *hub)
{
        web_ipc_close(&hub->status_connection);
        web_ipc_close(&hub->event_connection);
        message_unref(hub->status);
        hub->status = nullptr;
        hub->reconnect_at = instant_add(instant_now(), RECONNECT_DELAY);
}

/* Handles the loss of the connection to havend, and notifies the browsers that their data is outdated. */
static void on_havend_disconnected(void *user)
{
        static const char lost[] = "{\"lost\":true}";
        struct event_stream_hub *hub = user;

        unsubscribe_from_havend(hub);
        on_event(hub, (char *)lost, sizeof(lost) - 1);
}

struct event_stream_hub *web_stream_hub_new(const char *run_dir, int fds)
{
        struct event_stream_hub *hub = calloc(1, sizeof(*hub));

        if (!hub)
                return nullptr;
        hub->run_dir = run_dir;
        hub->epoll_fd = fds;
        hub->status_connection = (struct web_ipc_connection){
                .fd = -1, .on_line = on_status_update, .on_close = on_havend_disconnected, .user = hub};
        hub->event_connection = (struct web_ipc_connection){
                .fd = -1, .on_line = on_event, .on_close = on_havend_disconnected, .user = hub};
        return hub;
}

static bool is_subscribed(const struct event_stream_hub *hub)
{
        return hub->status_connection.fd != -1;
}

static void subscribe_to_havend(struct event_stream_hub *hub)
{
        if (web_ipc_open(&hub->status_connection, hub->epoll_fd, hub->run_dir,
                         "{\"command\": \"watch\"}\n") != 0 ||
            web_ipc_open(&hub->event_connection, hub->epoll_fd, hub->run_dir,
                         "{\"command\": \"events\", \"follow\": true, \"count\": 0}\n") != 0)
                unsubscribe_from_havend(hub);
}

/* Returns the next message for a stream, or NULL if everything has been sent. */
static struct sse_message *next_message(struct event_stream *stream)
{
        if (stream->count == 0 && stream->pending_status) {
                stream->queue[stream->count++] = stream->pending_status;
                stream->pending_status = nullptr;
        }
        return stream->count ? stream->queue[0] : nullptr;
}

static ssize_t on_stream_writable(void *user, uint64_t position, char *to, size_t capacity)
{
        struct event_stream *stream = user;
        struct sse_message *m = next_message(stream);

        if (stream->sent == 0 && (instant_reached(instant_now(), stream->expires_at) ||
                                  (stream->id.name[0] && !web_identity_is_valid(&stream->id))))
                return MHD_CONTENT_READER_END_OF_STREAM;
        if (!m) {
                stream->suspended = true;
                MHD_suspend_connection(stream->connection);
                return 0;
        }
        size_t n = m->length - stream->sent < capacity ? m->length - stream->sent : capacity;
        memcpy(to, m->text + stream->sent, n);
        stream->sent += n;
        if (stream->sent == m->length) {
                message_unref(m);
                stream->count--;
                memmove(stream->queue, stream->queue + 1, stream->count * sizeof(struct sse_message *));
                stream->sent = 0;
        }
        return (ssize_t)n;
}

static void on_stream_closed(void *user)
{
        struct event_stream *stream = user;
        struct event_stream_hub *live = stream->hub;

        for (size_t i = 0; i < stream->count; i++)
                message_unref(stream->queue[i]);
        message_unref(stream->pending_status);
        *stream = (struct event_stream){0};
        if (--live->count == 0 && is_subscribed(live)) {
                unsubscribe_from_havend(live);
                live->reconnect_at = INSTANT_LONG_AGO;
        }
}

struct MHD_Response *web_stream_open(struct event_stream_hub *live, struct MHD_Connection *c,
                                     const struct web_identity *id)
{
        struct event_stream *stream = live->stream;

        while (stream < live->stream + STREAMS_MAX && stream->connection)
                stream++;
        if (stream == live->stream + STREAMS_MAX)
                return nullptr;
        bool stale = instant_reached(instant_now(), instant_add(live->status_received, STATUS_MAX_AGE));
        *stream = (struct event_stream){.hub = live,
                                        .connection = c,
                                        .expires_at = instant_add(instant_now(), STREAM_MAX_DURATION),
                                        .pending_status = stale ? nullptr : message_ref(live->status)};
        if (id)
                stream->id = *id;
        struct MHD_Response *r = MHD_create_response_from_callback(
                MHD_SIZE_UNKNOWN, RESPONSE_BLOCK_SIZE, on_stream_writable, stream, on_stream_closed);
        if (!r) {
                message_unref(stream->pending_status);
                *stream = (struct event_stream){0};
                return nullptr;
        }
        live->count++;
        return r;
}

void web_stream_close_all(struct event_stream_hub *live)
{
        for (size_t i = 0; i < STREAMS_MAX; i++) {
                live->stream[i].expires_at = INSTANT_LONG_AGO;
                resume_stream(&live->stream[i]);
        }
}

int web_stream_ensure_subscribed(struct event_stream_hub *hub)
{
        instant now = instant_now();

        if (hub->count == 0 || is_subscribed(hub))
                return -1;
        if (instant_reached(now, hub->reconnect_at))
                subscribe_to_havend(hub);
        return is_subscribed(hub) ? -1 : (int)span_to_ms(span_between(now, hub->reconnect_at)) + 1;
}
