/* Groups that are in shared memory but not in the configuration. This happens if a group is removed from the
 * file while it is running, and haven-core then restarts. This node cannot stop a group that it has no
 * configuration for. It must not forget the group either, or the group would keep running here while other
 * nodes consider it stopped.
 *
 * While such a group is held, this node therefore accepts no more leases. When the current lease expires, the
 * supervisor releases all resources that are listed in shared memory, and ends this haven-core. The next
 * haven-core finds that the group is not held, and reports it as released, so that other nodes may start it
 * (rule 17). Sealed epochs stay sealed in case the group is configured again (rule 12). */
#include "cluster/cluster_internal.h"

#include <assert.h>

static bool runs(const struct cluster_tenure *t)
{
        return t->hold != HOLD_NONE && t->hold != HOLD_WARM;
}

void unnamed_keep(struct cluster *c, const struct cluster_tenure *t)
{
        if ((epoch_none(t->sealed) && !runs(t)) || c->unnamed_count == CLUSTER_GROUPS_MAX)
                return;
        c->unnamed[c->unnamed_count++] = *t;
        if (runs(t))
                note(c, NOTE_GROUP_BLOCKED, CODE_GROUP_NOT_CONFIGURED, "",
                     "a group that was removed from the configuration (internal ID %08x) still runs here. It cannot be stopped separately, so this node stops all of its groups. In the future, run 'haven stop GROUP' before you remove a group",
                     t->group);
}

void unnamed_resume(struct cluster *c, uint32_t group, struct tenure *t)
{
        for (uint8_t i = 0; i < c->unnamed_count; i++) {
                if (c->unnamed[i].group != group)
                        continue;
                *t = (struct tenure){.sealed = c->unnamed[i].sealed};
                c->unnamed[i] = c->unnamed[--c->unnamed_count];
                return;
        }
}

bool unnamed_runs(const struct cluster *c)
{
        for (uint8_t i = 0; i < c->unnamed_count; i++)
                if (runs(&c->unnamed[i]))
                        return true;
        return false;
}

void unnamed_promise(const struct cluster *c, struct cluster_promise *p)
{
        for (uint8_t i = 0; i < c->unnamed_count && p->tenure_count < CLUSTER_GROUPS_MAX; i++)
                p->tenure[p->tenure_count++] = c->unnamed[i];
}

void unnamed_say(const struct cluster *c, struct message *m)
{
        for (uint8_t i = 0; i < c->unnamed_count && m->hold_count < DOCUMENT_GROUPS_MAX; i++) {
                const struct cluster_tenure *t = &c->unnamed[i];
                m->hold[m->hold_count++] = (struct hold){.group = t->group,
                                                         .state = runs(t) ? HOLD_STOPPING : HOLD_NONE,
                                                         .epoch = runs(t) ? t->epoch : t->sealed,
                                                         .sealed = t->sealed,
                                                         .unfit = true};
        }
}
