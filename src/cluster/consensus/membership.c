/* Changes of the voters, the arbiter and the timing, which are part of the replicated state (docs/internals/rules.md,
 * rule 26).
 *
 * A configuration file only proposes values. When the voters are online and have the same file, the leader
 * changes the values in effect to the configured ones. It does so in steps, each of which is safe together
 * with the previous one, because some nodes learn of a step earlier than others.
 *
 * No lease may last longer than any node waits before it takes over (the lease is at most the failure
 * timeout, less the margins in timing/timing.c). When the failure timeout `dead` increases, all nodes
 * therefore first wait longer, and only then do leases become longer. When `dead` decreases, leases first
 * become shorter, and the nodes shorten their wait only after the last long lease has expired. */
#include "cluster/cluster_internal.h"

#include "base/duration.h"

#define DEFERRAL_LOG_DELAY span_s(2)

void membership_apply_timing(struct cluster *c)
{
        const struct document_timing *t = &c->state.document.timing;

        c->timing = t->heartbeat.us ? timing_derive_transitional(t->heartbeat, t->dead, t->lease_dead)
                                    : c->settings->timing;
}

static void reset_timing_change_acks(struct cluster *c)
{
        c->timing_version = c->state.document.version;
        c->timing_known = 0;
        c->timing_common = INSTANT_NEVER;
}

void membership_init_timing(struct cluster *c)
{
        struct document_timing *t = &c->state.document.timing;
        const struct timing *file = &c->settings->timing;

        if (t->heartbeat.us == 0)
                *t = (struct document_timing){file->heartbeat, file->dead, file->dead};
        membership_apply_timing(c);
        c->deferred_since = INSTANT_LONG_AGO;
        tuning_start(c);
        reset_timing_change_acks(c);
}

static bool peer_has_saved_timing_change(const struct cluster *c, uint8_t node)
{
        const struct peer_status *is = &c->peer[node].status;

        /* The version must also be on the node's disk, or the node could restart with the previous timing. */
        return peer_is_valid_voter(c, node) && version_compare(is->committed, c->timing_version) >= 0 &&
               version_compare(is->newest, c->timing_version) >= 0;
}

/* Returns whether all voters have saved the latest step of the timing change, and know that it is committed.
 * A node's version only gets newer, so a node that was once seen to have the step still counts. */
static bool all_voters_saved_timing_change(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (is_self(c, i) ? version_compare(c->saved_version, c->timing_version) >= 0
                                  : peer_has_saved_timing_change(c, i))
                        c->timing_known |= 1ULL << i;
        if (voters_all(c) & ~c->timing_known)
                return false;
        c->timing_common = instant_min(c->timing_common, c->now);
        return true;
}

/* Returns why one of `nodes` prevents the leader from applying its configuration, and that node in *ret_node.
 * Returns NULL if none does. */
static const char *find_config_change_blocker(const struct cluster *c, uint64_t nodes, uint8_t *ret_node)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                *ret_node = i;
                if (is_self(c, i) || !(nodes & 1ULL << i))
                        continue;
                if (!peer_heard_within(c, i, c->timing.dead))
                        return "is offline";
                if (!peer_is_valid_voter(c, i))
                        return "has a missing or invalid state file";
                if (c->peer[i].status.config != c->settings->config)
                        return "has a different configuration file or has not reloaded it";
        }
        return nullptr;
}

bool membership_all_voters_ready(const struct cluster *c)
{
        uint8_t node;

        return !find_config_change_blocker(c, voters_all(c), &node);
}

static void log_timing_change(struct cluster *c, const struct document_timing *from,
                              const struct document_timing *to, const char *what)
{
        char h[SPAN_TEXT_SIZE], d[SPAN_TEXT_SIZE], before[SPAN_TEXT_SIZE];

        cluster_log(c, EVENT_CONFIG, CODE_TIMING_CHANGED, "",
                    "%s: heartbeat interval %s, failure timeout %s (the failure timeout was %s)", what,
                    duration_format_exact(to->heartbeat, h), duration_format_exact(to->dead, d),
                    duration_format_exact(from->dead, before));
}

/* Computes the next step toward the configured or tuned timing. Returns false if no step may be taken now. */
static bool next_timing_step(struct cluster *c, const struct document_timing *now, const struct timing *file,
                             struct document_timing *ret_next)
{
        bool common = all_voters_saved_timing_change(c);

        *ret_next = *now;
        if (file->dead.us > now->dead.us) {
                ret_next->dead = file->dead; /* Increasing the failure timeout is always safe. */
                return true;
        }
        if (file->dead.us != now->lease_dead.us || file->heartbeat.us != now->heartbeat.us) {
                ret_next->lease_dead = file->dead;
                ret_next->heartbeat = file->heartbeat;
                /* Leases may become longer only when all voters use the longer timeout. */
                return common || file->dead.us <= now->lease_dead.us;
        }
        if (file->dead.us == now->dead.us)
                return false;
        ret_next->dead = file->dead;
        /* The timeout may become shorter only when all voters use short leases, and the last long lease has
         * expired. */
        return common && instant_reached(c->now, instant_add(c->timing_common, c->timing.dead_with_drift));
}

/* Logs why a change of the voters or of the timing is deferred, once the deferral has lasted for
 * DEFERRAL_LOG_DELAY. Nodes are reloaded one after another, so brief differences between their configurations
 * are normal. */
static void log_deferred_change(struct cluster *c, const char *why, uint8_t node, const char *what)
{
        if (c->deferred_since.us == INSTANT_LONG_AGO.us) {
                c->deferred_since = c->now;
                c->deferral_reason = nullptr;
        }
        if (!instant_reached(c->now, instant_add(c->deferred_since, DEFERRAL_LOG_DELAY)) ||
            (c->deferral_reason == why && c->deferral_node == node))
                return;
        cluster_log(
                c, EVENT_CONFIG, CODE_CONFIG_CHANGE_DEFERRED, cluster_node_name(c, node),
                "cannot change %s yet, because the node %s; haven makes the change automatically once this is resolved",
                what, why);
        c->deferral_reason = why;
        c->deferral_node = node;
}

static void advance_timing_change(struct cluster *c)
{
        const struct document_timing now = c->state.document.timing;
        struct document_timing next;
        uint8_t node;

        tuning_update_as_leader(c);
        const struct timing wanted = tuning_desired_timing(c), *file = &wanted;
        if (file->dead.us == now.dead.us && file->dead.us == now.lease_dead.us &&
            file->heartbeat.us == now.heartbeat.us) {
                c->deferred_since = INSTANT_LONG_AGO;
                return;
        }
        const char *why = find_config_change_blocker(c, voters_all(c), &node);
        if (why) {
                log_deferred_change(c, why, node, "the heartbeat timing (settings 'heartbeat' and 'dead')");
                return;
        }
        if (!next_timing_step(c, &now, file, &next))
                return;
        document_edit(c)->timing = next;
        membership_apply_timing(c);
        reset_timing_change_acks(c);
        bool last = next.dead.us == file->dead.us && next.lease_dead.us == file->dead.us;
        if (!tuning_is_active(c)) /* tuning_update_as_leader() logs a tuned change itself. */
                log_timing_change(
                        c, &now, &next,
                        last ? "the new heartbeat timing is in effect"
                             : "the heartbeat timing is changing to the configured values in several steps, and is now");
}

/* --- The voters --- */

bool membership_own_index_matches(const struct cluster *c, const struct document *d)
{
        uint8_t self = c->settings->self;

        return self >= d->member_count || d->member[self].name == 0 ||
               d->member[self].name == c->settings->node_id[self];
}

void membership_record_members(struct cluster *c)
{
        struct document *d = &c->state.document;
        /* If there is no replicated state yet, the voters are the nodes in the configuration file. */
        struct voter_sets v = voters_current_sets(c);

        if (d->version.n == 0) {
                d->members = c->settings->members;
                d->auto_tuning = c->settings->tuning_by_default;
        }
        if (d->voters == 0)
                d->voters = v.set[0];
        if (d->member_count < c->settings->node_count)
                d->member_count = c->settings->node_count;
        for (uint8_t i = 0; i < d->member_count; i++) {
                if (d->member[i].name != c->settings->node_id[i] &&
                    c->settings->initial_standby & node_bit(i))
                        d->member[i].standby = true;
                d->member[i].name = c->settings->node_id[i];
        }
}

bool membership_includes_self(const struct cluster *c, const struct document *d)
{
        for (uint8_t i = 0; i < d->member_count; i++)
                if (d->member[i].name == c->settings->node_id[c->settings->self])
                        return true;
        return false;
}

void membership_join(struct cluster *c, const struct document *d, uint8_t from)
{
        if (!membership_includes_self(c, d))
                return;
        cluster_log(
                c, EVENT_MEMBER, CODE_CLUSTER_JOINED, cluster_node_name(c, from),
                "%s belongs to an existing cluster whose configuration includes this node, so this node is joining that cluster",
                cluster_node_name(c, from));
        document_adopt(c, d, from);
}

/* Returns the prospective voters in `nodes` that are online and up to date. `nodes` may include this node,
 * because a node can be the leader without having a vote: it may have been elected during the change that
 * removed its vote. */
static uint64_t nodes_ready_to_vote(const struct cluster *c, uint64_t nodes)
{
        uint64_t found = 0;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (nodes & node_bit(i) &&
                    (is_self(c, i) || (peer_heard_within(c, i, c->timing.dead) && peer_is_valid_voter(c, i) &&
                                       c->peer[i].status.config == c->settings->config &&
                                       version_equal(c->peer[i].status.newest, c->state.document.version) &&
                                       version_equal(c->peer[i].status.committed, c->committed.version))))
                        found |= node_bit(i);
        return found;
}

/* Returns whether no group is assigned to any of `nodes`, or is moving away from them. Unconfirmed stops that
 * are recorded for these nodes are ignored. */
static bool are_nodes_drained(const struct cluster *c, uint64_t nodes)
{
        const struct document *d = &c->state.document;

        for (uint8_t g = 0; g < d->group_count; g++)
                if ((d->group[g].owner != NODE_NONE && nodes & node_bit(d->group[g].owner)) ||
                    (d->group[g].from != NODE_NONE && nodes & node_bit(d->group[g].from)))
                        return false;
        return true;
}

static void log_voter_changes(struct cluster *c, uint64_t nodes, enum reason_code code, const char *what)
{
        for (; nodes; nodes &= nodes - 1)
                cluster_log(c, EVENT_MEMBER, code, cluster_node_name(c, (uint8_t)__builtin_ctzll(nodes)),
                            "%s", what);
}

/* Completes a change of the voters. Majorities of both the old and the new voters have stored the change, so
 * from now on only the new voters count. */
static void finish_voter_change(struct cluster *c)
{
        struct document *d = document_edit(c);

        log_voter_changes(c, d->voters & ~d->old_voters, CODE_VOTER_ADDED, "is now a voting member");
        log_voter_changes(c, d->old_voters & ~d->voters, CODE_VOTER_REMOVED,
                          "was removed from the cluster and no longer votes");
        if (c->weak_commit.n != 0)
                fencing_assume_former_voters_active(c, d->old_voters);
        d->old_voters = 0;
        leader_on_voters_changed(c);
}

/* Returns whether an old voter is online but lacks the membership change, which was committed with a weak
 * arbiter's vote in place of its own. The leader then delays the second step of the change, because that
 * voter will soon either receive the change or go offline. */
static bool old_voter_lacks_change(const struct cluster *c)
{
        for (uint8_t i = 0; c->weak_commit.n != 0 && i < c->settings->node_count; i++)
                if (c->state.document.old_voters & node_bit(i) && !is_self(c, i) && peer_is_online(c, i) &&
                    !version_equal(c->peer[i].status.newest, c->committed.version))
                        return true;
        return false;
}

/* Takes the next step in changing the voters. Returns false if the voters need no change. */
static bool advance_voter_change(struct cluster *c)
{
        uint64_t voters = c->state.document.voters, file = voters_configured(c);
        uint64_t gone = voters & ~file, coming = file & ~voters;
        const char *why;
        uint8_t node;

        if (c->state.document.old_voters) {
                if (!old_voter_lacks_change(c))
                        finish_voter_change(c);
                return true;
        }
        if (!gone && !coming)
                return false;
        why = find_config_change_blocker(c, voters & file, &node);
        coming = nodes_ready_to_vote(c, coming);
        uint64_t after = (voters & ~gone) | coming;
        if (!why && gone && __builtin_popcountll(after) < 2) {
                why = "would be the only voting member left, and at least two are required";
                node = c->settings->self;
        }
        if (why) {
                log_deferred_change(c, why, node, "the list of voting members");
                return true;
        }
        if (after == voters || !are_nodes_drained(c, gone))
                return true;
        struct document *d = document_edit(c);
        d->old_voters = voters;
        d->voters = after;
        leader_on_voters_changed(c);
        return true;
}

/* Returns false if the arbiter needs no change. The timing does not change meanwhile, so both kinds of steps share
 * the record of which voters have saved the last one. */
static bool advance_arbiter_change(struct cluster *c)
{
        uint8_t node;

        if (!cluster_is_changing_arbiter(c))
                return false;
        const char *why = find_config_change_blocker(c, voters_all(c), &node);
        if (why)
                log_deferred_change(c, why, node, "the arbiter");
        else if (arbiter_take_change_step(c, all_voters_saved_timing_change(c)))
                reset_timing_change_acks(c);
        return true;
}

void membership_update_as_leader(struct cluster *c)
{
        arbiter_record_if_requested(c);
        /* One thing changes at a time. The voters come first, so that a pair that is getting a third node never
         * uses the default arbiter of the new file, which is weak. */
        if (!advance_voter_change(c) && !c->edited && !advance_arbiter_change(c))
                advance_timing_change(c);
}

/* Requests a restart of haven-core if the replicated state has new or renumbered nodes. All followers learn
 * of a new node at the same time, so they restart one after another to preserve the leader's quorum. */
void membership_check_renumbering(struct cluster *c)
{
        if (cluster_node_indices_match(c)) {
                c->renumber_due = INSTANT_LONG_AGO;
                return;
        }
        if (c->renumber_due.us == INSTANT_LONG_AGO.us)
                c->renumber_due =
                        instant_add(c->now, span_multiply(c->timing.dead,
                                                          membership_own_index_matches(c, &c->state.document)
                                                                  ? c->settings->self
                                                                  : 0));
        c->output->renumber = version_equal(c->saved_version, c->state.document.version) &&
                              c->saved_serial == c->save_serial && instant_reached(c->now, c->renumber_due);
}
