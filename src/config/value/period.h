/* Weekly time periods such as "mon-fri 8:00-18:00", which restrict when alerts are sent.
 *
 * A period consists of days followed by time ranges, separated by spaces. A list of periods matches if any of
 * them matches. Omitting the days means every day, and omitting the times means the whole day. A range that
 * ends before it begins crosses midnight, and belongs to the day on which it begins. The functions have no
 * side effects; the caller supplies the local time. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define PERIODS_MAX       8 /* Periods per setting. */
#define PERIOD_RANGES_MAX 4 /* Time ranges per period. */
#define PERIOD_TEXT_SIZE  128

struct config_period {
        uint8_t days; /* Bit 0 is Sunday, as in tm_wday. */
        uint8_t time_count;
        struct {
                uint16_t from, to; /* Minutes since midnight. `to` is exclusive and at most 1440. */
        } time[PERIOD_RANGES_MAX];
};

/* Parses a period. Returns 0, or -EINVAL with the expected format in `why`. */
int period_parse(const char *text, struct config_period *ret_period, char *why, size_t size);
/* Formats a period in canonical form. Returns `text`. */
const char *period_format(const struct config_period *p, char text[static PERIOD_TEXT_SIZE]);
/* Returns true if any of the periods contains this minute of this weekday (tm_wday). An empty list always
 * matches. */
bool period_list_contains(const struct config_period *p, size_t count, int weekday, int minute);
