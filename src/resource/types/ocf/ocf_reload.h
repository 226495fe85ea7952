/* The changed parameters that the agent's action reload-agent can apply to a running OCF resource. */
#pragma once

#include "resource/types/ocf/ocf_metadata.h"

/* Returns true if the resource is started, and `config` differs from its definition only in parameters that
 * the agent's action reload-agent can apply. */
bool ocf_reload_is_possible(const struct resource *r, const struct ocf_metadata *advice,
                            const struct config_resource *config);
/* Replaces `*pending` with a copy of the parameters of `config`, or with NULL if they equal the resource's
 * current parameters. Returns 0 or -ENOMEM. */
int ocf_reload_stage_parameters(const struct resource *r, const struct config_resource *config,
                                char ***pending);
/* Replaces the resource's OCF parameters with `*pending`, which ocf_reload_stage_parameters() has set. Does
 * nothing if `*pending` is NULL. */
void ocf_reload_commit_parameters(struct resource *r, char ***pending);
