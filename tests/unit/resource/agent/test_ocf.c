/* test_ocf.c - the kind `ocf`, with an agent whose answers the test sets. The real ones are the lab's. */
#include "../engine/stage.h"

#include "base/file.h"
#include "base/text.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static const struct engine_epoch epoch = {3, 7};

/* exit-ACTION holds what the action ends with, say-ACTION what it says; else it keeps a file. */
static const char agent[] =
        "#!/bin/sh\n"
        "cd $(dirname $0)/../..\n"
        "[ $1 = meta-data ] || echo \"$OCF_RESOURCE_INSTANCE $1\" >>log; env >env-$1\n"
        "[ -e say-$1 ] && cat say-$1 >&2\n"
        "[ -e exit-$1 ] && exit $(cat exit-$1)\n"
        "case $1 in\n"
        "start) touch run; [ -e daemon ] && { setsid sleep 1000 & echo $! >pid; }; exit 0;;\n"
        "stop) rm -f run;;\n"
        "monitor) [ -e run ] || exit 7;;\n"
        "meta-data) exec cat metadata;;\n"
        "esac\n";

static void put(struct stage *s, const char *name, const char *text)
{
        char path[160];

        snprintf(path, sizeof(path), "%s/%s", s->directory, name);
        assert_int_equal(file_replace(path, text, strlen(text), 0755), 0);
}

static struct config_resource *stage_ocf(struct stage *s)
{
        struct config_resource *r = &s->resource[s->group.resource_count++];
        char path[160];

        snprintf(path, sizeof(path), "%s/resource.d", s->directory);
        mkdir(path, 0755);
        strcat(path, "/test");
        mkdir(path, 0755);
        put(s, "resource.d/test/thing", agent);
        setenv("OCF_ROOT", s->directory, 1);
        r->kind = RESOURCE_OCF;
        text_copy(r->name, sizeof(r->name), "a");
        text_copy(r->ocf.agent, sizeof(r->ocf.agent), "test:thing");
        return r;
}

static void has(const char *text, const char *part)
{
        if (!text || !strstr(text, part))
                fail_msg("\"%s\" is not in: %s", part, text ? text : "nothing");
}

static void agent_receives_the_complete_environment(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        struct config_resource *r = stage_ocf(&s);
        r->ocf.parameters = (char *[]){"device=/dev/sdb1", "options=a b=c", nullptr};
        r->ocf.check_level = 20;
        r->start_timeout = span_s(90);
        r->status_interval = span_ms(100);
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        const char *text = stage_read(&s, "env-start");
        has(text, "OCF_RESKEY_device=/dev/sdb1, ");
        has(text, "OCF_RESKEY_options=a b=c, ");
        has(text, "OCF_RESKEY_CRM_meta_timeout=90000, ");
        has(text, "OCF_RESKEY_CRM_meta_interval=0, ");
        has(text, "OCF_RESOURCE_TYPE=thing, ");
        has(text, "OCF_RESOURCE_PROVIDER=test, ");
        has(text, "OCF_RA_VERSION_MAJOR=1, ");
        has(text, "HA_RSCTMP=/run/resource-agents, ");
        assert_null(strstr(text, ", device="));
        while (!stage_flagged(&s, "env-monitor"))
                uv_run(&s.loop, UV_RUN_ONCE);
        while (!strstr(stage_read(&s, "env-monitor"), "OCF_CHECK_LEVEL"))
                uv_run(&s.loop, UV_RUN_ONCE);
        text = stage_read(&s, "env-monitor");
        has(text, "OCF_CHECK_LEVEL=20, ");
        has(text, "OCF_RESKEY_CRM_meta_interval=100, ");
        stage_done(&s);
}

/* By what its look answers: whether what an earlier core left is taken over, started, or stopped first. */
static void probe_uses_the_exit_status(void **state)
{
        static const struct {
                const char *code, *log;
        } row[] = {{"0", "a monitor"},
                   {"8", "a monitor"},
                   {"190", "a monitor"},
                   {"7", "a monitor, a start"},
                   {"5", "a monitor, a start"},
                   {"1", "a monitor, a stop, a start"},
                   {"6", "a monitor, a stop, a start"}};

        for (size_t i = 0; i < ARRAY_SIZE(row); i++) {
                static struct stage s;
                stage_init(&s, false);
                stage_ocf(&s);
                put(&s, "exit-monitor", row[i].code);
                stage_open(&s);
                engine_adopt_group(s.engine, 0, epoch);
                stage_await(&s, ENGINE_STARTED);
                while (strlen(stage_log(&s)) < strlen(row[i].log))
                        uv_run(&s.loop, UV_RUN_ONCE);
                assert_string_equal(stage_log(&s), row[i].log);
                stage_done(&s);
        }
}

/* And what the agent gave as its reason is what people are told. */
static void permanent_start_error_is_not_retried(void **state)
{
        static const struct {
                const char *code, *why;
                size_t tries;
        } row[] = {{"1", "no such disk", 2},
                   {"2", "no such disk (OCF status 2: invalid parameters for this node)", 1},
                   {"4", "no such disk (OCF status 4: insufficient privileges)", 1},
                   {"5", "no such disk (OCF status 5: required software is not installed)", 1},
                   {"6", "no such disk (OCF status 6: invalid configuration)", 1},
                   {"7", "no such disk (OCF status 7: not running)", 2}};

        for (size_t i = 0; i < ARRAY_SIZE(row); i++) {
                static struct stage s;
                stage_init(&s, false);
                s.group.restart_max = 1;
                stage_ocf(&s);
                put(&s, "exit-start", row[i].code);
                put(&s, "exit-stop", row[i].code); /* as it is with real ones */
                put(&s, "say-start",
                    "INFO: begin\nocf-exit-reason:first\nocf-exit-reason:no such disk\nERROR: end\n");
                stage_open(&s);
                engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
                has(stage_await(&s, ENGINE_START_FAILED), row[i].why);
                assert_int_equal(stage_reported(&s, ENGINE_RESOURCE_FAILED), row[i].tries - 1);
                stage_done(&s);
        }
}

static void failure_is_recovered_and_degradation_reported_once(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_ocf(&s)->status_interval = span_ms(20);
        put(&s, "say-monitor", "ocf-exit-reason:one disk of two\n");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        put(&s, "exit-monitor", "190");
        has(stage_await(&s, ENGINE_INFO), "one disk of two");
        assert_int_equal(s.resource_kind[s.seen - 1], RESOURCE_OCF);
        stage_unflag(&s, "exit-monitor");
        has(stage_await(&s, ENGINE_INFO), "no longer degraded");
        stage_unflag(&s, "run");
        has(stage_await(&s, ENGINE_RESOURCE_FAILED),
            "ocf a failed its health check: one disk of two (OCF status 7: not running)");
        stage_await(&s, ENGINE_RESTARTED);
        assert_int_equal(stage_reported(&s, ENGINE_INFO), 2);
        stage_done(&s);
}

static void inherited_output_does_not_delay_an_action(void **state)
{
        static struct stage s;

        stage_init(&s, true);
        stage_ocf(&s);
        stage_flag(&s, "daemon");
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_string_equal(stage_log(&s), "a start, a stop");
        (void)kill(atoi(stage_read(&s, "pid")), SIGKILL); /* without a cgroup it lives on */
        stage_done(&s);
}

static void stop_fails_while_the_agent_reports_running(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_ocf(&s);
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        put(&s, "exit-stop", "1");
        put(&s, "say-monitor", "ocf-exit-reason:still mounted\n");
        engine_stop_group(s.engine, 0);
        has(stage_await(&s, ENGINE_STOP_FAILED), "still mounted");
        stage_unflag(&s, "exit-stop");
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        stage_done(&s);
}

static void unprobed_resource_is_probed_before_stop(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_ocf(&s);
        stage_open(&s);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_string_equal(stage_log(&s), "a monitor");
        stage_done(&s);
}

static void stop_is_not_confirmed_without_the_agent(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_ocf(&s);
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        stage_unflag(&s, "resource.d/test/thing");
        engine_stop_group(s.engine, 0);
        has(stage_await(&s, ENGINE_STOP_FAILED), "reinstall the agent");
        stage_done(&s);

        /* where it never was, there is nothing to stop */
        stage_init(&s, false);
        stage_ocf(&s);
        stage_unflag(&s, "resource.d/test/thing");
        stage_open(&s);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        has(stage_await(&s, ENGINE_START_FAILED), "No such file");
        stage_done(&s);
}

/* The exit statuses 2 to 6 of a stop say that the agent cannot work here, which ends nothing that runs. */
static void refused_stop_succeeds_only_if_never_started(void **state)
{
        static const struct {
                const char *monitor, *stop;
                enum engine_report_type result;
        } row[] = {{"0", "6", ENGINE_STOP_FAILED},
                   {"1", "5", ENGINE_STOP_FAILED},
                   {"4", "4", ENGINE_STOP_FAILED},
                   {"6", "6", ENGINE_STOPPED}};

        for (size_t i = 0; i < ARRAY_SIZE(row); i++) {
                static struct stage s;
                stage_init(&s, false);
                stage_ocf(&s);
                put(&s, "exit-monitor", row[i].monitor);
                put(&s, "exit-stop", row[i].stop);
                stage_open(&s);
                engine_stop_group(s.engine, 0);
                while (stage_reported(&s, ENGINE_STOPPED) + stage_reported(&s, ENGINE_STOP_FAILED) == 0)
                        uv_run(&s.loop, UV_RUN_ONCE);
                assert_int_equal(stage_reported(&s, row[i].result), 1);
                stage_done(&s);
        }
}

static void the_next_core_knows_that_the_resource_was_started(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_ocf(&s);
        stage_open(&s);
        engine_start_group(s.engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        stage_close(&s);
        stage_unflag(&s, "resource.d/test/thing");
        stage_open(&s);
        engine_stop_group(s.engine, 0);
        has(stage_await(&s, ENGINE_STOP_FAILED), "reinstall the agent");
        stage_done(&s);
}

/* haven-agent reads the metadata without privileges. */
static struct config_resource *stage_with_metadata(struct stage *s, const char *reload_action)
{
        char xml[1024];

        stage_init(s, false);
        assert_int_equal(chmod(s->directory, 0755), 0);
        text_format(xml, sizeof(xml),
                    "<resource-agent><parameters><parameter name='rate' reloadable='1'/>"
                    "<parameter name='path'/></parameters><actions><action name='start' timeout='300s'/>"
                    "<action name='stop' timeout='240s'/><action name='%s'/></actions></resource-agent>",
                    reload_action);
        put(s, "metadata", xml);
        return stage_ocf(s);
}

/* Starts resource a with the parameters path=x and rate=1, followed by script b. */
static void start_reloadable(struct stage *s, const char *reload_action)
{
        static char *parameters[] = {"path=x", "rate=1", nullptr};

        stage_with_metadata(s, reload_action)->ocf.parameters = parameters;
        stage_script(s, "b");
        s->group.restart_max = 1;
        stage_open(s);
        engine_start_group(s->engine, 0, epoch, ENGINE_START_ALL, false);
        stage_await(s, ENGINE_STARTED);
        stage_unflag(s, "log");
}

static void change_parameters(struct stage *s, char **parameters)
{
        s->resource[0].ocf.parameters = parameters;
        assert_int_equal(engine_reload(s->engine, &s->config), 0);
}

static void the_first_action_gets_the_recommended_timeout(void **state)
{
        static struct stage s;

        stage_with_metadata(&s, "reload");
        stage_flag(&s, "run");
        stage_open(&s);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        has(stage_read(&s, "env-stop"), "OCF_RESKEY_CRM_meta_timeout=240000");
        stage_done(&s);
}

static void a_reloadable_parameter_restarts_nothing(void **state)
{
        static struct stage s;

        start_reloadable(&s, "reload-agent");
        change_parameters(&s, (char *[]){"path=x", "rate=2", nullptr});
        has(stage_await(&s, ENGINE_INFO), "applied without a restart");
        has(stage_read(&s, "env-reload-agent"), "OCF_RESKEY_rate=2");
        change_parameters(&s, (char *[]){"path=x", nullptr});
        has(stage_await(&s, ENGINE_INFO), "applied without a restart");
        assert_null(strstr(stage_read(&s, "env-reload-agent"), "OCF_RESKEY_rate"));
        assert_null(strstr(stage_log(&s), "stop"));
        stage_done(&s);
}

static void any_other_change_restarts_the_resource(void **state)
{
        static struct {
                const char *action;
                char *parameters[3];
        } row[] = {{"reload-agent", {"path=y", "rate=2"}},
                   {"reload-agent", {"rate=2"}},
                   {"reload", {"path=x", "rate=2"}}};

        for (size_t i = 0; i < ARRAY_SIZE(row); i++) {
                static struct stage s;
                start_reloadable(&s, row[i].action);
                change_parameters(&s, row[i].parameters);
                stage_await(&s, ENGINE_RESTARTED);
                assert_null(strstr(stage_log(&s), "reload"));
                has(stage_read(&s, "env-stop"), "OCF_RESKEY_rate=1");
                has(stage_read(&s, "env-start"), "OCF_RESKEY_rate=2");
                has(stage_read(&s, "env-start"), "OCF_RESKEY_CRM_meta_timeout=300000");
                stage_done(&s);
        }
}

static void a_failed_reload_is_recovered_with_the_new_parameters(void **state)
{
        static struct stage s;

        start_reloadable(&s, "reload-agent");
        put(&s, "exit-reload-agent", "1");
        put(&s, "say-reload-agent", "ocf-exit-reason:rate is too high\n");
        change_parameters(&s, (char *[]){"path=x", "rate=2", nullptr});
        has(stage_await(&s, ENGINE_RESOURCE_FAILED), "(action reload-agent): rate is too high");
        stage_await(&s, ENGINE_RESTARTED);
        has(stage_log(&s), "b stop, a stop, a start");
        has(stage_read(&s, "env-start"), "OCF_RESKEY_rate=2");
        stage_done(&s);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_teardown(agent_receives_the_complete_environment, stage_clear),
                cmocka_unit_test_teardown(probe_uses_the_exit_status, stage_clear),
                cmocka_unit_test_teardown(permanent_start_error_is_not_retried, stage_clear),
                cmocka_unit_test_teardown(failure_is_recovered_and_degradation_reported_once, stage_clear),
                cmocka_unit_test_teardown(inherited_output_does_not_delay_an_action, stage_clear),
                cmocka_unit_test_teardown(stop_fails_while_the_agent_reports_running, stage_clear),
                cmocka_unit_test_teardown(unprobed_resource_is_probed_before_stop, stage_clear),
                cmocka_unit_test_teardown(stop_is_not_confirmed_without_the_agent, stage_clear),
                cmocka_unit_test_teardown(refused_stop_succeeds_only_if_never_started, stage_clear),
                cmocka_unit_test_teardown(the_next_core_knows_that_the_resource_was_started, stage_clear),
                cmocka_unit_test_teardown(the_first_action_gets_the_recommended_timeout, stage_clear),
                cmocka_unit_test_teardown(a_reloadable_parameter_restarts_nothing, stage_clear),
                cmocka_unit_test_teardown(any_other_change_restarts_the_resource, stage_clear),
                cmocka_unit_test_teardown(a_failed_reload_is_recovered_with_the_new_parameters, stage_clear),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
