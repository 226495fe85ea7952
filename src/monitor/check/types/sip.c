/* The `sip` check type of haven-checker. It sends an OPTIONS request (RFC 3261 section 11), which every SIP
 * server answers without a login. */
#include "base/cleanup.h"
#include "base/handle.h"
#include "monitor/check/types/common/status_code.h"
#include "monitor/check/types/common/udp_request.h"
#include "monitor/check/types/sip_response.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

/* Buffer size for the SIP OPTIONS request. It is sufficient because the URI, which occurs four times, has at
 * most 255 bytes. */
#define SIP_REQUEST_SIZE_MAX 2048

struct probe {
        const struct config_check *check;
        char branch[SIP_BRANCH_SIZE];
        probe_done_fn *on_done;
        void *user;
        struct udp_request *udp; /* Used with UDP. */
        uv_poll_t poll;          /* Used with TCP. */
        int fd;
        bool connected;
        size_t n;
        char bytes[SIP_HEADERS_MAX];
};

/* --- The request --- */

/* Chooses a random `branch` parameter, which identifies the request in the server's response. The prefix
 * "z9hG4bK" is required by RFC 3261 8.1.1.7. */
static int generate_branch_id(struct probe *p)
{
        uint64_t random;

        if (getrandom(&random, sizeof(random), 0) != sizeof(random))
                return -EIO;
        snprintf(p->branch, sizeof(p->branch), "z9hG4bK%016llx", (unsigned long long)random);
        return 0;
}

/* Writes the SIP OPTIONS request to `text` and returns its length. The rport parameter makes the server reply
 * to the request's source port (RFC 3581). */
static size_t format_options_request(const struct probe *p, const struct ip *from, uint16_t port,
                                     char text[static SIP_REQUEST_SIZE_MAX])
{
        const struct config_check *c = p->check;
        char own[IP_TEXT_SIZE], target[IP_TEXT_SIZE], address[IP_TEXT_SIZE + 16];
        const char *uri = c->sip.uri;

        if (!uri) {
                snprintf(address, sizeof(address), c->ip.family == AF_INET6 ? "sip:[%s]:%u" : "sip:%s:%u",
                         ip_format(&c->ip, target), c->port);
                uri = address;
        }
        return (size_t)snprintf(text, SIP_REQUEST_SIZE_MAX,
                                "OPTIONS %s SIP/2.0\r\n"
                                "Via: SIP/2.0/%s %s%s%s:%u;branch=%s;rport\r\n"
                                "Max-Forwards: 70\r\n"
                                "From: <%s>;tag=%s\r\n"
                                "To: <%s>\r\n"
                                "Call-ID: %s\r\n"
                                "CSeq: 1 OPTIONS\r\n"
                                "Contact: <%s>\r\n"
                                "Accept: application/sdp\r\n"
                                "User-Agent: haven\r\n"
                                "Content-Length: 0\r\n\r\n",
                                uri, c->sip.transport == SIP_UDP ? "UDP" : "TCP",
                                from->family == AF_INET6 ? "[" : "", ip_format(from, own),
                                from->family == AF_INET6 ? "]" : "", port, p->branch, uri, p->branch + 7, uri,
                                p->branch, uri);
}

/* --- The response --- */

/* Evaluates a response, stores the result in `result` and returns true. Returns false if the response must be
 * ignored, because it is provisional (1xx) or belongs to another request. */
static bool evaluate_response(const struct probe *p, const struct sip_response *response,
                              struct probe_result *result)
{
        if (!response->matches_request || response->status < 200)
                return false;
        if (status_code_is_accepted(&p->check->sip.status, response->status)) {
                result->reason = REASON_OK;
                probe_set_message(result, "%d %s", response->status, response->phrase);
        } else {
                result->reason = REASON_BAD_STATUS;
                result->detail = response->status;
                probe_set_message(result, "%s", response->phrase);
        }
        return true;
}

static void set_bad_response(struct probe_result *result)
{
        result->reason = REASON_BAD_RESPONSE;
        probe_set_message(result, "not a SIP response");
}

static bool on_packet(void *user, const uint8_t *bytes, size_t n, struct probe_result *result)
{
        struct sip_response a;

        if (sip_parse_response((const char *)bytes, n, ((struct probe *)user)->branch, &a) == 0)
                return evaluate_response(user, &a, result);
        set_bad_response(result);
        return true;
}

static void probe_free(struct probe *p)
{
        if (p->fd == -1) {
                free(p);
                return;
        }
        uv_close((uv_handle_t *)&p->poll, loop_free_handle_data);
        close(p->fd);
}

static void finish_probe(void *user, const struct probe_result *result)
{
        struct probe *p = user;
        probe_done_fn *on_done = p->on_done;
        void *callback_user = p->user;

        probe_free(p);
        on_done(callback_user, result);
}

static void finish_with_errno(struct probe *p, int error, bool connected)
{
        finish_probe(p,
                     &(struct probe_result){.reason = reason_from_errno(error, connected), .detail = error});
}

/* Parses the responses that have arrived over TCP. Returns true if one of them decides the result. */
static bool parse_tcp_responses(struct probe *p, struct probe_result *result)
{
        struct sip_response a;

        for (;;) {
                int r = p->n ? sip_parse_response(p->bytes, p->n, p->branch, &a) : -EAGAIN;
                if (r == -EAGAIN)
                        return false;
                if (r == 0 && evaluate_response(p, &a, result))
                        return true;
                /* The response is invalid, provisional (1xx), or for another request. The latter two can be
                 * skipped, but only if the whole body has already arrived. In all other cases the probe
                 * fails. */
                if (r < 0 || a.size > p->n) {
                        set_bad_response(result);
                        return true;
                }
                p->n -= a.size;
                memmove(p->bytes, p->bytes + a.size, p->n);
        }
}

static void on_tcp_readable(uv_poll_t *poll, int status, int events)
{
        struct probe *p = poll->data;
        struct probe_result e = {0};
        ssize_t n = recv(p->fd, p->bytes + p->n, sizeof(p->bytes) - p->n, MSG_DONTWAIT);

        if (n == -1 && (errno == EAGAIN || errno == EINTR))
                return;
        if (n == -1) {
                finish_with_errno(p, errno, true);
                return;
        }
        p->n += (size_t)n;
        if (n == 0)
                finish_probe(p, &(struct probe_result){.reason = REASON_CLOSED});
        else if (parse_tcp_responses(p, &e))
                finish_probe(p, &e);
}

static void on_connected(uv_poll_t *poll, int status, int events)
{
        struct probe *p = poll->data;
        struct sockaddr_storage own = {0};
        socklen_t size = sizeof(own);
        struct ip from = {0};
        char text[SIP_REQUEST_SIZE_MAX];
        int error = 0;

        if (getsockname(p->fd, (struct sockaddr *)&own, &size) == -1)
                error = errno;
        uint16_t port = ip_from_sockaddr((struct sockaddr *)&own, &from);
        if (!error && send(p->fd, text, format_options_request(p, &from, port, text),
                           MSG_NOSIGNAL | MSG_DONTWAIT) == -1)
                error = errno;
        if (error) {
                finish_with_errno(p, error, false);
                return;
        }
        p->connected = true;
        uv_poll_start(poll, UV_READABLE, on_tcp_readable);
}

/* --- The probe_ops interface --- */

static void abort_probe(struct probe *p, struct probe_result *ret_result)
{
        ret_result->reason = p->udp         ? REASON_DATAGRAM_TIMEOUT
                             : p->connected ? REASON_RESPONSE_TIMEOUT
                                            : REASON_CONNECT_TIMEOUT;
        if (p->udp)
                udp_request_free(p->udp);
        probe_free(p);
}

static int start_udp_probe(struct probe *p, uv_loop_t *loop)
{
        const struct udp_request_setup setup = {
                .check = p->check, .on_response = on_packet, .on_done = finish_probe, .user = p};
        char text[SIP_REQUEST_SIZE_MAX];
        struct ip from;
        uint16_t port;
        int r = udp_request_new(loop, &setup, &p->udp);

        if (r != 0)
                return r;
        r = udp_request_local_address(p->udp, &from, &port);
        if (r != 0)
                udp_request_free(p->udp);
        else
                udp_request_send(p->udp, text, format_options_request(p, &from, port, text));
        return r;
}

static int start_tcp_probe(struct probe *p, uv_loop_t *loop)
{
        int r;

        p->fd = probe_connect(&p->check->ip, p->check->port, &p->check->source);
        r = p->fd < 0 ? p->fd : uv_poll_init(loop, &p->poll, p->fd);
        if (r != 0) {
                cleanup_close(&p->fd);
                return r;
        }
        p->poll.data = p;
        uv_poll_start(&p->poll, UV_WRITABLE, on_connected);
        return 0;
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct probe *p = calloc(1, sizeof(*p));
        int r;

        if (p == nullptr)
                return -ENOMEM;
        *p = (struct probe){.check = check, .on_done = on_done, .user = user, .fd = -1};
        r = generate_branch_id(p);
        if (r == 0)
                r = check->sip.transport == SIP_UDP ? start_udp_probe(p, context->loop)
                                                    : start_tcp_probe(p, context->loop);
        if (r != 0) {
                free(p);
                return r;
        }
        *ret_probe = p;
        return 0;
}

const struct probe_ops probe_sip = {.start = start_probe, .abort = abort_probe};
