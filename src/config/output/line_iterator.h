/* Iterates over the lines of a configuration's canonical text, and finds the schema entry of each setting.
 * Used for digests and for masking secrets. */
#pragma once

#include "config/schema/schema.h"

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
