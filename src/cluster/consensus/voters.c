/* The voters and their quorums. The voters are those in the newest replicated state that this node has,
 * whether or not it is committed (rule 26).
 *
 * While the voters change, every election, lease and commit needs a majority of the old set and a majority of
 * the new set (joint consensus; Raft, section 6). Any two quorums therefore share a voter. An old quorum and
 * a joint quorum share a voter of the old set, and a joint quorum and a new quorum share one of the new set.
 * The old set is dropped only after majorities of both sets have stored the change.
 *
 * A set with an even number of nodes also includes the arbiter's vote; a set with an odd number does not. */
#include "cluster/cluster_internal.h"

static uint64_t low_bits_mask(uint8_t count)
{
        return count == 64 ? UINT64_MAX : (1ULL << count) - 1;
}

uint64_t voters_configured(const struct cluster *c)
{
        return low_bits_mask(c->settings->node_count) & ~c->settings->vacant;
}

struct voter_sets voters_current_sets(const struct cluster *c)
{
        const struct document *d = &c->state.document;

        if (d->voters)
                return (struct voter_sets){{d->voters, d->old_voters}, d->old_voters ? 2 : 1};
        return (struct voter_sets){{voters_configured(c)}, 1};
}

uint64_t voters_all(const struct cluster *c)
{
        struct voter_sets v = voters_current_sets(c);

        return v.set[0] | v.set[1];
}

static bool has_arbiter(const struct cluster *c, uint64_t set)
{
        return c->settings->arbiter != CLUSTER_ARBITER_ABSENT && !__builtin_parityll(set) &&
               !cluster_is_changing_arbiter(c);
}

enum cluster_arbiter_type arbiter_active_type(const struct cluster *c)
{
        struct voter_sets v = voters_current_sets(c);

        for (uint8_t i = 0; i < v.count; i++)
                if (has_arbiter(c, v.set[i]))
                        return c->settings->arbiter;
        return CLUSTER_ARBITER_ABSENT;
}

uint8_t voters_quorum_size(const struct cluster *c, uint64_t set)
{
        return (uint8_t)((__builtin_popcountll(set) + has_arbiter(c, set)) / 2 + 1);
}

/* Returns how many more votes are needed for a quorum of the voters in `set`. The votes of `nodes` are
 * counted, and also the strong arbiter's vote if `strong` is set. */
static int count_missing_votes(const struct cluster *c, uint64_t set, uint64_t nodes, bool strong)
{
        int votes =
                __builtin_popcountll(set & nodes) + (strong && arbiter_is_strong(c) && has_arbiter(c, set));
        int needed = voters_quorum_size(c, set);

        return votes < needed ? needed - votes : 0;
}

bool voters_have_quorum(const struct cluster *c, uint64_t nodes, bool strong)
{
        struct voter_sets v = voters_current_sets(c);

        for (uint8_t i = 0; i < v.count; i++)
                if (count_missing_votes(c, v.set[i], nodes, strong))
                        return false;
        return true;
}

bool voters_could_have_quorum(const struct cluster *c, uint64_t nodes, bool arbiter)
{
        struct voter_sets v = voters_current_sets(c);

        for (uint8_t i = 0; i < v.count; i++)
                if (count_missing_votes(c, v.set[i], nodes, false) > (arbiter && has_arbiter(c, v.set[i])))
                        return false;
        return true;
}

bool voters_have_weak_arbiter_quorum(const struct cluster *c, uint64_t nodes, span silence)
{
        struct voter_sets v = voters_current_sets(c);

        for (uint8_t i = 0; i < v.count; i++) {
                int lacks = count_missing_votes(c, v.set[i], nodes, false);
                if (lacks > 1 || (lacks == 1 && !arbiter_weak_vote_counts(c, v.set[i], silence, true)))
                        return false;
        }
        return true;
}

/* Returns the end of a lease that was requested at `asked` and then granted. Returns LONG_AGO if `asked` is
 * not set. */
static instant lease_end(instant asked, span lease)
{
        return asked.us ? instant_add(asked, lease) : INSTANT_LONG_AGO;
}

/* Returns the time until which a quorum of `set` supports this leader. */
static instant voter_set_lease_end(const struct cluster *c, uint64_t set, bool with_arbiter)
{
        instant at[CLUSTER_NODES_MAX + 1];
        uint8_t n = 0, needed = voters_quorum_size(c, set);
        span lease = c->timing.lease;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (set & 1ULL << i)
                        /* Collect the time until which each voter supports this leader. This node supports
                         * itself from now on. Its entry uses the arbiter's lease duration, so that it does
                         * not shorten a longer lease from a slow arbiter. */
                        at[n++] = is_self(c, i) ? instant_add(c->now,
                                                              needed == 1 ? lease : arbiter_lease_duration(c))
                                                : lease_end(c->peer[i].acked_send_time, lease);
        if (with_arbiter && arbiter_is_strong(c) && has_arbiter(c, set))
                at[n++] = lease_end(c->arbiter.renewed, arbiter_lease_duration(c));
        else if (with_arbiter && arbiter_weak_vote_counts(c, set, c->timing.arbiter_after, false))
                at[n++] = lease_end(c->arbiter_granted, lease);
        for (uint8_t i = 1; i < n; i++) /* Sort the times, latest first. */
                for (uint8_t j = i; j > 0 && instant_before(at[j - 1], at[j]); j--) {
                        instant t = at[j];
                        at[j] = at[j - 1];
                        at[j - 1] = t;
                }
        return needed <= n ? at[needed - 1] : INSTANT_LONG_AGO;
}

instant voters_quorum_lease_end(const struct cluster *c, bool with_arbiter)
{
        struct voter_sets v = voters_current_sets(c);
        instant until = voter_set_lease_end(c, v.set[0], with_arbiter);

        return v.count == 2 ? instant_min(until, voter_set_lease_end(c, v.set[1], with_arbiter)) : until;
}

enum cluster_arbiter_type cluster_get_arbiter_type(const struct cluster *c)
{
        return arbiter_active_type(c);
}

bool cluster_is_voter(const struct cluster *c, uint8_t node)
{
        return is_voter(c, node);
}
