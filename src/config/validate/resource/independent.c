/* Rejects independent resources without which their group must not run. Called by config_validate(). */
#include "config/validate/resource/independent.h"

#include "config/resource/ocf.h"
#include "config/resource_type.h"
#include "config/validate/resource/runs_in.h"

#include <string.h>

/* Returns why safety depends on the resource, or NULL. */
static const char *find_safety_role(const struct config_resource *r)
{
        const char *suffix = r->kind == RESOURCE_SERVICE ? strrchr(r->service.unit, '.') : NULL;

        if (suffix && strcmp(suffix, ".mount") == 0)
                return "it mounts a file system";
        if (r->kind != RESOURCE_OCF)
                return NULL;
        if (r->ocf.promotable)
                return "it replicates data (promotable = yes)";
        if (r->ocf.live_migration)
                return "it is migrated live";
        return config_ocf_protects_data(r->ocf.agent) ? "its agent manages or protects data" : NULL;
}

static void validate_resource(struct config_tree *t, const struct config_group *g,
                              const struct config_resource *r)
{
        const char *type = config_resource_type_name(r->kind), *role = find_safety_role(r);
        const char *setting = r->stopped ? "stopped" : "optional";

        if (role)
                config_error(t, r->place,
                             "%s %s: %s = yes is not allowed, because %s, and group %s must not run without "
                             "it; remove the setting",
                             type, r->name, setting, role, g->name);
        for (const struct config_resource *guest = r + 1; guest < g->resource + g->resource_count; guest++)
                if (config_resource_runs_in(guest, r) && !guest->stopped && (r->stopped || !guest->optional))
                        config_error(t, r->place,
                                     "%s %s: %s = yes is not allowed, because ocf %s runs in it; remove the "
                                     "setting, or add it to ocf %s too",
                                     type, r->name, setting, guest->name, guest->name);
}

void config_validate_independent_resources(struct config_tree *t, const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (size_t i = 0; i < g->resource_count; i++)
                        if (config_resource_is_independent(&g->resource[i]))
                                validate_resource(t, g, &g->resource[i]);
}
