/* The `dns` check type of haven-checker, which asks one name server. c-ares switches to TCP if the response
 * is too long for UDP. Local files such as /etc/hosts are not consulted.
 * If no response arrives, the probe sends further queries, and keeps waiting for the earlier ones. It does not
 * let c-ares retransmit, because version 1.34 then discards a late response to the first query. */
#include "base/handle.h"
#include "monitor/check/probe.h"
#include "monitor/check/runner/dns_loop.h"
#include "monitor/check/types/dns_answer.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>

#define QUERY_ATTEMPTS 3

/* c-ares 1.28 added ares_query_dnsrec(), and deprecated ares_query() and ares_set_servers_ports(). */
#define HAVE_DNSREC (ARES_VERSION >= 0x011c00)
/* Some c-ares versions after 1.18, such as 1.27, discard a malformed response without reporting an error. */
#define CARES_DISCARDS_MALFORMED_REPLIES (ARES_VERSION >= 0x011300)

struct probe {
        struct dns_loop ares;
        const struct config_check *check;
        bool closing; /* The probe is being freed, so callbacks from c-ares are ignored. */
        bool done;
        bool malformed; /* The server has sent a malformed datagram. */
        int query_count;
        instant next_query_at;
        struct probe_result result;
        probe_done_fn *on_done;
        void *user;
};

static void probe_free(struct probe *p)
{
        p->closing = true;
        dns_loop_close(&p->ares, loop_free_handle_data, p);
}

static void abort_probe(struct probe *p, struct probe_result *ret_result)
{
        ret_result->reason = p->malformed ? REASON_BAD_RESPONSE : REASON_DATAGRAM_TIMEOUT;
        probe_free(p);
}

/* Compares two DNS records in text form. A trailing dot in a name is ignored, and addresses are compared by
 * value. */
static bool records_equal(const char *a, const char *b)
{
        size_t n = strlen(a), m = strlen(b);
        struct ip x, y;

        if (ip_parse(a, &x) == 0 && ip_parse(b, &y) == 0)
                return ip_equal(&x, &y);

        n -= n > 1 && a[n - 1] == '.';
        m -= m > 1 && b[m - 1] == '.';
        return n == m && strncasecmp(a, b, n) == 0;
}

static bool is_expected_record(const struct check_dns *check, const char *record)
{
        for (char **e = check->expect; *e != nullptr; e++)
                if (records_equal(*e, record))
                        return true;
        return false;
}

static void evaluate_response(const struct check_dns *check, const uint8_t *bytes, size_t size,
                              struct probe_result *result)
{
        static struct dns_answer answer;

        if (dns_answer_parse(bytes, size, (enum dns_type)check->type, &answer) != 0) {
                result->reason = REASON_BAD_RESPONSE;
                return;
        }
        if (answer.count == 0) {
                result->reason = REASON_NAME_NOT_FOUND;
                probe_set_message(result, "the DNS response contains no record of the requested type");
                return;
        }
        result->reason = REASON_OK;
        probe_set_message(result, "%s%s", answer.text[0], answer.count > 1 ? " and others" : "");
        for (size_t i = 0; check->expect != nullptr && i < answer.count; i++) {
                bool expected = is_expected_record(check, answer.text[i]);
                result->reason = expected ? REASON_OK : REASON_MISMATCH;
                /* Stop at the first record that decides the result. If the check allows other records besides
                 * the expected ones (`others`), one expected record makes it succeed. Otherwise one
                 * unexpected record makes it fail. */
                if (expected == check->others) {
                        probe_set_message(result, "%s", answer.text[i]);
                        return;
                }
        }
}

static void evaluate_query_result(struct probe *p, int status, int timeouts, const uint8_t *bytes, int size)
{
        struct probe_result *result = &p->result;

        switch (status) {
        case ARES_SUCCESS: evaluate_response(&p->check->dns, bytes, (size_t)size, result); break;
        case ARES_ENODATA:
                result->reason = REASON_NAME_NOT_FOUND;
                probe_set_message(result, "the DNS response contains no record of the requested type");
                break;
        case ARES_ENOTFOUND: result->reason = REASON_NAME_NOT_FOUND; break;
        case ARES_ETIMEOUT:
                /* c-ares 1.27 also returns ARES_ETIMEOUT if the server refuses the connection. That case is
                 * recognized by `timeouts` being 0. */
                if (p->malformed)
                        result->reason = REASON_BAD_RESPONSE;
                else
                        result->reason = timeouts == 0 ? REASON_REFUSED : REASON_DATAGRAM_TIMEOUT;
                break;
#if HAVE_DNSREC
        /* c-ares has discarded the only name server, because its address is link-local or site-local. */
        case ARES_ENOSERVER:
                result->reason = REASON_LOCAL_ERROR;
                result->detail = EAFNOSUPPORT;
                probe_set_message(
                        result,
                        "the DNS library (c-ares) ignores link-local and site-local name servers; use another address");
                break;
#endif
        case ARES_ECONNREFUSED: result->reason = REASON_REFUSED; break;
        case ARES_ENOMEM:
                result->reason = REASON_LOCAL_ERROR;
                result->detail = ENOMEM;
                break;
        default:
                result->reason = REASON_BAD_RESPONSE;
                probe_set_message(result, "%s", ares_strerror(status));
                break;
        }
}

/* Records the result. This is called from within c-ares, so the probe must not be freed here. */
static void on_answer(void *user, int status, int timeouts, unsigned char *bytes, int size)
{
        struct probe *p = user;

        if (p->closing || p->done)
                return;
        evaluate_query_result(p, status, timeouts, bytes, size);
        p->done = true;
}

/* Sets `malformed` if the next datagram is not a valid DNS message. The datagram stays in the socket for
 * c-ares. Some versions of c-ares discard such a response silently, so the probe would otherwise report that
 * the server did not respond. */
static void on_readable(void *user, ares_socket_t fd)
{
        static uint8_t bytes[NS_MAXMSG];
        struct probe *p = user;
        ssize_t n = recv(fd, bytes, sizeof(bytes), MSG_PEEK | MSG_DONTWAIT);
        int type = 0;
        socklen_t size = sizeof(type);
        ns_msg message;

        if (n > 0 && ns_initparse(bytes, (int)n, &message) == -1 &&
            getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) == 0 && type == SOCK_DGRAM)
                p->malformed = true;
}

#if HAVE_DNSREC
/* Receives the result from c-ares 1.28 or later, which delivers the response already parsed. Converts the
 * response back to its wire format, so that dns_answer.c can evaluate it in the same way for every version of
 * c-ares. */
static void on_record(void *user, ares_status_t status, size_t timeouts, const ares_dns_record_t *record)
{
        unsigned char *bytes = nullptr;
        size_t size = 0;

        if (status == ARES_SUCCESS)
                status = ares_dns_write(record, &bytes, &size);
        on_answer(user, (int)status, (int)timeouts, bytes, (int)size);
        ares_free_string(bytes);
}

/* Sends the query. The result, including any error, is reported to on_record(). */
static void send_query(struct probe *p, const char *name, int type)
{
        ares_query_dnsrec(p->ares.channel, name, ARES_CLASS_IN, (ares_dns_rec_type_t)type, on_record, p,
                          nullptr);
}

/* Makes the checked server the only name server that c-ares queries, and returns a c-ares status. c-ares
 * silently drops a link-local or site-local address (fe80::/10, fec0::/10), and the query then fails with
 * ARES_ENOSERVER. */
static int set_server(struct probe *p)
{
        const struct config_check *c = p->check;
        char address[IP_TEXT_SIZE], server[IP_TEXT_SIZE + sizeof("[]:65535")];

        snprintf(server, sizeof(server), c->ip.family == AF_INET6 ? "[%s]:%u" : "%s:%u",
                 ip_format(&c->ip, address), (unsigned)c->port);
        return ares_set_servers_ports_csv(p->ares.channel, server);
}
#else
static void send_query(struct probe *p, const char *name, int type)
{
        ares_query(p->ares.channel, name, ns_c_in, type, on_answer, p);
}

/* Makes the checked server the only name server that c-ares queries, and returns a c-ares status. */
static int set_server(struct probe *p)
{
        const struct config_check *c = p->check;
        struct ares_addr_port_node server = {
                .family = c->ip.family, .udp_port = c->port, .tcp_port = c->port};

        memcpy(&server.addr, c->ip.bytes, ip_size(&c->ip));
        return ares_set_servers_ports(p->ares.channel, &server);
}
#endif

static void send_query_if_due(struct probe *p)
{
        const struct config_check *c = p->check;
        instant now = instant_now();

        if (p->query_count < QUERY_ATTEMPTS && instant_reached(now, p->next_query_at)) {
                p->query_count++;
                p->next_query_at = instant_add(now, span_us(config_check_time_limit(c).us / QUERY_ATTEMPTS));
                send_query(p, c->dns.name, dns_type_number((enum dns_type)c->dns.type));
        }
        if (p->done) /* The query failed at once, but results must be reported from the event loop. */
                dns_loop_wake(&p->ares, SPAN_ZERO);
        else if (p->query_count < QUERY_ATTEMPTS)
                dns_loop_wake(&p->ares, span_between(now, p->next_query_at));
        else
                dns_loop_arm_timer(&p->ares);
}

/* Ends the probe if it has a result, and otherwise waits for c-ares again. */
static void on_resolver_processed(void *user)
{
        struct probe *p = user;

        if (p->done) {
                struct probe_result e = p->result;
                probe_done_fn *on_done = p->on_done;
                void *callback_user = p->user;

                probe_free(p);
                on_done(callback_user, &e);
                return;
        }
        send_query_if_due(p);
}

static int open_resolver_channel(struct probe *p, uv_loop_t *loop)
{
        const struct config_check *c = p->check;
        struct ares_options o = {.flags = ARES_FLAG_NOSEARCH | ARES_FLAG_NOALIASES | ARES_FLAG_NOCHECKRESP,
                                 .tries = 1,
                                 .timeout = (int)span_to_ms(config_check_time_limit(c)) + 1,
                                 .lookups = (char *)"b"};
        int mask = ARES_OPT_FLAGS | ARES_OPT_TRIES | ARES_OPT_TIMEOUTMS | ARES_OPT_LOOKUPS;
        uint32_t source4;

#ifdef ARES_OPT_MAXTIMEOUTMS /* The default limit is 5 s. */
        o.maxtimeout = o.timeout;
        mask |= ARES_OPT_MAXTIMEOUTMS;
#endif
        int r = dns_loop_open(&p->ares, loop, &o, mask, on_resolver_processed, p);
        if (r != 0)
                return r;
        if (CARES_DISCARDS_MALFORMED_REPLIES)
                p->ares.on_readable = on_readable;
        r = set_server(p);
        if (c->source.family == AF_INET) {
                memcpy(&source4, c->source.bytes, sizeof(source4));
                ares_set_local_ip4(p->ares.channel, ntohl(source4));
        } else if (c->source.family == AF_INET6) {
                ares_set_local_ip6(p->ares.channel, c->source.bytes);
        }
        return dns_loop_status_to_errno(r);
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct probe *p = calloc(1, sizeof(*p));
        int r;

        if (p == nullptr)
                return -ENOMEM;
        p->check = check;
        p->on_done = on_done;
        p->user = user;
        r = open_resolver_channel(p, context->loop);
        if (r != 0) {
                dns_loop_close(&p->ares, loop_free_handle_data, p);
                return r;
        }
        p->next_query_at = INSTANT_LONG_AGO;
        send_query_if_due(p);
        *ret_probe = p;
        return 0;
}

static int init_dns_library(const struct probe_context *context, void **ret_shared)
{
        *ret_shared = nullptr;
        return dns_loop_status_to_errno(ares_library_init(ARES_LIB_INIT_ALL));
}

static void clean_up_dns_library(void *shared)
{
        ares_library_cleanup();
}

PROBE_EXPORT extern const struct probe_ops probe_dns;
const struct probe_ops probe_dns = {
        .open = init_dns_library, .close = clean_up_dns_library, .start = start_probe, .abort = abort_probe};
