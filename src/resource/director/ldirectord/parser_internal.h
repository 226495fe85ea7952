/* Internal declarations of the ldirectord.cf parser, shared by these files:
 *
 * parser.c     lines and sections, and the defaults that are applied at the end of the file
 * keywords.c           the table of keywords, and the parsers for their values
 * service_keywords.c   keywords that have their own syntax and occur only in a service's section */
#pragma once

#include "resource/director/ldirectord/parse_address.h"

/* Flags for where a keyword is allowed: globally, or in a service's section. */
#define FILE_WIDE  1U
#define IN_SERVICE 2U

/* The syntax of a keyword's value. FORM_WRONG marks an obsolete keyword that is always rejected. */
enum form {
        FORM_NUMBER,   /* the first run of digits in the value */
        FORM_POSITIVE, /* like FORM_NUMBER, but not 0 */
        FORM_YES,      /* exactly "yes" or "no" */
        FORM_QUOTED,
        FORM_QUOTED_OR_EMPTY, /* "" clears the setting */
        FORM_MAYBE_QUOTED,
        FORM_TEXT,
        FORM_TEXT_OR_EMPTY,
        FORM_OWN, /* special syntax; see take_own() */
        FORM_WRONG,
};

struct word {
        const char *name;
        unsigned where;
        enum form form;
        size_t in_file;    /* offset of the field in struct ldirectord_file */
        size_t in_service; /* offset of the field in struct ldirectord_service */
};

extern const struct word ldirectord_words[];
extern const size_t ldirectord_word_count;

struct reading {
        struct ldirectord_file *file;
        size_t room;  /* capacity of file->service */
        size_t *slot; /* hash table of services by key; holds index + 1, or 0 if empty */
        size_t slots; /* size of `slot`, a power of two */
        const struct ldirectord_lookup *lookup;
        struct ldirectord_service *service; /* the open section, or NULL */
        /* The open section's port as written. A port name can be resolved only once the protocol is known. */
        char port[32];
        char *fallback; /* the open section's fallback as written, for the same reason */
        int fallback_line;
        int line;
        bool blank_behind; /* the current line had trailing whitespace */
        bool returns;      /* a line ending in CRLF has been seen */
        struct ldirectord_mistake *mistake;
};

/* Records an error for the current line. Returns -EINVAL. */
int ldirectord_wrong(struct reading *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
void ldirectord_warn(const struct reading *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Parses the fallback of the open section, once the section's protocol is known. Returns 0, or -EINVAL with
 * `r->mistake` set. */
int ldirectord_end_fallback(struct reading *r);
/* Parses the value of keyword `w` into the open section, or into the global settings if no section is open.
 * Returns 0, -EINVAL with `r->mistake` set, or -ENOMEM. */
int ldirectord_take(struct reading *r, const struct word *w, const char *value);
int ldirectord_take_in_section(struct reading *r, const struct word *w, const char *value);
/* Checks that the keyword ends in "6" in a virtual6 section, and does not in a virtual section. Returns 0, or
 * -EINVAL with `r->mistake` set. */
int ldirectord_right_family(struct reading *r, const struct word *w);
/* If `value` starts with '"', finds the text between that quote and the last '"'. Returns false if the value
 * is not quoted. */
bool ldirectord_in_quotes(const char *value, const char **ret_text, size_t *ret_n);
/* Replaces `*field` with a copy of the first `n` bytes of `text`. Returns 0 or -ENOMEM. */
int ldirectord_keep(char **field, const char *text, size_t n);
/* Returns the context for parsing an address on the current line. `why` is a buffer of WHY_SIZE bytes for the
 * error message. */
struct ldirectord_place ldirectord_place_of(const struct reading *r, char *why);
