/* The names and messages of the probe results, for haven-core, haven-checker and its helpers. */
#include "monitor/check/reason.h"

#include "base/duration.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

/* What follows "TARGET: TEXT" in a message. The probe's own details come last. */
enum tail {
        TAIL_NONE,
        TAIL_TIMEOUT, /* " within 1s" */
        TAIL_ERRNO,   /* ": No route to host" */
        TAIL_NUMBER,  /* " 503" */
        TAIL_TOOK,    /* " in 12ms" */
};

static const struct {
        const char *name;
        enum finding finding;
        const char *text;
        enum tail tail;
} reasons[REASONS] = {
        [REASON_WORKS] = {"works", FINDING_WORKS, "succeeded", TAIL_TOOK},
        [REASON_REFUSED] = {"refused", FINDING_BROKEN, "connection refused", TAIL_NONE},
        [REASON_NO_CONNECTION] = {"no-connection", FINDING_BROKEN, "no connection", TAIL_TIMEOUT},
        [REASON_NO_ANSWER] = {"no-answer", FINDING_BROKEN, "connected, but no complete response",
                              TAIL_TIMEOUT},
        [REASON_SILENT] = {"silent", FINDING_BROKEN, "no response", TAIL_TIMEOUT},
        [REASON_NO_LOOKUP] = {"no-lookup", FINDING_BROKEN, "no response from the name servers", TAIL_TIMEOUT},
        [REASON_RESET] = {"reset", FINDING_BROKEN, "connection reset", TAIL_NONE},
        [REASON_CLOSED] = {"closed", FINDING_BROKEN, "connection closed before the response was complete",
                           TAIL_NONE},
        [REASON_UNREACHABLE] = {"unreachable", FINDING_BROKEN, "unreachable", TAIL_ERRNO},
        [REASON_BAD_STATUS] = {"bad-status", FINDING_BROKEN, "unexpected status", TAIL_NUMBER},
        [REASON_MISMATCH] = {"mismatch", FINDING_BROKEN, "unexpected response", TAIL_NONE},
        [REASON_BAD_ANSWER] = {"bad-answer", FINDING_BROKEN, "invalid response", TAIL_NONE},
        [REASON_NAME_NOT_FOUND] = {"name-not-found", FINDING_BROKEN, "name not found", TAIL_NONE},
        [REASON_TLS] = {"tls", FINDING_BROKEN, "TLS handshake failed", TAIL_NONE},
        [REASON_CERTIFICATE] = {"certificate", FINDING_BROKEN, "invalid certificate", TAIL_NONE},
        [REASON_LIMIT] = {"limit", FINDING_BROKEN, "threshold violated", TAIL_NONE},
        [REASON_DENIED] = {"denied", FINDING_BROKEN, "login refused", TAIL_NONE},
        [REASON_MISSING] = {"missing", FINDING_BROKEN, "not found", TAIL_NONE},
        [REASON_FAILED] = {"failed", FINDING_BROKEN, "failed with exit status", TAIL_NUMBER},
        [REASON_KILLED] = {"killed", FINDING_BROKEN, "killed by signal", TAIL_NUMBER},
        [REASON_UNFINISHED] = {"unfinished", FINDING_BROKEN, "did not finish", TAIL_TIMEOUT},
        [REASON_NOT_YET] = {"not-yet", FINDING_NONE, "not checked yet", TAIL_NONE},
        [REASON_LOCAL] = {"local", FINDING_NONE, "this node could not run the check", TAIL_ERRNO},
        [REASON_NO_CHECKER] = {"no-checker", FINDING_NONE,
                               "no result until haven has restarted its helper process haven-checker",
                               TAIL_ERRNO},
};

enum finding reason_finding(enum reason reason)
{
        assert(reason < REASONS);
        return reasons[reason].finding;
}

const char *reason_name(enum reason reason)
{
        assert(reason < REASONS);
        return reasons[reason].name;
}

enum reason reason_from_errno(int error, bool connected)
{
        switch (error) {
        case ECONNREFUSED: return REASON_REFUSED;
        case ETIMEDOUT: return connected ? REASON_NO_ANSWER : REASON_NO_CONNECTION;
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
        default: return REASON_LOCAL; /* Local problems, such as EMFILE, ENOBUFS, EADDRNOTAVAIL or EPERM. */
        }
}

bool said_is_clean(const char *said, size_t n)
{
        return n < SAID_TEXT && text_is_clean(said);
}

int whole_letters(const char *text, int most)
{
        int n = (int)strnlen(text, (size_t)most);

        for (int back = 0; back < 3 && n > 0 && ((unsigned char)text[n] & 0xc0) == 0x80; back++)
                n--;
        return n;
}

const char *outcome_format(const struct outcome *o, const char *target, span timeout,
                           char text[static REASON_TEXT])
{
        char duration[DURATION_TEXT];
        char *at = text, *end = text + REASON_TEXT;

        assert(o->reason < REASONS);
        at += snprintf(at, REASON_TEXT, "%.400s: %s", target, reasons[o->reason].text);
        switch (reasons[o->reason].tail) {
        case TAIL_NONE: break;
        case TAIL_TIMEOUT:
                at += snprintf(at, (size_t)(end - at), " within %s", duration_readable(timeout, duration));
                break;
        case TAIL_ERRNO:
                if (o->detail != 0)
                        at += snprintf(at, (size_t)(end - at), ": %s", strerror(o->detail));
                break;
        case TAIL_NUMBER: at += snprintf(at, (size_t)(end - at), " %d", o->detail); break;
        case TAIL_TOOK:
                at += snprintf(at, (size_t)(end - at), " in %s", duration_readable(o->took, duration));
                break;
        }
        if (o->said != NULL)
                snprintf(at, (size_t)(end - at), "%s%s", reasons[o->reason].tail == TAIL_NUMBER ? ", " : ": ",
                         o->said);
        return text;
}
