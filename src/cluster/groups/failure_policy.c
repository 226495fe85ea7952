/* The leader's part of the settings `on-failure` and `on-stop-failure`: what follows when a group has failed on a node.
 *
 * Every decision follows from the state that the node keeps reporting, so a new leader continues where the last one stopped. */
#include "cluster/cluster_internal.h"
#include "cluster/arbiter/fence_limit.h"
#include "cluster/groups/policies.h"

static bool has_failed_on(const struct cluster *c, uint8_t g, uint8_t node)
{
        return peer_present(c, node) && hold_on(c, node, g).state == HOLD_FAILED;
}

/* Returns whether the group has failed to stop on the node. A failure to clean up leftover resources at
 * havend's start, which has no epoch, does not count. The cleanup would fail again after the reboot, and the
 * node would be fenced at every boot. */
static bool is_stuck_on(const struct cluster *c, uint8_t g, uint8_t node)
{
        struct hold h = hold_on(c, node, g);

        return peer_present(c, node) && h.state == HOLD_STUCK && !epoch_none(h.epoch);
}

/* Returns the online voters that would remain if `node` were fenced. Nodes that are fenced or being fenced
 * are left out. */
static uint64_t remaining(const struct cluster *c, uint8_t node)
{
        uint64_t nodes = 0;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (i != node && may_have_locks(c, i) && !c->state.document.member[i].fencing &&
                    !fenced(c, i))
                        nodes |= 1ULL << i;
        return nodes;
}

/* Returns whether another node could keep running groups without `node`. */
static bool has_other_node(const struct cluster *c, uint8_t node)
{
        for (uint64_t left = remaining(c, node); left; left &= left - 1) {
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
        if (!(c->settings->fenceable & 1ULL << node) || !has_other_node(c, node))
                return false;
        bool arbiter = arbiter_kind(c) == CLUSTER_ARBITER_WEAK ||
                       (arbiter_is_strong(c) &&
                        (c->settings->arbiter_forgets || cluster_survival(c, c->now).arbiter_present));
        return __builtin_popcountll(remaining(c, node)) + arbiter >= votes_needed(c, voters_all(c));
}

bool on_failure_blames_stuck(const struct cluster *c, uint8_t g, uint8_t node)
{
        return c->settings->group[g].fences_after_stop_failure && is_stuck_on(c, g, node);
}

const char *on_failure_fence_reason(const struct cluster *c, uint8_t node)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct cluster_group *group = &c->settings->group[g];
                if (is_unmanaged_on(c, g, node))
                        continue;
                if (group->fences_after_stop_failure && is_stuck_on(c, g, node) && can_fence(c, node))
                        return "a group could not be stopped there (setting 'on-stop-failure = fence')";
                if (group->on_failure == CLUSTER_ON_FAILURE_FENCE && has_failed_on(c, g, node) &&
                    can_fence(c, node))
                        return "a group has failed there (setting 'on-failure = fence')";
        }
        return NULL;
}

bool on_failure_blocks(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return c->settings->group[g].on_failure == CLUSTER_ON_FAILURE_BLOCK && a->owner != NODE_NONE &&
               has_failed_on(c, g, a->owner) && epoch_equal(hold_on(c, a->owner, g).epoch, a->epoch);
}

/* Returns whether the failed group must stay where it is until its node has been fenced. If fencing keeps
 * failing, the group is stopped and moved in the ordinary way. */
static bool waits_for_fencing(const struct cluster *c, uint8_t g, uint8_t node)
{
        return c->settings->group[g].on_failure == CLUSTER_ON_FAILURE_FENCE && has_failed_on(c, g, node) &&
               can_fence(c, node) && c->peer[node].fencing.failures < 2 &&
               (c->peer[node].fencing.running || fenced(c, node) ||
                !cluster_fence_limit_reached(c, node, c->now));
}

bool on_failure_holds(const struct cluster *c, uint64_t unit, enum placement_reason why)
{
        for (; unit; unit &= unit - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(unit);
                const struct assignment *a = assigned(c, g);
                if (c->settings->group[g].on_failure == CLUSTER_ON_FAILURE_MOVE || a->owner == NODE_NONE)
                        continue;
                enum place p = fitness(c, g, a->owner);
                bool by_operator = why == PLACEMENT_WANTED || why == PLACEMENT_DISABLED ||
                                   why == PLACEMENT_HALTED || p == PLACE_STANDBY || p == PLACE_LEAVING;
                if ((on_failure_blocks(c, g, a) && !by_operator) || waits_for_fencing(c, g, a->owner))
                        return true;
        }
        return false;
}

void on_failure_blame(struct cluster *c, uint8_t g, uint8_t node)
{
        const struct cluster_group *group = &c->settings->group[g];
        struct member *m = &c->state.document.member[node];

        if (group->on_failure == CLUSTER_ON_FAILURE_BLOCK)
                return;
        blame(c, g, node, "failed while running on");
        if (group->on_failure != CLUSTER_ON_FAILURE_STANDBY || m->standby || !has_other_node(c, node))
                return;
        m->standby = true;
        m->standby_left = SPAN_ZERO;
        note(c, NOTE_ORDER, CODE_STANDBY_STARTED, node_name(c, node),
             "put in standby, because group %s has failed there (setting 'on-failure = standby'); 'haven online %s' ends the standby",
             group->name, node_name(c, node));
}

/* Restarts a failed group that `on-failure = block` has left on its owner. The restart is recorded as a
 * switchover from the owner to itself, so the owner stops the failed instance before it starts the new epoch
 * (rule 11). */
void on_failure_unblock(struct cluster *c, uint8_t g)
{
        struct assignment *a = document_group(&c->state.document, c->settings->group[g].id);

        if (!on_failure_blocks(c, g, a) || a->from != NODE_NONE || is_suspended(c, g))
                return;
        a->from = a->owner;
        a->from_epoch = a->epoch;
        a->epoch = next_epoch(c);
}

void on_failure_resign(struct cluster *c)
{
        bool has_successor = false;

        if (!on_failure_fence_reason(c, c->settings->self))
                return;
        for (uint64_t left = remaining(c, c->settings->self); left; left &= left - 1)
                has_successor |= !on_failure_fence_reason(c, (uint8_t)__builtin_ctzll(left));
        if (!has_successor)
                return; /* The next leader would have to resign too. */
        step_down(c, "this node must be fenced after a failure, and a leader cannot fence itself");
        c->resigned = true;
}
