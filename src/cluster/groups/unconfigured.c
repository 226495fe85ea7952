/* Groups that are in shared memory but not in the configuration. This happens if a group is removed from the
 * file while it is running, and haven-core then restarts. This node cannot stop a group that it has no
 * configuration for. It must not forget the group either, or the group would keep running here while other
 * nodes consider it stopped.
 *
 * While such a group is held, this node therefore accepts no more leases. When the current lease expires, the
 * supervisor releases all resources that are listed in shared memory, and ends this haven-core. The next
 * haven-core finds that the group is not held, and reports it as released, so that other nodes may start it
 * (rule 17). The node remembers which epochs it must never start again, in case the group is configured again
 * (rule 12). */
#include "cluster/cluster_internal.h"

static bool is_running(const struct cluster_ownership *ownership)
{
        return ownership->state != OWNERSHIP_NONE && ownership->state != OWNERSHIP_WARM;
}

void unconfigured_add_group(struct cluster *c, const struct cluster_ownership *ownership)
{
        if ((epoch_is_none(ownership->sealed) && !is_running(ownership)) ||
            c->unconfigured_count == CLUSTER_GROUPS_MAX)
                return;
        c->unconfigured[c->unconfigured_count++] = *ownership;
        if (is_running(ownership))
                cluster_log(
                        c, EVENT_GROUP_BLOCKED, CODE_GROUP_NOT_CONFIGURED, "",
                        "a group that was removed from the configuration (internal ID %08x) still runs here. It cannot be stopped separately, so this node stops all of its groups. In the future, run 'haven stop GROUP' before you remove a group",
                        ownership->group);
}

void unconfigured_restore_group(struct cluster *c, uint32_t group, struct group_ownership *ownership)
{
        for (uint8_t i = 0; i < c->unconfigured_count; i++) {
                if (c->unconfigured[i].group != group)
                        continue;
                *ownership = (struct group_ownership){.sealed = c->unconfigured[i].sealed};
                c->unconfigured[i] = c->unconfigured[--c->unconfigured_count];
                return;
        }
}

bool unconfigured_is_any_group_running(const struct cluster *c)
{
        for (uint8_t i = 0; i < c->unconfigured_count; i++)
                if (is_running(&c->unconfigured[i]))
                        return true;
        return false;
}

void unconfigured_fill_shared_state(const struct cluster *c, struct cluster_shared_state *p)
{
        for (uint8_t i = 0; i < c->unconfigured_count && p->ownership_count < CLUSTER_GROUPS_MAX; i++)
                p->ownership[p->ownership_count++] = c->unconfigured[i];
}

void unconfigured_fill_message(const struct cluster *c, struct message *m)
{
        for (uint8_t i = 0; i < c->unconfigured_count && m->group_count < DOCUMENT_GROUPS_MAX; i++) {
                const struct cluster_ownership *t = &c->unconfigured[i];
                m->group[m->group_count++] =
                        (struct group_report){.group = t->group,
                                              .state = is_running(t) ? OWNERSHIP_STOPPING : OWNERSHIP_NONE,
                                              .epoch = is_running(t) ? t->epoch : t->sealed,
                                              .sealed = t->sealed,
                                              .degraded = true};
        }
}
