/* Perl-compatible regular expressions (PCRE2) for health checks. Matching is limited in steps and memory, so
 * that one expression cannot stall the checker. */
#pragma once

#include <stddef.h>

/* The prefix that marks a check's `expect` setting as a Perl expression. Without the prefix, the setting is a
 * POSIX extended expression (regex(7)). */
#define PERL_REGEX_PREFIX "(*PERL)"
/* The prefix for a Perl expression that matches bytes instead of UTF-8 characters, as expressions in
 * ldirectord's configuration files do. */
#define PERL_REGEX_BYTES_PREFIX PERL_REGEX_PREFIX "(*BYTES)"

struct perl_regex;

bool perl_regex_has_prefix(const char *expect);
/* Returns the expression without its prefixes, for display. */
const char *perl_regex_strip_prefix(const char *expect);
/* Compiles an expression that begins with PERL_REGEX_PREFIX. Returns NULL and writes an error message to
 * `why` if the expression is invalid. */
struct perl_regex *perl_regex_compile(const char *expect, char *why, size_t why_size);
void perl_regex_free(struct perl_regex *p);
/* Returns true if the `n` bytes contain a match. An attempt that exceeds the step or memory limit counts as
 * no match. */
bool perl_regex_matches(const struct perl_regex *p, const char *bytes, size_t n);
