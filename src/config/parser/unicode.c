/* A UTF-8 decoder, and the table of characters that are misleading in a configuration file. */
#include "config/parser/unicode.h"

#include "base/text.h"

#include <stdio.h>

size_t unicode_decode_utf8(const char *text, uint32_t *ret_code)
{
        /* The smallest code point for each sequence length, for rejecting overlong encodings. */
        static const uint32_t minimum[] = {0, 0, 0x80, 0x800, 0x10000};
        const uint8_t *b = (const uint8_t *)text;
        size_t n = b[0] >= 0xf0 ? 4 : b[0] >= 0xe0 ? 3 : b[0] >= 0xc0 ? 2 : 1;
        uint32_t code = n == 1 ? b[0] : b[0] & (0x7fU >> n);

        if (b[0] == 0 || (b[0] >= 0x80 && b[0] < 0xc0) || b[0] > 0xf4)
                return 0;
        for (size_t i = 1; i < n; i++) {
                if ((b[i] & 0xc0) != 0x80)
                        return 0;
                code = code << 6 | (b[i] & 0x3f);
        }
        if (code < minimum[n] || code > 0x10ffff || (code >= 0xd800 && code < 0xe000))
                return 0;
        *ret_code = code;
        return n;
}

bool unicode_is_confusable(const char *text, char ret_trap[static CONFUSABLE_TEXT_SIZE])
{
        static const struct {
                uint32_t from, to;
                const char *what;
                bool is_seen;
        } traps[] = {
                {0x80, 0x9f, "a control character", false},
                {0xa0, 0xa0, "a non-ASCII space", false},
                {0xab, 0xab, "a typographic quote", true},
                {0xad, 0xad, "an invisible soft hyphen", false},
                {0xbb, 0xbb, "a typographic quote", true},
                {0x1680, 0x1680, "a non-ASCII space", false},
                {0x180e, 0x180e, "an invisible character", false},
                {0x2000, 0x200a, "a non-ASCII space", false},
                {0x200b, 0x200f, "an invisible character", false},
                {0x2018, 0x201f, "a typographic quote", true},
                {0x2028, 0x202e, "an invisible character", false},
                {0x202f, 0x202f, "a non-ASCII space", false},
                {0x2039, 0x203a, "a typographic quote", true},
                {0x205f, 0x205f, "a non-ASCII space", false},
                {0x2060, 0x206f, "an invisible character", false},
                {0x3000, 0x3000, "a non-ASCII space", false},
                {0xfeff, 0xfeff, "an invisible character", false},
                {0xff02, 0xff02, "a typographic quote", true},
                {0xff07, 0xff07, "a typographic quote", true},
                {0xff1d, 0xff1d, "a full-width equals sign", true},
                {0xff5b, 0xff5b, "a full-width brace", true},
                {0xff5d, 0xff5d, "a full-width brace", true},
        };
        uint32_t code = 0;
        size_t n = (uint8_t)text[0] < 0x80 ? 0 : unicode_decode_utf8(text, &code), i = 0;

        while (n && i < ARRAY_SIZE(traps) && (code < traps[i].from || code > traps[i].to))
                i++;
        if (n == 0 || i == ARRAY_SIZE(traps))
                return false;
        if (traps[i].is_seen)
                snprintf(ret_trap, CONFUSABLE_TEXT_SIZE, "'%.*s' is %s", (int)n, text, traps[i].what);
        else
                snprintf(ret_trap, CONFUSABLE_TEXT_SIZE, "U+%04X is %s", (unsigned)code, traps[i].what);
        return true;
}

bool unicode_has_confusable(const char *text, char ret_trap[static CONFUSABLE_TEXT_SIZE])
{
        while (*text && !unicode_is_confusable(text, ret_trap))
                text++;
        return *text != '\0';
}
