/* Early probing of virtual IPs. While the lease of a silent owner runs out, the node that would take over
 * probes whether another host answers for the group's addresses. The probe then does not delay the
 * failover. */
#include "cluster/cluster_internal.h"

/* A probe begins at most this long before the failure timeout expires. With a long `dead`, the result of an
 * earlier probe would be outdated by the time of the failover. */
#define AHEAD span_s(1)

static span asks_after(const struct cluster *c)
{
        return span_max(c->timing.election, span_sub(c->timing.dead, AHEAD));
}

static bool is_silent(const struct cluster *c, uint8_t node)
{
        return !is_self(c, node) && !peer_heard_within(c, node, asks_after(c));
}

/* Returns the group's entry if the group could fail over to this node: another node owns it, and this node
 * holds no part of it. Otherwise returns NULL. This node need not be the leader, because a follower that
 * probed only after its election would delay the failover. */
static const struct assignment *may_be_taken(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = assigned(c, g);

        if (!a || a->owner == NODE_NONE || is_self(c, a->owner) || c->tenure[g].hold != HOLD_NONE ||
            is_lock(c, g))
                return NULL;
        return a;
}

/* Starts probes for the groups that would fail over to this node if all silent nodes were offline. */
static void ask(struct cluster *c)
{
        struct placement_query q;
        struct placement p[CLUSTER_GROUPS_MAX];

        placement_ask(c, &q);
        for (uint8_t node = 0; node < c->settings->node_count; node++)
                for (uint8_t g = 0; is_silent(c, node) && g < c->settings->group_count; g++)
                        q.place[g][node] = PLACE_OFFLINE;
        placement_compute(&q, p);
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = may_be_taken(c, g);
                if (!a || !is_silent(c, a->owner) || c->care[g].asked || !is_self(c, p[g].to))
                        continue;
                c->care[g].asked = true;
                act(c, ACTION_ASK, g, a->epoch, false);
        }
}

void foresee(struct cluster *c)
{
        bool news = false;

        if (c->state.document.maintenance)
                return;
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = may_be_taken(c, g);
                struct care *care = &c->care[g];
                if (a && is_silent(c, a->owner)) {
                        if (!epoch_equal(care->foreseen, a->epoch)) {
                                care->foreseen = a->epoch;
                                care->asked = false;
                                news = true;
                        }
                        continue;
                }
                if (a && care->asked)
                        act(c, ACTION_ASK_NO_MORE, g, a->epoch, false);
                care->foreseen = (struct epoch){0}; /* Probe again when the owner next falls silent. */
                care->asked = false;
        }
        if (news)
                ask(c);
}

instant foresee_due(const struct cluster *c)
{
        instant due = INSTANT_NEVER;

        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = may_be_taken(c, g);
                if (!a)
                        continue;
                instant silent = instant_add(c->peer[a->owner].heard, asks_after(c));
                if (instant_before(c->stepped, silent))
                        due = instant_min(due, silent);
        }
        return due;
}
