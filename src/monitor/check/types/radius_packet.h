/* Encodes a RADIUS Access-Request with a user name and password (PAP), and validates the responses (RFC
 * 2865). Both directions are signed with a shared secret. These functions do no I/O and return no allocated
 * memory. */
#pragma once

#include "config/check.h"

#include <stddef.h>
#include <stdint.h>

#define RADIUS_PACKET_MAX 4096 /* RFC 2865 section 3. */
#define RADIUS_SIGNATURE  16
#define RADIUS_SAID       128

struct radius_request {
        uint8_t authenticator[RADIUS_SIGNATURE]; /* Random; set by the caller. */
        uint8_t id;                              /* Random; set by the caller. */
        size_t n;
        uint8_t bytes[RADIUS_PACKET_MAX];
};

enum radius_answer {
        RADIUS_ACCEPT,
        RADIUS_REJECT,
        RADIUS_CHALLENGE, /* The server requires more than a password. */
        RADIUS_UNSIGNED,  /* A response to this request, but not signed with the secret. */
        RADIUS_FOREIGN,   /* Not a response to this request. */
};

/* Encodes the request into `r->bytes`. Returns 0, or -ENOTSUP if MD5 is not available. */
int radius_request_write(struct radius_request *r, const struct check_radius *check);
/* Classifies a response. `said` receives the server's Reply-Message, or is empty. */
enum radius_answer radius_answer_read(const struct radius_request *r, const char *secret,
                                      const uint8_t *bytes, size_t n, char said[static RADIUS_SAID]);
