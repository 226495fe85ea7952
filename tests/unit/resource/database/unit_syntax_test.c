/* The output of `systemctl show`, and environment files. */
#include "resource/database/package/unit_syntax.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

static void assert_json(json_t *actual, const char *expected)
{
        char *text = json_dumps(actual, JSON_COMPACT);

        assert_string_equal(text, expected);
        free(text);
        json_decref(actual);
}

static void test_repeated_properties_are_joined(void **state)
{
        char output[] = "A=1=2\nFiles=a\nnothing\nFiles=b\nEmpty=\n";

        assert_json(unit_parse_properties(output), "{\"A\":\"1=2\",\"Files\":\"a\\nb\",\"Empty\":\"\"}");
}

static void test_assignments_are_unquoted(void **state)
{
        json_t *e = json_object();

        unit_parse_assignments("A=1 \"B=x \\\"y\\\" \\$z\\n\\101\" =3 1C=4 word D= \"E=open\\", e);
        assert_json(e, "{\"A\":\"1\",\"B\":\"x \\\"y\\\" $z\\nA\",\"D\":\"\",\"E\":\"open\\\\\"}");
}

static void test_environment_file_follows_systemd(void **state)
{
        json_t *e = json_object();

        unit_parse_environment_file(
                "# A=0\n; A=0\n\n A = one two \r\nB='x\\\ny' \"\\$\\n\"\nC=a\\\nb\\ \nexport D=1\n"
                "no assignment\nE=it's \"so\"\nF=\"open",
                e);
        assert_json(
                e,
                "{\"A\":\"one two\",\"B\":\"x\\\\\\ny$\\\\n\",\"C\":\"ab \",\"E\":\"it's \\\"so\\\"\",\"F\":\"open\"}");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_repeated_properties_are_joined),
                cmocka_unit_test(test_assignments_are_unquoted),
                cmocka_unit_test(test_environment_file_follows_systemd),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
