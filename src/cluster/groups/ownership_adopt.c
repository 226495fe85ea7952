/* Restores the state of the groups when haven-core starts, from what the previous haven-core left in shared
 * memory. */
#include "cluster/cluster_internal.h"
#include "cluster/groups/migration.h"

static bool known_to_this_boot(const struct cluster *c, uint32_t group)
{
        for (uint8_t i = 0; i < c->promise.tenure_count; i++)
                if (c->promise.tenure[i].group == group)
                        return true;
        return false;
}

/* Continues from the shared memory state (rules 5 and 18): adopts the groups that were running, and completes
 * the stops that had begun. */
void tenure_adopt(struct cluster *c)
{
        /* When this boot reports that it does not hold a group, the other nodes conclude that earlier boots
         * have released the group too (rule 13). Leftover resources must therefore be stopped before that
         * report. The first haven-core whose configuration has the group does this. */
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (!known_to_this_boot(c, c->settings->group[g].id)) {
                        c->tenure[g] = tenure_unknown(c, &c->settings->group[g]);
                        migration_resume(c, g, c->tenure[g].hold);
                }
        for (uint8_t i = 0; i < c->promise.tenure_count; i++) {
                const struct cluster_tenure *was = &c->promise.tenure[i];
                if (was->lock[0] && !lock_resume(c, was))
                        continue;
                int g = group_index(c, was->group);
                if (g < 0) {
                        unnamed_keep(c, was);
                        continue;
                }
                struct tenure *t = &c->tenure[g];
                t->sealed = was->sealed;
                t->epoch = was->epoch;
                copies_resume(c, (uint8_t)g, &was->copies);
                migration_resume(c, (uint8_t)g, was->hold);
                switch (was->hold) {
                case HOLD_NONE: break;
                case HOLD_STARTING:
                case HOLD_STARTED:
                case HOLD_FAILED:
                        t->hold = HOLD_STARTING;
                        if (t->migration.expects)
                                break;
                        t->adopted = true;
                        t->goes_on = was->hold == HOLD_STARTED;
                        act(c, ACTION_ADOPT, (uint8_t)g, t->epoch, false);
                        break;
                case HOLD_WARM:
                        t->hold = HOLD_WARM;
                        act(c, ACTION_WARM, (uint8_t)g, t->epoch, false);
                        break;
                case HOLD_STOPPING:
                case HOLD_STUCK:
                        t->hold = HOLD_STARTING;
                        tenure_stop(c, (uint8_t)g, "the stop had begun before haven-core was restarted");
                        break;
                }
        }
        lease_expire(c);
}
