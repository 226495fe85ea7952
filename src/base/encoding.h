/* Detects byte-order marks, which editors on Windows put at the start of a text file. */
#pragma once

#include <stdbool.h>
#include <string.h>

/* Returns the size of the UTF-8 byte-order mark at the start of the string, or 0 if there is none. */
static inline size_t encoding_bom_size(const char *text)
{
        return strncmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

/* Returns true if the `n` bytes begin with a UTF-16 byte-order mark. */
static inline bool encoding_is_utf16(const char *text, size_t n)
{
        return n >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0);
}
