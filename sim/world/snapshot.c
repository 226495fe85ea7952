/* Snapshots of whole machines, as a hypervisor takes them (rule 55). */
#include "world/arbiter_model.h"
#include "world/database_internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct snapshot {
        struct machine machine;
        struct sim_database database[WORLD_GROUPS_MAX];
        max_align_t cluster[]; /* the memory of haven-core */
};

void world_take_snapshot(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];

        if (!m->snapshot)
                m->snapshot = malloc(sizeof(*m->snapshot) + cluster_size());
        assert(m->snapshot);
        m->snapshot->machine = *m;
        for (uint8_t g = 0; g < w->config.replicated; g++)
                m->snapshot->database[g] = w->databases[g].database[node];
}

void world_take_snapshot_with_memory(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];

        world_take_snapshot(w, node);
        memcpy(m->snapshot->cluster, m->cluster, cluster_size());
}

static void revert_database_files(struct sim_database *db, const struct sim_database *old)
{
        db->data = old->data;
        db->recorded_marker = old->recorded_marker;
        db->recorded_position = old->recorded_position;
        db->recorded_lineage = old->recorded_lineage;
        db->is_unproven = old->is_unproven;
        db->upstream_version = old->upstream_version;
        db->ended_epoch = old->is_primary ? old->epoch : old->ended_epoch;
        db->is_reverted = true;
}

void world_revert_machine(struct world *w, uint8_t node, bool deletes_state)
{
        struct machine *m = &w->machine[node];
        const struct machine *old = &m->snapshot->machine;

        world_power_off(w, node);
        m->disk = old->disk;
        if (deletes_state)
                m->disk = (struct cluster_state){.voted_for = NODE_NONE};
        m->state_valid = !deletes_state && old->state_valid;
        /* A lost boot count is replaced by a higher one from the clock. */
        m->boot = deletes_state ? m->boot : old->boot;
        for (uint8_t g = 0; g < w->config.replicated; g++)
                revert_database_files(&w->databases[g].database[node], &m->snapshot->database[g]);
}

void world_resume_snapshot(struct world *w, uint8_t node)
{
        struct machine *m = &w->machine[node];

        world_power_off(w, node);
        uint64_t incarnation = m->incarnation;
        *m = m->snapshot->machine;
        m->incarnation = incarnation;
        m->due = w->now;
        memcpy(m->cluster, m->snapshot->cluster, cluster_size());
        for (uint8_t g = 0; g < w->config.replicated; g++) {
                struct sim_database *db = &w->databases[g].database[node];
                uint32_t session = db->session;
                *db = m->snapshot->database[g];
                db->session = session;
                db->is_reverted = true;
        }
        sim_supervisor_update_deadline(w, m);
        if (m->saving) { /* The write that was in progress continues. */
                m->saving = false;
                machine_save_state(w, m);
        }
}

bool world_is_revert_noticeable(const struct world *w, uint8_t node)
{
        if (!w->machine[node].snapshot)
                return false;
        const struct history *old = &w->machine[node].snapshot->machine.disk.history;
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (i != node && history_mark_compare(w->machine[i].disk.history.peer[node].heard,
                                                      (struct history_mark){old->lineage, old->count}) <= 0)
                        return false;
        return w->config.nodes > 2 ||
               (w->config.arbiter == &arbiter_witness &&
                history_mark_compare(world_witness_mark(w, node),
                                     (struct history_mark){old->lineage, old->arbiter_count}) > 0);
}
