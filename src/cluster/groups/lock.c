/* Cluster-wide locks, implemented as groups that are in no configuration file (docs/rules.md, rule 36).
 *
 * A program on any node requests a lock by name. Its node repeats the name in its messages until the leader
 * has added the lock to the replicated state. From then on, the lock has epochs, an entry in shared memory,
 * releases and debts like any other group. Only its placement differs: it goes to the requesting nodes in
 * turn.
 *
 * A lock is appended to the groups in this node's settings for as long as it is recorded, held or requested.
 * For a lock, `unfit` means that no program on the node requests it. */
#include "cluster/cluster_internal.h"

#include "base/text.h"

#include <string.h>

#define IDLE_FOR span_s(1) /* an unused lock is kept this long, so that reuse needs fewer new versions */

/* Returns whether all members support locks. Until then, no lock is granted. */
static bool locks_in_force(const struct cluster *c)
{
        return c->state.document.feature_level >= FEATURE_LOCKS;
}

/* Returns whether a program on the node requests or holds the lock. */
static bool asks(const struct cluster *c, uint8_t node, uint8_t g)
{
        if (is_self(c, node))
                return !c->tenure[g].unfit;
        return peer_present(c, node) && c->facts[g][node].knows && !hold_of(c, node, g)->unfit;
}

static bool anybody_asks(const struct cluster *c, uint8_t g)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (asks(c, i, g))
                        return true;
        return false;
}

/* --- The list of locks --- */

/* Returns whether a program might still rely on a lock that an earlier havend granted. Such a program keeps
 * the lock until the lease of that havend ends, which takes at most `dead`, even while the timing changes.
 * The wait counts from the start of this haven-core, because a restarted haven-core does not know when the
 * earlier havend ended. */
static bool former_lasts(const struct cluster *c)
{
        return instant_before(c->now, instant_add(c->started, c->timing.wait));
}

static bool has_room(const struct cluster *c)
{
        unsigned locks = 0;

        for (uint8_t g = 0; g < c->settings->group_count; g++)
                locks += is_lock(c, g);
        return locks < CLUSTER_LOCKS_MAX && c->settings->group_count < CLUSTER_GROUPS_MAX;
}

/* Finds or adds the lock, and returns its index. Returns -1 if there is no room, or if another name has the
 * same ID. */
static int add(struct cluster *c, const char *name)
{
        int same = group_index(c, text_id(name));
        uint8_t g = c->settings->group_count;

        if (same >= 0)
                return strcmp(c->settings->group[same].name, name) == 0 ? same : -1;
        if (!has_room(c))
                return -1;
        c->own.group[g] =
                (struct cluster_group){.id = text_id(name), .failback = FAILBACK_NEVER, .lock = true};
        text_copy(c->own.group[g].name, CLUSTER_NAME, name);
        group_begin(c, g,
                    (struct tenure){.hold = former_lasts(c) ? HOLD_STOPPING : HOLD_NONE,
                                    .sealed = c->locks_sealed,
                                    .unfit = true});
        c->own.group_count++;
        return g;
}

/* Records the sealed epoch of a lock that is being removed. Every lock that is added later starts with this
 * epoch sealed, so an ended epoch is never accepted again (rule 12). New assignments are not blocked, because
 * their epochs are higher than all earlier ones. */
static void seal_for_all(struct cluster *c, struct epoch sealed)
{
        if (epoch_compare(sealed, c->locks_sealed) > 0)
                c->locks_sealed = sealed;
}

static void drop(struct cluster *c, uint8_t g)
{
        uint8_t last = --c->own.group_count;

        seal_for_all(c, c->tenure[g].sealed);
        c->own.group[g] = c->own.group[last];
        c->tenure[g] = c->tenure[last];
        c->care[g] = c->care[last];
        c->copies[g] = c->copies[last];
        memmove(c->facts[g], c->facts[last], sizeof(c->facts[g]));
}

void locks_update(struct cluster *c)
{
        const struct document *d = &c->state.document;

        for (uint8_t g = c->settings->group_count; g-- > 0 && is_lock(c, g);)
                if (!assigned(c, g) && !document_group_const(&c->committed, c->settings->group[g].id) &&
                    c->tenure[g].hold == HOLD_NONE && !anybody_asks(c, g))
                        drop(c, g);
        for (uint8_t i = 0; i < d->group_count; i++)
                if (d->group[i].lock[0])
                        (void)add(c, d->group[i].lock);
}

/* Returns whether a group has this ID. A new group with the ID of a lock would be mistaken for that lock. */
static bool has_id(const struct cluster_settings *s, uint32_t id)
{
        for (uint8_t g = 0; g < s->group_count; g++)
                if (s->group[g].id == id)
                        return true;
        return false;
}

bool locks_keep(const struct cluster *c, struct cluster_settings *next)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                if (!is_lock(c, g))
                        continue;
                if (next->group_count == CLUSTER_GROUPS_MAX || has_id(next, c->settings->group[g].id))
                        return false;
                next->group[next->group_count++] = c->settings->group[g];
        }
        return true;
}

bool lock_resume(struct cluster *c, const struct cluster_tenure *was)
{
        if (was->hold != HOLD_NONE && was->hold != HOLD_WARM) {
                (void)add(c, was->lock);
                return true;
        }
        seal_for_all(c, was->sealed);
        return false;
}

/* --- This node --- */

void lock_ask(struct cluster *c, const char *name, bool wanted)
{
        int g = wanted ? add(c, name) : group_index(c, text_id(name));

        if (g < 0 || !is_lock(c, (uint8_t)g) || c->tenure[g].unfit != wanted)
                return;
        c->tenure[g].unfit = !wanted;
        c->changed = true;
}

void lock_settle(struct cluster *c, uint8_t g)
{
        struct tenure *t = &c->tenure[g];
        bool held = t->hold == HOLD_STARTING || t->hold == HOLD_STARTED;

        if (t->hold == HOLD_STOPPING && epoch_none(t->epoch) && !former_lasts(c)) {
                t->hold = HOLD_NONE;
                c->changed = true;
        }
        if (held && c->leaving)
                tenure_stop(c, g, "this node is leaving the cluster");
        if (t->hold == HOLD_NONE && (t->unfit || c->leaving))
                tenure_forgo(c, g);
}

void lock_say(const struct cluster *c, struct message *m)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (is_lock(c, g) && !c->tenure[g].unfit && !assigned(c, g)) {
                        text_copy(m->lock, sizeof(m->lock), c->settings->group[g].name);
                        return; /* The next name is sent once this lock is in the replicated state. */
                }
}

void lock_heard(struct cluster *c, const char *name)
{
        if (c->role == ROLE_LEADER && name[0])
                (void)add(c, name);
}

/* --- The leader --- */

bool locks_wanted(const struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (is_lock(c, g) && (assigned(c, g) || anybody_asks(c, g)))
                        return true;
        return false;
}

/* Returns the next requesting node after `last` in round-robin order, so that no node waits forever, or
 * NODE_NONE. */
static uint8_t next_owner(const struct cluster *c, uint8_t g, uint8_t last)
{
        uint8_t count = c->settings->node_count;

        for (uint8_t i = 1; i <= count; i++) {
                uint8_t node = (uint8_t)((last + i) % count);
                if (asks(c, node, g) && may_have_locks(c, node))
                        return node;
        }
        return NODE_NONE;
}

/* Removes a lock that no node holds or requests from the replicated state. Its debts are dropped too, because
 * the expiry of a lease is enough to free a lock. */
static void remove_idle(struct cluster *c, uint8_t g, const struct assignment *a)
{
        instant *since = &c->care[g].idle_since;

        if (since->us == INSTANT_LONG_AGO.us)
                *since = c->now;
        if (instant_reached(c->now, instant_add(*since, IDLE_FOR)) ||
            (a->owner != NODE_NONE && !may_have_locks(c, a->owner)))
                document_remove_group(document_edit(c), document_group(&c->state.document, a->group));
}

static void govern_lock(struct cluster *c, uint8_t g)
{
        const struct assignment *a = assigned(c, g);

        if (!a && next_owner(c, g, 0) != NODE_NONE)
                a = govern_known(c, g);
        if (!a || !govern_tend(c, g, a) || a->from != NODE_NONE)
                return;
        bool free = a->owner == NODE_NONE || peer_released(c, a->owner, g, a->owner_boot, a->epoch);
        if (!free && peer_present(c, a->owner) && may_have_locks(c, a->owner))
                return; /* The owner keeps the lock until it releases it. */
        uint8_t next = next_owner(c, g, a->owner != NODE_NONE ? a->owner : c->care[g].ended_node);
        if (free && next == NODE_NONE) {
                remove_idle(c, g, a);
                return;
        }
        c->care[g].idle_since = INSTANT_LONG_AGO;
        govern_place(c, g, next, PLACEMENT_ASKED);
}

void locks_govern(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count && locks_in_force(c); g++)
                if (is_lock(c, g))
                        govern_lock(c, g);
}

/* Revokes the lock from its holder, for `haven clear`. */
enum order_error lock_take_away(struct cluster *c, uint8_t g)
{
        struct assignment *a = document_group(&c->state.document, c->settings->group[g].id);

        if (!a || a->owner == NODE_NONE)
                return ORDER_FREE;
        if (a->from != NODE_NONE)
                return ORDER_DONE; /* The lock is already being revoked. */
        document_edit(c);
        c->care[g].ended_node = a->owner; /* Other nodes get the lock first. */
        a->from = a->owner;
        a->from_epoch = a->epoch;
        a->owner = NODE_NONE;
        a->owner_boot = 0;
        return ORDER_DONE;
}

/* --- Status --- */

bool cluster_lock(const struct cluster *c, uint8_t group, struct cluster_lock *ret_lock)
{
        const struct assignment *a = is_lock(c, group) ? assigned(c, group) : NULL;

        if (!a)
                return false;
        *ret_lock =
                (struct cluster_lock){.owner = a->owner != NODE_NONE ? a->owner : a->from, .epoch = a->epoch};
        text_copy(ret_lock->name, sizeof(ret_lock->name), a->lock + 1);
        if (ret_lock->owner != NODE_NONE) {
                struct hold h = hold_on(c, ret_lock->owner, group);
                ret_lock->held = h.state >= HOLD_STARTING && !epoch_none(h.epoch);
        }
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (i != a->owner && asks(c, i, group))
                        ret_lock->waiting |= 1ULL << i;
        return true;
}

uint8_t cluster_group_count(const struct cluster *c)
{
        return c->settings->group_count;
}

bool cluster_lock_refused(const struct cluster *c, const char *name, char *text, size_t size)
{
        int same = group_index(c, text_id(name));

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!locks_in_force(c) && !is_self(c, i) && is_voter(c, i) && peer_present(c, i) &&
                    c->peer[i].is.feature_level < FEATURE_LOCKS) {
                        text_format(text, size,
                                    "%s runs an older release that does not support locks; upgrade all nodes",
                                    node_name(c, i));
                        return true;
                }
        if (same >= 0 && strcmp(c->settings->group[same].name, name) != 0)
                text_format(
                        text, size,
                        "the lock cannot be created, because its name has the same internal ID (hash) as the existing name '%s'; choose another name",
                        c->settings->group[same].name);
        else if (same < 0 && !has_room(c))
                text_format(
                        text, size,
                        "too many locks: the maximum is %u locks, and the maximum for locks and groups combined is %u; release a lock and try again",
                        CLUSTER_LOCKS_MAX, CLUSTER_GROUPS_MAX);
        else
                return false;
        return true;
}
