/* Runs one random schedule: injects faults into the cluster that generate.c derives from the seed, repairs
 * them, and checks that the cluster recovers. */
#include "schedule/schedule_internal.h"

#include "world/arbiter_model.h"

#include <stdarg.h>

/* The limit for messages per second from one node to one peer. Normal operation with a heartbeat of 100 ms
 * needs 30, and any combination of faults in a schedule stays far below the limit. */
#define MESSAGE_RATE_MAX 400

/* Only every eighth seed runs the final fault-free phase, because it takes four times as long as the rest. */
#define FAULT_FREE_PHASE_EVERY_N_SEEDS 8

static bool has_arbiter_vote(const struct schedule *s)
{
        return s->c.arbiter && (s->c.nodes % 2 == 0 || s->c.arbiter->votes_if_odd);
}

/* Returns whether a failover may legitimately be blocked. A group with exclusive data waits for proof that
 * the failed node has stopped it. With a fence arbiter, every group depends on fence devices that can fail,
 * and a node that starts alone waits for an operator. */
static bool may_failover_be_blocked(const struct schedule *s)
{
        return s->c.exclusive_data || s->c.arbiter == &arbiter_fence;
}

/* Returns the number of groups that have a single owner. If a group runs on all nodes (`everywhere`), it has
 * the last index. */
static uint8_t single_owner_group_count(const struct schedule *s)
{
        return (uint8_t)(s->c.groups - s->c.everywhere);
}

bool schedule_is_quorum(const struct schedule *s, unsigned nodes)
{
        unsigned third = has_arbiter_vote(s);

        return (nodes + third) * 2 > s->c.nodes + third;
}

/* --- Repairing the faults --- */

static void repair_all_faults(struct schedule *s)
{
        world_repair_arbiter(s->w);
        world_stop_flapping(s->w);
        for (uint8_t i = 0; i < s->c.nodes; i++) {
                world_attach_node(s->w, i);
                world_isolate_node(s->w, i, false);
                world_set_disk_fault(s->w, i, SPAN_ZERO, false);
                world_set_service_faults(s->w, i, (struct service_faults){0});
                for (uint8_t j = 0; j < s->c.nodes; j++) {
                        world_set_link_delay(s->w, i, j, SPAN_ZERO);
                        world_cut_replication(s->w, i, j, false);
                }
                for (uint8_t g = 0; g < s->c.groups; g++) {
                        world_set_degraded(s->w, i, g, false);
                        world_set_prerequisite_missing(s->w, i, g, false);
                }
                world_configure_node(s->w, i, 0, true);
                world_use_current_release(s->w, i);
                if (s->changes_members)
                        world_set_node_list(s->w, i, world_all_nodes(s->w));
        }
        /* The cluster may have raised its feature level while a node was not a member, so that node may need
         * an upgrade. */
        if (s->changes_members)
                world_upgrade_outdated_nodes(s->w);
}

static void issue_command_and_wait(struct schedule *s, enum cluster_command_type kind, uint8_t group,
                                   uint8_t node)
{
        uint8_t leader = world_leader(s->w);

        if (leader == NODE_NONE)
                return;
        schedule_issue_command(s, leader, kind, group, node, SPAN_ZERO);
        world_run(s->w, span_ms(200));
}

/* Repeats rejected reloads. The `everywhere` setting of a running group cannot change, so the group is
 * stopped first, as the error message advises. */
static void retry_rejected_reloads(struct schedule *s)
{
        for (uint8_t i = 0; i < s->c.nodes; i++) {
                if (!world_has_pending_config(s->w, i))
                        continue;
                issue_command_and_wait(s, COMMAND_STOP, (uint8_t)(s->c.groups - 1), NODE_NONE);
                world_run(s->w, span_s(2));
                world_configure_node(s->w, i, 0, true);
                /* The reload was rejected again, so restart haven-core to load the configuration. */
                if (world_has_pending_config(s->w, i))
                        world_kill_core(s->w, i, span_ms(20));
        }
}

/* Reverts all operator commands that the leader knows of. */
static void revert_operator_commands(struct schedule *s)
{
        uint8_t leader = world_leader(s->w);

        if (leader == NODE_NONE)
                return;
        struct document d = *cluster_document(world_node_cluster(s->w, leader));
        for (uint8_t g = 0; g < d.group_count && g < s->c.groups; g++) {
                const struct assignment *a = document_find_group_const(&d, world_group_id(g));
                if (a && a->admin == GROUP_DISABLED)
                        issue_command_and_wait(s, COMMAND_START, g, NODE_NONE);
                /* Without a command, an `everywhere` group returns only if it has failed on all nodes. */
                bool needs_clear = !s->c.failures_persist || world_is_everywhere_group(s->w, g);
                if (a && ((a->failed && needs_clear) || a->move_target != NODE_NONE))
                        issue_command_and_wait(s, COMMAND_CLEAR, g, NODE_NONE);
                if (a && a->maintenance.on)
                        issue_command_and_wait(s, COMMAND_GROUP_MAINTENANCE_OFF, g, NODE_NONE);
        }
        for (uint8_t i = 0; i < d.member_count; i++) {
                if (d.member[i].standby)
                        issue_command_and_wait(s, COMMAND_ONLINE, 0, i);
                if (d.member[i].maintenance.on)
                        issue_command_and_wait(s, COMMAND_NODE_MAINTENANCE_OFF, 0, i);
        }
        for (uint8_t i = 0; i < d.member_count; i++)
                if (d.member[i].detached && !world_is_powered(s->w, i))
                        issue_command_and_wait(s, COMMAND_CONFIRM_OFF, 0, i);
        if (d.maintenance)
                issue_command_and_wait(s, COMMAND_MAINTENANCE_OFF, 0, NODE_NONE);
}

static void power_on_all_nodes(struct schedule *s)
{
        for (uint8_t i = 0; i < s->c.nodes; i++)
                world_power_on(s->w, i);
}

static unsigned count_nodes_up(const struct schedule *s)
{
        unsigned up = 0;

        for (uint8_t i = 0; i < s->c.nodes; i++)
                up += world_is_powered(s->w, i);
        return up;
}

/* Returns whether the leader reports group0 as blocked. This happens if the only node with the newest writes
 * is off or has lost them, and an operator has to decide. */
static bool is_database_blocked(const struct schedule *s)
{
        uint8_t leader = world_leader(s->w);
        char text[CLUSTER_TEXT_SIZE];

        return s->c.replicated && leader != NODE_NONE &&
               cluster_group_state(world_node_cluster(s->w, leader), 0, (instant){INT64_MAX / 2}, text,
                                   sizeof(text)) == GROUP_BLOCKED;
}

/* Like is_database_blocked(), but asks every node if there is no leader at the moment. With heavy packet
 * loss, the leader is occasionally without a lease. */
static bool is_database_blocked_anywhere(const struct schedule *s)
{
        char text[CLUSTER_TEXT_SIZE];

        if (!s->c.replicated || world_leader(s->w) != NODE_NONE)
                return is_database_blocked(s);
        for (uint8_t i = 0; i < s->c.nodes; i++)
                if (world_node_cluster(s->w, i) &&
                    cluster_group_state(world_node_cluster(s->w, i), 0, (instant){INT64_MAX / 2}, text,
                                        sizeof(text)) == GROUP_BLOCKED)
                        return true;
        return false;
}

/* Accepts the loss of database writes, as an operator would. This is legitimate in two cases. Either the only
 * up-to-date data was replaced by a backup, or it is no longer known which replicas were synchronous. The
 * latter can happen with the fence arbiter, which keeps no copy of the replicated state. */
static void accept_data_loss(struct schedule *s)
{
        bool lost = s->lost_data || s->c.arbiter == &arbiter_fence;

        for (uint8_t i = 0; i < s->c.nodes && lost && is_database_blocked(s); i++) {
                world_allow_data_loss(s->w);
                issue_command_and_wait(s, COMMAND_ACCEPT_LOSS, 0, i);
        }
}

static bool has_pending_reload(const struct schedule *s)
{
        for (uint8_t i = 0; i < s->c.nodes; i++)
                if (world_has_pending_config(s->w, i))
                        return true;
        return false;
}

static bool try_to_recover(struct schedule *s, int tries)
{
        for (int i = 0; i < tries; i++) {
                repair_all_faults(s); /* repeated, as a paused node misses some repairs */
                retry_rejected_reloads(s);
                revert_operator_commands(s);
                if (count_nodes_up(s) == s->c.nodes)
                        accept_data_loss(s);
                if (world_run_until_settled(s->w, span_s(15)) && !has_pending_reload(s))
                        return true;
        }
        return false;
}

/* --- Checks --- */

static void report_violation(struct schedule *s, enum violation v, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
static void report_violation(struct schedule *s, enum violation v, const char *format, ...)
{
        char text[160];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        world_record_violation(s->w, v, text);
}

/* Adds each node's explanation of each group's placement to the trace. */
static void trace_placement(const struct schedule *s)
{
        char text[4096];

        if (s->c.trace)
                world_print_state(s->w, s->c.trace);
        for (uint8_t i = 0; s->c.trace && i < s->c.nodes; i++)
                for (uint8_t g = 0; world_node_cluster(s->w, i) && g < s->c.groups; g++) {
                        cluster_explain(world_node_cluster(s->w, i), g, (instant){INT64_MAX / 2}, text,
                                        sizeof(text));
                        fprintf(s->c.trace, "--- as node %u sees it: %s", i, text);
                }
}

/* Returns whether the last group's `everywhere` setting differs between the replicated state and the default
 * configuration. The change must then wait for failed nodes, which might run the group under either
 * setting. */
static bool is_run_mode_changing(const struct schedule *s)
{
        uint8_t leader = world_leader(s->w);
        const struct document *d =
                leader == NODE_NONE ? nullptr : cluster_document(world_node_cluster(s->w, leader));
        const struct assignment *a =
                d ? document_find_group_const(d, world_group_id((uint8_t)(s->c.groups - 1))) : nullptr;

        return a && a->run_mode != (s->c.everywhere ? GROUP_EVERYWHERE : GROUP_SINGLE_OWNER);
}

/* Returns whether packet loss makes etcd unusable while its vote is needed. An exchange with etcd takes four
 * packets, and with 20% loss few exchanges complete within a lease. */
static bool is_etcd_unusable(const struct schedule *s)
{
        return s->c.arbiter == &arbiter_etcd && s->c.loss > 0.1 && count_nodes_up(s) < s->c.nodes;
}

/* Checks that the nodes that are up take over all groups, while the failed nodes stay off (invariant I2). The
 * check is skipped if the survivors cannot be expected to take over, for example without a quorum. */
static void check_survivors_recover(struct schedule *s)
{
        repair_all_faults(s);
        /* Wait until all injected pauses and shutdowns have ended. */
        world_run(s->w, span_ms(s->c.exclusive_data ? 9000 : 2500));
        if (!schedule_is_quorum(s, count_nodes_up(s)) || may_failover_be_blocked(s) || is_etcd_unusable(s) ||
            s->lost_state || s->changes_members || arbiter_model_is_changing(s->c.arbiter))
                return;
        if (!try_to_recover(s, 4) && schedule_is_quorum(s, count_nodes_up(s)) &&
            !is_database_blocked_anywhere(s) &&
            !is_run_mode_changing(
                    s)) { /* check the quorum again, as a node may have finished a slow shutdown */
                trace_placement(s);
                report_violation(s, VIOLATION_NO_OWNER,
                                 "a group is not running one minute after the survivors recovered");
        }
}

static void check_all_nodes_recover(struct schedule *s)
{
        power_on_all_nodes(s);
        world_run(s->w, span_ms(2500));
        /* Power on again, because a node that was told to shut down while paused has done so only now. */
        power_on_all_nodes(s);
        bool recovered = try_to_recover(s, 8);
        /* A pending shutdown has completed only now that the other nodes are back. */
        if (!recovered && count_nodes_up(s) < s->c.nodes) {
                power_on_all_nodes(s);
                recovered = try_to_recover(s, 8);
        }
        if (!recovered) {
                trace_placement(s);
                report_violation(s, VIOLATION_NO_OWNER,
                                 "a group is not running two minutes after the last fault");
                return;
        }
        for (int i = 0; i < 40 && !world_satisfies_constraints(s->w); i++)
                world_run(s->w, span_s(1)); /* a failback may be pending */
        if (!world_satisfies_constraints(s->w)) {
                trace_placement(s);
                report_violation(s, VIOLATION_CONSTRAINT,
                                 "a placement constraint is violated after the last fault");
        }
}

/* Waits until the replicas are synchronous again. A replica that was off for long catches up slowly while the
 * primary keeps accepting writes, and a failback may follow. */
static void wait_for_replicas_in_sync(struct schedule *s)
{
        if (world_replicas_are_in_sync(s->w))
                return;
        for (int i = 0; i < 120 && !world_replicas_are_in_sync(s->w); i++)
                world_run(s->w, span_s(1));
        world_run(s->w, span_s(10));
}

/* Checks that no group moves while there are no faults. First waits for pending failbacks, which recent node
 * failures (those of the last ten minutes) can delay by up to 30 s. */
static void check_no_group_moves(struct schedule *s)
{
        world_run(s->w, span_s(12));
        /* A node whose shutdown was waiting for a group to stop has powered off by now. */
        power_on_all_nodes(s);
        revert_operator_commands(s); /* commands that were issued without a leader have been applied by now */
        world_run(s->w, span_s(40));
        wait_for_replicas_in_sync(s);
        if (!s->c.tuning_round.us && !world_is_timing_in_effect(s->w, 0))
                report_violation(s, VIOLATION_STATE_DIVERGED,
                                 "the timing that all nodes have configured is not in effect");
        if (s->changes_members && !world_has_voters(s->w, world_all_nodes(s->w)))
                report_violation(s, VIOLATION_STATE_DIVERGED, "the voters differ from the configured nodes");
        world_reset_stats(s->w);
        world_run(s->w, span_s(5));
        for (uint8_t g = 0; g < s->c.groups; g++) {
                if (world_move_count(s->w, g) || world_time_without_holder(s->w, g).us)
                        trace_placement(s);
                if (world_move_count(s->w, g))
                        report_violation(s, VIOLATION_NEEDLESS_MOVE, "group%u moved without a fault", g);
                if (world_time_without_holder(s->w, g).us)
                        report_violation(s, VIOLATION_NO_OWNER, "group%u stopped without a fault", g);
        }
}

span schedule_max_failover_time(const struct schedule *s)
{
        uint8_t leader = world_leader(s->w);
        bool chosen = s->c.tuning_round.us && leader != NODE_NONE;
        span dead = chosen ? cluster_timing(world_node_cluster(s->w, leader)).dead : s->c.dead;
        span heartbeat = chosen ? cluster_timing(world_node_cluster(s->w, leader)).heartbeat : SPAN_ZERO;

        /* Add up the failure timeout as measured by a slow clock, one heartbeat interval, and three disk
         * writes: one for a leader election, and two for changes of the replicated state. */
        return span_us(dead.us * 105 / 100 + span_max(heartbeat, s->c.heartbeat).us + 3 * s->c.save_max.us +
                       span_ms(10).us + (has_arbiter_vote(s) ? s->c.arbiter->failover_overhead.us : 0) +
                       (s->c.slow_databases ? 300000 : 0));
}

static int64_t measure_failover(struct schedule *s, uint8_t group)
{
        uint8_t owner = world_group_holder(s->w, group);
        bool watched =
                !may_failover_be_blocked(s) && schedule_is_quorum(s, s->c.nodes - 1U) && owner != NODE_NONE;

        if (!watched)
                return -1;
        world_run(s->w, span_us(world_random(s->w, 200000)));
        world_reset_stats(s->w);
        world_power_off(s->w, owner);
        world_run(s->w, span_s(4));
        int64_t took = world_time_without_holder(s->w, group).us;
        if (took > schedule_max_failover_time(s).us)
                report_violation(s, VIOLATION_NO_OWNER,
                                 "group%u was taken over only after %.1f ms, more than %.1f", group,
                                 (double)took / 1000, (double)schedule_max_failover_time(s).us / 1000);
        for (uint8_t g = 0; g < single_owner_group_count(s); g++)
                if (world_move_count(s->w, g) > 1)
                        report_violation(s, VIOLATION_NEEDLESS_MOVE,
                                         "group%u moved %u times for one node failure", g,
                                         world_move_count(s->w, g));
        return took;
}

/* Checks that the returning nodes start the group that runs on all nodes (`everywhere`), and that the other
 * nodes keep running it. */
static void check_everywhere_after_rejoin(struct schedule *s, unsigned were_off)
{
        uint8_t g = single_owner_group_count(s);
        unsigned limit = s->c.policy.instances, stayed = s->c.nodes - were_off;
        unsigned missing = !limit || limit >= s->c.nodes ? were_off : limit > stayed ? limit - stayed : 0;

        if (world_move_count(s->w, g) != missing || world_time_without_holder(s->w, g).us)
                report_violation(s, VIOLATION_NEEDLESS_MOVE,
                                 "group%u, which runs everywhere, was started %u times when %u came back", g,
                                 world_move_count(s->w, g), were_off);
}

/* Checks invariant I4: a returning node disturbs no group. A failback to the node may interrupt a group only
 * for as long as a switchover does. */
static void check_node_rejoin(struct schedule *s)
{
        unsigned were_off = s->c.nodes - count_nodes_up(s);

        world_reset_stats(s->w);
        for (uint8_t i = 0; i < s->c.nodes; i++)
                world_power_on(s->w, i);
        world_run(s->w, span_s(6));
        if (s->c.everywhere)
                check_everywhere_after_rejoin(s, were_off);
        for (uint8_t g = 0; g < single_owner_group_count(s); g++) {
                bool stays = g % 2; /* odd-numbered groups do not fail back automatically */
                if (world_move_count(s->w, g) > !stays)
                        report_violation(s, VIOLATION_NEEDLESS_MOVE,
                                         "group%u moved %u times when a node came back", g,
                                         world_move_count(s->w, g));
                if (world_time_without_holder(s->w, g).us > (stays ? 0 : s->c.stop_max.us + span_ms(30).us))
                        report_violation(s, VIOLATION_NO_OWNER,
                                         "group%u was down for %.1f ms when a node came back", g,
                                         (double)world_time_without_holder(s->w, g).us / 1000);
        }
}

static void issue_random_maintenance_command(struct schedule *s)
{
        uint8_t by = (uint8_t)world_random(s->w, s->c.nodes), node = (uint8_t)world_random(s->w, s->c.nodes);
        uint8_t group = (uint8_t)world_random(s->w, s->c.groups);
        enum cluster_command_type kind = COMMAND_GROUP_MAINTENANCE_ON + world_random(s->w, 4);
        span duration = span_ms(world_random(s->w, 2) ? 500 + world_random(s->w, 4000) : 0);

        schedule_issue_command(s, by, kind, group, node, duration);
        s->faults++;
        world_run(s->w, span_ms(world_random(s->w, 30)));
}

/* Detaches one node (havend exits, but its groups keep running), or restarts havend on all detached nodes.
 * The next fault follows so soon that it can hit any step of that operation. */
static void detach_or_attach(struct schedule *s)
{
        uint8_t node = (uint8_t)world_random(s->w, s->c.nodes);

        if (world_random(s->w, 2))
                for (uint8_t i = 0; i < s->c.nodes; i++)
                        world_attach_node(s->w, i);
        else
                world_detach_node(s->w, node);
        s->faults++;
        world_run(s->w, span_ms(world_random(s->w, world_random(s->w, 2) ? 20 : 500)));
}

static void run_fault_phase(struct schedule *s)
{
        uint32_t before = 0, moves = 0;

        for (uint8_t g = 0; g < single_owner_group_count(s); g++)
                before += world_move_count(s->w, g);
        for (uint32_t faults = 4 + world_random(s->w, 12); faults > 0; faults--) {
                if (s->maintenance && world_random(s->w, 2))
                        issue_random_maintenance_command(s);
                if (s->c.migrates) {
                        schedule_issue_command(s, (uint8_t)world_random(s->w, s->c.nodes), COMMAND_MOVE, 0,
                                               NODE_NONE, SPAN_ZERO);
                        s->faults++;
                        world_run(s->w, span_ms(world_random(s->w, world_random(s->w, 2) ? 100 : 1500)));
                }
                if (arbiter_model_is_changing(s->c.arbiter) && world_random(s->w, 2)) {
                        world_change_arbiter_randomly(s->w);
                        s->faults++;
                }
                if (s->detach)
                        detach_or_attach(s);
                if (s->c.freeze_timeout.us)
                        schedule_inject_disturbance(s);
                schedule_inject_fault(s);
                world_run(s->w, span_ms(world_random(s->w, world_random(s->w, 4) ? 700 : 4000)));
        }
        for (uint8_t g = 0; g < single_owner_group_count(s); g++)
                moves += world_move_count(s->w, g);
        /* Each fault and each flap may move every group twice: away and back. */
        uint32_t allowed = 2 * (s->faults + 12 * s->flaps + 2);
        /* A shared failure causes an attempt on every node, and further ones while the delays are short. */
        allowed += s->c.failures_persist ? s->faults * s->c.nodes : 0;
        if (moves - before > single_owner_group_count(s) * allowed)
                report_violation(s, VIOLATION_NEEDLESS_MOVE, "%u moves for %u faults", moves - before,
                                 s->faults);
}

static uint32_t count_moves(const struct schedule *s)
{
        uint32_t moves = 0;

        for (uint8_t g = 0; g < s->c.groups; g++)
                moves += world_move_count(s->w, g);
        return moves;
}

static struct schedule_result build_schedule_result(struct schedule *s)
{
        struct schedule_result r = {.nodes = s->c.nodes,
                                    .arbiter = has_arbiter_vote(s) ? s->c.arbiter->name : "absent",
                                    .virtual_us = world_now(s->w).us,
                                    .steps = world_step_count(s->w),
                                    .tolerated_split = world_tolerated_split_count(s->w) > 0,
                                    .max_message_rate = world_max_message_rate(s->w),
                                    .failover_us = -1};

        if (r.tolerated_split)
                r.tolerated_split_us = world_longest_split_brain(s->w).us;
        if (r.max_message_rate > MESSAGE_RATE_MAX)
                report_violation(s, VIOLATION_MESSAGE_STORM, "%u messages to one node in a second",
                                 r.max_message_rate);
        for (int v = 0; v < VIOLATION_COUNT; v++) {
                r.violated[v] = world_violation_count(s->w, (enum violation)v) > 0;
                r.failed |= r.violated[v];
        }
        snprintf(r.text, sizeof(r.text), "%s", world_violation_text(s->w));
        return r;
}

struct schedule_result schedule_run(const struct schedule_options *o, uint64_t seed, FILE *trace)
{
        struct schedule s = {.c = schedule_generate_world_config(o, seed, trace),
                             .maintenance = o->maintenance,
                             .detach = o->detach};
        int64_t took = -1;
        uint32_t moves = 0;

        if (o->quiet) {
                s.c.loss = s.c.late = s.c.duplicate = 0;
                s.c.delay_max = span_us(400);
                s.c.heartbeat = span_ms(100);
                s.c.dead = span_ms(500);
                s.c.links = 2;
        }
        if (o->jitter)
                schedule_configure_for_jitter(o, &s.c);
        s.changes_members = s.c.nodes >= 3 && s.c.arbiter != &arbiter_fence && seed / 3 % 2;
        s.w = world_new(&s.c);
        if (o->freeze)
                schedule_check_outage_bound(&s);
        if (o->recovery)
                schedule_check_availability(&s);
        world_run_until_settled(s.w, span_s(20));
        if (o->quiet) {
                world_run(s.w, span_s(3600));
        } else if (o->jitter) {
                world_run(s.w, span_s(2)); /* waits for failbacks */
                schedule_replay_jitter(&s, span_s(600));
        } else if (!o->trial_only) {
                if (s.c.tuning_round.us)
                        world_run(s.w, span_s(5)); /* lets the tuning reach the shortest timeout */
                run_fault_phase(&s);
                check_survivors_recover(&s);
                check_all_nodes_recover(&s);
                moves = count_moves(&s);
                /* Run the final fault-free phase. Skip it if there are placement constraints, because its
                 * time limits do not allow for the delays that they cause. */
                if (seed % FAULT_FREE_PHASE_EVERY_N_SEEDS == 0 && !s.c.constraints) {
                        world_disable_random_faults(s.w);
                        /* The many pauses have raised the tuned failure timeout, and with it the failback
                         * delay. Wait for pending failbacks. */
                        if (o->freeze)
                                world_run(s.w, span_s(120));
                        check_no_group_moves(&s);
                        schedule_check_short_disturbance(&s);
                        took = measure_failover(&s, (uint8_t)world_random(s.w, single_owner_group_count(&s)));
                        moves += count_moves(&s);
                        check_node_rejoin(&s);
                }
        }
        struct schedule_result r = build_schedule_result(&s);
        r.failover_us = took;
        r.moves = moves;
        r.failovers = took >= 0;
        for (uint8_t g = 0; o->jitter && g < s.c.groups; g++) {
                r.needless_moves += world_move_count(s.w, g);
                r.needless_outage_us += world_time_without_holder(s.w, g).us;
        }
        r.dead_us = s.w && world_leader(s.w) != NODE_NONE
                            ? cluster_timing(world_node_cluster(s.w, world_leader(s.w))).dead.us
                            : 0;
        world_free(s.w);
        return r;
}
