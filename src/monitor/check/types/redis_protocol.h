/* Encodes the request of a `redis` check (an optional AUTH, then PING) and parses the response. The protocol
 * is RESP2: https://redis.io/docs/reference/protocol-spec/. These functions do no I/O and allocate
 * nothing. */
#pragma once

#include "monitor/check/probe.h"

#include <stddef.h>

/* Buffer size for one response line. The expected responses are rarely longer than 80 bytes. */
#define REDIS_LINE_MAX 512

/* Buffer size for the request. It is sufficient because the user name and the password have at most 127 bytes
 * each. */
#define REDIS_REQUEST_MAX 1024

/* Writes the Redis commands (AUTH if there is a password, then PING) to `text`, and returns their length. */
size_t redis_encode_request(const struct check_login *login, char text[static REDIS_REQUEST_MAX]);

struct redis_response_parser {
        bool awaiting_auth; /* The response to AUTH is still expected. */
        char line[REDIS_LINE_MAX];
        size_t n;
};

/* Parses the next bytes of the response. Returns true when the result is in `ret_result`; nothing more needs
 * to be read then. */
bool redis_parse_response(struct redis_response_parser *parser, const char *bytes, size_t n,
                          struct probe_result *ret_result);
