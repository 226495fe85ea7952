/* Matches the status and the body of an HTTP response against a check. Runs in haven-checker. */
#include "monitor/check/types/http/evaluate.h"

#include "base/perl_regex.h"
#include "monitor/check/types/common/pattern_cache.h"
#include "monitor/check/types/common/status_code.h"

#include <stdio.h>
#include <string.h>

static void say_wanted(const struct status_ranges *good, struct ending *e)
{
        char text[SAID_TEXT] = "expected";
        size_t n = strlen(text);

        for (size_t i = 0; i < good->count && n < sizeof(text); i++)
                n += (size_t)snprintf(text + n, sizeof(text) - n,
                                      good->range[i].from == good->range[i].to ? " %u" : " %u-%u",
                                      good->range[i].from, good->range[i].to);
        ending_say(e, "%s", text);
}

void http_judge(const struct check_http *check, int status, const char *body, size_t body_size,
                struct ending *ret_ending)
{
        if (!status_is_good(&check->status, status)) {
                ret_ending->reason = REASON_BAD_STATUS;
                ret_ending->detail = status;
                say_wanted(&check->status, ret_ending);
        } else if (check->expect != NULL &&
                   !pattern_matches(check->expect, body != NULL ? body : "", body_size)) {
                ret_ending->reason = REASON_MISMATCH;
                ending_say(ret_ending, "the first MiB of the body does not match '%.*s'",
                           whole_letters(perl_text(check->expect), 128), perl_text(check->expect));
        } else {
                ret_ending->reason = REASON_WORKS;
                ret_ending->detail = status;
        }
}

bool http_body_is_enough(const struct check_http *check, const char *body, size_t before, size_t now)
{
        if (now >= HTTP_BODY_MAX || now < HTTP_BODY_LOOK || before >= HTTP_BODY_LOOK)
                return now >= HTTP_BODY_MAX;
        /* The body has just reached HTTP_BODY_LOOK bytes. Stop if there is no pattern, or if the pattern
         * already matches. A match of a Perl pattern is not final, because such a pattern can require that
         * some text is absent from the whole body. */
        return check->expect == NULL ||
               (!perl_is(check->expect) && pattern_matches(check->expect, body, now));
}
