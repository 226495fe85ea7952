/* Interprets what the nodes, including this one, report about the groups that they hold. */
#include "cluster/cluster_internal.h"

const struct hold *hold_of(const struct cluster *c, uint8_t node, uint8_t group)
{
        return &c->facts[group][node].hold;
}

struct hold hold_on(const struct cluster *c, uint8_t node, uint8_t group)
{
        return is_self(c, node) ? tenure_hold(c, group) : *hold_of(c, node, group);
}

uint64_t boot_of(const struct cluster *c, uint8_t node)
{
        return is_self(c, node) ? c->self.boot : c->peer[node].incarnation.boot;
}

bool hold_is_released(const struct hold *h, struct epoch epoch)
{
        return h->state == HOLD_NONE && epoch_compare(h->sealed, epoch) >= 0;
}

/* Returns whether the node has reported that it has stopped the group in `epoch`, which it held under `boot`
 * (or BOOT_ANY). */
bool peer_released(const struct cluster *c, uint8_t node, uint8_t group, uint64_t boot, struct epoch epoch)
{
        const struct peer *p = &c->peer[node];
        const struct group_facts *is = &c->facts[group][node];

        if (is_self(c, node)) {
                struct hold h = tenure_hold(c, group);
                return (boot && c->self.boot > boot && h.state == HOLD_NONE) || hold_is_released(&h, epoch);
        }
        if (p->heard.us == 0)
                return false;
        /* Rule 13: a later boot reports HOLD_NONE only after it has stopped all leftover resources. */
        if (boot && p->incarnation.boot > boot)
                return is->knows && is->hold.state == HOLD_NONE;
        return is->knows && hold_is_released(&is->hold, epoch);
}

bool peer_holds(const struct cluster *c, uint8_t node, uint8_t group, struct epoch epoch)
{
        struct hold h = hold_on(c, node, group);

        if (!is_self(c, node) && !peer_heard_within(c, node, c->timing.dead))
                return false;
        return h.state >= HOLD_STARTING && epoch_equal(h.epoch, epoch);
}
