/* Starts, stops and adopts a group at the request of the cluster state machine. */
#include "resource/engine/group/group_internal.h"

void resource_group_start(struct resource_group *g, struct engine_epoch epoch, enum engine_start_scope part,
                          bool probe)
{
        g->epoch = epoch;
        if (part == ENGINE_START_WARM && g->start_scope == ENGINE_START_ALL &&
            (group_is_coming_up(g) || g->state == GROUP_UP)) {
                if (g->state == GROUP_UP)
                        group_send_report(g, ENGINE_WARM_STARTED, "the whole group is already running");
                return; /* The whole group is already up or starting. */
        }
        g->start_scope = part;
        g->lease_expired = false;
        g->probe_addresses = probe;
        g->pending_report = part == ENGINE_START_ALL ? ENGINE_STARTED : ENGINE_WARM_STARTED;
        if (part == ENGINE_START_ALL && group_migration_complete(g))
                return;
        if (probe && part == ENGINE_START_ALL)
                resource_group_prepare_start(g);
        switch (g->state) {
        case GROUP_IDLE:
                if (!g->lost_primary)
                        g->restart_count = 0;
                g->lost_primary = false;
                __attribute__((fallthrough));
        case GROUP_FREEZING:
        case GROUP_FROZEN:
        case GROUP_UP:
                g->was_fully_started = false;
                group_set_state(g, GROUP_STARTING);
                break;
        case GROUP_RECOVERY_FAILED: /* Try again, with the restart count reset. */
                g->was_fully_started = false;
                g->restart_count = 0;
                g->recover_from = group_first_missing_resource(g);
                group_set_state(g, GROUP_RECOVERING);
                break;
        case GROUP_ADOPTING:
        case GROUP_STARTING:
        case GROUP_RECOVERING:
        /* The start in progress continues, with the `start_scope` that was just set. */
        case GROUP_RESTART_BACKOFF: break;
        case GROUP_STOP_FAILED: /* The failed stop must succeed before the group may start. */
                g->released = false;
                group_set_state(g, GROUP_STOPPING);
                g->start_after_stop = true;
                break;
        case GROUP_PROBING:
        case GROUP_ROLLING_BACK:
        case GROUP_STOPPING: g->start_after_stop = true; break;
        }
        group_run_state_machine(g);
}

void resource_group_stop(struct resource_group *g)
{
        g->start_after_stop = false;
        group_migration_cancel(g);
        if (g->state != GROUP_STOPPING) {
                g->released = false;
                g->was_fully_started = false;
                g->restart_count = g->lost_primary ? g->restart_count : 0;
                g->recover_from = g->count;
                group_set_state(g, GROUP_STOPPING);
        }
        group_run_state_machine(g);
}

void resource_group_adopt(struct resource_group *g, struct engine_epoch epoch)
{
        g->epoch = epoch;
        g->start_scope = ENGINE_START_ALL;
        g->probe_addresses = g->lease_expired = false;
        g->pending_report = ENGINE_STARTED;
        g->was_fully_started = true;
        group_set_state(g, GROUP_ADOPTING);
        g->stepping = true; /* Start all probes before acting on the first result. */
        for (size_t i = 0; i < g->count; i++) {
                g->resource[i]->epoch = epoch;
                resource_probe(g->resource[i], false);
        }
        g->stepping = false;
        group_run_state_machine(g);
}
