/* Injects faults that end by themselves (disturbance.h). */
#include "disturbance.h"

#include "world/arbiter_model.h"

static void set_network(struct world *w, enum disturbance kind, uint8_t node, bool down)
{
        const struct arbiter_model *arbiter = w->config.arbiter;

        if (kind == DISTURB_BLACKOUT || kind == DISTURB_CABLES) {
                world_isolate(w, node, down);
                world_hide(w, node, down);
                if (arbiter == &arbiter_witness || arbiter == &arbiter_etcd || arbiter == &arbiter_ping)
                        world_arbiter_cut(w, node, down);
        }
        for (uint8_t g = 0; (kind == DISTURB_CARRIER || kind == DISTURB_CABLES) && g < w->config.groups; g++)
                world_unable(w, node, g, down);
}

void disturbance_run(struct world *w, enum disturbance kind, uint64_t nodes, span length)
{
        for (uint64_t left = nodes; left; left &= left - 1)
                if (kind == DISTURB_PAUSE)
                        world_pause_machine(w, (uint8_t)__builtin_ctzll(left), length);
                else
                        set_network(w, kind, (uint8_t)__builtin_ctzll(left), true);
        world_run(w, length);
        for (uint64_t left = nodes; left; left &= left - 1)
                set_network(w, kind, (uint8_t)__builtin_ctzll(left), false);
}
