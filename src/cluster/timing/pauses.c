/* Records long pauses and heartbeat gaps, and determines whether they repeat (pauses.h). */
#include "cluster/timing/pauses.h"

#include "cluster/cluster_internal.h"

#include <assert.h>
#include <string.h>

/* how long a heartbeat gap is remembered; the same as for the delays of delay_stats.h */
#define HEARTBEAT_GAP_RETENTION span_s(8 * 86400LL)

static const uint16_t timeouts_ms[LONG_TIMEOUT_STEP_COUNT] = {1000, 1500, 2000, 3000, 5000, 7000, 10000};

span pauses_round_down_timeout(span maximum)
{
        span found = SPAN_ZERO;

        for (size_t i = 0; i < LONG_TIMEOUT_STEP_COUNT && span_ms(timeouts_ms[i]).us <= maximum.us; i++)
                found = span_ms(timeouts_ms[i]);
        return found;
}

/* Returns the index in timeouts_ms[] of the shortest failure timeout that tolerates the heartbeat gap, or
 * LONG_TIMEOUT_STEP_COUNT if none does. */
static size_t timeout_index(span gap)
{
        size_t i = 0;

        for (; i < LONG_TIMEOUT_STEP_COUNT; i++) {
                span dead = span_ms(timeouts_ms[i]);
                struct timing t = timing_derive(tuning_heartbeat_interval(dead), dead);
                if (tuning_tolerates_delay(&t, span_us(gap.us + gap.us / 4)))
                        break;
        }
        return i;
}

span pauses_timeout_for_gap(span gap)
{
        size_t i = timeout_index(gap);

        return i < LONG_TIMEOUT_STEP_COUNT ? span_ms(timeouts_ms[i]) : SPAN_ZERO;
}

static void push_interruption(struct interruption *list, size_t count, span length, instant now)
{
        memmove(list + 1, list, (count - 1) * sizeof(*list));
        list[0] = (struct interruption){.end = now, .length = length};
}

static bool is_recent(const struct interruption *i, span window, instant now)
{
        return i->length.us > 0 && instant_before(now, instant_add(i->end, window));
}

void pauses_record_local_pause(struct pause_history *p, span length, instant now)
{
        if (!instant_before(instant_sub(now, length), p->own[0].end))
                push_interruption(p->own, PAUSES_REPEAT_THRESHOLD, length, now);
}

void pauses_record_heartbeat_gap(struct pause_history *p, span length, instant now)
{
        size_t i = timeout_index(length);

        if (i == LONG_TIMEOUT_STEP_COUNT || instant_before(instant_sub(now, length), p->gap_end))
                return;
        p->gap_end = now;
        push_interruption(p->gap[i], 2, length, now);
}

span pauses_repeated_gap(const struct pause_history *p, span maximum, instant now)
{
        span longest = SPAN_ZERO, second = SPAN_ZERO;

        for (size_t i = 0; i < LONG_TIMEOUT_STEP_COUNT && span_ms(timeouts_ms[i]).us <= maximum.us; i++)
                for (size_t k = 0; k < 2; k++) {
                        if (!is_recent(&p->gap[i][k], HEARTBEAT_GAP_RETENTION, now))
                                continue;
                        second = span_max(second, span_min(longest, p->gap[i][k].length));
                        longest = span_max(longest, p->gap[i][k].length);
                }
        return second;
}

struct interruption cluster_recent_pause(const struct cluster *c, size_t index)
{
        assert(index < PAUSES_REPEAT_THRESHOLD);
        return c->restarts.pauses.own[index];
}

void cluster_restore_pause(struct cluster *c, struct interruption pause)
{
        pauses_record_local_pause(&c->restarts.pauses, pause.length, pause.end);
}

span cluster_repeated_pause(const struct cluster *c, instant now)
{
        span longest = SPAN_ZERO;

        for (size_t i = 0; i < PAUSES_REPEAT_THRESHOLD; i++) {
                const struct interruption *pause = &c->restarts.pauses.own[i];
                if (!is_recent(pause, PAUSES_WINDOW, now))
                        return SPAN_ZERO;
                longest = span_max(longest, pause->length);
        }
        return longest;
}
