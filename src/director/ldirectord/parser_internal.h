/* Internal declarations of the ldirectord.cf parser, shared by these files:
 *
 * parser.c          lines and sections, and the defaults that are applied at the end of the file
 * keywords.c        the table of keywords, and the parsers for their values
 * parse_address.c   the values that contain an address: `virtual`, `real` and `fallback` */
#pragma once

#include "director/ldirectord/parser.h"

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
        SYNTAX_REAL_SERVER,
        SYNTAX_FALLBACK,
        SYNTAX_CUSTOM, /* the keyword has its own `parse` function */
        SYNTAX_OBSOLETE,
};

struct ldirectord_parser;

struct ldirectord_keyword {
        const char *name;
        unsigned scope;
        enum value_syntax syntax;
        size_t global_offset;  /* offset of the field in struct ldirectord_file */
        size_t service_offset; /* offset of the field in struct ldirectord_service */
        int (*parse)(struct ldirectord_parser *parser, const char *value);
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
/* Parses the value of keyword `keyword` into the current `virtual` section, or into the global settings if no
 * section is open. Returns 0, -EINVAL with `parser->error` set, or -ENOMEM. */
int ldirectord_parse_value(struct ldirectord_parser *parser, const struct ldirectord_keyword *keyword,
                           const char *value);
/* Replaces `*field` with a copy of the first `n` bytes of `text`. Returns 0 or -ENOMEM. */
int ldirectord_set_string(char **field, const char *text, size_t n);

/* The functions of parse_address.c that return int return 0, or -EINVAL with `at->parser->error` set. */
struct ldirectord_address_context {
        const struct ldirectord_parser *parser;
        sa_family_t family;
        uint8_t protocol; /* protocol for resolving port names; 0 for any */
};

/* Parses "ADDR:PORT", "HOST:PORT" or "MARK". The port is returned as a string, because a port name can be
 * resolved only once the protocol is known. */
int ldirectord_parse_virtual(const struct ldirectord_address_context *at, const char *text, struct ip *ret_ip,
                             char ret_port[static 32], uint32_t *ret_mark);
/* Parses a port number or a service name. */
int ldirectord_parse_port(const struct ldirectord_address_context *at, const char *text, uint16_t *ret_port);
/* Parses ADDR[->ADDR2][:PORT] METHOD [WEIGHT] ["REQUEST", "RECEIVE"] [l:N] [u:N]. Can also return -ENOMEM. */
int ldirectord_parse_real_server(const struct ldirectord_address_context *at, const char *text,
                                 struct ldirectord_server *ret_server);
/* Parses HOST[:PORT] [METHOD]. */
int ldirectord_parse_fallback(const struct ldirectord_address_context *at, const char *text,
                              struct config_real_server *ret_real);
/* Returns an allocated copy of the request, with a leading '/' added if it has none. Returns NULL if out of
 * memory. */
char *ldirectord_normalize_request(const char *text, size_t n);
