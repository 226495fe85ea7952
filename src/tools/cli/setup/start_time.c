/* Determines how long a service may take to start. The handover can restart it, and with too short a timeout it would never
 * run again. */
#include "tools/cli/setup/proposal.h"

#include "base/json.h"
#include "base/parse.h"
#include "base/text.h"

#define MINUTE          span_s(60)
#define HAVEN_DEFAULT   span_s(60)
#define SYSTEMD_DEFAULT span_s(90)
#define TIMEOUT_MAX     span_s(3600)
#define SAFETY_FACTOR   2

/* systemctl prints a time as in "1min 30s". Returns zero for "infinity" and for a week or more, which say nothing about the
 * service. */
static span read_unit_limit(const json_t *unit)
{
        char text[64];
        span sum = SPAN_ZERO, part;

        json_copy_string(unit, "TimeoutStartUSec", text, sizeof(text));
        for (char *rest = text, *word; (word = strsep(&rest, " ")); sum = span_add(sum, part)) {
                if (text_ends_with(word, "min"))
                        word[strlen(word) - strlen("in")] = '\0';
                if (span_parse(word, &part) != 0)
                        return SPAN_ZERO;
        }
        return sum;
}

static instant read_timestamp(const json_t *unit, const char *property)
{
        uint64_t us = 0;

        (void)number_parse(json_get_string(unit, property), 0, (uint64_t)SPAN_FOREVER.us, &us);
        return (instant){(int64_t)us};
}

span proposal_choose_start_timeout(const json_t *unit)
{
        /* This is negative while the unit is starting. */
        span last_start = span_between(read_timestamp(unit, "InactiveExitTimestampMonotonic"),
                                       read_timestamp(unit, "ActiveEnterTimestampMonotonic"));
        span needed = span_multiply(last_start, SAFETY_FACTOR), limit = read_unit_limit(unit);

        if (limit.us > SYSTEMD_DEFAULT.us)
                needed = span_max(needed, limit);
        if (needed.us <= HAVEN_DEFAULT.us)
                return SPAN_ZERO;
        return span_min(span_multiply(MINUTE, (needed.us - 1) / MINUTE.us + 1), TIMEOUT_MAX);
}
