/* Chooses and injects the random faults and operator commands of a schedule. */
#include "schedule/schedule_internal.h"

#include "world/arbiter_model.h"

void schedule_issue_command(struct schedule *s, uint8_t by, enum cluster_command_type kind, uint8_t group,
                            uint8_t node, span duration)
{
        world_issue_command(s->w, by,
                            (struct cluster_command){.type = kind,
                                                     .id = ++s->command_id,
                                                     .group = world_group_id(group),
                                                     .node = node,
                                                     .duration = duration});
}

static void issue_random_command(struct schedule *s, uint8_t by, uint8_t node)
{
        struct world *w = s->w;
        uint8_t group = (uint8_t)world_random(w, s->c.groups);
        span duration = span_ms(500 + world_random(w, 4000));

        switch (world_random(w, 12)) {
        case 0: schedule_issue_command(s, by, COMMAND_STOP, group, NODE_NONE, SPAN_ZERO); break;
        case 1: schedule_issue_command(s, by, COMMAND_START, group, NODE_NONE, SPAN_ZERO); break;
        case 2: schedule_issue_command(s, by, COMMAND_CLEAR, group, NODE_NONE, SPAN_ZERO); break;
        case 3: schedule_issue_command(s, by, COMMAND_STANDBY, group, node, duration); break;
        case 4: schedule_issue_command(s, by, COMMAND_ONLINE, group, node, SPAN_ZERO); break;
        case 5: schedule_issue_command(s, by, COMMAND_MAINTENANCE_ON, group, NODE_NONE, duration); break;
        case 6: schedule_issue_command(s, by, COMMAND_MAINTENANCE_OFF, group, NODE_NONE, SPAN_ZERO); break;
        case 7:
                if (s->c.fence)
                        schedule_issue_command(s, by, COMMAND_FENCE, group, node, SPAN_ZERO);
                break;
        /* Issue `haven confirm-off` only for a node that is really off, because a false confirmation can
         * cause split brain. */
        case 8:
                if (!world_is_powered(s->w, node))
                        schedule_issue_command(s, by, COMMAND_CONFIRM_OFF, group, node, SPAN_ZERO);
                break;
        default:
                schedule_issue_command(s, by, COMMAND_MOVE, group, world_random(w, 2) ? node : NODE_NONE,
                                       SPAN_ZERO);
                break;
        }
}

/* Splits the nodes into two sides of random size that cannot reach each other. */
static void inject_partition(struct schedule *s)
{
        uint64_t side = 0;

        for (uint8_t i = 0; i < s->c.nodes; i += 8)
                side |= (uint64_t)world_random(s->w, 1U << (s->c.nodes - i < 8 ? s->c.nodes - i : 8)) << i;
        for (uint8_t i = 0; i < s->c.nodes; i++)
                for (uint8_t j = (uint8_t)(i + 1); j < s->c.nodes; j++)
                        world_cut_links_between(s->w, i, j, (side >> i & 1) != (side >> j & 1));
}

/* Cuts a random subset of the links, independently in each direction. */
static void inject_partial_partition(struct schedule *s)
{
        for (uint8_t i = 0; i < s->c.nodes; i++)
                for (uint8_t j = 0; j < s->c.nodes; j++)
                        for (uint8_t l = 0; l < s->c.links; l++)
                                if (i != j)
                                        world_cut_link(s->w, i, j, l, world_random(s->w, 10) < 4);
}

static void inject_network_fault(struct schedule *s, uint8_t node, uint8_t other)
{
        struct world *w = s->w;

        switch (world_random(w, 9)) {
        case 0: world_isolate_node(w, node, world_random(w, 2)); break;
        case 1: world_cut_links_between(w, node, other, world_random(w, 2)); break;
        case 2:
                world_cut_link(w, node, other, (uint8_t)world_random(w, s->c.links), world_random(w, 2));
                break;
        case 3: inject_partition(s); break;
        case 4: inject_partial_partition(s); break;
        case 5: world_replay_packets(w); break;
        case 6:
                world_set_link_delay(w, node, other,
                                     world_random(w, 2) ? span_ms(world_random(w, 900)) : SPAN_ZERO);
                break;
        case 7:
                s->flaps++;
                world_flap_node(w, node, 1 + world_random(w, 6), span_ms(30 + world_random(w, 900)));
                break;
        case 8: world_inject_arbiter_fault(w); break;
        }
}

static void inject_machine_fault(struct schedule *s, uint8_t node)
{
        struct world *w = s->w;
        span pause = span_ms(20 + world_random(w, s->c.exclusive_data ? 8000 : 1500));

        switch (world_random(w, 10)) {
        case 0: world_power_off(w, node); break;
        case 1:
        case 2: world_kill_core(w, node, span_ms(5 + world_random(w, 60))); break;
        case 3: world_pause_core(w, node, pause); break;
        case 4: world_pause_supervisor(w, node, pause); break;
        case 5: world_pause_machine(w, node, pause); break;
        case 6: world_shut_down_node(w, node); break;
        case 7: world_restart_haven(w, node, span_ms(20 + world_random(w, 250))); break;
        default: world_power_on(w, node); break;
        }
}

/* Returns whether the schedule may delete or roll back a node's state file. A second loss, or a loss in a
 * pair without an arbiter, could erase the state of a majority, which only an operator can repair. */
static bool may_lose_state(const struct schedule *s)
{
        return !s->lost_state && schedule_is_quorum(s, s->c.nodes - 1U) &&
               (!arbiter_model_is_changing(s->c.arbiter) ||
                s->c.nodes > 2) &&                      /* no arbiter votes during a change */
               (!s->changes_members || s->c.nodes > 3); /* a majority must remain while one node is removed */
}

static void inject_disk_fault(struct schedule *s, uint8_t node)
{
        struct world *w = s->w;

        switch (world_random(w, 4)) {
        case 0: world_set_disk_fault(w, node, span_ms(world_random(w, 400)), false); break;
        case 1: world_set_disk_fault(w, node, SPAN_ZERO, world_random(w, 2)); break;
        case 2:
                if (world_is_powered(w, node) || !may_lose_state(s) || (s->c.replicated && s->lost_data))
                        break;
                world_delete_state_file(w, node);
                s->lost_state = s->lost_data = true;
                break;
        case 3:
                if (world_is_powered(w, node))
                        world_back_up_state(w, node);
                else if (may_lose_state(s) && !(s->c.replicated && s->lost_data) &&
                         world_restore_state(w, node))
                        s->lost_state = s->lost_data = true;
                break;
        }
}

/* Reverts the whole machine to the time of the first fault, if rule 55 promises to recognize that. */
static void inject_revert(struct schedule *s, uint8_t node)
{
        if (s->lost_data || !may_lose_state(s) || s->changes_members ||
            !world_is_revert_noticeable(s->w, node))
                return;
        world_revert_machine(s->w, node, world_random(s->w, 4) == 0);
        s->lost_state = s->lost_data = true;
        if (world_random(s->w, 2))
                world_power_on(s->w, node);
}

/* Injects a database fault. Data is restored at most once per schedule, because a second restore could
 * destroy the last up-to-date copy. */
static void inject_database_fault(struct schedule *s, uint8_t node, uint8_t other)
{
        struct world *w = s->w;

        switch (world_random(w, 8)) {
        case 6:
        case 7:
                for (uint8_t i = 0; i < s->c.nodes; i++)
                        inject_revert(s, (uint8_t)((node + i) % s->c.nodes));
                break;
        case 0:
        case 1: world_crash_database(w, node); break;
        case 2: world_cut_replication(w, node, other, world_random(w, 2)); break;
        case 3: world_back_up_data(w, node); break;
        case 4:
                if (!s->lost_data)
                        s->lost_data = world_restore_data(w, node, world_random(w, 3) == 0);
                break;
        case 5:
                world_crash_database(w,
                                     world_group_holder(w, 0) == NODE_NONE ? node : world_group_holder(w, 0));
                break;
        }
}

static void inject_service_fault(struct schedule *s, uint8_t node)
{
        struct world *w = s->w;
        uint8_t group = (uint8_t)world_random(w, s->c.groups);

        /* A failure that all nodes share, as that of a back end. */
        if (s->c.failures_persist && world_random(w, 2)) {
                for (uint8_t i = 0; i < s->c.nodes; i++) {
                        world_set_service_faults(w, i, (struct service_faults){.start_fails = 1});
                        world_fail_group(w, i, group);
                }
                return;
        }
        switch (world_random(w, 5)) {
        case 0:
        case 1: world_fail_group(w, node, group); break;
        case 2:
                if (world_random(w, 2))
                        world_set_degraded(w, node, group, world_random(w, 2));
                else
                        world_set_prerequisite_missing(w, node, group, world_random(w, 2));
                break;
        case 3:
                world_set_service_faults(
                        w, node,
                        (struct service_faults){.start_fails = world_random(w, 2) ? 0.5 : 0,
                                                .stop_fails = world_random(w, 3) ? 0 : 0.5,
                                                .start_delay = span_ms(world_random(w, 3) ? 0 : 3000),
                                                .stop_delay = span_ms(world_random(w, 3) ? 0 : 3000),
                                                .reports_late = world_random(w, 2)});
                break;
        case 4: world_set_service_faults(w, node, (struct service_faults){0}); break;
        }
}

/* Removes one node at a time from the configuration, or adds it again. The change reaches all nodes or only
 * some, and the removed node may be on or off. */
static void change_membership(struct schedule *s, uint8_t node)
{
        uint64_t all = world_all_nodes(s->w);

        if (s->removed_node == 0 && world_random(s->w, 2))
                s->removed_node = 1ULL << node;
        else if (world_random(s->w, 3) == 0)
                s->removed_node = 0;
        bool some = world_random(s->w, 3) == 0;
        if (s->removed_node && world_random(s->w, 2))
                world_power_off(s->w, (uint8_t)__builtin_ctzll(s->removed_node));
        for (uint8_t i = 0; i < s->c.nodes; i++)
                if (!(some && world_random(s->w, 2)) && !(s->removed_node & 1ULL << i))
                        world_set_node_list(s->w, i, all & ~s->removed_node);
        if (s->removed_node == 0)
                for (uint8_t i = 0; i < s->c.nodes; i++)
                        if (world_random(s->w, 2))
                                world_power_on(s->w, i);
}

/* Makes programs request and release the lock. Occasionally an operator revokes the lock. */
static void inject_lock_activity(struct schedule *s, uint8_t node, uint8_t other)
{
        struct world *w = s->w;
        uint8_t holder = world_group_holder(w, WORLD_LOCK_INDEX);

        switch (world_random(w, 5)) {
        case 0:
                world_issue_command(w, node,
                                    (struct cluster_command){.type = COMMAND_CLEAR,
                                                             .id = ++s->command_id,
                                                             .group = world_lock_id(),
                                                             .node = NODE_NONE});
                break;
        case 1: world_request_lock(w, node, false); break;
        case 2: world_release_lock(w, holder == NODE_NONE ? node : holder); break;
        default:
                world_request_lock(w, node, true);
                world_request_lock(w, other, true);
                break;
        }
}

void schedule_inject_fault(struct schedule *s)
{
        struct world *w = s->w;
        uint8_t node = (uint8_t)world_random(w, s->c.nodes), other = (uint8_t)world_random(w, s->c.nodes);
        uint32_t what = world_random(w, 20);

        for (uint8_t i = 0; s->c.replicated && s->faults == 0 && i < s->c.nodes; i++)
                world_take_snapshot(w, i);
        s->faults++;
        if (s->c.locks && world_random(w, 3) == 0)
                inject_lock_activity(s, node, other);
        if (s->c.replicated && world_random(w, 5) == 0)
                inject_database_fault(s, node, other);
        else if (s->changes_members && world_random(w, 4) == 0)
                change_membership(s, node);
        else if (what < 6)
                inject_network_fault(s, node, other);
        else if (what < 12)
                inject_machine_fault(s, node);
        else if (what < 14)
                inject_disk_fault(s, node);
        else if (what < 16)
                inject_service_fault(s, node);
        else if (what < 18)
                issue_random_command(s, node, other);
        else if (what == 18)
                world_configure_node(w, node, world_random(w, VARIANT_COUNT), world_random(w, 4) != 0);
        else
                world_restart_with_release(w, node, 1);
}
