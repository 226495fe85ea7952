/* Declarations that are private to the files that print, compare and digest configurations. */
#pragma once

#include "config/schema/schema.h"

/* Prints every setting of the section, including defaults. Settings with an empty value are omitted. */
void print_words(const char *section, const char *kind, const struct target *from, const char *indent,
                 FILE *to);
/* These three functions print with the indentation that applies inside a director section. */
void print_director(const struct config *c, const struct config_director *d, FILE *to);
void print_pool(const struct config *c, const struct config_pool *p, FILE *to);
void print_virtual(const struct config *c, const struct config_virtual *v, FILE *to);

/* Returns the number of pools and virtual services that differ. Prints each difference unless `to` is
 * NULL. */
int compare_directors(const struct config_director *a, const struct config_director *b, const char *who,
                      FILE *to);
