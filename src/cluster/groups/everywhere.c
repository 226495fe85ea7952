/* Groups that run on all of their nodes at once (setting `everywhere`).
 *
 * Nothing in such a group is exclusive, so it needs no lease and has no owner. The replicated state holds
 * only the effects of commands, the recorded failures and an epoch. A node starts the group under any epoch
 * that it has not sealed, and keeps a running instance under the epoch in which it was started. The leader
 * issues a new epoch when a node that has sealed the last one must start the group again.
 *
 * The setting can change. The replicated state records the mode in effect (`spread`), and only the leader
 * changes it. A group changes to `everywhere` when all of its former owners have stopped it. It changes to a
 * single owner when every node has reported that it runs no part of the group. */
#include "cluster/cluster_internal.h"
#include "cluster/groups/policies.h"

#include "cluster/placement/placement.h"

/* --- The leader --- */

static void spread(struct cluster *c, uint8_t g, enum group_spread spread)
{
        document_group(document_edit(c), c->settings->group[g].id)->spread = spread;
}

static bool starts_again(const struct hold *h, const struct assignment *a)
{
        return h->state == HOLD_NONE && !h->start_failed && epoch_compare(h->sealed, a->epoch) >= 0;
}

bool everywhere_may_begin(const struct assignment *a)
{
        return a->spread != GROUP_ON_ONE ||
               (a->owner == NODE_NONE && a->from == NODE_NONE && a->debt_count == 0);
}

void everywhere_govern(struct cluster *c, uint8_t g)
{
        const struct assignment *a = assigned(c, g);
        bool renew = a->spread != GROUP_EVERYWHERE;

        forgive(c, g, a);
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                enum place p = fitness(c, g, i);
                if (p != PLACE_FIT && p != PLACE_UNFIT)
                        continue;
                struct hold h = hold_on(c, i, g);
                if (h.state == HOLD_FAILED)
                        on_failure_blame(c, g, i);
                else if (on_failure_blames_stuck(c, g, i))
                        blame(c, g, i, "failed to stop on");
                else if (h.start_failed && h.state == HOLD_NONE && epoch_compare(h.sealed, a->epoch) >= 0)
                        blame(c, g, i, "failed to start on");
                else
                        renew |= a->admin == GROUP_ENABLED && starts_again(&h, a);
        }
        if (!renew)
                return;
        spread(c, g, GROUP_EVERYWHERE);
        everywhere_renew(c, g);
}

void everywhere_renew(struct cluster *c, uint8_t g)
{
        if (assigned(c, g)->spread != GROUP_EVERYWHERE)
                return; /* The group does not run everywhere at present, so its epoch must not change here. */
        struct epoch epoch = next_epoch(c);
        document_group(&c->state.document, c->settings->group[g].id)->epoch = epoch;
}

/* --- Changing from `everywhere` to a single owner --- */

/* Returns whether the node might still run the group, or start it again. A node starts an `everywhere` group
 * on its own at boot, even without contact to the cluster. Each node must therefore have saved the version
 * that forbids new starts, and must report that it runs no part of the group.
 *
 * It is not enough that a node is off, because it may be powered on again. The exception is a node that has
 * been removed from the configuration and is confirmed to be off. */
static bool may_run(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct peer *p = &c->peer[node];
        enum hold_state hold = hold_on(c, node, g).state;

        if (is_self(c, node))
                return hold > HOLD_WARM || version_compare(c->saved_version, c->state.document.version) < 0;
        if (!peer_present(c, node))
                return !(fenced(c, node) && c->settings->vacant & 1ULL << node);
        return version_compare(p->is.newest, c->state.document.version) < 0 ||
               (c->facts[g][node].knows && hold > HOLD_WARM);
}

uint8_t everywhere_runner(const struct cluster *c, uint8_t g)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (may_run(c, g, i))
                        return i;
        return NODE_NONE;
}

void everywhere_end(struct cluster *c, uint8_t g)
{
        const char *name = c->settings->group[g].name;

        if (assigned(c, g)->spread == GROUP_EVERYWHERE) {
                spread(c, g, GROUP_ENDING);
                note(c, NOTE_GROUP_BLOCKED, CODE_LEAVING_EVERYWHERE, name,
                     "no longer configured to run on all its nodes (setting 'everywhere'); the group will start on a single node after all nodes have confirmed that they stopped it");
        } else if (!c->edited && everywhere_runner(c, g) == NODE_NONE) {
                spread(c, g, GROUP_ON_ONE);
                note(c, NOTE_TRACE, CODE_NONE, name,
                     "every node has stopped the group; because 'everywhere' is no longer set, the group now runs on one node at a time");
        }
}

/* --- This node --- */

static bool wanted_here(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct cluster_group *group = &c->settings->group[g];
        uint8_t self = c->settings->self;

        if (a->spread != GROUP_EVERYWHERE || !lists(group, self) || c->leaving)
                return false;
        if (member_is_unmanaged(&c->state.document.member[self]) || is_suspended(c, g))
                return c->tenure[g].hold != HOLD_NONE;
        return !c->state.document.member[self].standby && !(a->failed & 1ULL << self) &&
               !(placement_stopped(c->settings, &c->state.document) & 1ULL << g) &&
               !company_failed(c, group->company, self) && instances_allow(c, g);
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
        return c->tenure[g].hold == HOLD_FAILED || !a || a->spread != GROUP_EVERYWHERE ||
               (c->settings->group[g].instances && a->admin == GROUP_ENABLED) ||
               !dependents_hold(c, g, a->admin == GROUP_ENABLED);
}

void everywhere_settle(struct cluster *c, uint8_t g)
{
        const struct assignment *a = assigned(c, g);
        struct tenure *t = &c->tenure[g];
        bool wanted = a && wanted_here(c, g, a);

        switch (t->hold) {
        case HOLD_NONE:
                if (wanted && epoch_compare(a->epoch, t->sealed) > 0 && !waits_for(c, g))
                        tenure_start(c, g, a->epoch);
                if (!a || a->spread != GROUP_ON_ONE)
                        return;
                tenure_seal_unheld(c, g, a);
                tenure_decline(c, g);
                return;
        case HOLD_STARTING:
        case HOLD_STARTED:
        case HOLD_FAILED:
                if (!wanted && may_stop(c, g, a))
                        tenure_stop(c, g, "the group should no longer run on this node");
                else
                        restart_with_settle(c, g);
                return;
        case HOLD_STUCK: tenure_stop_again(c, g); return;
        case HOLD_WARM: /* This node was the target of a switchover under the previous configuration. */
                tenure_stop(c, g,
                            "the group is now configured to run on all its nodes (setting 'everywhere')");
                return;
        case HOLD_STOPPING: return;
        }
}
