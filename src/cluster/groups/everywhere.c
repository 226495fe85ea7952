/* Groups that run on all of their nodes at once (setting `everywhere`).
 *
 * Nothing in such a group is exclusive, so it needs no lease and has no owner. The replicated state holds
 * only the effects of commands, the recorded failures and an epoch. A node starts the group under any epoch
 * that it has not sealed (ended permanently, as every stop does), and keeps a running instance under the
 * epoch in which it was started. The leader issues a new epoch when a node that has sealed the last one must
 * start the group again.
 *
 * The setting can change. The replicated state records the mode in effect (`run_mode`), and only the leader
 * changes it. A group changes to `everywhere` when all of its former owners have stopped it. It changes to a
 * single owner when every node has reported that it runs no part of the group. */
#include "cluster/cluster_internal.h"
#include "cluster/groups/keep.h"
#include "cluster/groups/policies.h"

#include "cluster/consensus/old_peers.h"
#include "cluster/placement/placement.h"
#include "cluster/placement/retry.h"

/* --- The leader --- */

static void set_run_mode(struct cluster *c, uint8_t g, enum group_run_mode spread)
{
        document_find_group(document_edit(c), c->settings->group[g].id)->run_mode = spread;
}

static bool needs_new_epoch(const struct group_report *report, const struct assignment *a)
{
        return report->state == OWNERSHIP_NONE && !report->start_failed &&
               epoch_compare(report->sealed, a->epoch) >= 0;
}

bool everywhere_may_run_on_all_nodes(const struct assignment *a)
{
        return a->run_mode != GROUP_SINGLE_OWNER ||
               (a->owner == NODE_NONE && a->from == NODE_NONE && a->unconfirmed_count == 0);
}

void everywhere_update_as_leader(struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);
        bool renew = a->run_mode != GROUP_EVERYWHERE, retry = false;

        leader_expire_failures(c, g, a);
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                enum eligibility p = eligibility_of_node(c, g, i);
                struct group_report h = cluster_group_report(c, i, g);
                retry |= p == ELIGIBILITY_RETRY && epoch_compare(h.sealed, a->epoch) >= 0;
                if (p != ELIGIBILITY_OK && p != ELIGIBILITY_DEGRADED)
                        continue;
                if (h.state == OWNERSHIP_FAILED)
                        failure_policy_apply(c, g, i);
                else if (failure_policy_fences_failed_stop(c, g, i))
                        leader_record_failure(c, g, i, "failed to stop on");
                else if (h.start_failed && h.state == OWNERSHIP_NONE &&
                         epoch_compare(h.sealed, a->epoch) >= 0)
                        leader_record_failure(c, g, i, "failed to start on");
                else
                        renew |= a->admin == GROUP_ENABLED && needs_new_epoch(&h, a);
        }
        if (retry && cluster_is_retrying_group(c, g)) {
                retry_on_attempt(c, g, a->failed);
                renew = true;
        }
        if (!renew)
                return;
        set_run_mode(c, g, GROUP_EVERYWHERE);
        everywhere_renew_epoch(c, g);
}

void everywhere_renew_epoch(struct cluster *c, uint8_t g)
{
        if (group_assignment(c, g)->run_mode != GROUP_EVERYWHERE)
                return; /* The group does not run everywhere at present, so its epoch must not change here. */
        struct epoch epoch = leader_next_epoch(c);
        document_find_group(&c->state.document, c->settings->group[g].id)->epoch = epoch;
}

/* --- Changing from `everywhere` to a single owner --- */

/* Returns whether the node might still run the group, or start it again. A node starts an `everywhere` group
 * on its own at boot, even without contact to the cluster. Each node must therefore have saved the version
 * that forbids new starts, and must report that it runs no part of the group.
 *
 * It is not enough that a node is off, because it may be powered on again. The exception is a node that has
 * been removed from the configuration and is confirmed to be off. */
static bool may_still_run_on(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct peer *p = &c->peer[node];
        enum ownership_state hold = cluster_group_report(c, node, g).state;

        if (is_self(c, node))
                return hold > OWNERSHIP_WARM ||
                       version_compare(c->saved_version, c->state.document.version) < 0;
        if (!peer_is_online(c, node))
                return !(fencing_is_node_off(c, node) && c->settings->vacant & 1ULL << node);
        return version_compare(p->status.newest, c->state.document.version) < 0 ||
               (c->facts[g][node].configured && hold > OWNERSHIP_WARM);
}

uint8_t everywhere_find_running_node(const struct cluster *c, uint8_t g)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (may_still_run_on(c, g, i))
                        return i;
        return NODE_NONE;
}

void everywhere_switch_to_one_owner(struct cluster *c, uint8_t g)
{
        const char *name = c->settings->group[g].name;

        if (group_assignment(c, g)->run_mode == GROUP_EVERYWHERE) {
                set_run_mode(c, g, GROUP_CHANGING_TO_SINGLE_OWNER);
                cluster_log(
                        c, EVENT_GROUP_BLOCKED, CODE_LEAVING_EVERYWHERE, name,
                        "no longer configured to run on all its nodes (setting 'everywhere'); the group will start on a single node after all nodes have confirmed that they stopped it");
        } else if (!c->edited && everywhere_find_running_node(c, g) == NODE_NONE) {
                set_run_mode(c, g, GROUP_SINGLE_OWNER);
                cluster_log(
                        c, EVENT_TRACE, CODE_NONE, name,
                        "every node has stopped the group; because 'everywhere' is no longer set, the group now runs on one node at a time");
        }
}

/* --- This node --- */

static bool should_run_here(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct cluster_group *group = &c->settings->group[g];
        uint8_t self = c->settings->self;

        if (a->run_mode != GROUP_EVERYWHERE || !is_in_node_list(group, self) || c->leaving)
                return false;
        if (member_is_unmanaged(&c->state.document.member[self]) || maintenance_is_suspended(c, g))
                return c->ownership[g].state != OWNERSHIP_NONE;
        if (c->state.document.member[self].standby ||
            placement_stopped_groups(c->settings, &c->state.document) & 1ULL << g ||
            eligibility_any_group_failed(c, group->with_everywhere, self))
                return false;
        /* All nodes with a failure record retry together. instances_may_run_here() then stops the surplus. */
        if (retry_is_node_marked_failed(c, g, a, self))
                return c->ownership[g].state == OWNERSHIP_NONE && !c->state.document.maintenance &&
                       retry_needs_failed_instances(c, g);
        return instances_may_run_here(c, g);
}

/* Returns whether the group may stop on this node now. Otherwise it must wait until the groups that depend on
 * it have stopped. If an operator has stopped the group, it waits for the dependents on all nodes; otherwise
 * it waits for those on this node.
 *
 * There is no wait in these cases:
 *  - The instance has failed. A dependent that keeps running would prevent its restart forever.
 *  - The group is changing to a single owner.
 *  - The group has the setting `instances`, and no operator has stopped it. Dependents can use any instance. */
static bool may_stop(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        if (c->ownership[g].state == OWNERSHIP_FAILED || !a || a->run_mode != GROUP_EVERYWHERE)
                return true;
        return !keep_needs_instance(c, g) &&
               ((c->settings->group[g].policy.instances && a->admin == GROUP_ENABLED) ||
                !start_order_has_active_dependent(c, g, a->admin == GROUP_ENABLED));
}

void everywhere_update_local_state(struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);
        struct group_ownership *ownership = &c->ownership[g];
        bool wanted = a && should_run_here(c, g, a);

        switch (ownership->state) {
        case OWNERSHIP_NONE:
                if (wanted && epoch_compare(a->epoch, ownership->sealed) > 0 &&
                    !start_order_pending_dependency(c, g) && !old_peers_must_wait(c))
                        ownership_start_group(c, g, a->epoch);
                if (!a || a->run_mode != GROUP_SINGLE_OWNER)
                        return;
                ownership_mark_unheld_epochs_ended(c, g, a);
                ownership_decline_assignment(c, g);
                return;
        case OWNERSHIP_STARTING:
        case OWNERSHIP_STARTED:
        case OWNERSHIP_FAILED:
                if (!wanted && may_stop(c, g, a))
                        ownership_stop_group(c, g, "the group should no longer run on this node");
                else
                        restart_with_stop_if_needed(c, g);
                return;
        case OWNERSHIP_STOP_FAILED: ownership_retry_stop(c, g); return;
        case OWNERSHIP_WARM: /* This node was the target of a switchover under the previous configuration. */
                ownership_stop_group(
                        c, g, "the group is now configured to run on all its nodes (setting 'everywhere')");
                return;
        case OWNERSHIP_STOPPING: return;
        }
}
