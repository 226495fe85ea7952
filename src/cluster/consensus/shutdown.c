/* Clean shutdown of a node. The node first hands over its groups, then resigns if it is the leader, and
 * finally tells its peers that it has left. */
#include "cluster/cluster_internal.h"

static bool holds_nothing(const struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (c->tenure[g].hold != HOLD_NONE)
                        return false;
        return true;
}

static bool owns_nothing(const struct cluster *c)
{
        if (c->state.document.member[c->settings->self].detached)
                /* Unless the node is detaching, wait until its mark is removed, because the mark would
                 * prevent a failover. */
                return c->promise.detached;
        if (c->state.document.maintenance)
                /* In maintenance mode, the groups stay assigned to this node, because no other node takes
                 * them over. */
                return true;
        for (uint8_t g = 0; g < c->state.document.group_count; g++) {
                const struct assignment *a = &c->state.document.group[g];
                int index = group_index(c, a->group);
                if (is_self(c, a->owner) && (index < 0 || !is_suspended(c, (uint8_t)index)))
                        return false;
        }
        return true;
}

static bool somebody_stays(const struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && is_voter(c, i) && peer_counts(c, i) && !c->peer[i].is.leaving &&
                    peer_heard_within(c, i, c->timing.dead))
                        return true;
        return false;
}

void leave_settle(struct cluster *c)
{
        bool led_by_other = c->leader != NODE_NONE && !is_self(c, c->leader);
        bool detaches = c->detach.state == DETACH_EXITING;
        bool marked = c->state.document.member[c->settings->self].detached;

        if (!c->leaving || c->left || (!detaches && !holds_nothing(c)))
                return;
        /* The groups cannot fail over before the leader has removed the mark. A node that has just returned may not
         * have heard the leader yet. */
        if (marked && !detaches && !instant_reached(c->now, c->detach.give_up))
                return;
        if (c->role == ROLE_LEADER && somebody_stays(c)) {
                if (!owns_nothing(c) && leads_with_lease(c))
                        return;
                step_down(c, "havend is stopping");
                c->resigned = true;
                c->resigned_at = c->now;
                return;
        }
        /* This node's vote may be needed to elect the next leader. Wait for that election, but only for a
         * limited time. */
        if (c->role != ROLE_LEADER && somebody_stays(c)) {
                bool waited = c->resigned_at.us
                                      ? instant_reached(c->now, instant_add(c->resigned_at, c->timing.dead))
                                      : !led_by_other;
                if (!(led_by_other && owns_nothing(c)) && !waited)
                        return;
        }
        c->left = c->changed = true;
        c->todo->exit = true;
        if (detaches)
                note(c, NOTE_MEMBER, CODE_NODE_DETACHED, node_name(c, c->settings->self),
                     "detached: havend exits, and the node's groups keep running without monitoring");
        else if (marked)
                note(c, NOTE_MEMBER, CODE_SHUTDOWN_COMPLETE, node_name(c, c->settings->self),
                     "stopped all groups, but the cluster may still record this node as detached, so the groups might not fail over; start havend again, or run 'haven confirm-off %s' on another node",
                     node_name(c, c->settings->self));
        else
                note(c, NOTE_MEMBER, CODE_SHUTDOWN_COMPLETE, node_name(c, c->settings->self),
                     "stopped all groups and left the cluster");
}
