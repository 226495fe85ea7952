/* Handles logins and logouts in haven-web, and forwards the commands of authenticated users to havend. */
#include "tools/web/control.h"

#include "base/log.h"
#include "tools/web/auth/session.h"
#include "tools/web/reply.h"

#include <stdlib.h>
#include <string.h>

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
        return !origin || (host && strncmp(origin, "https://", 8) == 0 && strcmp(origin + 8, host) == 0);
}

static enum MHD_Result reply_with_session_cookie(struct web_request *request, const struct web_session *s)
{
        static char none[] = "{}";
        struct MHD_Response *r = MHD_create_response_from_buffer(2, none, MHD_RESPMEM_PERSISTENT);
        char cookie[200];

        web_session_format_cookie(s, cookie, sizeof(cookie));
        if (r)
                MHD_add_response_header(r, "Set-Cookie", cookie);
        return web_queue_response(request->connection, MHD_HTTP_OK, "application/json", r);
}

static enum MHD_Result handle_login(struct web_context *w, struct web_request *request, const json_t *body)
{
        const char *name = json_string_value(json_object_get(body, "user"));
        const char *password = json_string_value(json_object_get(body, "password"));
        const json_t *answer;

        if (!name || !password)
                return web_reply_text(request->connection, MHD_HTTP_BAD_REQUEST,
                                      "a user name and a password are required");
        int fd = request->query ? -1 : web_start_password_check(name, password, request->client.address);
        if (!request->query && fd < 0)
                return web_reply_text(request->connection, MHD_HTTP_SERVICE_UNAVAILABLE,
                                      "too many logins are in progress; try again");
        if (!query_cache_fetch_from_fd(w->cache, request, fd, LOGIN_TIMEOUT, &answer))
                return MHD_YES;
        if (!json_is_true(json_object_get(answer, "ok")) || web_account_fingerprint(name) == 0)
                return web_reply_text(request->connection, MHD_HTTP_FORBIDDEN, "wrong user name or password");
        log_info("web: login from %s: user %s", request->client.address, name);
        return reply_with_session_cookie(request, web_session_create(name));
}

/* Forwards a command to havend in the user's name. havend validates the command, and accepts only those for
 * which request_is_routine_command() is true, such as moving a group. */
static enum MHD_Result forward_command(struct web_context *w, struct web_request *v, json_t *body)
{
        const json_t *answer = NULL;

        if (!v->query && web_account_is_read_only(v->id.name))
                return web_reply_text(v->connection, MHD_HTTP_FORBIDDEN,
                                      "permission denied: this account is read-only");
        json_object_set_new(body, "who", json_string(v->id.name));
        char *request = json_dumps(body, JSON_COMPACT);
        bool here = !request || query_cache_fetch(w->cache, v, request, SPAN_ZERO, COMMAND_TIMEOUT, &answer);
        free(request);
        return here ? web_reply_json(v->connection, answer) : MHD_YES;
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
                return web_reply_text(request->connection, MHD_HTTP_UNAUTHORIZED, "log in first");
        if (strcmp(url, "/order") == 0)
                return forward_command(w, request, body);
        struct web_session *s = web_session_find(request->id.session);
        if (s) {
                log_info("web: logout from %s: user %s", request->client.address, s->name);
                web_session_destroy(s);
        }
        return reply_with_session_cookie(request, NULL);
}

enum MHD_Result web_handle_post(struct web_context *w, struct web_request *request, const char *url)
{
        if (strcmp(url, "/login") != 0 && strcmp(url, "/logout") != 0 && strcmp(url, "/order") != 0)
                return web_reply_text(request->connection, MHD_HTTP_METHOD_NOT_ALLOWED,
                                      "method not allowed: this path is read-only");
        if (request->id.error)
                return web_reply_text(request->connection, MHD_HTTP_UNAUTHORIZED, request->id.error);
        if (!request->client.secure && request->client.forwarded)
                return web_reply_text(
                        request->connection, MHD_HTTP_FORBIDDEN,
                        "commands are accepted only over HTTPS; if the reverse proxy provides TLS, list it under 'proxies' in the web section of "
                        "haven.conf, and make it send 'X-Forwarded-Proto: https'");
        bool has_token = request->id.name[0] && !request->id.session[0];
        if (!request->client.secure || (!has_token && !is_same_origin(request)))
                return web_reply_text(
                        request->connection, MHD_HTTP_FORBIDDEN,
                        "commands are accepted only over HTTPS, from the dashboard or with an API token");
        if (request->body_size == sizeof(request->body))
                return web_reply_text(request->connection, MHD_HTTP_CONTENT_TOO_LARGE,
                                      "the request body is too large");
        json_t *body = json_loadb(request->body, request->body_size, JSON_REJECT_DUPLICATES, NULL);
        enum MHD_Result result = json_is_object(body)
                                         ? dispatch_post(w, request, url, body)
                                         : web_reply_text(request->connection, MHD_HTTP_BAD_REQUEST,
                                                          "the request body is not a JSON object");
        json_decref(body);
        return result;
}

enum MHD_Result web_handle_current_user(struct web_context *w, struct web_request *request)
{
        json_t *me =
                json_pack("{s:s, s:b, s:b, s:b, s:i}", "user", request->id.name, "read_only",
                          web_account_is_read_only(request->id.name), "logins", w->logins_enabled, "tls",
                          request->client.secure, "tls_port", request->client.forwarded ? 0 : w->tls_port);
        enum MHD_Result result = web_reply_json(request->connection, me);

        json_decref(me);
        return result;
}
