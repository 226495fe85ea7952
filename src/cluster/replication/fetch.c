/* Lets a replica fetch the writes that it lacks from a synchronous replica that may not be promoted
 * (replication rule K14). The replica then joins the synchronous set, and the group starts without a loss. */
#include "cluster/replication/fetch.h"

static bool is_waiting_for_owner(const struct assignment *a)
{
        return a && a->owner == NODE_NONE && a->from == NODE_NONE && a->admin == GROUP_ENABLED &&
               a->initial_data == INITIAL_DATA_MARKED;
}

bool replication_is_settled(const struct cluster *c, uint8_t g)
{
        const struct group_replication *k = &c->replication[g];
        const struct replication_instructions *s = &k->instructions;
        const struct assignment *a = document_find_group_hinted(&c->committed, c->settings->group[g].id, g);

        /* The state must be on disk, or this node could return to the former primary after a crash. */
        if (!is_waiting_for_owner(a) || version_compare(c->saved_version, c->committed.version) < 0 ||
            c->ownership[g].state != OWNERSHIP_NONE)
                return false;
        if (k->settled_revision == 0 || k->settled_revision != s->revision || s->upstream != NODE_NONE ||
            !epoch_equal(s->epoch, a->epoch) || s->serial != a->serial)
                return false;
        return a->sync_set & node_bit(c->settings->self) ? k->state == REPLICA_DATA_MARKED
                                                         : s->source != NODE_NONE;
}

/* Returns whether a member of the synchronous set can be promoted, or is about to be able to. */
static bool has_promotable_member(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        for (uint64_t left = a->sync_set; left; left &= left - 1) {
                enum eligibility p = eligibility_of_node(c, g, (uint8_t)__builtin_ctzll(left));
                if (p != ELIGIBILITY_OFFLINE && p != ELIGIBILITY_OUT_OF_SYNC && p != ELIGIBILITY_NO_VOTE &&
                    p != ELIGIBILITY_NEVER_PROMOTED && p != ELIGIBILITY_STANDBY)
                        return true;
        }
        return false;
}

/* Returns whether the node could run the group if it had all acknowledged writes, and no other node can. */
static bool should_fetch(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node)
{
        return is_waiting_for_owner(a) && !(a->sync_set & node_bit(node)) &&
               !maintenance_is_suspended(c, g) &&
               eligibility_of_node(c, g, node) == ELIGIBILITY_OUT_OF_SYNC && !has_promotable_member(c, g, a);
}

static bool reports_settled(const struct cluster *c, uint8_t g, uint8_t node)
{
        return peer_is_online(c, node) && replication_node_report(c, node, g).settled &&
               (is_self(c, node) || version_equal(c->peer[node].status.committed, c->committed.version));
}

static uint64_t find_settled_members(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        uint64_t found = 0;

        for (uint64_t left = a->sync_set; left; left &= left - 1)
                if (reports_settled(c, g, (uint8_t)__builtin_ctzll(left)))
                        found |= left & -left;
        return found;
}

uint8_t replication_choose_source(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct replication_instructions *s = &c->replication[g].instructions;

        if (!should_fetch(c, g, a, c->settings->self))
                return NODE_NONE;
        /* A change of the source would cancel a full copy. */
        if (s->revision && s->source != NODE_NONE && a->sync_set & node_bit(s->source) &&
            peer_is_online(c, s->source) &&
            replication_node_report(c, s->source, g).state == REPLICA_DATA_MARKED)
                return s->source;
        uint64_t settled = find_settled_members(c, g, a);
        return settled ? (uint8_t)__builtin_ctzll(settled) : NODE_NONE;
}

bool replication_find_fetch(const struct cluster *c, uint8_t g, const struct assignment *a,
                            uint8_t *ret_replica, uint8_t *ret_source)
{
        const struct cluster_group *group = &c->settings->group[g];
        uint64_t settled = is_waiting_for_owner(a) ? find_settled_members(c, g, a) : 0;

        for (uint8_t i = 0; settled && i < group->node_count; i++)
                if (should_fetch(c, g, a, group->node[i])) {
                        *ret_replica = group->node[i];
                        *ret_source = (uint8_t)__builtin_ctzll(settled);
                        return true;
                }
        return false;
}

/* The members of the synchronous set can differ only after the last acknowledged write. A replica that
 * follows one of them therefore has all such writes once it has reached the final position of any of them.
 *
 * The other members leave the set. One of them may be a frozen primary, which could otherwise resume its epoch
 * without waiting for the new member. */
uint64_t replication_complete_sync_set(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct cluster_group *group = &c->settings->group[g];

        if (!is_waiting_for_owner(a) || !version_equal(c->committed.version, c->state.document.version))
                return 0;
        uint64_t settled = find_settled_members(c, g, a);
        if (!settled)
                return 0;
        uint64_t end = replication_node_report(c, (uint8_t)__builtin_ctzll(settled), g).position;
        for (uint8_t i = 0; i < group->node_count; i++) {
                uint8_t node = group->node[i];
                if (should_fetch(c, g, a, node) && reports_settled(c, g, node) &&
                    replication_node_report(c, node, g).position >= end)
                        return settled | node_bit(node);
        }
        return 0;
}
