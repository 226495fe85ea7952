/* Recognizes numbers, prefixes, listed words and byte-order marks in text. */
#pragma once

#include <stdint.h>
#include <string.h>

/* Parse unsigned decimal numbers. The text must consist of digits only, without a sign or spaces. The
 * functions return false for any other text and for a number out of range, and then store nothing. */
bool number_parse(const char *text, uint64_t minimum, uint64_t maximum, uint64_t *ret_number);
bool number_parse_u32(const char *text, uint32_t *ret_number);
bool number_parse_u16(const char *text, uint16_t *ret_number);

bool text_starts_with(const char *text, const char *prefix);
bool text_ends_with(const char *text, const char *suffix);
/* Returns the rest of `text` if it begins with `prefix`, and otherwise NULL. */
const char *text_skip_prefix(const char *text, const char *prefix);

/* Returns the index of `text` among the `count` entries of `names`, or -1. NULL entries are skipped. */
int text_index(const char *text, const char *const *names, size_t count);
/* Searches a NULL-terminated list. `list` may be NULL. */
bool text_is_listed(const char *text, char *const *list);
bool text_is_listed_nocase(const char *text, char *const *list);

/* Returns true if `text` equals one of the following arguments. */
#define TEXT_IS_ONE_OF(text, ...)        text_is_listed(text, (char *[]){__VA_ARGS__, nullptr})
#define TEXT_IS_ONE_OF_NOCASE(text, ...) text_is_listed_nocase(text, (char *[]){__VA_ARGS__, nullptr})

/* Returns the size of the UTF-8 byte-order mark at the start of the string, or 0 if there is none. Editors
 * on Windows write such a mark. */
static inline size_t encoding_bom_size(const char *text)
{
        return strncmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

/* Returns true if the `n` bytes begin with a UTF-16 byte-order mark. */
static inline bool encoding_is_utf16(const char *text, size_t n)
{
        return n >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0);
}
