/* Finds the replicas whose disks slow the primary down (replication rule K17). The owner treats such a replica as one
 * that does not respond, so the set changes by rules K1 and K2, and this file has no part in safety. */
#include "cluster/cluster_internal.h"

#include <sys/param.h>

/* A disk is slow if a write takes this many times as long as on the primary, and also longer than any healthy disk needs. */
static constexpr int SLOW_RATIO = 10;
static constexpr uint64_t SLOW_TIME_MS = 100;
/* A replica that is catching up loads its own disk. */
static constexpr uint64_t SLOW_TIME_WHILE_CATCHING_UP_MS = 1000;
#define CONFIRMATION_TIME span_s(5)
/* A disk that is slow only under load seems to recover whenever its replica has left the set. Each such relapse therefore
 * doubles the time that a recovery must last, up to about 20 minutes. */
#define RECOVERY_TIME span_s(10)
static constexpr int RELAPSES_MAX = 7;
#define RELAPSES_RESET_AFTER span_s(600)

static bool measures_slow(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct group_replication *k = &c->replication[g];
        uint64_t limit = MAX((uint64_t)SLOW_RATIO * k->write_ms, SLOW_TIME_MS);

        if (k->slow.nodes & node_bit(node))
                limit /= 2;
        else if (!(k->request.requested & node_bit(node)))
                limit = MAX(limit, SLOW_TIME_WHILE_CATCHING_UP_MS);
        return c->facts[g][node].replica.write_ms >= limit;
}

static void change_verdict(struct slow_replicas *s, uint8_t node, instant now)
{
        bool is_relapse = s->recovered_at.us != 0 &&
                          instant_before(now, instant_add(s->recovered_at, RELAPSES_RESET_AFTER));

        if (s->nodes & node_bit(node))
                s->recovered_at = now;
        else
                s->relapses = is_relapse ? MIN(s->relapses + 1, RELAPSES_MAX) : 0;
        s->nodes ^= node_bit(node);
        s->confirmed_at[node] = now;
}

static void judge_replica(struct cluster *c, uint8_t g, uint8_t node)
{
        struct slow_replicas *s = &c->replication[g].slow;

        if (c->replication[g].write_ms == 0 || c->facts[g][node].replica.write_ms == 0 ||
            !peer_is_online(c, node)) {
                s->nodes &= ~node_bit(node);
                s->confirmed_at[node] = c->now;
                return;
        }
        bool was_slow = s->nodes & node_bit(node);
        span patience = was_slow ? span_multiply(RECOVERY_TIME, 1 << s->relapses) : CONFIRMATION_TIME;
        if (measures_slow(c, g, node) == was_slow || s->confirmed_at[node].us == 0)
                s->confirmed_at[node] = c->now;
        else if (instant_reached(c->now, instant_add(s->confirmed_at[node], patience)))
                change_verdict(s, node, c->now);
}

uint64_t slow_replicas_update(struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        const struct group_replication *k = &c->replication[g];

        for (uint64_t left = group_node_mask(c, g) & ~group->asynchronous & ~node_bit(c->settings->self);
             left; left &= left - 1)
                judge_replica(c, g, (uint8_t)__builtin_ctzll(left));
        /* In strict mode, slow commits are better than none. */
        uint64_t others = k->report.responsive & ~k->slow.nodes & ~group->asynchronous;
        return group->strict && !others ? 0 : k->slow.nodes;
}
