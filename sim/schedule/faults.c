/* Chooses and injects the random faults and operator commands of a schedule. */
#include "schedule/schedule_internal.h"

void schedule_order(struct schedule *s, uint8_t by, enum order_kind kind, uint8_t group, uint8_t node,
                    span lasts)
{
        world_order(s->w, by,
                    (struct order){.kind = kind,
                                   .id = ++s->id,
                                   .group = world_group_id(group),
                                   .node = node,
                                   .lasts = lasts});
}

static void any_order(struct schedule *s, uint8_t by, uint8_t node)
{
        struct world *w = s->w;
        uint8_t group = (uint8_t)world_random(w, s->c.groups);
        span lasts = span_ms(500 + world_random(w, 4000));

        switch (world_random(w, 12)) {
        case 0: schedule_order(s, by, ORDER_STOP, group, NODE_NONE, SPAN_ZERO); break;
        case 1: schedule_order(s, by, ORDER_START, group, NODE_NONE, SPAN_ZERO); break;
        case 2: schedule_order(s, by, ORDER_CLEAR, group, NODE_NONE, SPAN_ZERO); break;
        case 3: schedule_order(s, by, ORDER_STANDBY, group, node, lasts); break;
        case 4: schedule_order(s, by, ORDER_ONLINE, group, node, SPAN_ZERO); break;
        case 5: schedule_order(s, by, ORDER_MAINTENANCE_ON, group, NODE_NONE, lasts); break;
        case 6: schedule_order(s, by, ORDER_MAINTENANCE_OFF, group, NODE_NONE, SPAN_ZERO); break;
        case 7:
                if (s->c.fence)
                        schedule_order(s, by, ORDER_FENCE, group, node, SPAN_ZERO);
                break;
        case 8: /* confirm only a node that is really off, as a false confirmation voids the guarantees */
                if (!world_up(s->w, node))
                        schedule_order(s, by, ORDER_CONFIRM_OFF, group, node, SPAN_ZERO);
                break;
        default:
                schedule_order(s, by, ORDER_MOVE, group, world_random(w, 2) ? node : NODE_NONE, SPAN_ZERO);
                break;
        }
}

/* Splits the nodes into two sides of random size that cannot reach each other. */
static void partition(struct schedule *s)
{
        uint64_t side = 0;

        for (uint8_t i = 0; i < s->c.nodes; i += 8)
                side |= (uint64_t)world_random(s->w, 1U << (s->c.nodes - i < 8 ? s->c.nodes - i : 8)) << i;
        for (uint8_t i = 0; i < s->c.nodes; i++)
                for (uint8_t j = (uint8_t)(i + 1); j < s->c.nodes; j++)
                        world_cut_pair(s->w, i, j, (side >> i & 1) != (side >> j & 1));
}

/* Cuts a random subset of the links, independently in each direction. */
static void partial_partition(struct schedule *s)
{
        for (uint8_t i = 0; i < s->c.nodes; i++)
                for (uint8_t j = 0; j < s->c.nodes; j++)
                        for (uint8_t l = 0; l < s->c.links; l++)
                                if (i != j)
                                        world_cut(s->w, i, j, l, world_random(s->w, 10) < 4);
}

static void network_fault(struct schedule *s, uint8_t node, uint8_t other)
{
        struct world *w = s->w;

        switch (world_random(w, 9)) {
        case 0: world_isolate(w, node, world_random(w, 2)); break;
        case 1: world_cut_pair(w, node, other, world_random(w, 2)); break;
        case 2: world_cut(w, node, other, (uint8_t)world_random(w, s->c.links), world_random(w, 2)); break;
        case 3: partition(s); break;
        case 4: partial_partition(s); break;
        case 5: world_replay(w); break;
        case 6:
                world_delay(w, node, other, world_random(w, 2) ? span_ms(world_random(w, 900)) : SPAN_ZERO);
                break;
        case 7:
                s->flaps++;
                world_flap_node(w, node, 1 + world_random(w, 6), span_ms(30 + world_random(w, 900)));
                break;
        case 8: world_arbiter_fault(w); break;
        }
}

static void machine_fault(struct schedule *s, uint8_t node)
{
        struct world *w = s->w;
        span pause = span_ms(20 + world_random(w, s->c.data ? 8000 : 1500));

        switch (world_random(w, 10)) {
        case 0: world_power_off(w, node); break;
        case 1:
        case 2: world_kill_core(w, node, span_ms(5 + world_random(w, 60))); break;
        case 3: world_pause_core(w, node, pause); break;
        case 4: world_pause_supervisor(w, node, pause); break;
        case 5: world_pause_machine(w, node, pause); break;
        case 6: world_leave(w, node); break;
        case 7: world_restart_haven(w, node, span_ms(20 + world_random(w, 250))); break;
        default: world_power_on(w, node); break;
        }
}

/* Returns whether the node may lose its state. A second loss, or a loss in a pair without an arbiter, could
 * erase the state of a majority, which only an operator can repair. */
static bool may_lose_state(const struct schedule *s, uint8_t node)
{
        return !s->lost_state && !world_up(s->w, node) && schedule_suffices(s, s->c.nodes - 1U) &&
               (!s->members || s->c.nodes > 3); /* a majority must remain while one node is removed */
}

static void disk_fault(struct schedule *s, uint8_t node)
{
        struct world *w = s->w;

        switch (world_random(w, 4)) {
        case 0: world_disk(w, node, span_ms(world_random(w, 400)), false); break;
        case 1: world_disk(w, node, SPAN_ZERO, world_random(w, 2)); break;
        case 2:
                if (!may_lose_state(s, node) || (s->c.copies && s->lost_copy))
                        break;
                world_lose_state(w, node);
                s->lost_state = s->lost_copy = true;
                break;
        case 3:
                if (world_up(w, node))
                        world_keep_state(w, node);
                else if (may_lose_state(s, node) && !(s->c.copies && s->lost_copy) &&
                         world_restore_state(w, node))
                        s->lost_state = s->lost_copy = s->restore[node] = true;
                break;
        }
}

/* Injects a database fault. Data is restored at most once per schedule, because a second restore could
 * destroy the last up-to-date copy. */
static void copy_fault(struct schedule *s, uint8_t node, uint8_t other)
{
        struct world *w = s->w;

        switch (world_random(w, 6)) {
        case 0:
        case 1: world_break_engine(w, node); break;
        case 2: world_part_engines(w, node, other, world_random(w, 2)); break;
        case 3: world_keep_copy(w, node); break;
        case 4:
                if (!s->lost_copy)
                        s->lost_copy = world_restore_copy(w, node, world_random(w, 3) == 0);
                break;
        case 5: world_break_engine(w, world_holder(w, 0) == NODE_NONE ? node : world_holder(w, 0)); break;
        }
}

static void service_fault(struct schedule *s, uint8_t node)
{
        struct world *w = s->w;
        uint8_t group = (uint8_t)world_random(w, s->c.groups);

        switch (world_random(w, 5)) {
        case 0:
        case 1: world_break_group(w, node, group); break;
        case 2:
                if (world_random(w, 2))
                        world_unfit(w, node, group, world_random(w, 2));
                else
                        world_unable(w, node, group, world_random(w, 2));
                break;
        case 3:
                world_trouble(w, node,
                              (struct trouble){.start_fails = world_random(w, 2) ? 0.5 : 0,
                                               .stop_fails = world_random(w, 3) ? 0 : 0.5,
                                               .start_more = span_ms(world_random(w, 3) ? 0 : 3000),
                                               .stop_more = span_ms(world_random(w, 3) ? 0 : 3000),
                                               .answers_late = world_random(w, 2)});
                break;
        case 4: world_trouble(w, node, (struct trouble){0}); break;
        }
}

/* Removes one node at a time from the configuration, or adds it again. The change reaches all nodes or only
 * some, and the removed node may be on or off. */
static void members_change(struct schedule *s, uint8_t node)
{
        uint64_t all = world_all_nodes(s->w);

        if (s->out == 0 && world_random(s->w, 2))
                s->out = 1ULL << node;
        else if (world_random(s->w, 3) == 0)
                s->out = 0;
        bool some = world_random(s->w, 3) == 0;
        if (s->out && world_random(s->w, 2))
                world_power_off(s->w, (uint8_t)__builtin_ctzll(s->out));
        for (uint8_t i = 0; i < s->c.nodes; i++)
                if (!(some && world_random(s->w, 2)) && !(s->out & 1ULL << i))
                        world_name_nodes(s->w, i, all & ~s->out);
        if (s->out == 0)
                for (uint8_t i = 0; i < s->c.nodes; i++)
                        if (world_random(s->w, 2))
                                world_power_on(s->w, i);
}

/* Makes programs request and release the lock. Occasionally an operator revokes the lock. */
static void lock_fault(struct schedule *s, uint8_t node, uint8_t other)
{
        struct world *w = s->w;
        uint8_t holder = world_holder(w, WORLD_LOCK);

        switch (world_random(w, 5)) {
        case 0:
                world_order(w, node,
                            (struct order){.kind = ORDER_CLEAR,
                                           .id = ++s->id,
                                           .group = world_lock_id(),
                                           .node = NODE_NONE});
                break;
        case 1: world_ask(w, node, false); break;
        case 2: world_give_back(w, holder == NODE_NONE ? node : holder); break;
        default:
                world_ask(w, node, true);
                world_ask(w, other, true);
                break;
        }
}

void schedule_fault(struct schedule *s)
{
        struct world *w = s->w;
        uint8_t node = (uint8_t)world_random(w, s->c.nodes), other = (uint8_t)world_random(w, s->c.nodes);
        uint32_t what = world_random(w, 20);

        s->faults++;
        if (s->c.locks && world_random(w, 3) == 0)
                lock_fault(s, node, other);
        if (s->c.copies && world_random(w, 5) == 0)
                copy_fault(s, node, other);
        else if (s->members && world_random(w, 4) == 0)
                members_change(s, node);
        else if (what < 6)
                network_fault(s, node, other);
        else if (what < 12)
                machine_fault(s, node);
        else if (what < 14)
                disk_fault(s, node);
        else if (what < 16)
                service_fault(s, node);
        else if (what < 18)
                any_order(s, node, other);
        else if (what == 18)
                world_configure(w, node, world_random(w, FILES), world_random(w, 4) != 0);
        else
                world_restart_as(w, node, 1);
}
