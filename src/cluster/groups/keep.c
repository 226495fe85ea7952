/* Kept connections (keep.h). A keeper is in OWNERSHIP_STOPPING and has released the group, so the other rules
 * see an ordinary stop of warm services. */
#include "cluster/groups/keep.h"

static bool may_keep(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);

        return c->settings->group[g].policy.keep_connections.us > 0 && cluster_has_lease(c, c->now) &&
               !c->leaving && a && a->admin == GROUP_ENABLED;
}

bool keep_is_allowed(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct group_ownership *ownership = &c->ownership[g];

        return may_keep(c, g) && ownership->state == OWNERSHIP_STARTED && !ownership->not_ready &&
               a->owner != NODE_NONE && !is_self(c, a->owner);
}

void keep_update_group(struct cluster *c, uint8_t g)
{
        struct group_ownership *ownership = &c->ownership[g];

        if (ownership->kept == 0 || may_keep(c, g))
                return;
        ownership->kept = 0;
        c->changed = true;
        cluster_add_action(c, ACTION_STOP, g, ownership->epoch, false);
}

bool keep_needs_instance(const struct cluster *c, uint8_t g)
{
        if (!c->state.document.member[c->settings->self].standby ||
            group_assignment(c, g)->admin != GROUP_ENABLED)
                return false;
        for (uint8_t o = 0; o < c->settings->group_count; o++) {
                const struct cluster_group *other = &c->settings->group[o];
                if ((other->with_everywhere | other->after) & 1ULL << g && may_keep(c, o) &&
                    c->ownership[o].state >= OWNERSHIP_STARTING && !maintenance_is_suspended(c, o))
                        return true;
        }
        return false;
}

uint32_t cluster_kept_connections(const struct cluster *c, uint8_t group, uint8_t node)
{
        return peer_is_online(c, node) ? cluster_group_report(c, node, group).kept : 0;
}
