/* Runs one random schedule: generates the cluster from the seed, injects faults, repairs them, and checks
 * that the cluster recovers. */
#include "schedule/schedule_internal.h"

#include "world/arbiter_model.h"

#include "quorum/disk/format.h"

#include <stdarg.h>
#include <string.h>

/* The limit for messages per second from one node to one peer. Normal operation with a heartbeat of 100 ms
 * needs 30, and any combination of faults in a schedule stays far below the limit. */
#define STORM 400

/* Only every eighth seed runs the final fault-free phase, because it takes four times as long as the rest. */
#define CALM_EVERY 8

/* --- Generating the cluster --- */

static const struct arbiter_model *arbiter_of(const struct schedule_options *o, uint64_t seed)
{
        size_t n = arbiter_count();

        if (!o->every_arbiter)
                return o->arbiter;
        return seed % (n + 1) == n ? NULL : arbiter_at(seed % (n + 1));
}

/* Chooses the number of nodes. Small clusters are more likely, because the cost grows with the number of node
 * pairs. */
static uint8_t nodes_of(const struct schedule_options *o, uint64_t chance)
{
        uint64_t sizes = (uint64_t)o->nodes_most - o->nodes + 1, least = sizes;

        for (int i = 0; i < 3; i++) {
                least = chance % 101 % sizes < least ? chance % 101 % sizes : least;
                chance /= 101;
        }
        return (uint8_t)((uint64_t)o->nodes + least);
}

/* Returns whether the cluster can have replicated data. A weak arbiter rules this out, because both sides of
 * a partition would acknowledge writes. */
static bool may_have_copies(const struct world_config *c)
{
        return !c->data && (c->nodes % 2 || !c->arbiter || c->arbiter->kind == CLUSTER_ARBITER_STRONG);
}

/* Returns the lower limit for automatic tuning of `dead`, by the same rules as config_dead_least(). If the
 * cluster has nothing that requires 500 ms, half of the seeds use 60 ms instead of the default limit. */
span schedule_pace_least(const struct world_config *c)
{
        bool slow = c->copies || c->fence || c->watchdog.us || c->arbiter == &arbiter_disk ||
                    c->arbiter == &arbiter_etcd || c->arbiter == &arbiter_fence;

        return slow ? span_ms(500) : c->seed % 2 ? PACE_CHEAP : span_ms(60);
}

static struct world_config make_config(const struct schedule_options *o, uint64_t seed, FILE *trace)
{
        /* scrambled, so that these choices do not correlate with `seed % n` */
        uint64_t kind = seed * 0x9e3779b97f4a7c15ULL >> 20;
        bool fast = kind % 16 == 3;
        struct world_config c = {
                .seed = seed,
                .nodes = nodes_of(o, kind),
                .groups = (uint8_t)(1 + kind % 3),
                .links = (uint8_t)(1 + kind / 3 % 3),
                .arbiter = arbiter_of(o, seed),
                .heartbeat = span_ms(fast ? 20 : 100),
                .dead = span_ms(fast ? 100 : 500),
                .delay_min = span_us(50),
                .delay_max = span_us(kind % 5 == 0 && !fast ? 30000 : 400),
                .loss = kind % 7 == 0 ? 0.2 : 0.001,
                .duplicate = 0.01,
                .late = kind % 11 == 0 ? 0.01 : 0,
                .keeps = kind % 3 == 0,
                .save_min = span_us(200),
                .save_max = span_ms(fast            ? 2
                                    : kind % 13 < 4 ? 30
                                                    : 5),
                .start_max = span_ms(kind % 4 == 0 ? 800 : 20),
                .stop_max = span_us(kind % 4 == 0 && !fast ? 20000 : 2000),
                .start_fails = kind % 6 == 0 ? 0.1 : 0,
                .drift = 0.01,
                .data = o->data,
                .migrates = o->migration,
                .fence = o->data && seed % 2,
                .fence_reboots = seed % 8 < 4,
                .fence_fails = seed % 16 < 8 ? 0.2 : 0,
                .watchdog = o->data && seed % 4 > 1 ? span_ms(2000) : SPAN_ZERO,
                .trace = trace,
        };

        /* Some arbiter disks are slow, and have their own failure timeout. */
        if (c.arbiter == &arbiter_disk && kind % 5 < 3)
                c.arbiter_dead = span_ms(kind % 5 ? 3000 : 1000);
        if (c.arbiter == &arbiter_fence) {
                c.nodes = 2;
                c.fence = true;
        }
        if (c.arbiter == &arbiter_disk && c.nodes > DISK_NODES_MAX)
                c.nodes = DISK_NODES_MAX; /* the disk area has no room for more nodes */
        /* Constraints need at least three nodes, so that two survivors can run all groups. */
        if (c.groups == 3 && c.nodes >= 3 && !c.data)
                c.words = kind / 7 % 16;
        c.everywhere = c.groups > 1 && !c.words && kind / 17 % 3 == 0;
        c.copies = may_have_copies(&c) && (o->copies || kind / 19 % 3 == 0);
        c.engines_slow = c.copies && kind / 23 % 4 == 0;
        if (c.copies && o->replicas && c.nodes > 2) {
                *(kind / 47 % 2 ? &c.asynchronous : &c.never_promoted) = 1ULL << (c.nodes - 1);
                c.strict = kind / 53 % 2;
        }
        c.older = c.copies && kind / 29 % 8 == 0 ? kind / 31 : 0;
        if (kind / 37 % 4 == 0 && c.arbiter != &arbiter_fence) {
                c.pace = span_ms(50); /* short rounds, so that the timing changes often */
                c.pace_least = schedule_pace_least(&c);
                c.pace_unasked = kind / 43 % 2;
                /* Limit the packet loss. The short rounds cannot measure a link's loss rate, and with a weak
                 * arbiter, a few lost heartbeats would cause split brain. */
                if (c.arbiter && c.arbiter->kind == CLUSTER_ARBITER_WEAK && c.loss > 0.02)
                        c.loss = 0.02;
        }
        if (o->freeze) {
                c.freeze_timeout = span_s(kind / 61 % 4 ? 45 : 2);
                c.start_min = span_ms(kind / 67 % 2 ? 1500 : 0);
                c.uses_epoch = kind / 71 % 4 == 0;
                c.first_file = c.copies && kind / 73 % 2; /* group0 does not fail back */
        }
        c.locks = kind / 41 % 4 == 0;
        if (c.copies) /* a capacity or `apart` could bar the only up-to-date node */
                c.words &= WORDS_WITH | WORDS_AFTER;
        if (o->dependents && c.everywhere)
                c.instances = (uint8_t)(1 + kind / 59 % 2);
        else if (o->dependents && c.groups == 3)
                c.words |= WORDS_AFTER | WORDS_RESTART;
        if (c.copies && c.arbiter && c.arbiter->kind == CLUSTER_ARBITER_WEAK)
                c.arbiter = NULL; /* a weak arbiter would get a vote during a membership change */
        return c;
}

static bool has_third_vote(const struct schedule *s)
{
        return s->c.arbiter && (s->c.nodes % 2 == 0 || s->c.arbiter->odd);
}

/* Returns whether a failover may legitimately be blocked. Exclusive data may have to wait for a failed node.
 * With a fence arbiter, every group depends on fence devices that can fail, and a node that starts alone
 * waits for an operator. */
static bool must_wait(const struct schedule *s)
{
        return s->c.data || s->c.arbiter == &arbiter_fence;
}

/* Returns the number of groups that have a single owner. They precede the `everywhere` group. */
static uint8_t owned_groups(const struct schedule *s)
{
        return (uint8_t)(s->c.groups - s->c.everywhere);
}

bool schedule_suffices(const struct schedule *s, unsigned nodes)
{
        unsigned third = has_third_vote(s);

        return (nodes + third) * 2 > s->c.nodes + third;
}

/* --- Repairing the faults --- */

static void make_whole(struct schedule *s)
{
        world_arbiter_mend(s->w);
        world_stop_flapping(s->w);
        for (uint8_t i = 0; i < s->c.nodes; i++) {
                world_attach(s->w, i);
                world_isolate(s->w, i, false);
                world_disk(s->w, i, SPAN_ZERO, false);
                world_trouble(s->w, i, (struct trouble){0});
                for (uint8_t j = 0; j < s->c.nodes; j++) {
                        world_delay(s->w, i, j, SPAN_ZERO);
                        world_part_engines(s->w, i, j, false);
                }
                for (uint8_t g = 0; g < s->c.groups; g++) {
                        world_unfit(s->w, i, g, false);
                        world_unable(s->w, i, g, false);
                }
                world_configure(s->w, i, 0, true);
                world_later_release(s->w, i);
                if (s->members)
                        world_name_nodes(s->w, i, world_all_nodes(s->w));
        }
        if (s->members) /* the feature level can rise while a node is not a member */
                world_upgrade_left_behind(s->w);
}

static void order_and_wait(struct schedule *s, enum order_kind kind, uint8_t group, uint8_t node)
{
        uint8_t leader = world_leader(s->w);

        if (leader == NODE_NONE)
                return;
        schedule_order(s, leader, kind, group, node, SPAN_ZERO);
        world_run(s->w, span_ms(200));
}

/* Repeats rejected reloads. The `everywhere` setting of a running group cannot change, so the group is
 * stopped first, as the error message advises. */
static void reload_what_was_refused(struct schedule *s)
{
        for (uint8_t i = 0; i < s->c.nodes; i++) {
                if (!world_file_waits(s->w, i))
                        continue;
                order_and_wait(s, ORDER_STOP, (uint8_t)(s->c.groups - 1), NODE_NONE);
                world_run(s->w, span_s(2));
                world_configure(s->w, i, 0, true);
                if (world_file_waits(s->w, i)) /* only a new core can load the file */
                        world_kill_core(s->w, i, span_ms(20));
        }
}

/* Reverts all operator commands that the leader knows of. */
static void take_back_orders(struct schedule *s)
{
        uint8_t leader = world_leader(s->w);

        if (leader == NODE_NONE)
                return;
        struct document d = *cluster_document(world_brain(s->w, leader));
        for (uint8_t g = 0; g < d.group_count && g < s->c.groups; g++) {
                const struct assignment *a = document_group_const(&d, world_group_id(g));
                if (a && a->admin == GROUP_DISABLED)
                        order_and_wait(s, ORDER_START, g, NODE_NONE);
                if (a && (a->failed || a->wanted != NODE_NONE))
                        order_and_wait(s, ORDER_CLEAR, g, NODE_NONE);
                if (a && a->maintenance.on)
                        order_and_wait(s, ORDER_GROUP_MAINTENANCE_OFF, g, NODE_NONE);
        }
        for (uint8_t i = 0; i < d.member_count; i++) {
                if (d.member[i].standby)
                        order_and_wait(s, ORDER_ONLINE, 0, i);
                if (d.member[i].maintenance.on)
                        order_and_wait(s, ORDER_NODE_MAINTENANCE_OFF, 0, i);
        }
        for (uint8_t i = 0; i < d.member_count; i++)
                if (d.member[i].detached && !world_up(s->w, i))
                        order_and_wait(s, ORDER_CONFIRM_OFF, 0, i);
        if (d.maintenance)
                order_and_wait(s, ORDER_MAINTENANCE_OFF, 0, NODE_NONE);
}

static void switch_on(struct schedule *s)
{
        for (uint8_t i = 0; i < s->c.nodes; i++) {
                if (s->restore[i]) { /* simulates `haven init --force` */
                        world_power_off(s->w, i);
                        world_lose_state(s->w, i);
                        s->restore[i] = false;
                }
                world_power_on(s->w, i);
        }
}

static unsigned nodes_up(const struct schedule *s)
{
        unsigned up = 0;

        for (uint8_t i = 0; i < s->c.nodes; i++)
                up += world_up(s->w, i);
        return up;
}

/* Returns whether the leader reports group0 as blocked. This happens if the only node with the newest writes
 * is off or has lost them, and an operator has to decide. */
static bool waits_for_a_copy(const struct schedule *s)
{
        uint8_t leader = world_leader(s->w);
        char text[NOTE_TEXT];

        return s->c.copies && leader != NODE_NONE &&
               cluster_group(world_brain(s->w, leader), 0, (instant){INT64_MAX / 2}, text, sizeof(text)) ==
                       GROUP_BLOCKED;
}

/* Like waits_for_a_copy(), but asks every node if there is no leader at the moment. With heavy packet loss,
 * the leader is occasionally without a lease. */
static bool somebody_waits_for_a_copy(const struct schedule *s)
{
        char text[NOTE_TEXT];

        if (!s->c.copies || world_leader(s->w) != NODE_NONE)
                return waits_for_a_copy(s);
        for (uint8_t i = 0; i < s->c.nodes; i++)
                if (world_brain(s->w, i) && cluster_group(world_brain(s->w, i), 0, (instant){INT64_MAX / 2},
                                                          text, sizeof(text)) == GROUP_BLOCKED)
                        return true;
        return false;
}

/* Accepts the loss of writes, as an operator would, in the two cases in which this is legitimate. Either the
 * only up-to-date data was replaced by a backup, or the only record of the synchronous set was lost with a
 * node's state, of which the fence arbiter keeps no copy. */
static void accept_loss(struct schedule *s)
{
        bool lost = s->lost_copy || s->c.arbiter == &arbiter_fence;

        for (uint8_t i = 0; i < s->c.nodes && lost && waits_for_a_copy(s); i++) {
                world_accept_loss(s->w);
                order_and_wait(s, ORDER_ACCEPT, 0, i);
        }
}

static bool files_wait(const struct schedule *s)
{
        for (uint8_t i = 0; i < s->c.nodes; i++)
                if (world_file_waits(s->w, i))
                        return true;
        return false;
}

static bool recovers(struct schedule *s, int tries)
{
        for (int i = 0; i < tries; i++) {
                make_whole(s); /* repeated, as a paused node misses some repairs */
                reload_what_was_refused(s);
                take_back_orders(s);
                if (nodes_up(s) == s->c.nodes)
                        accept_loss(s);
                if (world_settle(s->w, span_s(15)) && !files_wait(s))
                        return true;
        }
        return false;
}

/* --- Checks --- */

static void found(struct schedule *s, enum violation v, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
static void found(struct schedule *s, enum violation v, const char *format, ...)
{
        char text[160];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        world_found(s->w, v, text);
}

/* Adds each node's explanation of each group's placement to the trace. */
static void explain(const struct schedule *s)
{
        char text[4096];

        if (s->c.trace)
                world_explain(s->w, s->c.trace);
        for (uint8_t i = 0; s->c.trace && i < s->c.nodes; i++)
                for (uint8_t g = 0; world_brain(s->w, i) && g < s->c.groups; g++) {
                        cluster_explain(world_brain(s->w, i), g, (instant){INT64_MAX / 2}, text,
                                        sizeof(text));
                        fprintf(s->c.trace, "--- as node %u sees it: %s", i, text);
                }
}

/* Returns whether the last group's `everywhere` setting differs between the replicated state and the default
 * configuration. The change must then wait for failed nodes, which might run the group under either
 * setting. */
static bool spread_changes(const struct schedule *s)
{
        uint8_t leader = world_leader(s->w);
        const struct document *d = leader == NODE_NONE ? NULL : cluster_document(world_brain(s->w, leader));
        const struct assignment *a =
                d ? document_group_const(d, world_group_id((uint8_t)(s->c.groups - 1))) : NULL;

        return a && a->spread != (s->c.everywhere ? GROUP_EVERYWHERE : GROUP_ON_ONE);
}

/* Returns whether packet loss makes etcd unusable while its vote is needed. An exchange with etcd takes four
 * packets, and with 20% loss few exchanges complete within a lease. */
static bool drowns(const struct schedule *s)
{
        return s->c.arbiter == &arbiter_etcd && s->c.loss > 0.1 && nodes_up(s) < s->c.nodes;
}

/* Checks that the nodes that are up take over all groups, while the failed nodes stay off (I2). The check is
 * skipped if the survivors cannot be expected to take over, for example without a quorum. */
static void survivors_recover(struct schedule *s)
{
        make_whole(s);
        world_run(s->w, span_ms(s->c.data ? 9000 : 2500)); /* pauses and shutdowns end */
        if (!schedule_suffices(s, nodes_up(s)) || must_wait(s) || drowns(s) || s->lost_state || s->members)
                return;
        if (!recovers(s, 4) && schedule_suffices(s, nodes_up(s)) && !somebody_waits_for_a_copy(s) &&
            !spread_changes(s)) { /* check the quorum again, as a node may have finished a slow shutdown */
                explain(s);
                found(s, VIOLATION_NO_OWNER, "not every group is held a minute after the survivors are well");
        }
}

static void all_recover(struct schedule *s)
{
        switch_on(s);
        world_run(s->w, span_ms(2500));
        switch_on(s); /* a node that was told to leave while paused has left by now */
        bool well = recovers(s, 8);
        if (!well && nodes_up(s) < s->c.nodes) { /* a node had to wait for the others before leaving */
                switch_on(s);
                well = recovers(s, 8);
        }
        if (!well) {
                explain(s);
                found(s, VIOLATION_NO_OWNER, "not every group is held two minutes after all is well");
                return;
        }
        for (int i = 0; i < 40 && !world_keeps_company(s->w); i++)
                world_run(s->w, span_s(1)); /* a failback may be pending */
        if (!world_keeps_company(s->w)) {
                explain(s);
                found(s, VIOLATION_COMPANY, "not together, apart or within capacity when all is well");
        }
}

/* Waits until the synchronous sets are complete. A replica that was off for long catches up slowly while the
 * primary is being written, and a failback may follow. */
static void copies_come_level(struct schedule *s)
{
        if (world_copies_are_level(s->w))
                return;
        for (int i = 0; i < 120 && !world_copies_are_level(s->w); i++)
                world_run(s->w, span_s(1));
        world_run(s->w, span_s(10));
}

/* Checks that no group moves while there are no faults. First waits for pending failbacks, which recent node
 * failures (those of the last ten minutes) can delay by up to 30 s. */
static void nothing_moves(struct schedule *s)
{
        world_run(s->w, span_s(12));
        switch_on(s);        /* a node whose shutdown was stuck on a stop has left by now */
        take_back_orders(s); /* commands that were issued without a leader have been applied by now */
        world_run(s->w, span_s(40));
        copies_come_level(s);
        if (!s->c.pace.us && !world_has_timing(s->w, 0))
                found(s, VIOLATION_FORK, "the timing that all files say is not in force");
        if (s->members && !world_has_voters(s->w, world_all_nodes(s->w)))
                found(s, VIOLATION_FORK, "those whom all files name do not vote");
        world_reset_figures(s->w);
        world_run(s->w, span_s(5));
        for (uint8_t g = 0; g < s->c.groups; g++) {
                if (world_moves(s->w, g) || world_unheld(s->w, g).us)
                        explain(s);
                if (world_moves(s->w, g))
                        found(s, VIOLATION_MOVED, "group%u moved by itself in calm", g);
                if (world_unheld(s->w, g).us)
                        found(s, VIOLATION_NO_OWNER, "group%u was let go in calm", g);
        }
}

span schedule_takeover_bound(const struct schedule *s)
{
        uint8_t leader = world_leader(s->w);
        bool chosen = s->c.pace.us && leader != NODE_NONE;
        span dead = chosen ? cluster_timing(world_brain(s->w, leader)).dead : s->c.dead;
        span heartbeat = chosen ? cluster_timing(world_brain(s->w, leader)).heartbeat : SPAN_ZERO;

        /* The bound is `dead` on a slow clock, one heartbeat interval, a leader election and two saved
         * versions. */
        return span_us(dead.us * 105 / 100 + span_max(heartbeat, s->c.heartbeat).us + 3 * s->c.save_max.us +
                       span_ms(10).us + (has_third_vote(s) ? s->c.arbiter->slower.us : 0) +
                       (s->c.engines_slow ? 300000 : 0));
}

static int64_t takeover(struct schedule *s, uint8_t group)
{
        uint8_t owner = world_holder(s->w, group);
        bool watched = !must_wait(s) && schedule_suffices(s, s->c.nodes - 1U) && owner != NODE_NONE;

        if (!watched)
                return -1;
        world_run(s->w, span_us(world_random(s->w, 200000)));
        world_reset_figures(s->w);
        world_power_off(s->w, owner);
        world_run(s->w, span_s(4));
        int64_t took = world_unheld(s->w, group).us;
        if (took > schedule_takeover_bound(s).us)
                found(s, VIOLATION_NO_OWNER, "group%u was taken over only after %.1f ms, more than %.1f",
                      group, (double)took / 1000, (double)schedule_takeover_bound(s).us / 1000);
        for (uint8_t g = 0; g < owned_groups(s); g++)
                if (world_moves(s->w, g) > 1)
                        found(s, VIOLATION_MOVED, "group%u moved %u times for one death", g,
                              world_moves(s->w, g));
        return took;
}

/* Checks that the returning nodes start the `everywhere` group, and that the other nodes keep running it. */
static void rejoin_everywhere(struct schedule *s, unsigned were_off)
{
        uint8_t g = owned_groups(s);
        unsigned limit = s->c.instances, stayed = s->c.nodes - were_off;
        unsigned missing = !limit || limit >= s->c.nodes ? were_off : limit > stayed ? limit - stayed : 0;

        if (world_moves(s->w, g) != missing || world_unheld(s->w, g).us)
                found(s, VIOLATION_MOVED,
                      "group%u, which runs everywhere, was started %u times when %u came back", g,
                      world_moves(s->w, g), were_off);
}

/* Checks I4: a returning node disturbs no group. A failback to the node may interrupt a group only for as
 * long as a switchover does. */
static void rejoin(struct schedule *s)
{
        unsigned were_off = s->c.nodes - nodes_up(s);

        world_reset_figures(s->w);
        for (uint8_t i = 0; i < s->c.nodes; i++)
                world_power_on(s->w, i);
        world_run(s->w, span_s(6));
        if (s->c.everywhere)
                rejoin_everywhere(s, were_off);
        for (uint8_t g = 0; g < owned_groups(s); g++) {
                bool stays = g % 2; /* failback = manual */
                if (world_moves(s->w, g) > !stays)
                        found(s, VIOLATION_MOVED, "group%u moved %u times when a node came back", g,
                              world_moves(s->w, g));
                if (world_unheld(s->w, g).us > (stays ? 0 : s->c.stop_max.us + span_ms(30).us))
                        found(s, VIOLATION_NO_OWNER, "group%u was let go for %.1f ms when a node came back",
                              g, (double)world_unheld(s->w, g).us / 1000);
        }
}

static void change_maintenance(struct schedule *s)
{
        uint8_t by = (uint8_t)world_random(s->w, s->c.nodes), node = (uint8_t)world_random(s->w, s->c.nodes);
        uint8_t group = (uint8_t)world_random(s->w, s->c.groups);
        enum order_kind kind = ORDER_GROUP_MAINTENANCE_ON + world_random(s->w, 4);
        span lasts = span_ms(world_random(s->w, 2) ? 500 + world_random(s->w, 4000) : 0);

        schedule_order(s, by, kind, group, node, lasts);
        s->faults++;
        world_run(s->w, span_ms(world_random(s->w, 30)));
}

/* Detaches one node, or restarts havend on all detached nodes. The next fault follows so soon that it can hit
 * any step of the request. */
static void detach_or_attach(struct schedule *s)
{
        uint8_t node = (uint8_t)world_random(s->w, s->c.nodes);

        if (world_random(s->w, 2))
                for (uint8_t i = 0; i < s->c.nodes; i++)
                        world_attach(s->w, i);
        else
                world_detach(s->w, node);
        s->faults++;
        world_run(s->w, span_ms(world_random(s->w, world_random(s->w, 2) ? 20 : 500)));
}

static void trouble_begins(struct schedule *s)
{
        uint32_t before = 0, moves = 0;

        for (uint8_t g = 0; g < owned_groups(s); g++)
                before += world_moves(s->w, g);
        for (uint32_t faults = 4 + world_random(s->w, 12); faults > 0; faults--) {
                if (s->maintenance && world_random(s->w, 2))
                        change_maintenance(s);
                if (s->c.migrates) {
                        schedule_order(s, (uint8_t)world_random(s->w, s->c.nodes), ORDER_MOVE, 0, NODE_NONE,
                                       SPAN_ZERO);
                        s->faults++;
                        world_run(s->w, span_ms(world_random(s->w, world_random(s->w, 2) ? 100 : 1500)));
                }
                if (s->detach)
                        detach_or_attach(s);
                if (s->c.freeze_timeout.us)
                        schedule_disturb(s);
                schedule_fault(s);
                world_run(s->w, span_ms(world_random(s->w, world_random(s->w, 4) ? 700 : 4000)));
        }
        for (uint8_t g = 0; g < owned_groups(s); g++)
                moves += world_moves(s->w, g);
        /* Each fault and each flap may move every group twice: away and back. */
        if (moves - before > owned_groups(s) * 2 * (s->faults + 12 * s->flaps + 2))
                found(s, VIOLATION_MOVED, "%u moves for %u faults", moves - before, s->faults);
}

static uint32_t moves_of(const struct schedule *s)
{
        uint32_t moves = 0;

        for (uint8_t g = 0; g < s->c.groups; g++)
                moves += world_moves(s->w, g);
        return moves;
}

static struct schedule_result result_of(struct schedule *s)
{
        struct schedule_result r = {.nodes = s->c.nodes,
                                    .arbiter = has_third_vote(s) ? s->c.arbiter->name : "absent",
                                    .virtual_us = world_now(s->w).us,
                                    .steps = world_steps(s->w),
                                    .admitted = world_admitted(s->w) > 0,
                                    .said_most = world_said_most(s->w),
                                    .takeover_us = -1};

        if (r.admitted)
                r.admitted_us = world_both_longest(s->w).us;
        if (r.said_most > STORM)
                found(s, VIOLATION_STORM, "%u messages to one node in a second", r.said_most);
        for (int v = 0; v < VIOLATION_COUNT; v++) {
                r.violated[v] = world_violations(s->w, (enum violation)v) > 0;
                r.failed |= r.violated[v];
        }
        snprintf(r.text, sizeof(r.text), "%s", world_violation_text(s->w));
        return r;
}

struct schedule_result schedule_run(const struct schedule_options *o, uint64_t seed, FILE *trace)
{
        struct schedule s = {
                .c = make_config(o, seed, trace), .maintenance = o->maintenance, .detach = o->detach};
        int64_t took = -1;
        uint32_t moves = 0;

        if (o->quiet) {
                s.c.loss = s.c.late = s.c.duplicate = 0;
                s.c.delay_max = span_us(400);
                s.c.heartbeat = span_ms(100);
                s.c.dead = span_ms(500);
                s.c.links = 2;
        }
        if (o->jitter)
                schedule_jitter_config(o, &s.c);
        s.members = s.c.nodes >= 3 && s.c.arbiter != &arbiter_fence && seed / 3 % 2;
        s.w = world_new(&s.c);
        if (o->freeze)
                schedule_check_bound(&s);
        world_settle(s.w, span_s(20));
        if (o->quiet) {
                world_run(s.w, span_s(3600));
        } else if (o->jitter) {
                world_run(s.w, span_s(2)); /* waits for failbacks */
                schedule_jitter(&s, span_s(600));
        } else if (!o->bound_only) {
                if (s.c.pace.us)
                        world_run(s.w, span_s(5)); /* lets the tuning reach the shortest timeout */
                trouble_begins(&s);
                survivors_recover(&s);
                all_recover(&s);
                moves = moves_of(&s);
                /* Skip this phase with placement constraints, because its time limits do not allow for
                 * them. */
                if (seed % CALM_EVERY == 0 && !s.c.words) {
                        world_calm(s.w);
                        if (o->freeze) /* the many pauses have raised the timeout, and with it the failback delay */
                                world_run(s.w, span_s(120));
                        nothing_moves(&s);
                        schedule_check_disturbance(&s);
                        took = takeover(&s, (uint8_t)world_random(s.w, owned_groups(&s)));
                        moves += moves_of(&s);
                        rejoin(&s);
                }
        }
        struct schedule_result r = result_of(&s);
        r.takeover_us = took;
        r.moves = moves;
        r.takeovers = took >= 0;
        for (uint8_t g = 0; o->jitter && g < s.c.groups; g++) {
                r.needless += world_moves(s.w, g);
                r.needless_us += world_unheld(s.w, g).us;
        }
        r.dead_us = s.w && world_leader(s.w) != NODE_NONE
                            ? cluster_timing(world_brain(s.w, world_leader(s.w))).dead.us
                            : 0;
        world_free(s.w);
        return r;
}
