/* What a copy may drop, believe and claim: the pure part of the rules M7 to M19. */
#include "mirror/apply/safety.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static const struct timelines past = {.count = 2, .entries = {{10, 7}, {20, 3}}};

static void a_replaced_file_is_kept_unless_the_owner_had_it(void **state)
{
        static const struct {
                struct replaced_file r;
                enum old_file_disposal fate;
        } rows[] = {
                {{.matches_manifest = true, .has_content = true, .stamp = {30, 99}},
                 DISPOSAL_KEEP_TEMPORARILY}, /* of the timeline that is followed */
                {{.matches_manifest = true, .has_content = true, .stamp = {10, 7}},
                 DISPOSAL_KEEP_TEMPORARILY}, /* which contains this one */
                {{.matches_manifest = true, .has_content = true, .stamp = {10, 8}},
                 DISPOSAL_QUARANTINE}, /* M13: a former owner's surplus */
                {{.matches_manifest = true, .has_content = true, .stamp = {15, 1}},
                 DISPOSAL_QUARANTINE}, /* of the other side of a split */
                {{.matches_manifest = true, .has_content = true, .stamp = {0, 0}},
                 DISPOSAL_QUARANTINE}, /* by hand, seen by a look */
                {{.matches_manifest = false, .has_content = true, .stamp = {10, 1}},
                 DISPOSAL_QUARANTINE}, /* by hand, a moment ago */
                {{.matches_manifest = true,
                  .has_content = true,
                  .missing_on_primary = true,
                  .stamp = {10, 1}},
                 DISPOSAL_QUARANTINE}, /* M9 */
                {{.matches_manifest = true, .has_content = true, .same_content = true, .stamp = {0, 0}},
                 DISPOSAL_DISCARD},
                {{.matches_manifest = true, .stamp = {10, 1}}, DISPOSAL_DISCARD},
                {{.matches_manifest = true, .stamp = {0, 0}}, DISPOSAL_QUARANTINE},
        };

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
                if (apply_choose_old_file_disposal(&past, 30, &rows[i].r) != rows[i].fate)
                        fail_msg("row %zu", i);
}

static void a_copy_claims_nothing_that_it_lacks(void **state)
{
        struct timelines mine = {.count = 1, .entries = {{20, 3}}};
        struct batch_position r = apply_position_init(50);

        apply_cap_position_for_unapplied(&r, 30, (struct version_stamp){30, 44}, 12);
        assert_int_equal(r.applied_version, 44);
        apply_cap_position_for_unapplied(&r, 30, (struct version_stamp){20, 2},
                                         41); /* what is there is older than the timeline */
        assert_int_equal(r.applied_version, 40);
        apply_cap_position_for_vanished(&r, 31);
        assert_int_equal(r.applied_version, 30);
        assert_false(apply_position_commit(&r, &past, 30, 35, &mine)); /* M8 */
        assert_int_equal(timelines_newest(&mine).timeline, 20);
        assert_true(apply_position_commit(&r, &past, 30, 30, &mine));
        assert_int_equal(mine.count, 3);
        assert_int_equal(timelines_newest(&mine).version, 30);
        r = apply_position_init(29);
        assert_false(apply_position_commit(&r, &past, 30, 20, &mine)); /* it never has less than it had */
}

/* M18: else confirmed files are dropped by their last holder. */
static void a_new_timeline_cuts_what_a_copy_contains(void **state)
{
        struct timelines mine = {.count = 3, .entries = {{10, 7}, {15, 2}, {20, 9}}};

        timelines_intersect(&mine, &past);
        assert_int_equal(mine.count, 2);
        assert_int_equal(mine.entries[0].version, 7);
        assert_int_equal(mine.entries[1].timeline, 20);
        assert_int_equal(mine.entries[1].version, 3);
}

static void timelines_are_numbered_upwards(void **state)
{
        struct timelines l = {0};
        uint64_t before = 0;

        for (unsigned i = 0; i < 2 * TIMELINES_MAX; i++) {
                uint64_t line = timelines_next_id(&l, 0, (uint16_t)(i * 7919));
                assert_true(line > before);
                timelines_set_version(&l, (struct version_stamp){line, i});
                before = line;
        }
        assert_int_equal(l.count, TIMELINES_MAX);
        assert_int_equal(timelines_newest(&l).timeline, before);
        assert_true(timelines_next_id(&l, before + (5ULL << 16), 0) > before + (5ULL << 16));
        assert_false(timelines_contain(&l, (struct version_stamp){1ULL << 16, 0})); /* forgotten */
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_replaced_file_is_kept_unless_the_owner_had_it),
                cmocka_unit_test(a_copy_claims_nothing_that_it_lacks),
                cmocka_unit_test(a_new_timeline_cuts_what_a_copy_contains),
                cmocka_unit_test(timelines_are_numbered_upwards),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
