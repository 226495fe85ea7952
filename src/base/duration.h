/* Formats durations for messages. Values that haven must be able to parse again, such as settings, use
 * span_format() instead. */
#pragma once

#include "base/instant.h"

#define DURATION_TEXT SPAN_TEXT

/* Formats a duration with at most two units: "85 us", "1.2 ms", "340 ms", "2.5 s", "2 min 36 s", "3 h 5 min",
 * "2 days 4 h". The value is rounded down, and a negative one is shown as "0 s". Returns `text`. */
const char *duration_readable(span s, char text[static DURATION_TEXT]);

/* Formats a configured or tuned duration with up to six digits: "1.73 ms", "500 ms", "1.25 s". Returns `text`. */
const char *duration_exact(span s, char text[static DURATION_TEXT]);
