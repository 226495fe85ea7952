/* The entry points of the cluster state machine (cluster.h): initialization, event dispatch and
 * reconfiguration. */
#include "cluster/cluster_internal.h"

#include "base/duration.h"
#include "base/text.h"
#include "cluster/consensus/old_peers.h"
#include "cluster/freeze/freeze.h"
#include "cluster/groups/maintenance.h"
#include "cluster/placement/planned.h"
#include "cluster/preview.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static const char *const log_event_type_names[] = {
        [EVENT_TRACE] = "trace",
        [EVENT_NODE_UP] = "node-up",
        [EVENT_NODE_DOWN] = "node-down",
        [EVENT_LINK] = "link",
        [EVENT_LEADER] = "leader",
        [EVENT_QUORUM_LOST] = "quorum-lost",
        [EVENT_QUORUM] = "quorum",
        [EVENT_LEASE_LOST] = "lease-lost",
        [EVENT_GROUP_MOVED] = "group-moved",
        [EVENT_GROUP_STARTED] = "group-started",
        [EVENT_GROUP_STOPPED] = "group-stopped",
        [EVENT_GROUP_FAILED] = "group-failed",
        [EVENT_GROUP_BLOCKED] = "group-blocked",
        [EVENT_SPLIT_BRAIN] = "split",
        [EVENT_PAUSED] = "paused",
        [EVENT_COMMAND] = "order",
        [EVENT_MEMBER] = "member",
        [EVENT_CONFIG] = "config",
        [EVENT_FENCE] = "fence",
        [EVENT_DISK_DOWN] = "disk-down",
        [EVENT_DISK_UP] = "disk-up",
        [EVENT_REPLICATION] = "copies",
        [EVENT_TIMING] = "timing",
};

const char *cluster_log_event_type_name(enum log_event_type kind)
{
        return log_event_type_names[kind];
}

const char *cluster_node_name(const struct cluster *c, uint8_t node)
{
        return node < c->settings->node_count ? c->settings->node_name[node] : "no node";
}

int cluster_group_index(const struct cluster *c, uint32_t id)
{
        for (int i = 0; i < c->settings->group_count; i++)
                if (c->settings->group[i].id == id)
                        return i;
        return -1;
}

uint32_t cluster_membership_digest(const struct cluster *c)
{
        const struct document *d = &c->state.document;
        uint32_t founders = d->version.n ? d->members : c->settings->members;
        uint32_t arbiter = d->arbiter.state == DOCUMENT_ARBITER_UNRECORDED ? c->settings->arbiter_id
                                                                           : d->arbiter.first_id;

        return founders ^ arbiter * 2654435761U;
}

static bool member_name_matches(const struct cluster *c, uint8_t node)
{
        const struct document *d = &c->state.document;

        return node >= d->member_count || d->member[node].name == 0 ||
               d->member[node].name == c->settings->node_id[node];
}

bool cluster_node_indices_match(const struct cluster *c)
{
        for (uint8_t i = 0; i < c->state.document.member_count; i++)
                if (i >= c->settings->node_count || !member_name_matches(c, i))
                        return false;
        return true;
}

bool peer_heard_within(const struct cluster *c, uint8_t node, span silence)
{
        const struct peer *p = &c->peer[node];

        return p->heard.us != 0 && !p->status.left && span_between(p->heard, c->now).us < silence.us;
}

/* Returns whether the peer's boot counter is lower than the one in the replicated state. The peer then runs
 * with an old copy of its state file, whether or not it knows this yet (rule 6). */
static bool has_outdated_state_file(const struct cluster *c, uint8_t node)
{
        const struct document *d = &c->state.document;

        return node < d->member_count && d->member[node].boot > c->peer[node].incarnation.boot;
}

bool peer_is_valid_voter(const struct cluster *c, uint8_t node)
{
        const struct peer *p = &c->peer[node];

        return p->status.members == cluster_membership_digest(c) && member_name_matches(c, node) &&
               !p->status.invalid_voter && !has_outdated_state_file(c, node);
}

bool cluster_is_leader_with_lease(const struct cluster *c)
{
        return c->role == ROLE_LEADER && instant_before(c->now, c->leader_lease_end);
}

uint8_t cluster_supported_feature_level(const struct cluster *c)
{
        return c->settings->feature_level ? c->settings->feature_level : release_max_feature_level();
}

void cluster_log(struct cluster *c, enum log_event_type kind, enum reason_code code, const char *subject,
                 const char *format, ...)
{
        struct cluster_output *output = c->output;
        char whole[2 * CLUSTER_TEXT_SIZE];
        va_list args;

        if (output->log_count == CLUSTER_LOG_ENTRIES_MAX)
                /* The log buffer of this step is full. Drop the new entry and keep the earlier ones, because
                 * they name the cause. */
                return;
        struct cluster_log_entry *n = &output->log[output->log_count++];
        n->type = kind;
        n->code = code;
        n->epoch = (struct epoch){0};
        text_copy(n->subject, sizeof(n->subject), subject);
        /* Downgrade lock events to trace messages, because locks change hands often and haven-core logs their
         * holders itself. */
        if (subject[0] == LOCK_NAME_PREFIX)
                n->type = EVENT_TRACE;
        va_start(args, format);
        vsnprintf(whole, sizeof(whole), format, args);
        va_end(args);
        text_copy(n->text, sizeof(n->text), whole); /* truncates at a character boundary */
}

void cluster_log_group_started(struct cluster *c, uint8_t group, struct epoch epoch)
{
        uint8_t index = c->output->log_count;

        if (c->ownership[group].freezing.resuming)
                cluster_log(c, EVENT_GROUP_STARTED, CODE_GROUP_RESUMED, c->settings->group[group].name,
                            "resumed on %s without a restart", cluster_node_name(c, c->settings->self));
        else
                cluster_log(c, EVENT_GROUP_STARTED, CODE_GROUP_STARTED, c->settings->group[group].name,
                            "started on %s", cluster_node_name(c, c->settings->self));
        if (index < c->output->log_count)
                c->output->log[index].epoch = epoch;
}

struct cluster_action *cluster_add_action(struct cluster *c, enum cluster_action_type kind, uint8_t group,
                                          struct epoch epoch, bool probe)
{
        struct cluster_output *output = c->output;

        assert(output->action_count < CLUSTER_ACTIONS_MAX);
        output->action[output->action_count++] =
                (struct cluster_action){.type = kind, .group = group, .epoch = epoch, .probe = probe};
        if (is_lock(c, group) && kind != ACTION_FENCE)
                output->action[output->action_count - 1].lock = c->settings->group[group].id;
        return &output->action[output->action_count - 1];
}

void cluster_request_save(struct cluster *c)
{
        c->save_serial++;
        c->output->save = true;
}

size_t cluster_size(void)
{
        return sizeof(struct cluster);
}

const struct cluster_shared_state *cluster_get_shared_state(const struct cluster *c)
{
        return &c->shared;
}

/* Updates the values for shared memory, including each group's current epoch and the highest epoch that has
 * ended on this node. */
static void update_shared_state(struct cluster *c)
{
        struct cluster_shared_state *p = &c->shared;

        p->term = c->state.term;
        p->is_leader = c->role == ROLE_LEADER;
        p->has_newest_state = c->has_newest_state;
        p->ownership_count = c->settings->group_count;
        for (uint8_t i = 0; i < p->ownership_count; i++)
                p->ownership[i] = (struct cluster_ownership){
                        .group = c->settings->group[i].id,
                        .state = c->ownership[i].freezing.phase || is_frozen_for_failback(c, i)
                                         ? OWNERSHIP_STOPPING
                                         : c->ownership[i].state,
                        .frozen =
                                c->ownership[i].freezing.phase == FREEZE_DONE || is_frozen_for_failback(c, i),
                        .epoch = c->ownership[i].epoch,
                        .sealed = c->ownership[i].sealed,
                        .sync_request = c->replication[i].request,
                        .was_started = c->ownership[i].adopted && c->ownership[i].was_started};
        for (uint8_t i = 0; i < p->ownership_count; i++)
                if (is_lock(c, i))
                        text_copy(p->ownership[i].lock, CLUSTER_NAME_SIZE, c->settings->group[i].name);
        unconfigured_fill_shared_state(c, p);
}

void cluster_state_copy(struct cluster_state *to, const struct cluster_state *from)
{
        to->voter = from->voter;
        to->term = from->term;
        to->voted_for = from->voted_for;
        document_copy(&to->document, &from->document);
        to->committed = from->committed;
        to->arbiter_watermark = from->arbiter_watermark;
        to->history = from->history;
}

void cluster_state_to_save(struct cluster *c, struct cluster_state *ret_state, uint32_t *ret_serial)
{
        cluster_state_copy(ret_state, &c->state);
        ret_state->voter = c->valid;
        *ret_serial = c->save_serial;
        /* Remember what is being written, because the state may change before the write completes. */
        c->writing.serial = c->save_serial;
        c->writing.term = c->state.term;
        c->writing.vote = c->state.voted_for;
        c->writing.version = c->state.document.version;
        history_on_save_begun(c);
}

/* Brings this node's actions in line with what it knows. The passes are idempotent and do not wait for each
 * other. Each may run at any time, and usually finds nothing to do.
 *
 *     peers_update_status              detects which peers are online and which links are late
 *     old_peers_update                 leaves the cluster if the release of a peer is too old
 *     tuning_update                    evaluates the measured delays, and schedules reports of them
 *     restart_cost_update              updates this node's report on groups that cannot be frozen
 *     persistence_log_write_errors     reports nodes that cannot write their state
 *     arbiter_check_if_needed          decides whether the arbiter must vote in place of a missing voter
 *     election_update                  starts, counts and abandons elections
 *     leader_update                    renews the leader's lease, commits versions, or steps down
 *     cluster_process_commands         applies and completes the commands of this node's operators
 *     early_probe_update               probes the addresses of groups that may fail over soon
 *     replication_update_groups        updates the synchronous set that the primary's node requests
 *     leader_make_decisions            makes the leader's decisions: the next version of the replicated state
 *     detach_update                    decides whether the groups of this node need a lease
 *     ownership_update                 starts and stops groups on this node
 *     replication_update_instructions  updates the instructions for the engines of replicated data
 *     cluster_advance_shutdown         decides whether a node that is shutting down can exit
 *     membership_check_renumbering     decides whether haven-core must restart with renumbered nodes
 *     history_update                   saves this node's history, and lets a reverted node rejoin
 *     arbiter_prepare_request          prepares the request to a strong arbiter
 *     cluster_schedule_messages        decides which peers are sent a message */
static void run_update_passes(struct cluster *c)
{
        peers_update_status(c);
        old_peers_update(c);
        tuning_update(c);
        restart_cost_update(c);
        persistence_log_write_errors(c);
        arbiter_check_if_needed(c);
        election_update(c);
        leader_update(c);
        failover_delay_track_lease(c);
        cluster_process_commands(c);
        early_probe_update(c);
        replication_update_groups(c);
        leader_make_decisions(c);
        detach_update(c);
        ownership_update(c);
        replication_update_instructions(c);
        cluster_advance_shutdown(c);
        membership_check_renumbering(c);
        history_update(c);
        arbiter_prepare_request(c);
        cluster_schedule_messages(c);
        update_shared_state(c);
        c->last_step = c->now;
}

static void begin_step(struct cluster *c, instant now, struct cluster_output *output)
{
        output->send_to = 0;
        output->save = output->save_history = output->exit = output->renumber = false;
        output->new_boot = 0;
        output->arbiter_request.type = ARBITER_NO_REQUEST;
        output->action_count = output->log_count = output->completed_count = 0;
        c->output = output;
        c->now = instant_max(now, c->last_step);
        c->edited = c->changed = false;
}

void cluster_init_group(struct cluster *c, uint8_t g, struct group_ownership ownership)
{
        c->ownership[g] = ownership;
        c->tracking[g] = (struct group_bookkeeping){.refused_node = NODE_NONE};
        c->replication[g] = (struct group_replication){.former_owner = NODE_NONE};
        memset(c->facts[g], 0, sizeof(c->facts[g]));
}

void cluster_init(struct cluster *c, const struct cluster_settings *settings,
                  const struct cluster_start_params *start, struct cluster_output *ret_output)
{
        assert(settings->node_count >= 1 && settings->node_count <= CLUSTER_NODES_MAX);
        assert(timing_is_feasible(settings->timing.heartbeat, settings->timing.dead, settings->timing.dead));
        memset(c, 0, offsetof(struct cluster, ownership));
        c->own_settings = *settings;
        c->settings = &c->own_settings;
        c->self = start->incarnation;
        c->last_step = start->now;
        c->started = start->now;
        c->first_core = start->first_core;
        cluster_state_copy(&c->state, &start->state);
        c->valid = start->state_valid;
        if (!c->valid && !c->state.history.reverted)
                c->state = (struct cluster_state){.voted_for = NODE_NONE};
        membership_apply_timing(c);
        if (version_equal(c->state.committed, c->state.document.version))
                document_copy(&c->committed, &c->state.document);
        c->saved_term = c->state.term;
        c->saved_vote = c->state.voted_for;
        c->saved_version = c->state.document.version;
        c->leader = NODE_NONE;
        c->leader_heard = start->now;
        c->shared = start->shared;
        if (start->shared.is_leader)
                /* The previous haven-core was the leader and may have granted leases until it exited. That
                 * time is unknown, so assume that it was just now (rule 5). */
                c->shared.last_ack = start->now;
        memset(c->sent, 0, settings->node_count * sizeof(c->sent[0]));
        for (uint8_t i = 0; i < CLUSTER_NODES_MAX; i++) {
                c->peer[i].sent = c->sent[i];
                c->peer[i].next_seq = 1;
                c->peer[i].silent_from = start->now;
                c->peer[i].retransmit_due = INSTANT_NEVER;
        }
        for (uint8_t g = 0; g < settings->group_count; g++)
                cluster_init_group(c, g, (struct group_ownership){0});
        begin_step(c, start->now, ret_output);
        history_init(c, &start->state.history);
        election_resume_term(c, start->shared.term);
        /* If the previous haven-core was the leader, start an election at once, so that this node regains the
         * leadership. A restart of haven-core is no reason to change the leader. */
        if (start->shared.is_leader && c->valid && start->shared.term == c->state.term)
                c->campaign_due = start->now;
        else
                /* Stagger the first election timeout by node index, or nodes that start together would all be
                 * candidates at once. */
                c->campaign_due =
                        instant_add(start->now, span_add(c->timing.election,
                                                         span_multiply(c->timing.stagger, settings->self)));
        c->heard_before = start->first_core ? 0 : start->shared.heard;
        c->has_newest_state = start->shared.has_newest_state;
        detach_begin_rejoin(c);
        if (!c->first_core)
                cluster_log(c, EVENT_MEMBER, CODE_CORE_RESTARTED, cluster_node_name(c, settings->self),
                            "haven-core was restarted; running groups are not affected");
        ownership_adopt_groups(c);
        if (!c->valid && !c->state.history.reverted)
                cluster_log(
                        c, EVENT_MEMBER, CODE_STATE_INVALID, cluster_node_name(c, settings->self),
                        "this node's state file is missing or invalid, so the node cannot vote or run groups. In an existing cluster, haven repairs this automatically once the other nodes have a quorum. In a new cluster, run 'haven init' and restart havend");
        c->changed = true;
        run_update_passes(c);
}

static void detect_own_pause(struct cluster *c)
{
        span gap = span_between(c->last_step, c->now);
        char text[SPAN_TEXT_SIZE];

        /* The state machine runs at least once per heartbeat interval. A gap of more than two intervals means
         * that this node was not listening, so the gap does not count as silence of the peers. */
        span missed = gap.us > 2 * c->timing.heartbeat.us ? gap : SPAN_ZERO;
        if (timing_uses_retransmission(&c->timing) && c->tuning.stalled_at.us == c->now.us)
                /* With retransmission enabled, the failure timeout may be shorter than two heartbeat
                 * intervals. Even a shorter pause of this node, as measured by tuning_measure_wakeup_delay(),
                 * must then not count as silence of the peers. */
                missed = span_max(missed, c->tuning.stall);
        if (missed.us)
                for (uint8_t i = 0; i < c->settings->node_count; i++)
                        c->peer[i].silent_from =
                                instant_min(c->now, instant_add(c->peer[i].silent_from, missed));
        if (gap.us <= c->timing.dead.us)
                return;
        arbiter_wait_for_peer_heartbeats(c);
        cluster_log(
                c, EVENT_PAUSED, CODE_NODE_PAUSED, cluster_node_name(c, c->settings->self),
                "haven did not run on this node for %s, probably because the machine was paused or overloaded. That is longer than the failure timeout, so other nodes might have taken over, and this node stops or freezes its groups",
                duration_format(gap, text));
}

void cluster_step(struct cluster *c, const struct cluster_event *event, struct cluster_output *ret_output)
{
        begin_step(c, event->now, ret_output);
        tuning_measure_wakeup_delay(c);
        restart_cost_record_pause(c);
        if (event->type == CLUSTER_EV_DUPLICATE) {
                /* A duplicate of a message shows only that its link works. That requires no action before the
                 * next deadline, so the rest of the step is skipped. */
                cluster_receive_duplicate(c, event->from, event->link);
                return;
        }
        locks_update(c);
        detect_own_pause(c);
        failover_delay_track_lease(c);
        ownership_check_lease_expiry(c);
        switch (event->type) {
        case CLUSTER_EV_TIME:
        case CLUSTER_EV_DUPLICATE: break;
        case CLUSTER_EV_MESSAGE: cluster_receive_message(c, event->message, event->link); break;
        case CLUSTER_EV_SAVED: persistence_on_saved(c, event->serial); break;
        case CLUSTER_EV_SAVE_FAILED: persistence_on_save_failed(c, event->error); break;
        case CLUSTER_EV_ARBITER: arbiter_on_reply(c, event); break;
        case CLUSTER_EV_COMMAND: cluster_enqueue_command(c, &event->command); break;
        case CLUSTER_EV_LEAVE:
                c->leaving = c->changed = true;
                cluster_log(c, EVENT_MEMBER, CODE_NODE_LEAVING, cluster_node_name(c, c->settings->self),
                            "havend is stopping; first moving this node's groups to other nodes");
                break;
        case CLUSTER_EV_DETACH: detach_request(c); break;
        case CLUSTER_EV_FENCED: fencing_on_result(c, event); break;
        case CLUSTER_EV_LOCK_REQUEST: lock_set_requested(c, event->text, event->yes); break;
        case CLUSTER_EV_PROVIDER_HOLDER: eligibility_set_provider_holder(c, event->group, event->node); break;
        case CLUSTER_EV_PEER_DESCRIBED:
                c->peer[event->node].release = event->yes ? PEER_RELEASE_TOO_OLD : PEER_RELEASE_ACCEPTED;
                break;
        case CLUSTER_EV_VERIFICATION: planned_set_verification(c, &event->verification); break;
        case CLUSTER_EV_PENALTY:
                if (event->penalty < c->penalty)
                        c->penalty_lowered_at = c->now;
                c->changed |= c->penalty != event->penalty;
                c->penalty = event->penalty;
                cluster_log(
                        c, EVENT_LINK, CODE_NODE_PENALTY, cluster_node_name(c, c->settings->self),
                        "%s; failing checks now lower this node's preference score by %u in total (setting 'penalty'); groups prefer the node with the highest score",
                        event->text ? event->text : "", event->penalty);
                break;
        case CLUSTER_EV_WATCHDOG:
                c->changed |= c->watchdog.us != event->wait.us;
                c->watchdog = event->wait;
                break;
        case CLUSTER_EV_STORAGE_ACCESS:
                c->changed |= c->has_storage != event->yes;
                c->has_storage = event->yes;
                break;
        case CLUSTER_EV_WARMED:
        case CLUSTER_EV_SERVING:
        case CLUSTER_EV_STARTED:
        case CLUSTER_EV_START_FAILED:
        case CLUSTER_EV_ADDRESS_CONFLICT:
        case CLUSTER_EV_RELEASED:
        case CLUSTER_EV_STOPPED:
        case CLUSTER_EV_STOP_FAILED:
        case CLUSTER_EV_FAILED:
        case CLUSTER_EV_EPOCH_ENDED:
        case CLUSTER_EV_RESTARTING:
        case CLUSTER_EV_STOP_DELAYED:
        case CLUSTER_EV_KEPT:
        case CLUSTER_EV_MIGRATED:
        case CLUSTER_EV_MIGRATION_LOST:
        case CLUSTER_EV_FROZEN:
        case CLUSTER_EV_ELIGIBILITY: ownership_handle_event(c, event); break;
        case CLUSTER_EV_REPLICA_STATE:
        case CLUSTER_EV_PRIMARY_REPORT: replication_handle_event(c, event); break;
        }
        run_update_passes(c);
}

instant cluster_next_step_deadline(const struct cluster *c)
{
        instant due = instant_min(instant_min(cluster_next_send_time(c), election_deadline(c)),
                                  instant_min(early_probe_deadline(c), replication_deadline(c)));

        for (uint8_t i = 0; i < c->settings->group_count; i++)
                if (c->ownership[i].state != OWNERSHIP_NONE &&
                    instant_before(c->last_step, c->shared.lease_end))
                        due = instant_min(due, c->shared.lease_end);
        if (c->role == ROLE_LEADER)
                for (uint8_t i = 0; i < c->settings->node_count; i++) {
                        instant over = leader_node_lease_expiry(c, i);
                        if (!is_self(c, i) && instant_before(c->last_step, over))
                                due = instant_min(due, over);
                        instant silent = instant_add(c->peer[i].heard, c->timing.dead);
                        if (!is_self(c, i) && instant_before(c->last_step, silent))
                                due = instant_min(due, silent);
                }
        if (instant_before(c->last_step, c->reconnect_until))
                due = instant_min(due, c->reconnect_until);
        if ((arbiter_is_consulted(c) && instant_before(c->last_step, c->arbiter_due)) ||
            (arbiter_active_type(c) == CLUSTER_ARBITER_WEAK &&
             instant_before(c->last_step, c->arbiter_needed_until)))
                due = instant_min(due, c->arbiter_due);
        return due;
}

bool cluster_holds_group(const struct cluster *c, uint32_t group)
{
        int i = cluster_group_index(c, group);

        return i >= 0 && c->ownership[i].state != OWNERSHIP_NONE;
}

bool cluster_is_group_parked(const struct cluster *c, uint8_t group)
{
        return is_frozen_for_failback(c, group);
}

/* A reload can change the indices of groups. Moves the peers' reports on each group to that group's index in
 * `next`. */
static void renumber_peer_reports(struct cluster *c, const struct cluster_settings *next)
{
        struct peer_group_status was[CLUSTER_GROUPS_MAX] = {0};
        int before[CLUSTER_GROUPS_MAX];

        for (uint8_t g = 0; g < next->group_count; g++)
                before[g] = cluster_group_index(c, next->group[g].id);
        for (uint8_t n = 0; n < CLUSTER_NODES_MAX; n++) {
                for (uint8_t g = 0; g < c->settings->group_count; g++)
                        was[g] = c->facts[g][n];
                for (uint8_t g = 0; g < next->group_count; g++)
                        c->facts[g][n] = before[g] >= 0 ? was[before[g]] : (struct peer_group_status){0};
        }
}

static void replace_settings(struct cluster *c, const struct cluster_settings *settings)
{
        struct group_ownership ownership[CLUSTER_GROUPS_MAX] = {0};
        struct group_bookkeeping tracking[CLUSTER_GROUPS_MAX] = {0};
        struct group_replication copies[CLUSTER_GROUPS_MAX] = {0};

        for (uint8_t j = 0; j < settings->group_count; j++) {
                int i = cluster_group_index(c, settings->group[j].id);
                ownership[j] = i >= 0 ? c->ownership[i] : ownership_initial_state(c, &settings->group[j]);
                if (i < 0)
                        unconfigured_restore_group(c, settings->group[j].id, &ownership[j]);
                tracking[j] = i >= 0 ? c->tracking[i] : (struct group_bookkeeping){.refused_node = NODE_NONE};
                copies[j] =
                        i >= 0 ? c->replication[i] : (struct group_replication){.former_owner = NODE_NONE};
        }
        memcpy(c->ownership, ownership, sizeof(ownership[0]) * settings->group_count);
        memcpy(c->tracking, tracking, sizeof(tracking[0]) * settings->group_count);
        memcpy(c->replication, copies, sizeof(copies[0]) * settings->group_count);
        renumber_peer_reports(c, settings);
        c->own_settings = *settings;
        membership_apply_timing(c);
}

int cluster_reconfigure(struct cluster *c, const struct cluster_settings *given)
{
        struct cluster_settings next = *given;
        const struct cluster_settings *old = c->settings, *settings = &next;

        assert(settings->node_count == old->node_count && settings->self == old->self);
        if (!locks_copy_to_settings(c, &next))
                return -EBUSY;
        for (uint8_t i = 0; i < old->group_count; i++) {
                bool kept = false; /* The group still exists, and its `everywhere` setting is unchanged. */
                for (uint8_t j = 0; j < settings->group_count; j++)
                        kept |= settings->group[j].id == old->group[i].id &&
                                settings->group[j].everywhere == old->group[i].everywhere;
                if (!kept && c->ownership[i].state != OWNERSHIP_NONE)
                        return -EBUSY;
        }
        if (unconfigured_is_any_group_running(c))
                return -EBUSY; /* A group that is no longer configured is still being stopped. */
        for (uint8_t i = 0; i < old->group_count; i++) {
                bool named = false;
                for (uint8_t j = 0; j < settings->group_count; j++)
                        named |= settings->group[j].id == old->group[i].id;
                if (!named)
                        unconfigured_add_group(c,
                                               &(struct cluster_ownership){.group = old->group[i].id,
                                                                           .state = OWNERSHIP_NONE,
                                                                           .sealed = c->ownership[i].sealed});
        }
        replace_settings(c, settings);
        update_shared_state(c);
        return 0;
}

void cluster_record_added_group(struct cluster *c, const struct cluster_event *event,
                                struct cluster_output *ret_output)
{
        assert(event->type == CLUSTER_EV_ELIGIBILITY);
        begin_step(c, event->now, ret_output);
        ownership_handle_event(c, event);
        assert(ret_output->action_count == 0);
}

/* Forgets what the group's former resources have caused. A node that was not ready for them remains degraded. */
static void forget_replaced_resources(struct cluster *c, uint8_t g, struct assignment *a)
{
        a->failed = 0;
        c->ownership[g].not_ready = false;
        c->ownership[g].verification = VERIFICATION_PASSED;
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                c->facts[g][i].not_ready = false;
                c->facts[g][i].report.verification = VERIFICATION_PASSED;
        }
}

void cluster_preview_settings(const struct cluster *c, const struct cluster_settings *settings,
                              uint64_t replaced, struct cluster *ret_copy)
{
        *ret_copy = *c;
        ret_copy->settings = &ret_copy->own_settings;
        replace_settings(ret_copy, settings);
        /* The nodes that agree on the members and the arbiter now will get the same change. */
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (c->peer[i].status.members == cluster_membership_digest(c))
                        ret_copy->peer[i].status.members = cluster_membership_digest(ret_copy);
        for (uint8_t g = 0; g < settings->group_count; g++) {
                struct assignment *a = maintenance_add_group(&ret_copy->state.document, &settings->group[g]);
                int old = cluster_group_index(c, settings->group[g].id);
                /* No node has reported on data that is not replicated yet. */
                ret_copy->own_settings.group[g].replicated &= old >= 0 && is_replicated(c, (uint8_t)old);
                for (uint8_t i = 0; i < settings->node_count; i++)
                        ret_copy->facts[g][i].configured = true;
                if (a && replaced & 1ULL << g)
                        forget_replaced_resources(ret_copy, g, a);
        }
}
