/* Decides whether the leader waits for an unreachable owner beyond the end of that owner's lease. Waiting is
 * always safe; it only trades the speed of a failover against needless restarts. */
#include "cluster/freeze/freeze.h"

/* The number of heartbeat intervals within which a running node is heard after a disturbance has ended. */
#define RECONNECT_HEARTBEATS 3

/* Delays failovers briefly after this node has regained its own lease. The disturbance may then have affected
 * the whole cluster, and an unreachable owner may be about to return. The delay is no longer than the time
 * for which this node had no lease, which is normally zero when only the owner has failed. There is no delay
 * with the fence arbiter, which has powered the owner off by then. */
void failover_delay_track_lease(struct cluster *c)
{
        if (!instant_before(c->now, c->shared.lease_end)) {
                c->lease_lost_at = c->shared.lease_end;
                return;
        }
        if (c->lease_lost_at.us != 0 && !c->settings->arbiter_stateless)
                c->reconnect_until = instant_add(
                        c->now, span_min(span_between(c->lease_lost_at, c->now),
                                         span_multiply(c->timing.heartbeat, RECONNECT_HEARTBEATS)));
        c->lease_lost_at = INSTANT_LONG_AGO;
}

instant failover_delay_end(const struct cluster *c, uint8_t g, uint8_t owner)
{
        span delay = SPAN_ZERO;

        for (uint64_t unit = c->settings->group[g].with | 1ULL << g; unit; unit &= unit - 1)
                delay = span_max(delay, c->settings->group[__builtin_ctzll(unit)].policy.failover_delay);
        if (delay.us == 0 || fencing_is_node_off(c, owner))
                return INSTANT_LONG_AGO;
        return instant_add(instant_max(c->peer[owner].heard, c->started), delay);
}

bool failover_is_delayed(const struct cluster *c, uint8_t g, uint8_t owner)
{
        if (instant_before(c->now, c->reconnect_until) && c->settings->group[g].freeze_timeout.us &&
            freeze_is_supported(c))
                return true;
        return instant_before(c->now, failover_delay_end(c, g, owner));
}
