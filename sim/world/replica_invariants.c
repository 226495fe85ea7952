/* Checks the simulated databases against the rules for asynchronous replicas, never-promoted replicas and
 * strict mode (replication rules K9 to K11 in docs/internals/rules.md). */
#include "world/replica_invariants.h"

void world_check_awaited_replicas(struct world *w, uint8_t node, uint64_t waits)
{
        uint64_t wrong =
                /* A node that an operator once promoted is exempt. It stays in the synchronous set until its
                 * removal is committed (replication rule K2). */
                waits & w->config.asynchronous & ~w->manually_promoted;

        if (wrong && !w->used_default_replica_modes)
                world_record_node_violation(w, VIOLATION_LOST_WRITE,
                                            "commits wait for an asynchronous replica", node,
                                            (uint8_t)__builtin_ctzll(wrong));
}

void world_check_promotion(struct world *w, uint8_t node, bool accepted)
{
        w->manually_promoted |= (uint64_t)accepted << node;
        if (((w->config.asynchronous | w->config.never_promoted) & ~w->manually_promoted) >> node & 1 &&
            !w->used_default_replica_modes)
                world_record_node_violation(w, VIOLATION_NEEDLESS_MOVE,
                                            "a replica that is never promoted has been promoted", node,
                                            NODE_NONE);
}

void world_check_strict_write(struct world *w, uint8_t node, uint64_t confirmed)
{
        uint64_t asynchronous = w->config.asynchronous & ~w->manually_promoted;

        if (w->config.strict && !(confirmed & ~asynchronous) && !w->used_default_replica_modes)
                world_record_node_violation(w, VIOLATION_LOST_WRITE,
                                            "a write is acknowledged without a replica in strict mode", node,
                                            NODE_NONE);
}
