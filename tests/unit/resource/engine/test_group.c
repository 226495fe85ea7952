/* test_group.c - up in order, down in reverse, mended in place within bounds, and what blocks is said. */
#include "stage.h"

#include "base/text.h"
#include "resource/engine/resource_ops.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const struct engine_epoch epoch = {3, 7};

static void resources_start_in_order_and_stop_in_reverse(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        stage_script(&s, "b");
        stage_script(&s, "c");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        assert_string_equal(stage_log(&s), "a start, b start, c start");
        assert_string_equal(engine_get_resource_view(s.engine, 0, 1).state, "started");
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_RELEASED);
        stage_await(&s, ENGINE_STOPPED);
        assert_string_equal(stage_log(&s), "a start, b start, c start, c stop, b stop, a stop");
        stage_done(&s);
}

static void failed_start_is_retried_and_rolled_back(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        stage_script(&s, "b");
        s.group.restart_max = 2;
        stage_flag(&s, "b.fail-start");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        const char *text = stage_await(&s, ENGINE_START_FAILED);
        assert_non_null(strstr(text, "script b did not start"));
        assert_non_null(strstr(text, "start says no"));
        assert_string_equal(stage_log(&s),
                            "a start, b start, b stop, b start, b stop, b start, b stop, a stop");
        assert_int_equal(stage_reported(&s, ENGINE_RESOURCE_FAILED), 2);
        assert_int_equal(stage_reported(&s, ENGINE_STARTED), 0);
        assert_false(stage_flagged(&s, "a.run"));
        stage_done(&s);
}

static void start_succeeds_on_retry(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_process(&s, "p", "[ -e once ] || { touch once; exit 3; }; exec sleep 1000")
                ->process.ready_after = span_s(2); /* so long the first one may take to fail */
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        if (stage_reported(&s, ENGINE_RESOURCE_FAILED) == 0) /* the machine was slower than that */
                stage_await(&s, ENGINE_RESTARTED);
        assert_true(stage_flagged(&s, "once"));
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        stage_done(&s);
}

static void missing_program_is_not_retried(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        struct config_resource *r = stage_process(&s, "p", "");
        free(r->process.argv[0]);
        r->process.argv[0] = strdup("/nowhere/to/be/found");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        const char *text = stage_await(&s, ENGINE_START_FAILED);
        assert_non_null(strstr(text, "cannot run /nowhere/to/be/found: No such file or directory"));
        assert_int_equal(stage_reported(&s, ENGINE_RESOURCE_FAILED), 0);
        stage_done(&s);
}

/* What was ordered, without the looks in between, of which there may be any number. */
static const char *log_of_orders(struct stage *s)
{
        static const char look[] = "b status";
        static char log[4096];

        snprintf(log, sizeof(log), "%s, ", stage_log(s));
        for (char *at; (at = strstr(log, look));)
                memmove(at, at + strlen(look) + 2, strlen(at + strlen(look) + 2) + 1);
        return log;
}

static void failed_resource_restarts_with_its_successors(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        stage_script(&s, "b")->status_interval = span_ms(20);
        stage_script(&s, "c");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        stage_unflag(&s, "log");
        stage_unflag(&s, "b.run");
        const char *text = stage_await(&s, ENGINE_RESTARTED);
        assert_non_null(strstr(text, "script b failed its health check: status action exited with status 3"));
        assert_string_equal(log_of_orders(&s), "c stop, b stop, b start, c start, ");
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        stage_done(&s);
}

static void exhausted_restarts_fail_the_group_without_stopping_it(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        stage_process(&s, "p", "echo x >> runs; until rm end; do sleep 0.01; done 2>/dev/null; exit 5");
        s.group.restart_max = 1;
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        stage_flag(&s, "end");
        stage_await(&s, ENGINE_RESTARTED);
        stage_flag(&s, "end");
        const char *text = stage_await(&s, ENGINE_FAILED);
        assert_non_null(strstr(text, "process p exited with status 5"));
        assert_string_equal(stage_read(&s, "runs"), "x, x");
        assert_true(stage_flagged(&s, "a.run"));
        assert_string_equal(engine_get_resource_view(s.engine, 0, 1).state, "failed");
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_false(stage_flagged(&s, "a.run"));
        stage_done(&s);
}

static void on_report_try_again(struct stage *s, const struct engine_report *report)
{
        if (report->type == ENGINE_STOP_FAILED)
                engine_stop_group(s->engine, 0);
}

static void a_stop_that_fails_blocks_the_group_until_one_succeeds(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        stage_script(&s, "b")->stop_timeout = span_s(2); /* the one that fails takes all of it */
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        stage_flag(&s, "b.fail-stop");
        engine_stop_group(s.engine, 0);
        const char *text = stage_await(&s, ENGINE_STOP_FAILED);
        assert_non_null(strstr(text, "script b cannot be stopped"));
        assert_true(stage_flagged(&s, "a.run")); /* what b stands on is left to it */
        assert_int_equal(stage_reported(&s, ENGINE_RELEASED), 0);
        assert_int_equal(stage_reported(&s, ENGINE_STOPPED), 0);
        stage_unflag(&s, "b.fail-stop");
        s.on_report = on_report_try_again; /* a slow machine may need more than its two seconds */
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_RELEASED);
        stage_await(&s, ENGINE_STOPPED);
        stage_done(&s);
}

static void a_hanging_start_is_given_up_in_time(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a")->start_timeout = span_ms(50);
        s.group.restart_max = 0;
        stage_flag(&s, "a.hang-start");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        assert_non_null(strstr(stage_await(&s, ENGINE_START_FAILED), "the start timed out"));
        stage_done(&s);
}

static bool b_is_starting(struct stage *s)
{
        return strstr(stage_log(s), "b start") != nullptr;
}

static void a_stop_cuts_a_start_short(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        stage_script(&s, "b")->start_timeout = span_s(1000);
        stage_flag(&s, "b.hang-start");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_until(&s, b_is_starting);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_string_equal(stage_log(&s), "a start, b start, b stop, a stop");
        assert_int_equal(stage_reported(&s, ENGINE_STARTED), 0);
        stage_done(&s);
}

static void warm_resources_start_first_when_asked_and_stop_after_the_release(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        fake_log[0] = '\0';
        stage_address(&s, "192.0.2.1/24");
        stage_script(&s, "w")->warm = true;
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_WARM, false);
        stage_await(&s, ENGINE_WARM_STARTED);
        assert_string_equal(stage_log(&s), "w start");
        assert_string_equal(fake_log, "");
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, true);
        stage_await(&s, ENGINE_STARTED);
        assert_string_equal(stage_log(&s), "w start");
        assert_string_equal(fake_log, "probe");
        engine_stop_group(s.engine, 0);
        assert_int_equal(stage_reported(&s, ENGINE_RELEASED), 1); /* inside the call */
        assert_int_equal(stage_reported(&s, ENGINE_STOPPED), 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_string_equal(stage_log(&s), "w start, w stop");
        stage_done(&s);
}

static void group_without_warm_resources_is_warm_at_once(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_address(&s, "192.0.2.1/24");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_WARM, false);
        assert_int_equal(stage_reported(&s, ENGINE_WARM_STARTED), 1);
        stage_done(&s);
}

static void address_events_are_reported(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        fake_log[0] = '\0';
        struct config_resource *r = stage_address(&s, "192.0.2.1/24");
        strcpy(r->address.device, "none0");
        stage_open(&s);
        assert_non_null(strstr(stage_await(&s, ENGINE_INELIGIBLE), "waiting for none0"));
        assert_string_equal(engine_get_resource_view(s.engine, 0, 0).state, "waiting");
        struct address *a = engine_get_address(s.engine, 0, 0);
        assert_null(engine_get_address(s.engine, 0, 1));
        fake_event(a, ADDRESS_EV_CARRIER_RESTORED, "none0 is there");
        stage_await(&s, ENGINE_ELIGIBLE);
        engine_renew_lease(s.engine, instant_add(instant_now(), span_s(1)));
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        fake_event(a, ADDRESS_EV_VERIFIED, "by 192.0.2.254");
        assert_non_null(strstr(stage_await(&s, ENGINE_INFO), "by 192.0.2.254"));
        engine_renew_lease(s.engine, instant_add(instant_now(), span_s(1)));
        engine_announce_addresses(s.engine, 0);
        fake_event(a, ADDRESS_EV_LOST, "taken away too often");
        stage_await(&s, ENGINE_RESTARTED);
        assert_string_equal(fake_log, "take, renew, announce, release, take");
        fake_release_error = -EBUSY;
        engine_stop_group(s.engine, 0);
        fake_release_error = 0;
        assert_non_null(strstr(stage_await(&s, ENGINE_STOP_FAILED), "Device or resource busy"));
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        stage_done(&s);
}

static void refused_address_names_the_conflicting_host(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_address(&s, "192.0.2.1/24");
        s.group.restart_max = 1;
        fake_refuse = true;
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, true);
        assert_non_null(strstr(stage_await(&s, ENGINE_ADDRESS_CONFLICT), "02:00:00:00:00:01"));
        fake_refuse = false;
        stage_done(&s);
}

static void checks_restart_the_service_and_not_the_address(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        fake_log[0] = '\0';
        stage_address(&s, "192.0.2.1/24");
        stage_script(&s, "a");
        s.group.restart_max = 1;
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        engine_on_check_failed(s.engine, 0, "http: connection refused", true, false);
        assert_non_null(strstr(stage_await(&s, ENGINE_RESTARTED), "connection refused"));
        assert_string_equal(stage_log(&s), "a start, a stop, a start");
        engine_on_check_failed(s.engine, 0, "http: connection refused", true, false);
        stage_await(&s, ENGINE_FAILED);
        assert_string_equal(fake_log, "take");
        stage_done(&s);
}

static void a_failed_restart_is_reported_as_a_restart(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        s.group.restart_max = 1;
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        stage_flag(&s, "a.fail-start");
        engine_on_check_failed(s.engine, 0, "http: connection refused", true, false);
        assert_non_null(strstr(stage_await(&s, ENGINE_FAILED), "script a could not be restarted: "));
        stage_done(&s);
}

static void on_report_stop(struct stage *s, const struct engine_report *report)
{
        if (report->type == ENGINE_STARTED)
                engine_stop_group(s->engine, 0);
}

static void commands_are_allowed_in_callbacks(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_address(&s, "192.0.2.1/24");
        s.on_report = on_report_stop;
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        stage_await(&s, ENGINE_RELEASED);
        stage_await(&s, ENGINE_STOPPED);
        stage_done(&s);
}

static void a_start_during_a_stop_waits_for_its_end(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        engine_stop_group(s.engine, 0);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STOPPED);
        stage_await(&s, ENGINE_STARTED);
        assert_string_equal(stage_log(&s), "a start, a stop, a start");
        stage_done(&s);
}

static void unprobed_group_runs_its_stop_actions(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        stage_flag(&s, "a.run");
        stage_open(&s);
        assert_string_equal(engine_get_resource_view(s.engine, 0, 0).state, "unknown");
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_false(stage_flagged(&s, "a.run"));
        stage_done(&s);
}

static void adoption_finds_what_runs_and_starts_what_is_missing(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        stage_script(&s, "b");
        stage_flag(&s, "a.run");
        stage_flag(&s, "b.run");
        stage_open(&s);
        engine_adopt_group(s.engine, 0, epoch);
        stage_await(&s, ENGINE_STARTED);
        assert_null(strstr(stage_log(&s), "start,"));
        stage_close(&s);
        stage_unflag(&s, "b.run");
        stage_unflag(&s, "log");
        stage_open(&s);
        engine_adopt_group(s.engine, 0, epoch);
        stage_await(&s, ENGINE_STARTED);
        assert_non_null(strstr(stage_log(&s), "b start"));
        assert_null(strstr(stage_log(&s), "a start"));
        stage_done(&s);
}

static void a_reload_replaces_what_differs_and_only_once(void **state)
{
        struct config_resource changed[3];
        struct config_group group;
        struct config config;
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        stage_script(&s, "b");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        stage_unflag(&s, "log");

        /* c is new and comes first, a is unchanged but follows c, b has another command */
        stage_script(&s, "c");
        config = s.config;
        group = s.group;
        changed[0] = s.resource[2];
        changed[1] = s.resource[0];
        changed[2] = s.resource[1];
        stage_change_script(&s, &changed[2]);
        group.resource = changed;
        config.group = &group;
        assert_int_equal(engine_reload(s.engine, &config), 0);
        stage_await(&s, ENGINE_RESTARTED);
        assert_string_equal(stage_log(&s), "b stop, a stop, c start, a start, b start");
        stage_unflag(&s, "log");
        assert_int_equal(engine_reload(s.engine, &config), 0);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_string_equal(stage_log(&s), "b stop, a stop, c stop");
        stage_done(&s);
}

static void a_reload_while_another_is_carried_out_comes_after_it(void **state)
{
        struct config_resource changed;
        struct config_group group;
        struct config config;
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        stage_unflag(&s, "log");
        config = s.config;
        group = s.group;
        group.resource = &changed;
        config.group = &group;
        changed = s.resource[0];
        stage_change_script(&s, &changed);
        assert_int_equal(engine_reload(s.engine, &config), 0);
        stage_script(&s, "b");
        assert_int_equal(engine_reload(s.engine, &s.config), 0);
        stage_await(&s, ENGINE_RESTARTED);
        assert_string_equal(stage_log(&s), "a stop, a start, b start");
        stage_done(&s);
}

static void on_next_turn(uv_prepare_t *turn)
{
        fake_rests = false;
        uv_close((uv_handle_t *)turn, nullptr);
}

/* Each puts itself off, and that takes longer than they wait. */
static void deferred_groups_do_not_block_the_loop(void **state)
{
        struct config_group group[3];
        static struct stage s;
        uv_prepare_t turn;

        stage_init(&s, false);
        stage_address(&s, "10.0.0.1/24");
        for (int i = 0; i < 3; i++) {
                group[i] = s.group;
                group[i].name[0] = (char)('a' + i);
        }
        s.config.group = group;
        s.config.group_count = 3;
        stage_open(&s);
        fake_rests = true;
        fake_asked = 0;
        for (int i = 0; i < 3; i++)
                engine_start_group(s.engine, i, epoch, ENGINE_START_ALL, false);
        uv_run(&s.loop, UV_RUN_NOWAIT);
        usleep(2000);
        uv_prepare_init(&s.loop, &turn);
        uv_prepare_start(&turn, on_next_turn);
        for (int i = 0; i < 3; i++)
                stage_await(&s, ENGINE_STARTED);
        assert_in_range(fake_asked, 3, 100);
        stage_done(&s);
}

static void a_reload_leaves_a_file_system_mounted_whose_key_has_moved(void **state)
{
        struct resource *r = calloc(1, resource_ops_filesystem.size);
        struct config_resource changed = {.kind = RESOURCE_FILESYSTEM,
                                          .filesystem.key = "/etc/haven/new.key"};

        assert_non_null(r);
        r->ops = &resource_ops_filesystem;
        r->config = changed;
        r->config.filesystem.key[0] = '\0';
        r->config.filesystem.key_command = resource_strv_copy((char *[]){"/usr/bin/ask", nullptr});
        assert_true(resource_matches_config(r, &changed));
        assert_int_equal(r->ops->reconfigure(r, &changed), 0);
        assert_string_equal(r->config.filesystem.key, "/etc/haven/new.key");
        assert_null(r->config.filesystem.key_command[0]);
        text_copy(changed.filesystem.mount_options, sizeof(changed.filesystem.mount_options), "noatime");
        assert_false(resource_matches_config(r, &changed));
        argv_free(r->config.filesystem.key_command);
        free(r);
}

static void a_reload_changes_how_often_a_group_is_restarted(void **state)
{
        struct config_group group;
        struct config config;
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        s.group.restart_max = 0;
        stage_flag(&s, "a.fail-start");
        stage_open(&s);
        config = s.config;
        group = s.group;
        group.restart_max = 1;
        config.group = &group;
        assert_int_equal(engine_reload(s.engine, &config), 0);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_START_FAILED);
        assert_string_equal(stage_log(&s), "a start, a stop, a start, a stop");
        stage_done(&s);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_teardown(resources_start_in_order_and_stop_in_reverse, stage_clear),
                cmocka_unit_test_teardown(failed_start_is_retried_and_rolled_back, stage_clear),
                cmocka_unit_test_teardown(start_succeeds_on_retry, stage_clear),
                cmocka_unit_test_teardown(missing_program_is_not_retried, stage_clear),
                cmocka_unit_test_teardown(failed_resource_restarts_with_its_successors, stage_clear),
                cmocka_unit_test_teardown(exhausted_restarts_fail_the_group_without_stopping_it, stage_clear),
                cmocka_unit_test_teardown(a_stop_that_fails_blocks_the_group_until_one_succeeds, stage_clear),
                cmocka_unit_test_teardown(a_hanging_start_is_given_up_in_time, stage_clear),
                cmocka_unit_test_teardown(a_stop_cuts_a_start_short, stage_clear),
                cmocka_unit_test_teardown(warm_resources_start_first_when_asked_and_stop_after_the_release,
                                          stage_clear),
                cmocka_unit_test_teardown(group_without_warm_resources_is_warm_at_once, stage_clear),
                cmocka_unit_test_teardown(address_events_are_reported, stage_clear),
                cmocka_unit_test_teardown(refused_address_names_the_conflicting_host, stage_clear),
                cmocka_unit_test_teardown(checks_restart_the_service_and_not_the_address, stage_clear),
                cmocka_unit_test_teardown(a_failed_restart_is_reported_as_a_restart, stage_clear),
                cmocka_unit_test_teardown(commands_are_allowed_in_callbacks, stage_clear),
                cmocka_unit_test_teardown(a_start_during_a_stop_waits_for_its_end, stage_clear),
                cmocka_unit_test_teardown(unprobed_group_runs_its_stop_actions, stage_clear),
                cmocka_unit_test_teardown(adoption_finds_what_runs_and_starts_what_is_missing, stage_clear),
                cmocka_unit_test_teardown(a_reload_replaces_what_differs_and_only_once, stage_clear),
                cmocka_unit_test_teardown(a_reload_while_another_is_carried_out_comes_after_it, stage_clear),
                cmocka_unit_test_teardown(deferred_groups_do_not_block_the_loop, stage_clear),
                cmocka_unit_test(a_reload_leaves_a_file_system_mounted_whose_key_has_moved),
                cmocka_unit_test_teardown(a_reload_changes_how_often_a_group_is_restarted, stage_clear),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
