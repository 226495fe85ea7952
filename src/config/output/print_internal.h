/* Declarations that are private to the files that print, compare and digest configurations. */
#pragma once

#include "config/schema/schema.h"

/* Prints every setting of the section, including defaults. Settings with an empty value are omitted. */
void config_print_settings(const char *section, const char *kind, const struct setting_target *from,
                           const char *indent, FILE *to);
/* These three functions print with the indentation that applies inside a director section. */
void config_print_director(const struct config *c, const struct config_director *d, FILE *to);
void config_print_pool(const struct config *c, const struct config_pool *p, FILE *to);
void config_print_virtual_service(const struct config *c, const struct config_virtual_service *v, FILE *to);

/* Returns the number of pools and virtual services that differ. Prints each difference unless `to` is
 * NULL. */
int config_diff_directors(const struct config_director *a, const struct config_director *b, const char *who,
                          FILE *to);
