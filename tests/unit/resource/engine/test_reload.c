/* test_reload.c - a reload keeps the order of a group, and of the groups that start after it. */
#include "stage.h"

#include "base/text.h"

#include <ctype.h>
#include <string.h>

static const struct engine_epoch epoch = {3, 7};

/* One generation of the configuration: group "g", and the groups "h" and "i", which start after it. */
struct generation {
        struct config config;
        struct config_group group[3];
        struct config_resource resource[3][8];
};

static struct stage s;
static const char *third; /* the resources of group "i"; NULL: there is no such group */

static void begin(void)
{
        stage_init(&s, false);
        for (char name[] = "a"; name[0] <= 'e'; name[0]++)
                stage_script(&s, name);
        stage_address(&s, "10.0.0.1/24");
        stage_address(&s, "10.0.0.2/24");
}

/* A letter is a script, a capital letter the same script with another command, a digit an address. */
static void describe(struct generation *gen, const char *g, const char *h)
{
        static char *after[] = {"g", nullptr};
        const char *names[] = {g, h, third};

        gen->config = s.config;
        gen->config.group = gen->group;
        gen->config.group_count = third ? 3 : h ? 2 : 1;
        for (size_t k = 0; k < gen->config.group_count; k++) {
                gen->group[k] = s.group;
                gen->group[k].name[0] = (char)('g' + k);
                gen->group[k].after = k ? after : nullptr;
                gen->group[k].resource = gen->resource[k];
                gen->group[k].resource_count = strlen(names[k]);
                for (size_t i = 0; names[k][i]; i++) {
                        int c = (unsigned char)names[k][i];
                        gen->resource[k][i] = s.resource[isdigit(c) ? 5 + c - '1' : tolower(c) - 'a'];
                        if (isupper(c))
                                stage_change_script(&s, &gen->resource[k][i]);
                }
        }
}

static void start(const char *g, const char *h)
{
        static struct generation first;

        begin();
        describe(&first, g, h);
        s.config = first.config;
        stage_open(&s);
        for (size_t k = 0; k < s.config.group_count; k++) {
                engine_start_group(s.engine, (int)k, epoch, ENGINE_START_ALL, false);
                stage_await(&s, ENGINE_STARTED);
        }
        stage_unflag(&s, "log");
        fake_log[0] = '\0';
}

static void reload(const char *g, const char *h)
{
        static struct generation next;

        describe(&next, g, h);
        assert_int_equal(engine_reload(s.engine, &next.config), 0);
}

static void successors_of_a_change_stop_first_and_start_last(void **state)
{
        static const struct {
                const char *before, *after, *log;
        } row[] = {
                {"abc", "Abc", "c stop, b stop, a stop, a start, b start, c start"},
                {"abc", "aBc", "c stop, b stop, b start, c start"},
                {"abc", "abC", "c stop, c start"},
                {"abc", "adbc", "c stop, b stop, d start, b start, c start"},
                {"abc", "abcd", "d start"},
                {"abc", "ac", "c stop, b stop, c start"},
                {"abc", "ab", "c stop"},
                {"abc", "acb", "c stop, b stop, c start, b start"},
                {"abc", "cab", "c stop, b stop, a stop, c start, a start, b start"},
                {"a1b", "A1b", "b stop, a stop, a start, b start"},
                {"a1b", "a12b", "b stop, b start"},
                {"a1b", "a1b2", ""},
        };

        for (size_t i = 0; i < ARRAY_SIZE(row); i++) {
                start(row[i].before, nullptr);
                reload(row[i].after, nullptr);
                stage_await(&s, ENGINE_RESTARTED);
                assert_string_equal(stage_log(&s), row[i].log);
                assert_null(strstr(fake_log, "release"));
                stage_done(&s);
        }
}

static void a_resource_stays_up_if_a_later_one_cannot_be_stopped(void **state)
{
        start("ab", nullptr);
        stage_flag(&s, "b.hang-stop");
        s.resource[1].stop_timeout = span_ms(200);
        reload("Ab", nullptr);
        stage_await(&s, ENGINE_STOP_FAILED);
        assert_null(strstr(stage_log(&s), "a st"));
        stage_done(&s);
}

static void a_group_that_starts_after_the_changed_one_is_restarted_around_it(void **state)
{
        start("ab", "c1d");
        reload("aB", "c1d");
        stage_await(&s, ENGINE_RESTARTED);
        assert_non_null(strstr(stage_await(&s, ENGINE_RESTARTED), "a reload changed group g"));
        assert_string_equal(stage_log(&s), "d stop, c stop, b stop, b start, c start, d start");
        assert_null(strstr(fake_log, "release"));
        stage_done(&s);
}

static void both_groups_may_change_in_one_reload(void **state)
{
        start("a", "cd");
        reload("A", "Ce");
        stage_await(&s, ENGINE_RESTARTED);
        stage_await(&s, ENGINE_RESTARTED);
        assert_string_equal(stage_log(&s), "d stop, c stop, a stop, a start, c start, e start");
        stage_done(&s);
}

static void a_new_address_does_not_disturb_other_groups(void **state)
{
        start("a", "c");
        reload("a1", "c");
        stage_await(&s, ENGINE_RESTARTED);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_string_equal(stage_log(&s), "a stop");
        stage_done(&s);
}

static void a_dependent_group_does_not_start_without_the_changed_one(void **state)
{
        start("a", "c");
        s.group.restart_max = 0;
        stage_flag(&s, "a.fail-start");
        reload("A", "c");
        stage_await(&s, ENGINE_FAILED);
        assert_non_null(strstr(stage_await(&s, ENGINE_FAILED), "did not start again after a reload"));
        assert_string_equal(stage_log(&s), "c stop, a stop, a start");
        stage_done(&s);
}

/* Group h cannot be stopped for a reload of g. Returns when i, which has stopped, is running again. */
static void postpone_a_reload(void)
{
        third = "d";
        start("a", "c");
        stage_flag(&s, "c.hang-stop");
        s.resource[2].stop_timeout = span_s(2);
        reload("A", "c");
        third = nullptr;
        assert_non_null(strstr(stage_await(&s, ENGINE_RESOURCE_FAILED), "postponed until group h"));
        stage_await(&s, ENGINE_RESTARTED);
        assert_true(stage_flagged(&s, "d.run"));
        assert_null(strstr(stage_log(&s), "a st"));
}

static void a_reload_is_postponed_while_a_dependent_group_cannot_be_stopped(void **state)
{
        postpone_a_reload();
        stage_unflag(&s, "c.hang-stop");
        stage_unflag(&s, "log");
        engine_stop_group(s.engine, 1);
        stage_await(&s, ENGINE_RESTARTED);
        stage_await(&s, ENGINE_RESTARTED);
        assert_non_null(strstr(stage_log(&s), "d stop, a stop, a start, d start"));
        stage_done(&s);
}

static void a_failed_check_counts_while_a_reload_is_postponed(void **state)
{
        postpone_a_reload();
        engine_on_check_failed(s.engine, 0, "no answer", true, false);
        assert_non_null(
                strstr(stage_await(&s, ENGINE_FAILED), "group h, which starts after it, cannot be stopped"));
        stage_done(&s);
}

/* The configuration may also change between two cores. */
static void adoption_does_not_start_a_resource_below_a_running_one(void **state)
{
        stage_init(&s, false);
        stage_script(&s, "a")->status_interval = span_s(3600);
        stage_script(&s, "b");
        stage_flag(&s, "b.run");
        stage_open(&s);
        engine_adopt_group(s.engine, 0, epoch);
        stage_await(&s, ENGINE_STARTED);
        assert_non_null(strstr(stage_log(&s), "status, b stop, a start, b start"));
        stage_done(&s);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, stage_clear)
        const struct CMUnitTest tests[] = {
                TEST(successors_of_a_change_stop_first_and_start_last),
                TEST(a_resource_stays_up_if_a_later_one_cannot_be_stopped),
                TEST(a_group_that_starts_after_the_changed_one_is_restarted_around_it),
                TEST(both_groups_may_change_in_one_reload),
                TEST(a_new_address_does_not_disturb_other_groups),
                TEST(a_dependent_group_does_not_start_without_the_changed_one),
                TEST(a_reload_is_postponed_while_a_dependent_group_cannot_be_stopped),
                TEST(a_failed_check_counts_while_a_reload_is_postponed),
                TEST(adoption_does_not_start_a_resource_below_a_running_one),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
