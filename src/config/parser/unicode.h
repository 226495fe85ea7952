/* Decodes UTF-8 in configuration files, and detects characters that only look like a quote or a space.
 * Editors and web pages insert such characters automatically, and they are hard to see. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Decodes the first character into `ret_code`, and returns its length of 1 to 4 bytes. Returns 0 for invalid
 * UTF-8 and at the end of the string. */
size_t unicode_decode_utf8(const char *text, uint32_t *ret_code);

/* Buffer size for the description of a misleading character. */
#define CONFUSABLE_TEXT_SIZE 64
/* Returns true if the first character is invisible, or resembles a space, a quote or other punctuation of the
 * syntax. `ret_trap` then describes it, for example "'“' is a typographic quote". */
bool unicode_is_confusable(const char *text, char ret_trap[static CONFUSABLE_TEXT_SIZE]);
/* Like unicode_is_confusable(), but examines every character of `text`. */
bool unicode_has_confusable(const char *text, char ret_trap[static CONFUSABLE_TEXT_SIZE]);
