/* The values that haven-core needs from an agent's metadata: the recommended timeouts, and the reloadable
 * parameters. haven-agent reads the metadata without privileges. Defaults apply until it has answered, and if
 * it fails. */
#pragma once

#include "resource/engine/exec/program.h"

struct ocf_advice;

/* Called when the query for the metadata has finished, or has taken so long that actions should stop waiting
 * for it. */
typedef void ocf_advice_fn(void *user);

/* Creates the object that holds an agent's recommendations, without starting the query. `agent` is a name
 * such as "heartbeat:IPaddr2", or "" for a resource without metadata. `agent` and `setup` are not copied and
 * must remain valid. Returns 0 or a negative errno. */
int ocf_advice_new(const struct engine_setup *setup, const char *agent, ocf_advice_fn *on_change, void *user,
                   struct ocf_advice **ret_advice);
void ocf_advice_free(struct ocf_advice *a);
/* Starts the query, unless it has already been started. */
void ocf_advice_ask(struct ocf_advice *a);
/* Works like ocf_advice_ask(), but also repeats a query that failed quickly, because the agent might have
 * been installed since. No action waits for a repeated query. */
void ocf_advice_ask_again(struct ocf_advice *a);
/* Returns true if the configuration leaves the timeout of the action to the agent. */
bool ocf_advice_is_needed(const struct config_resource *c, enum program_action action);
/* Returns true if the action needs the agent's recommended timeout and the metadata has not arrived yet. The
 * action should then wait until `on_change` is called. */
bool ocf_advice_is_pending(const struct ocf_advice *a, const struct config_resource *c,
                           enum program_action action);
/* Returns the configured timeout, or else the recommended one. */
span ocf_advice_timeout(const struct ocf_advice *a, const struct config_resource *c,
                        enum program_action action);
span ocf_advice_interval(const struct ocf_advice *a);
/* Returns true if the agent has the action reload-agent. */
bool ocf_advice_has_reload(const struct ocf_advice *a);
/* Returns true if the action reload-agent can apply a change of `parameter`, which has the form
 * NAME=VALUE. */
bool ocf_advice_is_reloadable(const struct ocf_advice *a, const char *parameter);
