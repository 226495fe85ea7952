/* Builds messages in a fixed buffer. */
#pragma once

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* Appends formatted text to the string in `text`, a buffer of `size` bytes. Text that does not fit is cut
 * off. */
static inline void append_formatted(char *text, size_t size, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
static inline void append_formatted(char *text, size_t size, const char *format, ...)
{
        size_t n = strlen(text);
        va_list args;

        va_start(args, format);
        vsnprintf(text + n, size - n, format, args);
        va_end(args);
}
