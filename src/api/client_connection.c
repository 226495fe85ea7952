/* Reads request lines from one client of the control socket and writes the responses, without blocking. */
#include "api/client_connection.h"

#include "base/cleanup.h"
#include "base/log.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Initial size of the input buffer, which is enough for nearly every request. */
#define INPUT_INITIAL_CAPACITY 1024

/* Output that is queued for a client. */
struct queued_write {
        uv_write_t request;
        char bytes[];
};

static void on_closed(uv_handle_t *handle)
{
        struct api_client *c = handle->data;

        free(c->input);
        free(c);
}

void api_client_close(struct api_client *c)
{
        if (c->closing)
                return;
        c->closing = true;
        if (c->reply)
                c->reply->client = nullptr;
        c->reply = nullptr;
        api_remove_client(c->api, c);
        uv_close((uv_handle_t *)&c->pipe, on_closed);
}

static bool is_write_queue_empty(const struct api_client *c)
{
        return uv_stream_get_write_queue_size((const uv_stream_t *)&c->pipe) == 0;
}

/* Closes the connection if the client has finished sending and all of its responses have been written. */
static void close_if_finished(struct api_client *c)
{
        if (c->input_ended && !c->reply && is_write_queue_empty(c))
                api_client_close(c);
}

void api_client_reset_idle_time(struct api_client *c)
{
        c->idle_time = SPAN_ZERO;
}

static void on_written(uv_write_t *request, int status)
{
        struct api_client *c = request->handle->data;

        free(request->data);
        if (c->closing)
                return;
        if (status < 0) {
                api_client_close(c);
                return;
        }
        api_client_reset_idle_time(c);
        close_if_finished(c);
}

/* Writes as much as the socket accepts immediately, and returns the number of bytes. Most clients are already
 * waiting for the response, so this usually saves an event loop iteration. */
static size_t try_write(struct api_client *c, const char *bytes, size_t n)
{
        uv_buf_t buffer = uv_buf_init((char *)bytes, (unsigned)n);
        int sent = is_write_queue_empty(c) ? uv_try_write((uv_stream_t *)&c->pipe, &buffer, 1) : 0;

        /* An error is ignored here, because the caller's uv_write() will report it. */
        return sent > 0 ? (size_t)sent : 0;
}

void api_client_send_bytes(struct api_client *c, const char *bytes, size_t n)
{
        if (c->closing)
                return;
        size_t sent = try_write(c, bytes, n);
        bytes += sent;
        n -= sent;
        if (n == 0)
                return;
        /* Disconnect a client that lets too much output pile up. The limit does not apply if nothing is
         * queued yet, because a single response can be larger, for example a load balancer's table of 10 000
         * real servers. */
        size_t unread = uv_stream_get_write_queue_size((uv_stream_t *)&c->pipe);
        if (unread > 0 && unread + n > API_UNREAD_BYTES_MAX) {
                log_warning(
                        "control socket: disconnected a client that does not read its responses; the cluster is not affected");
                api_client_close(c);
                return;
        }
        struct queued_write *p = malloc(sizeof(*p) + n);
        assert(p);
        p->request.data = p;
        memcpy(p->bytes, bytes, n);
        uv_buf_t buffer = uv_buf_init(p->bytes, (unsigned)n);
        if (uv_write(&p->request, (uv_stream_t *)&c->pipe, &buffer, 1, on_written) != 0) {
                free(p);
                api_client_close(c);
        }
}

void api_client_send(struct api_client *c, json_t *json)
{
        if (json_object_get(json, "ok"))
                json_object_set_new(json, "version", json_string(HAVEN_VERSION));
        auto_free char *text = json_dumps(json, JSON_COMPACT);

        assert(text);
        size_t n = strlen(text);
        /* Replace the NUL with a newline. No terminator is needed, because the length is passed
         * explicitly. */
        text[n] = '\n';
        api_client_send_bytes(c, text, n + 1);
        json_decref(json);
}

void api_client_check_idle_timeout(struct api_client *c, span passed)
{
        bool waits_for_us = c->reply || c->subscription != SUBSCRIPTION_NONE;

        c->idle_time = span_add(c->idle_time, passed);
        if (c->idle_time.us < API_IDLE_TIMEOUT.us || (waits_for_us && is_write_queue_empty(c)))
                return;
        log_debug("control socket: disconnected an idle client");
        api_client_close(c);
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *ret_buffer);
static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer);

void api_client_process_input(struct api_client *c)
{
        size_t done = 0;

        if (c->processing_input)
                /* This is a recursive call, made because a command completed immediately. The loop in the
                 * outer call will process the remaining lines. */
                return;
        c->processing_input = true;
        while (!c->closing && !c->reply && done < c->input_used) {
                const char *line = c->input + done;
                size_t left = c->input_used - done;
                const char *newline = memchr(line, '\n', left);

                if (!newline && !c->input_ended)
                        break;
                /* After EOF, accept a last line that has no newline. This is safe even if the line was cut
                 * off, because a truncated JSON object fails to parse. */
                size_t n = newline ? (size_t)(newline - line) : left;
                done += newline ? n + 1 : n;
                api_handle_request(c->api, c, line, n);
        }
        c->processing_input = false;
        if (c->closing)
                return;
        c->input_used -= done;
        if (done > 0)
                memmove(c->input, c->input + done, c->input_used);
        if (done > 0 && c->read_paused) {
                c->read_paused = false;
                uv_read_start((uv_stream_t *)&c->pipe, on_alloc, on_read);
        }
        close_if_finished(c);
}

void api_client_reject(struct api_client *c, enum api_error code, const char *why)
{
        c->input_used = 0;
        c->input_ended = true;
        uv_read_stop((uv_stream_t *)&c->pipe);
        api_client_send(c, api_error_response(code, why));
        close_if_finished(c);
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *ret_buffer)
{
        struct api_client *c = handle->data;

        if (c->input_used == c->input_capacity && c->input_capacity < API_REQUEST_SIZE_MAX) {
                c->input_capacity = c->input_capacity ? c->input_capacity * 2 : INPUT_INITIAL_CAPACITY;
                c->input = realloc(c->input, c->input_capacity);
                assert(c->input);
        }
        *ret_buffer = uv_buf_init(c->input + c->input_used, (unsigned)(c->input_capacity - c->input_used));
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer)
{
        struct api_client *c = stream->data;

        if (n == UV_EOF && c->subscription == SUBSCRIPTION_NONE) {
                c->input_ended = true;
                uv_read_stop(stream);
                api_client_process_input(c);
                return;
        }
        if (n < 0 && n != UV_ENOBUFS) {
                /* Drop the client after a read error. Also drop a client that has subscribed to events or
                 * status updates and has sent EOF. Otherwise its slot would stay occupied until the next
                 * write to it fails. */
                api_client_close(c);
                return;
        }
        if (n > 0) {
                c->input_used += (size_t)n;
                api_client_reset_idle_time(c);
                api_client_process_input(c);
        }
        if (c->closing || c->input_used < API_REQUEST_SIZE_MAX)
                return;
        /* The input buffer is full. If it holds complete lines, they are waiting for the response to an
         * earlier request, so pause reading. Otherwise a single line is too long. */
        if (memchr(c->input, '\n', c->input_used)) {
                c->read_paused = true;
                uv_read_stop(stream);
        } else {
                api_client_reject(c, API_ERROR_INVALID_REQUEST,
                                  "a request must be one line of at most 64 KiB");
        }
}

struct api_client *api_client_accept(struct api *api, uv_stream_t *server)
{
        struct api_client *c = calloc(1, sizeof(*c));

        assert(c);
        c->api = api;
        uv_pipe_init(server->loop, &c->pipe, 0);
        c->pipe.data = c;
        if (uv_accept(server, (uv_stream_t *)&c->pipe) != 0 ||
            uv_read_start((uv_stream_t *)&c->pipe, on_alloc, on_read) != 0) {
                c->closing = true;
                uv_close((uv_handle_t *)&c->pipe, on_closed);
                return nullptr;
        }
        return c;
}
