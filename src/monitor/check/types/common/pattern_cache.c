/* An LRU cache of compiled regular expressions for the checks in haven-checker. */
#include "monitor/check/types/common/pattern_cache.h"

#include "base/perl_regex.h"

#include <locale.h>
#include <regex.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define PATTERNS_MAX 64
#define FLAGS        (REG_EXTENDED | REG_NEWLINE)

/* The cache. Each entry holds one pattern in up to two compiled forms. A pattern is first matched against the
 * raw bytes, which is cheapest and also works for binary protocols. Only if that fails is the pattern matched
 * against the text as UTF-8, with CRLF converted to LF. */
static struct compiled {
        char *text;        /* The pattern, or NULL if the entry is free. */
        struct perl *perl; /* Set for a Perl pattern, which uses neither regex_t below. */
        regex_t bytes;
        regex_t letters; /* The pattern compiled for UTF-8. */
        enum { NOT_YET, NEVER, READY } has_letters;
        uint64_t used; /* Value of `uses` at the last use. */
} compiled[PATTERNS_MAX];
static uint64_t uses;
static locale_t utf8; /* 0 if not created yet or not available. */

static void compiled_free(struct compiled *c)
{
        if (c->text == NULL)
                return;
        if (c->perl != NULL)
                perl_free(c->perl);
        else
                regfree(&c->bytes);
        if (c->has_letters == READY)
                regfree(&c->letters);
        free(c->text);
        *c = (struct compiled){0};
}

/* Returns the cache entry for a pattern. If there is none, compiles the pattern into the least recently used
 * entry. Returns NULL on error. */
static struct compiled *find(const char *text)
{
        struct compiled *oldest = &compiled[0];
        char why[160];

        for (size_t i = 0; i < PATTERNS_MAX; i++) {
                if (compiled[i].text != NULL && strcmp(compiled[i].text, text) == 0)
                        return &compiled[i];
                if (compiled[i].used < oldest->used)
                        oldest = &compiled[i];
        }
        compiled_free(oldest);
        oldest->text = strdup(text);
        if (oldest->text == NULL)
                return NULL;
        if (perl_is(text))
                oldest->perl = perl_new(text, why, sizeof(why));
        if (perl_is(text) ? oldest->perl != NULL : regcomp(&oldest->bytes, text, FLAGS) == 0)
                return oldest;
        free(oldest->text);
        oldest->text = NULL;
        return NULL;
}

static bool run(const regex_t *regex, const char *text, size_t n)
{
        regmatch_t part = {.rm_so = 0, .rm_eo = (regoff_t)n};

        return regexec(regex, text, 1, &part, REG_STARTEND) == 0;
}

/* Matches as UTF-8. Both regcomp() and regexec() take the encoding from the thread's locale. */
static bool run_letters(struct compiled *c, const char *text, size_t n)
{
        locale_t before;
        bool matches;

        if (utf8 == (locale_t)0)
                utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
        if (utf8 == (locale_t)0)
                return run(&c->bytes, text, n);
        before = uselocale(utf8);
        if (c->has_letters == NOT_YET)
                c->has_letters = regcomp(&c->letters, c->text, FLAGS) == 0 ? READY : NEVER;
        matches = c->has_letters == READY && run(&c->letters, text, n);
        uselocale(before);
        return matches;
}

/* Returns true if the text has neither multibyte characters nor CRLF, so that a second match as UTF-8 is
 * unnecessary. */
static bool is_plain(const char *text, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if ((unsigned char)text[i] >= 0x80 || (text[i] == '\r' && text[i + 1] == '\n'))
                        return false;
        return true;
}

static size_t drop_returns(char *to, const char *from, size_t n)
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
        struct compiled *c = find(pattern);
        bool matches;
        char *text;

        if (c == NULL)
                return false;
        c->used = ++uses;
        if (c->perl != NULL)
                return perl_matches(c->perl, bytes, n);
        if (run(&c->bytes, bytes, n))
                return true;
        if (is_plain(bytes, n))
                return false;
        text = malloc(n + 1);
        if (text == NULL)
                return false;
        matches = run_letters(c, text, drop_returns(text, bytes, n));
        free(text);
        return matches;
}

void pattern_forget(void)
{
        for (size_t i = 0; i < PATTERNS_MAX; i++)
                compiled_free(&compiled[i]);
        if (utf8 != (locale_t)0)
                freelocale(utf8);
        utf8 = (locale_t)0;
}
