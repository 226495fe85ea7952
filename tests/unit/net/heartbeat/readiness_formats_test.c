/* Recorded samples of the size test section and of the witness's error reports. Every later release must read them. */
#include "net/heartbeat/size_test.h"

#include "../../cluster/sample.h"
#include "message_sample.h"
#include "net/heartbeat/cipher.h"
#include "net/heartbeat/witness_protocol.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define SECTION_SIZE        (3 + 4)
#define PADDING             8
#define STORAGE_FIELD_SIZE  (3 + 1)
#define MISSES_BEFORE_FAULT 6

static const struct incarnation peer = {.boot = 11, .core = 2};
static uint8_t heartbeat[PACKET_BODY_MAX], test_packet[PACKET_BODY_MAX], written[PACKET_BODY_MAX];
static size_t message_n, heartbeat_n, test_packet_n;

static int read_size_test_samples(void **state)
{
        uint8_t sections[2 * SECTION_SIZE + PADDING];

        message_n = sample_golden(GOLDEN "/body-1.hex", heartbeat, sizeof(heartbeat));
        memcpy(test_packet, heartbeat, message_n);
        if (sample_golden(GOLDEN "/size-test-1.hex", sections, sizeof(sections)) != sizeof(sections))
                return -1;
        memcpy(heartbeat + message_n, sections, SECTION_SIZE);
        memcpy(test_packet + message_n, sections + SECTION_SIZE, SECTION_SIZE + PADDING);
        heartbeat_n = message_n + SECTION_SIZE;
        test_packet_n = heartbeat_n + PADDING;
        return 0;
}

static void test_the_size_test_is_written_as_recorded(void **state)
{
        const struct size_test_section section = {.request = 1200, .announcement = PADDING};

        memcpy(written, heartbeat, message_n);
        assert_int_equal(size_test_append_section(written, message_n, &section), heartbeat_n);
        assert_memory_equal(written, heartbeat, heartbeat_n);
        assert_int_equal(size_test_append_padding(written, message_n, PADDING), test_packet_n);
        assert_memory_equal(written, test_packet, test_packet_n);
}

static void test_the_recorded_size_test_does_not_change_the_message(void **state)
{
        static struct message expected, decoded;

        sample_message(&expected);
        assert_int_equal(packet_decode(heartbeat, heartbeat_n, &decoded), PACKET_ACCEPTED);
        assert_true(sample_messages_equal(&expected, &decoded));
        assert_int_equal(packet_decode(test_packet, test_packet_n, &decoded), PACKET_ACCEPTED);
        assert_true(sample_messages_equal(&expected, &decoded));
        assert_false(size_test_is_test_packet(heartbeat, message_n));
        assert_false(size_test_is_test_packet(heartbeat, heartbeat_n));
        assert_true(size_test_is_test_packet(test_packet, test_packet_n));
}

static void test_the_recorded_request_is_answered_and_the_announcement_counted(void **state)
{
        struct size_test t = {0};
        struct size_test_section answer;

        for (int i = 0; i < MISSES_BEFORE_FAULT; i++) {
                assert_int_equal(size_test_dropped_packet_size(&t, 1), 0);
                size_test_receive(&t, 1, peer, heartbeat, heartbeat_n);
        }
        assert_int_equal(size_test_dropped_packet_size(&t, 0), 0);
        assert_int_equal(size_test_dropped_packet_size(&t, 1),
                         PACKET_HEADER_SIZE + test_packet_n + PACKET_TAG_SIZE);
        size_test_record_success(&t, 1);
        assert_int_equal(size_test_dropped_packet_size(&t, 1), 0);
        assert_true(size_test_next_section(&t, (instant){1}, 0, &answer));
        assert_int_equal(answer.request, 0);
        assert_int_equal(answer.announcement, 1200);
}

static void test_an_earlier_release_is_sent_no_test_packet(void **state)
{
        struct size_test t = {0};
        struct size_test_section section;

        for (int64_t second = 1; second < 60; second++) {
                size_test_receive(&t, 0, peer, heartbeat, message_n);
                if (size_test_next_section(&t, (instant){span_s(second).us}, 1200, &section))
                        assert_int_equal(section.announcement, 0);
        }
        assert_int_equal(size_test_dropped_packet_size(&t, 0), 0);
}

/* Without its last field, the sample is what an earlier release writes. */
static void check_witness_sample(const char *path, struct witness_reply expected)
{
        uint8_t sample[128];
        struct witness_reply decoded;
        size_t n = sample_golden(path, sample, sizeof(sample));

        assert_int_equal(witness_reply_encode(&expected, written, sizeof(written)), n);
        assert_memory_equal(written, sample, n);
        assert_int_equal(witness_reply_decode(sample, n, &decoded), PACKET_ACCEPTED);
        assert_int_equal(decoded.storage_error, expected.storage_error);
        assert_int_equal(decoded.seq, expected.seq);
        assert_false(decoded.granted);

        expected.storage_error = 0;
        assert_int_equal(witness_reply_encode(&expected, written, sizeof(written)), n - STORAGE_FIELD_SIZE);
        assert_memory_equal(written, sample, n - STORAGE_FIELD_SIZE);
        assert_int_equal(witness_reply_decode(sample, n - STORAGE_FIELD_SIZE, &decoded), PACKET_ACCEPTED);
        assert_int_equal(decoded.storage_error, 0);
}

static void test_the_recorded_reply_has_a_storage_error(void **state)
{
        check_witness_sample(GOLDEN "/witness-reply-1-storage.hex",
                             (struct witness_reply){.to = 0x11223344,
                                                    .incarnation = {.boot = 5, .core = 6},
                                                    .seq = 7,
                                                    .run_id = 3,
                                                    .type = ARBITER_PROBE,
                                                    .term = 9,
                                                    .highest_term = 8,
                                                    .age = {123456},
                                                    .stored = {.term = 8, .author = 1, .n = 4},
                                                    .storage_error = EROFS});
}

static void test_the_recorded_storage_notice_grants_nothing(void **state)
{
        check_witness_sample(GOLDEN "/witness-notice-1-storage.hex",
                             (struct witness_reply){.to = 0x11223344,
                                                    .incarnation = {.boot = 5, .core = 6},
                                                    .storage_error = ENOSPC});
}

static struct packet_cipher seal_of(uint8_t secret)
{
        struct keyring keys = {.count = 1};
        struct packet_cipher s;

        memset(keys.key[0].secret, secret, KEY_BYTES);
        cipher_init(&s, "shop", &keys);
        return s;
}

static void test_the_recorded_key_notice_is_no_reply(void **state)
{
        const struct packet_cipher witness = seal_of(1), other = seal_of(2);
        uint8_t sample[128];
        struct witness_reply decoded;
        size_t n = sample_golden(GOLDEN "/witness-notice-1-key.hex", sample, sizeof(sample)), body_n = 1;

        assert_int_equal(cipher_encrypt_with_nonce(&witness, sample + PACKET_HEADER_SIZE - CIPHER_NONCE_SIZE,
                                                   (const uint8_t *)"", 0, written, sizeof(written)),
                         n);
        assert_memory_equal(written, sample, n);
        assert_int_equal(cipher_decrypt(&other, sample, n, written, &body_n), PACKET_UNKNOWN_KEY);
        assert_int_equal(cipher_decrypt(&witness, sample, n, written, &body_n), PACKET_ACCEPTED);
        assert_int_equal(body_n, 0);
        assert_int_equal(witness_reply_decode(written, body_n, &decoded), PACKET_BAD_LENGTH);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_the_size_test_is_written_as_recorded),
                cmocka_unit_test(test_the_recorded_size_test_does_not_change_the_message),
                cmocka_unit_test(test_the_recorded_request_is_answered_and_the_announcement_counted),
                cmocka_unit_test(test_an_earlier_release_is_sent_no_test_packet),
                cmocka_unit_test(test_the_recorded_reply_has_a_storage_error),
                cmocka_unit_test(test_the_recorded_storage_notice_grants_nothing),
                cmocka_unit_test(test_the_recorded_key_notice_is_no_reply),
        };

        return cmocka_run_group_tests(tests, read_size_test_samples, nullptr);
}
