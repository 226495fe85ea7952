/* The parts of the MySQL engine that need no server: GTID sets, the binary log, persisted variables and the table scan. */
#include "database/mysql/binlog.h"
#include "database/mysql/persisted.h"
#include "database/mysql/table_scan.h"
#include "database/mysql_family/directory.h"

#include "base/file.h"
#include "base/text.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define A "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa"
#define B "bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb"

static char directory[] = "/tmp/haven-mysql-XXXXXX";

static int enter_directory(void **state)
{
        return mkdtemp(directory) == nullptr ? -1 : chdir(directory);
}

static int remove_directory(void **state)
{
        return maria_dir_clear(directory) != 0 ? -1 : rmdir(directory);
}

static void write_text(const char *path, const char *text)
{
        assert_int_equal(file_replace(path, text, strlen(text), 0600), 0);
}

static uint64_t count_missing(const char *set, const char *other, const char *prefix)
{
        struct mysqld_gtids a = {0}, b = {0};

        assert_true(mysqld_gtids_add_text(&a, set) && mysqld_gtids_add_text(&b, other));
        uint64_t n = mysqld_gtids_count_missing(&a, &b, prefix);
        assert_int_equal(mysqld_gtids_include(&a, &b), mysqld_gtids_count_missing(&a, &b, "") == 0);
        uint64_t all = mysqld_gtids_count_missing(&a, &b, "");
        mysqld_gtids_subtract(&b, &a);
        assert_int_equal(mysqld_gtids_size(&b), all);
        assert_int_equal(mysqld_gtids_count_missing(&a, &b, ""), all);
        mysqld_gtids_clear(&a);
        mysqld_gtids_clear(&b);
        return n;
}

static void test_gtid_sets_are_compared_exactly(void **state)
{
        assert_int_equal(count_missing("", "", ""), 0);
        assert_int_equal(count_missing(A ":1-5", A ":1-5", ""), 0);
        assert_int_equal(count_missing(A ":1-5:7-100", A ":1-8", ""), 1);
        assert_int_equal(count_missing(A ":2:4-5:9", A ":1-10", ""), 6);
        assert_int_equal(count_missing(A ":1-100", A ":1-3,\n" B ":1-2", ""), 2);
        assert_int_equal(count_missing("", A ":1-3,\n" B ":1-2", "bbbb"), 2);
        assert_int_equal(count_missing(A ":1-100", A ":1-3:nightly:1-4", ""), 4);
        assert_int_equal(count_missing(A ":nightly:1-4", A ":1-3:nightly:1-4", ""), 3);
        assert_int_equal(count_missing(A ":1-4," A ":6#12:5#13", A ":1-6", ""), 0);
        assert_int_equal(count_missing("", A ":1-9," A ":3-4:9-10", ""), 10);
        assert_int_equal(count_missing("", A ":1-9223372036854775807:x:1-9223372036854775807:y:1-9", ""),
                         UINT64_MAX);
}

static void test_an_invalid_gtid_set_is_not_an_empty_one(void **state)
{
        static const char *const invalid[] = {A,
                                              A ":",
                                              A ":0",
                                              A ":5-4",
                                              A ":1-",
                                              A ":tag",
                                              A ":1x",
                                              "0-1-5",
                                              "aaaa:1",
                                              A ":9223372036854775808",
                                              A ":a23456789012345678901234567890123:1"};

        for (size_t i = 0; i < ARRAY_SIZE(invalid); i++) {
                struct mysqld_gtids s = {0};

                assert_true(mysqld_gtids_add_text(&s, B ":1"));
                assert_false(mysqld_gtids_add_text(&s, invalid[i]));
                assert_int_equal(s.count, 0);
        }
}

/* Appends an event of 50 bytes. A GTID event has the source A. */
static size_t append_event(uint8_t *log, size_t n, uint8_t type, uint8_t number)
{
        log[n + 4] = type;
        log[n + 9] = 50;
        memset(log + n + 20, 0xaa, 16);
        log[n + 36] = number;
        return n + 50;
}

static void test_diverged_transactions_are_found_in_the_binary_log(void **state)
{
        uint8_t log[512] = {0xfe, 'b', 'i', 'n'};
        struct mysqld_gtids primary = {0}, local = {0};
        struct binlog_divergence surplus;
        uint64_t found = 0;
        size_t n = append_event(log, 4, 15, 0);

        for (uint8_t number = 1; number <= 4; number++)
                n = append_event(log, append_event(log, n, 33, number), 2, 0);
        assert_int_equal(file_replace("binlog.000001", log, n - 40, 0600), 0);
        assert_true(mysqld_gtids_add_text(&primary, A ":1") && mysqld_gtids_add_text(&local, A ":1-3"));
        assert_int_equal(mysqld_binlog_find_divergence("binlog.000001", &primary, &local, &surplus, &found),
                         0);
        assert_int_equal(surplus.header_size, 54);
        assert_int_equal(surplus.first_offset, 154);
        assert_int_equal(found, 2);
        log[0] = 0xfd; /* An encrypted log. */
        assert_int_equal(file_replace("binlog.000001", log, n, 0600), 0);
        assert_int_equal(mysqld_binlog_find_divergence("binlog.000001", &primary, &local, &surplus, &found),
                         -EBADMSG);
        mysqld_gtids_clear(&primary);
        mysqld_gtids_clear(&local);
}

static void test_overriding_persisted_variables_are_removed(void **state)
{
        char *options[] = {"--sync-binlog=1", "--skip-replica-start", "--event-scheduler=OFF", nullptr},
             text[256] = "";
        struct mysqld_persisted found;

        assert_int_equal(mysqld_persisted_examine("auto", options, true, &found), 0);
        write_text(
                "auto",
                "{\"Version\": 2, \"mysql_static_variables\": {\"skip_slave_start\": {\"Value\": \"OFF\"}},"
                " \"mysql_dynamic_variables\": {\"sync_binlog\": {\"Value\": \"0\"}, \"sync_relay_log\": {\"Value\": \"1\"},"
                " \"event_scheduler\": {\"Value\": \"OFF\"}}}");
        for (int remove = 0; remove < 2; remove++) {
                assert_int_equal(mysqld_persisted_examine("auto", options, remove, &found), 0);
                assert_string_equal(found.overriding, "skip_slave_start, sync_binlog");
                assert_true(found.disables_events);
        }
        assert_true(file_read("auto", text, sizeof(text) - 1) > 0);
        assert_string_equal(
                text, "{\"Version\": 2, \"mysql_dynamic_variables\": {\"sync_relay_log\": {\"Value\": \"1\"},"
                      " \"event_scheduler\": {\"Value\": \"OFF\"}}}");

        write_text(
                "auto",
                "{\"Version\": 1, \"mysql_server\": {\"mysql_server_static_options\": {\"skip_replica_start\": {\"Value\": \"OFF\"}}}}");
        assert_int_equal(mysqld_persisted_examine("auto", options, true, &found), 0);
        assert_int_equal(access("auto", F_OK), -1);
        write_text("auto", "{\"Version\": 2, ");
        assert_int_equal(mysqld_persisted_examine("auto", options, true, &found), -EBADMSG);
}

static void test_tables_of_other_engines_are_found(void **state)
{
        static const char *const directories[] = {"data", "data/shop", "data/mysql",
                                                  "data/performance_schema", "data/.haven"};
        static const char *const harmless[] = {"data/ibdata1",
                                               "data/shop/orders.ibd",
                                               "data/mysql/general_log_213.sdi",
                                               "data/mysql/slow_log_214.sdi",
                                               "data/performance_schema/hosts_150.sdi",
                                               "data/.haven/old_1.sdi"};
        struct maria_table_counts tables;
        char names[240];

        for (size_t i = 0; i < ARRAY_SIZE(directories); i++)
                assert_int_equal(mkdir(directories[i], 0700), 0);
        for (size_t i = 0; i < ARRAY_SIZE(harmless); i++)
                write_text(harmless[i], "");
        assert_int_equal(mysqld_find_nontransactional_tables("data", &tables, names, sizeof(names)), 0);
        assert_int_equal(tables.on_disk, 0);
        write_text("data/shop/in_stock_365.sdi", "");
        assert_int_equal(mysqld_find_nontransactional_tables("data", &tables, names, sizeof(names)), 0);
        assert_int_equal(tables.on_disk, 1);
        assert_string_equal(names, "shop.in_stock");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_gtid_sets_are_compared_exactly),
                cmocka_unit_test(test_an_invalid_gtid_set_is_not_an_empty_one),
                cmocka_unit_test(test_diverged_transactions_are_found_in_the_binary_log),
                cmocka_unit_test(test_overriding_persisted_variables_are_removed),
                cmocka_unit_test(test_tables_of_other_engines_are_found),
        };

        return cmocka_run_group_tests(tests, enter_directory, remove_directory);
}
