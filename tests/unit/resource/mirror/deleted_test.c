/* The limits of a mass deletion, and the formats that one release leaves to the next: kept files and names in requests. */
#include "mirror/request/format.h"
#include "mirror/trash/deletions.h"
#include "mirror/trash/trash.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static bool is_mass_deletion(uint64_t deleted, uint64_t of)
{
        struct mass_deletion d = {0};

        mass_deletion_update(&d, 1000, deleted, of - deleted);
        return d.raised_ms != 0;
}

static void only_a_large_share_is_a_mass_deletion(void **state)
{
        assert_false(is_mass_deletion(9, 9));
        assert_true(is_mass_deletion(10, 11));
        assert_false(is_mass_deletion(49, 60));
        assert_false(is_mass_deletion(5000, 15000));
        assert_true(is_mass_deletion(5001, 15000));
        assert_true(is_mass_deletion(100000, 5000000));
}

static void turnover_is_not_a_mass_deletion(void **state)
{
        struct mass_deletion d = {0};

        for (int64_t ms = 1000; ms < 2 * MASS_DELETION_WINDOW_MS; ms += 1000) {
                mass_deletion_update(&d, ms, 20, 500);
                assert_int_equal(d.raised_ms, 0);
        }
}

static void a_slow_deletion_adds_up_and_ends_with_the_restore(void **state)
{
        struct mass_deletion d = {0};

        for (uint64_t i = 1; i <= 60; i++)
                mass_deletion_update(&d, (int64_t)i * 1000, 10, 1000 - 10 * i);
        assert_int_equal(d.lost, 600);
        mass_deletion_update(&d, 70000, 0, 700);
        assert_int_not_equal(d.raised_ms, 0);
        mass_deletion_update(&d, 80000, 0, 990);
        assert_int_equal(d.raised_ms, 0);
}

/* An application unpacks an update beside its files, and later removes it. */
static void temporary_files_are_not_a_mass_deletion(void **state)
{
        for (int64_t begin = 1000; begin < 3 * MASS_DELETION_WINDOW_MS; begin += 10000) {
                struct mass_deletion d = {0};
                for (int64_t ms = 1; ms <= begin; ms += 60000)
                        mass_deletion_update(&d, ms, 0, 6000);
                mass_deletion_update(&d, begin + 10000, 1, 10000);
                mass_deletion_update(&d, begin + 30000, 1, 10000);
                mass_deletion_update(&d, begin + 50000, 4000, 6000);
                assert_int_equal(d.raised_ms, 0);
                mass_deletion_update(&d, begin + 60000, 4000, 2000);
                assert_int_equal(d.lost, 4000);
                assert_int_not_equal(d.raised_ms, 0);
        }
}

static void generations_keep_their_names(void **state)
{
        char name[TRASH_GENERATION_SIZE];

        trash_format_generation(1700000000, 3, name);
        assert_string_equal(name, "2023-11-14_22.13.3");
        assert_int_equal(trash_parse_generation_time("2023-11-14_22.13.3"), 1699999980);
        assert_int_equal(trash_parse_generation_time("2023-11-14_22.13."), -1);
        assert_int_equal(trash_parse_generation_time("notes"), -1);
}

static void names_that_are_not_text_keep_their_bytes(void **state)
{
        json_t *sample = json_loads("{\"path\": \"caf?\", \"path_hex\": \"636166e9\"}", 0, nullptr);
        json_t *written = request_set_file_name(json_object(), "path", "caf\xe9");
        char name[8];

        assert_true(json_equal(written, sample));
        assert_true(request_get_file_name(sample, "path", name, sizeof(name)));
        assert_string_equal(name, "caf\xe9");
        assert_false(request_get_file_name(sample, "path", name, 4));
        json_decref(written);
        json_decref(sample);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_a_large_share_is_a_mass_deletion),
                cmocka_unit_test(turnover_is_not_a_mass_deletion),
                cmocka_unit_test(a_slow_deletion_adds_up_and_ends_with_the_restore),
                cmocka_unit_test(temporary_files_are_not_a_mass_deletion),
                cmocka_unit_test(generations_keep_their_names),
                cmocka_unit_test(names_that_are_not_text_keep_their_bytes),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
