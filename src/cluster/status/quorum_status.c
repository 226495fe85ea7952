/* Computes and describes, for `haven status`, how many more failures the quorum can tolerate. */
#include "cluster/cluster_internal.h"

#include "base/text.h"

#include <string.h>

static bool is_vote_available(const struct cluster *c, uint8_t node, instant now)
{
        const struct peer *p = &c->peer[node];

        if (is_self(c, node))
                return c->valid;
        return p->heard.us && !p->status.left && peer_is_valid_voter(c, node) &&
               span_between(p->heard, now).us < c->timing.dead.us;
}

/* Adds a name to the list of offline voters, unless it does not fit. */
static void add_offline_voter(struct quorum_status *s, const char *name)
{
        size_t n = strlen(s->offline_names);

        if (name[0] && n + strlen(", ") + strlen(name) < sizeof(s->offline_names))
                text_format(s->offline_names + n, sizeof(s->offline_names) - n, "%s%s", n ? ", " : "", name);
}

static void count_available_node_votes(const struct cluster *c, uint64_t set, instant now,
                                       struct quorum_status *s)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                if (set & 1ULL << i && !peer_is_online(c, i))
                        add_offline_voter(s, cluster_node_name(c, i));
                if (!(set & 1ULL << i) || !is_vote_available(c, i, now))
                        continue;
                uint8_t error = is_self(c, i) ? c->persistence.error : c->peer[i].status.disk_error;
                s->lease_votes++;
                s->votes += error == 0;
                if (error) {
                        s->unwritable_node = cluster_node_name(c, i);
                        s->disk_error = error;
                }
        }
}

/* Returns whether a strong arbiter's vote is available. The arbiter is checked about once a second, and
 * counts as unavailable after two missed checks. */
static bool is_arbiter_available(const struct cluster *c, instant now)
{
        span timeout = span_max(span_s(3), span_multiply(c->timing.dead, 2));

        return arbiter_is_strong(c) && !c->arbiter.state_lost && c->arbiter.answered.us != 0 &&
               span_between(c->arbiter.answered, now).us < timeout.us;
}

/* Returns whether the status counts a weak arbiter's vote as available. A weak arbiter normally votes for any
 * node that asks, so the vote is assumed while this node has a leader or a lease. Without either, the vote is
 * not counted if the arbiter has refused it, or if this node has waited for longer than a failover takes. */
static bool is_weak_arbiter_vote_expected(const struct cluster *c, instant now)
{
        instant since = instant_max(c->shared.lease_end, c->started);
        span limit = span_max(span_s(5), span_multiply(c->timing.dead, 3));

        if (arbiter_active_type(c) != CLUSTER_ARBITER_WEAK)
                return false;
        return cluster_has_lease(c, now) || c->leader != NODE_NONE ||
               (!c->arbiter_refused && instant_before(now, instant_add(since, limit)));
}

struct quorum_status cluster_quorum_status(const struct cluster *c, instant now)
{
        uint64_t set = voters_current_sets(c).set[0];
        struct quorum_status s = {.needed = voters_quorum_size(c, set),
                                  .arbiter_answered = c->arbiter.answered,
                                  .arbiter_strong = arbiter_is_strong(c),
                                  .arbiter_changing = cluster_is_changing_arbiter(c),
                                  .arbiter_present = is_arbiter_available(c, now),
                                  .arbiter_lost = arbiter_is_strong(c) && c->arbiter.state_lost,
                                  .arbiter_outdated = arbiter_is_strong(c) && c->arbiter.state_outdated};

        count_available_node_votes(c, set, now, &s);
        s.unlisted_voters = (uint8_t)__builtin_popcountll(set & c->settings->vacant);
        uint8_t third = arbiter_is_strong(c) ? s.arbiter_present : is_weak_arbiter_vote_expected(c, now);
        s.votes += third;
        s.lease_votes += third;
        return s;
}

enum reason_code quorum_status_code(const struct quorum_status *s)
{
        if (s->votes < s->needed)
                return s->lease_votes >= s->needed ? CODE_QUORUM_READ_ONLY : CODE_NO_QUORUM;
        return s->votes == s->needed ? CODE_QUORUM_MINIMAL : CODE_QUORUM_REDUNDANT;
}

enum reason_code quorum_status_arbiter_code(const struct quorum_status *s)
{
        if (s->arbiter_changing)
                return CODE_ARBITER_CHANGING;
        if (!s->arbiter_strong || s->arbiter_present)
                return CODE_NONE;
        if (s->arbiter_outdated)
                return CODE_ARBITER_STATE_OUTDATED;
        return s->arbiter_lost ? CODE_ARBITER_STATE_LOST : CODE_ARBITER_UNREACHABLE;
}

static const char *arbiter_problem_text(const struct quorum_status *s)
{
        switch (quorum_status_arbiter_code(s)) {
        case CODE_ARBITER_CHANGING: return "; no arbiter votes until its change is complete";
        case CODE_ARBITER_STATE_OUTDATED: return "; the arbiter's state is outdated";
        case CODE_ARBITER_STATE_LOST: return "; the arbiter has lost its state";
        case CODE_ARBITER_UNREACHABLE: return "; the arbiter does not respond";
        default: return "";
        }
}

static size_t describe_fault_tolerance(const struct quorum_status *s, char *text, size_t size)
{
        switch (quorum_status_code(s)) {
        case CODE_QUORUM_READ_ONLY:
                return text_format(
                        text, size,
                        "no failover or switchover is possible, because too few voting members can save their state to disk");
        case CODE_NO_QUORUM:
                return text_format(text, size, "no quorum: %u vote%s available, %u required%s%s%s", s->votes,
                                   s->votes == 1 ? "" : "s", s->needed,
                                   s->offline_names[0] ? "; start havend on the offline nodes (" : "",
                                   s->offline_names, s->offline_names[0] ? ") or repair the network" : "");
        case CODE_QUORUM_MINIMAL:
                return text_format(
                        text, size,
                        "no spare vote: the next failure would cause the loss of quorum and stop the groups");
        default: break;
        }
        if (s->votes == s->needed + 1)
                return text_format(text, size, "can tolerate 1 more %s",
                                   s->arbiter_present ? "failure (a node or the arbiter)" : "node failure");
        return text_format(text, size, "can tolerate %d more node failures", s->votes - s->needed);
}

void quorum_status_text(const struct quorum_status *s, char *text, size_t size)
{
        size_t n = describe_fault_tolerance(s, text, size);

        n += text_format(text + n, size - n, "%s", arbiter_problem_text(s));
        if (s->unlisted_voters && quorum_status_code(s) == CODE_NO_QUORUM)
                n += text_format(text + n, size - n,
                                 "; nodes that were removed from the configuration still have %u vote%s",
                                 s->unlisted_voters, s->unlisted_voters == 1 ? "" : "s");
        if (s->unwritable_node)
                text_format(text + n, size - n, "; %s cannot write its state: %s", s->unwritable_node,
                            cluster_disk_error_text(s->disk_error));
}
