/* Encodes a RADIUS Access-Request with a user name and password (PAP), and validates the responses (RFC
 * 2865). Both directions are signed with a shared secret. These functions do no I/O and return no allocated
 * memory. */
#pragma once

#include "config/check.h"

#include <stddef.h>
#include <stdint.h>

#define RADIUS_PACKET_MAX         4096 /* RFC 2865 section 3. */
#define RADIUS_DIGEST_SIZE        16
#define RADIUS_REPLY_MESSAGE_SIZE 128

struct radius_request {
        uint8_t authenticator[RADIUS_DIGEST_SIZE]; /* Random; set by the caller. */
        uint8_t id;                                /* Random; set by the caller. */
        size_t n;
        uint8_t bytes[RADIUS_PACKET_MAX];
};

enum radius_response {
        RADIUS_ACCEPT,
        RADIUS_REJECT,
        RADIUS_CHALLENGE,     /* The server requires more than a password. */
        RADIUS_BAD_SIGNATURE, /* A response to this request, but not signed with the secret. */
        RADIUS_UNRELATED,     /* Not a response to this request. */
};

/* Encodes the request into `r->bytes`. Returns 0, or -ENOTSUP if MD5 is not available. */
int radius_encode_request(struct radius_request *r, const struct check_radius *check);
/* Verifies that a RADIUS packet is a correctly signed response to `r`, and returns its type. `message`
 * receives the server's Reply-Message, or is empty. */
enum radius_response radius_parse_response(const struct radius_request *r, const char *secret,
                                           const uint8_t *bytes, size_t n,
                                           char message[static RADIUS_REPLY_MESSAGE_SIZE]);
