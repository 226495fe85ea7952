/* Schedules the cloud API requests that query and change the assignment of one virtual IP. */
#include "net/cloud/reconcile.h"

#include "base/text.h"

#define RECHECK_DELAY_MIN span_s(1)
#define RETRY_DELAY_MIN   span_ms(500)
/* The longest retry delay while the address is not yet confirmed on this node, unless `slow_api` is set. */
#define RETRY_DELAY_MAX   span_s(8)
#define POLL_INTERVAL_MIN span_ms(200)
#define POLL_INTERVAL_MAX span_s(5)
/* How long to wait for an assignment that the provider has accepted to take effect, before it is requested
 * again. The last limit applies while no read succeeds. */
#define REASSIGN_DELAY_MIN        span_s(5)
#define REASSIGN_DELAY_MAX        span_s(60)
#define REASSIGN_DELAY_UNREAD_MAX span_s(600)
/* How long an assignment waits for a read that would probably make it unnecessary. */
#define FIRST_READ_WAIT span_s(5)
/* How long a start waits for a read that would only confirm the assignment. */
#define CONFIRMATION_WAIT span_s(3)
/* The number of consecutive refusals after which other nodes are preferred. One refusal means little,
 * because a new permission or token needs a few seconds to take effect. */
#define REFUSALS_MAX 4
/* After this many failed assignments, an address no longer shares a request with others. */
#define SHARED_FAILURES_MAX 4

static void reset_attempts(struct reconcile_state *r)
{
        r->missing_since = r->assign_due = INSTANT_NEVER;
        r->accepted = r->accepted_in_part = r->presumed = false;
        r->accepted_assign_count = 0;
        r->written_at = r->rewrite_at = INSTANT_LONG_AGO;
        r->reading = r->writing = (struct reconcile_failures){0};
}

void reconcile_init(struct reconcile_state *r, span interval)
{
        *r = (struct reconcile_state){.interval = interval};
        reset_attempts(r);
}

void reconcile_release(struct reconcile_state *r)
{
        r->wanted = r->confirmed = false;
        reset_attempts(r);
}

void reconcile_acquire(struct reconcile_state *r, instant now, enum reconcile_start start)
{
        reconcile_release(r);
        r->wanted = true;
        r->presumed = start == RECONCILE_RETURN;
        r->due = now;
        if (start != RECONCILE_CONTINUE)
                r->assign_due = start == RECONCILE_TAKE_OVER ? now : instant_add(now, FIRST_READ_WAIT);
        reconcile_force_recheck(r, now);
}

void reconcile_force_recheck(struct reconcile_state *r, instant now)
{
        r->recheck_delay = RECHECK_DELAY_MIN;
        r->invalidated_at = now;
        r->due = instant_min(r->due, now);
}

/* Returns `limit`, or an eighth of the polling interval if that is longer and the API is slow. */
static span longest_delay(const struct reconcile_state *r, span limit)
{
        return r->slow_api ? span_max(limit, span_us(r->interval.us / 8)) : limit;
}

static bool is_assignment_stalled(const struct reconcile_state *r)
{
        return r->reading.count > 0 ||
               instant_before(instant_add(r->missing_since, POLL_INTERVAL_MAX), r->due);
}

static bool needs_assignment(const struct reconcile_state *r)
{
        return r->wanted && !r->confirmed && !r->passive;
}

struct reconcile_step reconcile_next_step(const struct reconcile_state *r, const struct cloud_budget *budget,
                                          instant now)
{
        bool urgent = needs_assignment(r);
        struct reconcile_step read = {.operation = CLOUD_READ_ASSIGNMENT,
                                      .due = r->wanted ? r->due : INSTANT_NEVER,
                                      .urgent = urgent};
        struct reconcile_step write = {
                .operation = CLOUD_ASSIGN,
                .due = instant_max(r->assign_due, cloud_budget_next_allowed(budget, CLOUD_WRITES, true)),
                .urgent = true,
                .first = r->writing.count == 0 && r->accepted_assign_count == 0};

        /* Send a requested CLOUD_CHECK_ASSIGNABLE in place of the next CLOUD_READ_ASSIGNMENT. A check takes
         * longer, so while the address is being moved here, do this only if the move is already stalled. */
        if (r->check_requested && (!urgent || is_assignment_stalled(r))) {
                read.operation = CLOUD_CHECK_ASSIGNABLE;
                read.urgent |= r->check_urgent;
                read.due = urgent ? read.due : INSTANT_LONG_AGO;
        }
        read.due = instant_max(read.due, cloud_budget_next_allowed(budget, CLOUD_READS, read.urgent));
        if (!urgent)
                return read;
        /* If both are due after a failed write, read first, because the write might have taken effect. */
        bool write_is_due = instant_reached(now, write.due) && r->writing.count == 0;
        return write_is_due || instant_before(write.due, read.due) ? write : read;
}

bool reconcile_can_share_assignment(const struct reconcile_state *r)
{
        return needs_assignment(r) && r->assign_due.us != INSTANT_NEVER.us && !r->accepted &&
               r->writing.refusals == 0 && r->writing.count < SHARED_FAILURES_MAX + r->writing.excused;
}

static void count_failure(struct reconcile_failures *f, const struct cloud_reply *reply)
{
        f->count++;
        f->refusals = reply->result == CLOUD_REFUSED ? f->refusals + 1 : 0;
        text_copy(f->error, sizeof(f->error), reply->error);
}

static void on_assign_reply(struct reconcile_state *r, instant now, const struct cloud_reply *reply)
{
        if (reply->result != CLOUD_OK) {
                count_failure(&r->writing, reply);
                span delay =
                        cloud_backoff(r->writing.count, RETRY_DELAY_MIN, longest_delay(r, RETRY_DELAY_MAX));
                r->accepted |= reply->accepted;
                r->accepted_in_part |= reply->accepted;
                r->assign_due = r->rewrite_at = instant_add(now, delay);
                r->due = instant_add(now, span_us(delay.us / 2));
                return;
        }
        r->writing = (struct reconcile_failures){0};
        r->accepted = reply->accepted;
        r->presumed &= reply->accepted;
        r->written_at = r->due = now;
        r->assign_due = r->rewrite_at =
                instant_add(now, cloud_backoff(++r->accepted_assign_count, REASSIGN_DELAY_MIN,
                                               REASSIGN_DELAY_UNREAD_MAX));
}

static void on_assignment_confirmed(struct reconcile_state *r, instant now)
{
        r->confirmed = true;
        reset_attempts(r);
        r->recheck_delay = span_min(r->recheck_delay, r->interval);
        r->due = instant_add(now, r->recheck_delay);
        r->recheck_delay = span_multiply(r->recheck_delay, 2);
}

/* Schedules the next requests after the provider has reported that the address is not on this node. `freed`
 * means that the address has just become unassigned. Some providers move an address in two steps, unassign
 * and assign, so the second step can then follow at once. */
static void on_assignment_missing(struct reconcile_state *r, instant now, bool freed)
{
        r->confirmed = r->presumed = false;
        r->missing_since = instant_min(r->missing_since, now);
        if (r->passive) { /* When maintenance ends, read again before assigning. */
                r->due = instant_add(now, r->interval);
                r->assign_due = instant_add(r->due, FIRST_READ_WAIT);
                return;
        }
        instant since = instant_max(r->written_at, r->missing_since);
        instant overdue = instant_add(since, longest_delay(r, REASSIGN_DELAY_MAX));
        span poll = span_max(span_us(span_between(since, now).us / 4), POLL_INTERVAL_MIN);
        bool pending = r->location == CLOUD_ASSIGNMENT_PENDING;
        instant rewrite_at = r->writing.count > 0 ? r->rewrite_at : instant_min(r->rewrite_at, overdue);

        r->assign_due =
                freed ? now : instant_max(now, pending ? instant_max(rewrite_at, overdue) : rewrite_at);
        if (r->writing.count > 0 && !pending) /* One read for each failed write is enough. */
                r->due = instant_add(now, longest_delay(r, RETRY_DELAY_MAX));
        else
                r->due = instant_add(now, span_min(poll, longest_delay(r, POLL_INTERVAL_MAX)));
}

static void on_read_reply(struct reconcile_state *r, instant now, const struct cloud_reply *reply, bool freed)
{
        if (reply->location == CLOUD_LOCATION_UNKNOWN) {
                count_failure(&r->reading, reply);
                r->accepted &= !reply->aborted;
                if (r->assign_due.us != INSTANT_NEVER.us && r->rewrite_at.us == INSTANT_LONG_AGO.us)
                        r->assign_due = now; /* The first assignment was waiting for this read. */
                r->due = instant_add(
                        now, cloud_backoff(r->reading.count, RETRY_DELAY_MIN,
                                           r->confirmed ? r->interval : longest_delay(r, RETRY_DELAY_MAX)));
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

instant reconcile_usable_at(const struct reconcile_state *r)
{
        if (r->confirmed || r->accepted_in_part)
                return INSTANT_LONG_AGO;
        if (!r->accepted && !r->presumed)
                return INSTANT_NEVER;
        return r->reading.count > 0 ? INSTANT_LONG_AGO : instant_add(r->due, CONFIRMATION_WAIT);
}

bool reconcile_has_too_many_refusals(const struct reconcile_state *r)
{
        return r->writing.refusals >= REFUSALS_MAX;
}

const char *reconcile_error(const struct reconcile_state *r)
{
        return r->writing.count > 0 ? r->writing.error : r->reading.error;
}
