/* test_maintenance.c - nothing is stopped during maintenance, and nothing runs twice after it. This node is alpha. */
#include "stage.h"

#include "base/text.h"

#include <string.h>

static const struct engine_epoch epoch = {3, 7};
static struct stage s;
static uint32_t core[2];  /* the incarnations of alpha and beta */
static char note[2][160]; /* of alpha and beta; "": none */

static char *note_named(const char *name)
{
        assert_true(strcmp(name, "running/g/alpha") == 0 || strcmp(name, "running/g/beta") == 0);
        return note[strstr(name, "beta") != nullptr];
}

static int put(void *user, const char *name, const char *text)
{
        text_copy(note_named(name), sizeof(note[0]), text ? text : "");
        return 0;
}

static const char *get(void *user, const char *name)
{
        return note_named(name)[0] ? note_named(name) : nullptr;
}

static uint32_t incarnation(void *user, int node)
{
        return core[node];
}

/* Scripts a and b, whose health checks do not come by themselves, and which are running or stopped here. */
static void begin_normally(bool running)
{
        static const struct engine_note_store notes = {.put = put, .get = get, .incarnation = incarnation};
        static struct config_node nodes[] = {{.name = "alpha"}, {.name = "beta"}};

        memset(note, 0, sizeof(note));
        core[0] = core[1] = 1;
        stage_init(&s, false);
        stage_script(&s, "a")->status_interval = span_s(3600);
        stage_script(&s, "b")->status_interval = span_s(3600);
        s.resource[1].stop_timeout = span_s(2);
        s.config.node = nodes;
        s.config.node_count = s.group.node_count = 2;
        s.group.node[1] = 1;
        s.notes = &notes;
        stage_open(&s);
        if (running)
                engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        else
                engine_stop_group(s.engine, 0);
        stage_await(&s, running ? ENGINE_STARTED : ENGINE_STOPPED);
        stage_unflag(&s, "log");
}

static void begin(bool running)
{
        begin_normally(running);
        engine_set_maintenance(s.engine, true);
}

static bool is_confirmed(struct stage *stage)
{
        return !note[0][0];
}

static bool is_waiting(struct stage *stage)
{
        return strstr(engine_get_resource_view(stage->engine, 0, 0).text, "waiting until") != nullptr;
}

static void the_standby_stops_what_was_started_there_and_then_confirms(void **state)
{
        begin(false);
        assert_string_equal(note[0], "1 maintenance");
        stage_flag(&s, "a.run");
        stage_flag(&s, "b.run");
        engine_set_maintenance(s.engine, false);
        assert_non_null(strstr(stage_await(&s, ENGINE_INFO), "was found running on this node"));
        stage_until(&s, is_confirmed);
        assert_non_null(strstr(stage_log(&s), "status, b stop, a stop"));
        stage_done(&s);
}

static void a_standby_that_runs_nothing_is_only_probed(void **state)
{
        begin(false);
        engine_set_maintenance(s.engine, false);
        stage_until(&s, is_confirmed);
        assert_non_null(strstr(stage_log(&s), "b status"));
        assert_null(strstr(stage_log(&s), "stop"));
        assert_int_equal(stage_reported(&s, ENGINE_INFO), 0);
        stage_done(&s);
}

static void the_standby_does_not_confirm_while_a_stop_fails(void **state)
{
        begin(false);
        stage_flag(&s, "b.run");
        stage_flag(&s, "b.hang-stop");
        engine_set_maintenance(s.engine, false);
        while (!strstr(stage_await(&s, ENGINE_INFO), "cannot be stopped"))
                ;
        assert_string_equal(note[0], "1 probe script b");
        assert_true(engine_get_resource_view(s.engine, 0, 1).stray);
        stage_unflag(&s, "b.run");
        stage_until(&s, is_confirmed);
        stage_done(&s);
}

static void the_next_core_finishes_the_probe(void **state)
{
        begin(false);
        stage_flag(&s, "a.run");
        stage_close(&s);
        core[0]++;
        stage_open(&s);
        engine_set_maintenance(s.engine, false);
        stage_until(&s, is_confirmed);
        assert_false(stage_flagged(&s, "a.run"));
        stage_done(&s);
}

static void the_active_node_restarts_a_resource_only_after_the_others_have_confirmed(void **state)
{
        begin(true);
        assert_string_equal(note[0], "");
        strcpy(note[1], "1 probe script a");
        stage_unflag(&s, "a.run");
        engine_set_maintenance(s.engine, false);
        stage_until(&s, is_waiting);
        assert_non_null(
                strstr(engine_get_resource_view(s.engine, 0, 0).text, "script a has stopped on beta"));
        assert_null(strstr(stage_log(&s), "start"));
        note[1][0] = '\0';
        stage_await(&s, ENGINE_RESTARTED);
        assert_non_null(strstr(stage_log(&s), "b stop, a stop, a start, b start"));
        stage_done(&s);
}

static bool has_reported_wait(struct stage *stage)
{
        return stage->count > 0 && strstr(stage->text[stage->count - 1], "cannot start: waiting until");
}

static void maintenance_does_not_end_the_wait_for_another_node(void **state)
{
        begin(true);
        strcpy(note[1], "1 probe script a");
        stage_unflag(&s, "a.run");
        engine_set_maintenance(s.engine, false);
        stage_until(&s, is_waiting);
        engine_set_maintenance(s.engine, true);
        stage_until(&s, has_reported_wait);
        assert_null(strstr(stage_log(&s), "start"));
        stage_done(&s);
}

static bool has_started(struct stage *stage)
{
        engine_set_maintenance(stage->engine, false); /* as the core does in every turn */
        return stage_reported(stage, ENGINE_STARTED) > 0;
}

static void a_note_expires_unless_the_next_core_repeats_it(void **state)
{
        begin_normally(false);
        strcpy(note[1], "1 maintenance");
        core[1]++;
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        assert_true(is_waiting(&s));
        stage_until(&s, has_started);
        stage_done(&s);
}

static void only_the_named_resource_and_those_after_it_wait(void **state)
{
        begin_normally(false);
        strcpy(note[1], "1 probe script b");
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_until(&s, has_reported_wait);
        assert_string_equal(stage_log(&s), "a start");
        stage_done(&s);
}

static void a_restart_in_place_does_not_wait(void **state)
{
        begin_normally(true);
        strcpy(note[1], "1 probe script a");
        engine_on_check_failed(s.engine, 0, "no answer", true, false);
        stage_await(&s, ENGINE_RESTARTED);
        assert_string_equal(stage_log(&s), "b stop, a stop, a start, b start");
        stage_done(&s);
}

static void a_switchover_does_not_begin_while_a_third_node_has_an_instance(void **state)
{
        begin_normally(false);
        strcpy(note[1], "1 probe script b");
        engine_start_group(s.engine, 0, epoch, ENGINE_START_WARM, false);
        assert_int_equal(stage_reported(&s, ENGINE_WARM_STARTED), 0);
        note[1][0] = '\0';
        stage_await(&s, ENGINE_WARM_STARTED);
        stage_done(&s);
}

static void a_reload_is_refused_if_it_could_not_be_completed(void **state)
{
        char why[512];

        begin_normally(true);
        struct config changed = s.config;
        struct config_group group = s.group;
        changed.group = &group;
        group.resource_count = 1;
        assert_false(engine_refuses_reload(s.engine, &changed, why, sizeof(why)));
        strcpy(note[1], "1 probe script a");
        assert_true(engine_refuses_reload(s.engine, &changed, why, sizeof(why)));
        assert_non_null(strstr(why, "script a might still be running on beta"));
        engine_set_maintenance(s.engine, true);
        assert_true(engine_refuses_reload(s.engine, &changed, why, sizeof(why)));
        assert_non_null(strstr(why, "group g during maintenance"));
        assert_false(engine_refuses_reload(s.engine, &s.config, why, sizeof(why)));
        stage_done(&s);
}

static void the_next_core_starts_nothing_during_maintenance(void **state)
{
        begin(true);
        stage_unflag(&s, "a.run");
        stage_close(&s);
        stage_open(&s);
        engine_set_maintenance(s.engine, true);
        engine_adopt_group(s.engine, 0, epoch);
        assert_non_null(strstr(stage_await(&s, ENGINE_RESOURCE_FAILED), "during maintenance"));
        assert_false(stage_flagged(&s, "a.run"));
        assert_true(stage_flagged(&s, "b.run"));
        engine_set_maintenance(s.engine, false);
        stage_await(&s, ENGINE_RESTARTED);
        assert_true(stage_flagged(&s, "a.run"));
        stage_done(&s);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, stage_clear)
        const struct CMUnitTest tests[] = {
                TEST(the_standby_stops_what_was_started_there_and_then_confirms),
                TEST(a_standby_that_runs_nothing_is_only_probed),
                TEST(the_standby_does_not_confirm_while_a_stop_fails),
                TEST(the_next_core_finishes_the_probe),
                TEST(the_active_node_restarts_a_resource_only_after_the_others_have_confirmed),
                TEST(maintenance_does_not_end_the_wait_for_another_node),
                TEST(a_note_expires_unless_the_next_core_repeats_it),
                TEST(only_the_named_resource_and_those_after_it_wait),
                TEST(a_restart_in_place_does_not_wait),
                TEST(a_switchover_does_not_begin_while_a_third_node_has_an_instance),
                TEST(a_reload_is_refused_if_it_could_not_be_completed),
                TEST(the_next_core_starts_nothing_during_maintenance),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
