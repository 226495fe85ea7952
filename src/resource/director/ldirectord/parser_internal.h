/* Internal declarations of the ldirectord.cf parser, shared by these files:
 *
 * parser.c     lines and sections, and the defaults that are applied at the end of the file
 * keywords.c           the table of keywords, and the parsers for their values
 * service_keywords.c   keywords that have their own syntax and occur only in a service's section */
#pragma once

#include "resource/director/ldirectord/parse_address.h"

/* Flags for where a keyword is allowed: globally, or in a service's section. */
#define SCOPE_GLOBAL  1U
#define SCOPE_SERVICE 2U

/* The syntax of a keyword's value. SYNTAX_OBSOLETE marks an obsolete keyword that is always rejected. */
enum value_syntax {
        SYNTAX_NUMBER,          /* the first run of digits in the value */
        SYNTAX_POSITIVE_NUMBER, /* like SYNTAX_NUMBER, but not 0 */
        SYNTAX_YES_NO,          /* exactly "yes" or "no" */
        SYNTAX_QUOTED,
        SYNTAX_QUOTED_OR_EMPTY, /* "" clears the setting */
        SYNTAX_MAYBE_QUOTED,
        SYNTAX_TEXT,
        SYNTAX_TEXT_OR_EMPTY,
        SYNTAX_CUSTOM, /* special syntax; see parse_custom_syntax() */
        SYNTAX_OBSOLETE,
};

struct ldirectord_keyword {
        const char *name;
        unsigned scope;
        enum value_syntax syntax;
        size_t global_offset;  /* offset of the field in struct ldirectord_file */
        size_t service_offset; /* offset of the field in struct ldirectord_service */
};

extern const struct ldirectord_keyword ldirectord_keywords[];
extern const size_t ldirectord_keyword_count;

struct ldirectord_parser {
        struct ldirectord_file *file;
        size_t capacity;           /* capacity of file->service */
        struct seen_service *seen; /* hash table that detects duplicate services */
        const struct ldirectord_callbacks *lookup;
        /* The service whose `virtual` section is being parsed, or NULL outside a section. */
        struct ldirectord_service *service;
        /* The port of the current `virtual` section, still unparsed. A port name can be resolved only once
         * the protocol is known. */
        char port[32];
        /* The `fallback` value of the current `virtual` section, still unparsed, because a port name in it
         * can be resolved only once the protocol is known. */
        char *fallback;
        int fallback_line;
        int line;
        bool trailing_space; /* the current line had trailing whitespace */
        bool seen_crlf;      /* a line ending in CRLF has been seen */
        struct ldirectord_error *error;
};

/* Records an error for the current line. Returns -EINVAL. */
int ldirectord_set_error(struct ldirectord_parser *parser, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
void ldirectord_warn(const struct ldirectord_parser *parser, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
/* Parses the `fallback` value of the current `virtual` section, once the section's protocol is known. Returns
 * 0, or -EINVAL with `parser->error` set. */
int ldirectord_resolve_fallback(struct ldirectord_parser *parser);
/* Parses the value of keyword `keyword` into the current `virtual` section, or into the global settings if no
 * section is open. Returns 0, -EINVAL with `parser->error` set, or -ENOMEM. */
int ldirectord_parse_value(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword,
                           const char *value);
int ldirectord_parse_service_value(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword,
                                   const char *value);
/* Checks that the keyword matches the section's IP version: `real6` and `fallback6` belong in a `virtual6`
 * section, `real` and `fallback` in a `virtual` section. Returns 0, or -EINVAL with `parser->error` set. */
int ldirectord_validate_family(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword);
/* If `value` starts with '"', finds the text between that quote and the last '"'. Returns false if the value
 * is not quoted. */
bool ldirectord_unquote(const char *value, const char **ret_text, size_t *ret_n);
/* Replaces `*field` with a copy of the first `n` bytes of `text`. Returns 0 or -ENOMEM. */
int ldirectord_set_string(char **field, const char *text, size_t n);
/* Returns the context for parsing an address on the current line. `why` is a buffer of LDIRECTORD_ERROR_SIZE
 * bytes for the error message. */
struct ldirectord_address_context ldirectord_get_address_context(const struct ldirectord_parser *parser,
                                                                 char *why);
