/* Early probing of virtual IPs. While the lease of a silent owner runs out, the node that would take over
 * probes whether another host answers for the group's addresses. The probe then does not delay the
 * failover. */
#include "cluster/cluster_internal.h"

/* The probe for other hosts that use a group's virtual IPs begins at most this long before the failure
 * timeout expires. With a long timeout, the result of an earlier probe would be outdated by the time of the
 * failover. */
#define PROBE_LEAD_TIME span_s(1)

static span probe_start_delay(const struct cluster *c)
{
        return span_max(c->timing.election, span_sub(c->timing.dead, PROBE_LEAD_TIME));
}

static bool is_silent(const struct cluster *c, uint8_t node)
{
        return !is_self(c, node) && !peer_heard_within(c, node, probe_start_delay(c));
}

/* Returns the group's entry if the group could fail over to this node: another node owns it, and this node
 * holds no part of it. Otherwise returns NULL. This node need not be the leader, because a follower that
 * probed only after its election would delay the failover. */
static const struct assignment *assignment_if_may_fail_over_here(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);

        if (!a || a->owner == NODE_NONE || is_self(c, a->owner) || c->ownership[g].state != OWNERSHIP_NONE ||
            is_lock(c, g))
                return nullptr;
        return a;
}

/* Starts probing for address conflicts of the groups that would fail over to this node if all silent nodes
 * were offline. */
static void start_address_probes(struct cluster *c)
{
        struct placement_query q;
        struct placement p[CLUSTER_GROUPS_MAX];

        placement_build_query(c, &q);
        for (uint8_t node = 0; node < c->settings->node_count; node++)
                for (uint8_t g = 0; is_silent(c, node) && g < c->settings->group_count; g++)
                        q.eligibility[g][node] = ELIGIBILITY_OFFLINE;
        placement_compute(&q, p);
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = assignment_if_may_fail_over_here(c, g);
                if (!a || !is_silent(c, a->owner) || c->tracking[g].probe_started || !is_self(c, p[g].to))
                        continue;
                c->tracking[g].probe_started = true;
                cluster_add_action(c, ACTION_PROBE_ADDRESSES, g, a->epoch, false);
        }
}

void early_probe_update(struct cluster *c)
{
        bool changed = false;

        if (c->state.document.maintenance)
                return;
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = assignment_if_may_fail_over_here(c, g);
                struct group_bookkeeping *tracking = &c->tracking[g];
                if (a && is_silent(c, a->owner)) {
                        if (!epoch_equal(tracking->early_probe_epoch, a->epoch)) {
                                tracking->early_probe_epoch = a->epoch;
                                tracking->probe_started = false;
                                changed = true;
                        }
                        continue;
                }
                if (a && tracking->probe_started)
                        cluster_add_action(c, ACTION_CANCEL_PROBE, g, a->epoch, false);
                tracking->early_probe_epoch =
                        (struct epoch){0}; /* Probe again when the owner next falls silent. */
                tracking->probe_started = false;
        }
        if (changed)
                start_address_probes(c);
}

instant early_probe_deadline(const struct cluster *c)
{
        instant due = INSTANT_NEVER;

        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = assignment_if_may_fail_over_here(c, g);
                if (!a)
                        continue;
                instant silent = instant_add(c->peer[a->owner].heard, probe_start_delay(c));
                if (instant_before(c->last_step, silent))
                        due = instant_min(due, silent);
        }
        return due;
}
