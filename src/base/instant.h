/* Separate types for points in time (`instant`) and durations (`span`).
 *
 * An instant is a reading of CLOCK_BOOTTIME, which keeps running during suspend and never jumps. A span is
 * the difference between two instants. Both count microseconds, and each is a distinct struct, so that the
 * compiler rejects adding two instants or passing milliseconds as microseconds. Wall-clock time is used only
 * for display, never for a decision. */
#pragma once

#include <stddef.h>
#include <stdint.h>

typedef struct {
        int64_t us;
} instant;

typedef struct {
        int64_t us;
} span;

#define INSTANT_NEVER ((instant){INT64_MAX}) /* Later than every other instant. */
/* The time of boot. Used as the "last time" of something that has never happened. */
#define INSTANT_LONG_AGO ((instant){0})
#define SPAN_ZERO        ((span){0})
/* Longer than any uptime, but safe to add without overflow. */
#define SPAN_FOREVER ((span){INT64_MAX / 4})

static inline span span_us(int64_t us)
{
        return (span){us};
}

static inline span span_ms(int64_t ms)
{
        return (span){ms * 1000};
}

static inline span span_s(int64_t s)
{
        return (span){s * 1000000};
}

/* Converts to milliseconds, rounding up so that a timer never fires early. A negative span gives 0. */
static inline int64_t span_to_ms(span s)
{
        return s.us <= 0 ? 0 : (s.us + 999) / 1000;
}

static inline span span_add(span a, span b)
{
        return (span){a.us + b.us};
}

static inline span span_sub(span a, span b)
{
        return (span){a.us - b.us};
}

static inline span span_multiply(span a, int64_t n)
{
        return (span){a.us * n};
}

static inline span span_min(span a, span b)
{
        return a.us < b.us ? a : b;
}

static inline span span_max(span a, span b)
{
        return a.us > b.us ? a : b;
}

static inline instant instant_add(instant t, span s)
{
        return s.us > 0 && t.us > INT64_MAX - s.us ? INSTANT_NEVER : (instant){t.us + s.us};
}

static inline instant instant_sub(instant t, span s)
{
        return (instant){t.us - s.us};
}

/* Returns the time from `a` to `b`, which is negative if `b` is earlier. */
static inline span span_between(instant a, instant b)
{
        return (span){b.us - a.us};
}

static inline bool instant_before(instant a, instant b)
{
        return a.us < b.us;
}

/* Returns true if `now` is at or after `due`. */
static inline bool instant_reached(instant now, instant due)
{
        return now.us >= due.us;
}

static inline instant instant_min(instant a, instant b)
{
        return a.us < b.us ? a : b;
}

static inline instant instant_max(instant a, instant b)
{
        return a.us > b.us ? a : b;
}

/* Returns the current time on CLOCK_BOOTTIME. The cluster state machine (src/cluster) must not call this
 * function; it receives the time with each event. */
instant instant_now(void);
/* Returns the wall-clock time in microseconds since 1970. This clock can be set, and can therefore jump. */
int64_t instant_wall_clock_us(void);

/* span_format() writes a span in the notation of the configuration file, such as "440ms", "1.5s", "10m" or
 * "2h", and returns `text`. */
#define SPAN_TEXT_SIZE 24
const char *span_format(span s, char text[static SPAN_TEXT_SIZE]);

/* Parses NUMBER[.FRACTION](us|ms|s|m|h|d). The unit is required unless the number is 0. Returns 0 or
 * -EINVAL. */
int span_parse(const char *text, span *ret_span);
