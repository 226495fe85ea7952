/* Formats a mail according to RFC 5322, with RFC 2047 encoding for non-ASCII headers. Used by haven-alert.
 * These functions have no side effects. */
#pragma once

#include <jansson.h>
#include <stddef.h>

struct mail {
        const char *from; /* "Night Shift <night@example.org>", or a bare address. */
        const json_t *to; /* Array of addresses in the same format as `from`. */
        const char *subject, *body;
        const char *id, *cluster;
};

/* Returns the complete mail and stores its length in `ret_size`. The caller frees the result. */
char *mail_format_message(const struct mail *m, size_t *ret_size);

#define ENVELOPE_ADDRESS_SIZE 300
/* Converts an address to its SMTP envelope form: "Night Shift <night@example.org>" becomes
 * "<night@example.org>". Returns `to`. */
const char *mail_format_envelope_address(const char *address, char to[static ENVELOPE_ADDRESS_SIZE]);
