/* The `ocf` section, which configures a resource agent of the Open Cluster Framework (OCF). The agent's
 * parameters are written as settings next to haven's own.
 *
 * The agent defines the parameter names, so they are not in the settings table. haven's own settings in this
 * section either contain a '-' or are words that no agent uses. The parameters are stored as NAME=VALUE
 * strings in `parameters`. */
#pragma once

#include "config/schema/schema.h"

/* Returns true if `word` is a valid name for an agent parameter. */
bool parameter_is_name(const char *word);
/* Stores a setting as an agent parameter of `r`, together with its position. */
void parameter_take(struct tree *t, const struct entry *e, struct config_resource *r);
void parameters_print(const struct config_resource *r, const char *indent, FILE *to);
/* Returns the number of parameters that differ. Prints each difference unless `to` is NULL. */
int parameters_compare(const struct config_resource *a, const struct config_resource *b, const char *who,
                       FILE *to);

/* Returns true if the OCF resource writes data that two nodes must never write at the same time. */
bool ocf_owns_data(const struct config_resource *r);
/* Returns the group's first resource that is a file system or satisfies ocf_owns_data(), or NULL. */
const struct config_resource *ocf_data_of(const struct config_group *g);

extern const struct value_type type_ocf_agent;
