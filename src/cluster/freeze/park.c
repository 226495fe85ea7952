/* Keeps a frozen group on this node after its epoch has ended (park.h; docs/internals/rules.md, rule 43). */
#include "cluster/freeze/park.h"

#include "cluster/freeze/freeze.h"
#include "cluster/groups/ownership.h"
#include "cluster/groups/policies.h"

#include <assert.h>

bool park_is_possible(const struct cluster *c, uint8_t g)
{
        for (uint64_t unit = freeze_colocation_mask(c, g); unit; unit &= unit - 1) {
                const struct cluster_group *group = &c->settings->group[__builtin_ctzll(unit)];
                if (!group->freeze_timeout.us || group->unresumable || group->replicated || group->mirrors)
                        return false;
        }
        return true;
}

/* Returns the group's placement as it will be when this node has recovered and has been stable long
 * enough. */
static struct placement predict_placement_after_recovery(const struct cluster *c, uint8_t g)
{
        struct placement_query q;
        struct placement p[CLUSTER_GROUPS_MAX];
        uint8_t self = c->settings->self;

        placement_build_query(c, &q);
        q.penalty[self] = 0;
        for (uint64_t unit = freeze_colocation_mask(c, g); unit; unit &= unit - 1) {
                int member = __builtin_ctzll(unit);
                if (eligibility_lacks_prerequisite(q.eligibility[member][self]) ||
                    q.eligibility[member][self] == ELIGIBILITY_DEGRADED)
                        q.eligibility[member][self] = ELIGIBILITY_OK;
                q.stable[member] |= 1ULL << self;
        }
        placement_compute(&q, p);
        return p[g];
}

/* Returns whether the leader may still cancel the failover of the groups that are colocated with `g` (rule
 * 44). */
static bool colocated_groups_may_resume(const struct cluster *c, uint8_t g)
{
        for (uint64_t others = freeze_colocation_mask(c, g) & ~(1ULL << g); others; others &= others - 1)
                if (c->ownership[__builtin_ctzll(others)].freezing.phase != FREEZE_NONE)
                        return true;
        return false;
}

bool park_should_keep_frozen(const struct cluster *c, uint8_t g)
{
        if (!park_is_possible(c, g))
                return false;
        if (colocated_groups_may_resume(c, g))
                return true;
        struct placement p = predict_placement_after_recovery(c, g);
        const struct cluster_group *lead = &c->settings->group[p.main_group];
        if (!is_self(c, p.to))
                return false;
        if (p.reason == PLACEMENT_FAILBACK)
                return lead->policy.failback_after.us < c->settings->group[g].freeze_timeout.us;
        const struct assignment *a = group_assignment(c, g);
        return lead->policy.failback != FAILBACK_MANUAL || p.unit != 1ULL << g || (a && is_self(c, a->owner));
}

void park_begin(struct cluster *c, uint8_t g)
{
        struct group_ownership *t = &c->ownership[g];

        assert(t->freezing.phase == FREEZE_DONE && park_is_possible(c, g));
        ownership_seal_epoch(t, t->epoch);
        t->released = true;
        t->freezing.parked = t->epoch;
        ownership_set_state(c, g, OWNERSHIP_STOPPING);
        cluster_log(
                c, EVENT_GROUP_STOPPED, CODE_GROUP_FROZEN, group_name_at(c, g),
                "released by %s; the services stay frozen there, so that they need no restart when the group moves back",
                cluster_node_name(c, c->settings->self));
}

void park_stop(struct cluster *c, uint8_t g, const char *why)
{
        /* Enter OWNERSHIP_WARM first. ownership_stop_group() then keeps reporting the group as released, so
         * that no other node waits for this stop. */
        ownership_set_state(c, g, OWNERSHIP_WARM);
        ownership_stop_group(c, g, why);
}

void park_update_group(struct cluster *c, uint8_t g)
{
        const char *why = freeze_forced_stop_reason(c, g);

        if (!why && !park_should_keep_frozen(c, g))
                why = "the group is not going to move back to this node";
        if (why)
                park_stop(c, g, why);
}

void park_resume(struct cluster *c, uint8_t g)
{
        struct group_ownership *ownership = &c->ownership[g];

        restart_with_on_provider_resumed(c, g, ownership->freezing.parked, ownership->epoch);
        ownership->freezing.resuming = true;
}
