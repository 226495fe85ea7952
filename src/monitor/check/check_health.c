/* The rise and fall logic of the health checks. haven-checker applies it after each probe. */
#include "monitor/check/check_health.h"

#include <assert.h>

static const char *const state_name[VERDICT_STATES] = {"unknown", "up", "down"};

struct verdict verdict_new(instant now)
{
        return (struct verdict){.state = VERDICT_UNKNOWN, .since = now};
}

/* Returns true if there are at least `run` results, and the latest `run` all equal `works`. */
static bool history_ends_in(const struct verdict *v, int run, bool works)
{
        uint64_t mask = run == VERDICT_RUN_MAX ? UINT64_MAX : (UINT64_C(1) << run) - 1;

        return v->known >= run && (v->history & mask) == (works ? mask : 0);
}

static enum verdict_state next_state(const struct verdict *v, int rise, int fall)
{
        if (v->blind >= fall)
                return VERDICT_UNKNOWN;
        if (v->blind > 0)
                return v->state;
        if (history_ends_in(v, rise, true))
                return VERDICT_UP;
        if (history_ends_in(v, fall, false))
                return VERDICT_DOWN;
        return v->state;
}

bool verdict_step(struct verdict *v, int rise, int fall, enum finding finding, instant now)
{
        enum verdict_state next;

        assert(rise >= 1 && rise <= VERDICT_RUN_MAX);
        assert(fall >= 1 && fall <= VERDICT_RUN_MAX);
        if (finding == FINDING_NONE) {
                if (v->blind < VERDICT_RUN_MAX)
                        v->blind++;
        } else {
                v->blind = 0;
                v->history = v->history << 1 | (finding == FINDING_WORKS);
                if (v->known < VERDICT_RUN_MAX)
                        v->known++;
        }
        next = next_state(v, rise, fall);
        if (next == v->state)
                return false;
        if (next == VERDICT_UNKNOWN)
                /* Discard the history. The service could not be probed for a while, so the earlier results
                 * say nothing about its current state. */
                v->known = 0;
        v->state = next;
        v->since = now;
        return true;
}

const char *verdict_name(enum verdict_state state)
{
        assert(state < VERDICT_STATES);
        return state_name[state];
}
