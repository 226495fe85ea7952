/* Compiles and matches Perl-compatible regular expressions with PCRE2, within fixed resource limits. */
#include "base/perl_regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include <assert.h>
#include <stdio.h>
#include <string.h>

/* The maximum number of matching steps (PCRE2's match limit). The limit is enough to search a web page of one
 * megabyte, but stops excessive backtracking after some tens of milliseconds. */
#define MATCH_STEPS_MAX 2000000
#define HEAP_LIMIT_KIB  65536 /* The maximum heap memory for one match, in KiB. */

/* Returns the compiled PCRE2 pattern of `p`. `struct perl_regex` is never defined: a `struct perl_regex *` is
 * PCRE2's own pointer, cast to an opaque type. */
static pcre2_code *to_pcre2_code(const struct perl_regex *p)
{
        return (pcre2_code *)(void *)p;
}

bool perl_regex_has_prefix(const char *expect)
{
        return strncmp(expect, PERL_REGEX_PREFIX, strlen(PERL_REGEX_PREFIX)) == 0;
}

static bool is_byte_pattern(const char *expect)
{
        return strncmp(expect, PERL_REGEX_BYTES_PREFIX, strlen(PERL_REGEX_BYTES_PREFIX)) == 0;
}

const char *perl_regex_strip_prefix(const char *expect)
{
        return is_byte_pattern(expect)         ? expect + strlen(PERL_REGEX_BYTES_PREFIX)
               : perl_regex_has_prefix(expect) ? expect + strlen(PERL_REGEX_PREFIX)
                                               : expect;
}

struct perl_regex *perl_regex_compile(const char *expect, char *why, size_t why_size)
{
        pcre2_compile_context *context = pcre2_compile_context_create(nullptr);
        PCRE2_UCHAR text[160] = "";
        size_t at;
        int error;

        assert(perl_regex_has_prefix(expect));
        if (!context) {
                snprintf(why, why_size, "out of memory");
                return nullptr;
        }
        pcre2_set_newline(context, PCRE2_NEWLINE_LF);
        /* With these options, invalid UTF-8 in the searched text matches nothing, but the rest of the text is
         * still searched. */
        const uint32_t letters = PCRE2_UTF | PCRE2_UCP | PCRE2_MATCH_INVALID_UTF;
        pcre2_code *code =
                pcre2_compile((PCRE2_SPTR)perl_regex_strip_prefix(expect), PCRE2_ZERO_TERMINATED,
                              is_byte_pattern(expect) ? PCRE2_NEVER_UTF : letters, &error, &at, context);
        pcre2_compile_context_free(context);
        if (!code) {
                pcre2_get_error_message(error, text, sizeof(text));
                snprintf(why, why_size, "%s, at character %zu", (const char *)text, at + 1);
        }
        return (struct perl_regex *)(void *)code;
}

void perl_regex_free(struct perl_regex *p)
{
        pcre2_code_free(to_pcre2_code(p));
}

bool perl_regex_matches(const struct perl_regex *p, const char *bytes, size_t n)
{
        pcre2_match_context *context = pcre2_match_context_create(nullptr);
        pcre2_match_data *found = pcre2_match_data_create(1, nullptr);
        int r = PCRE2_ERROR_NOMEMORY;

        if (context && found) {
                pcre2_set_match_limit(context, MATCH_STEPS_MAX);
                pcre2_set_heap_limit(context, HEAP_LIMIT_KIB);
                r = pcre2_match(to_pcre2_code(p), (PCRE2_SPTR)bytes, n, 0, 0, found, context);
        }
        pcre2_match_data_free(found);
        pcre2_match_context_free(context);
        return r >= 0;
}
