/* Matches the regular expressions of checks in haven-checker. Checks with the same pattern share one compiled
 * expression from a cache, because a compiled expression is many times larger than a check. */
#pragma once

#include <stddef.h>

/* Returns true if the `n` bytes contain a match of `pattern`. The bytes must be followed by a NUL. An
 * extended regular expression is first matched against the raw bytes and, if that fails, against the input as
 * UTF-8 text. ^ and $ match at line boundaries, and lines may end in CRLF. A pattern that cannot be compiled
 * matches nothing; the configuration parser has already rejected such patterns. */
bool pattern_matches(const char *pattern, const char *bytes, size_t n);
/* Frees all compiled patterns. */
void pattern_clear_cache(void);
