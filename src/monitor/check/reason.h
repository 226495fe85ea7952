/* The possible results of a probe, and their messages.
 *
 * haven-checker reports only a reason, a number and at most one short line of printable text. Nothing else
 * that an untrusted server has sent reaches haven-core. The message for the operator is built here from these
 * three items. */
#pragma once

#include "base/instant.h"
#include "monitor/check/check_health.h"

#include <stddef.h>

enum probe_reason {
        REASON_OK, /* `detail` is the HTTP status, or the status that was sent to a `trap` check. */
        REASON_REFUSED,
        REASON_CONNECT_TIMEOUT,  /* Not connected within the timeout. */
        REASON_RESPONSE_TIMEOUT, /* Connected, but the response was incomplete at the timeout. */
        REASON_DATAGRAM_TIMEOUT, /* No response to a datagram within the timeout (icmp, dns). */
        REASON_LOOKUP_TIMEOUT,   /* The name was not resolved within the timeout. */
        REASON_RESET,            /* The peer has reset the connection. */
        REASON_CLOSED,           /* The connection was closed before the response was complete. */
        REASON_UNREACHABLE,      /* `detail` is an errno. */
        REASON_BAD_STATUS,       /* `detail` is the status code. */
        REASON_MISMATCH,         /* Not the expected response. `detail` is 1 for a query's result. */
        REASON_BAD_RESPONSE,     /* A response in the wrong protocol, or an endless one. */
        REASON_NAME_NOT_FOUND,   /* The name has no address, or no record of the requested type. */
        REASON_TLS,              /* The TLS handshake has failed. */
        REASON_CERTIFICATE,      /* The server's certificate is invalid. */
        REASON_THRESHOLD,        /* The service works, but violates a configured threshold. */
        REASON_DENIED,           /* The login was refused. */
        REASON_MISSING,          /* The file or process does not exist. */
        REASON_COMMAND_FAILED,   /* A command has failed; `detail` is its exit status. */
        REASON_KILLED,           /* A command was killed; `detail` is the signal. */
        REASON_COMMAND_TIMEOUT,  /* A command did not finish within the timeout. */
        REASON_PENDING,          /* There is no result yet. */
        REASON_LOCAL_ERROR,      /* This node could not perform the probe; `detail` is an errno. */
        REASON_NO_CHECKER,       /* haven-checker has exited or cannot be started. */
};
#define PROBE_REASON_COUNT (REASON_NO_CHECKER + 1)

#define PROBE_MESSAGE_SIZE       256     /* Buffer size for the text of a result, including the NUL. */
#define CONSECUTIVE_FAILURES_MAX 1000000 /* Upper limit of the counter of consecutive failed probes. */

/* What the state of a check does not show. Only a patient check (config/check.h) can be slow, overdue or
 * stalled. */
enum check_condition {
        CONDITION_NORMAL,
        CONDITION_SLOW, /* The latest response came after `timeout`. */
        /* The service was prompt, and the current probe has used half of the time until it stalls. The condition
         * lasts for one more probe, so that another server that became slow at the same time can respond too. */
        CONDITION_OVERDUE,
        /* The current probe has waited for so long that a check without patience would be down. */
        CONDITION_STALLED,
        CONDITION_UNREACHED,   /* As CONDITION_STALLED, and the probe has not even connected. */
        CONDITION_MAINTENANCE, /* The service has announced its maintenance, and has time left for it. */
};

static inline bool check_is_stalled(enum check_condition condition)
{
        return condition == CONDITION_STALLED || condition == CONDITION_UNREACHED;
}

/* Returns whether the service may be hanging, and is therefore no alternative to one that does. */
static inline bool check_is_overdue(enum check_condition condition)
{
        return condition == CONDITION_OVERDUE || check_is_stalled(condition);
}

struct probe_outcome {
        enum probe_reason reason;
        int detail; /* Its meaning depends on `reason`; 0 if unused. */
        span duration;
        /* Printable details, or NULL. Who frees the string is documented in each struct that embeds this
         * one. */
        const char *message;
        instant trap_at; /* When a passive (`trap`) check last received a result, or zero. */
        /* Consecutive failures, including this one. A probe that could not be performed leaves the count
         * unchanged. */
        int failures;
        enum check_condition condition;
};

/* Returns whether a reason means success, failure or no information about the service. */
enum probe_status reason_to_probe_status(enum probe_reason reason);
/* Returns a short, stable keyword for JSON and metrics, such as "refused" or "bad-status". */
const char *reason_name(enum probe_reason reason);
/* Returns the reason for a socket error. `connected` tells whether the connection had been established. */
enum probe_reason reason_from_errno(int error, bool connected);

/* Returns true if `message` is a valid result text: shorter than PROBE_MESSAGE_SIZE bytes, and with nothing
 * that text_sanitize() would change. */
bool probe_message_is_valid(const char *message, size_t n);
/* Returns the length of the longest prefix of `text` that has at most `max_bytes` bytes and does not split a
 * UTF-8 character. For use with "%.*s". */
int probe_utf8_prefix_length(const char *text, int max_bytes);

#define REASON_TEXT_SIZE 800
/* Formats a message for the operator, such as "http://10.0.0.111/: unexpected status 503, expected 200-399".
 * `target` comes from config_check_format_target(), and `timeout` is the check's timeout. Returns `text`. */
const char *probe_format_outcome(const struct probe_outcome *o, const char *target, span timeout,
                                 char text[static REASON_TEXT_SIZE]);
