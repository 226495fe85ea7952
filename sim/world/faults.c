/* Injects faults of machines, disks, services and the arbiter into a simulated world, and delivers operator
 * commands. Network faults are in network.c. */
#include "world/arbiter_model.h"
#include "world/database.h"
#include "world/migration.h"

#include <string.h>

/* --- Machines --- */

void world_power_off(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];

        world_update_time_stats(w, w->now);
        world_record_partition_time(w);
        m->powered = m->core_up = m->saving = false;
        machine_end_pause(w, m, w->now + 1);
        m->incarnation++;
        m->requests_lock = false;
        for (uint8_t g = 0; g < GROUPS_AND_LOCK_MAX; g++)
                w->holder_lost_at[g] = m->held[g].exclusive ? w->now : w->holder_lost_at[g];
        memset(m->held, 0, sizeof(m->held));
        sim_guest_stop(w, m);
        sim_db_power_off(w, m);
        sim_supervisor_update_deadline(w, m);
        if (w->config.arbiter && w->config.arbiter->on_core_exit)
                w->config.arbiter->on_core_exit(w, w->arbiter_state, node, true);
}

void world_power_on(struct world *w, uint8_t node)
{
        if (!w->machine[node].powered)
                machine_boot(w, &w->machine[node]);
}

void world_kill_core(struct world *w, uint8_t node, span back_after)
{
        if (w->machine[node].core_up)
                machine_kill_core(w, &w->machine[node], back_after);
}

void world_restart_haven(struct world *w, uint8_t node, span back_after)
{
        struct machine *m = &w->machine[node];

        if (!m->powered)
                return;
        world_update_time_stats(w, w->now);
        world_record_partition_time(w);
        m->core_up = m->supervisor_paused = m->saving = m->detached = false;
        machine_end_pause(w, m, w->now + 1);
        m->incarnation++;
        for (uint8_t g = 0; g < GROUPS_AND_LOCK_MAX; g++) {
                m->held[g].job = ++w->sequence;
                m->held[g].orphan = m->held[g].exclusive;
        }
        sim_supervisor_update_deadline(w, m);
        if (w->config.arbiter && w->config.arbiter->on_core_exit)
                w->config.arbiter->on_core_exit(w, w->arbiter_state, node, false);
        world_schedule_event(w, back_after,
                             (struct sim_event){.type = SIM_EV_HAVEND_RESTART,
                                                .node = node,
                                                .incarnation = m->incarnation});
}

void world_pause_core(struct world *w, uint8_t node, span length)
{
        struct machine *m = &w->machine[node];

        if (!m->core_up || m->paused)
                return;
        world_update_time_stats(w, w->now);
        m->paused = true;
        world_schedule_event(
                w, length,
                (struct sim_event){.type = SIM_EV_RESUME, .node = node, .incarnation = m->incarnation});
}

void world_pause_supervisor(struct world *w, uint8_t node, span length)
{
        struct machine *m = &w->machine[node];

        if (!m->powered || m->supervisor_paused)
                return;
        m->supervisor_paused = true;
        m->supervisor_pauses++;
        if (w->config.watchdog.us)
                machine_watchdog_arm(w, m);
        world_schedule_event(
                w, length,
                (struct sim_event){.type = SIM_EV_SUPERVISOR_RESUME, .node = node, .incarnation = m->boot});
}

void world_pause_machine(struct world *w, uint8_t node, span length)
{
        world_pause_core(w, node, length);
        world_pause_supervisor(w, node, length);
}

/* --- Disks --- */

void world_delete_state_file(struct world *w, uint8_t node)
{
        w->machine[node].state_valid = false;
        w->machine[node].disk = (struct cluster_state){.voted_for = NODE_NONE};
        sim_db_erase_node_records(w, node);
}

void world_back_up_state(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];

        m->backup = m->disk;
        m->backup_boot = m->boot;
}

bool world_restore_state(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];

        if (m->backup_boot == 0)
                return false;
        m->disk = m->backup;
        m->boot = m->backup_boot;
        return true;
}

void world_set_disk_fault(struct world *w, uint8_t node, span more, bool fails)
{
        struct machine *m = &w->machine[node];

        m->disk_delay = more;
        m->disk_fails = fails;
        if (fails && m->core_up && !m->paused)
                /* Attempt a write, so that the node notices the fault. The real haven-core would notice it at
                 * its next periodic save. */
                machine_save_state(w, m);
}

void world_use_old_release(struct world *w, uint8_t node)
{
        w->machine[node].old_release = true;
}

void world_use_current_release(struct world *w, uint8_t node)
{
        if (!w->machine[node].old_release)
                return;
        w->machine[node].old_release = false;
        world_kill_core(w, node, span_ms(5 + world_random(w, 25)));
}

void world_describe_peer(struct world *w, uint8_t node, uint8_t peer, bool is_too_old)
{
        machine_process_event(
                w, &w->machine[node],
                &(struct cluster_event){.type = CLUSTER_EV_PEER_DESCRIBED, .node = peer, .yes = is_too_old});
}

/* --- Services --- */

void world_set_service_faults(struct world *w, uint8_t node, struct service_faults faults)
{
        w->machine[node].faults = faults;
}

void world_fail_group(struct world *w, uint8_t node, uint8_t group)
{
        struct machine *m = &w->machine[node];
        int index = m->core_up ? machine_group_index(w, m, group) : -1;

        if (index < 0 || !m->held[group].exclusive || m->held[group].starting || m->held[group].stopping)
                return;
        machine_report_failure(w, m, group,
                               m->faults.start_fails > 0 || m->faults.broken_groups >> group & 1);
}

static void report_restarting(struct world *w, struct machine *m, uint8_t group, bool restarting)
{
        int index = m->core_up && !m->paused ? machine_group_index(w, m, group) : -1;

        if (index >= 0)
                machine_process_event(w, m,
                                      &(struct cluster_event){.type = CLUSTER_EV_RESTARTING,
                                                              .group = (uint8_t)index,
                                                              .yes = restarting});
}

void world_restart_in_place(struct world *w, uint8_t node, uint8_t group, span length)
{
        report_restarting(w, &w->machine[node], group, true);
        world_run(w, length);
        w->started[group] = w->now;
        report_restarting(w, &w->machine[node], group, false);
}

void world_set_verification(struct world *w, uint8_t node, enum verification verification)
{
        struct cluster_event event = {.type = CLUSTER_EV_VERIFICATION};

        for (size_t g = 0; g < WORLD_GROUPS_MAX; g++)
                verification_add_to_masks(&event.verification, g, verification, false);
        machine_process_event(w, &w->machine[node], &event);
}

void world_set_obstacle(struct world *w, uint8_t node, uint8_t group, enum obstacle obstacle, bool present)
{
        uint32_t *obstacles = &w->machine[node].obstacles[group];

        *obstacles = (*obstacles & ~(1U << obstacle)) | (uint32_t)present << obstacle;
        machine_report_eligibility(w, &w->machine[node], group);
}

void world_set_degraded(struct world *w, uint8_t node, uint8_t group, bool degraded)
{
        world_set_obstacle(w, node, group, OBSTACLE_TOLERATED_CHECK, degraded);
}

void world_set_out_of_service(struct world *w, uint8_t node, uint8_t group, bool out_of_service)
{
        world_set_obstacle(w, node, group, OBSTACLE_LOCAL_SERVICE, out_of_service);
}

void world_report_provider_holder(struct world *w, uint8_t group, uint8_t holder)
{
        for (struct machine *m = w->machine; m < w->machine + w->config.nodes; m++) {
                int index = m->core_up && !m->paused ? machine_group_index(w, m, group) : -1;
                if (index >= 0)
                        machine_process_event(w, m,
                                              &(struct cluster_event){.type = CLUSTER_EV_PROVIDER_HOLDER,
                                                                      .group = (uint8_t)index,
                                                                      .node = holder});
        }
}

void world_set_prerequisite_missing(struct world *w, uint8_t node, uint8_t group, bool unable)
{
        world_update_time_stats(w, w->now);
        w->machine[node].not_ready[group] = unable;
        w->machine[node].partial[group] = 0;
        machine_report_eligibility(w, &w->machine[node], group);
}

void world_set_addresses_missing(struct world *w, uint8_t node, uint8_t group, uint8_t count, bool links_down)
{
        world_update_time_stats(w, w->now);
        w->machine[node].not_ready[group] = count > 0;
        w->machine[node].partial[group] = count;
        w->machine[node].links_down = links_down;
        machine_report_eligibility(w, &w->machine[node], group);
}

void world_set_mirror_backlog(struct world *w, uint8_t node, uint8_t group, bool backlog)
{
        w->machine[node].backlog[group] = backlog;
}

void world_set_penalty(struct world *w, uint8_t node, uint16_t penalty)
{
        if (w->machine[node].core_up)
                machine_process_event(w, &w->machine[node],
                                      &(struct cluster_event){.type = CLUSTER_EV_PENALTY,
                                                              .penalty = penalty,
                                                              .text = "a check"});
}

void world_set_storage_access(struct world *w, uint8_t node, bool access)
{
        w->machine[node].lacks_storage = !access;
        if (w->machine[node].core_up)
                machine_process_event(
                        w, &w->machine[node],
                        &(struct cluster_event){.type = CLUSTER_EV_STORAGE_ACCESS, .yes = access});
}

void world_set_conflict_detection(struct world *w, bool refuse)
{
        w->detects_conflicts = refuse;
}

/* --- Operators --- */

void world_shut_down_node(struct world *w, uint8_t node)
{
        machine_process_event(w, &w->machine[node], &(struct cluster_event){.type = CLUSTER_EV_LEAVE});
}

void world_detach_node(struct world *w, uint8_t node)
{
        machine_process_event(w, &w->machine[node], &(struct cluster_event){.type = CLUSTER_EV_DETACH});
}

bool world_is_detached(const struct world *w, uint8_t node)
{
        return w->machine[node].powered && w->machine[node].detached;
}

void world_attach_node(struct world *w, uint8_t node)
{
        if (world_is_detached(w, node))
                machine_boot_core(w, &w->machine[node], false);
}

void world_issue_command(struct world *w, uint8_t node, struct cluster_command order)
{
        if (order.type == COMMAND_CONFIRM_OFF)
                world_report_confirmed_off(w, node, order.node);
        if (order.type == COMMAND_MOVE && order.node != NODE_NONE)
                w->manually_promoted |=
                        w->config.asynchronous & ~w->config.never_promoted & 1ULL << order.node;
        machine_process_event(w, &w->machine[node],
                              &(struct cluster_event){.type = CLUSTER_EV_COMMAND, .command = order});
}

void world_set_next_haven_version(struct world *w, uint8_t node, uint32_t release)
{
        w->machine[node].release = release;
}

/* --- The arbiter --- */

void world_inject_arbiter_fault(struct world *w)
{
        if (w->config.arbiter && w->config.arbiter->inject_fault)
                w->config.arbiter->inject_fault(w, w->arbiter_state);
}

void world_repair_arbiter(struct world *w)
{
        if (w->config.arbiter && w->config.arbiter->repair)
                w->config.arbiter->repair(w, w->arbiter_state);
}

void world_cut_arbiter_link(struct world *w, uint8_t node, bool cut)
{
        w->config.arbiter->cut_link(w->arbiter_state, node, cut);
}

void world_change_arbiter_state(struct world *w, enum arbiter_state_op operation)
{
        w->config.arbiter->change_state(w, w->arbiter_state, operation);
}

struct version world_arbiter_stored_version(const struct world *w)
{
        return w->config.arbiter->stored_version(w, w->arbiter_state);
}
