/* What SIP and RADIUS servers answer, read from bytes. */
#include "monitor/check/probe.h"
#include "monitor/check/types/common/pattern_cache.h"
#include "monitor/check/types/radius_packet.h"
#include "monitor/check/types/sip_response.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define BRANCH "z9hG4bK0123456789abcdef"
#define VIA    "Via: SIP/2.0/UDP 10.0.0.1:5060;branch=" BRANCH ";rport=5060\r\n"
#define CSEQ   "CSeq: 1 OPTIONS\r\n"

static void test_sip_responses_are_parsed(void **state)
{
        static const struct {
                const char *text;
                int result, status;
                bool ours;
        } rows[] = {
                {"SIP/2.0 200 OK\r\n" VIA CSEQ "Content-Length: 0\r\n\r\n", 0, 200, true},
                {"SIP/2.0 200 OK\r\nv:SIP/2.0/TCP a ; BRANCH=" BRANCH "\r\ncseq:\t7 OPTIONS \r\nl:0\r\n\r\n",
                 0, 200, true},
                {"SIP/2.0 180 Ringing\r\n" VIA CSEQ "\r\n", 0, 180, true},
                {"SIP/2.0 404 Not Found\r\n" VIA CSEQ "Warning: 1\r\n goes on: here\r\n\r\n", 0, 404, true},
                {"SIP/2.0 603 Decline\r\n" VIA CSEQ "\r\n", 0, 603, true},
                {"SIP/2.0 200\r\n" VIA CSEQ "\r\n", 0, 200, true},
                /* to somebody else */
                {"SIP/2.0 200 OK\r\nVia: SIP/2.0/UDP a;branch=" BRANCH "0\r\n" CSEQ "\r\n", 0, 200, false},
                {"SIP/2.0 200 OK\r\nVia: SIP/2.0/UDP a;branch=z9hG4bK1, SIP/2.0/UDP b;branch=" BRANCH
                 "\r\n" CSEQ "\r\n",
                 0, 200, false},
                {"SIP/2.0 200 OK\r\nVia: SIP/2.0/UDP b\r\n" VIA CSEQ "\r\n", 0, 200, false},
                {"SIP/2.0 200 OK\r\n" VIA "CSeq: 1 INVITE\r\n\r\n", 0, 200, false},
                {"SIP/2.0 200 OK\r\n" CSEQ "\r\n", 0, 200, false},
                {"SIP/2.0 200 OK\r\n\r\n", 0, 200, false},
                /* not whole */
                {"", -EAGAIN},
                {"SIP", -EAGAIN},
                {"SIP/2.0 200 OK\r\n" VIA, -EAGAIN},
                /* no answer of SIP */
                {"HTTP/1.1 200 OK\r\n\r\n", -EBADMSG},
                {"H", -EBADMSG},
                {"SIP/2.0 099 Early\r\n\r\n", -EBADMSG},
                {"SIP/2.0 700 Late\r\n\r\n", -EBADMSG},
                {"SIP/2.0 20x OK\r\n\r\n", -EBADMSG},
                {"SIP/2.0 2000 OK\r\n\r\n", -EBADMSG},
                {"SIP/2.0 200 OK\r\nno field\r\n\r\n", -EBADMSG},
                {"SIP/2.0 200 OK\r\n" VIA CSEQ "Content-Length: -1\r\n\r\n", -EBADMSG},
                {"SIP/2.0 200 OK\r\n" VIA CSEQ "Content-Length: 99999999999999999999\r\n\r\n", -EBADMSG},
                {"OPTIONS sip:a SIP/2.0\r\n\r\n", -EBADMSG},
        };

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
                struct sip_response a;
                int r = sip_parse_response(rows[i].text, strlen(rows[i].text), BRANCH, &a);
                if (r != rows[i].result ||
                    (r == 0 && (a.status != rows[i].status || a.matches_request != rows[i].ours)))
                        fail_msg("%s: %d", rows[i].text, r);
        }
}

static void test_sip_response_ends_with_its_body(void **state)
{
        static const char text[] =
                "SIP/2.0 200 Everything is well\r\n" VIA CSEQ "Content-Length: 4\r\n\r\nbody";
        struct sip_response a;

        assert_int_equal(sip_parse_response(text, strlen(text), BRANCH, &a), 0);
        assert_int_equal(a.size, strlen(text));
        assert_string_equal(a.phrase, "Everything is well");
}

static void test_endless_sip_header_is_rejected(void **state)
{
        static char text[SIP_HEADERS_MAX];
        struct sip_response a;

        memset(text, 'x', sizeof(text));
        for (size_t i = 0; i < 8; i++)
                text[i] = "SIP/2.0 "[i];
        assert_int_equal(sip_parse_response(text, sizeof(text) - 1, BRANCH, &a), -EAGAIN);
        assert_int_equal(sip_parse_response(text, sizeof(text), BRANCH, &a), -EBADMSG);
}

/* RFC 2865 7.1: nemo logs in. */
#define SECRET "xyzzy5461"
static const uint8_t authenticator[] = {0x0f, 0x40, 0x3f, 0x94, 0x73, 0x97, 0x80, 0x57,
                                        0xbd, 0x83, 0xd5, 0xcb, 0x98, 0xf4, 0x22, 0x7a};
static const uint8_t granted[] = {0x02, 0x00, 0x00, 0x26, 0x86, 0xfe, 0x22, 0x0e, 0x76, 0x24,
                                  0xba, 0x2a, 0x10, 0x05, 0xf6, 0xbf, 0x9b, 0x55, 0xe0, 0xb2,
                                  0x06, 0x06, 0x00, 0x00, 0x00, 0x01, 0x0f, 0x06, 0x00, 0x00,
                                  0x00, 0x00, 0x0e, 0x06, 0xc0, 0xa8, 0x01, 0x03};

static struct radius_request asked(const char *password)
{
        const struct check_radius check = {
                .user = (char *)"nemo", .password = (char *)password, .secret = (char *)SECRET};
        struct radius_request r = {.id = 0};

        memcpy(r.authenticator, authenticator, sizeof(authenticator));
        assert_int_equal(radius_encode_request(&r, &check), 0);
        return r;
}

static void test_radius_request_matches_the_rfc(void **state)
{
        static const uint8_t hidden[] = {0x02, 18,   0x0d, 0xbe, 0x70, 0x8d, 0x93, 0xd4, 0x13,
                                         0xce, 0x31, 0x96, 0xe4, 0x3f, 0x78, 0x2a, 0x0a, 0xee};
        struct radius_request r = asked("arctangent");

        assert_int_equal(r.bytes[0], 1);
        assert_int_equal(r.bytes[2] << 8 | r.bytes[3], (int)r.n);
        assert_int_equal(r.n, 20 + 18 + 6 + 18 + 7);
        assert_memory_equal(r.bytes + 4, authenticator, 16);
        assert_int_equal(r.bytes[20], 80);
        assert_memory_equal(r.bytes + 38, "\x01\x06nemo", 6);
        assert_memory_equal(r.bytes + 44, hidden, sizeof(hidden));
}

static void test_radius_password_is_padded_to_16_bytes(void **state)
{
        char text[128];

        for (size_t n = 0; n < sizeof(text); n++) {
                memset(text, 'p', n);
                text[n] = '\0';
                struct radius_request r = asked(text);
                assert_int_equal(r.bytes[45], 2 + (n ? (n + 15) / 16 * 16 : 16));
        }
}

static void test_radius_responses_are_parsed(void **state)
{
        struct radius_request r = asked("arctangent");
        uint8_t other[sizeof(granted) + 9];
        char said[RADIUS_REPLY_MESSAGE_SIZE];

        assert_int_equal(radius_parse_response(&r, SECRET, granted, sizeof(granted), said), RADIUS_ACCEPT);
        assert_int_equal(radius_parse_response(&r, "other", granted, sizeof(granted), said),
                         RADIUS_BAD_SIGNATURE);
        memcpy(other, granted, sizeof(granted));
        memset(other + sizeof(granted), 0xaa, 9); /* what is behind its length does not count */
        assert_int_equal(radius_parse_response(&r, SECRET, other, sizeof(other), said), RADIUS_ACCEPT);
        for (size_t n = 0; n < sizeof(granted); n++)
                assert_int_equal(radius_parse_response(&r, SECRET, granted, n, said), RADIUS_UNRELATED);
        other[1] = 1; /* to another question */
        assert_int_equal(radius_parse_response(&r, SECRET, other, sizeof(granted), said), RADIUS_UNRELATED);
        other[1] = 0;
        other[0] = 5; /* not about logins */
        assert_int_equal(radius_parse_response(&r, SECRET, other, sizeof(granted), said), RADIUS_UNRELATED);
        other[0] = 3; /* a refusal made of an acceptance */
        assert_int_equal(radius_parse_response(&r, SECRET, other, sizeof(granted), said),
                         RADIUS_BAD_SIGNATURE);
}

static void test_patterns_match_utf8_and_lines(void **state)
{
        static const struct {
                const char *pattern, *text;
                bool matches;
        } rows[] = {
                {"St.rung", "Störung", true},
                {"St[öo]rung", "keine Störung", true},
                {"B[uü]ro$", "220 post Büro\r\n250 more", true},
                {"ready$", "220 ready\r\n", true},
                {"ready.$", "220 ready\r\n", true}, /* as it was written before */
                {"^250 ok$", "220 x\r\n250 ok\r\n", true},
                {"^.$", "ü", true},
                {"^.$", "üb", false},
                {"^[^ü]$", "ü", false},
                {"ready$", "ready or not\r\n", false},
                /* no UTF-8: bytes, as ever */
                {"St.rung", "St\xf6rung", true},
                {"^.{4}OK", "\xff\xfe\x01\x02OK", true},
                {"St..rung", "Störung", true},
        };

        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
                if (pattern_matches(rows[i].pattern, rows[i].text, strlen(rows[i].text)) != rows[i].matches)
                        fail_msg("'%s' and '%s'", rows[i].pattern, rows[i].text);
        pattern_clear_cache();
}

static void test_message_preserves_utf8(void **state)
{
        const char *text = "Behälter 97 % – Störung";
        struct probe_result e = {0};

        probe_set_message(&e, "%s\x1b[1m\xff", text);
        assert_string_equal(e.message, "Behälter 97 % – Störung?[1m?");
        assert_true(probe_message_is_valid(e.message, strlen(e.message)));
        assert_int_equal(probe_utf8_prefix_length(text, 4), 3); /* "Beh", and half an ä */
        assert_int_equal(probe_utf8_prefix_length(text, 5), 5);
        assert_int_equal(probe_utf8_prefix_length(text, 100), strlen(text));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_patterns_match_utf8_and_lines),
                cmocka_unit_test(test_message_preserves_utf8),
                cmocka_unit_test(test_sip_responses_are_parsed),
                cmocka_unit_test(test_sip_response_ends_with_its_body),
                cmocka_unit_test(test_endless_sip_header_is_rejected),
                cmocka_unit_test(test_radius_request_matches_the_rfc),
                cmocka_unit_test(test_radius_password_is_padded_to_16_bytes),
                cmocka_unit_test(test_radius_responses_are_parsed),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
