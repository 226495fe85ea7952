/* The recorded packets of haven-checker, and the check states that haven-core has saved. */
#include "recording.h"

#include "base/system/boot_id.h"
#include "base/text.h"
#include "monitor/check/checker.h"
#include "monitor/check/checker_internal.h"
#include "monitor/check/protocol.h"

#define HTTP_CHECK 0x48a0a33b

static struct checker_packet p;

/* The states are valid only soon after they were saved, and in the same boot. */
instant instant_now(void)
{
        return (instant){1076000000};
}
ssize_t boot_id_read(char id[static BOOT_ID_SIZE])
{
        return (ssize_t)text_format(id, BOOT_ID_SIZE, "edc1f8f8-7fa7-46ad-a9e7-124b4c4a1e29\n");
}

static void decode(const char *label, enum checker_packet_type type)
{
        struct recording r = recording_get("4301bd2a/checker.txt", label);
        uint8_t bytes[CHECKER_PACKET_MAX];

        assert_int_equal(checker_packet_decode(r.bytes, r.size, &p), 0);
        assert_int_equal(p.type, type);
        assert_bytes_as_recorded(r, bytes, checker_packet_encode(&p, bytes));
}

static void test_packets(void **state)
{
        struct config_check check;

        decode("start", PACKET_START);
        assert_int_equal(p.id, HTTP_CHECK);
        assert_int_equal(config_check_decode(p.check, p.check_size, &check), 0);
        assert_true(check.type == CHECK_HTTP && check.interval.us == span_s(1).us && check.patient);
        assert_string_equal(check.http.url, "http://10.77.0.200:8080/");
        config_check_destroy(&check);

        decode("report", PACKET_REPORT);
        assert_true(p.id == HTTP_CHECK && p.outcome.reason == REASON_BAD_STATUS && p.outcome.detail == 503);
        assert_int_equal(p.outcome.condition, CONDITION_MAINTENANCE);
        assert_string_equal(p.message, "with Retry-After (maintenance)");

        decode("unchanged", PACKET_UNCHANGED);
        assert_true(p.unchanged_count == 1 && p.unchanged[0].id == 0x881ef921 &&
                    p.unchanged[0].generation == 3);
        assert_true(p.unchanged[0].duration.us == 0xc542 && p.unchanged[0].probed_at.us == 0x807882ce);
}

static void test_saved_states(void **state)
{
        const char *path = recording_save(recording_get("4301bd2a/run-directory.txt", "checks"), "checks");
        struct checker *c;
        uv_loop_t loop;

        assert_int_equal(uv_loop_init(&loop), 0);
        assert_int_equal(checker_new(&loop, "/nonexistent", nullptr, nullptr, &c), 0);
        assert_int_equal(checker_load_states(c, path), 0);
        assert_true(c->saved.count == 4 && c->saved_at.us == 0x401d3731);
        uint32_t id = HTTP_CHECK;
        const struct saved_check_state *s = check_map_next(&c->saved, &id);
        assert_true(id == HTTP_CHECK && s->identity == 0x5936f713a947518e &&
                    s->health.since.us == 0x3f2b4cc4);
        assert_true(s->health.state == CHECK_STATE_DOWN && s->health.history == 0 &&
                    s->health.history_length == 4);
        checker_free(c);
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_packets),
                cmocka_unit_test(test_saved_states),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
