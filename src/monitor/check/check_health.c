/* Decides when consecutive probe results make a health check up or down (settings `rise` and `fall`).
 * haven-checker applies this after each probe. */
#include "monitor/check/check_health.h"

#include <assert.h>

static const char *const state_names[CHECK_STATE_COUNT] = {"unknown", "up", "down"};

struct check_health check_health_new(instant now)
{
        return (struct check_health){.state = CHECK_STATE_UNKNOWN, .since = now};
}

/* Returns true if the last `run` probes all succeeded (if `works` is true) or all failed (if it is false).
 * Returns false if fewer results have been recorded. */
static bool last_results_all_equal(const struct check_health *health, int run, bool works)
{
        uint64_t mask = run == CHECK_HISTORY_MAX ? UINT64_MAX : (UINT64_C(1) << run) - 1;

        return health->history_length >= run && (health->history & mask) == (works ? mask : 0);
}

static enum check_state next_state(const struct check_health *health, int rise, int fall)
{
        if (health->inconclusive_count >= fall)
                return CHECK_STATE_UNKNOWN;
        if (health->inconclusive_count > 0)
                return health->state;
        if (last_results_all_equal(health, rise, true))
                return CHECK_STATE_UP;
        if (last_results_all_equal(health, fall, false))
                return CHECK_STATE_DOWN;
        return health->state;
}

bool check_health_update(struct check_health *health, int rise, int fall, enum probe_status finding,
                         instant now)
{
        enum check_state next;

        assert(rise >= 1 && rise <= CHECK_HISTORY_MAX);
        assert(fall >= 1 && fall <= CHECK_HISTORY_MAX);
        if (finding == PROBE_INCONCLUSIVE) {
                if (health->inconclusive_count < CHECK_HISTORY_MAX)
                        health->inconclusive_count++;
        } else {
                health->inconclusive_count = 0;
                health->history = health->history << 1 | (finding == PROBE_SUCCEEDED);
                if (health->history_length < CHECK_HISTORY_MAX)
                        health->history_length++;
        }
        next = next_state(health, rise, fall);
        if (next == health->state)
                return false;
        if (next == CHECK_STATE_UNKNOWN)
                /* Discard the history. The service could not be probed for a while, so the earlier results
                 * say nothing about its current state. */
                health->history_length = 0;
        health->state = next;
        health->since = now;
        return true;
}

const char *check_state_name(enum check_state state)
{
        assert(state < CHECK_STATE_COUNT);
        return state_names[state];
}
