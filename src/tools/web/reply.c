/* Builds the HTTP responses of haven-web. Every response passes through web_queue_response(), which adds the
 * security headers. */
#include "tools/web/reply.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DASHBOARD_CSP                                                                                            \
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri " \
        "'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
#define DEFAULT_CSP "default-src 'none'; frame-ancestors 'none'"

enum MHD_Result web_queue_response(struct MHD_Connection *c, unsigned status, const char *type,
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
                                strncmp(type, "text/html", 9) == 0 ? DASHBOARD_CSP : DEFAULT_CSP);
        if (strcmp(type, "text/event-stream") == 0)
                /* This header keeps nginx from buffering the stream. */
                MHD_add_response_header(r, "X-Accel-Buffering", "no");
        if (status == MHD_HTTP_UNAUTHORIZED)
                MHD_add_response_header(r, "WWW-Authenticate", "Bearer realm=\"haven\"");
        if (status == MHD_HTTP_METHOD_NOT_ALLOWED)
                MHD_add_response_header(r, "Allow", "GET, HEAD, OPTIONS");
        enum MHD_Result result = MHD_queue_response(c, status, r);
        MHD_destroy_response(r);
        return result;
}

enum MHD_Result web_reply_buffer(struct MHD_Connection *c, unsigned status, const char *type, char *body,
                                 size_t n)
{
        struct MHD_Response *r = MHD_create_response_from_buffer(n, body, MHD_RESPMEM_MUST_FREE);

        if (!r)
                free(body);
        return web_queue_response(c, status, type, r);
}

enum MHD_Result web_reply_text(struct MHD_Connection *c, unsigned status, const char *text)
{
        char *body = NULL;
        int n = asprintf(&body, "%s\n", text);

        return n < 0 ? MHD_NO : web_reply_buffer(c, status, "text/plain; charset=utf-8", body, (size_t)n);
}

enum MHD_Result web_reply_json(struct MHD_Connection *c, const json_t *json)
{
        char *body = json ? json_dumps(json, JSON_INDENT(2)) : NULL;

        return body ? web_reply_buffer(c, MHD_HTTP_OK, "application/json", body, strlen(body))
                    : web_reply_text(c, MHD_HTTP_SERVICE_UNAVAILABLE, "havend does not respond");
}

enum MHD_Result web_reply_file(struct MHD_Connection *c, const char *type, const char *text, size_t n)
{
        return web_queue_response(c, MHD_HTTP_OK, type,
                                  MHD_create_response_from_buffer(n, (void *)text, MHD_RESPMEM_PERSISTENT));
}
