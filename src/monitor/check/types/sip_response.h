/* Parses the status line and headers of a SIP response (RFC 3261 7.2). These functions do no I/O and allocate
 * nothing. */
#pragma once

#include <stddef.h>

/* Maximum size of the status line and headers. A response to OPTIONS typically has a few hundred bytes. */
#define SIP_HEADERS_MAX 4096
#define SIP_BRANCH_SIZE 32

struct sip_response {
        int status;           /* 100 to 699. */
        char phrase[64];      /* The reason phrase. */
        bool matches_request; /* The response belongs to the OPTIONS request with the given branch. */
        size_t size;          /* Size of the whole response, including the body. */
};

/* Parses a SIP response, and determines whether it answers the request with this Via `branch` parameter.
 * Returns 0, -EAGAIN if the headers are incomplete, or -EBADMSG if the bytes are not a SIP response. */
int sip_parse_response(const char *bytes, size_t n, const char *branch, struct sip_response *ret_answer);
