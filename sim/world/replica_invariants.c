/* Checks rules K9 to K11 of docs/rules.md for the simulated databases. */
#include "world/replica_invariants.h"

void replicas_check_wait(struct world *w, uint8_t node, uint64_t waits)
{
        uint64_t wrong =
                /* a former primary is exempt, because it leaves the set only gradually (K2) */
                waits & w->config.asynchronous & ~w->chosen;

        if (wrong && !w->was_plain)
                world_violate(w, VIOLATION_LOST, "commits wait for an asynchronous replica", node,
                              (uint8_t)__builtin_ctzll(wrong));
}

void replicas_check_promotion(struct world *w, uint8_t node, bool accepted)
{
        w->chosen |= (uint64_t)accepted << node;
        if (((w->config.asynchronous | w->config.never_promoted) & ~w->chosen) >> node & 1 && !w->was_plain)
                world_violate(w, VIOLATION_MOVED, "a replica that is never promoted has been promoted", node,
                              NODE_NONE);
}

void replicas_check_write(struct world *w, uint8_t node, uint64_t confirmed)
{
        if (w->config.strict && !(confirmed & ~w->config.asynchronous) && !w->was_plain)
                world_violate(w, VIOLATION_LOST, "a write is acknowledged without a replica in strict mode",
                              node, NODE_NONE);
}
