/* Interprets what the nodes, including this one, report about the groups that they hold. */
#include "cluster/cluster_internal.h"

const struct group_report *peer_group_report(const struct cluster *c, uint8_t node, uint8_t group)
{
        return &c->facts[group][node].report;
}

struct group_report cluster_group_report(const struct cluster *c, uint8_t node, uint8_t group)
{
        return is_self(c, node) ? ownership_build_report(c, group) : *peer_group_report(c, node, group);
}

uint64_t cluster_node_boot_count(const struct cluster *c, uint8_t node)
{
        return is_self(c, node) ? c->self.boot : c->peer[node].incarnation.boot;
}

bool group_report_is_released(const struct group_report *h, struct epoch epoch)
{
        return h->state == OWNERSHIP_NONE && epoch_compare(h->sealed, epoch) >= 0;
}

/* Returns whether the node has reported that it has stopped the group that it ran under `epoch`. `boot` is
 * the node's boot counter at the time when it held the group, or BOOT_COUNT_UNKNOWN. */
bool peer_has_released(const struct cluster *c, uint8_t node, uint8_t group, uint64_t boot,
                       struct epoch epoch)
{
        const struct peer *p = &c->peer[node];
        const struct peer_group_status *is = &c->facts[group][node];

        if (is_self(c, node)) {
                struct group_report h = ownership_build_report(c, group);
                return (boot && c->self.boot > boot && h.state == OWNERSHIP_NONE) ||
                       group_report_is_released(&h, epoch);
        }
        if (p->heard.us == 0)
                return false;
        /* Rule 13: if havend has restarted on the node since it held the group, a report of OWNERSHIP_NONE
         * suffices. The new havend sends that report only after it has stopped all leftover resources. */
        if (boot && p->incarnation.boot > boot)
                return is->configured && is->report.state == OWNERSHIP_NONE;
        return is->configured && group_report_is_released(&is->report, epoch);
}

bool peer_holds_epoch(const struct cluster *c, uint8_t node, uint8_t group, struct epoch epoch)
{
        struct group_report h = cluster_group_report(c, node, group);

        if (!is_self(c, node) && !peer_heard_within(c, node, c->timing.dead))
                return false;
        return h.state >= OWNERSHIP_STARTING && epoch_equal(h.epoch, epoch);
}
