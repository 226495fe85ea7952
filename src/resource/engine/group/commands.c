/* Starts, stops and adopts a group at the request of the cluster state machine. */
#include "resource/engine/group/group_internal.h"

void group_run_start(struct group_run *g, struct engine_epoch epoch, enum engine_part part, bool probe)
{
        g->epoch = epoch;
        if (part == ENGINE_WARM && g->part == ENGINE_ALL && (group_is_rising(g) || g->state == GROUP_UP)) {
                if (g->state == GROUP_UP)
                        group_report(g, ENGINE_WARMED, "the whole group is already running");
                return; /* The whole group is already up or starting. */
        }
        g->part = part;
        g->probe = probe;
        g->owed = part == ENGINE_ALL ? ENGINE_STARTED : ENGINE_WARMED;
        if (part == ENGINE_ALL && group_migration_completes(g))
                return;
        if (probe && part == ENGINE_ALL)
                group_run_ask(g);
        switch (g->state) {
        case GROUP_IDLE:
                if (!g->ended)
                        g->restart_count = 0;
                g->ended = false;
                __attribute__((fallthrough));
        case GROUP_FREEZING:
        case GROUP_FROZEN:
        case GROUP_UP:
                g->whole = false;
                group_set_state(g, GROUP_STARTING);
                break;
        case GROUP_BROKEN: /* Try again, with the restart count reset. */
                g->whole = false;
                g->restart_count = 0;
                g->mend_from = 0;
                while (g->mend_from < g->count && g->resource[g->mend_from]->state == RESOURCE_STARTED)
                        g->mend_from++;
                group_set_state(g, GROUP_MENDING);
                break;
        case GROUP_LOOKING:
        case GROUP_STARTING:
        case GROUP_MENDING:
        case GROUP_PAUSED: break; /* The start in progress continues with the new `part`. */
        case GROUP_STOP_FAILED:   /* The failed stop must succeed before the group may start. */
                g->released = false;
                group_set_state(g, GROUP_STOPPING);
                g->again = true;
                break;
        case GROUP_PROBING:
        case GROUP_UNDOING:
        case GROUP_STOPPING: g->again = true; break;
        }
        group_step(g);
}

void group_run_stop(struct group_run *g)
{
        g->again = false;
        group_migration_cancel(g);
        if (g->state != GROUP_STOPPING) {
                g->released = false;
                g->whole = false;
                g->restart_count = g->ended ? g->restart_count : 0;
                g->mend_from = g->count;
                group_set_state(g, GROUP_STOPPING);
        }
        group_step(g);
}

void group_run_adopt(struct group_run *g, struct engine_epoch epoch)
{
        g->epoch = epoch;
        g->part = ENGINE_ALL;
        g->probe = false;
        g->owed = ENGINE_STARTED;
        g->whole = true;
        group_set_state(g, GROUP_LOOKING);
        g->stepping = true; /* Start all probes before acting on the first result. */
        for (size_t i = 0; i < g->count; i++) {
                g->resource[i]->epoch = epoch;
                resource_look(g->resource[i], false);
        }
        g->stepping = false;
        group_step(g);
}
