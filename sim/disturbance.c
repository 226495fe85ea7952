/* Injects faults that end by themselves (disturbance.h). */
#include "disturbance.h"

#include "world/arbiter_model.h"

static void set_network_down(struct world *w, enum disturbance_type kind, uint8_t node, bool down)
{
        const struct arbiter_model *arbiter = w->config.arbiter;

        if (kind == DISTURB_BLACKOUT || kind == DISTURB_CABLES) {
                world_isolate_node(w, node, down);
                world_hide_from_clients(w, node, down);
                if (arbiter == &arbiter_witness || arbiter == &arbiter_etcd || arbiter == &arbiter_ping)
                        world_cut_arbiter_link(w, node, down);
        }
        for (uint8_t g = 0; (kind == DISTURB_CARRIER || kind == DISTURB_CABLES) && g < w->config.groups; g++)
                world_set_prerequisite_missing(w, node, g, down);
}

void disturbance_run(struct world *w, enum disturbance_type kind, uint64_t nodes, span length)
{
        for (uint64_t left = nodes; left; left &= left - 1)
                if (kind == DISTURB_PAUSE)
                        world_pause_machine(w, (uint8_t)__builtin_ctzll(left), length);
                else
                        set_network_down(w, kind, (uint8_t)__builtin_ctzll(left), true);
        world_run(w, length);
        for (uint64_t left = nodes; left; left &= left - 1)
                set_network_down(w, kind, (uint8_t)__builtin_ctzll(left), false);
}
