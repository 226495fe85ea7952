/* The split brain error for a replicated database: every remedy that it recommends makes the file valid. */
#include "base/text.h"
#include "files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define FOUR_NODES "node c { address = 10.0.0.3 }\nnode d { address = 10.0.0.4 }\n"
#define DEVICES    "fence f { agent = fence_ipmilan  node = {a, b} }\n"

/* The errors for a database on the nodes a and b, with additional sections and group settings. */
static const char *errors_with(const char *sections, const char *settings)
{
        static char errors[1024];
        char text[512];
        FILE *to = fmemopen(errors, sizeof(errors), "w");

        errors[0] = '\0';
        snprintf(text, sizeof(text),
                 "cluster c { }\nnode a { address = 10.0.0.1 }\nnode b { address = 10.0.0.2 }\n%s\n"
                 "group g { nodes = {a, b}  %s  postgresql main { data = /srv/db } }\n",
                 sections, settings);
        config_free(config_parse(text, "f", mistakes_to, to));
        fclose(to);
        return errors;
}

static void fence_devices_alone_are_not_recommended(void **state)
{
        const char *errors = errors_with(DEVICES, "");

        assert_non_null(strstr(errors, ": add a node; use arbiter witness, disk, etcd or fence; or set "
                                       "accept-split = yes"));
        assert_null(strstr(errors, "fence devices"));
}

static void arbiter_fence_is_recommended_only_for_two_nodes(void **state)
{
        assert_non_null(strstr(errors_with(FOUR_NODES DEVICES, ""), "use arbiter witness, disk or etcd; or"));
}

static void each_remedy_is_accepted(void **state)
{
        static const char *const remedies[][2] = {
                {"node c { address = 10.0.0.3 }", ""},
                {"arbiter witness { address = 10.0.0.9 }", ""},
                {"arbiter disk { device = /dev/sdb }", ""},
                {"arbiter etcd { endpoint = \"https://10.0.0.9:2379\" }", ""},
                {"arbiter fence { }\n" DEVICES, ""},
                {"", "accept-split = yes"},
        };

        for (size_t i = 0; i < ARRAY_SIZE(remedies); i++)
                assert_string_equal(errors_with(remedies[i][0], remedies[i][1]), "");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(fence_devices_alone_are_not_recommended),
                cmocka_unit_test(arbiter_fence_is_recommended_only_for_two_nodes),
                cmocka_unit_test(each_remedy_is_accepted),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
