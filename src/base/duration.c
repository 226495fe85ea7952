/* Formats durations in units that are easy to read in log and status messages. */
#include "base/duration.h"

#include "base/text.h"

#define MILLISECOND 1000LL
#define SECOND      (1000 * MILLISECOND)
#define MINUTE      (60 * SECOND)
#define HOUR        (60 * MINUTE)
#define DAY         (24 * HOUR)

/* Formats `us` in a single unit. Only values below 10 get a decimal place. */
static void format_one_unit(char *text, long long us, long long unit, const char *name)
{
        long long whole = us / unit, tenths = us % unit * 10 / unit;

        if (whole < 10 && tenths > 0)
                text_format(text, DURATION_TEXT_SIZE, "%lld.%lld %s", whole, tenths, name);
        else
                text_format(text, DURATION_TEXT_SIZE, "%lld %s", whole, name);
}

static void format_two_units(char *text, long long large, const char *large_name, long long small,
                             const char *small_name)
{
        if (small > 0)
                text_format(text, DURATION_TEXT_SIZE, "%lld %s %lld %s", large, large_name, small,
                            small_name);
        else
                text_format(text, DURATION_TEXT_SIZE, "%lld %s", large, large_name);
}

const char *duration_format(span s, char text[static DURATION_TEXT_SIZE])
{
        long long us = s.us;

        if (us <= 0)
                text_copy(text, DURATION_TEXT_SIZE, "0 s");
        else if (us < MILLISECOND)
                format_one_unit(text, us, 1, "us");
        else if (us < SECOND)
                format_one_unit(text, us, MILLISECOND, "ms");
        else if (us < MINUTE)
                format_one_unit(text, us, SECOND, "s");
        else if (us < HOUR)
                format_two_units(text, us / MINUTE, "min", us % MINUTE / SECOND, "s");
        else if (us < DAY)
                format_two_units(text, us / HOUR, "h", us % HOUR / MINUTE, "min");
        else
                format_two_units(text, us / DAY, us < 2 * DAY ? "day" : "days", us % DAY / HOUR, "h");
        return text;
}

const char *duration_format_exact(span s, char text[static DURATION_TEXT_SIZE])
{
        bool seconds = s.us >= SECOND;

        text_format(text, DURATION_TEXT_SIZE, "%g %s",
                    (double)s.us / (double)(seconds ? SECOND : MILLISECOND), seconds ? "s" : "ms");
        return text;
}
