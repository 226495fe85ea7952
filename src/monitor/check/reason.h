/* The possible results of a probe, and their messages.
 *
 * haven-checker reports only a reason, a number and at most one short line of printable text. Nothing else
 * that an untrusted server has sent reaches haven-core. The message for the operator is built here from these
 * three items. */
#pragma once

#include "base/instant.h"
#include "monitor/check/check_health.h"

#include <stdbool.h>
#include <stddef.h>

enum reason {
        REASON_WORKS, /* `detail` is the status of an HTTP response or of a trap. */
        REASON_REFUSED,
        REASON_NO_CONNECTION,  /* Not connected within the timeout. */
        REASON_NO_ANSWER,      /* Connected, but the response was incomplete at the timeout. */
        REASON_SILENT,         /* No response to a datagram within the timeout (icmp, dns). */
        REASON_NO_LOOKUP,      /* The name was not resolved within the timeout. */
        REASON_RESET,          /* The peer has reset the connection. */
        REASON_CLOSED,         /* The connection was closed before the response was complete. */
        REASON_UNREACHABLE,    /* `detail` is an errno. */
        REASON_BAD_STATUS,     /* `detail` is the status code. */
        REASON_MISMATCH,       /* A valid response, but not the expected one. */
        REASON_BAD_ANSWER,     /* A response in the wrong protocol, or an endless one. */
        REASON_NAME_NOT_FOUND, /* The name has no address, or no record of the requested type. */
        REASON_TLS,            /* The TLS handshake has failed. */
        REASON_CERTIFICATE,    /* The server's certificate is invalid. */
        REASON_LIMIT,          /* The service works, but violates a configured threshold. */
        REASON_DENIED,         /* The login was refused. */
        REASON_MISSING,        /* The file or process does not exist. */
        REASON_FAILED,         /* A command has failed; `detail` is its exit status. */
        REASON_KILLED,         /* A command was killed; `detail` is the signal. */
        REASON_UNFINISHED,     /* A command did not finish within the timeout. */
        REASON_NOT_YET,        /* There is no result yet. */
        REASON_LOCAL,          /* This node could not perform the probe; `detail` is an errno. */
        REASON_NO_CHECKER,     /* haven-checker has exited or cannot be started. */
};
#define REASONS (REASON_NO_CHECKER + 1)

#define SAID_TEXT    256     /* Buffer size for the text of a result, including the NUL. */
#define FAILURES_MAX 1000000 /* The count of consecutive failures stops here. */

struct outcome {
        enum reason reason;
        int detail; /* Its meaning depends on `reason`; 0 if unused. */
        span took;
        /* Printable details, or NULL. The struct that contains this outcome specifies who owns the string. */
        const char *said;
        instant told; /* When the last trap arrived, or zero. */
        /* Consecutive failures, including this one. A probe that could not be performed leaves the count
         * unchanged. */
        int failures;
};

/* Returns whether a reason means success, failure or no information about the service. */
enum finding reason_finding(enum reason reason);
/* Returns a short, stable keyword for JSON and metrics, such as "refused" or "bad-status". */
const char *reason_name(enum reason reason);
/* Returns the reason for a socket error. `connected` tells whether the connection had been established. */
enum reason reason_from_errno(int error, bool connected);

/* Returns true if `said` is a valid result text: shorter than SAID_TEXT bytes, and with nothing that
 * text_clean() would change. */
bool said_is_clean(const char *said, size_t n);
/* Returns the length of the longest prefix of `text` that has at most `most` bytes and does not split a UTF-8
 * character. For use with "%.*s". */
int whole_letters(const char *text, int most);

#define REASON_TEXT 800
/* Formats a message for the operator, such as "http://10.0.0.111/: unexpected status 503, expected 200-399".
 * `target` comes from check_target(), and `timeout` is the check's timeout. Returns `text`. */
const char *outcome_format(const struct outcome *o, const char *target, span timeout,
                           char text[static REASON_TEXT]);
