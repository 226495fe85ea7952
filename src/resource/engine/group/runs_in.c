/* Stops OCF resources that run inside an earlier resource of their group, their host. For example, a
 * container runs in the Docker daemon. The agent of such a resource fails whenever the host is not running,
 * and that error proves nothing. Instead, the resource counts as stopped if its host is confirmed stopped,
 * because the setting `runs-in` declares that the resource cannot outlive the host. */
#include "resource/engine/group/group_internal.h"

#include "config/validate/validate.h"

/* Returns the resource in which `r` runs (its host), or NULL if there is none. During a reload, the resources
 * that are being removed are searched first. If the reload replaces the host, `r` is running in the old host,
 * not in the new resource of the same name. */
static struct resource *find_host_resource(const struct resource_group *g, const struct resource *r)
{
        for (size_t i = 0; i < g->stop_queue_count; i++)
                if (config_resource_runs_in(&r->config, &g->stop_queue[i].resource->config))
                        return g->stop_queue[i].resource;
        for (size_t i = 0; i < g->count && g->resource[i] != r; i++)
                if (config_resource_runs_in(&r->config, &g->resource[i]->config))
                        return g->resource[i];
        return NULL;
}

bool group_prepare_nested_resource_stop(struct resource_group *g, struct resource *r, bool *ret_more)
{
        struct resource *host = find_host_resource(g, r);

        *ret_more = false;
        if (!host)
                return false;
        if (host->state == RESOURCE_PROBING || host->state == RESOURCE_STOPPING)
                return true;
        if (host->state == RESOURCE_UNKNOWN && !host->probe_failed) {
                resource_probe(host, true);
                *ret_more = true;
                return true;
        }
        /* `host` is the resource in which `r` runs. Even a failed host might still respond, so the normal
         * stop of `r` is tried first. If that stop has failed too, stop the host. */
        if (host->state == RESOURCE_FAILED && r->state == RESOURCE_STOP_FAILED) {
                *ret_more = group_stop_resource(g, host);
                return true;
        }
        r->host_is_stopped = host->state == RESOURCE_STOPPED && !host->stray;
        return false;
}

bool group_has_host_resource_failed(const struct resource_group *g, const struct resource *r)
{
        const struct resource *host = find_host_resource(g, r);

        return host && host->state == RESOURCE_FAILED;
}
