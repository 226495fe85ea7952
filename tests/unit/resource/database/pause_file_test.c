/* The file that records a pause of replay. Later releases must read these samples, so they never change. */
#include "database/operation.h"

#include "base/file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define PAUSED      "1 1 3.7 4102444800 "
#define ENDED_EARLY "0 1 3.7 4102444800 the primary failed or changed"
#define REPORTED    "0 0 3.7 4102444800 the primary failed or changed"

static char directory[] = "/tmp/haven-pause-XXXXXX";
static struct data_context d = {
        .settings = {.memory = "./memory", .group = "shop", .node[0] = {.name = "beta"}},
        .desired = {.goal = DATA_GOAL_REPLICA, .owner = 1}};

void data_set_status(struct data_context *of, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(of->observed.text, sizeof(of->observed.text), format, args);
        va_end(args);
}
uint64_t data_now_ms(void)
{
        return 0;
}

void data_log_event(struct data_context *of, const char *format, ...)
{
}
void data_set_warning(struct data_context *of, enum data_warning kind, const char *text)
{
}

static int enter_directory(void **state)
{
        return mkdtemp(directory) == nullptr ? -1 : chdir(directory);
}

static int remove_directory(void **state)
{
        return unlink("pause") == -1 ? -1 : rmdir(directory);
}

static void assert_recorded(const char *expected)
{
        char text[128] = "";

        assert_true(file_read("pause", text, sizeof(text) - 1) > 0);
        assert_string_equal(text, expected);
}

static void test_a_recorded_pause_continues_until_the_primary_changes(void **state)
{
        assert_int_equal(file_replace("pause", PAUSED, strlen(PAUSED), 0600), 0);
        assert_int_equal(data_epoch_parse("3.7", &d.desired.epoch), 0);
        data_pause_update(&d, DATA_REPLAY_PAUSED);
        data_pause_after_step(&d, DATA_STEP_DONE);
        assert_true(data_pause_blocks_replication());
        assert_non_null(strstr(d.observed.text,
                               sizeof(time_t) > 4 ? "until 2100-01-01 00:00:00 UTC" : "replay is paused;"));

        assert_int_equal(data_epoch_parse("3.8", &d.desired.epoch), 0);
        data_pause_update(&d, DATA_REPLAY_OTHER);
        assert_recorded(ENDED_EARLY);
        assert_false(data_pause_end(&d));
        assert_recorded(REPORTED);

        data_pause_update(&d, DATA_REPLAY_PAUSED);
        assert_recorded("1 0 3.8 0 ");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_a_recorded_pause_continues_until_the_primary_changes)};

        return cmocka_run_group_tests(tests, enter_directory, remove_directory);
}
