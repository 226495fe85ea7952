/* An OCF resource may run in an earlier resource of its group, its host: a container runs in the Docker daemon. Its agent
 * then fails whenever the host is not running. That error proves nothing. The proof that the resource is stopped is the
 * confirmed stop of its host, together with the administrator's statement (runs-in) that it cannot outlive the host. */
#include "resource/group_inside.h"

#include "config/judge_runs_in.h"

/* During a reload, a resource of the same name may be another one than that in which `r` was started. */
static struct resource *host_of(const struct group_run *g, const struct resource *r)
{
        for (size_t i = 0; i < g->leaving_count; i++)
                if (config_runs_in(&r->config, &g->leaving[i].resource->config))
                        return g->leaving[i].resource;
        for (size_t i = 0; i < g->count && g->resource[i] != r; i++)
                if (config_runs_in(&r->config, &g->resource[i]->config))
                        return g->resource[i];
        return NULL;
}

bool group_host_step(struct group_run *g, struct resource *r, bool *ret_more)
{
        struct resource *host = host_of(g, r);

        *ret_more = false;
        if (!host)
                return false;
        if (host->state == RESOURCE_LOOKING || host->state == RESOURCE_STOPPING)
                return true;
        if (host->state == RESOURCE_UNKNOWN && !host->unclear) {
                resource_look(host, true);
                *ret_more = true;
                return true;
        }
        /* The agent gets the first chance to stop a resource whose host has failed, but may still answer. */
        if (host->state == RESOURCE_FAILED && r->state == RESOURCE_STOP_FAILED) {
                *ret_more = group_stop_one(g, host);
                return true;
        }
        r->host_is_stopped = host->state == RESOURCE_STOPPED && !host->stray;
        return false;
}

bool group_host_takes_over_stop(const struct group_run *g, const struct resource *r)
{
        const struct resource *host = host_of(g, r);

        return host && host->state == RESOURCE_FAILED;
}
