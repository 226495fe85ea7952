/* Records which nodes can have had the last primary of a promotable resource (rule 54). */
#include "cluster/groups/owner_history.h"

#include "cluster/cluster_internal.h"

uint64_t owner_history_recent_owners(const struct assignment *a)
{
        return epoch_equal(a->history.epoch, a->epoch) ? a->history.owners : OWNER_HISTORY_UNKNOWN;
}

/* Returns NULL unless the group has a promotable resource and has ever been assigned. */
static struct assignment *find_tracked_group(struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        struct assignment *a =
                group->promotable ? document_find_group(&c->state.document, group->id) : nullptr;

        return a && !epoch_is_none(a->epoch) ? a : nullptr;
}

static void set_history(struct cluster *c, struct assignment *a, struct epoch last_run, uint64_t owners)
{
        if (epoch_equal(a->history.epoch, a->epoch) && epoch_equal(a->history.last_run, last_run) &&
            a->history.owners == owners)
                return;
        document_edit(c);
        a->history = (struct owner_history){.epoch = a->epoch, .last_run = last_run, .owners = owners};
}

static bool has_owner_started(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        if (a->owner == NODE_NONE)
                return false;
        struct group_report report = cluster_group_report(c, a->owner, g);
        return report.state == OWNERSHIP_STARTED && epoch_equal(report.epoch, a->epoch);
}

void owner_history_record_runs(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                struct assignment *a = find_tracked_group(c, g);
                if (a && has_owner_started(c, g, a))
                        set_history(c, a, a->epoch, node_bit(a->owner));
                else if (a)
                        set_history(c, a, a->history.last_run, owner_history_recent_owners(a));
        }
}

void owner_history_record_assignments(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                struct assignment *a = find_tracked_group(c, g);
                if (a)
                        set_history(c, a, a->history.last_run,
                                    a->history.owners | (a->owner == NODE_NONE ? 0 : node_bit(a->owner)));
        }
}

void owner_history_forget(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                struct assignment *a = find_tracked_group(c, g);
                if (a)
                        a->history.owners = OWNER_HISTORY_UNKNOWN;
        }
}
