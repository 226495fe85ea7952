/* The built-in HTTP client of haven-checker. It performs the most common `http` checks: HTTP/1.1 without TLS,
 * to an IP address.
 *
 * This client is optimized for many checks: it uses one socket, parses the response in place, and copies the
 * body only if a pattern must match it. libcurl (curl_client.c) handles all other checks, at several times
 * the cost. libcurl also takes over when a redirect must be followed or the response is ambiguous. Both
 * clients use evaluate.c. */
#include "base/array.h"
#include "monitor/check/types/common/tcp_request.h"
#include "monitor/check/types/http/evaluate.h"
#include "monitor/check/types/http/response_parser.h"
#include "monitor/check/types/http/url.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/epoll.h>
#include <sys/socket.h>

/* Buffer size for the request. It holds a URL, a host name and 16 headers of 512 bytes. */
#define REQUEST_BUFFER_BYTES ((size_t)12 * 1024)
#define READ_SIZE            ((size_t)16 * 1024)
#define READS_PER_ITERATION  8
/* The most bytes of headers and chunk framing that a response may contain. */
#define HEADER_AND_FRAMING_BYTES_MAX ((size_t)256 * 1024)

struct probe {
        struct tcp_request connection;
        const struct check_http *check;
        struct http_url url;
        struct http_response response;
        size_t bytes; /* Size of the response so far. */
        size_t body_bytes;
        char *body; /* The response body. It is stored only if the check has an `expect` pattern. */
        size_t body_capacity;
        bool no_memory;
};

static bool is_check_supported(const struct config_check *check)
{
        const struct check_http *h = &check->http;
        struct http_url url;

        return h->version == HTTP_VERSION_1_1 && h->method != METHOD_POST && h->body == nullptr &&
               h->digest == nullptr && !h->proxy_protocol && check->socket == nullptr &&
               http_url_parse(h->url, &url) && (check->ip.family != 0 || url.ip.family != 0);
}

/* --- The request --- */

/* Returns true if the check configures this header, which then replaces the default. */
static bool is_header_configured(const struct check_http *check, const char *name)
{
        size_t n = strlen(name);

        for (char **h = check->header; h != nullptr && *h != nullptr; h++)
                if (strncasecmp(*h, name, n) == 0 && (*h)[n] == ':')
                        return true;
        return false;
}

/* Writes the request and returns its length, or 0 if it does not fit. */
static size_t format_http_request(const struct check_http *check, const struct http_url *url,
                                  char request[static REQUEST_BUFFER_BYTES])
{
        static const char *const methods[] = {"GET", "HEAD", "OPTIONS"};
        size_t n;

        n = (size_t)snprintf(request, REQUEST_BUFFER_BYTES, "%s %s%.*s HTTP/1.1\r\n", methods[check->method],
                             *url->target == '/' ? "" : "/", url->target_size, url->target);
        if (check->host != nullptr)
                n += (size_t)snprintf(request + n, REQUEST_BUFFER_BYTES - n, "Host: %s\r\n", check->host);
        else if (!is_header_configured(check, "Host"))
                n += (size_t)snprintf(request + n, REQUEST_BUFFER_BYTES - n, "Host: %.*s\r\n",
                                      url->authority_size, url->authority);
        if (!is_header_configured(check, "User-Agent"))
                n += (size_t)snprintf(request + n, REQUEST_BUFFER_BYTES - n, "User-Agent: haven-checker\r\n");
        if (!is_header_configured(check, "Accept"))
                n += (size_t)snprintf(request + n, REQUEST_BUFFER_BYTES - n, "Accept: */*\r\n");
        if (!is_header_configured(check, "Connection"))
                n += (size_t)snprintf(request + n, REQUEST_BUFFER_BYTES - n, "Connection: close\r\n");
        for (char **h = check->header; h != nullptr && *h != nullptr && n < REQUEST_BUFFER_BYTES; h++)
                n += (size_t)snprintf(request + n, REQUEST_BUFFER_BYTES - n, "%s\r\n", *h);
        if (n < REQUEST_BUFFER_BYTES)
                n += (size_t)snprintf(request + n, REQUEST_BUFFER_BYTES - n, "\r\n");
        return n < REQUEST_BUFFER_BYTES ? n : 0;
}

/* --- The response --- */

/* Takes the next part of the response body, and stores it if the check has an `expect` pattern. Returns true
 * if reading should stop, either because enough of the body has arrived or because memory has run out. */
static bool append_body(struct probe *p, struct http_bytes part)
{
        size_t before = p->body_bytes, capacity = HTTP_BODY_MAX - before;
        size_t take = part.size < capacity ? part.size : capacity;

        if (p->check->expect != nullptr) {
                p->no_memory = !ARRAY_RESERVE(p->body, p->body_capacity, p->body_bytes + take + 1);
                if (p->no_memory)
                        return true;
                memcpy(p->body + p->body_bytes, part.start, take);
                p->body[p->body_bytes + take] = '\0';
        }
        p->body_bytes += take;
        return http_has_enough_body(p->check, p->body, before, p->body_bytes);
}

/* Passes `input` to the response parser. Empty input means that the server has closed the connection. Returns
 * HTTP_NEED_MORE, HTTP_MALFORMED, or one of the following. HTTP_COMPLETE means that the response has ended,
 * or that the rest of its body is not needed. HTTP_AMBIGUOUS means that libcurl must repeat the request,
 * because the response is ambiguous or is a redirect that must be followed. */
static enum http_event parse_response_bytes(struct probe *p, struct http_bytes input)
{
        if (input.size == 0)
                return http_response_complete_at_eof(&p->response) ? HTTP_COMPLETE : HTTP_NEED_MORE;
        for (;;) {
                struct http_bytes part;
                enum http_event event = http_response_parse(&p->response, &input, &part);

                if (event == HTTP_HEADERS_DONE) {
                        if (p->check->redirect == HTTP_REDIRECT_FOLLOW && p->response.status / 100 == 3)
                                return HTTP_AMBIGUOUS;
                } else if (event != HTTP_BODY_PART) {
                        return event;
                } else if (append_body(p, part)) {
                        return HTTP_COMPLETE;
                }
        }
}

/* --- The connection --- */

static void finish_probe(struct probe *p, const struct probe_result *result)
{
        free(p->body);
        tcp_request_finish(&p->connection, result);
}

/* Passes received bytes to the parser. Returns false if the probe has ended and was freed. */
static bool handle_received_data(struct probe *p, const char *bytes, size_t n)
{
        struct probe_result e = {.reason = REASON_BAD_RESPONSE};
        enum http_event event = parse_response_bytes(p, (struct http_bytes){bytes, n});

        p->bytes += n;
        if (event == HTTP_AMBIGUOUS) {
                e.needs_plugin = true;
        } else if (p->no_memory) {
                e.reason = REASON_LOCAL_ERROR;
                e.detail = ENOMEM;
        } else if (event == HTTP_COMPLETE) {
                http_evaluate_response(p->check, p->response.status, p->response.has_retry_after, p->body,
                                       p->body_bytes, &e);
        } else if (n == 0) {
                e.reason = REASON_CLOSED;
        } else if (event == HTTP_MALFORMED) {
                probe_set_message(&e, "%s", p->response.error);
        } else if (p->bytes - p->body_bytes >
                   (p->body_bytes == 0 ? HTTP_HEADERS_MAX : HEADER_AND_FRAMING_BYTES_MAX)) {
                probe_set_message(
                        &e,
                        "more than %zu KiB of headers and framing (chunk sizes and trailers) in the HTTP response",
                        (p->body_bytes == 0 ? HTTP_HEADERS_MAX : HEADER_AND_FRAMING_BYTES_MAX) / 1024);
        } else {
                return true;
        }
        finish_probe(p, &e);
        return false;
}

static void read_response(struct probe *p, uint32_t events)
{
        static char bytes[READ_SIZE];
        /* If the server has closed the connection or an error is pending, no further event will come. Keep
         * reading after a short read in that case, until recv() reports the EOF or the error. */
        bool is_end = (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;

        for (int i = 0; i < READS_PER_ITERATION; i++) {
                ssize_t n = recv(p->connection.polled.fd, bytes, sizeof(bytes), MSG_DONTWAIT);

                if (n == -1 && errno == EAGAIN)
                        return;
                if (n == -1) {
                        finish_probe(p, &(struct probe_result){.reason = reason_from_errno(errno, true),
                                                               .detail = errno});
                        return;
                }
                if (!handle_received_data(p, bytes, (size_t)n) || ((size_t)n < sizeof(bytes) && !is_end))
                        return;
        }
        poller_rearm(p->connection.poller, &p->connection.polled);
}

/* Sends the request. Returns false if that fails, for example because connect() has failed; the probe has
 * then ended. */
static bool send_request(struct probe *p)
{
        char request[REQUEST_BUFFER_BYTES];
        size_t n = format_http_request(p->check, &p->url, request);

        if (n > 0)
                return tcp_request_send(&p->connection, request, n);
        tcp_request_fail(&p->connection, E2BIG);
        return false;
}

static void on_ready(struct polled_socket *polled, uint32_t events)
{
        struct probe *p = (struct probe *)polled; /* `polled` is the first member. */

        if (!p->connection.connected && !send_request(p))
                return;
        if ((events & ~(uint32_t)EPOLLOUT) != 0)
                read_response(p, events);
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct probe *p = calloc(1, sizeof(*p));
        int fd = -EINVAL;

        if (p == nullptr)
                return -ENOMEM;
        p->connection = (struct tcp_request){.poller = context->poller, .on_done = on_done, .user = user};
        p->check = &check->http;
        http_response_init(&p->response, check->http.method == METHOD_HEAD);
        if (http_url_parse(check->http.url, &p->url))
                fd = probe_connect(check->ip.family != 0 ? &check->ip : &p->url.ip, p->url.port,
                                   &check->source);
        return tcp_request_start(&p->connection, fd, on_ready, ret_probe);
}

static void abort_probe(struct probe *p, struct probe_result *ret_result)
{
        free(p->body);
        tcp_request_abort(p, ret_result);
}

const struct probe_ops probe_http_builtin = {.supports = is_check_supported,
                                             .start = start_probe,
                                             .abort = abort_probe,
                                             .is_connecting = tcp_request_is_connecting};
