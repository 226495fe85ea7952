/* Extracts the records of one type from a DNS response (RFC 1035) as text, for the `dns` check type. */
#pragma once

#include "config/check.h"

#include <stddef.h>
#include <stdint.h>

#define DNS_RECORDS_MAX      64
#define DNS_RECORD_TEXT_SIZE 288

struct dns_answer {
        size_t count; /* At most DNS_RECORDS_MAX; further records are ignored. */
        char text[DNS_RECORDS_MAX][DNS_RECORD_TEXT_SIZE];
};

/* Extracts the records of `type` from an untrusted DNS response. Returns 0, or -EBADMSG if it is not a valid
 * DNS message. */
int dns_answer_parse(const uint8_t *bytes, size_t size, enum dns_type type, struct dns_answer *ret_answer);
/* Returns the number that represents `type` in the DNS protocol. */
int dns_type_number(enum dns_type type);
