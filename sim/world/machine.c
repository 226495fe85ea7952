/* Simulates one node. This file takes the role of haven-core: it builds the node's settings, passes events to
 * the state machine, and carries out the resulting actions. */
#include "world/arbiter_model.h"
#include "world/database.h"
#include "world/migration.h"

#include "base/text.h"
#include "cluster/groups/detach.h"

#include <string.h>

static void process_step_output(struct world *w, struct machine *m);
static void machine_end_core(struct world *w, struct machine *m);

/* --- Configuration --- */

uint32_t world_group_id(uint8_t group)
{
        static uint32_t id[WORLD_GROUPS_MAX];
        char text[8] = "group0";

        if (id[group] == 0) {
                text[5] = (char)('0' + group);
                id[group] = text_hash(text);
        }
        return id[group];
}

static bool variant_runs_everywhere(const struct world_config *c, uint32_t file, uint8_t g)
{
        return g > 0 && g == c->groups - 1 && !c->constraints &&
               c->everywhere == !(file & VARIANT_INVERT_RUN_ON_ALL_NODES);
}

static struct group_policy make_group_policy(const struct world_config *c, uint32_t file, uint8_t g)
{
        struct group_policy policy = c->policy;

        policy.failback = (g + (file & 1)) % 2 ? FAILBACK_MANUAL : FAILBACK_AUTO;
        policy.forgive_after = c->failures_persist ? SPAN_ZERO : span_s(5);
        policy.load = 1;
        if (variant_runs_everywhere(c, file, g))
                policy.keep_connections = SPAN_ZERO;
        else
                policy.instances = 0;
        if (g != 2)
                policy.initial_state = INITIAL_STARTED;
        if (g != 0) {
                policy.on_failure = ON_FAILURE_RESTART;
                policy.on_stop_failure = STOP_FAILURE_BLOCK;
        }
        return policy;
}

static void make_group_settings(const struct world_config *c, uint32_t file, uint8_t g,
                                struct cluster_group *group)
{
        bool reversed = (file & 2) && g == 0;

        *group = (struct cluster_group){.node_count = c->nodes,
                                        .everywhere = variant_runs_everywhere(c, file, g)};
        group->exclusive_data = c->exclusive_data && !group->everywhere;
        group->promotable = c->promotable;
        group->replicated = g < c->replicated;
        group->sync_replicas_max = group->replicated && c->one_sync_replica;
        group->freeze_timeout = group->exclusive_data || group->everywhere ? SPAN_ZERO : c->freeze_timeout;
        group->unresumable = c->uses_epoch;
        group->policy = make_group_policy(c, file, g);
        group->remote_start = c->remote_start;
        if (group->replicated && !(file & VARIANT_DEFAULT_REPLICA_MODES)) {
                group->asynchronous = c->asynchronous;
                group->promoted_by_move = c->asynchronous & ~c->never_promoted;
                group->never_promoted = c->never_promoted | c->asynchronous;
                group->strict = c->strict;
        }
        snprintf(group->name, sizeof(group->name), "group%u", g);
        group->id = world_group_id(g);
        if (file & VARIANT_GROUP_RENAMED && g == 0) {
                text_copy(group->name, sizeof(group->name), "renamed");
                group->id = text_hash(group->name);
        }
        for (uint8_t i = 0; i < c->nodes; i++)
                group->node[i] = (uint8_t)((g + (reversed ? c->nodes - i : i)) % c->nodes);
        /* This configuration variant removes the last node from the group's node list. */
        if (group->everywhere && file & 2)
                for (uint8_t i = 0, n = group->node_count--, to = 0; i < n; i++)
                        if (group->node[i] != c->nodes - 1)
                                group->node[to++] = group->node[i];
        group->migrates = c->migrates && g == 0;
        if (c->constraints & CONSTRAINT_SAME_NODE && g < 2)
                group->with = 3;
        group->inherits_placement = c->constraints & CONSTRAINT_SAME_NODE && g == 1;
        group->follows = group->inherits_placement ? 1 : 0;
        group->definition = 1 + file;
        if (c->constraints & CONSTRAINT_APART && g % 2 == 0)
                group->apart = 5 & ~(1U << g);
        if (c->constraints & CONSTRAINT_AFTER && g == 1)
                group->after = 1;
        group->restart_with = c->constraints & CONSTRAINT_RESTART ? group->after : 0;
        group->stop_with = c->constraints & CONSTRAINT_STOP && g == 1 ? 1 : 0;
}

/* Applies the settings that depend on the haven release. All differences for rolling upgrades are defined
 * here. */
static void apply_release_settings(const struct world *w, const struct machine *m, struct cluster_settings *s)
{
        s->feature_level = m->old_release ? FEATURE_BASE : (uint8_t)(FEATURE_NEWEST + m->release);
        if (w->config.tuning_needs_upgrade && m->release == 0) {
                s->tuning_by_default = false;
                s->tuning_round = SPAN_ZERO;
        }
}

static void make_settings(const struct world *w, const struct machine *m, struct cluster_settings *s)
{
        const struct world_config *c = &w->config;
        static const char *const names[] = {"alpha", "beta", "gamma", "delta", "epsilon",
                                            "zeta",  "eta",  "theta", "iota"};

        *s = (struct cluster_settings){
                .self = machine_index(w, m),
                .node_count = c->nodes,
                .link_count = c->links,
                .slow_links = c->slow_links,
                .timing = world_variant_timing(c, m->variant),
                .tuning_round = c->tuning_round,
                .tuning_min_dead = c->tuning_min_dead,
                .tuning_min_is_set = !c->tuning_uses_restarts,
                .tuning_by_default = c->tuning_by_default,
                .warn = span_us(c->dead.us * 6 / 10),
                .start_wait = span_s(2),
                .members = m->configured_nodes == world_initial_members(w)
                                   ? 1
                                   : 2 + (uint32_t)(m->configured_nodes ^ m->configured_nodes >> 32),
                .initial_standby = c->initial_standby,
                .vacant = world_all_nodes(w) & ~m->configured_nodes,
                .config = 1 + m->variant + (m->configured_nodes << 8),
                /* A configuration may omit the last group only if there are no placement constraints. A node
                 * cannot enforce constraints for a group that it does not know. */
                .group_count = (uint8_t)(c->groups - (m->variant & 4 && c->groups > 1 && !c->constraints)),
        };
        if (c->arbiter)
                s->arbiter = c->arbiter->type;
        s->arbiter_stateless = c->arbiter == &arbiter_fence;
        s->arbiter_dead = c->arbiter_dead;
        s->fenceable = c->fence ? world_all_nodes(w) : 0;
        s->unfencing = c->unfence ? world_all_nodes(w) : 0;
        for (uint8_t i = 0; i < c->nodes; i++)
                s->fence_delay[i] = span_ms(2000); /* longer than a fence device needs to power off a node */
        for (uint8_t i = 0; i < c->nodes; i++)
                if (i < sizeof(names) / sizeof(names[0]))
                        text_copy(s->node_name[i], CLUSTER_NAME_SIZE, names[i]);
                else
                        snprintf(s->node_name[i], CLUSTER_NAME_SIZE, "node%u", i);
        for (uint8_t i = 0; i < c->nodes; i++)
                s->node_id[i] = text_hash(s->node_name[i]);
        for (uint8_t i = 0; i < c->nodes; i++)
                s->capacity[i] = c->constraints & CONSTRAINT_CAPACITY ? 2 : 0;
        for (uint8_t g = 0; g < s->group_count; g++)
                make_group_settings(c, m->variant, g, &s->group[g]);
        if (c->arbiter && c->arbiter->adjust_settings)
                c->arbiter->adjust_settings(w, s);
        apply_release_settings(w, m, s);
}

/* Returns the index of group `g` in the node's settings, or -1. The groups of the world and of each node are
 * both sorted by name, so the index is `g` itself if the node has the group. */
int machine_group_index(const struct world *w, const struct machine *m, uint8_t g)
{
        const struct cluster_settings *s = machine_settings(w, m);

        return g < s->group_count && s->group[g].id == world_group_id(g) ? g : -1;
}

void world_configure_node(struct world *w, uint8_t node, uint32_t file, bool reload)
{
        struct machine *m = &w->machine[node];
        struct cluster_settings *next = &w->settings[node][!m->settings_used];

        m->variant = file;
        w->used_default_replica_modes |= file & VARIANT_DEFAULT_REPLICA_MODES;
        w->max_dead = span_max(w->max_dead, world_variant_timing(&w->config, file).dead);
        if (!reload || !m->core_up || m->paused)
                return;
        make_settings(w, m, next);
        if (cluster_reconfigure(m->cluster, next) != 0)
                return; /* the reload is rejected, for example because it omits a held group */
        m->settings_used = !m->settings_used;
        m->loaded_variant = file;
        machine_process_event(w, m, &(struct cluster_event){.type = CLUSTER_EV_TIME});
}

bool world_has_pending_config(const struct world *w, uint8_t node)
{
        const struct machine *m = &w->machine[node];

        return m->core_up && m->loaded_variant != m->variant;
}

/* --- One iteration of the core's event loop --- */

void machine_process_event(struct world *w, struct machine *m, struct cluster_event *ev)
{
        if (!m->core_up || m->paused)
                return;
        ev->now = machine_clock(w, m);
        w->steps++;
        cluster_step(m->cluster, ev, &w->output);
        /* Automatic tuning can raise the failure timeout for groups that restart slowly, so track the
         * maximum. */
        if (w->config.tuning_uses_restarts)
                w->max_dead = span_max(w->max_dead, cluster_document(m->cluster)->timing.dead);
        if (ev->type != CLUSTER_EV_DUPLICATE)
                process_step_output(w, m);
}

static void append_log_entry(struct world *w, const struct machine *m, const struct cluster_log_entry *n)
{
        size_t capacity = EVENT_LOG_SIZE - w->log_length;

        if (w->log) {
                int length = snprintf(w->log + w->log_length, capacity, "%s %s %s: %s\n",
                                      world_node_name(w, machine_index(w, m)),
                                      cluster_log_event_type_name(n->type), n->subject, n->text);
                if (length > 0 && (size_t)length < capacity)
                        w->log_length += (size_t)length;
        }
        if (w->config.trace)
                fprintf(w->config.trace, "[%10.3f] %s > %s %s: %s\n", (double)w->now / 1000,
                        world_node_name(w, machine_index(w, m)), cluster_log_event_type_name(n->type),
                        n->subject, n->text);
}

static void count_sent_message(struct world *w, struct machine *m)
{
        if (w->now / 1000000 != m->sent_second) {
                m->sent_second = w->now / 1000000;
                m->sent_count = 0;
        }
        uint32_t each = ++m->sent_count / (w->config.nodes - 1U);
        if (each > w->max_message_rate)
                w->max_message_rate = each;
        if (w->config.trace && each == 150 && m->sent_count % (w->config.nodes - 1U) == 0)
                fprintf(w->config.trace, "[%10.3f] %s sends too many messages\n", (double)w->now / 1000,
                        world_node_name(w, machine_index(w, m)));
}

static void send_messages(struct world *w, struct machine *m, uint64_t to_mask)
{
        instant now = machine_clock(w, m);

        for (uint8_t to = 0; to_mask; to++, to_mask >>= 1) {
                if (!(to_mask & 1))
                        continue;
                cluster_build_message(m->cluster, now, to, &w->message);
                if (m->old_release || w->machine[to].old_release)
                        w->message.history = (struct history_report){0};
                count_sent_message(w, m);
                world_send_message(w, machine_index(w, m), to, &w->message);
        }
}

void machine_save_state(struct world *w, struct machine *m)
{
        struct sim_event h = {
                .type = SIM_EV_SAVED, .node = machine_index(w, m), .incarnation = m->incarnation};

        if (m->saving)
                return;
        m->saving = true;
        cluster_state_to_save(m->cluster, &m->writing, &h.serial);
        world_schedule_event(
                w, span_add(world_random_span(w, w->config.save_min, w->config.save_max), m->disk_delay), h);
}

static void schedule_group_result(struct world *w, struct machine *m, uint8_t g, span in,
                                  enum cluster_event_type result)
{
        world_schedule_event(w, in,
                             (struct sim_event){.type = SIM_EV_GROUP_RESULT,
                                                .node = machine_index(w, m),
                                                .incarnation = m->held[g].job,
                                                .serial = (uint32_t)m->incarnation,
                                                .group = g,
                                                .epoch = m->held[g].epoch,
                                                .result = result});
}

static bool is_held_by_other_node(const struct world *w, const struct machine *m, uint8_t g)
{
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (&w->machine[i] != m && w->machine[i].powered && w->machine[i].held[g].exclusive)
                        return true;
        return false;
}

static bool start_waits_for_network(const struct world *w, const struct machine *m, uint8_t g)
{
        return m->not_ready[g] &&
               !cluster_may_run_group_partially(m->cluster, (uint8_t)machine_group_index(w, m, g));
}

void machine_report_eligibility(struct world *w, struct machine *m, uint8_t g)
{
        struct sim_group_state *h = &m->held[g];
        int index = m->core_up ? machine_group_index(w, m, g) : -1;

        if (index < 0 || m->paused)
                return;
        if (h->waiting && (!m->not_ready[g] || (m->partial[g] && !m->links_down))) {
                h->waiting = false;
                if (!sim_db_is_replicated(w, g))
                        schedule_group_result(
                                w, m, g,
                                w->config.freeze_timeout.us
                                        ? h->start_time
                                        : world_random_span(w, span_us(100), w->config.start_max),
                                CLUSTER_EV_STARTED);
        }
        const struct obstacle_facts facts = {.present = m->obstacles[g] | (uint32_t)m->not_ready[g]
                                                                                  << OBSTACLE_RESOURCE,
                                             .served = 1,
                                             .missing = m->partial[g],
                                             .files_missing = m->backlog[g],
                                             .links_down = m->links_down};
        struct cluster_event event = obstacles_make_event(obstacles_rate(&facts), (uint8_t)index,
                                                          m->not_ready[g]   ? "no carrier"
                                                          : m->obstacles[g] ? "a check is down"
                                                                            : "all is there");
        machine_process_event(w, m, &event);
}

/* Carries out the state machine's action on the cluster-wide lock, as
 * src/daemon/core/control/lock_ownership.c does. */
static void run_lock_action(struct world *w, struct machine *m, const struct cluster_action *a)
{
        struct sim_group_state *h = &m->held[WORLD_LOCK_INDEX];
        enum cluster_event_type result = CLUSTER_EV_WARMED;
        span took = span_us(50);

        h->job = ++w->sequence;
        h->epoch = a->epoch;
        if (a->type == ACTION_STOP) {
                took = span_add(world_random_span(w, span_us(50), w->config.stop_max), m->faults.stop_delay);
                h->stopping = h->releasing = true;
                sim_supervisor_update_deadline(w, m);
                result = CLUSTER_EV_STOPPED;
        } else if (a->type == ACTION_START && h->orphan) {
                /* the lock from the previous havend has expired by now */
                machine_set_group_held(w, m, WORLD_LOCK_INDEX, false);
        }
        if (a->type == ACTION_START && m->requests_lock) {
                h->starting = true;
                machine_set_group_held(w, m, WORLD_LOCK_INDEX, true);
        }
        if (a->type == ACTION_START || a->type == ACTION_ADOPT)
                result = h->exclusive ? CLUSTER_EV_STARTED : CLUSTER_EV_EPOCH_ENDED;
        schedule_group_result(w, m, WORLD_LOCK_INDEX, took, result);
}

static bool does_start_fail(struct world *w, const struct machine *m, uint8_t g)
{
        return world_random_bool(w, w->config.start_fails + m->faults.start_fails) ||
               m->faults.broken_groups >> g & 1;
}

static bool should_hold(const struct world *w, const struct machine *m, uint8_t g)
{
        int index = machine_group_index(w, m, g);

        return w->config.storage && index >= 0 &&
               cluster_should_hold_failed_group(m->cluster, (uint8_t)index);
}

void machine_report_failure(struct world *w, struct machine *m, uint8_t g, bool retries)
{
        bool held = retries && should_hold(w, m, g);

        if (held) {
                world_update_time_stats(w, w->now);
                m->held[g].starting = m->held[g].retries = true;
                schedule_group_result(w, m, g, span_s(2), CLUSTER_EV_STARTED);
        }
        machine_process_event(w, m,
                              &(struct cluster_event){.type = CLUSTER_EV_FAILED,
                                                      .group = g,
                                                      .epoch = m->held[g].epoch,
                                                      .yes = held,
                                                      .text = "broken"});
}

bool machine_has_retry_failed(struct world *w, struct machine *m, uint8_t g)
{
        m->held[g].retries = m->held[g].retries && does_start_fail(w, m, g);
        if (!m->held[g].retries)
                return false;
        machine_report_failure(w, m, g, true);
        return true;
}

static void start_group(struct world *w, struct machine *m, const struct cluster_action *a)
{
        struct sim_group_state *h = &m->held[a->group];
        /* In runs that measure outages (sim/schedule/outage_bound.c), `start_max` limits the whole start.
         * Subtract the time already spent on the resources that were started in advance (ACTION_WARM). */
        span longest = span_sub(w->config.start_max, w->config.freeze_timeout.us ? h->warm_time : SPAN_ZERO);
        span took = span_add(world_random_span(w, span_us(100), span_max(longest, span_us(100))),
                             m->faults.start_delay);
        bool fails = does_start_fail(w, m, a->group);

        /* The storage starts, and the failure of the service above it is reported afterward. */
        h->retries = fails && should_hold(w, m, a->group);
        fails &= !h->retries;
        if (a->probe && w->detects_conflicts && is_held_by_other_node(w, m, a->group)) {
                schedule_group_result(w, m, a->group, span_ms(60), CLUSTER_EV_ADDRESS_CONFLICT);
                return;
        }
        world_check_start_order(w, m, a->group);
        h->first_epoch = h->frozen ? h->first_epoch : a->epoch;
        if (h->frozen)
                world_check_frozen_group_resume(w, m, a->group, a->epoch);
        else if (is_guest_group(w, a->group))
                sim_guest_start(w, m);
        else
                w->starts[a->group]++;
        w->started[a->group] = h->started = h->frozen ? h->started : w->now;
        took = h->frozen ? span_ms(1) : span_add(took, w->config.start_min);
        h->start_time = took;
        h->frozen = h->stopping = h->keeping = false;
        h->starting = true;
        h->everywhere = machine_settings(w, m)->group[a->group].everywhere;
        machine_set_group_held(w, m, a->group, true);
        h->waiting = start_waits_for_network(w, m, a->group);
        /* The simulated database reports the result of the start after its promotion. */
        if (sim_db_is_replicated(w, a->group) && (h->waiting || !fails))
                sim_db_request_promotion(w, m, a->group, a->epoch);
        else if (!h->waiting)
                schedule_group_result(w, m, a->group, took,
                                      fails ? CLUSTER_EV_START_FAILED : CLUSTER_EV_STARTED);
}

static void stop_group(struct world *w, struct machine *m, const struct cluster_action *a)
{
        span took = span_add(world_random_span(w, span_us(50), w->config.stop_max), m->faults.stop_delay);

        m->held[a->group].stopping = m->held[a->group].releasing = true;
        if (is_guest_group(w, a->group))
                sim_guest_kill_agent(m);
        m->held[a->group].waiting = false;
        m->held[a->group].warm_time = SPAN_ZERO;
        if (sim_db_is_replicated(w, a->group))
                sim_db_request_demotion(w, m, a->group);
        sim_supervisor_update_deadline(w, m);
        m->held[a->group].keeping = false;
        if (a->keep_connections)
                schedule_group_result(w, m, a->group, span_min(took, span_us(500)), CLUSTER_EV_KEPT);
        if (a->release_early || a->keep_connections)
                schedule_group_result(w, m, a->group, span_min(took, span_ms(1)), CLUSTER_EV_RELEASED);
        if (a->keep_connections)
                took = span_add(took, w->config.policy.keep_connections);
        schedule_group_result(w, m, a->group, took,
                              world_random_bool(w, m->faults.stop_fails) ? CLUSTER_EV_STOP_FAILED
                                                                         : CLUSTER_EV_STOPPED);
}

/* Simulates freezing the group's processes. A database is not frozen, and keeps running as the primary. */
static void freeze_group(struct world *w, struct machine *m, const struct cluster_action *a)
{
        struct sim_group_state *h = &m->held[a->group];

        h->stopping = h->releasing = true;
        sim_supervisor_update_deadline(w, m);
        world_schedule_event(w, world_random_span(w, span_us(50), w->config.stop_max),
                             (struct sim_event){.type = SIM_EV_GROUP_RESULT,
                                                .node = machine_index(w, m),
                                                .incarnation = h->job,
                                                .group = a->group,
                                                .epoch = h->epoch,
                                                .result = CLUSTER_EV_FROZEN,
                                                .yes = !world_random_bool(w, w->config.start_fails)});
}

static void run_action(struct world *w, struct machine *m, const struct cluster_action *a)
{
        struct sim_group_state *h = &m->held[a->group];

        if (a->type == ACTION_ANNOUNCE_ADDRESSES || a->type == ACTION_PROBE_ADDRESSES ||
            a->type == ACTION_CANCEL_PROBE)
                return; /* these actions do not affect which node holds a group */
        if (a->type == ACTION_FENCE) {
                machine_fence_node(w, m, a->node);
                return;
        }
        if (a->lock) {
                run_lock_action(w, m, a);
                return;
        }
        world_update_time_stats(w, w->now);
        h->frozen &= a->type == ACTION_START && (a->parked || epoch_equal(h->epoch, a->epoch));
        h->job = ++w->sequence;
        h->epoch = a->epoch;
        switch (a->type) {
        case ACTION_WARM:
                if (m->backlog[a->group])
                        break;
                h->warm_time = world_random_span(w, SPAN_ZERO, w->config.start_max);
                schedule_group_result(w, m, a->group, h->warm_time, CLUSTER_EV_WARMED);
                break;
        case ACTION_START: start_group(w, m, a); break;
        case ACTION_MIGRATE_PREPARE:
        case ACTION_MIGRATE_TO:
        case ACTION_MIGRATE_ABORT:
        case ACTION_MIGRATE_FROM: sim_guest_run_action(w, m, a); break;
        case ACTION_MARK_STOP_PENDING:
                h->stopping = h->releasing = true;
                sim_supervisor_update_deadline(w, m);
                break;
        case ACTION_ADOPT:
                if (is_guest_group(w, a->group) && h->exclusive && !sim_guest_check_and_restart(w, m))
                        break;
                if (sim_db_is_replicated(w, a->group) && h->exclusive) {
                        sim_db_request_promotion(w, m, a->group, a->epoch);
                        break;
                }
                schedule_group_result(w, m, a->group, span_us(500),
                                      h->exclusive ? CLUSTER_EV_STARTED : CLUSTER_EV_START_FAILED);
                break;
        case ACTION_STOP: stop_group(w, m, a); break;
        case ACTION_FREEZE: freeze_group(w, m, a); break;
        case ACTION_ANNOUNCE_ADDRESSES:
        case ACTION_PROBE_ADDRESSES:
        case ACTION_CANCEL_PROBE:
        case ACTION_FENCE: break;
        }
}

static void write_shared_state(struct world *w, struct machine *m)
{
        const struct cluster_shared_state *p = cluster_get_shared_state(m->cluster);
        instant deadline = cluster_resource_stop_deadline(p);
        bool lease_moved = deadline.us != m->shared_state.lease_end.us;

        if (!instant_before(machine_clock(w, m), m->shared_state.lease_end))
                /* Add the time without a lease to the statistics before the lease is overwritten. */
                world_update_time_stats(w, w->now);
        memcpy(&m->shared_state, p,
               offsetof(struct cluster_shared_state, ownership) +
                       p->ownership_count * sizeof(p->ownership[0]));
        m->shared_state.lease_end = deadline;
        for (uint8_t g = 0; g < machine_settings(w, m)->group_count; g++)
                if (p->ownership[g].state >= OWNERSHIP_STARTING &&
                    p->ownership[g].state != OWNERSHIP_STOPPING &&
                    p->ownership[g].state != OWNERSHIP_STOP_FAILED)
                        m->held[g].lease_gate_end = deadline;
        if (m->held[WORLD_LOCK_INDEX].exclusive && !m->held[WORLD_LOCK_INDEX].orphan)
                m->held[WORLD_LOCK_INDEX].lease_gate_end = deadline;
        if (lease_moved)
                sim_supervisor_update_deadline(w, m);
}

static void exit_core(struct world *w, struct machine *m)
{
        world_update_time_stats(w, w->now);
        if (cluster_detach_progress(m->cluster)->state == DETACH_EXITING) {
                machine_end_core(w, m);
                m->detached = true;
                return;
        }
        m->core_up = m->powered = false;
        sim_db_power_off(w, m);
        sim_supervisor_update_deadline(w, m);
}

static void process_step_output(struct world *w, struct machine *m)
{
        /* `output` is valid only until the arbiter model is called. The model may call
         * machine_process_event(), which overwrites it. */
        const struct cluster_output *output = &w->output;
        const struct arbiter_model *arbiter = w->config.arbiter;

        write_shared_state(w, m);
        for (uint8_t i = 0; i < output->log_count; i++)
                append_log_entry(w, m, &output->log[i]);
        for (uint8_t i = 0; i < output->action_count; i++)
                run_action(w, m, &output->action[i]);
        send_messages(w, m, output->send_to);
        world_check_invariants(w, m);
        if (output->save || output->save_history)
                machine_save_state(w, m);
        sim_db_send_instructions(w, m);
        if (output->exit) {
                exit_core(w, m);
                return;
        }
        /* The end of a supervisor's pause is identified by the boot count. */
        if (output->new_boot && !m->supervisor_paused) {
                m->boot = output->new_boot;
                machine_kill_core(w, m, span_ms(20));
                return;
        }
        m->due = machine_to_world_time(m, cluster_next_step_deadline(m->cluster));
        bool asks = output->arbiter_request.type != ARBITER_NO_REQUEST;
        if (arbiter && arbiter->on_step)
                arbiter->on_step(w, w->arbiter_state, machine_index(w, m));
        if (arbiter && asks)
                arbiter->on_request(w, w->arbiter_state, machine_index(w, m));
}

/* --- Starting and stopping a node --- */

/* Returns whether a restarted haven-core may treat a group that is missing from its configuration as stopped,
 * as src/daemon/core/dispatch.c does. It may if the group was never held, or if the supervisor has released
 * it. The supervisor's release does not suffice for exclusive data, whose resources may run outside the
 * processes that the supervisor kills. */
static bool was_group_released(const struct world *w, const struct machine *m, uint8_t g,
                               const struct cluster_ownership *ownership)
{
        if (ownership->state == OWNERSHIP_NONE || ownership->state == OWNERSHIP_WARM)
                return true;
        return (!w->config.exclusive_data || g == WORLD_LOCK_INDEX) && !m->held[g].exclusive &&
               instant_reached(machine_clock(w, m), m->shared_state.lease_end);
}

static bool may_forget_ownership(const struct world *w, const struct machine *m,
                                 const struct cluster_ownership *ownership)
{
        if (ownership->lock[0])
                return epoch_is_none(ownership->epoch) ||
                       was_group_released(w, m, WORLD_LOCK_INDEX, ownership);
        for (uint8_t g = 0; g < w->config.groups; g++)
                if (ownership->group == world_group_id(g))
                        return machine_group_index(w, m, g) < 0 && was_group_released(w, m, g, ownership);
        return true;
}

static void forget_released_groups(const struct world *w, const struct machine *m,
                                   struct cluster_shared_state *p)
{
        for (uint8_t i = 0; i < p->ownership_count; i++)
                if (may_forget_ownership(w, m, &p->ownership[i]))
                        p->ownership[i].state = OWNERSHIP_NONE;
}

/* Chooses the configuration for a restarted haven-core. If the file omits a running group, the end of the
 * lease normally stops that group. This is not true for an `everywhere` group or on a detached node, so the
 * previous configuration is then kept (src/daemon/core/config/saved_config.c). */
static void choose_config_variant(const struct world *w, struct machine *m)
{
        const struct sim_group_state *last = &m->held[w->config.groups - 1];

        if (m->variant & 4 && last->exclusive && (last->everywhere || m->shared_state.detached))
                m->variant = m->loaded_variant;
        m->loaded_variant = m->variant;
}

void machine_boot_core(struct world *w, struct machine *m, bool first)
{
        struct cluster_start_params start = {
                .incarnation = {.boot = m->boot, .core = ++m->core},
                .state_valid = m->state_valid,
                .state = m->disk,
                .first_core = first,
                .shared = m->shared_state,
                .now = machine_clock(w, m),
        };

        world_record_partition_time(w);
        m->incarnation++;
        m->core_up = true;
        for (uint8_t g = 0; g < WORLD_GROUPS_MAX; g++)
                m->held[g].keeping =
                        false; /* The new core's filter blocks the addresses that are not held. */
        m->paused = m->saving = m->detached = false;
        memset(m->window, 0, sizeof(m->window));
        choose_config_variant(w, m);
        make_settings(w, m, &w->settings[machine_index(w, m)][m->settings_used]);
        forget_released_groups(w, m, &start.shared);
        if (w->config.arbiter && w->config.arbiter->on_core_start)
                w->config.arbiter->on_core_start(w, w->arbiter_state, machine_index(w, m));
        cluster_init(m->cluster, machine_settings(w, m), &start, &w->output);
        m->seen = m->disk.document.version;
        m->seen_leading = false;
        process_step_output(w, m);
        for (uint8_t g = 0; g < w->config.groups; g++)
                if (m->obstacles[g] || m->not_ready[g])
                        machine_report_eligibility(w, m, g);
        machine_report_lock_request(w, m);
        if (w->config.unfence)
                world_set_storage_access(w, machine_index(w, m), !m->lacks_storage);
        /* Add an allowance for clock drift to the watchdog timeout, as haven-core does. */
        if (w->config.watchdog.us)
                machine_process_event(w, m,
                                      &(struct cluster_event){.type = CLUSTER_EV_WATCHDOG,
                                                              .wait = timing_add_drift(w->config.watchdog)});
}

void machine_boot(struct world *w, struct machine *m)
{
        m->powered = true;
        memset(m->held, 0, sizeof(m->held));
        machine_boot_haven(w, m);
}

void machine_boot_haven(struct world *w, struct machine *m)
{
        m->supervisor_paused = false;
        m->boot++;
        m->core = 0;
        m->shared_state = (struct cluster_shared_state){.last_ack = machine_clock(w, m)};
        machine_boot_core(w, m, true);
}

static void machine_end_core(struct world *w, struct machine *m)
{
        uint8_t node = machine_index(w, m);

        m->core_up = m->saving = false;
        machine_end_pause(w, m, w->now + 1);
        m->incarnation++;
        for (uint8_t g = 0; g < GROUPS_AND_LOCK_MAX; g++)
                m->held[g].job = ++w->sequence; /* discards the results of pending actions */
        sim_supervisor_update_deadline(w, m);
        if (w->config.arbiter && w->config.arbiter->on_core_exit)
                w->config.arbiter->on_core_exit(w, w->arbiter_state, node, false);
}

void machine_kill_core(struct world *w, struct machine *m, span back_after)
{
        machine_end_core(w, m);
        world_schedule_event(w, back_after,
                             (struct sim_event){.type = SIM_EV_CORE_RESTART,
                                                .node = machine_index(w, m),
                                                .incarnation = m->incarnation});
}
