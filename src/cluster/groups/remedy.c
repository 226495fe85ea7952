/* The smallest remedy for a failed check, and holding a failed group still (remedy.h). */
#include "cluster/groups/remedy.h"

#include "cluster/placement/retry.h"

#define TRY_INTERVAL span_s(600)
/* A group that has worked for this long fails for a new reason, which the other nodes might not share. */
#define WORKED_AFTER span_s(60)
/* A node's verification describes its last attempt for a moment after that attempt has ended. */
#define VERIFICATION_DELAY span_s(5)

struct check_remedy cluster_choose_check_remedy(const struct cluster *c, uint8_t g, struct check_history past)
{
        /* If the last restart has helped, another one probably helps too. The retry provides it. */
        bool restart_helps = past.restarted && past.passed_since_start;

        return (struct check_remedy){.restart = !past.restarted || past.passed_since_start,
                                     .keep = !restart_helps &&
                                             cluster_keeps_group_despite_check(c, g, past.passed_on_node)};
}

bool cluster_should_hold_failed_group(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        const struct assignment *a = group_assignment(c, g);

        if (!a || group->everywhere || !retry_is_enabled(c, g) ||
            !group_policy_moves_on_failure(&group->policy))
                return false;
        /* If this is a retry, the leader had no use for any node that looks better, such as a full one. */
        return a->failed & 1ULL << c->settings->self || cluster_keeps_group_despite_check(c, g, false);
}

uint8_t remedy_holding_node(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);

        if (!a || a->owner == NODE_NONE || !peer_holds_epoch(c, a->owner, g, a->epoch))
                return NODE_NONE;
        struct group_report h = cluster_group_report(c, a->owner, g);
        return group_report_is_held(&h) ? a->owner : NODE_NONE;
}

bool remedy_is_worth_trying(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct failed_nodes *f = &c->ownership[g].failed_nodes;

        return instant_reached(c->now, instant_add(f->tried_at[node], TRY_INTERVAL)) ||
               (f->changed & 1ULL << node &&
                cluster_group_report(c, node, g).verification != VERIFICATION_FAILED);
}

/* Returns whether the node has been restarted, or is in a condition whose end suggests a repair. A lagging
 * replica does not count, because each move causes one. */
static bool is_changing(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct failed_nodes *f = &c->ownership[g].failed_nodes;

        return (f->boot[node] && f->boot[node] != cluster_node_boot_count(c, node)) ||
               c->state.document.member[node].standby ||
               (cluster_group_report(c, node, g).verification == VERIFICATION_FAILED &&
                instant_reached(c->now, instant_add(f->tried_at[node], VERIFICATION_DELAY)));
}

void remedy_track_failed_nodes(struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);
        struct failed_nodes *f = &c->ownership[g].failed_nodes;
        uint64_t failed = a ? a->failed : 0, added = failed & ~f->known;
        /* The records that havend finds at its start are older than this node's restart. */
        bool predate_boot = !f->is_tracked && c->self.core == 1;

        f->is_tracked = true;
        f->known = failed;
        if (!failed)
                return;
        if (added || a->owner == NODE_NONE || cluster_group_report(c, a->owner, g).state != OWNERSHIP_STARTED)
                f->down_at = c->now;
        bool has_worked = instant_reached(c->now, instant_add(f->down_at, WORKED_AFTER));
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                if (added & 1ULL << i || a->owner == i || a->from == i) {
                        f->tried_at[i] = c->now;
                        f->changed &= ~(1ULL << i);
                } else if (has_worked || is_changing(c, g, i)) {
                        f->changed |= 1ULL << i;
                }
                f->boot[i] = cluster_node_boot_count(c, i);
        }
        f->changed |= predate_boot ? failed : 0;
}
