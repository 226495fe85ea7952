/* What a row of findings makes of a check: '+' worked, '-' broken, '?' could not look. After each the state:
 * 'u' unknown, 'U' up, 'D' down. */
#include "monitor/check/check_health.h"
#include "monitor/check/check_map.h"
#include "monitor/check/protocol.h"

#include "base/text.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static const struct {
        const char *rule;
        int rise, fall;
        const char *findings;
        const char *states;
} rows[] = {
        {"new is unknown until rise successes in a row", 2, 3, "++", "uU"},
        {"new is unknown until fall failures in a row", 2, 3, "---", "uuD"},
        {"mixed beginnings stay unknown", 2, 3, "+-+-+--", "uuuuuuu"},
        {"up survives fewer failures than fall", 2, 3, "++--+--+", "uUUUUUUU"},
        {"up falls at the third in a row", 2, 3, "++---", "uUUUD"},
        {"down needs rise in a row", 2, 3, "---+-++", "uuDDDDU"},
        {"one is enough where one is asked", 1, 1, "+-+-", "UDUD"},
        {"not looking changes nothing at first", 2, 3, "++??", "uUUU"},
        {"not looking for long is unknown", 2, 3, "++???", "uUUUu"},
        {"after blindness the row begins anew", 2, 3, "++???+", "uUUUuu"},
        {"after blindness it rises again", 2, 3, "++???++", "uUUUuuU"},
        {"a look between keeps the row of failures", 2, 3, "++--?-", "uUUUUD"},
        {"down by blindness is unknown, never up", 2, 2, "--??", "uDDu"},
        {"blind from the start stays unknown", 1, 1, "???", "uuu"},
};

static void test_state_follows_rise_and_fall(void **state)
{
        for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
                struct check_health v = check_health_new((instant){1000});
                char got[32] = "";

                for (size_t n = 0; rows[i].findings[n] != '\0'; n++) {
                        char c = rows[i].findings[n];
                        enum probe_status f = c == '+'   ? PROBE_SUCCEEDED
                                              : c == '-' ? PROBE_FAILED
                                                         : PROBE_INCONCLUSIVE;
                        enum check_state before = v.state;
                        instant now = {2000 + (int64_t)n};
                        bool changed = check_health_update(&v, rows[i].rise, rows[i].fall, f, now);

                        assert_int_equal(changed, v.state != before);
                        if (changed)
                                assert_int_equal(v.since.us, now.us);
                        got[n] = "uUD"[v.state];
                }
                if (strcmp(got, rows[i].states) != 0)
                        fail_msg("%s: %s gives %s, wanted %s", rows[i].rule, rows[i].findings, got,
                                 rows[i].states);
        }
}

static void test_longest_run(void **state)
{
        struct check_health v = check_health_new((instant){0});

        for (int i = 0; i < 63; i++)
                assert_false(check_health_update(&v, 64, 64, PROBE_FAILED, (instant){i}));
        assert_true(check_health_update(&v, 64, 64, PROBE_FAILED, (instant){63}));
        assert_int_equal(v.state, CHECK_STATE_DOWN);
}

/* As long as the configuration takes it, and with every kind of value. */
static void long_check(struct config_check *c)
{
        char url[512], host[128], expect[256];

        memset(url, 'u', sizeof(url) - 1);
        for (size_t i = 0; i < 7; i++)
                url[i] = "http://"[i];
        memset(host, 'h', sizeof(host) - 1);
        memset(expect, 'e', sizeof(expect) - 1);
        url[sizeof(url) - 1] = host[sizeof(host) - 1] = expect[sizeof(expect) - 1] = '\0';
        config_check_init(c, CHECK_HTTP);
        c->http.url = strdup(url);
        c->http.host = strdup(host);
        c->http.expect = strdup(expect);
        c->http.header = calloc(3, sizeof(char *));
        c->http.header[0] = strdup("X-One: 1");
        c->http.header[1] = strdup("X-Two: \"2\"");
        c->http.method = METHOD_OPTIONS;
        c->http.verify = true;
        ip_parse("fd00::7", &c->source);
        ip_parse("10.0.0.7", &c->ip);
}

static void test_longest_definition_survives_encoding(void **state)
{
        uint8_t bytes[CHECK_ENCODED_MAX], again[CHECK_ENCODED_MAX];
        struct config_check c, d, copy;
        size_t rhythm, rhythm_again;
        int n;

        long_check(&c);
        n = config_check_encode(&c, bytes, &rhythm);
        assert_true(n > 900);
        assert_int_equal(config_check_decode(bytes, (size_t)n, &d), 0);
        assert_string_equal(d.http.url, c.http.url);
        assert_string_equal(d.http.header[1], c.http.header[1]);
        assert_int_equal(d.http.status.range[0].to, 399);
        assert_int_equal(d.interval.us, 1000000);
        assert_true(ip_equal(&d.source, &c.source));
        assert_int_equal(config_check_encode(&d, again, &rhythm_again), n);
        assert_int_equal(rhythm_again, rhythm);
        assert_memory_equal(again, bytes, (size_t)n);
        config_check_destroy(&d);
        for (int cut = 0; cut < n; cut++)
                assert_int_equal(config_check_decode(bytes, (size_t)cut, &d), -EBADMSG);
        assert_int_equal(config_check_decode(bytes, (size_t)n + 1, &d), -EBADMSG);
        assert_int_equal(config_check_copy(&c, &copy), 0);
        assert_ptr_not_equal(copy.http.url, c.http.url);
        config_check_destroy(&copy);
        config_check_destroy(&c);
}

static void test_incomplete_definition_is_refused(void **state)
{
        uint8_t bytes[CHECK_ENCODED_MAX];
        struct config_check c;
        size_t rhythm;

        config_check_init(&c, CHECK_HTTP);
        assert_int_equal(config_check_encode(&c, bytes, &rhythm), -EINVAL);
        config_check_destroy(&c);
        config_check_init(&c, CHECK_TCP);
        c.port = 25;
        assert_int_equal(config_check_encode(&c, bytes, &rhythm), -EINVAL);
        config_check_destroy(&c);
}

static void test_a_start_carries_the_definition(void **state)
{
        struct checker_packet p = {
                .type = PACKET_START, .id = 7, .generation = 9, .health = check_health_new((instant){5})};
        struct checker_packet q;
        uint8_t bytes[CHECKER_PACKET_MAX];
        size_t n;

        p.check = (const uint8_t *)"any bytes";
        p.check_size = 9;
        n = checker_packet_encode(&p, bytes);
        assert_int_equal(checker_packet_decode(bytes, n, &q), 0);
        assert_int_equal(q.id, 7);
        assert_int_equal(q.generation, 9);
        assert_int_equal(q.health.since.us, 5);
        assert_int_equal(q.check_size, 9);
        assert_memory_equal(q.check, p.check, 9);
        for (size_t cut = 0; cut <= n - 9; cut++)
                assert_int_not_equal(checker_packet_decode(bytes, cut, &q), 0);
}

static void test_invalid_report_is_refused(void **state)
{
        struct checker_packet p = {
                .type = PACKET_REPORT,
                .id = 1,
                .generation = 2,
                .health = {.state = CHECK_STATE_UP, .since = {5}, .history = 3, .history_length = 2},
                .outcome = {REASON_BAD_STATUS, 503, {1234}, nullptr, {3}, 2},
                .message = "ok",
                .probed_at = {9}};
        static const char golden[] = "\3"
                                     "\0\0\0\1"
                                     "\0\0\0\2" /* type, id, generation */
                                     "\1"
                                     "\0\0\0\0\0\0\0\5"
                                     "\0\0\0\0\0\0\0\3"
                                     "\2"
                                     "\0" /* verdict */
                                     "\x09"
                                     "\0\0\1\xf7"
                                     "\0\0\0\0\0\0\4\xd2"
                                     "\0\0\0\0\0\0\0\3"
                                     "\0\0\0\2" /* outcome */
                                     "\2ok"
                                     "\0\0\0\0\0\0\0\x09"; /* said, at */
        uint8_t bytes[CHECKER_PACKET_MAX];
        struct checker_packet q;
        size_t n = checker_packet_encode(&p, bytes);

        assert_int_equal(n, sizeof(golden) - 1);
        assert_memory_equal(bytes, golden, n);
        assert_int_equal(checker_packet_decode(bytes, n, &q), 0);
        assert_memory_equal(&p, &q, sizeof(p));
        bytes[9] = CHECK_STATE_COUNT;
        assert_int_not_equal(checker_packet_decode(bytes, n, &q), 0);
        bytes[9] = CHECK_STATE_UP;
        bytes[28] = PROBE_REASON_COUNT;
        assert_int_not_equal(checker_packet_decode(bytes, n, &q), 0);
        bytes[28] = REASON_OK;
        bytes[54] = '\n'; /* what a service says is made safe where it comes in */
        assert_int_equal(checker_packet_decode(bytes, n, &q), 0);
        assert_string_equal(q.message, " k");
        bytes[54] = 'o';
        bytes[26] = CHECK_HISTORY_MAX + 1;
        assert_int_not_equal(checker_packet_decode(bytes, n, &q), 0);
}

static void test_unchanged_results_are_batched(void **state)
{
        struct checker_packet p = {.type = PACKET_UNCHANGED, .unchanged_count = UNCHANGED_REPORTS_MAX}, q;
        static const uint8_t golden[] = {5, 0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 0,
                                         0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 0, 9};
        uint8_t bytes[CHECKER_PACKET_MAX];
        size_t n;

        for (uint32_t i = 0; i < UNCHANGED_REPORTS_MAX; i++)
                p.unchanged[i] = (struct unchanged_report){
                        .id = i, .generation = 7, .duration = {8}, .probed_at = {9}};
        n = checker_packet_encode(&p, bytes);
        assert_int_equal(n, 1 + UNCHANGED_REPORTS_MAX * 24);
        assert_memory_equal(bytes, golden, sizeof(golden));
        assert_int_equal(checker_packet_decode(bytes, n, &q), 0);
        assert_memory_equal(&p, &q, sizeof(p));
        for (size_t cut = 1; cut < 24; cut++)
                assert_int_not_equal(checker_packet_decode(bytes, n - cut, &q), 0);
        assert_int_not_equal(checker_packet_decode(bytes, n + 24, &q), 0); /* one too many */
        bytes[9] = 0x80;                                                   /* a negative time */
        assert_int_not_equal(checker_packet_decode(bytes, n, &q), 0);
}

static void test_map_finds_entries_in_any_order(void **state)
{
        static const uint32_t ids[] = {5, 1, 9, 3, 0, 7, 400000, 8, 2};
        struct check_map t = {0};
        uint32_t last = 0;
        size_t n = 0;

        for (size_t i = 0; i < ARRAY_SIZE(ids); i++)
                assert_int_equal(check_map_put(&t, ids[i], (void *)&ids[i]), 0);
        assert_ptr_equal(check_map_find(&t, 400000), &ids[6]);
        assert_null(check_map_find(&t, 4));
        assert_ptr_equal(check_map_remove(&t, 3), &ids[3]);
        assert_null(check_map_remove(&t, 3));
        for (uint32_t id = 0; check_map_next(&t, &id) != nullptr; id++, n++) {
                assert_true(n == 0 || id > last);
                last = id;
        }
        assert_int_equal(n, ARRAY_SIZE(ids) - 1);
        check_map_free(&t);
}

static void test_words(void **state)
{
        static const char web[] = "http://10.0.0.111/", mail[] = "tcp [fd00::1]:25";
        static const struct {
                const char *target;
                struct probe_outcome outcome;
                const char *text;
        } cases[] = {
                {web,
                 {REASON_BAD_STATUS, 503, {0}, "expected 200-399"},
                 "unexpected status 503, expected 200-399"},
                {web, {REASON_OK, 0, {12000}, nullptr}, "succeeded in 12 ms"},
                {web, {REASON_OK, 0, {12000}, "30 days left"}, "succeeded in 12 ms: 30 days left"},
                {web, {REASON_MISMATCH, 0, {0}, "no 'x'"}, "unexpected response: no 'x'"},
                {mail, {REASON_REFUSED, 0, {0}, nullptr}, "connection refused"},
                {mail, {REASON_CONNECT_TIMEOUT, 0, {0}, nullptr}, "no connection within 500 ms"},
                {mail, {REASON_UNREACHABLE, 113, {0}, nullptr}, "unreachable: No route to host"},
        };
        struct config_check tcp = {.type = CHECK_TCP, .port = 25};
        char text[REASON_TEXT_SIZE], wanted[REASON_TEXT_SIZE], target[CHECK_TARGET_SIZE];

        ip_parse("fd00::1", &tcp.ip);
        assert_string_equal(config_check_format_target(&tcp, target), mail);
        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                snprintf(wanted, sizeof(wanted), "%s: %s", cases[i].target, cases[i].text);
                probe_format_outcome(&cases[i].outcome, cases[i].target, span_ms(500), text);
                assert_string_equal(text, wanted);
        }
        for (int i = 0; i < PROBE_REASON_COUNT; i++) {
                assert_non_null(reason_name((enum probe_reason)i));
                for (int j = 0; j < i; j++)
                        assert_string_not_equal(reason_name((enum probe_reason)i),
                                                reason_name((enum probe_reason)j));
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_state_follows_rise_and_fall),
                cmocka_unit_test(test_longest_run),
                cmocka_unit_test(test_longest_definition_survives_encoding),
                cmocka_unit_test(test_incomplete_definition_is_refused),
                cmocka_unit_test(test_a_start_carries_the_definition),
                cmocka_unit_test(test_invalid_report_is_refused),
                cmocka_unit_test(test_unchanged_results_are_batched),
                cmocka_unit_test(test_map_finds_entries_in_any_order),
                cmocka_unit_test(test_words),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
