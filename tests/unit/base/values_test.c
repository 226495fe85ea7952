/* Tests the functions for numbers, string lists, paths and arrays. */
#include "base/array.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static void number_accepts_only_digits_in_range(void **state)
{
        const char *invalid[] = {"", " 1", "1 ", "+1", "-1", "0x1", "1\n", "18446744073709551616"};
        uint64_t n = 7;
        uint32_t u32;
        uint16_t u16;

        for (size_t i = 0; i < ARRAY_SIZE(invalid); i++)
                assert_false(number_parse(invalid[i], 0, UINT64_MAX, &n));
        assert_false(number_parse("0", 1, 9, &n));
        assert_false(number_parse("10", 1, 9, &n));
        assert_int_equal(n, 7);
        assert_true(number_parse("18446744073709551615", 0, UINT64_MAX, &n) && n == UINT64_MAX);
        assert_true(number_parse_u32("4294967295", &u32) && u32 == UINT32_MAX);
        assert_false(number_parse_u32("4294967296", &u32));
        assert_true(number_parse_u16("065535", &u16) && u16 == UINT16_MAX);
        assert_false(number_parse_u16("65536", &u16));
}

static void prefix_and_suffix_must_match_completely(void **state)
{
        assert_true(text_starts_with("abc", ""));
        assert_false(text_starts_with("ab", "abc"));
        assert_true(text_ends_with("abc", "bc"));
        assert_false(text_ends_with("bc", "abc"));
        assert_string_equal(text_skip_prefix("abc", "ab"), "c");
        assert_null(text_skip_prefix("abc", "b"));
}

static void list_search_matches_whole_entries(void **state)
{
        const char *names[] = {"a", nullptr, "bc"};

        assert_int_equal(text_index("bc", names, 3), 2);
        assert_int_equal(text_index("b", names, 3), -1);
        assert_false(text_is_listed("a", nullptr));
        assert_true(TEXT_IS_ONE_OF("b", "a", "b"));
        assert_false(TEXT_IS_ONE_OF("B", "a", "b"));
        assert_true(TEXT_IS_ONE_OF_NOCASE("B", "a", "b"));
}

static void path_comparison_respects_components(void **state)
{
        assert_true(path_is_within("/srv", "/srv//"));
        assert_true(path_is_within("/srv/a", "/srv"));
        assert_true(path_is_within("/srv", "/"));
        assert_false(path_is_within("/srv2", "/srv"));
        assert_false(path_is_within("/srv", "/srv/a"));
        assert_false(path_is_within("srv", ""));
}

static void truncated_path_names_no_file(void **state)
{
        char slashes[PATH_MAX] = "";

        memset(slashes, '/', PATH_MAX - 1);
        assert_int_equal(access(PATH_FORMAT("%s", slashes), F_OK), 0);
        assert_int_equal(access(PATH_FORMAT("%s//missing", slashes), F_OK), -1);
        assert_int_equal(errno, ENAMETOOLONG);
}

static void array_keeps_its_elements_while_growing(void **state)
{
        int *reserved = nullptr, *appended = nullptr;
        size_t capacity = 0, count = 0;

        for (int i = 0; i < 100; i++) {
                assert_true(ARRAY_RESERVE(reserved, capacity, count + 1));
                int *element = ARRAY_APPEND(appended, count);
                assert_int_equal(*element, 0);
                *element = reserved[i] = i;
        }
        assert_int_equal(capacity, 128);
        for (int i = 0; i < 100; i++)
                assert_true(reserved[i] == i && appended[i] == i);
        free(reserved);
        free(appended);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(number_accepts_only_digits_in_range),
                cmocka_unit_test(prefix_and_suffix_must_match_completely),
                cmocka_unit_test(list_search_matches_whole_entries),
                cmocka_unit_test(path_comparison_respects_components),
                cmocka_unit_test(truncated_path_names_no_file),
                cmocka_unit_test(array_keeps_its_elements_while_growing),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
