/* The files that haven keeps in a PostgreSQL data directory. Later releases must read these samples, so they never change. */
#include "resource/database/postgresql/postgresql_internal.h"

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

static const char *const names[] = {[PG_MARK_FOREIGN] = "haven.foreign",
                                    [PG_MARK_UNIQUE] = "haven.unique",
                                    [PG_MARK_PROMOTED] = "haven.promoted",
                                    [PG_MARK_PROMOTING] = "haven.promoting"};
static struct pg pg;
static struct data d = {.own = &pg,
                        .settings = {.data = "/tmp/haven-marks-XXXXXX", .node[0] = {.name = "alpha"}}};

void data_text(struct data *of, const char *format, ...)
{
}
void data_event(struct data *of, const char *format, ...)
{
}

static int enter_directory(void **state)
{
        return mkdtemp(d.settings.data) == NULL ? -1 : chdir(d.settings.data);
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

        assert_int_equal(COUNT(names), PG_MARKS);
        for (enum pg_mark mark = 0; mark < PG_MARKS; mark++) {
                assert_false(pg_has_mark(&d, mark));
                for (size_t i = 0; i < COUNT(own); i++) {
                        put(names[mark], own[i]);
                        assert_true(pg_has_mark(&d, mark));
                }
                put(names[mark], "beta\n");
                assert_false(pg_has_mark(&d, mark));
                assert_int_equal(pg_mark(&d, mark), 0);
                assert_contains(names[mark], "alpha\n");
                pg_unmark(&d, mark);
                assert_true(pg_is_absent(names[mark]));
        }
}

/* Earlier releases leave only standby.signal, on the primary too. */
static void test_directory_of_an_earlier_release(void **state)
{
        assert_true(pg_is_foreign(&d));
        put("standby.signal", "");
        assert_false(pg_is_unique(&d));
        assert_int_equal(unlink("standby.signal"), 0);
}

static void test_unlogged_stash(void **state)
{
        assert_int_equal(mkdir("base", 0700), 0);
        assert_int_equal(mkdir("base/5", 0700), 0);
        put("base/5/16384", "rows");
        put("base/5/16384_init", "");
        assert_true(pg_unlogged_stash(&d, PG_SHUT_DOWN, 0x3000028));
        assert_contains("haven.unlogged", "50331688\n");
        assert_contains("base/5/pgsql_tmp.haven-unlogged/16384", "rows");

        assert_int_equal(unlink("base/5/16384"), 0); /* as the server does when it starts as a standby */
        assert_true(pg_unlogged_restore(&d) && pg_unlogged_promoted(&d));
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
