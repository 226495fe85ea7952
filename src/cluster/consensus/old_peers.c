/* A node refuses an old peer by leaving the cluster, and does so only before it has joined. Leaving then restores
 * the previous situation, whereas it could later cost the cluster a group or the quorum. The peer's messages
 * always count, because ignoring them could give a group two owners.
 *
 * 0.4.0 to 0.6.0 all report FEATURE_BASE. Only the peer's description can tell them apart, and that arrives some
 * heartbeats later, or never over a serial line. */
#include "cluster/consensus/old_peers.h"

#include "cluster/cluster_internal.h"

#define FIRST_MESSAGE_WAIT span_s(1)
#define DESCRIPTION_WAIT   span_s(5)
#define LEAVE_WAIT         span_s(5) /* for the stop of leftovers, which may need the replicated data */

bool old_peers_is_too_old(const struct cluster *c, uint8_t node)
{
        const struct peer *p = &c->peer[node];
        uint8_t level = p->status.feature_level;

        return !is_self(c, node) && peer_is_online(c, node) &&
               (level < FEATURE_BASE || level < c->state.document.feature_level ||
                (level == FEATURE_BASE && p->release == PEER_RELEASE_TOO_OLD));
}

static bool awaits_description(const struct cluster *c, uint8_t node)
{
        const struct peer *p = &c->peer[node];

        return p->status.feature_level == FEATURE_BASE && p->release == PEER_RELEASE_UNKNOWN &&
               peer_is_online(c, node);
}

/* A node without a replicated state has nothing to start and no peer to copy from. */
static bool awaits_first_message(const struct cluster *c, uint8_t node)
{
        return c->peer[node].status.feature_level == 0 && c->state.document.version.n != 0 &&
               instant_before(c->now, instant_add(c->started, FIRST_MESSAGE_WAIT));
}

bool old_peers_lacks_feature(const struct cluster *c, uint8_t node, uint8_t level)
{
        return c->peer[node].status.feature_level != 0 && c->peer[node].status.feature_level < level;
}

bool old_peers_has_refused(const struct cluster *c)
{
        return c->peer_refused_at.us != INSTANT_LONG_AGO.us;
}

bool old_peers_must_wait(const struct cluster *c)
{
        if (c->has_joined)
                return false;
        if (old_peers_has_refused(c))
                return instant_before(c->now, instant_add(c->peer_refused_at, LEAVE_WAIT));
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                instant until = instant_add(c->peer[i].first_heard, DESCRIPTION_WAIT);
                if (!is_self(c, i) && is_voter(c, i) &&
                    (awaits_first_message(c, i) ||
                     (awaits_description(c, i) && instant_before(c->now, until))))
                        return true;
        }
        return false;
}

static bool runs_any_group(const struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (c->ownership[g].state == OWNERSHIP_STARTING || c->ownership[g].state == OWNERSHIP_STARTED)
                        return true;
        return false;
}

static void refuse_peer(struct cluster *c, uint8_t node)
{
        c->peer_refused_at = c->now;
        c->leaving = c->changed = true;
        cluster_log(c, EVENT_MEMBER, CODE_UPGRADE_REQUIRED, cluster_node_name(c, node),
                    "runs a release older than " OLDEST_PEER_RELEASE ", so havend stops on %s; " UPGRADE_STEP,
                    cluster_node_name(c, c->settings->self));
}

void old_peers_update(struct cluster *c)
{
        bool is_waiting = old_peers_must_wait(c);

        if (c->has_joined || c->leaving)
                return;
        /* Above FEATURE_BASE, an old peer refuses the replicated state by itself. */
        if (!c->first_core || c->state.document.feature_level > FEATURE_BASE || runs_any_group(c)) {
                c->has_joined = true;
                return;
        }
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                if (old_peers_is_too_old(c, i)) {
                        refuse_peer(c, i);
                        return;
                }
                is_waiting |= awaits_description(c, i);
        }
        c->has_joined = !is_waiting && cluster_has_lease(c, c->now);
}
