/* Declarations that are private to the files that print, compare and digest configurations. */
#pragma once

#include "config/schema/schema.h"

/* Prints every setting of the section, including defaults. Settings with an empty value are omitted. */
void config_print_settings(const char *section, const char *kind, const void *object, const struct config *c,
                           const char *indent, FILE *to);
/* These three functions print with the indentation that applies inside a director section. */
void config_print_director(const struct config *c, const struct config_director *d, FILE *to);
void config_print_pool(const struct config *c, const struct config_pool *p, FILE *to);
void config_print_virtual_service(const struct config *c, const struct config_virtual_service *v, FILE *to);

/* Returns the number of pools and virtual services that differ. Prints each difference unless `to` is
 * NULL. */
int config_diff_directors(const struct config_director *a, const struct config_director *b, const char *who,
                          FILE *to);

/* One line, without its newline. */
struct config_line {
        const char *text;
        size_t length;
        const struct config_setting *setting; /* NULL if the line is not a setting that the schema lists. */
        const char *value; /* A setting's value, up to the end of the line; NULL for other lines. */
};

typedef void config_line_fn(void *user, const struct config_line *line);

/* Calls `on_line` for each line of `text`, which must be output of config_print() or one section of such
 * output. */
void config_for_each_line(const char *text, config_line_fn *on_line, void *user);
