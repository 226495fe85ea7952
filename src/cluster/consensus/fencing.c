/* Fencing, and the other ways to establish that a silent node has stopped its groups. The record that a node
 * may still run a group (struct unconfirmed_stop) is cleared without a report from the node if the node is
 * confirmed to be off, or if its watchdog has had time to reset it (docs/internals/rules.md, rules 14, 15 and
 * 23).
 *
 * The leader decides which node to fence, and haven-core operates the fence devices. The result is recorded
 * in the replicated state, so that every later leader knows it. The watchdog wait begins when every lease
 * that the node may have had has expired, and each new leader starts the wait again. */
#include "base/duration.h"
#include "cluster/arbiter/fence_limit.h"
#include "cluster/cluster_internal.h"
#include "cluster/groups/maintenance.h"
#include "cluster/groups/policies.h"

#include <stdio.h>

/* delay after the first failed fencing attempt; short, because the cause may be just a busy device or a lost
 * packet */
#define FENCE_FIRST_RETRY_DELAY span_s(1)
#define FENCE_RETRY_DELAY       span_s(10) /* delay after each further failure */
#define FENCE_TRIES_MAX         3          /* automatic attempts per node within FENCE_TRIES_WINDOW */
/* the period in which attempts are counted; a node that keeps failing needs an operator */
#define FENCE_TRIES_WINDOW span_s(600)

/* Returns the highest boot counter that is known for the node's havend, or 0 if none is known. */
static uint64_t highest_known_boot_count(const struct cluster *c, uint8_t node)
{
        const struct document *d = &c->state.document;
        uint64_t boot = d->member[node].boot;

        if (c->peer[node].incarnation.boot > boot)
                boot = c->peer[node].incarnation.boot;
        for (uint8_t g = 0; g < d->group_count; g++)
                for (uint8_t i = 0; i < d->group[g].unconfirmed_count; i++)
                        if (d->group[g].unconfirmed[i].node == node && d->group[g].unconfirmed[i].boot > boot)
                                boot = d->group[g].unconfirmed[i].boot;
        return boot;
}

/* Returns the boot counter that is recorded in `fenced` when the node is confirmed to be off. The result is
 * at least 1, because 0 means "not fenced", and a node that has never been heard can still be powered off. */
static uint64_t boot_count_for_fence_record(const struct cluster *c, uint8_t node)
{
        uint64_t boot = highest_known_boot_count(c, node);

        return boot ? boot : 1;
}

bool fencing_is_node_off(const struct cluster *c, uint8_t node)
{
        const struct member *m = &c->state.document.member[node];

        return m->fenced != 0 && m->fenced >= highest_known_boot_count(c, node);
}

/* Returns whether the cluster may assume that the node's watchdog resets the node after its lease has
 * expired. The watchdog must be recorded for the run of havend that has the counter `boot`. With a weak
 * arbiter the result is false, because an isolated node can remain a leader and keep sending keepalives to
 * its watchdog. */
static bool can_rely_on_watchdog(const struct cluster *c, uint8_t node, uint64_t boot)
{
        const struct member *m = &c->state.document.member[node];

        return arbiter_active_type(c) != CLUSTER_ARBITER_WEAK && m->watchdog.us != 0 && m->boot == boot;
}

static instant watchdog_reset_time(const struct cluster *c, uint8_t node)
{
        return instant_add(leader_node_lease_expiry(c, node), c->state.document.member[node].watchdog);
}

const char *fencing_proof_of_stop(const struct cluster *c, const struct unconfirmed_stop *d)
{
        if (fencing_is_node_off(c, d->node) && c->state.document.member[d->node].fenced >= d->boot)
                return "was fenced or confirmed to be off";
        if (can_rely_on_watchdog(c, d->node, d->boot) && !peer_is_online(c, d->node) &&
            instant_reached(c->now, watchdog_reset_time(c, d->node)))
                return "was reset by its watchdog";
        return nullptr;
}

void fencing_unconfirmed_stop_advice(const struct cluster *c, uint8_t group, const struct unconfirmed_stop *d,
                                     char *text, size_t size)
{
        const char *name = cluster_node_name(c, d->node);
        char wait[SPAN_TEXT_SIZE];

        if (peer_is_online(c, d->node) && !is_self(c, d->node) && !c->facts[group][d->node].configured)
                snprintf(text, size, "%s", UNCONFIGURED_GROUP_ADVICE);
        else if (c->state.document.member[d->node].fencing)
                snprintf(text, size, "%s is being fenced (powered off or reset)", name);
        else if (can_rely_on_watchdog(c, d->node, d->boot))
                snprintf(
                        text, size,
                        "the watchdog will reset %s within %s; if you are sure that the node is off, run 'haven confirm-off %s' to start the group sooner",
                        name, duration_format(c->state.document.member[d->node].watchdog, wait), name);
        else if (c->peer[d->node].fencing.failures)
                snprintf(text, size,
                         "fencing failed; repair the fence device and run 'haven fence %s', or power "
                         "the node off and run 'haven confirm-off %s'",
                         name, name);
        else if (c->settings->fenceable & 1ULL << d->node)
                snprintf(
                        text, size,
                        "run 'haven fence %s' to power the node off, or 'haven confirm-off %s' if you are sure that it is off",
                        name, name);
        else
                snprintf(
                        text, size,
                        "start havend on %s, or run 'haven confirm-off %s' if you are sure that the node is off",
                        name, name);
}

static bool has_exclusive_data(const struct cluster *c, const struct cluster_group *g)
{
        return g->exclusive_data && !g->everywhere &&
               !(g->policy.accept_split && arbiter_active_type(c) == CLUSTER_ARBITER_WEAK);
}

static bool uses_unfencing(const struct cluster *c, uint8_t node)
{
        return c->settings->unfencing & 1ULL << node;
}

/* Returns whether this node must wait before it starts a group with exclusive data under storage fencing
 * (rule 38). It waits in two cases:
 *  - It has not been unfenced yet. Fencing a node without access to the storage revokes nothing, and the
 *    unfencing could complete afterwards.
 *  - It is recorded as fenced or as being fenced. If the node failed later, that old record would be mistaken for proof that it has stopped the group. */
bool fencing_awaits_unfencing(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        uint8_t self = c->settings->self;

        if (!uses_unfencing(c, self) || !group->exclusive_data || group->everywhere || is_lock(c, g))
                return false;
        return !c->has_storage || fencing_is_node_off(c, self) || c->state.document.member[self].fencing;
}

/* Records an unconfirmed stop for a node that may have started the group without this node's knowledge. If
 * the node is the owner and has not released the group, the record names the owner's epoch. Otherwise it
 * names a new epoch, so that reports that the node sent before it fell silent cannot clear the record. The
 * node must first learn of the new epoch, and promise never to start the group under it. */
static void add_unconfirmed_stop(const struct cluster *c, uint8_t g, struct assignment *a, uint8_t node)
{
        struct version v = c->state.document.version;
        struct epoch epoch = {.term = v.term, .n = v.n << 6 | v.author};

        if (a->unconfirmed_count == UNCONFIRMED_STOPS_MAX)
                return;
        if (a->owner == node && !peer_has_released(c, node, g, a->owner_boot, a->epoch))
                epoch = a->epoch;
        a->unconfirmed[a->unconfirmed_count++] = (struct unconfirmed_stop){
                .node = node, .boot = highest_known_boot_count(c, node), .epoch = epoch};
}

/* Records unconfirmed stops for the node, on the assumption that it may be running any group with exclusive
 * data that this node is not running. Also discards the record that the node is off. */
static void assume_node_runs_groups(struct cluster *c, uint8_t node)
{
        struct document *d = &c->state.document;

        d->member[node].fenced = 0;
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct cluster_group *group = &c->settings->group[g];
                if (!has_exclusive_data(c, group) || !is_in_node_list(group, node) ||
                    c->ownership[g].state >= OWNERSHIP_STARTING)
                        continue;
                struct assignment *a = maintenance_add_group(d, group);
                if (a && !has_unconfirmed_stop(a, node))
                        add_unconfirmed_stop(c, g, a, node);
        }
}

/* Records that every silent node may be running groups with exclusive data. Called after an election in which
 * a weak arbiter replaced their votes. This node's replicated state may be long outdated, and a newer version
 * may assign exclusive data to a silent node. This node's records of which nodes are off are equally
 * unreliable, and are discarded. */
void fencing_assume_silent_nodes_active(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && !peer_is_online(c, i))
                        assume_node_runs_groups(c, i);
}

/* Records that the silent nodes among the former voters (`nodes`) may be running groups with exclusive data.
 * Called after a membership change was committed with a weak arbiter's vote in place of theirs. These nodes
 * may continue with the old membership and their own weak arbiter, even if the new membership has no arbiter.
 * They would keep feeding their watchdogs, so the records of those watchdogs are removed. */
void fencing_assume_former_voters_active(struct cluster *c, uint64_t nodes)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (nodes & 1ULL << i && !is_self(c, i) && !peer_is_online(c, i)) {
                        document_edit(c)->member[i].watchdog = SPAN_ZERO;
                        assume_node_runs_groups(c, i);
                }
}

/* Returns whether `node` could start a group with exclusive data without this node's knowledge, by becoming a
 * leader with its own weak arbiter. A node that has left cleanly cannot: if it returns alone, it assumes that
 * this node still runs the group, which blocks the start. The result is also false if the node is fenced, or
 * if an unconfirmed stop is already recorded for it. */
static bool peer_may_start_group_unnoticed(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct cluster_group *group = &c->settings->group[g];

        return !is_self(c, node) && has_exclusive_data(c, group) && is_in_node_list(group, node) &&
               !c->peer[node].status.left && !fencing_is_node_off(c, node) &&
               !has_unconfirmed_stop(group_assignment(c, g), node);
}

/* Records that silent nodes may be running groups with exclusive data. Called after this leader has committed
 * a version with a weak arbiter's vote. Such a node may not know the committed version. Like this node, it
 * may therefore assign to itself any group that it has seen released. */
void fencing_assume_active_after_commit(struct cluster *c)
{
        if (c->weak_commit.n == 0 || arbiter_active_type(c) != CLUSTER_ARBITER_WEAK)
                return;
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                for (uint8_t i = 0; i < c->settings->node_count; i++) {
                        if (peer_is_online(c, i) || c->ownership[g].state >= OWNERSHIP_STARTING ||
                            !peer_may_start_group_unnoticed(c, g, i))
                                continue;
                        struct assignment *a =
                                maintenance_add_group(document_edit(c), &c->settings->group[g]);
                        if (a)
                                add_unconfirmed_stop(c, g, a, i);
                }
}

bool fencing_has_split_brain_risk(const struct cluster *c, uint8_t g)
{
        if (c->weak_commit.n == 0 || !version_equal(c->weak_commit, c->committed.version))
                return false;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (peer_may_start_group_unnoticed(c, g, i))
                        return true;
        return false;
}

/* --- Deciding which nodes to fence --- */

/* Returns whether the node might be using exclusive data. With a weak arbiter, this includes every node that
 * could take over such data, because the other side of a network partition will likewise try to fence this
 * node. */
static bool may_use_exclusive_data(const struct cluster *c, uint8_t node)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct cluster_group *group = &c->settings->group[g];
                if (!has_exclusive_data(c, group) || maintenance_is_suspended(c, g))
                        continue;
                if (has_unconfirmed_stop(group_assignment(c, g), node) ||
                    (arbiter_active_type(c) == CLUSTER_ARBITER_WEAK && is_in_node_list(group, node)))
                        return true;
        }
        return false;
}

/* Returns whether this node has been running for long enough to fence `node` (rule 23). No wait is needed if
 * the peer has been heard. A peer that has never been heard may be fenced only after `start-wait`. With a
 * weak arbiter, such a peer is never fenced, because two nodes that cannot reach each other would power each
 * other off at every boot. */
static bool is_start_wait_over(const struct cluster *c, uint8_t node)
{
        if (c->peer[node].last_received.us != 0)
                return true;
        return arbiter_active_type(c) != CLUSTER_ARBITER_WEAK &&
               instant_reached(c->now, instant_add(c->started, c->settings->start_wait));
}

/* Returns whether the node is unreachable for the purpose of fencing. This is the case if no message from it
 * has arrived for the failure timeout. If its messages arrive but do not prove that it receives this node's
 * messages, it gets four failure timeouts to supply that proof. The limit is needed because the proof never
 * comes over a one-way link. */
static bool is_unreachable(const struct cluster *c, uint8_t node)
{
        const struct peer *p = &c->peer[node];
        span dead = c->timing.dead;

        if (peer_is_online(c, node))
                return false;
        return span_between(p->last_received, c->now).us >= dead.us ||
               span_between(instant_max(p->heard, p->first_heard), c->now).us >= 4 * dead.us;
}

/* Returns whether maintenance forbids fencing the node. With a weak arbiter, fencing is also forbidden while
 * this leader itself is in maintenance, because it could power off the only node that may run the groups. */
static bool maintenance_forbids_fencing(const struct cluster *c, uint8_t node)
{
        const struct document *d = &c->state.document;

        return d->maintenance || member_is_unmanaged(&d->member[node]) ||
               (d->member[c->settings->self].maintenance.on &&
                arbiter_active_type(c) == CLUSTER_ARBITER_WEAK);
}

static bool should_fence(const struct cluster *c, uint8_t node)
{
        return !maintenance_forbids_fencing(c, node) && is_unreachable(c, node) &&
               !c->peer[node].status.left && highest_known_boot_count(c, node) != 0 &&
               !fencing_is_node_off(c, node) && c->settings->fenceable & 1ULL << node &&
               is_start_wait_over(c, node) && may_use_exclusive_data(c, node);
}

/* Returns the delay that decides a fence race between the leaders on both sides of a network partition. Nodes
 * that hold exclusive data act first, and then the others, each in the order of their indices. With only two
 * nodes, shorter delays suffice: node 1 always waits for one `fence_delay`, and node 0 acts before it if node
 * 0 holds data, and otherwise after it. */
static span fence_race_delay(const struct cluster *c, uint8_t node)
{
        span delay = c->settings->fence_delay[node];
        bool holds = false;

        if (arbiter_active_type(c) != CLUSTER_ARBITER_WEAK)
                return SPAN_ZERO; /* There is only one leader, so no race is possible. */
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                holds |= has_exclusive_data(c, &c->settings->group[g]) &&
                         c->ownership[g].state >= OWNERSHIP_STARTING;
        int self = c->settings->self, count = c->settings->node_count;
        return span_multiply(delay, holds ? self : count == 2 ? count - self : count + self);
}

bool cluster_fence_limit_reached(const struct cluster *c, uint8_t node, instant now)
{
        const struct peer_fencing_state *f = &c->peer[node].fencing;

        return f->tries >= FENCE_TRIES_MAX && span_between(f->first_try, now).us <= FENCE_TRIES_WINDOW.us;
}

static bool has_fence_attempts_left(struct cluster *c, uint8_t node)
{
        struct peer_fencing_state *f = &c->peer[node].fencing;

        if (f->tries == 0 || span_between(f->first_try, c->now).us > FENCE_TRIES_WINDOW.us) {
                f->tries = 0;
                f->first_try = c->now;
                f->limit_logged = false;
        }
        if (f->tries < FENCE_TRIES_MAX)
                return true;
        if (!f->limit_logged)
                cluster_log(c, EVENT_GROUP_BLOCKED, CODE_FENCE_LIMIT, cluster_node_name(c, node),
                            "fencing was attempted %u times within %u minutes and is no longer retried "
                            "automatically; run 'haven fence %s' to try again",
                            FENCE_TRIES_MAX, (unsigned)(FENCE_TRIES_WINDOW.us / 60000000),
                            cluster_node_name(c, node));
        f->limit_logged = true;
        return false;
}

static void set_fencing_in_progress(struct cluster *c, uint8_t node, bool on)
{
        if (c->state.document.member[node].fencing != on)
                document_edit(c)->member[node].fencing = on;
}

static void start_fencing(struct cluster *c, uint8_t node)
{
        struct peer_fencing_state *f = &c->peer[node].fencing;
        const char *failure = failure_policy_fence_reason(c, node);

        cluster_log(
                c, EVENT_FENCE, CODE_FENCE_STARTED, cluster_node_name(c, node), "fencing the node: %s",
                f->manual ? "requested by an operator"
                : failure
                        ? failure
                        : "the node is unreachable and might still be using data that another node must take over");
        f->running = true;
        /* The first retry counts as part of the first attempt. */
        f->tries += !f->manual && f->failures != 1;
        f->manual = false;
        f->boot = boot_count_for_fence_record(c, node);
        set_fencing_in_progress(c, node, true);
        cluster_add_action(c, ACTION_FENCE, 0, (struct epoch){0}, false)->node = node;
}

/* Detects a node that is recorded as off but sends heartbeats from the same boot, which means that the report
 * of the power-off was wrong. */
static void detect_fenced_node_alive(struct cluster *c, uint8_t node)
{
        const struct peer_fencing_state *f = &c->peer[node].fencing;

        if (!peer_is_online(c, node) || !fencing_is_node_off(c, node) ||
            !instant_before(instant_add(f->off_at, c->timing.dead), c->peer[node].heard))
                return;
        document_edit(c)->member[node].fenced = 0;
        cluster_log(
                c, EVENT_SPLIT_BRAIN, CODE_FENCED_NODE_ALIVE, cluster_node_name(c, node),
                "the node sends heartbeats although it was fenced or reported to be off; %scheck that its fence device controls the right machine, and that 'haven confirm-off' was not run by mistake",
                uses_unfencing(c, node) ? "this is normal after storage fencing; otherwise, " : "");
}

/* Clears this leader's own fencing record. A node survives storage fencing, and can become the leader while
 * it is recorded as fenced. */
static void clear_own_fencing_record(struct cluster *c)
{
        uint8_t self = c->settings->self;

        if (!uses_unfencing(c, self))
                return;
        if (fencing_is_node_off(c, self))
                document_edit(c)->member[self].fenced = 0;
        set_fencing_in_progress(c, self, false);
}

static void record_fencing_result(struct cluster *c, uint8_t node)
{
        struct peer_fencing_state *f = &c->peer[node].fencing;

        if (f->off_boot == 0)
                return;
        if (f->off_boot > c->state.document.member[node].fenced)
                document_edit(c)->member[node].fenced = f->off_boot;
        f->off_boot = 0;
}

void fencing_update(struct cluster *c)
{
        clear_own_fencing_record(c);
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                struct peer_fencing_state *f = &c->peer[i].fencing;
                if (is_self(c, i))
                        continue;
                record_fencing_result(c, i);
                detect_fenced_node_alive(c, i);
                if (f->running)
                        continue;
                if (!f->manual && !should_fence(c, i) &&
                    (fencing_is_node_off(c, i) || !failure_policy_fence_reason(c, i))) {
                        /* Clear the flag, which the previous leader may have set when it began to fence the
                         * node. */
                        set_fencing_in_progress(c, i, false);
                        f->due = INSTANT_LONG_AGO;
                        f->failures = 0;
                        continue;
                }
                if (!f->manual && f->due.us == 0)
                        f->due = instant_add(c->now, fence_race_delay(c, i));
                if (f->manual || (instant_reached(c->now, f->due) && has_fence_attempts_left(c, i)))
                        start_fencing(c, i);
                else
                        set_fencing_in_progress(c, i, false);
        }
}

void fencing_on_result(struct cluster *c, const struct cluster_event *event)
{
        const char *text = event->text ? event->text : "";

        if (event->node >= c->settings->node_count || is_self(c, event->node))
                return;
        struct peer_fencing_state *f = &c->peer[event->node].fencing;
        if (!f->running) { /* This fencing was begun by the fence arbiter, not by the leader. */
                if (!event->yes || !instant_before(c->peer[event->node].last_received, event->requested_at))
                        return;
                f->boot = boot_count_for_fence_record(c, event->node);
        }
        f->running = false;
        if (event->yes) {
                f->failures = 0;
                f->off_boot = f->boot;
                f->off_at = c->now;
                cluster_log(c, EVENT_FENCE, CODE_FENCE_SUCCEEDED, cluster_node_name(c, event->node),
                            "the node was fenced %s", text);
                return;
        }
        f->failures += f->failures < 2;
        f->due = instant_add(c->now, f->failures == 1 ? FENCE_FIRST_RETRY_DELAY : FENCE_RETRY_DELAY);
        cluster_log(c, EVENT_GROUP_BLOCKED, CODE_FENCE_FAILED, cluster_node_name(c, event->node),
                    "fencing failed: %s; repair the fence device, or power the node off and run "
                    "'haven confirm-off %s'",
                    text, cluster_node_name(c, event->node));
}

void fencing_record_node_off(struct cluster *c, uint8_t node)
{
        c->peer[node].fencing.off_at = c->now;
        document_edit(c)->member[node].fenced = boot_count_for_fence_record(c, node);
}

enum command_error fencing_apply_command(struct cluster *c, const struct cluster_command *command)
{
        struct peer_fencing_state *f;

        if (command->node >= c->settings->node_count)
                return COMMAND_ERR_UNKNOWN_TARGET;
        f = &c->peer[command->node].fencing;
        if (command->type == COMMAND_CONFIRM_OFF) {
                if (peer_is_online(c, command->node))
                        return COMMAND_ERR_NODE_ALIVE;
                fencing_record_node_off(c, command->node);
                cluster_log(
                        c, EVENT_FENCE, CODE_CONFIRMED_OFF, cluster_node_name(c, command->node),
                        "an operator confirmed that the node is off; its groups can now start on other nodes");
                return COMMAND_OK;
        }
        if (is_self(c, command->node))
                return COMMAND_ERR_SELF_FENCE;
        if (!(c->settings->fenceable & 1ULL << command->node))
                return COMMAND_ERR_NO_FENCE_DEVICE;
        f->manual = !f->running;
        return COMMAND_OK;
}
