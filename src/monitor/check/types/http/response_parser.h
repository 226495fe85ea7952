/* An incremental parser for one HTTP/1.x response (RFC 9112), used by haven-checker's built-in HTTP
 * client.
 *
 * The parser allocates nothing and does not copy the body. Its running time is linear in the input, and its
 * result does not depend on how the input is split. The caller limits the total size of the response.
 *
 * A response ends where its framing says, so a server may keep the connection alive. Bytes after the end are
 * not consumed. Interim (1xx) responses are skipped, except 101, which is final and has no body. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* The results of http_response_parse(). HTTP_COMPLETE, HTTP_AMBIGUOUS and HTTP_MALFORMED are final: every
 * later call returns the same event and consumes no input. */
enum http_event {
        HTTP_NEED_MORE,    /* All input was consumed, and the response is incomplete. */
        HTTP_HEADERS_DONE, /* The headers of the final response have ended, and `status` is valid. */
        HTTP_BODY_PART,    /* A part of the body, without chunk framing. */
        HTTP_COMPLETE,
        /* This parser cannot interpret the response with certainty, so libcurl must repeat the request. */
        HTTP_AMBIGUOUS,
        HTTP_MALFORMED /* The response is invalid. http_response.error gives the reason. */
};

struct http_bytes {
        const char *start;
        size_t size;
};

struct http_response {
        int status;
        bool has_retry_after;
        const char *error; /* After HTTP_MALFORMED, a static string that describes the error. */

        /* The remaining members are private. */
        /* The content length or chunk size while it is being parsed. Afterward, the bytes left in that body
         * or chunk. */
        uint64_t length;
        uint8_t state;
        uint8_t state_after_lf; /* After a CR, the parser state to enter once the LF has been read. */
        uint8_t field;          /* The header field being parsed. */
        uint8_t word_size;
        char word[18]; /* The start of a field name or transfer coding, in lower case. */
        bool head_request, has_length, has_transfer_encoding, chunked, in_trailers;
        /* Whether a digit or a space has occurred in the number or token being parsed. */
        bool has_digit, has_space;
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
