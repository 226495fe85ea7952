/* An LRU cache of compiled regular expressions for the checks in haven-checker. */
#include "monitor/check/types/common/pattern_cache.h"

#include "base/perl_regex.h"

#include <locale.h>
#include <regex.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define PATTERNS_MAX  64
#define REGCOMP_FLAGS (REG_EXTENDED | REG_NEWLINE)

/* The cache. Each entry holds one pattern in up to two compiled forms. A pattern is first matched against the
 * raw bytes, which is cheapest and also works for binary protocols. Only if that fails is the pattern matched
 * against the text as UTF-8, with CRLF converted to LF. */
static struct compiled_pattern {
        char *text;              /* The pattern, or NULL if the entry is free. */
        struct perl_regex *perl; /* Set for a Perl pattern, which uses neither regex_t below. */
        regex_t byte_regex;
        regex_t utf8_regex; /* The pattern compiled for UTF-8. */
        enum { UTF8_NOT_COMPILED, UTF8_COMPILE_FAILED, UTF8_COMPILED } utf8_state;
        uint64_t last_used; /* Value of `lru_clock` at the last use. */
} pattern_cache[PATTERNS_MAX];
static uint64_t lru_clock;
static locale_t utf8_locale; /* 0 if not created yet or not available. */

static void free_compiled_pattern(struct compiled_pattern *c)
{
        if (c->text == nullptr)
                return;
        if (c->perl != nullptr)
                perl_regex_free(c->perl);
        else
                regfree(&c->byte_regex);
        if (c->utf8_state == UTF8_COMPILED)
                regfree(&c->utf8_regex);
        free(c->text);
        *c = (struct compiled_pattern){0};
}

/* Returns the cache entry for a pattern. If there is none, compiles the pattern into the least recently used
 * entry. Returns NULL on error. */
static struct compiled_pattern *find_or_compile_pattern(const char *text)
{
        struct compiled_pattern *oldest = &pattern_cache[0];
        char why[160];

        for (size_t i = 0; i < PATTERNS_MAX; i++) {
                if (pattern_cache[i].text != nullptr && strcmp(pattern_cache[i].text, text) == 0)
                        return &pattern_cache[i];
                if (pattern_cache[i].last_used < oldest->last_used)
                        oldest = &pattern_cache[i];
        }
        free_compiled_pattern(oldest);
        oldest->text = strdup(text);
        if (oldest->text == nullptr)
                return nullptr;
        if (perl_regex_has_prefix(text))
                oldest->perl = perl_regex_compile(text, why, sizeof(why));
        if (perl_regex_has_prefix(text) ? oldest->perl != nullptr
                                        : regcomp(&oldest->byte_regex, text, REGCOMP_FLAGS) == 0)
                return oldest;
        free(oldest->text);
        oldest->text = nullptr;
        return nullptr;
}

static bool match_regex(const regex_t *regex, const char *text, size_t n)
{
        regmatch_t part = {.rm_so = 0, .rm_eo = (regoff_t)n};

        return regexec(regex, text, 1, &part, REG_STARTEND) == 0;
}

/* Matches the pattern against `text` as UTF-8. The thread's locale is switched temporarily, because regcomp()
 * and regexec() take the encoding from it. */
static bool match_as_utf8(struct compiled_pattern *c, const char *text, size_t n)
{
        locale_t before;
        bool matches;

        if (utf8_locale == (locale_t)0)
                utf8_locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
        if (utf8_locale == (locale_t)0)
                return match_regex(&c->byte_regex, text, n);
        before = uselocale(utf8_locale);
        if (c->utf8_state == UTF8_NOT_COMPILED)
                c->utf8_state = regcomp(&c->utf8_regex, c->text, REGCOMP_FLAGS) == 0 ? UTF8_COMPILED
                                                                                     : UTF8_COMPILE_FAILED;
        matches = c->utf8_state == UTF8_COMPILED && match_regex(&c->utf8_regex, text, n);
        uselocale(before);
        return matches;
}

/* Returns true if the text has neither multibyte characters nor CRLF. If a pattern does not match such a text
 * byte by byte, there is no need to try again as UTF-8. */
static bool is_ascii_without_crlf(const char *text, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if ((unsigned char)text[i] >= 0x80 || (text[i] == '\r' && text[i + 1] == '\n'))
                        return false;
        return true;
}

static size_t convert_crlf_to_lf(char *to, const char *from, size_t n)
{
        size_t kept = 0;

        for (size_t i = 0; i < n; i++)
                if (from[i] != '\r' || from[i + 1] != '\n')
                        to[kept++] = from[i];
        to[kept] = '\0';
        return kept;
}

bool pattern_matches(const char *pattern, const char *bytes, size_t n)
{
        struct compiled_pattern *c = find_or_compile_pattern(pattern);
        bool matches;
        char *text;

        if (c == nullptr)
                return false;
        c->last_used = ++lru_clock;
        if (c->perl != nullptr)
                return perl_regex_matches(c->perl, bytes, n);
        if (match_regex(&c->byte_regex, bytes, n))
                return true;
        if (is_ascii_without_crlf(bytes, n))
                return false;
        text = malloc(n + 1);
        if (text == nullptr)
                return false;
        matches = match_as_utf8(c, text, convert_crlf_to_lf(text, bytes, n));
        free(text);
        return matches;
}

void pattern_clear_cache(void)
{
        for (size_t i = 0; i < PATTERNS_MAX; i++)
                free_compiled_pattern(&pattern_cache[i]);
        if (utf8_locale != (locale_t)0)
                freelocale(utf8_locale);
        utf8_locale = (locale_t)0;
}
