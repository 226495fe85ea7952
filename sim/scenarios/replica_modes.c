/* Scenarios with asynchronous replicas, replicas that are never promoted, and strict mode: K9 to K11 of docs/rules.md. */
#include "scenarios/replication_helpers.h"

#include <string.h>

#define ALPHA 0
#define BETA  1
#define GAMMA 2

#define THREE(...)                                                                                           \
        {                                                                                                    \
                .nodes = 3, .copies = 1, .arbiter = &arbiter_witness, __VA_ARGS__                            \
        }

static void expect_no_writes(struct stage *s, span length)
{
        uint32_t before = world_acknowledged(s->w, 0);

        stage_run(s, length);
        expect(s, world_acknowledged(s->w, 0) == before, "writes were acknowledged");
}

static void expect_blocked(struct stage *s, const char *reason)
{
        uint8_t leader = world_leader(s->w);
        char text[NOTE_TEXT] = "";

        expect_holder(s, 0, NODE_NONE);
        if (leader != NODE_NONE)
                cluster_group(world_brain(s->w, leader), 0, (instant){INT64_MAX / 2}, text, sizeof(text));
        expect(s, strstr(text, reason), "the status is \"%s\"", text);
}

static void reload_all(struct stage *s, uint32_t file)
{
        for (uint8_t node = 0; node < 3; node++) {
                world_configure(s->w, node, file, true);
                stage_wait_some(s, span_ms(200));
        }
        stage_run(s, span_s(3));
}

static void asynchronous_replica_fails(struct stage *s)
{
        expect_current(s, 3);
        world_part_engines(s->w, ALPHA, GAMMA, true);
        for (int i = 0; i < 10; i++)
                expect_writes(s, span_ms(150));
        world_part_engines(s->w, ALPHA, GAMMA, false);
        world_power_off(s->w, BETA);
        stage_run(s, span_s(3));
        expect_current(s, 1);
        expect_writes(s, span_ms(100));
}

/* Makes the primary fail while beta is not synchronous, so that an operator has to promote gamma. */
static void operator_promotes(struct stage *s, const char *reason)
{
        stage_move(s, 0, GAMMA);
        stage_run(s, span_s(2));
        expect_holder(s, 0, ALPHA);
        world_part_engines(s->w, ALPHA, BETA, true);
        stage_run(s, span_s(2));
        world_power_off(s->w, ALPHA);
        stage_run(s, span_s(3));
        expect_blocked(s, reason);
        world_accept_loss(s->w);
        stage_order(s, ORDER_ACCEPT, 0, GAMMA, SPAN_ZERO);
        stage_run(s, span_s(3));
        expect_holder(s, 0, GAMMA);
        expect_writes(s, span_ms(100));
        world_part_engines(s->w, ALPHA, BETA, false);
        world_power_on(s->w, ALPHA);
        stage_run(s, span_s(8));
        expect_holder(s, 0, GAMMA);
        expect_current(s, 7);
        stage_move(s, 0, ALPHA);
        stage_run(s, span_s(3));
        expect_holder(s, 0, ALPHA);
}

static void asynchronous_replica_is_promoted(struct stage *s)
{
        operator_promotes(
                s,
                "waiting for alpha, because no other node has the latest writes; to continue without those "
                "writes, run 'haven move group0 gamma --accept-loss'");
        expect_current(s, 3);
}

static void reserved_replica_is_promoted(struct stage *s)
{
        expect_current(s, 7);
        operator_promotes(s, "gamma has all acknowledged writes, but is never promoted automatically");
        expect_current(s, 7);
}

static void failover_skips_reserved_replica(struct stage *s)
{
        stage_wait_some(s, span_ms(300));
        world_power_off(s->w, ALPHA);
        stage_run(s, span_s(2));
        expect_holder(s, 0, GAMMA);
        expect_current(s, 6);
}

static void reload_changes_the_class(struct stage *s)
{
        reload_all(s, FILE_PLAIN);
        expect_current(s, 7);
        stage_move(s, 0, GAMMA);
        stage_run(s, span_s(3));
        reload_all(s, 0);
        expect_holder(s, 0, GAMMA);
        expect_writes(s, span_ms(100));
        stage_move(s, 0, BETA);
        stage_run(s, span_s(3));
        expect_holder(s, 0, BETA);
        expect_current(s, 3);
}

static void strict_mode_holds(struct stage *s)
{
        world_power_off(s->w, BETA);
        stage_run(s, span_ms(100));
        expect_no_writes(s, span_s(2));
        expect_current(s, 1);
        world_kill_core(s->w, ALPHA, span_ms(20));
        expect_no_writes(s, span_s(3));
        world_power_on(s->w, BETA);
        expect_writes(s, span_s(10));
        stage_run(s, span_s(5));
        expect_current(s, 3);
        world_power_off(s->w, ALPHA);
        expect_no_writes(s, span_s(3));
        expect_holder(s, 0, BETA);
        world_power_on(s->w, ALPHA);
        expect_writes(s, span_s(10));
}

static void strict_mode_is_reloaded(struct stage *s)
{
        world_part_engines(s->w, ALPHA, BETA, true);
        world_part_engines(s->w, ALPHA, GAMMA, true);
        stage_run(s, span_s(1));
        expect_no_writes(s, span_s(1));
        reload_all(s, FILE_PLAIN);
        expect_writes(s, span_ms(100));
        reload_all(s, 0);
        expect_no_writes(s, span_s(1));
        world_part_engines(s->w, ALPHA, GAMMA, false);
        expect_writes(s, span_s(10));
}

const struct scenario scenarios_replicas[] = {
        {"replicas-asynchronous-one-fails", "K9: commits do not wait for it", THREE(.asynchronous = 4),
         asynchronous_replica_fails},
        {"replicas-asynchronous-one-is-promoted", "K10: only by an operator", THREE(.asynchronous = 4),
         asynchronous_replica_is_promoted},
        {"replicas-synchronous-one-is-promoted", "K10: only by an operator, although it has all writes",
         THREE(.never_promoted = 4), reserved_replica_is_promoted},
        {"replicas-failover-skips-one", "K10: the next node in the list takes over",
         THREE(.never_promoted = 2), failover_skips_reserved_replica},
        {"replicas-reload", "K9, K10: a primary that becomes asynchronous stays until it is moved",
         THREE(.asynchronous = 4), reload_changes_the_class},
        {"replicas-strict", "K11: through a replica's failure, a restart of the core and a failover",
         THREE(.asynchronous = 4, .strict = true), strict_mode_holds},
        {"replicas-strict-reload", "K11: turned off and on while there is no replica", THREE(.strict = true),
         strict_mode_is_reloaded},
        {0}};
