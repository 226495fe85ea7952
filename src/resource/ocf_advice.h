/* ocf_advice.h - what havend needs from an agent's metadata: the recommended timeouts, and the reloadable parameters.
 * haven-agent reads the metadata, without privileges. Defaults apply until it has answered, and if it fails. */
#pragma once

#include "resource/program.h"

struct ocf_advice;

/* Called when a query has ended, and when it is no longer worth waiting for. */
typedef void ocf_advice_fn(void *user);

/* `agent` is like "heartbeat:IPaddr2", or "" if there is no metadata. Neither `agent` nor `setup` is copied. Returns 0 or a
 * negative errno. */
int ocf_advice_new(const struct engine_setup *setup, const char *agent, ocf_advice_fn *on_change, void *user,
                   struct ocf_advice **ret_advice);
void ocf_advice_free(struct ocf_advice *a);
/* Starts the query, unless that has been done. */
void ocf_advice_ask(struct ocf_advice *a);
/* The same, but repeats a query that has failed quickly, because the agent may have been installed since.
 * No action waits for a repeated query. */
void ocf_advice_ask_again(struct ocf_advice *a);
/* Whether the configuration leaves the timeout of the action to the agent. */
bool ocf_advice_is_needed(const struct config_resource *c, enum program_action action);
/* Whether the action should wait for `on_change`. */
bool ocf_advice_is_pending(const struct ocf_advice *a, const struct config_resource *c,
                           enum program_action action);
/* The configured timeout, or else the recommended one. */
span ocf_advice_timeout(const struct ocf_advice *a, const struct config_resource *c,
                        enum program_action action);
span ocf_advice_interval(const struct ocf_advice *a);
/* Whether the agent has the action reload-agent. */
bool ocf_advice_has_reload(const struct ocf_advice *a);
/* Whether the action reload-agent applies a change of the parameter, given as NAME=VALUE. */
bool ocf_advice_is_reloadable(const struct ocf_advice *a, const char *parameter);
