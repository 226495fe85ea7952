/* Parses the status line and headers of a SIP response (RFC 3261 7.2). These functions do no I/O and allocate
 * nothing. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* Maximum size of the status line and headers. A response to OPTIONS typically has a few hundred bytes. */
#define SIP_HEAD_MAX 4096
#define SIP_BRANCH   32

struct sip_answer {
        int status;      /* 100 to 699. */
        char phrase[64]; /* The reason phrase. */
        bool ours;       /* The response belongs to the OPTIONS request with the given branch. */
        size_t size;     /* Size of the whole response, including the body. */
};

/* Returns 0, -EAGAIN if the headers are incomplete, or -EBADMSG if the bytes are not a SIP response. */
int sip_answer_read(const char *bytes, size_t n, const char *branch, struct sip_answer *ret_answer);
