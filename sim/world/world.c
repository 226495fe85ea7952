/* Creates and destroys a simulated world, and runs its event loop in virtual time. */
#include "world/arbiter_model.h"
#include "world/database.h"
#include "world/migration.h"

#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* --- Creation and destruction --- */

static void init_machine(struct world *w, uint8_t i)
{
        const struct world_config *c = &w->config;
        struct machine *m = &w->machine[i];

        m->cluster = malloc(cluster_size());
        assert(m->cluster);
        m->state_valid = true;
        m->disk = (struct cluster_state){.voted_for = NODE_NONE};
        m->configured_nodes = world_initial_members(w);
        m->old_release = c->old_release >> i & 1;
        m->boot = 1000;
        m->due = m->release_at = INT64_MAX;
        m->clock_offset = 1000000 + world_random(w, 100000000);
        m->clock_rate = 1 + c->drift * ((double)world_random(w, 2001) / 1000 - 1);
        if (c->clock[i] != 0)
                m->clock_rate = 1 + c->clock[i];
        m->clock_inverse = 1 / m->clock_rate;
}

struct world *world_new(const struct world_config *config)
{
        struct world *w = calloc(1, sizeof(*w));

        assert(w && config->nodes <= WORLD_NODES_MAX && config->groups <= WORLD_GROUPS_MAX &&
               config->links <= WORLD_LINKS_MAX);
        w->config = *config;
        w->machine = calloc(config->nodes, sizeof(*w->machine));
        w->settings = calloc(config->nodes, sizeof(*w->settings));
        assert(w->machine && w->settings);
        w->random = config->seed * 0x9e3779b97f4a7c15ULL + 1;
        w->log = config->collect_log ? calloc(1, EVENT_LOG_SIZE) : nullptr;
        w->last_partition = -1;
        w->max_dead = config->tuning_round.us ? span_max(config->dead, TUNING_TIMEOUT_MAX) : config->dead;
        for (uint8_t g = 0; g < GROUPS_AND_LOCK_MAX; g++)
                w->holder_lost_at[g] = INT64_MIN / 2;
        memset(w->last_holder, NODE_NONE, sizeof(w->last_holder));
        for (uint8_t i = 0; i < config->nodes; i++) {
                init_machine(w, i);
                w->machine[i].variant = config->initial_variant;
        }
        arbiter_model_create(w);
        sim_db_create_all(w);
        for (uint8_t i = 0; i < config->nodes; i++)
                if (world_initial_members(w) & 1ULL << i)
                        machine_boot(w, &w->machine[i]);
        return w;
}

void world_free(struct world *w)
{
        for (uint8_t i = 0; i < w->config.nodes; i++)
                machine_end_pause(w, &w->machine[i], w->now);
        while (w->event_count) {
                struct sim_event h = world_pop_event(w);
                if (h.type == SIM_EV_PACKET)
                        world_unref_packet(w, h.packet);
                else if (h.type == SIM_EV_ARBITER)
                        free(h.data);
        }
        for (uint32_t i = 0; i < REPLAY_PACKETS_MAX; i++)
                world_unref_packet(w, w->replay[i]);
        world_free_packet_pool(w);
        arbiter_model_destroy(w);
        sim_db_destroy_all(w);
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                free(w->machine[i].cluster);
                free(w->machine[i].snapshot);
        }
        free(w->machine);
        free(w->settings);
        free(w->queue);
        free(w->slot);
        free(w->slot_free);
        free(w->log);
        free(w);
}

/* --- Event loop --- */

static void on_state_save_finished(struct world *w, struct machine *m, const struct sim_event *h)
{
        if (!m->powered || h->incarnation != m->incarnation)
                return;
        if (m->paused) {
                world_schedule_event(w, span_ms(1), *h);
                return;
        }
        m->saving = false;
        if (m->disk_fails) {
                m->save_retry_at = w->now + 1000000; /* the retry interval of src/daemon/core/state.c */
                world_schedule_event(w, span_s(1),
                                     (struct sim_event){.type = SIM_EV_SAVE_RETRY,
                                                        .node = h->node,
                                                        .incarnation = h->incarnation});
                machine_process_event(
                        w, m, &(struct cluster_event){.type = CLUSTER_EV_SAVE_FAILED, .error = ENOSPC});
                return;
        }
        cluster_state_copy(&m->disk, &m->writing);
        m->state_valid = m->writing.voter;
        machine_process_event(w, m, &(struct cluster_event){.type = CLUSTER_EV_SAVED, .serial = h->serial});
}

/* Reports a successful start to the core, although the core has since requested another action, such as a
 * stop. */
static void report_late_start(struct world *w, struct machine *m, const struct sim_event *h)
{
        int index = m->core_up ? machine_group_index(w, m, h->group) : -1;

        if (index >= 0)
                machine_process_event(w, m,
                                      &(struct cluster_event){.type = h->result,
                                                              .group = (uint8_t)index,
                                                              .epoch = h->epoch,
                                                              .text = "late"});
}

static void on_group_result(struct world *w, struct machine *m, const struct sim_event *h)
{
        struct sim_group_state *held = &m->held[h->group];

        /* A restarted haven-core never receives the results of actions that the previous process began. */
        if (m->powered && m->faults.reports_late && h->incarnation != held->job &&
            h->result == CLUSTER_EV_STARTED && h->serial == (uint32_t)m->incarnation)
                report_late_start(w, m, h);
        if (!m->powered || h->incarnation != held->job)
                return;
        if (m->paused) { /* The result is delivered when the core resumes. */
                world_schedule_event(w, span_ms(1), *h);
                return;
        }
        if (!m->core_up || (h->result == CLUSTER_EV_STARTED && machine_has_retry_failed(w, m, h->group)))
                return;
        world_update_time_stats(w, w->now);
        if (h->result == CLUSTER_EV_STARTED && held->starting && !held->stopping &&
            epoch_compare(h->epoch, w->served[h->group]) > 0)
                w->served[h->group] = h->epoch;
        if (h->result == CLUSTER_EV_STARTED)
                w->servers[h->group] |= 1ULL << h->node;
        held->frozen = h->result == CLUSTER_EV_FROZEN && h->yes;
        if (h->result == CLUSTER_EV_STOPPED || h->result == CLUSTER_EV_START_FAILED || held->frozen ||
            h->result == CLUSTER_EV_RELEASED)
                machine_set_group_held(w, m, h->group, false);
        if (is_guest_group(w, h->group) &&
            (h->result == CLUSTER_EV_STOPPED || h->result == CLUSTER_EV_START_FAILED))
                sim_guest_stop(w, m);
        if (sim_db_is_replicated(w, h->group) &&
            (h->result == CLUSTER_EV_STOPPED || h->result == CLUSTER_EV_START_FAILED)) {
                sim_db_request_demotion(w, m, h->group);
                sim_db_on_group_stopped(w, m, h->group);
        }
        held->keeping = h->result == CLUSTER_EV_KEPT || (held->keeping && h->result != CLUSTER_EV_STOPPED &&
                                                         h->result != CLUSTER_EV_STOP_FAILED);
        if (h->result != CLUSTER_EV_MIGRATED && h->result != CLUSTER_EV_RELEASED &&
            h->result != CLUSTER_EV_KEPT)
                held->starting = held->stopping = false;
        if (h->group >= machine_settings(w, m)->group_count && h->group != WORLD_LOCK_INDEX)
                return;
        machine_process_event(
                w, m,
                &(struct cluster_event){.type = h->result,
                                        .group = h->group,
                                        .lock = h->group == WORLD_LOCK_INDEX ? world_lock_id() : 0,
                                        .epoch = h->epoch,
                                        .yes = h->yes,
                                        .kept = 1,
                                        .text = "in the simulator"});
        if (h->group == WORLD_LOCK_INDEX &&
            !m->requests_lock) /* The program withdrew its lock request while the lock was being granted. */
                world_release_lock(w, h->node);
}

static void on_resume(struct world *w, struct machine *m, const struct sim_event *h)
{
        if (h->incarnation != m->incarnation || !m->paused)
                return;
        world_update_time_stats(w, w->now);
        world_record_partition_time(w);
        machine_end_pause(w, m, w->now);
        machine_process_event(w, m, &(struct cluster_event){.type = CLUSTER_EV_TIME});
        machine_report_lock_request(w, m); /* lock requests were queued during the pause */
}

static void dispatch_event(struct world *w, struct sim_event *h)
{
        struct machine *m = &w->machine[h->node];

        switch (h->type) {
        case SIM_EV_PACKET:
                if (m->paused && w->config.queues_while_paused) {
                        machine_defer_event(w, m, h);
                        break;
                }
                world_deliver_packet(w, h);
                world_unref_packet(w, h->packet);
                break;
        case SIM_EV_SAVED: on_state_save_finished(w, m, h); break;
        case SIM_EV_SAVE_RETRY:
                if (m->core_up && h->incarnation == m->incarnation && m->save_retry_at <= w->now)
                        machine_save_state(w, m);
                break;
        case SIM_EV_GROUP_RESULT: on_group_result(w, m, h); break;
        case SIM_EV_CORE_RESTART:
                if (m->powered && m->supervisor_paused) /* a paused supervisor cannot start the core */
                        world_schedule_event(w, span_ms(5), *h);
                else if (m->powered && !m->core_up && h->incarnation == m->incarnation)
                        machine_boot_core(w, m, false);
                break;
        case SIM_EV_RESUME: on_resume(w, m, h); break;
        case SIM_EV_SUPERVISOR_RESUME:
                if (h->incarnation == m->boot)
                        m->supervisor_paused = false;
                break;
        case SIM_EV_HAVEND_RESTART:
                if (m->powered && h->incarnation == m->incarnation)
                        machine_boot_haven(w, m);
                break;
        case SIM_EV_FENCE: world_on_fence(w, h); break;
        case SIM_EV_WATCHDOG: world_on_watchdog(w, h); break;
        case SIM_EV_BOOT: world_power_on(w, h->node); break;
        case SIM_EV_ARBITER:
                if (w->config.arbiter->on_event)
                        w->config.arbiter->on_event(w, w->arbiter_state, h);
                free(h->data); /* NULL if the arbiter model has taken ownership */
                break;
        case SIM_EV_FLAP: world_on_flap(w, h); break;
        case SIM_EV_GUEST: sim_guest_on_event(w, h); break;
        case SIM_EV_DB_TICK: sim_db_on_tick(w, h); break;
        case SIM_EV_DB_CONFIRM: sim_db_on_replica_confirmation(w, h); break;
        case SIM_EV_DB_REPORT: sim_db_deliver_status_report(w, h); break;
        }
}

static bool is_core_running(const struct machine *m)
{
        return m->core_up && !m->paused;
}

static int64_t next_event_time(const struct world *w)
{
        int64_t at = w->event_count ? w->queue[0].at : INT64_MAX;

        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct machine *m = &w->machine[i];
                if (m->due < at && is_core_running(m))
                        at = m->due;
                if (m->release_at < at && !m->supervisor_paused)
                        at = m->release_at;
        }
        return at;
}

void world_run(struct world *w, span length)
{
        int64_t end = w->now + length.us;

        for (;;) {
                int64_t at = next_event_time(w);
                if (at > end)
                        break;
                w->now = at > w->now ? at : w->now;
                if (w->event_count && w->queue[0].at <= w->now) {
                        struct sim_event h = world_pop_event(w);
                        dispatch_event(w, &h);
                        continue; /* timers that are also due fire in a later iteration */
                }
                for (uint8_t i = 0; i < w->config.nodes; i++) {
                        struct machine *m = &w->machine[i];
                        if (m->release_at <= w->now && !m->supervisor_paused)
                                sim_supervisor_release_groups(w, m);
                        if (m->due <= w->now && is_core_running(m))
                                machine_process_event(w, m, &(struct cluster_event){.type = CLUSTER_EV_TIME});
                }
        }
        w->now = end;
        world_update_time_stats(w, end);
}

/* Returns whether the node's own configuration lists it among the nodes of group `g`. */
static bool is_in_group_node_list(const struct world *w, const struct machine *m, uint8_t g)
{
        int index = machine_group_index(w, m, g);
        const struct cluster_group *group = index < 0 ? nullptr : &machine_settings(w, m)->group[index];

        return group && memchr(group->node, machine_index(w, m), group->node_count);
}

/* Returns whether a group with the setting `everywhere` runs on every powered node in its list, up to the
 * limit of instances, and on no other node. */
static bool is_everywhere_group_settled(const struct world *w, uint8_t g)
{
        int listed = 0, running = 0, limit = w->config.policy.instances;

        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct machine *m = &w->machine[i];
                const struct sim_group_state *h = &m->held[g];
                if (!m->powered)
                        continue;
                if (!m->core_up || h->starting || h->stopping ||
                    (h->exclusive && !is_in_group_node_list(w, m, g)))
                        return false;
                listed += is_in_group_node_list(w, m, g);
                running += h->exclusive;
        }
        return running == (limit && limit < listed ? limit : listed);
}

static bool is_cluster_settled(const struct world *w)
{
        for (uint8_t g = 0; g < w->config.groups; g++) {
                uint8_t a = NODE_NONE, b;
                if (world_is_everywhere_group(w, g)) {
                        if (!is_everywhere_group_settled(w, g))
                                return false;
                        continue;
                }
                if (world_count_holders(w, g, &a, &b) != 1 || w->machine[a].held[g].starting ||
                    w->machine[a].held[g].stopping)
                        return false;
        }
        return world_is_lock_settled(w);
}

bool world_run_until_settled(struct world *w, span timeout)
{
        int64_t end = w->now + timeout.us;

        if (is_cluster_settled(w))
                return true;
        while (w->now < end) {
                world_run(w, span_ms(10));
                if (is_cluster_settled(w))
                        return true;
        }
        return false;
}
