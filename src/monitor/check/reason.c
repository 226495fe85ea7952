/* The names and messages of the probe results, for haven-core, haven-checker and its helpers. */
#include "monitor/check/reason.h"

#include "base/duration.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

/* What probe_format_outcome() appends to the message "TARGET: TEXT", before the probe's own details. */
enum message_suffix {
        SUFFIX_NONE,
        SUFFIX_TIMEOUT,  /* " within 1s" */
        SUFFIX_ERRNO,    /* ": No route to host" */
        SUFFIX_NUMBER,   /* " 503" */
        SUFFIX_DURATION, /* " in 12ms" */
};

static const struct {
        const char *name;
        enum probe_status finding;
        const char *text;
        enum message_suffix tail;
} reason_table[PROBE_REASON_COUNT] = {
        [REASON_OK] = {"works", PROBE_SUCCEEDED, "succeeded", SUFFIX_DURATION},
        [REASON_REFUSED] = {"refused", PROBE_FAILED, "connection refused", SUFFIX_NONE},
        [REASON_CONNECT_TIMEOUT] = {"no-connection", PROBE_FAILED, "no connection", SUFFIX_TIMEOUT},
        [REASON_RESPONSE_TIMEOUT] = {"no-answer", PROBE_FAILED, "connected, but no complete response",
                                     SUFFIX_TIMEOUT},
        [REASON_DATAGRAM_TIMEOUT] = {"silent", PROBE_FAILED, "no response", SUFFIX_TIMEOUT},
        [REASON_LOOKUP_TIMEOUT] = {"no-lookup", PROBE_FAILED, "no response from the name servers",
                                   SUFFIX_TIMEOUT},
        [REASON_RESET] = {"reset", PROBE_FAILED, "connection reset", SUFFIX_NONE},
        [REASON_CLOSED] = {"closed", PROBE_FAILED, "connection closed before the response was complete",
                           SUFFIX_NONE},
        [REASON_UNREACHABLE] = {"unreachable", PROBE_FAILED, "unreachable", SUFFIX_ERRNO},
        [REASON_BAD_STATUS] = {"bad-status", PROBE_FAILED, "unexpected status", SUFFIX_NUMBER},
        [REASON_MISMATCH] = {"mismatch", PROBE_FAILED, "unexpected response", SUFFIX_NONE},
        [REASON_BAD_RESPONSE] = {"bad-answer", PROBE_FAILED, "invalid response", SUFFIX_NONE},
        [REASON_NAME_NOT_FOUND] = {"name-not-found", PROBE_FAILED, "name not found", SUFFIX_NONE},
        [REASON_TLS] = {"tls", PROBE_FAILED, "TLS handshake failed", SUFFIX_NONE},
        [REASON_CERTIFICATE] = {"certificate", PROBE_FAILED, "invalid certificate", SUFFIX_NONE},
        [REASON_THRESHOLD] = {"limit", PROBE_FAILED, "threshold violated", SUFFIX_NONE},
        [REASON_DENIED] = {"denied", PROBE_FAILED, "login refused", SUFFIX_NONE},
        [REASON_MISSING] = {"missing", PROBE_FAILED, "not found", SUFFIX_NONE},
        [REASON_COMMAND_FAILED] = {"failed", PROBE_FAILED, "failed with exit status", SUFFIX_NUMBER},
        [REASON_KILLED] = {"killed", PROBE_FAILED, "killed by signal", SUFFIX_NUMBER},
        [REASON_COMMAND_TIMEOUT] = {"unfinished", PROBE_FAILED, "did not finish", SUFFIX_TIMEOUT},
        [REASON_PENDING] = {"not-yet", PROBE_INCONCLUSIVE, "not checked yet", SUFFIX_NONE},
        [REASON_LOCAL_ERROR] = {"local", PROBE_INCONCLUSIVE, "this node could not run the check",
                                SUFFIX_ERRNO},
        [REASON_NO_CHECKER] = {"no-checker", PROBE_INCONCLUSIVE,
                               "no result until haven has restarted its helper process haven-checker",
                               SUFFIX_ERRNO},
};

enum probe_status reason_to_probe_status(enum probe_reason reason)
{
        assert(reason < PROBE_REASON_COUNT);
        return reason_table[reason].finding;
}

const char *reason_name(enum probe_reason reason)
{
        assert(reason < PROBE_REASON_COUNT);
        return reason_table[reason].name;
}

enum probe_reason reason_from_errno(int error, bool connected)
{
        switch (error) {
        case ECONNREFUSED: return REASON_REFUSED;
        case ETIMEDOUT: return connected ? REASON_RESPONSE_TIMEOUT : REASON_CONNECT_TIMEOUT;
        case ECONNRESET:
        case ECONNABORTED:
        case EPIPE: return REASON_RESET;
        case EHOSTUNREACH:
        case EHOSTDOWN:
        case ENETUNREACH:
        case ENETDOWN:
        case ENONET:
        case EPROTO:
        case ENOPROTOOPT: return REASON_UNREACHABLE;
        default:
                return REASON_LOCAL_ERROR; /* Local problems, such as EMFILE, ENOBUFS, EADDRNOTAVAIL or EPERM. */
        }
}

bool probe_message_is_valid(const char *message, size_t n)
{
        return n < PROBE_MESSAGE_SIZE && text_is_sanitized(message);
}

int probe_utf8_prefix_length(const char *text, int max_bytes)
{
        int n = (int)strnlen(text, (size_t)max_bytes);

        for (int back = 0; back < 3 && n > 0 && ((unsigned char)text[n] & 0xc0) == 0x80; back++)
                n--;
        return n;
}

const char *probe_format_outcome(const struct probe_outcome *o, const char *target, span timeout,
                                 char text[static REASON_TEXT_SIZE])
{
        char duration[DURATION_TEXT_SIZE];
        char *at = text, *end = text + REASON_TEXT_SIZE;

        assert(o->reason < PROBE_REASON_COUNT);
        if (check_is_stalled(o->condition) && reason_table[o->reason].finding != PROBE_FAILED) {
                snprintf(text, REASON_TEXT_SIZE, "%.400s: no response to the current probe yet", target);
                return text;
        }
        at += snprintf(at, REASON_TEXT_SIZE, "%.400s: %s", target, reason_table[o->reason].text);
        switch (reason_table[o->reason].tail) {
        case SUFFIX_NONE: break;
        case SUFFIX_TIMEOUT:
                at += snprintf(at, (size_t)(end - at), " within %s", duration_format(timeout, duration));
                break;
        case SUFFIX_ERRNO:
                if (o->detail != 0)
                        at += snprintf(at, (size_t)(end - at), ": %s", strerror(o->detail));
                break;
        case SUFFIX_NUMBER: at += snprintf(at, (size_t)(end - at), " %d", o->detail); break;
        case SUFFIX_DURATION:
                at += snprintf(at, (size_t)(end - at), " in %s", duration_format(o->duration, duration));
                break;
        }
        if (o->message != nullptr)
                snprintf(at, (size_t)(end - at), "%s%s",
                         reason_table[o->reason].tail == SUFFIX_NUMBER ? ", " : ": ", o->message);
        return text;
}
