/* Where a group belongs: a row per situation. */
#include "cluster/placement/placement.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define NOBODY NODE_NONE

enum { A, B, C };

struct row {
        const char *situation;
        enum eligibility place[3];
        uint8_t owner, wanted;
        uint8_t to;
        enum placement_reason why;
        enum failback_policy failback;
        bool settled[3];
        bool disabled, unknown;
};

#define FIT     ELIGIBILITY_OK
#define OFF     ELIGIBILITY_OFFLINE
#define UNFIT   ELIGIBILITY_DEGRADED
#define UNABLE  ELIGIBILITY_NOT_READY
#define SETTLED {true, true, true}

/* order of preference: A, B, C */
static const struct row rows[] = {
        {"never placed, all fit: the first",
         {FIT, FIT, FIT},
         NOBODY,
         NOBODY,
         A,
         PLACEMENT_PREFERRED,
         .unknown = true},
        {"never placed, the first is off", {OFF, FIT, FIT}, NOBODY, NOBODY, B, PLACEMENT_PREFERRED},
        {"nobody is there", {OFF, OFF, OFF}, NOBODY, NOBODY, NOBODY, PLACEMENT_NO_ELIGIBLE_NODE},
        {"the owner is fit and preferred: stays",
         {FIT, FIT, FIT},
         A,
         NOBODY,
         A,
         PLACEMENT_STAYS,
         .settled = SETTLED},
        {"the owner is off: the next", {OFF, FIT, FIT}, A, NOBODY, B, PLACEMENT_PREFERRED},
        {"the owner and the next are off", {OFF, OFF, FIT}, A, NOBODY, C, PLACEMENT_PREFERRED},
        {"the preferred is back, but just now: stays", {FIT, FIT, FIT}, B, NOBODY, B, PLACEMENT_STAYS},
        {"the preferred is back and settled: goes home",
         {FIT, FIT, FIT},
         B,
         NOBODY,
         A,
         PLACEMENT_FAILBACK,
         .settled = SETTLED},
        {"failback later, settled by its own measure",
         {FIT, FIT, FIT},
         C,
         NOBODY,
         A,
         PLACEMENT_FAILBACK,
         .failback = FAILBACK_AFTER,
         .settled = SETTLED},
        {"only the second is settled: goes there",
         {FIT, FIT, FIT},
         C,
         NOBODY,
         B,
         PLACEMENT_FAILBACK,
         .settled = {false, true, true}},
        {"failback never: stays",
         {FIT, FIT, FIT},
         B,
         NOBODY,
         B,
         PLACEMENT_STAYS,
         .failback = FAILBACK_MANUAL,
         .settled = SETTLED},
        {"failback is not to one less preferred",
         {OFF, FIT, FIT},
         B,
         NOBODY,
         B,
         PLACEMENT_STAYS,
         .settled = SETTLED},
        {"the preferred failed there: stays away",
         {ELIGIBILITY_FAILED, FIT, FIT},
         B,
         NOBODY,
         B,
         PLACEMENT_STAYS,
         .settled = SETTLED},
        {"an operator wants C", {FIT, FIT, FIT}, A, C, C, PLACEMENT_MANUAL_MOVE, .settled = SETTLED},
        {"what an operator wants beats failback",
         {FIT, FIT, FIT},
         C,
         C,
         C,
         PLACEMENT_MANUAL_MOVE,
         .settled = SETTLED},
        {"wanted, but off: as if not wanted", {FIT, FIT, OFF}, A, C, A, PLACEMENT_STAYS, .settled = SETTLED},
        {"wanted, but failed there", {FIT, FIT, ELIGIBILITY_FAILED}, C, C, A, PLACEMENT_PREFERRED},
        {"the owner is told into standby",
         {ELIGIBILITY_STANDBY, FIT, FIT},
         A,
         NOBODY,
         B,
         PLACEMENT_PREFERRED},
        {"the owner leaves", {ELIGIBILITY_LEAVING, OFF, FIT}, A, NOBODY, C, PLACEMENT_PREFERRED},
        {"the owner failed it", {FIT, ELIGIBILITY_FAILED, FIT}, B, NOBODY, A, PLACEMENT_PREFERRED},
        {"failed everywhere",
         {ELIGIBILITY_FAILED, ELIGIBILITY_FAILED, ELIGIBILITY_FAILED},
         C,
         NOBODY,
         NOBODY,
         PLACEMENT_NO_ELIGIBLE_NODE},
        {"all in standby: nowhere",
         {ELIGIBILITY_STANDBY, ELIGIBILITY_STANDBY, OFF},
         A,
         NOBODY,
         NOBODY,
         PLACEMENT_NO_ELIGIBLE_NODE},
        {"the owner lost its carrier: the next", {UNFIT, FIT, FIT}, A, NOBODY, B, PLACEMENT_PREFERRED},
        {"nobody is well: stays where it is", {UNFIT, UNFIT, UNFIT}, B, NOBODY, B, PLACEMENT_DEGRADED_NODE},
        {"nobody is well, owner off: the first of them",
         {OFF, UNFIT, UNFIT},
         A,
         NOBODY,
         B,
         PLACEMENT_DEGRADED_NODE},
        {"nobody has carrier: stays where it is",
         {UNABLE, UNABLE, UNABLE},
         B,
         NOBODY,
         B,
         PLACEMENT_NO_NODE_READY},
        {"nobody has carrier, owner off: waits",
         {OFF, UNABLE, UNABLE},
         A,
         NOBODY,
         NOBODY,
         PLACEMENT_NO_NODE_READY},
        {"one without carrier, one failed: waits",
         {ELIGIBILITY_FAILED, UNABLE, OFF},
         NOBODY,
         NOBODY,
         NOBODY,
         PLACEMENT_NO_NODE_READY},
        {"not well is better than without carrier",
         {UNABLE, UNFIT, OFF},
         A,
         NOBODY,
         B,
         PLACEMENT_DEGRADED_NODE},
        {"the first with carrier", {UNABLE, FIT, UNABLE}, A, NOBODY, B, PLACEMENT_PREFERRED},
        {"unfit is better than failed",
         {ELIGIBILITY_FAILED, UNFIT, OFF},
         A,
         NOBODY,
         B,
         PLACEMENT_DEGRADED_NODE},
        {"a stranger has the address at the first",
         {ELIGIBILITY_ADDRESS_CONFLICT, FIT, FIT},
         NOBODY,
         NOBODY,
         B,
         PLACEMENT_PREFERRED},
        {"refused, unknown and without vote are no places",
         {ELIGIBILITY_ADDRESS_CONFLICT, ELIGIBILITY_UNCONFIGURED, ELIGIBILITY_NO_VOTE},
         A,
         NOBODY,
         NOBODY,
         PLACEMENT_NO_ELIGIBLE_NODE},
        {"stopped by an operator, wherever it could run",
         {FIT, FIT, FIT},
         A,
         B,
         NOBODY,
         PLACEMENT_DISABLED,
         .disabled = true},
};

/* A cluster of three nodes and a few groups, all of it fit and nothing placed yet. */
struct stage {
        struct cluster_settings settings;
        struct document document;
        struct placement_query q;
        struct placement p[CLUSTER_GROUPS_MAX];
};

static void stage_init(struct stage *s, uint8_t nodes, uint8_t groups)
{
        memset(s, 0, sizeof(*s));
        s->settings.node_count = nodes;
        s->settings.group_count = groups;
        s->document.group_count = groups;
        s->q.settings = &s->settings;
        s->q.document = &s->document;
        for (uint8_t g = 0; g < groups; g++) {
                struct cluster_group *group = &s->settings.group[g];
                group->id = g + 1U;
                group->policy.load = 1;
                group->node_count = nodes;
                for (uint8_t i = 0; i < nodes; i++)
                        group->node[i] = i;
                s->document.group[g] = (struct assignment){
                        .group = group->id, .owner = NODE_NONE, .from = NODE_NONE, .move_target = NODE_NONE};
                s->q.stable[g] = UINT64_MAX;
        }
}

/* Both of a pair, as the configuration makes it. */
static void join(struct stage *s, uint8_t a, uint8_t b)
{
        s->settings.group[a].with |= 1ULL << b;
        s->settings.group[b].with |= 1ULL << a;
        s->settings.group[a].inherits_placement = true;
}

static void part(struct stage *s, uint8_t a, uint8_t b)
{
        s->settings.group[a].apart |= 1ULL << b;
        s->settings.group[b].apart |= 1ULL << a;
}

/* What is computed comes to be. */
static void carry_out(struct stage *s)
{
        placement_compute(&s->q, s->p);
        for (uint8_t g = 0; g < s->settings.group_count; g++)
                s->document.group[g].owner = s->p[g].to;
}

static void set_node(struct stage *s, uint8_t node, enum eligibility place)
{
        for (uint8_t g = 0; g < s->settings.group_count; g++)
                s->q.eligibility[g][node] = (uint8_t)place;
}

static void expect_places(struct stage *s, const char *where)
{
        char found[CLUSTER_GROUPS_MAX + 1] = "";

        carry_out(s);
        for (uint8_t g = 0; g < s->settings.group_count; g++)
                found[g] = s->p[g].to == NODE_NONE ? '-' : (char)('A' + s->p[g].to);
        assert_string_equal(found, where);
        carry_out(s); /* and nothing moves again */
        for (uint8_t g = 0; g < s->settings.group_count; g++)
                assert_int_equal(where[g], s->p[g].to == NODE_NONE ? '-' : 'A' + s->p[g].to);
}

static void single_group_is_placed_as_expected(void **state)
{
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                const struct row *r = &rows[i];
                struct stage s;

                stage_init(&s, 3, 1);
                s.settings.group[0].policy.failback = r->failback;
                s.document.group[0].owner = r->owner;
                s.document.group[0].move_target = r->wanted;
                s.document.group[0].admin = r->disabled ? GROUP_DISABLED : GROUP_ENABLED;
                s.document.group_count = r->unknown ? 0 : 1;
                s.q.stable[0] = 0;
                for (uint8_t n = 0; n < 3; n++) {
                        s.q.eligibility[0][n] = (uint8_t)r->place[n];
                        s.q.stable[0] |= (uint64_t)r->settled[n] << n;
                }
                placement_compute(&s.q, s.p);
                if (s.p[0].to != r->to || s.p[0].reason != r->why)
                        fail_msg("%s: went to %d because %s, not to %d because %s", r->situation,
                                 s.p[0].to == NODE_NONE ? -1 : s.p[0].to,
                                 placement_reason_text(s.p[0].reason), r->to == NODE_NONE ? -1 : r->to,
                                 placement_reason_text(r->why));
        }
}

/* Failing nodes one after the other moves the group down its list and never to a node that is not on it. */
static void group_runs_only_on_listed_nodes(void **state)
{
        struct stage s;

        stage_init(&s, 3, 1);
        s.settings.group[0].node_count = 2;
        memcpy(s.settings.group[0].node, (uint8_t[]){C, A}, 2);
        s.q.eligibility[0][B] = ELIGIBILITY_NOT_LISTED;
        expect_places(&s, "C");
        s.q.eligibility[0][C] = ELIGIBILITY_OFFLINE;
        expect_places(&s, "A");
        s.q.eligibility[0][A] = ELIGIBILITY_FAILED;
        expect_places(&s, "-");
}

/* As keepalived's priorities and weights: 150 and 100, and a script that costs 60. */
static void higher_preference_wins(void **state)
{
        struct stage s;

        stage_init(&s, 3, 1);
        s.settings.group[0].preference[A] = 150;
        s.settings.group[0].preference[B] = s.settings.group[0].preference[C] = 100;
        expect_places(&s, "A");
        s.q.penalty[A] = 50; /* equal: the order counts */
        expect_places(&s, "A");
        s.q.penalty[A] = 60;
        s.q.penalty[B] = 10;
        expect_places(&s, "C");
        s.q.penalty[B] = 0;
        expect_places(&s, "B");
        s.q.penalty[A] = 0;
        s.q.stable[0] = 0;
        expect_places(&s, "B");
        s.q.stable[0] = UINT64_MAX;
        s.settings.group[0].policy.failback = FAILBACK_MANUAL;
        expect_places(&s, "B");
        set_node(&s, B, ELIGIBILITY_DEGRADED);
        set_node(&s, C, ELIGIBILITY_DEGRADED);
        s.q.penalty[A] = 1000; /* fit is better than preferred */
        expect_places(&s, "A");
}

/* --- several groups --- */

static void capacity_is_not_exceeded(void **state)
{
        struct stage s;

        stage_init(&s, 3, 4);
        s.settings.capacity[A] = 2;
        s.settings.capacity[B] = s.settings.capacity[C] = 1;
        expect_places(&s, "AABC");
        set_node(&s, C, ELIGIBILITY_OFFLINE);
        expect_places(&s, "AAB-");
        assert_int_equal(s.p[3].reason, PLACEMENT_NO_CAPACITY);
        set_node(&s, C, ELIGIBILITY_OK);
        expect_places(&s, "AABC");
}

static void spare_node_takes_only_one_group(void **state)
{
        struct stage s;

        stage_init(&s, 3, 2);
        s.settings.capacity[A] = s.settings.capacity[B] = s.settings.capacity[C] = 1;
        memcpy(s.settings.group[0].node, (uint8_t[]){A, C}, 2);
        memcpy(s.settings.group[1].node, (uint8_t[]){B, C}, 2);
        s.settings.group[0].node_count = s.settings.group[1].node_count = 2;
        s.q.eligibility[0][B] = s.q.eligibility[1][A] = ELIGIBILITY_NOT_LISTED;
        expect_places(&s, "AB");
        s.q.eligibility[0][A] = ELIGIBILITY_OFFLINE;
        expect_places(&s, "CB");
        s.q.eligibility[1][B] = ELIGIBILITY_OFFLINE;
        expect_places(&s, "C-"); /* who came first keeps the spare */
        s.settings.group[1].policy.priority = 5;
        expect_places(&s, "-C"); /* unless the other matters more */
        s.q.eligibility[0][A] = ELIGIBILITY_OK;
        expect_places(&s, "AC");
}

static void lower_priority_is_displaced_only_if_necessary(void **state)
{
        struct stage s;

        stage_init(&s, 2, 3);
        s.settings.capacity[A] = s.settings.capacity[B] = 1;
        s.settings.group[2].policy.priority = 10;
        s.document.group[0].owner = A;
        s.document.group[2].admin = GROUP_DISABLED;
        s.document.group[1].admin = GROUP_DISABLED;
        expect_places(&s, "A--");
        s.document.group[2].admin = GROUP_ENABLED;
        expect_places(&s, "A-B"); /* there is room elsewhere */
        s.document.group[1].admin = GROUP_ENABLED;
        expect_places(&s, "A-B");
        set_node(&s, B, ELIGIBILITY_OFFLINE);
        placement_compute(&s.q, s.p);
        assert_int_equal(s.p[2].reason, PLACEMENT_DISPLACES_OTHERS);
        expect_places(&s, "--A");
}

static void a_group_makes_room_for_one_that_can_run_nowhere_else(void **state)
{
        struct stage s;

        stage_init(&s, 2, 2);
        s.settings.capacity[A] = s.settings.capacity[B] = 1;
        s.document.group[0].owner = A;
        s.q.eligibility[1][B] = ELIGIBILITY_OUT_OF_SYNC;
        expect_places(&s, "BA");
        s.document.group[0].owner = B; /* A failback does not take the room again. */
        s.q.stable[0] = 1 << A;
        expect_places(&s, "BA");
        s.document.group[0].owner = A;
        s.q.eligibility[0][B] = ELIGIBILITY_DEGRADED;
        expect_places(&s, "A-");
}

/* Group 0 has failed over to the spare node C, and its own node is idle again. */
static void stage_two_plus_one(struct stage *s)
{
        stage_init(s, 3, 2);
        s->settings.capacity[A] = s->settings.capacity[B] = s->settings.capacity[C] = 1;
        s->settings.group[0].policy.priority = 10;
        s->settings.group[0].policy.failback = FAILBACK_MANUAL;
        s->q.eligibility[0][B] = s->q.eligibility[1][A] = ELIGIBILITY_NOT_LISTED;
        s->document.group[0].owner = C;
        expect_places(s, "CB");
}

static void no_group_stays_down_beside_an_idle_node(void **state)
{
        const enum eligibility own[] = {ELIGIBILITY_OFFLINE, ELIGIBILITY_STANDBY, ELIGIBILITY_NOT_READY};
        const enum eligibility spare[] = {ELIGIBILITY_OK, ELIGIBILITY_DEGRADED, ELIGIBILITY_PARTIAL,
                                          ELIGIBILITY_RETRY};
        struct stage s;

        for (int i = 0; i < 3 * 4 * 2; i++) {
                stage_two_plus_one(&s);
                s.q.eligibility[1][B] = (uint8_t)own[i % 3];
                s.q.eligibility[1][C] = (uint8_t)spare[i / 3 % 4];
                s.document.group[0].move_target = i / 12 ? C : NODE_NONE;
                expect_places(&s, "AC");
        }
}

static void no_group_makes_room_in_vain(void **state)
{
        struct stage s;

        stage_two_plus_one(&s);
        s.q.eligibility[1][B] = ELIGIBILITY_NOT_READY;
        s.q.briefly_unready = 2;
        expect_places(&s, "CB");
        s.q.eligibility[1][B] = ELIGIBILITY_FAILED; /* The next attempt can be made on B. */
        s.q.eligibility[1][C] = ELIGIBILITY_RETRY;
        expect_places(&s, "C-");
        s.q.eligibility[1][C] = ELIGIBILITY_DEGRADED;
        s.q.out_of_service[1] = 1 << C;
        expect_places(&s, "C-");
}

static void failback_leaves_room_for_a_retry(void **state)
{
        struct stage s;

        stage_init(&s, 2, 2);
        s.settings.capacity[A] = s.settings.capacity[B] = 1;
        s.document.group[0].owner = B;
        s.document.group[1].failed = 1 << A;
        s.q.retried = 2;
        s.q.eligibility[1][A] = ELIGIBILITY_FAILED;
        s.q.eligibility[1][B] = ELIGIBILITY_NOT_LISTED;
        expect_places(&s, "B-");
        s.q.retried = 0;
        expect_places(&s, "A-");
}

static void colocated_groups_move_together(void **state)
{
        struct stage s;

        stage_init(&s, 3, 3);
        join(&s, 2, 0); /* 2 goes with 0, whose list counts */
        memcpy(s.settings.group[2].node, (uint8_t[]){C, B, A}, 3);
        expect_places(&s, "AAA");
        assert_int_equal(s.p[0].unit, 1 << 0 | 1 << 2);
        assert_int_equal(s.p[2].unit, s.p[0].unit);
        assert_int_equal(s.p[1].unit, 1 << 1);
        s.q.eligibility[2][A] = ELIGIBILITY_FAILED;
        expect_places(&s, "BAB");
        s.q.eligibility[0][B] = ELIGIBILITY_DEGRADED;
        expect_places(&s, "CAC");
        s.document.group[2].move_target = s.document.group[0].move_target = B;
        s.q.eligibility[0][B] = ELIGIBILITY_OK;
        expect_places(&s, "BAB");
        s.document.group[0].admin = GROUP_DISABLED; /* the other goes on, by its own list from now on */
        s.document.group[2].move_target = NODE_NONE;
        expect_places(&s, "-AC");
        assert_int_equal(s.p[2].unit, 1 << 2);
}

static void colocated_groups_need_capacity_for_all(void **state)
{
        struct stage s;

        stage_init(&s, 2, 3);
        join(&s, 1, 0);
        s.settings.capacity[A] = 2;
        s.settings.capacity[B] = 1;
        s.document.group[2].owner = A;
        s.settings.group[2].policy.priority = 1;
        s.q.eligibility[2][B] = ELIGIBILITY_NOT_LISTED;
        expect_places(&s, "--A");
        s.q.eligibility[2][B] = ELIGIBILITY_OK;
        expect_places(&s, "AAB");
}

static void apart_groups_never_share_a_node(void **state)
{
        struct stage s;

        stage_init(&s, 2, 2);
        part(&s, 0, 1);
        expect_places(&s, "AB");
        set_node(&s, B, ELIGIBILITY_OFFLINE);
        expect_places(&s, "A-");
        assert_int_equal(s.p[1].reason, PLACEMENT_NO_CAPACITY);
        set_node(&s, B, ELIGIBILITY_OK);
        s.document.group[0].move_target = B;
        s.document.group[1].owner = B;
        expect_places(&s, "AB"); /* a wish disturbs nobody */
}

static void failback_waits_for_room(void **state)
{
        struct stage s;

        stage_init(&s, 2, 2);
        s.settings.capacity[A] = 1;
        s.document.group[0].owner = B;
        s.document.group[1].owner = A;
        expect_places(&s, "BA");
        s.document.group[1].admin = GROUP_DISABLED;
        expect_places(&s, "A-");
}

static void dependent_of_a_stopped_group_is_stopped(void **state)
{
        struct stage s;

        stage_init(&s, 2, 3);
        s.settings.group[0].after = 1ULL << 1;
        s.settings.group[1].after = 1ULL << 2;
        s.document.group[2].admin = GROUP_DISABLED;
        expect_places(&s, "---");
        assert_int_equal(s.p[0].reason, PLACEMENT_DEPENDENCY_STOPPED);
        assert_int_equal(s.p[2].reason, PLACEMENT_DISABLED);
        s.document.group[2].admin = GROUP_ENABLED;
        expect_places(&s, "AAA");
}

static void everywhere_group_uses_capacity_without_an_owner(void **state)
{
        struct stage s;

        stage_init(&s, 2, 2);
        s.settings.group[0].everywhere = true;
        s.settings.group[0].policy.load = 3;
        s.settings.capacity[A] = 3;
        s.settings.capacity[B] = 4;
        expect_places(&s, "-B");
        s.document.group[0].admin = GROUP_DISABLED;
        expect_places(&s, "-A");
}

/* Whatever the nodes and the wishes: no more than capacity, together and apart as told, the same answer again
 * when it has been carried out, and nobody moved who could have stayed. */
static void random_placement_is_valid_and_stable(void **state)
{
        uint32_t random = 1;
        struct stage s;

        for (int round = 0; round < 3000; round++) {
                uint8_t nodes = (uint8_t)(2 + round % 15), groups = (uint8_t)(2 + round % 61);
                stage_init(&s, nodes, groups);
                for (uint8_t g = 0; g < groups; g++) {
                        random = random * 1664525 + 1013904223;
                        s.settings.group[g].policy.load = (uint16_t)(random >> 28);
                        s.settings.group[g].policy.priority = (int16_t)(random >> 20 & 3);
                        s.document.group[g].owner = (uint8_t)((random >> 8) % (nodes + 1U));
                        if (s.document.group[g].owner == nodes)
                                s.document.group[g].owner = NODE_NONE;
                        if (random >> 16 & 1 && g + 1 < groups && g % 3 == 0)
                                join(&s, g, (uint8_t)(g + 1));
                        else if (g % 5 == 2 && g + 3 < groups)
                                part(&s, g, (uint8_t)(g + 3));
                        if (random >> 18 & 1)
                                s.settings.group[g].policy.failback = FAILBACK_MANUAL;
                }
                for (uint8_t i = 0; i < nodes; i++) {
                        random = random * 1664525 + 1013904223;
                        s.settings.capacity[i] = random >> 26;
                        if (random >> 24 & 3)
                                continue;
                        set_node(&s, i, random >> 23 & 1 ? ELIGIBILITY_OFFLINE : ELIGIBILITY_DEGRADED);
                }
                carry_out(&s);
                /* a failback may open the way for another: a few turns, then rest */
                for (int turn = 0; turn < 20; turn++)
                        carry_out(&s);
                struct placement before[CLUSTER_GROUPS_MAX];
                memcpy(before, s.p, sizeof(before));
                carry_out(&s);
                for (uint8_t g = 0; g < groups; g++) {
                        assert_int_equal(before[g].to, s.p[g].to);
                        uint64_t there = 0;
                        for (uint8_t o = 0; o < groups; o++)
                                there |= s.p[o].to == s.p[g].to ? 1ULL << o : 0;
                        if (s.p[g].to == NODE_NONE)
                                continue;
                        assert_int_equal(there & s.settings.group[g].apart, 0);
                        assert_int_equal(there & s.settings.group[g].with, s.settings.group[g].with);
                        if (s.settings.capacity[s.p[g].to])
                                assert_true(placement_node_load(&s.q, there, s.p[g].to) <=
                                            s.settings.capacity[s.p[g].to]);
                }
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(single_group_is_placed_as_expected),
                cmocka_unit_test(group_runs_only_on_listed_nodes),
                cmocka_unit_test(higher_preference_wins),
                cmocka_unit_test(capacity_is_not_exceeded),
                cmocka_unit_test(spare_node_takes_only_one_group),
                cmocka_unit_test(lower_priority_is_displaced_only_if_necessary),
                cmocka_unit_test(a_group_makes_room_for_one_that_can_run_nowhere_else),
                cmocka_unit_test(no_group_stays_down_beside_an_idle_node),
                cmocka_unit_test(no_group_makes_room_in_vain),
                cmocka_unit_test(failback_leaves_room_for_a_retry),
                cmocka_unit_test(colocated_groups_move_together),
                cmocka_unit_test(colocated_groups_need_capacity_for_all),
                cmocka_unit_test(apart_groups_never_share_a_node),
                cmocka_unit_test(failback_waits_for_room),
                cmocka_unit_test(dependent_of_a_stopped_group_is_stopped),
                cmocka_unit_test(everywhere_group_uses_capacity_without_an_owner),
                cmocka_unit_test(random_placement_is_valid_and_stable),
        };

        return cmocka_run_group_tests_name("placement", tests, nullptr, nullptr);
}
