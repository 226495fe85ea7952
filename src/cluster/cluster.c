/* The entry points of the cluster state machine (cluster.h): initialization, event dispatch and
 * reconfiguration. */
#include "cluster/cluster_internal.h"

#include "base/duration.h"
#include "base/text.h"
#include "cluster/freeze/freeze.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static const char *const note_names[] = {
        [NOTE_TRACE] = "trace",
        [NOTE_NODE_UP] = "node-up",
        [NOTE_NODE_DOWN] = "node-down",
        [NOTE_LINK] = "link",
        [NOTE_LEADER] = "leader",
        [NOTE_QUORUM_LOST] = "quorum-lost",
        [NOTE_QUORUM] = "quorum",
        [NOTE_LEASE_LOST] = "lease-lost",
        [NOTE_GROUP_MOVED] = "group-moved",
        [NOTE_GROUP_STARTED] = "group-started",
        [NOTE_GROUP_STOPPED] = "group-stopped",
        [NOTE_GROUP_FAILED] = "group-failed",
        [NOTE_GROUP_BLOCKED] = "group-blocked",
        [NOTE_SPLIT] = "split",
        [NOTE_PAUSED] = "paused",
        [NOTE_ORDER] = "order",
        [NOTE_MEMBER] = "member",
        [NOTE_CONFIG] = "config",
        [NOTE_FENCE] = "fence",
        [NOTE_DISK_DOWN] = "disk-down",
        [NOTE_DISK_UP] = "disk-up",
        [NOTE_COPIES] = "copies",
        [NOTE_TIMING] = "timing",
};

const char *note_kind_name(enum note_kind kind)
{
        return note_names[kind];
}

const char *node_name(const struct cluster *c, uint8_t node)
{
        return node < c->settings->node_count ? c->settings->node_name[node] : "no node";
}

int group_index(const struct cluster *c, uint32_t id)
{
        for (int i = 0; i < c->settings->group_count; i++)
                if (c->settings->group[i].id == id)
                        return i;
        return -1;
}

uint32_t members(const struct cluster *c)
{
        const struct document *d = &c->state.document;
        uint32_t founders = d->version.n ? d->members : c->settings->members;

        return founders ^ c->settings->arbiter_id * 2654435761U;
}

static bool same_name(const struct cluster *c, uint8_t node)
{
        const struct document *d = &c->state.document;

        return node >= d->member_count || d->member[node].name == 0 ||
               d->member[node].name == c->settings->node_id[node];
}

bool arranged(const struct cluster *c)
{
        for (uint8_t i = 0; i < c->state.document.member_count; i++)
                if (i >= c->settings->node_count || !same_name(c, i))
                        return false;
        return true;
}

bool peer_heard_within(const struct cluster *c, uint8_t node, span silence)
{
        const struct peer *p = &c->peer[node];

        return p->heard.us != 0 && !p->is.left && span_between(p->heard, c->now).us < silence.us;
}

/* Returns whether the peer's boot counter is lower than the one in the replicated state. The peer then runs
 * with an old copy of its state file, whether or not it knows this yet (rule 6). */
static bool is_older_copy(const struct cluster *c, uint8_t node)
{
        const struct document *d = &c->state.document;

        return node < d->member_count && d->member[node].boot > c->peer[node].incarnation.boot;
}

bool peer_counts(const struct cluster *c, uint8_t node)
{
        const struct peer *p = &c->peer[node];

        return p->is.members == members(c) && same_name(c, node) && !p->is.invalid_voter &&
               !is_older_copy(c, node);
}

bool leads_with_lease(const struct cluster *c)
{
        return c->role == ROLE_LEADER && instant_before(c->now, c->lead_lease_end);
}

uint8_t feature_level(const struct cluster *c)
{
        return c->settings->feature_level ? c->settings->feature_level : release_feature_level();
}

void note(struct cluster *c, enum note_kind kind, enum code code, const char *subject, const char *format,
          ...)
{
        struct todo *todo = c->todo;
        char whole[2 * NOTE_TEXT];
        va_list args;

        if (todo->note_count == TODO_NOTES_MAX)
                /* Drop further log entries. The first entries of a step are the ones that name the cause. */
                return;
        struct note *n = &todo->note[todo->note_count++];
        n->kind = kind;
        n->code = code;
        n->epoch = (struct epoch){0};
        text_copy(n->subject, sizeof(n->subject), subject);
        /* Lock events are only traced, because locks change hands often and haven-core logs their holders
         * itself. */
        if (subject[0] == LOCK_MARK)
                n->kind = NOTE_TRACE;
        va_start(args, format);
        vsnprintf(whole, sizeof(whole), format, args);
        va_end(args);
        text_copy(n->text, sizeof(n->text), whole); /* truncates at a character boundary */
}

void note_started(struct cluster *c, uint8_t group, struct epoch epoch)
{
        uint8_t index = c->todo->note_count;

        if (c->tenure[group].freezing.resuming)
                note(c, NOTE_GROUP_STARTED, CODE_GROUP_RESUMED, c->settings->group[group].name,
                     "resumed on %s without a restart", node_name(c, c->settings->self));
        else
                note(c, NOTE_GROUP_STARTED, CODE_GROUP_STARTED, c->settings->group[group].name,
                     "started on %s", node_name(c, c->settings->self));
        if (index < c->todo->note_count)
                c->todo->note[index].epoch = epoch;
}

struct cluster_action *act(struct cluster *c, enum cluster_action_kind kind, uint8_t group,
                           struct epoch epoch, bool probe)
{
        struct todo *todo = c->todo;

        assert(todo->action_count < TODO_ACTIONS_MAX);
        todo->action[todo->action_count++] =
                (struct cluster_action){.kind = kind, .group = group, .epoch = epoch, .probe = probe};
        if (is_lock(c, group) && kind != ACTION_FENCE)
                todo->action[todo->action_count - 1].lock = c->settings->group[group].id;
        return &todo->action[todo->action_count - 1];
}

void act_on_node(struct cluster *c, enum cluster_action_kind kind, uint8_t node)
{
        act(c, kind, 0, (struct epoch){0}, false)->node = node;
}

void save(struct cluster *c)
{
        c->save_serial++;
        c->todo->save = true;
}

size_t cluster_size(void)
{
        return sizeof(struct cluster);
}

const struct cluster_promise *cluster_promise(const struct cluster *c)
{
        return &c->promise;
}

/* Updates the values for shared memory, including the epochs that this node holds and has sealed. */
static void promise_update(struct cluster *c)
{
        struct cluster_promise *p = &c->promise;

        p->term = c->state.term;
        p->leading = c->role == ROLE_LEADER;
        p->abreast = c->abreast;
        p->tenure_count = c->settings->group_count;
        for (uint8_t i = 0; i < p->tenure_count; i++)
                p->tenure[i] = (struct cluster_tenure){
                        .group = c->settings->group[i].id,
                        .hold = c->tenure[i].freezing.phase || is_parked(c, i) ? HOLD_STOPPING
                                                                               : c->tenure[i].hold,
                        .frozen = c->tenure[i].freezing.phase == FREEZE_DONE || is_parked(c, i),
                        .epoch = c->tenure[i].epoch,
                        .sealed = c->tenure[i].sealed,
                        .copies = c->copies[i].own,
                        .goes_on = c->tenure[i].adopted && c->tenure[i].goes_on};
        for (uint8_t i = 0; i < p->tenure_count; i++)
                if (is_lock(c, i))
                        text_copy(p->tenure[i].lock, CLUSTER_NAME, c->settings->group[i].name);
        unnamed_promise(c, p);
}

void cluster_state_copy(struct cluster_state *to, const struct cluster_state *from)
{
        to->voter = from->voter;
        to->term = from->term;
        to->voted_for = from->voted_for;
        document_copy(&to->document, &from->document);
        to->committed = from->committed;
        to->told = from->told;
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
}

/* Brings this node's actions in line with what it knows. The passes are idempotent and do not wait for each
 * other. Each may run at any time, and usually finds nothing to do.
 *
 *     peers_watch        detects which peers are online and which links are late
 *     pacing_settle      evaluates the measured delays, and schedules reports of them
 *     restart_cost_settle  updates this node's report on groups that cannot be frozen
 *     memory_settle      reports nodes that cannot write their state
 *     arbiter_watch      decides whether the arbiter must vote in place of a missing voter
 *     election_settle    starts, counts and abandons elections
 *     leader_settle      renews the leader's lease, commits versions, or steps down
 *     order_settle       applies and completes the commands of this node's operators
 *     foresee            probes the addresses of groups that may fail over soon
 *     copies_settle      updates the synchronous set that the primary's node requests
 *     govern             makes the leader's decisions: the next version of the replicated state
 *     detach_settle      decides whether the groups of this node need a lease
 *     tenure_settle      starts and stops groups on this node
 *     copies_conclude    updates the instructions for the engines of replicated data
 *     leave_settle       decides whether a node that is shutting down can exit
 *     membership_settle  decides whether haven-core must restart with renumbered nodes
 *     arbiter_settle     prepares the request to a strong arbiter
 *     speak_settle       decides which peers are sent a message */
static void settle(struct cluster *c)
{
        peers_watch(c);
        pacing_settle(c);
        restart_cost_settle(c);
        memory_settle(c);
        arbiter_watch(c);
        election_settle(c);
        leader_settle(c);
        failover_delay_track(c);
        order_settle(c);
        foresee(c);
        copies_settle(c);
        govern(c);
        detach_settle(c);
        tenure_settle(c);
        copies_conclude(c);
        leave_settle(c);
        membership_settle(c);
        arbiter_settle(c);
        speak_settle(c);
        promise_update(c);
        c->stepped = c->now;
}

static void begin(struct cluster *c, instant now, struct todo *todo)
{
        todo->speak_to = 0;
        todo->save = todo->exit = todo->rearrange = false;
        todo->question.ask = ARBITER_NOTHING;
        todo->action_count = todo->note_count = todo->order_count = 0;
        c->todo = todo;
        c->now = instant_max(now, c->stepped);
        c->edited = c->changed = false;
}

void group_begin(struct cluster *c, uint8_t g, struct tenure tenure)
{
        c->tenure[g] = tenure;
        c->care[g] = (struct care){.refused_node = NODE_NONE};
        c->copies[g] = (struct copies){.former = NODE_NONE};
        memset(c->facts[g], 0, sizeof(c->facts[g]));
}

void cluster_init(struct cluster *c, const struct cluster_settings *settings,
                  const struct cluster_start *start, struct todo *todo)
{
        assert(settings->node_count >= 1 && settings->node_count <= CLUSTER_NODES_MAX);
        assert(timing_possible(settings->timing.heartbeat, settings->timing.dead, settings->timing.dead));
        memset(c, 0, offsetof(struct cluster, tenure));
        c->own = *settings;
        c->settings = &c->own;
        c->self = start->incarnation;
        c->stepped = start->now;
        c->started = start->now;
        c->first_core = start->first_core;
        cluster_state_copy(&c->state, &start->state);
        c->valid = start->state_valid;
        if (!c->valid)
                c->state = (struct cluster_state){.voted_for = NODE_NONE};
        membership_apply(c);
        if (version_equal(c->state.committed, c->state.document.version))
                document_copy(&c->committed, &c->state.document);
        c->saved_term = c->state.term;
        c->saved_vote = c->state.voted_for;
        c->saved_version = c->state.document.version;
        c->leader = NODE_NONE;
        c->leader_heard = start->now;
        c->promise = start->promise;
        if (start->promise.leading)
                /* The previous haven-core was the leader until an unknown time, so assume the latest possible
                 * one (rule 5). */
                c->promise.last_answer = start->now;
        c->next_order = 1;
        memset(c->sent, 0, settings->node_count * sizeof(c->sent[0]));
        for (uint8_t i = 0; i < CLUSTER_NODES_MAX; i++) {
                c->peer[i].sent = c->sent[i];
                c->peer[i].next_seq = 1;
                c->peer[i].silent_from = start->now;
                c->peer[i].again_due = INSTANT_NEVER;
        }
        for (uint8_t g = 0; g < settings->group_count; g++)
                group_begin(c, g, (struct tenure){0});
        begin(c, start->now, todo);
        election_resume_term(c, start->promise.term);
        /* If the previous haven-core was the leader, start an election at once, so that this node regains the
         * leadership. A restart of haven-core is no reason to change the leader. */
        if (start->promise.leading && c->valid && start->promise.term == c->state.term)
                c->campaign_due = start->now;
        else /* Stagger by node index, or nodes that start together would all be candidates at once. */
                c->campaign_due =
                        instant_add(start->now, span_add(c->timing.election,
                                                         span_times(c->timing.stagger, settings->self)));
        c->known = start->first_core ? 0 : start->promise.heard;
        c->abreast = start->promise.abreast;
        detach_resume(c);
        if (!c->first_core)
                note(c, NOTE_MEMBER, CODE_CORE_RESTARTED, node_name(c, settings->self),
                     "haven-core was restarted; running groups are not affected");
        tenure_adopt(c);
        if (!c->valid)
                note(c, NOTE_MEMBER, CODE_STATE_INVALID, node_name(c, settings->self),
                     "this node's state file is missing or invalid, so the node cannot vote or run groups. In an existing cluster, haven repairs this automatically once the other nodes have a quorum. In a new cluster, run 'haven init' and restart havend");
        c->changed = true;
        settle(c);
}

static void notice_pause(struct cluster *c)
{
        span gap = span_between(c->stepped, c->now);
        char text[SPAN_TEXT];

        /* The state machine runs at least once per heartbeat interval. A gap of more than two intervals means
         * that this node was not listening, so the gap does not count as silence of the peers. */
        span missed = gap.us > 2 * c->timing.heartbeat.us ? gap : SPAN_ZERO;
        if (timing_asks(&c->timing) && c->pacing.stood_at.us == c->now.us)
                /* With retransmission enabled, `dead` may be shorter than two heartbeat intervals. Also
                 * discount a shorter pause that pacing_wake() has just measured. */
                missed = span_max(missed, c->pacing.stood);
        if (missed.us)
                for (uint8_t i = 0; i < c->settings->node_count; i++)
                        c->peer[i].silent_from =
                                instant_min(c->now, instant_add(c->peer[i].silent_from, missed));
        if (gap.us <= c->timing.dead.us)
                return;
        arbiter_listen(c);
        note(c, NOTE_PAUSED, CODE_NODE_PAUSED, node_name(c, c->settings->self),
             "haven did not run on this node for %s, probably because the machine was paused or overloaded. That is longer than the failure timeout, so other nodes might have taken over, and this node stops or freezes its groups",
             duration_readable(gap, text));
}

void cluster_step(struct cluster *c, const struct cluster_event *event, struct todo *ret_todo)
{
        begin(c, event->now, ret_todo);
        pacing_wake(c);
        restart_cost_wake(c);
        if (event->kind == CLUSTER_EV_COPY) {
                /* A duplicate shows only that its link works. That requires no action before the next
                 * deadline, so the rest of the step is skipped. */
                hear_copy(c, event->from, event->link);
                return;
        }
        locks_update(c);
        notice_pause(c);
        failover_delay_track(c);
        lease_expire(c);
        switch (event->kind) {
        case CLUSTER_EV_TIME:
        case CLUSTER_EV_COPY: break;
        case CLUSTER_EV_MESSAGE: hear_message(c, event->message, event->link); break;
        case CLUSTER_EV_SAVED: memory_saved(c, event->serial); break;
        case CLUSTER_EV_UNSAVED: memory_failed(c, event->error); break;
        case CLUSTER_EV_ARBITER: arbiter_answered(c, event); break;
        case CLUSTER_EV_ORDER: order_take(c, &event->order); break;
        case CLUSTER_EV_LEAVE:
                c->leaving = c->changed = true;
                note(c, NOTE_MEMBER, CODE_NODE_LEAVING, node_name(c, c->settings->self),
                     "havend is stopping; first moving this node's groups to other nodes");
                break;
        case CLUSTER_EV_DETACH: detach_request(c); break;
        case CLUSTER_EV_FENCED: fencing_ended(c, event); break;
        case CLUSTER_EV_LOCK: lock_ask(c, event->text, event->yes); break;
        case CLUSTER_EV_PENALTY:
                if (event->penalty < c->penalty)
                        c->eased = c->now;
                c->changed |= c->penalty != event->penalty;
                c->penalty = event->penalty;
                note(c, NOTE_LINK, CODE_NODE_PENALTY, node_name(c, c->settings->self),
                     "%s; failing checks now lower this node's preference score by %u in total (setting 'penalty'); groups prefer the node with the highest score",
                     event->text ? event->text : "", event->penalty);
                break;
        case CLUSTER_EV_WATCHDOG:
                c->changed |= c->watchdog.us != event->wait.us;
                c->watchdog = event->wait;
                break;
        case CLUSTER_EV_STORAGE:
                c->changed |= c->has_storage != event->yes;
                c->has_storage = event->yes;
                break;
        case CLUSTER_EV_WARMED:
        case CLUSTER_EV_STARTED:
        case CLUSTER_EV_START_FAILED:
        case CLUSTER_EV_REFUSED:
        case CLUSTER_EV_RELEASED:
        case CLUSTER_EV_STOPPED:
        case CLUSTER_EV_STOP_FAILED:
        case CLUSTER_EV_FAILED:
        case CLUSTER_EV_ENDED:
        case CLUSTER_EV_RESTARTING:
        case CLUSTER_EV_MIGRATED:
        case CLUSTER_EV_MIGRATION_LOST:
        case CLUSTER_EV_FROZEN:
        case CLUSTER_EV_FIT: tenure_event(c, event); break;
        case CLUSTER_EV_COPY_STATE:
        case CLUSTER_EV_COPIES: copies_event(c, event); break;
        }
        settle(c);
}

instant cluster_deadline(const struct cluster *c)
{
        instant due = instant_min(instant_min(speak_due(c), election_due(c)),
                                  instant_min(foresee_due(c), copies_due(c)));

        for (uint8_t i = 0; i < c->settings->group_count; i++)
                if (c->tenure[i].hold != HOLD_NONE && instant_before(c->stepped, c->promise.lease_end))
                        due = instant_min(due, c->promise.lease_end);
        if (c->role == ROLE_LEADER)
                for (uint8_t i = 0; i < c->settings->node_count; i++) {
                        instant over = leases_over(c, i);
                        if (!is_self(c, i) && instant_before(c->stepped, over))
                                due = instant_min(due, over);
                        instant silent = instant_add(c->peer[i].heard, c->timing.dead);
                        if (!is_self(c, i) && instant_before(c->stepped, silent))
                                due = instant_min(due, silent);
                }
        if (instant_before(c->stepped, c->reconnect_until))
                due = instant_min(due, c->reconnect_until);
        if ((arbiter_is_strong(c) && instant_before(c->stepped, c->arbiter_due)) ||
            (arbiter_kind(c) == CLUSTER_ARBITER_WEAK && instant_before(c->stepped, c->arbiter_needed_until)))
                due = instant_min(due, c->arbiter_due);
        return due;
}

bool cluster_holds(const struct cluster *c, uint32_t group)
{
        int i = group_index(c, group);

        return i >= 0 && c->tenure[i].hold != HOLD_NONE;
}

bool cluster_parks(const struct cluster *c, uint8_t group)
{
        return is_parked(c, group);
}

/* Moves what the peers have reported about each group to the group's new index. */
static void renumber_facts(struct cluster *c, const struct cluster_settings *next)
{
        struct group_facts was[CLUSTER_GROUPS_MAX] = {0};
        int before[CLUSTER_GROUPS_MAX];

        for (uint8_t g = 0; g < next->group_count; g++)
                before[g] = group_index(c, next->group[g].id);
        for (uint8_t n = 0; n < CLUSTER_NODES_MAX; n++) {
                for (uint8_t g = 0; g < c->settings->group_count; g++)
                        was[g] = c->facts[g][n];
                for (uint8_t g = 0; g < next->group_count; g++)
                        c->facts[g][n] = before[g] >= 0 ? was[before[g]] : (struct group_facts){0};
        }
}

int cluster_reconfigure(struct cluster *c, const struct cluster_settings *given)
{
        struct cluster_settings next = *given;
        const struct cluster_settings *old = c->settings, *settings = &next;
        struct tenure tenure[CLUSTER_GROUPS_MAX];
        struct care care[CLUSTER_GROUPS_MAX];
        struct copies copies[CLUSTER_GROUPS_MAX];

        assert(settings->node_count == old->node_count && settings->self == old->self);
        if (!locks_keep(c, &next))
                return -EBUSY;
        for (uint8_t i = 0; i < old->group_count; i++) {
                bool kept = false; /* The group still exists, and its `everywhere` setting is unchanged. */
                for (uint8_t j = 0; j < settings->group_count; j++)
                        kept |= settings->group[j].id == old->group[i].id &&
                                settings->group[j].everywhere == old->group[i].everywhere;
                if (!kept && c->tenure[i].hold != HOLD_NONE)
                        return -EBUSY;
        }
        if (unnamed_runs(c))
                return -EBUSY; /* A group that is no longer configured is still being stopped. */
        for (uint8_t i = 0; i < old->group_count; i++) {
                bool named = false;
                for (uint8_t j = 0; j < settings->group_count; j++)
                        named |= settings->group[j].id == old->group[i].id;
                if (!named)
                        unnamed_keep(c, &(struct cluster_tenure){.group = old->group[i].id,
                                                                 .hold = HOLD_NONE,
                                                                 .sealed = c->tenure[i].sealed});
        }
        for (uint8_t j = 0; j < settings->group_count; j++) {
                int i = group_index(c, settings->group[j].id);
                tenure[j] = i >= 0 ? c->tenure[i] : tenure_unknown(c, &settings->group[j]);
                if (i < 0)
                        unnamed_resume(c, settings->group[j].id, &tenure[j]);
                care[j] = i >= 0 ? c->care[i] : (struct care){.refused_node = NODE_NONE};
                copies[j] = i >= 0 ? c->copies[i] : (struct copies){.former = NODE_NONE};
        }
        memcpy(c->tenure, tenure, sizeof(tenure[0]) * settings->group_count);
        memcpy(c->care, care, sizeof(care[0]) * settings->group_count);
        memcpy(c->copies, copies, sizeof(copies[0]) * settings->group_count);
        renumber_facts(c, settings);
        c->own = next;
        membership_apply(c);
        promise_update(c);
        return 0;
}
