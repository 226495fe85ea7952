/* Checks that the simulated databases (database.c) lose no acknowledged write (invariant I6). The checks run
 * at each promotion, at each acknowledgment, and when a synchronous set is committed. */
#include "world/database_internal.h"

/* Checks the simulated databases against the rules for asynchronous replicas, never-promoted replicas and
 * strict mode (replication rules K9 to K11 in docs/internals/rules.md). */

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

/* Checks that an asynchronous or never-promoted replica becomes the primary only by an operator's command
 * (replication rule K10). `node` is being promoted, and `accepted` means that an operator has ordered
 * this. */
static void world_check_promotion(struct world *w, uint8_t node, bool accepted)
{
        w->manually_promoted |= (uint64_t)accepted << node;
        if (((w->config.asynchronous | w->config.never_promoted) & ~w->manually_promoted) >> node & 1 &&
            !w->used_default_replica_modes)
                world_record_node_violation(w, VIOLATION_NEEDLESS_MOVE,
                                            "a replica that is never promoted has been promoted", node,
                                            NODE_NONE);
}

/* Checks that in strict mode, no write is acknowledged without a synchronous replica (replication rule K11).
 * `node` is the primary, and `confirmed` is the mask of the replicas that have the write. */
static void world_check_strict_write(struct world *w, uint8_t node, uint64_t confirmed)
{
        uint64_t asynchronous = w->config.asynchronous & ~w->manually_promoted;

        if (w->config.strict && !(confirmed & ~asynchronous) && !w->used_default_replica_modes)
                world_record_node_violation(w, VIOLATION_LOST_WRITE,
                                            "a write is acknowledged without a replica in strict mode", node,
                                            NODE_NONE);
}

void sim_db_check_promotion(struct world *w, const struct sim_database *db)
{
        struct sim_database_group *all = db->all;

        world_check_promotion(w, db->node,
                              all->loss_accepted && db->applied.initial_data == INITIAL_DATA_CHOSEN);
        /* Ignore a promotion that was delayed until a newer primary had taken over. No replica confirms the
         * writes of the outdated primary, so it cannot acknowledge any. */
        if (epoch_compare(db->epoch, all->newest) < 0)
                return;
        all->newest = db->epoch;
        if (all->loss_accepted && db->applied.initial_data == INITIAL_DATA_CHOSEN) {
                all->last_acked = db->data.position;
                all->loss_accepted = false;
                /* Forget the committed synchronous set. Its version may compare as newer than those committed
                 * from now on, which would then never be recorded. */
                all->committed_set = (struct sync_set_version){0};
        } else if (all->any_acked && !timeline_contains(&all->history, db->data.position, all->last_acked)) {
                world_record_node_violation(w, VIOLATION_LOST_WRITE,
                                            "the primary lacks an acknowledged write", db->node, NODE_NONE);
        }
}

void sim_db_check_sync_set(struct world *w, const struct sim_database_group *all)
{
        for (uint64_t left = all->any_acked && !all->loss_accepted ? all->committed_set.nodes : 0; left;
             left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                const struct sim_database *db = &all->database[node];
                if (!db->is_reverted && sim_db_probe_data_state(db) == REPLICA_DATA_MARKED &&
                    !timeline_contains(&all->history, db->data.position, all->last_acked))
                        world_record_node_violation(w, VIOLATION_LOST_WRITE,
                                                    "a synchronous replica lacks an acknowledged write", node,
                                                    NODE_NONE);
        }
}

static void record_sync_set(struct world *w, struct sim_database_group *all, const struct document *d,
                            struct version committed)
{
        const struct assignment *a = document_find_group_const(d, world_group_id(all->group));
        struct sync_set_version newest = {d->version,
                                          a && a->initial_data == INITIAL_DATA_MARKED ? a->sync_set : 0};

        if (!version_equal(
                    all->set[(all->set_count + SYNC_SET_HISTORY_SIZE - 1) % SYNC_SET_HISTORY_SIZE].version,
                    d->version))
                all->set[all->set_count++ % SYNC_SET_HISTORY_SIZE] = newest;
        for (uint32_t i = 0;
             i < SYNC_SET_HISTORY_SIZE && version_compare(committed, all->committed_set.version) > 0; i++)
                if (version_equal(all->set[i].version, committed)) {
                        all->committed_set = all->set[i];
                        sim_db_check_sync_set(w, all);
                }
}

void sim_db_record_sync_sets(struct world *w, const struct document *d, struct version committed)
{
        for (uint8_t g = 0; g < w->config.replicated; g++)
                record_sync_set(w, &w->databases[g], d, committed);
}

void sim_db_acknowledge_write(struct world *w, struct sim_database *db, uint32_t at)
{
        struct sim_database_group *all = db->all;
        struct timeline_position write = {db->data.position.timeline, at};

        db->acknowledged = at;
        world_record_acked_write(w, all->group);
        world_check_strict_write(w, db->node, db->awaited);
        if (all->any_acked && timeline_contains(&all->history, all->last_acked, write))
                return;
        if (all->any_acked && !timeline_contains(&all->history, write, all->last_acked) &&
            !all->loss_accepted)
                world_record_node_violation(w, VIOLATION_LOST_WRITE, "conflicting writes were acknowledged",
                                            db->node, NODE_NONE);
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct sim_database *other = &all->database[i];
                if (other != db && other->is_primary && epoch_compare(other->epoch, db->epoch) > 0 &&
                    !timeline_contains(&all->history, other->data.position, write))
                        world_record_node_violation(
                                w, VIOLATION_LOST_WRITE,
                                "the new primary lacks a write that the former one acknowledged", db->node,
                                i);
        }
        all->any_acked = true;
        all->last_acked = write;
        sim_db_check_sync_set(w, all);
}
