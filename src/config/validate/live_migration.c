/* Rejects `live-migration` in groups that cannot be migrated while they run. Called by
 * config_validate_constraints(). */
#include "config/validate/live_migration.h"

#include "base/parse.h"

#include <string.h>

/* Returns the name of a group that prevents the live migration of `g`, or NULL. Such a group must start
 * before `g` (`after`), must run on the same node (`with`), and runs on only one node at a time. */
static const char *find_blocking_dependency(const struct config *c, const struct config_group *g)
{
        for (char *const *name = g->after; name && *name; name++) {
                int i = config_find_group(c, *name);
                if (i >= 0 && !c->group[i].everywhere &&
                    (text_is_listed(*name, g->with) || text_is_listed(g->name, c->group[i].with)))
                        return *name;
        }
        return NULL;
}

static void validate_migratable_resource(struct config_tree *t, const struct config *c,
                                         const struct config_group *g, const struct config_resource *r)
{
        const char *provider = find_blocking_dependency(c, g);

        if (config_as_ocf(r)->promotable || g->everywhere)
                config_error(
                        t, r->place,
                        "ocf %s: a resource that runs on all nodes cannot be migrated; remove 'live-migration' or '%s'",
                        r->name, config_as_ocf(r)->promotable ? "promotable" : "everywhere");
        else if (g->resource_count > 1)
                config_error(
                        t, r->place,
                        "ocf %s: live-migration = yes requires that group %s has no other resource; put the others in a separate group, and see haven-agents(5)",
                        r->name, g->name);
        else if (g->exclusive != EXCLUSIVE_DATA)
                config_error(
                        t, r->place,
                        "ocf %s: live-migration = yes requires exclusive = data; remove 'exclusive' from group %s",
                        r->name, g->name);
        else if (provider)
                config_error(
                        t, r->place,
                        "ocf %s cannot be migrated live, because it needs group %s, which runs on only one node at a time; give that group everywhere = yes, or remove 'live-migration'",
                        r->name, provider);
}

void config_validate_migration(struct config_tree *t, const struct config *c, const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (config_as_ocf(&g->resource[i])->live_migration)
                        validate_migratable_resource(t, c, g, &g->resource[i]);
}
