/* The state machine that parses HTTP responses for haven-checker's built-in HTTP client
 * (builtin_client.c). */
#include "monitor/check/types/http/response_parser.h"

#include <stdckdint.h>
#include <string.h>

#define STATUS_MAX 999

enum parser_state {
        STATE_START,
        STATE_VERSION,
        STATE_STATUS,
        STATE_REASON_PHRASE,
        STATE_EXPECT_LF,
        STATE_LINE_START,
        STATE_HEADER_NAME,
        STATE_HEADER_VALUE,
        STATE_CONTENT_LENGTH,
        STATE_TRANSFER_ENCODING,
        STATE_CHUNK_SIZE,
        STATE_CHUNK_EXTENSION,
        STATE_CHUNK_END,
        /* The following states have no parse_*() function. http_response_parse() handles them directly. */
        STATE_HEADERS_END,
        STATE_BODY,
        STATE_BODY_UNTIL_EOF,
        STATE_COMPLETE,
        STATE_AMBIGUOUS,
        STATE_MALFORMED
};

enum header_field { FIELD_NONE, FIELD_OTHER, FIELD_CONTENT_LENGTH, FIELD_TRANSFER_ENCODING };

/* Each parse_*() function receives at least one byte, and returns the first byte that it did not consume. */
typedef const char *parse_fn(struct http_response *r, const char *p, const char *end);

/* --- Characters and words --- */

/* Maps each ASCII character that is allowed in an HTTP token (RFC 9110 5.6.2) to its lower-case form, and
 * every other character to a space. */
static const char token_lower[] = "                                "
                                  " ! #$%&'  *+ -. 0123456789      "
                                  " abcdefghijklmnopqrstuvwxyz   ^_"
                                  "`abcdefghijklmnopqrstuvwxyz | ~ ";

static char to_lower_token_char(char c)
{
        return (unsigned char)c < 128 ? token_lower[(unsigned char)c] : ' ';
}

static bool is_digit(char c)
{
        return c >= '0' && c <= '9';
}

static bool is_blank(char c)
{
        return c == ' ' || c == '\t';
}

static bool is_line_end(char c)
{
        return c == '\r' || c == '\n';
}

static bool is_value_char(char c)
{
        return (unsigned char)c >= ' ' ? c != 0x7f : c == '\t';
}

static int hex_value(char c)
{
        char lower = to_lower_token_char(c);

        if (is_digit(c))
                return c - '0';
        return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

static void word_reset(struct http_response *r)
{
        r->word_size = 0;
        r->has_digit = r->has_space = false;
}

/* Appends a character to `word`, or drops the character if the buffer is full. Truncation is harmless: the
 * buffer is longer than every word that the parser looks for, so a truncated word matches none of them. */
static void word_append(struct http_response *r, char c)
{
        if (r->word_size < sizeof(r->word))
                r->word[r->word_size++] = c;
}

static bool word_equals(const struct http_response *r, const char *word)
{
        return r->word_size == strlen(word) && memcmp(r->word, word, strlen(word)) == 0;
}

/* Appends a digit to the number in `length`. Returns false if the number would overflow. */
static bool append_length_digit(struct http_response *r, unsigned base, unsigned digit)
{
        r->has_digit = true;
        return !ckd_mul(&r->length, r->length, base) && !ckd_add(&r->length, r->length, digit);
}

/* --- State transitions --- */

static const char *enter_state(struct http_response *r, enum parser_state state, const char *p)
{
        r->state = state;
        return p;
}

static const char *reject_as_malformed(struct http_response *r, const char *error, const char *p)
{
        r->error = error;
        return enter_state(r, STATE_MALFORMED, p);
}

/* Consumes the CR or LF at `p`. A bare LF also ends a line (RFC 9112 2.2). */
static const char *consume_line_end(struct http_response *r, enum parser_state next, const char *p,
                                    const char *end)
{
        if (*p == '\n')
                return enter_state(r, next, p + 1);
        if (end - p > 1 && p[1] == '\n')
                return enter_state(r, next, p + 2);
        r->state_after_lf = next;
        return enter_state(r, STATE_EXPECT_LF, p + 1);
}

static const char *parse_lf(struct http_response *r, const char *p, const char *end)
{
        if (*p == '\n')
                return enter_state(r, r->state_after_lf, p + 1);
        if (r->state_after_lf == STATE_LINE_START && r->field != FIELD_NONE)
                return reject_as_malformed(r, "CR without LF in an HTTP header", p);
        return enter_state(r, STATE_AMBIGUOUS, p);
}

/* --- Status line --- */

static const char *skip_leading_newlines(struct http_response *r, const char *p, const char *end)
{
        return is_line_end(*p) ? p + 1 : enter_state(r, STATE_VERSION, p);
}

static const char *parse_version(struct http_response *r, const char *p, const char *end)
{
        static const char pattern[] = "HTTP/0.0 "; /* '0' matches any digit. */
        size_t i = r->word_size;

        for (; p < end && i < sizeof(pattern) - 1; p++, i++)
                if (pattern[i] == '0' ? !is_digit(*p) : *p != pattern[i])
                        return reject_as_malformed(r, "invalid HTTP status line", p);
        r->word_size = (uint8_t)i;
        return i == sizeof(pattern) - 1 ? enter_state(r, STATE_STATUS, p) : p;
}

static const char *parse_status(struct http_response *r, const char *p, const char *end)
{
        for (; p < end && is_digit(*p); p++) {
                r->has_digit = true;
                r->status = r->status * 10 + (*p - '0');
                if (r->status > STATUS_MAX)
                        return reject_as_malformed(r, "invalid HTTP status code", p);
        }
        if (p == end)
                return p;
        if (r->has_digit && (*p == ' ' || is_line_end(*p)))
                return enter_state(r, STATE_REASON_PHRASE, p);
        return *p == ' ' ? p + 1 : reject_as_malformed(r, "invalid HTTP status code", p);
}

static const char *parse_reason_phrase(struct http_response *r, const char *p, const char *end)
{
        while (p < end && !is_line_end(*p))
                p++;
        return p == end ? p : consume_line_end(r, STATE_LINE_START, p, end);
}

/* --- Header and trailer fields --- */

/* Selects the parser for a line that continues the previous field (obsolete line folding). */
static enum parser_state state_for_folded_line(struct http_response *r)
{
        if (r->field == FIELD_CONTENT_LENGTH)
                return STATE_CONTENT_LENGTH;
        if (r->field == FIELD_TRANSFER_ENCODING)
                return STATE_AMBIGUOUS;
        /* Skip the continuation line, even if there is no preceding field for it to continue (RFC 9112 2.2).
         * Do not report that case as HTTP_AMBIGUOUS. The request would then be repeated with libcurl, and
         * such a response causes a use after free in libcurl 7.88. */
        r->field = FIELD_OTHER;
        return STATE_HEADER_VALUE;
}

static const char *parse_line_start(struct http_response *r, const char *p, const char *end)
{
        if (is_blank(*p))
                return enter_state(r, state_for_folded_line(r), p);
        if (r->field == FIELD_CONTENT_LENGTH && !r->has_digit)
                return reject_as_malformed(r, "empty Content-Length", p);
        if (is_line_end(*p))
                return consume_line_end(r, r->in_trailers ? STATE_COMPLETE : STATE_HEADERS_END, p, end);
        if (*p == ':')
                return reject_as_malformed(r, "empty HTTP header name", p);
        word_reset(r);
        return enter_state(r, STATE_HEADER_NAME, p);
}

/* Selects the parser for the value of the field whose name is in `word`. */
static enum parser_state begin_header_value(struct http_response *r)
{
        r->field = FIELD_OTHER;
        if (r->has_space)
                return STATE_AMBIGUOUS;
        if (r->in_trailers)
                return STATE_HEADER_VALUE;
        r->has_retry_after |= word_equals(r, "retry-after");
        if (word_equals(r, "content-length")) {
                if (r->has_length)
                        return STATE_AMBIGUOUS;
                r->field = FIELD_CONTENT_LENGTH;
                r->has_length = true;
                return STATE_CONTENT_LENGTH;
        }
        if (word_equals(r, "transfer-encoding")) {
                word_reset(r);
                r->field = FIELD_TRANSFER_ENCODING;
                r->has_transfer_encoding = true;
                return STATE_TRANSFER_ENCODING;
        }
        return STATE_HEADER_VALUE;
}

static const char *parse_header_name(struct http_response *r, const char *p, const char *end)
{
        for (; p < end; p++) {
                char lower = to_lower_token_char(*p);

                if (lower != ' ')
                        word_append(r, lower);
                else if (*p == ':')
                        return enter_state(r, begin_header_value(r), p + 1);
                else if (*p == ' ')
                        r->has_space = true;
                else
                        return reject_as_malformed(r, "invalid character in an HTTP header name", p);
        }
        return p;
}

static const char *parse_header_value(struct http_response *r, const char *p, const char *end)
{
        while (p < end && is_value_char(*p))
                p++;
        if (p == end)
                return p;
        if (!is_line_end(*p))
                return reject_as_malformed(r, "invalid character in an HTTP header value", p);
        return consume_line_end(r, STATE_LINE_START, p, end);
}

static const char *parse_content_length(struct http_response *r, const char *p, const char *end)
{
        for (; p < end; p++) {
                if (is_line_end(*p))
                        return consume_line_end(r, STATE_LINE_START, p, end);
                if (is_blank(*p))
                        r->has_space = r->has_digit;
                else if (!is_digit(*p) || r->has_space || !append_length_digit(r, 10, (unsigned)(*p - '0')))
                        return reject_as_malformed(r, "invalid Content-Length", p);
        }
        return p;
}

/* Parses the value of Transfer-Encoding, a comma-separated list, and sets `chunked` if the last entry is
 * "chunked". Only the last entry determines how the body is framed (RFC 9112 6.3). */
static const char *parse_transfer_encoding(struct http_response *r, const char *p, const char *end)
{
        for (; p < end && is_value_char(*p); p++) {
                if (*p == ',') {
                        word_reset(r);
                } else if (is_blank(*p)) {
                        r->has_space = r->word_size > 0;
                } else {
                        if (r->has_space)
                                word_append(r, ' ');
                        word_append(r, to_lower_token_char(*p));
                }
        }
        if (p == end)
                return p;
        if (r->chunked && !word_equals(r, "chunked"))
                return enter_state(r, STATE_AMBIGUOUS, p);
        r->chunked = word_equals(r, "chunked");
        return enter_state(r, STATE_HEADER_VALUE, p);
}

/* --- Body --- */

static enum parser_state begin_chunk(struct http_response *r)
{
        word_reset(r);
        r->length = 0;
        r->field = FIELD_NONE;
        return STATE_CHUNK_SIZE;
}

static const char *parse_chunk_size(struct http_response *r, const char *p, const char *end)
{
        for (; p < end; p++) {
                int digit = hex_value(*p);

                if (r->has_digit && (*p == '\r' || *p == ';' || *p == ' '))
                        return enter_state(r, STATE_CHUNK_EXTENSION, p);
                if (digit < 0 || !append_length_digit(r, 16, (unsigned)digit))
                        return reject_as_malformed(r, "invalid HTTP chunk size", p);
        }
        return p;
}

static const char *parse_chunk_extension(struct http_response *r, const char *p, const char *end)
{
        while (p < end && !is_line_end(*p))
                p++;
        if (p == end)
                return p;
        if (*p == '\n')
                return reject_as_malformed(r, "HTTP chunk size does not end in CRLF", p);
        r->in_trailers = r->length == 0;
        return consume_line_end(r, r->in_trailers ? STATE_LINE_START : STATE_BODY, p, end);
}

static const char *parse_chunk_end(struct http_response *r, const char *p, const char *end)
{
        if (*p != '\r')
                return reject_as_malformed(r, "HTTP chunk does not end in CRLF", p);
        return consume_line_end(r, begin_chunk(r), p, end);
}

/* Determines from the headers how the end of the body is marked (RFC 9112 6.3), and returns the next parser
 * state. Returns STATE_START after an interim (1xx) response. */
static enum parser_state select_body_framing(struct http_response *r)
{
        if (r->has_transfer_encoding && r->has_length && !r->chunked)
                return STATE_AMBIGUOUS;
        if (r->status / 100 == 1 && r->status != 101)
                return r->has_transfer_encoding || r->length > 0 ? STATE_AMBIGUOUS : STATE_START;
        if (r->head_request || r->status == 101 || r->status == 204 || r->status == 304)
                return STATE_COMPLETE;
        if (r->chunked)
                return begin_chunk(r);
        if (!r->has_length)
                return STATE_BODY_UNTIL_EOF;
        return r->length > 0 ? STATE_BODY : STATE_COMPLETE;
}

static enum http_event consume_body(struct http_response *r, struct http_bytes *input,
                                    struct http_bytes *ret_body)
{
        size_t n = input->size;

        if (n == 0)
                return HTTP_NEED_MORE;
        if (r->state == STATE_BODY) {
                if (n > r->length)
                        n = (size_t)r->length;
                r->length -= n;
                if (r->length == 0)
                        r->state = r->chunked ? STATE_CHUNK_END : STATE_COMPLETE;
        }
        *ret_body = (struct http_bytes){input->start, n};
        input->start += n;
        input->size -= n;
        return HTTP_BODY_PART;
}

/* --- Interface --- */

/* Consumes everything except body data. Stops at the end of the input, or in a state that has no parse_*()
 * function. */
static void parse_until_body_data(struct http_response *r, struct http_bytes *input)
{
        static parse_fn *const parsers[STATE_HEADERS_END] = {
                [STATE_START] = skip_leading_newlines,
                [STATE_VERSION] = parse_version,
                [STATE_STATUS] = parse_status,
                [STATE_REASON_PHRASE] = parse_reason_phrase,
                [STATE_EXPECT_LF] = parse_lf,
                [STATE_LINE_START] = parse_line_start,
                [STATE_HEADER_NAME] = parse_header_name,
                [STATE_HEADER_VALUE] = parse_header_value,
                [STATE_CONTENT_LENGTH] = parse_content_length,
                [STATE_TRANSFER_ENCODING] = parse_transfer_encoding,
                [STATE_CHUNK_SIZE] = parse_chunk_size,
                [STATE_CHUNK_EXTENSION] = parse_chunk_extension,
                [STATE_CHUNK_END] = parse_chunk_end,
        };
        const char *p = input->start, *end = p + input->size;

        while (p < end && r->state < STATE_HEADERS_END)
                p = parsers[r->state](r, p, end);
        *input = (struct http_bytes){p, (size_t)(end - p)};
}

void http_response_init(struct http_response *r, bool head_request)
{
        *r = (struct http_response){.state = STATE_START, .head_request = head_request};
}

enum http_event http_response_parse(struct http_response *r, struct http_bytes *input,
                                    struct http_bytes *ret_body)
{
        for (;;) {
                parse_until_body_data(r, input);
                switch (r->state) {
                case STATE_HEADERS_END: break;
                case STATE_BODY:
                case STATE_BODY_UNTIL_EOF: return consume_body(r, input, ret_body);
                case STATE_COMPLETE: return HTTP_COMPLETE;
                case STATE_AMBIGUOUS: return HTTP_AMBIGUOUS;
                case STATE_MALFORMED: return HTTP_MALFORMED;
                default: return HTTP_NEED_MORE;
                }
                r->state = select_body_framing(r);
                if (r->state != STATE_START)
                        return r->state == STATE_AMBIGUOUS ? HTTP_AMBIGUOUS : HTTP_HEADERS_DONE;
                http_response_init(r, r->head_request);
        }
}

bool http_response_complete_at_eof(const struct http_response *r)
{
        return r->state == STATE_BODY_UNTIL_EOF || r->state == STATE_COMPLETE;
}
