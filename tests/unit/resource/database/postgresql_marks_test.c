/* The files that haven keeps in a PostgreSQL data directory. Later releases must read these samples, so they never change. */
#include "database/postgresql/postgresql_internal.h"

#include "base/file.h"
#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static const char *const names[] = {[PG_MARKER_RAN_UNMANAGED] = "haven.foreign",
                                    [PG_MARKER_UNREPLICATED_DATA] = "haven.unique",
                                    [PG_MARKER_PROMOTED] = "haven.promoted",
                                    [PG_MARKER_PROMOTING] = "haven.promoting"};
static struct pg_engine pg;
static struct data_context d = {
        .engine_state = &pg, .settings = {.data = "/tmp/haven-marks-XXXXXX", .node[0] = {.name = "alpha"}}};

void data_set_status(struct data_context *of, const char *format, ...)
{
}
bool data_fail(struct data_context *of, const char *format, ...)
{
        return false;
}
void data_log_event(struct data_context *of, const char *format, ...)
{
}

static int enter_directory(void **state)
{
        return mkdtemp(d.settings.data) == nullptr ? -1 : chdir(d.settings.data);
}

static int remove_directory(void **state)
{
        return rmdir(d.settings.data);
}

static void put(const char *path, const char *text)
{
        assert_int_equal(file_replace(path, text, strlen(text), 0600), 0);
}

static void assert_contains(const char *path, const char *expected)
{
        char text[64] = "";

        assert_int_equal(file_read(path, text, sizeof(text) - 1), strlen(expected));
        assert_string_equal(text, expected);
}

static void test_marks(void **state)
{
        static const char *const own[] = {"alpha\n", "", "alp", "\n", "?\n"};

        assert_int_equal(ARRAY_SIZE(names), PG_MARKER_COUNT);
        for (enum pg_marker mark = 0; mark < PG_MARKER_COUNT; mark++) {
                assert_false(pg_has_marker(&d, mark));
                for (size_t i = 0; i < ARRAY_SIZE(own); i++) {
                        put(names[mark], own[i]);
                        assert_true(pg_has_marker(&d, mark));
                }
                put(names[mark], "beta\n");
                assert_false(pg_has_marker(&d, mark));
                assert_int_equal(pg_create_marker(&d, mark), 0);
                assert_contains(names[mark], "alpha\n");
                pg_remove_marker(&d, mark);
                assert_true(pg_is_file_absent(names[mark]));
        }
}

/* Earlier releases leave only standby.signal, on the primary too. */
static void test_directory_of_an_earlier_release(void **state)
{
        assert_true(pg_has_run_unmanaged(&d));
        put("standby.signal", "");
        assert_false(pg_may_have_unreplicated_data(&d));
        assert_int_equal(unlink("standby.signal"), 0);
}

static void test_unlogged_stash(void **state)
{
        assert_int_equal(mkdir("base", 0700), 0);
        assert_int_equal(mkdir("base/5", 0700), 0);
        put("base/5/16384", "rows");
        put("base/5/16384_init", "");
        assert_true(pg_unlogged_stash(&d, PG_STATE_SHUT_DOWN, 0x3000028));
        assert_contains("haven.unlogged", "50331688\n");
        assert_contains("base/5/pgsql_tmp.haven-unlogged/16384", "rows");

        assert_int_equal(unlink("base/5/16384"), 0); /* as the server does when it starts as a standby */
        assert_true(pg_unlogged_restore(&d) && pg_unlogged_remove_stash(&d));
        assert_contains("base/5/16384", "rows");
        assert_int_equal(unlink("base/5/16384") | unlink("base/5/16384_init"), 0);
        assert_int_equal(rmdir("base/5"), 0);
        assert_int_equal(rmdir("base"), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {cmocka_unit_test(test_marks),
                                           cmocka_unit_test(test_directory_of_an_earlier_release),
                                           cmocka_unit_test(test_unlogged_stash)};

        return cmocka_run_group_tests(tests, enter_directory, remove_directory);
}
