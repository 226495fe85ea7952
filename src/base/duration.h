/* Formats durations for messages. Values that haven must be able to parse again, such as settings, use
 * span_format() instead. */
#pragma once

#include "base/instant.h"

#define DURATION_TEXT_SIZE SPAN_TEXT_SIZE

/* Formats a duration with at most two units: "85 us", "1.2 ms", "340 ms", "2.5 s", "2 min 36 s", "3 h 5 min",
 * "2 days 4 h". The value is rounded down, and a negative one is shown as "0 s". Returns `text`. */
const char *duration_format(span s, char text[static DURATION_TEXT_SIZE]);

/* Formats a configured or tuned duration with up to six digits: "1.73 ms", "500 ms", "1.25 s". Returns
 * `text`. */
const char *duration_format_exact(span s, char text[static DURATION_TEXT_SIZE]);
