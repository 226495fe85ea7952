/* Converts the configuration into the settings of the cluster state machine (struct cluster_settings). */
#include "daemon/core/core.h"

#include "config/cluster_settings.h"

#include <string.h>

static void add_fence_settings(const struct config_fence *f, struct cluster_settings *s)
{
        for (size_t i = 0; i < f->node_count; i++) {
                s->fenceable |= 1ULL << f->node[i];
                s->unfencing |= (uint64_t)f->unfence << f->node[i];
                s->fence_delay[f->node[i]] = span_max(s->fence_delay[f->node[i]], f->delay);
        }
}

void core_build_cluster_settings(const struct config *config, int self, struct cluster_settings *ret_settings)
{
        struct cluster_settings *s = ret_settings;

        memset(s, 0, sizeof(*s));
        s->self = (uint8_t)self;
        config_to_cluster_settings(config, s);
        s->link_count = (uint8_t)config->link_count;
        for (size_t i = 0; i < config->link_count; i++)
                if (config->link[i].type == LINK_SERIAL || config->link[i].type == LINK_DISK)
                        s->slow_links |= (uint8_t)(1U << i);
        s->timing = timing_derive(config->heartbeat, config->dead);
        s->tuning_round = config->auto_tuning || config->timing_unset ? TUNING_SAMPLE_INTERVAL : SPAN_ZERO;
        s->tuning_by_default = config->timing_unset;
        s->tuning_min_dead = config_min_failure_timeout(config);
        s->tuning_min_is_set = config->dead_least.us > 0;
        s->warn = config->warn;
        s->start_wait = config->start_wait;
        s->ungated_wait = config->ungated_wait;
        s->members = config->members_digest;
        s->config = config->digest;
        s->arbiter_id = config->arbiter_digest;
        s->arbiter = config->arbiter.type == ARBITER_MAJORITY         ? CLUSTER_ARBITER_ABSENT
                     : config_arbiter_is_strong(config->arbiter.type) ? CLUSTER_ARBITER_STRONG
                                                                      : CLUSTER_ARBITER_WEAK;
        s->arbiter_stateless = config->arbiter.type == ARBITER_FENCE;
        if (config->arbiter.type == ARBITER_DISK)
                s->arbiter_dead = config_disk_lease_time(config);
        for (size_t i = 0; i < config->fence_count; i++)
                add_fence_settings(&config->fence[i], s);
}
