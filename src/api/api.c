/* The server side of the control socket: accepts clients, checks their permissions, and dispatches their
 * requests to the hooks. */
#include "api/api.h"

#include "api/client_connection.h"
#include "api/request.h"
#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/handle.h"
#include "base/log.h"
#include "base/net/socket.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* Interval at which subscribers (the request `watch`) are sent the cluster status even if nothing changes.
 * The same timer checks for idle clients. */
#define STATUS_BROADCAST_INTERVAL_MS 1000
/* Delay between an event and the status update that is sent to subscribers, so that a burst of events
 * produces only one update. */
#define STATUS_DEBOUNCE_MS 50

struct api {
        uv_pipe_t server;
        uv_timer_t tick; /* Fires every STATUS_BROADCAST_INTERVAL_MS while there are clients. */
        uv_timer_t debounce;
        int handles; /* Number of libuv handles not yet closed. Closing the last one frees the api. */
        struct api_hooks hooks;
        void *user;
        struct journal *journal;
        char path[sizeof(((struct sockaddr_un *)nullptr)->sun_path)];
        struct api_client *client[API_CLIENTS_MAX]; /* NULL marks a free slot. */
        int client_count;
        struct view view; /* Buffer for building a status snapshot, which is too large for the stack. */
        char text[API_EXPLANATION_SIZE];
};

static json_t *make_ok_response(const char *text)
{
        json_t *json = json_pack("{s:b, s:o}", "ok", 1, "text", view_json_string(text));

        assert(json);
        return json;
}

static void send_error(struct api_client *c, enum api_error code, const char *text)
{
        api_client_send(c, api_error_response(code, text));
}

static json_t *wrap_in_object(const char *key, json_t *value)
{
        json_t *json = json_pack("{s:o}", key, value);

        assert(json);
        return json;
}

/* Zeroes the status snapshot, except for the unused entries of `group` and the whole array `problem`. These
 * arrays are large, and pages that are never written occupy no physical memory. */
static void clear_view(struct view *v)
{
        size_t used = offsetof(struct view, group) + (size_t)v->group_count * sizeof(v->group[0]);
        size_t rest = offsetof(struct view, group) + sizeof(v->group);

        memset(v, 0, used);
        memset((char *)v + rest, 0, offsetof(struct view, problem) - rest);
}

static json_t *current_view_json(struct api *api)
{
        clear_view(&api->view);
        api->hooks.view(api->user, &api->view);
        return view_to_json(&api->view);
}

/* Sends the cluster status to all clients that have subscribed with `watch`. A client that has not yet read
 * the previous status is skipped, because it needs only the latest one. */
static void send_status_to_subscribers(struct api *api)
{
        char *text = nullptr;
        size_t n = 0;

        for (int i = 0; i < API_CLIENTS_MAX; i++) {
                struct api_client *c = api->client[i];
                if (!c || c->subscription != SUBSCRIPTION_STATUS ||
                    uv_stream_get_write_queue_size((uv_stream_t *)&c->pipe) > 0)
                        continue;
                if (!text) {
                        json_auto_t *json = wrap_in_object("view", current_view_json(api));
                        text = json_dumps(json, JSON_COMPACT);
                        assert(text);
                        n = strlen(text);
                        /* Replace the NUL with a newline. No terminator is needed, because the length is
                         * passed explicitly. */
                        text[n++] = '\n';
                }
                api_client_send_bytes(c, text, n);
        }
        free(text);
}

static void on_debounce_timer(uv_timer_t *timer)
{
        send_status_to_subscribers(timer->data);
}

static void on_tick(uv_timer_t *timer)
{
        struct api *api = timer->data;

        for (int i = 0; i < API_CLIENTS_MAX; i++)
                if (api->client[i])
                        api_client_check_idle_timeout(api->client[i], span_ms(STATUS_BROADCAST_INTERVAL_MS));
        send_status_to_subscribers(api);
}

static void send_event(void *user, const struct view_event *e)
{
        api_client_send(user, wrap_in_object("event", view_event_to_json(e)));
}

/* Creates the handle through which a hook later responds to the client's request. This is used for commands
 * and for queries that involve other nodes. The client's further requests wait until the response has been
 * sent. */
static struct api_reply *create_pending_reply(struct api_client *c)
{
        c->reply = calloc(1, sizeof(*c->reply));
        assert(c->reply);
        c->reply->client = c;
        return c->reply;
}

static void handle_events_request(struct api *api, struct api_client *c, const struct request *r)
{
        if (r->all && (r->follow || r->after)) {
                send_error(c, API_ERROR_INVALID_REQUEST,
                           "in an 'events' request, 'all' cannot be combined with 'follow' or 'after'");
                return;
        }
        if (r->all && api->hooks.gather_events) {
                api->hooks.gather_events(api->user, r->count, create_pending_reply(c));
                return;
        }
        if (!api->journal) {
                send_error(
                        c, API_ERROR_NOT_SUPPORTED,
                        "this havend does not record events (it might be a witness); run the command on a cluster node");
                return;
        }
        journal_read(api->journal, r->after, r->count, send_event, c);
        if (r->follow)
                c->subscription = SUBSCRIPTION_EVENTS;
        else
                api_client_send(c, json_pack("{s:b}", "ok", 1));
}

static void handle_explain_request(struct api *api, struct api_client *c, const struct request *r)
{
        api->text[0] = '\0';
        int error = api->hooks.explain(api->user, r->group, api->text, sizeof(api->text));
        api_client_send(c, error ? api_error_response(api_error_from_errno(error), api->text)
                                 : make_ok_response(api->text));
}

static void handle_simulate_request(struct api *api, struct api_client *c, const struct request *r)
{
        json_t *cases = nullptr;

        api->text[0] = '\0';
        int error = api->hooks.simulate
                            ? api->hooks.simulate(api->user, r, api->text, sizeof(api->text), &cases)
                            : -ENOSYS;
        api_client_send(c, error ? api_error_response(api_error_from_errno(error), api->text)
                                 : json_pack("{s:b, s:o}", "ok", 1, "cases", cases));
}

static void handle_command_request(struct api *api, struct api_client *c, const struct request *r)
{
        if (api->hooks.on_command && request_is_command(r))
                api->hooks.on_command(api->user, r, &c->peer);
        struct api_reply *reply = create_pending_reply(c);
        reply->api = request_is_command(r) ? api : nullptr;
        reply->command = *r;
        api->hooks.command(api->user, r, reply);
}

/* Returns an error response if this client may not send the request, otherwise NULL. */
static json_t *check_permission(const struct api *api, const struct api_client *c, const struct request *r)
{
        if (!request_is_command(r))
                return nullptr;
        if (c->access == API_ACCESS_ROUTINE && !request_is_routine_command(r))
                return api_error_response(
                        API_ERROR_PERMISSION_DENIED,
                        "permission denied: the dashboard and the HTTP API accept only move (without accept_loss), stop, start, clear, "
                        "standby, online, maintenance, ack, enable, drain and undrain");
        if (c->access == API_ACCESS_ROUTINE)
                return r->who[0]
                               ? nullptr
                               : api_error_response(
                                         API_ERROR_INVALID_REQUEST,
                                         "the request must contain the JSON member 'who', with the name of the dashboard user who gives the command");
        if (c->access != API_ACCESS_FULL)
                return api_error_response(
                        API_ERROR_PERMISSION_DENIED,
                        "permission denied: only root and the users listed under 'operators' in haven.conf may change the cluster");
        if (api->hooks.read_only)
                return api_error_response(
                        API_ERROR_READ_ONLY,
                        "this socket is read-only; send commands to haven.sock in the same directory");
        return nullptr;
}

void api_handle_request(struct api *api, struct api_client *c, const char *line, size_t n)
{
        char error[REQUEST_ERROR_SIZE];
        struct request r;

        enum api_error code = request_parse(line, n, &r, error);
        if (code != API_ERROR_NONE) {
                send_error(c, code, error);
                return;
        }
        if (api->hooks.report) {
                if (r.type == REQUEST_STATUS)
                        api_client_send(c, json_pack("{s:b, s:o}", "ok", 1, api->hooks.report_name,
                                                     api->hooks.report(api->user)));
                else
                        send_error(
                                c, API_ERROR_NOT_SUPPORTED,
                                "this havend is not a cluster node (it might be a witness) and supports only 'status'; send other commands to havend on a cluster node");
                return;
        }
        json_t *refusal = check_permission(api, c, &r);
        if (refusal) {
                api_client_send(c, refusal);
                return;
        }
        switch (r.type) {
        case REQUEST_STATUS:
                api_client_send(c, json_pack("{s:b, s:o, s:i, s:b}", "ok", 1, "view", current_view_json(api),
                                             "api", API_VERSION, "takes_force", 1));
                return;
        case REQUEST_CHECKS:
                api_client_send(c,
                                json_pack("{s:b, s:o}", "ok", 1, "checks",
                                          api->hooks.checks ? api->hooks.checks(api->user) : json_object()));
                return;
        case REQUEST_WATCH:
                c->subscription = SUBSCRIPTION_STATUS;
                api_client_send(c, wrap_in_object("view", current_view_json(api)));
                return;
        case REQUEST_EVENTS: handle_events_request(api, c, &r); return;
        case REQUEST_EXPLAIN: handle_explain_request(api, c, &r); return;
        case REQUEST_SIMULATE: handle_simulate_request(api, c, &r); return;
        case REQUEST_LVS:
                api_client_send(
                        c, api->hooks.lvs ? json_pack("{s:b, s:o}", "ok", 1, "lvs", api->hooks.lvs(api->user))
                                          : api_error_response(API_ERROR_NOT_SUPPORTED,
                                                               "no director is configured on this node"));
                return;
        default: handle_command_request(api, c, &r);
        }
}

/* Frees `reply`, and returns the client that was waiting for it, or NULL if that client has disconnected. */
static struct api_client *release_pending_reply(struct api_reply *reply)
{
        struct api_client *c = reply->client;

        free(reply);
        if (c) {
                c->reply = nullptr;
                api_client_reset_idle_time(c);
        }
        return c;
}

/* Sends `response`, and continues with the client's next request. Takes over the reference to `response`. */
static void send_response(struct api_reply *reply, json_t *response)
{
        const char *error = json_string_value(json_object_get(response, "error"));

        /* Without a client, the socket may have been closed and freed. */
        if (error && reply->client && reply->api && reply->api->hooks.on_refusal)
                reply->api->hooks.on_refusal(reply->api->user, &reply->command, error);
        struct api_client *c = release_pending_reply(reply);
        if (!c) {
                json_decref(response);
                return;
        }
        api_client_send(c, response);
        if (!c->closing)
                api_client_process_input(c);
}

void api_reply_mark_unchanged(struct api_reply *reply)
{
        reply->unchanged = true;
}

void api_reply_send(struct api_reply *reply, int error, const char *text)
{
        assert(error <= 0);
        json_t *response =
                error ? api_error_response(api_error_from_errno(error), text[0] ? text : strerror(-error))
                      : make_ok_response(text);

        if (!error && reply->unchanged)
                json_object_set_new(response, "changed", json_false());
        send_response(reply, response);
}

void api_reply_error(struct api_reply *reply, enum api_error code, const char *text)
{
        send_response(reply, api_error_response(code, text));
}

void api_reply_object(struct api_reply *reply, const char *key, json_t *value)
{
        send_response(reply, json_pack("{s:b, s:o}", "ok", 1, key, value));
}

void api_reply_events(struct api_reply *reply, json_t *events, json_t *silent)
{
        struct api_client *c = release_pending_reply(reply);
        json_t *event;
        size_t i;

        json_array_foreach (events, i, event) {
                if (c)
                        api_client_send(c, wrap_in_object("event", json_incref(event)));
        }
        json_decref(events);
        if (c)
                api_client_send(c, json_pack("{s:b, s:o}", "ok", 1, "silent", silent));
        else
                json_decref(silent);
        if (c && !c->closing)
                api_client_process_input(c);
}

void api_broadcast_event(struct api *api, const struct view_event *e)
{
        for (int i = 0; i < API_CLIENTS_MAX; i++) {
                struct api_client *c = api->client[i];
                if (c && c->subscription == SUBSCRIPTION_EVENTS)
                        send_event(c, e);
        }
        api_notify_view_changed(api);
}

bool api_has_view_subscribers(const struct api *api)
{
        for (int i = 0; i < API_CLIENTS_MAX; i++)
                if (api->client[i] && api->client[i]->subscription == SUBSCRIPTION_STATUS)
                        return true;
        return false;
}

void api_notify_view_changed(struct api *api)
{
        if (api_has_view_subscribers(api) && !uv_is_active((uv_handle_t *)&api->debounce))
                uv_timer_start(&api->debounce, on_debounce_timer, STATUS_DEBOUNCE_MS, 0);
}

void api_remove_client(struct api *api, struct api_client *c)
{
        for (int i = 0; i < API_CLIENTS_MAX; i++)
                if (api->client[i] == c)
                        api->client[i] = nullptr;
        api->client_count--;
        if (api->client_count == 0)
                uv_timer_stop(&api->tick); /* With no clients, the timer would wake haven-core needlessly. */
}

/* Accepts a connection beyond the client limit and sends an error, so that the client learns the reason
 * instead of waiting. */
static void reject_excess_connection(uv_stream_t *server)
{
        static char text[] =
                "{\"ok\":false,\"error\":\"the control socket has reached its limit of 32 clients; "
                "close one (haven watch, haven events -f) and try again\","
                "\"code\":\"busy\",\"version\":\"" HAVEN_VERSION "\"}\n";
        uv_buf_t buffer = uv_buf_init(text, sizeof(text) - 1);
        uv_pipe_t *pipe = malloc(sizeof(*pipe));

        assert(pipe);
        uv_pipe_init(server->loop, pipe, 0);
        if (uv_accept(server, (uv_stream_t *)pipe) == 0)
                uv_try_write((uv_stream_t *)pipe, &buffer, 1);
        uv_close((uv_handle_t *)pipe, loop_free_handle);
}

/* Returns true if the number of read-only clients is within its limit. On a socket that accepts commands,
 * read-only clients may use only half of the client slots, so that operators can always connect. */
static bool is_within_read_only_client_limit(const struct api *api)
{
        int read_only_count = 0;

        for (int i = 0; i < API_CLIENTS_MAX; i++)
                read_only_count += api->client[i] && api->client[i]->access == API_ACCESS_READ;
        return api->hooks.read_only || read_only_count <= API_CLIENTS_MAX / 2;
}

/* Determines the permissions of a new client, and refuses the client if necessary. */
static void authorize_client(struct api *api, struct api_client *c)
{
        uv_os_fd_t fd;

        bool known = uv_fileno((uv_handle_t *)&c->pipe, &fd) == 0 && peer_get_credentials(fd, &c->peer) == 0;
        c->access = !api->hooks.get_access ? API_ACCESS_FULL
                    : known                ? api->hooks.get_access(api->user, &c->peer)
                                           : API_ACCESS_NONE;
        if (c->access == API_ACCESS_NONE)
                api_client_reject(
                        c, API_ERROR_PERMISSION_DENIED,
                        "permission denied: only root and the users listed under 'operators' or 'viewers' in haven.conf may query the cluster");
        else if (c->access == API_ACCESS_READ && !is_within_read_only_client_limit(api))
                api_client_reject(
                        c, API_ERROR_BUSY,
                        "too many read-only clients are connected; try again later, or close one (such as 'haven watch')");
}

static void on_connection(uv_stream_t *server, int status)
{
        struct api *api = server->data;
        int slot = 0;

        if (status < 0)
                return; /* Out of file descriptors; libuv has closed the connection. */
        while (slot < API_CLIENTS_MAX && api->client[slot])
                slot++;
        if (slot == API_CLIENTS_MAX) {
                reject_excess_connection(server);
                return;
        }
        api->client[slot] = api_client_accept(api, server);
        if (!api->client[slot])
                return;
        api->client_count++;
        if (api->client_count == 1)
                uv_timer_start(&api->tick, on_tick, STATUS_BROADCAST_INTERVAL_MS,
                               STATUS_BROADCAST_INTERVAL_MS);
        authorize_client(api, api->client[slot]);
}

static void on_handle_closed(uv_handle_t *handle)
{
        struct api *api = handle->data;

        if (--api->handles == 0)
                free(api);
}

/* Returns true if a process is listening on the socket `path`. */
static bool is_socket_in_use(const char *path)
{
        auto_close int fd = socket_connect_unix(path, SOCK_STREAM | SOCK_NONBLOCK, SPAN_ZERO);

        return fd >= 0 || fd == -EAGAIN; /* EAGAIN means that the listen queue is full. */
}

static int listen_on(struct api *api, const char *path)
{
        struct stat st;

        if (strlen(path) >= sizeof(api->path))
                return -ENAMETOOLONG;
        if (is_socket_in_use(path))
                return -EADDRINUSE;
        if (lstat(path, &st) == 0 && S_ISSOCK(st.st_mode))
                unlink(path);
        int error = uv_pipe_bind(&api->server, path);
        if (error)
                return error;
        /* Set the path only now, because api_free() must not remove the socket of another process. */
        text_copy(api->path, sizeof(api->path), path);
        /* Set the file mode before listen(). No client can connect before listen(), so the mode that the
         * umask gave the socket is never exposed. */
        if (chmod(path, 0660) == -1)
                return -errno;
        return uv_listen((uv_stream_t *)&api->server, API_CLIENTS_MAX, on_connection);
}

int api_new(uv_loop_t *loop, const char *path, const struct api_hooks *hooks, void *user,
            struct journal *journal, struct api **ret_api)
{
        struct api *api = calloc(1, sizeof(*api));

        assert(api);
        api->hooks = *hooks;
        api->user = user;
        api->journal = journal;
        uv_pipe_init(loop, &api->server, 0);
        uv_timer_init(loop, &api->tick);
        uv_timer_init(loop, &api->debounce);
        api->handles = 3;
        api->server.data = api->tick.data = api->debounce.data = api;
        /* libuv writes with write(2), so writing to a client that has disconnected raises SIGPIPE, which
         * would kill the process. */
        signal(SIGPIPE, SIG_IGN);
        int error = listen_on(api, path);
        if (error) {
                api_free(api);
                return error;
        }
        *ret_api = api;
        return 0;
}

void api_set_world_accessible(struct api *api, bool all)
{
        if (api->path[0] && chmod(api->path, all ? 0666 : 0660) == -1)
                log_warning("cannot change the permissions of control socket %s: %s", api->path,
                            strerror(errno));
}

void api_remove_socket(struct api *api)
{
        if (!api || !api->path[0])
                return;
        unlink(api->path);
        api->path[0] = '\0';
}

void api_free(struct api *api)
{
        if (!api)
                return;
        for (int i = 0; i < API_CLIENTS_MAX; i++)
                if (api->client[i])
                        api_client_close(api->client[i]);
        api_remove_socket(api);
        uv_close((uv_handle_t *)&api->server, on_handle_closed);
        uv_close((uv_handle_t *)&api->tick, on_handle_closed);
        uv_close((uv_handle_t *)&api->debounce, on_handle_closed);
}
