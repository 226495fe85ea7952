/* The table of all configuration settings. Each row has a setting's type, limits, default and help
 * text.
 *
 * The rows drive parsing, validation, printing and comparison. A test checks them against haven.conf(5).
 *
 * Nodes that run different releases compare digests of their configurations. A setting that the first release
 * (0.1.0) did not have must therefore not affect the digest while it has its default value. To achieve this,
 * give a new row `.original_default = ""`, and write its `default_value` exactly as the value is printed. If
 * the default of an existing row changes, set `original_default` to the default as the first release printed
 * it. */
#pragma once

#include "config/parser/syntax_tree.h"

/* Maximum number of settings per section. For "check", the settings of all check types count together. */
#define SECTION_SETTINGS_MAX 96

/* Units for the limits of durations. */
#define MS     1000LL
#define SECOND 1000000LL
#define HOUR   (3600 * SECOND)
#define DAY    (24 * HOUR)

struct config_setting;

/* The object that a value is stored in, and the configuration that the value may refer to. */
struct setting_target {
        void *object; /* The struct that the section fills. */
        const struct config *config;
};

/* A list of values as strings. */
struct value_strings {
        size_t count;
        char **text;
};

/* Parses and stores one value. Returns 0, or -EINVAL with the reason and the remedy in `why`. */
typedef int value_parse_fn(const struct config_setting *setting, const struct setting_target *to,
                           const char *text, char *why, size_t size);
/* Appends the stored values to `to`. */
typedef void value_format_fn(const struct config_setting *setting, const struct setting_target *from,
                             struct value_strings *to);

/* The functions that parse and print the values of one type. */
struct value_type {
        const char *name; /* Description for error messages, such as "a time". */
        value_parse_fn *parse;
        value_format_fn *format; /* NULL if the setting has no field of its own and only sets others. */
        /* Frees and clears the stored value. May be NULL if the value is stored in the struct itself. */
        void (*destroy)(const struct config_setting *setting, const struct setting_target *of);
};

struct config_setting {
        const char *section; /* For example "group", or "check tcp" for a setting of one type only. */
        const char *name;
        const struct value_type *type;
        bool is_list;
        bool repeatable; /* A list whose values may also be given on several lines. */
        bool required;
        bool replaced_by_socket;    /* A check that has `socket` needs no value, and gets no default. */
        bool defaults_to_host;      /* In a watch or pool, defaults to the host being checked. */
        bool names_target;          /* Messages describe a check by this string instead of its address. */
        size_t offset;              /* Offset of the field in the section's struct. */
        size_t count_offset;        /* Offset of the number of values in a list. */
        int64_t min, max;           /* Limits: microseconds, a number, or a string size including the NUL. */
        const char *const *choices; /* In the order of the enum; NULL-terminated. */
        /* The default in file syntax, or NULL. Text in <> describes a computed default. */
        const char *default_value;
        /* Keeps the configuration digest equal across releases. This is the default as haven's first release
         * printed it, or "" if that release lacked the setting. NULL if the setting is unchanged since then.
         * See the top of this file. */
        const char *original_default;
        const char *help;
};

#define CHECK_OFFSET(field) offsetof(struct config_check, field)
/* The rows `address` and `port` of a check type that contacts a server. */
#define CHECK_ADDRESS_SETTING(section, text)                                                                 \
        {section,                                                                                            \
         "address",                                                                                          \
         &value_type_host,                                                                                   \
         .required = true,                                                                                   \
         .defaults_to_host = true,                                                                           \
         .offset = CHECK_OFFSET(ip),                                                                         \
         .help = (text)}
#define CHECK_PORT_SETTING(section, number, text)                                                            \
        {section,       "port", &value_type_port, .offset = CHECK_OFFSET(port), .default_value = (number),   \
         .help = (text)}

/* Returns the i-th setting of the whole schema, in printing order, or NULL past the end. */
const struct config_setting *schema_setting_at(size_t i);
/* Iterates over the settings that are valid in `section` with the type `kind`, such as "check" and "tcp".
 * Start with `*i` = 0. Returns NULL at the end. */
const struct config_setting *schema_next_setting(const char *section, const char *kind, size_t *i);

/* Like schema_setting_at(), but only for the settings of checks, which haven-checker links without the others. */
const struct config_setting *schema_check_setting_at(size_t i);
extern const struct config_setting schema_group_settings[];
extern const size_t schema_group_setting_count;

extern const char *const schema_alert_events[];
extern const char *const schema_failure_actions[];

/* Stores the names of all settings that `section` can have with any of its types, such as "check tcp" and
 * "check http", in `found`, without duplicates. Returns their number. */
size_t schema_list_settings(const char *section, const char *found[static SECTION_SETTINGS_MAX]);
/* Stores the keywords of the sections allowed inside `section`, and returns their number. "root" is the top
 * level. */
size_t schema_list_subsections(const char *section, const char *found[static SECTION_SETTINGS_MAX]);
/* Returns the name under which the schema lists the section with the keyword `word` inside `parent`. For
 * example, a service section in a watch is listed as "watch service", to distinguish it from a service in a
 * group. */
const char *schema_subsection_name(const char *parent, const char *word);
/* Returns false for a section that has no name because it can occur only once. */
bool schema_section_has_title(const char *section);
/* Returns true if the row applies to `section`, either to all of its types or to the type `kind`, which may
 * be NULL. */
bool schema_setting_applies_to(const struct config_setting *setting, const char *section, const char *kind);
/* Returns the closest entry of `known` if `text` is probably a misspelling of it, otherwise NULL. */
const char *config_suggest_spelling(const char *text, const char *const *known, size_t count);

void value_strings_add(struct value_strings *strings, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
void value_strings_free(struct value_strings *strings);
/* Returns the value in file syntax, such as "{a, b}" for a list, or NULL if there is none. The caller frees
 * the string. */
char *config_format_setting(const struct config_setting *setting, const struct setting_target *from);
/* Writes `text`, in quotes if the scanner would not read it as a single token. */
void config_print_quoted(const char *text, FILE *to);

/* Both functions append a copy of `text` to a NULL-terminated list of strings, which is NULL while empty.
 * They return 0, or -EINVAL with the reason in `why` if the list already has `maximum` entries.
 * config_list_add_unique() also rejects a duplicate. */
int config_list_add(char ***list, const char *text, size_t maximum, char *why, size_t size);
int config_list_add_unique(char ***list, const char *text, size_t maximum, char *why, size_t size);
value_format_fn config_list_format;
void config_list_free(const struct config_setting *setting, const struct setting_target *of);

/* Both functions write the reason for rejecting a value to `why`, and return -EINVAL. */
int value_reject(char *why, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));
int value_reject_excess(char *why, size_t size, size_t maximum);

/* The parts of the basic types that other types reuse. */
value_parse_fn value_parse_span, value_parse_int, value_parse_bytes;
value_format_fn value_format_text, value_format_string, value_format_optional_int, value_format_command;
/* Formats a duration in the largest unit that divides it, so that it parses back to the same value. Returns
 * `text`. */
const char *value_span_text(span s, char text[static SPAN_TEXT_SIZE]);

/* A pointer to the field of the setting in the target object. */
#define SETTING_FIELD(type, setting, to) ((type *)((char *)(to)->object + (setting)->offset))
/* A pointer to the number of values of a setting that is stored in an array. */
#define SETTING_COUNT(setting, to) ((size_t *)((char *)(to)->object + (setting)->count_offset))

typedef bool list_equal_fn(const void *a, const void *b);

/* Appends `item` to the array of the setting `setting`. Returns 0, or -EINVAL with the reason in `why` if the array
 * is full or already has an equal item. */
int config_array_add_unique(const struct config_setting *setting, const struct setting_target *to,
                            const void *item, size_t item_size, list_equal_fn *equal, char *why, size_t size);

/* value/address.c */
extern const struct value_type value_type_label, value_type_inverted_bool, value_type_repeat_count,
        value_type_routes, value_type_rules, value_type_routing_table, value_type_endpoint;
/* value/basic.c */
extern const struct value_type value_type_command, value_type_environment, value_type_optional_choice,
        value_type_optional_int, value_type_optional_bool, value_type_span, value_type_int, value_type_port,
        value_type_bool, value_type_choice, value_type_text, value_type_path, value_type_name,
        value_type_device, value_type_ip, value_type_ips, value_type_events, value_type_signal,
        value_type_profile, value_type_user;
/* value/check.c */
extern const struct value_type value_type_string, value_type_url, value_type_allocated_url, value_type_regex,
        value_type_status_ranges, value_type_headers, value_type_dns_answers, value_type_host,
        value_type_hostnames, value_type_bytes, value_type_file, value_type_line, value_type_interface,
        value_type_sip_uri, value_type_digest, value_type_unit;
/* value/cluster.c */
extern const struct value_type value_type_serial_lines, value_type_broadcasts, value_type_multicast_ttl,
        value_type_endpoints, value_type_fence_agent, value_type_access_list, value_type_networks;
/* value/group.c */
extern const struct value_type value_type_nodes, value_type_preferences, value_type_groups, value_type_lag,
        value_type_failback, value_type_restart_limit;
/* value/watch.c */
extern const struct value_type value_type_hosts, value_type_names, value_type_string_list,
        value_type_service_refs, value_type_periods, value_type_watch_placement, value_type_alert_threshold,
        value_type_rate, value_type_mail_sender, value_type_mail_recipients, value_type_mail_server;
