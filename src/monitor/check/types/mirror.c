/* The `mirror` check type of haven-checker. It asks the haven-mirror process on a server whether its replica
 * of a mirrored directory is up to date. */
#include "monitor/check/types/common/tcp_request.h"
#include "monitor/check/types/mirror_lag.h"

#include "base/duration.h"
#include "config/schema/schema.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>

struct check_mirror {
        char *path;  /* The path of the mirrored directory on the primary. */
        span behind; /* Maximum replication lag. */
        int files;   /* Number of missing files that is tolerated. */
};
static_assert(sizeof(struct check_mirror) <= CHECK_PRIVATE_SIZE, "the settings must fit into the check");

#ifdef CHECK_SETTINGS_ONLY

const struct config_setting check_settings_mirror[] = {
        CHECK_ADDRESS_SETTING("check mirror", "the server to check; for a node, its first address"),
        CHECK_PORT_SETTING("check mirror", "6694", "TCP port of the mirror"),
        {"check mirror", "path", &value_type_file, .required = true,
         .offset = CHECK_PRIVATE_OFFSET(struct check_mirror, path), .max = 256,
         .help = "the mirrored directory"},
        {"check mirror", "behind", &value_type_span,
         .offset = CHECK_PRIVATE_OFFSET(struct check_mirror, behind), .min = 0, .max = 720 * HOUR,
         .default_value = "10s", .help = "maximum replication lag"},
        {"check mirror", "files", &value_type_int, .offset = CHECK_PRIVATE_OFFSET(struct check_mirror, files),
         .min = 0, .max = 1000000000, .default_value = "0",
         .help = "number of missing files that is tolerated"},
        {0},
};

#else

struct probe {
        struct tcp_request connection;
        const struct check_mirror *check;
        char line[LAG_RESPONSE_SIZE];
        size_t n;
};

/* Computes the lag of a replica and compares it with the check's limit (`behind`). If the replica lacks more
 * files than the check permits, the lag is the time since the replica was last up to date. Otherwise the lag
 * is the time since the replica last heard from the primary, which may have changed files since then. */
static void evaluate_replica_lag(const struct check_mirror *c, const struct lag_response *l,
                                 struct probe_result *result)
{
        bool lacks = l->missing_files > (uint64_t)c->files;
        span lag = span_ms(lacks ? l->behind_ms : l->since_contact_ms);
        char late[DURATION_TEXT_SIZE], maximum[DURATION_TEXT_SIZE];

        if (lag.us <= c->behind.us) {
                result->reason = l->role == LAG_NEW_REPLICA ? REASON_PENDING : REASON_OK;
                if (l->missing_files > 0)
                        probe_set_message(result, "%" PRIu64 " files are missing", l->missing_files);
                return;
        }
        result->reason = REASON_THRESHOLD;
        /* Round to seconds, so that the message changes less often. */
        duration_format(span_s(lag.us / 1000000), late);
        duration_format(c->behind, maximum);
        if (lacks)
                probe_set_message(
                        result,
                        "%" PRIu64
                        " files have been missing from the checked server's copy for %s, but the limit is %s (setting 'behind')",
                        l->missing_files, late, maximum);
        else
                probe_set_message(
                        result,
                        "the checked replica has had no contact with the active node for %s, but the limit is %s (setting 'behind')",
                        late, maximum);
}

static void evaluate_response(const struct check_mirror *c, const char *line, struct probe_result *result)
{
        struct lag_response l;

        if (!lag_parse_response(line, &l)) {
                result->reason = REASON_BAD_RESPONSE;
                return;
        }
        switch (l.role) {
        case LAG_PRIMARY: result->reason = REASON_OK; break;
        case LAG_REPLICA:
        case LAG_NEW_REPLICA: evaluate_replica_lag(c, &l, result); break;
        case LAG_NO_REPLICA:
                result->reason = REASON_MISSING;
                probe_set_message(result, "the checked server has no complete copy of %s", c->path);
                break;
        }
}

static bool on_response_data(struct probe *p, const char *bytes, size_t n, struct probe_result *result)
{
        size_t capacity = sizeof(p->line) - 1 - p->n, more = n < capacity ? n : capacity;

        memcpy(p->line + p->n, bytes, more);
        p->n += more;
        /* haven-mirror closes the connection without a response if it does not mirror this directory, or
         * does not know this host. */
        if (n == 0 && p->n == 0) {
                result->reason = REASON_MISSING;
                probe_set_message(
                        result,
                        "haven on the target host does not mirror %s, or its setting 'check-from' lacks this host",
                        p->check->path);
        } else if (n == 0) {
                result->reason = REASON_CLOSED;
        } else if (memchr(p->line, '\n', p->n) || p->n == sizeof(p->line) - 1) {
                evaluate_response(p->check, p->line, result);
        } else {
                return false;
        }
        return true;
}

static bool send_lag_request(struct probe *p)
{
        uint8_t question[LAG_REQUEST_SIZE];

        lag_encode_request(p->check->path, question);
        return tcp_request_send(&p->connection, question, sizeof(question));
}

static void on_ready(struct polled_socket *polled, uint32_t events)
{
        /* The cast is valid because `polled` is at the start of struct probe. */
        struct probe *p = (struct probe *)polled;

        if ((p->connection.connected || send_lag_request(p)) && (events & ~(uint32_t)EPOLLOUT) != 0)
                tcp_request_read_response(&p->connection, on_response_data);
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct probe *p = calloc(1, sizeof(*p));

        if (p == nullptr)
                return -ENOMEM;
        p->connection = (struct tcp_request){.poller = context->poller, .on_done = on_done, .user = user};
        p->check = CHECK_PRIVATE(struct check_mirror, check);
        int fd = probe_connect(&check->ip, check->port, &check->source);
        return tcp_request_start(&p->connection, fd, on_ready, ret_probe);
}

const struct probe_ops probe_mirror = {
        .start = start_probe, .abort = tcp_request_abort, .is_connecting = tcp_request_is_connecting};

#endif
