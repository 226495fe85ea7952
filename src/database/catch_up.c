/* Measures how long a replica needs to apply the changes that it has received. Called from the main loop of
 * haven-data. */
#include "database/catch_up.h"

/* A replica that needs longer than this to apply its backlog is reported as lagging, because a switchover
 * would be delayed by that time. */
#define LAG_THRESHOLD_MS 2000
/* Before a switchover, queries that keep the replica from applying changes get this long to finish before
 * they are killed. */
#define BLOCKING_QUERY_GRACE_MS 500
#define POLL_DELAY_MIN_MS       5
#define POLL_DELAY_MAX_MS       100

static struct {
        pid_t server;
        struct epoch switchover;
        bool caught_up; /* The replica has caught up since `switchover` was announced. */
        bool behind;
        /* The position that the replica had received when the current lag measurement began. The measurement
         * ends when that position is applied. 0 if there is no backlog. */
        uint64_t goal;
        uint64_t began; /* When the current lag measurement began, in milliseconds. */
        bool late; /* The replica has needed more than LAG_THRESHOLD_MS in the current lag measurement. */
} catch_up;

void data_kill_blocking_sessions(struct data_context *d)
{
        unsigned ended =
                d->engine->kill_blocking_sessions == nullptr ? 0 : d->engine->kill_blocking_sessions(d);

        if (ended > 0)
                data_log_event(d, "ended %u client session%s that %s the promotion of this replica", ended,
                               ended == 1 ? "" : "s",
                               d->desired.goal == DATA_GOAL_PRIMARY ? "blocked" : "would block");
}

static void measure_apply_lag(const struct data_context *d, uint64_t now)
{
        const struct data_inspection *s = &d->inspection;
        bool backlog = s->applied < s->received;

        if (backlog && s->applied < catch_up.goal) {
                catch_up.late = now > catch_up.began + LAG_THRESHOLD_MS;
                catch_up.behind |= catch_up.late;
                return;
        }
        if (!backlog || catch_up.goal != 0) {
                catch_up.behind = backlog && catch_up.late;
                catch_up.caught_up |= !catch_up.behind;
        }
        catch_up.goal = backlog ? s->received : 0;
        catch_up.began = now;
        catch_up.late = false;
}

void data_catch_up_check_replica(struct data_context *d)
{
        uint64_t now = data_now_ms();
        bool is_replica = d->observed.role == DATA_ROLE_REPLICA;

        /* Restart the lag measurement if the server is not a replica, if it was restarted, or if a new
         * switchover has been announced. Only a measurement that began after the announcement shows that the
         * replica is ready for the switchover. */
        if (!is_replica || d->inspection.pid != catch_up.server ||
            !epoch_equal(d->desired.switchover, catch_up.switchover)) {
                catch_up.behind &= is_replica && d->inspection.pid == catch_up.server;
                catch_up.server = d->inspection.pid;
                catch_up.switchover = d->desired.switchover;
                catch_up.caught_up = false;
                catch_up.goal = 0;
        }
        if (!is_replica)
                return;
        if (!d->inspection.unresponsive)
                measure_apply_lag(d, now);
        /* A backlog can build up while a switchover waits for the slots, so only a later measurement counts. */
        if (d->observed.awaits_slots)
                catch_up.caught_up = false;
        d->observed.behind = catch_up.behind;
        d->observed.caught_up = catch_up.caught_up ? catch_up.switchover : (struct epoch){0};
        /* A lock that would block the promotion must end before the primary stops. */
        bool becomes_ready = catch_up.caught_up && !epoch_equal(d->observed.caught_up, d->previous.caught_up);
        bool is_late = catch_up.goal != 0 && now > catch_up.began + BLOCKING_QUERY_GRACE_MS;
        if (!epoch_is_none(catch_up.switchover) && (becomes_ready || is_late) && !d->desired.alone)
                data_kill_blocking_sessions(d);
}

uint32_t data_catch_up_poll_delay(const struct data_context *d, uint32_t pause)
{
        if (epoch_is_none(d->desired.switchover) || catch_up.caught_up || catch_up.goal == 0)
                return pause;
        uint64_t soon = POLL_DELAY_MIN_MS + (data_now_ms() - catch_up.began) / 2;
        soon = soon < POLL_DELAY_MAX_MS ? soon : POLL_DELAY_MAX_MS;
        return soon < pause ? (uint32_t)soon : pause;
}
