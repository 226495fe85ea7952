/* Simulates one program on each node that requests, holds and releases a lock. A program considers itself the
 * holder until the lease in its node's status file ends (src/daemon/core/status/status_file.c), even if haven
 * is paused. */
#include "world/world_internal.h"

#include "base/text.h"

#define LOCK_NAME "@lock"

uint32_t world_lock_id(void)
{
        return text_hash(LOCK_NAME);
}

void machine_report_lock_request(struct world *w, struct machine *m)
{
        if (w->config.locks)
                machine_process_event(w, m,
                                      &(struct cluster_event){.type = CLUSTER_EV_LOCK_REQUEST,
                                                              .text = LOCK_NAME,
                                                              .yes = m->requests_lock});
        if (!m->requests_lock)
                world_release_lock(w, machine_index(w, m));
}

void world_release_lock(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];
        const struct sim_group_state *h = &m->held[WORLD_LOCK_INDEX];

        if (h->exclusive && !h->starting && !h->stopping)
                machine_process_event(w, m,
                                      &(struct cluster_event){.type = CLUSTER_EV_EPOCH_ENDED,
                                                              .lock = world_lock_id(),
                                                              .epoch = h->epoch});
}

void world_request_lock(struct world *w, uint8_t node, bool wants)
{
        struct machine *m = &w->machine[node];

        if (!m->powered || m->requests_lock == wants)
                return;
        m->requests_lock = wants;
        machine_report_lock_request(w, m);
}

bool world_is_lock_settled(const struct world *w)
{
        uint8_t a = NODE_NONE, b;
        int holders = world_count_holders(w, WORLD_LOCK_INDEX, &a, &b);
        bool asked = false;

        if (!w->config.locks)
                return true;
        for (uint8_t i = 0; i < w->config.nodes; i++)
                asked |= w->machine[i].powered && w->machine[i].requests_lock;
        return holders == asked &&
               (!asked || (w->machine[a].requests_lock && !w->machine[a].held[WORLD_LOCK_INDEX].stopping));
}
