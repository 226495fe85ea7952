/* Decides which groups and resources can be frozen (freeze.h). */
#include "config/resource/freeze.h"

#include "base/parse.h"
#include "base/text.h"

/* A timer or a path unit has no process, and starts again at once. */
enum freeze_method config_freeze_method(const struct config_resource *r)
{
        bool is_trigger = r->kind == RESOURCE_SERVICE && (text_ends_with(r->service.unit, ".timer") ||
                                                          text_ends_with(r->service.unit, ".path"));

        return is_trigger ? FREEZE_BY_STOP : resource_type_of(r)->freeze;
}

/* Returns why the group as a whole cannot be frozen, or NULL. The caller checks the types of the individual
 * resources. */
static const char *find_group_freeze_blocker(const struct config_group *g)
{
        bool has_address = false, has_server = config_replicated_resource(g) != nullptr;

        for (size_t i = 0; i < g->resource_count; i++) {
                has_address |= g->resource[i].kind == RESOURCE_ADDRESS;
                has_server |= config_freeze_method(&g->resource[i]) == FREEZE_BY_CGROUP;
        }
        if (g->freeze_timeout.us == 0)
                return "it has freeze-timeout = 0s";
        if (g->everywhere)
                return "it runs on all of its nodes (everywhere = yes)";
        if (g->exclusive == EXCLUSIVE_DATA)
                return "it has exclusive = data";
        /* Without a virtual IP, clients connect to the node's own address. They would wait for a frozen
         * server instead of being refused and trying the next node. */
        if (!has_address)
                return "it has no virtual IP";
        return has_server ? nullptr : "it has no service, process or database";
}

bool config_find_freeze_blocker(const struct config_group *g, char *text, size_t size)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (config_freeze_method(&g->resource[i]) == FREEZE_IMPOSSIBLE) {
                        text_format(text, size, "its resource %s is of type %s", g->resource[i].name,
                                    config_resource_type_name(g->resource[i].kind));
                        return true;
                }
        const char *why = find_group_freeze_blocker(g);
        text_copy(text, size, why ? why : "");
        return why != nullptr;
}

bool config_group_can_freeze(const struct config_group *g)
{
        char why[256];

        return !config_find_freeze_blocker(g, why, sizeof(why));
}

bool config_has_custom_freeze_timeout(const struct config_group *g)
{
        return g->freeze_timeout.us != 0 && g->freeze_timeout.us != FREEZE_TIMEOUT_DEFAULT.us;
}

bool config_relies_on_freezing(const struct config_group *g)
{
        return config_has_custom_freeze_timeout(g) ||
               (g->freeze_timeout.us != 0 && g->policy.failover_delay.us != 0);
}

bool config_resource_is_unresumable(const struct config_resource *r)
{
        return (r->kind == RESOURCE_PROCESS && !r->process.resumable) ||
               (r->kind == RESOURCE_SERVICE && !r->service.resumable);
}

bool config_group_is_unresumable(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (config_resource_is_unresumable(&g->resource[i]))
                        return true;
        return false;
}
