/* Delays the failback to a node that keeps losing its network (docs/internals/rules.md, rule 46).
 * consensus/receive.c counts how often a peer has gone offline. This file counts what consensus/receive.c
 * cannot see: a lost carrier on any node, and the lost lease of this node. */
#include "cluster/freeze/freeze.h"

/* failback delay after a node's second disturbance; each further one doubles the delay */
#define FAILBACK_DELAY_INITIAL span_s(2)
/* a node's count of disturbances is reset after this long without one */
#define FLAP_COUNT_RESET_AFTER span_s(600)

void flapping_record_node_state(struct cluster *c, uint8_t g, uint8_t node, bool disturbed, bool holds)
{
        struct flapping_state *f = &c->facts[g][node].flapping;

        if (disturbed == f->disturbed)
                return;
        if (disturbed && instant_reached(c->now, instant_add(f->changed, FLAP_COUNT_RESET_AFTER)))
                f->count = 0;
        /* Count the disturbance only if the node holds the group. Otherwise clients are not affected, and the
         * failback delay merely starts again. */
        if (disturbed && holds && f->count < PEER_FLAP_COUNT_MAX)
                f->count++;
        f->disturbed = disturbed;
        f->changed = c->now;
}

bool flapping_delays_failback(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct flapping_state *f = &c->facts[g][node].flapping;

        return f->count > 1 &&
               instant_before(c->now, instant_add(f->changed, span_multiply(FAILBACK_DELAY_INITIAL,
                                                                            1 << (f->count - 2)))) &&
               freeze_is_supported(c);
}
