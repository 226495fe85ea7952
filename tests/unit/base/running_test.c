/* What is taken for running, where the kernel answers and where it does not. */
#include "base/system/liveness.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static void write_events(const char *dir, const char *text)
{
        char path[64];

        snprintf(path, sizeof(path), "%s/cgroup.events", dir);
        FILE *f = fopen(path, "w");
        assert_non_null(f);
        fputs(text, f);
        fclose(f);
}

/* The supervisor frees what is empty: a cgroup that cannot be read must not be taken for that. */
static void cgroup_is_empty_only_if_the_kernel_reports_it(void **state)
{
        char dir[] = "/tmp/haven-running-XXXXXX", events[64];

        assert_non_null(mkdtemp(dir));
        snprintf(events, sizeof(events), "%s/cgroup.events", dir);
        assert_false(liveness_cgroup_is_populated(""));
        assert_false(liveness_cgroup_is_populated(events)); /* never made, or removed */
        write_events(dir, "populated 1\nfrozen 0\n");
        assert_true(liveness_cgroup_is_populated(dir));
        write_events(dir, "populated 0\nfrozen 0\n");
        assert_false(liveness_cgroup_is_populated(dir));
        unlink(events);
        assert_int_equal(mkdir(events, 0700), 0); /* cannot be read */
        assert_true(liveness_cgroup_is_populated(dir));
        rmdir(events);
        rmdir(dir);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(cgroup_is_empty_only_if_the_kernel_reports_it),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
