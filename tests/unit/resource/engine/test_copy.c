/* test_copy.c - a database of which each node has a copy, as its group sees it; fake_data.c is the server. */
#include "stage.h"

#include "base/text.h"
#include "cluster/cluster.h"
#include "resource/types/database/database.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const struct engine_epoch first = {3, 7}, second = {3, 8};

/* As the cluster says it of a group with one node. */
static struct replication_instructions wish = {.revision = 5,
                                               .sync_set = 1,
                                               .epoch = {3, 7},
                                               .serial = 1,
                                               .may_mark = true,
                                               .upstream = NODE_NONE,
                                               .source = NODE_NONE,
                                               .wait = 0};

static void add_database(struct stage *s)
{
        struct config_resource *r = &s->resource[s->group.resource_count++];

        r->kind = RESOURCE_POSTGRESQL;
        text_copy(r->name, sizeof(r->name), "main");
        text_copy(r->database.data, sizeof(r->database.data), s->directory);
        text_copy(r->database.user, sizeof(r->database.user), "postgres");
        r->start_timeout = r->stop_timeout = span_s(10);
}

static void open_stage(struct stage *s)
{
        stage_init(s, true);
        s->group.node_count = s->node.address_count = 1;
        assert_int_equal(ip_parse("10.0.0.1", &s->node.address[0]), 0);
        add_database(s);
        fake_log[0] = '\0';
}

static void begin(struct stage *s)
{
        stage_open(s);
        engine_set_replication(s->engine, 0, &wish, false);
}

static bool follows(struct stage *s)
{
        const struct replica_view *v = engine_get_replica_view(s->engine, 0);

        return v->has_report && v->status.role == DATA_ROLE_REPLICA && v->status.order != 0;
}

static void lead(struct stage *s)
{
        begin(s);
        engine_start_group(s->engine, 0, first, ENGINE_START_ALL, false);
        stage_await(s, ENGINE_STARTED);
}

static void end(struct stage *s)
{
        engine_stop_group(s->engine, 0);
        stage_await(s, ENGINE_STOPPED);
        stage_done(s);
}

static void server_is_a_replica_before_start_and_after_stop(void **state)
{
        static struct stage s;

        open_stage(&s);
        stage_address(&s, "10.0.0.111/24");
        begin(&s);
        stage_until(&s, follows);
        assert_false(stage_flagged(&s, "server"));
        engine_start_group(s.engine, 0, first, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        assert_string_equal(stage_read(&s, "server"), "3.7");
        assert_int_equal(engine_get_replica_view(s.engine, 0)->revision, wish.revision);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_RELEASED);
        assert_false(stage_flagged(&s, "server"));
        stage_await(&s, ENGINE_STOPPED);
        assert_true(follows(&s));
        stage_done(&s);
}

static void address_remains_until_the_server_has_stopped(void **state)
{
        static struct stage s;

        open_stage(&s);
        stage_address(&s, "10.0.0.111/24");
        lead(&s);
        stage_flag(&s, "deaf");
        engine_stop_group(s.engine, 0);
        assert_string_equal(fake_log, "take");
        stage_unflag(&s, "deaf");
        stage_await(&s, ENGINE_STOPPED);
        assert_string_equal(fake_log, "take, release");
        stage_done(&s);
}

static void expired_lease_releases_the_address_at_once(void **state)
{
        static struct stage s;

        open_stage(&s);
        stage_address(&s, "10.0.0.111/24");
        lead(&s);
        stage_flag(&s, "deaf");
        engine_renew_lease(s.engine, instant_now());
        engine_stop_group(s.engine, 0);
        assert_non_null(strstr(fake_log, "release"));
        stage_unflag(&s, "deaf");
        stage_await(&s, ENGINE_STOPPED);
        stage_done(&s);
}

static void crash_ends_the_epoch_without_local_restart(void **state)
{
        static struct stage s;

        open_stage(&s);
        lead(&s);
        stage_flag(&s, "crash");
        stage_await(&s, ENGINE_PRIMARY_LOST);
        assert_int_equal(stage_reported(&s, ENGINE_RESOURCE_FAILED), 0);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        engine_start_group(s.engine, 0, first, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_PRIMARY_LOST); /* at once: that epoch is over */
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        engine_start_group(s.engine, 0, second, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_STARTED);
        assert_string_equal(stage_read(&s, "server"), "3.8");
        end(&s);
}

static void unfinished_promotion_blames_no_node(void **state)
{
        static struct stage s;

        open_stage(&s);
        s.resource[0].start_timeout = span_ms(300);
        stage_flag(&s, "slow");
        begin(&s);
        engine_start_group(s.engine, 0, first, ENGINE_START_ALL, false);
        const char *text = stage_await(&s, ENGINE_PRIMARY_LOST);
        assert_non_null(strstr(text, "did not become the primary within start-timeout"));
        assert_int_equal(stage_reported(&s, ENGINE_START_FAILED), 0);
        end(&s);
}

/* Another haven-data has taken it over. */
static bool is_kept_again(struct stage *s)
{
        return !stage_flagged(s, "exit") &&
               engine_get_replica_view(s->engine, 0)->status.role == DATA_ROLE_PRIMARY;
}

static void server_outlives_its_manager(void **state)
{
        static struct stage s;

        open_stage(&s);
        lead(&s);
        stage_flag(&s, "exit");
        stage_until(&s, is_kept_again);
        assert_string_equal(stage_log(&s), "lead 3.7 waiting for 0");
        stage_close(&s); /* and the core */
        s.seen = s.count = 0;
        begin(&s);
        engine_adopt_group(s.engine, 0, first);
        stage_await(&s, ENGINE_STARTED);
        assert_string_equal(stage_log(&s), "lead 3.7 waiting for 0");
        end(&s);
}

static bool left;

static void on_left(void *user)
{
        (void)user;
        left = true;
}

static bool has_left(struct stage *s)
{
        (void)s;
        return left;
}

static void leaving_node_stops_the_server_cleanly(void **state)
{
        static struct stage s;

        open_stage(&s);
        begin(&s);
        stage_until(&s, follows);
        left = false;
        engine_begin_shutdown(s.engine, on_left, nullptr);
        assert_false(left);
        stage_until(&s, has_left);
        stage_done(&s);
}

static void node_outside_the_group_runs_no_server(void **state)
{
        static struct stage s;

        open_stage(&s);
        stage_open(&s);
        engine_set_replication(s.engine, 0, nullptr, false);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_false(engine_get_replica_view(s.engine, 0)->has_report);
        stage_done(&s);
}

static bool has_heard_of_the_owner(struct stage *s)
{
        return engine_get_replica_view(s->engine, 0)->revision == 6;
}

static bool serves_from_before(struct stage *s)
{
        const struct replica_view *v = engine_get_replica_view(s->engine, 0);

        return v->has_report && v->status.role == DATA_ROLE_PRIMARY && v->status.order != 0;
}

/* Nobody waits for one that serves on; but once another node has the group, its writes would be lost. */
static void existing_server_serves_until_the_group_has_an_owner(void **state)
{
        static struct stage s;
        static struct config_node node[2];
        struct replication_instructions none = {.revision = 5, .upstream = NODE_NONE, .source = NODE_NONE},
                                        owned = {.revision = 6, .upstream = 1};

        open_stage(&s);
        node[0] = node[1] = s.node;
        text_copy(node[1].name, sizeof(node[1].name), "beta");
        s.config.node = node;
        s.config.node_count = s.group.node_count = 2;
        s.group.node[1] = 1;
        stage_flag(&s, "before");
        stage_flag(&s, "deaf");
        stage_flag(&s, "slow");
        stage_open(&s);
        engine_set_replication(s.engine, 0, &none, false);
        stage_until(&s, serves_from_before);
        engine_stop_group(s.engine, 0);
        stage_await(&s, ENGINE_STOPPED);
        assert_true(stage_flagged(&s, "before"));

        engine_start_group(s.engine, 0, first, ENGINE_START_ALL, false);
        engine_set_replication(s.engine, 0, &owned, false);
        engine_stop_group(s.engine, 0);
        size_t stopped = stage_reported(&s, ENGINE_STOPPED);
        stage_until(&s, has_heard_of_the_owner);
        assert_int_equal(stage_reported(&s, ENGINE_STOPPED), stopped);
        stage_unflag(&s, "deaf");
        stage_await(&s, ENGINE_STOPPED);
        assert_false(stage_flagged(&s, "before"));
        stage_done(&s);
}

static void failed_check_restarts_only_the_services(void **state)
{
        static struct stage s;

        open_stage(&s);
        stage_script(&s, "a");
        stage_address(&s, "10.0.0.111/24");
        stage_script(&s, "b");
        lead(&s);
        engine_on_check_failed(s.engine, 0, "no answer", true, false);
        assert_string_equal(engine_get_resource_view(s.engine, 0, 0).state, "started");
        stage_await(&s, ENGINE_RESTARTED);
        assert_true(engine_on_check_failed(s.engine, 0, "no answer", false, true));
        engine_on_check_failed(s.engine, 0, "no answer", false, false);
        assert_string_equal(stage_await(&s, ENGINE_FAILED), "no answer (a restart has not helped)");
        assert_string_equal(stage_log(&s),
                            "lead 3.7 waiting for 0, a start, b start, b stop, a stop, a start, b start");
        assert_string_equal(fake_log, "take");
        assert_string_equal(stage_read(&s, "server"), "3.7");
        end(&s);
}

static void failed_check_leaves_a_database_without_services_alone(void **state)
{
        static struct stage s;

        open_stage(&s);
        stage_address(&s, "10.0.0.111/24");
        lead(&s);
        assert_true(engine_on_check_failed(s.engine, 0, "no answer", true, true));
        assert_int_equal(engine_get_progress(s.engine, 0), ENGINE_PROGRESS_UP);
        end(&s);
}

static void held_group_retries_only_the_failed_resource(void **state)
{
        static struct stage s;

        open_stage(&s);
        stage_script(&s, "a");
        stage_script(&s, "b");
        stage_flag(&s, "b.fail-start");
        s.group.restart_max = 0;
        s.holds = true;
        begin(&s);
        engine_start_group(s.engine, 0, first, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_FAILED);
        assert_non_null(strstr(stage_await(&s, ENGINE_FAILED), "script b did not start"));
        assert_string_equal(engine_get_resource_view(s.engine, 0, 2).state, "failed");
        stage_unflag(&s, "b.fail-start");
        stage_await(&s, ENGINE_STARTED);
        assert_string_equal(stage_log(&s),
                            "lead 3.7 waiting for 0, a start, b start, b stop, b start, b stop, b start");
        assert_string_equal(stage_read(&s, "server"), "3.7");
        end(&s);
}

static void group_without_running_storage_is_not_held(void **state)
{
        static struct stage s;

        stage_init(&s, false);
        stage_script(&s, "a");
        stage_script(&s, "b");
        stage_flag(&s, "b.fail-start");
        s.group.restart_max = 0;
        s.holds = true;
        stage_open(&s);
        engine_start_group(s.engine, 0, first, ENGINE_START_ALL, false);
        stage_await(&s, ENGINE_START_FAILED);
        stage_done(&s);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_teardown(server_is_a_replica_before_start_and_after_stop, stage_clear),
                cmocka_unit_test_teardown(address_remains_until_the_server_has_stopped, stage_clear),
                cmocka_unit_test_teardown(expired_lease_releases_the_address_at_once, stage_clear),
                cmocka_unit_test_teardown(crash_ends_the_epoch_without_local_restart, stage_clear),
                cmocka_unit_test_teardown(unfinished_promotion_blames_no_node, stage_clear),
                cmocka_unit_test_teardown(server_outlives_its_manager, stage_clear),
                cmocka_unit_test_teardown(leaving_node_stops_the_server_cleanly, stage_clear),
                cmocka_unit_test_teardown(node_outside_the_group_runs_no_server, stage_clear),
                cmocka_unit_test_teardown(existing_server_serves_until_the_group_has_an_owner, stage_clear),
                cmocka_unit_test_teardown(failed_check_restarts_only_the_services, stage_clear),
                cmocka_unit_test_teardown(failed_check_leaves_a_database_without_services_alone, stage_clear),
                cmocka_unit_test_teardown(held_group_retries_only_the_failed_resource, stage_clear),
                cmocka_unit_test_teardown(group_without_running_storage_is_not_held, stage_clear),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
