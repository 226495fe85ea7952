/* Statistics on failovers and switchovers: how often each group has moved to this node from another one, and
 * how long the outages lasted. Each node counts only the moves to itself, since the start of its
 * haven-core. */
#include "daemon/core/core.h"

#include <assert.h>
#include <stdlib.h>

struct group_failover_stats {
        uint32_t group; /* group ID */
        struct epoch epoch;
        uint8_t owner;
        instant started_at; /* start of the current move to this node; INSTANT_LONG_AGO: none */
        bool planned;       /* a switchover rather than a failover */
        struct view_failover_stats sum;
};

struct failover_stats {
        size_t count;
        struct group_failover_stats group[GROUPS_MAX];
};

static struct group_failover_stats *find_group_stats(const struct core *core, uint32_t id)
{
        struct failover_stats *t = core->failover_stats;

        for (size_t i = 0; t && i < t->count; i++)
                if (t->group[i].group == id)
                        return &t->group[i];
        return nullptr;
}

static void forget_removed_groups(struct failover_stats *stats, const struct config *config)
{
        for (size_t i = stats->count; i-- > 0;)
                if (core_group_index(config, stats->group[i].group) < 0)
                        stats->group[i] = stats->group[--stats->count];
}

/* Returns the group's failover statistics, and creates the entry if necessary. Returns NULL if there is no
 * memory for it. A new entry starts with the current owner, and does not count a failover for it, because the
 * previous owner is unknown. */
static struct group_failover_stats *find_or_add_group_stats(struct core *core, const struct assignment *a)
{
        struct group_failover_stats *g = find_group_stats(core, a->group);

        if (!core->failover_stats)
                core->failover_stats = calloc(1, sizeof(*core->failover_stats));
        if (g || !core->failover_stats)
                return g;
        forget_removed_groups(core->failover_stats, core->config);
        assert(core->failover_stats->count < GROUPS_MAX);
        g = &core->failover_stats->group[core->failover_stats->count++];
        *g = (struct group_failover_stats){.group = a->group, .epoch = a->epoch, .owner = a->owner};
        return g;
}

/* Records that the group has been reassigned, and starts to time the outage if the group is moving to this
 * node. After a failure, the outage is measured from the last message of the failed owner. */
static void record_new_assignment(const struct core *core, struct group_failover_stats *g,
                                  const struct assignment *a, instant now)
{
        bool from_other = g->owner != NODE_NONE && g->owner != core->self;
        instant heard = from_other ? cluster_get_peer_liveness(core->cluster, g->owner).heard : now;

        g->planned = a->from != NODE_NONE;
        g->started_at = a->owner != core->self || !from_other ? INSTANT_LONG_AGO
                        : g->planned || heard.us == 0         ? now
                                                              : heard;
        g->epoch = a->epoch;
        g->owner = a->owner;
}

static void record_failover_end(struct group_failover_stats *g, instant now)
{
        int64_t us = span_between(g->started_at, now).us;

        g->sum.last_us = us;
        g->sum.count[g->planned]++;
        g->sum.total_us[g->planned] += us;
        g->started_at = INSTANT_LONG_AGO;
}

void core_failover_stats_update(struct core *core)
{
        const struct document *d = cluster_document(core->cluster);
        instant now = instant_now();

        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct assignment *a = document_find_group_hinted(d, core->config->group[i].id, i);
                struct group_failover_stats *g =
                        a && !core->config->group[i].everywhere ? find_or_add_group_stats(core, a) : nullptr;
                if (!g)
                        continue;
                if (!epoch_equal(a->epoch, g->epoch))
                        record_new_assignment(core, g, a, now);
                if (g->started_at.us && core_group_state_on(core, i, core->self, now) == GROUP_STARTED)
                        record_failover_end(g, now);
        }
}

void core_failover_stats_view(const struct core *core, uint32_t group, struct view_failover_stats *ret_sum)
{
        const struct group_failover_stats *g = find_group_stats(core, group);

        if (g)
                *ret_sum = g->sum;
}

void core_failover_stats_close(struct core *core)
{
        free(core->failover_stats);
        core->failover_stats = nullptr;
}
