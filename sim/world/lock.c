/* Simulates one program on each node that requests, holds and releases a lock. A program considers itself the
 * holder until the lease in its node's status file ends (src/daemon/core/status/status_file.c), even if haven is paused. */
#include "world/world_internal.h"

#include "base/text.h"

#define NAME "@lock"

uint32_t world_lock_id(void)
{
        return text_id(NAME);
}

void machine_tell_asks(struct world *w, struct machine *m)
{
        if (w->config.locks)
                machine_step(w, m,
                             &(struct cluster_event){.kind = CLUSTER_EV_LOCK, .text = NAME, .yes = m->asks});
        if (!m->asks)
                world_give_back(w, machine_index(w, m));
}

void world_give_back(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];
        const struct held *h = &m->held[WORLD_LOCK];

        if (h->exclusive && !h->starting && !h->stopping)
                machine_step(w, m,
                             &(struct cluster_event){
                                     .kind = CLUSTER_EV_ENDED, .lock = world_lock_id(), .epoch = h->epoch});
}

void world_ask(struct world *w, uint8_t node, bool wants)
{
        struct machine *m = &w->machine[node];

        if (!m->powered || m->asks == wants)
                return;
        m->asks = wants;
        machine_tell_asks(w, m);
}

bool lock_settled(const struct world *w)
{
        uint8_t a = NODE_NONE, b;
        int holders = world_holders(w, WORLD_LOCK, &a, &b);
        bool asked = false;

        /* Locks are not available until the leader has seen all members together and raised the feature
         * level. */
        if (!w->config.locks || world_feature_level(w) < FEATURE_LOCKS)
                return true;
        for (uint8_t i = 0; i < w->config.nodes; i++)
                asked |= w->machine[i].powered && w->machine[i].asks;
        return holders == asked &&
               (!asked || (w->machine[a].asks && !w->machine[a].held[WORLD_LOCK].stopping));
}
