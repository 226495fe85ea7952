/* Simulates node failures by running the cluster's placement code (cluster/placement/placement.h) on a model of the
 * cluster. */
#include "tools/cli/failure_simulation.h"

#include "cluster/groups/maintenance.h"

#include <string.h>

/* Maximum number of placement rounds. Placement is repeated until nothing moves, because each move can free
 * capacity for another. */
#define TURNS_MAX 64

struct play {
        const struct cluster_settings *settings;
        struct document document;
        uint64_t failed; /* bit i: node i has failed */
        uint64_t runs[CLUSTER_GROUPS_MAX];
};

static void play_init(struct play *p, const struct cluster_settings *settings)
{
        memset(p, 0, sizeof(*p));
        p->settings = settings;
        for (uint8_t g = 0; g < settings->group_count; g++)
                maintenance_add_group(&p->document, &settings->group[g]);
}

static enum place place_of(const struct play *p, uint8_t g, uint8_t node)
{
        const struct cluster_group *group = &p->settings->group[g];

        if (p->failed & 1ULL << node)
                return PLACE_OFFLINE;
        if (p->settings->initial_standby & 1ULL << node)
                return PLACE_STANDBY;
        if (group->never_promoted & 1ULL << node)
                return PLACE_RESERVED;
        return memchr(group->node, node, group->node_count) ? PLACE_FIT : PLACE_ELSEWHERE;
}

static void ask(const struct play *p, struct placement_query *q)
{
        q->settings = p->settings;
        q->document = &p->document;
        memset(q->penalty, 0, sizeof(q->penalty));
        for (uint8_t g = 0; g < p->settings->group_count; g++) {
                q->settled[g] = UINT64_MAX;
                for (uint8_t i = 0; i < p->settings->node_count; i++)
                        q->place[g][i] = (uint8_t)place_of(p, g, i);
        }
}

static bool carry_out(struct play *p, const struct placement *to)
{
        bool moved = false;

        for (uint8_t g = 0; g < p->settings->group_count; g++) {
                struct assignment *a = document_group(&p->document, p->settings->group[g].id);
                moved |= a->owner != to[g].to;
                a->owner = to[g].to;
        }
        return moved;
}

/* Returns true if the remaining nodes and the arbiter form a majority. */
static bool has_quorum(const struct play *p)
{
        unsigned votes = p->settings->node_count, left = votes - (unsigned)__builtin_popcountll(p->failed);
        unsigned arbiter = p->settings->arbiter != CLUSTER_ARBITER_ABSENT;

        return left > 0 && left + arbiter >= (votes + arbiter) / 2 + 1;
}

/* Returns the nodes that run the `everywhere` group `g`, as a bit mask. Instances on surviving nodes keep
 * running. Further instances are started on other nodes, in the order of the group's node list. If the group
 * limits its number of instances, a new one is started only up to that limit, and only with quorum. */
static uint64_t instances_of(const struct play *p, uint8_t g, bool quorum)
{
        const struct cluster_group *group = &p->settings->group[g];
        uint64_t nodes = p->runs[g] & ~p->failed;

        for (uint8_t i = 0; i < group->node_count; i++)
                if (!group->instances || (quorum && __builtin_popcountll(nodes) < group->instances))
                        nodes |= 1ULL << group->node[i] & ~(p->failed | p->settings->initial_standby);
        return nodes;
}

/* Fills `c->runs` with the nodes on which each group actually runs, taking dependencies into account. If a
 * group runs nowhere, the groups that name it in `after` cannot start, and those that name it in
 * `restart-with` also stop where they are already running. */
static void find_running(struct play *p, struct prove_case *c)
{
        const struct cluster_settings *s = p->settings;
        uint64_t down = 0, before;

        for (uint8_t g = 0; g < s->group_count; g++)
                c->runs[g] = prove_idle(c, g)                           ? 0
                             : s->group[g].everywhere                   ? instances_of(p, g, c->quorum)
                             : c->quorum && c->group[g].to != NODE_NONE ? 1ULL << c->group[g].to
                                                                        : 0;
        do {
                before = down;
                for (uint8_t g = 0; g < s->group_count; g++) {
                        if (s->group[g].after & down)
                                c->runs[g] &= s->group[g].restart_with & down ? 0 : p->runs[g];
                        down |= c->runs[g] ? 0 : 1ULL << g;
                }
        } while (down != before);
        memcpy(p->runs, c->runs, sizeof(p->runs));
}

static void settle(struct play *p, struct prove_case *c)
{
        struct placement_query q;
        struct placement turn[CLUSTER_GROUPS_MAX];

        c->quorum = has_quorum(p);
        ask(p, &q);
        placement_compute(&q, c->group);
        /* Repeat the placement until nothing moves. A group's result is updated only if its node changes, so
         * that the reported reason is that of its last move rather than "it stays where it is". */
        bool moved = carry_out(p, c->group);
        for (int i = 0; moved && i < TURNS_MAX; i++) {
                placement_compute(&q, turn);
                moved = carry_out(p, turn);
                for (uint8_t g = 0; g < p->settings->group_count; g++)
                        if (turn[g].to != c->group[g].to)
                                c->group[g] = turn[g];
        }
        find_running(p, c);
        for (uint8_t i = 0; i < p->settings->node_count; i++) {
                uint64_t there = 0;
                for (uint8_t g = 0; g < p->settings->group_count; g++)
                        there |= c->group[g].to == i ? 1ULL << g : 0;
                c->load[i] = p->failed & 1ULL << i ? 0 : placement_load(&q, there, i);
        }
}

static void fail(struct play *p, uint8_t node, struct prove_case *c)
{
        c->failed[c->failed_count++] = node;
        p->failed |= 1ULL << node;
        settle(p, c);
}

static struct prove_case two(const struct play *well, uint8_t first, uint8_t second)
{
        struct play p = *well;
        struct prove_case c = {0};

        fail(&p, first, &c);
        fail(&p, second, &c);
        return c;
}

static bool same_end(const struct prove_case *a, const struct prove_case *b, uint8_t groups)
{
        for (uint8_t g = 0; g < groups; g++)
                if (a->group[g].to != b->group[g].to || a->runs[g] != b->runs[g])
                        return false;
        return true;
}

void prove(const struct cluster_settings *settings, prove_fn *on_case, void *user)
{
        struct play well, p;
        struct prove_case c = {0};

        play_init(&well, settings);
        settle(&well, &c);
        on_case(user, &c);
        for (uint8_t i = 0; i < settings->node_count; i++) {
                p = well;
                c = (struct prove_case){0};
                fail(&p, i, &c);
                on_case(user, &c);
        }
        for (uint8_t i = 0; i < settings->node_count; i++)
                for (uint8_t j = (uint8_t)(i + 1); j < settings->node_count; j++) {
                        struct prove_case a = two(&well, i, j), b = two(&well, j, i);
                        a.either = same_end(&a, &b, settings->group_count);
                        on_case(user, &a);
                        if (!a.either)
                                on_case(user, &b);
                }
}

bool prove_idle(const struct prove_case *c, uint8_t group)
{
        enum placement_reason why = c->group[group].why;

        return why == PLACEMENT_DISABLED || why == PLACEMENT_HALTED || why == PLACEMENT_SUSPENDED;
}

bool prove_lost(const struct prove_case *c, const struct cluster_settings *settings, uint8_t group)
{
        return !settings->group[group].everywhere && !c->runs[group] && !prove_idle(c, group);
}
