/* Schedules the cloud API requests that query and change the assignment of one virtual IP. */
#include "net/cloud/reconcile.h"

#include "base/text.h"
#include "net/cloud/rate_limit.h"

#define RECHECK_DELAY_MIN span_s(1)
#define RETRY_DELAY_MIN   span_ms(500)
/* The longest retry delay while the address is not yet confirmed on this node. */
#define RETRY_DELAY_MAX   span_s(8)
#define POLL_INTERVAL_MIN span_ms(200)
#define POLL_INTERVAL_MAX span_s(5)
/* How long to wait for an assignment that the provider has accepted to take effect, before it is requested
 * again. */
#define REASSIGN_DELAY_MIN span_s(5)
#define REASSIGN_DELAY_MAX span_s(60)
/* The number of consecutive refusals by the provider after which haven gives up. One refusal is not final,
 * because a new permission or token needs a few seconds to take effect. */
#define REFUSALS_MAX 4

void reconcile_init(struct reconcile_state *r, span interval)
{
        *r = (struct reconcile_state){.interval = interval, .missing_since = INSTANT_NEVER};
}

static void reset_attempts(struct reconcile_state *r)
{
        r->missing_since = INSTANT_NEVER;
        r->assign_next = false;
        r->accepted_assign_count = 0;
        r->written_at = r->rewrite_at = INSTANT_LONG_AGO;
        r->reading = r->writing = (struct reconcile_failures){0};
}

void reconcile_release(struct reconcile_state *r)
{
        r->wanted = r->confirmed = false;
        reset_attempts(r);
}

void reconcile_acquire(struct reconcile_state *r, instant now)
{
        reconcile_release(r);
        r->wanted = true;
        r->due = now;
        reconcile_force_recheck(r, now);
}

void reconcile_force_recheck(struct reconcile_state *r, instant now)
{
        r->recheck_delay = RECHECK_DELAY_MIN;
        r->invalidated_at = now;
        r->due = instant_min(r->due, now);
}

static bool is_assignment_stalled(const struct reconcile_state *r)
{
        return r->reading.count > 0 ||
               instant_before(instant_add(r->missing_since, POLL_INTERVAL_MAX), r->due);
}

struct reconcile_step reconcile_next_step(const struct reconcile_state *r)
{
        bool urgent = r->wanted && !r->confirmed && !r->passive;
        struct reconcile_step step = {.operation = r->assign_next && !r->passive ? CLOUD_ASSIGN
                                                                                 : CLOUD_READ_ASSIGNMENT,
                                      .due = r->wanted ? r->due : INSTANT_NEVER,
                                      .urgent = urgent};

        /* Send a requested CLOUD_CHECK_ASSIGNABLE in place of the next CLOUD_READ_ASSIGNMENT. A check takes
         * longer, so while the address is being moved here, do this only if the move is already stalled. */
        if (r->check_requested && step.operation == CLOUD_READ_ASSIGNMENT &&
            (!urgent || is_assignment_stalled(r))) {
                step.operation = CLOUD_CHECK_ASSIGNABLE;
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

static void on_assign_reply(struct reconcile_state *r, instant now, const struct cloud_reply *reply)
{
        r->assign_next = false;
        if (reply->result != CLOUD_OK) {
                /* The failed call might still have taken effect, so query the assignment before trying
                 * again. */
                count_failure(&r->writing, reply);
                r->due = r->rewrite_at =
                        instant_add(now, cloud_backoff(r->writing.count, RETRY_DELAY_MIN, RETRY_DELAY_MAX));
                return;
        }
        r->writing = (struct reconcile_failures){0};
        r->written_at = r->due = now;
        r->rewrite_at = instant_add(
                now, cloud_backoff(++r->accepted_assign_count, REASSIGN_DELAY_MIN, REASSIGN_DELAY_MAX));
}

static void on_assignment_confirmed(struct reconcile_state *r, instant now)
{
        r->confirmed = true;
        reset_attempts(r);
        r->recheck_delay = span_min(r->recheck_delay, r->interval);
        r->due = instant_add(now, r->recheck_delay);
        r->recheck_delay = span_multiply(r->recheck_delay, 2);
}

/* Schedules the next request after the provider has reported that the address is not on this node. `freed`
 * means that the address has just become unassigned. Some providers move an address in two steps, unassign
 * and assign, so the second step can then follow at once. */
static void on_assignment_missing(struct reconcile_state *r, instant now, bool freed)
{
        r->confirmed = false;
        r->missing_since = instant_min(r->missing_since, now);
        span waited = span_between(instant_max(r->written_at, r->missing_since), now);
        bool in_progress = r->location == CLOUD_ASSIGNMENT_PENDING && waited.us < REASSIGN_DELAY_MAX.us;

        r->assign_next = !r->passive && !in_progress && (freed || instant_reached(now, r->rewrite_at));
        r->due = r->assign_next ? now
                 : r->passive   ? instant_add(now, r->interval)
                              : instant_add(now, span_min(span_max(span_us(waited.us / 4), POLL_INTERVAL_MIN),
                                                          POLL_INTERVAL_MAX));
}

static void on_read_reply(struct reconcile_state *r, instant now, const struct cloud_reply *reply, bool freed)
{
        if (reply->location == CLOUD_LOCATION_UNKNOWN) {
                count_failure(&r->reading, reply);
                r->assign_next = false;
                r->due = instant_add(now, cloud_backoff(r->reading.count, RETRY_DELAY_MIN,
                                                        r->confirmed ? r->interval : RETRY_DELAY_MAX));
                return;
        }
        r->reading = (struct reconcile_failures){0};
        if (reply->location == CLOUD_ASSIGNED_HERE)
                on_assignment_confirmed(r, now);
        else
                on_assignment_missing(r, now, freed);
}

void reconcile_handle_reply(struct reconcile_state *r, enum cloud_operation operation, instant sent,
                            instant now, const struct cloud_reply *reply)
{
        bool freed = reply->location == CLOUD_UNASSIGNED && r->location != CLOUD_UNASSIGNED;

        if (operation == CLOUD_CHECK_ASSIGNABLE)
                r->check_requested = r->check_urgent = false;
        if (reply->location != CLOUD_LOCATION_UNKNOWN) {
                r->location = reply->location;
                text_copy(r->holder, sizeof(r->holder), reply->holder);
                r->read_at = sent;
        }
        if (!r->wanted)
                return;
        if (operation == CLOUD_ASSIGN)
                on_assign_reply(r, now, reply);
        else if (instant_reached(sent, r->invalidated_at))
                on_read_reply(r, now, reply, freed);
}

bool reconcile_has_too_many_refusals(const struct reconcile_state *r)
{
        return r->reading.refusals >= REFUSALS_MAX || r->writing.refusals >= REFUSALS_MAX;
}

const char *reconcile_error(const struct reconcile_state *r)
{
        return r->reading.count > 0 ? r->reading.error : r->writing.error;
}
