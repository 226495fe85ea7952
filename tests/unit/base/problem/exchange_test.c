/* Problem reports cross a network that loses, duplicates, reorders and damages them, and are merged. */
#include "base/problem/exchange.h"
#include "base/text.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define MAX_AGE span_s(20)

struct packet {
        uint8_t bytes[1200];
        size_t n;
};

static struct problem_exchange *node[2];
static struct problem_list own[2];
static struct packet delayed[2];
static instant now;
static uint32_t random_state;
static unsigned sent, sent_large;

static uint32_t random_below(uint32_t limit)
{
        random_state = random_state * 1664525 + 1013904223;
        return (random_state >> 8) % limit;
}

static int set_up(void **state)
{
        node[0] = problem_exchange_new(1);
        node[1] = problem_exchange_new(2);
        delayed[0].n = delayed[1].n = 0;
        now = (instant){100000000};
        random_state = 20261226;
        return !node[0] || !node[1];
}

static int tear_down(void **state)
{
        for (int i = 0; i < 2; i++) {
                problem_exchange_free(node[i]);
                problem_list_free(&own[i]);
        }
        return 0;
}

static void fill(struct problem_list *list, size_t count, int64_t since_us)
{
        list->count = 0;
        for (size_t i = 0; i < count; i++) {
                struct problem p = {.code = "broken", .node = "a", .confirmed = true, .since_us = since_us};
                text_format(p.object, sizeof(p.object), "disk %zu", i);
                memset(p.cause, 'x', UINT8_MAX);
                assert_int_equal(problem_list_append(list, &p), 0);
        }
}

static void deliver(int from, const struct packet *p)
{
        struct reader r;

        reader_init(&r, p->bytes, p->n);
        problem_exchange_read(node[!from], from, now, &r);
}

enum network { PERFECT, UNRELIABLE, SMALL_ONLY, DAMAGING, DOWN };

static void send_heartbeat(int from, enum network network)
{
        struct packet p = {0};
        struct writer w;

        writer_init(&w, p.bytes, sizeof(p.bytes));
        if (!problem_exchange_write(node[from], !from, now, &w))
                return;
        p.n = (size_t)(w.at - p.bytes);
        sent++;
        sent_large += p.n > 100;
        if (network == DOWN || (network == SMALL_ONLY && p.n > 100))
                return;
        if (network == DAMAGING && random_below(4) == 0)
                p.bytes[random_below((uint32_t)p.n)] = (uint8_t)random_below(256);
        if (network != UNRELIABLE || random_below(4) > 0)
                deliver(from, &p);
        if (network == UNRELIABLE && random_below(4) == 0) {
                deliver(from, &delayed[from]);
                delayed[from] = p;
        }
}

static void run(int seconds, enum network network)
{
        sent = sent_large = 0;
        for (int step = 0; step < seconds * 10; step++) {
                for (int i = 0; i < 2; i++) {
                        assert_true(step % 10 != 0 || problem_exchange_publish(node[i], &own[i], now) == 0);
                        send_heartbeat(i, network);
                }
                now = instant_add(now, span_ms(100));
        }
}

static void assert_arrived(int from)
{
        const struct problem_list *got = problem_exchange_peer_report(node[!from], from, now, MAX_AGE);

        assert_non_null(got);
        assert_int_equal(got->count, own[from].count);
        for (size_t i = 0; i < got->count; i++) {
                assert_int_equal(problem_compare(&got->item[i], &own[from].item[i]), 0);
                assert_int_equal(got->item[i].since_us, own[from].item[i].since_us);
                assert_string_equal(got->item[i].cause, own[from].item[i].cause);
        }
}

static void test_reports_arrive_over_an_unreliable_network(void **state)
{
        for (int round = 1; round <= 200; round++) {
                int i = (int)random_below(2);
                fill(&own[i], random_below(8), round);
                if (random_below(8) == 0)
                        problem_exchange_reset_peer(node[i], !i);
                run((int)random_below(3), UNRELIABLE);
                if (round % 5 != 0)
                        continue;
                run(30, UNRELIABLE);
                run(6, PERFECT);
                assert_arrived(0);
                assert_arrived(1);
        }
}

static void test_the_largest_report_arrives_and_then_little_is_sent(void **state)
{
        fill(&own[0], PROBLEM_REPORT_ENTRIES_MAX, 1);
        run(10, PERFECT);
        assert_arrived(0);
        run(60, PERFECT);
        assert_arrived(0);
        assert_in_range(sent, 2, 2 * 13);
        assert_int_equal(sent_large, 0);
}

static void test_a_report_expires_and_does_not_survive_a_restart_of_its_sender(void **state)
{
        fill(&own[0], 1, 1);
        run(2, PERFECT);
        run(21, DOWN);
        assert_null(problem_exchange_peer_report(node[1], 0, now, MAX_AGE));
        run(6, PERFECT);
        assert_arrived(0);
        problem_exchange_free(node[0]);
        node[0] = problem_exchange_new(0);
        fill(&own[0], 2, 2);
        run(2, SMALL_ONLY);
        assert_null(problem_exchange_peer_report(node[1], 0, now, MAX_AGE));
        run(2, PERFECT);
        assert_arrived(0);
        assert_arrived(1);
}

static void test_most_heartbeats_stay_small_when_large_ones_are_dropped(void **state)
{
        run(2, PERFECT);
        fill(&own[0], 3, 1);
        run(40, SMALL_ONLY);
        assert_in_range(sent_large, 1, 400 / 4 + 1);
        assert_null(problem_exchange_peer_report(node[1], 0, now, MAX_AGE));
}

static void test_damaged_data_is_never_read_beyond_its_end(void **state)
{
        struct problem_list list = {0};
        uint8_t *bytes;
        size_t n;

        fill(&own[0], 2, 1);
        assert_int_equal(problem_list_encode(&own[0], &bytes, &n), 0);
        for (size_t cut = 0; cut <= n; cut++)
                assert_int_equal(problem_list_decode(&list, bytes, cut), cut % (n / 2) == 0 ? 0 : -EBADMSG);
        free(bytes);
        problem_list_free(&list);
        for (int round = 0; round < 300; round++) {
                fill(&own[round % 2], random_below(8), round);
                run(2, DAMAGING);
                problem_exchange_reset_peer(node[round % 2], !(round % 2));
        }
}

/* A sample of the format, which every later release must read. The part ends with a byte that this release does not know. */
static void test_the_recorded_report_is_read(void **state)
{
        static const char sample[] = "\x00\x28\x01\x03\0\0\0\0\0\0\x01\x00"
                                     "\x04"
                                     "code\x03web\x05"
                                     "disk1\x01"
                                     "a\x05"
                                     "cause\x05retry\xff";
        struct problem_list list = {0};

        assert_int_equal(problem_list_decode(&list, (const uint8_t *)sample, sizeof(sample) - 1), 0);
        assert_int_equal(list.count, 1);
        const struct problem *p = &list.item[0];
        assert_true(p->severity == SEVERITY_REDUNDANCY_LOST && p->confirmed && p->disqualifies &&
                    p->since_us == 256);
        assert_string_equal(p->group, "web");
        assert_string_equal(p->remedy, "retry");
        assert_false(p->loses_data);
        problem_list_free(&list);
}

static void test_the_recorded_loss_is_read(void **state)
{
        static const char sample[] = "\x00\x16\x00\x05\0\0\0\0\0\0\x01\x00\x04lost\x02my\0\0\0\0";
        struct problem_list list = {0};
        uint8_t *bytes;
        size_t n;

        assert_int_equal(problem_list_decode(&list, (const uint8_t *)sample, sizeof(sample) - 1), 0);
        assert_true(list.count == 1 && list.item[0].loses_data && !list.item[0].disqualifies);
        assert_int_equal(problem_list_encode(&list, &bytes, &n), 0);
        assert_int_equal(n, sizeof(sample) - 1);
        assert_memory_equal(bytes, sample, n);
        free(bytes);
        problem_list_free(&list);
}

static void test_the_recorded_long_texts_are_read(void **state)
{
        static const char sample[] = "\x00\x26\x00\x08\0\0\0\0\0\0\0\0"
                                     "\x01k\0\0\0\x03why\x02"
                                     "do\0\0\0\x0c"
                                     "do all of it";
        struct problem_list list = {0};

        assert_int_equal(problem_list_decode(&list, (const uint8_t *)sample, sizeof(sample) - 1), 0);
        assert_string_equal(list.item[0].cause, "why");
        assert_string_equal(list.item[0].remedy, "do all of it");
        problem_list_free(&list);
}

static void test_commands_arrive_even_if_the_report_is_full_of_long_texts(void **state)
{
        fill(&own[0], PROBLEM_REPORT_ENTRIES_MAX, 1);
        for (struct problem *p = own[0].item; p < own[0].item + own[0].count; p++) {
                text_format(p->cause, sizeof(p->cause), "%0700d; run 'drbdadm invalidate web'", 0);
                problem_set_remedy(p, "%0700d; then run 'haven clear web'", 0);
        }
        run(40, PERFECT);
        const struct problem_list *got = problem_exchange_peer_report(node[1], 0, now, MAX_AGE);
        assert_non_null(got);
        assert_int_equal(got->count, PROBLEM_REPORT_ENTRIES_MAX);
        assert_string_equal(got->item[0].cause, own[0].item[0].cause);
        assert_string_equal(got->item[0].remedy, own[0].item[0].remedy);
        for (const struct problem *p = got->item; p < got->item + got->count; p++) {
                assert_non_null(strstr(p->cause, "run 'drbdadm invalidate web'"));
                assert_non_null(strstr(p->remedy, "then run 'haven clear web'"));
        }
}

static void test_a_problem_of_several_reports_is_listed_once(void **state)
{
        struct problem seen_by_b = {
                .code = "full", .node = "a", .confirmed = true, .since_us = 5, .cause = "brief"};
        struct problem seen_by_a = {
                .code = "full", .node = "a", .confirmed = true, .since_us = 9, .cause = "detailed"};
        struct problem suspected = {
                .code = "full", .node = "a", .since_us = 3, .severity = SEVERITY_SERVICE_DOWN};
        struct problem_list cluster = {0};

        assert_int_equal(
                problem_list_merge(&cluster, &(struct problem_list){.count = 1, .item = &seen_by_b}, "b"), 0);
        assert_int_equal(
                problem_list_merge(&cluster, &(struct problem_list){.count = 1, .item = &seen_by_a}, "a"), 0);
        assert_int_equal(
                problem_list_merge(&cluster, &(struct problem_list){.count = 1, .item = &suspected}, "c"), 0);
        assert_int_equal(cluster.count, 1);
        assert_string_equal(cluster.item[0].cause, "detailed");
        assert_true(cluster.item[0].confirmed && cluster.item[0].since_us == 3 &&
                    cluster.item[0].severity == SEVERITY_WARNING);
        problem_list_free(&cluster);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(test_reports_arrive_over_an_unreliable_network, set_up,
                                                tear_down),
                cmocka_unit_test_setup_teardown(test_the_largest_report_arrives_and_then_little_is_sent,
                                                set_up, tear_down),
                cmocka_unit_test_setup_teardown(
                        test_a_report_expires_and_does_not_survive_a_restart_of_its_sender, set_up,
                        tear_down),
                cmocka_unit_test_setup_teardown(test_most_heartbeats_stay_small_when_large_ones_are_dropped,
                                                set_up, tear_down),
                cmocka_unit_test_setup_teardown(test_damaged_data_is_never_read_beyond_its_end, set_up,
                                                tear_down),
                cmocka_unit_test(test_the_recorded_report_is_read),
                cmocka_unit_test(test_the_recorded_loss_is_read),
                cmocka_unit_test(test_the_recorded_long_texts_are_read),
                cmocka_unit_test_setup_teardown(test_commands_arrive_even_if_the_report_is_full_of_long_texts,
                                                set_up, tear_down),
                cmocka_unit_test(test_a_problem_of_several_reports_is_listed_once),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
