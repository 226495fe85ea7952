/* Statistics on failovers and switchovers: how often each group has moved to this node from another one, and
 * how long the outages lasted. Each node counts only its own takeovers, since the start of its haven-core. */
#include "daemon/core/core.h"

#include <stdlib.h>

struct taken {
        uint32_t group; /* group ID */
        struct epoch epoch;
        uint8_t owner;
        instant begun; /* start of the takeover in progress; INSTANT_LONG_AGO: none */
        bool planned;  /* a switchover rather than a failover */
        struct view_takeovers sum;
};

struct takeovers {
        size_t count;
        struct taken group[GROUPS_MAX];
};

static struct taken *find(const struct core *core, uint32_t id)
{
        struct takeovers *t = core->takeovers;

        for (size_t i = 0; t && i < t->count; i++)
                if (t->group[i].group == id)
                        return &t->group[i];
        return NULL;
}

/* Returns the group's entry, and creates it if necessary. Returns NULL if there is no room for it. A new
 * entry starts with the current assignment, which is not counted as a takeover because the previous owner is
 * unknown. */
static struct taken *find_or_add(struct core *core, const struct assignment *a)
{
        struct taken *g = find(core, a->group);

        if (!core->takeovers)
                core->takeovers = calloc(1, sizeof(*core->takeovers));
        if (g || !core->takeovers || core->takeovers->count == GROUPS_MAX)
                return g;
        g = &core->takeovers->group[core->takeovers->count++];
        *g = (struct taken){.group = a->group, .epoch = a->epoch, .owner = a->owner};
        return g;
}

/* Records a new assignment, and starts timing if the group is moving to this node. After a failure, the
 * outage is measured from the last message of the failed owner. */
static void begin(const struct core *core, struct taken *g, const struct assignment *a, instant now)
{
        bool from_other = g->owner != NODE_NONE && g->owner != core->self;
        instant heard = from_other ? cluster_sight(core->brain, g->owner).heard : now;

        g->planned = a->from != NODE_NONE;
        g->begun = a->owner != core->self || !from_other ? INSTANT_LONG_AGO
                   : g->planned || heard.us == 0         ? now
                                                         : heard;
        g->epoch = a->epoch;
        g->owner = a->owner;
}

static void end(struct taken *g, instant now)
{
        int64_t us = span_between(g->begun, now).us;

        g->sum.last_us = us;
        g->sum.count[g->planned]++;
        g->sum.total_us[g->planned] += us;
        g->begun = INSTANT_LONG_AGO;
}

void core_takeovers_turn(struct core *core)
{
        const struct document *d = cluster_document(core->brain);
        instant now = instant_now();

        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct assignment *a = document_group_at(d, core->config->group[i].id, i);
                struct taken *g = a && !core->config->group[i].everywhere ? find_or_add(core, a) : NULL;
                if (!g)
                        continue;
                if (!epoch_equal(a->epoch, g->epoch))
                        begin(core, g, a, now);
                if (g->begun.us &&
                    cluster_group_on(core->brain, (uint8_t)i, (uint8_t)core->self, now) == GROUP_STARTED)
                        end(g, now);
        }
}

void core_takeovers_view(const struct core *core, uint32_t group, struct view_takeovers *ret_sum)
{
        const struct taken *g = find(core, group);

        if (g)
                *ret_sum = g->sum;
}

void core_takeovers_close(struct core *core)
{
        free(core->takeovers);
        core->takeovers = NULL;
}
