/* Restores the state of the groups when haven-core starts, from what the previous haven-core left in shared
 * memory. */
#include "cluster/cluster_internal.h"
#include "cluster/groups/migration.h"

static bool is_in_shared_state(const struct cluster *c, uint32_t group)
{
        for (uint8_t i = 0; i < c->shared.ownership_count; i++)
                if (c->shared.ownership[i].group == group)
                        return true;
        return false;
}

/* Continues from the shared memory state (rules 5 and 18): adopts the groups that were running, and completes
 * the stops that had begun. */
void ownership_adopt_groups(struct cluster *c)
{
        /* When this node reports that it does not hold a group, the other nodes conclude that nothing from an
         * earlier run of havend is left running either (rule 13). Leftover resources must therefore be
         * stopped before that report. The first haven-core whose configuration has the group does this. */
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (!is_in_shared_state(c, c->settings->group[g].id)) {
                        c->ownership[g] = ownership_initial_state(c, &c->settings->group[g]);
                        migration_resume(c, g, c->ownership[g].state);
                }
        for (uint8_t i = 0; i < c->shared.ownership_count; i++) {
                const struct cluster_ownership *was = &c->shared.ownership[i];
                if (was->lock[0] && !lock_restore(c, was))
                        continue;
                int g = cluster_group_index(c, was->group);
                if (g < 0) {
                        unconfigured_add_group(c, was);
                        continue;
                }
                struct group_ownership *t = &c->ownership[g];
                t->sealed = was->sealed;
                t->epoch = was->epoch;
                replication_restore_sync_set_request(c, (uint8_t)g, &was->sync_request);
                migration_resume(c, (uint8_t)g, was->state);
                switch (was->state) {
                case OWNERSHIP_NONE: break;
                case OWNERSHIP_STARTING:
                case OWNERSHIP_STARTED:
                case OWNERSHIP_FAILED:
                        t->state = OWNERSHIP_STARTING;
                        if (t->migration.may_arrive)
                                break;
                        t->adopted = true;
                        t->was_started = was->state == OWNERSHIP_STARTED;
                        cluster_add_action(c, ACTION_ADOPT, (uint8_t)g, t->epoch, false);
                        break;
                case OWNERSHIP_WARM:
                        t->state = OWNERSHIP_WARM;
                        cluster_add_action(c, ACTION_WARM, (uint8_t)g, t->epoch, false);
                        break;
                case OWNERSHIP_STOPPING:
                case OWNERSHIP_STOP_FAILED:
                        t->state = OWNERSHIP_STARTING;
                        ownership_stop_group(c, (uint8_t)g,
                                             "the stop had begun before haven-core was restarted");
                        break;
                }
        }
        ownership_check_lease_expiry(c);
}
