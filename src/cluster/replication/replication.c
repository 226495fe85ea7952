/* This node's part in groups whose data is replicated to each of their nodes (docs/rules.md, K1 to K11).
 * sync_set.c has the leader's part.
 *
 * The replicated state records the synchronous set (`current`): the nodes that have every acknowledged write.
 * The primary acknowledges a write only after all of these nodes have it. The group's owner requests changes
 * to the set, and lets the primary stop waiting for a replica only after the smaller set has been committed.
 * A primary that is cut off from the cluster therefore never acknowledges a write that its successor
 * lacks. */
#include "cluster/cluster_internal.h"

#include <assert.h>

/* How long a replica may remain in the synchronous set while its data lacks the marker, the value by which
 * haven recognizes the data (K7). A replica normally writes the marker as soon as it learns that it has
 * joined the set. */
#define MARK_PATIENCE span_s(5)

static uint64_t bit(uint8_t node)
{
        return 1ULL << node;
}

static uint64_t others(const struct cluster *c, uint64_t nodes)
{
        return nodes & ~bit(c->settings->self);
}

/* Returns the group's entry in the committed replicated state, or NULL. */
static const struct assignment *agreed(const struct cluster *c, uint8_t g)
{
        return document_group_at(&c->committed, c->settings->group[g].id, g);
}

static bool holds(const struct cluster *c, uint8_t g)
{
        return c->tenure[g].hold >= HOLD_STARTING && !epoch_none(c->copies[g].epoch);
}

/* --- The owner's requests --- */

/* Sets up the replicas to wait for when this node becomes the primary. From its first write on, the primary
 * waits for all other members of the synchronous set (K4). */
void copies_begin(struct cluster *c, uint8_t g)
{
        struct copies *k = &c->copies[g];
        const struct assignment *a = agreed(c, g);

        if (!has_copies(c, g) || !a || !(a->current & bit(c->settings->self)))
                return;
        k->epoch = c->tenure[g].epoch;
        k->own = (struct copies_promise){.asked = a->current,
                                         .wait = others(c, a->current | assigned(c, g)->current),
                                         .serial = a->serial};
        k->joining = 0;
        k->seen = (struct copies_seen){0};
        k->leads = false;
}

/* Repeats the previous haven-core's request for a synchronous set (K6). The leader may still accept the old
 * request, so the primary must wait for the replicas in that request, and for those that it was already
 * waiting for. The request gets a new serial number, so that it replaces the old one at whatever point the
 * previous haven-core exited. */
void copies_resume(struct cluster *c, uint8_t g, const struct copies_promise *promise)
{
        struct copies *k = &c->copies[g];

        if (!has_copies(c, g) || promise->asked == 0)
                return;
        k->epoch = c->tenure[g].epoch;
        k->own = *promise;
        k->own.serial++;
        k->own.wait |= others(c, promise->asked);
}

static void ask(struct cluster *c, uint8_t g, uint64_t set)
{
        struct copies *k = &c->copies[g];

        assert(set & bit(c->settings->self));
        for (uint64_t new = others(c, set & ~k->own.asked); new; new &= new - 1)
                k->well[__builtin_ctzll(new)] = k->marked[__builtin_ctzll(new)] = c->now;
        k->own.asked = set;
        k->own.wait |= others(c, set);
        k->own.serial++;
        k->joining &= ~set;
        c->changed = true;
}

/* Applies the committed synchronous set. The primary may wait for fewer replicas only if the committed set
 * answers this node's newest request (K2). Returns true if no request is pending. */
static bool take_committed(struct cluster *c, uint8_t g)
{
        struct copies *k = &c->copies[g];
        const struct assignment *a = agreed(c, g);

        if (!a || !is_self(c, a->owner) || !epoch_equal(a->epoch, k->epoch) || a->current == 0)
                return false;
        /* The committed serial number can exceed this node's only after a network partition, if the other
         * side's replicated state is now in effect. Repeat the request with a higher number, or the leader
         * would ignore it. */
        if (a->serial > k->own.serial) {
                k->own.serial = a->serial;
                ask(c, g, k->own.asked);
        }
        if (a->serial != k->own.serial)
                return false;
        k->own.asked = a->current;
        k->own.wait = others(c, a->current);
        return true;
}

static bool is_listed(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct cluster_group *group = &c->settings->group[g];

        return lists(group, node) && !(c->settings->vacant & bit(node));
}

/* Returns whether the node's replica is configured never to be synchronous (K9). */
static bool is_asynchronous(const struct cluster *c, uint8_t g, uint8_t node)
{
        return c->settings->group[g].asynchronous & bit(node);
}

static bool is_leaving(const struct cluster *c, uint8_t node)
{
        return c->peer[node].is.leaving || c->peer[node].is.left;
}

/* Returns whether the node must be removed from the synchronous set. A replica that does not respond is
 * removed after the failure timeout. A replica whose data lacks the marker (K7) is removed after the failure
 * timeout or MARK_PATIENCE, whichever is longer. */
static bool is_lost(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct copies *k = &c->copies[g];

        if (!is_listed(c, g, node) || is_asynchronous(c, g, node) || is_leaving(c, node))
                return true;
        /* Do not wait for the previous owner, which must first stop its engine and restart it as a
         * replica. */
        if (node == k->former && !(k->seen.answers & bit(node)))
                return true;
        return instant_reached(c->now, instant_add(k->well[node], c->timing.dead)) ||
               instant_reached(c->now,
                               instant_add(k->marked[node], span_max(c->timing.dead, MARK_PATIENCE))) ||
               instant_reached(c->now, instant_add(c->peer[node].silent_from, c->timing.dead));
}

static uint64_t lost(const struct cluster *c, uint8_t g)
{
        uint64_t found = 0;

        for (uint64_t left = others(c, c->copies[g].own.asked); left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                found |= is_lost(c, g, node) ? bit(node) : 0;
        }
        return found;
}

/* Returns the replicas outside the synchronous set that the primary may begin to wait for, so that they can
 * join the set. The total stays within `copies_max`. Replicas that have already begun to join take
 * precedence. */
static uint64_t may_join(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        const struct copies *k = &c->copies[g];
        uint64_t joining = 0;

        for (int begun = 1; begun >= 0; begun--)
                for (uint8_t i = 0; i < group->node_count; i++) {
                        uint8_t node = group->node[i];
                        int waited = __builtin_popcountll(others(c, k->own.asked | k->own.wait) | joining);
                        if (((k->joining & bit(node)) != 0) != (begun != 0) || is_self(c, node) ||
                            (k->own.asked | k->own.wait | joining) & bit(node))
                                continue;
                        if (!(k->seen.answers & bit(node)) || !peer_present(c, node) || is_leaving(c, node) ||
                            is_asynchronous(c, g, node) || (group->copies_max && waited >= group->copies_max))
                                continue;
                        joining |= bit(node);
                }
        return joining;
}

/* Returns the joining replicas that may now enter the synchronous set (K1). Such a replica meets three
 * conditions:
 *  - The primary has been waiting for the replica throughout its current attempt to join.
 *  - The replica has confirmed all earlier writes.
 *  - The replica's node has the committed version, and so knows that it was outside the set.
 *    Only then may its data receive a new marker (K7). */
static uint64_t joined(const struct cluster *c, uint8_t g)
{
        const struct copies *k = &c->copies[g];
        uint64_t found = 0;

        /* Consider only replicas that the engine has already been told about. For a replica that began to
         * join in this step, the entry in `joins` still belongs to an earlier attempt. */
        uint64_t told = k->joining & k->said.may_join;

        for (uint64_t left = told & k->seen.waits & k->seen.complete; left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                if (k->seen.revision >= k->joins[node] &&
                    version_equal(c->peer[node].is.committed, c->committed.version))
                        found |= bit(node);
        }
        return found;
}

/* Updates the owner's request: removes lost replicas from the synchronous set, and adds those that have
 * caught up. */
static void lead(struct cluster *c, uint8_t g)
{
        struct copies *k = &c->copies[g];
        bool settled = take_committed(c, g);

        if (!k->leads || c->tenure[g].hold == HOLD_STOPPING || c->tenure[g].hold == HOLD_STUCK)
                return;
        /* A frozen primary is cut off itself. If it dropped its replicas, it would return as the only node that can
         * run the group. */
        if (c->tenure[g].freezing.phase != FREEZE_NONE) {
                for (uint8_t i = 0; i < c->settings->node_count; i++)
                        k->well[i] = k->marked[i] = c->now;
                return;
        }
        uint64_t gone = lost(c, g);
        if (gone)
                ask(c, g, k->own.asked & ~gone);
        k->joining = may_join(c, g);
        uint64_t found = settled && !gone ? joined(c, g) : 0;
        if (found)
                ask(c, g, k->own.asked | found);
}

/* --- This node's own copy --- */

/* Sets `out` when this node sees that it is outside the synchronous set. If the node is in the set later, it
 * must have joined with its present data, so that data may receive the marker (K7).
 *
 * Only a version that a current leader has committed proves that the node is outside the set. The version on
 * this node's disk may date from before the node joined the set, and the data may have been replaced since. A
 * version that is merely proposed may never take effect. */
static void see_oneself(struct cluster *c, uint8_t g)
{
        struct copies *k = &c->copies[g];
        const struct assignment *a = agreed(c, g);
        bool in = a && a->current & bit(c->settings->self);
        bool led = c->leader != NODE_NONE && c->abreast;

        if (led && version_equal(c->committed.version, c->state.document.version) && a && a->current && !in)
                k->out = true;
        else if (in && k->state == COPY_MARKED)
                k->out = false;
}

static void see_others(struct cluster *c, uint8_t g)
{
        struct copies *k = &c->copies[g];

        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                if (is_self(c, i))
                        continue;
                enum copy_state state = c->facts[g][i].copy.state;
                if (k->seen.answers & bit(i))
                        k->well[i] = c->now;
                if (state == COPY_MARKED || state == COPY_UNKNOWN)
                        k->marked[i] = c->now;
                if (k->seen.answers & bit(i) && k->former == i)
                        k->former = NODE_NONE;
                if (!holds(c, g) && peer_present(c, i) && hold_of(c, i, g)->state >= HOLD_STARTING)
                        k->former = i;
        }
}

/* Returns whether the peer may become the leader, and change the replicated state, without this node's
 * knowledge. This happens only with the fence arbiter, which gives the peer the deciding vote while this node
 * cannot write its state. A peer that is fenced cannot become the leader. */
static bool passed_over(const struct cluster *c)
{
        bool matters = c->settings->arbiter_forgets && c->memory.error;

        for (uint64_t left = matters ? others(c, voters_all(c)) : 0; left; left &= left - 1)
                if (!fenced(c, (uint8_t)__builtin_ctzll(left)))
                        return true;
        return false;
}

void copies_settle(struct cluster *c)
{
        c->abreast &= !passed_over(c);
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                if (!has_copies(c, g))
                        continue;
                see_oneself(c, g);
                see_others(c, g);
                /* This node was already running the group when a reload added replicated data to it. */
                if (c->tenure[g].hold == HOLD_STARTED && !holds(c, g))
                        copies_begin(c, g);
                if (holds(c, g))
                        lead(c, g);
        }
}

/* --- Instructions for the engine --- */

/* Returns the node to replicate from (K8). During a switchover, this is the old owner until it has released
 * the group.
 *
 * The replica switches to a new primary only when the version that names it is on this node's disk. If the
 * node forgot that version in a crash, it would return to the old primary and discard writes that it has
 * confirmed to the new one. */
static uint8_t whom_to_follow(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct cluster_copies *said = &c->copies[g].said;

        if (version_compare(c->saved_version, c->committed.version) < 0)
                return said->revision ? said->follow : NODE_NONE;
        if (a->from != NODE_NONE && !is_self(c, a->from) && peer_holds(c, a->from, g, a->from_epoch))
                return a->from;
        return is_self(c, a->owner) ? NODE_NONE : a->owner;
}

/* Returns whether this node's data may receive the group's first marker (K7). Only the first primary may
 * write that marker, while `begin` in the replicated state still allows it. This node must also hold the
 * group under the epoch of `a`. Otherwise the node may know the assignment only from its state file, and its
 * data may have been restored from a backup since. */
static bool begins(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct copies *k = &c->copies[g];

        if (!holds(c, g) || !epoch_equal(a->epoch, k->epoch))
                return false;
        return a->begin == COPIES_CHOSEN || (a->begin == COPIES_EMPTY && k->state != COPY_STALE);
}

static struct cluster_copies conclusion(const struct cluster *c, uint8_t g)
{
        const struct copies *k = &c->copies[g];
        const struct assignment *a = agreed(c, g);
        struct cluster_copies s = {.follow = NODE_NONE};

        if (a && copies_in_force(c)) {
                bool ours = is_self(c, a->owner), in = a->current & bit(c->settings->self);
                s.current = a->current;
                s.epoch = a->epoch;
                s.serial = a->serial;
                s.version = c->committed.version;
                s.begin = ours ? a->begin : COPIES_KEPT;
                s.mark = in && (k->state == COPY_MARKED || k->out || begins(c, g, a));
                s.follow = whom_to_follow(c, g, a);
        }
        s.strict = c->settings->group[g].strict;
        s.asynchronous = c->settings->group[g].asynchronous & ~s.current;
        if (holds(c, g)) {
                /* A node that holds the group must not become a replica, because clients still reach it at
                 * the group's address (K8). */
                s.follow = NODE_NONE;
                s.wait = k->own.wait | k->joining;
                s.may_join = k->joining;
        }
        return s;
}

static bool is_same(const struct cluster_copies *a, const struct cluster_copies *b)
{
        return a->current == b->current && epoch_equal(a->epoch, b->epoch) && a->serial == b->serial &&
               a->mark == b->mark && a->begin == b->begin && a->follow == b->follow && a->wait == b->wait &&
               a->may_join == b->may_join && a->strict == b->strict && a->asynchronous == b->asynchronous;
}

void copies_conclude(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                struct copies *k = &c->copies[g];
                if (!has_copies(c, g))
                        continue;
                if (c->tenure[g].hold < HOLD_STARTING) {
                        k->epoch = (struct epoch){0};
                        k->own = (struct copies_promise){0};
                        /* Reports from an earlier epoch say nothing about the next one. */
                        k->seen = (struct copies_seen){0};
                        k->joining = 0;
                }
                struct cluster_copies s = conclusion(c, g);
                if (k->said.revision && is_same(&s, &k->said))
                        continue;
                s.revision = k->said.revision + 1;
                for (uint64_t new = s.may_join & ~k->said.may_join; new; new &= new - 1)
                        k->joins[__builtin_ctzll(new)] = s.revision;
                k->said = s;
        }
}

struct cluster_copies cluster_copies(const struct cluster *c, uint8_t group)
{
        return c->copies[group].said;
}

/* --- Events from haven-core --- */

static void on_copies(struct cluster *c, const struct cluster_event *event)
{
        struct copies *k = &c->copies[event->group];

        if (!holds(c, event->group) || !epoch_equal(event->epoch, k->epoch))
                return; /* The report is from the primary of an earlier epoch. */
        if (!k->leads)
                for (uint8_t i = 0; i < c->settings->node_count; i++)
                        k->well[i] = k->marked[i] = c->now;
        k->leads = true;
        k->seen = event->seen;
}

void copies_event(struct cluster *c, const struct cluster_event *event)
{
        if (event->group >= c->settings->group_count || !has_copies(c, event->group))
                return;
        struct copies *k = &c->copies[event->group];
        if (event->kind == CLUSTER_EV_COPIES) {
                on_copies(c, event);
                return;
        }
        c->changed |= k->state != event->copy;
        k->state = event->copy;
        k->position = event->position;
}

/* --- Reports to other nodes --- */

struct copy copies_say(const struct cluster *c, uint8_t g)
{
        const struct copies *k = &c->copies[g];
        struct copy s = {.group = c->settings->group[g].id,
                         .state = k->state,
                         .position = k->position,
                         .ended = c->tenure[g].ended};

        if (holds(c, g)) {
                s.asked = k->own.asked;
                s.serial = k->own.serial;
                s.epoch = k->epoch;
        }
        return s;
}

struct copy copy_on(const struct cluster *c, uint8_t node, uint8_t g)
{
        return is_self(c, node) ? copies_say(c, g) : c->facts[g][node].copy;
}

/* Returns the next time at which a synchronous replica will have been silent for the failure timeout. */
instant copies_due(const struct cluster *c)
{
        instant due = INSTANT_NEVER;

        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct copies *k = &c->copies[g];
                if (!has_copies(c, g) || !holds(c, g) || !k->leads)
                        continue;
                for (uint64_t left = others(c, k->own.asked); left; left &= left - 1) {
                        uint8_t node = (uint8_t)__builtin_ctzll(left);
                        instant well = instant_min(k->well[node], c->peer[node].silent_from);
                        instant over = instant_add(well, c->timing.dead);
                        if (instant_before(c->stepped, over))
                                due = instant_min(due, over);
                }
        }
        return due;
}

struct copy cluster_copy_on(const struct cluster *c, uint8_t group, uint8_t node)
{
        return copy_on(c, node, group);
}
