/* The schedule of reads and assignments for one virtual IP. */
#include "net/cloud/reconcile.h"

#include "base/text.h"
#include "net/cloud/rate_limit.h"

#define FOLLOW_UP_FIRST span_s(1)
#define RETRY_FIRST     span_ms(500)
#define RETRY_MOST      span_s(8) /* While the address is not confirmed. */
#define POLL_LEAST      span_ms(200)
#define POLL_MOST       span_s(5)
/* How long an accepted assignment may remain invisible before it is repeated. */
#define REWRITE_FIRST span_s(5)
#define REWRITE_MOST  span_s(60)
/* A new permission or token needs a few seconds to take effect, so one refusal is not final. */
#define REFUSALS_FINAL 4

void reconcile_init(struct reconcile *r, span interval)
{
        *r = (struct reconcile){.interval = interval, .missing_since = INSTANT_NEVER};
}

static void forget_attempts(struct reconcile *r)
{
        r->missing_since = INSTANT_NEVER;
        r->assigns = false;
        r->writes = 0;
        r->written_at = r->rewrite_at = INSTANT_LONG_AGO;
        r->reading = r->writing = (struct reconcile_failures){0};
}

void reconcile_release(struct reconcile *r)
{
        r->wanted = r->confirmed = false;
        forget_attempts(r);
}

void reconcile_want(struct reconcile *r, instant now)
{
        reconcile_release(r);
        r->wanted = true;
        r->due = now;
        reconcile_doubt(r, now);
}

void reconcile_doubt(struct reconcile *r, instant now)
{
        r->follow_up = FOLLOW_UP_FIRST;
        r->doubted_at = now;
        r->due = instant_min(r->due, now);
}

static bool is_delayed(const struct reconcile *r)
{
        return r->reading.count > 0 || instant_before(instant_add(r->missing_since, POLL_MOST), r->due);
}

struct reconcile_step reconcile_next(const struct reconcile *r)
{
        bool urgent = r->wanted && !r->confirmed && !r->passive;
        struct reconcile_step step = {.operation = r->assigns && !r->passive ? CLOUD_ASSIGN : CLOUD_READ,
                                      .due = r->wanted ? r->due : INSTANT_NEVER,
                                      .urgent = urgent};

        /* A check must not slow down an assignment, so it replaces a read only if that is delayed anyway. */
        if (r->check_asked && step.operation == CLOUD_READ && (!urgent || is_delayed(r))) {
                step.operation = CLOUD_CHECK;
                step.urgent |= r->check_urgent;
                step.due = urgent ? step.due : INSTANT_LONG_AGO;
        }
        return step;
}

static void count_failure(struct reconcile_failures *f, const struct cloud_reply *reply)
{
        f->count++;
        f->refusals = reply->result == CLOUD_REFUSED ? f->refusals + 1 : 0;
        text_copy(f->error, sizeof(f->error), reply->error);
}

static void on_assigned(struct reconcile *r, instant now, const struct cloud_reply *reply)
{
        r->assigns = false;
        if (reply->result != CLOUD_OK) {
                /* The call might have taken effect nevertheless, so a read comes before the next attempt. */
                count_failure(&r->writing, reply);
                r->due = r->rewrite_at =
                        instant_add(now, cloud_backoff(r->writing.count, RETRY_FIRST, RETRY_MOST));
                return;
        }
        r->writing = (struct reconcile_failures){0};
        r->written_at = r->due = now;
        r->rewrite_at = instant_add(now, cloud_backoff(++r->writes, REWRITE_FIRST, REWRITE_MOST));
}

static void on_found(struct reconcile *r, instant now)
{
        r->confirmed = true;
        forget_attempts(r);
        r->follow_up = span_min(r->follow_up, r->interval);
        r->due = instant_add(now, r->follow_up);
        r->follow_up = span_times(r->follow_up, 2);
}

/* `freed` means that the previous holder has just lost the address, which ends the first of two steps. */
static void on_missing(struct reconcile *r, instant now, bool freed)
{
        r->confirmed = false;
        r->missing_since = instant_min(r->missing_since, now);
        span waited = span_between(instant_max(r->written_at, r->missing_since), now);
        bool in_progress = r->place == CLOUD_MOVING && waited.us < REWRITE_MOST.us;

        r->assigns = !r->passive && !in_progress && (freed || instant_reached(now, r->rewrite_at));
        r->due =
                r->assigns ? now
                : r->passive
                        ? instant_add(now, r->interval)
                        : instant_add(now, span_min(span_max(span_us(waited.us / 4), POLL_LEAST), POLL_MOST));
}

static void on_read(struct reconcile *r, instant now, const struct cloud_reply *reply, bool freed)
{
        if (reply->place == CLOUD_UNKNOWN) {
                count_failure(&r->reading, reply);
                r->assigns = false;
                r->due = instant_add(now, cloud_backoff(r->reading.count, RETRY_FIRST,
                                                        r->confirmed ? r->interval : RETRY_MOST));
                return;
        }
        r->reading = (struct reconcile_failures){0};
        if (reply->place == CLOUD_HERE)
                on_found(r, now);
        else
                on_missing(r, now, freed);
}

void reconcile_reply(struct reconcile *r, enum cloud_operation operation, instant sent, instant now,
                     const struct cloud_reply *reply)
{
        bool freed = reply->place == CLOUD_NOWHERE && r->place != CLOUD_NOWHERE;

        if (operation == CLOUD_CHECK)
                r->check_asked = r->check_urgent = false;
        if (reply->place != CLOUD_UNKNOWN) {
                r->place = reply->place;
                text_copy(r->holder, sizeof(r->holder), reply->holder);
                r->read_at = sent;
        }
        if (!r->wanted)
                return;
        if (operation == CLOUD_ASSIGN)
                on_assigned(r, now, reply);
        else if (instant_reached(sent, r->doubted_at))
                on_read(r, now, reply, freed);
}

bool reconcile_is_refused(const struct reconcile *r)
{
        return r->reading.refusals >= REFUSALS_FINAL || r->writing.refusals >= REFUSALS_FINAL;
}

const char *reconcile_error(const struct reconcile *r)
{
        return r->reading.count > 0 ? r->reading.error : r->writing.error;
}
