/* The syntax tree of a configuration file: sections, settings and values with their positions. The tree also
 * collects errors and warnings.
 *
 * The tree does not interpret keywords. parser.h creates it, build/build.h and validate/validate.h evaluate
 * it, and then it is freed. An allocation failure aborts the process. */
#pragma once

#include "config/config.h"

#include <stdarg.h>

struct config_value {
        char *text;
        int line;
};

/* A setting or a section. */
struct config_entry {
        char *keyword; /* The keyword, such as "group" or "heartbeat". */
        char *title;   /* The section's title, or NULL. */
        bool is_section;
        struct config_location place; /* place.file is an index into tree.file. */
        size_t value_count;           /* Number of values, if the entry is a setting. */
        struct config_value *value;
        size_t child_count; /* Number of nested entries, if the entry is a section. */
        struct config_entry **child;
};

struct config_tree_error {
        struct config_location place;
        size_t order; /* Order of detection, which breaks ties when sorting. */
        char *text;
};

#define CONFIG_ERRORS_MAX 100 /* Further errors are dropped. */

struct config_tree {
        struct config_entry *root;
        /* The section name under which the settings table (schema/schema.h) lists this file's top level:
         * "root" for haven.conf. NULL for a file that the table does not describe, such as a witness's. */
        const char *schema_root;
        size_t file_count;
        char *file[CONFIG_FILES_MAX]; /* In the order in which they were read; 0 is the main file. */
        bool incomplete;     /* Part of the input was not processed, so do not report anything as missing. */
        size_t server_count; /* Number of real servers built so far, in all directors. */
        size_t error_count;
        struct config_tree_error *errors; /* The first CONFIG_ERRORS_MAX errors. */
        char *warnings;                   /* Warnings as lines FILE:LINE: TEXT, or NULL. */
        size_t warning_count;
};

void config_tree_init(struct config_tree *t, const char *vocabulary);
void config_tree_destroy(struct config_tree *t);
/* Adds a file name, and returns its index, or -1 if there are too many files. */
int config_tree_add_file(struct config_tree *t, const char *name);
/* Records an error, which makes the configuration invalid. */
void config_error(struct config_tree *t, struct config_location where, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Records a warning about something that is valid but may be unintended. The first CONFIG_ERRORS_MAX warnings
 * are kept. */
void config_warning(struct config_tree *t, struct config_location where, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
#define LOCATION_TEXT_SIZE 320
/* Formats the position `where` for use in a message about the file with index `from`. The result is "line 7"
 * if `where` is in that same file, and otherwise "line 7 of FILE". Returns `text`. */
const char *config_format_location(const struct config_tree *t, int from, struct config_location where,
                                   char text[static LOCATION_TEXT_SIZE]);
/* Returns true once CONFIG_ERRORS_MAX errors have been recorded, so that the caller can stop looking for
 * more. */
bool config_error_limit_reached(const struct config_tree *t);
/* Reports all errors, sorted by file and line. Does nothing if `on_error` is NULL. */
void config_report_errors(struct config_tree *t, config_error_fn *on_error, void *user);

struct config_entry *config_entry_new(const char *word, const char *title, struct config_location where);
void config_entry_free(struct config_entry *e);
/* Takes ownership of `child`. */
void config_entry_add_child(struct config_entry *parent, struct config_entry *child);
void config_entry_add_value(struct config_entry *e, const char *text, int line);
/* Returns the first child with this keyword, or NULL. */
const struct config_entry *config_entry_find(const struct config_entry *e, const char *word);
/* Returns the number of children with this keyword. */
size_t config_entry_count(const struct config_entry *e, const char *word);

/* Variants of calloc(), reallocarray(), strdup() and asprintf() that abort instead of failing. */
void *config_xcalloc(size_t count, size_t size);
void *config_xreallocarray(void *array, size_t count, size_t size);
char *config_xstrdup(const char *text);
char *config_xasprintf(const char *format, ...) __attribute__((format(printf, 1, 2)));
