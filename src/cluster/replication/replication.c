/* This node's part in groups whose data is replicated to each of their nodes (docs/internals/rules.md, K1 to
 * K11). sync_set.c has the leader's part.
 *
 * The replicated state records the synchronous set (`sync_set`): the nodes that have every acknowledged
 * write. The primary acknowledges a write only after all of these nodes have it. The group's owner requests
 * changes to the set, and lets the primary stop waiting for a replica only after the smaller set has been
 * committed. A primary that is cut off from the cluster therefore never acknowledges a write that its
 * successor lacks. */
#include "cluster/cluster_internal.h"
#include "cluster/consensus/old_peers.h"
#include "cluster/replication/fetch.h"

#include <assert.h>

/* How long a replica may remain in the synchronous set while its data lacks the marker, the value by which
 * haven recognizes the data (replication rule K7). A replica normally writes the marker as soon as it learns
 * that it has joined the set. */
#define UNMARKED_REPLICA_TIMEOUT span_s(5)
/* How long the nodes need at most to find out from their gateway which of them has lost its network. */
#define ISOLATION_DETECTION_TIME span_s(12)

static uint64_t without_self(const struct cluster *c, uint64_t nodes)
{
        return nodes & ~node_bit(c->settings->self);
}

/* Returns the group's entry in the committed replicated state, or NULL. */
static const struct assignment *committed_assignment(const struct cluster *c, uint8_t g)
{
        return document_find_group_hinted(&c->committed, c->settings->group[g].id, g);
}

static bool holds_group(const struct cluster *c, uint8_t g)
{
        return c->ownership[g].state >= OWNERSHIP_STARTING && !epoch_is_none(c->replication[g].epoch);
}

/* --- The owner's requests --- */

/* Sets up the replicas to wait for when this node becomes the primary. From its first write on, the primary
 * waits for all other members of the synchronous set (replication rule K4). */
void replication_init_primary(struct cluster *c, uint8_t g)
{
        struct group_replication *k = &c->replication[g];
        const struct assignment *a = committed_assignment(c, g);

        if (!is_replicated(c, g) || !a || !(a->sync_set & node_bit(c->settings->self)))
                return;
        k->epoch = c->ownership[g].epoch;
        k->request = (struct sync_set_request){
                .requested = a->sync_set,
                .wait = without_self(c, a->sync_set | group_assignment(c, g)->sync_set),
                .serial = a->serial};
        k->joining = 0;
        k->report = (struct primary_report){0};
        k->primary_reported = false;
}

/* After a restart of haven-core, repeats the last request to the leader to change the set of synchronous
 * replicas (replication rule K6). The leader may still accept the old request, so the primary must wait for
 * the replicas in that request, and for those that it was already waiting for. The request gets a new serial
 * number, so that it replaces the old one at whatever point the previous haven-core exited. */
void replication_restore_sync_set_request(struct cluster *c, uint8_t g,
                                          const struct sync_set_request *promise)
{
        struct group_replication *k = &c->replication[g];

        if (!is_replicated(c, g) || promise->requested == 0)
                return;
        k->epoch = c->ownership[g].epoch;
        k->request = *promise;
        k->request.serial++;
        k->request.wait |= without_self(c, promise->requested);
}

static void request_sync_set(struct cluster *c, uint8_t g, uint64_t set)
{
        struct group_replication *k = &c->replication[g];

        assert(set & node_bit(c->settings->self));
        for (uint64_t new = without_self(c, set & ~k->request.requested); new; new &= new - 1)
                k->responded_at[__builtin_ctzll(new)] = k->marked_at[__builtin_ctzll(new)] = c->now;
        k->request.requested = set;
        k->request.wait |= without_self(c, set);
        k->request.serial++;
        k->joining &= ~set;
        c->changed = true;
}

/* Returns whether this node gives the group away, and the set is still the one of its last request. The leader may
 * record a set and order a switchover in the same version. */
static bool is_source_with_requested_set(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct group_replication *k = &c->replication[g];

        return is_self(c, a->from) && epoch_equal(a->from_epoch, k->epoch) &&
               a->serial == k->request.serial && a->sync_set == k->request.requested;
}

/* Applies the committed synchronous set. The primary may wait for fewer replicas only if the committed set
 * answers this node's newest request (replication rule K2). Returns true if no request is pending. */
static bool apply_committed_sync_set(struct cluster *c, uint8_t g)
{
        struct group_replication *k = &c->replication[g];
        const struct assignment *a = committed_assignment(c, g);

        if (a && is_source_with_requested_set(c, g, a))
                k->request.wait = without_self(c, a->sync_set);
        if (!a || !is_self(c, a->owner) || !epoch_equal(a->epoch, k->epoch) || a->sync_set == 0)
                return false;
        /* The committed serial number can exceed this node's only after a network partition, if the other
         * side's replicated state is now in effect. Repeat the request with a higher number, or the leader
         * would ignore it. */
        if (a->serial > k->request.serial) {
                k->request.serial = a->serial;
                /* A request from before the choice of new data is about the former data (replication rule K16). */
                if (!c->settings->group[g].adopts_files || a->initial_data == INITIAL_DATA_MARKED)
                        request_sync_set(c, g, k->request.requested);
        }
        if (a->serial != k->request.serial)
                return false;
        k->request.requested = a->sync_set;
        k->request.wait = without_self(c, a->sync_set);
        return true;
}

static bool is_group_member(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct cluster_group *group = &c->settings->group[g];

        return is_in_node_list(group, node) && !(c->settings->vacant & node_bit(node));
}

/* Returns the replicas that must not be synchronous (replication rule K9). */
static uint64_t asynchronous_replicas(const struct cluster *c, uint8_t g)
{
        return c->settings->group[g].asynchronous & ~handover_asynchronous_target(c, g);
}

static bool is_asynchronous(const struct cluster *c, uint8_t g, uint8_t node)
{
        return asynchronous_replicas(c, g) & node_bit(node);
}

static bool is_leaving(const struct cluster *c, uint8_t node)
{
        return c->peer[node].status.leaving || c->peer[node].status.left;
}

/* Replication uses the first link. If only that link has failed, the fault can be this node's, and no node could take
 * over once the replica has been removed. */
static span replica_response_timeout(const struct cluster *c, uint8_t g, uint8_t node)
{
        instant heard = c->peer[node].link[0].heard;
        bool is_in_doubt = heard.us && instant_reached(c->now, instant_add(heard, c->timing.dead)) &&
                           !peer_group_report(c, node, g)->degraded && !c->facts[g][node].not_ready;

        return is_in_doubt ? span_max(c->timing.dead, ISOLATION_DETECTION_TIME) : c->timing.dead;
}

/* Returns whether the node must be removed from the synchronous set. A replica that does not respond is
 * removed after the failure timeout. A replica whose data lacks the marker by which haven recognizes the
 * group's data (replication rule K7) is removed after the failure timeout or UNMARKED_REPLICA_TIMEOUT,
 * whichever is longer. A replica that shuts down stays until its `replacement` has joined. */
static bool is_replica_lost(const struct cluster *c, uint8_t g, uint8_t node, uint64_t replacement)
{
        const struct group_replication *k = &c->replication[g];

        if (!is_group_member(c, g, node) || is_asynchronous(c, g, node) ||
            (is_leaving(c, node) && !replacement))
                return true;
        /* Do not wait for the previous owner, which must first stop its database server and restart it as a
         * replica. */
        if (node == k->former_owner && !(k->report.responsive & node_bit(node)))
                return true;
        bool is_late = instant_reached(
                c->now, instant_add(k->responded_at[node], replica_response_timeout(c, g, node)));
        return (is_late && !handover_excuses_replicas(c, g)) ||
               instant_reached(c->now, instant_add(k->marked_at[node],
                                                   span_max(c->timing.dead, UNMARKED_REPLICA_TIMEOUT))) ||
               instant_reached(c->now, instant_add(c->peer[node].silent_from, c->timing.dead));
}

static uint64_t find_lost_replicas(const struct cluster *c, uint8_t g, uint64_t replacement)
{
        uint64_t found = 0;

        for (uint64_t left = without_self(c, c->replication[g].request.requested); left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                found |= is_replica_lost(c, g, node, replacement) ? node_bit(node) : 0;
        }
        return found;
}

/* Returns the replicas outside the synchronous set that the primary may begin to wait for, so that they can
 * join the set. The total stays within `sync_replicas_max`. Replicas that have already begun to join take
 * precedence, unless placement needs a particular replica (replication rule K13). */
static uint64_t find_sync_replica_candidates(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        const struct group_replication *k = &c->replication[g];
        uint64_t joining = 0;

        for (int begun = 1; begun >= 0; begun--)
                for (uint8_t i = 0; i < group->node_count; i++) {
                        uint8_t node = group->node[i];
                        int waited = __builtin_popcountll(
                                without_self(c, k->request.requested | k->request.wait) | joining);
                        if (((k->joining & node_bit(node)) != 0) != (begun != 0) || is_self(c, node) ||
                            (k->request.requested | k->request.wait | joining) & node_bit(node))
                                continue;
                        if (k->handover.successor && k->handover.successor != node_bit(node))
                                continue;
                        if (!(k->report.responsive & node_bit(node)) || !peer_is_online(c, node) ||
                            is_leaving(c, node) || is_asynchronous(c, g, node) ||
                            (group->sync_replicas_max && waited >= group->sync_replicas_max))
                                continue;
                        joining |= node_bit(node);
                }
        return joining;
}

/* Returns the joining replicas that may now enter the synchronous set (replication rule K1). Such a replica
 * meets three conditions:
 *  - The primary has been waiting for the replica throughout its current attempt to join.
 *  - The replica has confirmed all earlier writes.
 *  - The replica's node has the committed version, and so knows that it was outside the set.
 *    Only then may its data receive a new marker, the value by which haven recognizes the group's data (rule K7). */
static uint64_t find_caught_up_replicas(const struct cluster *c, uint8_t g)
{
        const struct group_replication *k = &c->replication[g];
        uint64_t found = 0;

        /* Consider only replicas that haven-data has already been told about. For a replica that began to
         * join in this step, the entry in `join_revision` still belongs to an earlier attempt. */
        uint64_t announced = k->joining & k->instructions.may_join;

        for (uint64_t left = announced & k->report.awaited & k->report.caught_up; left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                if (k->report.revision >= k->join_revision[node] &&
                    version_equal(c->peer[node].status.committed, c->committed.version))
                        found |= node_bit(node);
        }
        return found;
}

/* Updates the owner's request: removes lost replicas from the synchronous set, and adds those that have
 * caught up. */
static void update_sync_set_request(struct cluster *c, uint8_t g)
{
        struct group_replication *k = &c->replication[g];
        bool settled = apply_committed_sync_set(c, g);
        uint64_t replacement = settled ? handover_choose_replacement(c, g) : 0;

        /* Commits wait during a handover, so it must also end while the set cannot change. */
        if (!replacement && c->settings->group[g].sync_replicas_max && k->request.wait)
                k->joining = 0;
        if (!k->primary_reported || c->ownership[g].state == OWNERSHIP_STOPPING ||
            c->ownership[g].state == OWNERSHIP_STOP_FAILED)
                return;
        /* Keep all replicas while the primary is frozen, because it is this node that has lost contact. If it
         * removed them from the synchronous set, no other node could run the group afterwards. */
        if (c->ownership[g].freezing.phase != FREEZE_NONE) {
                for (uint8_t i = 0; i < c->settings->node_count; i++)
                        k->responded_at[i] = k->marked_at[i] = c->now;
                return;
        }
        uint64_t gone = find_lost_replicas(c, g, replacement);
        if (gone)
                request_sync_set(c, g, k->request.requested & ~gone);
        k->joining = replacement && !gone ? replacement : find_sync_replica_candidates(c, g);
        uint64_t found = settled && !gone ? find_caught_up_replicas(c, g) : 0;
        if (found)
                request_sync_set(c, g,
                                 (replacement ? node_bit(c->settings->self) : k->request.requested) | found);
}

/* --- This node's own copy --- */

/* Sets `was_out_of_sync` when this node sees that it is outside the synchronous set. If the node is in the
 * set later, it must have joined with its present data, so that data may receive the marker that identifies a
 * valid copy (replication rule K7).
 *
 * Only a version that a current leader has committed proves that the node is outside the set. The version on
 * this node's disk may date from before the node joined the set, and the data may have been replaced since. A
 * version that is merely proposed may never take effect. */
static void track_own_sync_state(struct cluster *c, uint8_t g)
{
        struct group_replication *k = &c->replication[g];
        const struct assignment *a = committed_assignment(c, g);
        bool in = a && a->sync_set & node_bit(c->settings->self);
        bool led = c->leader != NODE_NONE && c->has_newest_state;

        if (led && version_equal(c->committed.version, c->state.document.version) && a && a->sync_set && !in)
                k->was_out_of_sync = true;
        else if (in && k->state == REPLICA_DATA_MARKED)
                k->was_out_of_sync = false;
}

void replication_forget_copies(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                c->replication[g].state = REPLICA_DATA_UNKNOWN;
                c->replication[g].was_out_of_sync = false;
        }
}

static void track_peer_replicas(struct cluster *c, uint8_t g)
{
        struct group_replication *k = &c->replication[g];

        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                if (is_self(c, i))
                        continue;
                enum replica_data_state state = c->facts[g][i].replica.state;
                if (k->report.responsive & node_bit(i))
                        k->responded_at[i] = c->now;
                if (state == REPLICA_DATA_MARKED || state == REPLICA_DATA_UNKNOWN)
                        k->marked_at[i] = c->now;
                if (k->report.responsive & node_bit(i) && k->former_owner == i)
                        k->former_owner = NODE_NONE;
                if (!holds_group(c, g) && peer_is_online(c, i) &&
                    peer_group_report(c, i, g)->state >= OWNERSHIP_STARTING)
                        k->former_owner = i;
        }
}

/* Returns whether the peer may become the leader, and change the replicated state, without this node's
 * knowledge. This happens only with the fence arbiter, which gives the peer the deciding vote while this node
 * cannot write its state. A peer that is fenced cannot become the leader. */
static bool peer_may_be_elected_alone(const struct cluster *c)
{
        bool matters = c->settings->arbiter_stateless && c->persistence.error;

        for (uint64_t left = matters ? without_self(c, voters_all(c)) : 0; left; left &= left - 1)
                if (!fencing_is_node_off(c, (uint8_t)__builtin_ctzll(left)))
                        return true;
        return false;
}

void replication_update_groups(struct cluster *c)
{
        c->has_newest_state &= !peer_may_be_elected_alone(c);
        handover_update_as_owner(c);
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                if (!is_replicated(c, g))
                        continue;
                track_own_sync_state(c, g);
                track_peer_replicas(c, g);
                /* This node was already running the group when a reload added replicated data to it. */
                if (c->ownership[g].state == OWNERSHIP_STARTED && !holds_group(c, g))
                        replication_init_primary(c, g);
                if (holds_group(c, g))
                        update_sync_set_request(c, g);
        }
}

/* --- Instructions for the engine --- */

/* If a reload has added the data to a running group, the owner might have none. A cleared set says nothing. */
static bool may_have_primary(const struct assignment *a, uint8_t node)
{
        return node != NODE_NONE && (a->sync_set ? a->sync_set & node_bit(node) : a->serial != 0);
}

/* Returns the node to replicate from (replication rule K8). During a switchover, this is the old owner until
 * it has released the group.
 *
 * The replica switches to a new primary only when the version of the replicated state that names that primary
 * is on this node's disk. If the node forgot that version in a crash, it would return to the old primary and
 * discard writes that it has confirmed to the new one. */
static uint8_t choose_upstream_node(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct replication_instructions *instructions = &c->replication[g].instructions;

        if (version_compare(c->saved_version, c->committed.version) < 0)
                return instructions->revision ? instructions->upstream : NODE_NONE;
        if (a->from != NODE_NONE && !is_self(c, a->from) && peer_holds_epoch(c, a->from, g, a->from_epoch))
                return may_have_primary(a, a->from) ? a->from : NODE_NONE;
        return !is_self(c, a->owner) && may_have_primary(a, a->owner) ? a->owner : NODE_NONE;
}

/* Returns whether this node's data may receive the group's first marker, the value by which haven later
 * detects restored or replaced data (replication rule K7). Only the first primary may write that marker,
 * while `initial_data` in the replicated state still allows it. This node must also hold the group under the
 * epoch of `a`. Otherwise the node may know the assignment only from its state file, and its data may have
 * been restored from a backup since. */
static bool may_mark_initial_data(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct group_replication *k = &c->replication[g];

        if (!holds_group(c, g) || !epoch_equal(a->epoch, k->epoch))
                return false;
        return a->initial_data == INITIAL_DATA_CHOSEN ||
               (a->initial_data == INITIAL_DATA_EMPTY && k->state != REPLICA_DATA_STALE);
}

/* Returns whether the committed entry `a` has the operator's last choice of the group's data (replication
 * rule K12). The state that a node reads from its disk can name the present primary and still lack that
 * choice. */
static bool knows_last_data_choice(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct assignment *newest = group_assignment(c, g);

        return c->leader != NODE_NONE && c->has_newest_state && newest &&
               epoch_equal(newest->data_choice, a->data_choice);
}

static bool has_older_peer(const struct cluster *c, uint8_t g)
{
        for (uint64_t left = without_self(c, group_node_mask(c, g)); left; left &= left - 1)
                if (old_peers_lacks_feature(c, (uint8_t)__builtin_ctzll(left), FEATURE_COMPARISON))
                        return true;
        return false;
}

static struct replication_instructions build_replication_instructions(const struct cluster *c, uint8_t g)
{
        const struct group_replication *k = &c->replication[g];
        const struct assignment *a = committed_assignment(c, g);
        struct replication_instructions s = {.upstream = NODE_NONE, .source = NODE_NONE, .stale = true};

        if (a) {
                bool ours = is_self(c, a->owner), in = a->sync_set & node_bit(c->settings->self);
                s.sync_set = a->sync_set;
                s.epoch = a->epoch;
                s.serial = a->serial;
                s.version = c->committed.version;
                s.initial_data = ours ? a->initial_data : INITIAL_DATA_MARKED;
                s.may_mark = in && (k->state == REPLICA_DATA_MARKED || k->was_out_of_sync ||
                                    may_mark_initial_data(c, g, a));
                s.upstream = choose_upstream_node(c, g, a);
                s.superseded = c->settings->group[g].resyncs_on_connect && !in && a->owner != NODE_NONE &&
                               replication_is_running_primary(c, g, a, a->owner);
                s.data_choice = a->data_choice;
                s.stale = !knows_last_data_choice(c, g, a);
                s.source = s.upstream == NODE_NONE && !holds_group(c, g) ? replication_choose_source(c, g, a)
                                                                         : NODE_NONE;
        }
        s.may_mark &= !history_awaits_new_boot(c);
        s.lineage = cluster_lineage(c);
        s.unconfirmed = !history_is_confirmed_by(c, group_node_mask(c, g));
        s.strict = c->settings->group[g].strict;
        s.has_older_peer = has_older_peer(c, g);
        s.asynchronous = asynchronous_replicas(c, g) & ~s.sync_set;
        if (holds_group(c, g)) {
                /* A node that holds the group must not become a replica, because clients still reach it at
                 * the group's address (replication rule K8). */
                s.upstream = NODE_NONE;
                s.wait = k->request.wait | k->joining;
                s.may_join = k->joining;
                s.slow = k->slow.nodes;
        }
        return s;
}

static bool instructions_equal(const struct replication_instructions *a,
                               const struct replication_instructions *b)
{
        return a->sync_set == b->sync_set && epoch_equal(a->epoch, b->epoch) && a->serial == b->serial &&
               a->may_mark == b->may_mark && a->initial_data == b->initial_data &&
               a->upstream == b->upstream && a->source == b->source && a->wait == b->wait &&
               a->may_join == b->may_join && a->strict == b->strict && a->asynchronous == b->asynchronous &&
               epoch_equal(a->data_choice, b->data_choice) && a->stale == b->stale &&
               a->superseded == b->superseded && a->slow == b->slow &&
               a->has_older_peer == b->has_older_peer && a->lineage == b->lineage &&
               a->unconfirmed == b->unconfirmed;
}

void replication_update_instructions(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                struct group_replication *k = &c->replication[g];
                if (!is_replicated(c, g))
                        continue;
                if (c->ownership[g].state < OWNERSHIP_STARTING) {
                        k->epoch = (struct epoch){0};
                        k->request = (struct sync_set_request){0};
                        /* Reports from an earlier epoch say nothing about the next one. */
                        k->report = (struct primary_report){0};
                        k->joining = 0;
                        k->slow = (struct slow_replicas){0};
                }
                struct replication_instructions s = build_replication_instructions(c, g);
                if (k->instructions.revision && instructions_equal(&s, &k->instructions))
                        continue;
                s.revision = k->instructions.revision + 1;
                for (uint64_t new = s.may_join & ~k->instructions.may_join; new; new &= new - 1)
                        k->join_revision[__builtin_ctzll(new)] = s.revision;
                k->instructions = s;
        }
}

struct replication_instructions cluster_replication_instructions(const struct cluster *c, uint8_t group)
{
        return c->replication[group].instructions;
}

/* --- Events from haven-core --- */

static void on_primary_report(struct cluster *c, const struct cluster_event *event)
{
        struct group_replication *k = &c->replication[event->group];

        if (!holds_group(c, event->group) || !epoch_equal(event->epoch, k->epoch))
                return; /* The report is from the primary of an earlier epoch. */
        if (!k->primary_reported)
                for (uint8_t i = 0; i < c->settings->node_count; i++)
                        k->responded_at[i] = k->marked_at[i] = c->now;
        k->primary_reported = true;
        k->report = event->primary_report;
        k->report.responsive &= ~slow_replicas_update(c, event->group);
}

void replication_handle_event(struct cluster *c, const struct cluster_event *event)
{
        if (event->group >= c->settings->group_count || !is_replicated(c, event->group))
                return;
        struct group_replication *k = &c->replication[event->group];
        if (event->type == CLUSTER_EV_PRIMARY_REPORT) {
                on_primary_report(c, event);
                return;
        }
        /* Under a former lineage, the engine does not know yet whether its records apply (rule 55). */
        enum replica_data_state state =
                event->lineage == cluster_lineage(c) ? event->replica_state : REPLICA_DATA_UNKNOWN;
        c->changed |= k->state != state || k->settled_revision != event->settled_revision ||
                      k->is_new != event->is_new_copy;
        k->is_new = event->is_new_copy;
        k->write_ms = event->write_ms;
        k->settled_revision = event->settled_revision;
        k->state = state;
        k->position = event->position;
}

/* --- Reports to other nodes --- */

struct replica_report replication_build_report(const struct cluster *c, uint8_t g)
{
        const struct group_replication *k = &c->replication[g];
        struct replica_report s = {.group = c->settings->group[g].id,
                                   .state = k->state,
                                   .is_new = k->is_new,
                                   .write_ms = k->write_ms,
                                   .position = k->position,
                                   .settled = replication_is_settled(c, g),
                                   .primary_exited = c->ownership[g].primary_exited};
        const struct assignment *a = group_assignment(c, g);

        if (a && c->valid)
                s.last_known = a->last_known;
        if (holds_group(c, g)) {
                s.requested = k->request.requested;
                s.serial = k->request.serial;
                s.epoch = k->epoch;
                s.candidates = k->handover.candidates;
        }
        return s;
}

struct replica_report replication_node_report(const struct cluster *c, uint8_t node, uint8_t g)
{
        return is_self(c, node) ? replication_build_report(c, g) : c->facts[g][node].replica;
}

/* Returns the next time at which a synchronous replica will have been silent for the failure timeout. */
instant replication_deadline(const struct cluster *c)
{
        instant due = INSTANT_NEVER;

        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct group_replication *k = &c->replication[g];
                if (!is_replicated(c, g) || !holds_group(c, g) || !k->primary_reported)
                        continue;
                for (uint64_t left = without_self(c, k->request.requested); left; left &= left - 1) {
                        uint8_t node = (uint8_t)__builtin_ctzll(left);
                        instant last_healthy = instant_min(k->responded_at[node], c->peer[node].silent_from);
                        instant over = instant_add(last_healthy, c->timing.dead);
                        if (instant_before(c->last_step, over))
                                due = instant_min(due, over);
                }
        }
        return due;
}

struct replica_report cluster_replica_report(const struct cluster *c, uint8_t group, uint8_t node)
{
        return replication_node_report(c, node, group);
}
