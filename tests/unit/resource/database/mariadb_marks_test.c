/* The markers that haven keeps in a MariaDB data directory. Later releases must read these samples, so they never change. */
#include "database/mariadb/accounts.h"
#include "database/mariadb/replication/history.h"
#include "database/mariadb/table_scan.h"
#include "database/mysql_family/config/command_line.h"
#include "database/mysql_family/config/validate.h"
#include "database/mysql_family/directory.h"
#include "database/mysql_family/family.h"
#include "database/mysql_family/outside_run.h"
#include "database/mysql_family/saved_state.h"

#include "base/file.h"
#include "base/text.h"
#include "database/replace_data.h"

#include <fcntl.h>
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

static struct maria_engine m;
static struct data_context d = {.engine_state = &m, .settings = {.data = "/tmp/haven-marks-XXXXXX"}};
static char statement[256];
static bool invalidated;

const struct data_engine data_engine = {.shutdown_file = "aria_log_control"};
const struct maria_flavor maria_flavor = {.read_on_disk_state = maria_read_binlog_end,
                                          .find_nontransactional_tables = maria_find_nontransactional_tables};

/* Replacements for the parts of the engine that need a server or a machine. */
void maria_read_boot_id(char boot[static MARIA_BOOT_ID_SIZE])
{
        text_copy(boot, MARIA_BOOT_ID_SIZE, "0123abcd");
}
bool maria_execute(struct maria_engine *of, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(statement, sizeof(statement), format, args);
        va_end(args);
        return true;
}
bool maria_data_belongs_to_group(const struct data_settings *s)
{
        return true;
}
bool maria_clone_needs_position(const struct data_settings *s)
{
        return false;
}
bool maria_accounts_create(struct data_context *of)
{
        return true;
}
bool data_replacement_invalidate(struct data_context *of)
{
        invalidated = true;
        return true;
}
MYSQL_RES *maria_query(struct maria_engine *of, const char *format, ...)
{
        return nullptr;
}
bool maria_quote(const char *name, char quote, char *to, size_t size)
{
        return false;
}
int maria_detect_version(const struct data_settings *s, const char *server, unsigned *ret_version,
                         char why[static DATA_TEXT_SIZE])
{
        *ret_version = 101119;
        return 0;
}
bool maria_find_program(const struct data_settings *s, const char *const *names,
                        char path[static DATA_PATH_SIZE], char why[static DATA_TEXT_SIZE])
{
        return false;
}
void maria_cmdline_begin_script(struct maria_cmdline *o, const char *name, const char *script)
{
}
void maria_cmdline_add(struct maria_cmdline *o, const char *format, ...)
{
}
int data_side_job_start(struct data_context *of, const char *name, char *const argv[],
                        char *const environment[])
{
        return -1;
}
uint32_t maria_random_id(void)
{
        return 0xbeef;
}
uint64_t data_now_ms(void)
{
        return 0;
}
void data_set_status(struct data_context *of, const char *format, ...)
{
}
bool data_fail(struct data_context *of, const char *format, ...)
{
        return false;
}
enum data_step_result data_fail_step(struct data_context *of, const char *format, ...)
{
        return DATA_STEP_FAILED;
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
        return maria_dir_clear(d.settings.data) != 0 ? -1 : rmdir(d.settings.data);
}

static bool is_empty_file(const char *path)
{
        struct stat st;

        return stat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_size == 0;
}

static void test_crash_markers(void **state)
{
        const uint8_t myisam[64] = {0xfe, 0x01, [3] = 9};

        assert_int_equal(mkdir("shop", 0700), 0);
        assert_int_equal(file_replace("shop/stock.frm", myisam, sizeof(myisam), 0600), 0);
        assert_int_equal(maria_record_server_start(&d), 0);
        assert_true(is_empty_file(".haven/running-0123abcd"));
        maria_record_clean_stop(&d);
        assert_true(is_empty_file(".haven/stopped"));
        maria_read_on_disk_state(&d);
        assert_false(m.unclean_shutdown || maria_has_crashed_tables(&d.settings));

        assert_int_equal(file_replace(".haven/running-89ef4567", "", 0, 0600), 0);
        maria_read_on_disk_state(&d);
        assert_true(m.unclean_shutdown);
        assert_int_equal(maria_record_server_start(&d), 0);
        assert_true(is_empty_file(".haven/crashed") && maria_has_crashed_tables(&d.settings));

        assert_true(maria_update_recovery_id(&d));
        assert_string_equal(statement,
                            "create or replace table mysql.haven_recovery (unused int primary key) "
                            "engine = innodb comment = '0000beef0000beef'");
        assert_string_equal(MARIA_RECOVERY_ID_SQL,
                            "ifnull((select table_comment from information_schema.tables "
                            "where table_schema = 'mysql' and table_name = 'haven_recovery'), '')");
        assert_false(maria_has_crashed_tables(&d.settings));
}

static void test_restored_marker(void **state)
{
        assert_int_equal(maria_mark_restored(&d.settings), 0);
        assert_true(is_empty_file(".haven/restored"));
        assert_true(maria_update_recovery_id(&d));
        assert_string_equal(statement,
                            "create or replace table mysql.haven_recovery (unused int primary key) "
                            "engine = innodb comment = 'restored-0000beef0000beef'");
        assert_int_equal(access(".haven/restored", F_OK), -1);
}

static void test_redundant_marker(void **state)
{
        static const char path[] = ".haven/before/haven.redundant";
        char text[128] = "";

        (void)mkdir(".haven", 0700);
        assert_int_equal(mkdir(".haven/before", 0700), 0);
        maria_mark_old_data_redundant(&d.settings);
        assert_true(file_read(path, text, sizeof(text) - 1) > 0);
        assert_string_equal(
                text, "The primary had all transactions in this directory. The next full copy deletes it.\n");
        assert_true(maria_preserve_old_data(&d));
        assert_int_equal(rename(path, ".haven/before/other"), 0); /* it was left for the copy to delete */
        assert_true(maria_preserve_old_data(&d));
        assert_int_equal(access(".haven/before", F_OK), -1);
}

static void test_redundant_marker_expires_with_a_choice(void **state)
{
        char text[128] = "";

        assert_int_equal(mkdir(".haven/before", 0700), 0);
        assert_int_equal(mkdir(".haven/before/shop", 0700), 0);
        d.desired.choice = (struct epoch){5, 64};
        text_copy(d.settings.memory, sizeof(d.settings.memory), "./memory");
        assert_int_equal(data_state_save(&d.settings, &(struct data_persistent_state){.choice = {5, 64}}), 0);
        maria_mark_old_data_redundant(&d.settings);
        assert_true(file_read(".haven/before/haven.redundant", text, sizeof(text) - 1) > 0);
        assert_string_equal(
                text,
                "The primary had all transactions in this directory. The next full copy deletes it.\nchoice 5.64\n");
        assert_true(maria_preserve_old_data(&d));
        assert_int_equal(access(".haven/before", F_OK), 0); /* it was left for the copy to delete */
        d.desired.choice = (struct epoch){5, 128};
        assert_true(maria_preserve_old_data(&d));
        assert_int_equal(access(".haven/before", F_OK), -1);
}

static void write_file(const char *path, const char *text)
{
        (void)mkdir(".haven", 0700);
        assert_int_equal(file_replace(path, text, strlen(text), 0600), 0);
}

static void assert_file_equal(const char *path, const char *expected)
{
        char text[128] = "";

        assert_true(file_read(path, text, sizeof(text) - 1) > 0);
        assert_string_equal(text, expected);
}

static bool is_contained_with_record(const char *record)
{
        write_file(".haven/history", record);
        invalidated = false;
        maria_history_compare(&d);
        return !invalidated;
}

/* The primary has the server_id 7, and has deleted the domains 2 and 3. */
static void test_history_record(void **state)
{
        char replica[] = "0-7-5,2-9-4,3-9-1", primary[] = "0-7-5";

        m = (struct maria_engine){.state.responsive = true,
                                  .history.compared = replica,
                                  .primary = {.history = primary, .server_id = 7}};
        assert_true(is_contained_with_record("8 2-9-4,3-9-1"));
        assert_file_equal(".haven/history", "7 2-9-4,3-9-1");
        assert_false(is_contained_with_record("8 2-9-4"));

        assert_true(gtid_set_parse(replica, &m.state.slave_pos));
        assert_true(is_contained_with_record("7 "));
        assert_false(is_contained_with_record("8 "));
        m = (struct maria_engine){0};
}

static bool has_run_outside_with_record(const char *record)
{
        (void)unlink(".haven/outside");
        write_file(".haven/last-run", record);
        maria_detect_outside_run(&d);
        return is_empty_file(".haven/outside");
}

static void test_last_run_record(void **state)
{
        const struct timespec times[2] = {{1700000000, 0}, {1700000000, 0}};
        struct statx st;
        char open[80];

        write_file("aria_log_control", "");
        assert_int_equal(utimensat(AT_FDCWD, "aria_log_control", times, 0), 0);
        maria_detect_outside_run(&d);
        assert_file_equal(".haven/last-run", "closed 1700000000.000000000\n");
        assert_false(has_run_outside_with_record("closed 1700000000.000000000\n"));
        assert_true(has_run_outside_with_record("closed 1600000000.000000000\n"));

        write_file("ibtmp1", "");
        assert_int_equal(statx(AT_FDCWD, "ibtmp1", 0, STATX_INO | STATX_BTIME, &st), 0);
        if ((st.stx_mask & STATX_BTIME) == 0)
                st.stx_btime = (struct statx_timestamp){0};
        text_format(open, sizeof(open), "open %llu %lld.%09u\n", (unsigned long long)st.stx_ino,
                    (long long)st.stx_btime.tv_sec, st.stx_btime.tv_nsec);
        assert_false(has_run_outside_with_record(open));
        assert_true(has_run_outside_with_record("open 131073 1700000000.000000005\n"));
}

static bool may_start_with_series(const char *record)
{
        write_file(".haven/series", record);
        return maria_may_start_program(&d);
}

static void test_series_record(void **state)
{
        MYSQL server = {.server_version = "10.11.19-MariaDB"};

        m = (struct maria_engine){.sql = &server};
        assert_true(maria_may_start_program(&d));
        maria_record_series(&d);
        assert_file_equal(".haven/series", "10.11\n");
        assert_true(may_start_with_series("10.11\n"));
        assert_true(may_start_with_series("11.4\n"));
        assert_false(may_start_with_series("10.6\n"));
        m = (struct maria_engine){0};
}

static void test_outside_marker(void **state)
{
        write_file(".haven/outside", "");
        assert_true(maria_has_run_outside(&d.settings));
        assert_true(maria_update_recovery_id(&d));
        assert_string_equal(statement,
                            "create or replace table mysql.haven_recovery (unused int primary key) "
                            "engine = innodb comment = 'outside-0000beef0000beef'");
        assert_int_equal(access(".haven/outside", F_OK), -1);
}

int main(void)
{
        const struct CMUnitTest tests[] = {cmocka_unit_test(test_crash_markers),
                                           cmocka_unit_test(test_restored_marker),
                                           cmocka_unit_test(test_redundant_marker),
                                           cmocka_unit_test(test_redundant_marker_expires_with_a_choice),
                                           cmocka_unit_test(test_history_record),
                                           cmocka_unit_test(test_last_run_record),
                                           cmocka_unit_test(test_series_record),
                                           cmocka_unit_test(test_outside_marker)};

        return cmocka_run_group_tests(tests, enter_directory, remove_directory);
}
