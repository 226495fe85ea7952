/* Simulates an operator's changes to a running cluster: the heartbeat timing, the list of members, and the
 * haven release on each node. */
#include "world/world_internal.h"

struct timing world_variant_timing(const struct world_config *c, uint32_t file)
{
        int64_t heartbeat = c->heartbeat.us, dead = c->dead.us;

        if (file & VARIANT_LONG_TIMEOUT)
                dead *= 4;
        /* Do not shorten an interval that is already short, because a real machine could not keep up. */
        if (file & VARIANT_FAST_TIMING && heartbeat > 50000) {
                heartbeat = heartbeat * 2 / 5;
                dead = dead * 2 / 5;
        }
        return timing_derive(span_us(heartbeat), span_us(dead));
}

void world_restart_with_release(struct world *w, uint8_t node, uint32_t release)
{
        world_set_next_haven_version(w, node, release);
        world_kill_core(w, node, span_ms(5 + world_random(w, 25)));
}

void world_upgrade_outdated_nodes(struct world *w)
{
        uint8_t maximum = 0;

        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (w->machine[i].core_up && cluster_document(w->machine[i].cluster)->feature_level > maximum)
                        maximum = cluster_document(w->machine[i].cluster)->feature_level;
        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (w->machine[i].core_up &&
                    w->settings[i][w->machine[i].settings_used].feature_level < maximum)
                        world_restart_with_release(
                                w, i, maximum > FEATURE_NEWEST ? (uint32_t)(maximum - FEATURE_NEWEST) : 0U);
}

bool world_is_timing_in_effect(const struct world *w, uint32_t file)
{
        struct timing wanted = world_variant_timing(&w->config, file);

        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct document_timing *t = &cluster_document(w->machine[i].cluster)->timing;
                if (w->machine[i].core_up &&
                    (t->heartbeat.us != wanted.heartbeat.us || t->dead.us != wanted.dead.us ||
                     t->lease_dead.us != wanted.dead.us))
                        return false;
        }
        return true;
}

uint8_t world_feature_level(const struct world *w)
{
        uint8_t minimum = UINT8_MAX;

        for (uint8_t i = 0; i < w->config.nodes; i++)
                if (w->machine[i].core_up && cluster_document(w->machine[i].cluster)->feature_level < minimum)
                        minimum = cluster_document(w->machine[i].cluster)->feature_level;
        return minimum;
}

uint64_t world_all_nodes(const struct world *w)
{
        return w->config.nodes == 64 ? UINT64_MAX : (1ULL << w->config.nodes) - 1;
}

uint64_t world_initial_members(const struct world *w)
{
        return w->config.founders ? w->config.founders : world_all_nodes(w);
}

void world_set_node_list(struct world *w, uint8_t node, uint64_t nodes)
{
        if (w->machine[node].configured_nodes == (nodes | 1ULL << node))
                return;
        world_record_partition_time(w);
        w->machine[node].configured_nodes = nodes | 1ULL << node;
        if (w->machine[node].core_up && !w->machine[node].paused)
                machine_kill_core(w, &w->machine[node], span_ms(5 + world_random(w, 25)));
}

void world_add_node(struct world *w, uint8_t node, uint64_t nodes)
{
        world_delete_state_file(w, node);
        w->machine[node].configured_nodes = nodes | 1ULL << node;
        world_power_on(w, node);
}

bool world_has_voters(const struct world *w, uint64_t nodes)
{
        for (uint8_t i = 0; i < w->config.nodes; i++) {
                const struct machine *m = &w->machine[i];
                if (!m->core_up || !(nodes & 1ULL << i))
                        continue;
                const struct document *d = cluster_document(m->cluster);
                if (d->voters != nodes || d->old_voters ||
                    !version_equal(cluster_committed_version(m->cluster), d->version))
                        return false;
        }
        return true;
}
