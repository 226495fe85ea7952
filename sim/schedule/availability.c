/* Checks that a cluster is never less available than one server (`haven-sim --recovery`).
 *
 * A trial is a series of episodes. Each episode begins or ends a fault on one node or on all nodes at once, or
 * changes the configuration. No operator issues a command. The trial judges only what clients see:
 *
 *     Availability   While one node has everything that a group needs, the group's outage in an episode is limited
 *                    to a failover and one attempt per node. The delay of a retry is added only if every such node
 *                    has failed before. A group whose only fault is a failing check keeps running.
 *     Remedy         A restart that has not made a check pass is not repeated (V11). A group with storage that can
 *                    start nowhere is tried once on each node, and then stays where it is (V12).
 *     Recovery       Every group serves within a minute after the last fault has ended. */
#include "schedule/schedule_internal.h"

#include "world/arbiter_model.h"

#include <stdio.h>

#define TICK            span_ms(50)
#define CHECK_FALL_TIME span_ms(400) /* until a check is down and no local restart is left */
#define RESTARTS        3
#define RETRY_DELAY_MAX span_s(10)
#define QUICK_RETRIES   7 /* attempts on one node before the delay has reached RETRY_DELAY_MAX */
#define RECOVERY_TIME   span_s(60)

enum fault { FAULT_START, FAULT_CHECK, FAULT_INTERFACE, FAULT_PROVIDER, FAULT_COUNT };

static const char *const fault_names[] = {"starts", "checks", "interfaces", "provider requests"};

struct check_model {
        span down_for;
        struct check_history past;
        bool tolerated;
};

struct group_trial {
        uint64_t faulty[FAULT_COUNT]; /* node masks */
        uint64_t suspect;             /* nodes on which the group's present definition may have failed */
        uint8_t provider_holder;      /* the node to which the provider routes the addresses */
        struct check_model check[WORLD_NODES_MAX];
        /* In this episode: the time without service, and without a running group, that haven could have
         * avoided. */
        span unserved, stopped;
        bool needs_retry;
};

struct trial {
        struct schedule *s;
        struct group_trial group[WORLD_GROUPS_MAX];
        uint64_t off, degraded[WORLD_GROUPS_MAX];
        uint32_t variant;
        span episode_began;
        /* Until this time, the last lease that a node has taken from the disk arbiter may be valid. */
        span disk_lease_end;
};

/* --- What the nodes could do --- */

static bool follows_group0(const struct trial *t, uint8_t g)
{
        return g == 1 && t->s->c.constraints & CONSTRAINT_SAME_NODE;
}

static bool waits_for_group0(const struct trial *t, uint8_t g)
{
        return g == 1 && t->s->c.constraints & CONSTRAINT_AFTER;
}

static uint64_t serving_nodes(const struct trial *t, uint8_t g)
{
        uint64_t nodes = 0;

        for (uint8_t i = 0; i < t->s->c.nodes; i++)
                nodes |= (uint64_t)world_node_serves_group(t->s->w, i, g) << i;
        return nodes;
}

/* The node to which the provider already routes the addresses does not need the provider's API. */
static uint64_t nodes_whose_start_fails(const struct group_trial *group)
{
        uint64_t holder = group->provider_holder == NODE_NONE ? 0 : 1ULL << group->provider_holder;

        return group->faulty[FAULT_START] | (group->faulty[FAULT_PROVIDER] & ~holder);
}

static uint64_t nodes_with_current_data(const struct trial *t, uint8_t g)
{
        uint8_t leader = world_leader(t->s->w);

        if (g >= t->s->c.replicated)
                return UINT64_MAX;
        if (leader == NODE_NONE)
                return 0;
        const struct document *d = cluster_document(world_node_cluster(t->s->w, leader));
        return document_find_group_const(d, world_group_id(g))->sync_set & ~t->s->c.never_promoted;
}

static uint64_t nodes_without_obstacle(const struct trial *t, uint8_t g)
{
        const struct group_trial *group = &t->group[g];

        return world_all_nodes(t->s->w) & nodes_with_current_data(t, g) &
               ~(t->off | nodes_whose_start_fails(group) | group->faulty[FAULT_INTERFACE]);
}

/* Returns the nodes on which the group would start. haven does not move a working group to retry a group that
 * depends on it, so a dependent group can count only on the present node of the other. */
static uint64_t capable_nodes(const struct trial *t, uint8_t g)
{
        uint64_t nodes = nodes_without_obstacle(t, g);

        if (follows_group0(t, g))
                return nodes & serving_nodes(t, 0);
        return waits_for_group0(t, g) && !serving_nodes(t, 0) ? 0 : nodes;
}

/* --- The part of haven-core --- */

/* Reacts to the group's check on the node as src/daemon/core/group/group.c does. */
static void run_check(struct trial *t, uint8_t g, uint8_t node, bool runs)
{
        struct check_model *check = &t->group[g].check[node];
        bool fails = runs && t->group[g].faulty[FAULT_CHECK] >> node & 1;

        check->past.restarted &= runs;
        check->past.passed_on_node = runs && (check->past.passed_on_node || !fails);
        check->past.passed_since_start = runs && (check->past.passed_since_start || !fails);
        check->tolerated &= fails;
        check->down_for = fails ? span_add(check->down_for, TICK) : SPAN_ZERO;
        if (check->tolerated || check->down_for.us < CHECK_FALL_TIME.us)
                return;
        check->down_for = SPAN_ZERO;
        const struct cluster *c = world_node_cluster(t->s->w, node);
        for (int i = 0; i < RESTARTS && cluster_choose_check_remedy(c, g, check->past).restart; i++) {
                if (i > 0)
                        world_record_violation(t->s->w, VIOLATION_NEEDLESS_MOVE,
                                               "a restart that has not helped is repeated");
                check->past.restarted = true;
                check->past.passed_since_start = false;
        }
        check->tolerated = cluster_choose_check_remedy(c, g, check->past).keep;
        if (!check->tolerated)
                world_fail_group(t->s->w, node, g);
}

static void run_group_on_nodes(struct trial *t, uint8_t g)
{
        struct group_trial *group = &t->group[g];
        uint64_t serving = serving_nodes(t, g), degraded = group->faulty[FAULT_PROVIDER];

        if (t->s->c.remote_start && serving) {
                group->provider_holder = (uint8_t)__builtin_ctzll(serving);
                world_report_provider_holder(t->s->w, g, group->provider_holder);
        }
        for (uint8_t i = 0; i < t->s->c.nodes; i++) {
                run_check(t, g, i, serving >> i & 1);
                degraded |= (uint64_t)group->check[i].tolerated << i;
                if ((degraded ^ t->degraded[g]) >> i & 1)
                        world_set_degraded(t->s->w, i, g, degraded >> i & 1);
        }
        t->degraded[g] = degraded;
        group->suspect |= nodes_whose_start_fails(group) | group->faulty[FAULT_CHECK];
}

static void update_start_faults(struct trial *t)
{
        for (uint8_t i = 0; i < t->s->c.nodes; i++) {
                struct service_faults faults = {0};
                for (uint8_t g = 0; g < t->s->c.groups; g++)
                        faults.broken_groups |=
                                (uint8_t)((nodes_whose_start_fails(&t->group[g]) >> i & 1) << g);
                world_set_service_faults(t->s->w, i, faults);
        }
}

/* --- The judgment --- */

static void account_outage(struct trial *t, uint8_t g)
{
        struct group_trial *group = &t->group[g];
        uint64_t serving = serving_nodes(t, g), capable = capable_nodes(t, g);
        uint64_t suspect = group->suspect | (g < 2 && follows_group0(t, 1) ? t->group[!g].suspect : 0);
        uint8_t holder = world_group_holder(t->s->w, g);

        /* No episode lasts until a node that has failed is tried again. */
        if (t->s->c.storage && !serving && holder != NODE_NONE && !world_is_everywhere_group(t->s->w, g))
                capable &= ~suspect | 1ULL << holder;
        uint64_t working = capable & ~group->faulty[FAULT_CHECK];
        if (capable && !serving) {
                group->stopped = span_add(group->stopped, TICK);
                group->needs_retry |= !(capable & ~suspect);
        }
        /* A group that runs despite its check is not moved to a node on which it has failed before, or that
         * is degraded too. */
        if (serving)
                working &= ~(suspect | group->faulty[FAULT_PROVIDER]);
        if (working && !(serving & ~group->faulty[FAULT_CHECK])) {
                group->unserved = span_add(group->unserved, TICK);
                group->needs_retry |= !(working & ~suspect);
        }
}

static span allowed_outage(const struct trial *t, uint8_t g)
{
        const struct world_config *c = &t->s->c;
        /* The decision and its result each take a heartbeat interval, a few messages and two saves. */
        span exchange = span_add(c->heartbeat, span_multiply(span_add(c->delay_max, c->save_max), 4));
        span start = span_add(span_add(c->start_min, c->start_max), span_ms(c->slow_databases ? 500 : 0));
        span attempt = span_add(span_add(start, c->stop_max), span_add(CHECK_FALL_TIME, exchange));
        span attempts = span_multiply(attempt, (c->nodes + 1) * (c->constraints ? 2 : 1));
        /* The survivor must outwait that lease if the other node loses power. */
        span disk_wait =
                t->off ? span_max(SPAN_ZERO, span_sub(t->disk_lease_end, t->episode_began)) : SPAN_ZERO;

        return span_add(span_add(span_add(schedule_max_failover_time(t->s), disk_wait), attempts),
                        t->group[g].needs_retry ? RETRY_DELAY_MAX : SPAN_ZERO);
}

static void report(const struct trial *t, enum violation v, uint8_t g, const char *what, int64_t is,
                   int64_t allowed)
{
        char text[160];

        snprintf(text, sizeof(text), "group%u: %s: %lld, but %lld allowed", g, what, (long long)is,
                 (long long)allowed);
        world_record_violation(t->s->w, v, text);
}

static void judge_episode(struct trial *t, uint8_t g)
{
        struct group_trial *group = &t->group[g];
        span length = span_sub(world_now(t->s->w), t->episode_began), allowed = allowed_outage(t, g);
        int64_t starts = world_start_count(t->s->w, g);
        int64_t starts_max = t->s->c.nodes * (QUICK_RETRIES + 1 + length.us / RETRY_DELAY_MAX.us);

        /* A dependent group also moves with the other. One start may be left over from the last episode. */
        if (t->s->c.storage && group->faulty[FAULT_START] == world_all_nodes(t->s->w) &&
            !t->s->c.constraints && !world_is_everywhere_group(t->s->w, g))
                starts_max = t->s->c.nodes + 1;
        if (group->unserved.us > allowed.us)
                report(t, VIOLATION_NO_OWNER, g, "milliseconds without service although a node works",
                       span_to_ms(group->unserved), span_to_ms(allowed));
        else if (group->stopped.us > allowed.us)
                report(t, VIOLATION_NO_OWNER, g, "milliseconds stopped although a node can start it",
                       span_to_ms(group->stopped), span_to_ms(allowed));
        else if (starts > starts_max)
                report(t, VIOLATION_NEEDLESS_MOVE, g, "starts", starts, starts_max);
        group->unserved = group->stopped = SPAN_ZERO;
        group->needs_retry = false;
}

static bool is_everything_served(const struct trial *t)
{
        for (uint8_t g = 0; g < t->s->c.groups; g++)
                if (!serving_nodes(t, g))
                        return false;
        return true;
}

/* Runs for `length`, or with `until_served` only until all groups serve. */
static void run_episode(struct trial *t, span length, bool until_served)
{
        struct world *w = t->s->w;

        t->episode_began = world_now(w);
        world_reset_stats(w);
        for (span left = length; left.us > 0 && !(until_served && is_everything_served(t));
             left = span_sub(left, TICK)) {
                for (uint8_t g = 0; g < t->s->c.groups; g++)
                        run_group_on_nodes(t, g);
                update_start_faults(t);
                for (uint8_t g = 0; g < t->s->c.groups; g++)
                        account_outage(t, g);
                world_run(w, TICK);
        }
        for (uint8_t g = 0; g < t->s->c.groups; g++)
                judge_episode(t, g);
}

/* --- The faults --- */

static void set_fault(struct trial *t, uint8_t g, enum fault fault, uint64_t nodes)
{
        uint64_t changed = nodes ^ t->group[g].faulty[fault];

        if (changed && t->s->c.trace)
                fprintf(t->s->c.trace, "--- %s of group%u fail on the nodes %#llx\n", fault_names[fault], g,
                        (unsigned long long)nodes);
        t->group[g].faulty[fault] = nodes;
        update_start_faults(t);
        for (; changed; changed &= changed - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(changed);
                if (fault == FAULT_INTERFACE)
                        world_set_prerequisite_missing(t->s->w, node, g, nodes >> node & 1);
                else if (fault == FAULT_START && nodes >> node & 1)
                        world_fail_group(t->s->w, node, g);
        }
}

static void end_faults(struct trial *t, uint8_t g, uint64_t nodes)
{
        for (enum fault fault = 0; fault < FAULT_COUNT; fault++)
                set_fault(t, g, fault, t->group[g].faulty[fault] & ~nodes);
}

/* Applies a changed configuration, which corrects whatever made the starts and checks fail. */
static void correct_configuration(struct trial *t)
{
        if (t->off)
                return;
        if (t->s->c.trace)
                fprintf(t->s->c.trace, "--- the configuration changes\n");
        t->variant ^= 1;
        for (uint8_t g = 0; g < t->s->c.groups; g++) {
                set_fault(t, g, FAULT_START, 0);
                set_fault(t, g, FAULT_CHECK, 0);
                t->group[g].suspect = 0;
        }
        for (uint8_t i = 0; i < t->s->c.nodes; i++)
                world_configure_node(t->s->w, i, t->variant, true);
}

/* Boots the node that is off, if there is one. Otherwise cuts the power of `node`, if a failover needs nothing
 * but the remaining quorum. */
static void switch_power(struct trial *t, uint8_t node)
{
        const struct world_config *c = &t->s->c;

        if (t->off) {
                world_power_on(t->s->w, (uint8_t)__builtin_ctzll(t->off));
                t->off = 0;
                t->disk_lease_end = span_add(world_now(t->s->w), c->arbiter_dead);
        } else if (node != NODE_NONE && !c->exclusive_data && c->arbiter != &arbiter_fence &&
                   schedule_is_quorum(t->s, c->nodes - 1U)) {
                world_power_off(t->s->w, node);
                t->off = 1ULL << node;
        }
        if (c->trace)
                fprintf(c->trace, "--- the nodes %#llx are off\n", (unsigned long long)t->off);
}

static void change_something(struct trial *t)
{
        struct world *w = t->s->w;
        uint8_t g = (uint8_t)world_random(w, t->s->c.groups), node = world_group_holder(w, g);
        enum fault fault = world_random(w, t->s->c.remote_start ? FAULT_COUNT : FAULT_PROVIDER);

        if (node == NODE_NONE || world_random(w, 2))
                node = (uint8_t)world_random(w, t->s->c.nodes);
        uint64_t nodes = world_random(w, 2) ? world_all_nodes(w) : 1ULL << node;
        switch (world_random(w, 8)) {
        case 0: correct_configuration(t); break;
        case 1: switch_power(t, node); break;
        case 2:
        case 3: end_faults(t, g, nodes); break;
        default:
                /* A group that runs everywhere has no addresses at a provider. */
                if (fault != FAULT_PROVIDER || !world_is_everywhere_group(w, g))
                        set_fault(t, g, fault, t->group[g].faulty[fault] | nodes);
        }
}

static void run_trial(struct trial *t)
{
        struct world *w = t->s->w;

        for (uint32_t episodes = 2 + world_random(w, 5); episodes > 0; episodes--) {
                change_something(t);
                run_episode(t, span_ms(1 + world_random(w, world_random(w, 3) ? 3000 : 30000)), false);
        }
        switch_power(t, NODE_NONE);
        for (uint8_t g = 0; g < t->s->c.groups; g++)
                end_faults(t, g, world_all_nodes(w));
        run_episode(t, RECOVERY_TIME, true);
        if (!is_everything_served(t))
                world_record_violation(w, VIOLATION_NO_OWNER,
                                       "a group is down a minute after the last fault");
}

void schedule_check_availability(struct schedule *s)
{
        struct trial t = {.s = s, .variant = s->c.initial_variant};

        /* With these constraints, one group can take the only node on which another works. */
        if (s->c.constraints & (CONSTRAINT_APART | CONSTRAINT_CAPACITY))
                return;
        for (uint8_t g = 0; g < s->c.groups; g++)
                t.group[g].provider_holder = NODE_NONE;
        world_disable_random_faults(s->w);
        world_run_until_settled(s->w, span_s(20));
        for (uint8_t g = 0; g < s->c.groups; g++)
                schedule_issue_command(s, 0, COMMAND_CLEAR, g, NODE_NONE, SPAN_ZERO);
        world_run(s->w, span_s(1));
        run_trial(&t);
        for (uint8_t g = 0; g < s->c.groups; g++)
                for (uint8_t i = 0; i < s->c.nodes; i++)
                        world_set_degraded(s->w, i, g, false);
        world_enable_random_faults(s->w, &s->c);
}
