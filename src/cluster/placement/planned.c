/* Predicts whether a planned operation would cause an outage (planned.h). */
#include "cluster/placement/planned.h"

#include "cluster/cluster_internal.h"
#include "cluster/groups/policies.h"
#include "cluster/placement/retry.h"

static enum verification worse(enum verification a, enum verification b)
{
        return a > b ? a : b;
}

enum verification planned_verification_on_node(const struct cluster *c, uint8_t g, uint8_t node)
{
        enum verification worst = VERIFICATION_PASSED;
        uint64_t unit = c->settings->group[g].with;

        if (unit)
                unit &= ~placement_stopped_groups(c->settings, &c->state.document);
        for (unit |= 1ULL << g; unit; unit &= unit - 1)
                worst = worse(worst,
                              cluster_group_report(c, node, (uint8_t)__builtin_ctzll(unit)).verification);
        return worst;
}

enum verification planned_verification_of_group(const struct cluster *c, uint8_t g)
{
        enum verification worst = VERIFICATION_PASSED;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (group_is_running_on(c, g, i))
                        worst = worse(worst, cluster_group_report(c, i, g).verification);
        return worst;
}

bool planned_is_pinned(const struct cluster *c, uint8_t g)
{
        for (uint64_t unit = c->settings->group[g].with | 1ULL << g; unit; unit &= unit - 1) {
                uint8_t member = (uint8_t)__builtin_ctzll(unit);
                const struct assignment *a = group_assignment(c, member);
                if (a && a->owner != NODE_NONE && group_is_running_on(c, member, a->owner) &&
                    cluster_group_report(c, a->owner, member).pinned)
                        return true;
        }
        return false;
}

/* --- Prediction --- */

static void add_obstacle(struct planned_obstacle *o, uint8_t g, uint8_t target, bool temporary)
{
        if (!o->groups || (o->temporary && !temporary))
                *o = (struct planned_obstacle){.target = target, .temporary = temporary, .pinned = o->pinned};
        if (o->temporary == temporary)
                o->groups |= 1ULL << g;
}

static void predict_switchover(const struct cluster *c, uint8_t g, uint8_t target, struct planned_obstacle *o)
{
        enum verification v = planned_verification_on_node(c, g, target);

        if (planned_is_pinned(c, g))
                o->pinned |= c->settings->group[g].with | 1ULL << g;
        if (v != VERIFICATION_PASSED)
                add_obstacle(o, g, target, v == VERIFICATION_PENDING);
        else if (o->pinned & 1ULL << g)
                add_obstacle(o, g, group_assignment(c, g)->owner, true);
}

/* Returns whether the node serves the group, or is about to with no failure on record. A group that keeps
 * crashing counts as started between its restarts. A degraded one is kept despite its checks (rule V2). */
static bool serves_group(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node)
{
        struct group_report h = cluster_group_report(c, node, g);

        return !a || !a->failed ||
               (h.state == OWNERSHIP_STARTED && !retry_has_not_recovered(c, g, node) &&
                (h.verification != VERIFICATION_FAILED || h.degraded));
}

/* Returns whether the node has only just started a group that has failed before. */
static bool is_unproven(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node)
{
        return a && a->failed && cluster_group_report(c, node, g).verification == VERIFICATION_PENDING;
}

static bool is_served(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return a && a->owner != NODE_NONE && a->admin == GROUP_ENABLED && peer_is_online(c, a->owner) &&
               !a->repair && serves_group(c, g, a, a->owner);
}

void planned_predict_placement(const struct cluster *c, uint8_t g, const struct placement *p,
                               struct planned_obstacle *o)
{
        const struct assignment *a = group_assignment(c, g);

        if (!is_served(c, g, a) || p->to == a->owner || p->reason == PLACEMENT_DEPENDENCY_STOPPED)
                return;
        if (p->to == NODE_NONE || p->reason == PLACEMENT_RETRY)
                add_obstacle(o, g, NODE_NONE,
                             p->reason == PLACEMENT_NO_NODE_READY || is_unproven(c, g, a, a->owner));
        else if (p->reason == PLACEMENT_PARTIAL && eligibility_of_node(c, g, a->owner) != ELIGIBILITY_PARTIAL)
                add_obstacle(o, g, NODE_NONE, true);
        else
                predict_switchover(c, g, p->to, o);
}

/* An `everywhere` group needs one other node that runs it, or that would start a missing instance. */
static void predict_everywhere(const struct cluster *c, uint8_t g, uint8_t node, struct planned_obstacle *o)
{
        const struct assignment *a = group_assignment(c, g);
        bool temporary = is_unproven(c, g, a, node);

        if (!group_is_running_on(c, g, node) || !serves_group(c, g, a, node))
                return;
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                enum eligibility p = eligibility_of_node(c, g, i);
                struct group_report h = cluster_group_report(c, i, g);
                if (i == node || !eligibility_is_usable(p) || retry_has_not_recovered(c, g, i))
                        continue;
                if (h.verification == VERIFICATION_PASSED &&
                    (h.state == OWNERSHIP_STARTED || cluster_is_spare_node_for_group(c, g, i)))
                        return;
                temporary |= h.verification != VERIFICATION_FAILED;
        }
        add_obstacle(o, g, NODE_NONE, temporary);
}

struct planned_obstacle planned_predict_standby(const struct cluster *c, uint8_t node, uint64_t groups)
{
        const struct what_if_scenario what = {.standby = 1ULL << node, .group = CLUSTER_GROUPS_MAX};
        struct placement now[CLUSTER_GROUPS_MAX], to[CLUSTER_GROUPS_MAX];
        struct planned_obstacle o = {0};

        if (c->state.document.member[node].standby)
                return o;
        what_if_simulate(c, &(struct what_if_scenario){.group = CLUSTER_GROUPS_MAX}, now, nullptr);
        what_if_simulate(c, &what, to, nullptr);
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                if (!(groups & 1ULL << g) || is_lock(c, g))
                        continue;
                if (to[g].reason == PLACEMENT_EVERYWHERE)
                        predict_everywhere(c, g, node, &o);
                else if (to[g].to != now[g].to)
                        planned_predict_placement(c, g, &to[g], &o);
        }
        return o;
}

struct planned_obstacle planned_predict_command(const struct cluster *c,
                                                const struct cluster_command *command)
{
        struct planned_obstacle found = {0};
        int g = cluster_group_index(c, command->group);

        if (command->type == COMMAND_STANDBY && command->node < c->settings->node_count)
                return planned_predict_standby(c, command->node, UINT64_MAX);
        if (command->type != COMMAND_MOVE || g < 0)
                return found;
        const struct assignment *a = group_assignment(c, (uint8_t)g);
        uint8_t to = command_resolve_move_target(c, (uint8_t)g, command->node);
        /* A degraded target is one that a cloud provider already routes the addresses to. */
        if (to != NODE_NONE && is_served(c, (uint8_t)g, a) && to != a->owner &&
            eligibility_of_node(c, (uint8_t)g, to) != ELIGIBILITY_DEGRADED)
                predict_switchover(c, (uint8_t)g, to, &found);
        return found;
}

/* --- The switch --- */

bool planned_start_is_trial(const struct cluster *c, uint8_t g, uint8_t source)
{
        if (is_self(c, source) || !retry_is_enabled(c, g) || group_assignment(c, g)->failed & 1ULL << source)
                return false;
        enum eligibility p = eligibility_of_node(c, g, source);
        return p == ELIGIBILITY_OK || p == ELIGIBILITY_STANDBY;
}

bool planned_is_promotion_in_progress(const struct cluster *c, uint8_t g, uint8_t node)
{
        return (is_replicated(c, g) || c->settings->group[g].promotable) && peer_is_online(c, node) &&
               cluster_group_report(c, node, g).state == OWNERSHIP_STARTING;
}

void planned_set_verification(struct cluster *c, const struct verification_masks *masks)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                struct group_ownership *ownership = &c->ownership[g];
                enum verification v = verification_from_masks(masks, g);
                bool pinned = masks->pinned >> g & 1;
                /* A start or stop in progress is reported anyway, so this costs a failover no message. */
                c->changed |= (v != ownership->verification || pinned != ownership->pinned) &&
                              (ownership->state == OWNERSHIP_NONE || ownership->state == OWNERSHIP_STARTED);
                ownership->verification = v;
                ownership->pinned = pinned;
        }
}

bool planned_has_verification(const struct cluster *c, const struct verification_masks *masks)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (c->ownership[g].verification != verification_from_masks(masks, g) ||
                    c->ownership[g].pinned != (masks->pinned >> g & 1))
                        return false;
        return true;
}
