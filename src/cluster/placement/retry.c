/* Retries of failed groups (retry.h), and the decision to keep a group whose checks fail everywhere. */
#include "cluster/placement/retry.h"

#include "cluster/groups/remedy.h"

#define FIRST_DELAY span_ms(250)
#define DELAY_MAX   span_s(10)
#define DOUBLINGS   6 /* enough to reach DELAY_MAX */
/* The limit after an attempt whose start has succeeded, which gives a delay of 2 s. A service that keeps
 * crashing serves clients after each start, so a longer delay would only cost availability. */
#define DOUBLINGS_AFTER_START 3
/* How long a retry must run to remove its node's failure record. A service that keeps crashing thus stays in
 * one series of retries, with one alert. */
#define RECOVERED_AFTER span_s(60)
/* A failure of the old definition can be reported this long after a change, which reaches the nodes one by one. */
#define REPORT_DELAY_MAX span_s(1)

bool retry_is_enabled(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];

        return !group->policy.gives_up && group->policy.on_failure != ON_FAILURE_STOP;
}

static bool has_record(const struct assignment *a, uint8_t node)
{
        return a && a->failed & 1ULL << node;
}

static bool awaits_repair_elsewhere(const struct assignment *a, uint8_t node)
{
        return a && a->repair && a->repair_node != node;
}

static bool is_in_progress(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node)
{
        struct group_report h = cluster_group_report(c, node, g);

        if (!retry_is_enabled(c, g))
                return false;
        if (c->settings->group[g].everywhere)
                return h.state == OWNERSHIP_STARTING || h.state == OWNERSHIP_STARTED;
        return a->owner == node && a->owner_boot == cluster_node_boot_count(c, node) &&
               epoch_compare(h.sealed, a->epoch) < 0 && h.state != OWNERSHIP_FAILED;
}

bool retry_is_node_marked_failed(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node)
{
        return awaits_repair_elsewhere(a, node) || (has_record(a, node) && !is_in_progress(c, g, a, node));
}

bool retry_has_not_recovered(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct assignment *a = group_assignment(c, g);

        return has_record(a, node) && (!is_in_progress(c, g, a, node) ||
                                       cluster_group_report(c, node, g).state != OWNERSHIP_STARTED);
}

bool retry_is_due(const struct cluster *c, uint8_t g, uint8_t node)
{
        uint8_t holder = remedy_holding_node(c, g);

        if (node == holder)
                return retry_is_enabled(c, g);
        return retry_is_enabled(c, g) && cluster_group_report(c, node, g).state == OWNERSHIP_NONE &&
               (holder == NODE_NONE || remedy_is_worth_trying(c, g, node)) &&
               !awaits_repair_elsewhere(group_assignment(c, g), node) &&
               instant_reached(c->now, c->tracking[g].retry.due[node]);
}

/* Returns whether a group that needs an instance of `g` on its own node runs nowhere. */
static bool has_unplaced_dependent(const struct cluster *c, uint8_t g)
{
        for (uint8_t o = 0; o < c->settings->group_count; o++) {
                if (!(c->settings->group[o].with_everywhere & 1ULL << g) || c->settings->group[o].everywhere)
                        continue;
                const struct assignment *a = group_assignment(c, o);
                if (a && a->owner == NODE_NONE && a->admin == GROUP_ENABLED)
                        return true;
        }
        return false;
}

bool retry_needs_failed_instances(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        const struct assignment *a = group_assignment(c, g);
        uint8_t better = 0;

        /* During the first failure timeout, a new haven-core does not know what the other nodes run. */
        if (!retry_is_enabled(c, g) || !cluster_has_lease(c, c->now) ||
            instant_before(c->now, instant_add(c->started, c->timing.dead)))
                return false;
        /* Without `instances`, a node that has just recovered does not end the retries of the others, which
         * probably had the same cause. */
        for (uint8_t i = 0; i < group->node_count; i++) {
                uint8_t node = group->node[i];
                enum eligibility p = eligibility_of_node(c, g, node);
                if (group->policy.instances)
                        better +=
                                eligibility_rank(p) <= RANK_DEGRADED && !retry_has_not_recovered(c, g, node);
                else
                        better += p == ELIGIBILITY_OK && !has_record(a, node);
        }
        return group->policy.instances ? better < group->policy.instances
                                       : better == 0 || has_unplaced_dependent(c, g);
}

/* --- The leader --- */

static void restart_delay(struct cluster *c, uint8_t g, uint8_t node)
{
        struct retry_state *r = &c->tracking[g].retry;

        r->due[node] =
                instant_add(c->now, span_min(span_multiply(FIRST_DELAY, 1 << r->doublings), DELAY_MAX));
}

static void note_last_node(struct cluster *c, uint8_t g, uint8_t node)
{
        for (uint64_t unit = c->settings->group[g].with | 1ULL << g; unit; unit &= unit - 1)
                c->tracking[__builtin_ctzll(unit)].retry.last_node = node;
}

void retry_on_new_failure(struct cluster *c, uint8_t g, uint8_t node)
{
        struct retry_state *r = &c->tracking[g].retry;

        r->outdated |= r->outdated_owner & 1ULL << node;
        r->outdated_owner = 0;
        r->doublings = 0;
        r->recovered_at[node] = INSTANT_LONG_AGO;
        restart_delay(c, g, node);
        note_last_node(c, g, node);
}

void retry_on_attempt(struct cluster *c, uint8_t g, uint64_t nodes)
{
        struct retry_state *r = &c->tracking[g].retry;

        r->doublings += r->doublings < DOUBLINGS;
        note_last_node(c, g, (uint8_t)__builtin_ctzll(nodes));
        for (; nodes; nodes &= nodes - 1)
                restart_delay(c, g, (uint8_t)__builtin_ctzll(nodes));
}

static bool has_run_long_enough(struct cluster *c, uint8_t g, uint8_t node)
{
        instant *at = &c->tracking[g].retry.recovered_at[node];

        if (retry_has_not_recovered(c, g, node) || eligibility_of_node(c, g, node) != ELIGIBILITY_OK) {
                *at = INSTANT_LONG_AGO;
                return false;
        }
        if (at->us == INSTANT_LONG_AGO.us)
                *at = instant_add(c->now, RECOVERED_AFTER);
        return instant_reached(c->now, *at);
}

void retry_update_as_leader(struct cluster *c, uint8_t g, const struct assignment *a)
{
        if (!a->failed || !retry_is_enabled(c, g))
                return;
        if (remedy_holding_node(c, g) != NODE_NONE)
                note_last_node(c, g, a->owner);
        for (uint64_t left = a->failed; left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                if (node >= c->settings->node_count)
                        break;
                if (!retry_has_not_recovered(c, g, node) &&
                    c->tracking[g].retry.doublings > DOUBLINGS_AFTER_START)
                        c->tracking[g].retry.doublings = DOUBLINGS_AFTER_START;
                /* The delay counts from the end of the attempt. */
                if (is_in_progress(c, g, a, node) || cluster_group_report(c, node, g).state != OWNERSHIP_NONE)
                        restart_delay(c, g, node);
                if (c->tracking[g].retry.outdated & 1ULL << node)
                        leader_forget_failure(c, g, node, "the group's definition has changed");
                else if (has_run_long_enough(c, g, node))
                        leader_forget_failure(c, g, node, "the group has recovered there");
        }
        c->tracking[g].retry.outdated = 0;
}

void retry_track_definition(struct cluster *c, uint8_t g)
{
        struct retry_state *r = &c->tracking[g].retry;
        uint32_t definition = c->settings->group[g].definition;

        if (r->definition == definition && !r->outdated && !r->outdated_owner)
                return;
        if (r->definition != definition && r->definition != 0 && retry_is_enabled(c, g)) {
                r->outdated = r->outdated_owner = UINT64_MAX;
                r->reports_until = instant_add(c->now, REPORT_DELAY_MAX);
        }
        r->definition = definition;
        const struct assignment *a = group_assignment(c, g);
        bool unproven = a && a->owner != NODE_NONE &&
                        (instant_before(c->now, r->reports_until) ||
                         cluster_group_report(c, a->owner, g).state != OWNERSHIP_STARTED);
        r->outdated &= a ? a->failed : 0;
        r->outdated_owner &= unproven ? 1ULL << a->owner : 0;
}

/* --- Queries --- */

bool cluster_is_retrying_group(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);

        if (!a || !a->failed || a->admin != GROUP_ENABLED || !retry_is_enabled(c, g))
                return false;
        if (c->settings->group[g].everywhere)
                return retry_needs_failed_instances(c, g);
        return a->owner == NODE_NONE || has_record(a, a->owner);
}

bool cluster_keeps_group_despite_check(const struct cluster *c, uint8_t g, bool has_passed)
{
        const struct cluster_group *group = &c->settings->group[g];
        struct placement_query q;

        if (!retry_is_enabled(c, g) || !group_policy_moves_on_failure(&group->policy))
                return false;
        placement_build_query(c, &q);
        uint64_t unit = placement_groups_that_move_with(&q, g);
        /* A missing instance would only be retried here, and this start has just shown that to be useless. */
        unsigned enough = group->policy.instances && !has_passed ? group->policy.instances : 1, better = 0;
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                enum eligibility p = placement_eligibility_for_groups(&q, unit, i);
                if (is_self(c, i) || placement_nodes_out_of_service(&q, unit) & 1ULL << i)
                        continue;
                /* An instance that is being retried proves nothing yet, and a degraded one is no better. */
                if (group->everywhere
                            ? p == ELIGIBILITY_OK && !has_record(group_assignment(c, g), i)
                            : eligibility_rank(p) <= RANK_DEGRADED || (p == ELIGIBILITY_RETRY && has_passed))
                        better++;
        }
        return better < enough;
}
