/* A recorded sample of a check result in the replicated alert state. Every later release must read it. */
#include "monitor/watch/check_record.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const uint8_t sample[] = {0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x07, 0x00, 0x00,
                                 0x00, 0x02, 0x00, 0x03, 0x00, 0x06, 0x0a, 0x24, 0x18, 0x1e, 0x40,
                                 0x00, 0x07, 0x72, 0x65, 0x66, 0x75, 0x73, 0x65, 0x64};

static void the_sample_is_read_and_written(void **state)
{
        uint8_t bytes[CHECK_RECORD_MAX];
        struct check_record r;

        assert_true(check_record_decode(sample, sizeof(sample), &r));
        assert_true(r.boot == 7 && r.core == 2 && !r.up && r.reason == 3 && r.since_us == 1700000000000000);
        assert_string_equal(r.text, "refused");
        assert_int_equal(check_record_encode(&r, bytes), sizeof(sample));
        assert_memory_equal(bytes, sample, sizeof(sample));
}

static void a_truncated_record_is_rejected(void **state)
{
        struct check_record r;

        for (size_t n = 0; n < sizeof(sample); n++)
                assert_false(check_record_decode(sample, n, &r));
}

int main(void)
{
        const struct CMUnitTest tests[] = {cmocka_unit_test(the_sample_is_read_and_written),
                                           cmocka_unit_test(a_truncated_record_is_rejected)};

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
