/* The parts of the PostgreSQL engine that need no server. */
#include "database/postgresql/postgresql_internal.h"

#include "base/text.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct pg_engine pg;
static struct data_context d = {
        .engine_state = &pg,
        .settings = {.node = {{.name = "alpha"}, {.name = "beta"}, {.name = "Gamma.x"}}}};

/* What these files call of the others, and this test does not. */
PGconn *pg_begin_connect(const struct pg_connect_option *options)
{
        return nullptr;
}
bool pg_is_connecting(const PGconn *conn)
{
        return false;
}
bool pg_wait_for_connect(PGconn *conn, uint32_t ms)
{
        return true;
}
PGresult *pg_query(PGconn *conn, uint32_t ms, const char *sql, int n, const char *const *values,
                   char state[6])
{
        return nullptr;
}
const char *pg_get_string(const PGresult *result, int row, int column)
{
        return "";
}
uint64_t pg_get_number(const PGresult *result, int row, int column)
{
        return 0;
}
PGconn *pg_connect_to_primary(struct data_context *of, bool replication, char *why, size_t why_size)
{
        return nullptr;
}
void pg_build_primary_conninfo(const struct data_context *of, char *to, size_t size)
{
}
bool pg_set_parameter(struct data_context *of, const char *name, const char *value)
{
        return true;
}
void pg_user_slots_maintain(struct data_context *of)
{
}
void pg_save_engine_state(struct data_context *of)
{
}
void data_set_status(struct data_context *of, const char *format, ...)
{
}
bool data_fail(struct data_context *of, const char *format, ...)
{
        return false;
}
bool pg_may_replicate(const struct data_context *of)
{
        return false;
}
void data_log_event(struct data_context *of, const char *format, ...)
{
}
void data_set_warning(struct data_context *of, enum data_warning kind, const char *text)
{
}
char *const *pg_build_environment(const struct data_context *of, bool for_postmaster)
{
        return nullptr;
}
int data_side_job_start(struct data_context *of, const char *name, char *const argv[],
                        char *const environment[])
{
        return 0;
}
void data_side_job_terminate(struct data_context *of)
{
}
uint64_t data_now_ms(void)
{
        return 0;
}

/* Each list puts each node elsewhere than the one before: so one can see who has read it. */
static void test_lists_differ(void **state)
{
        char list[4096];

        for (uint64_t i = 0; i < 200; i++) {
                uint64_t before = pg_sync_names_parse(&d, pg.state.sync_names), nodes = 1 + i * 7 % 6;

                pg_sync_names_build(&d, nodes, list, sizeof(list));
                assert_int_equal(pg_sync_names_parse(&d, list), nodes);
                assert_int_equal(list[strlen("FIRST ")] - '0', __builtin_popcountll(nodes));
                if (before == nodes)
                        assert_string_not_equal(list, pg.state.sync_names);
                text_copy(pg.state.sync_names, sizeof(pg.state.sync_names), list);
        }
        assert_int_equal(pg_sync_names_parse(&d, PG_SYNC_NAMES_BLOCK_ALL), 0);
        pg_sync_names_build(&d, 0, list, sizeof(list));
        assert_string_equal(list, "");
}

/* Lower case and underscores are all that a slot may have; two nodes never share one. */
static void test_slot_names(void **state)
{
        char name[64];

        pg_slot_name(&d, 1, name, sizeof(name));
        assert_string_equal(name, "haven_beta");
        pg_slot_name(&d, 2, name, sizeof(name));
        assert_int_equal(strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_"), strlen(name));
        assert_true(strncmp(name, "haven_gamma_x_", 14) == 0);
}

static void test_hba_lines(void **state)
{
        static const struct {
                const char *line, *copied;
        } lines[] = {
                {"", ""},
                {"# @file", ""},
                {"host all all 10.0.0.0/8 md5 # why", "host all all 10.0.0.0/8 md5 "},
                {"local @names all peer", "local @/etc/pg/names all peer"},
                {"local a,@\"two words\",@/abs  all peer", "local a,@\"/etc/pg/two words\",@/abs  all peer"},
                {"local \"@user\" all peer", "local \"@user\" all peer"},
                {"include more.conf", "include /etc/pg/more.conf"},
                {"include_dir \"a b\"", "include_dir \"/etc/pg/a b\""},
                {"local include all peer", "local include all peer"},
                {"local \"never closed", "local \"never closed"},
        };
        char to[256];

        for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
                pg_hba_resolve_paths(lines[i].line, "/etc/pg", to, sizeof(to));
                assert_string_equal(to, lines[i].copied);
        }
        for (size_t size = 1; size < 40; size++) { /* whatever is cut is cut within bounds */
                pg_hba_resolve_paths("local @names,@more all peer", "/etc/pg", to, size);
                assert_true(strlen(to) < size);
        }
}

static void test_history_fork(void **state)
{
        static const char two[] = "1\t0/3000000\tno recovery target specified\n";
        static const char three[] = "1\t0/3000000\tx\n\n# a comment\n2\t1/50\tx\n";
        static const char restored[] = "1\t0/2000100\tat restore point \"good\"\n";

        assert_int_equal(pg_history_find_divergence("", 1, "", 1), UINT64_MAX);
        assert_int_equal(pg_history_find_divergence(three, 3, three, 3), UINT64_MAX);
        assert_int_equal(pg_history_find_divergence("", 1, three, 3), 0x3000000);
        assert_int_equal(pg_history_find_divergence(two, 2, three, 3), UINT64_C(0x100000050));
        assert_int_equal(pg_history_find_divergence(three, 3, two, 2), UINT64_C(0x100000050));
        assert_int_equal(pg_history_find_divergence(restored, 4, three, 3), 0x2000100);
        assert_int_equal(pg_history_find_divergence(restored, 2, two, 2), 0x2000100); /* the same number */
        assert_int_equal(pg_history_find_divergence(two, 2, two, 4),
                         0x3000000); /* two children of one parent */
}

static void test_archive_command(void **state)
{
        char to[256];

        pg_archive_expand_command("date +%%f %d; cp %p /ä/%f%", "00000002.history", to, sizeof(to));
        assert_string_equal(
                to,
                "date +%f %d; cp pg_wal/pgsql_tmp.haven-unarchived/00000002.history /ä/00000002.history%");
        for (size_t size = 1; size < 60; size++) {
                pg_archive_expand_command("cp %p %f", "00000002.history", to, size);
                assert_int_equal(strlen(to), size - 1);
        }
}

static void test_long_lists_are_counted(void **state)
{
        struct pg_name_list names = {0};
        char text[PG_WARNING_SIZE];

        for (int i = 0; i < 30; i++)
                pg_name_list_add(&names, "shop.public.carts2");
        assert_string_equal(strstr(pg_name_list_format(&names, text), " and"), " and 20 more");
}

static void on_signal(int number)
{
}

static void test_a_signal_does_not_end_the_wait_for_a_program(void **state)
{
        char *argv[] = {(char[]){"/bin/sh"}, (char[]){"-c"},
                        (char[]){"for i in 1 2 3 4 5; do kill -USR1 $PPID; sleep 0.01; done; echo 15"},
                        nullptr};
        struct sigaction before;
        char output[16];

        assert_int_equal(sigaction(SIGUSR1,
                                   &(struct sigaction){.sa_handler = on_signal, .sa_flags = SA_RESTART},
                                   &before),
                         0);
        assert_true(pg_run_and_capture(argv, output, sizeof(output), 60000));
        assert_string_equal(output, "15\n");
        assert_int_equal(sigaction(SIGUSR1, &before, nullptr), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_a_signal_does_not_end_the_wait_for_a_program),
                cmocka_unit_test(test_lists_differ),
                cmocka_unit_test(test_slot_names),
                cmocka_unit_test(test_hba_lines),
                cmocka_unit_test(test_history_fork),
                cmocka_unit_test(test_archive_command),
                cmocka_unit_test(test_long_lists_are_counted)};

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
