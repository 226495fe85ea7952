/* The values that haven-core needs from an agent's metadata: the recommended timeouts, and the reloadable
 * parameters. haven-agent reads the metadata without privileges. Defaults apply until it has answered, and if
 * it fails. */
#pragma once

#include "resource/engine/exec/program.h"

struct ocf_metadata;

/* Called when the query for an OCF agent's metadata has finished, or has taken so long that actions should
 * stop waiting for it. */
typedef void ocf_metadata_ready_fn(void *user);

/* Creates the object that holds an OCF agent's recommended timeouts, without reading the metadata yet.
 * `agent` is a name such as "heartbeat:IPaddr2", or "" for a resource without metadata. `agent` and `setup`
 * are not copied and must remain valid. Returns 0 or a negative errno. */
[[nodiscard]] int ocf_metadata_new(const struct engine_setup *setup, const char *agent,
                                   ocf_metadata_ready_fn *on_change, void *user,
                                   struct ocf_metadata **ret_metadata);
void ocf_metadata_free(struct ocf_metadata *metadata);
/* Starts reading the OCF agent's metadata in the background, unless that has already been started. */
void ocf_metadata_query(struct ocf_metadata *metadata);
/* Works like ocf_metadata_query(), but also repeats a query that failed quickly, because the agent might have
 * been installed since. No action waits for a repeated query. */
void ocf_metadata_query_or_retry(struct ocf_metadata *metadata);
/* Returns true if no timeout is configured for the action, so that the timeout in the agent's metadata
 * applies. */
bool ocf_metadata_supplies_timeout(const struct config_resource *c, enum program_action action);
/* Returns true if the action needs the agent's recommended timeout and the metadata has not arrived yet. The
 * action should then wait until `on_change` is called. */
bool ocf_metadata_is_pending(const struct ocf_metadata *metadata, const struct config_resource *c,
                             enum program_action action);
/* Returns the action's configured timeout, or else the timeout that the agent's metadata recommends. */
span ocf_metadata_action_timeout(const struct ocf_metadata *metadata, const struct config_resource *c,
                                 enum program_action action);
span ocf_metadata_monitor_interval(const struct ocf_metadata *metadata, bool promoted);

/* The changed parameters that the agent's action reload-agent can apply to a running OCF resource. */

/* Returns true if the resource is started, and `config` differs from its definition only in parameters that
 * the agent's action reload-agent can apply. */
bool ocf_reload_is_possible(const struct resource *r, const struct ocf_metadata *metadata,
                            const struct config_resource *config);
/* Replaces `*pending` with a copy of the parameters of `config`, or with NULL if they equal the resource's
 * current parameters. Returns 0 or -ENOMEM. */
int ocf_reload_stage_parameters(const struct resource *r, const struct config_resource *config,
                                char ***pending);
/* Replaces the resource's OCF parameters with `*pending`, which ocf_reload_stage_parameters() has set. Does
 * nothing if `*pending` is NULL. */
void ocf_reload_commit_parameters(struct resource *r, char ***pending);
