/* Cluster-wide locks, implemented as groups that are in no configuration file (docs/internals/rules.md, rule
 * 36).
 *
 * A program on any node requests a lock by name. Its node repeats the name in its messages until the leader
 * has added the lock to the replicated state. From then on, the lock has epochs, an entry in shared memory,
 * releases and unconfirmed stops like any other group. Only its placement differs: it goes to the requesting
 * nodes in turn.
 *
 * A lock is appended to the groups in this node's settings for as long as it is recorded, held or requested.
 * For a lock, `degraded` means that no program on the node requests it. */
#include "cluster/cluster_internal.h"

#include "base/text.h"

#include <string.h>

/* An unused lock stays in the replicated state for this long, so that taking it again needs fewer changes of
 * that state. */
#define UNUSED_LOCK_TIMEOUT span_s(1)

/* Returns whether a program on the node requests or holds the lock. */
static bool is_requested_by(const struct cluster *c, uint8_t node, uint8_t g)
{
        if (is_self(c, node))
                return !c->ownership[g].degraded;
        return peer_is_online(c, node) && c->facts[g][node].configured &&
               !peer_group_report(c, node, g)->degraded;
}

static bool is_requested_by_any_node(const struct cluster *c, uint8_t g)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (is_requested_by(c, i, g))
                        return true;
        return false;
}

/* --- The list of locks --- */

/* Returns whether a program might still rely on a lock that an earlier havend granted. Such a program keeps
 * the lock until the lease of that havend ends, which takes at most the failure timeout, even while the
 * timing changes. The wait counts from the start of this haven-core, because a restarted haven-core does not
 * know when the earlier havend ended. */
static bool old_lease_may_be_valid(const struct cluster *c)
{
        return instant_before(c->now, instant_add(c->started, c->timing.dead_with_drift));
}

static bool can_add_lock(const struct cluster *c)
{
        unsigned locks = 0;

        for (uint8_t g = 0; g < c->settings->group_count; g++)
                locks += is_lock(c, g);
        return locks < CLUSTER_LOCKS_MAX && c->settings->group_count < CLUSTER_GROUPS_MAX;
}

/* Finds or adds the lock, and returns its index. Returns -1 if there is no room, or if another name has the
 * same ID. */
static int find_or_add_lock(struct cluster *c, const char *name)
{
        int same = cluster_group_index(c, text_hash(name));
        uint8_t g = c->settings->group_count;

        if (same >= 0)
                return strcmp(c->settings->group[same].name, name) == 0 ? same : -1;
        if (!can_add_lock(c))
                return -1;
        c->own_settings.group[g] = (struct cluster_group){
                .id = text_hash(name), .policy.failback = FAILBACK_MANUAL, .lock = true};
        text_copy(c->own_settings.group[g].name, CLUSTER_NAME_SIZE, name);
        cluster_init_group(c, g,
                           (struct group_ownership){.state = old_lease_may_be_valid(c) ? OWNERSHIP_STOPPING
                                                                                       : OWNERSHIP_NONE,
                                                    .sealed = c->locks_sealed,
                                                    .degraded = true});
        c->own_settings.group_count++;
        return g;
}

/* Remembers the last ended (sealed) epoch of a lock that is being removed. Every lock that is added later
 * inherits this value, so an ended epoch is never accepted again (rule 12). New assignments are not blocked,
 * because their epochs are higher than all earlier ones. */
static void seal_epoch_for_all_locks(struct cluster *c, struct epoch sealed)
{
        if (epoch_compare(sealed, c->locks_sealed) > 0)
                c->locks_sealed = sealed;
}

static void remove_lock(struct cluster *c, uint8_t g)
{
        uint8_t last = --c->own_settings.group_count;

        seal_epoch_for_all_locks(c, c->ownership[g].sealed);
        c->own_settings.group[g] = c->own_settings.group[last];
        c->ownership[g] = c->ownership[last];
        c->tracking[g] = c->tracking[last];
        c->replication[g] = c->replication[last];
        memmove(c->facts[g], c->facts[last], sizeof(c->facts[g]));
}

void locks_update(struct cluster *c)
{
        const struct document *d = &c->state.document;

        for (uint8_t g = c->settings->group_count; g-- > 0 && is_lock(c, g);)
                if (!group_assignment(c, g) &&
                    !document_find_group_const(&c->committed, c->settings->group[g].id) &&
                    c->ownership[g].state == OWNERSHIP_NONE && !is_requested_by_any_node(c, g))
                        remove_lock(c, g);
        for (uint8_t i = 0; i < d->group_count; i++)
                if (d->group[i].lock[0])
                        (void)find_or_add_lock(c, d->group[i].lock);
}

/* Returns whether a group has this ID. A new group with the ID of a lock would be mistaken for that lock. */
static bool has_group_with_id(const struct cluster_settings *s, uint32_t id)
{
        for (uint8_t g = 0; g < s->group_count; g++)
                if (s->group[g].id == id)
                        return true;
        return false;
}

bool locks_copy_to_settings(const struct cluster *c, struct cluster_settings *next)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                if (!is_lock(c, g))
                        continue;
                if (next->group_count == CLUSTER_GROUPS_MAX ||
                    has_group_with_id(next, c->settings->group[g].id))
                        return false;
                next->group[next->group_count++] = c->settings->group[g];
        }
        return true;
}

bool lock_restore(struct cluster *c, const struct cluster_ownership *was)
{
        if (was->state != OWNERSHIP_NONE && was->state != OWNERSHIP_WARM) {
                (void)find_or_add_lock(c, was->lock);
                return true;
        }
        seal_epoch_for_all_locks(c, was->sealed);
        return false;
}

/* --- This node --- */

void lock_set_requested(struct cluster *c, const char *name, bool wanted)
{
        int g = wanted ? find_or_add_lock(c, name) : cluster_group_index(c, text_hash(name));

        if (g < 0 || !is_lock(c, (uint8_t)g) || c->ownership[g].degraded != wanted)
                return;
        c->ownership[g].degraded = !wanted;
        c->changed = true;
}

void lock_update_local_state(struct cluster *c, uint8_t g)
{
        struct group_ownership *ownership = &c->ownership[g];
        bool held = ownership->state == OWNERSHIP_STARTING || ownership->state == OWNERSHIP_STARTED;

        if (ownership->state == OWNERSHIP_STOPPING && epoch_is_none(ownership->epoch) &&
            !old_lease_may_be_valid(c)) {
                ownership->state = OWNERSHIP_NONE;
                c->changed = true;
        }
        if (held && c->leaving)
                ownership_stop_group(c, g, "this node is leaving the cluster");
        if (ownership->state == OWNERSHIP_NONE && (ownership->degraded || c->leaving))
                ownership_abandon_assignment(c, g);
}

void lock_add_request_to_message(const struct cluster *c, struct message *m)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (is_lock(c, g) && !c->ownership[g].degraded && !group_assignment(c, g)) {
                        text_copy(m->lock, sizeof(m->lock), c->settings->group[g].name);
                        /* A message carries only one lock name. The next lock is requested once this one is
                         * in the replicated state. */
                        return;
                }
}

void lock_on_peer_request(struct cluster *c, const char *name)
{
        if (c->role == ROLE_LEADER && name[0])
                (void)find_or_add_lock(c, name);
}

/* --- The leader --- */

/* Returns the next requesting node after `last` in round-robin order, so that no node waits forever, or
 * NODE_NONE. */
static uint8_t next_owner(const struct cluster *c, uint8_t g, uint8_t last)
{
        uint8_t count = c->settings->node_count;

        for (uint8_t i = 1; i <= count; i++) {
                uint8_t node = (uint8_t)((last + i) % count);
                if (is_requested_by(c, node, g) && eligibility_allows_locks(c, node))
                        return node;
        }
        return NODE_NONE;
}

/* Removes a lock that no node holds or requests from the replicated state. Its records of former holders that
 * have not confirmed their release are dropped too, because the expiry of a lease is enough to free a
 * lock. */
static void remove_idle_lock(struct cluster *c, uint8_t g, const struct assignment *a)
{
        instant *since = &c->tracking[g].idle_since;

        if (since->us == INSTANT_LONG_AGO.us)
                *since = c->now;
        if (instant_reached(c->now, instant_add(*since, UNUSED_LOCK_TIMEOUT)) ||
            (a->owner != NODE_NONE && !eligibility_allows_locks(c, a->owner)))
                document_remove_group(document_edit(c), document_find_group(&c->state.document, a->group));
}

static void update_lock_assignment(struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);

        if (!a && next_owner(c, g, 0) != NODE_NONE)
                a = leader_find_or_add_group(c, g);
        if (!a || !leader_reconcile_group(c, g, a) || a->from != NODE_NONE)
                return;
        bool free = a->owner == NODE_NONE || peer_has_released(c, a->owner, g, a->owner_boot, a->epoch);
        if (!free && peer_is_online(c, a->owner) && eligibility_allows_locks(c, a->owner))
                return; /* The owner keeps the lock until it releases it. */
        uint8_t next = next_owner(c, g, a->owner != NODE_NONE ? a->owner : c->tracking[g].exit_node);
        if (free && next == NODE_NONE) {
                remove_idle_lock(c, g, a);
                return;
        }
        c->tracking[g].idle_since = INSTANT_LONG_AGO;
        leader_assign_lock(c, g, next, PLACEMENT_LOCK_REQUESTED);
}

void locks_update_as_leader(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (is_lock(c, g))
                        update_lock_assignment(c, g);
}

/* Revokes the lock from its holder, for `haven clear`. */
enum command_error lock_revoke(struct cluster *c, uint8_t g)
{
        struct assignment *a = document_find_group(&c->state.document, c->settings->group[g].id);

        if (!a || a->owner == NODE_NONE)
                return COMMAND_ERR_LOCK_NOT_HELD;
        if (a->from != NODE_NONE)
                return COMMAND_OK; /* The lock is already being revoked. */
        document_edit(c);
        c->tracking[g].exit_node = a->owner; /* Other nodes get the lock first. */
        a->from = a->owner;
        a->from_epoch = a->epoch;
        a->owner = NODE_NONE;
        a->owner_boot = 0;
        return COMMAND_OK;
}

/* --- Status --- */

bool cluster_get_lock_info(const struct cluster *c, uint8_t group, struct cluster_lock_info *ret_lock)
{
        const struct assignment *a = is_lock(c, group) ? group_assignment(c, group) : nullptr;

        if (!a)
                return false;
        *ret_lock = (struct cluster_lock_info){.owner = a->owner != NODE_NONE ? a->owner : a->from,
                                               .epoch = a->epoch};
        text_copy(ret_lock->name, sizeof(ret_lock->name), a->lock + 1);
        if (ret_lock->owner != NODE_NONE) {
                struct group_report h = cluster_group_report(c, ret_lock->owner, group);
                ret_lock->held = h.state >= OWNERSHIP_STARTING && !epoch_is_none(h.epoch);
        }
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (i != a->owner && is_requested_by(c, i, group))
                        ret_lock->waiting |= 1ULL << i;
        return true;
}

uint8_t cluster_group_count(const struct cluster *c)
{
        return c->settings->group_count;
}

bool cluster_is_lock_refused(const struct cluster *c, const char *name, char *text, size_t size)
{
        int same = cluster_group_index(c, text_hash(name));

        if (same >= 0 && strcmp(c->settings->group[same].name, name) != 0)
                text_format(
                        text, size,
                        "the lock cannot be created, because its name has the same internal ID (hash) as the existing name '%s'; choose another name",
                        c->settings->group[same].name);
        else if (same < 0 && !can_add_lock(c))
                text_format(
                        text, size,
                        "too many locks: the maximum is %u locks, and the maximum for locks and groups combined is %u; release a lock and try again",
                        CLUSTER_LOCKS_MAX, CLUSTER_GROUPS_MAX);
        else
                return false;
        return true;
}
