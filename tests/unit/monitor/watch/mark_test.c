/* What people say about something watched, as nodes hand it on. */
#include "monitor/watch/watch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Two nodes' clocks differ by a day, or one is set right: an hour stays an hour. */
static void silence_duration_ignores_clock_differences(void **state)
{
        static const int64_t day = 86400000000;
        const struct watch_time here = {.now = {span_s(5000).us}, .wall_us = 1700000000000000};
        struct watch_suppression m = {.type = SUPPRESSION_SILENCED,
                                      .about = "web",
                                      .since_wall_us = here.wall_us,
                                      .until = instant_add(here.now, span_s(3600))},
                                 read;
        uint8_t bytes[WATCH_RECORD_MAX];
        size_t n = watch_encode_suppression(&m, &here, bytes);

        for (int64_t off = -day; off <= day; off += day) {
                const struct watch_time there = {.now = {span_s(77).us}, .wall_us = here.wall_us + off};

                assert_int_equal(watch_decode_suppression(bytes, n, SPAN_ZERO, &there, &read), 0);
                assert_int_equal(span_between(there.now, read.until).us, span_s(3600).us);
                assert_int_equal(watch_decode_suppression(bytes, n, span_s(600), &there, &read),
                                 0); /* from the disk */
                assert_int_equal(span_between(there.now, read.until).us, span_s(3000).us);
                /* as the first release writes it */
                assert_int_equal(watch_decode_suppression(bytes, n - 8, SPAN_ZERO, &there, &read), 0);
                assert_int_equal(span_between(there.now, read.until).us, span_s(3600).us);
        }
}

/* Bytes that the first release wrote: `haven silence 1h web "new disk"`, and `haven disable web`. */
static void suppressions_of_the_first_release_are_read(void **state)
{
        static const uint8_t silence[] = "\x01\x01\x03"
                                         "web\x00\x06\x0a\x24\x18\x1e\x40\x00\x00\x06\x0a\x24\xee\xb1\xe4\x00"
                                         "\x04root\x08new disk";
        static const uint8_t disable[] = "\x01\x02\x03"
                                         "web\x00\x06\x0a\x24\x18\x1e\x40\x00\x00\x00\x00\x00\x00\x00\x00\x00"
                                         "\x04root\x00";
        const struct watch_time time = {.now = {span_s(9).us}, .wall_us = 1};
        struct watch_suppression m;

        assert_int_equal(watch_decode_suppression(silence, sizeof(silence) - 1, SPAN_ZERO, &time, &m), 0);
        assert_string_equal(m.text, "new disk");
        assert_int_equal(span_between(time.now, m.until).us, span_s(3600).us);
        assert_int_equal(watch_decode_suppression(disable, sizeof(disable) - 1, SPAN_ZERO, &time, &m), 0);
        assert_true(m.type == SUPPRESSION_DISABLED && m.until.us == INSTANT_NEVER.us);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(silence_duration_ignores_clock_differences),
                cmocka_unit_test(suppressions_of_the_first_release_are_read),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
