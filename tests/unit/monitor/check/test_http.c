/* The HTTP response parser and the URL parser of the plain HTTP check. */
#include "monitor/check/types/http/response_parser.h"
#include "monitor/check/types/http/url.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define ROWS(array) (sizeof(array) / sizeof((array)[0]))
#define OK          "HTTP/1.1 200 OK\r\n"
#define PAGE        "Content-Length: 5\r\n\r\nhello"
#define CHUNKED     OK "Transfer-Encoding: chunked\r\n\r\n"
#define CHUNKS      "5\r\nhello\r\n0\r\n\r\n"

struct example {
        const char *text;
        int status;       /* as reported with HTTP_HEADERS_DONE */
        const char *body; /* NULL: neither the status nor the body is compared */
        bool head_request;
        size_t unconsumed;
};

struct run {
        struct http_response response;
        enum http_event event;
        int status;
        char body[64];
        size_t body_size, unconsumed;
};

/* Each piece has its own allocation, so that the sanitizers detect reads beyond it. */
static void feed(struct run *run, const char *bytes, size_t n)
{
        char *copy = malloc(n > 0 ? n : 1);
        struct http_bytes input = {copy, n}, part;

        assert_non_null(copy);
        memcpy(copy, bytes, n);
        do {
                run->event = http_response_parse(&run->response, &input, &part);
                if (run->event == HTTP_HEADERS_DONE) {
                        assert_int_equal(run->status, 0);
                        run->status = run->response.status;
                } else if (run->event == HTTP_BODY_PART) {
                        assert_in_range(part.size, 1, sizeof(run->body) - 1 - run->body_size);
                        memcpy(run->body + run->body_size, part.start, part.size);
                        run->body_size += part.size;
                }
        } while (run->event == HTTP_HEADERS_DONE || run->event == HTTP_BODY_PART);
        assert_true(run->event != HTTP_NEED_MORE || input.size == 0);
        run->unconsumed += input.size;
        free(copy);
}

/* Feeds `first` bytes, and then the rest in pieces of `step` bytes. */
static void check_split(const struct example *e, enum http_event event, bool at_eof, size_t first,
                        size_t step)
{
        size_t n = strlen(e->text);
        struct run run = {0};

        http_response_init(&run.response, e->head_request);
        feed(&run, e->text, first);
        for (size_t i = first; i < n; i += step)
                feed(&run, e->text + i, n - i < step ? n - i : step);
        if (run.event != event || http_response_complete_at_eof(&run.response) != at_eof)
                fail_msg("event %d with a split at %zu and a step of %zu: %s", run.event, first, step,
                         e->text);
        assert_int_equal(run.response.error != nullptr, event == HTTP_MALFORMED);
        if (e->body == nullptr)
                return;
        assert_int_equal(run.status, e->status);
        assert_string_equal(run.body, e->body);
        assert_int_equal(run.unconsumed, e->unconsumed);
}

static void check_all_splits(const struct example *e, enum http_event event, bool at_eof)
{
        size_t n = strlen(e->text);

        for (size_t first = 0; first <= n; first++)
                for (size_t step = 1; step <= n - first + 1; step++)
                        check_split(e, event, at_eof, first, step);
}

static const struct example complete[] = {
        {OK PAGE, 200, "hello"},
        {OK "Content-Length:\r\n 5\r\n\r\nhello", 200, "hello"},
        {OK " Content-Length: 1\r\n\tA: b\r\n" PAGE, 200, "hello"},
        {OK "Connection: keep-alive\r\n" PAGE "HTTP", 200, "hello", .unconsumed = 4},
        {"HTTP/1.0 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n", 503, ""},
        {"HTTP/1.1 200\r\n" PAGE, 200, "hello"},
        {"\r\nHTTP/1.1  999 \xe4\r\n" PAGE, 999, "hello"},
        {"HTTP/1.1 200 OK\nA: b\nContent-Length: 5\n\nhello", 200, "hello"},
        {OK "cONTENT-lENGTH:\t005 \r\n\r\nhello", 200, "hello"},
        {OK "Empty:\r\nText: \xe4\t:\r\n Content-Length: 1\r\n" PAGE, 200, "hello"},
        {OK "Content-Lengt: 1\r\nContent-Length2: 1\r\nTransfer-Encoding-Hint: chunked\r\n" PAGE, 200,
         "hello"},
        {CHUNKED CHUNKS "x", 200, "hello", .unconsumed = 1},
        {CHUNKED "0A;a=\"b\"\r\n0123456789\r\nb \r\n\r\n0\r\n\r\nabcd\r\n000\r\n\r\n", 200,
         "0123456789\r\n0\r\n\r\nabcd"},
        {CHUNKED "1\r\nx\r\n0\r\nDigest: 1\r\nContent-Length: 7\r\n\r\n", 200, "x"},
        {OK "Transfer-Encoding: gzip , Chunked \r\n\r\n" CHUNKS, 200, "hello"},
        {OK "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n" CHUNKS, 200, "hello"},
        {OK "Content-Length: 99\r\nTransfer-Encoding: chunked\r\n\r\n" CHUNKS, 200, "hello"},
        {OK PAGE, 200, "", .head_request = true, .unconsumed = 5},
        {CHUNKED, 200, "", .head_request = true},
        {"HTTP/1.1 100 Continue\r\n\r\n" OK "\r\n", 200, "", .head_request = true},
        {"HTTP/1.1 204 No Content\r\nContent-Length: 120\r\n\r\n", 204, ""},
        {"HTTP/1.1 304 Not Modified\r\nTransfer-Encoding: chunked\r\n\r\n", 304, ""},
        {"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n\r\nxy", 101, "", .unconsumed = 2},
        {"HTTP/1.1 100 Continue\r\nContent-Length: 0\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\n" OK
                 PAGE,
         200, "hello"},
};

static void test_complete_responses(void **state)
{
        for (size_t i = 0; i < ROWS(complete); i++)
                check_all_splits(&complete[i], HTTP_COMPLETE, true);
}

static void test_truncated_responses_are_incomplete(void **state)
{
        for (size_t i = 0; i < ROWS(complete); i++) {
                for (size_t n = 0; n < strlen(complete[i].text) - complete[i].unconsumed; n++) {
                        struct run run = {0};

                        http_response_init(&run.response, complete[i].head_request);
                        feed(&run, complete[i].text, n);
                        assert_int_equal(run.event, HTTP_NEED_MORE);
                        assert_false(http_response_complete_at_eof(&run.response));
                }
        }
}

static void test_body_without_framing_ends_at_eof(void **state)
{
        static const struct example rows[] = {
                {OK "\r\n", 200, ""},
                {"HTTP/1.0 404 Not Found\r\n\r\nhello\r\n\r\n", 404, "hello\r\n\r\n"},
                {OK "Transfer-Encoding: identity\r\n\r\nhello", 200, "hello"},
                {OK "Transfer-Encoding: chunked, gzip\r\n\r\n" CHUNKS, 200, CHUNKS},
                {OK "Transfer-Encoding: chun ked\r\n\r\n" CHUNKS, 200, CHUNKS},
        };

        for (size_t i = 0; i < ROWS(rows); i++)
                check_all_splits(&rows[i], HTTP_NEED_MORE, true);
}

static void test_lengths_have_64_bits(void **state)
{
        static const struct example rows[] = {
                {OK "Content-Length: 4294967297\r\n\r\nhello", 200, "hello"},
                {OK "Content-Length: 18446744073709551615\r\n\r\nhello", 200, "hello"},
                {CHUNKED "100000001\r\nhello", 200, "hello"},
        };

        for (size_t i = 0; i < ROWS(rows); i++)
                check_all_splits(&rows[i], HTTP_NEED_MORE, false);
}

static void test_unusual_responses(void **state)
{
        static const char *const rows[] = {
                OK "Content-Length: 5\r\n" PAGE,
                OK "Content-Length: 6\r\n" PAGE,
                OK "Content-Length : 5\r\n\r\nhello",
                OK "Transfer-Encoding:\r\n chunked\r\n\r\n",
                OK "Transfer-Encoding: gzip\r\n" PAGE,
                OK "Transfer-Encoding: chunked\r\nTransfer-Encoding: gzip\r\n\r\n",
                "HTTP/1.1 200 OK\rA: b\r\n" PAGE,
                "HTTP/1.1 100 Continue\r\n" PAGE,
        };

        for (size_t i = 0; i < ROWS(rows); i++)
                check_all_splits(&(struct example){.text = rows[i]}, HTTP_AMBIGUOUS, false);
}

static void test_malformed_responses(void **state)
{
        static const char *const rows[] = {
                "2",
                "http/1.1 200 OK\r\n",
                "HTTP/2 200 OK\r\n",
                "HTTP/1.10 200 OK\r\n",
                "HTTP/1.1 OK\r\n",
                "HTTP/1.1 \r\n",
                "HTTP/1.1 2000",
                "HTTP/1.1 200OK\r\n",
                OK ": b\r\n",
                OK "no colon\r\n",
                OK "A\xe4: b\r\n",
                OK "A(: b\r\n",
                OK "A: b\x01\r\n",
                OK "A: b\x7f\r\n",
                OK "A: b\rc\r\n",
                OK "Transfer-Encoding: chunked\x01\r\n",
                OK "Content-Length:\r\n\r\n",
                OK "Content-Length: \r\nA: b\r\n",
                OK "Content-Length: 5\r\n 5\r\n\r\nhello",
                OK "Content-Length: -1\r\n",
                OK "Content-Length: 1 2\r\n",
                OK "Content-Length: 5, 5\r\n",
                OK "Content-Length: 18446744073709551616\r\n",
                CHUNKED "\r\n",
                CHUNKED "g\r\n",
                CHUNKED "0x5\r\n",
                CHUNKED "5;a\nhello\r\n",
                CHUNKED "5\r\nhello\n0\r\n\r\n",
                CHUNKED "4\r\nhello\r\n0\r\n\r\n",
                CHUNKED "5\nhello",
                CHUNKED "10000000000000000\r\n",
                CHUNKED "0\r\nno colon\r\n",
        };

        for (size_t i = 0; i < ROWS(rows); i++)
                check_all_splits(&(struct example){.text = rows[i]}, HTTP_MALFORMED, false);
}

static void test_lines_of_any_length(void **state)
{
        static const char *const around[] = {"HTTP/1.1 200 ", "\r\n", ": ",
                                             "\r\nTransfer-Encoding: ", ",chunked\r\n\r\n5;"};
        static char filler[70000];
        struct run run = {0};

        memset(filler, 'x', sizeof(filler));
        http_response_init(&run.response, false);
        for (size_t i = 0; i < ROWS(around); i++) {
                feed(&run, around[i], strlen(around[i]));
                feed(&run, filler, sizeof(filler));
        }
        feed(&run, &CHUNKS[1], strlen(CHUNKS) - 1);
        assert_int_equal(run.event, HTTP_COMPLETE);
        assert_string_equal(run.body, "hello");
}

static void test_supported_urls(void **state)
{
        static const struct {
                const char *text, *ip;
                int port;
                const char *authority, *target;
        } rows[] = {
                {"http://10.0.0.1", "10.0.0.1", 80, "10.0.0.1", ""},
                {"HTTP://10.0.0.1:65535/a@b?c=:#d", "10.0.0.1", 65535, "10.0.0.1:65535", "/a@b?c=:"},
                {"http://[2001:db8::1]/\xc3\xa4", "2001:db8::1", 80, "[2001:db8::1]", "/\xc3\xa4"},
                {"http://[::1]:8080?a", "::1", 8080, "[::1]:8080", "?a"},
                {"http://[fe80::1%25eth0]/", nullptr, 80, "[fe80::1%25eth0]", "/"},
                {"http://a-b_c.example:81#d", nullptr, 81, "a-b_c.example:81", ""},
                {"http://a-name-that-is-longer-than-the-text-of-any-ip-address.example/", nullptr, 80,
                 "a-name-that-is-longer-than-the-text-of-any-ip-address.example", "/"},
        };

        for (size_t i = 0; i < ROWS(rows); i++) {
                struct http_url url;
                char ip[IP_TEXT_SIZE];

                assert_true(http_url_parse(rows[i].text, &url));
                if (rows[i].ip == nullptr)
                        assert_int_equal(url.ip.family, 0);
                else
                        assert_string_equal(ip_format(&url.ip, ip), rows[i].ip);
                assert_int_equal(url.port, rows[i].port);
                assert_int_equal(url.authority_size, strlen(rows[i].authority));
                assert_memory_equal(url.authority, rows[i].authority, strlen(rows[i].authority));
                assert_int_equal(url.target_size, strlen(rows[i].target));
                assert_memory_equal(url.target, rows[i].target, strlen(rows[i].target));
        }
}

static void test_unsupported_urls(void **state)
{
        static const char *const rows[] = {
                "",
                "https://a/",
                "http://",
                "http://:80/",
                "http://u@a/",
                "http://a:/",
                "http://u:1@a/",
                "http://a:0/",
                "http://a:65536/",
                "http://a:4294967376/",
                "http://::1",
                "http://[10.0.0.1]",
                "http://[::1/",
                "http://[::1]x/",
                "http://[]/",
                "http://a b",
                "http://a/b c",
                "http://a/\x7f",
                "http://a/\r\nB:%20c",
                "http://\xc3\xa4/",
        };
        struct http_url url;

        for (size_t i = 0; i < ROWS(rows); i++)
                if (http_url_parse(rows[i], &url))
                        fail_msg("accepted %s", rows[i]);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_complete_responses),
                cmocka_unit_test(test_truncated_responses_are_incomplete),
                cmocka_unit_test(test_body_without_framing_ends_at_eof),
                cmocka_unit_test(test_lengths_have_64_bits),
                cmocka_unit_test(test_unusual_responses),
                cmocka_unit_test(test_malformed_responses),
                cmocka_unit_test(test_lines_of_any_length),
                cmocka_unit_test(test_supported_urls),
                cmocka_unit_test(test_unsupported_urls),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
