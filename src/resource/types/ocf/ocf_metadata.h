/* The values that haven-core needs from an agent's metadata: the recommended timeouts, and the reloadable
 * parameters. haven-agent reads the metadata without privileges. Defaults apply until it has answered, and if
 * it fails. */
#pragma once

#include "resource/engine/exec/program.h"

struct ocf_metadata;

/* Called when the query for the metadata has finished, or has taken so long that actions should stop waiting
 * for it. */
typedef void ocf_metadata_ready_fn(void *user);

/* Creates the object that holds an agent's recommendations, without starting the query. `agent` is a name
 * such as "heartbeat:IPaddr2", or "" for a resource without metadata. `agent` and `setup` are not copied and
 * must remain valid. Returns 0 or a negative errno. */
int ocf_metadata_new(const struct engine_setup *setup, const char *agent, ocf_metadata_ready_fn *on_change,
                     void *user, struct ocf_metadata **ret_advice);
void ocf_metadata_free(struct ocf_metadata *a);
/* Starts the query, unless it has already been started. */
void ocf_metadata_query(struct ocf_metadata *a);
/* Works like ocf_metadata_query(), but also repeats a query that failed quickly, because the agent might have
 * been installed since. No action waits for a repeated query. */
void ocf_metadata_query_or_retry(struct ocf_metadata *a);
/* Returns true if the configuration leaves the timeout of the action to the agent. */
bool ocf_metadata_is_needed(const struct config_resource *c, enum program_action action);
/* Returns true if the action needs the agent's recommended timeout and the metadata has not arrived yet. The
 * action should then wait until `on_change` is called. */
bool ocf_metadata_is_pending(const struct ocf_metadata *a, const struct config_resource *c,
                             enum program_action action);
/* Returns the configured timeout, or else the recommended one. */
span ocf_metadata_action_timeout(const struct ocf_metadata *a, const struct config_resource *c,
                                 enum program_action action);
span ocf_metadata_monitor_interval(const struct ocf_metadata *a);
/* Returns true if the agent has the action reload-agent. */
bool ocf_metadata_supports_reload(const struct ocf_metadata *a);
/* Returns true if the action reload-agent can apply a change of `parameter`, which has the form
 * NAME=VALUE. */
bool ocf_metadata_is_reloadable(const struct ocf_metadata *a, const char *parameter);
