/* The `mirror` check type of haven-checker. It asks the haven-mirror process on a server whether its replica
 * of a mirrored directory is up to date. */
#include "monitor/check/types/common/tcp_request.h"
#include "monitor/check/types/mirror_lag.h"

#include "base/duration.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>

struct probe {
        struct connection connection;
        const struct check_mirror *check;
        char line[LAG_LINE];
        size_t n;
};

/* Computes the lag of a replica and compares it with the check's limit (`behind`). If the replica lacks more
 * files than the check permits, the lag is the time since the replica was last up to date. Otherwise the lag
 * is the time since the replica last heard from the primary, which may have changed files since then. */
static void judge_copy(const struct check_mirror *c, const struct lag *l, struct ending *e)
{
        bool lacks = l->missing > (uint64_t)c->files;
        span lag = span_ms(lacks ? l->behind_ms : l->silent_ms);
        char late[DURATION_TEXT], most[DURATION_TEXT];

        if (lag.us <= c->behind.us) {
                e->reason = l->copy == LAG_NEW ? REASON_NOT_YET : REASON_WORKS;
                if (l->missing > 0)
                        ending_say(e, "%" PRIu64 " files are missing", l->missing);
                return;
        }
        e->reason = REASON_LIMIT;
        /* Round to seconds, so that the message changes less often. */
        duration_readable(span_s(lag.us / 1000000), late);
        duration_readable(c->behind, most);
        if (lacks)
                ending_say(
                        e,
                        "%" PRIu64
                        " files have been missing from the checked server's copy for %s, but the limit is %s (setting 'behind')",
                        l->missing, late, most);
        else
                ending_say(
                        e,
                        "the checked replica has had no contact with the active node for %s, but the limit is %s (setting 'behind')",
                        late, most);
}

static void judge(const struct check_mirror *c, const char *line, struct ending *e)
{
        struct lag l;

        if (!lag_read(line, &l)) {
                e->reason = REASON_BAD_ANSWER;
                return;
        }
        switch (l.copy) {
        case LAG_OWNER: e->reason = REASON_WORKS; break;
        case LAG_COPY:
        case LAG_NEW: judge_copy(c, &l, e); break;
        case LAG_NONE:
                e->reason = REASON_MISSING;
                ending_say(e, "the checked server has no complete copy of %s", c->path);
                break;
        }
}

static bool take(struct probe *p, const char *bytes, size_t n, struct ending *e)
{
        size_t room = sizeof(p->line) - 1 - p->n, more = n < room ? n : room;

        memcpy(p->line + p->n, bytes, more);
        p->n += more;
        /* haven-mirror closes the connection without a response if it does not mirror this directory. */
        if (n == 0 && p->n == 0) {
                e->reason = REASON_MISSING;
                ending_say(e, "haven on the target host does not mirror %s", p->check->path);
        } else if (n == 0) {
                e->reason = REASON_CLOSED;
        } else if (memchr(p->line, '\n', p->n) || p->n == sizeof(p->line) - 1) {
                judge(p->check, p->line, e);
        } else {
                return false;
        }
        return true;
}

static bool ask(struct probe *p)
{
        uint8_t question[LAG_QUESTION];

        lag_question_write(p->check->path, question);
        return connection_ask(&p->connection, question, sizeof(question));
}

static void on_ready(struct polled *polled, uint32_t events)
{
        struct probe *p = (struct probe *)polled; /* `polled` is the first member. */

        if ((p->connection.connected || ask(p)) && (events & ~(uint32_t)EPOLLOUT) != 0)
                connection_hear(&p->connection, take);
}

static int begin(void *shared, const struct probe_house *house, const struct config_check *check,
                 probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct probe *p = calloc(1, sizeof(*p));
        int r;

        if (p == NULL)
                return -ENOMEM;
        p->connection = (struct connection){.poller = house->poller, .on_done = on_done, .user = user};
        p->check = &check->mirror;
        r = connection_open(&p->connection, &check->ip, check->port, &check->source, on_ready);
        if (r != 0) {
                free(p);
                return r;
        }
        *ret_probe = p;
        return 0;
}

const struct probe_kind probe_mirror = {
        .begin = begin, .cut = connection_cut, .connects = connection_connects};
