/* The placement algorithm (placement.h), and the texts that explain its results. */
#include "cluster/placement/placement.h"

#include "cluster/groups/maintenance.h"

#include <string.h>

static const char *const place_texts[] = {
        [PLACE_FIT] = "eligible",
        [PLACE_OFFLINE] = "offline",
        [PLACE_LEAVING] = "shutting down",
        [PLACE_STANDBY] = "in standby",
        [PLACE_MAINTENANCE] = "in maintenance",
        [PLACE_NO_VOTE] =
                "cannot vote, because its state file is missing or invalid, or it has not finished joining the cluster",
        [PLACE_UNKNOWN] = "the group is not in that node's configuration",
        [PLACE_FAILED] = "the group failed there",
        [PLACE_STOPPED] = "the group failed on another node and stays stopped (setting 'on-failure = stop')",
        [PLACE_COMPANY] = "another group, which must run on the same node as this group, has failed there",
        [PLACE_ELSEWHERE] = "not in the group's list of nodes",
        [PLACE_REFUSED] = "another host uses the group's IP address",
        [PLACE_UNFIT] =
                "less suitable than the other nodes (for example, a check is failing or the database disk is full); run 'haven explain' on that node for the reason",
        [PLACE_UNABLE] =
                "not ready; its network (carrier, interface or own IP address) is missing, or its data is not up to date",
        [PLACE_COPY] = "its copy of the data is not in sync",
        [PLACE_LOOKING] = "has not reported the state of its data yet",
        [PLACE_ENDED] = "the database server has just exited on that node",
        [PLACE_EARLIER] = "waiting until all nodes run a release that supports replicated data",
        [PLACE_RESERVED] = "its replica is configured as asynchronous, delayed or never-promote",
};

static const char *const reason_texts[] = {
        [PLACEMENT_DISABLED] = "stopped by an operator",
        [PLACEMENT_HALTED] = "a group that this group depends on was stopped by an operator",
        [PLACEMENT_EVERYWHERE] = "the group runs on all of its configured nodes",
        [PLACEMENT_SUSPENDED] = "the group is not started, stopped or moved during maintenance",
        [PLACEMENT_WANTED] = "moved there by an operator",
        [PLACEMENT_FAILBACK] = "failback to the preferred node",
        [PLACEMENT_STAYS] = "the group stays on its current node, which is still eligible",
        [PLACEMENT_PREFERRED] = "the first eligible node in order of preference",
        [PLACEMENT_DISPLACES] =
                "the first eligible node; groups of lower priority are moved off that node to make room",
        [PLACEMENT_LEAST_BAD] =
                "no healthy node can run the group, so a node with a known problem was chosen",
        [PLACEMENT_WAITS] = "no node is ready yet; the group starts on the first node that becomes ready",
        [PLACEMENT_NO_ROOM] = "no eligible node has capacity for it",
        [PLACEMENT_NOWHERE] = "no node can run the group",
        [PLACEMENT_RESUMES] = "that node can resume the frozen group",
        [PLACEMENT_ASKED] = "a program on that node requested the lock",
};

const char *place_text(enum place p)
{
        return place_texts[p];
}

enum code place_code(enum place p)
{
        static const enum code codes[] = {
                [PLACE_FIT] = CODE_ELIGIBLE,
                [PLACE_OFFLINE] = CODE_NODE_OFFLINE,
                [PLACE_LEAVING] = CODE_NODE_LEAVING,
                [PLACE_STANDBY] = CODE_NODE_STANDBY,
                [PLACE_MAINTENANCE] = CODE_NODE_MAINTENANCE,
                [PLACE_NO_VOTE] = CODE_NODE_NO_VOTE,
                [PLACE_UNKNOWN] = CODE_GROUP_NOT_CONFIGURED,
                [PLACE_FAILED] = CODE_MARKED_FAILED,
                [PLACE_STOPPED] = CODE_MARKED_FAILED,
                [PLACE_COMPANY] = CODE_COMPANION_FAILED,
                [PLACE_ELSEWHERE] = CODE_NODE_NOT_LISTED,
                [PLACE_REFUSED] = CODE_ADDRESS_CONFLICT,
                [PLACE_UNFIT] = CODE_NODE_DEGRADED,
                [PLACE_UNABLE] = CODE_NODE_NOT_READY,
                [PLACE_COPY] = CODE_REPLICA_OUT_OF_SYNC,
                [PLACE_LOOKING] = CODE_WAITING_FOR_DATA_REPORT,
                [PLACE_ENDED] = CODE_PRIMARY_EXITED,
                [PLACE_EARLIER] = CODE_UPGRADE_REQUIRED,
                [PLACE_RESERVED] = CODE_REPLICA_NEVER_PROMOTED,
        };

        return codes[p];
}

const char *placement_reason_text(enum placement_reason r)
{
        return reason_texts[r];
}

#define BIT(i) (1ULL << (i))

/* A set of groups that is placed as a whole. */
struct unit {
        uint64_t groups;
        uint8_t lead;
        uint8_t seat;   /* the node that currently owns the unit, or NODE_NONE */
        uint8_t wanted; /* the target of `haven move`, or NODE_NONE */
        int16_t priority;
        bool in_maintenance; /* one of its resources is in maintenance */
        enum { SEAT_FIT, SEAT_UNFIT, SEAT_UNABLE, SEAT_NONE } rank;
};

/* The groups on each node while the units are placed one after another. */
struct seating {
        const struct placement_query *q;
        uint64_t placed[CLUSTER_NODES_MAX]; /* groups that this computation has placed there */
        /* groups that are not placed yet, and whose current owner is this node and is still eligible */
        uint64_t sitting[CLUSTER_NODES_MAX];
        uint8_t unit_count;
        struct unit unit[CLUSTER_GROUPS_MAX];
};

static const struct assignment *assigned(const struct placement_query *q, uint8_t g)
{
        return document_group_at(q->document, q->settings->group[g].id, g);
}

static bool disabled(const struct placement_query *q, uint8_t g)
{
        const struct assignment *a = assigned(q, g);

        return a && a->admin == GROUP_DISABLED;
}

/* --- Capacity --- */

uint32_t placement_load(const struct placement_query *q, uint64_t groups, uint8_t node)
{
        const struct cluster_settings *s = q->settings;
        uint32_t load = 0;

        for (uint8_t g = 0; g < s->group_count; g++)
                if (groups & BIT(g) ||
                    (s->group[g].everywhere && lists(&s->group[g], node) && !disabled(q, g)))
                        load += s->group[g].load;
        return load;
}

bool placement_room(const struct placement_query *q, uint64_t unit, uint64_t others, uint8_t node,
                    uint8_t *ret_stranger)
{
        const struct cluster_settings *s = q->settings;
        uint64_t strangers = 0;

        for (uint64_t left = unit; left; left &= left - 1)
                strangers |= s->group[__builtin_ctzll(left)].apart & others;
        if (ret_stranger)
                *ret_stranger = strangers ? (uint8_t)__builtin_ctzll(strangers) : CLUSTER_GROUPS_MAX;
        if (strangers)
                return false;
        return s->capacity[node] == 0 || placement_load(q, unit | others, node) <= s->capacity[node];
}

/* --- Units --- */

uint64_t placement_stopped(const struct cluster_settings *settings, const struct document *document)
{
        uint64_t stopped = 0, earlier = 0;

        for (uint8_t g = 0; g < settings->group_count; g++) {
                const struct assignment *a = document_group_at(document, settings->group[g].id, g);
                stopped |= a && a->admin == GROUP_DISABLED ? BIT(g) : 0;
        }
        while (stopped != earlier) {
                earlier = stopped;
                for (uint8_t g = 0; g < settings->group_count; g++)
                        stopped |= settings->group[g].after & earlier ? BIT(g) : 0;
        }
        return stopped;
}

static uint64_t unit_of(const struct cluster_settings *s, uint64_t ignored, uint8_t g)
{
        return (s->group[g].with | BIT(g)) & (~ignored | BIT(g));
}

uint64_t placement_unit(const struct placement_query *q, uint8_t g)
{
        return unit_of(q->settings,
                       placement_stopped(q->settings, q->document) |
                               maintenance_suspended(q->settings, q->document),
                       g);
}

/* Ranks an eligibility; lower is better. All nodes that cannot run the group at all have the same rank. */
static int rank_of(enum place p)
{
        switch (p) {
        case PLACE_FIT: return SEAT_FIT;
        case PLACE_UNFIT:
        case PLACE_ENDED: return SEAT_UNFIT;
        case PLACE_UNABLE:
        case PLACE_LOOKING: return SEAT_UNABLE;
        default: return SEAT_NONE;
        }
}

enum place placement_place(const struct placement_query *q, uint64_t unit, uint8_t node)
{
        enum place worst = PLACE_FIT;

        for (uint64_t left = unit; left; left &= left - 1) {
                enum place p = (enum place)q->place[__builtin_ctzll(left)][node];
                if (rank_of(p) > rank_of(worst))
                        worst = p;
        }
        return worst;
}

/* Returns the group whose node list, failback setting and name count for the whole unit. */
static uint8_t lead_of(const struct cluster_settings *s, uint64_t groups)
{
        uint8_t lead = (uint8_t)__builtin_ctzll(groups);

        for (uint64_t left = groups; left; left &= left - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(left);
                if (s->group[lead].follows && !s->group[g].follows)
                        lead = g;
        }
        return lead;
}

static struct unit make_unit(const struct placement_query *q, uint64_t groups)
{
        const struct cluster_settings *s = q->settings;
        struct unit u = {.groups = groups, .lead = lead_of(s, groups), .wanted = NODE_NONE};
        const struct assignment *a = assigned(q, u.lead);

        u.seat = a ? a->owner : NODE_NONE;
        u.priority = s->group[u.lead].priority;
        for (uint64_t left = groups; left; left &= left - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(left);
                a = assigned(q, g);
                if (a && u.seat == NODE_NONE)
                        u.seat = a->owner;
                if (a && u.wanted == NODE_NONE)
                        u.wanted = a->wanted;
                u.in_maintenance |= a && a->maintenance.on;
                if (s->group[g].priority > u.priority)
                        u.priority = s->group[g].priority;
        }
        u.rank = u.seat == NODE_NONE ? SEAT_NONE : rank_of(placement_place(q, groups, u.seat));
        return u;
}

static bool before(const struct unit *a, const struct unit *b)
{
        if (a->priority != b->priority)
                return a->priority > b->priority;
        if (a->rank != b->rank)
                return a->rank < b->rank;
        return a->lead < b->lead;
}

static void add_unit(struct seating *s, struct unit u)
{
        uint8_t i = s->unit_count++;

        for (; i > 0 && before(&u, &s->unit[i - 1]); i--)
                s->unit[i] = s->unit[i - 1];
        s->unit[i] = u;
        if (u.rank == SEAT_FIT)
                s->sitting[u.seat] |= u.groups;
}

/* --- Choosing a node --- */

/* Returns whether the unit fits on the node without displacing another unit. */
static bool room_beside_all(const struct seating *s, const struct unit *u, uint8_t node)
{
        return placement_room(s->q, u->groups, s->placed[node] | s->sitting[node], node, NULL);
}

/* Returns whether the unit fits on the node if it displaces the units that come later in the order of
 * placement. */
static bool room_beside_placed(const struct seating *s, const struct unit *u, uint8_t node)
{
        return placement_room(s->q, u->groups, s->placed[node], node, NULL);
}

static bool anyway(const struct seating *s, const struct unit *u, uint8_t node)
{
        return true;
}

typedef bool room_fn(const struct seating *s, const struct unit *u, uint8_t node);

/* Returns the score of the i-th node in the list of `lead`. Callers break ties by the order of the list. */
static int32_t preference(const struct seating *s, const struct cluster_group *lead, uint8_t i)
{
        return (int32_t)lead->preference[i] - s->q->penalty[lead->node[i]];
}

static uint8_t first(const struct seating *s, const struct unit *u, enum place wanted, room_fn *room)
{
        const struct cluster_group *lead = &s->q->settings->group[u->lead];
        uint8_t best = NODE_NONE;

        for (uint8_t i = 0; i < lead->node_count; i++)
                if ((best == NODE_NONE || preference(s, lead, i) > preference(s, lead, best)) &&
                    rank_of(placement_place(s->q, u->groups, lead->node[i])) == rank_of(wanted) &&
                    room(s, u, lead->node[i]))
                        best = i;
        return best == NODE_NONE ? NODE_NONE : lead->node[best];
}

/* Returns the most preferred node that ranks above the current owner, is eligible, and has been stable for
 * long enough. Returns NODE_NONE if there is none. */
static uint8_t failback_target(const struct seating *s, const struct unit *u)
{
        const struct cluster_group *lead = &s->q->settings->group[u->lead];
        const uint8_t *seat = memchr(lead->node, u->seat, lead->node_count);
        uint8_t own = seat ? (uint8_t)(seat - lead->node) : lead->node_count, best = own;

        if (lead->failback == FAILBACK_NEVER || u->in_maintenance)
                return NODE_NONE;
        for (uint8_t i = 0; i < lead->node_count; i++) {
                uint8_t node = lead->node[i];
                int32_t ahead =
                        best == lead->node_count ? 1 : preference(s, lead, i) - preference(s, lead, best);
                if ((ahead > 0 || (ahead == 0 && i < best)) &&
                    placement_place(s->q, u->groups, node) == PLACE_FIT &&
                    s->q->settled[u->lead] & BIT(node) && room_beside_all(s, u, node))
                        best = i;
        }
        return best == own ? NODE_NONE : lead->node[best];
}

static struct placement chosen(uint8_t node, enum placement_reason why)
{
        return (struct placement){.to = node, .why = why};
}

static struct placement choose_seated(const struct seating *s, const struct unit *u)
{
        uint8_t node;

        if (u->wanted == u->seat)
                return chosen(u->seat, PLACEMENT_WANTED);
        node = failback_target(s, u);
        return node != NODE_NONE ? chosen(node, PLACEMENT_FAILBACK) : chosen(u->seat, PLACEMENT_STAYS);
}

static struct placement choose(const struct seating *s, const struct unit *u)
{
        uint8_t node;

        if (u->wanted != NODE_NONE && u->wanted != u->seat &&
            placement_place(s->q, u->groups, u->wanted) == PLACE_FIT && room_beside_all(s, u, u->wanted))
                return chosen(u->wanted, PLACEMENT_WANTED);
        if (u->rank == SEAT_FIT && room_beside_placed(s, u, u->seat))
                return choose_seated(s, u);
        node = first(s, u, PLACE_FIT, room_beside_all);
        if (node != NODE_NONE)
                return chosen(node, PLACEMENT_PREFERRED);
        node = first(s, u, PLACE_FIT, room_beside_placed);
        if (node != NODE_NONE)
                return chosen(node, PLACEMENT_DISPLACES);
        if (u->rank == SEAT_UNFIT && room_beside_all(s, u, u->seat))
                return chosen(u->seat, PLACEMENT_LEAST_BAD);
        node = first(s, u, PLACE_UNFIT, room_beside_all);
        if (node != NODE_NONE)
                return chosen(node, PLACEMENT_LEAST_BAD);
        if (u->rank == SEAT_UNABLE && room_beside_all(s, u, u->seat))
                return chosen(u->seat, PLACEMENT_WAITS);
        if (first(s, u, PLACE_FIT, anyway) != NODE_NONE)
                return chosen(NODE_NONE, PLACEMENT_NO_ROOM);
        if (first(s, u, PLACE_UNABLE, anyway) != NODE_NONE)
                return chosen(NODE_NONE, PLACEMENT_WAITS);
        return chosen(NODE_NONE, PLACEMENT_NOWHERE);
}

static void place_unit(struct seating *s, const struct unit *u, struct placement *ret)
{
        if (u->rank == SEAT_FIT)
                s->sitting[u->seat] &= ~u->groups;
        struct placement p = choose(s, u);
        p.lead = u->lead;
        p.unit = u->groups;
        if (p.to != NODE_NONE)
                s->placed[p.to] |= u->groups;
        for (uint64_t left = u->groups; left; left &= left - 1)
                ret[__builtin_ctzll(left)] = p;
}

/* Places a suspended group on its current owner, unless that node is offline. The group thus keeps its share
 * of the node's capacity, whatever its priority is. */
static struct placement keep_in_place(struct seating *s, uint8_t g)
{
        const struct assignment *a = assigned(s->q, g);
        struct placement p = {.to = NODE_NONE, .why = PLACEMENT_SUSPENDED, .lead = g, .unit = BIT(g)};

        if (a && a->owner < s->q->settings->node_count && s->q->place[g][a->owner] != PLACE_OFFLINE) {
                p.to = a->owner;
                s->placed[p.to] |= BIT(g);
        }
        return p;
}

void placement_compute(const struct placement_query *q, struct placement ret[static CLUSTER_GROUPS_MAX])
{
        const struct cluster_settings *settings = q->settings;
        uint64_t stopped = placement_stopped(settings, q->document), done = 0;
        uint64_t suspended = maintenance_suspended(settings, q->document);
        struct seating s;

        s.q = q;
        s.unit_count = 0;
        memset(s.placed, 0, sizeof(s.placed));
        memset(s.sitting, 0, sizeof(s.sitting));
        for (uint8_t g = 0; g < settings->group_count; g++) {
                ret[g] = (struct placement){.to = NODE_NONE, .lead = g, .unit = BIT(g)};
                if (settings->group[g].everywhere)
                        ret[g].why = PLACEMENT_EVERYWHERE;
                if (stopped & BIT(g))
                        ret[g].why = disabled(q, g) ? PLACEMENT_DISABLED : PLACEMENT_HALTED;
                if (suspended & BIT(g))
                        ret[g] = keep_in_place(&s, g);
                if (settings->group[g].everywhere || settings->group[g].lock ||
                    (stopped | suspended | done) & BIT(g))
                        continue;
                uint64_t groups = unit_of(settings, stopped | suspended, g);
                done |= groups;
                add_unit(&s, make_unit(q, groups));
        }
        for (uint8_t i = 0; i < s.unit_count; i++)
                place_unit(&s, &s.unit[i], ret);
}
