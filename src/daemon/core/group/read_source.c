/* Determines this node's eligibility for groups that read another group's database (setting `reads`). The
 * node is eligible while its replica is readable and does not lag too much. The primary's node is used only
 * if no better node is available. */
#include "daemon/core/core.h"

#include "config/resource/replicas.h"
#include "resource/types/database/database.h"

#include <stdio.h>

/* Returns whether the local replica of the group `read` lags by no more than the `lag` setting of `g`. If the
 * replica was over the limit before (`was_far`), a stricter limit applies, to prevent flapping. The stricter
 * limit is halfway between `lag` and the lowest possible lag, which is the replica's configured delay, or
 * zero. */
static bool is_lag_acceptable(const struct core *core, const struct config_group *g, int read,
                              const struct data_observed_state *is, bool was_far)
{
        span delay = config_replica_for_node(config_replicated_resource(&core->config->group[read]),
                                             core->config->node[core->self].name)
                             .delay;
        int64_t limit = (was_far ? (g->lag.us + delay.us) / 2 : g->lag.us) / 1000;

        return is->role == DATA_ROLE_REPLICA && is->lag != DATA_LAG_UNKNOWN && is->lag <= limit;
}

static void update_reader_group_eligibility(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        int read = g->reads[0] ? config_find_group(core->config, g->reads) : -1;
        const struct replica_view *v = read < 0 ? NULL : engine_get_replica_view(core->engine, read);
        enum read_source was = core_health_get_read_source(core, group);
        char text[NAME_SIZE + 96];

        if (read < 0) {
                core_health_set_read_source(
                        core, group, READ_SOURCE_REPLICA,
                        "the group is no longer configured to read from a database replica");
        } else if (!v || !v->has_report) {
                /* The database has not reported its state yet, so this node is not eligible. An exception is
                 * a group that already runs here, because a restart of haven-core must not stop it. */
                if (!cluster_holds_group(core->cluster, g->id))
                        core_health_set_read_source(
                                core, group, READ_SOURCE_NONE,
                                "the group needs a readable local database replica (setting 'reads'), and the replica has not reported its state yet");
        } else if (v->status.role == DATA_ROLE_PRIMARY) {
                snprintf(text, sizeof(text),
                         "this node is the primary of %s, and the group prefers a replica (setting 'reads')",
                         g->reads);
                core_health_set_read_source(core, group, READ_SOURCE_PRIMARY, text);
        } else if (is_lag_acceptable(core, g, read, &v->status, was == READ_SOURCE_NONE)) {
                snprintf(text, sizeof(text), "the local replica of %s is readable", g->reads);
                core_health_set_read_source(core, group, READ_SOURCE_REPLICA, text);
        } else {
                snprintf(text, sizeof(text),
                         "the local replica of %s lags too far behind the primary (setting 'lag')", g->reads);
                core_health_set_read_source(core, group, READ_SOURCE_NONE, text);
        }
}

void core_update_read_sources(struct core *core)
{
        for (size_t g = 0; g < core->config->group_count; g++)
                update_reader_group_eligibility(core, (int)g);
}
