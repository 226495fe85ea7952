/* The values that haven-core needs from an agent's metadata: the recommended timeouts, and the reloadable
 * parameters. haven-agent reads the metadata without privileges. Defaults apply until it has answered, and if
 * it fails. */
#pragma once

#include "resource/program.h"

struct ocf_advice;

/* Called when a query has finished, or has taken too long to wait for. */
typedef void ocf_advice_fn(void *user);

/* `agent` is like "heartbeat:IPaddr2", or "" if there is no metadata. Neither `agent` nor `setup` is copied. Returns 0 or a
 * negative errno. */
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
/* Returns true if the action should wait for `on_change`. */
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
