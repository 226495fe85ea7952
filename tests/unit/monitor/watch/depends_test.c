/* What lies behind something that fails is told to nobody, whoever runs the watch. */
#include "story.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define ROUTER        "routers:ping@10.0.0.254"
#define BEHIND_ROUTER HEAD ROUTERS WEB("depends = \"" ROUTER "\"", "") PAGE

static void failed_dependency_suppresses_alerts(void **state)
{
        struct story s;

        begin(&s, BEHIND_ROUTER);
        is_down(&s, ONE); /* the quicker check finds it first */
        is_down(&s, TWO);
        wait_s(&s, 4);
        expect(&s, "");
        is_down(&s, "routers:ping@10.0.0.254");
        expect(&s, "exec down routers:ping@10.0.0.254; ");
        wait_s(&s, 1000);
        expect(&s, "");
        assert_true(watches_get_target(s.w, (size_t)watches_find_target(s.w, ONE))->dependency_failing);
        is_up(&s, "routers:ping@10.0.0.254");
        expect(&s, "exec up routers:ping@10.0.0.254; ");
        wait_s(&s, 2); /* they need a moment to be found well */
        expect(&s, "");
        is_up(&s, ONE);
        wait_s(&s, 10);
        expect(&s, "exec down " TWO "; "); /* and this one has really died */
        end(&s);
}

static void healthy_dependency_only_delays_alerts(void **state)
{
        struct story s;

        begin(&s, HEAD ROUTERS WEB("depends = routers:ping", "") PAGE);
        is_down(&s, ONE);
        is_down(&s, "routers:ping@10.0.0.254"); /* one of two routers */
        expect(&s, "exec down routers:ping@10.0.0.254; ");
        wait_s(&s, 7); /* two looks, two seconds each, one until it began, and a second for the last */
        expect(&s, "exec down " ONE "; ");
        is_down(&s, "routers:ping@10.0.0.253");
        is_down(&s, TWO);
        wait_s(&s, 100);
        expect(&s, "exec down routers:ping@10.0.0.253; ");
        end(&s);
}

static void dependencies_are_transitive(void **state)
{
        struct story s;

        begin(&s, HEAD ROUTERS "watch switch { hosts = 10.9.9.9  depends = routers:ping  service up { check "
                               "http { url = http://%h } } "
                               "}\n" WEB("", "depends = switch:up") PAGE);
        is_down(&s, "routers:ping@10.0.0.253");
        is_down(&s, "routers:ping@10.0.0.254");
        s.told[0] = '\0';
        is_down(&s, ONE); /* the switch has not been found dead, but it is behind the routers */
        wait_s(&s, 100);
        expect(&s, "");
        end(&s);
}

/* `a` runs all watches, `b` none. */
static void begin_two(struct story *a, struct story *b, const char *text)
{
        begin(a, text);
        begin(b, text);
        for (size_t i = 0; i < b->config->watch_count; i++)
                watches_set_run_locally(b->w, (int)i, false, &b->time);
}

static void hear(struct story *from, struct story *to)
{
        to->time = from->time;
        copy_records(from, to);
        step(to);
}

static void take_over(struct story *from, struct story *to)
{
        hear(from, to);
        for (size_t i = 0; i < from->config->watch_count; i++)
                watches_set_run_locally(from->w, (int)i, false, &from->time);
        for (size_t i = 0; i < to->config->watch_count; i++)
                watches_set_run_locally(to->w, (int)i, true, &to->time);
        step(to);
}

static void takeover_during_recovery_checks_before_alerting(void **state)
{
        struct story a, b;

        begin_two(&a, &b, BEHIND_ROUTER);
        is_down(&a, ROUTER);
        is_down(&a, ONE);
        is_down(&a, TWO);
        hear(&a, &b);
        wait_s(&a, 1000);
        is_up(&a, ROUTER);
        expect(&a, "exec down " ROUTER "; exec up " ROUTER "; ");
        take_over(&a, &b);
        is_up(&b, ROUTER);
        wait_s(&b, 2);
        is_up(&b, ONE);
        expect(&b, "");
        wait_s(&b, 10);
        expect(&b, "exec down " TWO "; ");
        end(&a);
        end(&b);
}

/* It has heard nothing before. The slowest check is the service's own here, not the router's. */
static void new_core_waits_for_a_slow_check(void **state)
{
        struct story a, b;

        begin_two(&a, &b,
                  HEAD ROUTERS "watch web { hosts = 10.1.0.1  depends = \"" ROUTER "\"  service http {"
                               " check tcp { port = 80  interval = 10s  rise = 3 } } }\n" PAGE);
        is_down(&a, ROUTER);
        is_down(&a, ONE);
        wait_s(&a, 1000);
        is_up(&a, ROUTER);
        take_over(&a, &b);
        wait_s(&b, 30);
        is_up(&b, ONE);
        wait_s(&b, 100);
        expect(&b, "");
        end(&a);
        end(&b);
}

static void takeover_waits_for_the_result_of_a_dependency(void **state)
{
        struct story a, b;

        begin_two(&a, &b, BEHIND_ROUTER);
        is_down(&a, ONE);
        wait_s(&a, 4);
        take_over(&a, &b); /* the failures of the router are counted anew */
        wait_s(&b, 6);
        is_down(&b, ROUTER);
        wait_s(&b, 100);
        expect(&a, "");
        expect(&b, "exec down " ROUTER "; ");
        end(&a);
        end(&b);
}

static void moving_watch_still_alerts(void **state)
{
        struct story a, b;

        begin_two(&a, &b, BEHIND_ROUTER);
        is_down(&a, ONE);
        for (int i = 0; i < 3; i++) {
                wait_s(&a, 2);
                take_over(&a, &b);
                wait_s(&b, 2);
                take_over(&b, &a);
        }
        expect(&a, "exec down " ONE "; ");
        expect(&b, "");
        end(&a);
        end(&b);
}

static void independent_service_alerts_at_once_after_takeover(void **state)
{
        struct story a, b;

        begin_two(&a, &b, HEAD WEB("", "") "alert exec { command = /a  after = 60s }\n");
        is_down(&a, ONE);
        wait_s(&a, 59);
        take_over(&a, &b);
        wait_s(&b, 1);
        expect(&b, "exec down " ONE "; ");
        end(&a);
        end(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(failed_dependency_suppresses_alerts),
                cmocka_unit_test(healthy_dependency_only_delays_alerts),
                cmocka_unit_test(dependencies_are_transitive),
                cmocka_unit_test(takeover_during_recovery_checks_before_alerting),
                cmocka_unit_test(new_core_waits_for_a_slow_check),
                cmocka_unit_test(takeover_waits_for_the_result_of_a_dependency),
                cmocka_unit_test(moving_watch_still_alerts),
                cmocka_unit_test(independent_service_alerts_at_once_after_takeover),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
