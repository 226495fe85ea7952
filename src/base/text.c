/* Copies, truncates, sanitizes and validates UTF-8 strings. */
#include "base/text.h"

#include <assert.h>
#include <ctype.h>
#include <stdarg.h>
#include <string.h>

/* Returns the length of the UTF-8 character that begins with the byte `first`, or 0 if no character begins
 * with that byte. */
static size_t utf8_sequence_length(unsigned char first)
{
        if (first < 0x80)
                return 1;
        if (first >= 0xc2 && first <= 0xdf)
                return 2;
        if (first >= 0xe0 && first <= 0xef)
                return 3;
        return first >= 0xf0 && first <= 0xf4 ? 4 : 0;
}

/* Returns the length of the character at `s`, or 0 if it is not valid UTF-8 (RFC 3629, section 4). */
static size_t valid_utf8_length(const unsigned char *s)
{
        size_t n = utf8_sequence_length(s[0]);

        for (size_t i = 1; i < n; i++)
                if ((s[i] & 0xc0) != 0x80) /* The terminating NUL also fails this test. */
                        return 0;
        bool wrong = (s[0] == 0xe0 && s[1] < 0xa0) || (s[0] == 0xed && s[1] > 0x9f) ||
                     (s[0] == 0xf0 && s[1] < 0x90) || (s[0] == 0xf4 && s[1] > 0x8f);
        return wrong ? 0 : n;
}

/* Returns the replacement for the character of `n` bytes at `s`, or '\0' if the character is safe. `n` is 0
 * for an invalid byte. */
static char replacement_char(const unsigned char *s, size_t n)
{
        if (n == 0)
                return '?';
        if (n == 1) {
                if (s[0] >= ' ' && s[0] != 0x7f)
                        return '\0';
                return s[0] == '\n' || s[0] == '\r' || s[0] == '\t' ? ' ' : '?';
        }
        if (s[0] == 0xc2 && s[1] < 0xa0)
                return '?'; /* The control characters U+0080 to U+009F. */
        if (s[0] != 0xe2)
                return '\0';
        if (s[1] == 0x80 && (s[2] == 0xa8 || s[2] == 0xa9))
                return ' '; /* The line and paragraph separators U+2028 and U+2029. */
        return (s[1] == 0x80 && s[2] >= 0xaa && s[2] <= 0xae) ||
                               (s[1] == 0x81 && s[2] >= 0xa6 && s[2] <= 0xa9)
                       ? '?'
                       : '\0';
}

void text_trim_partial_utf8(char *text)
{
        size_t n = strlen(text);

        for (size_t k = 1; k <= 3 && k <= n; k++) {
                unsigned char c = (unsigned char)text[n - k];

                if ((c & 0xc0) == 0x80)
                        continue;
                if (utf8_sequence_length(c) > k)
                        text[n - k] = '\0';
                return;
        }
}

bool text_copy(char *to, size_t size, const char *from)
{
        size_t n = strnlen(from, size);
        bool whole = n < size;

        if (!whole)
                n = size - 1;
        memcpy(to, from, n);
        to[n] = '\0';
        if (!whole)
                text_trim_partial_utf8(to);
        return whole;
}

size_t text_format(char *to, size_t size, const char *format, ...)
{
        va_list args;

        assert(size > 0);
        va_start(args, format);
        int n = vsnprintf(to, size, format, args);
        va_end(args);
        assert(n >= 0);
        if ((size_t)n < size)
                return (size_t)n;
        text_trim_partial_utf8(to);
        return strlen(to);
}

/* Returns the first clause that begins after `from`, or else the first word or character. */
static const char *find_tail(const char *from)
{
        for (const char *at = from; (at = strpbrk(at, ";.")); at++)
                if (at[1] == ' ')
                        return at + 2;
        if (strchr(from, ' '))
                return strchr(from, ' ') + 1;
        while ((*from & 0xc0) == 0x80)
                from++;
        return from;
}

/* A command that is cut off could do something else. */
static void drop_open_quotation(char *text)
{
        char *quote = strrchr(text, '\'');

        if (quote && quote > text && quote[-1] == ' ')
                quote[-1] = '\0';
}

char *text_abridge(char *to, size_t size, const char *message)
{
        static const char gap[] = " [...] ";

        assert(size >= 32);
        if (text_copy(to, size, message))
                return to;
        const char *tail = find_tail(message + strlen(message) - size / 4 * 3);
        text_copy(to, size - strlen(gap) - strlen(tail), message);
        drop_open_quotation(to);
        text_format(to + strlen(to), size - strlen(to), "%s%s", gap, tail);
        return to;
}

char *text_abridge_vformat(char *to, size_t size, const char *format, va_list args)
{
        char message[8192];

        vsnprintf(message, sizeof(message), format, args);
        text_trim_partial_utf8(message);
        return text_abridge(to, size, message);
}

char *text_sanitize(char *text)
{
        const unsigned char *from = (const unsigned char *)text;
        char *to = text;

        while (*from) {
                size_t n = valid_utf8_length(from);
                char other = replacement_char(from, n);

                if (n == 0)
                        n = 1;
                if (other != '\0') {
                        *to++ = other;
                } else {
                        memmove(to, from, n);
                        to += n;
                }
                from += n;
        }
        *to = '\0';
        return text;
}

bool text_is_sanitized(const char *text)
{
        const unsigned char *at = (const unsigned char *)text;

        while (*at) {
                size_t n = valid_utf8_length(at);

                if (replacement_char(at, n) != '\0')
                        return false;
                at += n;
        }
        return true;
}

void text_print_sanitized(FILE *to, const char *text)
{
        const unsigned char *at = (const unsigned char *)text;

        while (*at) {
                size_t n = valid_utf8_length(at);
                char other = replacement_char(at, n);

                if (n == 0)
                        n = 1;
                if (other != '\0')
                        fputc(other, to);
                else
                        fwrite(at, 1, n, to);
                at += n;
        }
}

bool text_list_contains(const char *list, const char *word)
{
        size_t n = strlen(word);

        for (const char *at = list; *at; at += strcspn(at, ","), at += *at == ',')
                if (strncmp(at, word, n) == 0 && (at[n] == ',' || at[n] == '\0'))
                        return true;
        return false;
}

bool text_has_word(const char *words, const char *word)
{
        size_t n = strlen(word);

        for (const char *at = words; n && (at = strstr(at, word)); at += n)
                if ((at == words || at[-1] == ' ') && (at[n] == '\0' || at[n] == ' '))
                        return true;
        return false;
}

bool text_is_valid_name(const char *text)
{
        if (!isalnum((unsigned char)text[0]))
                return false;
        for (; *text; text++)
                if (!isalnum((unsigned char)*text) && !strchr("._-", *text))
                        return false;
        return true;
}

uint32_t text_hash(const char *text)
{
        uint32_t hash = 2166136261u;

        for (; *text; text++)
                hash = (hash ^ (uint8_t)*text) * 16777619u;
        return hash;
}
