/* Tests the JSON accessors with present, missing and mistyped members. */
#include "base/json.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static const char *const names[] = {"", "up"};

static void reads_members(void **state)
{
        json_t *o = json_pack("{s:s, s:I, s:b}", "s", "up", "n", -(1LL << 40), "b", 1);
        char text[3];

        assert_string_equal(json_get_string(o, "s"), "up");
        assert_true(json_get_integer(o, "n") == -(1LL << 40));
        assert_true(json_get_bool(o, "b"));
        assert_int_equal(json_get_enum(o, "s", names, 2), 1);
        assert_int_equal(json_get_enum(o, "s", names, 1), -1);
        assert_true(json_has_string(o, "s", "up"));
        assert_false(json_has_string(o, "s", nullptr));
        assert_false(json_copy_string(o, "s", text, 2));
        assert_true(json_copy_string(o, "s", text, 3));
        assert_string_equal(text, "up");
        json_decref(o);
}

static void treats_other_types_as_missing(void **state)
{
        json_t *objects[] = {nullptr, json_array(), json_object(), json_pack("{s:f}", "k", 1.0)};
        char text[] = "old";

        for (size_t i = 0; i < sizeof(objects) / sizeof(objects[0]); i++) {
                json_t *o = objects[i];

                assert_string_equal(json_get_string(o, "k"), "");
                assert_int_equal(json_get_integer(o, "k"), 0);
                assert_int_equal(json_get_integer_or(o, "k", 7), 7);
                assert_false(json_get_bool(o, "k"));
                assert_int_equal(json_get_enum(o, "k", names, 2), -1);
                assert_false(json_has_string(o, "k", ""));
                assert_false(json_copy_string(o, "k", text, sizeof(text)));
                assert_string_equal(text, "old");
                json_decref(o);
        }
}

static void encodes_only_if_it_fits(void **state)
{
        char text[5];

        assert_int_equal(json_encode_and_release(json_pack("[i, i]", 1, 2), text, 5), 5);
        assert_memory_equal(text, "[1,2]", 5);
        assert_int_equal(json_encode_and_release(json_pack("[i, i]", 1, 2), text, 4), 0);
        assert_int_equal(json_encode_and_release(nullptr, text, 5), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(reads_members),
                cmocka_unit_test(treats_other_types_as_missing),
                cmocka_unit_test(encodes_only_if_it_fits),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
