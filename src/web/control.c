#include "web/control.h"

#include "web/reply.h"
#include "web/session.h"

#include <stdlib.h>
#include <string.h>

#define ORDER_PATIENCE span_s(20)
#define LOGIN_PATIENCE span_s(30)

bool is_over_tls(struct MHD_Connection *c)
{
        const union MHD_ConnectionInfo *info = MHD_get_connection_info(c, MHD_CONNECTION_INFO_GNUTLS_SESSION);

        return info && info->tls_session;
}

static const char *header(const struct visit *v, const char *name)
{
        return MHD_lookup_connection_value(v->connection, MHD_HEADER_KIND, name);
}

/* A foreign page can make a browser send us a form with the cookie, but not this header, nor a lie about where it is from. */
static bool is_own_page(const struct visit *v)
{
        const char *site = header(v, "Sec-Fetch-Site"), *origin = header(v, "Origin"),
                   *host = header(v, "Host");

        if (!header(v, "X-Haven") || (site && strcmp(site, "same-origin") != 0))
                return false;
        return !origin || (host && strncmp(origin, "https://", 8) == 0 && strcmp(origin + 8, host) == 0);
}

static enum MHD_Result reply_cookie(struct visit *v, const struct session *s)
{
        static char none[] = "{}";
        struct MHD_Response *r = MHD_create_response_from_buffer(2, none, MHD_RESPMEM_PERSISTENT);
        char cookie[200];

        session_cookie(s, cookie, sizeof(cookie));
        if (r)
                MHD_add_response_header(r, "Set-Cookie", cookie);
        return reply_response(v->connection, MHD_HTTP_OK, "application/json", r);
}

static enum MHD_Result log_in(struct web *w, struct visit *v, const json_t *body)
{
        const char *name = json_string_value(json_object_get(body, "user"));
        const char *password = json_string_value(json_object_get(body, "password"));
        const json_t *answer;

        if (!name || !password)
                return reply_line(v->connection, MHD_HTTP_BAD_REQUEST,
                                  "a user name and a password are required");
        int fd = v->question ? -1 : people_try(name, password);
        if (!v->question && fd < 0)
                return reply_line(v->connection, MHD_HTTP_SERVICE_UNAVAILABLE,
                                  "too many logins are in progress; try again");
        if (!ask_beside(w->ask, v, fd, LOGIN_PATIENCE, &answer))
                return MHD_YES;
        if (!json_is_true(json_object_get(answer, "ok")) || people_mark(name) == 0)
                return reply_line(v->connection, MHD_HTTP_FORBIDDEN, "wrong user name or password");
        return reply_cookie(v, session_begin(name));
}

/* havend judges it, and takes from us no more than moves, standby and maintenance. */
static enum MHD_Result order(struct web *w, struct visit *v, const struct session *s, json_t *body)
{
        const json_t *answer = NULL;

        json_object_set_new(body, "who", json_string(s->name));
        char *request = json_dumps(body, JSON_COMPACT);
        bool here = !request || ask(w->ask, v, request, SPAN_ZERO, ORDER_PATIENCE, &answer);
        free(request);
        return here ? reply_json(v->connection, answer) : MHD_YES;
}

static enum MHD_Result carry_out(struct web *w, struct visit *v, const char *url, json_t *body)
{
        struct session *s = session_of(v->connection);

        if (strcmp(url, "/login") == 0)
                return log_in(w, v, body);
        if (!s)
                return reply_line(v->connection, MHD_HTTP_UNAUTHORIZED, "log in first");
        if (strcmp(url, "/order") == 0)
                return order(w, v, s, body);
        session_end(s);
        return reply_cookie(v, NULL);
}

enum MHD_Result control_answer(struct web *w, struct visit *v, const char *url)
{
        if (strcmp(url, "/login") != 0 && strcmp(url, "/logout") != 0 && strcmp(url, "/order") != 0)
                return reply_line(v->connection, MHD_HTTP_METHOD_NOT_ALLOWED,
                                  "method not allowed: this path is read-only");
        if (!is_over_tls(v->connection) || !is_own_page(v))
                return reply_line(v->connection, MHD_HTTP_FORBIDDEN,
                                  "commands are accepted only from the dashboard, over HTTPS");
        if (v->body_size == sizeof(v->body))
                return reply_line(v->connection, MHD_HTTP_CONTENT_TOO_LARGE, "the request body is too large");
        json_t *body = json_loadb(v->body, v->body_size, JSON_REJECT_DUPLICATES, NULL);
        enum MHD_Result result = json_is_object(body) ? carry_out(w, v, url, body)
                                                      : reply_line(v->connection, MHD_HTTP_BAD_REQUEST,
                                                                   "the request body is not a JSON object");
        json_decref(body);
        return result;
}

enum MHD_Result control_me(struct web *w, struct visit *v)
{
        const struct session *s = is_over_tls(v->connection) ? session_of(v->connection) : NULL;
        json_t *me = json_pack("{s:s, s:b, s:b, s:i}", "user", s ? s->name : "", "logins", w->logins, "tls",
                               is_over_tls(v->connection), "tls_port", w->tls_port);
        enum MHD_Result result = reply_json(v->connection, me);

        json_decref(me);
        return result;
}
