/* Routes the HTTP requests of haven-web by their path, and checks that the client may read the cluster's
 * state. POST requests go to control.c. */
#include "tools/web/routes.h"

#include "base/text.h"
#include "tools/web/control.h"
#include "tools/web/health.h"
#include "tools/web/metrics.h"
#include "tools/web/dashboard.h"
#include "tools/web/reply.h"
#include "tools/web/auth/session.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define FRESH    span_ms(500)
#define PATIENCE span_s(1)
#define STATUS   "{\"command\": \"status\"}"
#define CHECKS   "{\"command\": \"checks\"}"

static enum MHD_Result say_whether(struct MHD_Connection *c, bool yes, const char *if_yes, const char *if_no)
{
        return reply_line(c, yes ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE, yes ? if_yes : if_no);
}

static enum MHD_Result send_metrics(struct MHD_Connection *c, const json_t *view, const json_t *checks,
                                    const json_t *directors)
{
        char *body = NULL;
        size_t n = 0;
        FILE *to = view ? open_memstream(&body, &n) : NULL;

        if (!to)
                return reply_json(c, NULL);
        metrics_print(view, checks, directors, to);
        if (fclose(to) != 0) {
                free(body);
                return MHD_NO;
        }
        return reply_text(c, MHD_HTTP_OK, "text/plain; version=0.0.4; charset=utf-8", body, n);
}

/* Returns true if the Host header is an IP address, "localhost" or a configured host name. This check
 * prevents DNS rebinding, in which a malicious web page points its own host name at this server in order to
 * read from it. A request without a Host header, such as a health check by HAProxy, is accepted, because it
 * cannot come from a browser. */
static bool host_is_ours(const struct web *w, const char *header)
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
static bool look(struct web *w, struct visit *v, const json_t **ret_view)
{
        const json_t *answer;
        bool here = ask(w->ask, v, STATUS, FRESH, PATIENCE, &answer);

        *ret_view = json_object_get(answer, "view");
        return here;
}

static enum MHD_Result reply_health(const struct visit *v, struct health_answer answer)
{
        return reply_line(v->connection, answer.status, answer.text);
}

static bool is_active(const struct web *w, const char *group)
{
        struct haven_role role;

        return haven_role(w->haven, group, &role) == 0 && role.state == HAVEN_ACTIVE;
}

/* Returns the query parameter "lag", or NULL if it is absent. "?lag" without a value yields "", which is an
 * invalid limit. */
static const char *lag_of(const struct visit *v)
{
        const char *value = NULL;

        if (MHD_lookup_connection_value_n(v->connection, MHD_GET_ARGUMENT_KIND, "lag", 3, &value, NULL) ==
            MHD_NO)
                return NULL;
        return value ? value : "";
}

static enum MHD_Result answer_replica(struct web *w, struct visit *v, const char *name, bool or_primary)
{
        const char *lag = lag_of(v);
        struct health_answer valid = health_check_lag(lag);
        const json_t *view;

        if (valid.status != MHD_HTTP_OK)
                return reply_health(v, valid);
        if (or_primary && is_active(w, name))
                return reply_line(v->connection, MHD_HTTP_OK, "active");
        return look(w, v, &view) ? reply_health(v, health_of_replica(view, name, lag)) : MHD_YES;
}

static enum MHD_Result no_such_path(const struct visit *v)
{
        return reply_line(v->connection, MHD_HTTP_NOT_FOUND,
                          "there is no such path: see haven-web(5) for the available URLs");
}

static enum MHD_Result answer_group(struct web *w, struct visit *v, const char *path)
{
        const char *slash = strchr(path, '/');
        char name[HAVEN_NAME_SIZE];
        struct haven_role role;

        if (!slash || (size_t)(slash - path) >= sizeof(name))
                return no_such_path(v);
        snprintf(name, sizeof(name), "%.*s", (int)(slash - path), path);
        if (strcmp(slash, "/replica") == 0)
                return answer_replica(w, v, name, false);
        if (strcmp(slash, "/read-only") == 0)
                return answer_replica(w, v, name, true);
        if (strcmp(slash, "/active") != 0)
                return no_such_path(v);
        if (haven_role(w->haven, name, &role) == -ENOENT)
                return reply_line(v->connection, MHD_HTTP_NOT_FOUND, "there is no such group");
        return say_whether(v->connection, role.state == HAVEN_ACTIVE, "active", "not active");
}

static enum MHD_Result answer_node(struct web *w, struct visit *v)
{
        const json_t *view;

        return look(w, v, &view) ? reply_health(v, health_of_node(view)) : MHD_YES;
}

/* The paths that return JSON from havend: the request to send, and the member of the response to return. */
static const struct detail {
        const char *path;
        const char *request;
        const char *member; /* NULL for the whole response */
        int64_t fresh_ms, patience_ms;
} details[] = {
        {"/status", STATUS, "view", 500, 1000},
        {"/events", "{\"command\": \"events\", \"count\": 100}", "events", 500, 1000},
        {"/timeline", "{\"command\": \"events\", \"count\": 100, \"all\": true}", NULL, 1000, 10000},
        {"/checks", CHECKS, "checks", 1000, 1000},
        {"/lvs", "{\"command\": \"lvs\"}", "lvs", 1000, 2000},
};

static enum MHD_Result answer_detail(struct web *w, struct visit *v, const struct detail *d)
{
        const json_t *answer;

        if (!ask(w->ask, v, d->request, span_ms(d->fresh_ms), span_ms(d->patience_ms), &answer))
                return MHD_YES;
        if (answer && d->member)
                answer = json_object_get(answer, d->member);
        return reply_json(v->connection, answer);
}

static bool has_director(const json_t *view)
{
        const json_t *group, *resource;
        size_t i, k;

        json_array_foreach(json_object_get(view, "groups"), i, group)
        {
                json_array_foreach(json_object_get(group, "resources"), k, resource)
                {
                        const char *kind = json_string_value(json_object_get(resource, "kind"));
                        if (kind && strcmp(kind, "director") == 0)
                                return true;
                }
        }
        return false;
}

/* Answers /metrics, which takes up to three consecutive requests to havend. The connection may be suspended
 * for each of them, and this function is then called again. `v->kept` holds the responses received so far,
 * with JSON null for a request that got no answer. */
static enum MHD_Result answer_metrics(struct web *w, struct visit *v)
{
        const json_t *view, *answer = NULL;

        if (!v->kept) {
                if (!look(w, v, &view))
                        return MHD_YES;
                if (!view)
                        return reply_json(v->connection, NULL);
                v->kept = json_pack("{s:O}", "view", view);
        }
        if (!json_object_get(v->kept, "checks")) {
                if (!ask(w->ask, v, CHECKS, span_s(1), PATIENCE, &answer))
                        return MHD_YES;
                json_t *checks = json_object_get(answer, "checks");
                json_object_set(v->kept, "checks", checks ? checks : json_null());
                answer = NULL;
        }
        view = json_object_get(v->kept, "view");
        if (has_director(view) && !ask(w->ask, v, "{\"command\": \"lvs\"}", span_s(1), span_s(2), &answer))
                return MHD_YES;
        return send_metrics(v->connection, view, json_object_get(v->kept, "checks"),
                            json_object_get(json_object_get(answer, "lvs"), "directors"));
}

static enum MHD_Result answer_explain(struct web *w, struct visit *v)
{
        const char *group = MHD_lookup_connection_value(v->connection, MHD_GET_ARGUMENT_KIND, "group");
        const json_t *answer;
        char request[100];

        if (!group || !text_is_name(group) || strlen(group) >= HAVEN_NAME_SIZE)
                return reply_line(v->connection, MHD_HTTP_NOT_FOUND, "there is no such group");
        snprintf(request, sizeof(request), "{\"command\": \"explain\", \"group\": \"%s\"}", group);
        if (!ask(w->ask, v, request, FRESH, PATIENCE, &answer))
                return MHD_YES;
        return reply_json(v->connection, answer);
}

/* Answers /foresee, which simulates where the groups would run after a change. Without query parameters, it
 * simulates the failure and the standby of each node. The parameter "node" restricts that to one node. With
 * "group" as well, it simulates moving the group to that node. */
static enum MHD_Result answer_foresee(struct web *w, struct visit *v)
{
        static const char *const names[] = {"group", "node"};
        json_t *request = json_pack("{s:s}", "command", "foresee");
        const json_t *answer = NULL;

        for (size_t i = 0; i < COUNT(names); i++) {
                const char *value =
                        MHD_lookup_connection_value(v->connection, MHD_GET_ARGUMENT_KIND, names[i]);
                if (value && strlen(value) < HAVEN_NAME_SIZE)
                        json_object_set_new(request, names[i], json_string(value));
        }
        char *text = json_dumps(request, JSON_COMPACT);
        bool here = !text || ask(w->ask, v, text, span_s(1), PATIENCE, &answer);
        free(text);
        json_decref(request);
        return here ? reply_json(v->connection, answer) : MHD_YES;
}

static enum MHD_Result answer_live(struct web *w, struct visit *v)
{
        struct MHD_Response *r = live_listen(w->live, v->connection, v->client.trusted ? NULL : &v->id);

        return r ? reply_response(v->connection, MHD_HTTP_OK, "text/event-stream", r)
                 : reply_line(v->connection, MHD_HTTP_SERVICE_UNAVAILABLE,
                              "too many event streams are open; try again later");
}

static const struct detail *find_detail(const char *url)
{
        for (size_t i = 0; i < COUNT(details); i++)
                if (strcmp(details[i].path, url) == 0)
                        return &details[i];
        return NULL;
}

typedef enum MHD_Result answer_fn(struct web *, struct visit *);

static answer_fn *find_answer(const char *url)
{
        static const struct {
                const char *path;
                answer_fn *answer;
        } answers[] = {{"/explain", answer_explain},
                       {"/foresee", answer_foresee},
                       {"/live", answer_live},
                       {"/metrics", answer_metrics}};

        for (size_t i = 0; i < COUNT(answers); i++)
                if (strcmp(answers[i].path, url) == 0)
                        return answers[i].answer;
        return NULL;
}

static enum MHD_Result refuse(const struct web *w, const struct visit *v)
{
        if (v->client.secure && w->logins)
                return reply_line(v->connection, MHD_HTTP_UNAUTHORIZED, "log in first");
        return reply_line(
                v->connection, MHD_HTTP_FORBIDDEN,
                v->client.forwarded
                        ? "forbidden: the request came through a proxy, and the client is not trusted; list the proxy under 'proxies' in "
                          "the web section of haven.conf, and make it send X-Forwarded-For and X-Forwarded-Proto; then list the client under 'trusted', or log in over HTTPS"
                        : "forbidden: the client address is not listed under 'trusted' in the web section of haven.conf");
}

static enum MHD_Result answer_trusted(struct web *w, struct visit *v, const char *url)
{
        const struct page_file *file = page_find(url);
        const struct detail *detail = find_detail(url);
        answer_fn *answer = find_answer(url);

        if (!file && !detail && !answer)
                return no_such_path(v);
        if (v->id.error)
                return reply_line(v->connection, MHD_HTTP_UNAUTHORIZED, v->id.error);
        /* Require a trusted client or a login. The static files of the dashboard are exempt where logins are
         * possible, because they contain no cluster data and include the login form. */
        if (!v->client.trusted && !identity_is_valid(&v->id) && !(file && v->client.secure && w->logins))
                return refuse(w, v);
        if (file)
                return reply_file(v->connection, file->type, file->text, (size_t)(file->end - file->text));
        return detail ? answer_detail(w, v, detail) : answer(w, v);
}

enum MHD_Result web_answer(struct web *w, struct visit *v, const char *url, const char *method)
{
        bool post = w->logins && strcmp(method, "POST") == 0;

        if (!post && strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0 &&
            strcmp(method, "OPTIONS") != 0)
                return reply_line(v->connection, MHD_HTTP_METHOD_NOT_ALLOWED,
                                  "method not allowed: this path is read-only");
        if (!host_is_ours(w, v->client.host))
                return reply_line(
                        v->connection, MHD_HTTP_MISDIRECTED_REQUEST,
                        "unknown host name in the request; add that name to 'hosts' in the web section of haven.conf");
        if (post)
                return control_answer(w, v, url);
        if (strcmp(url, "/me") == 0)
                return control_me(w, v);
        if (strncmp(url, "/group/", 7) == 0)
                return answer_group(w, v, url + 7);
        return strcmp(url, "/node") == 0 ? answer_node(w, v) : answer_trusted(w, v, url);
}
