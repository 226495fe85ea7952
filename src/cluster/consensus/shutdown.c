/* Clean shutdown of a node. The node first hands over its groups, then resigns if it is the leader, and
 * finally tells its peers that it has left. */
#include "cluster/cluster_internal.h"

bool all_local_groups_stopped(const struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (c->ownership[g].state != OWNERSHIP_NONE)
                        return false;
        return true;
}

static bool has_no_groups_to_hand_over(const struct cluster *c)
{
        if (c->state.document.member[c->settings->self].detached)
                /* Unless the node is detaching, wait until the leader has cleared its `detached` flag in the
                 * replicated state, because that flag would prevent a failover. */
                return c->shared.detached;
        if (c->state.document.maintenance)
                /* In maintenance mode, the groups stay assigned to this node, because no other node takes
                 * them over. */
                return true;
        for (uint8_t g = 0; g < c->state.document.group_count; g++) {
                const struct assignment *a = &c->state.document.group[g];
                int index = cluster_group_index(c, a->group);
                if (is_self(c, a->owner) && (index < 0 || !maintenance_is_suspended(c, (uint8_t)index)))
                        return false;
        }
        return true;
}

static bool has_remaining_voter(const struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && is_voter(c, i) && peer_is_valid_voter(c, i) &&
                    !c->peer[i].status.leaving && peer_heard_within(c, i, c->timing.dead))
                        return true;
        return false;
}

void cluster_advance_shutdown(struct cluster *c)
{
        bool led_by_other = c->leader != NODE_NONE && !is_self(c, c->leader);
        bool detaches = c->detach.state == DETACH_EXITING;
        bool marked = c->state.document.member[c->settings->self].detached;

        if (!c->leaving || c->left || (!detaches && !all_local_groups_stopped(c)))
                return;
        /* The groups cannot fail over before the leader has cleared this node's `detached` flag in the
         * replicated state. Wait for that, because a node whose havend has just restarted may not have heard
         * from the leader yet. */
        if (marked && !detaches && !instant_reached(c->now, c->detach.deadline))
                return;
        if (c->role == ROLE_LEADER && has_remaining_voter(c)) {
                if (!has_no_groups_to_hand_over(c) && cluster_is_leader_with_lease(c))
                        return;
                election_step_down(c, "havend is stopping");
                c->resigned = true;
                c->resigned_at = c->now;
                return;
        }
        /* This node's vote may be needed to elect the next leader. Wait for that election, but only for a
         * limited time. */
        if (c->role != ROLE_LEADER && has_remaining_voter(c)) {
                bool waited = c->resigned_at.us
                                      ? instant_reached(c->now, instant_add(c->resigned_at, c->timing.dead))
                                      : !led_by_other;
                if (!(led_by_other && has_no_groups_to_hand_over(c)) && !waited)
                        return;
        }
        c->left = c->changed = true;
        c->output->exit = true;
        if (detaches)
                cluster_log(c, EVENT_MEMBER, CODE_NODE_DETACHED, cluster_node_name(c, c->settings->self),
                            "detached: havend exits, and the node's groups keep running without monitoring");
        else if (marked)
                cluster_log(
                        c, EVENT_MEMBER, CODE_SHUTDOWN_COMPLETE, cluster_node_name(c, c->settings->self),
                        "stopped all groups, but the cluster may still record this node as detached, so the groups might not fail over; start havend again, or run 'haven confirm-off %s' on another node",
                        cluster_node_name(c, c->settings->self));
        else
                cluster_log(c, EVENT_MEMBER, CODE_SHUTDOWN_COMPLETE, cluster_node_name(c, c->settings->self),
                            "stopped all groups and left the cluster");
}
