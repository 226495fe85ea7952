/* The leader's part of the settings `on-failure` and `on-stop-failure`: what follows when a group has failed
 * on a node.
 *
 * Every decision follows from the state that the node keeps reporting, so a new leader continues where the
 * last one stopped. */
#include "cluster/arbiter/fence_limit.h"
#include "cluster/cluster_internal.h"
#include "cluster/groups/policies.h"

static bool has_failed_on(const struct cluster *c, uint8_t g, uint8_t node)
{
        return peer_is_online(c, node) && cluster_group_report(c, node, g).state == OWNERSHIP_FAILED;
}

/* Returns whether the group has failed to stop on the node. A failure to clean up leftover resources at
 * havend's start, which has no epoch, does not count. The cleanup would fail again after the reboot, and the
 * node would be fenced at every boot. */
static bool has_failed_to_stop_on(const struct cluster *c, uint8_t g, uint8_t node)
{
        struct group_report h = cluster_group_report(c, node, g);

        return peer_is_online(c, node) && h.state == OWNERSHIP_STOP_FAILED && !epoch_is_none(h.epoch);
}

/* Returns the online voters that would remain if `node` were fenced. Nodes that are fenced or being fenced
 * are left out. */
static uint64_t remaining_voters(const struct cluster *c, uint8_t node)
{
        uint64_t nodes = 0;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (i != node && eligibility_allows_locks(c, i) && !c->state.document.member[i].fencing &&
                    !fencing_is_node_off(c, i))
                        nodes |= 1ULL << i;
        return nodes;
}

/* Returns whether another node could keep running groups without `node`. */
static bool other_node_can_run_groups(const struct cluster *c, uint8_t node)
{
        for (uint64_t left = remaining_voters(c, node); left; left &= left - 1) {
                const struct member *m = &c->state.document.member[__builtin_ctzll(left)];
                if (!m->standby && !member_is_unmanaged(m))
                        return true;
        }
        return false;
}

/* Returns whether the node can be fenced without losing the quorum. A weak arbiter and the arbiter `fence`
 * vote in place of the fenced node. */
static bool can_fence(const struct cluster *c, uint8_t node)
{
        if (!(c->settings->fenceable & 1ULL << node) || !other_node_can_run_groups(c, node))
                return false;
        bool arbiter = arbiter_active_type(c) == CLUSTER_ARBITER_WEAK ||
                       (arbiter_is_strong(c) &&
                        (c->settings->arbiter_stateless || cluster_quorum_status(c, c->now).arbiter_present));
        return __builtin_popcountll(remaining_voters(c, node)) + arbiter >=
               voters_quorum_size(c, voters_all(c));
}

bool failure_policy_fences_failed_stop(const struct cluster *c, uint8_t g, uint8_t node)
{
        return c->settings->group[g].policy.on_stop_failure == STOP_FAILURE_FENCE &&
               has_failed_to_stop_on(c, g, node);
}

const char *failure_policy_fence_reason(const struct cluster *c, uint8_t node)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct cluster_group *group = &c->settings->group[g];
                if (maintenance_is_unmanaged_on(c, g, node))
                        continue;
                if (group->policy.on_stop_failure == STOP_FAILURE_FENCE &&
                    has_failed_to_stop_on(c, g, node) && can_fence(c, node))
                        return "a group could not be stopped there (setting 'on-stop-failure = fence')";
                if (group->policy.on_failure == ON_FAILURE_FENCE && has_failed_on(c, g, node) &&
                    !cluster_group_report(c, node, g).repair && can_fence(c, node))
                        return "a group has failed there (setting 'on-failure = fence')";
        }
        return nullptr;
}

bool failure_policy_blocks_group(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return (c->settings->group[g].policy.on_failure == ON_FAILURE_BLOCK || a->repair) &&
               a->owner != NODE_NONE && has_failed_on(c, g, a->owner) &&
               epoch_equal(cluster_group_report(c, a->owner, g).epoch, a->epoch);
}

/* Returns whether the failed group must stay where it is until its node has been fenced. If fencing keeps
 * failing, the group is stopped and moved in the ordinary way. */
static bool waits_for_fencing(const struct cluster *c, uint8_t g, uint8_t node)
{
        return c->settings->group[g].policy.on_failure == ON_FAILURE_FENCE && has_failed_on(c, g, node) &&
               !cluster_group_report(c, node, g).repair && can_fence(c, node) &&
               c->peer[node].fencing.failures < 2 &&
               (c->peer[node].fencing.running || fencing_is_node_off(c, node) ||
                !cluster_fence_limit_reached(c, node, c->now));
}

bool failure_policy_forbids_move(const struct cluster *c, uint64_t unit, enum placement_reason why)
{
        for (; unit; unit &= unit - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(unit);
                const struct assignment *a = group_assignment(c, g);
                if (a->owner == NODE_NONE)
                        continue;
                enum eligibility p = eligibility_of_node(c, g, a->owner);
                bool by_operator = why == PLACEMENT_MANUAL_MOVE || why == PLACEMENT_DISABLED ||
                                   why == PLACEMENT_DEPENDENCY_STOPPED || p == ELIGIBILITY_STANDBY ||
                                   p == ELIGIBILITY_LEAVING;
                if ((failure_policy_blocks_group(c, g, a) && !by_operator) ||
                    waits_for_fencing(c, g, a->owner))
                        return true;
        }
        return false;
}

void failure_policy_apply(struct cluster *c, uint8_t g, uint8_t node)
{
        const struct cluster_group *group = &c->settings->group[g];
        struct member *m = &c->state.document.member[node];

        if (group->policy.on_failure == ON_FAILURE_BLOCK || cluster_group_report(c, node, g).repair)
                return;
        leader_record_failure(c, g, node, "failed while running on");
        if (group->policy.on_failure != ON_FAILURE_STANDBY || m->standby ||
            !other_node_can_run_groups(c, node))
                return;
        m->standby = true;
        m->standby_left = SPAN_ZERO;
        cluster_log(
                c, EVENT_COMMAND, CODE_STANDBY_STARTED, cluster_node_name(c, node),
                "put in standby, because group %s has failed there (setting 'on-failure = standby'); 'haven online %s' ends the standby",
                group->name, cluster_node_name(c, node));
}

/* Restarts a failed group that `on-failure = block` has left on its owner. The restart is recorded as a
 * switchover from the owner to itself, so the owner stops the failed instance before it starts the new epoch
 * (rule 11). */
void failure_policy_unblock_group(struct cluster *c, uint8_t g)
{
        struct assignment *a = document_find_group(&c->state.document, c->settings->group[g].id);

        if (!failure_policy_blocks_group(c, g, a) || a->from != NODE_NONE || maintenance_is_suspended(c, g))
                return;
        a->from = a->owner;
        a->from_epoch = a->epoch;
        a->epoch = leader_next_epoch(c);
}

void failure_policy_resign_if_needed(struct cluster *c)
{
        bool has_successor = false;

        if (!failure_policy_fence_reason(c, c->settings->self))
                return;
        for (uint64_t left = remaining_voters(c, c->settings->self); left; left &= left - 1)
                has_successor |= !failure_policy_fence_reason(c, (uint8_t)__builtin_ctzll(left));
        if (!has_successor)
                return; /* The next leader would have to resign too. */
        election_step_down(c, "this node must be fenced after a failure, and a leader cannot fence itself");
        c->resigned = true;
}
