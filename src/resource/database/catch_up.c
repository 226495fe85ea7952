/* Measures how long a replica needs to apply the changes that it has received. Called from the main loop of
 * haven-data. */
#include "resource/database/catch_up.h"

/* A replica that needs longer than this to apply its backlog is reported as lagging, because a switchover
 * would be delayed by that time. */
#define ROUND_MS      2000
#define BLOCKED_MS    500 /* Before a switchover, blocking queries get this long to finish. */
#define PAUSE_MS      5
#define PAUSE_MOST_MS 100

static struct {
        pid_t server;
        struct epoch switchover;
        bool caught_up; /* The replica has caught up since `switchover` was announced. */
        bool behind;
        uint64_t goal;  /* Position at which the current round ends; 0 if there is no backlog. */
        uint64_t began; /* Start time of the current round. */
        bool late;      /* The current round was still unfinished after ROUND_MS. */
} state;

void data_unblock(struct data *d)
{
        unsigned ended = d->engine->unblock == NULL ? 0 : d->engine->unblock(d);

        if (ended > 0)
                data_event(d, "ended %u client session%s that %s the promotion of this replica", ended,
                           ended == 1 ? "" : "s", d->want.goal == DATA_LEAD ? "blocked" : "would block");
}

static void measure(const struct data *d, uint64_t now)
{
        const struct data_seen *s = &d->seen;
        bool backlog = s->applied < s->received;

        if (backlog && s->applied < state.goal) {
                state.late = now > state.began + ROUND_MS;
                state.behind |= state.late;
                return;
        }
        if (!backlog || state.goal != 0) {
                state.behind = backlog && state.late;
                state.caught_up |= !state.behind;
        }
        state.goal = backlog ? s->received : 0;
        state.began = now;
        state.late = false;
}

void data_catch_up_look(struct data *d)
{
        uint64_t now = data_now_ms();
        bool is_replica = d->is.role == DATA_ROLE_FOLLOWER;

        /* Start measuring again if the server is not a replica, was restarted, or has a new switchover
         * announced. Only a round (catch_up.h) that began after the announcement shows that the replica is
         * ready for the switchover. */
        if (!is_replica || d->seen.pid != state.server ||
            !epoch_equal(d->want.switchover, state.switchover)) {
                state.behind &= is_replica && d->seen.pid == state.server;
                state.server = d->seen.pid;
                state.switchover = d->want.switchover;
                state.caught_up = false;
                state.goal = 0;
        }
        if (!is_replica)
                return;
        if (!d->seen.silent)
                measure(d, now);
        d->is.behind = state.behind;
        d->is.caught_up = state.caught_up ? state.switchover : (struct epoch){0};
        if (!epoch_none(state.switchover) && state.goal != 0 && now > state.began + BLOCKED_MS &&
            !d->want.alone)
                data_unblock(d);
}

uint32_t data_catch_up_pause(const struct data *d, uint32_t pause)
{
        if (epoch_none(d->want.switchover) || state.caught_up || state.goal == 0)
                return pause;
        uint64_t soon = PAUSE_MS + (data_now_ms() - state.began) / 2;
        soon = soon < PAUSE_MOST_MS ? soon : PAUSE_MOST_MS;
        return soon < pause ? (uint32_t)soon : pause;
}
