/* Checks during a reload that the new configuration is compatible with the cluster locks in use. The state
 * machine treats a lock like a group. Locks therefore count toward the limit on the number of groups, and the
 * name of a group must not have the same hash (ID) as the name of a lock. */
#include "daemon/core/core.h"

#include <stdio.h>

/* Returns the group that is defined last in the configuration files. The error about too many groups is
 * reported at that group's line. */
static const struct config_group *last_defined_group(const struct config *c)
{
        const struct config_group *last = &c->group[0];

        for (size_t i = 1; i < c->group_count; i++) {
                const struct config_location *at = &c->group[i].place, *end = &last->place;
                if (at->file > end->file || (at->file == end->file && at->line > end->line))
                        last = &c->group[i];
        }
        return last;
}

static void print_group_error(const struct config *c, const struct config_group *g, const char *text,
                              FILE *to)
{
        config_print_error(to, c->file[g->place.file], g->place.line, text);
}

/* Prints each lock with the node that holds it, for example "nightly (alpha), reports". */
static void print_locks(const struct core *core, FILE *to)
{
        const struct cluster_ownership *ownership = cluster_get_shared_state(core->cluster)->ownership;
        size_t first = core->config->group_count;

        fputs("locks: ", to);
        for (size_t i = first; i < cluster_group_count(core->cluster); i++) {
                struct cluster_lock_info lock;
                fprintf(to, "%s%s", i > first ? ", " : "", ownership[i].lock + 1);
                if (cluster_get_lock_info(core->cluster, (uint8_t)i, &lock) && lock.owner != NODE_NONE)
                        fprintf(to, " (%s)", core->config->node[lock.owner].name);
        }
        fputs("; 'haven unlock NAME' releases a lock\n", to);
}

static bool check_group_limit(const struct core *core, const struct config *fresh, size_t locks, FILE *to)
{
        size_t all = fresh->group_count + locks;
        char text[160];

        if (all <= GROUPS_MAX)
                return true;
        if (to) {
                snprintf(
                        text, sizeof(text),
                        "too many groups (by %zu): the number of groups plus the number of cluster locks in use must not exceed %d",
                        all - GROUPS_MAX, GROUPS_MAX);
                print_group_error(fresh, last_defined_group(fresh), text, to);
                print_locks(core, to);
        }
        return false;
}

static bool check_no_id_collision(const char *lock, uint32_t id, const struct config *fresh, FILE *to)
{
        char text[160];

        for (size_t g = 0; g < fresh->group_count; g++) {
                if (fresh->group[g].id != id)
                        continue;
                snprintf(
                        text, sizeof(text),
                        "the name of group %s has the same hash as the lock '%s', which is in use; rename the group",
                        fresh->group[g].name, lock);
                if (to)
                        print_group_error(fresh, &fresh->group[g], text, to);
                return false;
        }
        return true;
}

bool core_locks_allow_reload(const struct core *core, const struct config *fresh, FILE *to)
{
        const struct cluster_ownership *ownership = cluster_get_shared_state(core->cluster)->ownership;
        size_t first = core->config->group_count, end = cluster_group_count(core->cluster);
        bool fits = check_group_limit(core, fresh, end - first, to);

        for (size_t i = first; i < end; i++)
                fits &= check_no_id_collision(ownership[i].lock + 1, ownership[i].group, fresh, to);
        return fits;
}
