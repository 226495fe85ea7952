/* Recorded samples of an incident and its notification, which every later release must read, and subject lines. */
#include "monitor/alert/notification.h"

#include "../../cluster/sample.h"
#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define WALL 1700000000000000

static struct config_alert alerts[ALERTS_MAX] = {{.name = "pager"}, {.name = "mail"}};
static struct config config = {.alert_count = ALERTS_MAX, .alert = alerts};

static void recorded_incident_is_read_and_written(void **state)
{
        uint8_t sample[256], bytes[CLUSTER_INCIDENT_RECORD_MAX];
        size_t n = sample_golden(GOLDEN "/incident-1.hex", sample, sizeof(sample));
        struct cluster_incident i;

        assert_true(cluster_incident_decode(sample, n, &config, (instant){WALL + 100}, &i));
        assert_true(i.failing && i.announced && i.state.flapping && !i.consequence && !i.withheld);
        assert_string_equal(i.problem.node, "beta");
        assert_string_equal(i.summary, "beta is offline");
        assert_false(i.state.notify_state[0].notified);
        assert_true(i.state.notify_state[1].ack_notified);
        assert_int_equal(i.state.notify_state[1].notified_at.us, WALL + 7);
        assert_int_equal(cluster_incident_encode(&i, &config, bytes), n);
        assert_memory_equal(bytes, sample, n);
        assert_false(cluster_incident_decode(sample, n - 1, &config, (instant){WALL}, &i));
}

#define FILL(text) memset(text, 'x', sizeof(text) - 1)

static void largest_records_fit(void **state)
{
        struct cluster_incident i = {.state.transition_count = CLUSTER_INCIDENT_TRANSITIONS_MAX};
        struct notification n = {0};
        uint8_t bytes[CLUSTER_INCIDENT_RECORD_MAX];

        FILL(i.problem.code), FILL(i.problem.group), FILL(i.problem.object), FILL(i.problem.node);
        FILL(i.text), FILL(i.summary), FILL(i.kind);
        for (int a = 0; a < ALERTS_MAX; a++)
                i.state.notify_state[a].notified = true;
        assert_in_range(cluster_incident_encode(&i, &config, bytes), 900, sizeof(bytes));
        FILL(n.alert), FILL(n.kind), FILL(n.subject), FILL(n.text), FILL(n.node), FILL(n.recipient);
        FILL(n.summary);
        assert_in_range(notification_encode(&n, bytes), 700, NOTIFICATION_RECORD_MAX);
}

static void notifications_of_both_formats_are_read(void **state)
{
        uint8_t sample[256], bytes[NOTIFICATION_RECORD_MAX];
        size_t size = sample_golden(GOLDEN "/notification-1-summary.hex", sample, sizeof(sample));
        struct notification n;

        assert_int_equal(notification_decode(sample, size, &n), 0);
        assert_string_equal(n.summary, "beta is offline");
        assert_int_equal(n.since_us, WALL - 5);
        assert_int_equal(notification_encode(&n, bytes), size);
        assert_memory_equal(bytes, sample, size);
        /* An older release ends the record before the empty recipient. */
        assert_int_equal(notification_decode(sample, size - 17 - sizeof("beta is offline") - 1, &n), 0);
        assert_string_equal(n.node, "alpha");
        assert_string_equal(n.summary, "");
}

static void a_long_text_arrives_whole(void **state)
{
        uint8_t sample[NOTIFICATION_RECORD_MAX], bytes[NOTIFICATION_RECORD_MAX];
        size_t size = sample_golden(GOLDEN "/notification-1-long.hex", sample, sizeof(sample));
        struct notification n = {.event = ALERT_DOWN, .alert = "ops", .node = "alpha"}, read;

        for (size_t at = 0; at < 500; at += 2)
                memcpy(n.text + at, "\u00e9", 2);
        assert_int_equal(notification_encode(&n, bytes), size);
        assert_memory_equal(bytes, sample, size);
        assert_int_equal(notification_decode(sample, size, &read), 0);
        assert_string_equal(read.text, n.text);

        struct cluster_incident i = {0};
        memcpy(i.text, n.text, sizeof(i.text));
        size = cluster_incident_encode(&i, &config, bytes);
        assert_true(cluster_incident_decode(bytes, size, &config, (instant){WALL}, &i));
        assert_string_equal(i.text, n.text);
}

static void expect_subject(const struct notification *n, size_t count, const char *expected)
{
        char *subject = notification_format_subject("shop", n, count, "web runs on beta");

        assert_string_equal(subject, expected);
        free(subject);
}

static void subject_names_the_worst_failure_that_has_not_ended(void **state)
{
        const struct notification n[] = {
                {.event = ALERT_DOWN,
                 .summary = "web failed",
                 .severity = SEVERITY_SERVICE_DOWN,
                 .incident = 1},
                {.event = ALERT_UP, .summary = "web is back", .incident = 1, .wall_us = 1},
                {.event = ALERT_PROBLEM, .summary = "clocks differ", .incident = 2},
                {.event = ALERT_DOWN,
                 .summary = "alpha is offline",
                 .severity = SEVERITY_REDUNDANCY_LOST,
                 .incident = 3},
        };

        expect_subject(n, 1, "[shop] web failed; web runs on beta");
        expect_subject(n + 1, 1, "[shop] web is back; web runs on beta");
        expect_subject(n, 2, "[shop] recovered: web failed; web runs on beta");
        expect_subject(n, 3, "[shop] clocks differ; web runs on beta");
        expect_subject(n, 4, "[shop] alpha is offline (and 1 more); web runs on beta");
}

static void a_long_subject_ends_with_a_whole_word(void **state)
{
        struct notification n = {.event = ALERT_DOWN};
        char expected[256];

        text_format(n.summary, sizeof(n.summary), "%0*d is unreachable", INCIDENT_SUMMARY_SIZE - 10, 0);
        text_format(expected, sizeof(expected), "[shop] %0*d is ...; web runs on beta",
                    INCIDENT_SUMMARY_SIZE - 10, 0);
        expect_subject(&n, 1, expected);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(recorded_incident_is_read_and_written),
                cmocka_unit_test(largest_records_fit),
                cmocka_unit_test(notifications_of_both_formats_are_read),
                cmocka_unit_test(a_long_text_arrives_whole),
                cmocka_unit_test(subject_names_the_worst_failure_that_has_not_ended),
                cmocka_unit_test(a_long_subject_ends_with_a_whole_word),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
