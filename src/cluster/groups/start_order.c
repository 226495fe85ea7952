/* Start and stop order of groups (setting `after`): a dependent group starts after the groups that it depends
 * on, and stops before them. The functions in this file only delay starts and stops, and never cause one. The
 * order applies to the resources that run on only one node at a time. Warm services, which may also run on a
 * standby node, can start earlier and stop later. */
#include "cluster/cluster_internal.h"
#include "cluster/groups/policies.h"

static bool is_started_on(const struct cluster *c, uint8_t node, uint8_t g)
{
        struct group_report h = cluster_group_report(c, node, g);

        return peer_is_online(c, node) && h.state == OWNERSHIP_STARTED && h.migration != MIGRATION_SENDING &&
               h.migration != MIGRATION_SENT;
}

bool start_order_needs_local_instance(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        const struct assignment *a = group_assignment(c, g);
        uint8_t self = c->settings->self;

        return group->everywhere && !group->policy.instances && is_in_node_list(group, self) &&
               !(a && a->failed & 1ULL << self);
}

static bool is_started(const struct cluster *c, uint8_t g)
{
        if (start_order_needs_local_instance(c, g))
                return is_started_on(c, c->settings->self, g);
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (is_started_on(c, i, g))
                        return true;
        return false;
}

/* Returns whether a detached node has left the group running. A node detaches only while the groups that it
 * owns are started. The result is false for a group with `instances`: the detached node may not have had an
 * instance, and if it had one, another node starts an instance in its place. */
static bool is_running_detached(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);
        const struct cluster_group *group = &c->settings->group[g];

        if (!a || a->admin == GROUP_DISABLED || group->policy.instances ||
            start_order_needs_local_instance(c, g))
                return false;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (detach_is_group_state_unknown(c, g, i, c->now) && !(a->failed & 1ULL << i) &&
                    !(group->everywhere && c->state.document.member[i].standby))
                        return true;
        return false;
}

const struct cluster_group *start_order_pending_dependency(const struct cluster *c, uint8_t g)
{
        for (uint64_t after = c->settings->group[g].after; after; after &= after - 1) {
                uint8_t first = (uint8_t)__builtin_ctzll(after);
                if (is_running_detached(c, first))
                        continue;
                if (!is_started(c, first) || (c->settings->group[g].restart_with & 1ULL << first &&
                                              !restart_with_is_provider_ready(c, first)))
                        return &c->settings->group[first];
        }
        return nullptr;
}

static bool is_held_state(enum ownership_state h)
{
        return h >= OWNERSHIP_STARTING;
}

bool start_order_has_active_dependent(const struct cluster *c, uint8_t g, bool here)
{
        for (uint8_t o = 0; o < c->settings->group_count; o++) {
                if (!(c->settings->group[o].after & 1ULL << g))
                        continue;
                if (is_held_state(ownership_build_report(c, o).state))
                        return true;
                for (uint8_t i = 0; !here && i < c->settings->node_count; i++)
                        if (!is_self(c, i) && peer_is_online(c, i) &&
                            is_held_state(peer_group_report(c, i, o)->state))
                                return true;
        }
        return false;
}
