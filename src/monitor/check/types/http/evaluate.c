/* Matches the status and the body of an HTTP response against a check. Runs in haven-checker. */
#include "monitor/check/types/http/evaluate.h"

#include "base/perl_regex.h"
#include "monitor/check/types/common/pattern_cache.h"
#include "monitor/check/types/common/status_code.h"

#include <stdio.h>
#include <string.h>

static void describe_expected_status(const struct status_ranges *good, struct probe_result *result)
{
        char text[PROBE_MESSAGE_SIZE] = "expected";
        size_t n = strlen(text);

        for (size_t i = 0; i < good->count && n < sizeof(text); i++)
                n += (size_t)snprintf(text + n, sizeof(text) - n,
                                      good->range[i].from == good->range[i].to ? " %u" : " %u-%u",
                                      good->range[i].from, good->range[i].to);
        probe_set_message(result, "%s", text);
}

void http_evaluate_response(const struct check_http *check, int status, bool has_retry_after,
                            const char *body, size_t body_size, struct probe_result *ret_result)
{
        if (!status_code_is_accepted(&check->status, status)) {
                ret_result->reason = REASON_BAD_STATUS;
                ret_result->detail = status;
                ret_result->announces_maintenance = status == 503 && has_retry_after;
                if (ret_result->announces_maintenance)
                        probe_set_message(ret_result, "with Retry-After (maintenance)");
                else
                        describe_expected_status(&check->status, ret_result);
        } else if (check->expect != nullptr &&
                   !pattern_matches(check->expect, body != nullptr ? body : "", body_size)) {
                ret_result->reason = REASON_MISMATCH;
                probe_set_message(ret_result, "the first MiB of the body does not match '%.*s'",
                                  probe_utf8_prefix_length(perl_regex_strip_prefix(check->expect), 128),
                                  perl_regex_strip_prefix(check->expect));
        } else {
                ret_result->reason = REASON_OK;
                ret_result->detail = status;
        }
}

bool http_has_enough_body(const struct check_http *check, const char *body, size_t before, size_t now)
{
        if (now >= HTTP_BODY_MAX || now < HTTP_BODY_EARLY_STOP_SIZE || before >= HTTP_BODY_EARLY_STOP_SIZE)
                return now >= HTTP_BODY_MAX;
        /* The body has just reached HTTP_BODY_EARLY_STOP_SIZE bytes. Stop if there is no pattern, or if the
         * pattern already matches. A match of a Perl pattern is not final, because such a pattern can require
         * that some text is absent from the whole body. */
        return check->expect == nullptr ||
               (!perl_regex_has_prefix(check->expect) && pattern_matches(check->expect, body, now));
}
