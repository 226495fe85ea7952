/* Tests the supervision of helper processes: messages, exit, stop and restart backoff. */
#include "base/child/supervised.h"

#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static struct fixture {
        uv_loop_t loop;
        struct supervised helper;
        char message[32];
        int exits, restarts, status;
} f;

static void read_message(void *user)
{
        (void)supervised_receive(&f.helper, f.message, sizeof(f.message) - 1, 0);
}

static void on_socket(void *user, int events)
{
        read_message(user);
}

static void record_exit(void *user, int status)
{
        assert_false(f.helper.running);
        assert_int_equal(f.helper.socket, -1);
        f.exits++;
        f.status = status;
}

static void record_restart(void *user)
{
        assert_true(supervised_may_start(&f.helper));
        f.restarts++;
}

static void set_up(struct supervised_setup setup)
{
        f = (struct fixture){0};
        uv_loop_init(&f.loop);
        setup.loop = &f.loop;
        setup.on_exit = record_exit;
        assert_int_equal(supervised_init(&f.helper, &setup), 0);
}

static int tear_down(void **state)
{
        supervised_destroy(&f.helper);
        uv_run(&f.loop, UV_RUN_DEFAULT);
        return uv_loop_close(&f.loop);
}

static int start(char *line, const struct child_containment *containment)
{
        const struct child_setup program = {.argv = (char *[]){"/bin/sh", "-c", line, nullptr},
                                            .environment = (char *[]){nullptr},
                                            .stdin_fd = -1,
                                            .containment = containment};

        return supervised_start(&f.helper, &program);
}

static void test_messages_and_disconnect(void **state)
{
        set_up((struct supervised_setup){.on_socket = on_socket});
        assert_int_equal(start("exec cat <&3 >&3", nullptr), 0);
        assert_int_equal(supervised_send(&f.helper, "ping", 4), 0);
        while (!f.message[0] && f.helper.running)
                uv_run(&f.loop, UV_RUN_ONCE);
        assert_string_equal(f.message, "ping");
        supervised_disconnect(&f.helper);
        assert_int_equal(supervised_send(&f.helper, "ping", 4), -EPIPE);
        uv_run(&f.loop, UV_RUN_DEFAULT);
        assert_int_equal(f.exits, 1);
        assert_int_equal(f.status, 0);
}

static void test_last_message_is_drained(void **state)
{
        set_up((struct supervised_setup){.on_drain = read_message});
        assert_int_equal(start("printf last >&3; exit 3", nullptr), 0);
        uv_run(&f.loop, UV_RUN_DEFAULT);
        assert_string_equal(f.message, "last");
        assert_int_equal(f.status, W_EXITCODE(3, 0));
}

static void test_stopped_process_is_not_reported(void **state)
{
        set_up((struct supervised_setup){.on_socket = on_socket});
        assert_int_equal(start("exec sleep 1000", nullptr), 0);
        unsigned generation = f.helper.generation;
        supervised_stop(&f.helper, 10);
        assert_int_equal(start("exit 4", nullptr), 0);
        assert_int_not_equal(f.helper.generation, generation);
        uv_run(&f.loop, UV_RUN_DEFAULT);
        assert_int_equal(f.exits, 1);
        assert_int_equal(f.status, W_EXITCODE(4, 0));
}

static void test_contained_process_exists_at_once(void **state)
{
        set_up((struct supervised_setup){.on_socket = on_socket});
        assert_int_equal(start("exec sleep 1000 3>&-", &(struct child_containment){.cgroup = ""}), 0);
        assert_true(supervised_pid(&f.helper) > 0);
        while (f.helper.socket != -1)
                uv_run(&f.loop, UV_RUN_ONCE);
        assert_true(f.helper.running); /* End of file is not an exit. */
        supervised_kill(&f.helper);
        uv_run(&f.loop, UV_RUN_DEFAULT);
        assert_int_equal(WTERMSIG(f.status), SIGKILL);
}

static void test_failed_start_leaves_nothing(void **state)
{
        set_up((struct supervised_setup){.on_socket = on_socket});
        assert_int_equal(start("", &(struct child_containment){.cgroup = "/nonexistent"}), -ENOENT);
        assert_true(supervised_may_start(&f.helper));
        assert_int_equal(f.helper.socket, -1);
}

static void test_backoff_doubles_and_resets(void **state)
{
        const int seconds[] = {100, 200, 300, 300};

        set_up((struct supervised_setup){
                .backoff = {.first = span_s(100), .max = span_s(300), .reset_after = span_s(1000)}});
        f.helper.started = instant_now();
        for (int i = 0; i < 4; i++)
                assert_int_equal(supervised_restart_later(&f.helper).us, span_s(seconds[i]).us);
        f.helper.started = instant_sub(instant_now(), span_s(1000));
        assert_int_equal(supervised_restart_later(&f.helper).us, span_s(100).us);
        assert_false(supervised_may_start(&f.helper));
}

static void test_delay_from_start(void **state)
{
        set_up((struct supervised_setup){
                .backoff = {.first = span_s(100), .max = span_s(100), .from_start = true}});
        f.helper.started = instant_sub(instant_now(), span_s(100));
        supervised_restart_later(&f.helper);
        assert_true(supervised_may_start(&f.helper));
}

static void test_restart_fires_unless_canceled(void **state)
{
        set_up((struct supervised_setup){.backoff = {.first = span_ms(1), .max = span_ms(1)},
                                         .on_restart = record_restart});
        supervised_restart_later(&f.helper);
        assert_false(supervised_may_start(&f.helper));
        uv_run(&f.loop, UV_RUN_DEFAULT);
        assert_int_equal(f.restarts, 1);
        supervised_restart_later(&f.helper);
        supervised_cancel_restart(&f.helper);
        uv_run(&f.loop, UV_RUN_DEFAULT);
        assert_int_equal(f.restarts, 1);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_teardown(test_messages_and_disconnect, tear_down),
                cmocka_unit_test_teardown(test_last_message_is_drained, tear_down),
                cmocka_unit_test_teardown(test_stopped_process_is_not_reported, tear_down),
                cmocka_unit_test_teardown(test_contained_process_exists_at_once, tear_down),
                cmocka_unit_test_teardown(test_failed_start_leaves_nothing, tear_down),
                cmocka_unit_test_teardown(test_backoff_doubles_and_resets, tear_down),
                cmocka_unit_test_teardown(test_delay_from_start, tear_down),
                cmocka_unit_test_teardown(test_restart_fires_unless_canceled, tear_down),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
