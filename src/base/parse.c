/* Parses numbers, and compares strings with prefixes, suffixes and lists. */
#include "base/parse.h"

#include <stdckdint.h>

/* strtoull() is not used, because it accepts spaces and signs. */
bool number_parse(const char *text, uint64_t minimum, uint64_t maximum, uint64_t *ret_number)
{
        uint64_t n = 0;

        do {
                if (*text < '0' || *text > '9' || ckd_mul(&n, n, 10) || ckd_add(&n, n, *text - '0'))
                        return false;
        } while (*++text);
        if (n < minimum || n > maximum)
                return false;
        *ret_number = n;
        return true;
}

bool number_parse_u32(const char *text, uint32_t *ret_number)
{
        uint64_t n;

        if (!number_parse(text, 0, UINT32_MAX, &n))
                return false;
        *ret_number = (uint32_t)n;
        return true;
}

bool number_parse_u16(const char *text, uint16_t *ret_number)
{
        uint64_t n;

        if (!number_parse(text, 0, UINT16_MAX, &n))
                return false;
        *ret_number = (uint16_t)n;
        return true;
}

bool text_starts_with(const char *text, const char *prefix)
{
        return strncmp(text, prefix, strlen(prefix)) == 0;
}

bool text_ends_with(const char *text, const char *suffix)
{
        size_t n = strlen(text), m = strlen(suffix);

        return n >= m && strcmp(text + n - m, suffix) == 0;
}

const char *text_skip_prefix(const char *text, const char *prefix)
{
        return text_starts_with(text, prefix) ? text + strlen(prefix) : nullptr;
}

int text_index(const char *text, const char *const *names, size_t count)
{
        for (size_t i = 0; i < count; i++)
                if (names[i] && strcmp(names[i], text) == 0)
                        return (int)i;
        return -1;
}

bool text_is_listed(const char *text, char *const *list)
{
        for (; list && *list; list++)
                if (strcmp(*list, text) == 0)
                        return true;
        return false;
}

bool text_is_listed_nocase(const char *text, char *const *list)
{
        for (; list && *list; list++)
                if (strcasecmp(*list, text) == 0)
                        return true;
        return false;
}
