/* String functions that all modules use.
 *
 * Text from users and other programs is sanitized once, on input, with text_sanitize(). After that it is a
 * single line of valid UTF-8, which can neither control a terminal nor forge a log entry. text_copy() and
 * text_format() keep it valid, because they truncate only between characters. */
#pragma once

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define ARRAY_SIZE(array) _Countof(array)

/* Copies as many whole characters as fit, and always NUL-terminates `to`. Returns false if the string was
 * truncated. */
bool text_copy(char *to, size_t size, const char *from);
/* Works like snprintf(3), but truncates between characters. Returns the length of the resulting string, which
 * is always less than `size`. `size` must not be 0. */
size_t text_format(char *to, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Copies a message. If the message is too long, "[...]" replaces a part of its middle, because the remedy comes last.
 * `size` must be at least 32. Returns `to`. */
char *text_abridge(char *to, size_t size, const char *message);
/* Formats a message, and copies it with text_abridge(). */
char *text_abridge_vformat(char *to, size_t size, const char *format, va_list args)
        __attribute__((format(printf, 3, 0)));
/* Removes an incomplete UTF-8 character from the end of a string that was truncated at a byte limit. */
void text_trim_partial_utf8(char *text);

/* Sanitizes untrusted text in place, and returns `text`. The string never grows. Each invalid UTF-8 byte
 * becomes '?', as do control characters and bidirectional formatting characters (U+202A to U+202E, U+2066 to
 * U+2069). Line breaks and tabs become spaces. */
char *text_sanitize(char *text);
/* Returns true if text_sanitize() would not change the string. Use this function for input that must be
 * rejected instead of altered. */
bool text_is_sanitized(const char *text);
/* Prints the string as text_sanitize() would sanitize it. Use this function for the output of other
 * programs. */
void text_print_sanitized(FILE *to, const char *text);

/* Returns true if a comma-separated list such as "rw,noatime" contains `word`. */
bool text_list_contains(const char *list, const char *word);
/* Returns true if a list of words that are separated by spaces contains `word`. */
bool text_has_word(const char *words, const char *word);

/* Returns true if the string is a valid name for a node, group, cluster or resource. A name consists of
 * letters, digits, '.', '_' and '-', and begins with a letter or digit. */
bool text_is_valid_name(const char *text);

/* Returns the 32-bit FNV-1a hash of a name, which identifies the name in network messages. The hash is stable
 * across machines and releases. */
uint32_t text_hash(const char *text);
