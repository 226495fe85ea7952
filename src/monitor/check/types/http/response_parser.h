/* An incremental parser for one HTTP/1.x response (RFC 9112), used by haven-checker's built-in HTTP
 * client.
 *
 * The parser allocates nothing and does not copy the body. Its running time is linear in the input, and its
 * result does not depend on how the input is split. The caller limits the total size of the response.
 *
 * A response ends where its framing says, so a server may keep the connection alive. Bytes after the end are
 * not consumed. Interim (1xx) responses are skipped, except 101, which is final and has no body. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The last three events are final: every later call returns the same event and consumes nothing. */
enum http_event {
        HTTP_NEED_MORE,    /* All input was consumed, and the response is incomplete. */
        HTTP_HEADERS_DONE, /* The headers of the final response have ended, and `status` is valid. */
        HTTP_BODY_PART,    /* A part of the body, without chunk framing. */
        HTTP_COMPLETE,
        HTTP_AMBIGUOUS, /* The response is ambiguous and must be left to a full HTTP client. */
        HTTP_MALFORMED  /* `error` has the reason. */
};

struct http_bytes {
        const char *start;
        size_t size;
};

struct http_response {
        int status;
        const char *error; /* A static string, set with HTTP_MALFORMED. */

        /* The remaining members are private. */
        uint64_t length; /* The number being parsed, then the bytes left in the body or chunk. */
        uint8_t state;
        uint8_t after_lf; /* The state that follows the LF of a CRLF. */
        uint8_t field;    /* The header field being parsed. */
        uint8_t word_size;
        char word[18]; /* The start of a field name or transfer coding, in lower case. */
        bool head_request, has_length, has_coding, chunked, in_trailers;
        bool has_digit, has_space; /* Seen in the current number or word. */
};

/* Initializes the parser. `head_request` means that the request method was HEAD, so the response has no
 * body. */
void http_response_init(struct http_response *r, bool head_request);

/* Consumes `input` up to the next event. With HTTP_BODY_PART, `ret_body` is a non-empty part of the input.
 * Call again after HTTP_HEADERS_DONE and HTTP_BODY_PART, even if `input` is empty. */
enum http_event http_response_parse(struct http_response *r, struct http_bytes *input,
                                    struct http_bytes *ret_body);

/* Returns true if the response would be complete if the server closed the connection at this point. */
bool http_response_complete_at_eof(const struct http_response *r);
