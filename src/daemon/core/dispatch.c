/* The center of haven-core: passes each event to the cluster state machine and carries out the resulting
 * actions. Safety requires this order: first update the shared memory (docs/internals/rules.md, rule 5), then
 * start and stop resources, and only then send messages. */
#include "daemon/core/core.h"

#include "base/log.h"
#include "base/system/liveness.h"
#include "base/text.h"
#include "cluster/groups/detach.h"
#include "cluster/groups/maintenance.h"
#include "daemon/core/control/detach.h"
#include "daemon/core/group/connections.h"
#include "daemon/core/group/freezing.h"
#include "daemon/core/group/maintenance.h"
#include "daemon/core/problems/problems.h"
#include "daemon/core/quorum/quorum.h"
#include "daemon/core/quorum/unfence.h"
#include "daemon/core/saved_pauses.h"

#include <assert.h>
#include <string.h>

#define SEQUENCE_NUMBER_MARGIN 1000000

/* Returns whether any group has a freeze timeout and the eBPF lease filter is enabled and working. The
 * supervisor reads the result from `core_freezes` in shared memory. */
static bool can_freeze_with_lease_gate(const struct core *core)
{
        for (uint8_t g = 0; g < core->settings->group_count; g++)
                if (core->settings->group[g].freeze_timeout.us)
                        return core->config->gate != LEASE_GATE_POLICY_OFF && !core->lease_gate_error[0];
        return false;
}

static void write_shared_state(struct core *core)
{
        const struct cluster_shared_state *p = cluster_get_shared_state(core->cluster);
        struct shared_state *shared = core->inherited.shared;

        shared->term = p->term;
        shared->last_ack_us = p->last_ack.us;
        shared->is_leader = p->is_leader;
        shared->heard = p->heard;
        shared->has_newest_state = p->has_newest_state;
        atomic_store(&shared->core_freezes, can_freeze_with_lease_gate(core));
        for (uint8_t i = 0; i < p->ownership_count; i++) {
                const struct cluster_ownership *ownership = &p->ownership[i];
                struct shared_group *g = shared_group_find_or_add(shared, ownership->group);
                assert(g); /* The shared memory has an entry for every possible group. */
                g->ownership = ownership->state;
                *shared_group_sync_set_request(shared, g) = (struct shared_sync_set_request){
                        ownership->sync_request.requested, ownership->sync_request.wait,
                        ownership->sync_request.serial};
                memcpy(shared->lock[g - shared->group], ownership->lock, sizeof(ownership->lock));
                shared_group_mark_epoch_ended(g, ownership->sealed);
        }
}

/* Passes a new expiry time of the lease to the supervisor, the eBPF lease filter and the engine.
 *
 * The filter has a single deadline for all addresses, so extending it unblocks all of them. That must not
 * happen to the addresses of a group that was lost when the previous lease expired, and that is still being
 * stopped. Such addresses are therefore blocked permanently first. */
static void propagate_lease_expiry(struct core *core)
{
        struct shared_state *shared = core->inherited.shared;
        instant before = shared_state_lease_end(shared),
                end = cluster_resource_stop_deadline(cluster_get_shared_state(core->cluster));

        if (end.us == before.us)
                return;
        bool ended = instant_reached(instant_now(), before);
        for (size_t i = 0; ended && i < core->config->group_count; i++) {
                enum shared_entry_state state = shared_entry_get_state(
                        &shared_group_find_or_add(shared, core->config->group[i].id)->state);
                if (state == SHARED_ENTRY_RELEASING || state == SHARED_ENTRY_FROZEN)
                        engine_on_lease_expired(core->engine, (int)i);
        }
        supervisor_ipc_renew_lease(&core->inherited, end);
        vip_set_lease_expiry(core->vip_manager, end);
        engine_renew_lease(core->engine, end);
}

/* Tries to free the shared memory entry of a group that is no longer configured, and returns whether the
 * entry is free.
 *
 * haven-core cannot stop a group whose definition it lacks. The entry is therefore freed only after the lease
 * has expired, and the supervisor has removed the addresses and killed the processes. The entry of a group
 * with `exclusive = data` is not freed even then, because its resources may run outside haven's cgroup. */
static bool try_free_removed_group(struct core *core, size_t i)
{
        struct shared_state *shared = core->inherited.shared;
        struct shared_group *g = &shared->group[i];

        if (shared_entry_get_state(&g->state) == SHARED_ENTRY_FREE)
                return true;
        if (shared->exclusive_data[i] || !instant_reached(instant_now(), shared_state_lease_end(shared)) ||
            core_has_unconfigured_address(core) ||
            (shared->cgroup_root[0] != '\0' && liveness_cgroup_is_populated(shared->cgroup_root)))
                return false;
        return shared_group_mark_free(g);
}

static void read_shared_state(struct core *core, struct cluster_shared_state *ret_shared)
{
        struct shared_state *shared = core->inherited.shared;
        struct cluster_shared_state *p = ret_shared;

        memset(p, 0, sizeof(*p));
        p->term = shared->term;
        p->last_ack = (instant){shared->last_ack_us};
        p->is_leader = shared->is_leader;
        p->heard = shared->heard;
        p->has_newest_state = shared->has_newest_state;
        p->lease_end = shared_state_lease_end(shared);
        p->detached = shared_state_is_detached(shared);
        for (size_t i = 0; i < GROUPS_MAX; i++) {
                struct shared_group *g = &shared->group[i];
                if (g->group == 0)
                        continue;
                struct cluster_ownership *ownership = &p->ownership[p->ownership_count++];
                /* A frozen group can be resumed only by the haven-core that froze it. That process has
                 * exited, so stop the group. */
                if (shared_entry_get_state(&g->state) == SHARED_ENTRY_FROZEN)
                        shared_group_begin_release(g);
                bool gone = core_group_index(core->config, g->group) < 0 && try_free_removed_group(core, i);
                bool releasing = shared_entry_get_state(&g->state) == SHARED_ENTRY_RELEASING;
                ownership->group = g->group;
                ownership->state = gone        ? OWNERSHIP_NONE
                                   : releasing ? OWNERSHIP_STOPPING
                                               : (enum ownership_state)g->ownership;
                ownership->epoch = (struct epoch){.term = g->epoch_term, .n = g->epoch_n};
                ownership->sealed = shared_group_last_ended_epoch(g);
                text_copy(ownership->lock, sizeof(ownership->lock), shared->lock[i]);
                const struct shared_sync_set_request *k = shared_group_sync_set_request(shared, g);
                ownership->sync_request = (struct sync_set_request){
                        .requested = k->requested, .wait = k->wait, .serial = k->serial};
        }
}

/* Tells the engine, for each group, whether this node might have to take the group over, so that its
 * resources can prepare in advance. That is the case if the group is meant to run and this node is not in
 * standby. */
static void prepare_for_failover(struct core *core)
{
        const struct document *d = cluster_document(core->cluster);
        bool works = core->self >= d->member_count || !d->member[core->self].standby;

        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                const struct assignment *a = document_find_group_hinted(d, g->id, i);
                bool wanted = a ? a->admin == GROUP_ENABLED : g->policy.initial_state == INITIAL_STARTED;
                if (!maintenance_was_never_managed(&core->settings->group[i], d))
                        engine_set_standby_readiness(
                                core->engine, (int)i, works && wanted,
                                cluster_holds_group(core->cluster, g->id) &&
                                        !cluster_is_group_parked(core->cluster, (uint8_t)i));
        }
}

void core_check_sequence_number(struct core *core, uint32_t seq)
{
        /* Nodes that have started together must not restart together. */
        uint32_t limit = UINT32_MAX - ((uint32_t)core->self + 1) * SEQUENCE_NUMBER_MARGIN;

        if (seq >= limit)
                core_schedule_restart(core, "the sequence numbers of the messages are nearly exhausted");
}

static void send_heartbeats(struct core *core, uint64_t to)
{
        for (int node = 0; to; node++, to >>= 1) {
                if (!(to & 1))
                        continue;
                cluster_build_message(core->cluster, instant_now(), (uint8_t)node, &core->message);
                transport_send(core->transport, node, &core->message);
                core_check_sequence_number(core, core->message.seq);
        }
}

static void finish_shutdown(void *user)
{
        struct core *core = user;

        supervisor_ipc_send(&core->inherited, CORE_MSG_STOPPED);
        uv_stop(core->loop);
}

/* Stops the local database replicas cleanly, and then exits. Replicas keep running after this node's groups
 * have stopped, so this is the last step of a shutdown. */
static void stop_replicas_and_exit(struct core *core)
{
        engine_begin_shutdown(core->engine, finish_shutdown, core);
}

static void leave_cluster(struct core *core)
{
        core->exiting = true;
        core_saved_config_remove(core);
        log_info("%s has stopped its groups and left the cluster", core->config->node[core->self].name);
        if (!core_notify_shutdown(core, stop_replicas_and_exit))
                stop_replicas_and_exit(core);
}

static bool gives_up_a_group(const struct cluster_output *output)
{
        for (uint8_t i = 0; i < output->action_count; i++)
                if (output->action[i].type == ACTION_STOP || output->action[i].type == ACTION_FREEZE)
                        return true;
        return false;
}

static void apply_cluster_output(struct core *core)
{
        const struct cluster_output *output = &core->output;

        write_shared_state(core);
        for (uint8_t i = 0; i < output->action_count; i++)
                core_mark_releasing_before_stop(core, &output->action[i]);
        propagate_lease_expiry(core);
        core_status_file_write(core);
        for (uint8_t i = 0; i < output->log_count; i++)
                core_log_cluster_event(core, &output->log[i]);
        for (uint8_t g = 0; g < (uint8_t)core->config->group_count; g++) {
                engine_forbid_start(core->engine, g, cluster_may_have_migrated_away(core->cluster, g));
                engine_allow_partial_start(core->engine, g,
                                           cluster_may_run_group_partially(core->cluster, g));
        }
        core_maintenance_update(core);
        core_replication_update(core);
        core_mirrors_update(core);
        core_withdrawal_update(core);
        /* haven-tcp must keep the connections that the stop closes, because the resets might be lost. */
        if (gives_up_a_group(output))
                core_connections_update(core);
        for (uint8_t i = 0; i < output->action_count; i++)
                core_execute_action(core, &output->action[i]);
        send_heartbeats(core, output->send_to);
        prepare_for_failover(core);
        core_notify_update(core);
        for (uint8_t i = 0; i < output->completed_count; i++)
                core_on_command_done(core, &output->completed[i]);
        if (output->save)
                core_save_state(core);
        else if (output->save_history)
                core_save_history(core);
        if (output->arbiter_request.type != ARBITER_NO_REQUEST)
                core_arbiter_send_request(core);
        if (output->renumber)
                core_schedule_restart(core, "the cluster membership has changed");
        if (output->new_boot) {
                core->inherited.shared->boot = output->new_boot;
                core_schedule_restart(core, "this machine has gone back in time");
        }
        if (output->exit && cluster_detach_progress(core->cluster)->state == DETACH_EXITING)
                core_detach_exit(core);
        else if (output->exit)
                leave_cluster(core);
}

static void on_timer(uv_timer_t *timer)
{
        core_dispatch_event(timer->data, &(struct cluster_event){.type = CLUSTER_EV_TIME});
}

static void arm_deadline_timer(struct core *core)
{
        instant due = cluster_next_step_deadline(core->cluster);
        int64_t ms = span_to_ms(span_between(instant_now(), due));

        shared_state_set_next_wakeup(core->inherited.shared, due);
        core_status_file_keepalive(core, due);
        uv_update_time(core->loop);
        uv_timer_start(&core->timer, on_timer, (uint64_t)ms, 0);
}

static void enqueue_event(struct core *core, const struct cluster_event *event)
{
        assert(core->queued < CORE_EVENT_QUEUE_MAX && event->type != CLUSTER_EV_MESSAGE && !event->arbiter);
        struct core_queued_event *e = &core->queue[core->queued++];
        e->event = *event;
        text_copy(e->text, sizeof(e->text), event->text ? event->text : "");
        e->event.text = e->text;
}

static void process_event(struct core *core, const struct cluster_event *event)
{
        struct cluster_event e = *event;

        if (core->exiting)
                return;
        e.now = instant_now(); /* Safety rule 19: read the clock only after the event has occurred. */
        cluster_step(core->cluster, &e, &core->output);
        apply_cluster_output(core);
}

static void update_fencing(struct core *core)
{
        fencer_refresh_cache(core->fencer, core->config);
        core_unfence_update(core);
        for (uint8_t i = 0; i < (uint8_t)core->config->node_count; i++)
                if (fencer_get_outcome_text(core->fencer, i)[0] &&
                    cluster_fence_state(core->cluster, i) == FENCE_NONE &&
                    !core_is_offline(core, i, instant_now()))
                        fencer_clear_outcome(core->fencer, i);
}

void core_dispatch_event(struct core *core, const struct cluster_event *event)
{
        if (core->dispatching) {
                enqueue_event(core, event);
                return;
        }
        core->dispatching = true;
        process_event(core, event);
        for (size_t i = 0; i < core->queued; i++) {
                struct core_queued_event e = core->queue[i];
                e.event.text = e.text;
                process_event(core, &e.event);
        }
        core->queued = 0;
        core->dispatching = false;
        if (!core->exiting)
                core_watchdog_update(core);
        core_report_group_restarts(core);
        core_detach_update(core);
        core_pill_update(core);
        core_web_update(core);
        if (!core->exiting) {
                core_locks_update(core);
                core_watch_update(core);
                core_group_uptime_update(core);
                update_fencing(core);
                core_failover_stats_update(core);
                core_freezing_update(core);
                core_connections_update(core);
                core_restart_times_update(core);
                core_saved_pauses_update(core);
                core_problems_update(core);
                core_notify_status_change(core);
                core_drill_update(core);
        }
        if (!core->exiting)
                arm_deadline_timer(core);
}

/* The supervisor cannot write events. It kills only its own cgroup, and so no systemd unit. */
static void log_programs_killed_by_supervisor(struct core *core, const struct cluster_shared_state *shared)
{
        char text[CLUSTER_TEXT_SIZE];

        if (atomic_exchange(&core->inherited.shared->forced_releases, 0) == 0)
                return;
        for (size_t i = 0; i < shared->ownership_count; i++) {
                int index = core_group_index(core->config, shared->ownership[i].group);
                if (index < 0 || shared->ownership[i].state != OWNERSHIP_STOPPING)
                        continue;
                const struct config_group *g = &core->config->group[index];
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count;
                     r++) {
                        if (r->stopped || (r->kind != RESOURCE_PROCESS && r->kind != RESOURCE_SCRIPT &&
                                           r->kind != RESOURCE_OCF))
                                continue;
                        text_format(
                                text, sizeof(text),
                                "%s %s: havend has killed any processes of this resource, because haven-core had not stopped them when the lease expired",
                                config_resource_type_name(r->kind), r->name);
                        core_log_event(core, "program-killed", CODE_PROGRAM_KILLED, g->name, 0, text);
                }
        }
}

void core_init_cluster(struct core *core)
{
        struct shared_state *shared = core->inherited.shared;
        struct cluster_start_params start = {.incarnation = core_own_incarnation(core)};

        core_load_state(core, &start);
        core->bootstrapping = start.state_valid && start.state.document.version.n == 0;
        start.first_core = shared->core == 1;
        read_shared_state(core, &start.shared);
        /* Pass the expiry time of the previous haven-core's lease to the resource engine before any running
         * group is adopted. Resources that the previous haven-core left in the kernel must not stay active
         * beyond that time. */
        engine_renew_lease(core->engine, start.shared.lease_end);
        start.now = instant_now();
        core->dispatching = true;
        cluster_init(core->cluster, core->settings, &start, &core->output);
        core->lineage = cluster_lineage(core->cluster);
        core_record_added_exclusive_data(core);
        core_restart_times_load(core);
        core_saved_pauses_load(core);
        log_programs_killed_by_supervisor(core, &start.shared);
        apply_cluster_output(core);
        if (start.state_valid)
                core_schedule_state_save(core);
        core->dispatching = false;
        core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_TIME});
}
