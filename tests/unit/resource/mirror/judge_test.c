/* What a copy may drop, believe and claim: the pure part of the rules M7 to M19. */
#include "resource/mirror/apply/safety.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static const struct lines past = {.count = 2, .at = {{10, 7}, {20, 3}}};

static void a_replaced_file_is_kept_unless_the_owner_had_it(void **state)
{
        static const struct {
                struct replaced r;
                enum fate fate;
        } rows[] = {
                {{.known = true, .content = true, .stamp = {30, 99}},
                 FATE_HOLD}, /* of the timeline that is followed */
                {{.known = true, .content = true, .stamp = {10, 7}}, FATE_HOLD}, /* which contains this one */
                {{.known = true, .content = true, .stamp = {10, 8}},
                 FATE_ASIDE}, /* M13: a former owner's surplus */
                {{.known = true, .content = true, .stamp = {15, 1}},
                 FATE_ASIDE}, /* of the other side of a split */
                {{.known = true, .content = true, .stamp = {0, 0}}, FATE_ASIDE}, /* by hand, seen by a look */
                {{.known = false, .content = true, .stamp = {10, 1}}, FATE_ASIDE}, /* by hand, a moment ago */
                {{.known = true, .content = true, .lacked = true, .stamp = {10, 1}}, FATE_ASIDE}, /* M9 */
                {{.known = true, .content = true, .same = true, .stamp = {0, 0}}, FATE_DROP},
                {{.known = true, .stamp = {10, 1}}, FATE_DROP},
                {{.known = true, .stamp = {0, 0}}, FATE_ASIDE},
        };

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
                if (judge_replaced(&past, 30, &rows[i].r) != rows[i].fate)
                        fail_msg("row %zu", i);
}

static void a_copy_claims_nothing_that_it_lacks(void **state)
{
        struct lines mine = {.count = 1, .at = {{20, 3}}};
        struct reach r = reach_begin(50);

        reach_unfinished(&r, 30, (struct stamp){30, 44}, 12);
        assert_int_equal(r.reach, 44);
        reach_unfinished(&r, 30, (struct stamp){20, 2}, 41); /* what is there is older than the timeline */
        assert_int_equal(r.reach, 40);
        reach_out_of_sight(&r, 31);
        assert_int_equal(r.reach, 30);
        assert_false(reach_claim(&r, &past, 30, 35, &mine)); /* M8 */
        assert_int_equal(lines_newest(&mine).line, 20);
        assert_true(reach_claim(&r, &past, 30, 30, &mine));
        assert_int_equal(mine.count, 3);
        assert_int_equal(lines_newest(&mine).version, 30);
        r = reach_begin(29);
        assert_false(reach_claim(&r, &past, 30, 20, &mine)); /* it never has less than it had */
}

/* M18: else confirmed files are dropped by their last holder. */
static void a_new_timeline_cuts_what_a_copy_contains(void **state)
{
        struct lines mine = {.count = 3, .at = {{10, 7}, {15, 2}, {20, 9}}};

        lines_cut(&mine, &past);
        assert_int_equal(mine.count, 2);
        assert_int_equal(mine.at[0].version, 7);
        assert_int_equal(mine.at[1].line, 20);
        assert_int_equal(mine.at[1].version, 3);
}

static void timelines_are_numbered_upwards(void **state)
{
        struct lines l = {0};
        uint64_t before = 0;

        for (unsigned i = 0; i < 2 * LINES_MAX; i++) {
                uint64_t line = lines_begin(&l, 0, (uint16_t)(i * 7919));
                assert_true(line > before);
                lines_set(&l, (struct stamp){line, i});
                before = line;
        }
        assert_int_equal(l.count, LINES_MAX);
        assert_int_equal(lines_newest(&l).line, before);
        assert_true(lines_begin(&l, before + (5ULL << 16), 0) > before + (5ULL << 16));
        assert_false(lines_contain(&l, (struct stamp){1ULL << 16, 0})); /* forgotten */
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_replaced_file_is_kept_unless_the_owner_had_it),
                cmocka_unit_test(a_copy_claims_nothing_that_it_lacks),
                cmocka_unit_test(a_new_timeline_cuts_what_a_copy_contains),
                cmocka_unit_test(timelines_are_numbered_upwards),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
