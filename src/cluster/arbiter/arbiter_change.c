/* Changes the arbiter of a running cluster (docs/internals/rules.md, rule 49).
 *
 * Two arbiters could each elect a leader, so their votes must never count at the same time. Before any
 * configuration file changes, the leader records the arbiter in the replicated state. From then on, a node counts
 * an arbiter's vote only while its file and its replicated state name the same one. When all files name another,
 * the leader first withdraws the old arbiter's vote. It gives the vote to the new one only after every voter has
 * saved the withdrawal. In between, a quorum is a majority of the nodes, which overlaps both other quorums. */
#include "cluster/cluster_internal.h"
#include "cluster/placement/retry.h"

/* How long a request to record the arbiter stays valid. */
#define REQUEST_LIFETIME span_s(2)

bool cluster_is_changing_arbiter(const struct cluster *c)
{
        const struct document_arbiter *a = &c->state.document.arbiter;

        return a->state == DOCUMENT_ARBITER_WITHDRAWN ||
               (a->state == DOCUMENT_ARBITER_VOTES && a->id != c->settings->arbiter_id);
}

bool cluster_can_record_arbiter(const struct cluster *c)
{
        return recovery_is_supported(c);
}

bool cluster_record_arbiter(struct cluster *c, instant now)
{
        const struct document *d = &c->state.document;

        c->record_arbiter_until = instant_add(now, REQUEST_LIFETIME);
        return d->arbiter.state != DOCUMENT_ARBITER_UNRECORDED &&
               version_equal(c->committed.version, d->version) && version_equal(c->saved_version, d->version);
}

void arbiter_record_if_requested(struct cluster *c)
{
        if (c->state.document.arbiter.state != DOCUMENT_ARBITER_UNRECORDED ||
            instant_reached(c->now, c->record_arbiter_until) || !cluster_can_record_arbiter(c))
                return;
        leader_raise_feature_level(c, FEATURE_RECOVERY);
        document_edit(c)->arbiter = (struct document_arbiter){.state = DOCUMENT_ARBITER_VOTES,
                                                              .id = c->settings->arbiter_id,
                                                              .first_id = c->settings->arbiter_id};
}

bool arbiter_take_change_step(struct cluster *c, bool all_voters_saved_last_step)
{
        if (c->state.document.arbiter.state == DOCUMENT_ARBITER_VOTES) {
                document_edit(c)->arbiter.state = DOCUMENT_ARBITER_WITHDRAWN;
                return true;
        }
        if (!all_voters_saved_last_step)
                return false;
        struct document_arbiter *a = &document_edit(c)->arbiter;
        a->state = DOCUMENT_ARBITER_VOTES;
        a->id = c->settings->arbiter_id;
        cluster_log(c, EVENT_CONFIG, CODE_ARBITER_CHANGED, "", "the change of the arbiter is complete");
        return true;
}
