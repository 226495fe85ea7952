/* Arbitrary bytes as an HTTP response. The result must not depend on how the input is split. The first byte
 * selects the request method and the size of the pieces. The response is also parsed as a URL. */
#include "monitor/check/types/http/response_parser.h"
#include "monitor/check/types/http/url.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

struct result {
        struct http_response response;
        enum http_event event;
        bool has_headers;
        size_t consumed, body_size;
        uint32_t body_hash;
};

static void feed(struct result *r, const char *bytes, size_t n)
{
        struct http_bytes input = {bytes, n}, part;

        do {
                r->event = http_response_parse(&r->response, &input, &part);
                if (r->event == HTTP_HEADERS_DONE) {
                        assert(!r->has_headers && r->response.status >= 0 && r->response.status <= 999);
                        r->has_headers = true;
                } else if (r->event == HTTP_BODY_PART) {
                        assert(r->has_headers && part.size > 0);
                        assert(part.start >= bytes && part.start + part.size <= bytes + n);
                        for (size_t i = 0; i < part.size; i++)
                                r->body_hash = r->body_hash * 31 + (uint8_t)part.start[i];
                        r->body_size += part.size;
                }
        } while (r->event == HTTP_HEADERS_DONE || r->event == HTTP_BODY_PART);
        assert(input.start + input.size == bytes + n);
        assert(r->event != HTTP_NEED_MORE || input.size == 0);
        assert(r->event != HTTP_COMPLETE || r->has_headers);
        assert((r->event == HTTP_MALFORMED) == (r->response.error != nullptr));
        r->consumed += n - input.size;
}

static struct result parse(const char *bytes, size_t n, bool head_request, size_t step)
{
        struct result r = {.event = HTTP_NEED_MORE};

        http_response_init(&r.response, head_request);
        for (size_t i = 0; i < n; i += step)
                feed(&r, bytes + i, n - i < step ? n - i : step);
        return r;
}

static void parse_url(const char *bytes, size_t n)
{
        char *text = strndup(bytes, n);
        struct http_url url;

        if (text != nullptr && http_url_parse(text, &url)) {
                assert(url.port > 0 && url.authority_size > 0 && strpbrk(text, " \r\n") == nullptr);
                assert(url.target + url.target_size <= text + strlen(text));
        }
        free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
        struct result whole, split;

        if (n < 2)
                return 0;
        whole = parse((const char *)data + 1, n - 1, data[0] & 1, n);
        split = parse((const char *)data + 1, n - 1, data[0] & 1, (size_t)(data[0] >> 1) + 1);
        assert(whole.event == split.event && whole.consumed == split.consumed);
        assert(whole.response.status == split.response.status &&
               whole.response.error == split.response.error);
        assert(whole.body_size == split.body_size && whole.body_hash == split.body_hash);
        assert(http_response_complete_at_eof(&whole.response) ==
               http_response_complete_at_eof(&split.response));
        parse_url((const char *)data + 1, n - 1);
        return 0;
}
