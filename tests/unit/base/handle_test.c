/* Tests that timers and poll handles can be freed at any time, and when they update the time. */
#include "base/handle.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

static uv_loop_t loop;
static struct loop_timer *timer;
static struct loop_watch *watch;

static void finish(void)
{
        assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
        assert_int_equal(uv_loop_close(&loop), 0);
}

static void count_down(void *user)
{
        int *left = user;

        if (--*left == 0)
                loop_timer_free(timer);
}

static void timer_repeats_until_its_callback_frees_it(void **state)
{
        int left = 3;

        uv_loop_init(&loop);
        timer = loop_timer_new(&loop, count_down, &left);
        loop_timer_start(timer, SPAN_ZERO, span_ms(1));
        finish();
        assert_int_equal(left, 0);
}

static void only_set_updates_the_cached_time(void **state)
{
        int left = 2;

        uv_loop_init(&loop);
        uint64_t before = uv_now(&loop);
        timer = loop_timer_new(&loop, count_down, &left);
        usleep(20000);
        loop_timer_start(timer, SPAN_ZERO, SPAN_ZERO);
        assert_true(uv_now(&loop) == before);
        loop_timer_set(timer, SPAN_ZERO);
        assert_true(uv_now(&loop) > before);
        loop_timer_free(timer);
        finish();
        assert_int_equal(left, 2);
}

static void on_ready(void *user, int events)
{
        *(int *)user = events;
        loop_watch_free(watch);
}

static void watch_is_freed_by_its_callback(void **state)
{
        int fds[2], events = 0;

        uv_loop_init(&loop);
        assert_int_equal(pipe(fds), 0);
        watch = loop_watch_new(&loop, fds[1], UV_WRITABLE, on_ready, &events);
        finish();
        assert_int_equal(events, UV_WRITABLE);
        close(fds[0]);
        close(fds[1]);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(timer_repeats_until_its_callback_frees_it),
                cmocka_unit_test(only_set_updates_the_cached_time),
                cmocka_unit_test(watch_is_freed_by_its_callback),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
