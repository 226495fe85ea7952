/* The table of all configuration settings ("words"). Each row has a setting's type, limits, default and help
 * text.
 *
 * The rows drive parsing, validation, printing and comparison. A test checks them against haven.conf(5).
 *
 * Nodes that run different releases compare digests of their configurations. A setting that the first release
 * (0.1.0) did not have must therefore not affect the digest while it has its default value. To achieve this,
 * give a new row `.at_first = ""`, and write its `fallback` exactly as the value is printed. If the default
 * of an existing row changes, set `at_first` to the default as the first release printed it. */
#pragma once

#include "config/parser/syntax_tree.h"

/* Maximum number of settings per section. For "check", the settings of all check types count together. */
#define WORDS_MAX 96

struct word;

/* The object that a value is stored in, and the configuration that the value may refer to. */
struct target {
        void *object; /* The struct that the section fills. */
        const struct config *config;
};

/* A list of values as strings. */
struct texts {
        size_t count;
        char **text;
};

/* The functions that parse and print the values of one type. */
struct value_type {
        const char *name; /* Description for error messages, such as "a time". */
        /* Parses and stores one value. Returns 0, or -EINVAL with the reason and the remedy in `why`. */
        int (*set)(const struct word *w, const struct target *to, const char *text, char *why, size_t size);
        /* Appends the stored values to `to`. NULL if the setting has no field of its own and only sets
         * others. */
        void (*put)(const struct word *w, const struct target *from, struct texts *to);
        /* Frees and clears the stored value. May be NULL if the value is stored in the struct itself. */
        void (*drop)(const struct word *w, const struct target *of);
};

struct word {
        const char *section; /* For example "group", or "check tcp" for a setting of one type only. */
        const char *name;
        const struct value_type *type;
        bool list;
        bool repeatable; /* A list whose values may also be given on several lines. */
        bool required;
        bool is_host;               /* In a watch or pool, defaults to the host being checked. */
        size_t offset;              /* Offset of the field in the section's struct. */
        size_t count_offset;        /* Offset of the number of values in a list. */
        int64_t least, most;        /* Limits: microseconds, a number, or a string size including the NUL. */
        const char *const *choices; /* In the order of the enum; NULL-terminated. */
        /* The default in file syntax, or NULL. Text in <> describes a computed default. */
        const char *fallback;
        /* For the digest: the default as the first release printed it, or "" if that release lacked the
         * setting. NULL if the setting is unchanged since then. See the top of this file. */
        const char *at_first;
        const char *help;
};

/* Returns the i-th of all rows in printing order, or NULL past the end. */
const struct word *word_at(size_t i);
/* Iterates over the rows that word_is_of() matches for this section. Start with `*i` = 0. Returns NULL at the
 * end. */
const struct word *word_next(const char *section, const char *kind, size_t *i);

/* The settings of checks are a separate table, which haven-checker links without the others. */
extern const struct word check_words[];
extern const size_t check_words_count;
extern const struct word group_words[];
extern const size_t group_words_count;

extern const char *const exclusive_kinds[];
extern const char *const gate_wishes[];
extern const char *const alert_events[];
extern const char *const fence_actions[];
extern const char *const stop_failures[];
extern const char *const failure_actions[];
extern const char *const scheduler_flags[];
extern const char *const mail_tls[];

/* Stores the distinct setting names of all types of `section` in `found`, and returns their number. */
size_t words_of(const char *section, const char *found[static WORDS_MAX]);
/* Stores the keywords of the sections allowed inside `section`, and returns their number. "root" is the top
 * level. */
size_t sections_of(const char *section, const char *found[static WORDS_MAX]);
/* Returns the table's name for the section `word` inside `parent`. For example, a service in a watch differs
 * from a service in a group. */
const char *section_inside(const char *parent, const char *word);
/* Returns false for a section that has no name because it can occur only once. */
bool section_has_title(const char *section);
/* Returns true if the row applies to `section`, either to all of its types or to the type `kind`, which may
 * be NULL. */
bool word_is_of(const struct word *w, const char *section, const char *kind);
/* Returns the closest entry of `known` if `text` is probably a misspelling of it, otherwise NULL. */
const char *nearest(const char *text, const char *const *known, size_t count);

void texts_add(struct texts *t, const char *format, ...) __attribute__((format(printf, 2, 3)));
void texts_free(struct texts *t);
/* Returns the value in file syntax, such as "{a, b}" for a list, or NULL if there is none. The caller frees
 * the string. */
char *word_text(const struct word *w, const struct target *from);
/* Writes `text`, in quotes if the scanner would not read it as a single token. */
void quoted_print(const char *text, FILE *to);

/* Both functions append a copy of `text` to a NULL-terminated list of strings, which is NULL while empty.
 * They return 0, or -EINVAL with the reason in `why` if the list already has `most` entries. list_add_once()
 * also rejects a duplicate. */
int list_add(char ***list, const char *text, size_t most, char *why, size_t size);
int list_add_once(char ***list, const char *text, size_t most, char *why, size_t size);
void list_put(const struct word *w, const struct target *from, struct texts *to);

/* A pointer to the field of setting `w` in the target object. */
#define FIELD(type, w, to) ((type *)((char *)(to)->object + (w)->offset))

extern const struct value_type type_string, type_url, type_own_url, type_pattern, type_statuses, type_headers,
        type_answers, type_host, type_hostnames, type_bytes, type_penalty, type_file, type_line,
        type_interface, type_sip_uri, type_digest;                /* value/check.c */
extern const struct value_type type_command, type_environment;    /* value/command.c */
extern const struct value_type type_later_choice, type_later_int; /* value/basic.c */
extern const struct value_type type_label, type_probe, type_repeat, type_routes,
        type_table;                                                      /* value/address.c */
extern const struct value_type type_endpoint;                            /* value/director.c */
extern const struct value_type type_serials, type_broadcasts, type_hops; /* value/link.c */
extern const struct value_type type_span, type_int, type_port, type_bool, type_choice, type_text, type_path,
        type_name, type_device, type_ip, type_ips, type_endpoints, type_nodes, type_preferences, type_groups,
        type_lag, type_failback, type_restart, type_events, type_signal, type_profile, type_user, type_agent;
extern const struct value_type type_people;   /* value/access_list.c */
extern const struct value_type type_networks; /* value/network.c */
/* value/watch.c */
extern const struct value_type type_hosts, type_names, type_texts, type_watched, type_periods, type_where,
        type_after, type_rate, type_mail, type_mails, type_mail_server;
