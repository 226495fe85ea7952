/* The `ocf` section, which configures a resource agent of the Open Cluster Framework (OCF). The agent's
 * parameters are written as settings next to haven's own.
 *
 * The agent defines the parameter names, so they are not in the settings table. haven's own settings in this
 * section either contain a '-' or are words that no agent uses. The parameters are stored as NAME=VALUE
 * strings in `parameters`. */
#pragma once

#include "config/schema/schema.h"

/* Returns true if `word` is a valid name for an agent parameter. */
bool config_ocf_is_parameter_name(const char *word);
/* Stores a setting as an agent parameter of `r`, together with its position. */
void config_ocf_add_parameter(struct config_tree *t, const struct config_entry *e, struct config_resource *r);
void config_ocf_print_parameters(const struct config_resource *r, const char *indent, FILE *to);
/* Returns the value of the parameter that the NAME=VALUE string `like` names, or NULL. */
const char *config_ocf_find_parameter(const struct config_resource *r, const char *like);
/* Returns the number of parameters that differ. Prints each difference unless `to` is NULL. */
int config_ocf_diff_parameters(const struct config_resource *a, const struct config_resource *b,
                               const char *who, FILE *to);

/* Returns true if `r` is an OCF resource that adds a virtual IP to the node, or routes one to it. */
bool config_ocf_is_address(const struct config_resource *r);
/* Returns true if the OCF resource writes data that two nodes must never write at the same time. */
bool config_ocf_has_exclusive_data(const struct config_resource *r);
/* Returns the group's first resource that is a file system or satisfies config_ocf_has_exclusive_data(), or
 * NULL. */
const struct config_resource *config_find_exclusive_data_resource(const struct config_group *g);

extern const struct value_type value_type_ocf_agent;
/* Returns true if the agent, given as PROVIDER:TYPE, is known to manage data or to guard the access to it. */
bool config_ocf_protects_data(const char *agent);
/* Returns true if the agent is known to provide a disk or a file system. */
bool config_ocf_manages_disk(const char *agent);
/* Returns true if the agent is known to run a database or a virtual machine. */
bool config_ocf_is_data_server(const char *agent);
