/* Reading MariaDB's files without a server: binary logs and table definitions. */
#include "database/mariadb/table_scan.h"
#include "database/mysql_family/directory.h"
#include "database/mysql_family/replication/binlog.h"

#include "base/file.h"
#include "base/text.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

enum {
        QUERY = 2,
        FORMAT = 15,
        ROWS = 23,
        GTID = 162,
        GTID_LIST = 163,
        ENCRYPTION = 164,
        IN_USE = 1,
        HEAD = 19
};

static char place[] = "/tmp/haven-binlog-XXXXXX";

struct log {
        uint8_t bytes[1024];
        size_t size;
};

static int enter_place(void **state)
{
        return mkdtemp(place) == nullptr ? -1 : chdir(place);
}

static int remove_place(void **state)
{
        return maria_dir_clear(place) != 0 ? -1 : rmdir(place);
}

/* Returns the offset of the event. */
static off_t add_event(struct log *log, uint8_t type, uint8_t server, const void *body, size_t size)
{
        const uint8_t head[HEAD] = {[4] = type, [5] = server, [9] = (uint8_t)(HEAD + size)};
        size_t at = log->size;

        memcpy(log->bytes + at, head, HEAD);
        memcpy(log->bytes + at + HEAD, body, size);
        log->size += HEAD + size;
        return (off_t)at;
}

static struct log new_log(uint8_t flags)
{
        struct log log = {.bytes = {0xfe, 'b', 'i', 'n'}, .size = 4};

        log.bytes[add_event(&log, FORMAT, 1, "", 0) + 17] = flags;
        return log;
}

/* Without a statement, the transaction changes rows. */
static off_t add_transaction(struct log *log, uint8_t domain, uint8_t server, uint8_t sequence,
                             const char *statement)
{
        const uint8_t gtid[13] = {[0] = sequence, [8] = domain};
        char query[64] = {0};
        off_t at = add_event(log, GTID, server, gtid, sizeof(gtid));

        text_copy(query + 14, sizeof(query) - 14, statement == nullptr ? "" : statement);
        add_event(log, statement == nullptr ? ROWS : QUERY, server, query, sizeof(query));
        return at;
}

static const char *write_log(const struct log *log)
{
        assert_int_equal(file_replace("bin.000001", log->bytes, log->size, 0600), 0);
        return "bin.000001";
}

static void test_end_of_log(void **state)
{
        struct binlog_end_state end;

        for (int flags = 0; flags <= IN_USE; flags++) {
                struct log log = new_log(flags);

                add_transaction(&log, 0, 7, 5, nullptr);
                assert_int_equal(binlog_read_end_state(write_log(&log), &end), 0);
                assert_int_equal(end.unclean, flags == IN_USE);
                assert_true(gtid_set_ends_with(&end.position, (struct gtid){0, 7, 5}));
                assert_false(gtid_set_ends_with(&end.position, (struct gtid){0, 8, 5}));
                /* the rest cannot be read, and how it ended is known all the same */
                add_event(&log, ENCRYPTION, 1, "", 0);
                assert_int_equal(binlog_read_end_state(write_log(&log), &end), -EBADMSG);
                assert_int_equal(end.unclean, flags == IN_USE);
        }
        /* an empty file is what a crash leaves */
        assert_int_equal(binlog_read_end_state(write_log(&(struct log){0}), &end), -EBADMSG);
        assert_true(end.unclean);
        assert_int_equal(binlog_read_end_state("missing", &end), -ENOENT);
        assert_true(end.unclean);
}

static void test_index(void **state)
{
        static const char entries[] = "/old/bin.000001\n./bin.000002\n";
        char path[BINLOG_PATH_SIZE];

        assert_int_equal(binlog_find_newest("list.index", "/logs/bin", path), -ENOENT);
        assert_int_equal(file_replace("list.index", entries, strlen(entries), 0600), 0);
        assert_int_equal(binlog_find_newest("list.index", "/logs/bin", path), 0);
        assert_string_equal(path, "/logs/bin.000002");
}

static void test_surplus(void **state)
{
        const uint8_t list[20] = {[0] = 1, [8] = 6, [12] = 4}; /* 0-6-4 */
        struct log log = new_log(0);
        struct binlog_divergence surplus;
        struct binlog_end_state end;

        add_event(&log, GTID_LIST, 1, list, sizeof(list));
        off_t first = add_transaction(&log, 0, 7, 5, nullptr);
        off_t other_domain = add_transaction(&log, 1, 7, 1, nullptr);
        add_transaction(&log, 0, 7, 6, nullptr);
        off_t local = add_transaction(&log, 0, 9, 7, "FLUSH PRIVILEGES");
        const char *path = write_log(&log);
        const struct {
                const char *history;
                off_t from;
                bool earlier, changes_data;
        } cases[] = {
                {"0-9-7,1-7-1", 0, false, false},     {"0-7-100, 1-7-1", local, false, false},
                {"0-7-6", other_domain, false, true}, {"0-6-4,0-8-100", first, false, true},
                {"0-6-3", first, true, true},         {"", first, true, true},
        };

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                assert_int_equal(binlog_find_divergence(path, cases[i].history, &surplus), 0);
                assert_int_equal(surplus.first_offset, cases[i].from);
                assert_int_equal(surplus.in_earlier_files, cases[i].earlier);
                assert_int_equal(surplus.changes_data, cases[i].changes_data);
        }
        surplus.first_offset = local;
        assert_int_equal(binlog_save_diverged_events(path, &surplus, "saved"), 0);
        assert_int_equal(binlog_save_diverged_events(path, &surplus, "saved"), -EEXIST);
        assert_int_equal(binlog_read_end_state("saved", &end), 0);
        assert_true(end.position.count == 1 && gtid_set_ends_with(&end.position, (struct gtid){0, 9, 7}));
}

static void test_maintenance_statements(void **state)
{
        static const char *const maintenance[] = {"FLUSH PRIVILEGES",
                                                  "use `a``; b`; flush\ttables t",
                                                  "use shop; /* x */ -- y\n# z\nFlush status",
                                                  "/*! FLUSH PRIVILEGES */",
                                                  "/*!40101 flush logs */",
                                                  "analyze table`t`",
                                                  "OPTIMIZE  TABLES a, b",
                                                  "alter table s.`t t` analyze partition all",
                                                  "ALTER TABLE t OPTIMIZE PARTITION p0"};
        static const char *const others[] = {"",
                                             "BEGIN",
                                             "flushed",
                                             "use `flush`; drop table t",
                                             "use `; flush ",
                                             "/* flush */ drop table t",
                                             "/* flush",
                                             "-- flush",
                                             "/*!999999 flush */ drop table t",
                                             "/*M! drop table */ flush",
                                             "/*! drop table */ flush",
                                             "analyze delete from t",
                                             "analyze tablet",
                                             "repair table t",
                                             "alter table t",
                                             "alter table `t analyze partition ` add c int",
                                             "alter table t truncate partition all",
                                             "alter table t rebuild partition all",
                                             "alter view analyze partition"};

        for (size_t i = 0; i < ARRAY_SIZE(maintenance); i++)
                if (!binlog_is_maintenance_statement(maintenance[i]))
                        fail_msg("rejected: %s", maintenance[i]);
        for (size_t i = 0; i < ARRAY_SIZE(others); i++)
                if (binlog_is_maintenance_statement(others[i]))
                        fail_msg("accepted: %s", others[i]);
}

static void test_incomplete_last_event(void **state)
{
        struct log log = new_log(0);
        off_t first = add_event(&log, ROWS, 1, "abc", 3), last = add_event(&log, ROWS, 1, "abc", 3);

        assert_true(binlog_ends_at(write_log(&log), last, true));
        assert_false(binlog_ends_at(write_log(&log), first, true));
        log.size--;
        assert_true(binlog_ends_at(write_log(&log), first, true));
        assert_false(binlog_ends_at(write_log(&log), first, false));
        assert_false(binlog_ends_at(write_log(&log), 1000, false));
        assert_false(binlog_ends_at("missing", 4, false));
}

static void define_table(const char *path, uint8_t engine, uint8_t partition_engine)
{
        const uint8_t head[64] = {0xfe, 0x01, [3] = engine, [61] = partition_engine};

        assert_int_equal(file_replace(path, head, sizeof(head), 0600), 0);
}

static void test_tables(void **state)
{
        enum { MEMORY = 6, MYISAM = 9, INNODB = 12, PARTITIONED = 20, ARIA = 42 };
        struct maria_table_counts tables;
        char names[200];

        assert_int_equal(mkdir("mysql", 0700) | mkdir("my@002dshop", 0700), 0);
        define_table("mysql/db.frm", ARIA, 0);
        define_table("my@002dshop/orders.frm", INNODB, 0);
        define_table("my@002dshop/years.frm", PARTITIONED, INNODB);
        define_table("my@002dshop/months.frm", PARTITIONED, MYISAM);
        assert_int_equal(maria_find_nontransactional_tables(".", &tables, names, sizeof(names)), 0);
        assert_string_equal(names, "my-shop.months (MyISAM)");
        define_table("my@002dshop/shopping_cart.frm", MEMORY, 0);
        define_table("my@002dshop/sessions.frm", ARIA, 0);
        assert_int_equal(maria_find_nontransactional_tables(".", &tables, names, 64), 0);
        assert_true(tables.on_disk == 2 && tables.in_memory == 1);
        assert_non_null(strstr(names, ") and 2 more"));
        assert_int_equal(maria_find_nontransactional_tables("missing", &tables, names, sizeof(names)),
                         -ENOENT);
}

static void test_history_containment(void **state)
{
        static const struct {
                const char *replica, *replica_applied, *primary, *primary_applied, *forgotten;
                bool same_primary;
                const char *result; /* The missing transaction after "!", or else the forgotten ones. */
        } cases[] = {
                {"", "", "0-1-5", "", "", true, ""},
                {"0-1-5,0-2-7", "0-2-7", "0-1-5,0-2-9,1-2-1", "", "", true, ""},
                /* Ahead of the primary, or a local write in any domain. */
                {"0-1-6", "0-1-5", "0-1-5", "", "", true, "!0-1-6"},
                {"0-1-5,0-2-6", "0-1-5", "0-1-9", "", "", false, "!0-2-6"},
                {"0-1-5,1-2-1", "0-1-5", "0-1-9", "1-7-50", "", true, "!1-2-1"},
                {"0-2-6,0-1-9", "0-1-9", "0-1-9", "", "", true, "!0-2-6"},
                {"0-1-5,0-2-6,0-3-9", "0-3-9", "0-1-5,0-3-9", "", "", false, "!0-2-6"},
                /* The primary began as a full copy. */
                {"0-1-3,0-2-5,0-3-7", "0-3-7", "0-3-9", "", "", false, "0-1-3,0-2-5"},
                {"0-1-3,0-3-7", "0-3-7", "0-3-9", "", " 0-1-3", true, "0-1-3"},
                /* The primary has deleted domain 1, or never had it. */
                {"0-1-5,1-1-2,1-2-3", "0-1-5,1-2-3", "0-1-5", "", "", true, "1-1-2,1-2-3"},
                {"0-1-5,1-1-2", "0-1-5,1-1-2", "0-1-5", "1-1-2", "", false, "1-1-2"},
                {"0-1-5,1-1-2", "0-1-5,1-1-2", "0-1-5", "", "1-1-2", false, "1-1-2"},
                {"0-1-5,1-1-2", "0-1-5,1-1-2", "0-1-5", "", "", false, "!1-1-2"},
                {"0-1-5,1-1-3", "0-1-5,1-1-2", "0-1-5", "1-1-2", "1-1-2", true, "!1-1-3"},
        };

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                struct gtid_set replica, primary, missing = {.count = 1};
                const struct gtid_comparison c = {cases[i].replica,   cases[i].primary,
                                                  &replica,           &primary,
                                                  cases[i].forgotten, cases[i].same_primary};
                char text[64];

                assert_true(gtid_set_parse(cases[i].replica_applied, &replica) &&
                            gtid_set_parse(cases[i].primary_applied, &primary));
                if (gtid_history_find_missing(&c, &missing.entry[0], text, sizeof(text))) {
                        text[0] = '!';
                        gtid_set_format(&missing, text + 1, sizeof(text) - 1);
                }
                assert_string_equal(text, cases[i].result);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_end_of_log),
                cmocka_unit_test(test_index),
                cmocka_unit_test(test_surplus),
                cmocka_unit_test(test_maintenance_statements),
                cmocka_unit_test(test_incomplete_last_event),
                cmocka_unit_test(test_tables),
                cmocka_unit_test(test_history_containment),
        };

        return cmocka_run_group_tests(tests, enter_place, remove_place);
}
