/* Routes the HTTP requests of haven-web by their path, and checks that the client may read the cluster's
 * state. Also answers logins and commands. */
#include "tools/web/routes.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/text.h"
#include "tools/web/auth/session.h"
#include "tools/web/health.h"
#include "tools/web/metrics.h"
#include "tools/web/page_files.h"

#include <errno.h>
#include <jansson.h>
#include <microhttpd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* --- Responses --- */

/* Functions that queue the HTTP responses of haven-web, with the security and caching headers for
 * browsers. */

#define DASHBOARD_CSP                                                                                            \
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri " \
        "'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
#define DEFAULT_CSP "default-src 'none'; frame-ancestors 'none'"

/* Adds the common headers to `r`, queues it, and releases the reference. Returns MHD_NO if `r` is NULL. */
static enum MHD_Result queue_response(const struct web_request *request, unsigned status, const char *type,
                                      struct MHD_Response *r)
{
        if (!r)
                return MHD_NO;
        MHD_add_response_header(r, "Content-Type", type);
        MHD_add_response_header(r, "Cache-Control", "no-store");
        MHD_add_response_header(r, "X-Content-Type-Options", "nosniff");
        MHD_add_response_header(r, "Referrer-Policy", "no-referrer");
        MHD_add_response_header(r, "Cross-Origin-Resource-Policy", "same-origin");
        MHD_add_response_header(r, "Content-Security-Policy",
                                text_starts_with(type, "text/html") ? DASHBOARD_CSP : DEFAULT_CSP);
        if (strcmp(type, "text/event-stream") == 0)
                /* This header keeps nginx from buffering the stream. */
                MHD_add_response_header(r, "X-Accel-Buffering", "no");
        if (status == MHD_HTTP_UNAUTHORIZED)
                MHD_add_response_header(r, "WWW-Authenticate", "Bearer realm=\"haven\"");
        if (status == MHD_HTTP_METHOD_NOT_ALLOWED)
                MHD_add_response_header(r, "Allow", "GET, HEAD, OPTIONS");
        enum MHD_Result result = MHD_queue_response(request->connection, status, r);
        MHD_destroy_response(r);
        return result;
}

/* Replies with `n` bytes of `body`. Takes ownership of `body`, which must come from malloc(). */
static enum MHD_Result reply_buffer(const struct web_request *request, unsigned status, const char *type,
                                    char *body, size_t n)
{
        struct MHD_Response *r = MHD_create_response_from_buffer(n, body, MHD_RESPMEM_MUST_FREE);

        if (!r)
                free(body);
        return queue_response(request, status, type, r);
}

/* Replies with one line of plain text. */
static enum MHD_Result reply_text(const struct web_request *request, unsigned status, const char *text)
{
        char *body = nullptr;
        int n = asprintf(&body, "%s\n", text);

        return n < 0 ? MHD_NO : reply_buffer(request, status, "text/plain; charset=utf-8", body, (size_t)n);
}

/* Replies with a JSON value. If `json` is NULL, replies with status 503 and says that havend does not
 * respond. */
static enum MHD_Result reply_json(const struct web_request *request, const json_t *json)
{
        char *body = json ? json_dumps(json, JSON_INDENT(2)) : nullptr;

        return body ? reply_buffer(request, MHD_HTTP_OK, "application/json", body, strlen(body))
                    : reply_text(request, MHD_HTTP_SERVICE_UNAVAILABLE, "havend does not respond");
}

/* Replies with a file that is compiled into the program. An HTML page gets a content security policy that
 * lets it load only from this server. */
static enum MHD_Result reply_file(const struct web_request *request, const char *type, const char *text,
                                  size_t n)
{
        return queue_response(request, MHD_HTTP_OK, type,
                              MHD_create_response_from_buffer(n, (void *)text, MHD_RESPMEM_PERSISTENT));
}

/* --- Logins and commands --- */

/* Handles logins and logouts in haven-web, and forwards the commands of authenticated users to havend. */

#define COMMAND_TIMEOUT span_s(20)
#define LOGIN_TIMEOUT   span_s(30)

static const char *get_header(const struct web_request *request, const char *name)
{
        return MHD_lookup_connection_value(request->connection, MHD_HEADER_KIND, name);
}

/* Returns true if the request comes from the dashboard's own page. This prevents cross-site request forgery:
 * another site can make a browser submit a form with the session cookie, but cannot set the headers that are
 * checked here. Sec-Fetch-Site is preferred to comparing Origin with Host, because it also works if a proxy
 * rewrites the Host header. */
static bool is_same_origin(const struct web_request *request)
{
        const char *site = get_header(request, "Sec-Fetch-Site"), *origin = get_header(request, "Origin"),
                   *host = request->client.host;

        if (!get_header(request, "X-Haven"))
                return false;
        if (site)
                return strcmp(site, "same-origin") == 0;
        return !origin || (host && text_starts_with(origin, "https://") && strcmp(origin + 8, host) == 0);
}

static enum MHD_Result reply_with_session_cookie(struct web_request *request, const struct web_session *s)
{
        static char none[] = "{}";
        struct MHD_Response *r = MHD_create_response_from_buffer(2, none, MHD_RESPMEM_PERSISTENT);
        char cookie[200];

        web_session_format_cookie(s, cookie, sizeof(cookie));
        if (r)
                MHD_add_response_header(r, "Set-Cookie", cookie);
        return queue_response(request, MHD_HTTP_OK, "application/json", r);
}

static enum MHD_Result handle_login(struct web_context *w, struct web_request *request, const json_t *body)
{
        const char *name = json_string_value(json_object_get(body, "user"));
        const char *password = json_string_value(json_object_get(body, "password"));
        const json_t *answer;

        if (!name || !password)
                return reply_text(request, MHD_HTTP_BAD_REQUEST, "a user name and a password are required");
        int fd = request->query ? -1 : web_start_password_check(name, password, request->client.address);
        if (!request->query && fd < 0)
                return reply_text(request, MHD_HTTP_SERVICE_UNAVAILABLE,
                                  "too many logins are in progress; try again");
        if (!query_cache_fetch_from_fd(w->cache, request, fd, LOGIN_TIMEOUT, &answer))
                return MHD_YES;
        if (!json_get_bool(answer, "ok") || web_account_fingerprint(name) == 0)
                return reply_text(request, MHD_HTTP_FORBIDDEN, "wrong user name or password");
        log_info("web: login from %s: user %s", request->client.address, name);
        return reply_with_session_cookie(request, web_session_create(name));
}

/* Forwards a command to havend in the user's name. havend validates the command, and accepts only those for
 * which request_is_routine_command() is true, such as moving a group. */
static enum MHD_Result forward_command(struct web_context *w, struct web_request *http, json_t *body)
{
        const json_t *answer = nullptr;

        if (!http->query && web_account_is_read_only(http->id.name))
                return reply_text(http, MHD_HTTP_FORBIDDEN, "permission denied: this account is read-only");
        json_object_set_new(body, "who", json_string(http->id.name));
        auto_free char *request = json_dumps(body, JSON_COMPACT);
        bool here =
                !request || query_cache_fetch(w->cache, http, request, SPAN_ZERO, COMMAND_TIMEOUT, &answer);
        return here ? reply_json(http, answer) : MHD_YES;
}

static enum MHD_Result dispatch_post(struct web_context *w, struct web_request *request, const char *url,
                                     json_t *body)
{
        if (strcmp(url, "/login") == 0)
                return handle_login(w, request, body);
        /* This function runs a second time, with `request->query` set, when havend's answer arrives. Check the
         * login only the first time, so that the user gets the answer even if the session has ended in the
         * meantime. */
        if (!request->query && !web_identity_is_valid(&request->id))
                return reply_text(request, MHD_HTTP_UNAUTHORIZED, "log in first");
        if (strcmp(url, "/order") == 0)
                return forward_command(w, request, body);
        struct web_session *s = web_session_find(request->id.session);
        if (s) {
                log_info("web: logout from %s: user %s", request->client.address, s->name);
                web_session_destroy(s);
        }
        return reply_with_session_cookie(request, nullptr);
}

/* Answers a POST request to /login, /logout or /order (which runs a cluster command). The request must use
 * TLS, and must either come from the dashboard's own page or carry an API token. */
static enum MHD_Result web_handle_post(struct web_context *w, struct web_request *request, const char *url)
{
        if (!TEXT_IS_ONE_OF(url, "/login", "/logout", "/order"))
                return reply_text(request, MHD_HTTP_METHOD_NOT_ALLOWED,
                                  "method not allowed: this path is read-only");
        if (request->id.error)
                return reply_text(request, MHD_HTTP_UNAUTHORIZED, request->id.error);
        if (!request->client.secure && request->client.forwarded)
                return reply_text(
                        request, MHD_HTTP_FORBIDDEN,
                        "commands are accepted only over HTTPS; if the reverse proxy provides TLS, list it under 'proxies' in the web section of "
                        "haven.conf, and make it send 'X-Forwarded-Proto: https'");
        bool has_token = request->id.name[0] && !request->id.session[0];
        if (!request->client.secure || (!has_token && !is_same_origin(request)))
                return reply_text(
                        request, MHD_HTTP_FORBIDDEN,
                        "commands are accepted only over HTTPS, from the dashboard or with an API token");
        if (request->body_size == sizeof(request->body))
                return reply_text(request, MHD_HTTP_CONTENT_TOO_LARGE, "the request body is too large");
        json_auto_t *body = json_loadb(request->body, request->body_size, JSON_REJECT_DUPLICATES, nullptr);
        return json_is_object(body)
                       ? dispatch_post(w, request, url, body)
                       : reply_text(request, MHD_HTTP_BAD_REQUEST, "the request body is not a JSON object");
}

/* Answers /me, which tells the dashboard who is logged in, whether logins are enabled, and on which port TLS
 * is available. */
static enum MHD_Result web_handle_current_user(struct web_context *w, struct web_request *request)
{
        json_auto_t *me =
                json_pack("{s:s, s:b, s:b, s:b, s:i}", "user", request->id.name, "read_only",
                          web_account_is_read_only(request->id.name), "logins", w->logins_enabled, "tls",
                          request->client.secure, "tls_port", request->client.forwarded ? 0 : w->tls_port);

        return reply_json(request, me);
}

/* --- Routes --- */

#define CACHE_MAX_AGE  span_ms(500)
#define QUERY_TIMEOUT  span_s(1)
#define STATUS_REQUEST "{\"command\": \"status\"}"
#define CHECKS_REQUEST "{\"command\": \"checks\"}"

static enum MHD_Result send_metrics(const struct web_request *request, const json_t *view,
                                    const json_t *checks, const json_t *directors)
{
        char *body = nullptr;
        size_t n = 0;
        FILE *to = view ? open_memstream(&body, &n) : nullptr;

        if (!to)
                return reply_json(request, nullptr);
        web_metrics_print(view, checks, directors, to);
        if (fclose(to) != 0) {
                free(body);
                return MHD_NO;
        }
        return reply_buffer(request, MHD_HTTP_OK, "text/plain; version=0.0.4; charset=utf-8", body, n);
}

/* Returns true if the Host header is an IP address, "localhost" or a configured host name. This check
 * prevents DNS rebinding, in which a malicious web page points its own host name at this server in order to
 * read from it. A request without a Host header, such as a health check by HAProxy, is accepted, because it
 * cannot come from a browser. */
static bool is_allowed_host(const struct web_context *w, const char *header)
{
        char name[256];
        struct ip ip;
        uint16_t port;

        if (!header || ip_parse_endpoint(header, &ip, &port) == 0)
                return true;
        if (header[0] == '[') { /* an IPv6 address without a port */
                size_t n = strcspn(header + 1, "]");
                snprintf(name, sizeof(name), "%.*s", n < 64 ? (int)n : 64, header + 1);
                return ip_parse(name, &ip) == 0;
        }
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(header, ":"), header);
        for (size_t i = 0; i < w->host_count; i++)
                if (strcasecmp(w->host[i], name) == 0)
                        return true;
        return strcasecmp(name, "localhost") == 0;
}

/* Gets the cluster status, as printed by `haven status --json`. Returns false if the request has been
 * suspended to wait for it. */
static bool fetch_cluster_status(struct web_context *w, struct web_request *request, const json_t **ret_view)
{
        const json_t *answer;
        bool here =
                query_cache_fetch(w->cache, request, STATUS_REQUEST, CACHE_MAX_AGE, QUERY_TIMEOUT, &answer);

        *ret_view = json_object_get(answer, "view");
        return here;
}

static enum MHD_Result reply_health(const struct web_request *request, struct health_response answer)
{
        return reply_text(request, answer.status, answer.text);
}

static bool is_group_active(const struct web_context *w, const char *group)
{
        struct haven_role role;

        return haven_role(w->haven, group, &role) == 0 && role.state == HAVEN_ACTIVE;
}

/* Returns the query parameter "lag", or NULL if it is absent. "?lag" without a value yields "", which is an
 * invalid limit. */
static const char *get_lag_parameter(const struct web_request *request)
{
        const char *value = nullptr;

        if (MHD_lookup_connection_value_n(request->connection, MHD_GET_ARGUMENT_KIND, "lag", 3, &value,
                                          nullptr) == MHD_NO)
                return nullptr;
        return value ? value : "";
}

static enum MHD_Result handle_replica_health(struct web_context *w, struct web_request *request,
                                             const char *name, bool or_primary)
{
        const char *lag = get_lag_parameter(request);
        struct health_response valid = web_validate_lag_limit(lag);
        const json_t *view;

        if (valid.status != MHD_HTTP_OK)
                return reply_health(request, valid);
        if (or_primary && is_group_active(w, name))
                return reply_text(request, MHD_HTTP_OK, "active");
        return fetch_cluster_status(w, request, &view)
                       ? reply_health(request, web_replica_health(view, name, lag))
                       : MHD_YES;
}

static enum MHD_Result reply_not_found(const struct web_request *request)
{
        return reply_text(request, MHD_HTTP_NOT_FOUND,
                          "there is no such path: see haven-web(5) for the available URLs");
}

static enum MHD_Result handle_group_health(struct web_context *w, struct web_request *request,
                                           const char *path)
{
        const char *slash = strchr(path, '/');
        char name[HAVEN_NAME_SIZE];
        struct haven_role role;

        if (!slash || (size_t)(slash - path) >= sizeof(name))
                return reply_not_found(request);
        snprintf(name, sizeof(name), "%.*s", (int)(slash - path), path);
        if (strcmp(slash, "/replica") == 0)
                return handle_replica_health(w, request, name, false);
        if (strcmp(slash, "/read-only") == 0)
                return handle_replica_health(w, request, name, true);
        if (strcmp(slash, "/active") != 0)
                return reply_not_found(request);
        if (haven_role(w->haven, name, &role) == -ENOENT)
                return reply_text(request, MHD_HTTP_NOT_FOUND, "there is no such group");
        if (role.state == HAVEN_ACTIVE)
                return reply_text(request, MHD_HTTP_OK, "active");
        return reply_text(request, MHD_HTTP_SERVICE_UNAVAILABLE, "not active");
}

static enum MHD_Result handle_node_health(struct web_context *w, struct web_request *request)
{
        const json_t *view;

        return fetch_cluster_status(w, request, &view) ? reply_health(request, web_node_health(view))
                                                       : MHD_YES;
}

/* A path that requires a trusted client or a login. Without a handler, it returns JSON from havend. */
struct route_entry {
        const char *path;
        const char *request; /* the request to send to havend */
        const char *member;  /* the member of the response to return; NULL for the whole response */
        int64_t max_age_ms, timeout_ms;
        enum MHD_Result (*handler)(struct web_context *, struct web_request *);
};

static enum MHD_Result handle_json_route(struct web_context *w, struct web_request *request,
                                         const struct route_entry *route)
{
        const json_t *answer;

        if (!query_cache_fetch(w->cache, request, route->request, span_ms(route->max_age_ms),
                               span_ms(route->timeout_ms), &answer))
                return MHD_YES;
        if (answer && route->member)
                answer = json_object_get(answer, route->member);
        return reply_json(request, answer);
}

static bool has_director(const json_t *view)
{
        const json_t *group, *resource;
        size_t i, k;

        json_array_foreach (json_object_get(view, "groups"), i, group) {
                json_array_foreach (json_object_get(group, "resources"), k, resource) {
                        if (json_has_string(resource, "kind", "director"))
                                return true;
                }
        }
        return false;
}

/* Answers /metrics, which takes up to three consecutive requests to havend. The connection may be suspended
 * for each of them, and this function is then called again. `request->partial_results` holds the responses received
 * so far, with JSON null for a request that got no answer. */
static enum MHD_Result handle_metrics(struct web_context *w, struct web_request *request)
{
        const json_t *view, *answer = nullptr;

        if (!request->partial_results) {
                if (!fetch_cluster_status(w, request, &view))
                        return MHD_YES;
                if (!view)
                        return reply_json(request, nullptr);
                request->partial_results = json_pack("{s:O}", "view", view);
        }
        if (!json_object_get(request->partial_results, "checks")) {
                if (!query_cache_fetch(w->cache, request, CHECKS_REQUEST, span_s(1), QUERY_TIMEOUT, &answer))
                        return MHD_YES;
                json_t *checks = json_object_get(answer, "checks");
                json_object_set(request->partial_results, "checks", checks ? checks : json_null());
                answer = nullptr;
        }
        view = json_object_get(request->partial_results, "view");
        if (has_director(view) &&
            !query_cache_fetch(w->cache, request, "{\"command\": \"lvs\"}", span_s(1), span_s(2), &answer))
                return MHD_YES;
        return send_metrics(request, view, json_object_get(request->partial_results, "checks"),
                            json_object_get(json_object_get(answer, "lvs"), "directors"));
}

static enum MHD_Result handle_explain(struct web_context *w, struct web_request *http)
{
        const char *group = MHD_lookup_connection_value(http->connection, MHD_GET_ARGUMENT_KIND, "group");
        const json_t *answer;
        char request[100];

        if (!group || !text_is_valid_name(group) || strlen(group) >= HAVEN_NAME_SIZE)
                return reply_text(http, MHD_HTTP_NOT_FOUND, "there is no such group");
        snprintf(request, sizeof(request), "{\"command\": \"explain\", \"group\": \"%s\"}", group);
        if (!query_cache_fetch(w->cache, http, request, CACHE_MAX_AGE, QUERY_TIMEOUT, &answer))
                return MHD_YES;
        return reply_json(http, answer);
}

/* Answers /foresee, which simulates where the groups would run after a change. Without query parameters, it
 * simulates for each node that the node fails, and that it is put in standby. The parameter "node" restricts
 * that to one node. With "group" as well, it simulates moving the group to that node. */
static enum MHD_Result handle_placement_simulation(struct web_context *w, struct web_request *http)
{
        static const char *const names[] = {"group", "node"};
        json_auto_t *request = json_pack("{s:s}", "command", "foresee");
        const json_t *answer = nullptr;

        for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
                const char *value =
                        MHD_lookup_connection_value(http->connection, MHD_GET_ARGUMENT_KIND, names[i]);
                if (value && strlen(value) < HAVEN_NAME_SIZE)
                        json_object_set_new(request, names[i], json_string(value));
        }
        auto_free char *text = json_dumps(request, JSON_COMPACT);
        bool here = !text || query_cache_fetch(w->cache, http, text, span_s(1), QUERY_TIMEOUT, &answer);
        return here ? reply_json(http, answer) : MHD_YES;
}

static enum MHD_Result handle_event_stream(struct web_context *w, struct web_request *request)
{
        struct MHD_Response *r = web_stream_open(w->streams, request->connection,
                                                 request->client.trusted ? nullptr : &request->id);

        return r ? queue_response(request, MHD_HTTP_OK, "text/event-stream", r)
                 : reply_text(request, MHD_HTTP_SERVICE_UNAVAILABLE,
                              "too many event streams are open; try again later");
}

static const struct route_entry *find_route(const char *url)
{
        static const struct route_entry routes[] = {
                {"/status", STATUS_REQUEST, "view", 500, 1000},
                {"/events", "{\"command\": \"events\", \"count\": 100}", "events", 500, 1000},
                {"/timeline", "{\"command\": \"events\", \"count\": 100, \"all\": true}", nullptr, 1000,
                 10000},
                {"/checks", CHECKS_REQUEST, "checks", 1000, 1000},
                {"/lvs", "{\"command\": \"lvs\"}", "lvs", 1000, 2000},
                {"/explain", .handler = handle_explain},
                {"/foresee", .handler = handle_placement_simulation},
                {"/live", .handler = handle_event_stream},
                {"/metrics", .handler = handle_metrics},
        };

        for (size_t i = 0; i < ARRAY_SIZE(routes); i++)
                if (strcmp(routes[i].path, url) == 0)
                        return &routes[i];
        return nullptr;
}

static enum MHD_Result reply_access_denied(const struct web_context *w, const struct web_request *request)
{
        if (request->client.secure && w->logins_enabled)
                return reply_text(request, MHD_HTTP_UNAUTHORIZED, "log in first");
        return reply_text(
                request, MHD_HTTP_FORBIDDEN,
                request->client.forwarded
                        ? "forbidden: the request came through a proxy, and the client is not trusted; list the proxy under 'proxies' in "
                          "the web section of haven.conf, and make it send X-Forwarded-For and X-Forwarded-Proto; then list the client under 'trusted', or log in over HTTPS"
                        : "forbidden: the client address is not listed under 'trusted' in the web section of haven.conf");
}

static enum MHD_Result handle_protected_path(struct web_context *w, struct web_request *request,
                                             const char *url)
{
        const struct dashboard_file *file = dashboard_find_file(url);
        const struct route_entry *route = find_route(url);

        if (!file && !route)
                return reply_not_found(request);
        if (request->id.error)
                return reply_text(request, MHD_HTTP_UNAUTHORIZED, request->id.error);
        /* Require a trusted client or a login. The static files of the dashboard are exempt where logins are
         * possible, because they contain no cluster data and include the login form. */
        if (!request->client.trusted && !web_identity_is_valid(&request->id) &&
            !(file && request->client.secure && w->logins_enabled))
                return reply_access_denied(w, request);
        if (file)
                return reply_file(request, file->content_type, (const char *)file->bytes, file->size);
        return route->handler ? route->handler(w, request) : handle_json_route(w, request, route);
}

enum MHD_Result web_handle_request(struct web_context *w, struct web_request *request, const char *url,
                                   const char *method)
{
        bool post = w->logins_enabled && strcmp(method, "POST") == 0;

        if (!post && !TEXT_IS_ONE_OF(method, "GET", "HEAD", "OPTIONS"))
                return reply_text(request, MHD_HTTP_METHOD_NOT_ALLOWED,
                                  "method not allowed: this path is read-only");
        if (!is_allowed_host(w, request->client.host))
                return reply_text(
                        request, MHD_HTTP_MISDIRECTED_REQUEST,
                        "unknown host name in the request; add that name to 'hosts' in the web section of haven.conf");
        if (post)
                return web_handle_post(w, request, url);
        if (strcmp(url, "/me") == 0)
                return web_handle_current_user(w, request);
        if (text_starts_with(url, "/group/"))
                return handle_group_health(w, request, url + 7);
        return strcmp(url, "/node") == 0 ? handle_node_health(w, request)
                                         : handle_protected_path(w, request, url);
}
