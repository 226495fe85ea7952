/* The setting `restart-with`: a group is restarted when a group that it depends on restarts or moves.
 *
 * This file calls the first group the dependent, and the second its provider. The dependent's node stops the
 * dependent. The leader then assigns the dependent again, and it starts when its providers have started. A
 * node does not stop a dependent merely because it cannot reach the provider's node. No safety rule depends
 * on this file. */
#include "cluster/cluster_internal.h"
#include "cluster/freeze/freeze.h"
#include "cluster/groups/policies.h"

/* Where a provider (a group that another group names in `restart-with`) is running. Used only for providers
 * with a single owner. */
struct provider_location {
        uint8_t node; /* NODE_NONE: the provider has no owner */
        struct epoch epoch;
        bool moving; /* `node` is about to stop the provider for a switchover */
};

static bool is_restarting(const struct group_report *report)
{
        return report->state == OWNERSHIP_STARTED && report->start_failed;
}

/* Returns where the provider (a group that others name in `restart-with`) is running. During a switchover,
 * this is the old owner until the target has begun to start the provider, because the target may still
 * decline. `moving` is set as soon as the target is ready. A target that this node cannot reach is treated as
 * ready; otherwise the old owner would wait forever for this node's dependents to stop. */
static struct provider_location locate_provider(const struct cluster *c, uint8_t provider)
{
        const struct assignment *a =
                document_find_group_hinted(&c->committed, c->settings->group[provider].id, provider);

        if (!a || a->owner == NODE_NONE)
                return (struct provider_location){.node = NODE_NONE};
        if (a->from == NODE_NONE || a->from == a->owner)
                return (struct provider_location){.node = a->owner, .epoch = a->epoch};
        struct group_report target = cluster_group_report(c, a->owner, provider);
        bool current = epoch_equal(target.epoch, a->epoch);
        if (current && target.state >= OWNERSHIP_STARTING)
                return (struct provider_location){.node = a->owner, .epoch = a->epoch};
        return (struct provider_location){.node = a->from,
                                          .epoch = a->from_epoch,
                                          .moving = !peer_is_online(c, a->owner) ||
                                                    (current && target.state == OWNERSHIP_WARM)};
}

/* Returns whether the node reports that its instance of the group `provider` is down or restarting. A new
 * haven-core reports OWNERSHIP_STARTING for a group that has kept running, so that state proves nothing. */
static bool is_down_on(const struct cluster *c, uint8_t node, uint8_t provider)
{
        struct group_report h = cluster_group_report(c, node, provider);

        if (!peer_is_online(c, node) || (!is_self(c, node) && !c->facts[provider][node].configured))
                return false;
        return is_restarting(&h) || (h.state != OWNERSHIP_STARTING && h.state != OWNERSHIP_STARTED);
}

static bool is_provider_down(const struct cluster *c, uint8_t provider)
{
        const struct cluster_group *group = &c->settings->group[provider];

        if (!group->everywhere) {
                struct provider_location s = locate_provider(c, provider);
                return s.node == NODE_NONE || is_down_on(c, s.node, provider);
        }
        return start_order_needs_local_instance(c, provider) && is_down_on(c, c->settings->self, provider);
}

/* Returns whether the provider is about to be frozen, because it is moving away from a node without a
 * network. */
static bool is_provider_disconnected(const struct cluster *c, uint8_t provider)
{
        const struct assignment *a = group_assignment(c, provider);

        return a && a->from != NODE_NONE && peer_holds_epoch(c, a->from, provider, a->from_epoch) &&
               eligibility_lacks_prerequisite(eligibility_of_node(c, provider, a->from)) &&
               freeze_allows_handback(c, provider);
}

bool restart_with_is_provider_ready(const struct cluster *c, uint8_t provider)
{
        if (is_provider_down(c, provider) || is_provider_disconnected(c, provider))
                return false;
        if (c->settings->group[provider].everywhere)
                return true;
        struct provider_location s = locate_provider(c, provider);
        return !s.moving && peer_holds_epoch(c, s.node, provider, s.epoch) &&
               cluster_group_report(c, s.node, provider).state == OWNERSHIP_STARTED;
}

static uint64_t hash_value(uint64_t digest, uint64_t value)
{
        return (digest ^ value) * 1099511628211ULL + 1;
}

static uint64_t hash_epoch(uint64_t digest, struct epoch e)
{
        return hash_value(digest, (uint64_t)e.term << 32 | e.n);
}

struct restart_dependency_digests restart_with_provider_digests(const struct cluster *c, uint8_t g)
{
        struct restart_dependency_digests p = {0};

        for (uint64_t left = c->settings->group[g].restart_with; left; left &= left - 1) {
                uint8_t provider = (uint8_t)__builtin_ctzll(left);
                if (c->settings->group[provider].everywhere)
                        continue;
                struct provider_location s = locate_provider(c, provider);
                if (s.node == NODE_NONE)
                        return (struct restart_dependency_digests){0};
                p.groups = hash_value(p.groups, c->settings->group[provider].id);
                p.epochs = hash_epoch(p.epochs, s.epoch);
        }
        return p;
}

static bool is_moving_away(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);

        return a && a->from != NODE_NONE && is_self(c, a->from);
}

/* Returns why the setting `restart-with` requires this node to stop the running group, or NULL. */
static const char *restart_reason(struct cluster *c, uint8_t g)
{
        struct restart_dependency_digests *known = &c->ownership[g].providers;

        /* Do nothing while no committed version is known, as is the case at first in a new haven-core. */
        if (!c->settings->group[g].restart_with || maintenance_is_unmanaged_on(c, g, c->settings->self) ||
            c->committed.version.n == 0)
                return nullptr;
        for (uint64_t left = c->settings->group[g].restart_with; left; left &= left - 1) {
                uint8_t provider = (uint8_t)__builtin_ctzll(left);
                if (is_provider_down(c, provider))
                        return "a group that it depends on has stopped or is restarting (setting 'restart-with')";
                /* If this group is moving too, it is not stopped here. It keeps serving until its own target
                 * node is ready. */
                if (!c->settings->group[provider].everywhere && locate_provider(c, provider).moving &&
                    !is_moving_away(c, g))
                        return "a group that it depends on is moving to another node (setting 'restart-with')";
        }
        struct restart_dependency_digests now = restart_with_provider_digests(c, g);
        /* If the set of groups in `restart-with` has changed, the recorded epochs cannot be compared, so
         * record the present ones. This happens if a reload has changed the setting, or if this haven-core
         * has adopted the group. */
        if (now.groups != known->groups)
                *known = now;
        return now.epochs == known->epochs
                       ? nullptr
                       : "a group that it depends on has restarted (setting 'restart-with')";
}

void restart_with_stop_if_needed(struct cluster *c, uint8_t g)
{
        const char *why = c->ownership[g].state == OWNERSHIP_FAILED ? nullptr : restart_reason(c, g);

        if (why)
                ownership_stop_group(c, g, why);
}

const char *restart_with_frozen_stop_reason(struct cluster *c, uint8_t g)
{
        /* Keep the group frozen while a group in its `restart-with` is frozen here too. That group's failover
         * may still be canceled, and then no restart is needed. This group cannot resume before that one has
         * (setting `after`). */
        for (uint64_t left = c->settings->group[g].restart_with; left; left &= left - 1) {
                uint8_t provider = (uint8_t)__builtin_ctzll(left);
                const struct group_ownership *ownership = &c->ownership[provider];
                bool freezes_next = ownership->state == OWNERSHIP_STARTED && is_moving_away(c, provider);
                if (freezes_next || ownership->freezing.phase != FREEZE_NONE ||
                    ownership->freezing.resuming || is_frozen_for_failback(c, provider))
                        return nullptr;
        }
        return restart_reason(c, g);
}

void restart_with_on_provider_resumed(struct cluster *c, uint8_t provider, struct epoch was, struct epoch is)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                struct restart_dependency_digests *known = &c->ownership[g].providers;
                if (c->settings->group[g].restart_with == 1ULL << provider &&
                    known->epochs == hash_epoch(0, was))
                        known->epochs = hash_epoch(0, is);
        }
}

/* state_bit() returns this bit for a frozen group, in place of the bit for the group's ownership state. */
#define FROZEN_STATE_BIT (1U << 31)
static unsigned state_bit(const struct cluster *c, uint8_t node, uint8_t g)
{
        struct group_report h = cluster_group_report(c, node, g);

        return h.freeze == FREEZE_DONE && h.state == OWNERSHIP_STARTING ? FROZEN_STATE_BIT : 1U << h.state;
}

/* Returns whether any group that names `provider` in `restart-with` is in one of the `states` (a mask). Nodes
 * with a different configuration are skipped, because they might lack the setting. */
static bool has_dependent_in_states(const struct cluster *c, uint8_t provider, unsigned states)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                if (!(c->settings->group[g].restart_with & 1ULL << provider))
                        continue;
                for (uint8_t i = 0; i < c->settings->node_count; i++)
                        if (peer_is_online(c, i) && !cluster_config_differs(c, i) &&
                            !maintenance_is_unmanaged_on(c, g, i) && states & state_bit(c, i, g))
                                return true;
        }
        return false;
}

bool restart_with_delays_stop(const struct cluster *c, uint8_t provider)
{
        const struct assignment *a = group_assignment(c, provider);

        /* Do not wait if the owner is already running the provider, as it is after a split brain. The
         * dependents keep using that instance. */
        if (a->owner != NODE_NONE && cluster_group_report(c, a->owner, provider).state >= OWNERSHIP_STARTING)
                return false;
        return has_dependent_in_states(
                c, provider, 1U << OWNERSHIP_STARTING | 1U << OWNERSHIP_STARTED | 1U << OWNERSHIP_STOPPING);
}

/* Decides whether this node tells its peers that the provider is restarting. A restart can be over before a
 * heartbeat gets through, so the node keeps reporting it until the groups that name the provider in
 * `restart-with` have begun to stop. */
void restart_with_update_restart_flag(struct cluster *c, uint8_t provider)
{
        struct group_ownership *ownership = &c->ownership[provider];
        bool announces = (ownership->state == OWNERSHIP_STARTED ||
                          (ownership->state == OWNERSHIP_STARTING && ownership->adopted)) &&
                         (ownership->restarting ||
                          (ownership->announces_restart && !c->settings->group[provider].everywhere &&
                           has_dependent_in_states(c, provider,
                                                   1U << OWNERSHIP_STARTING | 1U << OWNERSHIP_STARTED |
                                                           FROZEN_STATE_BIT)));

        c->changed |= announces != ownership->announces_restart;
        ownership->announces_restart = announces;
}

bool cluster_is_group_restarting(const struct cluster *c, uint8_t group)
{
        return c->ownership[group].restarting;
}
