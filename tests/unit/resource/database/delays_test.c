/* The delays of haven-databases(5) that the simulated clock cannot run, because they need systemd or a real server. */
/* NOLINTBEGIN(bugprone-suspicious-include) */
#include "database/mariadb/upgrade.c"
#include "database/mysql_family/clone/replace.c"
#include "database/package/suspension.c"
/* NOLINTEND(bugprone-suspicious-include) */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MINUTE_MS UINT64_C(60000)

static uint64_t now_ms = 1000;
static int upgrade_attempts;
static struct maria_engine engine;
static struct data_context context;

static int reset(void **state)
{
        engine = (struct maria_engine){0};
        context = (struct data_context){.engine_state = &engine};
        return 0;
}

uint64_t data_now_ms(void)
{
        return now_ms;
}

bool maria_find_program(const struct data_settings *s, const char *const names[],
                        char path[static DATA_PATH_SIZE], char why[static DATA_TEXT_SIZE])
{
        upgrade_attempts++;
        text_copy(why, DATA_TEXT_SIZE, "missing");
        return false;
}

/* The other functions that the included files call have no effect on the delays. */
const struct maria_flavor maria_flavor = {.name = "MariaDB"};

void data_end_primary_epoch(struct data_context *d)
{
}
enum data_step_result data_fail_state_write(struct data_context *d, int error)
{
        return DATA_STEP_FAILED;
}
enum data_step_result data_fail_step(struct data_context *d, const char *format, ...)
{
        return DATA_STEP_FAILED;
}
void data_log_event(struct data_context *d, const char *format, ...)
{
}
bool data_replacement_invalidate(struct data_context *d)
{
        return true;
}
void data_set_warning(struct data_context *d, enum data_warning kind, const char *text)
{
}
int data_side_job_start(struct data_context *d, const char *name, char *const argv[],
                        char *const environment[])
{
        return -ENOSYS;
}
void data_unit_save_suspension(const char *text)
{
}
int maria_clear_saved_position(struct data_context *d)
{
        return 0;
}
void maria_cmdline_begin_script(struct maria_cmdline *o, const char *name, const char *script)
{
}
void maria_cmdline_add(struct maria_cmdline *o, const char *format, ...)
{
}
bool maria_stop_io_thread(struct maria_engine *m)
{
        return true;
}

static void stopped_primary_serves_for_a_minute_during_a_long_write(void **state)
{
        context.observed.long_write = true;
        data_suspension_inspect(&context);
        context.hold = DATA_HOLD_ADMINISTRATOR;
        now_ms += MINUTE_MS - 1;
        data_suspension_inspect(&context);
        assert_false(context.observed.out_of_service);
        now_ms++;
        data_suspension_inspect(&context);
        assert_true(context.observed.out_of_service);
}

static void fourth_full_copy_waits_for_30_minutes(void **state)
{
        engine.recent_clones = 3;
        engine.cloned_at = now_ms;
        now_ms += 30 * MINUTE_MS - 1;
        assert_int_equal(start_clone(&context, "test"), DATA_STEP_FAILED);
        assert_false(engine.needs_clone);
        now_ms++;
        assert_int_equal(start_clone(&context, "test"), DATA_STEP_PENDING);
        assert_true(engine.needs_clone);
}

static void failed_upgrade_is_repeated_every_minute(void **state)
{
        char directory[] = "/tmp/haven-upgrade-XXXXXX";

        text_copy(context.settings.data, sizeof(context.settings.data), mkdtemp(directory));
        write_record(&context.settings, "10.5.1");
        engine.sql = &(MYSQL){.server_version = (char[]){"10.11.2"}};
        engine.state.pid = 1;
        for (int count = 1; count <= 3; count++, now_ms++) {
                maria_upgrade_tables(&context, true);
                assert_int_equal(upgrade_attempts, count);
                now_ms += MINUTE_MS - 1;
                maria_upgrade_tables(&context, true);
                assert_int_equal(upgrade_attempts, count);
        }
        assert_true(unlink(PATH_FORMAT("%s/mysql_upgrade_info", directory)) == 0 && rmdir(directory) == 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup(stopped_primary_serves_for_a_minute_during_a_long_write, reset),
                cmocka_unit_test_setup(fourth_full_copy_waits_for_30_minutes, reset),
                cmocka_unit_test_setup(failed_upgrade_is_repeated_every_minute, reset),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
