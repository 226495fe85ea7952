/* Tells a group's storage from its services, so that a recovery restarts as little as possible (rule 52). */
#include "resource/engine/group/group_internal.h"

#include "config/resource/ocf.h"

#include <string.h>

/* Every node runs a copy of such data, so no other resource of the group can be below it. */
static bool is_replicated_by_haven(const struct resource *r)
{
        return resource_type_of(&r->config)->is_replicated || r->config.kind == RESOURCE_MIRROR;
}

/* The resources before a disk might provide it, so they cannot restart without it. */
static bool is_disk(const struct resource *r)
{
        const struct config_resource *c = &r->config;

        switch (c->kind) {
        case RESOURCE_FILESYSTEM:
        case RESOURCE_GLUSTER: return true;
        case RESOURCE_SERVICE: return strcmp(strrchr(c->service.unit, '.'), ".mount") == 0;
        case RESOURCE_OCF: return c->ocf.promotable || config_ocf_manages_disk(c->ocf.agent);
        default: return false;
        }
}

/* Such a server is storage for the services after it, and is otherwise the group's service. */
static bool is_ocf_data_server(const struct resource *r)
{
        return r->config.kind == RESOURCE_OCF && config_ocf_is_data_server(r->config.ocf.agent);
}

bool resource_outlasts_restarts(const struct resource *r)
{
        return r->ops == &resource_ops_address || config_ocf_is_address(&r->config) ||
               is_replicated_by_haven(r);
}

size_t group_find_first_service(const struct resource_group *g)
{
        size_t first = g->count;

        for (size_t i = g->count; i-- > 0;) {
                const struct resource *r = g->resource[i];
                if (is_disk(r) || (first < g->count && is_ocf_data_server(r)))
                        break;
                if (!resource_outlasts_restarts(r))
                        first = i;
        }
        return first;
}

bool group_runs_storage_before(const struct resource_group *g, size_t index)
{
        for (size_t i = 0; i < index; i++) {
                const struct resource *r = g->resource[i];
                if (r->state == RESOURCE_STARTED &&
                    (is_replicated_by_haven(r) || is_disk(r) || is_ocf_data_server(r)))
                        return true;
        }
        return false;
}
