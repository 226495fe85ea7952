/* Questions to a witness and its answers: what is written is read, what is cut or wrong is refused by name.
 */
#include "net/heartbeat/witness_protocol.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

static const uint8_t document[] = {1, 2, 3, 4, 5};

static const struct witness_request asked = {.from = 0x11223344,
                                             .incarnation = {.boot = 5, .core = 6},
                                             .seq = 7,
                                             .run_id = 0x8899aabbccddeeff,
                                             .type = ARBITER_RENEW,
                                             .term = 9,
                                             .newest = {.term = 8, .author = 1, .n = 3},
                                             .may_readmit = true,
                                             .election = {220000},
                                             .dead = {500000},
                                             .watermark = {.term = 8, .version = {.term = 7, .n = 2}},
                                             .version = {.term = 9, .author = 1, .n = 4},
                                             .document_size = sizeof(document),
                                             .document = document};

static const struct witness_reply answered = {.to = 0x11223344,
                                              .incarnation = {.boot = 5, .core = 6},
                                              .seq = 7,
                                              .type = ARBITER_VOTE,
                                              .term = 9,
                                              .run_id = 3,
                                              .granted = true,
                                              .state_outdated = true,
                                              .highest_term = 9,
                                              .age = {123456},
                                              .stored = {.term = 9, .author = 1, .n = 4},
                                              .document_size = sizeof(document),
                                              .document = document};

static void request_round_trips(void **state)
{
        uint8_t body[256], again[256];
        struct witness_request q;
        int n = witness_request_encode(&asked, body, sizeof(body));

        assert_true(n > 0);
        assert_int_equal(witness_request_decode(body, (size_t)n, &q), PACKET_ACCEPTED);
        assert_int_equal(witness_request_encode(&q, again, sizeof(again)), n);
        assert_memory_equal(body, again, (size_t)n);
        assert_true(q.watermark.term == 8 && q.watermark.version.term == 7 && q.watermark.version.n == 2);
        assert_true(q.may_readmit && q.dead.us == 500000 && q.version.n == 4 &&
                    q.document_size == sizeof(document));
        for (int cut = 0; cut < n; cut++)
                if (witness_request_decode(body, (size_t)cut, &q) == PACKET_ACCEPTED)
                        assert_int_equal(q.document_size,
                                         0); /* just before a field: a question without those that follow */
}

static void reply_round_trips(void **state)
{
        uint8_t body[256], again[256];
        struct witness_reply a;
        int n = witness_reply_encode(&answered, body, sizeof(body));

        assert_true(n > 0);
        assert_int_equal(witness_reply_decode(body, (size_t)n, &a), PACKET_ACCEPTED);
        assert_int_equal(witness_reply_encode(&a, again, sizeof(again)), n);
        assert_memory_equal(body, again, (size_t)n);
        assert_true(a.granted && !a.state_lost && a.state_outdated && !a.retry && a.age.us == 123456 &&
                    a.document_size == sizeof(document));
}

static void request_and_reply_are_distinguished(void **state)
{
        uint8_t body[256];
        struct witness_request q;
        struct witness_reply a;
        int n = witness_request_encode(&asked, body, sizeof(body));

        assert_int_not_equal(witness_reply_decode(body, (size_t)n, &a), PACKET_ACCEPTED);
        n = witness_reply_encode(&answered, body, sizeof(body));
        assert_int_not_equal(witness_request_decode(body, (size_t)n, &q), PACKET_ACCEPTED);
}

static void unknown_field_is_skipped_unless_required(void **state)
{
        static const uint8_t later[] = {0x20, 0, 1, 42};
        struct witness_request q;
        uint8_t body[256];
        int n = witness_request_encode(&asked, body, sizeof(body));

        memcpy(body + n, later, sizeof(later));
        assert_int_equal(witness_request_decode(body, (size_t)n + sizeof(later), &q), PACKET_ACCEPTED);
        body[n] |= 0x80;
        assert_int_equal(witness_request_decode(body, (size_t)n + sizeof(later), &q), PACKET_UNKNOWN_SECTION);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(request_round_trips),
                cmocka_unit_test(reply_round_trips),
                cmocka_unit_test(request_and_reply_are_distinguished),
                cmocka_unit_test(unknown_field_is_skipped_unless_required),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
