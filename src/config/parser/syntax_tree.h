/* The syntax tree of a configuration file: sections, settings and values with their positions. The tree also
 * collects errors and warnings.
 *
 * The tree does not interpret keywords. parser.h creates it, build/build.h and validate/validate.h evaluate it, and then it is
 * freed. An allocation failure aborts the process. */
#pragma once

#include "config/config.h"

#include <stdarg.h>

struct value {
        char *text;
        int line;
};

/* A setting or a section. */
struct entry {
        char *word;  /* The keyword, such as "group" or "heartbeat". */
        char *title; /* The section's title, or NULL. */
        bool section;
        struct config_place place; /* place.file is an index into tree.file. */
        size_t value_count;        /* For a setting. */
        struct value *value;
        size_t child_count; /* For a section. */
        struct entry **child;
};

struct mistake {
        struct config_place place;
        size_t order; /* Order of detection, which breaks ties when sorting. */
        char *text;
};

#define MISTAKES_MAX 100 /* Further errors are dropped. */

struct tree {
        struct entry *root;
        /* The section name under which the settings table (schema/schema.h) lists this file's top level: "root" for
         * haven.conf. NULL for a file that the table does not describe, such as a witness's. */
        const char *vocabulary;
        size_t file_count;
        char *file[CONFIG_FILES_MAX]; /* In the order in which they were read; 0 is the main file. */
        bool cut_short;      /* Part of the input was not processed, so do not report anything as missing. */
        size_t server_count; /* Number of real servers built so far, in all directors. */
        size_t mistake_count;
        struct mistake *mistake; /* The first MISTAKES_MAX errors. */
        char *notes;             /* Warnings as lines FILE:LINE: TEXT, or NULL. */
        size_t note_count;
};

void tree_init(struct tree *t, const char *vocabulary);
void tree_done(struct tree *t);
/* Adds a file name, and returns its index, or -1 if there are too many files. */
int tree_add_file(struct tree *t, const char *name);
/* Records an error, which makes the configuration invalid. */
void tree_mistake(struct tree *t, struct config_place where, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Records a warning about something that is valid but may be unintended. The first MISTAKES_MAX warnings are
 * kept. */
void tree_note(struct tree *t, struct config_place where, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
#define PLACE_TEXT 320
/* Formats the position `where` for use in a message about the file with index `from`. The result is "line 7"
 * if `where` is in that same file, and otherwise "line 7 of FILE". Returns `text`. */
const char *tree_place(const struct tree *t, int from, struct config_place where,
                       char text[static PLACE_TEXT]);
/* Returns true once MISTAKES_MAX errors have been recorded, so that the caller can stop looking for more. */
bool tree_is_full(const struct tree *t);
/* Reports all errors, sorted by file and line. */
void tree_report(struct tree *t, config_mistake_fn *on_mistake, void *user);

struct entry *entry_new(const char *word, const char *title, struct config_place where);
void entry_free(struct entry *e);
/* Takes ownership of `child`. */
void entry_add(struct entry *parent, struct entry *child);
void entry_add_value(struct entry *e, const char *text, int line);
/* Returns the first child with this keyword, or NULL. */
const struct entry *entry_find(const struct entry *e, const char *word);
/* Returns the number of children with this keyword. */
size_t entry_count(const struct entry *e, const char *word);

/* Variants of calloc(), reallocarray() and strdup() that abort instead of failing. */
void *memory_new(size_t count, size_t size);
void *memory_grow(void *array, size_t count, size_t size);
char *memory_text(const char *text);
