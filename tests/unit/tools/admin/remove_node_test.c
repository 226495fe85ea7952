/* The edit of `haven apply --remove-node`. */
#include "tools/admin/remove_node.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static void check(const char *text, bool keep_lines, const char *expected)
{
        char *result = remove_node_from_text(text, "b", keep_lines);

        assert_string_equal(result, expected ? expected : text);
        free(result);
}

static void test_the_section_is_deleted(void **state)
{
        check("node a {}\nnode b { address = {x} } # rack 2\nnode bb {}\n", false, "node a {}\nnode bb {}\n");
        check("include(\"x\")\r\nnode \"b\" {\r\n  check c { x = \"}\" } # }\r\n}\r\n# end", false,
              "include(\"x\")\r\n# end");
        check("node a {} node 'b' {} /* two\nlines */\n", false, "node a {}  /* two\nlines */\n");
        check("node b {\n}\nnode a {}", true, "\n\nnode a {}");
}

static void test_groups_lose_the_node_and_its_preference(void **state)
{
        check("group g { nodes = {b, a} preference = {9, 5} }", false,
              "group g { nodes = {a} preference = {5} }");
        check("group g { preference={1,2,3} nodes={a,\"b\",c} }", false,
              "group g { preference={1,3} nodes={a,c} }");
        check("group g { nodes = {a} nodes += {c, b} preference = {3, 2, 1} }", false,
              "group g { nodes = {a} nodes += {c} preference = {3, 2} }");
        check("group g { nodes = {\n  a, # first\n  b # second\n} }", false,
              "group g { nodes = {\n  a # first\n} }");
}

static void test_fence_devices_lose_the_node(void **state)
{
        check("fence x { node = b }\nfence y { node = {b} }\nfence z { node = a }\n", false,
              "fence z { node = a }\n");
        check("fence x { node = {a, b} plug = {\"b=1\", \"a=2\"} }", false,
              "fence x { node = {a} plug = {\"a=2\"} }");
}

static void test_everything_else_remains(void **state)
{
        check("# node b {}\ngroup b { nodes = {a, bb} preference = {2, 1} with = {b, c} x b { nodes = {a, b} } }\n",
              false, nullptr);
        check("group g { nodes = b }\ngroup h { nodes = {b} }\n", false, nullptr);
        check("node b { \"", false, nullptr);
        check("", false, nullptr);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_the_section_is_deleted),
                cmocka_unit_test(test_groups_lose_the_node_and_its_preference),
                cmocka_unit_test(test_fence_devices_lose_the_node),
                cmocka_unit_test(test_everything_else_remains),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
