/* The group operations that are simply passed on to each resource, and queries about a group. */
#include "resource/engine/group/group_internal.h"

static void lease(struct resource *r)
{
        /* An address is already on its interface while its start waits for a cloud provider. */
        bool holds = r->state == RESOURCE_STARTED ||
                     (r->state == RESOURCE_STARTING &&
                      config_as_address(&r->config)->provider.kind != PROVIDER_NONE);

        if (r->kind->lease && holds)
                r->kind->lease(r);
}

void group_run_lease(struct group_run *g)
{
        for (size_t i = 0; i < g->count; i++)
                lease(g->resource[i]);
        for (size_t i = 0; i < g->leaving_count; i++)
                if (!g->leaving[i].kept)
                        lease(g->leaving[i].resource);
}

static void lapse(struct resource *r)
{
        if (r->kind->lapse)
                r->kind->lapse(r);
}

void group_run_lapse(struct group_run *g)
{
        for (size_t i = 0; i < g->count; i++)
                lapse(g->resource[i]);
        for (size_t i = 0; i < g->leaving_count; i++)
                if (!g->leaving[i].kept)
                        lapse(g->leaving[i].resource);
}

void group_run_ask(struct group_run *g)
{
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->kind->prepare)
                        g->resource[i]->kind->prepare(g->resource[i]);
}

void group_run_ask_no_more(struct group_run *g)
{
        for (size_t i = 0; i < g->count; i++) {
                struct address *a = resource_address(g->resource[i]);
                if (a)
                        address_ask_no_more(a);
        }
}

void group_run_announce(struct group_run *g)
{
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->kind->announce && g->resource[i]->state == RESOURCE_STARTED)
                        g->resource[i]->kind->announce(g->resource[i]);
}

/* Calls the `ready` operation of each resource that has one. This function runs at every heartbeat, and a
 * group can have a thousand addresses. If no resource has the operation, `never_ready` records that fact so
 * that later calls skip the loop. */
void group_run_ready(struct group_run *g, bool ready, bool held)
{
        if (g->never_ready)
                return;
        g->never_ready = true;
        for (size_t i = 0; i < g->count; i++) {
                if (!g->resource[i]->kind->ready)
                        continue;
                g->never_ready = false;
                g->resource[i]->kind->ready(g->resource[i], ready, held);
        }
}

void group_run_withdraw(struct group_run *g)
{
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->kind->withdraw)
                        g->resource[i]->kind->withdraw(g->resource[i]);
}

void group_run_follow(struct group_run *g, int owner, struct engine_epoch epoch, bool planned)
{
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->kind->follow)
                        g->resource[i]->kind->follow(g->resource[i], owner, epoch, planned);
}

bool group_catches_up(struct group_run *g)
{
        bool any = false;

        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->kind->catches_up)
                        any |= g->resource[i]->kind->catches_up(g->resource[i], g->epoch);
        return any;
}

/* Returns true if a resource other than the replicated data, and thus a user of that data, is being
 * stopped. */
static bool closes(const struct group_run *g)
{
        for (size_t i = 0; i < g->count; i++)
                if (!g->resource[i]->kind->copies && g->resource[i]->state == RESOURCE_STOPPING)
                        return true;
        return false;
}

void group_run_copies(struct group_run *g, const struct cluster_copies *wish, bool rests)
{
        if (!wish && group_in_maintenance(g))
                /* A reload has removed this node from the group. Its replica must not be shut down until
                 * maintenance has ended. */
                return;
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->kind->copies)
                        g->resource[i]->kind->copies(g->resource[i], wish, rests, closes(g));
}

bool group_run_is_stopping(const struct group_run *g)
{
        /* Do not count a stop that has already failed. It is retried indefinitely, and a shutdown that waited
         * for it would never end. */
        if (g->stop_has_failed)
                return false;
        for (size_t i = 0; i < g->leaving_count; i++)
                if (g->leaving[i].resource->state == RESOURCE_STOPPING)
                        return true;
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->state == RESOURCE_STOPPING)
                        return true;
        return group_migration_delays_shutdown(g);
}

const char *group_run_name(const struct group_run *g)
{
        return g->name;
}

struct engine_epoch group_run_epoch(const struct group_run *g)
{
        return g->epoch;
}

bool group_run_is_outdated(const struct group_run *g)
{
        return g->later;
}

size_t group_run_count(const struct group_run *g)
{
        return g->count;
}

const struct resource *group_run_resource(const struct group_run *g, size_t i)
{
        return g->resource[i];
}

bool group_run_restarting(const struct group_run *g)
{
        return g->whole && (g->recovering || g->reloading);
}
